#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "lib/record/csv.h"
#include "lib/record/file/internal.h"
#include "lib/record/scan.h"

static void begin_text(struct file_reader *reader)
{
    reader->text.encoding.name = reader->options.encoding;
    reader->text.encoding.leaves_checks = reader->options.note == NULL;
}

struct file_reader *file_reader_new(const struct file_options *options)
{
    struct file_reader *reader = calloc(1, sizeof(*reader));
    if (reader != NULL) {
        reader->options = *options;
        reader->row.compact = true;
        reader->is_format_given = options->format != FILE_ANY;
        begin_text(reader);
    }
    return reader;
}

void file_reader_free(struct file_reader *reader)
{
    if (reader != NULL) {
        file_text_release(&reader->text);
        json_release(&reader->row);
        arena_release(&reader->arena);
        arena_release(&reader->scratch);
        free(reader->fields);
        free(reader);
    }
}

void file_feed(struct file_reader *reader, struct bytes piece)
{
    reader->is_paused = false;
    file_text_feed(&reader->text, piece);
}

void file_pause(struct file_reader *reader)
{
    reader->is_paused = true;
}

void file_abandon(struct file_reader *reader, const char *why)
{
    reader->abandoned = why;
}

void file_note(const struct file_reader *reader, const char *format, ...)
{
    char text[512];
    va_list arguments;
    if (reader->options.note != NULL) {
        va_start(arguments, format);
        (void)vsnprintf(text, sizeof(text), format, arguments);
        va_end(arguments);
        reader->options.note(reader->options.context, text);
    }
}

enum file_event file_reject(struct file_row *row, enum file_event event, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(row->error.text, sizeof(row->error.text), format, arguments);
    va_end(arguments);
    row->error.status = STATUS_INVALID;
    return event;
}

/* FILE_ANY: it is too early to tell. A title or a name of CSV may be in brackets. */
static enum file_format format_of(struct bytes text, bool is_over)
{
    struct json_reader json = scan_of(scan_trimmed(text), NULL);
    bool is_array = json_take(&json, '[');
    uint8_t next = json_peek(&json);
    if (json.at == json.end) {
        return is_over ? FILE_JSON : FILE_ANY;
    }
    return next == '{' || (is_array && isalpha(next) == 0) ? FILE_JSON : FILE_CSV;
}

enum file_event file_next_json(struct file_reader *reader, struct file_row *out)
{
    struct file_text *text = &reader->text;
    if (reader->pass == PASS_FIRST && reader->options.can_rewind) {
        reader->pass = PASS_SURVEY;
    }
    if (reader->pass != PASS_SURVEY) {
        return json_rows_next(reader, out);
    }
    /* A CR stays for the LF that may follow, so that both count as one line end. */
    bool ends_with_cr = text->rest.size > 0 && text->rest.data[text->rest.size - 1] == '\r';
    (void)file_text_consume(text, text->rest.size - ends_with_cr);
    return text->is_over ? FILE_END : FILE_NEEDS_INPUT;
}

static enum file_event next_in_window(struct file_reader *reader, struct file_row *out)
{
    enum file_format *format = &reader->options.format;
    if (*format == FILE_ANY) {
        *format = format_of(reader->text.rest, reader->text.is_over);
    }
    out->line = reader->text.lines + 1;
    if (reader->abandoned != NULL) {
        return file_reject(out, FILE_FAILED, "%s", reader->abandoned);
    }
    return *format == FILE_JSON  ? file_next_json(reader, out)
           : *format == FILE_CSV ? csv_rows_next(reader, out)
                                 : FILE_NEEDS_INPUT;
}

static const char *advice_for_long_row(struct file_reader *reader)
{
    if (reader->options.format != FILE_JSON || reader->options.note == NULL) {
        return "";
    }
    const char *advice = json_rows_advice(reader, reader->text.rest);
    return advice != NULL ? advice : ": if an array in it has the rows, name that with --row-path";
}

static enum file_event next_in_file(struct file_reader *reader, struct file_row *out)
{
    struct file_text *text = &reader->text;
    enum file_event event;
    while ((event = next_in_window(reader, out)) == FILE_NEEDS_INPUT) {
        CHECK(!text->is_over);
        if (text->rest.size > FILE_ROW_BYTES_MAX) {
            return file_reject(out, FILE_FAILED, "the row is longer than 10 MiB%s",
                               advice_for_long_row(reader));
        }
        if (!file_text_extend(text)) {
            out->error = text->failure;
            out->line =
                text->is_undecodable ? text->lines + count_line_ends(text->rest) + 1 : out->line;
            return text->failure.status == STATUS_OK ? FILE_NEEDS_INPUT : FILE_FAILED;
        }
    }
    return event;
}

enum file_event file_next(struct file_reader *reader, struct file_row *out)
{
    reader->row.out.size = 0;
    reader->row.needs_comma = false;
    enum file_event event = next_in_file(reader, out);
    if (reader->row.failed || reader->arena.failed || reader->scratch.failed) {
        event = file_reject(out, FILE_FAILED, "out of memory");
        out->error.status = STATUS_NO_MEMORY;
    } else if (reader->pass == PASS_SURVEY && event != FILE_NEEDS_INPUT &&
               !reader->text.is_undecodable) {
        values_decide(
            reader); /* the second pass reports other failures, after the rows before them */
        file_text_release(&reader->text);
        begin_text(reader);
        reader->pass = PASS_SECOND;
        reader->skip = reader->rows_offset;
        event = FILE_REWIND;
    }
    if (event == FILE_FAILED) {
        out->data = reader->text.rest;
    }
    out->header = reader->header;
    reader->rows += event == FILE_ROW;
    return event;
}

static bool is_list_of_names(struct bytes line, const char *delimiter)
{
    enum { NAME_BYTES_MAX = 64 };
    struct csv csv = {.rest = line, .delimiter = bytes_of(delimiter, 1)};
    size_t count = 0;
    for (bool is_last = false; !is_last; count++) {
        struct bytes name;
        if (csv_next(&csv, &name, &is_last) != CSV_FIELD || name.size > NAME_BYTES_MAX ||
            (name.size > 0 ? name.data[0] < 'A' : count > 0)) {
            return false;
        }
    }
    return count > 1;
}

const char *file_guess(struct bytes line)
{
    struct json_reader json = scan_of(line, NULL);
    if (json_take(&json, '[')) {
        return json_peek(&json) == '{' || json.at == json.end ? "a JSON array" : NULL;
    }
    for (const char *delimiter = ",;\t|"; *delimiter != '\0'; delimiter++) {
        if (json_peek(&json) != '{' && is_list_of_names(line, delimiter)) {
            return "CSV with a header";
        }
    }
    return NULL;
}
