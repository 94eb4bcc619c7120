/* The counts of one application, through the log of one worker. */
#include "apps/analytics/schedule/schedule.h"
#include "tests/support/test.h"

enum { WORKER = 1, APP = 8 };
static struct schedule schedule;

static void post(struct entry entry)
{
    struct entries entries = {.author = WORKER};
    entry.app = APP;
    entries_add(&entries, &entry);
    assert_int_equal(schedule_apply(&schedule, encoded(&entries.record), 1000), STATUS_OK);
    buf_release(&entries.record.buf);
}

static void resize(uint32_t writers, uint32_t readers)
{
    post((struct entry){.type = ENTRY_RESIZE,
                        .number = schedule.apps ? schedule.apps->layout.number : 0,
                        .layout = {.version = 1, .writers = writers, .readers = readers}});
    if (readers > 0) {
        post((struct entry){.type = ENTRY_PREPARED, .number = schedule.apps->next.number});
    }
    assert_int_equal(schedule.apps->layout.writers, writers);
}

static void begin(uint32_t writers, uint32_t readers)
{
    schedule_release(&schedule);
    post((struct entry){.type = ENTRY_JOIN, .worker.cores = 1});
    resize(writers, readers);
}

static void report(uint32_t task, struct task_status status)
{
    post((struct entry){.type = ENTRY_LEASE, .task = task, .number = WORKER});
    post((struct entry){
        .type = ENTRY_STATUS, .task = task, .number = schedule.last_lease, .status = status});
    post((struct entry){.type = ENTRY_RELEASE, .task = task, .number = schedule.last_lease});
}

static void count(uint32_t task, int64_t until_ms, uint64_t records)
{
    report(task, (struct task_status){.tally = {until_ms, records, records / 10, {0, 3}}});
}

TEST(a_tally_passes_through_the_log_beside_any_trouble)
{
    begin(1, 0);
    struct task_status status = {.tally = {1800000000000, 300, 0, {0, 3}}};
    const struct task_status *stored = &schedule.apps->tasks->status;
    for (size_t length = 0; length < sizeof(status.trouble); length++) {
        memset(status.trouble, 'x', length);
        status.tally.until_ms++;
        report(0, status);
        assert_memory_equal(&stored->tally, &status.tally, sizeof(status.tally));
        assert_true(strlen(stored->trouble) >= (length < 230 ? length : 230));
    }
}

TEST(late_reports_and_those_without_a_lease_add_nothing)
{
    begin(1, 0);
    count(0, 200, 20);
    count(0, 100, 10);
    count(0, 0, 0); /* as release 1.0 reports */
    post((struct entry){
        .type = ENTRY_STATUS, .number = schedule.last_lease, .status.tally = {900, 90, 9, {0}}});
    count(0, 300, 30);
    assert_int_equal(schedule.apps->counts.records, 30);
    assert_int_equal(schedule.apps->counts.errors, 3);
}

TEST(moved_keys_count_from_the_slowest_writer)
{
    begin(2, 2);
    count(0, 200, 20);
    count(1, 100, 0);
    resize(1, 0);
    assert_int_equal(schedule.apps->tasks->status.tally.until_ms, 100);
    count(0, 300, 10);
    assert_int_equal(schedule.apps->counts.records, 30);
}

TEST(layouts_by_shard_are_remembered_until_they_are_passed)
{
    begin(2, 0);
    count(0, 100, 10);
    count(1, 500, 50);
    resize(4, 0);
    assert_int_equal(schedule.apps->tasks[3].status.tally.until_ms, 500);
    assert_int_equal(schedule.apps->counts.former_count, 0);
    resize(3, 0);
    count(2, 300, 20);
    resize(1, 0);

    struct encoder saved = {0};
    schedule_save(&schedule, &saved);
    schedule_release(&schedule);
    assert_int_equal(schedule_load(&schedule, encoded(&saved)), STATUS_OK);
    buf_release(&saved.buf);

    const struct app_counts *counts = &schedule.apps->counts;
    assert_int_equal(schedule.apps->tasks->status.tally.until_ms, 100);
    assert_int_equal(counts->former_count, 2);
    assert_int_equal(counts->formers[1].until_ms[2], 300);
    assert_int_equal(counts->formers[0].turns[1], 3); /* inherited */
    assert_int_equal(counts->formers[1].turns[1], 3); /* from the one writer that has reported */
    count(0, 400, 10);
    count(0, 500, 10);
    assert_int_equal(counts->former_count, 1);
    count(0, 600, 20);
    assert_int_equal(counts->former_count, 0);
    assert_int_equal(counts->records, 100);
}

TEST(a_tally_whose_predecessor_was_not_saved_is_only_a_baseline)
{
    begin(1, 0);
    report(0, (struct task_status){.checkpoint.time_ms = 100});
    count(0, 200, 5000);
    count(0, 300, 5010);
    assert_int_equal(schedule.apps->counts.records, 10);
}

TEST(the_errors_of_a_drain_count_once_at_the_same_position)
{
    begin(1, 0);
    count(0, 200, 20);
    for (int i = 0; i < 2; i++) {
        report(0, (struct task_status){.tally = {200, 20, 7, {0}}});
        assert_int_equal(schedule.apps->counts.errors, 7);
    }
}

TEST(drains_pass_to_a_merged_task_only_if_all_writers_have_them)
{
    const struct task_status none = {0};
    struct task_status drained = {0};
    memset(drained.trouble, 'x', sizeof(drained.trouble) - 1);
    for (int i = 0; i < PAST_DRAINS_MAX; i++) {
        drained.checkpoint.drains.items[i] =
            (struct past_drain){1800000000000 + i, INT64_MAX, 2, UINT32_MAX, INT64_MIN, -5000};
    }
    for (int i = 0; i < 2; i++) {
        const struct task_status *second = i == 0 ? &drained : &none;
        begin(2, 2);
        report(0, drained);
        report(1, *second);
        resize(1, 0);

        struct encoder saved = {0};
        schedule_save(&schedule, &saved);
        schedule_release(&schedule);
        assert_int_equal(schedule_load(&schedule, encoded(&saved)), STATUS_OK);
        buf_release(&saved.buf);
        assert_memory_equal(&schedule.apps->tasks->status.checkpoint.drains,
                            &second->checkpoint.drains, sizeof(struct past_drains));
    }
}
