/* Calls to a standard queue: when they are answered, receipts, delays, waits, limits. */
#include "tests/support/test.h"
#include "tests/unit/broker/queue/core/rig.h"

RIG_TEST(messages_come_in_the_order_of_sending_also_from_pages_on_disk)
{
    SEND(JOBS, "a b c d e f g h");
    rig_fail_over(rig.end);
    rig.is_cold = true;
    assert_counts(JOBS, "8 0 0 0");
    assert_string_equal(rig_drain(JOBS), "a b c d e f g h");
    assert_counts(JOBS, "0 0 0 0");
}

RIG_TEST(a_call_that_wrote_is_answered_at_its_commit)
{
    SEND(JOBS, "a");
    struct rig_call *first = RECEIVE(JOBS);
    rig.holds_commits = true;
    struct rig_call *send = SEND(JOBS, "b"), *receive = RECEIVE(JOBS);
    struct rig_call *deletion = SETTLE_CALL(DELETE, first, 0, JOBS);
    struct rig_call *again = SETTLE_CALL(DELETE, first, 0, JOBS);
    assert_false(send->is_done || receive->is_done || deletion->is_done || again->is_done);
    assert_receives("", JOBS);
    rig.holds_commits = false;
    rig_run();
    assert_true(send->is_done && deletion->is_done && again->is_done);
    assert_string_equal(rig_bodies(receive), "b");
}

RIG_TEST(a_call_that_wrote_nothing_needs_a_confirmation_or_a_later_commit)
{
    uint64_t id = SEND(JOBS, "a b")->send->results[1]->id;
    rig.holds_confirmations = true;
    struct rig_call *retry = SEND(JOBS, "a b", .is_retry = true);
    assert_false(retry->is_done);
    assert_receives("a b", JOBS);
    assert_true(retry->is_done);
    assert_int_equal(retry->send->results[1]->id, id);
}

RIG_TEST(the_end_of_a_leadership_ends_all_calls_and_keeps_messages_in_flight)
{
    SEND(JOBS, "a");
    RECEIVE(JOBS);
    rig.holds_commits = true;
    struct rig_call *wait = WAIT(ORDERS), *send = SEND(JOBS, "b");
    rig_fail_over(rig.commit);
    rig.holds_commits = false;
    assert_int_equal(wait->status, STATUS_NOT_LEADER);
    assert_int_equal(send->status, STATUS_NOT_LEADER);
    rig_pass(30 * SECOND - 1);
    assert_receives("", JOBS);
    rig_pass(1);
    const Weir__QueueMessage *message = RECEIVE(JOBS)->receive->messages[0];
    assert_int_equal(message->receive_count, 2);
    assert_int_equal(message->first_receive_ms, RIG_START_MS);
}

RIG_TEST(only_the_newest_receipt_changes_the_visibility_and_any_deletes)
{
    SEND(JOBS, "a");
    struct rig_call *old = RECEIVE(JOBS, .visibility_ms = AT_ONCE), *newest = RECEIVE(JOBS);
    assert_settles(NOT_FOUND, CHANGE_VISIBILITY, old, 0, JOBS);
    rig_pass(HOUR);
    assert_settles(LIMIT, CHANGE_VISIBILITY, newest, 0, JOBS, .visibility_ms = 12 * HOUR);
    assert_settles(OK, CHANGE_VISIBILITY, newest, 0, JOBS, .visibility_ms = 11 * HOUR);
    assert_counts(JOBS, "0 1 0 0");
    assert_settles(OK, DELETE, old, 0, JOBS);
    assert_counts(JOBS, "0 0 0 0");
}

