/* How far the event time of an input has come in all of its shards. Private to lib/sql/operator.
 *
 * It depends only on the rows, their arrival times and their shards' key ranges, so a replay finds the
 * same. A shard is known by its range, and is active until it has had no row for `idle_ms`.
 *
 * - The frontier is the lowest of the active shards' latest times. It never falls.
 * - A child replaces its closed parent, in its own range, with its first row.
 * - Keys outside of all active shards are in idle or empty ones, whose rows may be on their way. These
 *   count as having come as far as the input had 2 to 3 seconds ago. After a pause of the whole input
 *   they hold the frontier for `idle_ms`.
 * - Without an active shard, it is the latest time of all. */
#pragma once

#include "lib/sql/operator/internal.h"

enum { FRONTIER_IDLE_MS = 10000, FRONTIER_SECONDS = 4 };

/* An event time, and the arrival time from which the input decides it. INT64_MIN: there is none. */
struct peak {
    int64_t time, since;
};

struct frontier {
    struct peak reached;
    int64_t next; /* the arrival time at which frontier_time() may raise it, or TIME_NEVER */
    /* Only to be read by others: */
    int64_t idle_ms;
    struct active_shard *shards; /* disjoint, in the order of their ranges */
    size_t count, capacity;
    int64_t lowest; /* of their times */
    int64_t held_until;
    int64_t second;                      /* of arrival time */
    struct peak peaks[FRONTIER_SECONDS]; /* of all shards: up to that second, the one before, … */
};

/* `start` is the latest row so far. An `idle_ms` of 0 is FRONTIER_IDLE_MS. */
void frontier_init(struct frontier *frontier, int64_t idle_ms, struct peak start);
void frontier_release(struct frontier *frontier);
void frontier_persist(struct frontier *frontier, struct archive *archive);

/* Arrival time has come to `now`. It never goes back. */
void frontier_time(struct frontier *frontier, int64_t now);
/* A row with this event time has arrived at `now`. False: out of memory. */
bool frontier_add(struct frontier *frontier, struct shard_range shard, int64_t now, int64_t time);
