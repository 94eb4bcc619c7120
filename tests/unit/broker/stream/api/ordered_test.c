/* Puts into a partition of a Kafka topic. A leader does not look into Kafka's payloads, so these are
 * only zeros. */
#include "broker/stream/api/ordered.h"

#include <stdlib.h>

#include "base/crc32c.h"
#include "broker/stream/quota/quota.h"
#include "proto/codec/codec.h"
#include "proto/schema/data.pb-c.h"
#include "proto/wire/kpl.h"
#include "tests/support/test.h"
#include "tests/unit/broker/stream/api/bench.h"
#include "tests/unit/broker/stream/api/fake_net.h"

enum { BATCHES = 1024, LARGE_BYTES = 256 * 1024, PRODUCER = 5, PATIENCE_MS = 30000 };

static struct bench bench;
static struct api_writer *writer;
static struct api_order order;
static struct api_batch batches[BATCHES];
static uint32_t count, done_count;

static uint64_t now_ms(void)
{
    return net_now_ms(NULL);
}

/* The shard has the lower half of the hash keys. */
static void describe_shard(uint64_t write_bytes, uint32_t leader_broker)
{
    static char name[] = "s";
    Weir__StreamLimits limits = WEIR__STREAM_LIMITS__INIT;
    Weir__StreamAttributes attributes = WEIR__STREAM_ATTRIBUTES__INIT;
    Weir__StreamInfo stream = WEIR__STREAM_INFO__INIT, *stream_at = &stream;
    Weir__ShardInfo shard = WEIR__SHARD_INFO__INIT, *shard_at = &shard;
    Weir__ReplicaId leader = WEIR__REPLICA_ID__INIT;
    Weir__MetadataUpdate update = WEIR__METADATA_UPDATE__INIT;
    uint8_t first[HASH_KEY_BYTES] = {0}, last[HASH_KEY_BYTES];
    memset(last, 0x7f, sizeof(last));
    limits.write_bytes = write_bytes;
    attributes.limits = &limits;
    stream.id = shard.stream = (uint32_t)(SHARD_ID >> 32);
    stream.name = name;
    stream.shard_count = 4;
    stream.attributes = &attributes;
    leader.broker = leader_broker;
    shard.number = (uint32_t)SHARD_ID;
    shard.hash_first = (ProtobufCBinaryData){sizeof(first), first};
    shard.hash_last = (ProtobufCBinaryData){sizeof(last), last};
    shard.leader = &leader;
    update.full = true;
    update.version = route_version(bench.route) + 1;
    update.n_streams = update.n_shards = 1;
    update.streams = &stream_at;
    update.shards = &shard_at;
    assert_int_equal(route_apply(bench.route, &update, NULL), STATUS_OK);
}

static void connect_to(uint32_t broker)
{
    free(writer);
    writer = api_writer_new(bench.api[broker]);
    order = (struct api_order){0};
}

static void begin(void)
{
    bench_open(&bench);
    bench.world.has_ordinals = true;
    world_elect(&bench.world, 1, 2);
    count = done_count = 0;
    connect_to(1);
}

static void end(void)
{
    bench_close(&bench);
    assert_int_equal(done_count, count);
    free(writer);
    writer = NULL;
}

static void on_done(struct api_batch *batch)
{
    (void)batch;
    done_count++;
}

static struct api_batch *make(uint32_t bytes, uint32_t records)
{
    static const uint8_t zeros[LARGE_BYTES];
    assert_true(count < BATCHES);
    batches[count] = (struct api_batch){.shard = SHARD_ID,
                                        .header = {.payload_bytes = bytes,
                                                   .payload_crc = crc32c(0, zeros, bytes),
                                                   .count = records,
                                                   .codec = CODEC_KAFKA},
                                        .payload = bytes_of(zeros, bytes),
                                        .data_bytes = bytes,
                                        .link.end_offset = UINT64_MAX,
                                        .deadline_ms = now_ms() + PATIENCE_MS,
                                        .order = &order,
                                        .done = on_done};
    return &batches[count++];
}

static struct api_batch *put(uint32_t bytes, uint32_t records)
{
    struct api_batch *b = make(bytes, records);
    api_write(writer, b);
    return b;
}

static struct api_batch *put_numbered(uint32_t sequence, uint32_t records)
{
    struct api_batch *b = make(100, records);
    b->header.producer_id = PRODUCER;
    b->header.producer_seq = sequence;
    api_write(writer, b);
    return b;
}

static void pass(uint64_t ms)
{
    fake_timers_fire(now_ms() + ms);
    world_settle(&bench.world);
}

static void assert_stored(const struct api_batch *b, uint64_t ordinal)
{
    assert_int_equal(b->error.status, STATUS_OK);
    assert_int_not_equal(b->append_ms, 0);
    assert_int_equal(b->ordinal, ordinal);
}

static uint64_t ordinal_end(void)
{
    return world_shard(&bench.world, 1)->tally.ordinal_end;
}

