/* An active controller that brokers cannot reach hands over to one that they do reach. Raft alone
 * would keep it in office (docs/decisions/0127-unreachable-controller.md). */
#include "base/trace.h"
#include "controller/rpc/internal.h"

enum {
    REACH_EVERY_MS = 1000,
    REACH_SILENT_MS = 2500, /* each broker asks each controller for the time once a second */
    REACH_ROUNDS = 3,
    REACH_IDS = 4096, /* IDs that collide count once, on all controllers alike */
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

void reach_check(struct controller *c, const struct raft_node_status *raft)
{
    struct reach_rounds *reach = &c->node->reach;
    uint64_t round = controller_now(c) / REACH_EVERY_MS;
    if (round == reach->round) {
        return;
    }
    reach->round = round;
    forwarding_end_idle(c);
    uint32_t ours = count_heard_brokers(c), most = 0, best = 0;
    raft_node_report_reach(c->engine->raft, raft->stalled_ms == 0 ? ours : 0);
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
}
