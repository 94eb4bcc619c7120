/* Which replicas should move, and where to (docs/internals/moves.md).
 *
 * In this order: replicas whose disk is gone from a broker that is back; those of brokers that have
 * been dead for too long, or are to be replaced; those of drained brokers and disks; those that
 * share a zone with another of their shard; and, when it was asked for, those that make brokers,
 * then their disks, carry uneven numbers. A shard has one move at a time. A broker takes
 * PLAN_LEARNERS_MAX of any size at a time, and more while all of them fit in PLAN_LEARNING_BYTES.
 * A move never leaves a shard's replicas in fewer zones or goes to a disk without room for it.
 *
 * Pure: no I/O, no clock; what it returns are proposals, which the rows judge once more. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "controller/core/election/election.h"
#include "controller/core/placement.h"

enum {
    PLAN_LEARNERS_MAX = 2, /* on their way to one broker */
    PLAN_LEARNING_BYTES = 32 << 20,
    PLAN_TEXT_BYTES = 160,
};

struct plan_broker {
    uint32_t id;
    const char *zone;     /* borrowed */
    uint32_t zone_number; /* private */
    bool alive;
    bool is_unreported;      /* no heartbeat has described its disks */
    bool takes;              /* replicas: it stays, and one of its disks takes them */
    bool leaves;             /* its replicas are to go, now */
    uint64_t dead_ms;        /* for so long; 0: it is alive */
    uint32_t replicas;       /* placed on it, those on their way included; plan_moves() counts on */
    uint32_t learners;       /* on their way to it; ditto */
    uint64_t learning_bytes; /* of those; ditto */
    struct placement_disks disks; /* ditto, their replicas and room */
};

struct plan_shard {
    uint64_t shard;
    uint64_t bytes; /* of one replica */
    bool free;      /* ACTIVE, stable, and nothing of it moves */
    struct replica_config cfg;
};

struct plan_move {
    uint64_t shard;
    struct replica_id from;
    uint32_t to, to_disk_gen;
    const char *reason; /* of static life */
};

struct plan_input {
    struct plan_broker *brokers; /* ascending by id */
    size_t broker_count;
    const struct plan_shard *shards;
    size_t shard_count;
    uint64_t replace_after_ms;
    bool rebalance;
    bool spread;                 /* look for replicas that share a zone */
    uint32_t under_way, at_once; /* moves, and how many there may be */
};

struct plan_output {
    struct plan_move *moves; /* the caller's, room for input.at_once */
    size_t count;
    uint32_t missing;                /* replicas that should move and are not on their way */
    bool even;                       /* rebalancing has nothing left to do */
    bool can_spread;                 /* some do, and another zone has a broker */
    char waits_for[PLAN_TEXT_BYTES]; /* why a missing one, or rebalancing, waits; or "" */
};

/* Adds 1 or -1 to the replicas of its broker and its disk, as far as those are in the input. */
void plan_count(const struct plan_input *in, struct replica_id replica, int change);

/* Whether the replicas on this disk have to move. It reads only the brokers of the input. */
bool plan_vacates(const struct plan_input *in, struct replica_id disk);

/* out->moves is set by the caller. */
void plan_moves(const struct plan_input *input, struct plan_output *out);

/* How many different zones these are. */
uint32_t plan_zones(const char *const *zones, uint32_t count);
