/* Verifying a batch, and taking its records. One record, with zigzag varints:
 *
 *     length   i8 attributes   time delta   offset delta   key   value   count of headers   headers
 *
 * A key or a value is its length, -1 for null, and its bytes. A header is a key and a value. */
#include "base/billing.h"
#include "base/crc32c.h"
#include "base/varint.h"
#include "lib/kafka_batch/internal.h"

enum { INT_BYTES_MAX = 5 };

static_assert((int)KAFKA_BATCH_BYTES_MAX <= (int)BATCH_PAYLOAD_MAX,
              "a payload holds the largest batch");

#define INLINE __attribute__((always_inline)) static inline

/* Java's reader refuses one of more than five bytes. */
INLINE int64_t take_int(struct reader *reader)
{
    const size_t before = reader->rest.size;
    const uint64_t number = reader_varint(reader);
    reader->failed |= before - reader->rest.size > INT_BYTES_MAX;
    return unzigzag(number);
}

/* Java's reader takes every negative length for null, but others only -1. */
INLINE struct bytes take_nullable(struct reader *reader)
{
    const int64_t size = take_int(reader);
    if (size < 0 || (uint64_t)size > reader->rest.size) {
        reader->failed |= size != -1;
        return (struct bytes){0};
    }
    const struct bytes taken = bytes_of(reader->rest.data, (size_t)size);
    reader->rest = bytes_of(taken.data + size, reader->rest.size - taken.size);
    return taken;
}

INLINE bool take_record(struct kafka_records *records, struct kafka_record *out)
{
    struct reader all = reader_of(records->rest);
    const struct bytes body = take_nullable(&all);
    if (all.failed || body.size == 0) {
        return false;
    }
    struct reader reader = reader_of(bytes_of(body.data + 1, body.size - 1));
    const uint64_t delta_ms = (uint64_t)unzigzag(reader_varint(&reader));
    const int64_t delta = take_int(&reader);
    out->time_ms = records->uses_append_time ? records->base_ms
                                             : (int64_t)((uint64_t)records->base_ms + delta_ms);
    out->key = take_nullable(&reader);
    out->value = take_nullable(&reader);
    int64_t headers = take_int(&reader);
    out->header_bytes = 0;
    out->headers = reader.rest;
    out->header_count = (uint32_t)headers;
    for (; headers > 0 && !reader.failed; headers--) {
        const struct bytes name = take_nullable(&reader);
        out->header_bytes += name.size + take_nullable(&reader).size;
        reader.failed |= name.data == NULL;
    }
    if (reader.failed || headers != 0 || reader.rest.size != 0 || delta != records->index) {
        return false;
    }
    records->rest = all.rest;
    records->index++;
    return true;
}

bool kafka_records_next(struct kafka_records *records, struct kafka_record *out)
{
    return take_record(records, out);
}

enum status kafka_records_open(struct kafka_coder *coder, const struct batch_header *h,
                               struct bytes payload, struct kafka_records *out)
{
    if (payload.size < KAFKA_BATCH_HEADER_BYTES) {
        return STATUS_CORRUPT;
    }
    const uint8_t *at = payload.data;
    struct bytes plain;
    enum status status = kafka_decompress(coder, payload, &plain);
    if (status != STATUS_OK) {
        return status == STATUS_NO_MEMORY ? status : STATUS_CORRUPT;
    }
    if (plain.size != get_u32(payload.data) || h->count != get_be32(at + AT_COUNT)) {
        return STATUS_CORRUPT;
    }
    const bool uses_append_time = (get_be16(at + AT_ATTRIBUTES) & ATTRIBUTE_APPEND_TIME) != 0;
    *out = (struct kafka_records){
        .rest = plain,
        .count = h->count,
        .uses_append_time = uses_append_time,
        .base_ms = (int64_t)(uses_append_time ? h->append_ms : get_be64(at + AT_BASE_TIME))};
    return STATUS_OK;
}

/* ---- verifying ---- */

NODISCARD static enum status check_frame(struct bytes bytes, struct error *error)
{
    if (bytes.size == 0) {
        return error_set(error, STATUS_INVALID, "the partition has no record batch");
    }
    const size_t size = bytes.size <= AT_MAGIC
                            ? SIZE_MAX
                            : AT_LEADER_EPOCH + (size_t)get_be32(bytes.data + AT_LENGTH);
    if (size <= bytes.size && bytes.data[AT_MAGIC] != MAGIC) {
        return error_set(error, STATUS_INVALID,
                         "the records have magic %u, and only 2 (Kafka 0.11 and later) is taken",
                         bytes.data[AT_MAGIC]);
    }
    if (size > bytes.size || size < KAFKA_BATCH_HEADER_BYTES) {
        return error_set(error, STATUS_CORRUPT, "the record batch is cut off");
    }
    if (size < bytes.size) {
        return error_set(error, STATUS_INVALID, "a partition takes exactly one record batch");
    }
    if (size > KAFKA_BATCH_BYTES_MAX) {
        return error_set(error, STATUS_TOO_LARGE, "the record batch has %zu bytes, of at most %d",
                         size, KAFKA_BATCH_BYTES_MAX);
    }
    if (get_be32(bytes.data + AT_CRC) !=
        crc32c(0, bytes.data + AT_ATTRIBUTES, size - AT_ATTRIBUTES)) {
        return error_set(error, STATUS_CORRUPT, "the record batch fails its checksum");
    }
    return STATUS_OK;
}

