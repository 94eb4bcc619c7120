/* Changes of streams and of the account: judged and made by the controllers. */
#include <string.h>

#include "base/shard_metrics.h"
#include "broker/gateway/kinesis/change.h"
#include "lib/aws/validate.h"
#include "proto/schema/cluster_limits.h"

enum { SHARDS_DEFAULT = 4 };

static char *text_of(struct gateway_request *r, struct bytes text)
{
    return (char *)(uintptr_t)arena_copy(&r->arena, text).data;
}

char *change_text(struct gateway_request *r, const char *name)
{
    struct bytes text = value_bytes(r->input, name);
    return text_of(r, text);
}

Weir__StreamControl *change_new(struct gateway_request *r, const struct route_stream *stream)
{
    Weir__StreamControl *c = arena_take(&r->arena, sizeof(*c));
    if (c == NULL) {
        return NULL;
    }
    weir__stream_control__init(c);
    if (stream != NULL) {
        c->name = text_of(r, bytes_of_string(stream->name));
        c->stream = stream->id;
    }
    c->request = gateway_retry_id(r);
    return c;
}

void *change_part(struct gateway_request *r, size_t size)
{
    return arena_take(&r->arena, size);
}

static void made(struct gateway_request *r, const Weir__StreamReply *reply)
{
    (void)reply;
    answer_empty(r);
}

void change_send(struct gateway_request *r, const Weir__StreamControl *c,
                 void (*done)(struct gateway_request *r, const Weir__StreamReply *reply))
{
    if (r->arena.failed) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
    } else {
        control_change(r, RPC_STREAM_CONTROL, &c->base, done == NULL ? made : done);
    }
}

/* ---- tags ---- */

size_t change_tags(struct gateway_request *r, Weir__Tag ***out)
{
    for (size_t i = 0; i < r->tag_count; i++) {
        Weir__Tag *tag = r->tags[i];
        tag->colon = strchr(tag->key, ':') != NULL || strchr(tag->value, ':') != NULL;
    }
    *out = r->tags;
    return r->tag_count;
}

size_t change_tag_keys(struct gateway_request *r, char ***out)
{
    const struct value *keys = value_get(r->input, "TagKeys");
    size_t count = 0;
    *out = arena_take(&r->arena, (value_count(keys) + 1) * sizeof(char *));
    VALUE_FOR_EACH(key, *out == NULL ? NULL : keys)
    {
        (*out)[count++] = (char *)(uintptr_t)arena_copy(&r->arena, value_own_bytes(key)).data;
    }
    return count;
}

/* ---- CreateStream, DeleteStream ---- */

/* What no account may have at all; what this one may have besides, the controllers judge. True:
 * answered. */
static bool is_over_shard_limit(struct gateway_request *r, int64_t shards)
{
    uint32_t limit = cluster_limits(route_settings(r->options->route)).shard_limit;
    if (shards <= limit) {
        return false;
    }
    gateway_reject(r, TEXT_SHARD_LIMIT " See weirctl cluster limits", gateway_account(r->gateway),
                   limit, 0U, (unsigned)shards);
    return true;
}

void handle_create_stream(struct gateway_request *r)
{
    Weir__CreateStream *c = gateway_take(r, sizeof(*c));
    if (c == NULL) {
        return;
    }
    weir__create_stream__init(c);
    bool on_demand = value_is(value_get(r->input, "StreamModeDetails"), "StreamMode", "ON_DEMAND");
    if (on_demand && value_has(r->input, "ShardCount")) {
        gateway_reject(r, EXCEPTION_INVALID_ARGUMENT,
                       "ShardCount cannot be set while creating stream in On-Demand StreamMode");
        return;
    }
    if (is_over_shard_limit(r, value_int(r->input, "ShardCount", 0))) {
        return;
    }
    c->name = change_text(r, "StreamName");
    if (!gateway_authorize(r, ACCESS_OWN, access_stream(c->name, NULL))) {
        return;
    }
    c->shards = (uint32_t)value_int(r->input, "ShardCount", SHARDS_DEFAULT);
    c->request = gateway_retry_id(r);
    c->limited = true;
    c->mode =
        on_demand ? WEIR__STREAM_MODE__STREAM_ON_DEMAND : WEIR__STREAM_MODE__STREAM_PROVISIONED;
    c->max_record_kib = (uint32_t)value_int(r->input, "MaxRecordSizeInKiB", 0);
    c->warm_mibps = (uint32_t)value_int(r->input, "WarmThroughputMiBps", 0);
    c->spread = value_is(r->input, "RecordDistributionStrategy", "AUTO");
    c->n_tags = change_tags(r, &c->tags);
    control_change(r, RPC_CREATE_STREAM, &c->base, made);
}

