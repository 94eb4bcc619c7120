/* The process's connections to databases. All shards and deliveries with the same address and
 * credentials share a bounded pool, and borrow a connection for one transaction. Any thread.
 *
 * One delivery gets at most three quarters of a pool, and a free connection goes to the waiting
 * delivery that has the fewest. So with 8 connections, the 26 shards of a delivery whose table is locked
 * hold 6, and other deliveries go on with 2. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

#include <libpq-fe.h>

#include "base/list.h"
#include "base/status.h"

enum {
    POOL_IDENTITY_BYTES = 32,
    POOL_IDLE_MS = 90 * 1000, /* longer than the default interval of a delivery */
    POOL_SWEEP_MS = 10 * 1000,
};

struct pool_request {
    const uint8_t *identity; /* POOL_IDENTITY_BYTES; it covers `limit` */
    uint32_t limit;          /* of connections, above 0 */
    uint64_t delivery;
    uint32_t stall_ms; /* the wait ends when nobody has returned a connection for so long */
    const atomic_bool *stop;
};

/* The right to one connection. Zeroed at first. It must not move while it is held. */
struct pool_loan {
    struct pool *pool; /* NULL: it is not held */
    struct list node;
    struct pool_share *share;
    pthread_cond_t granted;
    bool is_granted;
};

/* Blocks until it is the caller's turn. *out is an idle connection, or NULL if the caller is to open one.
 * TIMEOUT, CANCELLED, NO_MEMORY. */
NODISCARD enum status pool_borrow(struct pool_loan *loan, const struct pool_request *request,
                                  PGconn **out);
/* Takes `conn`, which may be NULL. It is kept if `may_reuse` and it is outside a transaction. */
void pool_return(struct pool_loan *loan, PGconn *conn, bool may_reuse);
/* Whether the loan is held, and somebody waits at its pool. */
bool pool_is_wanted(const struct pool_loan *loan);

/* For worker_repeat(): closes the connections that have been idle for POOL_IDLE_MS. */
void pools_sweep(void *unused);
/* Closes all idle connections. */
void pools_close(void);
