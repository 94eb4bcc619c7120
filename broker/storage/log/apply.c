/* The home thread's side of writing segments behind the journal: the queue of operations, and what
 * the journal may reuse. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "base/minmax.h"
#include "broker/storage/log/open.h"
#include "broker/storage/log/private.h"

enum { FRAME_BEFORE_BODY = 32 };

static struct op *op_at(const struct store *store, uint32_t index)
{
    return &store->op[ring_at(&store->ops, index)];
}

enum status log_ops_reserve(struct store *store, uint32_t more)
{
    return RING_ROOM(&store->ops, store->op, more, 64) ? STATUS_OK : STATUS_NO_MEMORY;
}

static bool op_is_urgent(const struct op *op)
{
    return op->type == OP_PATCH || op->type == OP_UNLINK || op->type == OP_REMOVE ||
           op->type == OP_QUARANTINE || op->is_first;
}

static bool is_expired(const struct store *store, const struct segment *segment)
{
    const struct shard_log *log = shard_map_get(&store->map, segment->shard);
    return log != NULL && segment->base < log->log_start && segment->end <= log->log_start;
}

void log_ops_push(struct store *store, const struct op *op)
{
    CHECK(op->lsn >= store->last_lsn);
    struct op *queued = &store->op[ring_push(&store->ops)];
    *queued = *op;
    queued->expired = op->type == OP_UNLINK && is_expired(store, op->segment);
    store->last_lsn = op->lsn;
    store->last_position = op->position;
    store->op_bytes += op->type == OP_WRITE ? op->bytes : 0;
    store->op_urgent += op_is_urgent(op) ? 1 : 0;
    if (op->segment != NULL && op->segment->refs++ == 0) {
        store->op_segments++;
    }
}

/* Of an operation that leaves the queue; NULL is fine. */
static void release_segment(struct store *store, struct segment *segment)
{
    if (segment != NULL && --segment->refs == 0) {
        store->op_segments--;
        if (segment->removed) {
            log_segment_free(segment);
        }
    }
}

/* A write that is in the file now. Writes from before a truncation that was ordered since do not
 * count: the cut behind them settles what the file holds. */
static void write_done(struct store *store, const struct op *op)
{
    struct segment *segment = op->segment;
    if (!segment->removed && op->lsn > segment->cut_lsn) {
        segment->written = op->at + op->bytes;
    }
    struct shard_log *log = shard_map_get(&store->map, op->shard);
    if (segment->removed || log == NULL || op->lsn <= log->cut_lsn) {
        return;
    }
    log->applied = (struct located){.point = op->point,
                                    .segment_base = segment->base,
                                    .segment_bytes = op->at + op->bytes,
                                    .last_at = op->at};
    if (!log->touched) {
        log->touched = true;
        list_push(&store->touched, &log->touched_link);
    }
}

/* What was damaged there is no part of the log any more. Not before the files follow: by then the
 * record that says so is synced, so that no crash brings back the damage without its note. */
static void forget_holes(struct store *store, const struct op *op, uint64_t begin, uint64_t end)
{
    struct shard_log *log = shard_map_get(&store->map, op->shard);
    if (log != NULL) {
        shard_log_clear_hole(log, begin, end);
    }
}

static void op_done(struct store *store, struct op *op)
{
    struct segment *segment = op->segment;
    switch (op->type) {
    case OP_WRITE:
        write_done(store, op);
        store->op_bytes -= op->bytes;
        break;
    case OP_CUT:
        if (!segment->removed && op->lsn == segment->cut_lsn) {
            segment->written = op->at; /* every write before it is done */
        }
        forget_holes(store, op, op->point.end, UINT64_MAX);
        break;
    case OP_INDEX: {
        struct segment_index *index = op->data;
        if (!segment->removed && segment->bytes == op->at) {
            segment_index_release(&segment->index); /* readers take it from its file */
            segment->index.from = op->at;
        }
        segment_index_release(index);
        free(index);
        break;
    }
    case OP_PRODUCERS:
        free(op->data);
        break;
    case OP_PATCH:
        patch_written(op->data, STATUS_OK);
        break;
    case OP_UNLINK:
        forget_holes(store, op, segment->base, segment->end);
        break;
    case OP_CLOSE:
    case OP_REMOVE:
    case OP_QUARANTINE:
        break;
    }
    store->op_urgent -= op_is_urgent(op) ? 1 : 0;
    release_segment(store, segment);
}

static void file_done(struct store *store, enum status status)
{
    store->file_refused = store->file_refused || status != STATUS_OK;
    if (status == STATUS_IO) {
        store->out = STATUS_IO; /* a write or a sync has failed: never tried again */
    }
}

static void job_done(struct task *task)
{
    struct apply_job *job = CONTAINER_OF(task, struct apply_job, task);
    struct store *store = job->store;
    job->in_flight = false;
    for (uint32_t i = 0; i < job->done; i++) {
        op_done(store, op_at(store, 0));
        ring_pop(&store->ops);
    }
    if (job->make_file != UINT32_MAX) {
        if (job->made == STATUS_OK) {
            job->made = journal_add_file(store->journal, job->make_file, job->make_space);
        }
        file_done(store, job->made);
    }
    if (job->move_file != UINT32_MAX) {
        if (job->moved == STATUS_OK) {
            journal_forget_file(store->journal, job->move_file);
        }
        file_done(store, job->moved);
    }
    store->freeing_waits = job->freed != STATUS_OK;
    if (job->freed == STATUS_IO) {
        store->out = STATUS_IO;
    }
    if (job->status == STATUS_DISK_FULL) {
        store->stalled = STATUS_DISK_FULL;
        return;
    }
    if (job->status == STATUS_BUSY || job->status == STATUS_NO_MEMORY) {
        store->stalled = STATUS_BUSY;
        return;
    }
    if (job->status != STATUS_OK) {
        store->out = STATUS_IO;
        return;
    }
    if (job->position > store->written) {
        store->written = job->position;
    }
    if (job->sync) {
        log_sync_start(store, job->position);
    }
}

