/* The rows of every stateful operator depend on the records alone: not on where batches end, on the
 * memory limit, on snapshots, or on the secret of hashes. STATE_TEST_ROUNDS=N runs further seeds. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>

#include "base/crc32c.h"
#include "base/hash.h"
#include "base/rng.h"
#include "lib/sql/store/pager.h"
#include "lib/sql/task/task.h"
#include "tests/support/test.h"

#define COLUMNS "k VARCHAR(4000), g INTEGER, v INTEGER, d DOUBLE, w VARCHAR(4000), t TIMESTAMP"
#define BY_ARRIVAL                                                \
    "CREATE INPUT a (" COLUMNS ") FROM STREAM 'a' FORMAT JSON;\n" \
    "CREATE INPUT b (" COLUMNS ") FROM STREAM 'b' FORMAT JSON;\n"
#define WATERMARK ", WATERMARK FOR t AS t - INTERVAL '3' SECOND IDLE INTERVAL '2' SECOND"
#define BY_EVENT \
    "CREATE TABLE a (" COLUMNS WATERMARK ");\nCREATE TABLE b (" COLUMNS WATERMARK ");\n"
#define SIMPLE \
    "COUNT(*), SUM(v), AVG(d), STDDEV_POP(d), MIN(w), MAX(d), FIRST_VALUE(w), LAST_VALUE(w)"
#define MEMBERS "COUNT(DISTINCT w), SUM(DISTINCT d), MEDIAN(d), LISTAGG(w, ',')"
#define SLIDING                                                                                       \
    "SELECT STREAM COUNT(*) OVER x, SUM(v) OVER x, AVG(d) OVER x, VAR_POP(d) OVER x, MIN(w) OVER x, " \
    "MAX(d) OVER x, FIRST_VALUE(w) OVER x FROM a WINDOW x AS "
#define WINDOW "STEP(a.ROWTIME BY INTERVAL '20' SECOND)"
#define RANGE  "RANGE INTERVAL '20' SECOND"
#define HOP \
    " FROM TABLE(HOP(TABLE a, DESCRIPTOR(t), INTERVAL '5' SECOND, INTERVAL '15' SECOND)) GROUP BY k, window_start, window_end"
#define TOP(columns, order, from, n)                                                   \
    "SELECT " columns " FROM (SELECT *, ROW_NUMBER() OVER (" order ") AS n FROM " from \
    ") WHERE n <= " #n
#define TTL    "SET 'table.exec.state.ttl' = '15 s';"
#define TOTALS "(SELECT k, g, SUM(v) AS v, MAX(w) AS w FROM a GROUP BY k, g)"

static const struct query {
    const char *sql;
    bool spills;
} queries[] = {
    {BY_ARRIVAL "SELECT STREAM k, " SIMPLE " FROM a GROUP BY k, " WINDOW, true},
    {BY_ARRIVAL "SELECT STREAM k, " SIMPLE
                ", COUNT(DISTINCT w) FROM a WINDOWED BY STAGGER (PARTITION BY k " RANGE ")",
     true},
    {BY_ARRIVAL "SELECT STREAM COUNT(*) FROM a GROUP BY MONOTONIC(CAST(g / 6 AS VARCHAR(4)))",
     false},
    {BY_ARRIVAL SLIDING "(PARTITION BY k " RANGE " PRECEDING)", true},
    {BY_ARRIVAL SLIDING "(" RANGE " PRECEDING)", true},
    {BY_ARRIVAL SLIDING "(PARTITION BY k ROWS 2 PRECEDING)", true},
    {BY_ARRIVAL SLIDING "(PARTITION BY g ROWS 150 PRECEDING)", true},
    {BY_ARRIVAL "SELECT STREAM a.w, b.w FROM a OVER (" RANGE " PRECEDING) FULL JOIN b OVER (" RANGE
                " PRECEDING) ON a.k = b.k AND a.v < b.v",
     true},
    {BY_ARRIVAL "SELECT STREAM k, w FROM a ORDER BY " WINDOW ", w DESC, d", true},
    {BY_ARRIVAL "SELECT STREAM k, w FROM a ORDER BY t WITHIN INTERVAL '20' SECOND", true},
    {BY_ARRIVAL "SELECT STREAM DISTINCT " WINDOW ", k, w FROM a", true},
    {BY_ARRIVAL
     "SELECT STREAM x.w, y.w FROM (SELECT STREAM t AS ROWTIME, g, w FROM a) AS x JOIN (SELECT STREAM t AS ROWTIME, g, w FROM b) AS y ON x.g = y.g AND y.ROWTIME BETWEEN x.ROWTIME AND x.ROWTIME + INTERVAL '9' SECOND",
     false},
    {BY_ARRIVAL
     "SELECT STREAM * FROM TABLE(TOP_K_ITEMS_TUMBLING(CURSOR(SELECT STREAM * FROM a), 'K', 30, 20))",
     false},
    {BY_ARRIVAL
     "SELECT STREAM * FROM TABLE(RANDOM_CUT_FOREST(CURSOR(SELECT STREAM v, g FROM a), 2, 16, 100, 2))",
     false},
    {BY_ARRIVAL
     "SELECT STREAM * FROM TABLE(HOTSPOTS(CURSOR(SELECT STREAM v, g FROM a WHERE g = 1), 100, 3, 2))",
     false},
    {BY_ARRIVAL "SELECT STREAM k, " MEMBERS " FROM a GROUP BY k, " WINDOW, true},
    {BY_EVENT "SELECT k, window_start, " SIMPLE HOP, true},
    {BY_EVENT "SELECT k, window_start, " MEMBERS HOP, true},
    {BY_EVENT "SELECT k, " SIMPLE ", " MEMBERS
              " FROM a GROUP BY k, SESSION(t, INTERVAL '9' SECOND)",
     true},
    {BY_EVENT
     "SELECT a.w, b.w FROM a LEFT JOIN b ON a.k = b.k AND b.t BETWEEN a.t AND a.t + INTERVAL '9' SECOND",
     true},
    {BY_EVENT "SELECT a.w, b.w FROM a JOIN b ON a.k = b.k", true},
    {BY_EVENT "SELECT k, " SIMPLE ", " MEMBERS " FROM a GROUP BY k", true},
    {BY_EVENT "SELECT g, COUNT(DISTINCT v), AVG(v), MIN(w), MEDIAN(v) FROM " TOTALS " GROUP BY g",
     true},
    {BY_EVENT "SELECT SUM(d) OVER x, MAX(w) OVER x FROM a WINDOW x AS (PARTITION BY k ORDER BY t)",
     true},
    {BY_EVENT TOP("k, w", "PARTITION BY k ORDER BY t DESC", "a", 1), true},
    {BY_EVENT TOP("k, w, n", "PARTITION BY k ORDER BY w DESC", "a", 3), true},
    {BY_EVENT TOP("k, v, n", "PARTITION BY g ORDER BY v DESC", TOTALS, 3), true},
    {BY_EVENT TOP("k, w, n", "PARTITION BY window_start, window_end, k ORDER BY v",
                  "TABLE(TUMBLE(TABLE a, DESCRIPTOR(t), INTERVAL '20' SECOND))", 2),
     true},
    {BY_EVENT "SELECT k FROM a LIMIT 1500", false},
    {BY_ARRIVAL
     "SELECT STREAM COUNT(DISTINCT w), COUNT(DISTINCT k), SUM(DISTINCT d) FROM a GROUP BY g, v / 50, " WINDOW,
     true},
    {BY_EVENT TTL "SELECT k, " MEMBERS " FROM a GROUP BY k", true},
    {BY_EVENT TTL "SELECT a.w, b.w FROM a JOIN b ON a.k = b.k", true},
    {BY_EVENT TTL
     "SELECT MAX(w) OVER x, LAG(w) OVER x FROM a WINDOW x AS (PARTITION BY k ORDER BY t)",
     true},
    {BY_EVENT TTL TOP("k, v, n", "PARTITION BY v ORDER BY w", TOTALS, 3), true},
};

enum { QUERIES = sizeof(queries) / sizeof(queries[0]), RECORDS = 3000, SMALL_MEMORY = 160 * 1024 };

struct run {
    const char *sql;
    enum sql_rules rules;
    struct plan *plan;
    struct task *task;
    struct arena records;
    struct rng input;
    int64_t now;
    uint64_t rows, errors;
    uint64_t ignored_from; /* the checksum ends before this row, counted from 1; 0: never */
    bool has_spilled;
    uint32_t checksum; /* of all rows in their order */
};

