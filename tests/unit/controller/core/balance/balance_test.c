/* Which leaderships and replicas should move, case by case. */
#include <stdlib.h>
#include <time.h>

#include "controller/core/balance/balance.h"
#include "tests/support/test.h"

enum { BROKERS = 4, SHARDS = 12, MIB = 1024 * 1024 };

#define GIB (UINT64_C(1024) * MIB)

static struct balance *core;
static struct balance_broker brokers[BROKERS];
static struct balance_shard shards[SHARDS];
static struct balance_report_shard loads[SHARDS];
static struct balance_state states[BROKERS];
static struct balance_plan plan;
static struct balance_input in;
static uint64_t now_ms;

/* Brokers 1 to 3 in zones a, b, c; all shards on all three, led by 1. */
static int set_up(void **state)
{
    (void)state;
    static const char *const zones[] = {"a", "b", "c", "a"};
    core = balance_new();
    assert_non_null(core);
    now_ms = 1000;
    in = (struct balance_input){
        .brokers = brokers, .broker_count = 3, .shards = shards, .shard_count = SHARDS};
    memset(loads, 0, sizeof(loads));
    for (uint32_t i = 0; i < BROKERS; i++) {
        brokers[i] = (struct balance_broker){.id = i + 1,
                                             .disks = {1, {1}},
                                             .boot = 1,
                                             .zone = zones[i],
                                             .here = true,
                                             .disk_good = true,
                                             .disk_bytes = 100 * GIB,
                                             .free_bytes = 90 * GIB};
    }
    for (uint32_t s = 0; s < SHARDS; s++) {
        shards[s] = (struct balance_shard){.shard = s + 1,
                                           .free = true,
                                           .preferred = 1,
                                           .leader = {.broker = 1, .disk_gen = 1},
                                           .cfg = {.voter_count = 3}};
        for (uint32_t v = 0; v < 3; v++) {
            shards[s].cfg.voter[v] = (struct replica_id){.broker = v + 1, .disk_gen = 1};
        }
        loads[s].shard = s + 1;
    }
    plan = (struct balance_plan){.brokers = states};
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    balance_free(core);
    return 0;
}

static void report(void)
{
    for (size_t b = 0; b < in.broker_count; b++) {
        struct balance_report_shard own[SHARDS];
        struct balance_report r = {.broker = brokers[b].id, .shards = own};
        for (size_t s = 0; s < in.shard_count; s++) {
            if (shards[s].leader.broker == brokers[b].id) {
                own[r.shard_count++] = loads[s];
                r.leaders++;
                r.led_bytes += loads[s].log_bytes;
                r.traffic.in += loads[s].traffic.in;
                r.traffic.out += loads[s].traffic.out;
            }
        }
        if (brokers[b].here) {
            assert_int_equal(balance_report(core, now_ms, &r), STATUS_OK);
        }
    }
}

/* Looks every ten seconds for so long; what is to be done is not. */
static void look_for(uint32_t seconds)
{
    for (uint32_t s = 0; s <= seconds; s += 2) {
        report();
        if (s % 10 == 0) {
            assert_int_equal(balance_look(core, now_ms, &in, &plan), STATUS_OK);
            if (plan.leaders.now || plan.replicas.now) {
                return;
            }
        }
        now_ms += 2000;
    }
}

static void all_loaded(uint64_t bytes)
{
    for (uint32_t s = 0; s < SHARDS; s++) {
        loads[s].traffic.in = bytes;
    }
}

TEST_IN(set_up, tear_down, leaderships_spread_once_it_lasts)
{
    all_loaded(MIB);
    look_for(40);
    assert_false(plan.leaders.now);
    assert_true(plan.leaders.count > 0); /* told what would be done, and why it is not yet */
    assert_non_null(strstr(plan.leaders.text, "it counts after 30 s"));
    look_for(60);
    assert_true(plan.leaders.now);
    assert_int_equal(plan.leaders.count, 8);
    assert_int_equal(plan.leaders.percent, 300);
    uint32_t to[BROKERS + 1] = {0};
    for (size_t i = 0; i < plan.leaders.count; i++) {
        assert_int_equal(plan.leaders.moves[i].from.broker, 1);
        to[plan.leaders.moves[i].to]++;
    }
    assert_int_equal(to[2], 4);
    assert_int_equal(to[3], 4);
}

