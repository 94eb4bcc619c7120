#include "broker/gateway/firehose/firehose.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/text.h"
#include "broker/gateway/authorize.h"
#include "broker/gateway/firehose/internal.h"
#include "broker/gateway/firehose/shapes.h"
#include "lib/aws/api.h"
#include "proto/schema/in_arena.h"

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

void call_answer(struct call *call, struct json *json)
{
    if (json->failed) {
        gateway_reject_status(call->r, STATUS_NO_MEMORY, NULL);
    } else {
        gateway_respond(call->r, 200, &json->out);
    }
    json_release(json);
}

void call_answer_nothing(struct call *call)
{
    struct json json = {.compact = true};
    json_object_begin(&json, NULL);
    json_object_end(&json);
    call_answer(call, &json);
}

void call_arn(const struct call *call, char out[FIREHOSE_ARN_BYTES])
{
    const struct gateway *gateway = call->r->gateway;
    (void)snprintf(out, FIREHOSE_ARN_BYTES, "arn:aws:firehose:%s:%s:deliverystream/%s",
                   call->r->caller.region, gateway_account(gateway), call->name);
}

/* ---- definitions ---- */

static void answered(struct gateway_request *r, enum status status, const char *text,
                     struct bytes body)
{
    struct call *call = r->state;
    Weir__DefinitionReply *reply =
        status == STATUS_OK ? weir__definition_reply__unpack(NULL, body.size, body.data) : NULL;
    if (reply != NULL) {
        call->asked(call, reply);
    } else if (status == STATUS_NOT_FOUND) {
        call_not_found(call);
    } else if (status == STATUS_EXISTS) {
        call_exists(call);
    } else if (status == STATUS_STALE) {
        call_refuse(call, "ConcurrentModificationException", "%s", text);
    } else if (status == STATUS_LIMIT) {
        call_refuse(call, "LimitExceededException", "%s", text);
    } else {
        call_refuse(call, "ServiceUnavailableException", "%s", text);
    }
    weir__definition_reply__free_unpacked(reply, NULL);
}

void call_ask(struct call *call, Weir__DefinitionControl__Action action,
              void (*asked)(struct call *call, const Weir__DefinitionReply *reply))
{
    call->asked = asked;
    call->control.action = action;
    call->control.definition = &call->definition;
    if (action < WEIR__DEFINITION_CONTROL__ACTION__LIST) {
        call->control.request = gateway_retry_id(call->r);
    }
    gateway_ask_controller(call->r, RPC_DEFINITION_CONTROL, &call->control.base, answered);
}

bool call_read_row(struct call *call, const Weir__Definition *row)
{
    struct error error;
    const struct value *tree = NULL;
    struct bytes body = arena_copy(&call->r->arena, bytes_of(row->body.data, row->body.len));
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
    call->definition.name = call->name;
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

static const struct operation {
    const char *name;
    void (*run)(struct call *call);
    const struct shape *input;
} operations[] = {
#define OPERATION(name, handler, input) {#name, firehose_##handler, &firehose_shape_##input},
#include "broker/gateway/firehose/api.def"
};

/* The action of a request, and its resource. */
struct permission {
    char action[80], arn[FIREHOSE_ARN_BYTES];
};

static struct permission permission_of(const struct call *call)
{
    struct permission needed = {.arn = "*"};
    (void)snprintf(needed.action, sizeof(needed.action), "firehose:%s",
                   operations[call->r->operation].name);
    if (call->name[0] != '\0') {
        call_arn(call, needed.arn);
    }
    return needed;
}

/* `tags` are the delivery stream's; NULL if it has none, or does not exist. */
static void run_with_tags(struct call *call, const struct value *tags)
{
    struct permission needed = permission_of(call);
    struct rights_request request = gateway_rights_request(call->r, needed.action, needed.arn);
    request.resource_tag_count = gateway_read_tags(call->r, tags, &request.resource_tags);
    gateway_add_request_tags(call->r, call->in, &request);
    if (gateway_authorize(call->r, &request)) {
        operations[call->r->operation].run(call);
    }
}

static void on_tags_reply(struct gateway_request *r, enum status status, const char *text,
                          struct bytes body)
{
    struct call *call = r->state;
    const struct value *tree = NULL;
    struct bytes kept = arena_copy(&r->arena, body);
    const Weir__DefinitionReply *reply =
        status == STATUS_OK
            ? weir__definition_reply__unpack(IN_ARENA(&r->arena), kept.size, kept.data)
            : NULL;
    const Weir__Definition *row =
        reply != NULL && reply->n_definitions == 1 ? reply->definitions[0] : NULL;
    if (status != STATUS_NOT_FOUND &&
        (row == NULL ||
         tree_read(&r->arena, bytes_of(row->body.data, row->body.len), &tree) != STATUS_OK)) {
        call_refuse(call, "ServiceUnavailableException", "The tags cannot be read: %s", text);
        return;
    }
    run_with_tags(call, value_get(value_get(tree, "api"), "tags"));
}

/* A policy has a condition on tags, which the controllers have. */
static void fetch_tags(struct call *call)
{
    struct question {
        Weir__DefinitionControl control;
        Weir__Definition definition;
    } *question = arena_take(&call->r->arena, sizeof(*question));
    if (question == NULL || call->name[0] == '\0') {
        run_with_tags(call, NULL);
        return;
    }
    *question = (struct question){call->control, call->definition};
    question->definition.name = call->name;
    question->control.definition = &question->definition;
    question->control.action = WEIR__DEFINITION_CONTROL__ACTION__GET;
    gateway_ask_controller(call->r, RPC_DEFINITION_CONTROL, &question->control.base, on_tags_reply);
}

static void run(struct call *call, const struct operation *operation)
{
    struct bytes name = value_bytes(call->in, "DeliveryStreamName");
    CHECK(name.size < sizeof(call->name)); /* its shape allows 64 ASCII characters */
    if (name.size > 0) {
        memcpy(call->name, name.data, name.size);
    }
    struct permission needed = permission_of(call);
    enum gateway_verdict verdict = gateway_authorize_partly(call->r, needed.action, needed.arn);
    if (verdict == GATEWAY_ALLOWED) {
        operation->run(call);
    } else if (verdict == GATEWAY_NEEDS_FACTS) {
        fetch_tags(call);
    }
}

static const char *operation_name(uint32_t operation)
{
    return operation < sizeof(operations) / sizeof(*operations) ? operations[operation].name : NULL;
}

static void on_request(struct gateway_request *r)
{
    struct call *call = arena_take(&r->arena, sizeof(*call));
    if (call == NULL) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    if (r->operation == GATEWAY_NO_OPERATION) {
        gateway_reject_code(r, 400, "UnknownOperationException",
                            "Firehose has no operation '%.*s'.",
                            PRINT_BYTES(utf8_cut(gateway_target(r), 64)));
        return;
    }
    const struct operation *found = &operations[r->operation];
    r->state = call;
    call->r = r;
    weir__definition_control__init(&call->control);
    weir__definition__init(&call->definition);
    call->definition.kind = (char *)(uintptr_t)SPEC_KIND;
    struct api_error error;
    if (api_parse(found->input, API_JSON, r->http->body, &r->arena, &call->in, &error) !=
        STATUS_OK) {
        if (error.exception == EXCEPTION_SERIALIZATION && error.text.size == 0) {
            error.text = bytes_of_string("The request is not valid JSON.");
        }
        gateway_reject_error(r, &error);
    } else {
        run(call, found);
    }
}

const struct gateway_service firehose_service = {
    .name = "firehose",
    .operation_name = operation_name,
    .on_request = on_request,
};
