#include "apps/console/records/scan.h"

#include <inttypes.h>
#include <stdio.h>

#include "client/admin/kafka_groups.h"
#include "client/admin/stream_details.h"

enum { USER_SCANS_MAX = 32, SCANS_MAX = 4, CURSOR_ITEM_BYTES = 48 };

static struct range *add_range(struct reading *reading, uint32_t number)
{
    const struct weir_shard *shard = &reading->stream->shards[number];
    struct range *range = &reading->ranges[reading->range_count++];
    *range = (struct range){.shard = number,
                            .next = reading->from_ms > 0 ? OFFSET_BY_TIME : 0,
                            .end = shard_has_offsets(shard) ? shard->commit : UINT64_MAX};
    return range;
}

/* "SHARD:OFFSET:SUB," for each range that has begun, and "SHARD," for each that has not. */
static bool add_from_cursor(struct reading *reading, struct bytes cursor)
{
    for (uint64_t least = 0, shard = 0, sub = 0; cursor.size > 0; least = shard + 1) {
        struct bytes item = bytes_split(&cursor, ',');
        if (!number_parse(bytes_split(&item, ':'), &shard) || shard < least ||
            shard >= reading->stream->shard_count) {
            return false;
        }
        if (!shard_has_log(&reading->stream->shards[shard])) {
            continue;
        }
        struct range *range = add_range(reading, (uint32_t)shard);
        if (item.size > 0) {
            if (!number_parse(bytes_split(&item, ':'), &range->next) || !number_parse(item, &sub)) {
                return false;
            }
            range->next_sub = (uint32_t)sub;
        }
    }
    return true;
}

const char *record_scan_cursor(const struct record_scan *scan)
{
    char *text = call_take(scan->reading.call, scan->reading.range_count, CURSOR_ITEM_BYTES),
         *end = text;
    for (size_t i = 0; text != NULL && i < scan->reading.range_count; i++) {
        const struct range *range = &scan->reading.ranges[i];
        if (!range->is_done) {
            end += snprintf(end, CURSOR_ITEM_BYTES,
                            range->next_sub == 0 ? "%u," : "%u:%" PRIu64 ":%u,", range->shard,
                            range->next, range->next_sub);
        }
    }
    return text == NULL ? "" : text;
}

/* Where the record at the parameter from_offset is, or else the end of the partition. Without that
 * parameter, and if the call fails, it is before all records. */
static struct weir_position locate_start(struct call *call, const struct weir_stream *stream)
{
    const Weir__KafkaTopic *topic = admin_stream_attributes(stream)->kafka;
    uint64_t partition = params_number(&call->params, "partition", 0);
    struct admin_locating ask = {.by = LOCATE_BY(ORDINAL),
                                 .value = params_number(&call->params, "from_offset", 0)};
    if (ask.value == 0) {
        return ask.position;
    }
    if (topic == NULL || partition >= topic->n_shards ||
        (topic->n_shards > 1 && params_find(&call->params, "partition") == NULL)) {
        call_fail(call, FAULT_INVALID, "an offset needs a partition of a Kafka topic");
    } else {
        ask.shard = topic->shards[partition];
        (void)call_ok(call, admin_locate(call->client, stream->name, &ask, 1, call_left_ms(call),
                                         &call->error));
    }
    return ask.position;
}

/* A partition key excludes no shard: its records may have explicit hash keys. */
static void plan_ranges(struct record_scan *scan, struct call *call)
{
    const struct weir_stream *stream = scan->stream;
    struct bytes cursor = params_bytes(&call->params, "cursor");
    scan->reading =
        (struct reading){.call = call,
                         .stream = stream,
                         .is_merged = true,
                         .ranges = call_take(call, stream->shard_count, sizeof(struct range)),
                         .from_ms = params_number(&call->params, "from_ms", 0),
                         .until_ms = params_number(&call->params, "to_ms", 0)};
    if (scan->reading.ranges == NULL || !add_from_cursor(&scan->reading, cursor)) {
        call_fail(call, FAULT_INVALID, "the cursor is not that of a search in this stream");
        return;
    }
    const struct weir_position start = locate_start(call, stream);
    for (uint32_t i = start.shard; cursor.size == 0 && i < stream->shard_count; i++) {
        bool is_empty =
            shard_has_offsets(&stream->shards[i]) && weir_stream_records_from(stream, i, 0) == 0;
        if (!is_empty && shard_is_wanted(call, stream, i)) {
            (void)add_range(&scan->reading, i);
        }
    }
    for (size_t i = 0; i < scan->reading.range_count; i++) {
        struct range *range = &scan->reading.ranges[i];
        range->next = range->shard == start.shard && range->next == 0 ? start.offset : range->next;
    }
}

bool record_scan_open(struct record_scan *scan, struct call *call)
{
    struct error error;
    if (record_filter_open(&scan->filter, &call->params, &call->arena, &error) != STATUS_OK) {
        call_fail(call, FAULT_INVALID, "%s", error.text);
        return false;
    }
    const char *stream = params_text(&call->params, "stream");
    if (!call_require(call, ACCESS_kinesis_GetRecords, "stream", stream) ||
        !call_require(call, ACCESS_kinesis_GetShardIterator, "stream", stream)) {
        return false;
    }
    if (!sessions_take_quota(&call->console->sessions, call->session, QUOTA_SCANS, SCANS_MAX,
                             USER_SCANS_MAX)) {
        call_fail(
            call, FAULT_TOO_MANY,
            "this session already has %d tails, searches or exports, or its user %d: stop one",
            SCANS_MAX, USER_SCANS_MAX);
        return false;
    }
    scan->counted = call->session;
    scan->stream = call_describe(call, true);
    if (scan->stream != NULL) {
        plan_ranges(scan, call);
    }
    return scan->stream != NULL && call->fault == FAULT_NONE;
}

void record_scan_release(struct record_scan *scan)
{
    if (scan->counted != NULL) {
        scan->counted->quotas[QUOTA_SCANS]--;
    }
    record_filter_release(&scan->filter);
    weir_stream_free(scan->stream);
}

bool record_scan_matches(struct record_scan *scan, const struct shown_record *shown)
{
    const struct weir_read_record *record = &shown->readable;
    uint64_t from_offset = params_number(&scan->reading.call->params, "from_offset", 0);
    if (from_offset > 0 &&
        (shown->details == NULL || shown->details->offset < (int64_t)from_offset)) {
        return false; /* the search began at a time, or within an aggregate */
    }
    if (shown->may_decode_later && !shown->is_data_decoded &&
        scan->filter.search.condition.path.size >
            0) { /* it might match, so the result would be short */
        call_fail(scan->reading.call, FAULT_UNAVAILABLE, "%s", shown->problem);
        return false;
    }
    if (scan->filter.key.size > 0 && !shown_has_key(shown, scan->filter.key)) {
        return false;
    }
    enum status status =
        record_search_test(&scan->filter.search, bytes_of(record->data, record->data_size));
    if (status == STATUS_NOT_FOUND && shown->is_data_decoded &&
        scan->filter.search.condition.path.size == 0) {
        record = shown->stored; /* a pattern may match either form of the data */
        status =
            record_search_test(&scan->filter.search, bytes_of(record->data, record->data_size));
    }
    if (status == STATUS_LIMIT) {
        call_fail(scan->reading.call, FAULT_INVALID,
                  "the regular expression takes too long on a record of %zu bytes: simplify it",
                  record->data_size);
    }
    return status == STATUS_OK;
}
