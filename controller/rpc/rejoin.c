/* A controller whose directory was emptied or is outdated rejoins under its own ID
 * (docs/decisions/0078-controllers-rejoin.md):
 *
 *   1. The others commit a configuration in which it has no vote, and which names its next boot ID.
 *   2. It sets its files aside, and starts with that boot ID and an empty log.
 *   3. It is promoted when it has caught up.
 *
 * Each step follows from the configuration, so any active controller can take the next one. */
#include "base/minmax.h"
#include "base/trace.h"
#include "controller/rpc/internal.h"

enum { BOOT_GAP = 1000000 }; /* no former directory is started so often */

/* Brokers register only with the metadata that their disks belong to. */
static bool has_registered_broker(const struct controller *c)
{
    for (size_t i = 0; i < c->liveness.count; i++) {
        if (c->liveness.broker[i].here) {
            return true;
        }
    }
    return false;
}

static bool has_majority(const struct raft_node_status *raft)
{
    uint32_t voters = 0, connected = 0;
    for (uint32_t i = 0; i < raft->server_count; i++) {
        voters += raft->servers[i].voter;
        connected += raft->servers[i].voter && raft->servers[i].connected;
    }
    return 2 * connected > voters;
}

static void demote(struct controller *c, uint32_t id, uint64_t highest_boot)
{
    /* The clock is above the boot IDs of earlier rejoins, which we may not have seen. */
    const struct raft_node_change change = {
        .kind = RAFT_CHANGE_DEMOTE,
        .server = {.id = id},
        .rejoin_boot = max_u64(highest_boot + BOOT_GAP, controller_clock_ms(c))};
    if (raft_node_change(c->engine->raft, &change, NULL, NULL) == STATUS_OK) {
        command_note(c, "controller-%u has an empty or outdated directory, and rejoins", id);
    }
}

static void invite(struct controller *c, const struct raft_node_peer *peer, uint64_t index)
{
    Weir__Removed message = WEIR__REMOVED__INIT;
    message.index = index;
    message.rejoin_boot = peer->rejoin_boot;
    message.standing = trust_standing(c);
    status_ignore(
        session_send(peer->session, RPC_REMOVED, (struct session_payload){.body = &message.base}),
        "it is sent again");
}

static void promote(struct controller *c, uint32_t id)
{
    const struct raft_node_change change = {.kind = RAFT_CHANGE_PROMOTE, .server = {.id = id}};
    if (raft_node_change(c->engine->raft, &change, NULL, NULL) == STATUS_OK) {
        command_note(c, "controller-%u has rejoined, and votes", id);
    }
}

static void advance(struct controller *c, const struct raft_node_status *raft, uint32_t id)
{
    const struct raft_node_peer peer = raft_node_peer(c->engine->raft, id);
    const Weir__Standing *theirs = peer.session == NULL ? NULL : session_standing(peer.session);
    if (theirs == NULL) {
        return;
    }
    if (trust_judge(c, peer.session) == TRUST_OK) {
        if (peer.rejoin_boot != 0) {
            promote(c, id);
        }
        return;
    }
    if (!standing_supersedes(trust_standing(c), theirs) ||
        (theirs->has_brokers && !has_registered_broker(c))) {
        return;
    }
    const struct start *known = starts_find(&c->node->trust.starts, id);
    uint64_t highest_boot =
        max_u64(session_peer(peer.session)->boot, known == NULL ? 0 : known->boot);
    if (highest_boot >= peer.rejoin_boot) {
        demote(c, id, highest_boot);
    } else if (peer.match != 0) {
        (void)controller_yield(c); /* a leader never sends again what was acknowledged to it */
    } else {
        invite(c, &peer, raft->configuration);
    }
}

void rejoin_advance(struct controller *c, const struct raft_node_status *raft)
{
    for (uint32_t i = 0; i < raft->server_count; i++) {
        if (c->active && has_majority(raft) && raft_node_is_settled(c->engine->raft)) {
            advance(c, raft, raft->servers[i].server.id);
        }
    }
}

void handle_removed(struct controller *c, struct client *client, Weir__Removed *in)
{
    if (in->rejoin_boot > c->options.boot && in->standing != NULL && c->options.rejoin != NULL &&
        standing_supersedes(in->standing, trust_standing(c))) {
        trace(TRACE_WARNING, "members",
              "the majority under %s has taken this controller's vote: rejoining with an empty log",
              session_peer(client->session)->name);
        c->options.rejoin(c->options.data, in->rejoin_boot, in->index);
    }
}
