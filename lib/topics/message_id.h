/* The MessageId of a record in a stream of topics, unless the record has its own. Publishers get it
 * from a broker and subscribers from a worker, so it must not change between releases. Pure. */
#pragma once

#include "base/hex.h"
#include "base/sha256.h"

static inline void topic_message_id(uint64_t topic, uint64_t shard, uint64_t offset,
                                    char out[UUID_TEXT_BYTES])
{
    uint8_t place[3 * sizeof(uint64_t)], digest[SHA256_BYTES];
    put_u64(place, topic);
    put_u64(place + 8, shard);
    put_u64(place + 16, offset);
    sha256_of(bytes_of(place, sizeof(place)), digest);
    uuid_write_random(digest, out);
}
