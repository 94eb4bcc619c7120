/* CURRENT_TIMESTAMP in queries by event time. */
#include "tests/unit/lib/sql/task/replayed.h"

#define INPUT  "CREATE TABLE e (id INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts, t AS PROCTIME());"
#define RECORD "{\"id\":1,\"ts\":\"2020-03-01 10:00:05\"}"
#define WINDOW(table)                 \
    " FROM TABLE(TUMBLE(TABLE " table \
    ", DESCRIPTOR(ts), INTERVAL '1' MINUTE)) GROUP BY window_start, window_end"

/* Each gives whether the clock is the time of arrival. */
static const char *const texts[] = {
    INPUT "SELECT EVERY(CURRENT_TIMESTAMP = t)" WINDOW("e"),
    INPUT "CREATE VIEW v AS SELECT ts, NOW() = t AS x FROM e; SELECT EVERY(x)" WINDOW("v"),
    INPUT "CREATE VIEW v AS SELECT * FROM (SELECT ts, t FROM e WHERE id > 0);"
          "SELECT EVERY(CURRENT_DATE = CAST(t AS DATE))" WINDOW("v"),
    INPUT
    "SELECT NOW() = a.t FROM e a JOIN e b ON a.id = b.id AND b.ts BETWEEN a.ts AND a.ts + INTERVAL '1' MINUTE",
    INPUT
    "SELECT NOW() = a.t FROM e a LEFT JOIN e b ON a.id = b.id + 1 AND b.ts BETWEEN a.ts AND a.ts + INTERVAL '1' MINUTE",
    INPUT
    "SELECT NOW() = t AND COUNT(*) OVER (ORDER BY ts RANGE INTERVAL '1' MINUTE PRECEDING) = 1 FROM e",
};

static struct plan *planned(enum sql_rules rules, const char *sql)
{
    struct plan *plan = plan_new(bytes_of_string(sql), &(struct plan_given){.rules = rules},
                                 &(struct sql_errors){0});
    assert_non_null(plan);
    return plan;
}

TEST(a_new_text_reads_the_time_of_arrival)
{
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        assert_string_equal(replayed(texts[i], RECORD), "true");
    }
}

TEST(a_stored_text_keeps_its_event_time_and_warns)
{
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        const struct plan_given stored = {.rules = SQL_RULES_2};
        assert_string_equal(replayed_with(&stored, texts[i], NULL, bytes_of_string(RECORD)),
                            "false");
        struct plan *plan = planned(SQL_RULES_2, texts[i]);
        assert_true(plan->lacks_correction);
        assert_has(plan->warnings.list[0].text, "not the time of its arrival");
        plan_free(plan);
    }
}

TEST(other_stored_texts_need_no_correction)
{
    static const char *const usual[] = {
        INPUT "SELECT NOW() FROM e",
        INPUT "SELECT NOW(), COUNT(*)" WINDOW("e"),
        INPUT "SELECT NOW(), n FROM (SELECT COUNT(*) AS n" WINDOW("e") ")",
    };
    for (size_t i = 0; i < sizeof(usual) / sizeof(usual[0]); i++) {
        struct plan *plan = planned(SQL_RULES_2, usual[i]);
        assert_false(plan->lacks_correction);
        assert_int_equal(plan->warnings.count, 0);
        plan_free(plan);
    }
}

TEST(rows_without_a_time_of_arrival_get_a_warning)
{
    struct plan *plan = planned(
        0, INPUT
        "CREATE VIEW v AS SELECT ts FROM e UNION ALL SELECT ts FROM e; SELECT MAX(NOW())" WINDOW(
            "v"));
    assert_has(plan->warnings.list[0].text, "not the time of its arrival");
    plan_free(plan);
}
