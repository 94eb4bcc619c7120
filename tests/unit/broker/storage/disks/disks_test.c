/* Opening the groups of a broker, and what the controllers are told of them. */
#include "broker/storage/disks/disks.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "tests/support/store_fixture.h"
#include "tests/support/test.h"

static struct store_fixture f;
static struct disks *disks;
static struct error error;

static void stop(void)
{
    for (uint32_t i = 0; disks != NULL && i < disks->count; i++) {
        store_close(disks->disk[i].store);
    }
    free(disks);
    disks = NULL;
}

static enum status start(const char *dirs, uint32_t groups_per_dir)
{
    stop();
    return disks_open(&(struct disks_options){dirs, groups_per_dir, f.options, 0}, &disks, &error);
}

static void expect_start(const char *dirs, uint32_t count, uint64_t boot)
{
    assert_int_equal(start(dirs, 1), STATUS_OK);
    assert_int_equal(disks->count, count);
    for (uint32_t i = 0; i < count; i++) {
        struct store_info info;
        store_info(disks->disk[i].store, &info);
        assert_int_equal(info.boot_id, boot);
    }
}

static void shell(const char *command)
{
    stop();
    assert_int_equal(system(command), 0);
}

static int set_up(void **state)
{
    (void)state;
    fixture_init(&f);
    return chdir(f.dir);
}

static int tear_down(void **state)
{
    (void)state;
    stop();
    assert_int_equal(chdir("/"), 0);
    fixture_release(&f);
    return 0;
}

TEST_IN(set_up, tear_down, new_and_returning_disks_get_the_boot_id_of_the_process)
{
    expect_start("a", 1, 1);
    assert_int_not_equal(access("a/roster", F_OK), 0);
    expect_start("b/ , a", 2, 2);
    expect_start("a", 1, 3);
    expect_start("a,b", 2, 4);
    assert_int_equal(disks->disk[1].previous_boot, 2);
}

TEST_IN(set_up, tear_down, a_restored_disk_stays_out_until_it_is_emptied)
{
    expect_start("a,b", 2, 1);
    shell("cp -r a copy");
    expect_start("a,b", 2, 2);
    shell("rm -r a && mv copy a");
    expect_start("b", 1, 3);
    expect_start("a,b", 1, 4);
    expect_start("a,b", 1, 5);
    assert_string_equal(disks->disk[0].path, "b");
    assert_int_equal(disks->disk[1].error.status, STATUS_STALE);
    shell("rm -r a");
    expect_start("a,b", 2, 6);
}

TEST_IN(set_up, tear_down, a_rejection_by_the_controllers_outlasts_the_process)
{
    expect_start("a,b", 2, 1);
    disks_on_rejected(disks, "restored-2");
    expect_start("a,b", 1, 2);
    assert_int_equal(start("b", 1), STATUS_STALE);
}

TEST_IN(set_up, tear_down, a_damaged_disk_is_left_out_and_a_damaged_roster_is_ignored)
{
    expect_start("a,b", 2, 1);
    shell("echo x >a/identity && echo x >>b/roster");
    expect_start("a,b,unmounted/c", 1, 2);
    assert_int_equal(start("a", 1), STATUS_CORRUPT);
}

TEST_IN(set_up, tear_down, mistakes_in_the_configuration_stop_the_start)
{
    expect_start("a", 1, 1);
    assert_int_equal(start("a, a/", 1), STATUS_INVALID);
    assert_int_equal(start("a, ./a", 1), STATUS_INVALID);
    assert_int_equal(start("a, a/group-2", 1), STATUS_INVALID);
    assert_int_equal(start("a/shards, a/", 2), STATUS_INVALID);
    assert_int_equal(start("a, ab", 1), STATUS_OK);
    assert_int_equal(start("a,,b", 1), STATUS_INVALID);
    assert_int_equal(start("a,b", 33), STATUS_INVALID);
    f.options.broker = 2;
    assert_int_equal(start("b,a", 1), STATUS_INVALID);
}

TEST_IN(set_up, tear_down, existing_directories_open_whatever_their_name_and_groups)
{
    shell("mkdir a,b");
    assert_int_equal(start("a,b", 3), STATUS_OK);
    shell("rm -r a,b/group-2");
    expect_start("a,b", 2, 2);
    assert_string_equal(disks->disk[1].path, "a,b/group-3");
}

static int ten_mib_are_free(void *context, const char *path, struct disk_space *out)
{
    (void)context;
    (void)path;
    *out = (struct disk_space){.free_bytes = 10 << 20, .total_bytes = 100 << 20};
    return 0;
}

TEST_IN(set_up, tear_down, a_group_is_created_only_if_its_journal_leaves_the_reserve)
{
    static struct disk small;
    small = *disk_os();
    small.space = ten_mib_are_free;
    f.options.disk = &small;
    f.options.reserve_bytes = 7 << 20; /* and three journal files of 1 MiB */
    assert_int_equal(start("a", 2), STATUS_OK);
    f.options.reserve_bytes++;
    assert_int_equal(start("a", 3), STATUS_OK);
    assert_int_equal(disks->count, 2);
    assert_int_equal(disks->disk[2].error.status, STATUS_DISK_FULL);
    assert_int_not_equal(access("a/group-3", F_OK), 0);
}

