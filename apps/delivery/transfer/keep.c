/* A kept record's note: version u8, then the document, the origin and the row, each behind its size as
 * u32. A part without a row has it as its data. */
#include "apps/delivery/transfer/keep.h"

#include <stdio.h>
#include <string.h>

#include "apps/delivery/record/source.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/text.h"
#include "lib/record/scan.h"

enum {
    NOTE_VERSION = 1,
    /* If the copies of a record and its rows were larger, each part has only its row. */
    COPIES_BYTES_MAX = 512 * 1024,
};

/* ---- positions ---- */

/* False: an error object did not say. */
static bool find_place(const struct transfer *t, const struct item *item, struct record_place *out)
{
    if (t->parcel.places != NULL) {
        *out = t->parcel.places[item->index];
        return out->is_known;
    }
    *out = (struct record_place){.position = {.shard_created_s = t->parcel.shard_created_s,
                                              .shard = t->parcel.shard,
                                              .generation = index_generation(item->index),
                                              .offset = index_offset(item->index),
                                              .arrival_ms = item->arrival_ms},
                                 .sub_sequence = item->sub_sequence,
                                 .is_known = true};
    return true;
}

enum status transfer_publish(const struct transfer *t, struct bytes lines, struct buf *out)
{
    AUTO(arena_release) struct arena arena = {0};
    enum status status = STATUS_OK;
    while (lines.size > 0 && status == STATUS_OK) {
        struct bytes line = failure_take_line(&lines);
        char number[WEIR_SEQUENCE_NUMBER_BYTES];
        struct record_place place = {0};
        struct failure failure;
        if (failure_read(line, &arena, &failure) && failure.has_position &&
            find_place(t, &failure.item, &place)) {
            weir_sequence_number(&place.position, number);
        }
        status = failure_publish(line, place.is_known ? number : NULL, place.sub_sequence, out);
        arena_reuse(&arena);
    }
    return status;
}

void transfer_explain(const struct transfer *t, const struct item *item, struct bytes reason,
                      char out[FLOW_REASON_BYTES])
{
    char where[FLOW_REASON_BYTES / 2] = "", number[WEIR_SEQUENCE_NUMBER_BYTES];
    struct record_place place;
    if (item != NULL && find_place(t, item, &place)) {
        weir_sequence_number(&place.position, number);
        (void)snprintf(where, sizeof(where), " (shardId-%012u, sequence number %s)",
                       place.position.shard, number);
    }
    reason = utf8_cut(reason, FLOW_REASON_BYTES - 1 - strlen(where));
    (void)snprintf(out, FLOW_REASON_BYTES, "%.*s%s", (int)reason.size, (const char *)reason.data,
                   where);
}

void transfer_explain_first(const struct transfer *t, struct bytes lines,
                            char out[FLOW_REASON_BYTES])
{
    AUTO(arena_release) struct arena arena = {0};
    struct failure first;
    if (failure_read(lines, &arena, &first) && first.has_position) {
        transfer_explain(t, &first.item, bytes_of(first.text, first.public_size), out);
    } else {
        flow_reason_copy(out, "weirctl rejected list shows the reason");
    }
}

/* ---- notes ---- */

static ProtobufCBinaryData write_note(struct kept_row row, struct arena *arena)
{
    const struct bytes parts[] = {row.document, row.origin, row.row};
    size_t size = 1 + 3 * sizeof(uint32_t) + row.document.size + row.origin.size + row.row.size;
    uint8_t *note = arena_take_bytes(arena, size), *at = note;
    if (note == NULL) {
        return (ProtobufCBinaryData){0};
    }
    *at++ = NOTE_VERSION;
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        put_u32(at, (uint32_t)parts[i].size);
        if (parts[i].size > 0) {
            memcpy(at + sizeof(uint32_t), parts[i].data, parts[i].size);
        }
        at += sizeof(uint32_t) + parts[i].size;
    }
    return (ProtobufCBinaryData){.len = size, .data = note};
}

bool kept_row_read(const Weir__RejectedRecord *record, struct kept_row *out)
{
    struct reader in = reader_of(bytes_of(record->note.data, record->note.len));
    bool is_known = reader_u8(&in) == NOTE_VERSION;
    out->document = reader_take(&in, reader_u32(&in));
    out->origin = reader_take(&in, reader_u32(&in));
    out->row = reader_take(&in, reader_u32(&in));
    if (record->part != 0 && out->row.size == 0) {
        out->row = bytes_of(record->data.data, record->data.len);
    }
    return is_known && !in.failed;
}

