/* Whether all replicas of what lies here are where they should be. Leaders know of their own
 * shards, and tell the others with each ping how many of those that they share lack something. */
#include <stdio.h>
#include <string.h>

#include "broker/cluster/peers/internal.h"
#include "broker/stream/shard/due.h"

enum { TOLD_MS = 1000 }; /* what a leader told longer ago is not known any more */

/* A broker that is here with another disk does not hold what the voter held (R14). */
static void look_for_lost_disks(const struct peers *peers, struct shard_lack *lack)
{
    for (uint32_t i = 0; i < lack->count; i++) {
        const struct route_broker *row = route_broker(peers->options.route, lack->voters[i].broker);
        if (row != NULL && !disk_set_has(&row->disks, lack->voters[i].disk_gen)) {
            lack->whole = false;
            lack->missing = lack->voters[i].broker;
        }
    }
}

void peers_count_lacking(struct peers *peers)
{
    peers->lacking = peers->missing = 0;
    for (uint32_t i = 0; i < peers->count; i++) {
        peers->peer[i]->lacking = 0;
    }
    FOR_EACH_DUE (shard, peers->options.shards, SHARD_TASK_REPLICATION) {
        struct shard_lack lack;
        if (shard->role != REPLICA_LEADING) {
            const struct route_shard *row = route_shard(peers->options.route, shard->id);
            peers->has_seen_stop |=
                shard->role == REPLICA_HALTED || (row != NULL && row->leader_broker == 0);
            continue;
        }
        shard_lack(shard, &lack);
        look_for_lost_disks(peers, &lack);
        if (lack.whole) {
            continue;
        }
        shard_mark(shard, SHARD_TASK_REPLICATION);
        peers->lacking++;
        peers->missing = lack.missing != 0 ? lack.missing : peers->missing;
        for (uint32_t i = 0; i < lack.count; i++) {
            struct peer *peer = peers_find(peers, lack.voters[i]);
            if (peer != NULL) {
                peer->lacking++;
            }
        }
    }
    for (uint32_t i = 0; i < peers->count; i++) {
        struct peer *peer = peers->peer[i];
        int64_t change = (int64_t)peer->lacking - peer->lacking_told;
        if (change != 0 && presence_add_lacking(peers->options.presence, peer->id.broker, change)) {
            peer->lacking_told = peer->lacking;
        }
    }
}

uint32_t peers_lacking(const struct peers *peers)
{
    return peers->lacking;
}

bool peers_take_suspicion(struct peers *peers)
{
    bool has_seen_stop = peers->has_seen_stop;
    peers->has_seen_stop = false;
    return has_seen_stop || peers->lacking > 0;
}

/* Of the shard's voter on `broker`, as far as the replica here knows. */
static enum copy_state state_of(const struct shard *shard, const struct replica_view *view,
                                uint32_t broker)
{
    if (broker == shard->self.broker) {
        return view->role == REPLICA_HALTED ? COPY_HALTED
               : !view->uncertain           ? COPY_CURRENT
               : view->epoch != 0           ? COPY_BEHIND
                                            : COPY_UNCERTAIN;
    }
    for (uint32_t i = 0; i < view->member_count; i++) {
        const struct replica_member_view *member = &view->member[i];
        if (member->id.broker == broker && !member->learner && shard_member_lags(shard, member)) {
            return COPY_BEHIND;
        }
    }
    return COPY_CURRENT;
}

void peers_copies(const struct peers *peers, const struct route_shard *row, struct copies *out)
{
    const struct shard *shard = shards_find(peers->options.shards, row->shard);
    struct replica_view view;
    if (shard != NULL) {
        replica_view(shard->replica, &view);
    }
    assigned_copies(peers->options.route, row, out);
    for (uint32_t i = 0; i < out->count; i++) {
        uint32_t broker = row->config.broker[i];
        if (out->state[i] == COPY_CURRENT && shard != NULL) {
            out->state[i] = state_of(shard, &view, broker);
        } else if (out->state[i] == COPY_CURRENT && broker == peers->options.broker) {
            out->state[i] = COPY_MISSING;
        }
    }
}

