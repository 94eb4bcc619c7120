/* A disk on which segments are whole, wherever their bytes lie: extents.h. */
#include "broker/storage/log/extents.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "broker/storage/log/extents_private.h"

static struct extents *self(void *context)
{
    return context;
}

static bool is_segment(const char *path)
{
    size_t length = strlen(path);
    return length > 4 && strcmp(path + length - 4, ".log") == 0;
}

struct view *view_of(struct extents *x, int fd)
{
    (void)pthread_mutex_lock(&x->mutex);
    struct view *view = fd < x->view_capacity ? x->view[fd] : NULL;
    (void)pthread_mutex_unlock(&x->mutex);
    return view;
}

/* Takes `view` over; NULL: there is none any more. */
static enum status view_put(struct extents *x, int fd, struct view *view)
{
    struct view *old = view;
    (void)pthread_mutex_lock(&x->mutex);
    if (view != NULL && fd >= x->view_capacity) {
        int capacity = 2 * fd + 16;
        struct view **grown = realloc(x->view, (size_t)capacity * sizeof(struct view *));
        if (grown != NULL) {
            memset(grown + x->view_capacity, 0,
                   (size_t)(capacity - x->view_capacity) * sizeof(struct view *));
            x->view = grown;
            x->view_capacity = capacity;
        }
    }
    bool fits = fd < x->view_capacity;
    if (fits) {
        old = x->view[fd];
        x->view[fd] = view;
    }
    (void)pthread_mutex_unlock(&x->mutex);
    if (old != NULL) {
        view_release(x->under, old);
        free(old);
    }
    return fits || view == NULL ? STATUS_OK : STATUS_NO_MEMORY;
}

static enum status attach(struct extents *x, int fd, const char *path, struct view **out)
{
    int64_t size = x->under->size(x->under->context, fd);
    struct view *view = size < 0 ? NULL : calloc(1, sizeof(*view));
    if (view == NULL) {
        return size < 0 ? disk_status(size) : STATUS_NO_MEMORY;
    }
    unsigned changes = atomic_load(&x->list_changes);
    enum status status = view_read(x->under, path, (uint64_t)size, view);
    if (status != STATUS_OK) {
        free(view);
        return status;
    }
    *out = view;
    status = view_put(x, fd, view);
    if (status == STATUS_OK && changes != atomic_load(&x->list_changes)) {
        atomic_store(&view->stale, true); /* it may have been this list */
    }
    return status;
}

void extents_list_changed(struct extents *x, const char *path)
{
    (void)pthread_mutex_lock(&x->mutex);
    atomic_fetch_add(&x->list_changes, 1);
    for (int fd = 0; fd < x->view_capacity; fd++) {
        if (x->view[fd] != NULL && strcmp(x->view[fd]->path, path) == 0) {
            atomic_store(&x->view[fd]->stale, true);
        }
    }
    (void)pthread_mutex_unlock(&x->mutex);
}

/* Reads the list again if it is stale. NULL is fine. */
static enum status refresh(struct extents *x, int fd, struct view *view)
{
    if (view == NULL || !atomic_exchange(&view->stale, false)) {
        return STATUS_OK;
    }
    struct view fresh;
    int64_t size = x->under->size(x->under->context, fd);
    enum status status =
        size < 0 ? disk_status(size) : view_read_file(x->under, view->path, (uint64_t)size, &fresh);
    if (size < 0 || status != STATUS_OK) {
        atomic_store(&view->stale, true);
        return status;
    }
    free(view->item);
    view->item = fresh.item;
    view->count = fresh.count;
    view->capacity = fresh.capacity;
    view->slots = fresh.slots;
    view->ahead = 0;
    if (view->bulk_fd >= 0) { /* its file may be gone, and would keep its space */
        (void)x->under->close(x->under->context, view->bulk_fd);
        view->bulk_fd = -1;
    }
    return STATUS_OK;
}

static int to_errno(enum status status)
{
    return status == STATUS_NO_MEMORY   ? -ENOMEM
           : status == STATUS_DISK_FULL ? -ENOSPC
           : status == STATUS_BUSY      ? -EMFILE
                                        : -EIO;
}

static int x_open(void *context, const char *path, int flags)
{
    struct extents *x = self(context);
    int fd = x->under->open(x->under->context, path, flags);
    if (fd < 0 || (flags & O_ACCMODE) == O_WRONLY || !is_segment(path) || !extents_in_use(x)) {
        return fd;
    }
    struct view *view;
    enum status status = attach(x, fd, path, &view);
    if (status == STATUS_OK) {
        return fd;
    }
    (void)x->under->close(x->under->context, fd);
    return to_errno(status);
}

