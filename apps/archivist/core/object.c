#include "apps/archivist/core/object.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/formats.h"

enum {
    MAGIC_PIECE = 0x43504157, /* "WAPC" */
    MAGIC_PAGE = 0x47504157,  /* "WAPG" */
    MAGIC_HEAD = 0x44484157,  /* "WAHD" */
    MAGIC_PACK = 0x4b504157,  /* "WAPK" */
    FORMAT_PLAIN = 1,
    FORMAT_WITH_HOLES = 2, /* workers of format 1 would sweep the pieces that belong there */
    FORMAT_WITH_ORDINALS = 3,
    INDEX_ENTRY_BYTES = 20,
    ORDINALS_BYTES = 20,
    PRODUCER_ID_AT = 56, /* in a batch header */
    PRODUCER_MS_AT = 48,
    PAYLOAD_CRC_AT = 8,
    PAYLOAD_BYTES_AT = 12,
    PRODUCER_KEPT_MS = 7 * 24 * 3600 * 1000, /* brokers forget a silent one much earlier */
};

#define PRODUCER_IS_NAMED(id) ((id) >> 63 != 0)

/* ---- writing: the first failure sticks ---- */

struct writer {
    struct buf *out;
    size_t from;
    uint32_t format;
    enum status status;
};

static struct writer writer_of(struct buf *out)
{
    return (struct writer){.out = out, .from = out->size, .format = FORMAT_PLAIN};
}

static void write_bytes(struct writer *w, const void *data, size_t size)
{
    w->status = w->status == STATUS_OK ? buf_append(w->out, data, size) : w->status;
}

static void write_u32(struct writer *w, uint32_t value)
{
    uint8_t bytes[4];
    put_u32(bytes, value);
    write_bytes(w, bytes, sizeof(bytes));
}

static void write_u64(struct writer *w, uint64_t value)
{
    write_u32(w, (uint32_t)value);
    write_u32(w, (uint32_t)(value >> 32));
}

static void write_ordinals(struct writer *w, uint64_t ordinal_end, uint64_t created_max_ms,
                           uint32_t epoch)
{
    if (w->format == FORMAT_WITH_ORDINALS) {
        write_u64(w, ordinal_end);
        write_u64(w, created_max_ms);
        write_u32(w, epoch);
    }
}

static enum status write_trailer(struct writer *w, uint32_t magic)
{
    write_u32(w, magic);
    write_u32(w, w->format);
    if (w->status == STATUS_OK) {
        write_u32(w, crc32c(0, w->out->data + w->from, w->out->size - w->from));
    }
    return w->status;
}

static uint32_t format_of(struct bytes object)
{
    return get_u32(object.data + object.size - ARCHIVE_TRAILER_BYTES + 4);
}

/* *out reads what the trailer covers. */
static enum status open_trailer(struct bytes in, uint32_t magic, struct reader *out)
{
    if (in.size < ARCHIVE_TRAILER_BYTES) {
        return STATUS_CORRUPT;
    }
    const uint8_t *trailer = in.data + in.size - ARCHIVE_TRAILER_BYTES;
    if (get_u32(trailer) != magic || get_u32(trailer + 8) != crc32c(0, in.data, in.size - 4)) {
        return STATUS_CORRUPT;
    }
    *out = reader_of(bytes_of(in.data, in.size - ARCHIVE_TRAILER_BYTES));
    uint32_t format = format_of(in);
    return format >= OLDEST_ARCHIVE && format <= FORMAT_WITH_ORDINALS ? STATUS_OK
                                                                      : STATUS_UNSUPPORTED;
}

static enum status close_reader(const struct reader *in)
{
    return in->failed || in->rest.size != 0 ? STATUS_CORRUPT : STATUS_OK;
}

/* ---- trees ---- */

