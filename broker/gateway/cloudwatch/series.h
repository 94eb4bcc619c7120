/* What clients measure, summed up: a bounded number of series, each with its labels. Pure. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"

enum { SERIES_LABEL_MAX = 200, SERIES_IDLE_MS = 10 * 60 * 1000, SERIES_WINDOW_MS = 60 * 1000 };

/* The labels that a datum has; absent ones are {NULL, 0}. */
struct series_labels {
    struct bytes name_space, metric, unit, operation, stream, shard, worker, dimensions;
};

/* Values that were measured since the last datum. */
struct series_sum {
    double count, sum, min, max;
};

struct all_series;

/* Keeps at most `max`; 0: none, everything is dropped. NULL when out of memory. */
struct all_series *series_new(uint32_t max);
void series_free(struct all_series *all); /* NULL is fine */

/* Adds a datum to its series. When there are `max`, the shards of an application are summed up into
 * one series; then what is new is dropped, and counted. */
void series_add(struct all_series *all, const struct series_labels *labels,
                const struct series_sum *sum, uint64_t now_ms);

/* Forgets what has been silent for SERIES_IDLE_MS. */
void series_tidy(struct all_series *all, uint64_t now_ms);

/* The page for Prometheus. NO_MEMORY. */
NODISCARD enum status series_write(const struct all_series *all, uint64_t now_ms, struct buf *out);
uint32_t series_count(const struct all_series *all);
uint64_t series_dropped(const struct all_series *all);
