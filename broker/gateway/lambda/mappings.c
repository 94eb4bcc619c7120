/* The operations on event source mappings. */
#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/hex.h"
#include "base/minmax.h"
#include "base/sha256.h"
#include "broker/gateway/lambda/private.h"
#include "broker/gateway/messaging.h"
#include "broker/queue/catalog/catalog.h"
#include "lib/delivery/spec/report.h"

enum { PAGE_MAX = 100, TAGS_MAX = 50 };

static void ask(struct gateway_request *r, gateway_reply *on_reply)
{
    struct mapping_request *m = r->state;
    gateway_ask_controller(r, RPC_DEFINITION_CONTROL, &m->control.base, on_reply);
}

static void ask_for_all(struct gateway_request *r, gateway_reply *on_reply)
{
    struct mapping_request *m = r->state;
    lambda_begin_call(r, DEFINITION_ACTION(LIST));
    m->control.bodies = true;
    m->control.want_reports = r->rule == ACCESS_lambda_ListEventSourceMappings;
    ask(r, on_reply);
}

/* ---- descriptions ---- */

static void respond(struct gateway_request *r, uint16_t http_status, const struct value *output)
{
    AUTO(json_release) struct json json = {.compact = true};
    tree_write(&json, NULL, output);
    if (json.failed || r->arena.failed) {
        gateway_fail(r, STATUS_NO_MEMORY, NULL);
    } else {
        gateway_respond(r, http_status, &json.out);
    }
}

static const char *uuid_of(const Weir__Definition *row)
{
    return row->name + strlen(MAPPING_PREFIX);
}

/* The worst that a worker reports. Their own texts may quote records, so they are not passed on. */
static const char *last_result(const Weir__DefinitionReply *reported, uint64_t id)
{
    bool has_succeeded = false, has_trouble = false;
    for (size_t i = 0; reported != NULL && i < reported->n_reports; i++) {
        const Weir__DefinitionReport *from = reported->reports[i];
        struct report report;
        if (from->definition != id ||
            report_parse(bytes_of(from->body.data, from->body.len), &report) != STATUS_OK) {
            continue;
        }
        if (report.last_result == REPORT_NO_CONSUMER) {
            return "PROBLEM: The stream consumer is deregistered";
        }
        if (report.last_result == REPORT_FAILED) {
            return "PROBLEM: Function call failed";
        }
        has_succeeded |= report.last_result == REPORT_SUCCEEDED;
        has_trouble |= report.trouble[0] != '\0';
    }
    return has_trouble     ? "PROBLEM: Records are waiting. weirctl delivery describe shows why"
           : has_succeeded ? "OK"
                           : "No records processed";
}

static struct value *describe(struct gateway_request *r, const Weir__Definition *row,
                              const struct value *settings)
{
    const struct mapping_request *m = r->state;
    struct arena *arena = &r->arena;
    struct value *out = lambda_merge(arena, settings, NULL);
    const char *state = row->paused ? "Disabled" : "Enabled";
    value_remove(out, "Tags");
    value_add_text(arena, out, "UUID", uuid_of(row));
    value_add_text(arena, out, "EventSourceMappingArn", gateway_arn(r, ARN_MAPPING, uuid_of(row)));
    value_add_text(arena, out, "State",
                   r->rule == ACCESS_lambda_DeleteEventSourceMapping ? "Deleting" : state);
    value_add_text(arena, out, "StateTransitionReason", "USER_INITIATED");
    value_add_text(arena, out, "LastProcessingResult", last_result(m->reported, row->id));
    value_add_real(arena, out, "LastModified", (double)row->changed_ms / 1000);
    return out;
}

void lambda_get(struct gateway_request *r)
{
    const struct mapping_request *m = r->state;
    respond(r, 200, describe(r, m->row, m->stored));
}

/* An empty `source` or `function` stands for any. */
static bool connects(const struct value *settings, struct bytes source, struct bytes function)
{
    return settings != NULL &&
           (source.size == 0 || bytes_equal(source, value_bytes(settings, "EventSourceArn"))) &&
           (function.size == 0 || bytes_equal(function, value_bytes(settings, "FunctionArn")));
}

