/* Segments that end by age, and what is known of their age after a start. */
#include "tests/support/test.h"
#include "tests/unit/broker/storage/log/world.h"

static const uint64_t HOUR_MS = UINT64_C(3600) * 1000;
static const uint64_t BEGIN_MS = UINT64_C(1700000000000);

static void append(struct world *w, const struct batch_header *h, struct bytes batch)
{
    struct log_appended appended;
    fixture_admit(&w->f, batch.size);
    assert_int_equal(shard_log_append(w->log, h, &batch, 1, &appended), STATUS_OK);
    fixture_wait(&w->f, appended.lsn);
}

static void append_record(struct world *w, uint64_t hour)
{
    struct batch_header h;
    uint32_t epoch = fixture_last(w->log).epoch;
    struct bytes batch = test_batch(w->log, epoch, 1, 100, BEGIN_MS + hour * HOUR_MS, &h);
    append(w, &h, batch);
}

static void append_epoch_start(struct world *w, uint32_t epoch, uint64_t hour)
{
    uint8_t batch[BATCH_HEADER_BYTES + EPOCH_START_BYTES];
    struct log_point last = fixture_last(w->log);
    const struct batch_slot slot = {.shard = shard_log_id(w->log),
                                    .base_offset = last.end,
                                    .append_ms = BEGIN_MS + hour * HOUR_MS,
                                    .epoch = epoch,
                                    .prev_crc = last.crc};
    struct batch_header h;
    batch_make_epoch_start(&(struct epoch_start){.epoch = epoch}, &slot, batch, &h);
    append(w, &h, bytes_of(batch, sizeof(batch)));
}

static uint32_t segment_bases(const struct world *w, uint64_t base[64])
{
    uint32_t count = 0;
    struct log_segment segment;
    for (uint64_t from = 0; shard_log_segment(w->log, from, &segment); from = segment.base + 1) {
        assert_true(count < 64);
        base[count++] = segment.base;
    }
    return count;
}

static void lose_power(struct world *w)
{
    FAKE_SET(&w->fake, dead, true);
    fixture_close(&w->f);
    fake_disk_power(&w->fake, FAKE_LOSE_ALL);
    world_reopen(w);
}

static void trim(struct world *w, uint64_t offset)
{
    uint64_t lsn;
    assert_int_equal(shard_log_trim(w->log, offset, &lsn), STATUS_OK);
    fixture_wait(&w->f, lsn);
}

static void read_age(struct world *w, uint64_t cutoff_ms)
{
    for (int i = 0; shard_log_read_age(w->log, cutoff_ms); i++) {
        assert_true(i < 60000);
        world_poll(w, 1);
    }
}

TEST(a_segment_takes_a_quarter_of_the_retention_also_after_a_crash)
{
    struct world w;
    world_open(&w);
    shard_log_set_retention(w.log, 24);
    append_epoch_start(&w, 1, 0);
    for (uint64_t hour = 0; hour < 48; hour++) {
        append_record(&w, hour);
    }
    uint64_t base[64] = {0}, again[64] = {0};
    uint32_t count = segment_bases(&w, base);
    assert_in_range(count, 8, 9);
    for (uint32_t i = 2; i < count; i++) {
        assert_int_equal(base[i] - base[i - 1], 6);
    }
    lose_power(&w); /* only the journal had them */
    assert_int_equal(segment_bases(&w, again), count);
    assert_memory_equal(again, base, sizeof(base));
    world_close(&w);
}

TEST(a_segment_of_a_long_retention_takes_a_week)
{
    struct world w;
    world_open(&w);
    shard_log_set_retention(w.log, 8760);
    append_epoch_start(&w, 1, 0);
    for (uint64_t day = 0; day < 28; day++) {
        append_record(&w, 24 * day);
    }
    uint64_t base[64];
    assert_in_range(segment_bases(&w, base), 4, 5);
    world_close(&w);
}

