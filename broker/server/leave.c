#include "broker/server/leave.h"

#include "base/trace.h"
#include "broker/server/server_internal.h"

enum {
    LEAVE_EVERY_MS = 10,
    LEAVE_AT_ONCE = 256,    /* hand-overs under way */
    LEAVE_STUCK_MS = 2000,  /* without any progress: the others may be leaving, too */
    LEAVE_NOTICE_MS = 1000, /* between the word that connections end and their end */
    LEAVE_SETTLE_MS = 200,  /* between two calls to bring the segments up to date */
    LEAVE_SILENT_MS = 50,   /* for the last bytes on their way, before sockets are closed */
    LEAVE_STAMP_MS = 1000,  /* for the last usage and the disks' final stamps */
};

/* What all loops are to do, and what they report. */
struct step {
    bool warns, drains, hands_over;
    bool
        begins_anew; /* another controller is active, which may not have heard of our resignations */
    bool settles;    /* writes what closing the store would have to write while nobody is served */
    _Atomic uint32_t leading, handing_over, clients;
    _Atomic bool is_sending;
};

/* Asked again, a hand-over that is under way changes nothing. */
static uint32_t hand_over(struct group *g, bool begins_anew)
{
    uint64_t most = server_share(g->loop->server, LEAVE_AT_ONCE);
    uint32_t led = 0;
    for (struct shard *shard = shards_next(g->shards, NULL); shard != NULL;
         shard = shards_next(g->shards, shard)) {
        if (begins_anew) {
            shard_forget_hand_over(shard);
        }
        if (shard->open && led < most) {
            enum status status = shard_hand_over(shard, (struct replica_id){0});
            led += status != STATUS_NOT_LEADER; /* anything else is tried again */
        }
    }
    return led;
}

static void take_step(struct server_loop *l, void *context)
{
    struct step *step = context;
    FOR_EACH_GROUP (l) {
        uint32_t leading = 0;
        if (step->settles) {
            store_settle(g->store);
        }
        if (step->hands_over && !shards_are_out(g->shards)) {
            step->handing_over += hand_over(g, step->begins_anew);
        }
        (void)shards_count(g->shards, &leading);
        step->leading += leading;
    }
    if (l->gateway == NULL) {
        return;
    }
    if (step->warns) {
        gateway_warn(l->gateway);
    }
    if (step->drains) {
        gateway_drain(l->gateway);
        front_drain(l->front);
    }
    step->clients += gateway_connections(l->gateway);
    if (!gateway_is_drained(l->gateway)) {
        step->is_sending = true;
    }
    if (l->kafka != NULL) {
        if (step->drains) {
            kafka_drain(l->kafka);
        }
        uint32_t busy = kafka_busy_connections(l->kafka);
        step->clients += busy;
        step->is_sending = step->is_sending || busy > 0;
    }
}

/* True: no leadership is left to hand over, or there is no time for it. `awaits_controller`: one is
 * being elected, as when the active one stops together with us. */
static bool has_handed_over(struct leave *l, const struct step *step, bool awaits_controller,
                            uint64_t now_ms)
{
    if (step->leading != l->leading || step->begins_anew) {
        l->leading = step->leading;
        l->progress_ms = now_ms;
    }
    uint32_t left = awaits_controller ? step->leading : step->handing_over;
    return left == 0 || now_ms >= l->until_ms || now_ms >= l->progress_ms + LEAVE_STUCK_MS;
}

static bool has_drained(struct leave *l, const struct step *step, uint64_t now_ms)
{
    if (l->silent_ms == 0 && !step->is_sending) {
        l->silent_ms = now_ms;
    }
    bool is_silent = l->silent_ms != 0 && now_ms >= l->silent_ms + LEAVE_SILENT_MS;
    if (!is_silent && now_ms >= l->drain_until_ms) {
        trace(TRACE_WARNING, "server",
              "requests of Kinesis clients are broken off: they take "
              "longer than shutdown-drain");
    }
    return is_silent || now_ms >= l->drain_until_ms;
}

