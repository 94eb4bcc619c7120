/* Liveness of links. A broker link is pinged at every tick. A disk link is pinged only while there is
 * a doubt about it, and otherwise rarely, so idle groups cost little. */
#include "base/minmax.h"
#include "broker/cluster/peers/internal.h"

enum { IDLE_PING_MS = 10 * 1000, IDLE_TICK_MS = 1000, STALLS_WITHIN_MS = 4 * PEER_SILENT_MS };

static uint64_t now(const struct peers *peers)
{
    return net_now_ms(peers->options.loop);
}

static bool is_broker_link(const struct peer *peer)
{
    return peer->id.disk_gen == 0;
}

void peer_publish(struct peer *peer)
{
    peer->state.is_open = peer->session != NULL;
    peer->state.heard_ms = peer->pings.heard_ms;
    peer->state.round_trip_us = peer->session == NULL ? 0 : pings_round_trip_us(&peer->pings);
    if (is_broker_link(peer)) {
        presence_set_link(peer->peers->options.presence, peer->id.broker, &peer->state);
    }
}

void peer_ping(struct peer *peer)
{
    const struct peers_options *options = &peer->peers->options;
    Weir__Ping message = WEIR__PING__INIT;
    message.link_only = !is_broker_link(peer);
    if (is_broker_link(peer)) {
        message.sequence = peer->pings.sequence + 1;
        message.boot = options->boot;
        message.lacking = presence_lacking(options->presence, peer->id.broker);
        message.n_calls = options->tell_calls(options->context, &message.calls);
        options->fill_versions(options->context, &message);
    }
    if (session_send(peer->session, RPC_PING, (struct session_payload){.body = &message.base}) ==
        STATUS_OK) {
        pings_sent(&peer->pings, now(peer->peers), net_clock_us());
    }
    peer->state.quiet_pings++;
    peer_publish(peer);
}

void peer_on_pong(struct peer *peer, struct bytes body)
{
    Weir__Pong *pong = weir__pong__unpack(NULL, body.size, body.data);
    if (pong == NULL) {
        session_close(peer->session, STATUS_INVALID, "PONG cannot be decoded");
        return;
    }
    if (is_broker_link(peer)) {
        const struct broker_health health = {
            .figures = {.sync_us = pong->sync_us, .stall_us = pong->stall_us},
            .all = {.full = pong->disk_full, .low = pong->disk_low},
            .full = disk_set_of(pong->full_disks, pong->n_full_disks),
            .low = disk_set_of(pong->low_disks, pong->n_low_disks),
        };
        presence_set_health(peer->peers->options.presence, peer->id.broker, &health);
        peer->state.pong_ms = now(peer->peers);
        peer->state.pong_wall_ms = pong->time_ms;
        pings_answered(&peer->pings, pong->sequence, net_clock_us());
        peer_publish(peer);
    }
    weir__pong__free_unpacked(pong, NULL);
}

static void send_pong(struct peers *peers, struct session *session, const Weir__Pong *pong)
{
    if (!presence_is_muted(peers->options.presence, now(peers))) {
        status_ignore(
            session_send(session, RPC_PONG, (struct session_payload){.body = &pong->base}),
            "the next ping asks again");
    }
}

static void on_broker_ping(struct peers *peers, struct session *session, const Weir__Ping *ping)
{
    uint32_t broker = session_peer(session)->id;
    struct peer *peer = peers_find_or_add(peers, (struct replica_id){.broker = broker});
    if (peer != NULL) {
        peer->state.lacks = ping->lacking;
        peer->state.lacks_ms = now(peers);
        peer_publish(peer);
    }
    peers->options.hear_calls(peers->options.context, broker, ping->boot, ping->calls,
                              ping->n_calls);
    peers->options.on_versions(peers->options.context, ping);
    struct broker_health health;
    presence_own_health(peers->options.presence, &health);
    Weir__Pong pong = WEIR__PONG__INIT;
    pong.sequence = ping->sequence;
    pong.boot = ping->boot;
    pong.time_ms = net_wall_ms();
    pong.sync_us = health.figures.sync_us;
    pong.stall_us = health.figures.stall_us;
    pong.disk_full = health.all.full;
    pong.disk_low = health.all.low;
    pong.full_disks = health.full.gen;
    pong.n_full_disks = health.full.count;
    pong.low_disks = health.low.gen;
    pong.n_low_disks = health.low.count;
    send_pong(peers, session, &pong);
}

