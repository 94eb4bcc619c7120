/* What there is, as AWS tells it: the configuration as it was given, with the defaults filled in. */
#include <stdio.h>
#include <string.h>

#include "broker/gateway/firehose/internal.h"
#include "lib/delivery/spec/hidden.h"

enum { LIST_DEFAULT = 10, TAGS_MAX = 50 };

static void write_default_object(struct json *json, const char *name, const char *member,
                                 const char *text)
{
    json_object_begin(json, name);
    if (text == NULL) {
        json_bool(json, member, false);
    } else {
        json_string(json, member, text);
    }
    json_object_end(json);
}

/* A member as it was given, or what AWS says when it was not. */
static void write_member(struct json *json, const struct value *config, const char *name)
{
    const struct value *given = value_get(config, name);
    if (given != NULL && strcmp(name, "DynamicPartitioningConfiguration") == 0) {
        json_object_begin(json, name);
        json_object_begin(json, "RetryOptions");
        json_signed(json, "DurationInSeconds",
                    value_int(value_get(given, "RetryOptions"), "DurationInSeconds", 300));
        json_object_end(json);
        json_bool(json, "Enabled", value_bool(given, "Enabled", false));
        json_object_end(json);
    } else if (given != NULL) {
        tree_write(json, name, given);
    } else if (strcmp(name, "EncryptionConfiguration") == 0) {
        write_default_object(json, name, "NoEncryptionConfig", "NoEncryption");
    } else if (strcmp(name, "CloudWatchLoggingOptions") == 0 ||
               strcmp(name, "DataFormatConversionConfiguration") == 0) {
        write_default_object(json, name, "Enabled", NULL);
    } else if (strcmp(name, "CompressionFormat") == 0) {
        json_string(json, name, "UNCOMPRESSED");
    } else if (strcmp(name, "S3BackupMode") == 0) {
        json_string(json, name, "Disabled");
    } else if (strcmp(name, "BufferingHints") == 0) {
        json_object_begin(json, name);
        json_number(json, "SizeInMBs", 5);
        json_number(json, "IntervalInSeconds", 300);
        json_object_end(json);
    }
}

static const char *const s3_members[] = {"RoleARN",
                                         "BucketARN",
                                         "Prefix",
                                         "ErrorOutputPrefix",
                                         "BufferingHints",
                                         "CompressionFormat",
                                         "EncryptionConfiguration",
                                         "CloudWatchLoggingOptions",
                                         "ProcessingConfiguration", /* extended from here on */
                                         "S3BackupMode",
                                         "DataFormatConversionConfiguration",
                                         "DynamicPartitioningConfiguration",
                                         "FileExtension",
                                         "CustomTimeZone"};
enum { OLD_MEMBERS = 8, ALL_MEMBERS = sizeof(s3_members) / sizeof(s3_members[0]) };

static void write_s3(struct json *json, const char *name, const struct value *config, size_t count)
{
    json_object_begin(json, name);
    for (size_t i = 0; i < count; i++) {
        write_member(json, config, s3_members[i]);
    }
    if (count == ALL_MEMBERS && value_has(config, "S3BackupConfiguration")) {
        write_s3(json, "S3BackupDescription", /* NOLINT(misc-no-recursion): once */
                 value_get(config, "S3BackupConfiguration"), OLD_MEMBERS);
    }
    json_object_end(json);
}

