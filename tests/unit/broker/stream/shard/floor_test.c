/* The floor in real shards and stores: docs/internals/kafka.md, "Deleting records". */
#include "broker/stream/shard/floor.h"

#include "broker/storage/log/identity.h"
#include "broker/stream/shard/archive.h"
#include "broker/stream/shard/base.h"
#include "tests/support/test.h"
#include "tests/unit/broker/stream/shard/world.h"

static void put_records(struct world *w, uint32_t leader, uint32_t count)
{
    struct world_put p;
    world_put(w, leader, world_batch(count, 0, 0, 0), &p);
    world_settle(w);
    assert_int_equal(p.put.status, STATUS_OK);
}

/* Ordinal N is at offset N + 1, behind the EPOCH_START. */
static struct shard *open_with_ten_records(struct world *w)
{
    world_open(w);
    w->has_ordinals = true;
    world_elect(w, 1, 1);
    put_records(w, 1, 10);
    return world_shard(w, 1);
}

static void count_answer(struct shard_put *put)
{
    CONTAINER_OF(put, struct world_put, put)->done++;
}

static enum status propose_floor(struct shard *shard, uint64_t ordinal, struct world_put *p)
{
    *p = (struct world_put){.put.done = count_answer};
    const struct batch_floor floor = {
        .offset = ordinal + 1, .ordinal = ordinal, .newest_ms = 1000 + ordinal};
    return shard_put_floor(shard, floor, &p->put, &p->error);
}

static void raise_floor(struct world *w, uint32_t leader, uint64_t ordinal)
{
    struct world_put p;
    assert_int_equal(propose_floor(world_shard(w, leader), ordinal, &p), STATUS_OK);
    world_settle(w);
    assert_int_equal(p.done, 1);
    assert_int_equal(p.put.status, STATUS_OK);
}

static void expect_floor(struct shard *shard, uint64_t ordinal)
{
    assert_int_equal(shard_deleted(shard).ordinal, ordinal);
    assert_int_equal(shard_deleted(shard).newest_ms, 1000 + ordinal);
    assert_int_equal(shard_check_floor(shard, ordinal), STATUS_EXPIRED);
    assert_int_equal(shard_check_floor(shard, ordinal + 1), STATUS_OK);
}

static void reconnect(struct world *w, uint32_t broker)
{
    w->broker[broker].cut = false;
    for (uint32_t id = 1; id <= WORLD_BROKERS; id++) {
        shards_peer_up(w->broker[id].shards, (struct replica_id){.broker = broker}, 0);
    }
    world_settle(w);
}

TEST(a_floor_counts_from_its_commit_and_only_one_waits_for_it)
{
    struct world w = {0};
    struct shard *shard = open_with_ten_records(&w);
    struct world_put first, second;
    assert_int_equal(propose_floor(shard, 4, &first), STATUS_OK);
    assert_int_equal(propose_floor(shard, 6, &second), STATUS_BUSY);
    assert_int_equal(shard_check_floor(shard, 1), STATUS_OK);
    world_settle(&w);
    expect_floor(shard, 4);
    assert_int_equal(shard_first(shard), 5);
    assert_int_equal(propose_floor(shard, 4, &second), STATUS_EXISTS);
    assert_int_equal(propose_floor(world_shard(&w, 2), 6, &second), STATUS_NOT_LEADER);
    for (uint32_t id = 1; id <= WORLD_BROKERS; id++) {
        struct identity identity;
        assert_int_not_equal(shard_check_floor(world_shard(&w, id), 4), STATUS_OK);
        assert_int_equal(disk_identity_read(disk_os(), w.broker[id].dir, &identity), STATUS_OK);
        assert_int_equal(identity.format, DIRECTORY_WITH_FLOORS);
    }
    world_close(&w);
}

TEST(a_truncation_takes_an_uncommitted_floor_back)
{
    struct world w = {0};
    struct shard *shard = open_with_ten_records(&w);
    struct world_put lost;
    raise_floor(&w, 1, 4);
    w.broker[1].cut = true;
    assert_int_equal(propose_floor(shard, 8, &lost), STATUS_OK);
    world_settle(&w);
    world_elect(&w, 2, 2);
    reconnect(&w, 1);
    put_records(&w, 2, 1);
    assert_int_equal(lost.put.status, STATUS_UNCERTAIN);
    expect_floor(shard, 4);
    world_close(&w);
}

