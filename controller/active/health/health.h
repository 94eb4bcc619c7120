/* Which flows of data stand still, lose or reject records.
 *
 * Thread: the loop's. */
#pragma once

#include "base/arena.h"
#include "controller/context/calls.h"

/* Whether the caller may see the flow with this flow_id(). */
bool flows_show(struct controller *c, const struct session_call *call, const char *id);

/* The last that a worker has reported of a subscriber, and its Unix time; or NULL. Borrowed for this
 * turn of the loop. */
char *topics_last_error(const struct controller *c, const uint8_t *subscription, uint64_t *out_ms);
