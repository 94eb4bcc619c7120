#include "broker/gateway/compress.h"

#include "base/crc32c.h"
#include "base/minmax.h"

enum { PACKED_KEPT_BYTES = 1024 * 1024 }; /* a larger buffer goes back after its batch */

void compressor_release(struct compressor *c)
{
    coder_release(&c->coder);
    buf_release(&c->packed);
}

static bool copy_packed(struct bytes batch, struct bytes packed, struct buf *out)
{
    struct batch_header h;
    if (batch_header_decode(batch, &h) != STATUS_OK ||
        buf_reserve(out, BATCH_HEADER_BYTES + packed.size) != STATUS_OK) {
        return false;
    }
    h.codec = CODEC_ZSTD;
    h.payload_bytes = (uint32_t)packed.size;
    h.payload_crc = crc32c(0, packed.data, packed.size);
    batch_header_encode(&h, out->data);
    memcpy(out->data + BATCH_HEADER_BYTES, packed.data, packed.size);
    out->size = batch_bytes(&h);
    return true;
}

bool compressor_pack(struct compressor *c, uint32_t stream, struct bytes batch, struct buf *out)
{
    if (batch.size < BATCH_HEADER_BYTES + (size_t)COMPRESS_PAYLOAD_MIN) {
        return false;
    }
    struct compress_pause *pause = &c->pauses[stream % COMPRESS_STREAMS];
    if (pause->stream == stream && pause->left > 0) {
        pause->left--;
        return false;
    }
    struct bytes plain = bytes_of(batch.data + BATCH_HEADER_BYTES, batch.size - BATCH_HEADER_BYTES);
    c->packed.size = 0;
    bool pays = codec_compress(&c->coder, CODEC_ZSTD, plain, &c->packed) == STATUS_OK &&
                c->packed.size <= plain.size - plain.size / 3;
    uint16_t before = pause->stream == stream ? pause->length : 0;
    if (!pays) {
        uint16_t length = (uint16_t)min_u64(max_u64(2 * (uint64_t)before, 1), COMPRESS_PAUSE_MAX);
        *pause = (struct compress_pause){.stream = stream, .length = length, .left = length};
    } else if (before > 0) {
        pause->length = 0;
    }
    bool is_packed = pays && copy_packed(batch, buf_bytes(&c->packed), out);
    if (c->packed.capacity > PACKED_KEPT_BYTES) {
        buf_release(&c->packed);
    }
    return is_packed;
}
