/* Produce. Whatever its `acks`, a batch counts as stored when a majority has synced it. */
#include <stdlib.h>

#include "base/clock.h"
#include "base/minmax.h"
#include "broker/kafka/access/authorize.h"
#include "broker/kafka/produce/private.h"
#include "proto/route/kafka.h"

enum {
    VERSION_MIN = 3,     /* older ones have older batches; librdkafka wants them advertised */
    WAIT_MS_MAX = 60000, /* to be appended, whatever the request's timeout */
    /* For one request, during which its loop does nothing else. */
    DECOMPRESSED_BYTES_MAX = 256 * 1024 * 1024,
};

/* What a request's topics share while they are read. */
struct intake {
    struct kafka_request *r;
    struct pipeline *pipeline;
    struct production *production;
    uint64_t wall_ms, deadline_ms, decompressed;
};

/* `text` may be NULL. */
static void refuse(struct kafka_request *r, struct kafka_produce_partition_result *result,
                   enum kafka_error code, const char *text)
{
    result->error_code = (int16_t)code;
    result->base_offset = -1;
    if (text != NULL) {
        result->error_message = (const char *)arena_copy(&r->arena, bytes_of_string(text)).data;
    }
}

/* ---- results ---- */

static void on_batch_done(struct production *p, struct produce_batch *b)
{
    struct kafka_produce_response *out = &p->r->out.produce;
    enum status status = b->put.error.status;
    out->throttle_time_ms = (int32_t)max_u64((uint64_t)out->throttle_time_ms, b->put.throttle_ms);
    if (status == STATUS_UNKNOWN_PRODUCER &&
        refused_defers(pipeline_refused(pipeline_of(p->r->connection)), b->first_shard,
                       &b->put.header)) {
        refuse(p->r, b->result, KAFKA_NOT_ENOUGH_REPLICAS,
               "the producer's first batch was refused; send this one again");
        return;
    }
    /* Without it, Java's client would send the batch of an unknown producer again as it is. */
    if (status == STATUS_OK || status == STATUS_UNKNOWN_PRODUCER) {
        b->result->log_start_offset = (int64_t)b->put.first_ordinal;
    }
    if (status != STATUS_OK) {
        refuse(p->r, b->result, produce_error_of(status, p->r->header.version), b->put.error.text);
        return;
    }
    b->result->base_offset = (int64_t)b->put.ordinal;
    b->result->log_append_time_ms = b->put.has_created_ms ? -1 : (int64_t)b->put.append_ms;
}

/* With acks=0 that is all that tells the client to ask for metadata. */
static void disconnect_on_failure(struct kafka_request *r)
{
    const struct kafka_produce_response *out = &r->out.produce;
    for (uint32_t t = 0; t < out->responses.count; t++) {
        const struct kafka_produce_topic_result *topic = &out->responses.at[t];
        for (uint32_t i = 0; i < topic->partition_responses.count; i++) {
            const struct kafka_produce_partition_result *result = &topic->partition_responses.at[i];
            if (result->error_code != KAFKA_NONE) {
                kafka_disconnect(r->connection,
                                 "a Produce with acks=0 has failed with error %d: %s",
                                 result->error_code,
                                 result->error_message == NULL ? "no such topic or partition"
                                                               : result->error_message);
                return;
            }
        }
    }
    if (r->arena.failed) {
        kafka_disconnect(r->connection, "a Produce with acks=0 needs too much memory");
    }
}

static void on_production_done(struct production *p)
{
    struct kafka_request *r = p->r;
    if (r->out.produce.throttle_time_ms > 0) {
        kafka_pause(r->connection, (uint64_t)r->out.produce.throttle_time_ms);
    }
    if (r->in.produce.acks == 0) {
        disconnect_on_failure(r);
        kafka_respond_nothing(r);
    } else {
        kafka_respond(r);
    }
}

/* ---- a request ---- */

static void take_partition(struct intake *intake, const struct route_stream *stream,
                           const struct kafka_produce_partition *in,
                           struct kafka_produce_partition_result *result)
{
    struct kafka_request *r = intake->r;
    const struct route_shard *shard = route_partition(stream, in->index);
    if (shard == NULL) {
        refuse(r, result, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, NULL);
        return;
    }
    if (intake->decompressed > DECOMPRESSED_BYTES_MAX) {
        refuse(r, result, KAFKA_RECORD_LIST_TOO_LARGE,
               "the request's batches decompress to more than 256 MiB");
        return;
    }
    struct produce_batch *b = arena_take(&r->arena, sizeof(*b));
    if (b == NULL) {
        return; /* the connection will be closed */
    }
    const struct produce_rules rules = {route_topic(stream), r->header.version, intake->wall_ms};
    enum kafka_error code = produce_check(&producers_of(r->kafka)->coder, &rules, in->records,
                                          &intake->decompressed, &b->put, &b->put.error);
    struct refused_firsts *refused = pipeline_refused(intake->pipeline);
    b->first_shard =
        (uint64_t)stream->id << 32 | kafka_link_at(rules.topic, (uint32_t)in->index, 0).shard;
    if (code != KAFKA_NONE) {
        refused_note(refused, b->first_shard, in->records, code);
        refuse(r, result, code, b->put.error.text);
        return;
    }
    b->result = result;
    b->put.shard = shard->shard;
    b->put.link = kafka_last_link(rules.topic, (uint32_t)in->index);
    b->put.first_producer_id = refused_lets_begin(refused, b->first_shard, &b->put.header)
                                   ? UINT64_MAX
                                   : rules.topic->first_producer_id;
    b->put.deadline_ms = intake->deadline_ms;
    b->put.encrypt = stream->attributes->encrypted;
    b->put.is_unanswered = r->in.produce.acks == 0;
    if (pipeline_add(intake->pipeline, intake->production, b) != STATUS_OK) {
        refuse(r, result, KAFKA_UNKNOWN_SERVER_ERROR, status_text(STATUS_NO_MEMORY));
    }
}

