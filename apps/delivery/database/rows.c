#include "apps/delivery/database/rows.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "apps/delivery/database/time_array.h"
#include "apps/delivery/record/tombstone.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/date.h"
#include "base/hex.h"
#include "base/json.h"
#include "base/text.h"
#include "lib/record/debezium.h"
#include "lib/record/scalar.h"
#include "lib/record/scan.h"
#include "lib/record/times.h"

enum { CELL_BYTES = 64, ARRAY_DIMENSIONS_MAX = 6 };

static const char null_text[] = "\\N";

/* ---- names ---- */

static enum status add_text(struct buf *out, const char *text)
{
    return buf_append(out, text, strlen(text));
}

static enum status add_quoted(const char *name, size_t length, bool lower, struct buf *out)
{
    enum status status = buf_append(out, "\"", 1);
    for (size_t i = 0; i < length && status == STATUS_OK; i++) {
        char c = lower ? (char)tolower((unsigned char)name[i]) : name[i];
        status = c == '"' ? add_text(out, "\"\"") : buf_append(out, &c, 1);
    }
    return status == STATUS_OK ? buf_append(out, "\"", 1) : status;
}

enum status rows_table(const char *name, struct buf *out)
{
    enum status status = STATUS_OK;
    while (*name != '\0' && status == STATUS_OK) {
        bool quoted = *name == '"';
        name += quoted;
        size_t length = strcspn(name, quoted ? "\"" : ".");
        status = add_quoted(name, length, !quoted, out);
        name += length;
        name += quoted && *name == '"';
        if (*name == '.') {
            name++;
            status = status == STATUS_OK ? buf_append(out, ".", 1) : status;
        }
    }
    return status;
}

enum status rows_columns(const struct columns *columns, struct buf *out)
{
    enum status status = add_text(out, columns->count == 0 ? "(\"data\"" : "(");
    for (size_t i = 0; i < columns->count && status == STATUS_OK; i++) {
        const char *name = columns->column[i].database_name;
        status = i == 0 ? STATUS_OK : buf_append(out, ",", 1);
        status = status == STATUS_OK ? add_quoted(name, strlen(name), false, out) : status;
    }
    return status == STATUS_OK ? buf_append(out, ")", 1) : status;
}

/* ---- cells ---- */

/* With the four characters escaped that mean something in a COPY. */
static enum status add_escaped(struct bytes text, struct buf *out)
{
    enum status status = buf_reserve(out, 2 * text.size);
    for (size_t i = 0; i < text.size && status == STATUS_OK; i++) {
        char c = (char)text.data[i];
        char escaped = c == '\n'   ? 'n'
                       : c == '\r' ? 'r'
                       : c == '\t' ? 't'
                       : c == '\\' ? '\\'
                                   : '\0';
        if (escaped != '\0') {
            out->data[out->size++] = '\\';
        }
        out->data[out->size++] = (uint8_t)(escaped != '\0' ? escaped : c);
    }
    return status;
}

static enum status add_binary(struct bytes data, struct buf *out)
{
    enum status status = add_text(out, "\\x");
    status = status == STATUS_OK ? buf_reserve(out, 2 * data.size + 1) : status;
    if (status == STATUS_OK) {
        hex_write(data.data, data.size, (char *)out->data + out->size);
        out->size += 2 * data.size;
    }
    return status;
}

/* The server would store the characters of X'3F', which inferred columns take for a string. */
static enum status add_bytea_string(struct bytes text, struct buf *out)
{
    AUTO(arena_release) struct arena arena = {0};
    if (scalar_read_hex(text, &arena, &text)) {
        return add_binary(text, out);
    }
    return arena.failed     ? STATUS_NO_MEMORY
           : text.size == 0 ? STATUS_OK
                            : buf_append(out, text.data, text.size);
}

