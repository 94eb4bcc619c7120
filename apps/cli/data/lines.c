#include "apps/cli/data/lines.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"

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

enum lines_got lines_next(struct lines *lines, struct bytes *out)
{
    enum lines_got ready = lines->begun ? LINES_ONE : begin(lines);
    if (ready != LINES_ONE) {
        return ready;
    }
    for (;;) {
        const uint8_t *at = lines->seen == lines->end
                                ? NULL
                                : memchr(lines->data + lines->seen, '\n', lines->end - lines->seen);
        if (at != NULL) {
            size_t end = (size_t)(at - lines->data);
            return take(lines, end, end + 1, out);
        }
        lines->seen = lines->end;
        if (lines->end - lines->begin > lines->bytes_max + 1) {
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
    return lines->seen < lines->end &&
           memchr(lines->data + lines->seen, '\n', lines->end - lines->seen) != NULL;
}

void lines_release(struct lines *lines)
{
    free(lines->data);
    lines->data = NULL;
}

struct bytes lines_field(struct bytes line, uint64_t n, char delimiter)
{
    const char *at = (const char *)line.data;
    const char *end = at + line.size;
    const char *stop = at;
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
