/* Placement, sizes, updates and the stored form of the schedule. */
#include "base/crc32c.h"
#include "tests/unit/apps/analytics/schedule/scene.h"

TEST(a_thousand_applications_spread_over_all_workers_and_come_to_rest)
{
    begin(APPS_MAX, 40, DIVISION_NONE);
    pass(2);
    assert_int_equal(tasks_of(40), 25);
    s.last_worker = 50;
    pass(2 * AFTER_S);
    for (uint64_t id = 1; id <= 50; id++) {
        assert_in_range(tasks_of(id), 16, 24);
    }
    uint64_t leases = s.schedule.last_lease;
    pass(AFTER_S + 2);
    assert_int_equal(s.schedule.last_lease, leases);
}

TEST(a_silent_worker_loses_its_tasks_but_not_while_nobody_can_write)
{
    begin(4, 2, DIVISION_NONE);
    pass(3);
    s.now_ms += 50000;
    pass(1);
    assert_int_equal(s.schedule.last_lease, 4);
    s.first_worker = 2;
    pass(9);
    assert_int_equal(tasks_of(2), 2);
    pass(3);
    assert_int_equal(tasks_of(2), 4);
    post(1, (struct entry){.type = ENTRY_DELETE, .app = 8});
    post(1, (struct entry){ENTRY_STATUS, 0, 8, 1, .status.errors = 1});
    assert_int_equal(schedule_app(&s.schedule, 8)->tasks->status.errors, 0);
}

TEST(each_stage_is_split_for_its_own_load_and_joined_when_idle)
{
    struct definition_report report;
    begin(1, 4, DIVISION_BY_KEY);
    s.reading = 4000;
    s.computing = 900;
    pass(AFTER_S);
    ASSERT_TASKS(0, 1);
    pass(20 * AFTER_S);
    ASSERT_TASKS(8, 2);
    assert_true(app_report(&s.schedule, s.schedule.apps, &scaling, &report));
    assert_in_range(report.millicores_wanted, 6990, 7000);
    s.apps[0].version++;
    pass(20);
    assert_int_equal(s.schedule.apps->layout.version, 2);
    ASSERT_TASKS(8, 2);
    s.reading = s.computing = 100;
    pass(9 * AFTER_S);
    ASSERT_TASKS(8, 2);
    pass(2 * AFTER_S);
    ASSERT_TASKS(1, 1);
    pass(11 * AFTER_S);
    ASSERT_TASKS(0, 1);
}

TEST(keys_move_although_the_records_of_an_open_window_may_have_expired)
{
    begin(1, 4, DIVISION_BY_KEY);
    s.reading = s.computing = 900;
    pass(5 * AFTER_S);
    ASSERT_TASKS(2, 2);
    s.reading = s.computing = 0;
    s.open_ms = MS_HOUR;
    pass(30 * AFTER_S);
    ASSERT_TASKS(0, 1);
}

TEST(a_lagging_task_is_split_unless_it_only_waits_or_soon_catches_up)
{
    begin(1, 4, DIVISION_BY_SHARD);
    s.lag_ms = 600000;
    s.reading = 20;
    pass(3 * AFTER_S);
    for (s.reading = 1000; s.lag_ms > 60000; s.lag_ms -= 5000) {
        pass(1);
    }
    ASSERT_TASKS(0, 1);
    s.reading = 400;
    pass(3 * AFTER_S);
    ASSERT_TASKS(0, 2);
}

TEST(a_fixed_number_is_kept_as_far_as_shards_and_plan_allow)
{
    const struct {
        enum division division;
        struct parallelism asked;
        uint32_t shards, readers, writers;
    } cases[] = {{DIVISION_BY_KEY, {8, 0}, 12, 5, 3},  {DIVISION_BY_KEY, {8, 0}, 3, 3, 5},
                 {DIVISION_BY_KEY, {8, 4}, 12, 4, 4},  {DIVISION_BY_KEY, {2, 0}, 12, 1, 1},
                 {DIVISION_BY_KEY, {1, 0}, 12, 0, 1},  {DIVISION_BY_KEY, {32, 0}, 99, 16, 8},
                 {DIVISION_READING, {8, 0}, 12, 7, 1}, {DIVISION_BY_SHARD, {8, 0}, 5, 0, 5},
                 {DIVISION_NONE, {8, 0}, 12, 0, 1}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        begin(1, 1, cases[i].division);
        s.profile.parallelism = cases[i].asked;
        s.profile.open_shards = cases[i].shards;
        pass(12 * AFTER_S);
        ASSERT_TASKS(cases[i].readers, cases[i].writers);
    }
}

