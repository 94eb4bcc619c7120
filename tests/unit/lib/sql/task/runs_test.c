/* Where ways part and meet, runs of rows give what the same rows give one by one.
 * RUNS_TEST_ROUNDS=N runs N times as many seeds. */
#include <stdio.h>
#include <stdlib.h>

#include "base/crc32c.h"
#include "lib/sql/task/task.h"
#include "tests/support/test.h"
#include "tests/unit/apps/analytics/live/queries.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define COLUMNS      "k INTEGER, v DOUBLE, t TIMESTAMP, w VARCHAR(8)"
#define WATERMARK    ", WATERMARK FOR t AS t - INTERVAL '2' SECOND"
#define BY_ARRIVAL                                                \
    "CREATE INPUT a (" COLUMNS ") FROM STREAM 'a' FORMAT JSON;\n" \
    "CREATE INPUT b (" COLUMNS ") FROM STREAM 'b' FORMAT JSON;\n"
#define BY_EVENT                                \
    "CREATE TABLE a (" COLUMNS WATERMARK ");\n" \
    "CREATE TABLE b (" COLUMNS WATERMARK " IDLE INTERVAL '1' SECOND);\n"
#define VIEWS                                         \
    "CREATE VIEW x AS SELECT * FROM a WHERE k < 2;\n" \
    "CREATE VIEW y AS SELECT * FROM a WHERE UPPER(w) <> 'W1';\n"
#define SECOND    "INTERVAL '1' SECOND"
#define TUMBLE(s) "TABLE(TUMBLE(TABLE " s ", DESCRIPTOR(t), " SECOND "))"
#define HOP(s)    "TABLE(HOP(TABLE " s ", DESCRIPTOR(t), " SECOND ", INTERVAL '3' SECOND))"
#define ALL       "SELECT k, v FROM a UNION ALL "

static const struct query {
    const char *sql;
    bool has_runs;
} queries[] = {
    {BY_ARRIVAL ALL "SELECT k, -v FROM a WHERE 6 / k > 1 UNION ALL SELECT k, v FROM b", true},
    {BY_ARRIVAL ALL "SELECT k, SUM(v) FROM a GROUP BY k, STEP(a.ROWTIME BY " SECOND ")", true},
    {BY_ARRIVAL ALL "SELECT k, LAST_VALUE(v) FROM a GROUP BY k, a.ROWTIME", true},
    {BY_ARRIVAL ALL "SELECT COUNT(*), SUM(v) FROM a GROUP BY MONOTONIC(k / 4)", true},
    {BY_ARRIVAL "SELECT x.v, y.v FROM a OVER (RANGE " SECOND
                " PRECEDING) AS x JOIN a AS y ON x.w = y.w",
     true},
    {BY_EVENT "SELECT k, w FROM a ORDER BY t", true},
    {BY_EVENT "SELECT k, w FROM a UNION ALL SELECT k, w FROM b LIMIT 700", true},
    {BY_EVENT VIEWS
     "SELECT x.v, y.w FROM x LEFT JOIN y ON x.v = y.v AND y.t BETWEEN x.t AND x.t + " SECOND,
     true},
    {BY_EVENT VIEWS "SELECT y.k, MAX(x.w), COUNT(*) FROM x JOIN y ON x.v = y.v GROUP BY y.k", true},
    {BY_EVENT "SELECT a.w, b.w FROM a JOIN b ON a.v = b.v", true},
    {BY_EVENT VIEWS ALL "SELECT k, FIRST_VALUE(v) FROM " TUMBLE(
         "x") " GROUP BY k, window_start, window_end UNION ALL "
              "SELECT k, SUM(v) FROM " HOP("a") " GROUP BY k, window_start, window_end",
     true},
    {BY_EVENT ALL "SELECT k, SUM(v) FROM a GROUP BY k, SESSION(t, " SECOND
                  ") UNION ALL SELECT k, SUM(v) OVER "
                  "(PARTITION BY k ORDER BY t) FROM a",
     true},
    {BY_EVENT "SELECT a.w, m.v FROM a JOIN (SELECT MAX(v) AS v, window_end AS e FROM " TUMBLE(
         "a") " GROUP BY window_start, window_end) AS m ON a.v = m.v AND a.t BETWEEN m.e - " SECOND
              " AND m.e",
     true},
    {BY_EVENT "CREATE STREAM j (k INTEGER, v DOUBLE);"
              "CREATE PUMP p AS INSERT INTO j SELECT a.k, b.v FROM a JOIN b ON a.v = b.v;"
              "SELECT k, v FROM j UNION ALL SELECT -k, v FROM j",
     false},
    {BY_ARRIVAL ALL ALL ALL ALL ALL ALL ALL "SELECT k, -v FROM a", true},
    {BY_ARRIVAL ALL ALL ALL ALL ALL ALL ALL ALL "SELECT k, -v FROM a", false},
    {BY_ARRIVAL "SELECT 6 / k FROM a UNION ALL SELECT 1 FROM error_stream", false},
};

struct result {
    const struct plan *plan;
    struct sql_errors mistakes; /* of the text */
    bool has_runs;
    uint64_t rows, errors;
    uint32_t checksums[PLAN_STREAMS_MAX]; /* of each stream's rows in their order */
};

