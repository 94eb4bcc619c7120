/* Damaged ranges. tests/sim/archive and the controllers' tests have the other rules. */
#include "lib/archive/row.h"

#include "tests/support/test.h"

static struct archive_row row_of_1000_offsets(void)
{
    return (struct archive_row){
        .state = ARCHIVE_ACTIVE, .lease = 6, .chain_ms = 1, .tip.end = 1000, .mark.lease = 5};
}

static enum status apply(struct archive_row *row, enum archive_change_kind kind, uint64_t lease,
                         uint64_t begin, uint64_t end)
{
    const struct archive_change change = {
        .kind = kind, .line = 1, .lease = lease, .range = {ARCHIVE_DAMAGED, begin, end}};
    struct error error;
    return archive_row_apply(row, &change, &(struct archive_context){.line = 1}, &error);
}

TEST(damage_that_a_row_from_before_the_mark_has_met_is_not_believed)
{
    struct archive_row row = row_of_1000_offsets();
    assert_int_equal(apply(&row, ARCHIVE_DAMAGE, 4, 0, 900), STATUS_FENCED);
    assert_int_equal(row.range_count, 0);
    assert_int_equal(apply(&row, ARCHIVE_DAMAGE, 5, 0, 900), STATUS_OK);
    assert_int_equal(row.range_count, 1);
}

TEST(a_skip_gives_up_only_what_was_not_repaired)
{
    struct archive_row row = row_of_1000_offsets();
    uint64_t gaps[2 * ARCHIVE_RANGES_MAX];
    assert_int_equal(apply(&row, ARCHIVE_DAMAGE, 6, 100, 500), STATUS_OK);
    assert_int_equal(apply(&row, ARCHIVE_DAMAGE, 6, 500, 900), STATUS_OK);
    assert_int_equal(apply(&row, ARCHIVE_REPAIRED, 0, 0, 200), STATUS_OK);
    assert_int_equal(apply(&row, ARCHIVE_REPAIRED, 0, 300, 700), STATUS_OK);
    assert_int_equal(apply(&row, ARCHIVE_REPAIRED, 0, 800, 900), STATUS_OK);
    assert_int_equal(archive_row_skip(&row), 2);
    assert_int_equal(archive_row_gaps(&row, gaps), 4);
    assert_memory_equal(gaps, ((uint64_t[]){200, 300, 700, 800}), 4 * sizeof(*gaps));
}

TEST(a_full_row_forgets_no_damage)
{
    struct archive_row row = row_of_1000_offsets();
    for (uint64_t i = 0; i < ARCHIVE_RANGES_MAX; i++) {
        assert_int_equal(apply(&row, ARCHIVE_DAMAGE, 6, 20 * i, 20 * i + 10), STATUS_OK);
    }
    assert_int_equal(apply(&row, ARCHIVE_DAMAGE, 6, 900, 910), STATUS_LIMIT);
    assert_int_equal(apply(&row, ARCHIVE_REPAIRED, 0, 3, 6), STATUS_OK);
    assert_non_null(archive_row_range(&row, ARCHIVE_DAMAGED, 2));
    assert_non_null(archive_row_range(&row, ARCHIVE_DAMAGED, 6));
}

TEST(a_lost_range_is_repaired_only_since_command_5)
{
    struct archive_row row = row_of_1000_offsets();
    const struct archive_change change = {
        .kind = ARCHIVE_REPAIRED, .line = 1, .range = {ARCHIVE_LOST, 0, 200}};
    struct archive_context context = {.line = 1};
    struct error error;
    assert_int_equal(apply(&row, ARCHIVE_DAMAGE, 6, 100, 500), STATUS_OK);
    assert_int_equal(archive_row_skip(&row), 1);
    assert_int_equal(archive_row_apply(&row, &change, &context, &error), STATUS_OK);
    assert_int_equal(row.ranges[0].begin, 100);
    context.repairs_lost = true;
    assert_int_equal(archive_row_apply(&row, &change, &context, &error), STATUS_OK);
    assert_int_equal(row.ranges[0].begin, 200);
}

TEST(a_skip_counts_neither_a_lineage_nor_what_is_below_first)
{
    struct archive_row row = row_of_1000_offsets();
    row.ranges[row.range_count++] = (struct archive_range){ARCHIVE_LINEAGE, 400, 600};
    assert_int_equal(apply(&row, ARCHIVE_DAMAGE, 6, 100, 500), STATUS_OK);
    assert_int_equal(archive_row_count_skip(&row, 0), 300);
    archive_row_trim(&row, 150);
    assert_int_equal(archive_row_count_skip(&row, 0), 250);
    assert_int_equal(archive_row_count_skip(&row, 5000), 650);
}

TEST(the_tip_jumps_only_over_a_loss_that_was_accepted)
{
    struct archive_row row = row_of_1000_offsets();
    const struct archive_change jump = {
        .kind = ARCHIVE_JUMP, .line = 1, .lease = 6, .tip = {.end = 1500, .epoch = 3, .crc = 77}};
    const struct archive_context context = {.line = 1};
    struct error error;
    assert_int_not_equal(archive_row_apply(&row, &jump, &context, &error), STATUS_OK);
    assert_int_equal(row.tip.end, 1000);
    row.ranges[row.range_count++] = (struct archive_range){ARCHIVE_LOST, 1000, 1200};
    assert_int_equal(archive_row_apply(&row, &jump, &context, &error), STATUS_OK);
    assert_true(row.tip.end == 1500 && row.tip.epoch == 3 && row.tip.crc == 77);
    assert_true(row.range_count == 1 && row.ranges[0].begin == 1000 && row.ranges[0].end == 1500);
}

TEST(a_deletion_raises_first_without_a_clock_and_never_lowers_it)
{
    struct archive_row row = row_of_1000_offsets();
    row.tip.ordinal_end = 900;
    struct archive_change trim = {
        .kind = ARCHIVE_TRIM, .line = 1, .lease = 6, .first = {.offset = 500, .ordinal = 450}};
    const struct archive_context context = {.line = 1, .retention_ms = UINT64_MAX};
    struct error error;
    assert_false(archive_change_needs_clock(&row, &trim));
    assert_int_equal(archive_row_apply(&row, &trim, &context, &error), STATUS_OK);
    trim.first.offset = 499;
    assert_int_equal(archive_row_apply(&row, &trim, &context, &error), STATUS_INVALID);
    trim.first.offset = 1001;
    assert_int_equal(archive_row_apply(&row, &trim, &context, &error), STATUS_INVALID);
    assert_true(row.first.offset == 500 && row.first.ordinal == 450);
}
