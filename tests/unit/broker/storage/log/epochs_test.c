/* Logs that have had many leaders: the journal's state stays small, and no epoch is forgotten. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/storage/log/identity.h"
#include "tests/support/test.h"
#include "tests/unit/broker/storage/log/world.h"

enum { EPOCHS = 1500, PAYLOAD = 400 }; /* more than a STATE record holds, in several segments */

static uint64_t state_bytes(const struct world *w)
{
    struct store_status status;
    store_status(w->f.store, &status);
    return status.journal.state_bytes;
}

static void look_until_state_is_below(struct world *w, uint64_t bytes)
{
    store_check_space(w->f.store);
    for (int i = 0; state_bytes(w) >= bytes; i++) {
        assert_true(i < 60000);
        world_poll(w, 1);
        store_check_space(w->f.store);
    }
}

/* Epochs from `first` to `last`, of two offsets each. */
static void lead(struct world *w, uint32_t first, uint32_t last)
{
    uint64_t lsn = 0;
    for (uint32_t epoch = first; epoch <= last; epoch++) {
        lsn = fixture_append(&w->f, w->log, epoch, 2, PAYLOAD);
    }
    fixture_wait(&w->f, lsn);
}

static void expect_epochs(const struct shard_log *log, uint32_t first, uint32_t last)
{
    struct replica_recovered state;
    shard_log_recovered(log, &state);
    assert_false(state.uncertain);
    assert_int_equal(state.last.epoch, last);
    assert_int_equal(state.history_count, last - first + 1);
    for (uint32_t i = 0; i < state.history_count; i++) {
        assert_int_equal(state.history[i].epoch, first + i);
        if (i == 0 && state.log_start > 0) {
            assert_true(state.history[i].start < state.log_start);
        } else {
            assert_int_equal(state.history[i].start, 2 * (first + i - 1));
        }
    }
}

static uint32_t directory_format(const struct world *w)
{
    struct identity identity;
    assert_int_equal(disk_identity_read(disk_os(), w->f.dir, &identity), STATUS_OK);
    return identity.format;
}

static void in_directory(const struct world *w, const char *command)
{
    char line[512];
    (void)snprintf(line, sizeof(line), "cd '%s' && %s", w->f.dir, command);
    assert_int_equal(system(line), 0);
}

TEST(a_directory_of_the_first_format_keeps_its_epochs_and_is_raised_when_it_is_opened)
{
    struct world w;
    struct identity identity;
    world_open(&w);
    lead(&w, 1, 100);
    assert_int_equal(disk_identity_read(disk_os(), w.f.dir, &identity), STATUS_OK);
    identity.format = DIRECTORY_OLDEST;
    assert_int_equal(disk_identity_write(disk_os(), w.f.dir, &identity), STATUS_OK);
    world_reopen(&w);
    world_reopen(&w);
    expect_epochs(w.log, 1, 100);
    assert_int_equal(directory_format(&w), DIRECTORY_PLAIN);
    world_close(&w);
}

TEST(many_epochs_leave_the_journal_and_are_not_forgotten)
{
    struct world w;
    world_open(&w);
    lead(&w, 1, EPOCHS);
    look_until_state_is_below(&w, 200);
    for (uint32_t start = 1; start <= 3; start++) {
        lead(&w, EPOCHS + start, EPOCHS + start);
        world_reopen(&w);
        expect_epochs(w.log, 1, EPOCHS + start);
        assert_true(state_bytes(&w) < 300);
    }
    world_close(&w);
}

