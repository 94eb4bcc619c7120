#include "broker/gateway/firehose/firehose.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/text.h"
#include "broker/gateway/firehose/internal.h"
#include "broker/gateway/firehose/shapes.h"

/* ---- answers ---- */

void call_refuse(struct call *call, const char *code, const char *format, ...)
{
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    bool ours = strcmp(code, "ServiceUnavailableException") == 0;
    gateway_reject_code(call->r, ours ? 503 : 400, code, "%s", text);
}

void call_not_found(struct call *call)
{
    call_refuse(call, "ResourceNotFoundException", "Firehose %s under account %s not found.",
                call->name, gateway_account(call->r->gateway));
}

void call_exists(struct call *call)
{
    call_refuse(call, "ResourceInUseException", "Firehose %s under accountId %s already exists",
                call->name, gateway_account(call->r->gateway));
}

void call_answer_nothing(struct call *call)
{
    struct json json = {.compact = true};
    json_object_begin(&json, NULL);
    json_object_end(&json);
    gateway_respond_json(call->r, &json);
}

const char *call_arn(const struct call *call)
{
    return gateway_arn(call->r, ARN_DELIVERY, call->name);
}

/* ---- definitions ---- */

static void reject_status(struct gateway_request *r, enum status status, const char *text)
{
    static const struct gateway_error errors[] = {
        {STATUS_STALE, 400, "ConcurrentModificationException"},
        {STATUS_LIMIT, 400, "LimitExceededException"},
        {STATUS_INVALID, 400, INVALID_ARGUMENT},
        {STATUS_OK, 503, "ServiceUnavailableException"},
    };
    if (status == STATUS_NOT_FOUND) {
        call_not_found(r->state);
    } else if (status == STATUS_EXISTS) {
        call_exists(r->state);
    } else {
        gateway_reject_mapped(r, errors, status, text);
    }
}

static void on_creation_undone(struct gateway_request *r, enum status status, const char *text,
                               const void *reply)
{
    const struct call *call = r->state;
    (void)status; /* a stream that stays is taken over by the next creation */
    (void)text;
    (void)reply;
    gateway_fail(r, call->failure, call->failure_text);
}

/* A new stream gets its tags only with the definition, and their team may have no shard left. */
static void on_result(struct gateway_request *r, enum status status, const char *text,
                      const void *reply)
{
    struct call *call = r->state;
    if (status == STATUS_OK) {
        call->asked(call, reply);
    } else if (status == STATUS_LIMIT && call->made_stream) {
        call->failure = status;
        call->failure_text = (const char *)arena_copy(&r->arena, bytes_of_string(text)).data;
        firehose_delete_stream(call, on_creation_undone);
    } else {
        gateway_fail(r, status, text);
    }
}

void call_ask(struct call *call, Weir__DefinitionControl__Action action,
              void (*asked)(struct call *call, const Weir__DefinitionReply *reply))
{
    call->asked = asked;
    call->control.action = action;
    if (action < WEIR__DEFINITION_CONTROL__ACTION__LIST) {
        call->control.request = gateway_retry_id(call->r);
    }
    gateway_try_controller(call->r, RPC_DEFINITION_CONTROL, &call->control.base, on_result);
}

bool call_read_row(struct call *call, const Weir__Definition *row)
{
    struct error error;
    const struct value *tree = NULL;
    struct bytes body = bytes_of(row->body.data, row->body.len);
    if (spec_parse(body, &call->spec, &error) != STATUS_OK || !call->spec.has_api ||
        tree_read(&call->r->arena, body, &tree) != STATUS_OK) {
        return false;
    }
    call->view = value_get(tree, "api");
    call->version = row->version;
    return call->view != NULL;
}

static void on_fetched(struct call *call, const Weir__DefinitionReply *reply)
{
    void (*next)(struct call *) = call->next;
    if (reply->n_definitions == 1 && call_read_row(call, reply->definitions[0])) {
        next(call);
    } else {
        call_not_found(call); /* weirctl has made it: it is a delivery, and no delivery stream */
    }
}

void call_fetch(struct call *call, void (*fetched)(struct call *call))
{
    call->next = fetched;
    call_ask(call, WEIR__DEFINITION_CONTROL__ACTION__GET, on_fetched);
}

