/* One table of values and one of paths, through the readers of SQL, deliveries, the console's filter
 * and the commands. */
#include <stdlib.h>
#include <time.h>

#include "base/cleanup.h"
#include "base/date.h"
#include "lib/delivery/spec/path.h"
#include "lib/record/cells.h"
#include "lib/record/condition.h"
#include "lib/record/infer.h"
#include "lib/record/moment.h"
#include "lib/record/path.h"
#include "tests/support/in_sql.h"
#include "tests/support/test.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define TEXT(...)    ((const char *)arena_format(arena, __VA_ARGS__).data)
#define TEN          "2026-02-01 10:00:00.000"
#define REJECTED     "rejected"

static const struct value {
    const char *type, *json, *meaning;
    const char *in_sql; /* where docs/reference/sql-records.md names a difference */
} values[] = {
    {"timestamp", "\"2026-02-01T10:00:00Z\"", TEN, NULL},
    {"timestamp", "\"2026-2-1 10:00\"", TEN, NULL},
    {"timestamp", "\"2026\\/02\\/01 10:00:00,000\"", TEN, NULL},
    {"timestamp", "\"20260201T100000Z\"", TEN, NULL},
    {"timestamp", "\"2026-02-01T11:00:00+01:00[Europe/Berlin]\"", TEN, NULL},
    {"timestamp", "\"2026-02-01 05:00:00 -05\"", TEN, NULL},
    {"timestamp", "\"2026-02-01 11:00:00 +0100 CET m=+0.01\"", TEN, NULL},
    {"timestamp", "\"Sun, 01 Feb 2026 10:00:00 GMT\"", TEN, NULL},
    {"timestamp", "\"01/Feb/2026:10:00:00 +0000\"", TEN, NULL},
    {"timestamp", "\"Sun Feb 1 10:00:00 2026\"", TEN, NULL},
    {"timestamp", "\"Feb 1, 2026 10:00 AM\"", TEN, NULL},
    {"timestamp", "\"/Date(1769940000000)/\"", TEN, NULL},
    {"timestamp", "\"2026-02-01T09:59:60Z\"", TEN, NULL},
    {"timestamp", "\"1769940000\"", TEN, NULL},
    {"timestamp", "1769940000.0", TEN, NULL},
    {"timestamp", "1769940000000", TEN, NULL},
    {"timestamp", "1769940000000000", TEN, NULL},
    {"timestamp", "1769940000000000000", TEN, NULL},
    {"timestamp", "20260201100000", TEN, NULL},
    {"timestamp", "946684800", "2000-01-01 00:00:00.000", NULL},
    {"timestamp", "\"01/02/2026\"", REJECTED, NULL},
    {"timestamp", "\"2026-02-01 10:00:00 CST\"", REJECTED, NULL},
    {"timestamp", "\"2026-02-30\"", REJECTED, NULL},
    {"timestamp", "\"2026-02-01 10:00.5\"", REJECTED, NULL},
    {"timestamp", "20260201", REJECTED, NULL},
    {"timestamp", "true", REJECTED, NULL},
    {"date", "\"2026-02-01\"", "2026-02-01", NULL},
    {"date", "\"1 Feb 2026\"", "2026-02-01", NULL},
    {"date", "\"2026-02-01T00:00:00+01:00\"", "2026-02-01", NULL},
    {"date", "20260201", "2026-02-01", NULL},
    {"date", "\"2026-02-01T10:00:00Z\"", REJECTED, "2026-02-01"},
    {"boolean", "true", "true", NULL},
    {"boolean", "1", "true", NULL},
    {"boolean", "\"TRUE\"", "true", NULL},
    {"boolean", "\"yes\"", "true", NULL},
    {"boolean", "0", "false", NULL},
    {"boolean", "\"f\"", "false", NULL},
    {"boolean", "2", REJECTED, NULL},
    {"boolean", "1.0", REJECTED, NULL},
    {"boolean", "\"maybe\"", REJECTED, NULL},
    {"int", "12", "12", NULL},
    {"int", "12.0", "12", NULL},
    {"int", "1.2e1", "12", NULL},
    {"int", "\" 012\"", "12", NULL},
    {"int", "\"+12\"", "12", NULL},
    {"int", "12.5", REJECTED, NULL},
    {"int", "2147483648", REJECTED, NULL},
    {"int", "true", REJECTED, NULL},
    {"int", "NaN", REJECTED, NULL},
    {"int", "\"1,2\"", REJECTED, NULL},
    {"int", "null", "NULL", NULL},
    {"int", "\"\"", "NULL", NULL},
    {"bigint", "-9223372036854775808", "-9223372036854775808", NULL},
    {"double", "15e-1", "1.5", NULL},
    {"double", "\"1.50\"", "1.5", NULL},
    {"double", "1e999", REJECTED, NULL},
    {"double", "NaN", "nan", REJECTED},
    {"double", "-Infinity", "-inf", REJECTED},
    {"decimal(5,2)", "19.9", "19.90", NULL},
    {"decimal(5,2)", "1.99e1", "19.90", NULL},
    {"decimal(5,2)", "1000", REJECTED, NULL},
    {"decimal(5,2)", "19.995", REJECTED, "20.00"},
    {"string", "\"\\u0041\"", "A", NULL},
    {"string", "1.50", "1.50", NULL},
    {"string", "\"\\ud800\"", REJECTED, NULL},
    {"binary", "\"X'41'\"", "A", "A"},
    {"binary", "\"X'4g'\"", "X'4g'", REJECTED},
    {"binary", "\"QQ==\"", "QQ==", "A"},
};

