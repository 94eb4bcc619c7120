/* Clocks in the middle of a plan, whose rows come from an input with a WATERMARK. Like the watermark,
 * they pass on a row that is behind them, and their followers decide whether it is late. */
#include "lib/sql/operator/internal.h"

/* Otherwise only rows advance their time, and the results that are due would seem to be stragglers. */
static void advance_followers(const struct op *clock, int64_t now)
{
    for (int64_t told = INT64_MIN; told < now && !clock->flow->failed;) {
        told = now;
        for (struct op *op = clock->next_follower; op; op = op->next_follower) {
            told = time_earlier(told, op->kind->next_time(op));
        }
        for (struct op *op = clock->next_follower; op; op = op->next_follower) {
            op->kind->time(op, told);
        }
    }
}

struct straggler clock_enter(struct op *clock)
{
    const struct straggler outer = clock->flow->straggler;
    clock->flow->straggler = (struct straggler){0};
    return outer;
}

void clock_reject(struct op *clock, struct straggler *outer, const struct flow_fault *fault)
{
    if (outer->is_passing && fault->fault == FAULT_LATE_ROW) {
        outer->is_late = true;
    } else {
        clock->flow->fault(clock->flow->context, fault);
    }
}

bool clock_emit(struct op *clock, struct batch *row, int64_t now)
{
    if (batch_time(row, 0) < now) {
        advance_followers(clock, now);
        clock->flow->straggler = (struct straggler){.is_passing = true, .watermark = now};
    }
    row->origins[0] = 0;
    row->count = 1;
    output_flush(clock, row);
    return !clock_enter(clock).is_late;
}
