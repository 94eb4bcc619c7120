/* The replicas that the metadata assign to a broker, whether or not it has them. On the thread that
 * owns the route. */
#pragma once

#include "lib/risk/risk.h"
#include "proto/route/route.h"

/* Zeroed at the start. */
struct assigned_cursor {
    uint32_t stream, shard;
};

/* The next shard with a voter on that disk, in the order of IDs; NULL at the end. Disk generation 0
 * means any disk that the broker has or had. A whole round reads every shard of the cluster. */
const struct route_shard *assigned_next(const struct route *route, struct replica_id disk,
                                        struct assigned_cursor *cursor);

/* The voters of row->config as far as the metadata tell: CURRENT, OFFLINE or DISK_GONE. */
void assigned_copies(const struct route *route, const struct route_shard *row, struct copies *out);

/* NULL, unless a disk that the broker no longer has is a voter of some shard, also in the old half
 * of a joint configuration: then a code as for process_options.unready, and `why` has a sentence. */
const char *assigned_unready(const struct route *route, uint32_t broker, char *why, size_t size);
