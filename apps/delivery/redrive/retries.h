/* `weirctl rejected retry`: any worker claims the order, and delivers the kept records on a thread.
 *
 *     retries.c   claims, renews and ends them, on the thread that follows the definitions
 *     kept.c      the work of one
 *     overlap.h   records that are also in error objects */
#pragma once

#include "apps/delivery/transfer/keep.h"

struct retrying {
    struct list node; /* worker.retries */
    struct worker *worker;
    pthread_t thread;
    struct arena arena;
    Weir__RejectedStore *store; /* in the arena: as it was claimed */
    struct rejected_claim claim;
    uint64_t claimed_ms; /* steady; retries.c's */
    atomic_bool stop, has_ended;
};

/* On its thread. If it returns without having ended the order, the next claim goes on with it. */
void retrying_work(struct retrying *r);