TEST(a_restarted_replica_serves_nothing_until_it_knows_its_floor)
{
    struct world w = {0};
    struct shard *leader = open_with_ten_records(&w);
    raise_floor(&w, 1, 4);
    for (int has_snapshot = 0; has_snapshot < 2; has_snapshot++) {
        world_restart(&w, 2);
        assert_int_not_equal(shard_check_floor(world_shard(&w, 2), 4), STATUS_OK);
        reconnect(&w, 2);
        assert_int_equal(shard_append_roll(leader), STATUS_OK);
        put_records(&w, 1, 1);
        expect_floor(world_shard(&w, 2), 4);
    }
    world_close(&w);
}

TEST(an_installed_copy_gets_the_floor_that_its_log_lacks)
{
    struct world w = {0};
    struct shard *leader = open_with_ten_records(&w);
    w.broker[3].cut = true;
    raise_floor(&w, 1, 4);
    assert_int_equal(shard_append_roll(leader), STATUS_OK);
    world_settle(&w);
    uint64_t roll = leader->end - 1;
    put_records(&w, 1, 1);
    assert_int_equal(shard_retain(leader, roll), STATUS_OK);
    reconnect(&w, 3);
    put_records(&w, 1, 1);
    assert_int_equal(world_shard(&w, 3)->log_start, roll);
    assert_int_equal(shard_deleted(world_shard(&w, 3)).ordinal, 4);
    world_close(&w);
}

TEST(floors_are_not_counted_as_records_and_may_follow_a_seal)
{
    struct world w = {0};
    struct shard *shard = open_with_ten_records(&w);
    raise_floor(&w, 1, 2);
    world_elect(&w, 1, 2);
    raise_floor(&w, 1, 3);
    assert_int_equal(shard_seal(shard), STATUS_OK);
    world_settle(&w);
    raise_floor(&w, 1, 4);
    assert_int_equal(shard_count_records(shard, shard_first(shard), shard->commit), 6);
    assert_int_equal(shard_log_records(shard->log, shard->commit, shard->seal_end).end, 11);
    assert_int_equal(shard_deleted_end(shard), 5);
    raise_floor(&w, 1, 10);
    assert_int_equal(shard_deleted_end(shard), shard->commit);
    world_close(&w);
}

static void expect_ten_records(struct shard *shard)
{
    assert_int_equal(shard_count_records(shard, 11, shard->commit), 0);
    assert_int_equal(shard_log_records(shard->log, shard->commit, 0).end, 11);
}

TEST(an_unfinished_pass_is_not_counted_as_records_by_the_next_leader)
{
    for (int variant = 0; variant < 4; variant++) {
        const bool restarts = variant % 2 != 0;
        const int chunks = variant / 2 * 3;
        const struct base_part part = {BATCH_CHUNK, .payload = bytes_of_string("kept")};
        struct world w = {0};
        struct shard *shard = open_with_ten_records(&w);
        const struct batch_base begun = {.next_cut = shard_next_cut(shard)};
        assert_int_equal(shard_put_base(shard, begun, NULL), STATUS_OK);
        world_settle(&w);
        for (int i = 0; i < chunks; i++) {
            struct world_put p = {.put.done = count_answer};
            assert_int_equal(shard_put_base_part(shard, &part, &p.put, &p.error), STATUS_OK);
            world_settle(&w);
            assert_int_equal(p.done, 1);
        }
        expect_ten_records(shard);
        if (restarts) {
            world_restart(&w, 2);
        }
        world_elect(&w, 2, 2);
        shard = world_shard(&w, 2);
        expect_ten_records(shard);
        assert_int_equal(shard_put_base(shard, begun, NULL), STATUS_OK);
        world_settle(&w);
        expect_ten_records(shard);
        put_records(&w, 2, 2);
        assert_int_equal(shard_count_records(shard, 0, shard->commit), 12);
        world_close(&w);
    }
}
