/* The codecs that Iceberg's libraries can compress Avro's blocks with. */
#include <isa-l/crc.h>
#include <snappy-c.h>
#include <zstd.h>

#include "apps/delivery/iceberg/avro.h"
#include "lib/gzip/gzip.h"

enum { UNPACK_STEP = 64 * 1024 };

static enum status reserve_step(struct buf *out)
{
    return out->size > AVRO_BLOCK_BYTES_MAX ? STATUS_CORRUPT : buf_reserve(out, UNPACK_STEP);
}

static enum status unpack_deflate(struct bytes packed, struct buf *out)
{
    enum status status = gzip_unpack_raw(packed, AVRO_BLOCK_BYTES_MAX, out);
    return status == STATUS_TOO_LARGE ? STATUS_CORRUPT : status;
}

static enum status unpack_zstd(struct bytes packed, struct buf *out)
{
    ZSTD_DCtx *context = ZSTD_createDCtx();
    ZSTD_inBuffer in = {.src = packed.data, .size = packed.size};
    enum status status = context == NULL ? STATUS_NO_MEMORY : reserve_step(out);
    for (size_t wanted = 1; status == STATUS_OK && (wanted > 0 || in.pos < in.size);) {
        ZSTD_outBuffer to = {.dst = out->data + out->size, .size = UNPACK_STEP};
        wanted = ZSTD_decompressStream(context, &to, &in);
        out->size += to.pos;
        bool is_cut = wanted > 0 && in.pos == in.size && to.pos < to.size;
        status = ZSTD_isError(wanted) || is_cut ? STATUS_CORRUPT : reserve_step(out);
    }
    (void)ZSTD_freeDCtx(context);
    return status;
}

/* A big-endian CRC-32 of the plain bytes follows. */
static enum status unpack_snappy(struct bytes packed, struct buf *out)
{
    const char *data = (const char *)packed.data;
    size_t size = 0;
    if (packed.size < 4 || snappy_uncompressed_length(data, packed.size - 4, &size) != SNAPPY_OK ||
        size > AVRO_BLOCK_BYTES_MAX) {
        return STATUS_CORRUPT;
    }
    if (buf_reserve(out, size + 1) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    if (snappy_uncompress(data, packed.size - 4, (char *)out->data, &size) != SNAPPY_OK ||
        crc32_gzip_refl(0, out->data, size) !=
            __builtin_bswap32(get_u32(packed.data + packed.size - 4))) {
        return STATUS_CORRUPT;
    }
    out->size = size;
    return STATUS_OK;
}

enum status avro_unpack(struct bytes codec, struct bytes packed, struct buf *out)
{
    out->size = 0;
    if (packed.size > AVRO_BLOCK_BYTES_MAX) {
        return STATUS_CORRUPT;
    }
    if (bytes_equal(codec, bytes_of_string("null"))) {
        return buf_append(out, packed.data, packed.size);
    }
    return bytes_equal(codec, bytes_of_string("deflate"))     ? unpack_deflate(packed, out)
           : bytes_equal(codec, bytes_of_string("zstandard")) ? unpack_zstd(packed, out)
           : bytes_equal(codec, bytes_of_string("snappy"))    ? unpack_snappy(packed, out)
                                                              : STATUS_UNSUPPORTED;
}
