#include "lib/serde/output.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/date.h"
#include "base/json.h"
#include "base/json_scan.h"
#include "base/minmax.h"
#include "base/text.h"
#include "lib/record/numeral.h"
#include "lib/record/times.h"

enum { SCALAR_ROOM = OUTPUT_SCALAR_BYTES, SECOND_NANOS = 1000000000 };

bool output_fail(struct serde_output *o, enum status status, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(o->cause, ERROR_TEXT_BYTES, format, arguments);
    va_end(arguments);
    o->status = status;
    return false;
}

bool output_fail_in(struct serde_output *o, const struct serde_field *field)
{
    if (o->path_count < OUTPUT_PATH_NAMES) {
        o->path[o->path_count] = field->name;
    }
    o->path_count++;
    return false;
}

bool output_lacks_memory(struct serde_output *o)
{
    return output_fail(o, STATUS_NO_MEMORY, "needs more memory than there is");
}

enum status output_report(const struct serde_output *o, const char *language, struct error *error)
{
    enum { NAME_SHOWN = 40, PATH_SHOWN = 100 };
    char path[OUTPUT_PATH_NAMES * (NAME_SHOWN + 1) + sizeof("...")] = "";
    char *at = stpcpy(path, o->path_count > OUTPUT_PATH_NAMES ? "..." : "");
    for (size_t i = min_u64(o->path_count, OUTPUT_PATH_NAMES); i-- > 0;) {
        struct bytes name = utf8_cut(o->path[i], NAME_SHOWN);
        at += snprintf(at, NAME_SHOWN + 2, "%.*s%s", (int)name.size, (const char *)name.data,
                       i > 0 ? "." : "");
    }
    return error_set(error, o->status, "the %s%srecord%s%.*s %s", language,
                     language[0] != '\0' ? " " : "", o->path_count > 0 ? "'s field " : "",
                     (int)utf8_cut(bytes_of_string(path), PATH_SHOWN).size, path, o->cause);
}

void output_refuse_values(struct serde_output *o, size_t count)
{
    (void)(count <= o->values_left
               ? output_lacks_memory(o)
               : output_fail(o, STATUS_TOO_LARGE,
                             "has too many values: the limit is 512 Ki and 32 for each byte of the "
                             "record, and at most %d Mi",
                             SERDE_VALUES_MAX >> 20));
}

struct serde_value *output_next_item(struct serde_output *o, struct serde_value *list, size_t more)
{
    struct serde_value *items = (struct serde_value *)(uintptr_t)list->items;
    if (list->count == (size_t)list->scale) {
        o->values_left += list->count; /* they move */
        size_t capacity = min_u64(list->count + max_u64(more, list->count), o->values_left);
        capacity = max_u64(capacity, list->count + 1);
        if ((items = output_take(o, capacity)) == NULL) {
            return NULL;
        }
        if (list->count > 0) {
            memcpy(items, list->items, list->count * sizeof(*items));
        }
        list->items = items;
        list->scale = (int32_t)capacity;
    }
    items[list->count] = (struct serde_value){0};
    return &items[list->count++];
}

bool output_grow(struct serde_output *o, size_t more)
{
    if (o->buf->size + more > o->size_max) {
        return output_fail(o, STATUS_TOO_LARGE,
                           "makes too much JSON: the limit is 4 MiB and 256 times the record's "
                           "size, and at most %d MiB",
                           SERDE_JSON_BYTES_MAX >> 20);
    }
    if (buf_reserve(o->buf, more) != STATUS_OK) {
        return output_lacks_memory(o);
    }
    o->end = min_u64(o->buf->capacity, o->size_max);
    return true;
}

/* The functions that write a short value ask for SCALAR_ROOM, and then use these two. */
static char *output_cursor(const struct serde_output *o)
{
    return (char *)o->buf->data + o->buf->size;
}

static bool output_ends_at(struct serde_output *o, const char *end)
{
    o->buf->size = (size_t)(end - (const char *)o->buf->data);
    return true;
}

/* ---- numbers ---- */

/* The last `count` digits of the number. Like the following functions, it returns their end. */
static inline char *put_last_digits(char *to, uint64_t number, unsigned count)
{
    char *at = to + count;
    for (; at - to >= 2; number /= 100) {
        unsigned pair = (unsigned)(number % 100);
        *--at = (char)('0' + pair % 10);
        *--at = (char)('0' + pair / 10);
    }
    if (at > to) {
        *to = (char)('0' + number % 10);
    }
    return to + count;
}

/* With zeros in front, up to `least` digits. */
static char *put_number(char *to, uint64_t number, unsigned least)
{
    unsigned count = 1;
    for (uint64_t bound = 10; count < 20 && number >= bound; bound *= 10) {
        count++;
    }
    return put_last_digits(to, number, count > least ? count : least);
}

