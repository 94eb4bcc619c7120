/* Each origin follows its size as u32:
 *
 *     version u8, flags u8, created_ms u64, offset u64, partition u32, header count u32,
 *     and the key, the headers and the decoded key, each behind its size as u32 */
#include "apps/delivery/record/origin.h"

enum { ORIGIN_VERSION = 1, ORIGIN_HEAD_BYTES = 26 };
enum { ORIGIN_NULL_KEY = 1, ORIGIN_TOMBSTONE = 2, ORIGIN_DECODED_KEY = 4 };

static bool append_sized(struct buf *out, struct bytes bytes)
{
    uint8_t size[4];
    put_u32(size, (uint32_t)bytes.size);
    return buf_append(out, size, sizeof(size)) == STATUS_OK &&
           (bytes.size == 0 || buf_append(out, bytes.data, bytes.size) == STATUS_OK);
}

enum status origin_restore(struct bytes origin, struct bundle *bundle, struct item *item)
{
    struct buf *out = &bundle->origins;
    size_t at = out->size, capacity = out->capacity;
    if (origin.size == 0) {
        return STATUS_OK;
    }
    bool ok = at < UINT32_MAX && append_sized(out, origin);
    bundle->bytes += out->capacity - capacity;
    item->origin_at = ok ? (uint32_t)at + 1 : 0;
    return ok ? STATUS_OK : STATUS_NO_MEMORY;
}

enum status origin_keep(const struct weir_record_details *details, struct bytes key,
                        struct bundle *bundle, struct item *item)
{
    bool is_decoded = !bytes_equal(key, details_key(details));
    uint8_t head[ORIGIN_HEAD_BYTES] = {ORIGIN_VERSION,
                                       (uint8_t)((details->key == NULL ? ORIGIN_NULL_KEY : 0) |
                                                 (details->is_tombstone ? ORIGIN_TOMBSTONE : 0) |
                                                 (is_decoded ? ORIGIN_DECODED_KEY : 0))};
    put_u64(head + 2, (uint64_t)details->created_ms);
    put_u64(head + 10, (uint64_t)details->offset);
    put_u32(head + 18, (uint32_t)details->partition);
    put_u32(head + 22, details->header_count);
    struct buf *out = &bundle->origins;
    size_t at = out->size;
    if (origin_restore(bytes_of(head, sizeof(head)), bundle, item) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    size_t capacity = out->capacity;
    bool ok = append_sized(out, details_key(details)) &&
              append_sized(out, bytes_of(details->headers, details->headers_size)) &&
              append_sized(out, is_decoded ? key : (struct bytes){0});
    put_u32(out->data + at, (uint32_t)(out->size - at - sizeof(uint32_t)));
    bundle->bytes += out->capacity - capacity;
    return ok ? STATUS_OK : STATUS_NO_MEMORY;
}

struct bytes origin_of(struct bytes origins, const struct item *item)
{
    if (item->origin_at == 0 || item->origin_at > origins.size) {
        return (struct bytes){0};
    }
    const uint8_t *at = origins.data + item->origin_at - 1;
    return bytes_of(at + sizeof(uint32_t), get_u32(at));
}

bool origin_read(struct bytes origin, struct metadata_values *out)
{
    if (origin.size < ORIGIN_HEAD_BYTES || origin.data[0] != ORIGIN_VERSION) {
        return false;
    }
    const uint8_t *head = origin.data;
    struct reader in =
        reader_of(bytes_of(head + ORIGIN_HEAD_BYTES, origin.size - ORIGIN_HEAD_BYTES));
    const struct bytes key = reader_take(&in, reader_u32(&in));
    const struct bytes headers = reader_take(&in, reader_u32(&in));
    const struct bytes decoded = reader_take(&in, reader_u32(&in));
    bool is_null = (head[1] & ORIGIN_NULL_KEY) != 0;
    *out = (struct metadata_values){.details = {.key = is_null ? NULL : key.data,
                                                .key_size = is_null ? 0 : key.size,
                                                .created_ms = (int64_t)get_u64(head + 2),
                                                .offset = (int64_t)get_u64(head + 10),
                                                .partition = (int32_t)get_u32(head + 18),
                                                .header_count = get_u32(head + 22),
                                                .headers = headers.data,
                                                .headers_size = headers.size,
                                                .is_tombstone = (head[1] & ORIGIN_TOMBSTONE) != 0}};
    out->key = (head[1] & ORIGIN_DECODED_KEY) != 0 ? decoded : details_key(&out->details);
    return !in.failed;
}
