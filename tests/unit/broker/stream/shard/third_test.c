/* When puts are answered that are committed and lack their last copy, against real stores. */

#include "base/trace.h"
#include "tests/support/test.h"
#include "tests/unit/broker/stream/shard/world.h"

enum { WAIT_MS = 1000 }; /* world_settle() lets some ten milliseconds pass */

/* Broker 1 leads, and has seen that all others keep up; then 3 is silent, though connected. */
static void open_world(struct world *w, struct world_put *put)
{
    *w = (struct world){0};
    world_open(w);
    w->third_ms = WAIT_MS;
    world_elect(w, 1, 1);
    for (int i = 0; i < 2; i++) {
        world_put(w, 1, world_batch(1, 0, 0, 0), put);
        world_settle(w);
        assert_int_equal(put->done, 1);
    }
    assert_int_equal(shards_two_copies(w->broker[1].shards),
                     1); /* 3 had not shown yet that it does */
    w->broker[3].cut = true;
    world_put(w, 1, world_batch(3, 5, 0, 0), put);
    world_settle(w);
    assert_int_equal(world_shard(w, 1)->commit, world_shard(w, 1)->end);
    assert_int_equal(put->done, 0);
}

static void tick(struct world *w, uint64_t ms)
{
    w->now_ms += ms;
    shards_tick(w->broker[1].shards);
    world_settle(w);
}

TEST(a_put_is_answered_when_its_time_is_over)
{
    struct world w;
    struct world_put put;
    open_world(&w, &put);
    assert_true(shards_deadline(w.broker[1].shards) <= w.now_ms + WAIT_MS);
    tick(&w, WAIT_MS / 2);
    assert_int_equal(put.done, 0);
    tick(&w, WAIT_MS / 2);
    assert_int_equal(put.done, 1);
    assert_int_equal(put.put.status, STATUS_OK);
    assert_int_equal(shards_two_copies(w.broker[1].shards), 1 + 3);
    struct shard_lack lack;
    shard_lack(world_shard(&w, 1), &lack);
    assert_true(lack.lag_ms >= WAIT_MS);
    world_close(&w);
}

TEST(a_follower_lags_only_when_the_commit_that_it_lacks_is_old)
{
    struct world w;
    struct world_put put;
    struct shard_counters counters;
    struct shard_lack lack;
    open_world(&w, &put);
    w.now_ms += 1000;
    shard_observe(world_shard(&w, 1), &counters);
    w.now_ms += 400;
    shard_observe(world_shard(&w, 1), &counters);
    shard_lack(world_shard(&w, 1), &lack);
    assert_true(lack.whole);
    for (int i = 0; i < 2; i++) {
        w.now_ms += 100;
        shard_lack(world_shard(&w, 1), &lack);
        assert_int_equal(lack.missing, 3);
        shard_observe(world_shard(&w, 1), &counters);
    }
    world_close(&w);
}

TEST(readers_do_not_wait_for_it)
{
    struct world w;
    struct world_put put;
    open_world(&w, &put);
    struct buf all = {0};
    world_read_all(&w, 1, &all);
    assert_true(all.size > 0);
    buf_release(&all);
    assert_int_equal(put.done, 0);
    world_close(&w);
}

TEST(a_retry_waits_as_its_original_does)
{
    struct world w;
    struct world_put put, again = {0};
    open_world(&w, &put);
    world_put(&w, 1, world_batch(3, 5, 0, 0), &again);
    world_settle(&w);
    assert_int_equal(again.done, 0);
    tick(&w, WAIT_MS);
    assert_int_equal(again.done, 1);
    assert_true(again.put.duplicate);
    assert_int_equal(again.put.base_offset, put.put.base_offset);
    assert_int_equal(shards_two_copies(w.broker[1].shards), 1 + 3); /* counted once */
    world_close(&w);
}

TEST(what_is_committed_is_said_so_when_the_leadership_ends)
{
    struct world w;
    struct world_put put;
    open_world(&w, &put);
    world_elect(&w, 2, 2);
    assert_int_equal(put.done, 1);
    assert_int_equal(put.put.status, STATUS_OK);
    world_close(&w);
}

BEFORE_TESTS
{
    trace_set_sink(NULL);
}
