/* A log whose last batch cannot be read: when it was appended nobody knows, and yet an epoch has to
 * begin (docs/internals/damage.md). And one with damage in the middle: which retries it knows,
 * nobody can say before that is repaired. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/trace.h"
#include "broker/stream/shard/token_table.h"
#include "tests/support/test.h"
#include "tests/unit/broker/stream/shard/world.h"

/* In the payload of the first batch behind the first EPOCH_START. */
enum { DAMAGED_AT = BATCH_HEADER_BYTES + EPOCH_START_BYTES + BATCH_HEADER_BYTES + 4 };

/* Reads that meet damage wait, as they do for broker/cluster/repair/repair.h. */
static uint32_t met;
static void damaged(void *context, struct shard_log *log, uint64_t offset)
{
    (void)context;
    (void)log;
    (void)offset;
    met++;
}

/* Of broker 1, oldest first; beyond the last one it is the last one. */
static int open_segment(const struct world *w, size_t index)
{
    char pattern[160];
    (void)snprintf(pattern, sizeof(pattern), "%s/shards/*/*.log", w->broker[1].dir);
    glob_t found;
    assert_int_equal(glob(pattern, 0, NULL, &found), 0);
    int fd = open(found.gl_pathv[index < found.gl_pathc ? index : found.gl_pathc - 1], O_RDWR);
    assert_true(fd >= 0);
    globfree(&found);
    return fd;
}

static int open_newest_segment(const struct world *w)
{
    return open_segment(w, SIZE_MAX);
}

static void flip(int fd, off_t at)
{
    uint8_t byte;
    assert_int_equal(pread(fd, &byte, 1, at), 1);
    byte ^= 0x41;
    assert_int_equal(pwrite(fd, &byte, 1, at), 1);
    (void)close(fd);
}

/* The newest byte of broker 1's newest segment. */
static void flip_last_byte(const struct world *w)
{
    int fd = open_newest_segment(w);
    struct stat at;
    assert_int_equal(fstat(fd, &at), 0);
    uint8_t byte;
    off_t last = at.st_size;
    do { /* room that was allocated ahead */
        assert_int_equal(pread(fd, &byte, 1, --last), 1);
    } while (byte == 0);
    flip(fd, last);
}

/* Broker 1 has a batch at `*out_base` that nobody else has, and can read it no more; it has
 * promised epoch 2, and is granted it. */
static void granted_with_a_damaged_end(struct world *w, uint64_t *out_base)
{
    world_open(w);
    world_elect(w, 1, 1);
    struct world_put put;
    world_put(w, 1, world_batch(3, 5, 1, 0), &put);
    world_settle(w);
    assert_int_equal(put.done, 1);
    w->broker[2].cut = w->broker[3].cut = true;
    world_put(w, 1, world_batch(3, 5, 1, 3), &put);
    world_settle(w);
    assert_int_equal(put.done, 0);
    *out_base = world_shard(w, 1)->end - 3;
    met = 0;
    w->wall_ms -= 60000; /* the clock went back while we were away */
    world_restart(w, 1); /* what waits is answered */
    flip_last_byte(w);
    store_set_repairer(w->broker[1].store, &(struct store_repairer){.damaged = damaged});
    w->broker[2].cut = w->broker[3].cut = false;
    world_elect(w, 1, 2);
    assert_int_equal(met, 1);
    assert_int_equal(world_shard(w, 1)->role, REPLICA_FOLLOWING);
    struct shard *shard = world_shard(w, 1);
    shard_log_note_hole(shard->log, *out_base, shard->end);
    shard_damaged(shard);
    world_settle(w);
    assert_int_equal(shard->role, REPLICA_LEADING);
    assert_false(shard->open);
}

static void tick(struct world *w)
{
    w->now_ms += REPLICA_RESEND_MS;
    shards_tick(w->broker[1].shards);
    world_settle(w);
}

TEST(a_damaged_end_that_nobody_has_is_cut_and_the_epoch_begins)
{
    struct world w = {0};
    uint64_t base;
    granted_with_a_damaged_end(&w, &base);
    struct shard *shard = world_shard(&w, 1);
    for (uint32_t id = 2; id <= 3; id++) {
        shard_absent(shard, &(struct shard_absence){.from = {.broker = id, .disk_gen = 1},
                                                    .offset = base,
                                                    .promised = 2});
    }
    world_settle(&w);
    assert_int_equal(shard->end, base);
    assert_false(shard->open); /* it does not know yet when the batch before was appended */
    shard_log_repaired(shard->log, true);
    world_settle(&w);
    tick(&w);
    assert_true(shard->open);
    assert_true(shard->producers_built);
    struct world_put put;
    world_put(&w, 1, world_batch(3, 5, 1, 3), &put); /* once more, and no duplicate */
    world_settle(&w);
    assert_int_equal(put.done, 1);
    assert_int_equal(put.put.base_offset, base + 1);
    world_close(&w);
}

