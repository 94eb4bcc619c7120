/* How the types of columns are stored in Parquet. Pure. Private to this folder. */
#pragma once

#include "apps/delivery/parquet/extremes.h"
#include "apps/delivery/parquet/thrift.h"

/* Parquet's Type. */
enum physical {
    PHYSICAL_BOOLEAN = 0,
    PHYSICAL_INT32 = 1,
    PHYSICAL_INT64 = 2,
    PHYSICAL_FLOAT = 4,
    PHYSICAL_DOUBLE = 5,
    PHYSICAL_BYTES = 6,
    PHYSICAL_FIXED = 7,
};

enum { PHYSICAL_BYTES_MAX = 16 };

static inline bool physical_is_fixed_binary(const struct column *column)
{
    return column->type == COLUMN_BINARY && column->length > 0;
}

/* All of these take a column that is not nested. */
enum physical physical_type(const struct column *column);
/* Bytes of a value; 1 for a boolean, 0 for a text. */
size_t physical_width(const struct column *column);
/* The PLAIN encoding of a value that is no text. Returns its width. */
size_t physical_encode(const struct column *column, const struct cell *cell,
                       uint8_t out[PHYSICAL_BYTES_MAX]);

/* The members of a Statistics struct. */
void physical_write_statistics(const struct column *column, const struct extremes *extremes,
                               struct thrift *t);
