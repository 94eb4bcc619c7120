#include <malloc.h>
#include <stdlib.h>

#include "base/rng.h"
#include "broker/stream/shard/token_table.h"
#include "tests/support/test.h"

static struct batch_header batch(uint64_t token, uint64_t base, uint32_t count, uint64_t ms)
{
    struct batch_header h = {.base_offset = base, .count = count, .append_ms = ms};
    /* As an HMAC spreads them. */
    put_u64(h.dedup_token, token * UINT64_C(0x9e3779b97f4a7c15) + 1);
    put_u64(h.dedup_token + 8, token);
    return h;
}

static void add(struct token_table *t, uint64_t token, uint64_t base, uint32_t count, uint64_t ms)
{
    struct batch_header h = batch(token, base, count, ms);
    assert_int_equal(token_table_add(t, &h), STATUS_OK);
    token_table_index(t);
}

/* Its offset, or -1. */
static int64_t offset_of(const struct token_table *t, uint64_t token, uint32_t count)
{
    struct batch_header h = batch(token, 0, count, 0);
    const struct token_batch e = token_table_find(t, &h);
    return e.count == 0 ? -1 : (int64_t)e.base;
}

TEST(a_batch_is_found_by_its_token_and_count)
{
    struct token_table t = {0};
    assert_int_equal(offset_of(&t, 1, 3), -1);
    add(&t, 1, 10, 3, 1000);
    add(&t, 2, 13, 1, 1000);
    assert_int_equal(offset_of(&t, 1, 3), 10);
    assert_int_equal(offset_of(&t, 2, 1), 13);
    assert_int_equal(offset_of(&t, 1, 2), -1); /* other records under that token */
    assert_int_equal(offset_of(&t, 3, 1), -1);
    token_table_clear(&t);
}

/* A batch of the call `id` of one record at `base`, by its attempt `number`, signed at `signed_s`. */
static struct batch_header attempt(uint8_t id, uint64_t base, uint32_t number, uint64_t signed_s)
{
    struct batch_header h = {.base_offset = base, .count = 1, .append_ms = 1000};
    const uint8_t call[CALL_TOKEN_CALL_BYTES] = {id}, signature[] = {id, (uint8_t)base, 7};
    const struct call_attempt a = {.number = number, .signed_s = signed_s, .signature = signature};
    call_token_make(call, &a, h.dedup_token);
    return h;
}

static bool is_known(const struct token_table *t, struct batch_header h, uint64_t base)
{
    const struct token_batch e = token_table_find(t, &h);
    return e.count > 0 && e.base == base;
}

TEST(two_calls_of_one_id_are_both_new_and_later_attempts_are_not_dropped)
{
    struct token_table t = {0};
    struct batch_header first = attempt(1, 10, 1, 500), second = attempt(1, 11, 1, 501);
    assert_int_equal(token_table_add(&t, &first), STATUS_OK);
    assert_true(is_known(&t, attempt(1, 99, 2, 502), 10)); /* one call so far: its retry */
    assert_int_equal(token_table_find(&t, &second).count, 0);
    assert_int_equal(token_table_add(&t, &second), STATUS_OK);
    assert_true(is_known(&t, first, 10)); /* what a broker or a proxy sends again */
    assert_true(is_known(&t, second, 11));
    struct batch_header retry = attempt(1, 99, 2, 502);
    assert_int_equal(token_table_find(&t, &retry).count, 0); /* of which? of a third one, perhaps */
    token_table_truncate(&t, 11);
    assert_true(is_known(&t, retry, 10));
    assert_int_equal(token_table_find(&t, &second).count, 0);
    token_table_clear(&t);
}

TEST(one_id_for_everything_costs_no_more)
{
    struct token_table t = {0};
    for (uint64_t i = 0; i < 3 * TOKENS_MAX; i++) {
        struct batch_header h = attempt(1, i, 1, i);
        token_table_index(&t);
        assert_int_equal(token_table_find(&t, &h).count, 0);
        assert_int_equal(token_table_add(&t, &h), STATUS_OK);
        assert_true(is_known(&t, h, i));
    }
    token_table_truncate(&t, 2 * TOKENS_MAX);
    assert_int_equal(t.count, 0);
    struct batch_header h = attempt(1, 0, 1, 0);
    assert_int_equal(token_table_find(&t, &h).count, 0);
    token_table_clear(&t);
}

TEST(a_batch_of_which_a_part_was_refused_is_known_by_the_whole)
{
    struct token_table t = {0};
    add(&t, 1, 10, 3, 1000);
    struct batch_header whole = batch(1, 0, 500, 0);
    const struct token_batch e = token_table_find(&t, &whole);
    assert_int_equal(e.count, 3);
    token_table_clear(&t);
}

