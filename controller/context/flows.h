/* The flows of data (lib/flow/tracker.h), for every duty that shows one or adds a finding.
 * controller/active/health samples them in rounds. The loop's thread only. */
#pragma once

#include "controller/context/context.h"
#include "lib/flow/tracker.h"

#define FLOWS_KEY_RING "key ring" /* the role in which the controller itself is a worker */

bool flows_is_visible(struct controller *c, const struct session_call *call,
                      const Weir__Flow *flow);

/* During a round: a finding at once. `role` is a FLOW_ROLE_. */
void flows_add_failure(struct controller *c, const char *role, const char *name, uint64_t lane,
                       const char *sentence);

/* The lane of a KCL lease is its shard. */
static inline uint64_t flows_lease_lane(uint64_t application, uint64_t shard)
{
    return shard ^ idmap_mix(application);
}
/* For how long an application's lane has stood still, if health calls that stalled; else 0. */
uint64_t flows_stalled_ms(const struct controller *c, Weir__Flow__Kind kind, const char *name,
                          uint64_t lane);
