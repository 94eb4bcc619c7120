/* Writers that split the snapshots of former ones, at random cuts, give the rows of one task. */
#include <stdio.h>

#include "apps/analytics/exchange/exchange.h"
#include "base/crc32c.h"
#include "base/rng.h"
#include "lib/sql/plan/partition.h"
#include "tests/support/test.h"
#include "tests/unit/apps/analytics/live/memory_snapshot.h"

enum { WRITERS_MAX = 4, KEYS = 12, RECORDS = 1200, CUTS = 12, SEEDS = 3 };
#define BEGIN_MS INT64_C(1700000000000)

struct scene {
    const char *type, *query; /* of the column k; it selects k and a number */
    bool has_watermark;
    unsigned groups; /* values of the column g */
    struct task_limits limits;
};

struct result {
    uint32_t sums[KEYS + 1], rows; /* a sum depends on the order of its key's rows */
};

struct writer {
    struct plan *plan;
    struct task *task;
    struct lane lane;
    struct result *result;
};

static struct plan *plan_of(const struct scene *s)
{
    static char code[4096];
    const char *watermark = s->has_watermark ? ", WATERMARK FOR t AS t - INTERVAL '2' SECOND" : "";
    struct sql_errors errors = {0};
    (void)snprintf(code, sizeof(code),
                   "CREATE TABLE a (k %s, g INT, n INT, t TIMESTAMP(3)%s) WITH ('stream' = 'a');"
                   "CREATE TABLE b (n INT, k %s%s, t TIMESTAMP(3)%s) WITH ('stream' = 'b');"
                   "CREATE STREAM o (k %s, v DOUBLE); INSERT INTO o SELECT %s;"
                   "CREATE OUTPUT FROM o TO STREAM 'o' FORMAT JSON KEY (k%s);",
                   s->type, watermark, s->type,
                   strstr(s->query, "SYSTEM_TIME") ? " PRIMARY KEY" : "", watermark, s->type,
                   s->query, strstr(s->query, "SELECT k, g") ? ", v" : "");
    struct plan *plan = plan_new(bytes_of_string(code), &(struct plan_given){0}, &errors);
    if (!plan) {
        fail_msg("%s: %s", s->query, errors.list[0].text);
    }
    return plan;
}

/* The groups of one key may close in any order if several writers had them, so a time's rows are added. */
static void on_rows(void *context, size_t stream, const struct batch *rows)
{
    const struct writer *w = context;
    const struct plan_stream *output = &w->plan->streams[w->plan->outputs[0].stream];
    for (size_t i = 0; stream == w->plan->outputs[0].stream && i < rows->count; i++) {
        const struct column *key = &rows->columns[COLUMN_FIRST], *value = key + 1;
        const uint64_t hash =
            key->nulls[i] ? 0 : cell_hash(output->columns[0].type, key->cells[i], 0);
        const int64_t row[] = {(int64_t)hash, batch_time(rows, i),
                               value->nulls[i] ? -1 : value->cells[i].integer};
        w->result->sums[hash % (KEYS + 1)] += crc32c(0, row, sizeof(row));
        w->result->rows++;
    }
}

static void on_piece(void *context, uint32_t number, struct bytes piece)
{
    struct writer *w = (struct writer *)context + number;
    assert_int_equal(lane_add(&w->lane, piece), STATUS_OK);
    while (w->lane.has_record) {
        task_put(w->task, w->lane.input, &w->lane.record);
        task_settle(w->task, INT64_MIN);
        assert_int_equal(lane_advance(&w->lane), STATUS_OK);
    }
}

static void writer_open(struct writer *w, const struct scene *s, const struct buf *snapshot)
{
    struct buf extra = {0};
    w->plan = plan_of(s);
    w->task = task_new(w->plan, &s->limits, on_rows, w);
    w->lane = (struct lane){.plan = w->plan, .time_ms = 1};
    if (snapshot && snapshot->size > 0) {
        struct reader in = reader_of(buf_bytes(snapshot));
        assert_int_equal(task_restore(w->task, &extra, read_state, &in), STATUS_OK);
    }
    buf_release(&extra);
}

