#include "lib/record/infer.h"

#include <stdio.h>

#include "base/cleanup.h"
#include "lib/record/cells.h"
#include "tests/support/test.h"

/* The record has ' for ". Each of its objects must fit the columns that are inferred. */
static struct infer_counts assert_inferred(const char *quoted, const char *expected)
{
    AUTO(free_pointer) char *text = strdup(quoted);
    AUTO(buf_release) struct buf out = {0};
    AUTO(columns_release) struct columns columns = {0};
    AUTO(row_reader_release) struct row_reader reader = {.columns = &columns};
    struct infer *infer = infer_new();
    assert_true(text != NULL && infer != NULL);
    for (char *at = strchr(text, '\''); at != NULL; at = strchr(at, '\'')) {
        *at = '"';
    }
    struct bytes record = bytes_of_string(text);
    assert_int_equal(infer_add(infer, record), STATUS_OK);
    assert_int_equal(infer_write(infer, &out), STATUS_OK);
    struct infer_counts counts = infer_counts(infer);
    infer_free(infer);
    assert_int_equal(buf_append(&out, "", 1), STATUS_OK);
    assert_string_equal((const char *)out.data, expected);
    assert_int_equal(columns_parse(expected, &columns, NULL), STATUS_OK);
    struct row row;
    uint64_t rows = 0;
    for (enum status status;
         (status = row_read(&reader, &record, &row, NULL)) != STATUS_NOT_FOUND;) {
        rows += status == STATUS_OK;
    }
    assert_int_equal(rows, counts.objects);
    return counts;
}

TEST(scalars_get_the_narrowest_type_that_takes_all_values)
{
    assert_inferred(
        "{'n':1,'x':1,'b':true,'day':'2026-02-01','at':'2026-02-01','zip':'01234','none':null}"
        "{'N':'','x':0.30000000000000004,'at':'2026-02-01T10:00Z','us':'01/02/2026'}",
        "n double, x double, b boolean, day date, at timestamp, zip string, none string, "
        "us string");
    assert_inferred(
        "{'a':1,'b':18446744073709551615,'c':1.000000000000000001,'d':NaN,'e':1e3}{'a':'x'}",
        "a string, b decimal(38,0), c decimal(38,18), d double, e double");
}

TEST(nested_values_and_odd_names_are_written_as_columns_take_them)
{
    assert_inferred(
        "{'a b':[{'x':1},{'y`':[[]]}],'o':{},'mixed':[1]}{'a b':[],'mixed':{'k':1}}",
        "`a b` array<struct<x:double,`y```:array<array<string>>>>, o string, mixed string");
}

TEST(an_object_with_very_many_names_is_a_map)
{
    char text[4096] = "";
    for (size_t i = 0, size = 0; i < 200; i++) {
        size += (size_t)snprintf(text + size, sizeof(text) - size, "{'m':{'k%zu':1}}", i);
    }
    assert_inferred(text, "m map<string,string>");
}

TEST(what_cannot_be_a_column_is_counted)
{
    struct infer_counts counts = assert_inferred("oops\n{'n':1,'':2}\n[1]\n{'n':", "n double");
    assert_int_equal(counts.objects, 1);
    assert_int_equal(counts.rejected, 3);
    assert_int_equal(counts.left_out, 1);
}

TEST(numpys_numbers_are_doubles)
{
    assert_inferred("{'x':1.500000000000000000e+00}{'x':1.000000000000000056e-01}", "x double");
}

TEST(each_of_many_fields_is_found_again_in_any_order_and_case)
{
    enum { FIELDS = 300 };
    char text[FIELDS * 32], columns[FIELDS * 16];
    size_t size = 0, written = 0;
    for (size_t i = 0; i < FIELDS; i++) {
        size += (size_t)snprintf(text + size, sizeof(text) - size, "{'f%zu':1}", i);
        written += (size_t)snprintf(columns + written, sizeof(columns) - written, "%sf%zu double",
                                    i == 0 ? "" : ", ", i);
    }
    for (size_t i = FIELDS; i-- > 0;) {
        size += (size_t)snprintf(text + size, sizeof(text) - size, "{'F%zu':1e3}", i);
    }
    assert_inferred(text, columns);
}

TEST(integers_hold_fractions_unless_they_are_keys_or_long)
{
    assert_inferred("{'paid':1,'bids':[1],'VALID':1,'long':1234567890123456,'ms':1769940000000}",
                    "paid double, bids array<double>, VALID double, long bigint, ms double");
    assert_inferred("{'id':1,'a_id':1,'item_ids':[1],'o':{'id':1,'n':1},'x_id':0.5}",
                    "id bigint, a_id bigint, item_ids array<bigint>, o struct<id:bigint,n:double>, "
                    "x_id double");
}
