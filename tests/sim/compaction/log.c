/* The shard's log: what is appended to it, and how it is read. */
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "tests/sim/compaction/sim.h"

const struct hash_range whole_range = {.last = {UINT64_MAX, UINT64_MAX}};

static struct batch_slot next_slot(const struct world *w)
{
    return (struct batch_slot){.shard = 1,
                               .base_offset = w->log.end,
                               .append_ms = w->now_ms,
                               .epoch = w->epoch,
                               .before = w->tally};
}

static void store(struct world *w, const struct batch_header *h, const uint8_t *head,
                  struct bytes payload)
{
    uint8_t *copy = malloc(batch_bytes(h));
    CHECK(copy != NULL && payload.data != NULL && batch_end(h) < OFFSETS_MAX);
    memcpy(copy, head, BATCH_HEADER_BYTES);
    memcpy(copy + BATCH_HEADER_BYTES, payload.data, payload.size);
    for (; w->log.end < batch_end(h); w->log.end++) {
        w->batch_at[w->log.end] = bytes_of(copy, batch_bytes(h));
    }
    w->tally = batch_tally_of(h);
}

static void append(struct world *w, struct batch_header h, struct bytes payload, uint32_t ordinals)
{
    uint8_t head[BATCH_HEADER_BYTES];
    struct batch_slot slot = next_slot(w);
    slot.ordinals = ordinals;
    slot.created_ms = ordinals > 0 ? w->now_ms : 0;
    h.payload_bytes = (uint32_t)payload.size;
    h.payload_crc = crc32c(0, payload.data, payload.size);
    batch_header_encode(&h, head);
    batch_assign(head, &slot, &h);
    store(w, &h, head, payload);
}

void log_append_roll(struct world *w)
{
    uint8_t batch[BATCH_HEADER_BYTES + EPOCH_START_BYTES];
    const struct batch_slot slot = next_slot(w);
    struct batch_header h;
    batch_make_epoch_start(&(struct epoch_start){.epoch = w->epoch}, &slot, batch, &h);
    w->begins_segment[w->log.end] = true;
    store(w, &h, batch, bytes_of(batch + BATCH_HEADER_BYTES, EPOCH_START_BYTES));
}

void log_append_base(struct world *w, struct batch_base base)
{
    uint8_t batch[BATCH_HEADER_BYTES + BASE_BYTES];
    const struct batch_slot slot = next_slot(w);
    struct batch_header h;
    batch_make_base(&base, &slot, batch, &h);
    store(w, &h, batch, bytes_of(batch + BATCH_HEADER_BYTES, BASE_BYTES));
}

uint64_t log_append_part(struct world *w, enum batch_control type, struct pass_chunk part)
{
    const struct batch_header h = {.count = 1,
                                   .flags = BATCH_CONTROL,
                                   .control_type = (uint16_t)type,
                                   .codec = part.codec,
                                   .key_id = part.key_id};
    append(w, h, part.payload, 0);
    return w->log.end - 1;
}

void log_release(struct world *w)
{
    for (uint64_t offset = 0; offset < w->log.end; offset++) {
        if (w->batch_at[offset].data != w->batch_at[offset + 1].data) {
            free((void *)(uintptr_t)w->batch_at[offset].data);
        }
    }
}

/* ---- producers ---- */

static struct bytes key_text(uint32_t key, char text[16])
{
    return bytes_of(text, (size_t)snprintf(text, 16, "key-%u", key));
}

uint32_t key_number(struct bytes key)
{
    uint32_t number = 0;
    for (size_t i = strlen("key-"); i < key.size; i++) {
        number = number * 10 + (uint32_t)(key.data[i] - '0');
    }
    CHECK(number < KEYS);
    return number;
}

static struct written *invent(struct world *w, uint32_t index, uint32_t *ordinals, uint32_t keys)
{
    struct written *record = &w->written[w->log.end + index];
    *record = (struct written){.is_record = true,
                               .is_in_topic = w->tally.has_ordinals,
                               .key_count = keys,
                               .key_id = w->key_id,
                               .ordinal = w->tally.ordinal_end + *ordinals,
                               .append_ms = w->now_ms};
    for (uint32_t i = 0; i < keys; i++) { /* low keys are hot */
        record->keys[i] = (uint32_t)rng_below(&w->rng, 1 + rng_below(&w->rng, KEYS));
    }
    *ordinals += keys > 1 ? keys : 1;
    return record;
}

static void produce_kafkas(struct world *w, uint32_t count)
{
    struct buf payload = {0};
    struct kafka_builder builder = {.out = &payload, .time_ms = w->now_ms};
    uint32_t ordinals = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct written *record = invent(w, i, &ordinals, 1);
        const uint64_t value[4] = {w->log.end + i};
        char text[16];
        record->is_tombstone = rng_below(&w->rng, 4) == 0;
        CHECK(kafka_builder_add(&builder, key_text(record->keys[0], text),
                                record->is_tombstone
                                    ? (struct bytes){0}
                                    : bytes_of(value, sizeof(value))) == STATUS_OK);
    }
    if (rng_below(&w->rng, 2) == 0) {
        kafka_builder_compress(&builder);
    }
    kafka_builder_finish(&builder);
    struct kafka_batch batch;
    CHECK(kafka_batch_verify(&w->coders.kafka, buf_bytes(&payload), &batch, NULL) == STATUS_OK);
    kafka_payload_make(&batch, false, payload.data);
    append(w, (struct batch_header){.count = count, .codec = CODEC_KAFKA, .key_id = w->key_id},
           buf_bytes(&payload), ordinals);
    buf_release(&payload);
}

