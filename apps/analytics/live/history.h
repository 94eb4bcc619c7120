/* What a migration takes over from the old version, and a later rebuild from the records would not find
 * (docs/decisions/0133). Pure. */
#pragma once

#include "apps/analytics/live/handover.h"

enum update_history {
    HISTORY_NONE,
    HISTORY_CLOCK,   /* the event time, which a replay restores */
    HISTORY_WINDOWS, /* which results are closed: only snapshots know that */
};

/* Of a migration that has the old snapshot and has ended its rebuild. */
enum update_history history_of(const struct plan_diff *diff, const struct transition *transition,
                               struct row_errors errors, bool is_by_key);

/* Likewise: bits of the outputs that neither this history nor a drain concerns. `before`: the same of the old
 * plan; UINT32_MAX: it has no history. */
uint16_t history_spares(const struct plan_diff *diff, const struct transition *transition,
                        struct row_errors errors, uint32_t before);
