/* The duties of the active controller, together (duties.def).
 *
 * Thread: the loop's. */
#pragma once

#include "controller/context/context.h"

struct metrics;

/* False: out of memory; duties_close() follows all the same. */
NODISCARD bool duties_open(struct controller *c);
void duties_close(struct controller *c);
/* We have become the active controller; `end` does nothing when none has begun. */
void duties_begin(struct controller *c);
void duties_end(struct controller *c);
/* While we are active: an entry was applied; a turn of the loop ends. */
void duties_applied(struct controller *c, const struct db_changes *changes);
void duties_flush(struct controller *c);
/* Also while we are not active. */
void duties_metrics(const struct controller *c, struct metrics *m);
