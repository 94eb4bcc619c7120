#include "apps/delivery/parquet/parquet.h"

#include <stdlib.h>

#include "apps/delivery/parquet/pages.h"
#include "apps/delivery/parquet/physical.h"
#include "base/check.h"
#include "base/cleanup.h"

static const char magic[] = "PAR1";
static const char created_by[] = "weir-delivery";

struct parquet {
    const struct columns *columns;
    enum parquet_codec codec;
    uint64_t rows;
    size_t leaves;
    struct column *stored;    /* copies of all columns, in which each timestamp has its precision */
    struct column_data *data; /* by the column's number; only leaves have values */
    struct column_place *place; /* ditto: where it lies in the file */
};

/* Parquet has a repeated group between such a column and its children. */
static bool is_repeated(const struct column *column)
{
    return column->type == COLUMN_ARRAY || column->type == COLUMN_MAP;
}

static const char *repeated_name(const struct column *column)
{
    return column->type == COLUMN_MAP ? "key_value" : "list";
}

/* The key of a map always is. */
static bool is_required(const struct column *column)
{
    return column->is_required ||
           (column->parent->type == COLUMN_MAP && column->number == column->parent->number + 1);
}

struct parquet *parquet_new(const struct columns *columns, struct parquet_options options)
{
    struct parquet *p = calloc(1, sizeof(*p));
    if (p == NULL) {
        return NULL;
    }
    p->columns = columns;
    p->codec = options.codec;
    p->data = calloc(columns->total, sizeof(*p->data));
    p->place = calloc(columns->total, sizeof(*p->place));
    p->stored = calloc(columns->total, sizeof(*p->stored));
    if (p->data == NULL || p->place == NULL || p->stored == NULL) {
        parquet_free(p);
        return NULL;
    }
    p->stored[0] = *columns->all[0];
    for (size_t i = 1; i < columns->total; i++) {
        const struct column *column = columns->all[i];
        struct levels above = p->data[column->parent->number].most;
        bool repeats = is_repeated(column->parent);
        p->stored[i] = *column;
        if (column->type == COLUMN_TIMESTAMP && column->precision == 0) {
            p->stored[i].precision =
                options.has_milliseconds && column->variant == COLUMN_PLAIN ? 3 : 6;
        }
        p->data[i].column = &p->stored[i];
        p->data[i].most.repetition = (uint8_t)(above.repetition + repeats);
        p->data[i].most.definition = (uint8_t)(above.definition + repeats + !is_required(column));
        p->leaves += !column_is_nested(column);
    }
    return p;
}

void parquet_free(struct parquet *p)
{
    for (size_t i = 0; p != NULL && p->data != NULL && i < p->columns->total; i++) {
        column_data_release_values(&p->data[i]);
        extremes_release(&p->data[i].extremes);
    }
    if (p != NULL) {
        free(p->data);
        free(p->place);
        free(p->stored);
        free(p);
    }
}

/* ---- rows ---- */

/* Gives each leaf at or below the column at least one entry. `at` has the repetition level of the
 * first one, and the definition level that a null has here. */
/* NOLINTNEXTLINE(misc-no-recursion): at most COLUMN_DEPTH_MAX deep */
static enum status add_cell(struct parquet *p, const struct column *column, const struct cell *cell,
                            struct levels at)
{
    static const struct cell null = {0};
    struct column_data *data = &p->data[column->number];
    enum status status = STATUS_OK;
    at.definition = cell->is_set ? data->most.definition : at.definition;
    if (!column_is_nested(column)) {
        return column_data_add(data, at, cell);
    }
    bool is_empty = !cell->is_set || cell->count == 0;
    if (is_empty || column->type == COLUMN_STRUCT) {
        for (size_t i = 0; i < column->child_count && status == STATUS_OK; i++) {
            status = add_cell(p, &column->children[i], is_empty ? &null : &cell->first[i], at);
        }
        return status;
    }
    at.definition++;
    for (const struct cell *part = cell->first; part != NULL && status == STATUS_OK;) {
        for (size_t i = 0; i < column->child_count && status == STATUS_OK; i++, part = part->next) {
            CHECK(part != NULL);
            status = add_cell(p, &column->children[i], part, at);
        }
        at.repetition = (uint8_t)(data->most.repetition + 1);
    }
    return status;
}

