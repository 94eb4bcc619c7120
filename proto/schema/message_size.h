/* The size of a message of a queue or topic, as SQS and SNS count it: its body, and the name, type
 * and value of each attribute. Limits, quotas and usage all take it from here. Pure. */
#pragma once

#include <string.h>

#include "base/varint.h"
#include "proto/schema/queue.pb-c.h"

static inline size_t message_size(size_t body_bytes, Weir__QueueAttribute *const *attributes,
                                  size_t attribute_count)
{
    for (size_t i = 0; i < attribute_count; i++) {
        body_bytes += strlen(attributes[i]->name) + strlen(attributes[i]->type);
        body_bytes += attributes[i]->value.len;
    }
    return body_bytes;
}

/* Takes the next field of a packed message, and returns its number. 0: there is no further one.
 * *out is empty for a field that is a number. */
static inline uint64_t message_next_field(struct reader *packed, struct bytes *out)
{
    enum { LENGTH_DELIMITED = 2 };
    uint64_t tag = reader_varint(packed), size = reader_varint(packed);
    size = (tag & 7) == LENGTH_DELIMITED ? size : 0;
    if (packed->failed || size > packed->rest.size) {
        return 0;
    }
    *out = bytes_of(packed->rest.data, size);
    packed->rest = bytes_of(packed->rest.data + size, packed->rest.size - size);
    return tag >> 3;
}

/* The same from a packed QueueMetadata. Every send and receive comes here, so it unpacks nothing. */
static inline size_t message_size_packed(size_t body_bytes, ProtobufCBinaryData metadata)
{
    enum { ATTRIBUTES_FIELD = 1 };
    struct reader fields = {.rest = bytes_of(metadata.data, metadata.len)};
    struct bytes field, part;
    for (uint64_t number; (number = message_next_field(&fields, &field)) != 0;) {
        struct reader attribute = {.rest = field};
        while (number == ATTRIBUTES_FIELD && message_next_field(&attribute, &part) != 0) {
            body_bytes += part.size;
        }
    }
    return body_bytes;
}
