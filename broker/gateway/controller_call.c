#include "broker/gateway/controller_call.h"

#include <stdio.h>

#include "base/check.h"
#include "base/random.h"
#include "broker/gateway/private.h"
#include "lib/analytics/worker_request.h"
#include "lib/delivery/spec/target.h"
#include "proto/schema/history.pb-c.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/metadata.pb-c.h"
#include "proto/schema/queue_rows.pb-c.h"
#include "proto/schema/service.pb-c.h"
#include "proto/schema/site_rules.h"
#include "proto/schema/table.pb-c.h"
#include "proto/schema/topic.pb-c.h"

enum { ATTEMPT_MS = 2500, RETRY_ID_BYTES = 16 };

static void send_attempt(struct controller_call *call);

static bool may_retry(enum status status)
{
    return status == STATUS_NOT_ACTIVE || status == STATUS_UNAVAILABLE || status == STATUS_BUSY ||
           status == STATUS_TIMEOUT || status == STATUS_CLOSING || status == STATUS_UNCERTAIN ||
           status == STATUS_NO_QUORUM;
}

static void finish(struct controller_call *call, enum status status, const char *text,
                   struct bytes body)
{
    struct gateway_request *r = call->r;
    call->done(call, status, text, body);
    if (r != NULL) {
        gateway_release(r);
    }
}

/* `status` and `text` are those of the last attempt. */
static void give_up(struct controller_call *call, enum status status, const char *text)
{
    char cause[ERROR_TEXT_BYTES] = "The controllers cannot be reached.";
    const char *fence = site_refusal(route_settings(call->gateway->options.route));
    if (fence != NULL) {
        (void)snprintf(cause, sizeof(cause), "%s", fence);
    } else if (status == STATUS_BUSY) {
        (void)snprintf(cause, sizeof(cause), "The controllers are busy: %.220s", text);
    }
    finish(call, STATUS_UNAVAILABLE, cause, (struct bytes){0});
}

static void on_retry_timer(struct net_timer *timer)
{
    struct controller_call *call = CONTAINER_OF(timer, struct controller_call, timer);
    list_remove(&call->node);
    send_attempt(call);
}

static void retry_or_fail(struct controller_call *call, enum status status, const char *text)
{
    struct gateway *g = call->gateway;
    uint64_t next_ms = gateway_now_ms(g) + CONTROLLER_RETRY_MS;
    if (!may_retry(status)) {
        finish(call, status, text, (struct bytes){0});
    } else if (g->closing || next_ms >= call->deadline_ms ||
               net_timer_start(g->options.loop, &call->timer, next_ms, on_retry_timer) !=
                   STATUS_OK) {
        give_up(call, status, text);
    } else {
        list_push(&g->controller_calls, &call->node);
    }
}

static void on_attempt_reply(struct session_request *attempt, const struct session_reply *reply)
{
    struct controller_call *call = CONTAINER_OF(attempt, struct controller_call, attempt);
    if (reply->more) {
        return; /* long metadata come in parts, all of one version: the last one is enough */
    }
    if (reply->status == STATUS_OK) {
        finish(call, STATUS_OK, "", reply->body);
    } else {
        retry_or_fail(call, reply->status, reply->error.text);
    }
}

/* Tells for whom we ask. */
static void name_caller(const struct controller_call *call)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(call->message->descriptor, "by");
    if (field != NULL && call->r != NULL) {
        const char *by = call->r->caller.principal;
        memcpy((char *)(uintptr_t)call->message + field->offset, &by, sizeof(by));
    }
}

static void send_attempt(struct controller_call *call)
{
    const struct gateway_options *options = &call->gateway->options;
    struct session *session = options->controller_session(options->context);
    enum status status = STATUS_UNAVAILABLE;
    if (session != NULL) {
        name_caller(call);
        status =
            session_call(session, call->method, (struct session_payload){.body = call->message},
                         ATTEMPT_MS, &call->attempt, on_attempt_reply);
    }
    if (status != STATUS_OK) {
        retry_or_fail(call, status, status_text(status));
    }
}

/* The calls by which a request finds its resources, and which may therefore precede the decisions.
 * The streams of an SQL application are known only when a worker has compiled it. */
