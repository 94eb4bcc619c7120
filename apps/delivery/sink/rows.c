#include "apps/delivery/sink/rows.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "apps/delivery/record/convert.h"
#include "base/arena.h"
#include "base/cleanup.h"
#include "base/hex.h"

enum { CELL_BYTES = 64, DAY_S = 86400 };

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
        const char *name = columns->column[i].name;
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
    enum status status = add_text(out, "\\\\x");
    status = status == STATUS_OK ? buf_reserve(out, 2 * data.size + 1) : status;
    if (status == STATUS_OK) {
        hex_write(data.data, data.size, (char *)out->data + out->size);
        out->size += 2 * data.size;
    }
    return status;
}

static void write_moment(int64_t seconds, int64_t ms, bool with_time, char out[CELL_BYTES])
{
    time_t at = (time_t)seconds;
    struct tm tm = {0};
    (void)gmtime_r(&at, &tm);
    long year = tm.tm_year + 1900L; /* there is no year 0: 1 BC is before 1 */
    int length = snprintf(out, CELL_BYTES, "%04ld-%02d-%02d", year > 0 ? year : 1 - year,
                          tm.tm_mon + 1, tm.tm_mday);
    if (with_time) {
        length += snprintf(out + length, CELL_BYTES - (size_t)length, " %02d:%02d:%02d.%03d+00",
                           tm.tm_hour, tm.tm_min, tm.tm_sec, (int)ms);
    }
    (void)snprintf(out + length, CELL_BYTES - (size_t)length, "%s", year > 0 ? "" : " BC");
}

static void write_real(double value, char out[CELL_BYTES])
{
    if (isnan(value) || isinf(value)) {
        (void)snprintf(out, CELL_BYTES, "%s",
                       isnan(value) ? "NaN"
                       : value < 0  ? "-Infinity"
                                    : "Infinity");
    } else {
        (void)snprintf(out, CELL_BYTES, "%.17g", value);
    }
}

static enum status add_cell(enum column_type type, const struct cell *cell, struct buf *out)
{
    char text[CELL_BYTES];
    int64_t n = cell->number;
    if (!cell->is_set) {
        return add_text(out, "\\N");
    }
    switch (type) {
    case COLUMN_STRING:
        return add_escaped(cell->bytes, out);
    case COLUMN_BINARY:
        return add_binary(cell->bytes, out);
    case COLUMN_BOOLEAN:
        return add_text(out, n != 0 ? "t" : "f");
    case COLUMN_FLOAT:
    case COLUMN_DOUBLE:
        write_real(cell->real, text);
        break;
    case COLUMN_DATE:
        write_moment(n * DAY_S, 0, false, text);
        break;
    case COLUMN_TIMESTAMP: {
        int64_t ms = (n % 1000 + 1000) % 1000;
        write_moment((n - ms) / 1000, ms, true, text);
        break;
    }
    case COLUMN_TINYINT:
    case COLUMN_SMALLINT:
    case COLUMN_INT:
    case COLUMN_BIGINT:
    case COLUMN_TYPES:
    default:
        (void)snprintf(text, sizeof(text), "%lld", (long long)n);
        break;
    }
    return add_text(out, text);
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
    bool good = ends != NULL && records != NULL && items != NULL;
    rows->capacity = good ? more : rows->capacity;
    return good;
}

static enum status end_row(struct rows *rows, struct bytes record, const struct item *item)
{
    if (!make_room(rows) || buf_append(&rows->text, "\n", 1) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    rows->records[rows->count] = record;
    rows->items[rows->count] = item;
    rows->ends[rows->count++] = rows->text.size;
    return STATUS_OK;
}

/* One or several objects, one after another. */
static enum status add_objects(const struct columns *columns, struct bytes record,
                               const struct item *item, struct cell *cells, struct rows *rows,
                               struct receipt *receipt)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    enum status status = STATUS_OK;
    do {
        struct error error = {0};
        struct bytes one;
        enum status fits = convert_next(columns, &record, &arena, cells, &one, &error);
        if (fits == STATUS_OK) {
            for (size_t i = 0; i < columns->count && status == STATUS_OK; i++) {
                status = i == 0 ? STATUS_OK : buf_append(&rows->text, "\t", 1);
                status = status == STATUS_OK
                             ? add_cell(columns->column[i].type, &cells[i], &rows->text)
                             : status;
            }
            status = status == STATUS_OK ? end_row(rows, one, item) : status;
        } else {
            receipt->refused++;
            status = fits == STATUS_NO_MEMORY
                         ? fits
                         : convert_fail(one, item->arrival_ms, fits, error.text, &receipt->failed);
        }
    } while (status == STATUS_OK && convert_has_more(record));
    return status;
}

enum status rows_make(const struct parcel *parcel, struct rows *out, struct receipt *receipt)
{
    const struct columns *columns = parcel->columns;
    AUTO(free_pointer) struct cell *cells = calloc(columns->count + 1, sizeof(*cells));
    struct group_reader in = group_reader_at(parcel->group, 0);
    struct bytes record;
    const struct item *item;
    enum status status = cells == NULL ? STATUS_NO_MEMORY : STATUS_OK;
    while (status == STATUS_OK && (item = group_next(&in, &record)) != NULL) {
        if (columns->count > 0) {
            status = add_objects(columns, record, item, cells, out, receipt);
        } else {
            status = add_escaped(record, &out->text);
            status = status == STATUS_OK ? end_row(out, record, item) : status;
        }
    }
    return status;
}

struct bytes rows_text(const struct rows *rows, size_t first, size_t count)
{
    size_t from = first == 0 ? 0 : rows->ends[first - 1];
    return bytes_of(rows->text.data + from, count == 0 ? 0 : rows->ends[first + count - 1] - from);
}

void rows_release(struct rows *rows)
{
    buf_release(&rows->text);
    free(rows->ends);
    free(rows->records);
    free((void *)rows->items);
    *rows = (struct rows){0};
}
