#include "lib/sql/operator/codec.h"

#include "base/varint.h"
#include "lib/sql/store/btree.h"
#include "tests/support/test.h"

/* Keys sort as their values do, whatever follows them, and values come back as they were. */
static void check(enum type_kind kind, const union cell *cells, size_t count)
{
    struct type type = type_of(kind);
    struct encoder a = {0}, b = {0};
    for (size_t i = 0; i < count * count; i++) {
        union cell left = cells[i / count], right = cells[i % count], again;
        int order = cell_compare(type, left, right);
        key_encode(encoder_reset(&a), type, left, false);
        key_encode(encoder_reset(&b), type, right, false);
        assert_int_equal(bytes_equal(encoded(&a), encoded(&b)), order == 0);
        key_encode_end(&a);
        assert_int_equal(btree_compare(encoded(&a), encoded(&b)) < 0, order < 0);
        key_encode(encoder_reset(&b), type, right, true);
        assert_true(btree_compare(encoded(&a), encoded(&b)) < 0);

        cell_encode(encoder_reset(&a), type, left, false);
        struct reader in = reader_of(encoded(&a));
        assert_false(cell_decode(&in, type, &again));
        assert_true(!in.failed && in.rest.size == 0 && cell_compare(type, left, again) == 0);
        in = reader_of(bytes_of(a.buf.data, a.buf.size - 1));
        (void)cell_decode(&in, type, &again);
        assert_true(in.failed);
    }
    buf_release(&a.buf);
    buf_release(&b.buf);
}

TEST(whole_numbers)
{
    const union cell cells[] = {{INT64_MIN}, {-257}, {-256}, {-2},  {-1},
                                {0},         {1},    {255},  {256}, {INT64_MAX}};
    struct encoder key = {0};
    check(TYPE_BIGINT, cells, 10);
    for (size_t i = 0; i < 10; i++) {
        key_encode_integer(encoder_reset(&key), cells[i].integer);
        struct reader in = reader_of(encoded(&key));
        assert_int_equal(key_decode_integer(&in), cells[i].integer);
    }
    buf_release(&key.buf);
}

TEST(fractions_and_large_numbers)
{
    const union cell cells[] = {{.exact = {-1e300, 0}},    {.exact = {-0.1, 0}},
                                {.exact = {-0.0, 0}},      {.exact = {0, 0}},
                                {.exact = {5e-324, 0}},    number_of_whole(INT64_MAX - 1),
                                number_of_whole(INT64_MAX)};
    check(TYPE_DOUBLE, cells, 7);
    check(TYPE_NUMBER, cells, 7);
}

TEST(text_with_any_bytes)
{
    const union cell cells[] = {{.text = bytes_of("", 0)},     {.text = bytes_of("\0", 1)},
                                {.text = bytes_of("\0\0", 2)}, {.text = bytes_of("\1", 1)},
                                {.text = bytes_of("\2", 1)},   {.text = bytes_of("\2\377", 2)}};
    check(TYPE_VARBINARY, cells, 6);
}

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

TEST(integers_are_plain_varints_at_every_length)
{
    for (unsigned bit = 0; bit < 64; bit++) {
        expect_varint(UINT64_C(1) << bit);
        expect_varint(UINT64_MAX >> bit);
        expect_varint(UINT64_C(0x9e3779b97f4a7c15) >> bit);
    }
}
