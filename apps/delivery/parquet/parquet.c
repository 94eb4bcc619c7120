#include "apps/delivery/parquet/parquet.h"

#include <stdlib.h>

#include "apps/delivery/parquet/pages.h"
#include "apps/delivery/parquet/thrift.h"
#include "base/check.h"
#include "base/cleanup.h"

static const char magic[] = "PAR1";
static const char created_by[] = "weir-delivery";

struct parquet {
    const struct columns *columns;
    enum parquet_codec codec;
    uint64_t rows;
    struct column_data *data;   /* of each column */
    struct column_place *place; /* where it lies in the file */
};

struct parquet *parquet_new(const struct columns *columns, enum parquet_codec codec)
{
    struct parquet *p = calloc(1, sizeof(*p));
    if (p == NULL) {
        return NULL;
    }
    p->columns = columns;
    p->codec = codec;
    p->data = calloc(columns->count, sizeof(*p->data));
    p->place = calloc(columns->count, sizeof(*p->place));
    if (p->data == NULL || p->place == NULL) {
        parquet_free(p);
        return NULL;
    }
    return p;
}

void parquet_free(struct parquet *p)
{
    for (size_t i = 0; p != NULL && p->data != NULL && i < p->columns->count; i++) {
        column_data_release(&p->data[i]);
    }
    if (p != NULL) {
        free(p->data);
        free(p->place);
        free(p);
    }
}

enum status parquet_add(struct parquet *p, const struct cell *cells)
{
    enum status status = STATUS_OK;
    for (size_t i = 0; i < p->columns->count && status == STATUS_OK; i++) {
        status = column_data_add(&p->data[i], p->columns->column[i].type, &cells[i]);
    }
    p->rows += status == STATUS_OK;
    return status;
}

uint64_t parquet_rows(const struct parquet *p)
{
    return p->rows;
}

/* ---- the footer ---- */

/* Parquet's physical type, and what it means (ConvertedType); -1: nothing more. */
static const struct {
    int physical, converted;
} types[COLUMN_TYPES] = {
    [COLUMN_BOOLEAN] = {0, -1}, [COLUMN_TINYINT] = {1, 15},  [COLUMN_SMALLINT] = {1, 16},
    [COLUMN_INT] = {1, 17},     [COLUMN_BIGINT] = {2, 18},   [COLUMN_FLOAT] = {4, -1},
    [COLUMN_DOUBLE] = {5, -1},  [COLUMN_STRING] = {6, 0},    [COLUMN_BINARY] = {6, -1},
    [COLUMN_DATE] = {1, 6},     [COLUMN_TIMESTAMP] = {2, 9},
};

enum { OPTIONAL = 1, ENCODING_PLAIN = 0, ENCODING_RLE = 3, ENCODING_DICTIONARY = 8 };

static void write_schema(const struct parquet *p, struct thrift *t)
{
    thrift_list(t, 2, THRIFT_STRUCT, p->columns->count + 1);
    thrift_item(t);
    thrift_text(t, 4, bytes_of_string("schema"));
    thrift_i32(t, 5, (int32_t)p->columns->count);
    thrift_end(t);
    for (size_t i = 0; i < p->columns->count; i++) {
        const struct column *column = &p->columns->column[i];
        thrift_item(t);
        thrift_i32(t, 1, types[column->type].physical);
        thrift_i32(t, 3, OPTIONAL);
        thrift_text(t, 4, bytes_of_string(column->name));
        if (types[column->type].converted >= 0) {
            thrift_i32(t, 6, types[column->type].converted);
        }
        thrift_end(t);
    }
}

static void write_chunk(const struct parquet *p, size_t at, struct thrift *t)
{
    const struct column *column = &p->columns->column[at];
    const struct column_place *place = &p->place[at];
    bool has_dictionary = place->dictionary != 0;
    thrift_item(t);
    thrift_i64(t, 2, (int64_t)(has_dictionary ? place->dictionary : place->data));
    thrift_struct(t, 3);
    thrift_i32(t, 1, types[column->type].physical);
    thrift_list(t, 2, THRIFT_I32, has_dictionary ? 3 : 2);
    thrift_item_i32(t, ENCODING_PLAIN);
    thrift_item_i32(t, ENCODING_RLE);
    if (has_dictionary) {
        thrift_item_i32(t, ENCODING_DICTIONARY);
    }
    thrift_list(t, 3, THRIFT_BINARY, 1);
    thrift_item_text(t, bytes_of_string(column->name));
    thrift_i32(t, 4, (int32_t)p->codec);
    thrift_i64(t, 5, (int64_t)p->rows);
    thrift_i64(t, 6, (int64_t)place->plain_bytes);
    thrift_i64(t, 7, (int64_t)place->packed_bytes);
    thrift_i64(t, 9, (int64_t)place->data);
    if (has_dictionary) {
        thrift_i64(t, 11, (int64_t)place->dictionary);
    }
    thrift_end(t);
    thrift_end(t);
}

static enum status write_footer(const struct parquet *p, struct buf *out)
{
    struct thrift t = {.out = out};
    size_t begin = out->size;
    uint64_t bytes = 0;
    thrift_i32(&t, 1, 1);
    write_schema(p, &t);
    thrift_i64(&t, 3, (int64_t)p->rows);
    thrift_list(&t, 4, THRIFT_STRUCT, 1);
    thrift_item(&t);
    thrift_list(&t, 1, THRIFT_STRUCT, p->columns->count);
    for (size_t i = 0; i < p->columns->count; i++) {
        write_chunk(p, i, &t);
        bytes += p->place[i].plain_bytes;
    }
    thrift_i64(&t, 2, (int64_t)bytes);
    thrift_i64(&t, 3, (int64_t)p->rows);
    thrift_end(&t);
    thrift_text(&t, 6, bytes_of_string(created_by));
    thrift_end(&t);
    uint8_t size[4];
    put_u32(size, (uint32_t)(out->size - begin));
    enum status status = t.failed ? STATUS_NO_MEMORY : buf_append(out, size, sizeof(size));
    return status == STATUS_OK ? buf_append(out, magic, 4) : status;
}

enum status parquet_finish(struct parquet *p, struct buf *out)
{
    size_t begin = out->size;
    enum status status = buf_append(out, magic, 4);
    for (size_t i = 0; i < p->columns->count && status == STATUS_OK; i++) {
        status = column_data_write(&p->data[i], p->rows, p->codec, out, begin, &p->place[i]);
        column_data_release(&p->data[i]);
    }
    return status == STATUS_OK ? write_footer(p, out) : status;
}
