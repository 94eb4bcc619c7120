/* An application that starts at a time reads earlier records too, so that its first windows are whole
 * (struct start_times). This is what that means for the operators of a plan. Pure. */
#pragma once

#include "apps/analytics/definition/definition.h"
#include "lib/sql/plan/plan.h"

/* Which earlier records an operator needs. */
enum start_need {
    NEEDS_NOTHING,
    NEEDS_LENGTH,  /* those of its oldest window, frame or time bound */
    NEEDS_OPENING, /* of any age: a record opens its windows, as with sessions */
    NEEDS_ROWS,    /* of any age: frames of ROWS */
    NEEDS_ALL,     /* totals, and other state that no window ends */
};
enum start_need start_need_of(const struct plan *plan, struct op *op);

/* Sets `out`, by op.number, for windows, tables, clocks, and all whose rows reach a window or table. */
void start_mark_filled(const struct plan *plan, bool out[PLAN_OPERATORS_MAX]);
/* Whether all other operators whose state no time ends ignore their rows from now on. */
void start_hold_totals(struct plan *plan, bool holds);

/* For a start with `whole_ms`. Sets out[STREAM] to the time before which its rows may lack expired records,
 * or to INT64_MIN. Sessions are told, and leave out their own. */
void start_find_cuts(struct plan *plan, const struct start_times *start, int64_t *out);
