/* The values of expressions: rounding, exact numbers, times and their formats. */
#include <stdio.h>

#include "tests/support/test.h"
#include "tests/unit/lib/sql/task/replayed.h"

#define INPUT                                                                                  \
    "CREATE INPUT e (\"price\" DOUBLE, \"amount\" DECIMAL(10,3), \"big\" BIGINT, \"no\" INT) " \
    "FROM STREAM 'e' FORMAT JSON;\n"
#define RECORD "{\"price\":19.99,\"amount\":8.325,\"big\":9223372036854775807}"
#define MINUTE " FROM e GROUP BY STEP(e.ROWTIME BY INTERVAL '1' MINUTE)"

static const char *value(const char *expressions)
{
    char sql[1024];
    (void)snprintf(sql, sizeof(sql), INPUT "SELECT STREAM %s FROM e", expressions);
    return replayed(sql, RECORD);
}

#define assert_value(expressions, text) assert_string_equal(value(expressions), text)

TEST(a_cast_to_fewer_digits_rounds)
{
    assert_value("CAST(\"price\" * 100 AS INTEGER), CAST(-\"price\" AS INTEGER)", "1999,-20");
    assert_value("CAST(\"amount\" AS DECIMAL(10,2)), CAST(-\"amount\" AS DECIMAL(10,2))",
                 "8.33,-8.33");
    assert_value("CAST(2.5 AS INTEGER), CAST(2.5e0 AS INTEGER), CAST(0.125e0 AS DECIMAL(3,2))",
                 "3,2,0.13");
    assert_value("CAST('12.9' AS INTEGER), CAST('1.005e2' AS DECIMAL(4,0))", "13,101");
    assert_value("CAST('1234567890.123456785' AS DECIMAL(18,8))", "1234567890.12345679");
    assert_has(value("CAST(9.995 AS DECIMAL(3,2))"), "OVERFLOW");
    assert_has(value("CAST('1e999' AS DOUBLE)"), "OVERFLOW");
}

TEST(a_number_keeps_its_magnitude_as_text)
{
    assert_value("CAST(123 AS VARCHAR(3)), CAST(3.14159 AS VARCHAR(4))", "123,3.14");
    assert_has(value("CAST(123456 AS VARCHAR(3))"), "OVERFLOW");
    assert_has(value("CAST(-123.5 AS CHAR(3))"), "OVERFLOW");
    assert_has(value("CAST(1.5e300 AS VARCHAR(4))"), "OVERFLOW");
    assert_has(value("CAST(\"big\" AS VARCHAR(3))"), "OVERFLOW");
}

TEST(a_cast_holds_inside_a_wider_expression)
{
    assert_value("CAST('abcdef' AS VARCHAR(2)) = 'ab', COALESCE(CAST('abc' AS VARCHAR(1)), 'x')",
                 "true,a");
    assert_has(value("CAST(\"big\" AS SMALLINT) - 1"), "OVERFLOW");
}

TEST(a_column_rounds_but_for_averages_and_seconds)
{
    assert_string_equal(
        replayed(INPUT "CREATE STREAM o (a INT, b INT, c INT, d INT);"
                       "CREATE PUMP p AS INSERT INTO o SELECT STREAM MAX(\"price\") * 100, "
                       "AVG(\"price\"), CAST(AVG(\"price\") AS INT), "
                       "EXTRACT(SECOND FROM TIMESTAMP '2026-03-01 10:00:59.900')" MINUTE,
                 RECORD),
        "1999,19,20,59");
}

TEST(functions_of_decimals_are_exact)
{
    assert_value("ROUND(\"amount\", 2), ROUND(-\"amount\", 2), ROUND(\"amount\"), ROUND(1250, -2)",
                 "8.33,-8.33,8,1300");
    assert_value("ROUND(\"big\"), ROUND(7) / 2, FLOOR(7.5) / 2", "9223372036854775807,3.5,3.5");
    assert_value("ABS(-1234567890123456.78), MOD(\"amount\", 0.1), STEP(0.3 BY 0.1)",
                 "1234567890123456.78,0.025,0.3");
    assert_value("FLOOR(-0.5), CEIL(-0.5), CEIL(99999999999999999.1)", "-1,0,100000000000000000");
    assert_value("ROUND(1e300, 18) = 1e300, SUBSTRING('abc' FROM FLOOR(2.5))", "true,bc");
}

TEST(numbers_of_different_scales_are_compared_exactly)
{
    assert_value("\"big\" > 0.5, \"big\" IN (1.5, 2), \"big\" IS DISTINCT FROM 0.001, 2 = 2.00",
                 "true,false,true,true");
    assert_value("\"big\" = 9223372036854775807, \"big\" = 9223372036854775806", "true,false");
}

