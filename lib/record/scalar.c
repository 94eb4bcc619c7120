#include "lib/record/scalar.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/date.h"
#include "base/hex.h"
#include "base/text.h"
#include "lib/record/cells.h"
#include "lib/record/names.h"
#include "lib/record/time_units.h"

static const char not_a_number[] = "it is not a number";
static const char out_of_range[] = "it is out of range";

static bool is_blank(uint8_t c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

struct bytes scalar_trimmed(struct bytes text)
{
    while (text.size > 0 && is_blank(text.data[0])) {
        text = bytes_of(text.data + 1, text.size - 1);
    }
    while (text.size > 0 && is_blank(text.data[text.size - 1])) {
        text.size--;
    }
    return text;
}

const char *scalar_read_boolean(struct bytes text, int64_t *out)
{
    static const char words[][6] = {"false", "true", "0",  "1",   "f",   "t",
                                    "n",     "y",    "no", "yes", "off", "on"};
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        if (text.size == strlen(words[i]) && names_match(text, bytes_of(words[i], text.size))) {
            *out = (int64_t)(i % 2);
            return NULL;
        }
    }
    return "it is not true, false, 1 or 0";
}

bool scalar_read_hex(struct bytes text, struct arena *arena, struct bytes *out)
{
    if (text.size < 3 || (text.data[0] | 0x20) != 'x' || text.data[1] != '\'' ||
        text.data[text.size - 1] != '\'' || text.size % 2 == 0) {
        return false;
    }
    size_t size = (text.size - 3) / 2;
    uint8_t *bytes = arena_take_bytes(arena, size);
    if (bytes == NULL || !hex_read(text.data + 2, size, bytes)) {
        return false;
    }
    *out = bytes_of(bytes, size);
    return true;
}

/* Hex encoders write one case, so "AbCd" is base64. */
static bool mixes_cases(struct bytes digits)
{
    bool has_lower = false, has_upper = false;
    for (size_t i = 0; i < digits.size; i++) {
        has_lower |= digits.data[i] >= 'a';
        has_upper |= digits.data[i] >= 'A' && digits.data[i] <= 'Z';
    }
    return has_lower && has_upper;
}

bool scalar_read_encoded(struct bytes text, size_t wanted, struct arena *arena, struct bytes *out)
{
    uint8_t *bytes = arena_take_bytes(arena, text.size + 3);
    uint8_t *basic = arena_take_bytes(arena, text.size + 3);
    size_t size = text.size / 2, length = 0;
    if (bytes == NULL || basic == NULL) {
        return false;
    }
    if (text.size % 2 != 0 || (wanted > 0 && size != wanted) || mixes_cases(text) ||
        !hex_read(text.data, size, bytes)) {
        for (size_t i = 0; i < text.size; i++) {
            uint8_t one = text.data[i];
            basic[length] = one == '-' ? '+' : one == '_' ? '/' : one;
            length += one != '\r' && one != '\n';
        }
        while (length % 4 != 0) {
            basic[length++] = '=';
        }
        if (base64_decode(bytes_of(basic, length), bytes, &size) != BASE64_OK) {
            return false;
        }
    }
    *out = bytes_of(bytes, size);
    return true;
}

const char *scalar_read_real(struct bytes text, bool is_float, double *out)
{
    char room[64], *end = NULL;
    AUTO(free_pointer) char *large = text.size < sizeof(room) ? NULL : malloc(text.size + 1);
    char *copy = text.size < sizeof(room) ? room : large;
    if (copy == NULL) {
        return "it is too long";
    }
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    errno = 0;
    *out = is_float ? (double)strtof(copy, &end) : strtod(copy, &end);
    return end != copy + text.size          ? not_a_number
           : isinf(*out) && errno == ERANGE ? out_of_range
                                            : NULL;
}

/* "0x1f" */
static const char *read_hexadecimal(struct bytes text, int128 *out)
{
    double real = 0;
    if (scalar_read_real(text, false, &real) != NULL || !(fabs(real) < 0x1p53) ||
        real != floor(real)) {
        return not_a_number;
    }
    *out = (int64_t)real;
    return NULL;
}

const char *scalar_read_integer(struct bytes text, int64_t most, int64_t *out)
{
    struct numeral numeral;
    int128 value = 0;
    bool is_exact = true;
    const char *why = !numeral_read(text, &numeral) ? read_hexadecimal(text, &value)
                      : !numeral_scale(&numeral, 0, &value, &is_exact) ? out_of_range
                      : !is_exact                                      ? "it is not an integer"
                                                                       : NULL;
    *out = (int64_t)value;
    return why != NULL ? why : value > most || value < -most - 1 ? out_of_range : NULL;
}

/* ---- in the columns of cells.h ---- */

static int64_t largest_of(enum column_type type)
{
    return type == COLUMN_TINYINT    ? INT8_MAX
           : type == COLUMN_SMALLINT ? INT16_MAX
           : type == COLUMN_INT      ? INT32_MAX
                                     : INT64_MAX;
}

