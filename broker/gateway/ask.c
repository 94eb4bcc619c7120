/* Calls to the active controller, until it answers. */
#include "broker/gateway/private.h"

enum { ATTEMPT_MS = 2500 };

struct service_call {
    struct session_request call;
    struct service_request *r;
    enum rpc_method method;
    const ProtobufCMessage *message;
    void (*done)(struct service_request *r, enum status status, const char *text,
                 struct bytes body);
};

static void ask(struct service_request *r);

static bool may_retry(enum status status)
{
    return status == STATUS_NOT_ACTIVE || status == STATUS_UNAVAILABLE || status == STATUS_BUSY ||
           status == STATUS_TIMEOUT || status == STATUS_CLOSING || status == STATUS_UNCERTAIN ||
           status == STATUS_NO_QUORUM;
}

static void failed(struct service_call *call, enum status status, const char *text)
{
    struct service_request *r = call->r;
    uint64_t now_ms = net_now_ms(r->services->options.loop);
    if (!may_retry(status)) {
        call->done(r, status, text, (struct bytes){0});
    } else if (now_ms + VERIFY_WAIT_MS < r->deadline_ms && !r->services->closing) {
        service_wait(r, ask);
    } else {
        call->done(r, STATUS_UNAVAILABLE, "The controllers cannot be reached.", (struct bytes){0});
    }
}

static void answered(struct session_request *request, const struct session_reply *reply)
{
    struct service_call *call = CONTAINER_OF(request, struct service_call, call);
    struct service_request *r = call->r;
    if (reply->more) {
        return;
    }
    if (reply->status == STATUS_OK) {
        call->done(r, STATUS_OK, "", reply->body);
    } else {
        failed(call, reply->status, reply->error.text);
    }
    service_release(r);
}

static void ask(struct service_request *r)
{
    struct service_call *call = r->call;
    const struct services_options *options = &r->services->options;
    struct session *session = options->controller_session(options->context);
    enum status status =
        session == NULL
            ? STATUS_UNAVAILABLE
            : session_call(session, call->method, (struct session_payload){.body = call->message},
                           ATTEMPT_MS, &call->call, answered);
    if (status == STATUS_OK) {
        service_hold(r);
    } else {
        failed(call, status, status_text(status));
    }
}

void service_ask(struct service_request *r, enum rpc_method method, const ProtobufCMessage *message,
                 void (*done)(struct service_request *r, enum status status, const char *text,
                              struct bytes body))
{
    struct service_call *call = arena_take(&r->arena, sizeof(*call));
    if (call == NULL) {
        done(r, STATUS_NO_MEMORY, status_text(STATUS_NO_MEMORY), (struct bytes){0});
        return;
    }
    *call = (struct service_call){.r = r, .method = method, .message = message, .done = done};
    r->call = call;
    ask(r);
}
