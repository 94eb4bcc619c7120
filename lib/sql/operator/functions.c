/* Functions of text and numbers, and the table of all. */
#include "lib/sql/operator/functions.h"

#include <math.h>

#include "base/text.h"

enum fault scalar_text(struct scalar *scalar, size_t size, uint8_t **data, union cell *out)
{
    *data = arena_take_bytes(scalar->arena, size);
    out->text = bytes_of(*data, size);
    return *data ? FAULT_NONE : FAULT_MEMORY;
}

size_t text_skip(struct bytes text, size_t from, int64_t count)
{
    size_t at = from;
    for (; count > 0 && at < text.size; count--) {
        do {
            at++;
        } while (at < text.size && (text.data[at] & 0xc0) == 0x80);
    }
    return at;
}

/* ---- text ---- */

static enum fault char_length(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    out->integer = utf8_length(a[0].text);
    return FAULT_NONE;
}

static bool has_character(struct bytes set, const uint8_t *character, size_t size)
{
    return set.size >= size && memmem(set.data, set.size, character, size) != NULL;
}

static size_t last_character_bytes(struct bytes text)
{
    size_t size = 1;
    while (size < text.size && (text.data[text.size - size] & 0xc0) == 0x80) {
        size++;
    }
    return size;
}

static enum fault trim(struct scalar *s, const union cell *a, union cell *out, bool left,
                       bool right)
{
    struct bytes text = a[0].text;
    struct bytes what = s->e->argument_count > 1 ? a[1].text : bytes_of(" ", 1);
    while (left && text.size > 0 && budget_spend(s->budget, what.size / STEP_BYTES)) {
        size_t size = text_skip(text, 0, 1);
        left = has_character(what, text.data, size);
        text = left ? bytes_of(text.data + size, text.size - size) : text;
    }
    while (right && text.size > 0 && budget_spend(s->budget, what.size / STEP_BYTES)) {
        size_t size = last_character_bytes(text);
        right = has_character(what, text.data + text.size - size, size);
        text.size -= right ? size : 0;
    }
    out->text = text;
    return FAULT_NONE;
}

static enum fault trim_both(struct scalar *s, const union cell *a, union cell *out)
{
    return trim(s, a, out, true, true);
}

static enum fault trim_left(struct scalar *s, const union cell *a, union cell *out)
{
    return trim(s, a, out, true, false);
}

static enum fault trim_right(struct scalar *s, const union cell *a, union cell *out)
{
    return trim(s, a, out, false, true);
}

/* From character `start` (1: the first), `length` of them. What lies before the text counts. */
enum fault scalar_substring(struct scalar *s, const union cell *a, union cell *out)
{
    int64_t start = a[1].integer, length = INT64_MAX;
    if (s->e->argument_count > 2) {
        length = a[2].integer;
        if (length < 0) {
            return FAULT_INVALID_ARGUMENT;
        }
    }
    if (start < 1) {
        length = length == INT64_MAX ? length : length + start - 1;
        start = 1;
    }
    size_t begin = text_skip(a[0].text, 0, start - 1);
    size_t end = length == INT64_MAX ? a[0].text.size : text_skip(a[0].text, begin, length);
    out->text = bytes_of(a[0].text.data + begin, end - begin);
    return FAULT_NONE;
}

static enum fault position(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    struct bytes what = a[0].text, in = a[1].text;
    const uint8_t *found = what.size == 0 ? in.data
                           : in.size == 0 ? NULL
                                          : memmem(in.data, in.size, what.data, what.size);
    out->integer =
        found || what.size == 0 ? utf8_length(bytes_of(in.data, (size_t)(found - in.data))) + 1 : 0;
    return FAULT_NONE;
}

static enum fault join(struct scalar *s, struct bytes a, struct bytes b, struct bytes c,
                       union cell *out)
{
    uint8_t *to;
    enum fault fault = scalar_text(s, a.size + b.size + c.size, &to, out);
    if (fault == FAULT_NONE) {
        const struct bytes parts[] = {a, b, c};
        for (size_t i = 0; i < 3; i++) {
            if (parts[i].size > 0) {
                memcpy(to, parts[i].data, parts[i].size);
                to += parts[i].size;
            }
        }
    }
    return fault;
}

static enum fault concatenate(struct scalar *s, const union cell *a, union cell *out)
{
    return join(s, a[0].text, a[1].text, bytes_of(NULL, 0), out);
}