static void on_listed(struct gateway_request *r, const void *reply)
{
    struct mapping_request *m = r->state;
    const Weir__DefinitionReply *all = m->reported = reply;
    const char *marker = messaging_text(r, value_bytes(r->input, "Marker"));
    struct bytes function =
        value_has(r->input, "FunctionName") ? lambda_function_arn(r) : (struct bytes){0};
    uint32_t most = PAGE_MAX;
    if (value_has(r->input, "MaxItems") &&
        (!messaging_number(value_bytes(r->input, "MaxItems"), &most) || most == 0)) {
        (void)lambda_invalid(r, "MaxItems must be a positive number.");
        return;
    }
    struct value *out = value_new(&r->arena, VALUE_STRUCT);
    struct value *page = value_add_list(&r->arena, out, "EventSourceMappings");
    for (size_t i = 0; i < all->n_definitions; i++) {
        const Weir__Definition *row = all->definitions[i];
        const struct value *settings = lambda_settings_of(r, row);
        if (!connects(settings, value_bytes(r->input, "EventSourceArn"), function) ||
            strcmp(uuid_of(row), marker) < 0) {
            continue;
        }
        if (value_count(page) == min_u64(most, PAGE_MAX)) {
            value_add_text(&r->arena, out, "NextMarker", uuid_of(row));
            break;
        }
        value_add_copy(&r->arena, page, NULL, describe(r, row, settings));
    }
    respond(r, 200, out);
}

void lambda_list(struct gateway_request *r)
{
    ask_for_all(r, on_listed);
}

/* ---- changes ---- */

static void on_changed(struct gateway_request *r, const void *reply)
{
    const struct mapping_request *m = r->state;
    const Weir__DefinitionReply *changed = reply;
    if (changed->n_definitions == 1) {
        respond(r, 202, describe(r, changed->definitions[0], m->settings));
    } else {
        gateway_fail(r, STATUS_INTERNAL, NULL);
    }
}

static void set_enabled(struct gateway_request *r)
{
    struct mapping_request *m = r->state;
    lambda_begin_call(r, DEFINITION_ACTION(PAUSE));
    m->definition.paused = !value_bool(r->input, "Enabled", true);
    ask(r, on_changed);
}

static void on_stored(struct gateway_request *r, const void *reply)
{
    const struct mapping_request *m = r->state;
    if (m->row != NULL && value_has(r->input, "Enabled")) {
        set_enabled(r);
    } else {
        on_changed(r, reply);
    }
}