uint32_t kept_part_of(struct bytes row)
{
    return crc32c(0, row.data, row.size) | 1;
}

static int by_id(const void *left, const void *right)
{
    const uint64_t *a = left, *b = right;
    return (*a > *b) - (*a < *b);
}

void kept_sort_ids(uint64_t *ids, size_t count)
{
    array_sort(ids, count, sizeof(*ids), by_id);
}

/* ---- from lines to records ---- */

struct rejection {
    struct failure failure;
    uint32_t part;  /* kept_part_of() its row */
    size_t results; /* of the first of a record: the items that were made of that ... */
    bool is_item;   /* ... and whether the last of them has no other row */
};

struct keeping {
    const struct transfer *transfer;
    struct arena arena;
    struct rejection *list; /* by position, then by part */
    size_t count, capacity;
    struct source_reader sources;
    Weir__RejectedRecord **records; /* of each */
};

static bool is_kept(const struct transfer *t)
{
    return t->lane != NULL || t->second_try != NULL;
}

static void keeping_release(struct keeping *k)
{
    arena_release(&k->arena);
    free(k->list);
}

static int compare_rejections(const void *left, const void *right)
{
    const struct rejection *a = left, *b = right;
    int order = item_compare(&a->failure.item, &b->failure.item);
    return order != 0 ? order : (a->part > b->part) - (a->part < b->part);
}

static bool read_lines(struct keeping *k, struct rejections from)
{
    for (size_t i = 0; from.lines.size > 0; i++) {
        struct failure failure;
        if (!failure_read(failure_take_line(&from.lines), &k->arena, &failure) ||
            !ARRAY_ROOM(k->list, k->count, k->capacity)) {
            return false;
        }
        if (from.items != NULL) {
            failure.item = from.items[i];
        }
        CHECK(from.items != NULL || failure.has_position);
        k->list[k->count++] =
            (struct rejection){.failure = failure, .part = kept_part_of(failure.record)};
    }
    array_sort(k->list, k->count, sizeof(*k->list), compare_rejections);
    return true;
}

static bool is_same_text(struct bytes a, struct bytes b)
{
    return bytes_equal(scan_trimmed(a), scan_trimmed(b));
}

static void count_results(struct keeping *k, const struct group *group)
{
    struct group_reader in = group_reader_at(group, 0);
    struct bytes data;
    size_t at = 0;
    for (const struct item *item, *last = NULL; (item = group_next(&in, &data)) != NULL;
         last = item) {
        at = last != NULL && item_compare(item, last) < 0 ? 0 : at;
        while (at < k->count && item_compare(&k->list[at].failure.item, item) < 0) {
            at++;
        }
        if (at < k->count && item_compare(&k->list[at].failure.item, item) == 0) {
            k->list[at].results++;
            k->list[at].is_item = group->error_type != NULL || item->writer != 0 ||
                                  is_same_text(data, k->list[at].failure.record);
        }
    }
}

/* The record as the source has it, or as it was kept before. NULL: out of memory. *out_is_gone: it has
 * expired or was compacted away, and only a function's stored results have outlived it. */
static Weir__RejectedRecord *find_source(struct keeping *k, const struct item *item,
                                         bool *out_is_gone)
{
    const struct transfer *t = k->transfer;
    struct source_reader *sources = &k->sources, none = {.record.sub_sequence = item->sub_sequence};
    struct record_place place;
    *out_is_gone = t->second_try == NULL && !source_seek(sources, item);
    if (t->second_try != NULL) {
        return t->second_try->records[item->index];
    }
    sources = *out_is_gone ? &none : sources;
    (void)find_place(t, item, &place);
    sources->record.position = place.position;
    return rejected_of_record(&sources->record, sources->has_details ? &sources->details : NULL,
                              &k->arena);
}

/* Whether nothing of the record can have been delivered. After a move, the bundle has only the rest. */
static bool is_only_row(const struct keeping *k, const struct rejection *first,
                        const Weir__RejectedRecord *source)
{
    const struct transfer *t = k->transfer;
    if (t->lane == NULL || t->plan == t->lane->sent_plan) {
        return first->results == 1 && first->is_item;
    }
    return t->plan->spec.function[0] == '\0' &&
           is_same_text(first->failure.record, bytes_of(source->data.data, source->data.len));
}

