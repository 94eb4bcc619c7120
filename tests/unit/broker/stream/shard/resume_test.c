/* Grants that name the archived end: docs/internals/archive.md, A21 and A24. */
#include "broker/stream/shard/base.h"
#include "tests/support/test.h"
#include "tests/unit/broker/stream/shard/world.h"

#include <string.h>

static const uint64_t PRODUCER = PRODUCER_NAMED | 5;
static const struct log_point POINT = {.end = 100, .epoch = 3, .crc = 0xabcd};

/* The producer's sequence numbers 40 and 41 are at offsets 98 and 99. */
static struct shard_resume resume_with_producer(uint32_t generation)
{
    static uint8_t header[BATCH_HEADER_BYTES];
    struct batch_header h;
    memcpy(header, world_batch(2, PRODUCER, 1, 40).data, sizeof(header));
    batch_assign(
        header,
        &(struct batch_slot){.shard = SHARD_ID, .base_offset = 98, .append_ms = 5, .epoch = 3}, &h);
    return (struct shard_resume){
        .point = POINT, .generation = generation, .producers = bytes_of(header, sizeof(header))};
}

/* To broker 1. Does not settle. */
static enum status give(struct world *w, struct shard_grant grant)
{
    struct store_info info;
    store_info(w->broker[1].store, &info);
    grant.replica = (struct replica_id){.broker = 1, .disk_gen = 1};
    grant.boot = info.boot_id;
    grant.config = w->config;
    assert_int_equal(shard_fence(world_shard(w, 1), grant.epoch, &w->config), STATUS_OK);
    return shard_grant(world_shard(w, 1), &grant);
}

static struct shard *lead(struct world *w, struct shard_grant grant)
{
    assert_int_equal(give(w, grant), STATUS_OK);
    world_settle(w);
    assert_true(world_shard(w, 1)->open);
    return world_shard(w, 1);
}

static struct world_put put_at(struct world *w, uint32_t broker, uint32_t seq)
{
    static struct world_put put;
    world_put(w, broker, world_batch(2, PRODUCER, 1, seq), &put);
    world_settle(w);
    return put;
}

/* Broker 1 alone has survived, with records at offsets 1 and 2 and uncommitted ones at 3 and 4. */
static void open_survivor(struct world *w)
{
    world_open(w);
    world_elect(w, 1, 1);
    assert_int_equal(put_at(w, 1, 0).done, 1);
    w->broker[2].cut = w->broker[3].cut = true;
    assert_int_equal(put_at(w, 1, 2).done, 0);
    w->config.voter_count = 1;
    w->config.version++;
}

TEST(empty_replicas_go_on_at_the_archived_end)
{
    struct world w = {0};
    world_open(&w);
    struct shard_grant grant = {.epoch = 4, .generation = 3, .resume = resume_with_producer(2)};
    struct shard *shard = lead(&w, grant);
    uint64_t end = POINT.end + BATCH_LINEAGE_OFFSETS;
    for (uint32_t broker = 1; broker <= WORLD_BROKERS; broker++) {
        assert_int_equal(world_shard(&w, broker)->log_start, POINT.end);
        assert_int_equal(world_shard(&w, broker)->commit, end);
    }
    assert_int_equal(shard_count_records(shard, POINT.end, end), 0);
    struct world_put retry = put_at(&w, 1, 40);
    assert_true(retry.put.duplicate);
    assert_int_equal(retry.put.base_offset, 98);
    assert_int_equal(retry.put.generation, 2);

    world_elect(&w, 2, 5);
    assert_int_equal(put_at(&w, 2, 42).put.base_offset, end + 1);
    world_restart(&w, 1);
    grant.epoch = 6;
    shard = lead(&w, grant); /* the same point again */
    assert_int_equal(shard->commit, end + 4);
    assert_int_equal(put_at(&w, 1, 44).put.base_offset, end + 4);
    world_close(&w);
}

