/* Rules that the shells around the cores keep, taken out on purpose in the simulator's own shells
 * (base/mutant.h); numbered with those of broker/replica/mutant.h. Each names the code of ours that
 * keeps the rule. */
#pragma once

#include "broker/replica/mutant.h"

enum sim_mutant {
    MUTANT_DEDUP_BEFORE_COMMIT = 30,       /* retries: broker/shard/put.c */
    MUTANT_DEDUP_NOT_ROLLED_BACK = 31,     /* retries: broker/shard/effects.c */
    MUTANT_SEALED_BEFORE_DEDUP = 32,       /* moves.md: broker/shard/put.c */
    MUTANT_CHILDREN_OPEN_EARLY = 33,       /* moves.md: controller/command/reshard_advance.c */
    MUTANT_SYNC_RETRIED = 34,              /* damage.md: broker/log/write.c */
    MUTANT_RETENTION_BY_ONE_CLOCK = 39,    /* moves.md: broker/repair/retention.c */
    MUTANT_ORPHANS_DELETED = 40,           /* R16: broker/log/quarantine.c */
    MUTANT_READS_UNCOMMITTED = 45,         /* P3: broker/api */
    MUTANT_RECONFIGURES_TWICE = 48,        /* R15: controller/moves/move.c */
    MUTANT_INSTALL_WITHOUT_PRODUCERS = 49, /* replication.md: broker/shard/rebuild.c */
    MUTANT_HOLE_FILLED_UNCHECKED = 54,     /* damage.md: broker/log/patch.c */
    MUTANT_DAMAGE_FORGOTTEN = 55,          /* damage.md: broker/log/damage.c */
    MUTANT_TIP_UNCONFIRMED = 70,           /* tips: broker/peers/tips.c */
    MUTANT_APPEND_TIME_UNCLAMPED = 72,     /* damage.md: broker/server/health.c */
    MUTANT_FENCED_BEFORE_COMMIT = 73,      /* R1: controller/rpc/controller.c */
    MUTANT_CONTROLLER_AMNESIA = 74,        /* damage.md: controller/raft/store_load.c */
    MUTANT_LOG_WRITTEN_UNSYNCED = 75,      /* damage.md: controller/raft/store_writer.c */
    MUTANT_VOTE_FORGOTTEN = 76,            /* damage.md: controller/raft/store_writer.c */
    MUTANT_ROWS_NOT_LOADED = 77,           /* tips: controller/active/elections.c */
    MUTANT_REGISTERED_UNCOMMITTED = 78,    /* damage.md: controller/active/brokers.c */
    MUTANT_GROUP_FORGETS = 79,             /* R14: controller/command/register_broker.c */
};
