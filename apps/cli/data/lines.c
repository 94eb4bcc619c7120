#include "apps/cli/data/lines.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "lib/record/csv.h"

enum { READ_BYTES = 256 * 1024, MARK_BYTES_MAX = 4 };

/* Room for another read behind `end`, and never for more than a line and that. */
static bool make_room(struct lines *lines)
{
    size_t left = lines->end - lines->begin;
    if (lines->begin > 0) {
        memmove(lines->data, lines->data + lines->begin, left);
        lines->seen -= lines->begin;
        lines->begin = 0;
        lines->end = left;
    }
    if (lines->capacity - left >= READ_BYTES) {
        return true;
    }
    size_t capacity = lines->capacity < READ_BYTES ? 2 * READ_BYTES : 2 * lines->capacity;
    uint8_t *data = realloc(lines->data, capacity);
    if (data == NULL) {
        return false;
    }
    lines->data = data;
    lines->capacity = capacity;
    return true;
}

/* ONE: there is something new, or the end. */
static enum lines_got read_more(struct lines *lines)
{
    if (!make_room(lines)) {
        errno = ENOMEM;
        return LINES_FAILED;
    }
    for (;;) {
        struct pollfd ready[2] = {{.fd = lines->fd, .events = POLLIN},
                                  {.fd = lines->stop, .events = POLLIN}};
        if (poll(ready, 2, -1) < 0 && errno != EINTR) {
            return LINES_FAILED;
        }
        if (ready[1].revents != 0) {
            return LINES_STOPPED;
        }
        ssize_t size =
            ready[0].revents == 0 ? -1 : read(lines->fd, lines->data + lines->end, READ_BYTES);
        if (size >= 0) {
            lines->end += (size_t)size;
            lines->over = size == 0;
            return LINES_ONE;
        }
        if (ready[0].revents != 0 && errno != EINTR && errno != EAGAIN) {
            return LINES_FAILED;
        }
    }
}

/* The line from `begin` on ends at `end` of it, and the next one begins at `next`. Of Windows' line
 * ends the first half is still there. */
static enum lines_got take(struct lines *lines, size_t end, size_t next, struct bytes *out)
{
    end -= next > end && end > lines->begin && lines->data[end - 1] == '\r' ? 1 : 0;
    bool skipped = lines->skipping || end - lines->begin > lines->bytes_max;
    *out = bytes_of(lines->data + lines->begin, skipped ? 0 : end - lines->begin);
    lines->skipping = false;
    lines->begin = lines->seen = next;
    return skipped ? LINES_TOO_LONG : LINES_ONE;
}

/* Passes the mark by that Windows' editors put before UTF-8. ONE: go on. */
static enum lines_got begin(struct lines *lines)
{
    enum lines_got got = LINES_ONE;
    /* Whoever types a short line need not type another one first. */
    while (got == LINES_ONE && !lines->over &&
           (lines->end == 0 || (lines->data[0] >= 0xef && lines->end < MARK_BYTES_MAX))) {
        got = read_more(lines);
    }
    if (got == LINES_ONE) {
        struct bytes text = bytes_of(lines->data, lines->end);
        lines->begun = true;
        lines->begin = lines->seen = utf8_mark(text);
        got = text_is_utf16(text) ? LINES_UTF16 : LINES_ONE;
    }
    return got;
}

/* ---- CSV ---- */

bool lines_is_json(struct bytes line)
{
    size_t at = 1;
    while (at < line.size && line.data[at] == ' ') {
        at++;
    }
    return at < line.size && line.data[0] == '{' && line.data[at] == '"';
}

/* Where the value of the field at `from` ends; SIZE_MAX if its quote is still open. If text follows
 * the closing quote, `from`: a stray quote must not join lines. */
static size_t skip_value(struct bytes text, size_t from, uint8_t delimiter)
{
    struct csv csv = {.rest = bytes_of(text.data + from, text.size - from),
                      .delimiter = bytes_of(&delimiter, 1)};
    struct bytes field;
    bool is_last;
    enum csv_field got = csv_next(&csv, &field, &is_last);
    return got == CSV_NO_CLOSING_QUOTE ? SIZE_MAX
           : got == CSV_FIELD          ? (size_t)(field.data - text.data) + field.size
                                       : from;
}

