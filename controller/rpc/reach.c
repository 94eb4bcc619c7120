/* An active controller that brokers or clients cannot reach hands over to one that they do reach.
 * Raft alone would keep it in office (docs/decisions/0127-unreachable-controller.md). */
#include "base/trace.h"
#include "controller/rpc/internal.h"

enum {
    REACH_EVERY_MS = 1000,
    REACH_SILENT_MS = 2500, /* each broker asks each controller for the time once a second */
    REACH_ROUNDS = 3,
    REACH_IDS = 4096,             /* IDs that collide count once, on all controllers alike */
    REACH_REDIRECT_GAP_MS = 4000, /* a client that goes round all controllers is back by then */
    REACH_HEARD_ROUNDS = 12,      /* more than two such gaps, and the age of a report */
    REACH_TAKEOVER_MS = 10000,
    REACH_STAY_MS = 600000,
};

/* A broker that knows us under two names has two sessions. */
static uint32_t count_heard_brokers(const struct controller *c)
{
    bool is_counted[REACH_IDS] = {false};
    uint32_t count = 0;
    LIST_FOR_EACH (node, &c->clients) {
        const struct client *client = CONTAINER_OF(node, struct client, node);
        const struct rpc_identity *who = session_peer(client->session);
        if (who->role == RPC_ROLE_BROKER && !is_counted[who->id % REACH_IDS] &&
            controller_now(c) <= client->heard_ms + REACH_SILENT_MS) {
            is_counted[who->id % REACH_IDS] = true;
            count++;
        }
    }
    return count;
}

/* The same on all controllers, and never 0. */
static uint32_t client_slot(const struct session *session)
{
    return 1 + (uint32_t)(session_peer(session)->process % (REACH_CLIENT_SLOTS - 1));
}

void reach_note_call(struct controller *c, const struct session *session)
{
    c->node->reach.heard_until[client_slot(session)] =
        (uint32_t)(controller_now(c) / REACH_EVERY_MS) + REACH_HEARD_ROUNDS;
}

void reach_redirect(struct controller *c, struct session_call *call)
{
    if (call->session != NULL && call->caller.role != RPC_ROLE_BROKER &&
        call->caller.role != RPC_ROLE_CONTROLLER) {
        struct redirects *series = &((struct client *)session_data(call->session))->redirects;
        uint64_t now_ms = controller_now(c);
        if (series->leader != c->engine->leader ||
            now_ms > series->last_ms + REACH_REDIRECT_GAP_MS) {
            *series = (struct redirects){.leader = c->engine->leader, .first_ms = now_ms};
        }
        series->last_ms = now_ms;
    }
    reply_not_active(c, call);
}

/* The slot of the client that came back last, of those that keep doing so. 0: none does. */
static uint32_t find_redirected_client(const struct controller *c)
{
    uint32_t slot = 0, leader = c->engine->leader;
    uint64_t last_ms = 0;
    if (leader == 0 || leader == c->options.id) {
        return 0;
    }
    LIST_FOR_EACH (node, &c->clients) {
        const struct client *client = CONTAINER_OF(node, struct client, node);
        const struct redirects *series = &client->redirects;
        if (series->leader == leader && series->last_ms > last_ms &&
            series->last_ms >= series->first_ms + REACH_EVERY_MS) {
            last_ms = series->last_ms;
            slot = client_slot(client->session);
        }
    }
    return controller_now(c) <= last_ms + REACH_REDIRECT_GAP_MS ? slot : 0;
}

static bool has_heard_client(const struct reach_rounds *reach, uint32_t slot)
{
    return reach->heard_until[slot % REACH_CLIENT_SLOTS] >= reach->round;
}

/* `slot` 0: none is missed. Under load each round can miss another client that is still connecting,
 * so the count starts again when the first of them arrives. */
static void count_missed_round(struct reach_rounds *reach, uint32_t slot)
{
    if (slot == 0 || reach->rounds_missed == 0 || has_heard_client(reach, reach->first_missed)) {
        reach->rounds_missed = 0;
        reach->first_missed = slot;
    }
    reach->rounds_missed += slot != 0;
}

/* A client also goes round while we are slow or busy, but then we have heard it. */
static void hand_over_for_clients(struct controller *c, const struct raft_node_status *raft,
                                  uint32_t brokers)
{
    struct reach_rounds *reach = &c->node->reach;
    uint64_t now_ms = controller_now(c);
    uint32_t best = 0, missed = 0;
    for (uint32_t i = 0; c->active && i < raft->server_count; i++) {
        uint32_t id = raft->servers[i].server.id;
        const struct raft_node_peer peer = raft_node_peer(c->engine->raft, id);
        if (raft->servers[i].voter && peer.redirected != 0 &&
            !has_heard_client(reach, peer.redirected)) {
            missed = peer.redirected;
            best = peer.reach > 0 && peer.reach >= brokers ? id : best;
        }
    }
    count_missed_round(reach, missed);
    if (c->active && now_ms < reach->reported_until_ms) {
        reach->stays_until_ms = now_ms + REACH_STAY_MS;
    }
    if (reach->rounds_missed >= REACH_ROUNDS && best != 0 && now_ms >= reach->stays_until_ms &&
        raft_node_transfer(c->engine->raft, best) == STATUS_OK) {
        reach->stays_until_ms = now_ms + REACH_STAY_MS;
        trace(TRACE_ERROR, "controller",
              "a client cannot reach this controller, so controller-%u takes over. "
              "Check the network and the firewall",
              best);
    }
}

void reach_write_metrics(const struct controller *c, struct metrics *m)
{
    metrics_one(m, "weir_controller_unreached", METRIC_GAUGE,
                "1: a client reaches another controller, but not this active one.",
                c->node->reach.rounds_missed > REACH_ROUNDS ? 1 : 0);
}

void reach_check(struct controller *c, const struct raft_node_status *raft)
{
    struct reach_rounds *reach = &c->node->reach;
    uint64_t round = controller_now(c) / REACH_EVERY_MS;
    if (round == reach->round) {
        return;
    }
    reach->round = round;
    uint32_t ours = count_heard_brokers(c), most = 0, best = 0;
    uint32_t redirected = find_redirected_client(c);
    if (redirected != 0) {
        reach->reported_until_ms = controller_now(c) + REACH_TAKEOVER_MS;
    }
    bool may_take_over = raft->stalled_ms == 0 && raft->slow_write_ms == 0;
    raft_node_report_reach(c->engine->raft, may_take_over ? ours : 0, redirected);
    for (uint32_t i = 0; c->active && i < raft->server_count; i++) {
        uint32_t id = raft->servers[i].server.id;
        uint32_t theirs = raft_node_peer(c->engine->raft, id).reach;
        if (raft->servers[i].voter && theirs > most) {
            most = theirs;
            best = id;
        }
    }
    reach->rounds_behind = most > 0 && most >= 2 * ours ? reach->rounds_behind + 1 : 0;
    if (reach->rounds_behind >= REACH_ROUNDS &&
        raft_node_transfer(c->engine->raft, best) == STATUS_OK) {
        reach->rounds_behind = 0;
        trace(TRACE_ERROR, "controller",
              "%u brokers reach this controller and %u reach controller-%u, which takes over. "
              "Check the network and the firewall",
              ours, most, best);
    }
    hand_over_for_clients(c, raft, ours);
}
