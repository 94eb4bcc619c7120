#include "broker/server/judge.h"

#include <string.h>

#include "base/audit_stream.h"
#include "base/stream_name.h"
#include "broker/server/doubts.h"
#include "broker/server/health.h"
#include "broker/stream/shard/shard.h"
#include "lib/access/native.h"
#include "lib/iam/rights/resource.h"
#include "proto/schema/data.pb-c.h"
#include "proto/schema/history.pb-c.h"
#include "proto/schema/locate.pb-c.h"
#include "proto/schema/monitor.pb-c.h"
#include "proto/schema/site_rules.h"

#define REVOKED  "the access key is disabled or deleted, or its session has expired"
#define IN_DOUBT "this broker does not know for certain who may do what"

/* The request of a method whose field 1 is a shard; else NULL. */
static const ProtobufCMessageDescriptor *shard_request(enum rpc_method method)
{
    switch ((unsigned)method) {
    case RPC_PUT:
        return &weir__put__descriptor;
    case RPC_PRODUCER_MARK:
        return &weir__producer_mark__descriptor;
    case RPC_READ:
        return &weir__read__descriptor;
    case RPC_SUBSCRIBE:
        return &weir__subscribe__descriptor;
    case RPC_HOT_KEYS:
        return &weir__get_hot_keys__descriptor;
    case RPC_RESOLVE:
        return &weir__resolve__descriptor;
    case RPC_LOCATE:
        return &weir__locate__descriptor;
    case RPC_DELETE_RECORDS:
        return &weir__delete_records__descriptor;
    default:
        return NULL;
    }
}

/* With the handler's own decoder, so that both see the same shard: fields may come in any order,
 * and more than once. False: the call has been rejected. */
static bool read_shard(struct session_call *call, uint64_t *out)
{
    const ProtobufCMessageDescriptor *descriptor = shard_request(call->method);
    ProtobufCMessage *request =
        descriptor == NULL
            ? NULL
            : protobuf_c_message_unpack(descriptor, NULL, call->body.size, call->body.data);
    if (request == NULL) {
        session_reply_error(call, STATUS_INVALID, NULL, "the request is malformed");
        return false;
    }
    memcpy(out, (const char *)request + descriptor->fields[0].offset, sizeof(*out));
    protobuf_c_message_free_unpacked(request, NULL);
    return true;
}

static struct rights_caller caller_of(const struct judge *j, const struct session_call *call)
{
    if (call->user != NULL) {
        return rights_connected(j->rights, call->user->principal, session_user_token(call->user));
    }
    return call->caller.role == RPC_ROLE_ADMIN
               ? (struct rights_caller){.kind = RIGHTS_ROOT, .name = ""}
               : rights_certificate(j->rights, call->caller.name, call->caller.issued_ms);
}

static const Weir__StreamAttributes *attributes_of(const struct route_stream *stream)
{
    return stream == NULL ? NULL : stream->attributes;
}

static const Weir__StreamAttributes *find_stream(const void *route, uint32_t id)
{
    return attributes_of(route_stream(route, id));
}

struct access_caller judge_caller(const struct judge *j, const struct session_call *call,
                                  char source[NET_SOURCE_BYTES])
{
    const Weir__ClusterSettings *settings = route_settings(j->route);
    session_source(call->session, source);
    return (struct access_caller){
        .rights = j->rights,
        .is_native = true,
        .find_stream = find_stream,
        .metadata = j->route,
        .by = {.caller = caller_of(j, call),
               .account = settings->account_id,
               .region = settings->region,
               .source = source,
               .door = session_door(call->session, j->doors),
               .console = call->user != NULL ? call->user->console : NULL,
               .access_key = call->user != NULL ? call->user->access_key : NULL,
               .token = call->user != NULL ? session_user_token(call->user) : (struct bytes){0},
               .certificate = call->user == NULL ? call->caller.name : NULL,
               .is_secure = true,
               .now_ms = health_cluster_ms(j->health)}};
}

static struct access_resource queue_of(const struct judge *j, const char *name,
                                       const Weir__QueueRow *row)
{
    return access_queue(name, row, attributes_of(route_stream(j->route, access_queue_stream(row))));
}

