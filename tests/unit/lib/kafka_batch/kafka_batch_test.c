#include <lz4frame.h>
#include <snappy-c.h>
#include <stdio.h>
#include <stdlib.h>
#include <zstd.h>

#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "lib/gzip/gzip.h"
#include "lib/kafka_batch/internal.h"
#include "tests/support/test.h"

#define BYTES(text) bytes_of(text, sizeof(text) - 1)

enum packing { PLAIN, GZIP, SNAPPY, XERIAL, LZ4, ZSTD, PACKINGS, LZ4_LINKED };
enum { BASE_MS = 1000, XERIAL_BLOCK_BYTES = 32 * 1024 };

/* Key "k" and value "v" at 1,005 ms; no key and no value at 1,009 ms with the header a=bc; empty ones
 * at 999 ms. */
#define THREE                          \
    "\x10\x00\x0a\x00\x02k\x02v\x00"   \
    "\x16\x00\x12\x02\x01\x01\x02\x02" \
    "a\x04"                            \
    "bc"                               \
    "\x0c\x00\x01\x04\x00\x00\x00"

static struct kafka_coder coder;
static struct buf batch;

static int tear_down(void **state)
{
    (void)state;
    kafka_coder_release(&coder);
    buf_release(&batch);
    return 0;
}

#define BATCH_TEST(name) TEST_IN(NULL, tear_down, name)

static void append(struct bytes bytes)
{
    assert_int_equal(buf_append(&batch, bytes.data, bytes.size), STATUS_OK);
}

static void append_snappy(struct bytes plain, bool has_length)
{
    size_t at = batch.size + (has_length ? 4 : 0), size = batch.capacity - at;
    assert_int_equal(
        snappy_compress((const char *)plain.data, plain.size, (char *)batch.data + at, &size),
        SNAPPY_OK);
    if (has_length) {
        put_be32(batch.data + batch.size, (uint32_t)size);
    }
    batch.size = at + size;
}

static void append_packed(enum packing packing, struct bytes plain)
{
    const size_t room = 2 * plain.size + 1024;
    assert_int_equal(buf_reserve(&batch, room), STATUS_OK);
    uint8_t *at = batch.data + batch.size;
    if (packing == GZIP) {
        AUTO(buf_release) struct buf packed = {0};
        assert_int_equal(gzip_pack(plain, &packed), STATUS_OK);
        append(buf_bytes(&packed));
    } else if (packing == SNAPPY) {
        append_snappy(plain, false);
    } else if (packing == XERIAL) {
        append(BYTES("\x82SNAPPY\0\0\0\0\1\0\0\0\1"));
        for (size_t i = 0; i < plain.size; i += XERIAL_BLOCK_BYTES) {
            append_snappy(bytes_of(plain.data + i, min_u64(plain.size - i, XERIAL_BLOCK_BYTES)),
                          true);
        }
    } else if (packing == LZ4 || packing == LZ4_LINKED) {
        const LZ4F_preferences_t wanted = {
            .frameInfo.blockMode = packing == LZ4 ? LZ4F_blockIndependent : LZ4F_blockLinked};
        batch.size += LZ4F_compressFrame(at, room, plain.data, plain.size, &wanted);
    } else if (packing == ZSTD) {
        batch.size += ZSTD_compress(at, room, plain.data, plain.size, 1);
    } else {
        append(plain);
    }
}

/* Its greatest time is -1, as some clients send it. */
static void make(enum packing packing, struct bytes records, uint32_t count)
{
    static const uint8_t types[] = {
        [GZIP] = 1, [SNAPPY] = 2, [XERIAL] = 2, [LZ4] = 3, [ZSTD] = 4, [LZ4_LINKED] = 3};
    uint8_t header[KAFKA_BATCH_HEADER_BYTES] = {[AT_MAGIC] = 2};
    memset(header + AT_MAX_TIME, 0xff, AT_COUNT - AT_MAX_TIME);
    put_be16(header + AT_ATTRIBUTES, types[packing]);
    put_be32(header + AT_LAST_DELTA, count - 1);
    put_be64(header + AT_BASE_TIME, BASE_MS);
    put_be32(header + AT_COUNT, count);
    batch.size = 0;
    append(bytes_of(header, sizeof(header)));
    append_packed(packing, records);
}

static enum status verify(struct kafka_batch *out)
{
    struct error error;
    put_be32(batch.data + AT_LENGTH, (uint32_t)batch.size - AT_LEADER_EPOCH);
    put_be32(batch.data + AT_CRC,
             crc32c(0, batch.data + AT_ATTRIBUTES, batch.size - AT_ATTRIBUTES));
    return kafka_batch_verify(&coder, buf_bytes(&batch), out, &error);
}

