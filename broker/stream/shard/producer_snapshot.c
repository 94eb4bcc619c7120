/* The bytes of a producer table: for the file beside a segment, and for replicas that are installed.
 *
 *   u32 count, the producers with their batches, u32 count, the stamps and tokens
 *
 * Version 3 is written only if the table knows of Kafka's producers. It is:
 *
 *   u32 KAFKA_MARK, u64 forgotten_id, then as above, with a byte before each producer: 1 if Kafka's
 *
 * Their batches have a count of 32 bits, and an ordinal instead of a stamp.
 *
 * Version 4 is written only if the log has a FLOOR. It is one of the above after:
 *
 *   u32 FLOOR_MARK; for the FLOOR before the newest, which may be zeros, and for the newest:
 *   u64 end, u64 offset, u64 ordinal, u64 newest_ms, u32 control_before
 *
 * Version 5 is written only if the log has a BASE. It is one of the above after:
 *
 *   u32 BASE_MARK; for the BASE before the newest, which may be zeros, and for the newest:
 *   u64 end, first, first_ordinal, cut, directory and next_cut, u32 next_cut_s, u32 control_before */
#include <stdlib.h>

#include "base/array.h"
#include "base/minmax.h"
#include "broker/stream/shard/producer_rows.h"

enum {
    /* id, last_ms, count; then each batch */
    PRODUCER_ENCODED_BYTES = 8 + 8 + 4,
    ENTRY_ENCODED_BYTES = 8 + 8 + 4 + 2 + 2,
    KAFKA_ENTRY_ENCODED_BYTES = 8 + 8 + 4 + 2 + 4 + 8,
    KAFKA_MARK = 0x7f000003, /* more than any count, so older programs refuse it */
    KAFKA_HEAD_BYTES = 4 + 8,
    FLOOR_MARK = 0x7f000004,
    FLOOR_ENCODED_BYTES = 8 + 8 + 8 + 8 + 4,
    FLOOR_HEAD_BYTES = 4 + 2 * FLOOR_ENCODED_BYTES,
    BASE_MARK = 0x7f000005,
    BASE_ENCODED_BYTES = 6 * 8 + 4 + 4,
    BASE_HEAD_BYTES = 4 + 2 * BASE_ENCODED_BYTES,
};
static_assert(BATCH_RECORDS_MAX <= UINT16_MAX, "a native batch's count has 16 bits here");
static_assert((int)STAMPS_ENCODED_MAX >= (int)PRODUCERS_MAX, "each has its newest stamp");

/* How many of its entries end at or below `end`. */
static uint32_t entries_below(const struct producer *p, uint64_t end)
{
    uint32_t n = p->ring.count;
    while (n > 0 && producer_entry(p, n - 1)->base + producer_entry(p, n - 1)->count > end) {
        n--;
    }
    return n;
}

static size_t entry_bytes(const struct producer *p)
{
    return p->is_kafka ? KAFKA_ENTRY_ENCODED_BYTES : ENTRY_ENCODED_BYTES;
}

static uint8_t *encode_producer(const struct producer *p, uint32_t entries, uint8_t *at)
{
    put_u64(at, p->id);
    put_u64(at + 8, p->last_ms);
    put_u32(at + 16, entries);
    at += PRODUCER_ENCODED_BYTES;
    for (uint32_t i = 0; i < entries; i++, at += entry_bytes(p)) {
        const struct entry *e = producer_entry(p, i);
        put_u64(at, e->base);
        put_u64(at + 8, e->append_ms);
        put_u32(at + 16, e->seq);
        put_u16(at + 20, e->epoch);
        if (p->is_kafka) {
            put_u32(at + 22, e->count);
            put_u64(at + 26, e->ordinal);
        } else {
            put_u16(at + 22, (uint16_t)e->count);
        }
    }
    return at;
}

static bool knows_kafka(const struct producer_table *table)
{
    LIST_FOR_EACH (node, &table->lru) {
        if (CONTAINER_OF(node, struct producer, lru)->is_kafka) {
            return true;
        }
    }
    return table->forgotten_id != 0;
}