static void write_moment(int64_t us, bool with_time, char out[CELL_BYTES])
{
    int64_t seconds = times_floor(us, SECOND_US), days = times_floor(seconds, DAY_S);
    int second = (int)(seconds - days * DAY_S), fraction = (int)(us - seconds * SECOND_US);
    struct date date = date_of_days(days);
    int year = (int)date.year; /* there is no year 0: 1 BC is before 1 */
    int length = snprintf(out, CELL_BYTES, "%04d-%02d-%02d", year > 0 ? year : 1 - year, date.month,
                          date.day);
    if (with_time) {
        bool is_ms = fraction % 1000 == 0;
        length += snprintf(out + length, CELL_BYTES - (size_t)length, " %02d:%02d:%02d.%0*d+00",
                           second / 3600, second / 60 % 60, second % 60, is_ms ? 3 : 6,
                           is_ms ? fraction / 1000 : fraction);
    }
    (void)snprintf(out + length, CELL_BYTES - (size_t)length, "%s", year > 0 ? "" : " BC");
}

/* The record's own digits: a numeric or text column keeps all that it is given. */
static enum status add_number(const struct cell *cell, bool is_integer, struct buf *out)
{
    char text[CELL_BYTES];
    struct numeral numeral;
    int128 whole = 0;
    bool is_whole = false;
    if (!numeral_read(cell->text, &numeral)) { /* never a decimal */
        (void)snprintf(text, sizeof(text), "%.17g", cell->real);
        return add_text(out, isnan(cell->real)    ? "NaN"
                             : !isinf(cell->real) ? text
                             : cell->real < 0     ? "-Infinity"
                                                  : "Infinity");
    }
    return is_integer && numeral_scale(&numeral, 0, &whole, &is_whole) && is_whole
               ? add_text(out, numeral_write(whole, 0, text))
               : buf_append(out, cell->text.data, cell->text.size);
}

/* Programs often put JSON into a string. */
static bool holds_document(struct bytes text, bool may_be_scalar)
{
    struct json_reader json = scan_of(text, NULL);
    uint8_t first = json_peek(&json);
    return (may_be_scalar || first == '{' || first == '[') && scan_value(&json, NULL) &&
           scan_trimmed(bytes_of(json.at, (size_t)(json.end - json.at))).size == 0;
}

/* A string, alone or as an element, before any escaping. */
static enum status add_string(struct rows_column in_table, const struct cell *cell, struct buf *out)
{
    int64_t us = 0;
    if (in_table.type.oid == OID_BYTEA) {
        return add_bytea_string(cell->text, out);
    }
    if (in_table.is_json && cell->is_quoted &&
        !holds_document(cell->text, in_table.gets_json_text)) {
        AUTO(json_release) struct json json = {0};
        json_text(&json, NULL, cell->text);
        return json.failed ? STATUS_NO_MEMORY : buf_append(out, json.out.data, json.out.size);
    }
    if (in_table.drops_zone && times_has_offset(cell->text, &us)) {
        char text[CELL_BYTES];
        write_moment(us, true, text);
        return add_text(out, text);
    }
    return cell->text.size == 0 ? STATUS_OK : buf_append(out, cell->text.data, cell->text.size);
}

/* A value that is not null, before any escaping. Nested ones are the record's JSON. */
static enum status add_value(const struct column *column, const struct cell *cell,
                             struct rows_column in_table, struct buf *out)
{
    char text[CELL_BYTES];
    enum status status = STATUS_OK;
    switch (column->type) {
    case COLUMN_BOOLEAN:
        return add_text(out, cell->number != 0 ? "t" : "f");
    case COLUMN_TINYINT:
    case COLUMN_SMALLINT:
    case COLUMN_INT:
    case COLUMN_BIGINT:
        (void)snprintf(text, sizeof(text), "%lld", (long long)cell->number);
        return add_text(out, text);
    case COLUMN_FLOAT:
    case COLUMN_DOUBLE:
    case COLUMN_DECIMAL:
        return add_number(cell, in_table.is_integer, out);
    case COLUMN_DATE:
        write_moment(cell->number * DAY_S * SECOND_US, false, text);
        return add_text(out, text);
    case COLUMN_TIMESTAMP:
        write_moment(cell->number, true, text);
        return add_text(out, text);
    case COLUMN_BINARY:
        return add_binary(cell->text, out);
    case COLUMN_ARRAY:
        if (cell->text.data[0] != '[') { /* a single value is a list of one */
            status = add_text(out, "[");
            status =
                status == STATUS_OK ? buf_append(out, cell->text.data, cell->text.size) : status;
            return status == STATUS_OK ? add_text(out, "]") : status;
        }
        break;
    case COLUMN_STRING:
        return add_string(in_table, cell, out);
    case COLUMN_MAP:
    case COLUMN_STRUCT:
    case COLUMN_TYPES:
    default:
        break;
    }
    return cell->text.size == 0 ? STATUS_OK : buf_append(out, cell->text.data, cell->text.size);
}

