/* More tokens than one snapshot holds, against real stores. */
#include <stdio.h>

#include "broker/stream/shard/archive.h"
#include "broker/stream/shard/internal.h"
#include "broker/stream/shard/spill.h"
#include "broker/stream/shard/token_table.h"
#include "tests/support/test.h"
#include "tests/unit/broker/stream/shard/world.h"

enum { CALLS = 2 * TOKENS_ENCODED_MAX + 16384, AT_ONCE = 4096 };

static struct bytes batch_of_call(uint32_t call, struct batch_header *h)
{
    struct bytes batch = world_batch(1, 0, 0, 0);
    assert_int_equal(batch_header_decode(batch, h), STATUS_OK);
    put_u64(h->dedup_token, (call + 1) * UINT64_C(0x9e3779b97f4a7c15));
    batch_header_encode(h, (uint8_t *)(uintptr_t)batch.data);
    return batch;
}

/* Broker 3 gets none of them. */
static void put_many_calls(struct world *w, uint32_t calls_per_segment)
{
    static struct world_put put[AT_ONCE];
    struct batch_header h;
    w->segment_bytes = calls_per_segment * (uint32_t)batch_of_call(0, &h).size;
    world_open(w);
    w->broker[3].cut = true;
    world_elect(w, 1, 1);
    for (uint32_t i = 0; i < CALLS; i++, w->wall_ms++) {
        world_put(w, 1, batch_of_call(i, &h), &put[i % AT_ONCE]);
        assert_int_equal(put[i % AT_ONCE].refused, STATUS_OK);
        if ((i + 1) % AT_ONCE == 0) {
            world_settle(w);
            world_await_spill(world_shard(w, 1));
            world_await_spill(world_shard(w, 2));
            assert_int_equal(store_sync(w->broker[1].store, true), STATUS_OK);
            assert_int_equal(store_sync(w->broker[2].store, true), STATUS_OK);
        }
    }
}

static void assert_calls_are_in(struct buf *snapshot, uint32_t first, uint64_t end)
{
    struct producer_table *table = producer_table_new();
    assert_int_equal(producer_table_decode(table, buf_bytes(snapshot)), STATUS_OK);
    for (uint32_t i = first; i < end; i++) {
        struct batch_header h;
        uint64_t original;
        (void)batch_of_call(i, &h);
        assert_int_equal(producer_table_check(table, &h, 0, &original), STATUS_EXISTS);
        assert_int_equal(original, i + 1);
    }
    producer_table_free(table);
    buf_release(snapshot);
}

static void restart_after_many_calls(uint32_t calls_per_segment)
{
    struct batch_header h;
    struct world w = {0};
    put_many_calls(&w, calls_per_segment);
    world_restart(&w, 2);
    world_elect(&w, 2, 2);
    struct shard *shard = world_shard(&w, 2);
    while (!shard->producers_built) {
        world_settle(&w);
    }
    world_await_spill(shard);
    /* A search for each call would read a chunk for each. */
    for (uint32_t end = CALLS; end > 0; end -= TOKENS_ENCODED_MAX / 4) {
        struct buf known = {0};
        enum status status = spill_encode(shard, end + 1, &known);
        world_await_spill(shard);
        assert_int_equal(status == STATUS_BUSY ? spill_encode(shard, end + 1, &known) : status,
                         STATUS_OK);
        assert_calls_are_in(&known, end - TOKENS_ENCODED_MAX / 4, end);
    }
    (void)batch_of_call(CALLS, &h);
    assert_int_equal(shard_has(shard, &h), 0);

    struct world_put retry;
    world_put(&w, 2, batch_of_call(7, &h), &retry);
    assert_int_equal(retry.refused, STATUS_BUSY);
    world_await_spill(shard);
    world_put(&w, 2, batch_of_call(7, &h), &retry);
    world_settle(&w);
    assert_true(retry.done == 1 && retry.put.duplicate);
    assert_int_equal(retry.put.base_offset, 8);

    struct log_segment last;
    struct buf sent = {0}; /* to a new replica, which may run release 1.0 */
    assert_true(shard_log_segment_near(shard->log, CALLS, &last));
    assert_int_equal(shard_producers_at(shard, last.base, &sent), STATUS_OK);
    assert_int_equal(get_u32(sent.data + 4), TOKENS_ENCODED_MAX);
    buf_release(&sent);
    world_close(&w);
}

