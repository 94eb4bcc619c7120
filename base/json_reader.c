#include "base/json_reader.h"

#include <string.h>

#include "base/hex.h"
#include "base/json_scan.h"
#include "base/text.h"

static void skip_blanks(struct json_reader *json)
{
    while (json->at < json->end && *json->at <= ' ' &&
           (*json->at == ' ' || *json->at == '\n' || *json->at == '\r' || *json->at == '\t')) {
        json->at++;
    }
}

static bool is_at(const struct json_reader *json, uint8_t byte)
{
    return json->at < json->end && *json->at == byte;
}

/* The byte after any blanks, 0 at the end. */
uint8_t json_peek(struct json_reader *json)
{
    skip_blanks(json);
    return json->at < json->end ? *json->at : 0;
}

/* Consumes that byte after any blanks, if it is there. */
bool json_take(struct json_reader *json, uint8_t byte)
{
    skip_blanks(json);
    if (!is_at(json, byte)) {
        return false;
    }
    json->at++;
    return true;
}

bool json_take_word(struct json_reader *json, const char *word)
{
    size_t size = strlen(word);
    if ((size_t)(json->end - json->at) < size || memcmp(json->at, word, size) != 0) {
        return false;
    }
    json->at += size;
    return true;
}

/* ---- strings ---- */

/* What is between the quotes, as it stands; `at` was on the first quote and is behind the last. */
enum status json_read_raw(struct json_reader *json, struct bytes *out, bool *out_escaped)
{
    if (!is_at(json, '"')) {
        return STATUS_INVALID;
    }
    const uint8_t *start = json->at + 1;
    const uint8_t *quote = json->at, *backslashes;
    do { /* a quote after an odd number of backslashes is escaped */
        quote = memchr(quote + 1, '"', (size_t)(json->end - quote - 1));
        if (!quote) {
            return STATUS_INVALID;
        }
        backslashes = quote;
        while (backslashes[-1] == '\\') {
            backslashes--;
        }
    } while ((quote - backslashes) % 2 != 0);
    json->at = quote + 1;
    *out = bytes_of(start, (size_t)(quote - start));
    *out_escaped = memchr(start, '\\', out->size) != NULL;
    return STATUS_OK;
}

bool json_has_controls(struct bytes text)
{
    json_block marks = {0};
    size_t at = 0;
    for (; text.size - at >= JSON_BLOCK_BYTES; at += JSON_BLOCK_BYTES) {
        marks |= (json_block)(json_block_at(text.data + at) < 0x20);
    }
    while (at < text.size && text.data[at] >= 0x20) {
        at++;
    }
    return at < text.size || json_block_first(marks) < JSON_BLOCK_BYTES;
}

/* Four hexadecimal digits; false when they are not. */
static bool hex4(const uint8_t *at, const uint8_t *end, uint32_t *out)
{
    uint8_t bytes[2];
    if (end - at < 4 || !hex_read(at, sizeof(bytes), bytes)) {
        return false;
    }
    *out = (uint32_t)bytes[0] << 8 | bytes[1];
    return true;
}

static size_t put_character(uint8_t *out, uint32_t c)
{
    if (c < 0x80) {
        out[0] = (uint8_t)c;
        return 1;
    }
    if (c < 0x800) {
        out[0] = (uint8_t)(0xc0 | c >> 6);
        out[1] = (uint8_t)(0x80 | (c & 0x3f));
        return 2;
    }
    if (c < 0x10000) {
        out[0] = (uint8_t)(0xe0 | c >> 12);
        out[1] = (uint8_t)(0x80 | (c >> 6 & 0x3f));
        out[2] = (uint8_t)(0x80 | (c & 0x3f));
        return 3;
    }
    out[0] = (uint8_t)(0xf0 | c >> 18);
    out[1] = (uint8_t)(0x80 | (c >> 12 & 0x3f));
    out[2] = (uint8_t)(0x80 | (c >> 6 & 0x3f));
    out[3] = (uint8_t)(0x80 | (c & 0x3f));
    return 4;
}

