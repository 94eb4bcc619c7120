/* Moves state between the tasks of a plan that is divided by key (plan/partition.h). Pure.
 *
 * A new task gets the state of each former one in turn, all at the same position, and keeps the part
 * with its own keys. From 2 tasks to 3, for example, the second new one keeps a third of each. */
#pragma once

#include "lib/sql/operator/operator.h"

enum { SPLIT_COLUMNS_MAX = 64 };

/* Which columns of the rows that reach an operator are the value by which rows are divided. */
struct partition_marks {
    bool sides[2][PARTITION_COLUMNS];
    bool is_fed[2];
};

struct task_place {
    uint32_t index, count;
};

struct split {
    struct task_place from, to; /* `from.index` counts up from 0 */
    size_t count;               /* of the columns that are hashed, in their order */
    const struct partition_marks *marks[SPLIT_COLUMNS_MAX]; /* of each, by op.number */
};

/* The task for the cell_hash() of those columns that are not NULL. Part of the format: a key must stay
 * with its task through upgrades. */
static inline uint32_t partition_task(uint64_t hash, uint32_t count)
{
    return (uint32_t)((hash >> 32) * count >> 32);
}

/* ---- for operator_kind.split; `op` and `side` say whose columns the values are ---- */

bool split_keeps_cells(const struct split *split, struct op *op, unsigned side,
                       struct expression *const *keys, size_t count, const union cell *cells,
                       const uint8_t *nulls);
/* Reads a key of keys_encode(). A task may also have copies of the keys of others, which are not kept. */
bool split_keeps_key(const struct split *split, struct op *op, unsigned side,
                     struct expression *const *keys, size_t count, struct reader *key);
/* For a row of row_encode(). */
bool split_keeps_row(const struct split *split, struct op *op, unsigned side,
                     const struct type *types, size_t width, struct bytes row);