/* Stores `spec` and `settings`, unless another request has changed the mapping meanwhile. */
static void store(struct gateway_request *r, gateway_reply *on_reply)
{
    struct mapping_request *m = r->state;
    AUTO(json_release) struct json json = {.compact = true};
    spec_write(&m->spec, &json);
    if (json.failed) {
        gateway_fail(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    struct bytes unclosed = bytes_of(json.out.data, json.out.size - 1);
    struct bytes settings = tree_text(&r->arena, m->settings);
    lambda_begin_call(r, m->row == NULL ? DEFINITION_ACTION(CREATE) : DEFINITION_ACTION(UPDATE));
    m->definition.body = messaging_binary(arena_format(
        &r->arena, "%.*s,\"mapping\":%.*s}", PRINT_BYTES(unclosed), PRINT_BYTES(settings)));
    m->definition.paused = !value_bool(r->input, "Enabled", true);
    m->control.expected_version = m->row == NULL ? 0 : m->row->version;
    ask(r, on_reply);
}

/* A second mapping between one source and function would invoke it twice. Requests that have seen the
 * same list get the same UUID, so only one of them succeeds. */
static void store_unless_duplicate(struct gateway_request *r, const void *reply)
{
    struct mapping_request *m = r->state;
    const Weir__DefinitionReply *all = reply;
    struct bytes source = value_bytes(m->settings, "EventSourceArn"),
                 function = value_bytes(m->settings, "FunctionArn");
    for (size_t i = 0; i < all->n_definitions; i++) {
        const Weir__Definition *row = all->definitions[i];
        if ((m->row == NULL || row->id != m->row->id) &&
            connects(lambda_settings_of(r, row), source, function)) {
            gateway_reject_code(
                r, 409, "ResourceConflictException",
                "A mapping of this source and function already exists, with UUID %s", uuid_of(row));
            return;
        }
    }
    if (m->row == NULL) {
        uint8_t digest[SHA256_BYTES];
        char uuid[UUID_TEXT_BYTES];
        sha256_of(arena_format(&r->arena, "%" PRIu64 " %.*s %.*s", all->revision,
                               PRINT_BYTES(source), PRINT_BYTES(function)),
                  digest);
        uuid_write_random(digest, uuid);
        m->uuid = messaging_text(r, bytes_of_string(uuid));
    }
    store(r, on_stored);
}

/* These return false if the request has been rejected, or runs again later. */

static const Weir__Consumer *consumer_of(struct gateway_request *r, struct access_resource stream,
                                         const char *arn)
{
    for (size_t i = 0; stream.stream != NULL && i < stream.stream->n_consumers; i++) {
        const Weir__Consumer *consumer = stream.stream->consumers[i];
        char own[ARN_BYTES];
        if (strcmp(arn, arn_of_consumer(gateway_scope(r), stream.name, consumer->name,
                                        consumer->created_s, own)) == 0) {
            return consumer;
        }
    }
    return NULL;
}

/* A worker reads the stream itself, so a consumer's permission alone is not enough. */
static bool find_stream(struct gateway_request *r, const char *name)
{
    const struct mapping_request *m = r->state;
    const struct access_resource stream = gateway_stream(r, name);
    struct access_resource consumer = stream;
    consumer.kind = ARN_CONSUMER;
    consumer.arn = messaging_text(r, value_bytes(m->settings, "EventSourceArn"));
    consumer.consumer = consumer_of(r, stream, consumer.arn);
    bool names_consumer = strchr(consumer.arn, '/') != strrchr(consumer.arn, '/');
    bool is_found = names_consumer ? consumer.consumer != NULL : stream.stream != NULL;
    if (!is_found && gateway_refresh_metadata(r, bytes_of_string(name), gateway_run)) {
        return false;
    }
    return gateway_authorize(r, ACCESS_SOURCE, stream) &&
           (!names_consumer || gateway_authorize(r, ACCESS_SOURCE, consumer)) &&
           (is_found || lambda_invalid(r, "EventSourceArn: there is no %s %s.",
                                       names_consumer ? "such consumer of" : "stream", name));
}

static bool find_queue(struct gateway_request *r, struct spec *spec)
{
    const Weir__QueueRow *row = catalog_find(r->options->catalog, bytes_of_string(spec->source));
    if (!messaging_catalog_is_current(r, row == NULL, false, "queues") ||
        !gateway_authorize_queue(r, ACCESS_SOURCE, spec->source)) {
        return false;
    }
    if (row == NULL) {
        return lambda_invalid(r, "EventSourceArn: there is no queue %s.", spec->source);
    }
    /* For health and for 1.0.0. Retries follow the queue's present timeout. */
    spec->retry_delay_ms =
        min_u64((uint64_t)row->settings->visibility_s * 1000, SPEC_RETRY_DELAY_MAX_MS);
    return true;
}

static bool find_function(struct gateway_request *r, struct mapping_request *m)
{
    char *name = m->spec.target;
    if (!gateway_authorize(r, ACCESS_DESTINATION, gateway_resource(r, ARN_FUNCTION, name, NULL))) {
        return false;
    }
    bool is_found = gateway_choose_function(m->targets, name, m->spec.function_name);
    return gateway_authorize(r, ACCESS_TARGET, gateway_resource(r, ARN_TARGET, name, NULL)) &&
           (is_found || lambda_invalid(r, NO_FUNCTION_FORMAT, name, name));
}

static bool find_failure_queue(struct gateway_request *r, const char *name)
{
    if (!gateway_authorize_queue(r, ACCESS_DEAD_LETTERS, name)) {
        return false;
    }
    const Weir__QueueRow *row = catalog_find(r->options->catalog, bytes_of_string(name));
    return name[0] == '\0' || (row != NULL && row->kind == WEIR__QUEUE_ROW__KIND__STANDARD) ||
           lambda_invalid(r, "DestinationConfig: there is no standard queue %s.", name);
}

static bool find_failure_topic(struct gateway_request *r, const char *name)
{
    if (name[0] == '\0') {
        return true;
    }
    const Weir__TopicRow *row = catalog_topic_find(r->options->catalog, bytes_of_string(name));
    return messaging_catalog_is_current(r, row == NULL, false, "topics") &&
           gateway_authorize(r, ACCESS_DEAD_LETTERS, gateway_topic(r, name, row)) &&
           ((row != NULL && row->entrance == 0) ||
            lambda_invalid(r, "DestinationConfig: there is no standard topic %s.", name));
}

static bool find_failure_bucket(struct gateway_request *r, struct mapping_request *m)
{
    struct spec *spec = &m->spec;
    spec->backup[0] = '\0'; /* a function has no role */
    if (spec->backup_bucket[0] == '\0') {
        return true;
    }
    return gateway_choose_store(m->targets, spec->backup, spec->backup_bucket)
               ? gateway_authorize_target(r, spec->backup) && gateway_authorize_prefixes(r, spec)
               : lambda_invalid(r, "DestinationConfig: " NO_STORE_FORMAT, "of a function",
                                spec->backup_bucket);
}

static void on_targets(struct gateway_request *r, const void *targets)
{
    struct mapping_request *m = r->state;
    m->targets = targets;
    gateway_run(r);
}

void lambda_configure(struct gateway_request *r)
{
    struct mapping_request *m = r->state;
    if (m->targets == NULL) {
        gateway_list_targets(r, on_targets);
    } else if (lambda_read_settings(r) &&
               (m->spec.from_queue ? find_queue(r, &m->spec) : find_stream(r, m->spec.source)) &&
               find_function(r, m) && find_failure_queue(r, m->spec.failure_queue) &&
               find_failure_topic(r, m->spec.failure_topic) && find_failure_bucket(r, m)) {
        ask_for_all(r, store_unless_duplicate);
    }
}

void lambda_update(struct gateway_request *r)
{
    bool only_disables = value_count(r->input) == 2 && !value_bool(r->input, "Enabled", true);
    if (only_disables) { /* this works when source or function are gone */
        gateway_skip_role(r, ACCESS_SOURCE);
        gateway_skip_role(r, ACCESS_DESTINATION);
        gateway_skip_role(r, ACCESS_TARGET);
        gateway_skip_role(r, ACCESS_DEAD_LETTERS);
        set_enabled(r);
    } else {
        lambda_configure(r);
    }
}

void lambda_delete(struct gateway_request *r)
{
    struct mapping_request *m = r->state;
    lambda_begin_call(r, DEFINITION_ACTION(DELETE));
    m->control.application =
        messaging_text(r, arena_format(&r->arena, SPEC_APPLICATION "%s", m->row->name));
    ask(r, on_changed);
}

/* ---- tags ---- */

void lambda_list_tags(struct gateway_request *r)
{
    const struct mapping_request *m = r->state;
    struct value *out = value_new(&r->arena, VALUE_STRUCT);
    value_add_copy(&r->arena, out, "Tags",
                   lambda_merge(&r->arena, value_get(m->stored, "Tags"), NULL));
    respond(r, 200, out);
}

static void on_tagged(struct gateway_request *r, const void *reply)
{
    (void)reply;
    gateway_respond(r, 204, &(struct buf){0});
}

void lambda_change_tags(struct gateway_request *r)
{
    struct mapping_request *m = r->state;
    struct value *tags =
        lambda_merge(&r->arena, value_get(m->stored, "Tags"), value_get(r->input, "Tags"));
    VALUE_FOR_EACH(key, value_get(r->input, "TagKeys"))
    {
        value_remove(tags, messaging_text(r, value_own_bytes(key)));
    }
    if (value_count(tags) > TAGS_MAX) {
        (void)lambda_invalid(r, "A mapping has at most %d Tags.", TAGS_MAX);
        return;
    }
    (void)value_put(m->settings, bytes_of_string("Tags"), tags);
    store(r, on_tagged);
}
