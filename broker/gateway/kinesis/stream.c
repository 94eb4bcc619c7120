/* Which stream, shard or consumer a request is about, and how answers name them. */
#include <stdio.h>
#include <string.h>

#include "base/minmax.h"
#include "base/shard_metrics.h"
#include "base/stream_name.h"
#include "broker/gateway/dev.h"
#include "broker/gateway/kinesis/internal.h"
#include "broker/gateway/messaging.h"
#include "proto/route/search.h"
#include "proto/schema/stream_expiry.h"

/* ---- names ---- */

void shard_id_text(uint32_t number, char out[SHARD_ID_BYTES])
{
    static const char zero[] = "shardId-000000000000";
    memcpy(out, zero, sizeof(zero));
    for (size_t at = strlen(zero); number > 0; number /= 10) {
        out[--at] = (char)('0' + number % 10);
    }
}

bool shard_id_parse(struct bytes text, uint32_t *out)
{
    static const char prefix[] = "shardId-";
    size_t skip = sizeof(prefix) - 1;
    if (text.size <= skip || text.size > skip + 12 || memcmp(text.data, prefix, skip) != 0) {
        return false;
    }
    uint64_t number = 0;
    for (size_t i = skip; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9') {
            return false;
        }
        number = number * 10 + (uint64_t)(text.data[i] - '0');
    }
    *out = number > UINT32_MAX ? UINT32_MAX : (uint32_t)number;
    return true;
}

void stream_id_text(const char *stored, char out[STREAM_ID_BYTES])
{
    const char *dash = strchr(stored, '-');
    int before = dash == NULL ? STREAM_ID_BYTES : (int)(dash - stored);
    (void)snprintf(out, STREAM_ID_BYTES, "%.*s%s", before, stored, dash == NULL ? "" : dash + 1);
}

const char *stream_state_text(Weir__StreamState state)
{
    switch ((int)state) {
    case WEIR__STREAM_STATE__STREAM_CREATING:
        return "CREATING";
    case WEIR__STREAM_STATE__STREAM_DELETING:
        return "DELETING";
    case WEIR__STREAM_STATE__STREAM_UPDATING:
        return "UPDATING";
    default:
        return "ACTIVE";
    }
}

/* Up to the next `end` character, which is dropped; all of it when there is none. */
static struct bytes cut(struct bytes *text, char end)
{
    const uint8_t *at = text->size == 0 ? NULL : memchr(text->data, end, text->size);
    size_t size = at == NULL ? text->size : (size_t)(at - text->data);
    struct bytes part = bytes_of(text->data, size);
    *text = at == NULL ? bytes_of_string("") : bytes_of(at + 1, text->size - size - 1);
    return part;
}

bool arn_parse(struct bytes text, struct arn *out)
{
    struct arn arn = {0};
    struct bytes parts[5];
    for (int i = 0; i < 5; i++) {
        parts[i] = cut(&text, ':');
    }
    arn.account = parts[4];
    struct bytes kind = cut(&text, '/');
    if (!bytes_equal(kind, bytes_of_string("stream"))) {
        return false;
    }
    arn.stream = cut(&text, '/');
    if (text.size > 0) {
        kind = cut(&text, '/');
        arn.consumer = cut(&text, ':');
        if (!bytes_equal(kind, bytes_of_string("consumer")) || text.size == 0 || text.size > 18) {
            return false;
        }
        for (size_t i = 0; i < text.size; i++) {
            if (text.data[i] < '0' || text.data[i] > '9') {
                return false;
            }
            arn.consumer_created_s = arn.consumer_created_s * 10 + (uint64_t)(text.data[i] - '0');
        }
    }
    if (arn.stream.size == 0 || arn.stream.size > STREAM_NAME_MAX) {
        return false;
    }
    *out = arn;
    return true;
}

const char *stream_arn(struct gateway_request *r, const struct route_stream *stream)
{
    return gateway_arn(r, ARN_STREAM, stream->name);
}

const char *consumer_arn(struct gateway_request *r, const char *stream,
                         const Weir__Consumer *consumer)
{
    char *arn = arena_take(&r->arena, ARN_BYTES);
    return arn == NULL ? ""
                       : arn_of_consumer(gateway_scope(r), stream, consumer->name,
                                         consumer->created_s, arn);
}

