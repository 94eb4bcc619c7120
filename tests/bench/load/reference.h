/* The messages of the reference log (reference_log.c), in the machine's byte order. */
#pragma once

#include "tests/bench/load/encode.h"

enum message_type { APPEND, APPENDED, REPLICATE, REPLICATED, SUBSCRIBE, RECORDS };

struct message {
    uint32_t type, shard, payload_bytes, crc;
    uint64_t token; /* returned in the response */
};

/* Returns the payload, for the caller to fill. */
static inline uint8_t *message_add(struct buf *out, struct message m)
{
    add_bytes(out, bytes_of(&m, sizeof(m)));
    return add_space(out, m.payload_bytes);
}

/* The size of the first message with its payload; 0 if it is incomplete. */
static inline size_t message_parse(struct bytes input, struct message *out)
{
    if (input.size < sizeof(*out)) {
        return 0;
    }
    memcpy(out, input.data, sizeof(*out));
    return input.size < sizeof(*out) + out->payload_bytes ? 0 : sizeof(*out) + out->payload_bytes;
}
