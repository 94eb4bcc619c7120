/* CAST and assignment: one value of one type becomes one of another. */
#include <math.h>
#include <stdlib.h>

#include "base/json_reader.h"
#include "base/text.h"
#include "lib/record/numeral.h"
#include "lib/record/scalar.h"
#include "lib/sql/value/value.h"

static bool integer_fits(enum type_kind kind, int64_t value)
{
    switch ((unsigned)kind) {
    case TYPE_TINYINT:
        return value >= INT8_MIN && value <= INT8_MAX;
    case TYPE_SMALLINT:
        return value >= INT16_MIN && value <= INT16_MAX;
    case TYPE_INTEGER:
        return value >= INT32_MIN && value <= INT32_MAX;
    default:
        return true;
    }
}

/* `value` has the scale of `to`, which is a whole number or a DECIMAL. */
static enum convert to_exact(int128 value, struct type to, union cell *out)
{
    out->integer = (int64_t)value;
    bool fits = out->integer == value && integer_fits(to.kind, out->integer);
    if (to.kind == TYPE_DECIMAL && to.precision < DECIMAL_DIGITS_MAX) {
        fits = value > -power_of_ten(to.precision) && value < power_of_ten(to.precision);
    }
    return fits ? CONVERT_OK : CONVERT_OVERFLOW;
}

static enum convert from_double(double number, bool cuts, struct type to, union cell *out)
{
    if (type_is_double(to)) {
        *out = (union cell){.exact = {number, 0}};
        return isfinite(number) ? CONVERT_OK : CONVERT_OVERFLOW;
    }
    double scaled = to.kind == TYPE_DECIMAL ? round(number * (double)power_of_ten(to.scale))
                    : cuts                  ? trunc(number)
                                            : nearbyint(number);
    return fabs(scaled) <= 0x1p63 ? to_exact((int128)scaled, to, out) : CONVERT_OVERFLOW;
}

/* value / 10^scale, of at most 65 bits. */
static enum convert from_exact(int128 value, int scale, struct type to, union cell *out)
{
    if (to.kind == TYPE_NUMBER && value % power_of_ten(scale) == 0) {
        *out = number_of_whole(value / power_of_ten(scale));
        return CONVERT_OK;
    }
    if (type_is_double(to)) {
        return from_double(decimal_to_double(value, scale), false, to, out);
    }
    return to_exact(to.scale >= scale ? value * power_of_ten(to.scale - scale)
                                      : divide_rounded(value, power_of_ten(scale - to.scale)),
                    to, out);
}

static enum convert to_number(struct type from, union cell cell, struct type to, union cell *out)
{
    int128 whole;
    if (from.kind == TYPE_NUMBER && number_is_whole(cell, &whole)) {
        return from_exact(whole, 0, to, out);
    }
    if (type_is_quotient(from) && to.kind == TYPE_DECIMAL) {
        double scaled = double_round(cell.number * (double)power_of_ten(to.scale), true);
        return fabs(scaled) <= 0x1p63 ? to_exact((int128)scaled, to, out) : CONVERT_OVERFLOW;
    }
    if (type_is_double(from)) {
        return from_double(cell.number, from.length != FRACTION_ROUNDED, to, out);
    }
    if (from.kind == TYPE_INTERVAL) { /* in its own unit: CAST((a - b) MINUTE AS INTEGER) */
        double units = (double)cell.integer / (from.length ? from.length : MS_SECOND);
        return from_double(units, true, to, out);
    }
    return from_exact(cell.integer, from.scale, to, out);
}

/* ---- numbers from text ---- */

static struct bytes without_blanks(struct bytes text)
{
    while (text.size > 0 && (text.data[0] == ' ' || text.data[0] == '\t')) {
        text = bytes_of(text.data + 1, text.size - 1);
    }
    while (text.size > 0 && (text.data[text.size - 1] == ' ' || text.data[text.size - 1] == '\t')) {
        text.size--;
    }
    return text;
}

static enum convert number_of_text(struct bytes given, bool rounds, struct type to, union cell *out)
{
    struct bytes text = without_blanks(given);
    struct numeral numeral;
    int128 value;
    bool is_exact;
    if (text.size > 400 || !numeral_read(text, &numeral)) {
        return CONVERT_INVALID;
    }
    if (!type_is_double(to)) {
        if (!numeral_scale(&numeral, to.scale, &value, &is_exact)) {
            return CONVERT_OVERFLOW;
        }
        if (!is_exact && rounds && numeral_scale(&numeral, to.scale + 1, &value, &is_exact)) {
            value = divide_rounded(value, 10);
        }
        return is_exact || rounds ? to_exact(value, to, out) : CONVERT_INVALID;
    }
    if (to.kind == TYPE_NUMBER && numeral_scale(&numeral, 0, &value, &is_exact) && is_exact &&
        value >= INT64_MIN && value <= UINT64_MAX) {
        return from_exact(value, 0, to, out);
    }
    int64_t scale = (int64_t)numeral.fraction.size - numeral.exponent;
    if (scale >= 0 && scale <= 18 && numeral_scale(&numeral, (int)scale, &value, &is_exact)) {
        return from_double(decimal_to_double(value, (int)scale), false, to, out);
    }
    char copy[401];
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    return from_double(strtod(copy, NULL), false, to, out);
}

