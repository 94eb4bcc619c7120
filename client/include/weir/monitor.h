/* Traffic, sizes, lag, their history, and hot keys.
 *
 * Results have only the streams and applications on which the caller has a permission; naming
 * another stream gives NOT_FOUND. A result belongs to its receiver, with all that it points to, until
 * its _free(), which accepts NULL. Times are Unix
 * milliseconds. `timeout_ms` 0: 30 s. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <weir/client.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Bytes are those of data and partition keys. */
struct weir_counters {
    uint64_t in_bytes, in_records, out_bytes, out_records;
    uint64_t throttled_records, throttled_reads;
    uint64_t iterator_age_ms; /* a maximum, not a sum */
};

/* ---- traffic ---- */

struct weir_traffic_row {
    uint32_t id; /* a stream's id, or a shard's number */
    struct weir_counters counters;
};

/* What one broker has served since it started. Rates are differences between two answers with the
 * same `boot`. The counters of a shard start again when its replica moves away and back. */
struct weir_broker_traffic {
    uint32_t broker;
    bool answered; /* else the rest is zero */
    uint64_t boot;
    uint64_t steady_ms; /* when they were read, on the broker's monotonic clock */
    size_t count;
    const struct weir_traffic_row *rows; /* by rising id; those without traffic are left out */
};

struct weir_traffic {
    size_t count;
    const struct weir_broker_traffic *brokers; /* all of the cluster, by id */
    /* Per shard and second, for the Kinesis API: the stream's, or else the defaults. 0: none. */
    uint64_t write_bytes_limit, write_records_limit, read_bytes_limit;
};
void weir_traffic_free(struct weir_traffic *traffic);

/* A row for each shard of `stream`, or with NULL for each stream. Asks all brokers and no controller.
 * A broker that refuses connections is not waited for, one that hangs until the timeout. */
WEIR_NODISCARD enum weir_status weir_traffic_get(struct weir_client *client, const char *stream,
                                                 uint32_t timeout_ms, struct weir_traffic **out,
                                                 struct weir_error *error);

/* ---- sizes and lag ---- */

struct weir_stream_size {
    uint32_t stream; /* its id */
    bool known;      /* every shard's leader has reported */
    uint64_t bytes;  /* of one replica */
    uint64_t records;
    uint64_t written_ms; /* of the newest record; 0: there is none */
};

/* Of one application in one stream. */
struct weir_lag {
    const char *application;
    bool is_kcl;
    uint32_t stream; /* its id */
    bool known;
    uint64_t records; /* that are not checkpointed */
    uint64_t ms;      /* the oldest of them has waited at least so long */
};

struct weir_sizes {
    size_t stream_count, lag_count;
    const struct weir_stream_size *streams; /* by id */
    const struct weir_lag *lags;            /* the rows of an application are adjacent */
};
void weir_sizes_free(struct weir_sizes *sizes);
/* Whether `records` of streams[index] or lags[index] may be too high, for example because some are
 * only in the archive. `sizes` must be the pointer that the library gave. */
bool weir_sizes_stream_is_upper_bound(const struct weir_sizes *sizes, size_t index);
bool weir_sizes_lag_is_upper_bound(const struct weir_sizes *sizes, size_t index);

/* From the active controller, to which leaders report every few seconds. */
WEIR_NODISCARD enum weir_status weir_sizes_get(struct weir_client *client, uint32_t timeout_ms,
                                               struct weir_sizes **out, struct weir_error *error);

/* Of an enhanced fan-out consumer. */
struct weir_fan_out_lag {
    uint32_t stream;     /* its id */
    uint64_t created_ms; /* identifies the consumer within its stream */
    bool reading;        /* it was sent events; a subscription has one at least every 5 s */
    uint64_t ms;         /* the greatest MillisBehindLatest of those */
};

struct weir_fan_out_lags {
    bool complete; /* every broker has answered */
    size_t count;
    const struct weir_fan_out_lag *lags; /* the rows of a stream are adjacent */
};
void weir_fan_out_lags_free(struct weir_fan_out_lags *lags);

/* Of all consumers, over the clock minutes that the last 15 s touch. Asks all brokers. */
WEIR_NODISCARD enum weir_status weir_fan_out_lags_get(struct weir_client *client,
                                                      uint32_t timeout_ms,
                                                      struct weir_fan_out_lags **out,
                                                      struct weir_error *error);

struct weir_move;

/* For each of `count` moves (weir/moves.h), the share of the shard's records that the new replica
 * has: 0 to 1, or NAN if it or the leader does not answer. Asks all brokers. */
WEIR_NODISCARD enum weir_status weir_moves_progress(struct weir_client *client,
                                                    const struct weir_move *moves, size_t count,
                                                    uint32_t timeout_ms, double *out_shares,
                                                    struct weir_error *error);