enum status parquet_add(struct parquet *p, const struct cell *cells)
{
    enum status status = STATUS_OK;
    for (size_t i = 0; i < p->columns->count && status == STATUS_OK; i++) {
        status = add_cell(p, &p->columns->column[i], &cells[i], (struct levels){0});
    }
    p->rows += status == STATUS_OK;
    return status;
}

uint64_t parquet_rows(const struct parquet *p)
{
    return p->rows;
}

uint64_t parquet_held_bytes(const struct parquet *p)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < p->columns->total; i++) {
        const struct column_data *d = &p->data[i];
        bytes += d->definitions.size + d->repetitions.size + d->values.size + d->codes.size +
                 d->words.text.size;
    }
    return bytes;
}

const struct extremes *parquet_extremes(const struct parquet *p, const struct column *column)
{
    return &p->data[column->number].extremes;
}

/* ---- the footer ---- */

enum { REQUIRED = 0, OPTIONAL = 1, REPEATED = 2 };
enum { ENCODING_PLAIN = 0, ENCODING_RLE = 3, ENCODING_DICTIONARY = 8 };

/* What the stored value means: Parquet's ConvertedType; -1: nothing more. */
static int converted_type(const struct column *column)
{
    enum { TIMESTAMP_MILLIS = 9 };
    static const int types[COLUMN_TYPES] = {
        [COLUMN_BOOLEAN] = -1, [COLUMN_TINYINT] = 15, [COLUMN_SMALLINT] = 16,  [COLUMN_INT] = 17,
        [COLUMN_BIGINT] = 18,  [COLUMN_FLOAT] = -1,   [COLUMN_DOUBLE] = -1,    [COLUMN_STRING] = 0,
        [COLUMN_BINARY] = -1,  [COLUMN_DATE] = 6,     [COLUMN_TIMESTAMP] = 10, [COLUMN_DECIMAL] = 5,
        [COLUMN_ARRAY] = 3,    [COLUMN_MAP] = 1,      [COLUMN_STRUCT] = -1};
    if (column->variant != COLUMN_PLAIN) {
        return -1;
    }
    return column->type == COLUMN_TIMESTAMP && column->precision == 3 ? TIMESTAMP_MILLIS
                                                                      : types[column->type];
}

/* Parquet's LogicalType, for what a ConvertedType cannot say. */
static void write_logical_type(const struct column *column, struct thrift *t)
{
    enum { TIME = 7, TIMESTAMP = 8, UUID = 14, IS_UTC = 1, UNIT = 2, MICROS = 2 };
    bool is_uuid = column->variant == COLUMN_UUID, is_time = column->variant == COLUMN_TIME;
    if (!is_uuid && !is_time && column->type != COLUMN_TIMESTAMP) {
        return;
    }
    thrift_struct(t, 10);
    thrift_struct(t, is_uuid ? UUID : is_time ? TIME : TIMESTAMP);
    if (!is_uuid) {
        thrift_bool(t, IS_UTC, column->variant == COLUMN_PLAIN);
        thrift_struct(t, UNIT);
        thrift_struct(t, MICROS);
        thrift_end(t);
        thrift_end(t);
    }
    thrift_end(t);
    thrift_end(t);
}

static void write_element(const struct column *column, struct thrift *t)
{
    thrift_item(t);
    if (!column_is_nested(column)) {
        thrift_i32(t, 1, (int32_t)physical_type(column));
        if (physical_type(column) == PHYSICAL_FIXED) {
            thrift_i32(t, 2, (int32_t)physical_width(column));
        }
    }
    if (column->parent != NULL) {
        thrift_i32(t, 3, is_required(column) ? REQUIRED : OPTIONAL);
    }
    thrift_text(t, 4, bytes_of_string(column->name));
    if (column_is_nested(column)) {
        thrift_i32(t, 5, is_repeated(column) ? 1 : (int32_t)column->child_count);
    }
    if (converted_type(column) >= 0) {
        thrift_i32(t, 6, converted_type(column));
    }
    if (column->type == COLUMN_DECIMAL) {
        thrift_i32(t, 7, (int32_t)column->scale);
        thrift_i32(t, 8, (int32_t)column->precision);
    }
    if (column->has_field_id) {
        thrift_i32(t, 9, column->field_id);
    }
    if (column->has_field_id || column->variant != COLUMN_PLAIN) {
        write_logical_type(column, t);
    }
    thrift_end(t);
}

