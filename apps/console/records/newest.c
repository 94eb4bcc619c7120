#include "apps/console/records/newest.h"

#include "base/array.h"
#include "base/hex.h"
#include "base/minmax.h"
#include "base/text.h"
#include "lib/gzip/gzip.h"
#include "lib/record/details.h"
#include "lib/record/search.h"

enum { FIRST_WINDOW_MAX = 8, WINDOW_GROWTH = 3 };

struct record_row *record_rows_take(struct call *call, size_t count)
{
    struct record_fields *fields = call_take(call, 1, sizeof(*fields));
    struct record_row *rows = call_take(call, count, sizeof(*rows));
    struct error error;
    if (fields == NULL || rows == NULL) {
        return NULL;
    }
    if (record_fields_parse(params_bytes(&call->params, "fields"), &call->arena, fields, &error) !=
        STATUS_OK) {
        call_fail(call, FAULT_INVALID, "%s", error.text);
        return NULL;
    }
    for (size_t i = 0; i < count; i++) {
        rows[i].fields = fields;
    }
    return rows;
}

/* Returns the size of the copy, which ends with a whole character. */
static size_t copy_preview(uint8_t out[PREVIEW_BYTES], const void *text, size_t size)
{
    const struct bytes start = utf8_cut(bytes_of(text, size), PREVIEW_BYTES);
    if (start.size > 0) {
        memcpy(out, start.data, start.size);
    }
    return start.size;
}

static void fill_details(struct record_row *row, const struct shown_record *shown)
{
    static const struct weir_record_details none = {.partition = -1, .offset = -1};
    const struct weir_record_details *details = shown->details != NULL ? shown->details : &none;
    const struct bytes key = shown->is_key_decoded
                                 ? bytes_of(shown->readable.key, shown->readable.key_size)
                                 : details_key(details);
    row->is_tombstone = details->is_tombstone;
    row->partition = details->partition;
    row->partition_offset = details->offset;
    row->is_key_decoded = shown->is_key_decoded;
    if (bytes_equal(key, bytes_of(shown->stored->key, shown->stored->key_size))) {
        row->shown_key_size = 0;
    } else if (utf8_is_valid(key)) {
        row->shown_key_size = copy_preview(row->shown_key, key.data, key.size);
    } else {
        char text[PREVIEW_BYTES + 1] = "0x";
        hex_write(key.data, min_u64(key.size, PREVIEW_BYTES / 2 - 1), text + 2);
        row->shown_key_size = copy_preview(row->shown_key, text, strlen(text));
    }
}

void record_row_fill(struct record_row *row, const struct shown_record *shown)
{
    const struct weir_read_record *record = shown->stored, *readable = &shown->readable;
    static const struct record_fields none = {0};
    row->fields = row->fields != NULL ? row->fields : &none;
    AUTO(buf_release) struct buf plain = {0};
    struct bytes data = bytes_of(record->data, record->data_size);
    size_t needed = row->fields->count > 0 ? (size_t)UNPACKED_BYTES_MAX : PREVIEW_BYTES;
    row->is_gzip =
        gzip_is_packed(data) && (gzip_unpack(data, needed, &plain) == STATUS_OK || plain.size > 0);
    data = row->is_gzip ? buf_bytes(&plain) : data;
    record_fields_read(
        row->fields, shown->is_data_decoded ? bytes_of(readable->data, readable->data_size) : data,
        row->values);
    row->decoded_size = shown->is_data_decoded
                            ? copy_preview(row->decoded, readable->data, readable->data_size)
                            : 0;
    fill_details(row, shown);
    row->record = *record;
    row->record.key = row->record.data = NULL;
    row->record.key_size = min_u64(record->key_size, ROW_KEY_BYTES);
    row->preview_size = min_u64(data.size, PREVIEW_BYTES);
    if (record->key_size > 0) {
        memcpy(row->key, record->key, row->record.key_size);
    }
    if (data.size > 0) {
        memcpy(row->preview, data.data, row->preview_size);
    }
}

void record_row_write_head(const struct record_row *row, struct json *json)
{
    const struct weir_read_record *record = &row->record;
    char sequence[WEIR_SEQUENCE_NUMBER_BYTES];
    weir_sequence_number(&record->position, sequence);
    json_number(json, "shard", record->position.shard);
    json_string(json, "sequence_number", sequence);
    json_figure(json, "sub_sequence", figure_if(record->aggregated, record->sub_sequence));
    json_text(json, "partition_key", bytes_of(row->key, record->key_size));
    json_number(json, "arrival_ms", record->position.arrival_ms);
    json_number(json, "size", record->data_size);
    json_bool(json, "gzip", row->is_gzip);
    if (row->shown_key_size > 0) {
        json_text(json, row->is_key_decoded ? "decoded_key" : "key_preview",
                  bytes_of(row->shown_key, row->shown_key_size));
    }
}

void record_row_write(const struct record_row *row, struct json *json)
{
    json_object_begin(json, NULL);
    record_row_write_head(row, json);
    details_write_number(json, "partition", row->partition);
    details_write_number(json, "partition_offset", row->partition_offset);
    json_bool(json, "tombstone", row->is_tombstone);
    json_base64(json, "preview_base64", bytes_of(row->preview, row->preview_size));
    if (row->decoded_size > 0) {
        json_text(json, "decoded_preview", bytes_of(row->decoded, row->decoded_size));
    }
    record_fields_write(row->fields, row->values, json);
    json_object_end(json);
}

static struct record_row *oldest_of(const struct newest *newest)
{
    struct record_row *oldest = &newest->rows[0];
    for (size_t i = 1; i < newest->count; i++) {
        oldest = record_compare(&newest->rows[i].record, &oldest->record) < 0 ? &newest->rows[i]
                                                                              : oldest;
    }
    return oldest;
}

