/* The list of damage that a store keeps: what is in it is known after a restart. */
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "broker/storage/log/private.h"
#include "tests/support/test.h"
#include "tests/unit/broker/storage/log/world.h"

static struct replica_holes holes_of(const struct world *w)
{
    struct replica_holes holes;
    shard_log_holes(w->log, &holes);
    return holes;
}

/* Until the write of the list of damage has succeeded or failed. */
static void wait_for_save(struct world *w)
{
    while (w->f.store->holes_saving) {
        world_poll(w, 1);
    }
}

TEST(known_damage_outlives_a_restart)
{
    struct world w;
    world_open(&w);
    world_fill(&w, 50);
    shard_log_note_hole(w.log, 40, 50);
    shard_log_note_hole(w.log, 10, 12);
    shard_log_note_hole(w.log, 48, 60);
    shard_log_clear_hole(w.log, 42, 44);
    wait_for_save(&w);
    world_reopen(&w);
    assert_int_equal(holes_of(&w).count, 3);
    assert_int_equal(holes_of(&w).begin, 10);
    assert_int_equal(holes_of(&w).end, 60);
    struct replica_recovered recovered;
    shard_log_recovered(w.log, &recovered);
    assert_int_equal(recovered.holes.count, 3);
    shard_log_clear_hole(w.log, 0, 100);
    assert_int_equal(holes_of(&w).count, 0);
    wait_for_save(&w);
    world_reopen(&w);
    assert_int_equal(holes_of(&w).count, 0);
    world_close(&w);
}

/* The second is noted while the first is written. */
TEST(what_is_noted_last_is_known_after_a_restart_too)
{
    struct world w;
    world_open(&w);
    world_fill(&w, 50);
    shard_log_note_hole(w.log, 40, 50);
    shard_log_note_hole(w.log, 10, 12);
    world_reopen(&w);
    assert_int_equal(holes_of(&w).count, 2);
    world_close(&w);
}

/* Other records come where it was: in the middle of a segment, or where one began. */
TEST(damage_that_was_cut_off_is_forgotten)
{
    for (int at_segment = 0; at_segment < 2; at_segment++) {
        struct world w;
        world_open(&w);
        world_fill(&w, 300);
        assert_int_equal(store_sync(w.f.store, true), STATUS_OK);
        struct log_segment second;
        assert_true(shard_log_segment(w.log, 1, &second));
        shard_log_note_hole(w.log, 10, 12);
        uint64_t lsn, hole = at_segment ? second.base + 2 : 200;
        shard_log_note_hole(w.log, hole, hole + 2);
        assert_int_equal(shard_log_truncate(w.log, at_segment ? second.base : 100, 2, &lsn),
                         STATUS_OK);
        world_fill(&w, 300);
        assert_int_equal(store_sync(w.f.store, true), STATUS_OK);
        assert_int_equal(holes_of(&w).count, 1);
        assert_int_equal(holes_of(&w).begin, 10);
        world_reopen(&w);
        assert_int_equal(holes_of(&w).count, 1);
        world_close(&w);
    }
}

/* Recovery ended the log before it, and the leader sends the rest again. */
TEST(damage_behind_the_end_is_forgotten_at_the_start)
{
    struct world w;
    world_open(&w);
    world_fill(&w, 50);
    shard_log_note_hole(w.log, 96, 104);
    shard_log_note_hole(w.log, 120, 130);
    wait_for_save(&w);
    world_reopen(&w);
    world_fill(&w, 50);
    assert_int_equal(holes_of(&w).count, 1);
    assert_int_equal(holes_of(&w).end, 100);
    world_reopen(&w);
    assert_int_equal(holes_of(&w).count, 1);
    assert_int_equal(holes_of(&w).end, 100);
    world_close(&w);
}

TEST(a_damaged_list_of_damage_is_not_believed)
{
    struct world w;
    world_open(&w);
    world_fill(&w, 50);
    shard_log_note_hole(w.log, 40, 50);
    wait_for_save(&w);
    char path[256];
    (void)snprintf(path, sizeof(path), "%s/damage", w.f.dir);
    int fd = open(path, O_WRONLY);
    assert_true(fd >= 0);
    assert_int_equal(pwrite(fd, "x", 1, 50), 1);
    (void)close(fd);
    world_reopen(&w);
    assert_int_equal(holes_of(&w).count, 0);
    world_close(&w);
}

TEST(many_holes_become_fewer_and_none_is_lost)
{
    struct world w;
    world_open(&w);
    world_fill(&w, 500);
    for (uint64_t i = 0; i < 100; i++) {
        shard_log_note_hole(w.log, 10 * i, 10 * i + 1 + i % 3);
    }
    assert_true(holes_of(&w).count <= 32);
    assert_int_equal(holes_of(&w).begin, 0);
    assert_int_equal(holes_of(&w).end, 991);
    world_close(&w);
}

TEST(damage_that_is_found_on_a_full_disk_is_known_after_a_restart)
{
    struct world w;
    world_open(&w);
    world_fill(&w, 10);
    assert_int_equal(store_sync(w.f.store, true), STATUS_OK);
    FAKE_SET(&w.fake, full_after, w.fake.grown);
    shard_log_note_hole(w.log, 4, 6);
    wait_for_save(&w);
    FAKE_SET(&w.fake, full_after, UINT64_MAX);
    store_check_space(w.f.store);
    wait_for_save(&w);
    world_reopen(&w);
    assert_int_equal(holes_of(&w).count, 1);
    assert_int_equal(holes_of(&w).begin, 4);
    world_close(&w);
}

TEST(a_failed_sync_of_the_list_of_damage_takes_the_disk_out)
{
    struct world w;
    world_open(&w);
    world_fill(&w, 10);
    assert_int_equal(store_sync(w.f.store, true), STATUS_OK);
    FAKE_SET(&w.fake, fail_sync, w.fake.syncs + 1);
    shard_log_note_hole(w.log, 4, 6);
    uint64_t lsn;
    enum status status = STATUS_OK;
    for (int tries = 0; tries < 30000 && status == STATUS_OK; tries++) {
        (void)usleep(1000);
        status = store_poll(w.f.store, &lsn);
    }
    assert_int_equal(status, STATUS_IO);
    assert_int_equal(world_append(&w, 100, &lsn), STATUS_IO);
    world_close(&w);
}
