/* What had expired when a stream's retention was raised. Pure; times are Unix milliseconds. */
#pragma once

#include <stdbool.h>

#include "proto/schema/metadata.pb-c.h"

/* Whether the raise lies in the future, so that a clock which was ahead has dated it. */
static inline bool stream_raise_is_misdated(const Weir__StreamAttributes *a, uint64_t now_ms)
{
    enum { TOLERANCE_MS = 5000 };
    return a->expired_ms + a->expired_hours * UINT64_C(3600000) > now_ms + TOLERANCE_MS;
}

/* Records that arrived earlier stay expired. 0: there are none, or it is not known. */
static inline uint64_t stream_expired_ms(const Weir__StreamAttributes *a, uint64_t now_ms)
{
    return stream_raise_is_misdated(a, now_ms) ? 0 : a->expired_ms;
}
