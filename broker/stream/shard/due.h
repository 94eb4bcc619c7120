/* Which shards a periodic task has to visit, so that an idle shard costs nothing
 * (docs/decisions/0069-visit-what-changed.md).
 *
 * A shard becomes due for all tasks when it is touched: when it is new, its replica takes a step, a
 * counter rises, or its metadata change. A visit ends that, so a task that has not finished with a
 * shard marks it again. On the shards' thread; nothing allocates. */
#pragma once

#include "broker/stream/shard/shard.h"

enum shard_task {
    SHARD_TASK_METADATA,
    SHARD_TASK_LEDGERS,
    SHARD_TASK_KEYS,
    SHARD_TASK_COUNTS,
    SHARD_TASK_REPLICATION,
    SHARD_TASK_HOLES,
    SHARD_TASK_QUARANTINE,
    SHARD_TASK_RETENTION,
    SHARD_TASK_SCALING,
    SHARD_TASK_TRAFFIC,
    SHARD_TASK_SIZES,
    SHARD_TASK_LOOK_BACK,
    SHARD_TASK_COMPACTION,
    SHARD_TASKS
};

enum { SHARDS_PER_SWEEP = 1000 }; /* that a task which depends on time visits without a reason */

void shard_touch(struct shard *shard);
/* shard_log_note_hole(), which also touches the log's shard. */
void shard_note_hole(struct shard_log *log, uint64_t begin, uint64_t end);
/* Makes it due for one task. */
void shard_mark(struct shard *shard, enum shard_task task);
/* Marks up to `count` more shards: those that the task has not visited for the longest time. */
void shards_sweep(struct shards *set, enum shard_task task, uint32_t count);

/* A round visits the shards that are due at its start, in the order of their marks; then NULL. If it
 * is abandoned, the others stay due. */
struct shard *shards_first_due(struct shards *set, enum shard_task task);
struct shard *shards_next_due(struct shards *set, enum shard_task task);

/* The body may mark or drop `it`. */
/* NOLINTBEGIN(bugprone-macro-parentheses): `it` is a name to declare */
#define FOR_EACH_DUE(it, set, task)                                  \
    for (struct shard *it = shards_first_due(set, task); it != NULL; \
         it = shards_next_due(set, task))
/* NOLINTEND(bugprone-macro-parentheses) */
