/* The rights in memory, which follow their rows; and what users see of the metadata: only streams
 * with which they may do something, and nobody's policies. */
#include "controller/context/rights.h"

#include "base/arena.h"
#include "base/array.h"
#include "base/audit_stream.h"
#include "base/cleanup.h"
#include "base/rejected_stream.h"
#include "base/stream_name.h"
#include "base/trace.h"
#include "controller/context/definitions.h"
#include "controller/context/engine.h"
#include "controller/context/lists.h"
#include "controller/state/db/definition_tags.h"
#include "controller/state/db/rejected.h"
#include "controller/state/grant.h"
#include "controller/state/keyring.h"
#include "lib/access/lists.h"
#include "lib/access/native.h"
#include "lib/iam/rights/key_row.h"
#include "proto/route/image.h"
#include "proto/schema/site_rules.h"

static void take(const Weir__RightsRow *row, void *context)
{
    struct controller *c = context;
    if (rights_take(c->engine->rights, row) != STATUS_OK) {
        trace(TRACE_ERROR, "rights", "out of memory: %s is not known here", row->name);
        rights_set_version(c->engine->rights, RIGHTS_UNKNOWN);
    }
}

static void add_grants(const Weir__RingKey *key, struct arena *arena, Weir__RightsRow *row)
{
    Weir__RightsDocument *all = arena_take(arena, (key->n_grants + 1) * sizeof(*all));
    row->documents = arena_take(arena, (key->n_grants + 1) * sizeof(Weir__RightsDocument *));
    for (size_t i = 0; !arena->failed && i < key->n_grants; i++) {
        weir__rights_document__init(&all[i]);
        all[i].text = grant_policy(arena, key->grants[i]);
        row->documents[row->n_documents++] = &all[i];
    }
}

static void take_key(const Weir__RingKey *key, void *context)
{
    const struct controller *c = context;
    const Weir__KeyTraits *from = ring_key_traits(key);
    const char *type = from->primary[0] == '\0' ? "PRIMARY" : "REPLICA";
    const char *traits[KEY_ROW_TRAITS] = {[KEY_ROW_SIGNING_SPEC] = from->signing_spec,
                                          [KEY_ROW_ORIGIN] = from->is_imported ? "EXTERNAL" : "",
                                          [KEY_ROW_MULTI_REGION] =
                                              from->primary_region[0] != '\0' ? type : "",
                                          [KEY_ROW_REGION] = from->region};
    AUTO(arena_release) struct arena arena = {0};
    Weir__RightsRow row = WEIR__RIGHTS_ROW__INIT;
    row.kind = WEIR__RIGHTS_ROW__KIND__KEY;
    row.name = key->id;
    row.trust = key->policy;
    row.tags = key->tags;
    row.n_tags = key->n_tags;
    row.attached = key->aliases;
    row.n_attached = key->n_aliases;
    row.groups = (char **)(uintptr_t)traits;
    row.n_groups = key->traits != NULL ? KEY_ROW_TRAITS : 0;
    add_grants(key, &arena, &row);
    if (arena.failed) {
        rights_set_version(c->engine->rights, RIGHTS_UNKNOWN);
        return;
    }
    take(&row, context);
}

struct rights *rights_now(struct controller *c)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    uint64_t version = settings == NULL ? 0 : settings->rights_version;
    uint64_t ring_version = settings == NULL ? 0 : settings->ring_version;
    uint64_t known = rights_version(c->engine->rights);
    if (known == version && (version == 0 || c->engine->rights_ring_version == ring_version)) {
        return c->engine->rights;
    }
    if (known > version || known < settings->rights_since) {
        rights_clear(c->engine->rights);
        known = 0;
    }
    rights_set_version(c->engine->rights, version);
    db_rights_each(c->db, known, take, c);
    if (known == 0 || c->engine->rights_ring_version != ring_version) {
        rights_clear_keys(c->engine->rights);
        db_ring_each(c->db, take_key, c);
        c->engine->rights_keys_since = version;
    }
    c->engine->rights_ring_version = ring_version;
    return c->engine->rights;
}

