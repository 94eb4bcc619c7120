/* Links to the other controllers. Each side sends on the link that it dialled. */
#include "controller/raft/node.h"

#include "base/trace.h"
#include "proto/schema/raft.pb-c.h"

static void peer_opened(struct session *session)
{
    struct raft_peer *peer = session_data(session);
    peer->distrusts_us = false;
}

static Weir__Standing *peer_standing(struct session *session)
{
    const struct raft_peer *peer = session_data(session);
    const struct raft_node_options *options = &peer->node->options;
    return options->handlers->standing == NULL ? NULL : options->handlers->standing(options->data);
}

/* NULL: the link is down, or whoever is there takes no part. */
static struct session *trusted_session(const struct raft_peer *peer)
{
    struct session *session =
        peer == NULL || peer->link == NULL ? NULL : net_link_session(peer->link);
    if (session == NULL) {
        return NULL;
    }
    const struct raft_node_options *options = &peer->node->options;
    return options->handlers->trusts == NULL || options->handlers->trusts(options->data, session)
               ? session
               : NULL;
}

static void peer_closed(struct session *session, const struct error *why)
{
    struct raft_peer *peer = session_data(session);
    struct raft_node *node = peer->node;
    trace(TRACE_DEBUG, "raft", "the link to controller-%u ended: %s", peer->server.id, why->text);
    bool left = peer->leaving;
    peer->leaving = false;
    if (node->closing) {
        node->sessions_left--;
        raft_node_free_when_done(node);
        return;
    }
    if (node->started && !left) {
        raft_core_suspect(&node->core, net_now_ms(node->options.loop), peer->server.id);
        raft_node_settle(node);
    }
}

static bool take_removed(struct raft_peer *peer, struct bytes body)
{
    Weir__Removed *message = weir__removed__unpack(NULL, body.size, body.data);
    if (message == NULL) {
        return false;
    }
    if (message->forgetful) {
        peer->distrusts_us = true;
        trace(TRACE_WARNING, "raft",
              "controller-%u has seen a later start of this controller: its directory was emptied "
              "or restored from a copy. It waits for a majority of the others to let it rejoin",
              peer->server.id);
    } else if (trusted_session(peer) != NULL) {
        raft_node_removed(peer->node, peer->server.id, message->index);
    }
    weir__removed__free_unpacked(message, NULL);
    return true;
}

static void peer_messaged(struct session *session, enum rpc_method method, struct bytes body,
                          struct bytes attachment)
{
    struct raft_peer *peer = session_data(session);
    if (peer->node->closing || peer->leaving ||
        (method != RPC_REMOVED && trusted_session(peer) == NULL)) {
        return;
    }
    bool good = method == RPC_REMOVED
                    ? take_removed(peer, body)
                    : method == RPC_RAFT && raft_node_receive(peer->node, peer->server.id, body,
                                                              attachment) != STATUS_INVALID;
    if (!good) {
        session_close(session, STATUS_INVALID, "malformed Raft message");
    }
}

static void peer_called(struct session *session, struct session_call *call)
{
    (void)session;
    session_reply_error(call, STATUS_UNSUPPORTED, NULL, "call the controller on its own port");
}

const struct raft_peer *raft_peer_of(const struct raft_node *node, uint32_t id)
{
    for (uint32_t i = 0; i < RAFT_PEERS_MAX; i++) {
        if (node->peers[i].used && node->peers[i].server.id == id) {
            return &node->peers[i];
        }
    }
    return NULL;
}

