/* What readers that are not Kafka's get of a topic's batches. */
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/crc32c.h"
#include "broker/stream/api/reply.h"
#include "tests/support/test.h"

enum { MIB = 1024 * 1024, FIRST = 100 };

static struct rig {
    struct api api;
    struct shard shard;
    struct buf log;
    struct batch_header last;
} rig;

static int set_up(void **state)
{
    (void)state;
    rig.last = (struct batch_header){.base_offset = FIRST, .has_ordinals = true};
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    kafka_coder_release(&rig.api.kafka_coder);
    batch_builder_release(&rig.api.converting);
    buf_release(&rig.api.converted);
    buf_release(&rig.log);
    memset(&rig, 0, sizeof(rig));
    return 0;
}

static void store(uint8_t codec, uint32_t count, struct bytes payload)
{
    const struct batch_slot slot = {.shard = 7,
                                    .base_offset = batch_end(&rig.last),
                                    .append_ms = rig.last.append_ms + 1,
                                    .epoch = 2,
                                    .generation = 3,
                                    .before = batch_tally_of(&rig.last),
                                    .ordinals = count};
    struct batch_header h = {.payload_crc = crc32c(0, payload.data, payload.size),
                             .payload_bytes = (uint32_t)payload.size,
                             .count = count,
                             .codec = codec,
                             .key_id = 5};
    uint8_t head[BATCH_HEADER_BYTES];
    batch_header_encode(&h, head);
    batch_assign(head, &slot, &rig.last);
    assert_int_equal(buf_append(&rig.log, head, sizeof(head)), STATUS_OK);
    assert_int_equal(buf_append(&rig.log, payload.data, payload.size), STATUS_OK);
    rig.shard.commit = batch_end(&rig.last);
}

/* Each record's data is its offset, and each key is no text. */
static void store_kafka(uint32_t count)
{
    AUTO(buf_release) struct buf built = {0};
    struct kafka_builder b = {.out = &built};
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t offset = (uint32_t)batch_end(&rig.last) + i;
        assert_int_equal(kafka_builder_add(&b, bytes_of("\xff", 1), bytes_of(&offset, 4)),
                         STATUS_OK);
    }
    kafka_builder_finish(&b);
    struct kafka_batch batch;
    struct error error;
    assert_int_equal(kafka_batch_verify(&rig.api.kafka_coder, buf_bytes(&built), &batch, &error),
                     STATUS_OK);
    kafka_payload_make(&batch, false, built.data);
    store(CODEC_KAFKA, count, buf_bytes(&built));
}

static void store_native(void)
{
    AUTO(batch_builder_release) struct batch_builder b = {0};
    const uint32_t offset = (uint32_t)batch_end(&rig.last);
    const struct record record = {bytes_of_string("base64:/w=="), .data = bytes_of(&offset, 4)};
    assert_int_equal(batch_builder_add(&b, &record), STATUS_OK);
    store(CODEC_NONE, 1,
          bytes_of(b.buf.data + BATCH_HEADER_BYTES, b.buf.size - BATCH_HEADER_BYTES));
}

/* Checks all that the reader gets, and returns where that ends. */
static uint64_t read_end(struct wish wish)
{
    const struct bytes log = buf_bytes(&rig.log);
    struct read_result result = {.pieces = &log, .piece_count = 1};
    assert_int_equal(api_convert(&rig.api, &rig.shard, &wish, &result), STATUS_OK);
    assert_int_equal(result.piece_count, 1);
    assert_in_range(result.pieces[0].size, 1, FRAME_ATTACHMENT_MAX);
    uint64_t offset = wish.offset;
    struct batch_header h = {0};
    for (struct bytes rest = result.pieces[0]; rest.size > 0;
         rest = bytes_of(rest.data + batch_bytes(&h), rest.size - batch_bytes(&h))) {
        assert_int_equal(batch_decode(rest, &h), STATUS_OK);
        assert_true(!h.has_ordinals && h.codec == CODEC_NONE && h.base_offset == offset);
        assert_true(h.shard == 7 && h.epoch == 2 && h.generation == 3 && h.key_id == 5);
        struct bytes records = bytes_of(rest.data + BATCH_HEADER_BYTES, h.payload_bytes);
        for (; records.size > 0; offset++) {
            struct record record;
            assert_int_equal(record_next(&records, &record), STATUS_OK);
            assert_true(get_u32(record.data.data) == offset &&
                        bytes_equal(record.key, bytes_of_string("base64:/w==")));
        }
        assert_int_equal(offset, batch_end(&h));
    }
    assert_int_equal(result.next_offset, offset);
    assert_int_equal(result.last_ms, h.append_ms);
    return offset;
}

TEST_IN(set_up, tear_down, both_kinds_of_batch_become_format_1_from_the_offset_on)
{
    store_kafka(BATCH_RECORDS_MAX + 10);
    store_native();
    store_kafka(3);
    const uint64_t offsets[] = {FIRST, FIRST + 10, FIRST + BATCH_RECORDS_MAX + 9};
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(read_end((struct wish){.offset = offsets[i], .max_sent_bytes = MIB}),
                         rig.shard.commit);
    }
}

TEST_IN(set_up, tear_down, limits_hold_but_there_is_always_a_record)
{
    store_kafka(100);
    store_native();
    store_kafka(100);
    assert_int_equal(read_end((struct wish){.offset = FIRST, .max_sent_bytes = 1}), FIRST + 100);
    assert_int_equal(read_end((struct wish){.offset = FIRST, .max_sent_bytes = 3000}), FIRST + 101);
    const struct wish of_gateway = {
        .offset = FIRST + 5, .max_sent_bytes = 1, .max_plain_bytes = 1, .max_records = 50};
    assert_int_equal(read_end(of_gateway), FIRST + 6);
    for (uint32_t most = 1; most < 200; most++) {
        assert_int_equal(read_end((struct wish){
                             .offset = FIRST + 1, .max_sent_bytes = MIB, .max_records = most}),
                         FIRST + 1 + most);
    }
    assert_true(rig.shard.kafka_saved_permille > 0);
}

TEST_IN(set_up, tear_down, a_queue_with_small_reads_opens_a_large_batch_only_a_few_times)
{
    store_kafka(100000); /* 2.3 MB, once converted */
    struct wish wish = {.offset = FIRST, .max_sent_bytes = 8192, .max_plain_bytes = 8192};
    uint32_t reads = 0;
    for (; wish.offset < rig.shard.commit; reads++) {
        wish.offset = read_end(wish);
    }
    assert_in_range(reads, 2, 3);
}

TEST_IN(set_up, tear_down, a_batch_that_outgrows_a_frame_takes_two_reads)
{
    store_kafka(740000); /* 10 MB, which become 17 */
    uint64_t end = read_end((struct wish){.offset = FIRST, .max_sent_bytes = MIB});
    assert_true(end < rig.shard.commit);
    assert_int_equal(read_end((struct wish){.offset = end, .max_sent_bytes = MIB}),
                     rig.shard.commit);
}

TEST_IN(set_up, tear_down, format_1_and_what_kafka_reads_stay_where_they_are)
{
    for (int is_topic = 0; is_topic < 2; is_topic++) {
        rig.last.has_ordinals = is_topic;
        store_native();
        const struct bytes log = buf_bytes(&rig.log);
        const struct wish wish = {.offset = FIRST, .is_stored = is_topic};
        struct read_result result = {.pieces = &log, .piece_count = 1};
        assert_int_equal(api_convert(&rig.api, &rig.shard, &wish, &result), STATUS_OK);
        assert_ptr_equal(result.pieces, &log);
    }
}
