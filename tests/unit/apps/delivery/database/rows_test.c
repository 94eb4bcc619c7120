/* What PostgreSQL reads in a COPY. */
#include "apps/delivery/database/rows.h"

#include "apps/delivery/database/changes.h"
#include "base/cleanup.h"
#include "tests/support/test.h"

static void assert_buf(const struct buf *buf, const char *expected)
{
    if (!bytes_equal(buf_bytes(buf), bytes_of_string(expected))) {
        fail_msg("%.*s", (int)buf->size, (const char *)buf->data);
    }
}

static void make(const char *columns_text, const char *const *records, struct rows *rows,
                 struct receipt *receipt)
{
    AUTO(bundle_release) struct bundle bundle = {0};
    AUTO(columns_release) struct columns columns = {0};
    struct group *group = bundle_group(&bundle, NULL, NULL, 0, 0);
    const struct item item = {0};
    for (; *records != NULL; records++) {
        assert_int_equal(
            bundle_add(&bundle, group, bytes_of_string(*records), (struct bytes){0}, &item),
            STATUS_OK);
    }
    if (columns_text != NULL) {
        assert_int_equal(columns_parse(columns_text, &columns, NULL), STATUS_OK);
    }
    const struct parcel parcel = {.columns = &columns, .group = group};
    assert_int_equal(rows_make(&parcel, rows, receipt), STATUS_OK);
}

TEST(cells_are_written_as_copy_reads_them)
{
    AUTO(rows_release) struct rows rows = {0};
    AUTO(receipt_release) struct receipt receipt = {0};
    static const char *const records[] = {
        "{\"b\": true, \"n\": -5, \"d\": 1.5, \"s\": \"a\\tb\\\\\\n\", \"t\": \"1969-12-31T23:59:59.5Z\", "
        "\"day\": \"2026-02-01\"}",
        "{}", "{\"n\": \"x\"}", NULL};
    make("b boolean, n bigint, d double, s string, t timestamp, day date", records, &rows,
         &receipt);
    assert_buf(&rows.text, "t\t-5\t1.5\ta\\tb\\\\\\n\t1969-12-31 23:59:59.500+00\t2026-02-01\n"
                           "\\N\t\\N\t\\N\t\\N\t\\N\t\\N\n");
    assert_int_equal(rows.count, 2);
    assert_int_equal(receipt.refused, 1);
    assert_int_equal(rows_text(&rows, 1, 1).size, 18);
}

TEST(amounts_and_times_keep_the_digits_of_their_records)
{
    AUTO(rows_release) struct rows rows = {0};
    AUTO(receipt_release) struct receipt receipt = {0};
    static const char *const records[] = {
        "{\"d\": 19.99, \"f\": 0.1, \"m\": 4.35, \"t\": \"2026-02-01T10:00:00.123456Z\"}",
        "{\"d\": 12345678901234567890.123456789, \"f\": \" 100.00\", \"m\": \"-0.50\", \"t\": -0.000001}",
        "{\"d\": NaN, \"f\": -Infinity}", " \n", NULL};
    make("d double, f float, m decimal(10,2), t timestamp", records, &rows, &receipt);
    assert_buf(&rows.text,
               "19.99\t0.1\t4.35\t2026-02-01 10:00:00.123456+00\n"
               "12345678901234567890.123456789\t100.00\t-0.50\t1969-12-31 23:59:59.999999+00\n"
               "NaN\t-Infinity\t\\N\t\\N\n");
    assert_int_equal(receipt.refused, 0);
}

