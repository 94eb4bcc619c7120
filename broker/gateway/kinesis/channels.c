/* Channels: a stream that is delivered to S3. Each is a delivery (lib/delivery/spec/spec.h) of the name
 * "channel.ID", which workers run as any other; what the interface tells again lies beside it. */
#include <stdio.h>
#include <string.h>

#include "base/hex.h"
#include "base/sha256.h"
#include "broker/gateway/kinesis/internal.h"
#include "broker/gateway/targets.h"
#include "lib/aws/tree.h"
#include "lib/delivery/spec/spec.h"
#include "lib/delivery/spec/usable.h"
#include "proto/schema/definition.pb-c.h"

#define DEFAULT_TEMPLATE                                                       \
    "kinesis-channel/!{channel-name}/!{channel-id}/!{yyyy}/!{MM}/!{dd}/!{HH}/" \
    "!{channel-name}-!{channel-id}-!{yyyy}-!{MM}-!{dd}-!{HH}-!{mm}!{extension}"

enum {
    ID_BYTES = 33,
    NAME_BYTES = sizeof(CHANNEL) + ID_BYTES,
    FRESHNESS_DEFAULT_S = 300,
    FRESHNESS_MAX_S = 900,
    LISTED_MAX = 100,
};

/* Of one request, in its arena. */
struct channel {
    char id[ID_BYTES], name[NAME_BYTES], application[NAME_BYTES + sizeof(SPEC_APPLICATION)];
    Weir__DefinitionControl control;
    Weir__Definition definition;
    struct spec spec;
    const struct value *view; /* as it was made */
    uint32_t version;
    void (*found)(struct gateway_request *r);
};

/* ---- what it says ---- */

static struct channel *channel_new(struct gateway_request *r)
{
    struct channel *c = gateway_take(r, sizeof(*c));
    if (c == NULL) {
        return NULL;
    }
    gateway_begin_definition(r, &c->control, &c->definition, DEFINITION_ACTION(GET), SPEC_KIND,
                             c->name);
    r->state = c;
    return c;
}

static void set_id(struct channel *c, struct bytes id)
{
    (void)snprintf(c->id, sizeof(c->id), "%.*s", (int)(id.size < ID_BYTES ? id.size : 0),
                   (const char *)id.data);
    (void)snprintf(c->name, sizeof(c->name), CHANNEL "%s", c->id);
}

/* From the channel's name, so that there are no two of one name. */
static void make_id(struct channel *c, struct bytes name)
{
    uint8_t hash[32];
    char id[ID_BYTES];
    sha256_of(name, hash);
    hex_write(hash, (ID_BYTES - 1) / 2, id);
    set_id(c, bytes_of_string(id));
}

static void copy(struct gateway_request *r, struct value *to, const char *name,
                 const struct value *from)
{
    struct value *made = from == NULL ? NULL : value_new(&r->arena, from->kind);
    if (made != NULL) {
        *made = *from;
        made->next = NULL;
        (void)value_put(to, bytes_of_string(name), made);
    }
}

static void add_identity(struct gateway_request *r, const struct value *view, const char *id,
                         struct value *to)
{
    value_add_bytes(&r->arena, to, "ChannelName", value_bytes(view, "name"));
    value_add_text(&r->arena, to, "ChannelARN", gateway_arn(r, ARN_CHANNEL, id));
    value_add_text(&r->arena, to, "ChannelId", id);
    value_add_text(&r->arena, to, "ChannelStatus", "ACTIVE");
    value_add_time(&r->arena, to, "ChannelCreationTimestamp", value_int(view, "created", 0));
}

static void add_stream(struct gateway_request *r, const struct value *view, struct value *list,
                       bool with_format)
{
    struct value *stream = value_add_struct(&r->arena, list, NULL);
    value_add_bytes(&r->arena, stream, "StreamARN", value_bytes(view, "stream"));
    value_add_time(&r->arena, stream, "StreamCreationTimestamp",
                   value_int(view, "stream_created", 0));
    if (with_format) {
        copy(r, stream, "RecordConfiguration", value_get(view, "record"));
    }
}

