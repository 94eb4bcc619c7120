/* Runs the ledgers that this broker leads: the shell around broker/queue/core
 * (docs/internals/queues.md).
 *
 * It loads a ledger when a leadership begins and discards it when that ends. In between it gives
 * the core its log, the rows of queues, other parts and streams. Followers do nothing here.
 *
 * The loop's thread only. */
#pragma once

#include "broker/queue/catalog/catalog.h"
#include "broker/stream/api/api.h"
#include "broker/stream/route/route.h"

struct front;
struct history;

/* What a leader knows of a ledger's replicas, itself included. */
struct ledger_replicas {
    bool clock_confirmed; /* two of them agree about the time */
    bool disk_low;        /* one is short of space */
    bool disk_full;       /* a commit needs one that is below its reserve */
};

/* Every pointer is borrowed. */
struct ledgers_options {
    struct net_loop *loop;
    struct shards *shards;
    const struct route *route;
    struct catalog *catalog;
    struct router *router;
    struct front *front;     /* counts the queues that have several parts */
    struct history *history; /* NULL: no gauges are sampled */
    struct vault *vault;
    uint32_t broker;
    uint64_t seed;         /* random */
    uint64_t memory_bytes; /* of all ledgers; beyond it the largest parts are throttled */
    uint64_t cache_bytes;
    uint64_t segment_bytes;          /* snapshots and carrying are paced in proportion to it */
    uint64_t carry_bytes_per_second; /* of one ledger; 0: no limit */
    uint32_t third_copy_ms;

    void *context;
    uint64_t (*cluster_ms)(void *context);
    void (*confirm)(void *context, struct api_tip *tip); /* as in struct api_options */
    /* api_read_archived(). */
    void (*read_archived)(void *context, const struct shard *shard, struct log_read *read,
                          struct error *why);
    struct ledger_replicas (*replicas)(void *context, const struct shard *shard);
    struct session *(*controller)(void *context); /* the active one; NULL: there is none */
    void (*schedule)(void *context);              /* call ledgers_turn() in this turn of the loop */
};

struct ledgers;

/* NULL when out of memory. */
struct ledgers *ledgers_new(const struct ledgers_options *options);
/* Fails all calls, and later ones, with CLOSING. Before shards_close(). NULL is fine. */
void ledgers_close(struct ledgers *set);
/* After the store and the loop's sessions are closed. NULL is fine. */
void ledgers_free(struct ledgers *set);

/* Serves the methods LEDGER_*, of other brokers or of this one. The reply comes once, perhaps before
 * this returns. False: it is another method, and the call is untouched. */
bool ledgers_called(struct ledgers *set, struct session_call *call);

/* Before shards_turn(), which writes what this has appended. */
void ledgers_turn(struct ledgers *set);
/* The journal may have room again: appends what has waited for it. */
void ledgers_resume(struct ledgers *set);
/* Empties the cache of records, some of which may have been erased. Not from within a hook. */
void ledgers_forget_records(struct ledgers *set);
void ledgers_on_route_changed(struct ledgers *set);

void ledgers_write_metrics(struct ledgers *set, struct metrics *m);