/* ---- permissions ---- */

static enum access_role role_of_stream(const struct gateway_request *r)
{
    return r->operation == API_CreateQueue ? ACCESS_SOURCE : ACCESS_OWN;
}

bool request_is_denied(struct gateway_request *r, const struct route_stream *stream,
                       const Weir__Consumer *consumer)
{
    enum api_resource of = api_operations[r->operation].resource;
    struct access_resource resource = access_stream(stream->name, stream->attributes);
    if (consumer == NULL && of == API_RESOURCE_CONSUMER) {
        return false; /* its consumer is looked up next */
    }
    if (consumer != NULL && (of == API_RESOURCE_CONSUMER || of == API_RESOURCE_EITHER)) {
        resource.kind = ARN_CONSUMER;
        resource.consumer = consumer;
    }
    return !gateway_authorize(r, role_of_stream(r), resource);
}

bool request_is_denied_missing(struct gateway_request *r, const struct route_stream *stream,
                               const char *arn)
{
    struct access_resource resource =
        stream == NULL ? access_stream("", NULL) : access_stream(stream->name, stream->attributes);
    resource.kind = access_kind(r->rule) == ARN_CONSUMER ? ARN_CONSUMER : ARN_STREAM;
    resource.arn = arn;
    return !gateway_authorize(r, role_of_stream(r), resource);
}

/* ---- refusals ---- */

void refuse_not_found(struct gateway_request *r, struct bytes stream)
{
    gateway_reject(r, TEXT_STREAM_NOT_FOUND, PRINT_BYTES(stream), gateway_account(r->gateway));
}

void refuse_throttled(struct gateway_request *r, uint64_t shard, const char *stream)
{
    char id[SHARD_ID_BYTES];
    shard_id_text((uint32_t)shard, id);
    gateway_reject(r, TEXT_THROTTLED, id, PRINT_BYTES(bytes_of_string(stream)),
                   gateway_account(r->gateway));
}

void refuse_not_active(struct gateway_request *r, const struct route_stream *stream)
{
    struct bytes name = bytes_of_string(stream->name);
    if (!request_refresh(r, name)) {
        gateway_reject(r, TEXT_STREAM_NOT_ACTIVE, PRINT_BYTES(name), gateway_account(r->gateway),
                       stream_state_text(stream->state));
    }
}

/* ---- streams ---- */

static const struct route_stream *by_name(const struct gateway_request *r, struct bytes name)
{
    char text[STREAM_NAME_MAX + 1];
    if (name.size > STREAM_NAME_MAX) {
        return NULL;
    }
    memcpy(text, name.data, name.size);
    text[name.size] = '\0';
    return stream_is_hidden(text) ? NULL : route_stream_by_name(r->options->route, text);
}

/* By either form of the id; NULL as from find(). */
static const struct route_stream *by_id(struct gateway_request *r, struct bytes id)
{
    const struct route_stream *s = route_stream_by_api_id(r->options->route, id);
    if (s == NULL && !request_refresh_all(r)) {
        refuse_not_found(r, id);
    }
    return s;
}

/* Looks it up, after asking the controllers when it is not in the image. NULL: answered, or it goes
 * on later. */
static const struct route_stream *find(struct gateway_request *r, struct bytes name)
{
    const struct route_stream *s = by_name(r, name);
    if (s != NULL) {
        return s;
    }
    const char *arn = gateway_arn(r, ARN_STREAM, messaging_text(r, name));
    if (!request_is_denied_missing(r, NULL, arn) && !request_refresh(r, name)) {
        refuse_not_found(r, name);
    }
    return NULL;
}

/* An ARN of our account. False: answered. */
static bool parse_own(struct gateway_request *r, struct bytes text, struct arn *out)
{
    if (!arn_parse(text, out)) {
        gateway_reject(r, EXCEPTION_INVALID_ARGUMENT,
                       "%.*s is not the ARN of a stream or consumer.", PRINT_BYTES(text));
        return false;
    }
    if (!gateway_is_owner(r, out->account)) {
        gateway_reject(r, EXCEPTION_RESOURCE_NOT_FOUND, "Stream %.*s under account %.*s not found.",
                       PRINT_BYTES(out->stream), PRINT_BYTES(out->account));
        return false;
    }
    return true;
}

