/* Keys move to other writers, also beside a stop. */
#include "tests/unit/apps/analytics/schedule/scene.h"

static void move_keys(uint32_t writers)
{
    s.profile.parallelism = (struct parallelism){1 + writers, writers};
    for (int i = 0; i < 20 && (!s.schedule.apps || s.schedule.apps->layout.writers != writers);
         i++) {
        pass(1);
    }
    ASSERT_TASKS(1, writers);
}

TEST(former_writers_resume_if_the_new_ones_cannot_split_their_snapshots)
{
    struct encoder saved = {0};
    begin(1, 1, DIVISION_BY_KEY);
    s.snapshot_ms = 7;
    move_keys(2);
    pass(3);
    assert_false(app_has_fallback(s.schedule.apps));
    uint32_t epoch = s.schedule.apps->epoch;
    move_keys(3);
    s.snapshot_ms = 0;
    s.never_splits = true;
    schedule_save(&s.schedule, &saved);
    schedule_release(&s.schedule);
    assert_int_equal(schedule_load(&s.schedule, encoded(&saved)), STATUS_OK);
    buf_release(&saved.buf);
    pass(5);
    ASSERT_TASKS(1, 3);
    s.has_gap = true;
    for (int i = 0; i < 20 && s.schedule.apps->layout.writers == 3; i++) {
        pass(1);
    }
    assert_int_equal(s.schedule.apps->epoch, epoch);
    assert_int_equal(s.schedule.apps->tasks[1].status.checkpoint.snapshot_ms, 7);
    s.has_gap = false;
    pass(15);
    ASSERT_TASKS(1, 2);
    pass(20);
    ASSERT_TASKS(1, 3);
}

static bool reports_failed_split(void)
{
    struct definition_report shown;
    (void)app_report(&s.schedule, s.schedule.apps, &scaling, &shown);
    assert_false(report_is_blocked(&shown));
    return strstr(shown.trouble, "the last scaling has failed") != NULL;
}

TEST(a_failed_split_is_reported_until_one_succeeds_or_none_is_wanted)
{
    for (uint32_t succeeds = 0; succeeds <= 1; succeeds++) {
        begin(1, 1, DIVISION_BY_KEY);
        s.snapshot_ms = 7;
        move_keys(2);
        pass(3);
        move_keys(3);
        assert_false(reports_failed_split());
        s.snapshot_ms = 0;
        s.never_splits = true;
        for (int i = 0, failures = 0; i < 100 || app_has_fallback(s.schedule.apps); i++) {
            s.has_gap = app_has_fallback(s.schedule.apps);
            pass(1);
            failures += s.has_gap && !app_has_fallback(s.schedule.apps);
            assert_true(failures == 0 ? i < 20 : reports_failed_split());
        }
        s.has_gap = s.never_splits = false;
        s.profile.parallelism = (struct parallelism){3 + succeeds, 2 + succeeds};
        pass(succeeds ? 40 : 700);
        ASSERT_TASKS(1, 2 + succeeds);
        assert_false(reports_failed_split());
    }
}

TEST(keys_move_while_drained_windows_are_open)
{
    begin(1, 1, DIVISION_BY_KEY);
    s.snapshot_ms = 7;
    move_keys(2);
    s.is_drained = true;
    pass(3);
    move_keys(3);
}

TEST(keys_stay_while_a_worker_cannot_split_snapshots)
{
    begin(1, 1, DIVISION_BY_KEY);
    s.profile.reach_ms = MS_MINUTE;
    pass(5);
    s.profile.parallelism = (struct parallelism){3, 2};
    pass(30);
    ASSERT_TASKS(0, 1);
    s.profile.reach_ms = INT64_MAX;
    move_keys(2);
}

