/* The metrics that can be turned on for a stream's shards, as Kinesis names them. A set of them is a
 * bit for each, in this order; it is stored and sent so. Pure, any thread. */
#pragma once

#include "base/bytes.h"

enum { SHARD_METRICS = 7 };

extern const char *const shard_metric_names[SHARD_METRICS];

/* Of one name, or of "ALL". 0: there is no such metric. */
uint32_t shard_metric_bits(struct bytes name);