static void writer_close(struct writer *w, struct buf *out_snapshot)
{
    if (out_snapshot) {
        out_snapshot->size = 0;
        if (!task_save(w->task, bytes_of("", 0), write_state, out_snapshot)) {
            fail_msg("%s", task_failure(w->task));
        }
    }
    task_free(w->task);
    plan_free(w->plan);
    lane_release(&w->lane);
}

static int64_t arrival_of(unsigned record)
{
    return BEGIN_MS + (int64_t)record / 4 * 250;
}

/* Some have no key, and some are late. */
static void send_record(struct sender *sender, const struct scene *s, size_t inputs, unsigned i)
{
    struct rng rng;
    char text[4096];
    size_t size = 0;
    rng_init(&rng, i + 1);
    for (unsigned rows = s->groups > 100 ? 40 : 1; rows > 0; rows--) {
        unsigned second = (unsigned)(arrival_of(i) / 1000) - (unsigned)rng_below(&rng, 3);
        second -= rng_once_in(&rng, 12) ? (unsigned)rng_below(&rng, 6) : 0;
        const char *quote = strcmp(s->type, "STRING") == 0 ? "\"" : "";
        size += (size_t)snprintf(
            text + size, sizeof(text) - size, "%c{\"%c\":%s%d%s%s,\"g\":%u,\"n\":%u,\"t\":%u}",
            size == 0 ? '[' : ',', rng_once_in(&rng, 20) ? 'x' : 'k', quote,
            (int)rng_below(&rng, KEYS) - KEYS / 2, quote[0] ? "\\u0001" : "", quote,
            (unsigned)rng_below(&rng, s->groups), (unsigned)rng_below(&rng, 9), second);
    }
    text[size++] = ']';
    sender_put(sender, i / 2 % inputs, 0,
               &(struct task_record){.time_ms = arrival_of(i), .data = bytes_of(text, size)});
}

/* The writers restore their snapshots, read the records up to the cut, and save them. */
static void run_until(const struct scene *s, struct buf *snapshots, uint32_t count, unsigned first,
                      unsigned end, struct result *result)
{
    struct writer writers[WRITERS_MAX];
    struct plan *plan = plan_of(s);
    uint64_t keys[PLAN_INPUTS_MAX];
    const int64_t cut_ms = arrival_of(end) + (end == RECORDS ? MS_HOUR : 0);
    if (!plan_find_partition(plan, keys)) {
        fail_msg("%s is not divided", s->query);
    }
    for (uint32_t i = 0; i < count; i++) {
        writers[i].result = result;
        writer_open(&writers[i], s, &snapshots[i]);
    }
    struct sender *sender = sender_new(&(struct sender_options){
        plan, count, keys, 1, EXCHANGE_PIECE_BYTES, on_piece, writers, false});
    for (unsigned i = first; i < end; i++) {
        send_record(sender, s, plan->input_count, i);
    }
    assert_true(sender_flush(sender, cut_ms));
    for (uint32_t i = 0; i < count; i++) {
        task_settle(writers[i].task, cut_ms);
        writer_close(&writers[i], &snapshots[i]);
    }
    sender_free(sender);
    plan_free(plan);
}

static void split(const struct scene *s, struct buf *snapshots, uint32_t before, uint32_t after)
{
    struct buf next[WRITERS_MAX] = {0};
    uint64_t keys[PLAN_INPUTS_MAX];
    for (uint32_t i = 0; i < after; i++) {
        struct writer w = {0}, from = {0}; /* neither may emit a row */
        writer_open(&w, s, NULL);
        assert_true(plan_find_partition(w.plan, keys));
        for (uint32_t k = 0; k < before; k++) {
            writer_open(&from, s, &snapshots[k]);
            plan_split(w.plan, from.plan, keys, (struct task_place){k, before},
                       (struct task_place){i, after});
            writer_close(&from, NULL);
        }
        writer_close(&w, &next[i]);
    }
    for (uint32_t i = 0; i < WRITERS_MAX; i++) {
        buf_release(&snapshots[i]);
        snapshots[i] = next[i];
    }
}

