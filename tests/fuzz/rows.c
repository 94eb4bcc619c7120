/* A line of columns, and a record behind it. Whatever the record is, each of its bytes is read or
 * rejected once, files of both formats and the text of a COPY can be written, and the columns that
 * are inferred from it are understood. */
#include "apps/delivery/database/rows.h"
#include "apps/delivery/record/convert.h"
#include "base/cleanup.h"
#include "lib/record/infer.h"
#include "tests/fuzz/fuzz.h"

static size_t count_rows(const struct columns *columns, struct bytes record)
{
    struct unmatched unmatched = {0};
    AUTO(row_reader_release)
    struct row_reader reader = {.columns = columns, .unmatched = &unmatched};
    size_t count = 0;
    for (;;) {
        struct error error = {0};
        struct row row;
        size_t before = record.size;
        enum status status = row_read(&reader, &record, &row, &error);
        if (status == STATUS_NOT_FOUND) {
            return count;
        }
        CHECK(record.size < before && row.source.data + row.source.size == record.data);
        CHECK(status == STATUS_OK || error.text[0] != '\0');
        count += status == STATUS_OK;
    }
}

static void write_rows(const struct columns *columns, struct bytes record)
{
    static struct spec spec;
    AUTO(bundle_release) struct bundle bundle = {0};
    AUTO(rows_release) struct rows rows = {0};
    AUTO(receipt_release) struct receipt receipt = {0};
    AUTO(free_pointer) struct rows_column *table = calloc(columns->count, sizeof(*table));
    struct group *group = bundle_group(&bundle, NULL, NULL, 0, 0);
    const struct item item = {0};
    size_t count = count_rows(columns, record);
    CHECK(table != NULL && group != NULL);
    CHECK(bundle_add(&bundle, group, record, bytes_of("\n", 1), &item) == STATUS_OK);
    for (int i = 0; i < 2; i++) {
        AUTO(buf_release) struct buf file = {0};
        AUTO(buf_release) struct buf failed = {0};
        spec.file = i == 0 ? SPEC_PARQUET : SPEC_ORC;
        CHECK(convert(&spec, columns, group, &file, &failed) == STATUS_OK);
        CHECK((file.size > 0) == (count > 0));
    }
    for (size_t i = 0; i < columns->count; i++) {
        table[i] =
            (struct rows_column){.is_array = (i + record.size) % 2 == 0, .is_integer = i % 3 == 0};
    }
    rows.table = table;
    const struct parcel parcel = {.columns = columns, .group = group};
    CHECK(rows_make(&parcel, &rows, &receipt) == STATUS_OK && rows.count == count);
}

static void check_inferred(struct bytes record)
{
    AUTO(buf_release) struct buf text = {0};
    struct infer *infer = infer_new();
    CHECK(infer != NULL && infer_add(infer, record) == STATUS_OK);
    CHECK(infer_write(infer, &text) == STATUS_OK && buf_append(&text, "", 1) == STATUS_OK);
    infer_free(infer);
    CHECK(text.size == 1 || columns_parse((const char *)text.data, NULL, NULL) == STATUS_OK);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = size == 0 ? NULL : memchr(data, '\n', size);
    if (end == NULL) {
        return 0;
    }
    AUTO(free_pointer) char *definition = strndup((const char *)data, (size_t)(end - data));
    AUTO(columns_release) struct columns columns = {0};
    struct bytes record = bytes_of(end + 1, size - (size_t)(end + 1 - data));
    CHECK(definition != NULL);
    if (columns_parse(definition, &columns, NULL) == STATUS_OK) {
        write_rows(&columns, record);
    }
    check_inferred(record);
    return 0;
}
