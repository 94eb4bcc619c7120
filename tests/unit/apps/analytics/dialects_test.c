/* SQL as users of other engines write it: it runs, or the message says what to write. */
#include <stdio.h>

#include "apps/analytics/plan/plan.h"
#include "tests/support/test.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define MINUTE       "STEP(s.ROWTIME BY INTERVAL '1' MINUTE)"
#define BY_TIME(s)   "(SELECT t AS ROWTIME, k FROM " s ")"

struct sample {
    const char *sql, *text, *hint;
};

static struct plan *plan_of(const char *sql, struct sql_errors *errors)
{
    char code[1024];
    (void)snprintf(
        code, sizeof(code),
        "CREATE INPUT s (k VARCHAR(8), v INTEGER, t TIMESTAMP) FROM STREAM 'x' FORMAT JSON;"
        "CREATE INPUT r (k VARCHAR(8), t TIMESTAMP) FROM STREAM 'y' FORMAT JSON;\n%s",
        sql);
    return plan_new(bytes_of_string(code), NULL, errors);
}

static void expect_message(const struct sample *sample, const struct sql_errors *said)
{
    if (said->count == 0 || !strstr(said->list[0].text, sample->text) ||
        !strstr(said->list[0].hint, sample->hint)) {
        fail_msg("%s: %s; %s", sample->sql, said->list[0].text, said->list[0].hint);
    }
}

TEST(what_does_not_run_is_rejected_with_the_form_to_use)
{
    static const struct sample samples[] = {
        {"SELECT COUNT(*) FROM TABLE(TUMBLE(TABLE s, DESCRIPTOR(t), INTERVAL '1' HOUR))",
         "TUMBLE is not supported", "STEP("},
        {"SELECT COUNT(*) FROM TUMBLE(s, t, INTERVAL '1' HOUR)", "TUMBLE is not", "STEP("},
        {"SELECT * FROM TABLE(HOP(TABLE s, DESCRIPTOR(t)))", "HOP is not", "OVER (RANGE"},
        {"SELECT k FROM s WINDOW TUMBLING (SIZE 5 MINUTES) GROUP BY k", "TUMBLING is not", "STEP("},
        {"SELECT k FROM s WINDOW SESSION (60 SECONDS) GROUP BY k", "session window", "STAGGER"},
        {"WITH a AS (SELECT * FROM s) SELECT * FROM a", "WITH is not supported", "FROM (SELECT"},
        {"SELECT SUM(v) FILTER (WHERE v > 1) FROM s", "FILTER is not", "CASE WHEN"},
        {"SELECT * FROM s JOIN r USING (k)", "USING is not", "ON a.id"},
        {"SELECT * FROM s a JOIN r b USING (k)", "USING is not", "ON a.id"},
        {"SELECT * FROM s NATURAL JOIN r", "NATURAL JOIN is not", "ON a.id"},
        {"SELECT * FROM s JOIN r WITHIN 1 HOUR ON s.k = r.k", "WITHIN is not", "BETWEEN"},
        {"INSERT INTO o SELECT * FROM s", "outside of a pump", "CREATE PUMP"},
        {"SHOW STREAMS", "SHOW is not", "weirctl stream list"},
        {"DESCRIBE s", "DESCRIBE is not", "weir sql discover"},
        {"SELECT * FROM page-views-2 WHERE v > 1", "hyphen", "write \"page-views-2\""},
        {"SELECT * FROM 'clicks'", "expected a stream", "double quotes"},
        {"SELECT * FROM `clicks`", "not valid", "straight quotes"},
        {"SELECT * FROM s EMIT CHANGES", "EMIT CHANGES is not", "remove it"},
        {"SELECT v::DOUBLE FROM s", "not valid", "CAST("},
        {"SELECT * FROM s WHERE k ILIKE 'a%'", "ILIKE is not", "LOWER("},
        {"SELECT * FROM s WHERE v > (SELECT MAX(v) FROM s)", "SELECT in this place", "FROM"},
        {"SELECT t AT TIME ZONE 'CET' FROM s", "AT TIME ZONE is not", "INTERVAL"},
        {"CREATE STREAM c (a INTEGER) WITH (topic = 'c')", "WITH (…) is not", "CREATE INPUT"},
        {"CREATE STREAM IF NOT EXISTS c (a INTEGER)", "IF NOT EXISTS is not", "OR REPLACE"},
        {"CREATE STREAM c (t TIMESTAMP, WATERMARK FOR t AS t)", "WATERMARK is not", "WITHIN"},
        {"CREATE MATERIALIZED VIEW m AS SELECT * FROM s", "materialized view", "CREATE PUMP"},
        {"SELECT * FROM s ORDER BY k WITHIN INTERVAL '1' SECOND", "needs a time", "CAST("},
        {"SELECT * FROM s ORDER BY t WITHIN INTERVAL '1' SECOND DESC", "ascending", "DESC"},
        {"SELECT * FROM s ORDER BY t WITHIN INTERVAL '-1' SECOND", "not be negative", ""},
        {"SELECT 1 FROM (SELECT t AS ROWTIME, " MINUTE " AS w FROM s) GROUP BY w", "monotonic in",
         "STEP("},
        {"SELECT 1 FROM (SELECT " MINUTE " AS w FROM s UNION ALL SELECT t FROM r) GROUP BY w",
         "monotonic in", "STEP("},
    };
    for (size_t i = 0; i < COUNT(samples); i++) {
        struct sql_errors errors = {0};
        assert_null(plan_of(samples[i].sql, &errors));
        expect_message(&samples[i], &errors);
    }
}