static void answer_description(struct gateway_request *r, const struct value *view, const char *id)
{
    struct value *output = value_new(&r->arena, VALUE_STRUCT);
    struct value *d = value_add_struct(&r->arena, output, "ChannelDescription");
    add_identity(r, view, id, d);
    copy(r, d, "ServiceExecutionRoleARN", value_get(view, "role"));
    add_stream(r, view, value_add_list(&r->arena, d, "StreamConfigurationList"), true);
    copy(r, d, "S3DestinationConfiguration", value_get(view, "s3"));
    copy(r, d, "EncryptionConfiguration", value_get(view, "encryption"));
    copy(r, d, "LoggingConfiguration", value_get(view, "logging"));
    answer(r, output);
}

/* ---- a channel becomes a delivery ---- */

/* Variables of a key's template, as those of prefixes. Its extension stands behind the unique part. */
static enum status take_template(struct bytes given, struct bytes name, const char *id,
                                 struct spec *out, struct error *error)
{
    static const char *const times[] = {"yyyy", "YY", "MM", "dd", "HH", "mm"};
    char text[SPEC_TEXT_BYTES];
    struct buf prefix = {0};
    enum status status = STATUS_OK;
    (void)snprintf(text, sizeof(text), "%.*s",
                   given.size == 0 ? (int)sizeof(DEFAULT_TEMPLATE) : (int)given.size,
                   given.size == 0 ? DEFAULT_TEMPLATE : (const char *)given.data);
    for (const char *at = text; *at != '\0' && status == STATUS_OK;) {
        size_t plain = strncmp(at, "!{", 2) == 0 ? 0 : 1, length = strcspn(at, "}");
        struct bytes variable = bytes_of(at + 2, plain > 0 || length < 2 ? 0 : length - 2);
        if (plain > 0) {
            status = buf_append(&prefix, at, plain);
            at += plain;
            continue;
        }
        bool known = bytes_equal(variable, bytes_of_string("extension"));
        if (bytes_equal(variable, bytes_of_string("channel-name"))) {
            status = buf_append(&prefix, name.data, name.size);
            known = true;
        } else if (bytes_equal(variable, bytes_of_string("channel-id"))) {
            status = buf_append(&prefix, id, strlen(id));
            known = true;
        }
        for (size_t i = 0; i < sizeof(times) / sizeof(times[0]); i++) {
            if (bytes_equal(variable, bytes_of_string(times[i]))) {
                char expression[32];
                int written = snprintf(expression, sizeof(expression), "!{timestamp:%s}",
                                       strcmp(times[i], "YY") == 0 ? "yy" : times[i]);
                status = buf_append(&prefix, expression, (size_t)written);
                known = true;
            }
        }
        if (!known || at[length] == '\0') {
            buf_release(&prefix);
            return error_set(error, STATUS_INVALID,
                             "OutputKeyTemplate has the unknown variable at '%.40s'.", at);
        }
        at += length + 1;
    }
    if (status == STATUS_OK && prefix.size < sizeof(out->prefix)) {
        (void)snprintf(out->prefix, sizeof(out->prefix), "%.*s", (int)prefix.size,
                       prefix.size > 0 ? (const char *)prefix.data : "");
    } else {
        status = error_set(error, STATUS_INVALID, "OutputKeyTemplate is too long.");
    }
    buf_release(&prefix);
    return status;
}

static struct bytes last_part(struct bytes arn, char before)
{
    size_t at = arn.size;
    while (at > 0 && arn.data[at - 1] != (uint8_t)before) {
        at--;
    }
    return bytes_of(arn.data + at, arn.size - at);
}

