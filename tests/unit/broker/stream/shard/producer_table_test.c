#include "broker/stream/shard/producer_table.h"
#include "broker/stream/shard/token_table.h"
#include "proto/codec/codec.h"
#include "tests/support/test.h"

static struct batch_header batch(uint64_t id, uint16_t epoch, uint32_t seq, uint32_t count,
                                 uint64_t base)
{
    return (struct batch_header){.producer_id = id,
                                 .producer_epoch = epoch,
                                 .producer_seq = seq,
                                 .count = count,
                                 .base_offset = base,
                                 .append_ms = 1000000};
}

static enum status check(struct producer_table *t, struct batch_header h, uint64_t commit,
                         uint64_t *original)
{
    return producer_table_check(t, &h, commit, original);
}

static void add(struct producer_table *t, struct batch_header h)
{
    assert_int_equal(producer_table_add(t, &h), STATUS_OK);
}

TEST(a_producer_begins_at_zero_and_goes_on_without_a_gap)
{
    struct producer_table *t = producer_table_new();
    uint64_t original = 77;
    assert_int_equal(check(t, batch(5, 0, 3, 1, 0), 0, &original), STATUS_UNKNOWN_PRODUCER);
    assert_int_equal(check(t, batch(5, 0, 0, 2, 0), 0, &original), STATUS_OK);
    add(t, batch(5, 0, 0, 2, 100));
    assert_int_equal(check(t, batch(5, 0, 3, 1, 0), 0, &original), STATUS_OUT_OF_ORDER);
    assert_int_equal(check(t, batch(5, 0, 2, 1, 0), 0, &original), STATUS_OK);
    assert_int_equal(original, 77);
    producer_table_free(t);
}

TEST(a_retry_gets_the_offset_of_the_original)
{
    struct producer_table *t = producer_table_new();
    for (uint32_t i = 0; i < 64; i++) {
        add(t, batch(5, 0, i * 2, 2, 100 + i * 3));
    }
    for (uint32_t i = 0; i < 64; i++) {
        uint64_t original = 0;
        assert_int_equal(check(t, batch(5, 0, i * 2, 2, 0), 1000, &original), STATUS_EXISTS);
        assert_int_equal(original, 100 + i * 3);
        struct batch_header retry = batch(5, 0, i * 2, 2, 0);
        assert_int_equal(producer_table_original(t, &retry).append_ms, 1000000);
    }
    uint64_t original = 0;
    assert_int_equal(check(t, batch(5, 0, 1, 2, 0), 1000, &original), STATUS_OUT_OF_ORDER);
    producer_table_free(t);
}

TEST(a_newer_epoch_fences_the_older_one)
{
    struct producer_table *t = producer_table_new();
    uint64_t original = 0;
    add(t, batch(5, 1, 0, 1, 0));
    assert_int_equal(check(t, batch(5, 2, 1, 1, 0), 9, &original), STATUS_OUT_OF_ORDER);
    assert_int_equal(check(t, batch(5, 2, 0, 1, 0), 9, &original), STATUS_OK);
    add(t, batch(5, 2, 0, 1, 1));
    assert_int_equal(check(t, batch(5, 1, 1, 1, 0), 9, &original), STATUS_PRODUCER_FENCED);
    producer_table_free(t);
}

TEST(truncation_takes_back_batches_and_epochs)
{
    struct producer_table *t = producer_table_new();
    uint64_t original = 0;
    add(t, batch(5, 0, 0, 1, 0));
    add(t, batch(5, 0, 1, 1, 1));
    add(t, batch(5, 1, 0, 1, 2));
    add(t, batch(6, 0, 0, 1, 3));
    producer_table_truncate(t, 2);
    assert_int_equal(producer_table_count(t), 1);
    assert_int_equal(check(t, batch(5, 0, 1, 1, 0), 9, &original), STATUS_EXISTS);
    assert_int_equal(check(t, batch(5, 0, 2, 1, 0), 9, &original), STATUS_OK);
    assert_int_equal(check(t, batch(6, 0, 0, 1, 0), 9, &original), STATUS_OK);
    producer_table_truncate(t, 0);
    assert_int_equal(producer_table_count(t), 0);
    producer_table_free(t);
}

