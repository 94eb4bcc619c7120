#include "lib/flow/extents.h"

#include "base/check.h"
#include "base/minmax.h"

/* ---- sets of ids ---- */

static bool has_bit(const uint8_t *bits, uint64_t n)
{
    return n < EXTENT_IDS && (bits[n / 8] >> n % 8 & 1) != 0;
}

static void set_bit(uint8_t *bits, uint64_t n)
{
    CHECK(n < EXTENT_IDS);
    bits[n / 8] |= (uint8_t)(1U << n % 8);
}

bool ids_are_valid(const Weir__RejectedIds *ids)
{
    return ids != NULL && ids->bits.len == EXTENT_BITS_BYTES && ids->first < INT64_MAX / 2;
}

uint32_t ids_count(const uint8_t *bits)
{
    uint32_t count = 0;
    for (size_t i = 0; i < EXTENT_BITS_BYTES; i++) {
        count += (uint32_t)__builtin_popcount(bits[i]);
    }
    return count;
}

size_t ids_list(uint64_t first, const uint8_t *bits, uint64_t *out)
{
    size_t count = 0;
    for (uint64_t n = 0; n < EXTENT_IDS; n++) {
        if (has_bit(bits, n)) {
            out[count++] = first + n;
        }
    }
    return count;
}

void ids_add_common(const Weir__RejectedIds *of, const Weir__RejectedIds *other, uint8_t *bits)
{
    uint64_t end = min_u64(of->first, other->first) + EXTENT_IDS;
    for (uint64_t id = max_u64(of->first, other->first); id < end; id++) {
        if (has_bit(of->bits.data, id - of->first) &&
            has_bit(other->bits.data, id - other->first)) {
            set_bit(bits, id - of->first);
        }
    }
}

static Weir__RejectedIds *ids_new(uint64_t first, struct arena *arena)
{
    Weir__RejectedIds *ids = arena_take(arena, sizeof(*ids) + EXTENT_BITS_BYTES);
    if (ids != NULL) {
        weir__rejected_ids__init(ids);
        ids->first = first;
        ids->bits = (ProtobufCBinaryData){EXTENT_BITS_BYTES, (uint8_t *)(ids + 1)};
    }
    return ids;
}

Weir__RejectedIds **ids_pack(const uint64_t *ids, size_t count, struct arena *arena,
                             size_t *out_count)
{
    Weir__RejectedIds **sets = arena_take(arena, (count + 1) * sizeof(*sets)), *last = NULL;
    *out_count = 0;
    for (size_t i = 0; i < count && !arena->failed; i++) {
        if (last == NULL || ids[i] - last->first >= EXTENT_IDS) {
            last = sets[(*out_count)++] = ids_new(ids[i], arena);
        }
        if (last != NULL) {
            set_bit(last->bits.data, ids[i] - last->first);
        }
    }
    return sets;
}

/* ---- extents ---- */

bool extent_is_valid(const Weir__RejectedExtent *extent)
{
    return ids_are_valid(extent->open) && has_bit(extent->open->bits.data, 0) &&
           extent->ordered.len == EXTENT_BITS_BYTES && ids_count(extent->ordered.data) == 0 &&
           extent->records == ids_count(extent->open->bits.data) &&
           extent->floor <= extent->open->first && extent->n_spans <= EXTENT_SPANS_MAX &&
           extent->end - extent->open->first <= EXTENT_IDS && extent->bytes <= UINT32_MAX;
}

static Weir__RejectedSpan *span_of(const Weir__RejectedExtent *extent, uint32_t shard)
{
    for (size_t i = 0; i < extent->n_spans; i++) {
        if (extent->spans[i]->shard == shard) {
            return extent->spans[i];
        }
    }
    return NULL;
}

/* `extent->spans` has room for another one. */
static void widen(Weir__RejectedExtent *extent, Weir__RejectedSpan by, struct arena *arena)
{
    Weir__RejectedSpan *span = span_of(extent, by.shard);
    if (span != NULL) {
        span->low = min_u64(span->low, by.low);
        span->high = max_u64(span->high, by.high);
    } else if ((span = arena_take(arena, sizeof(*span))) != NULL) {
        *span = by;
        extent->spans[extent->n_spans++] = span;
    }
}

