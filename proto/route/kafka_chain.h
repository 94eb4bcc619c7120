/* A partition of a Kafka topic is a chain of shards, its links. A split closes the last link. The
 * child with the lower hash keys continues the partition, and the other child begins a new one.
 *
 * Every shard counts its ordinals and epochs by itself. A link says what Kafka's clients see in their
 * place. Example: shard 0 was split in its epoch 3 after 100 records. Ordinal 5 of shard 1 is then
 * offset 105 of the partition, and epoch 1 of shard 1 is still its leader epoch 3: as in Kafka, a
 * growth changes nothing for the clients of a partition.
 *
 * Pure. Any thread. A partition must be below topic->n_shards. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/status.h"
#include "proto/schema/metadata.pb-c.h"

struct kafka_link {
    uint32_t partition, index; /* index 0 is the partition's oldest link */
    uint32_t shard;            /* its number. The shard of a closed link may have expired */
    uint32_t first_epoch;      /* the shard's batches of earlier epochs are not in the topic */
    /* Kafka's offsets and leader epochs. The last link ends at UINT64_MAX and UINT32_MAX. */
    uint64_t first_offset, end_offset;
    uint32_t epochs_before, last_epoch;
    uint64_t producers_end; /* of a closed link: IDs from this one on are younger than its split */
};

uint32_t kafka_link_count(const Weir__KafkaTopic *topic, uint32_t partition); /* at least 1 */
struct kafka_link kafka_link_at(const Weir__KafkaTopic *topic, uint32_t partition, uint32_t index);
struct kafka_link kafka_last_link(const Weir__KafkaTopic *topic, uint32_t partition);
/* The link that has this offset, or will get it. */
struct kafka_link kafka_link_of_offset(const Weir__KafkaTopic *topic, uint32_t partition,
                                       uint64_t offset);
/* False: this shard is no link of the partition. */
bool kafka_link_of_shard(const Weir__KafkaTopic *topic, uint32_t partition, uint32_t shard,
                         struct kafka_link *out);

static inline bool kafka_link_is_last(const struct kafka_link *link)
{
    return link->end_offset == UINT64_MAX;
}

/* What Kafka's clients see for an ordinal or an epoch of the link's shard. A closed shard has further
 * epochs, and a recovery makes it skip ordinals, so neither result goes beyond the link's end. */
uint64_t kafka_link_offset(const struct kafka_link *link, uint64_t ordinal);
uint32_t kafka_link_epoch(const struct kafka_link *link, uint32_t epoch);
/* The shard's ordinal for an offset; 0 for an offset of an earlier link. */
uint64_t kafka_link_ordinal(const struct kafka_link *link, uint64_t offset);

/* The partition that has this place, from 0, in the order of hash keys. */
uint32_t kafka_partition_in_order(const Weir__KafkaTopic *topic, uint32_t place);

struct kafka_split {
    uint32_t partition;
    uint32_t lower, upper; /* the numbers of the children */
    uint64_t ordinal_end;  /* of the parent, at its committed SEAL */
    uint32_t epoch;        /* the parent's newest */
    uint64_t producers_end;
    bool shares_epoch; /* false: the child's first epoch is the partition's next one */
};
/* The packed topic grows by at most so much with a split. */
enum { KAFKA_SPLIT_BYTES_MAX = 56 };

/* Closes the partition's last link. The topic's lists must come from malloc(). NO_MEMORY: the topic
 * can only be freed. */
NODISCARD enum status kafka_chain_split(Weir__KafkaTopic *topic, const struct kafka_split *split);
