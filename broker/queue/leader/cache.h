/* Decrypted and decompressed batches, of ledgers and of the streams that queues are over. A record
 * is found by its offset in constant time; the batches that were used least recently go first.
 *
 * Nothing is evicted except in cache_evict(), so what was found stays valid until then. Pure; one
 * home thread. */
#pragma once

#include "base/list.h"
#include "proto/wire/batch.h"

struct cache_slot;

struct cache {
    struct cache_slot **buckets;
    size_t bucket_count, slot_count;
    size_t bytes;
    struct list by_use; /* cache_batch.used, the least recent first */
    uint64_t now_ms;    /* of the last cache_evict() */
    uint64_t logs;      /* made so far */
};

/* The batches of one shard, as one reader has seen them. */
struct cache_log {
    struct cache *cache;
    struct list batches;
    uint64_t salt;
};

struct cached_record {
    struct record record;
    uint64_t append_ms;
    uint64_t batch_end;
    uint32_t key_id;
    bool is_control; /* there is no record from here to `batch_end` */
    bool is_removed; /* because of compaction, which is no loss */
};

void cache_init(struct cache *cache);
/* All of its logs must have been cleared. */
void cache_release(struct cache *cache);
/* Evicts until `bytes` are left, and whatever has not been used for `idle_ms`. */
void cache_evict(struct cache *cache, size_t bytes, uint64_t now_ms, uint64_t idle_ms);

void cache_log_init(struct cache_log *log, struct cache *cache);
void cache_log_clear(struct cache_log *log);

/* Copies a batch, unless it is there. Of `h` it reads base_offset, count, flags, key_id and
 * append_ms. A control batch is found by its base_offset only. CORRUPT: `records` are not h->count records.
 * NO_MEMORY. */
NODISCARD enum status cache_add(struct cache_log *log, const struct batch_header *h,
                                struct bytes records);
bool cache_has(const struct cache_log *log, uint64_t offset);
/* False: it is not there. */
bool cache_find(struct cache_log *log, uint64_t offset, struct cached_record *out);
