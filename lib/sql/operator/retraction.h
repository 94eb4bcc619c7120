/* What the operators that retract rows share. */
#pragma once

#include "lib/sql/operator/operator.h"

/* It has emitted all rows of a change that began with it. */
void operator_end_change(struct op *op);

/* For flow.change_time. `column`: as changes.event_time. */
static inline const union cell *change_time_of(const struct batch *batch, size_t column, size_t row)
{
    const struct column *time = &batch->columns[column];
    return column != 0 && !time->nulls[row] ? &time->cells[row] : NULL;
}

/* Whether it must retract and emit again a result that a row has left unchanged, so that state
 * which was built from that result does not expire. */
bool operator_renews(const struct op *op);

/* A row of a running top replaces the one with the same values in these columns, also if that has
 * expired in the input and so is never retracted. `columns` must outlive the operator. */
void top_set_identity(struct op *op, const size_t *columns, size_t count);
