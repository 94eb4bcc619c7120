/* A store that runs out of space, or of descriptors: data is refused or waits, promises and what
 * makes room are not. */
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/storage/log/open.h"
#include "tests/support/test.h"
#include "tests/unit/broker/storage/log/world.h"

TEST(below_the_reserve_data_is_refused_and_promises_are_not)
{
    struct world w;
    world_open(&w);
    world_fill(&w, 10);
    w.f.options.reserve_bytes = 1000000;
    fixture_close(&w.f);
    FAKE_SET(&w.fake, free_bytes, 1000001);
    fixture_open(&w.f);
    w.log = store_find_shard(w.f.store, 1);
    uint64_t lsn;
    assert_int_equal(world_append(&w, 100, &lsn), STATUS_OK);
    FAKE_SET(&w.fake, free_bytes, 999999);
    store_check_space(w.f.store);
    assert_int_equal(store_admit(w.f.store, 1), STATUS_DISK_FULL);
    assert_int_equal(world_append(&w, 100, &lsn), STATUS_DISK_FULL);
    struct store_status status;
    store_status(w.f.store, &status);
    assert_true(status.full);
    assert_false(status.out);
    assert_int_equal(shard_log_promise(w.log, 5, &lsn), STATUS_OK);
    assert_int_equal(shard_log_truncate(w.log, 20, 5, &lsn), STATUS_OK);
    fixture_wait(&w.f, lsn);
    assert_int_equal(fixture_check_log(&w.f, w.log), 20); /* reads are served */
    FAKE_SET(&w.fake, free_bytes, UINT64_MAX);
    store_check_space(w.f.store);
    assert_int_equal(world_append(&w, 100, &lsn), STATUS_OK);
    fixture_wait(&w.f, lsn);
    world_close(&w);
}

TEST(a_log_that_may_use_the_reserve_gets_half_of_it)
{
    struct world w;
    world_open(&w);
    w.f.options.reserve_bytes = 1000000;
    fixture_close(&w.f);
    FAKE_SET(&w.fake, free_bytes, 500000);
    fixture_open(&w.f);
    w.log = store_find_shard(w.f.store, 1);
    assert_int_equal(shard_log_admit(w.log, 1), STATUS_DISK_FULL);
    shard_log_use_reserve(w.log);
    assert_int_equal(shard_log_admit(w.log, 1), STATUS_OK);
    assert_int_equal(store_admit(w.f.store, 1), STATUS_DISK_FULL);
    uint64_t lsn;
    assert_int_equal(world_append(&w, 100, &lsn), STATUS_OK);
    fixture_wait(&w.f, lsn);
    FAKE_SET(&w.fake, free_bytes, 499999);
    store_check_space(w.f.store);
    assert_int_equal(shard_log_admit(w.log, 1), STATUS_DISK_FULL);
    assert_int_equal(world_append(&w, 100, &lsn), STATUS_DISK_FULL);
    world_close(&w);
}

TEST(segments_that_meet_a_full_disk_go_on_when_space_returns)
{
    struct world w;
    world_open(&w);
    world_fill(&w, 10);
    FAKE_SET(&w.fake, full_after, w.fake.grown + 300000);
    uint64_t lsn = 0;
    enum status status;
    do { /* the journal's files are there already: only segments grow */
        status = world_append(&w, 3000, &lsn);
        store_flush(w.f.store);
        assert_int_equal(store_poll(w.f.store, &w.f.synced), STATUS_OK);
        (void)usleep(status == STATUS_BUSY ? 300 : 0);
    } while (status == STATUS_OK || status == STATUS_BUSY);
    assert_int_equal(status, STATUS_DISK_FULL);
    store_check_space(w.f.store); /* in vain */
    fixture_wait(&w.f, lsn);      /* what was accepted is durable all the same */
    assert_int_equal(fixture_check_log(&w.f, w.log), fixture_last(w.log).end);
    FAKE_SET(&w.fake, full_after, UINT64_MAX);
    while (store_sync(w.f.store, true) == STATUS_DISK_FULL) {
        store_check_space(w.f.store); /* an attempt from before may still have been under way */
    }
    world_fill_when_there_is_room(&w, 500);
    assert_int_equal(store_sync(w.f.store, true), STATUS_OK);
    assert_int_equal(fixture_check_log(&w.f, w.log), fixture_last(w.log).end);
    world_close(&w);
}

