/* A leader's side of Kafka's Fetch: reads of many partitions by ordinal, as Kafka's batches.
 * The thread of the api's loop, except where a function says otherwise. */
#pragma once

#include <stdatomic.h>

#include "broker/stream/api/api.h"

enum {
    PARTITION_ANY_EPOCH = -1,
    PARTITION_THROTTLE_MS_MAX = 10 * 1000, /* a longer debt is told in several responses */
};

struct partition_bounds {
    uint64_t first; /* no record below it is retained; some above it may have expired */
    uint64_t next;  /* at the commit */
};

/* Of the shard alone, as Kafka's offsets. False: it is in no partition of a topic, or is not led here. */
bool api_partition_bounds(struct api *api, struct shard *shard, struct partition_bounds *out);

/* One partition of a Fetch, with its open shard and Kafka's offsets and epochs. The caller sets the first four fields and zeroes the others. */
struct fetch_item {
    uint64_t shard, ordinal;
    int32_t epoch; /* that the client expects, or PARTITION_ANY_EPOCH */
    uint32_t max_bytes;

    /* OK            perhaps without records: there are none, no room, or a slow read goes on
     * NOT_LEADER    also: it cannot confirm its tip, or the broker is stopping
     * UNSUPPORTED   the stream is no topic any more
     * STALE, OUT_OF_ORDER   the client's epoch is older than the shard's, or newer
     * EXPIRED, INVALID      the ordinal is below the first retained record, or above a confirmed tip
     * any other     the records exist, but cannot be read now */
    enum status status;
    struct partition_bounds bounds;
    struct buf records;   /* the caller's to release */
    uint32_t key_id;      /* of the data key of all that are stored encrypted; 0: none is */
    uint32_t throttle_ms; /* for so long the stream's own limit is exceeded */

    /* Private. */
    enum fetch_phase {
        FETCH_READY,
        FETCH_WAITING,
        FETCH_READING,
        FETCH_CONFIRMING,
        FETCH_DONE
    } phase;
    struct api_fetch *fetch;
    struct fetch_read *read;
    union {
        struct shard_reader reader;
        struct api_tip tip;
    };
    uint64_t data_bytes, count, next_offset, last_ms; /* of `records` */
    bool may_exceed, is_tip_confirmed;
};

/* The partitions of a Fetch that one group leads. The caller sets the first fields and zeroes the
 * others, and keeps the struct until `done`. */
struct api_fetch {
    struct fetch_item *items; /* earlier ones get room first */
    uint32_t count;
    uint32_t min_bytes, max_bytes; /* the first batch may exceed any limit */
    uint32_t wait_ms;
    _Atomic uint64_t *found_bytes; /* towards min_bytes; shared by all groups of the request */
    void (*done)(struct api_fetch *fetch); /* once, perhaps before api_fetch_start() returns */

    uint64_t bytes; /* of all items' records. An item without records owns no memory */

    /* Private. */
    struct api *api;
    struct list node;
    struct net_turn turn;
    struct net_timer timer;
    uint64_t until_ms;
    uint32_t unused_reads; /* of which nothing has fitted */
    bool has_waited;
};

void api_fetch_start(struct api *api, struct api_fetch *fetch);
/* Before `done`: it waits for no further record. `done` comes later. */
void api_fetch_hurry(struct api_fetch *fetch);
/* After `done`: the client got the first `bytes` of the item's records. Counts them for limits,
 * metrics and usage. */
void api_fetch_count(struct api *api, const struct fetch_item *item, size_t bytes);

/* The size of the whole batches at the start of an item's records that fit `max_bytes`, or with
 * `takes_first` at least of one. Any thread. */
size_t fetch_item_cut(const struct fetch_item *item, size_t max_bytes, bool takes_first);
