/* What all requests of queue.proto have in common. Pure. */
#pragma once

#include "base/check.h"
#include "proto/schema/queue.pb-c.h"

/* Field 1 of a request, borrowed from it. NULL: the sender has left it out. */
static inline const Weir__QueueTarget *queue_target_of(const ProtobufCMessage *request)
{
    const ProtobufCFieldDescriptor *field = &request->descriptor->fields[0];
    CHECK(field->descriptor == &weir__queue_target__descriptor);
    return *(Weir__QueueTarget *const *)(const void *)((const char *)request + field->offset);
}
