#include "base/buf_pool.h"

#include "tests/support/test.h"

enum { MIB = 1024 * 1024 };

static const uint8_t *give(size_t bytes)
{
    struct buf buf = {0};
    assert_int_equal(buf_reserve(&buf, bytes), STATUS_OK);
    const uint8_t *data = buf.data;
    buf.size = 1;
    buf_pool_give(&buf);
    assert_null(buf.data);
    return data;
}

static uint32_t take_all(void)
{
    uint32_t count = 0;
    for (struct buf buf; (buf = buf_pool_take(0, SIZE_MAX)).data != NULL; count++) {
        buf_release(&buf);
    }
    return count;
}

TEST(a_buffer_that_fits_is_used_again)
{
    buf_pool_set_limit(16 * MIB);
    const uint8_t *small = give(MIB), *large = give(8 * MIB);
    assert_null(buf_pool_take(2 * MIB, 4 * MIB).data);
    struct buf buf = buf_pool_take(MIB, 2 * MIB);
    assert_ptr_equal(buf.data, small);
    assert_int_equal(buf.size, 0);
    buf_release(&buf);
    buf = buf_pool_take(0, 8 * MIB);
    assert_ptr_equal(buf.data, large);
    buf_release(&buf);
    assert_int_equal(take_all(), 0);
}

TEST(the_pool_is_bounded_and_keeps_no_small_buffers)
{
    buf_pool_set_limit(3 * MIB);
    (void)give(BUF_POOL_FROM_BYTES / 2);
    for (int i = 0; i < 5; i++) {
        (void)give(MIB);
    }
    assert_int_equal(take_all(), 3);
    buf_pool_set_limit(SIZE_MAX / 2);
    for (int i = 0; i < BUF_POOL_COUNT_MAX + 5; i++) {
        (void)give(BUF_POOL_FROM_BYTES);
    }
    assert_int_equal(take_all(), BUF_POOL_COUNT_MAX);
}

TEST(only_what_is_idle_is_returned)
{
    buf_pool_set_limit(16 * MIB);
    (void)give(MIB);
    const uint8_t *used = give(MIB);
    for (uint64_t now_ms = 0; now_ms <= 2 * BUF_POOL_IDLE_MS; now_ms += 1000) {
        buf_pool_trim(now_ms);
        struct buf buf = buf_pool_take(MIB, MIB);
        assert_ptr_equal(buf.data, used);
        buf_pool_give(&buf);
    }
    assert_int_equal(take_all(), 1);
}
