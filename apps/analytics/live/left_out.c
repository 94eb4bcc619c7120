#include "apps/analytics/live/left_out.h"

#include "apps/analytics/live/shape.h"

void left_out_plan(struct left_out *left, const struct plan_diff *diff, const struct drain *drain,
                   int64_t until_ms)
{
    const struct plan *plan = diff->after.plan;
    *left = (struct left_out){.until_ms = until_ms};
    for (size_t i = 0; i < plan->operator_count; i++) {
        const struct op_diff *own = &diff->after.operators[i];
        left->is_rebuilt[i] = !own->op->kind->takes_any_order && !drain->empties[i] &&
                              (!op_diff_continues(own) || own->rereads);
    }
    for (size_t i = 0; i < plan->input_count; i++) {
        left->is_changed_input[plan->streams[plan->inputs[i].stream].op->number] =
            !shape_has_input(diff->before.plan, plan, i);
    }
}

static bool counts_records(const struct left_out *left, const struct op *input)
{
    return left->is_changed_input[input->number] && left->feeds_rebuilt[input->number];
}

/* Late rows are usual. `update` warns if it can cause more. */
static bool counts_fault(const struct left_out *left, const struct flow_fault *fault)
{
    const size_t at = fault->at->number;
    return fault->fault != FAULT_LATE_ROW &&
           (left->feeds_rebuilt[at] || (left->is_rebuilt[at] && !fault->is_result));
}

static void on_error(void *context, const struct error_event *error)
{
    struct left_out *left = context;
    if (error->time < left->until_ms &&
        (error->fault ? counts_fault(left, error->fault) : counts_records(left, error->input))) {
        left->count++;
        left->name = error->name;
        left->line = error->line;
    }
}

bool left_out_start(struct left_out *left, const struct plan *plan, struct errors *errors)
{
    bool counts = false;
    for (size_t i = 0; i < plan->operator_count; i++) {
        bool follows[PLAN_OPERATORS_MAX] = {0};
        operator_each_reader(plan->operators[i], drain_mark_downstream, follows);
        for (size_t k = 0; k < plan->operator_count; k++) {
            left->feeds_rebuilt[i] |= follows[k] && left->is_rebuilt[k];
        }
        counts |= counts_records(left, plan->operators[i]);
    }
    errors_set_watcher(errors, on_error, left);
    return counts;
}