RIG_TEST(a_repeated_attempt_gets_the_same_messages_and_restarts_their_timeout)
{
    SEND(JOBS, "a b c");
    struct rig_call *first = RECEIVE(JOBS, .max = 2, .attempt = 7);
    rig_pass(20 * SECOND);
    rig_fail_over(rig.end);
    struct rig_call *second = RECEIVE(JOBS, .attempt = 7);
    assert_string_equal(rig_bodies(second), "a b");
    assert_int_equal(second->receive->messages[1]->receipt, first->receive->messages[1]->receipt);
    assert_int_equal(second->receive->messages[1]->receive_count, 1);
    rig_pass(20 * SECOND);
    assert_receives("c", JOBS);
}

RIG_TEST(a_receive_is_undone_once)
{
    SEND(JOBS, "a");
    RECEIVE(JOBS, .visibility_ms = AT_ONCE);
    struct rig_call *lost = RECEIVE(JOBS);
    assert_settles(OK, UNDO_RECEIVE, lost, 0, JOBS);
    assert_settles(OK, UNDO_RECEIVE, lost, 0, JOBS);
    assert_int_equal(RECEIVE(JOBS)->receive->messages[0]->receive_count, 2);
}

RIG_TEST(messages_that_always_come_back_starve_no_others)
{
    SEND(JOBS, "a b c");
    const char *const expected[] = {"a", "a", "b", "a", "c", "b", "a", "c"};
    for (size_t i = 0; i < sizeof(expected) / sizeof(*expected); i++) {
        assert_receives(expected[i], JOBS, .max = 1, .visibility_ms = AT_ONCE);
    }
}

RIG_TEST(a_reply_stops_at_its_size_but_has_one_message)
{
    SEND(JOBS, "aaaaaa bb cc dd");
    assert_receives("aaaaaa", JOBS, .max_bytes = 4);
    struct rig_call *two = RECEIVE(JOBS, .max_bytes = 4);
    assert_string_equal(rig_bodies(two), "bb cc");
    assert_true(two->receive->more);
    assert_false(RECEIVE(JOBS)->receive->more);
}

RIG_TEST(delayed_messages_come_by_due_time_from_several_runs)
{
    for (const char *digit = "739182645"; *digit != '\0'; digit++) {
        const char word[] = {*digit, '\0'};
        SEND(JOBS, word, .delay_ms = (uint64_t)(*digit - '0') * SECOND);
    }
    assert_int_equal(rig_part(JOBS).runs, 2);
    rig_fail_over(rig.end);
    rig_pass(4 * SECOND - 1);
    assert_counts(JOBS, "3 0 6 0");
    assert_receives("1 2 3", JOBS);
    rig_pass(6 * SECOND);
    assert_receives("4 5 6 7 8 9", JOBS);
}

RIG_TEST(equal_delays_share_a_run_and_too_many_runs_throttle_delayed_sends)
{
    rig.options.runs_max = 1;
    rig_fail_over(rig.end);
    SEND(JOBS, "a b c d", .delay_ms = MINUTE);
    SEND(JOBS, "e f g h", .delay_ms = MINUTE);
    assert_int_equal(SEND(JOBS, "i j k l", .delay_ms = SECOND)->status, STATUS_OK);
    assert_int_equal(SEND(JOBS, "m", .delay_ms = SECOND)->status, STATUS_THROTTLED);
    assert_int_equal(SEND(JOBS, "n")->status, STATUS_OK);
}

RIG_TEST(a_wait_ends_at_a_due_time_at_a_timeout_and_when_something_is_ready)
{
    SEND(JOBS, "a", .delay_ms = 300);
    for (int i = 0; i < 2; i++) {
        struct rig_call *wait = WAIT(JOBS);
        rig_pass(299);
        assert_false(wait->is_done);
        rig_pass(1);
        assert_true(wait->is_done && wait->wait->ready);
        assert_true(WAIT(JOBS)->is_done);
        RECEIVE(JOBS, .visibility_ms = 300);
    }
}

