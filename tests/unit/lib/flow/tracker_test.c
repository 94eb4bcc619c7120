#include "lib/flow/tracker.h"

#include <stdio.h>

#include "tests/support/test.h"

static struct flow_tracker tracker;
static const Weir__Flow *facts;
static struct flow_lane lane;

static void begin(struct flow_lane first)
{
    flow_tracker_clear(&tracker);
    lane = first;
}

/* Samples `lane` once a second, beside one that always advances. */
static enum flow_state after(unsigned seconds)
{
    for (unsigned i = 0; i < seconds; i++) {
        flow_tracker_begin(&tracker, tracker.now_ms + 1000);
        struct flow *flow = flow_track(&tracker, FLOW_KIND(APP), "billing", "");
        flow_track_lane(
            &tracker, flow,
            &(struct flow_lane){
                .id = 1, .position = tracker.now_ms, .has_work = true, .runner = "quick"});
        flow_track_lane(&tracker, flow, &lane);
        flow_tracker_end(&tracker);
        facts = &flow->facts;
    }
    return flow_state(facts);
}

TEST(one_lane_that_stands_still_is_found_and_idle_time_does_not_count)
{
    begin((struct flow_lane){.runner = "stuck"});
    assert_int_equal(after(1000), FLOW_OK);
    lane.has_work = true;
    assert_int_equal(after(30), FLOW_OK);
    assert_int_equal(after(1), FLOW_STALLED);
    assert_string_equal(facts->runner, "stuck");
    lane.position++;
    assert_int_equal(after(1), FLOW_OK);
}

TEST(the_time_in_which_a_lane_waits_for_its_turn_does_not_count)
{
    begin((struct flow_lane){.has_work = true});
    assert_int_equal(after(20), FLOW_OK);
    lane.is_queued = true;
    assert_int_equal(after(1000), FLOW_OK);
    lane.is_queued = false;
    assert_int_equal(after(11), FLOW_STALLED);
    assert_int_equal(flow_lane_stalled_ms(&tracker, flow_tracker_find(&tracker, "app/billing"), 0),
                     30000);
}

TEST(a_new_worker_may_buffer_again_but_a_crash_loop_is_a_stall)
{
    begin((struct flow_lane){.has_work = true, .hold_ms = 60000});
    for (int i = 0; i < 3; i++, lane.tenure++) {
        assert_int_equal(after(60), FLOW_OK);
    }
    assert_int_equal(after(31), FLOW_STALLED);
}

TEST(a_slow_pace_is_learned_but_not_from_an_outage)
{
    begin((struct flow_lane){.has_work = true, .has_own_pace = true});
    assert_int_equal(after(120), FLOW_STALLED);
    lane.position++;
    assert_int_equal(after(200), FLOW_OK);
    assert_int_equal(after(100), FLOW_STALLED);
    begin((struct flow_lane){.has_work = true, .has_own_pace = true, .is_unattended = true});
    assert_int_equal(after(600), FLOW_UNATTENDED);
    lane.position++;
    lane.is_unattended = false;
    assert_int_equal(after(31), FLOW_STALLED);
}

TEST(brief_errors_and_absences_are_no_findings)
{
    bool *const conditions[] = {&lane.is_failing, &lane.is_unattended, &lane.is_unreported};
    const enum flow_state states[] = {FLOW_FAILING, FLOW_UNATTENDED, FLOW_UNREPORTED};
    for (size_t i = 0; i < 3; i++) {
        begin((struct flow_lane){.has_work = true});
        *conditions[i] = true;
        assert_int_equal(after(10), FLOW_OK);
        assert_int_equal(after(6), states[i]);
        *conditions[i] = false;
        assert_int_equal(after(1), FLOW_OK);
    }
    begin((struct flow_lane){.is_unattended = true});
    assert_int_equal(after(100), FLOW_OK);
}

TEST(a_queue_stalls_only_while_it_is_polled)
{
    begin((struct flow_lane){.has_work = true, .is_on_request = true});
    for (int i = 0; i < 200; i++) {
        lane.requests += i == 100;
        assert_int_equal(after(1), FLOW_OK);
    }
    lane.requests++;
    assert_int_equal(after(20), FLOW_OK);
    lane.requests++;
    assert_int_equal(after(20), FLOW_STALLED);
}

TEST(a_size_can_take_young_records_between_two_samples)
{
    begin((struct flow_lane){.first = 10,
                             .end = 20,
                             .waiting = 10,
                             .oldest_ms = 5000,
                             .retention_ms = 3600000,
                             .share_of_size = 0.7});
    assert_int_equal(after(1), FLOW_OK);
    lane.share_of_size = 0.81;
    assert_int_equal(after(1), FLOW_EXPIRING);
    assert_true(facts->is_by_size);
    lane.first = 50;
    lane.end = 60;
    assert_int_equal(after(1), FLOW_EXPIRING);
    assert_int_equal(facts->dropped, 40);
}

