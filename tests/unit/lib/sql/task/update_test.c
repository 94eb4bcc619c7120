/* Which state an update keeps, the rows that follow it, and the expiry of state. */
#include <stdio.h>

#include "lib/sql/task/task.h"
#include "tests/support/test.h"

#define INPUT(first, delay)                                                         \
    "CREATE TABLE e (" first "k STRING, v INT, w INT, t AS TO_TIMESTAMP_LTZ(w, 0)," \
    " WATERMARK FOR t AS t - INTERVAL '" #delay "' SECOND);"                        \
    "CREATE TABLE r (k STRING, name STRING) WITH ('path' = 'r.csv', 'format' = 'csv');"
#define E         INPUT("", 5)
#define OUT(name) "CREATE STREAM " #name " WITH ('stream' = '" #name "') AS SELECT "
#define O         OUT(o)
#define TTL       "SET 'table.exec.state.ttl' = '10 s';"
#define SUMS      "k, SUM(v) AS s FROM e GROUP BY k"
#define MINUTES   " FROM e GROUP BY TUMBLE(t, INTERVAL '1' MINUTE);"
#define PAIRS     "a.v, b.v AS u FROM e a JOIN e b ON a.k = b.k AND a.v < b.v;"
#define LATEST    " FROM e JOIN (SELECT k, MAX(v) AS v FROM e GROUP BY k) x ON e.k = x.k"
#define FIRSTS    " FROM e QUALIFY ROW_NUMBER() OVER (PARTITION BY k ORDER BY PROCTIME()) = 1;"
#define TOPS \
    " FROM (SELECT k, v, ROW_NUMBER() OVER (PARTITION BY k ORDER BY v DESC) AS n FROM e) WHERE n <= "

struct run {
    struct plan *plan;
    struct task *task;
    char rows[256];
};

static void on_rows(void *context, size_t stream, const struct batch *rows)
{
    struct run *run = context;
    const struct plan_stream *about = &run->plan->streams[stream];
    for (size_t i = 0; i < rows->count * about->count; i++) {
        char room[CELL_TEXT_BYTES];
        size_t r = i / about->count, c = COLUMN_FIRST + i % about->count, at = strlen(run->rows);
        struct bytes text = rows->columns[c].nulls[r]
                                ? bytes_of("-", 1)
                                : cell_text(about->types[c], rows->columns[c].cells[r], room);
        (void)snprintf(run->rows + at, sizeof(run->rows) - at, "%s%.*s",
                       c > COLUMN_FIRST ? ","
                       : at > 0         ? " "
                                        : "",
                       NAME_ARGUMENTS(text));
    }
}

static void start(struct run *run, const char *sql, const char *table)
{
    struct sql_errors errors = {0};
    *run = (struct run){.plan = plan_new(bytes_of_string(sql), NULL, &errors)};
    if (!run->plan) {
        fail_msg("%s\n%s", sql, errors.list[0].text);
    }
    run->task = task_new(run->plan, &(struct task_limits){0}, on_rows, run);
    for (size_t i = 0; i < run->plan->table_count; i++) {
        task_put_table(run->task, i, bytes_of_string(table));
    }
}

static void stop(struct run *run)
{
    assert_null(task_failure(run->task));
    task_free(run->task);
    plan_free(run->plan);
}

