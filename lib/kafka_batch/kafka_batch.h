/* Kafka's record batch (magic 2): verified, stored as the payload of a batch, read and built.
 *
 * Its header, big-endian, 61 bytes; the records follow, perhaps compressed:
 *
 *   0 i64 base offset      8 i32 bytes after this field   12 i32 leader epoch   16 i8 magic
 *  17 u32 CRC-32C of all after it                         21 i16 attributes
 *  23 i32 last offset delta   27 i64 base time   35 i64 greatest time
 *  43 i64 producer ID      51 i16 producer epoch          53 i32 sequence       57 i32 count
 *
 * A batch with CODEC_KAFKA (proto/codec/codec.h) has Kafka's count, and Kafka's batch as its payload.
 * The greatest time and the type of time are corrected. The base offset, which is 0 until a Fetch
 * sets it, gives way to two little-endian numbers:
 *
 *   0 u32 plain_bytes      4 u32 data_bytes               as in struct kafka_batch
 *
 * No I/O, no clock. A kafka_coder belongs to one thread at a time. libweir does not link this:
 * brokers convert such batches for it. Times are Unix milliseconds. */
#pragma once

#include "base/bytes.h"
#include "proto/wire/batch.h"

enum {
    KAFKA_BATCH_HEADER_BYTES = 61,
    KAFKA_BATCH_BYTES_MAX = 10 * 1024 * 1024,  /* as it comes, with its header */
    KAFKA_PLAIN_BYTES_MAX = BATCH_PAYLOAD_MAX, /* of its records, decompressed */
    KAFKA_RECORD_BYTES_MIN = 7,
    KAFKA_BATCH_RECORDS_MAX = KAFKA_PLAIN_BYTES_MAX / KAFKA_RECORD_BYTES_MIN,
    KAFKA_RECORD_OVERHEAD_MAX = 32, /* of kafka_builder_add(), beside key and value */
};

enum kafka_compression { KAFKA_UNCOMPRESSED, KAFKA_GZIP, KAFKA_SNAPPY, KAFKA_LZ4, KAFKA_ZSTD };

/* What is worth keeping between calls. Zeroed it is ready. */
struct kafka_coder {
    void *zstd, *lz4;
    struct buf plain;
};

void kafka_coder_release(struct kafka_coder *coder);

/* ---- what a producer sends ---- */

struct kafka_batch {
    struct bytes bytes; /* all of it, borrowed */
    enum kafka_compression compression;
    bool claims_append_time;   /* Kafka answers INVALID_TIMESTAMP, unless the topic has that type */
    bool has_null_key;         /* Kafka answers INVALID_RECORD if the topic is compacted */
    uint32_t count;            /* 1 to KAFKA_BATCH_RECORDS_MAX */
    uint32_t plain_bytes;      /* of its records, decompressed */
    uint32_t data_bytes;       /* of their keys, values and headers: what usage counts */
    uint32_t payload_units;    /* of the same, as Kinesis bills records */
    int64_t created_max_ms;    /* computed from the records; negative if none has a time */
    int64_t created_min_ms;    /* of those that have a time; INT64_MAX if none has */
    uint32_t record_bytes_max; /* of the largest record's key, value and headers */
    int64_t producer_id;       /* negative: none. Else epoch and sequence are not negative */
    int16_t producer_epoch;
    int32_t sequence;
};

/* Checks that `bytes` is exactly one batch that every reader can read. Takes any bytes, and never
 * needs more memory than KAFKA_PLAIN_BYTES_MAX and a block of LZ4. *error names the cause:
 *
 * CORRUPT      CORRUPT_MESSAGE: it is cut off, fails its checksum, or does not decompress
 * INVALID      INVALID_RECORD: an older format, several batches, a control or transactional one, a
 *              malformed record, or counts and offsets that disagree
 * TOO_LARGE    MESSAGE_TOO_LARGE: beyond the limits above, or a record beyond RECORD_BYTES_MAX
 * UNSUPPORTED  UNSUPPORTED_COMPRESSION_TYPE
 * NO_MEMORY */
NODISCARD enum status kafka_batch_verify(struct kafka_coder *coder, struct bytes bytes,
                                         struct kafka_batch *out, struct error *error);

/* What the header of any bytes claims: only the producer, its sequence and the count are of use. False:
 * it is no header that a producer may send. */
bool kafka_batch_peek(struct bytes bytes, struct kafka_batch *out);

