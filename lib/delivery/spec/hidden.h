/* The URLs in definitions of targets and deliveries, whose queries clients do not get (base/url.h).
 * Splunk's token is hidden in the same way. All other bytes of a body stay as they are. Pure. */
#pragma once

#include "base/bytes.h"

/* Whether definitions of this kind have such URLs. */
bool hidden_applies_to(const char *kind);

/* Appends the body with its queries hidden. NO_MEMORY. */
NODISCARD enum status hidden_mask(struct bytes body, struct buf *out);

/* Appends the body with the queries of `stored` in place of hidden ones, so that a client can write
 * back what it has read. INVALID: `stored` has no such URL, whose secret must not go to another
 * address. TOO_LARGE: more than 8 are hidden. NO_MEMORY. */
NODISCARD enum status hidden_restore(struct bytes body, struct bytes stored, struct buf *out);