/* The rejections from `first` to before `end` are those of one record. False: out of memory. */
static bool add_records(struct keeping *k, size_t first, size_t end)
{
    const struct transfer *t = k->transfer;
    const struct item *item = &k->list[first].failure.item;
    if (t->lane == NULL) {
        t->is_rejected_again[item->index] =
            end - first == 1 && is_only_row(k, &k->list[first], NULL);
    }
    if (!is_kept(t)) {
        return true;
    }
    bool is_gone = false;
    const Weir__RejectedRecord *source = find_source(k, item, &is_gone);
    if (source == NULL) {
        return false;
    }
    bool is_alone = end - first == 1 && !is_gone && is_only_row(k, &k->list[first], source);
    for (size_t i = first; i < end; i++) {
        const struct failure *failure = &k->list[i].failure;
        Weir__RejectedRecord *record = k->records[i] = arena_take(&k->arena, sizeof(*record));
        if (record == NULL) {
            return false;
        }
        *record = *source;
        if (!is_alone) { /* equal rows get the next numbers */
            uint32_t part = k->list[i].part + 2 * source->part;
            record->part = i > first && k->list[i].part == k->list[i - 1].part
                               ? k->records[i - 1]->part + 2
                               : part;
        }
        struct kept_row row = {
            .document = bytes_of_string(failure->document != NULL ? failure->document : "")};
        if (record->part != 0) {
            row.origin = failure->origin;
            row.row = failure->record;
        }
        if (record->part != 0 &&
            (is_gone || row.row.size == 0 ||
             (end - first - 1) * source->data.len + row.row.size > COPIES_BYTES_MAX)) {
            record->data = (ProtobufCBinaryData){row.row.size, (uint8_t *)(uintptr_t)row.row.data};
            row.row = (struct bytes){0};
        }
        record->note = write_note(row, &k->arena);
        record->code = (char *)(uintptr_t)failure->code;
        record->reason = (char *)(uintptr_t)failure->text;
        record->version = t->plan->version;
        record->run = t->run;
    }
    return !k->arena.failed;
}

static bool make_records(struct keeping *k, struct rejections from)
{
    const struct bundle *bundle = k->transfer->bundle;
    if (!read_lines(k, from)) {
        return false;
    }
    for (size_t i = 0; i < bundle->count; i++) {
        const struct group *group = &bundle->groups[i];
        if (group_is_in(group, WINDOW_DATA) || group_is_in(group, WINDOW_ERRORS)) {
            count_results(k, group);
        }
    }
    k->records = arena_take(&k->arena, (k->count + 1) * sizeof(Weir__RejectedRecord *));
    bool good = k->records != NULL;
    for (size_t first = 0, end = 0; good && first < k->count; first = end) {
        while (end < k->count &&
               item_compare(&k->list[end].failure.item, &k->list[first].failure.item) == 0) {
            end++;
        }
        good = add_records(k, first, end);
    }
    return good;
}

static uint64_t oldest_arrival_ms(const struct bundle *bundle)
{
    uint64_t oldest_ms = UINT64_MAX;
    for (size_t i = 0; i < bundle->count; i++) {
        oldest_ms = min_u64(oldest_ms, bundle->groups[i].first_ms);
    }
    return oldest_ms;
}

enum status transfer_keep(const struct sending *s, struct rejections rejections,
                          struct error *error)
{
    const struct transfer *t = s->transfer;
    AUTO(keeping_release)
    struct keeping k = {.transfer = t, .sources.bundle = t->lane != NULL ? &t->lane->sent : NULL};
    if (!make_records(&k, rejections)) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    if (!is_kept(t) || k.count == 0) {
        return STATUS_OK;
    }
    struct rejected_batch batch = {.records = k.records, .count = k.count};
    if (t->lane != NULL) {
        batch.owner = t->lane->delivery->id;
        batch.source = weir_lease_stream(t->lane->lease);
        batch.unread_since_ms = oldest_arrival_ms(t->bundle);
    } else {
        batch.owner = t->second_try->store->owner;
        batch.source = t->second_try->store->source;
        batch.is_retry = true;
    }
    struct weir_error why = {0};
    enum weir_status status = rejected_keep(t->worker->client, &batch, KEEP_CALL_MS, &why);
    if (status == WEIR_OK || (status == WEIR_UNSUPPORTED && rejections.has_other_place)) {
        return STATUS_OK;
    }
    if (status != WEIR_UNSUPPORTED) {
        return error_set(error, (enum status)status, "cannot keep a rejected record: %s", why.text);
    }
    const struct failure *first = &k.list[0].failure;
    return error_set(error, STATUS_UNSUPPORTED,
                     "a rejected record waits for weirctl upgrade finish: %.*s",
                     (int)first->public_size, first->text);
}
