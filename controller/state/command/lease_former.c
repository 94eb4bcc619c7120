/* What makes a reset reversible: its event keeps the positions that it has replaced, and UNDO
 * sets them again. The active controller reads the event, so no command depends on one. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/date.h"
#include "controller/state/command/leases.h"

/* ---- collecting ---- */

struct collection {
    struct db *db;
    uint64_t application;
    const Weir__CmdAppControl *in;
    struct arena *arena;
    Weir__FormerPositions *former;
    size_t capacity;
};

static int compare_to_restored(const void *key, const void *member)
{
    uint64_t a = *(const uint64_t *)key, b = (*(Weir__AdoptedLease *const *)member)->shard;
    return (a > b) - (a < b);
}

static bool changes_shard(const Weir__CmdAppControl *in, const char *stream, uint64_t shard)
{
    const Weir__AppControl *control = in->control;
    if (in->n_restored > 0) {
        return bsearch(&shard, (const void *)in->restored, in->n_restored, sizeof(*in->restored),
                       compare_to_restored) != NULL;
    }
    if (control->has_shard && !in->removes_stream) {
        return control->shard == shard;
    }
    return control->stream[0] == '\0' || strcmp(control->stream, stream) == 0;
}

static void collect_shard(struct collection *c, uint64_t id)
{
    struct db_lease lease;
    Weir__AdoptedLease *one = arena_take(c->arena, sizeof(*one));
    Weir__LeasePosition *at = arena_take(c->arena, sizeof(*at));
    if (c->arena->failed || c->former->n_leases == c->capacity) {
        return;
    }
    if (!db_lease_get(c->db, c->application, id, &lease)) {
        lease.checkpoint = (struct db_position){.type = DB_SHARD_END};
    }
    weir__lease_position__init(at);
    at->type = (Weir__LeasePositionType)lease.checkpoint.type;
    at->offset = lease.checkpoint.offset;
    at->sub_sequence = lease.checkpoint.sub_sequence;
    at->timestamp_ms = lease.checkpoint.timestamp_ms;
    weir__adopted_lease__init(one);
    one->shard = id;
    one->checkpoint = at;
    c->former->leases[c->former->n_leases++] = one;
}

static void count_shards(const struct db_lease_stream *row, void *context)
{
    ((struct collection *)context)->capacity += row->next_shard;
}

static void collect_from_stream(const struct db_lease_stream *row, void *context)
{
    struct collection *c = context;
    struct db_stream stream;
    struct db_shard shard;
    bool exists = db_stream_get(c->db, row->stream, &stream);
    for (uint32_t number = 0; exists && number < row->next_shard; number++) {
        uint64_t id = db_shard_id(row->stream, number);
        if (changes_shard(c->in, stream.name, id) && db_shard_get(c->db, id, &shard) &&
            shard.phase != DB_SHARD_DELETED) {
            collect_shard(c, id);
        }
    }
}

Weir__FormerPositions *lease_former(struct db *db, const struct db_application *application,
                                    const Weir__CmdAppControl *in, struct arena *arena)
{
    struct collection c = {.db = db, .application = application->id, .in = in, .arena = arena};
    db_lease_stream_each(db, application->id, count_shards, &c);
    c.former = arena_take(arena, sizeof(*c.former));
    Weir__AdoptedLease **leases = arena_take(arena, (c.capacity + 1) * sizeof(*leases));
    if (!arena->failed) {
        weir__former_positions__init(c.former);
        c.former->application = in->control->application;
        c.former->leases = leases;
        db_lease_stream_each(db, application->id, collect_from_stream, &c);
    }
    return c.former;
}

/* ---- the event ---- */

enum { TOLD_BYTES = 400, TOLD_REST_BYTES = 32, TOLD_POSITION_BYTES = 40 };

