/* From the values of a record to the cells of a row. */
#include <math.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/date.h"
#include "base/text.h"
#include "lib/record/change.h"
#include "lib/record/map_keys.h"
#include "lib/record/placeholder.h"
#include "lib/record/times.h"
#include "lib/record/widen.h"
#include "lib/serde/writers.h"

/* ---- the reader's columns ---- */

static enum serde_column_kind kind_of_column(const struct column *column)
{
    return column->type == COLUMN_STRUCT                                     ? SERDE_COLUMN_ROW
           : column->type == COLUMN_ARRAY                                    ? SERDE_COLUMN_ARRAY
           : column->type == COLUMN_MAP                                      ? SERDE_COLUMN_MAP
           : column->type == COLUMN_STRING                                   ? SERDE_COLUMN_TEXT
           : column->type == COLUMN_BINARY && column->variant != COLUMN_UUID ? SERDE_COLUMN_BINARY
           : column_is_number(column) && column->variant == COLUMN_PLAIN     ? SERDE_COLUMN_NUMBER
                                                                             : SERDE_COLUMN_SCALAR;
}

/* NOLINTBEGIN(misc-no-recursion): at most COLUMN_DEPTH_MAX deep */

/* Siblings and the columns that Weir or Debezium adds have two underscores in their names. */
static struct serde_column *describe_columns(struct serde_table *t, const struct column *columns,
                                             size_t count, const struct columns *documents)
{
    struct serde_column *out = arena_take(&t->tree, (count + 1) * sizeof(*out));
    for (size_t i = 0; out != NULL && i < count; i++) {
        const struct column *column = &columns[i], *shape = NULL;
        if (documents != NULL && documents->count > 0 && column->type == COLUMN_STRING) {
            shape = column_find(documents->all[0], column->spelling);
        }
        shape = shape != NULL && column_is_nested(shape) ? shape : column;
        const size_t keys = shape->type == COLUMN_MAP;
        out[i] = (struct serde_column){.name = column->spelling,
                                       .kind = kind_of_column(shape),
                                       .is_exact = t->columns->is_case_sensitive,
                                       .is_optional = column == t->columns->rest ||
                                                      strstr(column->name, "__") != NULL,
                                       .count = shape->child_count - keys};
        if (column_is_nested(shape)) {
            out[i].children = describe_columns(t, shape->children + keys, out[i].count, NULL);
        }
    }
    return out;
}

/* NOLINTEND(misc-no-recursion) */

struct serde_table *serde_table_new(const struct serde_writers *writers,
                                    const struct columns *columns, const struct columns *documents)
{
    struct serde_table *t = calloc(1, sizeof(*t));
    if (t == NULL) {
        return NULL;
    }
    t->writers = writers;
    t->columns = columns;
    t->deleted =
        columns->count > 0 ? column_find(columns->all[0], bytes_of_string(CHANGE_DELETED)) : NULL;
    const struct serde_reader reader = {
        .columns = describe_columns(t, columns->column, columns->count, documents),
        .count = columns->count,
        .history = &t->history,
        .reads_events = writers->reads_events,
        .keeps_unread = true};
    if (t->tree.failed ||
        serde_history_merge(&t->history, buf_bytes(&writers->history)) != STATUS_OK ||
        (t->resolver = serde_resolver_new(&reader)) == NULL) {
        serde_table_free(t);
        return NULL;
    }
    return t;
}

void serde_table_free(struct serde_table *t)
{
    if (t != NULL) {
        serde_resolver_free(t->resolver);
        serde_history_release(&t->history);
        arena_release(&t->tree);
        arena_release(&t->arena);
        buf_release(&t->digits);
        free(t);
    }
}

/* ---- a record ---- */

static enum status explain_failure(const struct serde_table *t, enum status status,
                                   const struct error *why, struct error *error)
{
    char words[FRAMING_TEXT_BYTES];
    if (status == STATUS_OK || status == STATUS_NO_MEMORY) {
        return status;
    }
    framing_write(&t->record, words);
    return error_set(error, STATUS_INVALID, "it is %s, but %s", words, why->text);
}

enum status serde_table_read(struct serde_table *t, uint32_t writer, struct bytes data,
                             struct error *error)
{
    CHECK(writer >= 1 && writer <= t->writers->count);
    const struct serde_resolution *resolution = NULL;
    struct error why;
    t->writer = &t->writers->at[writer - 1];
    t->record = t->writer->first;
    t->record.payload = data.size > 0
                            ? bytes_of(data.data + t->writer->prefix, data.size - t->writer->prefix)
                            : bytes_of("", 0);
    arena_reuse(&t->arena);
    enum status status =
        serde_resolve(t->resolver, t->writer->schema, &t->record, &resolution, &why);
    if (status == STATUS_OK) {
        status = resolution->is_typed ? serde_read(resolution, &t->record, &t->arena, &t->row, &why)
                                      : STATUS_NOT_FOUND;
    }
    if (status == STATUS_NOT_FOUND) {
        t->row = (struct serde_row){0};
        return STATUS_OK;
    }
    return explain_failure(t, status, &why, error);
}

