/* Which replicas move, and where to. */

#include "controller/core/moves/move.h"
#include "controller/core/moves/plan.h"
#include "tests/support/test.h"

enum { MOVES = 4 };

static struct plan_broker broker[8];
static struct plan_shard shard[16];
static struct plan_move moves[MOVES];
static struct plan_input in;
static struct plan_output out;

static void add_broker(uint32_t id, const char *zone)
{
    broker[in.broker_count++] = (struct plan_broker){
        .id = id, .disks = {1, {{.disk_gen = 1}}}, .zone = zone, .alive = true, .takes = true};
}

static void add_shard(uint32_t a, uint32_t b, uint32_t c)
{
    struct plan_shard *s = &shard[in.shard_count++];
    const uint32_t id[3] = {a, b, c};
    *s = (struct plan_shard){.shard = in.shard_count, .free = true, .cfg = {.voter_count = 3}};
    for (uint32_t v = 0; v < 3; v++) {
        s->cfg.voter[v] = (struct replica_id){.broker = id[v], .disk_gen = 1};
        broker[id[v] - 1].replicas++;
    }
}

/* Brokers 1 to 4 in zones a, b, c, a; four shards on the first three. */
static int set_up(void **state)
{
    (void)state;
    memset(&out, 0, sizeof(out));
    in = (struct plan_input){
        .brokers = broker, .shards = shard, .replace_after_ms = 1000, .at_once = MOVES};
    add_broker(1, "a");
    add_broker(2, "b");
    add_broker(3, "c");
    add_broker(4, "a");
    for (int i = 0; i < 4; i++) {
        add_shard(1, 2, 3);
    }
    return 0;
}

static void plan(void)
{
    out.moves = moves;
    plan_moves(&in, &out);
}

TEST_IN(set_up, NULL, nothing_moves_without_a_reason)
{
    plan();
    assert_int_equal(out.count, 0);
    assert_int_equal(out.missing, 0);
}

TEST_IN(set_up, NULL, replicas_that_share_a_zone_are_moved_apart)
{
    in.spread = true;
    add_shard(1, 2, 4);
    broker[2].leaves = true;
    plan();
    assert_false(out.can_spread);
    broker[2].leaves = broker[1].alive = false;
    plan();
    assert_true(out.can_spread);
    assert_int_equal(out.count, 0);
    broker[1].alive = true;
    plan();
    assert_int_equal(out.count, 1);
    assert_int_equal(moves[0].from.broker, 1);
    assert_int_equal(moves[0].to, 3);
}

TEST_IN(set_up, NULL, a_drained_broker_is_left)
{
    broker[0].leaves = true;
    broker[0].takes = false;
    plan();
    assert_int_equal(out.missing, 4);
    assert_int_equal(out.count, 4);
    assert_int_equal(moves[0].from.broker, 1);
    assert_int_equal(moves[0].to, 4);
    assert_int_equal(moves[1].shard, 2);
}

TEST_IN(set_up, NULL, more_move_at_once_while_they_are_small)
{
    broker[0].leaves = true;
    broker[0].takes = false;
    broker[3].disks.disk[0].room_bytes = UINT32_MAX;
    shard[0].bytes = PLAN_LEARNING_BYTES / 2;
    shard[2].bytes = PLAN_LEARNING_BYTES / 2 + 1;
    plan();
    assert_int_equal(out.count, 3);
    assert_int_equal(moves[2].shard, 4);
}

TEST_IN(set_up, NULL, a_dead_broker_is_left_after_a_while)
{
    broker[0].alive = broker[0].takes = false;
    broker[0].dead_ms = 999;
    plan();
    assert_int_equal(out.count, 0);
    in.brokers[0].dead_ms = 1000;
    plan();
    assert_int_equal(out.count, 4);
}

TEST_IN(set_up, NULL, zones_are_kept_and_the_reason_for_waiting_is_told)
{
    broker[1].alive = broker[1].takes = false; /* the only one in zone b */
    broker[1].dead_ms = 5000;
    plan();
    assert_int_equal(out.count, 0);
    assert_int_equal(out.missing, 4);
    assert_non_null(strstr(out.waits_for, "broker-2"));
}

TEST_IN(set_up, NULL, an_empty_disk_gets_its_own_replicas_back)
{
    broker[2].disks.disk[0].disk_gen = 2;
    plan();
    assert_int_equal(out.count, 4);
    assert_int_equal(moves[0].from.broker, 3);
    assert_int_equal(moves[0].from.disk_gen, 1);
    assert_int_equal(moves[0].to, 3);
}

