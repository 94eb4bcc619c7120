#include "apps/analytics/live/history.h"

#include "apps/analytics/live/inputs.h"
#include "lib/sql/operator/standard.h"

/* Only a rebuild from its input shows whether the new version would have rejected a record. */
static bool has_had_other_rows(const struct plan_diff *diff, struct row_errors errors)
{
    const struct plan *old = diff->before.plan, *plan = diff->after.plan;
    bool has_unread_input = diff->kept > 0 && (diff->rebuilt == 0 || plan->input_count > 1);
    return errors.in_rebuild || (errors.before_update && inputs_differ(old, plan)) ||
           (has_unread_input && inputs_reject_more(plan, old));
}

/* Bits of the outputs whose windows would have ended otherwise, at a row that only the old version failed on. */
static uint32_t corrected_outputs(const struct plan_diff *diff, struct row_errors errors)
{
    struct plan *plan = diff->after.plan;
    uint16_t feeds[PLAN_OPERATORS_MAX] = {0};
    uint32_t outputs = 0;
    shape_mark_all_feeders(plan, feeds);
    for (size_t i = 0; errors.before_update && i < plan->operator_count; i++) {
        outputs |= plan->operators[i]->has_yielded ? feeds[i] : 0U;
    }
    return outputs;
}

enum update_history history_of(const struct plan_diff *diff, const struct transition *transition,
                               struct row_errors errors, bool is_by_key)
{
    struct plan *old = diff->before.plan, *plan = diff->after.plan;
    bool rows_differ = has_had_other_rows(diff, errors);
    uint32_t moving = transition->extended | (rows_differ ? mismatch_without_state(plan, false)
                                                          : corrected_outputs(diff, errors));
    if ((moving & ~transition->drain.outputs) != 0) {
        return HISTORY_WINDOWS;
    }
    bool has_clock = false;
    for (size_t i = 0; i < plan->operator_count; i++) {
        has_clock |= plan->operators[i]->kind->advance != NULL;
    }
    /* Compute tasks share the watermark, but only one learns of a rejected record. */
    bool time_differs = has_clock && inputs_differ(old, plan) && (rows_differ || is_by_key);
    return transition->delayed != 0 || time_differs ? HISTORY_CLOCK : HISTORY_NONE;
}

uint16_t history_spares(const struct plan_diff *diff, const struct transition *transition,
                        struct row_errors errors, uint32_t before)
{
    struct plan *old = diff->before.plan, *plan = diff->after.plan;
    uint16_t feeds[PLAN_OPERATORS_MAX] = {0};
    const uint32_t changed = transition->drain.outputs | transition->drain.cancelled |
                             transition->delayed | transition->extended;
    uint32_t affected =
        changed | (has_had_other_rows(diff, errors) ? mismatch_without_state(plan, true)
                                                    : corrected_outputs(diff, errors));
    shape_mark_all_feeders(plan, feeds);
    for (size_t i = 0; i < plan->operator_count; i++) {
        struct op *op = plan->operators[i];
        uint32_t causes = watermark_side_at(op, 0) ? transition->delayed : changed;
        affected |= drain_applies_to(op) && (feeds[i] & causes) ? feeds[i] : 0U;
    }
    for (size_t i = 0; before != UINT32_MAX && i < plan->output_count; i++) {
        size_t was = transition->pairing.old[i];
        bool stays_spared = was != SIZE_MAX && (before >> was & 1) &&
                            diff->streams[plan->outputs[i].stream] == old->outputs[was].stream;
        affected |= (uint32_t)!stays_spared << i;
    }
    return (uint16_t)~affected;
}
