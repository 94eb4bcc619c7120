#include "lib/flow/totals.h"

#include "tests/support/test.h"

enum { MINUTE_MS = 60 * 1000 };

static bool rejects_after(Weir__FlowCounts *totals, uint64_t minute, uint64_t delivered,
                          uint64_t rejected)
{
    Weir__FlowIncrement increment = WEIR__FLOW_INCREMENT__INIT;
    increment.delivered = delivered;
    increment.rejected = rejected;
    flow_totals_add(totals, &increment, minute * MINUTE_MS);
    return flow_totals_are_rejecting(totals, minute * MINUTE_MS);
}

TEST(one_rejection_is_a_finding_for_a_day_or_until_acknowledged)
{
    Weir__FlowCounts totals = WEIR__FLOW_COUNTS__INIT;
    assert_false(rejects_after(&totals, 1, 1000000, 0));
    assert_true(rejects_after(&totals, 2, 1000000, 1));
    assert_true(rejects_after(&totals, 3, 1000000, 0));
    assert_true(rejects_after(&totals, 4, 1000000, 0));
    assert_true(flow_totals_are_rejecting(&totals, totals.rejected_at_ms + FLOW_REMEMBERED_MS - 1));
    assert_false(flow_totals_are_rejecting(&totals, totals.rejected_at_ms + FLOW_REMEMBERED_MS));
    flow_totals_acknowledge(&totals);
    assert_false(rejects_after(&totals, 5, 1, 0));
    assert_true(rejects_after(&totals, 6, 0, 1));
    assert_int_equal(totals.rejected, 2);
}

TEST(more_errors_than_records_still_balance)
{
    Weir__FlowCounts totals = WEIR__FLOW_COUNTS__INIT;
    totals.owner = 1;
    totals.delivered = 3;
    totals.errors = 7;
    const struct flow_counts counts = flow_totals_counts(&totals);
    assert_int_equal(counts.of[OUTCOME_DELIVERED], 0);
    assert_int_equal(counts.of[OUTCOME_REJECTED], 3);
    assert_int_equal(counts.errors, 7);
}

TEST(a_loss_is_added_once_also_when_its_counter_restarts)
{
    const Weir__FlowLoss stored = {.dropped = 4, .sampled = 10, .lost_at_ms = MINUTE_MS};
    const Weir__FlowLoss same = {.sampled = 10, .lost_at_ms = MINUTE_MS + 2000};
    const Weir__FlowLoss more = {.sampled = 13, .lost_at_ms = MINUTE_MS + 2000};
    const Weir__FlowLoss restarted = {.sampled = 2, .lost_at_ms = MINUTE_MS + 30000};
    assert_false(flow_loss_is_new(&stored, &same));
    assert_true(flow_loss_is_new(&stored, &more) && flow_loss_is_new(&stored, &restarted));
    assert_int_equal(flow_loss_sum(&stored, &more), 7);
    assert_int_equal(flow_loss_sum(&stored, &restarted), 6);
    const Weir__FlowLoss mixed = {.sampled = 5, .given_up = 1000},
                         without_gaps = {.given_up = 1001};
    assert_int_equal(flow_loss_sum(&mixed, &without_gaps), 1);
}

TEST(reported_totals_count_once_in_any_order)
{
    static const struct {
        uint64_t since_ms, total, expected;
    } reports[] = {{5, 10, 10}, {5, 10, 10}, {5, 30, 30}, {5, 20, 30},
                   {0, 0, 30},  {9, 4, 34},  {5, 30, 34}, {9, 6, 36}};
    Weir__FlowCounts row = WEIR__FLOW_COUNTS__INIT;
    for (size_t i = 0; i < sizeof(reports) / sizeof(reports[0]); i++) {
        Weir__FlowIncrement report = WEIR__FLOW_INCREMENT__INIT;
        report.run = FLOW_RUN_TOTALS;
        report.offset = reports[i].since_ms;
        report.delivered = reports[i].total;
        report.errors = reports[i].total / 2;
        flow_totals_add(&row, &report, 1000);
        assert_int_equal(row.delivered, reports[i].expected);
        assert_int_equal(row.errors, reports[i].expected / 2);
    }
}
