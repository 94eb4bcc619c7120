/* The log: loads, snapshots, trimming, carrying and replay. */
#include "tests/support/test.h"
#include "tests/unit/broker/queue/core/rig.h"

RIG_TEST(a_load_from_any_offset_up_to_the_last_snapshot_gives_the_state_of_the_leader)
{
    rig.segment_records = UINT32_MAX;
    rig_play_scene();
    assert_true(rig_stats().snapshots > 2);
    for (uint64_t from = 0; from <= rig.snapshot_begin; from++) {
        rig_check_load(from);
    }
    struct ledger *late = rig_load(rig.snapshot_begin + 1, rig.end);
    assert_int_equal(ledger_start(late, rig.now_ms, rig.end), STATUS_CORRUPT);
    ledger_free(late);
}

RIG_TEST(every_prefix_of_the_log_is_a_ledger_that_a_new_leader_continues)
{
    for (uint64_t end = 1;; end++) {
        rig_open(rig_tiny_options());
        rig.segment_records = UINT32_MAX;
        rig_play_scene();
        if (end > rig.end) {
            break;
        }
        rig.commit = 0;
        assert_int_equal(rig_fail_over(end), STATUS_OK);
        rig.holds_requests = false;
        rig_churn(2);
        rig_check_load(0);
        rig_check_load(rig.snapshot_begin);
    }
}

RIG_TEST(a_record_of_a_newer_format_or_an_unknown_kind_stops_the_ledger)
{
    const uint8_t records[][10] = {{3, 3, 1}, {1, 63, 1}, {1, 15, 1}};
    const enum status statuses[] = {STATUS_UNSUPPORTED, STATUS_UNSUPPORTED, STATUS_CORRUPT};
    for (size_t i = 0; i < 3; i++) {
        struct ledger *ledger = rig_load(0, 0);
        assert_int_equal(ledger_load(ledger, 1, bytes_of(records[i], 10)), statuses[i]);
        assert_int_equal(ledger_start(ledger, rig.now_ms, 2), statuses[i]);
        ledger_free(ledger);
    }
}

RIG_TEST(old_messages_are_carried_and_keep_their_ids_receipts_and_order)
{
    uint64_t id = SEND(JOBS, "a b c d e f g")->send->results[2]->id;
    SEND(JOBS, "h i j k", .delay_ms = HOUR);
    SEND(JOBS, "l", .delay_ms = HOUR);
    struct rig_call *first = RECEIVE(JOBS, .max = 1, .visibility_ms = HOUR);
    uint64_t old_end = rig.end;
    rig.is_cold = true;
    rig_churn(30);
    assert_true(rig.start > old_end);
    assert_true(rig_stats().carried_bytes < rig.bytes / 2);
    rig_fail_over(rig.end);
    assert_settles(OK, CHANGE_VISIBILITY, first, 0, JOBS);
    assert_memory_equal(rig_show(JOBS, 0, id)->body.data, "c", 1);
    rig_pass(HOUR);
    rig.is_cold = false;
    assert_string_equal(rig_drain(JOBS), "a b c d e f g h i j k l");
}

RIG_TEST(a_quiet_ledger_is_trimmed_after_the_commit_of_a_snapshot_and_then_rests)
{
    rig.options.snapshot_bytes = rig.options.carry_bytes = UINT32_MAX;
    rig_fail_over(rig.end);
    rig_churn(3);
    SEND(JOBS, "stays");
    rig.holds_commits = true;
    rig_pass(10 * SECOND);
    rig_pass(10 * SECOND);
    assert_true(rig.snapshot_begin > 0 && rig.start == 0);
    rig.holds_commits = false;
    rig_run();
    assert_true(rig.start > 0);
    rig_pass(HOUR);
    uint64_t end = rig.end;
    rig_pass(2 * HOUR);
    assert_int_equal(rig.end, end);
}

RIG_TEST(the_scattered_bodies_of_a_run_are_carried_once_unless_the_disk_is_low)
{
    rig.segment_records = UINT32_MAX;
    rig.conditions.disk_low = rig.is_cold = true;
    uint64_t id = 0;
    for (const char *digit = "3142"; *digit != '\0'; digit++) {
        const char word[] = {*digit, '\0'};
        id = SEND(JOBS, word, .delay_ms = (uint64_t)(*digit - '0') * MINUTE)->send->results[0]->id;
        rig_churn(1);
    }
    assert_int_equal(rig_stats().carried_bytes, 0);
    rig.conditions.disk_low = false;
    for (int leader = 0; leader < 2; leader++) {
        rig_fail_over(rig.end);
        rig_pass(HOUR);
        assert_true((rig_stats().carried_bytes > 0) == (leader == 0));
    }
    rig.damaged = id;
    assert_string_equal(rig_drain(JOBS), "1 2 3 4");
}

