/* Lines from a file descriptor, without the mark that may stand before UTF-8. They end with LF or
 * CR LF, or with CR if the first line that is possible is text and has no LF. In bounded memory
 * whatever comes: a line that is too long is skipped and reported, not gathered. */
#pragma once

#include "base/bytes.h"
#include "base/status.h"

enum lines_got {
    LINES_ONE,
    LINES_TOO_LONG, /* there was one, and it is gone */
    LINES_END,
    LINES_STOPPED, /* `stop` became readable */
    LINES_FAILED,  /* errno says why; ENOMEM, too */
    LINES_UTF16,   /* the input is no text of ours: at its begin only */
};

struct lines {
    int fd;
    int stop;          /* ends the wait for more; or -1 */
    size_t bytes_max;  /* of a line, without its end */
    uint8_t delimiter; /* of CSV, whose quoted fields may contain line ends; 0: it is not CSV */

    uint8_t *data;
    size_t begin, seen, end, capacity; /* no line end lies between `begin` and `seen` */
    uint8_t line_end;                  /* 0 until the first is found */
    bool begun, skipping, over;
};

/* Zero all but the first four. The line has no line end and is good until the next call. */
enum lines_got lines_next(struct lines *lines, struct bytes *out);
/* Whether the next line is read already. If so, the lines before it stay good over the next call. */
bool lines_has_next(const struct lines *lines);
void lines_release(struct lines *lines);

/* Whether it begins like a JSON object. Its quotes are not those of CSV. */
bool lines_is_json(struct bytes line);
/* Field `n` of the line, from 1, whatever is quoted; size 0 if there is none. Delimiter 0: runs of spaces
 * and tabs. */
struct bytes lines_field(struct bytes line, uint64_t n, uint8_t delimiter);
