/* What the active controller must know of the command REJECTED (rejected.c). Pure. */
#pragma once

#include <stdbool.h>

#include "proto/schema/rejected.pb-c.h"

enum {
    REJECTED_KEPT_HOURS = 14 * 24,
    REJECTED_RECORDS_MAX = 1000 * 1000, /* these two: of a store */
    REJECTED_EXTENTS_MAX = 4096,
};

bool rejected_is_full(const Weir__RejectedStore *store, uint64_t bytes_max);
/* Whether some of its records may have expired, or it has been empty for a day. */
bool rejected_is_due(const Weir__RejectedStore *store, uint64_t now_ms);
