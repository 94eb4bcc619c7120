/* What an operator asks of brokers and controllers. */
#include <math.h>

#include "tests/library/fixture.h"

static void on_cluster(struct weir_cluster *cluster, const struct weir_error *error, void *context)
{
    *(struct weir_cluster **)context = cluster;
    on_done(error, NULL);
}

static void on_balance(const struct weir_balance *balance, const struct weir_error *error,
                       void *context)
{
    *(bool *)context = balance != NULL && balance->settings.leaders;
    on_done(error, NULL);
}

static void on_moves(const struct weir_moves *moves, const struct weir_leader_moved *leader,
                     const struct weir_error *error, void *context)
{
    (void)leader;
    *(size_t *)context = moves != NULL ? moves->broker_count : 0;
    on_done(error, NULL);
}

static void on_leader_moved(const struct weir_moves *moves, const struct weir_leader_moved *leader,
                            const struct weir_error *error, void *context)
{
    (void)moves;
    *(uint32_t *)context = leader != NULL ? leader->broker : 0;
    on_done(error, NULL);
}

static bool on_backup_data(const void *data, size_t size, void *context)
{
    *(uint64_t *)context += size;
    return data != NULL;
}

CASE(a_broker_is_labelled_and_asked_for_its_metrics)
{
    struct weir_cluster *cluster = NULL;
    struct weir_process_ask ask = {.question = WEIR_PROCESS_METRICS, .name = "broker-1"};
    struct weir_process_answer response;
    size_t brokers;
    OK(weir_broker_control(client, WEIR_BROKER_LABEL, 1, "north", 0, NULL, &why));
    OK(awaited(
        weir_broker_control_async(client, WEIR_BROKER_LABEL, 2, "south", 0, on_moves, &brokers)));
    OK(awaited(weir_cluster_status_async(client, 0, on_cluster, &cluster)));
    assert_string_equal(cluster->brokers[0].zone, "north");
    assert_string_equal(cluster->brokers[1].zone, "south");
    memcpy(ask.host, cluster->brokers[0].host, sizeof(ask.host));
    ask.port = cluster->brokers[0].port;
    weir_cluster_free(cluster);
    OK(weir_processes_ask(client, &ask, 1, 0, &response, &why));
    OK(response.error.status);
    assert_non_null(strstr(response.text, "weir_"));
    weir_process_answers_release(&response, 1);
}

CASE(sizes_have_no_marks_beyond_their_rows)
{
    struct weir_sizes *sizes;
    OK(weir_sizes_get(client, 0, &sizes, &why));
    assert_false(weir_sizes_stream_is_upper_bound(sizes, sizes->stream_count));
    assert_false(weir_sizes_lag_is_upper_bound(sizes, sizes->lag_count));
    weir_sizes_free(sizes);
}

CASE(balancing_is_switched_on_and_off)
{
    struct weir_balance *balance;
    bool is_on = false;
    OK(weir_balance_set(client, &(struct weir_balance_change){"leaders", 1}, 1, 0, &balance, &why));
    weir_balance_free(balance);
    OK(awaited(weir_balance_status_async(client, 0, on_balance, &is_on)));
    assert_true(is_on);
    OK(awaited(weir_balance_set_async(client, &(struct weir_balance_change){"leaders", 0}, 1, 0,
                                      on_balance, &is_on)));
    OK(weir_balance_status(client, 0, &balance, &why));
    assert_false(is_on || balance->settings.leaders);
    weir_balance_free(balance);
}

CASE(a_leader_moves_and_the_replicas_stay)
{
    struct weir_leader_moved moved;
    struct weir_moves *moves;
    uint32_t leader = 0;
    size_t brokers = 0;
    double share = 1;
    create_filled("moved");
    OK(weir_leader_move(client, "moved", 0, 2, 0, &moved, &why));
    assert_int_equal(moved.broker, 2);
    OK(awaited(weir_leader_move_async(client, "moved", 0, 3, 0, on_leader_moved, &leader)));
    assert_int_equal(leader, 3);
    OK(awaited(weir_moves_status_async(client, 0, on_moves, &brokers)));
    assert_int_equal(brokers, 3);
    OK(weir_moves_status(client, 0, &moves, &why));
    assert_int_equal(moves->move_count, 0);
    assert_false(weir_moves_rebalance_was_stopped(moves));
    assert_string_equal(weir_broker_mode_name(moves->brokers[0].mode), "");
    assert_string_equal(weir_broker_mode_name(WEIR_BROKER_DRAINING), "draining");
    weir_moves_free(moves);
    OK(weir_moves_progress(client, &(struct weir_move){.shard = UINT64_MAX}, 1, 0, &share, &why));
    assert_true(isnan(share));
}

CASE(what_would_endanger_data_is_rejected)
{
    const struct weir_controller_change remove = {.action = WEIR_CONTROLLER_REMOVE, .id = 1};
    struct weir_cluster *cluster;
    struct weir_leader_moved moved;
    size_t brokers;
    create_filled("sound");
    OK(weir_cluster_status(client, 0, &cluster, &why));
    uint32_t last_disk = cluster->brokers[0].disk_gen;
    assert_false(weir_cluster_awaits_broker(cluster, 1) || weir_cluster_awaits_broker(cluster, 99));
    weir_cluster_free(cluster);
    RETURNS(WEIR_PLACEMENT, weir_disk_drain(client, 1, last_disk, true, 0, NULL, &why));
    RETURNS(WEIR_PLACEMENT,
            awaited(weir_disk_drain_async(client, 1, last_disk, true, 0, on_moves, &brokers)));
    RETURNS(WEIR_INVALID, weir_shard_force_recover(client, "sound", 0, 1, WEIR_RECOVER_ACCEPT_LOSS,
                                                   0, &moved, &why));
    RETURNS(WEIR_IN_USE, weir_controller_change(client, &remove, 0, &why));
}

CASE(a_backup_has_the_size_that_it_reports)
{
    struct weir_backup backup;
    uint64_t written = 0;
    OK(weir_controllers_backup(client, on_backup_data, &written, 0, &backup, &why));
    assert_true(written > 0 && written == backup.bytes);
}
