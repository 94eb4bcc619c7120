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

/* Rebuilt running results and the windows of added outputs count what the rebuilt copy of a kept window emits,
 * and continue with what the kept one holds. These functions see to it that each record is in one of the two. */

enum rebuilt_rows {
    REBUILT_NOT_YET,
    REBUILT_SAME_ROWS, /* as the old version had, less the oldest */
    REBUILT_OTHER_ROWS,
};

/* Calls clocks_align_stagger() for the shared stagger windows. */
void mismatch_align_staggers(const struct plan_diff *diff, const struct drain *drain,
                             int64_t update_ms);
/* Before the state is saved: copies that hold other rows replace the kept windows that are not shared. */
void mismatch_replace_kept(const struct plan_diff *diff, const struct drain *drain,
                           enum rebuilt_rows rows);
/* Before that: whether a window differs on which other results depend. REBUILT_NOT_YET: whether one could. */
bool mismatch_in_shared(const struct plan_diff *diff, const struct drain *drain,
                        enum rebuilt_rows rows);
/* Sets diff.must_rebuild for such windows, all that follows them, and the other windows of their outputs that
 * could differ. Returns bits of those outputs. */
uint32_t mismatch_rebuild_shared(struct plan_diff *diff, const struct drain *drain);