struct access_resource judge_find(const struct judge *j, enum arn_kind kind, const char *name)
{
    if (kind == ARN_QUEUE) {
        return queue_of(j, name, catalog_find(j->catalog, bytes_of_string(name)));
    }
    if (kind == ARN_TOPIC) {
        const Weir__TopicRow *row = catalog_topic_find(j->catalog, bytes_of_string(name));
        return access_topic(name, row,
                            attributes_of(route_stream(j->route, access_topic_stream(row))));
    }
    return kind == ARN_STREAM
               ? access_stream(name, attributes_of(route_stream_by_name(j->route, name)))
               : (struct access_resource){.kind = kind, .name = name};
}

static bool is_judged(const struct session_call *call)
{
    return call->caller.role == RPC_ROLE_USER || call->caller.role == RPC_ROLE_ADMIN;
}

static bool sees(const struct access_caller *by, const struct route_stream *stream)
{
    return stream == NULL || stream_is_hidden(stream->name) ||
           access_shows_stream(by, stream->name, stream->attributes);
}

bool judge_shows(const struct session_call *call, const struct access_caller *by,
                 const struct route_stream *stream)
{
    return stream != NULL && !stream_is_hidden(stream->name) &&
           (call->caller.role != RPC_ROLE_USER || sees(by, stream));
}

/* ---- decisions; false: the call has been rejected ---- */

static bool reject(struct session_call *call, enum status status, const char *text)
{
    session_reply_error(call, status, NULL, "%s", text);
    return false;
}

static bool is_in_doubt(const struct judge *j, const struct session_call *call)
{
    return call->caller.role == RPC_ROLE_USER && !doubts_none(j->doubts);
}

NODISCARD static enum status decide(const struct judge *j, const struct session_call *call,
                                    enum access_rule rule, const struct access_resource *resource,
                                    bool is_probe, char why[RIGHTS_TEXT_BYTES])
{
    char source[NET_SOURCE_BYTES];
    if (!is_judged(call)) {
        return STATUS_OK;
    }
    /* The missed change may revoke an administrator. One can still ask what is wrong here. */
    if (is_in_doubt(j, call) || (resource->kind != ARN_CLUSTER && doubts_is_behind(j->doubts))) {
        memcpy(why, IN_DOUBT, sizeof(IN_DOUBT));
        return STATUS_UNAVAILABLE;
    }
    struct access_caller caller = judge_caller(j, call, source);
    caller.by.is_probe = is_probe;
    return access_status(access_decide(&caller, rule, ACCESS_OWN, resource, why));
}

static bool allows(const struct judge *j, struct session_call *call, enum access_rule rule,
                   const struct access_resource *resource)
{
    char why[RIGHTS_TEXT_BYTES];
    enum status status = decide(j, call, rule, resource, false, why);
    return status == STATUS_OK || reject(call, status, why);
}

static bool knows_permissions(const struct judge *j, struct session_call *call)
{
    return !is_in_doubt(j, call) || reject(call, STATUS_UNAVAILABLE, IN_DOUBT);
}

/* ---- stores of rejected records ---- */

/* A store is read as its source is, but has keys of its own: the source may have changed its key. */
struct store_source {
    struct access_resource resource;
    Weir__StreamAttributes with_store_keys;
};

static bool is_store(const struct route_stream *stream)
{
    return (stream->attributes->rejected_of_stream | stream->attributes->rejected_of_queue) != 0;
}

/* False: it is deleted, or not known here yet. */
static bool find_store_source(const struct judge *j, const struct route_stream *store,
                              struct store_source *out)
{
    const Weir__StreamAttributes *own = store->attributes;
    const struct route_stream *stream = route_stream(j->route, own->rejected_of_stream);
    const Weir__QueueRow *queue =
        own->rejected_of_queue != 0 ? catalog_get(j->catalog, own->rejected_of_queue) : NULL;
    out->resource = queue != NULL    ? queue_of(j, queue->name, queue)
                    : stream != NULL ? access_stream(stream->name, stream->attributes)
                                     : (struct access_resource){0};
    if (out->resource.stream == NULL) {
        return false;
    }
    out->with_store_keys = *out->resource.stream;
    out->with_store_keys.encrypted = own->encrypted;
    out->with_store_keys.key_id = own->key_id;
    out->with_store_keys.ring_key = own->ring_key;
    out->with_store_keys.former_keys = own->former_keys;
    out->with_store_keys.n_former_keys = own->n_former_keys;
    return true;
}

