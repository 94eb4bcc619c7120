#include "broker/cluster/peers/peers.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "base/trace.h"
#include "broker/cluster/peers/internal.h"

static uint64_t now(const struct peers *peers)
{
    return net_now_ms(peers->options.loop);
}

/* ---- finding ---- */

static bool is_before(struct replica_id a, struct replica_id b)
{
    return a.broker != b.broker ? a.broker < b.broker : a.disk_gen < b.disk_gen;
}

static struct peer *find_exactly(const struct peers *peers, struct replica_id id)
{
    ARRAY_SEARCH(uint32_t, at, peers->count, is_before(peers->peer[at]->id, id));
    return at < peers->count && replica_id_equal(peers->peer[at]->id, id) ? peers->peer[at] : NULL;
}

struct peer *peers_find(const struct peers *peers, struct replica_id disk)
{
    struct peer *peer = find_exactly(peers, (struct replica_id){.broker = disk.broker});
    return peer != NULL && peer->carries_appends ? peer : find_exactly(peers, disk);
}

struct peer *peers_find_or_add(struct peers *peers, struct replica_id id)
{
    struct peer *peer = find_exactly(peers, id);
    if (peer != NULL || !array_room_u32((void *)&peers->peer, sizeof(struct peer *), peers->count,
                                        &peers->capacity)) {
        return peer;
    }
    peer = calloc(1, sizeof(*peer));
    if (peer == NULL) {
        return NULL;
    }
    peer->peers = peers;
    peer->id = id;
    list_init(&peer->ready);
    list_init(&peer->behind);
    list_init(&peer->copies);
    ARRAY_SEARCH(uint32_t, at, peers->count, is_before(peers->peer[at]->id, id));
    memmove(peers->peer + at + 1, peers->peer + at, (peers->count++ - at) * sizeof(struct peer *));
    peers->peer[at] = peer;
    return peer;
}

/* ---- our sessions ---- */

static void set_reset(struct peer *peer, bool is_reset)
{
    bool changes = peer->state.is_reset != is_reset;
    peer->state.is_reset = is_reset;
    peer_publish(peer);
    if (changes && peer->id.disk_gen == 0) {
        peer->peers->options.reset_changed(peer->peers->options.context);
    }
}

static void start_appends(struct peer *peer)
{
    if (peer->carries_appends && peer->session != NULL) {
        if (peer->id.broker != peer->peers->options.broker) {
            peer_open_lane(peer, LANE_READS); /* a read that finds none would go to a follower */
        }
        shards_peer_up(peer->peers->options.shards, peer->id, session_peer(peer->session)->boot);
    }
}

static void stop_appends(struct peer *peer)
{
    peer_drop_ready(peer);
    if (peer->carries_appends && !peer->peers->closing) {
        shards_peer_down(peer->peers->options.shards, peer->id);
    }
}

/* A broker's disk links come and go with its broker link. */
static enum trace_level level_of(const struct peer *peer)
{
    return peer->id.disk_gen == 0 ? TRACE_INFO : TRACE_DEBUG;
}

static void link_opened(struct session *session)
{
    struct peer *peer = session_data(session);
    trace(level_of(peer), "peers", "broker-%u: connected, its boot is %llu", peer->id.broker,
          (unsigned long long)session_peer(session)->boot);
    peer->session = session;
    peer->state.pong_ms = peer->state.received_ms = now(peer->peers);
    peer->state.quiet_pings = 0;
    peer->failing_ms = 0;
    peer->unreached[0] = '\0';
    set_reset(peer, false);
    peers_count_lacking(peer->peers);
    peer_ping(peer);
    start_appends(peer);
}

/* A name that does not resolve, say: without a word of it nobody knows why nothing is committed. */
static void note_unreached(struct peer *peer, const struct error *why)
{
    enum { LASTS_MS = 5000 };
    uint64_t now_ms = now(peer->peers);
    peer->failing_ms = peer->failing_ms == 0 ? now_ms : peer->failing_ms;
    if (now_ms < peer->failing_ms + LASTS_MS || peer->peers->closing) {
        return;
    }
    if (peer->unreached[0] == '\0' &&
        (peer->id.disk_gen == 0 || peers_is_heard(peer->peers, peer->id.broker))) {
        trace(TRACE_WARNING, "peers", "broker-%u cannot be reached: %s", peer->id.broker,
              why->text);
    }
    (void)snprintf(peer->unreached, sizeof(peer->unreached), "%.*s", PEER_WHY_BYTES - 1, why->text);
}

