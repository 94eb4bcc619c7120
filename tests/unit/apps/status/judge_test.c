/* What weirctl health says of clusters that are not well. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/status/judge.h"
#include "client/admin/whole.h"
#include "tests/support/test.h"

#define NOW_MS  UINT64_C(1700000000000)
#define HOUR_MS UINT64_C(3600000)

static struct whole_brokers *whole;
static struct weir_broker_status *brokers;
static struct weir_broker_details details[4];
static struct weir_controller_status controllers[3];
static struct weir_cluster cluster;
static struct judge judge;

static void begin(void)
{
    static const char *const zones[] = {"a", "b", "c", "a"};
    free(whole);
    whole = calloc(1, sizeof(*whole) + 4 * sizeof(*brokers));
    assert_non_null(whole);
    brokers = whole->brokers;
    memset(controllers, 0, sizeof(controllers));
    for (uint32_t i = 0; i < 4; i++) {
        brokers[i] = (struct weir_broker_status){.id = i + 1,
                                                 .alive = true,
                                                 .session = true,
                                                 .disk_bytes = 100000,
                                                 .disk_free_bytes = 50000};
        (void)snprintf(brokers[i].name, sizeof(brokers[i].name), "broker-%u", i + 1);
        (void)snprintf(brokers[i].zone, sizeof(brokers[i].zone), "%s", zones[i]);
        (void)snprintf(brokers[i].disk_state, sizeof(brokers[i].disk_state), "ok");
    }
    for (uint32_t i = 0; i < 3; i++) {
        (void)snprintf(controllers[i].name, sizeof(controllers[i].name), "controller-%u", i + 1);
        (void)snprintf(controllers[i].state, sizeof(controllers[i].state), "follower");
    }
    cluster = (struct weir_cluster){.active_controller = 1,
                                    .streams = 2,
                                    .shards = 25,
                                    .controller_count = 3,
                                    .broker_count = 4,
                                    .controllers = controllers,
                                    .brokers = brokers};
    judge = (struct judge){0};
}

/* As a controller of this release answers. */
static void begin_with_details(void)
{
    begin();
    for (size_t i = 0; i < 4; i++) {
        details[i] = (struct weir_broker_details){.assigned_replicas = 18,
                                                  .disk_reserve_bytes = 2000,
                                                  .certificate_end_ms = NOW_MS + HOUR_MS};
    }
    cluster.broker_details = details;
}

static void expect_text(const char *text, const char *part)
{
    if (strstr(text, part) == NULL) {
        fail_msg("'%s' is not in '%s'", part, text);
    }
}

static void expect(bool stops, const char *says)
{
    judge = (struct judge){0};
    judge_cluster(&judge, &cluster, NOW_MS);
    for (size_t i = 0; i < judge.count; i++) {
        if (strstr(judge.finding[i].what, says) != NULL) {
            assert_int_equal(judge.finding[i].stops, stops);
            assert_true(judge.finding[i].todo[0] != '\0');
            return;
        }
    }
    fail_msg("nothing says '%s'; the first of %zu: %s", says, judge.count, judge.finding[0].what);
}

TEST(a_cluster_that_is_well_has_no_findings)
{
    begin();
    judge_cluster(&judge, &cluster, NOW_MS);
    assert_int_equal(judge.count, 0);
    assert_false(judge_stops(&judge));
}

TEST(the_worst_outage_is_one_sentence_with_names)
{
    begin();
    cluster.shards_without_leader = 12;
    cluster.shards_without_majority = 25;
    brokers[0].session = false;
    brokers[1].alive = false;
    brokers[3].held = true;
    expect(true, "none of 25 shards takes records: broker-1, broker-2, broker-4 are down");
    assert_int_equal(judge.count, 1);
    cluster.shards_without_majority = 24;
    expect(true, "24 of 25 shards take no records: broker-1, broker-2, broker-4 are down");
}

