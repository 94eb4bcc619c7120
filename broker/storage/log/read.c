/* Reads from segments. A thread gets everything it needs in its task and in the open segment; what
 * comes back is checked against the log as it is by then. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "base/minmax.h"
#include "broker/storage/log/private.h"

enum {
    READ_STEP_BYTES = 64 * 1024,
    /* After smaller reads, what the extents or the kernel ask for by themselves is enough. */
    READ_AHEAD_FROM_BYTES = 256 * 1024,
};

struct read_job {
    struct keyed_task on;
    struct list link; /* store.reads */
    struct store *store;
    struct shard_log *log; /* NULL: deleted since. Not the reader's */
    struct log_read *read; /* one of these */
    struct log_seek *seek;
    uint64_t cuts;
    uint32_t tries; /* repairs that it has waited for */
    /* For the reader. */
    struct open_segment *open; /* NULL: it needs no file */
    uint64_t shard, segment_base, start, limit, offset, end;
    enum log_key key; /* of a seek, which is to reach `value` */
    uint64_t value;
    size_t max_bytes;
    uint64_t enough;        /* no batch is wanted that begins here or later */
    uint64_t front_bytes;   /* so many were not indexed in memory; 0: `start` is known */
    bool takes_front;       /* their index is to stay in memory */
    bool whole;             /* the segment ends where the next begins: nothing may be missing */
    bool is_after_hole;     /* known damage may lie between `start` and `offset` */
    struct log_point point; /* before `start`; end 0: unknown */
    /* Results. */
    uint64_t reach; /* `limit`, or less: as far as the open file is known */
    bool continues; /* it began where another read had ended */
    struct segment_index front;
    enum status status;
    struct buf data;
    uint64_t first_base, next, next_at, last_at;
    struct log_point last, before_last;
};

static struct read_job *job_of(struct task *task)
{
    return CONTAINER_OF(task, struct read_job, on.task);
}

/* Where a scan may begin that the index in memory knows nothing of. */
static void start_from_front(struct read_job *job)
{
    const struct segment_index *index =
        open_segment_index(job->open, job->front_bytes, !job->takes_front);
    if (index == NULL) {
        return;
    }
    const struct index_entry *entry = job->seek != NULL
                                          ? segment_index_by_key(index, job->key, job->value)
                                          : segment_index_by_offset(index, job->offset);
    job->start = entry != NULL ? entry->at : 0;
    if (job->takes_front) {
        status_ignore(segment_index_copy(index, &job->front), "a later read brings it");
    }
}

/* Moves the scan to the batch that holds job->offset. MORE: it is not here. */
static enum status seek_offset(struct segment_scan *scan, uint64_t offset)
{
    for (;;) {
        struct segment_scan before = *scan;
        struct batch_header h;
        struct bytes batch;
        scan->payloads = false;
        enum status status = segment_scan_next(scan, &h, &batch);
        if (status != STATUS_OK) {
            return status;
        }
        if (batch_end(&h) > offset) {
            scan->at = before.at;
            scan->has_point = before.has_point;
            scan->point = before.point;
            return h.base_offset <= offset ? STATUS_OK : STATUS_CORRUPT;
        }
    }
}

/* The same after that has failed: a damaged header must not hide the sound batches behind it. */
static enum status seek_past_damage(struct segment_scan *scan, uint64_t offset)
{
    enum status status = STATUS_CORRUPT;
    uint64_t next = 0, at = 0;
    while (status == STATUS_CORRUPT &&
           segment_scan_resync(scan, scan->at + 1, scan->point.end, &next, &at) && next <= offset) {
        scan->at = at;
        scan->chunk.size = 0;
        scan->has_point = false;
        status = seek_offset(scan, offset);
    }
    return status;
}

static enum status data_fill(struct read_job *job, const struct segment_scan *scan, size_t want)
{
    uint64_t rest = scan->limit - scan->at;
    want = rest < want ? (size_t)rest : want;
    size_t have = job->data.size;
    if (want <= have) {
        return STATUS_OK;
    }
    enum status status = buf_reserve(&job->data, want - have);
    size_t got = 0;
    if (status == STATUS_OK) {
        status = disk_read_all(scan->disk, scan->fd, job->data.data + have, want - have,
                               scan->at + have, &got);
    }
    if (status == STATUS_OK) {
        job->data.size += got;
    }
    return status;
}

