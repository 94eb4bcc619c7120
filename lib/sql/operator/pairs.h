/* The output of a join. Private to lib/sql/operator. */
#pragma once

#include "lib/sql/operator/internal.h"

/* Pairs that wait for the condition. */
struct pairs {
    struct expression *on;
    struct batch *out;
    uint16_t matched[BATCH_ROWS]; /* the places of those for which it held last */
    bool is_late[BATCH_ROWS];     /* the older row was emitted as having no partner */
    size_t widths[2];
};

static inline bool pairs_init(struct pairs *pairs, struct arena *arena, size_t left, size_t right,
                              struct expression *on)
{
    pairs->on = on;
    pairs->widths[0] = left;
    pairs->widths[1] = right;
    pairs->out = batch_new(arena, COLUMN_FIRST + left + right);
    return pairs->out != NULL;
}

static inline size_t place_of(const struct pairs *pairs, unsigned side)
{
    return COLUMN_FIRST + (side == 1 ? pairs->widths[0] : 0);
}

static inline void put_nulls(const struct pairs *pairs, unsigned side)
{
    for (size_t i = 0; i < pairs->widths[side]; i++) {
        pairs->out->columns[place_of(pairs, side) + i].nulls[pairs->out->count] = 1;
    }
}

/* The pair's time and key. */
static inline void put_frame(const struct pairs *pairs, int64_t time, union cell key,
                             uint8_t key_is_null)
{
    struct batch *out = pairs->out;
    out->columns[COLUMN_TIME].cells[out->count].integer = time;
    out->columns[COLUMN_TIME].nulls[out->count] = 0;
    out->columns[COLUMN_KEY].cells[out->count] = key;
    out->columns[COLUMN_KEY].nulls[out->count] = key_is_null;
}

/* Emits the pairs for which the condition holds, and returns how many. */
static inline size_t pairs_flush(struct op *op, struct pairs *pairs)
{
    struct batch *out = pairs->out;
    const struct rows rows = operator_choose(op, pairs->on, out, pairs->matched);
    out->count = 0;
    for (size_t i = 0; i < rows.count; i++) {
        size_t place = pairs->matched[i] = rows.selection[i];
        if (pairs->is_late[place]) {
            operator_note_late(op);
        } else if (place != out->count++) {
            batch_copy_row(out, place, out, out->count - 1, 0);
        }
    }
    output_flush(op, out);
    return rows.count;
}
