/* The record that a row becomes in an output. Pure. */
#pragma once

#include "lib/sql/plan/plan.h"

/* Appends the record's data to `out`, and then its partition key, which is valid. Returns the size of
 * the key. A tombstone has no data. Sets out->failed if memory is short. */
size_t output_write(const struct plan *plan, const struct plan_output *output,
                    const struct batch *rows, size_t row, struct json *out);

/* Whether the row fits into a record in each output of the stream. If not, it was reported to
 * flow.fault. */
bool output_admits(struct plan *plan, size_t stream, const struct batch *rows, size_t row);

/* Gives `output`, unless that is NULL, the rows that output_admits(). */
void output_give_admitted(struct plan *plan, size_t stream, const struct batch *rows,
                          void (*output)(void *context, size_t stream, const struct batch *rows),
                          void *context);
