/* weir-consumer-sim: programs that use libweir's public consumer API, in the world of weir-lease-sim.
 *
 * All of client/consumer and client/reader is real, except the fetcher threads; so are the controllers'
 * lease core, commands and database. The clock, the event loop, connections and brokers are simulated.
 *
 * A program's threads call weir_consumer_poll(). A slow callback returns at once, but advances its
 * thread's clock: what it sends arrives that much later, and the thread is busy until then. */
#pragma once

#include "client/consumer/consumer.h"
#include "client/reader/reader.h"
#include "tests/sim/lease/world.h"

enum {
    HOSTS = 4,
    BROKERS = 3,
    HOST_THREADS_MAX = 4,
    POSTED_MAX = 1024,
    ITEMS_MAX = 4096, /* of a shard */
    BATCH_ITEMS_MAX = 40,
    ITEM_BYTES_MAX = 1000,
    PUTS_END_MS = 100000,
};

/* A user record. Its data begin with its index. */
struct item {
    uint64_t offset, arrival_ms;
    uint32_t sub;
    bool is_wanted;    /* by the application's start */
    bool is_seen;      /* by a callback, or reported to one as skipped */
    bool is_processed; /* by one that succeeded */
};

struct stored_batch {
    struct buf bytes;
    uint64_t base, end, arrival_ms;
};

struct shard_log {
    struct stored_batch batch[ITEMS_MAX];
    struct item item[ITEMS_MAX];
    uint32_t batch_count, item_count, first_kept; /* first_kept: a batch */
    uint32_t expired;                             /* items */
    uint32_t checkpointed;                        /* items */
    bool is_sealed;
    bool has_position; /* the application has a definite place in it */
};

enum reach { REACHED, DROPPED, REFUSED };

/* A host's session with a broker. */
struct connection {
    struct host *host;
    uint32_t broker;
    enum reach reach;
    struct list calls, frames;
    uint64_t receiving_ms;
};

/* What a program knows of a lease, from `initialised` to `closed`. */
struct tenure {
    struct weir_lease *lease;
    uint32_t next; /* item; 0: any */
    uint64_t busy_until_ms, silent_since_ms;
    bool is_paused;
};

/* A process with one consumer. */
struct host {
    struct weir_client client;
    struct weir_consumer *consumer; /* once it is open */
    bool is_running, has_stopped, is_stopping, is_paused, checkpoints_itself, has_no_controller;
    uint64_t frozen_until_ms, loop_busy_until_ms, heals_ms, disturbed_ms;
    uint32_t threads, record_ms, fails_one_in, bytes_per_step;
    uint64_t thread_busy_ms[HOST_THREADS_MAX];
    uint64_t prefetch_bytes;
    struct heap timers;
    struct posted {
        struct net_mail *mail;
        uint64_t due_ms;
    } posted[POSTED_MAX];
    size_t posted_count;
    struct list watchers;
    bool has_news; /* for them */
    struct connection connection[BROKERS];
    struct tenure tenure[SHARDS_MAX];
    uint32_t fewest_leases; /* with which it has read */
};

struct sim {
    struct world *w;
    uint64_t thread_ms; /* how far the current thread's clock is ahead */
    struct host host[HOSTS];
    struct shard_log *log[SHARDS_MAX]; /* as world.shard */
    struct route_stream stream[STREAMS];
    struct route_shard row[STREAMS][SHARDS_MAX];
    struct route_broker broker[BROKERS];
    uint32_t behind_ms[BROKERS]; /* their clocks */
    uint32_t stream_count;       /* the others are deleted */
    struct list controls;        /* calls to the controllers */
    enum weir_from from;
    uint64_t from_ms, opened_ms; /* opened_ms: when the first open returned; 0: none has */
    uint32_t compresses_one_in;
};
extern struct sim sim;

static inline bool once_in(uint64_t n)
{
    return rng_once_in(&sim.w->rng, n) != 0;
}

static inline uint32_t between(uint64_t low, uint64_t high)
{
    return (uint32_t)rng_between(&sim.w->rng, low, high);
}

/* host.c */
void host_init(struct host *host);
void host_turn(struct host *host); /* of its event loop */
void hosts_notify(void);           /* of new metadata or connections */

/* program.c */
void program_start(struct host *host);
void program_stop(struct host *host);
void program_run(struct host *host); /* its threads */

/* shards.c */
void shards_update(void); /* after splits, merges and expiry in the world */
void shard_put(size_t at);
void shard_expire(size_t at, uint64_t before_ms);
void shards_release(void);

/* brokers.c */
void connection_turn(struct connection *connection);

/* controller.c */
void controls_serve(void);
void controls_answer(const struct host *host);

/* checks.c */
void check_callback(const struct host *host, const struct weir_lease *lease, enum core_job job);
void check_delivery(struct tenure *tenure, const struct weir_delivery *delivery);
void check_host(struct host *host);
/* The index of a shard that has unprocessed records; SHARDS_MAX if there is none. */
size_t check_unfinished(void);
