#include "lib/record/numeral.h"

#include <string.h>

#include "base/check.h"
#include "lib/record/scalar.h"

enum { DIGITS_MAX = 38, EXPONENT_MAX = 1000000000 };

static struct bytes take_digits(struct bytes text, size_t *at, uint64_t *value)
{
    size_t from = *at, i = from;
    uint64_t sum = *value;
    for (unsigned digit; i < text.size && (digit = text.data[i] - (unsigned)'0') <= 9; i++) {
        sum = sum * 10 + digit;
    }
    *at = i;
    *value = sum;
    return bytes_of(text.data + from, *at - from);
}

static bool take(struct bytes text, size_t *at, uint8_t c)
{
    bool is_there = *at < text.size && text.data[*at] == c;
    *at += is_there;
    return is_there;
}

/* Whether it is a minus. */
static bool take_sign(struct bytes text, size_t *at)
{
    return !take(text, at, '+') && take(text, at, '-');
}

bool numeral_read(struct bytes text, struct numeral *out)
{
    size_t at = 0;
    *out = (struct numeral){.is_negative = take_sign(text, &at)};
    if (text.size == 0) {
        return false;
    }
    out->whole = take_digits(text, &at, &out->digits);
    out->is_plain = out->whole.size == text.size;
    if (out->is_plain) {
        return true;
    }
    if (take(text, &at, '.')) {
        out->fraction = take_digits(text, &at, &out->digits);
    }
    if (take(text, &at, 'e') || take(text, &at, 'E')) {
        bool is_negative = take_sign(text, &at);
        struct bytes digits = take_digits(text, &at, &(uint64_t){0});
        if (digits.size == 0) {
            return false;
        }
        for (size_t i = 0; i < digits.size && out->exponent < EXPONENT_MAX; i++) {
            out->exponent = out->exponent * 10 + (digits.data[i] - '0');
        }
        out->exponent = is_negative ? -out->exponent : out->exponent;
    }
    return at == text.size && out->whole.size + out->fraction.size > 0;
}

/* 0 behind the last one. */
static int digit_at(const struct numeral *n, size_t i)
{
    size_t behind = i - n->whole.size;
    return i < n->whole.size           ? n->whole.data[i] - '0'
           : behind < n->fraction.size ? n->fraction.data[behind] - '0'
                                       : 0;
}

bool numeral_scale(const struct numeral *n, int scale, int128 *out, bool *out_is_exact)
{
    int64_t whole = (int64_t)n->whole.size, count = whole + (int64_t)n->fraction.size;
    int64_t wanted = whole + n->exponent + scale; /* digits before the new point */
    int128 value = 0;
    int digits = 0; /* without leading zeros */
    *out_is_exact = true;
    if (count <= wanted && wanted <= 18) {
        int64_t small = (int64_t)n->digits;
        for (; count < wanted; count++) {
            small *= 10;
        }
        *out = n->is_negative ? -small : small;
        return true;
    }
    for (int64_t i = 0; i < count || (i < wanted && value != 0); i++) {
        int digit = digit_at(n, (size_t)i);
        if (i >= wanted) {
            *out_is_exact = *out_is_exact && digit == 0;
            continue;
        }
        digits += value != 0 || digit != 0;
        if (digits > DIGITS_MAX) {
            return false;
        }
        value = value * 10 + digit;
    }
    *out = n->is_negative ? -value : value;
    return true;
}

/* -1, 0 or 1, and the first digit that is not 0. */
static int sign_of(const struct numeral *n, size_t *out_first)
{
    for (*out_first = 0; *out_first < n->whole.size + n->fraction.size; ++*out_first) {
        if (digit_at(n, *out_first) != 0) {
            return n->is_negative ? -1 : 1;
        }
    }
    return 0;
}

int numeral_compare(const struct numeral *a, const struct numeral *b)
{
    size_t i, k;
    int sign = sign_of(a, &i), other = sign_of(b, &k);
    if (sign != other) {
        return sign - other;
    }
    int64_t order = ((int64_t)a->whole.size - (int64_t)i + a->exponent) -
                    ((int64_t)b->whole.size - (int64_t)k + b->exponent);
    while (order == 0 &&
           (i < a->whole.size + a->fraction.size || k < b->whole.size + b->fraction.size)) {
        order = digit_at(a, i++) - digit_at(b, k++);
    }
    return sign * ((order > 0) - (order < 0));
}

int128 numeral_power(unsigned exponent)
{
    CHECK(exponent <= DIGITS_MAX);
    int128 power = 1;
    while (exponent-- > 0) {
        power *= 10;
    }
    return power;
}

const char *numeral_write(int128 value, unsigned scale, char out[NUMERAL_TEXT_BYTES])
{
    CHECK(scale <= DIGITS_MAX);
    char text[NUMERAL_TEXT_BYTES];
    size_t at = sizeof(text);
    uint128 rest = value < 0 ? -(uint128)value : (uint128)value;
    text[--at] = '\0';
    for (unsigned digits = 0; rest > 0 || digits <= scale; digits++, rest /= 10) {
        if (digits == scale && scale > 0) {
            text[--at] = '.';
        }
        text[--at] = (char)('0' + (int)(rest % 10));
    }
    if (value < 0) {
        text[--at] = '-';
    }
    memcpy(out, text + at, sizeof(text) - at);
    return out;
}

bool numeral_has_exponent(struct bytes text)
{
    return memchr(text.data, 'e', text.size) != NULL || memchr(text.data, 'E', text.size) != NULL;
}

bool numeral_exceeds_double(struct bytes text)
{
    enum { EXACT_DIGITS = 15, PRINTED_DIGITS = 17 };
    struct numeral n;
    int128 value = 0;
    if (text.size <= EXACT_DIGITS) {
        return false;
    }
    size_t digits = 0, zeros = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] > '0' && text.data[i] <= '9') {
            digits += zeros + 1;
            zeros = 0;
        }
        zeros += text.data[i] == '0' && digits > 0;
    }
    bool is_printed = digits <= PRINTED_DIGITS && memchr(text.data, '.', text.size) != NULL;
    if (digits <= EXACT_DIGITS || is_printed || numeral_has_exponent(text) ||
        !numeral_read(text, &n)) {
        return false;
    }
    return digits > PRINTED_DIGITS ||
           (numeral_scale(&n, 0, &value, &(bool){false}) && (int128)(double)value != value);
}

bool numeral_is_code(struct bytes text)
{
    return (text.size > 1 && text.data[0] == '0' && text.data[1] >= '0' && text.data[1] <= '9') ||
           (text.size > 7 && text.data[0] == '+' && memchr(text.data, '.', text.size) == NULL);
}

bool numeral_is_respelled(struct bytes text, bool has_scale)
{
    struct bytes number = scalar_trimmed(text);
    struct numeral n;
    if (!numeral_read(number, &n)) {
        return false;
    }
    size_t plain = n.is_negative + n.whole.size + (n.fraction.size > 0) + n.fraction.size;
    return text.size != plain || n.whole.size == 0 ||
           (n.whole.size > 1 && n.whole.data[0] == '0') ||
           (n.is_negative && sign_of(&n, &(size_t){0}) == 0) ||
           (!has_scale && n.fraction.size > 0 && n.fraction.data[n.fraction.size - 1] == '0');
}
