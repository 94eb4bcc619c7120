/* Rebuilt running results and the windows of added outputs count what the rebuilt copy of a kept window emits,
 * and continue with what the kept one holds. This module sees to it that each record is in one of the two
 * (docs/decisions/0170). Pure. */
#pragma once

#include "apps/analytics/live/drain.h"

enum rebuilt_rows {
    REBUILT_NOT_YET,
    REBUILT_SAME_ROWS, /* as the old version had, less the oldest */
    REBUILT_OTHER_ROWS,
    REBUILT_OTHER_RECORDS, /* also, some may have been rejected by only one version */
};

/* Calls clocks_align_stagger() for the shared stagger windows. */
void kept_align_staggers(const struct plan_diff *diff, const struct drain *drain,
                         int64_t update_ms);
/* Before the state is saved: copies that hold other rows replace the kept windows that are not shared. */
void kept_replace(const struct plan_diff *diff, const struct drain *drain, enum rebuilt_rows rows);
/* Before that: whether a window differs that cannot be replaced. REBUILT_NOT_YET: whether one could. */
bool kept_shared_differs(const struct plan_diff *diff, const struct drain *drain,
                         enum rebuilt_rows rows);
/* Sets diff.must_rebuild for such windows, all that follows them, and the other windows of their outputs that
 * could differ. Returns bits of those outputs. */
uint32_t kept_rebuild_shared(struct plan_diff *diff, const struct drain *drain);
