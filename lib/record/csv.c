#include "lib/record/csv.h"

static bool starts_with(struct bytes text, struct bytes with)
{
    return with.size > 0 && text.size >= with.size && text.data[0] == with.data[0] &&
           memcmp(text.data, with.data, with.size) == 0;
}

static void advance(struct csv *csv, size_t size)
{
    csv->rest = bytes_of(csv->rest.data + size, csv->rest.size - size);
}

/* How many bytes end the row here; 0: it goes on. */
static size_t row_end(const struct csv *csv)
{
    if (csv->row_delimiter.size > 0) {
        return starts_with(csv->rest, csv->row_delimiter) ? csv->row_delimiter.size : 0;
    }
    if (csv->rest.size == 0 || (csv->rest.data[0] != '\n' && csv->rest.data[0] != '\r')) {
        return 0;
    }
    return starts_with(csv->rest, bytes_of("\r\n", 2)) ? 2 : 1;
}

static bool is_at_field_end(const struct csv *csv)
{
    return csv->rest.size == 0 || starts_with(csv->rest, csv->delimiter) || row_end(csv) > 0;
}

/* Up to the next byte, after the first, with which a delimiter may begin. */
static size_t plain_size(const struct csv *csv)
{
    const uint8_t *at = csv->rest.data + 1, *end = csv->rest.data + csv->rest.size;
    uint8_t field = csv->delimiter.size > 0 ? csv->delimiter.data[0] : 0;
    uint8_t row = csv->row_delimiter.size > 0 ? csv->row_delimiter.data[0] : 0;
    while (at<end && * at != field && * at != row && * at> '\r') {
        at++;
    }
    return (size_t)(at - csv->rest.data);
}

static void skip_blanks(struct csv *csv)
{
    while (!is_at_field_end(csv) && csv->rest.data[0] != 0 &&
           strchr(" \t\r\n", csv->rest.data[0])) {
        advance(csv, 1);
    }
}

/* "a ""quoted"" one". False: it has no end. */
static bool quoted(struct csv *csv, struct bytes *out)
{
    struct bytes text = bytes_of(csv->rest.data + 1, csv->rest.size - 1);
    size_t end = 0, doubled = 0, size = 0;
    for (; end < text.size; end++) {
        if (text.data[end] == '"' && (end + 1 == text.size || text.data[end + 1] != '"')) {
            break;
        }
        doubled += text.data[end] == '"';
        end += text.data[end] == '"';
    }
    doubled = csv->arena ? doubled : 0;
    uint8_t *plain = doubled > 0 && end < text.size ? arena_take_bytes(csv->arena, end) : NULL;
    if (end >= text.size || (doubled > 0 && !plain)) {
        return false;
    }
    for (size_t at = 0; plain && at < end; at++) {
        plain[size++] = text.data[at];
        at += text.data[at] == '"';
    }
    *out = plain ? bytes_of(plain, size) : bytes_of(text.data, end);
    advance(csv, end + 2);
    return true;
}

enum csv_field csv_next(struct csv *csv, struct bytes *out, bool *out_is_last)
{
    const uint8_t *from = csv->rest.data;
    skip_blanks(csv);
    bool is_quoted = !is_at_field_end(csv) && csv->rest.data[0] == '"';
    *out = bytes_of(from, 0);
    *out_is_last = true;
    if (is_quoted && !quoted(csv, out)) {
        advance(csv, csv->rest.size);
        return CSV_NO_CLOSING_QUOTE;
    }
    skip_blanks(csv);
    bool has_more = is_quoted && !is_at_field_end(csv);
    while (!is_at_field_end(csv)) {
        advance(csv, plain_size(csv));
    }
    if (!is_quoted) {
        *out = bytes_of(from, (size_t)(csv->rest.data - from));
    }
    size_t end = row_end(csv);
    *out_is_last = csv->rest.size == 0 || end > 0;
    advance(csv, *out_is_last ? end : csv->delimiter.size);
    return has_more ? CSV_TEXT_BEHIND_QUOTE : CSV_FIELD;
}

bool csv_next_line(struct csv *csv)
{
    for (;;) {
        struct csv ahead = *csv;
        skip_blanks(&ahead);
        size_t end = row_end(&ahead);
        if (end == 0 && ahead.rest.size > 0) {
            return true;
        }
        advance(&ahead, end);
        *csv = ahead;
        if (end == 0) {
            return false;
        }
    }
}

void csv_skip_separator_line(struct csv *csv)
{
    struct csv ahead = *csv;
    if (starts_with(ahead.rest, bytes_of_string("sep="))) {
        advance(&ahead, 4);
        if (starts_with(ahead.rest, ahead.delimiter)) {
            advance(&ahead, ahead.delimiter.size);
            *csv = row_end(&ahead) > 0 ? ahead : *csv;
        }
    }
}
