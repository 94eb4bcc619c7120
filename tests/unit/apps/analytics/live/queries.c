#include "tests/unit/apps/analytics/live/queries.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "lib/sql/value/value.h"

enum { PUMPS_MAX = 5 };

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define COLUMNS      "(k INTEGER, v DOUBLE, t TIMESTAMP, w VARCHAR(8))"

/* In a form, @ and # are the streams that it reads, and each ? is an interval; so is each !, the same
 * for all. */
static const char *const stateless[] = {
    "SELECT k, v, t, w FROM @ WHERE k <> 1",
    "SELECT k, v, t, w FROM @ WHERE k = 2 AND v > 50",
    "SELECT 6 / k, v, t, w FROM @ WHERE 6 / (k - 3) <> 7",
    "SELECT k, v, t, w FROM @ UNION ALL SELECT k + 1, v, t, w FROM #",
};

static const char *const retiming[] = {
    "SELECT t AS ROWTIME, k, v, t, w FROM @",
    "SELECT t AS ROWTIME, k, v, t, w FROM @ ORDER BY t WITHIN ?",
    "SELECT t AS ROWTIME, k, v, t, w FROM @ ORDER BY t WITHIN ?, k DESC",
    "SELECT STEP(t BY INTERVAL '1' SECOND) AS ROWTIME, k, v, t, w FROM @",
    "SELECT DISTINCT t AS ROWTIME, k, 1, STEP(t BY ?), w FROM @ ORDER BY t WITHIN ?",
    ("SELECT t AS ROWTIME, k, v, t, w FROM @ ORDER BY t WITHIN ? "
     "UNION ALL SELECT t AS ROWTIME, k, -v, t, w FROM @ ORDER BY t WITHIN ?"),
};

static const char *const stateful[] = {
    "SELECT k, SUM(v), MAX(t), MIN(w) FROM @ AS x GROUP BY k, STEP(x.ROWTIME BY ?)",
    ("SELECT COUNT(DISTINCT k), STDDEV_POP(v), STEP(x.ROWTIME BY !), LAST_VALUE(w) FROM @ AS x "
     "GROUP BY 3 HAVING COUNT(*) > 2"),
    /* in part, this window gives a later time than it does whole */
    ("SELECT k, SUM(v), TO_TIMESTAMP(UNIX_TIMESTAMP(MIN(t)) + 9000 / COUNT(*)), MIN(w) "
     "FROM @ AS x GROUP BY k, STEP(x.ROWTIME BY ?)"),
    "SELECT COUNT(*), AVG(v), ROWTIME, MAX(w) FROM @ AS x GROUP BY x.ROWTIME",
    "SELECT k, COUNT(*), MIN(t), MIN(w) FROM @ GROUP BY k, STEP(MONOTONIC(t) BY ?)",
    ("SELECT STEP(x.ROWTIME BY !) AS ROWTIME, k, SUM(v), MAX(t), MAX(w) FROM @ AS x "
     "GROUP BY k, STEP(x.ROWTIME BY !)"),
    "SELECT k, SUM(v), MIN(t), FIRST_VALUE(w) FROM @ WINDOWED BY STAGGER (PARTITION BY k RANGE ?)",
    ("SELECT COUNT(*) OVER r, STDDEV_SAMP(v) OVER r, t, MIN(w) OVER r FROM @ "
     "WINDOW r AS (PARTITION BY k RANGE ? PRECEDING)"),
    "SELECT k, SUM(v) OVER r / (1 + VAR_POP(v) OVER r), t, w FROM @ WINDOW r AS (RANGE ? PRECEDING)",
    "SELECT k, VAR_POP(v) OVER (ROWS 2 PRECEDING), t, LAG(w) OVER (ROWS 1 PRECEDING) FROM @",
    "SELECT k, AVG(v) OVER (PARTITION BY w ROWS 20 PRECEDING), t, w FROM @",
    "SELECT DISTINCT k, 1, STEP(x.ROWTIME BY ?), w FROM @ AS x",
    "SELECT DISTINCT k, 1, STEP(MONOTONIC(t) BY ?), 'w' FROM @",
    "SELECT DISTINCT k, 1, ROWTIME, 'w' FROM @",
    ("SELECT COUNT(*), 1, p, 'w' FROM (SELECT DISTINCT STEP(x.ROWTIME BY ?) AS p, k FROM @ AS x) "
     "GROUP BY p"),
    ("SELECT COUNT(*), MAX(n), p, 'w' FROM (SELECT STEP(x.ROWTIME BY ?) AS p, k, COUNT(*) AS n "
     "FROM @ AS x GROUP BY p, k) GROUP BY p"),
    "SELECT k, v, t, w FROM @ AS x ORDER BY STEP(x.ROWTIME BY ?), v DESC",
    "SELECT r, v, t, w FROM TABLE(GROUP_RANK(CURSOR(SELECT * FROM @), 'v', 'R', 'asc', 'asc', 1, 2))",
    ("SELECT x.k, y.v, x.t, y.w FROM @ OVER (RANGE ? PRECEDING) AS x JOIN # AS y "
     "ON x.k = y.k AND x.w = y.w"),
    ("SELECT x.k, y.v, x.t, y.w FROM @ AS x LEFT JOIN # AS y ON x.k = y.k + 1 AND x.w = y.w "
     "AND y.ROWTIME BETWEEN x.ROWTIME - ? AND x.ROWTIME + ?"),
    ("SELECT x.k, y.v, y.t, x.w FROM @ OVER (RANGE ? PRECEDING) AS x FULL JOIN "
     "# OVER (RANGE ? PRECEDING) AS y ON x.k = y.k + 2 AND x.w = y.w"),
    ("SELECT COUNT(*), 1, MAX(DATA_ROWTIME), MIN(ERROR_NAME) FROM error_stream AS x "
     "GROUP BY STEP(x.ROWTIME BY ?)"),
};