TEST(all_shards_take_records_however_often_they_were_led)
{
    enum { SHARDS = 400, ROUNDS = 60 }; /* their epochs alone are more than a third of the ring */
    struct world w;
    world_open(&w);
    uint64_t lsn = 0;
    for (uint64_t id = 2; id <= SHARDS; id++) {
        struct shard_log *log;
        assert_int_equal(store_create_shard(w.f.store, id, 1, 0, &log, &lsn), STATUS_OK);
    }
    for (uint32_t epoch = 1; epoch <= ROUNDS; epoch++) {
        for (uint64_t id = 1; id <= SHARDS; id++) {
            lsn = fixture_append(&w.f, store_find_shard(w.f.store, id), epoch, 2, 8);
        }
        fixture_wait(&w.f, lsn);
        look_until_state_is_below(&w, 80 * 1024);
    }
    world_reopen(&w);
    for (uint64_t id = 1; id <= SHARDS; id++) {
        expect_epochs(store_find_shard(w.f.store, id), 1, ROUNDS);
    }
    world_close(&w);
}

TEST(epochs_that_were_cut_do_not_come_back_from_the_file)
{
    struct world w;
    world_open(&w);
    lead(&w, 1, 600);
    for (uint32_t epoch = 2001; epoch <= 2010; epoch++) {
        (void)fixture_append(&w.f, w.log, epoch, 2, PAYLOAD);
    }
    look_until_state_is_below(&w, 200);
    world_reopen(&w);
    uint64_t lsn;
    assert_int_equal(shard_log_truncate(w.log, 2 * 590, 2011, &lsn), STATUS_OK);
    lead(&w, 591, 605);
    for (int start = 0; start < 2; start++) {
        world_reopen(&w);
        expect_epochs(w.log, 1, 605);
    }
    world_close(&w);
}

static void lose_the_file(const char *command, bool trimmed)
{
    struct world w;
    world_open(&w);
    lead(&w, 1, 600);
    look_until_state_is_below(&w, 200);
    in_directory(&w, "cp epochs older");
    lead(&w, 601, EPOCHS);
    look_until_state_is_below(&w, 200);
    world_reopen(&w);
    struct log_segment second = {0};
    if (trimmed) {
        uint64_t lsn;
        assert_true(shard_log_segment(w.log, 1, &second));
        assert_int_equal(shard_log_trim(w.log, second.base, &lsn), STATUS_OK);
    }
    fixture_close(&w.f);
    in_directory(&w, command);
    for (int start = 0; start < 2; start++) {
        world_reopen(&w);
        expect_epochs(w.log, trimmed ? (uint32_t)second.base / 2 : 1, EPOCHS);
        assert_true(state_bytes(&w) < 200); /* the start has written it again */
    }
    world_close(&w);
}

TEST(without_the_file_the_segments_have_the_epochs)
{
    lose_the_file("rm epochs", false);
    lose_the_file("rm epochs", true);
    lose_the_file("mv older epochs", true);
    lose_the_file("printf xx | dd of=epochs bs=1 seek=100 conv=notrunc status=none", false);
}

/* The real disk, but files whose path contains `name` cannot be opened, or cannot be read. */
static struct {
    char name[32];
    bool opens;
} unreadable;

static int open_unreadable(void *context, const char *path, int flags)
{
    if (strstr(path, unreadable.name) == NULL) {
        return disk_os()->open(context, path, flags);
    }
    return unreadable.opens ? disk_os()->open(context, path, O_WRONLY) : -EIO;
}

TEST(a_read_error_leaves_no_gap_in_the_history)
{
    struct disk disk = *disk_os();
    disk.open = open_unreadable;
    for (int opens = 0; opens < 2; opens++) {
        struct world w;
        struct log_segment second;
        struct error error;
        world_open(&w);
        lead(&w, 1, EPOCHS);
        look_until_state_is_below(&w, 200);
        world_reopen(&w);
        assert_true(shard_log_segment(w.log, 1, &second));
        fixture_close(&w.f);
        in_directory(&w, "rm epochs");
        (void)snprintf(unreadable.name, sizeof(unreadable.name), "0%llu.log",
                       (unsigned long long)second.base);
        unreadable.opens = opens;
        struct store_options options = w.f.options;
        options.disk = &disk;
        assert_int_equal(store_open(&options, &w.f.store, &error), STATUS_IO);
        world_reopen(&w);
        expect_epochs(w.log, 1, EPOCHS);
        world_close(&w);
    }
}
