/* Rows that wait until they are in the order of their event times. Private to
 * apps/analytics/operator. */
#pragma once

#include "apps/analytics/operator/internal.h"
#include "apps/analytics/operator/standard.h"

struct reorder {
    struct map rows; /* by event time, further terms, and number of arrival */
    /* The arrival time of each row that was later than all before it, by event time. The row that has
     * waited longest is one of them. */
    struct map peaks;
    int64_t arrivals;
    int64_t first;  /* event time of the first row; TIME_NEVER: there is none */
    int64_t latest; /* of all rows so far */
    int64_t
        watermark; /* rows up to it are due, and new ones before it are late; the owner's to raise */
};

void reorder_init(struct reorder *reorder, struct op *op);
void reorder_persist(struct reorder *reorder, struct archive *archive);

/* Sets `fault` if its row is late or has no time. */
void reorder_check(const struct reorder *reorder, const struct column *times,
                   struct flow_fault *fault);
/* Adds the key and value of `rows`; the key starts with `time`. */
void reorder_add(struct reorder *reorder, int64_t time, int64_t arrival);
/* Removes the next row that is due, which stays in rows.found, and returns its time. TIME_NEVER: none. */
int64_t reorder_take(struct reorder *reorder);
/* When the row arrived that has waited longest; TIME_NEVER: there is none. */
int64_t reorder_oldest(struct reorder *reorder);

/* ORDER BY … WITHIN: see sort_new(). */
struct op *within_new(struct arena *arena, const struct top_options *options, int64_t within_ms);