/* Its arrival time and event time are that second. */
static void put(struct run *run, int second, const char *key, int value)
{
    char data[80];
    (void)snprintf(data, sizeof(data), "{\"k\":\"%s\",\"v\":%d,\"w\":%d}", key, value, second);
    task_put(run->task, 0,
             &(struct task_record){.time_ms = second * MS_SECOND, .data = bytes_of_string(data)});
    task_settle(run->task, second * MS_SECOND);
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

/* The first two records have expired by the update, and the table changes with it. */
static void check_diff(const char *before, const char *after, uint32_t expired, const char *rows)
{
    struct run old, next;
    struct buf snapshot = {0}, extra = {0};
    start(&old, before, "a,x\nb,x\n");
    start(&next, after, "a,x\nb,y\n");
    struct plan_diff diff = {.before = {.plan = old.plan, .tables = {1}},
                             .after = {.plan = next.plan, .tables = {2}, .expired = expired}};
    assert_true(plan_diff(&diff, true));
    plan_diff_isolate(&diff);
    put(&old, 1, "a", 100);
    put(&old, 8, "b", 7);
    put(&old, 9, "a", 20);
    plan_diff_inherit(&diff);
    put(&next, 9, "a", 20);
    const struct task_migration migration = {&diff, old.task, 10 * MS_SECOND, 10 * MS_SECOND};
    assert_true(task_migrate(next.task, &migration, bytes_of("x", 1), write_bytes, &snapshot));
    stop(&old);
    stop(&next);
    start(&next, after, "a,x\nb,y\n");
    struct reader in = reader_of(buf_bytes(&snapshot));
    assert_int_equal(task_restore(next.task, &extra, read_bytes, &in), STATUS_OK);
    task_refeed(next.task);
    next.rows[0] = '\0';
    put(&next, 19, "a", 3);
    put(&next, 70, "b", 1);
    if (strcmp(next.rows, rows) != 0) {
        fail_msg("%s\n%s\ngives %s, not %s", before, after, next.rows, rows);
    }
    stop(&next);
    arena_release(&diff.arena);
    buf_release(&snapshot);
    buf_release(&extra);
}

/* The update does not know that, so it rebuilds what has changed. */
static void check_update(const char *before, const char *after, const char *rows)
{
    check_diff(before, after, 0, rows);
}

static void check_carry(const char *before, const char *after, const char *rows)
{
    check_diff(before, after, 1, rows);
}

TEST(state_is_kept_however_its_operator_is_written)
{
    check_update(E O SUMS,
                 INPUT("z DOUBLE, ", 5) "CREATE VIEW x AS SELECT v AS n, k FROM e; -- sums\n" O
                                        "y.k, SUM(y.n) AS s FROM x y GROUP BY 1",
                 "a,123 b,8");
    check_update(E O SUMS, E OUT(p) "MAX(v) FROM e WHERE v = 3;" O SUMS, "3 a,123 b,8");
    check_update(E O "SUM(v)" MINUTES, INPUT("z INT, ", 9) O "SUM(v) + 1" MINUTES, "131");
    check_update(E OUT(p) "MAX(k)" MINUTES O "SUM(v)" MINUTES, E O "SUM(v)" MINUTES, "130");
    check_update(E O PAIRS, INPUT("z INT, ", 5) O PAIRS OUT(p) "z FROM e WHERE z > 0",
                 "3,100 3,20 1,7");
    check_update(E O "x.v" LATEST, INPUT("z INT, ", 5) O "-x.v" LATEST " WHERE e.v > 1", "-100");
    check_update(E O "k" FIRSTS, E O "k, v" FIRSTS, "");
    check_update(INPUT("", 0) O "v, SUM(v) OVER (ORDER BY t) FROM e",
                 INPUT("z INT, ", 0) O "v, -SUM(v) OVER (ORDER BY t) FROM e", "20,-127 3,-130");
    const char *by_name = E O "name, SUM(v) FROM e JOIN r ON e.k = r.k GROUP BY name";
    check_update(by_name, by_name, "x,130 y,1");
}

TEST(state_that_would_mean_something_else_is_rebuilt)
{
    check_update(E O SUMS, E O "k, SUM(v * 2) FROM e GROUP BY k", "a,40 a,46 b,2");
    check_update(E O SUMS, E O "k, SUM(w) FROM e GROUP BY k", "a,9 a,28 b,70");
    check_update(E O "SUM(v) FROM e WHERE v > 1", E O "SUM(v) FROM e WHERE v > 2", "20 23");
    check_update(E O PAIRS, E O "b.w, " PAIRS, "9,3,20");
    check_update(E O "SUM(v)" MINUTES, INPUT("", 0) O "COUNT(v)" MINUTES, "2");
}

#define BY_KEY " FROM e GROUP BY k"
#define LIST   "LISTAGG(CAST(v AS STRING), '+')"

TEST(a_total_whose_input_has_expired_survives_a_filter_and_other_aggregates)
{
    check_carry(E O "SUM(v) FROM e", E O "SUM(v) FROM e WHERE v < 3", "127 128");
    check_carry(E O SUMS, E O "k, COUNT(*), SUM(v)" BY_KEY, "a,1,120 b,0,7 a,2,123 b,1,8");
    check_carry(E O "MAX(v), SUM(v)" BY_KEY, E O "SUM(v)" BY_KEY, "120 7 123 8");
    check_carry(E O "COUNT(DISTINCT k), " LIST " FROM e",
                E O LIST ", COUNT(DISTINCT k || 'x'), COUNT(DISTINCT k) FROM e",
                "100+7+20,1,2 100+7+20+3,1,2 100+7+20+3+1,2,2");
    check_carry(E O SUMS, E O "COUNT(DISTINCT v / 100), SUM(v)" BY_KEY, "1,120 0,7 1,123 1,8");
    check_carry(E TTL O SUMS, E TTL O "SUM(v), MIN(v)" BY_KEY, "120,20 7,- 3,3 1,1");
    check_carry(E O "MAX(s) FROM (SELECT " SUMS ")",
                E O "MAX(s) FROM (SELECT k, SUM(v) AS s FROM e WHERE v < 9 GROUP BY k)", "120 123");
    check_carry(
        E O "k" FIRSTS,
        E O
        "k FROM e WHERE v < 9 QUALIFY ROW_NUMBER() OVER (PARTITION BY k ORDER BY PROCTIME()) = 1",
        "");
}

TEST(a_total_is_not_carried_into_one_that_means_something_else)
{
    check_carry(E O SUMS, E O "k, SUM(v * 2)" BY_KEY, "a,40 a,46 b,2");
    check_carry(E O SUMS, E O "SUM(v) FROM e GROUP BY UPPER(k)", "20 23 1");
    check_carry(E O "SUM(v) FROM e", E OUT(p) "SUM(v) FROM e WHERE v > 1", "23");
    check_carry(
        E O "v" TOPS "1",
        E O
        "v FROM (SELECT v, ROW_NUMBER() OVER (PARTITION BY k ORDER BY v DESC) AS n FROM e WHERE v < 50) WHERE n <= 1",
        "20 1");
}

#define BOTH(first, second)                                                              \
    "SUM(n) FROM (SELECT 1 AS side, " #first " AS n FROM e UNION ALL SELECT 2, " #second \
    " FROM e) WHERE side = 1"
#define TABLE(name, path) \
    "CREATE TABLE " #name " (k STRING, name STRING) WITH ('path' = '" path "', 'format' = 'csv');"
#define JOINED(table) "SUM(v) FROM e JOIN " #table " x ON e.k = x.k;"

TEST(operators_that_only_look_alike_do_not_share_state)
{
    check_update(E O BOTH(v, w), E O BOTH(v, w), "130 131");
    check_update(E O BOTH(v, w), E O BOTH(w, v), "9 28 98");
    check_update(E O JOINED(r), E TABLE(q, "q.csv") O JOINED(r) OUT(p) JOINED(q), "130 23 131 24");
    check_update(E O JOINED(r), E TABLE(q, "r.csv") O JOINED(q), "130 131");
    check_update(E O JOINED(r), E O "SUM(v) FROM e JOIN r x ON LOWER(e.k) = x.k", "20 23 24");
    check_update(E TTL O SUMS, E OUT(p) SUMS ";" TTL O SUMS, "a,23 a,3 b,1 b,1");
    check_update(E O "SUM(TRY_CAST(v * 2 AS TINYINT)) FROM e",
                 E O "SUM(TRY_CAST(v * 2 AS SMALLINT)) FROM e", "40 46 48");
}

TEST(each_key_gets_a_row_of_the_new_version)
{
    check_update(E O SUMS, E O "k, -SUM(v) AS s FROM e GROUP BY k", "a,-120 b,-7 a,-123 b,-8");
    check_update(E O "v" TOPS "1", E O "-v" TOPS "1", "-100 -7");
    check_update(E O "v" TOPS "2", E O "v, n" TOPS "2", "100,1 20,2 7,1 1,2");
}

TEST(results_of_kept_results_are_rebuilt_from_those)
{
    check_update(E O "MAX(s) FROM (SELECT " SUMS ")", E O "SUM(s) FROM (SELECT " SUMS ")",
                 "127 130 131");
    const char *by_name =
        E O "name, SUM(s) FROM (SELECT " SUMS ") x JOIN r ON x.k = r.k GROUP BY name";
    check_update(by_name, by_name, "x,120 y,7 x,123 y,8");
}

#define KEYED(more) "CREATE TABLE e (k STRING PRIMARY KEY, v INT" more ");"
#define DELETING    "CREATE TABLE o WITH ('deletions' = 'true') AS SELECT "

TEST(a_table_keeps_its_rows_for_other_queries_and_columns)
{
    check_update(KEYED(", w INT") O "SUM(v) FROM e", KEYED(", w INT") O "SUM(w) FROM e",
                 "17 27 89");
    check_update(KEYED("") O "SUM(v) FROM e", KEYED(", w INT") O "* FROM e",
                 "a,20,9 b,7,- a,3,19 b,1,70");
}

/* A deletion shows as the key's last row, or with NULL if the columns have changed. */
TEST(an_update_deletes_the_keys_that_leave_an_output)
{
    check_update(E DELETING SUMS, E DELETING SUMS, "a,123 b,8");
    check_update(E DELETING SUMS, E DELETING SUMS " HAVING SUM(v) < 9", "b,7 a,120 b,8");
    check_update(KEYED("") DELETING "* FROM e", KEYED("") DELETING "v, k FROM e WHERE k = 'b'",
                 "7,b -,a 1,b");
}

TEST(an_update_sets_or_removes_the_ttl_of_kept_state)
{
    check_update(E O SUMS, E TTL O SUMS, "a,123 b,1");
    check_update(E TTL O SUMS, E O SUMS, "a,123 b,8");
    check_update(E TTL O SUMS, E TTL O SUMS, "a,3 b,1");
    check_update(E O PAIRS, E TTL O PAIRS, "3,100 3,20");
    check_update(E O "k" FIRSTS, E TTL O "k" FIRSTS, "b");
    check_update(E O "v, n" TOPS "2", E TTL O "v, n" TOPS "2", "1,1");
}

/* ---- expiry ---- */

static const struct {
    const char *sql, *rows;
} expiring[] = {
    {E TTL O "SUM(v), COUNT(DISTINCT k) FROM e GROUP BY k", "1,1 3,1 6,1 4,1"},
    {E O "/*+ BROADCAST(e), STATE_TTL('e' = '10000') */ " SUMS, "a,1 a,3 a,6 a,4"},
    {E TTL O "v" FIRSTS, "1 3 4"},
    {E TTL O "DISTINCT k FROM e", "a a a"},
    {E TTL O "v, n" TOPS "2", "1,1 2,1 1,2 3,1 2,2 4,1"},
    {E TTL O PAIRS, "1,2 2,3"},
    {E TTL O "/*+ STATE_TTL('a' = '20 s') */ " PAIRS, "1,2 1,3 2,3 2,4 3,4"},
    {E TTL O "SUM(v) OVER (PARTITION BY k ORDER BY PROCTIME()) FROM e", "1 3 6 4"},
    {E TTL O "LAG(v) OVER (PARTITION BY k ORDER BY PROCTIME()) FROM e", "- 1 2 -"},
};

TEST(state_expires_exactly_at_its_ttl_and_frees_its_room)
{
    static const int seconds[] = {1, 10, 11, 21};
    for (size_t i = 0; i < sizeof(expiring) / sizeof(expiring[0]); i++) {
        struct run run;
        struct buf snapshot = {0};
        start(&run, expiring[i].sql, "");
        for (int k = 0; k < 4; k++) {
            put(&run, seconds[k], "a", k + 1);
        }
        assert_string_equal(run.rows, expiring[i].rows);
        for (int k = 100; k < 8400; k++) {
            char key[16];
            (void)snprintf(key, sizeof(key), "%d", k);
            put(&run, k, key, 1);
        }
        assert_true(task_save(run.task, bytes_of("x", 1), write_bytes, &snapshot));
        assert_in_range(snapshot.size, 0, 40000);
        buf_release(&snapshot);
        stop(&run);
    }
}

TEST(a_ttl_that_cannot_apply_is_reported)
{
    static const char *const cases[][2] = {
        {E "SET 'table.exec.state.ttl' = 'soon';" O SUMS, "no duration"},
        {E O "/*+ STATE_TTL('e' = '-1 h') */ " SUMS, "no duration"},
        {E O "/*+ STATE_TTL('x' = '1 h') */ " SUMS, "no table or alias"},
        {E O "/*+ STATE_TTL('e' */ " SUMS, "expected"},
        {E O SUMS ";" TTL, "no state expires"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct sql_errors errors = {0};
        struct plan *plan = plan_new(bytes_of_string(cases[i][0]), NULL, &errors);
        assert_non_null(strstr((plan ? &plan->warnings : &errors)->list[0].text, cases[i][1]));
        plan_free(plan);
    }
}

/* What a WHERE needs to rebuild the last state of a query, which has "%s" in its place. */
static void check_reach(const char *query, int64_t reach_ms, bool may_be_older)
{
    char sql[2][1024];
    struct run old, next;
    for (size_t i = 0; i < 2; i++) {
        const char *gap = strstr(query, "%s");
        (void)snprintf(sql[i], sizeof(sql[i]), "%.*s%s%s", (int)(gap - query), query,
                       i ? "WHERE v > 1" : "", gap + 2);
    }
    start(&old, sql[0], "");
    start(&next, sql[1], "");
    struct plan_diff diff = {.before.plan = old.plan, .after.plan = next.plan};
    assert_true(plan_diff(&diff, true));
    const struct op *output = old.plan->streams[old.plan->outputs[0].stream].op;
    const struct op_diff *last = &diff.before.operators[output->number];
    assert_int_equal(last->reach_ms, reach_ms);
    assert_int_equal(last->may_be_older, may_be_older);
    assert_int_equal(last->inputs, (1U << old.plan->input_count) - 1);
    stop(&old);
    stop(&next);
    arena_release(&diff.arena);
}

TEST(state_that_a_window_ends_needs_only_recent_records)
{
    check_reach(E O "SUM(v) FROM e %s", TIME_NEVER, false);
    check_reach(E O "SUM(v) FROM e %s GROUP BY TUMBLE(PROCTIME(), INTERVAL '9' SECOND)", 9000,
                false);
    check_reach(E O "SUM(v) FROM e %s GROUP BY SESSION(t, INTERVAL '9' SECOND)", 14000, true);
    check_reach(E "CREATE TABLE n (k STRING PRIMARY KEY, name STRING);" O
                  "MAX(name) FROM e JOIN n FOR SYSTEM_TIME AS OF PROCTIME() ON e.k = n.k %s"
                  " GROUP BY TUMBLE(t, INTERVAL '9' SECOND)",
                14000, true);
}