/* OVERLAY(text PLACING other FROM start [FOR length]) */
static enum fault overlay(struct scalar *s, const union cell *a, union cell *out)
{
    int64_t length = s->e->argument_count > 3 ? a[3].integer : utf8_length(a[1].text);
    if (a[2].integer < 1 || length < 0) {
        return FAULT_INVALID_ARGUMENT;
    }
    size_t begin = text_skip(a[0].text, 0, a[2].integer - 1);
    size_t end = text_skip(a[0].text, begin, length);
    return join(s, bytes_of(a[0].text.data, begin), a[1].text,
                bytes_of(a[0].text.data + end, a[0].text.size - end), out);
}

/* The n-th part between delimiters; `escape` takes the next character's meaning away, quotes that of
 * all between them. */
static enum fault field(struct scalar *s, const union cell *a, union cell *out)
{
    struct bytes text = a[0].text, delimiter = a[2].text;
    uint8_t escape = s->e->argument_count > 3 && a[3].text.size > 0 ? a[3].text.data[0] : 0;
    struct bytes quotes = s->e->argument_count > 4 ? a[4].text : bytes_of("", 0);
    uint8_t *to;
    if (!budget_spend(s->budget, text.size * (delimiter.size / STEP_BYTES))) {
        return FAULT_STEPS;
    }
    enum fault fault = scalar_text(s, text.size, &to, out);
    int64_t number = 1;
    size_t size = 0;
    bool is_quoted = false;
    for (size_t i = 0; fault == FAULT_NONE && i < text.size && number <= a[1].integer; i++) {
        bool ends = !is_quoted && delimiter.size > 0 && text.size - i >= delimiter.size &&
                    memcmp(text.data + i, delimiter.data, delimiter.size) == 0;
        if (ends) {
            i += delimiter.size - 1;
            number++;
        } else if (quotes.size > 0 &&
                   text.data[i] == quotes.data[is_quoted ? quotes.size - 1 : 0]) {
            is_quoted = !is_quoted;
        } else {
            i += escape != 0 && text.data[i] == escape && i + 1 < text.size;
            to[size] = text.data[i];
            size += number == a[1].integer;
        }
    }
    s->is_null = number < a[1].integer;
    out->text.size = size;
    return fault;
}

/* start << 32 | length; 0: to the end. Without the blanks that fill it. */
static enum fault characters(struct scalar *s, const union cell *a, union cell *out)
{
    int64_t start = a[1].integer >> 32, length = a[1].integer & UINT32_MAX;
    size_t begin = text_skip(a[0].text, 0, start > 0 ? start - 1 : 0);
    size_t end = length == 0 ? a[0].text.size : text_skip(a[0].text, begin, length);
    union cell part = {.text = bytes_of(a[0].text.data + begin, end - begin)};
    s->is_null = part.text.size == 0;
    struct scalar plain = *s;
    struct expression one = {.argument_count = 1};
    plain.e = &one;
    return trim_right(&plain, &part, out);
}

/* ---- numbers ---- */

static enum fault result(double number, union cell *out)
{
    out->number = number;
    return isnan(number) ? FAULT_INVALID_ARGUMENT : isinf(number) ? FAULT_OVERFLOW : FAULT_NONE;
}

static enum fault abs_integer(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    out->integer = a[0].integer < 0 ? -a[0].integer : a[0].integer;
    return a[0].integer == INT64_MIN ? FAULT_OVERFLOW : FAULT_NONE;
}

static enum fault abs_double(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    return result(fabs(a[0].number), out);
}

static enum fault mod_integer(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    if (a[1].integer == 0) {
        return FAULT_DIVIDE_BY_ZERO;
    }
    out->integer = a[1].integer == -1 ? 0 : a[0].integer % a[1].integer;
    return FAULT_NONE;
}

static enum fault mod_double(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    return a[1].number == 0 ? FAULT_DIVIDE_BY_ZERO : result(fmod(a[0].number, a[1].number), out);
}

static enum fault power(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    return result(pow(a[0].number, a[1].number), out);
}

static enum fault logarithm(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    return a[0].number <= 0 ? FAULT_INVALID_ARGUMENT : result(log(a[0].number), out);
}