TEST(space_runs_out_under_segments_only)
{
    struct world w;
    world_open(&w);
    world_fill(&w, 10);
    FAKE_SET(&w.fake, fail_errno, ENOSPC);
    FAKE_SET(&w.fake, fail_write,
             w.fake.writes + 1); /* nothing is open in the journal: a segment's */
    assert_int_equal(store_sync(w.f.store, true), STATUS_DISK_FULL);
    uint64_t lsn;
    assert_int_equal(world_append(&w, 100, &lsn), STATUS_DISK_FULL);
    assert_int_equal(shard_log_promise(w.log, 4, &lsn), STATUS_OK);
    store_check_space(w.f.store);
    world_fill(&w, 1000);
    assert_int_equal(store_sync(w.f.store, true), STATUS_OK);
    assert_int_equal(fixture_check_log(&w.f, w.log), 2020);
    world_close(&w);
}

/* As a broker does once a second, until a folder has at most so many files. */
static void wait_for_files(struct world *w, const char *sub, uint32_t most)
{
    for (int tries = 0; fixture_files_in(&w->f, sub) > most; tries++) {
        assert_true(tries < 60000);
        store_check_space(w->f.store);
        assert_int_equal(store_poll(w->f.store, &w->f.synced), STATUS_OK);
        (void)usleep(1000);
    }
}

/* What retention drops, or a deletion, stands behind writes that wait for that very space. */
TEST(on_a_full_disk_what_is_dropped_makes_room)
{
    struct world w;
    world_open(&w);
    struct shard_log *other = fixture_create(&w.f, 2);
    fixture_append_many(&w.f, other, 1, 300, 1000);
    world_fill(&w, 1000);
    assert_int_equal(store_sync(w.f.store, true), STATUS_OK);
    uint32_t files = fixture_files_in(&w.f, "shards/0-1");
    world_fill_disk(&w);
    struct log_segment second, third;
    assert_true(shard_log_segment(w.log, 1, &second));
    assert_true(shard_log_segment(w.log, second.base + 1, &third));
    uint64_t lsn;
    assert_int_equal(shard_log_trim(w.log, third.base, &lsn), STATUS_OK);
    fixture_wait(&w.f, lsn);
    wait_for_files(&w, "shards/0-1", files - 2);
    assert_int_equal(store_delete_shard(w.f.store, other, false, &lsn), STATUS_OK);
    fixture_wait(&w.f, lsn);
    wait_for_files(&w, "shards", 1);
    FAKE_SET(&w.fake, full_after, UINT64_MAX);
    world_fill_when_there_is_room(&w, 10);
    assert_int_equal(fixture_check_log(&w.f, w.log), fixture_last(w.log).end);
    fixture_close(&w.f);
    fixture_open(&w.f);
    assert_null(store_find_shard(w.f.store, 2));
    w.log = store_find_shard(w.f.store, 1);
    assert_int_equal(fixture_check_log(&w.f, w.log), fixture_last(w.log).end);
    world_close(&w);
}

static int unlink_and_give_space(void *context, const char *path)
{
    struct fake_disk *fake = context;
    struct stat file = {0};
    (void)stat(path, &file);
    FAKE_SET(fake, full_after, fake->full_after + (uint64_t)file.st_size);
    return disk_os()->unlink(NULL, path);
}

TEST(a_start_on_a_full_disk_empties_the_trash_first)
{
    struct world w;
    char path[512];
    world_open(&w);
    fixture_close(&w.f);
    (void)snprintf(path, sizeof(path), "%s/trash/shards-0-2-0.log", w.f.dir);
    assert_int_equal(close(open(path, O_CREAT | O_WRONLY, 0600)), 0);
    FAKE_SET(&w.fake, free_bytes, 0);
    w.f.options.reserve_bytes = 0;
    fixture_open(&w.f);
    assert_int_equal(access(path, F_OK), -1);
    world_close(&w);
}

/* Stopped on a full disk, before it came to what was dropped. */
TEST(a_broker_starts_when_what_was_dropped_makes_room)
{
    for (int deletes = 0; deletes < 2; deletes++) {
        struct world w;
        world_open(&w);
        struct shard_log *other = fixture_create(&w.f, 2);
        fixture_append_many(&w.f, other, 1, 1500, 1000);
        assert_int_equal(store_sync(w.f.store, true), STATUS_OK);
        world_fill_disk(&w);
        uint64_t lsn, end = fixture_last(w.log).end;
        enum status dropped = deletes ? store_delete_shard(w.f.store, other, false, &lsn)
                                      : shard_log_trim(other, fixture_last(other).end, &lsn);
        assert_int_equal(dropped, STATUS_OK);
        fixture_wait(&w.f, lsn);
        fixture_close(&w.f);
        w.fake.disk.unlink = unlink_and_give_space;
        fixture_open(&w.f);
        w.log = store_find_shard(w.f.store, 1);
        assert_int_equal(fixture_check_log(&w.f, w.log), end);
        world_close(&w);
    }
}

/* More than there are pages in the ring: each that is synced by itself takes one. */
enum { PROMISES = 600 };

