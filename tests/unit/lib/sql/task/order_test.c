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
    assert_has(
        replayed_with(&given, TABLE "SELECT v FROM e ORDER BY MONOTONIC(y), v", NULL, records),
        "2\n3\n1");
}
