/* What the names of pieces tell about logs that were given up (A21). */
#include "apps/archivist/core/salvage.h"
#include "tests/support/test.h"

#define LINEAGE ((uint64_t)BATCH_LINEAGE_OFFSETS)

enum { OLD_LINE = 7, OWN_LINE = 3, UNKNOWN_LINE = 5 };

static struct copy piece(uint64_t line, uint64_t lease, uint64_t begin, uint64_t end)
{
    return (struct copy){.kind = COPY_PIECE,
                         .object = {.line = line, .lease = lease, .begin = begin, .end = end}};
}

static uint64_t abandoned_from(struct copy subject, struct copy other)
{
    const uint64_t old_line = OLD_LINE;
    struct archive_job job = {
        .view = {.line = OWN_LINE, .old_lines = &old_line, .old_line_count = 1}};
    const struct copies copies = {.job = &job, .all = &other, .count = 1};
    return copies_abandoned_from(&copies, &subject.object);
}

TEST(a_newer_lineage_within_a_piece_gives_up_its_rest)
{
    const struct copy records = piece(OLD_LINE, 2, 10, 30);
    assert_int_equal(abandoned_from(records, piece(OLD_LINE, 3, 10, 20 + LINEAGE)), 20);
    assert_int_equal(abandoned_from(records, piece(OWN_LINE, 1, 29, 29 + LINEAGE)), 29);
}

TEST(a_second_recovery_gives_up_the_lineage_of_the_first)
{
    const struct copy first = piece(OWN_LINE, 2, 10, 30 + LINEAGE);
    const struct copy second = piece(OWN_LINE, 3, 10, 20 + LINEAGE);
    assert_int_equal(abandoned_from(first, second), 20);
    assert_int_equal(abandoned_from(second, first), UINT64_MAX);
}

TEST(a_later_recovery_of_the_new_log_does_not_move_the_fork)
{
    struct copy all[] = {piece(OWN_LINE, 2, 10, 30 + LINEAGE), piece(OWN_LINE, 3, 10, 20 + LINEAGE),
                         piece(OWN_LINE, 4, 20 + LINEAGE, 25 + 2 * LINEAGE)};
    struct archive_job job = {.view.line = OWN_LINE};
    const struct copies copies = {.job = &job, .all = all, .count = 3};
    assert_int_equal(copies_abandoned_from(&copies, &all[0].object), 20);
}

TEST(another_upload_of_the_same_log_gives_up_nothing)
{
    const struct copy records = piece(OWN_LINE, 2, 10, 30);
    const struct copy again = piece(OWN_LINE, 3, 10, 30 + LINEAGE);
    assert_int_equal(abandoned_from(records, piece(OWN_LINE, 3, 10, 20)), UINT64_MAX);
    assert_int_equal(abandoned_from(records, again), UINT64_MAX);
    assert_int_equal(abandoned_from(piece(OWN_LINE, 2, 10, 30 + LINEAGE), again), UINT64_MAX);
}

TEST(pages_and_unknown_lines_tell_nothing)
{
    struct copy other = piece(OWN_LINE, 3, 10, 20 + LINEAGE);
    assert_int_equal(abandoned_from(piece(UNKNOWN_LINE, 2, 10, 30), other), UINT64_MAX);
    other.kind = COPY_PAGE;
    assert_int_equal(abandoned_from(piece(OWN_LINE, 2, 10, 30), other), UINT64_MAX);
}
