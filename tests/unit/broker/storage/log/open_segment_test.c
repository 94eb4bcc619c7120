/* A reader keeps its place in a segment, also over a start. What is kept for it never hides a change of
 * the files, and does not keep them for long. */
#include <dirent.h>
#include <fcntl.h>
#include <semaphore.h>
#include <stdio.h>
#include <unistd.h>

#include "broker/storage/log/private.h"
#include "tests/support/fake_disk.h"
#include "tests/support/test.h"
#include "tests/unit/broker/storage/log/bulk_fixture.h"

enum { MIB = 1024 * 1024, SMALL = 2000, LIMIT = 5 };

static struct counting_disk counting;

static void open_store(struct store_fixture *f, uint64_t segment_bytes)
{
    fixture_init_counting(f, &counting);
    f->options.segment_bytes = segment_bytes;
    f->options.block_bytes = 64 * 1024;
    open_with_bulk(f);
}

/* As GetRecords does: without a hint. Returns the epoch of the batch that holds `offset`. */
static uint32_t read_at(struct store_fixture *f, uint64_t shard, uint64_t offset)
{
    struct log_read read = {.log = store_find_shard(f->store, shard),
                            .offset = offset,
                            .end = UINT64_MAX,
                            .max_bytes = MIB,
                            .max_records = LIMIT + 1};
    assert_int_equal(fixture_read(f, &read), STATUS_OK);
    struct batch_header h;
    assert_int_equal(batch_decode(buf_bytes(&read.data), &h), STATUS_OK);
    assert_true(h.base_offset <= offset && offset < batch_end(&h));
    assert_true(fixture_payload_is_good(bytes_of(read.data.data, batch_bytes(&h)), &h));
    buf_release(&read.data);
    return h.epoch;
}

static uint64_t bytes_to_read_at(struct store_fixture *f, uint64_t offset)
{
    counting.read_bytes = 0;
    (void)read_at(f, 1, offset);
    return counting.read_bytes;
}

static void wait_for_readers(struct store_fixture *f)
{
    for (int i = 0; i < 2 * OPEN_SEGMENTS_MAX; i++) {
        disk_worker_wait(&f->store->shard_readers);
        disk_worker_reap(&f->store->shard_readers);
    }
}

static void idle(struct store_fixture *f)
{
    for (int i = 0; i < OPEN_SEGMENT_IDLE_LOOKS; i++) {
        store_close_idle_segments(f->store);
    }
    wait_for_readers(f);
}

/* The descriptors of this process that are open on the store's files with `text` in their names. */
static uint32_t descriptors_of(const struct store_fixture *f, const char *text)
{
    uint32_t count = 0;
    DIR *dir = opendir("/proc/self/fd");
    assert_non_null(dir);
    for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
        char target[512] = "";
        (void)!readlinkat(dirfd(dir), e->d_name, target, sizeof(target) - 1);
        count += strstr(target, f->dir) != NULL && strstr(target, text) != NULL;
    }
    (void)closedir(dir);
    return count;
}

/* 9 MiB of a segment of 16. */
static struct shard_log *fill_half(struct store_fixture *f, size_t payload)
{
    open_store(f, 16 * MIB);
    struct shard_log *log = fixture_create(f, 1);
    (void)fixture_append_many(f, log, 1, (uint32_t)(9 * MIB / payload), payload);
    assert_int_equal(store_sync(f->store, true), STATUS_OK);
    return log;
}

TEST(a_start_leaves_little_of_the_newest_segment_to_be_indexed_again)
{
    struct store_fixture f;
    uint64_t end = fixture_last(fill_half(&f, SMALL)).end;
    for (int starts = 0; starts < 3; starts++) {
        reopen(&f);
        assert_in_range(bytes_to_read_at(&f, end / 4 * 3), 1, MIB + MIB / 4);
        idle(&f);
        assert_in_range(bytes_to_read_at(&f, end / 2), 1, 2 * INDEX_EVERY_BYTES);
        counting.read_bytes = 0;
        assert_int_equal(fixture_seek(&f, store_find_shard(f.store, 1), 1000 + 5000), 5000);
        assert_in_range(counting.read_bytes, 1, 2 * INDEX_EVERY_BYTES);
    }
    fixture_release(&f);
}

