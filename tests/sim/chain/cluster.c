/* The controllers and the shards' leaders. */
#include <stdlib.h>

#include "base/check.h"
#include "controller/core/reshard.h"
#include "tests/sim/chain/world.h"

static uint32_t add_shard(struct world *w, struct hash_range range)
{
    struct model_shard *shard = &w->shards[w->shard_count];
    CHECK(w->shard_count < SHARDS_MAX && (shard->producers = producer_table_new()) != NULL);
    shard->range = range;
    shard->epoch = 1;
    return w->shard_count++;
}

void cluster_open(struct world *w)
{
    uint32_t count = 1 + pick(w, 3);
    Weir__KafkaTopic *topic = w->topic = malloc(sizeof(*topic));
    CHECK(topic != NULL);
    weir__kafka_topic__init(topic);
    topic->id = (ProtobufCBinaryData){ROUTE_TOPIC_ID_BYTES, calloc(1, ROUTE_TOPIC_ID_BYTES)};
    topic->shards = calloc(count, sizeof(*topic->shards));
    topic->first_epochs = calloc(count, sizeof(*topic->first_epochs));
    CHECK(topic->id.data != NULL && topic->shards != NULL && topic->first_epochs != NULL);
    topic->n_shards = topic->n_first_epochs = count;
    for (uint32_t p = 0; p < count; p++) {
        topic->shards[p] = add_shard(w, hash_range_of(p, count));
        w->shards[p].state = IS_OPEN;
        w->partitions[p].leader_epoch = w->shards[p].epoch;
    }
    for (uint32_t b = 0; b < BROKERS; b++) {
        CHECK((w->images[b] = route_new(NULL)) != NULL);
        cluster_send_image(w, b);
    }
}

void cluster_close(struct world *w)
{
    for (uint32_t s = 0; s < w->shard_count; s++) {
        producer_table_free(w->shards[s].producers);
    }
    for (uint32_t b = 0; b < BROKERS; b++) {
        route_free(w->images[b]);
    }
    weir__kafka_topic__free_unpacked(w->topic, NULL);
}

void cluster_send_image(struct world *w, uint32_t broker)
{
    static char name[] = "topic";
    uint8_t keys[SHARDS_MAX][2][HASH_KEY_BYTES];
    Weir__StreamAttributes attributes = WEIR__STREAM_ATTRIBUTES__INIT;
    Weir__StreamInfo info = WEIR__STREAM_INFO__INIT, *streams[] = {&info};
    Weir__ShardInfo rows[SHARDS_MAX], *shards[SHARDS_MAX];
    Weir__MetadataUpdate update = WEIR__METADATA_UPDATE__INIT;
    attributes.kafka = w->topic;
    info.id = STREAM;
    info.name = name;
    info.state = WEIR__STREAM_STATE__STREAM_ACTIVE;
    info.shard_count = w->shard_count;
    info.attributes = &attributes;
    for (uint32_t s = 0; s < w->shard_count; s++) {
        weir__shard_info__init(shards[s] = &rows[s]);
        hash_key_to_bytes(w->shards[s].range.first, keys[s][0]);
        hash_key_to_bytes(w->shards[s].range.last, keys[s][1]);
        rows[s].stream = STREAM;
        rows[s].number = s;
        rows[s].hash_first = (ProtobufCBinaryData){HASH_KEY_BYTES, keys[s][0]};
        rows[s].hash_last = (ProtobufCBinaryData){HASH_KEY_BYTES, keys[s][1]};
    }
    update.full = true;
    update.version = ++w->version;
    update.streams = streams;
    update.n_streams = 1;
    update.shards = shards;
    update.n_shards = w->shard_count;
    CHECK(route_apply(w->images[broker], &update, NULL) == STATUS_OK);

    const struct route_stream *stream = route_stream(w->images[broker], STREAM);
    for (uint32_t s = 0; s < w->shard_count; s++) {
        struct kafka_link link;
        require(w,
                route_link_of(stream, stream->shards[s].shard, &link) ==
                    (w->shards[s].state != IS_WAITING),
                "every shard that has opened is in a partition, and no other");
    }
}

