#include "apps/analytics/live/past_drains.h"

#include "apps/analytics/live/clocks.h"

uint64_t past_drain_bit(const struct plan *plan, const struct op *op)
{
    uint64_t bit = drain_applies_to(op);
    for (size_t i = 0; bit != 0 && plan->operators[i] != op; i++) {
        bit <<= drain_applies_to(plan->operators[i]) ? 1 : 0;
    }
    return bit;
}

/* The last drain of an old operator; NULL: the list has none. */
static const struct past_drain *last_drain_of(const struct past_drains *list,
                                              const struct plan *old, const struct op *op)
{
    const struct past_drain *found = NULL;
    for (size_t i = 0; i < PAST_DRAINS_MAX; i++) {
        const struct past_drain *past = &list->items[i];
        found = (past->empties | past->skips) & past_drain_bit(old, op) ? past : found;
    }
    return found;
}

bool past_drains_concern(const struct earlier_drains *drains, const struct plan_diff *diff,
                         const struct op_diff *own)
{
    struct plan *old = diff->before.plan;
    if (drains->outputs == 0 || !own->op->kind->finish ||
        (shape_is_join(own->op) && !own->op->awaits_partners)) {
        return false;
    }
    if (drains->list.items[0].time_ms != 0) {
        return last_drain_of(&drains->list, old, own->other) != NULL;
    }
    /* A drain empties an operator for all its outputs, and no window of running results. */
    uint16_t feeds[PLAN_OPERATORS_MAX] = {0};
    uint32_t whole = ~drains->outputs;
    shape_mark_all_feeders(old, feeds);
    for (size_t i = 0; !own->op->sets_time && i < old->output_count; i++) {
        whole |= (uint32_t)(old->streams[old->outputs[i].stream].is_updating) << i;
    }
    return (feeds[own->other->number] & whole) == 0;
}

/* In the time of an old window's rows: no later one was drained. TIME_NEVER: that is unknown. */
static int64_t drained_until(const struct past_drains *list, const struct plan *old,
                             const struct op *op)
{
    const struct past_drain *past = last_drain_of(list, old, op);
    bool got_rows_early[PLAN_OPERATORS_MAX] = {0};
    for (size_t i = 0; i < old->operator_count; i++) {
        if (last_drain_of(list, old, old->operators[i])) {
            operator_each_reader(old->operators[i], drain_mark_downstream, got_rows_early);
        }
    }
    if (!past || past->skips != 0 || got_rows_early[op->number]) {
        return TIME_NEVER;
    }
    if (!op->own_time) {
        return past->time_ms;
    }
    return op->follows_watermark && past->watermark != 0 ? past->watermark : TIME_NEVER;
}

bool past_drains_are_open(const struct earlier_drains *drains, const struct plan_diff *diff,
                          const struct op_diff *own)
{
    struct op *op = own->op;
    if (!past_drains_concern(drains, diff, own)) {
        return false;
    }
    if (op->kind->advance) {
        return clock_oldest_arrival(op) < clock_oldest_arrival(own->other);
    }
    bool is_known = shape_is_session(op) || (shape_is_window(op) && !op->is_open_ended);
    int64_t since = is_known ? shape_holds_since(op) : INT64_MIN;
    return since != TIME_NEVER &&
           since <= drained_until(&drains->list, diff->before.plan, own->other);
}
