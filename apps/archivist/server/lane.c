/* A thread of the worker, and what its jobs ask of the controllers. */
#include <stdlib.h>

#include "apps/archivist/server/worker.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/stream_name.h"
#include "client/admin/admin.h"
#include "lib/archive/wire.h"

enum { STATE_WAIT_MS = 30000 };

void worker_wait(struct worker *worker)
{
    (void)clock_wait(&worker->synced, &worker->lock, clock_after_ms(1000));
}

/* ---- the controllers ---- */

/* The client may send it twice. The rules reject a repeated change, or it changes nothing. */
static enum status change_row(void *context, const struct archive_change *change,
                              struct bytes producers, struct archive_row *out, struct error *error)
{
    struct worker *worker = ((struct lane *)context)->worker;
    AUTO(arena_release) struct arena arena = {0};
    struct weir_error why = {0};
    Weir__ArchiveChange *message = archive_change_message(change, &arena);
    if (message == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    message->producers =
        (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)producers.data, .len = producers.size};
    struct admin_read call = {.method = RPC_ARCHIVE_CHANGE,
                              .body = &message->base,
                              .reply_type = &weir__archive_row__descriptor,
                              .arena = &arena};
    enum status status = (enum status)admin_read(worker->client, &call, CALL_MS, &why);
    if (status != STATUS_OK) { /* a row that is gone is no object that is missing */
        return error_set(
            error, status == STATUS_NOT_FOUND || status == STATUS_DENIED ? STATUS_FENCED : status,
            "%s", why.text);
    }
    const Weir__ArchiveRow *reply = call.reply;
    if (reply->changed == 0) {
        *out = (struct archive_row){.shard = change->shard, .state = ARCHIVE_DROPPED};
    } else if (!archive_row_read(reply, out) || out->shard != change->shard) {
        return error_set(error, STATUS_INTERNAL, "the controller returned a malformed row");
    }
    worker_lock(worker);
    struct slot *slot = worker->view.line == change->line ? slot_find(worker, change->shard) : NULL;
    if (slot != NULL && reply->changed == 0) {
        slot_remove(worker, slot);
    } else if (slot != NULL) {
        (void)slot_update(worker, out);
    }
    worker_unlock(worker);
    return STATUS_OK;
}

static enum status await_state(void *context, struct error *error)
{
    struct worker *worker = ((struct lane *)context)->worker;
    uint64_t until_ms = clock_steady_ms() + STATE_WAIT_MS;
    worker_lock(worker);
    bool is_known = sync_await(worker, CALL_MS);
    while (is_known && !worker_has_state(worker) && clock_steady_ms() < until_ms &&
           !worker_is_stopping(worker)) {
        worker_wait(worker);
    }
    bool is_saved = is_known && worker_has_state(worker);
    worker_unlock(worker);
    return is_saved   ? STATUS_OK
           : is_known ? error_set(error, STATUS_UNAVAILABLE,
                                  "the controllers' state is not in the store yet")
                      : error_set(error, STATUS_UNAVAILABLE, "no controller is active");
}

static bool find_row(void *context, uint64_t shard, struct archive_row *out)
{
    struct worker *worker = ((struct lane *)context)->worker;
    worker_lock(worker);
    const struct slot *slot = slot_find(worker, shard);
    if (slot != NULL) {
        *out = slot->row;
    }
    worker_unlock(worker);
    return slot != NULL;
}

static uint64_t settled_end(void *context, uint64_t shard)
{
    struct worker *worker = ((struct lane *)context)->worker;
    worker_lock(worker);
    const struct slot *slot = slot_find(worker, shard);
    uint64_t end = slot == NULL ? 0 : slot->settled_end;
    worker_unlock(worker);
    return end;
}

/* ---- jobs ---- */

static const Weir__ArchivedStream *find_stream(const struct worker *worker, uint32_t id)
{
    const Weir__ArchiveSyncReply *all = worker->streams;
    size_t count = all == NULL ? 0 : all->n_streams;
    ARRAY_SEARCH(size_t, at, count, all->streams[at]->id < id);
    return at < count && all->streams[at]->id == id ? all->streams[at] : NULL;
}

bool lane_begin(struct lane *lane, const struct slot *slot, struct archive_job *out)
{
    const struct worker *worker = lane->worker;
    if (worker->view.line == 0 || worker->location_version == 0) {
        return false;
    }
    if (lane->location_version != worker->location_version) {
        lane->location = worker->location;
        lane->location_version = worker->location_version;
    }
    lane->line = worker->view.line;
    lane->job_is_encrypted = worker->view.is_encrypted;
    *out = (struct archive_job){.io = &lane->io, .view = worker->view};
    out->view.old_lines = memcpy(lane->old_lines, worker->old_lines,
                                 worker->view.old_line_count * sizeof(*worker->old_lines));
    out->view.restored_cuts =
        memcpy(lane->restored_cuts, worker->restored_cuts,
               worker->view.restored_cut_count * sizeof(*worker->restored_cuts));
    out->view.state_ms = worker->state.time_ms;
    out->view.owns_old_lines = worker->is_adopted && clock_steady_ms() < worker->alone_until_ms;
    if (slot != NULL) {
        const Weir__ArchivedStream *stream = find_stream(worker, (uint32_t)(slot->row.shard >> 32));
        out->row = slot->row;
        out->view.packed_end = slot->packed_end;
        out->view.is_own_log =
            worker->cuts_all || (stream != NULL && stream_is_internal(stream->name));
        out->view.is_ledger = stream != NULL && stream_is_ledger(stream->name);
        out->view.next_key = stream == NULL ? 0 : stream->next_key;
        out->view.encrypted_ms = stream == NULL ? 0 : stream->encrypted_ms;
        out->view.local_ms = stream == NULL ? UINT64_MAX : stream->local_s * UINT64_C(1000);
        out->view.retention_ms =
            stream == NULL ? UINT64_MAX : stream->retention_hours * UINT64_C(3600000);
    }
    return true;
}

/* ---- the thread ---- */

static void *run_lane(void *context)
{
    struct lane *lane = context;
    lane->run(lane);
    return NULL;
}

void lane_free(struct lane *lane)
{
    objects_free(lane->objects);
    explicit_bzero(&lane->location, sizeof(lane->location));
    free(lane);
}

struct lane *lane_new(struct worker *worker)
{
    struct lane *lane = calloc(1, sizeof(*lane));
    if (lane == NULL) {
        return NULL;
    }
    lane->worker = worker;
    lane->io = (struct archive_io){.context = lane,
                                   .change = change_row,
                                   .await_state = await_state,
                                   .find_row = find_row,
                                   .settled_end = settled_end};
    store_connect(&lane->io);
    brokers_connect(&lane->io);
    lane->objects = objects_new(&worker->guard, &worker->process->is_stopping);
    if (lane->objects == NULL) {
        lane_free(lane);
        return NULL;
    }
    return lane;
}

struct lane *lane_start(struct worker *worker, void (*run)(struct lane *lane))
{
    struct lane *lane = lane_new(worker);
    if (lane == NULL) {
        return NULL;
    }
    lane->run = run;
    if (pthread_create(&lane->thread, NULL, run_lane, lane) != 0) {
        lane_free(lane);
        return NULL;
    }
    return lane;
}

void lane_join(struct lane *lane)
{
    (void)pthread_join(lane->thread, NULL);
    lane_free(lane);
}
