/* Whether two versions of an application reject the same records. A column that no query reads takes any
 * value, so even a change of a query can decide that. Pure. */
#pragma once

#include "lib/sql/plan/plan.h"

/* The input of `other` that reads the same stream as this one; its input_count: none does. */
size_t input_in_other(const struct plan *own, size_t input, const struct plan *other);

/* Whether `other` reads the stream of this input, and all records that it accepts surely fit the input too. */
bool input_accepts_all(const struct plan *plan, size_t input, const struct plan *other);

/* Whether `plan` may reject a record that `other` accepts, in a stream that both read. */
bool inputs_reject_more(const struct plan *plan, const struct plan *other);

static inline bool inputs_differ(const struct plan *a, const struct plan *b)
{
    return inputs_reject_more(a, b) || inputs_reject_more(b, a);
}

/* Bits of the inputs whose rows and errors reach no state, if those of others do. A snapshot does not depend on them. */
uint32_t inputs_beside_state(const struct plan *plan);
