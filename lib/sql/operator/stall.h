/* Why results in event time stand still although rows arrive. It decides no row. Pure. */
#pragma once

#include "lib/sql/operator/operator.h"

/* Whether `op` is a watermark that a shard or an input has held back for long, in arrival time since
 * the task started. If so, `out` gets the reason and the remedy. */
bool watermark_is_stalled(const struct op *op, char *out, size_t size);

/* Likewise, whether `op` is a clock that a wrong time has taken beyond the arrival time `now`. */
bool clock_is_ahead(struct op *op, int64_t now, char *out, size_t size);
#define CLOCK_AHEAD_CAUSE "a record with a wrong time has moved event time into the future"