const struct route_stream *request_stream(struct gateway_request *r)
{
    struct bytes name = value_bytes(r->input, "StreamName");
    struct bytes arn_text = value_bytes(r->input, "StreamARN");
    if (arn_text.size > 0) {
        struct arn arn;
        if (!parse_own(r, arn_text, &arn)) {
            return NULL;
        }
        if (arn.consumer.size > 0) {
            gateway_reject(r, EXCEPTION_INVALID_ARGUMENT,
                           "StreamARN %.*s is the ARN of a consumer.", PRINT_BYTES(arn_text));
            return NULL;
        }
        if (name.size > 0 && !bytes_equal(name, arn.stream)) {
            gateway_reject(r, TEXT_NAME_AND_ARN, PRINT_BYTES(name), PRINT_BYTES(arn.stream));
            return NULL;
        }
        name = arn.stream;
    }
    struct bytes id = value_bytes(r->input, "StreamId");
    if (name.size == 0 && id.size == 0) {
        gateway_reject(r, EXCEPTION_INVALID_ARGUMENT,
                       "Either StreamName or StreamARN should be provided.");
        return NULL;
    }
    const struct route_stream *s = name.size > 0 ? find(r, name) : by_id(r, id);
    return s == NULL || request_is_denied(r, s, NULL) ? NULL : s;
}

const struct route_stream *request_active_stream(struct gateway_request *r)
{
    const struct route_stream *s = request_stream(r);
    if (s == NULL || s->state == WEIR__STREAM_STATE__STREAM_ACTIVE ||
        s->state == WEIR__STREAM_STATE__STREAM_UPDATING) {
        return s;
    }
    refuse_not_active(r, s);
    return NULL;
}

const struct route_stream *request_data_stream(struct gateway_request *r)
{
    const struct route_stream *s = request_stream(r);
    if (s == NULL || s->state == WEIR__STREAM_STATE__STREAM_ACTIVE ||
        s->state == WEIR__STREAM_STATE__STREAM_UPDATING) {
        return s;
    }
    struct bytes name = bytes_of_string(s->name);
    if (s->state == WEIR__STREAM_STATE__STREAM_DELETING || !request_refresh(r, name)) {
        refuse_not_found(r, name);
    }
    return NULL;
}

/* ---- consumers ---- */

const Weir__Consumer *stream_consumer(const struct route_stream *stream, struct bytes name)
{
    const Weir__StreamAttributes *a = stream->attributes;
    for (size_t i = 0; i < a->n_consumers; i++) {
        if (bytes_equal(name, bytes_of_string(a->consumers[i]->name))) {
            return a->consumers[i];
        }
    }
    return NULL;
}

const struct route_stream *request_resource(struct gateway_request *r, struct bytes arn_text,
                                            const Weir__Consumer **out_consumer)
{
    struct arn arn;
    if (!parse_own(r, arn_text, &arn)) {
        return NULL;
    }
    const struct route_stream *s = find(r, arn.stream);
    if (s == NULL || arn.consumer.size == 0) {
        *out_consumer = NULL;
        return s == NULL || request_is_denied(r, s, NULL) ? NULL : s;
    }
    const Weir__Consumer *c = stream_consumer(s, arn.consumer);
    if (c == NULL || c->created_s != arn.consumer_created_s) {
        const char *named = (const char *)arena_copy(&r->arena, arn_text).data;
        if (!request_is_denied_missing(r, s, named) && !request_refresh(r, arn.stream)) {
            gateway_reject(r, EXCEPTION_RESOURCE_NOT_FOUND, "Consumer %.*s not found.",
                           PRINT_BYTES(arn_text));
        }
        return NULL;
    }
    *out_consumer = c;
    return request_is_denied(r, s, c) ? NULL : s;
}

/* ---- shards ---- */

