/* Checks that a rebuild ends with the rows that the old version holds. Where rows close windows, one that
 * only one version accepts can change that, and no comparison of the texts shows it (docs/decisions/0170).
 * Pure. */
#pragma once

#include "apps/analytics/live/drain.h"

/* Of an output of the new plan. */
struct output_check {
    size_t old;   /* the old plan's output that it continues; SIZE_MAX: it is not checked */
    bool rewinds; /* the rebuild writes the results that the old version has not closed */
};

/* Why the rebuild may have had other rows than the old version. */
struct row_errors {
    bool in_rebuild, before_update;
};

enum evidence {
    EVIDENCE_NONE,  /* all that could mismatch */
    EVIDENCE_TEXTS, /* those that are certain before either plan has run */
    EVIDENCE_STATE, /* with both plans at the update */
};

/* Those of `outputs` that could lose or repeat records without a drain. `checks`: one for each output. */
uint32_t mismatch_find(const struct plan_diff *diff, const struct output_check *checks,
                       uint32_t outputs, enum evidence evidence, struct row_errors errors);

/* Bits of the outputs for which a rebuild from the records alone may close a window that the present state
 * holds. `has_errors`: event time may differ too, since some version has rejected records. */
uint32_t mismatch_without_state(struct plan *plan, bool has_errors);

/* ---- single operators ---- */

enum { MISMATCH_KNOWN = MISMATCH_CLOSED | MISMATCH_REOPENED | MISMATCH_PAIRED };

/* Whether it depends on the other rows when it emits one. Arrival time and the watermark end alike in both
 * versions. */
bool mismatch_is_possible(const struct op *op);
/* Bits of enum mismatch, with both at the update. */
unsigned mismatch_compare(struct op *op, struct op *old);

/* The state behind an operator of the new plan. */
struct followers {
    bool rebuilds_holder, rebuilds_other;
};

/* Only operators with a mark in `feeds` count, by op.number. */
struct followers mismatch_followers(const struct plan_diff *diff, struct op *op,
                                    const uint16_t *feeds);
