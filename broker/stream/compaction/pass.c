#include "broker/stream/compaction/pass.h"

#include "base/array.h"
#include "base/check.h"
#include "base/minmax.h"
#include "broker/stream/compaction/input.h"
#include "broker/stream/compaction/key_map.h"
#include "broker/stream/compaction/mutant.h"

enum { RUN_BYTES = 1024 * 1024, CHUNKS_BEFORE_GROWTH = 32 * 1024, CHUNK_BYTES_MAX = 8 << 20 };

struct ready_chunk {
    struct buf payload;
    uint8_t codec;
    uint32_t key_id;
};

/* Neighbouring records of one stored batch that stay. */
struct run {
    struct batch_header header; /* `count` is 0 while it is empty */
    struct buf payload;
    struct kafka_builder kafka;
};

struct pass {
    struct pass_plan plan;
    enum pass_phase phase;
    uint64_t offset;
    struct pass_counts counts;
    struct base_summary summary;
    uint64_t first_ordinal;
    bool has_begun;                 /* PASS_COPY has seen a batch */
    bool may_hide_value;            /* a record stays that a later tombstone must go on hiding */
    bool has_aging, has_tombstones; /* that can go: below the old `aging_end`, and at all */

    struct key_map map;

    struct record_coders coders;
    struct coder chunk_coder;
    struct kafka_coder run_coder;
    struct run run;
    struct buf chunk;
    struct base_cursor cursor;
    uint32_t chunk_key;
    bool has_chunk_key;
    struct base_entry greatest;
    struct base_entry *entries;
    struct ready_chunk *ready; /* the chunks of the last entries */
    size_t entry_count, entry_capacity, ready_count, ready_capacity;
};

static void begin_copy(struct pass *pass)
{
    pass->offset = pass->plan.first;
    pass->phase = pass->offset < pass->plan.cut ? PASS_COPY : PASS_DONE;
}

static void end_map(struct pass *pass)
{
    begin_copy(pass);
    pass->phase = pass->plan.has_later_links ? PASS_MAP_LATER : pass->phase;
}

struct pass *pass_new(const struct pass_plan *plan)
{
    CHECK(plan->first <= plan->cut && plan->old.first <= plan->first);
    struct pass *pass = calloc(1, sizeof(*pass));
    if (pass == NULL) {
        return NULL;
    }
    pass->plan = *plan;
    pass->first_ordinal = max_u64(plan->old.first_ordinal, plan->first_ordinal);
    pass->summary = (struct base_summary){.first_ms = plan->summary.first_ms,
                                          .clean_end = plan->summary.clean_end,
                                          .clean_ordinal = plan->summary.clean_ordinal,
                                          .clean_ms = plan->summary.clean_ms};
    if (!plan->compacts) {
        begin_copy(pass);
        return pass;
    }
    if (key_map_init(&pass->map, plan->secrets, plan->dirty_records, plan->map_bytes) !=
        STATUS_OK) {
        free(pass);
        return NULL;
    }
    pass->offset = max_u64(plan->first, plan->summary.clean_end);
    if (pass->offset >= plan->cut) {
        end_map(pass);
    }
    return pass;
}

void pass_free(struct pass *pass)
{
    if (pass == NULL) {
        return;
    }
    while (pass->ready_count > 0) {
        buf_release(&pass->ready[--pass->ready_count].payload);
    }
    free(pass->ready);
    free(pass->entries);
    key_map_release(&pass->map);
    coder_release(&pass->coders.own);
    coder_release(&pass->chunk_coder);
    kafka_coder_release(&pass->coders.kafka);
    kafka_coder_release(&pass->run_coder);
    buf_release(&pass->run.payload);
    buf_release(&pass->chunk);
    free(pass);
}

enum pass_phase pass_phase(const struct pass *pass)
{
    return pass->phase;
}

uint64_t pass_offset(const struct pass *pass)
{
    return pass->offset;
}