NODISCARD static enum status peer_add(struct raft_node *node, const struct raft_node_server *server)
{
    struct raft_peer *peer = NULL;
    for (uint32_t i = 0; i < RAFT_PEERS_MAX && peer == NULL; i++) {
        peer = node->peers[i].used || node->peers[i].leaving ? NULL : &node->peers[i];
    }
    if (peer == NULL) {
        return STATUS_BUSY;
    }
    struct net_link *link = NULL;
    if (server->id != node->options.id) {
        struct session_options options = {.loop = node->options.loop,
                                          .tls = node->options.tls,
                                          .boot = node->options.boot,
                                          .handlers = &node->handlers,
                                          .data = peer};
        link = net_link_open(&options, server->host, server->port, RPC_ROLE_CONTROLLER, server->id);
        if (link == NULL) {
            return STATUS_NO_MEMORY;
        }
    }
    *peer = (struct raft_peer){.node = node, .server = *server, .link = link, .used = true};
    return STATUS_OK;
}

static void peer_leave(struct raft_peer *peer)
{
    peer->used = false;
    if (peer->link != NULL) {
        peer->leaving = net_link_is_busy(peer->link);
        net_link_close(peer->link);
        peer->link = NULL;
    }
}

enum status raft_peers_open(struct raft_node *node, struct error *error)
{
    node->handlers = (struct session_handlers){.opened = peer_opened,
                                               .called = peer_called,
                                               .messaged = peer_messaged,
                                               .closed = peer_closed,
                                               .standing = peer_standing};
    for (uint32_t i = 0; i < node->options.server_count; i++) {
        if (peer_add(node, &node->options.servers[i]) != STATUS_OK) {
            return error_set(error, STATUS_NO_MEMORY, "out of memory");
        }
    }
    return STATUS_OK;
}

/* Our own list comes before the log, so that all addresses can change at once. */
static bool address_of(const struct raft_node *node, const struct raft_server *server,
                       struct raft_node_server *out)
{
    for (uint32_t i = 0; i < node->options.server_count; i++) {
        if (node->options.servers[i].id == server->id) {
            *out = node->options.servers[i];
            return true;
        }
    }
    *out = (struct raft_node_server){.id = (uint32_t)server->id};
    return raft_core_address(server->address, out);
}

bool raft_node_record_address(struct raft_node *node)
{
    const struct raft_configuration *configuration = &node->core.raft.configuration;
    for (unsigned i = 0; configuration->n > 1 && i < configuration->n; i++) {
        const struct raft_peer *peer = raft_peer_of(node, (uint32_t)configuration->servers[i].id);
        struct raft_node_server recorded;
        if (peer == NULL || (raft_core_address(configuration->servers[i].address, &recorded) &&
                             !raft_peer_is_connected(peer))) {
            continue; /* our own list may be out of date */
        }
        const struct raft_node_change change = {.kind = RAFT_CHANGE_ADDRESS,
                                                .server = peer->server};
        enum status status = raft_node_change(node, &change, NULL, NULL);
        if (status == STATUS_OK || status == STATUS_BUSY) {
            return true;
        }
    }
    return false;
}

static void peer_follow(struct raft_peer *peer)
{
    const struct raft_server *member = raft_core_member(&peer->node->core, peer->server.id);
    struct raft_node_server server;
    if (member == NULL) {
        trace(TRACE_INFO, "raft", "controller-%u is no member", peer->server.id);
        peer_leave(peer);
    } else if (address_of(peer->node, member, &server)) {
        peer->server = server;
        net_link_move(peer->link, server.host, server.port);
    }
}

void raft_peers_follow(struct raft_node *node)
{
    const struct raft *raft = &node->core.raft;
    /* One without us is of a time before we joined. */
    if (!node->core_ready || raft_core_member(&node->core, node->options.id) == NULL ||
        (node->followed && node->followed_committed == raft->configuration_committed_index &&
         node->followed_uncommitted == raft->configuration_uncommitted_index)) {
        return;
    }
    for (uint32_t i = 0; i < RAFT_PEERS_MAX; i++) {
        struct raft_peer *peer = &node->peers[i];
        if (peer->used && peer->server.id != node->options.id) {
            peer_follow(peer);
        }
    }
    for (unsigned i = 0; i < raft->configuration.n; i++) {
        struct raft_node_server server;
        uint32_t id = (uint32_t)raft->configuration.servers[i].id;
        if (raft_peer_of(node, id) != NULL) {
            continue;
        }
        if (!address_of(node, &raft->configuration.servers[i], &server)) {
            trace(TRACE_WARNING, "raft", "the list of controllers has no address of controller-%u",
                  id);
        } else if (peer_add(node, &server) != STATUS_OK) {
            return; /* the next call tries again */
        }
    }
    node->followed = true;
    node->followed_committed = raft->configuration_committed_index;
    node->followed_uncommitted = raft->configuration_uncommitted_index;
    if (node->options.handlers->configured != NULL) {
        node->options.handlers->configured(node->options.data);
    }
}

