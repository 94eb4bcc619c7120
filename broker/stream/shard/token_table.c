#include "broker/stream/shard/token_table.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/varint.h"

enum {
    BLOCK_TOKENS = 32,
    DIFFERENCES = 6,
    DIFFERENCES_BYTES_MAX = 1 + DIFFERENCES * VARINT_BYTES_MAX,
    UNSEARCHED_MAX = 1024, /* after so many new entries, the replica no longer leads */
    BACK_MAX = (1 << 19) - 1,
    TAG_MAX = (1 << 13) - 1,
};

static_assert(BATCH_RECORDS_MAX <= UINT16_MAX && TOKENS_MAX - 1 <= BACK_MAX, "they fit their bits");

struct token_hashes {
    uint8_t call[CALL_TOKEN_CALL_BYTES], signature[CALL_SIGNATURE_BYTES];
};

/* The entries from a number that BLOCK_TOKENS divides. For each, `differences` has a byte whose bits
 * say which are not zero, and then those as varints. The first entry follows a zeroed cursor. */
struct token_block {
    struct token_hashes hashes[BLOCK_TOKENS];
    uint8_t differences[];
};

/* A hash table with chains, newest first. */
struct token_index {
    uint32_t capacity; /* a power of two */
    uint32_t unsearched;
    uint32_t *buckets; /* the number of the newest entry; one for two links, and behind them */
    struct token_link {
        uint32_t back : 19; /* the distance to the previous entry; 0 or too far: none */
        uint32_t tag : 13;  /* of the hash, so that a search rarely reads a block */
    } links[];              /* by number, modulo the capacity */
};

bool token_is_set(const struct batch_header *h)
{
    static const uint8_t none[sizeof(h->dedup_token)];
    return h->producer_id == 0 && memcmp(h->dedup_token, none, sizeof(none)) != 0;
}

/* ---- entries ---- */

static uint32_t place_in_block(const struct token_table *table, uint32_t index)
{
    return (table->first + index) % BLOCK_TOKENS;
}

static struct token_block **block_of(const struct token_table *table, uint32_t index)
{
    uint32_t block = (place_in_block(table, 0) + index) / BLOCK_TOKENS;
    return &table->blocks[ring_at(&table->block_ring, block)];
}

static struct token_hashes *hashes_at(const struct token_table *table, uint32_t index)
{
    return &(*block_of(table, index))->hashes[place_in_block(table, index)];
}

/* Sets to->next. */
static void write_differences(struct token_block *block, const struct token_cursor *from,
                              struct token_cursor *to)
{
    uint64_t after_ms = to->append_ms - from->append_ms;
    const int64_t difference[DIFFERENCES] = {
        (int64_t)after_ms,
        to->count - from->count,
        to->signed_s - from->signed_s,
        to->attempt - from->attempt,
        (int64_t)(to->base - from->base - from->count),
        (int64_t)(to->passed_ms - from->passed_ms - after_ms),
    };
    uint8_t *at = block->differences + from->next + 1;
    unsigned present = 0;
    for (unsigned i = 0; i < DIFFERENCES; i++) {
        if (difference[i] != 0) {
            present |= 1U << i;
            at = put_varint(at, zigzag(difference[i]));
        }
    }
    block->differences[from->next] = (uint8_t)present;
    to->next = (uint16_t)(at - block->differences);
}

static void read_differences(const struct token_block *block, struct token_cursor *cursor)
{
    const uint8_t *present = block->differences + cursor->next;
    struct reader reader = reader_of(bytes_of(present + 1, DIFFERENCES_BYTES_MAX));
    uint64_t difference[DIFFERENCES] = {0};
    for (unsigned left = *present; left != 0; left &= left - 1) {
        difference[__builtin_ctz(left)] = (uint64_t)unzigzag(reader_varint(&reader));
    }
    *cursor = (struct token_cursor){
        .append_ms = cursor->append_ms + difference[0],
        .count = (uint16_t)(cursor->count + difference[1]),
        .signed_s = (uint16_t)(cursor->signed_s + difference[2]),
        .attempt = (uint8_t)(cursor->attempt + difference[3]),
        .base = cursor->base + cursor->count + difference[4],
        .passed_ms = cursor->passed_ms + difference[0] + difference[5],
        .next = (uint16_t)(reader.rest.data - block->differences),
    };
}