static bool is_lookup(const struct controller_call *call)
{
    if (call->method == RPC_TOPIC_CONTROL) {
        return ((const Weir__TopicControl *)call->message)->action ==
               WEIR__TOPIC_CONTROL__ACTION__GET_SUBSCRIPTION;
    }
    if (call->method != RPC_DEFINITION_CONTROL) {
        return call->method == RPC_GET_METADATA || call->method == RPC_TABLE_READ;
    }
    const Weir__DefinitionControl *control = (const Weir__DefinitionControl *)call->message;
    return control->action == DEFINITION_ACTION(GET) ||
           (control->action == DEFINITION_ACTION(LIST) &&
            strcmp(control->definition->kind, TARGET_KIND) == 0) ||
           (strcmp(control->definition->kind, WORKER_REQUEST_KIND) == 0 &&
            (call->r->undecided & 1U << ACCESS_OWN) == 0);
}

static void start(struct gateway *g, struct gateway_request *r, struct controller_call *call,
                  uint64_t deadline_ms)
{
    CHECK(call->message != NULL && call->done != NULL && !net_timer_is_set(&call->timer));
    call->gateway = g;
    call->r = r;
    call->deadline_ms = deadline_ms;
    if (r == NULL || is_lookup(call) || gateway_is_authorized(r)) {
        send_attempt(call);
    } else {
        finish(call, STATUS_INTERNAL, status_text(STATUS_INTERNAL), (struct bytes){0});
    }
}

void gateway_call_controller(struct gateway_request *r, struct controller_call *call)
{
    gateway_hold(r);
    r->controller_call = call;
    start(r->gateway, r, call, r->deadline_ms);
}

void gateway_call_controller_until(struct gateway *g, struct controller_call *call,
                                   uint64_t deadline_ms)
{
    start(g, NULL, call, deadline_ms);
}

void controller_calls_close(struct gateway *g)
{
    while (!list_empty(&g->controller_calls)) {
        struct controller_call *call =
            CONTAINER_OF(list_pop(&g->controller_calls), struct controller_call, node);
        net_timer_stop(g->options.loop, &call->timer);
        give_up(call, STATUS_CLOSING, "");
    }
}

/* ---- calls in the request's arena ---- */

struct question {
    struct controller_call call;
    gateway_reply *on_reply; /* one of the two */
    gateway_result *on_result;
};

static const ProtobufCMessageDescriptor *reply_type(enum rpc_method method)
{
    switch ((unsigned)method) {
    case RPC_CREATE_STREAM:
    case RPC_RESHARD:
    case RPC_STREAM_CONTROL:
        return &weir__stream_reply__descriptor;
    case RPC_FLOW_HISTORY:
        return &weir__history__descriptor;
    case RPC_DEFINITION_CONTROL:
        return &weir__definition_reply__descriptor;
    case RPC_QUEUE_CONTROL:
        return &weir__queue_control_reply__descriptor;
    case RPC_TOPIC_CONTROL:
        return &weir__topic_control_reply__descriptor;
    case RPC_TABLE_CONTROL:
        return &weir__table_description__descriptor;
    case RPC_TABLE_READ:
        return &weir__table_items__descriptor;
    case RPC_SERVICE_REQUEST:
        return &weir__service_answer__descriptor;
    default:
        return NULL;
    }
}

static void on_question_done(struct controller_call *call, enum status status, const char *text,
                             struct bytes body)
{
    const struct question *question = CONTAINER_OF(call, struct question, call);
    const ProtobufCMessageDescriptor *type = status == STATUS_OK ? reply_type(call->method) : NULL;
    struct gateway_request *r = call->r;
    const void *reply =
        type == NULL ? NULL
                     : protobuf_c_message_unpack(type, IN_ARENA(&r->replies), body.size, body.data);
    if (type != NULL && reply == NULL) {
        status = STATUS_INTERNAL;
        text = "the controllers' reply cannot be read";
    }
    if (question->on_result != NULL) {
        question->on_result(r, status, text, reply);
    } else if (status == STATUS_OK) {
        question->on_reply(r, reply);
    } else {
        gateway_fail(r, status, text);
    }
}

static void ask(struct gateway_request *r, enum rpc_method method, const ProtobufCMessage *message,
                struct question *question)
{
    struct question *kept = arena_take(&r->arena, sizeof(*kept));
    question->call = (struct controller_call){
        .method = method, .message = message, .done = on_question_done, .r = r};
    if (kept == NULL || r->arena.failed) { /* parts of the message may be missing */
        on_question_done(&question->call, STATUS_NO_MEMORY, status_text(STATUS_NO_MEMORY),
                         (struct bytes){0});
    } else {
        *kept = *question;
        gateway_call_controller(r, &kept->call);
    }
}