TEST(batches_without_token_or_with_a_producer_are_not_kept)
{
    struct token_table t = {0};
    struct batch_header h = {.count = 1};
    assert_int_equal(token_table_add(&t, &h), STATUS_OK);
    h = batch(5, 0, 1, 0);
    h.producer_id = 9;
    assert_int_equal(token_table_add(&t, &h), STATUS_OK);
    assert_int_equal(t.count, 0);
    token_table_clear(&t);
}

TEST(ten_minutes_of_log_time_are_kept)
{
    struct token_table t = {0};
    add(&t, 1, 0, 1, 1000);
    add(&t, 2, 1, 1, 2000);
    for (uint64_t ms = LOG_TIME_STEP_MS; ms <= TOKEN_EXPIRY_MS; ms += LOG_TIME_STEP_MS) {
        add(&t, 3 + ms, 2 + ms, 1, 1000 + ms);
    }
    assert_int_equal(offset_of(&t, 1, 1), 0);
    add(&t, 4, 3 + TOKEN_EXPIRY_MS, 1, 1001 + TOKEN_EXPIRY_MS);
    assert_int_equal(offset_of(&t, 1, 1), -1);
    assert_int_equal(offset_of(&t, 2, 1), 1);
    token_table_clear(&t);
}

TEST(a_clock_that_jumps_makes_nothing_old)
{
    struct token_table t = {0};
    add(&t, 1, 0, 1, 1000);
    add(&t, 2, 1, 1, UINT64_C(3155760000000));
    add(&t, 3, 2, 1, UINT64_C(3155760000000));
    assert_int_equal(offset_of(&t, 1, 1), 0);
    token_table_clear(&t);
}

TEST(what_is_truncated_is_forgotten)
{
    struct token_table t = {0};
    for (uint64_t i = 0; i < 100; i++) {
        add(&t, i + 1, i * 2, 2, i);
    }
    token_table_truncate(&t, 101); /* in the middle of the batch at 100 */
    assert_int_equal(offset_of(&t, 50, 2), 98);
    assert_int_equal(offset_of(&t, 51, 2), -1);
    token_table_truncate(&t, 0);
    assert_int_equal(t.count, 0);
    token_table_clear(&t);
}

TEST(no_more_than_the_bound_are_kept)
{
    struct token_table t = {0};
    for (uint64_t i = 0; i < TOKENS_MAX + 1000; i++) {
        add(&t, i + 1, i, 1, 5);
    }
    assert_int_equal(t.count, TOKENS_MAX);
    assert_int_equal(offset_of(&t, 1000, 1), -1);
    for (uint64_t i = 1000; i < TOKENS_MAX + 1000; i++) {
        assert_int_equal(offset_of(&t, i + 1, 1), i);
    }
    token_table_clear(&t);
}

static enum status take(struct token_table *t, struct bytes in, uint32_t count)
{
    struct reader reader = reader_of(in);
    for (uint32_t i = 0; i < count; i++) {
        struct batch_header h = {0};
        enum status status = token_decode(&reader, &h);
        if (status != STATUS_OK) {
            return status;
        }
        assert_int_equal(token_table_add(t, &h), STATUS_OK);
    }
    return reader.rest.size == 0 ? STATUS_OK : STATUS_CORRUPT;
}

TEST(a_table_survives_its_bytes)
{
    struct token_table t = {0}, u = {0};
    for (uint64_t i = 0; i < 50; i++) {
        add(&t, i + 1, i, 1, i);
    }
    struct buf bytes = {0};
    uint32_t count;
    assert_int_equal(token_table_encode(&t, 40, 30, &bytes, &count), STATUS_OK);
    assert_int_equal(count, 30); /* the newest of them */
    assert_int_equal(take(&u, buf_bytes(&bytes), count), STATUS_OK);
    assert_int_equal(u.count, 30);
    assert_int_equal(offset_of(&u, 10, 1), -1);
    assert_int_equal(offset_of(&u, 40, 1), 39);
    assert_int_equal(offset_of(&u, 41, 1), -1);
    token_table_clear(&u);
    for (size_t cut = 0; cut < bytes.size; cut += 7) {
        assert_int_equal(take(&u, bytes_of(bytes.data, cut), count), STATUS_CORRUPT);
        token_table_clear(&u);
    }
    buf_release(&bytes);
    token_table_clear(&t);
}

