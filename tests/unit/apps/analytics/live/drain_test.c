/* Which outputs are drained when windows move between them. */
#include <stdio.h>

#include "apps/analytics/live/handover.h"
#include "apps/analytics/live/shape.h"
#include "tests/support/test.h"

/* `sources`: the stream that each of three outputs reads. */
static struct plan *plan_with_sources(const char *sources)
{
    char sql[1024];
    struct sql_errors errors = {0};
    (void)snprintf(
        sql, sizeof(sql),
        "CREATE TABLE e (k INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts);"
        "CREATE TABLE x (k INT, n BIGINT); CREATE TABLE y (k INT, n BIGINT);"
        "INSERT INTO x SELECT k, COUNT(*) AS n FROM e GROUP BY k, TUMBLE(ts, INTERVAL '1' MINUTE);"
        "INSERT INTO y SELECT k, COUNT(*) AS n FROM e GROUP BY k, SESSION(ts, INTERVAL '9' SECOND);"
        "CREATE VIEW z AS SELECT k, SUM(n) AS n FROM y GROUP BY k;"
        "CREATE STREAM o WITH ('stream' = 'o') AS SELECT k, n FROM %c;"
        "CREATE STREAM p WITH ('stream' = 'p') AS SELECT k, n FROM %c;"
        "CREATE STREAM q WITH ('stream' = 'q') AS SELECT k, n FROM %c;",
        sources[0], sources[1], sources[2]);
    struct plan *plan = plan_new(bytes_of_string(sql), NULL, &errors);
    if (!plan) {
        fail_msg("%s", errors.list[0].text);
    }
    return plan;
}

TEST(an_adopted_window_is_drained_for_its_owner_too_unless_that_has_running_results)
{
    static const struct {
        const char *before, *after;
        uint32_t drained, repeating;
    } cases[] = {{"xxy", "xxy", 0, 0}, {"xxy", "xyy", 6, 0}, {"xxz", "xyz", 2, 2}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const struct handover_update update = {.before = plan_with_sources(cases[i].before),
                                               .after = plan_with_sources(cases[i].after),
                                               .now_ms = 1772359200000,
                                               .has_snapshots = true};
        struct transition transition;
        assert_true(handover_transition(&update, &transition));
        assert_int_equal(transition.reroutes, i > 0);
        assert_int_equal(transition.drain.outputs, cases[i].drained);
        assert_int_equal(transition.repeating, cases[i].repeating);
        plan_free(update.before);
        plan_free(update.after);
    }
}

static struct plan *plan_with_filter(const char *filter)
{
    char sql[1024];
    (void)snprintf(
        sql, sizeof(sql),
        "CREATE TABLE e (k INT, v INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts);"
        "CREATE STREAM o WITH ('stream' = 'o') AS SELECT k, COUNT(*) AS n FROM e WHERE %s"
        " GROUP BY k, TUMBLE(ts, INTERVAL '1' MINUTE);"
        "CREATE STREAM p WITH ('stream' = 'p') AS SELECT k, COUNT(*) AS n FROM e"
        " GROUP BY k, TUMBLE(ts, INTERVAL '2' MINUTE);",
        filter);
    struct plan *plan = plan_new(bytes_of_string(sql), NULL, &(struct sql_errors){0});
    assert_non_null(plan);
    return plan;
}

/* The new column changes the watermark, whose drain closes every window that follows it. */
TEST(an_unchanged_window_behind_a_drained_watermark_starts_empty)
{
    const struct handover_update update = {.before = plan_with_filter("k > 0"),
                                           .after = plan_with_filter("v > 0"),
                                           .now_ms = 1772359200000,
                                           .follows_drain = true,
                                           .has_snapshots = true};
    struct transition transition;
    size_t emptied = 0;
    assert_true(handover_transition(&update, &transition));
    for (size_t i = 0; i < update.after->operator_count; i++) {
        emptied += transition.drain.empties[i] && shape_is_window(update.after->operators[i]);
    }
    assert_int_equal(emptied, 2);
    assert_int_equal(transition.drain.outputs, 3);
    assert_int_equal(transition.repeating, 0);
    plan_free(update.before);
    plan_free(update.after);
}

static struct plan *plan_with_errors(int seconds, const char *name)
{
    char sql[1024];
    (void)snprintf(sql, sizeof(sql),
                   "CREATE TABLE e (k INT, pt AS PROCTIME());"
                   "CREATE STREAM o WITH ('stream' = 'o') AS SELECT k, COUNT(*) AS n FROM e"
                   " GROUP BY k, TUMBLE(pt, INTERVAL '%d' SECOND);"
                   "CREATE STREAM %s WITH ('stream' = 'p') AS SELECT k FROM e;"
                   "CREATE STREAM q WITH ('stream' = 'q') AS SELECT ERROR_NAME FROM error_stream;",
                   seconds, name);
    struct plan *plan = plan_new(bytes_of_string(sql), NULL, &(struct sql_errors){0});
    assert_non_null(plan);
    return plan;
}

TEST(errors_need_no_snapshot_because_another_output_is_renamed)
{
    const struct handover_update update = {.before = plan_with_errors(50, "p"),
                                           .after = plan_with_errors(7, "renamed"),
                                           .now_ms = 1772359200000,
                                           .has_snapshots = true};
    struct transition transition;
    assert_true(handover_transition(&update, &transition));
    assert_int_equal(transition.needs_snapshot, 2);
    plan_free(update.before);
    plan_free(update.after);
}
