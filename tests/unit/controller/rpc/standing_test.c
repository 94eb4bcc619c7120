/* Which origins and which directories of controllers belong together. */
#include "controller/rpc/standing.h"

#include "controller/state/db/db.h"
#include "proto/schema/origin.h"
#include "tests/support/test.h"

#define STANDING(founded, restored, index)                                                        \
    (&(Weir__Standing){.origin = &(Weir__Origin){.founding = (founded), .restore = (restored)},   \
                       .is_recorded = (founded) != 0 && (uint64_t)(restored) != ORIGIN_RESTORING, \
                       .applied = (index),                                                        \
                       .has_brokers = (index) > 5})

TEST(only_a_later_restore_follows_an_origin)
{
    static const struct {
        struct origin known, offered;
        bool accepts;
    } cases[] = {
        {{0, 0}, {7, 0}, true},  {{7, 0}, {7, 0}, true},  {{7, 0}, {0, 0}, false},
        {{7, 0}, {9, 0}, false}, {{7, 0}, {7, 5}, true},  {{7, 5}, {7, 0}, false},
        {{7, 5}, {7, 4}, false}, {{7, 0}, {9, 5}, false}, {{7, 0}, {0, 5}, true},
        {{0, 5}, {7, 6}, true},  {{0, 5}, {9, 0}, false},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_int_equal(origin_accepts(cases[i].known, cases[i].offered), cases[i].accepts);
    }
}

TEST(logs_of_different_beginnings_are_foreign)
{
    const uint64_t restored = DB_RENEW_ENTRIES + 50;
    assert_false(standing_is_foreign(STANDING(7, 0, 50), STANDING(7, 0, 90)));
    assert_false(standing_is_foreign(STANDING(7, 5, restored), STANDING(0, 0, 0)));
    assert_false(
        standing_is_foreign(STANDING(7, 5, restored), STANDING(7, ORIGIN_RESTORING, restored)));
    assert_true(
        standing_is_foreign(STANDING(7, 5, restored), STANDING(7, ORIGIN_RESTORING, restored + 1)));
    assert_true(standing_is_foreign(STANDING(7, 0, 50), STANDING(9, 0, 50)));
    assert_true(standing_is_foreign(STANDING(7, 5, restored), STANDING(7, 6, restored)));
    assert_true(standing_is_foreign(STANDING(0, 0, 90), STANDING(0, 5, restored)));
}

TEST(restarts_do_not_make_up_for_a_missed_start)
{
    uint64_t boots[] = {4, 5, 6}, processes[] = {40, 50, 60};
    const Weir__Standing standing = {
        .n_boots = 3, .boots = boots, .n_processes = 3, .processes = processes};
    assert_false(standing_lacks_start(&standing, &(struct start){.boot = 5, .process = 50}));
    assert_true(standing_lacks_start(&standing, &(struct start){.boot = 5, .process = 51}));
    assert_false(standing_lacks_start(&standing, &(struct start){.boot = 3, .process = 30}));
}

TEST(newer_or_unrelated_metadata_is_never_set_aside)
{
    assert_true(standing_supersedes(STANDING(7, 0, 90), STANDING(9, 0, 4)));
    assert_true(standing_supersedes(STANDING(7, 0, 90), STANDING(7, 0, 50)));
    assert_true(standing_supersedes(STANDING(7, 6, 50), STANDING(7, 5, 90)));
    assert_false(standing_supersedes(STANDING(7, 0, 50), STANDING(7, 0, 90)));
    assert_false(standing_supersedes(STANDING(7, 5, 90), STANDING(7, 6, 50)));
    assert_false(standing_supersedes(STANDING(9, 0, 90), STANDING(7, 0, 50)));
    assert_false(standing_supersedes(STANDING(9, 0, 4), STANDING(0, 0, 50)));
}
