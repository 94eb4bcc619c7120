/* Over an update without a drain, a record has one error if either version rejects it. */
#include "apps/analytics/live/known_errors.h"

#include <stdio.h>

#include "base/rng.h"
#include "tests/support/test.h"
#include "tests/unit/apps/analytics/live/memory_snapshot.h"

enum { RECORDS = 200, SEEDS = 20, FIRST_MS = 1000000, STEP_MS = 10 };
enum { UPDATE_MS = FIRST_MS + RECORDS * STEP_MS };

#define SORTED(time, value)                                                           \
    "CREATE TABLE e (k INT, a BIGINT, b BIGINT);"                                     \
    "CREATE STREAM r WITH ('stream' = 'r') AS SELECT DATA_ROWTIME FROM error_stream;" \
    "CREATE STREAM o WITH ('stream' = 'o') AS SELECT " value " AS v FROM"             \
    " (SELECT k FROM e ORDER BY TO_TIMESTAMP(" time ") WITHIN INTERVAL '5' SECOND) s;"
#define COUNTED \
    "CREATE STREAM c WITH ('stream' = 'c') AS SELECT 1 AS k, COUNT(*) AS n FROM error_stream;"

struct world {
    char records[RECORDS][64];
    struct course course;
    unsigned errors[RECORDS];
    int64_t count; /* the last one of COUNTED */
};

static struct plan *plan_of(const char *sql)
{
    struct sql_errors errors = {0};
    struct plan *plan = plan_new(bytes_of_string(sql), NULL, &errors);
    if (!plan) {
        fail_msg("%s: %s", sql, errors.list[0].text);
    }
    return plan;
}

static void on_rows(void *context, size_t shard, size_t stream, const struct batch *rows,
                    const struct weir_mark *marks)
{
    struct world *w = context;
    const struct plan *plan = w->course.options.plan;
    (void)shard;
    for (size_t r = 0; r < rows->count; r++) {
        if (marks[r].low != 0 && stream == plan->outputs[0].stream) {
            int64_t place = (rows->columns[COLUMN_FIRST].cells[r].integer - FIRST_MS) / STEP_MS;
            w->errors[place >= 0 && place < RECORDS ? place : 0]++;
        } else if (plan->output_count > 2 && stream == plan->outputs[2].stream) {
            w->count = rows->columns[COLUMN_FIRST + 1].cells[r].integer;
        }
    }
}

static void discard_rows(void *context, size_t stream, const struct batch *rows)
{
    (void)context;
    (void)stream;
    (void)rows;
}

/* Times are up to 8 seconds out of order, and some records cannot be read or divide by zero. */
static void make_records(struct world *w, uint64_t seed)
{
    struct rng rng;
    rng_init(&rng, seed);
    for (int i = 0; i < RECORDS; i++) {
        int a = 9000 + i * 300 - (int)rng_below(&rng, 8000);
        int b = 9000 + i * 300 - (int)rng_below(&rng, 8000);
        (void)snprintf(w->records[i], sizeof(w->records[i]), "{\"k\":%s,\"a\":%d,\"b\":%d}",
                       i % 17 == 0  ? "\"bad\""
                       : i % 5 == 0 ? "0"
                                    : "1",
                       a, b);
    }
}

static void begin(struct world *w, struct plan *plan, int64_t resume_ms)
{
    const struct course_options options = {
        .plan = plan, .resume_ms = resume_ms, .rows = on_rows, .context = w};
    assert_true(course_init(&w->course, &options));
}

static void settle(struct world *w, int64_t time_ms)
{
    merge_set(&w->course.merge, 0, time_ms, true);
    course_settle(&w->course);
}

static void feed(struct world *w)
{
    assert_int_equal(course_add(&w->course, 0), 0);
    for (int i = 0; i < RECORDS; i++) {
        struct task_record record = {.time_ms = FIRST_MS + i * STEP_MS,
                                     .data = bytes_of_string(w->records[i])};
        if (i % 7 == 0) {
            settle(w, record.time_ms);
        }
        course_put(&w->course, 0, 0, &record);
    }
    settle(w, UPDATE_MS);
}

static void end(struct world *w)
{
    assert_null(task_failure(w->course.task));
    course_release(&w->course);
    plan_free(w->course.options.plan);
}

static void run_alone(struct world *w, const char *sql, struct buf *state)
{
    begin(w, plan_of(sql), 0);
    feed(w);
    state->size = 0;
    assert_true(course_save(&w->course, write_state, state));
    end(w);
}

