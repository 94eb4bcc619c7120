/* A Kafka topic grows by splits (proto/route/kafka_chain.h). Its partitions change in the command that
 * closes the parents and opens the children. */
#include <stdlib.h>

#include "controller/state/command/kafka_topic.h"
#include "proto/route/kafka_chain.h"
#include "proto/schema/command_version.h"

bool kafka_topic_refuses_reshard(struct db *db, const Weir__Reshard *in,
                                 const Weir__StreamAttributes *attributes, struct db_result *result)
{
    const Weir__KafkaTopic *topic = attributes->kafka;
    if (topic == NULL) {
        return false;
    }
    bool is_count = in->kind_case == WEIR__RESHARD__KIND_COUNT;
    size_t target = is_count ? in->count->shards : topic->n_shards + 1;
    if (in->kind_case == WEIR__RESHARD__KIND_MERGE || target < topic->n_shards ||
        !command_has_reached(db, COMMAND_VERSION_8)) {
        return kafka_topic_refuses_merges(db, in->name, attributes, result);
    }
    if (target > SHARDS_PER_STREAM_MAX) {
        command_refuse(result, STATUS_LIMIT, "A topic has at most %d partitions.",
                       SHARDS_PER_STREAM_MAX);
    } else if (weir__stream_attributes__get_packed_size(attributes) + 2 * topic->n_shards +
                   (target - topic->n_shards) * KAFKA_SPLIT_BYTES_MAX >
               ATTRIBUTES_BYTES_MAX) {
        command_refuse(result, STATUS_LIMIT,
                       "The metadata of stream %s have no room for %zu more partitions. Add fewer, "
                       "or create another topic.",
                       in->name, target - topic->n_shards);
    } else {
        return false;
    }
    return true;
}

/* A split's children have consecutive numbers. 0: they are not known. */
struct lower_children {
    uint32_t *of; /* by the parent's number */
    uint32_t count;
};

static void note_lower_child(const struct db_shard *shard, void *context)
{
    struct lower_children *children = context;
    uint32_t parent = shard->lineage.parent[0];
    if (shard->lineage.parent_count == 1 && parent < children->count &&
        (children->of[parent] == 0 || (uint32_t)shard->id < children->of[parent])) {
        children->of[parent] = (uint32_t)shard->id;
    }
}

static void kafka_splits_release(struct kafka_splits *splits)
{
    attributes_free(&splits->attributes);
    free(splits->lower_children);
    *splits = (struct kafka_splits){0};
}

void kafka_splits_store(struct db *db, struct kafka_splits *splits)
{
    if (splits->has_changed) {
        db_attributes_put(db, splits->stream.id, splits->attributes);
        db_stream_put(db, &splits->stream);
    }
    kafka_splits_release(splits);
}

/* False: the stream is no topic. */
static bool load_splits(struct db *db, struct kafka_splits *splits, uint32_t stream)
{
    if (splits->stream.id == stream) {
        return splits->lower_children != NULL;
    }
    kafka_splits_store(db, splits);
    if (!db_stream_get(db, stream, &splits->stream)) {
        return false;
    }
    splits->attributes = db_attributes_get(db, stream);
    if (splits->attributes != NULL && splits->attributes->kafka == NULL) {
        return false;
    }
    struct lower_children children = {.count = splits->stream.shard_count};
    children.of = splits->attributes == NULL ? NULL : calloc(children.count, sizeof(*children.of));
    if (children.of == NULL) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
        return false;
    }
    db_shard_each(db, stream, note_lower_child, &children);
    splits->lower_children = children.of;
    return true;
}

void kafka_splits_note_seal(struct db *db, struct kafka_splits *splits, uint64_t shard,
                            uint64_t ordinal_end)
{
    struct db_shard row;
    if (shard > INT64_MAX || ordinal_end > INT64_MAX || !db_shard_get(db, shard, &row) ||
        row.lineage.final_offset == 0 || !load_splits(db, splits, (uint32_t)(shard >> 32)) ||
        (uint32_t)shard >= splits->stream.shard_count) {
        return;
    }
    Weir__KafkaTopic *topic = splits->attributes->kafka;
    struct kafka_split split = {.lower = splits->lower_children[(uint32_t)shard],
                                .upper = splits->lower_children[(uint32_t)shard] + 1,
                                .ordinal_end = ordinal_end,
                                .epoch = row.epoch,
                                .producers_end = db_meta(db)->next_producer,
                                .shares_epoch = command_has_reached(db, COMMAND_VERSION_9)};
    while (split.partition < topic->n_shards && topic->shards[split.partition] != (uint32_t)shard) {
        split.partition++;
    }
    if (split.partition == topic->n_shards || split.lower == 0) {
        return; /* it is a closed link already */
    }
    splits->has_changed = kafka_chain_split(topic, &split) == STATUS_OK;
    if (!splits->has_changed) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
        kafka_splits_release(splits);
    }
}
