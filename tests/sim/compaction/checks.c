/* Readers, and what they must find (docs/internals/compaction.md, C1 to C8). */
#include "base/check.h"
#include "tests/sim/compaction/sim.h"

/* A topic that has grown has older values of all keys in another shard, which is read first. */
static struct table first_table(const struct world *w)
{
    struct table table;
    for (uint32_t key = 0; key < KEYS; key++) {
        table.value[key] = w->has_grown ? UINT64_MAX : 0;
    }
    return table;
}

static void apply(const struct world *w, uint64_t offset, struct table *table)
{
    const struct written *record = &w->written[offset];
    for (uint32_t i = 0; i < record->key_count; i++) {
        table->value[record->keys[i]] = record->is_tombstone ? 0 : offset + 1;
    }
}

static void check_table(struct world *w, const struct table *table, uint64_t end, const char *rule)
{
    struct table whole = first_table(w);
    for (uint64_t offset = 0; offset < end; offset++) {
        apply(w, offset, &whole);
    }
    for (uint32_t key = 0; key < KEYS; key++) {
        expect(w, w->was_erased[key] || table->value[key] == whole.value[key], rule);
    }
}

static void check_record(struct world *w, const struct batch_header *h,
                         const struct pass_record *record, uint64_t *ordinal)
{
    const char *rule = "C1: an offset has other content than was written";
    const struct written *written = &w->written[record->offset];
    struct pass_keys keys;
    uint32_t count = 0;
    expect(w, written->is_record && h->append_ms == written->append_ms, rule);
    expect(w, h->has_ordinals == written->is_in_topic, rule);
    expect(w, !h->has_ordinals || *ordinal == written->ordinal, rule);
    expect(w, h->key_id == written->key_id, "C8: a record is under another data key");
    CHECK(pass_keys_open(record, &keys) == STATUS_OK);
    for (struct bytes key; pass_keys_next(&keys, whole_range, &key); ++*ordinal) {
        expect(w, key.data == NULL || key_number(key) == written->keys[count++], rule);
    }
    expect(w, count == written->key_count && (record->value.data == NULL) == written->is_tombstone,
           rule);
    expect(w,
           count > 1 || record->value.data == NULL || get_u64(record->value.data) == record->offset,
           rule);
}

/* One read. `table` and `is_present` may be NULL. False: the extent lacks what it needs. */
static bool read_once(struct world *w, struct extent extent, uint64_t *offset, struct table *table,
                      bool *is_present)
{
    const uint64_t from = *offset;
    struct buf batches = {0};
    const bool is_read = log_read(w, extent, offset, &batches);
    struct pass_pieces pieces = {.rest = buf_bytes(&batches)};
    struct batch_header h;
    for (struct bytes payload; pass_pieces_next(&pieces, &h, &payload) == STATUS_OK;) {
        struct pass_records records;
        uint64_t ordinal = batch_ordinal_begin(&h);
        CHECK(h.flags != 0 || pass_records_open(&w->coders, &h, payload, &records) == STATUS_OK);
        while (h.flags == 0 && pass_records_next(&records) == STATUS_OK) {
            check_record(w, &h, &records.record, &ordinal);
            if (records.record.offset >= from && table != NULL) {
                apply(w, records.record.offset, table);
            }
            if (is_present != NULL) {
                is_present[records.record.offset] = true;
            }
        }
    }
    buf_release(&batches);
    return is_read;
}

bool is_forgotten(const struct world *w, struct extent extent)
{
    uint64_t end;
    return log_base(w, extent, &end).cut == 0 && w->forgotten_at != 0 && end > w->forgotten_at;
}

void check_extent(struct world *w, struct extent extent, const char *rule)
{
    struct table table = first_table(w);
    if (is_forgotten(w, extent)) {
        return;
    }
    for (uint64_t offset = 0; offset < extent.end && w->fault == NULL;) {
        expect(w, read_once(w, extent, &offset, &table, NULL), rule);
    }
    check_table(w, &table, extent.end, rule);
}

