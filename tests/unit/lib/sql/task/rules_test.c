/* Values that depend on the dialect and on the rules, and the warnings of those that differ elsewhere. */
#include <stdio.h>

#include "tests/unit/lib/sql/task/replayed.h"

#define COLUMNS "(s VARCHAR, i INT, d DOUBLE, ts TIMESTAMP(3), a ARRAY<INT>)"
#define RECORD \
    "{\"s\":\"abcdef\",\"i\":7,\"d\":19.987,\"ts\":\"2026-03-01 10:00:05.678\",\"a\":[5,null]}"
#define STANDARD "CREATE TABLE e " COLUMNS "; SELECT"
#define FLINK    "CREATE TABLE e " COLUMNS " WITH ('connector' = 'kinesis'); SELECT"
#define KSQLDB   "CREATE STREAM e " COLUMNS " WITH (VALUE_FORMAT = 'JSON'); SELECT"
#define KINESIS  "CREATE INPUT e " COLUMNS " FROM STREAM 'e' FORMAT JSON; SELECT STREAM"
#define ELEMENTS " FROM e CROSS JOIN UNNEST(a) AS u(x)"

static const char *rows(enum sql_rules rules, const char *sql)
{
    return replayed_with(&(struct plan_given){.rules = rules}, sql, NULL, bytes_of_string(RECORD));
}

static const char *value(enum sql_rules rules, const char *begin, const char *expression)
{
    char sql[1024];
    (void)snprintf(sql, sizeof(sql), "%s %s FROM e", begin, expression);
    return rows(rules, sql);
}

