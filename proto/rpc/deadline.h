/* When to give up waiting for a reply. The clock stops while the connection is in the middle of
 * receiving a frame, because that frame is the reply, or delays it. Pure.
 *
 * `receiving_ms` is the connection's total of such time, up to the last bytes that arrived. So a peer
 * that falls silent within a frame is timed out like any other. */
#pragma once

#include "base/minmax.h"
#include "base/mutant.h"

enum { CONSUMER_MUTANT_FIXED_TIMEOUTS = 30 };

struct rpc_deadline {
    uint64_t at_ms;
    uint64_t receiving_ms; /* so much of it is accounted for */
    uint32_t timeout_ms;
};

static inline struct rpc_deadline rpc_deadline_after(uint64_t now_ms, uint32_t timeout_ms,
                                                     uint64_t receiving_ms)
{
    return (struct rpc_deadline){now_ms + timeout_ms, receiving_ms, timeout_ms};
}

/* To be called when at_ms has come. */
static inline void rpc_deadline_extend(struct rpc_deadline *deadline, uint64_t receiving_ms)
{
    if (!MUTANT_IS(CONSUMER_MUTANT_FIXED_TIMEOUTS)) {
        deadline->at_ms += min_u64(receiving_ms - deadline->receiving_ms, deadline->timeout_ms);
    }
    deadline->receiving_ms = receiving_ms;
}
