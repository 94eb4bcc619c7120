/* Booleans and numbers as records spell them, in a string or not. Times are in times.h.
 *
 * The readers take a trimmed text that is not empty. They return NULL, or why it is rejected (a
 * static text). Pure, any thread. */
#pragma once

#include <stdbool.h>

#include "base/arena.h"
#include "base/bytes.h"

/* Without the blanks around it. If nothing is left, the value is null. */
struct bytes scalar_trimmed(struct bytes text);

/* true, t, yes, y, on and 1, or their opposites, in any case. */
const char *scalar_read_boolean(struct bytes text, int64_t *out);

/* From -most - 1 to `most`; also 5.0, 1e3 and 0x1f. */
const char *scalar_read_integer(struct bytes text, int64_t most, int64_t *out);

/* Also NaN, Infinity and hexadecimal numbers. What is too large does not become infinite. */
const char *scalar_read_real(struct bytes text, bool is_float, double *out);

/* X'3F', as SQL writes bytes; they are allocated in the arena. False, with *out unchanged: the text is
 * anything else, or the arena has failed. */
bool scalar_read_hex(struct bytes text, struct arena *arena, struct bytes *out);

/* The same for bare hex digits, and base64 in its basic, MIME and URL-safe forms. "c0ffee00" could be
 * either. It counts as hex, unless only base64 gives the `wanted` size; 0: any size will do. */
bool scalar_read_encoded(struct bytes text, size_t wanted, struct arena *arena, struct bytes *out);