struct pass_counts pass_counts(const struct pass *pass)
{
    struct pass_counts counts = pass->counts;
    counts.keys = pass->map.count;
    return counts;
}

static bool is_in_topic(const struct pass *pass, const struct batch_header *h)
{
    return h->has_ordinals && h->epoch >= pass->plan.topic_epoch;
}

/* ---- mapping ---- */

/* BUSY: the map is full, and pass->offset is the first record that it may lack. Those of a later link
 * replace all of ours. */
NODISCARD static enum status map_batch(struct pass *pass, const struct batch_header *h,
                                       struct bytes payload, struct hash_range range,
                                       uint64_t ordinal_end)
{
    const bool is_later = pass->phase == PASS_MAP_LATER;
    uint64_t ordinal = batch_ordinal_begin(h);
    struct pass_records records;
    enum status status = pass_records_open(&pass->coders, h, payload, &records);
    while (status == STATUS_OK && ordinal < ordinal_end &&
           (status = pass_records_next(&records)) == STATUS_OK) {
        const uint64_t offset = records.record.offset;
        const bool is_new = is_later || offset >= pass->offset;
        struct pass_keys keys;
        bool has_room = true;
        status = pass_keys_open(&records.record, &keys);
        for (struct bytes key; status == STATUS_OK && pass_keys_next(&keys, range, &key);) {
            ordinal++;
            has_room &= !is_new || key.data == NULL ||
                        key_map_note(&pass->map, key, is_later ? UINT64_MAX : offset + 1);
        }
        if (!has_room) {
            return STATUS_BUSY;
        }
        if (!is_later && is_new) {
            pass->counts.mapped_records++;
            pass->offset = offset + 1;
            pass->summary.clean_ordinal = ordinal;
            pass->summary.clean_ms = h->append_ms;
        }
    }
    return status == STATUS_MORE ? STATUS_OK : status;
}

/* ---- chunks ---- */

NODISCARD static enum status finish_chunk(struct pass *pass)
{
    if (pass->chunk.size == 0) {
        return STATUS_OK;
    }
    if (pass->entry_count == BASE_CHUNKS_MAX) {
        return STATUS_TOO_LARGE;
    }
    if (!ARRAY_ROOM(pass->entries, pass->entry_count, pass->entry_capacity) ||
        !ARRAY_ROOM(pass->ready, pass->ready_count, pass->ready_capacity)) {
        return STATUS_NO_MEMORY;
    }
    struct ready_chunk ready = {.codec = CODEC_ZSTD, .key_id = pass->chunk_key};
    if (codec_compress(&pass->chunk_coder, CODEC_ZSTD, buf_bytes(&pass->chunk), &ready.payload) !=
        STATUS_OK) {
        buf_release(&ready.payload);
        ready = (struct ready_chunk){pass->chunk, CODEC_NONE, pass->chunk_key};
        pass->chunk = (struct buf){0};
    }
    pass->summary.stored_bytes += BATCH_HEADER_BYTES + ready.payload.size;
    pass->ready[pass->ready_count++] = ready;
    pass->entries[pass->entry_count++] = pass->greatest;
    pass->chunk.size = 0;
    pass->cursor = (struct base_cursor){0};
    pass->chunk_key = 0;
    pass->has_chunk_key = false;
    return STATUS_OK;
}