TEST(a_crash_costs_one_scan_at_most)
{
    static const enum fake_loss losses[] = {FAKE_KEEP_ALL, FAKE_TEAR, FAKE_LOSE_ALL};
    for (size_t i = 0; i < sizeof(losses) / sizeof(losses[0]); i++) {
        struct store_fixture f;
        struct fake_disk fake;
        fake_disk_init(&fake, i);
        fixture_init_counting(&f, &counting);
        f.options.disk = &fake.disk;
        f.options.segment_bytes = 16 * MIB;
        fixture_open(&f);
        (void)fixture_append_many(&f, fixture_create(&f, 1), 1, 3000, SMALL);
        FAKE_SET(&fake, dead, true);
        fixture_close(&f);
        fake_disk_power(&fake, losses[i]);
        f.options.disk = &counting.disk;
        fixture_open(&f);
        /* The index file is not synced by itself, so a loss of power may cost one scan. */
        assert_in_range(bytes_to_read_at(&f, 3000), 1, i == 0 ? MIB + MIB / 4 : 8 * MIB);
        idle(&f);
        assert_in_range(bytes_to_read_at(&f, 2000), 1, 2 * INDEX_EVERY_BYTES);
        assert_int_equal(fixture_check_log(&f, store_find_shard(f.store, 1)), 6000);
        fixture_release(&f);
        fake_disk_release(&fake);
    }
}

static void index_path(const struct store_fixture *f, char out[STORE_PATH_BYTES])
{
    log_path_segment(out, f->dir, 1, 0, "index");
}

TEST(a_segment_without_an_index_file_is_scanned_once)
{
    struct store_fixture f;
    char path[STORE_PATH_BYTES];
    uint64_t end = fixture_last(fill_half(&f, SMALL)).end;
    fixture_close(&f);
    index_path(&f, path);
    assert_int_equal(unlink(path), 0);
    fixture_open(&f);
    assert_true(bytes_to_read_at(&f, end / 4 * 3) > 4 * MIB);
    idle(&f);
    assert_in_range(bytes_to_read_at(&f, end / 2), 1, 2 * INDEX_EVERY_BYTES);
    fixture_release(&f);
}

TEST(the_index_of_what_was_cut_off_is_not_believed)
{
    struct store_fixture f;
    char path[STORE_PATH_BYTES], saved[STORE_PATH_BYTES];
    struct shard_log *log = fill_half(&f, SMALL);
    index_path(&f, path);
    log_path_join(saved, f.dir, "saved");
    assert_int_equal(link(path, saved), 0);
    uint64_t lsn;
    assert_int_equal(shard_log_truncate(log, 100, 2, &lsn), STATUS_OK);
    (void)fixture_append_many(&f, log, 2, 3000, SMALL + 500);
    reopen(&f);
    reopen(&f);
    assert_int_equal(rename(saved, path), 0);
    assert_int_equal(read_at(&f, 1, 4000), 2);
    assert_in_range(bytes_to_read_at(&f, 3000), 1, 2 * INDEX_EVERY_BYTES);
    fixture_release(&f);
}

TEST(small_reads_go_on_where_the_last_one_ended)
{
    enum { READERS = 3, READS = 20 };
    struct store_fixture f;
    open_store(&f, 4 * MIB);
    struct shard_log *log = fixture_create(&f, 1);
    fill(&f, &log, 1, 2 * BATCHES);
    for (uint64_t read = 0; read <= READS; read++) {
        if (read == 1) {
            counting.list_opens = 0;
            counting.read_bytes = 0;
        }
        for (uint64_t reader = 0; reader < READERS; reader++) {
            (void)read_at(&f, 1, 200 * reader + LIMIT * read);
        }
    }
    assert_int_equal(counting.list_opens, 0);
    /* Six records lie in three or four batches. */
    assert_in_range(counting.read_bytes, 1, READERS * READS * 4 * PAYLOAD);
    fixture_release(&f);
}

TEST(a_reader_sees_what_was_written_since_its_segment_was_opened)
{
    struct store_fixture f;
    open_store(&f, 16 * MIB);
    struct shard_log *log = fixture_create(&f, 1);
    fill(&f, &log, 1, BATCHES);
    (void)read_at(&f, 1, 0);
    fill(&f, &log, 1, BATCHES);
    assert_int_equal(fixture_seek(&f, log, 1000 + 2 * BATCHES + 10), 2 * BATCHES + 10);
    fill(&f, &log, 1, BATCHES);
    (void)read_at(&f, 1, 6 * BATCHES - 1);
    fixture_release(&f);
}

TEST(a_reader_never_sees_what_was_cut_off)
{
    for (int reads_between = 0; reads_between < 2; reads_between++) {
        struct store_fixture f;
        open_store(&f, 16 * MIB);
        struct shard_log *log = fixture_create(&f, 1);
        fill(&f, &log, 1, BATCHES);
        assert_int_equal(read_at(&f, 1, 300), 1);
        uint64_t lsn;
        assert_int_equal(shard_log_truncate(log, 300, 2, &lsn), STATUS_OK);
        if (reads_between) { /* the file is not cut yet */
            assert_int_equal(read_at(&f, 1, 10), 1);
        }
        (void)fixture_append_many(&f, log, 2, BATCHES, PAYLOAD);
        settle(&f);
        assert_int_equal(read_at(&f, 1, 304), 2);
        assert_int_equal(read_at(&f, 1, 300), 2);
        fixture_release(&f);
    }
}