/* Replaces `state`. It rewinds to the record `from`, or not at all. Returns known_errors_may_repeat(). */
static bool migrate(struct world *w, const char *before, const char *after, int from,
                    struct buf *state)
{
    struct plan_diff diff = {.before.plan = plan_of(before), .after.plan = plan_of(after)};
    struct plan *again = plan_of(before);
    struct reader in = reader_of(buf_bytes(state));
    struct buf marks = {0};
    assert_true(plan_diff(&diff, true));
    struct task *old = task_new(diff.before.plan, &(struct task_limits){0}, NULL, NULL);
    assert_int_equal(task_restore(old, &marks, read_state, &in), STATUS_OK);
    const struct known_errors_options options = {
        .task = task_new(again, &(struct task_limits){0}, discard_rows, NULL),
        .plan = again,
        .rejecting = 2,
        .defers = again->output_count > 2};
    assert_true(known_errors_can_compare(options.task, again, diff.after.plan));
    begin(w, diff.after.plan, FIRST_MS + from * STEP_MS);
    w->course.closed = (struct closed_results){
        .time_ms = UPDATE_MS,
        .count = 1,
        .outputs = {{.stream = diff.after.plan->outputs[0].stream, .until_ms = TIME_NEVER}}};
    struct known_errors *known = known_errors_new(&w->course, &options);
    diff.streams[diff.after.plan->outputs[0].stream] = SIZE_MAX;
    plan_diff_isolate(&diff);
    feed(w);
    state->size = 0;
    const struct task_migration migration = {&diff, old, UPDATE_MS, UPDATE_MS};
    assert_true(course_migrate(&w->course, &migration, buf_bytes(&marks), write_state, state));
    bool may_repeat = known_errors_may_repeat(known);
    end(w);
    known_errors_free(known);
    task_free(options.task);
    task_free(old);
    plan_free(again);
    plan_free(diff.before.plan);
    buf_release(&marks);
    arena_release(&diff.arena);
    return may_repeat;
}

static void resume(struct world *w, const char *sql, const struct buf *state)
{
    struct reader in = reader_of(buf_bytes(state));
    begin(w, plan_of(sql), UPDATE_MS);
    assert_int_equal(course_restore(&w->course, UPDATE_MS, read_state, &in), STATUS_OK);
    assert_int_equal(course_add(&w->course, 0), 0);
    settle(w, UPDATE_MS + 1);
    end(w);
}

/* `updates`: the further ones change nothing, and come before the new version has passed a position. */
static void expect_each_error_once(const char *before, const char *after, int updates)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        static struct world w, old, new;
        struct buf state = {0};
        int from = (int)seed * 5;
        int64_t count = 0, added = 0;
        w = (struct world){0};
        make_records(&w, seed);
        new = w;
        run_alone(&new, after, &state);
        run_alone(&w, before, &state);
        old = w;
        assert_false(migrate(&w, before, after, from, &state));
        for (int i = 1; i < updates; i++) {
            assert_false(migrate(&w, after, after, RECORDS, &state));
        }
        resume(&w, after, &state);
        for (int i = 0; i < RECORDS; i++) {
            assert_int_equal(w.errors[i], old.errors[i] > 0 || (i >= from && new.errors[i] > 0));
            count += w.errors[i];
            added += w.errors[i] - old.errors[i];
        }
        assert_true(added > 0);
        assert_int_equal(w.count, strstr(after, COUNTED) ? count : 0);
        buf_release(&state);
    }
}

TEST(an_output_gets_only_the_errors_that_the_update_causes)
{
    expect_each_error_once(SORTED("a", "k"), SORTED("b", "k"), 1);
}

TEST(kept_state_gets_them_once_from_the_snapshot)
{
    expect_each_error_once(SORTED("a", "k") COUNTED, SORTED("b", "k") COUNTED, 1);
}

TEST(they_wait_through_a_further_update)
{
    expect_each_error_once(SORTED("a", "k") COUNTED, SORTED("b", "k") COUNTED, 2);
}

TEST(errors_behind_another_sort_may_repeat)
{
    static struct world w;
    struct buf saved = {0};
    make_records(&w, 1);
    run_alone(&w, SORTED("a", "1 / k"), &saved);
    assert_true(migrate(&w, SORTED("a", "1 / k"), SORTED("b", "1 / k"), 0, &saved));
    buf_release(&saved);
}
