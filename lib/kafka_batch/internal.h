/* The fields of Kafka's batch. Private. */
#pragma once

#include "lib/kafka_batch/kafka_batch.h"

enum {
    AT_BASE_OFFSET = 0,
    AT_LENGTH = 8,
    AT_LEADER_EPOCH = 12,
    AT_MAGIC = 16,
    AT_CRC = 17,
    AT_ATTRIBUTES = 21,
    AT_LAST_DELTA = 23,
    AT_BASE_TIME = 27,
    AT_MAX_TIME = 35,
    AT_PRODUCER_ID = 43,
    AT_PRODUCER_EPOCH = 51,
    AT_SEQUENCE = 53,
    AT_COUNT = 57,

    MAGIC = 2,

    ATTRIBUTE_COMPRESSION = 7,
    ATTRIBUTE_APPEND_TIME = 8,
    ATTRIBUTE_TRANSACTIONAL = 16,
    ATTRIBUTE_CONTROL = 32,
};

static inline uint16_t get_be16(const uint8_t *at)
{
    return __builtin_bswap16(get_u16(at));
}

static inline uint32_t get_be32(const uint8_t *at)
{
    return __builtin_bswap32(get_u32(at));
}

static inline uint64_t get_be64(const uint8_t *at)
{
    return __builtin_bswap64(get_u64(at));
}

static inline void put_be16(uint8_t *at, uint16_t value)
{
    put_u16(at, __builtin_bswap16(value));
}

static inline void put_be32(uint8_t *at, uint32_t value)
{
    put_u32(at, __builtin_bswap32(value));
}

static inline void put_be64(uint8_t *at, uint64_t value)
{
    put_u64(at, __builtin_bswap64(value));
}

/* The records of a batch of at least a header: borrowed from it, or from the coder.
 * CORRUPT, TOO_LARGE, UNSUPPORTED, NO_MEMORY. */
NODISCARD enum status kafka_decompress(struct kafka_coder *coder, struct bytes batch,
                                       struct bytes *out);

/* The size of the key that kafka_record_convert() gives. */
size_t kafka_converted_key_bytes(const struct kafka_record *record);
