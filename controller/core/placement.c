#include "controller/core/placement.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/minmax.h"

enum placement_space placement_space_of(const uint64_t *low_disks, size_t count, uint32_t broker,
                                        uint32_t disk_gen)
{
    for (size_t i = 0; i < count; i++) {
        if (low_disks[i] >> 2 == placement_low_disk(broker, disk_gen, PLACEMENT_AMPLE) >> 2) {
            return (low_disks[i] & 3) == PLACEMENT_LOW ? PLACEMENT_LOW : PLACEMENT_FULL;
        }
    }
    return PLACEMENT_AMPLE;
}

/* "a, b" of the zones that there are, each once, in the order of the brokers. */
static uint32_t list_zones(const struct placement_broker *brokers, uint32_t count, char *out,
                           size_t size)
{
    uint32_t zones = 0;
    size_t used = 0;
    out[0] = '\0';
    for (uint32_t i = 0; i < count; i++) {
        bool seen = false;
        for (uint32_t j = 0; j < i && !seen; j++) {
            seen = strcmp(brokers[i].zone, brokers[j].zone) == 0;
        }
        if (seen) {
            continue;
        }
        zones++;
        if (used < size) {
            int added =
                snprintf(out + used, size - used, "%s%s", zones == 1 ? "" : ", ", brokers[i].zone);
            used += added > 0 ? (size_t)added : 0;
        }
    }
    return zones;
}

static enum status check_possible(const struct placement_broker *brokers, uint32_t count,
                                  bool fewer_zones, struct error *error)
{
    char zones[128];
    uint32_t zone_count = list_zones(brokers, count, zones, sizeof(zones));
    if (count < REPLICAS_PER_SHARD) {
        return error_set(error, STATUS_PLACEMENT,
                         "%d replicas need %d brokers; %u are alive, in zones: %s",
                         REPLICAS_PER_SHARD, REPLICAS_PER_SHARD, count, count == 0 ? "-" : zones);
    }
    if (zone_count < REPLICAS_PER_SHARD && !fewer_zones) {
        return error_set(error, STATUS_PLACEMENT,
                         "%d replicas need brokers in %d zones; alive brokers are in: %s",
                         REPLICAS_PER_SHARD, REPLICAS_PER_SHARD, zones);
    }
    return STATUS_OK;
}

/* How many of the brokers chosen so far are in the same zone; UINT32_MAX for one chosen already. */
static uint32_t crowd(const struct placement_broker *brokers, uint32_t candidate,
                      const uint32_t *chosen, uint32_t chosen_count)
{
    uint32_t same = 0;
    for (uint32_t i = 0; i < chosen_count; i++) {
        if (chosen[i] == candidate) {
            return UINT32_MAX;
        }
        same += strcmp(brokers[chosen[i]].zone, brokers[candidate].zone) == 0 ? 1 : 0;
    }
    return same;
}

static bool is_less_loaded(const struct placement_broker *a, const struct placement_broker *b)
{
    return a->space != b->space         ? a->space < b->space
           : a->replicas != b->replicas ? a->replicas < b->replicas
                                        : a->preferred < b->preferred;
}

/* The next replica: the least crowded zone first, then the least loaded broker; among equals the
 * one that prefers to lead least, so that neighbours in the list do not always travel together;
 * then the lowest id. UINT32_MAX: all others are full. */
static uint32_t choose_one(const struct placement_broker *brokers, uint32_t count,
                           const uint32_t *chosen, uint32_t chosen_count)
{
    uint32_t best = UINT32_MAX, best_crowd = UINT32_MAX;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t c = crowd(brokers, i, chosen, chosen_count);
        if (c == UINT32_MAX || brokers[i].space == PLACEMENT_FULL) {
            continue;
        }
        const struct placement_broker *a = &brokers[i];
        const struct placement_broker *b = best == UINT32_MAX ? NULL : &brokers[best];
        if (b == NULL || c < best_crowd || (c == best_crowd && is_less_loaded(a, b))) {
            best = i;
            best_crowd = c;
        }
    }
    return best;
}

/* After check_possible(), only full brokers can be in the way. */
static enum status check_space(const struct placement_broker *brokers, uint32_t count,
                               bool fewer_zones, struct error *error)
{
    uint32_t chosen[REPLICAS_PER_SHARD] = {0};
    for (uint32_t r = 0; r < REPLICAS_PER_SHARD; r++) {
        chosen[r] = choose_one(brokers, count, chosen, r);
        if (chosen[r] != UINT32_MAX && (fewer_zones || crowd(brokers, chosen[r], chosen, r) == 0)) {
            continue;
        }
        for (uint32_t i = 0; i < count; i++) {
            if (brokers[i].space == PLACEMENT_FULL &&
                (fewer_zones || crowd(brokers, i, chosen, r) == 0)) {
                return error_set(
                    error, STATUS_PLACEMENT,
                    "broker-%u is full: free space (weirctl space), or add a broker in zone %s",
                    brokers[i].id, brokers[i].zone);
            }
        }
        UNREACHABLE();
    }
    return STATUS_OK;
}

