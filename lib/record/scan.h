/* Finds the values of records that are JSON as programs really write it. Unlike base/json_reader.h it
 * passes over NaN and Infinity, and over strings that are not valid Unicode: those matter only if a
 * column wants them. A string cannot have a line feed, so a line that was cut off ends there.
 *
 * After a failure `at` is where the text stops being JSON. Pure. */
#pragma once

#include "base/json_reader.h"

enum { SCAN_DEPTH_MAX = 1024 };

/* A string as it stands between its quotes. */
struct scan_string {
    struct bytes raw;
    bool is_escaped, is_ascii; /* is_ascii may be false although it is */
};

/* A reader of all of `text`. */
struct json_reader scan_of(struct bytes text, struct arena *arena);

bool scan_string(struct json_reader *json, struct scan_string *out);
/* A member's name and its colon. */
bool scan_name(struct json_reader *json, struct scan_string *out);
/* Any value. *out is its text; `out` may be NULL. */
bool scan_value(struct json_reader *json, struct bytes *out);
/* Passes over a value. `is_strict`: only over what RFC 8259 allows. */
static inline bool scan_skip(struct json_reader *json, bool is_strict)
{
    return is_strict ? json_skip(json) == STATUS_OK : scan_value(json, NULL);
}

/* What the string means, borrowed or in the reader's arena. INVALID: it is not UTF-8, or has a wrong
 * escape or half a surrogate pair. NO_MEMORY. */
NODISCARD enum status scan_decode(struct json_reader *json, const struct scan_string *string,
                                  struct bytes *out);
/* scan_string() and scan_decode() in one. */
NODISCARD enum status scan_text(struct json_reader *json, struct bytes *out);

/* Whether the value is a list or an object with nothing in it. */
bool scan_is_empty(struct bytes value);

/* The text without the blanks and byte order marks at its beginning. */
struct bytes scan_trimmed(struct bytes text);

/* The size of the broken value that `text` begins with: up to the next line that is an object of its
 * own, or all of the text. */
size_t scan_broken_size(struct bytes text);
