/* The parts of the SQL texts that handover_test.c updates. */
#pragma once

#include <stdio.h>

#include "lib/sql/plan/plan.h"
#include "tests/support/test.h"

/* Two SELECTs, one behind the other. Each record has a row of its own. Or, if `first` is a
 * WATERMARK, one standard SELECT, whose rows list their records. */
struct text {
    const char *first, *second;
};

static inline struct plan *plan_of(struct text text)
{
    char code[1024];
    struct sql_errors errors = {0};
    (void)snprintf(code, sizeof(code),
                   "CREATE INPUT e (id INTEGER MAPPING '$.id', t BIGINT MAPPING '$.t')"
                   "  FROM STREAM 'e' FORMAT JSON;"
                   "CREATE REFERENCE TABLE r (k INTEGER, skew BIGINT) FROM FILE 'r' FORMAT CSV;"
                   "CREATE STREAM s (id INTEGER); CREATE PUMP p AS INSERT INTO s %s;"
                   "CREATE STREAM o (id %s); CREATE PUMP q AS INSERT INTO o %s;"
                   "CREATE OUTPUT FROM o TO STREAM 'o' FORMAT JSON;"
                   "CREATE OUTPUT FROM error_stream TO STREAM 'errors' FORMAT JSON;",
                   text.first, strstr(text.second, "LISTAGG") ? "VARCHAR(999)" : "INTEGER",
                   text.second);
    if (strncmp(text.first, "WATERMARK", 9) == 0) {
        (void)snprintf(
            code, sizeof(code),
            "CREATE TABLE e (id INT, t BIGINT, k AS MOD(id * id, 7), ts AS TO_TIMESTAMP_LTZ(t, 3),"
            " us AS TO_TIMESTAMP_LTZ(t - 60000 + MOD(id, 5) * 900, 3), %s);"
            "CREATE TABLE r (k INT, skew BIGINT) WITH ('path' = 'r', 'format' = 'csv');"
            "CREATE STREAM O WITH ('stream' = 'o') AS %s;"
            "CREATE OUTPUT FROM error_stream TO STREAM 'errors' FORMAT JSON;",
            text.first, text.second);
    }
    struct plan *plan = plan_new(bytes_of_string(code), NULL, &errors);
    if (!plan) {
        fail_msg("%s: %s", code, errors.list[0].text);
    }
    return plan;
}

#define SECONDS(n) "INTERVAL '" #n "' SECOND"
#define ARRIVAL    "SELECT id FROM e"
#define SET(t)     "SELECT TO_TIMESTAMP(" t ") AS ROWTIME, id FROM e"
#define WITHIN(n)  "SELECT id FROM e ORDER BY TO_TIMESTAMP(t) WITHIN " SECONDS(n)
#define JOINED(t)  "SELECT id FROM e LEFT JOIN r ON MOD(id, 2) = k ORDER BY " t " WITHIN " SECONDS(2)
#define INNER(t)   "SELECT id FROM (SELECT id, " t " AS u FROM e) ORDER BY u WITHIN " SECONDS(2)
#define SOME       " WHERE MOD(id, 50) < 10"
#define PLAIN      "SELECT id FROM s"
#define STEP(n)    "STEP(s.ROWTIME BY " SECONDS(n) ")"
#define WINDOW(n)  "SELECT id FROM s GROUP BY id, " STEP(n)
#define STARTS(n)  "SELECT " STEP(n) " AS ROWTIME, id FROM s GROUP BY id, " STEP(n)
#define STAGGER(n) "SELECT id FROM s WINDOWED BY STAGGER (PARTITION BY id RANGE " SECONDS(n) ")"

#define DELAY(n) "WATERMARK FOR ts AS ts - " SECONDS(n)
#define MOST     "MOD(id, 3) > 0"
#define LISTED(where, window)                                                  \
    "SELECT LISTAGG(CAST(id AS STRING) || ' ', '') AS ids FROM e WHERE " where \
    " GROUP BY k, " window
