/* The batches of a shard that lie in the journal's ring; and where batches lie at all. */
#include <stdlib.h>

#include "base/array.h"
#include "base/check.h"
#include "broker/storage/log/private.h"

struct tail_entry *tail_at(const struct tail *tail, uint32_t index)
{
    return &tail->entry[ring_at(&tail->ring, index)];
}

void tail_prune(struct tail *tail, uint64_t low)
{
    while (tail->ring.count > 0 && tail_at(tail, 0)->position < low) {
        ring_pop(&tail->ring);
    }
}

enum status tail_reserve(struct tail *tail, uint64_t low)
{
    if (tail->ring.count == tail->ring.capacity) {
        tail_prune(tail, low);
    }
    return RING_ROOM(&tail->ring, tail->entry, 1, 4) ? STATUS_OK : STATUS_NO_MEMORY;
}

void tail_push(struct tail *tail, const struct tail_entry *entry)
{
    tail->entry[ring_push(&tail->ring)] = *entry;
}

void tail_cut(struct tail *tail, uint64_t end)
{
    while (tail->ring.count > 0 && tail_at(tail, tail->ring.count - 1)->base >= end) {
        tail->ring.count--;
    }
}

uint32_t tail_find(const struct tail *tail, uint64_t offset)
{
    /* Replication asks for the newest batches, which alone are in the processor's cache. */
    uint32_t count = tail->ring.count, span = 1;
    while (span < count && tail_at(tail, count - span)->base > offset) {
        span *= 8;
    }
    uint32_t first = span < count ? count - span : 0;
    ARRAY_SEARCH(uint32_t, low, count - first, tail_at(tail, first + low)->base <= offset);
    low += first;
    if (low == 0) {
        return UINT32_MAX;
    }
    const struct tail_entry *entry = tail_at(tail, low - 1);
    return offset < entry->base + entry->count ? low - 1 : UINT32_MAX;
}

uint32_t tail_take(const struct tail *tail, uint64_t offset, uint64_t end, size_t max_bytes,
                   struct log_batch *out, uint32_t capacity)
{
    size_t bytes = 0;
    uint32_t count = 0;
    for (uint32_t i = tail_find(tail, offset); i < tail->ring.count && count < capacity; i++) {
        const struct tail_entry *entry = tail_at(tail, i);
        bool fits = count == 0 || (entry->base == offset && bytes + entry->bytes <= max_bytes);
        offset = entry->base + entry->count;
        if (!fits || offset > end) {
            break;
        }
        bytes += entry->bytes;
        out[count++] = (struct log_batch){
            .base = entry->base,
            .append_ms = entry->append_ms,
            .position = entry->position,
            .count = entry->count,
            .epoch = entry->epoch,
            .crc = entry->crc,
            .prev_crc = entry->prev_crc,
            .keeper = entry->keeper,
            .bytes.size = entry->bytes,
        };
    }
    return count;
}

void log_tail_prune(struct shard_log *log)
{
    tail_prune(&log->tail, journal_low(log->store->journal));
}

static const uint8_t *ring_bytes_at(const struct store *store, uint64_t position)
{
    return journal_at(store->journal, position);
}

/* The ordinals are taken from the header, so that the entries of other streams need no room for them. */
static uint64_t tail_key(const struct shard_log *log, uint32_t index, enum log_key key)
{
    const struct tail_entry *entry = tail_at(&log->tail, index);
    if (key == LOG_KEY_APPEND_MS) {
        return entry->append_ms;
    }
    const struct batch_tally tally = batch_peek_tally(ring_bytes_at(log->store, entry->position));
    return key == LOG_KEY_ORDINAL_END ? tally.ordinal_end : tally.created_max_ms;
}

uint32_t log_tail_search(const struct shard_log *log, enum log_key key, uint64_t value)
{
    ARRAY_SEARCH(uint32_t, index, log->tail.ring.count, tail_key(log, index, key) < value);
    return index;
}

