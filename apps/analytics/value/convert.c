/* CAST and assignment: one value of one type becomes one of another. */
#include <math.h>
#include <stdlib.h>

#include "apps/analytics/value/value.h"
#include "base/text.h"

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

static enum convert to_decimal(int64_t value, int scale, struct type to, union cell *out)
{
    int64_t scaled;
    if (!decimal_scale(value, to.scale - scale, &scaled)) {
        return CONVERT_OVERFLOW;
    }
    int64_t most = to.precision < DECIMAL_DIGITS_MAX ? power_of_ten(to.precision) : INT64_MAX;
    out->integer = scaled;
    return scaled > -most && scaled < most ? CONVERT_OK : CONVERT_OVERFLOW;
}

static enum convert from_double(double number, struct type to, union cell *out)
{
    if (type_is_double(to)) {
        out->number = number;
        return CONVERT_OK;
    }
    double scaled = to.kind == TYPE_DECIMAL ? number * (double)power_of_ten(to.scale) : number;
    scaled = to.kind == TYPE_DECIMAL ? nearbyint(scaled) : trunc(scaled);
    if (!(fabs(scaled) < 9.2233720368547748e18)) { /* neither does NaN */
        return CONVERT_OVERFLOW;
    }
    if (to.kind == TYPE_DECIMAL) {
        return to_decimal((int64_t)scaled, to.scale, to, out);
    }
    out->integer = (int64_t)scaled;
    return integer_fits(to.kind, out->integer) ? CONVERT_OK : CONVERT_OVERFLOW;
}

static enum convert to_number(struct type from, union cell cell, struct type to, union cell *out)
{
    if (type_is_double(from)) {
        return from_double(cell.number, to, out);
    }
    if (from.kind == TYPE_INTERVAL) { /* in its own unit: CAST((a - b) MINUTE AS INTEGER) */
        return from_double((double)cell.integer / (from.length ? from.length : MS_SECOND), to, out);
    }
    int scale = from.scale;
    if (type_is_double(to)) {
        out->number = (double)cell.integer / (double)power_of_ten(scale);
        return CONVERT_OK;
    }
    if (to.kind == TYPE_DECIMAL) {
        return to_decimal(cell.integer, scale, to, out);
    }
    out->integer = cell.integer / power_of_ten(scale);
    return integer_fits(to.kind, out->integer) ? CONVERT_OK : CONVERT_OVERFLOW;
}

/* Digits with a point and a sign as they stand; an exponent or more digits go by way of DOUBLE. */
static bool plain_decimal(struct bytes text, int64_t *out, int *out_scale)
{
    size_t at = text.size > 0 && (text.data[0] == '-' || text.data[0] == '+');
    bool is_negative = at > 0 && text.data[0] == '-';
    uint64_t value = 0, most = (uint64_t)INT64_MAX + is_negative;
    int scale = -1, digits = 0;
    for (; at < text.size; at++) {
        uint8_t c = text.data[at];
        if (c == '.' && scale < 0) {
            scale = 0;
        } else if (c >= '0' && c <= '9' && value <= (most - (uint64_t)(c - '0')) / 10) {
            value = value * 10 + (uint64_t)(c - '0');
            digits++;
            scale += scale >= 0;
        } else {
            return false;
        }
    }
    *out = (int64_t)(is_negative ? 0 - value : value);
    *out_scale = scale < 0 ? 0 : scale;
    return digits > 0 && *out_scale <= 18;
}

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

static enum convert number_of_text(struct bytes given, struct type to, union cell *out)
{
    struct bytes text = without_blanks(given);
    int64_t value;
    int scale;
    if (text.size == 0 || text.size > 400) {
        return CONVERT_INVALID;
    }
    /* Beyond 2^53 a division would round twice. */
    if (plain_decimal(text, &value, &scale) && scale < 16 &&
        (!type_is_double(to) || (value >= -(INT64_C(1) << 53) && value <= INT64_C(1) << 53))) {
        struct type as = {TYPE_DECIMAL, DECIMAL_DIGITS_MAX, (uint8_t)scale, 0};
        return to_number(as, (union cell){.integer = value}, to, out);
    }
    char copy[401], *end;
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    if (strspn(copy, "+-.0123456789eE") != text.size) { /* neither "inf" nor "0x10" */
        return CONVERT_INVALID;
    }
    double number = strtod(copy, &end);
    if (*end != '\0') {
        return CONVERT_INVALID;
    }
    return to_number(type_of(TYPE_DOUBLE), (union cell){.number = number}, to, out);
}

static bool is_word(struct bytes text, const char *word)
{
    size_t at = 0;
    while (at < text.size && word[at] != '\0' && (text.data[at] | 0x20) == (uint8_t)word[at]) {
        at++;
    }
    return at == text.size && word[at] == '\0';
}

static enum convert of_text(struct bytes text, struct type to, union cell *out)
{
    if (to.kind == TYPE_BOOLEAN) {
        struct bytes word = without_blanks(text);
        out->integer = is_word(word, "true");
        return out->integer || is_word(word, "false") ? CONVERT_OK : CONVERT_INVALID;
    }
    if (type_is_time(to)) {
        return time_parse(to.kind, text, &out->integer) ? CONVERT_OK : CONVERT_INVALID;
    }
    return number_of_text(text, to, out);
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
    return CONVERT_OK;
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