TEST(brokers_that_do_not_reach_each_other_take_no_records)
{
    begin();
    cluster.shards_without_majority = 25;
    expect(true, "none of 25 shards takes records: the brokers cannot reach each other");
    assert_int_equal(judge.count, 1);
}

TEST(without_an_active_controller_nobody_calls_brokers_away_that_are_there)
{
    begin();
    cluster.active_controller = 0;
    for (int i = 0; i < 4; i++) {
        brokers[i].session = false;
        brokers[i].disk_free_bytes = brokers[i].disk_bytes = 0;
    }
    expect(false, "no controller is active: brokers still take records");
    assert_true(judge.finding[0].is_problem);
    assert_int_equal(judge.count, 1);
}

TEST(limits_that_are_near_are_told)
{
    begin();
    judge_limit(&judge, "controller-1", "shard-limit", 0.5);
    assert_int_equal(judge.count, 0);
    judge_limit(&judge, "controller-1", "shard-limit", 0.95);
    judge_limit(&judge, "broker-2", "connections-max", 1);
    assert_string_equal(judge.finding[0].what, "controller-1: 95 percent of shard-limit are used");
    assert_non_null(strstr(judge.finding[0].todo, "--open-shards"));
    assert_false(judge.finding[0].stops);
    assert_true(judge.finding[1].stops);
    judge_limit(&judge, "controller-1", "shard-limit", 1);
    assert_true(judge.finding[2].is_problem);
    assert_false(judge.finding[2].stops);
}

TEST(brokers_that_a_new_controller_awaits_are_neither_down_nor_well)
{
    begin_with_details();
    details[3].assigned_replicas = 0;
    static uint32_t ids[] = {4, 3, 2, 1};
    whole->awaited = ids;
    for (size_t awaited = 1; awaited <= 4; awaited++) {
        brokers[4 - awaited].session = false;
        whole->awaited_count = awaited;
        expect(false, "has just become active, and waits for broker-");
        assert_int_equal(judge.count, 1);
        assert_int_equal(judge.finding[0].is_problem, awaited > 2);
        assert_int_equal(judge_knows_if_stopped(&judge), awaited == 1);
    }
}

TEST(one_broker_away_is_a_warning)
{
    begin();
    brokers[2].session = false;
    expect(false, "broker-3 is down: shards are under-replicated");
    assert_false(judge_stops(&judge));
}

TEST(a_clock_that_was_set_is_no_finding)
{
    begin();
    (void)snprintf(brokers[2].unfit, sizeof(brokers[2].unfit), "clock off");
    judge = (struct judge){0};
    judge_cluster(&judge, &cluster, NOW_MS);
    assert_int_equal(judge.count, 0);
}

TEST(disks_clocks_zones_and_secrets_are_looked_at)
{
    begin();
    brokers[0].disk_free_bytes = 3000;
    expect(false, "broker-1 has 3 percent of its disk free");
    (void)snprintf(brokers[1].disk_state, sizeof(brokers[1].disk_state), "full");
    expect(false, "broker-2 rejects records: its disk is full");
    (void)snprintf(brokers[2].unfit, sizeof(brokers[2].unfit), "clock off");
    brokers[2].clock_offset_ms = -5000;
    expect(false, "off by -5000 ms");
    (void)snprintf(brokers[2].zone, sizeof(brokers[2].zone), "a");
    expect(false, "the brokers are in 2 zones");
    controllers[1].closed_secrets = 3;
    expect(true, "controller-2 cannot decrypt 3 secrets");
    (void)snprintf(controllers[2].state, sizeof(controllers[2].state), "unreachable");
    expect(false, "controller-3 is down");
    cluster.active_controller = 0;
    expect(false, "no controller is active");
    assert_true(judge.finding[0].is_problem);
    assert_non_null(strstr(judge.finding[0].todo, "start controller-3 again"));
}

