#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include <sys/stat.h>
#include <uv.h>

#include "broker/cluster/repair/scrub.h"
#include "tests/support/test.h"
#include "tests/unit/broker/stream/shard/world.h"

/* Instead of the repairs and the links: nothing is damaged here, and nobody else is there. */
static uint32_t damaged;

void repairs_damaged(struct repairs *set, struct shard_log *log, uint64_t offset)
{
    (void)set;
    (void)log;
    (void)offset;
    damaged++;
}

bool repairs_hole(const struct repairs *set, uint64_t shard, uint64_t offset)
{
    (void)set;
    (void)shard;
    (void)offset;
    return false;
}

struct session *peers_link(struct peers *peers, struct replica_id to)
{
    (void)peers;
    (void)to;
    return NULL;
}

static atomic_bool no_descriptors; /* for segments */
static atomic_uint failed_opens;
static int open_unless_none_is_left(void *context, const char *path, int flags)
{
    bool none = strstr(path, ".log") != NULL && atomic_load(&no_descriptors);
    failed_opens += none;
    return none ? -EMFILE : disk_os()->open(context, path, flags);
}

struct bench {
    struct world world;
    struct disk disk;
    struct net_loop *loop;
    struct scrub *scrub;
};

static void bench_open(struct bench *b)
{
    *b = (struct bench){.disk = *disk_os()};
    b->disk.open = open_unless_none_is_left;
    b->world.disk = &b->disk;
    world_open(&b->world);
    world_elect(&b->world, 1, 1);
    assert_int_equal(store_sync(b->world.broker[1].store, true), STATUS_OK);
    b->loop = net_loop_new(NULL);
    assert_non_null(b->loop);
    b->scrub = scrub_new(&(struct scrub_options){.loop = b->loop,
                                                 .shards = b->world.broker[1].shards,
                                                 .broker = 1,
                                                 .data_dir = b->world.broker[1].dir,
                                                 .period_ms = 1000});
    assert_non_null(b->scrub);
}

static void bench_close(struct bench *b)
{
    scrub_close(b->scrub);
    world_close(&b->world);
    scrub_free(b->scrub);
    net_loop_free(b->loop);
}

/* Until so many passes are done, or the time is over. */
static struct scrub_status run(struct bench *b, uint64_t passes, int ms)
{
    struct scrub_status status;
    do {
        (void)uv_run(net_loop_uv(b->loop), UV_RUN_NOWAIT);
        shards_poll(b->world.broker[1].shards);
        scrub_status(b->scrub, &status);
        (void)usleep(1000);
    } while (status.passes < passes && ms-- > 0);
    return status;
}

TEST(what_cannot_be_opened_now_is_checked_later)
{
    struct bench b;
    bench_open(&b);
    atomic_store(&no_descriptors, true);
    for (int i = 0; failed_opens == 0; i++) {
        assert_true(i < 60000);
        (void)run(&b, 1, 0);
    }
    struct scrub_status status = run(&b, 1, 500);
    assert_int_equal(status.passes, 0);
    assert_int_equal(status.bytes, 0);
    atomic_store(&no_descriptors, false);
    status = run(&b, 1, 20000);
    assert_int_equal(status.passes, 1);
    assert_int_equal(status.bytes, shard_log_segment_bytes(world_shard(&b.world, 1)->log));
    assert_int_equal(damaged, 0);
    bench_close(&b);
}

/* Where the scrubber is, it writes down on another thread: here the file's opening waits for a
 * reader. */
TEST(a_disk_that_hangs_does_not_hold_the_loop_up)
{
    struct bench b;
    char path[600];
    bench_open(&b);
    (void)snprintf(path, sizeof(path), "%s/scrub.new", b.world.broker[1].dir);
    assert_int_equal(mkfifo(path, 0600), 0);
    (void)alarm(60); /* it would wait for ever */
    assert_int_equal(run(&b, 1, 20000).passes, 1);
    (void)run(&b, 2, 20);
    int fd = open(path, O_RDONLY | O_NONBLOCK);
    assert_true(fd >= 0);
    bench_close(&b);
    (void)alarm(0);
    (void)close(fd);
}
