/* Warnings where standard SQL has other results than the engine that its file was written for.
 * Private to lib/sql/plan. */
#pragma once

#include "lib/sql/plan/internal.h"

enum difference {
#define DIFFERENCE(name, ...) DIFFERENCE_##name,
#include "lib/sql/plan/differences.def"
#undef DIFFERENCE
};

/* Of the whole text: notes what newer rules would correct, and refuses a hint that changes results. */
void script_note_differences(struct planner *planner);

/* Where the file's engine keeps a row although this call has no result, `e` then gives NULL. It may be NULL. */
void call_allow_null(const struct planner *planner, const struct node *call, struct expression *e);

/* Warns or refuses if the difference concerns this file, at the first place that has it. */
void plan_note_difference(struct planner *planner, struct place place, enum difference which);

/* These find the differences of a call whose arguments are bound but not yet converted, of a
 * declaration's columns, of an aggregate, and of a term of GROUP BY. */
struct call;
void call_note_differences(const struct call *call);
void columns_note_differences(struct planner *planner, const struct definition *columns);
void aggregate_note_differences(struct planner *planner, const struct node *call,
                                const struct aggregate *aggregate);
void key_note_differences(struct planner *planner, const struct select *select,
                          const struct node *key);
/* Of a term that rises with the time of the binder's rows, and so ends their groups. */
void rounded_time_note_differences(const struct binder *binder, const struct node *term);
