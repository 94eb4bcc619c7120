#include "broker/gateway/leader_call.h"

#include "base/check.h"
#include "base/text.h"
#include "broker/gateway/private.h"

enum {
    RETRY_MS_MAX = 200,
    REMOTE_MS = 2000,    /* one attempt at another broker */
    IMPATIENCE_MS = 700, /* with a leader, when a replica would do */
};

static const char cut_off_text[] =
    "this broker hears no other one, and so cannot serve the shard: ask another broker";

static void send_attempt(struct leader_call *call);

static struct arena *arena_of(struct leader_call *call)
{
    return call->arena == NULL ? &call->r->arena : call->arena;
}

static bool may_retry(enum status status)
{
    switch ((int)status) {
    case STATUS_NOT_LEADER:
    case STATUS_UNAVAILABLE:
    case STATUS_UNCERTAIN:
    case STATUS_NO_QUORUM:
    case STATUS_BUSY:
    case STATUS_TIMEOUT:
    case STATUS_CLOSING:
    case STATUS_IO:
    case STATUS_KEY_UNAVAILABLE: /* it is being fetched */
        return true;
    default:
        return false;
    }
}

static bool is_gone(const struct leader_call *call)
{
    const struct route_shard *shard = route_shard(call->r->options->route, call->shard);
    return shard == NULL || shard->phase == WEIR__SHARD_PHASE__SHARD_DELETED;
}

static void finish(struct leader_call *call, const struct leader_reply *reply)
{
    struct gateway_request *r = call->r;
    net_timer_stop(r->options->loop, &call->timer); /* of looking */
    call->done(call, reply);
    gateway_release(r);
}

static void fail(struct leader_call *call, enum status status, const char *text)
{
    finish(call, &(struct leader_reply){.status = status, .text = text});
}

static void end_pause(struct leader_call *call)
{
    net_timer_stop(call->r->options->loop, &call->timer);
    list_remove(&call->node);
    call->is_pausing = false;
}

static void on_retry_timer(struct net_timer *timer)
{
    struct leader_call *call = CONTAINER_OF(timer, struct leader_call, timer);
    end_pause(call);
    send_attempt(call);
}

/* ---- looking at what is under way ---- */

static void note_asked(struct leader_call *call, uint32_t broker, const struct route_shard *shard)
{
    call->asked = broker;
    call->asked_epoch = shard == NULL ? 0 : shard->epoch;
}

static struct attempt attempt_of(const struct leader_call *call)
{
    const struct gateway_options *options = call->r->options;
    const struct route_shard *shard = route_shard(options->route, call->shard);
    return (struct attempt){
        .asked = call->asked,
        .asked_epoch = call->asked_epoch,
        .leader = shard == NULL ? 0 : shard->leader_broker,
        .epoch = shard == NULL ? 0 : shard->epoch,
        .attempts = call->attempts,
        .since_ms = gateway_now_ms(call->r->gateway) - call->began_ms,
        .any_replica = call->any_replica,
        .cut_off = options->cut_off(options->context),
    };
}

static void on_check_timer(struct net_timer *timer);

static void check_later(struct leader_call *call)
{
    status_ignore(net_timer_start(call->r->options->loop, &call->timer,
                                  gateway_now_ms(call->r->gateway) + ATTEMPT_LOOK_MS,
                                  on_check_timer),
                  "without it the attempt ends at its own limit");
}

/* An answer from here cannot be called back: the client gets its own, and what waits for the other
 * stays until it comes. */
static void leave_local(struct leader_call *call)
{
    call->is_left = true;
    call->done(call, &(struct leader_reply){.status = STATUS_UNAVAILABLE, .text = cut_off_text});
}

static void on_check_timer(struct net_timer *timer)
{
    struct leader_call *call = CONTAINER_OF(timer, struct leader_call, timer);
    const struct attempt attempt = attempt_of(call);
    enum attempt_next next = attempt_judge(&attempt);
    if (call->is_local && next == ATTEMPT_OVER) {
        leave_local(call);
    } else if (call->is_remote && next != ATTEMPT_WAIT) {
        call->next = next;
        session_cancel(&call->remote);
    } else {
        check_later(call);
    }
}

