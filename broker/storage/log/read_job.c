#include "broker/storage/log/read_job.h"

#include "base/check.h"
#include "base/minmax.h"

void read_job_find_start(struct read_job *job)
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

void read_job_scan_from(struct read_job *job, struct segment_scan *scan, uint64_t start)
{
    scan->at = start;
    scan->limit = job->reach;
    scan->chunk.size = 0;
    scan->has_point = job->point.end > 0 && start == job->start;
    scan->point = job->point;
}

void read_job_run(struct read_job *job,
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

enum status read_job_aim(struct read_job *job, struct segment *segment,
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

void read_job_leave(struct read_job *job)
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

void read_job_submit(struct read_job *job)
{
    disk_worker_submit(&job->store->shard_readers, &job->on.task);
}

void read_job_do_nothing(struct task *task)
{
    struct read_job *job = read_job_of(task);
    job->status = STATUS_OK;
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
        job->on.task.run = read_job_do_nothing;
        list_remove(&job->link);
        list_push(&store->reads, &job->link);
        read_job_submit(job);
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