static void write_entries(struct writer *w, const struct archive_node *node)
{
    for (uint32_t i = 0; i < node->count; i++) {
        const struct archive_entry *e = &node->entries[i];
        write_u64(w, e->object.line);
        write_u64(w, e->object.lease);
        write_u64(w, e->object.attempt);
        write_u64(w, e->object.begin);
        write_u64(w, e->object.end);
        write_u64(w, e->object.bytes);
        write_bytes(w, e->object.hash, sizeof(e->object.hash));
        write_u64(w, e->last_ms);
        write_u64(w, e->bytes_before);
        write_u64(w, e->pieces_before);
        write_u64(w, e->batch_bytes);
        write_ordinals(w, e->ordinal_end, e->created_max_ms, e->epoch);
    }
}

static void read_entries(struct reader *in, uint32_t format, uint32_t count,
                         struct archive_node *out)
{
    in->failed = in->failed || count > ARCHIVE_NODE_ENTRIES;
    for (out->count = 0; out->count < count && !in->failed; out->count++) {
        struct archive_entry *e = &out->entries[out->count];
        e->object.line = reader_u64(in);
        e->object.lease = reader_u64(in);
        e->object.attempt = reader_u64(in);
        e->object.begin = reader_u64(in);
        e->object.end = reader_u64(in);
        e->object.bytes = reader_u64(in);
        struct bytes hash = reader_take(in, sizeof(e->object.hash));
        if (hash.data != NULL) {
            memcpy(e->object.hash, hash.data, hash.size);
        }
        e->last_ms = reader_u64(in);
        e->bytes_before = reader_u64(in);
        e->pieces_before = reader_u64(in);
        e->batch_bytes = reader_u64(in);
        e->ordinal_end = format == FORMAT_WITH_ORDINALS ? reader_u64(in) : 0;
        e->created_max_ms = format == FORMAT_WITH_ORDINALS ? reader_u64(in) : 0;
        e->epoch = format == FORMAT_WITH_ORDINALS ? reader_u32(in) : 0;
        in->failed = in->failed || e->object.begin >= e->object.end ||
                     e->object.bytes > ARCHIVE_OBJECT_BYTES || e->batch_bytes >= e->object.bytes;
    }
}

enum status archive_page_encode(const struct archive_node *page, struct buf *out)
{
    CHECK(page->count == ARCHIVE_NODE_ENTRIES);
    struct writer w = writer_of(out);
    w.format =
        page->entries[page->count - 1].ordinal_end != 0 ? FORMAT_WITH_ORDINALS : FORMAT_PLAIN;
    write_entries(&w, page);
    return write_trailer(&w, MAGIC_PAGE);
}

enum status archive_page_decode(struct bytes in, struct archive_node *out)
{
    struct reader reader;
    enum status status = open_trailer(in, MAGIC_PAGE, &reader);
    if (status != STATUS_OK) {
        return status;
    }
    read_entries(&reader, format_of(in), ARCHIVE_NODE_ENTRIES, out);
    return close_reader(&reader);
}

enum status archive_head_encode(const struct archive_head *head, struct buf *out)
{
    struct writer w = writer_of(out);
    w.format = head->tip.ordinal_end != 0 ? FORMAT_WITH_ORDINALS
               : head->has_holes          ? FORMAT_WITH_HOLES
                                          : FORMAT_PLAIN;
    write_u64(&w, head->shard);
    write_u64(&w, head->chain_ms);
    write_u32(&w, head->is_provisional);
    write_u64(&w, head->first.offset);
    write_u64(&w, head->first.bytes);
    write_u64(&w, head->first.pieces);
    write_u64(&w, head->first.until_ms);
    write_u64(&w, head->tip.end);
    write_u32(&w, head->tip.epoch);
    write_u32(&w, head->tip.crc);
    write_u32(&w, head->tip.generation);
    write_u64(&w, head->tip.last_ms);
    write_u64(&w, head->tip.bytes);
    write_u64(&w, head->tip.pieces);
    write_u32(&w, head->tip.is_sealed);
    if (w.format == FORMAT_WITH_ORDINALS) {
        write_u64(&w, head->tip.ordinal_end);
        write_u64(&w, head->tip.created_max_ms);
        write_u64(&w, head->first.ordinal);
        write_u32(&w, head->has_holes);
    }
    for (uint32_t level = 0; level < ARCHIVE_LEVELS; level++) {
        write_u32(&w, head->levels[level].count);
        write_entries(&w, &head->levels[level]);
    }
    write_u32(&w, (uint32_t)(head->producers.size / BATCH_HEADER_BYTES));
    write_bytes(&w, head->producers.data, head->producers.size);
    return write_trailer(&w, MAGIC_HEAD);
}

