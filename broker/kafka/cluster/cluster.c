/* Metadata and DescribeCluster, from this broker's copy of the metadata. */
#include <stdlib.h>

#include "base/text.h"
#include "broker/kafka/cluster/private.h"
#include "broker/kafka/topics/topics.h"
#include "proto/route/kafka.h"

enum {
    TOPIC_NAME_MAX = 249,
    LISTENER_ERRORS_SINCE = 6, /* versions of Metadata */
    TOPIC_IDS_SINCE = 12,
};

/* The bits of authorized operations. */
enum {
    MAY_READ = 1 << 3,
    MAY_WRITE = 1 << 4,
    MAY_DELETE = 1 << 6,
    MAY_DESCRIBE = 1 << 8,
    MAY_DESCRIBE_CONFIGS = 1 << 10,
    MAY_ALTER_CONFIGS = 1 << 11,
    MAY_WRITE_IDEMPOTENTLY = 1 << 12,
    CLUSTER_OPERATIONS = MAY_DESCRIBE | MAY_DESCRIBE_CONFIGS | MAY_WRITE_IDEMPOTENTLY,
};

static const char *copy_text(struct kafka_request *r, const char *text)
{
    return (const char *)arena_copy(&r->arena, bytes_of_string(text)).data;
}

/* ---- the cluster ---- */

/* As Kafka writes a UUID: base64 for URLs, without padding. */
static const char *cluster_id(struct kafka_request *r)
{
    char text[2 * CLUSTER_ID_BYTES] = "";
    base64_encode(bytes_of(route_cluster(r->kafka->broker->route), CLUSTER_ID_BYTES),
                  (uint8_t *)text);
    for (char *at = text; *at != '\0'; at++) {
        *at = (char)(*at == '+' ? '-' : *at == '/' ? '_' : *at == '=' ? '\0' : *at);
    }
    return copy_text(r, text);
}

/* Lists those that the client can reach. Clients send changes of topics to "the controller". Any
 * broker takes them, so each names itself. */
static void list_brokers(struct kafka_request *r, struct kafka_metadata_response *out)
{
    const struct route *route = r->kafka->broker->route;
    if (!KAFKA_LIST(&r->arena, out->brokers, metadata_broker, route_broker_count(route))) {
        return;
    }
    out->brokers.count = 0;
    for (uint32_t i = 0; i < route_broker_count(route); i++) {
        const struct route_broker *broker = route_broker_at(route, i);
        struct address address;
        if (!kafka_broker_address(r->connection, broker, &address)) {
            continue;
        }
        if (out->brokers.count == 0 || broker->id == r->kafka->broker->broker) {
            out->controller_id = (int32_t)broker->id;
        }
        out->brokers.at[out->brokers.count++] =
            (struct kafka_metadata_broker){.node_id = (int32_t)broker->id,
                                           .host = copy_text(r, address.host),
                                           .port = address.port,
                                           .rack = broker->zone};
    }
}

static void serve_describe_cluster(struct kafka_request *r)
{
    struct kafka_describe_cluster_response *out = &r->out.describe_cluster;
    struct kafka_metadata_response all = {.controller_id = -1};
    list_brokers(r, &all);
    KAFKA_LIST(&r->arena, out->brokers, cluster_broker, all.brokers.count);
    for (uint32_t i = 0; i < out->brokers.count; i++) {
        const struct kafka_metadata_broker *b = &all.brokers.at[i];
        out->brokers.at[i] = (struct kafka_cluster_broker){
            .broker_id = b->node_id, .host = b->host, .port = b->port, .rack = b->rack};
    }
    out->cluster_id = cluster_id(r);
    out->controller_id = all.controller_id;
    if (r->in.describe_cluster.include_cluster_authorized_operations) {
        out->cluster_authorized_operations = CLUSTER_OPERATIONS;
    }
    kafka_respond(r);
}

/* ---- topics ---- */

static int compare_node(const void *id, const void *broker)
{
    int32_t a = *(const int32_t *)id, b = ((const struct kafka_metadata_broker *)broker)->node_id;
    return (a > b) - (a < b);
}

static bool is_listed(const struct kafka_metadata_response *out, uint32_t broker)
{
    int32_t id = (int32_t)broker;
    return out->brokers.count > 0 && bsearch(&id, out->brokers.at, out->brokers.count,
                                             sizeof(*out->brokers.at), compare_node) != NULL;
}