TEST(what_runs_but_is_hardly_meant_gets_a_warning)
{
    static const struct sample samples[] = {
        {"SELECT s.k FROM s JOIN r ON s.k = r.k", "has no window", "OVER (RANGE"},
        {"SELECT s.k FROM s, r WHERE s.k = r.k", "has no window", "OVER (RANGE"},
        {"SELECT s.k FROM s JOIN r ON r.t BETWEEN s.t AND s.t + INTERVAL '1' HOUR", "has no window",
         "OVER"},
        {"SELECT s.k FROM s JOIN r ON r.ROWTIME > s.ROWTIME", "has no window", "OVER"},
        {"SELECT s.k FROM s JOIN r ON r.ROWTIME < s.ROWTIME + INTERVAL '1' HOUR", "one direction",
         "OVER"},
        {"SELECT r.k FROM r JOIN (SELECT k FROM s GROUP BY k, " MINUTE ") m ON m.k = r.k",
         "has no window", "OVER"},
        {"SELECT DISTINCT k FROM s", "same millisecond", "STEP("},
        {"SELECT COUNT(*) FROM s GROUP BY 1, " MINUTE, "GROUP BY 1 is a constant",
         "numbered from 1"},
        {"SELECT COUNT(*) FROM (SELECT * FROM " BY_TIME("s") " UNION ALL SELECT * FROM " BY_TIME(
             "r") ") AS s GROUP BY " MINUTE,
         "in several places", "WITHIN"},
        {"SELECT FLOOR(t TO HOUR) AS ROWTIME, k FROM s ORDER BY t WITHIN INTERVAL '1' SECOND",
         "not by this", "the same"},
    };
    for (size_t i = 0; i < COUNT(samples); i++) {
        struct sql_errors errors = {0};
        struct plan *plan = plan_of(samples[i].sql, &errors);
        assert_non_null(plan);
        expect_message(&samples[i], &plan->warnings);
        plan_free(plan);
    }
}

TEST(what_is_well_gets_none)
{
    static const char *const texts[] = {
        "SELECT s.k FROM s OVER (RANGE INTERVAL '1' HOUR PRECEDING) JOIN r ON s.k = r.k",
        "SELECT s.k FROM s, r WHERE s.ROWTIME = r.ROWTIME",
        ("CREATE STREAM m (k VARCHAR(8)); CREATE PUMP p AS INSERT INTO m SELECT k FROM s GROUP BY k, " MINUTE
         "; SELECT DISTINCT a.k FROM m a JOIN m b ON a.k < b.k"),
        ("SELECT DISTINCT k, " MINUTE " FROM s"),
        ("SELECT COUNT(*) FROM (SELECT k FROM s UNION ALL SELECT k FROM r) AS s GROUP BY " MINUTE),
        "SELECT k filter, v AS show FROM s using",
    };
    for (size_t i = 0; i < COUNT(texts); i++) {
        struct sql_errors errors = {0};
        struct plan *plan = plan_of(texts[i], &errors);
        if (!plan || plan->warnings.count > 0) {
            fail_msg("%s: %s", texts[i], (plan ? &plan->warnings : &errors)->list[0].text);
        }
        plan_free(plan);
    }
}

TEST(lines_may_end_with_cr_alone)
{
    struct sql_errors errors = {0};
    assert_null(plan_of("-- a comment\rSELECT k\r\n  -- another\r  FROM nowhere", &errors));
    assert_non_null(strstr(errors.list[0].text, "no stream \"NOWHERE\""));
    assert_int_equal(errors.list[0].place.line, 5);
    assert_int_equal(errors.list[0].place.column, 8);
}
