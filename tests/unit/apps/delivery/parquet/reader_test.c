/* tests/system/test_iceberg_keys.py has the encodings and codecs of other writers. */
#include "apps/delivery/parquet/reader.h"

#include "apps/delivery/parquet/parquet.h"
#include "base/cleanup.h"
#include "tests/support/test.h"

static const char definition[] =
    "b boolean, i int, l bigint, f float, d double, s string, c decimal(5,2), w decimal(30,2), "
    "m map<string,array<struct<x:int,y:array<string>>>>, p struct<q:struct<r:date>>";
static const char records[] =
    "{\"b\":true,\"i\":-1,\"l\":-5,\"f\":0.5,\"d\":-2.5,\"s\":\"a long text\",\"c\":-1.25,\"w\":-1e20}"
    "{\"s\":\"a long text\",\"m\":{},\"p\":{}} {\"s\":\"a long text\",\"m\":{\"a\":null,\"b\":[]}}"
    "{\"s\":\"\",\"m\":{\"a\":[null,{\"y\":[]},{\"x\":1,\"y\":[\"u\",null]}],\"c\":[{}]},\"p\":{\"q\":{}}}"
    "{\"b\":false,\"s\":\"a long text\",\"p\":{\"q\":{\"r\":\"1969-01-02\"}}}";
enum { ROWS = 5 };

static enum status read_part(void *context, uint64_t from, size_t size, struct buf *out,
                             __attribute__((unused)) struct error *error)
{
    const struct buf *file = context;
    assert_true(size > 0 && from + size <= file->size);
    return buf_append(out, file->data + from, size);
}

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the columns */
static void give_ids(struct column *columns, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        columns[i].has_field_id = true;
        columns[i].field_id = (int32_t)columns[i].number;
        give_ids(columns[i].children, columns[i].child_count);
    }
}

static void write_file(struct columns *columns, enum parquet_codec codec, struct buf *out)
{
    AUTO(row_reader_release) struct row_reader reader = {.columns = columns};
    struct bytes text = bytes_of_string(records);
    struct row row;
    assert_int_equal(columns_parse(definition, columns, NULL), STATUS_OK);
    give_ids(columns->column, columns->count);
    struct parquet *file = parquet_new(columns, (struct parquet_options){.codec = codec});
    for (int i = 0; i < ROWS; i++) {
        assert_int_equal(row_read(&reader, &text, &row, NULL), STATUS_OK);
        assert_int_equal(parquet_add(file, row.cells), STATUS_OK);
    }
    assert_int_equal(parquet_finish(file, out), STATUS_OK);
    parquet_free(file);
}

static enum status copy_file(const struct columns *columns, enum parquet_codec codec,
                             struct buf *file, struct buf *out)
{
    const struct parquet_source source = {
        .name = "f", .bytes = file->size, .context = file, .read = read_part};
    struct parquet *copy = parquet_new(columns, (struct parquet_options){.codec = codec});
    struct parquet_reader *reader = NULL;
    struct error error = {0};
    enum status status = parquet_reader_open(&source, columns, &reader, &error);
    for (int i = 0; i < ROWS && status == STATUS_OK; i++) {
        const struct cell *cells = NULL;
        status = parquet_reader_next(reader, &cells, &error);
        status = status == STATUS_OK ? parquet_add(copy, cells) : status;
    }
    out->size = 0;
    status = status == STATUS_OK ? parquet_finish(copy, out) : status;
    assert_true(status == STATUS_OK || strstr(error.text, "the file f ") != NULL);
    parquet_reader_free(reader);
    parquet_free(copy);
    return status;
}

TEST(a_copy_of_the_rows_has_the_same_bytes)
{
    static const enum parquet_codec codecs[] = {PARQUET_PLAIN, PARQUET_SNAPPY, PARQUET_GZIP,
                                                PARQUET_ZSTD};
    for (size_t i = 0; i < sizeof(codecs) / sizeof(codecs[0]); i++) {
        AUTO(columns_release) struct columns columns = {0};
        AUTO(buf_release) struct buf file = {0};
        AUTO(buf_release) struct buf copy = {0};
        write_file(&columns, codecs[i], &file);
        assert_int_equal(copy_file(&columns, codecs[i], &file, &copy), STATUS_OK);
        assert_true(bytes_equal(buf_bytes(&file), buf_bytes(&copy)));
    }
}

TEST(a_damaged_file_gives_rows_or_a_reason)
{
    AUTO(columns_release) struct columns columns = {0};
    AUTO(buf_release) struct buf file = {0};
    AUTO(buf_release) struct buf copy = {0};
    size_t refused = 0;
    write_file(&columns, PARQUET_PLAIN, &file);
    for (size_t at = 0; at < file.size; at++) {
        for (int bit = 0; bit < 8; bit++) {
            file.data[at] ^= (uint8_t)(1 << bit);
            refused += copy_file(&columns, PARQUET_PLAIN, &file, &copy) != STATUS_OK;
            file.data[at] ^= (uint8_t)(1 << bit);
        }
    }
    assert_true(refused > file.size);
    while (file.size-- > 0) {
        assert_int_equal(copy_file(&columns, PARQUET_PLAIN, &file, &copy), STATUS_CORRUPT);
    }
}
