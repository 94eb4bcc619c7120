#include "proto/route/kafka.h"

#include "tests/support/test.h"

enum { STREAM = 0x0102, SHARDS = 4 };

static uint8_t id[ROUTE_TOPIC_ID_BYTES] = {7, [14] = 1, [15] = 2};

/* Shard 0 was split into 2 and 3 before the switch, so the partitions are 2, 3 and 1. */
static struct route *make_route(Weir__StreamState state, bool is_topic)
{
    static char name[] = "orders";
    uint8_t first[SHARDS][HASH_KEY_BYTES] = {{0}, {0x80}, {0}, {0x40}},
            last[HASH_KEY_BYTES] = {0xff};
    uint32_t numbers[] = {2, 3, 1}, epochs[] = {5, 6, 7};
    Weir__KafkaTopic topic = WEIR__KAFKA_TOPIC__INIT;
    Weir__StreamAttributes attributes = WEIR__STREAM_ATTRIBUTES__INIT;
    Weir__StreamInfo info = WEIR__STREAM_INFO__INIT, *streams[] = {&info};
    Weir__ShardInfo rows[SHARDS], *shards[SHARDS];
    Weir__MetadataUpdate update = WEIR__METADATA_UPDATE__INIT;
    topic.id = (ProtobufCBinaryData){.data = id, .len = sizeof(id)};
    topic.shards = numbers;
    topic.first_epochs = epochs;
    topic.n_shards = topic.n_first_epochs = 3;
    attributes.kafka = is_topic ? &topic : NULL;
    info.id = STREAM;
    info.name = name;
    info.state = state;
    info.shard_count = SHARDS;
    info.attributes = &attributes;
    for (uint32_t i = 0; i < SHARDS; i++) {
        weir__shard_info__init(shards[i] = &rows[i]);
        rows[i].stream = STREAM;
        rows[i].number = i;
        rows[i].hash_first = (ProtobufCBinaryData){.data = first[i], .len = HASH_KEY_BYTES};
        rows[i].hash_last = (ProtobufCBinaryData){.data = last, .len = HASH_KEY_BYTES};
    }
    update.full = true;
    update.version = 1;
    update.streams = streams;
    update.n_streams = 1;
    update.shards = shards;
    update.n_shards = SHARDS;
    struct route *route = route_new(NULL);
    assert_int_equal(route_apply(route, &update, NULL), STATUS_OK);
    return route;
}

TEST(partitions_are_in_the_order_of_hash_keys)
{
    struct route *route = make_route(WEIR__STREAM_STATE__STREAM_ACTIVE, true);
    const struct route_stream *stream = route_topic_by_name(route, bytes_of_string("orders"));
    assert_ptr_equal(route_topic_by_id(route, id), stream);
    assert_int_equal(route_partition_count(stream), 3);
    assert_ptr_equal(route_partition(stream, 2), &stream->shards[1]);
    struct kafka_link link;
    for (int32_t i = 0; i < 3; i++) {
        uint64_t shard = route_partition(stream, i)->shard;
        assert_true(route_link_of(stream, shard, &link));
        assert_int_equal(link.partition, i);
        assert_int_equal(link.first_epoch, 5 + i);
    }
    assert_null(route_partition(stream, -1));
    assert_null(route_partition(stream, 3));
    assert_false(route_link_of(stream, stream->shards[0].shard, &link));
    assert_false(route_link_of(stream, 2, &link)); /* of another stream */
    assert_null(route_topic_by_id(route, (uint8_t[ROUTE_TOPIC_ID_BYTES]){8, [14] = 1, [15] = 2}));
    assert_null(route_topic_by_name(route, bytes_of("orders\0x", 8)));
    route_free(route);
}

TEST(other_streams_and_deleted_ones_are_no_topics)
{
    struct route *routes[] = {make_route(WEIR__STREAM_STATE__STREAM_ACTIVE, false),
                              make_route(WEIR__STREAM_STATE__STREAM_DELETING, true)};
    for (size_t i = 0; i < 2; i++) {
        assert_null(route_topic_by_name(routes[i], bytes_of_string("orders")));
        assert_null(route_topic_by_id(routes[i], id));
        assert_null(route_partition(route_stream(routes[i], STREAM), 0));
        route_free(routes[i]);
    }
}
