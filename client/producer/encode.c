#include "client/producer/encode.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/crc32c.h"

void encoder_release(struct encoder *encoder)
{
    coder_release(&encoder->coder);
    kpl_builder_release(&encoder->kpl);
    batch_builder_release(&encoder->records);
}

void encoded_release(struct encoded *encoded)
{
    buf_release(&encoded->bytes);
    free(encoded->first);
    *encoded = (struct encoded){0};
}

static struct bytes payload_of(const struct batch_builder *builder)
{
    return bytes_of(builder->buf.data + BATCH_HEADER_BYTES, builder->buf.size - BATCH_HEADER_BYTES);
}

/* ---- aggregation ---- */

/* User records that will be one record: from `first` on. */
struct run {
    struct encoder *encoder;
    struct record head; /* the first one */
    uint32_t first;
    struct encoded *out;
};

/* A run of one goes as it is: nothing to gain. Its aggregated record lands where its first user
 * record would; all of a batch are of one shard. */
NODISCARD static enum status end_run(struct run *run)
{
    struct kpl_builder *kpl = &run->encoder->kpl;
    struct record record = run->head;
    enum status status = STATUS_OK;
    if (kpl->count == 0) {
        return STATUS_OK;
    }
    if (kpl->count > 1) {
        if (!record.has_hash_key) {
            record.hash_key = hash_key_of_partition_key(record.key);
            record.has_hash_key = true;
        }
        record.key = bytes_of("a", 1);
        status = kpl_builder_finish(kpl, &record.data);
    }
    if (status == STATUS_OK) {
        status = batch_builder_add(&run->encoder->records, &record);
    }
    if (status == STATUS_OK) {
        run->out->first[run->out->count++] = run->first;
        kpl_builder_reset(kpl);
    }
    return status;
}

/* One that is too large for an aggregated record is a run of its own, as it is. */
NODISCARD static enum status add_alone(struct run *run, const struct record *record, uint32_t index)
{
    enum status status = batch_builder_add(&run->encoder->records, record);
    if (status == STATUS_OK) {
        run->out->first[run->out->count++] = index;
    }
    return status;
}

NODISCARD static enum status add_to_run(struct run *run, const struct record *record,
                                        uint32_t index, size_t max_bytes)
{
    struct kpl_builder *kpl = &run->encoder->kpl;
    enum status status = kpl_builder_add(kpl, record, max_bytes);
    if (status == STATUS_BUSY && kpl->count > 0) {
        status = end_run(run);
        if (status == STATUS_OK) {
            status = kpl_builder_add(kpl, record, max_bytes);
        }
    }
    if (status == STATUS_BUSY) {
        return add_alone(run, record, index);
    }
    if (status == STATUS_OK && kpl->count == 1) {
        run->head = *record;
        run->first = index;
    }
    return status;
}

/* Into encoder->records and out->first. On anything but OK nothing of it is of use. */
NODISCARD static enum status aggregate(struct encoder *encoder, size_t max_bytes,
                                       const struct batch_builder *gathered, struct encoded *out)
{
    struct run run = {.encoder = encoder, .out = out};
    struct bytes rest = payload_of(gathered);
    kpl_builder_reset(&encoder->kpl);
    batch_builder_reset(&encoder->records);
    out->first = malloc(gathered->count * sizeof(*out->first));
    enum status status = out->first != NULL ? STATUS_OK : STATUS_NO_MEMORY;
    for (uint32_t i = 0; status == STATUS_OK && i < gathered->count; i++) {
        struct record record;
        CHECK(record_next(&rest, &record) == STATUS_OK); /* we have built it */
        status = add_to_run(&run, &record, i, max_bytes);
    }
    return status == STATUS_OK ? end_run(&run) : status;
}

/* ---- the whole ---- */

NODISCARD static enum status add_room_for_header(struct buf *bytes)
{
    enum status status = buf_reserve(bytes, BATCH_HEADER_BYTES);
    if (status == STATUS_OK) {
        memset(bytes->data, 0, BATCH_HEADER_BYTES);
        bytes->size = BATCH_HEADER_BYTES;
    }
    return status;
}

