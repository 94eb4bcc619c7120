/* Delivery streams are made, changed and deleted. Each step is one command of the controllers; a
 * client that repeats its call goes on where an earlier one has stopped. */
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "broker/gateway/dev.h"
#include "broker/gateway/firehose/internal.h"
#include "proto/schema/metadata.pb-c.h"

#define ENCRYPTION "DeliveryStreamEncryptionConfigurationInput"

enum { TAGS_MAX = 50, TAG_KEY_MAX = 128, TAG_VALUE_MAX = 256 };

/* What the interface tells again, beside what the delivery follows. */
struct view {
    uint32_t version;
    const char *type;
    enum destination kind;
    const struct value *source, *destination, *tags;
};

/* Without what only the target may know. */
static const struct value *hide_secrets(struct arena *arena, const struct value *config)
{
    struct value *shown = value_new(arena, VALUE_STRUCT);
    VALUE_FOR_EACH(item, config)
    {
        bool secret = bytes_equal(item->name, bytes_of_string("Password")) ||
                      bytes_equal(item->name, bytes_of_string("AccessKey"));
        const struct value *inner =
            item->kind == VALUE_STRUCT
                ? hide_secrets(arena, item) /* NOLINT(misc-no-recursion): as deep as its JSON */
                : item;
        struct value *copy = secret || inner == NULL ? NULL : value_new(arena, item->kind);
        if (copy != NULL) {
            *copy = *inner;
            copy->next = NULL;
            (void)value_put(shown, item->name, copy);
        }
    }
    return shown;
}

static struct json write_view(const struct view *view)
{
    struct json json = {.compact = true};
    json_object_begin(&json, NULL);
    json_number(&json, "version", view->version);
    json_string(&json, "type", view->type);
    json_string(&json, "kind", destination_name(view->kind));
    tree_write(&json, "source", view->source);
    tree_write(&json, "destination", view->destination);
    tree_write(&json, "tags", view->tags);
    json_object_end(&json);
    return json;
}

static struct view view_of(struct call *call)
{
    const char *type = value_text(&call->r->arena, call->view, "type");
    return (struct view){.version = (uint32_t)value_int(call->view, "version", 1),
                         .type = type == NULL ? "DirectPut" : type,
                         .kind = destination_named(value_bytes(call->view, "kind")),
                         .source = value_get(call->view, "source"),
                         .destination = value_get(call->view, "destination"),
                         .tags = value_get(call->view, "tags")};
}

bool call_is_direct(const struct call *call)
{
    return value_is(call->view, "type", "DirectPut");
}

static void answered_nothing(struct call *call, const Weir__DefinitionReply *reply)
{
    (void)reply;
    call_answer_nothing(call);
}

/* Stores spec and view as the next version, if nobody has changed it meanwhile. */
static void store(struct call *call, const struct view *view)
{
    struct json json = write_view(view);
    if (call_set_body(call, &json)) {
        call->control.expected_version = call->version;
        call_ask(call, WEIR__DEFINITION_CONTROL__ACTION__UPDATE, answered_nothing);
    }
    json_release(&json);
}

/* For members that the shapes take as documents. False: answered. */
static bool check_container(struct call *call, const struct value *value)
{
    if (value != NULL && value->kind != VALUE_LIST && value->kind != VALUE_STRUCT) {
        call_refuse(call, "SerializationException", "The member %.*s has a wrong type.",
                    PRINT_BYTES(value->name));
        return false;
    }
    return true;
}

/* False: answered. */
static bool check_tags(struct call *call, const struct value *tags)
{
    VALUE_FOR_EACH(item, tags)
    {
        struct bytes key = value_bytes(item, "Key");
        if (key.size < 1 || utf8_length(key) > TAG_KEY_MAX ||
            utf8_length(value_bytes(item, "Value")) > TAG_VALUE_MAX ||
            (key.size >= 4 && memcmp(key.data, "aws:", 4) == 0)) {
            call_refuse(call, INVALID_ARGUMENT,
                        "A tag has a key of 1 to 128 characters, which does not begin with aws:, "
                        "and a value of up to 256.");
            return false;
        }
    }
    if (value_count(tags) > TAGS_MAX) {
        call_refuse(call, "LimitExceededException", "A delivery stream has at most 50 tags.");
        return false;
    }
    return true;
}

