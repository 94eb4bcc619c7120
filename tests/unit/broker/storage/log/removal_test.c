/* Deleted shards and expired segments go a few files at a time. */
#include "broker/storage/log/removal.h"

#include <errno.h>

#include "tests/support/test.h"
#include "tests/unit/broker/storage/log/bulk_fixture.h"

enum { SEGMENTS = 40, REMOVALS_PER_JOB = 16 };

static struct counting_disk counting;

/* Shard 1 has SEGMENTS or more, shard 2 is empty. */
static struct shard_log *begin(struct store_fixture *f)
{
    fixture_init_counting(f, &counting);
    f->options.segment_bytes = 64 * 1024;
    open_with_bulk(f);
    struct shard_log *log = fixture_create(f, 1);
    (void)fixture_create(f, 2);
    fill(f, &log, 1, 6 * SEGMENTS);
    assert_true(fixture_files_in(f, "shards/0-1") > 2 * SEGMENTS);
    return log;
}

static void trim_all(struct store_fixture *f, struct shard_log *log)
{
    uint64_t lsn;
    assert_int_equal(shard_log_trim(log, fixture_last(log).end, &lsn), STATUS_OK);
    assert_int_equal(store_sync(f->store, false), STATUS_OK);
}

static void expect_small_jobs(struct store_fixture *f)
{
    uint32_t all = 0;
    for (int job = 0; job < 4 * SEGMENTS; job++) {
        counting.removals = 0;
        run_one_job(f);
        assert_in_range(counting.removals, 0, REMOVALS_PER_JOB);
        all += counting.removals;
    }
    assert_true(all > 3 * SEGMENTS);
}

static void expect_nothing_left(const struct store_fixture *f)
{
    assert_in_range(fixture_files_in(f, "bulk"), 0, 2); /* of a last segment */
    assert_int_equal(fixture_files_in(f, "trash"), 0);
    assert_int_equal(fixture_files_in(f, "quarantine"), 0);
}

TEST(a_deleted_shard_goes_a_few_files_per_job)
{
    struct store_fixture f;
    (void)begin(&f);
    delete_shard(&f, 1, false);
    expect_small_jobs(&f);
    assert_int_equal(fixture_files_in(&f, "shards"), 0);
    expect_nothing_left(&f);
    fixture_release(&f);
}

TEST(expired_segments_go_a_few_files_per_job)
{
    struct store_fixture f;
    trim_all(&f, begin(&f));
    expect_small_jobs(&f);
    assert_in_range(fixture_files_in(&f, "shards/0-1"), 1, 2);
    expect_nothing_left(&f);
    fixture_release(&f);
}

TEST(a_directory_whose_quarantine_ends_goes_a_few_files_per_job)
{
    struct store_fixture f;
    struct quarantine_info info;
    (void)begin(&f);
    delete_shard(&f, 1, true);
    settle(&f);
    counting.removals = 0;
    assert_int_equal(store_quarantine(f.store, 1000, 10, NULL, NULL, &info), STATUS_OK);
    assert_int_equal(store_quarantine(f.store, 2000, 10, NULL, NULL, &info), STATUS_OK);
    assert_int_equal(info.removed, 1);
    assert_int_equal(counting.removals, 2);
    expect_small_jobs(&f);
    expect_nothing_left(&f);
    fixture_release(&f);
}

/* The journal forgets the record meanwhile: only the directory says what is left to do. */
TEST(a_stop_does_not_wait_and_the_next_start_goes_on)
{
    for (int deletes = 0; deletes < 2; deletes++) {
        struct store_fixture f;
        struct shard_log *log = begin(&f);
        uint64_t end = fixture_last(log).end;
        if (deletes) {
            delete_shard(&f, 1, false);
        } else {
            trim_all(&f, log);
        }
        counting.removals = 0;
        fixture_close(&f);
        assert_in_range(counting.removals, 1, 3 * REMOVALS_PER_JOB);
        fixture_open(&f);
        assert_true(fixture_files_in(&f, "bulk") > 2);
        reopen(&f);
        settle(&f);
        assert_int_equal(fixture_files_in(&f, "shards"), deletes ? 0 : 1);
        assert_in_range(fixture_files_in(&f, "shards/0-1"), 0, 2);
        expect_nothing_left(&f);
        assert_true(deletes || fixture_check_log(&f, store_find_shard(f.store, 1)) == end);
        fixture_release(&f);
    }
}

TEST(a_shard_is_created_again_while_its_old_files_go)
{
    struct store_fixture f;
    trim_all(&f, begin(&f));
    delete_shard(&f, 1, false);
    struct shard_log *log = fixture_create(&f, 1);
    fill(&f, &log, 1, 100);
    reopen(&f);
    assert_int_equal(fixture_check_log(&f, store_find_shard(f.store, 1)), 200);
    assert_int_equal(fixture_files_in(&f, "shards"), 1);
    fixture_release(&f);
}

TEST(a_new_segment_takes_the_name_of_an_expired_one_that_is_still_there)
{
    struct store_fixture f;
    struct shard_log *log = begin(&f);
    struct log_segment late;
    uint64_t lsn;
    assert_true(shard_log_segment(log, fixture_last(log).end - 40, &late));
    trim_all(&f, log);
    const struct log_point start = {.end = late.base, .epoch = 2, .crc = 7};
    assert_int_equal(shard_log_install(log, &start, &lsn), STATUS_OK);
    (void)fixture_append_many(&f, log, 2, 20, PAYLOAD);
    settle(&f);
    reopen(&f);
    assert_int_equal(fixture_check_log(&f, store_find_shard(f.store, 1)), late.base + 40);
    fixture_release(&f);
}

static _Atomic uint32_t rejected_renames;

static int rename_without_space(void *context, const char *from, const char *to)
{
    if (strcmp(strrchr(from, '/'), "/0-1") == 0) {
        rejected_renames++;
        return -ENOSPC;
    }
    return disk_os()->rename(context, from, to);
}

TEST(a_deleted_shard_goes_even_without_space_to_rename_its_directory)
{
    struct store_fixture f;
    (void)begin(&f);
    fixture_close(&f);
    counting.disk.rename = rename_without_space;
    fixture_open(&f);
    delete_shard(&f, 1, false);
    settle(&f);
    assert_int_equal(rejected_renames, 1);
    assert_int_equal(fixture_files_in(&f, "shards"), 0);
    expect_nothing_left(&f);
    fixture_release(&f);
}