TEST(a_restart_before_the_epoch_start_loses_neither_generation_nor_producers)
{
    struct world w = {0};
    world_open(&w);
    uint64_t lsn;
    assert_int_equal(shard_log_install(world_shard(&w, 1)->log, &POINT, &lsn), STATUS_OK);
    world_restart(&w, 1);
    struct shard *shard = lead(
        &w, (struct shard_grant){.epoch = 4, .generation = 2, .resume = resume_with_producer(2)});
    assert_int_equal(shard->commit, POINT.end + 1); /* no LINEAGE */
    assert_int_equal(put_at(&w, 1, 42).put.base_offset, POINT.end + 1);
    world_close(&w);
}

TEST(a_survivor_that_lacks_the_point_keeps_its_committed_producers)
{
    for (int restarts = 0; restarts < 2; restarts++) {
        struct world w = {0};
        open_survivor(&w);
        if (restarts > 0) {
            world_restart(&w, 1);
        }
        struct shard *shard =
            lead(&w, (struct shard_grant){.epoch = 4, .generation = 1, .resume.point = POINT});
        assert_int_equal(shard->log_start, POINT.end);
        struct producer_newest newest;
        assert_int_equal(shard_producer(shard, PRODUCER, &newest), STATUS_OK);
        assert_int_equal(newest.next_seq, 2);
        world_close(&w);
    }
}

/* The archive may begin at its cut already. */
TEST(a_survivor_that_lacks_the_point_keeps_a_base_whose_commit_it_has_missed)
{
    struct world w = {0};
    open_survivor(&w);
    const struct batch_base base = {.cut = 1, .directory = 2, .next_cut = 4};
    assert_int_equal(shard_put_base(world_shard(&w, 1), base, NULL), STATUS_OK);
    world_settle(&w);
    assert_int_equal(shard_newest_base(world_shard(&w, 1)).end, 0);
    struct shard *shard =
        lead(&w, (struct shard_grant){.epoch = 4, .generation = 1, .resume.point = POINT});
    assert_int_equal(shard_newest_base(shard).at.directory, 2);
    assert_int_equal(shard_newest_base(shard).at.next_cut, 0);
    world_close(&w);
}

TEST(a_survivor_that_has_the_point_keeps_its_log)
{
    struct world w = {0};
    open_survivor(&w);
    struct shard_grant grant = {.epoch = 4, .generation = 1};
    assert_int_equal(shard_log_point_at(world_shard(&w, 1)->log, 3, &grant.resume.point),
                     STATUS_OK);
    struct shard *shard = lead(&w, grant);
    assert_int_equal(shard->log_start, 0);
    assert_int_equal(shard->commit, 5 + (uint64_t)BATCH_LINEAGE_OFFSETS);
    world_close(&w);
}

TEST(a_point_that_contradicts_the_log_is_not_taken)
{
    struct world w = {0};
    open_survivor(&w);
    assert_int_equal(give(&w, (struct shard_grant){.epoch = 3, .resume.point = POINT}),
                     STATUS_INVALID);
    const struct log_point other = {.end = 3, .epoch = 1, .crc = 1};
    assert_int_equal(give(&w, (struct shard_grant){.epoch = 4, .resume.point = other}), STATUS_OK);
    assert_int_equal(world_shard(&w, 1)->role, REPLICA_HALTED);
    assert_int_equal(world_shard(&w, 1)->end, 5);
    world_close(&w);
}

TEST(a_closed_shard_takes_no_puts_before_its_new_seal)
{
    struct world w = {0};
    world_open(&w);
    struct shard *shard =
        lead(&w, (struct shard_grant){.epoch = 4, .is_closed = true, .resume.point = POINT});
    assert_int_equal(put_at(&w, 1, 0).refused, STATUS_BUSY);
    assert_int_equal(shard_seal(shard), STATUS_OK);
    world_settle(&w);
    assert_int_equal(w.broker[1].sealed_end, POINT.end + 2);
    assert_int_equal(put_at(&w, 1, 0).refused, STATUS_SEALED);
    world_close(&w);
}