enum status archive_head_decode(struct bytes in, struct archive_head *out)
{
    struct reader r;
    enum status status = open_trailer(in, MAGIC_HEAD, &r);
    if (status != STATUS_OK) {
        return status;
    }
    const uint32_t format = format_of(in);
    const bool has_ordinals = format == FORMAT_WITH_ORDINALS;
    out->shard = reader_u64(&r);
    out->chain_ms = reader_u64(&r);
    out->is_provisional = reader_u32(&r) != 0;
    out->first.offset = reader_u64(&r);
    out->first.bytes = reader_u64(&r);
    out->first.pieces = reader_u64(&r);
    out->first.until_ms = reader_u64(&r);
    out->tip.end = reader_u64(&r);
    out->tip.epoch = reader_u32(&r);
    out->tip.crc = reader_u32(&r);
    out->tip.generation = reader_u32(&r);
    out->tip.last_ms = reader_u64(&r);
    out->tip.bytes = reader_u64(&r);
    out->tip.pieces = reader_u64(&r);
    out->tip.is_sealed = reader_u32(&r) != 0;
    out->tip.ordinal_end = has_ordinals ? reader_u64(&r) : 0;
    out->tip.created_max_ms = has_ordinals ? reader_u64(&r) : 0;
    out->first.ordinal = has_ordinals ? reader_u64(&r) : 0;
    out->has_holes = has_ordinals ? reader_u32(&r) != 0 : format == FORMAT_WITH_HOLES;
    for (uint32_t level = 0; level < ARCHIVE_LEVELS; level++) {
        read_entries(&r, format, reader_u32(&r), &out->levels[level]);
    }
    uint32_t count = reader_u32(&r);
    r.failed = r.failed || count > ARCHIVE_PRODUCERS_MAX;
    struct bytes producers = reader_take(&r, r.failed ? 0 : (size_t)count * BATCH_HEADER_BYTES);
    out->producers.size = 0;
    status = close_reader(&r);
    return status == STATUS_OK ? buf_append(&out->producers, producers.data, producers.size)
                               : status;
}

static void remove_producer(struct buf *producers, size_t at)
{
    producers->size -= BATCH_HEADER_BYTES;
    memmove(producers->data + at, producers->data + at + BATCH_HEADER_BYTES, producers->size - at);
}

/* The newest FLOOR and BASE are the only headers without a producer's ID. They come first, and never
 * expire. */
static size_t lasting_bytes(const struct buf *producers)
{
    size_t at = 0;
    while (at < producers->size && get_u64(producers->data + at + PRODUCER_ID_AT) == 0) {
        at += BATCH_HEADER_BYTES;
    }
    return at;
}

static enum status note_lasting(struct buf *producers, const uint8_t header[BATCH_HEADER_BYTES])
{
    enum { CONTROL_TYPE_AT = 70 };
    const size_t lasting = lasting_bytes(producers);
    size_t at = 0;
    while (at < lasting && producers->data[at + CONTROL_TYPE_AT] != header[CONTROL_TYPE_AT]) {
        at += BATCH_HEADER_BYTES;
    }
    if (at == lasting) {
        if (producers->size >= (size_t)ARCHIVE_PRODUCERS_MAX * BATCH_HEADER_BYTES) {
            remove_producer(producers, at);
        }
        enum status status = buf_append(producers, header, BATCH_HEADER_BYTES);
        if (status != STATUS_OK) {
            return status;
        }
        memmove(producers->data + at + BATCH_HEADER_BYTES, producers->data + at,
                producers->size - at - BATCH_HEADER_BYTES);
    }
    memcpy(producers->data + at, header, BATCH_HEADER_BYTES);
    return STATUS_OK;
}

