/* Leaders keep copies of what they write once. */
#include "tests/support/store_fixture.h"
#include "tests/support/test.h"

enum { PAYLOAD = 10000, CACHE_BYTES = 3000000, BATCHES = 512 };

static struct shard_log *begin(struct store_fixture *f, uint64_t cache_bytes)
{
    fixture_init(f);
    f->options.journal_file_bytes = 256 * 1024;
    f->options.journal_files = 16;
    f->options.bulk_bytes = 4000;
    f->options.cache_bytes = cache_bytes;
    fixture_open(f);
    struct shard_log *log = fixture_create(f, 1);
    shard_log_set_read(log, true);
    return log;
}

/* Every fifth batch is small. The journal's next files are at hand meanwhile. */
static void fill(struct store_fixture *f, struct shard_log *log, uint32_t epoch, uint32_t batches)
{
    for (uint32_t i = 0; i < batches; i++) {
        (void)fixture_append(f, log, epoch, 2, i % 5 == 4 ? 100 : PAYLOAD + i);
        assert_int_equal(store_sync(f->store, true), STATUS_OK);
        assert_int_equal(store_poll(f->store, &f->synced), STATUS_OK);
    }
}

/* The bytes that the cache has of [from, to), each of them checked. */
static uint64_t cached(struct shard_log *log, uint64_t from, uint64_t to)
{
    static struct log_batch batch[BATCHES];
    uint64_t bytes = 0;
    while (from < to) {
        uint32_t count = shard_log_cached(log, from, to, SIZE_MAX, batch, BATCHES);
        for (uint32_t i = 0; i < count; i++) {
            struct batch_header h;
            struct log_point point;
            assert_int_equal(batch_decode(batch[i].bytes, &h), STATUS_OK);
            assert_int_equal(h.base_offset, from);
            assert_true(fixture_payload_is_good(batch[i].bytes, &h));
            from = batch_end(&h);
            assert_int_equal(shard_log_point_at(log, from, &point), STATUS_OK);
            assert_int_equal(point.crc, h.header_crc);
            bytes += batch[i].bytes.size;
        }
        from += count == 0 ? 2 : 0;
    }
    return bytes;
}

TEST(the_newest_batches_are_there_when_the_ring_has_lost_them)
{
    struct store_fixture f;
    struct shard_log *log = begin(&f, CACHE_BYTES);
    fill(&f, log, 1, 1000);
    uint64_t all = cached(log, 0, 2000);
    assert_in_range(all, CACHE_BYTES - 3 * PAYLOAD, CACHE_BYTES);
    assert_true(cached(log, 0, shard_log_tail_start(log)) > all / 2);
    assert_int_equal(cached(log, 0, 1000), 0);
    assert_int_equal(shard_log_bytes_between(log, 1602, 2000, NULL), cached(log, 1602, 2000));
    fixture_release(&f);
}

TEST(the_cache_spares_a_disk_only_while_it_writes)
{
    struct store_fixture f;
    struct shard_log *log = begin(&f, CACHE_BYTES);
    fill(&f, log, 1, 400);
    const uint64_t offset = shard_log_tail_start(log) - 20;
    shard_log_commit_hint(log, 800); /* it waits in the open block for the next batch */
    store_flush(f.store);
    assert_false(shard_log_cache_spares_disk(log, offset));
    (void)fixture_append(&f, log, 1, 2, PAYLOAD);
    store_flush(f.store);
    assert_true(shard_log_cache_spares_disk(log, offset));
    assert_false(shard_log_cache_spares_disk(log, 798)); /* every replica has its ring */
    assert_false(shard_log_cache_spares_disk(log, 0));   /* the leader would read its own disk */
    fixture_release(&f);
}

TEST(a_read_ends_at_its_limits_and_where_a_batch_is_missing)
{
    struct store_fixture f;
    struct log_batch batch[BATCHES];
    struct shard_log *log = begin(&f, CACHE_BYTES);
    fill(&f, log, 1, 100);
    shard_log_set_read(log, false);
    fill(&f, log, 1, 10);
    shard_log_set_read(log, true);
    fill(&f, log, 1, 10);
    assert_int_equal(shard_log_cached(log, 181, 240, SIZE_MAX, batch, BATCHES), 10);
    assert_int_equal(batch[0].base, 180);
    assert_int_equal(shard_log_cached(log, 180, 187, SIZE_MAX, batch, BATCHES), 3);
    assert_int_equal(shard_log_cached(log, 180, 240, 1, batch, BATCHES), 1);
    assert_int_equal(shard_log_cached(log, 180, 240, SIZE_MAX, batch, 4), 4);
    assert_int_equal(cached(log, 200, 220), 0); /* it followed */
    assert_int_equal(shard_log_cached(log, 220, 240, SIZE_MAX, batch, BATCHES), 10);
    assert_int_equal(shard_log_next_cached(log, 200), 220);
    assert_int_equal(shard_log_next_cached(log, 219), 220);
    assert_int_equal(shard_log_next_cached(log, 238), UINT64_MAX);
    fixture_release(&f);
}

TEST(what_is_cut_off_or_replaced_is_gone)
{
    struct store_fixture f;
    uint64_t lsn;
    struct shard_log *log = begin(&f, CACHE_BYTES);
    fill(&f, log, 1, 100);
    assert_int_equal(shard_log_truncate(log, 160, 1, &lsn), STATUS_OK);
    shard_log_set_read(log, false);
    fill(&f, log, 2, 30);
    assert_true(cached(log, 0, 160) > 0);
    assert_int_equal(cached(log, 160, 220), 0);
    const struct log_point start = {.end = 1000, .epoch = 3, .crc = 7};
    assert_int_equal(shard_log_install(log, &start, &lsn), STATUS_OK);
    assert_int_equal(cached(log, 0, 1000), 0);
    fixture_release(&f);
}

TEST(a_batch_that_is_larger_than_the_cache_passes_it_by)
{
    struct store_fixture f;
    struct shard_log *log = begin(&f, 2000);
    fill(&f, log, 1, 200);
    assert_in_range(cached(log, 0, 400), 1000, 2000);
    assert_int_equal(fixture_check_log(&f, log), 400);
    fixture_release(&f);
}

TEST(a_load_of_small_batches_is_left_to_the_page_cache)
{
    struct store_fixture f;
    struct shard_log *log = begin(&f, CACHE_BYTES);
    (void)fixture_append_many(&f, log, 1, 1000, 1000);
    assert_int_equal(cached(log, 0, 2000), 0);
    fixture_release(&f);
}