static void on_rows(void *context, size_t stream, const struct batch *rows)
{
    struct run *run = context;
    const struct plan_stream *about = &run->plan->streams[stream];
    for (size_t r = 0; r < rows->count && run->rows + 1 != run->ignored_from; r++, run->rows++) {
        for (size_t i = 0; i < COLUMN_FIRST + about->count; i++) {
            const struct column *column = &rows->columns[i];
            uint64_t hash = column->nulls[r]
                                ? 1
                                : cell_hash(about->types[i], column->cells[r], rows->origins[r]);
            run->checksum = crc32c(run->checksum, &hash, sizeof(hash));
        }
    }
}

static bool hashes_collide;

/* With a new secret, as in another process. */
static void start(struct run *run, size_t memory)
{
    static uint64_t starts;
    struct sql_errors errors = {0};
    struct rng rng;
    rng_init(&rng, starts++);
    hash_secret.start = rng_next(&rng);
    hash_secret.factor = hashes_collide ? 0 : rng_next(&rng) | 1;
    run->plan =
        plan_new(bytes_of_string(run->sql), &(struct plan_given){.rules = run->rules}, &errors);
    if (!run->plan) {
        fail_msg("%s\n%s", run->sql, errors.list[0].text);
    }
    run->task = task_new(run->plan, &(struct task_limits){memory, "/tmp", 1 << 30}, on_rows, run);
    assert_non_null(run->task);
}