TEST(what_is_not_committed_is_bounded_so_that_roll_back_is_exact)
{
    struct producer_table *t = producer_table_new();
    uint64_t original = 0;
    uint32_t seq = 0;
    for (; seq < 500; seq++) {
        add(t, batch(5, 0, seq, 1, seq));
    }
    for (uint32_t i = 0; i < PRODUCER_UNCOMMITTED_MAX; i++, seq++) {
        assert_int_equal(check(t, batch(5, 0, seq, 1, 0), 500, &original), STATUS_OK);
        add(t, batch(5, 0, seq, 1, seq));
    }
    assert_int_equal(check(t, batch(5, 0, seq, 1, 0), 500, &original), STATUS_BUSY);
    assert_int_equal(check(t, batch(5, 0, seq, 1, 0), 501, &original), STATUS_OK);
    producer_table_truncate(t, 500);
    assert_int_equal(check(t, batch(5, 0, 500, 1, 0), 500, &original), STATUS_OK);
    assert_int_equal(check(t, batch(5, 0, 499, 1, 0), 500, &original), STATUS_EXISTS);
    assert_int_equal(original, 499);
    producer_table_free(t);
}

TEST(sequences_wrap)
{
    struct producer_table *t = producer_table_new();
    uint64_t original = 0;
    add(t, batch(5, 0, UINT32_MAX, 2, 10));
    assert_int_equal(check(t, batch(5, 0, 1, 1, 0), 99, &original), STATUS_OK);
    assert_int_equal(check(t, batch(5, 0, 2, 1, 0), 99, &original), STATUS_OUT_OF_ORDER);
    producer_table_free(t);
}

TEST(the_longest_silent_goes_first)
{
    struct producer_table *t = producer_table_new();
    uint64_t original = 0;
    for (uint64_t id = 1; id <= PRODUCERS_MAX; id++) {
        add(t, batch(id, 0, 0, 1, id));
    }
    add(t, batch(1, 0, 1, 1, 20000)); /* 1 speaks again, so 2 is the silent one */
    add(t, batch(PRODUCERS_MAX + 1, 0, 0, 1, 20001));
    assert_int_equal(producer_table_count(t), PRODUCERS_MAX);
    assert_int_equal(check(t, batch(2, 0, 1, 1, 0), 30000, &original), STATUS_UNKNOWN_PRODUCER);
    assert_int_equal(check(t, batch(1, 0, 2, 1, 0), 30000, &original), STATUS_OK);
    producer_table_free(t);
}

/* Batches of producer 7, a step of log time apart, until so much of it has passed. */
static void let_pass(struct producer_table *t, uint64_t from_ms, uint64_t ms)
{
    for (uint64_t at = LOG_TIME_STEP_MS; at <= ms; at += LOG_TIME_STEP_MS) {
        struct batch_header h = batch(7, 0, (uint32_t)(at / LOG_TIME_STEP_MS) - 1, 1, at);
        h.append_ms = from_ms + at;
        add(t, h);
    }
}

TEST(who_is_silent_for_a_day_of_log_time_is_forgotten)
{
    struct producer_table *t = producer_table_new();
    struct batch_header h = batch(1, 0, 0, 1, 0);
    add(t, h);
    let_pass(t, h.append_ms, PRODUCER_EXPIRY_MS);
    assert_int_equal(producer_table_count(t), 2);
    let_pass(t, h.append_ms + PRODUCER_EXPIRY_MS, LOG_TIME_STEP_MS);
    assert_int_equal(producer_table_count(t), 1);
    producer_table_free(t);
}

/* A leader of the version before may have stamped a century ahead; later leaders cannot go back. */
TEST(a_clock_that_jumps_makes_nobody_unknown)
{
    struct producer_table *t = producer_table_new();
    struct batch_header first = batch(1, 0, 0, 1, 10), wrong = batch(2, 0, 0, 1, 11);
    wrong.append_ms += UINT64_C(100) * 365 * PRODUCER_EXPIRY_MS;
    for (uint32_t i = 0; i < 2; i++) {
        uint64_t original = 0;
        add(t, first);
        add(t, wrong);
        assert_int_equal(check(t, first, 99, &original), STATUS_EXISTS);
        assert_int_equal(original, 10);
        struct buf bytes = {0}; /* nor does a snapshot */
        assert_int_equal(producer_table_encode(t, UINT64_MAX, &bytes), STATUS_OK);
        assert_int_equal(producer_table_decode(t, buf_bytes(&bytes)), STATUS_OK);
        buf_release(&bytes);
        assert_int_equal(check(t, first, 99, &original), STATUS_EXISTS);
        producer_table_truncate(t, 0);
    }
    producer_table_free(t);
}