RIG_TEST(one_message_wakes_one_front_and_the_others_if_it_stays)
{
    struct rig_call *first = WAIT(JOBS), *second = WAIT(JOBS), *third = WAIT(JOBS);
    SEND(JOBS, "a");
    assert_true(first->is_done);
    RECEIVE(JOBS);
    rig_pass(10);
    assert_false(second->is_done);
    SEND(JOBS, "b");
    assert_true(second->is_done && !third->is_done);
    rig_pass(5);
    assert_true(third->is_done);
}

RIG_TEST(an_idle_queue_writes_nothing_and_leaves_memory)
{
    uint64_t end = rig.end;
    RECEIVE(JOBS);
    struct rig_call *wait = WAIT(JOBS), *cancelled = WAIT(JOBS);
    ledger_cancel(rig.ledger, &cancelled->call);
    rig_pass(MINUTE);
    assert_true(wait->is_done && !wait->wait->ready && !cancelled->is_done);
    rig_pass(2 * HOUR);
    assert_int_equal(rig.end, end);
    assert_int_equal(rig_stats().parts, 0);
}

RIG_TEST(a_clock_that_goes_back_hides_no_message_and_strands_no_wait)
{
    SEND(JOBS, "a");
    struct rig_call *wait = WAIT(ORDERS);
    rig.now_ms -= HOUR;
    assert_receives("a", JOBS);
    assert_true(wait->is_done);
    assert_true(rig.deadline_ms <= rig.now_ms + SECOND);
}

RIG_TEST(at_the_limit_of_open_messages_only_those_come_again)
{
    rig.options.part_open_max = 2;
    rig_fail_over(rig.end);
    SEND(JOBS, "a b c");
    struct rig_call *two = RECEIVE(JOBS);
    assert_int_equal(RECEIVE(JOBS)->status, STATUS_LIMIT);
    rig_pass(MINUTE);
    assert_receives("a b", JOBS);
    struct rig_call *wait = WAIT(JOBS);
    assert_false(wait->is_done);
    assert_settles(OK, DELETE, two, 0, JOBS);
    assert_true(wait->is_done);
}

RIG_TEST(low_memory_throttles_large_parts_which_can_still_be_emptied)
{
    rig.conditions.memory_low = true;
    SEND(JOBS, "a b c d e f g");
    assert_int_equal(SEND(JOBS, "h")->status, STATUS_THROTTLED);
    assert_int_equal(SEND(DEAD_JOBS, "x")->status, STATUS_OK);
    assert_receives("a b c", JOBS);
    assert_int_equal(RECEIVE(JOBS)->status, STATUS_THROTTLED);
    rig_pass(MINUTE);
    assert_string_equal(rig_drain(JOBS), "a b c d e f g");
}

RIG_TEST(a_damaged_body_holds_only_its_fifo_group_and_comes_after_its_repair)
{
    rig.damaged = SEND(JOBS, "a b")->send->results[0]->id;
    assert_string_equal(PEEK(JOBS), "b");
    assert_string_equal(rig_drain(JOBS), "b");
    rig.damaged = SEND(ORDERS, "a1 a2 b1")->send->results[0]->id;
    assert_string_equal(rig_drain(ORDERS), "b1");
    rig_pass(MINUTE);
    assert_receives("", ORDERS);
    rig.damaged = 0;
    rig_pass(MINUTE);
    assert_receives("a", JOBS);
    assert_receives("a1 a2", ORDERS);
}

RIG_TEST(a_purge_takes_everything_and_its_retry_nothing)
{
    SEND(JOBS, "a b c d e");
    SEND(JOBS, "f", .delay_ms = MINUTE);
    struct rig_call *one = RECEIVE(JOBS, .max = 1);
    rig_purge(WITH(JOBS));
    SEND(JOBS, "g");
    rig_purge(WITH(JOBS, .is_retry = true));
    assert_counts(JOBS, "1 0 0 0");
    assert_settles(OK, DELETE, one, 0, JOBS);
}

