#include "broker/stream/shard/producer_table.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/list.h"
#include "base/minmax.h"
#include "broker/stream/shard/producer_rows.h"
#include "proto/codec/codec.h"

enum { SLOTS_MIN = 16, RING_MIN = 4 };

static uint64_t mix(uint64_t id)
{
    id ^= id >> 33;
    id *= UINT64_C(0xff51afd7ed558ccd);
    id ^= id >> 33;
    id *= UINT64_C(0xc4ceb9fe1a85ec53);
    return id ^ id >> 33;
}

struct producer_table *producer_table_new(void)
{
    struct producer_table *table = calloc(1, sizeof(*table));
    if (table != NULL) {
        list_init(&table->lru);
    }
    return table;
}

static void producer_free(struct producer *p)
{
    list_remove(&p->lru);
    free(p->entries);
    free(p);
}

void producers_clear(struct producer_table *table)
{
    while (!list_empty(&table->lru)) {
        producer_free(CONTAINER_OF(table->lru.next, struct producer, lru));
    }
    free(table->slots);
    table->slots = NULL;
    table->slot_count = 0;
    table->count = 0;
    table->forgotten_id = 0;
    table->floor = table->floor_before = (struct producer_floor){0};
    table->base = table->base_before = (struct producer_base){0};
    token_table_clear(&table->tokens);
}

void producer_table_free(struct producer_table *table)
{
    if (table != NULL) {
        producers_clear(table);
        free(table);
    }
}

struct producer *producers_find(const struct producer_table *table, uint64_t id, bool is_kafka)
{
    if (table->slot_count == 0) {
        return NULL;
    }
    uint32_t mask = table->slot_count - 1;
    for (uint32_t i = (uint32_t)mix(id) & mask;; i = (i + 1) & mask) {
        struct producer *p = table->slots[i];
        if (p == NULL || (p->id == id && p->is_kafka == is_kafka)) {
            return p;
        }
    }
}

static struct producer *producer_of(const struct producer_table *table,
                                    const struct batch_header *h)
{
    return producers_find(table, h->producer_id, producer_is_kafkas(h));
}

static void place(struct producer **slots, uint32_t slot_count, struct producer *p)
{
    uint32_t i = (uint32_t)mix(p->id) & (slot_count - 1);
    while (slots[i] != NULL) {
        i = (i + 1) & (slot_count - 1);
    }
    slots[i] = p;
}

NODISCARD static enum status grow_slots(struct producer_table *table)
{
    if (table->count * 2 < table->slot_count) {
        return STATUS_OK;
    }
    uint32_t slot_count = table->slot_count == 0 ? SLOTS_MIN : table->slot_count * 2;
    struct producer **slots = calloc(slot_count, sizeof(struct producer *));
    if (slots == NULL) {
        return STATUS_NO_MEMORY;
    }
    for (uint32_t i = 0; i < table->slot_count; i++) {
        if (table->slots[i] != NULL) {
            place(slots, slot_count, table->slots[i]);
        }
    }
    free(table->slots);
    table->slots = slots;
    table->slot_count = slot_count;
    return STATUS_OK;
}

static void forget(struct producer_table *table, struct producer *p)
{
    uint32_t mask = table->slot_count - 1;
    uint32_t i = (uint32_t)mix(p->id) & mask;
    while (table->slots[i] != p) {
        i = (i + 1) & mask;
    }
    table->slots[i] = NULL;
    /* Whoever probed past the hole moves up. */
    for (i = (i + 1) & mask; table->slots[i] != NULL; i = (i + 1) & mask) {
        struct producer *moved = table->slots[i];
        table->slots[i] = NULL;
        place(table->slots, table->slot_count, moved);
    }
    producer_free(p);
    table->count--;
}

static const struct entry *newest(const struct producer *p)
{
    CHECK(p->ring.count > 0);
    return producer_entry(p, p->ring.count - 1);
}

static uint32_t next_seq(const struct producer *p)
{
    return (newest(p)->seq + newest(p)->count) & (p->is_kafka ? INT32_MAX : UINT32_MAX);
}

static struct stamp stamp_of(const struct batch_header *h)
{
    struct stamp stamp = {0};
    if (!token_is_zero(h->dedup_token)) {
        memcpy(stamp.bytes, h->dedup_token, sizeof(stamp.bytes));
    } else if ((h->flags & BATCH_ENCRYPTED) == 0) {
        stamp.bytes[0] = 1;
        put_u32(stamp.bytes + 4, h->payload_crc);
    }
    return stamp;
}