TEST_IN(set_up, tear_down, idle_leaderships_are_counted)
{
    look_for(60);
    assert_true(plan.leaders.now);
    assert_int_equal(plan.leaders.count, 8);
}

TEST_IN(set_up, tear_down, no_more_than_so_many_move_at_a_time)
{
    struct balance_settings settings = balance_defaults();
    settings.leader_moves = 3;
    balance_configure(core, &settings);
    all_loaded(MIB);
    look_for(60);
    assert_true(plan.leaders.now);
    assert_int_equal(plan.leaders.count, 3);
}

TEST_IN(set_up, tear_down, one_hot_shard_stays_where_it_is)
{
    for (uint32_t s = 0; s < SHARDS; s++) {
        shards[s].leader.broker = s % 3 + 1;
        loads[s].traffic.in = 100;
    }
    loads[0].traffic.in = 100 * MIB;
    look_for(60);
    assert_false(plan.leaders.now);
    assert_int_equal(plan.leaders.count, 0);
    assert_true(plan.leaders.percent > 200);
    assert_non_null(strstr(plan.leaders.text, "no leadership transfer"));
}

static size_t moves_beside(uint64_t busy_bytes, uint64_t other_bytes)
{
    for (uint32_t s = 0; s < SHARDS; s++) {
        shards[s].leader.broker = s % 3 + 1;
        loads[s].traffic.in = s == 0 ? busy_bytes : other_bytes;
    }
    look_for(60);
    return plan.leaders.count;
}

TEST_IN(set_up, tear_down, idle_neighbours_of_a_busy_shard_stay)
{
    assert_int_equal(moves_beside(8000, 0), 0);
}

TEST_IN(set_up, tear_down, light_neighbours_of_a_busy_shard_stay)
{
    assert_int_equal(moves_beside(MIB, 5000), 0);
}

TEST_IN(set_up, tear_down, neighbours_that_matter_leave_a_busy_shard)
{
    assert_int_equal(moves_beside(MIB, MIB / 8), 3);
}

static void expect_no_target(uint32_t broker)
{
    all_loaded(MIB);
    look_for(60);
    assert_true(plan.leaders.now);
    for (size_t i = 0; i < plan.leaders.count; i++) {
        assert_int_not_equal(plan.leaders.moves[i].to, broker);
    }
    assert_non_null(states[broker - 1].no_leaders);
}

TEST_IN(set_up, tear_down, nothing_goes_to_who_is_away)
{
    brokers[1].here = false;
    expect_no_target(2);
}

TEST_IN(set_up, tear_down, nothing_goes_to_who_is_drained)
{
    brokers[1].leaves = true;
    expect_no_target(2);
}

TEST_IN(set_up, tear_down, nothing_goes_to_a_bad_disk)
{
    brokers[2].disk_good = false;
    expect_no_target(3);
}

TEST_IN(set_up, tear_down, nothing_goes_to_who_is_unfit)
{
    brokers[2].unfit = "slow disk";
    expect_no_target(3);
    assert_string_equal(states[2].no_leaders, "slow disk");
}

TEST_IN(set_up, tear_down, nothing_goes_to_a_replica_on_another_disk)
{
    brokers[1].disks.gen[0] = 2;
    all_loaded(MIB);
    look_for(60);
    for (size_t i = 0; i < plan.leaders.count; i++) {
        assert_int_equal(plan.leaders.moves[i].to, 3);
    }
}

TEST_IN(set_up, tear_down, nothing_goes_to_a_replica_that_lags)
{
    all_loaded(MIB);
    for (uint32_t s = 0; s < SHARDS; s++) {
        loads[s].missing = 2;
    }
    look_for(60);
    assert_true(plan.leaders.count > 0);
    for (size_t i = 0; i < plan.leaders.count; i++) {
        assert_int_equal(plan.leaders.moves[i].to, 3);
    }
}

TEST_IN(set_up, tear_down, a_broker_that_came_back_waits)
{
    all_loaded(MIB);
    look_for(20);
    brokers[1].boot = 2;
    brokers[2].boot = 2;
    look_for(10);
    assert_int_equal(plan.leaders.count, 0);
    assert_string_equal(states[1].no_leaders, "it has just come");
}

