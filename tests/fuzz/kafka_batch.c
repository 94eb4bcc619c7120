/* Kafka's record batch. Whatever a leader takes, every reader can have. */
#include "base/cleanup.h"
#include "base/crc32c.h"
#include "lib/kafka_batch/internal.h"
#include "tests/fuzz/fuzz.h"

static void read_stored(struct kafka_coder *coder, const struct kafka_batch *batch,
                        struct bytes payload)
{
    const struct batch_header h = {.count = batch->count, .append_ms = 1};
    AUTO(batch_builder_release) struct batch_builder native = {0};
    struct kafka_records records;
    CHECK(kafka_records_open(coder, &h, payload, &records) == STATUS_OK);
    while (records.index < records.count) {
        struct kafka_record record;
        struct kafka_key_text text;
        CHECK(kafka_records_next(&records, &record));
        const struct record converted = kafka_record_convert(&record, &text);
        batch_builder_reset(&native);
        CHECK(batch_builder_add(&native, &converted) == STATUS_OK);
    }
    AUTO(buf_release) struct buf copy = {0};
    struct kafka_batch again;
    struct error error;
    CHECK(kafka_payload_copy(&h, payload, 0, &copy) == STATUS_OK);
    CHECK(kafka_batch_verify(coder, buf_bytes(&copy), &again, &error) == STATUS_OK);
    CHECK(again.created_max_ms == batch->created_max_ms && again.data_bytes == batch->data_bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct kafka_coder coder; /* one input must not harm the next */
    struct kafka_batch batch;
    struct error error;
    status_ignore(kafka_batch_verify(&coder, bytes_of(data, size), &batch, &error), "any bytes");
    AUTO(buf_release) struct buf mended = {0};
    if (size < KAFKA_BATCH_HEADER_BYTES || buf_append(&mended, data, size) != STATUS_OK) {
        return 0;
    }
    put_be32(mended.data + AT_LENGTH, (uint32_t)size - AT_LEADER_EPOCH);
    put_be32(mended.data + AT_CRC, crc32c(0, data + AT_ATTRIBUTES, size - AT_ATTRIBUTES));
    if (kafka_batch_verify(&coder, buf_bytes(&mended), &batch, &error) == STATUS_OK) {
        CHECK(batch.count <= KAFKA_BATCH_RECORDS_MAX && batch.data_bytes < batch.plain_bytes);
        kafka_payload_make(&batch, size % 2 == 0, mended.data);
        CHECK(kafka_payload_crc(buf_bytes(&mended)) == crc32c(0, mended.data, size));
        read_stored(&coder, &batch, buf_bytes(&mended));
    }
    return 0;
}
