#include "broker/storage/log/expiry.h"

#include <stdlib.h>

#include "base/minmax.h"

enum {
    HOUR_MS = 3600 * 1000,
    SEGMENTS_PER_RETENTION = 4,
    SEGMENT_MS_MAX = 7 * 24 * HOUR_MS,
    NEAR_MS = 60 * 1000, /* a segment whose age is known that well is not read for it */
};

void shard_log_set_retention(struct shard_log *log, uint32_t hours)
{
    log->segment_ms = min_u64((uint64_t)hours * HOUR_MS / SEGMENTS_PER_RETENTION, SEGMENT_MS_MAX);
}

void shard_log_set_local(struct shard_log *log, uint32_t seconds)
{
    log->local_s = seconds;
}

void shard_log_set_kept_bytes(struct shard_log *log, uint64_t bytes)
{
    log->kept_bytes = bytes;
}

/* For about so long a segment takes batches; 0: until it is full. */
static uint64_t segment_step_ms(const struct shard_log *log)
{
    if (log->local_s == 0) {
        return log->segment_ms;
    }
    return min_u64(log->local_s * UINT64_C(1000) / SEGMENTS_PER_RETENTION,
                   log->segment_ms != 0 ? log->segment_ms : SEGMENT_MS_MAX);
}

/* Segments end on a grid of times, so that replicas which once differed end them alike again. Each
 * shard has its own, so that not all shards make files at once. */
bool log_segment_is_old(const struct shard_log *log, const struct segment *segment,
                        const struct batch_header *h)
{
    if (segment->bytes == 0) {
        return false;
    }
    if (log_batch_is_roll(h, log->last.epoch) ||
        (log->kept_bytes != 0 && segment->bytes >= log->kept_bytes / SEGMENTS_PER_RETENTION) ||
        ((log->local_s != 0 || h->has_ordinals) && h->control_type == BATCH_SEAL)) {
        return true;
    }
    uint64_t step = segment_step_ms(log);
    if (step == 0 || segment->first_ms == 0) {
        return false;
    }
    uint64_t shift = (log->journal.id * UINT64_C(0x9e3779b97f4a7c15) >> 16) % step;
    return (h->append_ms + shift) / step > (segment->first_ms + step / 2 + shift) / step;
}

/* No batch of the segment is younger: times never fall along a log. */
static uint64_t newest_ms(const struct shard_log *log, uint32_t index)
{
    const struct segment *segment = log->segment[index];
    return min_u64(segment->is_last_ms_known ? segment->last_ms : UINT64_MAX,
                   log_segment_first_ms(log, index + 1));
}

static bool must_be_read(const struct shard_log *log, uint32_t index)
{
    const struct segment *segment = log->segment[index];
    return !segment->is_last_ms_known && newest_ms(log, index) > segment->first_ms + NEAR_MS;
}

static bool has_expired(const struct shard_log *log, uint32_t index, uint64_t cutoff_ms)
{
    return index + 1 < log->segment_count && newest_ms(log, index) <= cutoff_ms;
}

uint64_t shard_log_retention(const struct shard_log *log, uint64_t cutoff_ms, uint64_t limit)
{
    uint64_t found = log->log_start;
    for (uint32_t i = 0; has_expired(log, i, cutoff_ms) && log->segment[i + 1]->base <= limit;
         i++) {
        found = max_u64(found, log->segment[i + 1]->base);
    }
    return found;
}

uint64_t shard_log_excess(const struct shard_log *log, uint64_t bytes, uint64_t limit)
{
    uint64_t found = log->log_start, left = shard_log_segment_bytes(log);
    for (uint32_t i = 0; i + 1 < log->segment_count && log->segment[i + 1]->base <= limit &&
                         left >= bytes + log->segment[i]->bytes;
         i++) {
        left -= log->segment[i]->bytes;
        found = max_u64(found, log->segment[i + 1]->base);
    }
    return found;
}

bool shard_log_expired(const struct shard_log *log, uint64_t offset, uint64_t cutoff_ms,
                       struct log_expired *out)
{
    uint32_t index = 0;
    (void)log_segment_holding(log, offset, &index);
    if (!has_expired(log, index, cutoff_ms) || must_be_read(log, index)) {
        return false;
    }
    const struct segment *segment = log->segment[index];
    uint64_t last_ms = newest_ms(log, index), full = log->store->options.segment_bytes;
    *out =
        (struct log_expired){.end = log->segment[index + 1]->base,
                             .span_ms = last_ms - min_u64(segment->first_ms, last_ms),
                             .permille = (uint32_t)(min_u64(segment->bytes, full) * 1000 / full)};
    return true;
}

