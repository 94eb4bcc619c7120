/* Checkpoints move only forward, and only by the owner with its present counter; operators may
 * reset them, which takes the lease from its owner first (docs/internals/leases.md). The owner
 * moves one back only after a rollback of its shard. */
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "controller/core/lease/mutant.h"
#include "controller/state/command/leases.h"
#include "controller/state/db/flows.h"
#include "lib/delivery/spec/spec.h"
#include "proto/schema/command_version.h"

/* ---- checkpoints ---- */

/* Positions that are not an offset are below every one. */
static int rank_of(enum db_position_type type)
{
    return type == DB_SHARD_END ? 2 : type == DB_AT_OFFSET ? 1 : 0;
}

static bool is_below(const struct db_position *a, const struct db_position *b)
{
    int ra = rank_of(a->type), rb = rank_of(b->type);
    if (ra != rb || ra != 1) {
        return ra < rb;
    }
    return a->offset != b->offset ? a->offset < b->offset : a->sub_sequence < b->sub_sequence;
}

/* False: not a position that an owner may store. */
static bool read_position(const Weir__LeasePosition *in, struct db_position *out)
{
    bool end = in->type == WEIR__LEASE_POSITION_TYPE__LEASE_SHARD_END;
    if (!end &&
        (in->type != WEIR__LEASE_POSITION_TYPE__LEASE_AT_OFFSET || in->offset > INT64_MAX)) {
        return false;
    }
    *out = (struct db_position){.type = end ? DB_SHARD_END : DB_AT_OFFSET,
                                .offset = end ? 0 : in->offset,
                                .sub_sequence = end ? 0 : in->sub_sequence};
    return true;
}

static bool is_closed(struct db *db, uint64_t id)
{
    struct db_shard shard;
    /* A reader may know that the SEAL is committed before we do. */
    return !db_shard_get(db, id, &shard) || shard.phase == DB_SHARD_DELETED ||
           shard.lineage.state == DB_SHARD_SEALING || shard.lineage.state == DB_SHARD_CLOSED;
}

/* TRIM_HORIZON with an offset is no checkpoint: it says where the first owner began. */
static bool is_origin(struct db *db, const struct db_lease *lease,
                      const Weir__LeaseCheckpointItem *item)
{
    return item->checkpoint != NULL && item->pending == NULL && item->note.len == 0 &&
           item->checkpoint->type == WEIR__LEASE_POSITION_TYPE__LEASE_TRIM_HORIZON &&
           item->checkpoint->offset <= INT64_MAX >> DB_LEASE_FLAG_BITS &&
           lease->checkpoint.type == DB_TRIM_HORIZON && command_has_reached(db, COMMAND_VERSION_6);
}

static void keep_origin(struct db *db, struct db_lease *lease, uint64_t offset)
{
    if ((lease->flags & DB_LEASE_FROM_FIRST) == 0) {
        lease->flags |= DB_LEASE_FROM_FIRST;
        lease->origin = offset;
        db_lease_put(db, lease);
    }
}

/* The reply to a rewind may have been lost. */
static bool is_rewound_to(const struct db_lease *lease, const Weir__LeasePosition *to)
{
    const struct db_position *at = &lease->checkpoint;
    return at->type == DB_AT_OFFSET && at->offset == to->offset &&
           at->sub_sequence == to->sub_sequence && at->timestamp_ms == to->timestamp_ms &&
           to->timestamp_ms != 0 && !lease->has_pending;
}

/* AT_TIMESTAMP with an offset: the shard was rolled back. The time is above that of the checkpoint
 * which it corrects, and not above any later one's, so a delayed copy has no effect. */
static bool is_rewind(struct db *db, const struct db_lease *lease,
                      const Weir__LeaseCheckpointItem *item)
{
    const Weir__LeasePosition *to = item->checkpoint;
    return to != NULL && item->pending == NULL &&
           to->type == WEIR__LEASE_POSITION_TYPE__LEASE_AT_TIMESTAMP && to->offset <= INT64_MAX &&
           to->timestamp_ms <= INT64_MAX &&
           (to->timestamp_ms > lease->checkpoint.timestamp_ms || is_rewound_to(lease, to)) &&
           command_has_reached(db, COMMAND_VERSION_6);
}