NODISCARD static enum status add_run(struct pass *pass, const struct batch_header *h,
                                     struct bytes payload)
{
    const size_t most =
        min_u64((uint64_t)BASE_CHUNK_BYTES << pass->entry_count / CHUNKS_BEFORE_GROWTH * 2,
                CHUNK_BYTES_MAX);
    const bool has_records = h->flags == 0;
    const bool has_other_key = has_records && pass->has_chunk_key && h->key_id != pass->chunk_key &&
                               !COMPACTION_MUTANT(MIXES_KEYS); /* C8 */
    *(h->base_offset < pass->summary.clean_end ? &pass->summary.clean_bytes
                                               : &pass->summary.other_bytes) += payload.size;
    if (payload.size > BATCH_PAYLOAD_MAX - BASE_RUN_OVERHEAD_MAX) {
        return STATUS_TOO_LARGE;
    }
    if (pass->plan.is_dry) {
        return STATUS_OK;
    }
    enum status status =
        has_other_key || pass->chunk.size + payload.size > most ? finish_chunk(pass) : STATUS_OK;
    status =
        status == STATUS_OK ? base_chunk_append(&pass->cursor, h, payload, &pass->chunk) : status;
    if (status != STATUS_OK) {
        return status;
    }
    pass->chunk_key = has_records ? h->key_id : pass->chunk_key;
    pass->has_chunk_key |= has_records;
    struct base_entry *greatest = &pass->greatest;
    greatest->end = batch_end(h);
    greatest->ordinal_end = max_u64(greatest->ordinal_end, h->ordinal_end);
    greatest->append_ms = max_u64(greatest->append_ms, h->append_ms);
    greatest->created_max_ms = max_u64(greatest->created_max_ms, h->created_max_ms);
    greatest->epoch = max_u64(greatest->epoch, h->epoch);
    return STATUS_OK;
}

bool pass_peek_chunk(const struct pass *pass, struct pass_chunk *out)
{
    if (pass->ready_count == 0) {
        return false;
    }
    const struct ready_chunk *ready = &pass->ready[0];
    *out = (struct pass_chunk){buf_bytes(&ready->payload), ready->codec, ready->key_id};
    return true;
}

void pass_note_stored(struct pass *pass, uint64_t offset)
{
    CHECK(pass->ready_count > 0);
    pass->entries[pass->entry_count - pass->ready_count--].offset = offset;
    buf_release(&pass->ready[0].payload);
    memmove(pass->ready, pass->ready + 1, pass->ready_count * sizeof(*pass->ready));
}

/* ---- runs ---- */

NODISCARD static enum status finish_run(struct pass *pass)
{
    struct run *run = &pass->run;
    enum status status = STATUS_OK;
    if (run->header.count == 0) {
        return status;
    }
    if (run->header.codec == CODEC_KAFKA) {
        struct kafka_batch batch;
        if (run->payload.size > KAFKA_BATCH_BYTES_MAX) {
            kafka_builder_compress(&run->kafka);
        }
        kafka_builder_finish(&run->kafka);
        status = kafka_batch_verify(&pass->run_coder, buf_bytes(&run->payload), &batch, NULL);
        if (status == STATUS_OK) {
            kafka_payload_make(&batch, run->kafka.uses_append_time, run->payload.data);
        }
    }
    status = status == STATUS_OK ? add_run(pass, &run->header, buf_bytes(&run->payload)) : status;
    run->header.count = 0;
    run->payload.size = 0;
    return status == STATUS_INVALID ? STATUS_CORRUPT : status;
}

NODISCARD static enum status append_own(const struct record *record, struct buf *out)
{
    enum status status = buf_reserve(out, batch_record_bytes(record));
    if (status == STATUS_OK) {
        record_encode(record, out->data + out->size);
        out->size += batch_record_bytes(record);
    }
    return status;
}

/* `ordinals`: the user records of the one that was taken last, which end at `ordinal_end`. */
NODISCARD static enum status add_to_run(struct pass *pass, const struct pass_records *r,
                                        uint32_t ordinals, uint64_t ordinal_end)
{
    struct run *run = &pass->run;
    const bool is_kafkas = r->record.is_kafkas;
    const size_t size = r->record.key.size + r->record.value.size + r->of_kafka.headers.size;
    enum status status = run->payload.size + size > RUN_BYTES ? finish_run(pass) : STATUS_OK;
    if (status != STATUS_OK) {
        return status;
    }
    if (run->header.count == 0) {
        run->header = *r->header;
        run->header.base_offset = r->record.offset;
        run->header.count = run->header.ordinals = 0;
        run->header.codec = is_kafkas ? CODEC_KAFKA : CODEC_NONE;
        run->kafka = (struct kafka_builder){.out = &run->payload,
                                            .time_ms = (uint64_t)r->of_kafka.time_ms,
                                            .uses_append_time = r->kafka.uses_append_time};
    }
    run->header.count++;
    run->header.ordinals += ordinals;
    run->header.ordinal_end = ordinal_end;
    return is_kafkas ? kafka_builder_add_record(&run->kafka, &r->of_kafka)
                     : append_own(&r->of_weir, &run->payload);
}

