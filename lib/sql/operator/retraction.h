/* What the operators that retract rows share. */
#pragma once

#include "lib/sql/operator/operator.h"

/* It has emitted all rows of a change that began with it. */
void operator_end_change(struct op *op);

/* Whether it must retract and emit again a result that a row has left unchanged, so that state
 * which was built from that result does not expire. */
bool operator_renews(const struct op *op);

/* A row of a running top replaces the one with the same values in these columns, also if that has
 * expired in the input and so is never retracted. `columns` must outlive the operator. */
void top_set_identity(struct op *op, const size_t *columns, size_t count);