static void rewind_lease(struct db *db, struct db_lease *lease, const Weir__LeasePosition *to)
{
    lease->checkpoint = (struct db_position){.type = DB_AT_OFFSET,
                                             .offset = to->offset,
                                             .sub_sequence = to->sub_sequence,
                                             .timestamp_ms = to->timestamp_ms};
    lease->checkpoint_ms = db_meta(db)->time_ms;
    lease->has_pending = false;
    db_lease_put(db, lease);
}

/* All records below the checkpoint and the prepared one had arrived by this time; 0: not known. */
static void keep_arrival(struct db *db, struct db_lease *lease,
                         const Weir__LeaseCheckpointItem *item)
{
    const Weir__LeasePosition *last = item->pending != NULL ? item->pending : item->checkpoint;
    if (last != NULL && lease->checkpoint.type != DB_AT_TIMESTAMP &&
        command_has_reached(db, COMMAND_VERSION_6)) {
        lease->checkpoint.timestamp_ms = last->timestamp_ms <= INT64_MAX ? last->timestamp_ms : 0;
    }
}

/* A controller of 1.0 passes the field on without knowing it, so it never causes a rejection. */
static void keep_memo(struct db *db, uint64_t application, const Weir__LeaseCheckpointItem *item)
{
    if (item->memo.len > 0 && item->memo.len <= DB_LEASE_NOTE_BYTES &&
        command_has_reached(db, COMMAND_VERSION_6)) {
        db_lease_note_put(db, application, item->shard | DB_LEASE_MEMO,
                          bytes_of(item->memo.data, item->memo.len));
    }
}

static enum status judge(struct db *db, const struct db_lease_worker *worker,
                         const Weir__LeaseCheckpointItem *item)
{
    struct db_lease lease;
    struct db_position to = {0}, pending = {0};
    bool moves = item->checkpoint != NULL, waits = item->pending != NULL;
    if (!db_lease_get(db, worker->application, item->shard, &lease) ||
        (lease.counter != item->counter && !LEASE_MUTANT(MUTANT_UNFENCED_CHECKPOINT))) {
        return STATUS_FENCED;
    }
    if (lease.worker == worker->id && is_origin(db, &lease, item)) {
        keep_origin(db, &lease, item->checkpoint->offset);
        return STATUS_OK;
    }
    if (lease.worker == worker->id && is_rewind(db, &lease, item)) {
        rewind_lease(db, &lease, item->checkpoint);
        return STATUS_OK;
    }
    if ((!moves && !waits) || (moves && !read_position(item->checkpoint, &to)) ||
        (waits && !read_position(item->pending, &pending)) ||
        item->note.len > (waits ? DB_LEASE_NOTE_BYTES : 0)) {
        return STATUS_INVALID;
    }
    if (lease.worker != worker->id) { /* with this counter it can only have finished */
        return moves && to.type == DB_SHARD_END && lease.checkpoint.type == DB_SHARD_END
                   ? STATUS_OK
                   : STATUS_FENCED;
    }
    const struct db_position *least = moves ? &to : &lease.checkpoint;
    if ((moves && is_below(&to, &lease.checkpoint) && !LEASE_MUTANT(MUTANT_CHECKPOINT_GOES_BACK)) ||
        (waits && is_below(&pending, least))) {
        return STATUS_INVALID;
    }
    if (moves && to.type == DB_SHARD_END && !is_closed(db, item->shard)) {
        return STATUS_VALIDATION;
    }
    if (moves) {
        bool has_gaps = to.type == DB_SHARD_END && command_has_reached(db, COMMAND_VERSION_6);
        lease.flags = has_gaps ? item->checkpoint->sub_sequence & DB_LEASE_GAPS : 0;
        lease.origin = 0;
        lease.checkpoint = to;
        keep_memo(db, worker->application, item);
        lease.checkpoint_ms = db_meta(db)->time_ms;
    }
    keep_arrival(db, &lease, item);
    lease.has_pending = waits && to.type != DB_SHARD_END;
    lease.pending = pending;
    if (lease.has_pending) {
        db_lease_note_put(db, worker->application, item->shard,
                          bytes_of(item->note.data, item->note.len));
    }
    if (to.type == DB_SHARD_END) {
        lease.worker = 0; /* it keeps its counter: who repeats this is told the same again */
        lease.owned_ms = db_meta(db)->time_ms;
    }
    db_lease_put(db, &lease);
    return STATUS_OK;
}

