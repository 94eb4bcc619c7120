/* The rows that times decide: late rows, DISTINCT, windows of inner SELECTs, and joins. */
#include <stdio.h>

#include "lib/sql/task/task.h"
#include "tests/support/test.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define TEN(s)       "STEP(" s ".ROWTIME BY INTERVAL '10' SECOND)"
#define SECONDS(t)   "UNIX_TIMESTAMP(" t ") / 1000"
#define TIME         "TO_TIMESTAMP(t * 1000)"

/* Times are seconds; a negative `t` lacks. */
struct given {
    int at;
    char input, key;
    int t;
};

/* "time:column,column " for each row; an error has its name and its row's time as columns. */
struct result {
    const struct plan *plan;
    char rows[1024], errors[1024];
    size_t error_count;
};

static void add(char text[1024], const char *before, struct bytes more)
{
    size_t size = strlen(text);
    (void)snprintf(text + size, 1024 - size, "%s%.*s", before, NAME_ARGUMENTS(more));
}

static void add_seconds(char text[1024], const char *before, int64_t ms)
{
    char number[32];
    (void)snprintf(number, sizeof(number), "%g", (double)ms / MS_SECOND);
    add(text, before, bytes_of_string(number));
}

static void on_rows(void *context, size_t number, const struct batch *rows)
{
    enum { ERROR_NAME = COLUMN_FIRST + 2, DATA_ROWTIME = COLUMN_FIRST + 4 };
    struct result *result = context;
    const struct plan_stream *stream = &result->plan->streams[number];
    char *text = stream->kind == STREAM_ERRORS ? result->errors : result->rows;
    for (size_t r = 0; r < rows->count; r++) {
        add_seconds(text, text[0] ? " " : "", batch_time(rows, r));
        if (stream->kind == STREAM_ERRORS) {
            result->error_count++;
            add(text, ":", rows->columns[ERROR_NAME].cells[r].text);
            add_seconds(text, ",", rows->columns[DATA_ROWTIME].cells[r].integer);
            continue;
        }
        for (size_t c = COLUMN_FIRST; c < COLUMN_FIRST + stream->count; c++) {
            char room[CELL_TEXT_BYTES];
            add(text, c == COLUMN_FIRST ? ":" : ",",
                rows->columns[c].nulls[r]
                    ? bytes_of_string("-")
                    : cell_text(stream->types[c], rows->columns[c].cells[r], room));
        }
    }
}

/* `until`: time ends there; 0: when all windows are closed. */
static struct result run(const char *sql, const struct given *records, size_t count, bool settles,
                         int until)
{
    char code[1024];
    struct sql_errors errors = {0};
    struct arena texts = {0};
    (void)snprintf(code, sizeof(code),
                   "CREATE INPUT a (k VARCHAR(8), t BIGINT) FROM STREAM 'a' FORMAT JSON;"
                   "CREATE INPUT b (k VARCHAR(8), t BIGINT) FROM STREAM 'b' FORMAT JSON;"
                   "CREATE INPUT c (k VARCHAR(8), t BIGINT) FROM STREAM 'c' FORMAT JSON; %s",
                   sql);
    const struct plan_given any_times = {.is_old_text = true}; /* some are far ahead of arrival */
    struct plan *plan = plan_new(bytes_of_string(code), &any_times, &errors);
    if (!plan) {
        fail_msg("%s: %s", sql, errors.list[0].text);
    }
    struct result result = {.plan = plan};
    struct task *task = task_new(plan, &(struct task_limits){0}, on_rows, &result);
    for (const struct given *g = records; g < records + count; g++) {
        const struct task_record record = {.time_ms = (int64_t)g->at * MS_SECOND,
                                           .data =
                                               arena_format(&texts, "{\"K\":\"%c\",\"%s\":%d}",
                                                            g->key, g->t < 0 ? "X" : "T", g->t)};
        task_put(task, (size_t)(g->input - 'a'), &record);
        if (settles) {
            task_settle(task, record.time_ms);
        }
    }
    if (until == 0) {
        task_finish(task);
    } else {
        task_settle(task, (int64_t)until * MS_SECOND);
    }
    task_free(task);
    plan_free(plan);
    arena_release(&texts);
    return result;
}

