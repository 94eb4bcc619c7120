/* Development clusters, which `weir dev` creates, verify no signatures.
 *
 * The cluster's id decides this, not a configuration key. The id is in every certificate and data
 * directory and never changes, so no setting turns an existing cluster into one
 * (docs/decisions/0027-weir-dev.md). Pure. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "base/limits.h"

/* The first half of the id: 77656972-2d64-6576-..., which is no version 4 UUID. */
#define DEV_CLUSTER_PREFIX "weir-dev"
/* The IAM user of all requests whose access key the cluster has not issued. */
#define DEV_USER "dev"
/* In the directory in which the servers run, once the hooks have ended: their results, in JSON. */
#define DEV_HOOKS_FILE "hooks.json"
/* As the days until a KMS key is destroyed: none. Other clusters reject it. */
#define DEV_KEY_AT_ONCE UINT32_MAX

static inline bool is_dev_cluster(const uint8_t id[CLUSTER_ID_BYTES])
{
    return memcmp(id, DEV_CLUSTER_PREFIX, sizeof(DEV_CLUSTER_PREFIX) - 1) == 0;
}
