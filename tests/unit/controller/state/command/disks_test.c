/* Brokers with several disks, as rows: R14 and R16 for each disk. */

#include "controller/state/command/place.h"
#include "proto/schema/command_version.h"
#include "tests/support/test.h"
#include "tests/unit/controller/state/command/rows.h"

#define APPLY(KIND, field, message)                                                          \
    rows_apply(&(Weir__Command){.base = PROTOBUF_C_MESSAGE_INIT(&weir__command__descriptor), \
                                .kind_case = WEIR__COMMAND__KIND_##KIND,                     \
                                .field = (message)})

/* Number 1 is the disk that rows_begin() has registered, with boot id 1. Number 0 ends a list. */
struct offered {
    uint8_t number;
    uint32_t previous_boot, disk_gen;
};
#define START(broker, boot, ...) start(broker, boot, (const struct offered[]){__VA_ARGS__, {0}})

static enum status start(uint8_t broker, uint8_t boot, const struct offered *offered)
{
    uint8_t id[4][DB_DISK_ID_BYTES] = {0}, process[DB_DISK_ID_BYTES] = {boot};
    char zone[] = {(char)('a' + broker - 1), 0}, host[] = "::1";
    Weir__RegisteredDisk disk[4], *disks[4];
    Weir__Address address = WEIR__ADDRESS__INIT;
    Weir__CmdRegisterBroker in = WEIR__CMD_REGISTER_BROKER__INIT;
    for (size_t i = 0; offered[i].number != 0; i++) {
        weir__registered_disk__init(&disk[i]);
        id[i][0] = broker;
        id[i][1] = offered[i].number;
        disk[i].id = (ProtobufCBinaryData){DB_DISK_ID_BYTES, id[i]};
        disk[i].previous_boot = offered[i].previous_boot;
        disk[i].disk_gen = offered[i].disk_gen;
        disks[in.n_disks++] = &disk[i];
    }
    address.host = host;
    address.port = 7001;
    in.broker = broker;
    in.boot = boot;
    in.disk = (ProtobufCBinaryData){DB_DISK_ID_BYTES, id[0]};
    in.disks = disks;
    in.process = (ProtobufCBinaryData){sizeof(process), process};
    in.zone = zone;
    in.address = &address;
    return APPLY(REGISTER_BROKER, register_broker, &in);
}

/* Broker 1 has disks 1 and 2, and a follower on disk 1. */
static int set_up(void **state)
{
    (void)rows_set_up(state);
    assert_int_equal(START(1, 2, {1, 1, 1}, {2, 0, 0}), STATUS_OK);
    return 0;
}

static void expect_disks(uint32_t first, uint32_t second)
{
    const struct disk_set disks = rows_broker(1).disks.in_service;
    assert_int_equal(disks.count, second == 0 ? 1 : 2);
    assert_int_equal(disks.gen[0], first);
    assert_int_equal(disks.gen[1], second);
}

static void begin_move(uint32_t broker, uint32_t disk_gen, uint32_t to_disk_gen)
{
    Weir__ReplicaId from = WEIR__REPLICA_ID__INIT;
    Weir__CmdMoveBegin__Item item = WEIR__CMD_MOVE_BEGIN__ITEM__INIT, *items = &item;
    Weir__CmdMoveBegin begin = WEIR__CMD_MOVE_BEGIN__INIT;
    from.broker = broker;
    from.disk_gen = disk_gen;
    item.shard = rows_shard(0).id;
    item.from = &from;
    item.to = 1;
    item.to_disk_gen = to_disk_gen;
    begin.items = &items;
    begin.n_items = 1;
    assert_int_equal(APPLY(MOVE_BEGIN, move_begin, &begin), STATUS_OK);
}

static void finish_move(void)
{
    rows_move_join(rows_shard(0).epoch);
    rows_elect(0, rows_place(2), false);
    rows_stable();
}

static size_t drops_on(uint32_t disk_gen)
{
    uint64_t shard;
    return db_drops_get(rows.db, 1, disk_gen, 0, &shard, 1);
}

static void fail_disk(uint32_t disk_gen)
{
    Weir__CmdBrokerDown down = WEIR__CMD_BROKER_DOWN__INIT;
    down.broker = 1;
    down.boot = rows_broker(1).boot;
    down.disk_gen = disk_gen;
    assert_int_equal(APPLY(BROKER_DOWN, broker_down, &down), STATUS_OK);
}

TEST_IN(set_up, rows_tear_down, a_generation_follows_the_disk_and_not_its_position)
{
    expect_disks(1, 2);
    assert_int_equal(START(1, 3, {2, 2, 0}, {1, 2, 1}), STATUS_OK);
    expect_disks(2, 1);
    assert_int_equal(START(1, 4, {2, 3, 0}, {9, 0, 1}), STATUS_OK);
    expect_disks(2, 3);
    assert_int_equal(START(1, 5, {2, 4, 0}, {2, 4, 0}), STATUS_INVALID);
}

TEST_IN(set_up, rows_tear_down, a_disk_unknown_to_a_backup_keeps_the_generation_of_its_replicas)
{
    assert_int_equal(START(1, 9, {8, 0, 0}, {9, 8, 3}), STATUS_OK);
    expect_disks(4, 3);
}

TEST_IN(set_up, rows_tear_down, a_high_boot_id_does_not_hide_a_restored_disk)
{
    assert_int_equal(START(1, 7, {1, 1, 1}, {2, 6, 0}), STATUS_STALE);
    assert_int_equal(rows_broker(1).boot, 2);
    assert_int_equal(START(1, 7, {1, 2, 1}, {2, 6, 0}), STATUS_OK); /* it was only absent */
}