static enum fault logarithm_10(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    return a[0].number <= 0 ? FAULT_INVALID_ARGUMENT : result(log10(a[0].number), out);
}

static enum fault exponential(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    return result(exp(a[0].number), out);
}

static enum fault square_root(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    return result(sqrt(a[0].number), out);
}

/* The parameter says whether the number is a quotient of exact numbers. */
static enum fault round_to(struct scalar *s, const union cell *a, union cell *out)
{
    int64_t digits = s->e->argument_count > 1 ? a[1].integer : 0;
    if (digits < -18 || digits > 18) {
        return FAULT_INVALID_ARGUMENT;
    }
    double unit = (double)power_of_ten((int)(digits < 0 ? -digits : digits));
    bool is_quotient = s->e->parameter != 0;
    if (digits < 0) {
        return result(double_round(a[0].number / unit, is_quotient) * unit, out);
    }
    double scaled = a[0].number * unit; /* beyond 2^53 it has no fraction to lose */
    return result(fabs(scaled) < 0x1p53 ? double_round(scaled, is_quotient) / unit : a[0].number,
                  out);
}

/* Of the number as it is written: 0.29 keeps two digits, although 0.29 * 100 is less than 29. */
static enum fault truncate_to(struct scalar *s, const union cell *a, union cell *out)
{
    if (a[1].integer < -18 || a[1].integer > 18) {
        return FAULT_INVALID_ARGUMENT;
    }
    bool is_left = a[1].integer < 0;
    double unit = (double)power_of_ten((int)(is_left ? -a[1].integer : a[1].integer));
    double size = fabs(a[0].number) * (s->e->parameter ? 1 + 0x1p-50 : 1); /* see double_round() */
    double units = round(is_left ? size / unit : size * unit);
    if (units >= 0x1p53) {
        return result(a[0].number, out);
    }
    units -= (is_left ? units * unit : units / unit) > size;
    return result(copysign(is_left ? units * unit : units / unit, a[0].number), out);
}

enum fault scalar_floor_double(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    return result(floor(a[0].number), out);
}

enum fault scalar_ceil_double(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    return result(ceil(a[0].number), out);
}

enum fault scalar_step_double(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    return a[1].number <= 0 ? FAULT_INVALID_ARGUMENT
                            : result(floor(a[0].number / a[1].number) * a[1].number, out);
}

#define MATH_FUNCTION(name)                                                               \
    static enum fault math_##name(struct scalar *s, const union cell *a, union cell *out) \
    {                                                                                     \
        (void)s;                                                                          \
        return result(name(a[0].number), out);                                            \
    }
MATH_FUNCTION(sin)
MATH_FUNCTION(cos)
MATH_FUNCTION(tan)
MATH_FUNCTION(asin)
MATH_FUNCTION(acos)
MATH_FUNCTION(atan)
MATH_FUNCTION(log2)

static enum fault math_atan2(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    return result(atan2(a[0].number, a[1].number), out);
}

/* ---- any type ---- */

enum fault scalar_extreme(struct scalar *s, const union cell *a, union cell *out)
{
    *out = a[cell_compare(s->e->type, a[1], a[0]) * s->e->parameter > 0];
    return FAULT_NONE;
}

enum fault scalar_try_cast(struct scalar *s, const union cell *a, union cell *out)
{
    enum convert converted =
        cell_convert(s->e->arguments[0]->type, a[0], s->e->type, s->arena, out);
    s->is_null = converted != CONVERT_OK;
    return converted == CONVERT_MEMORY ? FAULT_MEMORY : FAULT_NONE;
}

static enum fault timestamp_of_text(struct scalar *s, const union cell *a, union cell *out)
{
    (void)s;
    return time_parse(TYPE_TIMESTAMP, a[0].text, &out->integer) ? FAULT_NONE
                                                                : FAULT_INVALID_ARGUMENT;
}

/* ---- the table ---- */