/* Operations whose records are synced. */
static uint32_t ops_ready(const struct store *store)
{
    uint64_t synced = journal_synced_lsn(store->journal);
    ARRAY_SEARCH(uint32_t, low, store->ops.count, op_at(store, low)->lsn <= synced);
    return low;
}

static enum status job_reserve(struct apply_job *job, uint32_t count)
{
    if (count <= job->capacity) {
        return STATUS_OK;
    }
    struct op *op = realloc(job->op, count * sizeof(*op));
    if (op == NULL) {
        return STATUS_NO_MEMORY;
    }
    job->op = op;
    uint32_t *next = realloc(job->next, count * sizeof(*next));
    if (next == NULL) {
        return STATUS_NO_MEMORY;
    }
    job->next = next;
    job->capacity = count;
    return STATUS_OK;
}

static void job_start(struct store *store, uint32_t count, bool sync, uint32_t make_file)
{
    struct apply_job *job = &store->job;
    if (job_reserve(job, count) != STATUS_OK) {
        return; /* tried again at the next turn */
    }
    for (uint32_t i = 0; i < count; i++) {
        job->op[i] = *op_at(store, i);
    }
    uint64_t position = journal_synced_position(store->journal);
    if (count < store->ops.count) {
        uint64_t next = op_at(store, count)->position - FRAME_BEFORE_BODY;
        position = next < position ? next : position;
    }
    job->store = store;
    job->task.run = log_apply_run;
    job->task.done = job_done;
    job->count = count;
    job->sync = sync;
    job->position = position;
    job->make_file = make_file;
    job->make_space = journal_wants_space(store->journal);
    job->move_file = UINT32_MAX;
    uint32_t left;
    if (!store->file_refused && journal_left_file(store->journal, &left, &job->move_serial)) {
        job->move_file = left;
    }
    job->done = 0;
    job->status = job->made = job->moved = job->freed = STATUS_CANCELLED; /* until it has run */
    job->in_flight = true;
    disk_worker_submit(&store->writer, &job->task);
}

void log_apply_release(struct store *store)
{
    if (store->ops.count == 0 && !store->job.in_flight) {
        store->written = journal_synced_position(store->journal);
    }
    journal_release(store->journal, store->written, store->durable);
}

/* Whether the ring and the journal's files last even if the writer takes its time. */
static bool has_slack(const struct store *store, uint64_t enough)
{
    uint64_t room = min_u64(store->options.ring_bytes, store->options.journal_file_bytes);
    return store->op_bytes < enough + enough / 2 &&
           journal_next_position(store->journal) - store->written < room / 4 * 3;
}

/* So much waits in the ring before segments are written. Each write has its price, so more waits when
 * it is spread over many segments. */
static uint64_t bytes_to_gather(const struct store *store)
{
    enum { PIECE_BYTES = 128 * 1024, MOST_TIMES = 3 };
    uint64_t least = min_u64(store->options.ring_bytes / 8, APPLY_BYTES_MAX);
    return min_u64(max_u64((uint64_t)store->op_segments * PIECE_BYTES, least), MOST_TIMES * least);
}

void log_apply_advance(struct store *store, bool all)
{
    log_apply_release(store);
    uint64_t enough = bytes_to_gather(store);
    bool urgent = store->op_urgent > 0 || store->room_wanted || journal_is_short(store->journal);
    atomic_store_explicit(&store->job.paced, !all && !urgent && has_slack(store, enough),
                          memory_order_relaxed);
    if (store->job.in_flight || store->out != STATUS_OK || store->stalled != STATUS_OK) {
        return;
    }
    uint32_t ready = ops_ready(store);
    uint64_t wanted = journal_wanted(store->journal);
    bool behind = wanted > store->durable;
    bool sync = (behind || (all && store->durable < journal_synced_position(store->journal))) &&
                !store->sync.in_flight;
    uint32_t make_file = store->file_refused ? UINT32_MAX : journal_wants_file(store->journal);
    bool write = ready > 0 && (sync || urgent || store->op_bytes >= enough);
    if (store->ops.count == 0 || (write && ready == store->ops.count)) {
        store->room_wanted = false; /* all that held the ring goes now */
    }
    uint32_t left;
    uint64_t serial;
    bool move = !store->file_refused && journal_left_file(store->journal, &left, &serial);
    bool owes = !store->stopping && !store->freeing_waits && store_owes_space(store);
    if (write || sync || move || make_file != UINT32_MAX || owes) {
        job_start(store, write ? ready : 0, sync, make_file);
    }
}

void log_ops_release(struct store *store)
{
    for (uint32_t i = 0; i < store->ops.count; i++) {
        struct op *op = op_at(store, i);
        if (op->type == OP_INDEX) {
            struct segment_index *index = op->data;
            segment_index_release(index);
        }
        if (op->type == OP_PATCH) {
            patch_written(op->data, STATUS_CANCELLED);
        } else {
            free(op->data);
        }
        release_segment(store, op->segment);
    }
    free(store->op);
    free(store->job.op);
    free(store->job.next);
    store->op = NULL;
    store->ops.count = 0;
}
