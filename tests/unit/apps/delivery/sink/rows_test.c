/* What PostgreSQL reads in a COPY. */
#include "apps/delivery/sink/rows.h"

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