static void stop(struct run *run)
{
    run->errors += task_counts(run->task).errors;
    task_free(run->task);
    plan_free(run->plan);
    arena_release(&run->records);
}

/* With NULLs, outliers, long texts and late rows. */
static void put_record(struct run *run)
{
    struct rng *rng = &run->input;
    int key = (int)rng_below(rng, rng_once_in(rng, 4) ? 100 : 4000),
        value = (int)rng_below(rng, 200);
    int width = rng_once_in(rng, 40) ? 2500 : 150;
    int64_t delay = (int64_t)rng_below(rng, rng_once_in(rng, 50) ? 9000 : 2000);
    char time[TIME_TEXT_BYTES];
    (void)time_print(TYPE_TIMESTAMP, run->now - delay, time);
    struct bytes data = arena_format(
        &run->records,
        "{\"%s\":\"%0*d\",\"g\":%d,\"v\":%d,\"%s\":%d.1e%d,\"%s\":\"%0*d\",\"t\":\"%s\"}",
        key == 7 ? "x" : "k", key % 97 ? 1 : 2100, key, key % 7, value - 50, value % 9 ? "d" : "y",
        value, value % 31 ? 0 : 15, value % 11 ? "w" : "z", width, value, time);
    task_put(run->task, (size_t)rng_once_in(rng, 4) % run->plan->input_count,
             &(struct task_record){
                 .time_ms = run->now, .origin = 1, .key = bytes_of("k", 1), .data = data});
    run->now += (int64_t)rng_below(rng, rng_once_in(rng, 700) ? 9000 : 20);
}

static struct run run_of(const char *sql, uint64_t seed)
{
    struct run run = {.sql = sql, .now = 1772359200000};
    rng_init(&run.input, seed);
    return run;
}

