/* Reads when the records arrived that a log had before this process appended to it.
 *
 * Ages need only a relative precision, so old segments are dated by their starts alone, and the
 * others by bisection. What cannot be read stays undated: ages are lower bounds. */
#include <stdlib.h>

#include "base/minmax.h"
#include "broker/storage/log/private.h"

enum {
    DATE_PROBE_BYTES = 32 * 1024,
    DATE_WALK_BYTES = 2 * DATE_PROBE_BYTES, /* a shorter range is read header by header */
    DATE_SEGMENT_BYTES = 2 * 1024 * 1024,   /* about what a large segment takes */
    DATE_PRECISION_MS = 1000,
    DATE_DEPTH_MAX = 32,
    DATED_SEGMENTS_MAX = 64,
};

/* From a batch to the next known one, or to the end of the segment. */
struct date_range {
    struct index_entry low, high;
};

struct date_job {
    struct task task;
    struct check_log on;
    struct store *store;
    uint64_t cuts;
    /* The reader's. */
    uint64_t shard, now_ms;
    struct arrivals found;
    uint32_t count;
    struct date_range segments[DATED_SEGMENTS_MAX];
};

/* Whether the age at the end is at least two thirds of any age in the range. */
static bool is_dated_enough(struct date_range range, uint64_t now_ms)
{
    uint64_t age_ms = now_ms - min_u64(range.high.ms, now_ms);
    return range.high.ms <= range.low.ms + age_ms / 2 + DATE_PRECISION_MS;
}

/* False: the range is short, or its batches are large. Either way it has few headers. */
static bool find_middle_batch(struct segment_scan *scan, struct date_range range,
                              struct index_entry *out)
{
    uint64_t bytes = range.high.at - range.low.at, middle = range.low.at + bytes / 2;
    scan->limit = middle + DATE_PROBE_BYTES;
    if (bytes <= DATE_WALK_BYTES ||
        !segment_scan_resync(scan, middle, range.low.offset, &out->offset, &out->at)) {
        return false;
    }
    struct batch_header h;
    struct bytes batch;
    scan->at = out->at;
    scan->limit = range.high.at;
    scan->has_point = false;
    if (segment_scan_next(scan, &h, &batch) != STATUS_OK) {
        return false;
    }
    out->ms = h.append_ms;
    return out->offset < range.high.offset && out->ms >= range.low.ms && out->ms <= range.high.ms;
}

static void date_each_batch(struct segment_scan *scan, struct date_range range,
                            struct arrivals *found)
{
    struct batch_header h;
    struct bytes batch;
    scan->at = range.low.at;
    scan->limit = range.high.at;
    scan->has_point = false;
    while (segment_scan_next(scan, &h, &batch) == STATUS_OK) {
        arrivals_add(found, batch_end(&h), h.append_ms);
    }
}

static void date_segment(struct date_job *job, struct segment_scan *scan, struct date_range range)
{
    struct index_entry ends[DATE_DEPTH_MAX] = {range.high}; /* a stack */
    for (size_t depth = 1; depth > 0;) {
        range.high = ends[depth - 1];
        if (is_dated_enough(range, job->now_ms)) {
            arrivals_add(&job->found, range.high.offset, range.high.ms);
        } else if (depth < DATE_DEPTH_MAX && find_middle_batch(scan, range, &ends[depth])) {
            depth++;
            continue;
        } else {
            date_each_batch(scan, range, &job->found);
        }
        range.low = ends[--depth];
    }
}

static void read_dates(struct task *task)
{
    struct date_job *job = CONTAINER_OF(task, struct date_job, task);
    for (uint32_t i = 0; i < job->count; i++) {
        char path[STORE_PATH_BYTES];
        struct segment_scan scan;
        log_path_segment(path, job->store->dir, job->shard, job->segments[i].low.offset, "log");
        if (segment_scan_open(&scan, job->store->disk, path, job->shard) == STATUS_OK) {
            scan.payloads = false;
            date_segment(job, &scan, job->segments[i]);
            segment_scan_close(&scan);
        }
    }
}

static void on_dates_read(struct task *task)
{
    struct date_job *job = CONTAINER_OF(task, struct date_job, task);
    struct shard_log *log = job->on.log;
    list_remove(&job->on.link);
    if (log != NULL) {
        log->is_reading_dates = false;
        if (job->cuts == log->cuts && log_arrivals_ensure(log)) {
            arrivals_merge(log->arrivals, &job->found);
            log->undated_end = 0;
        }
    }
    free(job);
}

/* Returns about how many bytes the job will read. */
static uint64_t plan_dates(const struct shard_log *log, struct date_job *job)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < log->segment_count && job->count < DATED_SEGMENTS_MAX; i++) {
        const struct segment *segment = log->segment[i];
        const struct date_range range = {
            .low = {.offset = segment->base, .ms = segment->first_ms},
            .high = {.offset = segment->end,
                     .ms = min_u64(log_segment_first_ms(log, i + 1), job->now_ms),
                     .at = segment->written}};
        if (segment->base < log->undated_end && !is_dated_enough(range, job->now_ms)) {
            job->segments[job->count++] = range;
            bytes += DATE_PROBE_BYTES + min_u64(segment->written, DATE_SEGMENT_BYTES);
        }
    }
    return bytes;
}

bool shard_log_read_arrivals(struct shard_log *log, uint64_t newest_ms, uint64_t *budget_bytes)
{
    if (log->undated_end <= log->log_start) {
        return false;
    }
    struct date_job *job =
        log->is_reading_dates || *budget_bytes == 0 ? NULL : malloc(sizeof(*job));
    if (job != NULL) {
        *job = (struct date_job){.task = {.run = read_dates, .done = on_dates_read},
                                 .on.log = log,
                                 .store = log->store,
                                 .cuts = log->cuts,
                                 .shard = log->journal.id,
                                 .now_ms = newest_ms};
        *budget_bytes -= min_u64(plan_dates(log, job), *budget_bytes);
        log->is_reading_dates = true;
        list_push(&log->store->checks, &job->on.link);
        disk_worker_submit(&log->store->reader, &job->task);
    }
    return true;
}
