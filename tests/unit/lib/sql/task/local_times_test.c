/* A local time converts back, or gets a warning (docs/decisions/0148). */
#include <stdio.h>

#include "tests/unit/lib/sql/task/replayed.h"

#define TOKYO         " AT TIME ZONE 'Asia/Tokyo'"
#define TABLE         "CREATE TABLE e (i INT, ts TIMESTAMP(3), l AS ts" TOKYO
#define PLAIN         TABLE "); SELECT "
#define TIMED(column) TABLE ", WATERMARK FOR " column " AS " column "); SELECT "
#define DAYS(column)  " FROM TABLE(TUMBLE(TABLE e, DESCRIPTOR(" column "), INTERVAL '1' DAY))"

/* The rows, or else the warning or error. */
static const char *outcome(const char *sql)
{
    static struct sql_errors messages;
    messages = (struct sql_errors){0};
    struct plan *plan = plan_new(bytes_of_string(sql), NULL, &messages);
    messages = plan ? plan->warnings : messages;
    plan_free(plan);
    return messages.count > 0 ? messages.list[0].text
                              : replayed(sql, "{\"i\":1,\"ts\":\"2026-02-04 10:00:00\"}");
}

static bool gives(const char *sql, const char *expected)
{
    const char *found = outcome(sql);
    if (!strstr(found, expected)) {
        (void)fprintf(stderr, "%s: %s\n", sql, found);
        return false;
    }
    return true;
}

TEST(a_local_time_of_one_zone_converts_back)
{
    static const char *const cases[][2] = {
        {PLAIN "DATE_TRUNC('week', l)" TOKYO " FROM e", "02-01 15:00"},
        {PLAIN "(DATE_TRUNC('week', l) + INTERVAL '1' HOUR)" TOKYO " FROM e", "02-01 16:00"},
        {PLAIN "DATE_TRUNC('quarter', l)" TOKYO " FROM e", "12-31 15:00"},
        {PLAIN "TIME_BUCKET(INTERVAL '1' DAY, l)" TOKYO " FROM e", "02-03 15:00"},
        {PLAIN "DATE_BIN(INTERVAL '1' DAY, l, '2026-01-01 06:00:00')" TOKYO " FROM e",
         "02-03 21:00"},
        {PLAIN "GREATEST(l, LEAST(l, l))" TOKYO " FROM e", "02-04 10:00"},
        {PLAIN "(i * INTERVAL '1' DAY + l)" TOKYO " FROM e", "02-05 10:00"},
        {PLAIN "MAX(l) AS m FROM e GROUP BY i HAVING m" TOKYO " = MAX(ts)", "02-04 19:00"},
        {TIMED("ts") "window_start" TOKYO DAYS("ts"), "02-04 09:00"},
    };
    bool is_right = true;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        is_right &= gives(cases[i][0], cases[i][1]);
    }
    assert_true(is_right);
}

TEST(any_other_local_time_has_a_warning)
{
    static const char *const texts[] = {
        PLAIN "(CASE WHEN i > 0 THEN l ELSE ts AT TIME ZONE '+01:00' END)" TOKYO " FROM e",
        PLAIN "m" TOKYO " FROM (SELECT IF(i > 0, l, ts AT TIME ZONE '+01:00') AS m FROM e) v",
        PLAIN "((ts - ts) + l)" TOKYO " FROM e",
        PLAIN "CAST(FORMAT_TIMESTAMP(ts, 'yyyy-MM-dd HH:mm:ss', 'Asia/Tokyo') AS TIMESTAMP)" TOKYO
              " FROM e",
        PLAIN "CAST(x AS TIMESTAMP)" TOKYO " FROM e CROSS JOIN UNNEST(ARRAY[l]) AS u(x)",
        PLAIN "CAST(r.t AS TIMESTAMP)" TOKYO
              " FROM (SELECT JSON_BUILD_OBJECT('t', l) AS r FROM e) v",
        PLAIN "ROWTIME" TOKYO " FROM (SELECT l AS ROWTIME, i FROM e) v",
        PLAIN "ROWTIME" TOKYO " FROM (SELECT i FROM e ORDER BY l WITHIN INTERVAL '1' SECOND) v",
        TIMED("l") "window_start" TOKYO DAYS("l"),
        TIMED("l") "window_end" TOKYO ", COUNT(*)" DAYS("l") " GROUP BY window_start, window_end",
        TIMED(
            "l") "s" TOKYO
                 " FROM (SELECT TUMBLE_START(l, INTERVAL '1' DAY) AS s FROM e GROUP BY TUMBLE(l, INTERVAL '1' DAY)) v",
    };
    bool is_right = true;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        is_right &= gives(texts[i], "already a local time");
    }
    assert_true(is_right);
}