/* ---- history ---- */

/* Minutes are kept for three hours, and quarters of an hour for a day. */
struct weir_history_query {
    const char *stream;      /* its traffic; NULL: the cluster's, for weir:DescribeCluster */
    const char *application; /* not NULL: its lag, in place of any traffic */
    bool is_kcl;
    uint64_t from_ms;      /* rounded down to a step; at most a day ago */
    uint32_t step_minutes; /* 0: 1. Beyond three hours it is rounded up to a multiple of 15 */
};

struct weir_history_point {
    uint64_t time_ms; /* the beginning of the step */
    bool known;       /* some process has recorded some of this step; else it is a gap */
    bool complete;    /* every broker has recorded all of it so far; a lag is no upper bound */
    struct weir_counters counters; /* within the step */
    uint64_t lag_records, lag_ms;  /* the greatest of the samples, three a minute */
};

struct weir_history {
    uint32_t step_minutes;
    size_t count;
    const struct weir_history_point *points; /* every step; the last one is not over yet */
    size_t missing_count;
    const uint32_t *missing; /* ids of the brokers that did not answer */
};
void weir_history_free(struct weir_history *history);

/* Brokers keep the traffic and the active controller the lag, in memory: a restart leaves a gap. */
WEIR_NODISCARD enum weir_status weir_history_get(struct weir_client *client,
                                                 const struct weir_history_query *query,
                                                 uint32_t timeout_ms, struct weir_history **out,
                                                 struct weir_error *error);

struct weir_message_query {
    const char *name;
    bool is_topic;    /* else a queue */
    uint64_t from_ms; /* these two as in struct weir_history_query */
    uint32_t step_minutes;
};

/* A queue has the greatest "visible", "in_flight", "delayed" and "oldest_ms" of each step, and "sent",
 * "received" and "deleted" per second. A topic has "published", "delivered", "failed", "filtered" and
 * "dead_letters" per second. */
struct weir_message_series {
    const char *name;
    const double *values; /* for each step; NAN: a gap */
};

struct weir_message_history {
    uint64_t from_ms;
    /* Before it, some broker's share is missing or a backlog is inexact. UINT64_MAX: throughout. */
    uint64_t complete_since_ms;
    uint32_t step_minutes;
    size_t steps, count;
    const struct weir_message_series *series;
};
void weir_message_history_free(struct weir_message_history *history);

/* As weir_history_get(), with the permission to read the attributes of the queue or topic. NOT_FOUND. */
WEIR_NODISCARD enum weir_status weir_message_history_get(struct weir_client *client,
                                                         const struct weir_message_query *query,
                                                         uint32_t timeout_ms,
                                                         struct weir_message_history **out,
                                                         struct weir_error *error);

enum { WEIR_OFFSETS_MAX = 256 };

/* For each of `count` times, the offset of the shard's first record that arrived then or later, or
 * else its end. Asks the shard's leader once: UNAVAILABLE, NOT_LEADER. No record is read; it needs
 * kinesis:GetShardIterator. */
WEIR_NODISCARD enum weir_status weir_offsets_get(struct weir_client *client, const char *stream,
                                                 uint32_t shard, const uint64_t *times_ms,
                                                 size_t count, uint32_t timeout_ms,
                                                 uint64_t *out_offsets, struct weir_error *error);

/* ---- hot keys ---- */

enum { WEIR_HOT_KEYS_MAX = 32, WEIR_HOT_BUCKETS = 64 };

struct weir_hot_key {
    const uint8_t *key; /* the partition key; not zero-terminated */
    size_t key_size;
    uint64_t bytes, records; /* at least so many of those below had this key */
};

struct weir_hot_keys {
    uint64_t sampled_ms;     /* the span that all figures cover: at most the last minute */
    uint64_t bytes, records; /* put in that span; large batches are sampled */
    size_t count;
    struct weir_hot_key keys[WEIR_HOT_KEYS_MAX]; /* the most bytes first */
    uint64_t buckets[WEIR_HOT_BUCKETS]; /* bytes, by equal parts of the shard's hash range */
    char split[WEIR_HASH_KEY_BYTES];    /* the hash key that halves the load best; "": none helps */
};
void weir_hot_keys_free(struct weir_hot_keys *hot_keys);

/* The leader samples a shard from the first call until a minute after the last, so the first answer
 * is empty. Keys are data: it needs kinesis:GetRecords. LIMIT: the leader samples too many shards. */
WEIR_NODISCARD enum weir_status weir_hot_keys_get(struct weir_client *client, const char *stream,
                                                  uint32_t shard, uint32_t timeout_ms,
                                                  struct weir_hot_keys **out,
                                                  struct weir_error *error);

#ifdef __cplusplus
}
#endif