/* ---- arrays: {"a",NULL,"b \"c\""} ---- */

static enum status add_element(struct bytes text, struct buf *out)
{
    enum status status = buf_reserve(out, 2 * text.size + 2);
    if (status != STATUS_OK) {
        return status;
    }
    out->data[out->size++] = '"';
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == '"' || text.data[i] == '\\') {
            out->data[out->size++] = '\\';
        }
        out->data[out->size++] = text.data[i];
    }
    out->data[out->size++] = '"';
    return STATUS_OK;
}

/* NOLINTNEXTLINE(misc-no-recursion): at most COLUMN_DEPTH_MAX deep */
static enum status add_array(const struct column *column, const struct cell *cell,
                             struct rows_column in_table, struct buf *out)
{
    AUTO(buf_release) struct buf text = {0};
    const struct column *element = &column->children[0];
    enum status status = add_text(out, "{");
    for (const struct cell *at = cell->first; at != NULL && status == STATUS_OK; at = at->next) {
        text.size = 0;
        if (!at->is_set) {
            status = add_text(out, "NULL");
        } else if (element->type == COLUMN_ARRAY) {
            status = add_array(element, at, in_table, out);
        } else {
            status = add_value(element, at, in_table, &text);
            status = status == STATUS_OK ? add_element(buf_bytes(&text), out) : status;
        }
        status = status == STATUS_OK && at->next != NULL ? add_text(out, ",") : status;
    }
    return status == STATUS_OK ? add_text(out, "}") : status;
}

/* The same of a list that a string column has taken; `json` is behind its bracket. INVALID: an element
 * is not valid Unicode. */
/* NOLINTNEXTLINE(misc-no-recursion): at most ARRAY_DIMENSIONS_MAX deep */
static enum status add_json_array(struct json_reader *json, struct rows_column in_table,
                                  unsigned dimensions, struct buf *out)
{
    AUTO(buf_release) struct buf value = {0};
    enum status status = add_text(out, "{");
    while (status == STATUS_OK && !json_take(json, ']')) {
        struct bytes text;
        if (json_peek(json) == '"') {
            struct cell cell = {.is_quoted = true};
            value.size = 0;
            status = scan_text(json, &cell.text);
            status = status == STATUS_OK ? add_string(in_table, &cell, &value) : status;
            status = status == STATUS_OK ? add_element(buf_bytes(&value), out) : status;
        } else if (dimensions < ARRAY_DIMENSIONS_MAX && json_take(json, '[')) {
            status = add_json_array(json, in_table, dimensions + 1, out);
        } else if (json_take_word(json, "null")) {
            status = add_text(out, "NULL");
        } else {
            status = scan_value(json, &text) ? add_element(text, out) : STATUS_INVALID;
        }
        status = status == STATUS_OK && json_take(json, ',') ? add_text(out, ",") : status;
    }
    return status == STATUS_OK ? add_text(out, "}") : status;
}

/* ---- strings, which the database parses ---- */

