#include "apps/archivist/server/cache.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/list.h"
#include "lib/archive/local.h"

enum { IDLE_MS = 5000 };

enum entry_state { ENTRY_QUEUED, ENTRY_LOADING, ENTRY_READY, ENTRY_GONE };

struct entry {
    struct idmap_node by_key;
    struct list node; /* on one of the cache's lists, unless it has users */
    struct archive_block block;
    enum entry_state state;
    uint32_t users;
    uint64_t used_ms;
    struct buf data;
};

struct cache {
    pthread_mutex_t lock;
    pthread_cond_t loaded, has_queued;
    struct idmap entries;
    struct list queued, unread, read; /* each with the oldest first */
    uint64_t bytes, limit;
    bool is_stopped;
};

static uint64_t key_of(const struct archive_block *block)
{
    return idmap_mix(archive_worker_hash(block->name) + block->from) + block->size;
}

static uint64_t cost_of(const struct archive_block *block)
{
    return block->size + sizeof(struct entry);
}

static struct entry *oldest(const struct list *list)
{
    return list_empty(list) ? NULL : CONTAINER_OF(list->next, struct entry, node);
}

/* Its last user frees it. */
static void discard(struct cache *cache, struct entry *entry)
{
    if (entry->state != ENTRY_GONE) {
        idmap_remove(&cache->entries, &entry->by_key);
        list_remove(&entry->node);
        cache->bytes -= cost_of(&entry->block);
        entry->state = ENTRY_GONE;
    }
    if (entry->users == 0) {
        buf_release(&entry->data);
        free(entry);
    }
}

/* False: there is no room without a block that was used after `idle_ms`. */
static bool make_room(struct cache *cache, uint64_t bytes, uint64_t idle_ms)
{
    while (cache->bytes + bytes > cache->limit) {
        struct entry *entry = oldest(&cache->read);
        entry = entry != NULL ? entry : oldest(&cache->unread);
        if (entry == NULL || (list_empty(&cache->read) && entry->used_ms > idle_ms)) {
            return false;
        }
        discard(cache, entry);
    }
    return true;
}

static struct entry *find(struct cache *cache, const struct archive_block *block)
{
    struct idmap_node *node = idmap_find(&cache->entries, key_of(block));
    struct entry *entry = node == NULL ? NULL : CONTAINER_OF(node, struct entry, by_key);
    if (entry != NULL && (entry->block.from != block->from || entry->block.size != block->size ||
                          strcmp(entry->block.name, block->name) != 0)) {
        discard(cache, entry);
        return NULL;
    }
    return entry;
}

/* NULL: out of memory. */
static struct entry *add(struct cache *cache, const struct archive_block *block)
{
    struct entry *entry = malloc(sizeof(*entry));
    if (entry == NULL) {
        return NULL;
    }
    *entry = (struct entry){.by_key.key = key_of(block), .block = *block, .state = ENTRY_QUEUED};
    list_init(&entry->node);
    if (!idmap_add(&cache->entries, &entry->by_key)) {
        free(entry);
        return NULL;
    }
    cache->bytes += cost_of(block);
    return entry;
}

static void hold(struct entry *entry)
{
    entry->users++;
    list_remove(&entry->node);
}

static void release(struct cache *cache, struct entry *entry, bool is_read)
{
    CHECK(entry->users > 0);
    entry->users--;
    entry->used_ms = clock_steady_ms();
    if (entry->state == ENTRY_GONE) {
        discard(cache, entry);
    } else if (entry->users == 0) {
        list_push(is_read ? &cache->read : &cache->unread, &entry->node);
    }
}

/* With the lock, which it gives up meanwhile. */
static enum status load(struct cache *cache, const struct cache_source *source, struct entry *entry,
                        struct error *error)
{
    const struct archive_block *block = &entry->block;
    entry->state = ENTRY_LOADING;
    (void)pthread_mutex_unlock(&cache->lock);
    enum status status =
        source->get(source->context, block->name, block->from, block->size, &entry->data, error);
    if (status == STATUS_OK && entry->data.size != block->size) {
        status = error_set(error, STATUS_CORRUPT, "the object %s is too short", block->name);
    }
    (void)pthread_mutex_lock(&cache->lock);
    if (status != STATUS_OK) {
        discard(cache, entry);
    } else if (entry->state == ENTRY_LOADING) {
        entry->state = ENTRY_READY;
    }
    (void)pthread_cond_broadcast(&cache->loaded);
    return status;
}