uint64_t rights_keys_since(const struct controller *c)
{
    return c->engine->rights_keys_since;
}

/* ---- callers ---- */

static struct rights_caller caller_of(struct controller *c, const struct session_call *call)
{
    const struct session_user *user = call->user;
    if (call->caller.role == RPC_ROLE_ADMIN) {
        return (struct rights_caller){.kind = RIGHTS_ROOT, .name = ""};
    }
    return user != NULL
               ? rights_connected(rights_now(c), user->principal, session_user_token(user))
               : rights_certificate(rights_now(c), call->caller.name, call->caller.issued_ms);
}

bool rights_lack_certificate_name(struct controller *c, const struct session_call *call)
{
    return call->caller.role == RPC_ROLE_USER && call->user == NULL &&
           call->caller.name[0] != '\0' && caller_of(c, call).is_earlier &&
           !rights_certificate(rights_now(c), call->caller.name, UINT64_MAX).is_earlier;
}

static const Weir__StreamAttributes *find_stream(const void *watch, uint32_t id)
{
    return watch_attributes(watch, id);
}

static void each_source(const void *controller, const char *name, access_visit_queue *visit,
                        void *context)
{
    const struct controller *c = controller;
    AUTO(arena_release) struct arena arena = {0};
    for (const Weir__QueueRow *row = db_queue_next_source(c->db, name, "", &arena); row != NULL;
         row = db_queue_next_source(c->db, name, row->name, &arena)) {
        visit(context, row);
    }
}

struct access_caller rights_caller_of(struct controller *c, const struct session_call *call,
                                      char source[NET_SOURCE_BYTES])
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    session_source(call->session, source);
    return (struct access_caller){
        .rights = rights_now(c),
        .is_native = true,
        .find_stream = find_stream,
        .metadata = c->watch,
        .each_source = each_source,
        .queues = c,
        .by = {.caller = caller_of(c, call),
               .console = call->user != NULL ? call->user->console : NULL,
               .account = settings->account_id,
               .region = settings->region,
               .source = source,
               .door = session_door(call->session, &c->options.doors),
               .access_key = call->user != NULL ? call->user->access_key : NULL,
               .token = call->user != NULL ? session_user_token(call->user) : (struct bytes){0},
               .certificate = call->user == NULL ? call->caller.name : NULL,
               .is_secure = true,
               .now_ms = controller_clock_ms(c)}};
}

/* ---- resources ---- */

struct access_resource rights_stream(const struct controller *c, const char *name)
{
    const struct db_stream *stream = watch_stream_find(c->watch, name);
    return access_stream(name, stream == NULL ? NULL : watch_attributes(c->watch, stream->id));
}

struct access_resource rights_queue(const struct controller *c, const char *name,
                                    const Weir__QueueRow *row)
{
    return access_queue(name, row,
                        row == NULL ? NULL : watch_attributes(c->watch, access_queue_stream(row)));
}

struct access_resource rights_user(struct controller *c, const char *name, struct arena *arena)
{
    const Weir__RightsRow *row = rights_find(rights_now(c), WEIR__RIGHTS_ROW__KIND__USER, name);
    struct bytes path = arena_format(arena, "user%s%.64s",
                                     row == NULL || row->path[0] == '\0' ? "/" : row->path, name);
    return (struct access_resource){.kind = ARN_IAM,
                                    .name = path.data == NULL ? "" : (const char *)path.data,
                                    .tags = row == NULL ? NULL : row->tags,
                                    .tag_count = row == NULL ? 0 : row->n_tags};
}

/* With its owner: the lease table that it stands for, or its delivery. */
static struct access_resource find_application(const struct controller *c, const char *name,
                                               struct arena *arena)
{
    static const char prefix[] = "delivery.";
    struct access_resource resource = {.kind = ARN_APPLICATION, .name = name};
    struct db_application row;
    const struct db_table *table =
        db_application_find(c->db, name, &row) ? NULL : db_table_find(c->db, name);
    if (table != NULL) {
        resource.is_lease_table = true;
        resource.owner_tags = table->info->tags;
        resource.owner_tag_count = table->info->n_tags;
    } else if (strncmp(name, prefix, strlen(prefix)) == 0) {
        const struct definition_tags found = definition_tags_read(
            definition_body(c, "delivery", name + strlen(prefix), arena, NULL), arena);
        resource.owner_tags = found.tags;
        resource.owner_tag_count = found.count;
    }
    return resource;
}

