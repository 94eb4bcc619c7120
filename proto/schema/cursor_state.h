/* TopicCursor.state, which workers write and the controllers read for status. Pure. */
#pragma once

#include "base/varint.h"
#include "proto/schema/topic.pb-c.h"

/* Workers up to bc0af23f write only the revision. What is absent reads as zero. */
struct cursor_state {
    uint64_t revision;   /* of the subscription */
    uint64_t retried;    /* not 0: it keeps up, except for at most so many messages */
    bool accepts_others; /* it has accepted a message since the first of them was sent */
    struct bytes detail; /* the worker's own; borrowed from the cursor */
};

static inline struct cursor_state cursor_state_read(const Weir__TopicCursor *cursor)
{
    struct reader reader = reader_of(bytes_of(cursor->state.data, cursor->state.len));
    uint64_t revision = reader_u64(&reader);
    uint64_t summary = reader_varint(&reader);
    return (struct cursor_state){revision, summary >> 1, (summary & 1) != 0, reader.rest};
}

/* Appends all but the detail, which follows. NO_MEMORY. */
NODISCARD static inline enum status cursor_state_begin(struct cursor_state state, struct buf *out)
{
    uint8_t revision[sizeof(uint64_t)];
    put_u64(revision, state.revision);
    enum status status = buf_append(out, revision, sizeof(revision));
    return status == STATUS_OK ? buf_append_varint(out, state.retried << 1 | state.accepts_others)
                               : status;
}