static bool write_bytes(void *context, struct bytes bytes)
{
    return buf_append(context, bytes.data, bytes.size) == STATUS_OK;
}

static bool read_bytes(void *context, void *out, size_t size)
{
    struct bytes bytes = reader_take(context, size);
    return bytes.data && memcpy(out, bytes.data, size);
}

static struct buf save(struct run *run)
{
    struct buf snapshot = {0};
    assert_true(task_save(run->task, bytes_of_string("extra"), write_bytes, &snapshot));
    return snapshot;
}

static enum status restore(struct run *run, struct bytes snapshot, size_t memory)
{
    struct reader in = reader_of(snapshot);
    struct buf extra = {0};
    stop(run);
    start(run, memory);
    enum status status = task_restore(run->task, &extra, read_bytes, &in);
    assert_int_equal(status == STATUS_OK, task_failure(run->task) == NULL);
    assert_true(status != STATUS_OK ||
                (in.rest.size == 0 && bytes_equal(buf_bytes(&extra), bytes_of_string("extra"))));
    buf_release(&extra);
    return status;
}

/* Nothing but the seed decides the records. */
static struct run run_query(const char *sql, uint64_t seed, size_t memory, uint64_t settle_once_in,
                            uint64_t save_once_in)
{
    struct run run = run_of(sql, seed);
    struct rng rng;
    rng_init(&rng, seed + settle_once_in);
    start(&run, memory);
    for (int i = 0; i < RECORDS; i++) {
        int64_t before = run.now;
        put_record(&run);
        run.has_spilled |= task_counts(run.task).spilled_bytes > 0;
        if (i + 1 < RECORDS && rng_once_in(&rng, settle_once_in)) {
            const struct flow *flow = &run.plan->flow;
            task_settle(run.task,
                        before + (int64_t)rng_between(&rng, 0, (uint64_t)(run.now - before)));
            arena_release(&run.records);
            assert_true(flow->limit == 0 ||
                        flow->used + pager_bytes(flow->pager) <= flow->limit + SMALL_MEMORY);
        }
        if (rng_once_in(&rng, save_once_in)) {
            struct buf snapshot = save(&run);
            if (!rng_once_in(&rng, 4)) {
                assert_int_equal(
                    restore(&run, buf_bytes(&snapshot), rng_below(&rng, 5) * SMALL_MEMORY),
                    STATUS_OK);
            }
            buf_release(&snapshot);
        }
    }
    task_finish(run.task);
    assert_string_equal(task_failure(run.task) ? task_failure(run.task) : "", "");
    stop(&run);
    return run;
}

TEST(batches_memory_and_snapshots_do_not_change_the_rows)
{
    const char *rounds = getenv("STATE_TEST_ROUNDS");
    for (uint64_t seed = 0; seed < (rounds ? strtoull(rounds, NULL, 10) : 1) * QUERIES; seed++) {
        const struct query *query = &queries[seed % QUERIES];
        const struct run plain = run_query(query->sql, seed, 0, 0, 0);
        const struct run others[] = {
            run_query(query->sql, seed, SMALL_MEMORY, 1 + seed * 37 % 300, 0),
            run_query(query->sql, seed, 0, 1 + seed % 4, 400)};
        for (size_t i = 0; i < 2; i++) {
            if (others[i].checksum != plain.checksum || others[i].errors != plain.errors) {
                fail_msg("seed %d, run %zu: %d rows for %d\n%s", (int)seed, i, (int)others[i].rows,
                         (int)plain.rows, query->sql);
            }
        }
        if (seed < QUERIES && (plain.rows < 30 || (query->spills && !others[0].has_spilled))) {
            fail_msg("too few rows, or too little state: %s", query->sql);
        }
    }
}