RIG_TEST(messages_expire_on_a_confirmed_clock_and_long_delays_count_from_their_end)
{
    SEND(JOBS, "a b c d");
    SEND(JOBS, "late", .delay_ms = HOUR);
    rig_queue(JOBS)->settings.retention_s = 60;
    rig.conditions.clock_confirmed = false;
    rig_pass(HOUR);
    assert_counts(JOBS, "5 0 0 0");
    rig.conditions.clock_confirmed = true;
    assert_counts(JOBS, "1 0 0 0");
    assert_receives("late", JOBS);
    assert_int_equal(rig_part(JOBS).counters.expired, 4);
}

static void raise_retention_after_expiry(bool is_cold)
{
    SEND(JOBS, "a b c d e");
    rig_pass(HOUR);
    SEND(JOBS, "f g");
    rig_queue(JOBS)->settings.retention_s = 60;
    assert_counts(JOBS, "2 0 0 0");
    rig.is_cold = is_cold;
    rig_queue(JOBS)->settings.retention_s = 24 * 3600;
    assert_receives("f", JOBS, .max = 1);
    assert_int_equal(rig_part(JOBS).counters.expired, 5);
}

RIG_TEST(a_raised_retention_brings_no_expired_message_back)
{
    raise_retention_after_expiry(false);
}

RIG_TEST(a_raised_retention_brings_nothing_back_from_a_page_on_disk)
{
    raise_retention_after_expiry(true);
}

RIG_TEST(a_raised_retention_brings_nothing_back_while_removals_take_several_turns)
{
    rig.options.aside_refs = 1;
    rig.options.page_refs = 7;
    rig_fail_over(rig.end);
    raise_retention_after_expiry(false);
}

static void raise_during_failover(uint64_t former_ms)
{
    rig_queue(JOBS)->settings.retention_s = 60;
    SEND(JOBS, "a");
    rig_pass(20 * SECOND);
    SEND(JOBS, "b");
    rig_pass(20 * SECOND);
    SEND(JOBS, "c d");
    rig_pass(50 * SECOND);
    rig_queue(JOBS)->row.raised_ms = rig.now_ms;
    rig_queue(JOBS)->row.expired_ms = rig.now_ms - former_ms;
    rig_queue(JOBS)->settings.retention_s = 24 * 3600;
    rig_fail_over(rig.end);
    assert_receives("c d", JOBS);
}

RIG_TEST(a_retention_that_is_raised_during_a_failover_brings_nothing_back)
{
    raise_during_failover(MINUTE);
}

RIG_TEST(a_retention_that_is_raised_twice_during_a_failover_brings_nothing_back)
{
    raise_during_failover(65 * SECOND);
}

RIG_TEST(a_raise_by_a_clock_that_was_ahead_expires_nothing)
{
    rig_queue(JOBS)->settings.retention_s = 60;
    SEND(JOBS, "a");
    rig_queue(JOBS)->row.raised_ms = rig.now_ms + HOUR;
    rig_queue(JOBS)->row.expired_ms = rig.now_ms + HOUR - MINUTE;
    rig_queue(JOBS)->settings.retention_s = 24 * 3600;
    SEND(JOBS, "b");
    rig_pass(2 * HOUR);
    rig_fail_over(rig.end);
    assert_receives("a b", JOBS);
}

RIG_TEST(a_part_without_a_row_stays_until_it_expires_or_is_dropped)
{
    SEND(JOBS, "a b c d");
    SEND(ORDERS, "a", .delay_ms = MINUTE);
    struct rig_call *wait = WAIT(ORDERS);
    ledger_drop(rig.ledger, ORDERS);
    assert_int_equal(wait->status, STATUS_EXPIRED);
    rig_queue(JOBS)->is_deleted = true;
    rig_fail_over(rig.end);
    assert_int_equal(RECEIVE(JOBS)->status, STATUS_UNAVAILABLE);
    assert_string_equal(rig_part(JOBS).name, "jobs");
    assert_int_equal(rig_stats().parts, 1);
    rig_pass(100 * HOUR);
    rig_pass(HOUR); /* it stays to report the loss */
    assert_int_equal(rig_stats().parts, 0);
}

