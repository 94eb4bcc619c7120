/* Offsets that hold no records, as a leader finds them and as its clients count with them. */
#include "broker/stream/shard/gaps.h"

#include "base/gaps.h"
#include "proto/wire/batch.h"
#include "tests/support/test.h"

static void expect_records(const struct gap_source *log, uint64_t from, uint64_t records)
{
    uint64_t gaps[GAPS_VALUES_MAX];
    size_t values = gap_source_list(log, gaps, GAPS_VALUES_MAX);
    assert_int_equal(gap_source_records(log, from, log->end), records);
    assert_int_equal(gaps_count_records(gaps, values, from, log->end), records);
}

TEST(changes_of_the_leader_are_no_records)
{
    /* Records at 1 and 6. */
    const struct epoch_pair history[] = {{1, 0}, {2, 2}, {3, 3}, {4, 4}, {5, 5}, {6, 7}};
    struct gap_source log = {.history = history, .history_count = 6, .end = 8};
    for (uint64_t from = 0; from < 10; from++) {
        expect_records(&log, from, from <= 1 ? 2 : from <= 6 ? 1 : 0);
    }
    assert_int_equal(gap_source_records(&log, 0, 6), 1);
    uint64_t gaps[16];
    assert_int_equal(gap_source_list(&log, gaps, 16), 6); /* neighbours are joined */
    log.start = 6;
    expect_records(&log, 6, 1);
}

TEST(a_seal_is_no_record)
{
    const struct epoch_pair history[] = {{1, 0}, {2, 12}};
    struct gap_source log = {.history = history, .history_count = 1, .end = 12, .seal_end = 12};
    expect_records(&log, 0, 10);
    expect_records(&log, 11, 0);
    log.history_count = 2;
    log.end = 13;
    expect_records(&log, 10, 1);
    log.start = 5;
    expect_records(&log, 5, 6);
}

TEST(control_batches_right_below_the_log_count_once)
{
    const struct epoch_pair history[] = {{2, 9}};
    const uint64_t archived[] = {6, 9};
    struct gap_source log = {.history = history,
                             .history_count = 1,
                             .start = 10,
                             .end = 11,
                             .roll_end = 11,
                             .control_below = 2};
    expect_records(&log, 8, 0);
    expect_records(&log, 5, 3);
    log.archived = archived;
    log.archived_values = 2;
    expect_records(&log, 5, 1);
}

TEST(only_a_forced_recovery_skips_offsets)
{
    const struct epoch_pair history[] = {{1, 0}, {2, 11}};
    struct gap_source log = {.history = history,
                             .history_count = 2,
                             .end = UINT64_C(11) + BATCH_LINEAGE_OFFSETS + 5,
                             .was_recovered = true};
    expect_records(&log, 9, 7);
    expect_records(&log, 1000, 5);
    log.was_recovered = false; /* a long epoch */
    expect_records(&log, 11, BATCH_LINEAGE_OFFSETS + 4);
}

TEST(too_many_gaps_keep_the_total_and_the_newest_exact)
{
    struct epoch_pair history[100];
    for (uint32_t i = 0; i < 100; i++) {
        history[i] = (struct epoch_pair){i + 1, (uint64_t)i * 10};
    }
    const struct gap_source log = {.history = history, .history_count = 100, .end = 1000};
    uint64_t gaps[8];
    assert_int_equal(gap_source_list(&log, gaps, 8), 8);
    assert_int_equal(gaps_count_records(gaps, 8, 0, 1000), 900);
    for (uint64_t from = 0; from <= 1000; from++) {
        uint64_t exact = gap_source_records(&log, from, 1000);
        bool is_bound = gaps_count_is_upper_bound(gaps, 8, from, 0);
        assert_int_equal(is_bound, from > 0 && from <= 970);
        assert_in_range(gaps_count_records(gaps, 8, from, 1000), exact, is_bound ? 900 : exact);
    }
    assert_true(gaps_count_is_upper_bound(gaps, 8, 0, 5)); /* the merged gap hides the archive */
}

TEST(malformed_gaps_never_give_more_records_than_offsets)
{
    const uint64_t gaps[] = {9, 3, 0, UINT64_MAX, 0, UINT64_MAX, 4};
    assert_int_equal(gaps_count_records(gaps, 2, 0, 10), 10);
    assert_int_equal(gaps_count_records(gaps, 7, 0, 10), 0);
    assert_int_equal(gaps_count_records(NULL, 0, 10, 3), 0);
}
