/* Blocks of objects in memory, within a limit. Objects never change, so nothing here gets out of
 * date. Any thread.
 *
 * A block that was read to its end is the first to go. One that is fetched ahead replaces only such
 * blocks and idle ones: with many readers the cache fetches less ahead, not everything twice. */
#pragma once

#include "apps/archivist/core/io.h"

/* As `get` of struct archive_io. */
struct cache_source {
    void *context;
    enum status (*get)(void *context, const char *name, uint64_t from, uint64_t size,
                       struct buf *out, struct error *error);
};

struct cache;

/* NULL: out of memory. Blocks that are being read may exceed the limit. */
struct cache *cache_new(uint64_t limit_bytes);
/* cache_fetch_ahead() returns false from now on. */
void cache_stop(struct cache *cache);
void cache_free(struct cache *cache); /* when no other thread uses it; NULL is fine */

/* As `read`, `prefetch` and `forget` of struct archive_io. A block is fetched once, however many
 * threads wait for it. */
NODISCARD enum status cache_read(struct cache *cache, const struct cache_source *source,
                                 const struct archive_block *block, uint64_t at, uint64_t size,
                                 struct buf *out, struct error *error);
void cache_prefetch(struct cache *cache, const struct archive_block *block);
void cache_forget(struct cache *cache, const char *name);

/* Waits for a block that cache_prefetch() has queued, and fetches it. False: the cache is stopped. */
bool cache_fetch_ahead(struct cache *cache, const struct cache_source *source);

uint64_t cache_bytes(struct cache *cache);
