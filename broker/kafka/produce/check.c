#include <inttypes.h>

#include "broker/kafka/produce/private.h"
#include "lib/kafka_topic/settings.h"
#include "proto/codec/codec.h"

enum {
    STORAGE_ERROR_VERSION = 4, /* of Produce, from which clients know that error */
    ZSTD_VERSION = 7,
};

#define REFUSE(code, ...) ((void)error_set(error, STATUS_INVALID, __VA_ARGS__), (code))

static enum kafka_error error_of_verification(enum status status)
{
    switch ((int)status) {
    case STATUS_CORRUPT:
        return KAFKA_CORRUPT_MESSAGE;
    case STATUS_INVALID:
        return KAFKA_INVALID_RECORD;
    case STATUS_TOO_LARGE:
        return KAFKA_MESSAGE_TOO_LARGE;
    case STATUS_UNSUPPORTED:
        return KAFKA_UNSUPPORTED_COMPRESSION_TYPE;
    default:
        return KAFKA_UNKNOWN_SERVER_ERROR;
    }
}

static enum kafka_error check_contents(const struct produce_rules *rules,
                                       const struct kafka_batch *batch, struct error *error)
{
    if (batch->compression == KAFKA_ZSTD && rules->version < ZSTD_VERSION) {
        return REFUSE(KAFKA_UNSUPPORTED_COMPRESSION_TYPE, "zstd needs version %d of Produce",
                      ZSTD_VERSION);
    }
    const struct kafka_admission wanted = kafka_admission_of(rules->topic);
    if (batch->compression != KAFKA_UNCOMPRESSED && batch->record_bytes_max > wanted.record_bytes) {
        return REFUSE(KAFKA_INVALID_RECORD,
                      "a record has %" PRIu32
                      " bytes, and the topic's max.decompressed.message.bytes is %" PRId64,
                      batch->record_bytes_max, wanted.record_bytes);
    }
    if (batch->has_null_key && wanted.needs_keys) {
        return REFUSE(KAFKA_INVALID_RECORD,
                      "a topic with cleanup.policy=compact takes no record without a key");
    }
    if (batch->producer_id == 0) { /* in a stored header it means none */
        return REFUSE(KAFKA_UNKNOWN_PRODUCER_ID, "InitProducerId never returns the producer ID 0");
    }
    if (rules->topic->log_append_time) {
        return KAFKA_NONE;
    }
    if (batch->claims_append_time) {
        return REFUSE(KAFKA_INVALID_TIMESTAMP, "a producer may not set the type LogAppendTime");
    }
    const int64_t now_ms = (int64_t)rules->wall_ms;
    if (batch->created_max_ms > now_ms && batch->created_max_ms - now_ms > wanted.after_ms) {
        return REFUSE(KAFKA_INVALID_TIMESTAMP,
                      "the timestamp %" PRId64 " is ahead of the broker's, %" PRId64
                      ", by more than message.timestamp.after.max.ms",
                      batch->created_max_ms, now_ms);
    }
    if (batch->created_min_ms < now_ms - wanted.before_ms) {
        return REFUSE(KAFKA_INVALID_TIMESTAMP,
                      "the timestamp %" PRId64 " is behind the broker's, %" PRId64
                      ", by more than message.timestamp.before.max.ms",
                      batch->created_min_ms, now_ms);
    }
    return KAFKA_NONE;
}

static void describe(const struct kafka_batch *batch, bool uses_append_time, struct api_batch *out)
{
    out->payload = batch->bytes;
    out->header = (struct batch_header){
        .payload_crc = kafka_payload_crc(batch->bytes),
        .payload_bytes = (uint32_t)batch->bytes.size,
        .count = batch->count,
        .codec = CODEC_KAFKA,
    };
    if (batch->producer_id > 0) {
        out->header.producer_id = (uint64_t)batch->producer_id;
        out->header.producer_epoch = (uint16_t)batch->producer_epoch;
        out->header.producer_seq = (uint32_t)batch->sequence;
    }
    out->data_bytes = batch->data_bytes;
    out->payload_units = batch->payload_units;
    out->has_created_ms = !uses_append_time;
    out->created_ms = batch->created_max_ms < 0 ? 0 : (uint64_t)batch->created_max_ms;
}

enum kafka_error produce_check(struct kafka_coder *coder, const struct produce_rules *rules,
                               struct bytes batch, uint64_t *decompressed, struct api_batch *out,
                               struct error *error)
{
    if (batch.size == 0) {
        return REFUSE(KAFKA_INVALID_RECORD, "the partition has no record batch");
    }
    if (batch.size > rules->topic->max_message_bytes) {
        return REFUSE(KAFKA_MESSAGE_TOO_LARGE,
                      "the batch has %zu bytes, and the topic's max.message.bytes is %" PRIu32,
                      batch.size, rules->topic->max_message_bytes);
    }
    struct kafka_batch verified;
    enum status status = kafka_batch_verify(coder, batch, &verified, error);
    *decompressed += status == STATUS_OK ? verified.plain_bytes : KAFKA_PLAIN_BYTES_MAX;
    enum kafka_error code = status == STATUS_OK ? check_contents(rules, &verified, error)
                                                : error_of_verification(status);
    if (code == KAFKA_NONE) {
        kafka_payload_make(&verified, rules->topic->log_append_time,
                           (uint8_t *)(uintptr_t)batch.data);
        describe(&verified, rules->topic->log_append_time, out);
    }
    return code;
}

enum kafka_error produce_error_of(enum status status, int16_t version)
{
    switch ((int)status) {
    case STATUS_OK:
        return KAFKA_NONE;
    case STATUS_NOT_LEADER:
    case STATUS_CLOSING:
    case STATUS_CANCELLED:
    case STATUS_SEALED: /* it was split, as the client's next metadata will say */
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    case STATUS_UNCERTAIN:
    case STATUS_TIMEOUT:
        return KAFKA_REQUEST_TIMED_OUT;
    case STATUS_NO_QUORUM:
        return KAFKA_NOT_ENOUGH_REPLICAS;
    case STATUS_OUT_OF_ORDER:
        return KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER;
    case STATUS_PRODUCER_FENCED:
        return KAFKA_INVALID_PRODUCER_EPOCH;
    case STATUS_UNKNOWN_PRODUCER:
        return KAFKA_UNKNOWN_PRODUCER_ID;
    default: /* a full or failed disk, a key, a team's stored bytes, memory */
        return version < STORAGE_ERROR_VERSION ? KAFKA_NOT_LEADER_OR_FOLLOWER : KAFKA_STORAGE_ERROR;
    }
}
