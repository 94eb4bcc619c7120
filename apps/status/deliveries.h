/* Whether the deliveries that a handle may describe are failing. */
#pragma once

#include <weir/definitions.h>
#include <weir/weir.h>

#include "apps/status/finding.h"

/* *out is one warning about all that are failing, or has the code NULL. False: out of memory. Pure. */
NODISCARD bool deliveries_judge(const struct weir_definitions *list, struct judge_finding *out);

/* Lists them, and judges them. Blocks. */
NODISCARD enum weir_status deliveries_find_failing(struct weir_client *client, uint32_t timeout_ms,
                                                   struct judge_finding *out);
