#include "apps/analytics/live/left_out.h"

#include "apps/analytics/live/inputs.h"

/* A row that is late or unreadable was so when it arrived, unless a version since then differs in that. */
void left_out_plan(struct left_out *left, const struct plan_diff *diff, const struct drain *drain,
                   const struct handover *handover, int64_t until_ms)
{
    const struct plan *old = diff->before.plan, *plan = diff->after.plan;
    int64_t mixed_ms = handover_mixed_until(handover);
    mixed_ms = mixed_ms < until_ms ? mixed_ms : until_ms;
    *left = (struct left_out){.until_ms = until_ms,
                              .late_until_ms = inputs_reject_more(old, plan) ? until_ms : mixed_ms};
    for (size_t i = 0; i < plan->operator_count; i++) {
        const struct op_diff *own = &diff->after.operators[i];
        left->is_rebuilt[i] = !own->op->kind->takes_any_order && !drain->empties[i] &&
                              (!op_diff_continues(own) || own->rereads);
    }
    for (size_t i = 0; i < plan->input_count; i++) {
        left->input_until_ms[plan->streams[plan->inputs[i].stream].op->number] =
            input_accepts_all(plan, i, old) ? mixed_ms : until_ms;
    }
}

void left_out_plan_refeed(struct left_out *left, const struct plan *plan)
{
    *left = (struct left_out){.until_ms = TIME_NEVER};
    for (size_t i = 0; i < plan->operator_count; i++) {
        left->is_rebuilt[i] = !plan->operators[i]->kind->takes_any_order;
    }
}

void left_out_plan_all(struct left_out *left, const struct plan *plan,
                       const struct handover *handover, int64_t until_ms)
{
    const int64_t mixed_ms = handover_mixed_until(handover);
    left_out_plan_refeed(left, plan);
    left->until_ms = left->late_until_ms = until_ms;
    for (size_t i = 0; i < plan->input_count; i++) {
        left->input_until_ms[plan->streams[plan->inputs[i].stream].op->number] =
            mixed_ms < until_ms ? mixed_ms : until_ms;
    }
}

static int64_t records_count_until(const struct left_out *left, const struct op *input)
{
    return left->feeds_rebuilt[input->number] ? left->input_until_ms[input->number] : 0;
}

static int64_t fault_counts_until(const struct left_out *left, const struct flow_fault *fault)
{
    const size_t at = fault->at->number;
    if (!left->feeds_rebuilt[at] && (!left->is_rebuilt[at] || fault->is_result)) {
        return INT64_MIN;
    }
    bool is_of_time = fault->fault == FAULT_LATE_ROW || fault->lacks_time;
    return is_of_time && (!left->is_rebuilt[at] || fault->at->predecessor) ? left->late_until_ms
                                                                           : left->until_ms;
}

static void on_error(void *context, const struct error_event *error)
{
    struct left_out *left = context;
    if (error->time < (error->fault ? fault_counts_until(left, error->fault)
                                    : records_count_until(left, error->input))) {
        left->count++;
        left->name = error->name;
        left->line = error->line;
    }
}

int64_t left_out_start(struct left_out *left, const struct plan *plan, struct errors *errors)
{
    int64_t until_ms = 0;
    for (size_t i = 0; i < plan->operator_count; i++) {
        bool follows[PLAN_OPERATORS_MAX] = {0};
        operator_each_reader(plan->operators[i], drain_mark_downstream, follows);
        for (size_t k = 0; k < plan->operator_count; k++) {
            left->feeds_rebuilt[i] |= follows[k] && left->is_rebuilt[k];
        }
        int64_t own_ms = records_count_until(left, plan->operators[i]);
        until_ms = own_ms > until_ms ? own_ms : until_ms;
    }
    errors_set_watcher(errors, on_error, left);
    return until_ms;
}
