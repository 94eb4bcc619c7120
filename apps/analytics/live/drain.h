/* The drain of an update (docs/decisions/0089). For outputs without an exact transition, the old
 * version emits what its changed operators hold, and the new version's start empty. Pure. */
#pragma once

#include "apps/analytics/live/pairing.h"
#include "apps/analytics/live/past_drains.h"
#include "lib/sql/plan/diff.h"
#include "lib/sql/task/task.h"

/* What handover.c has found out about an output of the new plan. */
struct drain_output {
    size_t old;               /* its index in the old plan; SIZE_MAX: it is new */
    bool is_inexact;          /* a rebuild would repeat records */
    bool continues_watermark; /* the new watermark buffers the same records as the old one */
    bool moves_results;   /* see shape_moves_results(): even its kept windows count as changed */
    bool may_rewind;      /* in place of an overlap, since it writes to another stream */
    bool must_stay_whole; /* a split window would make its results wrong for good */
};

/* Zeroed, nothing is drained. */
struct drain {
    uint32_t outputs, old_outputs; /* bits, by their index in the new and in the old plan */
    uint32_t overlapping; /* those of `outputs` for which the new plan still holds drained rows */
    uint32_t cancelled;   /* in place of `outputs`: they rewind, and leave no result out */
    struct earlier_drains earlier;    /* the worker sets them */
    bool defers_errors;               /* state must get them, so the new version emits them */
    bool closes[PLAN_OPERATORS_MAX];  /* by op.number in the old plan */
    bool empties[PLAN_OPERATORS_MAX]; /* and in the new plan */
    bool skips[PLAN_OPERATORS_MAX];   /* those of `empties` that get an op.drained_ms */
};

/* `diff` may keep state. `outputs`: one for each of the new plan's. Every inexact output is drained. It
 * overlaps if emptying its operators would make running results or kept state wrong, or is then
 * cancelled if it may rewind. */
void drain_plan(const struct plan_diff *diff, const struct drain_output *outputs,
                struct drain *out);

/* Passes op.drained_ms from the restored `old` plan to the operators that now feed the same outputs.
 * False: other state needs those rows, so an output may get them again. */
bool drain_inherit_skips(struct plan *old, struct plan *plan, const struct pairing *pairing);

/* Whether an existing output gains or loses an operator that holds results and keeps its state, as when
 * two outputs swap their windows. Running results do not count: they are written again. */
bool drain_finds_rerouting(const struct plan_diff *diff, const struct pairing *pairing);

/* Whether the rows of the error stream reach an operator that keeps its state. */
bool drain_errors_reach_kept_state(const struct plan_diff *diff);

/* As plan_diff_isolate(), but outputs whose drain is cancelled get their rows even from state that is kept. */
void drain_isolate(struct plan_diff *diff, const struct drain *drain);

/* Whether a drain can close or empty the operator. */
bool drain_applies_to(const struct op *op);
/* Marks an operator and all that follow it. `context` is an array of bool by op.number. */
void drain_mark_downstream(struct op *op, void *context);
/* The same for the error stream. */
void drain_mark_error_readers(const struct plan *plan, bool *marks);

/* Makes the operators that are `chosen`, by op.number, emit all that they hold. Only between two records. */
void drain_operators(const struct plan *plan, const bool *chosen);
/* The same for `drain->closes` in a task of the old plan, which also emits the resulting errors. */
void drain_task(struct task *task, const struct plan *plan, const struct drain *drain);
