/* Which task reads which input shard. Pure.
 *
 * The shards that a layout knows are dealt out in turn. A later one belongs to the task of its first
 * parent, which learns of it at that parent's end, before its own time passes the child's first
 * record. So ownership never changes under one layout, and no task looks out for new shards. */
#pragma once

#include <weir/admin.h>

/* How many shards of the stream a new layout knows: those before the first that has not begun. */
uint32_t shards_known(const struct weir_stream *stream);

/* Fills `out` with the task of each shard. `known` is at most their number. *turn starts at 0, and
 * carries over from one input to the next. */
void shard_owners(const struct weir_stream *stream, uint32_t known, uint32_t tasks, uint32_t *turn,
                  uint32_t *out);
