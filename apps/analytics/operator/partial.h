/* GROUP BY in two stages. The first aggregates a part of the input and hands out each group as a
 * partial aggregate; the second merges those, and emits the results. Each stage is the same
 * operator in a plan of the same text. Partial aggregates have the version FORMAT_SQL_STATE. */
#pragma once

#include "apps/analytics/operator/operator.h"

/* Whether the operator is a GROUP BY whose windows end by time alone, and whose aggregates can be
 * merged: COUNT, SUM, AVG, MIN, MAX and variances, without DISTINCT. `is_exact`: and the results
 * must equal those of one stage in every digit, which excludes variances and sums of DOUBLE. */
bool group_can_split(const struct op *op, bool is_exact);

/* Borrowed for the call. */
struct partial {
    int64_t time;       /* the last millisecond of its window */
    struct bytes key;   /* equal for groups with equal TERM_KEY terms, in every release */
    struct bytes state; /* for group_merge() */
};
typedef void partial_fn(void *context, const struct partial *partial);

/* Makes it a first stage: when a window ends, its groups go to `on_partial` in the order of their
 * first rows, and nothing is emitted. */
void group_emit_partials(struct op *op, partial_fn *on_partial, void *context);

/* The second stage: takes a partial aggregate as it would a row of that time. Times must not
 * decrease. A malformed state fails the flow. */
void group_merge(struct op *op, int64_t time, struct bytes state);