TEST(only_new_standard_sql_has_other_values_than_the_releases)
{
    static const struct {
        const char *expression, *released, *now;
    } cases[] = {
        {"SUBSTR(s, 0, 3), SUBSTRING(s, -2)", "ab,abcdef", "abc,ef"},
        {"LEFT(s, -1) || RIGHT(s, -5) || '.'", "abcdef.", "."},
        {"LPAD(s, 9, ''), SPLIT_INDEX('', ',', 0) IS NULL", "abcdef,false", "NULL,true"},
        {"CAST(i * 1e0 AS STRING), CAST(1e7 AS STRING), CAST(i > 0 AS STRING)", "7,10000000,true",
         "7.0,1.0E7,TRUE"},
        {"(i * 1e0)::TEXT, (i > 0)::TEXT, DATE_PART('dow', ts)", "7,true,0", "7,true,0"},
        {"ROUND(d::NUMERIC, 2)", "20", "19.99"},
        {"ROUND(i) / 2, SIGN(d) / 2", "3.5,0", "3,0.5"},
        {"EXTRACT(DOW FROM ts), EXTRACT(EPOCH FROM ts)", "0,1772359205.678", "1,1772359205"},
        {"EXTRACT(EPOCH FROM (ts - FLOOR(ts TO HOUR)) MINUTE)", "5.678", "5.678"},
        {"CAST(ts AS TIMESTAMP(0))", "2026-03-01 10:00:05.678", "2026-03-01 10:00:05.000"},
        {"EXTRACT(MILLISECOND FROM TO_TIMESTAMP('01.5', 'ss.S'))", "5", "500"},
        {"CAST(ts AS DATE) - INTERVAL '1' DAY", "2026-02-28 00:00:00.000", "2026-02-28"},
        {"CHAR_LENGTH(CAST(CAST(REPEAT(s, 20000) AS STRING) AS VARCHAR))", "65534", "120000"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_string_equal(value(SQL_RULES_1, STANDARD, cases[i].expression), cases[i].released);
        assert_string_equal(value(SQL_RULES_2, KINESIS, cases[i].expression), cases[i].released);
        assert_string_equal(value(SQL_RULES_2, STANDARD, cases[i].expression), cases[i].now);
    }
}

static bool lacks_correction(const char *expression)
{
    char sql[1024];
    (void)snprintf(sql, sizeof(sql), STANDARD " %s FROM e", expression);
    struct plan *plan = plan_new(bytes_of_string(sql), &(struct plan_given){.rules = SQL_RULES_2},
                                 &(struct sql_errors){0});
    assert_non_null(plan);
    bool lacks = plan->lacks_correction;
    plan_free(plan);
    return lacks;
}

TEST(only_a_corrected_call_needs_newer_rules_than_those_of_1_0)
{
    static const struct {
        const char *expression, *released, *now;
    } cases[] = {
        {"JSON_VALUE('{\"ok\":true}', '$.ok') IS TRUE", "false", "true"},
        {"s IS NOT TRUE, s IS FALSE", "true,false", "true,false"},
        {"'false' IS FALSE, 1e0 IS NOT TRUE, a[2] IS TRUE", "false,true,false", "true,false,false"},
        {"DATE_TRUNC('hour', TIMESTAMP '2026-10-25 01:40:00', 'Europe/Berlin')",
         "2026-10-25 00:00:00.000", "2026-10-25 01:00:00.000"},
        {"FLOOR(0.3 / 0.1), TRUNCATE(-0.3 / 0.1), CEIL(i / 100.0 * 100)", "2,-2,8", "3,-3,7"},
        {"100.1 / 100 - 1 >= 0.001, 0.1 / 0.3 = 1.0 / 3", "false,false", "true,true"},
        {"STEP(0.3 / 0.1 BY 1), MOD(0.3 / 0.1, 1) = 0, (0.35 / 0.1)::INT", "2,false,3", "3,true,4"},
        {"0.712345679327 / 1 = 0.712345679327", "true", "true"},
        {"ROUND(1772359205333334 / 1000000.0 - 1772359205, 6)", "0.333334", "0.333334"},
        {"1772359205000001 / 1000000.0 > 1772359205", "true", "true"},
        {"SUM(0.3 / 0.1) >= 3", "false", "true"},
        {"0.3 / 3 >= 0.1, 3 = 0.3 / 0.1", "false,false", "true,true"},
        {"FLOOR(2.9999999999999 / 1), 1.0 / 3 > 0.333333333333, FLOOR(0.3e0 / 0.1)", "2,true,2",
         "2,true,2"},
        {"DATE_TRUNC('day', ts AT TIME ZONE 'Asia/Tokyo') AT TIME ZONE 'Asia/Tokyo'",
         "2026-03-01 09:00:00.000", "2026-02-28 15:00:00.000"},
        {"TO_CHAR(ts, 'DY DD-MON'), TO_CHAR(ts, 'dy HH12am'), TO_CHAR(ts, 'Dy')",
         "Sun 01-Mar,Sun 10AM,Sun", "SUN 01-MAR,sun 10am,Sun"},
        {"DATE_TRUNC('hour', ts, 'Asia/Kolkata')", "2026-03-01 09:30:00.000",
         "2026-03-01 09:30:00.000"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_string_equal(value(SQL_RULES_2, STANDARD, cases[i].expression), cases[i].released);
        assert_string_equal(value(SQL_RULES_3, STANDARD, cases[i].expression), cases[i].now);
        assert_true(lacks_correction(cases[i].expression));
    }
    assert_false(lacks_correction("(i > 0) IS TRUE, DATE_TRUNC('hour', ts, 'UTC')"));
}

#define PRICES "CREATE TABLE e (p DECIMAL(9,2), q DECIMAL(9,2)); SELECT"

TEST(equal_quotients_are_one_key)
{
    const char *thirds = "{\"p\":0.1,\"q\":0.3}{\"p\":1,\"q\":3}";
    assert_string_equal(replayed(PRICES " COUNT(*) FROM e GROUP BY p / q", thirds), "1\n2");
    assert_string_equal(replayed(PRICES " DISTINCT q / p FROM e", thirds), "3");
    assert_string_equal(replayed(PRICES " a.p FROM e a JOIN e b ON a.q / a.p = b.q", thirds),
                        "0.10\n1.00");
    assert_string_equal(value(SQL_RULES_3, KINESIS, "FLOOR(0.3 / 0.1)"), "3");
}

TEST(syntax_of_other_engines_gets_no_other_meaning)
{
    const char *anti = STANDARD " chianti.i FROM e ANTI JOIN e chianti USING (i)";
    assert_string_equal(rows(SQL_RULES_2, anti), "7");
    assert_has(rows(SQL_RULES_3, anti), "this kind of join is not supported");
    assert_string_equal(rows(SQL_RULES_3, STANDARD " semi.i FROM e semi JOIN e b USING (i)"), "7");
    assert_has(value(SQL_RULES_3, STANDARD, "TO_CHAR(ts, 'D')"), "the letter D is not supported");
}

TEST(null_is_neither_the_largest_nor_the_last_value)
{
    const char *top = STANDARD " x" ELEMENTS " QUALIFY ROW_NUMBER() OVER (ORDER BY x DESC) = 1";
    const char *last = STANDARD " LAST_VALUE(x), LAST_VALUE(x) RESPECT NULLS" ELEMENTS;
    assert_string_equal(rows(SQL_RULES_1, top), "5\nNULL");
    assert_string_equal(rows(SQL_RULES_2, top), "5");
    assert_string_equal(rows(SQL_RULES_1, last), "5,5\nNULL,NULL");
    assert_string_equal(rows(SQL_RULES_2, last), "5,5\n5,NULL");
}

TEST(stored_patterns_match_and_fail_as_they_did)
{
    const char *brackets = "s SIMILAR TO '[^0-9]+'";
    const char *deep = "REPEAT(s, 1000) ~ '^(?:[a-f]|xy)*$'";
    const char *slow = "REPEAT(s, 4000) || ' @' ~ '[a-z]+@'";
    assert_string_equal(value(SQL_RULES_1, STANDARD, brackets), "false");
    assert_string_equal(value(SQL_RULES_2, STANDARD, brackets), "true");
    assert_has(value(SQL_RULES_1, STANDARD, deep), "INVALID_ARGUMENT");
    assert_string_equal(value(SQL_RULES_2, STANDARD, deep), "true");
    assert_string_equal(value(SQL_RULES_1, STANDARD, slow), "false");
    assert_has(value(SQL_RULES_2, STANDARD, slow), "limit of 33 million steps");
}

TEST(the_error_names_the_limit_of_stored_applications)
{
    assert_has(
        rows(
            SQL_RULES_1, STANDARD
            " t FROM (SELECT REPEAT(s, 10000) AS t FROM e) "
            "CROSS JOIN UNNEST(SPLIT(t, 'a')) AS u(x) CROSS JOIN UNNEST(SPLIT(LEFT(t, 6000), 'a')) AS v(y)"),
        "limit of 1073 million steps");
}

TEST(stored_applications_take_the_first_of_duplicate_members)
{
    const char *path = "JSON_VALUE('{\"v\":1,\"v\":2}', '$.v')";
    assert_string_equal(value(SQL_RULES_1, STANDARD, path), "1");
    assert_string_equal(value(SQL_RULES_2, STANDARD, path), "2");
}

TEST(bytes_that_are_written_as_csv_are_read_back)
{
    const char *sql =
        "CREATE TABLE e (b BYTES); CREATE TABLE o (b BYTES) WITH ('format' = 'csv'); INSERT INTO o SELECT b FROM e";
    for (enum sql_rules rules = SQL_RULES_1; rules <= SQL_RULES_2; rules++) {
        struct sql_errors errors = {0};
        struct plan *plan =
            plan_new(bytes_of_string(sql), &(struct plan_given){.rules = rules}, &errors);
        struct json out = {0};
        assert_non_null(plan);
        struct batch *row = batch_new(&plan->arena, 1);
        row->columns[0].cells[0].text = bytes_of_string("YWJj");
        record_write(plan->outputs[0].writer, row, 0, 0, &out);
        assert_string_equal(
            replayed_with(NULL, "CREATE TABLE e (b BYTES) WITH ('format' = 'csv'); SELECT b FROM e",
                          NULL, buf_bytes(&out.out)),
            rules == SQL_RULES_1 ? "abc" : "YWJj");
        json_release(&out);
        plan_free(plan);
    }
}

TEST(the_kinesis_dialect_writes_bytes_to_csv_as_they_are)
{
    const char *sql = "CREATE INPUT e (b VARBINARY(9)) FROM STREAM 'e' FORMAT JSON;"
                      "CREATE STREAM o (b VARBINARY(9));"
                      "CREATE PUMP p AS INSERT INTO o SELECT STREAM b FROM e;"
                      "CREATE OUTPUT FROM o TO STREAM 'o' FORMAT CSV";
    struct plan *plan = plan_new(bytes_of_string(sql), &(struct plan_given){.rules = SQL_RULES_2},
                                 &(struct sql_errors){0});
    struct json out = {0};
    assert_non_null(plan);
    struct batch *row = batch_new(&plan->arena, 1);
    row->columns[0].cells[0].text = bytes_of_string("abc");
    record_write(plan->outputs[0].writer, row, 0, 0, &out);
    assert_memory_equal(out.out.data, "abc", 3);
    json_release(&out);
    plan_free(plan);
}

TEST(months_are_only_added_and_subtracted)
{
    assert_string_equal(
        value(SQL_RULES_2, STANDARD, "DATE '2026-01-31' - -INTERVAL '1-1' YEAR TO MONTH"),
        "2027-02-28");
    assert_has(value(SQL_RULES_2, STANDARD, "INTERVAL '1' MONTH / 2"), "can only be added");
    assert_has(value(SQL_RULES_2, STANDARD, "ts + INTERVAL '1.5' MONTH"), "invalid interval");
}

/* `expected` NULL: there is no warning. Else there is one. */
static void assert_warning(const char *sql, const char *expected)
{
    struct sql_errors errors = {0};
    struct plan *plan = plan_new(bytes_of_string(sql), NULL, &errors);
    assert_non_null(plan);
    assert_int_equal(plan->warnings.count, expected != NULL);
    assert_has(plan->warnings.list[0].text, expected ? expected : "");
    plan_free(plan);
}

TEST(a_difference_is_told_once_to_the_files_that_it_concerns)
{
    assert_warning(STANDARD " CAST(d AS INT), CAST(-d AS INT) FROM e", "in Flink it truncates");
    assert_warning(KINESIS " CAST(d AS INT) FROM e", NULL);
    assert_warning(FLINK " CAST(TRUNCATE(d) AS INT), SECOND(ts), EXTRACT(DOW FROM ts) FROM e",
                   NULL);
    assert_warning(FLINK " UPPER(s) FROM e", "beyond ASCII");
    assert_warning(STANDARD " UPPER(s), GREATEST(i, 1), DATE_PART('second', ts) FROM e", NULL);
    assert_warning(KSQLDB " AVG(i) FROM e GROUP BY s", "in ksqlDB it is dropped");
    assert_warning(KSQLDB " AVG(i) FROM e WHERE s IS NOT NULL GROUP BY s", NULL);
    assert_warning(STANDARD " EXTRACT(DOW FROM ts) FROM e", "in PostgreSQL it counts Sunday as 0");
    assert_warning(STANDARD " CAST(d AS NUMERIC) FROM e", "in PostgreSQL it keeps the fraction");
    assert_warning(STANDARD " s::NUMERIC FROM e", "in PostgreSQL it keeps all");
}

TEST(a_local_time_of_a_subquery_converts_back)
{
    const char *sql = STANDARD " DATE_TRUNC('day', l) AT TIME ZONE 'Asia/Tokyo' FROM "
                               "(SELECT ts AT TIME ZONE 'Asia/Tokyo' AS l FROM e) AS v";
    assert_string_equal(rows(SQL_RULES_2, sql), "2026-03-01 09:00:00.000");
    assert_string_equal(rows(SQL_RULES_3, sql), "2026-02-28 15:00:00.000");
}

static void assert_warned_as_local(const char *sql)
{
    assert_warning(sql, "already a local time");
}

TEST(a_local_time_in_another_zone_has_a_warning)
{
    assert_warned_as_local(STANDARD " ts AT TIME ZONE 'Asia/Tokyo' AT TIME ZONE 'UTC' FROM e");
    assert_string_equal(value(SQL_RULES_3, STANDARD,
                              "CONVERT_TZ(ts AT TIME ZONE 'Asia/Tokyo', 'Asia/Tokyo', 'UTC')"),
                        "2026-03-01 10:00:05.678");
    assert_warning(STANDARD " ts AT TIME ZONE 'UTC' AT TIME ZONE 'Asia/Tokyo' FROM e", NULL);
}

TEST(each_name_in_to_char_has_its_own_case)
{
    assert_string_equal(value(SQL_RULES_3, STANDARD, "TO_CHAR(ts, 'Dy DD-MON \"At\" HH12am')"),
                        "Sun 01-MAR At 10am");
    assert_warning(STANDARD " TO_CHAR(ts, 'MonDDYYYY') FROM e", NULL);
    assert_false(lacks_correction("TO_CHAR(ts, 'MMDDYYYY')"));
}

TEST(formats_in_different_cases_are_different_terms)
{
    assert_string_equal(
        value(SQL_RULES_3, STANDARD, "MAX(TO_CHAR(ts, 'MON')), MAX(TO_CHAR(ts, 'Mon'))"),
        "MAR,Mar");
}

#define DAYS "(ts::DATE - DATE '2026-02-01')"

TEST(a_difference_of_dates_counts_days)
{
    assert_string_equal(value(SQL_RULES_2, STANDARD, DAYS "::INT"), "2419200");
    assert_string_equal(value(SQL_RULES_3, STANDARD,
                              DAYS "::INT, " DAYS ", " DAYS " > 27, EXTRACT(DAY FROM " DAYS ")"),
                        "28,28,true,28");
    assert_warning(STANDARD DAYS " FROM e", NULL);
    assert_string_equal(value(0, STANDARD, DAYS ", i < 18000, i * 60"), "28,true,420");
    assert_string_equal(value(SQL_RULES_3, STANDARD, DAYS ", TIMESTAMPDIFF(HOUR, ts, ts)"), "28,0");
}

TEST(a_difference_of_dates_stays_an_interval_for_stored_texts_that_expect_one)
{
    static const char *const uses[] = {
        DAYS "::INT / 86400",
        DAYS "::INT > 604800",
        DAYS "::INT / 60",
        "MAX(" DAYS "::INT) / 60 / 60 / 24",
        DAYS "::INT / (24 * 60 * 60.0)",
        "CAST(" DAYS " DAY AS INT)",
        "EXTRACT(EPOCH FROM " DAYS ")",
        "DATE_PART('epoch', " DAYS " * 2)",
        "EXTRACT(EPOCH FROM " DAYS " * 2)",
        DAYS " > INTERVAL '27' DAY",
        ("ts + " DAYS),
    };
    for (size_t i = 0; i < sizeof(uses) / sizeof(uses[0]); i++) {
        char released[256];
        (void)snprintf(released, sizeof(released), "%s", value(SQL_RULES_2, STANDARD, uses[i]));
        assert_string_equal(value(SQL_RULES_3, STANDARD, uses[i]), released);
    }
    assert_string_equal(
        rows(SQL_RULES_3, STANDARD " n / 86400 FROM (SELECT " DAYS "::INT AS n FROM e) v"), "28");
}

TEST(lag_that_ignores_nulls_finds_the_last_value_before_a_null)
{
    const char *sql = STANDARD " LAG(x, 1, 0) IGNORE NULLS OVER (ROWS 9 PRECEDING)" ELEMENTS;
    const char *record = "{\"a\":[null,1,2,null,3]}";
    const struct plan_given released = {.rules = SQL_RULES_2};
    assert_string_equal(replayed(sql, record), "0\n0\n1\n2\n2");
    assert_string_equal(replayed_with(&released, sql, NULL, bytes_of_string(record)),
                        "0\nNULL\n1\n1\n2");
}

#define KEYED_BY(key)                                                                   \
    "CREATE TABLE e " COLUMNS "; CREATE TABLE o (s STRING, i BIGINT, PRIMARY KEY (" key \
    ") NOT ENFORCED) WITH ('stream' = 'o'); INSERT INTO o SELECT"
#define BEST " s, i FROM e QUALIFY ROW_NUMBER() OVER (PARTITION BY s ORDER BY d DESC) = 1"

static bool has_deletions(const char *sql)
{
    struct plan *plan = plan_new(bytes_of_string(sql), NULL, &(struct sql_errors){0});
    assert_non_null(plan);
    const bool has = plan->streams[plan->outputs[0].stream].deletion != 0;
    plan_free(plan);
    return has;
}

TEST(an_output_whose_key_an_update_changes_has_deletions)
{
    assert_true(has_deletions(KEYED_BY("i") BEST));
    assert_false(has_deletions(KEYED_BY("s") BEST));
    assert_true(has_deletions(KEYED_BY("s") " i::TEXT ||" BEST));
    assert_false(has_deletions(KEYED_BY("s") " '!' ||" BEST));
    assert_true(has_deletions(KEYED_BY("i") " s, MAX(i) FROM e GROUP BY s"));
    assert_false(has_deletions(KEYED_BY("s") " s || '!', MAX(i) FROM e GROUP BY s"));
    assert_false(has_deletions(KEYED_BY("s") " 'all', COUNT(*) FROM e"));
    assert_has(
        rows(
            0,
            "CREATE TABLE e " COLUMNS "; CREATE TABLE m (s STRING, i BIGINT);"
            "CREATE TABLE o (s STRING, i BIGINT, PRIMARY KEY (i) NOT ENFORCED) WITH ('stream' = 'o');"
            "INSERT INTO m SELECT s, MAX(i) FROM e GROUP BY s; INSERT INTO o SELECT * FROM m"),
        "reads updates without deletions");
}

TEST(only_the_words_of_kinesis_analytics_choose_its_dialect)
{
#define INPUT_E "CREATE INPUT e " COLUMNS " FROM STREAM 'e' FORMAT JSON; SELECT"
#define LAST    " SUBSTRING(s, -1) FROM e"
    assert_string_equal(rows(0, STANDARD LAST), "f");
    assert_string_equal(rows(0, STANDARD " STREAM" LAST " LIMIT 9"), "abcdef");
    assert_string_equal(rows(0, INPUT_E LAST), "abcdef");
    assert_string_equal(rows(0, INPUT_E LAST " LIMIT 9"), "abcdef");
    assert_string_equal(rows(0, INPUT_E LAST " EMIT CHANGES"), "f");
    assert_string_equal(rows(SQL_RULES_5, INPUT_E LAST " LIMIT 9"), "f");
    assert_string_equal(replayed_with(&(struct plan_given){.keeps_standard = true}, INPUT_E LAST,
                                      NULL, bytes_of_string(RECORD)),
                        "f");
}

#define USING_I " FROM e JOIN (SELECT i, s FROM e) r WITHIN 1 HOUR USING (i)"

TEST(a_qualified_star_has_the_columns_of_using)
{
    assert_string_equal(rows(SQL_RULES_2, STANDARD " r.*" USING_I), "abcdef");
    assert_string_equal(rows(SQL_RULES_3, STANDARD " r.*" USING_I), "7,abcdef");
    assert_string_equal(rows(SQL_RULES_3, STANDARD " r.i, r.*" USING_I), "7,abcdef");
    assert_warning(
        "CREATE TABLE e " COLUMNS
        "; CREATE TABLE o (s STRING) WITH ('stream' = 'o'); INSERT INTO o SELECT r.*" USING_I,
        NULL);
}

TEST(a_stored_text_that_is_invalid_with_the_columns_of_using_keeps_working)
{
    static const char *const texts[] = {
        STANDARD " r.*" USING_I " UNION ALL SELECT s FROM e",
        STANDARD " r.*, COUNT(*)" USING_I " GROUP BY r.s",
        STANDARD " i FROM (SELECT r.*" USING_I ") v JOIN e WITHIN 1 HOUR ON v.s = e.s",
        "CREATE TABLE e " COLUMNS "; CREATE TABLE o (s STRING); CREATE VIEW v AS SELECT r.*" USING_I
        "; INSERT INTO o SELECT * FROM v; SELECT * FROM o",
        "CREATE TABLE e " COLUMNS "; CREATE TABLE o (s STRING); INSERT INTO o SELECT r.*" USING_I
        " QUALIFY ROW_NUMBER() OVER (PARTITION BY r.s) = 1; SELECT * FROM o",
    };
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        char released[256];
        (void)snprintf(released, sizeof(released), "%s", rows(SQL_RULES_2, texts[i]));
        assert_string_equal(rows(SQL_RULES_3, texts[i]), released);
        assert_null(plan_new(bytes_of_string(texts[i]), NULL, &(struct sql_errors){0}));
    }
    assert_string_equal(
        rows(SQL_RULES_3, STANDARD " r.*, FLOOR(0.3 / 0.1)" USING_I " GROUP BY r.s"), "abcdef,3");
}

TEST(the_columns_of_using_rename_no_other_column)
{
    const char *sql = STANDARD " \"EXPR$1\" FROM (SELECT r.*, 1 + 1, 2 + 2" USING_I ") v";
    assert_string_equal(rows(SQL_RULES_2, sql), "2");
    assert_string_equal(rows(SQL_RULES_3, sql), "2");
    sql = STANDARD " x FROM (SELECT * FROM (SELECT r.*" USING_I ") u) v(x)";
    assert_string_equal(rows(SQL_RULES_3, sql), "abcdef");
    assert_warning(sql, "skip the columns of USING");
    assert_string_equal(rows(SQL_RULES_3, STANDARD " x FROM (SELECT r.*" USING_I ") v(x, y)"), "7");
    assert_string_equal(rows(SQL_RULES_3, STANDARD " *, 5 AS i FROM (SELECT r.*" USING_I ") v"),
                        "abcdef,5");
}

TEST(a_stored_format_may_be_grouped_by_in_another_case)
{
    const char *sql = STANDARD " TO_CHAR(ts, 'MON') FROM e GROUP BY TO_CHAR(ts, 'Mon')";
    assert_string_equal(rows(SQL_RULES_3, sql), "Mar");
    assert_has(rows(0, sql), "GROUP BY");
    assert_string_equal(
        rows(SQL_RULES_3, STANDARD " TO_CHAR(ts, 'Mon') FROM e GROUP BY TO_CHAR(ts, 'MON')"),
        "Mar");
}

#define TIMED \
    "CREATE TABLE e (k STRING, i INT, ms INT, ts AS TO_TIMESTAMP_LTZ(ms, 3), WATERMARK FOR ts AS ts); SELECT"
#define AT(ms, k, i) "{\"ms\":" #ms ",\"k\":\"" #k "\",\"i\":" #i "}"
#define TIES         AT(999, a, 1) AT(999, b, 2) AT(999, a, 4) AT(5000, a, 8) AT(5000, a, 16)

TEST(a_range_includes_later_rows_of_the_same_time)
{
    const char *sums =
        TIMED " SUM(i) OVER (ORDER BY ts), SUM(i) OVER (PARTITION BY k || '.' ORDER BY ts"
              " RANGE INTERVAL '1' SECOND PRECEDING) FROM e";
    assert_string_equal(replayed(sums, TIES), "7,5\n7,2\n7,5\n31,24\n31,24");
    assert_string_equal(replayed_with(&(struct plan_given){.rules = SQL_RULES_2}, sums, NULL,
                                      bytes_of_string(TIES)),
                        "1,1\n3,2\n7,5\n15,8\n31,24");
    assert_warning(sums, NULL);
    assert_string_equal(
        replayed(
            TIMED
            " ROW_NUMBER() OVER w, COUNT(1) OVER w, LAG(i) OVER w, LISTAGG(k, '') OVER w,"
            " SUM(i) OVER (ORDER BY ts ROWS 1 PRECEDING) FROM e WHERE i < 8 WINDOW w AS (ORDER BY ts)",
            TIES),
        "1,3,NULL,aba,1\n2,3,1,aba,3\n3,3,2,aba,6");
}

#define SECONDS "TUMBLE(ts, INTERVAL '1' SECOND)"

TEST(rows_that_wait_for_their_peers_stay_in_order_with_windows)
{
    assert_string_equal(
        replayed(
            TIMED
            " SUM(n) OVER (ORDER BY ROWTIME) FROM (SELECT SUM(i) AS n FROM e GROUP BY k, " SECONDS
            ")",
            TIES),
        "7\n7\n31");
    assert_string_equal(
        replayed(
            TIMED
            " SUM(n) FROM (SELECT ts, COUNT(*) OVER (ORDER BY ts) AS n FROM e) GROUP BY " SECONDS,
            TIES),
        "9\n10");
    assert_string_equal(replayed(TIMED " -SUM(i) FROM e GROUP BY " SECONDS
                                       " UNION ALL SELECT SUM(i) OVER (ORDER BY ts) FROM e",
                                 TIES),
                        "7\n7\n7\n-7\n31\n31\n-24");
}

#define TOKYO " AT TIME ZONE 'Asia/Tokyo'"

TEST(a_time_that_may_be_local_has_a_warning)
{
    assert_warned_as_local(STANDARD " COALESCE(ts" TOKYO ", ts)" TOKYO " FROM e");
    assert_string_equal(value(SQL_RULES_3, STANDARD,
                              "COALESCE(CASE WHEN i > 0 THEN ts" TOKYO " END, ts" TOKYO ")" TOKYO),
                        "2026-03-01 10:00:05.678");
    assert_string_equal(
        value(SQL_RULES_3, STANDARD, "(ts" TOKYO " - INTERVAL '9' HOUR) AT TIME ZONE '+01:00'"),
        "2026-03-01 11:00:05.678");
    assert_warning(STANDARD " CONVERT_TZ(ts, '+01:00', '+00:00')" TOKYO " FROM e", NULL);
    assert_warned_as_local(
        STANDARD " l AT TIME ZONE z FROM (SELECT s || 'x' AS z, ts AT TIME ZONE s AS l FROM e) v");
    assert_warned_as_local(STANDARD " l" TOKYO " FROM (SELECT ts" TOKYO
                                    " AS l FROM e UNION ALL SELECT ts FROM e) v");
    assert_warned_as_local("CREATE TABLE e " COLUMNS
                           "; CREATE TABLE m (l TIMESTAMP(3)); INSERT INTO m SELECT ts" TOKYO
                           " FROM e; INSERT INTO m SELECT ts FROM e; SELECT l" TOKYO " FROM m");
    assert_warning(STANDARD " (CASE WHEN ts" TOKYO " > ts THEN ts END)" TOKYO " FROM e", NULL);
    assert_warning(STANDARD " DATE_TRUNC('day', ts, 'Asia/Tokyo')" TOKYO " FROM e", NULL);
}

TEST(an_interval_has_no_years_or_months)
{
    const char *parts = "EXTRACT(YEAR FROM ts - ts), EXTRACT(MONTH FROM ts - ts)";
    assert_string_equal(value(SQL_RULES_2, STANDARD, parts), "1970,1");
    assert_string_equal(value(SQL_RULES_3, STANDARD, parts), "0,0");
    assert_warning(STANDARD " EXTRACT(YEAR FROM ts - ts) FROM e", "no years or months");
}

TEST(the_date_of_a_text_is_the_day_as_written)
{
    const char *dates = "CAST('2026-03-01T23:30:00-05:00' AS DATE), "
                        "TRY_CAST('2026-03-01T00:30:00+02:00' AS DATE), TRY_CAST(s AS DATE)";
    assert_string_equal(value(SQL_RULES_2, STANDARD, dates), "2026-03-02,2026-02-28,NULL");
    assert_string_equal(value(SQL_RULES_3, STANDARD, dates), "2026-03-01,2026-03-01,NULL");
    assert_false(lacks_correction("'2026-03-01'::DATE"));
    assert_warning(STANDARD " CAST(s AS DATE) FROM e", NULL);
}

#define IN_TOKYO "CREATE FUNCTION f(t TIMESTAMP) RETURNS TIMESTAMP RETURN t" TOKYO ";"

TEST(a_local_time_is_followed_through_text_and_functions)
{
    const char *text = STANDARD " CAST(l AS TIMESTAMP)" TOKYO " FROM (SELECT CAST(ts" TOKYO
                                " AS STRING) AS l FROM e) v";
    assert_string_equal(rows(SQL_RULES_3, text), "2026-03-01 10:00:05.678");
    assert_string_equal(value(SQL_RULES_3, IN_TOKYO STANDARD, "f(ts" TOKYO ")"),
                        "2026-03-01 10:00:05.678");
}

#define ZONED "CREATE TABLE e (ts TIMESTAMP(3), z STRING, own AS ts AT TIME ZONE z);"
#define IN_ZONE \
    "CREATE FUNCTION f(t TIMESTAMP, n VARCHAR(40)) RETURNS TIMESTAMP RETURN t AT TIME ZONE n"

TEST(a_local_time_converts_back_wherever_its_zone_is_known)
{
    static const char *const texts[] = {
        IN_TOKYO ZONED "SELECT f(ts)" TOKYO " FROM e",
        IN_TOKYO "CREATE FUNCTION g(t TIMESTAMP) RETURNS TIMESTAMP RETURN f(t);" ZONED
                 "SELECT g(ts)" TOKYO " FROM e",
        IN_TOKYO ZONED "SELECT f(f(ts)) FROM e",
        IN_ZONE ";" ZONED "SELECT f(ts, z) AT TIME ZONE z FROM e",
        IN_ZONE " AT TIME ZONE n;" ZONED "SELECT f(ts, z) FROM e",
        ZONED "CREATE TABLE m (l TIMESTAMP(3)); INSERT INTO m SELECT ts" TOKYO
              " FROM e; SELECT l" TOKYO " FROM m",
        ZONED
        "SELECT l AT TIME ZONE y FROM (SELECT * FROM (SELECT ts AT TIME ZONE z AS l, z AS y FROM e) v) w",
        ZONED "SELECT own AT TIME ZONE z FROM e",
        ZONED "SELECT COALESCE(ts AT TIME ZONE z, ts AT TIME ZONE z) AT TIME ZONE z FROM e",
        ZONED "SELECT NULLIF(ts" TOKYO ", ts)" TOKYO " FROM e",
        ZONED "SELECT LAST_VALUE(ts" TOKYO ")" TOKYO " FROM e GROUP BY z",
    };
    const struct bytes record =
        bytes_of_string("{\"ts\":\"2026-03-01 01:00:00\",\"z\":\"Asia/Tokyo\"}");
    const struct plan_given released = {.rules = SQL_RULES_2}, now = {.rules = SQL_RULES_3};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        assert_string_equal(replayed_with(&released, texts[i], NULL, record),
                            "2026-03-01 19:00:00.000");
        assert_string_equal(replayed_with(&now, texts[i], NULL, record), "2026-03-01 01:00:00.000");
    }
}