static void expect_of(const char *sql, const struct given *records, size_t count, int until,
                      const char *rows, const char *errors)
{
    for (int settles = 0; settles < 2; settles++) {
        struct result result = run(sql, records, count, settles, until);
        assert_string_equal(result.rows, rows);
        assert_string_equal(result.errors, errors);
    }
}

#define EXPECT(sql, records, rows) expect_of(sql, records, COUNT(records), 0, rows, "")

/* ---- event time ---- */

static const struct given unordered[] = {
    {100, 'a', 'p', 8}, {101, 'a', 'q', 3},  {102, 'a', 'r', 2}, {103, 'a', 's', -1},
    {104, 'a', 'p', 7}, {105, 'a', 'u', 21}, {106, 'a', 'v', 9}, {107, 'a', 'w', 17}};

TEST(a_row_later_than_within_allows_is_an_error_and_so_is_one_without_a_time)
{
    expect_of("SELECT k FROM a ORDER BY " TIME " WITHIN INTERVAL '5' SECOND", unordered,
              COUNT(unordered), 0, "3:q 7:p 8:p 17:w 21:u",
              "102:LATE_ROW,102 103:INVALID_ARGUMENT,103 106:LATE_ROW,106");
}

TEST(an_error_behind_event_time_has_the_time_at_which_it_came_about)
{
    static const struct given records[] = {{100, 'a', 'p', 8}, {150, 'a', 'q', 20}};
    expect_of("SELECT 1 / (t - 8) FROM (SELECT t FROM a ORDER BY " TIME
              " WITHIN INTERVAL '5' SECOND)",
              records, COUNT(records), 0, "20:0", "150:DIVIDE_BY_ZERO,8");
}

TEST(an_aggregate_may_stand_in_as_rowtime_alone)
{
    static const struct given records[] = {
        {1, 'a', 'p', 50}, {2, 'a', 'p', 60}, {12, 'a', 'p', 70}};
    EXPECT("SELECT MAX(" TIME ") AS ROWTIME, COUNT(*) FROM a GROUP BY " TEN("a"), records,
           "60:2 70:1");
}

TEST(the_number_of_errors_left_out_comes_when_their_second_is_over)
{
    static struct given records[ERRORS_A_SECOND + 5];
    for (size_t i = 0; i < COUNT(records); i++) {
        records[i] = (struct given){1, 'a', 'p', 0};
    }
    const char *sql =
        "CREATE STREAM o (n INTEGER); CREATE PUMP p AS INSERT INTO o SELECT 1 / t FROM a;"
        "SELECT MESSAGE FROM error_stream WHERE PUMP_NAME = ''";
    struct result result = run(sql, records, COUNT(records), false, 2);
    assert_string_equal(result.rows, "1.999:5 more within this second");
    assert_int_equal(result.error_count, ERRORS_A_SECOND + 1);
}

/* ---- DISTINCT, and time through an inner SELECT ---- */

static const struct given visits[] = {{1, 'a', 'x', 1},  {2, 'a', 'x', 2},   {3, 'a', 'y', 13},
                                      {9, 'a', 'x', 14}, {10, 'a', 'x', 15}, {24, 'a', 'z', 31}};

TEST(distinct_holds_for_a_window)
{
    EXPECT("SELECT DISTINCT k, " SECONDS(TEN("a")) " FROM a", visits,
           "1:x,0 3:y,0 10:x,10 24:z,20");
    EXPECT("SELECT k, " SECONDS("first") " FROM (SELECT DISTINCT ROWTIME AS first, k, " TEN(
               "a") " FROM a)",
           visits, "1:x,1 3:y,3 10:x,10 24:z,24");
    EXPECT("SELECT DISTINCT k, " SECONDS("w") " FROM (SELECT k, " TEN("a") " AS w FROM a)", visits,
           "1:x,0 3:y,0 10:x,10 24:z,20");
    EXPECT("SELECT DISTINCT k, STEP(MONOTONIC(t) BY 10) FROM a", visits,
           "1:x,0 3:y,10 9:x,10 24:z,30");
    EXPECT("SELECT DISTINCT " TIME
           " AS ROWTIME, k, " SECONDS("STEP(" TIME " BY INTERVAL '10' SECOND)") " FROM a",
           visits, "1:x,0 13:y,10 14:x,10 31:z,30");
    EXPECT("SELECT DISTINCT k FROM a", visits, "1:x 2:x 3:y 9:x 10:x 24:z");
}