static enum status add_time_array(struct rows_column in_table, struct bytes text, struct buf *out)
{
    enum status status = STATUS_OK;
    for (struct time_array array = {.rest = text}; status == STATUS_OK && array.rest.size > 0;) {
        const struct cell token = {.text = time_array_take(&array)};
        status = add_string(in_table, &token, out);
    }
    return status;
}

static const char *why_ambiguous(struct bytes text)
{
    int64_t us = 0;
    const char *why = times_read_timestamp(text, true, &us);
    return times_is_ambiguous_order(why) ? why : NULL;
}

/* The same of the strings in a JSON list, at any depth. */
static const char *why_any_ambiguous(struct bytes list)
{
    AUTO(arena_release) struct arena arena = {0};
    struct json_reader json = scan_of(list, &arena);
    const char *why = NULL;
    while (why == NULL && json.at < json.end) {
        struct bytes text;
        if (*json.at != '"') {
            json.at++;
        } else if (scan_text(&json, &text) == STATUS_OK) {
            why = why_ambiguous(text);
        } else {
            break; /* it is no time for the server either */
        }
    }
    return why;
}

/* Why the server would misread the value, as 01/02/2026 by its DateStyle; NULL: it would not. */
static const char *why_misread(const struct column *column, struct rows_column in_table,
                               const struct cell *cell)
{
    const struct column *element = column;
    while (element->type == COLUMN_ARRAY) {
        element = &element->children[0];
    }
    if (!in_table.is_time || element->type != COLUMN_STRING || !cell->is_set ||
        cell->text.size == 0) {
        return NULL;
    }
    if (!in_table.is_array) {
        return why_ambiguous(cell->text);
    }
    if (!cell->is_quoted) {
        return why_any_ambiguous(cell->text);
    }
    const char *why = NULL;
    for (struct time_array array = {.rest = cell->text}; why == NULL && array.rest.size > 0;) {
        why = why_ambiguous(time_array_take(&array));
    }
    return why;
}

/* The same for what Debezium writes without a schema: microseconds, and base64. */
static const char *why_still_encoded(const struct column *column, struct rows_column in_table,
                                     const struct cell *cell)
{
    while (cell != NULL && cell->is_set && column->type == COLUMN_ARRAY) {
        column = &column->children[0];
        cell = cell->first;
        while (cell != NULL && !cell->is_set) {
            cell = cell->next;
        }
    }
    struct numeral number;
    if (cell == NULL || !cell->is_set || cell->text.size == 0) {
        return NULL;
    }
    if (in_table.type.oid == OID_INTERVAL && numeral_read(cell->text, &number)) {
        return DEBEZIUM_UNKNOWN_UNIT;
    }
    bool is_text = in_table.type.oid == OID_BYTEA && column->type == COLUMN_STRING;
    return is_text && cell->text.data[cell->text.size - 1] != '\'' ? "declare it as binary" : NULL;
}

/* VALIDATION. */
static enum status check_values(const struct columns *columns, const struct rows_column *table,
                                const struct cell *cells, struct error *error)
{
    for (size_t i = 0; table != NULL && i < columns->count; i++) {
        const char *why = why_misread(&columns->column[i], table[i], &cells[i]);
        if (why == NULL && columns->is_debezium) {
            why = why_still_encoded(&columns->column[i], table[i], &cells[i]);
        }
        if (why != NULL) {
            return error_set(
                error, STATUS_VALIDATION,
                "Data does not match the table. Column %.40s cannot take the value: %s.",
                columns->column[i].database_name, why);
        }
    }
    return STATUS_OK;
}