static void produce_weirs(struct world *w, uint32_t count)
{
    struct batch_builder builder = {0};
    struct kpl_builder aggregate = {0};
    uint32_t ordinals = 0;
    for (uint32_t i = 0; i < count; i++) {
        const uint64_t kind = rng_below(&w->rng, 16), value[4] = {w->log.end + i};
        const struct written *written = invent(w, i, &ordinals,
                                               kind == 0                       ? 0
                                               : kind < 4 && w->has_aggregates ? AGGREGATED
                                                                               : 1);
        struct record record = {.key = record_no_key, .data = bytes_of(value, sizeof(value))};
        char text[16];
        kpl_builder_reset(&aggregate);
        for (uint32_t k = 0; k < written->key_count; k++) {
            record.key = key_text(written->keys[k], text);
            CHECK(kpl_builder_add(&aggregate, &record, RECORD_BYTES_MAX) == STATUS_OK);
        }
        CHECK(written->key_count < 2 || kpl_builder_finish(&aggregate, &record.data) == STATUS_OK);
        CHECK(batch_builder_add(&builder, &record) == STATUS_OK);
    }
    append(w, (struct batch_header){.count = count, .key_id = w->key_id},
           bytes_of(builder.buf.data + BATCH_HEADER_BYTES, builder.buf.size - BATCH_HEADER_BYTES),
           ordinals);
    batch_builder_release(&builder);
    kpl_builder_release(&aggregate);
}

void log_produce(struct world *w)
{
    const uint32_t count = 1 + (uint32_t)rng_below(&w->rng, 6);
    w->begins_segment[w->log.end] = rng_below(&w->rng, 10) == 0;
    (w->tally.has_ordinals && rng_below(&w->rng, 4) > 0 ? produce_kafkas : produce_weirs)(w, count);
}

/* ---- reading ---- */

static bool find_batch(const struct world *w, struct extent extent, uint64_t offset,
                       struct batch_header *out, struct bytes *out_payload)
{
    if (offset < extent.start || offset >= extent.end) {
        return false;
    }
    CHECK(batch_header_decode(w->batch_at[offset], out) == STATUS_OK);
    *out_payload = bytes_of(w->batch_at[offset].data + BATCH_HEADER_BYTES, out->payload_bytes);
    return true;
}

struct batch_base log_base(const struct world *w, struct extent extent, uint64_t *out_end)
{
    struct batch_header h;
    struct bytes payload;
    for (*out_end = extent.end; *out_end > extent.start; --*out_end) {
        if (!w->written[*out_end - 1].is_record &&
            find_batch(w, extent, *out_end - 1, &h, &payload) && h.control_type == BATCH_BASE) {
            return batch_base_of(&h);
        }
    }
    *out_end = 0;
    return (struct batch_base){0};
}

struct extent log_readable(const struct world *w)
{
    const bool has_archive = w->is_archived && w->archive.end >= w->log.start;
    return (struct extent){has_archive ? min_u64(w->archive.start, w->log.start) : w->log.start,
                           w->log.end};
}

bool log_directory(const struct world *w, struct extent extent, const struct batch_base *base,
                   struct base_directory *out)
{
    struct batch_header h;
    struct bytes payload;
    return find_batch(w, extent, base->directory, &h, &payload) &&
           h.control_type == BATCH_DIRECTORY && base_directory_decode(payload, out) == STATUS_OK;
}

bool log_read(struct world *w, struct extent extent, uint64_t *offset, struct buf *out)
{
    uint64_t base_end;
    const struct batch_base base = log_base(w, extent, &base_end);
    struct base_directory directory;
    struct batch_header h;
    struct bytes payload;
    if (*offset >= base.cut) {
        if (!find_batch(w, extent, *offset, &h, &payload)) {
            return false;
        }
        *offset = batch_end(&h);
        return buf_append(out, payload.data - BATCH_HEADER_BYTES, batch_bytes(&h)) == STATUS_OK;
    }
    if (*offset < base.first || !log_directory(w, extent, &base, &directory)) {
        return false;
    }
    const size_t index = base_find_chunk(&directory, &(struct base_goal){.end = *offset + 1});
    if (index == directory.count) {
        *offset = base.cut;
        return true;
    }
    if (!find_batch(w, extent, base_directory_at(&directory, index).offset, &h, &payload)) {
        return false;
    }
    struct base_read read = {
        .shard = 1, .key_id = h.key_id, .max_bytes = rng_below(&w->rng, 4096), .offset = *offset};
    CHECK(codec_open(&w->coders.own, &h, payload, &payload) == STATUS_OK);
    CHECK(base_chunk_read(payload, &read, out) == STATUS_OK);
    *offset = read.offset;
    return true;
}
