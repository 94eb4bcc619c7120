/* A Parquet file of another writer. It gives a reason, or rows whose bytes can all be read. */
#include "apps/delivery/parquet/reader.h"
#include "base/cleanup.h"
#include "base/crc32c.h"
#include "tests/fuzz/fuzz.h"

enum { CELLS_MAX = 10000 }; /* a few bytes can stand for billions */

static enum status read_part(void *context, uint64_t from, size_t size, struct buf *out,
                             __attribute__((unused)) struct error *error)
{
    const struct bytes *file = context;
    CHECK(from <= file->size && size <= file->size - from);
    return buf_append(out, file->data + from, size);
}

/* Returns the number of cells. */
/* NOLINTNEXTLINE(misc-no-recursion): as deep as the columns */
static size_t visit(const struct column *column, const struct cell *cell)
{
    size_t count = 1, at = 0;
    if (cell->is_set && cell->text.size > 0) {
        (void)crc32c(0, cell->text.data, cell->text.size);
    }
    if (cell->is_set && column_is_nested(column)) {
        for (const struct cell *part = cell->first; part != NULL; part = part->next) {
            count += visit(&column->children[at++ % column->child_count], part);
        }
    }
    return count;
}

static void read_file(struct bytes file, const char *definition)
{
    AUTO(columns_release) struct columns columns = {0};
    const struct parquet_source source = {
        .name = "f", .bytes = file.size, .context = &file, .read = read_part};
    struct parquet_reader *reader = NULL;
    struct error error = {0};
    CHECK(columns_parse(definition, &columns, NULL) == STATUS_OK);
    enum status status = parquet_reader_open(&source, &columns, &reader, &error);
    for (size_t count = 0; status == STATUS_OK && count < CELLS_MAX;) {
        const struct cell *cells = NULL;
        status = parquet_reader_next(reader, &cells, &error);
        for (size_t i = 0; status == STATUS_OK && i < columns.count; i++) {
            count += visit(&columns.column[i], &cells[i]);
        }
    }
    CHECK(status == STATUS_OK || error.text[0] != '\0');
    parquet_reader_free(reader);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    read_file(bytes_of(data, size), "b boolean, i bigint, s string, c decimal(30,2)");
    read_file(bytes_of(data, size), "l array<string>");
    return 0;
}