bool archive_producer_is_unnamed(uint64_t id)
{
    return id != 0 && !PRODUCER_IS_NAMED(id);
}

/* Where the oldest producer without a name is; producers->size: there is none. */
static size_t oldest_unnamed(const struct buf *producers)
{
    size_t at = 0;
    while (at < producers->size &&
           !archive_producer_is_unnamed(get_u64(producers->data + at + PRODUCER_ID_AT))) {
        at += BATCH_HEADER_BYTES;
    }
    return at;
}

/* A producer without a name never takes the place of a named one. */
enum status archive_head_note(struct archive_head *head, const struct batch_header *h,
                              const uint8_t header[BATCH_HEADER_BYTES])
{
    struct buf *all = &head->producers;
    if (h->control_type == BATCH_FLOOR || h->control_type == BATCH_BASE) {
        return note_lasting(all, header);
    }
    bool is_unnamed = archive_producer_is_unnamed(h->producer_id);
    if (h->producer_id == 0) {
        return STATUS_OK;
    }
    for (size_t at = all->size; at > 0; at -= BATCH_HEADER_BYTES) {
        if (get_u64(all->data + at - BATCH_HEADER_BYTES + PRODUCER_ID_AT) == h->producer_id) {
            remove_producer(all, at - BATCH_HEADER_BYTES);
            break;
        }
    }
    if (all->size >= (size_t)ARCHIVE_PRODUCERS_MAX * BATCH_HEADER_BYTES) {
        size_t unnamed = oldest_unnamed(all);
        if (unnamed < all->size) {
            remove_producer(all, unnamed);
        } else if (is_unnamed) {
            return STATUS_OK;
        }
    }
    const size_t oldest = lasting_bytes(all);
    while (all->size > oldest &&
           (all->size >= (size_t)ARCHIVE_PRODUCERS_MAX * BATCH_HEADER_BYTES ||
            get_u64(all->data + oldest + PRODUCER_MS_AT) + PRODUCER_KEPT_MS < h->append_ms)) {
        remove_producer(all, oldest);
    }
    return buf_append(all, header, BATCH_HEADER_BYTES);
}

/* ---- pieces ---- */

/* Of the batch at the beginning, if its damaged header still describes its payload; else 1. */
static size_t damaged_bytes(struct bytes in)
{
    size_t payload = get_u32(in.data + PAYLOAD_BYTES_AT);
    bool is_described =
        payload > 0 && payload <= in.size - BATCH_HEADER_BYTES &&
        get_u32(in.data + PAYLOAD_CRC_AT) == crc32c(0, in.data + BATCH_HEADER_BYTES, payload);
    return is_described ? BATCH_HEADER_BYTES + payload : 1;
}

/* A record may contain a batch, so payloads are searched only if their end is unknown. */
bool archive_batch_find(struct bytes in, size_t *place, struct batch_header *out)
{
    for (bool is_boundary = true; *place + BATCH_HEADER_BYTES <= in.size;) {
        const struct bytes rest = bytes_of(in.data + *place, in.size - *place);
        bool has_header =
            get_u32(rest.data) == BATCH_MAGIC && batch_header_decode(rest, out) == STATUS_OK;
        if (has_header && batch_decode(rest, &(struct batch_header){0}) == STATUS_OK) {
            return true;
        }
        size_t step = has_header ? batch_bytes(out) : is_boundary ? damaged_bytes(rest) : 1;
        is_boundary = step > 1;
        *place += step;
    }
    return false;
}