RIG_TEST(malformed_requests_are_rejected_and_write_nothing)
{
    char group[LEDGER_TEXT_MAX + 2] = {0};
    memset(group, 'g', sizeof(group) - 1);
    Weir__QueueLook *look = rig_request(&weir__queue_look__descriptor, JOBS);
    look->what = WEIR__QUEUE_LOOK__WHAT__PEEK;
    look->max_messages = 1;
    look->cursor = (ProtobufCBinaryData){.len = 3, .data = (uint8_t *)group};
    const struct rig_call *calls[] = {
        SEND(JOBS, ""),
        SEND(JOBS, "a", .group = group),
        SEND(JOBS, "a", .delay_ms = UINT64_MAX),
        SEND(CLICKS, "a"),
        RECEIVE(JOBS, .max = LEDGER_ENTRIES_MAX + 1),
        RECEIVE(JOBS, .visibility_ms = 13 * HOUR),
        RECEIVE(JOBS, .dead = true),
        WAIT(JOBS, .dead = true),
        rig_settle(WEIR__QUEUE_SETTLE__ACTION__DELETE, NULL, 0, WITH(JOBS)),
        rig_purge(WITH(CLICKS)),
        rig_call(LEDGER_LOOK, look, false),
    };
    for (size_t i = 0; i < sizeof(calls) / sizeof(*calls); i++) {
        assert_int_equal(calls[i]->status, STATUS_INVALID);
    }
    assert_int_equal(rig.end, 1);
}

RIG_TEST(a_peek_selects_by_state_and_group_and_changes_nothing)
{
    SEND(JOBS, "a b c d e");
    uint64_t id = SEND(JOBS, "f g", .group = "x")->send->results[0]->id;
    SEND(JOBS, "h i j k", .delay_ms = MINUTE);
    RECEIVE(JOBS, .max = 2);
    uint64_t end = rig.end;
    assert_string_equal(PEEK(JOBS, .max = 1), "a b c d e f g h i j k");
    assert_string_equal(PEEK(JOBS, .state = WEIR__QUEUE_MESSAGE__STATE__IN_FLIGHT), "a b");
    assert_string_equal(PEEK(JOBS, .state = WEIR__QUEUE_MESSAGE__STATE__DELAYED), "h i j k");
    assert_string_equal(PEEK(JOBS, .group = "x"), "f g");
    assert_string_equal(rig_show(JOBS, 0, id)->group, "x");
    assert_null(rig_show(DEAD_JOBS, 0, id));
    assert_int_equal(rig.end, end);
}

static bool is_watched(uint64_t id)
{
    struct ledger_part part = {0};
    while (part.id != id && ledger_next_watched(rig.ledger, part.id, &part)) {
    }
    return part.id == id;
}

RIG_TEST(a_part_rests_until_a_call_its_time_or_the_sweep)
{
    SEND(JOBS, "a");
    SEND(DEAD_JOBS, "b");
    assert_true(ledger_rest(rig.ledger, JOBS, UINT64_MAX));
    assert_false(is_watched(JOBS));
    assert_true(is_watched(DEAD_JOBS));
    SEND(JOBS, "c");
    assert_true(is_watched(JOBS));

    assert_true(ledger_rest(rig.ledger, JOBS, rig.now_ms + MINUTE));
    rig_run();
    rig_pass(MINUTE - 1);
    assert_false(is_watched(JOBS));
    rig_pass(1);
    assert_true(is_watched(JOBS));

    assert_true(ledger_rest(rig.ledger, JOBS, UINT64_MAX));
    assert_true(ledger_rest(rig.ledger, DEAD_JOBS, UINT64_MAX));
    ledger_watch_resting(rig.ledger, 1);
    assert_true(is_watched(JOBS));
    assert_false(is_watched(DEAD_JOBS));
}
