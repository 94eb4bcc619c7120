/* Reads JSON (RFC 8259) where it lies: names, strings and numbers are borrowed from the text, and
 * copied only to take escapes out. No tree, and nothing is allocated but in the caller's arena.
 * What a value means is the caller's: lib/aws/json.c is guided by shapes.
 *
 * No function reads at or beyond `end`, or moves `at` beyond it, wherever the text stops.
 * INVALID: this is no JSON, or deeper than `depth_max`; NO_MEMORY: the arena has failed. Pure. */
#pragma once

#include "base/arena.h"
#include "base/status.h"

enum { JSON_DEPTH_MAX = 64 };

struct json_reader {
    const uint8_t *at, *end;
    struct arena *arena;
    unsigned depth;     /* containers around `at` */
    unsigned depth_max; /* 1 to JSON_DEPTH_MAX */
};

struct json_decimal {
    bool negative;
    uint64_t digits; /* the first 19 */
    int exponent;    /* of ten, for the last of them */
};

/* The byte after any blanks, 0 at the end. */
uint8_t json_peek(struct json_reader *json);

/* Consumes that byte after any blanks, or the word at `at`, if it is there. */
bool json_take(struct json_reader *json, uint8_t byte);
bool json_take_word(struct json_reader *json, const char *word);

/* What is between the quotes, as it stands and unchecked. INVALID unless `at` is on a quote. */
NODISCARD enum status json_read_raw(struct json_reader *json, struct bytes *out, bool *out_escaped);

/* That without its escapes, in the arena. An escape is never shorter than what it stands for. */
NODISCARD enum status json_unescape(struct json_reader *json, struct bytes raw, struct bytes *out);

/* Whether there are control characters, which a string may only have escaped. */
bool json_has_controls(struct bytes text);

/* A whole string: checked, and borrowed from the body where nothing is escaped. */
NODISCARD enum status json_read_string(struct json_reader *json, struct bytes *out);

/* A member's name and its colon. */
NODISCARD enum status json_read_name(struct json_reader *json, struct bytes *out);

NODISCARD enum status json_read_number(struct json_reader *json, struct json_decimal *out);

/* number * 10^scale without what is behind the point; beyond 64 bits the largest or smallest. */
int64_t json_integer(const struct json_decimal *number, int scale);

/* Passes over the value at `at`, whatever it is, but not over what is no JSON. */
NODISCARD enum status json_skip(struct json_reader *json);
