/* Who owns each of a stream's limits. A limit belongs to the operators unless
 * StreamAttributes.user_limits says that a user has set it. Pure. */
#pragma once

#include <stdint.h>

#include "proto/schema/metadata.pb-c.h"

/* The limits that `wanted` changes, as bits of StreamAttributes.user_limits. */
uint32_t stream_limits_changed(const Weir__StreamAttributes *stream,
                               const Weir__StreamLimits *wanted);

/* The name of an operator's limit that `wanted` changes, such as "write_bytes"; NULL if there is
 * none. The values "cluster" and "none" are not limits, so a user may replace them. */
const char *stream_limits_reserved(const Weir__StreamAttributes *stream,
                                   const Weir__StreamLimits *wanted);