TEST(a_damaged_end_that_is_repaired_is_kept)
{
    struct world w = {0};
    uint64_t base;
    granted_with_a_damaged_end(&w, &base);
    struct shard *shard = world_shard(&w, 1);
    w.broker[2].cut = w.broker[3].cut = true;
    flip_last_byte(&w); /* back */
    shard_log_clear_hole(shard->log, base, shard->end);
    shard_damaged(shard);
    shard_log_repaired(shard->log, true);
    world_settle(&w);
    tick(&w);
    assert_int_equal(shard->end, base + 3 + 1);
    assert_int_equal(shard->last_ms, w.wall_ms + 60000); /* never back */
    world_close(&w);
}

/* Whoever reads there waits for its repair, and is told that there is none. */
static void nobody_gives_it(struct world *w)
{
    for (int i = 0; i < 4; i++) {
        world_settle(w);
        shard_log_repaired(world_shard(w, 1)->log, false);
    }
    world_settle(w);
}

/* Broker 1 leads again after a restart, and cannot read the first batch of producer 5. */
static void lead_with_damage_in_the_middle(struct world *w, uint64_t *out_base)
{
    world_open(w);
    world_elect(w, 1, 1);
    struct world_put put;
    world_put(w, 1, world_batch(3, 5, 1, 0), &put);
    world_settle(w);
    assert_int_equal(put.done, 1);
    *out_base = put.put.base_offset;
    world_put(w, 1, world_batch(3, 6, 1, 0), &put);
    world_settle(w);
    assert_int_equal(put.done, 1);
    world_restart(w, 1);
    flip(open_newest_segment(w), DAMAGED_AT);
    store_set_repairer(w->broker[1].store, &(struct store_repairer){.damaged = damaged});
    world_elect(w, 1, 2);
    nobody_gives_it(w);
    assert_true(world_shard(w, 1)->open);
}

TEST(a_retry_is_not_stored_while_its_original_cannot_be_read)
{
    struct world w = {0};
    uint64_t base;
    lead_with_damage_in_the_middle(&w, &base);
    struct world_put put;
    for (int i = 0; i < 2; i++) {
        world_put(&w, 1, world_batch(3, 5, 1, 0), &put);
        nobody_gives_it(&w);
        assert_int_equal(put.done, 0);
        assert_int_equal(put.refused, STATUS_BUSY);
    }
    world_put(&w, 1, world_batch(3, 0, 0, 0), &put); /* no retry of anything */
    world_settle(&w);
    assert_int_equal(put.done, 1);

    flip(open_newest_segment(&w), DAMAGED_AT); /* back */
    world_put(&w, 1, world_batch(3, 5, 1, 0), &put);
    world_settle(&w);
    world_put(&w, 1, world_batch(3, 5, 1, 0), &put);
    world_settle(&w);
    assert_int_equal(put.done, 1);
    assert_true(put.put.duplicate);
    assert_int_equal(put.put.base_offset, base);
    world_close(&w);
}

TEST(what_nobody_can_repair_is_given_up_when_no_retry_can_come)
{
    struct world w = {0};
    uint64_t base;
    lead_with_damage_in_the_middle(&w, &base);
    struct world_put put;
    world_put(&w, 1, world_batch(3, 5, 1, 3), &put);
    nobody_gives_it(&w);
    w.now_ms += TOKEN_EXPIRY_MS;
    world_put(&w, 1, world_batch(3, 5, 1, 3), &put);
    nobody_gives_it(&w);
    assert_int_equal(put.refused, STATUS_BUSY);
    world_put(&w, 1, world_batch(3, 5, 1, 3), &put);
    assert_int_equal(put.refused, STATUS_UNKNOWN_PRODUCER);
    world_put(&w, 1, world_batch(3, 5, 2, 0), &put); /* it begins anew */
    world_settle(&w);
    assert_int_equal(put.done, 1);
    world_close(&w);
}