/* As it was given, but for the names of what it has of S3. */
static void write_endpoint(struct json *json, enum destination kind, const struct value *config)
{
    char name[80];
    (void)snprintf(name, sizeof(name), "%sDestinationDescription", destination_name(kind));
    json_object_begin(json, name);
    VALUE_FOR_EACH(item, config)
    {
        if (bytes_equal(item->name, bytes_of_string("S3Configuration"))) {
            write_s3(json, "S3DestinationDescription", item, OLD_MEMBERS);
        } else if (bytes_equal(item->name, bytes_of_string("S3BackupConfiguration"))) {
            write_s3(json, "S3BackupDescription", item, OLD_MEMBERS);
        } else if (bytes_equal(item->name, bytes_of_string("VpcConfiguration"))) {
            json_key(json, bytes_of_string("VpcConfigurationDescription"));
            tree_write(json, NULL, item);
        } else if (!bytes_equal(item->name, bytes_of_string("S3Update")) &&
                   !bytes_equal(item->name, bytes_of_string("S3BackupUpdate"))) {
            json_key(json, item->name);
            tree_write(json, NULL, item);
        }
    }
    if (!value_has(config, "CloudWatchLoggingOptions")) {
        write_member(json, config, "CloudWatchLoggingOptions");
    }
    if (!value_has(config, "BufferingHints") && kind != DESTINATION_REDSHIFT) {
        write_member(json, config, "BufferingHints");
    }
    if (!value_has(config, "S3BackupMode") && kind == DESTINATION_ICEBERG) {
        json_string(json, "S3BackupMode", "FailedDataOnly");
    }
    json_object_end(json);
}

/* An S3 destination is described twice: as the older and as the extended form. */
static void write_destination(struct json *json, enum destination kind, const struct value *config)
{
    json_object_begin(json, NULL);
    json_string(json, "DestinationId", "destinationId-000000000001");
    if (kind == DESTINATION_S3) {
        write_s3(json, "S3DestinationDescription", config, OLD_MEMBERS);
        write_s3(json, "ExtendedS3DestinationDescription", config, ALL_MEMBERS);
    } else {
        write_endpoint(json, kind, config);
    }
    json_object_end(json);
}

static void write_time(struct json *json, const char *name, uint64_t ms)
{
    char text[32];
    (void)snprintf(text, sizeof(text), "%llu.%03llu", (unsigned long long)(ms / 1000),
                   (unsigned long long)(ms % 1000));
    json_raw(json, name, bytes_of_string(text));
}

static void write_source(struct json *json, const struct call *call, uint64_t created_ms)
{
    const struct value *source = value_get(call->view, "source");
    if (source != NULL) {
        json_object_begin(json, "Source");
        json_object_begin(json, "KinesisStreamSourceDescription");
        VALUE_FOR_EACH(item, source)
        {
            json_key(json, item->name);
            tree_write(json, NULL, item);
        }
        write_time(json, "DeliveryStartTimestamp", created_ms);
        json_object_end(json);
        json_object_end(json);
    }
}

/* Of its own stream only: Terraform would try to undo that of a source. */
static void write_encryption(struct json *json, const struct call *call)
{
    const struct route_stream *stream =
        call_is_direct(call) ? route_stream_by_name(call->r->options->route, call->spec.source)
                             : NULL;
    json_object_begin(json, "DeliveryStreamEncryptionConfiguration");
    bool encrypted = stream != NULL && stream->attributes->encrypted;
    bool changes = stream != NULL && stream->state == WEIR__STREAM_STATE__STREAM_UPDATING;
    json_string(json, "Status",
                encrypted ? (changes ? "ENABLING" : "ENABLED")
                          : (changes ? "DISABLING" : "DISABLED"));
    if (encrypted && strcmp(stream->attributes->key_id, FIREHOSE_KEY) == 0) {
        json_string(json, "KeyType", "AWS_OWNED_CMK");
    } else if (encrypted) {
        json_string(json, "KeyType", "CUSTOMER_MANAGED_CMK");
        json_string(json, "KeyARN", stream->attributes->key_id);
    }
    json_object_end(json);
}

static void hide_queries(struct json *json)
{
    struct buf masked = {0};
    json->failed = json->failed || hidden_mask(buf_bytes(&json->out), &masked) != STATUS_OK;
    buf_release(&json->out);
    json->out = masked;
}

