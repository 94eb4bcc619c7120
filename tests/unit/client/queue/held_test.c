/* Which messages a worker may handle next. */
#include "client/queue/held.h"
#include "tests/support/test.h"

enum { HIDDEN_UNTIL = 1000 };

static const struct weir_queue_message list[] = {{.group = "a"},
                                                 {.group = "b"},
                                                 {.group = "a"},
                                                 {.group = "a"}};
static struct weir_queue_messages batch = {.count = 4, .messages = list};
static struct held held;

static void receive(bool is_fifo)
{
    held_init(&held, is_fifo);
    assert_true(held_add(&held, &batch, HIDDEN_UNTIL));
}

static struct held_message *start(size_t index)
{
    struct held_message *next = held_start(&held, HIDDEN_UNTIL - 1);
    assert_ptr_equal(next == NULL ? NULL : next->message, &list[index]);
    return next;
}

/* Also removes them: the batch comes back with the last one. */
static void expect_finished(size_t succeeded, size_t failed, size_t skipped)
{
    struct held_message *all = CONTAINER_OF(held.batches.next, struct held_batch, node)->items;
    assert_int_equal(held.counts[HELD_SUCCEEDED], succeeded);
    assert_int_equal(held.counts[HELD_FAILED], failed);
    assert_int_equal(held.counts[HELD_SKIPPED], skipped);
    for (size_t i = 0; i < 4; i++) {
        assert_ptr_equal(held_remove(&held, &all[i]), i == 3 ? &batch : NULL);
    }
    assert_int_equal(held_count(&held, HELD_BLOCKED, HELD_FAILED), 0);
}

TEST(messages_of_a_standard_queue_are_independent)
{
    receive(false);
    for (size_t i = 0; i < 4; i++) {
        held_finish(&held, start(i), i > 0);
    }
    expect_finished(3, 1, 0);
}

TEST(a_group_runs_one_at_a_time_and_stops_at_a_failure)
{
    receive(true);
    struct held_message *first = start(0);
    held_finish(&held, start(1), true);
    assert_null(held_start(&held, 0));
    held_finish(&held, first, true);
    held_finish(&held, start(2), false);
    assert_null(held_start(&held, 0));
    expect_finished(2, 1, 1);
}

TEST(a_message_that_others_may_have_is_not_started)
{
    receive(true);
    assert_null(held_start(&held, HIDDEN_UNTIL));
    held_skip_ready(&held);
    expect_finished(0, 0, 4);
}

TEST(stopping_lets_a_running_message_finish)
{
    receive(true);
    struct held_message *first = start(0);
    held_skip_ready(&held);
    held_finish(&held, first, true);
    held_skip_ready(&held);
    expect_finished(1, 0, 3);
}
