#include "broker/cluster/repair/retention.h"
#include "broker/stream/shard/archive.h"
#include "tests/support/test.h"
#include "tests/unit/broker/stream/shard/world.h"

static const uint64_t HOUR_MS = UINT64_C(3600) * 1000;
static const uint64_t MINUTE_MS = UINT64_C(60) * 1000;

/* Instead of the links: what the other brokers' clocks say. */
static uint64_t others_ms[WORLD_BROKERS + 1];

bool peers_wall_ms(const struct peers *peers, uint32_t broker, uint64_t *out_ms)
{
    (void)peers;
    *out_ms = others_ms[broker];
    return others_ms[broker] != 0;
}

struct bench {
    struct world world;
    struct route *route;
    uint64_t now_ms;
    uint32_t mib;
    uint64_t trim_before_ms; /* not 0: all offsets are trimmed */
};

static void set_retention(struct bench *b, uint32_t hours)
{
    static char name[] = "s";
    Weir__StreamInfo stream = WEIR__STREAM_INFO__INIT, *streams = &stream;
    stream.id = (uint32_t)(SHARD_ID >> 32);
    stream.name = name;
    stream.retention_hours = b->world.retention_hours = hours;
    Weir__StreamAttributes attributes = WEIR__STREAM_ATTRIBUTES__INIT;
    attributes.archive_local_s = b->world.local_s;
    attributes.archive_since_ms = b->world.since_ms;
    attributes.retention_mib = b->mib;
    uint64_t offsets[(uint32_t)SHARD_ID + 1] = {[(uint32_t)SHARD_ID] = UINT32_MAX};
    attributes.trim_offsets = offsets;
    attributes.n_trim_offsets = b->trim_before_ms != 0 ? (uint32_t)SHARD_ID + 1 : 0;
    attributes.trim_before_ms = b->trim_before_ms;
    stream.attributes = &attributes;
    Weir__MetadataUpdate update = WEIR__METADATA_UPDATE__INIT;
    update.full = true;
    update.version = 1;
    update.n_streams = 1;
    update.streams = &streams;
    assert_int_equal(route_apply(b->route, &update, NULL), STATUS_OK);
}

/* So many records of 100 KiB, `apart_ms` from one another: two fill a segment. */
static void bench_open_with(struct bench *b, int records, uint64_t apart_ms)
{
    static const uint8_t cluster[CLUSTER_ID_BYTES];
    static uint8_t data[100 * 1024];
    *b = (struct bench){.now_ms = 1000000};
    world_open(&b->world);
    b->route = route_new(cluster);
    set_retention(b, 24);
    world_elect(&b->world, 1, 1);
    struct batch_builder builder = {0};
    const struct record record = {.key = bytes_of_string("k"),
                                  .data = bytes_of(data, sizeof(data))};
    for (int i = 0; i < records; i++) {
        b->world.wall_ms += apart_ms;
        batch_builder_reset(&builder);
        assert_int_equal(batch_builder_add(&builder, &record), STATUS_OK);
        struct world_put put;
        world_put(&b->world, 1, batch_builder_finish(&builder, 0, 0, 0), &put);
        world_settle(&b->world);
        assert_int_equal(put.done, 1);
    }
    batch_builder_release(&builder);
}

/* About ten segments of 256 KiB, all of one hour. */
static void bench_open(struct bench *b)
{
    bench_open_with(b, 25, 2 * MINUTE_MS);
}

static void bench_close(struct bench *b)
{
    world_close(&b->world);
    route_free(b->route);
}

/* Runs retention at the leader; how many segments' worth of offsets went. */
static uint64_t run(struct bench *b, uint64_t wall_ms, uint64_t second, uint64_t third)
{
    others_ms[2] = second;
    others_ms[3] = third;
    uint64_t before = world_shard(&b->world, 1)->log_start;
    (void)retention_run(b->world.broker[1].shards, b->route, NULL, b->now_ms, wall_ms);
    world_settle(&b->world);
    return world_shard(&b->world, 1)->log_start - before;
}