uint32_t peers_halted(const struct peers *peers, uint32_t disk_gen)
{
    const struct replica_id disk = {.broker = peers->options.broker, .disk_gen = disk_gen};
    struct assigned_cursor cursor = {0};
    uint32_t count = 0;
    for (const struct route_shard *row;
         (row = assigned_next(peers->options.route, disk, &cursor)) != NULL;) {
        const struct shard *shard = shards_find(peers->options.shards, row->shard);
        count += shard != NULL && shard->role == REPLICA_HALTED && row->leader_broker != 0 &&
                 row->leader_broker != disk.broker;
    }
    return count;
}

uint32_t peers_full_broker(const struct peers *peers, uint32_t disk_gen)
{
    const struct replica_id disk = {.broker = peers->options.broker, .disk_gen = disk_gen};
    struct assigned_cursor cursor = {0};
    struct store_status own;
    store_status(shards_store(peers->options.shards), &own);
    for (const struct route_shard *row;
         (row = assigned_next(peers->options.route, disk, &cursor)) != NULL;) {
        for (uint32_t i = 0; i < row->config.count; i++) {
            const struct replica_id voter = {.broker = row->config.broker[i],
                                             .disk_gen = row->config.disk_gen[i]};
            if (voter.broker == disk.broker ? own.full : peers_disk(peers, voter).full) {
                return voter.broker;
            }
        }
    }
    return 0;
}

/* What speaks against a shard that another broker leads; NULL: nothing. */
static const char *trouble_with_leader(const struct peers *peers, const struct shard *shard,
                                       const struct route_shard *row)
{
    uint64_t now_ms = net_now_ms(peers->options.loop);
    const struct link_state leader = presence_link(peers->options.presence, row->leader_broker);
    if (row->leader_broker == 0) {
        return "has no leader";
    }
    if (row->leader_broker == peers->options.broker) {
        return "has no leader yet: this broker is to be it";
    }
    if (leader.lacks_ms == 0 || now_ms > leader.lacks_ms + TOLD_MS) {
        return "has an unreachable leader";
    }
    struct replica_view view;
    replica_view(shard->replica, &view);
    if (view.leader.broker != row->leader_broker) {
        return "is not fed by its leader yet";
    }
    return leader.lacks > 0 ? "or another shard of its leader lacks a replica" : NULL;
}

/* NULL: the shard can do without this group for a while. */
static const char *trouble(const struct peers *peers, const struct route_shard *row)
{
    const struct shard *shard = shards_find(peers->options.shards, row->shard);
    if (shard == NULL || shard->role == REPLICA_HALTED) {
        return shard == NULL ? "has no replica here" : "has a halted replica here";
    }
    const char *what =
        shard->role == REPLICA_LEADING ? NULL : trouble_with_leader(peers, shard, row);
    if (what != NULL) {
        return what;
    }
    struct copies copies;
    peers_copies(peers, row, &copies);
    enum risk_level level = risk_assess(&copies, REPLICAS_PER_SHARD).level;
    return level >= RISK_DEGRADED ? risk_text(level) : NULL;
}

static bool are_whole(const struct peers *peers, uint32_t disk_gen, char *why, size_t size)
{
    if (peers->lacking > 0) {
        if (peers->missing == 0) {
            (void)snprintf(why, size, "%u shards that are led here are not open", peers->lacking);
        } else {
            (void)snprintf(why, size, "%u shards that are led here lack a replica: broker-%u's",
                           peers->lacking, peers->missing);
        }
        return false;
    }
    const struct route *route = peers->options.route;
    const struct replica_id disk = {.broker = peers->options.broker, .disk_gen = disk_gen};
    struct assigned_cursor cursor = {0};
    for (const struct route_shard *row; (row = assigned_next(route, disk, &cursor)) != NULL;) {
        const char *what = trouble(peers, row);
        if (what != NULL) {
            (void)snprintf(why, size, "shard %u of stream %.100s %s", (unsigned)row->shard,
                           route_stream_at(route, cursor.stream)->name, what);
            return false;
        }
    }
    return true;
}

bool peers_are_whole(const struct peers *peers, uint32_t disk_gen, char *why, size_t size)
{
    if (are_whole(peers, disk_gen, why, size)) {
        return true;
    }
    for (uint32_t i = 0; i < peers->count; i++) {
        const struct peer *peer = peers->peer[i];
        size_t used = strlen(why);
        if (peer->unreached[0] != '\0' && peer->link != NULL) {
            (void)snprintf(why + used, size - used, "; broker-%u cannot be reached: %s",
                           peer->id.broker, peer->unreached);
            break;
        }
    }
    return false;
}
