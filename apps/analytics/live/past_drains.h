/* Which kept state still lacks the records that earlier updates have drained. A rebuilt copy has them. Pure. */
#pragma once

#include "apps/analytics/schedule/schedule.h"
#include "lib/sql/plan/diff.h"

/* Of the old plan. Zeroed, no drain is in effect. */
struct earlier_drains {
    uint32_t outputs; /* bits of those that they may concern */
    struct past_drains list;
    uint32_t added; /* as pairing.added: these outputs of the new plan have had no drained row */
};

/* The operator's bit in a past_drain; 0: it has none. */
uint64_t past_drain_bit(const struct plan *plan, const struct op *op);

/* Of a kept operator of the new plan: whether one of them may have emptied it. */
bool past_drains_concern(const struct earlier_drains *drains, const struct plan_diff *diff,
                         const struct op_diff *own);
/* After the rebuild: whether its copy may still hold such records. */
bool past_drains_are_open(const struct earlier_drains *drains, const struct plan_diff *diff,
                          const struct op_diff *own);
