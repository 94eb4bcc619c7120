/* Dead letters, redrive tasks, and queues over streams. */
#include "tests/support/test.h"
#include "tests/unit/broker/queue/core/rig.h"

/* Its messages have used up their one receive. */
static struct rig_call *spend(uint64_t part, const char *words)
{
    rig_queue(part)->settings.max_receives = 1;
    SEND(part, words);
    struct rig_call *receive = RECEIVE(part);
    rig_pass(MINUTE);
    return receive;
}

static void redrive(uint64_t part, struct ledger_redrive order)
{
    ledger_redrive(rig.ledger, rig.now_ms, part / 100, part, &order);
    rig_run();
}

static void confirm_one_of_two(uint64_t part, uint64_t dead)
{
    rig_queue(part)->settings.max_receives = 1;
    SEND(part, "a b");
    struct rig_call *first = RECEIVE(part, .is_tentative = true);
    assert_settles(OK, CHANGE_VISIBILITY, first, 0, part);
    assert_counts(part, "0 2 0 0");
    rig_fail_over(rig.end);
    rig_pass(MINUTE);
    struct rig_call *spent = NULL;
    for (int retry = 0; retry < 2; retry++) {
        spent = RECEIVE(part, .attempt = 7777, .is_tentative = true);
        assert_string_equal(rig_bodies(spent), "a b");
        assert_int_equal(spent->receive->messages[0]->receive_count, 0);
    }
    assert_settles(OK, UNDO_RECEIVE, spent, 0, part, .confirms = true);
    assert_settles(OK, UNDO_RECEIVE, spent, 1, part);
    rig_fail_over(rig.end);
    assert_string_equal(rig_drain(dead), "a");
    assert_receives("b", part, .is_tentative = true);
    rig_pass(MINUTE);
    assert_receives("", part); /* no consumer gets it beyond the limit */
    assert_string_equal(rig_drain(dead), "b");
}

RIG_TEST(a_tentative_receive_makes_a_dead_letter_only_when_it_is_confirmed)
{
    confirm_one_of_two(JOBS, DEAD_JOBS);
    confirm_one_of_two(ORDERS, DEAD_ORDERS);
}

RIG_TEST(another_consumer_moves_a_message_whose_poller_is_gone)
{
    rig_queue(JOBS)->settings.max_receives = 1;
    SEND(JOBS, "a");
    assert_receives("a", JOBS, .is_tentative = true);
    rig_pass(MINUTE);
    assert_receives("", JOBS);
    assert_string_equal(rig_drain(DEAD_JOBS), "a");
}

RIG_TEST(a_group_waits_for_its_unconfirmed_dead_letters)
{
    rig_queue(ORDERS)->settings.max_receives = 1;
    SEND(ORDERS, "a1 a2 a3 a4");
    assert_receives("a1 a2", ORDERS, .max = 2, .is_tentative = true);
    for (int round = 0; round < 2; round++) {
        rig_pass(MINUTE);
        assert_receives("a1 a2", ORDERS, .attempt = 7777, .is_tentative = true);
    }
    rig_fail_over(rig.end);
    struct rig_call *spent = RECEIVE(ORDERS, .attempt = 7777, .is_tentative = true);
    assert_string_equal(rig_bodies(spent), "a1 a2");
    assert_settles(OK, UNDO_RECEIVE, spent, 0, ORDERS, .confirms = true);
    assert_settles(OK, UNDO_RECEIVE, spent, 1, ORDERS, .confirms = true);
    assert_receives("a3 a4", ORDERS, .is_tentative = true);
    assert_string_equal(rig_drain(DEAD_ORDERS), "a1 a2");
}

RIG_TEST(a_counted_dead_letter_leaves_although_the_limit_is_raised)
{
    rig_queue(JOBS)->settings.max_receives = 1;
    SEND(JOBS, "a");
    assert_receives("a", JOBS, .is_tentative = true);
    rig_pass(MINUTE);
    struct rig_call *spent = RECEIVE(JOBS, .is_tentative = true);
    rig_queue(JOBS)->settings.max_receives = 5;
    assert_settles(OK, UNDO_RECEIVE, spent, 0, JOBS, .confirms = true);
    assert_receives("", JOBS);
    assert_string_equal(rig_drain(DEAD_JOBS), "a");
}