void handle_delete_stream(struct gateway_request *r)
{
    const struct route_stream *stream = request_stream(r);
    if (stream == NULL) {
        return;
    }
    if (stream->state == WEIR__STREAM_STATE__STREAM_DELETING) {
        answer_empty(r);
        return;
    }
    Weir__StreamControl *c = change_new(r, stream);
    Weir__StreamControl__Delete *part = change_part(r, sizeof(*part));
    if (c != NULL && part != NULL) {
        weir__stream_control__delete__init(part);
        part->enforce_consumer_deletion = value_bool(r->input, "EnforceConsumerDeletion", false);
        c->kind_case = WEIR__STREAM_CONTROL__KIND_DELETE_STREAM;
        c->delete_stream = part;
    }
    change_send(r, c, NULL);
}

/* ---- retention ---- */

static void change_retention(struct gateway_request *r, Weir__StreamControl__Direction direction)
{
    const struct route_stream *stream = request_active_stream(r);
    if (stream == NULL) {
        return;
    }
    int64_t hours = value_int(r->input, "RetentionPeriodHours", 0);
    if (hours < 24) {
        gateway_reject(r, TEXT_RETENTION_TOO_SHORT, (long long)hours);
        return;
    }
    if (hours > 8760) {
        gateway_reject(r, TEXT_RETENTION_TOO_LONG, (long long)hours);
        return;
    }
    Weir__StreamControl *c = change_new(r, stream);
    Weir__StreamControl__Retention *part = change_part(r, sizeof(*part));
    if (c != NULL && part != NULL) {
        weir__stream_control__retention__init(part);
        part->hours = (uint32_t)hours;
        part->direction = direction;
        c->kind_case = WEIR__STREAM_CONTROL__KIND_RETENTION;
        c->retention = part;
    }
    change_send(r, c, NULL);
}

void handle_increase_stream_retention_period(struct gateway_request *r)
{
    change_retention(r, WEIR__STREAM_CONTROL__DIRECTION__INCREASE);
}

void handle_decrease_stream_retention_period(struct gateway_request *r)
{
    change_retention(r, WEIR__STREAM_CONTROL__DIRECTION__DECREASE);
}

/* ---- monitoring ---- */

static uint32_t metrics_of(const struct value *list)
{
    uint32_t bits = 0;
    VALUE_FOR_EACH(item, list)
    {
        bits |= shard_metric_bits(value_own_bytes(item));
    }
    return bits;
}

static void monitoring_changed(struct gateway_request *r, const Weir__StreamReply *reply)
{
    struct value *output = value_new(&r->arena, VALUE_STRUCT);
    const Weir__StreamInfo *info = reply->stream;
    uint32_t before = reply->before == NULL ? 0 : reply->before->monitoring;
    uint32_t after =
        info == NULL || info->attributes == NULL ? before : info->attributes->monitoring;
    if (info != NULL) {
        value_add_text(&r->arena, output, "StreamName", info->name);
        value_add_text(&r->arena, output, "StreamARN", gateway_arn(r, ARN_STREAM, info->name));
    }
    add_monitoring(r, output, "CurrentShardLevelMetrics", before);
    add_monitoring(r, output, "DesiredShardLevelMetrics", after);
    answer(r, output);
}

static void change_monitoring(struct gateway_request *r, bool enable)
{
    const struct route_stream *stream = request_active_stream(r);
    if (stream == NULL) {
        return;
    }
    uint32_t bits = metrics_of(value_get(r->input, "ShardLevelMetrics"));
    Weir__StreamControl *c = change_new(r, stream);
    Weir__StreamControl__Monitoring *part = change_part(r, sizeof(*part));
    if (c != NULL && part != NULL) {
        weir__stream_control__monitoring__init(part);
        part->enable = enable ? bits : 0;
        part->disable = enable ? 0 : bits;
        c->kind_case = WEIR__STREAM_CONTROL__KIND_MONITORING;
        c->monitoring = part;
    }
    change_send(r, c, monitoring_changed);
}

void handle_enable_enhanced_monitoring(struct gateway_request *r)
{
    change_monitoring(r, true);
}

void handle_disable_enhanced_monitoring(struct gateway_request *r)
{
    change_monitoring(r, false);
}

/* ---- encryption ---- */

static void change_encryption(struct gateway_request *r, bool encrypt)
{
    const struct route_stream *stream = request_active_stream(r);
    if (stream == NULL) {
        return;
    }
    bool is_none = value_is(r->input, "EncryptionType", "NONE");
    if (!encrypt && !stream->attributes->encrypted) {
        if (request_refresh(r, bytes_of_string(stream->name))) {
            return;
        }
        if (is_none) {
            answer_empty(r); /* Terraform says so of streams that never were encrypted */
        } else {
            gateway_reject(r, EXCEPTION_INVALID_ARGUMENT,
                           "Stream %s under account %s is not encrypted.", stream->name,
                           gateway_account(r->gateway));
        }
        return;
    }
    if (is_none) {
        gateway_reject(r, EXCEPTION_INVALID_ARGUMENT, "EncryptionType must be KMS.");
        return;
    }
    if (value_bytes(r->input, "KeyId").size == 0) {
        struct api_error error;
        (void)validate_reject(&error, &r->arena, "''", "keyId",
                              "have length greater than or equal to 1");
        gateway_reject_error(r, &error);
        return;
    }
    Weir__StreamControl *c = change_new(r, stream);
    Weir__StreamControl__Encryption *part = change_part(r, sizeof(*part));
    if (c != NULL && part != NULL) {
        weir__stream_control__encryption__init(part);
        part->encrypt = encrypt;
        part->key_id = change_text(r, "KeyId");
        c->kind_case = WEIR__STREAM_CONTROL__KIND_ENCRYPTION;
        c->encryption = part;
    }
    change_send(r, c, NULL);
}

