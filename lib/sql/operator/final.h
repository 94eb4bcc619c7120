/* What only a query over an input that ends needs. The rules of operator.h apply, but these have no snapshots.
 *
 * When the input has ended, operators are finished in the order of the plan. So each has got all its rows by
 * then, and all that come before it in the plan are done. */
#pragma once

#include "lib/sql/operator/operator.h"

/* For an operator whose one window ends with the input. */
extern const struct terms whole_input;

/* Holds all rows, and emits them when it is finished, as they came. */
struct op *hold_new(struct arena *arena, const struct type *types, size_t width);

/* Emits the rows of a reference table when it is finished. */
struct op *scan_new(struct arena *arena, const struct reference *table);

/* Takes the rows of a subquery, and emits none. One of the three functions below makes the expression that reads
 * its result. That may run only on rows that come after it has been finished. NULL: the arena has failed. */
struct op *subquery_new(struct arena *arena, uint32_t line);
struct expression *subquery_exists(struct arena *arena, struct op *op);
/* `value` of its only row; NULL without a row. A second row fails the flow. */
struct expression *subquery_value(struct arena *arena, struct op *op, struct expression *value);
/* Whether `wanted` equals `value` of some row, by SQL's logic of NULL. Both have the same type. */
struct expression *subquery_contains(struct arena *arena, struct op *op, struct expression *value,
                                     struct expression *wanted);
