/* The list of a segment's extents, as its file has it: extents.h. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/crc32c.h"
#include "broker/storage/log/extents_private.h"

enum { EXTENTS_FILE_MAX = 64 * 1024 * 1024 };

bool view_is_list_name(const char *name)
{
    return strstr(name, ".extents") != NULL && strstr(name, ".tmp") == NULL;
}

void extent_encode(const struct extent *extent, uint8_t at[EXTENT_SLOT_BYTES])
{
    memset(at, 0, EXTENT_SLOT_BYTES);
    put_u32(at + 4, extent->bytes);
    put_u64(at + 8, extent->at);
    put_u64(at + 16, extent->serial);
    put_u32(at + 24, extent->offset);
    put_u16(at + 28, (uint16_t)extent->number);
    put_u32(at, crc32c(0, at + 4, EXTENT_SLOT_BYTES - 4));
}

static bool slot_decode(const uint8_t at[EXTENT_SLOT_BYTES], struct extent *out)
{
    *out = (struct extent){.at = get_u64(at + 8),
                           .serial = get_u64(at + 16),
                           .bytes = get_u32(at + 4),
                           .offset = get_u32(at + 24),
                           .number = get_u16(at + 28)};
    return out->bytes > 0 && get_u32(at) == crc32c(0, at + 4, EXTENT_SLOT_BYTES - 4) &&
           out->at <= UINT64_MAX - out->bytes;
}

static enum status parse(struct view *view, const uint8_t *file, size_t bytes, uint64_t size)
{
    view->slots = (uint32_t)((bytes + EXTENT_SLOT_BYTES - 1) / EXTENT_SLOT_BYTES);
    uint64_t end = 0;
    for (uint32_t slot = 0; (slot + 1) * (size_t)EXTENT_SLOT_BYTES <= bytes; slot++) {
        struct extent extent;
        const uint8_t *at = file + slot * (size_t)EXTENT_SLOT_BYTES;
        if (!slot_decode(at, &extent) || extent.at < end || extent.at + extent.bytes > size) {
            view->strays = view->strays || get_u32(at + 4) > 0;
            continue;
        }
        if (!ARRAY_ROOM(view->item, view->count, view->capacity)) {
            return STATUS_NO_MEMORY;
        }
        view->item[view->count++] = (struct view_item){.extent = extent, .slot = slot};
        end = extent.at + extent.bytes;
    }
    return STATUS_OK;
}

enum status view_read_file(const struct disk *disk, const char *path, uint64_t size,
                           struct view *out)
{
    *out = (struct view){.fd = -1, .bulk_fd = -1};
    int length = snprintf(out->path, sizeof(out->path), "%s", path);
    CHECK(length > 0 && length < STORE_PATH_BYTES);
    int fd = disk->open(disk->context, path, O_RDONLY);
    if (fd < 0) {
        enum status status = disk_status(fd);
        return status == STATUS_NOT_FOUND ? STATUS_OK : status;
    }
    int64_t bytes = disk->size(disk->context, fd);
    enum status status = bytes < 0                  ? disk_status(bytes)
                         : bytes > EXTENTS_FILE_MAX ? STATUS_CORRUPT
                                                    : STATUS_OK;
    AUTO(free_pointer) uint8_t *file = status == STATUS_OK ? malloc((size_t)bytes + 1) : NULL;
    size_t got = 0;
    if (status == STATUS_OK) {
        status =
            file == NULL ? STATUS_NO_MEMORY : disk_read_all(disk, fd, file, (size_t)bytes, 0, &got);
    }
    (void)disk->close(disk->context, fd);
    if (status == STATUS_OK) {
        status = parse(out, file, got, size);
    }
    if (status != STATUS_OK) {
        view_release(disk, out);
    }
    return status;
}

enum status view_read(const struct disk *disk, const char *segment_path, uint64_t size,
                      struct view *out)
{
    char path[STORE_PATH_BYTES + 8];
    size_t stem = strlen(segment_path) - strlen("log");
    (void)snprintf(path, sizeof(path), "%.*sextents", (int)stem, segment_path);
    return view_read_file(disk, path, size, out);
}

void view_release(const struct disk *disk, struct view *view)
{
    if (view->fd >= 0) {
        (void)disk->close(disk->context, view->fd);
    }
    if (view->bulk_fd >= 0) {
        (void)disk->close(disk->context, view->bulk_fd);
    }
    free(view->item);
    view->item = NULL;
    view->count = view->capacity = 0;
    view->fd = view->bulk_fd = -1;
}

uint32_t view_find(const struct view *view, uint64_t at)
{
    ARRAY_SEARCH(uint32_t, low, view->count,
                 view->item[low].extent.at + view->item[low].extent.bytes <= at);
    return low;
}

static enum status file_open(const struct disk *disk, struct view *view, bool *out_made)
{
    *out_made = false;
    if (view->fd >= 0) {
        return STATUS_OK;
    }
    view->fd = disk->open(disk->context, view->path, O_RDWR);
    if (disk_status(view->fd) == STATUS_NOT_FOUND) {
        view->fd = disk->open(disk->context, view->path, O_RDWR | O_CREAT);
        *out_made = view->fd >= 0;
    }
    return disk_status(view->fd);
}

enum status view_add(const struct disk *disk, struct view *view, const struct extent *extent,
                     uint32_t count, bool *out_made)
{
    uint8_t slots[EXTENTS_AT_ONCE * EXTENT_SLOT_BYTES];
    CHECK(count <= EXTENTS_AT_ONCE);
    for (uint32_t i = 0; i < count; i++) {
        if (!ARRAY_ROOM(view->item, view->count + i, view->capacity)) {
            return STATUS_NO_MEMORY;
        }
        extent_encode(&extent[i], slots + i * (size_t)EXTENT_SLOT_BYTES);
    }
    enum status status = file_open(disk, view, out_made);
    /* Not disk_write_all(): a full disk may take some of the slots, and those count. */
    size_t size = count * (size_t)EXTENT_SLOT_BYTES, written = 0;
    while (status == STATUS_OK && written < size) {
        const struct iovec rest = disk_iovec(slots + written, size - written);
        view->changed = true;
        ssize_t put = disk->write(disk->context, view->fd, &rest, 1,
                                  view->slots * (uint64_t)EXTENT_SLOT_BYTES + written);
        written += put > 0 ? (size_t)put : 0;
        status = put == 0 ? STATUS_IO : put == -EINTR ? STATUS_OK : disk_status(put);
    }
    for (size_t i = 0; i < written / EXTENT_SLOT_BYTES; i++) {
        view->item[view->count++] = (struct view_item){.extent = extent[i], .slot = view->slots++};
    }
    return status;
}

