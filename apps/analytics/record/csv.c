#include <stdio.h>

#include "apps/analytics/record/internal.h"

struct fields {
    struct bytes rest;
    struct bytes delimiter, row_delimiter; /* {NULL, 0}: a line end, with or without \r */
    struct arena *arena;
};

static bool starts_with(struct bytes text, struct bytes with)
{
    return with.size > 0 && text.size >= with.size && memcmp(text.data, with.data, with.size) == 0;
}

static void advance(struct fields *fields, size_t size)
{
    fields->rest = bytes_of(fields->rest.data + size, fields->rest.size - size);
}

/* How many bytes end the row here; 0: it goes on. */
static size_t row_end(const struct fields *fields)
{
    if (fields->row_delimiter.size > 0) {
        return starts_with(fields->rest, fields->row_delimiter) ? fields->row_delimiter.size : 0;
    }
    if (fields->rest.size > 0 && fields->rest.data[0] == '\n') {
        return 1;
    }
    return starts_with(fields->rest, bytes_of("\r\n", 2)) ? 2 : 0;
}

/* Where the first quote is that is not doubled; text.size: there is none. */
static size_t closing_quote(struct bytes text)
{
    for (size_t at = 0; at < text.size; at++) {
        if (text.data[at] != '"') {
            continue;
        }
        if (at + 1 == text.size || text.data[at + 1] != '"') {
            return at;
        }
        at++;
    }
    return text.size;
}

/* "a ""quoted"" one". False: it has no end. */
static bool quoted(struct fields *fields, struct bytes *out)
{
    advance(fields, 1);
    size_t end = closing_quote(fields->rest), size = 0;
    uint8_t *plain = end < fields->rest.size ? arena_take_bytes(fields->arena, end + 1) : NULL;
    if (!plain) {
        return false;
    }
    for (size_t at = 0; at < end; at++) {
        plain[size++] = fields->rest.data[at];
        at += fields->rest.data[at] == '"';
    }
    *out = bytes_of(plain, size);
    advance(fields, end + 1);
    return true;
}

/* The next field; *out_is_last: the row ends behind it. */
static bool next_field(struct fields *fields, struct bytes *out, bool *out_is_last)
{
    if (fields->rest.size > 0 && fields->rest.data[0] == '"') {
        if (!quoted(fields, out)) {
            return false;
        }
    } else {
        *out = bytes_of(fields->rest.data, 0);
    }
    const uint8_t *from = fields->rest.data;
    while (fields->rest.size > 0 && !starts_with(fields->rest, fields->delimiter) &&
           row_end(fields) == 0) {
        advance(fields, 1);
    }
    if (out->size == 0) {
        *out = bytes_of(from, (size_t)(fields->rest.data - from));
    }
    size_t end = row_end(fields);
    *out_is_last = fields->rest.size == 0 || end > 0;
    advance(fields, fields->rest.size == 0 ? 0 : end > 0 ? end : fields->delimiter.size);
    return true;
}

void csv_record(struct record_reader *reader, struct bytes record, const struct record_sink *sink)
{
    struct fields fields = {
        .rest = record,
        .delimiter =
            reader->format.delimiter.size > 0 ? reader->format.delimiter : bytes_of(",", 1),
        .row_delimiter = reader->format.row_delimiter,
        .arena = sink->arena,
    };
    do {
        struct record_error error = {0};
        size_t row = sink->batch->count;
        bool is_last = false;
        for (size_t i = 0; i < reader->count; i++) {
            sink->batch->columns[sink->first + i].nulls[row] = 1;
        }
        for (size_t i = 0; !is_last; i++) {
            struct bytes text;
            if (!next_field(&fields, &text, &is_last)) {
                error.name = "MALFORMED_RECORD";
                (void)snprintf(error.text, sizeof(error.text), "field %zu has no closing quote",
                               i + 1);
                sink->error(sink->context, &error);
                return;
            }
            bool is_wanted = i < reader->count && !error.name;
            if (is_wanted && (text.size > 0 || type_is_text(reader->columns[i].type))) {
                struct column *to = &sink->batch->columns[sink->first + i];
                to->nulls[row] = 0;
                (void)cell_from_text(&reader->columns[i], text, sink->arena, &to->cells[row],
                                     &error);
            }
        }
        if (!error.name && nulls_are_allowed(reader, sink, &error)) {
            sink->row(sink->context);
        } else {
            sink->error(sink->context, &error);
        }
    } while (fields.rest.size > 0);
}
