#include "apps/analytics/live/rejections.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/crc32c.h"

enum { MANY_BYTES = 16 << 20, RECORD_OVERHEAD_BYTES = 512 };

struct round_record {
    int64_t time_ms;
    uint32_t origin;
    bool has_given_rows;
    struct record_source source;
    struct record_position position;
    Weir__RejectedRecord *rejected; /* NULL: it has had no error */
};

void rejections_clear(struct rejections *all)
{
    for (size_t i = 0; i < PLAN_INPUTS_MAX; i++) {
        all->inputs[i].count = 0;
    }
    all->bytes = 0;
    arena_release(&all->arena);
}

void rejections_release(struct rejections *all)
{
    rejections_clear(all);
    for (size_t i = 0; i < PLAN_INPUTS_MAX; i++) {
        free(all->inputs[i].records);
    }
    free(all->round);
}

bool rejections_are_many(const struct rejections *all)
{
    return all->bytes >= MANY_BYTES;
}

/* ---- the records of a round ---- */

void rejections_begin_record(struct rejections *all, const struct task_record *record,
                             struct record_source source)
{
    if (record->is_foreign) {
        return;
    }
    if (!ARRAY_ROOM(all->round, all->round_count, all->round_capacity)) {
        all->arena.failed = true;
        return;
    }
    all->round[all->round_count++] =
        (struct round_record){.source = source, .position = record->position};
    all->present = record;
}

/* The course gives a record its origin, and may move its time, on the way to the task. */
static void stamp_present(struct rejections *all)
{
    if (all->present != NULL) {
        all->round[all->round_count - 1].time_ms = all->present->time_ms;
        all->round[all->round_count - 1].origin = all->present->origin;
    }
}

void rejections_end_record(struct rejections *all)
{
    stamp_present(all);
    all->present = NULL;
}

/* Searches backwards from `end`. Where shards take turns, times go back and origins repeat. But a turn
 * begins by settling the task, before its record has an origin, so the latest match is the right one. */
static struct round_record *find_record(struct rejections *all, size_t end, int64_t time_ms,
                                        uint32_t origin)
{
    stamp_present(all);
    for (size_t i = end; origin != 0 && i-- > 0;) {
        struct round_record *record = &all->round[i];
        if (record->time_ms == time_ms && record->origin == origin) {
            return record;
        }
        if (record->time_ms < time_ms && record->origin != 0) {
            break;
        }
    }
    return NULL;
}

/* Only in such a plan do rows keep the times and origins of their records all the way. */
static bool tracks_rows(const struct rejections *all)
{
    return !all->plan->has_state && !all->plan->needs_order;
}

void rejections_note_rows(struct rejections *all, const struct batch *rows)
{
    size_t end = all->round_count;
    for (size_t row = tracks_rows(all) ? rows->count : 0; row-- > 0;) {
        struct round_record *record =
            find_record(all, end, batch_time(rows, row), rows->origins[row]);
        if (record != NULL) {
            record->has_given_rows = true;
            end = (size_t)(record - all->round) + 1;
        }
    }
}

void rejections_end_round(struct rejections *all)
{
    static uint8_t no_rows[] = NOTE_NO_ROWS;
    for (size_t i = 0; all->has_round_errors && tracks_rows(all) && i < all->round_count; i++) {
        if (all->round[i].rejected != NULL && !all->round[i].has_given_rows) {
            all->round[i].rejected->note = (ProtobufCBinaryData){sizeof(no_rows) - 1, no_rows};
        }
    }
    all->round_count = 0;
    all->has_round_errors = false;
}

/* ---- errors ---- */

static char *own_text(struct rejections *all, struct bytes text)
{
    return (char *)(uintptr_t)arena_copy(&all->arena, text).data;
}

/* NULL: out of memory. */
static Weir__RejectedRecord *add_waiting(struct rejections *all, size_t input, const char *name,
                                         struct bytes reason)
{
    struct rejected_input *waiting = &all->inputs[input];
    Weir__RejectedRecord *record = arena_take(&all->arena, sizeof(*record));
    if (record == NULL || !ARRAY_ROOM(waiting->records, waiting->count, waiting->capacity)) {
        all->arena.failed = true;
        return NULL;
    }
    weir__rejected_record__init(record);
    record->part = (uint32_t)input; /* two inputs may read one stream */
    record->input = own_text(all, all->plan->streams[all->plan->inputs[input].stream].name);
    record->code = own_text(all, bytes_of_string(name));
    record->reason = own_text(all, reason);
    all->bytes += RECORD_OVERHEAD_BYTES;
    return waiting->records[waiting->count++] = record;
}

/* The content of such a record is fetched from its source. */
static void set_position(Weir__RejectedRecord *record, uint32_t shard,
                         struct record_position position, int64_t time_ms)
{
    record->shard = shard;
    record->offset = position.offset;
    record->sub_sequence = position.sub_sequence;
    record->arrival_ms = (uint64_t)time_ms;
}

/* The readers of the first input may read it. So it has no values if they might be another input's. */
static void add_lone_row(struct rejections *all, const struct task_rejection *rejection,
                         bool may_quote)
{
    const struct bytes reason = task_rejection_reason(rejection, may_quote, &all->arena);
    const struct bytes values = task_rejection_row(rejection, &all->arena);
    Weir__RejectedRecord *row = add_waiting(all, 0, rejection->name, reason);
    if (row == NULL) {
        return;
    }
    uint64_t time_ms = rejection->time_ms > 0 ? (uint64_t)rejection->time_ms : 0;
    all->lone.count = time_ms == all->lone.time_ms ? all->lone.count + 1 : 0;
    all->lone.time_ms = time_ms;
    row->shard = REJECTED_NO_SHARD;
    row->offset = row->arrival_ms = time_ms;
    row->sub_sequence = all->lone.count;
    row->part = crc32c(crc32c(0, reason.data, reason.size), values.data, values.size);
    if (may_quote) {
        row->data = (ProtobufCBinaryData){values.size, (uint8_t *)(uintptr_t)values.data};
    }
    all->bytes += values.size;
}

void rejections_add(void *context, const struct task_rejection *rejection)
{
    struct rejections *all = context;
    const bool may_quote = all->plan->input_count == 1 && all->plan->table_count == 0;
    struct round_record *record =
        find_record(all, all->round_count, rejection->time_ms, rejection->origin);
    if (record == NULL || (record->source.page == NULL && !record->position.is_known)) {
        add_lone_row(all, rejection, may_quote);
        return;
    }
    if (record->rejected != NULL) {
        return; /* it is kept once, with its first error */
    }
    const struct record_source *source = &record->source;
    record->rejected = add_waiting(all, source->input, rejection->name,
                                   task_rejection_reason(rejection, may_quote, &all->arena));
    all->has_round_errors = true;
    if (record->rejected != NULL && source->page != NULL) {
        rejected_set_record(record->rejected, &source->page->records[source->index],
                            weir_records_details(source->page, source->index), &all->arena);
        rejected_own_content(record->rejected, &all->arena);
        all->bytes += record->rejected->data.len;
    } else if (record->rejected != NULL) {
        set_position(record->rejected, source->shard, record->position, record->time_ms);
        all->bytes += record->position.size;
    }
}

void rejections_add_unreadable(void *context, const struct lane_unreadable *record)
{
    struct rejections *all = context;
    Weir__RejectedRecord *rejected = add_waiting(all, record->input, record->name, record->reason);
    if (rejected != NULL) {
        set_position(rejected, record->shard, record->position, record->time_ms);
        all->bytes += record->position.size;
    }
}
