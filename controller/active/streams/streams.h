/* The life of streams: changes that settle, shards that are closed and expire, on-demand scaling.
 *
 * Thread: the loop's. */
#pragma once

#include "base/arena.h"
#include "controller/context/calls.h"

/* The equal shards for a warm throughput, up to scaling-shards-max. `limits`: the stream's, or NULL. */
uint32_t scaling_warm_shards(const struct controller *c, const Weir__StreamLimits *limits,
                             uint32_t mibps);

/* In a round of health: shards that were closed after the restored backup. */
void flows_sample_seals(struct controller *c);