static const struct route_shard *shard_at(const struct route_stream *stream, uint32_t number)
{
    const struct route_shard *s = number < stream->shard_count ? &stream->shards[number] : NULL;
    return s == NULL || s->shard == 0 || s->waiting || s->phase == WEIR__SHARD_PHASE__SHARD_DELETED
               ? NULL
               : s;
}

const struct route_shard *request_shard(struct gateway_request *r,
                                        const struct route_stream *stream, struct bytes name)
{
    uint32_t number = 0;
    struct bytes of = bytes_of_string(stream->name);
    if (!shard_id_parse(name, &number)) {
        gateway_reject(r, TEXT_SHARD_NOT_PARSED, PRINT_BYTES(name), PRINT_BYTES(of),
                       gateway_account(r->gateway));
        return NULL;
    }
    const struct route_shard *s = shard_at(stream, number);
    if (s == NULL && !request_refresh(r, of)) {
        char id[SHARD_ID_BYTES];
        shard_id_text(number, id);
        if (r->operation == API_SplitShard || r->operation == API_MergeShards) {
            gateway_reject(r, TEXT_SHARD_NOT_PARSED, PRINT_BYTES(bytes_of_string(id)),
                           PRINT_BYTES(of), gateway_account(r->gateway));
        } else {
            gateway_reject(r, TEXT_SHARD_NOT_FOUND, id, PRINT_BYTES(of),
                           gateway_account(r->gateway));
        }
    }
    return s;
}

uint32_t open_shards(const struct route_stream *stream)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        count += stream->shards[i].shard != 0 && stream->shards[i].open;
    }
    return count;
}

void add_hash_range(struct gateway_request *r, struct value *to, const struct hash_range *range)
{
    char first[HASH_KEY_DECIMAL_BYTES], last[HASH_KEY_DECIMAL_BYTES];
    hash_key_to_decimal(range->first, first);
    hash_key_to_decimal(range->last, last);
    struct value *v = value_add_struct(&r->arena, to, "HashKeyRange");
    value_add_text(&r->arena, v, "StartingHashKey", first);
    value_add_text(&r->arena, v, "EndingHashKey", last);
}

void add_shard(struct gateway_request *r, struct value *list, const struct route_shard *shard)
{
    struct arena *arena = &r->arena;
    uint32_t number = (uint32_t)shard->shard;
    char id[SHARD_ID_BYTES], sequence[SEQNUM_DECIMAL_BYTES];
    struct value *v = value_add_struct(arena, list, NULL);
    shard_id_text(number, id);
    value_add_text(arena, v, "ShardId", id);
    static const char *const names[] = {"ParentShardId", "AdjacentParentShardId"};
    for (uint32_t i = 0; i < shard->parent_count && i < 2; i++) {
        shard_id_text(shard->parents[i], id);
        value_add_text(arena, v, names[i], id);
    }
    add_hash_range(r, v, &shard->range);
    struct value *range = value_add_struct(arena, v, "SequenceNumberRange");
    const struct seqnum first = {
        .created_s = shard->created_s, .shard_number = number, .record_s = shard->created_s};
    seqnum_to_decimal(&first, sequence);
    value_add_text(arena, range, "StartingSequenceNumber", sequence);
    if (shard->phase == WEIR__SHARD_PHASE__SHARD_SEALED) {
        const struct seqnum last =
            seqnum_closing(shard->created_s, number, shard->closed_ms / 1000);
        seqnum_to_decimal(&last, sequence);
        value_add_text(arena, range, "EndingSequenceNumber", sequence);
    }
}

