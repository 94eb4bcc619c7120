/* Which outputs are drained when windows move between them. */
#include <stdio.h>

#include "apps/analytics/live/handover.h"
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
    } cases[] = {{"xxy", "xxy", 0, 0}, {"xxy", "xyy", 6, 0}, {"xxz", "xyz", 0, 2}};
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
