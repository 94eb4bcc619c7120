/* A shard's state lies in a dozen allocations. When a call spreads its records over hundreds of shards,
 * each batch finds none of them in the processor's cache, and waits for one after another. These
 * functions fetch them side by side, also for several shards. They change nothing. */
#pragma once

#include "broker/stream/shard/shard.h"

enum { SHARDS_PREFETCH_MAX = 8 }; /* more would push each other out of the cache */

enum shard_use {
    SHARD_STEPS,   /* an answer or a sync */
    SHARD_APPENDS, /* a batch */
};

/* For at most SHARDS_PREFETCH_MAX shards, among which may be NULL. */
void shards_prefetch(struct shard *const *shards, size_t count, enum shard_use use);
/* At a leader, which also looks for the batch's token. `batch` may be any bytes. */
void shard_prefetch_put(struct shard *shard, struct bytes batch);
