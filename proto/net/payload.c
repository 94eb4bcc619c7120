/* A payload as bytes. */
#include <string.h>

#include "proto/net/flat.h"
#include "proto/net/session.h"

struct session_payload session_payload_flatten(struct session_payload payload, uint8_t *room)
{
    const uint8_t *end = payload.body == NULL ? NULL : flat_pack(payload.body, room);
    if (end != NULL) {
        payload.body = NULL;
        payload.packed = bytes_of(room, (size_t)(end - room));
    }
    return payload;
}

size_t session_body_size(struct session_payload payload)
{
    return payload.body == NULL ? payload.packed.size
                                : protobuf_c_message_get_packed_size(payload.body);
}

size_t session_pack_body(struct session_payload payload, uint8_t *out)
{
    if (payload.body != NULL) {
        return protobuf_c_message_pack(payload.body, out);
    }
    if (payload.packed.size > 0) {
        memcpy(out, payload.packed.data, payload.packed.size);
    }
    return payload.packed.size;
}

void session_payload_write(struct session_payload payload, uint8_t *out)
{
    out += session_pack_body(payload, out);
    for (uint32_t i = 0; i < payload.piece_count; i++) {
        if (payload.pieces[i].size > 0) {
            out = mempcpy(out, payload.pieces[i].data, payload.pieces[i].size);
        }
    }
}
