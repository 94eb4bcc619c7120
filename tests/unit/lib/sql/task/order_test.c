/* The first term of ORDER BY decides which rows are sorted together, whichever columns are selected. */
#include "tests/unit/lib/sql/task/replayed.h"

#define TABLE                                                                    \
    "CREATE TABLE e (x INT, v INT, a INT, b INT, c INT, y INT, ts TIMESTAMP(3)," \
    " WATERMARK FOR ts AS ts);"
#define RECORD(x, v, time) \
    "{\"x\":" #x ",\"y\":" #x ",\"v\":" #v ",\"ts\":\"2026-01-01 00:" time "\"}\n"
#define RECORDS RECORD(1, 3, "00:01") RECORD(1, 2, "00:02") RECORD(2, 1, "01:03")

TEST(the_first_term_need_not_be_selected)
{
    assert_has(replayed(TABLE "SELECT v FROM e ORDER BY MONOTONIC(x), v", RECORDS), "2\n3\n1");
}

TEST(its_column_may_lie_beyond_the_selected_ones)
{
    assert_has(replayed(TABLE "SELECT v FROM e ORDER BY MONOTONIC(y), v", RECORDS), "2\n3\n1");
}

TEST(so_may_the_column_of_a_rounded_time)
{
    assert_has(replayed(TABLE "SELECT v FROM e ORDER BY FLOOR(ts TO MINUTE), v", RECORDS),
               "2\n3\n1");
}

TEST(the_rules_of_1_0_keep_their_order_unless_it_was_undefined)
{
    const struct plan_given given = {.rules = SQL_RULES_2};
    const struct bytes records = bytes_of_string(RECORDS);
    assert_has(
        replayed_with(&given, TABLE "SELECT v FROM e ORDER BY MONOTONIC(x), v", NULL, records),
        "3\n2\n1");
    assert_has(replayed_with(&given,
                             TABLE "SELECT CAST(v AS BIGINT) FROM e ORDER BY MONOTONIC(x), v", NULL,
                             records),
               "3\n2\n1");
    assert_has(
        replayed_with(&given, TABLE "SELECT v FROM e ORDER BY MONOTONIC(y), v", NULL, records),
        "2\n3\n1");
}

#define SPREAD \
    RECORD(1, 3, "00:01") RECORD(2, 4, "00:22") RECORD(1, 2, "00:58") RECORD(2, 1, "01:03")
#define SUMS TABLE "SELECT SUM(v) AS n FROM "
#define STEP "INTERVAL '20' SECOND"

TEST(a_coarser_term_sorts_the_results_of_several_windows)
{
    assert_has(replayed(SUMS "TABLE(TUMBLE(TABLE e, DESCRIPTOR(ts), " STEP
                             ")) GROUP BY window_start, window_end"
                             " ORDER BY FLOOR(window_start TO MINUTE), n",
                        SPREAD),
               "2\n3\n4\n1");
    assert_has(replayed(SUMS "e GROUP BY FLOOR(ts TO MINUTE), STEP(ts BY " STEP
                             ") ORDER BY FLOOR(ts TO MINUTE), n",
                        SPREAD),
               "2\n3\n4\n1");
    assert_has(replayed(SUMS "TABLE(CUMULATE(TABLE e, DESCRIPTOR(ts), " STEP
                             ", INTERVAL '1' MINUTE))"
                             " GROUP BY window_start, window_end ORDER BY window_start, n DESC",
                        SPREAD),
               "9\n7\n3\n1");
}

TEST(the_first_term_may_read_a_key_that_the_select_replaces)
{
    assert_has(replayed(TABLE
                        "SELECT v + 0 * COUNT(*) OVER (PARTITION BY x ROWS 1 PRECEDING) FROM e"
                        " ORDER BY MONOTONIC(PARTITION_KEY), v",
                        SPREAD),
               "1\n2\n3\n4");
}

TEST(results_do_not_wait_if_their_time_is_the_second_term)
{
    assert_has(
        replayed(
            TABLE
            "SELECT ROWTIME FROM (SELECT SUM(v) AS n FROM TABLE(CUMULATE(TABLE e, DESCRIPTOR(ts), " STEP
            ", INTERVAL '1' MINUTE)) GROUP BY window_start, window_end ORDER BY window_start, window_end)",
            SPREAD),
        "00:00:20");
}

TEST(the_first_term_may_read_a_time_that_the_select_replaces)
{
    assert_has(
        replayed(
            "CREATE TABLE e (v INT, ts TIMESTAMP(3)); SELECT v FROM (SELECT ts AS ROWTIME, v FROM e"
            " ORDER BY FLOOR(e.ROWTIME TO MINUTE), v)",
            SPREAD),
        "1\n2\n3\n4");
}

TEST(the_rules_of_1_0_keep_their_order_across_text_types)
{
    assert_has(replayed_with(&(struct plan_given){.rules = SQL_RULES_2},
                             "CREATE TABLE e (x CHAR(1), v VARCHAR(4));"
                             "SELECT v FROM e ORDER BY MONOTONIC(x), v",
                             NULL, bytes_of_string(RECORDS)),
               "3\n2\n1");
}