/* ---- create ---- */

/* The one that is given; NULL: answered. */
static const struct value *find_destination(struct call *call)
{
    static const char *const others[] = {"SnowflakeDestinationConfiguration",
                                         "AmazonOpenSearchServerlessDestinationConfiguration"};
    const struct value *found = value_get(call->in, "S3DestinationConfiguration");
    bool both = found != NULL && value_has(call->in, "ExtendedS3DestinationConfiguration");
    size_t count = found != NULL;
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        if (value_has(call->in, others[i])) {
            call_refuse(call, INVALID_ARGUMENT, "%s is not supported.", others[i]);
            return NULL;
        }
    }
    for (int i = 0; i < DESTINATION_COUNT; i++) {
        char name[80];
        (void)snprintf(name, sizeof(name), "%sDestinationConfiguration",
                       destination_name((enum destination)i));
        if (value_has(call->in, name)) {
            found = value_get(call->in, name);
            call->kind = (enum destination)i;
            count++;
        }
    }
    if (count != 1) {
        call_refuse(call, INVALID_ARGUMENT, "%s",
                    both ? "Exactly one of S3DestinationConfiguration or "
                           "ExtendedS3DestinationConfiguration must be specified."
                         : "Exactly one destination configuration is supported for a Firehose");
        return NULL;
    }
    return found;
}

static void answer_created(struct call *call, const Weir__DefinitionReply *reply)
{
    struct json json = {.compact = true};
    (void)reply;
    json_object_begin(&json, NULL);
    json_string(&json, "DeliveryStreamARN", call_arn(call));
    json_object_end(&json);
    gateway_respond_json(call->r, &json);
}

static void define(struct call *call)
{
    const struct view view = {.version = 1,
                              .type = call->starts ? "DirectPut" : "KinesisStreamAsSource",
                              .kind = call->kind,
                              .source = value_get(call->in, "KinesisStreamSourceConfiguration"),
                              .destination = hide_secrets(&call->r->arena, call->merged),
                              .tags = value_get(call->in, "Tags")};
    struct json json = write_view(&view);
    if (call_set_body(call, &json)) {
        call_ask(call, WEIR__DEFINITION_CONTROL__ACTION__CREATE, answer_created);
    }
    json_release(&json);
}

static void use_stream(struct call *call)
{
    if (value_has(call->in, ENCRYPTION)) {
        firehose_encrypt_new(call, define);
    } else {
        define(call);
    }
}

static void stream_created(struct gateway_request *r, enum status status, const char *text,
                           const void *reply)
{
    struct call *call = r->state;
    const struct route_stream *there =
        route_stream_by_name(call->r->options->route, call->spec.source);
    bool ours = firehose_owns(there) && there->state != WEIR__STREAM_STATE__STREAM_DELETING;
    (void)reply;
    call->made_stream = status == STATUS_OK;
    if (call->made_stream) {
        use_stream(call);
    } else if (status == STATUS_EXISTS && ours) { /* of a call cut off, or of a deleted delivery */
        firehose_authorize_takeover(call, there, use_stream);
    } else if (status == STATUS_EXISTS) {
        call_refuse(call, "ResourceInUseException",
                    firehose_owns(there)
                        ? "Firehose %s is still being deleted."
                        : "Firehose %s needs a stream of its own that is called " FIREHOSE_STREAM
                          "%s, and there is another one of this name.",
                    call->name, call->name);
    } else {
        call_refuse(
            call, status == STATUS_LIMIT ? "LimitExceededException" : "ServiceUnavailableException",
            "%s", text);
    }
}

static void create_source(struct call *call)
{
    Weir__CreateStream *message = gateway_take(call->r, sizeof(*message));
    if (message == NULL) {
        return;
    }
    weir__create_stream__init(message);
    message->name = call->spec.source;
    message->shards = 1;
    message->for_firehose = true;
    message->request = gateway_retry_id(call->r);
    gateway_try_controller(call->r, RPC_CREATE_STREAM, &message->base, stream_created);
}

