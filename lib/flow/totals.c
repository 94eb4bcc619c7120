#include "lib/flow/totals.h"

#include "base/minmax.h"

enum {
    LOSS_JITTER_MS = 10 * 1000, /* a loss is reported by its age, so its time varies */
};

size_t flow_increment_rows(const Weir__FlowIncrement *increment)
{
    return 1 + increment->exceptions.len / FLOW_EXCEPTION_BYTES;
}

bool flow_increment_is_empty(const Weir__FlowIncrement *increment)
{
    return (increment->delivered | increment->filtered | increment->rejected | increment->given_up |
            increment->errors) == 0 &&
           increment->run != FLOW_RUN_TOTALS;
}

static void add_to_totals(Weir__FlowCounts *totals, const Weir__FlowIncrement *increment,
                          uint64_t now_ms)
{
    uint64_t failures = increment->rejected + increment->errors;
    totals->period_at_ms = totals->period_records == 0 ? now_ms : totals->period_at_ms;
    totals->period_records += increment->delivered + increment->rejected + increment->given_up;
    totals->period_rejected += failures;
    totals->delivered += increment->delivered;
    totals->filtered += increment->filtered;
    totals->rejected += increment->rejected;
    totals->given_up += increment->given_up;
    totals->errors += increment->errors;
    totals->rejected_at_ms = failures > 0 ? now_ms : totals->rejected_at_ms;
    totals->given_up_at_ms = increment->given_up > 0 ? now_ms : totals->given_up_at_ms;
    totals->reason = increment->reason[0] != '\0' ? increment->reason : totals->reason;
}

/* Returns by how much the mark has risen. */
static uint64_t raise_reported(uint64_t *mark, uint64_t total)
{
    uint64_t rise = total - min_u64(total, *mark);
    *mark += rise;
    return rise;
}

void flow_totals_add(Weir__FlowCounts *totals, const Weir__FlowIncrement *increment,
                     uint64_t now_ms)
{
    Weir__FlowIncrement rise = *increment;
    if (increment->run == FLOW_RUN_TOTALS) {
        if (increment->offset > totals->reported_since_ms) {
            totals->reported_since_ms = increment->offset;
            totals->reported_records = totals->reported_errors = 0;
        }
        bool is_current = increment->offset == totals->reported_since_ms;
        rise.delivered = is_current ? raise_reported(&totals->reported_records, rise.delivered) : 0;
        rise.errors = is_current ? raise_reported(&totals->reported_errors, rise.errors) : 0;
    }
    add_to_totals(totals, &rise, now_ms);
}

bool flow_totals_are_rejecting(const Weir__FlowCounts *totals, uint64_t now_ms)
{
    return now_ms < totals->rejected_at_ms + FLOW_REMEMBERED_MS &&
           totals->period_rejected + totals->earlier_rejected > 0;
}

void flow_totals_acknowledge(Weir__FlowCounts *totals)
{
    totals->period_records = totals->period_rejected = 0;
    totals->earlier_records = totals->earlier_rejected = 0;
    totals->flaws = NULL;
}

struct flow_counts flow_totals_counts(const Weir__FlowCounts *totals)
{
    if (totals == NULL || totals->owner == 0) {
        return (struct flow_counts){0};
    }
    uint64_t with_errors = min_u64(totals->errors, totals->delivered);
    struct flow_counts counts = {.is_known = true,
                                 .of = {[OUTCOME_DELIVERED] = totals->delivered - with_errors,
                                        [OUTCOME_FILTERED] = totals->filtered,
                                        [OUTCOME_REJECTED] = totals->rejected + with_errors,
                                        [OUTCOME_GIVEN_UP] = totals->given_up},
                                 .pending = totals->pending,
                                 .is_pending_inexact = totals->is_pending_inexact,
                                 .errors = totals->errors};
    flow_reason_copy(counts.reason, totals->reason);
    return counts;
}

bool flow_loss_is_new(const Weir__FlowLoss *stored, const Weir__FlowLoss *sample)
{
    return stored == NULL || sample->given_up > stored->given_up ||
           sample->sampled > stored->sampled ||
           sample->lost_at_ms > stored->lost_at_ms + LOSS_JITTER_MS;
}

uint64_t flow_loss_sum(const Weir__FlowLoss *stored, const Weir__FlowLoss *sample)
{
    if (stored == NULL) {
        return sample->sampled + sample->given_up;
    }
    /* A subscription's first losses may have been sampled just before they were counted. */
    uint64_t known =
        stored->given_up + (sample->kind == WEIR__FLOW__KIND__SUBSCRIPTION ? stored->sampled : 0);
    uint64_t given_up = sample->given_up - min_u64(sample->given_up, known);
    bool is_remembered = sample->lost_at_ms < stored->lost_at_ms + FLOW_REMEMBERED_MS;
    bool has_restarted =
        sample->sampled < stored->sampled || (sample->sampled == stored->sampled && given_up == 0);
    return (is_remembered ? stored->dropped : 0) + given_up + sample->sampled -
           (has_restarted ? 0 : stored->sampled);
}
