/* What there is: streams, limits, settings. From the image, which this broker has in memory. */
#include <stdlib.h>
#include <string.h>

#include "base/audit_stream.h"
#include "base/rejected_stream.h"
#include "base/results_stream.h"
#include "base/stream_name.h"
#include "broker/gateway/kinesis/internal.h"
#include "broker/gateway/kinesis/queues.h"
#include "proto/route/search.h"
#include "proto/schema/cluster_limits.h"

enum {
    DESCRIBE_SHARDS_MAX = 100,
    LIST_STREAMS_MAX = 100,
    CHANNEL_LIMIT = 1000, /* as deliveries */
    LIMIT_SHOWN_MAX = 1000000,
    TOKEN_LIFE_MS = 300 * 1000,
    DAY_MS = 24 * 60 * 60 * 1000,
};

/* ---- DescribeStream ---- */

void handle_describe_stream(struct gateway_request *r)
{
    const struct route_stream *stream = request_stream(r);
    if (stream == NULL) {
        return;
    }
    struct bytes after = value_bytes(r->input, "ExclusiveStartShardId");
    uint32_t first = 0;
    if (after.size > 0) {
        if (!shard_id_parse(after, &first)) {
            gateway_reject(r, TEXT_SHARD_NOT_PARSED, PRINT_BYTES(after),
                           PRINT_BYTES(bytes_of_string(stream->name)), gateway_account(r->gateway));
            return;
        }
        first += first != UINT32_MAX;
    }
    int64_t limit = value_int(r->input, "Limit", DESCRIBE_SHARDS_MAX);
    limit = limit < DESCRIBE_SHARDS_MAX ? limit : DESCRIBE_SHARDS_MAX;
    struct value *output = value_new(&r->arena, VALUE_STRUCT);
    struct value *d = value_add_struct(&r->arena, output, "StreamDescription");
    add_common(r, d, stream);
    struct value *list = value_add_list(&r->arena, d, "Shards");
    bool more = false;
    if (stream->state == WEIR__STREAM_STATE__STREAM_ACTIVE ||
        stream->state == WEIR__STREAM_STATE__STREAM_UPDATING) {
        for (uint32_t i = first; i < stream->shard_count && !more; i++) {
            if (!shard_is_listed(r, stream, &stream->shards[i])) {
                continue;
            }
            more = limit == 0;
            if (!more) {
                add_shard(r, list, &stream->shards[i]);
                limit--;
            }
        }
    }
    value_add_bool(&r->arena, d, "HasMoreShards", more);
    answer(r, output);
}

static void answer_summary(struct gateway_request *r)
{
    const struct route_stream *stream = request_stream(r);
    if (stream == NULL) {
        return;
    }
    struct arena *arena = &r->arena;
    const Weir__StreamAttributes *a = stream->attributes;
    struct value *output = value_new(arena, VALUE_STRUCT);
    struct value *d = value_add_struct(arena, output, "StreamDescriptionSummary");
    add_common(r, d, stream);
    if (a->stream_id[0] != '\0') {
        char id[STREAM_ID_BYTES];
        stream_id_text(a->stream_id, id);
        value_add_text(arena, d, "StreamId", id);
    }
    value_add_int(arena, d, "OpenShardCount", open_shards(stream));
    value_add_int(arena, d, "ConsumerCount", (int64_t)a->n_consumers);
    value_add_int(arena, d, "ChannelCount", channel_count_of(kinesis_of(r), stream->name));
    value_add_int(arena, d, "QueueCount", queue_count_of(r, stream));
    if (a->warm_mibps > 0) {
        add_warm_throughput(r, d, stream, a->warm_mibps);
    }
    value_add_int(arena, d, "MaxRecordSizeInKiB",
                  a->max_record_kib == 0 ? 1024 : a->max_record_kib);
    /* The Kinesis Producer Library asks for it again and again until it is told. */
    value_add_text(arena, d, "RecordDistributionStrategy",
                   a->spread ? "AUTO" : "USER_PARTITION_KEY");
    answer(r, output);
}

void handle_describe_stream_summary(struct gateway_request *r)
{
    if (request_stream(r) != NULL) {
        channel_count_fetch(r, answer_summary);
    }
}

/* ---- ListStreams ---- */

/* A token goes before a name: paginators send what they were given with every page. False:
 * answered. */
static bool start_of_list(struct gateway_request *r, struct bytes *out_after)
{
    struct bytes token = value_bytes(r->input, "NextToken");
    *out_after = value_bytes(r->input, "ExclusiveStartStreamName");
    return token.size == 0 || request_token(r, "ListStreams", token, out_after);
}

void handle_list_streams(struct gateway_request *r)
{
    const struct route *route = r->options->route;
    struct bytes after;
    uint32_t shown = 0;
    if (!start_of_list(r, &after)) {
        return;
    }
    const struct access_caller caller = gateway_caller(r);
    int64_t limit = value_int(r->input, "Limit", LIST_STREAMS_MAX);
    limit = limit < LIST_STREAMS_MAX ? limit : LIST_STREAMS_MAX;
    const char *after_text = (const char *)arena_copy(&r->arena, after).data;
    struct value *output = value_new(&r->arena, VALUE_STRUCT);
    struct value *names = value_add_list(&r->arena, output, "StreamNames");
    struct value *summaries = value_add_list(&r->arena, output, "StreamSummaries");
    const struct route_stream *last = NULL;
    bool more = false;
    for (const struct route_stream *s =
             route_stream_after(route, after_text == NULL ? "" : after_text);
         s != NULL && !more; s = route_stream_after(route, s->name)) {
        if (stream_is_internal(s->name) || !access_shows_stream(&caller, s->name, s->attributes)) {
            continue;
        }
        more = shown == limit;
        if (!more) {
            value_add_text(&r->arena, names, NULL, s->name);
            struct value *v = value_add_struct(&r->arena, summaries, NULL);
            value_add_text(&r->arena, v, "StreamName", s->name);
            value_add_text(&r->arena, v, "StreamARN", stream_arn(r, s));
            value_add_text(&r->arena, v, "StreamStatus", stream_state_text(s->state));
            add_mode(r, v, s);
            value_add_time(&r->arena, v, "StreamCreationTimestamp", (int64_t)s->created_ms);
            last = s;
            shown++;
        }
    }
    value_add_bool(&r->arena, output, "HasMoreStreams", more);
    if (more && last != NULL && !add_token(r, output, "ListStreams", bytes_of_string(last->name))) {
        return;
    }
    answer(r, output);
}

