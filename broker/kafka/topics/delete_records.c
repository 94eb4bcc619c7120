/* DeleteRecords: one DELETE_RECORDS for each link of a partition's chain. The last link is asked first,
 * because only it knows whether the offset is too high. A link above the offset deletes nothing, but
 * tells where the partition begins. */
#include "base/minmax.h"
#include "broker/kafka/topics/private.h"
#include "proto/route/kafka_chain.h"
#include "proto/schema/locate.pb-c.h"

enum {
    PURGE_MS_MIN = 1000,
    PURGE_MS_MAX = 25 * 1000, /* clients wait for 30 seconds */
    PURGES_AT_ONCE = 64,
    PURGES_MAX = 1 << 16, /* in one request; the further ones get INVALID_REQUEST */
    HIGH_WATERMARK = -1,
};

/* One partition of the request. */
struct purge {
    struct list node;
    struct purges *all;
    uint32_t stream;
    uint64_t offset;        /* UINT64_MAX: all records */
    struct kafka_link link; /* that is being asked */
    Weir__DeleteRecords message;
    struct routed_call call;
    struct kafka_delete_records_partition_result *result;
};

struct purges {
    struct kafka_request *request;
    struct list waiting;
    uint32_t count, running;
    uint64_t deadline_ms;
    bool is_starting;
};

static enum kafka_error purge_error(enum status status)
{
    switch ((int)status) {
    case STATUS_INVALID:
        return KAFKA_OFFSET_OUT_OF_RANGE;
    case STATUS_UNSUPPORTED:
    case STATUS_NOT_FOUND:
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    case STATUS_VALIDATION:
        return KAFKA_POLICY_VIOLATION;
    case STATUS_NOT_LEADER:
    case STATUS_STALE:
    case STATUS_CLOSING:
    case STATUS_CANCELLED:
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    case STATUS_TIMEOUT:
    case STATUS_UNCERTAIN:
    case STATUS_UNAVAILABLE:
    case STATUS_NO_QUORUM:
    case STATUS_BUSY:
        return KAFKA_REQUEST_TIMED_OUT;
    default:
        return KAFKA_STORAGE_ERROR;
    }
}

static void start_purges(struct purges *all);
static void on_link_purged(struct routed_call *call, const struct leader_reply *reply);

static void end_purge(struct purge *p, enum kafka_error error)
{
    p->result->error_code = (int16_t)error;
    p->result->low_watermark = error == KAFKA_NONE ? p->result->low_watermark : -1;
    p->all->running--;
    start_purges(p->all);
}

static void purge_link(struct purge *p)
{
    struct kafka_request *r = p->all->request;
    weir__delete_records__init(&p->message);
    p->message.shard = (uint64_t)p->stream << 32 | p->link.shard;
    p->message.all = p->offset >= p->link.end_offset;
    p->message.ordinal = p->message.all ? 0 : kafka_link_ordinal(&p->link, p->offset);
    p->call = (struct routed_call){.router = &r->kafka->router,
                                   .arena = &r->arena,
                                   .shard = p->message.shard,
                                   .method = RPC_DELETE_RECORDS,
                                   .deadline_ms = p->all->deadline_ms,
                                   .done = on_link_purged};
    routed_call_start(&p->call, &p->message.base, (struct bytes){0});
}

