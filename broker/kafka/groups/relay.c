/* Calls to the active controller. Each may be repeated, so an attempt is short even for a JoinGroup
 * that waits for minutes: a frozen controller then holds it no longer than any other. */
#include <stdlib.h>

#include "broker/kafka/groups/private.h"
#include "proto/schema/in_arena.h"

enum {
    ATTEMPT_MS = 2500,
    PATIENCE_MS = 3 * ATTEMPT_MS, /* without a controller, or with one that throttles */
    PAUSE_MS = 50,
    POLL_MS = 250, /* while too many of this broker's calls wait at the controller */
};

struct relay {
    struct list node; /* in the loop's list, if it may wait for its group */
    struct kafka_request *r;
    struct session_request attempt;
    enum { RELAY_PAUSED, RELAY_CALLING } phase;
    enum rpc_method method;
    struct bytes packed;
    uint64_t deadline_ms;
    relay_member_done *member_done; /* one of the two */
    relay_control_done *control_done;
    void *context;
};

static void send_relayed(struct relay *x);

void *new_messages(struct arena *arena, const ProtobufCMessageDescriptor *type, size_t count)
{
    void **list = arena_take(arena, (count + 1) * sizeof(void *));
    uint8_t *all = arena_take(arena, (count + 1) * type->sizeof_message);
    for (size_t i = 0; list != NULL && all != NULL && i < count; i++) {
        list[i] = all + i * type->sizeof_message;
        protobuf_c_message_init(type, list[i]);
    }
    return all == NULL ? NULL : list;
}

static void end_relay(struct relay *x, enum kafka_error error, const void *reply)
{
    struct kafka_request *r = x->r;
    list_remove(&x->node);
    r->on_gone = NULL;
    if (x->method == RPC_KAFKA_MEMBER) {
        x->member_done(r, error, reply);
    } else {
        x->control_done(r, x->context, error, reply);
    }
}

static bool is_passing(enum status status)
{
    return status == STATUS_NOT_ACTIVE || status == STATUS_UNAVAILABLE || status == STATUS_BUSY ||
           status == STATUS_TIMEOUT || status == STATUS_CLOSING || status == STATUS_UNCERTAIN ||
           status == STATUS_NO_QUORUM || status == STATUS_THROTTLED || status == STATUS_MORE;
}

/* NOT_COORDINATOR is the one error that all clients retry after, in all of these requests. */
static enum kafka_error error_of_status(enum status status)
{
    return status == STATUS_THROTTLED ? KAFKA_COORDINATOR_LOAD_IN_PROGRESS
           : is_passing(status) || status == STATUS_CANCELLED || status == STATUS_UNSUPPORTED
               ? KAFKA_NOT_COORDINATOR
           : status == STATUS_TOO_LARGE ? KAFKA_MESSAGE_TOO_LARGE
                                        : KAFKA_UNKNOWN_SERVER_ERROR;
}

static void on_paused(struct net_timer *timer)
{
    send_relayed(CONTAINER_OF(timer, struct kafka_request, timer)->state);
}

static void repeat_or_fail(struct relay *x, enum status status)
{
    struct kafka_request *r = x->r;
    uint64_t now_ms = kafka_now_ms(r->kafka);
    if (!list_empty(&x->node) && (status == STATUS_TIMEOUT || status == STATUS_MORE)) {
        x->deadline_ms = now_ms + PATIENCE_MS; /* the group is still rebalancing */
    }
    uint64_t next_ms = now_ms + (status == STATUS_MORE ? POLL_MS : PAUSE_MS);
    x->phase = RELAY_PAUSED;
    if (!is_passing(status) || next_ms >= x->deadline_ms || r->connection->is_closed ||
        r->kafka->phase != KAFKA_SERVING ||
        net_timer_start(r->kafka->broker->loop, &r->timer, next_ms, on_paused) != STATUS_OK) {
        end_relay(x, error_of_status(status), NULL);
    }
}