#define NUMBER(time, number) PLAIN time TOKYO " FROM (SELECT ts, l, " number " AS n FROM e) v"

TEST(a_local_time_in_a_column_of_numbers_has_a_warning)
{
    static const char *const texts[] = {
        NUMBER("TO_TIMESTAMP(n)", "UNIX_TIMESTAMP(l)"),
        NUMBER("TO_TIMESTAMP_LTZ(n, 0)", "UNIX_TIMESTAMP(l) / 1000"),
        NUMBER("TO_TIMESTAMP(n * 1000 + 500)", "UNIX_TIMESTAMP(l) / 1000"),
        NUMBER("TO_TIMESTAMP(500 + n * 1000)", "UNIX_TIMESTAMP(l) / 1000"),
        NUMBER("(TIMESTAMP '1970-01-01 00:00:00' + n * INTERVAL '1' SECOND)",
               "UNIX_TIMESTAMP(l) / 1000"),
        NUMBER("TO_TIMESTAMP(CAST(n AS STRING), 'yyyyMMdd')",
               "YEAR(l) * 10000 + MONTH(l) * 100 + DAYOFMONTH(l)"),
        TABLE ", n AS UNIX_TIMESTAMP(ts" TOKYO ")); SELECT TO_TIMESTAMP(n)" TOKYO " FROM e",
        PLAIN "TO_TIMESTAMP(n)" TOKYO
              " FROM (SELECT MAX(UNIX_TIMESTAMP(l)) AS n FROM e GROUP BY i) v",
        TABLE "); CREATE TABLE x (n BIGINT); INSERT INTO x SELECT UNIX_TIMESTAMP(l) FROM e;"
              "SELECT TO_TIMESTAMP(n)" TOKYO " FROM x",
    };
    bool is_right = true;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        is_right &= gives(texts[i], "already a local time");
    }
    assert_true(is_right);
}

TEST(other_numbers_change_no_conversion)
{
    static const char *const cases[][2] = {
        {NUMBER("TO_TIMESTAMP(n)", "UNIX_TIMESTAMP(ts)"), "02-04 19:00"},
        {NUMBER("TO_TIMESTAMP(n)", "UNIX_TIMESTAMP(l" TOKYO ")"), "02-04 19:00"},
        {NUMBER("(ts - n * INTERVAL '1' HOUR)", "HOUR(l)"), "02-04 00:00"},
        {NUMBER("TIMESTAMPADD(HOUR, n, ts)", "HOUR(l)"), "02-05 14:00"},
        {NUMBER("TIMESTAMPADD(DAY, n, l)", "MONTH(l)"), "02-06 10:00"},
        {NUMBER("(CASE WHEN n > 0 THEN l END)", "HOUR(l)"), "02-04 10:00"},
        {NUMBER("(CASE n WHEN 19 THEN l END)", "HOUR(l)"), "02-04 10:00"},
    };
    bool is_right = true;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        is_right &= gives(cases[i][0], cases[i][1]);
    }
    assert_true(is_right);
}
