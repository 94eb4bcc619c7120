#include "apps/analytics/scratch/scratch.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"

/* The file is a pool of blocks; a run is a list of their numbers. */
struct scratch {
    const char *folder;
    uint64_t most;
    int fd; /* -1: not open yet */
    uint32_t *free;
    size_t free_count, free_capacity;
    uint32_t end; /* blocks so far */
    char error[256];
};

struct run {
    struct scratch *scratch;
    uint32_t *blocks;
    size_t count, capacity;
    bool is_read;
    size_t next;       /* block to be read */
    uint64_t left;     /* bytes in all; once it is read: behind the buffer */
    size_t at, filled; /* of the buffer */
    uint8_t buffer[RUN_BUFFER_BYTES];
};

struct scratch *scratch_new(const char *folder, uint64_t most)
{
    struct scratch *scratch = calloc(1, sizeof(*scratch));
    if (scratch) {
        *scratch = (struct scratch){.folder = folder, .most = most, .fd = -1};
    }
    return scratch;
}

void scratch_free(struct scratch *scratch)
{
    if (scratch) {
        if (scratch->fd >= 0) {
            (void)close(scratch->fd);
        }
        free(scratch->free);
        free(scratch);
    }
}

const char *scratch_error(const struct scratch *scratch)
{
    return scratch->error;
}

uint64_t scratch_bytes(const struct scratch *scratch)
{
    return (uint64_t)(scratch->end - scratch->free_count) * RUN_BUFFER_BYTES;
}

static bool fail(struct scratch *scratch, const char *what, int number)
{
    if (scratch->error[0] == '\0') {
        (void)snprintf(scratch->error, sizeof(scratch->error), "%s %s: %s", what, scratch->folder,
                       strerror(number));
    }
    return false;
}

static bool open_file(struct scratch *scratch)
{
    scratch->fd = open(scratch->folder, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (scratch->fd < 0 && (errno == EOPNOTSUPP || errno == EISDIR)) { /* old file systems */
        char path[512];
        (void)snprintf(path, sizeof(path), "%s/weir-XXXXXX", scratch->folder);
        scratch->fd = mkostemp(path, O_CLOEXEC);
        if (scratch->fd >= 0) {
            (void)unlink(path);
        }
    }
    return scratch->fd >= 0 || fail(scratch, "cannot create a file in", errno);
}

/* ---- blocks ---- */

static bool write_block(struct run *run)
{
    struct scratch *scratch = run->scratch;
    if (scratch->error[0] != '\0' || (scratch->fd < 0 && !open_file(scratch))) {
        return false;
    }
    if (scratch_bytes(scratch) + RUN_BUFFER_BYTES > scratch->most) {
        (void)snprintf(scratch->error, sizeof(scratch->error), "%llu MiB in %s are not enough",
                       (unsigned long long)(scratch->most >> 20), scratch->folder);
        return false;
    }
    if (!ARRAY_ROOM(run->blocks, run->count, run->capacity)) {
        return fail(scratch, "out of memory for", ENOMEM);
    }
    uint32_t block =
        scratch->free_count > 0 ? scratch->free[--scratch->free_count] : scratch->end++;
    run->blocks[run->count++] = block;
    for (size_t done = 0; done < run->filled;) {
        ssize_t size = pwrite(scratch->fd, run->buffer + done, run->filled - done,
                              (off_t)block * RUN_BUFFER_BYTES + (off_t)done);
        if (size < 0 && errno != EINTR) {
            return fail(scratch, "cannot write in", errno);
        }
        done += size > 0 ? (size_t)size : 0;
    }
    run->filled = 0;
    return true;
}

/* A block that nobody needs; without memory for the list its place is lost. */
static void give_back(struct scratch *scratch, uint32_t block)
{
    if (ARRAY_ROOM(scratch->free, scratch->free_count, scratch->free_capacity)) {
        scratch->free[scratch->free_count++] = block;
    }
}

static bool read_block(struct run *run)
{
    struct scratch *scratch = run->scratch;
    uint32_t block = run->blocks[run->next++];
    size_t wanted = run->left < RUN_BUFFER_BYTES ? (size_t)run->left : RUN_BUFFER_BYTES;
    for (size_t done = 0; done < wanted;) {
        ssize_t size = pread(scratch->fd, run->buffer + done, wanted - done,
                             (off_t)block * RUN_BUFFER_BYTES + (off_t)done);
        if (size == 0 || (size < 0 && errno != EINTR)) {
            return fail(scratch, "cannot read in", size == 0 ? EIO : errno);
        }
        done += size > 0 ? (size_t)size : 0;
    }
    give_back(scratch, block);
    run->left -= wanted;
    run->at = 0;
    run->filled = wanted;
    return true;
}

/* ---- runs ---- */

struct run *run_new(struct scratch *scratch)
{
    struct run *run = malloc(sizeof(*run));
    if (run) {
        memset(run, 0, offsetof(struct run, buffer));
        run->scratch = scratch;
    }
    return run;
}

void run_free(struct run *run)
{
    if (run) {
        for (; run->next < run->count; run->next++) {
            give_back(run->scratch, run->blocks[run->next]);
        }
        free(run->blocks);
        free(run);
    }
}

bool run_write(struct run *run, const void *data, size_t size)
{
    const uint8_t *from = data;
    run->left += size;
    while (size > 0) {
        if (run->filled == RUN_BUFFER_BYTES && !write_block(run)) {
            return false;
        }
        size_t part = RUN_BUFFER_BYTES - run->filled < size ? RUN_BUFFER_BYTES - run->filled : size;
        memcpy(run->buffer + run->filled, from, part);
        run->filled += part;
        from += part;
        size -= part;
    }
    return true;
}

bool run_read(struct run *run, void *out, size_t size)
{
    uint8_t *to = out;
    if (!run->is_read) { /* a short run never sees the disk */
        run->is_read = true;
        if (run->count > 0 && !write_block(run)) {
            return false;
        }
        run->left -= run->filled;
    }
    while (size > 0) {
        if (run->at == run->filled && (run->left == 0 || !read_block(run))) {
            return false;
        }
        size_t part = run->filled - run->at < size ? run->filled - run->at : size;
        memcpy(to, run->buffer + run->at, part);
        run->at += part;
        to += part;
        size -= part;
    }
    return true;
}