/* ---- the stored payload ---- */

/* Turns a verified batch into a payload of the same size. `at` is batch->bytes, or a copy.
 * `uses_append_time`: the topic has LogAppendTime, so these records will always have the append time
 * of the stored batch. */
void kafka_payload_make(const struct kafka_batch *batch, bool uses_append_time, uint8_t *at);

/* The CRC-32C of all of such a payload. It follows from Kafka's own, without a pass over the records. */
uint32_t kafka_payload_crc(struct bytes payload);

/* What follows takes a decrypted payload whose CRC was checked, and the header of its batch. */

/* codec_plain_bytes() gives the other number. */
static inline uint32_t kafka_payload_data_bytes(struct bytes payload)
{
    return payload.size < KAFKA_BATCH_HEADER_BYTES ? 0 : get_u32(payload.data + 4);
}

/* The greatest time of its records, as Kafka's readers see it. */
int64_t kafka_payload_greatest_ms(const struct batch_header *h, struct bytes payload);

/* Appends the batch for a Fetch, with its offset, h->epoch and perhaps h->append_ms.
 * CORRUPT, NO_MEMORY: `out` is as before. */
NODISCARD enum status kafka_payload_copy(const struct batch_header *h, struct bytes payload,
                                         uint64_t base_offset, struct buf *out);

/* Borrowed from the payload or the coder. A null key or value has no `data`. */
struct kafka_record {
    struct bytes key, value;
    int64_t time_ms;      /* as Kafka's readers see it */
    size_t header_bytes;  /* of its headers' keys and values */
    struct bytes headers; /* for headers_next() of proto/wire/details.h */
    uint32_t header_count;
};

/* The records of one batch. They are valid until the coder's next use. */
struct kafka_records {
    struct bytes rest;
    uint32_t index, count; /* of the next one, and of all */
    bool uses_append_time;
    int64_t base_ms;
};

/* CORRUPT, NO_MEMORY. */
NODISCARD enum status kafka_records_open(struct kafka_coder *coder, const struct batch_header *h,
                                         struct bytes payload, struct kafka_records *out);

/* While `index` is below `count`. False: it is malformed, which no verified one is. */
NODISCARD bool kafka_records_next(struct kafka_records *records, struct kafka_record *out);

/* ---- for other readers ---- */

struct kafka_key_text {
    uint8_t bytes[PARTITION_KEY_MAX];
};

/* The record as all readers but Kafka's get it. Its key may be in *text.
 *
 *     UTF-8 of 1 to 256 characters    that partition key
 *     null or empty                   record_no_key
 *     longer JSON of Kafka Connect    its payload without the schema, if that is short enough
 *     other keys up to 186 bytes      "base64:/w=="
 *     longer ones                     "sha256:" and 64 hexadecimal digits */
struct record kafka_record_convert(const struct kafka_record *record, struct kafka_key_text *text);

/* ---- building, for Kafka's readers ---- */

/* A batch at the end of `out`. `time_ms` is both its base time and its greatest time. The caller sets the
 * first five fields and zeroes the others. */
struct kafka_builder {
    struct buf *out;
    uint64_t base_offset;
    uint32_t leader_epoch;
    uint64_t time_ms;
    bool uses_append_time;
    uint32_t count;
    size_t begin; /* of the batch in `out` */
    enum kafka_compression compression;
};

/* A key or value without `data` is null. NO_MEMORY: builder and buffer are as before. */
NODISCARD enum status kafka_builder_add(struct kafka_builder *b, struct bytes key,
                                        struct bytes value);

/* The same for a record with its own time and headers. kafka_payload_make() corrects the greatest time. */
NODISCARD enum status kafka_builder_add_record(struct kafka_builder *b,
                                               const struct kafka_record *record);
/* After the last record: compresses them with zstd, unless they do not shrink or memory lacks. */
void kafka_builder_compress(struct kafka_builder *b);

/* Completes the header. Without records nothing is written. */
void kafka_builder_finish(struct kafka_builder *b);

/* Of a whole batch that one of these functions has appended. */
size_t kafka_batch_size(const uint8_t *at);

/* Appends a batch without records that ends at `end_offset`, which is above `base_offset`. It covers
 * the last 2^31 - 1 of these offsets at most. NO_MEMORY. */
NODISCARD enum status kafka_batch_append_empty(uint64_t base_offset, uint64_t end_offset,
                                               uint32_t leader_epoch, struct buf *out);