/* Returns the first batch that waits. */
static struct api_batch *fill_journal(void)
{
    for (;;) {
        struct api_stats stats;
        struct api_batch *b = put(LARGE_BYTES, 1);
        api_stats(bench.api[1], &stats);
        if (stats.puts_delayed > 0) {
            return b;
        }
    }
}

static void empty_journal(void)
{
    world_settle(&bench.world);
    assert_int_equal(store_sync(bench.world.broker[1].store, true), STATUS_OK);
    api_resume_puts(bench.api[1]);
    world_settle(&bench.world);
}

TEST(a_retry_at_the_next_leader_gets_the_first_ordinal_and_counts_once)
{
    begin();
    put(100, 3);
    const struct api_batch *original = put_numbered(0, 70000);
    assert_int_equal(done_count, 0);
    world_settle(&bench.world);
    assert_stored(original, 3);
    world_elect(&bench.world, 2, 3);
    connect_to(2);
    const struct api_batch *retry = put_numbered(0, 70000), *gap = put_numbered(70001, 1);
    const struct api_batch *next = put_numbered(70000, 2);
    world_settle(&bench.world);
    assert_stored(retry, 3);
    assert_int_equal(gap->error.status, STATUS_OUT_OF_ORDER);
    assert_stored(next, 70003);
    assert_int_equal(world_shard(&bench.world, 2)->counters.in_records, 2);
    end();
}

TEST(batches_wait_in_order_for_the_journal)
{
    begin();
    const struct api_batch *waiting = fill_journal(), *small = put(100, 1);
    assert_int_equal(ordinal_end(), count - 2);
    empty_journal();
    assert_stored(waiting, count - 2);
    assert_stored(small, count - 1);
    end();
}

TEST(batches_wait_in_order_while_too_many_of_their_producer_are_uncommitted)
{
    enum { MANY = 3 * PRODUCER_KAFKA_UNCOMMITTED_MAX };
    begin();
    for (uint32_t i = 0; i < MANY; i++) {
        put_numbered(i, 1);
    }
    assert_int_equal(ordinal_end(), PRODUCER_KAFKA_UNCOMMITTED_MAX);
    for (uint32_t i = 0; i < MANY; i++) {
        pass(10);
        assert_stored(&batches[i], i);
    }
    end();
}

TEST(a_batch_that_times_out_takes_those_behind_it_along)
{
    begin();
    struct api_batch *waiting = fill_journal();
    fake_timers_fire(now_ms() + PATIENCE_MS / 2);
    const struct api_batch *behind = put(100, 1);
    assert_int_equal(done_count, 0);
    fake_timers_fire(now_ms() + PATIENCE_MS / 2);
    assert_int_equal(waiting->error.status, STATUS_TIMEOUT);
    assert_int_equal(behind->error.status, STATUS_NOT_LEADER);
    empty_journal();
    assert_int_equal(put(100, 1)->error.status, STATUS_NOT_LEADER);
    assert_int_equal(ordinal_end(), count - 3);
    end();
}

TEST(a_leader_that_loses_its_epoch_is_uncertain_of_what_it_has_appended)
{
    begin();
    bench.world.broker[1].cut = true;
    const struct api_batch *appended = put(100, 1);
    world_elect(&bench.world, 2, 3);
    bench.world.broker[1].cut = false;
    world_elect(&bench.world, 2, 4);
    assert_int_equal(appended->error.status, STATUS_UNCERTAIN);
    connect_to(1);
    assert_int_equal(put(100, 1)->error.status, STATUS_NOT_LEADER);
    end();
}

TEST(a_batch_waits_briefly_for_an_announced_leadership)
{
    begin();
    describe_shard(0, 2);
    connect_to(2);
    const struct api_batch *early = put(100, 1);
    pass(500);
    assert_int_equal(early->error.status, STATUS_NOT_LEADER);
    connect_to(2);
    const struct api_batch *in_time = put(100, 1);
    world_elect(&bench.world, 2, 3);
    pass(10);
    assert_stored(in_time, 0);
    end();
}

/* The stream was switched off and on, and the new epoch has not been granted yet. */
TEST(the_leader_of_an_earlier_topic_takes_nothing_for_a_later_one)
{
    begin();
    struct api_batch *b = make(100, 1);
    b->link.first_epoch = 3;
    api_write(writer, b);
    world_settle(&bench.world);
    assert_int_equal(b->error.status, STATUS_NOT_LEADER);
    assert_int_equal(ordinal_end(), 0);
    end();
}

TEST(what_waits_of_a_closed_connection_is_stored_only_if_nobody_would_send_it_again)
{
    begin();
    fill_journal()->is_unanswered = true;
    const struct api_batch *answered = put(100, 1);
    api_writer_abandon(writer);
    empty_journal();
    assert_stored(answered - 1, count - 2);
    assert_int_equal(answered->error.status, STATUS_CANCELLED);
    end();
}

