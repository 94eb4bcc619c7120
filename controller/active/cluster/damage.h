/* The offsets that are damaged on every replica of a shard, by the brokers' reports. A replica that
 * is away or silent may be sound, so nothing counts as lost then.
 *
 * Thread: the loop's. Only while this controller is active. */
#pragma once

#include "controller/context/context.h"

/* Sets *out to the first such range at or after out->end. False: there is none. */
bool damage_next(const struct controller *c, const struct db_shard *row, Weir__ShardRange *out);

/* How many of those offsets, from `offset` on, are not given up. */
uint64_t damage_count(const struct controller *c, const struct db_shard *row, uint64_t offset);
