/* A leader's reply that is too large for a frame's body travels as its attachment. */
#include <stdlib.h>

#include "base/check.h"
#include "broker/stream/route/route.h"
#include "proto/schema/in_arena.h"

void router_reply(struct session_call *call, const ProtobufCMessage *message)
{
    size_t size = call->local != NULL ? 0 : protobuf_c_message_get_packed_size(message);
    if (size <= FRAME_BODY_MAX) {
        session_reply(call, (struct session_payload){.body = message});
        return;
    }
    uint8_t *packed = malloc(size);
    if (packed == NULL) {
        session_reply_error(call, STATUS_NO_MEMORY, NULL, "out of memory");
        return;
    }
    const struct bytes piece = bytes_of(packed, protobuf_c_message_pack(message, packed));
    session_reply(call, (struct session_payload){.pieces = &piece, .piece_count = 1});
    free(packed);
}

void *leader_reply_unpack(const struct leader_reply *reply,
                          const ProtobufCMessageDescriptor *descriptor, struct arena *arena)
{
    CHECK(reply->status == STATUS_OK);
    struct bytes packed =
        reply->body.size == 0 && reply->piece_count == 1 ? reply->pieces[0] : reply->body;
    return protobuf_c_message_unpack(descriptor, IN_ARENA(arena), packed.size, packed.data);
}
