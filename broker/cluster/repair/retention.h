/* What may be dropped: retention by cluster time, guarded (docs/internals/moves.md). Nothing is
 * ever deleted on one clock's word, and not much faster than it was written unless an operator has
 * lowered retention. Of an archived stream, what the archive has goes after the local time
 * (docs/internals/archive.md, A7 and A8). */
#pragma once

#include "broker/cluster/peers/peers.h"
#include "broker/stream/shard/shard.h"
#include "proto/route/route.h"

enum {
    RETENTION_EVERY_MS = 5000,
    RETENTION_CLOCKS_APART_MS = 2000, /* clocks of two brokers that confirm each other */
    /* A shard loses so many full segments, or else segments so many times as fast as it took them. */
    RETENTION_SEGMENTS_PER_MINUTE = 2,
    RETENTION_SPEED = 4,
    /* A shard's last segment ends once so much of it is deleted, or all of it. */
    RETENTION_DELETED_BYTES = 1024 * 1024,
};

/* Whether at least two brokers of the shard's replicas, this one included, agree about the time. */
bool retention_clock_is_confirmed(const struct shard *shard, const struct peers *peers,
                                  uint64_t wall_ms);

/* Proposes a higher log start, where one is due, to the shards that this broker leads: to those that
 * have changed, and to idle ones in turn. True: a step towards one is under way, call again in a
 * second. */
bool retention_run(struct shards *shards, const struct route *route, const struct peers *peers,
                   uint64_t now_ms, uint64_t wall_ms);