/* What no column reads fails no record. */
static const char *record_of(struct arena *arena, const char *json)
{
    return TEXT("{\"other\":[NaN,\"\xff\"],\"v\":%s,\"list\":[%s]}", json, json);
}

static const char *cell_meaning(struct arena *arena, const struct column *column,
                                const struct cell *cell)
{
    char text[NUMERAL_TEXT_BYTES];
    enum column_type type = column->type;
    if (!cell->is_set) {
        return "NULL";
    }
    if (type == COLUMN_TIMESTAMP) {
        (void)date_write(text, sizeof(text), "%Y-%m-%d %H:%M:%S.%L", (uint64_t)cell->number / 1000);
    } else if (type == COLUMN_DATE) {
        (void)date_write(text, sizeof(text), "%Y-%m-%d", (uint64_t)cell->number * DAY_S * 1000);
    } else {
        (void)numeral_write(type == COLUMN_DECIMAL ? cell->decimal : cell->number, column->scale,
                            text);
    }
    return type == COLUMN_STRING || type == COLUMN_BINARY
               ? (const char *)arena_copy(arena, cell->text).data
           : type == COLUMN_DOUBLE  ? TEXT("%g", cell->real)
           : type == COLUMN_BOOLEAN ? (cell->number ? "true" : "false")
                                    : TEXT("%s", text);
}

static void assert_means(const struct value *v, const char *got, const char *meaning)
{
    if (strcmp(got, meaning) != 0) {
        fail_msg("%s as %s is %s, not %s", v->json, v->type, got, meaning);
    }
}

TEST(deliveries_read_the_values)
{
    AUTO(arena_release) struct arena memory = {0};
    struct arena *arena = &memory;
    for (const struct value *v = values; v < values + COUNT(values); v++) {
        AUTO(columns_release) struct columns columns = {0};
        AUTO(row_reader_release) struct row_reader reader = {.columns = &columns};
        struct bytes record = bytes_of_string(record_of(arena, v->json));
        struct row row;
        assert_int_equal(columns_parse(TEXT("v %s", v->type), &columns, NULL), STATUS_OK);
        bool is_read = row_read(&reader, &record, &row, NULL) == STATUS_OK;
        assert_means(v, is_read ? cell_meaning(arena, columns.column, row.cells) : REJECTED,
                     v->meaning);
    }
}

TEST(sql_reads_the_values_in_columns_and_in_arrays)
{
    AUTO(arena_release) struct arena memory = {0};
    struct arena *arena = &memory;
    for (const struct value *v = values; v < values + COUNT(values); v++) {
        for (int is_nested = 0; is_nested < 2; is_nested++) {
            const char *got = in_sql(TEXT("CREATE TABLE e (v %s, list ARRAY<%s>); SELECT %s FROM e",
                                          v->type, v->type, is_nested ? "list[1]" : "v"),
                                     record_of(arena, v->json));
            bool is_error = strstr(got, "COERCION") || strstr(got, "MALFORMED_RECORD");
            assert_means(v, is_error ? REJECTED : got, v->in_sql ? v->in_sql : v->meaning);
        }
    }
}

