/* Which rows of an input its operators need, as far as their conditions say that before a row is read.
 * Pure; only before the first row. */
#pragma once

#include "lib/sql/operator/operator.h"

/* Times of arrival in Unix milliseconds, without `until_ms`. It is empty unless from_ms < until_ms. */
struct period {
    int64_t from_ms, until_ms;
};
#define PERIOD_ALL ((struct period){0, TIME_NEVER})

/* A row that arrives outside of it changes no result. `input` is the stream of an input. For
 * `ROWTIME >= TIMESTAMP '2026-03-01 10:00' AND CAST(ROWTIME AS DATE) = DATE '2026-03-01'` it is from ten
 * o'clock to midnight. A watermark needs all rows, since each may make others late. */
struct period input_period(struct op *input);

/* A condition that each needed row of the input meets, as a copy in the arena that another thread may run.
 * NULL: there is none, or it cannot be copied. */
struct expression *input_condition(struct op *input, struct arena *arena);

/* For these: whether it is a stream that only gives its rows to other operators. */
bool stream_op_is_inner(const struct op *op);
/* And the columns of a projection that keeps the time; NULL for any other operator. */
struct expression *const *project_columns(const struct op *op, size_t *out_count);