static void on_described(struct call *call, const Weir__DefinitionReply *reply)
{
    char version[16];
    if (reply->n_definitions != 1 || !call_read_row(call, reply->definitions[0])) {
        call_not_found(call);
        return;
    }
    const Weir__Definition *row = reply->definitions[0];
    struct json json = {.compact = true};
    (void)snprintf(version, sizeof(version), "%lld",
                   (long long)value_int(call->view, "version", 1));
    json_object_begin(&json, NULL);
    json_object_begin(&json, "DeliveryStreamDescription");
    json_string(&json, "DeliveryStreamName", call->name);
    json_string(&json, "DeliveryStreamARN", call_arn(call));
    json_string(&json, "DeliveryStreamStatus", "ACTIVE");
    json_text(&json, "DeliveryStreamType", value_bytes(call->view, "type"));
    json_string(&json, "VersionId", version);
    write_time(&json, "CreateTimestamp", row->created_ms);
    if (row->changed_ms != row->created_ms) {
        write_time(&json, "LastUpdateTimestamp", row->changed_ms);
    }
    write_encryption(&json, call);
    write_source(&json, call, row->created_ms);
    json_array_begin(&json, "Destinations");
    write_destination(&json, destination_named(value_bytes(call->view, "kind")),
                      value_get(call->view, "destination"));
    json_array_end(&json);
    json_bool(&json, "HasMoreDestinations", false);
    json_object_end(&json);
    json_object_end(&json);
    if (!gateway_probe(call->r, ACCESS_firehose_UpdateDestination, call_resource(call))) {
        hide_queries(&json);
    }
    gateway_respond_json(call->r, &json);
}

void firehose_describe(struct call *call)
{
    call_ask(call, WEIR__DEFINITION_CONTROL__ACTION__GET, on_described);
}

/* ---- lists ---- */

static bool is_listed(struct call *call, const Weir__Definition *row, const char *after)
{
    struct bytes type = value_bytes(call->in, "DeliveryStreamType");
    return strcmp(row->name, after) > 0 && call_read_row(call, row) &&
           (type.size == 0 || bytes_equal(type, value_bytes(call->view, "type")));
}

static void on_listed(struct call *call, const Weir__DefinitionReply *reply)
{
    const char *after = value_text(&call->r->arena, call->in, "ExclusiveStartDeliveryStreamName");
    int64_t limit = value_int(call->in, "Limit", LIST_DEFAULT), count = 0;
    bool more = false;
    struct json json = {.compact = true};
    json_object_begin(&json, NULL);
    json_array_begin(&json, "DeliveryStreamNames");
    for (size_t i = 0; i < reply->n_definitions && !more; i++) {
        if (is_listed(call, reply->definitions[i], after == NULL ? "" : after)) {
            more = count == limit;
            if (!more) {
                json_string(&json, NULL, reply->definitions[i]->name);
                count++;
            }
        }
    }
    json_array_end(&json);
    json_bool(&json, "HasMoreDeliveryStreams", more);
    json_object_end(&json);
    gateway_respond_json(call->r, &json);
}

void firehose_list(struct call *call)
{
    call->control.bodies = true;
    call_ask(call, WEIR__DEFINITION_CONTROL__ACTION__LIST, on_listed);
}

static void write_tags(struct call *call)
{
    const char *after = value_text(&call->r->arena, call->in, "ExclusiveStartTagKey");
    int64_t limit = value_int(call->in, "Limit", TAGS_MAX), count = 0;
    bool past = after == NULL, more = false;
    struct json json = {.compact = true};
    json_object_begin(&json, NULL);
    json_array_begin(&json, "Tags");
    VALUE_FOR_EACH(item, value_get(call->view, "tags"))
    {
        if (past && count == limit) {
            more = true;
        } else if (past) {
            tree_write(&json, NULL, item);
            count++;
        }
        past = past || value_is(item, "Key", after);
    }
    json_array_end(&json);
    json_bool(&json, "HasMoreTags", more);
    json_object_end(&json);
    gateway_respond_json(call->r, &json);
}

void firehose_list_tags(struct call *call)
{
    call_fetch(call, write_tags);
}
