/* What a loop has as a member of a pool. Private to the folder. */
#pragma once

#include <stdatomic.h>

#include <pthread.h>
#include <semaphore.h>

#include "proto/net/loop.h"
#include "proto/net/pool.h"

/* Mails are chained by node.next, the newest first. */
struct outbox {
    struct list *newest, *oldest;
    bool is_urgent; /* any of them: the receiver is woken */
};

struct pool_member {
    struct net_pool *pool;
    struct net_loop *loop;
    uint32_t index; /* the owner's is the pool's count */
    pthread_t thread;
    uv_async_t wake;
    _Atomic(struct list *) inbox;
    atomic_bool needs_wakeup; /* it may be asleep, and no sender has woken it yet */
    _Atomic uint64_t due_ms;  /* when its turn began, or when the next one will at the latest */
    atomic_uint connections;  /* accepted ones, and those on their way here */

    struct outbox outbox[NET_POOL_MAX + 1]; /* by the receiver's index */
    struct net_turn flush;
    uint64_t visits;
    uint64_t sent, received, wakeups;
    uint64_t sent_control; /* of `sent`: from or to the owner */
};

struct net_pool {
    struct net_loop *owner;
    uint32_t count;
    struct pool_member *members; /* count + 1; NULL if count is 1 */

    _Atomic uint64_t visits;
    net_visit_fn *visit;
    void *context;
    atomic_uint unvisited;
    sem_t visited, may_end;
};

/* As net_post(), but a sleeping loop gets it only when something else wakes it. */
void pool_post_deferred(struct net_loop *from, struct net_loop *to, struct net_mail *mail);

/* Before input is handled: runs a visit that is due. Mail needs no wake-up until the turn ends. */
void pool_catch_up(struct pool_member *member);
/* The same, and runs the mail. */
void pool_receive(struct pool_member *member);
/* At the very end of a turn. False: mail has come, so the loop must not sleep. */
bool pool_may_sleep(struct pool_member *member);

/* Mail needs no wake-up until this turn ends. */
static inline void pool_note_awake(struct net_loop *loop)
{
    if (loop->member != NULL) {
        atomic_store_explicit(&loop->member->needs_wakeup, false, memory_order_relaxed);
    }
}

static inline void pool_count_connection(struct net_loop *loop, int change)
{
    if (loop->member != NULL) {
        atomic_fetch_add_explicit(&loop->member->connections, (unsigned)change,
                                  memory_order_relaxed);
    }
}