/* number / 10^scale, with `scale` digits behind the point. */
static char *put_scaled(char *to, bool is_negative, uint64_t number, unsigned scale)
{
    *to = '-';
    char *end = put_number(to + is_negative, number, scale + 1);
    if (scale == 0) {
        return end;
    }
    memmove(end - scale + 1, end - scale, scale);
    *(end - scale) = '.';
    return end + 1;
}

static uint64_t magnitude_of(int64_t number)
{
    return number < 0 ? 0 - (uint64_t)number : (uint64_t)number;
}

bool output_integer(struct serde_output *o, int64_t number)
{
    return output_room(o, SCALAR_ROOM) &&
           output_ends_at(o, put_scaled(output_cursor(o), number < 0, magnitude_of(number), 0));
}

/* The number is mantissa / 2^shift. It is rounded to more and more decimal places, until the error is below
 * half the distance to its neighbours. */
unsigned serde_shortest_digits(double number, bool is_float, int64_t *out)
{
    enum { PLACES_MAX = 22, SHIFT_MAX = 100 };
    uint64_t bits = 0;
    memcpy(&bits, &number, sizeof(bits));
    const uint64_t one = UINT64_C(1) << 52, fraction = bits & (one - 1);
    const int unused = is_float ? 29 : 0, shift = 1075 - (int)(bits >> 52 & 0x7ff) - unused;
    if (shift <= 0 || shift > SHIFT_MAX) {
        return 0;
    }
    uint128 scaled = (one | fraction) >> unused, distance = 1;
    const uint128 half = (uint128)1 << (shift - 1), mask = 2 * half - 1;
    for (unsigned places = 1; places <= PLACES_MAX; places++) {
        scaled *= 10;
        distance *= 10;
        uint128 below = scaled & mask, error = below < half ? below : mask + 1 - below;
        /* The lower neighbour of a power of two is half as far away. */
        if ((fraction == 0 ? 4 * error : 2 * error) < distance) {
            uint64_t digits = (uint64_t)(scaled >> shift);
            digits += below > half || (below == half && digits % 2 == 1);
            *out = number < 0 ? -(int64_t)digits : (int64_t)digits;
            return places;
        }
    }
    return 0;
}

bool output_real(struct serde_output *o, double number, bool is_float)
{
    if (!isfinite(number)) {
        return output_word(o, isnan(number) ? "\"NaN\""
                              : number > 0  ? "\"Infinity\""
                                            : "\"-Infinity\"");
    }
    if (number == 0) {
        return output_word(o, signbit(number) ? "-0.0" : "0.0");
    }
    if (!output_room(o, SCALAR_ROOM)) {
        return false;
    }
    int64_t scaled = 0;
    const unsigned places = serde_shortest_digits(number, is_float, &scaled);
    char *to = output_cursor(o);
    char *end = places > 0 ? put_scaled(to, number < 0, magnitude_of(scaled), places) : NULL;
    for (int digits = is_float ? 6 : 15; end == NULL; digits++) {
        int size = snprintf(to, SCALAR_ROOM, "%.*g", digits, number);
        if (digits == 17 || (is_float ? (double)strtof(to, NULL) : strtod(to, NULL)) == number) {
            end = strpbrk(to, ".e") != NULL ? to + size : stpcpy(to + size, ".0");
        }
    }
    return output_ends_at(o, end);
}

/* Divides the big-endian number by ten until nothing is left. */
static bool output_long_decimal(struct serde_output *o, struct bytes unscaled, int64_t scale)
{
    enum { BYTES_MAX = 512, PLACES_MAX = 1500 };
    uint8_t rest[BYTES_MAX];
    char text[2 * PLACES_MAX], *at = text + sizeof(text);
    if (unscaled.size > BYTES_MAX || scale > PLACES_MAX || scale < -PLACES_MAX) {
        return output_fail(o, STATUS_TOO_LARGE,
                           "is a decimal with more than %d bytes, or with a scale beyond %d",
                           BYTES_MAX, PLACES_MAX);
    }
    bool is_negative = unscaled.size > 0 && unscaled.data[0] >= 0x80, is_zero = true;
    unsigned carry = is_negative;
    for (size_t i = unscaled.size; i-- > 0; carry >>= 8) {
        carry += is_negative ? 0xffU ^ unscaled.data[i] : unscaled.data[i];
        rest[i] = (uint8_t)carry;
        is_zero &= rest[i] == 0;
    }
    for (; scale < 0 && !is_zero; scale++) {
        *--at = '0';
    }
    for (int64_t digits = 0; digits == 0 || digits <= scale || !is_zero; digits++) {
        unsigned remainder = 0;
        is_zero = true;
        for (size_t i = 0; i < unscaled.size; i++) {
            remainder = remainder << 8 | rest[i];
            rest[i] = (uint8_t)(remainder / 10);
            remainder %= 10;
            is_zero &= rest[i] == 0;
        }
        if (digits == scale && scale > 0) {
            *--at = '.';
        }
        *--at = (char)('0' + remainder);
    }
    at[-1] = '-';
    at -= is_negative;
    return output_raw(o, bytes_of(at, (size_t)(text + sizeof(text) - at)));
}