TEST(an_application_runs_on_while_no_exchange_can_be_created)
{
    begin(1, 2, DIVISION_BY_KEY);
    s.profile.parallelism.tasks = 8;
    s.has_no_exchange = true;
    pass(60);
    assert_int_equal(s.schedule.last_lease, 1);
    assert_true(s.schedule.apps->limit_ms > s.now_ms);
}

TEST(only_an_update_replaces_writers_that_cannot_reach_the_limit)
{
    begin(1, 2, DIVISION_BY_KEY);
    s.profile.parallelism.tasks = 8;
    s.profile.text_sum = 1;
    pass(20);
    s.is_stuck = true;
    s.profile.parallelism.tasks = 1;
    pass(60);
    ASSERT_TASKS(5, 3);
    s.apps[0].version++;
    pass(5);
    ASSERT_TASKS(5, 3);
    pass(10);
    ASSERT_TASKS(0, 1);
    assert_int_equal(s.schedule.apps->tasks->status.interruptions, INTERRUPTED_KEY_MOVE);
}

TEST(an_update_waits_for_current_snapshots_but_not_for_ever)
{
    for (int is_1_0 = 0; is_1_0 < 2; is_1_0++) {
        begin(1, 2, DIVISION_BY_KEY);
        s.profile.parallelism.tasks = 8;
        s.snapshot_ms = s.now_ms;
        s.never_settles = is_1_0;
        pass(20);
        s.first_worker++;
        s.apps[0].version++;
        pass(30);
        assert_int_equal(s.schedule.apps->layout.version, 1);
        assert_int_equal(tasks_of(2), 8);
        s.snapshot_ms = s.now_ms;
        pass(is_1_0 ? 40 : 5);
        assert_int_equal(s.schedule.apps->layout.version, 2);
    }
}

TEST(an_update_waits_for_writers_that_have_yet_to_run)
{
    begin(1, 2, DIVISION_BY_KEY);
    s.profile.parallelism.tasks = 8;
    s.is_starting = true;
    pass(20);
    s.apps[0].version++;
    pass(30);
    assert_int_equal(s.schedule.apps->layout.version, 1);
    s.is_starting = false;
    pass(5);
    assert_int_equal(s.schedule.apps->layout.version, 2);
}

TEST(an_update_waits_for_the_migration_after_a_drain)
{
    enum { ENDS, IS_STUCK, IS_SLOW };
    for (int outcome = ENDS; outcome <= IS_SLOW; outcome++) {
        begin(1, 2, DIVISION_NONE);
        s.profile.text_sum = 3;
        s.is_draining = true;
        pass(5);
        s.first_worker++;
        s.apps[0].version++;
        pass(120);
        assert_int_equal(s.schedule.apps->layout.version, 1);
        assert_int_equal(tasks_of(2), 1);
        s.profile.text_sum = outcome == ENDS ? 1 : 3;
        s.is_stuck = outcome == IS_STUCK;
        pass(outcome == IS_SLOW ? 600 : 5);
        assert_int_equal(s.schedule.apps->layout.version, 2);
        s.is_draining = s.is_stuck = false;
        s.apps[0].version++;
        pass(5);
        assert_int_equal(s.schedule.apps->layout.version, 3);
        assert_int_equal(s.schedule.apps->tasks->status.interruptions,
                         outcome != ENDS ? INTERRUPTED_DRAIN : 0);
        assert_false(s.schedule.apps->tasks->status.is_advice);
    }
}

