/* Puts of Kafka's record batches, which one connection sends without waiting for results.
 *
 * A writer appends its batches in the order in which it got them. While the first must wait (for the
 * journal, a key, a limit or a team's quota), so do the others. Nothing is appended twice or in part.
 *
 * All but api_writer_new() and api_writer_abandon() belongs to the loop of the api. */
#pragma once

#include "broker/stream/api/api.h"
#include "proto/route/kafka_chain.h"

enum {
    /* Of a stream's limit: a batch that leaves more debt is throttled for so long, and later ones
     * wait. It is well below the time after which clients send a request again. */
    API_THROTTLE_MS_MAX = 10000,
};

struct api_writer;

/* Shared by a writer's batches for one shard. When one of them has failed and may be sent again, the
 * later ones get NOT_LEADER, because they would overtake it. Zeroed at first. */
struct api_order {
    bool has_failed;
};

/* The caller sets the first fields and zeroes the rest. It and what it points to must live until
 * `done`. */
struct api_batch {
    uint64_t shard;
    struct kafka_link link;     /* of that shard, the partition's last. A split changes both */
    uint64_t first_producer_id; /* the topic's */
    struct batch_header header; /* the producer's fields */
    struct bytes payload;       /* verified */
    uint64_t data_bytes;        /* what counts for limits, quotas and usage */
    uint64_t payload_units;     /* for usage */
    uint64_t created_ms;        /* the greatest create time */
    bool has_created_ms;        /* false: its records have the append time */
    uint64_t deadline_ms;       /* on net_now_ms(): it is not appended after a wait beyond this */
    bool encrypt;               /* as in a PUT */
    bool is_unanswered;         /* its client does not wait for the result, and may have left */
    struct api_order *order;
    /* Comes once, perhaps before api_write() returns. It must not call the writer, or free it. */
    void (*done)(struct api_batch *batch);

    /* The result. OK; UNCERTAIN; or it was not stored: as of shard_put(), but TIMEOUT instead of BUSY,
     * and THROTTLED if its team may store no more. Its ordinals are Kafka's offsets. */
    struct error error;
    uint64_t ordinal, append_ms; /* if OK: of its first record, or the original's */
    uint64_t first_ordinal;      /* of the partition, if OK or UNKNOWN_PRODUCER */
    uint32_t throttle_ms;        /* the client should send nothing for so long */

    /* Private. */
    struct list node;
    struct api *api;
    uint64_t came_us, came_ms;
    bool is_over_quota;
    struct link_search *search; /* of the partition's closed links, for its producer */
    struct shard_put put;
};

/* Of a batch that is done. One that breaks its producer's sequence is not sent again as it is. */
static inline bool api_fails_later_batches(const struct api_batch *batch)
{
    enum status status = batch->error.status;
    return status != STATUS_OK && status != STATUS_OUT_OF_ORDER &&
           status != STATUS_PRODUCER_FENCED && status != STATUS_UNKNOWN_PRODUCER;
}

/* NULL when out of memory. It is freed with free() when all its batches are done. */
struct api_writer *api_writer_new(struct api *api);
void api_write(struct api_writer *writer, struct api_batch *batch);
/* The connection has closed. Its client may send again what still waits, which is therefore CANCELLED,
 * unless `is_unanswered`. Any thread. */
void api_writer_abandon(struct api_writer *writer);
