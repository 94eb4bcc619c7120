/* Finds the stagger windows that a rebuild may have placed at other times than the state that it replaces. Their
 * results may then be in other later windows, which no comparison of open windows shows
 * (docs/decisions/0170). Pure. */
#pragma once

#include "lib/sql/task/task.h"

/* Zeroed, it watches nothing. The times are of arrival. */
struct shifts {
    struct plan *plan;
    int64_t from_ms;
    int64_t
        complete_ms; /* 0: no record was read yet. TIME_NEVER: the windows in event time know it */
};

/* Before the first record. Records from before `from_ms` may have placed the former
 * windows. `emptied`: the past_drain_bit() of those for which that does not matter. */
void shifts_watch(struct shifts *s, struct plan *plan, int64_t from_ms, uint64_t emptied);
/* Before each record. True: settle the task at this time, and call shifts_mark_complete(). */
bool shifts_are_complete(struct shifts *s, int64_t time_ms);
void shifts_mark_complete(struct shifts *s);
/* With the task settled at this position: ends the watch, and returns bits of the outputs whose state may
 * differ. */
uint32_t shifts_finish(struct shifts *s, int64_t position_ms);
/* After that: whether it is a stagger window that causes this. */
bool shifts_concern(struct op *op);