TEST(old_certificates_are_noticed)
{
    begin();
    const uint64_t day_ms = 86400000, now_ms = 20000 * day_ms;
    judge_certificate(&judge, "admin", now_ms + 300 * day_ms, now_ms);
    assert_int_equal(judge.count, 0);
    judge_certificate(&judge, "admin", now_ms + 9 * day_ms, now_ms);
    assert_non_null(strstr(judge.finding[0].what, "expires in 9 days"));
    judge_certificate(&judge, "admin", now_ms, now_ms);
    assert_true(judge.finding[1].stops);
}

TEST(the_time_until_a_certificate_ends_has_a_fitting_unit)
{
    begin();
    judge_certificate(&judge, "a", NOW_MS + 13000, NOW_MS);
    judge_certificate(&judge, "b", NOW_MS + HOUR_MS, NOW_MS);
    judge_certificate(&judge, "c", NOW_MS + 30 * HOUR_MS, NOW_MS);
    expect_text(judge.finding[0].what, "expires in 13 s");
    expect_text(judge.finding[1].what, "expires in 60 minutes");
    expect_text(judge.finding[2].what, "expires in 30 hours");
}

TEST(an_expired_certificate_is_one_finding_with_its_own_remedy)
{
    begin_with_details();
    details[2].certificate_end_ms = NOW_MS;
    (void)snprintf(brokers[2].unfit, sizeof(brokers[2].unfit), "cert expired");
    expect(true, "the certificate of broker-3 has expired");
    assert_int_equal(judge.count, 1);
    const struct weir_process_answer answer = {
        .error = {WEIR_DENIED, "h:1 has a certificate that we do not accept"},
        .failure = WEIR_PROCESS_CERTIFICATE_EXPIRED};
    judge_process(&judge, "controller-2", "h", 1, &answer);
    expect_text(judge.finding[0].todo, "renew it");
    expect_text(judge.finding[1].todo, "renew it");
    assert_true(judge.finding[1].is_problem && !judge.finding[1].stops);
}

TEST(no_shard_misses_a_broker_that_was_replaced)
{
    begin_with_details();
    brokers[3].alive = brokers[3].session = false;
    details[3].mode = WEIR_BROKER_REPLACED;
    expect(false, "broker-4 is down and is being replaced");
    details[3].assigned_replicas = 0;
    expect(false, "broker-4 is down and holds no replicas");
    assert_int_equal(judge.count, 1);
    assert_string_equal(judge.finding[0].todo,
                        "take it out of the cluster: weirctl broker remove broker-4");
    brokers[0].alive = false;
    expect(false, "broker-1 is down: shards are under-replicated");
}

TEST(a_full_disk_is_told_with_its_reserve)
{
    begin_with_details();
    details[0].disk_reserve_bytes = UINT64_C(4) << 30;
    brokers[0].disk_free_bytes = UINT64_C(4500) << 20;
    expect(false, "broker-1 will soon reject records");
    brokers[0].disk_free_bytes = UINT64_C(556) << 20;
    (void)snprintf(brokers[0].disk_state, sizeof(brokers[0].disk_state), "full");
    expect(false, "broker-1 rejects records: 556.0 MiB are free, disk-reserve is 4.0 GiB");
    expect_text(judge.finding[0].todo, "lower disk-reserve");
}

TEST(a_full_broker_without_replicas_stops_no_records)
{
    begin_with_details();
    for (size_t i = 0; i < 2; i++) {
        (void)snprintf(brokers[i].disk_state, sizeof(brokers[i].disk_state), "full");
    }
    expect(true, "broker-1 rejects records");
    details[1].assigned_replicas = 0;
    expect(false, "broker-1 rejects records");
}

TEST(a_full_disk_stops_records_only_with_a_second_fault)
{
    begin();
    (void)snprintf(brokers[0].disk_state, sizeof(brokers[0].disk_state), "full");
    expect(false, "broker-1 rejects records");
    assert_true(judge.finding[0].is_problem);
    brokers[1].session = false;
    expect(true, "broker-1 rejects records");
    brokers[1].session = true;
    (void)snprintf(brokers[1].disk_state, sizeof(brokers[1].disk_state), "full");
    expect(true, "broker-2 rejects records");
}

