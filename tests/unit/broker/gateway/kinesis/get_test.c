/* GetRecords, where time matters. */

#include "base/trace.h"
#include "tests/support/test.h"
#include "tests/unit/broker/gateway/kinesis/testbed.h"

static void put(struct testbed *f, const char *data)
{
    assert_int_equal(testbed_call(f, "PutRecord",
                                  "{\"StreamName\":\"s\",\"PartitionKey\":\"k\",\"Data\":\"%s\"}",
                                  data),
                     200);
}

static void get_from_horizon(struct testbed *f, uint32_t limit)
{
    assert_int_equal(testbed_call(f, "GetShardIterator",
                                  "{\"StreamName\":\"s\",\"ShardId\":\"shardId-000000000002\","
                                  "\"ShardIteratorType\":\"TRIM_HORIZON\"}"),
                     200);
    assert_int_equal(testbed_call(f, "GetRecords", "{\"ShardIterator\":\"%s\",\"Limit\":%u}",
                                  testbed_text(f, "ShardIterator"), limit),
                     200);
}

/* Files are dropped as a whole, so what is over its time may lie before what is not. */
TEST(the_trim_horizon_is_the_oldest_record_within_retention)
{
    struct testbed f;
    testbed_open(&f);
    for (int i = 0; i < 30; i++) {
        put(&f, "b2xk");
    }
    get_from_horizon(&f, 1);
    assert_string_equal(testbed_text(&f, "Data"), "b2xk");
    f.world.wall_ms += 25 * FRONT_HOUR_MS;
    get_from_horizon(&f, 1);
    assert_int_equal(testbed_count(&f, "\"Data\""), 0);
    assert_int_equal(testbed_count(&f, "\"MillisBehindLatest\":0"), 1);
    put(&f, "bmV3");
    get_from_horizon(&f, 1);
    assert_string_equal(testbed_text(&f, "Data"), "bmV3");
    testbed_close(&f);
}

TEST(a_raised_retention_brings_back_no_expired_record)
{
    const struct testbed_shard gone = {.phase = WEIR__SHARD_PHASE__SHARD_DELETED};
    const struct testbed_shard open = {.last = 0xff, .phase = WEIR__SHARD_PHASE__SHARD_ACTIVE};
    Weir__StreamAttributes attributes = WEIR__STREAM_ATTRIBUTES__INIT;
    struct testbed f;
    testbed_open(&f);
    put(&f, "b2xk");
    f.world.wall_ms += 25 * FRONT_HOUR_MS;
    put(&f, "bmV3");
    f.retention_hours = 48;
    f.attributes = &attributes;
    attributes.expired_hours = 24;
    for (uint64_t ahead = 0; ahead <= 100; ahead += 100) { /* the controllers' clock, in hours */
        attributes.expired_ms = f.world.wall_ms - 24 * FRONT_HOUR_MS + ahead * FRONT_HOUR_MS;
        testbed_shards(&f, (const struct testbed_shard[]){gone, gone, open}, 3);
        get_from_horizon(&f, 1);
        assert_string_equal(testbed_text(&f, "Data"), ahead == 0 ? "bmV3" : "b2xk");
    }
    testbed_close(&f);
}

/* It stays as long as its last moment is within retention. */
TEST(a_closed_shard_ends_though_its_records_have_expired)
{
    const struct testbed_shard gone = {.phase = WEIR__SHARD_PHASE__SHARD_DELETED};
    const struct testbed_shard closed = {.last = 0xff, .phase = WEIR__SHARD_PHASE__SHARD_SEALED};
    struct testbed_shard child = {.last = 0xff, .phase = WEIR__SHARD_PHASE__SHARD_ACTIVE};
    child.parent_count = 1;
    child.parents[0] = 2;
    struct testbed f;
    testbed_open(&f);
    for (int i = 0; i < 30; i++) {
        put(&f, "b2xk");
    }
    f.world.wall_ms += 20 * FRONT_HOUR_MS;
    assert_int_equal(shard_seal(world_shard(&f.world, 1)), STATUS_OK);
    world_settle(&f.world);
    f.world.wall_ms += 5 * FRONT_HOUR_MS;
    testbed_shards(&f, (const struct testbed_shard[]){gone, gone, closed, child}, 4);
    get_from_horizon(&f, 1);
    assert_int_equal(testbed_count(&f, "\"Data\""), 0);
    assert_string_equal(testbed_text(&f, "NextShardIterator"), "");
    assert_int_equal(testbed_count(&f, "\"ChildShards\""), 1);
    testbed_close(&f);
}

TEST(archived_records_are_not_skipped_while_no_worker_is_there)
{
    const struct testbed_shard gone = {.phase = WEIR__SHARD_PHASE__SHARD_DELETED};
    const struct testbed_shard open = {.last = 0xff, .phase = WEIR__SHARD_PHASE__SHARD_ACTIVE};
    Weir__StreamAttributes attributes = WEIR__STREAM_ATTRIBUTES__INIT;
    struct testbed f;
    testbed_open(&f);
    attributes.archive_local_s = f.world.local_s = 5;
    f.attributes = &attributes;
    testbed_shards(&f, (const struct testbed_shard[]){gone, gone, open}, 3);
    put(&f, "b2xk");
    put(&f, "bmV3");
    assert_int_equal(shard_retain(world_shard(&f.world, 1), 2), STATUS_OK);
    assert_int_equal(testbed_call(&f, "GetShardIterator",
                                  "{\"StreamName\":\"s\",\"ShardId\":\"shardId-000000000002\","
                                  "\"ShardIteratorType\":\"TRIM_HORIZON\"}"),
                     200);
    f.elsewhere = STATUS_UNAVAILABLE;
    assert_int_equal(testbed_call(&f, "GetRecords", "{\"ShardIterator\":\"%s\"}",
                                  testbed_text(&f, "ShardIterator")),
                     503);
    testbed_close(&f);
}

static uint16_t get_next(struct testbed *f, uint32_t limit)
{
    return testbed_call(f, "GetRecords", "{\"ShardIterator\":\"%s\",\"Limit\":%u}",
                        testbed_text(f, "NextShardIterator"), limit);
}

/* One more is read, to know whether there is more. */
TEST(a_page_pays_for_the_records_that_are_in_it)
{
    char data[2001] = {0}; /* 1500 bytes in Base64 */
    struct testbed f;
    memset(data, 'A', sizeof(data) - 1);
    testbed_open_limited(&f, (struct api_limits){.read_bytes = 3500});
    for (int i = 0; i < 5; i++) {
        put(&f, data);
    }
    get_from_horizon(&f, 1);
    assert_int_equal(get_next(&f, 1), 200);
    assert_int_equal(get_next(&f, 1), 200);
    assert_int_equal(get_next(&f, 1), 400);
    assert_string_equal(testbed_text(&f, "__type"), "ProvisionedThroughputExceededException");
    testbed_close(&f);
}

BEFORE_TESTS
{
    trace_set_level(TRACE_ERROR);
}