static uint8_t *encode_floor(struct producer_floor floor, uint8_t *at)
{
    put_u64(at, floor.end);
    put_u64(at + 8, floor.at.offset);
    put_u64(at + 16, floor.at.ordinal);
    put_u64(at + 24, floor.at.newest_ms);
    put_u32(at + 32, floor.at.control_before);
    return at + FLOOR_ENCODED_BYTES;
}

static uint8_t *encode_floors(const struct producer_table *table, uint64_t end, uint8_t *at)
{
    const struct producer_floor newest = producer_table_floor(table, end);
    if (newest.end == 0) {
        return at;
    }
    put_u32(at, FLOOR_MARK);
    return encode_floor(newest, encode_floor(producer_table_floor(table, newest.end - 1), at + 4));
}

static uint8_t *encode_base(struct producer_base base, uint8_t *at)
{
    put_u64(at, base.end);
    put_u64(at + 8, base.at.first);
    put_u64(at + 16, base.at.first_ordinal);
    put_u64(at + 24, base.at.cut);
    put_u64(at + 32, base.at.directory);
    put_u64(at + 40, base.at.next_cut);
    put_u32(at + 48, base.at.next_cut_s);
    put_u32(at + 52, base.at.control_before);
    return at + BASE_ENCODED_BYTES;
}

static uint8_t *encode_bases(const struct producer_table *table, uint64_t end, uint8_t *at)
{
    const struct producer_base newest = producer_table_base(table, end);
    if (newest.end == 0) {
        return at;
    }
    put_u32(at, BASE_MARK);
    return encode_base(newest, encode_base(producer_table_base(table, newest.end - 1), at + 4));
}

static uint8_t *encode_producers(const struct producer_table *table, uint64_t end, uint8_t *at)
{
    bool has_kafka = knows_kafka(table);
    if (has_kafka) {
        put_u32(at, KAFKA_MARK);
        put_u64(at + 4, table->forgotten_id);
        at += KAFKA_HEAD_BYTES;
    }
    uint8_t *count_at = at;
    uint32_t count = 0;
    at += 4;
    LIST_FOR_EACH (node, &table->lru) {
        const struct producer *p = CONTAINER_OF(node, struct producer, lru);
        uint32_t below = entries_below(p, end);
        if (below == 0) {
            continue;
        }
        if (has_kafka) {
            *at++ = p->is_kafka;
        }
        at = encode_producer(p, below, at);
        count++;
    }
    put_u32(count_at, count);
    return at;
}

/* Stamps stand before the tokens, as tokens without a time: a program that does not know them takes
 * them for those of nobody. */
static uint8_t *encode_stamps(const struct producer_table *table, uint64_t end, uint32_t each,
                              uint32_t *count, uint8_t *at)
{
    LIST_FOR_EACH (node, &table->lru) {
        const struct producer *p = CONTAINER_OF(node, struct producer, lru);
        uint32_t entries = p->is_kafka ? 0 : entries_below(p, end);
        for (uint32_t i = entries > each ? entries - each : 0; i < entries; i++) {
            const struct entry *e = producer_entry(p, i);
            if (!token_is_zero(e->stamp.bytes)) {
                at = token_encode(e->stamp.bytes, e->base, 0, e->count, at);
                (*count)++;
            }
        }
    }
    return at;
}

bool producers_have_named(const struct producer_table *table)
{
    LIST_FOR_EACH (node, &table->lru) {
        if ((CONTAINER_OF(node, struct producer, lru)->id & PRODUCER_NAMED) != 0) {
            return true;
        }
    }
    return false;
}

enum status producer_table_encode(const struct producer_table *table, uint64_t end, struct buf *out)
{
    return producer_table_encode_segment(table, end, end, out);
}

