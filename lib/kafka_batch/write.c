/* The stored payload, its copy for a Fetch, and new batches. */
#include <zstd.h>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/varint.h"
#include "lib/kafka_batch/internal.h"

static uint32_t crc_through_times(const uint8_t *at)
{
    return crc32c(0, at + AT_ATTRIBUTES, AT_PRODUCER_ID - AT_ATTRIBUTES);
}

/* Of a batch whose checksum is right, and stays so. */
static void change_times(uint8_t *at, size_t size, bool uses_append_time, uint64_t max_ms)
{
    const uint32_t before = crc_through_times(at);
    const unsigned others = get_be16(at + AT_ATTRIBUTES) & ~(unsigned)ATTRIBUTE_APPEND_TIME;
    put_be16(at + AT_ATTRIBUTES,
             (uint16_t)(others | (uses_append_time ? ATTRIBUTE_APPEND_TIME : 0)));
    put_be64(at + AT_MAX_TIME, max_ms);
    put_be32(at + AT_CRC, crc32c_again(crc_through_times(at), at + AT_PRODUCER_ID,
                                       size - AT_PRODUCER_ID, before, get_be32(at + AT_CRC)));
}

void kafka_payload_make(const struct kafka_batch *batch, bool uses_append_time, uint8_t *at)
{
    put_u32(at, batch->plain_bytes);
    put_u32(at + 4, batch->data_bytes);
    if (batch->claims_append_time != uses_append_time ||
        get_be64(at + AT_MAX_TIME) != (uint64_t)batch->created_max_ms) {
        change_times(at, batch->bytes.size, uses_append_time, (uint64_t)batch->created_max_ms);
    }
}

uint32_t kafka_payload_crc(struct bytes payload)
{
    CHECK(payload.size >= KAFKA_BATCH_HEADER_BYTES);
    return crc32c_again(crc32c(0, payload.data, AT_ATTRIBUTES), payload.data + AT_ATTRIBUTES,
                        payload.size - AT_ATTRIBUTES, 0, get_be32(payload.data + AT_CRC));
}

int64_t kafka_payload_greatest_ms(const struct batch_header *h, struct bytes payload)
{
    if (payload.size < KAFKA_BATCH_HEADER_BYTES) {
        return -1;
    }
    bool uses_append_time = (get_be16(payload.data + AT_ATTRIBUTES) & ATTRIBUTE_APPEND_TIME) != 0;
    return (int64_t)(uses_append_time ? h->append_ms : get_be64(payload.data + AT_MAX_TIME));
}

enum status kafka_payload_copy(const struct batch_header *h, struct bytes payload,
                               uint64_t base_offset, struct buf *out)
{
    if (payload.size < KAFKA_BATCH_HEADER_BYTES) {
        return STATUS_CORRUPT;
    }
    const size_t size = payload.size;
    enum status status = buf_append(out, payload.data, size);
    if (status != STATUS_OK) {
        return status;
    }
    uint8_t *at = out->data + out->size - size;
    put_be64(at + AT_BASE_OFFSET, base_offset);
    put_be32(at + AT_LEADER_EPOCH, h->epoch);
    if ((get_be16(at + AT_ATTRIBUTES) & ATTRIBUTE_APPEND_TIME) != 0) {
        change_times(at, size, true, h->append_ms);
    }
    return STATUS_OK;
}

/* ---- building ---- */

size_t kafka_batch_size(const uint8_t *at)
{
    return AT_LEADER_EPOCH + (size_t)get_be32(at + AT_LENGTH);
}

static uint64_t length_of(struct bytes nullable)
{
    return zigzag(nullable.data == NULL ? -1 : (int64_t)nullable.size);
}

static uint8_t *put_nullable(uint8_t *at, struct bytes nullable)
{
    at = put_varint(at, length_of(nullable));
    if (nullable.size > 0) {
        memcpy(at, nullable.data, nullable.size);
    }
    return at + nullable.size;
}

