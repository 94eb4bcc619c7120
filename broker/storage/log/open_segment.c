#include "broker/storage/log/open_segment.h"

#include <fcntl.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/minmax.h"
#include "broker/storage/log/private.h"

/* ---- a task ---- */

static void close_descriptor(struct open_segment *open)
{
    const struct disk *disk = open->store->disk;
    if (open->fd >= 0) {
        (void)disk->close(disk->context, open->fd);
        open->fd = -1;
    }
}

enum status open_segment_scan(struct open_segment *open, uint64_t wanted, uint64_t written,
                              struct segment_scan *out, bool *out_was_open)
{
    const struct disk *disk = open->store->disk;
    *out_was_open = open->fd >= 0 && open->limit >= wanted;
    if (!*out_was_open) {
        char path[STORE_PATH_BYTES];
        close_descriptor(open);
        log_path_segment(path, open->store->dir, open->shard, open->base, "log");
        int fd = disk->open(disk->context, path, O_RDONLY);
        if (fd < 0) {
            return disk_status(fd);
        }
        open->fd = fd;
        open->limit = written;
        open->may_stay = store_can_spare_descriptor(fd);
    }
    *out = (struct segment_scan){.disk = disk,
                                 .fd = open->fd,
                                 .shard = open->shard,
                                 .limit = min_u64(open->limit, written),
                                 .payloads = true};
    return STATUS_OK;
}

void open_segment_scan_end(struct open_segment *open, struct segment_scan *scan, bool is_valid)
{
    buf_release(&scan->chunk);
    if (!is_valid || !open->may_stay) {
        close_descriptor(open);
    }
}

const struct segment_index *open_segment_index(struct open_segment *open, uint64_t bytes,
                                               bool is_full)
{
    if (open->index_bytes == bytes) {
        return &open->index;
    }
    const struct store *store = open->store;
    char path[STORE_PATH_BYTES];
    log_path_segment(path, store->dir, open->shard, open->base, "index");
    segment_index_release(&open->index);
    open->index_bytes = 0;
    if (!is_full ||
        segment_index_read(store->disk, path, open->base, bytes, &open->index) != STATUS_OK) {
        if (segment_index_build(store->disk, store->dir, open->shard, open->base, bytes,
                                &open->index) != STATUS_OK) {
            return NULL;
        }
        if (is_full) {
            status_ignore(segment_index_write(store->disk, path, open->base, bytes, &open->index),
                          "the next reader builds it again");
        }
    }
    open->index_bytes = bytes;
    return &open->index;
}

struct read_mark *open_segment_find_mark(struct open_segment *open, uint64_t offset)
{
    struct read_mark *found = NULL;
    for (struct read_mark *mark = open->mark; mark < open->mark + READ_MARKS; mark++) {
        if (mark->end == 0 || offset < mark->first || offset > mark->end) {
            continue;
        }
        if (offset >= mark->before_last.end) {
            return mark;
        }
        found = mark;
    }
    return found;
}

void open_segment_mark(struct open_segment *open, uint64_t offset, const struct read_mark *mark)
{
    struct read_mark *own = open_segment_find_mark(open, offset);
    if (own == NULL || offset < own->before_last.end) { /* it may be another reader's */
        own = &open->mark[open->next_mark++ % READ_MARKS];
    }
    *own = *mark;
}

/* ---- closing ---- */

static struct open_segment *closing_segment(struct task *task)
{
    return CONTAINER_OF(task, struct open_segment, closing.task);
}

static void run_closing(struct task *task)
{
    close_descriptor(closing_segment(task));
}

static void open_segment_free(struct open_segment *open)
{
    close_descriptor(open); /* the task does not run when the store is closed */
    segment_index_release(&open->index);
    free(open);
}

static void on_closed(struct task *task)
{
    open_segment_free(closing_segment(task));
}

/* Not on the home thread, because the last close of a removed file gives its space back. */
static void close_unused(struct open_segment *open)
{
    struct disk_worker *readers = &open->store->shard_readers;
    open->closing =
        (struct keyed_task){.task = {.run = run_closing, .done = on_closed}, .key = open->shard};
    if (open->fd >= 0 && readers->running) {
        disk_worker_submit(readers, &open->closing.task);
    } else {
        open_segment_free(open);
    }
}

static void leave_idle(struct open_segment *open)
{
    struct open_segments *all = &open->store->open_segments;
    list_remove(&open->link);
    all->count--;
    all->bytes -= open->counted_bytes;
}