/* No row is behind this watermark, so both rules give the same rows. */
TEST(state_goes_on_under_newer_rules)
{
#define PATIENT "CREATE TABLE a (" COLUMNS ", WATERMARK FOR t AS t - INTERVAL '9' SECOND);"
    static const char *const texts[] = {
        PATIENT
        "SELECT k, SUM(v), COUNT(DISTINCT g), MEDIAN(v), LISTAGG(CAST(v AS STRING), ',')" HOP,
        PATIENT
        "SELECT g, COUNT(DISTINCT v) FROM TABLE(CUMULATE(TABLE a, DESCRIPTOR(t), INTERVAL '2' SECOND, INTERVAL '14' SECOND)) GROUP BY g, window_start, window_end",
        PATIENT "SELECT k, SUM(v) FROM a GROUP BY k, SESSION(t, INTERVAL '9' SECOND)",
        PATIENT
        "SELECT x.v, y.g FROM a x FULL JOIN a y ON x.k = y.k AND x.v < y.v AND y.t BETWEEN x.t AND x.t + INTERVAL '9' SECOND",
    };
    for (size_t seed = 0; seed < sizeof(texts) / sizeof(texts[0]); seed++) {
        struct run run = run_of(texts[seed], seed);
        run.rules = SQL_RULES_1;
        start(&run, 0);
        for (int i = 0; i < RECORDS; i++) {
            put_record(&run);
            if (i >= RECORDS / 2 && i % 500 == 0) {
                struct buf snapshot = save(&run);
                run.rules = SQL_RULES_2;
                assert_int_equal(restore(&run, buf_bytes(&snapshot), 0), STATUS_OK);
                buf_release(&snapshot);
            }
        }
        task_finish(run.task);
        stop(&run);
        assert_int_equal(run.checksum, run_query(texts[seed], seed, 0, 0, 0).checksum);
    }
}

TEST(keys_that_all_collide_do_not_change_the_rows)
{
    for (uint64_t seed = 0; seed < QUERIES; seed++) {
        uint32_t usual = run_query(queries[seed].sql, seed, 0, 0, 0).checksum;
        hashes_collide = true;
        uint32_t colliding = run_query(queries[seed].sql, seed, 0, 0, 0).checksum;
        hashes_collide = false;
        assert_int_equal(colliding, usual);
    }
}

TEST(a_snapshot_has_the_distinct_values_that_were_deferred)
{
    const char *sql = BY_ARRIVAL
        "SELECT STREAM COUNT(DISTINCT w || k) FROM a GROUP BY g, STEP(a.ROWTIME BY INTERVAL '1' HOUR)";
    assert_int_equal(run_query(sql, 1, SMALL_MEMORY, 0, 200).checksum,
                     run_query(sql, 1, 0, 0, 0).checksum);
}

/* The limit on the size of files makes a write fail half way, as a full disk does. */
TEST(a_full_disk_ends_the_query_without_a_wrong_row_or_a_snapshot)
{
    struct rlimit usual;
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &usual), 0);
    assert_true(signal(SIGXFSZ, SIG_IGN) != SIG_ERR);
    for (uint64_t seed = 0; seed < QUERIES; seed++) {
        struct run full = run_of(queries[seed].sql, seed), plain = full;
        const struct rlimit small = {(4 + seed % 12) * PAGE_BYTES + 100, usual.rlim_max};
        struct buf snapshot = {0};
        if (!queries[seed].spills) {
            continue;
        }
        start(&full, SMALL_MEMORY);
        assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
        for (int i = 0; i < RECORDS; i++) {
            put_record(&full);
        }
        bool is_saved = task_save(full.task, bytes_of("", 0), write_bytes, &snapshot);
        task_finish(full.task);
        assert_int_equal(setrlimit(RLIMIT_FSIZE, &usual), 0);
        assert_false(is_saved);
        assert_non_null(strstr(task_failure(full.task), "cannot write in /tmp: File too large"));
        plain.ignored_from = full.rows + 1;
        start(&plain, 0);
        for (int i = 0; i < RECORDS && plain.rows < full.rows; i++) {
            put_record(&plain);
        }
        task_finish(plain.task);
        assert_int_equal(full.checksum, plain.checksum);
        buf_release(&snapshot);
        stop(&full);
        stop(&plain);
    }
}