TEST(values_are_written_as_the_tables_columns_take_them)
{
    static const struct rows_column table[] = {
        {.is_integer = true}, {.is_array = true}, {.is_array = true}, {0}, {0}};
    AUTO(rows_release) struct rows rows = {.table = table};
    AUTO(receipt_release) struct receipt receipt = {0};
    static const char *const records[] = {
        "{\"d\": 5.0, \"s\": [\"a\\\"\", null, \"NULL\", 1], \"a\": [[0], [null]], \"j\": [1, 2], "
        "\"o\": {\"A\": 1, \"b\": 2}}",
        "{\"d\": 5.5, \"s\": \"[1]\", \"a\": [], \"j\": 3}", NULL};
    make("d double, s string, a array<array<boolean>>, j array<int>, o struct<a:int>", records,
         &rows, &receipt);
    assert_buf(&rows.text, "5\t{\"a\\\\\"\",NULL,\"NULL\",\"1\"}\t{{\"f\"},{NULL}}\t[1, 2]\t"
                           "{\"A\": 1, \"b\": 2}\n"
                           "5.5\t[1]\t{}\t[3]\t\\N\n");
}

TEST(a_default_replaces_a_missing_member_and_not_a_null)
{
    static const struct rows_column table[] = {{.has_default = true}, {0}, {.has_default = true}};
    AUTO(rows_release) struct rows rows = {.table = table};
    AUTO(receipt_release) struct receipt receipt = {0};
    static const char *const records[] = {"{}", "{\"a\": null, \"c\": 1}", "{\"a\": 2}", NULL};
    make("a int, b int, c string", records, &rows, &receipt);
    assert_int_equal(rows.gap_count, 3);
    const struct bytes values[] = {bytes_of_string("100"), {0}, bytes_of_string("x\ty")};
    assert_int_equal(rows_fill_gaps(&rows, values), STATUS_OK);
    assert_buf(&rows.text, "100\t\\N\t\\N\n\\N\t\\N\t1\n2\t\\N\tx\\ty\n");
    assert_true(bytes_equal(rows_text(&rows, 1, 1), bytes_of_string("\\N\t\\N\t1\n")));
}

TEST(a_columns_name_keeps_its_case_in_quotes)
{
    AUTO(columns_release) struct columns columns = {0};
    AUTO(buf_release) struct buf names = {0};
    assert_int_equal(columns_parse("Id int, \"createdAt\" date, `Full Name` string, \"a\"\"b\" int",
                                   &columns, NULL),
                     STATUS_OK);
    assert_int_equal(rows_columns(&columns, &names), STATUS_OK);
    assert_buf(&names, "(\"id\",\"createdAt\",\"Full Name\",\"a\"\"b\")");
}

TEST(a_record_without_columns_is_one_value)
{
    AUTO(rows_release) struct rows rows = {0};
    AUTO(receipt_release) struct receipt receipt = {0};
    static const char *const records[] = {"\\.", "a\nb", NULL};
    make(NULL, records, &rows, &receipt);
    assert_buf(&rows.text, "\\\\.\na\\nb\n");
}

TEST(a_tables_name_is_quoted_as_the_database_would_read_it)
{
    AUTO(buf_release) struct buf name = {0};
    assert_int_equal(rows_table("Sales.\"Big Orders\"", &name), STATUS_OK);
    assert_buf(&name, "\"sales\".\"Big Orders\"");
    name.size = 0;
    assert_int_equal(rows_table("a\"; DROP TABLE b", &name), STATUS_OK);
    assert_buf(&name, "\"a\"\"; drop table b\"");
}

TEST(the_database_does_not_guess_at_a_string)
{
    static const struct rows_column table[] = {{.is_json = true},
                                               {.is_time = true, .drops_zone = true}};
    AUTO(rows_release) struct rows rows = {.table = table};
    AUTO(receipt_release) struct receipt receipt = {0};
    static const char *const records[] = {"{\"j\": \"123\", \"t\": \"2026-02-01T01:00:00+02:00\"}",
                                          "{\"j\": \"{\\\"a\\\": 1} \", \"t\": \"infinity\"}",
                                          "{\"j\": \"[1] failed\", \"t\": \"2026-02-01 10:00\"}",
                                          "{\"j\": \"\"}",
                                          "{\"j\": 5}",
                                          "{\"t\": \"01/02/2026\"}",
                                          NULL};
    make("j string, t string", records, &rows, &receipt);
    assert_buf(&rows.text, "\"123\"\t2026-01-31 23:00:00.000+00\n{\"a\": 1} \tinfinity\n"
                           "\"[1] failed\"\t2026-02-01 10:00\n\"\"\t\\N\n5\t\\N\n");
    assert_int_equal(receipt.refused, 1);
}