/* How many of the new shards it leads beyond an even share of them. */
static uint32_t excess_of(const struct placement_broker *broker, uint32_t share)
{
    return broker->may_lead_all || broker->newly_preferred < share
               ? 0
               : broker->newly_preferred - share;
}

static bool is_better_leader(const struct placement_broker *a, const struct placement_broker *b,
                             uint32_t share)
{
    uint32_t excess_a = excess_of(a, share), excess_b = excess_of(b, share);
    return excess_a != excess_b ? excess_a < excess_b : a->preferred < b->preferred;
}

static struct placement_choice choose_shard(struct placement_broker *brokers, uint32_t count,
                                            uint32_t share)
{
    uint32_t chosen[REPLICAS_PER_SHARD];
    uint32_t leader = 0;
    for (uint32_t r = 0; r < REPLICAS_PER_SHARD; r++) {
        chosen[r] = choose_one(brokers, count, chosen, r);
        CHECK(chosen[r] != UINT32_MAX);
        brokers[chosen[r]].replicas++;
        if (is_better_leader(&brokers[chosen[r]], &brokers[chosen[leader]], share)) {
            leader = r;
        }
    }
    brokers[chosen[leader]].preferred++;
    brokers[chosen[leader]].newly_preferred++;
    struct placement_choice choice;
    for (uint32_t r = 0; r < REPLICAS_PER_SHARD; r++) {
        choice.broker[r] = brokers[chosen[(leader + r) % REPLICAS_PER_SHARD]].id;
    }
    return choice;
}

enum status placement_choose(struct placement_broker *brokers, uint32_t broker_count,
                             uint32_t shard_count, bool fewer_zones,
                             struct placement_choice *out_choices, struct error *error)
{
    enum status status = check_possible(brokers, broker_count, fewer_zones, error);
    if (status == STATUS_OK) {
        status = check_space(brokers, broker_count, fewer_zones, error);
    }
    if (status != STATUS_OK) {
        return status;
    }
    CHECK(broker_count > 0);
    uint32_t share = (shard_count + broker_count - 1) / broker_count;
    for (uint32_t i = 0; i < broker_count; i++) {
        brokers[i].newly_preferred = 0;
    }
    for (uint32_t s = 0; s < shard_count; s++) {
        out_choices[s] = choose_shard(brokers, broker_count, share);
    }
    return STATUS_OK;
}

/* ---- the disk within a broker ---- */

struct placement_disk *placement_find_disk(struct placement_disks *disks, uint32_t disk_gen)
{
    for (uint32_t i = 0; i < disks->count; i++) {
        if (disks->disk[i].disk_gen == disk_gen) {
            return &disks->disk[i];
        }
    }
    return NULL;
}

void placement_use_room(struct placement_disks *disks, uint32_t disk_gen, uint64_t bytes)
{
    const struct placement_disk *used = placement_find_disk(disks, disk_gen);
    for (uint32_t i = 0; used != NULL && i < disks->count; i++) {
        struct placement_disk *disk = &disks->disk[i];
        if (disk == used || (disk->filesystem != 0 && disk->filesystem == used->filesystem)) {
            disk->room_bytes -= min_u64(disk->room_bytes, bytes);
        }
    }
}

/* The replica that comes first is the preferred leader, and leaders need spreading too. */
static uint32_t load_of(const struct placement_disk *disk, uint32_t index)
{
    enum { LEADER_WEIGHT = 2 };
    return disk->replicas + (index == PLACEMENT_ANY_INDEX ? LEADER_WEIGHT * disk->preferred : 0);
}

struct placement_disk *placement_choose_disk(struct placement_disks *disks, uint32_t index,
                                             uint64_t bytes)
{
    enum { SLACK = 2 /* replicas */ };
    struct placement_disk *best = NULL;
    for (uint32_t i = 0; i < disks->count; i++) {
        struct placement_disk *disk = &disks->disk[i];
        if (placement_disk_fits(disk, bytes) &&
            (best == NULL || disk->space < best->space ||
             (disk->space == best->space && load_of(disk, index) < load_of(best, index)))) {
            best = disk;
        }
    }
    if (best != NULL && index < disks->count && placement_disk_fits(&disks->disk[index], bytes) &&
        disks->disk[index].space == best->space &&
        disks->disk[index].replicas <= best->replicas + SLACK) {
        return &disks->disk[index];
    }
    return best;
}
