/* Leaders' copies of batches that are written once. These never pass the page cache, so a reader that
 * has fallen out of the tail ring would wait for the disk. The oldest copy is overwritten first.
 *
 * The small batches between them are copied as well: a read ends where a batch is missing. */
#include <string.h>
#include <sys/mman.h>

#include "base/array.h"
#include "base/minmax.h"
#include "broker/storage/log/private.h"

enum { POPULATE_BYTES = 2 * 1024 * 1024, POPULATE_AHEAD_BYTES = 4 * POPULATE_BYTES };

/* Positions below are overwritten. */
static uint64_t cache_low(const struct store *store)
{
    uint64_t size = store->options.cache_bytes;
    return store->cache.next > size ? store->cache.next - size : 0;
}

static uint8_t *cache_at(const struct store *store, uint64_t position)
{
    return store->cache.memory + position % store->options.cache_bytes;
}

static bool cache_has_memory(struct store *store)
{
    if (store->cache.memory == NULL) {
        void *memory = mmap(NULL, store->options.cache_bytes, PROT_READ | PROT_WRITE,
                            MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        if (memory == MAP_FAILED) {
            return false;
        }
        (void)madvise(memory, store->options.cache_bytes, MADV_HUGEPAGE); /* or small pages */
        store->cache.memory = memory;
    }
    return true;
}

static void populate(struct task *task)
{
    const struct cache *cache = CONTAINER_OF(task, struct cache, populate);
    /* If it fails, the first copy into each page does it. */
    (void)madvise(cache->memory + cache->populated, POPULATE_BYTES, MADV_POPULATE_WRITE);
}

static void on_populated(struct task *task)
{
    struct cache *cache = CONTAINER_OF(task, struct cache, populate);
    cache->populated += POPULATE_BYTES;
    cache->is_populating = false;
}

/* A new page costs more than decrypting what fills it, so another thread gets them in advance. */
static void populate_ahead(struct store *store)
{
    struct cache *cache = &store->cache;
    if (cache->is_populating) {
        return;
    }
    cache->populated =
        max_u64(cache->populated, (cache->next / POPULATE_BYTES + 1) * POPULATE_BYTES);
    if (cache->populated + POPULATE_BYTES <=
        min_u64(cache->next + POPULATE_AHEAD_BYTES, store->options.cache_bytes)) {
        cache->is_populating = true;
        cache->populate = (struct task){.run = populate, .done = on_populated};
        disk_worker_submit(&store->reader, &cache->populate);
    }
}

void log_cache_put(struct shard_log *log, struct tail_entry entry, const uint8_t *bytes)
{
    struct store *store = log->store;
    uint64_t size = store->options.cache_bytes;
    if (entry.bytes > size || !cache_has_memory(store) ||
        tail_reserve(&log->cached, cache_low(store)) != STATUS_OK) {
        return;
    }
    uint64_t rest = size - store->cache.next % size;
    entry.position = store->cache.next + (rest < entry.bytes ? rest : 0); /* in one piece */
    store->cache.next = entry.position + entry.bytes;
    memcpy(cache_at(store, entry.position), bytes, entry.bytes);
    tail_push(&log->cached, &entry);
    populate_ahead(store);
}

uint32_t shard_log_cached(struct shard_log *log, uint64_t offset, uint64_t end, size_t max_bytes,
                          struct log_batch *out, uint32_t capacity)
{
    tail_prune(&log->cached, cache_low(log->store));
    uint32_t count = tail_take(&log->cached, offset, end, max_bytes, out, capacity);
    for (uint32_t i = 0; i < count; i++) {
        out[i].bytes.data = cache_at(log->store, out[i].position);
    }
    return count;
}

uint64_t shard_log_next_cached(struct shard_log *log, uint64_t offset)
{
    struct tail *cached = &log->cached;
    tail_prune(cached, cache_low(log->store));
    ARRAY_SEARCH(uint32_t, index, cached->ring.count, tail_at(cached, index)->base <= offset);
    return index < cached->ring.count ? tail_at(cached, index)->base : UINT64_MAX;
}

static const uint8_t *cached_bytes_at(const struct store *store, uint64_t position)
{
    return cache_at(store, position);
}

bool log_cache_find_ordinal(struct shard_log *log, uint64_t ordinal, uint64_t *out_offset)
{
    tail_prune(&log->cached, cache_low(log->store));
    return tail_find_ordinal(log->store, &log->cached, cached_bytes_at, ordinal, out_offset);
}

bool shard_log_cache_spares_disk(struct shard_log *log, uint64_t offset)
{
    tail_prune(&log->cached, cache_low(log->store));
    return journal_is_writing(log->store->journal) && offset < shard_log_tail_start(log) &&
           tail_find(&log->cached, offset) != UINT32_MAX;
}

void log_cache_release(struct store *store)
{
    if (store->cache.memory != NULL) {
        (void)munmap(store->cache.memory, store->options.cache_bytes);
    }
}
