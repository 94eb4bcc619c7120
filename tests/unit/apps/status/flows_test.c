#include "apps/status/flows.h"

#include "tests/support/test.h"

#define HOUR_MS UINT64_C(3600000)

static struct judge judge;
static char name[] = "nightly", source[] = "orders";

static Weir__Flow flow_of(Weir__Flow__Kind kind)
{
    Weir__Flow flow = WEIR__FLOW__INIT;
    flow.kind = kind;
    flow.name = name;
    flow.retention_ms = 24 * HOUR_MS;
    return flow;
}

static void expect(const Weir__Flow *flow, const char *code, bool is_problem, const char *what)
{
    judge.count = 0;
    judge_flow(&judge, flow, NULL);
    assert_int_equal(judge.count, 1);
    assert_string_equal(judge.finding[0].code, code);
    assert_int_equal(judge.finding[0].is_problem, is_problem);
    assert_false(judge.finding[0].stops);
    assert_non_null(strstr(judge.finding[0].what, what));
}

TEST(an_idle_application_matters_more_as_its_records_age)
{
    Weir__Flow flow = flow_of(FLOW_KIND(APP));
    flow.source = source;
    flow.unreported_ms = HOUR_MS;
    expect(&flow, "app_backlog_unknown", false, "its backlog is unknown");
    flow.lanes = 2;
    flow.unattended_waiting = flow.unattended_lanes = 1;
    flow.oldest_ms = flow.unattended_ms = 19 * HOUR_MS;
    expect(&flow, "app_idle", false,
           "application nightly is not reading 1 of 2 shards: 1 record waits");
    flow.oldest_ms = 20 * HOUR_MS;
    expect(&flow, "records_expiring", true, "records of orders that expire in 4 hours");
}

TEST(late_topics_become_a_problem_before_they_expire)
{
    Weir__Flow flow = flow_of(FLOW_KIND(SUBSCRIPTION));
    flow.late_ms = 1;
    flow.oldest_ms = 2 * HOUR_MS;
    expect(&flow, "subscriber_behind", false, "is 2 hours behind");
    flow.oldest_ms = 20 * HOUR_MS;
    expect(&flow, "subscriber_behind", true, "expire in 4 hours");
    flow = flow_of(FLOW_KIND(TOPICS));
    flow.unattended_ms = HOUR_MS;
    expect(&flow, "topics_without_worker", true, "no worker");
}

TEST(a_ledger_that_cannot_be_loaded_is_a_problem)
{
    static char error[] = "its key is disabled";
    Weir__Flow flow = flow_of(FLOW_KIND(LEDGER));
    flow.error = error;
    flow.failing_ms = HOUR_MS;
    expect(&flow, "ledger_failed", true, error);
}

TEST(a_backlog_that_may_be_too_high_is_called_so)
{
    Weir__Flow flow = flow_of(FLOW_KIND(QUEUE));
    flow.failing_ms = HOUR_MS;
    flow.waiting = 63;
    expect(&flow, "flow_failing", false, "; 63 messages wait");
    flow.is_upper_bound = true;
    expect(&flow, "flow_failing", false, "; up to 63 messages wait");
}

TEST(every_kind_is_named_in_every_state_also_one_of_a_newer_release)
{
    for (unsigned kind = 0; kind <= FLOW_KINDS + 1; kind++) {
        Weir__Flow flow = flow_of((Weir__Flow__Kind)kind);
        uint64_t *const facts[] = {&flow.still_ms,      &flow.unreported_ms, &flow.failing_ms,
                                   &flow.unattended_ms, &flow.oldest_ms,     &flow.dropped};
        judge.count = 0;
        judge_flow(&judge, &flow, NULL);
        for (size_t i = 0; i < sizeof(facts) / sizeof(facts[0]); i++) {
            *facts[i] = flow.retention_ms;
            judge_flow(&judge, &flow, NULL);
            *facts[i] = 0;
            assert_int_equal(judge.count, i + 1);
            assert_non_null(judge.finding[i].code);
            assert_non_null(strstr(judge.finding[i].what, name));
            assert_null(strstr(judge.finding[i].command, "delete"));
        }
    }
}

TEST(rejected_records_of_many_flows_do_not_hide_one_that_fails)
{
    enum { COUNT = 40 };
    Weir__Flow flow[COUNT], *flows[COUNT];
    for (size_t i = 0; i < COUNT; i++) {
        flow[i] = flow_of(FLOW_KIND(DELIVERY));
        flow[i].is_rejecting = i < COUNT - 1;
        flow[i].open_rejected = flow[i].is_rejecting ? 1 : 0;
        flow[i].failing_ms = flow[i].is_rejecting ? 0 : HOUR_MS;
        flows[i] = &flow[i];
    }
    Weir__Flows all = WEIR__FLOWS__INIT;
    all.flows = flows;
    all.n_flows = COUNT;
    judge.count = judge.left_out = 0;
    judge_flows(&judge, &all, NULL);
    assert_non_null(strstr(judge.finding[0].what, "is failing"));
    assert_int_equal(judge.count, 16);
    assert_int_equal(judge.left_out, COUNT - 16);

    for (size_t i = 0; i < COUNT - 1; i++) {
        flow[i].has_wrong_table = true;
    }
    flow[COUNT - 1].oldest_ms = 23 * HOUR_MS;
    judge.count = 0;
    judge_flows(&judge, &all, NULL);
    assert_string_equal(judge.finding[0].code, "records_expiring");
}

TEST(a_problem_takes_the_place_of_a_warning_in_a_full_list)
{
    Weir__Flow flow = flow_of(FLOW_KIND(DELIVERY));
    flow.failing_ms = HOUR_MS;
    judge.count = judge.left_out = 0;
    for (size_t i = 0; i <= JUDGE_FINDINGS_MAX; i++) {
        judge_flow(&judge, &flow, NULL);
    }
    flow.failing_ms = 0;
    flow.dropped = 1;
    judge_flow(&judge, &flow, NULL);
    assert_int_equal(judge.count, JUDGE_FINDINGS_MAX);
    assert_int_equal(judge.left_out, 2);
    assert_string_equal(judge.finding[JUDGE_FINDINGS_MAX - 1].code, "flow_dropping");
}