TEST(a_restart_merges_overlapping_snapshots)
{
    restart_after_many_calls(20000);
}

TEST(a_restart_remembers_a_segment_of_more_tokens_than_a_snapshot_usually_has)
{
    restart_after_many_calls(TOKENS_ENCODED_MAX + 4096);
}

TEST(a_new_replica_of_an_archived_shard_begins_where_it_learns_all_calls)
{
    struct world w = {0};
    put_many_calls(&w, 20000);
    w.local_s = 3600;
    w.since_ms = 1;
    struct shard *leader = world_shard(&w, 1);
    struct shard_tell tell = {.since_ms = 1};
    struct shard_tell_result result;
    assert_int_equal(shard_log_point_at(leader->log, leader->commit, &tell.tip), STATUS_OK);
    assert_int_equal(shard_archive_tell(leader, &tell, &result), STATUS_OK);
    uint64_t start = leader->archive->copy_start;
    assert_true(start > 20000);
    struct buf sent = {0};
    assert_int_equal(shard_producers_at(leader, start, &sent), STATUS_OK);
    assert_calls_are_in(&sent, 0, start - 1);

    char command[160]; /* as a power cut may */
    (void)snprintf(command, sizeof(command), "rm %s/shards/*/*.producers", w.broker[1].dir);
    assert_int_equal(system(command), 0);
    assert_int_equal(shard_producers_at(leader, start, &sent), STATUS_BUSY);
    world_await_spill(leader);
    assert_int_equal(shard_producers_at(leader, start, &sent), STATUS_OK);
    assert_calls_are_in(&sent, 0, start - 1);

    w.wall_ms += TOKEN_EXPIRY_MS;
    shard_archive_refresh(leader);
    assert_true(leader->archive->copy_start > CALLS - 20000);

    world_restart(&w, 1);
    leader = world_shard(&w, 1);
    assert_int_equal(shard_producers_at(leader, start, &sent), STATUS_BUSY);
    while (!leader->producers_built) {
        world_settle(&w);
    }
    world_await_spill(leader);
    /* The new snapshots are queued until the store next writes to its segments. */
    assert_int_equal(shard_producers_at(leader, start, &sent), STATUS_BUSY);
    world_await_spill(leader);
    assert_int_equal(shard_producers_at(leader, start, &sent), STATUS_OK);
    assert_calls_are_in(&sent, 0, start - 1);
    world_close(&w);
}

TEST(a_table_that_is_too_large_to_send_keeps_its_tokens)
{
    enum { TOKENS = 100, PRODUCERS = 3000 };
    struct producer_table *table = producer_table_new();
    for (uint32_t i = 0; i < TOKENS + PRODUCERS * PRODUCER_BATCHES; i++) {
        struct batch_header h = {.count = 1, .producer_id = 1 + i % PRODUCERS};
        if (i < TOKENS) {
            (void)batch_of_call(i, &h);
        }
        h.base_offset = i + 1;
        assert_int_equal(producer_table_add(table, &h), STATUS_OK);
    }
    struct buf sent = {0};
    assert_int_equal(producer_table_encode(table, UINT64_MAX, &sent), STATUS_OK);
    assert_true(sent.size > PRODUCER_SNAPSHOT_SENT_MAX);
    assert_int_equal(producer_snapshot_shorten(&sent), STATUS_OK);
    assert_true(sent.size <= PRODUCER_SNAPSHOT_SENT_MAX);
    assert_calls_are_in(&sent, 0, TOKENS);
    producer_table_free(table);
}
