/* The rules that brokers follow for an archived stream, and how its shards are shared among workers
 * (docs/internals/archive.md). Pure. */
#pragma once

#include "base/bytes.h"
#include "base/idmap.h"
#include "base/minmax.h"
#include "lib/archive/mutant.h"

/* A1: the end of what a replica gives to a worker. */
static inline uint64_t archive_fetch_end(uint64_t commit, uint64_t log_end)
{
    return ARCHIVE_MUTANT(ARCHIVE_UNCOMMITTED) ? log_end : commit;
}

/* A7: up to where a leader may drop records that are within their retention. `archived_end` is 0
 * until a worker has told this leader, in this epoch, an end that its log has. */
static inline uint64_t archive_trim_limit(uint64_t commit, uint64_t archived_end)
{
    return ARCHIVE_MUTANT(TRIM_UNARCHIVED) ? commit : min_u64(commit, archived_end);
}

/* A52: up to where an archived ledger is trimmed. Consumers must be able to free a low disk, also
 * while the store is away. */
static inline uint64_t archive_ledger_trim_limit(uint64_t floor, uint64_t archived_end,
                                                 bool is_disk_low)
{
    return is_disk_low || ARCHIVE_MUTANT(LEDGER_TRIMS_UNARCHIVED) ? floor
                                                                  : min_u64(floor, archived_end);
}

/* A54: the least append time of a ledger's next batch, once another has stored a transfer at
 * `arrived_ms`. A cut then never has the deletion without the copy. The time of a clock that is
 * further ahead than this would spread. */
static inline uint64_t archive_time_after_transfer(uint64_t now_ms, uint64_t arrived_ms)
{
    enum { AHEAD_MS_MAX = 5000 };
    return arrived_ms > now_ms + AHEAD_MS_MAX || ARCHIVE_MUTANT(GONE_BEFORE_COPY) ? 0 : arrived_ms;
}

/* A13: whether a worker has to look for a time first. `log_has_older`: the replica's log has a batch
 * from before that time. */
static inline bool archive_must_seek(uint64_t log_start, bool log_has_older)
{
    return log_start > 0 && !log_has_older && !ARCHIVE_MUTANT(HORIZON_IS_LOCAL);
}

static inline uint64_t archive_worker_hash(const char *worker)
{
    uint64_t hash = 0;
    for (; *worker != '\0'; worker++) {
        hash = idmap_mix(hash + (uint8_t)*worker);
    }
    return hash;
}

/* A shard belongs to the worker with the greatest weight, so few shards move when workers come and
 * go. Shard 0 stands for the work that is done once for the cluster. */
static inline uint64_t archive_worker_weight(uint64_t worker_hash, uint64_t shard)
{
    return idmap_mix(worker_hash ^ idmap_mix(shard + 1));
}
