#include "broker/gateway/kinesis/shard_read.h"

#include <stdlib.h>

#include "base/cleanup.h"
#include "broker/gateway/kinesis/internal.h"
#include "proto/schema/in_arena.h"

enum {
    OWN_READ_MS = 1000,       /* then the leader is asked for the records, ... */
    OWN_PAUSE_MS = 10 * 1000, /* ... and so are all leaders for this long: a disk may hang */
};

/* A read of the own replica, or the report of one. Either may outlive its shard_read. */
struct side_call {
    struct leader_call call;
    struct arena arena;
    Weir__Read message;
    Weir__ReadReferral referral;
    Weir__ReadTaken taken;
    struct net_timer timer;
    struct shard_read *read; /* NULL: nobody waits for it */
};

static void side_call_free(struct side_call *side)
{
    net_timer_stop(side->call.r->options->loop, &side->timer);
    arena_release(&side->arena);
    free(side);
}

/* Another call about `read`, of one attempt at that broker. NULL: out of memory. */
static struct side_call *side_call_new(const struct shard_read *read, uint32_t broker)
{
    struct side_call *side = calloc(1, sizeof(*side));
    if (side != NULL) {
        struct gateway_request *r = read->call->r;
        side->message = *read->message;
        side->message.may_refer = false;
        side->call =
            (struct leader_call){.r = r,
                                 .shard = read->call->shard,
                                 .broker = broker,
                                 .method = RPC_READ,
                                 .deadline_ms = gateway_now_ms(r->gateway) + GATEWAY_REQUEST_MS,
                                 .owner = side,
                                 .arena = &side->arena};
    }
    return side;
}

/* NULL: it is no good reply. */
static const Weir__ReadReply *read_reply_of(const struct leader_reply *reply, struct arena *arena)
{
    return reply->status != STATUS_OK
               ? NULL
               : weir__read_reply__unpack(IN_ARENA(arena), reply->body.size, reply->body.data);
}

static void give_reply(const struct shard_read *read, const struct leader_reply *reply)
{
    struct leader_call *call = read->call;
    call->done = read->done;
    call->owner = read->owner;
    call->done(call, reply);
}

/* The leader has counted the call, and begun the subscription. */
static void ask_for_records(struct shard_read *read)
{
    Weir__Read *message = read->message;
    message->may_refer = message->begin = false;
    if (message->limit == WEIR__READ__LIMIT__CALL) {
        message->limit = WEIR__READ__LIMIT__CONTINUED;
    }
    gateway_call_leader(read->call, &message->base, (struct bytes){0});
}

static void on_reported(struct leader_call *call, const struct leader_reply *reply)
{
    (void)reply; /* a leader that is gone has no limits to keep, and its counts went with it */
    side_call_free(call->owner);
}

/* It leaves before the client has its response, and so before that client's next read. */
static bool report_taken(const struct side_call *own, const Weir__ReadTaken *taken)
{
    struct side_call *report = side_call_new(own->read, own->referral.broker);
    if (report != NULL) {
        report->taken = *taken;
        report->message.taken = &report->taken;
        report->call.done = on_reported;
        gateway_call_leader(&report->call, &report->message.base, (struct bytes){0});
    }
    return report != NULL;
}

static void on_own_reply(struct leader_call *call, const struct leader_reply *reply)
{
    struct side_call *own = call->owner;
    if (own->read != NULL) {
        const Weir__ReadReply *message = read_reply_of(reply, &own->arena);
        if (message != NULL && message->taken != NULL && report_taken(own, message->taken)) {
            give_reply(own->read, reply);
        } else {
            ask_for_records(own->read);
        }
    }
    side_call_free(own);
}

static void on_own_late(struct net_timer *timer)
{
    struct side_call *own = CONTAINER_OF(timer, struct side_call, timer);
    struct shard_read *read = own->read;
    struct gateway_request *r = own->call.r;
    kinesis_of(r)->own_reads_ms = gateway_now_ms(r->gateway) + OWN_PAUSE_MS;
    own->read = NULL;
    ask_for_records(read);
    leader_call_cancel(&own->call);
}

static void read_own_replica(struct shard_read *read, const Weir__ReadReferral *referral)
{
    struct gateway_request *r = read->call->r;
    struct side_call *own = side_call_new(read, r->options->broker);
    if (own == NULL ||
        net_timer_start(r->options->loop, &own->timer, gateway_now_ms(r->gateway) + OWN_READ_MS,
                        on_own_late) != STATUS_OK) {
        free(own);
        ask_for_records(read);
        return;
    }
    own->read = read;
    own->referral = *referral;
    own->referral.base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(referral->base.descriptor);
    own->message.referral = &own->referral;
    own->call.done = on_own_reply;
    gateway_call_leader(&own->call, &own->message.base, (struct bytes){0});
}

static void on_leader_read(struct leader_call *call, const struct leader_reply *reply)
{
    struct shard_read *read = call->owner;
    AUTO(arena_release) struct arena arena = {0};
    const Weir__ReadReply *message =
        read->message->may_refer && reply->piece_count == 0 ? read_reply_of(reply, &arena) : NULL;
    if (message != NULL && message->referral != NULL) {
        read_own_replica(read, message->referral);
    } else {
        give_reply(read, reply);
    }
}

void shard_read_start(struct shard_read *read, struct leader_call *call, Weir__Read *message)
{
    struct gateway_request *r = call->r;
    message->may_refer =
        r->options->reads_own_replicas &&
        gateway_now_ms(r->gateway) >= kinesis_of(r)->own_reads_ms &&
        route_is_follower(route_shard(r->options->route, call->shard), r->options->broker);
    if (message->may_refer) {
        *read = (struct shard_read){call, message, call->done, call->owner};
        call->done = on_leader_read;
        call->owner = read;
    }
    gateway_call_leader(call, &message->base, (struct bytes){0});
}
