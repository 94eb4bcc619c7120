/* The limits in ClusterSettings that `weirctl cluster limits` shows (docs/reference/limits.md). */
#pragma once

#include "proto/schema/metadata.pb-c.h"

/* With the defaults for those that were never set. UINT32_MAX: there is no limit. */
static inline Weir__ClusterLimits cluster_limits(const Weir__ClusterSettings *s)
{
    uint32_t consumers = s->commitment == WEIR__COMMITMENT__COMMITMENT_DISABLED ? 20 : 50;
    Weir__ClusterLimits l = WEIR__CLUSTER_LIMITS__INIT;
    l.shard_limit = s->shard_limit != 0 ? s->shard_limit : 20000;
    l.on_demand_stream_limit = s->on_demand_stream_limit != 0 ? s->on_demand_stream_limit : 50;
    l.creating_stream_limit = s->creating_stream_limit != 0 ? s->creating_stream_limit : 5;
    l.consumer_limit = s->consumer_limit != 0 ? s->consumer_limit : consumers;
    return l;
}