enum status producer_table_encode_segment(const struct producer_table *table, uint64_t base,
                                          uint64_t end, struct buf *out)
{
    size_t size = BASE_HEAD_BYTES + FLOOR_HEAD_BYTES + KAFKA_HEAD_BYTES + 4, entries = 0;
    LIST_FOR_EACH (node, &table->lru) {
        const struct producer *p = CONTAINER_OF(node, struct producer, lru);
        size += 1 + PRODUCER_ENCODED_BYTES + p->ring.count * entry_bytes(p);
        entries += p->ring.count;
    }
    uint32_t each = table->count == 0 ? 0 : STAMPS_ENCODED_MAX / table->count;
    size_t stamps = entries < STAMPS_ENCODED_MAX ? entries : STAMPS_ENCODED_MAX;
    enum status status = buf_reserve(out, size + 4 + stamps * TOKEN_ENCODED_BYTES);
    if (status != STATUS_OK) {
        return status;
    }
    size_t before = out->size;
    uint8_t *start = out->data + out->size;
    uint8_t *at =
        encode_producers(table, end, encode_floors(table, end, encode_bases(table, end, start)));
    size_t tokens_at = out->size + (size_t)(at - start);
    uint32_t stamped = 0, tokens = 0;
    at = encode_stamps(table, end, each, &stamped, at + 4);
    out->size += (size_t)(at - start);
    uint32_t most = TOKENS_ENCODED_MAX - stamped;
    /* Release 1.0 would lose the marks of named producers with a snapshot that it rejects. */
    if (table->tokens.count > most && !producers_have_named(table)) {
        uint32_t in_segment = token_table_count_below(&table->tokens, end) -
                              token_table_count_below(&table->tokens, base);
        most = (uint32_t)max_u64(in_segment, most);
    }
    status = token_table_encode(&table->tokens, end, most, out, &tokens);
    if (status != STATUS_OK) {
        out->size = before;
        return status;
    }
    put_u32(out->data + tokens_at, stamped + tokens);
    return STATUS_OK;
}

NODISCARD static enum status decode_producer(struct producer_table *table, bool has_kafka,
                                             struct reader *reader)
{
    bool is_kafka = has_kafka && reader_u8(reader) != 0;
    uint64_t id = reader_u64(reader);
    uint64_t last_ms = reader_u64(reader);
    uint32_t count = reader_u32(reader);
    if (reader->failed || id == 0 || count == 0 || count > producer_entries_max(is_kafka) ||
        producers_find(table, id, is_kafka) != NULL) {
        return STATUS_CORRUPT;
    }
    struct producer *p;
    enum status status = producers_new(table, id, is_kafka, &p);
    if (status != STATUS_OK) {
        return status;
    }
    producers_heard(table, p, last_ms);
    for (uint32_t i = 0; i < count; i++) {
        status = producer_ring_room(p);
        if (status != STATUS_OK) {
            return status;
        }
        struct entry e = {.base = reader_u64(reader)};
        e.append_ms = reader_u64(reader);
        e.seq = reader_u32(reader);
        e.epoch = reader_u16(reader);
        e.count = is_kafka ? reader_u32(reader) : reader_u16(reader);
        if (is_kafka) {
            e.ordinal = reader_u64(reader);
        }
        p->entries[ring_push(&p->ring)] = e;
        if (reader->failed || e.count == 0) {
            return STATUS_CORRUPT;
        }
    }
    return STATUS_OK;
}

struct place {
    uint64_t base;
    struct entry *entry;
};

static int compare_places(const void *a, const void *b)
{
    const struct place *left = a, *right = b;
    return left->base < right->base ? -1 : left->base > right->base;
}

/* Where each batch with a stamp is remembered, by its offset. NULL: out of memory. */
static struct place *places_new(const struct producer_table *table, size_t *out_count)
{
    size_t count = 0;
    LIST_FOR_EACH (node, &table->lru) {
        count += CONTAINER_OF(node, struct producer, lru)->ring.count;
    }
    struct place *places = malloc((count + 1) * sizeof(*places)), *next = places;
    LIST_FOR_EACH (node, &table->lru) {
        const struct producer *p = CONTAINER_OF(node, struct producer, lru);
        for (uint32_t i = 0; places != NULL && !p->is_kafka && i < p->ring.count; i++) {
            struct entry *e = producer_entry(p, i);
            *next++ = (struct place){e->base, e};
        }
    }
    if (places != NULL) {
        count = (size_t)(next - places);
        qsort(places, count, sizeof(*places), compare_places);
    }
    *out_count = count;
    return places;
}

