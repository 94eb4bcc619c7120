/* What records hold. */
#pragma once

#include "base/bytes.h"

/* Fills `out` with random bytes, or else with lines of JSON: click events, which compress as such events
 * of real sites do. Every call gives the same. */
void contents_fill(uint8_t *out, size_t size, bool is_json);
