#include "broker/gateway/front_call.h"

#include "broker/gateway/leader_call.h"

struct call {
    struct front_call front;
    struct gateway_request *r;
    gateway_front_done *done;
};

static void on_front_reply(struct front_call *front, ProtobufCMessage *reply,
                           const struct error *error)
{
    const struct call *call = CONTAINER_OF(front, struct call, front);
    struct gateway_request *r = call->r;
    r->http->cancelled = NULL;
    if (reply == NULL && error->status == STATUS_DENIED) {
        gateway_reject_denied(r, error->text);
    } else {
        call->done(r, reply, error);
    }
    gateway_release(r);
}

static enum status authorize(struct front_call *front, const Weir__QueueRow *row, const char *label,
                             struct error *error)
{
    struct gateway_request *r = CONTAINER_OF(front, struct call, front)->r;
    const struct access_resource queue = gateway_queue(r, row->name, row);
    return label == NULL ? gateway_decide_again(r, &queue, error)
                         : gateway_decide_label(r, &queue, label, error);
}

static void on_client_gone(struct http_request *http)
{
    front_cancel(http->data);
}

void gateway_call_front(struct gateway_request *r, enum rpc_method method, uint64_t queue,
                        ProtobufCMessage *request, gateway_front_done *done)
{
    struct call *call = arena_take(&r->arena, sizeof(*call));
    if (call == NULL || r->arena.failed) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    if (!gateway_is_authorized(r)) {
        gateway_reject_status(r, STATUS_INTERNAL, NULL);
        return;
    }
    call->r = r;
    call->done = done;
    call->front = (struct front_call){.method = method,
                                      .queue = queue,
                                      .request = request,
                                      .arena = &r->arena,
                                      .done = on_front_reply};
    if (method == RPC_QUEUE_SEND && gateway_put_invocation(r).is_retry) {
        call->front.retried_since_ms = gateway_put_began_ms(r);
    }
    if (method == RPC_QUEUE_RECEIVE || method == RPC_QUEUE_LOOK) {
        const Weir__QueueRow *row = catalog_get(r->options->catalog, queue);
        call->front.authorize = authorize;
        call->front.allowed_key = access_current_key(gateway_queue(r, "", row).stream);
    }
    r->http->data = &call->front;
    r->http->cancelled = on_client_gone;
    gateway_hold(r);
    front_start(r->options->front, &call->front);
}
