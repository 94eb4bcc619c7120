#include "controller/core/lag/lag.h"

#include "tests/support/test.h"

static void report(struct lag *lag, uint64_t shard, uint64_t end, uint64_t ms)
{
    const struct lag_shard said = {.shard = shard, .end = end, .bytes = 10 * end, .written_ms = ms};
    assert_int_equal(lag_report(lag, &said), STATUS_OK);
}

TEST(a_record_is_as_old_as_the_first_moment_that_knew_it)
{
    struct lag *lag = lag_new();
    assert_non_null(lag);
    assert_null(lag_find(lag, 7));
    assert_int_equal(lag_behind_ms(lag, 7, 0, 5000), 0);
    report(lag, 7, 10, 1000);
    report(lag, 7, 10, 1000); /* nothing new */
    report(lag, 7, 20, 3000);
    assert_int_equal(lag_behind_ms(lag, 7, 9, 5000), 4000);
    assert_int_equal(lag_behind_ms(lag, 7, 10, 5000), 2000);
    assert_int_equal(lag_behind_ms(lag, 7, 20, 5000), 0); /* all is read */
    assert_int_equal(lag_find(lag, 7)->bytes, 200);
    lag_free(lag);
}

TEST(the_highest_refusal_of_any_replica_is_kept_for_a_while)
{
    struct lag *lag = lag_new();
    lag_report_refusals(lag, 7, (struct lag_refusal){40, 1}, (struct lag_refusal){0});
    assert_null(lag_find(lag, 7));
    struct lag_shard said = {.shard = 7, .start = 50, .end = 100};
    assert_int_equal(lag_report(lag, &said), STATUS_OK);
    lag_report_refusals(lag, 7, (struct lag_refusal){32, 1000}, (struct lag_refusal){0, 1000});
    assert_int_equal(lag_report(lag, &said), STATUS_OK);
    lag_report_refusals(lag, 7, (struct lag_refusal){31, 2000}, (struct lag_refusal){16, 2000});
    const struct lag_shard *kept = lag_find(lag, 7);
    assert_true(kept->refused_offset.end == 32 && kept->refused_offset.at_ms == 1000);
    assert_true(kept->refused_ordinal.end == 16 && kept->refused_ordinal.at_ms == 2000);
    said.reported_ms = 1000 + LAG_REFUSAL_MS;
    assert_int_equal(lag_report(lag, &said), STATUS_OK);
    assert_true(kept->refused_offset.end == 0 && kept->refused_ordinal.end == 16);
    lag_free(lag);
}

TEST(what_is_long_ago_stays_known)
{
    struct lag *lag = lag_new();
    for (uint64_t i = 1; i <= 10000; i++) {
        report(lag, 7, i, i * 10000);
    }
    const uint64_t now_ms = 10000 * 10000;
    for (uint64_t offset = 100; offset < 10000; offset += 100) {
        uint64_t real_ms = now_ms - (offset + 1) * 10000;
        uint64_t said_ms = lag_behind_ms(lag, 7, offset, now_ms);
        assert_true(said_ms <= real_ms);
        assert_true(said_ms + real_ms / 2 + 30000 >= real_ms);
    }
    lag_free(lag);
}

TEST(shards_are_found_in_any_order)
{
    struct lag *lag = lag_new();
    for (uint64_t i = 0; i < 1000; i++) {
        report(lag, i * 7919 % 1009, i + 1, i);
    }
    for (uint64_t i = 0; i < 1000; i++) {
        assert_int_equal(lag_find(lag, i * 7919 % 1009)->end, i + 1);
    }
    lag_clear(lag);
    assert_null(lag_find(lag, 1));
    lag_free(lag);
}

TEST(records_that_a_recovery_took_back_are_forgotten)
{
    struct lag *lag = lag_new();
    report(lag, 1, 100, 1000);
    report(lag, 1, 50, 2000);
    assert_int_equal(lag_behind_ms(lag, 1, 10, 5000), 3000);
    assert_int_equal(lag_behind_ms(lag, 1, 60, 5000), 0);
    lag_free(lag);
}

TEST(only_records_count_as_lag)
{
    struct lag *lag = lag_new();
    uint64_t gaps[] = {12, 16, 10, 11};
    const struct lag_shard said = {
        .shard = 1, .start = 10, .end = 17, .gaps = gaps, .gap_values = 4};
    assert_int_equal(lag_report(lag, &said), STATUS_OK);
    gaps[0] = 0; /* it was copied */
    assert_int_equal(lag_behind_records(lag_find(lag, 1), 0), 2);
    assert_int_equal(lag_behind_records(lag_find(lag, 1), 12), 1);
    assert_int_equal(lag_behind_records(lag_find(lag, 1), 20), 0);
    lag_free(lag);
}