TEST(one_clock_deletes_nothing)
{
    struct bench b;
    bench_open(&b);
    uint64_t year_2099 = UINT64_C(4070908800000), real = b.world.wall_ms;
    assert_int_equal(run(&b, year_2099, real, real), 0);
    assert_int_equal(run(&b, year_2099, 0, 0), 0); /* nobody answers */
    assert_int_equal(run(&b, year_2099, real, year_2099 - 3000), 0);
    assert_true(run(&b, year_2099, real, year_2099 - 1000) > 0); /* two agree */
    bench_close(&b);
}

TEST(what_is_young_stays_and_old_segments_go_two_a_minute)
{
    struct bench b;
    bench_open(&b);
    uint64_t wall = b.world.wall_ms + 23 * HOUR_MS;
    assert_int_equal(run(&b, wall, wall, wall), 0);
    wall += 2 * HOUR_MS;
    uint64_t first = run(&b, wall, wall, wall);
    assert_in_range(first, 2, 6); /* two segments of two or three batches */
    assert_int_equal(run(&b, wall, wall, wall), 0);
    b.now_ms += 60000;
    assert_in_range(run(&b, wall, wall, wall), 2, 6);
    for (int i = 0; i < 20; i++) {
        b.now_ms += 60000;
        (void)run(&b, wall, wall, wall);
    }
    struct shard *shard = world_shard(&b.world, 1);
    assert_true(shard->log_start > 15);
    assert_true(shard->log_start < shard->commit); /* a log is never empty */
    assert_int_equal(world_shard(&b.world, 3)->log_start, shard->log_start);
    bench_close(&b);
}

TEST(segments_go_four_times_as_fast_as_they_came)
{
    struct bench b;
    bench_open_with(&b, 25, 40000); /* 10 s of the pace for each segment */
    uint64_t wall = b.world.wall_ms + 25 * HOUR_MS;
    assert_int_equal(run(&b, wall, wall, wall), 1 + 2 * 5); /* the first has the EPOCH_START, too */
    b.now_ms += 30000;
    assert_int_equal(run(&b, wall, wall, wall), 2 * 3);
    bench_close(&b);
}

TEST(what_came_at_once_goes_at_once)
{
    struct bench b;
    bench_open_with(&b, 25, 10);
    uint64_t wall = b.world.wall_ms + 25 * HOUR_MS;
    assert_int_equal(run(&b, wall, wall, wall), 25);
    bench_close(&b);
}

/* The clocks move on, and retention runs for as long as it wants to. */
static void pass_hours(struct bench *b, uint64_t hours)
{
    others_ms[2] = others_ms[3] = b->world.wall_ms += hours * HOUR_MS;
    for (int runs = 0; retention_run(b->world.broker[1].shards, b->route, NULL, b->now_ms += 1000,
                                     b->world.wall_ms);
         runs++) {
        assert_true(runs < 1000);
        world_settle(&b->world);
    }
    world_settle(&b->world);
}

static void put_as_producer(struct bench *b, uint32_t sequence, bool duplicate)
{
    struct world_put put = {.refused = STATUS_BUSY};
    for (int i = 0; i < 1000 && put.refused == STATUS_BUSY; i++) { /* its table is being read */
        world_put(&b->world, 1, world_batch(1, 77, 1, sequence), &put);
        world_settle(&b->world);
    }
    assert_int_equal(put.refused, STATUS_OK);
    assert_int_equal(put.put.duplicate, duplicate);
}

static void restart_all(struct bench *b, uint32_t epoch)
{
    for (uint32_t id = 1; id <= WORLD_BROKERS; id++) {
        world_restart(&b->world, id);
    }
    world_elect(&b->world, 1, epoch);
    for (int i = 0; i < 1000 && !world_shard(&b->world, 1)->open; i++) {
        world_settle(&b->world);
    }
}