NODISCARD static enum status read_header(struct bytes bytes, struct kafka_batch *out,
                                         struct error *error)
{
    const uint8_t *at = bytes.data;
    const unsigned attributes = get_be16(at + AT_ATTRIBUTES);
    *out = (struct kafka_batch){.bytes = bytes,
                                .compression =
                                    (enum kafka_compression)(attributes & ATTRIBUTE_COMPRESSION),
                                .claims_append_time = (attributes & ATTRIBUTE_APPEND_TIME) != 0,
                                .count = get_be32(at + AT_COUNT),
                                .created_max_ms = -1,
                                .producer_id = (int64_t)get_be64(at + AT_PRODUCER_ID),
                                .producer_epoch = (int16_t)get_be16(at + AT_PRODUCER_EPOCH),
                                .sequence = (int32_t)get_be32(at + AT_SEQUENCE)};
    const char *fault = (attributes & ATTRIBUTE_CONTROL) != 0
                            ? "a producer may not send control batches"
                        : (attributes & ATTRIBUTE_TRANSACTIONAL) != 0 ? "Weir has no transactions"
                        : get_be64(at + AT_BASE_OFFSET) != 0 ? "the batch's base offset must be 0"
                        : (int32_t)out->count <= 0           ? "the batch has no records"
                        : get_be32(at + AT_LAST_DELTA) != out->count - 1
                            ? "the batch's last offset delta does not fit its count of records"
                        : out->producer_id >= 0 && (out->sequence < 0 || out->producer_epoch < 0)
                            ? "the batch has a producer ID, but a negative sequence or epoch"
                            : NULL;
    return fault == NULL ? STATUS_OK : error_set(error, STATUS_INVALID, "%s", fault);
}

bool kafka_batch_peek(struct bytes bytes, struct kafka_batch *out)
{
    return bytes.size >= AT_COUNT + 4 && read_header(bytes, out, &(struct error){0}) == STATUS_OK;
}

/* Other readers take no more of one record, however well it was compressed. */
static bool is_too_large(const struct kafka_record *record)
{
    return record->value.size > RECORD_BYTES_MAX - PARTITION_KEY_BYTES_MAX &&
           record->value.size + kafka_converted_key_bytes(record) > RECORD_BYTES_MAX;
}

NODISCARD static enum status check_records(struct bytes plain, struct kafka_batch *batch,
                                           struct error *error)
{
    struct kafka_records records = {.rest = plain,
                                    .count = batch->count,
                                    .base_ms = (int64_t)get_be64(batch->bytes.data + AT_BASE_TIME)};
    int64_t max_ms = -1, min_ms = INT64_MAX;
    size_t data_bytes = 0, largest = 0, payload_units = 0;
    bool has_null_key = false;
    while (records.index < records.count) {
        struct kafka_record record;
        if (!take_record(&records, &record)) {
            return error_set(error, STATUS_INVALID,
                             "record %u of %u is missing or malformed, or has a wrong offset delta",
                             records.index + 1, records.count);
        }
        if (is_too_large(&record)) {
            return error_set(error, STATUS_TOO_LARGE,
                             "key and value of record %u have more than %d bytes", records.index,
                             RECORD_BYTES_MAX);
        }
        max_ms = record.time_ms > max_ms ? record.time_ms : max_ms;
        min_ms = record.time_ms >= 0 && record.time_ms < min_ms ? record.time_ms : min_ms;
        const size_t bytes = record.key.size + record.value.size + record.header_bytes;
        data_bytes += bytes;
        payload_units += billed_steps(bytes, BILLED_RECORD_BYTES);
        largest = bytes > largest ? bytes : largest;
        has_null_key |= record.key.data == NULL;
    }
    if (records.rest.size != 0) {
        return error_set(error, STATUS_INVALID,
                         "%zu bytes follow the last of the batch's %u records", records.rest.size,
                         records.count);
    }
    batch->plain_bytes = (uint32_t)plain.size;
    batch->data_bytes = (uint32_t)data_bytes;
    batch->payload_units = (uint32_t)payload_units;
    batch->created_max_ms = max_ms;
    batch->created_min_ms = min_ms;
    batch->record_bytes_max = (uint32_t)largest;
    batch->has_null_key = has_null_key;
    return STATUS_OK;
}

enum status kafka_batch_verify(struct kafka_coder *coder, struct bytes bytes,
                               struct kafka_batch *out, struct error *error)
{
    static const char *const names[] = {"none", "gzip", "Snappy", "LZ4", "zstd"};
    enum status status = check_frame(bytes, error);
    if (status == STATUS_OK) {
        status = read_header(bytes, out, error);
    }
    if (status != STATUS_OK) {
        return status;
    }
    struct bytes plain;
    status = kafka_decompress(coder, bytes, &plain);
    if (status == STATUS_UNSUPPORTED) {
        return error_set(error, status, "compression type %u is unknown",
                         (unsigned)out->compression);
    }
    if (status == STATUS_TOO_LARGE) {
        return error_set(error, status, "the records have more than %d bytes once decompressed",
                         KAFKA_PLAIN_BYTES_MAX);
    }
    if (status == STATUS_CORRUPT) {
        return error_set(error, status, "the records do not decompress (%s)",
                         names[out->compression]);
    }
    return status == STATUS_OK ? check_records(plain, out, error)
                               : error_set(error, status, "%s", status_text(status));
}
