/* The times at which errors are counted. */
#include "lib/sql/task/task.h"
#include "tests/support/test.h"

static void note_error_time(void *context, int64_t time_ms, const char *error)
{
    if (error) {
        *(int64_t *)context = time_ms;
    }
}

static void ignore_observed_rows(void *context, size_t stream, const struct batch *rows)
{
    (void)context;
    (void)stream;
    (void)rows;
}

TEST(the_error_of_a_window_that_closes_at_a_position_counts_before_it)
{
    const char *sql = "CREATE INPUT e (n INTEGER MAPPING '$.n') FROM STREAM 'e' FORMAT JSON;"
                      "CREATE STREAM o (q BIGINT); CREATE OUTPUT FROM o TO STREAM 'o' FORMAT JSON;"
                      "CREATE PUMP p AS INSERT INTO o SELECT STREAM 6 / SUM(n) FROM e"
                      " GROUP BY STEP(e.ROWTIME BY INTERVAL '1' SECOND);";
    struct plan *plan = plan_new(bytes_of_string(sql), NULL, &(struct sql_errors){0});
    int64_t time_ms = 0;
    assert_non_null(plan);
    struct task *task = task_new(plan, &(struct task_limits){0}, ignore_observed_rows, NULL);
    task_observe(task, (struct task_observer){.on_event = note_error_time, .context = &time_ms});
    task_put(task, 0, &(struct task_record){.time_ms = 5500, .data = bytes_of_string("{\"n\":0}")});
    task_settle(task, 6000);
    assert_int_equal(time_ms, 5999);
    task_free(task);
    plan_free(plan);
}