size_t archive_piece_room(bool has_ordinals)
{
    return ARCHIVE_OBJECT_BYTES - ARCHIVE_TRAILER_BYTES -
           (ARCHIVE_OBJECT_BYTES / ARCHIVE_STRETCH_BYTES + 1) *
               (INDEX_ENTRY_BYTES + (has_ordinals ? (size_t)ORDINALS_BYTES : 0));
}

enum status archive_piece_finish(struct buf *piece, bool has_ordinals)
{
    CHECK(piece->size > 0 && piece->size <= archive_piece_room(has_ordinals));
    struct writer w = writer_of(piece);
    w.format = has_ordinals ? FORMAT_WITH_ORDINALS : FORMAT_PLAIN;
    for (size_t at = 0, next = 0; at < w.from;) {
        struct batch_header h;
        CHECK(batch_header_decode(bytes_of(piece->data + at, w.from - at), &h) == STATUS_OK);
        if (at >= next) {
            write_u64(&w, h.base_offset);
            write_u64(&w, h.append_ms);
            write_u32(&w, (uint32_t)at);
            write_ordinals(&w, h.ordinal_end, h.created_max_ms, h.epoch);
            next = at + ARCHIVE_STRETCH_BYTES;
        }
        at += batch_bytes(&h);
    }
    return write_trailer(&w, MAGIC_PIECE);
}

enum status archive_index_find(struct bytes index, const struct archive_entry *piece,
                               const struct archive_goal *goal, struct archive_stretch *out)
{
    struct reader in;
    enum status status = open_trailer(index, MAGIC_PIECE, &in);
    if (status != STATUS_OK) {
        return status;
    }
    *out = (struct archive_stretch){.begin = piece->object.begin, .end = piece->object.end};
    while (in.rest.size > 0) {
        uint64_t begin = reader_u64(&in), first_ms = reader_u64(&in), place = reader_u32(&in);
        struct archive_goal first = {.offset = begin, .time_ms = first_ms};
        if (format_of(index) == FORMAT_WITH_ORDINALS) {
            first.ordinal_end = reader_u64(&in);
            first.created_max_ms = reader_u64(&in);
            first.epoch = reader_u32(&in);
        }
        if (in.failed || begin < out->begin || begin >= piece->object.end ||
            place >= piece->batch_bytes) {
            return STATUS_CORRUPT;
        }
        if (archive_goal_is_met(goal, first) && place > 0) {
            out->end = begin;
            break;
        }
        out->begin = begin;
        out->place = place;
    }
    return STATUS_OK;
}

/* ---- packs ---- */

enum status archive_directory_encode(const struct archive_fragment *fragments, size_t count,
                                     struct buf *out)
{
    struct writer w = writer_of(out);
    write_u32(&w, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        write_u64(&w, fragments[i].shard);
        write_u64(&w, fragments[i].begin);
        write_u64(&w, fragments[i].end);
        write_u32(&w, (uint32_t)fragments[i].bytes);
    }
    return write_trailer(&w, MAGIC_PACK);
}

enum status archive_directory_decode(struct bytes in, struct buf *out)
{
    uint64_t place = in.size < 4 ? UINT64_MAX : archive_directory_bytes(get_u32(in.data));
    struct reader r;
    enum status status =
        place > in.size ? STATUS_CORRUPT : open_trailer(bytes_of(in.data, place), MAGIC_PACK, &r);
    for (uint32_t left = status == STATUS_OK ? reader_u32(&r) : 0; left > 0 && status == STATUS_OK;
         left--) {
        struct archive_fragment fragment = {.place = place};
        fragment.shard = reader_u64(&r);
        fragment.begin = reader_u64(&r);
        fragment.end = reader_u64(&r);
        fragment.bytes = reader_u32(&r);
        place += fragment.bytes;
        status = place > ARCHIVE_OBJECT_BYTES ? STATUS_CORRUPT
                                              : buf_append(out, &fragment, sizeof(fragment));
    }
    return status;
}
