/* CreatePartitions: UpdateShardCount without its limit of twice the shards. */
#include "broker/kafka/topics/private.h"

static void prepare_growth(struct kafka_request *r, struct change *change,
                           const struct kafka_grown_topic *in)
{
    const struct route_stream *stream;
    if (!change_is_allowed(r, change,
                           kafka_authorize_topic(r, ACCESS_kinesis_UpdateShardCount,
                                                 bytes_of_string(in->name), &stream))) {
        return;
    }
    uint32_t count = route_partition_count(stream);
    if (in->count == (int64_t)count) {
        (void)change_report(r, change, KAFKA_INVALID_PARTITIONS, "Topic already has %u partitions.",
                            count);
    } else if (in->count < (int64_t)count) {
        (void)change_report(
            r, change, KAFKA_INVALID_PARTITIONS,
            "Topic currently has %u partitions, which is higher than the requested %d.", count,
            in->count);
    } else if (in->count > SHARDS_PER_STREAM_MAX) {
        (void)change_report(r, change, KAFKA_INVALID_PARTITIONS, "A topic has 1 to %d partitions.",
                            SHARDS_PER_STREAM_MAX);
    } else if (in->assignments.count > 0) {
        (void)change_report(r, change, KAFKA_INVALID_REPLICA_ASSIGNMENT,
                            "Weir places replicas itself: give only a number of partitions.");
    } else {
        struct growth *growth = &change->call.growth;
        weir__reshard__init(&growth->reshard);
        weir__reshard__count__init(&growth->count);
        growth->reshard.name = borrowed(in->name);
        growth->reshard.stream = stream->id;
        growth->reshard.limited = true;
        growth->reshard.by = borrowed(kafka_principal(r));
        growth->reshard.kind_case = WEIR__RESHARD__KIND_COUNT;
        growth->reshard.count = &growth->count;
        growth->count.shards = (uint32_t)in->count;
    }
}

/* A success means that the partitions take records. */
static void finish_growth(struct kafka_request *r)
{
    const struct changes *all = r->state;
    for (struct change *change = all->at; change < all->at + all->count; change++) {
        const struct route_stream *stream =
            change->after == NULL ? NULL : route_stream(r->kafka->broker->route, change->after->id);
        uint32_t count = route_partition_count(stream);
        if (change->after != NULL && count < change->call.growth.count.shards) {
            (void)change_report(
                r, change, KAFKA_REQUEST_TIMED_OUT,
                "The topic has %u partitions so far. See weirctl stream describe %s", count,
                change->name);
        }
    }
    kafka_respond(r);
}

void serve_create_partitions(struct kafka_request *r)
{
    const struct kafka_create_partitions_request *in = &r->in.create_partitions;
    struct kafka_create_partitions_response *out = &r->out.create_partitions;
    (void)KAFKA_LIST(&r->arena, out->results, grown_topic_result, in->topics.count);
    struct changes *all = changes_new(r, in->topics.count, in->timeout_ms);
    if (all == NULL) {
        return;
    }
    for (uint32_t i = 0; i < all->count; i++) {
        struct kafka_grown_topic_result *result = &out->results.at[i];
        result->name = in->topics.at[i].name;
        all->at[i] = (struct change){.name = result->name,
                                     .error_code = &result->error_code,
                                     .error_message = &result->error_message};
        prepare_growth(r, &all->at[i], &in->topics.at[i]);
    }
    changes_run(r, in->validate_only, finish_growth);
}