/* `reply` is not OK. */
static void retry_or_fail(struct leader_call *call, enum status status, const char *text,
                          const char *hint)
{
    struct gateway_request *r = call->r;
    uint32_t leader = number_behind(hint, "broker-");
    if (status == STATUS_NOT_FOUND && !is_gone(call)) {
        /* That broker has just come and knows nothing yet. Consumers that hear of no shard take it
         * for finished. */
        status = STATUS_UNAVAILABLE;
        text = "the shard's leader does not know it yet";
    }
    uint64_t now_ms = gateway_now_ms(r->gateway);
    const struct attempt attempt = attempt_of(call);
    uint32_t wait_ms = call->attempts < 6 ? 5U << call->attempts : RETRY_MS_MAX;
    if (leader != 0 && leader != call->leader) {
        wait_ms = 1; /* somebody knows who leads */
    }
    call->leader = leader;
    bool elsewhere = call->any_replica && status == STATUS_CORRUPT;
    if ((!may_retry(status) && !elsewhere) || gateway_is_closing(r->gateway) ||
        now_ms + wait_ms >= call->deadline_ms) {
        fail(call, status, text);
    } else if (attempt_is_vain(&attempt)) {
        fail(call, STATUS_UNAVAILABLE, cut_off_text);
    } else if (net_timer_start(r->options->loop, &call->timer, now_ms + wait_ms, on_retry_timer) !=
               STATUS_OK) {
        fail(call, STATUS_NO_MEMORY, status_text(STATUS_NO_MEMORY));
    } else {
        call->is_pausing = true;
        list_push(&r->gateway->leader_calls, &call->node);
    }
}

/* ---- at another broker ---- */

static void on_remote_reply(struct session_request *request, const struct session_reply *reply)
{
    struct leader_call *call = CONTAINER_OF(request, struct leader_call, remote);
    enum attempt_next next = call->next;
    call->is_remote = false;
    call->next = ATTEMPT_WAIT;
    net_timer_stop(call->r->options->loop, &call->timer);
    if (next == ATTEMPT_AGAIN && reply->status != STATUS_OK) {
        call->leader = 0; /* the image knows better than an older hint */
        send_attempt(call);
        return;
    }
    if (next == ATTEMPT_OVER && reply->status != STATUS_OK) {
        fail(call, STATUS_UNAVAILABLE, cut_off_text);
        return;
    }
    if (reply->status != STATUS_OK) {
        retry_or_fail(call, reply->status, reply->error.text, reply->hint);
        return;
    }
    finish(call, &(struct leader_reply){.body = reply->body,
                                        .pieces = &reply->attachment,
                                        .piece_count = reply->attachment.size > 0});
}

static void send_remote(struct leader_call *call, struct session *session)
{
    struct gateway_request *r = call->r;
    uint64_t now_ms = gateway_now_ms(r->gateway);
    uint64_t left_ms = call->deadline_ms > now_ms ? call->deadline_ms - now_ms : 1;
    uint32_t timeout_ms = left_ms < REMOTE_MS ? (uint32_t)left_ms : (uint32_t)REMOTE_MS;
    if (call->any_replica && timeout_ms > IMPATIENCE_MS) {
        timeout_ms = IMPATIENCE_MS;
    }
    if (call->patience_ms > timeout_ms) {
        timeout_ms = call->patience_ms;
    }
    enum status status =
        session_call(session, call->method,
                     (struct session_payload){.body = call->message,
                                              .pieces = &call->attachment,
                                              .piece_count = call->attachment.size > 0},
                     timeout_ms, &call->remote, on_remote_reply);
    if (status == STATUS_OK) {
        call->is_remote = true;
        check_later(call);
    } else {
        retry_or_fail(call, status, status_text(status), NULL);
    }
}

/* ---- here ---- */

static void on_local_reply(struct session_call *local, const struct session_payload *payload,
                           const struct error *error, const char *hint)
{
    struct leader_call *call = CONTAINER_OF(local, struct leader_call, local);
    call->is_local = false;
    if (call->is_left) {
        gateway_release(call->r);
        return;
    }
    net_timer_stop(call->r->options->loop, &call->timer);
    if (error != NULL) {
        retry_or_fail(call, error->status, error->text, hint);
        return;
    }
    size_t size = payload->body == NULL ? 0 : protobuf_c_message_get_packed_size(payload->body);
    uint8_t *body = arena_take_bytes(arena_of(call), size + 1);
    if (body == NULL) {
        fail(call, STATUS_NO_MEMORY, status_text(STATUS_NO_MEMORY));
        return;
    }
    if (payload->body != NULL) {
        (void)protobuf_c_message_pack(payload->body, body);
    }
    finish(call, &(struct leader_reply){.body = bytes_of(body, size),
                                        .pieces = payload->pieces,
                                        .piece_count = payload->piece_count});
}