static int x_close(void *context, int fd)
{
    struct extents *x = self(context);
    status_ignore(view_put(x, fd, NULL), "there is nothing to keep");
    return x->under->close(x->under->context, fd);
}

/* What lies in a file that is gone reads as zeros, which no checksum accepts. */
static ssize_t read_extent(struct extents *x, struct view *view, const struct extent *extent,
                           void *to, size_t size, uint64_t skip)
{
    const struct disk *disk = x->under;
    if (view->bulk_fd < 0 || view->bulk_serial != extent->serial) {
        if (view->bulk_fd >= 0) {
            (void)disk->close(disk->context, view->bulk_fd);
        }
        view->bulk_fd = bulk_open(x, extent->serial, O_RDONLY);
        view->bulk_serial = extent->serial;
        if (view->bulk_fd >= 0 && disk->is_os) { /* the kernel would read other shards' batches */
            (void)posix_fadvise(view->bulk_fd, 0, 0, POSIX_FADV_RANDOM);
        }
    }
    if (view->bulk_fd < 0 && view->bulk_fd != -ENOENT) {
        return view->bulk_fd;
    }
    ssize_t got = view->bulk_fd < 0
                      ? 0
                      : disk->read(disk->context, view->bulk_fd, to, size, extent->offset + skip);
    if (got == 0) {
        memset(to, 0, size);
        return (ssize_t)size;
    }
    return got;
}

static ssize_t x_read(void *context, int fd, void *to, size_t size, uint64_t at)
{
    struct extents *x = self(context);
    struct view *view = view_of(x, fd);
    enum status status = refresh(x, fd, view);
    if (status != STATUS_OK) {
        return to_errno(status);
    }
    uint32_t index = view == NULL ? 0 : view_find(view, at);
    if (view != NULL && index < view->count) {
        const struct extent *extent = &view->item[index].extent;
        if (extent->at <= at) {
            uint64_t rest = extent->at + extent->bytes - at;
            ssize_t got = read_extent(x, view, extent, to, rest < size ? (size_t)rest : size,
                                      at - extent->at);
            if (size > SCAN_HEADER_CHUNK_BYTES) { /* else only a header is wanted */
                view_read_ahead(x, view, index);
            }
            /* Compaction may have copied the extent meanwhile, and freed what was read. */
            return atomic_load(&view->stale) ? -EINTR : got;
        }
        size = extent->at - at < size ? (size_t)(extent->at - at) : size;
    }
    return x->under->read(x->under->context, fd, to, size, at);
}

/* A repair: durable at once, for the sync that follows is the segment's. */
static ssize_t write_extent(struct extents *x, struct view *view, uint32_t index,
                            const struct iovec *from, uint64_t at)
{
    const struct disk *disk = x->under;
    const struct view_item item = view->item[index];
    uint64_t skip = at - item.extent.at, rest = item.extent.bytes - skip;
    struct iovec part = *from;
    part.iov_len = part.iov_len < rest ? part.iov_len : (size_t)rest;
    int fd = bulk_open(x, item.extent.serial, O_RDWR);
    if (fd == -ENOENT) {
        enum status status = view_shorten(disk, view, index, 0);
        bulk_drop(x, &item, status == STATUS_OK ? 1 : 0);
        return status == STATUS_OK ? -EINTR : to_errno(status); /* again, into the segment */
    }
    if (fd < 0) {
        return fd;
    }
    ssize_t put = disk->write(disk->context, fd, &part, 1, item.extent.offset + skip);
    int synced = put < 0 ? 0 : disk->sync(disk->context, fd);
    (void)disk->close(disk->context, fd);
    return synced < 0 ? -EIO : put; /* never tried again: store_sync_file() */
}

static ssize_t x_write(void *context, int fd, const struct iovec *from, int count, uint64_t at)
{
    struct extents *x = self(context);
    struct view *view = view_of(x, fd);
    enum status status = refresh(x, fd, view);
    if (status != STATUS_OK) {
        return to_errno(status);
    }
    uint32_t index = view == NULL ? 0 : view_find(view, at);
    if (view == NULL || index == view->count) {
        return x->under->write(x->under->context, fd, from, count, at);
    }
    const struct extent *extent = &view->item[index].extent;
    if (extent->at <= at) {
        return write_extent(x, view, index, from, at);
    }
    struct iovec part = *from;
    uint64_t rest = extent->at - at;
    part.iov_len = part.iov_len < rest ? part.iov_len : (size_t)rest;
    return x->under->write(x->under->context, fd, &part, 1, at);
}

