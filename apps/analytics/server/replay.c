/* Rebuilds drained windows without their snapshot (docs/decisions/0133). The checkpoint says when which
 * operators were emptied. For each such drain, a run reads up to its time without output, empties them
 * again and writes a snapshot, from which the next run continues. */
#include "apps/analytics/server/run.h"
#include "base/crc32c.h"
#include "base/trace.h"
#include "lib/sql/operator/standard.h"

/* The operator's bit in a past_drain; 0: it has none. */
static uint64_t bit_of(const struct plan *plan, const struct op *op)
{
    uint64_t bit = drain_applies_to(op);
    for (size_t i = 0; bit != 0 && plan->operators[i] != op; i++) {
        bit <<= drain_applies_to(plan->operators[i]) ? 1 : 0;
    }
    return bit;
}

/* For past_drain.clocks. Before course_empty(). */
static uint32_t sum_clocks(const struct plan_diff *diff, const bool *empties)
{
    uint32_t sum = 0;
    for (size_t i = 0; i < diff->after.plan->operator_count; i++) {
        const struct op_diff *own = &diff->after.operators[i];
        if (watermark_side_at(own->op, 0) || (own->op->kind->is_clock && !empties[i])) {
            struct progress clock = {0};
            (void)operator_since(own->other && !empties[i] ? own->other : own->op, &clock);
            sum = crc32c(sum, &clock.low, sizeof(clock.low));
        }
    }
    return sum;
}

const struct past_drain *replay_next(const struct checkpoint *checkpoint)
{
    for (size_t i = 0; checkpoint->from_ms == FROM_MS_DRAINED && i < PAST_DRAINS_MAX; i++) {
        if (checkpoint->drains.items[i].time_ms > checkpoint->snapshot_ms) {
            return &checkpoint->drains.items[i];
        }
    }
    return NULL;
}

/* ---- at an update ---- */

/* Translates an earlier drain to the operators that keep its effect. False: that is not possible, as when
 * it would pass rows early to rebuilt state, which has not seen it. */
static bool carry_over(const struct plan_diff *diff, const struct drain *drain,
                       struct past_drain *past)
{
    const struct plan *plan = diff->after.plan;
    const uint64_t emptied = past->empties;
    bool reached[PLAN_OPERATORS_MAX] = {0}, is_exact = true;
    past->empties = past->skips = 0;
    for (size_t i = 0; i < plan->operator_count; i++) {
        struct op *op = plan->operators[i];
        const struct op *kept = drain->empties[i] ? NULL : diff->after.operators[i].other;
        uint64_t bit = bit_of(plan, op);
        if (kept && (bit_of(diff->before.plan, kept) & emptied)) {
            past->empties |= bit;
            is_exact &= bit != 0;
            drain_mark_downstream(op, reached);
        }
        if (op->drained_ms == past->time_ms || (kept && kept->drained_ms == past->time_ms)) {
            past->skips |= bit;
            is_exact &= bit != 0;
        }
    }
    for (size_t i = 0; i < plan->operator_count; i++) {
        const struct op_diff *own = &diff->after.operators[i];
        is_exact &= !reached[i] || own->other || own->op->kind->takes_any_order;
    }
    return is_exact;
}

/* False: an operator has no bit. */
static bool describe_drain(const struct migration *m, const struct drain *drain,
                           struct past_drain *out)
{
    const struct plan *plan = m->diff.after.plan;
    bool fits = true;
    out->time_ms = m->time_ms;
    out->clocks = sum_clocks(&m->diff, drain->empties);
    for (size_t i = 0; i < plan->operator_count; i++) {
        if (drain->empties[i]) {
            uint64_t bit = bit_of(plan, plan->operators[i]);
            out->empties |= bit;
            out->skips |= drain->skips[i] ? bit : 0;
            fits &= bit != 0;
        }
    }
    return fits;
}

struct past_drains replay_history(const struct run *run)
{
    const struct migration *m = &run->migration;
    const struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    const struct drain *drain = &run->runner->transition.drain;
    struct past_drains history = {0};
    size_t count = 0;
    bool is_exact = m->has_snapshot && !replay_next(checkpoint);
    if (checkpoint->from_ms == FROM_MS_DRAINED) {
        is_exact &= checkpoint->drains.items[0].time_ms != 0;
        for (size_t i = 0; i < PAST_DRAINS_MAX && checkpoint->drains.items[i].time_ms != 0; i++) {
            struct past_drain past = checkpoint->drains.items[i];
            is_exact &= carry_over(&m->diff, drain, &past);
            if (past.empties != 0 || past.skips != 0) {
                history.items[count++] = past;
            }
        }
    }
    if (drain->outputs != 0) {
        if (count > 0 && history.items[count - 1].time_ms == m->time_ms) {
            count--; /* two drains at one position are replayed as one */
        }
        is_exact &= count < PAST_DRAINS_MAX && describe_drain(m, drain, &history.items[count]);
    }
    return is_exact ? history : (struct past_drains){0};
}

/* ---- without the snapshot ---- */

void replay_plan(struct run *run, struct position *position)
{
    const struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    const struct past_drain *past = replay_next(checkpoint);
    if (past && checkpoint->text_sum == run->text.sum) {
        trace(TRACE_INFO, "sql", "%s: replaying a drain", run->runner->label);
        run->migration.is_replay = true;
        run->migration.time_ms = run->migration.resume_ms = position->time_ms = past->time_ms;
    }
}

/* A migration from the plan to itself, in which each operator has its own state. False: out of memory. */
static bool make_identity(struct plan_diff *diff, struct plan *plan)
{
    diff->before.plan = diff->after.plan = plan;
    diff->after.operators = arena_take(&diff->arena, plan->operator_count * sizeof(struct op_diff));
    for (size_t i = 0; diff->after.operators && i < plan->operator_count; i++) {
        diff->after.operators[i] = (struct op_diff){.op = plan->operators[i]};
    }
    for (size_t i = 0; i < plan->stream_count; i++) {
        diff->streams[i] = SIZE_MAX;
    }
    return diff->after.operators != NULL;
}

void replay_finish(struct run *run)
{
    struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    const struct past_drain *past = replay_next(checkpoint);
    struct plan *plan = run->text.plan;
    struct drain drain = {0};
    if (!past) {
        return;
    }
    if (!make_identity(&run->migration.diff, plan)) {
        run->error = (struct weir_error){.status = WEIR_NO_MEMORY, .text = "out of memory"};
        return;
    }
    for (size_t i = 0; i < plan->operator_count; i++) {
        uint64_t bit = bit_of(plan, plan->operators[i]);
        drain.empties[i] = (past->empties & bit) != 0;
        if (past->skips & bit) {
            plan->operators[i]->drained_ms = plan->flow.drained_ms = past->time_ms;
        }
    }
    if (sum_clocks(&run->migration.diff, drain.empties) != past->clocks) {
        /* The windows may have rows that were still buffered then, and that no drain has emitted. */
        if (!repeats_allowed(
                run,
                "drained windows must be rebuilt, and event time differs from that of their drain")) {
            return;
        }
        checkpoint->drains = (struct past_drains){0};
    } else if (migration_save(run, &drain)) {
        checkpoint->snapshot_ms = past->time_ms;
    } else {
        return;
    }
    run->runner->has_tried_recovery = false; /* this run may have taken its place */
}