/* True: leaderships and clients have left. */
static bool advance(struct server *s, uint64_t now_ms)
{
    struct leave *l = &s->leave;
    const struct session *session = controllers_session(s->controllers);
    uint32_t controller = session == NULL ? 0 : session_peer(session)->id;
    /* Leaderships may come back as long as we are there. */
    struct step step = {.settles = now_ms >= l->settle_ms,
                        .hands_over = l->drain_until_ms == 0 &&
                                      s->config->shutdown_handover_ms != 0 && controller != 0,
                        .begins_anew = controller != 0 && controller != l->controller};
    l->controller = controller;
    l->settle_ms = step.settles ? now_ms + LEAVE_SETTLE_MS : l->settle_ms;
    control_visit(s, take_step, &step);
    if (l->drain_until_ms != 0) {
        return has_drained(l, &step, now_ms);
    }
    bool has_clients = s->config->shutdown_drain_ms != 0 && step.clients > 0;
    bool awaits_controller = controller == 0 && controllers_can_decide(s->controllers);
    if (!has_handed_over(l, &step, awaits_controller, now_ms) ||
        (has_clients && now_ms < l->notice_ms)) {
        return false;
    }
    if (has_clients) {
        l->drain_until_ms = now_ms + s->config->shutdown_drain_ms;
        aws_stop_listening(s);
        kafka_ports_stop_listening(s);
        control_visit(s, take_step, &(struct step){.drains = true});
    }
    return !has_clients;
}

static void hand_in_usage(struct server_loop *l, void *context)
{
    struct step *step = context;
    if (!loop_hand_in_usage(l)) {
        step->is_sending = true;
    }
}

static bool may_stop(struct server *s, uint64_t now_ms)
{
    struct leave *l = &s->leave;
    if (l->stamp_until_ms == 0) {
        if (!advance(s, now_ms)) {
            return false;
        }
        l->stamp_until_ms = now_ms + LEAVE_STAMP_MS;
    }
    struct step step = {0};
    control_visit(s, hand_in_usage, &step);
    if ((l->has_sent_stamps && !step.is_sending) || now_ms >= l->stamp_until_ms) {
        return true;
    }
    l->has_sent_stamps = l->has_sent_stamps || controllers_send_final_stamps(s->controllers);
    return false; /* that heartbeat needs a turn of the loop */
}

static void on_timer(struct net_timer *timer)
{
    struct server *s = CONTAINER_OF(timer, struct server, leave.timer);
    struct net_loop *net = s->control->net;
    if (may_stop(s, net_now_ms(net))) {
        trace(s->leave.leading == 0 ? TRACE_INFO : TRACE_WARNING, "server",
              "stops, leading %u shards",
              s->leave.leading); /* those left elect somebody when we are gone */
        server_stop(s);
    } else {
        status_ignore(net_timer_start(net, timer, net_now_ms(net) + LEAVE_EVERY_MS, on_timer),
                      "a timer that has just fired has its room");
    }
}

void leave_begin(struct server *s)
{
    struct leave *l = &s->leave;
    uint64_t now_ms = net_now_ms(s->control->net);
    if (l->until_ms != 0) { /* asked twice */
        server_stop(s);
        return;
    }
    /* Without controllers the whole cluster ends, and nobody has anywhere to go. */
    struct step step = {.warns = s->config->shutdown_drain_ms != 0 &&
                                 controllers_can_decide(s->controllers)};
    control_visit(s, take_step, &step);
    l->leading = step.leading;
    l->progress_ms = now_ms;
    l->until_ms = now_ms + s->config->shutdown_handover_ms;
    l->notice_ms = step.warns ? now_ms + LEAVE_NOTICE_MS : 0;
    if (l->leading > 0) {
        trace(TRACE_INFO, "server", "transferring leadership of %u shards", l->leading);
    }
    if (net_timer_start(s->control->net, &l->timer, now_ms, on_timer) != STATUS_OK) {
        server_stop(s);
    }
}
