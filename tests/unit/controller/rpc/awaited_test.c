/* A controller that has just become active, and brokers that have yet to register with it. */
#include "tests/unit/controller/rpc/rig.h"

#include "controller/active/cluster/cluster.h"
#include "controller/state/watch/watch.h"
#include "tests/support/test.h"

static char name[] = "s";

static struct db_shard the_shard(const struct rig *rig)
{
    size_t count = 0;
    const struct db_shard *const *rows = watch_shards(rig->controller->watch, &count);
    assert_int_equal(count, 1);
    return *rows[0];
}

static bool has_leader(struct rig *rig)
{
    return the_shard(rig).leader.broker != 0;
}

/* Brokers 1 to 3 have the shard, and broker 4 has nothing. Only broker 1 has registered again. */
static int restart_with_a_shard(void **state)
{
    (void)rig_setup(state);
    struct rig *rig = *state;
    rig_restart(rig); /* no broker dies while the test is busy */
    rig_three_up(rig);
    Weir__CreateStream create = WEIR__CREATE_STREAM__INIT;
    create.name = name;
    create.shards = 1;
    assert_int_equal(rig_call(rig, RPC_CREATE_STREAM, &create.base), STATUS_OK);
    rig_until(rig, has_leader);
    rig_broker_up(rig, 4, 10);
    rig_restart(rig);
    rig_broker_up(rig, 1, 10);
    return 0;
}

TEST_IN(restart_with_a_shard, rig_teardown, the_status_shows_who_is_awaited_and_no_outage)
{
    struct rig *rig = *state;
    rig_run_ms(rig, 50);
    assert_int_equal(rig_call(rig, RPC_CLUSTER_STATUS, NULL), STATUS_OK);
    Weir__ClusterStatus *s = weir__cluster_status__unpack(NULL, rig->reply.size, rig->reply.body);
    assert_non_null(s);
    assert_int_equal(s->shards_without_majority, 0);
    assert_int_equal(s->shards_under_replicated, 1);
    assert_true(!s->brokers[0]->awaited && s->brokers[1]->awaited);
    weir__cluster_status__free_unpacked(s, NULL);
}

TEST_IN(restart_with_a_shard, rig_teardown, no_replica_can_be_spared_without_a_verdict)
{
    struct rig *rig = *state;
    rig_broker_up(rig, 2, 10);
    assert_int_equal(rig_call(rig, RPC_RISKS, NULL), STATUS_OK);
    Weir__Risks *risks = weir__risks__unpack(NULL, rig->reply.size, rig->reply.body);
    assert_non_null(risks);
    assert_true(risks->degraded == 1 && risks->n_streams == 0);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(risks->brokers[i]->needed, 1);
    }
    weir__risks__free_unpacked(risks, NULL);
}

TEST_IN(restart_with_a_shard, rig_teardown, a_move_also_waits_for_the_replica_that_leaves)
{
    struct rig *rig = *state;
    struct copies copies;
    struct risk risk;
    struct error error;
    rig_broker_up(rig, 2, 10);
    rig_broker_up(rig, 3, 10);
    struct db_shard row = the_shard(rig);
    assert_int_equal(copies_assess(rig->controller, &row, &copies, &risk, &error), STATUS_OK);
    row.phase = DB_SHARD_ELECTING;
    row.prev_cfg = row.cfg;
    row.prev_cfg.voter[2].broker = 4;
    assert_int_equal(copies_assess(rig->controller, &row, &copies, &risk, &error), STATUS_BUSY);
    assert_non_null(strstr(error.text, "broker-4"));
    rig_broker_up(rig, 4, 10);
    assert_int_equal(copies_assess(rig->controller, &row, &copies, &risk, &error), STATUS_OK);
}
