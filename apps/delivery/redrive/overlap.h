/* A rejected record can be in the cluster's store and in an error object. Whichever delivers it, a retry or
 * a redrive, the other must not do so again:
 *
 *     a redrive  closes the kept records that it has delivered
 *     a retry    lists what it has delivered in an object `_NAME-ORIGIN.retried` beside the errors, and a
 *                redrive skips those lines
 *
 * All functions block, on the thread of the retry or redrive. */
#pragma once

#include "apps/delivery/redrive/redrive.h"
#include "apps/delivery/transfer/keep.h"

/* After a retry's transfer is sent. Its items have indexes below `end`. A failure is only logged. */
void overlap_note_retried(struct transfer *t, size_t end);

/* Fills r->overlap from the store, and from the lists among r->keys. False: told. */
bool overlap_load(struct redrive *r);
/* Appends the lines that no retry has delivered. NO_MEMORY. */
NODISCARD enum status overlap_filter(struct redrive *r, struct bytes lines, struct buf *out);
/* After those lines were delivered. False: told. */
bool overlap_close(struct redrive *r, const struct errors *errors);
