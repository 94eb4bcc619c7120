/* ListOffsets and OffsetForLeaderEpoch: one LOCATE for each partition, at this broker. Those for
 * another loop leave together, at the end of the turn. */
#include "base/idmap.h"
#include "broker/kafka/fetch/private.h"
#include "proto/route/kafka.h"
#include "proto/schema/locate.pb-c.h"

enum {
    PATIENCE_MS = 25 * 1000, /* clients wait for 30 seconds */
    LATEST = -1,
    EARLIEST = -2,
    MAX_TIMESTAMP = -3,
    MAX_TIMESTAMP_VERSION = 7,
};

struct job {
    struct kafka_request *request;
    struct idmap questions; /* by shard */
    uint32_t awaited;
};

struct question {
    struct idmap_node node;
    struct job *job;
    Weir__Locate message;
    struct routed_call call;
    int16_t *error_code;
    void *result; /* the partition's, in the response */
    void (*answer)(const struct question *question, const Weir__Location *location);
};

static void count_answer(struct job *job)
{
    if (--job->awaited == 0) {
        idmap_clear(&job->questions);
        kafka_respond(job->request);
    }
}

static void on_located(struct routed_call *call, const struct leader_reply *reply)
{
    struct question *q = CONTAINER_OF(call, struct question, call);
    const Weir__Location *location =
        reply->status == STATUS_OK
            ? leader_reply_unpack(reply, &weir__location__descriptor, call->arena)
            : NULL;
    *q->error_code = (int16_t)kafka_read_error(reply->status);
    if (location != NULL) {
        q->answer(q, location);
    }
    count_answer(q->job);
}