TEST(a_product_keeps_its_digits)
{
    assert_value("0.000001 * 0.000001, 1.234567 * 1.234567", "0.000000000001,1.524155677489");
    assert_value("CAST(40000.5 AS DECIMAL(19,6)) * CAST(1000.000001 AS DECIMAL(19,6))",
                 "40000500.0400005");
}

TEST(an_interval_takes_a_factor_with_a_fraction)
{
    assert_value("e.ROWTIME + INTERVAL '1' HOUR * 1.5, e.ROWTIME - 0.25e0 * INTERVAL '1' SECOND",
                 "2026-03-01 11:30:05.250,2026-03-01 10:00:05.000");
    assert_value("e.ROWTIME + INTERVAL '1' HOUR / 0.5", "2026-03-01 12:00:05.250");
    assert_value("CAST((INTERVAL '119' SECOND) MINUTE AS INTEGER)", "1");
    assert_has(value("INTERVAL '1' HOUR / 0.0"), "DIVIDE_BY_ZERO");
}

TEST(seconds_have_their_milliseconds)
{
    assert_value("EXTRACT(SECOND FROM e.ROWTIME), EXTRACT(SECOND FROM INTERVAL '61.5' SECOND)",
                 "5.25,1.5");
}

TEST(times_end_with_the_year_9999_and_times_of_day_go_round)
{
    assert_has(value("TO_TIMESTAMP(1772359205250000)"), "TO_TIMESTAMP(1772359205250000)");
    assert_has(value("TIMESTAMP '9999-12-31 23:00:00' + INTERVAL '1' HOUR"), "OVERFLOW");
    assert_has(value("CEIL(TIMESTAMP '9999-12-31 23:00:00' TO YEAR)"), "OVERFLOW");
    assert_value("TIME '23:00:00' + INTERVAL '2' HOUR = TIME '01:00:00'", "true");
}

TEST(a_text_is_read_to_its_end_as_a_time)
{
    assert_value("CHAR_TO_TIMESTAMP('yyyy-MM-dd HH:mm z', '2026-03-01 10:00 GMT+02:00')",
                 "2026-03-01 08:00:00.000");
    assert_value("CHAR_TO_TIMESTAMP('HH:mm:ss.SSS', '10:00:00.5')", "1970-01-01 10:00:00.500");
    assert_value("CHAR_TO_TIMESTAMP('yyyy-MM-dd', '2026-03-01T10:00:00.5Z')",
                 "2026-03-01 00:00:00.000");
    static const char *const wrong[] = {"'HH:mm z', '10:00 UTC junk'", "'HH:mm', '10:00+02:00'",
                                        "'HH:mm', '10:00 PM'",         "'dd.MM.yyyy', '01.03.26'",
                                        "'dd.MM.yy', '01.03.2026'",    "'hh:mm a', '13:00 AM'",
                                        "'yyyy-MM', '2026-13'"};
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        char call[128];
        (void)snprintf(call, sizeof(call), "CHAR_TO_TIMESTAMP(%s)", wrong[i]);
        assert_has(value(call), "INVALID_ARGUMENT");
        assert_has(value(call), call);
    }
}

TEST(dates_and_times_of_day_have_formats)
{
    assert_value("CHAR_TO_DATE('dd.MM.yyyy', '01.03.2026'), CHAR_TO_TIME('hh:mm a', '01:30 PM')",
                 "2026-03-01,13:30:00");
    assert_value("DATE_TO_CHAR('d MMM yy', DATE '2026-03-01'), TIME_TO_CHAR('H.mm', TIME '09:05')",
                 "1 Mar 26,9.05");
}

TEST(date_format_has_the_letters_of_a_prefix)
{
#define FORMATTED(format)                                                                        \
    replayed(                                                                                    \
        "CREATE TABLE e (x STRING); SELECT DATE_FORMAT(TIMESTAMP '2026-12-31 00:05:00', " format \
        ") FROM e",                                                                              \
        "{}")
    assert_string_equal(FORMATTED("'uuuu DDD QQQ kk K YYYY-ww xxx'"),
                        "2026 365 Q4 24 0 2027-01 +00:00");
    assert_string_equal(FORMATTED("'MMMMM ddd HH[:mm]'"), "December 031 00[:05]");
    assert_has(FORMATTED("'YYYY-MM-dd'"), "the letter Y");
    assert_has(FORMATTED("'yyyy-MM-DD'"), "the letter D");
    assert_has(FORMATTED("COALESCE(x, 'uuuu')"), "INVALID_ARGUMENT");
}

