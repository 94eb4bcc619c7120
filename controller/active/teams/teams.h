/* The quotas of teams, and the usage of resources (docs/internals/quotas.md and usage.md).
 *
 * Thread: the loop's. */
#pragma once

#include "base/arena.h"
#include "controller/context/calls.h"

/* How many more open shards the stream's team may have, as of a second ago. */
uint32_t teams_spare_shards(const struct controller *c, const struct db_stream *stream);

/* Moves the usage of deliveries and topics from `in` to `out`, in the arena. */
void usage_of_increments(const struct controller *c, Weir__FlowCount *in, struct arena *arena,
                         Weir__CmdFlows *out);