static void write_schema(const struct parquet *p, struct thrift *t)
{
    const struct columns *columns = p->columns;
    size_t count = columns->total;
    for (size_t i = 0; i < columns->total; i++) {
        count += is_repeated(columns->all[i]);
    }
    thrift_list(t, 2, THRIFT_STRUCT, count);
    for (size_t i = 0; i < columns->total; i++) {
        const struct column *column = &p->stored[i];
        write_element(column, t);
        if (is_repeated(column)) {
            thrift_item(t);
            thrift_i32(t, 3, REPEATED);
            thrift_text(t, 4, bytes_of_string(repeated_name(column)));
            thrift_i32(t, 5, (int32_t)column->child_count);
            thrift_end(t);
        }
    }
}

/* The names from the top level down to a leaf. */
static void write_path(const struct column *leaf, struct thrift *t)
{
    const char *names[2 * COLUMN_DEPTH_MAX];
    size_t count = 0;
    for (const struct column *column = leaf; column->parent != NULL; column = column->parent) {
        names[count++] = column->name;
        if (is_repeated(column->parent)) {
            names[count++] = repeated_name(column->parent);
        }
    }
    thrift_list(t, 3, THRIFT_BINARY, count);
    while (count > 0) {
        thrift_item_text(t, bytes_of_string(names[--count]));
    }
}

static void write_chunk(const struct parquet *p, const struct column *column, struct thrift *t)
{
    const struct column_place *place = &p->place[column->number];
    const struct extremes *extremes = &p->data[column->number].extremes;
    bool has_dictionary = place->dictionary != 0;
    thrift_item(t);
    thrift_i64(t, 2, (int64_t)(has_dictionary ? place->dictionary : place->data));
    thrift_struct(t, 3);
    thrift_i32(t, 1, (int32_t)physical_type(column));
    thrift_list(t, 2, THRIFT_I32, has_dictionary ? 3 : 2);
    thrift_item_i32(t, ENCODING_PLAIN);
    thrift_item_i32(t, ENCODING_RLE);
    if (has_dictionary) {
        thrift_item_i32(t, ENCODING_DICTIONARY);
    }
    write_path(column, t);
    thrift_i32(t, 4, (int32_t)p->codec);
    thrift_i64(t, 5, (int64_t)(extremes->values + extremes->nulls));
    thrift_i64(t, 6, (int64_t)place->plain_bytes);
    thrift_i64(t, 7, (int64_t)place->packed_bytes);
    thrift_i64(t, 9, (int64_t)place->data);
    if (has_dictionary) {
        thrift_i64(t, 11, (int64_t)place->dictionary);
    }
    thrift_struct(t, 12);
    physical_write_statistics(column, extremes, t);
    thrift_end(t);
    thrift_end(t);
    thrift_end(t);
}

/* Without this readers ignore the statistics: each column is in the order of its type. */
static void write_column_orders(const struct parquet *p, struct thrift *t)
{
    thrift_list(t, 7, THRIFT_STRUCT, p->leaves);
    for (size_t i = 0; i < p->leaves; i++) {
        thrift_item(t);
        thrift_struct(t, 1);
        thrift_end(t);
        thrift_end(t);
    }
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
    thrift_list(&t, 1, THRIFT_STRUCT, p->leaves);
    for (size_t i = 0; i < p->columns->total; i++) {
        if (!column_is_nested(p->columns->all[i])) {
            write_chunk(p, &p->stored[i], &t);
            bytes += p->place[i].plain_bytes;
        }
    }
    thrift_i64(&t, 2, (int64_t)bytes);
    thrift_i64(&t, 3, (int64_t)p->rows);
    thrift_end(&t);
    thrift_text(&t, 6, bytes_of_string(created_by));
    write_column_orders(p, &t);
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
    for (size_t i = 0; i < p->columns->total && status == STATUS_OK; i++) {
        if (!column_is_nested(p->columns->all[i])) {
            status = column_data_write(&p->data[i], p->codec, out, begin, &p->place[i]);
            column_data_release_values(&p->data[i]);
        }
    }
    return status == STATUS_OK ? write_footer(p, out) : status;
}