TEST(a_constant_format_is_checked_unless_an_older_release_stored_it)
{
    const char *sql = INPUT "SELECT STREAM TIMESTAMP_TO_CHAR('YYYY-MM-DD', e.ROWTIME) FROM e";
    assert_has(replayed(sql, RECORD), "the letter Y is not supported");
    assert_has(
        replayed_with(&(struct plan_given){.is_lenient = true}, sql, NULL, bytes_of_string(RECORD)),
        "INVALID_ARGUMENT");
}

static void expect_warning(const char *expression, const char *words)
{
    char sql[512];
    struct sql_errors errors = {0};
    (void)snprintf(sql, sizeof(sql), INPUT "SELECT STREAM %s FROM e ORDER BY ROWTIME, 1",
                   expression);
    struct plan *plan = plan_new(bytes_of_string(sql), NULL, &errors);
    assert_non_null(plan);
    assert_int_equal(plan->warnings.count, words != NULL);
    assert_has(plan->warnings.list[0].text, words ? words : "");
    plan_free(plan);
}

TEST(what_is_probably_not_meant_has_one_warning)
{
    expect_warning("TSDIFF(e.ROWTIME, e.ROWTIME)", "warning: TSDIFF(a, b) is b - a");
    expect_warning("1 AS a, 2 AS a", "several columns are called \"A\"");
    expect_warning("TIMESTAMP_TO_CHAR('yyyy-MM-dd HH:mm:ss', e.ROWTIME)", NULL);
}

TEST(aggregates_of_different_casts_are_different)
{
    assert_string_equal(replayed(INPUT
                                 "SELECT STREAM MAX(CAST(\"amount\" AS DECIMAL(9,1))), "
                                 "MAX(CAST(\"amount\" AS DECIMAL(9,2))), LAST_VALUE(\"amount\"), "
                                 "LAST_VALUE(\"amount\") IGNORE NULLS" MINUTE,
                                 RECORD "{}"),
                        "8.3,8.33,NULL,8.325");
}

TEST(every_and_any_are_aggregates)
{
    assert_string_equal(
        replayed(INPUT
                 "SELECT STREAM EVERY(\"no\" > 1), ANY(\"no\" > 1), EVERY(\"big\" > 1)" MINUTE,
                 "{\"no\":1} {} {\"no\":2}"),
        "false,true,NULL");
    assert_has(replayed(INPUT "SELECT STREAM ANY(\"no\")" MINUTE, RECORD), "BOOLEAN");
    assert_string_equal(replayed(INPUT "CREATE FUNCTION every (a INT) RETURNS INT RETURN a + 1;"
                                       "SELECT STREAM every(1) FROM e",
                                 RECORD),
                        "2");
}

TEST(a_function_may_return_null_on_null_input)
{
    assert_string_equal(
        replayed(INPUT "CREATE FUNCTION f (a INT, b INT) RETURNS INT LANGUAGE SQL RETURNS NULL ON "
                       "NULL INPUT RETURN COALESCE(b, 7);"
                       "CREATE FUNCTION g (a INT) RETURNS INT CALLED ON NULL INPUT "
                       "RETURN COALESCE(a, 7);"
                       "SELECT STREAM f(1, \"no\"), f(1, 2), g(\"no\") FROM e",
                 RECORD),
        "NULL,2,7");
}

TEST(an_unknown_function_is_named_with_what_to_write)
{
    assert_has(replayed(INPUT "SELECT STREAM MODE(\"no\")" MINUTE, RECORD), "no function MODE");
    assert_has(value("MODE(\"no\") OVER (ROWS 2 PRECEDING)"), "no function MODE");
    assert_has(value("datetrunc('minute', e.ROWTIME)"), "DATE_TRUNC(");
    assert_has(value("ISNULL(1, 2)"), "COALESCE");
    assert_has(value("LOG(2)"), "LN(x)");
    assert_has(value("CRC32('a')"), "SHA256(text)");
    assert_has(value("SESSION(e.ROWTIME, INTERVAL '1' MINUTE)"), "GROUP BY");
    assert_has(value("COALESE(1, 2)"), "did you mean COALESCE?");
}

TEST(a_value_that_does_not_fit_is_named)
{
    assert_has(value("CAST(\"price\" AS DECIMAL(1,1))"),
               "is 19.99, which cannot be converted to DECIMAL(1,1)");
    assert_has(replayed(INPUT "CREATE STREAM o (total DECIMAL(1,1));"
                              "CREATE PUMP p AS INSERT INTO o SELECT STREAM \"amount\" FROM e",
                        RECORD),
               "column \"TOTAL\" is 8.325, which cannot be converted to DECIMAL(1,1)");
}

