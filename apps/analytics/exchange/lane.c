#include <stdio.h>

#include "apps/analytics/exchange/exchange.h"
#include "base/array.h"
#include "base/check.h"
#include "base/formats.h"
#include "lib/sql/operator/codec.h"

void lane_settle(struct lane *lane)
{
    while (lane->used_count > 0) {
        buf_release(&lane->used[--lane->used_count]);
    }
}

void lane_release(struct lane *lane)
{
    lane_settle(lane);
    buf_release(&lane->block);
    free(lane->used);
}

static const char *name_of_kind(int64_t kind)
{
    return kind == PARSED_COERCION ? "COERCION" : "MALFORMED_RECORD";
}

static void read_error(struct reader *in, int64_t kind, const struct record_sink *sink)
{
    struct record_error error = {.name = name_of_kind(kind)};
    struct bytes text = bytes_decode(in);
    (void)snprintf(error.text, sizeof(error.text), "%.*s", (int)text.size,
                   text.size > 0 ? (const char *)text.data : "");
    sink->error(sink->context, &error);
}

/* For task_record.read. */
static void read_rows(const void *context, struct bytes data, const struct record_sink *sink)
{
    static const struct record_error damaged = {
        .name = "MALFORMED_RECORD", .text = "a row in the exchange between tasks is damaged"};
    const struct plan_stream *stream = context;
    for (struct reader in = reader_of(data); in.rest.size > 0 && !in.failed;) {
        int64_t count = integer_decode(&in);
        if (count < 0 && !in.failed) {
            read_error(&in, count, sink);
            continue;
        }
        bool fits = count == (int64_t)stream->count;
        row_decode(&in, stream->types + COLUMN_FIRST, stream->count,
                   sink->batch->columns + sink->first, sink->batch->count);
        if (!fits || in.failed) {
            sink->error(sink->context, &damaged);
            return;
        }
        sink->row(sink->context);
    }
}

/* Likewise. The record's data is only for the error stream. */
static void read_parsed(const void *context, struct bytes data, const struct record_sink *sink)
{
    const struct lane *lane = context;
    (void)data;
    read_rows(&lane->plan->streams[lane->plan->inputs[lane->input].stream], lane->parsed, sink);
}

static struct bytes take_text(struct reader *in)
{
    union cell cell;
    return cell_decode(in, type_of(TYPE_VARCHAR), &cell) ? bytes_of(NULL, 0) : cell.text;
}

static void take_unreadable(struct lane *lane)
{
    struct lane_unreadable record = {lane->input,    lane->shard, lane->record.time_ms,
                                     lane->position, NULL,        {0}};
    record.name = name_of_kind(integer_decode(&lane->items));
    record.reason = bytes_decode(&lane->items);
    lane->position.is_known = false;
    bool is_new = record.time_ms >= lane->time_ms &&
                  (!lane->moments || record.time_ms >= lane->moments->from_ms);
    if (is_new && lane->on_unreadable && !lane->items.failed) {
        lane->on_unreadable(lane->context, &record);
    }
}

