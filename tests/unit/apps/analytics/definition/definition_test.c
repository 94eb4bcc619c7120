#include "apps/analytics/definition/definition.h"

#include "tests/support/test.h"

TEST(only_positions_of_applications_that_are_surely_deleted_are_forgotten)
{
    const struct weir_definition rows[] = {{.id = 24}, {.id = 8, .paused = true}};
    const struct weir_definitions all = {.definitions = rows, .count = 2};
    struct position positions[] = {{.id = 8}, {.id = 16}, {.id = 24}, {.id = 32}};
    assert_int_equal(positions_forget_deleted(positions, 4, &all), 3);
    assert_int_equal(positions[0].id, 8);
    assert_int_equal(positions[1].id, 24);
    assert_int_equal(positions[2].id, 32); /* newer than the list */
}

TEST(the_oldest_applications_of_a_slot_have_its_room)
{
    struct weir_definition rows[POSITIONS_MAX + 1];
    for (size_t i = 0; i <= POSITIONS_MAX; i++) {
        rows[i] = (struct weir_definition){.id = 3 + (POSITIONS_MAX - i) * DEFINITION_SLOTS};
    }
    struct weir_definitions all = {.definitions = rows, .count = POSITIONS_MAX + 1};
    assert_false(position_has_room(&all, rows[0].id));
    assert_true(position_has_room(&all, rows[1].id));
    assert_true(position_has_room(&all, rows[0].id + 1));
    all.count--; /* the oldest is deleted */
    assert_true(position_has_room(&all, rows[0].id));
}