TEST_IN(set_up, NULL, a_shard_that_moves_already_waits)
{
    broker[0].leaves = true;
    broker[0].takes = false;
    shard[0].free = false;
    in.under_way = MOVES - 1;
    plan();
    assert_int_equal(out.count, 1);
    assert_int_equal(moves[0].shard, 2);
}

TEST_IN(set_up, NULL, an_added_broker_gets_its_share)
{
    in.rebalance = true;
    plan();
    assert_int_equal(out.count, 2);
    for (size_t i = 0; i < out.count; i++) {
        assert_int_equal(moves[i].from.broker, 1); /* the other zones would lose one */
        assert_int_equal(moves[i].to, 4);
    }
    assert_false(out.even);
    for (uint32_t s = 0; s < 2; s++) {
        shard[s].cfg.voter[0].broker = 4;
    }
    for (uint32_t b = 0; b < 4; b++) {
        broker[b].learners = 0;
    }
    plan();
    assert_int_equal(out.count, 0);
    assert_true(out.even);
}

TEST_IN(set_up, NULL, rebalancing_waits_for_a_broker_that_may_return)
{
    in.rebalance = true;
    broker[3].takes = false;
    broker[3].is_unreported = true;
    plan();
    assert_false(out.even);
    broker[3].alive = false;
    broker[3].dead_ms = 999;
    plan();
    assert_false(out.even);
    assert_non_null(strstr(out.waits_for, "broker-4"));
    broker[3].dead_ms = 1000;
    plan();
    assert_true(out.even);
}

TEST_IN(set_up, NULL, a_move_joins_when_its_leader_stays_and_is_over_when_stable)
{
    struct move move = {.state = MOVE_COPYING, .from = {1, 1}, .to = {4, 1}};
    struct election_row row = {
        .phase = ELECTION_ACTIVE, .epoch = 5, .leader = {1, 1}, .preferred = 1};
    row.cfg = shard[0].cfg;
    row.cfg.version = 3;
    assert_int_equal(move_next(&move, &row), MOVE_COPY);
    assert_false(move_may_join(&move, &row));
    row.leader.broker = 2;
    assert_true(move_may_join(&move, &row));
    move_join(&move, &row);
    move.state = MOVE_JOINING;
    assert_int_equal(row.epoch, 6);
    assert_int_equal(row.phase, ELECTION_ELECTING);
    assert_int_equal(row.cfg.version, 4);
    assert_int_equal(row.cfg.voter[0].broker, 4);
    assert_int_equal(row.prev_cfg.voter[0].broker, 1);
    assert_int_equal(row.preferred, 4);
    row.phase = ELECTION_ACTIVE;
    assert_int_equal(move_next(&move, &row), MOVE_WAIT); /* R15 */
    struct election_row stable = row;
    stable.prev_cfg.voter_count = 0;
    assert_int_equal(move_next(&move, &stable), MOVE_DONE);
    stable.cfg = row.prev_cfg; /* it fell back (R5) */
    assert_int_equal(move_next(&move, &stable), MOVE_AGAIN);
    stable.cfg.voter[0].broker = 7;
    assert_int_equal(move_next(&move, &stable), MOVE_VOID);
}

/* A forced recovery leaves one voter: two are added, from nobody. */
TEST_IN(set_up, NULL, a_shard_with_too_few_replicas_gets_more)
{
    shard[0].cfg.voter_count = 1;
    shard[0].cfg.voter[0] = (struct replica_id){.broker = 3, .disk_gen = 1};
    plan();
    assert_int_equal(out.count, 1); /* one at a time */
    assert_int_equal(moves[0].shard, 1);
    assert_int_equal(moves[0].from.broker, 0);
    assert_int_not_equal(moves[0].to, 3);
    assert_non_null(moves[0].reason);
    /* The first of them took zone a: the second goes to zone b, whoever has fewer replicas. */
    shard[0].cfg.voter_count = 2;
    shard[0].cfg.voter[1] = (struct replica_id){.broker = 4, .disk_gen = 1};
    plan();
    assert_int_equal(out.count, 1);
    assert_int_equal(moves[0].to, 2);
    /* And nothing, where nobody is left to take it. */
    broker[1].takes = broker[0].takes = false;
    plan();
    assert_int_equal(out.count, 0);
    assert_int_equal(out.missing, 1);
}