struct access_resource rights_resource(const struct controller *c, enum arn_kind kind,
                                       const char *name, struct arena *arena)
{
    if (kind == ARN_STREAM) {
        return rights_stream(c, name);
    }
    if (kind == ARN_APPLICATION) {
        return find_application(c, name, arena);
    }
    if (kind == ARN_QUEUE) {
        return rights_queue(c, name, db_queue_find(c->db, 0, name, arena));
    }
    if (kind == ARN_TOPIC) {
        const Weir__TopicRow *row = db_topic_find(c->db, 0, name, arena);
        return access_topic(
            name, row, row == NULL ? NULL : watch_attributes(c->watch, access_topic_stream(row)));
    }
    struct access_resource resource = {.kind = kind, .name = name};
    const struct db_table *table = kind == ARN_TABLE ? db_table_find(c->db, name) : NULL;
    if (table != NULL) {
        resource.tags = table->info->tags;
        resource.tag_count = table->info->n_tags;
    } else if (kind == ARN_DELIVERY || kind == ARN_SQL) {
        const char *stored_as = kind == ARN_SQL ? "sql" : "delivery";
        definition_add_tags(&resource, definition_body(c, stored_as, name, arena, NULL), arena);
    }
    return resource;
}

/* ---- what lists show ---- */

bool rights_probe(struct controller *c, const struct session_call *call, enum access_rule rule,
                  struct access_resource resource)
{
    char source[NET_SOURCE_BYTES];
    if (call->caller.role != RPC_ROLE_USER) {
        return true;
    }
    const struct access_caller caller = rights_caller_of(c, call, source);
    return access_probe(&caller, rule, &resource);
}

bool rights_rejected_source(const struct controller *c, uint32_t stream, uint64_t queue,
                            struct arena *arena, struct access_resource *out,
                            enum access_rule *out_rule)
{
    const char *name = db_rejected_source(c->db, stream, queue, arena);
    if (name == NULL) {
        return false;
    }
    *out = rights_resource(c, queue != 0 ? ARN_QUEUE : ARN_STREAM, name, arena);
    *out_rule = access_rule_to_read(out);
    return true;
}

bool rights_read_rejected(struct controller *c, const struct session_call *call, uint32_t stream,
                          uint64_t queue)
{
    AUTO(arena_release) struct arena arena = {0};
    struct access_resource source;
    enum access_rule rule;
    return rights_rejected_source(c, stream, queue, &arena, &source, &rule) && !arena.failed &&
           rights_probe(c, call, rule, source);
}

bool rights_see(struct controller *c, const struct session_call *call, const char *stream,
                const Weir__StreamAttributes *attributes)
{
    char source[NET_SOURCE_BYTES];
    if (stream_is_hidden(stream)) {
        return stream_is_of_topics(stream) && call->caller.role == RPC_ROLE_WORKER;
    }
    if (call->caller.role != RPC_ROLE_USER) {
        return true;
    }
    if (stream_is_of_audit(stream)) {
        return rights_probe(c, call, ACCESS_weir_ReadAudit, access_cluster);
    }
    attributes = attributes != NULL ? attributes : rights_stream(c, stream).stream;
    if (attributes != NULL && stream_is_of_rejected(stream)) {
        return rights_read_rejected(c, call, attributes->rejected_of_stream,
                                    attributes->rejected_of_queue);
    }
    const struct access_caller caller = rights_caller_of(c, call, source);
    return access_shows_stream(&caller, stream, attributes);
}

bool rights_see_application(struct controller *c, const struct session_call *call, const char *name)
{
    char source[NET_SOURCE_BYTES];
    if (stream_is_hidden(name) || call->caller.role != RPC_ROLE_USER) {
        return !stream_is_hidden(name);
    }
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    const struct access_caller caller = rights_caller_of(c, call, source);
    const struct access_resource application = find_application(c, name, &arena);
    return !arena.failed && access_shows_application(&caller, &application);
}

