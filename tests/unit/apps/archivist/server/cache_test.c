#include "apps/archivist/server/cache.h"

#include "tests/support/test.h"

enum { BLOCK_BYTES = 10000, ROOM_FOR_THREE = 3 * BLOCK_BYTES + 2000 };

static struct store {
    unsigned gets;
    uint64_t short_by;
    enum status status;
} store;

/* Each byte of an object is the first letter of its name. */
static enum status get(void *context, const char *name, uint64_t from, uint64_t size,
                       struct buf *out, struct error *error)
{
    (void)context, (void)from, (void)error;
    store.gets++;
    assert_int_equal(buf_reserve(out, size), STATUS_OK);
    memset(out->data, name[0], size);
    out->size = size - store.short_by;
    return store.status;
}

static const struct cache_source source = {.get = get};

static struct archive_block block_of(char name)
{
    return (struct archive_block){.name = {name}, .size = BLOCK_BYTES};
}

static enum status read_byte(struct cache *cache, char name, uint64_t at)
{
    const struct archive_block block = block_of(name);
    struct buf out = {0};
    struct error error;
    enum status status = cache_read(cache, &source, &block, at, 1, &out, &error);
    assert_int_equal(out.size, status == STATUS_OK);
    assert_true(out.size == 0 || out.data[0] == (uint8_t)name);
    buf_release(&out);
    return status;
}

/* Reads a byte of each; returns the number of requests. */
static unsigned gets_for(struct cache *cache, const char *names, uint64_t at)
{
    store = (struct store){0};
    for (; *names != '\0'; names++) {
        assert_int_equal(read_byte(cache, *names, at), STATUS_OK);
        assert_true(cache_bytes(cache) <= ROOM_FOR_THREE);
    }
    return store.gets;
}

TEST(a_block_that_was_read_to_its_end_goes_first)
{
    struct cache *cache = cache_new(ROOM_FOR_THREE);
    assert_int_equal(gets_for(cache, "abcabc", 0), 3);
    assert_int_equal(gets_for(cache, "b", BLOCK_BYTES - 1), 0);
    assert_int_equal(gets_for(cache, "dac", 0), 1);
    assert_int_equal(gets_for(cache, "b", 0), 1);
    cache_free(cache);
}

TEST(a_block_that_is_fetched_ahead_replaces_none_that_is_being_read)
{
    struct cache *cache = cache_new(ROOM_FOR_THREE);
    const struct archive_block c = block_of('c'), d = block_of('d');
    assert_int_equal(gets_for(cache, "ab", 0), 2);
    cache_prefetch(cache, &c);
    cache_prefetch(cache, &d);
    assert_true(cache_fetch_ahead(cache, &source));
    assert_int_equal(gets_for(cache, "abc", 0), 0);
    cache_stop(cache);
    assert_false(cache_fetch_ahead(cache, &source));
    cache_free(cache);
}

TEST(failures_and_damaged_objects_are_not_kept)
{
    struct cache *cache = cache_new(ROOM_FOR_THREE);
    store = (struct store){.status = STATUS_UNAVAILABLE};
    assert_int_equal(read_byte(cache, 'a', 0), STATUS_UNAVAILABLE);
    store = (struct store){.short_by = 1};
    assert_int_equal(read_byte(cache, 'a', 0), STATUS_CORRUPT);
    assert_int_equal(cache_bytes(cache), 0);
    assert_int_equal(gets_for(cache, "ab", 0), 2);
    cache_forget(cache, "a");
    assert_int_equal(gets_for(cache, "ab", 0), 1);
    cache_free(cache);
}
