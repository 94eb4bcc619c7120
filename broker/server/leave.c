#include "broker/server/leave.h"

#include "base/trace.h"
#include "broker/controllers/controllers.h"
#include "broker/front/front.h"
#include "broker/gateway/gateway.h"

enum {
    LEAVE_EVERY_MS = 10,
    LEAVE_AT_ONCE = 256,    /* hand-overs under way */
    LEAVE_STUCK_MS = 2000,  /* without any progress: the others may be leaving, too */
    LEAVE_NOTICE_MS = 1000, /* between the word that connections end and their end */
    LEAVE_SETTLE_MS = 200,  /* between two calls to bring the segments up to date */
    LEAVE_SILENT_MS = 50,   /* for the last bytes on their way, before sockets are closed */
};

static void leave_fired(struct net_timer *timer);

static void look_again(struct leave *l)
{
    status_ignore(
        net_timer_start(l->loop, &l->timer, net_now_ms(l->loop) + LEAVE_EVERY_MS, leave_fired),
        "a timer that has just fired has its room");
}

static uint32_t hand_over(struct leave *l)
{
    uint32_t led = 0;
    for (struct shard *shard = shards_next(l->shards, NULL); shard != NULL;
         shard = shards_next(l->shards, shard)) {
        if (shard->open && led < LEAVE_AT_ONCE) {
            enum status status = shard_hand_over(shard, (struct replica_id){0});
            led += status != STATUS_NOT_LEADER; /* anything else is tried again */
        }
    }
    return led;
}

/* True: no leadership is left to hand over, or there is no time for it. */
static bool has_handed_over(struct leave *l, uint64_t now_ms)
{
    /* Asked again, a hand-over that is under way changes nothing. */
    bool can = l->handover_ms != 0 && !shards_are_out(l->shards) &&
               controllers_session(l->controllers) != NULL;
    uint32_t led = can ? hand_over(l) : 0, leading = 0;
    (void)shards_count(l->shards, &leading);
    if (leading != l->leading) {
        l->leading = leading;
        l->progress_ms = now_ms;
    }
    return led == 0 || now_ms >= l->until_ms || now_ms >= l->progress_ms + LEAVE_STUCK_MS;
}

/* What closing the store would have to write while nobody is served. */
static void settle(struct leave *l, uint64_t now_ms)
{
    if (now_ms >= l->settle_ms) {
        l->settle_ms = now_ms + LEAVE_SETTLE_MS;
        store_settle(l->store);
    }
}

static void stop(struct leave *l)
{
    trace(l->leading == 0 ? TRACE_INFO : TRACE_WARNING, "server", "stops, leading %u shards",
          l->leading); /* those left elect somebody when we are gone */
    net_loop_stop(l->loop);
}

static void drain(struct leave *l, uint64_t now_ms)
{
    if (l->drain_until_ms == 0) {
        l->drain_until_ms = now_ms + l->drain_ms;
        gateway_drain(l->gateway);
        front_drain(l->front);
    }
    if (l->silent_ms == 0 && gateway_is_drained(l->gateway)) {
        l->silent_ms = now_ms;
    }
    bool is_silent = l->silent_ms != 0 && now_ms >= l->silent_ms + LEAVE_SILENT_MS;
    if (!is_silent && now_ms >= l->drain_until_ms) {
        trace(TRACE_WARNING, "server",
              "requests of Kinesis clients are broken off: they take "
              "longer than shutdown-drain");
    }
    if (is_silent || now_ms >= l->drain_until_ms) {
        stop(l);
    } else {
        look_again(l);
    }
}

static void leave_fired(struct net_timer *timer)
{
    struct leave *l = CONTAINER_OF(timer, struct leave, timer);
    uint64_t now_ms = net_now_ms(l->loop);
    settle(l, now_ms);
    if (l->drain_until_ms != 0) {
        drain(l, now_ms);
        return;
    }
    bool has_clients =
        l->gateway != NULL && l->drain_ms != 0 && gateway_connections(l->gateway) > 0;
    /* Leaderships may come back as long as we are there. */
    if (!has_handed_over(l, now_ms) || (has_clients && now_ms < l->notice_ms)) {
        look_again(l);
    } else if (has_clients) {
        drain(l, now_ms);
    } else {
        stop(l);
    }
}

void leave_begin(struct leave *l)
{
    uint32_t leading = 0;
    (void)shards_count(l->shards, &leading);
    uint64_t now_ms = net_now_ms(l->loop);
    if (l->until_ms != 0) { /* asked twice */
        net_loop_stop(l->loop);
        return;
    }
    l->leading = leading;
    l->progress_ms = now_ms;
    l->until_ms = now_ms + l->handover_ms;
    if (l->gateway != NULL && l->drain_ms != 0 && controllers_session(l->controllers) != NULL) {
        /* Without controllers the whole cluster ends, and nobody has anywhere to go. */
        l->notice_ms = now_ms + LEAVE_NOTICE_MS;
        gateway_warn(l->gateway);
    }
    if (leading > 0) {
        trace(TRACE_INFO, "server", "transferring leadership of %u shards", leading);
    }
    if (net_timer_start(l->loop, &l->timer, now_ms, leave_fired) != STATUS_OK) {
        net_loop_stop(l->loop);
    }
}