TEST_IN(set_up, tear_down, what_was_moved_rests)
{
    all_loaded(MIB);
    for (uint32_t s = 0; s < SHARDS; s++) {
        balance_moved(core, now_ms, s + 1);
    }
    look_for(120);
    assert_false(plan.leaders.now);
    assert_int_equal(plan.leaders.count, 0);
    assert_non_null(strstr(plan.leaders.text, "rests"));
    look_for(400);
    assert_true(plan.leaders.now);
}

TEST_IN(set_up, tear_down, what_is_switched_off_is_only_told)
{
    struct balance_settings settings = balance_defaults();
    settings.leaders = false;
    balance_configure(core, &settings);
    all_loaded(MIB);
    look_for(120);
    assert_false(plan.leaders.now);
    assert_true(plan.leaders.count > 0);
    assert_non_null(strstr(plan.leaders.text, "switched off"));
}

/* Where who should lead is as good as another, it is taken. */
TEST_IN(set_up, tear_down, the_preferred_broker_wins_among_equals)
{
    in.shard_count = 3;
    for (uint32_t s = 0; s < 3; s++) {
        shards[s].preferred = 3;
    }
    look_for(60);
    assert_true(plan.leaders.now);
    assert_int_equal(plan.leaders.moves[0].to, 3);
}

/* ---- replicas ---- */

static void lead_evenly(void)
{
    for (uint32_t s = 0; s < SHARDS; s++) {
        shards[s].leader.broker = s % 3 + 1;
    }
}

TEST_IN(set_up, tear_down, a_new_broker_gets_replicas_of_its_zone)
{
    lead_evenly();
    in.broker_count = 4;
    look_for(300);
    assert_false(plan.replicas.now);
    assert_true(plan.replicas.count > 0);
    look_for(600);
    assert_true(plan.replicas.now);
    assert_int_equal(plan.replicas.count, 2);
    for (size_t i = 0; i < plan.replicas.count; i++) {
        assert_int_equal(plan.replicas.moves[i].from.broker, 1); /* zone a */
        assert_int_equal(plan.replicas.moves[i].to, 4);
        assert_int_not_equal(shards[plan.replicas.moves[i].shard - 1].leader.broker, 1);
    }
}

TEST_IN(set_up, tear_down, replicas_wait_for_what_comes_first)
{
    lead_evenly();
    in.broker_count = 4;
    in.replicas_wait = "replicas are missing";
    look_for(900);
    assert_false(plan.replicas.now);
    assert_int_equal(plan.replicas.count, 0);
    assert_string_equal(plan.replicas.text, "waits: replicas are missing");
}

TEST_IN(set_up, tear_down, no_replica_goes_to_a_disk_that_is_nearly_full)
{
    lead_evenly();
    in.broker_count = 4;
    brokers[3].free_bytes = 15 * GIB;
    look_for(900);
    assert_false(plan.replicas.now);
    assert_int_equal(plan.replicas.count, 0);
    assert_string_equal(states[3].no_replicas, "its disk is nearly full");
    assert_null(states[3].no_leaders);
}

TEST_IN(set_up, tear_down, a_replica_that_would_fill_the_disk_stays)
{
    lead_evenly();
    in.broker_count = 4;
    brokers[3].free_bytes = 25 * GIB;
    for (uint32_t s = 0; s < SHARDS; s++) {
        loads[s].log_bytes = s == 5 ? GIB : 10 * GIB;
    }
    look_for(900);
    assert_true(plan.replicas.now);
    assert_int_equal(plan.replicas.count, 1);
    assert_int_equal(plan.replicas.moves[0].shard, 6);
}

TEST_IN(set_up, tear_down, those_under_way_count)
{
    lead_evenly();
    in.broker_count = 4;
    look_for(900);
    assert_true(plan.replicas.now);
    in.replicas_moving = 1;
    now_ms += 10000;
    report();
    assert_int_equal(balance_look(core, now_ms, &in, &plan), STATUS_OK);
    assert_int_equal(plan.replicas.count, 1);
    in.replicas_moving = 2;
    now_ms += 10000;
    report();
    assert_int_equal(balance_look(core, now_ms, &in, &plan), STATUS_OK);
    assert_int_equal(plan.replicas.count, 0);
    in.replicas_moving = 0; /* what has begun goes on without waiting again */
    now_ms += 10000;
    report();
    assert_int_equal(balance_look(core, now_ms, &in, &plan), STATUS_OK);
    assert_true(plan.replicas.now);
    assert_true(plan.replicas.count > 0);
}

