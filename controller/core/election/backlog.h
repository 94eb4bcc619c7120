/* Proposals that wait for room in the controllers' log, so that other commands do not queue behind
 * the elections of a whole zone. They leave in the order of their shards: neighbours share pages of
 * the database. Any order is safe, because each applies only if it fits its row. Pure, one thread. */
#pragma once

#include "base/heap.h"
#include "controller/core/election/election.h"

/* A zeroed struct is empty. */
struct election_backlog {
    struct heap by_shard;
};

/* Takes all proposals out of `effects`, and puts back the first `most` of those that wait. Without
 * memory some are lost, as any effect may be. */
void election_backlog_exchange(struct election_backlog *backlog, struct election_effects *effects,
                               size_t most);
void election_backlog_release(struct election_backlog *backlog); /* leaves it empty */
