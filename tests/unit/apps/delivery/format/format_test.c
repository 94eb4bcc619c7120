#include "apps/delivery/format/format.h"

#include <stdio.h>
#include <stdlib.h>

#include <zlib.h>
#include <zstd.h>

#include "base/cleanup.h"
#include "tests/support/test.h"

static void assert_hex(enum format_kind kind, const char *text, const char *expected)
{
    AUTO(buf_release) struct buf out = {0};
    char hex[200] = "";
    assert_int_equal(format_pack(kind, bytes_of_string(text), &out), STATUS_OK);
    for (size_t i = 0; i < out.size; i++) {
        (void)snprintf(hex + 2 * i, 3, "%02x", out.data[i]);
    }
    assert_string_equal(hex, expected);
}

/* What snappy-java and Hadoop's codec write. */
TEST(snappy_is_framed_as_java_programs_read_it)
{
    assert_hex(FORMAT_SNAPPY, "hello hello",
               "82534e415050590000000001000000010000000d0b2868656c6c6f2068656c6c6f");
    assert_hex(FORMAT_HADOOP_SNAPPY, "hello hello", "0000000b0000000d0b2868656c6c6f2068656c6c6f");
}

/* Larger than any step of the compressors. */
static struct buf text(void)
{
    struct buf out = {0};
    char line[64];
    for (int i = 0; i < 100000; i++) {
        int length = snprintf(line, sizeof(line), "{\"number\": %d, \"word\": \"weir\"}\n", i);
        assert_int_equal(buf_append(&out, line, (size_t)length), STATUS_OK);
    }
    return out;
}

TEST(gzip_and_zstd_give_back_what_went_in)
{
    AUTO(buf_release) struct buf in = text();
    AUTO(buf_release) struct buf gzip = {0}, zstd = {0};
    AUTO(free_pointer) uint8_t *back = malloc(in.size + 1);
    assert_int_equal(format_pack(FORMAT_GZIP, buf_bytes(&in), &gzip), STATUS_OK);
    z_stream stream = {.next_in = gzip.data,
                       .avail_in = (uInt)gzip.size,
                       .next_out = back,
                       .avail_out = (uInt)in.size + 1};
    assert_int_equal(inflateInit2(&stream, 15 + 16), Z_OK);
    assert_int_equal(inflate(&stream, Z_FINISH), Z_STREAM_END);
    assert_int_equal(inflateEnd(&stream), Z_OK);
    assert_int_equal(stream.total_out, in.size);
    assert_memory_equal(back, in.data, in.size);
    assert_int_equal(format_pack(FORMAT_ZSTD, buf_bytes(&in), &zstd), STATUS_OK);
    assert_int_equal(ZSTD_decompress(back, in.size, zstd.data, zstd.size), in.size);
    assert_memory_equal(back, in.data, in.size);
    assert_true(gzip.size < in.size / 4 && zstd.size < in.size / 4);
}

TEST(nothing_packs_to_something_that_can_be_read)
{
    static const size_t sizes[FORMAT_COUNT] = {0, 20, 120, 9, 16, 0};
    for (size_t i = 0; i < FORMAT_COUNT; i++) {
        AUTO(buf_release) struct buf out = {0};
        assert_int_equal(format_pack((enum format_kind)i, bytes_of("", 0), &out), STATUS_OK);
        assert_int_equal(out.size, sizes[i]);
    }
}

/* Read by the system's own unzip in tests/integration/delivery.py, too. */
TEST(a_zip_file_has_one_entry)
{
    AUTO(buf_release) struct buf out = {0};
    assert_int_equal(format_pack(FORMAT_ZIP, bytes_of_string("hello hello"), &out), STATUS_OK);
    assert_memory_equal(out.data, "PK\3\4", 4);
    assert_int_equal(get_u32(out.data + 22), 11);
    assert_int_equal(get_u16(out.data + out.size - 12), 1);
    assert_memory_equal(out.data + get_u32(out.data + out.size - 6), "PK\1\2", 4);
}
