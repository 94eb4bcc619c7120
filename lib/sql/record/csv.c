/* CSV to rows: a header, and what shows that a text has another delimiter. */
#include <stdarg.h>
#include <stdio.h>

#include "base/text.h"
#include "lib/record/names.h"
#include "lib/sql/record/internal.h"

enum { HEADER_FIELDS_MAX = 16384 };

static struct csv csv_of(const struct record_reader *reader, struct bytes text, struct arena *arena)
{
    const struct record_format *format = &reader->format;
    bool is_line_end = bytes_equal(format->row_delimiter, bytes_of("\n", 1));
    return (struct csv){
        .rest = text,
        .delimiter = format->delimiter.size > 0 ? format->delimiter : bytes_of(",", 1),
        .row_delimiter = is_line_end ? bytes_of(NULL, 0) : format->row_delimiter,
        .arena = arena,
    };
}

/* It takes the place of an earlier error of the row: a value that does not fit follows from it. */
__attribute__((format(printf, 2, 3))) static void malformed(struct record_error *error,
                                                            const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(error->text, sizeof(error->text), format, arguments);
    va_end(arguments);
    error->name = "MALFORMED_RECORD";
}

/* A line with too few fields that looks like one of another delimiter. */
static void check_delimiter(const struct record_reader *reader, const struct csv *csv,
                            struct bytes line, size_t fields, struct record_error *error)
{
    static const char others[] = ",;\t|";
    for (const char *other = others; *other; other++) {
        size_t count = 1;
        bool is_quoted = false;
        for (size_t at = 0; at < line.size; at++) {
            is_quoted ^= line.data[at] == '"';
            count += !is_quoted && line.data[at] == (uint8_t)*other;
        }
        if (count > fields && (fields == 1 || count >= reader->field_count) &&
            !memchr(csv->delimiter.data, *other, csv->delimiter.size)) {
            malformed(error,
                      "the line has %zu of %zu fields, and another delimiter: write %s '%.*s'",
                      fields, reader->field_count,
                      reader->format.has_options ? "'csv.field-delimiter' =" : "COLUMN DELIMITER",
                      *other == '\t' ? 2 : 1, *other == '\t' ? "\\t" : other);
            return;
        }
    }
}

static bool is_blank(struct bytes text)
{
    while (text.size > 0 && text.data[text.size - 1] == ' ') {
        text.size--;
    }
    return text.size == 0;
}

/* ---- the header ---- */

#define PUT_ROWS "put a file with weir put --rows, and read it as JSON"

static const char *header_option(const struct record_reader *reader)
{
    return reader->format.has_options ? "'csv.header'" : "HEADER";
}

bool record_has_header(const struct record_reader *reader, struct bytes text, struct arena *arena)
{
    struct csv csv = csv_of(reader, utf8_unmarked(text), arena);
    size_t found = 0;
    for (bool is_last = !csv_next_line(&csv); !is_last && found < reader->count;) {
        struct bytes field;
        (void)csv_next(&csv, &field, &is_last);
        for (size_t i = 0; i < reader->count; i++) {
            found += names_match_loosely(field, reader->columns[i].name);
        }
    }
    return found >= reader->count;
}

/* Whether the field is a value of the column, and not of one that takes any text. */
static bool is_value(const struct record_column *column, struct bytes field, struct arena *arena)
{
    union cell cell;
    struct record_error ignored;
    return (type_is_number(column->type) || type_is_time(column->type)) &&
           cell_from_text(column, field, true, arena, &cell, &ignored);
}

/* Columns are found by their names if all are there, else by their places. False: neither is safe. */
static bool read_header(struct record_reader *reader, struct csv *csv, struct record_error *error)
{
    const uint8_t *from = csv->rest.data;
    size_t count = 0, filled = 0, found = 0, missing = SIZE_MAX;
    bool has_values = false, has_moved = false;
    for (size_t i = 0; i < reader->count; i++) {
        reader->places[i] = SIZE_MAX;
    }
    for (bool is_last = false; !is_last && count < HEADER_FIELDS_MAX; count++) {
        struct bytes field;
        (void)csv_next(csv, &field, &is_last);
        filled += !is_blank(field);
        has_values |= count < reader->count && is_value(&reader->columns[count], field, csv->arena);
        for (size_t i = 0; i < reader->count; i++) {
            bool is_first = reader->places[i] == SIZE_MAX || i == count;
            if (is_first && names_match_loosely(field, reader->columns[i].name)) {
                reader->places[i] = count;
            }
        }
    }
    for (size_t i = 0; i < reader->count; i++) {
        missing = missing == SIZE_MAX && reader->places[i] == SIZE_MAX ? i : missing;
        found += reader->places[i] != SIZE_MAX;
        has_moved |= reader->places[i] != SIZE_MAX && reader->places[i] != i;
    }
    reader->field_count = missing == SIZE_MAX || count > reader->count ? count : reader->count;
    for (size_t i = 0; missing != SIZE_MAX && i < reader->count; i++) {
        reader->places[i] = i;
    }
    if (missing != SIZE_MAX && has_values) {
        malformed(error, "the first line has values, not column names: remove %s",
                  header_option(reader));
    } else if (found == 0 && filled < reader->count) {
        malformed(error, "the header has %zu of %zu names: remove any lines before it", filled,
                  reader->count);
        check_delimiter(reader, csv, bytes_of(from, (size_t)(csv->rest.data - from)), count, error);
    } else if (missing != SIZE_MAX && (has_moved || count > reader->count)) {
        malformed(error, "the header has no column \"%.*s\"",
                  NAME_ARGUMENTS(reader->columns[missing].name));
    }
    return !error->name;
}

