/* Counts the earlier rows that fail on their way into the state that an update rebuilds. They belong to the
 * old version, so no tally has their errors, and usually no output (docs/decisions/0169). Pure. */
#pragma once

#include "apps/analytics/live/handover.h"

/* Zeroed, it counts nothing. An error counts if its time is before each of these that concerns it. */
struct left_out {
    int64_t until_ms;      /* the position of the update */
    int64_t late_until_ms; /* for rows that a clock of both versions rejects */
    /* By op.number in the new plan: */
    int64_t input_until_ms[PLAN_OPERATORS_MAX]; /* for records that do not fit this input */
    bool is_rebuilt[PLAN_OPERATORS_MAX];
    bool feeds_rebuilt[PLAN_OPERATORS_MAX];
    uint64_t count;
    const char *name; /* of the last error; static */
    uint32_t line;    /* its place in the SQL; 0: a record did not fit its input */
};

/* `handover` is the old version's. Nothing is borrowed. */
void left_out_plan(struct left_out *left, const struct plan_diff *diff, const struct drain *drain,
                   const struct handover *handover, int64_t until_ms);
/* In place of that, for task_refeed(). */
void left_out_plan_refeed(struct left_out *left, const struct plan *plan);
/* Or for a rebuild without the state that the last update, with this handover, had taken over. */
void left_out_plan_all(struct left_out *left, const struct plan *plan,
                       const struct handover *handover, int64_t until_ms);
/* After any plan_diff_isolate(), and before any record. Returns the time until which it counts the records
 * that do not fit some input; 0: it counts none. */
int64_t left_out_start(struct left_out *left, const struct plan *plan, struct errors *errors);
