/* SQL as users of other engines write it: errors and warnings say what to write. The rows of such
 * statements are checked by tests/analytics/dialects.py. */
#include <stdio.h>

#include "lib/sql/plan/plan.h"
#include "tests/support/test.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define MINUTE       "STEP(s.ROWTIME BY INTERVAL '1' MINUTE)"
#define BY_TIME(s)   "(SELECT t AS ROWTIME, k FROM " s ")"
#define MERGED       "(SELECT * FROM " BY_TIME("s") " UNION ALL SELECT * FROM " BY_TIME("r") ") AS s"

struct sample {
    const char *sql, *text, *hint;
};

static struct plan *plan_as(const struct plan_given *given, const char *sql,
                            struct sql_errors *errors)
{
    char code[1024];
    (void)snprintf(
        code, sizeof(code),
        "CREATE INPUT s (k VARCHAR(8), v INTEGER, t TIMESTAMP) FROM STREAM 'x' FORMAT JSON;"
        "CREATE INPUT r (k VARCHAR(8), t TIMESTAMP) FROM STREAM 'y' FORMAT JSON;\n%s",
        sql);
    return plan_new(bytes_of_string(code), given, errors);
}

static struct plan *plan_of(const char *sql, struct sql_errors *errors)
{
    return plan_as(NULL, sql, errors);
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
        {"SELECT * FROM s NATURAL JOIN r", "NATURAL JOIN is not", "ON a.id"},
        {"SHOW STREAMS", "SHOW is not", "weirctl stream list"},
        {"DESCRIBE s", "DESCRIBE is not", "weir sql discover"},
        {"SELECT * FROM page-views-2 WHERE v > 1", "hyphen", "write \"page-views-2\""},
        {"SELECT * FROM 'clicks'", "expected a stream", "double quotes"},
        {"SELECT * FROM s WHERE v > (SELECT MAX(v) FROM s)", "SELECT in this place", "FROM"},
        {"SELECT * FROM s ORDER BY k WITHIN INTERVAL '1' SECOND", "needs a time", "CAST("},
        {"SELECT * FROM s ORDER BY t WITHIN INTERVAL '1' SECOND DESC", "ascending", "DESC"},
        {"SELECT * FROM s ORDER BY t WITHIN INTERVAL '-1' SECOND", "not be negative", ""},
        {"SELECT 1 FROM (SELECT t AS ROWTIME, " MINUTE " AS w FROM s) GROUP BY w", "monotonic in",
         "STEP("},
        {"SELECT STREAM 1 FROM (SELECT " MINUTE
         " AS w FROM s UNION ALL SELECT t FROM r) GROUP BY w",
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
    };
    for (size_t i = 0; i < COUNT(samples); i++) {
        struct sql_errors errors = {0};
        struct plan *plan = plan_of(samples[i].sql, &errors);
        assert_non_null(plan);
        expect_message(&samples[i], &plan->warnings);
        plan_free(plan);
    }
}