void handle_start_stream_encryption(struct gateway_request *r)
{
    change_encryption(r, true);
}

void handle_stop_stream_encryption(struct gateway_request *r)
{
    change_encryption(r, false);
}

/* ---- mode, sizes, throughput ---- */

void handle_update_stream_mode(struct gateway_request *r)
{
    const struct route_stream *stream = request_active_stream(r);
    if (stream == NULL) {
        return;
    }
    Weir__StreamControl *c = change_new(r, stream);
    Weir__StreamControl__Mode *part = change_part(r, sizeof(*part));
    if (c != NULL && part != NULL) {
        weir__stream_control__mode__init(part);
        part->mode = value_is(value_get(r->input, "StreamModeDetails"), "StreamMode", "ON_DEMAND")
                         ? WEIR__STREAM_MODE__STREAM_ON_DEMAND
                         : WEIR__STREAM_MODE__STREAM_PROVISIONED;
        part->has_warm = value_has(r->input, "WarmThroughputMiBps");
        part->warm_mibps = (uint32_t)value_int(r->input, "WarmThroughputMiBps", 0);
        c->kind_case = WEIR__STREAM_CONTROL__KIND_MODE;
        c->mode = part;
    }
    change_send(r, c, NULL);
}

void handle_update_stream_record_distribution_strategy(struct gateway_request *r)
{
    const struct route_stream *stream = request_active_stream(r);
    if (stream == NULL) {
        return;
    }
    Weir__StreamControl *c = change_new(r, stream);
    Weir__StreamControl__Distribution *part = change_part(r, sizeof(*part));
    if (c != NULL && part != NULL) {
        weir__stream_control__distribution__init(part);
        part->spread = value_is(r->input, "RecordDistributionStrategy", "AUTO");
        c->kind_case = WEIR__STREAM_CONTROL__KIND_DISTRIBUTION;
        c->distribution = part;
    }
    change_send(r, c, NULL);
}

void handle_update_max_record_size(struct gateway_request *r)
{
    const struct route_stream *stream = request_active_stream(r);
    if (stream == NULL) {
        return;
    }
    Weir__StreamControl *c = change_new(r, stream);
    Weir__StreamControl__MaxRecord *part = change_part(r, sizeof(*part));
    if (c != NULL && part != NULL) {
        weir__stream_control__max_record__init(part);
        part->kib = (uint32_t)value_int(r->input, "MaxRecordSizeInKiB", 0);
        c->kind_case = WEIR__STREAM_CONTROL__KIND_MAX_RECORD;
        c->max_record = part;
    }
    change_send(r, c, NULL);
}

static void warm_changed(struct gateway_request *r, const Weir__StreamReply *reply)
{
    struct value *output = value_new(&r->arena, VALUE_STRUCT);
    const Weir__StreamInfo *info = reply->stream;
    if (info != NULL) {
        value_add_text(&r->arena, output, "StreamName", info->name);
        value_add_text(&r->arena, output, "StreamARN", gateway_arn(r, ARN_STREAM, info->name));
    }
    add_warm_throughput(r, output, info == NULL ? NULL : route_stream(r->options->route, info->id),
                        (uint32_t)value_int(r->input, "WarmThroughputMiBps", 0));
    answer(r, output);
}

void handle_update_stream_warm_throughput(struct gateway_request *r)
{
    const struct route_stream *stream = request_active_stream(r);
    if (stream == NULL) {
        return;
    }
    Weir__StreamControl *c = change_new(r, stream);
    Weir__StreamControl__Warm *part = change_part(r, sizeof(*part));
    if (c != NULL && part != NULL) {
        weir__stream_control__warm__init(part);
        part->mibps = (uint32_t)value_int(r->input, "WarmThroughputMiBps", 0);
        c->kind_case = WEIR__STREAM_CONTROL__KIND_WARM;
        c->warm = part;
    }
    change_send(r, c, warm_changed);
}

static void account_changed(struct gateway_request *r, const Weir__StreamReply *reply)
{
    (void)reply;
    struct value *output = value_new(&r->arena, VALUE_STRUCT);
    add_commitment(r, output);
    answer(r, output);
}

void handle_update_account_settings(struct gateway_request *r)
{
    Weir__StreamControl *c = change_new(r, NULL);
    Weir__StreamControl__Account *part = change_part(r, sizeof(*part));
    if (c != NULL && part != NULL) {
        weir__stream_control__account__init(part);
        part->commit = value_is(value_get(r->input, "MinimumThroughputBillingCommitment"), "Status",
                                "ENABLED");
        c->kind_case = WEIR__STREAM_CONTROL__KIND_ACCOUNT;
        c->account = part;
    }
    change_send(r, c, account_changed);
}