NODISCARD static enum status decide_on_store(const struct judge *j, const struct session_call *call,
                                             const struct route_stream *store, bool is_probe,
                                             char why[RIGHTS_TEXT_BYTES])
{
    static const char unknown[] = "the source of these rejected records is not known here";
    struct store_source source;
    if (!find_store_source(j, store, &source)) {
        memcpy(why, unknown, sizeof(unknown));
        return STATUS_UNAVAILABLE;
    }
    enum access_rule rule = access_rule_to_read(&source.resource);
    enum status status = decide(j, call, rule, &source.resource, is_probe, why);
    source.resource.stream = &source.with_store_keys;
    return status != STATUS_OK ? status : decide(j, call, rule, &source.resource, true, why);
}

/* ---- calls about one shard ---- */

/* Without the stream's name no policy can decide. A replica may be here all the same: before the
 * metadata have arrived, or after the stream was deleted. */
static bool allows_unlisted(const struct judge *j, struct session_call *call, uint64_t shard)
{
    if (call->caller.role != RPC_ROLE_USER || shards_find(j->shards, shard) == NULL) {
        return true;
    }
    session_reply_error(call, STATUS_UNAVAILABLE, NULL,
                        "this broker has no metadata of the stream");
    return false;
}

static bool allows_on_shard(const struct judge *j, struct session_call *call, enum access_rule rule)
{
    uint64_t shard = 0;
    if (!read_shard(call, &shard)) {
        return false;
    }
    const struct route_stream *stream = route_stream(j->route, (uint32_t)(shard >> 32));
    if (stream == NULL) {
        return allows_unlisted(j, call, shard);
    }
    /* Of the hidden streams, workers read those of topics, and upload ledgers. */
    bool uploads = call->method == RPC_ARCHIVE_FETCH || call->method == RPC_ARCHIVE_TELL;
    if (!is_judged(call) && ((stream_is_ledger(stream->name) && !uploads) ||
                             (stream_is_of_topics(stream->name) && call->method == RPC_PUT))) {
        session_reply_error(call, STATUS_DENIED, NULL, ACCESS_HIDDEN_FORMAT, stream->name);
        return false;
    }
    if (call->caller.role == RPC_ROLE_ADMIN && stream_is_of_topics(stream->name) &&
        (call->method == RPC_READ || call->method == RPC_RESOLVE) &&
        site_is_replaced(route_settings(j->route))) {
        return true; /* for weirctl site lost */
    }
    if (is_judged(call) && is_store(stream) &&
        (call->method == RPC_READ || call->method == RPC_RESOLVE)) {
        char why[RIGHTS_TEXT_BYTES];
        enum status status = decide_on_store(j, call, stream, false, why);
        return status == STATUS_OK || reject(call, status, why);
    }
    if (stream_is_of_audit(stream->name) &&
        (call->method == RPC_READ || call->method == RPC_RESOLVE)) {
        return allows(j, call, ACCESS_weir_ReadAudit, &access_cluster);
    }
    const struct access_resource resource = access_stream(stream->name, stream->attributes);
    return allows(j, call, rule, &resource);
}

/* ---- calls about many streams ---- */

static bool allows_describing_cluster(const struct judge *j, struct session_call *call)
{
    return allows(j, call, ACCESS_weir_DescribeCluster, &access_cluster);
}

/* A user gets the figures of the streams that it is shown. All else is the cluster's. */
static bool allows_figures(const struct judge *j, struct session_call *call, uint64_t id)
{
    const struct route_stream *stream =
        id > UINT32_MAX ? NULL : route_stream(j->route, (uint32_t)id);
    char source[NET_SOURCE_BYTES];
    const struct access_caller caller = judge_caller(j, call, source);
    if (stream == NULL || stream_is_hidden(stream->name)) {
        return allows_describing_cluster(j, call);
    }
    if (sees(&caller, stream)) {
        return true;
    }
    return rights_stream_is_reserved(stream->name)
               ? allows_describing_cluster(j, call)
               : reject(call, STATUS_DENIED,
                        "the status of a shard needs a permission on its stream");
}

static bool allows_status(const struct judge *j, struct session_call *call,
                          const Weir__ShardStatusRequest *in)
{
    bool is_allowed = in->n_shards > 0 || allows_describing_cluster(j, call);
    for (uint32_t i = 0; in->n_shards == 0 && is_allowed && i < route_stream_count(j->route); i++) {
        is_allowed = allows_figures(j, call, route_stream_at(j->route, i)->id);
    }
    for (size_t i = 0; is_allowed && i < in->n_shards; i++) {
        uint64_t id = in->shards[i] >> 32;
        is_allowed = (i > 0 && id == in->shards[i - 1] >> 32) || allows_figures(j, call, id);
    }
    return is_allowed;
}

