/* A wipe leaves no byte of a dropped batch in any file, and every other batch as it was. */
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "broker/storage/log/private.h"
#include "tests/support/fake_disk.h"
#include "tests/support/test.h"
#include "tests/unit/broker/storage/log/bulk_fixture.h"

enum { GONE = 1, KEPT = 2, ROUNDS = 30, DAY_MS = 24 * 60 * 60 * 1000, NOW_MS = 1000 };

static const char secret[] = "ERASE-ME";

static void append_secrets(struct store_fixture *f, struct shard_log *log, size_t payload)
{
    struct batch_header h;
    struct log_appended appended;
    struct bytes made = test_batch(log, 1, 2, payload, NOW_MS, &h);
    uint8_t *batch = (uint8_t *)(uintptr_t)made.data;
    for (size_t i = 0; i < payload; i++) {
        batch[BATCH_HEADER_BYTES + i] = (uint8_t)secret[i % strlen(secret)];
    }
    h.payload_crc = crc32c(0, batch + BATCH_HEADER_BYTES, payload);
    batch_header_encode(&h, batch);
    fixture_admit(f, made.size);
    assert_int_equal(shard_log_append(log, &h, &made, 1, &appended), STATUS_OK);
}

static unsigned files_found;

static int search_file(const char *path, const struct stat *st, int type)
{
    FILE *file = type == FTW_F ? fopen(path, "rb") : NULL;
    if (file != NULL) {
        char *all = malloc((size_t)st->st_size + 1);
        size_t size = fread(all, 1, (size_t)st->st_size, file);
        files_found += memmem(all, size, secret, strlen(secret)) != NULL;
        free(all);
        (void)fclose(file);
    }
    return 0;
}

static unsigned files_with_secret(const struct store_fixture *f)
{
    files_found = 0;
    assert_int_equal(ftw(f->dir, search_file, 8), 0);
    return files_found;
}

/* Large and small batches of a shard that is then deleted, between those of one that stays. */
static void begin_with_secrets(struct store_fixture *f, bool quarantines)
{
    open_with_bulk(f);
    struct shard_log *gone = fixture_create(f, GONE), *kept = fixture_create(f, KEPT);
    for (int i = 0; i < ROUNDS; i++) {
        append_secrets(f, gone, PAYLOAD);
        (void)fixture_append(f, kept, 1, 2, PAYLOAD);
        append_secrets(f, gone, 100);
        assert_int_equal(store_sync(f->store, true), STATUS_OK);
        assert_int_equal(store_poll(f->store, &f->synced), STATUS_OK);
    }
    settle(f);
    delete_shard(f, GONE, quarantines);
    settle(f);
    assert_true(fixture_files_in(f, "bulk") > 0 && files_with_secret(f) > 1);
}

/* False: the disk is out. */
static bool look_until(struct store_fixture *f, uint64_t wall_ms, uint64_t number)
{
    for (int i = 0; i == 0 || store_wiped(f->store).number < number || f->store->wipe.in_flight;
         i++) {
        assert_true(i < 100000);
        store_wipe_look(f->store, wall_ms);
        if (store_poll(f->store, &f->synced) != STATUS_OK) {
            return false;
        }
        (void)usleep(200);
    }
    return true;
}

static void expect_wiped(struct store_fixture *f)
{
    assert_int_equal(store_wiped(f->store).missed, 0);
    assert_int_equal(files_with_secret(f), 0);
    reopen(f);
    assert_int_equal(fixture_check_log(f, store_find_shard(f->store, KEPT)), 2 * ROUNDS);
    assert_false(store_find_shard(f->store, KEPT)->uncertain);
}

TEST(a_quiet_disk_is_wiped_after_a_day_also_if_it_was_restarted)
{
    struct store_fixture f;
    fixture_init(&f);
    begin_with_secrets(&f, false);
    assert_true(look_until(&f, NOW_MS, 0));
    reopen(&f);
    assert_true(look_until(&f, NOW_MS + DAY_MS - 1, 0));
    assert_int_equal(f.store->wipe.begun, 0);
    assert_true(look_until(&f, NOW_MS + DAY_MS, 1));
    expect_wiped(&f);
    fixture_release(&f);
}

TEST(a_bulk_file_is_wiped_only_once)
{
    struct store_fixture f;
    struct counting_disk counting;
    fixture_init_counting(&f, &counting);
    begin_with_secrets(&f, false);
    assert_true(look_until(&f, NOW_MS, store_wipe(f.store)));
    expect_wiped(&f);
    settle(&f);
    counting.list_opens = 0;
    assert_true(look_until(&f, NOW_MS, store_wipe(f.store)));
    assert_int_equal(counting.list_opens, 0);
    fixture_release(&f);
}

TEST(a_wipe_says_that_it_has_missed_the_files_of_a_replica_in_quarantine)
{
    struct store_fixture f;
    fixture_init(&f);
    begin_with_secrets(&f, true);
    assert_true(look_until(&f, NOW_MS, store_wipe(f.store)));
    assert_true(store_wiped(f.store).missed > 0);
    fixture_release(&f);
}

TEST(appends_go_on_during_a_wipe_of_the_smallest_journal)
{
    struct store_fixture f;
    fixture_init(&f);
    f.options.journal_files = JOURNAL_FILES_MIN;
    fixture_open(&f);
    append_secrets(&f, fixture_create(&f, GONE), 100);
    struct shard_log *kept = fixture_create(&f, KEPT);
    delete_shard(&f, GONE, false);
    uint64_t number = store_wipe(f.store), batches = 0;
    for (; store_wiped(f.store).number < number; batches++) {
        assert_true(batches < 100000);
        store_wipe_look(f.store, NOW_MS);
        fixture_wait(&f, fixture_append(&f, kept, 1, 2, PAYLOAD));
    }
    assert_int_equal(files_with_secret(&f), 0);
    reopen(&f);
    assert_int_equal(fixture_check_log(&f, store_find_shard(f.store, KEPT)), 2 * batches);
    fixture_release(&f);
}

TEST(power_fails_at_each_write_of_a_wipe)
{
    bool died = true;
    for (uint64_t n = 1; died; n += 1 + n / 6) {
        struct store_fixture f;
        struct fake_disk fake;
        fake_disk_init(&fake, n);
        fixture_init(&f);
        f.options.disk = &fake.disk;
        begin_with_secrets(&f, false);
        FAKE_SET(&fake, die_write, fake.writes + n);
        died = !look_until(&f, NOW_MS, store_wipe(f.store));
        assert_true(died || n > 6);
        fixture_close(&f);
        fake_disk_power(&fake, n % 2 == 0 ? FAKE_TEAR : FAKE_LOSE_ALL);
        fixture_open(&f);
        assert_true(look_until(&f, NOW_MS, store_wipe(f.store)));
        expect_wiped(&f);
        fixture_release(&f);
        fake_disk_release(&fake);
    }
}
