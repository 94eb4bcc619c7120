/* Large batches are written once: segments refer to them in the journal's files. */
#include "broker/storage/log/extents.h"

#include <dirent.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "broker/storage/log/private.h"
#include "tests/support/fake_disk.h"
#include "tests/support/store_fixture.h"
#include "tests/support/test.h"
#include "tests/unit/broker/storage/log/bulk_fixture.h"

static void begin(struct store_fixture *f)
{
    fixture_init(f);
    open_with_bulk(f);
}

TEST(large_batches_stay_where_the_journal_has_them)
{
    struct store_fixture f;
    begin(&f);
    struct shard_log *log = fixture_create(&f, 1);
    fill(&f, &log, 1, BATCHES);
    const uint64_t all = (uint64_t)BATCHES * PAYLOAD;
    assert_true(space_of(&f, "shards/0-1") < all / 2);
    assert_true(space_of(&f, "bulk") > all / 2);
    assert_int_equal(fixture_check_log(&f, log), 2 * BATCHES);
    for (int i = 0; i < 2; i++) {
        reopen(&f);
        log = store_find_shard(f.store, 1);
        assert_int_equal(fixture_check_log(&f, log), 2 * BATCHES);
    }
    assert_true(space_of(&f, "bulk") > all / 2);
    fixture_release(&f);
}

static atomic_uint bulk_opens;

static int open_counted(void *context, const char *path, int flags)
{
    bulk_opens += strstr(path, "/bulk/") != NULL ? 1 : 0;
    return disk_os()->open(context, path, flags);
}

/* Reading ahead opens the bulk files again. */
static unsigned opens_for_read(struct store_fixture *f, struct shard_log *log, size_t max_bytes)
{
    struct log_read read = {
        .log = log, .offset = BATCHES, .end = UINT64_MAX, .max_bytes = max_bytes};
    bulk_opens = 0;
    assert_int_equal(fixture_read(f, &read), STATUS_OK);
    assert_int_equal(read.next, BATCHES + 2);
    buf_release(&read.data);
    return bulk_opens;
}

TEST(a_look_at_one_batch_reads_nothing_ahead)
{
    struct store_fixture f;
    struct disk disk = *disk_os();
    disk.open = open_counted;
    fixture_init(&f);
    f.options.disk = &disk;
    open_with_bulk(&f);
    struct shard_log *log = fixture_create(&f, 1);
    fill(&f, &log, 1, BATCHES);
    assert_true(opens_for_read(&f, log, 1) < opens_for_read(&f, log, PAYLOAD));
    fixture_release(&f);
}

TEST(small_batches_are_copied_and_leave_no_bulk_files)
{
    struct store_fixture f;
    begin(&f);
    struct shard_log *log = fixture_create(&f, 1);
    (void)fixture_append_many(&f, log, 1, 2000, 1000);
    settle(&f);
    assert_int_equal(fixture_files_in(&f, "bulk"), 0);
    assert_int_equal(fixture_check_log(&f, log), 4000);
    fixture_release(&f);
}

/* Each round is one sync of batches below `bulk_bytes`. The list of payloads ends with 0. Returns the
 * bulk files. */
static uint32_t write_medium(const size_t *payloads, bool is_quiet)
{
    enum { ROUNDS = 200 };
    struct store_fixture f;
    fixture_init(&f);
    f.options.journal_file_bytes = 512 * 1024;
    f.options.journal_files = 16;
    f.options.busy_bytes = 128 * 1024;
    fixture_open(&f);
    struct shard_log *log = fixture_create(&f, 1);
    uint64_t batches = 0, bytes = 0;
    for (uint32_t round = 0; round < ROUNDS; round++) {
        for (const size_t *payload = payloads; *payload > 0; payload++, batches++) {
            (void)fixture_append(&f, log, 1, 2, *payload);
            bytes += *payload;
        }
        assert_int_equal(store_sync(f.store, round % 4 == 0), STATUS_OK);
        if (is_quiet) {
            store_check_space(f.store);
        }
    }
    settle(&f);
    uint32_t files = fixture_files_in(&f, "bulk");
    assert_true(files == 0 || space_of(&f, "shards/0-1") < bytes / 5);
    assert_true(space_of(&f, "bulk") < bytes * 4 / 3);
    reopen(&f);
    assert_int_equal(fixture_check_log(&f, store_find_shard(f.store, 1)), 2 * batches);
    fixture_release(&f);
    return files;
}

TEST(a_busy_journal_keeps_batches_of_a_few_kib)
{
    static const size_t medium[] = {9000, 9000, 9000, 9000, 9000, 0};
    assert_true(write_medium(medium, false) > 0);
    assert_int_equal(write_medium(medium, true), 0);
}