bool shard_log_needs_roll(const struct shard_log *log, uint64_t cutoff_ms)
{
    return log->segment_count == 1 && newest_ms(log, 0) <= cutoff_ms &&
           log_records_between(log, log->segment[0]->base, log->last.end, log->seal_end).count > 0;
}

bool shard_log_may_begin_before(const struct shard_log *log, uint64_t ms)
{
    return log->segment_count > 0 && log->segment[0]->first_ms < ms;
}

uint64_t shard_log_dropped_end(const struct shard_log *log)
{
    return log->log_start - min_u64(log->control_below, log->log_start);
}

bool shard_log_dropped_end_is_exact(const struct shard_log *log)
{
    return log->is_control_exact && log->control_below < JOURNAL_CONTROL_BELOW_MAX;
}

uint64_t shard_log_roll_end(const struct shard_log *log)
{
    return log->roll_end;
}

/* ---- reading when a segment's last batch was appended ---- */

struct age_job {
    struct task task;
    struct check_log on;
    struct store *store;
    uint64_t cuts;
    /* The reader's. */
    char path[STORE_PATH_BYTES], index_path[STORE_PATH_BYTES];
    uint64_t shard, base, bytes;
    uint64_t from; /* where a batch begins; 0: the index may know a later one */
    uint64_t last_ms;
    enum status status;
};

static void read_age(struct task *task)
{
    struct age_job *job = CONTAINER_OF(task, struct age_job, task);
    const struct disk *disk = job->store->disk;
    struct segment_index index = {0};
    if (job->from == 0 &&
        segment_index_read(disk, job->index_path, job->base, job->bytes, &index) == STATUS_OK) {
        job->from = index.count > 0 ? index.entry[index.count - 1].at : 0;
        segment_index_release(&index);
    }
    struct segment_scan scan;
    job->status = segment_scan_open(&scan, disk, job->path, job->shard);
    if (job->status != STATUS_OK) {
        return;
    }
    scan.at = job->from;
    scan.limit = min_u64(scan.limit, job->bytes);
    scan.payloads = false;
    struct batch_header h;
    struct bytes batch;
    while ((job->status = segment_scan_next(&scan, &h, &batch)) == STATUS_OK) {
        job->last_ms = h.append_ms;
    }
    if (job->status == STATUS_MORE) {
        job->status = scan.at == job->bytes && job->last_ms != 0 ? STATUS_OK : STATUS_CORRUPT;
    }
    segment_scan_close(&scan);
}

static void on_age_read(struct task *task)
{
    struct age_job *job = CONTAINER_OF(task, struct age_job, task);
    struct shard_log *log = job->on.log;
    list_remove(&job->on.link);
    if (log != NULL) {
        log->is_reading_age = false;
        struct segment *segment = log_segment_holding(log, job->base, NULL);
        bool later = job->status == STATUS_NO_MEMORY || job->status == STATUS_BUSY ||
                     job->status == STATUS_CANCELLED;
        if (!later && job->cuts == log->cuts && segment != NULL && segment->base == job->base &&
            !segment->is_last_ms_known) {
            /* A damaged segment expires by the first batch of the next one. */
            segment->last_ms = job->status == STATUS_OK ? job->last_ms : UINT64_MAX;
            segment->is_last_ms_known = true;
        }
    }
    free(job);
}

bool shard_log_read_age(struct shard_log *log, uint64_t cutoff_ms)
{
    const struct segment *segment = log->segment_count > 0 ? log->segment[0] : NULL;
    if (segment == NULL || segment->first_ms > cutoff_ms || !must_be_read(log, 0) ||
        log->is_reading_age) {
        return log->is_reading_age;
    }
    struct age_job *job = calloc(1, sizeof(*job));
    if (job == NULL) {
        return false;
    }
    struct store *store = log->store;
    bool is_last_known =
        log->applied.segment_base == segment->base && log->applied.segment_bytes == segment->bytes;
    *job = (struct age_job){.task = {.run = read_age, .done = on_age_read},
                            .on.log = log,
                            .store = store,
                            .cuts = log->cuts,
                            .shard = segment->shard,
                            .base = segment->base,
                            .bytes = segment->bytes,
                            .from = is_last_known ? log->applied.last_at : 0,
                            .status = STATUS_CANCELLED};
    log_path_segment(job->path, store->dir, job->shard, job->base, "log");
    log_path_segment(job->index_path, store->dir, job->shard, job->base, "index");
    log->is_reading_age = true;
    list_push(&store->checks, &job->on.link);
    disk_worker_submit(&store->reader, &job->task);
    return true;
}
