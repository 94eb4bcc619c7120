/* Rules that tests/sim/coordinator takes out one at a time, to see that it would notice
 * (base/mutant.h). They have their own numbers. */
#pragma once

#include "base/mutant.h"

#define COORDINATOR_MUTANT(name) MUTANT_IS(COORDINATOR_MUTANT_##name)

enum {
    /* When a commit applies. */
    COORDINATOR_MUTANT_GENERATION_UNCHECKED = 1,
    COORDINATOR_MUTANT_MEMBER_UNCHECKED,
    COORDINATOR_MUTANT_OUTSIDER_COMMITS,
    /* In the core. */
    COORDINATOR_MUTANT_ANSWERS_UNSTORED,   /* joins and syncs do not wait for the rows */
    COORDINATOR_MUTANT_SUCCESSOR_UNSTORED, /* nor does a static member's new ID */
    COORDINATOR_MUTANT_NO_FULL_SESSION,    /* after a failover */
    COORDINATOR_MUTANT_SILENT_STAYS,       /* sessions do not expire */
    COORDINATOR_MUTANT_NO_JOIN_DEADLINE,   /* a member that only heartbeats blocks a rebalance */
    COORDINATOR_MUTANT_NO_SYNC_DEADLINE,   /* so does a leader that never syncs */
    COORDINATOR_MUTANT_WAITING_EXPIRES,    /* the session runs while a member waits for us */
    COORDINATOR_MUTANT_SYNC_OF_ANY_GENERATION,
    COORDINATOR_MUTANT_COUNT
};