/* A record without a producer that fills half of a segment. */
static void put_large(struct world *w)
{
    static struct batch_builder builder;
    static uint8_t data[130 * 1024];
    batch_builder_reset(&builder);
    const struct record record = {.key = bytes_of_string("key"),
                                  .data = bytes_of(data, sizeof(data))};
    assert_int_equal(batch_builder_add(&builder, &record), STATUS_OK);
    struct world_put put;
    world_put(w, 1, batch_builder_finish(&builder, 0, 0, 0), &put);
    world_settle(w);
    assert_int_equal(put.done, 1);
}

static void remove_tables(const struct world *w)
{
    char command[160];
    (void)snprintf(command, sizeof(command), "rm %s/shards/*/*.producers", w->broker[1].dir);
    assert_int_equal(system(command), 0);
}

/* Broker 1 reads its log from the beginning, and is not through when retention drops that. */
TEST(retention_takes_no_producer_that_wrote_later)
{
    struct world w = {0};
    struct world_put put;
    world_open(&w);
    world_elect(&w, 1, 1);
    world_put(&w, 1, world_batch(3, 5, 1, 0), &put);
    for (int i = 0; i < 3; i++) {
        put_large(&w);
    }
    world_put(&w, 1, world_batch(3, 6, 1, 0), &put);
    world_settle(&w);
    assert_int_equal(put.done, 1);
    uint64_t base = put.put.base_offset;
    world_restart(&w, 1);
    remove_tables(&w); /* a power cut may: they are not synced */
    struct log_segment segment;
    assert_true(shard_log_segment(world_shard(&w, 1)->log, 1, &segment));
    flip(open_segment(&w, 0), DAMAGED_AT);
    store_set_repairer(w.broker[1].store, &(struct store_repairer){.damaged = damaged});
    world_elect(&w, 1, 2);
    nobody_gives_it(&w);
    assert_int_equal(shard_retain(world_shard(&w, 1), segment.base), STATUS_OK);
    for (int i = 0; i < 2; i++) {
        world_put(&w, 1, world_batch(3, 6, 1, 0), &put);
        nobody_gives_it(&w);
    }
    assert_int_equal(put.done, 1);
    assert_true(put.put.duplicate);
    assert_int_equal(put.put.base_offset, base);
    world_close(&w);
}

static atomic_int descriptors; /* for segments */
static int open_while_some_are_left(void *context, const char *path, int flags)
{
    bool none = strstr(path, ".log") != NULL && atomic_fetch_sub(&descriptors, 1) <= 0;
    return none ? -EMFILE : disk_os()->open(context, path, flags);
}

/* When many clients come back at once there may be none left to read the log with. */
TEST(a_retry_is_not_stored_while_no_file_can_be_opened)
{
    struct disk disk = *disk_os();
    disk.open = open_while_some_are_left;
    atomic_store(&descriptors, INT_MAX);
    struct world w = {.disk = &disk};
    world_open(&w);
    world_elect(&w, 1, 1);
    struct world_put put;
    world_put(&w, 1, world_batch(3, 5, 1, 0), &put);
    world_settle(&w);
    assert_int_equal(put.done, 1);
    uint64_t base = put.put.base_offset;
    world_restart(&w, 1);
    struct rlimit usual; /* Near its limit, a process keeps no segment open after a read. */
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &usual), 0);
    int next = dup(STDERR_FILENO);
    assert_int_equal(close(next), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){4 * (rlim_t)next, usual.rlim_max}),
                     0);
    atomic_store(&descriptors, 1); /* for its last batch */
    world_elect(&w, 1, 2);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &usual), 0);
    assert_true(world_shard(&w, 1)->open);
    world_put(&w, 1, world_batch(3, 5, 1, 0), &put);
    world_settle(&w);
    assert_int_equal(put.done, 0);
    assert_int_equal(put.refused, STATUS_BUSY);
    atomic_store(&descriptors, INT_MAX);
    world_put(&w, 1, world_batch(3, 5, 1, 0), &put);
    world_settle(&w);
    world_put(&w, 1, world_batch(3, 5, 1, 0), &put);
    world_settle(&w);
    assert_int_equal(put.done, 1);
    assert_true(put.put.duplicate);
    assert_int_equal(put.put.base_offset, base);
    world_close(&w);
}

