/* The parts of the SQL texts that handover_test.c updates. */
#pragma once

/* Two SELECTs, one behind the other. Each record has a row of its own. Or, if `first` is a
 * WATERMARK, one standard SELECT, whose rows list their records. */
struct text {
    const char *first, *second;
};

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
