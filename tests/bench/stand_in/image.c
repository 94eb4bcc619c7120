#include "base/check.h"
#include "base/cleanup.h"
#include "tests/bench/stand_in/stand_in.h"

enum { STREAMS_FIELD = 7, SHARDS_FIELD = 8 };

bool image_decodes_rows;

static uint64_t take_varint(const uint8_t **at)
{
    uint64_t value = 0;
    for (unsigned shift = 0;; shift += 7) {
        uint8_t byte = *(*at)++;
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            return value;
        }
    }
}

typedef Weir__MetadataUpdate *unpacker(ProtobufCAllocator *allocator, size_t size,
                                       const uint8_t *data);
unpacker unpack_all __asm__("__real_weir__metadata_update__unpack");
unpacker unpack_wanted __asm__("__wrap_weir__metadata_update__unpack");

Weir__MetadataUpdate *unpack_wanted(ProtobufCAllocator *allocator, size_t size, const uint8_t *data)
{
    if (image_decodes_rows) {
        return unpack_all(allocator, size, data);
    }
    AUTO(buf_release) struct buf kept = {0};
    for (const uint8_t *at = data; at < data + size;) {
        const uint8_t *field = at;
        uint64_t tag = take_varint(&at), value = take_varint(&at);
        if ((tag & 7) != PROTOBUF_C_WIRE_TYPE_VARINT) {
            CHECK((tag & 7) == PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED);
            at += value;
        }
        if (tag >> 3 != STREAMS_FIELD && tag >> 3 != SHARDS_FIELD &&
            buf_append(&kept, field, (size_t)(at - field)) != STATUS_OK) {
            return NULL;
        }
    }
    return unpack_all(allocator, kept.size, kept.data);
}

uint64_t image_count_routable(const struct route *route)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < route_stream_count(route); i++) {
        const struct route_stream *stream = route_stream_at(route, i);
        for (uint32_t n = 0; n < stream->shard_count; n++) {
            const struct route_broker *leader =
                route_broker(route, stream->shards[n].leader_broker);
            count += leader != NULL && leader->alive;
        }
    }
    return count;
}