TEST_IN(set_up, tear_down, a_broker_is_as_well_as_its_best_disk)
{
    static char ok[] = "ok", full[] = "full", out[] = "out";
    Weir__BrokerBeat group = WEIR__BROKER_BEAT__INIT, sum;
    expect_start("a,b", 2, 1);
    group.disk_state = full;
    group.disk_bytes = 100;
    group.replicas = group.unfit = 1;
    disks_note_beat(disks, 0, &group);
    disks_note_beat(disks, 1, &group);
    disks_fill_beat(disks, &sum);
    assert_string_equal(sum.disk_state, "full");
    assert_int_equal(sum.unfit, 1);
    assert_int_equal(sum.replicas, 2);
    assert_int_equal(sum.disk_bytes, 100); /* one filesystem */
    group.disk_state = ok;
    group.unfit = 0;
    disks_note_beat(disks, 1, &group);
    disks_fill_beat(disks, &sum);
    assert_string_equal(sum.disk_state, "ok");
    assert_int_equal(sum.unfit, 0);
    assert_true(sum.disks[0]->slow);
    group.disk_state = out;
    disks_note_beat(disks, 0, &group);
    group.disk_state = ok;
    group.unfit = 1;
    disks_note_beat(disks, 1, &group);
    disks_fill_beat(disks, &sum);
    assert_string_equal(sum.disk_state, "ok");
    assert_int_equal(sum.unfit, 1); /* so the slow disk takes the replicas of the failed one */
}

TEST_IN(set_up, tear_down, a_list_in_quotes_creates_no_directory)
{
    expect_start("a,b", 2, 1);
    assert_int_equal(start("\"a,b\"", 1), STATUS_INVALID);
    assert_int_equal(start("a, 'b'", 1), STATUS_INVALID);
    assert_int_not_equal(access("b\"", F_OK), 0);
}

/* ---- groups-per-dir = auto ---- */

#define GIB ((uint64_t)1 << 30)

TEST(groups_follow_the_loops_within_the_memory)
{
    enum { RING = 64 << 20 };
    assert_int_equal(disks_fit_to_machine(1, 64 * GIB, RING), 1);
    assert_int_equal(disks_fit_to_machine(8, 8 * GIB, RING), 8);
    assert_int_equal(disks_fit_to_machine(8, 2 * GIB, RING), 3);
    assert_int_equal(disks_fit_to_machine(8, 8 * GIB, GIB), 1);
    assert_int_equal(disks_fit_to_machine(2, GIB, RING), 1);       /* Compose */
    assert_int_equal(disks_fit_to_machine(1, 384 << 20, RING), 1); /* the chart */
    assert_int_equal(disks_fit_to_machine(64, 256 * GIB, RING), 16);
}

static struct {
    uint64_t journals; /* that 5 % of the free space hold */
    uint64_t sync_ms;
} device;

static int device_space(void *context, const char *path, struct disk_space *out)
{
    (void)context;
    (void)path;
    out->free_bytes =
        GIB + device.journals * 20 * f.options.journal_file_bytes * f.options.journal_files;
    out->total_bytes = out->free_bytes;
    return 0;
}

static int device_sync(void *context, int fd)
{
    (void)context;
    (void)fd;
    if (device.sync_ms > 0) {
        clock_sleep_ms(device.sync_ms);
    }
    return 0;
}

static uint32_t start_fitted(const char *dirs, uint32_t groups)
{
    static struct disk files;
    stop();
    files = *disk_os();
    files.space = device_space;
    files.sync = device_sync;
    struct disks_options options = {dirs, 1, f.options, groups};
    options.store.disk = &files;
    options.store.reserve_bytes = GIB;
    assert_int_equal(disks_open(&options, &disks, &error), STATUS_OK);
    assert_int_equal(disks->count, disks->total);
    return disks->count;
}

TEST_IN(set_up, tear_down, only_a_new_directory_is_fitted)
{
    device.journals = 100;
    device.sync_ms = 0;
    shell("mkdir -p mounted/lost+found");
    assert_int_equal(start_fitted("mounted", 3), 3);
    assert_int_not_equal(access("mounted/sync-test.tmp", F_OK), 0);
    assert_int_equal(start_fitted("mounted", 8), 3);
    assert_int_equal(start_fitted("mounted", 1), 3);
    expect_start("old", 1, 1);
    assert_int_equal(start_fitted("old", 8), 1);
}

TEST_IN(set_up, tear_down, new_directories_get_equally_many_groups)
{
    device.journals = 100;
    device.sync_ms = 0;
    assert_int_equal(start_fitted("a,b", 5), 4);
    assert_int_equal(start_fitted("c,a,b", 5), 6); /* an added disk */
    shell("rm -r a");
    assert_int_equal(start_fitted("c,a,b", 5), 6); /* a replaced disk */
    assert_int_equal(start_fitted("x,y,z", 2), 3);
}

TEST_IN(set_up, tear_down, a_small_or_slow_disk_gets_fewer_groups)
{
    device.journals = 2;
    device.sync_ms = 0;
    assert_int_equal(start_fitted("small", 8), 2);
    device.journals = 1;
    assert_int_equal(start_fitted("tiny", 8), 1);
    device.journals = 100;
    device.sync_ms = 1;
    assert_int_equal(start_fitted("slow", 8), 1);
}
