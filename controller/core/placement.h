/* Where the replicas of new shards go, and who should lead them.
 *
 * Every shard gets REPLICAS_PER_SHARD different brokers in as many different failure domains,
 * chosen so that all brokers carry the same number of replicas and prefer to lead the same number
 * of shards, as far as the domains and their free space allow. Shards that are placed together also
 * get different leaders, whatever the counts are: the broker that leads the fewest shards is often
 * the busiest, because the balancer has taken its other shards away.
 *
 * Pure: no I/O, no clock, no threads; the same input gives the same answer on every controller. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/disk_set.h"
#include "base/limits.h"
#include "base/status.h"

/* A new shard goes to a disk only if none with a lower value would do, and never to a full one. */
enum placement_space { PLACEMENT_AMPLE, PLACEMENT_LOW, PLACEMENT_FULL };

/* An entry of ClusterSettings.low_disks. */
static inline uint64_t placement_low_disk(uint32_t broker, uint32_t disk_gen,
                                          enum placement_space space)
{
    return (uint64_t)broker << 32 | (uint32_t)(disk_gen << 2) | (uint32_t)space;
}
enum placement_space placement_space_of(const uint64_t *low_disks, size_t count, uint32_t broker,
                                        uint32_t disk_gen);

struct placement_broker {
    uint32_t id;
    const char *zone;           /* borrowed */
    uint32_t replicas;          /* that it carries; placement_choose() adds to it */
    uint32_t preferred;         /* shards that prefer it as leader; ditto */
    enum placement_space space; /* of its best disk */
    bool may_lead_all;          /* of the new shards, as in 1.0 */
    uint32_t newly_preferred;   /* private to placement_choose() */
};

struct placement_choice {
    uint32_t broker[REPLICAS_PER_SHARD]; /* the first is the preferred leader */
};

/* One choice for each of `shard_count` shards. `brokers` are those that are alive, ascending by id;
 * their counts are raised by what was chosen.
 *
 * PLACEMENT  too few brokers or domains that are not full: the sentence says what is missing. With
 *            `fewer_zones` replicas may share a domain (as few as possible do), never a broker.
 * On error the counts and the choices are untouched. */
NODISCARD enum status placement_choose(struct placement_broker *brokers, uint32_t broker_count,
                                       uint32_t shard_count, bool fewer_zones,
                                       struct placement_choice *out_choices, struct error *error);

/* ---- the disk within a broker ---- */

struct placement_disk {
    uint32_t disk_gen;
    uint32_t replicas, preferred; /* as of a broker */
    bool is_draining;
    bool is_unwell; /* full, slow or failing */
    enum placement_space space;
    uint32_t filesystem; /* disks of a broker with the same one share their room; 0: its own */
    uint64_t room_bytes; /* for replicas that move there */
};

/* Those in service, in the order of the broker's groups. */
struct placement_disks {
    uint32_t count;
    struct placement_disk disk[DISKS_MAX];
};

enum { PLACEMENT_ANY_INDEX = DISKS_MAX };

static inline bool placement_disk_takes(const struct placement_disk *disk)
{
    return !disk->is_draining && !disk->is_unwell;
}

/* NULL: it is not in service. */
struct placement_disk *placement_find_disk(struct placement_disks *disks, uint32_t disk_gen);

/* What is kept free beside a replica of this size, since its shard goes on taking records. */
static inline uint64_t placement_margin(uint64_t bytes)
{
    return bytes / 8;
}

static inline bool placement_disk_fits(const struct placement_disk *disk, uint64_t bytes)
{
    return placement_disk_takes(disk) && bytes + placement_margin(bytes) <= disk->room_bytes;
}

/* Lowers the room of the disk's filesystem, not below 0. */
void placement_use_room(struct placement_disks *disks, uint32_t disk_gen, uint64_t bytes);

/* The least loaded disk that takes a replica of `bytes`, or NULL. The one at `index`, where the
 * shard's other replicas are on their brokers, wins unless it has clearly more: equal brokers then
 * need one link for each group, not one for each pair of groups. */
struct placement_disk *placement_choose_disk(struct placement_disks *disks, uint32_t index,
                                             uint64_t bytes);