/* Moves the cursor to `index` from the entry before it. */
static void cursor_advance(const struct token_table *table, uint32_t index,
                           struct token_cursor *cursor)
{
    if (place_in_block(table, index) == 0) {
        *cursor = (struct token_cursor){0};
    }
    read_differences(*block_of(table, index), cursor);
}

static struct token_cursor cursor_before(const struct token_table *table, uint32_t index)
{
    struct token_cursor cursor = {0};
    for (uint32_t i = 0; i < place_in_block(table, index); i++) {
        read_differences(*block_of(table, index), &cursor);
    }
    return cursor;
}

static struct token_cursor cursor_at(const struct token_table *table, uint32_t index)
{
    struct token_cursor cursor = cursor_before(table, index);
    cursor_advance(table, index, &cursor);
    return cursor;
}

static void restore_token(const struct token_hashes *hashes, const struct token_cursor *cursor,
                          uint8_t out[CALL_TOKEN_BYTES])
{
    const struct call_attempt attempt = {cursor->attempt, cursor->signed_s, hashes->signature};
    call_token_make(hashes->call, &attempt, out);
}

struct token_batch token_table_at(const struct token_table *table, uint32_t index)
{
    CHECK(index < table->count);
    const struct token_cursor cursor = cursor_at(table, index);
    return (struct token_batch){cursor.base, cursor.append_ms, cursor.count};
}

struct log_time token_table_time_at(const struct token_table *table, uint32_t index)
{
    CHECK(index < table->count);
    const struct token_cursor cursor = cursor_at(table, index);
    return (struct log_time){cursor.append_ms, cursor.passed_ms};
}

static uint64_t token_batch_end(struct token_batch batch)
{
    return batch.base + batch.count;
}

uint32_t token_table_count_below(const struct token_table *table, uint64_t end)
{
    if (table->newest.base + table->newest.count <= end) {
        return table->count; /* saves a search, each step of which decodes half a block */
    }
    ARRAY_SEARCH(uint32_t, at, table->count, token_batch_end(token_table_at(table, at)) <= end);
    return at;
}

/* ---- searching ---- */

/* Tokens are made by an HMAC: any part of one is a hash. An empty bucket is never cleared, and may
 * name an entry that is gone, or one of another bucket, which matches nothing. */
static uint32_t *bucket_of(const struct token_table *table, const uint8_t *call)
{
    return &table->index->buckets[get_u32(call) & (table->index->capacity / 2 - 1)];
}

static uint32_t tag_of(const uint8_t *call)
{
    return get_u32(call + 4) & TAG_MAX;
}

static struct token_link *link_at(const struct token_table *table, uint32_t index)
{
    return &table->index->links[(table->first + index) & (table->index->capacity - 1)];
}

static void index_entry(struct token_table *table, uint32_t index, const uint8_t *call)
{
    uint32_t *bucket = bucket_of(table, call), previous = *bucket - table->first;
    *link_at(table, index) =
        (struct token_link){.back = (previous < index ? index - previous : 0) & BACK_MAX,
                            .tag = tag_of(call) & TAG_MAX};
    *bucket = table->first + index;
}

static void free_index(struct token_table *table)
{
    free(table->index);
    table->index = NULL;
}

static void build_index(struct token_table *table)
{
    uint32_t capacity = BLOCK_TOKENS;
    while (capacity <= table->count && capacity < TOKENS_MAX) {
        capacity *= 2;
    }
    table->index = calloc(1, sizeof(struct token_index) + capacity * sizeof(struct token_link) +
                                 capacity / 2 * sizeof(uint32_t));
    if (table->index == NULL) {
        return; /* searches are slow, but right */
    }
    table->index->capacity = capacity;
    table->index->buckets = (void *)(table->index->links + capacity);
    for (uint32_t i = 0; i < table->count; i++) {
        index_entry(table, i, hashes_at(table, i)->call);
    }
}

