#include "broker/gateway/controller_call.h"

#include <sys/random.h>

#include "base/check.h"
#include "broker/gateway/private.h"
#include "proto/schema/metadata.pb-c.h"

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

static void give_up(struct controller_call *call)
{
    finish(call, STATUS_UNAVAILABLE, "The controllers cannot be reached.", (struct bytes){0});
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
        give_up(call);
    } else {
        list_push(&g->controller_calls, &call->node);
    }
}

static void on_reply(struct session_request *attempt, const struct session_reply *reply)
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

/* Tells for whom we ask, but only controllers that know the field: older ones could not store the
 * rest of such a message. */
static void name_caller(const struct controller_call *call, const struct session *session)
{
    enum { SINCE = 3 }; /* of commands (base/formats.h) */
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(call->message->descriptor, "by");
    if (field != NULL && call->r != NULL) {
        const char *by = session_commands(session) < SINCE ? "" : call->r->caller.principal;
        memcpy((char *)(uintptr_t)call->message + field->offset, &by, sizeof(by));
    }
}

static void send_attempt(struct controller_call *call)
{
    const struct gateway_options *options = &call->gateway->options;
    struct session *session = options->controller_session(options->context);
    enum status status = STATUS_UNAVAILABLE;
    if (session != NULL) {
        name_caller(call, session);
        status =
            session_call(session, call->method, (struct session_payload){.body = call->message},
                         ATTEMPT_MS, &call->attempt, on_reply);
    }
    if (status != STATUS_OK) {
        retry_or_fail(call, status, status_text(status));
    }
}

static void start(struct gateway *g, struct gateway_request *r, struct controller_call *call,
                  uint64_t deadline_ms)
{
    CHECK(call->message != NULL && call->done != NULL && !net_timer_is_set(&call->timer));
    call->gateway = g;
    call->r = r;
    call->deadline_ms = deadline_ms;
    send_attempt(call);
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
        give_up(call);
    }
}

/* ---- calls in the request's arena ---- */

struct question {
    struct controller_call call;
    void (*done)(struct gateway_request *r, enum status status, const char *text,
                 struct bytes body);
};

static void on_question_done(struct controller_call *call, enum status status, const char *text,
                             struct bytes body)
{
    CONTAINER_OF(call, struct question, call)->done(call->r, status, text, body);
}

void gateway_ask_controller(struct gateway_request *r, enum rpc_method method,
                            const ProtobufCMessage *message,
                            void (*done)(struct gateway_request *r, enum status status,
                                         const char *text, struct bytes body))
{
    struct question *question = arena_take(&r->arena, sizeof(*question));
    if (question == NULL) {
        done(r, STATUS_NO_MEMORY, status_text(STATUS_NO_MEMORY), (struct bytes){0});
        return;
    }
    *question = (struct question){
        .call = {.method = method, .message = message, .done = on_question_done}, .done = done};
    gateway_call_controller(r, &question->call);
}

ProtobufCBinaryData gateway_retry_id(struct gateway_request *r)
{
    uint8_t *id = arena_take(&r->arena, RETRY_ID_BYTES);
    bool is_made = id != NULL && getrandom(id, RETRY_ID_BYTES, 0) == RETRY_ID_BYTES;
    return (ProtobufCBinaryData){.data = id, .len = is_made ? RETRY_ID_BYTES : 0};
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