static void expect_no_records(struct bench *b, uint64_t end)
{
    for (uint32_t id = 1; id <= WORLD_BROKERS; id++) {
        const struct shard *shard = world_shard(&b->world, id);
        assert_int_equal(shard->end, end);
        assert_int_equal(shard_log_records(shard->log, end, 0).count, 0);
        assert_int_equal(shard_count_records(shard, shard->log_start, end), 0);
        assert_in_range(shard_log_segment_bytes(shard->log), 1, 1000);
    }
}

TEST(a_quiet_shard_loses_its_last_records_and_keeps_its_producers)
{
    struct bench b;
    bench_open_with(&b, 1, 0);
    put_as_producer(&b, 0, false);
    pass_hours(&b, 23);
    assert_int_equal(world_shard(&b.world, 1)->end, 3);
    assert_int_equal(world_shard(&b.world, 1)->log_start, 0);
    pass_hours(&b, 2);
    expect_no_records(&b, 4);
    pass_hours(&b, 100);
    expect_no_records(&b, 4); /* one roll batch is enough */
    restart_all(&b, 2);
    expect_no_records(&b, 5);
    put_as_producer(&b, 0, true);
    pass_hours(&b, 1); /* the segment that is left began before the table was read */
    assert_int_equal(world_shard(&b.world, 1)->log_start, 4);
    restart_all(&b, 3);
    put_as_producer(&b, 0, true);
    put_as_producer(&b, 1, false);
    bench_close(&b);
}

TEST(a_quiet_shard_expires_after_a_restart)
{
    struct bench b;
    bench_open_with(&b, 1, 0);
    b.world.wall_ms += 20 * HOUR_MS;
    restart_all(&b, 2); /* its EPOCH_START begins a segment */
    restart_all(&b, 3);
    pass_hours(&b, 3);
    assert_int_equal(world_shard(&b.world, 1)->log_start, 0);
    pass_hours(&b, 2);
    expect_no_records(&b, 4);
    bench_close(&b);
}

TEST(the_epochs_of_an_idle_shard_expire)
{
    struct bench b;
    bench_open_with(&b, 0, 0);
    for (uint32_t epoch = 2; epoch <= 12; epoch++) {
        pass_hours(&b, 10);
        world_elect(&b.world, 1, epoch);
    }
    pass_hours(&b, 0);
    for (uint32_t id = 1; id <= WORLD_BROKERS; id++) {
        struct replica_recovered kept;
        shard_log_recovered(world_shard(&b.world, id)->log, &kept);
        assert_int_equal(kept.history_count, 4); /* three within 24 hours, and the one before */
        assert_int_equal(shard_log_dropped_end(world_shard(&b.world, id)->log), 0);
    }
    bench_close(&b);
}

TEST(lowered_retention_takes_effect_at_once)
{
    struct bench b;
    bench_open(&b);
    uint64_t wall = b.world.wall_ms + 2 * HOUR_MS;
    assert_int_equal(run(&b, wall, wall, wall), 0);
    set_retention(&b, 1);
    assert_true(run(&b, wall, wall, wall) > 15);
    bench_close(&b);
}

TEST(a_size_drops_young_records_without_any_clock)
{
    struct bench b;
    bench_open(&b);
    b.mib = 3;
    set_retention(&b, 24);
    assert_int_equal(run(&b, b.world.wall_ms, 0, 0), 0);
    b.mib = 1;
    set_retention(&b, 24);
    assert_true(run(&b, b.world.wall_ms, 0, 0) > 0);
    for (uint32_t id = 1; id <= WORLD_BROKERS; id++) {
        assert_in_range(shard_log_segment_bytes(world_shard(&b.world, id)->log), 1 << 20,
                        (1 << 20) + (256 << 10));
    }
    bench_close(&b);
}

TEST(without_metadata_nothing_is_deleted)
{
    struct bench b;
    bench_open(&b);
    Weir__MetadataUpdate nothing = WEIR__METADATA_UPDATE__INIT;
    nothing.full = true;
    nothing.version = 2;
    assert_int_equal(route_apply(b.route, &nothing, NULL), STATUS_OK);
    uint64_t wall = b.world.wall_ms + 1000 * HOUR_MS;
    assert_int_equal(run(&b, wall, wall, wall), 0);
    bench_close(&b);
}

