/* Which types are wider than others. A `struct column` stands for its type here. Pure. */
#pragma once

#include "lib/record/columns.h"
#include "lib/record/infer.h"

bool column_is_integer(const struct column *column);
bool column_is_number(const struct column *column);

/* These widen *type as Iceberg allows it. False: it still cannot take all values. */
bool widen_for_stated(struct column *type, const struct column *stated);
bool widen_for_values(struct column *type, const struct inferred *values);

/* The type for numbers or times that the column cannot take. What was a decimal stays exact. */
struct column widen_to_sibling(const struct column *column, const struct inferred *values);
/* For numbers of unknown size. */
struct column widen_to_decimal(void);