static enum status take_s3(struct gateway_request *r, const struct value *s3, struct channel *c,
                           struct error *error)
{
    struct spec *spec = &c->spec;
    const struct value *storage = value_get(s3, "StorageConfiguration");
    const struct value *stream = value_get(r->input, "StreamConfigurationList")->items.first;
    struct bytes bucket = last_part(value_bytes(storage, "BucketARN"), ':'),
                 role = last_part(value_bytes(r->input, "ServiceExecutionRoleARN"), '/');
    int64_t freshness_s = value_int(s3, "DataFreshnessInSeconds", FRESHNESS_DEFAULT_S);
    if (freshness_s < 0 || freshness_s > FRESHNESS_MAX_S) {
        return error_set(error, STATUS_INVALID, "DataFreshnessInSeconds is between 0 and 900.");
    }
    if (value_is(value_get(stream, "RecordConfiguration"), "RecordFormatType", "GSR_JSON")) {
        return error_set(error, STATUS_INVALID, "GSR_JSON is for S3 Tables only.");
    }
    (void)snprintf(spec->target, sizeof(spec->target), "%.*s", (int)role.size,
                   (const char *)role.data);
    (void)snprintf(spec->bucket, sizeof(spec->bucket), "%.*s", (int)bucket.size,
                   (const char *)bucket.data);
    (void)snprintf(spec->error_prefix, sizeof(spec->error_prefix), "errors/");
    struct bytes key = value_bytes(value_get(r->input, "EncryptionConfiguration"), "KeyId");
    struct bytes class = value_bytes(storage, "StorageClass");
    if (class.size > 0 && !value_is(storage, "StorageClass", "STANDARD")) {
        (void)snprintf(spec->storage_class, sizeof(spec->storage_class), "%.*s", (int)class.size,
                       (const char *)class.data);
    }
    if (key.size > 0) {
        (void)snprintf(spec->kms_key, sizeof(spec->kms_key), "%.*s", (int)key.size,
                       (const char *)key.data);
    }
    spec->interval_ms = (uint64_t)freshness_s * 1000;
    spec->names_are_keys = true;
    spec->format = value_is(storage, "CompressionType", "GZIP")   ? FORMAT_GZIP
                   : value_is(storage, "CompressionType", "ZSTD") ? FORMAT_ZSTD
                                                                  : FORMAT_PLAIN;
    if (value_is(value_get(stream, "RecordConfiguration"), "RecordFormatType", "BYTE_ARRAY")) {
        spec->delimit = SPEC_DELIMIT_NEVER;
    }
    enum status status = take_template(value_bytes(storage, "OutputKeyTemplate"),
                                       value_bytes(r->input, "ChannelName"), c->id, spec, error);
    return status == STATUS_OK ? spec_check(spec, error) : status;
}

/* The definition's body: the delivery, and beside it the channel. */
static bool set_body(struct gateway_request *r, struct channel *c, const struct value *view)
{
    struct json json = {.compact = true};
    c->spec.has_channel = false; /* written below */
    spec_write(&c->spec, &json);
    json.out.size -= json.failed ? 0 : 1; /* its last brace */
    json.needs_comma = true;
    tree_write(&json, "channel", view);
    json_object_end(&json);
    struct bytes body =
        json.failed ? (struct bytes){0} : arena_copy(&r->arena, buf_bytes(&json.out));
    json_release(&json);
    c->definition.body =
        (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)body.data, .len = body.size};
    c->control.request = gateway_retry_id(r);
    if (body.data == NULL) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
    }
    return body.data != NULL;
}

/* ---- CreateChannel ---- */

static void created(struct gateway_request *r, const void *reply)
{
    const struct channel *c = r->state;
    (void)reply;
    answer_description(r, c->view, c->id);
}

/* False: rejected. A target of a newer release is left to the workers. */
static bool suits_target(struct gateway_request *r, const struct spec *spec, struct bytes body)
{
    struct target *target = arena_take(&r->arena, sizeof(*target));
    struct error error = {0};
    enum status status = STATUS_OK;
    if (target != NULL && target_parse(body, target, &error) == STATUS_OK) {
        status = spec_check_target(spec, target->type, &error);
    }
    if (status != STATUS_OK) {
        gateway_reject(r, EXCEPTION_INVALID_ARGUMENT, "%s", error.text);
    }
    return status == STATUS_OK;
}