TEST(an_update_waits_for_as_long_as_the_rebuild_after_a_drain_advances)
{
    begin(1, 2, DIVISION_NONE);
    s.profile.text_sum = 3;
    s.is_draining = true;
    pass(5);
    s.apps[0].version++;
    for (s.reread_ms = 1000; s.reread_ms < 5000; s.reread_ms += 1000) {
        pass(500);
    }
    assert_int_equal(s.schedule.apps->layout.version, 1);
    s.reread_ms = 2000; /* it has restarted */
    pass(120);
    assert_int_equal(s.schedule.apps->layout.version, 2);
}

TEST(a_rebuild_after_a_drain_may_read_its_input_twice)
{
    begin(1, 2, DIVISION_NONE);
    s.profile.text_sum = 3;
    s.is_draining = true;
    pass(5);
    s.apps[0].version++;
    for (int round = 1; round <= 3; round++) {
        for (s.reread_ms = 1000; s.reread_ms < 5000; s.reread_ms += 1000) {
            pass(200);
        }
        assert_int_equal(s.schedule.apps->layout.version, round < 3 ? 1 : 2);
    }
}

TEST(an_error_that_may_pass_does_not_shorten_the_wait_after_a_drain)
{
    begin(1, 2, DIVISION_NONE);
    s.profile.text_sum = 3;
    s.is_draining = s.has_error = true;
    pass(5);
    s.apps[0].version++;
    pass(590);
    assert_int_equal(s.schedule.apps->layout.version, 1);
    pass(20);
    assert_int_equal(s.schedule.apps->layout.version, 2);
}

TEST(a_drain_that_begins_while_an_update_waits_gets_the_whole_time)
{
    begin(1, 2, DIVISION_BY_KEY);
    s.profile.parallelism.tasks = 8;
    pass(20);
    s.profile.text_sum = 3;
    s.apps[0].version++;
    pass(10);
    s.is_draining = true;
    pass(590);
    assert_int_equal(s.schedule.apps->layout.version, 1);
}

TEST(a_crash_is_saved_until_the_checkpoint_has_passed_it)
{
    struct encoder saved = {0};
    begin(1, 1, DIVISION_NONE);
    pass(5);
    post(1, (struct entry){.type = ENTRY_LEAVE});
    schedule_save(&s.schedule, &saved);
    schedule_release(&s.schedule);
    assert_int_equal(schedule_load(&s.schedule, encoded(&saved)), STATUS_OK);
    assert_int_equal(s.schedule.apps->crashed_ms, s.now_ms);
    pass(3);
    assert_int_equal(s.schedule.apps->crashed_ms, 0);
    buf_release(&saved.buf);
}

TEST(a_failed_run_counts_as_a_crash_if_it_may_have_put_rows)
{
    begin(1, 1, DIVISION_NONE);
    pass(5);
    const struct scheduled_app *app = s.schedule.apps;
    struct task_status status = {
        .checkpoint = app->tasks->status.checkpoint, .time_ms = s.now_ms, .trouble = "no output"};
    for (; status.put < 2; status.put++) {
        post(1, (struct entry){ENTRY_STATUS, 0, app->id, app->tasks->lease, .status = status});
        assert_int_equal(app->crashed_ms, status.put > 0 ? s.now_ms + 1 : 0);
    }
    s.schedule.apps->profile.division = DIVISION_BY_SHARD;
    app->tasks->status.put = 0; /* it resumes after this heartbeat */
    post(1, (struct entry){.type = ENTRY_LEAVE});
    assert_int_equal(app->crashed_ms, s.now_ms);
}

TEST(a_warning_does_not_stop_automatic_scaling)
{
    begin(1, 4, DIVISION_BY_KEY);
    s.has_advice = true;
    s.reading = 4000;
    s.computing = 900;
    pass(21 * AFTER_S);
    ASSERT_TASKS(8, 2);
}

