/* Integers in state are plain varints, at every length and at the end of the input. */
#include "lib/sql/operator/codec.h"

#include "base/varint.h"
#include "tests/support/test.h"

static void expect_varint(uint64_t number)
{
    uint8_t plain[2 * VARINT_BYTES_MAX];
    struct encoder out = {0};
    memset(plain, 0xff, sizeof(plain));
    size_t size = (size_t)(put_varint(plain, number) - plain);
    integer_encode(&out, unzigzag(number));
    assert_true(bytes_equal(encoded(&out), bytes_of(plain, size)));
    for (size_t available = 0; available <= sizeof(plain); available++) {
        struct reader in = reader_of(bytes_of(plain, available));
        int64_t value = integer_decode(&in);
        assert_int_equal(in.failed, available < size);
        assert_true(in.failed || (value == unzigzag(number) && in.rest.size == available - size));
    }
    buf_release(&out.buf);
}

TEST(integers_of_every_length)
{
    for (unsigned bit = 0; bit < 64; bit++) {
        expect_varint(UINT64_C(1) << bit);
        expect_varint(UINT64_MAX >> bit);
        expect_varint(UINT64_C(0x9e3779b97f4a7c15) >> bit);
    }
}