/* ---- copying ---- */

/* C1. A tombstone below `clean_end` has replaced all older values of its key, except in records that
 * stay for another reason. So after one of those, all tombstones stay. */
static bool is_tombstone_dropped(struct pass *pass, uint64_t offset, uint64_t ordinal_end)
{
    const struct pass_plan *plan = &pass->plan;
    if ((plan->keeps_tombstones && !COMPACTION_MUTANT(GROWN_DROPS_TOMBSTONES)) ||
        ordinal_end == plan->ordinal_end || offset >= pass->summary.clean_end ||
        (pass->may_hide_value && !COMPACTION_MUTANT(TOMBSTONE_PASSES_AGGREGATE))) {
        return false;
    }
    const bool is_aging = offset < plan->summary.aging_end;
    if ((is_aging && plan->drops_aged) || COMPACTION_MUTANT(YOUNG_TOMBSTONE_GOES)) {
        return true;
    }
    pass->has_aging |= is_aging;
    pass->has_tombstones = true;
    return false;
}

/* Of the record that was taken last, whose first user record has this ordinal. */
NODISCARD static enum status judge(struct pass *pass, struct pass_records *r, uint64_t ordinal,
                                   uint32_t *out_ordinals, enum pass_verdict *out)
{
    const struct pass_record *record = &r->record;
    const bool compacts = pass->plan.compacts && is_in_topic(pass, r->header);
    uint32_t count = 0, replaced = 0;
    struct pass_keys keys = {0};
    enum status status = r->header->has_ordinals ? pass_keys_open(record, &keys) : STATUS_OK;
    for (struct bytes key; status == STATUS_OK && pass_keys_next(&keys, pass->plan.range, &key);) {
        count++;
        replaced +=
            compacts && key.data != NULL && key_map_end(&pass->map, key) > record->offset + 1;
    }
    *out_ordinals = count;
    *out = PASS_REMOVE;
    if (status != STATUS_OK || (count > 0 && replaced == count) ||
        (compacts && record->value.data == NULL && record->key.data != NULL &&
         is_tombstone_dropped(pass, record->offset, ordinal + 1))) {
        return status;
    }
    pass->may_hide_value |= !compacts || count > 1;
    const struct pass_filter *filter = &pass->plan.filter;
    struct bytes key = r->of_weir.key, value = r->of_weir.data;
    *out = filter->judge != NULL ? filter->judge(filter->context, record, &key, &value) : PASS_KEEP;
    if (*out == PASS_REPLACE) {
        CHECK(!record->is_kafkas && key.size > 0);
        r->of_weir.key = key;
        r->of_weir.data = value;
    }
    return *out == PASS_FAIL ? STATUS_NO_MEMORY : STATUS_OK;
}

/* Goes through the batch's records. With `only_looks` it ends with BUSY at the first that does not stay
 * as it is, and copies nothing. */