/* Whether the id is that of a queue or topic whose attributes the caller may read. */
static bool may_describe_row(const struct judge *j, const struct session_call *call, uint64_t id)
{
    char why[RIGHTS_TEXT_BYTES];
    const Weir__QueueRow *queue = id > UINT32_MAX ? catalog_get(j->catalog, id) : NULL;
    const Weir__TopicRow *topic = id > UINT32_MAX ? catalog_topic_get(j->catalog, id) : NULL;
    if (queue == NULL && topic == NULL) {
        return false;
    }
    const struct access_resource resource =
        queue != NULL ? queue_of(j, queue->name, queue) : judge_find(j, ARN_TOPIC, topic->name);
    enum access_rule rule = queue == NULL        ? ACCESS_sns_GetTopicAttributes
                            : queue->stream != 0 ? ACCESS_kinesis_DescribeQueue
                                                 : ACCESS_sqs_GetQueueAttributes;
    return decide(j, call, rule, &resource, true, why) == STATUS_OK;
}

static bool allows_history(const struct judge *j, struct session_call *call,
                           const Weir__GetHistory *in)
{
    bool is_allowed = true;
    for (size_t i = 0; is_allowed && i < in->n_queries; i++) {
        uint64_t id = in->queries[i]->resource;
        is_allowed = (i > 0 && id == in->queries[i - 1]->resource) ||
                     may_describe_row(j, call, id) || allows_figures(j, call, id);
    }
    return is_allowed;
}

static bool allows_listed_streams(const struct judge *j, struct session_call *call)
{
    bool is_status = call->method == RPC_SHARD_STATUS;
    void *in = protobuf_c_message_unpack(is_status ? &weir__shard_status_request__descriptor
                                                   : &weir__get_history__descriptor,
                                         NULL, call->body.size, call->body.data);
    if (in == NULL) {
        session_reply_error(call, STATUS_INVALID, NULL, "the request is malformed");
        return false;
    }
    bool is_allowed = is_status ? allows_status(j, call, in) : allows_history(j, call, in);
    protobuf_c_message_free_unpacked(in, NULL);
    return is_allowed;
}

/* ---- all calls ---- */

static bool allows_request(const struct judge *j, struct session_call *call)
{
    switch ((unsigned)call->method) {
    case RPC_SHARD_STATUS:
    case RPC_HISTORY:
        return knows_permissions(j, call) && allows_listed_streams(j, call);
    case RPC_SNS_CALL:
        return knows_permissions(j, call); /* the gateway decides, as for its own requests */
    case RPC_QUEUE_SEND:
    case RPC_QUEUE_RECEIVE:
    case RPC_QUEUE_SETTLE:
    case RPC_QUEUE_LOOK:
    case RPC_QUEUE_ORDER:
        return true; /* all start in queue_calls.c, which finds the queue for judge_queue() */
    default:
        return allows(j, call, ACCESS_NO_RULE, &access_cluster);
    }
}

bool judge_call(const struct judge *j, struct session_call *call)
{
    const struct access_method method = access_method(call->method);
    if (call->caller.role == RPC_ROLE_USER && site_is_standby(route_settings(j->route))) {
        return reject(call, STATUS_UNAVAILABLE, site_refusal(route_settings(j->route)));
    }
    switch (method.check) {
    case ACCESS_PUBLIC:
        return true;
    case ACCESS_FILTERED:
        return knows_permissions(j, call);
    case ACCESS_ON_CLUSTER:
        return allows(j, call, method.rule, &access_cluster);
    case ACCESS_ON_SHARD:
        return call->caller.role == RPC_ROLE_BROKER || allows_on_shard(j, call, method.rule);
    case ACCESS_BY_REQUEST:
    case ACCESS_NOT_FOR_USERS:
        break;
    }
    return call->caller.role != RPC_ROLE_USER || allows_request(j, call);
}

bool judge_queue(const struct judge *j, struct session_call *call, const char *name,
                 const Weir__QueueRow *row, const ProtobufCMessage *request)
{
    const struct access_resource queue = queue_of(j, name, row);
    /* The ARN of a queue over a stream has its id, so a missing one has none to decide on. */
    return (row == NULL && queue.kind == ARN_STREAM_QUEUE) ||
           allows(j, call, access_queue_call_rule(request, &queue), &queue);
}