/* NULL: the partition has its error. As in Kafka, one that is named twice has it in both places. */
static struct question *question_new(struct job *job, enum kafka_error error,
                                     const struct route_stream *stream, int32_t partition,
                                     int16_t *error_code)
{
    const struct route_shard *row = error == KAFKA_NONE ? route_partition(stream, partition) : NULL;
    if (row == NULL) {
        *error_code = (int16_t)(error != KAFKA_NONE ? error : KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
        return NULL;
    }
    struct question *q = (struct question *)idmap_find(&job->questions, row->shard);
    if (q != NULL) {
        *q->error_code = KAFKA_INVALID_REQUEST;
    }
    if (q != NULL || job->questions.count >= FETCH_PARTITIONS_MAX) {
        *error_code = KAFKA_INVALID_REQUEST;
        return NULL;
    }
    q = arena_take(&job->request->arena, sizeof(*q));
    if (q != NULL) {
        *q = (struct question){.node.key = row->shard,
                               .job = job,
                               .message = WEIR__LOCATE__INIT,
                               .error_code = error_code};
        q->message.shard = row->shard;
        idmap_insert(&job->questions, &q->node);
    }
    return q;
}

static void expect_epoch(struct question *q, int32_t epoch)
{
    q->message.checks_epoch = epoch != -1;
    q->message.epoch = epoch;
}

static void ask_all(struct job *job)
{
    struct kafka_request *r = job->request;
    job->awaited = 1;
    IDMAP_FOR_EACH (node, &job->questions) {
        struct question *q = (struct question *)node;
        if (*q->error_code == KAFKA_NONE) {
            job->awaited++;
            q->call = (struct routed_call){.router = &r->kafka->router,
                                           .arena = &r->arena,
                                           .shard = q->message.shard,
                                           .broker = r->kafka->broker->broker,
                                           .method = RPC_LOCATE,
                                           .deadline_ms = kafka_now_ms(r->kafka) + PATIENCE_MS,
                                           .done = on_located};
            routed_call_start(&q->call, &q->message.base, (struct bytes){0});
        }
    }
    count_answer(job);
}

/* NULL: the request has been responded to. */
static struct job *job_new(struct kafka_request *r)
{
    struct job *job = arena_take(&r->arena, sizeof(*job));
    if (job == NULL) {
        kafka_respond(r); /* it closes the connection */
    } else {
        job->request = r;
    }
    return job;
}

static enum kafka_error find_topic(struct kafka_request *r, const char *name,
                                   const struct route_stream **out)
{
    const struct bytes topic = bytes_of_string(name);
    return kafka_authorize_topic(
        r, kafka_rule_for_offsets(r, ACCESS_kinesis_GetShardIterator, topic), topic, out);
}

/* ---- ListOffsets ---- */

static void answer_offset(const struct question *q, const Weir__Location *location)
{
    struct kafka_list_offsets_partition_result *out = q->result;
    bool is_bound =
        q->message.by == WEIR__LOCATE__BY__FIRST || q->message.by == WEIR__LOCATE__BY__NEXT;
    if (is_bound || location->found) {
        out->offset = (int64_t)location->ordinal;
        out->leader_epoch = (int32_t)location->epoch;
        out->timestamp = is_bound ? -1 : location->created_ms;
    }
}

static void ask_for_time(struct question *q, int64_t timestamp, int16_t version)
{
    q->message.by = timestamp == LATEST          ? WEIR__LOCATE__BY__NEXT
                    : timestamp == EARLIEST      ? WEIR__LOCATE__BY__FIRST
                    : timestamp == MAX_TIMESTAMP ? WEIR__LOCATE__BY__CREATED_MAX
                                                 : WEIR__LOCATE__BY__CREATED;
    q->message.value = timestamp < 0 ? 0 : (uint64_t)timestamp;
    if (timestamp < (version >= MAX_TIMESTAMP_VERSION ? MAX_TIMESTAMP : EARLIEST)) {
        *q->error_code = KAFKA_UNSUPPORTED_VERSION;
    }
}

void kafka_serve_list_offsets(struct kafka_request *r)
{
    const struct kafka_list_offsets_request *in = &r->in.list_offsets;
    struct kafka_list_offsets_response *out = &r->out.list_offsets;
    struct job *job = job_new(r);
    if (job == NULL) {
        return;
    }
    KAFKA_LIST(&r->arena, out->topics, list_offsets_topic_result, in->topics.count);
    for (uint32_t t = 0; t < out->topics.count; t++) {
        const struct kafka_list_offsets_topic *asked = &in->topics.at[t];
        struct kafka_list_offsets_topic_result *topic = &out->topics.at[t];
        const struct route_stream *stream;
        enum kafka_error error = find_topic(r, asked->name, &stream);
        topic->name = asked->name;
        KAFKA_LIST(&r->arena, topic->partitions, list_offsets_partition_result,
                   asked->partitions.count);
        for (uint32_t i = 0; i < topic->partitions.count; i++) {
            const struct kafka_list_offsets_partition *one = &asked->partitions.at[i];
            struct kafka_list_offsets_partition_result *result = &topic->partitions.at[i];
            result->partition_index = one->partition_index;
            struct question *q =
                question_new(job, error, stream, one->partition_index, &result->error_code);
            if (q != NULL) {
                q->result = result;
                q->answer = answer_offset;
                expect_epoch(q, one->current_leader_epoch);
                ask_for_time(q, one->timestamp, r->header.version);
            }
        }
    }
    ask_all(job);
}

/* ---- OffsetForLeaderEpoch ---- */

static void answer_epoch_end(const struct question *q, const Weir__Location *location)
{
    struct kafka_epoch_partition_result *out = q->result;
    if (location->found) {
        out->leader_epoch = (int32_t)location->epoch;
        out->end_offset = (int64_t)location->ordinal;
    }
}

void kafka_serve_epoch_ends(struct kafka_request *r)
{
    const struct kafka_offset_for_leader_epoch_request *in = &r->in.offset_for_leader_epoch;
    struct kafka_offset_for_leader_epoch_response *out = &r->out.offset_for_leader_epoch;
    struct job *job = job_new(r);
    if (job == NULL) {
        return;
    }
    KAFKA_LIST(&r->arena, out->topics, epoch_topic_result, in->topics.count);
    for (uint32_t t = 0; t < out->topics.count; t++) {
        const struct kafka_epoch_topic *asked = &in->topics.at[t];
        struct kafka_epoch_topic_result *topic = &out->topics.at[t];
        const struct route_stream *stream;
        enum kafka_error error = find_topic(r, asked->topic, &stream);
        topic->topic = asked->topic;
        KAFKA_LIST(&r->arena, topic->partitions, epoch_partition_result, asked->partitions.count);
        for (uint32_t i = 0; i < topic->partitions.count; i++) {
            const struct kafka_epoch_partition *one = &asked->partitions.at[i];
            struct kafka_epoch_partition_result *result = &topic->partitions.at[i];
            result->partition = one->partition;
            struct question *q =
                question_new(job, error, stream, one->partition, &result->error_code);
            if (q != NULL) {
                q->result = result;
                q->answer = answer_epoch_end;
                expect_epoch(q, one->current_leader_epoch);
                q->message.by = WEIR__LOCATE__BY__EPOCH_END;
                q->message.value =
                    (uint64_t)one->leader_epoch; /* a negative one is in the future */
            }
        }
    }
    ask_all(job);
}