static int x_sync(void *context, int fd)
{
    struct extents *x = self(context);
    struct view *view = view_of(x, fd);
    int result = x->under->sync(x->under->context, fd);
    if (result >= 0 && view != NULL && view->changed) {
        result = x->under->sync(x->under->context, view->fd);
        view->changed = result < 0;
    }
    return result;
}

static void x_begin_sync(void *context, int fd, uint64_t at, uint64_t size)
{
    struct extents *x = self(context);
    const struct view *view = view_of(x, fd);
    x->under->begin_sync(x->under->context, fd, at, size);
    if (size == 0 && view != NULL && view->changed) {
        x->under->begin_sync(x->under->context, view->fd, 0, 0);
    }
}

static int x_sync_all(void *context, int fd)
{
    struct extents *x = self(context);
    return x->under->sync_all(x->under->context, fd);
}

static int x_sync_dir(void *context, const char *path)
{
    struct extents *x = self(context);
    return x->under->sync_dir(x->under->context, path);
}

/* The segment has nothing from `at` on. */
static enum status forget_from(struct extents *x, struct view *view, uint64_t at)
{
    uint32_t index = view_find(view, at);
    enum status status = STATUS_OK;
    if (index < view->count && view->item[index].extent.at < at) {
        status = view_shorten(x->under, view, index, (uint32_t)(at - view->item[index].extent.at));
        index++;
    }
    uint32_t count = view->count - index;
    struct view_item *gone = count == 0 ? NULL : malloc(count * sizeof(*gone));
    if (status == STATUS_OK && count > 0 && gone == NULL) {
        status = STATUS_NO_MEMORY;
    }
    if (gone != NULL) {
        memcpy(gone, view->item + index, count * sizeof(*gone));
    }
    if (status == STATUS_OK) {
        status = view_cut(x->under, view, index);
    }
    if (status == STATUS_OK && count > 0) {
        bulk_drop(x, gone, count);
    }
    free(gone);
    return status;
}

static int x_resize(void *context, int fd, uint64_t size)
{
    struct extents *x = self(context);
    struct view *view = view_of(x, fd);
    enum status status = refresh(x, fd, view);
    if (status == STATUS_OK && view != NULL) {
        status = forget_from(x, view, size);
    }
    return status == STATUS_OK ? x->under->resize(x->under->context, fd, size) : to_errno(status);
}

static int64_t x_size(void *context, int fd)
{
    struct extents *x = self(context);
    return x->under->size(x->under->context, fd);
}

static int x_rename(void *context, const char *from, const char *to)
{
    struct extents *x = self(context);
    return x->under->rename(x->under->context, from, to);
}

/* With a list of extents goes what only it needed: whole files before it, so that a kill in between
 * leaves none that nobody refers to. */
static int x_unlink(void *context, const char *path)
{
    struct extents *x = self(context);
    struct view view = {.fd = -1, .bulk_fd = -1};
    const char *name = strrchr(path, '/');
    CHECK(name != NULL);
    if (strstr(name, ".log") != NULL || strstr(name, "bulk") != NULL) {
        return trash_put(x->trash, path);
    }
    if (extents_in_use(x) && view_is_list_name(name)) {
        /* If it cannot be read at all, the next start finds what nobody needs. */
        enum status status = view_read_file(x->under, path, UINT64_MAX, &view);
        status = status == STATUS_IO ? view_read_file(x->under, path, UINT64_MAX, &view) : status;
        if (status == STATUS_BUSY || status == STATUS_NO_MEMORY) {
            return to_errno(status);
        }
        bulk_drop_whole_files(x, view.item, view.count);
    }
    int result = x->under->unlink(x->under->context, path);
    if (result >= 0 && view.count > 0) {
        bulk_drop(x, view.item, view.count);
    }
    view_release(x->under, &view);
    return result;
}

static int x_mkdir(void *context, const char *path)
{
    struct extents *x = self(context);
    return x->under->mkdir(x->under->context, path);
}

static int x_rmdir(void *context, const char *path)
{
    struct extents *x = self(context);
    return x->under->rmdir(x->under->context, path);
}