static void begin_split(struct world *w, uint32_t parent, struct hash_range lower,
                        struct hash_range upper)
{
    w->shards[parent].lower_child = add_shard(w, lower);
    (void)add_shard(w, upper);
}

void cluster_grow(struct world *w)
{
    struct reshard_shard open[PARTITIONS_MAX];
    uint32_t count = (uint32_t)w->topic->n_shards;
    for (uint32_t p = 0; p < count; p++) {
        open[p] = (struct reshard_shard){w->topic->shards[p], w->shards[w->topic->shards[p]].range};
        if (w->shards[open[p].number].lower_child != 0) {
            return; /* the stream is UPDATING */
        }
    }
    if (count < PARTITIONS_MAX && rng_once_in(&w->rng, 2)) { /* SplitShard: long chains */
        const struct reshard_shard *parent = &open[pick(w, 1 + pick(w, count))];
        struct hash_range halves[2];
        CHECK(reshard_split(parent->range, reshard_middle(parent->range), halves) == STATUS_OK);
        begin_split(w, parent->number, halves[0], halves[1]);
        return;
    }
    struct reshard_step step = {0};
    uint32_t target = count + 1 + pick(w, 3);
    target = target < PARTITIONS_MAX ? target : PARTITIONS_MAX;
    require(w, reshard_next_splits(open, count, target, &step) == STATUS_OK,
            "the open shards cover all hash keys");
    require(w, count + step.count / 2 <= target && (step.count > 0) == (count < target),
            "a step gets nearer to the target, and not beyond it");
    for (size_t i = 0; w->violation == NULL && i < step.count; i += 2) {
        begin_split(w, step.child[i].parent[0], step.child[i].range, step.child[i + 1].range);
    }
    reshard_step_release(&step);
}

static void check_leader_epochs(struct world *w)
{
    for (uint32_t p = 0; p < w->topic->n_shards; p++) {
        const struct kafka_link link = kafka_last_link(w->topic, p);
        uint32_t epoch = kafka_link_epoch(&link, w->shards[link.shard].epoch);
        require(w, epoch >= w->partitions[p].leader_epoch, "a partition's epoch never falls");
        w->partitions[p].leader_epoch = epoch;
    }
}

void cluster_advance(struct world *w, uint32_t number)
{
    struct model_shard *shard = &w->shards[number];
    if (shard->state == IS_OPEN && shard->lower_child != 0) {
        shard->state = IS_SEALED;
    } else if (shard->state == IS_SEALED) {
        struct kafka_split split = {.lower = shard->lower_child,
                                    .upper = shard->lower_child + 1,
                                    .ordinal_end = ordinal_end_of(shard),
                                    .epoch = shard->epoch,
                                    .shares_epoch = !rng_once_in(&w->rng, 4)};
        while (w->topic->shards[split.partition] != number) {
            split.partition++;
        }
        CHECK(kafka_chain_split(w->topic, &split) == STATUS_OK);
        shard->state = IS_CLOSED;
        w->shards[split.lower].state = w->shards[split.upper].state = IS_OPEN;
        check_leader_epochs(w);
    }
}

/* An election, which for a closed shard may be a recovery that loses its last batch. */
void cluster_trouble(struct world *w)
{
    struct model_shard *shard = &w->shards[pick(w, w->shard_count)];
    shard->epoch++;
    check_leader_epochs(w);
    if (shard->state == IS_CLOSED && shard->length > 0 && shard->log[shard->length - 1].count > 0 &&
        rng_once_in(&w->rng, 3)) {
        w->stored[shard->log[--shard->length].value].is_lost = true;
        uint64_t end = ordinal_end_of(shard) + BATCH_LINEAGE_ORDINALS;
        shard->log[shard->length++] = (struct logged){.ordinal_end = end, .epoch = shard->epoch};
    }
}