TEST(no_descriptor_stays_on_what_is_trimmed_deleted_or_idle)
{
    struct store_fixture f;
    open_store(&f, MIB);
    struct shard_log *log[] = {fixture_create(&f, 1), fixture_create(&f, 2), fixture_create(&f, 3)};
    fill(&f, log, 3, BATCHES);
    for (uint64_t shard = 1; shard <= 3; shard++) {
        (void)read_at(&f, shard, 100);
    }
    assert_int_equal(descriptors_of(&f, ".log"), 3);
    uint64_t lsn;
    assert_int_equal(shard_log_trim(log[0], 2 * BATCHES - 2, &lsn), STATUS_OK);
    delete_shard(&f, 2, false);
    settle(&f);
    wait_for_readers(&f);
    assert_int_equal(descriptors_of(&f, ".log"), 1);
    idle(&f);
    assert_int_equal(descriptors_of(&f, ".log") + descriptors_of(&f, "bulk"), 0);
    assert_int_equal(f.store->open_segments.bytes, 0);
    (void)fixture_check_log(&f, log[2]);
    fixture_release(&f);
}

TEST(a_disk_that_is_out_keeps_no_segment_open)
{
    struct store_fixture f;
    open_store(&f, MIB);
    struct shard_log *log = fixture_create(&f, 1);
    fill(&f, &log, 1, BATCHES);
    (void)read_at(&f, 1, 10);
    f.store->out = STATUS_IO;
    store_close_idle_segments(f.store);
    wait_for_readers(&f);
    assert_int_equal(descriptors_of(&f, ".log"), 0);
    f.store->out = STATUS_OK;
    fixture_release(&f);
}

TEST(only_so_many_segments_stay_open)
{
    enum { SEGMENTS = OPEN_SEGMENTS_MAX + 20 };
    struct store_fixture f;
    open_store(&f, 64 * 1024);
    struct shard_log *log = fixture_create(&f, 1);
    (void)fixture_append_many(&f, log, 1, SEGMENTS, 40000);
    settle(&f);
    for (uint64_t i = 0; i < SEGMENTS; i++) {
        (void)read_at(&f, 1, 2 * i);
    }
    wait_for_readers(&f);
    assert_int_equal(f.store->open_segments.count, OPEN_SEGMENTS_MAX);
    assert_in_range(descriptors_of(&f, ".log"), 1, OPEN_SEGMENTS_MAX);
    fixture_release(&f);
}

TEST(the_disk_is_asked_for_the_next_response_of_a_reader_that_goes_on)
{
    struct store_fixture f;
    struct shard_log *log = fill_half(&f, SMALL);
    struct log_read read = {.log = log, .end = UINT64_MAX, .max_bytes = MIB};
    for (int reads = 1; reads <= 3; reads++) {
        assert_int_equal(fixture_read(&f, &read), STATUS_OK);
        wait_for_readers(&f);
        const struct read_mark *mark = open_segment_find_mark(log->segment[0]->open, read.next);
        assert_non_null(mark);
        assert_int_equal(mark->asked_to, reads == 1 ? 0 : read.hint.at + read.data.size);
        read.offset = read.next;
    }
    buf_release(&read.data);
    fixture_release(&f);
}

static sem_t disk_answers;
static int (*open_before)(void *context, const char *path, int flags);

static int open_slowly(void *context, const char *path, int flags)
{
    if (flags == O_RDONLY && strstr(path, "shards/0-1/") != NULL) {
        (void)sem_wait(&disk_answers);
        (void)sem_post(&disk_answers);
    }
    return open_before(context, path, flags);
}

static void count_in_order(struct log_read *read)
{
    uint64_t *done = read->owner;
    assert_int_equal(read->status, STATUS_OK);
    assert_int_equal(read->offset, (*done)++);
    buf_release(&read->data);
}

TEST(slow_reads_of_one_shard_hold_up_no_other_and_end_in_order)
{
    enum { SLOW = 2 * DISK_WORKER_THREADS_MAX };
    struct store_fixture f;
    open_store(&f, MIB);
    struct shard_log *log[] = {fixture_create(&f, 1), fixture_create(&f, 2)};
    fill(&f, log, 2, 20);
    assert_int_equal(sem_init(&disk_answers, 0, 0), 0);
    open_before = counting.disk.open;
    counting.disk.open = open_slowly;
    struct log_read slow[SLOW];
    uint64_t done = 0;
    for (uint64_t i = 0; i < SLOW; i++) {
        slow[i] = (struct log_read){
            .log = log[0], .offset = i, .end = UINT64_MAX, .done = count_in_order, .owner = &done};
        assert_int_equal(store_read(f.store, &slow[i]), STATUS_OK);
    }
    (void)read_at(&f, 2, 10);
    assert_int_equal(done, 0);
    assert_int_equal(sem_post(&disk_answers), 0);
    wait_for_readers(&f);
    assert_int_equal(done, SLOW);
    fixture_release(&f);
}
