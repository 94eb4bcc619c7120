/* What the leader of a partition's open shard asks the leaders of its closed shards, and their answers
 * (proto/route/kafka_chain.h). Private. */
#pragma once

#include "broker/stream/api/ordered.h"
#include "broker/stream/api/partition_read.h"
#include "broker/stream/route/route.h"

/* A call to the leader of a closed link. Embedded, and zeroed at first. */
struct link_call {
    struct routed_call call;
    struct arena arena; /* the owner's to release, in `done` at the earliest */
};

/* The message must live until `done`, which comes once, perhaps before this returns. NOT_FOUND: the
 * shard has expired. */
void link_call_start(struct api *api, struct link_call *call, uint64_t shard,
                     enum rpc_method method, const ProtobufCMessage *message, uint64_t deadline_ms,
                     void (*done)(struct routed_call *call, const struct leader_reply *reply));

static inline uint64_t link_shard_id(uint64_t other_shard, const struct kafka_link *link)
{
    return other_shard >> 32 << 32 | link->shard;
}

/* Whether no record of the shard has had a lower ordinal: only recoveries have skipped those. */
static inline bool ordinal_is_first_ever(uint64_t ordinal)
{
    return ordinal % BATCH_LINEAGE_ORDINALS == 0;
}

/* An offset below which the partition has no record, from the first ordinal of its open shard. It asks
 * the closed links in the background, so it follows their deletions up to ten seconds late. */
uint64_t links_first_offset(struct api *api, struct shard *shard, const struct kafka_link *link,
                            uint64_t first_ordinal);

/* ---- link_producers.c ---- */

/* For a batch with a producer ID, whose partition has closed links, before it is appended to `shard`.
 *
 * OK      the shard decides, with b->put.is_in_sequence
 * EXISTS  a closed link has it: b->ordinal and b->append_ms are the original's
 * BUSY    not known yet; api_resume_writers() is called when it is
 * else    as of shard_put(), with b->error */
NODISCARD enum status links_check_producer(struct api *api, struct shard *shard,
                                           struct api_batch *b);
/* The batch is done, whatever has been asked for it. */
void links_forget_batch(struct api_batch *b);