/* As `weirctl app reset --from` takes it. */
static void write_former_position(const Weir__LeasePosition *at, char out[TOLD_POSITION_BYTES])
{
    enum db_position_type type = at == NULL ? DB_TRIM_HORIZON : (enum db_position_type)at->type;
    if (type == DB_AT_OFFSET) {
        (void)snprintf(out, TOLD_POSITION_BYTES, "offset %" PRIu64, at->offset);
    } else if (type == DB_AT_TIMESTAMP) {
        date_write(out, TOLD_POSITION_BYTES, DATE_ISO_MS, at->timestamp_ms);
    } else {
        (void)snprintf(out, TOLD_POSITION_BYTES, "%s",
                       type == DB_SHARD_END ? "its end"
                       : type == DB_LATEST  ? "latest"
                                            : "trim-horizon");
    }
}

void lease_tell_former(struct db *db, const char *what, Weir__FormerPositions *former)
{
    char text[TOLD_BYTES], item[TOLD_BYTES], position[TOLD_POSITION_BYTES];
    size_t count = former->n_leases, told = 0;
    struct db_stream stream = {0};
    bool has_one_stream =
        count > 0 && former->leases[0]->shard >> 32 == former->leases[count - 1]->shard >> 32;
    size_t size =
        (size_t)snprintf(text, sizeof(text), "application %.128s %.64s", former->application, what);
    for (; told < count; told++) {
        const Weir__AdoptedLease *lease = former->leases[told];
        if (!db_stream_get(db, (uint32_t)(lease->shard >> 32), &stream)) {
            stream.name[0] = '\0';
        }
        write_former_position(lease->checkpoint, position);
        size_t more = (size_t)snprintf(
            item, sizeof(item), "%s %s%s%" PRIu32 " %s %s", told == 0 ? "; shard" : ",",
            has_one_stream ? "" : stream.name, has_one_stream ? "" : "/", (uint32_t)lease->shard,
            told == 0 ? "was at" : "at", position);
        if (size + more + TOLD_REST_BYTES > sizeof(text)) {
            (void)snprintf(text + size, sizeof(text) - size, " (%zu more)", count - told);
            break;
        }
        memcpy(text + size, item, more + 1);
        size += more;
    }
    db_event_of_reset(db, has_one_stream ? stream.name : "", text, former);
}

/* ---- UNDO ---- */

/* The stream may have been removed from the application. False: it cannot read it any more. */
static bool restore_stream(struct db *db, uint64_t application, uint32_t id)
{
    struct db_stream stream;
    struct db_lease_stream row;
    if (!db_stream_get(db, id, &stream) || stream.state == DB_STREAM_DELETING) {
        return false;
    }
    if (!db_lease_stream_get(db, application, id, &row)) {
        if (db_lease_stream_count(db, application) >= COMMAND_APPLICATION_STREAMS_MAX) {
            return false;
        }
        (void)lease_stream_begin(db, application, &stream, (struct db_position){0});
    } else if (row.initial.timestamp_ms > db_meta(db)->time_ms) {
        /* After a reset to the future, the children of a split would begin only then. */
        row.initial = (struct db_position){0};
        db_lease_stream_put(db, application, &row);
    }
    return true;
}

static bool restore_lease(struct db *db, uint64_t application, const Weir__AdoptedLease *in)
{
    const Weir__LeasePosition *at = in->checkpoint;
    struct db_shard shard;
    if (at == NULL || (unsigned)at->type > DB_SHARD_END || at->offset > INT64_MAX ||
        at->timestamp_ms > INT64_MAX || in->shard > INT64_MAX ||
        !db_shard_get(db, in->shard, &shard) || shard.phase == DB_SHARD_DELETED ||
        !restore_stream(db, application, (uint32_t)(in->shard >> 32))) {
        return false;
    }
    bool is_offset = at->type == WEIR__LEASE_POSITION_TYPE__LEASE_AT_OFFSET;
    struct db_lease lease = {.application = application,
                             .shard = in->shard,
                             .checkpoint = {.type = (enum db_position_type)at->type,
                                            .offset = is_offset ? at->offset : 0,
                                            .sub_sequence = is_offset ? at->sub_sequence : 0,
                                            .timestamp_ms = at->timestamp_ms}};
    lease_give(db, &lease, 0);
    return true;
}

uint32_t lease_restore(struct db *db, uint64_t application, const Weir__CmdAppControl *in)
{
    uint32_t count = 0;
    for (size_t i = 0; i < in->n_restored; i++) {
        count += restore_lease(db, application, in->restored[i]);
    }
    return count;
}