static int x_space(void *context, const char *path, struct disk_space *out)
{
    struct extents *x = self(context);
    return x->under->space(x->under->context, path, out);
}

static int x_list(void *context, const char *path, int (*each)(void *arg, const char *name),
                  void *arg)
{
    struct extents *x = self(context);
    return x->under->list(x->under->context, path, each, arg);
}

struct extents *extents_new(const struct disk *disk, const char *dir, struct trash *trash)
{
    struct extents *x = calloc(1, sizeof(*x));
    if (x == NULL) {
        return NULL;
    }
    x->under = disk;
    x->dir = dir;
    x->trash = trash;
    x->disk = (struct disk){
        .context = x,
        .open = x_open,
        .close = x_close,
        .read = x_read,
        .write = x_write,
        .sync = x_sync,
        .begin_sync = x_begin_sync,
        .sync_all = x_sync_all,
        .sync_dir = x_sync_dir,
        .resize = x_resize,
        .size = x_size,
        .rename = x_rename,
        .unlink = x_unlink,
        .mkdir = x_mkdir,
        .rmdir = x_rmdir,
        .space = x_space,
        .list = x_list,
    };
    (void)pthread_mutex_init(&x->mutex, NULL);
    return x;
}

void extents_free(struct extents *x)
{
    if (x == NULL) {
        return;
    }
    for (int fd = 0; fd < x->view_capacity; fd++) {
        status_ignore(view_put(x, fd, NULL), "there is nothing to keep");
    }
    for (uint32_t i = 0; i < x->file_count; i++) {
        free(x->file[i].range);
    }
    free(x->file);
    free(x->owed);
    free(x->review);
    lists_release(x);
    bulk_pass_free(x->pass);
    free(x->view);
    (void)pthread_mutex_destroy(&x->mutex);
    free(x);
}

const struct disk *extents_disk(const struct extents *x)
{
    return &x->disk;
}

bool extents_in_use(const struct extents *x)
{
    return atomic_load(&x->in_use);
}

/* How many of the first extents the list has already, from an attempt that failed later. */
static uint32_t count_listed(const struct view *view, const struct extent *extent, uint32_t count)
{
    uint32_t first = view_find(view, extent->at), same = 0;
    for (; same < count && first + same < view->count; same++) {
        const struct extent *listed = &view->item[first + same].extent;
        if (listed->at != extent[same].at || listed->serial != extent[same].serial ||
            listed->offset != extent[same].offset) {
            break;
        }
    }
    return same;
}

/* Adds the number of those that are listed to *inout_count. */
static enum status list_extents(struct extents *x, struct view *view, const struct extent *extent,
                                uint32_t count, uint32_t *inout_count, bool *out_made)
{
    uint32_t counted = 0, before = view->count;
    enum status status = STATUS_OK;
    while (counted < count && (status = bulk_add(x, &extent[counted])) == STATUS_OK) {
        counted++;
    }
    if (status == STATUS_OK && count > 0) {
        status = view_add(x->under, view, extent, count, out_made);
    }
    for (uint32_t i = view->count - before; i < counted; i++) {
        bulk_drop(x, &(struct view_item){.extent = extent[i]}, 1);
    }
    *inout_count += view->count - before;
    return status;
}

enum status extents_refer(struct extents *x, int fd, const char *path, const struct extent *extent,
                          uint32_t count, uint32_t *out_count, bool *out_made)
{
    CHECK(count > 0 && count <= EXTENTS_AT_ONCE);
    *out_count = 0;
    *out_made = false;
    struct view *view = view_of(x, fd);
    enum status status = view != NULL ? refresh(x, fd, view) : attach(x, fd, path, &view);
    if (status != STATUS_OK) {
        return status;
    }
    CHECK(view != NULL);
    uint32_t same = count_listed(view, extent, count);
    uint64_t end = extent[count - 1].at + extent[count - 1].bytes;
    status = forget_from(x, view, same < count ? extent[same].at : end);
    int64_t size = x->under->size(x->under->context, fd);
    if (status == STATUS_OK && size >= 0 && (uint64_t)size < end) {
        size = x->under->resize(x->under->context, fd, end);
    }
    status = status == STATUS_OK ? disk_status(size) : status;
    if (status != STATUS_OK) {
        return status;
    }
    *out_count = same;
    return list_extents(x, view, extent + same, count - same, out_count, out_made);
}