static const struct function functions[] = {
    {"CHAR_LENGTH", "t", 'i', char_length, "CHAR_LENGTH(text)"},
    {"CHARACTER_LENGTH", "t", 'i', char_length, "CHARACTER_LENGTH(text)"},
    {"UPPER", "t", '=', scalar_upper, "UPPER(text)"},
    {"LOWER", "t", '=', scalar_lower, "LOWER(text)"},
    {"INITCAP", "t", '=', scalar_initcap, "INITCAP(text)"},
    {"TRIM", "t?t", '=', trim_both, "TRIM([BOTH | LEADING | TRAILING] [character FROM] text)"},
    {"LTRIM", "t?t", '=', trim_left, "TRIM(LEADING [character] FROM text)"},
    {"RTRIM", "t?t", '=', trim_right, "TRIM(TRAILING [character] FROM text)"},
    {"SUBSTRING", "ti?i", '=', scalar_substring, "SUBSTRING(text FROM start [FOR length])"},
    {"SUBSTRING", "tt", '=', scalar_regex_substring, "SUBSTRING(text FROM pattern)"},
    {"SUBSTRING_SIMILAR", "tt?t", '=', scalar_similar_substring,
     "SUBSTRING(text SIMILAR pattern ESCAPE character)"},
    {"SUBSTR", "ti?i", '=', scalar_substring, "SUBSTRING(text FROM start [FOR length])"},
    {"POSITION", "tt", 'i', position, "POSITION(text IN text)"},
    {"OVERLAY", "tti?i", 't', overlay, "OVERLAY(text PLACING text FROM start [FOR length])"},
    {"||", "tt", 't', concatenate, "text || text"},
    {"LIKE", "tt?t", 'o', scalar_like, "text LIKE pattern [ESCAPE character]"},
    {"SIMILAR TO", "tt?t", 'o', scalar_similar, "text SIMILAR TO pattern [ESCAPE character]"},
    {"REGEX_REPLACE", "ttt?ii", 't', scalar_regex_replace,
     "REGEX_REPLACE(text, pattern, replacement, start, occurrence)"},
    {"REPLACE", "ttt", 't', scalar_replace, "REPLACE(text, part, replacement)"},
    {"SPLIT_PART", "tti", 't', scalar_split_part, "SPLIT_PART(text, delimiter, number from 1)"},
    {"SPLIT_INDEX", "tti", 't', scalar_split_index, "SPLIT_INDEX(text, delimiter, index from 0)"},
    {"SPLIT", "tt", 'j', scalar_split, "SPLIT(text, delimiter)"},
    {"LEFT", "ti", 't', scalar_left, "LEFT(text, length)"},
    {"RIGHT", "ti", 't', scalar_right, "RIGHT(text, length)"},
    {"LPAD", "ti?t", 't', scalar_pad_left, "LPAD(text, length [, padding])"},
    {"RPAD", "ti?t", 't', scalar_pad_right, "RPAD(text, length [, padding])"},
    {"REPEAT", "ti", 't', scalar_repeat, "REPEAT(text, count)"},
    {"REVERSE", "t", 't', scalar_reverse, "REVERSE(text)"},
    {"MD5", "t", 't', scalar_md5, "MD5(text)"},
    {"SHA256", "t", 't', scalar_sha256, "SHA256(text)"},
    {"SHA1", "t", 't', scalar_sha1, "SHA1(text)"},
    {"SHA2", "ti", 't', scalar_sha2, "SHA2(text, 224, 256, 384 or 512)"},
    {"PARSE_URL", "tt?t", 't', scalar_parse_url,
     "PARSE_URL(url, 'HOST'), or PARSE_URL(url, 'QUERY', 'name')"},
    {"TO_BASE64", "t", 't', scalar_to_base64, "TO_BASE64(text)"},
    {"FROM_BASE64", "t", 't', scalar_from_base64, "FROM_BASE64(text)"},
    {"REGEXP_EXTRACT", "tt?i", 't', scalar_regexp_extract,
     "REGEXP_EXTRACT(text, pattern [, group])"},
    {"REGEXP_LIKE", "tt", 'o', scalar_regexp_like, "REGEXP_LIKE(text, pattern)"},
    {"REGEXP_REPLACE", "ttt", 't', scalar_regexp_replace,
     "REGEXP_REPLACE(text, pattern, replacement), which replaces all matches"},
    {"CARDINALITY", "t", 'i', scalar_cardinality, "CARDINALITY(array)"},
    {"ARRAY_JOIN", "tt?t", 't', scalar_array_join, "ARRAY_JOIN(array, separator [, for NULL])"},
    /* No application can name those with a blank. */
    {"ADD MONTHS", "mi", 'm', scalar_add_months, "TIMESTAMPADD(MONTH, count, t)"},
    {"MONTHS BETWEEN", "mm", 'i', scalar_months_between, "TIMESTAMPDIFF(MONTH, from, to)"},
    {"START OF QUARTER", "m", 'm', scalar_start_of_quarter, "DATE_TRUNC('quarter', t)"},
    {"EPOCH MILLISECONDS", "m", 'i', scalar_unix_timestamp, "EXTRACT(EPOCH FROM t)"},
    {"EPOCH MILLISECONDS", "v", 'i', scalar_unix_timestamp, "EXTRACT(EPOCH FROM interval)"},
    /* of plan/records.c */
    {"REGEX GROUP", "tit", 't', scalar_regex_group, ""},
    {"FIELD", "tit?tt", 't', field, ""},
    {"CHARACTERS", "ti", 't', characters, ""},
    {"ABS", "i", 'i', abs_integer, "ABS(number)"},
    {"ABS", "d", 'd', abs_double, "ABS(number)"},
    {"MOD", "ii", 'i', mod_integer, "MOD(number, number)"},
    {"MOD", "dd", 'd', mod_double, "MOD(number, number)"},
    {"POWER", "dd", 'd', power, "POWER(number, number)"},
    {"LN", "d", 'd', logarithm, "LN(number)"},
    {"LOG10", "d", 'd', logarithm_10, "LOG10(number)"},
    {"EXP", "d", 'd', exponential, "EXP(number)"},
    {"SQRT", "d", 'd', square_root, "SQRT(number)"},
    {"SIN", "d", 'd', math_sin, "SIN(number)"},
    {"COS", "d", 'd', math_cos, "COS(number)"},
    {"TAN", "d", 'd', math_tan, "TAN(number)"},
    {"ASIN", "d", 'd', math_asin, "ASIN(number)"},
    {"ACOS", "d", 'd', math_acos, "ACOS(number)"},
    {"ATAN", "d", 'd', math_atan, "ATAN(number)"},
    {"LOG2", "d", 'd', math_log2, "LOG2(number)"},
    {"ATAN2", "dd", 'd', math_atan2, "ATAN2(y, x)"},
    {"ROUND", "d?i", 'd', round_to, "ROUND(number [, digits])"},
    {"TRUNCATE", "di", 'd', truncate_to, "TRUNCATE(number [, digits])"},
    {"TO_TIMESTAMP", "i", 'm', scalar_to_timestamp, "TO_TIMESTAMP(milliseconds)"},
    {"TO_TIMESTAMP", "t", 'm', timestamp_of_text, "TO_TIMESTAMP(text)"},
    {"UNIX_TIMESTAMP", "m", 'i', scalar_unix_timestamp, "UNIX_TIMESTAMP(timestamp)"},
    {"TSDIFF", "mm", 'i', scalar_difference, "TSDIFF(from, to)"},
    {"CHAR_TO_TIMESTAMP", "tt", 'm', scalar_char_to_timestamp, "CHAR_TO_TIMESTAMP('format', text)"},
    {"CHAR_TO_DATE", "tt", 'D', scalar_char_to_timestamp, "CHAR_TO_DATE('format', text)"},
    {"CHAR_TO_TIME", "tt", 'T', scalar_char_to_timestamp, "CHAR_TO_TIME('format', text)"},
    {"TIMESTAMP_TO_CHAR", "tm", 't', scalar_timestamp_to_char,
     "TIMESTAMP_TO_CHAR('format', timestamp)"},
    {"DATE_TO_CHAR", "tm", 't', scalar_timestamp_to_char, "DATE_TO_CHAR('format', date)"},
    {"TIME_TO_CHAR", "tT", 't', scalar_timestamp_to_char, "TIME_TO_CHAR('format', time)"},
};
enum { FUNCTIONS = sizeof(functions) / sizeof(functions[0]) };

const struct function *function_find(struct bytes name, const struct function *after)
{
    for (size_t i = after ? (size_t)(after - functions) + 1 : 0; i < FUNCTIONS; i++) {
        if (bytes_equal(name, bytes_of_string(functions[i].name))) {
            return &functions[i];
        }
    }
    return NULL;
}

size_t function_names(struct bytes *out, size_t most)
{
    size_t count = 0;
    for (size_t i = 0; i < FUNCTIONS && count < most; i++) {
        out[count++] = bytes_of_string(functions[i].name);
    }
    return count;
}