TEST(the_state_of_windows_does_not_grow_with_time)
{
    static const char *const bounded[] = {
        BY_ARRIVAL
        "SELECT STREAM COUNT(DISTINCT t) FROM a WINDOWED BY STAGGER (PARTITION BY g RANGE INTERVAL '1' SECOND)",
        BY_EVENT
        "SELECT a.v FROM a JOIN b ON a.v = b.v AND a.k = b.k AND b.t BETWEEN a.t AND a.t + INTERVAL '1' SECOND",
    };
    for (size_t i = 0; i < sizeof(bounded) / sizeof(bounded[0]); i++) {
        struct run run = run_of(bounded[i], 1);
        size_t early = 0;
        start(&run, 0);
        for (int k = 0; k < 5 * RECORDS; k++) {
            put_record(&run);
            size_t bytes = run.plan->flow.used + pager_bytes(run.plan->flow.pager);
            early = k < RECORDS && bytes > early ? bytes : early;
            assert_true(bytes <= 2 * early);
        }
        stop(&run);
    }
}

static void on_rising_rows(void *context, size_t stream, const struct batch *rows)
{
    (void)stream;
    for (size_t r = 0; r < rows->count; r++) {
        assert_int_equal(rows->columns[COLUMN_FIRST].cells[r].integer, (*(int *)context)++);
    }
}

TEST(a_row_meets_many_batches_of_partners_in_their_order)
{
    enum { EXPIRED = 100 };
    for (int count = 3 * BATCH_ROWS - 1; count <= 3 * BATCH_ROWS + 1; count++) {
        struct run run = {0};
        struct sql_errors errors = {0};
        int next = EXPIRED;
        run.plan = plan_new(bytes_of_string(BY_ARRIVAL "SELECT STREAM a.v FROM a OVER (" RANGE
                                                       " PRECEDING) JOIN b ON a.g = b.g"),
                            NULL, &errors);
        run.task = task_new(run.plan, &(struct task_limits){0}, on_rising_rows, &next);
        for (int i = 0; i < 2 * (EXPIRED + count); i++) {
            struct bytes data = arena_format(&run.records, "{\"g\":%d,\"v\":%d}", i % 2, i / 2);
            task_put(run.task, 0, &(struct task_record){.time_ms = i / 2, .data = data});
        }
        task_put(run.task, 1,
                 &(struct task_record){.time_ms = 20000 + EXPIRED,
                                       .data = bytes_of_string("{\"g\":1}")});
        task_settle(run.task, INT64_MIN);
        assert_int_equal(next, EXPIRED + count);
        stop(&run);
    }
}

TEST(a_snapshot_that_is_damaged_or_of_another_query_is_rejected)
{
    struct run run = run_of(queries[1].sql, 1);
    start(&run, 0);
    for (int i = 0; i < 300; i++) {
        put_record(&run);
    }
    struct buf snapshot = save(&run);
    for (size_t at = 0; at < snapshot.size; at += 1 + at / 8) {
        snapshot.data[at] ^= 0x10;
        assert_int_equal(restore(&run, buf_bytes(&snapshot), 0), STATUS_CORRUPT);
        snapshot.data[at] ^= 0x10;
        assert_int_equal(restore(&run, bytes_of(snapshot.data, at), 0), STATUS_IO);
    }
    run.sql = queries[0].sql;
    assert_int_equal(restore(&run, buf_bytes(&snapshot), 0), STATUS_INVALID);
    put_u32(snapshot.data + 4, 99);
    put_u32(snapshot.data + 8, crc32c(0, snapshot.data, 8));
    assert_int_equal(restore(&run, buf_bytes(&snapshot), 0), STATUS_UNSUPPORTED);
    assert_non_null(strstr(task_failure(run.task), "the snapshot has format 99"));
    buf_release(&snapshot);
    stop(&run);
}