void newest_offer(struct newest *newest, const struct shown_record *shown)
{
    bool has_room = newest->count < newest->wanted;
    struct record_row *row = has_room ? &newest->rows[newest->count++] : oldest_of(newest);
    if (has_room || record_compare(shown->stored, &row->record) > 0) {
        record_row_fill(row, shown);
    }
    newest->total++;
}

static int by_arrival(const void *left, const void *right)
{
    const struct record_row *a = left, *b = right;
    return record_compare(&a->record, &b->record);
}

void newest_sort(struct newest *newest)
{
    array_sort(newest->rows, newest->count, sizeof(*newest->rows), by_arrival);
}

/* How far back a shard has been read. */
struct depth {
    uint64_t offset, window;        /* the size of the next one */
    struct weir_read_record oldest; /* the unread records precede it; arrival_ms 0: unknown */
    bool has_failed;
};

struct descent {
    struct newest *newest;
    struct depth *depths; /* by shard number */
};

static bool on_record(const struct shown_record *shown, void *context)
{
    const struct weir_read_record *record = shown->stored;
    struct descent *descent = context;
    struct weir_read_record *oldest = &descent->depths[record->position.shard].oldest;
    if (record->position.offset < oldest->position.offset) {
        *oldest = *record;
    }
    newest_offer(descent->newest, shown);
    return true;
}

static int by_last_write(const void *left, const void *right, void *context)
{
    const struct range *a = left, *b = right;
    const struct depth *depths = context;
    return record_compare(&depths[b->shard].oldest, &depths[a->shard].oldest);
}

/* For the first `most` shards whose unread records may be among the newest, and for all of which that
 * is unknown. */
static size_t plan_windows(const struct descent *descent, const struct range *ranges, size_t count,
                           size_t most, struct range *out)
{
    const struct newest *newest = descent->newest;
    const struct record_row *bar = newest->count == newest->wanted ? oldest_of(newest) : NULL;
    size_t planned = 0;
    for (size_t i = 0; i < count; i++) {
        struct depth *depth = &descent->depths[ranges[i].shard];
        bool is_wanted =
            depth->oldest.position.arrival_ms == 0 ||
            (planned < most && (bar == NULL || record_compare(&depth->oldest, &bar->record) > 0));
        if (depth->offset > ranges[i].next && is_wanted && !depth->has_failed) {
            uint64_t end = depth->offset;
            depth->offset -= min_u64(depth->window, end - ranges[i].next);
            depth->window =
                min_u64(depth->window * WINDOW_GROWTH, newest->wanted + FIRST_WINDOW_MAX);
            out[planned++] =
                (struct range){.shard = ranges[i].shard, .next = depth->offset, .end = end};
        }
    }
    return planned;
}

size_t newest_read(struct newest *newest, struct call *call, const struct weir_stream *stream,
                   struct range *ranges, size_t count)
{
    AUTO(free_pointer)
    struct depth *depths = calloc(stream->shard_count + (size_t)1, sizeof(*depths));
    AUTO(free_pointer) struct range *windows = calloc(count + 1, sizeof(*windows));
    struct descent descent = {newest, depths};
    struct reading reading = {.call = call,
                              .stream = stream,
                              .ranges = windows,
                              .on_record = on_record,
                              .context = &descent,
                              .deadline_ms = clock_steady_ms() + call_left_ms(call)};
    size_t unread = 0;
    if (depths == NULL || windows == NULL || count == 0) {
        return count;
    }
    for (size_t i = 0; i < count; i++) {
        uint32_t shard = ranges[i].shard;
        depths[shard] =
            (struct depth){.offset = ranges[i].end,
                           .window = min_u64(FIRST_WINDOW_MAX, newest->wanted / count + 1),
                           .oldest.position = {.shard = shard,
                                               .offset = UINT64_MAX,
                                               .arrival_ms = weir_stream_newest_ms(stream, shard)}};
    }
    qsort_r(ranges, count, sizeof(*ranges), by_last_write, depths);
    for (size_t most = newest->wanted;
         call->fault == FAULT_NONE &&
         (reading.range_count = plan_windows(&descent, ranges, count, most, windows)) > 0;
         most = min_u64(most * WINDOW_GROWTH, count)) {
        reading_run(&reading);
        for (size_t i = 0; i < reading.range_count; i++) {
            depths[windows[i].shard].has_failed = !windows[i].is_done;
        }
    }
    for (size_t i = 0; i < count; i++) {
        uint32_t shard = ranges[i].shard;
        ranges[i].is_done = !depths[shard].has_failed;
        if (ranges[i].is_done) {
            newest->total += weir_stream_records_from(stream, shard, ranges[i].next) -
                             weir_stream_records_from(stream, shard, depths[shard].offset);
        } else {
            unread++;
        }
    }
    return unread;
}

size_t newest_read_stream(struct newest *newest, struct call *call,
                          const struct weir_stream *stream)
{
    struct range *ranges = call_take(call, stream->shard_count, sizeof(*ranges));
    size_t count = 0, unknown = 0;
    for (uint32_t i = 0; ranges != NULL && i < stream->shard_count; i++) {
        const struct weir_shard *shard = &stream->shards[i];
        if (!shard_is_wanted(call, stream, i)) {
            continue;
        }
        if (!shard_has_offsets(shard)) {
            unknown++;
        } else if (weir_stream_records_from(stream, i, 0) > 0) {
            ranges[count++] =
                (struct range){.shard = i, .next = shard->log_start, .end = shard->commit};
        }
    }
    if (count == 0) { /* no broker will decide */
        (void)call_require(call, ACCESS_kinesis_GetRecords, "stream", stream->name);
    }
    return unknown + newest_read(newest, call, stream, ranges, count);
}