bool add_children(struct gateway_request *r, struct value *to, uint64_t closed_shard)
{
    const struct route_stream *stream =
        route_stream(r->options->route, (uint32_t)(closed_shard >> 32));
    const struct route_shard *shard = route_shard(r->options->route, closed_shard);
    uint32_t parent = (uint32_t)closed_shard;
    if (stream == NULL || shard == NULL || shard->phase != WEIR__SHARD_PHASE__SHARD_SEALED ||
        route_next_child(stream, parent, NULL) == NULL) {
        return false;
    }
    struct value *list = value_add_list(&r->arena, to, "ChildShards");
    for (const struct route_shard *child = route_next_child(stream, parent, NULL); child != NULL;
         child = route_next_child(stream, parent, child)) {
        struct value *v = value_add_struct(&r->arena, list, NULL);
        char id[SHARD_ID_BYTES];
        shard_id_text((uint32_t)child->shard, id);
        value_add_text(&r->arena, v, "ShardId", id);
        struct value *parents = value_add_list(&r->arena, v, "ParentShards");
        for (uint32_t i = 0; i < child->parent_count; i++) {
            shard_id_text(child->parents[i], id);
            value_add_text(&r->arena, parents, NULL, id);
        }
        add_hash_range(r, v, &child->range);
    }
    return true;
}

static uint64_t hours_ago_ms(const struct gateway_request *r, uint32_t hours)
{
    uint64_t kept_ms = (uint64_t)hours * 3600 * 1000, now_ms = gateway_wall_ms(r->gateway);
    return now_ms > kept_ms ? now_ms - kept_ms : 0;
}

uint64_t oldest_kept_ms(const struct gateway_request *r, const struct route_stream *stream)
{
    uint64_t expired_ms = stream_expired_ms(stream->attributes, gateway_wall_ms(r->gateway));
    return max_u64(expired_ms, hours_ago_ms(r, stream->retention_hours));
}

/* ---- what all descriptions of a stream have ---- */

void add_monitoring(struct gateway_request *r, struct value *to, const char *name, uint32_t bits)
{
    struct value *list = value_add_list(&r->arena, to, name);
    for (uint32_t i = 0; i < SHARD_METRICS; i++) {
        if ((bits & 1U << i) != 0) {
            value_add_text(&r->arena, list, NULL, shard_metric_names[i]);
        }
    }
}

void add_mode(struct gateway_request *r, struct value *to, const struct route_stream *stream)
{
    struct value *mode = value_add_struct(&r->arena, to, "StreamModeDetails");
    value_add_text(&r->arena, mode, "StreamMode",
                   stream->attributes->mode == WEIR__STREAM_MODE__STREAM_ON_DEMAND ? "ON_DEMAND"
                                                                                   : "PROVISIONED");
}

/* With evenly spread keys, the widest shard is the first to throttle. */
void add_warm_throughput(struct gateway_request *r, struct value *to,
                         const struct route_stream *stream, uint32_t target_mibps)
{
    uint64_t current = stream == NULL ? 0 : target_mibps;
    for (uint32_t i = 0; stream != NULL && i < stream->shard_count; i++) {
        const struct route_shard *shard = &stream->shards[i];
        uint64_t rate = shard->open ? api_limits_of(r->options->api, shard->shard).write_bytes : 0;
        if (rate != 0) {
            current = min_u64(current, rate * hash_range_parts(shard->range) >> 20);
        }
    }
    struct value *warm = value_add_struct(&r->arena, to, "WarmThroughput");
    value_add_int(&r->arena, warm, "TargetMiBps", target_mibps);
    value_add_int(&r->arena, warm, "CurrentMiBps", (int64_t)current);
}

void add_common(struct gateway_request *r, struct value *to, const struct route_stream *stream)
{
    struct arena *arena = &r->arena;
    const Weir__StreamAttributes *a = stream->attributes;
    value_add_text(arena, to, "StreamName", stream->name);
    value_add_text(arena, to, "StreamARN", stream_arn(r, stream));
    value_add_text(arena, to, "StreamStatus", stream_state_text(stream->state));
    add_mode(r, to, stream);
    value_add_int(arena, to, "RetentionPeriodHours", stream->retention_hours);
    value_add_time(arena, to, "StreamCreationTimestamp", (int64_t)stream->created_ms);
    struct value *monitoring = value_add_list(arena, to, "EnhancedMonitoring");
    struct value *one = value_add_struct(arena, monitoring, NULL);
    add_monitoring(r, one, "ShardLevelMetrics", a->monitoring);
    value_add_text(arena, to, "EncryptionType", a->encrypted ? "KMS" : "NONE");
    if (a->encrypted) {
        value_add_text(arena, to, "KeyId", a->key_id);
    }
}