TEST(the_database_does_not_guess_at_the_strings_of_a_list)
{
    static const struct rows_column table[] = {
        {.is_array = true, .is_json = true},
        {.is_array = true, .is_time = true, .drops_zone = true}};
    static const char *const columns[] = {"j string, t string", "j array<string>, t array<string>"};
    static const char *const records[] = {
        "{\"j\": [\"1\", 2], \"t\": [null, \"2026-02-01T01:00:00+02:00\"]}",
        "{\"t\": [\"2026-02-01\", \"01\\/02\\/2026\"]}", NULL};
    for (size_t i = 0; i < 2; i++) {
        AUTO(rows_release) struct rows rows = {.table = table};
        AUTO(receipt_release) struct receipt receipt = {0};
        make(columns[i], records, &rows, &receipt);
        assert_buf(&rows.text,
                   "{\"\\\\\"1\\\\\"\",\"2\"}\t{NULL,\"2026-01-31 23:00:00.000+00\"}\n");
        assert_int_equal(receipt.refused, 1);
    }
}

TEST(the_database_does_not_guess_at_the_times_of_an_array_literal)
{
    static const struct rows_column table[] = {
        {.is_array = true, .is_time = true, .drops_zone = true}};
    static const char *const records[] = {
        "{\"t\": \"{NULL, 2026-02-01T01:00:00+02:00 }\"}",
        "{\"t\": \"{\\\"Sun, 01 Feb 2026 10:00:00 +0100\\\",2026-02-01}\"}",
        "{\"t\": \"{2026-02-01,01/02/2026}\"}", NULL};
    AUTO(rows_release) struct rows rows = {.table = table};
    AUTO(receipt_release) struct receipt receipt = {0};
    make("t string", records, &rows, &receipt);
    assert_buf(&rows.text, "{NULL, 2026-01-31 23:00:00.000+00 }\n"
                           "{\"2026-02-01 09:00:00.000+00\",2026-02-01}\n");
    assert_int_equal(receipt.refused, 1);
}

TEST(a_key_keeps_its_last_change_and_its_last_deletion)
{
    struct unmatched unmatched = {0};
    AUTO(rows_release)
    struct rows rows = {.is_key = (const bool[]){true, false}, .unmatched = &unmatched};
    AUTO(receipt_release) struct receipt receipt = {0};
    AUTO(changes_release) struct changes changes = {0};
    static const char *const records[] = {
        "{\"k\": \"a\", \"n\": 1}",
        "{\"k\": \"a\", \"__deleted\": true}",
        "{\"k\": \"b\", \"n\": 2}",
        "{\"k\": \"a\", \"n\": \"unread\", \"__deleted\": \"true\"}",
        "{\"k\": \"a\", \"n\": 3, \"__deleted\": false}",
        "{\"k\": \"b\", \"__deleted\": true}",
        "{\"k\": \"\\\\N\\t\\\"\"}",
        "{\"n\": 4}",
        "{\"k\": null, \"__deleted\": true}",
        NULL};
    make("k string, n int", records, &rows, &receipt);
    assert_int_equal(receipt.refused, 2);
    assert_int_equal(unmatched.count, 0);
    assert_int_equal(changes_make(&rows, 2, 0, rows.count, &changes), STATUS_OK);
    assert_string_equal((const char *)changes.values[0].data, "{\"a\",\"\\\\N\t\\\"\"}");
    assert_string_equal((const char *)changes.values[1].data, "{\"3\",NULL}");
    assert_string_equal((const char *)changes.keys[0].data, "{\"a\",\"a\",\"b\",\"\\\\N\t\\\"\"}");
    assert_string_equal((const char *)changes.order.data, "{\"7\",\"8\",\"11\",\"12\"}");
}
