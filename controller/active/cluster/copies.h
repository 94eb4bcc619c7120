/* The state of every replica as the active controller knows it: from the rows, the brokers' sessions
 * and heartbeats, and the faults that they report. A running replica that is not reported counts as
 * current, which never permits a forced recovery.
 *
 * Thread: the loop's. Only while this controller is active. */
#pragma once

#include "controller/context/context.h"
#include "lib/risk/risk.h"
#include "proto/schema/risk.pb-c.h"

/* Whether a replica is no help with the damage that the others report: it is lost or given up, or
 * it is behind, and they have asked it in vain. */
bool copies_cannot_repair(const struct controller *c, const struct db_shard *row,
                          struct db_replica voter);
/* Whether most other running brokers cannot connect to it. */
bool copies_broker_is_unreachable(const struct controller *c, uint32_t broker);