TEST_IN(set_up, NULL, an_added_replica_joins_behind_the_others)
{
    struct move move = {.state = MOVE_COPYING, .to = {4, 1}};
    struct election_row row = {
        .phase = ELECTION_ACTIVE, .epoch = 5, .leader = {3, 1}, .preferred = 3};
    row.cfg = (struct replica_config){.version = 7, .voter_count = 1, .voter = {{3, 1}}};
    assert_int_equal(move_next(&move, &row), MOVE_COPY);
    assert_true(move_may_join(&move, &row)); /* the leader need not go */
    move_join(&move, &row);
    move.state = MOVE_JOINING;
    assert_int_equal(row.cfg.voter_count, 2);
    assert_int_equal(row.cfg.voter[0].broker, 3);
    assert_int_equal(row.cfg.voter[1].broker, 4);
    assert_int_equal(row.cfg.version, 8);
    assert_int_equal(row.prev_cfg.voter_count, 1);
    assert_int_equal(row.preferred, 3);
    assert_int_equal(row.epoch, 6);
    assert_int_equal(move_next(&move, &row), MOVE_WAIT); /* R15 */
    row.phase = ELECTION_ACTIVE;
    struct election_row stable = row;
    stable.prev_cfg.voter_count = 0;
    assert_int_equal(move_next(&move, &stable), MOVE_DONE);
    stable.cfg = row.prev_cfg; /* it fell back (R5) */
    assert_int_equal(move_next(&move, &stable), MOVE_AGAIN);
    stable.cfg = shard[0].cfg; /* three others meanwhile */
    assert_int_equal(move_next(&move, &stable), MOVE_VOID);
}

/* ---- several disks ---- */

/* All that it has is on the first. */
static void give_disks(struct plan_broker *b, uint32_t count)
{
    b->disks.count = count;
    for (uint32_t i = 0; i < count; i++) {
        b->disks.disk[i] =
            (struct placement_disk){.disk_gen = i + 1, .replicas = i == 0 ? b->replicas : 0};
    }
}

TEST_IN(set_up, NULL, a_drained_disk_empties_into_the_well_disks_of_its_broker)
{
    give_disks(&broker[0], 3);
    broker[0].disks.disk[0].is_draining = true;
    broker[0].disks.disk[1].is_unwell = true;
    plan();
    assert_int_equal(out.missing, 4);
    assert_int_equal(out.count, 4);
    for (size_t i = 0; i < out.count; i++) {
        assert_int_equal(moves[i].to, 1);
        assert_int_equal(moves[i].to_disk_gen, 3);
    }
}

TEST_IN(set_up, NULL, rebalancing_brings_the_replicas_of_a_shard_to_matching_disks)
{
    in.broker_count = 3;
    in.rebalance = true;
    while (in.shard_count < 16) {
        add_shard(1, 2, 3);
    }
    for (size_t b = 0; b < 3; b++) {
        give_disks(&broker[b], 4);
    }
    size_t moved = 0;
    for (plan(); !out.even; plan()) {
        assert_in_range(out.count, 1, 36 - moved);
        for (size_t i = 0; i < out.count; i++, moved++) {
            shard[moves[i].shard - 1].cfg.voter[moves[i].to - 1].disk_gen = moves[i].to_disk_gen;
            broker[moves[i].to - 1].learners--;
        }
    }
    assert_int_equal(moved, 36);
    for (size_t s = 0; s < in.shard_count; s++) {
        for (size_t v = 0; v < 3; v++) {
            assert_int_equal(shard[s].cfg.voter[v].disk_gen, s % 4 + 1);
        }
    }
}

TEST_IN(set_up, NULL, groups_of_one_filesystem_take_only_what_fits_together)
{
    broker[0].leaves = true;
    broker[0].takes = false;
    broker[3].disks =
        (struct placement_disks){2,
                                 {{.disk_gen = 1, .filesystem = 1, .room_bytes = 1000},
                                  {.disk_gen = 2, .filesystem = 1, .room_bytes = 1000}}};
    shard[0].bytes = 950;
    shard[1].bytes = shard[2].bytes = 600;
    shard[3].bytes = 100;
    plan();
    assert_int_equal(out.count, 2);
    assert_int_equal(moves[0].shard, 2);
    assert_int_equal(moves[1].shard, 4);
    assert_non_null(strstr(out.waits_for, "broker-4 has no room"));
}

TEST_IN(set_up, NULL, a_lost_disk_is_rebuilt_on_another_broker_if_its_own_has_no_room)
{
    shard[0].cfg.voter[0].disk_gen = 2;
    shard[0].bytes = 100;
    broker[3].disks.disk[0].room_bytes = 1000;
    plan();
    assert_int_equal(out.count, 1);
    assert_int_equal(moves[0].to, 4);
}

TEST_IN(set_up, NULL, a_full_target_is_named)
{
    broker[0].leaves = true;
    broker[0].takes = broker[3].takes = false;
    broker[3].disks.disk[0].space = PLACEMENT_FULL;
    plan();
    assert_int_equal(out.count, 0);
    assert_non_null(strstr(out.waits_for, "broker-4 has no room"));
}
