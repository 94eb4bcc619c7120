#include "apps/console/records/scan.h"

#include <inttypes.h>
#include <stdio.h>

enum { USER_SCANS_MAX = 32, SCANS_MAX = 4, CURSOR_ITEM_BYTES = 48 };

/* A partition key excludes no shard: its records may have explicit hash keys. */
bool record_scan_wants_shard(const struct record_scan *scan, const struct weir_shard *shard)
{
    return shard_has_log(shard) &&
           params_number(&scan->reading.call->params, "shard", shard->number) == shard->number;
}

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
    for (uint32_t i = 0; cursor.size == 0 && i < stream->shard_count; i++) {
        bool is_empty =
            shard_has_offsets(&stream->shards[i]) && weir_stream_records_from(stream, i, 0) == 0;
        if (!is_empty && record_scan_wants_shard(scan, &stream->shards[i])) {
            (void)add_range(&scan->reading, i);
        }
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
    struct weir_read_record record = shown->readable;
    if (shown->may_decode_later && !shown->is_data_decoded &&
        scan->filter.search.condition.path.size >
            0) { /* it might match, so the result would be short */
        call_fail(scan->reading.call, FAULT_UNAVAILABLE, "%s", shown->problem);
        return false;
    }
    if (!bytes_equal(scan->filter.key, bytes_of(record.key, record.key_size))) {
        record.key = shown->stored->key; /* a filter may name the key in either form */
        record.key_size = shown->stored->key_size;
    }
    enum status status = record_filter_test(&scan->filter, &record);
    if (status == STATUS_NOT_FOUND && shown->is_data_decoded &&
        scan->filter.search.condition.path.size == 0) {
        record.data = shown->stored->data; /* and a pattern may match either form of the data */
        record.data_size = shown->stored->data_size;
        status = record_filter_test(&scan->filter, &record);
    }
    if (status == STATUS_LIMIT) {
        call_fail(scan->reading.call, FAULT_INVALID,
                  "the regular expression takes too long on a record of %zu bytes: simplify it",
                  record.data_size);
    }
    return status == STATUS_OK;
}