static void promise(struct world *w, uint32_t epoch, uint64_t *out_lsn)
{
    assert_int_equal(shard_log_promise(w->log, epoch, out_lsn), STATUS_OK);
    store_flush(w->f.store);
    for (int tries = 0; w->f.synced < *out_lsn && tries < 20; tries++) {
        (void)usleep(100);
        assert_int_equal(store_poll(w->f.store, &w->f.synced), STATUS_OK);
    }
}

static void expect_promised(struct world *w, uint32_t epoch)
{
    world_reopen(w);
    struct replica_recovered r;
    shard_log_recovered(w->log, &r);
    assert_int_equal(r.promised, epoch);
    world_close(w);
}

TEST(there_is_room_for_promises_however_long_the_disk_is_full)
{
    struct world w;
    world_open(&w);
    world_fill(&w, 10);
    world_fill_disk(&w);
    uint64_t lsn = 0;
    for (uint32_t i = 1; i <= PROMISES; i++) {
        promise(&w, 10 + i, &lsn);
        if (i % 50 == 0) {
            store_check_space(w.f.store);
        }
    }
    FAKE_SET(&w.fake, full_after, UINT64_MAX);
    for (int tries = 0; w.f.synced < lsn; tries++) {
        assert_true(tries < 60000);
        store_check_space(w.f.store);
        world_poll(&w, 1);
    }
    expect_promised(&w, 10 + PROMISES);
}

/* A batch waits in the ring for others, to be written with them. */
TEST(promises_alone_do_not_fill_the_ring)
{
    struct world w;
    world_open(&w);
    world_fill(&w, 1);
    uint64_t lsn = 0;
    for (uint32_t i = 1; i <= PROMISES; i++) {
        promise(&w, 10 + i, &lsn);
    }
    fixture_wait(&w.f, lsn);
    expect_promised(&w, 10 + PROMISES);
}

static void patch_ended(struct log_patch *patch)
{
    *(bool *)patch->owner = true;
}

/* The n-th batch of a segment. */
static void read_batch(const struct world *w, const char *name, uint32_t n, uint8_t out[1128])
{
    char path[256];
    (void)snprintf(path, sizeof(path), "%s/%s", w->f.dir, name);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    assert_int_equal(pread(fd, out, 1128, (off_t)n * 1128), 1128);
    (void)close(fd);
}

/* Writes batch 50 of the first segment anew. */
static struct log_patch patch_of(const struct world *w, const uint8_t good[1128], bool *ended)
{
    return (struct log_patch){.log = w->log,
                              .at = 50 * 1128,
                              .point = {.end = 100},
                              .data = bytes_of(good, 1128),
                              .done = patch_ended,
                              .owner = ended};
}

/* Ordered, and behind writes for which there is no space. */
TEST(a_repair_that_waits_for_space_ends_with_the_store)
{
    struct world w;
    world_open(&w);
    world_fill(&w, 1000);
    assert_int_equal(store_sync(w.f.store, true), STATUS_OK);
    static const char name[] = "shards/0-1/00000000000000000000.log";
    uint8_t good[1128];
    read_batch(&w, name, 50, good);
    world_spoil(&w, name, 50 * 1128 + 500);
    world_fill_disk(&w);
    bool ended = false;
    struct log_patch patch = patch_of(&w, good, &ended);
    assert_int_equal(store_patch(w.f.store, &patch), STATUS_OK);
    for (int i = 0; i < 50; i++) {
        assert_int_equal(store_poll(w.f.store, &w.f.synced), STATUS_OK);
        (void)usleep(1000);
    }
    assert_false(ended);
    fixture_close(&w.f);
    assert_true(ended);
    assert_int_equal(patch.status, STATUS_CANCELLED);
    world_close(&w);
}

/* Where the blocks of a file are found only when it is synced. What else was written to the segment
 * is lost then, too. */
TEST(a_repair_for_which_a_sync_finds_no_space_takes_the_disk_out)
{
    struct world w;
    world_open(&w);
    world_fill(&w, 100);
    assert_int_equal(store_sync(w.f.store, true), STATUS_OK);
    static const char name[] = "shards/0-1/00000000000000000000.log";
    uint8_t good[1128];
    read_batch(&w, name, 50, good);
    world_spoil(&w, name, 50 * 1128 + 500);
    world_fill(&w, 5);
    FAKE_SET(&w.fake, fail_errno, ENOSPC);
    FAKE_SET(&w.fake, fail_sync, w.fake.syncs + 1);
    bool ended = false;
    struct log_patch patch = patch_of(&w, good, &ended);
    assert_int_equal(store_patch(w.f.store, &patch), STATUS_OK);
    enum status status = STATUS_OK;
    for (int tries = 0; tries < 60000 && status == STATUS_OK && !ended; tries++) {
        status = store_poll(w.f.store, &w.f.synced);
        store_check_space(w.f.store);
        (void)usleep(1000);
    }
    assert_int_equal(status, STATUS_IO);
    world_close(&w);
}

