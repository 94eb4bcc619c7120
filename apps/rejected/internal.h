/* What the files of this folder share. */
#pragma once

#include "apps/rejected/rejected.h"

/* A RejectedControl or a RejectedWork. */
WEIR_NODISCARD enum weir_status rejected_call(struct weir_client *client, ProtobufCMessage *request,
                                              uint32_t timeout_ms, struct arena *arena,
                                              Weir__RejectedReply **out, struct weir_error *error);

/* As rejected_read(), of the extents in `reply`, whose first store they belong to. */
WEIR_NODISCARD enum weir_status rejected_read_extents(struct weir_client *client,
                                                      const Weir__RejectedReply *reply,
                                                      const struct rejected_reading *reading,
                                                      uint32_t timeout_ms,
                                                      struct weir_error *error);

/* For messages that are only packed. NULL becomes "". */
static inline char *borrow_text(const char *text)
{
    return (char *)(uintptr_t)(text != NULL ? text : "");
}

static inline ProtobufCBinaryData borrow_data(const void *data, size_t size)
{
    return (ProtobufCBinaryData){size, (uint8_t *)(uintptr_t)data};
}
