/* Counts the earlier rows that fail on their way into the state that an update rebuilds. They belong to the
 * old version, so no tally has their errors, and usually no output (docs/decisions/0169). Pure. */
#pragma once

#include "apps/analytics/live/drain.h"
#include "lib/sql/task/task.h"

/* Zeroed, it counts nothing. */
struct left_out {
    int64_t until_ms; /* the position of the update */
    /* By op.number in the new plan: */
    bool is_rebuilt[PLAN_OPERATORS_MAX];
    bool feeds_rebuilt[PLAN_OPERATORS_MAX];
    bool is_changed_input[PLAN_OPERATORS_MAX]; /* the old version may have rejected other records */
    uint64_t count;
    const char *name; /* of the last error; static */
    uint32_t line;    /* its place in the SQL; 0: a record did not fit its input */
};

/* Nothing is borrowed. */
void left_out_plan(struct left_out *left, const struct plan_diff *diff, const struct drain *drain,
                   int64_t until_ms);
/* After any plan_diff_isolate(), and before any record. Returns whether it counts the records that do not
 * fit some input. */
bool left_out_start(struct left_out *left, const struct plan *plan, struct errors *errors);
