/* Which batches the gateway compresses. */
#include "base/random.h"
#include "broker/gateway/compress.h"
#include "tests/support/test.h"

enum { DATA_BYTES = 8000 };

/* One record with a token, of whose data so many bytes are noise. */
static struct bytes make(struct batch_builder *b, size_t bytes, size_t noise)
{
    uint8_t data[DATA_BYTES] = {0};
    random_fill(data, noise);
    const struct record record = {.key = bytes_of_string("key"), .data = bytes_of(data, bytes)};
    batch_builder_reset(b);
    assert_int_equal(batch_builder_add(b, &record), STATUS_OK);
    struct batch_header h;
    assert_int_equal(batch_header_decode(batch_builder_finish(b, 0, 0, 0), &h), STATUS_OK);
    memset(h.dedup_token, 7, sizeof(h.dedup_token));
    batch_header_encode(&h, b->buf.data);
    return buf_bytes(&b->buf);
}

static bool packs(struct compressor *c, uint32_t stream, size_t bytes, size_t noise)
{
    struct batch_builder b = {0};
    struct buf out = {0};
    struct bytes batch = make(&b, bytes, noise), records;
    bool is_packed = compressor_pack(c, stream, batch, &out);
    assert_int_equal(out.size > 0, is_packed);
    if (is_packed) {
        struct batch_header h;
        assert_int_equal(batch_decode(buf_bytes(&out), &h), STATUS_OK);
        assert_int_equal(h.count, 1);
        assert_int_equal(h.dedup_token[BATCH_TOKEN_BYTES - 1], 7);
        struct bytes payload = bytes_of(out.data + BATCH_HEADER_BYTES, h.payload_bytes);
        assert_int_equal(codec_open(&c->coder, &h, payload, &records), STATUS_OK);
        assert_int_equal(records.size, batch.size - BATCH_HEADER_BYTES);
        assert_memory_equal(records.data, batch.data + BATCH_HEADER_BYTES, records.size);
    }
    buf_release(&out);
    batch_builder_release(&b);
    return is_packed;
}

TEST(a_batch_is_compressed_where_that_pays)
{
    struct compressor c = {0};
    assert_true(packs(&c, 1, DATA_BYTES, DATA_BYTES / 2));
    assert_false(packs(&c, 1, COMPRESS_PAYLOAD_MIN / 2, 0));
    assert_false(packs(&c, 1, DATA_BYTES, DATA_BYTES - DATA_BYTES / 4));
    compressor_release(&c);
}

TEST(a_stream_that_does_not_shrink_is_seldom_tried)
{
    struct compressor c = {0};
    for (int i = 0; i < 200; i++) {
        assert_false(packs(&c, 1, DATA_BYTES, DATA_BYTES));
        assert_true(packs(&c, 1 + COMPRESS_STREAMS, DATA_BYTES, 0));
    }
    uint32_t passed = 0;
    while (!packs(&c, 1, DATA_BYTES, 0)) {
        assert_true(++passed <= COMPRESS_PAUSE_MAX);
    }
    assert_true(passed > COMPRESS_PAUSE_MAX / 2);
    assert_false(packs(&c, 1, DATA_BYTES, DATA_BYTES));
    assert_false(packs(&c, 1, DATA_BYTES, 0)); /* the next pause is a short one again */
    assert_true(packs(&c, 1, DATA_BYTES, 0));
    compressor_release(&c);
}