static Weir__RejectedExtent *extent_new(uint64_t first, struct arena *arena)
{
    Weir__RejectedExtent *extent = arena_take(arena, sizeof(*extent) + EXTENT_BITS_BYTES);
    if (extent != NULL) {
        weir__rejected_extent__init(extent);
        extent->open = ids_new(first, arena);
        extent->ordered = (ProtobufCBinaryData){EXTENT_BITS_BYTES, (uint8_t *)(extent + 1)};
        extent->floor = first;
        extent->spans = arena_take(arena, EXTENT_SPANS_MAX * sizeof(*extent->spans));
    }
    return arena->failed ? NULL : extent;
}

Weir__RejectedExtent **extents_pack(const struct extent_record *records, size_t count,
                                    struct arena *arena, size_t *out_count)
{
    Weir__RejectedExtent **all = arena_take(arena, (count + 1) * sizeof(*all)), *last = NULL;
    *out_count = 0;
    for (size_t i = 0; i < count && !arena->failed; i++) {
        const struct extent_record *record = &records[i];
        if (last == NULL || record->id - last->open->first >= EXTENT_IDS ||
            last->bytes >= EXTENT_BYTES || last->n_spans == EXTENT_SPANS_MAX) {
            last = all[(*out_count)++] = extent_new(record->id, arena);
        }
        if (last != NULL) {
            Weir__RejectedSpan span = WEIR__REJECTED_SPAN__INIT;
            span.shard = record->shard;
            span.low = span.high = record->place;
            widen(last, span, arena);
            set_bit(last->open->bits.data, record->id - last->open->first);
            last->floor = min_u64(last->floor, record->floor);
            last->end = record->id + 1;
            last->bytes += record->bytes;
            last->records++;
        }
    }
    return all;
}

Weir__RejectedExtent *extent_copy_ids(const Weir__RejectedExtent *extent, struct arena *arena)
{
    Weir__RejectedExtent *copy = extent_new(extent->open->first, arena);
    if (copy != NULL) {
        memcpy(copy->open->bits.data, extent->open->bits.data, EXTENT_BITS_BYTES);
    }
    return copy;
}

bool extent_merge(Weir__RejectedExtent *into, const Weir__RejectedExtent *added,
                  struct arena *arena)
{
    uint64_t ids[EXTENT_IDS];
    size_t count = ids_list(added->open->first, added->open->bits.data, ids), spans = into->n_spans;
    CHECK(count > 0);
    for (size_t i = 0; i < added->n_spans; i++) {
        spans += span_of(into, added->spans[i]->shard) == NULL;
    }
    if (ids[0] < into->open->first || ids[count - 1] - into->open->first >= EXTENT_IDS ||
        into->bytes >= EXTENT_BYTES || added->last_kept_ms >= into->first_kept_ms + EXTENT_MS ||
        spans > EXTENT_SPANS_MAX) {
        return false;
    }
    Weir__RejectedSpan **room = arena_take(arena, (spans + 1) * sizeof(*room));
    for (size_t i = 0; room != NULL && i < into->n_spans; i++) {
        room[i] = into->spans[i];
    }
    into->spans = room != NULL ? room : into->spans;
    for (size_t i = 0; room != NULL && i < added->n_spans; i++) {
        widen(into, *added->spans[i], arena);
    }
    for (size_t i = 0; i < count; i++) {
        set_bit(into->open->bits.data, ids[i] - into->open->first);
    }
    into->floor = min_u64(into->floor, added->floor);
    into->end = max_u64(into->end, added->end);
    into->bytes += added->bytes;
    into->records += added->records;
    into->last_kept_ms = added->last_kept_ms;
    return true;
}

bool extents_overlap(const Weir__RejectedExtent *a, const Weir__RejectedExtent *b)
{
    for (size_t i = 0; i < a->n_spans; i++) {
        const Weir__RejectedSpan *own = a->spans[i], *other = span_of(b, own->shard);
        if (other != NULL && other->low <= own->high && own->low <= other->high) {
            return true;
        }
    }
    return false;
}
