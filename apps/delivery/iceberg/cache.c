#include "apps/delivery/iceberg/cache.h"

#include "base/array.h"
#include "base/hash.h"

/* A quarter of the limit is kept for small files, which save the most requests for their size. */
enum { SMALL_CACHED_BYTES = 256 * 1024, CACHED_OVERHEAD_BYTES = 256 };

struct cached_file {
    char *uri;
    struct buf body;
    enum cached_use { CACHED_UNSEEN, CACHED_SPARED, CACHED_USED } use;
};

static void keep_cached(struct iceberg_cache *cache, enum cached_use least)
{
    size_t kept = 0;
    hash_index_clear(&cache->index);
    for (size_t i = 0; i < cache->count; i++) {
        struct cached_file file = cache->files[i];
        if (file.use >= least) {
            cache->files[kept++] = file;
            hash_index_append(&cache->index, hash_name(bytes_of_string(file.uri)));
        } else {
            atomic_fetch_sub(cache->taken, file.body.size + CACHED_OVERHEAD_BYTES);
            buf_release(&file.body);
            free(file.uri);
        }
    }
    cache->count = kept;
}

void cache_begin(struct iceberg_cache *cache, uint64_t subject)
{
    for (size_t i = 0; i < cache->count; i++) {
        cache->files[i].use = CACHED_UNSEEN;
    }
    if (subject != cache->subject) {
        keep_cached(cache, CACHED_USED);
    }
    cache->subject = subject;
    cache->is_full = false;
}

void cache_end(struct iceberg_cache *cache)
{
    keep_cached(cache, cache->is_full ? CACHED_USED : CACHED_SPARED);
}

void iceberg_cache_release(struct iceberg_cache *cache)
{
    cache_begin(cache, ~cache->subject);
    free(cache->files);
    hash_index_release(&cache->index);
    *cache = (struct iceberg_cache){.taken = cache->taken, .limit = cache->limit};
}

static struct cached_file *use_cached(struct iceberg_cache *cache, const char *uri,
                                      enum cached_use use)
{
    for (struct hash_search s = {.hash = hash_name(bytes_of_string(uri))};
         hash_index_next(&cache->index, &s);) {
        struct cached_file *file = &cache->files[s.at];
        if (strcmp(file->uri, uri) == 0) {
            file->use = use > file->use ? use : file->use;
            return file;
        }
    }
    return NULL;
}

void cache_spare(struct iceberg_cache *cache, const char *uri)
{
    (void)use_cached(cache, uri, CACHED_SPARED);
}

bool cache_find(struct iceberg_cache *cache, const char *uri, struct bytes *out)
{
    const struct cached_file *file = use_cached(cache, uri, CACHED_USED);
    *out = file == NULL ? (struct bytes){0} : buf_bytes(&file->body);
    return file != NULL;
}

bool cache_admits(struct iceberg_cache *cache, uint64_t size)
{
    uint64_t limit = size <= SMALL_CACHED_BYTES ? cache->limit : cache->limit / 4 * 3;
    bool fits =
        cache->taken != NULL && atomic_load(cache->taken) + size + CACHED_OVERHEAD_BYTES <= limit;
    cache->is_full |= !fits;
    return fits;
}

void cache_put(struct iceberg_cache *cache, const char *uri, struct buf *body)
{
    if (body->size == 0 || use_cached(cache, uri, CACHED_USED) != NULL ||
        !cache_admits(cache, body->size) || !hash_index_reserve(&cache->index, cache->count + 1) ||
        !ARRAY_ROOM(cache->files, cache->count, cache->capacity)) {
        return;
    }
    char *name = strdup(uri);
    uint8_t *tight = name == NULL ? NULL : realloc(body->data, body->size);
    if (tight == NULL) {
        free(name);
        return;
    }
    atomic_fetch_add(cache->taken, body->size + CACHED_OVERHEAD_BYTES);
    hash_index_append(&cache->index, hash_name(bytes_of_string(uri)));
    cache->files[cache->count++] =
        (struct cached_file){name, {tight, body->size, body->size}, CACHED_USED};
    *body = (struct buf){0};
}