static void target_is_there(struct gateway_request *r, const void *reply)
{
    struct channel *c = r->state;
    if (!suits_target(r, &c->spec, gateway_definition_body(reply))) {
        return;
    }
    c->control.action = WEIR__DEFINITION_CONTROL__ACTION__CREATE;
    c->definition.kind = (char *)(uintptr_t)SPEC_KIND;
    c->definition.name = c->name;
    if (set_body(r, c, c->view)) {
        gateway_ask_controller(r, RPC_DEFINITION_CONTROL, &c->control.base, created);
    }
}

static void on_targets(struct gateway_request *r, const void *targets)
{
    struct channel *c = r->state;
    bool is_found = gateway_choose_store(targets, c->spec.target, c->spec.bucket);
    if (!gateway_authorize_target(r, c->spec.target) || !gateway_authorize_prefixes(r, &c->spec)) {
        return;
    }
    if (!is_found) {
        gateway_reject(r, EXCEPTION_RESOURCE_NOT_FOUND, NO_STORE_FORMAT, c->spec.target,
                       c->spec.bucket);
        return;
    }
    c->definition.kind = (char *)(uintptr_t)TARGET_KIND;
    c->definition.name = c->spec.target;
    gateway_ask_controller(r, RPC_DEFINITION_CONTROL, &c->control.base, target_is_there);
}

static const struct value *view_of(struct gateway_request *r, const struct route_stream *stream,
                                   const struct value *s3)
{
    const struct value *from = value_get(r->input, "StreamConfigurationList")->items.first;
    struct value *view = value_new(&r->arena, VALUE_STRUCT);
    struct value *logging = value_get(r->input, "LoggingConfiguration") != NULL
                                ? NULL
                                : value_add_struct(&r->arena, view, "logging");
    copy(r, view, "name", value_get(r->input, "ChannelName"));
    copy(r, view, "role", value_get(r->input, "ServiceExecutionRoleARN"));
    copy(r, view, "stream", value_get(from, "StreamARN"));
    copy(r, view, "record", value_get(from, "RecordConfiguration"));
    copy(r, view, "s3", s3);
    copy(r, view, "encryption", value_get(r->input, "EncryptionConfiguration"));
    copy(r, view, "logging", value_get(r->input, "LoggingConfiguration"));
    copy(r, view, "tags", value_get(r->input, "Tags"));
    value_add_int(&r->arena, view, "created", (int64_t)gateway_wall_ms(r->gateway));
    value_add_int(&r->arena, view, "stream_created", (int64_t)stream->created_ms);
    if (logging != NULL) {
        value_add_bool(&r->arena, value_add_struct(&r->arena, logging, "CloudWatchLogs"), "Enabled",
                       false);
    }
    return view;
}

/* With what AWS fills in. */
static const struct value *s3_of(struct gateway_request *r)
{
    const struct value *given = value_get(r->input, "S3DestinationConfiguration");
    const struct value *storage = value_get(given, "StorageConfiguration");
    struct value *s3 = value_new(&r->arena, VALUE_STRUCT);
    value_add_int(&r->arena, s3, "DataFreshnessInSeconds",
                  value_int(given, "DataFreshnessInSeconds", FRESHNESS_DEFAULT_S));
    copy(r, s3, "StorageConfiguration", storage);
    copy(r, s3, "DeadLetterQueueS3Configuration",
         value_get(given, "DeadLetterQueueS3Configuration"));
    if (!value_has(given, "DeadLetterQueueS3Configuration")) {
        struct value *errors = value_add_struct(&r->arena, s3, "DeadLetterQueueS3Configuration");
        copy(r, errors, "BucketARN", value_get(storage, "BucketARN"));
        copy(r, errors, "ExpectedBucketOwner", value_get(storage, "ExpectedBucketOwner"));
        value_add_text(&r->arena, errors, "ErrorOutputPrefix", "errors/");
    }
    return s3;
}

