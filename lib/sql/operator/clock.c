/* Clocks in the middle of a plan, whose rows come from an input with a WATERMARK. Like the watermark,
 * they pass on a row that is behind them, and their followers decide whether it is late. */
#include <stdio.h>

#include "lib/sql/operator/internal.h"
#include "lib/sql/operator/stall.h"
#include "lib/sql/operator/standard.h"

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

void clock_check(struct flow_fault *fault, int64_t time, int64_t ahead_ms)
{
    int64_t arrival = batch_time(fault->batch, fault->row);
    if (fault->fault == FAULT_NONE && ahead_ms > 0 && time > arrival + ahead_ms) {
        fault->fault = FAULT_INVALID_ARGUMENT;
        fault->ahead_ms = time - arrival;
    }
}

bool clock_is_ahead(struct op *op, int64_t now, char *out, size_t size)
{
    bool is_wrong = op->expects_past && (op->ahead_ms > 0 || op->flow->has_late_rows);
    for (unsigned i = 0; watermark_side_at(op, i); i++) {
        is_wrong = (i == 0 || is_wrong) && watermark_side_at(op, i)->ahead_ms > 0;
    }
    if (!is_wrong || op->flow->rules < SQL_RULES_9) {
        return false;
    }
    struct progress progress = {0};
    (void)op->kind->since(op, &progress);
    if (progress.low <= now + op->ahead_ms + CLOCK_SKEW_MS) {
        return false;
    }
    (void)snprintf(out, size,
                   CLOCK_AHEAD_CAUSE ", so correct rows are late: weirctl sql update, with the "
                                     "same SQL, brings it back");
    return true;
}