TEST_IN(set_up, rows_tear_down, a_failed_disk_is_out_of_service_until_the_next_start)
{
    fail_disk(1);
    fail_disk(2);
    assert_true(rows_broker(1).alive);
    assert_int_equal(START(1, 2, {1, 1, 1}, {2, 0, 0}), STATUS_OK);
    expect_disks(2, 0);
    assert_int_equal(START(1, 3, {1, 2, 1}, {2, 2, 0}), STATUS_OK);
    expect_disks(1, 2);
}

TEST_IN(set_up, rows_tear_down, a_broker_never_gets_two_voters)
{
    begin_move(3, 1, 2);
    assert_int_equal(rows_shard(0).move.state, 0);
}

TEST_IN(set_up, rows_tear_down, a_move_within_a_broker_drops_only_the_old_replica)
{
    begin_move(1, 1, 2);
    finish_move();
    assert_int_equal(rows_shard(0).cfg.voter[rows_place(1)].disk_gen, 2);
    assert_int_equal(drops_on(1), 1);
    assert_int_equal(drops_on(0) + drops_on(2), 0);
    begin_move(1, 2, 1); /* the drop would hit the learner */
    assert_int_equal(rows_shard(0).move.state, 0);
    assert_int_equal(START(1, 3, {2, 2, 2}), STATUS_OK);
    assert_int_equal(drops_on(0) + drops_on(2) + db_drops_count(rows.db, 1, 0), 0);
    assert_int_equal(drops_on(1), 1); /* for when it returns */
}

TEST_IN(set_up, rows_tear_down, a_drop_on_one_disk_delays_no_move_to_another)
{
    assert_int_equal(START(1, 3, {1, 2, 1}, {2, 2, 0}, {3, 0, 0}), STATUS_OK);
    begin_move(1, 1, 2);
    rows_move_end();
    begin_move(1, 1, 3);
    assert_int_equal(rows_shard(0).move.to.disk_gen, 3);
}

TEST_IN(set_up, rows_tear_down, a_cancelled_move_within_a_broker_drops_only_the_learner)
{
    begin_move(1, 1, 2);
    rows_move_end();
    assert_int_equal(drops_on(2), 1);
    assert_int_equal(drops_on(0) + drops_on(1), 0);
}

TEST_IN(rows_set_up, rows_tear_down, a_drop_from_before_the_groups_stays_with_its_disk)
{
    assert_int_equal(rows_add_broker(4, "a", 1), STATUS_OK);
    rows_move_begin(1, 1, 4);
    finish_move();
    assert_int_equal(drops_on(0), 1);
    assert_false(db_has_groups(rows.db));
    assert_int_equal(START(1, 2, {2, 0, 0}, {1, 1, 1}), STATUS_OK);
    assert_int_equal(drops_on(1), 1);
    assert_int_equal(drops_on(0) + drops_on(2), 0);
}

static void expect_even(const struct db_disk_load *load, void *context)
{
    assert_in_range(load->replicas, 11, 13);
    assert_in_range(load->preferred, 3, 5);
    ++*(int *)context;
}

static void expect_matching(const struct db_shard *shard, void *context)
{
    (void)context;
    assert_int_equal(shard->cfg.voter[0].disk_gen, shard->cfg.voter[1].disk_gen);
    assert_int_equal(shard->cfg.voter[0].disk_gen, shard->cfg.voter[2].disk_gen);
}

/* With as many disks as brokers, plain rotation would give each disk the leaders of one broker. */
TEST_IN(rows_set_up, rows_tear_down, new_replicas_and_leaders_are_spread_over_matching_disks)
{
    for (uint8_t broker = 1; broker <= 3; broker++) {
        assert_int_equal(START(broker, 2, {1, 1, 1}, {2, 0, 0}, {3, 0, 0}), STATUS_OK);
    }
    for (char name[] = "a"; name[0] <= 'g'; name[0]++) {
        Weir__CmdCreateStream create = WEIR__CMD_CREATE_STREAM__INIT;
        create.name = name;
        create.shards = 5;
        assert_int_equal(APPLY(CREATE_STREAM, create_stream, &create), STATUS_OK);
    }
    int disks = 0;
    db_disk_load_each(rows.db, expect_even, &disks);
    assert_int_equal(disks, 9);
    db_shard_each(rows.db, 0, expect_matching, NULL);
}

TEST_IN(set_up, rows_tear_down, restored_shards_take_turns_on_the_disks_that_are_not_full)
{
    uint64_t full = placement_low_disk(1, 3, PLACEMENT_FULL);
    uint32_t turns[5] = {0};
    Weir__CmdVersionReached reached = WEIR__CMD_VERSION_REACHED__INIT;
    Weir__CmdLowDisks low = WEIR__CMD_LOW_DISKS__INIT;
    reached.version = COMMAND_VERSION_5;
    low.disks = &full;
    low.n_disks = 1;
    assert_int_equal(START(1, 3, {1, 2, 1}, {2, 2, 2}, {3, 0, 0}, {4, 0, 0}), STATUS_OK);
    assert_int_equal(APPLY(VERSION_REACHED, version_reached, &reached), STATUS_OK);
    assert_int_equal(APPLY(LOW_DISKS, low_disks, &low), STATUS_OK);
    db_begin(rows.db);
    for (int i = 0; i < 9; i++) {
        struct place place = {0};
        place_load_evenly(rows.db, &place);
        turns[placement_choose_disk(&place.disks[0], PLACEMENT_ANY_INDEX, 0)->disk_gen]++;
        db_broker_load_add(rows.db, 1, 1, i % 3 == 0);
        place_release(&place);
    }
    assert_memory_equal(turns, ((uint32_t[]){0, 3, 3, 0, 3}), sizeof(turns));
}