void token_table_index(struct token_table *table)
{
    if (table->index != NULL) {
        table->index->unsearched = 0;
    } else if (table->count >= BLOCK_TOKENS / 2) {
        build_index(table);
    }
}

/* The next older entry that may be of the same call. Beyond the table: none. */
static uint32_t index_before(const struct token_table *table, uint32_t index)
{
    uint32_t back = table->index == NULL ? 1 : link_at(table, index)->back;
    return back == 0 ? UINT32_MAX : index - back;
}

static void token_at(const struct token_table *table, uint32_t index, uint8_t out[CALL_TOKEN_BYTES])
{
    const struct token_cursor cursor = cursor_at(table, index);
    restore_token(hashes_at(table, index), &cursor, out);
}

/* The newest entry of the token's call, from `index` back. Beyond the table: none. */
static inline uint32_t alike_from(const struct token_table *table, uint32_t index,
                                  const uint8_t *token)
{
    while (index < table->count &&
           ((table->index != NULL && link_at(table, index)->tag != tag_of(token)) ||
            !call_token_is_alike(hashes_at(table, index)->call, token))) {
        index = index_before(table, index);
    }
    return index;
}

static inline uint32_t newest_alike(const struct token_table *table, const uint8_t *token)
{
    return alike_from(
        table, table->index == NULL ? table->count - 1 : *bucket_of(table, token) - table->first,
        token);
}

struct token_match {
    uint32_t alike; /* entries of the same call so far */
    uint32_t index; /* of the last of them, in `table` */
    const struct token_table *table;
};

/* Newest first. True: it stopped at the very same token. */
static bool find_alike(const struct token_table *table, const uint8_t *token,
                       struct token_match *match)
{
    const uint8_t *signature = call_token_attempt(token).signature;
    uint8_t stored[CALL_TOKEN_BYTES];
    for (uint32_t i = newest_alike(table, token);
         i < table->count && match->alike < TOKENS_ALIKE_MAX;
         i = alike_from(table, index_before(table, i), token)) {
        *match = (struct token_match){match->alike + 1, i, table};
        if (memcmp(hashes_at(table, i)->signature, signature, CALL_SIGNATURE_BYTES) == 0) {
            token_at(table, i, stored);
            if (memcmp(stored, token, CALL_TOKEN_BYTES) == 0) {
                return true;
            }
        }
    }
    return false;
}

struct token_batch token_table_find_with(const struct token_table *table,
                                         const struct token_table *older,
                                         const struct batch_header *h)
{
    const struct token_batch none = {0};
    if (older == NULL && newest_alike(table, h->dedup_token) >= table->count) {
        return none; /* nearly every call is new */
    }
    struct token_match match = {0};
    bool is_same = find_alike(table, h->dedup_token, &match) ||
                   (older != NULL && find_alike(older, h->dedup_token, &match));
    if (!is_same && match.alike != 1) {
        return none;
    }
    uint8_t stored[CALL_TOKEN_BYTES];
    const struct token_cursor cursor = cursor_at(match.table, match.index);
    restore_token(hashes_at(match.table, match.index), &cursor, stored);
    return call_token_is_retry(stored, h->dedup_token) && cursor.count <= h->count
               ? (struct token_batch){cursor.base, cursor.append_ms, cursor.count}
               : none;
}

struct token_batch token_table_find(const struct token_table *table, const struct batch_header *h)
{
    return token_table_find_with(table, NULL, h);
}

