/* zstd in one frame, and Snappy in the two ways that Java programs read. */
#include <snappy-c.h>
#include <zstd.h>

#include "apps/delivery/format/format.h"
#include "apps/delivery/format/pack.h"
#include "base/cleanup.h"

enum { ZSTD_LEVEL = 3, BLOCK = 32 * 1024 };

enum status pack_zstd(struct bytes in, struct buf *out)
{
    size_t bound = ZSTD_compressBound(in.size);
    enum status status = buf_reserve(out, bound);
    if (status != STATUS_OK) {
        return status;
    }
    size_t size = ZSTD_compress(out->data + out->size, bound, in.data, in.size, ZSTD_LEVEL);
    if (ZSTD_isError(size) != 0) {
        return STATUS_NO_MEMORY;
    }
    out->size += size;
    return STATUS_OK;
}

static void put_big(uint8_t *at, size_t value)
{
    at[0] = (uint8_t)(value >> 24);
    at[1] = (uint8_t)(value >> 16);
    at[2] = (uint8_t)(value >> 8);
    at[3] = (uint8_t)value;
}

enum status format_snappy(struct bytes in, struct buf *out)
{
    size_t size = snappy_max_compressed_length(in.size);
    enum status status = buf_reserve(out, size);
    if (status == STATUS_OK && snappy_compress((const char *)in.data, in.size,
                                               (char *)out->data + out->size, &size) != SNAPPY_OK) {
        return STATUS_INTERNAL;
    }
    out->size += status == STATUS_OK ? size : 0;
    return status;
}

/*     java     82 "SNAPPY" 00, version 1, oldest 1, then blocks: u32 packed size, raw Snappy
 *     Hadoop   blocks: u32 size, u32 packed size, raw Snappy                        all big-endian */
enum status pack_snappy(struct bytes in, bool java, struct buf *out)
{
    static const uint8_t head[16] = {0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0, 0, 0, 0, 1, 0, 0, 0, 1};
    size_t sizes = java ? 4 : 8;
    enum status status = java ? buf_append(out, head, sizeof(head)) : STATUS_OK;
    while (in.size > 0 && status == STATUS_OK) {
        size_t step = in.size < BLOCK ? in.size : BLOCK, begin = out->size;
        status = buf_append(out, head, sizes); /* what stands there follows */
        status = status == STATUS_OK ? format_snappy(bytes_of(in.data, step), out) : status;
        if (status != STATUS_OK) {
            break;
        }
        size_t packed = out->size - begin - sizes;
        put_big(out->data + begin, java ? packed : step);
        if (!java) {
            put_big(out->data + begin + 4, packed);
        }
        in = bytes_of(in.data + step, in.size - step);
    }
    return status;
}
