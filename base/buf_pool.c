#include "base/buf_pool.h"

#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

enum { TRIM_BYTES_MAX = 64 * 1024 * 1024 }; /* at a call: it takes a few milliseconds of a loop */

struct pooled_buf {
    struct buf buf;
    uint64_t until_ms; /* 0: buf_pool_trim() has not seen it yet */
};

static struct {
    pthread_mutex_t mutex;
    struct pooled_buf kept[BUF_POOL_COUNT_MAX]; /* the longest unused first */
    uint32_t count;
    size_t bytes, limit;
} buf_pool = {.mutex = PTHREAD_MUTEX_INITIALIZER};

void buf_pool_set_limit(size_t bytes)
{
    (void)pthread_mutex_lock(&buf_pool.mutex);
    buf_pool.limit = bytes;
    (void)pthread_mutex_unlock(&buf_pool.mutex);
}

static struct buf buf_pool_remove(uint32_t index)
{
    struct pooled_buf *kept = &buf_pool.kept[index];
    struct buf buf = kept->buf;
    memmove(kept, kept + 1, (--buf_pool.count - index) * sizeof(*kept));
    buf_pool.kept[buf_pool.count] = (struct pooled_buf){0};
    buf_pool.bytes -= buf.capacity;
    return buf;
}

struct buf buf_pool_take(size_t least, size_t most)
{
    struct buf buf = {0};
    if (most < BUF_POOL_FROM_BYTES) {
        return buf;
    }
    (void)pthread_mutex_lock(&buf_pool.mutex);
    for (uint32_t i = buf_pool.count; buf.data == NULL && i-- > 0;) {
        size_t capacity = buf_pool.kept[i].buf.capacity;
        if (capacity >= least && capacity <= most) {
            buf = buf_pool_remove(i);
        }
    }
    (void)pthread_mutex_unlock(&buf_pool.mutex);
    return buf;
}

void buf_pool_give(struct buf *buf)
{
    if (buf->capacity >= BUF_POOL_FROM_BYTES) {
        (void)pthread_mutex_lock(&buf_pool.mutex);
        if (buf_pool.count < BUF_POOL_COUNT_MAX &&
            buf_pool.bytes + buf->capacity <= buf_pool.limit) {
            buf->size = 0;
            buf_pool.kept[buf_pool.count++] = (struct pooled_buf){.buf = *buf};
            buf_pool.bytes += buf->capacity;
            *buf = (struct buf){0};
        }
        (void)pthread_mutex_unlock(&buf_pool.mutex);
    }
    buf_release(buf);
}

/* A zeroed buffer: none has been idle for long enough. */
static struct buf buf_pool_take_idle(uint64_t now_ms)
{
    struct buf buf = {0};
    (void)pthread_mutex_lock(&buf_pool.mutex);
    for (uint32_t i = buf_pool.count; i-- > 0 && buf_pool.kept[i].until_ms == 0;) {
        buf_pool.kept[i].until_ms = now_ms + BUF_POOL_IDLE_MS;
    }
    if (buf_pool.count > 0 && buf_pool.kept[0].until_ms <= now_ms) {
        buf = buf_pool_remove(0);
    }
    (void)pthread_mutex_unlock(&buf_pool.mutex);
    return buf;
}

void buf_pool_trim(uint64_t now_ms)
{
    for (size_t trimmed = 0; trimmed < TRIM_BYTES_MAX;) {
        struct buf buf = buf_pool_take_idle(now_ms);
        if (buf.data == NULL) {
            return;
        }
        /* The allocator keeps the pages of what is freed in the middle of its heap. */
        size_t page = (size_t)sysconf(_SC_PAGESIZE), skip = page - (uintptr_t)buf.data % page;
        (void)madvise(buf.data + skip, (buf.capacity - skip) / page * page, MADV_DONTNEED);
        trimmed += buf.capacity;
        buf_release(&buf);
    }
}