/* The metadata do not say how far a follower is. So those count as in sync whose disks serve. */
static void describe_replicas(struct kafka_request *r, const struct route_shard *shard,
                              struct kafka_metadata_partition *out)
{
    struct route_voter voters[ROUTE_VOTERS_MAX];
    uint32_t count = route_voters(shard, voters);
    if (!KAFKA_VALUES(&r->arena, out->replica_nodes, count) ||
        !KAFKA_VALUES(&r->arena, out->isr_nodes, count) ||
        !KAFKA_VALUES(&r->arena, out->offline_replicas, count)) {
        return;
    }
    out->replica_nodes.count = out->isr_nodes.count = out->offline_replicas.count = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct route_broker *broker = route_broker(r->kafka->broker->route, voters[i].broker);
        int32_t id = (int32_t)voters[i].broker;
        if (route_replica_on(shard, voters[i].broker).disk_gen != voters[i].disk_gen) {
            continue; /* it moves between two disks of one broker */
        }
        out->replica_nodes.at[out->replica_nodes.count++] = id;
        if (broker != NULL && broker->alive && disk_set_has(&broker->disks, voters[i].disk_gen)) {
            out->isr_nodes.at[out->isr_nodes.count++] = id;
        } else {
            out->offline_replicas.at[out->offline_replicas.count++] = id;
        }
    }
}

static void describe_partition(struct kafka_request *r, const struct route_stream *stream,
                               struct kafka_metadata_partition *out)
{
    const struct route_shard *shard = route_partition(stream, out->partition_index);
    const struct kafka_link link =
        kafka_last_link(route_topic(stream), (uint32_t)out->partition_index);
    out->error_code = KAFKA_LEADER_NOT_AVAILABLE;
    out->leader_id = -1;
    if (shard == NULL) { /* its row has not come yet */
        return;
    }
    uint32_t id = route_leader(shard).broker;
    const struct route_broker *leader = route_broker(r->kafka->broker->route, id);
    out->leader_epoch = (int32_t)kafka_link_epoch(&link, shard->epoch);
    if (is_listed(&r->out.metadata, id)) {
        out->error_code = KAFKA_NONE;
        out->leader_id = (int32_t)id;
    } else if (leader != NULL && leader->alive && r->header.version >= LISTENER_ERRORS_SINCE) {
        out->error_code = KAFKA_LISTENER_NOT_FOUND;
    }
    describe_replicas(r, shard, out);
}

static int32_t operations_on(struct kafka_request *r, const struct route_stream *stream)
{
    static const struct {
        enum access_rule rule;
        int32_t bit;
    } all[] = {{ACCESS_kinesis_GetRecords, MAY_READ},
               {ACCESS_kinesis_PutRecords, MAY_WRITE},
               {ACCESS_kinesis_DeleteStream, MAY_DELETE},
               {ACCESS_kinesis_DescribeStreamSummary, MAY_DESCRIBE_CONFIGS},
               {ACCESS_kinesis_UpdateStreamMode, MAY_ALTER_CONFIGS}};
    int32_t bits = MAY_DESCRIBE;
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        bits |= kafka_probe_stream(r, all[i].rule, stream) ? all[i].bit : 0;
    }
    return bits;
}

static void describe_topic(struct kafka_request *r, const struct route_stream *stream,
                           struct kafka_metadata_topic_result *out)
{
    out->name = stream->name;
    memcpy(out->topic_id.bytes, route_topic(stream)->id.data, sizeof(out->topic_id.bytes));
    KAFKA_LIST(&r->arena, out->partitions, metadata_partition, route_partition_count(stream));
    for (uint32_t i = 0; i < out->partitions.count; i++) {
        out->partitions.at[i].partition_index = (int32_t)i;
        describe_partition(r, stream, &out->partitions.at[i]);
    }
    if (r->in.metadata.include_topic_authorized_operations) {
        out->topic_authorized_operations = operations_on(r, stream);
    }
}

static void list_all_topics(struct kafka_request *r)
{
    const struct route *route = r->kafka->broker->route;
    struct kafka_metadata_response *out = &r->out.metadata;
    uint32_t count = 0;
    for (uint32_t i = 0; i < route_stream_count(route); i++) {
        count += route_topic(route_stream_at(route, i)) != NULL;
    }
    if (!KAFKA_LIST(&r->arena, out->topics, metadata_topic_result, count)) {
        return;
    }
    out->topics.count = 0;
    for (uint32_t i = 0; i < route_stream_count(route); i++) {
        const struct route_stream *stream = route_stream_at(route, i);
        if (route_topic(stream) != NULL && kafka_shows_stream(r, stream)) {
            describe_topic(r, stream, &out->topics.at[out->topics.count++]);
        }
    }
}