#define SESSION(where, n) LISTED(where, "SESSION(ts, " SECONDS(n) ")")
#define TUMBLE(where, n)  LISTED(where, "TUMBLE(ts, " SECONDS(n) ")")
#define OUTER(n)                                                                                               \
    "SELECT a.id FROM e a LEFT JOIN e b ON b.id = a.id AND b.k = 1 AND b.ts BETWEEN a.ts AND a.ts + " SECONDS( \
        n)

#define OTHER_TIME(n) "WATERMARK FOR us AS us - " SECONDS(n)
#define HALF(n)       "MOD(id, 2) = " #n
#define CHAINED(n, m)                                                                             \
    "SELECT LISTAGG(ids, '') AS ids FROM (SELECT LISTAGG(CAST(id AS STRING) || ' ', '') AS ids, " \
    "TUMBLE_ROWTIME(ts, " SECONDS(n) ") AS at FROM e GROUP BY k, TUMBLE(ts, " SECONDS(            \
        n) ")) GROUP BY TUMBLE(at, " SECONDS(m) ")"

#define SHIFTED(n, offset)                                                             \
    "SELECT LISTAGG(CAST(id AS STRING) || ' ', '') AS ids FROM TABLE(TUMBLE(TABLE e, " \
    "DESCRIPTOR(ts), " SECONDS(n) ", " SECONDS(offset) ")) GROUP BY window_start, window_end"
#define HOPPED(offset)                                                                   \
    "SELECT LISTAGG(CAST(id AS STRING) || ' ', '') AS ids FROM TABLE(CUMULATE(TABLE e, " \
    "DESCRIPTOR(ts), " SECONDS(10) ", " SECONDS(20) ", " SECONDS(                        \
        offset) ")) GROUP BY window_start, window_end"
#define RANKED(offset)                                                                            \
    "SELECT id FROM (SELECT id, ROW_NUMBER() OVER (PARTITION BY window_start, window_end "        \
    "ORDER BY id) AS place FROM TABLE(TUMBLE(TABLE e, DESCRIPTOR(ts), " SECONDS(20) ", " SECONDS( \
        offset) "))) WHERE place < 99"

#define RISING(where) PLAIN " WHERE " where " GROUP BY id, MONOTONIC(id / 7)"
#define STAGGERED(where, n)                                                 \
    "SELECT LISTAGG(CAST(id AS VARCHAR(9)) || ' ', '') FROM s WHERE " where \
    " WINDOWED BY STAGGER (PARTITION BY MOD(id, 4) RANGE " SECONDS(n) ")"

#define NEXT(t)                                                                 \
    "SELECT a.id FROM e a JOIN e b ON b.id = a.id + 1 AND b." t " BETWEEN a." t \
    " - INTERVAL '2' HOUR AND a." t " + INTERVAL '2' HOUR"

/* Unions of a long and a short window. */
#define ONE_BRANCH(where)    TUMBLE(HALF(0) " AND " where, 30) " UNION ALL " TUMBLE(HALF(1), 2)
#define BOTH_BRANCHES(where) TUMBLE(HALF(0) "" where, 30) " UNION ALL " TUMBLE(HALF(1) "" where, 2)
#define BOTH_HAVING(n)  \
    TUMBLE(HALF(0), 30) \
    " HAVING COUNT(*) > " #n " UNION ALL " TUMBLE(HALF(1), 2) " HAVING COUNT(*) > " #n
#define SPLIT(window, keys) \
    window("TRUE", 30) " HAVING " keys " UNION ALL " window("TRUE", 2) " HAVING NOT (" keys ")"
#define TAGGED(tag)                                        \
    "SELECT ids FROM (SELECT ids, 1 AS tag FROM (" TUMBLE( \
        "TRUE", 30) ") UNION ALL SELECT ids, 2 FROM (" TUMBLE("TRUE", 2) ")) WHERE tag = " #tag