/* On OK the entry has its data. It is held in any case, unless it is NULL. */
static enum status obtain(struct cache *cache, const struct cache_source *source,
                          const struct archive_block *block, struct entry **out,
                          struct error *error)
{
    struct entry *entry;
    while ((entry = find(cache, block)) != NULL && entry->state == ENTRY_LOADING) {
        (void)pthread_cond_wait(&cache->loaded, &cache->lock);
    }
    if (entry == NULL) {
        (void)make_room(cache, cost_of(block), UINT64_MAX);
        entry = add(cache, block);
    }
    *out = entry;
    if (entry == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    hold(entry);
    return entry->state == ENTRY_READY ? STATUS_OK : load(cache, source, entry, error);
}

enum status cache_read(struct cache *cache, const struct cache_source *source,
                       const struct archive_block *block, uint64_t at, uint64_t size,
                       struct buf *out, struct error *error)
{
    CHECK(at <= block->size && size <= block->size - at);
    struct entry *entry = NULL;
    (void)pthread_mutex_lock(&cache->lock);
    enum status status = obtain(cache, source, block, &entry, error);
    (void)pthread_mutex_unlock(&cache->lock);
    if (status == STATUS_OK && buf_append(out, entry->data.data + at, size) != STATUS_OK) {
        status = error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    if (entry != NULL) {
        (void)pthread_mutex_lock(&cache->lock);
        release(cache, entry, at + size == block->size);
        (void)pthread_mutex_unlock(&cache->lock);
    }
    return status;
}

void cache_prefetch(struct cache *cache, const struct archive_block *block)
{
    uint64_t now_ms = clock_steady_ms();
    (void)pthread_mutex_lock(&cache->lock);
    struct entry *entry = find(cache, block) == NULL && make_room(cache, cost_of(block),
                                                                  now_ms - min_u64(now_ms, IDLE_MS))
                              ? add(cache, block)
                              : NULL;
    if (entry != NULL) {
        list_push(&cache->queued, &entry->node);
        (void)pthread_cond_signal(&cache->has_queued);
    }
    (void)pthread_mutex_unlock(&cache->lock);
}

bool cache_fetch_ahead(struct cache *cache, const struct cache_source *source)
{
    struct error why;
    (void)pthread_mutex_lock(&cache->lock);
    while (!cache->is_stopped && list_empty(&cache->queued)) {
        (void)pthread_cond_wait(&cache->has_queued, &cache->lock);
    }
    struct entry *entry = cache->is_stopped ? NULL : oldest(&cache->queued);
    bool goes_on = entry != NULL;
    if (goes_on) {
        hold(entry);
        status_ignore(load(cache, source, entry, &why), "whoever reads it meets the same error");
        release(cache, entry, false);
    }
    (void)pthread_mutex_unlock(&cache->lock);
    return goes_on;
}

/* `name` NULL: of all objects. */
static void discard_all(struct cache *cache, const char *name)
{
    IDMAP_FOR_EACH (node, &cache->entries) {
        struct entry *entry = CONTAINER_OF(node, struct entry, by_key);
        if (name == NULL || strcmp(entry->block.name, name) == 0) {
            discard(cache, entry);
        }
    }
}

void cache_forget(struct cache *cache, const char *name)
{
    (void)pthread_mutex_lock(&cache->lock);
    discard_all(cache, name);
    (void)pthread_mutex_unlock(&cache->lock);
}

uint64_t cache_bytes(struct cache *cache)
{
    (void)pthread_mutex_lock(&cache->lock);
    uint64_t bytes = cache->bytes;
    (void)pthread_mutex_unlock(&cache->lock);
    return bytes;
}

struct cache *cache_new(uint64_t limit_bytes)
{
    struct cache *cache = calloc(1, sizeof(*cache));
    if (cache != NULL) {
        cache->limit = limit_bytes;
        (void)pthread_mutex_init(&cache->lock, NULL);
        (void)pthread_cond_init(&cache->loaded, NULL);
        (void)pthread_cond_init(&cache->has_queued, NULL);
        list_init(&cache->queued);
        list_init(&cache->unread);
        list_init(&cache->read);
    }
    return cache;
}

void cache_stop(struct cache *cache)
{
    (void)pthread_mutex_lock(&cache->lock);
    cache->is_stopped = true;
    (void)pthread_cond_broadcast(&cache->has_queued);
    (void)pthread_mutex_unlock(&cache->lock);
}

void cache_free(struct cache *cache)
{
    if (cache != NULL) {
        discard_all(cache, NULL);
        (void)pthread_cond_destroy(&cache->has_queued);
        (void)pthread_cond_destroy(&cache->loaded);
        (void)pthread_mutex_destroy(&cache->lock);
        free(cache);
    }
}