RIG_TEST(a_dead_letter_gets_one_attempt_in_a_queue_with_a_limit_of_its_own)
{
    spend(JOBS, "a");
    assert_receives("", JOBS);
    rig_queue(DEAD_JOBS)->settings.max_receives = 1;
    rig_queue(DEAD_JOBS)->settings.dead_letter_queue = rig_queue(JOBS)->row.name;
    struct rig_call *untried = RECEIVE(DEAD_JOBS, .is_tentative = true);
    assert_int_equal(untried->receive->messages[0]->receive_count, 2);
    assert_settles(OK, UNDO_RECEIVE, untried, 0, DEAD_JOBS);
    for (int tries = 0; tries < 2; tries++) {
        const struct rig_call *got = RECEIVE(DEAD_JOBS, .is_tentative = true);
        assert_int_equal(got->receive->messages[0]->receive_count, tries == 0 ? 2 : 0);
        rig_pass(MINUTE);
    }
}

RIG_TEST(a_lowered_limit_makes_no_dead_letter_without_a_confirmation)
{
    rig_queue(JOBS)->settings.max_receives = 5;
    SEND(JOBS, "a");
    struct rig_call *got = RECEIVE(JOBS, .is_tentative = true);
    assert_settles(OK, CHANGE_VISIBILITY, got, 0, JOBS);
    assert_settles(OK, CHANGE_VISIBILITY, got, 0, JOBS, .visibility_ms = AT_ONCE);
    rig_queue(JOBS)->settings.max_receives = 1;
    rig_fail_over(rig.end);
    got = RECEIVE(JOBS, .is_tentative = true);
    assert_string_equal(rig_bodies(got), "a");
    assert_int_equal(got->receive->messages[0]->receive_count, 0);
    assert_settles(OK, UNDO_RECEIVE, got, 0, JOBS, .confirms = true);
    assert_receives("", JOBS);
    assert_string_equal(rig_drain(DEAD_JOBS), "a");
}

RIG_TEST(an_old_dead_letter_that_arrives_after_a_raise_gets_the_new_retention)
{
    rig_queue(DEAD_JOBS)->settings.retention_s = 60;
    SEND(DEAD_JOBS, "expired");
    uint64_t sent_ms = spend(JOBS, "a")->receive->messages[0]->sent_ms;
    rig_pass(HOUR);
    rig_queue(DEAD_JOBS)->row.raised_ms = rig.now_ms;
    rig_queue(DEAD_JOBS)->row.expired_ms = rig.now_ms - MINUTE;
    rig_queue(DEAD_JOBS)->settings.retention_s = 24 * 3600;
    RECEIVE(JOBS);
    rig_pass(MINUTE);
    rig_fail_over(rig.end);
    assert_counts(DEAD_JOBS, "1 0 0 0");
    const struct rig_call *got = RECEIVE(DEAD_JOBS);
    assert_string_equal(rig_bodies(got), "a");
    assert_int_equal(got->receive->messages[0]->sent_ms, sent_ms);
}

RIG_TEST(an_expired_dead_letter_behind_a_younger_message_stays_expired)
{
    rig.options.page_refs = 3;
    rig_fail_over(rig.end);
    spend(JOBS, "old");
    rig_pass(HOUR);
    SEND(DEAD_JOBS, "a");
    RECEIVE(JOBS);
    rig_pass(SECOND);
    SEND(DEAD_JOBS, "b c d");
    assert_counts(DEAD_JOBS, "5 0 0 0");
    rig_queue(DEAD_JOBS)->settings.retention_s = 600;
    assert_counts(DEAD_JOBS, "4 0 0 0");
    rig_queue(DEAD_JOBS)->settings.retention_s = 24 * 3600;
    assert_counts(DEAD_JOBS, "4 0 0 0");
    rig_fail_over(rig.end);
    assert_receives("a b c d", DEAD_JOBS);
}

RIG_TEST(a_spent_message_leaves_when_a_receive_meets_it_and_keeps_its_history)
{
    struct rig_call *first = spend(JOBS, "a b");
    assert_settles(OK, DELETE, first, 1, JOBS);
    assert_counts(DEAD_JOBS, "0 0 0 0");
    assert_receives("", JOBS);
    assert_counts(JOBS, "0 0 0 0");
    struct rig_call *dead = RECEIVE(DEAD_JOBS);
    assert_string_equal(rig_bodies(dead), "a");
    const Weir__QueueMessage *message = dead->receive->messages[0];
    assert_int_equal(message->receive_count, 2);
    assert_int_equal(message->sent_ms, RIG_START_MS);
    assert_int_equal(message->origin->id, first->receive->messages[0]->id);
    assert_string_equal(message->origin->source_name, "jobs");
}