bool rights_see_group(struct controller *c, const struct session_call *call, const char *name)
{
    return rights_probe(c, call, ACCESS_kafka_DescribeGroup,
                        (struct access_resource){.kind = ARN_GROUP, .name = name});
}

bool rights_see_team(struct controller *c, const struct session_call *call, const char *name)
{
    char source[NET_SOURCE_BYTES];
    if (call->caller.role != RPC_ROLE_USER) {
        return true;
    }
    const struct access_caller caller = rights_caller_of(c, call, source);
    return access_shows_team(&caller, name);
}

bool rights_list_all(struct controller *c, const struct session_call *call, enum access_rule rule)
{
    char source[NET_SOURCE_BYTES];
    if (call->caller.role != RPC_ROLE_USER) {
        return true;
    }
    const struct access_caller caller = rights_caller_of(c, call, source);
    return access_lists_all(&caller, rule);
}

bool rights_list_one(struct controller *c, const struct session_call *call,
                     struct access_resource resource)
{
    char source[NET_SOURCE_BYTES];
    CHECK(call->caller.role == RPC_ROLE_USER);
    const struct access_caller caller = rights_caller_of(c, call, source);
    return access_lists_one(&caller, resource);
}

bool rights_see_usage(struct controller *c, const struct session_call *call, const char *team)
{
    const struct access_resource own = {.kind = ARN_TEAM, .name = team};
    return rights_probe(c, call, ACCESS_weir_ReadUsage, access_cluster) ||
           (team[0] != '\0' && rights_probe(c, call, ACCESS_weir_ReadTeamUsage, own));
}

/* ---- the metadata ---- */

static bool hides_policies(const struct session_call *call)
{
    return call->caller.role == RPC_ROLE_USER || call->caller.role == RPC_ROLE_CONSOLE;
}

/* Of a stream that the caller sees. */
static struct route_view view_of(struct controller *c, const struct session_call *call,
                                 const Weir__StreamInfo *info)
{
    if (call->caller.role != RPC_ROLE_USER) {
        return (struct route_view){.stream = true, .tags = true, .consumers = true};
    }
    char source[NET_SOURCE_BYTES];
    const struct access_caller caller = rights_caller_of(c, call, source);
    const struct access_resource stream = access_stream(info->name, info->attributes);
    return (struct route_view){.stream = true,
                               .tags = info->attributes->n_tags > 0 &&
                                       access_shows_tags(&caller, &stream),
                               .consumers = access_shows_consumers(&caller, &stream)};
}

/* Their ids rise. */
static bool is_among(Weir__StreamInfo *const *streams, size_t count, uint32_t id)
{
    ARRAY_SEARCH(size_t, at, count, streams[at]->id < id);
    return at < count && streams[at]->id == id;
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
                (copy->attributes =
                     route_for_client(copy->attributes, view_of(c, call, copy), arena)) == NULL) {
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
    /* Workers must find a ledger's leader from the moment that it is archived. In a replaced
     * cluster, administrators read the streams of topics. */
    if (role == RPC_ROLE_BROKER || role == RPC_ROLE_WORKER ||
        (role == RPC_ROLE_ADMIN && (wants_ledgers || site_is_replaced(watch_settings(c->watch)))) ||
        (!hides_policies(call) && !watch_settings(c->watch)->has_queues)) {
        return emit(call, update);
    }
    struct arena arena = {0};
    Weir__MetadataUpdate shorter = *update;
    Weir__ClusterSettings settings;
    if (update->settings != NULL && role == RPC_ROLE_USER) {
        settings = *update->settings;
        settings.n_teams = 0;
        shorter.settings = &settings;
    }
    enum status status =
        filter(c, call, role == RPC_ROLE_CONSOLE && wants_ledgers, &arena, &shorter);
    status = status == STATUS_OK ? emit(call, &shorter) : status;
    arena_release(&arena);
    return status;
}
