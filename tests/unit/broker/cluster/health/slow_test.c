#include "broker/cluster/health/slow.h"
#include "tests/support/test.h"

struct disk {
    struct slow slow;
    struct histogram syncs;
    uint64_t now_ms;
};

static struct disk disk_new(uint32_t factor)
{
    struct disk d = {.now_ms = 1000};
    slow_init(&d.slow, factor);
    slow_look(&d.slow, d.now_ms, &d.syncs, 0, NULL, 0);
    return d;
}

static const struct slow_figures quick[2] = {{.sync_us = 1000, .stall_us = 1000},
                                             {.sync_us = 2500, .stall_us = 0}};

static const struct slow_figures idle[2];

/* Seconds in each of which `count` syncs take `us`. */
static void pass(struct disk *d, uint32_t seconds, uint32_t count, uint64_t us,
                 const struct slow_figures *peers, size_t peer_count)
{
    for (uint32_t s = 0; s < seconds; s++) {
        for (uint32_t i = 0; i < count; i++) {
            histogram_note(&d->syncs, us);
        }
        d->now_ms += 1000;
        slow_look(&d->slow, d->now_ms, &d->syncs, 0, peers, peer_count);
    }
}

TEST(a_disk_that_is_slow_alone_for_10_s_is_slow)
{
    struct disk d = disk_new(10);
    pass(&d, 20, 100, 900, quick, 2);
    assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_NOT);
    pass(&d, 10, 100, 240000, quick, 2);
    assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_NOT);
    pass(&d, 1, 100, 240000, quick, 2);
    assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_DISK);
    assert_int_equal(slow_figures(&d.slow).sync_us, 250000);
}

TEST(it_stays_so_for_5_min_after_it_is_over)
{
    struct disk d = disk_new(10);
    pass(&d, 12, 10, 240000, quick, 2);
    assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_DISK);
    pass(&d, 290, 10, 900, quick, 2);
    assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_DISK);
    pass(&d, 15, 10, 900, quick, 2);
    assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_NOT);
}

TEST(one_that_is_as_slow_as_the_others_is_not_slow)
{
    struct disk d = disk_new(10);
    const struct slow_figures slow_too[2] = {{.sync_us = 100000}, {.sync_us = 50000}};
    pass(&d, 30, 100, 240000, slow_too, 2);
    assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_NOT);
}

TEST(the_middle_of_the_others_counts_and_not_the_slowest_or_quickest)
{
    struct disk d = disk_new(10);
    const struct slow_figures one_quick[3] = {
        {.sync_us = 100}, {.sync_us = 100000}, {.sync_us = 100000}};
    pass(&d, 30, 100, 240000, one_quick, 3);
    assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_NOT);
    const struct slow_figures one_slow[3] = {
        {.sync_us = 1000}, {.sync_us = 1000}, {.sync_us = 10000000}};
    pass(&d, 12, 100, 240000, one_slow, 3);
    assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_DISK);
}

TEST(below_the_floor_nothing_is_slow)
{
    struct disk d = disk_new(10);
    const struct slow_figures very_quick[1] = {{.sync_us = 100}};
    pass(&d, 30, 100, 45000, very_quick, 1);
    assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_NOT);
}

TEST(alone_nobody_is_slow)
{
    struct disk d = disk_new(10);
    pass(&d, 30, 100, 9000000, NULL, 0);
    assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_NOT);
}

TEST(a_single_hiccup_is_nothing)
{
    struct disk d = disk_new(10);
    pass(&d, 1, 1, 5000000, quick, 2);
    pass(&d, 60, 1, 500, quick, 2);
    assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_NOT);
}

TEST(what_lay_before_the_first_look_does_not_count)
{
    struct disk d = {.now_ms = 1000};
    slow_init(&d.slow, 10);
    histogram_note(&d.syncs, 9000000); /* recovery */
    slow_look(&d.slow, d.now_ms, &d.syncs, 0, quick, 2);
    assert_int_equal(slow_figures(&d.slow).sync_us, 0);
}

TEST(a_write_that_hangs_counts_although_it_does_not_end)
{
    struct disk d = disk_new(10);
    for (uint32_t s = 0; s < 12; s++) {
        d.now_ms += 1000;
        slow_look(&d.slow, d.now_ms, &d.syncs, (s + 1) * UINT64_C(1000000), quick, 2);
    }
    assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_DISK);
}

TEST(a_hanging_write_counts_when_it_has_left_the_others_nothing_to_write)
{
    struct disk d = disk_new(10);
    for (uint32_t s = 0; s < 11; s++) {
        assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_NOT);
        d.now_ms += 1000;
        slow_look(&d.slow, d.now_ms, &d.syncs, (s + 1) * UINT64_C(1000000), idle, 2);
    }
    assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_DISK);
}

TEST(idle_others_count_as_they_last_were)
{
    struct disk d = disk_new(10);
    pass(&d, 30, 10, 240000, idle, 2); /* it catches up */
    assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_NOT);
    const struct slow_figures slow_too[2] = {{.sync_us = 1000000}, {.sync_us = 1000000}};
    pass(&d, 1, 1, 900000, slow_too, 2);
    pass(&d, 30, 1, 900000, idle, 2);
    assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_NOT);
    pass(&d, 1, 1, 900000, quick, 2);
    pass(&d, 10, 1, 900000, idle, 2);
    assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_DISK);
}

TEST(rare_writes_that_are_all_slow_add_up)
{
    struct disk d = disk_new(10);
    for (uint32_t write = 0; write < 5; write++) {
        assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_NOT);
        pass(&d, 1, 1, 240000, quick, 2);
        pass(&d, 2, 0, 0, quick, 2);
        pass(&d, 20, 0, 0, idle, 2);
    }
    assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_DISK);
}

TEST(a_full_journal_counts_only_while_segments_make_no_room)
{
    struct disk d = disk_new(10);
    for (uint32_t s = 1; s < 45; s++) {
        assert_true(s > 40 || slow_is(&d.slow, d.now_ms) == SLOW_NOT);
        slow_note_room(&d.slow, d.now_ms + 1000, s, s < 30 ? s : 30);
        pass(&d, 1, 1, 900, quick, 2);
    }
    assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_DISK);
}

TEST(a_process_that_is_late_alone_is_slow)
{
    struct disk d = disk_new(10);
    for (uint32_t s = 0; s < 12; s++) {
        slow_note_stall(&d.slow, 900000);
        slow_note_stall(&d.slow, 1000);
        pass(&d, 1, 10, 900, quick, 2);
    }
    assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_LOOP);
}

TEST(it_can_be_switched_off)
{
    struct disk d = disk_new(0);
    pass(&d, 30, 100, 9000000, quick, 2);
    assert_int_equal(slow_is(&d.slow, d.now_ms), SLOW_NOT);
}

TEST(one_of_a_hundred_may_take_longer)
{
    struct histogram h = {0};
    assert_int_equal(slow_p99_us(&h), 0);
    for (uint32_t i = 0; i < 99; i++) {
        histogram_note(&h, 90);
    }
    histogram_note(&h, 4000000);
    assert_int_equal(slow_p99_us(&h), 100);
    histogram_note(&h, 4000000);
    assert_int_equal(slow_p99_us(&h), 5000000);
    for (uint32_t i = 0; i < 10; i++) {
        histogram_note(&h, 40000000);
    }
    assert_int_equal(slow_p99_us(&h), UINT32_MAX);
}