/* Into out->bytes. */
NODISCARD static enum status compress(struct encoder *encoder, enum codec codec,
                                      struct bytes payload, struct encoded *out)
{
    enum status status = add_room_for_header(&out->bytes);
    if (status == STATUS_OK) {
        status = codec_compress(&encoder->coder, codec, payload, &out->bytes);
    }
    if (status != STATUS_OK) {
        buf_release(&out->bytes);
        return status;
    }
    out->codec = codec;
    return STATUS_OK;
}

static void forget_aggregation(const struct batch_builder *gathered, struct encoded *out)
{
    free(out->first);
    out->first = NULL;
    out->count = gathered->count;
}

void encode_batch(struct encoder *encoder, const struct encoding *encoding,
                  const struct batch_builder *gathered, struct encoded *out)
{
    const struct batch_builder *from = gathered;
    struct encoded encoded = {0};
    bool aggregated = false;
    if (encoding->transcode == NULL && encoding->aggregate_bytes > 0 && gathered->count > 1) {
        aggregated =
            aggregate(encoder, encoding->aggregate_bytes, gathered, &encoded) == STATUS_OK &&
            encoded.count < gathered->count;
    }
    if (aggregated) {
        from = &encoder->records;
    } else {
        forget_aggregation(gathered, &encoded);
    }
    if (encoding->transcode != NULL) {
        CHECK(add_room_for_header(&encoded.bytes) == STATUS_OK); /* it has no other form */
        encoding->transcode(payload_of(gathered), encoding->codec != CODEC_NONE, &encoded.bytes);
        encoded.codec = CODEC_KAFKA;
    }
    bool compressed = encoding->transcode == NULL && encoding->codec != CODEC_NONE &&
                      compress(encoder, encoding->codec, payload_of(from), &encoded) == STATUS_OK;
    if (aggregated && !compressed) {
        encoded.bytes = encoder->records.buf; /* with a header's room */
        encoder->records = (struct batch_builder){0};
    }
    if (encoded.bytes.size > 0) {
        encoded.payload_crc = crc32c(0, encoded.bytes.data + BATCH_HEADER_BYTES,
                                     encoded.bytes.size - BATCH_HEADER_BYTES);
    }
    *out = encoded;
}

struct bytes encoded_finish(struct encoded *encoded, struct batch_builder *gathered,
                            const struct batch_name *name)
{
    bool is_gathered = encoded->bytes.size == 0;
    struct bytes batch =
        is_gathered ? batch_builder_finish(gathered, name->producer_id, name->epoch, name->sequence)
                    : buf_bytes(&encoded->bytes);
    struct batch_header h = {
        .payload_crc = encoded->payload_crc,
        .payload_bytes = (uint32_t)(batch.size - BATCH_HEADER_BYTES),
        .count = encoded->count,
        .codec = (uint8_t)encoded->codec,
        .producer_id = name->producer_id,
        .producer_epoch = name->epoch,
        .producer_seq = name->sequence,
    };
    if (is_gathered) {
        CHECK(batch_header_decode(batch, &h) == STATUS_OK); /* we have built it */
    }
    memcpy(h.dedup_token, name->token, sizeof(h.dedup_token));
    batch_header_encode(&h, is_gathered ? gathered->buf.data : encoded->bytes.data);
    return batch;
}

struct encoded_place encoded_place(const struct encoded *encoded, uint32_t gathered_count,
                                   uint32_t record, uint32_t *wire)
{
    if (encoded->first == NULL) {
        return (struct encoded_place){.index = record};
    }
    while (*wire + 1 < encoded->count && encoded->first[*wire + 1] <= record) {
        (*wire)++;
    }
    uint32_t first = encoded->first[*wire];
    uint32_t end = *wire + 1 < encoded->count ? encoded->first[*wire + 1] : gathered_count;
    return (struct encoded_place){
        .index = *wire, .aggregated = end - first > 1, .sub_sequence = record - first};
}
