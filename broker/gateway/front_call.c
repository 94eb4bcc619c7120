#include "broker/gateway/front_call.h"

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
    call->done(r, reply, error);
    gateway_release(r);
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
    call->r = r;
    call->done = done;
    call->front = (struct front_call){.method = method,
                                      .queue = queue,
                                      .request = request,
                                      .arena = &r->arena,
                                      .done = on_front_reply};
    r->http->data = &call->front;
    r->http->cancelled = on_client_gone;
    gateway_hold(r);
    front_start(r->options->front, &call->front);
}

struct refresh {
    struct catalog_sync sync;
    struct gateway_request *r;
};

static void on_synced(struct catalog_sync *sync, bool is_current)
{
    struct gateway_request *r = CONTAINER_OF(sync, struct refresh, sync)->r;
    if (is_current || catalog_is_loaded(r->options->catalog)) {
        r->step(r);
    } else {
        gateway_reject_status(r, STATUS_UNAVAILABLE, "This broker does not know the queues yet.");
    }
    gateway_release(r);
}

bool gateway_refresh_catalog(struct gateway_request *r, gateway_step *step)
{
    if (r->refreshed) {
        return false;
    }
    struct refresh *refresh = arena_take(&r->arena, sizeof(*refresh));
    if (refresh == NULL) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
        return true;
    }
    *refresh = (struct refresh){.sync.on_synced = on_synced, .r = r};
    r->refreshed = true;
    r->step = step;
    gateway_hold(r);
    catalog_sync(r->options->catalog, &refresh->sync);
    return true;
}