/* ---- archived streams ---- */

/* Brokers keep 8 s. Offsets 1 to 6 are records, each in a segment of its own. */
static void bench_open_archived(struct bench *b, uint32_t hours)
{
    bench_open_with(b, 0, 0);
    b->world.local_s = 8;
    b->world.since_ms = 77;
    set_retention(b, hours);
    for (uint32_t i = 0; i < 6; i++) {
        struct world_put put;
        b->world.wall_ms += 3000;
        world_put(&b->world, 1, world_batch(1, 0, 0, i), &put);
        world_settle(&b->world);
    }
}

static void tell_archived(struct bench *b, uint64_t end)
{
    struct shard *shard = world_shard(&b->world, 1);
    struct shard_tell tell = {.since_ms = b->world.since_ms};
    struct shard_tell_result result;
    assert_int_equal(shard_log_point_at(shard->log, end, &tell.tip), STATUS_OK);
    assert_int_equal(shard_archive_tell(shard, &tell, &result), STATUS_OK);
}

/* The log start after so much time, and enough runs for a roll batch to take effect. */
static uint64_t start_after(struct bench *b, uint64_t ms)
{
    uint64_t wall = b->world.wall_ms += ms;
    for (int i = 0; i < 3; i++) {
        (void)run(b, wall, wall, wall);
    }
    return world_shard(&b->world, 1)->log_start;
}

TEST(records_within_their_retention_go_only_when_archived_and_old_enough)
{
    struct bench b;
    bench_open_archived(&b, 876000);
    assert_int_equal(start_after(&b, 0), 0);
    tell_archived(&b, 2);
    assert_int_equal(start_after(&b, 0), 2);
    tell_archived(&b, 6);
    assert_int_equal(start_after(&b, 0), 4);
    assert_int_equal(start_after(&b, HOUR_MS), 6);
    assert_int_equal(world_shard(&b.world, 1)->end, 7); /* no roll batch while the store is away */
    tell_archived(&b, 7);
    assert_int_equal(start_after(&b, 0), 7);
    tell_archived(&b, 8);
    assert_int_equal(start_after(&b, HOUR_MS), 7);
    assert_int_equal(world_shard(&b.world, 1)->end, 8);
    bench_close(&b);
}

static uint64_t floor_after_trim(struct bench *b, uint64_t before_ms)
{
    struct shard_tell_result result;
    b->trim_before_ms = before_ms;
    set_retention(b, 24);
    (void)start_after(b, 0);
    const struct shard_tell tell = {.since_ms = b->world.since_ms};
    assert_int_equal(shard_archive_tell(world_shard(&b->world, 1), &tell, &result), STATUS_OK);
    return result.floor;
}

TEST(the_archive_keeps_the_young_records_of_a_trimmed_stream)
{
    struct bench b;
    bench_open_archived(&b, 24);
    assert_int_equal(floor_after_trim(&b, 0), 0);
    assert_int_equal(floor_after_trim(&b, b.world.wall_ms - 7000), 4);
    assert_int_equal(floor_after_trim(&b, b.world.wall_ms + 1), 7);
    bench_close(&b);
}

TEST(records_beyond_their_retention_go_unarchived)
{
    struct bench b;
    bench_open_archived(&b, 24);
    assert_int_equal(start_after(&b, 23 * HOUR_MS), 0);
    assert_int_equal(start_after(&b, 2 * HOUR_MS), 7);
    bench_close(&b);
}

TEST(a_closed_shard_shrinks_to_its_seal)
{
    struct bench b;
    bench_open_archived(&b, 24);
    assert_int_equal(shard_seal(world_shard(&b.world, 1)), STATUS_OK);
    world_settle(&b.world);
    b.world.wall_ms += 3000;
    world_elect(&b.world, 1, 2);
    tell_archived(&b, 9);
    assert_int_equal(start_after(&b, HOUR_MS), 7);
    assert_true(world_shard(&b.world, 3)->sealed);
    bench_close(&b);
}
