/* Reads whole, checked batches from segments: store_read(). */
#include <stdlib.h>

#include "base/check.h"
#include "base/minmax.h"
#include "broker/storage/log/read_job.h"

enum {
    READ_STEP_BYTES = 64 * 1024,
    /* After smaller reads, what the extents or the kernel ask for by themselves is enough. */
    READ_AHEAD_FROM_BYTES = 256 * 1024,
};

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

static enum status read_batches(struct read_job *job, struct segment_scan *scan)
{
    job->data.size = 0;
    read_job_scan_from(job, scan, job->start);
    bool is_hinted = scan->has_point;
    enum status status = is_hinted ? take_batches(job, scan) : seek_offset(scan, job->offset);
    if (is_hinted && status != STATUS_CORRUPT) {
        return status;
    }
    if (status == STATUS_CORRUPT && job->start > 0) {
        read_job_scan_from(job, scan,
                           0); /* the index may be wrong, or a filler may cover the place */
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
    struct read_job *job = read_job_of(task);
    const struct read_mark *mark = open_segment_find_mark(job->open, job->offset);
    job->continues = mark != NULL || job->point.end > 0;
    if (job->point.end == 0 && mark != NULL && job->offset >= mark->before_last.end) {
        job->start = mark->last_at;
        job->point = job->offset < mark->end ? mark->before_last : (struct log_point){0};
    } else if (job->point.end == 0 && job->front_bytes > 0) {
        read_job_find_start(job);
    }
    read_job_run(job, read_from_mark);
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
    enum status status =
        read_job_aim(job, segment, segment_index_by_offset(&segment->index, read->offset),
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
    struct read_job *job = read_job_of(task);
    read_job_leave(job);
    if (job->log == NULL || job->store->closing) {
        job->status = STATUS_CANCELLED;
    } else if (job->cuts != job->log->cuts) {
        /* The log was cut while the file was read: what came may be of before. */
        job->read->hint = (struct log_read_hint){0};
        job->status = read_aim(job);
        if (job->status == STATUS_OK) {
            read_job_submit(job);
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
    read_job_submit(job);
    return STATUS_OK;
}
