/* Makes the clocks and windows of a rebuild end where those of the old version stopped. They would not
 * by themselves if the versions reject different records, and the rows between the two times would then be
 * both in a buffer and in the state behind it, or in neither (docs/decisions/0170). Pure. */
#pragma once

#include "apps/analytics/live/drain.h"

/* After handover_close(): gives a predecessor to each unchanged clock that has none. `follows_drain`: as in
 * handover_update. */
void clocks_link(const struct plan_diff *diff, const struct drain *drain, bool follows_drain);

/* After that, for a rebuild that writes nothing and follows no drain: the windows that the old version holds
 * stay open, since their results would be lost. `lacks_rows`: the old version was rebuilt without some, so it
 * may hold a window that they had closed. */
void clocks_hold_windows(const struct plan_diff *diff, const struct drain *drain, bool lacks_rows);

/* After both: the rebuilt copy of a kept stagger window will emit just the rows that the kept one has emitted.
 * It would not by itself, since records of any age decide where a window begins. */
void clocks_align_stagger(const struct plan *old, const struct op_diff *own, int64_t update_ms);
/* At the update, while no row is written: ends those copies that only a further row would close. */
void clocks_close_staggers(const struct plan *plan);

/* At the update: releases the rows that the predecessors of clocks and joins had released. */
void clocks_advance(const struct plan *plan);

/* After that, if the old clocks may lack rows that an earlier rebuild could not read: the rebuilt ones
 * replace them, unless rows would be lost. Not after a drain, whose rows they would hold again. */
void clocks_prefer_rebuilt(const struct plan_diff *diff);

/* Of the rows that a watermark or sort holds; TIME_NEVER: there are none. */
int64_t clock_oldest_arrival(struct op *op);