static void link_closed(struct session *session, const struct error *why)
{
    struct peer *peer = session_data(session);
    bool was_open = peer->session == session;
    if (was_open) {
        peer->session = NULL;
        peer_close_lanes(peer);
        peer_publish(peer);
        peer_note_use(peer);
        stop_appends(peer);
        trace(level_of(peer), "peers", "broker-%u: disconnected: %s", peer->id.broker, why->text);
    } else {
        trace(TRACE_DEBUG, "peers", "broker-%u: %s", peer->id.broker, why->text);
        note_unreached(peer, why);
    }
    if (peer->peers->closing) {
        return;
    }
    /* Silence may be a pause or a cut cable; a reset or a refusal comes from a machine that is up
     * while the broker is not. */
    if (why->status != STATUS_TIMEOUT && peer->link != NULL) {
        set_reset(peer, true);
    }
}

static void link_messaged(struct session *session, enum rpc_method method, struct bytes body,
                          struct bytes attachment)
{
    (void)attachment;
    struct peer *peer = session_data(session);
    bool was_silent = peer->state.quiet_pings >= PEER_SILENT_PINGS;
    peer->state.received_ms = now(peer->peers);
    peer->state.quiet_pings = 0;
    if (was_silent) {
        peer_publish(peer);
    }
    if (method == RPC_PONG) {
        peer_on_pong(peer, body);
    } else if (method == RPC_APPEND_ANSWERS) {
        peers_receive_answers(peer->peers, peer->id.broker, session_peer(session)->boot, body);
        peer_resume_copies(peer);
    } else {
        session_close(session, STATUS_INVALID, "this message has no meaning on this connection");
    }
}

void peer_refuse_call(struct session *session, struct session_call *call)
{
    (void)session;
    session_reply_error(call, STATUS_UNSUPPORTED, NULL, "call on a connection of your own");
}

static void link_writable(struct session *session)
{
    struct peer *peer = session_data(session);
    peer->peers->options.schedule(peer->peers->options.context);
}

static const struct session_handlers link_handlers = {
    .opened = link_opened,
    .called = peer_refuse_call,
    .messaged = link_messaged,
    .writable = link_writable,
    .closed = link_closed,
};

static void hang_up(struct peer *peer)
{
    struct net_link *link = peer->link;
    if (link != NULL) {
        peer->link = NULL;
        set_reset(peer, false);
        net_link_close(link);
    }
}

struct net_link *peer_dial(const struct peer *peer, const struct session_handlers *handlers,
                           void *data)
{
    const struct peers_options *own = &peer->peers->options;
    const struct session_options options = {.loop = own->loop,
                                            .tls = own->tls,
                                            .boot = own->boot,
                                            .disk_gen = peer->id.disk_gen,
                                            .handlers = handlers,
                                            .data = data};
    return net_link_open(&options, peer->host, peer->port, RPC_ROLE_BROKER, peer->id.broker);
}

static void dial(struct peer *peer, const struct route_broker *row)
{
    if (peer->link != NULL && peer->port == row->port && strcmp(peer->host, row->host) == 0) {
        return;
    }
    memcpy(peer->host, row->host, sizeof(peer->host));
    peer->port = row->port;
    if (peer->link != NULL) {
        net_link_move(peer->link, peer->host, peer->port);
        return;
    }
    peer->link = peer_dial(peer, &link_handlers, peer);
    if (peer->link == NULL) {
        trace(TRACE_ERROR, "peers", "broker-%u: out of memory", peer->id.broker);
    }
}

static bool should_carry_appends(const struct peer *peer)
{
    const struct peers_options *options = &peer->peers->options;
    const struct route_broker *row = route_broker(options->route, peer->id.broker);
    if (row == NULL) {
        return peer->carries_appends; /* restored controllers may not know it yet */
    }
    bool uses_broker_link = options->group == 0 && !row->has_groups && row->id != options->broker;
    return peer->id.disk_gen == 0
               ? uses_broker_link
               : !uses_broker_link && disk_set_has(&row->disks, peer->id.disk_gen);
}

/* A broker that was removed has no port. */
static void follow_route(struct peer *peer)
{
    const struct route_broker *row = route_broker(peer->peers->options.route, peer->id.broker);
    if (row == NULL) {
        return;
    }
    if (!peer->carries_appends && should_carry_appends(peer)) {
        peer->carries_appends = true;
        start_appends(peer);
    }
    if (row->port != 0 && (peer->carries_appends || peer->id.disk_gen == 0)) {
        dial(peer, row);
    } else {
        hang_up(peer);
    }
}

struct peer *peers_use(struct peers *peers, struct replica_id to)
{
    if (to.disk_gen == 0 && peers->options.group != 0) {
        const struct route_broker *row = route_broker(peers->options.route, to.broker);
        to.disk_gen = row == NULL ? 0 : row->disks.gen[peers->options.group % row->disks.count];
    }
    struct peer *peer = peers_find(peers, to);
    if (peer == NULL && to.disk_gen != 0 && !peers->closing) {
        peer = peers_find_or_add(peers, to);
        if (peer != NULL) {
            follow_route(peer);
        }
    }
    if (peer != NULL) {
        peer_note_use(peer);
    }
    return peer;
}

