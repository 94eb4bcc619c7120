#include "base/metrics_merge.h"

#include <stdio.h>

#include "tests/support/test.h"

static enum metrics_rule rule_of(struct bytes family)
{
    return family.data[0] == 'a' ? METRICS_MAX : family.data[0] == 'f' ? METRICS_MIN : METRICS_SUM;
}

static void write_page(struct metrics *m, double age, double free_bytes, uint64_t puts)
{
    struct histogram histogram = {0};
    for (uint64_t i = 0; i < puts; i++) {
        histogram_note(&histogram, 250000);
    }
    metrics_one(m, "age", METRIC_GAUGE, "Age.", age);
    metrics_one(m, "free", METRIC_GAUGE, "Free.", free_bytes);
    metrics_family(m, "append_seconds", METRIC_HISTOGRAM, "Latency.");
    metrics_put_histogram(m, &histogram, NULL);
    metrics_family(m, "appends", METRIC_COUNTER, "Appends.");
    metrics_put(m, (double)puts, "stream", "a \"b\"\n# 1", NULL);
}

TEST(pages_combine_as_if_one_thread_had_counted)
{
    struct metrics merged = {0}, pages[2] = {0}, expected = {0};
    write_page(&merged, 0.5, 9e15, 1);
    write_page(&pages[1], 2.25, 8000000000000001, 2);
    metrics_put(&pages[1], 7, "stream", "c", NULL);
    write_page(&pages[1], 1, 9e15, 4);
    write_page(&expected, 2.25, 8000000000000001, 7);
    metrics_put(&expected, 7, "stream", "c", NULL);
    metrics_merge(&merged, pages, 2, rule_of);
    assert_true(!merged.failed && bytes_equal(buf_bytes(&merged.out), buf_bytes(&expected.out)));
    metrics_release(&merged);
    metrics_release(&pages[1]);
    metrics_release(&expected);
}

TEST(the_limit_on_series_holds_for_the_merged_page)
{
    struct metrics pages[2] = {0};
    for (int page = 0; page < 2; page++) {
        metrics_family(&pages[page], "puts", METRIC_COUNTER, "Puts.");
        for (int i = 0; i < METRICS_SERIES_MAX; i++) {
            char name[16];
            (void)snprintf(name, sizeof(name), "%d", i + 5 * page);
            metrics_put(&pages[page], 1, "stream", name, NULL);
        }
    }
    metrics_merge(&pages[0], &pages[1], 1, rule_of);
    assert_int_equal(pages[0].left_out, 5);
    metrics_release(&pages[0]);
    metrics_release(&pages[1]);
}