TEST(one_broker_that_is_left_takes_no_records)
{
    begin();
    cluster.broker_count = 3;
    cluster.shards_without_leader = 8;
    brokers[0].alive = false;
    brokers[1].held = true;
    expect(true, "none of 25 shards takes records: broker-1, broker-2 are down");
    assert_int_equal(judge.count, 1);
    brokers[1].isolated_ms = 1; /* broker-3 reaches it */
    expect(true, "8 of 25 shards have no leader");
}

TEST(without_controllers_every_address_is_named)
{
    static const struct weir_process_ask asks[] = {{.host = "a", .port = 1},
                                                   {.host = "b", .port = 2}};
    static struct weir_process_answer answers[] = {
        {.error = {WEIR_UNAVAILABLE, "connection refused"}},
        {.error = {WEIR_UNAVAILABLE, "no answer in time"}}};
    begin();
    judge_bootstrap(&judge, asks, answers, 2);
    assert_int_equal(judge.count, 3);
    expect_text(judge.finding[0].what,
                "no controller responds: running brokers still take records");
    expect_text(judge.finding[0].todo, "start the controllers");
    expect_text(judge.finding[1].what, "a:1 does not respond (connection refused)");
    expect_text(judge.finding[2].what, "b:2");
    assert_false(judge_stops(&judge));
    begin();
    answers[1].error.status = WEIR_OK;
    judge_bootstrap(&judge, asks, answers, 2);
    assert_int_equal(judge.count, 2);
    expect_text(judge.finding[0].what, "no active controller responds");
}

TEST(ledgers_that_do_not_serve_are_reported)
{
    struct weir_queue_ledger ledger = {
        .name = "L", .queue = "", .error = "", .parts = 3, .leader = 1};
    begin();
    judge_ledger(&judge, &cluster, &ledger);
    assert_int_equal(judge.count, 0);
    ledger.leader = 0;
    ledger.orphans = 1;
    judge_ledger(&judge, &cluster, &ledger);
    expect_text(judge.finding[0].what, "3 queues cannot be used: ledger L has no leader");
    expect_text(judge.finding[1].todo, "weirctl queue adopt");
}

TEST(one_of_several_disks_is_named)
{
    static struct weir_disk disks[] = {
        {.broker = 1, .path = "/a", .state = "ok", .bytes = 1000, .free_bytes = 50},
        {.broker = 1, .path = "/b", .state = "out"},
        {.broker = 1, .path = "/b/group-2", .state = "out"},
        {.broker = 2, .path = "/b", .state = "full"},
        {.broker = 3, .path = "/b", .state = "full"},
    };
    begin();
    cluster.disks = disks;
    cluster.disk_count = 3;
    expect(false, "broker-1 has 5 percent of /a free");
    expect(false, "broker-1 runs without /b: a read or write failed");
    assert_int_equal(judge.count, 2);
    cluster.disk_count = 5;
    expect(true, "broker-2 rejects records for /b: that disk is full, and shards on two full");
}

TEST(one_full_disk_of_several_stops_records_when_another_broker_is_down)
{
    static struct weir_disk disks[] = {
        {.broker = 1, .path = "/a", .state = "full", .assigned_replicas = 9},
        {.broker = 3, .path = "/a", .state = "full", .draining = true},
    };
    begin();
    cluster.disks = disks;
    cluster.disk_count = 2;
    expect(false, "broker-1 rejects records for /a");
    brokers[1].session = false;
    expect(true, "broker-1 rejects records for /a");
}

TEST(disks_that_were_not_mounted_are_not_taken_for_a_network_fault)
{
    static struct weir_disk disks[] = {
        {.broker = 1, .path = "/a", .state = "ok", .assigned_replicas = 18},
        {.broker = 2, .path = "/a", .state = "ok", .assigned_replicas = 9},
        {.broker = 2, .path = "/b", .state = "ok"},
        {.broker = 3, .path = "/a", .state = "ok"},
    };
    begin_with_details();
    cluster.disks = disks;
    cluster.disk_count = 4;
    cluster.shards_without_majority = 9;
    expect(true, "disks with their replicas are missing on broker-2, broker-3");
    cluster.disk_count = 1;
    expect(true, "the brokers cannot reach each other");
}

