/* The stores of rejected records, for other duties. The loop's thread only. */
#pragma once

#include "controller/active/health/flows.h"

/* Adds what the stores of a definition hold and have lost to its flow, which may be NULL. */
void rejected_add_to_flow(struct flows *all, struct flow *flow, uint64_t definition);
/* Adds a flow with the detail FLOW_DELETED for each deleted one that has left open records. */
void rejected_add_deleted_flows(struct flows *all);
