/* Large buffers that are kept for the next response. The allocator returns the pages of such a buffer
 * to the system, which then fills them with zeros for the next one: that took up to a quarter of the CPU
 * time of reading a backlog. There is one pool for the process. Any thread. */
#pragma once

#include "base/bytes.h"

enum {
    BUF_POOL_FROM_BYTES = 256 * 1024, /* smaller buffers are left to the allocator */
    BUF_POOL_COUNT_MAX = 128,
    BUF_POOL_IDLE_MS = 3000,
};

/* The pool keeps at most so many bytes from now on. It is 0 at first, and whoever raises it calls
 * buf_pool_trim(). */
void buf_pool_set_limit(size_t bytes);

/* An ordinary, empty buffer whose capacity is within these bounds; or a zeroed one, if the pool has
 * none. */
struct buf buf_pool_take(size_t least, size_t most);
/* Like buf_release(), for any buffer. */
void buf_pool_give(struct buf *buf);

/* Returns to the system what has not been taken for BUF_POOL_IDLE_MS, a part at each call. Call it about
 * once a second, with the time of a monotonic clock. */
void buf_pool_trim(uint64_t now_ms);