bool serde_value_decimal(const struct serde_value *value, int128 *out)
{
    /* A fixed has its sign in all the bytes that it does not need. */
    struct bytes unscaled = value->bytes;
    while (unscaled.size > sizeof(uint128) &&
           unscaled.data[0] == (unscaled.data[1] >= 0x80 ? 0xff : 0)) {
        unscaled = bytes_of(unscaled.data + 1, unscaled.size - 1);
    }
    uint128 bits = unscaled.size > 0 && unscaled.data[0] >= 0x80 ? ~(uint128)0 : 0;
    for (size_t i = 0; i < unscaled.size && i < sizeof(bits); i++) {
        bits = bits << 8 | unscaled.data[i];
    }
    *out = (int128)bits;
    return unscaled.size <= sizeof(bits);
}

bool output_decimal(struct serde_output *o, struct bytes unscaled, int64_t scale)
{
    int128 bits = 0;
    if (!serde_value_decimal(&(struct serde_value){.bytes = unscaled}, &bits) || scale < 0 ||
        scale > 38) {
        return output_long_decimal(o, unscaled, scale);
    }
    if (bits != (int64_t)bits) {
        char text[NUMERAL_TEXT_BYTES];
        return output_word(o, numeral_write(bits, (unsigned)scale, text));
    }
    int64_t number = (int64_t)bits;
    return output_room(o, SCALAR_ROOM) &&
           output_ends_at(
               o, put_scaled(output_cursor(o), number < 0, magnitude_of(number), (unsigned)scale));
}

/* ---- times ---- */

static char *put_fraction(char *to, uint32_t nanos)
{
    if (nanos == 0) {
        return to;
    }
    *to++ = '.';
    return nanos % 1000000 == 0 ? put_last_digits(to, nanos / 1000000, 3)
           : nanos % 1000 == 0  ? put_last_digits(to, nanos / 1000, 6)
                                : put_last_digits(to, nanos, 9);
}

static char *put_clock(char *to, uint64_t seconds, uint32_t nanos)
{
    to = put_number(to, seconds / 3600, 2);
    *to++ = ':';
    to = put_last_digits(to, seconds / 60 % 60, 2);
    *to++ = ':';
    return put_fraction(put_last_digits(to, seconds % 60, 2), nanos);
}

/* A duration, or a time of day. MySQL's times can be negative, and longer than a day. */
static char *put_span(char *to, bool is_duration, int64_t seconds, uint32_t nanos)
{
    bool borrows = seconds < 0 && nanos > 0;
    uint64_t whole = magnitude_of(seconds) - borrows;
    nanos = borrows ? SECOND_NANOS - nanos : nanos;
    to = stpcpy(stpcpy(to, is_duration ? "PT" : ""), seconds < 0 ? "-" : "");
    return is_duration ? stpcpy(put_fraction(put_number(to, whole, 1), nanos), "S")
                       : put_clock(to, whole, nanos);
}

char *output_time_text(char to[OUTPUT_SCALAR_BYTES], enum serde_meaning meaning, int64_t seconds,
                       uint32_t nanos)
{
    if (meaning == MEANS_TIME || meaning == MEANS_DURATION) {
        return put_span(to, meaning == MEANS_DURATION, seconds, nanos);
    }
    int64_t days = times_floor(seconds, DAY_S);
    struct date date = date_of_days(days);
    to = put_last_digits(to, (uint64_t)date.year, 4);
    *to++ = '-';
    to = put_last_digits(to, (uint64_t)date.month, 2);
    *to++ = '-';
    to = put_last_digits(to, (uint64_t)date.day, 2);
    if (meaning == MEANS_DATE) {
        return to;
    }
    *to++ = 'T';
    to = put_clock(to, (uint64_t)(seconds - days * DAY_S), nanos);
    *to = 'Z';
    return to + (meaning == MEANS_INSTANT);
}

/* ---- text and bytes ---- */

bool output_string(struct serde_output *o, struct bytes text)
{
    if (!output_room(o, text.size + 2)) {
        return false;
    }
    if (json_plain_prefix(text) == text.size) {
        char *to = output_cursor(o);
        to[0] = to[text.size + 1] = '"';
        memcpy(to + 1, text.data, text.size);
        return output_ends_at(o, to + text.size + 2);
    }
    struct json json = {.out = *o->buf};
    json_text(&json, NULL, text);
    *o->buf = json.out;
    return json.failed ? output_lacks_memory(o) : output_room(o, 0);
}

bool output_hex(struct serde_output *o, struct bytes bytes)
{
    if (!output_room(o, 2 * bytes.size + sizeof("\"X''\""))) {
        return false;
    }
    char *digits = stpcpy(output_cursor(o), "\"X'");
    hex_write_upper(bytes.data, bytes.size, digits);
    return output_ends_at(o, stpcpy(digits + 2 * bytes.size, "'\""));
}
