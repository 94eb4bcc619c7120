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

/* Bits of the outputs that could mismatch. `checks`: one for each output. */
uint32_t mismatch_outputs(const struct plan_diff *diff, const struct output_check *checks);

/* Bits of the outputs for which a rebuild from the records alone may close a window that the present state
 * holds. `has_errors`: event time may differ too, since some version has rejected records. */
uint32_t mismatch_without_state(struct plan *plan, bool has_errors);

/* With both plans at the update: those of `outputs` that could lose or repeat records without a drain. */
uint32_t mismatch_find(const struct plan_diff *diff, const struct output_check *checks,
                       uint32_t outputs, struct row_errors errors);
/* Those of them that are certain before either plan has run. */
uint32_t mismatch_foresee(const struct plan_diff *diff, const struct output_check *checks,
                          uint32_t outputs, struct row_errors errors);

/* Before the state is saved. Rebuilt running results have counted what the rebuilt windows emitted, so those
 * replace kept ones that hold other rows. False: some cannot, since other results depend on them,
 * or without `may_replace`. */
bool mismatch_replace_kept(const struct plan_diff *diff, const struct drain *drain,
                           bool may_replace);
/* Whether such a window differs, and other results depend on it. Without `is_rebuilt`: whether one could. */
bool mismatch_in_shared(const struct plan_diff *diff, const struct drain *drain, bool is_rebuilt);
/* Sets diff.must_rebuild for such windows, all that follows them, and the other windows of their outputs that
 * could differ. Returns bits of those outputs. */
uint32_t mismatch_rebuild_shared(struct plan_diff *diff, const struct drain *drain);
