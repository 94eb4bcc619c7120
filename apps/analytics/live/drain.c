#include "apps/analytics/live/drain.h"

#include "apps/analytics/live/shape.h"
#include "lib/sql/operator/lineage.h"
#include "lib/sql/operator/standard.h"

/* The operators of one plan. By op.number, each has bits for the new plan's outputs. */
struct drain_side {
    const struct diff_side *diff;
    uint16_t feeds[PLAN_OPERATORS_MAX];
    uint16_t
        changes[PLAN_OPERATORS_MAX]; /* for these, no operator of the other plan has its rows */
};
_Static_assert(PLAN_INPUTS_MAX <= 16, "a bit for each output");

/* A clock counts too: it would reject rows that are earlier than the drained ones. */
static bool is_drainable(const struct op *op)
{
    return op->kind->finish || op->kind->is_clock;
}

static void find_changes(struct drain_side *side, const struct drain_side *other,
                         uint32_t same_watermark)
{
    for (size_t i = 0; i < side->diff->plan->operator_count; i++) {
        const struct op_diff *own = &side->diff->operators[i];
        uint32_t same = watermark_side_at(own->op, 0) ? same_watermark : 0;
        same |= own->other ? other->feeds[own->other->number] : 0U;
        for (size_t k = 0; own->other && k < other->diff->plan->operator_count; k++) {
            same |= other->diff->operators[k].other == own->op ? other->feeds[k] : 0U; /* copies */
        }
        side->changes[i] = is_drainable(own->op) ? (uint16_t)(side->feeds[i] & ~same) : 0;
    }
}

/* Adds the outputs that share an operator which starts empty. */
static uint32_t with_sharers(const struct drain_side *after, uint32_t outputs)
{
    for (uint32_t known = 0; known != outputs;) {
        known = outputs;
        for (size_t i = 0; i < after->diff->plan->operator_count; i++) {
            outputs |= after->changes[i] & known ? after->feeds[i] : 0U;
        }
    }
    return outputs;
}

/* No operator can be drained for one of the outputs while another takes its rows over. */
static bool can_drain(const struct drain_side *side, uint32_t outputs)
{
    for (size_t i = 0; i < side->diff->plan->operator_count; i++) {
        uint32_t changes = side->changes[i] & outputs;
        if (changes != 0 && changes != (side->feeds[i] & outputs)) {
            return false;
        }
    }
    return true;
}

/* Counts the unchanged windows of the outputs as changed. False: they also keep other state than a
 * watermark, which would miss the drained rows or forget its own. */
static bool change_kept_windows(struct drain_side *side, uint32_t outputs)
{
    for (size_t i = 0; i < side->diff->plan->operator_count; i++) {
        const struct op_diff *own = &side->diff->operators[i];
        if (!(side->feeds[i] & outputs) || !op_diff_continues(own) ||
            watermark_side_at(own->op, 0)) {
            continue;
        }
        if (!shape_is_window(own->op)) {
            return false;
        }
        side->changes[i] |= (uint16_t)(side->feeds[i] & outputs);
    }
    return true;
}

/* For an output that starts to share a window: adds it to *drained together with the outputs that have
 * the window, unless one of them must stay `whole`. Otherwise nothing changes. */
static void drain_with_owners(struct drain_side *before, struct drain_side *after, size_t output,
                              uint32_t whole, uint32_t *drained)
{
    struct drain_side old = *before, next = *after;
    uint32_t group = 1U << output;
    for (uint32_t known = 0; known != group; group = with_sharers(&next, group)) {
        known = group;
        if (!change_kept_windows(&old, group) || !change_kept_windows(&next, group)) {
            return;
        }
    }
    uint32_t all = *drained | group;
    if (!(all & whole) && can_drain(&old, all) && can_drain(&next, all)) {
        *before = old;
        *after = next;
        *drained = all;
    }
}

