/* Shards that can take no records now. */
#pragma once

#include "controller/context/context.h"

/* Of these, how many have no replica that is there and reaches so many others that it could lead a
 * majority. One with an awaited broker (liveness.h) does not count. For the active controller: only it
 * hears from the brokers. */
uint32_t lost_shards(const struct controller *c, const struct db_shard *const *shard, size_t count);
