/* The rows of CSV. They are read twice: to find the type of each column, and to write them. */
#include <inttypes.h>

#include "base/text.h"
#include "lib/record/file/internal.h"
#include "lib/record/names.h"
#include "lib/record/scalar.h"
#include "lib/record/scan.h"

/* As in files that were concatenated. */
static bool repeats_header(const struct file_reader *reader, const struct csv_line *line)
{
    bool is_same = line->extent == reader->named && reader->named > 1;
    for (size_t i = 0; is_same && i < reader->named; i++) {
        is_same = (reader->header.size > 0 ? bytes_equal : names_match_loosely)(
            scalar_trimmed(reader->fields[i]), reader->columns[i].heading);
    }
    return is_same;
}

static bool fits_header(const struct file_reader *reader, const struct csv_line *line)
{
    return line->wrong == NULL && line->extent <= reader->count &&
           (line->count >= reader->named || (reader->has_short_rows && line->count > 1));
}

static void observe_line(struct file_reader *reader, const struct csv_line *line, uint64_t number)
{
    if (fits_header(reader, line) && !repeats_header(reader, line)) {
        for (size_t i = 0; i < line->extent; i++) {
            value_observe(reader, &reader->columns[i], reader->fields[i], number);
        }
    }
}

/* Finds the types in the window, without consuming it. */
static void observe_sample(struct file_reader *reader)
{
    struct file_text ahead = {.rest = reader->text.rest, .lines = reader->text.lines};
    while (ahead.rest.size > 0) {
        struct csv_line line = csv_line_split(reader, ahead.rest);
        if (!line.is_open || reader->text.is_over) {
            observe_line(reader, &line, ahead.lines + 1);
        }
        (void)file_text_consume(&ahead, line.size);
    }
    values_decide(reader);
}

static enum file_event write_line(struct file_reader *reader, const struct csv_line *line,
                                  struct file_row *out)
{
    if (line->wrong != NULL) {
        return file_reject(out, FILE_BAD_ROW, "field %zu %s", line->count, line->wrong);
    }
    if (!fits_header(reader, line)) {
        return file_reject(out, FILE_BAD_ROW, "the row has %zu field%s instead of %zu", line->count,
                           line->count == 1 ? "" : "s", reader->count);
    }
    if (!utf8_is_valid(out->data)) {
        return file_reject(out, FILE_BAD_ROW, "the row is not UTF-8");
    }
    json_object_begin(&reader->row, NULL);
    for (size_t i = 0; i < reader->count; i++) {
        struct csv_column *column = &reader->columns[i];
        struct bytes field = i < line->count ? reader->fields[i] : bytes_of("", 0);
        if (column->heading.size > 0 || scalar_trimmed(field).size > 0) {
            json_key(&reader->row, column->name);
            value_write(reader, column, field, out->line);
        }
    }
    json_object_end(&reader->row);
    out->data = buf_bytes(&reader->row.out);
    return FILE_ROW;
}

static bool has_sample(const struct file_reader *reader)
{
    const struct file_text *text = &reader->text;
    bool has_stopped = reader->is_paused || text->failure.status != STATUS_OK;
    uint64_t lines_before = reader->options.names != NULL     ? 0
                            : reader->options.header_line > 0 ? reader->options.header_line
                                                              : 1;
    return text->is_over || text->rest.size >= FILE_SAMPLE_BYTES ||
           (has_stopped && count_line_ends(text->rest) > lines_before);
}

/* As after a comment, or a first line that is cut off. */
static bool has_json_below(struct bytes text)
{
    enum { LINES_MAX = 10 };
    bool has_quote = false; /* then a lone bracket may be within a field */
    for (int i = 0; i < LINES_MAX && text.size > 0; i++) {
        struct bytes line = bytes_of(text.data, first_line_size(text));
        struct json_reader json = scan_of(line, NULL);
        bool is_array = !has_quote && json_take(&json, '[');
        uint8_t next = json_peek(&json);
        bool has_own_quote = memchr(line.data, '"', line.size) != NULL;
        if (is_array ? next == '{' || next == 0
                     : has_own_quote && next == '{' && scan_value(&json, NULL) &&
                           json_peek(&json) == 0) {
            return true;
        }
        has_quote |= has_own_quote;
        text = bytes_of(text.data + line.size, text.size - line.size);
    }
    return false;
}

static enum file_event next_line(struct file_reader *reader, struct file_row *out)
{
    struct file_text *text = &reader->text;
    while (text->rest.size > reader->skip) {
        (void)file_text_consume(text, reader->skip);
        reader->skip = 0;
        out->line = text->lines + 1;
        struct csv_line line = csv_line_split(reader, text->rest);
        bool is_stray_quote = line.size < text->rest.size && text->rest.size > FILE_ROW_BYTES_MAX;
        if (line.is_open && !text->is_over && !is_stray_quote) {
            break;
        }
        out->data = file_text_consume(text, line.size);
        if (reader->pass == PASS_SURVEY) {
            observe_line(reader, &line, out->line);
        } else if (line.wrong != NULL || (line.filled > 0 && !repeats_header(reader, &line))) {
            return write_line(reader, &line, out);
        } else if (line.filled > 0 && !reader->has_repeated_header) {
            reader->has_repeated_header = true;
            file_note(reader, "line %" PRIu64 " repeats the header: such lines are skipped",
                      out->line);
        }
    }
    return text->is_over ? FILE_END : FILE_NEEDS_INPUT;
}

enum file_event csv_rows_next(struct file_reader *reader, struct file_row *out)
{
    struct file_text *text = &reader->text;
    if (reader->columns == NULL) {
        if (!has_sample(reader)) {
            return FILE_NEEDS_INPUT;
        }
        if (text->is_over && scalar_trimmed(utf8_unmarked(text->rest)).size == 0) {
            return FILE_END;
        }
        if (!reader->is_format_given && has_json_below(text->rest)) {
            reader->options.format = FILE_JSON;
            return file_next_json(reader, out);
        }
        if (!csv_header_find(reader, text->rest, out)) {
            return FILE_FAILED;
        }
        (void)file_text_consume(text, reader->rows_offset);
        if (reader->options.can_rewind && !text->is_over) {
            reader->pass = PASS_SURVEY;
        } else {
            observe_sample(reader);
        }
    }
    return next_line(reader, out);
}