enum status view_cut(const struct disk *disk, struct view *view, uint32_t count)
{
    uint32_t slots = count == 0 ? 0 : view->item[count - 1].slot + 1;
    if (slots >= view->slots) {
        return STATUS_OK;
    }
    bool made;
    enum status status = file_open(disk, view, &made);
    if (status == STATUS_OK) {
        view->changed = true;
        status =
            disk_status(disk->resize(disk->context, view->fd, slots * (uint64_t)EXTENT_SLOT_BYTES));
    }
    if (status == STATUS_OK) {
        view->count = count;
        view->slots = slots;
    }
    return status;
}

enum status view_shorten(const struct disk *disk, struct view *view, uint32_t index, uint32_t bytes)
{
    CHECK(index < view->count);
    uint8_t slot[EXTENT_SLOT_BYTES] = {0};
    struct view_item *item = &view->item[index];
    struct extent shorter = item->extent;
    shorter.bytes = bytes;
    if (bytes > 0) {
        extent_encode(&shorter, slot);
    }
    bool made;
    enum status status = file_open(disk, view, &made);
    if (status == STATUS_OK) {
        view->changed = true;
        status = disk_write_all(disk, view->fd, slot, sizeof(slot),
                                item->slot * (uint64_t)EXTENT_SLOT_BYTES);
    }
    if (status == STATUS_OK && bytes > 0) {
        item->extent = shorter;
    } else if (status == STATUS_OK) {
        view->count--;
        memmove(item, item + 1, (view->count - index) * sizeof(*item));
    }
    return status;
}
