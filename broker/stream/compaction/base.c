#include "broker/stream/compaction/base.h"

#include "base/array.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/varint.h"

enum { RUN_CODEC = 7, RUN_HAS_ORDINALS = 8, RUN_IS_LINEAGE = 16, RUN_FIELDS = 10 };
static_assert(1 + RUN_FIELDS * VARINT_BYTES_MAX <= BASE_RUN_OVERHEAD_MAX,
              "with the chunk's format");

/* ---- chunks ---- */

enum status base_chunk_append(struct base_cursor *cursor, const struct batch_header *h,
                              struct bytes payload, struct buf *chunk)
{
    const struct batch_header *last = &cursor->last;
    CHECK(h->base_offset >= batch_end(last) && h->codec <= RUN_CODEC);
    enum status status = buf_reserve(chunk, BASE_RUN_OVERHEAD_MAX + payload.size);
    if (status != STATUS_OK) {
        return status;
    }
    if (chunk->size == 0) {
        chunk->data[chunk->size++] = FORMAT_BASE;
    }
    const uint64_t fields[RUN_FIELDS] = {
        h->base_offset - batch_end(last),
        h->count,
        h->ordinal_end - last->ordinal_end,
        h->ordinals,
        h->append_ms - last->append_ms,
        h->created_max_ms - last->created_max_ms,
        h->epoch,
        h->generation,
        h->codec | (h->has_ordinals ? (unsigned)RUN_HAS_ORDINALS : 0) |
            (h->control_type == BATCH_LINEAGE ? (unsigned)RUN_IS_LINEAGE : 0),
        payload.size};
    for (size_t i = 0; i < RUN_FIELDS; i++) {
        buf_put_varint(chunk, fields[i]);
    }
    cursor->last = *h;
    return buf_append(chunk, payload.data, payload.size);
}

enum status base_chunk_open(struct bytes chunk, struct base_cursor *out)
{
    if (chunk.size == 0 || chunk.data[0] != FORMAT_BASE) {
        return chunk.size == 0 ? STATUS_CORRUPT : STATUS_UNSUPPORTED;
    }
    *out = (struct base_cursor){.rest = bytes_of(chunk.data + 1, chunk.size - 1)};
    return STATUS_OK;
}

enum status base_chunk_next(struct base_cursor *cursor, struct bytes *out_payload)
{
    if (cursor->rest.size == 0) {
        return STATUS_MORE;
    }
    struct reader reader = reader_of(cursor->rest);
    struct batch_header *h = &cursor->last;
    h->base_offset = batch_end(h) + reader_varint(&reader);
    h->count = (uint32_t)reader_varint(&reader);
    h->ordinal_end += reader_varint(&reader);
    h->ordinals = (uint32_t)reader_varint(&reader);
    h->append_ms += reader_varint(&reader);
    h->created_max_ms += reader_varint(&reader);
    h->epoch = (uint32_t)reader_varint(&reader);
    h->generation = (uint32_t)reader_varint(&reader);
    const uint64_t kind = reader_varint(&reader);
    h->codec = kind & RUN_CODEC;
    h->has_ordinals = (kind & RUN_HAS_ORDINALS) != 0;
    h->flags = (kind & RUN_IS_LINEAGE) != 0 ? BATCH_CONTROL : 0;
    h->control_type = (kind & RUN_IS_LINEAGE) != 0 ? BATCH_LINEAGE : BATCH_CONTROL_NONE;
    h->payload_bytes = (uint32_t)reader_varint(&reader);
    *out_payload = reader_take(&reader, h->payload_bytes);
    cursor->rest = reader.rest;
    return reader.failed || h->count == 0 || h->base_offset > BATCH_OFFSET_MAX ? STATUS_CORRUPT
                                                                               : STATUS_OK;
}

/* ---- the directory ---- */

enum { DIRECTORY_HEAD_BYTES = 4 + sizeof(struct base_summary) };
static_assert(sizeof(struct base_summary) == 96 && sizeof(struct base_entry) == 48, "the format");
static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "both are stored as they are in memory");
static_assert(DIRECTORY_HEAD_BYTES + BASE_CHUNKS_MAX * sizeof(struct base_entry) <=
                  BATCH_PAYLOAD_MAX,
              "a directory is one batch");

enum status base_directory_encode(const struct base_summary *summary,
                                  const struct base_entry *entries, size_t count, struct buf *out)
{
    uint8_t head[DIRECTORY_HEAD_BYTES];
    put_u32(head, FORMAT_BASE);
    memcpy(head + 4, summary, sizeof(*summary));
    enum status status = buf_append(out, head, sizeof(head));
    return status == STATUS_OK && count > 0 ? buf_append(out, entries, count * sizeof(*entries))
                                            : status;
}

