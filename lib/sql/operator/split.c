#include "lib/sql/operator/split.h"

#include "base/cleanup.h"
#include "lib/sql/operator/internal.h"

static uint64_t hash_keys(const struct split *split, struct op *op, unsigned side,
                          struct expression *const *keys, size_t count, const union cell *cells,
                          const uint8_t *nulls)
{
    uint64_t hash = 0;
    for (size_t column = 0; column < split->count; column++) {
        const bool *marked = split->marks[column][op->number].sides[side];
        size_t i = 0;
        while (i < count && partition_source(keys[i], marked) < COLUMN_FIRST) {
            i++;
        }
        if (i == count) {
            flow_fail(op->flow, "the state of line %u lacks the key of its task", op->line);
        } else if (!nulls[i]) {
            hash = cell_hash(keys[i]->type, cells[i], hash);
        }
    }
    return hash;
}

bool split_keeps_cells(const struct split *split, struct op *op, unsigned side,
                       struct expression *const *keys, size_t count, const union cell *cells,
                       const uint8_t *nulls)
{
    const uint64_t hash = hash_keys(split, op, side, keys, count, cells, nulls);
    return partition_task(hash, split->to.count) == split->to.index &&
           partition_task(hash, split->from.count) == split->from.index;
}

bool split_keeps_key(const struct split *split, struct op *op, unsigned side,
                     struct expression *const *keys, size_t count, struct reader *key)
{
    AUTO(arena_release) struct arena texts = {0};
    union cell cells[GROUP_TERMS_MAX];
    uint8_t nulls[GROUP_TERMS_MAX];
    CHECK(count <= GROUP_TERMS_MAX);
    for (size_t i = 0; i < count; i++) {
        nulls[i] = key_decode(key, keys[i]->type, &texts, &cells[i]);
    }
    if (texts.failed) {
        flow_fail(op->flow, "out of memory");
    }
    return split_keeps_cells(split, op, side, keys, count, cells, nulls);
}

bool split_keeps_row(const struct split *split, struct op *op, unsigned side,
                     const struct type *types, size_t width, struct bytes row)
{
    uint64_t hash = 0;
    for (size_t column = 0; column < split->count; column++) {
        const bool *marked = split->marks[column][op->number].sides[side];
        struct reader in = reader_of(row);
        for (size_t i = 0; i < width; i++) {
            union cell cell;
            if (!cell_decode(&in, types[i], &cell) && i >= COLUMN_FIRST && marked[i]) {
                hash = cell_hash(types[i], cell, hash);
                break;
            }
        }
    }
    return partition_task(hash, split->to.count) == split->to.index;
}
