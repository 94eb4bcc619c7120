/* The operations of the data path: PUT, READ, RESOLVE and SHARD_STATUS (proto/rpc/methods.def).
 *
 * A call is answered exactly once: at once, when its put is committed, or when a record arrives for
 * a reader that waits. Everything that waits is bounded: by the calls of a session, by the limits
 * of a shard, by API_READS_MAX for reads from segments, and by WORKERS_READS_MAX for those from
 * the archive.
 *
 * One home thread, that of the loop. */
#pragma once

#include "base/metrics.h"
#include "broker/storage/crypt/vault.h"
#include "broker/stream/shard/shard.h"
#include "proto/net/net.h"
#include "proto/route/route.h"

enum {
    API_TIP_MS = 1000,            /* "at the tip" is said for so long after it was made sure of */
    API_READS_MAX = 64,           /* segment reads at a time; further ones queue */
    API_READ_BYTES = 1024 * 1024, /* of a READ that names no size */
    /* Of one reply, unless one batch alone is larger. It fills a response of GetRecords. */
    API_READ_BYTES_MAX = 10 * 1024 * 1024,
    API_QUEUED_BYTES_MAX = 64 * 1024 * 1024, /* of puts that wait for the journal; then BUSY */
    API_WAIT_MS_MAX = 60 * 1000,             /* a longer wait is cut to this */
    API_STATUS_SHARDS_MAX = 16384,           /* in one SHARD_STATUS */
};

/* Of each shard, a second; 0: no limit. They hold for calls that ask for it
 * (proto/schema/data.proto, `limited`): those of Kinesis clients. */
struct api_limits {
    uint64_t write_bytes, write_records, read_bytes, read_calls;
    uint64_t iterator_calls;     /* GetShardIterator; counted by the broker that is asked */
    uint64_t subscription_bytes; /* of each consumer */
};

/* A question whether a shard is led here still. */
struct api_tip {
    struct list node; /* of whom it was given to */
    uint64_t shard;
    void (*done)(struct api_tip *tip, bool leads);
};

struct meter;
struct history;
struct quotas;
struct router;

struct api_options {
    struct net_loop *loop;
    struct shards *shards;
    const struct route *route;
    struct router *router; /* for the closed shards of Kafka's partitions */
    uint32_t broker;
    /* Asks the other voters of a shard that is led here whether that is still so; tip->done comes
     * later (docs/internals/replication.md, "Tips"). */
    void (*confirm)(void *context, struct api_tip *tip);
    /* Whether the caller of a subscription may still read the shard. */
    bool (*may_read)(void *context, const struct session_call *call, uint64_t shard);
    /* Decides the keys of the batches that a read has found. Allows local calls: their makers decide. */
    enum status (*authorize_batches)(void *context, const struct session_call *call, uint64_t shard,
                                     const struct bytes *pieces, uint32_t piece_count,
                                     struct error *error);
    void *context;
    struct api_limits limits;
    uint32_t third_copy_ms;  /* puts wait so long at most for their last copy */
    struct meter *meter;     /* of usage; NULL: none is counted */
    struct vault *vault;     /* NULL: encrypted batches are given out as they are */
    struct history *history; /* of metrics; NULL: none is kept */
    struct quotas *quotas;   /* of teams; NULL: none hold */
};

struct api;

/* Everything in the options is borrowed. NULL when out of memory. */
struct api *api_new(const struct api_options *options);

/* New calls are answered CLOSING. What waits is answered by shards_close() and store_close(). */
void api_close(struct api *api);

/* After the store and the loop's sessions are closed. NULL is fine. */
void api_free(struct api *api);

/* The journal may have room again for puts that wait. */
void api_resume_puts(struct api *api);
/* Replication gets room before them, but not all of it. This resumes only their share of the bytes
 * that were noted. False: one of those still lacks room, and replication must leave it some. */
bool api_resume_overtaken_puts(struct api *api);
void api_note_overtaking(struct api *api, uint64_t bytes);

/* Rights have changed: ends the subscriptions of whoever may not read any more. */
void api_rights_changed(struct api *api);

/* What holds for the shard's stream: its own limits, else the options'. */
struct api_limits api_limits_of(const struct api *api, uint64_t shard);

/* ---- what is counted ---- */

/* That of the options. */
struct history *api_history(const struct api *api);
struct meter *api_meter(const struct api *api);

struct api_stats {
    struct histogram committed; /* puts, from their coming to their commit */
    uint64_t put_bytes;         /* of all batches that came, stored or not */
    uint64_t put_saved_bytes;   /* of those, by brokers' compression */
    uint64_t puts_delayed;      /* that had to wait for room in the journal */
    uint64_t referred_reads;    /* served from a follower's replica, for its leader */
    uint32_t reading;           /* reads from segments under way */
    uint32_t reads_queued, subscriptions;
    uint32_t archive_workers;                 /* attached */
    uint64_t archive_reads, archive_failures; /* seeks included */
};
void api_stats(const struct api *api, struct api_stats *out);

/* Counts since this broker started: sums over brokers are a shard's. */
struct api_shard_metrics {
    uint64_t shard;
    uint32_t enabled; /* bits of StreamAttributes.monitoring (proto/schema/metadata.proto) */
    struct shard_counters counters;
};

/* Tells of each shard here whose stream has metrics enabled; ascending by nothing. */
void api_metrics_each(const struct api *api,
                      void (*visit)(const struct api_shard_metrics *metrics, void *context),
                      void *context);

/* How much of its capacity a shard in on-demand mode uses that this broker leads, since it was
 * asked last. Capacity is the stream's limits; where there are none, AWS's. */
struct api_load {
    uint64_t shard;
    uint32_t permille;
    bool can_split;
    bool is_idle;          /* it is not reported again until it is touched */
    struct hash_key split; /* where the load halves */
};

/* Up to `capacity` of them, beginning behind shard *cursor (0: at the first), which moves on; 0
 * there again when all have been told. Returns how many. */
uint32_t api_loads(struct api *api, uint64_t *cursor, struct api_load *out, uint32_t capacity);
/* Frees what is kept of shards that have not been reported since a minute before `since_ms`. */
void api_tidy_loads(struct api *api, uint64_t since_ms);

/* A read below the log start for the broker itself, from a worker (docs/internals/archive.md, A53). It
 * uses `offset`, `max_bytes` and `done` of `read`, and appends the checked batches as they are stored.
 * `done` runs once, perhaps before this returns, and with the reason in *why unless the status is OK:
 *
 * EXPIRED      the archive begins later
 * UNAVAILABLE  no worker or no store can serve it now;  NO_MEMORY */
void api_read_archived(struct api *api, const struct shard *shard, struct log_read *read,
                       struct error *why);

/* False: the method is not one of the data path; the call is untouched. */
bool api_called(struct api *api, struct session_call *call);