/* A value that is not null, as the table's column takes it. */
static enum status add_cell(const struct column *column, struct rows_column in_table,
                            const struct cell *cell, struct buf *scratch, struct buf *out)
{
    AUTO(arena_release) struct arena arena = {0};
    struct json_reader json = scan_of(cell->text, &arena);
    enum status status = STATUS_OK;
    scratch->size = 0;
    bool is_string_for_array = column->type == COLUMN_STRING && in_table.is_array;
    if (is_string_for_array && cell->is_quoted && in_table.drops_zone) {
        status = add_time_array(in_table, cell->text, scratch);
    } else if (is_string_for_array) {
        bool is_list = !cell->is_quoted && json_take(&json, '[');
        status = is_list ? add_json_array(&json, in_table, 1, scratch) : STATUS_INVALID;
        if (status == STATUS_INVALID) { /* the database judges it */
            return add_escaped(cell->text, out);
        }
    } else if (column->type == COLUMN_ARRAY && in_table.is_array) {
        status = add_array(column, cell, in_table, scratch);
    } else {
        status = add_value(column, cell, in_table, scratch);
    }
    return status == STATUS_OK ? add_escaped(buf_bytes(scratch), out) : status;
}

/* ---- rows ---- */

static bool make_room(struct rows *rows)
{
    if (rows->count < rows->capacity) {
        return true;
    }
    size_t more = rows->capacity == 0 ? 256 : 2 * rows->capacity;
    size_t *ends = realloc(rows->ends, more * sizeof(*ends));
    rows->ends = ends != NULL ? ends : rows->ends;
    struct bytes *records = realloc(rows->records, more * sizeof(*records));
    rows->records = records != NULL ? records : rows->records;
    const struct item **items = realloc((void *)rows->items, more * sizeof(*items));
    rows->items = items != NULL ? items : rows->items;
    bool *is_deletion = realloc(rows->is_deletion, more * sizeof(*is_deletion));
    rows->is_deletion = is_deletion != NULL ? is_deletion : rows->is_deletion;
    bool good = ends != NULL && records != NULL && items != NULL && is_deletion != NULL;
    rows->capacity = good ? more : rows->capacity;
    return good;
}

