/* Writers that have some keys each give the rows of one task in event time, and drop the same ones.
 * Records have several rows, whose times may be late, missing or far ahead. */
#include <stdio.h>

#include "apps/analytics/exchange/exchange.h"
#include "base/crc32c.h"
#include "base/rng.h"
#include "lib/sql/plan/partition.h"
#include "tests/support/test.h"

enum { WRITERS = 3, KEYS = 8, RECORDS = 4000 };
#define BEGIN_MS INT64_C(1700000000000)
#define END_MS   (BEGIN_MS + MS_HOUR)

#define SECONDS(n) "INTERVAL '" #n "' SECOND"
#define TUMBLE     "k, SUM(n) FROM a GROUP BY k, TUMBLE(t, " SECONDS(2) ")"
#define JOINED     " JOIN b ON a.k = b.k AND b.t BETWEEN a.t - " SECONDS(1) " AND a.t + " SECONDS(2)
#define RATES \
    "CREATE TABLE r (k INT PRIMARY KEY, n INT, t TIMESTAMP(3), WATERMARK FOR t AS t IDLE INTERVAL '0.3' SECOND);"
#define AS_OF(time) " JOIN r FOR SYSTEM_TIME AS OF " time " ON s.k = r.k"

struct result {
    uint32_t sums[KEYS], rows, errors;
};

/* A row of `b` fails if its n is 0. */
static struct plan *plan_of(const char *idle, const char *query)
{
    static char code[2048];
    struct sql_errors errors = {0};
    (void)snprintf(
        code, sizeof(code),
        "CREATE TABLE a (k INT, n INT, t TIMESTAMP(3), WATERMARK FOR t AS t - INTERVAL '1' SECOND %s) WITH ('stream' = 'a');"
        "CREATE TABLE b (n INT, k INT, e BIGINT, q AS 9 / n, t AS TO_TIMESTAMP_LTZ(e, 3), WATERMARK FOR t AS t) WITH ('stream' = 'b');"
        "%s CREATE STREAM o (k INT, v BIGINT); INSERT INTO o SELECT %s;"
        "CREATE OUTPUT FROM o TO STREAM 'o' FORMAT JSON KEY (k);",
        idle, strstr(query, " r ") ? RATES : "", query);
    struct plan *plan = plan_new(bytes_of_string(code), &(struct plan_given){0}, &errors);
    if (!plan) {
        fail_msg("%s: %s", query, errors.list[0].text);
    }
    return plan;
}

struct writer {
    struct plan *plan;
    struct task *task;
    struct lane lane;
    struct result *result;
};

static void on_rows(void *context, size_t stream, const struct batch *rows)
{
    const struct writer *writer = context;
    for (size_t i = 0; stream == writer->plan->outputs[0].stream && i < rows->count; i++) {
        const struct column *value = &rows->columns[COLUMN_FIRST + 1];
        const int64_t row[] = {batch_time(rows, i), value->nulls[i] ? -1 : value->cells[i].integer};
        uint32_t *sum = &writer->result->sums[rows->columns[COLUMN_FIRST].cells[i].integer];
        *sum = crc32c(*sum, row, sizeof(row));
        writer->result->rows++;
    }
}

static void on_piece(void *context, uint32_t number, struct bytes piece)
{
    struct writer *writer = (struct writer *)context + number;
    assert_int_equal(lane_add(&writer->lane, piece), STATUS_OK);
    while (writer->lane.has_record) {
        task_put(writer->task, writer->lane.input, &writer->lane.record);
        assert_int_equal(lane_advance(&writer->lane), STATUS_OK);
    }
}

static void send_records(struct sender *sender, size_t inputs)
{
    struct rng rng;
    rng_init(&rng, 1);
    for (unsigned i = 0; i < RECORDS; i++) {
        char text[512];
        int64_t arrival = BEGIN_MS + (int64_t)i / 4 * 500;
        size_t size = 0;
        for (uint64_t rows = rng_between(&rng, 1, 4); rows > 0; rows--) {
            unsigned second = (unsigned)(arrival / 1000) - (unsigned)rng_below(&rng, 3);
            second -= rng_once_in(&rng, 8) ? (unsigned)rng_below(&rng, 20) : 0;
            second += rng_once_in(&rng, 50) ? 7200 : rng_once_in(&rng, 30) ? 3 : 0;
            size += (size_t)snprintf(
                text + size, sizeof(text) - size, "%c{\"k\":%u,\"n\":%u,\"%c\":%u,\"e\":%u000}",
                size == 0 ? '[' : ',', (unsigned)rng_below(&rng, KEYS),
                (unsigned)rng_below(&rng, 9), rng_once_in(&rng, 50) ? 'x' : 't', second, second);
        }
        text[size++] = ']';
        uint32_t shard = i / 400 % 2 ? 0 : i % 2; /* the second one is idle at times */
        const struct shard_range range = {SHARD_RANGE_END / 2 * shard,
                                          SHARD_RANGE_END / 2 * (shard + 1)};
        sender_put(sender, i / 2 % inputs, shard,
                   &(struct task_record){
                       .time_ms = arrival, .range = range, .data = bytes_of(text, size)});
    }
    assert_true(sender_flush(sender, END_MS));
}