NODISCARD static enum status copy_records(struct pass *pass, struct pass_records r, bool only_looks)
{
    uint64_t ordinal = batch_ordinal_begin(r.header);
    enum status status;
    while ((status = pass_records_next(&r)) == STATUS_OK) {
        uint32_t ordinals = 0;
        enum pass_verdict verdict = PASS_KEEP;
        status = judge(pass, &r, ordinal, &ordinals, &verdict);
        ordinal += ordinals;
        if (status != STATUS_OK || (only_looks && verdict != PASS_KEEP)) {
            return status != STATUS_OK ? status : STATUS_BUSY;
        }
        if (only_looks) {
            continue;
        }
        pass->counts.kept += verdict == PASS_KEEP;
        pass->counts.removed += verdict != PASS_KEEP;
        pass->summary.clean_records +=
            verdict != PASS_REMOVE && r.record.offset < pass->summary.clean_end;
        status =
            verdict == PASS_REMOVE ? finish_run(pass) : add_to_run(pass, &r, ordinals, ordinal);
        if (status != STATUS_OK) {
            return status;
        }
    }
    /* A range other than the writer's would shift the ordinals. */
    return status != STATUS_MORE              ? status
           : ordinal != r.header->ordinal_end ? STATUS_CORRUPT
                                              : finish_run(pass);
}

/* A batch that stays whole is copied as it is, and so keeps its compression. */
NODISCARD static enum status copy_batch(struct pass *pass, const struct batch_header *h,
                                        struct bytes payload)
{
    struct pass_records records;
    enum status status = pass_records_open(&pass->coders, h, payload, &records);
    if (status != STATUS_OK) {
        return status;
    }
    const bool may_hide_value = pass->may_hide_value;
    status =
        payload.size <= KAFKA_BATCH_BYTES_MAX ? copy_records(pass, records, true) : STATUS_BUSY;
    if (status == STATUS_BUSY) {
        pass->may_hide_value = may_hide_value;
        return copy_records(pass, records, false);
    }
    pass->counts.kept += h->count;
    pass->summary.clean_records += h->base_offset < pass->summary.clean_end ? h->count : 0;
    return status == STATUS_OK ? add_run(pass, h, payload) : status;
}

/* Readers are still told of a loss. One that a broker or a worker has made up for this read may have
 * any extent and time. */
NODISCARD static enum status copy_lineage(struct pass *pass, struct batch_header h,
                                          struct bytes payload)
{
    const uint64_t end = min_u64(batch_end(&h), pass->plan.cut);
    h.base_offset = max_u64(h.base_offset, pass->offset);
    h.count = (uint32_t)(end - h.base_offset);
    if (h.count < BATCH_LINEAGE_OFFSETS) {
        h.append_ms = max_u64(pass->greatest.append_ms, pass->summary.first_ms);
    }
    return add_run(pass, &h, payload);
}

/* C5: the first offset and ordinal move only past records that have expired or are deleted. */
static void note_first(struct pass *pass, const struct batch_header *h)
{
    const struct pass_plan *plan = &pass->plan;
    if (!pass->has_begun &&
        (plan->old.cut == 0 || plan->first > plan->old.first || COMPACTION_MUTANT(FIRST_MOVES))) {
        pass->first_ordinal =
            max_u64(pass->first_ordinal, plan->has_first_ordinal ? 0 : batch_ordinal_begin(h));
        pass->summary.first_ms = h->control_type != BATCH_LINEAGE ? h->append_ms : 1;
    }
    pass->has_begun = true;
}

/* ---- taking batches ---- */

NODISCARD static enum status take_batch(struct pass *pass, const struct batch_header *h,
                                        struct bytes payload)
{
    if (h->control_type == BATCH_BASE && !COMPACTION_MUTANT(UNKNOWN_BASE_REPLACED)) {
        /* C6: this pass would lack its records, and have its chunks trimmed. */
        const struct batch_base found = batch_base_of(h);
        if (found.directory > pass->plan.old.directory && found.cut >= pass->plan.first) {
            return STATUS_STALE;
        }
    }
    if (pass->phase == PASS_MAP) {
        pass->counts.mapped_bytes += h->flags == 0 ? payload.size : 0;
        if (h->flags == 0 && is_in_topic(pass, h)) {
            return map_batch(pass, h, payload, pass->plan.range, UINT64_MAX);
        }
        pass->summary.clean_ordinal = max_u64(pass->summary.clean_ordinal, h->ordinal_end);
        return STATUS_OK;
    }
    note_first(pass, h);
    return h->flags == 0                      ? copy_batch(pass, h, payload)
           : h->control_type == BATCH_LINEAGE ? copy_lineage(pass, *h, payload)
                                              : STATUS_OK;
}