/* Against a list, with tokens that come again, truncations and expiry. */
TEST(it_behaves_as_a_list_would)
{
    enum { MOST = 4000 };
    struct rng rng;
    rng_init(&rng, 7);
    struct token_table t = {.first = UINT32_MAX - 1023}; /* its numbers wrap */
    static struct {
        uint64_t token, base, ms;
    } list[MOST];
    uint32_t first = 0, last = 0;
    uint64_t base = 0, ms = 1;
    for (uint32_t step = 0; step < MOST - 1; step++) {
        if (rng_once_in(&rng, 10) && last > first) {
            uint32_t cut = (uint32_t)rng_between(&rng, last - first > 5 ? last - 5 : first, last);
            base = cut < last ? list[cut].base : base;
            last = cut;
            token_table_truncate(&t, base);
            continue;
        }
        ms += rng_below(&rng, 2000);
        base += rng_once_in(&rng, 8) ? rng_below(&rng, 200000) : 0; /* other producers */
        uint64_t token = 1 + step * 2 + rng_below(&rng, 2);
        add(&t, token, base, 1, ms);
        while (first < last && list[first].ms + TOKEN_EXPIRY_MS < ms) {
            first++;
        }
        list[last].token = token;
        list[last].base = base++;
        list[last++].ms = ms;
        uint32_t probe = (uint32_t)rng_between(&rng, first, last - 1);
        assert_int_equal(offset_of(&t, list[probe].token, 1), list[probe].base);
        const struct batch_header h = batch(list[probe].token, 0, 1, 0);
        assert_int_equal(token_table_find(&t, &h).append_ms, list[probe].ms);
        assert_int_equal(t.count, last - first);
    }
    token_table_clear(&t);
}

TEST(the_memory_of_a_burst_is_freed_when_its_calls_expire)
{
    enum { BURST = 10000 };
    struct token_table t = {0};
    for (uint64_t i = 0; i < BURST + 12; i++) {
        add(&t, i, i, 1, 1000 + (i < BURST ? 0 : (i - BURST) * LOG_TIME_STEP_MS));
    }
    assert_int_equal(t.block_ring.count, 1);
    assert_null(t.index);
    assert_int_equal(offset_of(&t, BURST, 1), -1);
    assert_int_equal(offset_of(&t, BURST + 1, 1), BURST + 1);
    token_table_clear(&t);
}

TEST(every_field_is_kept_exactly_across_blocks_and_truncations)
{
    enum { MOST = 3000 };
    static uint8_t expected[MOST][TOKEN_ENCODED_BYTES];
    static uint64_t base[MOST + 1];
    struct rng rng;
    rng_init(&rng, 9);
    struct token_table t = {0};
    for (uint32_t count = 0; count < MOST; count++) {
        if (rng_once_in(&rng, 100) && count > 0) {
            count -= (uint32_t)rng_below(&rng, count < 150 ? count + 1 : 150);
            token_table_truncate(&t, base[count]);
        }
        struct batch_header h =
            batch(rng_next(&rng), base[count] + (rng_next(&rng) >> rng_between(&rng, 28, 63)),
                  (uint32_t)rng_between(&rng, 1, BATCH_RECORDS_MAX),
                  UINT64_C(1800000000000) + rng_below(&rng, 20)); /* also backwards */
        assert_int_equal(token_table_add(&t, &h), STATUS_OK);
        token_encode(h.dedup_token, h.base_offset, h.append_ms, h.count, expected[count]);
        base[count + 1] = batch_end(&h);
    }
    struct buf bytes = {0};
    uint32_t count;
    assert_int_equal(token_table_encode(&t, UINT64_MAX, MOST, &bytes, &count), STATUS_OK);
    assert_int_equal(count, MOST);
    assert_memory_equal(bytes.data, expected, sizeof(expected));
    buf_release(&bytes);
    token_table_clear(&t);
}

static size_t allocated_kib(void)
{
    const struct mallinfo2 info = mallinfo2();
    return (info.uordblks + info.hblkhd) / 1024;
}

TEST(a_full_table_takes_about_8_mib_and_3_more_with_its_index)
{
    struct token_table t = {0};
    size_t before = allocated_kib();
    for (uint64_t i = 0; i < TOKENS_MAX + 10000; i++) {
        struct batch_header h = attempt(1, i, 1, i / 1000);
        h.append_ms = UINT64_C(1800000000000) + i;
        assert_int_equal(token_table_add(&t, &h), STATUS_OK);
        if (i == 16) {
            assert_in_range(allocated_kib() - before, 0, 2);
        } else if (i == TOKENS_MAX) {
            token_table_index(&t);
            assert_in_range(allocated_kib() - before, 0, 11 * 1024 + 700);
        }
    }
    assert_null(t.index);
    assert_in_range(allocated_kib() - before, 0, 8 * 1024 + 700);
    token_table_clear(&t);
}