/* The session itself notices this only at its next check. */
static bool is_revoked(const struct judge *j, const struct session_call *call)
{
    struct session_key_scope scope;
    struct session_key key;
    bool is_denied = call->user != NULL && judge_key_scope(j, &scope) &&
                     judge_find_key(j, call->user, scope.date, &key) == STATUS_DENIED;
    explicit_bzero(&key, sizeof(key));
    return is_denied;
}

enum status judge_queue_again(const struct judge *j, const struct session_call *call,
                              const Weir__QueueRow *row, const ProtobufCMessage *request,
                              char why[RIGHTS_TEXT_BYTES])
{
    const struct access_resource queue = queue_of(j, row->name, row);
    if (is_revoked(j, call)) {
        memcpy(why, REVOKED, sizeof(REVOKED));
        return STATUS_DENIED;
    }
    return decide(j, call, access_queue_call_rule(request, &queue), &queue, true, why);
}

const char *judge_queue_key(const struct judge *j, const struct session_call *call,
                            const Weir__QueueRow *row)
{
    return is_judged(call) ? access_current_key(find_stream(j->route, access_queue_stream(row)))
                           : NULL;
}

enum status judge_message_key(const struct judge *j, const struct session_call *call,
                              const Weir__QueueRow *row, const char *label,
                              char why[RIGHTS_TEXT_BYTES])
{
    char source[NET_SOURCE_BYTES];
    const struct access_caller caller = judge_caller(j, call, source);
    const struct access_resource queue = queue_of(j, row->name, row);
    return access_status(access_decide_label(&caller, &queue, label, why));
}

/* Of batches that are not encrypted. */
static enum status judge_upload(const struct route_stream *stream, struct error *error)
{
    if (stream == NULL || stream->attributes->archive_local_s == 0) {
        return error_set(error, STATUS_BUSY, "this broker does not know yet that it is archived");
    }
    return stream->attributes->archive_plaintext != WEIR__STREAM_ATTRIBUTES__PLAINTEXT__REFUSED
               ? STATUS_OK
               : error_set(
                     error, STATUS_DENIED,
                     "a stream has records in plaintext. Only if the store may have them: weirctl stream archive %s --allow-clear",
                     stream->name);
}

enum status judge_batches(const struct judge *j, const struct session_call *call, uint64_t shard,
                          struct access_batches batches, struct error *error)
{
    const struct route_stream *stream = route_stream(j->route, (uint32_t)(shard >> 32));
    if (call->method == RPC_ARCHIVE_FETCH) {
        return judge_upload(stream, error);
    }
    if (stream == NULL || stream->attributes->n_former_keys == 0 || !is_judged(call) ||
        call->local != NULL) {
        return STATUS_OK;
    }
    if (call->gone) {
        return error_set(error, STATUS_CANCELLED, "the client has gone");
    }
    char source[NET_SOURCE_BYTES], why[RIGHTS_TEXT_BYTES];
    const struct access_caller caller = judge_caller(j, call, source);
    struct access_resource resource = access_stream(stream->name, stream->attributes);
    struct store_source of_store;
    if (is_store(stream) && find_store_source(j, stream, &of_store)) {
        resource = of_store.resource;
        resource.stream = &of_store.with_store_keys;
    }
    enum status status = access_status(access_decide_batches(&caller, &resource, batches, why));
    return status == STATUS_OK ? status : error_set(error, status, "%s", why);
}

bool judge_label(const struct judge *j, const struct session_call *call, const char *label,
                 const char *value)
{
    char source[NET_SOURCE_BYTES];
    const struct access_caller caller = judge_caller(j, call, source);
    if (strcmp(label, "queue") == 0) {
        const struct access_resource queue = judge_find(j, ARN_QUEUE, value);
        return access_probe(&caller, access_queue_rule(ACCESS_sqs_GetQueueAttributes, &queue),
                            &queue);
    }
    return access_shows_label(&caller, label, value, judge_find(j, ARN_STREAM, value).stream);
}

bool judge_reader(const struct judge *j, const struct session_call *call, uint64_t shard)
{
    char why[RIGHTS_TEXT_BYTES];
    const struct route_stream *stream = route_stream(j->route, (uint32_t)(shard >> 32));
    if (stream == NULL) { /* deleted: the read ends by itself */
        return !is_in_doubt(j, call);
    }
    if (is_store(stream)) {
        return decide_on_store(j, call, stream, true, why) == STATUS_OK;
    }
    const struct access_resource resource = access_stream(stream->name, stream->attributes);
    return decide(j, call, access_method(call->method).rule, &resource, true, why) == STATUS_OK;
}
