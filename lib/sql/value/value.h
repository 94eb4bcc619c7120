/* Types, values and batches of rows. Pure, any thread.
 *
 * A batch holds up to BATCH_ROWS rows by column. Its first two columns are always the row's time
 * and its partition key; what a stream declares comes behind. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/bytes.h"

enum type_kind {
    TYPE_NULL, /* of the literal NULL: fits every column */
    TYPE_BOOLEAN,
    TYPE_TINYINT,
    TYPE_SMALLINT,
    TYPE_INTEGER,
    TYPE_BIGINT,
    TYPE_DECIMAL,
    TYPE_REAL,
    TYPE_DOUBLE,
    TYPE_NUMBER, /* as DOUBLE, but whole numbers of up to 64 bits are exact */
    TYPE_DATE,
    TYPE_TIME,
    TYPE_TIMESTAMP,
    TYPE_INTERVAL, /* day to millisecond; only inside expressions */
    TYPE_CHAR,
    TYPE_VARCHAR,
    TYPE_BINARY,
    TYPE_VARBINARY,
};

enum { TEXT_LENGTH_MAX = 65534, DECIMAL_DIGITS_MAX = 19, TYPE_TEXT_BYTES = 32 };
enum { STRING_LENGTH_MAX = 10 << 20, SHAPE_ANY = 1 };

struct type {
    enum type_kind kind;
    /* DECIMAL: digits in all, and behind the point. A DOUBLE may have QUOTIENT_DIGITS. A VARCHAR
     * with a precision holds JSON: see type_json(). */
    uint8_t precision, scale;
    /* Characters of text, bytes of binary; ms of an INTERVAL's unit; of a DOUBLE: enum fraction. */
    uint32_t length;
};

/* The precision of a DOUBLE that was computed from exact numbers only, such as an average of
 * amounts: what it differs from a half behind so many digits is the error of binary arithmetic. */
enum { QUOTIENT_DIGITS = 15 };

/* What becomes of a DOUBLE's fraction when a whole number is made of it. */
enum fraction {
    FRACTION_ROUNDED,
    FRACTION_CUT_BY_COLUMN, /* of AVG, which only CAST rounds */
    FRACTION_CUT,           /* of EXTRACT(SECOND …), which must stay below 60 */
};

/* By type: BOOLEAN 0 or 1; DATE, TIMESTAMP and INTERVAL in milliseconds (since 1970, UTC), TIME
 * since midnight; DECIMAL times 10^scale: all `integer`. DOUBLE, REAL and NUMBER `number`; others
 * `text`. */
union cell {
    int64_t integer;
    double number;
    struct bytes text; /* borrowed */
    struct {
        double nearest; /* the same as `number` */
        int64_t rest;   /* what a whole number beyond 2^53 has more; else 0 */
    } exact;            /* of NUMBER */
};

__extension__ typedef __int128 int128;

static inline struct type type_of(enum type_kind kind)
{
    return (struct type){.kind = kind, .length = kind >= TYPE_CHAR ? TEXT_LENGTH_MAX : 0};
}
static inline bool type_is_integer(struct type type)
{
    return type.kind >= TYPE_TINYINT && type.kind <= TYPE_BIGINT;
}
static inline bool type_is_double(struct type type)
{
    return type.kind >= TYPE_REAL && type.kind <= TYPE_NUMBER;
}
/* Whether the cell is `integer`, with `scale` digits behind the point. */
static inline bool type_is_exact(struct type type)
{
    return type.kind >= TYPE_TINYINT && type.kind <= TYPE_DECIMAL;
}
static inline bool type_is_quotient(struct type type)
{
    return type.kind == TYPE_DOUBLE && type.precision == QUOTIENT_DIGITS;
}
static inline bool type_is_number(struct type type)
{
    return type.kind >= TYPE_TINYINT && type.kind <= TYPE_NUMBER;
}
static inline bool type_is_text(struct type type)
{
    return type.kind == TYPE_CHAR || type.kind == TYPE_VARCHAR;
}
/* STRING: text as long as a record can be. */
static inline struct type type_string(void)
{
    return (struct type){.kind = TYPE_VARCHAR, .length = STRING_LENGTH_MAX};
}
/* JSON, ARRAY, MAP and ROW are text that is valid JSON. `shape` is SHAPE_ANY, or the number that the
 * parser gave to the declaration of its members. */
static inline struct type type_json(uint8_t shape)
{
    return (struct type){.kind = TYPE_VARCHAR, .precision = shape, .length = STRING_LENGTH_MAX};
}
static inline bool type_is_json(struct type type)
{
    return type.kind == TYPE_VARCHAR && type.precision != 0;
}
/* ARRAY, MAP or ROW. */
static inline bool type_is_nested(struct type type)
{
    return type.kind == TYPE_VARCHAR && type.precision > SHAPE_ANY;
}
static inline bool type_is_any_json(struct type type)
{
    return type.kind == TYPE_VARCHAR && type.precision == SHAPE_ANY;
}
static inline bool type_is_binary(struct type type)
{
    return type.kind == TYPE_BINARY || type.kind == TYPE_VARBINARY;
}
/* Whether the cell is `text`. */
static inline bool type_has_bytes(struct type type)
{
    return type.kind >= TYPE_CHAR;
}
static inline bool type_is_time(struct type type)
{
    return type.kind == TYPE_DATE || type.kind == TYPE_TIME || type.kind == TYPE_TIMESTAMP;
}