static void add(char *out, const char *text)
{
    size_t size = strlen(out);
    CHECK(size + strlen(text) < QUERY_BYTES);
    memcpy(out + size, text, strlen(text) + 1);
}

static void add_form(struct rng *rng, char *out, const char *form, unsigned first, unsigned second)
{
    static const char *const seconds[] = {"0.3", "1", "2", "5"};
    const char *same = seconds[rng_below(rng, COUNT(seconds))];
    for (; *form; form++) {
        char text[32] = {*form};
        if (*form == '@' || *form == '#') {
            (void)snprintf(text, sizeof(text), "s%u", *form == '@' ? first : second);
        } else if (*form == '?' || *form == '!') {
            (void)snprintf(text, sizeof(text), "INTERVAL '%s' SECOND",
                           *form == '!' ? same : seconds[rng_below(rng, COUNT(seconds))]);
        }
        add(out, text);
    }
}

void query_generate(struct rng *rng, char out[QUERY_BYTES])
{
    bool is_plain[QUERY_INPUTS + PUMPS_MAX] = {0};
    unsigned count = QUERY_INPUTS + (unsigned)rng_between(rng, 1, PUMPS_MAX), joins = 0;
    out[0] = '\0';
    for (unsigned i = 0; i < QUERY_INPUTS; i++) {
        add_form(rng, out,
                 "CREATE INPUT @ (k INTEGER MAPPING '$.k', v DOUBLE MAPPING '$.v', t TIMESTAMP "
                 "MAPPING '$.t', w VARCHAR(8) MAPPING '$.w') FROM STREAM '@' FORMAT JSON;\n",
                 i, 0);
        is_plain[i] = true;
    }
    for (unsigned i = QUERY_INPUTS; i < count; i++) {
        unsigned first = rng_once_in(rng, 3) ? (unsigned)rng_below(rng, i) : i - 1;
        unsigned second = (unsigned)rng_below(rng, i);
        const char *form = stateful[rng_below(rng, COUNT(stateful))];
        if (strstr(form, "STAGGER") || strstr(form, "ROWS")) { /* seldom: they read all again */
            form = rng_once_in(rng, 2) ? form : stateful[0];
        }
        if (is_plain[first] ? rng_below(rng, 5) > 1 : rng_once_in(rng, 4)) {
            form = retiming[rng_below(rng, COUNT(retiming))];
            add(out, is_plain[first] ? "" : QUERY_SETS_TIME_LATER "\n");
        } else if (rng_once_in(rng, 4) || (strstr(form, "JOIN") && ++joins > 1)) {
            form = stateless[rng_below(rng, COUNT(stateless))];
            is_plain[i] = is_plain[first] && is_plain[second];
        }
        add_form(rng, out, "CREATE STREAM @ " COLUMNS "; CREATE PUMP p@ AS INSERT INTO @\n  ", i,
                 0);
        add_form(rng, out, form, first, second);
        add(out, ";\n");
        if (i + 1 == count || rng_once_in(rng, 3)) {
            add_form(rng, out, "CREATE OUTPUT FROM @ TO STREAM 'o' FORMAT JSON;\n", i, 0);
        }
    }
    if (rng_once_in(rng, 3)) {
        add(out, "CREATE OUTPUT FROM error_stream TO STREAM 'e' FORMAT JSON;\n");
    }
}

struct plan *query_plan(const char *sql, struct sql_errors *errors)
{
    struct plan *plan = plan_new(bytes_of_string(sql), NULL, errors);
    if (plan || !strstr(errors->list[0].text, "in several places")) {
        return plan;
    }
    *errors = (struct sql_errors){0};
    return plan_new(bytes_of_string(sql), &(struct plan_given){.is_old_text = true}, errors);
}

void query_records(struct rng *rng, struct query_record *out, unsigned count)
{
    const int64_t begin = 1772359200000;
    int64_t arrival = begin, own = begin - (int64_t)rng_below(rng, 2) * MS_HOUR;
    uint64_t pace = 100;
    for (unsigned i = 0; i < count; i++) {
        arrival += rng_once_in(rng, 60) ? (int64_t)rng_below(rng, 60000)
                                        : (int64_t)(rng_below(rng, 2) * rng_below(rng, 900));
        pace = rng_once_in(rng, 40) ? 1 + rng_below(rng, 3) * rng_below(rng, 700) : pace;
        own += (int64_t)rng_below(rng, pace);
        int64_t time = own - (int64_t)(rng_once_in(rng, 4) ? rng_below(rng, 1500) : 0) -
                       (int64_t)(rng_once_in(rng, 12) ? rng_below(rng, 30000) : 0) +
                       (int64_t)(rng_once_in(rng, 100) ? rng_below(rng, 8000) : 0);
        char text[TIME_TEXT_BYTES];
        (void)time_print(TYPE_TIMESTAMP, time - time % 50, text);
        double value = rng_once_in(rng, 50) ? 4294967295.0 : (double)rng_below(rng, 1000) / 10;
        unsigned key = (unsigned)rng_below(rng, 5), word = (unsigned)rng_below(rng, 4);
        out[i].arrival_ms = arrival;
        (void)snprintf(out[i].text, sizeof(out[i].text),
                       "{\"k\":%u,\"v\":%.1f,\"%s\":\"%.23s\",\"w\":\"w%u\"}", key, value,
                       rng_once_in(rng, 40) ? "other" : "t", text, word);
    }
}