static enum status verdict(void)
{
    return verify(&(struct kafka_batch){0});
}

/* Records without keys, with values of these sizes. */
static void make_large(enum packing packing, size_t first, size_t second)
{
    AUTO(free_pointer) uint8_t *zeros = calloc(1, first + second);
    AUTO(buf_release) struct buf built = {0};
    struct kafka_builder b = {.out = &built};
    assert_int_equal(kafka_builder_add(&b, (struct bytes){0}, bytes_of(zeros, first)), STATUS_OK);
    assert_int_equal(kafka_builder_add(&b, (struct bytes){0}, bytes_of(zeros, second)), STATUS_OK);
    make(packing,
         bytes_of(built.data + KAFKA_BATCH_HEADER_BYTES, built.size - KAFKA_BATCH_HEADER_BYTES), 2);
}

BATCH_TEST(every_codec_gives_the_same_records)
{
    for (enum packing packing = PLAIN; packing < PACKINGS; packing++) {
        struct kafka_batch found;
        make(packing, BYTES(THREE), 3);
        assert_int_equal(verify(&found), STATUS_OK);
        assert_true(found.count == 3 && found.has_null_key && found.producer_id == -1);
        assert_int_equal(found.created_max_ms, BASE_MS + 9);
        assert_int_equal(found.plain_bytes, sizeof(THREE) - 1);
        assert_int_equal(found.data_bytes, 5);

        kafka_payload_make(&found, false, batch.data);
        assert_int_equal(kafka_payload_data_bytes(buf_bytes(&batch)), 5);
        struct kafka_records records;
        struct kafka_record r;
        const struct batch_header h = {.count = 3};
        assert_int_equal(kafka_records_open(&coder, &h, buf_bytes(&batch), &records), STATUS_OK);
        assert_true(kafka_records_next(&records, &r) && r.time_ms == BASE_MS + 5);
        assert_true(bytes_equal(r.key, BYTES("k")) && bytes_equal(r.value, BYTES("v")));
        assert_true(kafka_records_next(&records, &r) && r.key.data == NULL && r.value.data == NULL);
        assert_true(kafka_records_next(&records, &r) && r.key.data != NULL && r.value.data != NULL);
        assert_true(r.time_ms == BASE_MS - 1 && records.index == 3);
    }
}

BATCH_TEST(a_cut_stream_is_refused_and_harms_no_later_batch)
{
    for (enum packing packing = PLAIN; packing < PACKINGS; packing++) {
        make(packing, BYTES(THREE), 3);
        const size_t whole = batch.size;
        for (size_t size = KAFKA_BATCH_HEADER_BYTES; size < whole; size++) {
            batch.size = size;
            enum status status = verdict();
            assert_true(status == STATUS_CORRUPT || status == STATUS_INVALID);
            batch.size = whole;
            assert_int_equal(verdict(), STATUS_OK);
        }
        append(BYTES("x"));
        assert_int_equal(verdict(), packing == PLAIN ? STATUS_INVALID : STATUS_CORRUPT);
    }
}

BATCH_TEST(headers_are_refused_as_kafka_does)
{
    static const struct {
        size_t at;
        uint8_t value;
        enum status status;
    } changes[] = {
        {AT_MAGIC, 1, STATUS_INVALID},
        {AT_BASE_OFFSET + 7, 1, STATUS_INVALID},
        {AT_ATTRIBUTES + 1, ATTRIBUTE_CONTROL, STATUS_INVALID},
        {AT_ATTRIBUTES + 1, ATTRIBUTE_TRANSACTIONAL, STATUS_INVALID},
        {AT_ATTRIBUTES + 1, 5, STATUS_UNSUPPORTED},
        {AT_ATTRIBUTES + 1, KAFKA_GZIP, STATUS_CORRUPT},
        {AT_LAST_DELTA + 3, 3, STATUS_INVALID},
        {AT_COUNT + 3, 0, STATUS_INVALID},
        {AT_PRODUCER_ID, 0, STATUS_INVALID},
    };
    for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
        make(PLAIN, BYTES(THREE), 3);
        batch.data[changes[i].at] = changes[i].value;
        assert_int_equal(verdict(), changes[i].status);
    }
    struct kafka_batch found;
    struct error error;
    make(PLAIN, BYTES(THREE), 3);
    assert_int_equal(verdict(), STATUS_OK);
    for (size_t size = 1; size < batch.size; size++) {
        assert_int_equal(kafka_batch_verify(&coder, bytes_of(batch.data, size), &found, &error),
                         STATUS_CORRUPT);
    }
    batch.data[batch.size - 1] ^= 1;
    assert_int_equal(kafka_batch_verify(&coder, buf_bytes(&batch), &found, &error), STATUS_CORRUPT);
    assert_non_null(strstr(error.text, "checksum"));
}