/* Of two clones of one producer both give the same numbers to what they put. */
static bool is_same(const struct entry *e, const struct batch_header *h)
{
    struct stamp stamp = stamp_of(h);
    return token_is_zero(e->stamp.bytes) || memcmp(&e->stamp, &stamp, sizeof(stamp)) == 0;
}

/* The entry of this very batch, NULL if none is remembered. */
static const struct entry *original(const struct producer *p, const struct batch_header *h)
{
    uint32_t depth = p->is_kafka ? PRODUCER_KAFKA_RETRIES : PRODUCER_BATCHES;
    for (uint32_t i = p->ring.count; i-- > 0 && depth-- > 0;) {
        const struct entry *e = producer_entry(p, i);
        if (e->epoch != h->producer_epoch) {
            return NULL;
        }
        if (e->seq == h->producer_seq && e->count == h->count) {
            return p->is_kafka || is_same(e, h) ? e : NULL;
        }
    }
    return NULL;
}

struct producer_original producer_table_original(const struct producer_table *table,
                                                 const struct batch_header *h)
{
    if (h->producer_id == 0) {
        const struct token_batch known = token_table_find(&table->tokens, h);
        CHECK(known.count > 0);
        return (struct producer_original){.append_ms = known.append_ms, .count = known.count};
    }
    const struct producer *p = producer_of(table, h);
    const struct entry *e = p != NULL ? original(p, h) : NULL;
    CHECK(e != NULL);
    return (struct producer_original){e->append_ms, e->count, p->is_kafka ? e->ordinal : 0};
}

static uint32_t uncommitted(const struct producer *p, uint64_t commit)
{
    uint32_t n = 0;
    while (n < p->ring.count) {
        const struct entry *e = producer_entry(p, p->ring.count - 1 - n);
        if (e->base + e->count <= commit) {
            break;
        }
        n++;
    }
    return n;
}

enum status producer_table_check(struct producer_table *table, const struct batch_header *h,
                                 uint64_t commit, uint64_t *out_original)
{
    if (h->producer_id == 0) {
        if (!token_is_set(h)) {
            return STATUS_OK;
        }
        token_table_index(&table->tokens);
        const struct token_batch known = token_table_find(&table->tokens, h);
        if (known.count == 0) {
            return STATUS_OK;
        }
        *out_original = known.base;
        return STATUS_EXISTS;
    }
    const struct producer *p = producer_of(table, h);
    if (p == NULL) {
        bool may_be_forgotten = producer_is_kafkas(h) && h->producer_id <= table->forgotten_id;
        return h->producer_seq == 0 || may_be_forgotten ? STATUS_OK : STATUS_UNKNOWN_PRODUCER;
    }
    const struct entry *last = newest(p);
    if (h->producer_epoch < last->epoch) {
        return STATUS_PRODUCER_FENCED;
    }
    if (h->producer_epoch > last->epoch) {
        if (h->producer_seq != 0) {
            return STATUS_OUT_OF_ORDER; /* a new epoch begins at 0 */
        }
    } else if (h->producer_seq != next_seq(p)) {
        const struct entry *e = original(p, h);
        if (e == NULL) {
            return STATUS_OUT_OF_ORDER;
        }
        *out_original = e->base;
        return STATUS_EXISTS;
    }
    uint32_t most = p->is_kafka ? PRODUCER_KAFKA_UNCOMMITTED_MAX : PRODUCER_UNCOMMITTED_MAX;
    return uncommitted(p, commit) >= most ? STATUS_BUSY : STATUS_OK;
}

enum status producer_ring_room(struct producer *p)
{
    if (p->ring.count == producer_entries_max(p->is_kafka)) {
        ring_pop(&p->ring);
    }
    return RING_ROOM(&p->ring, p->entries, 1, RING_MIN) ? STATUS_OK : STATUS_NO_MEMORY;
}

enum status producers_new(struct producer_table *table, uint64_t id, bool is_kafka,
                          struct producer **out)
{
    enum status status = grow_slots(table);
    if (status != STATUS_OK) {
        return status;
    }
    struct producer *p = calloc(1, sizeof(*p));
    if (p == NULL) {
        return STATUS_NO_MEMORY;
    }
    p->id = id;
    p->is_kafka = is_kafka;
    list_push(&table->lru, &p->lru);
    place(table->slots, table->slot_count, p);
    table->count++;
    *out = p;
    return STATUS_OK;
}

/* It has written, at this time. */
void producers_heard(struct producer_table *table, struct producer *p, uint64_t append_ms)
{
    log_time_pass(&table->time, append_ms);
    p->last_ms = append_ms;
    p->passed_ms = table->time.passed_ms;
    list_remove(&p->lru);
    list_push(&table->lru, &p->lru);
}

/* Too many, or silent for too long. Those with a name stay as long as there is room for them: who
 * goes on in that name asks how far it is. */