bool call_set_body(struct call *call, const struct json *view)
{
    struct json json = {.compact = true};
    call->spec.has_api = false; /* written below */
    spec_write(&call->spec, &json);
    json.out.size -= json.failed ? 0 : 1; /* its last brace */
    json_raw(&json, "api", buf_bytes(&view->out));
    json_object_end(&json);
    struct bytes body = json.failed || view->failed
                            ? (struct bytes){0}
                            : arena_copy(&call->r->arena, buf_bytes(&json.out));
    json_release(&json);
    call->definition.body =
        (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)body.data, .len = body.size};
    if (body.data == NULL) {
        gateway_reject_status(call->r, STATUS_NO_MEMORY, NULL);
    }
    return body.data != NULL;
}

bool firehose_owns(const struct route_stream *stream)
{
    return stream != NULL && stream->attributes->for_firehose;
}

/* ---- operations ---- */

static void run_handler(struct gateway_request *r)
{
    static void (*const handlers[])(struct call * call) = {
#define OPERATION(name, handler, ...) firehose_##handler,
#include "broker/gateway/firehose/api.def"
    };
    handlers[r->operation](r->state);
}

static const struct gateway_operation operations[] = {
#define OPERATION(name, handler, input) \
    {#name, ACCESS_firehose_##name, &firehose_shape_##input, run_handler},
#include "broker/gateway/firehose/api.def"
};

static bool on_input(struct gateway_request *r)
{
    struct call *call = r->state;
    struct bytes name = value_bytes(r->input, "DeliveryStreamName");
    CHECK(name.size < sizeof(call->name)); /* its shape allows 64 ASCII characters */
    (void)snprintf(call->name, sizeof(call->name), "%.*s", PRINT_BYTES(name));
    call->r = r;
    call->in = r->input;
    gateway_begin_definition(r, &call->control, &call->definition, DEFINITION_ACTION(GET),
                             SPEC_KIND, call->name);
    return true;
}

static void on_tags_reply(struct gateway_request *r, enum status status, const char *text,
                          const void *reply)
{
    struct call *call = r->state;
    const struct value *tree = NULL;
    if (status != STATUS_NOT_FOUND &&
        tree_read(&r->arena, gateway_definition_body(reply), &tree) != STATUS_OK) {
        call_refuse(call, "ServiceUnavailableException", "The tags cannot be read: %s", text);
        return;
    }
    call->view = value_get(tree, "api");
    call->has_tags = true;
    gateway_run(r);
}

struct access_resource call_resource(struct call *call)
{
    struct access_resource resource = gateway_resource(call->r, access_kind(call->r->rule),
                                                       call->name, value_get(call->view, "tags"));
    resource.stream = firehose_key_holder(call);
    return resource;
}

/* Only the controllers have the tags, so they are fetched if a policy asks for them. */
static bool find(struct gateway_request *r)
{
    struct call *call = r->state;
    if (call->has_tags || call->name[0] == '\0') {
        return gateway_authorize(r, ACCESS_OWN, call_resource(call));
    }
    enum access_verdict verdict = gateway_authorize_partly(r, ACCESS_OWN, call_resource(call));
    if (verdict == ACCESS_NEEDS_FACTS) {
        gateway_try_controller(r, RPC_DEFINITION_CONTROL, &call->control.base, on_tags_reply);
    }
    return verdict == ACCESS_ALLOWED;
}

static void on_unknown(struct gateway_request *r)
{
    gateway_reject_code(r, 400, "UnknownOperationException", "Firehose has no operation '%.*s'.",
                        PRINT_BYTES(utf8_cut(gateway_target(r), 64)));
}

static void reject_input(struct gateway_request *r, const struct api_error *error)
{
    if (error->exception == EXCEPTION_SERIALIZATION && error->text.size == 0) {
        gateway_reject(r, error->exception, "The request is not valid JSON.");
    } else {
        gateway_reject_error(r, error);
    }
}

const struct gateway_service firehose_service = {
    .name = "firehose",
    GATEWAY_OPERATIONS(operations),
    .request_bytes = sizeof(struct call),
    .on_unknown = on_unknown,
    .on_input = on_input,
    .find = find,
    .reject_input = reject_input,
    .reject_status = reject_status,
};