TEST(it_survives_encoding)
{
    struct producer_table *t = producer_table_new();
    for (uint64_t id = 1; id <= 40; id++) {
        for (uint32_t seq = 0; seq < id * 5; seq++) {
            add(t, batch(id, 3, seq, 1, id * 1000 + seq));
        }
    }
    struct buf buf = {0};
    assert_int_equal(producer_table_encode(t, UINT64_MAX, &buf), STATUS_OK);
    struct producer_table *u = producer_table_new();
    assert_int_equal(producer_table_decode(u, buf_bytes(&buf)), STATUS_OK);
    uint64_t original = 0;
    for (uint64_t id = 1; id <= 40; id++) {
        uint32_t last = (uint32_t)(id * 5 - 1);
        assert_int_equal(check(u, batch(id, 3, last, 1, 0), 99999, &original), STATUS_EXISTS);
        assert_int_equal(original, id * 1000 + last);
    }
    struct buf again = {0};
    assert_int_equal(producer_table_encode(u, UINT64_MAX, &again), STATUS_OK);
    assert_true(bytes_equal(buf_bytes(&buf), buf_bytes(&again)));
    /* Each try reads all before the cut: densely at both ends, here and there between them. */
    for (size_t cut = 0; cut < buf.size; cut += cut < 2000 || buf.size - cut < 1000 ? 7 : 701) {
        assert_int_equal(producer_table_decode(u, bytes_of(buf.data, cut)), STATUS_CORRUPT);
        assert_int_equal(producer_table_count(u), 0);
    }
    buf_release(&again);
    buf_release(&buf);
    producer_table_free(u);
    producer_table_free(t);
}

/* A snapshot at an offset and the batches above it give what the whole log gives. */
TEST(a_snapshot_below_an_offset_leaves_out_what_lies_above)
{
    struct producer_table *t = producer_table_new();
    for (uint32_t seq = 0; seq < 20; seq++) {
        add(t, batch(1, 0, seq, 1, seq));
    }
    add(t, batch(2, 0, 0, 1, 20));
    struct buf at_10 = {0}, whole = {0}, rebuilt = {0};
    assert_int_equal(producer_table_encode(t, 10, &at_10), STATUS_OK);
    assert_int_equal(producer_table_encode(t, UINT64_MAX, &whole), STATUS_OK);
    struct producer_table *u = producer_table_new();
    assert_int_equal(producer_table_decode(u, buf_bytes(&at_10)), STATUS_OK);
    assert_int_equal(producer_table_count(u), 1);
    for (uint32_t seq = 10; seq < 20; seq++) {
        add(u, batch(1, 0, seq, 1, seq));
    }
    add(u, batch(2, 0, 0, 1, 20));
    assert_int_equal(producer_table_encode(u, UINT64_MAX, &rebuilt), STATUS_OK);
    assert_true(bytes_equal(buf_bytes(&whole), buf_bytes(&rebuilt)));
    buf_release(&at_10);
    buf_release(&whole);
    buf_release(&rebuilt);
    producer_table_free(u);
    producer_table_free(t);
}

/* Two processes that go on with one producer, as those restored from one snapshot do. */
TEST(a_batch_of_a_clone_is_no_retry)
{
    struct producer_table *t = producer_table_new();
    uint64_t original = 0;
    struct batch_header ours = batch(5, 0, 0, 1, 10), clone = batch(5, 0, 0, 1, 0);
    struct batch_header old = batch(6, 0, 0, 1, 11), old_clone = batch(6, 0, 0, 1, 0);
    struct batch_header sealed = batch(7, 0, 0, 1, 12), retry = batch(7, 0, 0, 1, 0);
    ours.dedup_token[3] = 1; /* as libweir makes them */
    clone.dedup_token[3] = 2;
    old.payload_crc = 1; /* as it made them before */
    old_clone.payload_crc = 2;
    sealed.flags = BATCH_ENCRYPTED;
    sealed.payload_crc = 1; /* of what nobody can compare */
    retry.payload_crc = 2;
    add(t, ours);
    add(t, old);
    add(t, sealed);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(check(t, ours, 99, &original), STATUS_EXISTS);
        assert_int_equal(check(t, clone, 99, &original), STATUS_OUT_OF_ORDER);
        assert_int_equal(check(t, old, 99, &original), STATUS_EXISTS);
        assert_int_equal(check(t, old_clone, 99, &original), STATUS_OUT_OF_ORDER);
        assert_int_equal(check(t, retry, 99, &original), STATUS_EXISTS);
        struct buf bytes = {0}; /* and after a restart */
        assert_int_equal(producer_table_encode(t, UINT64_MAX, &bytes), STATUS_OK);
        assert_int_equal(producer_table_decode(t, buf_bytes(&bytes)), STATUS_OK);
        buf_release(&bytes);
    }
    producer_table_free(t);
}

