/* Compiled with the core's mutants (base/mutant.h). */
#include "tests/unit/apps/delivery/window/search.h"

#include "apps/delivery/window/mutant.h"
#include "tests/support/test.h"

int weir_mutant;

static void assert_holds(struct search_bounds bounds, size_t states_min)
{
    struct search_result result = search_run(&bounds);
    if (result.broken) {
        fail_msg("a record is missing or doubled after: %s", result.path);
    }
    assert_true(result.states >= states_min);
    print_message("%zu states\n", result.states);
}

TEST(each_record_is_in_one_object_whatever_happens_to_the_workers)
{
    assert_holds((struct search_bounds){.records = 3, .workers = 2}, 10000);
}

TEST(each_record_is_in_one_object_while_the_definition_changes)
{
    assert_holds((struct search_bounds){.records = 3, .workers = 2, .updates = 1}, 10000);
    assert_holds((struct search_bounds){.records = 2, .workers = 3}, 10000);
}

TEST(each_record_is_in_one_object_of_the_run_after_a_rewind)
{
    assert_holds((struct search_bounds){.records = 2, .workers = 2, .rewinds = 1}, 10000);
}

TEST(it_does_not_matter_which_of_two_puts_of_a_name_a_store_keeps)
{
    assert_holds((struct search_bounds){.records = 3, .workers = 2, .first_wins = true}, 10000);
}

static void assert_noticed(int mutant, enum search_without without)
{
    const struct search_bounds bounds = {.records = 3,
                                         .workers = 2,
                                         .updates = 1,
                                         .rewinds = without == SEARCH_REWOUND_SAME_NAMES,
                                         .without = without};
    weir_mutant = mutant;
    struct search_result result = search_run(&bounds);
    weir_mutant = 0;
    assert_true(result.broken);
    print_message("after %s%zu states\n", result.path, result.states);
}

TEST(each_rule_of_the_core_that_is_taken_out_is_noticed)
{
    for (int mutant = 1; mutant < MUTANT_COUNT; mutant++) {
        assert_noticed(mutant, SEARCH_ALL_RULES);
    }
}

TEST(names_that_follow_from_more_than_where_a_window_begins_are_noticed)
{
    assert_noticed(0, SEARCH_RANDOM_NAMES);
    assert_noticed(MUTANT_NOT_PREPARED, SEARCH_NAMES_WITH_END);
}

TEST(a_checkpoint_before_everything_is_acknowledged_is_noticed)
{
    assert_noticed(0, SEARCH_NOT_ACKNOWLEDGED);
}

TEST(a_rewind_that_keeps_the_names_is_noticed)
{
    assert_noticed(0, SEARCH_REWOUND_SAME_NAMES);
}

static struct search_bounds with_outage(enum search_without without)
{
    return (struct search_bounds){
        .records = 2, .workers = 2, .updates = 1, .outage = true, .without = without};
}

TEST(each_record_is_in_one_object_when_its_window_moves_to_a_corrected_definition)
{
    assert_holds(with_outage(SEARCH_ALL_RULES), 10000);
}

/* The last one is a limit that docs/using/delivery.md states. */
TEST(each_condition_of_a_move_is_needed)
{
    const enum search_without all[] = {SEARCH_MOVE_NOT_STORED, SEARCH_MOVE_NOT_CHECKED,
                                       SEARCH_REPAIRED_EARLY};
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
        const struct search_bounds bounds = with_outage(all[i]);
        struct search_result result = search_run(&bounds);
        assert_true(result.broken);
        assert_non_null(strstr(result.path, "move"));
    }
}
