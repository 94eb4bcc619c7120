/* The inside of a weir_client: its loop, its thread, its cluster; and what producers, readers and
 * admin calls share.
 *
 * Everything that touches the cluster runs on the loop's thread. Other threads send it mail. */
#pragma once

#include <pthread.h>

#include <weir/client.h>

#include "client/cluster/cluster.h"
#include "client/cluster/log.h"
#include "proto/net/net.h"

enum { HANDLE_TIMEOUT_MS = 30000, REQUEST_ID_BYTES = 16, QUEUE_FRONTS = 256 };

struct weir_client {
    struct net_loop *loop;
    struct net_tls *tls;
    struct net_mailbox *mailbox;
    struct cluster *cluster;
    bool own_thread;
    pthread_t thread;
    uint32_t forks;                         /* host_forks() when it was opened */
    uint64_t next_producer, producers_left; /* of the block that the controllers gave us */
    uint32_t queue_fronts[QUEUE_FRONTS];    /* the broker to call, by the hash of a queue's name */
    struct list idle_lines;                 /* connections kept by admin/process.c */
    struct fetchers *fetchers;              /* reader/fetch.h; or NULL */
    uint64_t backlog_bytes;                 /* that readers got while they were behind */
    bool closing; /* its last callbacks are running, and the mailbox takes no more mail */
};

/* Monotonic milliseconds for any thread. Not comparable with net_now_ms(). */

/* Starts `timer` at a time on clock_steady_ms()'s clock; UINT64_MAX stops it. Out of memory it stays
 * stopped. */
void handle_timer(struct weir_client *client, struct net_timer *timer, uint64_t at_ms,
                  void (*fire)(struct net_timer *timer));

/* admin/process.c: ends the connections of client->idle_lines. */
void process_lines_close(struct weir_client *client);
/* reader/fetch.c: ends the threads. Their last replies are in the handle's mailbox afterwards. */
void fetchers_close(struct weir_client *client);

/* host.c: before each handle opens. IO: too many open files. */
NODISCARD enum weir_status host_prepare(struct weir_error *error);
/* Differs between a process and each of its descendants. */
uint32_t host_forks(void);
/* Whether the handle's thread is gone: in a forked child, or in an exit handler after OpenSSL's. A
 * public function must then return before it takes a lock or sends mail. */
bool handle_is_inherited(const struct weir_client *client);

/* Whether this thread may wait for the loop. INVALID with a sentence when not. */
NODISCARD enum weir_status handle_check_blocking(const struct weir_client *client,
                                                 struct weir_error *error);
/* Whether the handle's callbacks come on this thread. Never on a caller's loop. The handle may have
 * been closed. */
bool handle_is_own_thread(const struct weir_client *client);

static inline uint32_t handle_timeout(uint32_t timeout_ms)
{
    return timeout_ms == 0 ? HANDLE_TIMEOUT_MS : timeout_ms;
}

/* Fills *error (may be NULL), returns the status. */
enum weir_status handle_error(struct weir_error *error, enum status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static inline enum weir_status public_status(enum status status)
{
    return (enum weir_status)status;
}

/* A thread that waits for the loop. */
struct waiter {
    pthread_mutex_t lock;
    pthread_cond_t over;
    bool done;
    struct weir_error error;
    void *result;
};
void waiter_init(struct waiter *waiter);
/* `error` NULL: success. Any thread; the waiter may be gone when it returns. */
void waiter_wake(struct waiter *waiter, void *result, const struct weir_error *error);
/* Returns what it was woken with; releases it. `out` and `error` may be NULL. */
NODISCARD enum weir_status waiter_wait(struct waiter *waiter, void **out, struct weir_error *error);
/* The same for what was begun with status `begun`, and `why` when that is not OK. */
NODISCARD enum weir_status waiter_wait_begun(struct waiter *waiter, enum status begun,
                                             const struct error *why, void **out,
                                             struct weir_error *error);
/* waiter_wake() as a weir_done_fn. */
void waiter_done(const struct weir_error *error, void *context);

/* ---- finding a stream ---- */

/* Waits until a stream is known, ACTIVE and whole. Loop thread only; embedded in what waits. */
struct stream_find {
    struct cluster *cluster;
    char name[STREAM_NAME_MAX + 1];
    uint64_t deadline_ms; /* on net_now_ms() */
    void (*done)(struct stream_find *find, uint32_t stream, const struct error *error);
    struct cluster_watcher watcher;
    struct net_timer timer;
    struct cluster_call call;
    Weir__GetMetadata body;
    bool asking, over, waited;
    uint32_t stream;
    struct error error;
};

/* `done` comes once, from the loop (at once only when the client is closing); error->status is OK
 * and `stream` the id, or: NOT_FOUND, TIMEOUT (it is there but not ACTIVE), UNAVAILABLE, CLOSING,
 * NO_MEMORY. */
void stream_find(struct weir_client *client, struct stream_find *find, const char *name,
                 uint32_t timeout_ms,
                 void (*done)(struct stream_find *find, uint32_t stream,
                              const struct error *error));

/* INVALID: empty, too long, or other characters than letters, digits, '_', '.', '-'. */
NODISCARD enum status check_stream_name(const char *name, struct error *error);