/* All that it names is there. */
static void prepared(struct call *call)
{
    if (call->is_update) {
        struct view view = view_of(call);
        view.version++;
        view.destination = hide_secrets(&call->r->arena, call->merged);
        store(call, &view);
    } else if (call->starts) {
        create_source(call);
    } else {
        define(call);
    }
}

static bool authorize_source(struct call *call, bool is_direct)
{
    if (is_direct) {
        gateway_skip_role(call->r, ACCESS_SOURCE);
    }
    return is_direct ||
           gateway_authorize(call->r, ACCESS_SOURCE, gateway_stream(call->r, call->spec.source));
}

/* call->merged is the destination's whole configuration. */
static void configure(struct call *call)
{
    struct error error = {0};
    if (call->is_update && !authorize_source(call, call_is_direct(call))) {
        return;
    }
    call->config.spec = &call->spec;
    (void)snprintf(call->spec.arn, sizeof(call->spec.arn), "%s", call_arn(call));
    (void)snprintf(call->spec.target, sizeof(call->spec.target), "%s", call->name); /* its own */
    if (config_read(call->kind, call->merged, &call->config, &error) != STATUS_OK) {
        call_refuse(call, INVALID_ARGUMENT, "%s", error.text);
        return;
    }
    if (gateway_is_dev(call->r->gateway) &&
        value_count(value_get(call->merged, "BufferingHints")) == 0) {
        call->spec.interval_ms = 0; /* no test waits five minutes, and emulators do not buffer */
    }
    firehose_prepare(call, prepared);
}

/* False: answered. A Kinesis stream is delivered from now on, as on AWS. */
static bool take_source(struct call *call)
{
    const struct value *source = value_get(call->in, "KinesisStreamSourceConfiguration");
    struct bytes type = value_bytes(call->in, "DeliveryStreamType");
    if (value_has(call->in, "MSKSourceConfiguration") ||
        value_has(call->in, "DatabaseSourceConfiguration")) {
        call_refuse(call, INVALID_ARGUMENT,
                    "Amazon MSK and databases are not supported as sources.");
        return false;
    }
    call->starts = source == NULL;
    bool fits =
        type.size == 0 ||
        bytes_equal(type, bytes_of_string(call->starts ? "DirectPut" : "KinesisStreamAsSource"));
    if (!fits) {
        call_refuse(call, INVALID_ARGUMENT, "DeliveryStreamType %.*s %s", (int)type.size,
                    (const char *)type.data,
                    call->starts ? "is not supported yet, or its source is missing."
                                 : "does not fit the source that is given.");
        return false;
    }
    if (call->starts) {
        (void)snprintf(call->spec.source, sizeof(call->spec.source), FIREHOSE_STREAM "%s",
                       call->name);
        return authorize_source(call, true);
    }
    struct bytes name = arn_name(value_bytes(source, "KinesisStreamARN"), ":stream/");
    (void)snprintf(call->spec.source, sizeof(call->spec.source), "%.*s",
                   (int)(name.size > 128 ? 128 : name.size), (const char *)name.data);
    call->spec.from = SPEC_AT_TIMESTAMP;
    call->spec.from_ms = gateway_wall_ms(call->r->gateway);
    if (!authorize_source(call, false)) {
        return false;
    }
    if (name.size == 0 ||
        route_stream_by_name(call->r->options->route, call->spec.source) == NULL) {
        call_refuse(call, "ResourceNotFoundException", "Stream %s under account %s not found.",
                    call->spec.source, gateway_account(call->r->gateway));
        return false;
    }
    return true;
}

void firehose_create(struct call *call)
{
    call->merged = find_destination(call);
    spec_init(&call->spec);
    const struct value *tags = value_get(call->in, "Tags");
    if (call->merged == NULL || !check_container(call, tags) || !check_tags(call, tags) ||
        !take_source(call)) {
        return;
    }
    if (!value_has(call->in, ENCRYPTION) || firehose_check_encryption(call, call->starts)) {
        configure(call);
    }
}

/* ---- update ---- */

