/* Puts that find the journal full. It stays full until the test lets the disk finish. */
#include "broker/stream/api/api.h"
#include "proto/schema/data.pb-c.h"
#include "tests/support/test.h"
#include "tests/unit/broker/stream/api/bench.h"
#include "tests/unit/broker/stream/api/fake_net.h"

enum { DATA_BYTES = 256 * 1024, CALLS = 1024, PRODUCER = 5 };

static struct bench bench;
static struct fake_call calls[CALLS];
static uint32_t count;

static struct fake_call *put_batch(struct bytes batch, uint64_t deadline_ms)
{
    Weir__Put message = WEIR__PUT__INIT;
    message.shard = SHARD_ID;
    assert_true(count < CALLS);
    struct fake_call *call = &calls[count++];
    fake_call_init(call, RPC_PUT, &message.base, batch);
    call->call.deadline_ms = deadline_ms;
    assert_true(api_called(bench.api[1], &call->call));
    return call;
}

static struct fake_call *put(size_t bytes, uint64_t deadline_ms)
{
    static const uint8_t data[DATA_BYTES];
    struct batch_builder builder = {0};
    const struct record record = {.key = bytes_of_string("key"), .data = bytes_of(data, bytes)};
    assert_int_equal(batch_builder_add(&builder, &record), STATUS_OK);
    struct fake_call *call = put_batch(batch_builder_finish(&builder, 0, 0, 0), deadline_ms);
    batch_builder_release(&builder); /* it was only borrowed */
    return call;
}

static void fill_journal(void)
{
    bench_open(&bench);
    count = 0;
    (void)put_batch(world_batch(1, PRODUCER, 0, 0), UINT64_MAX);
    world_settle(&bench.world);
    for (struct api_stats stats = {0}; stats.puts_delayed == 0; api_stats(bench.api[1], &stats)) {
        assert_false(put(DATA_BYTES, UINT64_MAX)->over);
    }
}

static void end(void)
{
    bench_close(&bench);
    assert_int_equal(fake_timers_count(), 0);
    for (uint32_t i = 0; i < count; i++) {
        assert_int_equal(calls[i].replies, 1);
        fake_call_release(&calls[i]);
    }
}

TEST(a_small_put_does_not_overtake_one_that_waits)
{
    fill_journal();
    const struct shard *shard = world_shard(&bench.world, 1);
    uint64_t end_before = shard->end;
    assert_false(put(1, UINT64_MAX)->over);
    api_resume_puts(bench.api[1]);
    assert_int_equal(shard->end, end_before);
    assert_int_equal(store_sync(bench.world.broker[1].store, true), STATUS_OK);
    api_resume_puts(bench.api[1]);
    assert_int_equal(shard->end, end_before + 2);
    end();
}

TEST(puts_get_a_fifth_of_the_room_that_replication_wants_too)
{
    fill_journal();
    struct api *api = bench.api[1];
    const struct shard *shard = world_shard(&bench.world, 1);
    uint64_t end_before = shard->end;
    assert_false(put(DATA_BYTES, UINT64_MAX)->over);
    api_note_overtaking(api, 3 * (uint64_t)DATA_BYTES);
    assert_true(api_resume_overtaken_puts(api));
    api_note_overtaking(api, 2 * (uint64_t)DATA_BYTES);
    assert_false(api_resume_overtaken_puts(api));
    assert_int_equal(store_sync(bench.world.broker[1].store, true), STATUS_OK);
    assert_true(api_resume_overtaken_puts(api));
    assert_int_equal(shard->end, end_before + 1);
    end();
}

TEST(a_put_is_rejected_when_cancelled_late_or_beyond_the_bound)
{
    fill_journal();
    uint64_t now_ms = net_now_ms(NULL), end_before = world_shard(&bench.world, 1)->end;
    struct fake_call *cancelled = put(1, UINT64_MAX), *late = put(1, now_ms + 1000);
    cancelled->call.cancelled(&cancelled->call);
    assert_true(cancelled->over);
    fake_timers_fire(now_ms + 500);
    assert_false(late->over);
    fake_timers_fire(now_ms + 900);
    assert_int_equal(late->status, STATUS_BUSY);
    uint32_t waiting = 1;
    while (!put(DATA_BYTES, UINT64_MAX)->over) {
        waiting++;
    }
    assert_int_equal(calls[count - 1].status, STATUS_BUSY);
    assert_int_equal(waiting, API_QUEUED_BYTES_MAX / DATA_BYTES - 1);
    assert_int_equal(world_shard(&bench.world, 1)->end, end_before);
    end();
    assert_int_equal(calls[count - 2].status, STATUS_CLOSING);
}

TEST(a_batch_that_is_stored_already_does_not_wait)
{
    fill_journal();
    const struct fake_call *again = put_batch(world_batch(1, PRODUCER, 0, 0), UINT64_MAX);
    const struct fake_call *next = put_batch(world_batch(1, PRODUCER, 0, 1), UINT64_MAX);
    world_turn(&bench.world, 1);
    assert_true(again->over);
    assert_int_equal(again->status, STATUS_OK);
    assert_false(next->over);
    end();
}