/* ---- cells: false leaves the value to row_read_rest() ---- */

static bool take_integer(const struct column *column, int64_t number, struct cell *cell)
{
    cell->number = number;
    return column->variant == COLUMN_PLAIN &&
           number == (column->type == COLUMN_TINYINT    ? (int8_t)number
                      : column->type == COLUMN_SMALLINT ? (int16_t)number
                      : column->type == COLUMN_INT      ? (int32_t)number
                                                        : number);
}

static bool take_decimal(const struct column *column, const struct serde_value *value,
                         struct cell *cell)
{
    const int64_t scale = value->kind == SERDE_DECIMAL ? value->scale : 0;
    int128 digits = value->kind == SERDE_INTEGER ? value->integer : 0;
    if (scale < 0 || scale > column->scale ||
        (value->kind != SERDE_INTEGER &&
         (value->kind != SERDE_DECIMAL || !serde_value_decimal(value, &digits)))) {
        return false;
    }
    const unsigned zeros = column->scale - (unsigned)scale;
    const int128 limit = numeral_power(column->precision - zeros);
    bool fits = digits < limit && digits > -limit;
    cell->decimal = fits ? digits * numeral_power(zeros) : 0;
    return fits;
}

static bool take_text(const struct serde_table *t, const struct column *column, struct bytes text,
                      struct cell *cell)
{
    cell->text = text;
    cell->is_quoted = true;
    return ((column->length == 0 && column->variant == COLUMN_PLAIN) ||
            (cell_parse_scalar(column, cell) == NULL && cell->is_set)) &&
           !(t->has_keys && placeholder_is(text));
}

/* NOLINTBEGIN(misc-no-recursion): at most COLUMN_DEPTH_MAX deep */

static bool take_nested(struct serde_table *t, const struct column *column,
                        const struct serde_value *value, struct cell *cell);

static inline bool take_value(struct serde_table *t, const struct column *column,
                              const struct serde_value *value, struct cell *cell)
{
    const enum serde_value_kind kind = value->kind;
    cell->is_set = kind != SERDE_NULL;
    if (!cell->is_set) {
        return true;
    }
    switch (column->type) {
    case COLUMN_BOOLEAN:
        cell->number = value->integer;
        return kind == SERDE_BOOLEAN;
    case COLUMN_TINYINT:
    case COLUMN_SMALLINT:
    case COLUMN_INT:
    case COLUMN_BIGINT:
        return kind == SERDE_INTEGER && take_integer(column, value->integer, cell);
    case COLUMN_FLOAT:
        cell->real = value->real;
        return kind == SERDE_FLOAT;
    case COLUMN_DOUBLE: /* any integer of 15 digits is exact */
        cell->real = kind == SERDE_INTEGER ? (double)value->integer : value->real;
        return kind == SERDE_FLOAT || kind == SERDE_DOUBLE ||
               (kind == SERDE_INTEGER && fabs(cell->real) < 1e15);
    case COLUMN_DECIMAL:
        return take_decimal(column, value, cell);
    case COLUMN_STRING:
        return (kind == SERDE_STRING || kind == SERDE_OTHER) &&
               take_text(t, column, value->bytes, cell);
    case COLUMN_BINARY:
        return kind == SERDE_BYTES && take_text(t, column, value->bytes, cell);
    case COLUMN_DATE:
        cell->number = kind == SERDE_DATE ? value->seconds / DAY_S : 0;
        return kind == SERDE_DATE;
    case COLUMN_TIMESTAMP:
        if (kind == SERDE_TIMESTAMP) {
            cell->number =
                value->seconds * SECOND_US +
                (column->precision == 3 ? value->nanos / 1000000 * 1000 : value->nanos / 1000);
        }
        return kind == SERDE_TIMESTAMP;
    case COLUMN_ARRAY:
        return kind == SERDE_ARRAY && !(t->has_keys && value->count == strlen(PLACEHOLDER)) &&
               take_nested(t, column, value, cell);
    case COLUMN_MAP:
        return kind == SERDE_MAP && take_nested(t, column, value, cell) &&
               (cell->count < 2 || map_drop_repeated_keys(column, cell, &t->arena) == STATUS_OK);
    case COLUMN_STRUCT:
    case COLUMN_TYPES:
    default:
        return kind == SERDE_ROW && take_nested(t, column, value, cell);
    }
}