static void on_rows(void *context, size_t stream, const struct batch *rows)
{
    struct result *result = context;
    const struct plan_stream *about = &result->plan->streams[stream];
    if (about->kind == STREAM_ERRORS) { /* its order is only fixed if it is wanted */
        return;
    }
    for (size_t r = 0; r < rows->count; r++, result->rows++) {
        for (size_t i = 0; i < COLUMN_FIRST + about->count; i++) {
            const struct column *column = &rows->columns[i];
            uint64_t hash = column->nulls[r]
                                ? 1
                                : cell_hash(about->types[i], column->cells[r], rows->origins[r]);
            result->checksums[stream] = crc32c(result->checksums[stream], &hash, sizeof(hash));
        }
    }
}

/* Many have the same time of arrival or of the event, at times more than a batch holds. */
static void put_records(struct task *task, size_t inputs, uint64_t seed, uint64_t settle_once_in)
{
    enum { RECORDS = BATCH_ROWS + 1000 };
    struct arena texts = {0};
    struct rng rng, settles;
    struct task_record record = {.time_ms = 1772359200000, .key = bytes_of("k", 1)};
    size_t input = 0;
    rng_init(&rng, seed);
    rng_init(&settles, ~seed);
    for (int i = 0; i < RECORDS; i++) {
        bool is_burst = seed % 8 == 0 && i > 200 && i < 300 + BATCH_ROWS;
        if (!is_burst && rng_once_in(&rng, 8)) {
            record.time_ms += 250 * (int64_t)rng_between(&rng, 1, rng_once_in(&rng, 20) ? 20 : 2);
            record.origin = 0;
        }
        input = !is_burst && rng_once_in(&rng, 6) ? rng_below(&rng, inputs) : input;
        bool is_delayed = !is_burst && rng_once_in(&rng, 5);
        char time[TIME_TEXT_BYTES];
        (void)time_print(TYPE_TIMESTAMP,
                         record.time_ms - (is_delayed ? 250 * (int64_t)rng_below(&rng, 12) : 0),
                         time);
        uint64_t values = rng_next(&rng);
        record.origin++;
        record.data = arena_format(&texts, "{\"k\":%d,\"v\":%d.5,\"t\":\"%s\",\"w\":\"w%d\"}%s",
                                   (int)(values % 5), (int)(values / 5 % 400), time,
                                   (int)(values / 2000 % 40), values % 97 ? "" : "{");
        task_put(task, input, &record);
        if (rng_once_in(&settles, settle_once_in)) {
            task_settle(task, record.time_ms);
            arena_release(&texts);
        }
    }
    task_finish(task);
    arena_release(&texts);
}

/* No records are put if the text has errors, or the plan takes no runs. */
static struct result run(const char *sql, uint64_t seed, bool allows_runs)
{
    struct result result = {0};
    struct plan *plan = query_plan(sql, &result.mistakes);
    if (!plan) {
        return result;
    }
    struct task *task = task_new(plan, &(struct task_limits){0}, on_rows, &result);
    result.plan = plan;
    result.has_runs = plan->flow.has_runs;
    plan->flow.has_runs &= allows_runs;
    if (result.has_runs) {
        put_records(task, plan->input_count, seed, allows_runs && seed % 2 ? 10 : 0);
    }
    assert_null(task_failure(task));
    result.errors = task_counts(task).errors;
    task_free(task);
    plan_free(plan);
    return result;
}

static struct result compare(const char *sql, uint64_t seed)
{
    const struct result runs = run(sql, seed, true), single = run(sql, seed, false);
    if (runs.errors != single.errors ||
        memcmp(runs.checksums, single.checksums, sizeof(single.checksums)) != 0) {
        fail_msg("seed %d: %d rows and %d errors for %d and %d\n%s", (int)seed, (int)runs.rows,
                 (int)runs.errors, (int)single.rows, (int)single.errors, sql);
    }
    return runs;
}

static uint64_t rounds(void)
{
    const char *text = getenv("RUNS_TEST_ROUNDS");
    return text ? strtoull(text, NULL, 10) : 1;
}

TEST(unions_joins_and_windows_give_the_rows_of_one_by_one)
{
    for (const struct query *query = queries; query < queries + COUNT(queries); query++) {
        for (uint64_t seed = 0; seed < 4 * rounds(); seed++) {
            const struct result result = compare(query->sql, seed);
            assert_string_equal(result.mistakes.list[0].text, "");
            if (result.has_runs != query->has_runs || (result.has_runs && result.rows < 30)) {
                fail_msg("runs: %d, rows: %d\n%s", result.has_runs, (int)result.rows, query->sql);
            }
        }
    }
}

TEST(so_do_random_applications)
{
    uint64_t seeds = 300 * rounds(), compared = 0;
    for (uint64_t seed = 0; seed < seeds; seed++) {
        static char sql[QUERY_BYTES];
        struct rng rng;
        rng_init(&rng, seed);
        query_generate(&rng, sql);
        compared += compare(sql, seed).rows > 0;
    }
    assert_true(compared > seeds / 10);
}