RIG_TEST(a_transfer_waits_for_the_commit_of_its_leave)
{
    spend(JOBS, "a");
    rig.holds_commits = true;
    RECEIVE(JOBS);
    assert_true(list_empty(&rig.requests));
    assert_int_equal(rig_part(JOBS).transfer_ms, rig.now_ms);
}

RIG_TEST(lost_replies_a_failover_and_a_closed_target_store_each_dead_letter_once)
{
    spend(JOBS, "a b c d e");
    rig.loses_replies = true;
    RECEIVE(JOBS);
    rig_pass(SECOND);
    assert_counts(JOBS, "0 5 0 0");
    uint64_t child = rig_add_layout(DEAD_JOBS, 1);
    rig_fail_over(rig.end);
    rig.loses_replies = false;
    rig_run();
    assert_counts(JOBS, "0 0 0 0");
    assert_string_equal(rig_drain(DEAD_JOBS), "a b");
    assert_string_equal(rig_drain(child), "c d e");
}

RIG_TEST(a_leaving_message_holds_its_group_and_returns_if_the_target_is_deleted)
{
    spend(ORDERS, "a1");
    SEND(ORDERS, "a2 b1");
    rig.holds_requests = true;
    assert_string_equal(rig_drain(ORDERS), "b1");
    rig_queue(DEAD_ORDERS)->is_deleted = true;
    rig.holds_requests = false;
    rig_run();
    assert_string_equal(rig_drain(ORDERS), "a1 a2");
}

RIG_TEST(fifo_dead_letters_keep_their_order_through_closed_parts_and_back)
{
    spend(ORDERS, "a1 a2 a3 a4 a5");
    SEND(ORDERS, "a6");
    rig_add_layout(DEAD_ORDERS, 2);
    uint64_t newest = rig_add_layout(DEAD_ORDERS, 1);
    assert_string_equal(rig_drain(ORDERS), "a6");
    assert_string_equal(PEEK(newest), "a1 a2 a3 a4 a5");
    redrive(newest, (struct ledger_redrive){.task = 1});
    assert_int_equal(rig_part(newest).redrive_state, LEDGER_REDRIVE_COMPLETED);
    struct rig_call *back = RECEIVE(ORDERS);
    assert_string_equal(rig_bodies(back), "a1 a2 a3 a4 a5");
    assert_int_equal(back->receive->messages[0]->receive_count, 1);
    assert_null(back->receive->messages[0]->origin);
}

RIG_TEST(a_redrive_keeps_its_rate_and_leaves_what_is_later_or_in_flight)
{
    const struct ledger_redrive order = {.task = 1, .destination = 1, .interval_us = 1000000};
    SEND(DEAD_JOBS, "a b c d");
    RECEIVE(DEAD_JOBS, .max = 1);
    redrive(DEAD_JOBS, order);
    SEND(DEAD_JOBS, "later");
    rig_pass(SECOND + 1);
    assert_string_equal(PEEK(JOBS), "b c");
    rig_fail_over(rig.end);
    rig_pass(SECOND);
    redrive(DEAD_JOBS, order);
    const struct ledger_part part = rig_part(DEAD_JOBS);
    assert_int_equal(part.redrive_state, LEDGER_REDRIVE_COMPLETED);
    assert_int_equal(part.redrive_moved, 3);
    assert_int_equal(part.redrive_total, 3);
    assert_string_equal(PEEK(DEAD_JOBS), "a later");
}

RIG_TEST(a_redrive_is_cancelled_or_fails_without_losing_messages)
{
    SEND(DEAD_JOBS, "a b c");
    redrive(DEAD_JOBS, (struct ledger_redrive){.task = 1});
    assert_int_equal(rig_part(DEAD_JOBS).redrive_state, LEDGER_REDRIVE_NO_SOURCE);
    redrive(DEAD_JOBS, (struct ledger_redrive){.task = 2, .destination = 99});
    assert_int_equal(rig_part(DEAD_JOBS).redrive_state, LEDGER_REDRIVE_NO_DESTINATION);
    redrive(DEAD_JOBS, (struct ledger_redrive){.task = 3, .destination = 1, .interval_us = 9000});
    redrive(DEAD_JOBS, (struct ledger_redrive){.task = 3, .cancel = true});
    rig_pass(MINUTE);
    assert_int_equal(rig_part(DEAD_JOBS).redrive_state, LEDGER_REDRIVE_CANCELLED);
    assert_string_equal(PEEK(DEAD_JOBS), "b c");
}

