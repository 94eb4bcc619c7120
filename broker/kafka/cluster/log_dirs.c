/* DescribeLogDirs: the sizes of this broker's replicas, from which consoles and exporters add up those
 * of topics. All disks appear as one directory. As in Metadata, a caller gets the topics that it may
 * see, and the others are left out. */
#include "base/idmap.h"
#include "base/minmax.h"
#include "broker/kafka/cluster/private.h"
#include "proto/route/kafka.h"
#include "proto/route/kafka_chain.h"
#include "proto/schema/data.pb-c.h"

enum { SIZES_IN_CALL = 2000, SIZES_PATIENCE_MS = 20 * 1000 };

struct sized_shard {
    struct idmap_node node;
    int64_t *size; /* of its partition, in the response */
};

struct sizing {
    struct kafka_request *request;
    struct idmap shards;
    uint64_t *ids;
    size_t asked;
    Weir__ShardStatusRequest message;
    struct routed_call call;
};

/* Whether this broker has a replica of the partition's open shard. Kafka's tools expect sizes only
 * from the brokers that Metadata names. */
static bool add_sized_partition(struct sizing *s, const struct route_stream *stream, int32_t index,
                                struct kafka_log_dir_partition_result *out)
{
    struct kafka_request *r = s->request;
    const struct route_shard *last = route_partition(stream, index);
    if (last == NULL || route_replica_on(last, r->kafka->broker->broker).disk_gen == 0 ||
        idmap_find(&s->shards, last->shard) != NULL) {
        return false;
    }
    const Weir__KafkaTopic *topic = route_topic(stream);
    for (uint32_t i = 0; i < kafka_link_count(topic, (uint32_t)index); i++) {
        const struct kafka_link link = kafka_link_at(topic, (uint32_t)index, i);
        const struct route_shard *shard = route_link_shard(stream, &link);
        struct sized_shard *one = shard == NULL ? NULL : arena_take(&r->arena, sizeof(*one));
        if (one != NULL) {
            *one = (struct sized_shard){.node.key = shard->shard, .size = &out->partition_size};
            idmap_insert(&s->shards, &one->node);
        }
    }
    out->partition_index = index;
    return true;
}

/* `wanted` is NULL for all partitions. `dir` has room for the topic. */
static void add_sized_topic(struct sizing *s, const struct route_stream *stream,
                            const struct kafka_log_dir_topic *wanted,
                            struct kafka_log_dir_result *dir)
{
    struct kafka_request *r = s->request;
    if (route_topic(stream) == NULL || !kafka_shows_stream(r, stream)) {
        return;
    }
    struct kafka_log_dir_topic_result *out = &dir->topics.at[dir->topics.count];
    KAFKA_LIST(&r->arena, out->partitions, log_dir_partition_result,
               wanted != NULL ? wanted->partitions.count : route_partition_count(stream));
    const uint32_t room = out->partitions.count;
    out->partitions.count = 0;
    for (uint32_t i = 0; i < room; i++) {
        out->partitions.count +=
            add_sized_partition(s, stream, wanted != NULL ? wanted->partitions.at[i] : (int32_t)i,
                                &out->partitions.at[out->partitions.count]);
    }
    out->name = (const char *)arena_copy(&r->arena, bytes_of_string(stream->name)).data;
    dir->topics.count += out->partitions.count > 0;
}

static void list_sized_topics(struct sizing *s, struct kafka_log_dir_result *dir)
{
    struct kafka_request *r = s->request;
    const struct route *route = r->kafka->broker->route;
    const struct kafka_describe_log_dirs_request *in = &r->in.describe_log_dirs;
    KAFKA_LIST(&r->arena, dir->topics, log_dir_topic_result,
               in->topics.is_null ? route_stream_count(route) : in->topics.count);
    const uint32_t room = dir->topics.count;
    dir->topics.count = 0;
    for (uint32_t i = 0; i < room; i++) {
        const struct kafka_log_dir_topic *wanted = in->topics.is_null ? NULL : &in->topics.at[i];
        add_sized_topic(s,
                        wanted == NULL ? route_stream_at(route, i)
                                       : route_topic_by_name(route, bytes_of_string(wanted->topic)),
                        wanted, dir);
    }
}

static void end_sizing(struct sizing *s)
{
    idmap_clear(&s->shards);
    kafka_respond(s->request);
}

static void ask_for_sizes(struct sizing *s);

static void on_sizes(struct routed_call *call, const struct leader_reply *reply)
{
    struct sizing *s = CONTAINER_OF(call, struct sizing, call);
    const Weir__ShardStatusReply *sizes =
        reply->status == STATUS_OK
            ? leader_reply_unpack(reply, &weir__shard_status_reply__descriptor, call->arena)
            : NULL;
    if (sizes == NULL) {
        struct kafka_log_dir_result *dir = &s->request->out.describe_log_dirs.results.at[0];
        dir->error_code = KAFKA_STORAGE_ERROR;
        dir->topics.count = 0;
        end_sizing(s);
        return;
    }
    for (size_t i = 0; i < sizes->n_shards; i++) {
        struct idmap_node *node = idmap_find(&s->shards, sizes->shards[i]->shard);
        if (node != NULL) {
            *CONTAINER_OF(node, struct sized_shard, node)->size += (int64_t)sizes->shards[i]->bytes;
        }
    }
    ask_for_sizes(s);
}

static void ask_for_sizes(struct sizing *s)
{
    struct kafka_request *r = s->request;
    if (s->ids == NULL || s->asked == s->shards.count) {
        end_sizing(s);
        return;
    }
    weir__shard_status_request__init(&s->message);
    s->message.shards = s->ids + s->asked;
    s->message.n_shards = min_u64(s->shards.count - s->asked, SIZES_IN_CALL);
    s->asked += s->message.n_shards;
    s->call = (struct routed_call){.router = &r->kafka->router,
                                   .arena = &r->arena,
                                   .broker = r->kafka->broker->broker,
                                   .method = RPC_SHARD_STATUS,
                                   .deadline_ms = r->came_ms + SIZES_PATIENCE_MS,
                                   .done = on_sizes};
    routed_call_start(&s->call, &s->message.base, (struct bytes){0});
}

void serve_describe_log_dirs(struct kafka_request *r)
{
    struct kafka_describe_log_dirs_response *out = &r->out.describe_log_dirs;
    struct sizing *s = arena_take(&r->arena, sizeof(*s));
    if (s == NULL || !KAFKA_LIST(&r->arena, out->results, log_dir_result, 1)) {
        kafka_respond(r);
        return;
    }
    s->request = r;
    out->results.at[0].log_dir = "/weir";
    list_sized_topics(s, &out->results.at[0]);
    s->ids = arena_take(&r->arena, (s->shards.count + 1) * sizeof(*s->ids));
    size_t count = 0;
    IDMAP_FOR_EACH (node, &s->shards) {
        if (s->ids != NULL) {
            s->ids[count++] = node->key;
        }
    }
    ask_for_sizes(s);
}
