/* A poller's messages that are in their last receive. If the worker crashes, the queue makes them dead
 * letters. So the controllers store their number, and any poller of the delivery has a number that is
 * no longer renewed counted as rejected (lib/flow/totals.h). Any thread, unless noted. */
#pragma once

#include <pthread.h>

#include "apps/worker/counts.h"

/* The owner initializes the first three members, and zeroes the rest. */
struct last_receives {
    struct worker_process *process;
    uint64_t owner;       /* the id of the delivery */
    pthread_mutex_t lock; /* of the next three */
    uint64_t lane, sequence;
    uint32_t open;
    uint64_t tick_at_ms, quiet_ms; /* steady; when none were open anywhere, or that was unknown */
};

/* Before their invocation. Blocks until the number is stored, for at most 10 s, and returns whether it
 * is. last_receives_end() follows in either case. */
bool last_receives_begin(struct last_receives *all, uint32_t count);
/* Stores the end of `count` of them atomically with `outcomes`, which may include other messages.
 * Returns the ticket. Does not block. */
uint64_t last_receives_end(struct last_receives *all, uint32_t count,
                           const Weir__FlowIncrement *outcomes);
/* One thread, every few seconds. Blocks for at most 2 s. */
void last_receives_tick(struct last_receives *all);