/* Member by member; what the update does not name stays. */
static struct value *merge(struct arena *arena, const struct value *old, const struct value *update)
{
    struct value *merged = value_new(arena, VALUE_STRUCT);
    const struct value *const both[] = {old, update};
    for (size_t i = 0; i < 2 && merged != NULL; i++) {
        VALUE_FOR_EACH(item, both[i])
        {
            struct value *copy = value_new(arena, item->kind);
            if (copy != NULL) {
                *copy = *item;
                copy->next = NULL;
                (void)value_put(merged, item->name, copy);
            }
        }
    }
    return merged;
}

#define CONVERSION "DataFormatConversionConfiguration"

/* Updates name two members otherwise, and a conversion is changed part by part. */
static const struct value *merge_all(struct arena *arena, const struct value *old,
                                     const struct value *update)
{
    static const char *const inner[][2] = {{"S3Update", "S3Configuration"},
                                           {"S3BackupUpdate", "S3BackupConfiguration"},
                                           {CONVERSION, CONVERSION}};
    struct value *merged = merge(arena, old, update);
    for (size_t i = 0; i < 3 && merged != NULL; i++) {
        const struct value *given = value_get(update, inner[i][0]);
        if (given != NULL) {
            struct value *both = merge(arena, value_get(old, inner[i][1]), given);
            (void)value_put(merged, bytes_of_string(inner[i][1]), both);
        }
    }
    /* A search destination has either of these, so one replaces the other. */
    bool has_domain = value_bytes(update, "DomainARN").size > 0,
         has_endpoint = value_bytes(update, "ClusterEndpoint").size > 0;
    if (merged != NULL && has_domain != has_endpoint) {
        value_remove(merged, has_domain ? "ClusterEndpoint" : "DomainARN");
    }
    return merged;
}

static const struct value *find_update(struct call *call)
{
    char name[80];
    call->kind = destination_named(value_bytes(call->view, "kind"));
    (void)snprintf(name, sizeof(name), "%sDestinationUpdate", destination_name(call->kind));
    const struct value *update = value_get(call->in, name);
    return update == NULL && call->kind == DESTINATION_S3
               ? value_get(call->in, "S3DestinationUpdate")
               : update;
}

/* All but where the records come from is read anew. */
static void configure_update(struct call *call, const struct value *update)
{
    struct spec *stored = gateway_take(call->r, sizeof(*stored));
    if (stored == NULL) {
        return;
    }
    *stored = call->spec;
    call->stored = stored;
    call->merged = merge_all(&call->r->arena, value_get(call->view, "destination"), update);
    spec_init(&call->spec);
    memcpy(call->spec.source, stored->source, sizeof(stored->source));
    call->spec.from = stored->from;
    call->spec.from_ms = stored->from_ms;
    call->spec.keeps_milliseconds = stored->keeps_milliseconds;
    call->is_update = true;
    configure(call);
}

static void merge_destination(struct call *call)
{
    const struct value *update = find_update(call);
    struct bytes version = value_bytes(call->in, "CurrentDeliveryStreamVersionId");
    struct bytes id = value_bytes(call->in, "DestinationId");
    char now[16];
    (void)snprintf(now, sizeof(now), "%lld", (long long)value_int(call->view, "version", 1));
    if (!bytes_equal(id, bytes_of_string("destinationId-000000000001"))) {
        call_refuse(call, INVALID_ARGUMENT, "Destination Id %.*s not found", (int)id.size,
                    (const char *)id.data);
    } else if (!bytes_equal(version, bytes_of_string(now))) {
        call_refuse(
            call, "ConcurrentModificationException",
            "Cannot update firehose: %s since the current version id: %s and specified version "
            "id: %.*s do not match",
            call->name, now, (int)version.size, (const char *)version.data);
    } else if (update == NULL) {
        call_refuse(call, INVALID_ARGUMENT, "The type of a destination cannot be changed.");
    } else if (check_container(call, update) &&
               check_container(call, value_get(update, "S3Update")) &&
               check_container(call, value_get(update, "S3BackupUpdate")) &&
               check_container(call, value_get(update, CONVERSION))) {
        configure_update(call, update);
    }
}

void firehose_update(struct call *call)
{
    call_fetch(call, merge_destination);
}

/* ---- delete ---- */