TEST(a_half_that_comes_of_exact_numbers_rounds_away_from_zero)
{
    assert_value("ROUND(2.01 / 2, 2), CAST(-2.01 / 2 AS DECIMAL(5,2)), ROUND(1.71 / 6, 2)",
                 "1.01,-1.01,0.29");
    assert_value("ROUND(201 / 20000.0 * 100, 2), ROUND(COALESCE(2.01 / 2, 0), 2)", "1.01,1.01");
    assert_value("ROUND(ABS(-2.01 / 2), 2)", "1.01");
    assert_value("ROUND(2.009999999 / 2, 2), ROUND(2.01e0 / 2, 2)", "1,1");
    assert_string_equal(
        replayed(INPUT "CREATE STREAM o (a DECIMAL(5,2), b DOUBLE, c DECIMAL(5,2));"
                       "CREATE PUMP p AS INSERT INTO o SELECT STREAM AVG(\"amount\"), "
                       "ROUND(AVG(\"amount\"), 2), CAST(AVG(\"amount\") AS DECIMAL(5,2))" MINUTE,
                 "{\"amount\":1.00}{\"amount\":1.01}"),
        "1.01,1.01,1.01");
}

TEST(ordinary_spellings_of_a_time_are_read_and_ambiguous_ones_are_not)
{
    static const char *const same[] = {"2026-03-01 11:00:00.5 +0100", "2026-03-01 10:00:00.5 UTC",
                                       "2026-03-01 10:00:00,500", "2026/03/01 10:00:00.5",
                                       "2026-03-01t10:00:00.5z"};
    static const char *const wrong[] = {"26-3-1",
                                        "1-12-20",
                                        "1/12/2026",
                                        "2026/03-01",
                                        "2026-03-01 10:00:00 PM",
                                        "2026-03-01 10:00:00 UTC+1",
                                        "2026-03-01 10:00,5"};
    char cast[128];
    for (size_t i = 0; i < sizeof(same) / sizeof(same[0]); i++) {
        (void)snprintf(cast, sizeof(cast), "CAST('%s' AS TIMESTAMP)", same[i]);
        assert_value(cast, "2026-03-01 10:00:00.500");
    }
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        (void)snprintf(cast, sizeof(cast), "CAST('%s' AS TIMESTAMP)", wrong[i]);
        assert_has(value(cast), "INVALID_ARGUMENT");
    }
}

TEST(a_comparison_that_is_never_true_has_a_warning)
{
    expect_warning("\"no\" = NULL", "a comparison with NULL is never true");
    expect_warning("NULL <> \"no\"", "a comparison with NULL is never true");
    expect_warning("NULLIF(\"no\", NULL)", NULL);
}

TEST(a_replacement_is_plain_text)
{
    assert_value("REGEX_REPLACE('ab', '(a)', '$1', 1, 0)", "$1b");
    expect_warning("REGEX_REPLACE('ab', '(a)', '$1', 1, 0)", "capture groups");
    expect_warning("REGEX_REPLACE('ab', '(a)', '$', 1, 0)", NULL);
}

TEST(a_wrong_type_is_named_with_what_to_write)
{
    assert_has(value("TO_TIMESTAMP(\"price\" * 1000)"), "CAST(x AS BIGINT)");
    assert_has(value("UNIX_TIMESTAMP('2026-03-01')"), "CAST(x AS TIMESTAMP)");
    assert_has(value("SQRT('4')"), "CAST(x AS DOUBLE)");
    assert_has(value("CAST(\"big\" AS TIMESTAMP)"), "TO_TIMESTAMP(milliseconds)");
    assert_has(value("e.ROWTIME > \"big\""), "TO_TIMESTAMP(milliseconds)");
    assert_has(value("e.ROWTIME + 1"), "INTERVAL '1' DAY");
    assert_has(value("EXTRACT(CENTURY FROM e.ROWTIME)"), "DOY and EPOCH");
    assert_has(value("SUM(\"no\") OVER (PARTITION BY \"big\")"), "ROWS 9 PRECEDING");
}

TEST(an_error_of_a_row_has_its_place)
{
    assert_has(replayed(INPUT "CREATE STREAM o (n INT NOT NULL);\n"
                              "CREATE PUMP p AS INSERT INTO o SELECT STREAM \"no\" FROM e",
                        RECORD),
               "line 3, column 46: invalid argument: column \"N\" is NOT NULL");
    assert_has(replayed(INPUT "SELECT STREAM VAR_POP(\"price\") OVER (ROWS 1 PRECEDING) FROM e",
                        "{\"price\":1}{\"price\":1e308}"),
               "OVERFLOW: line 2,");
}