TEST(times_do_not_go_back_because_no_file_can_be_opened)
{
    struct disk disk = *disk_os();
    disk.open = open_while_some_are_left;
    atomic_store(&descriptors, INT_MAX);
    struct world w = {.disk = &disk};
    world_open(&w);
    world_elect(&w, 1, 1);
    struct world_put put;
    world_put(&w, 1, world_batch(3, 5, 1, 0), &put);
    world_settle(&w);
    assert_int_equal(put.done, 1);
    uint64_t last_ms = world_shard(&w, 1)->last_ms;
    w.wall_ms -= 60000; /* the clock went back while we were away */
    world_restart(&w, 1);
    atomic_store(&descriptors, 0);
    world_elect(&w, 1, 2);
    assert_int_equal(world_shard(&w, 1)->role, REPLICA_FOLLOWING); /* no batch is stamped yet */
    atomic_store(&descriptors, INT_MAX);
    world_elect(&w, 1, 2); /* the controllers grant again */
    assert_true(world_shard(&w, 1)->open);
    assert_int_equal(world_shard(&w, 1)->last_ms, last_ms);
    world_close(&w);
}

static atomic_int refused_tables, oldest_read;
static int open_but_for_a_table(void *context, const char *path, int flags)
{
    if (strstr(path, ".producers") != NULL && atomic_fetch_sub(&refused_tables, 1) > 0) {
        return -EMFILE;
    }
    if (strstr(path, "/00000000000000000000.log") != NULL) {
        atomic_fetch_add(&oldest_read, 1);
    }
    return disk_os()->open(context, path, flags);
}

/* Days of records are read in hours, and as long no producer is answered. */
TEST(a_log_is_not_read_from_its_beginning_for_want_of_a_descriptor)
{
    struct disk disk = *disk_os();
    disk.open = open_but_for_a_table;
    atomic_store(&refused_tables, 0);
    struct world w = {.disk = &disk};
    struct world_put put;
    world_open(&w);
    world_elect(&w, 1, 1);
    for (int i = 0; i < 3; i++) {
        put_large(&w);
    }
    world_put(&w, 1, world_batch(3, 6, 1, 0), &put);
    world_settle(&w);
    assert_int_equal(put.done, 1);
    world_restart(&w, 1);
    atomic_store(&refused_tables, 1);
    atomic_store(&oldest_read, 0);
    world_elect(&w, 1, 2);
    for (int i = 0; i < 2; i++) {
        world_put(&w, 1, world_batch(3, 6, 1, 0), &put);
        world_settle(&w);
    }
    assert_int_equal(put.done, 1);
    assert_true(put.put.duplicate);
    assert_true(atomic_load(&refused_tables) <= 0);
    assert_int_equal(atomic_load(&oldest_read), 0);
    world_close(&w);
}

/* Broker 2 was to lead, and had not yet read when its last batch was appended; meanwhile another
 * one leads, and has dropped what would have to follow. */
TEST(a_copy_takes_the_place_of_a_log_whose_grant_waits)
{
    struct world w = {0};
    struct store_info info;
    world_open(&w);
    world_elect(&w, 1, 1);
    world_restart(&w, 2);
    struct shard *shard = world_shard(&w, 2);
    store_info(w.broker[2].store, &info);
    const struct shard_grant grant = {.epoch = 2,
                                      .replica = {.broker = 2, .disk_gen = 1},
                                      .boot = info.boot_id,
                                      .config = w.config};
    assert_int_equal(shard_fence(shard, 2, &w.config), STATUS_OK);
    assert_int_equal(shard_grant(shard, &grant), STATUS_OK);
    assert_int_equal(shard->role, REPLICA_FOLLOWING);
    store_info(w.broker[1].store, &info);
    const struct replica_append head = {.epoch = 3,
                                        .leader = {.broker = 1, .disk_gen = 1},
                                        .leader_boot = info.boot_id,
                                        .prev = {.end = 100, .epoch = 3, .crc = 7},
                                        .commit = 100,
                                        .log_start = 100,
                                        .leader_end = 100,
                                        .install = true};
    assert_int_equal(shard_receive(shard, &head, bytes_of(NULL, 0)), STATUS_OK);
    assert_int_equal(shard->commit, 100);
    world_turn(&w, 2);
    assert_int_equal(shard->role, REPLICA_FOLLOWING);
    assert_int_equal(shard->epoch, 3);
    world_close(&w);
}

BEFORE_TESTS
{
    trace_set_sink(NULL);
}
