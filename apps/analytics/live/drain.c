#include "apps/analytics/live/drain.h"

#include <string.h>

#include "apps/analytics/live/shape.h"
#include "lib/sql/operator/lineage.h"
#include "lib/sql/operator/standard.h"
#include "lib/sql/operator/temporal.h"

/* The operators of one plan. By op.number, each has bits for the new plan's outputs. */
struct drain_side {
    const struct diff_side *diff;
    uint16_t feeds[PLAN_OPERATORS_MAX];
    uint16_t
        changes[PLAN_OPERATORS_MAX]; /* for these, no operator of the other plan has its rows */
};
_Static_assert(PLAN_INPUTS_MAX <= 16, "a bit for each output");

/* A clock counts too: it would reject rows that are earlier than the drained ones. */
bool drain_applies_to(const struct op *op)
{
    return op->kind->finish || op->kind->is_clock;
}

static void find_changes(struct drain_side *side, const struct drain_side *other,
                         uint32_t same_watermark, uint32_t moving)
{
    for (size_t i = 0; i < side->diff->plan->operator_count; i++) {
        const struct op_diff *own = &side->diff->operators[i];
        uint32_t same = watermark_side_at(own->op, 0) ? same_watermark : 0;
        same |= own->other ? other->feeds[own->other->number] : 0U;
        for (size_t k = 0; own->other && k < other->diff->plan->operator_count; k++) {
            same |= other->diff->operators[k].other == own->op ? other->feeds[k] : 0U; /* copies */
        }
        same &= own->op->sets_time ? UINT32_MAX : ~moving;
        side->changes[i] = drain_applies_to(own->op) ? (uint16_t)(side->feeds[i] & ~same) : 0;
    }
}

/* How many operators with this state hold rows for the output. */
static size_t count_holders(const struct drain_side *side, uint64_t state, uint16_t output)
{
    size_t count = 0;
    for (size_t i = 0; i < side->diff->plan->operator_count; i++) {
        count += (side->feeds[i] & output) && side->diff->operators[i].op->kind->finish &&
                 side->diff->lineages[i].state == state;
    }
    return count;
}

static void mark_recounted(struct drain_side *side, const struct drain_side *other, uint16_t output)
{
    for (size_t i = 0; i < side->diff->plan->operator_count; i++) {
        const struct op *op = side->diff->operators[i].op;
        uint64_t state = side->diff->lineages[i].state;
        if ((side->feeds[i] & output) && op->kind->finish && !op->sets_time &&
            count_holders(side, state, output) != count_holders(other, state, output)) {
            side->changes[i] |= output;
        }
    }
}

/* Equal windows are matched whichever branch they are in. If their number changes, a branch could be
 * drained and also inherit a full window, or get neither. So all of them count as changed. */
static void find_ambiguous(struct drain_side *before, struct drain_side *after)
{
    uint32_t closing = 0;
    for (size_t i = 0; i < before->diff->plan->operator_count; i++) {
        closing |= before->changes[i];
    }
    for (size_t i = 0; i < after->diff->plan->output_count; i++) {
        if (closing >> i & 1) {
            mark_recounted(before, after, (uint16_t)(1U << i));
            mark_recounted(after, before, (uint16_t)(1U << i));
        }
    }
}

void drain_mark_downstream(struct op *op, void *context)
{
    bool *marks = context;
    if (!marks[op->number]) {
        marks[op->number] = true;
        operator_each_reader(op, drain_mark_downstream, marks);
    }
}

/* Marks the operators that change for the outputs, and all that their drained rows reach. */
static void mark_changes(const struct drain_side *side, uint32_t outputs, bool *marks)
{
    for (size_t i = 0; i < side->diff->plan->operator_count; i++) {
        if (side->changes[i] & outputs) {
            drain_mark_downstream(side->diff->operators[i].op, marks);
        }
    }
}

static uint32_t outputs_behind(const struct drain_side *side, const bool *marks)
{
    uint32_t outputs = 0;
    for (size_t i = 0; i < side->diff->plan->operator_count; i++) {
        outputs |= marks[i] ? side->feeds[i] : 0U;
    }
    return outputs;
}

/* Whether a marked operator keeps state that would miss the drained rows, or forget its own. A
 * temporal join keeps only its table. */
