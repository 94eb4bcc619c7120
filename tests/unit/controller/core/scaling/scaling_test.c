/* Which shards of an on-demand stream are split and merged, and when. */
#include "controller/core/scaling/scaling.h"
#include "tests/support/test.h"

enum { STREAM = 7, SHARDS = 8 };

static const struct scaling_config config = {.window_ms = 1000,
                                             .idle_ms = 8000,
                                             .cooldown_ms = 3000,
                                             .shards_max = 12};

struct world {
    struct scaling *scaling;
    uint64_t now_ms;
    struct reshard_shard open[SHARDS];
    uint32_t permille[SHARDS];
    size_t count;
    bool can_split;
    struct scaling_plan plan;
};

static void begin(struct world *w, size_t count)
{
    *w = (struct world){
        .scaling = scaling_new(&config), .now_ms = 50000, .count = count, .can_split = true};
    assert_non_null(w->scaling);
    for (uint32_t i = 0; i < count; i++) {
        w->open[i] =
            (struct reshard_shard){.number = i, .range = hash_range_of(i, (uint32_t)count)};
    }
}

static void end(struct world *w)
{
    scaling_free(w->scaling);
}

/* Reports every 250 ms, as leaders do. */
static void run(struct world *w, uint64_t ms)
{
    for (uint64_t until = w->now_ms + ms; w->now_ms < until;) {
        w->now_ms += 250;
        for (uint32_t i = 0; i < w->count; i++) {
            struct scaling_report report = {.shard = (uint64_t)STREAM << 32 | i,
                                            .permille = w->permille[i],
                                            .can_split = w->can_split};
            for (size_t k = 0; k < w->count; k++) {
                if (w->open[k].number == i) {
                    report.split = w->open[k].range.first;
                }
            }
            report.split.low += 1000; /* where its load halves */
            assert_int_equal(scaling_report(w->scaling, w->now_ms, &report), STATUS_OK);
        }
    }
}

static bool judge(struct world *w, uint32_t warm)
{
    return scaling_judge(w->scaling, w->now_ms, STREAM, w->open, w->count, warm, &w->plan);
}

TEST(a_shard_that_is_half_used_for_a_window_is_split_where_its_load_halves)
{
    struct world w;
    begin(&w, 4);
    w.permille[2] = 500;
    run(&w, 1000);
    assert_false(judge(&w, 0)); /* the first report says for which time nothing is known */
    run(&w, 500);
    assert_true(judge(&w, 0));
    assert_int_equal(w.plan.split_count, 1);
    assert_int_equal(w.plan.merge_count, 0);
    assert_int_equal(w.plan.split[0].shard, 2);
    assert_int_equal(w.plan.split[0].at.low, hash_range_of(2, 4).first.low + 1000);
    end(&w);
}

TEST(a_short_burst_splits_nothing)
{
    struct world w;
    begin(&w, 4);
    run(&w, 1250);
    for (int i = 0; i < 6; i++) {
        w.permille[0] = 1000;
        run(&w, 250);
        w.permille[0] = 0;
        run(&w, 750);
        assert_false(judge(&w, 0));
    }
    end(&w);
}

TEST(all_are_split_when_all_are_hot_but_never_beyond_the_limit)
{
    struct world w;
    begin(&w, SHARDS);
    for (size_t i = 0; i < SHARDS; i++) {
        w.permille[i] = 1200;
    }
    run(&w, 1500);
    assert_true(judge(&w, 0));
    assert_int_equal(w.plan.split_count, config.shards_max - SHARDS);
    end(&w);
}

TEST(a_stream_rests_between_two_steps)
{
    struct world w;
    begin(&w, 4);
    w.permille[1] = 900;
    run(&w, 1500);
    assert_true(judge(&w, 0));
    run(&w, 2750);
    assert_false(judge(&w, 0));
    run(&w, 500);
    assert_true(judge(&w, 0));
    end(&w);
}

TEST(a_shard_with_one_hot_key_is_left_alone)
{
    struct world w;
    begin(&w, 4);
    w.permille[1] = 1000;
    w.can_split = false;
    run(&w, 1500);
    assert_false(judge(&w, 0));
    end(&w);
}

TEST(quiet_neighbours_are_merged_after_the_whole_quiet_time)
{
    struct world w;
    begin(&w, SHARDS);
    for (size_t i = 0; i < SHARDS; i++) {
        w.permille[i] = 100;
    }
    run(&w, 7750);
    assert_false(judge(&w, 0));
    run(&w, 750);
    assert_true(judge(&w, 0));
    assert_int_equal(w.plan.split_count, 0);
    assert_int_equal(w.plan.merge_count, 4);
    for (uint32_t i = 0; i < 4; i++) {
        assert_int_equal(w.plan.merge[i].shard, 2 * i);
        assert_int_equal(w.plan.merge[i].with, 2 * i + 1);
    }
    end(&w);
}