static void send_local(struct leader_call *call)
{
    call->is_local = true;
    call->local = (struct session_call){
        .caller = {.role = RPC_ROLE_BROKER, .id = call->r->options->broker},
        .method = call->method,
        .body = call->body,
        .attachment = call->attachment,
        .deadline_ms = call->deadline_ms,
        .local = on_local_reply,
    };
    if (call->method == RPC_PUT) {
        check_later(call); /* its commit needs others */
    }
    (void)api_called(call->r->options->api, &call->local);
}

/* ---- either ---- */

/* Whom to ask now: the leader at every other attempt, and its followers in turn between, if they
 * will do and the leader has failed once. 0: nobody is known. */
static uint32_t choose(const struct leader_call *call, const struct route_shard *shard)
{
    uint32_t leader = call->leader;
    if (leader == 0 && shard != NULL) {
        leader = shard->leader_broker;
    }
    bool follower = call->any_replica && shard != NULL && shard->config.count > 0 &&
                    (leader == 0 || call->attempts % 2 == 1);
    if (!follower) {
        return leader;
    }
    uint32_t turn = leader == 0 ? call->attempts : call->attempts / 2;
    uint32_t count = shard->config.count;
    uint32_t broker = shard->config.broker[turn % count];
    return broker == leader && count > 1 ? shard->config.broker[(turn + 1) % count] : broker;
}

static void send_attempt(struct leader_call *call)
{
    const struct gateway_options *options = call->r->options;
    const struct route_shard *shard = route_shard(options->route, call->shard);
    uint32_t leader = choose(call, shard);
    call->attempts++;
    note_asked(call, leader, shard);
    if (leader == options->broker) {
        send_local(call);
        return;
    }
    struct session *session =
        leader == 0 ? NULL : options->broker_session(options->context, leader);
    if (session == NULL) {
        retry_or_fail(call, shard == NULL ? STATUS_NOT_FOUND : STATUS_UNAVAILABLE,
                      "the shard's leader cannot be reached", NULL);
        return;
    }
    send_remote(call, session);
}

void gateway_call_leader(struct leader_call *call, const ProtobufCMessage *message,
                         struct bytes attachment)
{
    struct gateway_request *r = call->r;
    size_t size = protobuf_c_message_get_packed_size(message);
    uint8_t *body = arena_take_bytes(arena_of(call), size + 1);
    CHECK(call->done != NULL && !call->is_local && !call->is_remote && !call->is_pausing);
    gateway_hold(r);
    call->began_ms = gateway_now_ms(r->gateway);
    call->message = message;
    call->attachment = attachment;
    call->deadline_ms = call->deadline_ms == 0 ? r->deadline_ms : call->deadline_ms;
    if (body == NULL) {
        fail(call, STATUS_NO_MEMORY, status_text(STATUS_NO_MEMORY));
        return;
    }
    (void)protobuf_c_message_pack(message, body);
    call->body = bytes_of(body, size);
    send_attempt(call);
}

void leader_call_resolve(struct leader_call *call, Weir__Resolve *message, Weir__PositionType type,
                         uint64_t timestamp_ms)
{
    message->shard = call->shard;
    message->type = type;
    message->timestamp_ms = timestamp_ms;
    call->method = RPC_RESOLVE;
    gateway_call_leader(call, &message->base, (struct bytes){0});
}

enum status leader_reply_offset(const struct leader_reply *reply, uint64_t *out_offset)
{
    if (reply->status != STATUS_OK) {
        return reply->status;
    }
    Weir__Position *at = weir__position__unpack(NULL, reply->body.size, reply->body.data);
    if (at == NULL) {
        return STATUS_INTERNAL;
    }
    *out_offset = at->offset;
    weir__position__free_unpacked(at, NULL);
    return STATUS_OK;
}

void leader_call_cancel(struct leader_call *call)
{
    if (call->is_remote) {
        call->next = ATTEMPT_WAIT;
        session_cancel(&call->remote);
    } else if (call->is_local) {
        call->local.gone = true;
        if (call->local.cancelled != NULL) {
            call->local.cancelled(&call->local);
        }
    } else if (call->is_pausing) {
        end_pause(call);
        fail(call, STATUS_CANCELLED, status_text(STATUS_CANCELLED));
    }
}

void leader_calls_close(struct gateway *g)
{
    while (!list_empty(&g->leader_calls)) {
        struct leader_call *call = CONTAINER_OF(g->leader_calls.next, struct leader_call, node);
        end_pause(call);
        fail(call, STATUS_CLOSING, status_text(STATUS_CLOSING));
    }
}