struct session *peers_link(struct peers *peers, struct replica_id to)
{
    const struct peer *peer = peers_use(peers, to);
    return peer == NULL ? NULL : peer->session;
}

static void dial_followers(struct peers *peers)
{
    for (struct shard *shard = shards_next(peers->options.shards, NULL); shard != NULL;
         shard = shards_next(peers->options.shards, shard)) {
        struct replica_view view;
        replica_view(shard->replica, &view);
        for (uint32_t i = 0; view.role == REPLICA_LEADING && i < view.member_count; i++) {
            (void)peers_link(peers, view.member[i].id);
        }
    }
}

/* When a broker changes between one group and several, its appends change links. The old ones stop
 * first: a leader must hear PEER_UP last. */
void peers_sync(struct peers *peers)
{
    const struct route *route = peers->options.route;
    bool any_stopped = false;
    if (peers->closing) {
        return;
    }
    for (uint32_t i = 0; peers->options.group == 0 && i < route_broker_count(route); i++) {
        const struct route_broker *row = route_broker_at(route, i);
        if (row->id != peers->options.broker && row->port != 0) {
            (void)peers_find_or_add(peers, (struct replica_id){.broker = row->id});
        }
    }
    for (uint32_t i = 0; i < peers->count; i++) {
        struct peer *peer = peers->peer[i];
        if (peer->carries_appends && !should_carry_appends(peer)) {
            stop_appends(peer);
            peer->carries_appends = false;
            any_stopped = true;
        }
    }
    for (uint32_t i = 0; i < peers->count; i++) {
        follow_route(peers->peer[i]);
    }
    if (any_stopped) {
        dial_followers(peers);
    }
}

/* ---- their sessions ---- */

void peers_incoming_opened(struct peers *peers, struct session *session)
{
    for (uint32_t i = 0; i < peers->count; i++) {
        const struct peer *peer = peers->peer[i];
        if (peer->id.broker == session_peer(session)->id && peer->link != NULL &&
            peer->session == NULL) {
            net_link_hurry(peer->link); /* it is back: do not wait for our back-off */
        }
    }
}

void peers_incoming(struct peers *peers, struct session *session, enum rpc_method method,
                    struct bytes body, struct bytes attachment)
{
    const struct rpc_identity *from = session_peer(session);
    if (method == RPC_PING) {
        peers_on_ping(peers, session, body);
    } else if (method == RPC_APPEND) {
        peers_receive_append(peers, session, from->id, from->boot, body, attachment);
    } else {
        session_close(session, STATUS_INVALID, "this message has no meaning on this connection");
    }
}

/* ---- life ---- */

struct peers *peers_new(const struct peers_options *options)
{
    struct peers *peers = calloc(1, sizeof(*peers));
    if (peers == NULL) {
        return NULL;
    }
    peers->options = *options;
    peers->held_until_ms = UINT64_MAX;
    list_init(&peers->backlogs);
    list_init(&peers->catch_ups);
    if (peers_start_pings(peers) != STATUS_OK) {
        free(peers);
        return NULL;
    }
    return peers;
}

void peers_close(struct peers *peers)
{
    peers->closing = true;
    net_timer_stop(peers->options.loop, &peers->timer);
    peers_copy_stop(peers);
    for (uint32_t i = 0; i < peers->count; i++) {
        peer_close_lanes(peers->peer[i]);
        if (peers->peer[i]->link != NULL) {
            net_link_close(peers->peer[i]->link);
            peers->peer[i]->link = NULL;
        }
    }
}

void peers_free(struct peers *peers)
{
    if (peers == NULL) {
        return;
    }
    CHECK(list_empty(&peers->catch_ups));
    while (!list_empty(&peers->backlogs)) {
        free(CONTAINER_OF(list_pop(&peers->backlogs), struct backlog, node));
    }
    for (uint32_t i = 0; i < peers->count; i++) {
        free(peers->peer[i]);
    }
    for (uint32_t i = 0; i < peers->incoming_count; i++) {
        free(peers->incoming[i].answers);
    }
    free(peers->incoming);
    arena_release(&peers->message);
    arena_release(&peers->packed);
    free(peers->peer);
    free(peers);
}

void peers_turn(struct peers *peers)
{
    for (uint32_t i = 0; i < peers->count; i++) {
        peer_send_appends(peers->peer[i]);
    }
    for (uint32_t i = 0; i < peers->incoming_count; i++) {
        peers_send_answers(peers, &peers->incoming[i]);
    }
}
