/* What a broker says while its metadata, or another broker's, are older than the cluster's. Clients
 * ask one broker after another, and have heard from the last one that a stream is ACTIVE; and
 * consumers take a shard that is not found for finished. */
#include <stdio.h>

#include "base/trace.h"
#include "tests/support/test.h"
#include "tests/unit/broker/gateway/kinesis/testbed.h"

static const struct testbed_shard shards[] = {
    {.last = 0xff, .phase = WEIR__SHARD_PHASE__SHARD_ACTIVE}};

static void become_active(struct testbed *f)
{
    f->state = WEIR__STREAM_STATE__STREAM_ACTIVE;
    testbed_shards(f, shards, 1);
}

static void become_nothing_else(struct testbed *f)
{
    (void)f;
}

static void open_in_state(struct testbed *f, Weir__StreamState state,
                          void (*refresh)(struct testbed *))
{
    testbed_open(f);
    f->state = state;
    f->refresh = refresh;
    testbed_shards(f, shards, 1);
}

TEST(a_stream_that_has_become_active_is)
{
    struct testbed f;
    open_in_state(&f, WEIR__STREAM_STATE__STREAM_CREATING, become_active);
    assert_int_equal(testbed_call(&f, "ListShards", "{\"StreamName\":\"s\"}"), 200);
    assert_string_equal(testbed_text(&f, "ShardId"), "shardId-000000000000");
    testbed_close(&f);
}

TEST(a_stream_whose_change_has_ended_may_be_split)
{
    struct testbed f;
    open_in_state(&f, WEIR__STREAM_STATE__STREAM_UPDATING, become_active);
    assert_int_equal(testbed_call(&f, "SplitShard",
                                  "{\"StreamName\":\"s\",\"ShardToSplit\":\"shardId-000000000000\","
                                  "\"NewStartingHashKey\":\"0\"}"),
                     400);
    assert_string_equal(testbed_text(&f, "__type"),
                        "InvalidArgumentException"); /* the key's fault */
    testbed_close(&f);
}

TEST(one_that_is_not_active_anywhere_is_in_use)
{
    struct testbed f;
    open_in_state(&f, WEIR__STREAM_STATE__STREAM_CREATING, become_nothing_else);
    assert_int_equal(testbed_call(&f, "ListShards", "{\"StreamName\":\"s\"}"), 400);
    assert_string_equal(testbed_text(&f, "__type"), "ResourceInUseException");
    testbed_close(&f);
}

/* An iterator, and its records. Returns HTTP's status. */
static uint16_t get(struct testbed *f, const char *shard)
{
    uint16_t status = testbed_call(f, "GetShardIterator",
                                   "{\"StreamName\":\"s\",\"ShardId\":\"%s\","
                                   "\"ShardIteratorType\":\"TRIM_HORIZON\"}",
                                   shard);
    return status != 200 ? status
                         : testbed_call(f, "GetRecords", "{\"ShardIterator\":\"%s\"}",
                                        testbed_text(f, "ShardIterator"));
}

TEST(a_shard_whose_leader_knows_nothing_yet_is_not_gone)
{
    static const struct testbed_shard led_elsewhere[] = {
        {.last = 0xff, .phase = WEIR__SHARD_PHASE__SHARD_ACTIVE, .leader = 2}};
    struct testbed f;
    testbed_open(&f);
    f.elsewhere = STATUS_NOT_FOUND;
    testbed_shards(&f, led_elsewhere, 1);
    assert_int_equal(get(&f, "shardId-000000000000"), 503);
    assert_string_equal(testbed_text(&f, "__type"), "ServiceUnavailableException");
    testbed_close(&f);
}

TEST(a_shard_that_older_metadata_lack_is_not_gone)
{
    struct testbed f;
    open_in_state(&f, WEIR__STREAM_STATE__STREAM_ACTIVE, become_nothing_else);
    assert_int_equal(get(&f, "shardId-000000000001"), 400);
    assert_string_equal(testbed_text(&f, "__type"), "ResourceNotFoundException");
    f.newest = 1000; /* and does not come */
    assert_int_equal(get(&f, "shardId-000000000001"), 503);
    testbed_close(&f);
}

static void know_stream(struct testbed *f, uint32_t id)
{
    const struct testbed_shard gone = {.phase = WEIR__SHARD_PHASE__SHARD_DELETED};
    f->stream = id;
    testbed_shards(f, (const struct testbed_shard[]){gone, gone, shards[0]}, 3);
}

static void become_the_next_stream(struct testbed *f)
{
    know_stream(f, f->stream + 1);
}

/* Iterators name a stream by its id, and controllers are asked by name. */
TEST(an_iterator_of_a_new_stream_is_good_everywhere)
{
    char iterator[256];
    struct testbed f;
    testbed_open(&f);
    f.refresh = become_the_next_stream;
    assert_int_equal(get(&f, "shardId-000000000002"), 200);
    (void)snprintf(iterator, sizeof(iterator), "%s", testbed_text(&f, "NextShardIterator"));
    know_stream(&f, f.stream - 1); /* of the same name, and deleted since */
    assert_int_equal(testbed_call(&f, "GetRecords", "{\"ShardIterator\":\"%s\"}", iterator), 200);
    testbed_close(&f);
}

/* So do the tokens of further pages, and a StreamId. */
TEST(a_page_of_a_new_stream_is_to_be_had_everywhere)
{
    static const struct testbed_shard halves[] = {
        {.last = 0x7f, .phase = WEIR__SHARD_PHASE__SHARD_ACTIVE},
        {.first = 0x80, .last = 0xff, .phase = WEIR__SHARD_PHASE__SHARD_ACTIVE}};
    char token[256];
    struct testbed f;
    testbed_open(&f);
    testbed_shards(&f, halves, 2);
    assert_int_equal(testbed_call(&f, "ListShards", "{\"StreamName\":\"s\",\"MaxResults\":1}"),
                     200);
    (void)snprintf(token, sizeof(token), "%s", testbed_text(&f, "NextToken"));
    f.refresh = become_the_next_stream;
    know_stream(&f, f.stream - 1);
    assert_int_equal(testbed_call(&f, "ListShards", "{\"NextToken\":\"%s\"}", token), 200);
    assert_int_equal(
        testbed_call(&f, "DescribeStreamSummary", "{\"StreamId\":\"abcdefghijklmnopqrst-abc\"}"),
        400);
    assert_string_equal(testbed_text(&f, "__type"), "ResourceNotFoundException");
    testbed_close(&f);
}

TEST(long_metadata_are_one_answer)
{
    struct testbed f;
    open_in_state(&f, WEIR__STREAM_STATE__STREAM_ACTIVE, become_nothing_else);
    f.parts = 2;
    assert_int_equal(get(&f, "shardId-000000000001"), 400);
    testbed_close(&f);
}

BEFORE_TESTS
{
    trace_set_level(TRACE_ERROR);
}
