/* The rights in memory, which follow their rows; and what users see of the metadata: only streams
 * with which they may do something, and nobody's policies. */
#include "controller/context/rights.h"

#include "base/arena.h"
#include "base/stream_name.h"
#include "base/trace.h"
#include "controller/context/engine.h"
#include "lib/iam/rights/rights.h"

static void take(const Weir__RightsRow *row, void *context)
{
    struct controller *c = context;
    if (rights_take(c->engine->rights, row) != STATUS_OK) {
        trace(TRACE_ERROR, "rights", "out of memory: %s is not known here", row->name);
        rights_set_version(c->engine->rights, RIGHTS_UNKNOWN);
    }
}

struct rights *rights_now(struct controller *c)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    uint64_t version = settings == NULL ? 0 : settings->rights_version;
    uint64_t known = rights_version(c->engine->rights);
    if (known == version) {
        return c->engine->rights;
    }
    if (known > version || known < settings->rights_since) {
        rights_clear(c->engine->rights);
        known = 0;
    }
    rights_set_version(c->engine->rights, version);
    db_rights_each(c->db, known, take, c);
    return c->engine->rights;
}

/* ---- callers ---- */

void rights_add_caller(struct controller *c, const struct session_call *call,
                       struct rights_request *request, char source[NET_SOURCE_BYTES])
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    session_source(call->session, source);
    request->caller = call->caller.role == RPC_ROLE_USER
                          ? rights_certificate(rights_now(c), call->caller.name)
                          : (struct rights_caller){.kind = RIGHTS_ROOT, .name = ""};
    request->account = settings->account_id;
    request->region = settings->region;
    request->source = source;
    request->door = session_door(call->session, &c->options.doors);
    request->is_secure = true;
    request->now_ms = controller_clock_ms(c);
}

const Weir__StreamAttributes *rights_stream(const struct controller *c, const char *name)
{
    const struct db_stream *stream = watch_stream_find(c->watch, name);
    return stream == NULL ? NULL : watch_attributes(c->watch, stream->id);
}

bool rights_see(struct controller *c, const struct session_call *call, const char *stream,
                const Weir__StreamAttributes *attributes)
{
    char source[NET_SOURCE_BYTES];
    struct rights_request by = {0};
    if (stream_is_hidden(stream)) {
        return stream_is_of_topics(stream) && call->caller.role == RPC_ROLE_WORKER;
    }
    if (call->caller.role != RPC_ROLE_USER) {
        return true;
    }
    rights_add_caller(c, call, &by, source);
    return rights_see_stream(rights_now(c), &by, stream,
                             attributes != NULL ? attributes : rights_stream(c, stream));
}

/* ---- the metadata ---- */

static char nothing[] = "";

/* A stream as users see it. False: out of memory. */
static bool without_policies(struct arena *arena, Weir__StreamInfo *stream)
{
    Weir__StreamAttributes *a = arena_take(arena, sizeof(*a));
    size_t count = stream->attributes->n_consumers;
    Weir__Consumer *consumer = arena_take(arena, (count + 1) * sizeof(*consumer));
    Weir__Consumer **consumers = arena_take(arena, (count + 1) * sizeof(*consumers));
    if (a == NULL || consumer == NULL || consumers == NULL) {
        return false;
    }
    *a = *stream->attributes;
    a->policy = nothing;
    for (size_t i = 0; i < count; i++) {
        consumer[i] = *a->consumers[i];
        consumer[i].policy = nothing;
        consumers[i] = &consumer[i];
    }
    a->consumers = consumers;
    stream->attributes = a;
    return true;
}

static bool is_among(Weir__StreamInfo *const *streams, size_t count, uint32_t id)
{
    for (size_t i = 0; i < count; i++) {
        if (streams[i]->id == id) {
            return true;
        }
    }
    return false;
}

/* Whether the caller sees the stream of a shard. */
static bool sees_id(struct controller *c, const struct session_call *call, uint32_t id)
{
    const struct db_stream *row = watch_stream(c->watch, id);
    return row != NULL && rights_see(c, call, row->name, watch_attributes(c->watch, id));
}

static enum status filter(struct controller *c, const struct session_call *call,
                          struct arena *arena, Weir__MetadataUpdate *update)
{
    Weir__StreamInfo **streams = arena_take(arena, (update->n_streams + 1) * sizeof(*streams));
    Weir__ShardInfo **shards = arena_take(arena, (update->n_shards + 1) * sizeof(*shards));
    size_t seen = 0, shard_count = 0;
    if (streams == NULL || shards == NULL) {
        return STATUS_NO_MEMORY;
    }
    for (size_t i = 0; i < update->n_streams; i++) {
        if (rights_see(c, call, update->streams[i]->name, update->streams[i]->attributes)) {
            Weir__StreamInfo *copy = arena_take(arena, sizeof(*copy));
            if (copy == NULL) {
                return STATUS_NO_MEMORY;
            }
            *copy = *update->streams[i];
            if (call->caller.role == RPC_ROLE_USER && !without_policies(arena, copy)) {
                return STATUS_NO_MEMORY;
            }
            streams[seen++] = copy;
        }
    }
    uint32_t last = 0;
    bool last_seen = false;
    for (size_t i = 0; i < update->n_shards; i++) {
        uint32_t id = update->shards[i]->stream;
        if (id != last) { /* shards of a stream stand together */
            last = id;
            last_seen = (call->caller.role == RPC_ROLE_USER && is_among(streams, seen, id)) ||
                        sees_id(c, call, id);
        }
        if (last_seen) {
            shards[shard_count++] = update->shards[i];
        }
    }
    update->streams = streams;
    update->n_streams = seen;
    update->shards = shards;
    update->n_shards = shard_count;
    return STATUS_OK;
}

enum status rights_emit(struct controller *c, struct session_call *call, bool wants_ledgers,
                        const Weir__MetadataUpdate *update,
                        enum status (*emit)(void *context, const Weir__MetadataUpdate *update))
{
    enum rpc_role role = call->caller.role;
    if (role == RPC_ROLE_BROKER || (role == RPC_ROLE_ADMIN && wants_ledgers) ||
        (role != RPC_ROLE_USER && !watch_settings(c->watch)->has_queues)) {
        return emit(call, update);
    }
    struct arena arena = {0};
    Weir__MetadataUpdate shorter = *update;
    enum status status = filter(c, call, &arena, &shorter);
    status = status == STATUS_OK ? emit(call, &shorter) : status;
    arena_release(&arena);
    return status;
}