TEST(a_failed_token_file_is_a_finding)
{
    begin();
    judge_resources(&judge, "broker-1", "weir_failed_token_files 0\n");
    assert_int_equal(judge.count, 0);
    judge_resources(&judge, "broker-1", "weir_failed_token_files 2\n");
    assert_int_equal(judge.count, 1);
    assert_string_equal(judge.finding[0].code, "token_file_failed");
}

TEST(during_an_upgrade_an_uncompacted_topic_is_a_finding_from_one_gib)
{
    begin();
    judge_resources(&judge, "controller-1",
                    "weir_stream_uncompacted_bytes{stream=\"large\"} 1073741824\n"
                    "weir_stream_uncompacted_bytes{stream=\"small\"} 1073741823\n");
    assert_int_equal(judge.count, 1);
    assert_string_equal(judge.finding[0].code, "topic_not_compacted");
    assert_string_equal(judge.finding[0].name, "large");
}

TEST(so_is_any_other_stream_without_a_bound)
{
    begin();
    judge_resources(&judge, "controller-1",
                    "weir_stream_unbounded_bytes{stream=\"large\"} 1073741824\n"
                    "weir_stream_unbounded_bytes{stream=\"small\"} 1073741823\n");
    assert_int_equal(judge.count, 1);
    assert_string_equal(judge.finding[0].code, "stream_unbounded");
    assert_string_equal(judge.finding[0].name, "large");
}

#define ROUND_TRIP(peer, seconds) "weir_peer_round_trip_seconds{peer=\"" peer "\"} " seconds "\n"

TEST(a_far_broker_is_named_and_its_peers_are_not)
{
    static char first[] = ROUND_TRIP("broker-2", "0.149") ROUND_TRIP("broker-3", "0.3"),
                second[] = ROUND_TRIP("broker-1", "0.149") ROUND_TRIP("broker-3", "0.31"),
                third[] = ROUND_TRIP("broker-1", "0.3") ROUND_TRIP("broker-2", "0.31");
    static const struct weir_process_ask asks[] = {
        {.name = "broker-1"}, {.name = "broker-2"}, {.name = "broker-3"}};
    static struct weir_process_answer answers[] = {
        {.text = first}, {.text = second}, {.text = third}};
    begin();
    judge_links(&judge, asks, answers, 3);
    assert_int_equal(judge.count, 1);
    assert_string_equal(judge.finding[0].name, "broker-3");
    assert_non_null(
        strstr(judge.finding[0].what, "2 brokers: a round trip to broker-2 takes 310 ms"));
}

static const char *way_out_for_loops(unsigned groups, const char *first, const char *second)
{
    char metrics[200];
    (void)snprintf(metrics, sizeof(metrics),
                   "weir_disk_groups %u\nweir_loop_busy_ratio{loop=\"1\"} %s\n"
                   "weir_loop_busy_ratio{loop=\"2\"} %s\n",
                   groups, first, second);
    begin();
    judge_loops(&judge, "broker-1", metrics);
    return judge.count == 0 ? NULL : judge.finding[0].todo;
}

TEST(a_saturated_loop_is_named_only_beside_an_idle_one)
{
    assert_null(way_out_for_loops(1, "0.89", "0"));
    assert_null(way_out_for_loops(1, "1", "0.5"));
    assert_non_null(strstr(way_out_for_loops(1, "0.97", "0.1"), "raise groups-per-dir"));
    assert_string_equal(judge.finding[0].code, "loop_saturated");
    assert_non_null(
        strstr(judge.finding[0].what, "loop-1, which uses 97 % of a core, while 1 of its 2"));
    assert_non_null(strstr(way_out_for_loops(1, "0.1", "0.97"), "a few connections"));
    assert_non_null(strstr(way_out_for_loops(2, "0.1", "0.97"), "split it"));
}