static void take_item(struct lane *lane)
{
    struct reader *in = &lane->items;
    struct task_record *record = &lane->record;
    int64_t item = integer_decode(in);
    if (item == ITEM_SOURCE) {
        record->time_ms = integer_decode(in);
        lane->input = (size_t)integer_decode(in);
        lane->shard = (uint32_t)integer_decode(in);
        record->shard = take_text(in);
        record->range = (struct shard_range){0};
        in->failed |= lane->input >= lane->plan->input_count || record->time_ms >= lane->until_ms;
        return;
    }
    if (item == ITEM_RANGE) {
        struct shard_range *range = &record->range;
        range->first = integer_decode(in);
        range->end = integer_decode(in);
        in->failed |=
            range->first < 0 || range->first >= range->end || range->end > SHARD_RANGE_END;
        return;
    }
    if (item == ITEM_POSITION) {
        lane->position.is_known = true;
        lane->position.offset = (uint64_t)integer_decode(in);
        lane->position.sub_sequence = (uint32_t)integer_decode(in);
        lane->position.size = (uint32_t)integer_decode(in);
        return;
    }
    if (item == ITEM_UNREADABLE) {
        take_unreadable(lane);
        return;
    }
    record->position = lane->position;
    lane->position.is_known = false;
    record->is_foreign = item == ITEM_EVENT;
    if (record->is_foreign) {
        record->event_side = (unsigned)integer_decode(in);
        record->event_ms = integer_decode(in);
        record->data = bytes_of(NULL, 0);
    } else {
        record->key = take_text(in);
        record->sequence_number = take_text(in);
        record->data = bytes_decode(in);
    }
    record->read = item == ITEM_ROWS ? read_rows : NULL;
    record->read_context = &lane->plan->streams[lane->plan->inputs[lane->input].stream];
    if (item == ITEM_PARSED) {
        lane->parsed = bytes_decode(in);
        record->read = read_parsed;
        record->read_context = lane;
    }
    in->failed |= item < ITEM_ROWS || item > ITEM_PARSED;
    lane->has_record = !in->failed && record->time_ms >= lane->time_ms;
}

enum status lane_advance(struct lane *lane)
{
    lane->has_record = false;
    while (!lane->has_record && lane->items.rest.size > 0) {
        take_item(lane);
        if (lane->items.failed) {
            return STATUS_CORRUPT;
        }
    }
    lane->time_ms = lane->has_record ? lane->record.time_ms : lane->until_ms;
    if (!lane->has_record && lane->block.size > 0) {
        if (!ARRAY_ROOM(lane->used, lane->used_count, lane->used_capacity)) {
            return STATUS_NO_MEMORY;
        }
        lane->used[lane->used_count++] = lane->block;
        lane->block = (struct buf){0};
    }
    return STATUS_OK;
}

static enum status receive_moments(struct lane *lane, struct reader *in)
{
    while (lane->moments && in->rest.size > 0 && !in->failed) {
        struct moment_counts moment = {.time_ms = integer_decode(in)};
        moment.records = (uint64_t)integer_decode(in);
        moment.errors = (uint64_t)integer_decode(in);
        if (!in->failed && moment.time_ms > lane->counted_ms) {
            lane->counted_ms = moment.time_ms;
            moments_add(lane->moments, moment);
            if (moment.time_ms < lane->moments->update_ms) {
                lane->moments->errors_before_update += moment.errors;
            }
        }
    }
    return in->failed ? STATUS_CORRUPT : STATUS_OK;
}

enum status lane_add(struct lane *lane, struct bytes piece)
{
    struct reader in = reader_of(piece);
    CHECK(!lane->has_record);
    if (integer_decode(&in) > FORMAT_SQL_BLOCK) {
        return STATUS_UNSUPPORTED;
    }
    int64_t from_ms = integer_decode(&in), until_ms = integer_decode(&in);
    size_t size = (size_t)integer_decode(&in), offset = (size_t)integer_decode(&in);
    if (in.failed || offset > size || in.rest.size > size - offset) {
        return STATUS_CORRUPT;
    }
    if (from_ms > lane->time_ms) {
        return STATUS_OUT_OF_ORDER;
    }
    if (until_ms == 0) {
        return receive_moments(lane, &in);
    }
    /* Pieces of two readers may mix. Blocks of the same span and size have the same bytes. */
    bool continues = from_ms == lane->from_ms && until_ms == lane->until_ms && size == lane->size &&
                     offset == lane->block.size;
    if (until_ms <= lane->time_ms || (offset > 0 && !continues)) {
        return STATUS_OK;
    }
    lane->from_ms = from_ms;
    lane->until_ms = until_ms;
    lane->size = size;
    lane->block.size = offset;
    enum status status = buf_append(&lane->block, in.rest.data, in.rest.size);
    if (status != STATUS_OK || lane->block.size < size) {
        return status;
    }
    lane->items = reader_of(buf_bytes(&lane->block));
    return lane_advance(lane);
}