static struct result run(const char *idle, const char *query, uint32_t count)
{
    struct result result = {0};
    struct writer writers[WRITERS];
    struct plan *plan = plan_of(idle, query);
    uint64_t keys[PLAN_INPUTS_MAX];
    if (!plan_find_partition(plan, keys)) {
        fail_msg("%s is not divided", query);
    }
    for (struct writer *w = writers; w < writers + count; w++) {
        *w = (struct writer){plan_of(idle, query), .lane = {.plan = plan, .time_ms = 1}, &result};
        w->task = task_new(w->plan, &(struct task_limits){0}, on_rows, w);
    }
    struct sender *sender = sender_new(&(struct sender_options){
        plan, count, keys, 1, EXCHANGE_PIECE_BYTES, on_piece, writers, false});
    send_records(sender, plan->input_count);
    for (struct writer *w = writers; w < writers + count; w++) {
        task_settle(w->task, END_MS);
        result.errors += (uint32_t)task_counts(w->task).errors;
        task_free(w->task);
        plan_free(w->plan);
        lane_release(&w->lane);
    }
    sender_free(sender);
    plan_free(plan);
    return result;
}

TEST(several_writers_give_the_rows_and_errors_of_one)
{
    static const char *const queries[] = {
        TUMBLE,
        "k, COUNT(DISTINCT q) FROM TABLE(TUMBLE(TABLE b, DESCRIPTOR(t), " SECONDS(
            2) ")) GROUP BY k, window_start, window_end",
        "k, LAST_VALUE(n) FROM TABLE(HOP(TABLE a, DESCRIPTOR(t), " SECONDS(2) ", " SECONDS(
            6) ")) GROUP BY k, window_start, window_end",
        "k, SUM(n) OVER (PARTITION BY k ORDER BY t RANGE " SECONDS(3) " PRECEDING) FROM a",
        "a.k, a.n * 10 + b.q FROM a" JOINED,
        "a.k, b.n FROM a LEFT" JOINED,
    };
    for (size_t i = 0; i < sizeof(queries) / sizeof(queries[0]); i++) {
        const struct result one = run("", queries[i], 1), several = run("", queries[i], WRITERS);
        if (one.rows < 200 || one.errors < 200 || memcmp(&one, &several, sizeof(one)) != 0) {
            fail_msg("%s: %u rows and %u errors; one task has %u and %u", queries[i], several.rows,
                     several.errors, one.rows, one.errors);
        }
    }
}

/* Errors differ: a writer reports a late version only if it has joined a later row itself. */
TEST(several_writers_join_a_table_as_one_does)
{
    static const char *const queries[] = {
        "s.k, r.n FROM a s LEFT" AS_OF("s.t"),
        "r.k, r.n FROM b s" AS_OF("s.t"),
        "s.k, r.n FROM a s" AS_OF("PROCTIME()"),
        "s.k, SUM(r.n) FROM b s" AS_OF("s.t") " GROUP BY s.k, TUMBLE(s.t, " SECONDS(2) ")",
        "s.k, SUM(r.n) FROM a s" AS_OF("PROCTIME()") " GROUP BY s.k, TUMBLE(s.t, " SECONDS(2) ")",
    };
    for (size_t i = 0; i < 2 * sizeof(queries) / sizeof(queries[0]); i++) {
        const char *idle = i % 2 ? "IDLE INTERVAL '0.4' SECOND" : "", *query = queries[i / 2];
        const struct result one = run(idle, query, 1), several = run(idle, query, WRITERS);
        if (one.rows < 200 || memcmp(one.sums, several.sums, sizeof(one.sums)) != 0) {
            fail_msg("%s %s: %u rows; one task has %u", query, idle, several.rows, one.rows);
        }
    }
}

TEST(state_that_recent_input_cannot_rebuild_is_not_divided)
{
    static const char *const cases[][2] = {
        {"IDLE " SECONDS(9), TUMBLE},
        {"", "k, SUM(n) FROM a GROUP BY k, SESSION(t, " SECONDS(2) ")"},
        {"", "k, SUM(n) OVER (PARTITION BY k ORDER BY t) FROM a"},
        {"", "r.k, s.n FROM a s LEFT" AS_OF("s.t")},
        {"", "s.n, r.n FROM a s" AS_OF("s.t")},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct plan *plan = plan_of(cases[i][0], cases[i][1]);
        uint64_t keys[PLAN_INPUTS_MAX];
        assert_false(plan_find_partition(plan, keys));
        plan_free(plan);
    }
}