TEST(a_field_says_whether_a_trouble_blocks)
{
    static struct definition_report shown;
    const struct task_status cases[] = {{.trouble = "no output"},
                                        {.trouble = "other words", .is_advice = true}};
    begin(1, 1, DIVISION_NONE);
    pass(5);
    const struct scheduled_app *app = s.schedule.apps;
    for (size_t i = 0; i < 2; i++) {
        post(1, (struct entry){ENTRY_STATUS, 0, app->id, app->tasks->lease, .status = cases[i]});
        assert_true(app_report(&s.schedule, app, &scaling, &shown));
        assert_int_equal(report_is_blocked(&shown), !cases[i].is_advice);
        assert_int_equal(shown.tasks[0].millicores, 0);
    }
}

TEST(the_applications_of_an_old_workers_slot_wait_for_its_positions)
{
    begin(1, 1, DIVISION_NONE);
    pass(3);
    post(1, (struct entry){.type = ENTRY_YIELD, .number = 1});
    pass(9);
    assert_int_equal(tasks_of(1), 0);
    const struct position position = {.id = 8, .begin = 1, .time_ms = s.now_ms};
    post(1, (struct entry){.type = ENTRY_IMPORT, .position = position});
    post(1, (struct entry){.type = ENTRY_ADOPT, .number = 1});
    pass(1);
    assert_int_equal(tasks_of(1), 1);
    assert_int_equal(app_checkpoint(s.schedule.apps).time_ms, position.time_ms);
    assert_true(s.schedule.apps->limit_ms > s.now_ms);
}

TEST(positions_are_imported_again_after_all_new_workers_were_away)
{
    begin(1, 1, DIVISION_NONE);
    pass(3);
    s.now_ms += 3600000;
    post(1, (struct entry){.type = ENTRY_IMPORT, .position = {8, 1, s.now_ms, 0}});
    assert_int_equal(app_checkpoint(s.schedule.apps).time_ms, s.now_ms);
}

TEST(a_saved_schedule_loads_whole_or_not_at_all)
{
    struct encoder saved = {0}, again = {0};
    struct schedule loaded = {0};
    begin(2, 2, DIVISION_BY_KEY);
    s.profile.parallelism.tasks = 8;
    pass(20);
    schedule_save(&s.schedule, &saved);
    for (size_t size = 0; size < saved.buf.size; size++) {
        assert_int_equal(schedule_load(&loaded, bytes_of(saved.buf.data, size)), STATUS_CORRUPT);
    }
    assert_int_equal(schedule_load(&loaded, encoded(&saved)), STATUS_OK);
    assert_int_equal(schedule_apply(&loaded, bytes_of_string("{\"n\": 1}"), 1), STATUS_OK);
    assert_int_equal(schedule_apply(&loaded, bytes_of_string("WSQE\x7e\x02"), 1),
                     STATUS_UNSUPPORTED);
    schedule_save(&loaded, &again);
    assert_true(bytes_equal(encoded(&saved), encoded(&again)));
    schedule_release(&loaded);
    buf_release(&saved.buf);
    buf_release(&again.buf);
}

TEST(format_1_keeps_its_bytes)
{
    struct encoder saved = {0};
    begin(0, 0, DIVISION_BY_KEY);
    post(1, (struct entry){.type = ENTRY_JOIN, .worker = {.name = "w", .cores = 3}});
    post(1, (struct entry){.type = ENTRY_RESIZE, .app = 9, .layout = {.version = 4, .writers = 1}});
    post(1, (struct entry){.type = ENTRY_LEASE, .app = 9, .number = 1});
    post(1, (struct entry){ENTRY_PROFILE, 0, 9, 1, .profile = {4, 5, 6, {7, 2}, 8, 9, {10}, {11}}});
    post(1, (struct entry){ENTRY_OUTPUT_END, 0, 9, 1, .end = {12, 13}});
    post(1, (struct entry){ENTRY_STATUS, 0, 9, 1,
                           .status = {{1, 2, 3, 4, 5, .snapshot = {6}},
                                      7,
                                      8,
                                      9,
                                      10,
                                      11,
                                      12,
                                      13,
                                      14,
                                      true,
                                      false,
                                      .trouble = "x"}});
    schedule_save(&s.schedule, &saved);
    assert_int_equal(crc32c(0, saved.buf.data, saved.buf.size), 0x1d2e9204);
    buf_release(&saved.buf);
}