static const char *read_decimal(struct bytes text, const struct column *column, int128 *out)
{
    struct numeral numeral;
    bool is_exact = true;
    if (!numeral_read(text, &numeral)) {
        return not_a_number;
    }
    int128 limit = numeral_power(column->precision);
    if (!numeral_scale(&numeral, (int)column->scale, out, &is_exact) || *out >= limit ||
        *out <= -limit) {
        return "it has too many digits before the point";
    }
    return is_exact ? NULL : "it has too many digits after the point";
}

/* Of a date, only a stated unit counts: a pattern's zone could change the day. */
static const char *read_instant(const struct column *column, const struct cell *cell,
                                int64_t *out_us)
{
    bool is_date = column->type == COLUMN_DATE;
    const char *formats = column->time_formats;
    if (formats != NULL &&
        (!is_date || times_unit_of_format(bytes_of_string(formats)) != TIME_UNIT_NONE)) {
        bool is_day = is_date && cell->text.size == strlen("20260201");
        const char *why = times_read_formatted(is_day ? "" : formats, cell->text, out_us);
        if (!times_is_unknown(why)) {
            return why;
        }
    }
    return time_units_read(column->time_units, time_column_key(0, column->path), cell->text,
                           cell->is_quoted, is_date, out_us);
}

static const char *read_date(const struct column *column, struct cell *cell)
{
    int64_t us = 0;
    const char *why = read_instant(column, cell, &us);
    return why != NULL ? why : times_local_as_date(us, &cell->number);
}

static const char *read_timestamp(const struct column *column, struct cell *cell)
{
    const char *why = read_instant(column, cell, &cell->number);
    if (why == NULL && column->precision == 3) {
        cell->number = times_floor(cell->number, 1000) * 1000;
    }
    return why;
}

static const char *read_time_of_day(struct bytes text, int64_t *out_us)
{
    struct iso_time time;
    if (times_read_iso(text, &time) && !time.has_date && !time.is_doubtful && time.offset_s == 0) {
        *out_us = time.local_us;
    } else if (scalar_read_integer(text, INT64_MAX, out_us) != NULL) {
        return "it is neither a time such as 14:30:00 nor microseconds since midnight";
    }
    return *out_us >= 0 && *out_us < (int64_t)DAY_S * SECOND_US ? NULL : out_of_range;
}

static const char *read_binary(const struct column *column, struct cell *cell)
{
    if (column->variant == COLUMN_UUID) {
        if (!uuid_read((const char *)cell->text.data, cell->text.size, cell->uuid)) {
            return "it is not a UUID";
        }
        cell->text = bytes_of(cell->uuid, sizeof(cell->uuid));
    }
    return column->length == 0 || cell->text.size == column->length
               ? NULL
               : "it has a different number of bytes";
}

const char *cell_parse_scalar(const struct column *column, struct cell *cell)
{
    bool is_text = column->type == COLUMN_STRING ||
                   (column->type == COLUMN_BINARY && column->variant != COLUMN_UUID);
    cell->text = is_text ? cell->text : scalar_trimmed(cell->text);
    cell->is_set = is_text || cell->text.size > 0;
    if (!cell->is_set) {
        return NULL;
    }
    switch (column->type) {
    case COLUMN_BINARY:
        return read_binary(column, cell);
    case COLUMN_STRING:
        return column->length == 0 || utf8_length(cell->text) <= column->length ? NULL
                                                                                : "it is too long";
    case COLUMN_BOOLEAN:
        return scalar_read_boolean(cell->text, &cell->number);
    case COLUMN_TINYINT:
    case COLUMN_SMALLINT:
    case COLUMN_INT:
    case COLUMN_BIGINT:
        return column->variant == COLUMN_TIME
                   ? read_time_of_day(cell->text, &cell->number)
                   : scalar_read_integer(cell->text, largest_of(column->type), &cell->number);
    case COLUMN_FLOAT:
    case COLUMN_DOUBLE:
        return scalar_read_real(cell->text, column->type == COLUMN_FLOAT, &cell->real);
    case COLUMN_DECIMAL:
        return read_decimal(cell->text, column, &cell->decimal);
    case COLUMN_DATE:
        return read_date(column, cell);
    case COLUMN_TIMESTAMP:
        return read_timestamp(column, cell);
    case COLUMN_ARRAY:
    case COLUMN_MAP:
    case COLUMN_STRUCT:
    case COLUMN_TYPES:
    default:
        return "it is not an object";
    }
}

enum status cell_mismatch(const struct column *column, const char *why, struct error *error)
{
    enum { PATH_SHOWN_BYTES = 40 };
    char type[COLUMN_TYPE_BYTES];
    struct bytes path = utf8_cut(column->path, PATH_SHOWN_BYTES);
    return error_set(
        error, time_units_has_failed(why) ? STATUS_NO_MEMORY : STATUS_VALIDATION,
        "Data does not match the schema. Column %.*s (%s) cannot take the value: %s%s.",
        (int)path.size, (const char *)path.data, column_type_text(column, type), why,
        time_units_has_rejected(why) ? "; if all times share a unit, give --time-format" : "");
}
