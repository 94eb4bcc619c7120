/* Where a run with until_now begins and ends in each shard. */
#include <stdio.h>

#include "apps/analytics/live/internal.h"
#include "base/clock.h"

/* Errors are needed of all records. */
bool ends_choose_period(struct live *live, size_t input)
{
    const struct live_options *options = live->options;
    const struct plan *plan = options->plan;
    struct period *period = &live->periods[input];
    *period = task_wants_errors(live->course.task)
                  ? PERIOD_ALL
                  : input_period(plan->streams[plan->inputs[input].stream].op);
    if (options->until_ms != 0 && options->until_ms < period->until_ms) {
        period->until_ms = options->until_ms;
    }
    return period->from_ms < period->until_ms;
}

/* A record must be new by its time and by its offset, since a broker's clock may be ahead, and a follower
 * behind. */
bool ends_cut_read(struct shard *shard, struct weir_records *records)
{
    size_t count = records->count;
    if (count == 0) {
        return records->over || (records->at_tip && !records->ended);
    }
    if (shard->end_offset == 0) {
        shard->end_offset = records->next_offset + records->records_behind;
    }
    while (records->count > 0) {
        const struct weir_position *last = &records->records[records->count - 1].position;
        if (last->offset < shard->end_offset || (int64_t)last->arrival_ms < shard->live->begun_ms) {
            break;
        }
        records->count--;
    }
    return records->over || records->count < count;
}

/* An application waits for any length of time, and health reports it. Here somebody waits for the end. */
bool ends_check_readable(struct shard *shard, const struct weir_records *records)
{
    const char *why = records->archive_error                  ? records->archive_error
                      : records->damaged                      ? "its next records are damaged"
                      : weir_records_are_unreachable(records) ? "no broker answers"
                                                              : NULL;
    uint64_t now_ms = clock_steady_ms();
    shard->unreadable_ms = !why ? 0 : shard->unreadable_ms != 0 ? shard->unreadable_ms : now_ms;
    if (!why || now_ms - shard->unreadable_ms < shard->live->options->timeout_ms) {
        return true;
    }
    char text[sizeof(shard->error.text)];
    (void)snprintf(text, sizeof(text), "%s cannot be read: %.180s", shard->id, why);
    return live_fail(shard->live, WEIR_UNAVAILABLE, text);
}
