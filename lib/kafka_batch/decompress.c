/* Kafka's four codecs. Most of their streams do not tell their size, so all write to one buffer of the
 * greatest size. Only the pages that are written take memory. */
#include <lz4frame.h>
#include <snappy-c.h>
#include <zstd.h>
#include <zstd_errors.h>

#include "lib/gzip/gzip.h"
#include "lib/kafka_batch/internal.h"

enum {
    KEPT_BYTES = 4 << 20, /* after more, the buffer goes back with the next batch */
    XERIAL_HEADER_BYTES = 16,
    LZ4_MAGIC = 0x184d2204,
    LZ4_AT_FLAGS = 4,
    LZ4_INDEPENDENT_BLOCKS = 0x20,
    LZ4_DICTIONARY = 0x01,
};

void kafka_coder_release(struct kafka_coder *coder)
{
    (void)ZSTD_freeDCtx(coder->zstd);
    (void)LZ4F_freeDecompressionContext(coder->lz4);
    buf_release(&coder->plain);
    *coder = (struct kafka_coder){0};
}

NODISCARD static enum status open_gzip(struct kafka_coder *coder, struct bytes in)
{
    /* gzip_unpack() also takes the zlib format, which Kafka's readers do not. */
    return gzip_is_packed(in) ? gzip_unpack(in, KAFKA_PLAIN_BYTES_MAX, &coder->plain)
                              : STATUS_CORRUPT;
}

NODISCARD static enum status append_snappy_block(struct buf *plain, struct bytes in)
{
    size_t size = 0;
    if (snappy_uncompressed_length((const char *)in.data, in.size, &size) != SNAPPY_OK) {
        return STATUS_CORRUPT;
    }
    if (size > KAFKA_PLAIN_BYTES_MAX - plain->size) {
        return STATUS_TOO_LARGE;
    }
    if (snappy_uncompress((const char *)in.data, in.size, (char *)plain->data + plain->size,
                          &size) != SNAPPY_OK) {
        return STATUS_CORRUPT;
    }
    plain->size += size;
    return STATUS_OK;
}

static bool has_xerial_header(struct bytes in)
{
    return in.size >= XERIAL_HEADER_BYTES && memcmp(in.data, "\x82SNAPPY", 8) == 0;
}

/* librdkafka writes one block. Java's library writes a header, then blocks with their lengths. */
NODISCARD static enum status open_snappy(struct kafka_coder *coder, struct bytes in)
{
    if (!has_xerial_header(in)) {
        return append_snappy_block(&coder->plain, in);
    }
    struct reader reader = reader_of(in);
    enum status status = STATUS_OK;
    while (status == STATUS_OK && reader.rest.size > 0) {
        if (has_xerial_header(reader.rest)) {
            (void)reader_take(&reader, XERIAL_HEADER_BYTES);
            continue;
        }
        struct bytes block = reader_take(&reader, __builtin_bswap32(reader_u32(&reader)));
        status = reader.failed ? STATUS_CORRUPT : append_snappy_block(&coder->plain, block);
    }
    return status;
}

NODISCARD static enum status open_lz4(struct kafka_coder *coder, struct bytes in)
{
    /* Java's reader takes neither linked blocks nor a dictionary. */
    if (in.size <= LZ4_AT_FLAGS || get_u32(in.data) != LZ4_MAGIC ||
        (in.data[LZ4_AT_FLAGS] & (LZ4_INDEPENDENT_BLOCKS | LZ4_DICTIONARY)) !=
            LZ4_INDEPENDENT_BLOCKS) {
        return STATUS_CORRUPT;
    }
    LZ4F_dctx *context = coder->lz4;
    if (context == NULL && LZ4F_isError(LZ4F_createDecompressionContext(&context, LZ4F_VERSION))) {
        return STATUS_NO_MEMORY;
    }
    size_t size = KAFKA_PLAIN_BYTES_MAX + 1, used = in.size;
    size_t wanted = LZ4F_decompress(context, coder->plain.data, &size, in.data, &used, NULL);
    if (wanted != 0) { /* a reset would keep the size that this frame has announced */
        (void)LZ4F_freeDecompressionContext(context);
        context = NULL;
    }
    coder->lz4 = context;
    coder->plain.size = size;
    return size > KAFKA_PLAIN_BYTES_MAX     ? STATUS_TOO_LARGE
           : wanted == 0 && used == in.size ? STATUS_OK
                                            : STATUS_CORRUPT;
}

/* In one call, which needs no window beside the output, however large a one the frame asks for. */
NODISCARD static enum status open_zstd(struct kafka_coder *coder, struct bytes in)
{
    if (coder->zstd == NULL) {
        coder->zstd = ZSTD_createDCtx();
    }
    if (coder->zstd == NULL) {
        return STATUS_NO_MEMORY;
    }
    size_t size = ZSTD_decompressDCtx(coder->zstd, coder->plain.data, KAFKA_PLAIN_BYTES_MAX,
                                      in.data, in.size);
    if (ZSTD_isError(size) != 0) {
        coder->plain.size = KAFKA_PLAIN_BYTES_MAX; /* so much may have been written */
        return ZSTD_getErrorCode(size) == ZSTD_error_dstSize_tooSmall ? STATUS_TOO_LARGE
                                                                      : STATUS_CORRUPT;
    }
    coder->plain.size = size;
    return STATUS_OK;
}

enum status kafka_decompress(struct kafka_coder *coder, struct bytes batch, struct bytes *out)
{
    static enum status (*const openers[])(struct kafka_coder *,
                                          struct bytes) = {[KAFKA_GZIP] = open_gzip,
                                                           [KAFKA_SNAPPY] = open_snappy,
                                                           [KAFKA_LZ4] = open_lz4,
                                                           [KAFKA_ZSTD] = open_zstd};
    const unsigned compression = get_be16(batch.data + AT_ATTRIBUTES) & ATTRIBUTE_COMPRESSION;
    const struct bytes in =
        bytes_of(batch.data + KAFKA_BATCH_HEADER_BYTES, batch.size - KAFKA_BATCH_HEADER_BYTES);
    if (compression > KAFKA_ZSTD) {
        return STATUS_UNSUPPORTED;
    }
    if (coder->plain.size > KEPT_BYTES) {
        buf_release(&coder->plain);
    }
    if (compression == KAFKA_UNCOMPRESSED) {
        *out = in;
        return STATUS_OK;
    }
    coder->plain.size = 0;
    enum status status = buf_reserve(&coder->plain, KAFKA_PLAIN_BYTES_MAX + 1);
    if (status == STATUS_OK) {
        status = openers[compression](coder, in);
    }
    if (status == STATUS_OK) {
        *out = buf_bytes(&coder->plain);
    }
    return status;
}
