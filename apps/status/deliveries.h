/* Whether the deliveries that a handle may describe are failing. Blocks. */
#pragma once

#include <weir/weir.h>

#include "apps/status/finding.h"

/* With OK, *out is one warning about all of them, or has the code NULL. */
NODISCARD enum weir_status deliveries_find_failing(struct weir_client *client, uint32_t timeout_ms,
                                                   struct judge_finding *out);
