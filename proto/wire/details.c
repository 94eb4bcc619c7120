#include "proto/wire/details.h"

#include "base/varint.h"

enum { DETAIL_TOMBSTONE = 1, DETAIL_NULL_KEY = 2, DETAIL_OWN_KEY = 4 };

static void put_sized(struct buf *out, struct bytes bytes)
{
    buf_put_varint(out, bytes.size);
    if (bytes.size > 0) {
        memcpy(out->data + out->size, bytes.data, bytes.size);
        out->size += bytes.size;
    }
}

enum status details_append(const struct record_details *details, const struct record *record,
                           uint64_t append_ms, struct buf *out)
{
    const unsigned key_flag = details->key.data == NULL                ? DETAIL_NULL_KEY
                              : bytes_equal(details->key, record->key) ? 0
                                                                       : DETAIL_OWN_KEY;
    enum status status =
        buf_reserve(out, DETAILS_OVERHEAD_MAX + details->key.size + details->headers.size);
    if (status != STATUS_OK) {
        return status;
    }
    out->data[out->size++] = (uint8_t)(key_flag | (details->is_tombstone ? DETAIL_TOMBSTONE : 0));
    buf_put_varint(out, zigzag((int64_t)((uint64_t)details->created_ms - append_ms)));
    if (key_flag == DETAIL_OWN_KEY) {
        put_sized(out, details->key);
    }
    buf_put_varint(out, details->header_count);
    put_sized(out, details->headers);
    return STATUS_OK;
}

static struct bytes take_sized(struct reader *reader, uint64_t size)
{
    if (reader->failed || size > reader->rest.size) {
        reader->failed = true;
        return (struct bytes){0};
    }
    const struct bytes taken = bytes_of(reader->rest.data, (size_t)size);
    reader->rest = bytes_of(taken.data + size, reader->rest.size - taken.size);
    return taken;
}

bool details_next(struct bytes *rest, const struct record *record, uint64_t append_ms,
                  struct record_details *out)
{
    struct reader reader = reader_of(*rest);
    const uint64_t flags = reader_varint(&reader);
    out->is_tombstone = (flags & DETAIL_TOMBSTONE) != 0;
    out->created_ms = (int64_t)(append_ms + (uint64_t)unzigzag(reader_varint(&reader)));
    out->key = (flags & DETAIL_NULL_KEY) != 0  ? (struct bytes){0}
               : (flags & DETAIL_OWN_KEY) != 0 ? take_sized(&reader, reader_varint(&reader))
                                               : record->key;
    out->header_count = (uint32_t)reader_varint(&reader);
    out->headers = take_sized(&reader, reader_varint(&reader));
    *rest = reader.rest;
    return !reader.failed;
}

bool details_split(struct bytes payload, struct bytes *out_records, struct bytes *out_details)
{
    struct reader reader = reader_of(payload);
    *out_records = take_sized(&reader, reader_u32(&reader));
    *out_details = reader.rest;
    return !reader.failed;
}

bool headers_next(struct bytes *rest, struct bytes *out_name, struct bytes *out_value)
{
    struct reader reader = reader_of(*rest);
    *out_name = take_sized(&reader, (uint64_t)unzigzag(reader_varint(&reader)));
    const int64_t size = unzigzag(reader_varint(&reader));
    *out_value = size == -1 ? (struct bytes){0} : take_sized(&reader, (uint64_t)size);
    *rest = reader.failed ? (struct bytes){0} : reader.rest;
    return !reader.failed;
}

bool headers_find(struct bytes headers, struct bytes name, struct bytes *out_value)
{
    bool is_found = false;
    struct bytes its_name, value;
    while (headers_next(&headers, &its_name, &value)) {
        if (bytes_equal(its_name, name)) {
            *out_value = value;
            is_found = true;
        }
    }
    return is_found;
}
