/* Makes anybody's text safe to show. Text is stored and passed on as it was given, and goes through
 * this function where it is printed. Pure, any thread. */
#pragma once

#include "base/bytes.h"

enum { PRINTABLE_ESCAPE_BYTES = sizeof("\\u0000") };

/* Cuts the next piece off a text that is not empty, and returns what to print for it. That is a run
 * of harmless characters, or an escape as in JSON, written to `escape`, for one of these:
 *
 *     C0 and C1 controls and DEL    a line break is \u000a, and CSI is \u009b
 *     U+2028 and U+2029             which some viewers take for line breaks
 *     bidirectional controls        which reorder the rest of the line
 *     a byte that is not UTF-8      \ufffd
 *
 * A backslash stays, so a second pass changes nothing, and a line of JSON keeps its value. */
struct bytes printable_next(struct bytes *text, char escape[PRINTABLE_ESCAPE_BYTES]);
