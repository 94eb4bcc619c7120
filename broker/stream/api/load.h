/* Which hash keys the records of a shard went to lately, to find where its load halves. Only of
 * shards in on-demand mode. Private, pure. */
#pragma once

#include "broker/stream/api/api.h"

enum {
    LOAD_BUCKETS = 64,             /* equal parts of a shard's range */
    LOAD_SAMPLES_MAX = 64,         /* records of one batch that are looked at, on average */
    LOAD_THROTTLED_MS = 15 * 1000, /* a shard counts as throttling for this long afterwards */
};

uint32_t load_bucket_of(struct hash_range range, struct hash_key key);
/* The boundary between buckets that divides their `total` most evenly. False: none helps, as when
 * `top`, the weight of one key, is most of it. */
bool load_find_split(const uint64_t buckets[LOAD_BUCKETS], uint64_t total, uint64_t top,
                     struct hash_range range, struct hash_key *out);

struct loads;

/* NULL when out of memory. */
struct loads *loads_new(void);
void loads_free(struct loads *loads); /* NULL is fine */

struct load_batch {
    struct bytes records; /* checked */
    uint32_t count;
    bool is_throttled;
};

/* Samples records that were sent to the shard. Each weighs its share of the limit that it uses most,
 * bytes or records. Without memory they are not noted. */
void loads_note(struct loads *loads, uint64_t shard, struct hash_range range, uint64_t now_ms,
                const struct api_limits *capacity, struct load_batch batch);
/* Bytes that count towards the shard's read limit. Other readers gain nothing from a split. */
void loads_note_read(struct loads *loads, uint64_t shard, uint64_t bytes);

/* The load since the last call for this shard, by its counters; older notes count half from now on.
 * A shard that throttles more than one key is at least half used, and can be split even if one key
 * has most of its load.
 * False: there is nothing yet to compare with. */
bool loads_take(struct loads *loads, uint64_t shard, struct hash_range range, uint64_t now_ms,
                const struct shard_counters *counters, const struct api_limits *capacity,
                struct api_load *out);

/* After loads_take(): the next one may be much later, and then covers only the last 500 ms.
 * False: not yet, because old notes still count. */
bool loads_rest(struct loads *loads, uint64_t shard);

/* Forgets shards that were not asked for since `since_ms`. */
void loads_tidy(struct loads *loads, uint64_t since_ms);
