#include "apps/worker/last_receives.h"

#include "base/cleanup.h"
#include "base/clock.h"
#include "client/admin/admin.h"
#include "lib/flow/totals.h"

enum {
    LAST_RECEIVES_CALL_MS = 2000,
    LAST_RECEIVES_BEGIN_MS = 10000,
    LAST_RECEIVES_TICK_MS = FLOW_ABANDONED_MS / 4
};

/* With the lock. Returns the ticket. */
static uint64_t send_last_receives(struct last_receives *all, Weir__FlowIncrement increment)
{
    static atomic_uint lanes; /* a poller may still drain while its successor runs */
    struct worker_process *process = all->process;
    if (all->lane == 0) {
        all->lane = process->nonce / 4 + ++lanes;
    }
    increment.run = FLOW_RUN_LAST_RECEIVES;
    increment.lane = all->lane;
    increment.offset = ++all->sequence;
    increment.sub_sequence = all->open;
    return worker_count(process, &increment);
}

bool last_receives_begin(struct last_receives *all, uint32_t count)
{
    (void)pthread_mutex_lock(&all->lock);
    all->open += count;
    uint64_t ticket = send_last_receives(all, increment_of(all->owner));
    (void)pthread_mutex_unlock(&all->lock);
    return worker_count_wait(all->process, ticket, LAST_RECEIVES_BEGIN_MS);
}

uint64_t last_receives_end(struct last_receives *all, uint32_t count,
                           const Weir__FlowIncrement *outcomes)
{
    if (count == 0) {
        return worker_count_as(all->process, outcomes, COUNT_URGENT);
    }
    (void)pthread_mutex_lock(&all->lock);
    CHECK(count <= all->open);
    all->open -= count;
    uint64_t ticket = send_last_receives(all, *outcomes);
    (void)pthread_mutex_unlock(&all->lock);
    return ticket;
}

/* Of all pollers of the delivery; 0 if it is unknown. */
static uint64_t read_last_receives(struct last_receives *all)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__GetFlowPosition query = WEIR__GET_FLOW_POSITION__INIT;
    query.owner = all->owner;
    query.run = FLOW_RUN_LAST_RECEIVES;
    struct admin_read read = {RPC_FLOW_POSITION, &query.base, &weir__flow_position__descriptor,
                              &arena, NULL};
    struct weir_error error;
    enum weir_status status =
        admin_read(all->process->client, &read, LAST_RECEIVES_CALL_MS, &error);
    return status == WEIR_OK ? ((const Weir__FlowPosition *)read.reply)->offset : 0;
}

void last_receives_tick(struct last_receives *all)
{
    uint64_t now_ms = clock_steady_ms();
    if (now_ms < all->tick_at_ms) {
        return;
    }
    all->tick_at_ms = now_ms + LAST_RECEIVES_TICK_MS;
    (void)pthread_mutex_lock(&all->lock);
    if (all->open > 0) {
        (void)send_last_receives(all, increment_of(all->owner));
    }
    (void)pthread_mutex_unlock(&all->lock);
    /* After an outage of the controllers, the other pollers get time to renew their numbers. */
    if (read_last_receives(all) == 0 || all->quiet_ms == 0) {
        all->quiet_ms = now_ms;
    } else if (now_ms >= all->quiet_ms + FLOW_ABANDONED_MS) {
        Weir__FlowIncrement sweep = increment_of(all->owner);
        sweep.run = FLOW_RUN_LAST_RECEIVES;
        (void)worker_count(all->process, &sweep);
    }
}