/* How much to read from the batch `h` on, if those behind it are like it. */
static size_t step_bytes(const struct read_job *job, const struct batch_header *h)
{
    uint64_t offsets = min_u64(job->enough - min_u64(h->base_offset, job->enough), READ_STEP_BYTES);
    uint64_t batches = (offsets + h->count - 1) / h->count;
    return (size_t)min_u64(batches * batch_bytes(h), READ_STEP_BYTES);
}

/* The batch at `used` comes into job->data, with the header behind it; MORE: it is not wanted. What
 * is read beyond the last batch is read again by the next read, so only small batches are read in
 * advance. */
static enum status load_batch(struct read_job *job, const struct segment_scan *scan, size_t used,
                              struct batch_header *h)
{
    enum status status = data_fill(job, scan, used + BATCH_HEADER_BYTES);
    if (status == STATUS_OK) {
        status = batch_header_decode(bytes_of(job->data.data + used, job->data.size - used), h);
    }
    if (status != STATUS_OK) {
        return status == STATUS_MORE ? STATUS_CORRUPT : status;
    }
    size_t end = used + batch_bytes(h), want = end;
    want += batch_end(h) < job->enough ? BATCH_HEADER_BYTES : 0;
    if (batch_end(h) > job->end ||
        (used > 0 && (end > job->max_bytes || h->base_offset >= job->enough))) {
        return STATUS_MORE;
    }
    if (want > job->data.size) {
        size_t ahead = used + step_bytes(job, h);
        ahead = ahead < job->max_bytes ? ahead : job->max_bytes;
        status = data_fill(job, scan, want > ahead ? want : ahead);
    }
    if (status == STATUS_OK) {
        status = batch_decode(bytes_of(job->data.data + used, job->data.size - used), h);
    }
    return status == STATUS_MORE ? STATUS_CORRUPT : status;
}

/* Whole, checked batches from scan->at on. */
static enum status take_batches(struct read_job *job, const struct segment_scan *scan)
{
    bool has_point = scan->has_point;
    struct log_point point = scan->point;
    size_t used = 0;
    enum status status = STATUS_OK;
    while (scan->at + used < scan->limit && used < job->max_bytes &&
           (used == 0 || point.end < job->enough)) {
        struct batch_header h;
        status = load_batch(job, scan, used, &h);
        /* A misplaced batch is damage, also if its offsets are beyond what is wanted. */
        if ((status == STATUS_OK || status == STATUS_MORE) &&
            (h.shard != job->shard ||
             (has_point && (h.base_offset != point.end || h.prev_crc != point.crc)))) {
            status = STATUS_CORRUPT;
        }
        if (status != STATUS_OK) {
            break;
        }
        job->first_base = used == 0 ? h.base_offset : job->first_base;
        job->last_at = scan->at + used;
        job->before_last = (struct log_point){.end = h.base_offset, .crc = h.prev_crc};
        point = (struct log_point){.end = batch_end(&h), .epoch = h.epoch, .crc = h.header_crc};
        has_point = true;
        used += batch_bytes(&h);
    }
    job->data.size = used;
    if (used > 0) {
        job->last = point;
        job->next = point.end;
        job->next_at = scan->at + used;
        return STATUS_OK; /* what stopped it will be met again by the next read */
    }
    /* The first batch reaches beyond `end`, or is not written yet. */
    return status == STATUS_OK || status == STATUS_MORE ? STATUS_NOT_FOUND : status;
}

static void scan_from(struct read_job *job, struct segment_scan *scan, uint64_t start)
{
    scan->at = start;
    scan->limit = job->reach;
    scan->chunk.size = 0;
    scan->has_point = job->point.end > 0 && start == job->start;
    scan->point = job->point;
}