/* ---- rows ---- */

static void take_field(const struct record_reader *reader, size_t i, struct bytes text,
                       const struct record_sink *sink, struct record_error *error)
{
    const struct record_column *column = &reader->columns[i];
    struct column *to = &sink->batch->columns[sink->first + i];
    size_t row = sink->batch->count, offset;
    bool takes_blanks = type_is_text(column->type) && !column_is_canonical(column);
    if (error->name || column_is_skipped(column) || (!takes_blanks && is_blank(text))) {
        return;
    }
    const char *encoding =
        reader->is_lenient || utf8_is_valid(text) ? NULL : record_encoding(text, &offset);
    to->nulls[row] = 0;
    if (column->is_unused || column->nulls_misfits) {
        to->nulls[row] = encoding || !cell_from_text(column, text, true, sink->arena,
                                                     &to->cells[row], &(struct record_error){0});
    } else if (encoding) {
        malformed(error, "the text of column \"%.*s\" is %s", NAME_ARGUMENTS(column->name),
                  encoding);
    } else if (!cell_from_text(column, text, true, sink->arena, &to->cells[row], error) &&
               names_match_loosely(text, column->name) && !reader->format.has_header) {
        coercion_with(column, text,
                      reader->has_one_line ? ": this is a header line; " PUT_ROWS
                      : reader->format.has_options
                          ? ": for a header line, add 'csv.header' = 'true'"
                          : ": for a header line, write HEADER after FORMAT CSV",
                      error);
    }
}

static void take_fields(const struct record_reader *reader, size_t place, struct bytes text,
                        const struct record_sink *sink, struct record_error *error)
{
    if (!reader->format.has_header && place < reader->count) {
        take_field(reader, place, text, sink, error);
    }
    for (size_t i = 0; reader->format.has_header && i < reader->count; i++) {
        if (reader->places[i] == place) {
            take_field(reader, i, text, sink, error);
        }
    }
}

/* False: the line is one of a table's empty rows, which spreadsheets write as ",,,". */
static bool read_row(const struct record_reader *reader, struct csv *csv,
                     const struct record_sink *sink, struct record_error *error)
{
    const uint8_t *from = csv->rest.data;
    size_t count = 0, filled = 0;
    for (size_t i = 0; i < reader->count; i++) {
        sink->batch->columns[sink->first + i].nulls[sink->batch->count] = 1;
    }
    for (bool is_last = false; !is_last; count++) {
        struct bytes text;
        enum csv_field field = csv_next(csv, &text, &is_last);
        if (field == CSV_NO_CLOSING_QUOTE) {
            malformed(error, "field %zu has no closing quote", count + 1);
            error->skips_rest = true;
            return true;
        }
        if (field == CSV_TEXT_BEHIND_QUOTE && !reader->is_lenient) {
            malformed(error, "field %zu continues after its closing quote", count + 1);
        }
        filled = is_blank(text) ? filled : count + 1;
        take_fields(reader, count, text, sink, error);
    }
    if (filled > reader->field_count && !reader->is_lenient) {
        malformed(error,
                  "the line has %zu fields, but there are %zu columns: declare a column for each "
                  "field, and put text that has the delimiter in quotes",
                  filled, reader->field_count);
    } else if (count < reader->field_count && !reader->is_lenient) {
        check_delimiter(reader, csv, bytes_of(from, (size_t)(csv->rest.data - from)), count, error);
    }
    return filled > 0 || !reader->is_table || reader->is_lenient;
}

void csv_record(struct record_reader *reader, struct bytes record, const struct record_sink *sink)
{
    struct csv csv = csv_of(reader, record, sink->arena);
    struct record_error error = {.skips_rest = true};
    const char *encoding = reader->is_lenient ? NULL : encoding_by_beginning(record);
    if (encoding) {
        malformed(&error, "the record is %s%s", encoding, gzip_advice(reader, record));
        sink->error(sink->context, &error);
        return;
    }
    csv_skip_separator_line(&csv);
    reader->has_one_line = !reader->is_table && !memchr(record.data, '\n', record.size);
    bool has_header = reader->format.has_header && !(reader->is_table && reader->has_read_header);
    if (has_header && csv_next_line(&csv)) {
        reader->has_read_header = true;
        error.offset = (size_t)(csv.rest.data - record.data);
        bool is_header = read_header(reader, &csv, &error);
        if (!reader->is_table && !csv_next_line(&csv) &&
            !record_has_header(reader, record, sink->arena)) {
            malformed(&error,
                      "the record's only line is taken for a header: remove %s, or " PUT_ROWS,
                      header_option(reader));
            is_header = false;
        }
        if (!is_header) {
            sink->error(sink->context, &error);
            return;
        }
    }
    while (csv_next_line(&csv)) {
        error.name = NULL;
        error.skips_rest = false;
        error.offset = (size_t)(csv.rest.data - record.data);
        if (!read_row(reader, &csv, sink, &error)) {
            continue;
        }
        if (!error.name && nulls_are_allowed(reader, sink, &error)) {
            sink->row(sink->context);
        } else {
            sink->error(sink->context, &error);
        }
    }
}