enum convert number_read(struct bytes text, struct type to, union cell *out)
{
    return number_of_text(text, !type_is_integer(to), to, out);
}

/* ---- the other types ---- */

static enum convert of_text(struct bytes text, struct type to, union cell *out)
{
    if (to.kind == TYPE_BOOLEAN) {
        return scalar_read_boolean(without_blanks(text), &out->integer) ? CONVERT_INVALID
                                                                        : CONVERT_OK;
    }
    if (type_is_time(to)) {
        return time_parse(to.kind, text, &out->integer) ? CONVERT_OK : CONVERT_INVALID;
    }
    return number_of_text(text, true, to, out);
}

/* The first `length` characters: CHARs of one byte each are the rule. */
static struct bytes cut(struct bytes text, struct type to)
{
    if (text.size <= to.length) {
        return text;
    }
    if (type_is_binary(to)) {
        return bytes_of(text.data, to.length);
    }
    size_t at = 0, left = to.length;
    for (; at < text.size; at++) {
        bool begins = (text.data[at] & 0xc0) != 0x80;
        if (begins && left-- == 0) {
            break;
        }
    }
    return bytes_of(text.data, at);
}

/* Whether the first `size` bytes of a longer number have all its whole digits, and it has no exponent. */
static bool cuts_only_fraction(struct bytes number, size_t size)
{
    return memchr(number.data, '.', size + 1) && !memchr(number.data, 'e', number.size) &&
           !memchr(number.data, 'E', number.size);
}

static bool is_json(struct bytes text, struct arena *arena)
{
    if (text.size == 0) {
        return false;
    }
    struct json_reader json = {text.data, text.data + text.size, arena, 0, JSON_DEPTH_MAX};
    return json_skip(&json) == STATUS_OK && json_peek(&json) == 0 && json.at == json.end;
}

static enum convert to_text(struct type from, union cell cell, struct type to, struct arena *arena,
                            union cell *out)
{
    char room[CELL_TEXT_BYTES];
    struct bytes text = cell_text(from, cell, room);
    if ((const char *)text.data == room) {
        text = arena_copy(arena, text);
        if (!text.data) {
            return CONVERT_MEMORY;
        }
    }
    out->text = cut(text, to);
    if (type_is_json(to) && !is_json(out->text, arena)) {
        return CONVERT_INVALID;
    }
    bool is_cut_number = out->text.size < text.size && type_is_number(from);
    return is_cut_number && !cuts_only_fraction(text, out->text.size) ? CONVERT_OVERFLOW
                                                                      : CONVERT_OK;
}

enum convert cell_convert(struct type from, union cell cell, struct type to, struct arena *arena,
                          union cell *out)
{
    if (type_has_bytes(to)) {
        return to_text(from, cell, to, arena, out);
    }
    if (type_is_text(from)) {
        return of_text(cell.text, to, out);
    }
    if (to.kind == TYPE_BOOLEAN) {
        out->integer = type_is_double(from) ? cell.number != 0 : cell.integer != 0;
        return CONVERT_OK;
    }
    if (type_is_number(to)) {
        return to_number(from, cell, to, out);
    }
    out->integer = cell.integer;
    if (to.kind == TYPE_DATE) {
        out->integer = floor_to(cell.integer, MS_DAY);
    } else if (to.kind == TYPE_TIME) {
        out->integer = cell.integer - floor_to(cell.integer, MS_DAY);
    }
    return CONVERT_OK;
}

int cell_compare(struct type type, union cell a, union cell b)
{
    if (type_has_bytes(type)) {
        size_t size = a.text.size < b.text.size ? a.text.size : b.text.size;
        int order = size > 0 ? memcmp(a.text.data, b.text.data, size) : 0;
        return order != 0 ? order : (a.text.size > b.text.size) - (a.text.size < b.text.size);
    }
    if (type.kind == TYPE_NUMBER && a.number == b.number) {
        return (a.exact.rest > b.exact.rest) - (a.exact.rest < b.exact.rest);
    }
    if (type_is_double(type)) {
        return (a.number > b.number) - (a.number < b.number);
    }
    return (a.integer > b.integer) - (a.integer < b.integer);
}

static uint64_t mix(uint64_t hash, uint64_t word)
{
    hash = (hash ^ word) * UINT64_C(0x9E3779B97F4A7C15);
    return hash ^ hash >> 32;
}

uint64_t cell_hash(struct type type, union cell cell, uint64_t seed)
{
    if (!type_has_bytes(type)) {
        /* 0.0 and -0.0 are equal */
        bool is_zero = type_is_double(type) && cell.number == 0;
        seed = type.kind == TYPE_NUMBER ? mix(seed, (uint64_t)cell.exact.rest) : seed;
        return mix(seed, is_zero ? 0 : (uint64_t)cell.integer);
    }
    const uint8_t *at = cell.text.data;
    size_t left = cell.text.size;
    uint64_t word;
    for (; left >= sizeof(word); left -= sizeof(word), at += sizeof(word)) {
        memcpy(&word, at, sizeof(word));
        seed = mix(seed, word);
    }
    word = 0;
    if (left > 0) {
        memcpy(&word, at, left);
    }
    return mix(seed, word ^ (uint64_t)cell.text.size << 56);
}
