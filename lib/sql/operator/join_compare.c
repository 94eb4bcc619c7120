/* Compares the rows that wait for a partner in a rebuilt outer join and in the old plan's. The plans may
 * store other keys and columns, so rows are counted by their times. */
#include "lib/sql/operator/join.h"

enum { BUCKETS = 4093 }; /* a prime, since times are often whole seconds */

/* The new join's rows less the old one's. */
struct difference {
    int32_t waiting, paired;
};

/* TIME_NEVER: there is no such row. */
struct oldest {
    int64_t any, waiting;
};

static struct oldest count_rows(struct history *history, int64_t from, int sign,
                                struct difference *buckets)
{
    struct spool *rows = &history->rows;
    struct oldest oldest = {TIME_NEVER, TIME_NEVER};
    for (int64_t at = rows->first; spool_read(rows, at); at = spool_after(rows, at)) {
        const struct stored_row row = found_row(history);
        struct difference *bucket = &buckets[(uint64_t)row.time % BUCKETS];
        oldest.any = time_earlier(oldest.any, row.time);
        if (row.state == ROW_WAITING) {
            oldest.waiting = time_earlier(oldest.waiting, row.time);
            bucket->waiting += sign;
        } else if (row.state != ROW_EMITTED_ALONE && row.time >= from) {
            bucket->paired += sign;
        }
    }
    return oldest;
}

static unsigned compare_side(struct history *own, struct history *old, bool is_row_driven)
{
    struct difference buckets[BUCKETS] = {0};
    const int64_t from = count_rows(old, 0, 0, buckets).waiting;
    const struct oldest before = count_rows(old, from, -1, buckets);
    const struct oldest after = count_rows(own, from, 1, buckets);
    unsigned bits = 0;
    for (size_t i = 0; i < BUCKETS; i++) {
        bits |= buckets[i].waiting < 0 && buckets[i].paired > 0 ? MISMATCH_PAIRED : 0U;
    }
    if (is_row_driven) {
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
            bits |= compare_side(&b->histories[side], &a->histories[side],
                                 op->own_time && !op->follows_watermark);
        }
    }
    return bits;
}
