#include "controller/core/moves/plan.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "base/limits.h"

enum { EVENING_SHARDS = 10000 /* are searched for the best move; the others for any */ };

uint32_t plan_zones(const char *const *zones, uint32_t count)
{
    uint32_t different = 0;
    for (uint32_t i = 0; i < count; i++) {
        bool seen = false;
        for (uint32_t j = 0; j < i && !seen; j++) {
            seen = strcmp(zones[i], zones[j]) == 0;
        }
        different += seen ? 0 : 1;
    }
    return different;
}

static struct plan_broker *find_broker(const struct plan_input *in, uint32_t id)
{
    ARRAY_SEARCH(size_t, low, in->broker_count, in->brokers[low].id < id);
    return low < in->broker_count && in->brokers[low].id == id ? &in->brokers[low] : NULL;
}

static bool is_voter(const struct plan_shard *shard, uint32_t broker)
{
    for (uint32_t v = 0; v < shard->cfg.voter_count; v++) {
        if (shard->cfg.voter[v].broker == broker) {
            return true;
        }
    }
    return false;
}

/* From 1, the same for the brokers of one zone. */
static void number_zones(const struct plan_input *in)
{
    for (size_t i = 0; i < in->broker_count; i++) {
        uint32_t first = 0;
        while (strcmp(in->brokers[first].zone, in->brokers[i].zone) != 0) {
            first++;
        }
        in->brokers[i].zone_number = first + 1;
    }
}

struct zones {
    uint32_t count, number[REPLICA_VOTERS_MAX];
};

static bool zones_have(const struct zones *zones, uint32_t number)
{
    for (uint32_t i = 0; i < zones->count; i++) {
        if (zones->number[i] == number) {
            return true;
        }
    }
    return false;
}

/* Where voter `at` must not go, because the replicas would be in fewer zones. */
static struct zones barred_zones(const struct plan_input *in, const struct plan_shard *shard,
                                 uint32_t at)
{
    struct zones others = {0};
    uint32_t own = 0;
    for (uint32_t v = 0; v < shard->cfg.voter_count; v++) {
        const struct plan_broker *b = find_broker(in, shard->cfg.voter[v].broker);
        *(v == at ? &own : &others.number[others.count++]) = b == NULL ? 0 : b->zone_number;
    }
    return zones_have(&others, own) ? (struct zones){0} : others;
}

static bool is_new_zone(const struct plan_input *in, const struct plan_shard *shard,
                        const struct plan_broker *to)
{
    for (uint32_t v = 0; v < shard->cfg.voter_count; v++) {
        const struct plan_broker *b = find_broker(in, shard->cfg.voter[v].broker);
        if (b != NULL && strcmp(b->zone, to->zone) == 0) {
            return false;
        }
    }
    return true;
}

static struct placement_disk *find_disk(const struct plan_input *in, struct replica_id id)
{
    struct plan_broker *b = find_broker(in, id.broker);
    return b == NULL ? NULL : placement_find_disk(&b->disks, id.disk_gen);
}

/* Among the disks of its broker; PLACEMENT_ANY_INDEX if that has no choice. */
static uint32_t index_of(const struct plan_input *in, struct replica_id id)
{
    const struct plan_broker *b = find_broker(in, id.broker);
    const struct placement_disk *disk = find_disk(in, id);
    return b == NULL || disk == NULL || b->disks.count == 1 ? PLACEMENT_ANY_INDEX
                                                            : (uint32_t)(disk - b->disks.disk);
}

static bool fits(struct plan_broker *to, const struct plan_shard *shard)
{
    return to->takes &&
           placement_choose_disk(&to->disks, PLACEMENT_ANY_INDEX, shard->bytes) != NULL;
}

/* Whether a replica of that size has to wait for those that are on their way to the broker. */
static bool has_hands_full(const struct plan_broker *to, uint64_t bytes)
{
    return to->learners >= PLAN_LEARNERS_MAX && to->learning_bytes + bytes > PLAN_LEARNING_BYTES;
}

static struct placement_disk *choose_disk(const struct plan_input *in,
                                          const struct plan_shard *shard, struct replica_id from,
                                          struct plan_broker *to)
{
    uint32_t index = PLACEMENT_ANY_INDEX;
    for (uint32_t v = 0; v < shard->cfg.voter_count && index == PLACEMENT_ANY_INDEX; v++) {
        if (shard->cfg.voter[v].broker != from.broker) {
            index = index_of(in, shard->cfg.voter[v]);
        }
    }
    struct placement_disk *disk = placement_choose_disk(&to->disks, index, shard->bytes);
    CHECK(disk != NULL); /* it fits */
    return disk;
}

