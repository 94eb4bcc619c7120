#include "lib/iam/rights/doubt.h"

#include "tests/support/test.h"

enum { START = 1000000, DAY = 24 * 60 * 60 * 1000 };

static const struct doubt_versions old = {.rights = 7, .keys = 3}, newer = {.rights = 8, .keys = 3},
                                   keys = {.rights = 7, .keys = 4};

static struct doubt doubt_new(void)
{
    struct doubt doubt;
    doubt_begin(&doubt, START);
    return doubt;
}

TEST(a_change_that_others_have_must_be_fetched_soon)
{
    const struct doubt_versions *const changes[] = {&newer, &keys};
    for (size_t i = 0; i < 2; i++) {
        struct doubt doubt = doubt_new();
        doubt_hear(&doubt, START, &old, &old);
        assert_int_equal(doubt_why(&doubt, START + DOUBT_BEHIND_MS, &old, DAY), DOUBT_NONE);
        doubt_hear(&doubt, START + 100, changes[i], &old);
        assert_int_equal(doubt_why(&doubt, START + 100, &old, DAY), DOUBT_NONE);
        doubt_hear(&doubt, START + 700, changes[i], &old);
        assert_int_equal(doubt_why(&doubt, START + 99 + DOUBT_BEHIND_MS, &old, DAY), DOUBT_NONE);
        assert_int_equal(doubt_why(&doubt, START + 100 + DOUBT_BEHIND_MS, &old, DAY), DOUBT_BEHIND);
        /* It has come. */
        assert_int_equal(doubt_why(&doubt, START + 900, changes[i], DAY), DOUBT_NONE);
    }
}

TEST(whoever_keeps_up_with_many_changes_is_not_behind)
{
    struct doubt doubt = doubt_new();
    struct doubt_versions own = old;
    for (uint64_t at = START; at < START + 4000; at += 200) {
        const struct doubt_versions told = {.rights = own.rights + 1, .keys = 3};
        doubt_hear(&doubt, at, &told, &own);
        assert_int_equal(doubt_why(&doubt, at + 199, &own, DAY), DOUBT_NONE);
        own = told;
    }
}

TEST(a_change_that_controllers_have_lost_is_forgotten)
{
    struct doubt doubt = doubt_new();
    doubt_hear(&doubt, START, &newer, &old);
    doubt_meet(&doubt, START + DOUBT_TOLD_MS, true, true);
    assert_int_equal(doubt_why(&doubt, START + DOUBT_TOLD_MS - 1, &old, DAY), DOUBT_BEHIND);
    assert_int_equal(doubt_why(&doubt, START + DOUBT_TOLD_MS, &old, DAY), DOUBT_NONE);
    doubt_hear(&doubt, START + DOUBT_TOLD_MS, &old, &old);
    assert_int_equal(doubt_why(&doubt, START + DOUBT_TOLD_MS, &old, DAY), DOUBT_NONE);
}

TEST(without_controllers_brokers_go_on_together_for_a_day)
{
    struct doubt doubt = doubt_new();
    for (uint64_t at = START; at < START + DAY; at += 1000) {
        doubt_meet(&doubt, at, false, true);
        assert_int_equal(doubt_why(&doubt, at, &old, DAY), DOUBT_NONE);
    }
    doubt_meet(&doubt, START + DAY, false, true);
    assert_int_equal(doubt_why(&doubt, START + DAY, &old, DAY), DOUBT_OLD);
    doubt_meet(&doubt, START + DAY, true, false);
    assert_int_equal(doubt_why(&doubt, START + DAY, &old, DAY), DOUBT_NONE);
}

TEST(whoever_hears_nobody_stops_after_5_s)
{
    struct doubt doubt = doubt_new();
    doubt_meet(&doubt, START + 100, true, false);
    doubt_meet(&doubt, START + 200, false, false);
    assert_int_equal(doubt_why(&doubt, START + 99 + DOUBT_ALONE_MS, &old, DAY), DOUBT_NONE);
    assert_int_equal(doubt_why(&doubt, START + 100 + DOUBT_ALONE_MS, &old, DAY), DOUBT_ALONE);
}
