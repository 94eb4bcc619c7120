/* The state of a join of streams, for join.c and join_compare.c. */
#pragma once

#include "lib/sql/operator/pairs.h"

/* The rows of one side. They are appended and expire in order. Each names the row before it with the
 * same key, so that adding one changes no old page. */
struct history {
    struct spool rows; /* struct stored_row */
    int64_t end;       /* the last time at which the oldest row meets a partner; TIME_NEVER: none */
    struct expiry expiry;       /* of a side without a window */
    struct row_counts *dropped; /* see join_count_dropped(); owned, and may be NULL */
};

struct join {
    struct op op;
    const struct join_side *sides;
    struct history histories[2];
    struct map newest; /* by key: the position of each side's last row */
    size_t key_count;
    struct pairs pairs;
    int64_t
        partners[BATCH_ROWS]; /* positions of the pairs' older rows; NO_ROW: need not be marked */
    struct arena texts;       /* of those */
    int64_t *batch_ends;      /* where the batches of partners end that are still to be paired */
    size_t batch_capacity;
    /* With stragglers, rows are kept beyond their windows, and these end in another order. So each row
     * that waits for a partner has a timer: its window's end, side and position. They are not saved. */
    struct map timers;
    int64_t first_timer;
    bool is_frozen; /* see join_freeze() */
};

/* As stored. Any other value means ROW_MATCHED. */
enum row_state { ROW_WAITING = 0, ROW_MATCHED = 1, ROW_EMITTED_ALONE = 3 };

struct stored_row {
    enum row_state state;
    int64_t distance; /* back to the position of the row before it; 0: its key has a NULL */
    int64_t time;
    struct bytes key, row;
};

static inline struct stored_row found_row(const struct history *history)
{
    struct reader in = history->rows.found;
    struct stored_row stored = {.state = reader_u8(&in)};
    stored.distance = integer_decode(&in);
    stored.time = integer_decode(&in);
    stored.key = bytes_decode(&in);
    stored.row = in.rest;
    return stored;
}

/* For join_compare(): a rebuild drops a paired row that its predecessor's longer window still has. */
void join_count_dropped(struct join *join, unsigned side, const struct stored_row *row);
unsigned join_compare(struct op *op, struct op *old); /* see operator_kind */