enum urgency { STAYS, DISK_LEAVES, LEAVES, DEAD, DISK_LOST };

static enum urgency urgency_of(const struct plan_input *in, struct replica_id voter)
{
    const struct plan_broker *b = find_broker(in, voter.broker);
    if (b == NULL) {
        return STAYS; /* it has never registered: there is nothing to move from */
    }
    const struct placement_disk *disk = find_disk(in, voter);
    if (b->alive && disk == NULL) {
        return DISK_LOST;
    }
    if (!b->alive && (b->leaves || (b->dead_ms > 0 && b->dead_ms >= in->replace_after_ms))) {
        return DEAD;
    }
    return !b->alive ? STAYS : b->leaves ? LEAVES : disk->is_draining ? DISK_LEAVES : STAYS;
}

bool plan_vacates(const struct plan_input *in, struct replica_id disk)
{
    return urgency_of(in, disk) != STAYS;
}

static const char *const reasons[] = {
    [STAYS] = "to even out",
    [DISK_LEAVES] = "its disk is drained",
    [LEAVES] = "its broker is drained",
    [DEAD] = "its broker is dead",
    [DISK_LOST] = "its disk is gone",
};

/* Why a replica finds no broker. */
struct obstacles {
    bool is_busy;         /* one could take it, but has its hands full */
    uint32_t lacks_space; /* a broker that could otherwise; 0: none */
};

/* The least loaded broker that may take it. */
static struct plan_broker *choose_target(const struct plan_input *in,
                                         const struct plan_shard *shard, uint32_t at,
                                         enum urgency why, struct obstacles *out)
{
    struct plan_broker *best = NULL;
    struct plan_broker *own = find_broker(in, shard->cfg.voter[at].broker);
    if (why == DISK_LEAVES && own != NULL && fits(own, shard)) { /* no hurry: brokers stay even */
        out->is_busy = has_hands_full(own, shard->bytes);
        return out->is_busy ? NULL : own;
    }
    const struct zones barred = barred_zones(in, shard, at);
    for (size_t i = 0; i < in->broker_count; i++) {
        struct plan_broker *b = &in->brokers[i];
        /* Another disk there is the natural place. */
        bool here = (why == DISK_LOST || why == DISK_LEAVES) && own != NULL && b == own;
        bool is_full = !b->leaves && b->disks.disk[0].space == PLACEMENT_FULL;
        if (!b->alive || (!b->takes && !is_full) || zones_have(&barred, b->zone_number) ||
            (!here && is_voter(shard, b->id))) {
            continue;
        }
        if (!fits(b, shard)) {
            out->lacks_space = b->id;
        } else if (has_hands_full(b, shard->bytes)) {
            out->is_busy = true;
        } else if (best != own && (here || best == NULL || b->replicas < best->replicas)) {
            best = b;
        }
    }
    return best;
}

void plan_count(const struct plan_input *in, struct replica_id replica, int change)
{
    struct plan_broker *b = find_broker(in, replica.broker);
    struct placement_disk *disk = find_disk(in, replica);
    if (b != NULL && (change > 0 || b->replicas > 0)) {
        b->replicas += (uint32_t)change;
    }
    if (disk != NULL && (change > 0 || disk->replicas > 0)) {
        disk->replicas += (uint32_t)change;
    }
}

static void add_move(const struct plan_input *in, struct plan_output *out, uint64_t bytes,
                     const struct plan_move *move)
{
    struct plan_broker *to = find_broker(in, move->to);
    CHECK(to != NULL);
    out->moves[out->count++] = *move;
    to->learners++;
    to->learning_bytes += bytes;
    placement_use_room(&to->disks, move->to_disk_gen, bytes + placement_margin(bytes));
    plan_count(in, (struct replica_id){.broker = move->to, .disk_gen = move->to_disk_gen}, 1);
    plan_count(in, move->from, -1);
}

/* In the place of voter `at`, or in addition if there is none. */
static void add(const struct plan_input *in, struct plan_output *out,
                const struct plan_shard *shard, uint32_t at, struct plan_broker *to,
                const char *reason)
{
    struct replica_id from =
        at < shard->cfg.voter_count ? shard->cfg.voter[at] : (struct replica_id){0};
    add_move(in, out, shard->bytes,
             &(struct plan_move){.shard = shard->shard,
                                 .from = from,
                                 .to = to->id,
                                 .to_disk_gen = choose_disk(in, shard, from, to)->disk_gen,
                                 .reason = reason});
}