TEST(an_update_keeps_the_state_of_every_kind_of_operator)
{
    for (size_t i = 0; i < QUERIES; i++) {
        struct run run = run_of(queries[i].sql, i), next = run;
        struct buf snapshot = {0};
        start(&next, 0);
        start(&run, SMALL_MEMORY);
        struct plan_diff diff = {.before.plan = run.plan, .after.plan = next.plan};
        assert_true(plan_diff(&diff, true));
        assert_int_equal(diff.rebuilt + diff.dropped, 0);
        for (int k = 0; k < RECORDS; k++) {
            if (k == RECORDS / 2) {
                const struct task_migration migration = {&diff, run.task, run.now, run.now};
                task_settle(run.task, run.now);
                assert_true(task_migrate(next.task, &migration, bytes_of_string("extra"),
                                         write_bytes, &snapshot));
                assert_int_equal(restore(&run, buf_bytes(&snapshot), 0), STATUS_OK);
            }
            put_record(&run);
        }
        task_finish(run.task);
        stop(&run);
        stop(&next);
        assert_int_equal(run.checksum, run_query(run.sql, i, 0, 0, 0).checksum);
        arena_release(&diff.arena);
        buf_release(&snapshot);
    }
}

/* Snapshots of a release must stay readable. If these bytes change after one, by an operator or by the
 * planner, raise FORMAT_SQL_STATE and go on reading the old version. Digits of DOUBLE may differ
 * between machines, so none is computed here. */
TEST(the_format_is_as_released)
{
    static const char *const pinned[] = {
        BY_ARRIVAL "SELECT STREAM SUM(v), MIN(w), COUNT(DISTINCT v) FROM a GROUP BY k, " WINDOW,
        BY_ARRIVAL
        "SELECT STREAM SUM(v) OVER x, MIN(w) OVER x FROM a WINDOW x AS (PARTITION BY g ROWS 9 PRECEDING)",
        BY_EVENT "SELECT k, SUM(v)" HOP,
        BY_EVENT "SELECT LISTAGG(w, ',') FROM a GROUP BY k, SESSION(t, INTERVAL '9' SECOND)",
        BY_EVENT "SELECT a.w, b.w FROM a JOIN b ON a.k = b.k",
        BY_EVENT TOP("k, v, n", "PARTITION BY g ORDER BY v DESC", TOTALS, 3),
    };
    uint32_t checksum = 0;
    for (size_t i = 0; i < sizeof(pinned) / sizeof(pinned[0]); i++) {
        struct run run = run_of(pinned[i], 1);
        run.rules = SQL_RULES_1;
        start(&run, 0);
        for (int k = 0; k < 1000; k++) {
            put_record(&run);
        }
        struct buf snapshot = save(&run);
        checksum = crc32c(checksum, snapshot.data, snapshot.size);
        buf_release(&snapshot);
        stop(&run);
    }
    assert_int_equal(checksum, 0x79781a82);
}

TEST(the_limit_of_errors_in_a_second_holds_across_a_snapshot)
{
    struct run run = run_of(BY_ARRIVAL "SELECT STREAM message FROM error_stream", 1);
    uint64_t rows[2];
    for (int restores = 0; restores < 2; restores++) {
        run.rows = 0;
        start(&run, 0);
        for (int i = 0; i < 2 * ERRORS_A_SECOND; i++) {
            task_put(run.task, 0,
                     &(struct task_record){.time_ms = run.now, .data = bytes_of("{", 1)});
            if (restores && i == ERRORS_A_SECOND / 2) {
                struct buf snapshot = save(&run);
                assert_int_equal(restore(&run, buf_bytes(&snapshot), 0), STATUS_OK);
                buf_release(&snapshot);
            }
        }
        task_finish(run.task);
        stop(&run);
        rows[restores] = run.rows;
    }
    assert_true(rows[0] > ERRORS_A_SECOND);
    assert_int_equal(rows[1], rows[0]);
}