/* Refuses who is not in. */
static bool find_worker(struct db *db, const Weir__LeaseCheckpoint *in,
                        struct db_lease_worker *worker, struct db_result *result)
{
    struct db_application application;
    if (!db_application_find(db, in->application, &application) ||
        !db_lease_worker_find(db, application.id, in->worker, worker)) {
        command_refuse(result, STATUS_EXPIRED,
                       "worker %s of application %s is not in: it was silent for too long, or the "
                       "application was deleted; join again",
                       in->worker, in->application);
        return false;
    }
    if (in->incarnation.len != DB_INCARNATION_BYTES ||
        memcmp(in->incarnation.data, worker->incarnation, DB_INCARNATION_BYTES) != 0) {
        command_refuse(result, STATUS_FENCED,
                       "another process has joined application %s as worker %s: give every process "
                       "a name of its own",
                       in->application, in->worker);
        return false;
    }
    return true;
}

void command_lease_checkpoint(struct db *db, const Weir__Command *command, struct db_result *result)
{
    const Weir__LeaseCheckpoint *in = command->lease_checkpoint->checkpoint;
    struct db_lease_worker worker;
    Weir__LeaseCheckpointReply reply = WEIR__LEASE_CHECKPOINT_REPLY__INIT;
    if (in->n_items < 1 || in->n_items > COMMAND_CHECKPOINT_ITEMS_MAX) {
        command_refuse(result, STATUS_INVALID, "a call has 1 to %d checkpoints",
                       COMMAND_CHECKPOINT_ITEMS_MAX);
        return;
    }
    if (!find_worker(db, in, &worker, result)) {
        return;
    }
    uint32_t results[COMMAND_CHECKPOINT_ITEMS_MAX];
    for (size_t i = 0; i < in->n_items; i++) {
        results[i] = (uint32_t)judge(db, &worker, in->items[i]);
    }
    reply.results = results;
    reply.n_results = in->n_items;
    command_answer(result, &reply.base);
}

/* ---- operators ---- */

struct reset {
    struct db *db;
    uint64_t application;
    struct db_position position;
    const char *stream; /* "": all */
    bool found;
    uint32_t changed;
    struct db_lease_stream rows[COMMAND_APPLICATION_STREAMS_MAX];
    size_t count;
};

static void collect_stream(const struct db_lease_stream *row, void *context)
{
    struct reset *reset = context;
    if (reset->count < COMMAND_APPLICATION_STREAMS_MAX) {
        reset->rows[reset->count++] = *row;
    }
}

static bool forget_lease(const struct db_lease *lease, void *context)
{
    db_lease_delete(context, lease->application, lease->shard);
    return true;
}

static void reset_stream(struct reset *reset, uint32_t id)
{
    struct db_stream stream;
    if (!db_stream_get(reset->db, id, &stream) || stream.state == DB_STREAM_DELETING ||
        (reset->stream[0] != '\0' && strcmp(reset->stream, stream.name) != 0)) {
        return;
    }
    reset->found = true;
    db_lease_each(reset->db, reset->application, db_shard_id(id, 0), db_shard_id(id + 1, 0),
                  forget_lease, reset->db);
    reset->changed += lease_stream_begin(reset->db, reset->application, &stream, reset->position);
}

static void reset_shard(struct reset *reset, uint64_t shard, struct db_result *result)
{
    struct db_lease lease;
    if (!db_lease_get(reset->db, reset->application, shard, &lease)) {
        command_refuse(result, STATUS_NOT_FOUND,
                       "the application has no lease of shardId-%012u of that stream",
                       (unsigned)shard);
        return;
    }
    lease.checkpoint = reset->position;
    lease.flags = 0;
    lease.origin = 0;
    lease.has_pending = false;
    lease.checkpoint_ms = 0;
    lease_give(reset->db, &lease, 0);
    reset->changed = 1;
}