static bool has_room(const struct plan_input *in, const struct plan_output *out)
{
    return in->under_way + out->count < in->at_once;
}

static bool is_planned(const struct plan_output *out, uint64_t shard)
{
    for (size_t i = 0; i < out->count; i++) {
        if (out->moves[i].shard == shard) {
            return true;
        }
    }
    return false;
}

static void explain_space(const struct plan_shard *shard, uint32_t broker, struct plan_output *out)
{
    (void)snprintf(out->waits_for, sizeof(out->waits_for),
                   "broker-%u has no room for a replica of %" PRIu64
                   " MiB: free space, or add a disk or a broker",
                   broker, (shard->bytes >> 20) + 1);
}

/* Replicas of this urgency. */
static void plan_urgent(const struct plan_input *in, enum urgency urgency, struct plan_output *out)
{
    for (size_t s = 0; s < in->shard_count; s++) {
        const struct plan_shard *shard = &in->shards[s];
        for (uint32_t at = 0; at < shard->cfg.voter_count; at++) {
            if (urgency_of(in, shard->cfg.voter[at]) != urgency) {
                continue;
            }
            out->missing++;
            if (!shard->free || !has_room(in, out) || is_planned(out, shard->shard)) {
                continue;
            }
            struct obstacles obstacles = {0};
            struct plan_broker *to = choose_target(in, shard, at, urgency, &obstacles);
            if (to != NULL) {
                add(in, out, shard, at, to, reasons[urgency]);
            } else if (obstacles.is_busy || out->waits_for[0] != '\0') {
                continue;
            } else if (obstacles.lacks_space != 0) {
                explain_space(shard, obstacles.lacks_space, out);
            } else if (urgency == DISK_LEAVES) {
                (void)snprintf(
                    out->waits_for, sizeof(out->waits_for),
                    "the other disks of broker-%u are full, slow or drained, and no other broker can take its replicas",
                    shard->cfg.voter[at].broker);
            } else {
                (void)snprintf(
                    out->waits_for, sizeof(out->waits_for),
                    "a replica on broker-%u (%s) finds no broker that is alive, has none "
                    "of the shard, and keeps its replicas in as many zones",
                    shard->cfg.voter[at].broker, reasons[urgency]);
            }
        }
    }
}

/* How many more replicas `from` has; 0 if a move between them would not help. A full one may give. */
static uint32_t gap_of(const struct plan_broker *from, const struct plan_broker *to)
{
    return from->replicas >= to->replicas + 2 && from->alive && !from->leaves && to->alive &&
                   to->takes
               ? from->replicas - to->replicas
               : 0;
}

struct evening {
    const struct plan_shard *shard;
    struct plan_broker *to;
    uint32_t at, gap;
};

/* Replaces *best if voter `at` can move across a wider gap. No target has fewer than `least`. */
static void find_wider(const struct plan_input *in, const struct plan_shard *shard, uint32_t at,
                       uint32_t least, struct evening *best)
{
    const struct plan_broker *from = find_broker(in, shard->cfg.voter[at].broker);
    if (from == NULL || from->replicas <= least + best->gap) {
        return;
    }
    const struct zones barred = barred_zones(in, shard, at);
    for (struct plan_broker *to = in->brokers; to < in->brokers + in->broker_count; to++) {
        if (gap_of(from, to) > best->gap && !has_hands_full(to, shard->bytes) &&
            !zones_have(&barred, to->zone_number) && !is_voter(shard, to->id) && fits(to, shard)) {
            *best = (struct evening){shard, to, at, gap_of(from, to)};
        }
    }
}

