/* A payload as bytes. */
#include <string.h>

#include "proto/net/session.h"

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
