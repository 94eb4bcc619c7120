#include "broker/gateway/cloudwatch/series.h"

#include <stdio.h>

#include "tests/support/test.h"

static char page_text[8192];

static const char *page(const struct all_series *all, uint64_t now_ms)
{
    struct buf out = {0};
    assert_int_equal(series_write(all, now_ms, &out), STATUS_OK);
    (void)snprintf(page_text, sizeof(page_text), "%.*s", (int)out.size, (const char *)out.data);
    buf_release(&out);
    return page_text;
}

static void add(struct all_series *all, const char *worker, const char *shard, double value,
                uint64_t now_ms)
{
    const struct series_labels labels = {.name_space = bytes_of_string("app"),
                                         .metric = bytes_of_string("Time"),
                                         .shard = bytes_of_string(shard),
                                         .worker = bytes_of_string(worker)};
    series_add(all, &labels,
               &(struct series_sum){.count = 2, .sum = 2 * value, .min = value, .max = value},
               now_ms);
}

TEST(values_are_summed_up_and_the_last_minute_has_its_extremes)
{
    struct all_series *all = series_new(10);
    add(all, "w\"1\"\n", "s0", 5, 1000);
    add(all, "w\"1\"\n", "s0", 7, 2000);
    const char *text = page(all, 2000);
    assert_non_null(strstr(text, "weir_client_metric_count_total{namespace=\"app\",metric=\"Time\","
                                 "shard=\"s0\",worker=\"w\\\"1\\\"\\n\"} 4\n"));
    assert_non_null(strstr(text, "_sum_total{namespace=\"app\",metric=\"Time\",shard=\"s0\",worker="
                                 "\"w\\\"1\\\"\\n\"} 24\n"));
    assert_non_null(strstr(text, "_min{namespace=\"app\",metric=\"Time\",shard=\"s0\",worker="
                                 "\"w\\\"1\\\"\\n\"} 5\n"));
    add(all, "w\"1\"\n", "s0", 6, 62000);
    add(all, "w\"1\"\n", "s0", 6, 123000);
    assert_non_null(strstr(page(all, 123000), "\"w\\\"1\\\"\\n\"} 6\n"));
    assert_null(strstr(page(all, 123000), "} 7\n"));
    series_tidy(all, 123000 + SERIES_IDLE_MS);
    assert_int_equal(series_count(all), 0);
    series_free(all);
}

TEST(beyond_the_limit_shards_are_one_and_then_what_is_new_is_dropped)
{
    struct all_series *all = series_new(3);
    add(all, "", "s0", 1, 1000);
    add(all, "", "s1", 1, 1000);
    add(all, "", "", 1, 1000);
    add(all, "", "s2", 1, 1000); /* among all */
    assert_int_equal(series_count(all), 3);
    assert_int_equal(series_dropped(all), 0);
    assert_non_null(strstr(page(all, 1000), "count_total{namespace=\"app\",metric=\"Time\"} 4\n"));
    add(all, "w2", "s2", 1, 1000);
    assert_int_equal(series_dropped(all), 1);
    series_free(all);
    all = series_new(0);
    add(all, "", "s0", 1, 1000);
    assert_int_equal(series_count(all), 0);
    series_free(all);
}