/* The stamps of producers' batches, and the tokens of others. */
NODISCARD static enum status decode_tokens(struct producer_table *table, struct reader *reader)
{
    size_t place_count;
    struct place *places = places_new(table, &place_count);
    enum status status = places != NULL ? STATUS_OK : STATUS_NO_MEMORY;
    uint32_t count = reader_u32(reader);
    if (status == STATUS_OK && (reader->failed || count > TOKENS_MAX + STAMPS_ENCODED_MAX)) {
        status = STATUS_CORRUPT;
    }
    for (uint32_t i = 0; i < count && status == STATUS_OK; i++) {
        struct batch_header h = {0};
        status = token_decode(reader, &h);
        const struct place key = {.base = h.base_offset};
        const struct place *place = bsearch(&key, places, place_count, sizeof(key), compare_places);
        if (status == STATUS_OK && place != NULL) {
            memcpy(place->entry->stamp.bytes, h.dedup_token, sizeof(h.dedup_token));
        } else if (status == STATUS_OK) {
            status = token_table_add(&table->tokens, &h);
        }
    }
    free(places);
    return status;
}

static void decode_floor(struct producer_table *table, struct reader *reader)
{
    struct producer_floor floor = {.end = reader_u64(reader)};
    floor.at.offset = reader_u64(reader);
    floor.at.ordinal = reader_u64(reader);
    floor.at.newest_ms = reader_u64(reader);
    floor.at.control_before = reader_u32(reader);
    reader->failed |=
        floor.end != 0 && max_u64(floor.at.offset, floor.at.control_before) >= floor.end;
    producer_table_add_floor(table, floor);
}

static void decode_base(struct producer_table *table, struct reader *reader)
{
    struct producer_base base = {.end = reader_u64(reader)};
    base.at.first = reader_u64(reader);
    base.at.first_ordinal = reader_u64(reader);
    base.at.cut = reader_u64(reader);
    base.at.directory = reader_u64(reader);
    base.at.next_cut = reader_u64(reader);
    base.at.next_cut_s = reader_u32(reader);
    base.at.control_before = (uint16_t)reader_u32(reader);
    reader->failed |=
        base.end != 0 && (base.at.first > base.at.cut || base.at.cut > base.at.directory ||
                          base.at.next_cut > base.end ||
                          max_u64(base.at.directory, base.at.control_before) >= base.end);
    producer_table_add_base(table, base);
}

enum status producer_table_decode(struct producer_table *table, struct bytes in)
{
    producers_clear(table);
    struct reader reader = reader_of(in);
    uint32_t count = reader_u32(&reader);
    if (count == BASE_MARK) {
        decode_base(table, &reader);
        decode_base(table, &reader);
        count = reader_u32(&reader);
    }
    if (count == FLOOR_MARK) {
        decode_floor(table, &reader);
        decode_floor(table, &reader);
        count = reader_u32(&reader);
    }
    bool has_kafka = count == KAFKA_MARK;
    if (has_kafka) {
        table->forgotten_id = reader_u64(&reader);
        count = reader_u32(&reader);
    }
    enum status status = reader.failed || count > PRODUCERS_MAX ? STATUS_CORRUPT : STATUS_OK;
    for (uint32_t i = 0; i < count && status == STATUS_OK; i++) {
        status = decode_producer(table, has_kafka, &reader);
    }
    if (status == STATUS_OK && reader.rest.size > 0) { /* older tables end here */
        status = decode_tokens(table, &reader);
    }
    if (status == STATUS_OK && reader.rest.size != 0) {
        status = STATUS_CORRUPT;
    }
    if (status != STATUS_OK) {
        producers_clear(table);
    }
    return status;
}

