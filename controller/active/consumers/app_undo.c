/* What UNDO sets: the positions that the events of resets have kept. */
#include <stdlib.h>

#include "base/array.h"
#include "base/minmax.h"
#include "controller/active/consumers/leases.h"

struct kept_position {
    uint64_t shard;
    size_t age; /* rises with the age of its event */
    Weir__LeasePosition at;
};

struct undo_search {
    const char *application, *kafka_group; /* one is empty */
    bool takes_all, has_failed;
    uint64_t group; /* of the newest event */
    struct kept_position *found;
    size_t count, capacity;
};

static bool see_event(const Weir__Event *event, void *context)
{
    struct undo_search *search = context;
    const Weir__FormerPositions *former = event->former;
    if (former == NULL || strcmp(former->application, search->application) != 0 ||
        strcmp(former->kafka_group, search->kafka_group) != 0) {
        return true;
    }
    if (search->count > 0 && !search->takes_all &&
        (search->group == 0 || former->group != search->group)) {
        return false;
    }
    search->group = former->group;
    for (size_t i = 0; i < former->n_leases; i++) {
        if (!ARRAY_ROOM(search->found, search->count, search->capacity)) {
            search->has_failed = true;
            return false;
        }
        const Weir__LeasePosition *at = former->leases[i]->checkpoint;
        if (at != NULL) {
            const struct db_position position = {.type = (enum db_position_type)at->type,
                                                 .offset = at->offset,
                                                 .sub_sequence = at->sub_sequence,
                                                 .timestamp_ms = at->timestamp_ms};
            search->found[search->count] = (struct kept_position){
                former->leases[i]->shard, search->count, lease_position_message(&position)};
            search->count++;
        }
    }
    return true;
}

static int by_shard_and_oldest(const void *left, const void *right)
{
    const struct kept_position *a = left, *b = right;
    return a->shard != b->shard ? (a->shard > b->shard) - (a->shard < b->shard)
                                : (a->age < b->age) - (a->age > b->age);
}

static void keep_oldest(const struct undo_search *search, struct arena *arena,
                        Weir__FormerPositions *out)
{
    Weir__AdoptedLease *leases = arena_take(arena, search->count * sizeof(*leases));
    Weir__LeasePosition *positions = arena_take(arena, search->count * sizeof(*positions));
    out->leases = arena_take(arena, search->count * sizeof(*out->leases));
    qsort(search->found, search->count, sizeof(*search->found), by_shard_and_oldest);
    for (size_t i = 0; i < search->count && !arena->failed; i++) {
        if (i == 0 || search->found[i].shard != search->found[i - 1].shard) {
            positions[i] = search->found[i].at;
            weir__adopted_lease__init(&leases[i]);
            leases[i].shard = search->found[i].shard;
            leases[i].checkpoint = &positions[i];
            out->leases[out->n_leases++] = &leases[i];
        }
    }
}

/* Of all events since `since_ms` if the search takes all, and else of the last. */
static bool find_former(const struct controller *c, struct session_call *call,
                        struct undo_search search, uint64_t since_ms, struct arena *arena,
                        Weir__FormerPositions *out)
{
    const struct db_events_query query = {.from_ms = min_u64(since_ms, INT64_MAX), .stream = ""};
    weir__former_positions__init(out);
    db_events_each(c->db, &query, see_event, &search);
    if (search.count > 0) {
        keep_oldest(&search, arena, out);
    }
    free(search.found);
    if (search.has_failed || arena->failed) {
        reply_no_memory(call);
        return false;
    }
    if (out->n_leases == 0) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL, "no event has former %s%s%s",
                            search.application[0] != '\0' ? "checkpoints of application "
                                                          : "offsets of the group",
                            search.application, search.takes_all ? " since then" : "");
    }
    return out->n_leases > 0;
}

bool app_undo_find(const struct controller *c, struct session_call *call,
                   const Weir__AppControl *in, uint64_t created_ms, struct arena *arena,
                   Weir__FormerPositions *out)
{
    const Weir__LeasePosition *since = in->position;
    const struct undo_search search = {
        .application = in->application,
        .kafka_group = "",
        .takes_all = since != NULL && since->type == WEIR__LEASE_POSITION_TYPE__LEASE_AT_TIMESTAMP};
    return find_former(c, call, search,
                       max_u64(search.takes_all ? since->timestamp_ms : 0, created_ms), arena, out);
}

bool app_undo_find_offsets(const struct controller *c, struct session_call *call,
                           const Weir__KafkaGroupControl *in, uint64_t created_ms,
                           struct arena *arena, Weir__FormerPositions *out)
{
    const struct undo_search search = {
        .application = "", .kafka_group = in->group, .takes_all = in->since_ms != 0};
    return find_former(c, call, search, max_u64(in->since_ms, created_ms), arena, out);
}

void app_undo_describe(const struct controller *c, struct session_call *call,
                       const Weir__FormerPositions *former, struct arena *arena)
{
    Weir__AppReply reply = WEIR__APP_REPLY__INIT;
    Weir__LeaseInfo *leases = arena_take(arena, (former->n_leases + 1) * sizeof(*leases));
    reply.leases = arena_take(arena, (former->n_leases + 1) * sizeof(*reply.leases));
    if (arena->failed) {
        reply_no_memory(call);
        return;
    }
    for (size_t i = 0; i < former->n_leases; i++) {
        uint64_t id = former->leases[i]->shard;
        const struct db_stream *stream = watch_stream(c->watch, (uint32_t)(id >> 32));
        const struct db_shard *shard = watch_shard(c->watch, id);
        if (id >> 32 == 0 ||
            (stream != NULL && shard != NULL && shard->phase != DB_SHARD_DELETED)) {
            weir__lease_info__init(&leases[i]);
            leases[i].shard = id;
            leases[i].stream = (char *)(uintptr_t)(stream != NULL ? stream->name : "");
            leases[i].checkpoint = former->leases[i]->checkpoint;
            reply.leases[reply.n_leases++] = &leases[i];
        }
    }
    reply_message(call, &reply.base);
}