static enum status read_batches(struct read_job *job, struct segment_scan *scan)
{
    job->data.size = 0;
    scan_from(job, scan, job->start);
    bool is_hinted = scan->has_point;
    enum status status = is_hinted ? take_batches(job, scan) : seek_offset(scan, job->offset);
    if (is_hinted && status != STATUS_CORRUPT) {
        return status;
    }
    if (status == STATUS_CORRUPT && job->start > 0) {
        scan_from(job, scan, 0); /* the index may be wrong, or a filler may cover the place */
        status = seek_offset(scan, job->offset);
    }
    if (status == STATUS_CORRUPT && job->is_after_hole) {
        status = seek_past_damage(scan, job->offset);
    }
    if (status == STATUS_MORE) {
        return job->whole ? STATUS_CORRUPT : STATUS_NOT_FOUND;
    }
    return status == STATUS_OK ? take_batches(job, scan) : status;
}

/* Runs `step` on the segment's file. What it cannot find in a file that was opened earlier may have
 * been written or repaired since, so it then tries once more with the file as it is now. */
static void run_on_file(struct read_job *job,
                        enum status (*step)(struct read_job *job, struct segment_scan *scan))
{
    uint64_t wanted = min_u64(job->start + INDEX_EVERY_BYTES + job->max_bytes, job->limit);
    for (bool again = true; again;) {
        struct segment_scan scan;
        bool was_open = false;
        job->status = open_segment_scan(job->open, wanted, job->limit, &scan, &was_open);
        if (job->status != STATUS_OK) {
            job->status = job->status == STATUS_NOT_FOUND ? STATUS_CORRUPT : job->status;
            return;
        }
        job->reach = scan.limit;
        job->status = step(job, &scan);
        bool is_valid = job->status == STATUS_OK ||
                        (job->reach == job->limit &&
                         (job->status == STATUS_MORE || job->status == STATUS_NOT_FOUND));
        open_segment_scan_end(job->open, &scan, is_valid);
        again = was_open && !is_valid;
    }
}

static enum status read_from_mark(struct read_job *job, struct segment_scan *scan)
{
    struct extents *extents = job->store->extents;
    const struct read_mark *mark = open_segment_find_mark(job->open, job->offset);
    uint64_t asked_to = mark != NULL ? mark->asked_to : 0;
    /* A look at one batch, as for the check of an iterator: another replica may serve what follows. */
    bool is_look = job->max_bytes == BATCH_HEADER_BYTES;
    if (is_look) {
        extents_read_no_further(extents, scan->fd);
    } else {
        extents_read_on(extents, scan->fd, asked_to);
    }
    enum status status = read_batches(job, scan);
    if (status == STATUS_OK) {
        asked_to = is_look ? asked_to : max_u64(asked_to, extents_asked_to(extents, scan->fd));
        open_segment_mark(job->open, job->offset,
                          &(struct read_mark){.first = job->first_base,
                                              .end = job->next,
                                              .last_at = job->last_at,
                                              .before_last = job->before_last,
                                              .asked_to = asked_to});
    }
    return status;
}

static void read_run(struct task *task)
{
    struct read_job *job = job_of(task);
    const struct read_mark *mark = open_segment_find_mark(job->open, job->offset);
    job->continues = mark != NULL || job->point.end > 0;
    if (job->point.end == 0 && mark != NULL && job->offset >= mark->before_last.end) {
        job->start = mark->last_at;
        job->point = job->offset < mark->end ? mark->before_last : (struct log_point){0};
    } else if (job->point.end == 0 && job->front_bytes > 0) {
        start_from_front(job);
    }
    run_on_file(job, read_from_mark);
}

static void seek_key(struct read_job *job, struct segment_scan *scan, uint64_t start)
{
    scan_from(job, scan, start);
    scan->has_point = false;
    scan->payloads = false;
    job->next = job->segment_base;
    struct batch_header h = {0};
    struct bytes batch;
    while ((job->status = segment_scan_next(scan, &h, &batch)) == STATUS_OK &&
           index_entry_key(index_entry_of(&h, 0), job->key) < job->value) {
        job->next = batch_end(&h);
    }
    if (job->status == STATUS_OK) {
        job->next = h.base_offset;
    }
}

static enum status seek_batch(struct read_job *job, struct segment_scan *scan)
{
    extents_read_on(job->store->extents, scan->fd, 0);
    seek_key(job, scan, job->start);
    if (job->status == STATUS_CORRUPT && job->start > 0 && scan->at == job->start) {
        seek_key(job, scan, 0); /* as in read_batches() */
    }
    return job->status;
}

