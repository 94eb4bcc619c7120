/* How often the balancer reads the shards of an idle cluster. */
#include "tests/unit/controller/rpc/rig.h"

#include "base/minmax.h"
#include "proto/schema/balance.pb-c.h"
#include "tests/support/test.h"

enum { SHARDS = 2100, INTERVAL_MS = 500, TICK_MS = 250 };

/* The greatest age of the plan within `for_ms`, while broker-1 reports this traffic. */
static uint64_t oldest_plan_ms(struct rig *rig, uint64_t bytes_per_s, uint64_t for_ms)
{
    Weir__Traffic traffic = WEIR__TRAFFIC__INIT;
    traffic.in = bytes_per_s;
    Weir__BrokerLoad load = WEIR__BROKER_LOAD__INIT;
    load.boot = rig->broker[1].boot;
    load.traffic = &traffic;
    uint64_t oldest_ms = 0;
    for (uint64_t ms = 0; ms < for_ms; ms += TICK_MS) {
        assert_int_equal(rig_call_on(rig, rig->broker[1].session, RPC_BROKER_LOAD, &load.base),
                         STATUS_OK);
        rig_run_ms(rig, TICK_MS + 1);
        assert_int_equal(rig_call(rig, RPC_BALANCE_STATUS, NULL), STATUS_OK);
        Weir__BalanceStatus *status =
            weir__balance_status__unpack(NULL, rig->reply.size, rig->reply.body);
        assert_non_null(status);
        oldest_ms = max_u64(oldest_ms, status->age_ms);
        weir__balance_status__free_unpacked(status, NULL);
    }
    return oldest_ms;
}

TEST_IN(rig_setup, rig_teardown, only_an_idle_cluster_waits_longer_than_the_interval)
{
    struct rig *rig = *state;
    rig_three_up(rig);
    Weir__CreateStream create = WEIR__CREATE_STREAM__INIT;
    create.name = (char[]){"many"};
    create.shards = SHARDS;
    assert_int_equal(rig_call(rig, RPC_CREATE_STREAM, &create.base), STATUS_OK);
    Weir__BalanceChange change = WEIR__BALANCE_CHANGE__INIT, *changes = &change;
    change.key = (char[]){"interval"};
    change.value = INTERVAL_MS;
    Weir__BalanceControl control = WEIR__BALANCE_CONTROL__INIT;
    control.changes = &changes;
    control.n_changes = 1;
    assert_int_equal(rig_call(rig, RPC_BALANCE_CONTROL, &control.base), STATUS_OK);

    assert_in_range(oldest_plan_ms(rig, 0, 8000), SHARDS - INTERVAL_MS, SHARDS + INTERVAL_MS);
    assert_in_range(oldest_plan_ms(rig, 1000, 3000), 1, INTERVAL_MS + INTERVAL_MS);
}