BATCH_TEST(records_must_agree_with_the_header_and_with_themselves)
{
    const struct bytes bad[] = {
        BYTES("\x0c\x00\x00\x02\x01\x01\x00"),                     /* offset delta 1 */
        BYTES("\x0c\x00\x00\x00\x03\x01\x00"),                     /* a key of -2 bytes */
        BYTES("\x0c\x00\x00\x00\x01\x04\x00"),                     /* a value beyond the record */
        BYTES("\x0c\x00\x00\x00\x01\x01\x01"),                     /* -1 headers */
        BYTES("\x10\x00\x00\x00\x01\x01\x02\x01\x01"),             /* a header without a key */
        BYTES("\x0e\x00\x00\x00\x01\x01\x00\x00"),                 /* a byte too many */
        BYTES("\x16\x00\x00\x80\x80\x80\x80\x80\x00\x01\x01\x00"), /* an int of six bytes */
        BYTES("\x01"),
        BYTES(THREE),
    };
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        make(PLAIN, bad[i], 1);
        assert_int_equal(verdict(), STATUS_INVALID);
    }
    make(ZSTD, BYTES(THREE), INT32_MAX);
    assert_int_equal(verdict(), STATUS_INVALID);
}

BATCH_TEST(sizes_are_bounded)
{
    enum { HALF = KAFKA_PLAIN_BYTES_MAX / 2 - 13 }; /* such a record takes 13 bytes more */
    struct kafka_batch found;
    for (enum packing packing = GZIP; packing < PACKINGS; packing++) {
        make_large(packing, HALF, HALF);
        assert_int_equal(verify(&found), STATUS_OK);
        assert_int_equal(found.plain_bytes, KAFKA_PLAIN_BYTES_MAX);
        make_large(packing, HALF, HALF + 1);
        assert_int_equal(verdict(), STATUS_TOO_LARGE);
    }
    make_large(PLAIN, KAFKA_BATCH_BYTES_MAX / 2, KAFKA_BATCH_BYTES_MAX / 2);
    assert_int_equal(verdict(), STATUS_TOO_LARGE);
    make_large(ZSTD, RECORD_BYTES_MAX - record_no_key.size, 1);
    assert_int_equal(verdict(), STATUS_OK);
    make_large(ZSTD, RECORD_BYTES_MAX - record_no_key.size + 1, 1);
    assert_int_equal(verdict(), STATUS_TOO_LARGE);
    make_large(LZ4_LINKED, 100000, 100000);
    assert_int_equal(verdict(), STATUS_CORRUPT);
}

BATCH_TEST(a_fetch_gets_offset_epoch_and_the_right_times)
{
    const struct batch_header h = {.count = 3, .epoch = 7, .append_ms = 5000};
    for (int uses_append_time = 0; uses_append_time < 2; uses_append_time++) {
        AUTO(buf_release) struct buf copy = {0};
        struct kafka_batch found;
        struct kafka_records records;
        struct kafka_record r;
        struct error error;
        make(LZ4, BYTES(THREE), 3);
        assert_int_equal(verify(&found), STATUS_OK);
        kafka_payload_make(&found, uses_append_time, batch.data);
        assert_int_equal(kafka_records_open(&coder, &h, buf_bytes(&batch), &records), STATUS_OK);
        assert_true(kafka_records_next(&records, &r));
        assert_int_equal(r.time_ms, uses_append_time ? 5000 : BASE_MS + 5);
        assert_int_equal(kafka_payload_copy(&h, buf_bytes(&batch), 42, &copy), STATUS_OK);
        assert_int_equal(get_be64(copy.data), 42);
        assert_int_equal(get_be32(copy.data + AT_LEADER_EPOCH), 7);
        assert_int_equal(get_be64(copy.data + AT_MAX_TIME), uses_append_time ? 5000 : BASE_MS + 9);
        put_be64(copy.data, 0);
        assert_int_equal(kafka_batch_verify(&coder, buf_bytes(&copy), &found, &error), STATUS_OK);
        assert_int_equal(found.claims_append_time, uses_append_time);
    }
}

