/* An entry is a u32 size and its bytes. Both may cross from one page into the next. */
#include "lib/sql/operator/spool.h"

#include "base/array.h"
#include "base/minmax.h"
#include "lib/sql/operator/internal.h"

enum { SIZE_BYTES = 4 };

void spool_init(struct spool *spool, struct op *op)
{
    *spool = (struct spool){.op = op, .next = op->spools};
    op->spools = spool;
}

void spool_release(struct spool *spool)
{
    free(spool->pages);
    buf_release(&spool->copy);
}

/* ---- pages ---- */

static size_t page_index(const struct spool *spool, int64_t position)
{
    return (size_t)(position - spool->base) / PAGE_BYTES;
}

static void add_page(struct spool *spool)
{
    if (ARRAY_ROOM(spool->pages, spool->page_count, spool->page_capacity) &&
        pager_allocate(spool->op->flow->pager, &spool->pages[spool->page_count])) {
        spool->page_count++;
        operator_count(spool->op, spool->op->bytes);
    } else {
        operator_fail_storage(spool->op);
    }
}

/* Where that position is in memory, and how much of its page follows. NULL: the flow has failed. */
static inline uint8_t *locate(struct spool *spool, int64_t position, bool edits, size_t *out_size)
{
    struct flow *flow = spool->op->flow;
    size_t offset = (size_t)(position - spool->base) % PAGE_BYTES;
    uint8_t *data = NULL;
    *out_size = PAGE_BYTES - offset;
    if (!flow->failed && pager_trim(flow->pager)) {
        uint32_t page = spool->pages[page_index(spool, position)];
        data = edits ? pager_edit(flow->pager, page) : pager_get(flow->pager, page);
    }
    if (!data) {
        operator_fail_storage(spool->op);
        return NULL;
    }
    return data + offset;
}

static void write_at(struct spool *spool, int64_t position, struct bytes bytes)
{
    for (size_t done = 0, room; done < bytes.size; done += room) {
        if (page_index(spool, position + (int64_t)done) == spool->page_count) {
            add_page(spool);
        }
        uint8_t *to = locate(spool, position + (int64_t)done, true, &room);
        if (!to) {
            return;
        }
        memmove(to, bytes.data + done, min_u64(room, bytes.size - done));
    }
}

static bool read_at(struct spool *spool, int64_t position, uint8_t *out, size_t size)
{
    for (size_t done = 0, room; done < size; done += room) {
        const uint8_t *from = locate(spool, position + (int64_t)done, false, &room);
        if (!from) {
            return false;
        }
        memmove(out + done, from, min_u64(room, size - done));
    }
    return true;
}

/* ---- entries ---- */

static void append(struct spool *spool, struct bytes entry)
{
    uint8_t size[SIZE_BYTES];
    CHECK(entry.size <= UINT32_MAX);
    size_t room = 0;
    uint8_t *to = page_index(spool, spool->end) < spool->page_count
                      ? locate(spool, spool->end, true, &room)
                      : NULL;
    if (to && entry.size > 0 && SIZE_BYTES + entry.size <= room) {
        put_u32(to, (uint32_t)entry.size);
        memcpy(to + SIZE_BYTES, entry.data, entry.size);
    } else {
        put_u32(size, (uint32_t)entry.size);
        write_at(spool, spool->end, bytes_of(size, sizeof(size)));
        write_at(spool, spool->end + SIZE_BYTES, entry);
    }
    spool->end += SIZE_BYTES + (int64_t)entry.size;
}

void spool_append(struct spool *spool, const struct encoder *entry)
{
    if (entry->failed) {
        operator_fail_storage(spool->op);
    }
    append(spool, encoded(entry));
}

bool spool_read(struct spool *spool, int64_t position)
{
    struct buf *copy = &spool->copy;
    uint8_t head[SIZE_BYTES] = {0};
    spool->found = (struct reader){0};
    size_t room = 0;
    const uint8_t *from = position >= spool->first && position < spool->end
                              ? locate(spool, position, false, &room)
                              : NULL;
    if (!from || (room < SIZE_BYTES && !read_at(spool, position, head, sizeof(head)))) {
        return false;
    }
    size_t size = get_u32(room < SIZE_BYTES ? head : from);
    copy->size = 0;
    if (size > copy->capacity && buf_reserve(copy, size) != STATUS_OK) {
        operator_fail_storage(spool->op);
        return false;
    }
    if (size > 0 && SIZE_BYTES + size <= room) {
        memcpy(copy->data, from + SIZE_BYTES, size);
    } else if (!read_at(spool, position + SIZE_BYTES, copy->data, size)) {
        return false;
    }
    copy->size = size;
    spool->found = reader_of(buf_bytes(copy));
    return true;
}

void spool_patch(struct spool *spool, int64_t position, struct bytes bytes)
{
    write_at(spool, position + SIZE_BYTES, bytes);
}

int64_t spool_after(const struct spool *spool, int64_t position)
{
    return position + SIZE_BYTES + (int64_t)spool->copy.size;
}

void spool_drop_found(struct spool *spool)
{
    size_t dropped = page_index(spool, spool->first);
    spool->first = spool_after(spool, spool->first);
    for (; dropped < page_index(spool, spool->first); dropped++) {
        pager_free(spool->op->flow->pager, spool->pages[dropped]);
    }
    if (dropped > spool->page_count / 2) {
        spool->page_count -= dropped;
        memmove(spool->pages, spool->pages + dropped, spool->page_count * sizeof(*spool->pages));
        spool->base += (int64_t)dropped * PAGE_BYTES;
    }
}

void spool_persist(struct spool *spool, struct archive *archive)
{
    int64_t end = spool->end;
    archive_integer(archive, &spool->first);
    archive_integer(archive, &end);
    if (archive_restores(archive)) {
        spool->base = spool->end = spool->first;
    }
    for (int64_t at = spool->first; at < end && archive_is_good(archive);) {
        struct bytes entry = spool_read(spool, at) ? spool->found.rest : bytes_of(NULL, 0);
        archive_bytes(archive, &entry);
        if (archive_restores(archive)) {
            append(spool, entry);
        }
        if (spool->op->flow->failed) {
            archive_fail(archive, STATUS_IO);
        }
        at += SIZE_BYTES + (int64_t)entry.size;
    }
}