/* From whoever has most to whoever has least, as far as zones allow. */
static bool even_out(const struct plan_input *in, struct plan_output *out)
{
    struct evening best = {.gap = 1};
    uint32_t widest = 0, least = 0;
    bool blocked = false;
    for (size_t i = 0; i < in->broker_count; i++) {
        for (size_t j = 0; j < in->broker_count; j++) {
            uint32_t gap = gap_of(&in->brokers[i], &in->brokers[j]);
            blocked = blocked || (gap > 0 && in->brokers[j].learners >= PLAN_LEARNERS_MAX);
            if (gap > widest && !has_hands_full(&in->brokers[j], 0)) {
                widest = gap;
                least = in->brokers[j].replicas;
            }
        }
    }
    /* Zones may bar the widest gap for every shard. */
    for (size_t s = 0;
         s < in->shard_count && best.gap < widest && (best.shard == NULL || s < EVENING_SHARDS);
         s++) {
        const struct plan_shard *shard = &in->shards[s];
        bool is_free = shard->free && !is_planned(out, shard->shard);
        for (uint32_t at = 0; is_free && at < shard->cfg.voter_count; at++) {
            find_wider(in, shard, at, least, &best);
        }
    }
    if (best.shard == NULL) {
        out->even = !blocked;
        return false;
    }
    add(in, out, best.shard, best.at, best.to, reasons[STAYS]);
    return true;
}

/* ---- between the disks of a broker ---- */

/* How much a move between these disks brings the shard's replicas to the same index. Among equals,
 * all brokers favour the same shards for an index. */
static int affinity(const struct plan_input *in, size_t s, const struct plan_broker *b,
                    uint32_t from, uint32_t to)
{
    const struct replica_config *cfg = &in->shards[s].cfg;
    int score = s % b->disks.count == to ? 1 : 0;
    for (uint32_t v = 0; v < cfg->voter_count; v++) {
        uint32_t index = index_of(in, cfg->voter[v]);
        score += index == to ? 4 : index == from ? 0 : -2;
    }
    return score;
}

/* While other moves are under way, it waits for the best shard to be free. */
static bool move_between_disks(const struct plan_input *in, struct plan_output *out,
                               struct plan_broker *b, uint32_t from, uint32_t to)
{
    const struct replica_id id = {.broker = b->id, .disk_gen = b->disks.disk[from].disk_gen};
    const struct plan_shard *best = NULL;
    int best_score = INT_MIN;
    for (size_t s = 0; s < in->shard_count; s++) {
        const struct plan_shard *shard = &in->shards[s];
        if (!replica_config_has(&shard->cfg, id) ||
            !placement_disk_fits(&b->disks.disk[to], shard->bytes)) {
            continue;
        }
        bool is_free = shard->free && !is_planned(out, shard->shard);
        int score = 2 * affinity(in, s, b, from, to) + (is_free ? 1 : 0);
        if (score > best_score && (is_free || in->under_way + out->count > 0)) {
            best = is_free ? shard : NULL;
            best_score = score;
        }
    }
    if (best == NULL || has_hands_full(b, best->bytes)) {
        return false;
    }
    add_move(in, out, best->bytes,
             &(struct plan_move){.shard = best->shard,
                                 .from = id,
                                 .to = b->id,
                                 .to_disk_gen = b->disks.disk[to].disk_gen,
                                 .reason = "to even out its disks"});
    return true;
}

/* A full disk takes nothing, but it may give. */
static bool even_out_disks(const struct plan_input *in, struct plan_output *out,
                           struct plan_broker *b)
{
    const struct placement_disk *disk = b->disks.disk;
    const struct placement_disk *least = placement_choose_disk(&b->disks, PLACEMENT_ANY_INDEX, 0);
    uint32_t most = 0;
    for (uint32_t i = 1; i < b->disks.count; i++) {
        most = disk[i].replicas > disk[most].replicas ? i : most;
    }
    return b->alive && b->takes && !has_hands_full(b, 0) && least != NULL &&
           disk[most].replicas >= least->replicas + 2 &&
           move_between_disks(in, out, b, most, (uint32_t)(least - disk));
}

/* ---- the plan ---- */

/* Shards that a forced recovery left with fewer replicas than they should have. */
static void plan_missing(const struct plan_input *in, struct plan_output *out)
{
    for (size_t s = 0; s < in->shard_count; s++) {
        const struct plan_shard *shard = &in->shards[s];
        if (shard->cfg.voter_count == 0 || shard->cfg.voter_count >= REPLICAS_PER_SHARD) {
            continue;
        }
        out->missing++;
        struct plan_broker *best = NULL;
        bool best_zone = false;
        uint32_t lacks_space = 0;
        for (size_t i = 0; i < in->broker_count && shard->free; i++) {
            struct plan_broker *b = &in->brokers[i];
            if (!b->alive || !b->takes || is_voter(shard, b->id) ||
                has_hands_full(b, shard->bytes)) {
                continue;
            }
            if (!fits(b, shard)) {
                lacks_space = b->id;
                continue;
            }
            bool zone = is_new_zone(in, shard, b);
            if (best == NULL || (zone && !best_zone) ||
                (zone == best_zone && b->replicas < best->replicas)) {
                best = b;
                best_zone = zone;
            }
        }
        if (best != NULL && has_room(in, out) && !is_planned(out, shard->shard)) {
            add(in, out, shard, shard->cfg.voter_count, best, "it has too few replicas");
        } else if (best == NULL && lacks_space != 0) {
            explain_space(shard, lacks_space, out);
        }
    }
}

