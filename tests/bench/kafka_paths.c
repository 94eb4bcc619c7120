/* Kafka's batches at a leader with two followers, without their connection. The same work at every
 * run: tests/bench/paths counts what it costs. */
#include "tests/bench/kafka_paths.h"

#include <stdlib.h>

#include "base/check.h"
#include "broker/kafka/produce/private.h"
#include "broker/stream/api/partition.h"
#include "tests/unit/broker/stream/api/bench.h"

enum { FETCHES = 30, FETCH_RECORDS = 100, VALUE_BYTES = 1024, LIMIT_BYTES = 1024 * 1024 };

static struct bench topic_bench;

static void describe_topic(Weir__KafkaTopic *topic)
{
    static char name[] = "s";
    static uint32_t number = (uint32_t)SHARD_ID;
    static uint8_t id[16] = {1}, hash_key[HASH_KEY_BYTES];
    Weir__StreamAttributes attributes = WEIR__STREAM_ATTRIBUTES__INIT;
    Weir__StreamInfo stream = WEIR__STREAM_INFO__INIT, *streams = &stream;
    Weir__ShardInfo shard = WEIR__SHARD_INFO__INIT, *shards = &shard;
    Weir__MetadataUpdate update = WEIR__METADATA_UPDATE__INIT;
    topic->id = (ProtobufCBinaryData){sizeof(id), id};
    topic->shards = &number;
    topic->n_shards = 1;
    topic->max_message_bytes = LIMIT_BYTES;
    attributes.kafka = topic;
    stream.id = shard.stream = (uint32_t)(SHARD_ID >> 32);
    stream.name = name;
    stream.shard_count = number + 1;
    stream.attributes = &attributes;
    shard.number = number;
    shard.hash_first = shard.hash_last = (ProtobufCBinaryData){sizeof(hash_key), hash_key};
    update.full = true;
    update.version = route_version(topic_bench.route) + 1;
    update.n_streams = update.n_shards = 1;
    update.streams = &streams;
    update.shards = &shards;
    CHECK(route_apply(topic_bench.route, &update, NULL) == STATUS_OK);
}

static void on_produced(struct api_batch *batch)
{
    CHECK(batch->error.status == STATUS_OK);
}

static void build_batch(uint32_t records, struct buf *out)
{
    static const uint8_t value[VALUE_BYTES];
    struct kafka_builder builder = {.out = out};
    for (uint32_t i = 0; i < records; i++) {
        CHECK(kafka_builder_add(&builder, (struct bytes){0}, bytes_of(value, sizeof(value))) ==
              STATUS_OK);
    }
    kafka_builder_finish(&builder);
}

static void produce_records(const struct produce_rules *rules, struct api_writer *writer,
                            uint32_t batch_records)
{
    static struct buf sent[FETCH_RECORDS];
    static struct api_batch batches[FETCH_RECORDS];
    struct kafka_coder coder = {0};
    struct api_order order = {0};
    uint64_t decompressed = 0;
    for (uint32_t i = 0; i < FETCH_RECORDS / batch_records; i++) {
        struct api_batch *b = &batches[i];
        *b = (struct api_batch){
            .shard = SHARD_ID, .link.end_offset = UINT64_MAX, .order = &order, .done = on_produced};
        build_batch(batch_records, &sent[i]);
        CHECK(produce_check(&coder, rules, buf_bytes(&sent[i]), &decompressed, b, &b->error) ==
              KAFKA_NONE);
        api_write(writer, b);
    }
    world_settle(&topic_bench.world);
    for (uint32_t i = 0; i < FETCH_RECORDS; i++) {
        buf_release(&sent[i]);
    }
}

static void on_fetched(struct api_fetch *fetch)
{
    (void)fetch;
}

static void fetch_records(uint64_t ordinal)
{
    _Atomic uint64_t found_bytes = 0;
    struct fetch_item item = {.shard = SHARD_ID,
                              .ordinal = ordinal,
                              .epoch = PARTITION_ANY_EPOCH,
                              .max_bytes = LIMIT_BYTES};
    struct api_fetch fetch = {.items = &item,
                              .count = 1,
                              .max_bytes = LIMIT_BYTES,
                              .found_bytes = &found_bytes,
                              .done = on_fetched};
    api_fetch_start(topic_bench.api[1], &fetch);
    CHECK(item.status == STATUS_OK && item.count == FETCH_RECORDS);
    api_fetch_count(topic_bench.api[1], &item, item.records.size);
    buf_release(&item.records);
}

void produce_and_fetch(uint32_t batch_records, bool uses_append_time)
{
    Weir__KafkaTopic topic = WEIR__KAFKA_TOPIC__INIT;
    topic.log_append_time = uses_append_time;
    bench_open(&topic_bench);
    topic_bench.world.has_ordinals = true;
    world_elect(&topic_bench.world, 1, 2);
    describe_topic(&topic);
    struct api_writer *writer = api_writer_new(topic_bench.api[1]);
    CHECK(writer != NULL);
    for (uint64_t i = 0; i < FETCHES; i++) {
        produce_records(&(struct produce_rules){.topic = &topic}, writer, batch_records);
        fetch_records(i * FETCH_RECORDS);
    }
    bench_close(&topic_bench);
    free(writer);
}
