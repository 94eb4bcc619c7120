/* Finds the first batch that reaches a time or an ordinal: store_seek(). */
#include <stdlib.h>

#include "base/array.h"
#include "base/check.h"
#include "broker/storage/log/read_job.h"

static void seek_key(struct read_job *job, struct segment_scan *scan, uint64_t start)
{
    read_job_scan_from(job, scan, start);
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
    struct read_job *job = read_job_of(task);
    if (job->front_bytes > 0) {
        read_job_find_start(job);
    }
    read_job_run(job, seek_batch);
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

static void seek_without_memory(struct task *task)
{
    read_job_of(task)->status = STATUS_NO_MEMORY;
}

static void seek_aim(struct read_job *job)
{
    struct shard_log *log = job->log;
    uint32_t index = 0;
    job->cuts = log->cuts;
    job->on.task.run = read_job_do_nothing;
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
        read_job_aim(job, segment, segment_index_by_key(&segment->index, job->key, job->value),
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
    struct read_job *job = read_job_of(task);
    struct shard_log *log = job->log;
    struct log_seek *seek = job->seek;
    read_job_leave(job);
    if (log == NULL || job->store->closing) {
        job->status = STATUS_CANCELLED;
    } else if (job->cuts != log->cuts || (job->status == STATUS_MORE && seek_is_overtaken(job))) {
        seek_aim(job);
        read_job_submit(job);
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
    read_job_submit(job);
    return STATUS_OK;
}
