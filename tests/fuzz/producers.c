/* Snapshots of the table of producers, also with Kafka's. What loads is then used. */
#include "broker/stream/shard/producer_rows.h"
#include "proto/codec/codec.h"
#include "tests/fuzz/fuzz.h"

/* The producer that has been silent for longest repeats each of its batches, and sends another. */
static void use_oldest(struct producer_table *table)
{
    const struct producer *p = CONTAINER_OF(table->lru.next, struct producer, lru);
    struct batch_header h = {.producer_id = p->id, .codec = p->is_kafka ? CODEC_KAFKA : CODEC_NONE};
    for (uint32_t i = 0; i < p->ring.count; i++) {
        const struct entry *e = producer_entry(p, i);
        h.producer_epoch = e->epoch;
        h.producer_seq = e->seq;
        h.count = e->count;
        h.append_ms = e->append_ms;
        h.base_offset = e->base + e->count;
        uint64_t original;
        if (producer_table_check(table, &h, e->base, &original) == STATUS_EXISTS) {
            CHECK(producer_table_original(table, &h).count == h.count);
        }
    }
    h.producer_seq += h.count;
    CHECK(producer_table_add(table, &h) == STATUS_OK);
    producer_table_truncate(table, h.base_offset);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct producer_table *table = producer_table_new();
    struct producer_table *second = producer_table_new();
    CHECK(table != NULL && second != NULL);
    if (producer_table_decode(table, bytes_of(data, size)) == STATUS_OK) {
        struct buf out = {0}, again = {0};
        CHECK(producer_table_encode(table, UINT64_MAX, &out) == STATUS_OK);
        CHECK(producer_table_decode(second, buf_bytes(&out)) == STATUS_OK);
        CHECK(producer_table_encode(second, UINT64_MAX, &again) == STATUS_OK);
        CHECK(bytes_equal(buf_bytes(&out), buf_bytes(&again)));
        CHECK(second->forgotten_id == table->forgotten_id);
        if (producer_table_count(table) > 0) {
            use_oldest(table);
            out.size = 0;
            CHECK(producer_table_encode(table, UINT64_MAX, &out) == STATUS_OK);
            CHECK(producer_table_decode(second, buf_bytes(&out)) == STATUS_OK);
        }
        buf_release(&out);
        buf_release(&again);
    } else {
        CHECK(producer_table_count(table) == 0);
    }
    producer_table_free(table);
    producer_table_free(second);
    return 0;
}
