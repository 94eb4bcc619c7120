#include "broker/server/queue_calls.h"

#include <stdlib.h>

#include "broker/server/health.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/queue_target.h"
#include "proto/wire/call_token.h"

struct queue_call {
    const struct queue_calls *calls;
    struct session_call *call;
    const Weir__QueueTarget *target;
    struct arena arena;
    struct catalog_sync sync;
    struct front_call front;
};

static const ProtobufCMessageDescriptor *request_descriptor(enum rpc_method method)
{
    switch ((int)method) {
    case RPC_QUEUE_SEND:
        return &weir__queue_send__descriptor;
    case RPC_QUEUE_RECEIVE:
        return &weir__queue_receive__descriptor;
    case RPC_QUEUE_SETTLE:
        return &weir__queue_settle__descriptor;
    case RPC_QUEUE_LOOK:
        return &weir__queue_look__descriptor;
    case RPC_QUEUE_ORDER:
        return &weir__queue_order__descriptor;
    default:
        return NULL;
    }
}

static void call_free(struct queue_call *c)
{
    arena_release(&c->arena);
    free(c);
}

static void reject(struct queue_call *c, enum status status, const char *text)
{
    session_reply_error(c->call, status, NULL, "%s", text);
    call_free(c);
}

static void on_front_reply(struct front_call *front, ProtobufCMessage *reply,
                           const struct error *error)
{
    struct queue_call *c = CONTAINER_OF(front, struct queue_call, front);
    if (reply == NULL) {
        reject(c, error->status, error->text);
        return;
    }
    router_reply(c->call, reply);
    call_free(c);
}

static void on_cancelled(struct session_call *call)
{
    struct queue_call *c = call->data;
    if (list_empty(&c->sync.node)) {
        front_cancel(&c->front);
    } else {
        list_remove(&c->sync.node);
        reject(c, STATUS_CANCELLED, status_text(STATUS_CANCELLED));
    }
}

static enum status authorize(struct front_call *front, const Weir__QueueRow *row, const char *label,
                             struct error *error)
{
    const struct queue_call *c = CONTAINER_OF(front, struct queue_call, front);
    char why[RIGHTS_TEXT_BYTES];
    enum status status = label == NULL
                             ? judge_queue_again(c->calls->judge, c->call, row, front->request, why)
                             : judge_message_key(c->calls->judge, c->call, row, label, why);
    return status == STATUS_OK ? status : error_set(error, status, "%s", why);
}

static const Weir__QueueRow *find_row(const struct queue_call *c)
{
    return c->target->queue != 0
               ? catalog_get(c->calls->catalog, c->target->queue)
               : catalog_find(c->calls->catalog, bytes_of_string(c->target->name));
}

/* `row` is NULL if there is no such queue, which only a caller with the permission learns. */
static void start(struct queue_call *c, const Weir__QueueRow *row)
{
    if (!judge_queue(c->calls->judge, c->call, c->target->name, row, c->front.request)) {
        call_free(c);
    } else if (row == NULL) {
        session_reply_error(c->call, STATUS_NOT_FOUND, NULL, "queue %.200s does not exist",
                            c->target->name);
        call_free(c);
    } else {
        c->front.queue = row->id;
        if (c->front.method == RPC_QUEUE_RECEIVE || c->front.method == RPC_QUEUE_LOOK) {
            c->front.allowed_key = judge_queue_key(c->calls->judge, c->call, row);
            c->front.authorize = c->front.allowed_key != NULL ? authorize : NULL;
        }
        front_start(c->calls->front, &c->front);
    }
}

static void on_synced(struct catalog_sync *sync, bool is_current)
{
    (void)is_current;
    struct queue_call *c = CONTAINER_OF(sync, struct queue_call, sync);
    list_init(&sync->node);
    if (catalog_is_loaded(c->calls->catalog)) {
        start(c, find_row(c));
    } else {
        reject(c, STATUS_UNAVAILABLE, "this broker has not received the list of queues yet");
    }
}

bool queue_calls_called(const struct queue_calls *calls, struct session_call *call)
{
    const ProtobufCMessageDescriptor *descriptor = request_descriptor(call->method);
    if (descriptor == NULL) {
        return false;
    }
    struct queue_call *c = malloc(sizeof(*c));
    if (c == NULL) {
        session_reply_error(call, STATUS_NO_MEMORY, NULL, "out of memory");
        return true;
    }
    *c = (struct queue_call){.calls = calls,
                             .call = call,
                             .arena.limit = ARENA_REQUEST_LIMIT,
                             .sync.on_synced = on_synced,
                             .front = {.method = call->method,
                                       .arena = &c->arena,
                                       .native_sender = call->caller.name,
                                       .done = on_front_reply}};
    list_init(&c->sync.node);
    c->front.request = protobuf_c_message_unpack(descriptor, IN_ARENA(&c->arena), call->body.size,
                                                 call->body.data);
    c->target = c->front.request == NULL ? NULL : queue_target_of(c->front.request);
    if (c->target == NULL) {
        reject(c, STATUS_INVALID, "the request is malformed, or names no queue");
        return true;
    }
    if (call->method == RPC_QUEUE_SEND &&
        CONTAINER_OF(c->front.request, Weir__QueueSend, base)->is_retry) {
        c->front.retried_since_ms = health_cluster_ms(calls->judge->health) - CALL_TOKEN_LIFE_MS;
    }
    call->data = c;
    call->cancelled = on_cancelled;
    call->replies_if_gone = call->method == RPC_QUEUE_RECEIVE; /* a stopping worker releases them */
    const Weir__QueueRow *row = find_row(c);
    if (row != NULL) {
        start(c, row);
    } else {
        catalog_sync(calls->catalog, &c->sync);
    }
    return true;
}
