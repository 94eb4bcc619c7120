/* For Weir's own programs, which set a long delivery timeout and decide themselves when to give up. */
#pragma once

#include <weir/producer.h>

#include "base/status.h"

/* Asks why no acknowledgement comes. OK: no shard has refused its batch, and a slow link is still
 * carrying data to one of their leaders. TIMEOUT: the producer stands still, and the error says why.
 *
 * It waits for the handle's own thread, so the caller must hold no lock that a callback takes. */
NODISCARD enum weir_status producer_check_progress(struct weir_producer *producer,
                                                   struct weir_error *error);