void drain_plan(const struct plan_diff *diff, const struct drain_output *outputs, struct drain *out)
{
    struct plan *old = diff->before.plan, *plan = diff->after.plan;
    struct drain_side before = {.diff = &diff->before}, after = {.diff = &diff->after};
    uint32_t same_watermark = 0, whole = 0, existing = 0;
    *out = (struct drain){0};
    for (size_t i = 0; i < plan->output_count; i++) {
        uint16_t bit = (uint16_t)(1U << i);
        whole |= outputs[i].must_stay_whole ? bit : 0U;
        same_watermark |= outputs[i].continues_watermark ? bit : 0U;
        shape_mark_feeders(plan, &plan->outputs[i], bit, after.feeds);
        if (outputs[i].old != SIZE_MAX) {
            shape_mark_feeders(old, &old->outputs[outputs[i].old], bit, before.feeds);
            existing |= bit;
        }
    }
    find_changes(&before, &after, same_watermark);
    find_changes(&after, &before, same_watermark);
    for (size_t i = 0; i < plan->operator_count; i++) { /* a new output follows the others */
        bool is_taken_over = (after.feeds[i] & ~after.changes[i]) != 0;
        after.changes[i] &= is_taken_over ? (uint16_t)existing : UINT16_MAX;
    }
    for (size_t i = 0; i < plan->output_count; i++) {
        uint32_t all = with_sharers(&after, out->outputs | 1U << i);
        if (outputs[i].is_inexact && !(all & whole) && can_drain(&before, all) &&
            can_drain(&after, all)) {
            out->outputs = all;
        } else if (outputs[i].is_inexact) {
            drain_with_owners(&before, &after, i, whole, &out->outputs);
        }
    }
    for (size_t i = 0; i < plan->output_count; i++) {
        out->old_outputs |= (out->outputs & existing) >> i & 1 ? 1U << outputs[i].old : 0;
    }
    for (size_t i = 0; i < old->operator_count; i++) {
        out->closes[i] = (before.changes[i] & out->outputs) != 0;
    }
    for (size_t i = 0; out->outputs != 0 && i < plan->operator_count; i++) {
        const struct op_diff *own = &diff->after.operators[i];
        bool is_unused = after.feeds[i] == 0 && !own->other && is_drainable(own->op);
        out->empties[i] = (after.changes[i] & out->outputs) != 0 || is_unused;
    }
}

/* A checksum of the operators that hold results for the output, and keep their state. */
static uint64_t kept_holders(const struct diff_side *side, const struct plan_output *output)
{
    uint16_t feeds[PLAN_OPERATORS_MAX] = {0};
    uint64_t sum = 0;
    shape_mark_feeders(side->plan, output, 1, feeds);
    for (size_t i = 0; i < side->plan->operator_count; i++) {
        const struct op_diff *own = &side->operators[i];
        sum += feeds[i] != 0 && own->other && own->op->kind->finish ? side->lineages[i].state : 0;
    }
    return sum;
}

bool drain_finds_rerouting(const struct plan_diff *diff)
{
    const struct plan *old = diff->before.plan, *plan = diff->after.plan;
    for (size_t i = 0; i < plan->output_count; i++) {
        const struct plan_output *output = &plan->outputs[i];
        uint64_t holders = kept_holders(&diff->after, output);
        bool existed = false, is_same = false;
        for (size_t k = 0; k < old->output_count; k++) {
            if (bytes_equal(old->outputs[k].target, output->target)) {
                existed = true;
                is_same |= kept_holders(&diff->before, &old->outputs[k]) == holders;
            }
        }
        if (existed && !is_same && !plan->streams[output->stream].is_updating) {
            return true;
        }
    }
    return false;
}

static bool is_closed_by_time(const struct op *op)
{
    return op->kind->next_time && !watermark_side_at(op, 0) &&
           (!op->own_time || op->follows_watermark);
}

/* Each window's end by itself, so that results meet in the order of their times. */
static void close_in_order(const struct plan *plan, const bool *chosen)
{
    struct op **operators = plan->operators;
    for (int64_t last = INT64_MIN; !plan->flow.failed;) {
        int64_t next = TIME_NEVER;
        for (size_t i = 0; i < plan->operator_count; i++) {
            if (chosen[i] && is_closed_by_time(operators[i])) {
                int64_t own = operators[i]->kind->next_time(operators[i]);
                next = own < next ? own : next;
            }
        }
        if (next == TIME_NEVER || next <= last) {
            return;
        }
        for (size_t i = 0; i < plan->operator_count; i++) {
            if (chosen[i] && is_closed_by_time(operators[i])) {
                operators[i]->kind->time(operators[i], next);
            }
        }
        last = next;
    }
}

void drain_operators(const struct plan *plan, const bool *chosen)
{
    for (size_t i = 0; i < plan->operator_count; i++) {
        if (chosen[i] && watermark_side_at(plan->operators[i], 0)) {
            watermark_drain(plan->operators[i]);
        }
    }
    close_in_order(plan, chosen);
    for (size_t i = 0; i < plan->operator_count; i++) {
        if (chosen[i] && !watermark_side_at(plan->operators[i], 0)) {
            operator_finish(plan->operators[i]);
        }
    }
}
