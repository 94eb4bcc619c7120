#include "apps/analytics/live/retry.h"

#include <stdlib.h>

#include "apps/analytics/live/internal.h"
#include "base/clock.h"

struct live_retry {
    struct live live; /* for its schemas and outputs */
    struct task *task;
    struct error_tally errors;
    bool is_trial; /* rows are dropped */
    struct weir_mark mark;
    Weir__RejectedRecord *record;
    struct arena *arena;
    bool has_failed; /* that record */
};

static void on_retried_rows(void *context, size_t stream, const struct batch *rows)
{
    struct live_retry *retry = context;
    struct weir_mark marks[BATCH_ROWS];
    if (retry->is_trial) {
        return;
    }
    for (size_t row = 0; row < rows->count; row++) {
        retry->mark.low++;
        marks[row] = retry->mark;
    }
    outputs_put(retry->live.outputs, NULL, stream, rows, marks);
}

static void on_rejected_again(void *context, const struct task_rejection *rejection)
{
    struct live_retry *retry = context;
    const struct plan *plan = retry->live.options->plan;
    bool may_quote = plan->input_count == 1 && plan->table_count == 0;
    if (!retry->has_failed) {
        retry->record->code = (char *)(uintptr_t)rejection->name;
        retry->record->reason =
            (char *)(uintptr_t)task_rejection_reason(rejection, may_quote, retry->arena).data;
    }
    retry->has_failed = true;
}

static void ignore_event(void *context, int64_t time_ms, const char *error)
{
    (void)context, (void)time_ms, (void)error;
}

struct live_retry *live_retry_open(const struct live_options *options, struct weir_error *error)
{
    CHECK(!options->plan->has_state && options->identity != NULL);
    struct live_retry *retry = calloc(1, sizeof(*retry));
    if (retry == NULL ||
        (retry->task = task_new(options->plan, &options->limits, on_retried_rows, retry)) == NULL) {
        free(retry);
        (void)call_lacks_memory(error);
        return NULL;
    }
    retry->live.options = options;
    retry->is_trial = true;
    for (size_t i = 0; i < options->plan->table_count; i++) {
        task_put_table(retry->task, i, options->tables[i]);
    }
    task_turn(retry->task, &retry->errors); /* times may go back */
    task_observe(retry->task, (struct task_observer){INT64_MIN, ignore_event, NULL});
    task_watch_rejections(retry->task, on_rejected_again, retry);
    if (!parts_open(&retry->live) ||
        (retry->live.outputs = outputs_open(options, &retry->live.error)) == NULL) {
        *error = retry->live.error;
        live_retry_close(retry);
        return NULL;
    }
    return retry;
}

void live_retry_close(struct live_retry *retry)
{
    if (retry != NULL) {
        outputs_close(retry->live.outputs);
        parts_close(&retry->live);
        task_free(retry->task);
        free(retry);
    }
}

/* False: live.error. */
static bool wait_for_parts(struct live *live, size_t input, const struct weir_read_record *record,
                           const struct weir_record_details *details, struct record_parts *room,
                           const struct record_parts **out)
{
    const uint64_t until_ms = clock_steady_ms() + live->options->timeout_ms;
    for (parts_begin_round(live); !parts_of_record(live, input, record, details, room, out);
         parts_begin_round(live)) {
        if (!live->schemas.is_waiting) {
            return false;
        }
        if (clock_steady_ms() >= until_ms) {
            return live_fail(live, WEIR_UNAVAILABLE, "the schema registry does not answer");
        }
        clock_sleep_ms(SCHEMA_PAUSE_MS);
    }
    return true;
}

enum weir_status live_retry_put(struct live_retry *retry, uint64_t id, size_t input,
                                Weir__RejectedRecord *record, struct arena *arena,
                                bool *out_is_used, struct weir_error *error)
{
    const struct weir_read_record read = rejected_as_record(record);
    const struct weir_record_details details = rejected_details(record);
    char number[WEIR_SEQUENCE_NUMBER_BYTES], shard[WEIR_SHARD_ID_BYTES];
    struct record_parts room;
    weir_sequence_number(&read.position, number);
    weir_shard_id(read.position.shard, shard);
    struct task_record again = {.time_ms = (int64_t)read.position.arrival_ms,
                                .origin = 1,
                                .key = bytes_of(read.key, read.key_size),
                                .data = bytes_of(read.data, read.data_size),
                                .sequence_number = bytes_of_string(number),
                                .shard = bytes_of_string(shard)};
    if (!wait_for_parts(&retry->live, input, &read, &details, &room, &again.parts)) {
        *error = retry->live.error;
        return error->status;
    }
    retry->record = record;
    retry->arena = arena;
    retry->mark = (struct weir_mark){id + 1, 0};
    retry->has_failed = false;
    for (int pass = 0; pass < 2 && !retry->has_failed; pass++) {
        retry->is_trial = pass == 0;
        task_put(retry->task, input, &again);
        task_settle(retry->task, INT64_MIN);
    }
    const char *failure = task_failure(retry->task);
    *out_is_used = !retry->has_failed;
    return failure != NULL ? call_fail(error, WEIR_INVALID, failure)
           : arena->failed ? call_lacks_memory(error)
                           : WEIR_OK;
}

enum weir_status live_retry_flush(struct live_retry *retry, struct weir_error *error)
{
    return outputs_flush(retry->live.outputs, error) ? WEIR_OK : error->status;
}
