/* Bad disks under a store: what fails or rots is refused, never served, and said. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/support/test.h"
#include "tests/unit/broker/storage/log/world.h"

/* A reader that has just made a missing index, in a directory whose names have all been removed. */
static int rmdir_after_a_late_index(void *context, const char *path)
{
    static bool came;
    char name[300];
    (void)snprintf(name, sizeof(name), "%s/00000000000000000000.index", path);
    int fd = came ? -1 : open(name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    came = true;
    if (fd >= 0) {
        (void)close(fd);
    }
    return disk_os()->rmdir(context, path);
}

TEST(an_index_that_comes_late_keeps_no_deleted_shard)
{
    struct world w;
    world_open(&w);
    w.fake.disk.rmdir = rmdir_after_a_late_index;
    world_fill(&w, 10);
    assert_int_equal(store_sync(w.f.store, true), STATUS_OK);
    uint64_t lsn;
    assert_int_equal(store_delete_shard(w.f.store, w.log, false, &lsn), STATUS_OK);
    fixture_wait(&w.f, lsn);
    assert_int_equal(store_sync(w.f.store, true), STATUS_OK);
    assert_int_equal(fixture_files_in(&w.f, "shards"), 0);
    world_close(&w);
}

TEST(a_failed_segment_sync_takes_the_disk_out)
{
    struct world w;
    world_open(&w);
    world_fill(&w, 10);
    FAKE_SET(&w.fake, fail_sync, w.fake.syncs + 1);
    assert_int_equal(store_sync(w.f.store, true), STATUS_IO);
    uint64_t lsn;
    assert_int_equal(world_append(&w, 100, &lsn), STATUS_IO);
    assert_int_equal(shard_log_promise(w.log, 4, &lsn), STATUS_IO);
    assert_int_equal(store_poll(w.f.store, &lsn), STATUS_IO);
    fixture_close(&w.f);
    fake_disk_power(&w.fake, FAKE_LOSE_ALL); /* what the failed sync dropped */
    fixture_open(&w.f);
    w.log = store_find_shard(w.f.store, 1);
    assert_int_equal(fixture_check_log(&w.f, w.log), 20);
    world_close(&w);
}

static int rename_that_fails_in_the_journal(void *context, const char *from, const char *to)
{
    return strstr(to, "/journal/") != NULL ? -EIO : disk_os()->rename(context, from, to);
}

/* It was tried again every second, 64 MiB each time. */
TEST(a_journal_file_that_cannot_be_written_takes_the_disk_out)
{
    struct world w;
    world_open(&w);
    w.fake.disk.rename = rename_that_fails_in_the_journal;
    enum status status = STATUS_OK;
    uint64_t lsn;
    for (int i = 0; i < 5000 && status != STATUS_IO; i += status != STATUS_BUSY) {
        status = world_append(&w, 1000, &lsn);
        store_flush(w.f.store);
        if (store_poll(w.f.store, &w.f.synced) == STATUS_IO) {
            status = STATUS_IO;
        }
        (void)usleep(status == STATUS_BUSY ? 300 : 0);
    }
    assert_int_equal(status, STATUS_IO);
    world_close(&w);
}

/* The power fails when the first of a segment's files is gone. */
static int unlink_and_die(void *context, const char *path)
{
    struct fake_disk *fake = context;
    int result = fake->dead ? -EIO : disk_os()->unlink(NULL, path);
    if (result == 0 && strstr(path, "/shards/") != NULL) {
        FAKE_SET(fake, dead, true);
    }
    return result;
}

TEST(a_segment_that_begins_anew_has_no_table_of_another_history)
{
    struct world w;
    world_open(&w);
    world_fill(&w, 300);
    struct log_segment second;
    assert_true(shard_log_segment(w.log, 1, &second));
    assert_int_equal(shard_log_put_producers(w.log, second.base, bytes_of_string("old")),
                     STATUS_OK);
    assert_int_equal(store_sync(w.f.store, true), STATUS_OK);
    int (*unlink_before)(void *context, const char *path) = w.fake.disk.unlink;
    w.fake.disk.unlink = unlink_and_die;
    uint64_t lsn;
    assert_int_equal(shard_log_truncate(w.log, 100, 2, &lsn), STATUS_OK);
    assert_int_equal(store_sync(w.f.store, true), STATUS_IO);
    fixture_close(&w.f);
    w.fake.disk.unlink = unlink_before;
    fake_disk_power(&w.fake, FAKE_KEEP_ALL);
    fixture_open(&w.f);
    w.log = store_find_shard(w.f.store, 1);
    assert_int_equal(fixture_last(w.log).end, 100);
    world_fill(&w, 300);
    assert_int_equal(store_sync(w.f.store, true), STATUS_OK);
    struct buf table = {0};
    assert_int_equal(shard_log_producers_at(w.log, second.base, &table), STATUS_NOT_FOUND);
    buf_release(&table);
    world_close(&w);
}

TEST(rotten_bytes_are_refused_and_their_neighbours_served)
{
    struct world w;
    world_open(&w);
    world_fill(&w, 1500);
    assert_int_equal(store_sync(w.f.store, true), STATUS_OK);
    /* Batches of 1128 bytes: one at 50 in the oldest segment, payload; header of the one at 70. */
    world_spoil(&w, "shards/0-1/00000000000000000000.log", 50 * 1128 + 500);
    world_spoil(&w, "shards/0-1/00000000000000000000.log", 70 * 1128 + 33);
    struct log_read read = {.log = w.log, .offset = 90, .end = UINT64_MAX, .max_bytes = 100000};
    assert_int_equal(fixture_read(&w.f, &read), STATUS_OK);
    assert_int_equal(read.first_base, 90);
    assert_int_equal(read.next, 100);
    read.offset = 100;
    assert_int_equal(fixture_read(&w.f, &read), STATUS_CORRUPT);
    assert_int_equal(read.data.size, 0);
    read.offset = 102;
    assert_int_equal(fixture_read(&w.f, &read), STATUS_OK);
    assert_int_equal(read.next, 140);
    read.offset = 140;
    assert_int_equal(fixture_read(&w.f, &read), STATUS_CORRUPT);
    read.offset = 400; /* found by the index, behind the damage */
    assert_int_equal(fixture_read(&w.f, &read), STATUS_OK);
    assert_int_equal(read.first_base, 400);
    buf_release(&read.data);
    world_close(&w);
}

/* The core asks first whether a batch ends there; what was said then holds. */
TEST(a_log_can_be_cut_where_it_was_said_to_end)
{
    for (int was_read = 1; was_read >= 0; was_read--) {
        struct world w;
        struct log_point point;
        uint64_t lsn;
        world_open(&w);
        world_fill(&w, 100);
        fixture_close(&w.f);
        fixture_open(&w.f); /* nothing of it is in the ring */
        w.log = store_find_shard(w.f.store, 1);
        struct log_read read = {.log = w.log, .end = 100, .max_bytes = 100000};
        if (was_read) {
            assert_int_equal(fixture_read(&w.f, &read), STATUS_OK);
            assert_int_equal(read.next, 100);
            buf_release(&read.data);
        } else {
            assert_int_equal(shard_log_point_at(w.log, 100, &point), STATUS_OK);
        }
        world_spoil(&w, "shards/0-1/00000000000000000000.log", 49 * 1128 + 33);
        assert_int_equal(shard_log_point_at(w.log, 100, &point), STATUS_OK);
        assert_int_equal(shard_log_truncate(w.log, 100, 2, &lsn), STATUS_OK);
        assert_int_equal(fixture_last(w.log).end, 100);
        assert_int_equal(fixture_last(w.log).crc, point.crc);
        assert_int_equal(shard_log_segment_bytes(w.log), 50 * 1128);
        world_fill(&w, 5);
        world_close(&w);
    }
}

TEST(a_hole_below_the_end_is_refused_and_leaves_the_end_certain)
{
    struct world w;
    world_open(&w);
    world_fill(&w, 100);
    fixture_close(&w.f);
    fixture_open(&w.f); /* a new run: the journal no longer has the batches */
    fixture_close(&w.f);
    world_spoil(&w, "shards/0-1/00000000000000000000.log", 50 * 1128 + 300);
    fixture_open(&w.f);
    w.log = store_find_shard(w.f.store, 1);
    struct replica_recovered r;
    shard_log_recovered(w.log, &r);
    assert_false(r.uncertain);
    assert_int_equal(r.last.end, 200);
    struct log_read read = {.log = w.log, .offset = 101, .end = UINT64_MAX, .max_bytes = 100000};
    assert_int_equal(fixture_read(&w.f, &read), STATUS_CORRUPT);
    read.offset = 102;
    assert_int_equal(fixture_read(&w.f, &read), STATUS_OK);
    assert_int_equal(read.next, 200);
    buf_release(&read.data);
    world_fill(&w, 5);
    world_close(&w);
}

TEST(a_rotten_last_batch_makes_the_shard_uncertain)
{
    struct world w;
    world_open(&w);
    world_fill(&w, 100);
    fixture_close(&w.f);
    fixture_open(&w.f);
    fixture_close(&w.f);
    world_spoil(&w, "shards/0-1/00000000000000000000.log", 99 * 1128 + 300);
    fixture_open(&w.f);
    w.log = store_find_shard(w.f.store, 1);
    struct replica_recovered r;
    shard_log_recovered(w.log, &r);
    assert_true(r.uncertain);
    assert_int_equal(r.last.end, 198);
    assert_int_equal(r.uncertain_end, 198);
    assert_int_equal(fixture_check_log(&w.f, w.log), 198);
    uint64_t lsn;
    world_fill(&w, 3);
    assert_int_equal(shard_log_set_uncertain(w.log, false, 0, &lsn), STATUS_OK);
    fixture_wait(&w.f, lsn);
    for (int round = 0; round < 2; round++) {
        world_reopen(&w);
        shard_log_recovered(w.log, &r);
        assert_false(r.uncertain);
        assert_int_equal(fixture_check_log(&w.f, w.log), 204);
    }
    world_close(&w);
}

/* It is the last one that the journal has no more, but what it has names it. */
TEST(a_hole_where_the_journal_begins_leaves_the_end_certain)
{
    static const uint64_t places[] = {99 * 1128 + 300, 99 * 1128 + 33}; /* payload, header */
    for (int i = 0; i < 2; i++) {
        struct world w;
        world_open(&w);
        world_fill(&w, 100);
        world_reopen(&w);
        world_fill(&w, 5);
        assert_int_equal(store_sync(w.f.store, true), STATUS_OK);
        fixture_close(&w.f);
        world_spoil(&w, "shards/0-1/00000000000000000000.log", 10 * 1128 + 300);
        world_spoil(&w, "shards/0-1/00000000000000000000.log", places[i]);
        fixture_open(&w.f);
        w.log = store_find_shard(w.f.store, 1);
        struct replica_recovered r;
        shard_log_recovered(w.log, &r);
        assert_false(r.uncertain);
        assert_int_equal(r.last.end, 210);
        world_fill(&w, 5);
        world_reopen(&w);
        shard_log_recovered(w.log, &r);
        assert_false(r.uncertain);
        assert_int_equal(r.last.end, 220);
        world_close(&w);
    }
}

/* Blocks of the journal are lost, but segments have the batches. */
TEST(segments_fill_what_the_journal_has_lost)
{
    struct world w;
    world_open(&w);
    world_fill(&w, 200);
    assert_int_equal(store_sync(w.f.store, true), STATUS_OK);
    world_fill(&w, 5);
    fixture_close(&w.f);
    uint32_t spoiled = 0;
    for (uint32_t file = 0; file < 6 && spoiled == 0; file++) {
        char name[64];
        (void)snprintf(name, sizeof(name), "journal/%04u", file);
        char path[256];
        (void)snprintf(path, sizeof(path), "%s/%s", w.f.dir, name);
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        uint8_t *bytes = calloc(1, 1024 * 1024);
        if (fd < 0 || pread(fd, bytes, 1024 * 1024, 0) != 1024 * 1024) {
            free(bytes);
            continue;
        }
        (void)close(fd);
        for (uint64_t at = 2 * 4096; at < 32 * 4096; at += 4096) {
            if (memcmp(bytes + at, "WJBH", 4) == 0 && get_u32(bytes + at + 52) > 1000) {
                world_spoil(&w, name, at + 100);
                spoiled++;
                break;
            }
        }
        free(bytes);
    }
    assert_int_equal(spoiled, 1);
    fixture_open(&w.f);
    w.log = store_find_shard(w.f.store, 1);
    struct store_info info;
    store_info(w.f.store, &info);
    assert_int_equal(info.recovery.damaged_blocks, 1);
    struct replica_recovered r;
    shard_log_recovered(w.log, &r);
    assert_true(r.uncertain); /* it may have held a promise */
    assert_int_equal(fixture_check_log(&w.f, w.log), 410);
    world_close(&w);
}
