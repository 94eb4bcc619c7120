/* The partition keys with the most bytes in a shard, while somebody asks for them.
 *
 * Each half minute has its own Space-Saving summary (Metwally, Agrawal and El Abbadi, 2005), which
 * keeps every key with more than 1/64 of the bytes. A reply adds up the last two. Private, pure. */
#pragma once

#include "base/arena.h"
#include "broker/stream/api/load.h"
#include "lib/kafka_batch/kafka_batch.h"
#include "proto/schema/monitor.pb-c.h"

enum {
    HOT_SHARDS_MAX = 64,
    HOT_KEYS_MAX = 32, /* in a reply */
    HOT_WINDOW_MS = 30 * 1000,
    HOT_LIFE_MS = 60 * 1000, /* after the last question */
};

struct hot_shard;

/* Zeroed at first. */
struct hot_keys {
    struct hot_shard *shards[HOT_SHARDS_MAX];
    uint32_t count;
};
void hot_keys_release(struct hot_keys *all);

/* Samples the records of a batch, about LOAD_SAMPLES_MAX of its `count`, if the shard is sampled. */
void hot_keys_note(struct hot_keys *all, uint64_t shard, struct bytes records, uint32_t count,
                   uint64_t now_ms);
/* The same for a payload with CODEC_KAFKA. Its producer chose the shard, so its records count as having
 * the shard's first hash key. */
void hot_keys_note_kafka(struct hot_keys *all, struct kafka_coder *coder, uint64_t shard,
                         const struct batch_header *h, struct bytes payload, uint64_t now_ms);

/* Starts or prolongs the sampling. The reply is in the arena, and borrows keys until the next call.
 * LIMIT: HOT_SHARDS_MAX others are sampled. NO_MEMORY. */
NODISCARD enum status hot_keys_read(struct hot_keys *all, uint64_t shard, struct hash_range range,
                                    uint64_t now_ms, struct arena *arena, Weir__HotKeys *out);