/* The escape whose letter is at *at; false when it is none, or half a surrogate pair. */
static bool read_escape(const uint8_t **at, const uint8_t *end, uint32_t *out)
{
    static const char letters[] = "\"\\/bfnrt";
    static const char meanings[] = "\"\\/\b\f\n\r\t";
    uint8_t letter = *(*at)++;
    if (letter == '"') { /* by far the most frequent */
        *out = letter;
        return true;
    }
    const char *found = letter ? strchr(letters, letter) : NULL;
    if (found) {
        *out = (uint8_t)meanings[found - letters];
        return true;
    }
    uint32_t first;
    if (letter != 'u' || !hex4(*at, end, &first) || (first >= 0xdc00 && first < 0xe000)) {
        return false;
    }
    *at += 4;
    *out = first;
    if (first < 0xd800 || first >= 0xdc00) {
        return true;
    }
    uint32_t second;
    if (end - *at < 6 || (*at)[0] != '\\' || (*at)[1] != 'u' || !hex4(*at + 2, end, &second) ||
        second < 0xdc00 || second >= 0xe000) {
        return false;
    }
    *at += 6;
    *out = 0x10000 + ((first - 0xd800) << 10) + (second - 0xdc00);
    return true;
}

/* An escape is never shorter than what it stands for. */
enum status json_unescape(struct json_reader *json, struct bytes raw, struct bytes *out)
{
    uint8_t *data = arena_take_bytes(json->arena, raw.size);
    if (!data) {
        return STATUS_NO_MEMORY;
    }
    const uint8_t *at = raw.data;
    const uint8_t *end = raw.data + raw.size;
    size_t size = 0;
    while (at < end) {
        const uint8_t *escape = memchr(at, '\\', (size_t)(end - at));
        size_t run = (size_t)((escape ? escape : end) - at);
        memcpy(data + size, at, run);
        size += run;
        at += run;
        if (escape) {
            uint32_t character;
            at++;
            if (at == end || !read_escape(&at, end, &character)) {
                return STATUS_INVALID;
            }
            size += put_character(data + size, character);
        }
    }
    *out = bytes_of(data, size);
    return STATUS_OK;
}

/* By far the most strings have only plain bytes. False: this one needs a closer look. */
static bool read_plain_string(struct json_reader *json, struct bytes *out)
{
    const uint8_t *start = json->at + 1;
    size_t left = (size_t)(json->end - start), size = json_plain_prefix(bytes_of(start, left));
    if (size == left || start[size] != '"') {
        return false;
    }
    json->at = start + size + 1;
    *out = bytes_of(start, size);
    return true;
}

/* Checks all but the escapes. */
static bool read_checked_raw(struct json_reader *json, struct bytes *out, bool *out_escaped)
{
    return json_read_raw(json, out, out_escaped) == STATUS_OK && !json_has_controls(*out) &&
           utf8_is_valid(*out);
}

enum status json_read_string(struct json_reader *json, struct bytes *out)
{
    if (is_at(json, '"') && read_plain_string(json, out)) {
        return STATUS_OK;
    }
    struct bytes raw = {0};
    bool escaped = false;
    if (!read_checked_raw(json, &raw, &escaped)) {
        return STATUS_INVALID;
    }
    if (!escaped) {
        *out = raw;
        return STATUS_OK;
    }
    return json_unescape(json, raw, out);
}

/* It copies nothing, so a reader that only passes over values needs no arena. */
static enum status skip_string(struct json_reader *json)
{
    struct bytes raw = {0};
    bool escaped = false;
    if (json_peek(json) != '"' ||
        !(read_plain_string(json, &raw) || read_checked_raw(json, &raw, &escaped))) {
        return STATUS_INVALID;
    }
    const uint8_t *at = raw.data, *end = raw.data + raw.size;
    while (escaped && (at = memchr(at, '\\', (size_t)(end - at))) != NULL) {
        uint32_t character;
        if (++at == end || !read_escape(&at, end, &character)) {
            return STATUS_INVALID;
        }
    }
    return STATUS_OK;
}

/* ---- numbers ---- */

enum { DIGITS_MAX = 19, EXPONENT_MAX = 100000 };

static bool is_digit(const struct json_reader *json)
{
    return json->at < json->end && *json->at >= '0' && *json->at <= '9';
}

/* Digits before (`step` 0) or behind the point (-1). False when there are none. */
static inline bool read_digits(struct json_reader *json, struct json_decimal *number,
                               unsigned *count, int step)
{
    if (!is_digit(json)) {
        return false;
    }
    const uint8_t *at = json->at;
    for (; at < json->end && *at >= '0' && *at <= '9'; at++) {
        unsigned digit = (unsigned)(*at - '0');
        if (*count < DIGITS_MAX) {
            number->digits = number->digits * 10 + digit;
            *count += number->digits != 0;
            number->exponent += step;
        } else if (number->exponent < EXPONENT_MAX) {
            number->exponent += step + 1;
        }
    }
    json->at = at;
    return true;
}

