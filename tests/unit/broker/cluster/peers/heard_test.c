#include "broker/cluster/peers/heard.h"
#include "tests/support/test.h"

TEST(an_answer_counts_though_newer_pings_are_on_their_way)
{
    struct pings pings = {0};
    pings_sent(&pings, 1000, 0);
    pings_sent(&pings, 1200, 0);
    pings_sent(&pings, 1400, 0);
    assert_int_equal(pings.heard_ms, 0);
    pings_answered(&pings, 2, 0);
    assert_int_equal(pings.heard_ms, 1200);
    pings_answered(&pings, 1, 0);
    assert_int_equal(pings.heard_ms, 1200);
    pings_answered(&pings, 3, 0);
    assert_int_equal(pings.heard_ms, 1400);
}

TEST(answers_to_what_was_never_asked_or_long_ago_say_nothing)
{
    struct pings pings = {0};
    for (uint64_t i = 1; i <= PINGS_KEPT + 1; i++) {
        pings_sent(&pings, i * 100, 0);
    }
    pings_answered(&pings, 0, 0);
    pings_answered(&pings, 1, 0);
    pings_answered(&pings, PINGS_KEPT + 2, 0);
    assert_int_equal(pings.heard_ms, 0);
    pings_answered(&pings, 2, 0);
    assert_int_equal(pings.heard_ms, 200);
}

TEST(the_round_trip_is_the_shortest_of_enough_recent_ones)
{
    struct pings pings = {0};
    uint64_t clock_us = UINT32_MAX - 1000000;
    for (uint64_t i = 1; i <= 40; i++, clock_us += 200000) {
        pings_sent(&pings, clock_us / 1000, clock_us);
        pings_answered(&pings, i, clock_us + (i == 5 ? 2000 : 70000));
        assert_int_equal(pings_round_trip_us(&pings), i < 8 ? 0 : i < 5 + 16 ? 2000 : 70000);
    }
    for (int i = 0; i < 9; i++) {
        pings_sent(&pings, clock_us / 1000, clock_us);
    }
    assert_int_equal(pings_round_trip_us(&pings), 0);
}
