/* Iceberg's binary form of single values, which bounds have. Keys and partitions are kept as tuples of
 * such values. A value whose `data` is NULL is null. Pure. Private to this folder. */
#pragma once

#include "apps/delivery/iceberg/list.h"

enum { ICEBERG_VALUE_BYTES = 16 };

static inline bool value_is_text(const struct column *column)
{
    return column->type == COLUMN_STRING || column->type == COLUMN_BINARY;
}

static inline bool value_is_real(const struct column *column)
{
    return column->type == COLUMN_FLOAT || column->type == COLUMN_DOUBLE;
}

/* Of a cell that is set and not nested. The result is in `room`, or is the cell's text. */
struct bytes value_serialize(const struct column *column, const struct cell *cell,
                             uint8_t room[ICEBERG_VALUE_BYTES]);
/* Of any type but texts and reals. */
int128 value_to_integer(const struct column *column, struct bytes value);
double value_to_real(struct bytes value);
bool value_precedes(const struct column *column, struct bytes a, struct bytes b);

/* The range borrows the value. */
void value_widen(const struct column *column, struct bytes value, struct iceberg_range *range);

/* NO_MEMORY. */
NODISCARD enum status value_add_to_tuple(const struct column *column, const struct cell *cell,
                                         struct buf *tuple);
struct bytes value_take(struct reader *tuple);