/* Seed 0 has one writer, and no cut. */
static struct result run(const struct scene *s, uint64_t seed)
{
    struct result result = {0};
    struct buf snapshots[WRITERS_MAX] = {0};
    struct rng rng;
    rng_init(&rng, seed);
    uint32_t count = 1;
    for (unsigned first = 0, end; first < RECORDS; first = end) {
        end = seed == 0 ? RECORDS : first + 4 * (unsigned)rng_between(&rng, 1, RECORDS / CUTS / 2);
        end = end < RECORDS ? end : RECORDS;
        run_until(s, snapshots, count, first, end, &result);
        const uint32_t next = end < RECORDS ? (uint32_t)rng_between(&rng, 1, WRITERS_MAX) : 0;
        split(s, snapshots, count, next);
        count = next;
    }
    return result;
}

static void check(const struct scene *s, uint64_t seeds)
{
    const struct result one = run(s, 0);
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        const struct result several = run(s, seed);
        if (one.rows < 50 || memcmp(&one, &several, sizeof(one)) != 0) {
            fail_msg("%s, %s, watermark %d, seed %d: %u rows; one task has %u", s->query, s->type,
                     s->has_watermark, (int)seed, several.rows, one.rows);
        }
    }
}

#define SECONDS(n) "INTERVAL '" #n "' SECOND"
#define TUMBLE     "TUMBLE(ROWTIME, " SECONDS(7) ")"
#define HOP(kind)                                                                  \
    " FROM TABLE(" kind "(TABLE a, DESCRIPTOR(ROWTIME), " SECONDS(3) ", " SECONDS( \
        9) ")) GROUP BY k, window_start, window_end"
#define MEMBERS "COUNT(DISTINCT n) + 10 * MEDIAN(n) + 1000 * LAST_VALUE(n)"
#define JOINED                                                         \
    " JOIN b ON a.k = b.k AND b.ROWTIME BETWEEN a.ROWTIME - " SECONDS( \
        1) " AND a.ROWTIME + " SECONDS(2)
#define AS_OF(time) " JOIN b FOR SYSTEM_TIME AS OF " time " ON a.k = b.k"

static const char *const queries[] = {
    "k, SUM(n) FROM a GROUP BY k, " TUMBLE,
    "k, " MEMBERS " FROM a GROUP BY k, " TUMBLE,
    "k, g FROM (SELECT k, g, COUNT(*) AS c FROM a GROUP BY g, k, " TUMBLE ") WHERE c > 1",
    "k, SUM(n / 7e0)" HOP("HOP"),
    "k, " MEMBERS HOP("HOP"),
    "k, COUNT(DISTINCT n)" HOP("CUMULATE"),
    "k, LAST_VALUE(DISTINCT n)" HOP("HOP"),
    "k, SUM(n) OVER w + MAX(n) OVER w FROM a WINDOW w AS (PARTITION BY k ORDER BY ROWTIME RANGE " SECONDS(
        5) " PRECEDING)",
    "a.k, a.n * 10 + b.n FROM a" JOINED,
    "a.k, b.n FROM a LEFT" JOINED " AND a.n = b.n",
    "a.k, b.n FROM a LEFT" AS_OF("a.ROWTIME"),
    "a.k, b.n FROM a" AS_OF("PROCTIME()"),
};

TEST(any_number_of_writers_continues_from_any_other)
{
    static const char *const types[] = {"INT", "STRING", "DOUBLE"};
    for (size_t i = 0; i < 2 * sizeof(queries) / sizeof(queries[0]); i++) {
        check(&(struct scene){types[i % 3], queries[i / 2], i % 2, .groups = 3}, SEEDS);
    }
}

TEST(groups_that_have_spilled_are_split)
{
    const struct scene scene = {
        "INT",
        "k, SUM(c * c) FROM (SELECT k, COUNT(DISTINCT n) AS c FROM a GROUP BY g, k, TUMBLE(ROWTIME, " SECONDS(
            30) ")) GROUP BY k, TUMBLE(ROWTIME, " SECONDS(30) ")",
        .groups = 2000, .limits = {.memory = 1 << 20, .scratch = "/tmp", .scratch_max = 1 << 30}};
    check(&scene, 1);
}