static bool is_topic_name(const char *name)
{
    size_t size = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");
    return size > 0 && size <= TOPIC_NAME_MAX && name[size] == '\0' && strcmp(name, ".") != 0 &&
           strcmp(name, "..") != 0;
}

static void find_by_name(struct kafka_request *r, const char *name,
                         struct kafka_metadata_topic_result *out)
{
    const struct route_stream *stream =
        route_topic_by_name(r->kafka->broker->route, bytes_of_string(name));
    out->name = name;
    if (stream == NULL && !is_topic_name(name)) {
        out->error_code = KAFKA_INVALID_TOPIC_EXCEPTION;
    } else if (!kafka_shows_name(r, bytes_of_string(name))) {
        out->error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED;
    } else if (stream != NULL) {
        describe_topic(r, stream, out);
    } else if (r->in.metadata.allow_auto_topic_creation) {
        out->error_code = (int16_t)kafka_topics_auto_create(r, name);
    } else {
        out->error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    }
}

static void find_by_id(struct kafka_request *r, struct kafka_uuid id,
                       struct kafka_metadata_topic_result *out)
{
    const struct route_stream *stream = route_topic_by_id(r->kafka->broker->route, id.bytes);
    out->topic_id = id;
    if (r->header.version < TOPIC_IDS_SINCE) {
        out->error_code = KAFKA_INVALID_REQUEST;
    } else if (stream == NULL) {
        out->error_code = KAFKA_UNKNOWN_TOPIC_ID;
    } else if (!kafka_shows_name(r, bytes_of_string(stream->name))) {
        out->error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED;
    } else {
        describe_topic(r, stream, out);
    }
}

static bool is_by_name(const struct kafka_metadata_topic *topic)
{
    static const struct kafka_uuid none = {0};
    return topic->name != NULL && memcmp(&topic->topic_id, &none, sizeof(none)) == 0;
}

static int compare_wanted(const void *left, const void *right)
{
    const struct kafka_metadata_topic *a = left, *b = right;
    int order = memcmp(&a->topic_id, &b->topic_id, sizeof(a->topic_id));
    if (order == 0 && is_by_name(a) && is_by_name(b)) {
        return strcmp(a->name, b->name);
    }
    return order != 0 ? order : is_by_name(a) - is_by_name(b);
}

/* A topic is described once, however often it is asked for. */
static void list_wanted_topics(struct kafka_request *r)
{
    struct kafka_metadata_topic *wanted = r->in.metadata.topics.at;
    struct kafka_metadata_response *out = &r->out.metadata;
    uint32_t count = r->in.metadata.topics.count;
    if (!KAFKA_LIST(&r->arena, out->topics, metadata_topic_result, count)) {
        return;
    }
    qsort(wanted, count, sizeof(*wanted), compare_wanted);
    out->topics.count = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (i > 0 && compare_wanted(&wanted[i - 1], &wanted[i]) == 0) {
            continue;
        }
        struct kafka_metadata_topic_result *result = &out->topics.at[out->topics.count++];
        if (is_by_name(&wanted[i])) {
            find_by_name(r, wanted[i].name, result);
        } else {
            find_by_id(r, wanted[i].topic_id, result);
        }
    }
}

static void serve_metadata(struct kafka_request *r)
{
    const struct kafka_metadata_request *in = &r->in.metadata;
    struct kafka_metadata_response *out = &r->out.metadata;
    list_brokers(r, out);
    out->cluster_id = cluster_id(r);
    if (in->topics.is_null || (r->header.version == 0 && in->topics.count == 0)) {
        list_all_topics(r);
    } else {
        list_wanted_topics(r);
    }
    if (in->include_cluster_authorized_operations) {
        out->cluster_authorized_operations = CLUSTER_OPERATIONS;
    }
    kafka_respond(r);
}

const struct kafka_part kafka_cluster_part = {
    .handlers = {[KAFKA_API_METADATA] = {.handle = serve_metadata},
                 [KAFKA_API_DESCRIBE_CLUSTER] = {.handle = serve_describe_cluster},
                 [KAFKA_API_DESCRIBE_LOG_DIRS] = {.handle = serve_describe_log_dirs},
                 [KAFKA_API_DESCRIBE_ACLS] = {.handle = refuse_describe_acls},
                 [KAFKA_API_CREATE_ACLS] = {.handle = refuse_create_acls},
                 [KAFKA_API_DELETE_ACLS] = {.handle = refuse_delete_acls}},
};