void open_segment_forget(struct segment *segment)
{
    struct open_segment *open = segment->open;
    if (open == NULL) {
        return;
    }
    segment->open = NULL;
    open->segment = NULL;
    if (open->users == 0) {
        leave_idle(open);
        close_unused(open);
    }
}

void store_close_idle_segments(struct store *store)
{
    CHECK_HOME(store->home);
    LIST_FOR_EACH_SAFE (node, &store->open_segments.idle) {
        struct open_segment *open = CONTAINER_OF(node, struct open_segment, link);
        if (++open->idle_looks >= OPEN_SEGMENT_IDLE_LOOKS || store->out != STATUS_OK) {
            open_segment_forget(open->segment);
        }
    }
}

/* ---- taking and giving ---- */

struct open_segment *open_segment_take(struct store *store, struct segment *segment)
{
    CHECK(!segment->removed && segment->written > 0); /* else the file may be an earlier one's */
    struct open_segment *open = segment->open;
    if (open == NULL) {
        open = malloc(sizeof(*open));
        if (open == NULL) {
            return NULL;
        }
        *open = (struct open_segment){.store = store,
                                      .shard = segment->shard,
                                      .base = segment->base,
                                      .segment = segment,
                                      .fd = -1};
        segment->open = open;
    } else if (open->users == 0) {
        leave_idle(open);
    }
    open->users++;
    return open;
}

void open_segment_give(struct open_segment *open)
{
    struct store *store = open->store;
    struct open_segments *all = &store->open_segments;
    CHECK(open->users > 0);
    if (store->out != STATUS_OK && open->segment != NULL) {
        open_segment_forget(open->segment);
    }
    if (--open->users > 0) {
        return;
    }
    if (open->segment == NULL) {
        close_unused(open);
        return;
    }
    open->idle_looks = 0;
    open->counted_bytes = sizeof(*open) + open->index.capacity * sizeof(*open->index.entry) +
                          (open->fd >= 0 ? extents_memory(store->extents, open->fd) : 0);
    list_push(&all->idle, &open->link);
    all->count++;
    all->bytes += open->counted_bytes;
    while (all->count > OPEN_SEGMENTS_MAX || all->bytes > OPEN_SEGMENTS_BYTES_MAX) {
        open_segment_forget(CONTAINER_OF(all->idle.next, struct open_segment, link)->segment);
    }
}

/* ---- reading ahead ---- */

struct ahead_job {
    struct keyed_task on;
    struct open_segment *open;
    uint64_t offset, from, to, written;
};

static void run_ahead(struct task *task)
{
    const struct ahead_job *job = CONTAINER_OF(task, struct ahead_job, on.task);
    struct open_segment *open = job->open;
    struct segment_scan scan;
    bool was_open;
    if (open_segment_scan(open, job->to, job->written, &scan, &was_open) != STATUS_OK) {
        return; /* the read will meet that again */
    }
    if (job->from == 0) { /* the reader comes from the segment before */
        const struct read_mark start = {
            .first = job->offset, .end = job->offset, .before_last.end = job->offset};
        open_segment_mark(open, job->offset, &start);
    }
    struct read_mark *mark = open_segment_find_mark(open, job->offset);
    if (mark != NULL && mark->asked_to < job->to) {
        extents_ask_ahead(open->store->extents, scan.fd, max_u64(job->from, mark->asked_to),
                          job->to);
        mark->asked_to = job->to;
    }
    open_segment_scan_end(open, &scan, true);
}

static void on_asked(struct task *task)
{
    struct ahead_job *job = CONTAINER_OF(task, struct ahead_job, on.task);
    open_segment_give(job->open);
    free(job);
}

void open_segment_read_ahead(struct store *store, struct segment *segment, uint64_t offset,
                             uint64_t from, uint64_t to)
{
    struct ahead_job *job = from < segment->written ? malloc(sizeof(*job)) : NULL;
    struct open_segment *open = job != NULL ? open_segment_take(store, segment) : NULL;
    if (open == NULL) {
        free(job);
        return;
    }
    *job = (struct ahead_job){
        .on = {.task = {.run = run_ahead, .done = on_asked}, .key = segment->shard},
        .open = open,
        .offset = offset,
        .from = from,
        .to = min_u64(to, segment->written),
        .written = segment->written};
    disk_worker_submit(&store->shard_readers, &job->on.task);
}