/* It reads slowly, and begins again when it has reached the end. */
void step_reader(struct world *w)
{
    const struct extent extent = log_readable(w);
    if (w->reader.offset == 0) {
        w->reader.table = first_table(w);
        w->reader.began_ms = w->now_ms;
    }
    for (uint64_t reads = rng_below(&w->rng, 12);
         reads > 0 && w->reader.offset < extent.end && !is_forgotten(w, extent); reads--) {
        expect(w, read_once(w, extent, &w->reader.offset, &w->reader.table, NULL),
               "C4: an offset is in neither the base, the log nor the archive");
    }
    const bool is_in_time = w->now_ms - w->reader.began_ms < w->settings.delete_retention_ms;
    if (w->reader.offset == extent.end && is_in_time) {
        check_table(w, &w->reader.table, extent.end, "C1: a slow reader has a wrong table");
    }
    w->reader.offset = w->reader.offset == extent.end || !is_in_time ? 0 : w->reader.offset;
}

void step_delivery(struct world *w)
{
    const uint64_t behind = w->log.end - w->delivered;
    w->delivered += rng_below(&w->rng, 2) == 0 ? behind : rng_below(&w->rng, behind + 1);
}

static void find_present(struct world *w, bool *is_present)
{
    const struct extent extent = log_readable(w);
    for (uint64_t offset = 0; offset < extent.end && w->fault == NULL;) {
        expect(w, read_once(w, extent, &offset, NULL, is_present),
               "C6: the records of an earlier base are gone");
    }
}

static bool is_erasable(const struct world *w, const struct written *record)
{
    return record->key_count == 1 && w->was_erased[record->keys[0]];
}

void check_new_base(struct world *w)
{
    static bool is_present[OFFSETS_MAX];
    uint64_t end;
    const struct batch_base base = log_base(w, w->log, &end);
    memset(is_present, 0, sizeof(is_present));
    find_present(w, is_present);
    expect(w, base.first == 0 && base.first_ordinal == 0, "C5: the first offset has moved");
    for (uint64_t offset = 0; offset < w->log.end; offset++) {
        const struct written *record = &w->written[offset];
        if (!record->is_record || is_erasable(w, record) || is_present[offset]) {
            expect(w,
                   !is_present[offset] || w->plan.erasure == 0 || offset >= base.cut ||
                       record->key_count != 1 || record->keys[0] != w->erased_key,
                   "an erased record is left");
            continue;
        }
        expect(w, offset < w->delivered, "C7: a delivery misses a record");
        expect(w, record->append_ms + w->settings.min_lag_ms <= w->now_ms,
               "C1: a record is removed within min.compaction.lag.ms");
        expect(w, record->is_in_topic && record->key_count > 0,
               "C1: a record that must stay is gone");
        expect(w, record->ordinal + 1 < w->tally.ordinal_end, "C5: the newest record is gone");
    }
    check_extent(w, log_readable(w), "C1: a reader has a wrong table");
}

void check_all_compacted(struct world *w)
{
    static bool is_present[OFFSETS_MAX];
    bool is_seen[KEYS] = {0};
    const bool drops_tombstones = !w->has_grown && !w->has_aggregates && w->topic_epoch == 1;
    memset(is_present, 0, sizeof(is_present));
    find_present(w, is_present);
    for (uint64_t offset = w->log.end; offset-- > 0;) {
        const struct written *record = &w->written[offset];
        if (is_present[offset] && record->is_in_topic && record->key_count == 1) {
            expect(w, !is_seen[record->keys[0]], "a replaced record is left in the end");
            expect(w,
                   !record->is_tombstone || !drops_tombstones ||
                       record->ordinal + 1 == w->tally.ordinal_end,
                   "a tombstone is left in the end");
            is_seen[record->keys[0]] = true;
        }
    }
    uint64_t end;
    expect(w, w->log.start == log_base(w, w->log, &end).cut, "the log is not trimmed in the end");
}