TEST(what_gives_a_wrong_result_is_refused_unless_it_is_stored)
{
    static const struct sample samples[] = {
        {"SELECT COUNT(*) FROM " MERGED " GROUP BY " MINUTE, "emitted twice", "WITHIN"},
        {"CREATE STREAM m (k VARCHAR(8)); CREATE PUMP p AS INSERT INTO m SELECT k FROM s; "
         "CREATE PUMP q AS INSERT INTO m SELECT t AS ROWTIME, k FROM r; "
         "SELECT COUNT(*) FROM m AS s GROUP BY " MINUTE,
         "emitted twice", "WITHIN"},
        {"SELECT COUNT(*) OVER (RANGE INTERVAL '1' HOUR PRECEDING) FROM " MERGED, "wrong rows",
         "WITHIN"},
        {"SELECT r.k FROM r OVER (RANGE INTERVAL '1' HOUR PRECEDING) JOIN " MERGED " ON s.k = r.k",
         "miss pairs", "WITHIN"},
        {"SELECT DISTINCT k, " MINUTE " FROM " MERGED, "repeat a row", "WITHIN"},
        {"SELECT k FROM " MERGED " ORDER BY " MINUTE ", k", "not be sorted", "WITHIN"},
        {"SELECT FLOOR(t TO HOUR) AS ROWTIME, k FROM s ORDER BY t WITHIN INTERVAL '1' SECOND",
         "not by this", "the same"},
        {"SELECT SUM(v) AS n FROM s WINDOWED BY STAGGER (PARTITION BY k, " MINUTE
         " RANGE INTERVAL '1' MINUTE) ORDER BY " MINUTE ", n",
         "of the same time are sorted", "outer SELECT"},
        {"SELECT TIMESTAMP_TO_CHAR('yyyy-mm-dd', t) FROM s", "mm is the minute", "write MM"},
        {"SELECT TIMESTAMP_TO_CHAR('HH:MM', t) FROM s", "MM is the month", "write mm"},
        {"SELECT TIMESTAMP_TO_CHAR('HH:mm:SS', t) FROM s", "SS is the millisecond", "write ss"},
        {"CREATE TABLE c (id INT PRIMARY KEY NOT ENFORCED, __deleted INT) WITH ('deletions' = 'true'); "
         "SELECT id FROM c",
         "deletes no row", "BOOLEAN"},
    };
    const struct plan_given stored[] = {{.rules = SQL_RULES_5}, {.is_old_text = true}};
    for (size_t i = 0; i < COUNT(samples); i++) {
        struct sql_errors errors = {0};
        struct plan *plan = plan_of(samples[i].sql, &errors);
        expect_message(&samples[i], &errors);
        assert_null(plan);
        for (size_t k = 0; k < COUNT(stored); k++) {
            plan = plan_as(&stored[k], samples[i].sql, &(struct sql_errors){0});
            assert_non_null(plan);
            expect_message(&samples[i], &plan->warnings);
            plan_free(plan);
        }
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
        "SELECT k FROM " MERGED,
        "SELECT COUNT(*) OVER (ROWS 9 PRECEDING) FROM " MERGED,
        ("SELECT COUNT(*) FROM (SELECT k FROM " MERGED
         " ORDER BY s.ROWTIME WITHIN INTERVAL '1' MINUTE) AS s GROUP BY " MINUTE),
        ("CREATE STREAM m (k VARCHAR(8)); CREATE PUMP p AS INSERT INTO m SELECT k FROM s; "
         "CREATE PUMP q AS INSERT INTO m SELECT r.ROWTIME AS ROWTIME, k FROM r; "
         "SELECT COUNT(*) FROM m AS s GROUP BY " MINUTE),
        ("SELECT TIMESTAMP_TO_CHAR('HH:mm''-''dd', t) FROM s"),
        "SELECT k filter, v AS show FROM s using",
        "SELECT k ilike, v at, t nulls FROM s qualify WHERE v > 1",
        "SELECT SUM(v) OVER session FROM s emit WINDOW session AS (ROWS 1 PRECEDING)",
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

TEST(a_plan_says_when_its_windows_close)
{
    static const struct {
        const char *sql;
        int64_t ms;
    } samples[] = {
        {"SELECT COUNT(*) FROM s GROUP BY " MINUTE, 60000},
        {"SELECT COUNT(*) FROM s WINDOW TUMBLING (SIZE 2 SECONDS)", 2000},
        {"SELECT COUNT(*) FROM s WINDOW HOPPING (SIZE 1 HOUR, ADVANCE BY 1 SECOND)", 1000},
        {"SELECT COUNT(*) FROM " BY_TIME("s") " AS s GROUP BY " MINUTE, 0},
        {"SELECT COUNT(*) FROM s EMIT CHANGES", 0}};
    for (size_t i = 0; i < COUNT(samples); i++) {
        struct sql_errors errors = {0};
        struct plan *plan = plan_of(samples[i].sql, &errors);
        assert_non_null(plan);
        assert_int_equal(plan->tumble_ms, samples[i].ms);
        plan_free(plan);
    }
}

static void repeat(struct buf *code, const char *text, int count)
{
    for (int i = 0; i < count; i++) {
        assert_int_equal(buf_append(code, text, strlen(text)), STATUS_OK);
    }
}

/* Releases the code. */
static void expect_limit(struct buf *code, const char *text)
{
    struct sql_errors errors = {0};
    repeat(code, "; CREATE TABLE v0 (a INT)", 1);
    assert_null(plan_new(buf_bytes(code), NULL, &errors));
    expect_message(&(struct sample){"generated", text, ""}, &errors);
    buf_release(code);
}

TEST(nesting_is_limited_across_named_queries)
{
    struct buf code = {0};
    for (int i = 0; i < 80; i++) {
        char text[64];
        (void)snprintf(text, sizeof(text), "%s v%d AS ", i == 0 ? "WITH" : ",", i + 1);
        repeat(&code, text, 1);
        repeat(&code, "(", 190);
        (void)snprintf(text, sizeof(text), "SELECT a FROM v%d", i);
        repeat(&code, text, 1);
        repeat(&code, ")", 190);
    }
    repeat(&code, "SELECT a FROM v80", 1);
    expect_limit(&code, "nested more than");
}

TEST(over_and_filter_count_toward_the_size_of_an_expression)
{
    static const char *const openings[] = {"SIGN(SUM(a) OVER (PARTITION BY ",
                                           "SIGN(ARRAY_AGG(a) FILTER (WHERE "};
    for (size_t i = 0; i < COUNT(openings); i++) {
        struct buf code = {0};
        repeat(&code, "SELECT ", 1);
        repeat(&code, openings[i], 40);
        repeat(&code, "1", 1);
        repeat(&code, "))", 40);
        repeat(&code, " FROM (SELECT a AS b FROM v0)", 1);
        expect_limit(&code, "too many expressions");
    }
}