BATCH_TEST(built_batches_verify_and_an_empty_one_ends_where_it_is_told)
{
    struct kafka_builder b = {.out = &batch, .time_ms = 77};
    struct kafka_batch found;
    struct error error;
    append(BYTES("before"));
    for (int i = 0; i < 20000; i++) {
        assert_int_equal(kafka_builder_add(&b, BYTES("k"), BYTES("")), STATUS_OK);
    }
    kafka_builder_finish(&b);
    assert_int_equal(
        kafka_batch_verify(&coder, bytes_of(batch.data + 6, batch.size - 6), &found, &error),
        STATUS_OK);
    assert_true(found.count == 20000 && found.created_max_ms == 77 && !found.has_null_key);

    batch.size = 0;
    assert_int_equal(kafka_batch_append_empty(5, UINT64_C(1) << 40, 3, &batch), STATUS_OK);
    assert_int_equal(batch.size, KAFKA_BATCH_HEADER_BYTES);
    assert_int_equal(get_be64(batch.data) + get_be32(batch.data + AT_LAST_DELTA) + 1, UINT64_C(1)
                                                                                          << 40);
    assert_true((int32_t)get_be32(batch.data + AT_LAST_DELTA) > 0);
}

static void assert_key(struct bytes key, const char *prefix, size_t size)
{
    struct kafka_key_text text;
    const struct record record = kafka_record_convert(&(struct kafka_record){.key = key}, &text);
    assert_int_equal(record.key.size, size);
    assert_memory_equal(record.key.data, prefix, strlen(prefix));
}

TEST(every_key_becomes_a_partition_key)
{
    uint8_t key[PARTITION_KEY_BYTES_MAX];
    assert_key((struct bytes){0}, "\xff", record_no_key.size);
    assert_key(BYTES(""), "\xff", record_no_key.size);
    assert_key(record_no_key, "base64:/wA=", 11);
    for (size_t i = 0; i < sizeof(key); i += 4) {
        put_be32(key + i, 0xf09f908b);
    }
    assert_key(bytes_of(key, sizeof(key)), "\xf0", sizeof(key));
    assert_key(bytes_of(key, 186), "base64:8J+Q", 255);
    assert_key(bytes_of(key, 187), "sha256:", 71);
    memset(key, 'a', sizeof(key));
    assert_key(bytes_of(key, 256), "aaa", 256);
    assert_key(bytes_of(key, 1000), "sha256:41edece42d63e8d9", 71);

    char json[700];
#define CONNECT_KEY(...) bytes_of(json, (size_t)snprintf(json, sizeof(json), __VA_ARGS__))
    assert_key(CONNECT_KEY("{\"schema\":{},\"payload\":{\"id\":7}}"), "{\"schema\"", 32);
    assert_key(CONNECT_KEY("{\"schema\":{%300s},\"payload\":{\"id\":7}}", ""), "{\"id\":7}", 8);
    assert_key(CONNECT_KEY("{\"schema\":{},\"payload\":{\"id\":%300d}}", 7), "sha256:", 71);
    assert_key(CONNECT_KEY("{\"schema\":{%300s},\"payload\":{", ""), "sha256:", 71);
    assert_key(CONNECT_KEY("{\"schema\":{%300s}}", ""), "sha256:", 71);
}

BATCH_TEST(checksums_that_are_derived_are_right_for_any_size)
{
    static const uint8_t value[100000] = {1, 2, 3};
    const struct batch_header h = {.append_ms = 5000};
    for (size_t size = 0; size <= sizeof(value); size += size + 1) {
        struct kafka_builder builder = {.out = &batch, .time_ms = BASE_MS};
        struct kafka_batch verified;
        struct error error;
        AUTO(buf_release) struct buf copy = {0};
        batch.size = 0;
        assert_int_equal(kafka_builder_add(&builder, BYTES("k"), bytes_of(value, size)), STATUS_OK);
        kafka_builder_finish(&builder);
        assert_int_equal(kafka_batch_verify(&coder, buf_bytes(&batch), &verified, &error),
                         STATUS_OK);
        kafka_payload_make(&verified, true, batch.data);
        assert_int_equal(kafka_payload_crc(buf_bytes(&batch)), crc32c(0, batch.data, batch.size));
        assert_int_equal(kafka_payload_copy(&h, buf_bytes(&batch), 0, &copy), STATUS_OK);
        assert_int_equal(get_be64(copy.data + AT_MAX_TIME), h.append_ms);
        assert_int_equal(kafka_batch_verify(&coder, buf_bytes(&copy), &verified, &error),
                         STATUS_OK);
    }
}