TEST(a_producer_with_a_name_is_remembered)
{
    struct producer_table *t = producer_table_new();
    struct batch_header h = batch(PRODUCER_NAMED | 1, 0, 0, 3, 10);
    struct producer_newest newest;
    h.dedup_token[15] = 9;
    add(t, h);
    let_pass(t, h.append_ms, PRODUCER_EXPIRY_MS);
    let_pass(t, h.append_ms + PRODUCER_EXPIRY_MS, PRODUCER_EXPIRY_MS);
    assert_true(producer_table_newest(t, h.producer_id, &newest));
    assert_int_equal(newest.next_seq, 3);
    assert_int_equal(newest.end, 13);
    assert_int_equal(newest.token[15], 9);
    assert_false(producer_table_newest(t, PRODUCER_NAMED | 2, &newest));
    producer_table_free(t);
}

/* ---- Kafka's producers ---- */

enum { ORDINAL_SHIFT = 1000 };

static struct batch_header kafka(uint64_t id, uint16_t epoch, uint32_t seq, uint32_t count,
                                 uint64_t base)
{
    struct batch_header h = batch(id, epoch, seq, count, base);
    h.codec = CODEC_KAFKA;
    h.ordinal_end = base + ORDINAL_SHIFT + count;
    h.payload_crc = (uint32_t)base; /* a retry need not have the same bytes */
    return h;
}

static size_t restart(struct producer_table *t)
{
    struct buf bytes = {0};
    assert_int_equal(producer_table_encode(t, UINT64_MAX, &bytes), STATUS_OK);
    assert_int_equal(producer_table_decode(t, buf_bytes(&bytes)), STATUS_OK);
    size_t size = bytes.size;
    buf_release(&bytes);
    return size;
}

TEST(kafkas_newest_five_batches_keep_their_ordinals_and_large_counts)
{
    enum { COUNT = 70000, BATCHES = 40 };
    struct producer_table *t = producer_table_new();
    uint64_t original = 0;
    for (uint32_t i = 0; i < BATCHES; i++) {
        add(t, kafka(5, 3, i * COUNT, COUNT, 1 + i * COUNT));
    }
    for (int round = 0; round < 2; round++, restart(t)) {
        for (uint32_t i = BATCHES - 5; i < BATCHES; i++) {
            const struct batch_header retry = kafka(5, 3, i * COUNT, COUNT, 0);
            assert_int_equal(check(t, retry, UINT64_MAX, &original), STATUS_EXISTS);
            assert_int_equal(original, 1 + i * COUNT);
            assert_int_equal(producer_table_original(t, &retry).ordinal, original + ORDINAL_SHIFT);
            assert_int_equal(producer_table_original(t, &retry).count, COUNT);
            assert_int_equal(
                check(t, kafka(5, 3, i * COUNT, COUNT - 65536, 0), UINT64_MAX, &original),
                STATUS_OUT_OF_ORDER);
        }
        assert_int_equal(
            check(t, kafka(5, 3, (BATCHES - 6) * COUNT, COUNT, 0), UINT64_MAX, &original),
            STATUS_OUT_OF_ORDER);
        assert_int_equal(check(t, kafka(5, 2, 0, 1, 0), UINT64_MAX, &original),
                         STATUS_PRODUCER_FENCED);
        assert_int_equal(check(t, kafka(5, 3, BATCHES * COUNT, 1, 0), UINT64_MAX, &original),
                         STATUS_OK);
    }
    producer_table_free(t);
}

