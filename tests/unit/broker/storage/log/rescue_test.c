/* A log whose last batch is damaged loses its end, and no more. */
#include <stdio.h>
#include <unistd.h>

#include "tests/support/test.h"
#include "tests/unit/broker/storage/log/world.h"

enum { BATCHES = 1000, BATCH_BYTES = BATCH_HEADER_BYTES + 1000, END = 2 * BATCHES };

struct scene {
    struct world w;
    struct log_segment first, last;
};

/* Five segments, of which the journal has forgotten everything. The store is closed. */
static void scene_open(struct scene *s)
{
    world_open(&s->w);
    world_fill(&s->w, BATCHES);
    world_reopen(&s->w);
    assert_true(shard_log_segment_near(s->w.log, 0, &s->first));
    assert_true(shard_log_segment_near(s->w.log, END, &s->last));
    assert_true(s->last.base > s->first.end);
    fixture_close(&s->w.f);
}

static void spoil(const struct scene *s, const struct log_segment *segment, uint64_t at)
{
    char name[64];
    (void)snprintf(name, sizeof(name), "shards/0-1/%020llu.log", (unsigned long long)segment->base);
    world_spoil(&s->w, name, at);
}

static struct replica_recovered expect_end(struct scene *s, uint64_t end)
{
    world_reopen(&s->w);
    struct replica_recovered state;
    shard_log_recovered(s->w.log, &state);
    assert_int_equal(state.last.end, end);
    assert_true(state.uncertain);
    assert_int_equal(fixture_files_in(&s->w.f, "quarantine"), 0);
    return state;
}

TEST(older_damage_is_left_to_repairs)
{
    struct scene s;
    scene_open(&s);
    spoil(&s, &s.first, BATCH_HEADER_BYTES + 2);
    spoil(&s, &s.last, s.last.bytes - 1);
    (void)expect_end(&s, END - 2);
    struct log_read read = {.log = s.w.log, .end = END, .max_bytes = 1};
    assert_int_equal(fixture_read(&s.w.f, &read), STATUS_CORRUPT);
    read.offset = END - 4;
    assert_int_equal(fixture_read(&s.w.f, &read), STATUS_OK);
    buf_release(&read.data);
    world_fill(&s.w, 1);
    (void)expect_end(&s, END);
    world_close(&s.w);
}

TEST(damage_that_is_passed_is_known_as_holes)
{
    struct scene s;
    scene_open(&s);
    spoil(&s, &s.last, 3 * BATCH_BYTES + 20);  /* a header */
    spoil(&s, &s.last, 9 * BATCH_BYTES + 500); /* a payload */
    spoil(&s, &s.last, s.last.bytes - BATCH_BYTES - 1);
    spoil(&s, &s.last, s.last.bytes - BATCH_BYTES + 1);
    for (int start = 0; start < 2; start++) {
        struct replica_holes holes = expect_end(&s, END - 4).holes;
        assert_int_equal(holes.count, 2);
        assert_int_equal(holes.begin, s.last.base + 2 * 3);
        assert_int_equal(holes.end, s.last.base + 2 * 10);
    }
    world_close(&s.w);
}

TEST(without_its_last_segment_a_log_ends_with_the_one_before)
{
    struct scene s;
    scene_open(&s);
    char path[256];
    (void)snprintf(path, sizeof(path), "%s/shards/0-1/%020llu.log", s.w.f.dir,
                   (unsigned long long)s.last.base);
    assert_int_equal(unlink(path), 0);
    spoil(&s, &s.first, 20);
    (void)expect_end(&s, s.last.base);
    world_close(&s.w);
}

TEST(without_a_sound_batch_a_log_ends_at_its_start_and_keeps_its_chain)
{
    struct scene s;
    uint64_t lsn;
    scene_open(&s);
    world_reopen(&s.w);
    assert_int_equal(shard_log_trim(s.w.log, s.last.base, &lsn), STATUS_OK);
    fixture_wait(&s.w.f, lsn);
    uint32_t crc = fixture_last(s.w.log).crc;
    world_reopen(&s.w);
    fixture_close(&s.w.f);
    for (uint64_t end = BATCH_BYTES; end <= s.last.bytes; end += BATCH_BYTES) {
        spoil(&s, &s.last, end - 1);
    }
    assert_int_equal(expect_end(&s, s.last.base).last.epoch, 1);
    world_fill(&s.w, (uint32_t)(s.last.bytes / BATCH_BYTES)); /* the same batches again */
    assert_int_equal(expect_end(&s, END).last.crc, crc);
    world_close(&s.w);
}