/* ---- line ends ---- */

static bool is_too_long(const struct lines *lines)
{
    return lines->end - lines->begin > lines->bytes_max + 1;
}

/* Where the next line ends with this byte; SIZE_MAX: not in what has been read. */
static size_t find_end(const struct lines *lines, uint8_t line_end)
{
    if (lines->begin == lines->end) {
        return SIZE_MAX;
    }
    if (lines->delimiter == '\0' || lines->skipping) {
        const uint8_t *found =
            memchr(lines->data + lines->seen, line_end, lines->end - lines->seen);
        return found == NULL ? SIZE_MAX : (size_t)(found - lines->data);
    }
    struct bytes text = bytes_of(lines->data + lines->begin, lines->end - lines->begin);
    bool is_json = lines_is_json(text);
    for (size_t at = 0; at < text.size; at++) {
        size_t quoted = is_json ? at : skip_value(text, at, lines->delimiter);
        if (quoted == SIZE_MAX && !lines->over && !is_too_long(lines)) {
            break;
        }
        at = quoted == SIZE_MAX ? at : quoted;
        while (at < text.size && text.data[at] != lines->delimiter && text.data[at] != line_end &&
               text.data[at] != '\r') {
            at++;
        }
        if (at < text.size && text.data[at] == line_end) {
            return lines->begin + at;
        }
    }
    return SIZE_MAX;
}

static bool is_binary(const struct lines *lines)
{
    size_t at = lines->begin;
    while (at < lines->end && lines->data[at] >= '\t') {
        at++;
    }
    return at < lines->end;
}

/* The first line that ends decides how all do. */
static size_t find_first_end(struct lines *lines)
{
    uint8_t line_end = '\n';
    size_t end = find_end(lines, line_end);
    if (end == SIZE_MAX && (lines->over || is_too_long(lines)) && !is_binary(lines)) {
        lines->seen = lines->begin;
        line_end = '\r';
        end = find_end(lines, line_end);
        end = end == lines->end - 1 && !lines->over ? SIZE_MAX : end; /* LF may follow */
    }
    lines->line_end = end == SIZE_MAX ? '\0' : line_end;
    return end;
}

enum lines_got lines_next(struct lines *lines, struct bytes *out)
{
    enum lines_got ready = lines->begun ? LINES_ONE : begin(lines);
    if (ready != LINES_ONE) {
        return ready;
    }
    for (;;) {
        size_t end =
            lines->line_end != '\0' ? find_end(lines, lines->line_end) : find_first_end(lines);
        if (end != SIZE_MAX) {
            return take(lines, end, end + 1, out);
        }
        lines->seen = lines->end;
        if (is_too_long(lines)) {
            lines->skipping = true;
            lines->begin = lines->end;
        }
        if (lines->over) {
            return lines->skipping || lines->end > lines->begin
                       ? take(lines, lines->end, lines->end, out)
                       : LINES_END;
        }
        enum lines_got got = read_more(lines);
        if (got != LINES_ONE) {
            return got;
        }
    }
}

bool lines_has_next(const struct lines *lines)
{
    return lines->line_end != '\0' && find_end(lines, lines->line_end) != SIZE_MAX;
}

void lines_release(struct lines *lines)
{
    free(lines->data);
    lines->data = NULL;
}

struct bytes lines_field(struct bytes line, uint64_t n, uint8_t delimiter)
{
    const uint8_t *at = line.data, *end = at + line.size, *stop = at;
    for (uint64_t i = 0; i < n; i++) {
        at = i == 0 ? at : stop + (delimiter != '\0' && stop < end);
        while (delimiter == '\0' && at < end && (*at == ' ' || *at == '\t')) {
            at++;
        }
        if (at >= end) {
            return bytes_of(NULL, 0);
        }
        stop = at;
        while (stop < end &&
               (delimiter != '\0' ? *stop != delimiter : *stop != ' ' && *stop != '\t')) {
            stop++;
        }
    }
    return bytes_of(at, (size_t)(stop - at));
}