void peers_on_ping(struct peers *peers, struct session *session, struct bytes body)
{
    Weir__Ping *ping = weir__ping__unpack(NULL, body.size, body.data);
    if (ping == NULL) {
        session_close(session, STATUS_INVALID, "PING cannot be decoded");
        return;
    }
    /* A broker must not confirm its own clock. */
    if (ping->link_only || peers->options.group != 0 ||
        session_peer(session)->id == peers->options.broker) {
        send_pong(peers, session, &(Weir__Pong)WEIR__PONG__INIT);
    } else {
        on_broker_ping(peers, session, ping);
    }
    weir__ping__free_unpacked(ping, NULL);
}

/* Any message counts: behind thousands of appends a ping waits for longer than PEER_HEARD_MS. */
bool peer_is_responsive(const struct peer *peer)
{
    if (peer->session == NULL) {
        return false;
    }
    return now(peer->peers) < peer->state.received_ms + PEER_HEARD_MS ||
           (!is_broker_link(peer) && peer->state.quiet_pings < PEER_SILENT_PINGS &&
            peers_is_heard(peer->peers, peer->id.broker));
}

static bool is_ping_due(const struct peer *peer)
{
    uint64_t quiet_ms = now(peer->peers) - peer->state.received_ms;
    if (is_broker_link(peer) || peer->state.quiet_pings > 0 || peer->was_used ||
        quiet_ms >= IDLE_PING_MS) {
        return true;
    }
    return peer->id.broker != peer->peers->options.broker &&
           !peers_is_heard(peer->peers, peer->id.broker);
}

static bool has_timed_out(const struct peer *peer)
{
    return is_broker_link(peer) ? now(peer->peers) >= peer->state.received_ms + PEER_SILENT_MS
                                : peer->state.quiet_pings >= PEER_SILENT_MS / PING_EVERY_MS;
}

/* On a slow link, pings and pongs wait behind batches. */
static void note_transfer(struct peer *peer)
{
    if (peer->session != NULL && peer->state.quiet_pings > 0 &&
        (session_is_receiving(peer->session, PING_EVERY_MS) ||
         (has_timed_out(peer) && session_is_sending(peer->session, PEER_HEARD_MS)))) {
        peer->state.received_ms = now(peer->peers);
        peer->state.quiet_pings = 0;
    }
}

static void tick_link(struct peer *peer, bool was_away)
{
    note_transfer(peer);
    if (peer->session == NULL) {
        if (peer->link != NULL && peers_is_heard(peer->peers, peer->id.broker)) {
            net_link_hurry(peer->link);
        }
    } else if (!was_away && has_timed_out(peer)) {
        peer->stalled_ms[1] = peer->stalled_ms[0];
        peer->stalled_ms[0] = now(peer->peers);
        session_close(peer->session, STATUS_TIMEOUT, "no answer to pings");
    } else {
        if (is_ping_due(peer)) {
            peer_ping(peer);
        }
        peer_next_behind(peer);
        peer_resume_copies(peer);
    }
    peer->was_used = false;
}

static void publish_disk(struct peers *peers)
{
    struct group_health *health = &peers->health;
    const struct shard *any = shards_next(peers->options.shards, NULL);
    struct store_status disk;
    store_status(shards_store(peers->options.shards), &disk);
    uint32_t disk_gen = any == NULL ? 0 : any->self.disk_gen;
    if (health->disk_gen != disk_gen || health->disk.full != disk.full ||
        health->disk.low != disk.low) {
        health->disk_gen = disk_gen;
        health->disk = (struct peer_disk){.full = disk.full, .low = disk.low};
        presence_set_group(peers->options.presence, peers->options.group, health);
    }
}