TEST(small_batches_between_medium_ones_stay_too)
{
    assert_true(write_medium((const size_t[]){9000, 100, 100, 9000, 3000, 9000, 9000, 0}, false) >
                0);
}

TEST(medium_batches_are_copied_if_their_file_would_waste_space)
{
    assert_int_equal(write_medium((const size_t[]){5000, 0}, false), 0); /* in blocks of 8 KiB */
    assert_int_equal(write_medium((const size_t[]){4200, 3000, 3000, 3000, 0}, false), 0);
}

TEST(small_and_large_batches_follow_one_another)
{
    struct store_fixture f;
    begin(&f);
    struct shard_log *log = fixture_create(&f, 1);
    for (uint32_t i = 0; i < 600; i++) {
        (void)fixture_append_many(&f, log, 1, 1, i % 3 == 0 ? 300 : PAYLOAD - i);
        assert_int_equal(store_sync(f.store, i % 8 == 0), STATUS_OK);
    }
    settle(&f);
    assert_true(fixture_files_in(&f, "bulk") > 0);
    assert_int_equal(fixture_check_log(&f, log), 1200);
    reopen(&f);
    assert_int_equal(fixture_check_log(&f, store_find_shard(f.store, 1)), 1200);
    fixture_release(&f);
}

TEST(trimming_one_stream_gives_its_space_back)
{
    struct store_fixture f;
    begin(&f);
    struct shard_log *log[] = {fixture_create(&f, 1), fixture_create(&f, 2)};
    fill(&f, log, 2, BATCHES);
    uint64_t before = space_of(&f, "bulk"), lsn;
    assert_int_equal(shard_log_trim(log[0], (uint64_t)2 * BATCHES, &lsn), STATUS_OK);
    fixture_wait(&f, lsn);
    settle(&f);
    /* All but the last segment, and what shares a block with the other stream. */
    assert_true(space_of(&f, "bulk") < before * 85 / 100);
    assert_int_equal(fixture_check_log(&f, log[1]), 2 * BATCHES);
    reopen(&f);
    log[0] = store_find_shard(f.store, 1);
    log[1] = store_find_shard(f.store, 2);
    assert_int_equal(fixture_check_log(&f, log[1]), 2 * BATCHES);
    assert_int_equal(store_delete_shard(f.store, log[0], false, &lsn), STATUS_OK);
    assert_int_equal(store_delete_shard(f.store, log[1], false, &lsn), STATUS_OK);
    fixture_wait(&f, lsn);
    settle(&f);
    assert_int_equal(fixture_files_in(&f, "bulk"), 0);
    fixture_release(&f);
}

static atomic_uint punches;

static int count_punch(void *context, int fd, uint64_t at, uint64_t size)
{
    punches++;
    return disk_os()->punch(context, fd, at, size);
}

/* Until the writer has done what it was given, and has been given the next. */
static void next_job(struct store_fixture *f)
{
    (void)poll(&(struct pollfd){.fd = store_event_fd(f->store), .events = POLLIN}, 1, 100);
    assert_int_equal(store_poll(f->store, &f->synced), STATUS_OK);
}

TEST(the_space_of_a_deleted_shard_goes_back_between_other_work)
{
    struct store_fixture f;
    struct disk disk = *disk_os();
    disk.punch = count_punch;
    fixture_init(&f);
    f.options.disk = &disk;
    open_with_bulk(&f);
    struct shard_log *log[] = {fixture_create(&f, 1), fixture_create(&f, 2)};
    fill(&f, log, 2, BATCHES);
    uint64_t before = space_of(&f, "bulk"), lsn;
    punches = 0;
    assert_int_equal(store_delete_shard(f.store, log[0], false, &lsn), STATUS_OK);
    fixture_wait(&f, lsn);
    for (int i = 0; i < 600 && punches == 0; i++) {
        next_job(&f);
    }
    disk_worker_wait(&f.store->writer);
    assert_in_range(punches, 1, BATCHES / 4);
    settle(&f);
    assert_true(punches > BATCHES / 2);
    assert_true(space_of(&f, "bulk") < before * 85 / 100);
    assert_int_equal(fixture_check_log(&f, log[1]), 2 * BATCHES);
    fixture_release(&f);
}

static atomic_uint removals;

static int count_removal(void *context, const char *path)
{
    removals += strstr(path, ".log") != NULL || strstr(path, "bulk") != NULL;
    return disk_os()->unlink(context, path);
}

