#include "apps/delivery/database/pg_type.h"

#include <float.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/date.h"
#include "base/text.h"
#include "lib/record/times.h"

enum { NUMBER_BYTES = 64, EXPONENT_MAX = 1000, MICROSECOND_DIGITS = 6 };

bool pg_type_accepts(struct pg_type type, bool is_array, const struct column *column)
{
    if (is_array && column->type != COLUMN_ARRAY) {
        return column->type == COLUMN_STRING;
    }
    while (is_array && column->type == COLUMN_ARRAY) {
        column = &column->children[0];
    }
    enum column_type own = column->type;
    bool is_integer = own >= COLUMN_TINYINT && own <= COLUMN_BIGINT;
    bool is_number =
        is_integer || own == COLUMN_FLOAT || own == COLUMN_DOUBLE || own == COLUMN_DECIMAL;
    if (own == COLUMN_STRING) {
        return true;
    }
    switch (type.oid) {
    case OID_BOOL:
        return own == COLUMN_BOOLEAN || is_integer;
    case OID_INT2:
    case OID_INT4:
    case OID_INT8:
    case OID_FLOAT4:
    case OID_FLOAT8:
    case OID_NUMERIC:
        return is_number;
    case OID_DATE:
    case OID_TIMESTAMP:
    case OID_TIMESTAMPTZ:
        return own == COLUMN_DATE || own == COLUMN_TIMESTAMP ||
               (is_integer && type.oid == OID_DATE); /* 20260201 */
    case OID_JSON:
    case OID_JSONB:
        return is_number || column_is_nested(column);
    case OID_INET:
    case OID_UUID:
        return false;
    default:
        return true;
    }
}

/* The fewest decimal places that hold the number: 1 for 2.50, -2 for 300, INT64_MIN for zero. */
static int64_t places_of(const struct numeral *number)
{
    size_t whole = number->whole.size;
    for (size_t i = whole + number->fraction.size; i > 0; i--) {
        if ((i > whole ? number->fraction.data[i - whole - 1] : number->whole.data[i - 1]) != '0') {
            return (int64_t)i - (int64_t)whole - number->exponent;
        }
    }
    return INT64_MIN;
}

static bool numeric_rounds(int32_t modifier, struct bytes text)
{
    struct numeral number;
    int scale = (((modifier - 4) & 0x7ff) ^ 0x400) - 0x400; /* 11 bits with a sign */
    return modifier >= 0 && numeral_read(text, &number) && places_of(&number) > scale;
}

/* A number survives if the nearest floating-point value, printed with as many digits, equals it. */
static bool float_rounds(bool is_single, struct bytes text)
{
    char room[NUMBER_BYTES];
    struct numeral number;
    int128 digits = 0, stored = 0;
    bool is_exact = false;
    int64_t places = text.size > (is_single ? FLT_DIG : DBL_DIG) && numeral_read(text, &number)
                         ? places_of(&number)
                         : INT64_MIN;
    if (places < -EXPONENT_MAX || places > EXPONENT_MAX) {
        return false; /* short, zero, or rejected by the server */
    }
    if (!numeral_scale(&number, (int)places, &digits, &is_exact)) {
        return true;
    }
    size_t length = strlen(numeral_write(digits, 0, room));
    (void)snprintf(room + length, sizeof(room) - length, "e%d", (int)-places);
    double value = is_single ? (double)strtof(room, NULL) : strtod(room, NULL);
    int size = snprintf(room, sizeof(room), "%.*e", (int)length - 1 - (digits < 0), value);
    return size >= NUMBER_BYTES || !numeral_read(bytes_of_string(room), &number) ||
           !numeral_scale(&number, (int)places, &stored, &is_exact) || stored != digits;
}

static bool time_rounds(struct pg_type type, const struct column *column, const struct cell *cell)
{
    bool is_date = type.oid == OID_DATE, is_string = column->type == COLUMN_STRING;
    int64_t us = cell->number, days = 0;
    if (!is_date && (type.modifier < 0 || type.modifier >= MICROSECOND_DIGITS)) {
        return false;
    }
    if (is_string ? times_read_timestamp(cell->text, true, &us) != NULL
                  : column->type != COLUMN_TIMESTAMP) {
        return false;
    }
    if (!is_date) {
        return us % numeral_power((unsigned)(MICROSECOND_DIGITS - type.modifier)) != 0;
    }
    return is_string ? times_read_date(cell->text, &days) != NULL
                     : us % ((int64_t)DAY_S * SECOND_US) != 0;
}

/* NOLINTNEXTLINE(misc-no-recursion): at most COLUMN_DEPTH_MAX deep */
bool pg_type_rounds(struct pg_type type, const struct column *column, const struct cell *cell)
{
    if (!cell->is_set) {
        return false;
    }
    if (column->type == COLUMN_ARRAY) {
        const struct cell *at = cell->first;
        while (at != NULL && !pg_type_rounds(type, &column->children[0], at)) {
            at = at->next;
        }
        return at != NULL;
    }
    switch (type.oid) {
    case OID_NUMERIC:
        return numeric_rounds(type.modifier, cell->text);
    case OID_FLOAT4: /* a definition that declares a floating-point type asks for its rounding */
        return column->type != COLUMN_FLOAT && float_rounds(true, cell->text);
    case OID_FLOAT8:
        return column->type != COLUMN_FLOAT && column->type != COLUMN_DOUBLE &&
               float_rounds(false, cell->text);
    case OID_DATE:
    case OID_TIMESTAMP:
    case OID_TIMESTAMPTZ:
        return time_rounds(type, column, cell);
    default:
        return false;
    }
}

bool pg_type_holds_text(struct pg_type type, struct bytes text)
{
    enum { LENGTH_HEADER = 4 }; /* the modifier of varchar(10) is 14 */
    return (type.oid == OID_TEXT || type.oid == OID_VARCHAR || type.oid == OID_BPCHAR) &&
           (text.size == 0 || memchr(text.data, 0, text.size) == NULL) &&
           (type.modifier < 0 || (int64_t)utf8_length(text) + LENGTH_HEADER <= type.modifier);
}