static bool harms_kept_state(const struct drain_side *after, const bool *marks)
{
    for (size_t i = 0; i < after->diff->plan->operator_count; i++) {
        const struct op_diff *own = &after->diff->operators[i];
        if (marks[i] && after->feeds[i] != 0 && own->other && !shape_is_window(own->op) &&
            !operator_is_temporal(own->op) && !own->op->kind->is_clock &&
            !watermark_side_at(own->op, 0)) {
            return true;
        }
    }
    return false;
}

/* Adds outputs and operators until each held row is in one version: what starts empty is drained for
 * all its outputs, and what is drained starts empty. */
static void widen(const struct drain_side *before, const struct drain_side *after,
                  struct drain *drain)
{
    for (bool has_grown = true; has_grown;) {
        mark_changes(before, drain->outputs, drain->closes);
        mark_changes(after, drain->outputs, drain->empties);
        uint32_t sharers = outputs_behind(after, drain->empties);
        has_grown = (sharers & ~drain->outputs) != 0;
        drain->outputs |= sharers;
        for (size_t i = 0; i < after->diff->plan->operator_count; i++) {
            const struct op_diff *own = &after->diff->operators[i];
            struct op *old = watermark_side_at(own->op, 0)
                                 ? shape_find(before->diff->plan, shape_is_watermark)
                                 : own->other;
            if (old && drain->closes[old->number] != drain->empties[i] &&
                (before->feeds[old->number] & after->feeds[i] & drain->outputs)) {
                drain_mark_downstream(old, drain->closes);
                drain_mark_downstream(own->op, drain->empties);
                has_grown = true;
            }
        }
    }
}

/* Adds outputs whose new operators cannot all start empty. The old version still emits all that it holds
 * for them, so they need no row from before the update. */
static void add_overlapping(const struct drain_side *before, const struct drain_side *after,
                            uint32_t outputs, struct drain *drain)
{
    bool marks[PLAN_OPERATORS_MAX] = {0};
    mark_changes(before, outputs, marks);
    drain->outputs |= outputs;
    drain->overlapping = outputs;
    for (size_t i = 0; i < before->diff->plan->operator_count; i++) {
        if (marks[i] && !drain->closes[i]) {
            drain->closes[i] = true;
            drain->overlapping |= before->feeds[i] & drain->outputs;
        }
    }
    for (size_t i = 0; i < after->diff->plan->operator_count; i++) {
        struct op *op = after->diff->operators[i].op;
        if (after->feeds[i] != 0 && after->feeds[i] == (after->changes[i] & outputs) &&
            shape_is_window(op)) {
            memset(marks, 0, sizeof(marks));
            drain_mark_downstream(op, marks);
            drain->empties[i] |= !harms_kept_state(after, marks);
        }
    }
}

/* As drain_mark_downstream(), but it stops before operators with state. */
static void mark_stateless(struct op *op, void *context)
{
    bool *marks = context;
    if (op->kind->takes_any_order && !marks[op->number]) {
        marks[op->number] = true;
        operator_each_reader(op, mark_stateless, marks);
    }
}

/* Ends the overlap if only the watermark stays full. Unlike a window it knows its records, so the
 * outputs' own windows can ignore those that the old version has emitted. */
static void skip_held_rows(const struct drain_side *before, const struct drain_side *after,
                           struct drain *drain)
{
    const struct plan *old = before->diff->plan, *plan = after->diff->plan;
    bool skips[PLAN_OPERATORS_MAX] = {0}, is_direct[PLAN_OPERATORS_MAX] = {0}, is_exact = true;
    for (size_t i = 0; i < old->operator_count; i++) {
        is_exact &= !(before->feeds[i] & drain->overlapping) ||
                    !drain_applies_to(old->operators[i]) || drain->closes[i];
    }
    for (size_t i = 0; i < plan->operator_count; i++) {
        struct op *op = plan->operators[i];
        if (watermark_side_at(op, 0)) {
            operator_each_reader(op, mark_stateless, is_direct);
        } else if ((after->feeds[i] & drain->overlapping) && !op->kind->takes_any_order) {
            skips[i] = true;
            is_exact &= shape_is_window(op) && drain->empties[i] &&
                        !(after->feeds[i] & ~drain->overlapping);
        }
    }
    for (size_t i = 0; i < plan->output_count; i++) {
        is_exact &= !(drain->overlapping >> i & 1) ||
                    !is_direct[plan->streams[plan->outputs[i].stream].op->number];
    }
    if (is_exact) {
        memcpy(drain->skips, skips, sizeof(skips));
        drain->overlapping = 0;
    }
}

