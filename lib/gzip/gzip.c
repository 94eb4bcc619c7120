#include "lib/gzip/gzip.h"

#include <stdlib.h>

#define ZLIB_CONST
#include <zlib.h>

#include "base/minmax.h"

enum { GZIP_WINDOW = 16 + MAX_WBITS, ANY_HEADER_WINDOW = 32 + MAX_WBITS };
enum { LEVEL = 4, MEMORY_LEVEL = 8, STEP_BYTES = 64 * 1024 };

bool gzip_is_packed(struct bytes data)
{
    return data.size > 3 && memcmp(data.data, "\x1f\x8b\x08", 3) == 0;
}

enum status gzip_pack(struct bytes plain, struct buf *out)
{
    z_stream z = {.next_in = plain.data, .avail_in = (uInt)plain.size};
    if (deflateInit2(&z, LEVEL, Z_DEFLATED, GZIP_WINDOW, MEMORY_LEVEL, Z_DEFAULT_STRATEGY) !=
        Z_OK) {
        return STATUS_NO_MEMORY;
    }
    out->size = 0;
    z.avail_out = (uInt)deflateBound(&z, plain.size);
    enum status status = buf_reserve(out, z.avail_out);
    z.next_out = out->data;
    if (status == STATUS_OK && deflate(&z, Z_FINISH) != Z_STREAM_END) {
        status = STATUS_NO_MEMORY;
    }
    out->size = z.total_out;
    (void)deflateEnd(&z);
    return status;
}

static enum status inflate_all(struct bytes packed, int window, size_t most, struct buf *out)
{
    z_stream z = {.next_in = packed.data, .avail_in = (uInt)packed.size};
    int code = inflateInit2(&z, window);
    out->size = 0;
    while (code == Z_OK && out->size <= most) {
        z.avail_out = (uInt)min_u64(STEP_BYTES, most + 1 - out->size);
        if (buf_reserve(out, z.avail_out) != STATUS_OK) {
            code = Z_MEM_ERROR;
            break;
        }
        z.next_out = out->data + out->size;
        code = inflate(&z, Z_NO_FLUSH);
        out->size = (size_t)(z.next_out - out->data);
        if (code == Z_STREAM_END && z.avail_in > 0 &&
            window > 0) { /* members can be concatenated */
            code = inflateReset(&z);
        }
    }
    (void)inflateEnd(&z);
    if (out->size > most) {
        out->size = most;
        return STATUS_TOO_LARGE;
    }
    return code == Z_STREAM_END  ? STATUS_OK
           : code == Z_MEM_ERROR ? STATUS_NO_MEMORY
                                 : STATUS_CORRUPT;
}

enum status gzip_unpack(struct bytes packed, size_t most, struct buf *out)
{
    return inflate_all(packed, ANY_HEADER_WINDOW, most, out);
}

enum status gzip_unpack_raw(struct bytes packed, size_t most, struct buf *out)
{
    return inflate_all(packed, -MAX_WBITS, most, out);
}

struct gzip_stream {
    z_stream z;
    bool is_complete;
};

struct gzip_stream *gzip_stream_new(void)
{
    struct gzip_stream *stream = calloc(1, sizeof(*stream));
    if (stream != NULL && inflateInit2(&stream->z, GZIP_WINDOW) != Z_OK) {
        free(stream);
        return NULL;
    }
    return stream;
}

void gzip_stream_free(struct gzip_stream *stream)
{
    if (stream != NULL) {
        (void)inflateEnd(&stream->z);
        free(stream);
    }
}

enum status gzip_stream_unpack(struct gzip_stream *stream, struct bytes *packed, struct buf *out)
{
    z_stream *z = &stream->z;
    while (stream->is_complete && packed->size > 0 && packed->data[0] == 0) { /* padding */
        *packed = bytes_of(packed->data + 1, packed->size - 1);
    }
    if (stream->is_complete && packed->size == 0) {
        return STATUS_OK;
    }
    if (buf_reserve(out, STEP_BYTES) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    z->next_in = packed->data;
    z->avail_in = (uInt)packed->size;
    z->next_out = out->data + out->size;
    z->avail_out = STEP_BYTES;
    int code = inflate(z, Z_NO_FLUSH);
    out->size += STEP_BYTES - z->avail_out;
    *packed = bytes_of(z->next_in, z->avail_in);
    stream->is_complete = code == Z_STREAM_END;
    code = stream->is_complete ? inflateReset(z) : code;
    return code == Z_OK || code == Z_BUF_ERROR ? STATUS_OK
           : code == Z_MEM_ERROR               ? STATUS_NO_MEMORY
                                               : STATUS_CORRUPT;
}

bool gzip_stream_is_complete(const struct gzip_stream *stream)
{
    return stream->is_complete;
}