/* What holds for all partitions of the topic. */
static enum kafka_error check_topic(struct kafka_request *r, const char *name,
                                    const struct route_stream **out, const char **out_text)
{
    const struct kafka_produce_request *in = &r->in.produce;
    if (r->header.version < VERSION_MIN) {
        *out_text = "versions 0 to 2 of Produce are not supported";
        return KAFKA_UNSUPPORTED_VERSION;
    }
    if (in->transactional_id != NULL && in->transactional_id[0] != '\0') {
        *out_text = "transactions are not supported: remove transactional.id";
        return KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    }
    enum kafka_error code =
        kafka_authorize_topic(r, ACCESS_kinesis_PutRecords, bytes_of_string(name), out);
    if (code != KAFKA_NONE) {
        *out_text = code == KAFKA_TOPIC_AUTHORIZATION_FAILED ? kafka_refusal(r) : NULL;
        return code;
    }
    if (in->acks < -1 || in->acks > 1) {
        *out_text = "acks must be -1, 0 or 1";
        return KAFKA_INVALID_REQUIRED_ACKS;
    }
    return KAFKA_NONE;
}

static void take_topic(struct intake *intake, const struct kafka_produce_topic *in,
                       struct kafka_produce_topic_result *out)
{
    struct kafka_request *r = intake->r;
    const struct route_stream *stream = NULL;
    const char *text = NULL;
    enum kafka_error code = check_topic(r, in->name, &stream, &text);
    out->name = in->name;
    KAFKA_LIST(&r->arena, out->partition_responses, produce_partition_result,
               in->partition_data.count);
    for (uint32_t i = 0; i < out->partition_responses.count && !r->arena.failed; i++) {
        struct kafka_produce_partition_result *result = &out->partition_responses.at[i];
        result->index = in->partition_data.at[i].index;
        if (code == KAFKA_NONE) {
            take_partition(intake, stream, &in->partition_data.at[i], result);
        } else {
            refuse(r, result, code, text);
        }
    }
}

static void on_connection_gone(struct kafka_request *r)
{
    pipeline_abandon(r->connection);
}

static void serve_produce(struct kafka_request *r)
{
    const struct kafka_produce_request *in = &r->in.produce;
    struct kafka_produce_response *out = &r->out.produce;
    uint64_t wait_ms = in->timeout_ms < 0 ? 0 : min_u64((uint64_t)in->timeout_ms, WAIT_MS_MAX);
    struct intake intake = {.r = r,
                            .pipeline = pipeline_of(r->connection),
                            .production = arena_take(&r->arena, sizeof(struct production)),
                            .wall_ms = clock_unix_ms(),
                            .deadline_ms = r->came_ms + wait_ms};
    if (intake.pipeline == NULL || intake.production == NULL) {
        kafka_disconnect(r->connection, "out of memory");
        kafka_respond_nothing(r);
        return;
    }
    *intake.production =
        (struct production){.r = r, .on_batch_done = on_batch_done, .on_done = on_production_done};
    r->on_gone = on_connection_gone;
    KAFKA_LIST(&r->arena, out->responses, produce_topic_result, in->topic_data.count);
    for (uint32_t i = 0; i < out->responses.count; i++) {
        take_topic(&intake, &in->topic_data.at[i], &out->responses.at[i]);
    }
    pipeline_send(intake.pipeline, intake.production);
}

/* ---- the part ---- */

static enum status open_producers(struct kafka *k, struct error *error)
{
    k->state[KAFKA_PART_PRODUCE] = calloc(1, sizeof(struct producers));
    return producers_of(k) == NULL ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                                   : STATUS_OK;
}

static void free_producers(struct kafka *k)
{
    if (producers_of(k) != NULL) {
        kafka_coder_release(&producers_of(k)->coder);
        free(producers_of(k));
    }
}

const struct kafka_part kafka_produce_part = {
    .handlers = {[KAFKA_API_PRODUCE] = {.handle = serve_produce, .is_pipelined = true},
                 [KAFKA_API_INIT_PRODUCER_ID] = {.handle = produce_serve_init_producer_id}},
    .open = open_producers,
    .free = free_producers,
    .free_connection = pipeline_free,
};
