/* The further connections of a link, for what may be large: TCP delivers in order, so a ping behind
 * a reply of 10 MB would wait for all of it.
 *
 * The other side cannot tell a lane from its link, so brokers of every release serve them. Lanes are
 * not pinged: they end with the link's session, or when TCP gives up. */
#include "base/trace.h"
#include "broker/cluster/peers/internal.h"

enum {
    LANE_OPENING_MS = 2000, /* then the link's own session stands in */
    LANE_SILENCE_MS = 10000,
};

static void await_lane(struct lane *lane)
{
    lane->awaited_ms = net_now_ms(lane->peer->peers->options.loop) + LANE_OPENING_MS;
}

static void on_lane_opened(struct session *session)
{
    struct lane *lane = session_data(session);
    lane->awaited_ms = UINT64_MAX;
    session_limit_silence(session, LANE_SILENCE_MS);
    peer_resume_copies(lane->peer);
}

static void on_lane_closed(struct session *session, const struct error *why)
{
    struct lane *lane = session_data(session);
    trace(TRACE_DEBUG, "peers", "broker-%u: a lane has ended: %s", lane->peer->id.broker,
          why->text);
    if (lane->awaited_ms == UINT64_MAX) {
        await_lane(lane);
    }
}

static void on_lane_message(struct session *session, enum rpc_method method, struct bytes body,
                            struct bytes attachment)
{
    (void)attachment;
    struct peer *peer = ((const struct lane *)session_data(session))->peer;
    if (method == RPC_APPEND_ANSWERS) {
        peers_receive_answers(peer->peers, peer->id.broker, session_peer(session)->boot, body);
        peer_resume_copies(peer);
    } else {
        session_close(session, STATUS_INVALID, "this message has no meaning on this connection");
    }
}

void peer_open_lane(struct peer *peer, enum lane_id id)
{
    static const struct session_handlers handlers = {.opened = on_lane_opened,
                                                     .called = peer_refuse_call,
                                                     .messaged = on_lane_message,
                                                     .closed = on_lane_closed};
    struct lane *lane = &peer->lanes[id];
    if (lane->link == NULL && peer->link != NULL) {
        lane->peer = peer;
        lane->link = peer_dial(peer, &handlers, lane);
        await_lane(lane);
    }
}

struct session *peer_lane(struct peer *peer, enum lane_id id)
{
    if (peer->session == NULL) {
        return NULL;
    }
    peer_open_lane(peer, id);
    const struct lane *lane = &peer->lanes[id];
    struct session *session = lane->link == NULL ? NULL : net_link_session(lane->link);
    bool is_overdue = net_now_ms(peer->peers->options.loop) >= lane->awaited_ms;
    return session == NULL && is_overdue ? peer->session : session;
}

void peer_close_lanes(struct peer *peer)
{
    for (enum lane_id id = 0; id < LANES; id++) {
        net_link_close(peer->lanes[id].link);
        peer->lanes[id].link = NULL;
    }
}

struct session *peers_link_for(struct peers *peers, struct replica_id to, enum rpc_method method)
{
    struct peer *peer = peers_use(peers, to);
    if (peer == NULL) {
        return NULL;
    }
    switch ((int)method) {
    case RPC_READ:
    case RPC_READ_LINK:
    case RPC_REPAIR_GET:
        return peer_lane(peer, LANE_READS);
    case RPC_LEDGER_RECEIVE:
    case RPC_LEDGER_LOOK:
        return peer_lane(peer, LANE_RECEIVES);
    default:
        return peer->session;
    }
}