TEST(a_stream_keeps_its_least_number_of_shards)
{
    struct world w;
    begin(&w, 6);
    run(&w, 9000);
    assert_true(judge(&w, 0));
    assert_int_equal(w.plan.merge_count, 2);
    end(&w);
    begin(&w, 4);
    run(&w, 9000);
    assert_false(judge(&w, 0));
    end(&w);
}

TEST(one_busy_window_within_the_quiet_time_keeps_a_shard)
{
    struct world w;
    begin(&w, 6);
    run(&w, 4000);
    for (size_t i = 0; i < 6; i++) {
        w.permille[i] = 200; /* each alone would be quiet */
    }
    run(&w, 1500);
    for (size_t i = 0; i < 6; i++) {
        w.permille[i] = 0;
    }
    run(&w, 4000);
    assert_false(judge(&w, 0));
    run(&w, 8000);
    assert_true(judge(&w, 0));
    end(&w);
}

TEST(what_was_reported_before_a_silence_does_not_count)
{
    struct world w;
    begin(&w, 6);
    run(&w, 8500);
    w.now_ms += 5000;
    run(&w, 1500);
    assert_false(judge(&w, 0));
    end(&w);
}

TEST(a_stream_gets_the_shards_that_its_warm_throughput_needs)
{
    struct world w;
    begin(&w, 4);
    assert_false(judge(&w, 4));
    assert_true(judge(&w, 7));
    assert_int_equal(w.plan.equal_count, 7);
    assert_false(judge(&w, 7)); /* it rests */
    end(&w);
}

TEST(warm_throughput_keeps_the_narrow_shards_of_hot_keys)
{
    struct world w;
    begin(&w, 4);
    w.open[0].range = hash_range_of(0, 64);
    w.open[1].range.first = hash_range_of(1, 64).first;
    assert_true(judge(&w, 4));
    assert_int_equal(w.plan.equal_count, 0);
    assert_int_equal(w.plan.split_count, 1);
    assert_int_equal(w.plan.split[0].shard, 1);
    end(&w);
}

TEST(no_merge_lowers_the_warm_throughput)
{
    struct world w;
    begin(&w, 8);
    run(&w, 100000);
    assert_false(judge(&w, 5));
    assert_true(judge(&w, 4));
    assert_int_equal(w.plan.merge_count, 4);
    end(&w);
}

TEST(what_was_not_heard_of_for_long_is_dropped_and_the_rest_kept)
{
    struct world w;
    begin(&w, 4);
    for (uint64_t i = 0; i < 5000; i++) {
        struct scaling_report report = {.shard = UINT64_C(9) << 32 | i};
        assert_int_equal(scaling_report(w.scaling, w.now_ms, &report), STATUS_OK);
    }
    w.now_ms += 100000;
    w.permille[3] = 800;
    run(&w, 1500);
    scaling_tidy(w.scaling, w.now_ms);
    assert_true(judge(&w, 0));
    assert_int_equal(w.plan.split[0].shard, 3);
    scaling_clear(w.scaling);
    w.now_ms += 10000;
    assert_false(judge(&w, 0));
    end(&w);
}

static void report_idle(struct world *w)
{
    for (uint32_t i = 0; i < w->count; i++) {
        const struct scaling_report report = {.shard = (uint64_t)STREAM << 32 | i, .is_idle = true};
        assert_int_equal(scaling_report(w->scaling, w->now_ms, &report), STATUS_OK);
    }
}

static bool judge_after_silence(struct world *w, uint64_t ms, bool is_observed)
{
    w->now_ms += ms;
    for (uint32_t i = 0; i < w->count; i++) {
        scaling_extend_idle(w->scaling, w->now_ms, (uint64_t)STREAM << 32 | i, is_observed);
    }
    return judge(w, 0);
}

TEST(idle_shards_merge_without_further_reports_while_their_leaders_are_there)
{
    struct world w;
    begin(&w, SHARDS);
    report_idle(&w);
    assert_false(judge_after_silence(&w, 20000, false));
    assert_false(judge_after_silence(&w, 20000, true));
    report_idle(&w);
    assert_false(judge_after_silence(&w, 7000, true));
    assert_true(judge_after_silence(&w, 2000, true));
    assert_int_equal(w.plan.merge_count, SHARDS / 2);
    end(&w);
}

TEST(a_load_after_idleness_counts_only_for_its_own_time)
{
    struct world w;
    begin(&w, 4);
    report_idle(&w);
    w.now_ms += 2750;
    w.permille[1] = 900;
    run(&w, 250);
    assert_false(judge(&w, 0));
    run(&w, 1000);
    assert_true(judge(&w, 0));
    end(&w);
}
