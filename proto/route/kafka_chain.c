#include "proto/route/kafka_chain.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "base/minmax.h"
#include "proto/route/mutant.h"

/* Where the partition's closed links begin in topic->closed. */
static size_t closed_start(const Weir__KafkaTopic *topic, uint32_t partition)
{
    ARRAY_SEARCH(size_t, at, topic->n_closed, topic->closed[at]->partition < partition);
    return at;
}

uint32_t kafka_link_count(const Weir__KafkaTopic *topic, uint32_t partition)
{
    return (uint32_t)(closed_start(topic, partition + 1) - closed_start(topic, partition)) + 1;
}

struct kafka_link kafka_link_at(const Weir__KafkaTopic *topic, uint32_t partition, uint32_t index)
{
    CHECK(partition < topic->n_shards);
    size_t at = closed_start(topic, partition) + index;
    struct kafka_link link = {.partition = partition, .index = index};
    if (index > 0) {
        CHECK(at <= topic->n_closed && topic->closed[at - 1]->partition == partition);
        link.first_offset = topic->closed[at - 1]->end_offset;
        link.epochs_before =
            topic->closed[at - 1]->last_epoch - (topic->closed[at - 1]->shares_epoch ? 1 : 0);
    }
    if (at < topic->n_closed && topic->closed[at]->partition == partition) {
        link.shard = topic->closed[at]->shard;
        link.first_epoch = topic->closed[at]->first_epoch;
        link.end_offset = topic->closed[at]->end_offset;
        link.last_epoch = topic->closed[at]->last_epoch;
        link.producers_end = topic->closed[at]->producers_end;
    } else {
        link.shard = topic->shards[partition];
        link.first_epoch = partition < topic->n_first_epochs ? topic->first_epochs[partition] : 0;
        link.end_offset = UINT64_MAX;
        link.last_epoch = UINT32_MAX;
    }
    return link;
}

struct kafka_link kafka_last_link(const Weir__KafkaTopic *topic, uint32_t partition)
{
    return kafka_link_at(topic, partition, kafka_link_count(topic, partition) - 1);
}

struct kafka_link kafka_link_of_offset(const Weir__KafkaTopic *topic, uint32_t partition,
                                       uint64_t offset)
{
    size_t start = closed_start(topic, partition);
    uint32_t closed = kafka_link_count(topic, partition) - 1;
    ARRAY_SEARCH(uint32_t, index, closed,
                 topic->closed[start + index]->end_offset + CHAIN_MUTANT(END_IN_PARENT) <= offset);
    return kafka_link_at(topic, partition, index);
}

bool kafka_link_of_shard(const Weir__KafkaTopic *topic, uint32_t partition, uint32_t shard,
                         struct kafka_link *out)
{
    size_t start = closed_start(topic, partition);
    uint32_t closed = kafka_link_count(topic, partition) - 1;
    /* A child's number is above its parent's. */
    ARRAY_SEARCH(uint32_t, index, closed, topic->closed[start + index]->shard < shard);
    *out = kafka_link_at(topic, partition, index);
    return out->shard == shard;
}

uint64_t kafka_link_offset(const struct kafka_link *link, uint64_t ordinal)
{
    uint64_t most =
        CHAIN_MUTANT(OFFSET_BEYOND_END) ? UINT64_MAX : link->end_offset - link->first_offset;
    return link->first_offset + min_u64(ordinal, most);
}

uint32_t kafka_link_epoch(const struct kafka_link *link, uint32_t epoch)
{
    return (uint32_t)min_u64((uint64_t)link->epochs_before + epoch,
                             CHAIN_MUTANT(EPOCH_BEYOND_END) ? UINT32_MAX : link->last_epoch);
}

uint64_t kafka_link_ordinal(const struct kafka_link *link, uint64_t offset)
{
    return offset - min_u64(offset, link->first_offset);
}

uint32_t kafka_partition_in_order(const Weir__KafkaTopic *topic, uint32_t place)
{
    bool is_listed = place < topic->n_hash_order && topic->hash_order[place] < topic->n_shards;
    return is_listed ? topic->hash_order[place] : place;
}

/* ---- a split ---- */

NODISCARD static bool insert_number(uint32_t **list, size_t *count, size_t at, uint32_t number)
{
    uint32_t *longer = realloc(*list, (*count + 1) * sizeof(*longer));
    if (longer == NULL) {
        return false;
    }
    memmove(longer + at + 1, longer + at, (*count - at) * sizeof(*longer));
    longer[at] = number;
    *list = longer;
    ++*count;
    return true;
}

/* The new partition's hash keys follow those of the partition that was split. */
NODISCARD static bool order_new_partition(Weir__KafkaTopic *topic, uint32_t split_partition)
{
    if (topic->n_hash_order == 0) {
        free(topic->hash_order);
        if ((topic->hash_order = calloc(topic->n_shards, sizeof(*topic->hash_order))) == NULL) {
            return false;
        }
        for (uint32_t i = 0; i < topic->n_shards; i++) {
            topic->hash_order[topic->n_hash_order++] = i;
        }
    }
    size_t place = 0;
    while (place + 1 < topic->n_hash_order &&
           (topic->hash_order[place] != split_partition || CHAIN_MUTANT(NEW_PARTITION_LAST))) {
        place++;
    }
    return insert_number(&topic->hash_order, &topic->n_hash_order, place + 1,
                         (uint32_t)topic->n_shards);
}

NODISCARD static bool close_last_link(Weir__KafkaTopic *topic, const struct kafka_split *split)
{
    const struct kafka_link last = kafka_last_link(topic, split->partition);
    size_t at = closed_start(topic, split->partition + 1);
    Weir__KafkaLink **list =
        realloc(topic->closed, (topic->n_closed + 1) * sizeof(Weir__KafkaLink *));
    topic->closed = list != NULL ? list : topic->closed;
    Weir__KafkaLink *link = list != NULL ? malloc(sizeof(*link)) : NULL;
    if (link == NULL) {
        return false;
    }
    weir__kafka_link__init(link);
    link->partition = split->partition;
    link->shard = last.shard;
    link->first_epoch = last.first_epoch;
    link->end_offset = CHAIN_MUTANT(OFFSETS_RESTART) ? split->ordinal_end
                                                     : kafka_link_offset(&last, split->ordinal_end);
    link->last_epoch =
        CHAIN_MUTANT(EPOCHS_RESTART) ? split->epoch : kafka_link_epoch(&last, split->epoch);
    link->producers_end = split->producers_end;
    link->shares_epoch = split->shares_epoch && split->epoch > 0;
    memmove(list + at + 1, list + at, (topic->n_closed++ - at) * sizeof(Weir__KafkaLink *));
    list[at] = link;
    return true;
}

enum status kafka_chain_split(Weir__KafkaTopic *topic, const struct kafka_split *split)
{
    enum { FIRST_EPOCH = 1 }; /* a child of a topic's shard has ordinals from its start */
    CHECK(split->partition < topic->n_shards && topic->n_first_epochs == topic->n_shards);
    if (!close_last_link(topic, split) || !order_new_partition(topic, split->partition) ||
        !insert_number(&topic->shards, &topic->n_shards, topic->n_shards, split->upper) ||
        !insert_number(&topic->first_epochs, &topic->n_first_epochs, topic->n_first_epochs,
                       FIRST_EPOCH)) {
        return STATUS_NO_MEMORY;
    }
    topic->shards[split->partition] = split->lower;
    topic->first_epochs[split->partition] = FIRST_EPOCH;
    return STATUS_OK;
}
