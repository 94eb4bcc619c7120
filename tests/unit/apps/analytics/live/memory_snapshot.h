/* Snapshots in memory: written to a struct buf, and read from a struct reader. */
#pragma once

#include "lib/sql/operator/codec.h"

static inline bool write_state(void *context, struct bytes bytes)
{
    return buf_append(context, bytes.data, bytes.size) == STATUS_OK;
}

static inline bool read_state(void *context, void *out, size_t size)
{
    struct reader *in = context;
    struct bytes part = reader_take(in, size);
    if (part.size > 0) {
        memcpy(out, part.data, part.size);
    }
    return !in->failed;
}