enum status base_directory_decode(struct bytes payload, struct base_directory *out)
{
    if (payload.size >= 4 && get_u32(payload.data) != FORMAT_BASE) {
        return STATUS_UNSUPPORTED;
    }
    if (payload.size < DIRECTORY_HEAD_BYTES ||
        (payload.size - DIRECTORY_HEAD_BYTES) % sizeof(struct base_entry) != 0) {
        return STATUS_CORRUPT;
    }
    memcpy(&out->summary, payload.data + 4, sizeof(out->summary));
    out->count = (payload.size - DIRECTORY_HEAD_BYTES) / sizeof(struct base_entry);
    out->entries = payload.data + DIRECTORY_HEAD_BYTES;
    return STATUS_OK;
}

struct base_entry base_directory_at(const struct base_directory *directory, size_t index)
{
    CHECK(index < directory->count);
    struct base_entry entry;
    memcpy(&entry, directory->entries + index * sizeof(entry), sizeof(entry));
    return entry;
}

uint64_t base_chunks_from(const struct base_directory *directory, uint64_t offset)
{
    ARRAY_SEARCH(size_t, first, directory->count,
                 base_directory_at(directory, first).offset < offset);
    ARRAY_SEARCH(size_t, count, directory->count - first,
                 base_directory_at(directory, first + count).offset == offset + count);
    return count;
}

/* ---- reading ---- */

static bool reaches(struct base_entry entry, const struct base_goal *goal)
{
    return entry.end >= goal->end && entry.ordinal_end >= goal->ordinal_end &&
           entry.append_ms >= goal->append_ms && entry.created_max_ms >= goal->created_max_ms &&
           entry.epoch >= goal->epoch;
}

size_t base_find_chunk(const struct base_directory *directory, const struct base_goal *goal)
{
    ARRAY_SEARCH(size_t, index, directory->count,
                 !reaches(base_directory_at(directory, index), goal));
    return index;
}

enum status base_chunk_seek(struct bytes chunk, const struct base_goal *goal, uint64_t *offset,
                            uint64_t *ordinal)
{
    struct base_cursor cursor;
    struct bytes payload;
    enum status status = base_chunk_open(chunk, &cursor);
    while (status == STATUS_OK && (status = base_chunk_next(&cursor, &payload)) == STATUS_OK) {
        const struct batch_header *h = &cursor.last;
        const struct base_entry run = {
            0, batch_end(h), h->ordinal_end, h->append_ms, h->created_max_ms, h->epoch};
        if (reaches(run, goal)) {
            break;
        }
        *offset = run.end;
        *ordinal = max_u64(*ordinal, run.ordinal_end);
    }
    return status == STATUS_MORE ? STATUS_OK : status;
}

enum status base_read_gap(struct base_read *read, uint64_t end, struct buf *out)
{
    CHECK(read->offset < end);
    if (read->gaps == BASE_GAPS_OMITTED) {
        read->offset = end;
        return STATUS_OK;
    }
    uint8_t batch[BATCH_HEADER_BYTES + EPOCH_START_BYTES];
    struct batch_header h = {0};
    (read->gaps == BASE_GAPS_AS_GAP ? batch_make_removed : batch_make_gap)(
        read->shard, read->offset, end, read->last_ms, batch, &h);
    read->offset = batch_end(&h);
    return buf_append(out, batch, sizeof(batch));
}

NODISCARD static enum status read_run(struct base_read *read, struct batch_header h,
                                      struct bytes payload, struct buf *out)
{
    enum status status = STATUS_OK;
    while (status == STATUS_OK && read->offset < h.base_offset) {
        status = base_read_gap(read, h.base_offset, out);
    }
    status = status == STATUS_OK ? buf_reserve(out, batch_bytes(&h)) : status;
    if (status != STATUS_OK) {
        return status;
    }
    h.shard = read->shard;
    h.key_id = h.flags == 0 ? read->key_id : 0;
    h.payload_crc = crc32c(0, payload.data, payload.size);
    batch_header_encode(&h, out->data + out->size);
    out->size += BATCH_HEADER_BYTES;
    read->offset = batch_end(&h);
    return buf_append(out, payload.data, payload.size);
}

enum status base_chunk_read(struct bytes chunk, struct base_read *read, struct buf *out)
{
    struct base_cursor cursor;
    struct bytes payload;
    uint64_t records = 0;
    enum status status = base_chunk_open(chunk, &cursor);
    while (status == STATUS_OK && (status = base_chunk_next(&cursor, &payload)) == STATUS_OK) {
        const struct batch_header *h = &cursor.last;
        if (batch_end(h) > read->offset) {
            if (records > 0 && (out->size + batch_bytes(h) > read->max_bytes ||
                                (read->max_records != 0 && records >= read->max_records))) {
                break;
            }
            records += batch_end(h) - max_u64(h->base_offset, read->offset);
            status = read_run(read, *h, payload, out);
        }
        read->last_ms = h->append_ms;
    }
    /* Its entry in the directory has promised a run. */
    return status != STATUS_MORE ? status : records > 0 ? STATUS_OK : STATUS_CORRUPT;
}
