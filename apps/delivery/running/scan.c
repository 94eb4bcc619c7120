#include "apps/delivery/running/scan.h"

#include <weir/metadata.h>

#include "base/array.h"
#include "base/minmax.h"

enum { OPEN_MS = 5000, GET_MS = 1000, READ_BYTES = 256 * 1024 };

struct scanned_shard {
    uint32_t number;
    struct weir_reader *reader;   /* NULL: it has ended */
    struct weir_records *records; /* of the last get, until they are noted; or NULL */
    size_t at;                    /* the next of them */
    uint64_t asked_round;         /* in which it was last found at its tip */
};

struct window_mark record_mark(const struct weir_read_record *record)
{
    return record->aggregated
               ? (struct window_mark){record->position.offset, record->sub_sequence + 1}
               : (struct window_mark){record->position.offset + 1, 0};
}

void scan_close(struct scan *scan)
{
    for (size_t i = 0; i < scan->merge.count; i++) {
        weir_records_free(scan->shards[i].records);
        weir_reader_close(scan->shards[i].reader);
    }
    free(scan->shards);
    merge_release(&scan->merge);
    *scan = (struct scan){.client = scan->client, .stream = scan->stream};
}

NODISCARD static enum status add_shard(struct scan *scan, uint32_t number,
                                       struct weir_app_position from, struct error *error)
{
    for (size_t i = 0; i < scan->merge.count; i++) {
        if (scan->shards[i].number == number) {
            return STATUS_OK;
        }
    }
    size_t item = ARRAY_ROOM(scan->shards, scan->merge.count, scan->shard_capacity)
                      ? merge_add(&scan->merge, number, 0)
                      : SIZE_MAX;
    if (item == SIZE_MAX) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    struct scanned_shard *shard = &scan->shards[item];
    *shard = (struct scanned_shard){.number = number};
    struct weir_reader_options options = {.from = from.timestamp_ms != 0 ? WEIR_AT_TIMESTAMP
                                                                         : WEIR_TRIM_HORIZON,
                                          .timestamp_ms = from.timestamp_ms,
                                          .read_bytes = READ_BYTES,
                                          .confirm_tip = true,
                                          .deaggregate = true,
                                          .uncounted = true};
    char sequence[WEIR_SEQUENCE_NUMBER_BYTES];
    struct weir_error why = {0};
    struct weir_stream_settings *settings = NULL;
    if (from.type == WEIR_APP_AT_OFFSET) {
        if (weir_stream_settings_cached(scan->client, scan->stream, OPEN_MS, &settings, &why) !=
            WEIR_OK) {
            return error_set(error, (enum status)why.status, "%s", why.text);
        }
        const struct weir_position position = {
            .shard_created_s =
                number < settings->shard_count ? settings->shard_created_ms[number] / 1000 : 0,
            .shard = number,
            .offset = from.offset};
        weir_stream_settings_free(settings);
        weir_sequence_number(&position, sequence);
        options.from = WEIR_AT_SEQUENCE_NUMBER;
        options.sequence_number = sequence;
    }
    return weir_reader_open(scan->client, scan->stream, number, &options, OPEN_MS, &shard->reader,
                            &why) == WEIR_OK
               ? STATUS_OK
               : error_set(error, STATUS_UNAVAILABLE, "shard %u cannot be read: %s", number,
                           why.text);
}

enum status scan_add(struct scan *scan, const struct weir_app_lease *lease, struct error *error)
{
    return add_shard(scan, lease->shard, lease->checkpoint, error);
}

NODISCARD static enum status add_children(struct scan *scan, const struct weir_records *end,
                                          struct error *error)
{
    enum status status = STATUS_OK;
    for (size_t i = 0; i < end->child_count && status == STATUS_OK; i++) {
        status = add_shard(scan, end->children[i].shard, (struct weir_app_position){0}, error);
    }
    return status;
}

/* An idle shard's leader promises a time before which no record will arrive, so the others go on. */
NODISCARD static enum status read_shard(struct scan *scan, size_t item, struct error *error)
{
    struct scanned_shard *shard = &scan->shards[item];
    struct weir_error why = {0};
    weir_records_free(shard->records);
    shard->records = NULL;
    shard->at = 0;
    if (weir_reader_get(shard->reader, GET_MS, &shard->records, &why) != WEIR_OK) {
        return error_set(error, STATUS_UNAVAILABLE, "shard %u cannot be read: %s", shard->number,
                         why.text);
    }
    const struct weir_records *records = shard->records;
    if (records->ended) {
        weir_reader_close(shard->reader);
        shard->reader = NULL;
        merge_end(&scan->merge, item);
        return add_children(scan, records, error);
    }
    uint64_t time_ms =
        records->count > 0 ? records->records[0].position.arrival_ms : records->promised_ms;
    merge_set(&scan->merge, item, (int64_t)max_u64(time_ms, (uint64_t)scan->merge.items[item].time),
              records->count > 0);
    shard->asked_round = records->count == 0 ? scan->round : 0;
    return STATUS_OK;
}

enum status scan_read(struct scan *scan, struct error *error)
{
    scan->round++;
    enum status status = STATUS_OK;
    while (status == STATUS_OK) {
        size_t item = merge_first(&scan->merge);
        if (item == SIZE_MAX) {
            return error_set(error, STATUS_NOT_FOUND, "the delivery has no lease of an open shard");
        }
        if (scan->merge.items[item].has_record) {
            return STATUS_OK;
        }
        if (scan->shards[item].asked_round == scan->round) {
            return error_set(error, STATUS_BUSY, "shard %u does not answer",
                             scan->shards[item].number);
        }
        status = read_shard(scan, item, error);
    }
    return status;
}

/* A lane may hold records that have expired before the scan came to them. */
NODISCARD static enum status pass_empty_reads(struct scan *scan, struct precedence *precedence)
{
    enum status status = STATUS_OK;
    for (size_t i = 0; i < scan->merge.count && status == STATUS_OK; i++) {
        const struct weir_records *records = scan->shards[i].records;
        if (records != NULL && records->count == 0) {
            status = precedence_pass(
                precedence, scan->shards[i].number,
                records->ended ? PRECEDENCE_END : (struct window_mark){records->next_offset, 0});
        }
    }
    return status;
}

enum status scan_note(struct scan *scan, struct precedence *precedence)
{
    enum status status = pass_empty_reads(scan, precedence);
    for (size_t item = merge_first(&scan->merge);
         status == STATUS_OK && item != SIZE_MAX && scan->merge.items[item].has_record;
         item = merge_first(&scan->merge)) {
        struct scanned_shard *shard = &scan->shards[item];
        const struct weir_read_record *record = &shard->records->records[shard->at++];
        status = precedence_note(
            precedence, bytes_of(record->key, record->key_size),
            (struct key_change){shard->number, record_mark(record), record->position.arrival_ms});
        bool has_more = shard->at < shard->records->count;
        uint64_t time_ms = (has_more ? record + 1 : record)->position.arrival_ms;
        merge_set(&scan->merge, item,
                  (int64_t)max_u64(time_ms, (uint64_t)scan->merge.items[item].time), has_more);
    }
    return status;
}