static enum status end_row(struct rows *rows, const struct row *row, const struct item *item)
{
    if (!make_room(rows) || buf_append(&rows->text, "\n", 1) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    rows->records[rows->count] = row->source;
    rows->is_deletion[rows->count] = row->is_deletion;
    rows->deletion_count += row->is_deletion;
    rows->items[rows->count] = item;
    rows->ends[rows->count++] = rows->text.size;
    return STATUS_OK;
}

static enum status add_null(struct rows *rows, size_t column, bool is_gap)
{
    if (is_gap) {
        if (!ARRAY_ROOM(rows->gaps, rows->gap_count, rows->gap_capacity)) {
            return STATUS_NO_MEMORY;
        }
        rows->gaps[rows->gap_count++] = (struct rows_gap){.at = rows->text.size, .column = column};
    }
    return add_text(&rows->text, null_text);
}

static enum status add_cells(const struct columns *columns, const struct row *row,
                             struct buf *scratch, struct rows *rows)
{
    const struct cell *cells = row->cells;
    enum status status = STATUS_OK;
    for (size_t i = 0; i < columns->count && status == STATUS_OK; i++) {
        struct rows_column in_table =
            rows->table != NULL ? rows->table[i] : (struct rows_column){0};
        status = i == 0 ? STATUS_OK : buf_append(&rows->text, "\t", 1);
        if (status == STATUS_OK && cells[i].is_set) {
            rows->rounded += pg_type_rounds(in_table.type, &columns->column[i], &cells[i]);
            status = add_cell(&columns->column[i], in_table, &cells[i], scratch, &rows->text);
        } else if (status == STATUS_OK) {
            status = add_null(rows, i,
                              in_table.has_default && cells[i].member == NULL && !row->is_deletion);
        }
    }
    return status;
}

/* Whether the table's key column can hold the text of the deletion (tombstone_is_verbatim()). */
static bool holds_verbatim_key(const struct columns *columns, const struct rows *rows,
                               const struct row *row)
{
    for (size_t i = 0; rows->table != NULL && rows->is_key != NULL && i < columns->count; i++) {
        if (rows->is_key[i]) {
            return pg_type_holds_text(rows->table[i].type, row->cells[i].text);
        }
    }
    return true;
}

/* JSON has any number of objects, one after another. */
static enum status add_objects(struct row_reader *reader, struct bytes record,
                               const struct item *item, struct buf *scratch, struct rows *rows,
                               struct receipt *receipt)
{
    const bool is_json = item->writer == 0;
    struct error error;
    struct row row;
    enum status status = STATUS_OK;
    do {
        status = is_json ? row_read(reader, &record, &row, &error)
                         : decoder_row(&rows->decoder, reader, item, record, &row, &error);
        status = status == STATUS_OK ? check_values(reader->columns, rows->table, row.cells, &error)
                                     : status;
        bool is_unfit = status == STATUS_OK
                            ? row.is_deletion && !holds_verbatim_key(reader->columns, rows, &row)
                            : status == STATUS_VALIDATION;
        if (is_unfit && tombstone_is_verbatim(row.source)) {
            status = STATUS_OK;
        } else if (status == STATUS_OK) {
            row.source = is_json ? row.source : record;
            status = add_cells(reader->columns, &row, scratch, rows);
            status = status == STATUS_OK ? end_row(rows, &row, item) : status;
        } else if (status != STATUS_NOT_FOUND && status != STATUS_NO_MEMORY) {
            receipt->refused++;
            status = decoder_fail(&rows->decoder, item, is_json ? row.source : record, status,
                                  error.text, &receipt->failed);
        }
    } while (status == STATUS_OK && is_json);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

enum status rows_make(const struct parcel *parcel, struct rows *out, struct receipt *receipt)
{
    AUTO(row_reader_release)
    struct row_reader reader = {.columns = parcel->columns,
                                .unmatched = out->unmatched,
                                .keeps_nested = true,
                                .is_key = out->is_key};
    AUTO(buf_release) struct buf scratch = {0};
    struct group_reader in = group_reader_at(parcel->group, 0);
    struct bytes record;
    const struct item *item;
    enum status status = STATUS_OK;
    struct decoder *decoder = &out->decoder;
    decoder->group = parcel->group;
    decoder->columns = parcel->columns;
    while (status == STATUS_OK && (item = group_next(&in, &record)) != NULL) {
        struct bytes json = record;
        struct error error;
        if (parcel->columns->count > 0) {
            status = add_objects(&reader, record, item, &scratch, out, receipt);
        } else if ((status = decoder_json(decoder, item, &json, &error)) == STATUS_CORRUPT) {
            receipt->refused++;
            status = decoder_fail(decoder, item, record, status, error.text, &receipt->failed);
        } else if (status == STATUS_OK && (status = add_escaped(json, &out->text)) == STATUS_OK) {
            status = end_row(out, &(struct row){.source = record}, item);
        }
    }
    return status;
}

enum status rows_fill_gaps(struct rows *rows, const struct bytes *values)
{
    AUTO(buf_release) struct buf old = rows->text;
    enum status status = STATUS_OK;
    size_t from = 0, gap = 0;
    rows->text = (struct buf){0};
    for (size_t row = 0; row < rows->count && status == STATUS_OK; row++) {
        size_t end = rows->ends[row];
        for (; gap < rows->gap_count && rows->gaps[gap].at < end && status == STATUS_OK; gap++) {
            if (values[gap].data != NULL) {
                status = buf_append(&rows->text, old.data + from, rows->gaps[gap].at - from);
                status = status == STATUS_OK ? add_escaped(values[gap], &rows->text) : status;
                from = rows->gaps[gap].at + strlen(null_text);
            }
        }
        status =
            status == STATUS_OK ? buf_append(&rows->text, old.data + from, end - from) : status;
        rows->ends[row] = rows->text.size;
        from = end;
    }
    rows->gap_count = 0;
    return status;
}

void rows_release(struct rows *rows)
{
    buf_release(&rows->text);
    free(rows->ends);
    free(rows->gaps);
    free(rows->is_deletion);
    free(rows->records);
    decoder_release(&rows->decoder);
    free((void *)rows->items);
    *rows = (struct rows){0};
}
