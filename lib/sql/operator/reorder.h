/* Rows that wait until they are in the order of their event times. Private to
 * lib/sql/operator. */
#pragma once

#include "lib/sql/operator/internal.h"
#include "lib/sql/operator/standard.h"

struct reorder {
    struct map rows; /* by event time, further terms, and number of arrival */
    /* Rows that came in order and have no further terms. They precede those of their time in `rows`. */
    struct spool sorted;
    /* The event time and arrival time of each row that was later than all before it. The row that has
     * waited longest is one of them. */
    struct spool peaks;
    struct reader taken;
    int64_t arrivals;
    int64_t first_row,
        first_sorted; /* event times in `rows` and `sorted`; TIME_NEVER: there is none */
    int64_t latest;   /* of all rows so far */
    int64_t
        watermark; /* rows up to it are due, and new ones before it are late; the owner's to raise */
};

void reorder_init(struct reorder *reorder, struct op *op);
void reorder_persist(struct reorder *reorder, struct archive *archive);
/* `has_sides`: each value starts with the number of its side. */
void reorder_recode(struct reorder *reorder, const struct recoding *sides, bool has_sides);

/* Sets `fault` if its row is late or has no time. */
void reorder_check(const struct reorder *reorder, const struct column *times,
                   struct flow_fault *fault);
/* Starts a row, whose value the caller appends. Further terms follow its time in rows.key. */
struct encoder *reorder_begin(struct reorder *reorder, int64_t time);
void reorder_add(struct reorder *reorder, int64_t time, int64_t arrival, bool has_terms);
/* The event time of the first row; TIME_NEVER: there is none. */
static inline int64_t reorder_first(const struct reorder *reorder)
{
    return reorder->first_row < reorder->first_sorted ? reorder->first_row : reorder->first_sorted;
}
/* Moves the next row that is due to `taken`, and returns its time. It must be called until that is
 * TIME_NEVER. */
int64_t reorder_take(struct reorder *reorder);
/* When the row arrived that has waited longest; TIME_NEVER: there is none. */
int64_t reorder_oldest(struct reorder *reorder);

/* ORDER BY … WITHIN: see sort_new(). */
struct op *within_new(struct arena *arena, const struct top_options *options, int64_t within_ms);
