/* Decimal numbers of any length, read from their digits and never through a double. Pure, any
 * thread. */
#pragma once

#include <stdbool.h>

#include "base/bytes.h"

__extension__ typedef __int128 int128;
__extension__ typedef unsigned __int128 uint128;

enum { NUMERAL_TEXT_BYTES = 48 };

/* Borrows its digits from the text. */
struct numeral {
    bool is_negative;
    bool is_plain;                /* has neither a sign, a point nor an exponent */
    struct bytes whole, fraction; /* the digits before and behind the point */
    int64_t exponent;
    uint64_t digits; /* all of them as one number, if they are at most 19 */
};

/* A JSON number, or one of the forms +1, 007, .5 and 5. False: the text is something else. */
bool numeral_read(struct bytes text, struct numeral *out);

/* Such a number was printed from a binary one, also NumPy's 1.000000000000000056e-01. */
bool numeral_has_exponent(struct bytes text);
/* 007 is a code, whose zeros must stay, and +49301234 a telephone number. */
bool numeral_is_code(struct bytes text);
/* Whether it is a number that is not written this way once it is stored: +49, 1e3, 007, .5, -0, " 5", and
 * 1.10 unless `has_scale`. */
bool numeral_is_respelled(struct bytes text, bool has_scale);
/* Whether it is a number with digits that a double would lose. */
bool numeral_exceeds_double(struct bytes text);

/* The number times 10^scale, cut towards zero; *out_is_exact: only zeros were cut off. False: the
 * result would have more than 38 digits. */
bool numeral_scale(const struct numeral *numeral, int scale, int128 *out, bool *out_is_exact);

/* Below, at or above 0, as `a` is to `b`. */
int numeral_compare(const struct numeral *a, const struct numeral *b);

/* 10^exponent; the exponent is at most 38. */
int128 numeral_power(unsigned exponent);

/* Writes value / 10^scale with all `scale` digits, such as "19.90". Returns `out`. */
const char *numeral_write(int128 value, unsigned scale, char out[NUMERAL_TEXT_BYTES]);
