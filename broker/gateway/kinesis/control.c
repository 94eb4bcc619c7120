/* Calls to the active controller. What a client has changed, it sees: an answer waits until our
 * image has the change, and what is not in our image is asked for before it is denied. */
#include "broker/gateway/kinesis/internal.h"
#include "proto/schema/in_arena.h"

/* In the arena of its request. */
struct control {
    struct controller_call call;
    /* One of the two. */
    void (*changed)(struct gateway_request *r, const Weir__StreamReply *reply);
    void (*asked)(struct gateway_request *r, struct bytes body);
    const Weir__StreamReply *reply;
};

static void on_change_visible(struct gateway_request *r)
{
    const struct control *control = CONTAINER_OF(r->controller_call, struct control, call);
    control->changed(r, control->reply);
}

static void await_change(struct gateway_request *r, struct control *control, struct bytes body)
{
    control->reply = weir__stream_reply__unpack(IN_ARENA(&r->arena), body.size, body.data);
    if (control->reply == NULL) {
        gateway_reject_status(r, STATUS_INTERNAL, "the controllers' reply cannot be read");
    } else if (route_version(r->options->route) >= control->reply->version) {
        on_change_visible(r);
    } else {
        gateway_wait(r, control->reply->version, METADATA_WAIT_MS, on_change_visible);
    }
}

static void on_reply(struct controller_call *call, enum status status, const char *text,
                     struct bytes body)
{
    struct control *control = CONTAINER_OF(call, struct control, call);
    if (status != STATUS_OK) {
        gateway_reject_status(call->r, status, text);
    } else if (control->asked != NULL) {
        control->asked(call->r, body);
    } else {
        await_change(call->r, control, body);
    }
}

static void start(struct gateway_request *r, const struct control *wanted)
{
    struct control *control = arena_take(&r->arena, sizeof(*control));
    if (control == NULL) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
        return;
    }
    *control = *wanted;
    control->call.done = on_reply;
    gateway_call_controller(r, &control->call);
}

void control_change(struct gateway_request *r, enum rpc_method method,
                    const ProtobufCMessage *message,
                    void (*done)(struct gateway_request *r, const Weir__StreamReply *reply))
{
    start(r, &(struct control){.call = {.method = method, .message = message}, .changed = done});
}

void control_ask(struct gateway_request *r, enum rpc_method method, const ProtobufCMessage *message,
                 void (*done)(struct gateway_request *r, struct bytes body))
{
    start(r, &(struct control){.call = {.method = method, .message = message}, .asked = done});
}

bool request_refresh(struct gateway_request *r, struct bytes stream)
{
    return gateway_refresh_metadata(r, stream, request_run);
}

/* Controllers are asked by name. With any stream that they know they tell how new their metadata
 * are. */
bool request_refresh_all(struct gateway_request *r)
{
    const struct route *route = r->options->route;
    const struct route_stream *smallest = NULL;
    for (uint32_t i = 0; i < route_stream_count(route); i++) {
        const struct route_stream *s = route_stream_at(route, i);
        if (s->state != WEIR__STREAM_STATE__STREAM_DELETING &&
            (smallest == NULL || s->shard_count < smallest->shard_count)) {
            smallest = s;
        }
    }
    return request_refresh(r, bytes_of_string(smallest == NULL ? "" : smallest->name));
}
