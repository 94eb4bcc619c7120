/* The packs of a restore, in a temporary file without a name. Each shard reads a little of each pack,
 * so they are fetched once, and several at a time (A63). What does not fit is read from the store. */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <linux/magic.h>

#include "apps/archivist/server/worker.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/trace.h"

enum { SPOOL_FETCHERS = 16, SPOOL_PART_BYTES = 8 * 1024 * 1024 };

struct spooled {
    struct archive_block block;
    uint64_t place; /* in the file */
    uint64_t bytes; /* that it has: fewer than the block's only at the object's end. 0: it failed */
};

struct spool {
    int fd;
    uint64_t size, limit;
    struct spooled *all; /* by name, except while they are fetched */
    size_t count, capacity;
    _Atomic size_t next; /* to be fetched */
};

struct spool *spool_new(uint64_t memory)
{
    struct spool *spool = calloc(1, sizeof(*spool));
    if (spool == NULL) {
        return NULL;
    }
    const char *directory = getenv("TMPDIR");
    struct statfs disk;
    spool->fd = open(directory != NULL && directory[0] != '\0' ? directory : "/tmp",
                     O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (spool->fd >= 0 && fstatfs(spool->fd, &disk) == 0 && disk.f_type != TMPFS_MAGIC) {
        spool->limit = (uint64_t)disk.f_bavail * (uint64_t)disk.f_bsize / 2;
    }
    if (spool->limit < memory) {
        close_fd(&spool->fd);
        spool->fd = memfd_create("packs", MFD_CLOEXEC);
        spool->limit = spool->fd >= 0 ? memory : 0;
    }
    return spool;
}

void spool_free(struct spool *spool)
{
    if (spool != NULL) {
        close_fd(&spool->fd);
        free(spool->all);
        free(spool);
    }
}

/* ---- fetching ---- */

/* Whoever reads a block that has failed asks the store again, and learns why. */
static void fetch_spooled(struct lane *lane, int fd, struct spooled *one)
{
    AUTO(buf_release) struct buf part = {0};
    struct error error;
    for (bool is_end = false; !is_end && one->bytes < one->block.size; one->bytes += part.size) {
        uint64_t size = min_u64(one->block.size - one->bytes, SPOOL_PART_BYTES);
        part.size = 0;
        if (lane->io.get(lane, one->block.name, one->block.from + one->bytes, size, &part,
                         &error) != STATUS_OK ||
            pwrite(fd, part.data, part.size, (off_t)(one->place + one->bytes)) !=
                (ssize_t)part.size) {
            one->bytes = 0;
            return;
        }
        is_end = part.size < size;
    }
}

static void run_fetcher(struct lane *lane)
{
    struct worker *worker = lane->worker;
    struct spool *spool = worker->spool;
    struct archive_job job;
    worker_lock(worker);
    bool is_known = lane_begin(lane, NULL, &job);
    worker_unlock(worker);
    objects_wait_if_throttled(lane->objects, true);
    for (size_t at; is_known && (at = atomic_fetch_add(&spool->next, 1)) < spool->count;) {
        fetch_spooled(lane, spool->fd, &spool->all[at]);
    }
}

static int compare_spooled(const void *left, const void *right)
{
    return strcmp(((const struct spooled *)left)->block.name,
                  ((const struct spooled *)right)->block.name);
}

void spool_hold(void *context, const struct archive_block *blocks, size_t count)
{
    struct lane *lane = context, *fetchers[SPOOL_FETCHERS];
    struct spool *spool = lane->spool;
    if (spool == NULL) {
        return;
    }
    const size_t before = spool->count;
    for (size_t i = 0; i < count; i++) {
        if (spool->size + blocks[i].size <= spool->limit &&
            ARRAY_ROOM(spool->all, spool->count, spool->capacity)) {
            spool->all[spool->count++] = (struct spooled){.block = blocks[i], .place = spool->size};
            spool->size += blocks[i].size;
        }
    }
    if (spool->count - before < count) {
        trace(TRACE_WARNING, "archive",
              "the restore is slower, because %zu packs do not fit into a temporary file: give "
              "TMPDIR a directory on a disk with more room",
              count - (spool->count - before));
    }
    spool->next = before;
    size_t started = 0;
    while (started < min_u64(spool->count - before, SPOOL_FETCHERS) &&
           (fetchers[started] = lane_start(lane->worker, run_fetcher)) != NULL) {
        started++;
    }
    while (started > 0) {
        lane_join(fetchers[--started]);
    }
    array_sort(spool->all, spool->count, sizeof(*spool->all), compare_spooled);
}

/* ---- reading ---- */

bool spool_get(const struct spool *spool, const char *name, uint64_t from, uint64_t size,
               struct buf *out)
{
    ARRAY_SEARCH(size_t, at, spool->count, strcmp(spool->all[at].block.name, name) < 0);
    for (; at < spool->count && strcmp(spool->all[at].block.name, name) == 0; at++) {
        const struct spooled *one = &spool->all[at];
        uint64_t end = one->block.from + one->bytes;
        bool has_end = from + size <= end || one->bytes < one->block.size;
        if (one->block.from <= from && from < end && has_end) {
            size = min_u64(size, end - from);
            bool is_read = buf_reserve(out, size) == STATUS_OK &&
                           pread(spool->fd, out->data + out->size, size,
                                 (off_t)(one->place + from - one->block.from)) == (ssize_t)size;
            out->size += is_read ? size : 0;
            return is_read;
        }
    }
    return false;
}
