/* A histogram of latencies whose percentiles are within 1 % of the true value. */
#pragma once

#include <stdint.h>

enum { LATENCY_STEPS = 64, LATENCY_BUCKETS = 32 * LATENCY_STEPS };

/* A zeroed struct is empty. */
struct latency {
    uint64_t count;
    uint64_t bucket[LATENCY_BUCKETS];
};

void latency_add(struct latency *latency, uint64_t us, uint64_t count);
/* `share` is 0.99 for p99. 0 if the histogram is empty. */
double latency_percentile_ms(const struct latency *latency, double share);
