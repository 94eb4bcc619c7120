#include "apps/status/meter.h"
#include "apps/status/series.h"
#include "tests/support/test.h"

static void on_delta(const struct meter_delta *delta, void *context)
{
    *(struct meter_delta *)context = *delta;
}

/* What is reported of one broker with one stream. A boot of 0: the broker does not answer. */
static struct meter_delta sample(struct meter *meter, uint64_t second, uint64_t boot,
                                 uint64_t records)
{
    const struct weir_traffic_row row = {.id = 7, .counters.in_records = records};
    const struct weir_broker_traffic broker = {.broker = 1,
                                               .answered = boot != 0,
                                               .boot = boot,
                                               .steady_ms = second * 1000,
                                               .count = 1,
                                               .rows = &row};
    struct meter_delta delta = {0};
    (void)meter_update(meter, &(const struct weir_traffic){.count = 1, .brokers = &broker}, second,
                       on_delta, &delta);
    return delta;
}

TEST(no_record_is_lost_or_counted_twice_through_silence_and_restarts)
{
    struct meter meter = {0};
    assert_int_equal(sample(&meter, 1, 1, 1000).id, 0);
    assert_int_equal(sample(&meter, 2, 1, 1010).counters.in_records, 10);
    assert_int_equal(sample(&meter, 3, 0, 0).id, 0);
    struct meter_delta delta = sample(&meter, 4, 1, 1030);
    assert_true(delta.counters.in_records == 20 && delta.since == 2 && delta.elapsed_ms == 2000);
    delta = sample(&meter, 5, 2, 5000);
    assert_true(delta.counters.in_records == 5000 && delta.elapsed_ms == 0);
    assert_int_equal(sample(&meter, 6, 2, 3).counters.in_records, 3);
    meter_release(&meter);
}

TEST(an_amount_is_spread_over_its_steps_and_gaps_stay_unknown)
{
    struct series series = {0};
    assert_true(isnan(series_get(&series, 1000)));
    series_add(&series, 1000, 1002, 40);
    series_add(&series, 1001, 1002, 20);
    series_fill(&series, 1003, 1004, 0);
    assert_true(series_get(&series, 1001) == 10 && series_get(&series, 1002) == 20);
    assert_true(isnan(series_get(&series, 1000)) && isnan(series_get(&series, 1003)) &&
                isnan(series_get(&series, 1005)));
    assert_true(series_mean(&series, 1004, 10) == 10);
}

TEST(old_values_do_not_come_back_when_the_ring_wraps)
{
    struct series series = {0};
    series_fill(&series, 0, 1000, 5);
    series_add(&series, 1000 + SERIES_STEPS - 1, 1000 + SERIES_STEPS, 2);
    assert_true(series_mean(&series, 1000 + SERIES_STEPS, 2 * SERIES_STEPS) == 1);
}