/* Goes on with the newest earlier link that still exists. */
static void purge_earlier_link(struct purge *p)
{
    const struct route_stream *stream =
        route_stream(p->all->request->kafka->broker->route, p->stream);
    const Weir__KafkaTopic *topic = route_topic(stream);
    const struct kafka_link done = p->link;
    if (topic == NULL || done.partition >= topic->n_shards ||
        done.index >= kafka_link_count(topic, done.partition)) {
        end_purge(p, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
        return;
    }
    for (uint32_t index = done.index; index-- > 0;) {
        p->link = kafka_link_at(topic, done.partition, index);
        if (route_link_shard(stream, &p->link) != NULL) {
            purge_link(p);
            return;
        }
    }
    end_purge(p, KAFKA_NONE);
}

static void on_link_purged(struct routed_call *call, const struct leader_reply *reply)
{
    struct purge *p = CONTAINER_OF(call, struct purge, call);
    const Weir__RecordsDeleted *deleted =
        reply->status == STATUS_OK
            ? leader_reply_unpack(reply, &weir__records_deleted__descriptor, call->arena)
            : NULL;
    if (deleted == NULL) {
        end_purge(p, purge_error(reply->status));
        return;
    }
    if (deleted->first > 0 || p->offset >= p->link.first_offset) {
        int64_t first = (int64_t)kafka_link_offset(&p->link, deleted->first);
        p->result->low_watermark =
            first > p->result->low_watermark ? first : p->result->low_watermark;
    }
    purge_earlier_link(p);
}

/* A purge may end before purge_link() returns, which calls this again. */
static void start_purges(struct purges *all)
{
    if (all->is_starting) {
        return;
    }
    all->is_starting = true;
    while (all->running < PURGES_AT_ONCE && !list_empty(&all->waiting)) {
        all->running++;
        purge_link(CONTAINER_OF(list_pop(&all->waiting), struct purge, node));
    }
    all->is_starting = false;
    if (all->running == 0) {
        kafka_respond(all->request);
    }
}

static enum kafka_error add_purge(struct purges *all, const struct route_stream *stream,
                                  const struct kafka_delete_records_partition *asked,
                                  struct kafka_delete_records_partition_result *result)
{
    struct kafka_request *r = all->request;
    if (route_partition(stream, asked->partition_index) == NULL) {
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    }
    if (asked->offset < HIGH_WATERMARK) {
        return KAFKA_OFFSET_OUT_OF_RANGE;
    }
    struct purge *p = all->count++ < PURGES_MAX ? arena_take(&r->arena, sizeof(*p)) : NULL;
    if (p == NULL) {
        return KAFKA_INVALID_REQUEST;
    }
    *p = (struct purge){.all = all,
                        .stream = stream->id,
                        .offset = (uint64_t)asked->offset,
                        .link =
                            kafka_last_link(route_topic(stream), (uint32_t)asked->partition_index),
                        .result = result};
    list_push(&all->waiting, &p->node);
    return KAFKA_NONE;
}

void serve_delete_records(struct kafka_request *r)
{
    const struct kafka_delete_records_request *in = &r->in.delete_records;
    struct kafka_delete_records_response *out = &r->out.delete_records;
    struct purges *all = arena_take(&r->arena, sizeof(*all));
    if (all == NULL) {
        kafka_respond(r); /* it closes the connection */
        return;
    }
    uint64_t wait_ms = in->timeout_ms < PURGE_MS_MIN ? PURGE_MS_MIN : (uint64_t)in->timeout_ms;
    *all = (struct purges){.request = r,
                           .deadline_ms = kafka_now_ms(r->kafka) + min_u64(wait_ms, PURGE_MS_MAX)};
    list_init(&all->waiting);
    KAFKA_LIST(&r->arena, out->topics, delete_records_topic_result, in->topics.count);
    for (uint32_t t = 0; t < out->topics.count; t++) {
        const struct kafka_delete_records_topic *asked = &in->topics.at[t];
        struct kafka_delete_records_topic_result *topic = &out->topics.at[t];
        const struct route_stream *stream;
        enum kafka_error denial = kafka_authorize_topic(
            r, ACCESS_kinesis_DecreaseStreamRetentionPeriod, bytes_of_string(asked->name), &stream);
        topic->name = asked->name;
        KAFKA_LIST(&r->arena, topic->partitions, delete_records_partition_result,
                   asked->partitions.count);
        for (uint32_t i = 0; i < topic->partitions.count; i++) {
            struct kafka_delete_records_partition_result *result = &topic->partitions.at[i];
            enum kafka_error error = denial != KAFKA_NONE
                                         ? denial
                                         : add_purge(all, stream, &asked->partitions.at[i], result);
            result->partition_index = asked->partitions.at[i].partition_index;
            result->error_code = (int16_t)error;
            result->low_watermark = error == KAFKA_NONE ? 0 : -1;
        }
    }
    start_purges(all);
}