static void plan_without(uint32_t cancelled, const struct plan_diff *diff,
                         const struct drain_output *outputs, struct drain *out)
{
    struct plan *old = diff->before.plan, *plan = diff->after.plan;
    struct drain_side before = {.diff = &diff->before}, after = {.diff = &diff->after};
    uint32_t same_watermark = 0, moving = 0, whole = 0, existing = 0, inexact = 0;
    *out = (struct drain){0};
    for (size_t i = 0; i < plan->output_count; i++) {
        uint16_t bit = (uint16_t)(1U << i);
        moving |= outputs[i].moves_results ? bit : 0U;
        whole |= outputs[i].must_stay_whole ? bit : 0U;
        same_watermark |= outputs[i].continues_watermark ? bit : 0U;
        shape_mark_feeders(plan, &plan->outputs[i], bit, after.feeds);
        if (outputs[i].old != SIZE_MAX) {
            shape_mark_feeders(old, &old->outputs[outputs[i].old], bit, before.feeds);
            existing |= bit;
        }
    }
    find_changes(&before, &after, same_watermark, moving);
    find_changes(&after, &before, same_watermark, moving);
    find_ambiguous(&before, &after);
    for (size_t i = 0; i < plan->operator_count; i++) { /* a new output follows the others */
        bool is_taken_over = (after.feeds[i] & ~after.changes[i]) != 0;
        after.changes[i] &= is_taken_over ? (uint16_t)existing : UINT16_MAX;
    }
    for (size_t i = 0; i < plan->output_count; i++) {
        if (!outputs[i].is_inexact || (cancelled >> i & 1)) {
            continue;
        }
        struct drain wider = *out;
        inexact |= 1U << i;
        wider.outputs |= 1U << i;
        widen(&before, &after, &wider);
        if (!(wider.outputs & whole) && !harms_kept_state(&after, wider.empties)) {
            *out = wider;
        }
    }
    add_overlapping(&before, &after, inexact & ~out->outputs, out);
    for (size_t i = 0; i < plan->output_count; i++) {
        out->old_outputs |= (out->outputs & existing) >> i & 1 ? 1U << outputs[i].old : 0;
    }
    for (size_t i = 0; i < old->operator_count; i++) {
        out->closes[i] &=
            drain_applies_to(old->operators[i]) && (before.feeds[i] & out->outputs) != 0;
    }
    for (size_t i = 0; out->outputs != 0 && i < plan->operator_count; i++) {
        const struct op_diff *own = &diff->after.operators[i];
        out->empties[i] =
            drain_applies_to(own->op) && (after.feeds[i] != 0 ? out->empties[i] : !own->other);
    }
    skip_held_rows(&before, &after, out);
}

void drain_plan(const struct plan_diff *diff, const struct drain_output *outputs, struct drain *out)
{
    uint32_t cancelled = 0;
    plan_without(0, diff, outputs, out);
    for (size_t i = 0; i < diff->after.plan->output_count; i++) {
        cancelled |= out->overlapping & (uint32_t)outputs[i].may_rewind << i;
    }
    if (cancelled != 0) {
        plan_without(cancelled, diff, outputs, out);
        out->cancelled = cancelled & ~out->outputs;
    }
}

/* A walk from the new watermark to its first windows and outputs. */
struct skip_walk {
    uint16_t feeds[PLAN_OPERATORS_MAX];
    bool is_output[PLAN_OPERATORS_MAX], is_seen[PLAN_OPERATORS_MAX];
    int64_t drained_ms[PLAN_INPUTS_MAX]; /* TIME_NEVER: it is new, and follows the others */
    bool is_exact;
};

static void place_skip(struct op *op, void *context)
{
    struct skip_walk *walk = context;
    int64_t earliest = TIME_NEVER, latest = 0;
    for (size_t i = 0; i < PLAN_INPUTS_MAX; i++) {
        int64_t own = walk->drained_ms[i];
        if ((walk->feeds[op->number] >> i & 1) && own != TIME_NEVER) {
            earliest = own < earliest ? own : earliest;
            latest = own > latest ? own : latest;
        }
    }
    if (latest == 0 || walk->is_seen[op->number]) {
        return;
    }
    walk->is_seen[op->number] = true;
    if (shape_is_window(op) || walk->is_output[op->number]) {
        op->drained_ms = earliest;
        walk->is_exact &= earliest == latest;
    } else if (op->kind->takes_any_order) {
        operator_each_reader(op, place_skip, walk);
    } else {
        walk->is_exact = false;
    }
}