static void seek_run(struct task *task)
{
    struct read_job *job = job_of(task);
    if (job->front_bytes > 0) {
        start_from_front(job);
    }
    run_on_file(job, seek_batch);
}

/* Fills in the file, and where in it to begin. NO_MEMORY. */
static enum status aim(struct read_job *job, struct segment *segment,
                       const struct index_entry *entry, bool sealed)
{
    CHECK(job->open == NULL);
    job->open = open_segment_take(job->store, segment);
    job->shard = segment->shard;
    job->segment_base = segment->base;
    job->limit = segment->written;
    job->whole = sealed && segment->written == segment->bytes;
    job->front_bytes = entry != NULL ? 0 : min_u64(segment->index.from, segment->written);
    job->takes_front = !job->whole || job->front_bytes < segment->bytes;
    job->start = entry != NULL ? entry->at : 0;
    job->point = (struct log_point){0};
    job->cuts = job->log->cuts;
    return job->open != NULL ? STATUS_OK : STATUS_NO_MEMORY;
}

/* The job is back from its thread. The index that it has read stays, as if there had been no start. */
static void leave_segment(struct read_job *job)
{
    if (job->open == NULL) {
        return;
    }
    struct segment *segment = job->open->segment;
    if (segment != NULL && job->front.count > 0 && segment->index.from == job->front_bytes) {
        status_ignore(segment_index_prepend(&segment->index, &job->front), "it is read again");
    }
    segment_index_release(&job->front);
    open_segment_give(job->open);
    job->open = NULL;
}

static void job_submit(struct read_job *job)
{
    disk_worker_submit(&job->store->shard_readers, &job->on.task);
}

/* A reader that has no hint of its own usually goes on where a recent read has ended. */
static void aim_at_read_point(struct read_job *job, const struct segment *segment)
{
    for (uint32_t i = 0; job->offset > 0 && i < READ_POINTS; i++) {
        const struct located *at = &job->log->read_point[i];
        if (at->point.end == job->offset && at->segment_base == segment->base &&
            at->segment_bytes < segment->written) {
            job->start = at->segment_bytes;
            job->point = at->point;
        }
    }
}

static enum status read_aim(struct read_job *job)
{
    struct log_read *read = job->read;
    struct shard_log *log = job->log;
    uint64_t end = read->end < log->last.end ? read->end : log->last.end;
    if (read->offset < log->log_start || read->offset >= end) {
        return STATUS_NOT_FOUND;
    }
    uint32_t index;
    struct segment *segment = log_segment_holding(log, read->offset, &index);
    if (segment == NULL) {
        return STATUS_CORRUPT; /* the segment that held it is gone */
    }
    if (segment->written == 0) {
        return STATUS_NOT_FOUND;
    }
    enum status status = aim(job, segment, segment_index_by_offset(&segment->index, read->offset),
                             index + 1 < log->segment_count);
    if (status != STATUS_OK) {
        return status;
    }
    job->offset = read->offset;
    job->end = end;
    job->enough = read->max_records == 0 ? UINT64_MAX : read->offset + read->max_records;
    job->max_bytes = read->max_bytes > BATCH_HEADER_BYTES ? read->max_bytes : BATCH_HEADER_BYTES;
    const struct log_read_hint *hint = &read->hint;
    if (hint->point.end == read->offset && hint->offset == read->offset && read->offset > 0 &&
        hint->segment == segment->base && hint->at < segment->written) {
        job->start = hint->at;
        job->point = hint->point;
    } else {
        aim_at_read_point(job, segment);
    }
    job->on.task.run = read_run;
    uint64_t hole;
    job->is_after_hole =
        shard_log_next_hole(job->log, job->segment_base, &hole) && hole < job->offset;
    return STATUS_OK;
}

/* A reader that is catching up will want as much again. The disk fetches that while this is sent. */
static void read_ahead_of(const struct read_job *job)
{
    uint64_t end = job->read->end;
    if (!job->continues || job->data.size < READ_AHEAD_FROM_BYTES || job->next >= end ||
        job->next >= shard_log_tail_start(job->log)) {
        return;
    }
    struct segment *segment = log_segment_holding(job->log, job->next, NULL);
    if (segment != NULL) {
        uint64_t from = segment->base == job->segment_base ? job->next_at : 0;
        open_segment_read_ahead(job->store, segment, job->next, from, from + job->data.size);
    }
}