TEST(a_column_that_an_inner_select_made_of_rowtime_ends_windows)
{
    expect_of("SELECT COUNT(*) FROM (SELECT DISTINCT " TEN("a") " AS w, k FROM a) GROUP BY w",
              visits, COUNT(visits), 30, "10:2 20:1 30:1", "");
    EXPECT(
        "SELECT COUNT(*) FROM (SELECT * FROM (SELECT ROWTIME AS r FROM a)) GROUP BY STEP(r BY INTERVAL '20' SECOND)",
        visits, "20:5 40:1");
    EXPECT("SELECT k FROM (SELECT " TEN("a") " AS w, k FROM a) ORDER BY w, k DESC", visits,
           "10:y 10:x 10:x 10:x 20:x 30:z");
    EXPECT("SELECT COUNT(*) FROM (SELECT STEP(MONOTONIC(t) BY 10) AS w FROM a) GROUP BY w", visits,
           "3:2 24:3 24:1");
}

TEST(an_aggregate_of_constants_is_no_constant)
{
    EXPECT("SELECT DISTINCT UNIX_TIMESTAMP(ROWTIME) / COUNT(1) FROM a GROUP BY " TEN("a"), visits,
           "10:2500 20:20000 30:30000");
}

TEST(beside_a_term_of_rowtime_such_a_column_is_a_key)
{
    EXPECT("SELECT COUNT(*) FROM (SELECT " TEN(
               "a") " AS w FROM a) AS d GROUP BY w, STEP(d.ROWTIME BY INTERVAL '20' SECOND)",
           visits, "20:4 20:1 40:1");
}

TEST(results_of_a_window_are_grouped_by_that_window)
{
#define COUNTS "(SELECT " TEN("a") " AS w, k, COUNT(*) AS n FROM a GROUP BY w, k)"
    expect_of("SELECT " SECONDS("w") ", MAX(n) FROM " COUNTS " GROUP BY w", visits, COUNT(visits),
              31, "10:0,3 20:10,1 30:20,1", "");
    EXPECT("SELECT SUM(n) FROM " COUNTS " GROUP BY STEP(w BY INTERVAL '20' SECOND)", visits,
           "20:5 40:1");
    EXPECT("SELECT SUM(m) FROM (SELECT w, MAX(n) AS m FROM " COUNTS
           " GROUP BY w) GROUP BY STEP(w BY INTERVAL '20' SECOND)",
           visits, "20:4 40:1");
}

TEST(group_by_takes_numbers_and_aliases_and_having_aliases)
{
    EXPECT("SELECT k, " SECONDS(TEN("a")) ", COUNT(*) FROM a GROUP BY 1, 2", visits,
           "10:x,0,3 10:y,0,1 20:x,10,1 30:z,20,1");
    EXPECT("SELECT UPPER(k) AS u, COUNT(*) AS n FROM a GROUP BY u, " TEN("a") " HAVING n > 1",
           visits, "10:X,3");
    EXPECT("SELECT t / 100 AS t FROM a WHERE t < 3 GROUP BY t, " TEN("a"), visits, "10:0 10:0");
}

TEST(floor_takes_the_unit_behind_an_interval_and_between_may_be_symmetric)
{
    static const struct given one[] = {{23 * 3600, 'a', 'x', 5}};
    EXPECT(
        "SELECT FLOOR(ROWTIME + INTERVAL '2' HOUR TO DAY), CEIL(ROWTIME - INTERVAL '1:30' HOUR TO MINUTE TO HOUR) FROM a",
        one, "82800:1970-01-02 00:00:00.000,1970-01-01 22:00:00.000");
    EXPECT("SELECT t BETWEEN SYMMETRIC 9 AND 1, t BETWEEN 9 AND 1 FROM a", one, "82800:true,false");
}