static bool holds(struct arena *arena, const char *path, const char *op, const char *value,
                  const char *record)
{
    struct json_condition condition;
    assert_int_equal(json_condition_parse(bytes_of_string(path), op, bytes_of_string(value), arena,
                                          &condition, NULL),
                     STATUS_OK);
    return json_condition_holds(&condition, bytes_of_string(record), arena);
}

/* It has no types, so a date is a time to it. */
TEST(the_console_compares_the_values)
{
    AUTO(arena_release) struct arena arena = {0};
    for (const struct value *v = values; v < values + COUNT(values); v++) {
        const char *record = record_of(&arena, v->json);
        if (!v->in_sql && !strstr(REJECTED " NULL", v->meaning) && strcmp(v->type, "date") != 0) {
            bool is_equal = holds(&arena, "v", "<=", v->meaning, record) &&
                            holds(&arena, "list", ">=", v->meaning, record);
            assert_means(v, is_equal ? v->meaning : "another value", v->meaning);
            assert_false(holds(&arena, "v", "<", v->meaning, record));
        }
    }
}

TEST(the_commands_read_the_times)
{
    AUTO(arena_release) struct arena arena = {0};
    assert_int_equal(setenv("TZ", "UTC", 1), 0); /* NOLINT(concurrency-mt-unsafe) */
    tzset();
    for (const struct value *v = values; strcmp(v->type, "timestamp") == 0; v++) {
        char got[DATE_ISO_BYTES] = REJECTED;
        struct bytes text;
        uint64_t ms;
        assert_int_equal(path_text(bytes_of_string("v"),
                                   bytes_of_string(record_of(&arena, v->json)), &arena, &text),
                         STATUS_OK);
        if (moment_read((const char *)arena_copy(&arena, text).data, 0, &ms, NULL) == STATUS_OK) {
            (void)date_write(got, sizeof(got), "%Y-%m-%d %H:%M:%S.%L", ms);
        }
        assert_means(v, got, v->meaning);
    }
}

TEST(a_path_finds_the_same_value_everywhere)
{
    static const char record[] = "{\"a\":{\"b\":1,\"x y\":2,\"u-v\":3},\"l\":[{\"k\":4},[5,6]]}";
    static const char *const paths[][2] = {
        {"$.a.b", "1"},       {".a.b", "1"},         {"a.b", "1"},     {"$.a[\"x y\"]", "2"},
        {"$.a.\"x y\"", "2"}, {".a.[\"x y\"]", "2"}, {"$.a.u-v", "3"}, {"l[0].k", "4"},
        {".l[1][0]", "5"},    {"$.l[-1][-1]", "6"}};
    AUTO(arena_release) struct arena memory = {0};
    struct arena *arena = &memory;
    for (size_t i = 0; i < COUNT(paths); i++) {
        const char *path = paths[i][0], *value = paths[i][1];
        struct bytes found;
        assert_string_equal(
            in_sql(
                TEXT(
                    "CREATE INPUT e (v INT MAPPING '%s', j JSON MAPPING '$') FROM STREAM 'e' FORMAT JSON; SELECT v, JSON_VALUE(j, '%s') FROM e",
                    path, path),
                record),
            TEXT("%s,%s", value, value));
        assert_true(holds(arena, path, "=", value, record));
        assert_true(path_is_valid(bytes_of_string(path)));
        assert_int_equal(path_check(path, NULL) == STATUS_OK, *path == '$' || *path == '.');
        assert_int_equal(path_find(path, bytes_of_string(record), arena, &found), STATUS_OK);
        assert_true(bytes_equal(found, bytes_of_string(value)));
    }
}

