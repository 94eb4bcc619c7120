/* TopicCursor.state, which workers write and the controllers read for status. Pure. */
#pragma once

#include "base/varint.h"
#include "proto/schema/topic.pb-c.h"

/* Workers up to bc0af23f write only the revision. What is absent reads as zero. */
struct cursor_state {
    uint64_t revision;            /* of the subscription */
    uint64_t retried;             /* not 0: it keeps up, except for at most so many messages */
    bool accepts_others;          /* it has accepted a message since the first of them was sent */
    uint64_t read_end, newest_ms; /* all below that offset had arrived by then; time 0: not known */
    struct bytes detail;          /* the worker's own; borrowed from the cursor */
};

/* Precedes `read_end` and `newest_ms`. It is no varint, so a worker of release 1.0 ignores the rest,
 * and uses the cursor's `offset` and `open`. */
#define CURSOR_TIME_PREFIX "\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff"
_Static_assert(sizeof(CURSOR_TIME_PREFIX) == VARINT_BYTES_MAX + 1, "as long as the longest varint");

static inline struct cursor_state cursor_state_read(const Weir__TopicCursor *cursor)
{
    struct reader reader = reader_of(bytes_of(cursor->state.data, cursor->state.len));
    uint64_t revision = reader_u64(&reader);
    uint64_t summary = reader_varint(&reader);
    struct cursor_state state = {
        .revision = revision, .retried = summary >> 1, .accepts_others = (summary & 1) != 0};
    struct reader timed = reader;
    if (bytes_equal(reader_take(&timed, VARINT_BYTES_MAX), bytes_of_string(CURSOR_TIME_PREFIX))) {
        state.read_end = reader_varint(&timed);
        state.newest_ms = reader_varint(&timed);
        reader = timed;
    }
    state.detail = reader.rest;
    return state;
}

/* Appends all but the detail, which follows. NO_MEMORY. */
NODISCARD static inline enum status cursor_state_begin(struct cursor_state state, struct buf *out)
{
    uint8_t revision[sizeof(uint64_t)];
    put_u64(revision, state.revision);
    enum status status = buf_append(out, revision, sizeof(revision));
    if (status == STATUS_OK) {
        status = buf_append_varint(out, state.retried << 1 | state.accepts_others);
    }
    if (status != STATUS_OK || state.newest_ms == 0) {
        return status;
    }
    status = buf_append(out, CURSOR_TIME_PREFIX, VARINT_BYTES_MAX);
    status = status == STATUS_OK ? buf_append_varint(out, state.read_end) : status;
    return status == STATUS_OK ? buf_append_varint(out, state.newest_ms) : status;
}
