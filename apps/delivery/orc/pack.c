#include "apps/delivery/format/format.h"
#include "apps/delivery/orc/stripe.h"
#include "base/cleanup.h"

enum { HEAD_BYTES = 3 };

static enum status pack(enum orc_codec codec, struct bytes in, struct buf *out)
{
    return codec == ORC_ZLIB   ? format_deflate(in, out)
           : codec == ORC_ZSTD ? format_pack(FORMAT_ZSTD, in, out)
                               : format_snappy(in, out);
}

static enum status put_start(struct buf *starts, size_t at)
{
    uint8_t number[8];
    put_u64(number, at);
    return starts == NULL ? STATUS_OK : buf_append(starts, number, sizeof(number));
}

/* A block that does not get smaller stays as it is: the lowest bit of its head says so. */
static enum status put_block(enum orc_codec codec, struct bytes block, struct buf *scratch,
                             struct buf *out)
{
    scratch->size = 0;
    enum status status = pack(codec, block, scratch);
    bool is_plain = scratch->size >= block.size;
    struct bytes body = is_plain ? block : buf_bytes(scratch);
    size_t word = body.size << 1 | is_plain;
    const uint8_t head[HEAD_BYTES] = {(uint8_t)word, (uint8_t)(word >> 8), (uint8_t)(word >> 16)};
    status = status == STATUS_OK ? buf_append(out, head, sizeof(head)) : status;
    return status == STATUS_OK ? buf_append(out, body.data, body.size) : status;
}

enum status pack_blocks(enum orc_codec codec, struct bytes in, struct buf *out, struct buf *starts)
{
    AUTO(buf_release) struct buf scratch = {0};
    size_t begin = out->size;
    if (codec == ORC_PLAIN) {
        return buf_append(out, in.data, in.size);
    }
    enum status status = put_start(starts, 0);
    while (in.size > 0 && status == STATUS_OK) {
        size_t step = in.size < PACK_BLOCK ? in.size : PACK_BLOCK;
        status = put_block(codec, bytes_of(in.data, step), &scratch, out);
        status = status == STATUS_OK ? put_start(starts, out->size - begin) : status;
        in = bytes_of(in.data + step, in.size - step);
    }
    return status;
}

enum status pack_message(enum orc_codec codec, const ProtobufCMessage *message, struct buf *out)
{
    AUTO(buf_release) struct buf plain = {0};
    size_t size = protobuf_c_message_get_packed_size(message);
    enum status status = buf_reserve(&plain, size + 1);
    if (status == STATUS_OK) {
        plain.size = protobuf_c_message_pack(message, plain.data);
        status = pack_blocks(codec, buf_bytes(&plain), out, NULL);
    }
    return status;
}