void token_table_prefetch(const struct token_table *table, const uint8_t *token, unsigned depth)
{
    if (table->count == 0) {
        return;
    }
    struct token_block **last = block_of(table, table->count - 1);
    if (depth == 0) {
        __builtin_prefetch(last);
        __builtin_prefetch(table->index);
        return;
    }
    __builtin_prefetch(&(*last)->hashes[place_in_block(table, table->count)]);
    __builtin_prefetch((*last)->differences + table->newest.next);
    if (table->index != NULL && token != NULL) {
        __builtin_prefetch(bucket_of(table, token));
        __builtin_prefetch(link_at(table, table->count));
    }
}

/* ---- changes ---- */

static void keep_blocks(struct token_table *table, uint32_t count)
{
    while (table->block_ring.count > count) {
        free(table->blocks[ring_at(&table->block_ring, --table->block_ring.count)]);
    }
}

static void drop_all(struct token_table *table)
{
    keep_blocks(table, 0);
    free(table->blocks);
    free(table->index);
    *table = (struct token_table){.time = table->time};
}

static void drop_first(struct token_table *table)
{
    if (table->count == 1) {
        drop_all(table);
        return;
    }
    if (place_in_block(table, 1) == 0) {
        free(*block_of(table, 0));
        ring_pop(&table->block_ring);
    }
    table->first++;
    table->count--;
    cursor_advance(table, 0, &table->oldest);
}

void token_table_drop(struct token_table *table, uint32_t count)
{
    CHECK(count <= table->count);
    for (uint32_t i = 0; i < count; i++) {
        drop_first(table);
    }
    if (table->index != NULL && table->count < table->index->capacity / 2) {
        free_index(table);
    }
}

/* A full block moves to memory of its exact size, and the next one takes over its room. */
NODISCARD static bool begin_block(struct token_table *table)
{
    size_t size = sizeof(struct token_block) + table->newest.next;
    struct token_block *block =
        RING_ROOM(&table->block_ring, table->blocks, 1, 1) ? malloc(size) : NULL;
    if (block == NULL) {
        return false;
    }
    if (table->count > 0) {
        struct token_block **full = block_of(table, table->count - 1), *roomy = *full;
        *full = memcpy(block, roomy, size);
        block = roomy;
    }
    table->blocks[ring_push(&table->block_ring)] = block;
    return true;
}

/* For the next entry, whose differences begin at `used`. */
NODISCARD static bool make_token_room(struct token_table *table, uint32_t used)
{
    bool is_full =
        place_in_block(table, 0) + table->count == table->block_ring.count * BLOCK_TOKENS;
    if (is_full && !begin_block(table)) {
        return false;
    }
    if (used + DIFFERENCES_BYTES_MAX > table->room) {
        uint32_t room = used + 2 * DIFFERENCES_BYTES_MAX;
        struct token_block **last = block_of(table, table->count);
        struct token_block *larger = realloc(*last, sizeof(*larger) + room);
        if (larger == NULL) {
            return false;
        }
        *last = larger;
        table->room = room;
    }
    return true;
}

NODISCARD static enum status push_token(struct token_table *table, const struct batch_header *h)
{
    uint32_t index = table->count;
    const struct token_cursor before =
        place_in_block(table, index) == 0 ? (struct token_cursor){0} : table->newest;
    if (!make_token_room(table, before.next)) {
        return STATUS_NO_MEMORY;
    }
    const struct call_attempt attempt = call_token_attempt(h->dedup_token);
    struct token_hashes *hashes = hashes_at(table, index);
    memcpy(hashes->call, h->dedup_token, sizeof(hashes->call));
    memcpy(hashes->signature, attempt.signature, sizeof(hashes->signature));
    table->newest = (struct token_cursor){.base = h->base_offset,
                                          .append_ms = h->append_ms,
                                          .passed_ms = table->time.passed_ms,
                                          .count = (uint16_t)h->count,
                                          .signed_s = (uint16_t)attempt.signed_s,
                                          .attempt = (uint8_t)attempt.number};
    write_differences(*block_of(table, index), &before, &table->newest);
    if (table->count++ == 0) {
        table->oldest = table->newest;
    }
    return STATUS_OK;
}