static void read_deliver(struct read_job *job)
{
    struct log_read *read = job->read;
    read->status = job->status;
    read->data = job->data;
    read->first_base = job->first_base;
    read->next = job->next;
    if (job->status == STATUS_OK) {
        read_ahead_of(job);
        read->hint = (struct log_read_hint){.offset = job->next,
                                            .segment = job->segment_base,
                                            .at = job->next_at,
                                            .point = job->last};
        log_point_note(job->log, &(struct located){.point = job->last,
                                                   .segment_base = job->segment_base,
                                                   .segment_bytes = job->next_at,
                                                   .last_at = job->last_at});
    } else {
        read->data.size = 0;
        read->hint = (struct log_read_hint){0};
    }
    free(job);
    read->done(read);
}

static void read_done(struct task *task)
{
    struct read_job *job = job_of(task);
    leave_segment(job);
    if (job->log == NULL || job->store->closing) {
        job->status = STATUS_CANCELLED;
    } else if (job->cuts != job->log->cuts) {
        /* The log was cut while the file was read: what came may be of before. */
        job->read->hint = (struct log_read_hint){0};
        job->status = read_aim(job);
        if (job->status == STATUS_OK) {
            job_submit(job);
            return;
        }
    } else if ((job->status == STATUS_OK || job->status == STATUS_CORRUPT) &&
               job->log->log_start > job->offset) {
        job->status = STATUS_NOT_FOUND; /* trimmed meanwhile */
    }
    list_remove(&job->link);
    if (job->log != NULL && !job->read->no_wait &&
        damage_parks(job->store, job->log, job->status, job->tries)) {
        list_push(&job->store->damaged, &job->link);
        damage_met(job->log, job->offset);
        return;
    }
    read_deliver(job);
}

enum status store_read(struct store *store, struct log_read *read)
{
    CHECK_HOME(store->home);
    struct read_job *job = calloc(1, sizeof(*job));
    if (job == NULL) {
        return STATUS_NO_MEMORY;
    }
    job->store = store;
    job->log = read->log;
    job->on.key = read->log->journal.id;
    job->read = read;
    enum status status = read_aim(job);
    if (status != STATUS_OK) {
        free(job);
        return status;
    }
    job->data = read->data;
    read->data = (struct buf){0};
    job->on.task.done = read_done;
    list_push(&store->reads, &job->link);
    job_submit(job);
    return STATUS_OK;
}

/* The segment in which the batch that is sought lies, or behind which it begins. */
static struct segment *segment_by_key(const struct read_job *job, uint32_t *out_index)
{
    const struct shard_log *log = job->log;
    ARRAY_SEARCH(uint32_t, low, log->segment_count,
                 log_segment_first_key(log, low, job->key) < job->value);
    if (low == 0) {
        return NULL;
    }
    *out_index = low - 1;
    return log->segment[low - 1];
}

/* The first in the tail that reaches the value, when the tail reaches back before it. */
static bool seek_tail(const struct read_job *job, uint64_t from, uint64_t *out)
{
    struct shard_log *log = job->log;
    log_tail_prune(log);
    for (uint32_t i = log_tail_search(log, job->key, job->value); i < log->tail.ring.count; i++) {
        const struct tail_entry *entry = tail_at(&log->tail, i);
        if (entry->base >= from) {
            *out = entry->base;
            return true;
        }
    }
    return false;
}

static void seek_nothing(struct task *task)
{
    struct read_job *job = job_of(task);
    job->status = STATUS_OK;
}

static void seek_without_memory(struct task *task)
{
    job_of(task)->status = STATUS_NO_MEMORY;
}

static void seek_aim(struct read_job *job)
{
    struct shard_log *log = job->log;
    uint32_t index = 0;
    job->cuts = log->cuts;
    job->on.task.run = seek_nothing;
    log_tail_prune(log);
    bool in_tail = log->tail.ring.count > 0 && (log_tail_search(log, job->key, job->value) > 0 ||
                                                tail_at(&log->tail, 0)->base <= log->log_start);
    struct segment *segment = in_tail ? NULL : segment_by_key(job, &index);
    if (segment == NULL) {
        /* In the tail, or everything is younger. */
        job->next = log->log_start;
        if (in_tail && !seek_tail(job, 0, &job->next)) {
            job->next = log->last.end;
        }
        return;
    }
    if (segment->written == 0) {
        job->next = segment->base;
        return;
    }
    enum status status =
        aim(job, segment, segment_index_by_key(&segment->index, job->key, job->value),
            index + 1 < log->segment_count);
    job->on.task.run = status == STATUS_OK ? seek_run : seek_without_memory;
}