void gateway_ask_controller(struct gateway_request *r, enum rpc_method method,
                            const ProtobufCMessage *message, gateway_reply *on_reply)
{
    ask(r, method, message, &(struct question){.on_reply = on_reply});
}

void gateway_try_controller(struct gateway_request *r, enum rpc_method method,
                            const ProtobufCMessage *message, gateway_result *on_result)
{
    ask(r, method, message, &(struct question){.on_result = on_result});
}

void gateway_begin_definition(struct gateway_request *r, Weir__DefinitionControl *control,
                              Weir__Definition *definition, Weir__DefinitionControl__Action action,
                              const char *kind, const char *name)
{
    weir__definition_control__init(control);
    weir__definition__init(definition);
    definition->kind = (char *)(uintptr_t)kind;
    definition->name = (char *)(uintptr_t)name;
    control->definition = definition;
    control->action = action;
    if (action != DEFINITION_ACTION(LIST) && action != DEFINITION_ACTION(GET)) {
        control->request = gateway_retry_id(r);
    }
}

struct bytes gateway_definition_body(const Weir__DefinitionReply *reply)
{
    return reply == NULL || reply->n_definitions != 1
               ? bytes_of_string("")
               : bytes_of(reply->definitions[0]->body.data, reply->definitions[0]->body.len);
}

ProtobufCBinaryData gateway_retry_id(struct gateway_request *r)
{
    uint8_t *id = arena_take(&r->arena, RETRY_ID_BYTES);
    if (id == NULL) {
        return (ProtobufCBinaryData){0};
    }
    random_fill(id, RETRY_ID_BYTES);
    return (ProtobufCBinaryData){.data = id, .len = RETRY_ID_BYTES};
}

/* ---- newer metadata ---- */

struct refresh {
    struct controller_call call;
    Weir__GetMetadata message;
    uint64_t version; /* of the controllers' metadata */
    gateway_step *step;
};

/* What older metadata lack is not reported missing: consumers would take a shard for finished. */
static void on_metadata_waited(struct gateway_request *r)
{
    const struct refresh *refresh = CONTAINER_OF(r->controller_call, struct refresh, call);
    if (route_version(r->options->route) >= refresh->version) {
        refresh->step(r);
    } else {
        gateway_reject_status(r, STATUS_UNAVAILABLE,
                              "this broker's metadata are older than the cluster's");
    }
}

static void on_metadata_reply(struct controller_call *call, enum status status, const char *text,
                              struct bytes body)
{
    struct refresh *refresh = CONTAINER_OF(call, struct refresh, call);
    struct gateway_request *r = call->r;
    if (status == STATUS_NOT_FOUND) {
        refresh->step(r); /* the controllers do not know the stream either */
        return;
    }
    if (status != STATUS_OK) {
        gateway_reject_status(r, status, text);
        return;
    }
    Weir__MetadataUpdate *update = weir__metadata_update__unpack(NULL, body.size, body.data);
    if (update == NULL) {
        gateway_reject_status(r, STATUS_INTERNAL, "the controllers' reply cannot be read");
        return;
    }
    refresh->version = update->version;
    weir__metadata_update__free_unpacked(update, NULL);
    if (route_version(r->options->route) >= refresh->version) {
        refresh->step(r);
    } else {
        gateway_wait(r, refresh->version, METADATA_WAIT_MS, on_metadata_waited);
    }
}

bool gateway_refresh_metadata(struct gateway_request *r, struct bytes stream, gateway_step *step)
{
    if (r->refreshed) {
        return false;
    }
    r->refreshed = true;
    struct refresh *refresh = arena_take(&r->arena, sizeof(*refresh));
    struct bytes name = arena_copy(&r->arena, stream);
    if (refresh == NULL || name.data == NULL) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
        return true;
    }
    weir__get_metadata__init(&refresh->message);
    refresh->message.stream = (char *)(uintptr_t)name.data;
    refresh->step = step;
    refresh->call = (struct controller_call){
        .method = RPC_GET_METADATA, .message = &refresh->message.base, .done = on_metadata_reply};
    gateway_call_controller(r, &refresh->call);
    return true;
}