TEST(a_trend_has_the_maxima_of_a_day_and_forgets_the_rest)
{
    enum { START = 30000000, DAY = 24 * 60 };
    static struct trend trend;
    struct trend_point points[TREND_POINTS];
    for (uint32_t now = START; now < START + 2 * DAY; now++) {
        trend_record(&trend, (struct trend_point){now, false, now, 1});
        trend_record(&trend, (struct trend_point){now, false, 0, 2});
        size_t count = trend_read(&trend, now, points);
        assert_true(points[0].minute == START || points[0].minute + DAY <= now);
        for (size_t i = 0; i < count; i++) { /* each ends where the next begins */
            uint32_t end = i + 1 < count ? points[i + 1].minute : now + 1;
            assert_true(points[i].records == end - 1 && points[i].ms == 2);
            assert_true(end == points[i].minute + 1 || end + 3 * 60 <= now);
        }
    }
    assert_int_equal(trend_read(&trend, START + 3 * DAY + TREND_QUARTER, points), 0);
}

TEST(a_time_gives_an_offset_that_skips_no_later_record)
{
    struct lag *lag = lag_new();
    report(lag, 1, 10, 1000);
    report(lag, 1, 20, 2000);
    assert_int_equal(lag_offset_at(lag, 1, 1000), 0);
    assert_int_equal(lag_offset_at(lag, 1, 2000), 10);
    assert_int_equal(lag_offset_at(lag, 1, 2001), 20);
    assert_int_equal(lag_offset_at(lag, 2, 2001), 0);
    lag_free(lag);
}

static bool is_tenth(uint64_t shard, void *context)
{
    (void)context;
    return shard % 10 == 0;
}

TEST(a_sweep_keeps_only_the_shards_that_are_needed)
{
    struct lag *lag = lag_new();
    assert_non_null(lag);
    for (uint64_t shard = 1; shard <= 1000; shard++) {
        report(lag, shard, 10, 1000);
    }
    lag_sweep(lag, is_tenth, NULL);
    for (uint64_t shard = 1; shard <= 1000; shard++) {
        assert_int_equal(lag_find(lag, shard) != NULL, is_tenth(shard, NULL));
    }
    lag_free(lag);
}

TEST(a_new_controller_learns_ages_from_the_leader)
{
    static const uint64_t arrivals[] = {10, 1000, 20, 3000, 40, 9500};
    struct lag *lag = lag_new();
    assert_non_null(lag);
    for (int repeat = 0; repeat < 2; repeat++) {
        report(lag, 7, 30, 9000);
        lag_report_arrivals(lag, 7, arrivals, 6);
        assert_int_equal(lag_behind_ms(lag, 7, 9, 10000), 9000);
        assert_int_equal(lag_behind_ms(lag, 7, 10, 10000), 7000);
        assert_int_equal(lag_behind_ms(lag, 7, 20, 10000), 1000);
        assert_int_equal(lag_behind_ms(lag, 7, 30, 10000), 0); /* not committed */
    }
    lag_free(lag);
}

TEST(a_lag_is_a_bound_if_it_counts_archived_offsets_or_begins_at_a_time)
{
    const struct lag_shard shard = {
        .end = 20, .local_start = 10, .gaps = (const uint64_t[]){8, 10}, .gap_values = 2};
    assert_true(lag_is_upper_bound(&shard, 7, false));
    assert_false(lag_is_upper_bound(&shard, 8, false));
    assert_true(lag_is_upper_bound(&shard, 19, true));
    assert_false(lag_is_upper_bound(&shard, 20, true));
}

TEST(ordinals_have_their_own_ages_also_at_a_new_controller)
{
    struct lag *lag = lag_new();
    struct lag_shard said = {.shard = 7,
                             .end = 100,
                             .records = 100,
                             .written_ms = 4000,
                             .has_ordinals = true,
                             .next_ordinal = 500};
    assert_int_equal(lag_report(lag, &said), STATUS_OK);
    assert_int_equal(lag_ordinal_behind_ms(lag, 7, 0, 5000), 1000);
    lag_report_arrivals(lag, 7, (const uint64_t[]){90, 1000}, 2);
    said.end++;
    said.next_ordinal++;
    said.written_ms = 4500;
    assert_int_equal(lag_report(lag, &said), STATUS_OK);
    assert_int_equal(lag_ordinal_behind_ms(lag, 7, 449, 5000), 4000);
    assert_int_equal(lag_ordinal_behind_ms(lag, 7, 450, 5000), 1000);
    assert_int_equal(lag_ordinal_behind_ms(lag, 7, 500, 5000), 500);
    assert_int_equal(lag_ordinal_behind_ms(lag, 7, 501, 5000), 0);
    lag_free(lag);
}