static void check_ended(struct log_check *check)
{
    check->owner = NULL;
}

static enum status run_check(struct world *w, struct log_check *check)
{
    check->done = check_ended;
    check->owner = check;
    assert_int_equal(store_check(w->f.store, check), STATUS_OK);
    while (check->owner != NULL) {
        assert_int_equal(store_poll(w->f.store, &w->f.synced), STATUS_OK);
        (void)usleep(100);
    }
    return check->status;
}

static atomic_int refusal, refusal_of_folders; /* errno */
static int (*open_before)(void *context, const char *path, int flags);
static int open_unless_refused(void *context, const char *path, int flags)
{
    int refused = atomic_load(&refusal);
    return refused != 0 ? -refused : open_before(context, path, flags);
}

static int sync_dir_unless_refused(void *context, const char *path)
{
    (void)context;
    (void)path;
    return -atomic_load(&refusal_of_folders);
}

static void segments_wait_while_no_file_can_be_opened(int why)
{
    struct world w;
    world_open(&w);
    open_before = w.fake.disk.open;
    w.fake.disk.open = open_unless_refused;
    w.fake.disk.sync_dir = sync_dir_unless_refused;
    world_fill(&w, 10);
    atomic_store(&refusal, why);
    assert_int_equal(store_sync(w.f.store, true), STATUS_BUSY);
    struct store_status status;
    store_status(w.f.store, &status);
    assert_false(status.out);
    assert_false(status.full);
    world_fill(&w, 10);
    struct log_check check = {.log = w.log, .max_bytes = 1000};
    atomic_store(&refusal, 0);
    atomic_store(&refusal_of_folders, why); /* the new segment's name is synced all the same */
    store_check_space(w.f.store);
    assert_int_equal(store_sync(w.f.store, true), STATUS_OK);
    atomic_store(&refusal_of_folders, 0);
    atomic_store(&refusal, why);
    assert_int_equal(run_check(&w, &check), STATUS_NO_MEMORY); /* not damaged */
    atomic_store(&refusal, 0);
    assert_int_equal(run_check(&w, &check), STATUS_OK);
    assert_int_equal(fixture_check_log(&w.f, w.log), 40);
    world_close(&w);
}

/* Connections may take all descriptors for a while, or all memory: that says nothing about the
 * disk.
 */
TEST(segments_wait_for_descriptors_and_memory)
{
    segments_wait_while_no_file_can_be_opened(EMFILE);
    segments_wait_while_no_file_can_be_opened(ENOMEM);
}

TEST(the_default_reserve_is_two_percent_and_at_least_4_gib)
{
    const uint64_t gib = UINT64_C(1) << 30;
    assert_int_equal(store_default_reserve(&(struct disk_space){.total_bytes = 100 * gib}),
                     4 * gib);
    assert_int_equal(store_default_reserve(&(struct disk_space){.total_bytes = 500 * gib}),
                     10 * gib);
}

TEST(a_batch_that_the_journal_rejects_begins_no_segment)
{
    struct world w;
    struct batch_header header;
    struct log_appended appended;
    struct log_segment last;
    world_open(&w);
    world_fill(&w, 10);
    struct bytes batch = test_batch(w.log, 1, 2, TEST_PAYLOAD_MAX, 2000, &header);
    assert_int_equal(shard_log_append(w.log, &header, &batch, 1, &appended), STATUS_TOO_LARGE);
    world_fill(&w, 10);
    world_reopen(&w);
    assert_int_equal(fixture_check_log(&w.f, w.log), 40);
    assert_true(shard_log_segment_near(w.log, 40, &last));
    assert_int_equal(last.base, 0);
    world_close(&w);
}

static atomic_bool lists_lack_descriptors;

static int open_but_lists(void *context, const char *path, int flags)
{
    return lists_lack_descriptors && strstr(path, ".extents") != NULL
               ? -EMFILE
               : disk_os()->open(context, path, flags);
}

TEST(no_descriptor_for_a_list_of_extents_is_not_damage)
{
    struct store_fixture f;
    struct disk disk = *disk_os();
    disk.open = open_but_lists;
    fixture_init(&f);
    f.options.disk = &disk;
    f.options.bulk_bytes = 4000;
    fixture_open(&f);
    (void)fixture_append_many(&f, fixture_create(&f, 1), 1, 300, 10000);
    fixture_close(&f);
    fixture_open(&f);
    struct log_read read = {.log = store_find_shard(f.store, 1), .end = 600, .max_bytes = 1};
    lists_lack_descriptors = true;
    assert_int_equal(fixture_read(&f, &read), STATUS_BUSY);
    lists_lack_descriptors = false;
    assert_int_equal(fixture_check_log(&f, read.log), 600);
    buf_release(&read.data);
    fixture_release(&f);
}