enum status producer_snapshot_shorten(struct buf *snapshot)
{
    if (snapshot->size <= (size_t)TOKENS_ENCODED_MAX * TOKEN_ENCODED_BYTES) {
        return STATUS_OK;
    }
    struct producer_table *table = producer_table_new();
    enum status status =
        table == NULL ? STATUS_NO_MEMORY : producer_table_decode(table, buf_bytes(snapshot));
    if (status == STATUS_OK) {
        snapshot->size = 0;
        status = producer_table_encode(table, UINT64_MAX, snapshot);
    }
    if (status == STATUS_OK && snapshot->size > PRODUCER_SNAPSHOT_SENT_MAX) {
        struct producer_table only_tokens = {.forgotten_id = table->forgotten_id,
                                             .tokens = table->tokens,
                                             .floor = table->floor,
                                             .floor_before = table->floor_before,
                                             .base = table->base,
                                             .base_before = table->base_before};
        list_init(&only_tokens.lru);
        snapshot->size = 0;
        status = producer_table_encode(&only_tokens, UINT64_MAX, snapshot);
    }
    producer_table_free(table);
    return status;
}

enum status producer_snapshot_extend(struct buf *snapshot, struct token_table *older, uint64_t base,
                                     uint64_t end)
{
    struct buf extended = {0};
    struct producer_table *table = producer_table_new();
    enum status status =
        table == NULL ? STATUS_NO_MEMORY : producer_table_decode(table, buf_bytes(snapshot));
    if (status == STATUS_OK) {
        status = token_table_append(older, &table->tokens, end);
    }
    if (status == STATUS_OK) {
        token_table_clear(&table->tokens);
        table->tokens = *older;
        *older = (struct token_table){0};
        status = producer_table_encode_segment(table, base, end, &extended);
    }
    if (status == STATUS_OK) {
        buf_release(snapshot);
        *snapshot = extended;
    } else {
        buf_release(&extended);
    }
    token_table_clear(older);
    producer_table_free(table);
    return status;
}

uint64_t producer_table_copy_limit(const struct producer_table *table, uint64_t now_ms)
{
    const struct token_table *tokens = &table->tokens;
    ARRAY_SEARCH(uint32_t, expired, tokens->count,
                 token_table_at(tokens, expired).append_ms + TOKEN_EXPIRY_MS < now_ms);
    return tokens->count - expired > TOKENS_ENCODED_MIN
               ? token_table_at(tokens, expired + TOKENS_ENCODED_MIN).base
               : UINT64_MAX;
}

/* ---- the tokens of earlier snapshots ---- */

enum { CHAIN_MAX = 32 };

/* Whether its snapshot may have left out tokens that are still valid at `now_ms`. */
static bool may_lack_tokens(const struct token_table *tokens, uint64_t now_ms)
{
    return tokens->count >= TOKENS_ENCODED_MIN &&
           token_table_at(tokens, 0).append_ms + TOKEN_EXPIRY_MS >= now_ms;
}

void producer_table_add_older(struct producer_table *table, uint64_t now_ms,
                              producer_snapshot_fn *read, void *context)
{
    struct producer_table *chain[CHAIN_MAX] = {table}; /* newest first */
    uint64_t end[CHAIN_MAX] = {UINT64_MAX};            /* where the newer ones begin */
    uint32_t count = 1, tokens = table->tokens.count;
    struct buf snapshot = {0};
    while (count < CHAIN_MAX && tokens < TOKENS_MAX &&
           may_lack_tokens(&chain[count - 1]->tokens, now_ms)) {
        end[count] = min_u64(end[count - 1], token_table_at(&chain[count - 1]->tokens, 0).base);
        struct producer_table *older = producer_table_new();
        if (older == NULL || !read(context, end[count], &snapshot) ||
            producer_table_decode(older, buf_bytes(&snapshot)) != STATUS_OK) {
            producer_table_free(older);
            break;
        }
        tokens += token_table_count_below(&older->tokens, end[count]);
        chain[count++] = older;
    }
    buf_release(&snapshot);

    struct token_table all = {0};
    bool is_merged = count > 1;
    while (--count > 0) {
        is_merged =
            is_merged && token_table_append(&all, &chain[count]->tokens, end[count]) == STATUS_OK;
        producer_table_free(chain[count]);
    }
    if (is_merged && token_table_append(&all, &table->tokens, UINT64_MAX) == STATUS_OK) {
        token_table_clear(&table->tokens);
        table->tokens = all;
    } else {
        token_table_clear(&all);
    }
}
