/* Turns the bytes of a file into UTF-8, without guessing. The file's byte order mark names its
 * encoding; without one the caller does; otherwise it is UTF-8. iconv(3) converts. A mark stays in
 * the text, as U+FEFF. One thread at a time. */
#pragma once

#include <iconv.h>

#include "base/bytes.h"
#include "base/status.h"

enum encoding_state { ENCODING_AT_START, ENCODING_IS_UTF8, ENCODING_CONVERTS };

/* Zero all but the first two. */
struct encoding {
    const char *name;   /* as `iconv -l` lists it, or NULL. Borrowed */
    bool leaves_checks; /* what should be UTF-8 passes unchecked: the caller rejects single rows */

    enum encoding_state state;
    const char *marked; /* the encoding that a byte order mark has named, or NULL */
    iconv_t converter;
    uint64_t line_feeds; /* in the text so far */
    bool is_past_head;
};

void encoding_release(struct encoding *encoding);

/* Appends the text at the start of *from to `to`, and cuts it off *from. Unless `is_last`, a few
 * bytes can remain, which begin the next call's. INVALID: `to` ends before the first byte that is
 * wrong, and the message names --encoding where that can help. NO_MEMORY. */
NODISCARD enum status encoding_decode(struct encoding *encoding, struct bytes *from, bool is_last,
                                      struct buf *to, struct error *error);

/* The same for a whole file, which its text replaces. A message begins with "line N: ". */
NODISCARD enum status encoding_decode_all(struct encoding *encoding, struct buf *file,
                                          struct error *error);

/* INVALID: this system cannot convert from it. */
NODISCARD enum status encoding_check_name(const char *name, struct error *error);