RIG_TEST(a_redrive_waits_for_that_of_an_older_part_and_not_for_what_that_leaves)
{
    const struct ledger_redrive order = {.task = 1, .destination = ORDERS / 100};
    SEND(DEAD_ORDERS, "a1 b1");
    uint64_t child = rig_add_layout(DEAD_ORDERS, 1);
    SEND(child, "a2 b2");
    RECEIVE(DEAD_ORDERS, .max = 1);
    redrive(child, order);
    rig_pass(SECOND);
    assert_int_equal(rig_part(child).redrive_state, LEDGER_REDRIVE_RUNNING);
    redrive(DEAD_ORDERS, order);
    rig_pass(SECOND);
    assert_int_equal(rig_part(child).redrive_state, LEDGER_REDRIVE_COMPLETED);
    assert_string_equal(PEEK(ORDERS), "b1 b2");
}

RIG_TEST(a_redrive_takes_over_the_rate_of_parts_that_are_done)
{
    SEND(DEAD_JOBS, "a b c");
    redrive(DEAD_JOBS, (struct ledger_redrive){.task = 1, .destination = 1, .interval_us = 320000});
    redrive(DEAD_JOBS, (struct ledger_redrive){.task = 1, .destination = 1, .interval_us = 10000});
    rig_pass(30);
    assert_string_equal(PEEK(JOBS), "a b c");
}

RIG_TEST(a_dead_letter_queue_that_does_not_reply_holds_up_no_transfer_to_another)
{
    rig.silent_queue = DEAD_JOBS / 100;
    spend(JOBS, "a");
    RECEIVE(JOBS);
    rig_pass(SECOND);
    uint64_t stuck = rig_part(JOBS).transfer_number;
    rig_queue(CLICKS)->row.kind = WEIR__QUEUE_ROW__KIND__STANDARD;
    rig_queue(JOBS)->settings.dead_letter_queue = rig_queue(CLICKS)->row.name;
    spend(JOBS, "b c d");
    RECEIVE(JOBS);
    assert_string_equal(PEEK(CLICKS), "b c d");
    assert_int_equal(rig_part(JOBS).transfer_number, stuck);
    rig.silent_queue = 0;
    rig_run();
    assert_string_equal(PEEK(DEAD_JOBS), "a");
}

RIG_TEST(a_dead_letter_that_is_stuck_holds_up_no_redrive)
{
    rig.silent_queue = DEAD_ORDERS / 100;
    spend(ORDERS, "a1");
    RECEIVE(ORDERS);
    rig_pass(SECOND);
    SEND(ORDERS, "a2 b1 b2");
    rig_queue(JOBS)->row.kind = WEIR__QUEUE_ROW__KIND__FIFO;
    redrive(ORDERS, (struct ledger_redrive){.task = 1, .destination = JOBS / 100});
    assert_string_equal(PEEK(JOBS), "b1 b2");
    assert_int_equal(rig_part(ORDERS).redrive_state, LEDGER_REDRIVE_RUNNING);
    rig_pass(MINUTE);
    assert_int_equal(rig_part(ORDERS).redrive_state, LEDGER_REDRIVE_COMPLETED);
    rig.silent_queue = 0;
    rig_run();
    assert_string_equal(PEEK(DEAD_ORDERS), "a1");
    assert_receives("a2", ORDERS);
}

RIG_TEST(the_delay_of_a_fifo_queue_holds_for_dead_letters_too)
{
    rig_queue(DEAD_ORDERS)->settings.delay_s = 1;
    spend(ORDERS, "a1");
    assert_receives("", ORDERS);
    assert_counts(DEAD_ORDERS, "0 0 1 0");
}

static void add_cursors(void)
{
    const struct ledger_cursor cursors[] = {{.shard = 0, .offset = 1}, {.shard = 1}};
    ledger_add_cursors(rig.ledger, rig.now_ms, CLICKS / 100, CLICKS, cursors, 2);
}