TEST(of_duplicate_members_the_last_counts_everywhere)
{
    static const char *const records[][2] = {
        {"{\"r\":{\"v\":1,\"v\":2}}", "2"},       {"{\"r\":{\"v\":1,\"w\":0,\"\\u0076\":2}}", "2"},
        {"{\"r\":{\"v\":\"x\",\"v\":2}}", "2"},   {"{\"r\":7,\"r\":{\"v\":2}}", "2"},
        {"{\"r\":{\"v\":1,\"v\":null}}", "NULL"}, {"{\"r\":{\"v\":1},\"r\":{\"w\":2}}", "NULL"}};
    static const char *const queries[] = {
        "CREATE TABLE e (r ROW<v INT>); SELECT r.v FROM e",
        "CREATE TABLE e (R ROW<V INT>); SELECT ARRAY[R][1].V FROM e",
        "CREATE TABLE e (r MAP<STRING, INT>); SELECT r['v'] FROM e",
        "CREATE TABLE e (r JSON); SELECT r.V FROM e",
        "CREATE INPUT e (v INT MAPPING '$.r.v') FROM STREAM 'e' FORMAT JSON; SELECT v FROM e",
        "CREATE INPUT e (j JSON MAPPING '$') FROM STREAM 'e' FORMAT JSON; SELECT JSON_VALUE(j, '$.r.v') FROM e"};
    AUTO(arena_release) struct arena memory = {0};
    AUTO(columns_release) struct columns columns = {0};
    AUTO(row_reader_release) struct row_reader reader = {.columns = &columns};
    struct arena *arena = &memory;
    assert_int_equal(columns_parse("r struct<v:int>", &columns, NULL), STATUS_OK);
    for (size_t i = 0; i < COUNT(records); i++) {
        const char *record = records[i][0], *value = records[i][1];
        struct bytes text = bytes_of_string(record), key;
        struct row row;
        for (size_t k = 0; k < COUNT(queries); k++) {
            assert_string_equal(in_sql(queries[k], record), value);
            assert_string_equal(in_sql(queries[k], TEXT("{\"r\":{\"v\":5}}%s{}", record)),
                                TEXT("5\n%s\nNULL", value));
        }
        assert_false(holds(arena, "r.v", "=", "1", record));
        assert_int_equal(holds(arena, "r.v", "=", "2", record), *value == '2');
        bool has_key = path_text(bytes_of_string("r.v"), text, arena, &key) == STATUS_OK;
        assert_string_equal(has_key ? (const char *)arena_copy(arena, key).data : "NULL", value);
        assert_int_equal(row_read(&reader, &text, &row, NULL), STATUS_OK);
        assert_string_equal(cell_meaning(arena, columns.column->children, row.cells->first), value);
    }
}

TEST(a_broken_line_hides_no_other_and_names_have_no_case)
{
    static const char record[] = "{\"\xc3\x84\":1}\n{\"v\":\"cut\n{\"\xc3\xa4\":3}";
    AUTO(arena_release) struct arena arena = {0};
    assert_true(holds(&arena, "\xc3\xa4", "=", "3", record));
    assert_non_null(strstr(in_sql("CREATE TABLE e (`\xc3\xa4` INT); SELECT * FROM e", record),
                           "1\n3\nMALFORMED_RECORD"));
}

TEST(sql_and_deliveries_propose_the_same_kinds_of_column)
{
    static const char record[] =
        "{\"t\":\"20260201T100000Z\",\"x\":NaN,\"l\":[{\"d\":\"2026-02-01\",\"n\":1}]}{\"t\":\"\"}";
    AUTO(buf_release) struct buf text = {0};
    AUTO(arena_release) struct arena memory = {0};
    struct arena *arena = &memory;
    struct infer *infer = infer_new();
    assert_int_equal(infer_add(infer, bytes_of_string(record)), STATUS_OK);
    assert_int_equal(infer_write(infer, &text), STATUS_OK);
    infer_free(infer);
    assert_string_equal(TEXT("%.*s", (int)text.size, (const char *)text.data),
                        "t timestamp, x double, l array<struct<d:date,n:double>>");
    const char *input = discovered(record, arena);
    assert_non_null(strstr(input, "\"x\" DOUBLE"));
    assert_non_null(strstr(input, "ARRAY<ROW<\"d\" DATE, \"n\" NUMBER>>"));
    assert_string_equal(in_sql(TEXT("%s SELECT \"t\", \"l\"[1].n + 1 FROM e", input),
                               "{\"t\":\"20260201T100000Z\",\"l\":[{\"n\":1}]}"),
                        TEN ",2");
}
