/* Rules that the shells around the cores keep, taken out on purpose in the simulator's own shells
 * (base/mutant.h); numbered with those of broker/replica/mutant.h. They test the simulator's checks.
 * tests/mutants takes the same rules out of the product. */
#pragma once

#include "broker/replica/mutant.h"

enum sim_mutant {
    MUTANT_DEDUP_BEFORE_COMMIT = 30,       /* retries */
    MUTANT_DEDUP_NOT_ROLLED_BACK = 31,     /* retries */
    MUTANT_SEALED_BEFORE_DEDUP = 32,       /* moves.md */
    MUTANT_CHILDREN_OPEN_EARLY = 33,       /* moves.md */
    MUTANT_SYNC_RETRIED = 34,              /* damage.md */
    MUTANT_RETENTION_BY_ONE_CLOCK = 39,    /* moves.md */
    MUTANT_ORPHANS_DELETED = 40,           /* R16 */
    MUTANT_READS_UNCOMMITTED = 45,         /* P3 */
    MUTANT_RECONFIGURES_TWICE = 48,        /* R15 */
    MUTANT_INSTALL_WITHOUT_PRODUCERS = 49, /* replication.md */
    MUTANT_HOLE_FILLED_UNCHECKED = 54,     /* damage.md */
    MUTANT_DAMAGE_FORGOTTEN = 55,          /* damage.md */
    MUTANT_TIP_UNCONFIRMED = 70,           /* tips */
    MUTANT_APPEND_TIME_UNCLAMPED = 72,     /* damage.md */
    MUTANT_FENCED_BEFORE_COMMIT = 73,      /* R1 */
    MUTANT_CONTROLLER_AMNESIA = 74,        /* damage.md */
    MUTANT_LOG_WRITTEN_UNSYNCED = 75,      /* damage.md */
    MUTANT_VOTE_FORGOTTEN = 76,            /* damage.md */
    MUTANT_ROWS_NOT_LOADED = 77,           /* tips */
    MUTANT_REGISTERED_UNCOMMITTED = 78,    /* damage.md */
    MUTANT_GROUP_FORGETS = 79,             /* R14 */
    MUTANT_ORDINALS_ONLY_BY_GRANT = 161,   /* ordinals */
    MUTANT_TWO_FLOORS_UNCOMMITTED = 212,   /* kafka.md */
};