/* The latest op.drained_ms on the way to these outputs; TIME_NEVER: there are none. */
static int64_t skipped_until(struct plan *plan, uint32_t outputs)
{
    uint16_t feeds[PLAN_OPERATORS_MAX] = {0};
    int64_t until_ms = outputs != 0 ? 0 : TIME_NEVER;
    shape_mark_all_feeders(plan, feeds);
    for (size_t i = 0; i < plan->operator_count; i++) {
        int64_t own = plan->operators[i]->drained_ms;
        until_ms = (feeds[i] & outputs) && own > until_ms ? own : until_ms;
    }
    return until_ms;
}

bool drain_inherit_skips(struct plan *old, struct plan *plan, const struct pairing *pairing)
{
    struct skip_walk walk = {.is_exact = true};
    for (size_t i = 0; i < plan->output_count; i++) {
        const struct plan_output *output = &plan->outputs[i];
        const struct plan_stream *stream = &plan->streams[output->stream];
        const uint32_t former = shape_outputs_to(
            old, pairing->moved >> i & 1 ? old->outputs[pairing->old[i]].target : output->target);
        shape_mark_feeders(plan, output, (uint16_t)(1U << i), walk.feeds);
        walk.is_output[stream->op->number] = true;
        walk.drained_ms[i] = stream->is_updating ? 0 : skipped_until(old, former);
        /* If several outputs write a stream, it is not known which of them has had the rows. */
        if (walk.drained_ms[i] != 0 && __builtin_popcount(former) > 1) {
            walk.drained_ms[i] = 0;
            walk.is_exact = false;
        }
    }
    struct op *watermark = shape_find(plan, shape_is_watermark);
    if (watermark) {
        operator_each_reader(watermark, place_skip, &walk);
    }
    return walk.is_exact;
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

bool drain_finds_rerouting(const struct plan_diff *diff, const struct pairing *pairing)
{
    const struct plan *old = diff->before.plan, *plan = diff->after.plan;
    for (size_t i = 0; i < plan->output_count; i++) {
        const struct plan_output *output = &plan->outputs[i];
        uint64_t holders = kept_holders(&diff->after, output);
        bool existed = false, is_same = false;
        for (size_t k = 0; k < old->output_count; k++) {
            if (pairing->moved >> i & 1 ? k == pairing->old[i]
                                        : bytes_equal(old->outputs[k].target, output->target)) {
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

void drain_mark_error_readers(const struct plan *plan, bool *marks)
{
    for (size_t i = 0; i < plan->stream_count; i++) {
        if (plan->streams[i].kind == STREAM_ERRORS) {
            drain_mark_downstream(plan->streams[i].op, marks);
        }
    }
}

bool drain_errors_reach_kept_state(const struct plan_diff *diff)
{
    const struct plan *plan = diff->after.plan;
    bool marks[PLAN_OPERATORS_MAX] = {0}, reach = false;
    drain_mark_error_readers(plan, marks);
    for (size_t i = 0; i < plan->operator_count; i++) {
        reach |= marks[i] && op_diff_continues(&diff->after.operators[i]);
    }
    return reach;
}

void drain_isolate(struct plan_diff *diff, const struct drain *drain)
{
    for (size_t i = 0; i < diff->after.plan->output_count; i++) {
        if (drain->cancelled >> i & 1) {
            diff->streams[diff->after.plan->outputs[i].stream] = SIZE_MAX;
        }
    }
    plan_diff_isolate(diff);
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
    struct op *watermark = shape_find(plan, shape_is_watermark);
    if (watermark && chosen[watermark->number]) {
        watermark_drain(watermark);
    }
    close_in_order(plan, chosen);
    for (size_t i = 0; i < plan->operator_count; i++) {
        if (chosen[i] && !watermark_side_at(plan->operators[i], 0)) {
            operator_finish(plan->operators[i]);
        }
    }
}

/* Windows that get the drain's own errors close last. */
void drain_task(struct task *task, const struct plan *plan, const struct drain *drain)
{
    bool is_last[PLAN_OPERATORS_MAX] = {0}, chosen[PLAN_OPERATORS_MAX] = {0};
    if (!drain->defers_errors) {
        drain_mark_error_readers(plan, is_last);
    }
    for (int pass = 0; pass < 2; pass++) {
        for (size_t i = 0; i < plan->operator_count; i++) {
            chosen[i] = drain->closes[i] && is_last[i] == (pass == 1);
        }
        drain_operators(plan, chosen);
        task_settle(task, INT64_MIN);
    }
}