/* Returns how many leases it has changed, like the next function. */
static uint32_t reset_application(struct db *db, const Weir__AppControl *in,
                                  const struct db_application *application,
                                  struct db_result *result)
{
    struct reset reset = {.db = db, .application = application->id, .stream = in->stream};
    bool at_offset =
        in->position != NULL && in->position->type == WEIR__LEASE_POSITION_TYPE__LEASE_AT_OFFSET;
    if (at_offset && in->has_shard) {
        if (!read_position(in->position, &reset.position)) {
            command_refuse(result, STATUS_INVALID, "no such offset");
            return 0;
        }
    } else if (at_offset) {
        command_refuse(result, STATUS_INVALID,
                       "an offset is a place in one shard: name the shard that is reset to it");
        return 0;
    } else if (!lease_initial_is_good(in->position, &reset.position, result)) {
        return 0;
    }
    if (in->has_shard) {
        reset_shard(&reset, in->shard, result);
    } else {
        db_lease_stream_each(db, application->id, collect_stream, &reset);
        for (size_t i = 0; i < reset.count; i++) {
            reset_stream(&reset, reset.rows[i].stream);
        }
        if (!reset.found) {
            command_refuse(result, STATUS_NOT_FOUND, "application %s reads no stream %s",
                           application->name, in->stream);
        }
    }
    return reset.changed;
}

static uint32_t remove_named_stream(struct db *db, const char *name,
                                    const struct db_application *application,
                                    const Weir__FormerPositions *former, struct db_result *result)
{
    struct db_stream stream;
    struct db_lease_stream row;
    if (!db_stream_find(db, name, &stream) ||
        !db_lease_stream_get(db, application->id, stream.id, &row)) {
        command_refuse(result, STATUS_NOT_FOUND, "application %s reads no stream %s",
                       application->name, name);
        return 0;
    }
    lease_stream_remove(db, application->id, stream.id);
    return (uint32_t)former->n_leases;
}

/* RESET, REMOVE_STREAM and UNDO. */
static void move_checkpoints(struct db *db, const Weir__CmdAppControl *in,
                             const struct db_application *application, struct db_result *result)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__AppReply reply = WEIR__APP_REPLY__INIT;
    Weir__FormerPositions *former = lease_former(db, application, in, &arena);
    const char *what = "was reset";
    if (arena.failed) {
        result->status = STATUS_NO_MEMORY;
    } else if (in->n_restored > 0) {
        what = "got its former checkpoints back";
        reply.changed = lease_restore(db, application->id, in);
    } else if (in->removes_stream) {
        what = "no longer reads the stream";
        reply.changed = remove_named_stream(db, in->control->stream, application, former, result);
    } else {
        reply.changed = reset_application(db, in->control, application, result);
    }
    if (result->status == STATUS_OK) {
        lease_tell_former(db, what, former);
        command_answer(result, &reply.base);
    }
}

/* If they are a delivery's checkpoints, it counts again what it reads again. */
static void forget_counted(struct db *db, const char *application, const struct db_result *result)
{
    size_t size = strlen(SPEC_APPLICATION);
    if (result->status == STATUS_OK && strncmp(application, SPEC_APPLICATION, size) == 0) {
        db_flow_lanes_forget(db, SPEC_KIND, application + size);
    }
}

void command_app_control(struct db *db, const Weir__Command *command, struct db_result *result)
{
    const Weir__AppControl *in = command->app_control->control;
    struct db_application application;
    if (in->action == WEIR__APP_CONTROL__ACTION__ADOPT) {
        lease_adopt(db, in, result);
        return;
    }
    if (!db_application_find(db, in->application, &application)) {
        command_refuse(result, STATUS_NOT_FOUND, "there is no application %s", in->application);
        return;
    }
    if (in->action == WEIR__APP_CONTROL__ACTION__RESET || command->app_control->removes_stream ||
        command->app_control->n_restored > 0) {
        move_checkpoints(db, command->app_control, &application, result);
        forget_counted(db, application.name, result);
        return;
    }
    uint64_t workers = db_lease_worker_count(db, application.id);
    if (in->action != WEIR__APP_CONTROL__ACTION__DELETE) {
        command_refuse(result, STATUS_INVALID, "nothing that can be done with an application");
    } else if (workers > 0 && !in->force) {
        command_refuse(result, STATUS_IN_USE,
                       "application %s has %llu workers: stop them first, or force it",
                       application.name, (unsigned long long)workers);
    } else {
        db_application_delete(db, application.id);
        forget_counted(db, application.name, result);
        Weir__AppReply reply = WEIR__APP_REPLY__INIT;
        command_answer(result, &reply.base);
    }
}
