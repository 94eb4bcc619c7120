/* What commits have read from the files of a keyed table, by their URIs. Files never change, so nothing
 * in it can be outdated, and what does not fit is simply read again. One thread at a time. */
#pragma once

#include <stdatomic.h>

#include "base/bytes.h"
#include "base/hash_index.h"

/* Set the first two in a zeroed struct; without them it keeps nothing. */
struct iceberg_cache {
    atomic_ullong *taken; /* bytes, by all caches that share the limit */
    uint64_t limit;

    uint64_t subject; /* a hash of the table and its key */
    struct cached_file *files;
    size_t count, capacity;
    struct hash_index index;
    bool is_full; /* since cache_begin() */
};
void iceberg_cache_release(struct iceberg_cache *cache); /* leaves it empty */

/* The rest is for iceberg_list_upsert(). */

/* Before a commit. Another subject empties it. */
void cache_begin(struct iceberg_cache *cache, uint64_t subject);
/* The table still has the file. */
void cache_spare(struct iceberg_cache *cache, const char *uri);
/* *out is valid until cache_end(). False: it is not there. */
NODISCARD bool cache_find(struct iceberg_cache *cache, const char *uri, struct bytes *out);
/* Whether cache_put() would now keep so many bytes. */
bool cache_admits(struct iceberg_cache *cache, uint64_t size);
/* Takes the buffer's contents if there is room. */
void cache_put(struct iceberg_cache *cache, const char *uri, struct buf *body);
/* Drops the files that were not spared, found or put. If it was full, sparing is not enough. */
void cache_end(struct iceberg_cache *cache);