static void stream_deleted(struct gateway_request *r, enum status status, const char *text,
                           const void *reply)
{
    struct call *call = r->state;
    (void)reply;
    if (status == STATUS_OK || status == STATUS_NOT_FOUND) {
        call_answer_nothing(call);
    } else {
        call_refuse(call, "ServiceUnavailableException", "%s", text);
    }
}

void firehose_delete_stream(struct call *call, gateway_result *on_reply)
{
    Weir__DeleteStream *message = gateway_take(call->r, sizeof(*message));
    if (message == NULL) {
        return;
    }
    weir__delete_stream__init(message);
    message->name = call->spec.source;
    message->request = gateway_retry_id(call->r);
    gateway_try_controller(call->r, RPC_DELETE_STREAM, &message->base, on_reply);
}

static void delete_stream(struct call *call)
{
    const struct route_stream *stream =
        route_stream_by_name(call->r->options->route, call->spec.source);
    if (!call_is_direct(call) || (stream != NULL && !firehose_owns(stream))) {
        call_answer_nothing(call);
    } else {
        firehose_delete_stream(call, stream_deleted);
    }
}

static void own_target_deleted(struct gateway_request *r, enum status status, const char *text,
                               const void *reply)
{
    (void)status; /* it is of no use to anybody; a delivery stream of the same name replaces it */
    (void)text;
    (void)reply;
    delete_stream(r->state);
}

static void definition_deleted(struct call *call, const Weir__DefinitionReply *reply)
{
    (void)reply;
    if (!call->spec.own_target) {
        delete_stream(call);
        return;
    }
    gateway_begin_definition(call->r, &call->look, &call->wanted, DEFINITION_ACTION(DELETE),
                             TARGET_OWN_KIND, call->name);
    gateway_try_controller(call->r, RPC_DEFINITION_CONTROL, &call->look.base, own_target_deleted);
}

static void delete_definition(struct call *call)
{
    (void)snprintf(call->application, sizeof(call->application), SPEC_APPLICATION "%s", call->name);
    call->control.application = call->application;
    call_ask(call, WEIR__DEFINITION_CONTROL__ACTION__DELETE, definition_deleted);
}

void firehose_delete(struct call *call)
{
    call_fetch(call, delete_definition);
}

/* ---- tags ---- */

static bool is_named(const struct value *keys, struct bytes key)
{
    VALUE_FOR_EACH(item, keys)
    {
        struct bytes name =
            item->kind == VALUE_STRUCT ? value_bytes(item, "Key") : value_own_bytes(item);
        if (bytes_equal(name, key)) {
            return true;
        }
    }
    return false;
}

static void copy_into(struct arena *arena, struct value *list, const struct value *item)
{
    struct value *copy = value_new(arena, item->kind);
    if (copy != NULL) {
        *copy = *item;
        copy->next = NULL;
        value_append(list, (struct bytes){0}, copy);
    }
}

/* Those that stay, and then the new ones. */
static void change_tags(struct call *call)
{
    struct arena *arena = &call->r->arena;
    const struct value *added = value_get(call->in, "Tags");
    const struct value *removed = value_get(call->in, "TagKeys");
    struct value *tags = value_new(arena, VALUE_LIST);
    VALUE_FOR_EACH(item, value_get(call->view, "tags"))
    {
        struct bytes key = value_bytes(item, "Key");
        if (!is_named(added, key) && !is_named(removed, key)) {
            copy_into(arena, tags, item);
        }
    }
    VALUE_FOR_EACH(item, added)
    {
        copy_into(arena, tags, item);
    }
    if (check_tags(call, tags)) {
        struct view view = view_of(call);
        view.tags = tags;
        store(call, &view);
    }
}

void firehose_tag(struct call *call)
{
    if (value_count(value_get(call->in, "Tags")) > TAGS_MAX) {
        call_refuse(call, "ValidationException",
                    "1 validation error detected: Value at 'tags' failed to satisfy constraint: "
                    "Member must have length less than or equal to 50");
    } else if (check_container(call, value_get(call->in, "Tags"))) {
        call_fetch(call, change_tags);
    }
}

void firehose_untag(struct call *call)
{
    if (check_container(call, value_get(call->in, "TagKeys"))) {
        call_fetch(call, change_tags);
    }
}