void raft_peers_close(struct raft_node *node)
{
    for (uint32_t i = 0; i < RAFT_PEERS_MAX; i++) {
        struct raft_peer *peer = &node->peers[i];
        peer_leave(peer);
        node->sessions_left += peer->leaving ? 1 : 0;
    }
}

bool raft_peer_is_connected(const struct raft_peer *peer)
{
    return peer->link == NULL || (trusted_session(peer) != NULL && !peer->distrusts_us);
}

/* Loses what cannot go out now: Raft sends again. */
void raft_peers_send(struct raft_node *node, uint32_t to, const struct raft_packet *packet)
{
    enum { SENDING_MS = 1000 };
    if (packet->type == RAFT_REQUEST_VOTE && node->options.handlers->may_campaign != NULL &&
        !node->options.handlers->may_campaign(node->options.data, raft_core_last(&node->core))) {
        return;
    }
    struct session *session = trusted_session(raft_peer_of(node, to));
    if (session == NULL && node->options.handlers->session != NULL) {
        session = node->options.handlers->session(node->options.data, to);
    }
    if (session == NULL || session_queued(session) > RAFT_PEER_QUEUE_MAX ||
        (packet->type == RAFT_REACH && session_standing(session) == NULL)) {
        return;
    }
    /* On a slow link, copies of a chunk would pile up ahead of heartbeats and votes. */
    if (packet->type == RAFT_INSTALL_SNAPSHOT && session_is_sending(session, SENDING_MS)) {
        return;
    }
    raft_frame_fill(&node->frame, packet);
    struct session_payload payload = {.body = &node->frame.body.base,
                                      .pieces = node->frame.pieces,
                                      .piece_count = node->frame.piece_count};
    status_ignore(session_send(session, RPC_RAFT, payload), "Raft sends again");
}

void raft_node_tell(struct raft_node *node, enum rpc_method method, const ProtobufCMessage *body)
{
    for (uint32_t i = 0; i < RAFT_PEERS_MAX; i++) {
        struct session *session = trusted_session(&node->peers[i]);
        if (session != NULL && session_queued(session) <= RAFT_PEER_QUEUE_MAX) {
            status_ignore(session_send(session, method, (struct session_payload){.body = body}),
                          "the caller says it again");
        }
    }
}

void raft_node_report_reach(struct raft_node *node, uint32_t brokers, uint32_t redirected)
{
    const struct raft_packet packet = {.type = RAFT_REACH,
                                       .term = raft_current_term(&node->core.raft),
                                       .round = (uint64_t)redirected << 32 | brokers};
    uint32_t leader = raft_core_leader(&node->core);
    if (leader != 0 && leader != node->options.id) {
        raft_peers_send(node, leader, &packet);
    }
}

void raft_peers_note_reach(struct raft_node *node, uint32_t from, uint64_t report)
{
    enum { VALID_MS = 2000 };
    for (uint32_t i = 0; i < RAFT_PEERS_MAX; i++) {
        if (node->peers[i].used && node->peers[i].server.id == from) {
            node->peers[i].reach = (uint32_t)report;
            node->peers[i].redirected = (uint32_t)(report >> 32);
            node->peers[i].reach_until_ms = net_now_ms(node->options.loop) + VALID_MS;
        }
    }
}