RIG_TEST(a_slowly_consumed_backlog_does_not_keep_what_its_neighbour_has_deleted)
{
    rig.conditions.keep_ms = 3 * MINUTE;
    SEND(JOBS, "a b c d e f g h i j");
    rig_churn(30);
    uint64_t half = rig.end / 2;
    for (int i = 0; i < 6; i++) {
        assert_settles(OK, DELETE, RECEIVE(JOBS, .max = 1), 0, JOBS);
        for (int k = 0; k < 4; k++) {
            rig_pass(30 * SECOND);
        }
    }
    assert_true(rig.start > half);
    assert_string_equal(HISTORY(JOBS), "f");
    assert_string_equal(rig_drain(JOBS), "g h i j");
}

RIG_TEST(a_low_disk_gets_back_a_third_of_a_ledger_and_then_carrying_rests)
{
    static char body[2000];
    memset(body, 'x', sizeof(body) - 1);
    rig.options.carry_bytes = rig.options.snapshot_bytes = 128 * 1024;
    rig.options.page_refs = 16;
    rig.segment_records = 32;
    rig.checks_loads = false;
    rig_fail_over(rig.end);
    for (int i = 0; i < 600; i++) {
        SEND(i % 3 == 0 ? DEAD_JOBS : JOBS, body);
    }
    rig_purge(WITH(DEAD_JOBS));
    uint64_t half = rig.end / 2, carried[3];
    for (int round = 0; round < 3; round++) {
        rig.conditions.disk_low = round > 0;
        for (int i = 0; i < 200; i++) {
            rig_pass(SECOND);
        }
        carried[round] = rig_stats().carried_bytes;
    }
    assert_true(carried[0] == 0 && carried[1] == carried[2] && rig.start > half / 2);
    assert_counts(JOBS, "400 0 0 0");
}

RIG_TEST(a_restored_backlog_is_not_carried_onto_a_low_disk)
{
    static char body[2000];
    memset(body, 'x', sizeof(body) - 1);
    rig.options.carry_bytes_per_second = UINT64_C(64) * 1024;
    rig.checks_loads = false;
    rig_fail_over(rig.end);
    for (int i = 0; i < 600; i++) {
        SEND(JOBS, body);
    }
    rig.conditions.log_start = rig.end;
    for (int i = 0; i < 1000 && rig_stats().carried_bytes == 0; i++) {
        rig_pass(SECOND);
    }
    uint64_t begun = rig_stats().carried_bytes, carried[2];
    for (int round = 0; round < 2; round++) {
        rig.conditions.disk_low = round == 0;
        for (int i = 0; i < 400; i++) {
            rig_pass(SECOND);
        }
        carried[round] = rig_stats().carried_bytes;
    }
    assert_true(begun > 0 && carried[0] == begun && carried[1] > begun);
    assert_counts(JOBS, "600 0 0 0");
}

RIG_TEST(nothing_is_carried_onto_a_full_disk)
{
    rig.conditions.disk_low = rig.conditions.disk_full = true;
    SEND(JOBS, "a");
    rig_churn(10);
    assert_int_equal(rig_stats().carried_bytes, 0);
    rig.conditions.disk_full = false;
    rig_churn(1);
    assert_true(rig.start > 0);
}

RIG_TEST(deleted_messages_can_be_replayed_while_they_are_kept)
{
    rig.conditions.keep_ms = HOUR;
    SEND(JOBS, "a b c");
    rig_drain(JOBS);
    rig_pass(40 * MINUTE);
    SEND(JOBS, "d e");
    rig_drain(JOBS);
    rig_churn(5);
    rig_fail_over(rig.end);
    assert_string_equal(HISTORY(JOBS, .max = 2), "a b c d e");
    assert_string_equal(HISTORY(JOBS, .until_ms = RIG_START_MS), "a b c");
    assert_string_equal(HISTORY(JOBS, .since_ms = RIG_START_MS + 1), "d e");
    rig_pass(30 * MINUTE);
    assert_string_equal(HISTORY(JOBS), "d e");
    uint64_t start = rig.start;
    rig.conditions.disk_low = true;
    rig_pass(SECOND);
    assert_true(start > 0 && rig.start > start);
    rig_fail_over(rig.end);
    rig.conditions.disk_low = false;
    rig.may_fail = true;
    assert_string_equal(HISTORY(JOBS), "");
}