void handle_create_channel(struct gateway_request *r)
{
    const struct value *streams = value_get(r->input, "StreamConfigurationList");
    struct channel *c = channel_new(r);
    struct error error = {0};
    if (c == NULL) {
        return;
    }
    if (!value_has(r->input, "S3DestinationConfiguration") || value_count(streams) != 1) {
        gateway_reject(
            r, EXCEPTION_INVALID_ARGUMENT, "%s",
            value_count(streams) != 1
                ? "StreamConfigurationList has one stream."
                : "S3DestinationConfiguration must be given: S3 Tables are not supported.");
        return;
    }
    const Weir__Consumer *consumer = NULL;
    const struct route_stream *stream =
        request_resource(r, value_bytes(streams->items.first, "StreamARN"), &consumer);
    if (stream == NULL) {
        return;
    }
    make_id(c, value_bytes(r->input, "ChannelName"));
    const struct value *s3 = s3_of(r);
    spec_init(&c->spec);
    (void)snprintf(c->spec.source, sizeof(c->spec.source), "%s", stream->name);
    c->spec.from = SPEC_AT_TIMESTAMP;
    c->spec.from_ms = gateway_wall_ms(r->gateway);
    if (take_s3(r, s3, c, &error) != STATUS_OK) {
        gateway_reject(r, EXCEPTION_INVALID_ARGUMENT, "%s", error.text);
        return;
    }
    if (gateway_authorize(r, ACCESS_TARGET, gateway_resource(r, ARN_ROLE, c->spec.target, NULL))) {
        c->view = view_of(r, stream, s3);
        gateway_list_targets(r, on_targets);
    }
}

/* ---- one that is there ---- */

/* False: it is no channel. */
static bool read_row(struct gateway_request *r, const Weir__Definition *row, struct channel *c)
{
    struct error error;
    const struct value *tree = NULL;
    struct bytes body = bytes_of(row->body.data, row->body.len);
    if (strncmp(row->name, CHANNEL, strlen(CHANNEL)) != 0 ||
        spec_parse(body, &c->spec, &error) != STATUS_OK || !c->spec.has_channel ||
        tree_read(&r->arena, body, &tree) != STATUS_OK) {
        return false;
    }
    c->view = value_get(tree, "channel");
    c->version = row->version;
    return c->view != NULL;
}

static void was_found(struct gateway_request *r, const void *message)
{
    struct channel *c = r->state;
    const Weir__DefinitionReply *reply = message;
    bool good = reply->n_definitions == 1 && read_row(r, reply->definitions[0], c);
    if (good) {
        c->found(r);
    } else {
        gateway_reject_status(r, STATUS_NOT_FOUND, NULL);
    }
}

/* The channel of ChannelARN; then `found`. */
static void find(struct gateway_request *r, void (*found)(struct gateway_request *r))
{
    struct bytes arn = value_bytes(r->input, "ChannelARN");
    struct channel *c = channel_new(r);
    if (c == NULL) {
        return;
    }
    set_id(c, last_part(arn, '/'));
    if (gateway_authorize(r, ACCESS_OWN, gateway_resource(r, ARN_CHANNEL, c->id, NULL))) {
        c->found = found;
        gateway_ask_controller(r, RPC_DEFINITION_CONTROL, &c->control.base, was_found);
    }
}

static void describe(struct gateway_request *r)
{
    const struct channel *c = r->state;
    answer_description(r, c->view, c->id);
}

void handle_describe_channel(struct gateway_request *r)
{
    find(r, describe);
}

static void deleted(struct gateway_request *r, const void *reply)
{
    (void)reply;
    answer_empty(r);
}

static void delete_it(struct gateway_request *r)
{
    struct channel *c = r->state;
    (void)snprintf(c->application, sizeof(c->application), SPEC_APPLICATION "%s", c->name);
    c->control.action = WEIR__DEFINITION_CONTROL__ACTION__DELETE;
    c->control.application = c->application;
    c->control.request = gateway_retry_id(r);
    gateway_ask_controller(r, RPC_DEFINITION_CONTROL, &c->control.base, deleted);
}

void handle_delete_channel(struct gateway_request *r)
{
    find(r, delete_it);
}

