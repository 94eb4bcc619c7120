/* The rights in memory, which follow their rows; and what users see of the metadata: only streams
 * with which they may do something, and nobody's policies. */
#include "controller/context/rights.h"

#include "base/arena.h"
#include "base/stream_name.h"
#include "base/trace.h"
#include "controller/context/engine.h"
#include "proto/route/image.h"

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

static struct rights_caller caller_of(struct controller *c, const struct session_call *call)
{
    const struct session_user *user = call->user;
    if (call->caller.role == RPC_ROLE_ADMIN) {
        return (struct rights_caller){.kind = RIGHTS_ROOT, .name = ""};
    }
    return user != NULL ? rights_connected(rights_now(c), user->principal, session_user_token(user))
                        : rights_certificate(rights_now(c), call->caller.name);
}

void rights_add_caller(struct controller *c, const struct session_call *call,
                       struct rights_request *request, char source[NET_SOURCE_BYTES])
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    session_source(call->session, source);
    request->caller = caller_of(c, call);
    request->console = call->user != NULL ? call->user->console : NULL;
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

bool rights_see_application(struct controller *c, const struct session_call *call, const char *name)
{
    char source[NET_SOURCE_BYTES];
    struct rights_request by = {0};
    rights_add_caller(c, call, &by, source);
    return !stream_is_hidden(name) &&
           (call->caller.role != RPC_ROLE_USER ||
            rights_see_label(rights_now(c), &by, "application", name, NULL));
}

/* ---- decisions ---- */

/* A request about a stream, and what it points to. */
struct on_stream {
    struct rights_request request;
    struct rights_key key;
    char source[NET_SOURCE_BYTES], arn[RESOURCE_ARN_BYTES];
};

static void aim(struct controller *c, const struct session_call *call, const char *stream,
                struct on_stream *out)
{
    out->request = (struct rights_request){.resource = "*"};
    rights_add_caller(c, call, &out->request, out->source);
    const struct rights_named named = {.stream = stream == NULL ? NULL : rights_stream(c, stream)};
    out->key = (struct rights_key){named.stream, out->arn,
                                   named.stream == NULL ? NULL : named.stream->key_id};
    if (stream != NULL) {
        (void)rights_aim(&out->request, bytes_of_string("stream"), stream, &named, out->arn);
    }
}

bool rights_probe(struct controller *c, const struct session_call *call, const char *action,
                  const char *stream)
{
    struct on_stream on;
    if (call->caller.role != RPC_ROLE_USER) {
        return true;
    }
    aim(c, call, stream, &on);
    on.request.action = action;
    on.request.is_probe = true;
    return rights_decide(rights_now(c), &on.request).is_allowed;
}

bool rights_require(struct controller *c, struct session_call *call, struct rights_request request,
                    const char *action, const char *resource)
{
    request.action = action;
    request.resource = resource;
    struct iam_decision decision = rights_decide(rights_now(c), &request);
    if (!decision.is_allowed) {
        char text[RIGHTS_TEXT_BYTES];
        rights_refusal(&request, &decision, text);
        session_reply_error(call, STATUS_DENIED, NULL, "%s", text);
    }
    return decision.is_allowed;
}

bool rights_require_key(struct controller *c, struct session_call *call, const char *action,
                        struct rights_key key)
{
    char source[NET_SOURCE_BYTES], arn[RIGHTS_ARN_BYTES];
    struct rights_request request = {.via_stream = key.via, .via_key = key.name};
    rights_add_caller(c, call, &request, source);
    return key.stream == NULL ||
           !rights_key_arn(key.stream, request.account, request.region, arn) ||
           rights_require(c, call, request, action, arn);
}

/* Workers can read the streams of topics, but not for a user. */
static bool require_unhidden(struct session_call *call, const char *stream)
{
    if (stream_is_hidden(stream)) {
        session_reply_error(call, STATUS_DENIED, NULL,
                            "%.128s stores queues or topics, and cannot be used as a stream",
                            stream);
        return false;
    }
    return true;
}

bool rights_require_reading(struct controller *c, struct session_call *call, const char *stream)
{
    struct on_stream on;
    aim(c, call, stream, &on);
    return require_unhidden(call, stream) &&
           rights_require(c, call, on.request, "kinesis:GetShardIterator", on.arn) &&
           rights_require(c, call, on.request, "kinesis:GetRecords", on.arn) &&
           rights_require_key(c, call, "kms:Decrypt", on.key);
}

bool rights_require_putting(struct controller *c, struct session_call *call, const char *stream)
{
    struct on_stream on;
    aim(c, call, stream, &on);
    return require_unhidden(call, stream) &&
           rights_require(c, call, on.request, "kinesis:PutRecords", on.arn) &&
           rights_require_key(c, call, "kms:GenerateDataKey", on.key);
}

/* ---- the metadata ---- */

static bool hides_policies(const struct session_call *call)
{
    return call->caller.role == RPC_ROLE_USER || call->caller.role == RPC_ROLE_CONSOLE;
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

static enum status filter(struct controller *c, const struct session_call *call, bool shows_all,
                          struct arena *arena, Weir__MetadataUpdate *update)
{
    Weir__StreamInfo **streams = arena_take(arena, (update->n_streams + 1) * sizeof(*streams));
    Weir__ShardInfo **shards = arena_take(arena, (update->n_shards + 1) * sizeof(*shards));
    size_t seen = 0, shard_count = 0;
    if (streams == NULL || shards == NULL) {
        return STATUS_NO_MEMORY;
    }
    for (size_t i = 0; i < update->n_streams; i++) {
        if (shows_all ||
            rights_see(c, call, update->streams[i]->name, update->streams[i]->attributes)) {
            Weir__StreamInfo *copy = arena_take(arena, sizeof(*copy));
            if (copy == NULL) {
                return STATUS_NO_MEMORY;
            }
            *copy = *update->streams[i];
            if (hides_policies(call) &&
                (copy->attributes = route_without_policies(copy->attributes, arena)) == NULL) {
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
            last_seen = shows_all ||
                        (call->caller.role == RPC_ROLE_USER && is_among(streams, seen, id)) ||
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
        (!hides_policies(call) && !watch_settings(c->watch)->has_queues)) {
        return emit(call, update);
    }
    struct arena arena = {0};
    Weir__MetadataUpdate shorter = *update;
    enum status status =
        filter(c, call, role == RPC_ROLE_CONSOLE && wants_ledgers, &arena, &shorter);
    status = status == STATUS_OK ? emit(call, &shorter) : status;
    arena_release(&arena);
    return status;
}