TEST(an_unread_column_of_a_table_fails_no_row_in_any_order_of_fields)
{
    assert_string_equal(
        replayed("CREATE TABLE e (id INT PRIMARY KEY NOT ENFORCED, a INT); SELECT id FROM e",
                 "{\"id\":1,\"a\":\"x\"}{\"id\":2,\"a\":[1]}{\"a\":\"x\",\"id\":3}"),
        "1\n2\n3");
}

TEST(a_time_whose_offset_the_text_has_removed_counts_as_utc)
{
    assert_string_equal(value(SQL_RULES_3, STANDARD, "(ts" TOKYO " - INTERVAL '9' HOUR)" TOKYO),
                        "2026-03-01 19:00:05.678");
    assert_string_equal(value(SQL_RULES_3, STANDARD, "(ts" TOKYO " + INTERVAL '9' HOUR)" TOKYO),
                        "2026-03-01 19:00:05.678");
}

TEST(any_conversion_to_utc_by_arithmetic_keeps_its_result)
{
    static const char *const texts[] = {
        "TIMESTAMPADD(HOUR, -9, ts" TOKYO ")" TOKYO,
        "(ts" TOKYO " - 9 * INTERVAL '1' HOUR)" TOKYO,
        "(ts" TOKYO " - INTERVAL '8' HOUR - INTERVAL '60' MINUTE)" TOKYO,
        "TIMESTAMPADD(MINUTE, TIMESTAMPDIFF(MINUTE, ts" TOKYO ", ts), ts" TOKYO ")" TOKYO,
    };
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        assert_string_equal(value(SQL_RULES_2, STANDARD, texts[i]), "2026-03-01 19:00:05.678");
        assert_string_equal(value(SQL_RULES_3, STANDARD, texts[i]), "2026-03-01 19:00:05.678");
    }
    assert_string_equal(value(SQL_RULES_3, STANDARD, "TIMESTAMPADD(HOUR, -2, ts" TOKYO ")" TOKYO),
                        "2026-03-01 08:00:05.678");
    assert_string_equal(
        value(SQL_RULES_3, STANDARD, "TIMESTAMPADD(DAY, EXTRACT(DAY FROM ts), ts" TOKYO ")" TOKYO),
        "2026-03-02 10:00:05.678");
}