TEST(large_files_go_one_at_a_time_and_what_a_stop_leaves_goes_after_the_next_start)
{
    struct store_fixture f;
    struct disk disk = *disk_os();
    disk.unlink = count_removal;
    fixture_init(&f);
    f.options.disk = &disk;
    open_with_bulk(&f);
    struct shard_log *log = fixture_create(&f, 1);
    fill(&f, &log, 1, 2 * BATCHES);
    uint64_t before = space_of(&f, "bulk"), lsn;
    assert_true(before > (uint64_t)BATCHES * PAYLOAD);
    removals = 0;
    assert_int_equal(store_delete_shard(f.store, log, false, &lsn), STATUS_OK);
    fixture_wait(&f, lsn);
    for (int i = 0; i < 600 && removals == 0; i++) {
        next_job(&f);
    }
    disk_worker_wait(&f.store->writer);
    assert_in_range(removals, 1, 3);
    fixture_close(&f);
    assert_true(space_of(&f, "bulk") + space_of(&f, "trash") > before / 2);
    fixture_open(&f);
    settle(&f);
    assert_int_equal(space_of(&f, "bulk"), 0);
    assert_int_equal(space_of(&f, "trash"), 0);
    assert_int_equal(space_of(&f, "quarantine"), 0);
    fixture_release(&f);
}

static void ignore(void *context, uint64_t shard)
{
    (void)context;
    (void)shard;
}

TEST(quarantine_keeps_what_it_refers_to)
{
    struct store_fixture f;
    begin(&f);
    struct shard_log *log = fixture_create(&f, 1);
    fill(&f, &log, 1, BATCHES);
    uint64_t lsn;
    assert_int_equal(store_delete_shard(f.store, log, true, &lsn), STATUS_OK);
    fixture_wait(&f, lsn);
    settle(&f);
    uint32_t files = fixture_files_in(&f, "bulk");
    assert_true(files > 0);
    reopen(&f);
    assert_true(fixture_files_in(&f, "bulk") >= files);
    struct quarantine_info info;
    assert_int_equal(store_quarantine(f.store, 1000, 10, ignore, NULL, &info), STATUS_OK);
    assert_int_equal(store_quarantine(f.store, 2000, 10, ignore, NULL, &info), STATUS_OK);
    assert_int_equal(info.removed, 1);
    settle(&f);
    assert_int_equal(fixture_files_in(&f, "bulk"), 0);
    fixture_release(&f);
}

TEST(bulk_files_whose_lists_are_lost_go_to_quarantine)
{
    struct store_fixture f;
    char path[512];
    begin(&f);
    struct shard_log *log = fixture_create(&f, 1);
    fill(&f, &log, 1, BATCHES);
    uint64_t space = space_of(&f, "bulk");
    fixture_close(&f);
    (void)snprintf(path, sizeof(path), "%s/shards/0-1", f.dir);
    DIR *dir = opendir(path);
    CHECK(dir != NULL);
    for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
        (void)snprintf(path, sizeof(path), "%s/shards/0-1/%s", f.dir, e->d_name);
        assert_true(strstr(e->d_name, ".extents") == NULL || unlink(path) == 0);
    }
    assert_int_equal(closedir(dir), 0);
    fixture_open(&f);
    assert_int_equal(space_of(&f, "quarantine"), space);
    assert_int_equal(fixture_files_in(&f, "bulk"), 0);
    fixture_release(&f);
}

TEST(a_log_is_cut_in_the_midst_of_bulk_files)
{
    struct store_fixture f;
    begin(&f);
    struct shard_log *log = fixture_create(&f, 1);
    for (uint32_t epoch = 1; epoch <= 6; epoch++) {
        for (uint32_t i = 0; i < 60; i++) {
            (void)fixture_append_many(&f, log, epoch, 1, PAYLOAD);
        }
        settle(&f);
        uint64_t lsn;
        assert_int_equal(shard_log_truncate(log, fixture_last(log).end - 60, epoch, &lsn),
                         STATUS_OK);
        (void)fixture_append_many(&f, log, epoch, 1, epoch % 2 == 0 ? 100 : PAYLOAD + 8);
        settle(&f);
        (void)fixture_check_log(&f, log);
        reopen(&f);
        log = store_find_shard(f.store, 1);
        (void)fixture_check_log(&f, log);
    }
    fixture_release(&f);
}

static void patched(struct log_patch *patch)
{
    *(bool *)patch->owner = true;
}