enum status kafka_builder_add_record(struct kafka_builder *b, const struct kafka_record *record)
{
    enum { TIME_AND_HEADERS_BYTES_MAX = 16 };
    const struct bytes key = record->key, value = record->value, headers = record->headers;
    const size_t header = b->count == 0 ? KAFKA_BATCH_HEADER_BYTES : 0;
    enum status status =
        buf_reserve(b->out, header + KAFKA_RECORD_OVERHEAD_MAX + TIME_AND_HEADERS_BYTES_MAX +
                                key.size + value.size + headers.size);
    if (status != STATUS_OK) {
        return status;
    }
    if (b->count == 0) {
        b->begin = b->out->size;
    }
    const uint64_t time = zigzag((int64_t)((uint64_t)record->time_ms - b->time_ms));
    const uint64_t delta = zigzag(b->count), header_count = zigzag(record->header_count);
    const size_t size = 1 + varint_bytes(time) + varint_bytes(delta) +
                        varint_bytes(length_of(key)) + key.size + varint_bytes(length_of(value)) +
                        value.size + varint_bytes(header_count) + headers.size;
    uint8_t *at = put_varint(b->out->data + b->out->size + header, zigzag((int64_t)size));
    *at++ = 0; /* attributes */
    at = put_nullable(put_nullable(put_varint(put_varint(at, time), delta), key), value);
    at = put_varint(at, header_count);
    if (headers.size > 0) {
        memcpy(at, headers.data, headers.size);
    }
    b->out->size = (size_t)(at - b->out->data) + headers.size;
    b->count++;
    return STATUS_OK;
}

enum status kafka_builder_add(struct kafka_builder *b, struct bytes key, struct bytes value)
{
    const struct kafka_record record = {.key = key, .value = value, .time_ms = (int64_t)b->time_ms};
    return kafka_builder_add_record(b, &record);
}

void kafka_builder_compress(struct kafka_builder *b)
{
    enum { LEVEL = 1 };
    CHECK(b->count > 0 && b->compression == KAFKA_UNCOMPRESSED);
    const size_t begin = b->begin + KAFKA_BATCH_HEADER_BYTES, plain_bytes = b->out->size - begin;
    if (buf_reserve(b->out, plain_bytes) != STATUS_OK) {
        return;
    }
    uint8_t *records = b->out->data + begin;
    size_t size = ZSTD_compress(records + plain_bytes, plain_bytes, records, plain_bytes, LEVEL);
    if (!ZSTD_isError(size)) {
        memcpy(records, records + plain_bytes, size);
        b->out->size = begin + size;
        b->compression = KAFKA_ZSTD;
    }
}

static void put_header(const struct kafka_builder *b, uint32_t offsets)
{
    uint8_t *at = b->out->data + b->begin;
    const size_t size = b->out->size - b->begin;
    put_be64(at + AT_BASE_OFFSET, b->base_offset);
    put_be32(at + AT_LENGTH, (uint32_t)(size - AT_LEADER_EPOCH));
    put_be32(at + AT_LEADER_EPOCH, b->leader_epoch);
    at[AT_MAGIC] = MAGIC;
    put_be16(at + AT_ATTRIBUTES,
             (uint16_t)(b->compression | (b->uses_append_time ? ATTRIBUTE_APPEND_TIME : 0)));
    put_be32(at + AT_LAST_DELTA, offsets - 1);
    put_be64(at + AT_BASE_TIME, b->time_ms);
    put_be64(at + AT_MAX_TIME, b->time_ms);
    memset(at + AT_PRODUCER_ID, 0xff, AT_COUNT - AT_PRODUCER_ID); /* all three are -1 */
    put_be32(at + AT_COUNT, b->count);
    put_be32(at + AT_CRC, crc32c(0, at + AT_ATTRIBUTES, size - AT_ATTRIBUTES));
}

void kafka_builder_finish(struct kafka_builder *b)
{
    if (b->count > 0) {
        put_header(b, b->count);
    }
}

enum status kafka_batch_append_empty(uint64_t base_offset, uint64_t end_offset,
                                     uint32_t leader_epoch, struct buf *out)
{
    CHECK(base_offset < end_offset);
    enum status status = buf_reserve(out, KAFKA_BATCH_HEADER_BYTES);
    if (status == STATUS_OK) {
        const uint32_t offsets = (uint32_t)min_u64(end_offset - base_offset, INT32_MAX);
        const struct kafka_builder b = {.out = out,
                                        .base_offset = end_offset - offsets,
                                        .leader_epoch = leader_epoch,
                                        .time_ms = UINT64_MAX, /* -1: none */
                                        .begin = out->size};
        out->size += KAFKA_BATCH_HEADER_BYTES;
        put_header(&b, offsets);
    }
    return status;
}
