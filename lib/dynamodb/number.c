#include "lib/dynamodb/number.h"

#include <string.h>

enum { EXPONENT_MAX = 126, EXPONENT_MIN = -129, EXPONENT_READ_MAX = 100000 };

#define NOT_A_NUMBER "The parameter cannot be converted to a numeric value"
#define TOO_LONG     "Attempting to store more than 38 significant digits in a Number"
#define TOO_LARGE \
    "Number overflow. Attempting to store a number with magnitude larger than supported range"
#define TOO_SMALL \
    "Number underflow. Attempting to store a number with magnitude smaller than supported range"

/* ---- reading ---- */

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

/* Behind the 'e'. False: there is no number. Far beyond any exponent it stops counting. */
static bool read_exponent(const uint8_t *at, const uint8_t *end, int *out)
{
    bool negative = at < end && *at == '-';
    int exponent = 0;
    at += at < end && (*at == '-' || *at == '+');
    if (at == end) {
        return false;
    }
    for (; at < end; at++) {
        if (!is_digit(*at)) {
            return false;
        }
        exponent = exponent < EXPONENT_READ_MAX ? exponent * 10 + (*at - '0') : exponent;
    }
    *out = negative ? -exponent : exponent;
    return true;
}

struct reading {
    struct number number;
    int zeros;       /* read, and not known yet to stand before another digit */
    int places;      /* digits before the point, less the zeros in front */
    bool any, long_; /* a digit at all; more than there is room for */
};

static void read_digit(struct reading *in, uint8_t digit, bool behind_point)
{
    struct number *n = &in->number;
    in->any = true;
    if (n->count == 0 && digit == 0) {
        in->places -= behind_point; /* 0.001 */
        return;
    }
    in->places += !behind_point;
    if (digit == 0) {
        in->zeros++;
        return;
    }
    if (n->count + in->zeros >= NUMBER_DIGITS_MAX) {
        in->long_ = true;
        return;
    }
    memset(n->digit + n->count, 0, (size_t)in->zeros);
    n->count = (uint8_t)(n->count + in->zeros);
    in->zeros = 0;
    n->digit[n->count++] = digit;
}

static const char *check(const struct number *n)
{
    return n->count > 0 && n->exponent > EXPONENT_MAX   ? TOO_LARGE
           : n->count > 0 && n->exponent < EXPONENT_MIN ? TOO_SMALL
                                                        : NULL;
}

const char *number_parse(struct bytes text, struct number *out)
{
    const uint8_t *at = text.data, *end = text.data + text.size;
    struct reading in = {0};
    bool behind_point = false;
    int exponent = 0;
    in.number.negative = text.size > 0 && *at == '-';
    at += text.size > 0 && (*at == '-' || *at == '+');
    for (; at < end && (is_digit(*at) || (*at == '.' && !behind_point)); at++) {
        if (*at == '.') {
            behind_point = true;
        } else {
            read_digit(&in, (uint8_t)(*at - '0'), behind_point);
        }
    }
    bool is_whole =
        at == end || ((*at == 'e' || *at == 'E') && read_exponent(at + 1, end, &exponent));
    if (!in.any || !is_whole) {
        return NOT_A_NUMBER;
    }
    if (in.long_) {
        return TOO_LONG;
    }
    *out = in.number;
    out->exponent = out->count == 0 ? 0 : in.places + exponent;
    out->negative = out->negative && out->count > 0;
    return check(out);
}

/* ---- writing ---- */

size_t number_text(const struct number *n, char out[NUMBER_TEXT_MAX])
{
    size_t size = 0;
    if (n->negative) {
        out[size++] = '-';
    }
    if (n->count == 0 || n->exponent <= 0) {
        out[size++] = '0';
    }
    for (int i = 0; i < n->exponent; i++) {
        out[size++] = (char)('0' + (i < n->count ? n->digit[i] : 0));
    }
    if (n->count > n->exponent && n->count > 0) {
        out[size++] = '.';
        for (int i = n->exponent; i < n->count; i++) {
            out[size++] = (char)('0' + (i < 0 ? 0 : n->digit[i]));
        }
    }
    out[size] = '\0';
    return size;
}

size_t number_sorted(const struct number *n, uint8_t out[NUMBER_SORTED_MAX])
{
    size_t size = 0;
    uint8_t turn = n->negative ? 0xff : 0; /* a larger magnitude sorts lower then */
    out[size++] = n->count == 0 ? 2 : n->negative ? 1 : 3;
    if (n->count == 0) {
        return size;
    }
    out[size++] = (uint8_t)((n->exponent - EXPONENT_MIN) ^ turn);
    for (int i = 0; i < n->count; i++) {
        out[size++] = (uint8_t)((n->digit[i] + 1) ^ turn);
    }
    out[size++] = turn; /* less than any digit */
    return size;
}

/* ---- comparing and adding ---- */

static int compare_magnitudes(const struct number *a, const struct number *b)
{
    if (a->count == 0 || b->count == 0) {
        return (a->count > 0) - (b->count > 0);
    }
    if (a->exponent != b->exponent) {
        return a->exponent < b->exponent ? -1 : 1;
    }
    int order = memcmp(a->digit, b->digit, a->count < b->count ? a->count : b->count);
    return order != 0 ? order : (a->count > b->count) - (a->count < b->count);
}

int number_compare(const struct number *a, const struct number *b)
{
    if (a->negative != b->negative) {
        return a->negative ? -1 : 1;
    }
    return a->negative ? compare_magnitudes(b, a) : compare_magnitudes(a, b);
}

enum { SUM_PLACES = EXPONENT_MAX - EXPONENT_MIN + NUMBER_DIGITS_MAX + 2 };

/* Digits at their places: place 0 is one above the largest number's first. */
static void spread(const struct number *n, int8_t out[SUM_PLACES])
{
    memset(out, 0, SUM_PLACES);
    for (int i = 0; i < n->count; i++) {
        out[EXPONENT_MAX + 1 - n->exponent + i] = (int8_t)n->digit[i];
    }
}

static const char *gather(const int8_t places[SUM_PLACES], bool negative, struct number *out)
{
    int first = 0, last = SUM_PLACES - 1;
    while (first < SUM_PLACES && places[first] == 0) {
        first++;
    }
    while (last > first && places[last] == 0) {
        last--;
    }
    *out = (struct number){0};
    if (first == SUM_PLACES) {
        return NULL;
    }
    if (last - first + 1 > NUMBER_DIGITS_MAX) {
        return TOO_LONG;
    }
    out->negative = negative;
    out->exponent = EXPONENT_MAX + 1 - first;
    for (int i = first; i <= last; i++) {
        out->digit[out->count++] = (uint8_t)places[i];
    }
    return check(out);
}

const char *number_add(const struct number *a, const struct number *b, struct number *out)
{
    if (compare_magnitudes(a, b) < 0) {
        const struct number *larger = b;
        b = a;
        a = larger;
    }
    int8_t sum[SUM_PLACES], other[SUM_PLACES];
    int sign = a->negative == b->negative ? 1 : -1, carry = 0;
    spread(a, sum);
    spread(b, other);
    for (int i = SUM_PLACES - 1; i >= 0; i--) {
        int digit = sum[i] + sign * other[i] + carry;
        carry = digit > 9 ? 1 : digit < 0 ? -1 : 0;
        sum[i] = (int8_t)(digit - 10 * carry);
    }
    return gather(sum, a->negative, out);
}