/* The first bulk file is gone, as after damage to the filesystem. */
TEST(a_bulk_file_that_is_lost_is_a_hole_and_is_repaired)
{
    struct store_fixture f;
    begin(&f);
    f.options.segment_bytes = 64 * 1024 * 1024;
    reopen(&f);
    struct shard_log *log = fixture_create(&f, 1);
    fill(&f, &log, 1, BATCHES);
    struct log_read read = {.log = log, .end = UINT64_MAX, .max_bytes = 1, .no_wait = true};
    struct buf good[BATCHES] = {0};
    for (uint32_t i = 0; i < BATCHES; i++) {
        read.offset = (uint64_t)2 * i;
        assert_int_equal(fixture_read(&f, &read), STATUS_OK);
        assert_int_equal(buf_append(&good[i], read.data.data, read.data.size), STATUS_OK);
    }
    fixture_close(&f);
    char command[256];
    (void)snprintf(command, sizeof(command), "cd %s/bulk && rm $(ls | head -n 1)", f.dir);
    assert_int_equal(system(command), 0);
    fixture_open(&f);
    read.log = log = store_find_shard(f.store, 1);
    uint32_t holes = 0;
    for (uint32_t i = 0; i < BATCHES; i++) {
        read.offset = (uint64_t)2 * i;
        read.hint = (struct log_read_hint){0};
        if (fixture_read(&f, &read) == STATUS_OK) {
            continue;
        }
        holes++;
        bool ended = false;
        struct log_patch patch = {.log = log,
                                  .segment = 0,
                                  .at = i * (uint64_t)(PAYLOAD + BATCH_HEADER_BYTES),
                                  .point = {.end = (uint64_t)2 * i},
                                  .data = buf_bytes(&good[i]),
                                  .partial = true,
                                  .done = patched,
                                  .owner = &ended};
        assert_int_equal(store_patch(f.store, &patch), STATUS_OK);
        while (!ended) {
            assert_int_equal(store_poll(f.store, &f.synced), STATUS_OK);
            (void)usleep(200);
        }
        assert_int_equal(patch.status, STATUS_OK);
        assert_int_equal(fixture_read(&f, &read), STATUS_OK);
        assert_memory_equal(read.data.data, good[i].data, good[i].size);
    }
    assert_true(holes > 0);
    buf_release(&read.data);
    for (uint32_t i = 0; i < BATCHES; i++) {
        buf_release(&good[i]);
    }
    fixture_release(&f);
}

static void note_summary(void *context, const struct log_summary *summary)
{
    assert_false(summary->corrupt);
    assert_int_equal(summary->records, 2 * BATCHES);
    *(uint32_t *)context += 1;
}

TEST(a_stopped_brokers_directory_is_inspected)
{
    struct store_fixture f;
    begin(&f);
    struct shard_log *log = fixture_create(&f, 1);
    fill(&f, &log, 1, BATCHES);
    fixture_close(&f);
    uint32_t seen = 0;
    struct store_info info;
    struct error error = {0};
    assert_int_equal(store_inspect(f.dir, NULL, note_summary, &seen, &info, &error), STATUS_OK);
    assert_int_equal(seen, 1);
    fixture_open(&f);
    fixture_release(&f);
}

TEST(a_full_disk_is_survived)
{
    struct store_fixture f;
    struct fake_disk fake;
    fake_disk_init(&fake, 3);
    fixture_init(&f);
    f.options.disk = &fake.disk;
    f.options.journal_file_bytes = 256 * 1024;
    f.options.journal_files = 16;
    f.options.bulk_bytes = 4000;
    fixture_open(&f);
    struct shard_log *log = fixture_create(&f, 1);
    fill(&f, &log, 1, 100);
    FAKE_SET(&fake, full_after, fake.grown + 500000);
    struct batch_header header;
    struct log_appended appended = {0};
    enum status status = STATUS_OK;
    while (status == STATUS_OK || status == STATUS_BUSY) {
        struct bytes batch = test_batch(log, 1, 2, PAYLOAD, 90000, &header);
        status = store_admit(f.store, batch.size);
        if (status == STATUS_OK) {
            status = shard_log_append(log, &header, &batch, 1, &appended);
        }
        store_flush(f.store);
        assert_int_equal(store_poll(f.store, &f.synced), STATUS_OK);
        (void)usleep(status == STATUS_BUSY ? 300 : 0);
    }
    assert_int_equal(status, STATUS_DISK_FULL);
    fixture_wait(&f, appended.lsn);
    uint64_t end = fixture_last(log).end, lsn;
    assert_int_equal(fixture_check_log(&f, log), end);
    assert_int_equal(shard_log_promise(log, 7, &lsn), STATUS_OK);
    fixture_wait(&f, lsn);
    FAKE_SET(&fake, full_after, UINT64_MAX);
    while (store_sync(f.store, true) == STATUS_DISK_FULL) {
        store_check_space(f.store);
    }
    fixture_close(&f);
    fixture_open(&f);
    assert_int_equal(fixture_check_log(&f, store_find_shard(f.store, 1)), end);
    fixture_release(&f);
    fake_disk_release(&fake);
}
