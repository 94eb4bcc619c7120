/* Each power of two has LATENCY_STEPS buckets of equal width. */
#include "tests/bench/load/latency.h"

#include "base/minmax.h"

void latency_add(struct latency *latency, uint64_t us, uint64_t count)
{
    uint64_t shift = 0;
    while (us >> shift >= 2 * LATENCY_STEPS) {
        shift++;
    }
    latency->bucket[min_u64(shift * LATENCY_STEPS + (us >> shift), LATENCY_BUCKETS - 1)] += count;
    latency->count += count;
}

double latency_percentile_ms(const struct latency *latency, double share)
{
    uint64_t seen = 0;
    for (uint32_t i = 0; i < LATENCY_BUCKETS; i++) {
        seen += latency->bucket[i];
        if ((double)seen > share * (double)latency->count) {
            uint32_t shift = i < LATENCY_STEPS ? 0 : i / LATENCY_STEPS - 1;
            return (i - shift * LATENCY_STEPS + 0.5) * (double)(1U << shift) / 1000;
        }
    }
    return 0;
}
