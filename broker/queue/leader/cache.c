#include "broker/queue/leader/cache.h"

#include <stdlib.h>

enum { BUCKETS_MIN = 1024 };

struct cache_slot {
    struct cache_slot *next; /* in its bucket */
    struct cache_batch *batch;
    uint32_t at; /* where its record begins */
};

/* The records follow the slots. */
struct cache_batch {
    struct list used, of_log;
    const struct cache_log *log;
    uint64_t base, end, append_ms, used_ms;
    uint32_t slot_count, size; /* size 0: a control batch */
    uint32_t key_id;
    bool is_removed;
    struct cache_slot slots[];
};

static size_t bytes_for(uint32_t slot_count, size_t size)
{
    return sizeof(struct cache_batch) + slot_count * sizeof(struct cache_slot) + size;
}

static uint8_t *records_of(struct cache_batch *batch)
{
    return (uint8_t *)&batch->slots[batch->slot_count];
}

/* Runs of 64 offsets have neighbouring buckets, since records are mostly used in order. */
static struct cache_slot **bucket_of(const struct cache_log *log, uint64_t offset)
{
    uint64_t run = ((offset >> 6) + log->salt) * UINT64_C(0x9e3779b97f4a7c15) >> 32;
    return &log->cache->buckets[(run + offset) & (log->cache->bucket_count - 1)];
}

static void link_slots(struct cache_batch *batch)
{
    for (uint32_t i = 0; i < batch->slot_count; i++) {
        struct cache_slot **bucket = bucket_of(batch->log, batch->base + i);
        batch->slots[i].next = *bucket;
        *bucket = &batch->slots[i];
    }
}

static void remove_batch(struct cache *cache, struct cache_batch *batch)
{
    for (uint32_t i = 0; i < batch->slot_count; i++) {
        struct cache_slot **link = bucket_of(batch->log, batch->base + i);
        while (*link != &batch->slots[i]) {
            link = &(*link)->next;
        }
        *link = batch->slots[i].next;
    }
    cache->slot_count -= batch->slot_count;
    cache->bytes -= bytes_for(batch->slot_count, batch->size);
    list_remove(&batch->used);
    list_remove(&batch->of_log);
    free(batch);
}

NODISCARD static enum status reserve_buckets(struct cache *cache, size_t slots)
{
    if (slots <= cache->bucket_count) {
        return STATUS_OK;
    }
    size_t count = BUCKETS_MIN;
    while (count < slots) {
        count *= 2;
    }
    struct cache_slot **buckets = calloc(count, sizeof(struct cache_slot *));
    if (buckets == NULL) {
        return STATUS_NO_MEMORY;
    }
    free(cache->buckets);
    cache->buckets = buckets;
    cache->bucket_count = count;
    LIST_FOR_EACH (node, &cache->by_use) {
        link_slots(CONTAINER_OF(node, struct cache_batch, used));
    }
    return STATUS_OK;
}

void cache_init(struct cache *cache)
{
    *cache = (struct cache){0};
    list_init(&cache->by_use);
}

void cache_release(struct cache *cache)
{
    CHECK(cache->slot_count == 0);
    free(cache->buckets);
    cache->buckets = NULL;
    cache->bucket_count = 0;
}

void cache_evict(struct cache *cache, size_t bytes, uint64_t now_ms, uint64_t idle_ms)
{
    cache->now_ms = now_ms;
    LIST_FOR_EACH_SAFE (node, &cache->by_use) {
        struct cache_batch *batch = CONTAINER_OF(node, struct cache_batch, used);
        if (cache->bytes <= bytes && batch->used_ms + idle_ms > now_ms) {
            return;
        }
        remove_batch(cache, batch);
    }
    cache_release(cache);
}

void cache_log_init(struct cache_log *log, struct cache *cache)
{
    *log = (struct cache_log){.cache = cache, .salt = cache->logs++ * UINT64_C(0xff51afd7ed558ccd)};
    list_init(&log->batches);
}

void cache_log_clear(struct cache_log *log)
{
    LIST_FOR_EACH_SAFE (node, &log->batches) {
        remove_batch(log->cache, CONTAINER_OF(node, struct cache_batch, of_log));
    }
}

static struct cache_slot *find_slot(const struct cache_log *log, uint64_t offset)
{
    struct cache_slot *slot = log->cache->bucket_count == 0 ? NULL : *bucket_of(log, offset);
    while (slot != NULL && (slot->batch->log != log ||
                            slot->batch->base + (uint64_t)(slot - slot->batch->slots) != offset)) {
        slot = slot->next;
    }
    return slot;
}

static bool index_records(struct cache_batch *batch, struct bytes records)
{
    struct bytes rest = records;
    for (uint32_t i = 0; i < batch->slot_count; i++) {
        struct record record;
        batch->slots[i] =
            (struct cache_slot){.batch = batch, .at = (uint32_t)(records.size - rest.size)};
        if (record_next(&rest, &record) != STATUS_OK) {
            return false;
        }
    }
    memcpy(records_of(batch), records.data, records.size);
    return rest.size == 0;
}

enum status cache_add(struct cache_log *log, const struct batch_header *h, struct bytes records)
{
    if (cache_has(log, h->base_offset)) {
        return STATUS_OK;
    }
    struct cache *cache = log->cache;
    bool is_control = (h->flags & BATCH_CONTROL) != 0;
    uint32_t slot_count = is_control ? 1 : h->count;
    uint32_t size = is_control ? 0 : (uint32_t)records.size;
    enum status status = reserve_buckets(cache, cache->slot_count + slot_count);
    struct cache_batch *batch = status == STATUS_OK ? malloc(bytes_for(slot_count, size)) : NULL;
    if (batch == NULL) {
        return STATUS_NO_MEMORY;
    }
    *batch = (struct cache_batch){.log = log,
                                  .base = h->base_offset,
                                  .end = batch_end(h),
                                  .append_ms = h->append_ms,
                                  .key_id = h->key_id,
                                  .is_removed = is_control && h->control_type == BATCH_GAP,
                                  .used_ms = cache->now_ms,
                                  .slot_count = slot_count,
                                  .size = size};
    if (is_control) {
        batch->slots[0] = (struct cache_slot){.batch = batch};
    } else if (!index_records(batch, records)) {
        free(batch);
        return STATUS_CORRUPT;
    }
    link_slots(batch);
    list_push(&cache->by_use, &batch->used);
    list_push(&log->batches, &batch->of_log);
    cache->slot_count += slot_count;
    cache->bytes += bytes_for(slot_count, size);
    return STATUS_OK;
}

bool cache_has(const struct cache_log *log, uint64_t offset)
{
    return find_slot(log, offset) != NULL;
}

bool cache_find(struct cache_log *log, uint64_t offset, struct cached_record *out)
{
    const struct cache_slot *slot = find_slot(log, offset);
    if (slot == NULL) {
        return false;
    }
    struct cache_batch *batch = slot->batch;
    batch->used_ms = log->cache->now_ms;
    list_remove(&batch->used);
    list_push(&log->cache->by_use, &batch->used);
    *out = (struct cached_record){.append_ms = batch->append_ms,
                                  .batch_end = batch->end,
                                  .key_id = batch->key_id,
                                  .is_removed = batch->is_removed,
                                  .is_control = batch->size == 0};
    if (!out->is_control) {
        struct bytes rest = bytes_of(records_of(batch) + slot->at, batch->size - slot->at);
        status_ignore(record_next(&rest, &out->record), "cache_add() has read it");
    }
    return true;
}