TEST(a_single_task_gets_no_readers_until_it_has_migrated)
{
    begin(1, 1, DIVISION_BY_KEY);
    pass(5);
    s.profile.text_sum = 2;
    s.profile.parallelism = (struct parallelism){2, 1};
    pass(30);
    ASSERT_TASKS(0, 1);
    s.profile.text_sum = 1;
    pass(10);
    ASSERT_TASKS(1, 1);
}

TEST(writers_stop_at_the_limit_and_their_version_does_not_resume)
{
    begin(1, 1, DIVISION_BY_KEY);
    move_keys(2);
    pass(3);
    s.apps->is_paused = true;
    pass(6);
    assert_int_equal(tasks_of(1), 0);
    s.apps[0] = (struct wanted_app){.id = s.apps->id, .version = 2};
    pass(1);
    assert_int_equal(tasks_of(1), 0);
    pass(1);
    assert_int_equal(s.schedule.apps->layout.version, 2);
}

static void prepare_key_move(int64_t snapshot_ms)
{
    begin(1, 1, DIVISION_BY_KEY);
    s.snapshot_ms = snapshot_ms;
    pass(5);
    s.profile.parallelism = (struct parallelism){3, 2};
    pass(2);
    assert_true(s.schedule.apps->next.writers == 2 && s.schedule.apps->is_prepared);
    s.profile.reach_ms = MS_MINUTE; /* no snapshot is split, as in release 1.1 or at an update */
}

TEST(a_move_of_keys_that_has_stalled_is_checked_again)
{
    enum { IS_STOPPED, IS_BLOCKED, IS_SLOW };
    for (int cause = IS_STOPPED; cause <= IS_SLOW; cause++) {
        prepare_key_move(7);
        s.is_stuck = s.has_no_exchange = true;
        s.apps->is_paused = cause == IS_STOPPED;
        s.has_error = cause == IS_BLOCKED;
        pass(300);
        s.apps->is_paused = s.is_stuck = s.has_error = false;
        pass(30);
        assert_int_equal(s.schedule.apps->layout.writers, cause == IS_SLOW ? 2 : 1);
        s.has_no_exchange = false;
        s.profile.reach_ms = INT64_MAX;
        move_keys(2);
    }
}

TEST(new_writers_of_a_stopped_application_get_one_attempt_to_store_a_snapshot)
{
    enum { SAVES, GETS_READERS, HAS_NO_STATE, CRASHES, IS_LATE };
    for (int outcome = SAVES; outcome <= IS_LATE; outcome++) {
        prepare_key_move(outcome == HAS_NO_STATE ? 0 : 7);
        const struct scheduled_app *app = s.schedule.apps;
        for (int i = 0; i < 20 && app->layout.writers == 1; i++, s.now_ms += 1000) {
            report(app, 0);
        }
        if (outcome == GETS_READERS) {
            post(1, (struct entry){ENTRY_RESIZE, 0, app->id, app->layout.number,
                                   .layout = {.version = 1, .writers = 2, .readers = 2}});
            post(1, (struct entry){
                        .type = ENTRY_PREPARED, .app = app->id, .number = app->next.number});
        }
        ASSERT_TASKS(outcome == GETS_READERS ? 2 : 1, 2);
        s.apps->is_paused = true;
        s.now_ms += outcome == IS_LATE ? 10 * MS_MINUTE : 0;
        post(1, (struct entry){.type = ENTRY_HEARTBEAT});
        post(1, (struct entry){.type = ENTRY_ADOPT, .number = SCHEDULE_ALL_SLOTS});
        pass(1);
        assert_int_equal(tasks_of(1), outcome == IS_LATE || outcome == HAS_NO_STATE ? 0 : 2);
        if (outcome == CRASHES) {
            post(1, (struct entry){.type = ENTRY_LEAVE});
            s.apps->version++;
        }
        s.snapshot_ms = s.now_ms;
        pass(100);
        assert_int_equal(tasks_of(1), 0);
        assert_int_equal(app_is_unsaved(app), outcome >= CRASHES);
    }
}
