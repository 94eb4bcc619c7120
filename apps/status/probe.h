/* A handle and the time that a series of blocking calls on it may take. */
#pragma once

#include <weir/weir.h>

#include "base/clock.h"

struct probe {
    struct weir_client *client; /* with a thread of its own */
    uint32_t timeout_ms;        /* of each call, if until_ms is 0 */
    uint64_t until_ms;          /* clock_steady_ms(): the deadline of all calls */
};

/* The time for the next call; 0 after the deadline. */
static inline uint32_t probe_left_ms(const struct probe *probe)
{
    uint64_t now_ms = clock_steady_ms();
    if (probe->until_ms == 0) {
        return probe->timeout_ms;
    }
    return probe->until_ms > now_ms ? (uint32_t)(probe->until_ms - now_ms) : 0;
}
