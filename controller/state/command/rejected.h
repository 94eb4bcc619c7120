/* What the active controller must know of the command REJECTED (rejected.c). Nothing here writes. */
#pragma once

#include <stdbool.h>

#include "controller/state/db/db.h"
#include "proto/schema/rejected.pb-c.h"

enum {
    REJECTED_KEPT_HOURS = 14 * 24,
    REJECTED_RECORDS_MAX = 1000 * 1000, /* these two: of a store */
    REJECTED_EXTENTS_MAX = 4096,
};

bool rejected_is_full(const Weir__RejectedStore *store, uint64_t bytes_max);
/* Whether some of its records may have expired, or it has been empty for a day. */
bool rejected_is_due(const Weir__RejectedStore *store, uint64_t now_ms);
/* Whether its flow was deleted. */
bool rejected_is_orphaned(struct db *db, const Weir__RejectedStore *store);
/* One that has not ended. */
bool rejected_has_retry(const Weir__RejectedStore *store);