/* What may be changed is how fresh the data are, and the log. */
static void update(struct gateway_request *r)
{
    struct channel *c = r->state;
    const struct value *s3 = value_get(r->input, "S3DestinationConfiguration");
    struct value *view = value_new(&r->arena, VALUE_STRUCT),
                 *s3_now = value_new(&r->arena, VALUE_STRUCT);
    int64_t freshness_s =
        value_int(s3, "DataFreshnessInSeconds", (int64_t)c->spec.interval_ms / 1000);
    if (freshness_s < 0 || freshness_s > FRESHNESS_MAX_S) {
        gateway_reject(r, EXCEPTION_INVALID_ARGUMENT,
                       "DataFreshnessInSeconds is between 0 and 900.");
        return;
    }
    VALUE_FOR_EACH(item, c->view)
    {
        copy(r, view, (const char *)arena_copy(&r->arena, item->name).data, item);
    }
    VALUE_FOR_EACH(item, value_get(c->view, "s3"))
    {
        copy(r, s3_now, (const char *)arena_copy(&r->arena, item->name).data, item);
    }
    struct value *number = value_new(&r->arena, VALUE_INT);
    if (r->arena.failed) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    number->number = freshness_s;
    (void)value_put(s3_now, bytes_of_string("DataFreshnessInSeconds"), number);
    (void)value_put(view, bytes_of_string("s3"), s3_now);
    copy(r, view, "logging", value_get(r->input, "LoggingConfiguration"));
    c->spec.interval_ms = (uint64_t)freshness_s * 1000;
    c->view = view;
    c->control.action = WEIR__DEFINITION_CONTROL__ACTION__UPDATE;
    c->control.expected_version = c->version;
    if (set_body(r, c, view)) {
        gateway_ask_controller(r, RPC_DEFINITION_CONTROL, &c->control.base, created);
    }
}

void handle_update_channel(struct gateway_request *r)
{
    find(r, update);
}

/* ---- ListChannels ---- */

static bool is_wanted(const struct gateway_request *r, const struct value *view)
{
    const struct value *filter = value_get(r->input, "StreamFilter");
    bool found = value_count(filter) == 0;
    VALUE_FOR_EACH(item, filter)
    {
        found |= bytes_equal(value_bytes(item, "StreamARN"), value_bytes(view, "stream"));
    }
    return found;
}

static void listed(struct gateway_request *r, const void *message)
{
    const Weir__DefinitionReply *reply = message;
    struct value *output = value_new(&r->arena, VALUE_STRUCT);
    struct value *list = value_add_list(&r->arena, output, "ChannelSummaries");
    int64_t most = value_int(r->input, "MaxResults", LISTED_MAX), count = 0;
    const char *after = value_text(&r->arena, r->input, "NextToken"), *last = NULL;
    bool more = false;
    most = most > LISTED_MAX ? LISTED_MAX : most;
    for (size_t i = 0; i < reply->n_definitions && !more; i++) {
        const Weir__Definition *row = reply->definitions[i];
        struct channel *c = r->state;
        if ((after != NULL && strcmp(row->name, after) <= 0) || !read_row(r, row, c) ||
            !is_wanted(r, c->view)) {
            continue;
        }
        more = count == most;
        if (!more) {
            struct value *one = value_add_struct(&r->arena, list, NULL);
            add_identity(r, c->view, row->name + strlen(CHANNEL), one);
            value_add_text(&r->arena, one, "ChannelDestinationType", "S3");
            add_stream(r, c->view, value_add_list(&r->arena, one, "Streams"), false);
            last = (const char *)arena_copy(&r->arena, bytes_of_string(row->name)).data;
            count++;
        }
    }
    if (more) {
        value_add_text(&r->arena, output, "NextToken", last);
    }
    answer(r, output);
}

void handle_list_channels(struct gateway_request *r)
{
    struct channel *c = channel_new(r);
    if (c != NULL &&
        gateway_authorize(r, ACCESS_OWN, gateway_resource(r, ARN_CHANNEL, "*", NULL))) {
        c->control.action = WEIR__DEFINITION_CONTROL__ACTION__LIST;
        c->control.bodies = true;
        gateway_ask_controller(r, RPC_DEFINITION_CONTROL, &c->control.base, listed);
    }
}
