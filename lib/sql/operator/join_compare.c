/* Compares the rows that wait for a partner in a rebuilt outer join and in the old plan's. The plans may
 * store other columns, so rows are counted by time and key. The keys may differ too, so also by time alone. */
#include <stdlib.h>

#include "base/crc32c.h"
#include "lib/sql/operator/join.h"

enum { BUCKETS = 4096 };

/* The new join's rows less the old one's. */
struct row_counts {
    struct bucket {
        int32_t waiting, paired;
    } buckets[2 * BUCKETS];
};

/* TIME_NEVER: there is no such row. */
struct oldest {
    int64_t any, waiting;
};

static void count_row(struct row_counts *counts, const struct stored_row *row, int sign)
{
    uint32_t sum = crc32c(0, &row->time, sizeof(row->time));
    const size_t places[] = {sum % BUCKETS,
                             BUCKETS + crc32c(sum, row->key.data, row->key.size) % BUCKETS};
    for (size_t i = 0; i < 2 && row->state != ROW_EMITTED_ALONE; i++) {
        struct bucket *bucket = &counts->buckets[places[i]];
        bucket->waiting += row->state == ROW_WAITING ? sign : 0;
        bucket->paired += row->state == ROW_WAITING ? 0 : sign;
    }
}

void join_count_dropped(struct join *join, unsigned side, const struct stored_row *row)
{
    struct history *history = &join->histories[side];
    history->dropped = history->dropped ? history->dropped : calloc(1, sizeof(*history->dropped));
    if (history->dropped) {
        count_row(history->dropped, row, 1);
    } else {
        flow_fail(join->op.flow, "out of memory");
    }
}

/* Counts those from this time on, but returns the oldest of all. */
static struct oldest count_rows(struct history *history, int64_t from, int sign,
                                struct row_counts *counts)
{
    struct spool *rows = &history->rows;
    struct oldest oldest = {TIME_NEVER, TIME_NEVER};
    for (int64_t at = rows->first; spool_read(rows, at); at = spool_after(rows, at)) {
        const struct stored_row row = found_row(history);
        oldest.any = time_earlier(oldest.any, row.time);
        oldest.waiting =
            time_earlier(oldest.waiting, row.state == ROW_WAITING ? row.time : TIME_NEVER);
        if (row.time >= from) {
            count_row(counts, &row, sign);
        }
    }
    return oldest;
}

static unsigned compare_side(struct join *join, struct join *old, unsigned side)
{
    struct history *own = &join->histories[side], *held = &old->histories[side];
    struct row_counts counts = {0};
    if (own->dropped) {
        counts = *own->dropped;
    }
    const int64_t from = join->op.predecessor_ms != 0
                             ? time_before(join->op.predecessor_ms, old->sides[side].extent_ms)
                             : count_rows(held, TIME_NEVER, 0, &counts).waiting;
    const struct oldest before = count_rows(held, from, -1, &counts);
    const struct oldest after = count_rows(own, from, 1, &counts);
    unsigned bits = 0;
    for (size_t i = 0; i < (size_t)2 * BUCKETS; i++) {
        bits |=
            counts.buckets[i].waiting < 0 && counts.buckets[i].paired > 0 ? MISMATCH_PAIRED : 0U;
    }
    if (join->op.own_time && !join->op.follows_watermark) {
        bits |= before.waiting < after.any ? MISMATCH_CLOSED : 0U;
        bits |= after.waiting < before.any ? MISMATCH_REOPENED : 0U;
    }
    return bits;
}

unsigned join_compare(struct op *op, struct op *old)
{
    struct join *a = CONTAINER_OF(old, struct join, op), *b = CONTAINER_OF(op, struct join, op);
    unsigned bits = 0;
    for (unsigned side = 0; side < 2; side++) {
        if (a->sides[side].keeps && b->sides[side].keeps &&
            a->sides[side].extent_ms != TIME_NEVER) {
            bits |= compare_side(b, a, side);
        }
    }
    return bits;
}