static void on_relayed(struct session_request *attempt, const struct session_reply *reply)
{
    struct relay *x = CONTAINER_OF(attempt, struct relay, attempt);
    if (reply->status == STATUS_STALE) {
        kafka_disconnect(x->r->connection, "its commits may be from before this broker's absence");
        end_relay(x, KAFKA_NOT_COORDINATOR, NULL);
        return;
    }
    if (reply->status != STATUS_OK) {
        repeat_or_fail(x, reply->status);
        return;
    }
    const void *message = protobuf_c_message_unpack(
        x->method == RPC_KAFKA_MEMBER ? &weir__kafka_member_reply__descriptor
                                      : &weir__kafka_group_reply__descriptor,
        IN_ARENA(&x->r->arena), reply->attachment.size, reply->attachment.data);
    end_relay(x, message == NULL ? KAFKA_UNKNOWN_SERVER_ERROR : KAFKA_NONE, message);
}

static void send_relayed(struct relay *x)
{
    const struct gateway_options *broker = x->r->kafka->broker;
    struct session *session = broker->controller_session(broker->context);
    const struct session_payload payload =
        x->method == RPC_KAFKA_MEMBER
            ? (struct session_payload){.pieces = &x->packed, .piece_count = 1}
            : (struct session_payload){.packed = x->packed};
    enum status status = session == NULL ? STATUS_UNAVAILABLE
                                         : session_call(session, x->method, payload, ATTEMPT_MS,
                                                        &x->attempt, on_relayed);
    if (status == STATUS_OK) {
        x->phase = RELAY_CALLING;
    } else {
        repeat_or_fail(x, status);
    }
}

/* What was sent still counts: a closed connection removes nobody. */
static void abandon_relay(struct kafka_request *r)
{
    struct relay *x = r->state;
    list_remove(&x->node);
    r->on_gone = NULL;
    if (x->phase == RELAY_CALLING) {
        session_cancel(&x->attempt);
    } else {
        net_timer_stop(r->kafka->broker->loop, &r->timer);
        end_relay(x, KAFKA_NOT_COORDINATOR, NULL);
    }
}

static void begin_relay(struct relay draft, const ProtobufCMessage *message, bool may_wait)
{
    struct kafka_request *r = draft.r;
    struct relay *x = r->arena.failed ? NULL : arena_take(&r->arena, sizeof(*x));
    uint8_t *packed =
        x == NULL ? NULL
                  : arena_take_bytes(&r->arena, protobuf_c_message_get_packed_size(message) + 1);
    if (packed == NULL || !r->kafka->options.parts[KAFKA_PART_ACCESS]->may_call(r)) {
        list_init(&draft.node);
        end_relay(&draft, KAFKA_UNKNOWN_SERVER_ERROR, NULL);
        return;
    }
    *x = draft;
    x->packed = bytes_of(packed, protobuf_c_message_pack(message, packed));
    x->deadline_ms = kafka_now_ms(r->kafka) + PATIENCE_MS;
    list_init(&x->node);
    if (may_wait) {
        list_push(r->kafka->state[KAFKA_PART_GROUPS], &x->node);
    }
    r->state = x;
    r->on_gone = abandon_relay;
    send_relayed(x);
}

void relay_member(struct kafka_request *r, const Weir__KafkaMemberCall *call,
                  relay_member_done *done)
{
    begin_relay((struct relay){.r = r, .method = RPC_KAFKA_MEMBER, .member_done = done},
                &call->base, call->kind == MEMBER_CALL(JOIN) || call->kind == MEMBER_CALL(SYNC));
}

void relay_control(struct kafka_request *r, const Weir__KafkaGroupControl *call,
                   relay_control_done *done, void *context)
{
    begin_relay(
        (struct relay){
            .r = r, .method = RPC_KAFKA_GROUP_CONTROL, .control_done = done, .context = context},
        &call->base, false);
}

enum status relay_open(struct kafka *k, struct error *error)
{
    struct list *waiting = malloc(sizeof(*waiting));
    if (waiting == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    list_init(waiting);
    k->state[KAFKA_PART_GROUPS] = waiting;
    return STATUS_OK;
}

void relay_drain(struct kafka *k)
{
    struct list *waiting = k->state[KAFKA_PART_GROUPS];
    while (!list_empty(waiting)) {
        abandon_relay(CONTAINER_OF(waiting->next, struct relay, node)->r);
    }
}

void relay_free(struct kafka *k)
{
    free(k->state[KAFKA_PART_GROUPS]);
}