/* Whether batches behind what was searched have gone from the tail into the segment meanwhile. */
static bool seek_is_overtaken(const struct read_job *job)
{
    uint32_t index;
    const struct segment *segment = log_segment_holding(job->log, job->next, &index);
    return segment != NULL && segment->base == job->segment_base && segment->written > job->limit &&
           job->next < shard_log_tail_start(job->log);
}

static void seek_done(struct task *task)
{
    struct read_job *job = job_of(task);
    struct shard_log *log = job->log;
    struct log_seek *seek = job->seek;
    leave_segment(job);
    if (log == NULL || job->store->closing) {
        job->status = STATUS_CANCELLED;
    } else if (job->cuts != log->cuts || (job->status == STATUS_MORE && seek_is_overtaken(job))) {
        seek_aim(job);
        job_submit(job);
        return;
    } else if (job->status == STATUS_MORE) {
        /* Not in what is written of the segment: behind it, which the tail has, or the next one. */
        job->status = STATUS_OK;
        uint64_t found = log->last.end;
        uint32_t index;
        const struct segment *next = log_segment_holding(log, job->next, &index);
        bool begins_next =
            next != NULL && next->base == job->next && next->base > job->segment_base;
        if (!begins_next && !seek_tail(job, job->next, &found)) {
            found = log->last.end;
        }
        job->next = begins_next ? job->next : found;
    }
    if (job->status == STATUS_OK || job->status == STATUS_CORRUPT) {
        job->next = job->next < log->log_start ? log->log_start : job->next;
        seek->offset = job->next < seek->end ? job->next : seek->end;
    }
    list_remove(&job->link);
    if (log != NULL && damage_parks(job->store, log, job->status, job->tries)) {
        list_push(&job->store->damaged, &job->link);
        damage_met(log, job->next);
        return;
    }
    seek->status = job->status;
    free(job);
    seek->done(seek);
}

enum status store_seek(struct store *store, struct log_seek *seek)
{
    CHECK_HOME(store->home);
    struct read_job *job = calloc(1, sizeof(*job));
    if (job == NULL) {
        return STATUS_NO_MEMORY;
    }
    job->store = store;
    job->log = seek->log;
    job->on.key = seek->log->journal.id;
    job->seek = seek;
    job->key = seek->key;
    job->value = seek->key == LOG_KEY_ORDINAL_END ? seek->ordinal_end : seek->time_ms;
    job->on.task.done = seek_done;
    seek_aim(job);
    list_push(&store->reads, &job->link);
    job_submit(job);
    return STATUS_OK;
}

/* What waited for a repair of `log` begins anew. */
void log_reads_resume(struct store *store, struct shard_log *log, bool repaired)
{
    LIST_FOR_EACH_SAFE (node, &store->damaged) {
        struct read_job *job = CONTAINER_OF(node, struct read_job, link);
        if (job->log != log) {
            continue;
        }
        job->tries = repaired ? job->tries + 1 : UINT32_MAX;
        job->cuts = UINT64_MAX; /* it is aimed again */
        job->on.task.run = seek_nothing;
        list_remove(&job->link);
        list_push(&store->reads, &job->link);
        job_submit(job);
    }
}

/* NULL: all. */
void log_reads_cancel(struct store *store, struct shard_log *log)
{
    LIST_FOR_EACH (node, &store->reads) {
        struct read_job *job = CONTAINER_OF(node, struct read_job, link);
        job->log = log == NULL || job->log == log ? NULL : job->log;
    }
    LIST_FOR_EACH (node, &store->damaged) {
        struct read_job *job = CONTAINER_OF(node, struct read_job, link);
        job->log = log == NULL || job->log == log ? NULL : job->log;
    }
    log_reads_resume(store, NULL, false);
}
