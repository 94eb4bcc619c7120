/* Calls of a leader: to other parts (M10, M14), and to the shards of streams. */
#include <stdlib.h>

#include "broker/queue/leader/internal.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/queue_target.h"

enum { REQUEST_MS = 4000 };

static void call_free(struct outgoing_call *call)
{
    if (call->counter != NULL) {
        --*call->counter;
    }
    list_remove(&call->node);
    leadership_unref(call->leadership);
    arena_release(&call->arena);
    free(call);
}

static void on_done(struct routed_call *routed, const struct leader_reply *reply)
{
    struct outgoing_call *call = CONTAINER_OF(routed, struct outgoing_call, call);
    if (leadership_serves(call->leadership)) {
        call->on_reply(call, reply);
        host_wake(call->leadership->host);
    }
    call_free(call);
}

static const ProtobufCMessage *copy_message(const ProtobufCMessage *message, struct arena *arena)
{
    uint8_t *packed = malloc(protobuf_c_message_get_packed_size(message) + 1);
    if (packed == NULL) {
        return NULL;
    }
    size_t size = protobuf_c_message_pack(message, packed);
    message = protobuf_c_message_unpack(message->descriptor, IN_ARENA(arena), size, packed);
    free(packed);
    return message;
}

struct outgoing_call *requests_add(struct leadership *l, uint64_t shard, enum rpc_method method,
                                   const ProtobufCMessage *message)
{
    struct ledgers *set = l->set;
    struct arena arena = {0};
    const ProtobufCMessage *copy = copy_message(message, &arena);
    struct outgoing_call *call = copy == NULL ? NULL : malloc(sizeof(*call));
    if (call == NULL) {
        arena_release(&arena);
        leadership_fail(l, STATUS_NO_MEMORY, status_text(STATUS_NO_MEMORY));
        return NULL;
    }
    *call = (struct outgoing_call){.call = {.router = set->options.router,
                                            .arena = &call->arena,
                                            .shard = shard,
                                            .method = method,
                                            .deadline_ms = ledgers_now_ms(set) + REQUEST_MS,
                                            .done = on_done},
                                   .leadership = l,
                                   .arena = arena,
                                   .message = copy};
    l->references++;
    list_push(&set->requests, &call->node);
    set->options.schedule(set->options.context);
    return call;
}

void requests_count_in(struct outgoing_call *call, uint32_t *counter)
{
    call->counter = counter;
    ++*counter;
}

void *requests_unpack(struct outgoing_call *call, const struct leader_reply *reply,
                      const ProtobufCMessageDescriptor *descriptor, enum status *out_status)
{
    if (reply->status != STATUS_OK) {
        *out_status = reply->status;
        return NULL;
    }
    void *message = leader_reply_unpack(reply, descriptor, &call->arena);
    *out_status = message == NULL ? STATUS_NO_MEMORY : STATUS_OK;
    return message;
}

static void on_part_reply(struct outgoing_call *call, const struct leader_reply *reply)
{
    struct leadership *l = call->leadership;
    enum status status;
    const ProtobufCMessage *message =
        requests_unpack(call, reply,
                        call->call.method == RPC_LEDGER_SEND ? &weir__queue_send_reply__descriptor
                                                             : &weir__queue_look_reply__descriptor,
                        &status);
    /* Its ledger may have gone with it, and then nobody is left to say so. */
    if (status != STATUS_OK &&
        calls_check_target(l->set, queue_target_of(call->message)) == STATUS_EXPIRED) {
        status = STATUS_EXPIRED;
    }
    if (message != NULL && call->call.method == RPC_LEDGER_SEND) {
        shard_follow_transfer(l->shard, ((const Weir__QueueSendReply *)message)->appended_ms);
    }
    ledger_on_reply(l->core, ledgers_cluster_ms(l->set), call->subject, call->cookie, status,
                    message);
}

void requests_ask_part(void *context, const struct ledger_request *request)
{
    enum rpc_method method = request->method == LEDGER_SEND ? RPC_LEDGER_SEND : RPC_LEDGER_LOOK;
    struct outgoing_call *call =
        requests_add(context, request->target->ledger, method, request->message);
    if (call != NULL) {
        call->on_reply = on_part_reply;
        call->subject = request->from_part;
        call->cookie = request->cookie;
    }
}

void requests_start(struct ledgers *set)
{
    struct list starting;
    list_move(&starting, &set->requests);
    LIST_FOR_EACH_SAFE (node, &starting) {
        struct outgoing_call *call = CONTAINER_OF(node, struct outgoing_call, node);
        if (leadership_serves(call->leadership)) {
            list_remove(node);
            list_push(&call->leadership->requests, node);
            routed_call_start(&call->call, call->message, (struct bytes){0});
        } else {
            call_free(call);
        }
    }
}

void requests_check(struct leadership *l)
{
    LIST_FOR_EACH (node, &l->requests) {
        routed_call_check(&CONTAINER_OF(node, struct outgoing_call, node)->call);
    }
}

void requests_cancel(struct leadership *l)
{
    while (!list_empty(&l->requests)) {
        routed_call_cancel(&CONTAINER_OF(list_pop(&l->requests), struct outgoing_call, node)->call);
    }
}