/* The items of a row that follow those of its columns are fields without one. */
static bool take_nested(struct serde_table *t, const struct column *column,
                        const struct serde_value *value, struct cell *cell)
{
    const bool is_row = column->type == COLUMN_STRUCT, is_map = column->type == COLUMN_MAP;
    const size_t count = is_row ? column->child_count : value->count;
    t->cells += count;
    if (count == 0 || t->cells > ROW_CELLS_MAX) {
        return count == 0;
    }
    struct cell *cells = cell->first = arena_take(&t->arena, count * sizeof(*cells));
    cell->count = is_map ? count / 2 : count;
    for (size_t i = 0; cells != NULL && i < value->count; i++) {
        if (i >= count ? value->items[i].kind != SERDE_NULL
                       : !take_value(t, &column->children[is_row ? i : i & is_map],
                                     &value->items[i], &cells[i])) {
            return false;
        }
        if (!is_row && i > 0) {
            cells[i - 1].next = &cells[i];
        }
    }
    return cells != NULL;
}

/* A double has a float's exact value, as in take_value(), and not that of its shortest text. */
static void widen_floats(const struct column *column, const struct serde_value *value)
{
    if (value->kind == SERDE_FLOAT && column->type == COLUMN_DOUBLE) {
        ((struct serde_value *)(uintptr_t)value)->kind = SERDE_DOUBLE; /* it is in our arena */
    }
    const bool is_row = value->kind == SERDE_ROW && column->type == COLUMN_STRUCT;
    const bool is_list = (value->kind == SERDE_ARRAY && column->type == COLUMN_ARRAY) ||
                         (value->kind == SERDE_MAP && column->type == COLUMN_MAP);
    for (size_t i = 0; i < (is_row ? column->child_count : is_list ? value->count : 0); i++) {
        widen_floats(&column->children[i % column->child_count], &value->items[i]);
    }
}

/* NOLINTEND(misc-no-recursion) */

/* A database is sent the digits of a number, and the JSON of a nested value. */
static bool take_for_database(struct serde_table *t, const struct column *column,
                              const struct serde_value *value, struct cell *cell)
{
    cell->text = bytes_of("", 0);
    if (column_is_nested(column) || !take_value(t, column, value, cell)) {
        return false;
    }
    if (!column_is_number(column)) {
        return true;
    }
    widen_floats(column, value);
    t->digits.size = 0;
    return serde_value_json(value, &t->digits, &(struct error){0}) == STATUS_OK &&
           (cell->text = arena_copy(&t->arena, buf_bytes(&t->digits))).data != NULL;
}

struct cell *serde_table_cells(struct serde_table *t, const struct row_reader *reader,
                               bool *out_is_whole)
{
    const size_t count = t->columns->count;
    /* They are in our arena. */
    struct serde_value *values = (struct serde_value *)(uintptr_t)t->row.value.items;
    struct cell *cells =
        t->row.value.kind == SERDE_ROW ? arena_take(&t->arena, count * sizeof(*cells)) : NULL;
    bool is_whole = cells != NULL && !t->row.is_deletion;
    t->cells = count;
    t->has_keys = reader->is_key != NULL;
    for (size_t i = 0; cells != NULL && i < count; i++) {
        const struct column *column = &t->columns->column[i];
        if (values[i].kind == SERDE_NULL) {
            cells[i].member = values[i].is_absent ? NULL : CELL_GIVEN;
            is_whole &= !t->has_keys || !reader->is_key[i];
        } else if (column != t->deleted &&
                   (reader->keeps_nested ? take_for_database(t, column, &values[i], &cells[i])
                                         : take_value(t, column, &values[i], &cells[i]))) {
            cells[i].member = CELL_GIVEN;
        } else {
            cells[i] = (struct cell){0};
            is_whole = false;
        }
    }
    for (size_t i = count; is_whole && i < t->row.value.count; i++) {
        is_whole = values[i].kind == SERDE_NULL;
    }
    cells = t->cells <= ROW_CELLS_MAX ? cells : NULL;
    for (size_t i = 0; cells != NULL && i < count; i++) {
        if (cells[i].is_set) {
            values[i] = (struct serde_value){.is_absent = true};
        }
    }
    *out_is_whole = is_whole && cells != NULL;
    return cells;
}

enum status serde_table_json(struct serde_table *t, struct buf *out, struct error *error)
{
    struct error why;
    if (t->row.value.kind != SERDE_ROW) {
        return explain_failure(t, serde_decode(t->writer->schema, &t->record, out, NULL, &why),
                               &why, error);
    }
    if (t->columns->count > 0) {
        widen_floats(t->columns->all[0], &t->row.value);
    }
    enum status status = serde_value_json(&t->row.value, out, &why);
    if (status == STATUS_OK && t->row.is_deletion) {
        const char *end = ",\"" CHANGE_DELETED "\":true}";
        out->size--;
        end += out->data[out->size - 1] == '{';
        status = buf_append(out, end, strlen(end));
    }
    return explain_failure(t, status, &why, error);
}
