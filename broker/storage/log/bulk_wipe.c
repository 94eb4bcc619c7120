/* Overwrites what lies between the extents of a bulk file: extents.h. */
#include "base/check.h"
#include "base/minmax.h"
#include "broker/storage/log/extents_private.h"

static enum status write_zeros(const struct disk *disk, int fd, uint64_t from, uint64_t to)
{
    static const uint8_t zeros[EXTENTS_UNIT];
    enum status status = STATUS_OK;
    for (; from < to && status == STATUS_OK; from += EXTENTS_UNIT) {
        status = disk_write_all(disk, fd, zeros, min_u64(to - from, EXTENTS_UNIT), from);
    }
    return status;
}

enum status bulk_wipe_gap(struct extents *x, int fd, const struct bulk_range *range, uint32_t count,
                          uint32_t index, uint64_t size)
{
    CHECK(index <= count);
    const struct disk *disk = x->under;
    uint64_t from = index == 0 ? 0 : range[index - 1].offset + (uint64_t)range[index - 1].bytes;
    uint64_t to = index < count ? range[index].offset : size;
    uint64_t first = (from + EXTENTS_UNIT - 1) / EXTENTS_UNIT * EXTENTS_UNIT;
    uint64_t last = to / EXTENTS_UNIT * EXTENTS_UNIT;
    if (to < from + BATCH_HEADER_BYTES && index < count) {
        return STATUS_OK; /* the frame between two batches */
    }
    if (first >= last || disk->punch == NULL ||
        disk->punch(disk->context, fd, first, last - first) < 0) {
        return write_zeros(disk, fd, from, to);
    }
    enum status status = write_zeros(disk, fd, from, first);
    return status == STATUS_OK ? write_zeros(disk, fd, last, to) : status;
}