bool tail_find_ordinal(const struct store *store, const struct tail *tail,
                       const uint8_t *(*bytes_at)(const struct store *store, uint64_t position),
                       uint64_t ordinal, uint64_t *out_offset)
{
#define ORDINAL_END(i) batch_peek_tally(bytes_at(store, tail_at(tail, i)->position)).ordinal_end
    uint32_t count = tail->ring.count, span = 1; /* from the newest, as in tail_find() */
    while (span < count && ORDINAL_END(count - span) > ordinal) {
        span *= 8;
    }
    uint32_t first = span < count ? count - span : 0;
    ARRAY_SEARCH(uint32_t, low, count - first, ORDINAL_END(first + low) <= ordinal);
#undef ORDINAL_END
    low += first;
    if (low == count) {
        return false;
    }
    const struct tail_entry *entry = tail_at(tail, low);
    const struct tail_entry *before = low > 0 ? tail_at(tail, low - 1) : NULL;
    *out_offset = entry->base;
    if (before != NULL && before->base + before->count == entry->base) {
        return true;
    }
    struct batch_header h;
    const struct bytes header = bytes_of(bytes_at(store, entry->position), BATCH_HEADER_BYTES);
    return batch_header_decode(header, &h) == STATUS_OK && batch_ordinal_begin(&h) <= ordinal;
}

bool shard_log_find_ordinal(struct shard_log *log, uint64_t ordinal, uint64_t *out_offset)
{
    log_tail_prune(log);
    return tail_find_ordinal(log->store, &log->tail, ring_bytes_at, ordinal, out_offset) ||
           log_cache_find_ordinal(log, ordinal, out_offset);
}

uint32_t shard_log_tail(struct shard_log *log, uint64_t offset, uint64_t end, size_t max_bytes,
                        struct log_batch *out, uint32_t capacity)
{
    log_tail_prune(log);
    uint32_t count = tail_take(&log->tail, offset, end, max_bytes, out, capacity);
    for (uint32_t i = 0; i < count; i++) {
        out[i].bytes.data = journal_at(log->store->journal, out[i].position);
    }
    return count;
}

void shard_log_tail_kept(struct shard_log *log, uint64_t base, uint32_t broker)
{
    if (log->tail.ring.count > 0 && tail_at(&log->tail, log->tail.ring.count - 1)->base == base) {
        tail_at(&log->tail, log->tail.ring.count - 1)->keeper = broker;
    }
}

uint64_t shard_log_tail_start(struct shard_log *log)
{
    log_tail_prune(log);
    return log->tail.ring.count > 0 ? tail_at(&log->tail, 0)->base : log->last.end;
}

/* A place in the segments. */
struct place {
    uint32_t segment; /* its index */
    uint64_t at;
};

/* Where the batch at `offset` begins, or in the index the last one before it that is there. */
static bool find_place(const struct shard_log *log, uint64_t offset, const struct log_read *read,
                       struct place *out)
{
    if (offset >= log->last.end) {
        bool any = log->segment_count > 0 && offset == log->last.end;
        out->segment = log->segment_count - 1;
        out->at = any ? log->segment[out->segment]->bytes : 0;
        return any;
    }
    const struct segment *segment = log_segment_holding(log, offset, &out->segment);
    if (segment == NULL) {
        return false;
    }
    const struct tail *tail = &log->tail;
    uint32_t index = tail_find(tail, offset);
    if (index == UINT32_MAX) {
        tail = &log->cached;
        index = tail_find(tail, offset);
    }
    const struct index_entry *entry = segment_index_by_offset(&segment->index, offset);
    if (segment->base == offset) {
        out->at = 0;
    } else if (index != UINT32_MAX && tail_at(tail, index)->base == offset) {
        out->at = tail_at(tail, index)->at;
    } else if (read != NULL && read->hint.offset == offset && read->hint.segment == segment->base) {
        out->at = read->hint.at;
    } else {
        out->at = entry != NULL ? entry->at : 0;
    }
    return true;
}

uint64_t shard_log_bytes_between(const struct shard_log *log, uint64_t from, uint64_t to,
                                 const struct log_read *read)
{
    struct place a, b;
    if (from >= to || !find_place(log, from, read, &a) || !find_place(log, to, NULL, &b)) {
        return 0;
    }
    uint64_t bytes = 0;
    for (uint32_t i = a.segment; i < b.segment; i++) {
        bytes += log->segment[i]->bytes;
    }
    bytes += b.at;
    return bytes > a.at ? bytes - a.at : 0;
}