TEST(a_segment_expires_with_its_own_last_record)
{
    struct world w;
    world_open(&w);
    shard_log_set_retention(w.log, 24);
    append_epoch_start(&w, 1, 0);
    append_record(&w, 2);
    append_record(&w, 500);
    for (int start = 0; start < 2; start++) {
        uint64_t cutoff_ms = BEGIN_MS + 2 * HOUR_MS;
        read_age(&w, cutoff_ms);
        struct log_expired expired;
        assert_false(shard_log_expired(w.log, 0, cutoff_ms - 1, &expired));
        assert_true(shard_log_expired(w.log, 0, cutoff_ms, &expired));
        assert_int_equal(expired.end, 2);
        assert_int_equal(expired.span_ms, 2 * HOUR_MS);
        world_reopen(&w);
        assert_int_equal(shard_log_retention(w.log, cutoff_ms - 1, UINT64_MAX), 0);
    }
    world_close(&w);
}

TEST(a_segment_of_unknown_age_expires_with_the_next_one)
{
    struct world w;
    world_open(&w);
    shard_log_set_retention(w.log, 24);
    append_epoch_start(&w, 1, 0);
    append_record(&w, 2);
    append_record(&w, 500);
    world_reopen(&w);
    world_reopen(&w);
    world_spoil(&w, "shards/0-1/00000000000000000000.log", 200);
    read_age(&w, BEGIN_MS + 499 * HOUR_MS);
    struct log_expired expired;
    assert_false(shard_log_expired(w.log, 0, BEGIN_MS + 499 * HOUR_MS, &expired));
    assert_true(shard_log_expired(w.log, 0, BEGIN_MS + 500 * HOUR_MS, &expired));
    world_close(&w);
}

TEST(a_roll_batch_begins_a_segment_and_is_no_record)
{
    struct world w;
    world_open(&w);
    append_epoch_start(&w, 1, 0);
    append_record(&w, 1);
    append_epoch_start(&w, 2, 2);
    world_reopen(&w);
    uint64_t cutoff_ms = BEGIN_MS + 2 * HOUR_MS;
    read_age(&w, cutoff_ms);
    assert_false(shard_log_needs_roll(w.log, cutoff_ms - 1));
    assert_true(shard_log_needs_roll(w.log, cutoff_ms));
    append_epoch_start(&w, 2, 30);
    lose_power(&w);
    assert_int_equal(shard_log_records(w.log, 4, 0).count, 1);
    assert_int_equal(shard_log_records(w.log, 4, 0).end, 2);
    read_age(&w, cutoff_ms);
    assert_int_equal(shard_log_retention(w.log, cutoff_ms, 4), 3);
    trim(&w, 3);
    for (int start = 0; start < 3; start++) {
        read_age(&w, UINT64_MAX - 1);
        assert_false(shard_log_needs_roll(w.log, UINT64_MAX - 1));
        assert_int_equal(shard_log_records(w.log, 4, 0).count, 0);
        assert_int_equal(shard_log_dropped_end(w.log), 2);
        world_reopen(&w);
    }
    append_record(&w, 31);
    assert_int_equal(shard_log_records(w.log, 5, 0).count, 1);
    assert_int_equal(shard_log_records(w.log, 5, 0).end, 5);
    world_close(&w);
}

static void append_at(struct world *w, uint64_t ms)
{
    struct batch_header h;
    struct bytes batch = test_batch(w->log, 1, 1, 1000, ms, &h);
    append(w, &h, batch);
}

TEST(the_ages_of_records_are_found_after_a_crash)
{
    enum { RECORDS = 600, STEP_MS = 10000 };
    const uint64_t now_ms = BEGIN_MS + (uint64_t)RECORDS * STEP_MS;
    struct world w;
    world_open(&w);
    w.f.options.segment_bytes = UINT64_C(1) << 20;
    world_reopen(&w);
    for (uint64_t i = 0; i < RECORDS; i++) {
        append_at(&w, BEGIN_MS + i * STEP_MS);
    }
    uint64_t budget = UINT64_MAX;
    assert_false(shard_log_read_arrivals(w.log, now_ms, &budget));
    lose_power(&w);
    append_at(&w, now_ms);
    for (int i = 0; shard_log_read_arrivals(w.log, now_ms, &budget); i++) {
        assert_true(i < 60000);
        world_poll(&w, 1);
    }
    struct arrivals known;
    shard_log_arrivals(w.log, &known);
    for (uint64_t i = 0, at = 0; i < RECORDS; i++) {
        at += known.moment[at].end <= i;
        uint64_t age_ms = (RECORDS - i) * STEP_MS;
        assert_in_range(now_ms - known.moment[at].ms, age_ms / 2, age_ms);
    }
    world_close(&w);
}