/* Whether no link needs the next ticks. */
static bool is_idle(const struct peers *peers)
{
    for (uint32_t i = 0; i < peers->count; i++) {
        const struct peer *peer = peers->peer[i];
        if (peer->link != NULL && (peer->session == NULL || peer->state.quiet_pings > 0 ||
                                   !list_empty(&peer->behind) || !list_empty(&peer->copies))) {
            return false;
        }
    }
    return peers->options.group != 0 && peers->lacking == 0 && peers->alone == 0;
}

static void on_timer(struct net_timer *timer)
{
    struct peers *peers = CONTAINER_OF(timer, struct peers, timer);
    uint64_t late_ms = now(peers) > timer->at.at ? now(peers) - timer->at.at : 0;
    peers->stall_ms = max_u64(late_ms, peers->stall_ms);
    /* A loop that has stalled has not read yet what the others sent meanwhile. */
    bool was_away = late_ms >= PEER_HEARD_MS / 2;
    peers_count_lacking(peers);
    if (!was_away) {
        peers_find_alone(peers);
    }
    for (uint32_t i = 0; i < peers->count; i++) {
        tick_link(peers->peer[i], was_away);
    }
    status_ignore(peers_start_pings(peers), "a timer that has just fired has its room");
}

enum status peers_start_pings(struct peers *peers)
{
    publish_disk(peers);
    peers->is_idle = is_idle(peers);
    uint64_t at_ms = peers->is_idle ? (now(peers) / IDLE_TICK_MS + 1) * IDLE_TICK_MS
                                    : now(peers) + PING_EVERY_MS;
    return net_timer_start(peers->options.loop, &peers->timer, at_ms, on_timer);
}

void peer_note_use(struct peer *peer)
{
    struct peers *peers = peer->peers;
    peer->was_used = true;
    if (peers->is_idle && net_timer_is_set(&peers->timer)) {
        peers->is_idle = false;
        status_ignore(net_timer_start(peers->options.loop, &peers->timer,
                                      min_u64(peers->timer.at.at, now(peers) + PING_EVERY_MS),
                                      on_timer),
                      "a timer that is set has its room");
    }
}

size_t peers_broken_links(const struct peers *peers, struct broken_link *out, size_t capacity)
{
    size_t count = 0;
    for (uint32_t i = 0; i < peers->count && count < capacity; i++) {
        const struct peer *peer = peers->peer[i];
        const struct route_broker *row = route_broker(peers->options.route, peer->id.broker);
        if (!is_broker_link(peer) || peer->link == NULL || row == NULL || !row->alive) {
            continue;
        }
        if (peer->session == NULL &&
            now(peers) >= peer->state.received_ms + PEER_SILENT_MS + PEER_HEARD_MS) {
            out[count++] = (struct broken_link){
                row->id, peer->unreached[0] != '\0' ? peer->unreached : "no connection opens"};
        } else if (peer->stalled_ms[1] != 0 &&
                   now(peers) < peer->stalled_ms[1] + STALLS_WITHIN_MS) {
            out[count++] = (struct broken_link){
                row->id, "connections open and stall, as when large packets are dropped"};
        }
    }
    return count;
}

bool peers_is_heard(const struct peers *peers, uint32_t broker)
{
    return presence_is_heard(peers->options.presence, broker, now(peers));
}

bool peers_wall_ms(const struct peers *peers, uint32_t broker, uint64_t *out_ms)
{
    return presence_wall_ms(peers->options.presence, broker, now(peers), out_ms);
}

struct peer_disk peers_disk(const struct peers *peers, struct replica_id disk)
{
    return presence_disk(peers->options.presence, disk, now(peers));
}

void peers_set_figures(struct peers *peers, const struct slow_figures *figures)
{
    peers->health.figures = *figures;
    presence_set_group(peers->options.presence, peers->options.group, &peers->health);
}

size_t peers_figures(const struct peers *peers, struct slow_figures *out, size_t capacity)
{
    return presence_figures(peers->options.presence, now(peers), out, capacity);
}

uint64_t peers_take_stall_us(struct peers *peers)
{
    uint64_t stall_us = peers->stall_ms * 1000;
    peers->stall_ms = 0;
    return stall_us;
}
