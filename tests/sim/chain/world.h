/* A Kafka topic that grows by splits. Real: the planner of splits, the map of chains, the brokers'
 * images, the producer tables and their verdicts. Models: the logs, the controllers, the requests and
 * the clients. */
#pragma once

#include "base/rng.h"
#include "broker/stream/shard/producer_chain.h"
#include "proto/route/kafka.h"

enum { PARTITIONS_MAX = 12, SHARDS_MAX = 2 * PARTITIONS_MAX, BROKERS = 3, PRODUCERS = 8 };
enum { STEPS = 4000, STREAM = 7, RECORDS_EACH = 2 };

/* A batch in a log. One without records is the LINEAGE of a recovery. */
struct logged {
    uint64_t ordinal_end;
    uint32_t count, epoch;
    uint32_t value; /* its place in world.stored */
};

struct model_shard {
    enum { IS_WAITING, IS_OPEN, IS_SEALED, IS_CLOSED } state;
    struct hash_range range;
    uint32_t lower_child; /* 0: it is not being split */
    uint32_t epoch;
    struct producer_table *producers;
    struct logged log[STEPS];
    uint32_t length;
};

/* What is true of a batch, in the order of their appends. */
struct stored {
    uint32_t partition;
    uint64_t offset;
    bool is_lost, was_read;
};

/* Idempotent, with up to five batches under way. Its numbers count batches. */
struct producer_model {
    uint32_t partition;
    uint32_t acknowledged, next, stored;
    uint64_t offsets[STEPS];
};

struct partition_model {
    uint64_t length;
    uint32_t leader_epoch;  /* the highest that the controllers have had for it */
    uint64_t position;      /* of its consumer */
    uint32_t fetched_epoch; /* of the last batch that this got */
};

struct world {
    struct rng rng;
    const char *violation;
    Weir__KafkaTopic *topic; /* the controllers' */
    uint64_t version;
    struct route *images[BROKERS];
    struct model_shard shards[SHARDS_MAX];
    uint32_t shard_count;
    struct partition_model partitions[PARTITIONS_MAX];
    struct producer_model producers[PRODUCERS];
    struct stored stored[STEPS];
    uint32_t stored_count;
    uint32_t retries_across, gaps_across, gaps_crossed; /* how often the hard cases came */
};

static inline void require(struct world *w, bool holds, const char *rule)
{
    w->violation = w->violation == NULL && !holds ? rule : w->violation;
}

static inline uint32_t pick(struct world *w, size_t below)
{
    return (uint32_t)rng_below(&w->rng, below);
}

static inline uint64_t ordinal_end_of(const struct model_shard *shard)
{
    return shard->length == 0 ? 0 : shard->log[shard->length - 1].ordinal_end;
}

/* cluster.c */
void cluster_open(struct world *w);
void cluster_close(struct world *w);
void cluster_grow(struct world *w);
/* The shard's split takes its next step, if it has one. */
void cluster_advance(struct world *w, uint32_t number);
void cluster_trouble(struct world *w);
void cluster_send_image(struct world *w, uint32_t broker);

/* clients.c: each makes one request at a broker. */
void client_produce(struct world *w, uint32_t producer, const struct route_stream *stream);
void client_fetch(struct world *w, uint32_t partition, const struct route_stream *stream);