TEST(kafkas_sequences_wrap_after_31_bits)
{
    struct producer_table *t = producer_table_new();
    uint64_t original = 0;
    add(t, kafka(5, 0, INT32_MAX - 1, 5, 10));
    add(t, kafka(6, 0, INT32_MAX - 1, 2, 15));
    assert_int_equal(check(t, kafka(5, 0, 3, 1, 0), 99, &original), STATUS_OK);
    assert_int_equal(check(t, kafka(5, 0, 0, 1, 0), 99, &original), STATUS_OUT_OF_ORDER);
    assert_int_equal(check(t, kafka(6, 0, 0, 1, 0), 99, &original), STATUS_OK);
    add(t, kafka(5, 0, 3, 1, 17));
    assert_int_equal(check(t, kafka(5, 0, INT32_MAX - 1, 5, 0), 99, &original), STATUS_EXISTS);
    assert_int_equal(original, 10);
    producer_table_free(t);
}

TEST(five_retries_are_known_after_all_that_was_uncommitted_is_taken_back)
{
    struct producer_table *t = producer_table_new();
    uint64_t original = 0;
    uint32_t seq = 0;
    for (; check(t, kafka(5, 0, seq, 1, 0), 100, &original) == STATUS_OK; seq++) {
        add(t, kafka(5, 0, seq, 1, seq));
    }
    assert_int_equal(seq, 100 + PRODUCER_KAFKA_UNCOMMITTED_MAX);
    producer_table_truncate(t, 100);
    assert_int_equal(check(t, kafka(5, 0, 95, 1, 0), 100, &original), STATUS_EXISTS);
    assert_int_equal(check(t, kafka(5, 0, 100, 1, 0), 100, &original), STATUS_OK);
    producer_table_free(t);
}

TEST(only_a_kafka_producer_that_may_be_forgotten_begins_anywhere)
{
    struct producer_table *t = producer_table_new();
    uint64_t original = 0;
    add(t, kafka(50, 0, 0, 1, 0));
    add(t, batch(60, 0, 0, 1, 1));
    add(t, kafka(70, 0, 0, 1, 2));
    producer_table_truncate(t, 2); /* that is not forgetting */
    assert_int_equal(check(t, kafka(49, 0, 8, 1, 0), 9, &original), STATUS_UNKNOWN_PRODUCER);
    let_pass(t, 1000000, PRODUCER_EXPIRY_MS + LOG_TIME_STEP_MS);
    assert_int_equal(producer_table_count(t), 1);
    for (int round = 0; round < 2; round++, restart(t)) {
        assert_int_equal(check(t, kafka(50, 0, 8, 1, 0), 9, &original), STATUS_OK);
        assert_int_equal(check(t, kafka(49, 4, 8, 1, 0), 9, &original), STATUS_OK);
        assert_int_equal(check(t, kafka(51, 0, 8, 1, 0), 9, &original), STATUS_UNKNOWN_PRODUCER);
        assert_int_equal(check(t, batch(50, 0, 8, 1, 0), 9, &original), STATUS_UNKNOWN_PRODUCER);
    }
    producer_table_free(t);
}

TEST(a_kafka_producer_does_not_disturb_a_native_one_with_its_id)
{
    struct producer_table *t = producer_table_new();
    struct batch_header native = batch(5, 0, 0, 2, 10), clone = native;
    uint64_t original = 0;
    native.dedup_token[0] = 1;
    clone.dedup_token[0] = 2;
    add(t, native);
    size_t old_size = restart(t);
    assert_int_equal(old_size, 4 + 20 + 24 + 4 + TOKEN_ENCODED_BYTES); /* as releases write it */
    assert_int_equal(check(t, kafka(5, 7, 0, 2, 0), 99, &original), STATUS_OK);
    add(t, kafka(5, 7, 0, 2, 12));
    for (int round = 0; round < 2; round++, restart(t)) {
        assert_int_equal(check(t, native, 99, &original), STATUS_EXISTS);
        assert_int_equal(original, 10);
        assert_int_equal(check(t, clone, 99, &original), STATUS_OUT_OF_ORDER);
        assert_int_equal(check(t, kafka(5, 7, 0, 2, 0), 99, &original), STATUS_EXISTS);
        assert_int_equal(original, 12);
    }
    producer_table_truncate(t, 12);
    assert_int_equal(restart(t), old_size);
    producer_table_free(t);
}