/* ---- tokens ---- */

bool request_token(struct gateway_request *r, const char *purpose, struct bytes text,
                   struct bytes *out)
{
    const struct token_keys *keys = r->options->token_keys(r->options->context);
    uint8_t *payload = arena_take_bytes(&r->arena, TOKEN_PAYLOAD_MAX);
    size_t size = 0;
    enum status status = keys == NULL || payload == NULL ? STATUS_UNAVAILABLE : STATUS_OK;
    if (status == STATUS_OK) {
        status = token_open(keys, purpose, text, gateway_wall_ms(r->gateway), TOKEN_LIFE_MS,
                            payload, &size);
    }
    if (status == STATUS_EXPIRED) {
        gateway_reject(r, EXCEPTION_EXPIRED_NEXT_TOKEN, "The NextToken has expired.");
    } else if (status == STATUS_INVALID) {
        gateway_reject(r, EXCEPTION_INVALID_ARGUMENT, "Invalid NextToken.");
    } else if (status != STATUS_OK) {
        gateway_reject_status(r, status, NULL);
    } else {
        *out = bytes_of(payload, size);
    }
    return status == STATUS_OK;
}

bool add_token(struct gateway_request *r, struct value *to, const char *purpose,
               struct bytes payload)
{
    const struct token_keys *keys = r->options->token_keys(r->options->context);
    char *text = arena_take(&r->arena, TOKEN_TEXT_BYTES);
    enum status status =
        keys == NULL || text == NULL
            ? STATUS_UNAVAILABLE
            : token_seal(keys, purpose, gateway_wall_ms(r->gateway), payload, text);
    if (status != STATUS_OK) {
        gateway_reject_status(r, status, NULL);
        return false;
    }
    value_add_text(&r->arena, to, "NextToken", text);
    return true;
}

/* ---- the account ---- */

static int64_t limit_shown(uint32_t value)
{
    return value < LIMIT_SHOWN_MAX ? value : LIMIT_SHOWN_MAX;
}

static void answer_limits(struct gateway_request *r)
{
    const struct route *route = r->options->route;
    const Weir__ClusterSettings *settings = route_settings(route);
    int64_t shards = 0, on_demand = 0;
    for (uint32_t i = 0; i < route_stream_count(route); i++) {
        const struct route_stream *s = route_stream_at(route, i);
        if (s->state == WEIR__STREAM_STATE__STREAM_DELETING || stream_is_hidden(s->name) ||
            stream_is_of_results(s->name) || stream_is_of_rejected(s->name) ||
            stream_is_of_audit(s->name)) {
            continue;
        }
        on_demand += s->attributes->mode == WEIR__STREAM_MODE__STREAM_ON_DEMAND;
        shards += open_shards(s); /* the limit is for both modes */
    }
    struct value *output = value_new(&r->arena, VALUE_STRUCT);
    value_add_int(&r->arena, output, "ShardLimit",
                  limit_shown(cluster_limits(settings).shard_limit));
    value_add_int(&r->arena, output, "OpenShardCount", shards);
    value_add_int(&r->arena, output, "OnDemandStreamCount", on_demand);
    value_add_int(&r->arena, output, "OnDemandStreamCountLimit",
                  limit_shown(cluster_limits(settings).on_demand_stream_limit));
    value_add_int(&r->arena, output, "ChannelCount", channel_count_of(kinesis_of(r), NULL));
    value_add_int(&r->arena, output, "ChannelCountLimit", CHANNEL_LIMIT);
    answer(r, output);
}

void handle_describe_limits(struct gateway_request *r)
{
    channel_count_fetch(r, answer_limits);
}

void add_commitment(struct gateway_request *r, struct value *output)
{
    const Weir__ClusterSettings *settings = route_settings(r->options->route);
    struct value *v = value_add_struct(&r->arena, output, "MinimumThroughputBillingCommitment");
    bool off = settings->commitment == WEIR__COMMITMENT__COMMITMENT_DISABLED;
    value_add_text(&r->arena, v, "Status",
                   off ? "DISABLED"
                   : settings->commitment == WEIR__COMMITMENT__COMMITMENT_ENABLED
                       ? "ENABLED"
                       : "ENABLED_UNTIL_EARLIEST_ALLOWED_END");
    if (settings->commitment_started_ms != 0) {
        value_add_time(&r->arena, v, "StartedAt", (int64_t)settings->commitment_started_ms);
        if (!off) {
            value_add_time(&r->arena, v, "EarliestAllowedEndAt",
                           (int64_t)settings->commitment_started_ms + DAY_MS);
        }
    }
    if (settings->commitment_ended_ms != 0) {
        value_add_time(&r->arena, v, "EndedAt", (int64_t)settings->commitment_ended_ms);
    }
}

void handle_describe_account_settings(struct gateway_request *r)
{
    struct value *output = value_new(&r->arena, VALUE_STRUCT);
    add_commitment(r, output);
    answer(r, output);
}
