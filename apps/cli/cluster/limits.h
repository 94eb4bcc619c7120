/* The options of `cluster limits`. */
#pragma once

#include "apps/cli/common/values.h"
#include "proto/schema/metadata.pb-c.h"

enum { CLUSTER_LIMIT_COUNT = 4 };

struct cluster_limit {
    const char *name, *option;
    size_t offset;
};
extern const struct cluster_limit cluster_limit_options[CLUSTER_LIMIT_COUNT];

static inline uint32_t *cluster_limit_in(Weir__ClusterLimits *all,
                                         const struct cluster_limit *limit)
{
    return (uint32_t *)(void *)((char *)all + limit->offset);
}

/* UINT32_MAX: none. 0: it is not given. */
uint32_t cluster_limit_read(struct values *values, const char *option);