enum status token_table_add(struct token_table *table, const struct batch_header *h)
{
    log_time_pass(&table->time, h->append_ms);
    while (table->count > 0 && table->oldest.passed_ms + TOKEN_EXPIRY_MS < table->time.passed_ms) {
        drop_first(table);
    }
    if (!token_is_set(h)) {
        return STATUS_OK;
    }
    enum status status = push_token(table, h);
    if (table->count > TOKENS_MAX) {
        drop_first(table);
    }
    if (status != STATUS_OK || table->index == NULL) {
        return status;
    }
    uint32_t capacity = table->index->capacity;
    if (table->count > capacity || table->count < capacity / 8 ||
        ++table->index->unsearched > UNSEARCHED_MAX) {
        free_index(table);
    } else {
        index_entry(table, table->count - 1, h->dedup_token);
    }
    return STATUS_OK;
}

enum status token_table_append(struct token_table *table, const struct token_table *from,
                               uint64_t end)
{
    enum status status = STATUS_OK;
    struct token_cursor cursor = cursor_before(from, 0);
    for (uint32_t i = 0, count = token_table_count_below(from, end);
         i < count && status == STATUS_OK; i++) {
        cursor_advance(from, i, &cursor);
        struct batch_header h = {
            .base_offset = cursor.base, .append_ms = cursor.append_ms, .count = cursor.count};
        restore_token(hashes_at(from, i), &cursor, h.dedup_token);
        status = token_table_add(table, &h);
    }
    return status;
}

void token_table_truncate(struct token_table *table, uint64_t end)
{
    uint32_t kept = token_table_count_below(table, end);
    if (kept == 0) {
        drop_all(table);
    } else if (kept < table->count) {
        free_index(table);
        keep_blocks(table, (place_in_block(table, 0) + kept - 1) / BLOCK_TOKENS + 1);
        table->count = kept;
        table->newest = cursor_at(table, kept - 1);
        table->room = table->newest.next;
    }
}

void token_table_clear(struct token_table *table)
{
    drop_all(table);
    table->time = (struct log_time){0};
}

/* ---- snapshots ---- */

uint8_t *token_encode(const uint8_t token[CALL_TOKEN_BYTES], uint64_t base, uint64_t append_ms,
                      uint32_t count, uint8_t *at)
{
    memcpy(at, token, CALL_TOKEN_BYTES);
    put_u64(at + 16, base);
    put_u64(at + 24, append_ms);
    put_u32(at + 32, count);
    return at + TOKEN_ENCODED_BYTES;
}

enum status token_decode(struct reader *reader, struct batch_header *out)
{
    struct bytes token = reader_take(reader, sizeof(out->dedup_token));
    out->base_offset = reader_u64(reader);
    out->append_ms = reader_u64(reader);
    out->count = reader_u32(reader);
    if (reader->failed || out->count == 0 || out->count > BATCH_RECORDS_MAX) {
        return STATUS_CORRUPT;
    }
    memcpy(out->dedup_token, token.data, sizeof(out->dedup_token));
    return STATUS_OK;
}

enum status token_table_encode(const struct token_table *table, uint64_t end, uint32_t most,
                               struct buf *out, uint32_t *out_count)
{
    uint32_t count = token_table_count_below(table, end);
    uint32_t first = count > most ? count - most : 0;
    size_t size = (size_t)(count - first) * TOKEN_ENCODED_BYTES;
    enum status status = buf_reserve(out, size);
    if (status != STATUS_OK) {
        return status;
    }
    uint8_t *at = out->data + out->size;
    struct token_cursor cursor = cursor_before(table, first);
    for (uint32_t i = first; i < count; i++) {
        uint8_t token[CALL_TOKEN_BYTES];
        cursor_advance(table, i, &cursor);
        restore_token(hashes_at(table, i), &cursor, token);
        at = token_encode(token, cursor.base, cursor.append_ms, cursor.count, at);
    }
    out->size += size;
    *out_count = count - first;
    return STATUS_OK;
}
