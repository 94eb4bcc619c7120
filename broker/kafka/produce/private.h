/* Produce and InitProducerId. Private.
 *
 *     produce.c     the part, and a Produce request's partitions
 *     check.c       which batches a topic takes, and Kafka's errors
 *     pipeline.c    the way of a connection's batches to their leaders' loops, and back
 *     refused.c     producers whose first batch a topic has refused
 *     ids.c         InitProducerId */
#pragma once

#include "broker/kafka/part.h"
#include "broker/stream/api/ordered.h"
#include "lib/kafka_batch/kafka_batch.h"

/* A loop's state. */
struct producers {
    struct kafka_coder coder;
    uint64_t next_id, end_id; /* what is left of a block of producer IDs */
    uint64_t block_ms;        /* when it came */
};

static inline struct producers *producers_of(const struct kafka *k)
{
    return k->state[KAFKA_PART_PRODUCE];
}

/* ---- check.c: pure ---- */

struct produce_rules {
    const Weir__KafkaTopic *topic;
    int16_t version; /* of the request */
    uint64_t wall_ms;
};

/* Verifies the batch, and turns it into the payload of *out where it is. *decompressed grows by the
 * bytes that this may have decompressed. *error has the reason for a refusal. */
enum kafka_error produce_check(struct kafka_coder *coder, const struct produce_rules *rules,
                               struct bytes batch, uint64_t *decompressed, struct api_batch *out,
                               struct error *error);
/* For the result of an api_batch. */
enum kafka_error produce_error_of(enum status status, int16_t version);

/* ---- refused.c: pure ---- */

enum { REFUSED_FIRSTS_MAX = 64 };

/* A connection's newest ones. A zeroed struct is empty. */
struct refused_firsts {
    struct refused_first {
        uint64_t first_shard, producer_id;
        uint32_t next_sequence;
        uint16_t epoch;
        uint8_t deferrals; /* that are left */
        bool may_go_on;
    } of[REFUSED_FIRSTS_MAX];
    uint32_t count; /* ever */
};

/* `first_shard` names the partition. The batch is as it came, and `code` is what produce_check() said. */
void refused_note(struct refused_firsts *all, uint64_t first_shard, struct bytes batch,
                  enum kafka_error code);
/* Whether the batch may be the producer's first in the partition, whatever its sequence. */
bool refused_lets_begin(struct refused_firsts *all, uint64_t first_shard,
                        const struct batch_header *h);
/* For a batch of an unknown producer: whether the client should send it again. */
bool refused_defers(struct refused_firsts *all, uint64_t first_shard, const struct batch_header *h);

/* ---- pipeline.c ---- */

/* A verified batch, in its request's arena. */
struct produce_batch {
    struct api_batch put;
    uint64_t first_shard; /* of its partition, which it names also after a split */
    struct kafka_produce_partition_result *result;
    struct produce_batch *next;  /* of its shipment */
    struct shipment *shipment;   /* private */
    struct partition *partition; /* private */
};

/* A Produce request, in its arena. The caller sets the first three fields. */
struct production {
    struct kafka_request *r;
    /* These come on the connection's loop, in the order of its requests. */
    void (*on_batch_done)(struct production *p, struct produce_batch *b);
    void (*on_done)(struct production *p);

    /* Private. */
    struct list node;
    struct shipment *shipments;
    uint32_t unreturned;
};

/* A connection's, made with its first Produce. NULL when out of memory. */
struct pipeline *pipeline_of(struct kafka_connection *c);
void pipeline_free(struct kafka_connection *c);
void pipeline_abandon(struct kafka_connection *c);
struct refused_firsts *pipeline_refused(struct pipeline *pipeline);

/* The batch has its shard. NO_MEMORY: it is not part of the production. */
NODISCARD enum status pipeline_add(struct pipeline *pipeline, struct production *p,
                                   struct produce_batch *b);
/* Sends all that were added, perhaps none. `on_done` may come before it returns. */
void pipeline_send(struct pipeline *pipeline, struct production *p);

/* ---- ids.c ---- */

void produce_serve_init_producer_id(struct kafka_request *r);
