/* What a read is about besides records: whether what a leader has is what is newest, and whose turn
 * it is to subscribe. */

#include "base/trace.h"
#include "broker/stream/api/api.h"
#include "proto/schema/data.pb-c.h"
#include "tests/support/test.h"
#include "tests/unit/broker/stream/api/fake_net.h"
#include "tests/unit/broker/stream/shard/world.h"

struct bench {
    struct world world;
    struct route *route;
    struct api *api;
    bool leads; /* what the others say */
    int asked;
    bool is_slow; /* the test itself answers `waiting` */
    struct api_tip *waiting;
};

static void confirm(void *context, struct api_tip *tip)
{
    struct bench *b = context;
    b->asked++;
    if (b->is_slow) {
        b->waiting = tip;
    } else {
        tip->done(tip, b->leads);
    }
}

static void bench_open(struct bench *b)
{
    static const uint8_t cluster[CLUSTER_ID_BYTES];
    *b = (struct bench){.leads = true};
    world_open(&b->world);
    b->route = route_new(cluster);
    const struct api_options options = {.shards = b->world.broker[1].shards,
                                        .route = b->route,
                                        .broker = 1,
                                        .confirm = confirm,
                                        .context = b};
    b->api = api_new(&options);
    assert_non_null(b->api);
    world_elect(&b->world, 1, 1);
}

static void bench_close(struct bench *b)
{
    api_close(b->api);
    world_close(&b->world);
    api_free(b->api);
    route_free(b->route);
}

/* Whether the response reaches the tip. It comes in any case: positions are never wrong. */
static bool reaches_tip(struct bench *b, Weir__Read message)
{
    struct fake_call call;
    message.shard = SHARD_ID;
    fake_call_init(&call, RPC_READ, &message.base, (struct bytes){0});
    assert_true(api_called(b->api, &call.call));
    assert_int_equal(call.replies, 1);
    assert_int_equal(call.status, STATUS_OK);
    Weir__ReadReply *reply = weir__read_reply__unpack(NULL, call.body.size, call.body.data);
    assert_non_null(reply);
    bool tip = reply->tip;
    weir__read_reply__free_unpacked(reply, NULL);
    fake_call_release(&call);
    return tip;
}

static bool read_end(struct bench *b, bool wants)
{
    Weir__Read message = WEIR__READ__INIT;
    message.offset = world_shard(&b->world, 1)->commit;
    message.tip = wants;
    return reaches_tip(b, message);
}

TEST(get_records_learns_of_the_tip_with_the_last_batch)
{
    struct bench b;
    bench_open(&b);
    assert_true(world_shard(&b.world, 1)->commit > 0);
    world_shard(&b.world, 1)->confirmed_ms = 0;
    fake_timers_fire(3000);
    Weir__Read message = WEIR__READ__INIT;
    message.tip = true;
    assert_false(reaches_tip(&b, message)); /* a native reader does not wait for it */
    assert_int_equal(b.asked, 0);
    message.limit = WEIR__READ__LIMIT__CALL;
    b.leads = false;
    assert_false(reaches_tip(&b, message));
    b.leads = true;
    assert_true(reaches_tip(&b, message));
    assert_true(reaches_tip(&b, message));
    assert_int_equal(b.asked, 2);
    bench_close(&b);
}

TEST(a_leader_makes_sure_once_a_second)
{
    struct bench b;
    bench_open(&b);
    world_shard(&b.world, 1)->confirmed_ms = 0;
    fake_timers_fire(5000);
    assert_false(read_end(&b, false)); /* nobody wants to know: nobody is asked */
    assert_int_equal(b.asked, 0);
    assert_true(read_end(&b, true));
    fake_timers_fire(5000 + API_TIP_MS);
    assert_true(read_end(&b, true));
    assert_int_equal(b.asked, 1);
    fake_timers_fire(5001 + API_TIP_MS);
    assert_true(read_end(&b, true));
    assert_int_equal(b.asked, 2);
    bench_close(&b);
}

TEST(one_that_may_be_deposed_says_that_it_does_not_know)
{
    struct bench b;
    bench_open(&b);
    world_shard(&b.world, 1)->confirmed_ms = 0;
    fake_timers_fire(9000);
    b.leads = false;
    assert_false(read_end(&b, true));
    assert_int_equal(b.asked, 1);
    b.leads = true;
    assert_true(read_end(&b, true));
    bench_close(&b);
}

/* Returns the batch's offset. */
static uint64_t commit_at(struct bench *b, uint64_t wall_ms)
{
    struct world_put put;
    uint64_t offset = world_shard(&b->world, 1)->commit;
    b->world.wall_ms = wall_ms;
    world_put(&b->world, 1, world_batch(3, 0, 0, 0), &put);
    world_settle(&b->world);
    assert_int_equal(world_shard(&b->world, 1)->commit, offset + 3);
    return offset;
}

TEST(a_search_by_time_finds_what_is_committed_while_the_leader_is_confirmed)
{
    struct bench b;
    bench_open(&b);
    b.is_slow = true;
    struct fake_call call;
    Weir__Resolve message = WEIR__RESOLVE__INIT;
    message.shard = SHARD_ID;
    message.type = WEIR__POSITION_TYPE__POSITION_AT_TIMESTAMP;
    message.timestamp_ms = b.world.wall_ms + 100;
    fake_call_init(&call, RPC_RESOLVE, &message.base, (struct bytes){0});
    assert_true(api_called(b.api, &call.call));
    while (b.waiting == NULL) {
        assert_int_equal(call.replies, 0);
        world_turn(&b.world, 1);
    }
    (void)commit_at(&b, message.timestamp_ms - 1);
    uint64_t wanted = commit_at(&b, message.timestamp_ms);
    b.waiting->done(b.waiting, true);
    while (call.replies == 0) {
        assert_int_equal(b.asked, 1);
        world_turn(&b.world, 1);
    }
    assert_int_equal(call.status, STATUS_OK);
    Weir__Position *position = weir__position__unpack(NULL, call.body.size, call.body.data);
    assert_non_null(position);
    assert_int_equal(position->offset, wanted);
    weir__position__free_unpacked(position, NULL);
    fake_call_release(&call);
    bench_close(&b);
}

/* The first read of a consumer's subscription. */
static enum status subscribe(struct bench *b, enum rpc_role role, uint64_t subscription)
{
    struct fake_call call;
    Weir__Read message = WEIR__READ__INIT;
    message.shard = SHARD_ID;
    message.offset = world_shard(&b->world, 1)->commit;
    message.consumer = 77;
    message.subscription = subscription;
    message.begin = true;
    fake_call_init(&call, RPC_READ, &message.base, (struct bytes){0});
    call.call.caller.role = role;
    assert_true(api_called(b->api, &call.call));
    assert_int_equal(call.replies, 1);
    fake_call_release(&call);
    return call.status;
}

TEST(only_brokers_speak_for_consumers)
{
    struct bench b;
    bench_open(&b);
    assert_int_equal(subscribe(&b, RPC_ROLE_USER, 1), STATUS_OK);
    assert_int_equal(subscribe(&b, RPC_ROLE_BROKER, 2), STATUS_OK);
    assert_int_equal(subscribe(&b, RPC_ROLE_BROKER, 3), STATUS_IN_USE);
    assert_int_equal(subscribe(&b, RPC_ROLE_USER, 4), STATUS_OK);
    bench_close(&b);
}

BEFORE_TESTS
{
    trace_set_sink(NULL);
}