/* Of the voters that share a zone, the one whose broker has most; voter_count: none do. */
static uint32_t crowded_voter(const struct plan_input *in, const struct plan_shard *shard)
{
    uint32_t crowded = shard->cfg.voter_count, most = 0;
    for (uint32_t v = 0; shard->cfg.voter_count > 1 && v < shard->cfg.voter_count; v++) {
        const struct plan_broker *b = find_broker(in, shard->cfg.voter[v].broker);
        if (b != NULL && b->replicas >= most && barred_zones(in, shard, v).count == 0) {
            crowded = v;
            most = b->replicas;
        }
    }
    return crowded;
}

static bool all_voters_stay(const struct plan_input *in, const struct plan_shard *shard)
{
    for (uint32_t v = 0; v < shard->cfg.voter_count; v++) {
        const struct plan_broker *b = find_broker(in, shard->cfg.voter[v].broker);
        if (b == NULL || !b->alive || plan_vacates(in, shard->cfg.voter[v])) {
            return false;
        }
    }
    return true;
}

/* Moves a replica that shares its zone with another to a zone that has none. */
static void spread(const struct plan_input *in, const struct plan_shard *shard,
                   struct plan_output *out)
{
    uint32_t at = crowded_voter(in, shard), lacks_space = 0;
    struct plan_broker *best = NULL;
    for (size_t i = 0; at < shard->cfg.voter_count && i < in->broker_count; i++) {
        struct plan_broker *b = &in->brokers[i];
        if (!b->alive || b->leaves || !is_new_zone(in, shard, b)) {
            continue;
        }
        out->can_spread = true;
        if (!fits(b, shard)) {
            lacks_space = b->id;
        } else if (!has_hands_full(b, shard->bytes) &&
                   (best == NULL || b->replicas < best->replicas)) {
            best = b;
        }
    }
    if (best != NULL && shard->free && has_room(in, out) && !is_planned(out, shard->shard) &&
        all_voters_stay(in, shard)) {
        add(in, out, shard, at, best, "another replica is in its zone");
    } else if (best == NULL && lacks_space != 0 && out->waits_for[0] == '\0') {
        explain_space(shard, lacks_space, out);
    }
}

/* A broker that restarts takes nothing meanwhile, which does not make the cluster even. */
static void await_brokers(const struct plan_input *in, struct plan_output *out)
{
    for (size_t i = 0; out->even && i < in->broker_count; i++) {
        const struct plan_broker *b = &in->brokers[i];
        bool is_expected =
            b->alive ? b->is_unreported : b->dead_ms > 0 && b->dead_ms < in->replace_after_ms;
        if (is_expected && !b->leaves) {
            out->even = false;
            (void)snprintf(
                out->waits_for, sizeof(out->waits_for),
                "broker-%u is down or starting: start or replace it, or run weirctl moves stop",
                b->id);
        }
    }
}

void plan_moves(const struct plan_input *in, struct plan_output *out)
{
    out->count = 0;
    out->missing = 0;
    out->even = out->can_spread = false;
    out->waits_for[0] = '\0';
    number_zones(in);
    plan_missing(in, out);
    for (int urgency = DISK_LOST; urgency >= DISK_LEAVES; urgency--) {
        plan_urgent(in, (enum urgency)urgency, out);
    }
    for (size_t s = 0; in->spread && s < in->shard_count; s++) {
        spread(in, &in->shards[s], out);
    }
    while (in->rebalance && out->missing == 0 && has_room(in, out) && even_out(in, out)) {
    }
    /* Between the disks of each broker, once no more replicas change brokers. */
    for (size_t i = 0; out->even && i < in->broker_count; i++) {
        while (has_room(in, out) && even_out_disks(in, out, &in->brokers[i])) {
        }
    }
    out->even = out->even && in->under_way + out->count == 0;
    await_brokers(in, out);
}
