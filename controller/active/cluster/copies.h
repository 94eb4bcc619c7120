/* The state of every replica as the active controller knows it: from the rows, the brokers' sessions
 * and heartbeats, and the faults that they report. A running replica that is not reported counts as
 * current, which never permits a forced recovery.
 *
 * Thread: the loop's. Only while this controller is active. */
#pragma once

#include "controller/context/context.h"
#include "lib/risk/risk.h"
#include "proto/schema/risk.pb-c.h"

/* Fills *out in the order of row->cfg. While a replica joins, an election needs a majority of the
 * previous configuration too (R15), so the level may be worse than these copies alone suggest.
 * BUSY, with no verdict: a broker of the shard is awaited (liveness.h). */
NODISCARD enum status copies_assess(const struct controller *c, const struct db_shard *row,
                                    struct copies *out, struct risk *out_risk, struct error *error);

/* The broker from whose running replica a forced recovery would lose the least. 0: none runs, or
 * not all have reported where their logs end. */
uint32_t copies_best_survivor(const struct controller *c, const struct db_shard *row,
                              const struct copies *copies);

/* The replica's first unrepaired range that ends after `offset`, or NULL. Borrowed for this turn. */
const Weir__ShardRange *copies_next_damage(const struct controller *c, struct db_replica replica,
                                           uint64_t shard, uint64_t offset);

/* Whether a replica is no help with the damage that the others report: it is lost or given up, or
 * it is behind, and they have asked it in vain. */
bool copies_cannot_repair(const struct controller *c, const struct db_shard *row,
                          struct db_replica voter);

/* Links between running brokers that do not open, at most `capacity`. Borrowed for this turn. */
size_t copies_broken_links(const struct controller *c, Weir__BrokenLink **out, size_t capacity);
/* Whether most other running brokers cannot connect to it. */
bool copies_broker_is_unreachable(const struct controller *c, uint32_t broker);
/* Its limit on open files if it has reached that, else 0. */
uint64_t copies_exhausted_descriptors(const struct controller *c, uint32_t broker);