TEST(a_stream_limit_takes_whole_batches_and_bounds_the_debt)
{
    begin();
    describe_shard(1000, 1);
    const struct api_batch *within = put(1000, 1), *over = put(2500, 5), *far = put(9500, 1);
    const struct api_batch *held = put(100, 1);
    pass(1999);
    assert_int_equal(within->throttle_ms, 0);
    assert_int_equal(over->throttle_ms, 2500);
    assert_int_equal(far->throttle_ms, API_THROTTLE_MS_MAX);
    assert_stored(far, 6);
    assert_int_equal(done_count, 3);
    pass(10);
    assert_stored(held, 7);
    put(100, 1); /* it waits, and is refused when the broker stops */
    end();
    assert_int_equal(batches[4].error.status, STATUS_CLOSING);
}

TEST(a_teams_rate_delays_batches_and_its_stored_bytes_refuse_all_but_retries)
{
    static char name[] = "s", *prefixes[] = {name};
    Weir__Team team = {.name = name, .prefixes = prefixes, .n_prefixes = 1}, *teams = &team;
    const Weir__ClusterSettings settings = {.teams = &teams, .n_teams = 1};
    struct quotas *quotas = quotas_new();
    team.write_bytes = team.stored_bytes = 1000;
    quotas_on_settings(quotas, &settings, 1);
    begin();
    api_free(bench.api[1]);
    bench.api[1] = api_new(&(struct api_options){.shards = bench.world.broker[1].shards,
                                                 .route = bench.route,
                                                 .broker = 1,
                                                 .quotas = quotas});
    connect_to(1);
    put(1300, 1);
    const struct api_batch *delayed = put_numbered(0, 1);
    pass(290);
    assert_int_equal(done_count, 1);
    pass(20);
    assert_stored(delayed, 1);
    assert_int_equal(delayed->throttle_ms, 300);

    Weir__TeamShares__Share share = {.team = name,
                                     .millionths = 1000000,
                                     .stored_quota = team.stored_bytes,
                                     .storage = WEIR__TEAM_SHARES__SHARE__STORAGE__FULL},
                            *shares = &share;
    quotas_on_shares(quotas, now_ms(), &(Weir__TeamShares){.shares = &shares, .n_shares = 1});
    const struct api_batch *retry = put_numbered(0, 1), *refused = put_numbered(1, 1);
    pass(0);
    assert_stored(retry, 1);
    assert_int_equal(refused->error.status, STATUS_THROTTLED);
    assert_non_null(strstr(refused->error.text, "stored bytes"));
    end();
    quotas_free(quotas);
}

/* ---- native puts ---- */

static enum status put_native(struct bytes batch)
{
    Weir__Put message = WEIR__PUT__INIT;
    struct fake_call call;
    message.shard = SHARD_ID;
    fake_call_init(&call, RPC_PUT, &message.base, batch);
    assert_true(api_called(bench.api[1], &call.call));
    world_settle(&bench.world);
    enum status status = call.status;
    fake_call_release(&call);
    return status;
}

/* A plain record, and an aggregate. */
static enum status put_aggregate(uint32_t inside, uint32_t outside)
{
    struct kpl_builder aggregate = {0};
    struct batch_builder batch = {0};
    struct record record = {.key = bytes_of_string("key"), .data = bytes_of_string("data")};
    assert_int_equal(batch_builder_add(&batch, &record), STATUS_OK);
    for (uint32_t i = 0; i < inside + outside; i++) {
        struct record user = record;
        user.has_hash_key = true;
        user.hash_key.high = i < inside ? 1 : UINT64_MAX;
        assert_int_equal(kpl_builder_add(&aggregate, &user, SIZE_MAX), STATUS_OK);
    }
    assert_int_equal(kpl_builder_finish(&aggregate, &record.data), STATUS_OK);
    assert_int_equal(batch_builder_add(&batch, &record), STATUS_OK);
    enum status status = put_native(batch_builder_finish(&batch, 0, 0, 0));
    batch_builder_release(&batch);
    kpl_builder_release(&aggregate);
    return status;
}

TEST(an_aggregate_takes_an_ordinal_for_each_record_that_belongs_into_the_shard)
{
    begin();
    assert_int_equal(put_native(world_batch(2, 0, 0, 0)), STATUS_OK);
    assert_int_equal(put_aggregate(3, 2), STATUS_BUSY); /* the metadata lack the shard */
    describe_shard(0, 1);
    assert_int_equal(put_aggregate(3, 2), STATUS_OK);
    assert_int_equal(ordinal_end(), 2 + 1 + 3);
    assert_int_equal(put_aggregate(0, 2), STATUS_OK);
    assert_int_equal(ordinal_end(), 6 + 1);
    assert_int_equal(world_shard(&bench.world, 1)->tally.created_max_ms, bench.world.wall_ms);
    end();
}

TEST(a_native_producer_cannot_send_kafkas_codec)
{
    begin();
    put_numbered(0, 1);
    struct bytes batch = world_batch(1, PRODUCER, 0, 0);
    struct batch_header h;
    assert_int_equal(batch_header_decode(batch, &h), STATUS_OK);
    h.codec = CODEC_KAFKA;
    batch_header_encode(&h, (uint8_t *)(uintptr_t)batch.data);
    assert_int_equal(put_native(batch), STATUS_UNSUPPORTED);
    end();
}
