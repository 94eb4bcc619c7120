/* The queue worker's rules, taken out one at a time to see that tests/sim/queue_worker notices
 * (base/mutant.h). */
#pragma once

#include "base/mutant.h"

enum queue_worker_mutant {
    MUTANT_START_EXPIRED = 1,
    MUTANT_HIDDEN_FROM_REPLY = 2,
    MUTANT_START_AFTER_STOP = 3,
    MUTANT_DELETE_UNTRIED = 4,
    MUTANT_GROUP_OVERLAPS = 5,
    MUTANT_GROUP_PASSES_FAILURE = 6,
    MUTANT_STOP_FORGETS_RECEIVE = 7,
    MUTANT_UNTRIED_COUNTS = 8,
    MUTANT_NO_RENEWAL = 9,
    MUTANT_SILENT_FAILURE = 10,
    MUTANT_SILENT_LOSS = 11,
    MUTANT_UNBOUNDED = 12,
    MUTANT_NO_BACKOFF = 13,
    MUTANT_DELETE_OVERTAKES = 14,
};

#define MUTANT(name) MUTANT_IS(MUTANT_##name)