static bool read_exponent(struct json_reader *json, struct json_decimal *number)
{
    json->at++;
    bool negative = is_at(json, '-');
    if (negative || is_at(json, '+')) {
        json->at++;
    }
    if (!is_digit(json)) {
        return false;
    }
    int exponent = 0;
    for (; is_digit(json); json->at++) {
        if (exponent < EXPONENT_MAX) {
            exponent = exponent * 10 + (*json->at - '0');
        }
    }
    number->exponent += negative ? -exponent : exponent;
    return true;
}

enum status json_read_number(struct json_reader *json, struct json_decimal *out)
{
    struct json_decimal number = {.negative = is_at(json, '-')};
    unsigned count = 0;
    if (number.negative) {
        json->at++;
    }
    if (is_at(json, '0')) {
        json->at++; /* a digit behind it is no part of the number, nor of anything else */
    } else if (!read_digits(json, &number, &count, 0)) {
        return STATUS_INVALID;
    }
    if (is_at(json, '.')) {
        json->at++;
        if (!read_digits(json, &number, &count, -1)) {
            return STATUS_INVALID;
        }
    }
    if (json->at < json->end && (*json->at | 0x20) == 'e' && !read_exponent(json, &number)) {
        return STATUS_INVALID;
    }
    *out = number;
    return STATUS_OK;
}

/* number * 10^scale without what is behind the point; beyond 64 bits the largest or smallest. */
int64_t json_integer(const struct json_decimal *number, int scale)
{
    uint64_t magnitude = number->digits;
    int exponent = number->exponent + scale;
    for (; exponent > 0 && magnitude && magnitude <= INT64_MAX; exponent--) {
        magnitude = magnitude > UINT64_MAX / 10 ? UINT64_MAX : magnitude * 10;
    }
    for (; exponent < 0 && magnitude; exponent++) {
        magnitude /= 10;
    }
    if (number->negative) {
        return magnitude > INT64_MAX ? INT64_MIN : -(int64_t)magnitude;
    }
    return magnitude > INT64_MAX ? INT64_MAX : (int64_t)magnitude;
}

/* ---- what nobody knows ---- */

static enum status skip_scalar(struct json_reader *json)
{
    uint8_t first = json_peek(json);
    if (first == '"') {
        return skip_string(json);
    }
    if (first == '-' || (first >= '0' && first <= '9')) {
        struct json_decimal ignored;
        return json_read_number(json, &ignored);
    }
    if (json_take_word(json, "true") || json_take_word(json, "false") ||
        json_take_word(json, "null")) {
        return STATUS_OK;
    }
    return STATUS_INVALID;
}

/* A member's name and its colon. */
enum status json_read_name(struct json_reader *json, struct bytes *out)
{
    if (json_peek(json) != '"') {
        return STATUS_INVALID;
    }
    enum status status = json_read_string(json, out);
    if (status == STATUS_OK && !json_take(json, ':')) {
        status = STATUS_INVALID;
    }
    return status;
}

static enum status skip_name(struct json_reader *json)
{
    return skip_string(json) == STATUS_OK && json_take(json, ':') ? STATUS_OK : STATUS_INVALID;
}

/* The value at `at`, whatever it is. A loop, not a recursion: a stranger decides how deep it is.
 * `maps` has a bit for each open container, set for a map. */
enum status json_skip(struct json_reader *json)
{
    uint64_t maps = 0;
    unsigned open = 0;
    for (;;) {
        uint8_t first = json_peek(json);
        bool empty = false;
        if (first == '{' || first == '[') {
            if (++open + json->depth > json->depth_max) {
                return STATUS_INVALID;
            }
            maps = maps << 1 | (first == '{');
            json->at++;
            empty = json_peek(json) == (first == '{' ? '}' : ']');
        }
        enum status status = STATUS_OK;
        if (first != '{' && first != '[') {
            status = skip_scalar(json);
        } else if (!empty) {
            status = first == '{' ? skip_name(json) : STATUS_OK;
        }
        if (status != STATUS_OK) {
            return status;
        }
        if (!empty && (first == '{' || first == '[')) {
            continue;
        }
        while (open && json_take(json, maps & 1 ? '}' : ']')) {
            maps >>= 1;
            open--;
        }
        if (!open) {
            return STATUS_OK;
        }
        status = !json_take(json, ',') ? STATUS_INVALID : maps & 1 ? skip_name(json) : STATUS_OK;
        if (status != STATUS_OK) {
            return status;
        }
    }
}