enum status pass_take(struct pass *pass, const struct bytes *pieces, uint32_t piece_count,
                      uint64_t next_offset)
{
    CHECK(pass->phase == PASS_MAP || pass->phase == PASS_COPY);
    const uint64_t cut = pass->plan.cut;
    struct pass_pieces all = {pieces, piece_count, {0}};
    struct batch_header h;
    struct bytes payload;
    enum status status;
    while ((status = pass_pieces_next(&all, &h, &payload)) == STATUS_OK && h.base_offset < cut) {
        if (batch_end(&h) > pass->offset) {
            status = h.flags == 0 && batch_end(&h) > cut ? STATUS_CORRUPT
                                                         : take_batch(pass, &h, payload);
            if (status != STATUS_OK) {
                break;
            }
            pass->offset = batch_end(&h);
        }
    }
    if (status == STATUS_BUSY && pass->phase == PASS_MAP) {
        pass->summary.clean_end = COMPACTION_MUTANT(FULL_MAP_IS_CLEAN) ? cut : pass->offset;
        begin_copy(pass);
        return STATUS_OK;
    }
    if (status != STATUS_OK && status != STATUS_MORE) {
        return status;
    }
    pass->offset = max_u64(pass->offset, next_offset);
    if (pass->offset < cut) {
        return STATUS_OK;
    }
    if (pass->phase == PASS_MAP) {
        pass->summary.clean_end = cut;
        pass->summary.clean_ms = pass->plan.cut_ms;
        end_map(pass);
        return STATUS_OK;
    }
    pass->phase = PASS_DONE;
    key_map_release(&pass->map);
    return finish_chunk(pass);
}

enum status pass_take_later(struct pass *pass, const struct bytes *pieces, uint32_t piece_count,
                            struct hash_range range, uint64_t ordinal_end, uint64_t *ordinal)
{
    CHECK(pass->phase == PASS_MAP_LATER);
    struct pass_pieces all = {pieces, piece_count, {0}};
    struct batch_header h;
    struct bytes payload;
    enum status status;
    while ((status = pass_pieces_next(&all, &h, &payload)) == STATUS_OK &&
           (h.flags != 0 ||
            (status = map_batch(pass, &h, payload, range, ordinal_end)) == STATUS_OK)) {
        *ordinal = max_u64(*ordinal, h.ordinal_end);
    }
    *ordinal = status == STATUS_BUSY ? ordinal_end : *ordinal;
    return status == STATUS_MORE || status == STATUS_BUSY ? STATUS_OK : status;
}

void pass_set_filter(struct pass *pass, struct pass_filter filter)
{
    pass->plan.filter = filter;
}

void pass_end_later(struct pass *pass)
{
    CHECK(pass->phase == PASS_MAP_LATER);
    begin_copy(pass);
}

enum status pass_directory(const struct pass *pass, uint64_t now_ms, struct buf *out,
                           struct batch_base *out_base)
{
    const struct pass_plan *plan = &pass->plan;
    CHECK(pass->phase == PASS_DONE && pass->ready_count == 0 && !plan->is_dry);
    struct base_summary summary = pass->summary;
    if (!plan->compacts || pass->has_aging) {
        summary.aging_end = plan->summary.aging_end;
        summary.aging_ms = plan->summary.aging_ms;
    } else if (pass->has_tombstones) {
        summary.aging_end = summary.clean_end;
        summary.aging_ms = now_ms;
    }
    summary.erasure = max_u64(plan->erasure, plan->summary.erasure);
    summary.erased_records =
        plan->erasure != 0 ? pass->counts.removed : plan->summary.erased_records;
    *out_base = (struct batch_base){
        .first = plan->first, .first_ordinal = pass->first_ordinal, .cut = plan->cut};
    return base_directory_encode(&summary, pass->entries, pass->entry_count, out);
}