/* ---- a large cluster ---- */

enum { MANY_BROKERS = 60, FEW_BROKERS = 6, MANY_SHARDS = 100000 };

/* Three zones; every broker leads and holds as much as any other. */
static void make_large(uint32_t count, struct balance_broker *broker, struct balance_shard *shard)
{
    static const char *const zones[] = {"a", "b", "c"};
    static const uint32_t steps[] = {1, 3, 7};
    for (uint32_t i = 0; i < count; i++) {
        broker[i] = brokers[0];
        broker[i].id = i + 1;
        broker[i].zone = zones[i % 3];
    }
    for (uint32_t s = 0; s < MANY_SHARDS; s++) {
        shard[s] = (struct balance_shard){.shard = s + 1, .free = true, .cfg = {.voter_count = 3}};
        for (uint32_t v = 0; v < 3; v++) {
            uint32_t id = s * steps[v] % (count / 3) * 3 + v + 1;
            shard[s].cfg.voter[v] = (struct replica_id){.broker = id, .disk_gen = 1};
        }
        shard[s].leader = shard[s].cfg.voter[s / (count / 3) % 3];
        shard[s].preferred = shard[s].leader.broker;
    }
}

static void report_all(uint32_t count)
{
    for (uint32_t id = 1; id <= count; id++) {
        struct balance_report r = {.broker = id, .leaders = MANY_SHARDS / count};
        assert_int_equal(balance_report(core, now_ms, &r), STATUS_OK);
    }
}

static clock_t look_at_large(uint32_t count)
{
    struct balance_broker *broker = calloc(count, sizeof(*broker));
    struct balance_shard *shard = calloc(MANY_SHARDS, sizeof(*shard));
    struct balance_plan looked = {.brokers = calloc(count, sizeof(*looked.brokers))};
    assert_true(broker != NULL && shard != NULL && looked.brokers != NULL);
    make_large(count, broker, shard);
    const struct balance_input large = {
        .brokers = broker, .broker_count = count, .shards = shard, .shard_count = MANY_SHARDS};
    report_all(count);
    assert_int_equal(balance_look(core, now_ms, &large, &looked), STATUS_OK);
    now_ms += 60 * 1000; /* nobody has just come any more */
    report_all(count);
    clock_t begun = clock();
    assert_int_equal(balance_look(core, now_ms, &large, &looked), STATUS_OK);
    clock_t took = clock() - begun;
    assert_null(looked.brokers[0].no_replicas);
    assert_int_equal(looked.leaders.count, 0);
    assert_int_equal(looked.replicas.count, 0);
    free(looked.brokers);
    free(broker);
    free(shard);
    return took;
}

/* The looks are on the loop that has to send heartbeats: the controllers would elect another one
 * among them every ten seconds. */
TEST_IN(set_up, tear_down, as_many_shards_cost_as_much_on_more_brokers)
{
    clock_t few = look_at_large(FEW_BROKERS), many = look_at_large(MANY_BROKERS);
    assert_true(many < 4 * few);
}

TEST(the_reports_of_groups_are_summed_with_their_busiest_shards)
{
    enum { GROUPS = 2 * BALANCE_REPORT_SHARDS_MAX };
    struct balance_sum sum = {0};
    for (uint64_t i = 1; i <= GROUPS; i++) {
        const struct balance_report_shard one = {.shard = i, .traffic.in = i};
        balance_sum_add(&sum, &(struct balance_report){
                                  .traffic.in = i, .leaders = 1, .shards = &one, .shard_count = 1});
    }
    assert_int_equal(sum.report.leaders, GROUPS);
    assert_int_equal(sum.report.traffic.in, GROUPS * (GROUPS + 1) / 2);
    assert_int_equal(sum.report.shard_count, BALANCE_REPORT_SHARDS_MAX);
    for (size_t i = 0; i < sum.report.shard_count; i++) {
        assert_true(sum.report.shards[i].shard > GROUPS / 2);
    }
}