/* "DECIMAL(5,2)" */
void type_print(struct type type, char out[TYPE_TEXT_BYTES]);

/* Type of the two, to which both convert without loss where there is one. False: none. */
bool type_common(struct type a, struct type b, struct type *out);

/* ASCII letters in either case are the same. */
bool is_same_in_any_case(struct bytes a, struct bytes b);

/* ---- time ---- */

enum { TIME_TEXT_BYTES = 32, MS_SECOND = 1000, MS_MINUTE = 60000, MS_HOUR = 3600000 };
#define MS_DAY INT64_C(86400000)

struct civil {
    int64_t year;
    int month, day, hour, minute, second, ms;
};
struct civil civil_of(int64_t ms);
int64_t civil_ms(const struct civil *civil);

/* "2026-03-01 10:00:30.000", a date, or a time of day. The length. */
size_t time_print(enum type_kind kind, int64_t ms, char out[TIME_TEXT_BYTES]);

/* A date, and a time with a blank or T between; with an offset or Z it is converted to UTC. A date
 * may lack for TIME, the time for the others. */
bool time_parse(enum type_kind kind, struct bytes text, int64_t *out_ms);

/* Whether it lies in the years 0 to 9999, which are all that can be written and read. */
static inline bool time_is_valid(int64_t ms)
{
    return ms >= INT64_C(-62167219200000) && ms < INT64_C(253402300800000);
}

/* Towards minus infinity, as times before 1970 need it. */
static inline int64_t floor_to(int64_t value, int64_t step)
{
    int64_t rest = value % step;
    return value - (rest < 0 ? rest + step : rest);
}

/* ---- single values ---- */

enum convert {
    CONVERT_OK,
    CONVERT_INVALID,  /* this text is no such value */
    CONVERT_OVERFLOW, /* it does not fit */
    CONVERT_MEMORY,
};

/* Whether CAST knows the pair at all. */
bool type_converts(struct type from, struct type to);

/* As CAST and assignment do. Digits for which there is no room are rounded, halves away from zero;
 * but a DOUBLE goes to the even whole number, and an INTERVAL to its whole units. Text that is too
 * long is cut. Text is made in the arena, or borrowed from `cell`. */
enum convert cell_convert(struct type from, union cell cell, struct type to, struct arena *arena,
                          union cell *out);

/* Text as JSON and people want it; numbers in their shortest form. Borrowed, or in `room`. */
enum { CELL_TEXT_BYTES = 40 };
struct bytes cell_text(struct type type, union cell cell, char room[CELL_TEXT_BYTES]);

/* The shortest decimal text that reads as this number again. The length. */
size_t double_print(double number, char out[CELL_TEXT_BYTES]);

/* `type` of both. Text by its bytes. */
int cell_compare(struct type type, union cell a, union cell b);
/* The same in every process, so it can route rows. Tables use base/hash.h. */
uint64_t cell_hash(struct type type, union cell cell, uint64_t seed);

/* Text as a number of type `to`, as a column of an input takes it: INVALID, too, when `to` is for
 * whole numbers and the text has a fraction. */
enum convert number_read(struct bytes text, struct type to, union cell *out);

/* value / divisor, which is above 0, with halves rounded away from zero. */
int128 divide_rounded(int128 value, int128 divisor);
/* To a whole number, halves away from zero. `is_quotient`: see QUOTIENT_DIGITS. */
double double_round(double number, bool is_quotient);
/* The DOUBLE that is nearest to value / 10^scale. */
double decimal_to_double(int128 value, int scale);

/* NUMBER: the cell of a whole number, and the other way; false: it is none, or beyond 2^64. */
union cell number_of_whole(int128 value);
bool number_is_whole(union cell cell, int128 *out);

int64_t power_of_ten(int exponent); /* 0 to 18 */

/* ---- batches ---- */

enum { BATCH_ROWS = 256, COLUMN_TIME = 0, COLUMN_KEY = 1, COLUMN_FIRST = 2 };

struct column {
    union cell *cells;
    uint8_t *nulls; /* 1: NULL, and the cell is undefined */
};

struct batch {
    size_t count, width;
    struct column *columns;
    /* Of each row: its record's place among those of that time, from 1; 0: it is not one record's. */
    uint32_t *origins;
};

/* Room for BATCH_ROWS rows in the arena. Its failure shows at the arena. */
struct batch *batch_new(struct arena *arena, size_t width);

/* `to` has the same columns from `at` on. Text stays borrowed from where it was. */
static inline void batch_copy_row(const struct batch *from, size_t row, struct batch *to,
                                  size_t to_row, size_t at)
{
    to->origins[to_row] = from->origins[row];
    for (size_t i = 0; i < from->width; i++) {
        to->columns[at + i].cells[to_row] = from->columns[i].cells[row];
        to->columns[at + i].nulls[to_row] = from->columns[i].nulls[row];
    }
}

static inline int64_t batch_time(const struct batch *batch, size_t row)
{
    return batch->columns[COLUMN_TIME].cells[row].integer;
}