TEST(records_that_expire_unread_are_dropped)
{
    begin((struct flow_lane){
        .first = 10, .end = 20, .waiting = 9, .oldest_ms = 799, .retention_ms = 1000});
    assert_int_equal(after(1), FLOW_OK);
    lane.oldest_ms++;
    lane.first++; /* this offset held no record */
    assert_int_equal(after(1), FLOW_EXPIRING);
    assert_false(flow_is_dropping(facts));
    lane = (struct flow_lane){.first = 15, .end = 22, .waiting = 7};
    assert_int_equal(after(60), FLOW_OK);
    assert_true(flow_has_finding(facts));
    lane = (struct flow_lane){.position = 1, .first = 22, .end = 22};
    assert_int_equal(after(1), FLOW_OK);
    assert_false(flow_has_finding(facts));
    assert_int_equal(facts->dropped, 4);
}

static void begin_at(uint64_t next)
{
    begin((struct flow_lane){.place = {.is_known = true, .is_reported = true, .next = next}});
}

static uint64_t dropped_at(uint64_t next)
{
    lane.position = lane.place.next = next;
    (void)after(1);
    lane.place.refused_ms += 1000;
    return facts->dropped;
}

TEST(a_lane_that_moves_below_the_first_record_has_lost_some)
{
    begin_at(10);
    lane.place.removed = 10;
    assert_int_equal(dropped_at(10), 0);
    lane.place.removed = 50;
    assert_int_equal(dropped_at(11), 1);
    assert_true(flow_is_dropping(facts));
    assert_int_equal(dropped_at(12), 1);
    lane.place.removed = 90;
    assert_int_equal(dropped_at(60), 2);
}

TEST(a_jump_is_a_loss_only_if_a_reader_was_refused_before_it)
{
    begin_at(10);
    assert_int_equal(dropped_at(10), 0);
    lane.place.removed = 50; /* it has deleted what it had read */
    assert_int_equal(dropped_at(50), 0);

    assert_int_equal(dropped_at(90), 0); /* the leader's report comes after the commit */
    lane.place.refused = 56;
    lane.place.refused_ms = 1500;
    assert_int_equal(dropped_at(91), 1);
    assert_int_equal(dropped_at(92), 1);

    lane.place.refused = 100; /* another reader, after this one's commit */
    lane.place.refused_ms = 100;
    lane.place.still_ms = 1200;
    assert_int_equal(dropped_at(150), 1);
    lane.place.still_ms = 0;
    assert_int_equal(dropped_at(151), 1);
}

TEST(a_report_that_was_under_way_makes_a_refusal_seem_later_than_the_jump)
{
    begin_at(10);
    assert_int_equal(dropped_at(10), 0);
    lane.place.removed = 50;
    lane.place.refused = 11;
    lane.place.refused_ms = 500;
    lane.place.still_ms = 503;
    assert_int_equal(dropped_at(51), 1);
}

TEST(a_refusal_is_compared_with_a_sample_from_before_it)
{
    begin_at(10);
    assert_int_equal(dropped_at(10), 0);
    for (int i = 0; i < 4; i++) {
        assert_int_equal(dropped_at(51), 0);
    }
    lane.place.removed = 50;
    lane.place.refused = 11; /* not this lane's reader */
    lane.place.refused_ms = 2500;
    assert_int_equal(dropped_at(52), 0);
    lane.place.refused = 12;
    lane.place.refused_ms = 5500;
    assert_int_equal(dropped_at(53), 1);
}

TEST(a_loss_from_before_the_first_sample_is_dated_back)
{
    begin_at(10);
    lane.place.is_reported = false;
    assert_int_equal(dropped_at(10), 0);
    lane.place.is_reported = true;
    lane.place.removed = 50;
    assert_int_equal(dropped_at(10), 1);
    assert_false(flow_is_dropping(facts));
}

TEST(a_round_with_too_many_flows_is_incomplete)
{
    begin((struct flow_lane){0});
    for (int i = 0; i <= FLOWS_MAX; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "%d", i);
        assert_false(tracker.is_incomplete);
        flow_track_lane(&tracker, flow_track(&tracker, FLOW_KIND(QUEUE), name, ""), &lane);
    }
    assert_true(tracker.is_incomplete);
    assert_non_null(flow_tracker_find(&tracker, "queue/7"));
    flow_tracker_clear(&tracker);
    assert_int_equal(tracker.flows.count + tracker.lanes.count, 0);
}

/* Whether a group is found to keep rebalancing at any time, with a new generation every so often. */
static bool rebalances_for(unsigned seconds, unsigned every)
{
    static uint64_t generation;
    bool is_found = false;
    for (unsigned i = 1; i <= seconds; i++) {
        flow_tracker_begin(&tracker, tracker.now_ms + 1000);
        struct flow *flow = flow_track(&tracker, FLOW_KIND(KAFKA), "billing", "");
        generation += i % every == 0;
        flow_track_generation(&tracker, flow, generation);
        flow_tracker_end(&tracker);
        is_found |= flow_has_finding(&flow->facts);
    }
    return is_found;
}

TEST(a_group_that_keeps_rebalancing_is_found_until_it_has_settled_for_a_minute)
{
    flow_tracker_clear(&tracker);
    assert_false(rebalances_for(3600, 90));
    assert_false(rebalances_for(16, 2));
    assert_true(rebalances_for(300, 20));
    assert_true(rebalances_for(60, 1000));
    assert_false(rebalances_for(600, 1000));
    assert_false(rebalances_for(10, 2));
}