RIG_TEST(only_a_new_cursor_moves_to_the_start_and_the_next_leader_knows_it)
{
    add_cursors();
    rig.shards[0].end = rig.shards[1].end = 3;
    for (uint32_t shard = 0; shard < 3; shard++) {
        ledger_move_cursor(rig.ledger, rig.now_ms, CLICKS, 0,
                           (struct ledger_cursor){.shard = shard, .offset = 2});
    }
    rig_run();
    assert_int_equal(rig_part(CLICKS).counters.expired, 0);
    rig_fail_over(rig.end);
    assert_string_equal(PEEK(CLICKS, .max = 2), "0.1 0.2 1.2");
}

RIG_TEST(shards_take_turns_and_one_that_has_ended_is_not_read_again)
{
    add_cursors();
    struct rig_call *wait = WAIT(CLICKS);
    rig.shards[0].end = rig.shards[1].end = 3;
    rig.shards[1].has_ended = true;
    ledger_on_change(rig.ledger, CLICKS);
    rig_run();
    assert_true(wait->is_done);
    assert_string_equal(PEEK(CLICKS, .max = 2), "0.1 0.2 1.0 1.1 1.2");
    assert_non_null(rig_show(CLICKS, 1, 2));
    assert_null(rig_show(CLICKS, 0, 0));
    assert_receives("0.1", CLICKS, .max = 1);
    assert_receives("1.0", CLICKS, .max = 1);
    assert_counts(CLICKS, "3 2 0 0");
    assert_string_equal(rig_drain(CLICKS), "0.2 1.1 1.2");
    rig_fail_over(rig.end);
    add_cursors();
    assert_int_equal(rig_part(CLICKS).cursors, 1);
    rig.shards[0].start = 2;
    rig_pass(MINUTE);
    assert_receives("1.0", CLICKS);
    assert_counts(CLICKS, "0 1 0 0");
}

RIG_TEST(built_in_dead_letters_are_received_acknowledged_and_restored)
{
    rig_queue(CLICKS)->settings.max_receives = 1;
    rig.shards[1].end = 4;
    add_cursors();
    RECEIVE(CLICKS);
    struct rig_call *wait = WAIT(CLICKS, .dead = true);
    assert_false(wait->is_done);
    rig_pass(30 * SECOND);
    assert_true(wait->is_done);
    assert_counts(CLICKS, "0 0 0 4");
    struct rig_call *dead = RECEIVE(CLICKS, .dead = true, .max = 3);
    rig_fail_over(rig.end);
    assert_settles(OK, DELETE, dead, 0, CLICKS, .dead = true);
    assert_settles(OK, RESTORE, dead, 1, CLICKS, .dead = true);
    rig_pass(MINUTE);
    struct rig_call *restored = RECEIVE(CLICKS);
    assert_string_equal(rig_bodies(restored), "1.1");
    assert_int_equal(restored->receive->messages[0]->receive_count, 1);
    assert_receives("1.2 1.3", CLICKS, .dead = true);
}

static bool is_stored_as_new(uint64_t number, uint64_t logged_ms)
{
    static uint8_t source[16] = {1};
    Weir__QueueSend__Entry entry, *entries[] = {&entry};
    weir__queue_send__entry__init(&entry);
    entry.number = number;
    entry.logged_ms = logged_ms;
    Weir__QueueSend *send = rig_request(&weir__queue_send__descriptor, JOBS);
    send->source = (ProtobufCBinaryData){sizeof(source), source};
    send->entries = entries;
    send->n_entries = 1;
    return !rig_call(LEDGER_SEND, send, false)->send->results[0]->duplicate;
}

RIG_TEST(a_used_number_with_a_later_time_is_a_new_message)
{
    assert_true(is_stored_as_new(9, RIG_START_MS));
    rig_churn(50);
    rig_fail_over(rig.end);
    assert_false(is_stored_as_new(9, RIG_START_MS));
    assert_true(is_stored_as_new(3, RIG_START_MS + 1));
    assert_false(is_stored_as_new(3, RIG_START_MS + 1));
    assert_true(is_stored_as_new(4, RIG_START_MS - HOUR));
    assert_false(is_stored_as_new(3, RIG_START_MS + 1));
}

RIG_TEST(a_message_from_release_1_0_is_not_stored_again_with_its_time)
{
    assert_true(is_stored_as_new(1, RIG_START_MS));
    assert_true(is_stored_as_new(2, 0));
    assert_false(is_stored_as_new(2, RIG_START_MS + 1));
}