static void expire(struct producer_table *table)
{
    uint32_t spared = 0;
    while (!list_empty(&table->lru)) {
        struct producer *p = CONTAINER_OF(table->lru.next, struct producer, lru);
        bool old = p->passed_ms + PRODUCER_EXPIRY_MS < table->time.passed_ms;
        if (!old && table->count <= PRODUCERS_MAX) {
            return;
        }
        if ((p->id & PRODUCER_NAMED) != 0 && spared < table->count) {
            spared++;
            p->passed_ms = table->time.passed_ms;
            list_remove(&p->lru);
            list_push(&table->lru, &p->lru);
            continue;
        }
        table->forgotten_id = max_u64(table->forgotten_id, p->is_kafka ? p->id : 0);
        forget(table, p);
    }
}

struct producer_floor producer_table_floor(const struct producer_table *table, uint64_t end)
{
    return table->floor.end <= end          ? table->floor
           : table->floor_before.end <= end ? table->floor_before
                                            : (struct producer_floor){0};
}

void producer_table_add_floor(struct producer_table *table, struct producer_floor floor)
{
    if (floor.end > table->floor.end) {
        table->floor_before = table->floor;
        table->floor = floor;
    }
}

struct producer_base producer_table_base(const struct producer_table *table, uint64_t end)
{
    return table->base.end <= end          ? table->base
           : table->base_before.end <= end ? table->base_before
                                           : (struct producer_base){0};
}

void producer_table_add_base(struct producer_table *table, struct producer_base base)
{
    if (base.end > table->base.end) {
        table->base_before = table->base;
        table->base = base;
    }
}

enum status producer_table_add(struct producer_table *table, const struct batch_header *h)
{
    if (h->control_type == BATCH_BASE) {
        producer_table_add_base(table, (struct producer_base){batch_end(h), batch_base_of(h)});
        return STATUS_OK;
    }
    if (h->control_type == BATCH_FLOOR) {
        producer_table_add_floor(table, (struct producer_floor){batch_end(h), batch_floor_of(h)});
        return STATUS_OK;
    }
    if (h->producer_id == 0) {
        return token_table_add(&table->tokens, h);
    }
    struct producer *p = producer_of(table, h);
    if (p == NULL) {
        enum status status = producers_new(table, h->producer_id, producer_is_kafkas(h), &p);
        if (status != STATUS_OK) {
            return status;
        }
    }
    enum status status = producer_ring_room(p);
    if (status != STATUS_OK) {
        if (p->ring.count == 0) {
            forget(table, p);
        }
        return status;
    }
    struct entry *e = &p->entries[ring_push(&p->ring)];
    *e = (struct entry){.base = h->base_offset,
                        .append_ms = h->append_ms,
                        .seq = h->producer_seq,
                        .epoch = h->producer_epoch,
                        .count = h->count};
    if (p->is_kafka) {
        e->ordinal = h->ordinal_end - h->count;
    } else {
        e->stamp = stamp_of(h);
    }
    producers_heard(table, p, h->append_ms);
    expire(table);
    return STATUS_OK;
}

void producer_table_truncate(struct producer_table *table, uint64_t end)
{
    token_table_truncate(&table->tokens, end);
    if (table->base.end > end) {
        table->base = producer_table_base(table, end);
        table->base_before = (struct producer_base){0};
    }
    if (table->floor.end > end) {
        table->floor = producer_table_floor(table, end);
        table->floor_before = (struct producer_floor){0};
    }
    LIST_FOR_EACH_SAFE (node, &table->lru) {
        struct producer *p = CONTAINER_OF(node, struct producer, lru);
        while (p->ring.count > 0 && newest(p)->base + newest(p)->count > end) {
            p->ring.count--;
        }
        if (p->ring.count == 0) {
            forget(table, p);
        }
    }
}

bool producer_table_newest(const struct producer_table *table, uint64_t id,
                           struct producer_newest *out)
{
    const struct producer *p = producers_find(table, id, false);
    if (p == NULL) {
        return false;
    }
    const struct entry *last = newest(p);
    *out = (struct producer_newest){.end = last->base + last->count,
                                    .append_ms = last->append_ms,
                                    .epoch = last->epoch,
                                    .next_seq = next_seq(p)};
    memcpy(out->token, last->stamp.bytes, sizeof(out->token));
    return true;
}

uint64_t producer_table_kafka_end(const struct producer_table *table, uint64_t id)
{
    const struct producer *p = producers_find(table, id, true);
    return p == NULL ? 0 : newest(p)->base + newest(p)->count;
}

uint32_t producer_table_count(const struct producer_table *table)
{
    return table->count;
}