/* ---- joins ---- */

static const struct given trades[] = {{1, 'b', 'w', 0}, {2, 'a', 'w', 0},  {3, 'a', 'x', 0},
                                      {4, 'a', 'y', 0}, {13, 'b', 'x', 0}, {15, 'b', 'y', 0},
                                      {20, 'c', 'x', 0}};

TEST(a_join_takes_its_windows_from_bounds_on_rowtime)
{
#define AFTER "b.ROWTIME BETWEEN a.ROWTIME AND a.ROWTIME + INTERVAL '10' SECOND"
    EXPECT("SELECT a.k FROM a JOIN b ON a.k = b.k AND " AFTER, trades, "13:x");
    EXPECT("SELECT a.k FROM a, b WHERE a.k = b.k AND " AFTER, trades, "13:x");
    EXPECT("SELECT a.k, b.k FROM a LEFT JOIN b ON a.k = b.k AND " AFTER, trades,
           "12:w,- 13:x,x 14:y,-");
    EXPECT(
        "SELECT a.k FROM a JOIN b ON a.k = b.k AND a.ROWTIME >= b.ROWTIME - INTERVAL '11' SECOND AND a.ROWTIME - b.ROWTIME < INTERVAL '2' SECOND",
        trades, "2:w 13:x 15:y");
    EXPECT("SELECT a.k FROM a JOIN b ON a.k = b.k AND ABS(TSDIFF(a.ROWTIME, b.ROWTIME)) <= 10000",
           trades, "2:w 13:x");
    EXPECT(
        "SELECT p.k FROM (SELECT ROWTIME AS r, k FROM a) p JOIN b ON p.k = b.k WHERE b.ROWTIME BETWEEN r AND r + INTERVAL '10' SECOND",
        trades, "13:x");
}

TEST(so_does_a_join_of_three)
{
    static const struct given early[] = {{3, 'a', 'x', 0}, {4, 'c', 'x', 0}, {13, 'b', 'x', 0}};
#define THREE                                          \
    "SELECT c.k FROM a JOIN b ON a.k = b.k AND " AFTER \
    " JOIN c ON c.k = a.k AND c.ROWTIME BETWEEN a.ROWTIME AND a.ROWTIME + INTERVAL '20' SECOND"
    EXPECT(THREE, trades, "20:x");
    EXPECT(THREE, early, "13:x");
}

TEST(rows_without_partners_come_in_the_order_of_their_times)
{
    static const struct given records[] = {
        {1, 'a', 'x', 1}, {2, 'a', 'y', 2}, {3, 'a', 'x', 3}, {4, 'a', 'y', 50}};
    EXPECT(
        "CREATE STREAM e (k VARCHAR(8), t BIGINT); CREATE PUMP p AS INSERT INTO e SELECT " TIME
        " AS ROWTIME, k, t FROM a;"
        "SELECT l.t, r.t FROM (SELECT * FROM e WHERE k = 'x') OVER w l FULL JOIN (SELECT * FROM e WHERE k = 'y') OVER w r ON l.t = r.t "
        "WINDOW w AS (RANGE INTERVAL '5' SECOND PRECEDING)",
        records, "6:1,- 7:-,2 8:3,- 55:-,50");
}

TEST(a_join_by_event_time_waits_for_the_side_that_is_behind)
{
    static const struct given records[] = {{1, 'a', 'x', 10}, {2, 'a', 'y', 40}, {3, 'a', 'z', 90},
                                           {7, 'b', 'x', 15}, {8, 'b', 'z', 20}, {9, 'b', 'y', 45}};
    EXPECT("SELECT a.k, b.t FROM (SELECT " TIME " AS ROWTIME, k FROM a) a LEFT JOIN (SELECT " TIME
           " AS ROWTIME, k, t FROM b) b ON a.k = b.k AND " AFTER,
           records, "15:x,15 45:y,45 100:z,-");
}
