#include "apps/delivery/database/pool.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/minmax.h"

enum { POOL_STOP_CHECK_MS = 100 };

/* Of one delivery, while it holds a connection or waits for one. */
struct pool_share {
    struct list node;
    uint64_t delivery;
    uint32_t held, waiting;
};

struct idle_connection {
    PGconn *conn;
    uint64_t since_ms; /* steady */
};

struct pool {
    struct list node;
    uint8_t identity[POOL_IDENTITY_BYTES];
    uint32_t limit, held;
    struct list shares, waiting; /* struct pool_loan, the oldest first */
    uint64_t returned_ms;        /* steady */
    uint32_t idle_count;
    struct idle_connection idle[]; /* `limit`; the newest is last, and is lent first */
};

static pthread_mutex_t pools_lock = PTHREAD_MUTEX_INITIALIZER;
static struct list pools = {&pools, &pools};

/* NULL: out of memory. */
static struct pool *find_pool(const struct pool_request *request)
{
    LIST_FOR_EACH (node, &pools) {
        struct pool *pool = CONTAINER_OF(node, struct pool, node);
        if (memcmp(pool->identity, request->identity, POOL_IDENTITY_BYTES) == 0) {
            return pool;
        }
    }
    struct pool *pool = calloc(1, sizeof(*pool) + request->limit * sizeof(pool->idle[0]));
    if (pool != NULL) {
        memcpy(pool->identity, request->identity, POOL_IDENTITY_BYTES);
        pool->limit = request->limit;
        list_init(&pool->shares);
        list_init(&pool->waiting);
        list_push(&pools, &pool->node);
    }
    return pool;
}

/* NULL: out of memory. */
static struct pool_share *find_share(struct pool *pool, uint64_t delivery)
{
    LIST_FOR_EACH (node, &pool->shares) {
        struct pool_share *share = CONTAINER_OF(node, struct pool_share, node);
        if (share->delivery == delivery) {
            return share;
        }
    }
    struct pool_share *share = calloc(1, sizeof(*share));
    if (share != NULL) {
        share->delivery = delivery;
        list_push(&pool->shares, &share->node);
    }
    return share;
}

/* Each call follows one new waiter or one returned connection, so it grants at most one loan. */
static void grant_next(struct pool *pool)
{
    uint32_t fewest = pool->limit - (pool->limit + 2) / 4;
    struct pool_loan *next = NULL;
    LIST_FOR_EACH (node, &pool->waiting) {
        struct pool_loan *loan = CONTAINER_OF(node, struct pool_loan, node);
        if (loan->share->held < fewest) {
            fewest = loan->share->held;
            next = loan;
        }
    }
    if (next != NULL && pool->held < pool->limit) {
        list_remove(&next->node);
        next->share->waiting--;
        next->share->held++;
        pool->held++;
        next->is_granted = true;
        (void)pthread_cond_signal(&next->granted);
    }
}

static void end_loan(struct pool_loan *loan)
{
    if (loan->share->held == 0 && loan->share->waiting == 0) {
        list_remove(&loan->share->node);
        free(loan->share);
    }
    (void)pthread_cond_destroy(&loan->granted);
    *loan = (struct pool_loan){0};
}

static enum status wait_for_turn(struct pool_loan *loan, const struct pool_request *request)
{
    struct pool *pool = loan->pool;
    uint64_t since_ms = clock_steady_ms();
    (void)pthread_cond_init(&loan->granted, NULL);
    loan->share->waiting++;
    list_push(&pool->waiting, &loan->node);
    grant_next(pool);
    while (!loan->is_granted) {
        bool is_stopped = atomic_load(request->stop);
        if (is_stopped ||
            clock_steady_ms() - max_u64(since_ms, pool->returned_ms) >= request->stall_ms) {
            list_remove(&loan->node);
            loan->share->waiting--;
            end_loan(loan);
            return is_stopped ? STATUS_CANCELLED : STATUS_TIMEOUT;
        }
        (void)clock_wait(&loan->granted, &pools_lock, clock_after_ms(POOL_STOP_CHECK_MS));
    }
    return STATUS_OK;
}

/* A server says nothing to an idle connection, except that it ends it. */
static bool was_closed(const PGconn *conn)
{
    struct pollfd fd = {.fd = PQsocket(conn), .events = POLLIN};
    return poll(&fd, 1, 0) != 0;
}

enum status pool_borrow(struct pool_loan *loan, const struct pool_request *request, PGconn **out)
{
    CHECK(loan->pool == NULL && request->limit > 0);
    *out = NULL;
    (void)pthread_mutex_lock(&pools_lock);
    struct pool *pool = find_pool(request);
    loan->share = pool == NULL ? NULL : find_share(pool, request->delivery);
    loan->pool = loan->share == NULL ? NULL : pool;
    enum status status = loan->pool == NULL ? STATUS_NO_MEMORY : wait_for_turn(loan, request);
    if (status == STATUS_OK && pool->idle_count > 0) {
        *out = pool->idle[--pool->idle_count].conn;
    }
    (void)pthread_mutex_unlock(&pools_lock);
    if (*out != NULL && was_closed(*out)) {
        PQfinish(*out);
        *out = NULL;
    }
    return status;
}

void pool_return(struct pool_loan *loan, PGconn *conn, bool may_reuse)
{
    struct pool *pool = loan->pool;
    CHECK(pool != NULL && loan->is_granted);
    bool is_kept = may_reuse && PQtransactionStatus(conn) == PQTRANS_IDLE;
    if (!is_kept) {
        PQfinish(conn); /* before somebody opens another */
    }
    (void)pthread_mutex_lock(&pools_lock);
    pool->returned_ms = clock_steady_ms();
    if (is_kept) {
        CHECK(pool->idle_count < pool->limit);
        pool->idle[pool->idle_count++] = (struct idle_connection){conn, pool->returned_ms};
    }
    pool->held--;
    loan->share->held--;
    end_loan(loan);
    grant_next(pool);
    (void)pthread_mutex_unlock(&pools_lock);
}

bool pool_is_wanted(const struct pool_loan *loan)
{
    if (loan->pool == NULL) {
        return false;
    }
    (void)pthread_mutex_lock(&pools_lock);
    bool is_wanted = !list_empty(&loan->pool->waiting);
    (void)pthread_mutex_unlock(&pools_lock);
    return is_wanted;
}

/* PQfinish() only writes a few bytes to an empty socket, so it may run under the lock. */
static void close_idle(uint64_t idle_ms)
{
    (void)pthread_mutex_lock(&pools_lock);
    uint64_t now_ms = clock_steady_ms();
    LIST_FOR_EACH_SAFE (node, &pools) {
        struct pool *pool = CONTAINER_OF(node, struct pool, node);
        uint32_t old = 0;
        for (; old < pool->idle_count && now_ms - pool->idle[old].since_ms >= idle_ms; old++) {
            PQfinish(pool->idle[old].conn);
        }
        pool->idle_count -= old;
        memmove(pool->idle, pool->idle + old, pool->idle_count * sizeof(pool->idle[0]));
        if (pool->idle_count == 0 && list_empty(&pool->shares)) {
            list_remove(node);
            free(pool);
        }
    }
    (void)pthread_mutex_unlock(&pools_lock);
}

void pools_sweep(void *unused)
{
    (void)unused;
    close_idle(POOL_IDLE_MS);
}

void pools_close(void)
{
    close_idle(0);
}
