/* A call that is answered by another session. */
#include <stdlib.h>

#include "proto/net/pool.h"

struct forward {
    struct session_request request;
    struct session_call *call; /* NULL: it was answered early */
};

static void on_reply(struct session_request *request, const struct session_reply *reply)
{
    struct forward *forward = CONTAINER_OF(request, struct forward, request);
    struct session_call *call = forward->call;
    const struct session_payload payload = {.packed = reply->body,
                                            .pieces = &reply->attachment,
                                            .piece_count = reply->attachment.size > 0};
    if (reply->more) {
        enum status status = session_reply_more(call, payload);
        if (status != STATUS_OK) {
            forward->call = NULL;
            session_cancel(request);
            session_reply_error(call, status, NULL, "%s", status_text(status));
        }
        return;
    }
    if (call != NULL && reply->status == STATUS_OK) {
        session_reply(call, payload);
    } else if (call != NULL) {
        session_reply_error(call, reply->status, reply->hint, "%s", reply->error.text);
    }
    free(forward);
}

static void on_cancelled(struct session_call *call)
{
    struct forward *forward = call->data;
    session_cancel(&forward->request);
}

static uint32_t timeout_ms(const struct session_call *call, uint64_t now_ms)
{
    if (call->deadline_ms == UINT64_MAX) {
        return 0;
    }
    return call->deadline_ms > now_ms ? (uint32_t)(call->deadline_ms - now_ms) : 1;
}

void session_forward(struct session_call *call, struct session *to)
{
    const struct session_payload payload = {
        .packed = call->body, .pieces = &call->attachment, .piece_count = 1};
    struct forward *forward = malloc(sizeof(*forward));
    enum status status = forward == NULL ? STATUS_NO_MEMORY : STATUS_UNAVAILABLE;
    if (forward != NULL && to != NULL) {
        forward->call = call;
        status =
            session_call(to, call->method, payload, timeout_ms(call, net_now_ms(session_loop(to))),
                         &forward->request, on_reply);
    }
    if (status != STATUS_OK) {
        free(forward);
        session_reply_error(call, status, NULL, "%s", status_text(status));
        return;
    }
    call->data = forward;
    call->cancelled = on_cancelled;
}
