#include "broker/stream/route/route.h"

#include <stdlib.h>

#include "base/backoff.h"
#include "base/check.h"
#include "base/text.h"
#include "broker/stream/route/hop.h"
#include "proto/net/flat.h"
#include "proto/schema/data.pb-c.h"
#include "proto/schema/site_rules.h"

enum { RETRY_MS_MIN = 5, RETRY_MS_MAX = 200 };
enum { SMALL_PUT_BYTES = 4096 }; /* smaller ones do not wait behind bulk traffic */

static const char cut_off_text[] =
    "this broker hears no other one, and so cannot serve the shard: ask another broker";

static void send_attempt(struct routed_call *call);
static void stop_waiting(struct routed_call *call);
static void leave_window(struct routed_call *call, const struct leader_reply *reply);

static struct net_loop *loop_of(const struct routed_call *call)
{
    return call->router->options.loop;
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

static bool is_gone(const struct routed_call *call)
{
    const struct route_shard *shard = route_shard(call->router->options.route, call->shard);
    return shard == NULL || shard->phase == WEIR__SHARD_PHASE__SHARD_DELETED;
}

static void stop_checking(struct routed_call *call)
{
    if (call->check_ms == 0) {
        return;
    }
    call->check_ms = 0;
    list_remove(&call->node);
    if (list_empty(&call->router->checked)) {
        net_timer_stop(loop_of(call), &call->router->check_timer);
    }
}

static void finish(struct routed_call *call, const struct leader_reply *reply)
{
    CHECK(call->check_ms == 0);
    net_timer_stop(loop_of(call), &call->timer);
    stop_waiting(call);
    leave_window(call, reply);
    call->done(call, reply);
}

static void fail(struct routed_call *call, enum status status, const char *text)
{
    finish(call, &(struct leader_reply){.status = status, .text = text});
}

static void end_pause(struct routed_call *call)
{
    net_timer_stop(loop_of(call), &call->timer);
    list_remove(&call->node);
    call->is_pausing = false;
}

static void on_retry_timer(struct net_timer *timer)
{
    struct routed_call *call = CONTAINER_OF(timer, struct routed_call, timer);
    end_pause(call);
    send_attempt(call);
}

static void pause_for(struct routed_call *call, uint64_t ms)
{
    struct net_loop *loop = loop_of(call);
    if (net_timer_start(loop, &call->timer, net_now_ms(loop) + ms, on_retry_timer) != STATUS_OK) {
        fail(call, STATUS_NO_MEMORY, status_text(STATUS_NO_MEMORY));
        return;
    }
    call->is_pausing = true;
    list_push(&call->router->pausing, &call->node);
}

/* ---- looking at what is under way ---- */

static void note_asked(struct routed_call *call, uint32_t broker, const struct route_shard *shard)
{
    call->asked = broker;
    call->asked_ms = net_now_ms(loop_of(call));
    call->asked_epoch = shard == NULL ? 0 : shard->epoch;
}

static struct attempt attempt_of(const struct routed_call *call)
{
    const struct router_options *options = &call->router->options;
    const struct route_shard *shard = route_shard(options->route, call->shard);
    uint64_t now_ms = net_now_ms(loop_of(call));
    return (struct attempt){
        .asked = call->asked,
        .asked_epoch = call->asked_epoch,
        .leader = shard == NULL ? 0 : shard->leader_broker,
        .epoch = shard == NULL ? 0 : shard->epoch,
        .attempts = call->attempts,
        .since_ms = now_ms - call->began_ms,
        .age_ms = now_ms - call->asked_ms,
        .patience_ms = call->patience_ms,
        .is_silent = call->is_remote && options->is_silent(options->context, call->asked),
        .any_replica = call->any_replica,
        .cut_off = options->cut_off(options->context),
    };
}

static void on_check_timer(struct net_timer *timer);

static void start_check_timer(struct router *router, uint64_t at_ms)
{
    status_ignore(
        net_timer_start(router->options.loop, &router->check_timer, at_ms, on_check_timer),
        "without it the attempts end at their own limits");
}

/* All wait equally long, so a list and one timer serve any number of attempts. */
static void check_later(struct routed_call *call)
{
    struct router *router = call->router;
    CHECK(call->check_ms == 0);
    call->check_ms = net_now_ms(loop_of(call)) + ATTEMPT_LOOK_MS;
    list_push(&router->checked, &call->node);
    if (!net_timer_is_set(&router->check_timer)) {
        start_check_timer(router, call->check_ms);
    }
}

static void cancel_attempt(struct routed_call *call)
{
    if (call->hop != NULL) {
        hop_cancel(call->hop);
    } else if (call->is_remote) {
        session_cancel(&call->remote);
    } else {
        call->local.gone = true;
        if (call->local.cancelled != NULL) {
            call->local.cancelled(&call->local);
        }
    }
}

/* False: the attempt goes on. */
static bool cancel_stale_attempt(struct routed_call *call, enum attempt_next next)
{
    if (!call->is_remote || call->is_last || next == ATTEMPT_WAIT || call->next != ATTEMPT_WAIT) {
        return false;
    }
    call->next = next;
    cancel_attempt(call);
    return true;
}

void routed_call_check(struct routed_call *call)
{
    const struct attempt attempt = attempt_of(call);
    (void)cancel_stale_attempt(call, attempt_judge(&attempt));
}

static void check_attempt(struct routed_call *call)
{
    const struct attempt attempt = attempt_of(call);
    enum attempt_next next = attempt_judge(&attempt);
    if (call->is_local && next == ATTEMPT_OVER &&
        (call->hop == NULL || hop_has_arrived(call->hop))) {
        call->is_last = true; /* a local attempt cannot be called back */
        call->stalled(call,
                      &(struct leader_reply){.status = STATUS_UNAVAILABLE, .text = cut_off_text});
    } else if (!cancel_stale_attempt(call, next)) {
        check_later(call);
    }
}

static void on_check_timer(struct net_timer *timer)
{
    struct router *router = CONTAINER_OF(timer, struct router, check_timer);
    uint64_t now_ms = net_now_ms(router->options.loop);
    while (!list_empty(&router->checked)) {
        struct routed_call *call = CONTAINER_OF(router->checked.next, struct routed_call, node);
        if (call->check_ms > now_ms) {
            start_check_timer(router, call->check_ms);
            return;
        }
        stop_checking(call);
        check_attempt(call);
    }
}

static void retry_or_fail(struct routed_call *call, enum status status, const char *text,
                          const char *hint)
{
    leave_window(call, &(struct leader_reply){.status = status});
    uint32_t leader = number_behind(hint, "broker-");
    if (status == STATUS_NOT_FOUND && (call->must_exist || !is_gone(call))) {
        /* That broker has just come and knows nothing yet. Consumers that hear of no shard take it
         * for finished. */
        status = STATUS_UNAVAILABLE;
        text = "the shard's leader does not know it yet";
    }
    uint64_t now_ms = net_now_ms(loop_of(call));
    const struct attempt attempt = attempt_of(call);
    uint64_t wait_ms = backoff_ms(RETRY_MS_MIN, RETRY_MS_MAX, call->attempts);
    if (leader != 0 && leader != call->leader) {
        wait_ms = 1; /* somebody knows who leads */
    }
    call->leader = leader;
    bool elsewhere = call->any_replica && status == STATUS_CORRUPT;
    /* Only the fence after a restart is worth waiting for. */
    Weir__Site__Fence fence = site_fence(route_settings(call->router->options.route));
    bool is_fenced =
        status == STATUS_BUSY && fence != SITE_FENCE(OPEN) && fence != SITE_FENCE(STARTING);
    if ((!may_retry(status) && !elsewhere) || is_fenced || call->is_last || call->router->closing ||
        now_ms + wait_ms >= call->deadline_ms) {
        fail(call, status, text);
    } else if (attempt_is_vain(&attempt)) {
        fail(call, STATUS_UNAVAILABLE, cut_off_text);
    } else {
        pause_for(call, wait_ms);
    }
}

/* ---- the windows of puts ---- */

static void wake_next(struct net_loop *loop, struct put_window *window)
{
    if (!list_empty(&window->waiting) && put_window_is_open(window, net_now_ms(loop))) {
        struct routed_call *next = CONTAINER_OF(window->waiting.next, struct routed_call, turn);
        status_ignore(net_timer_start(loop, &next->timer, net_now_ms(loop), on_retry_timer),
                      "a timer that is set has its room");
    }
}

static void stop_waiting(struct routed_call *call)
{
    if (call->awaited != NULL) {
        list_remove(&call->turn);
        wake_next(loop_of(call), call->awaited);
        call->awaited = NULL;
    }
}

/* A put that is sent just before its deadline would be stored, and reported as failed. */
static bool has_waited_enough(const struct routed_call *call)
{
    uint64_t since_ms = net_now_ms(loop_of(call)) - call->began_ms;
    return call->began_ms + since_ms * 3 / 2 >= call->deadline_ms;
}

static void wait_for_window(struct routed_call *call, struct put_window *window)
{
    const struct attempt attempt = attempt_of(call);
    if (attempt_judge(&attempt) == ATTEMPT_AGAIN) {
        call->leader = 0; /* the image is newer than the hint */
    }
    if (call->awaited != window) {
        stop_waiting(call);
        call->awaited = window;
        list_push(&window->waiting, &call->turn);
    }
    if (attempt_is_vain(&attempt)) {
        fail(call, STATUS_UNAVAILABLE, cut_off_text);
    } else if (has_waited_enough(call)) {
        fail(call, call->attempts == 0 ? STATUS_THROTTLED : STATUS_BUSY,
             "the shard's leader does not keep up with its puts");
    } else {
        pause_for(call, ATTEMPT_LOOK_MS);
    }
}

/* False: the call pauses, or has failed. */
static bool enter_window(struct routed_call *call, const struct route_shard *shard, uint32_t leader)
{
    uint64_t now_ms = net_now_ms(loop_of(call));
    bool counts = call->method == RPC_PUT && call->attachment.size >= SMALL_PUT_BYTES &&
                  leader != 0 && !call->router->closing;
    struct put_window *window =
        counts ? put_window_of(&call->router->windows, shard, leader) : NULL;
    if (window != NULL) {
        bool is_next = list_empty(&window->waiting) || window->waiting.next == &call->turn;
        bool must_ask = call->is_retry && call->attempts == 0 && has_waited_enough(call);
        if (!must_ask && (!is_next || !put_window_is_open(window, now_ms))) {
            wait_for_window(call, window);
            return false;
        }
        call->flight = put_window_send(window, call->attachment.size, now_ms);
    }
    stop_waiting(call);
    return true;
}

/* An attempt has ended. */
static void leave_window(struct routed_call *call, const struct leader_reply *reply)
{
    struct put_window *window = call->flight.window;
    if (window == NULL || call->router->closing) {
        return;
    }
    Weir__PutReply storage;
    const Weir__PutReply *put =
        reply->status == STATUS_OK
            ? flat_unpack(&weir__put_reply__descriptor, reply->body, &storage, call->arena)
            : NULL;
    put_window_reply(&call->flight, reply->status, put != NULL ? put->pace_ms : 0,
                     net_now_ms(loop_of(call)));
    wake_next(loop_of(call), window);
}

/* ---- at another broker ---- */

static void on_reply(void *context, const struct session_reply *reply)
{
    struct routed_call *call = context;
    enum attempt_next next = call->next;
    call->is_remote = call->is_local = false;
    call->hop = NULL;
    call->next = ATTEMPT_WAIT;
    stop_checking(call);
    if (next == ATTEMPT_AGAIN && reply->status != STATUS_OK) {
        leave_window(call, &(struct leader_reply){.status = reply->status});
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

static void on_remote_reply(struct session_request *request, const struct session_reply *reply)
{
    on_reply(CONTAINER_OF(request, struct routed_call, remote), reply);
}

static uint32_t remote_timeout_ms(const struct routed_call *call)
{
    uint64_t now_ms = net_now_ms(loop_of(call));
    uint64_t left_ms = call->deadline_ms > now_ms ? call->deadline_ms - now_ms : 0;
    /* Another copy of a put would only queue behind the first, and a count would begin anew to wait
     * for slow reads. But a hint may have been wrong. */
    bool waits = (call->method == RPC_PUT || call->method == RPC_LEDGER_LOOK) && call->leader == 0;
    return attempt_timeout_ms(left_ms, waits ? (uint32_t)left_ms : call->patience_ms,
                              call->any_replica);
}

static void send_remote(struct routed_call *call, const struct route_exit *exit)
{
    struct session *session = exit->link(exit->context, call->shard, call->asked, call->method);
    if (session == NULL) {
        retry_or_fail(call, STATUS_UNAVAILABLE, ROUTE_UNREACHABLE, NULL);
        return;
    }
    if (call->kept != NULL) {
        kept_insert(exit->kept, call->kept);
    }
    enum status status =
        session_call(session, call->method,
                     (struct session_payload){.body = call->message,
                                              .pieces = &call->attachment,
                                              .piece_count = call->attachment.size > 0,
                                              .is_lent = true},
                     remote_timeout_ms(call), &call->remote, on_remote_reply);
    if (status == STATUS_OK) {
        call->is_remote = true;
        if (!call->is_idle) {
            check_later(call);
        }
    } else {
        retry_or_fail(call, status, status_text(status), NULL);
    }
}

/* ---- here ---- */

NODISCARD static bool pack(struct routed_call *call, const ProtobufCMessage *message,
                           struct bytes *out)
{
    uint8_t flat[FLAT_BYTES_MAX];
    const uint8_t *flat_end = flat_pack(message, flat);
    if (flat_end != NULL) {
        *out = arena_copy(call->arena, bytes_of(flat, (size_t)(flat_end - flat)));
        return out->data != NULL;
    }
    uint8_t *bytes = arena_take_bytes(call->arena, protobuf_c_message_get_packed_size(message) + 1);
    if (bytes != NULL) {
        *out = bytes_of(bytes, protobuf_c_message_pack(message, bytes));
    }
    return bytes != NULL;
}

static void on_local_reply(struct session_call *local, const struct session_payload *payload,
                           const struct error *error, const char *hint)
{
    struct routed_call *call = CONTAINER_OF(local, struct routed_call, local);
    call->is_local = false;
    stop_checking(call);
    if (error != NULL) {
        retry_or_fail(call, error->status, error->text, hint);
        return;
    }
    struct leader_reply reply = {
        .body = payload->packed, .pieces = payload->pieces, .piece_count = payload->piece_count};
    if (payload->body != NULL && !pack(call, payload->body, &reply.body)) {
        fail(call, STATUS_NO_MEMORY, status_text(STATUS_NO_MEMORY));
        return;
    }
    finish(call, &reply);
}

/* At this broker, or through another of its loops. */
static void send_inside(struct routed_call *call, const struct route_exit *exit, bool is_local)
{
    if (call->body.data == NULL && !pack(call, call->message, &call->body)) {
        fail(call, STATUS_NO_MEMORY, status_text(STATUS_NO_MEMORY));
        return;
    }
    call->local = (struct session_call){
        .caller = {.role = RPC_ROLE_BROKER, .id = call->router->options.broker},
        .method = call->method,
        .body = call->body,
        .attachment = call->attachment,
        .deadline_ms = call->deadline_ms,
        .local = on_local_reply,
    };
    if (exit->loop != loop_of(call)) {
        call->hop =
            hop_send(loop_of(call), &(struct hop_request){.exit = exit,
                                                          .shard = call->shard,
                                                          .broker = is_local ? 0 : call->asked,
                                                          .timeout_ms = remote_timeout_ms(call),
                                                          .call = call->local,
                                                          .kept = call->kept,
                                                          .on_reply = on_reply,
                                                          .context = call});
        if (call->hop == NULL) {
            fail(call, STATUS_NO_MEMORY, status_text(STATUS_NO_MEMORY));
            return;
        }
    }
    call->is_local = is_local;
    call->is_remote = !is_local;
    if (is_local ? call->stalled != NULL : !call->is_idle) {
        check_later(call);
    }
    if (call->hop == NULL) {
        exit->serve(exit->context, &call->local);
    }
}

/* ---- either ---- */

/* Whom to ask now: the leader at every other attempt, and its followers in turn between, if they
 * will do and the leader has failed once. 0: nobody is known. */
static uint32_t choose(const struct routed_call *call, const struct route_shard *shard)
{
    uint32_t leader = call->broker != 0 ? call->broker : call->leader;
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

/* The exit that keeps a batch writes into its header, so any other gets a copy. False: no memory. */
static bool claim_batch(struct routed_call *call, const struct route_exit *exit)
{
    if (call->kept == NULL || kept_claim(call->kept, exit->kept)) {
        return true;
    }
    uint8_t *copy = arena_take_bytes(call->arena, call->attachment.size);
    if (copy != NULL) {
        kept_copy(call->kept, copy);
        call->attachment.data = copy;
        call->kept = NULL;
    }
    return copy != NULL;
}

static void send_attempt(struct routed_call *call)
{
    const struct router_options *options = &call->router->options;
    const struct route_shard *shard = route_shard(options->route, call->shard);
    uint32_t leader = choose(call, shard);
    if (!enter_window(call, shard, leader)) {
        return;
    }
    call->attempts++;
    note_asked(call, leader, shard);
    if (leader == 0) {
        retry_or_fail(call, shard == NULL ? STATUS_NOT_FOUND : STATUS_UNAVAILABLE,
                      ROUTE_UNREACHABLE, NULL);
        return;
    }
    const struct route_exit *exit = options->find_exit(options->context, call->shard, leader);
    if (!claim_batch(call, exit)) {
        fail(call, STATUS_NO_MEMORY, status_text(STATUS_NO_MEMORY));
    } else if (leader == options->broker || exit->loop != options->loop) {
        send_inside(call, exit, leader == options->broker);
    } else {
        send_remote(call, exit);
    }
}

void routed_call_start(struct routed_call *call, const ProtobufCMessage *message,
                       struct bytes attachment)
{
    CHECK(call->done != NULL && !call->is_local && !call->is_remote && !call->is_pausing);
    call->began_ms = net_now_ms(loop_of(call));
    call->is_last = call->is_last || call->broker != 0;
    call->message = message;
    call->attachment = attachment;
    send_attempt(call);
}

void routed_call_cancel(struct routed_call *call)
{
    call->is_last = true;
    if (call->is_remote || call->is_local) {
        call->next = ATTEMPT_WAIT;
        cancel_attempt(call);
    } else if (call->is_pausing) {
        end_pause(call);
        fail(call, STATUS_CANCELLED, status_text(STATUS_CANCELLED));
    }
}

void router_init(struct router *router, const struct router_options *options)
{
    *router = (struct router){.options = *options};
    list_init(&router->pausing);
    list_init(&router->checked);
}

void router_close(struct router *router)
{
    router->closing = true;
    while (router->pausing.next != NULL && !list_empty(&router->pausing)) {
        struct routed_call *call = CONTAINER_OF(router->pausing.next, struct routed_call, node);
        end_pause(call);
        fail(call, STATUS_CLOSING, status_text(STATUS_CLOSING));
    }
    idmap_free_nodes(&router->windows);
}
