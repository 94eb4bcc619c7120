/* Rebuilds drained windows without their snapshot (docs/decisions/0133). The checkpoint says when which
 * operators were emptied. For each such drain, a run reads up to its time without output, empties them
 * again and writes a snapshot, from which the next run continues. */
#include "apps/analytics/server/run.h"
#include "base/crc32c.h"
#include "base/trace.h"
#include "lib/sql/operator/standard.h"

/* The event time with which a clock of the new plan will be saved. */
static int64_t time_of(const struct op_diff *own, bool is_emptied)
{
    struct progress clock = {0};
    (void)operator_since(own->other && !is_emptied ? own->other : own->op, &clock);
    return clock.low;
}

/* For past_drain.clocks. Before course_empty(). */
static uint32_t sum_clocks(const struct plan_diff *diff, const bool *empties)
{
    uint32_t sum = 0;
    for (size_t i = 0; i < diff->after.plan->operator_count; i++) {
        const struct op_diff *own = &diff->after.operators[i];
        if (watermark_side_at(own->op, 0) || (own->op->kind->is_clock && !empties[i])) {
            int64_t time = time_of(own, empties[i]);
            sum = crc32c(sum, &time, sizeof(time));
        }
    }
    return sum;
}

/* ---- at an update ---- */

static int64_t longer(int64_t a_ms, int64_t b_ms)
{
    return a_ms > b_ms ? a_ms : b_ms;
}

/* Whether the update changes a delay of the watermark. `out_ms`: the most by which it shortens one. */
static bool changes_delay(const struct plan_diff *diff, int64_t *out_ms)
{
    struct op *old = shape_find(diff->before.plan, shape_is_watermark),
              *op = shape_find(diff->after.plan, shape_is_watermark);
    bool changes = false;
    *out_ms = old && op ? operator_reach(old, 0) - operator_reach(op, 0) : 0;
    for (unsigned i = 0; old && op && watermark_side_at(old, i) && watermark_side_at(op, i); i++) {
        int64_t ms = watermark_side_at(old, i)->lateness_ms - watermark_side_at(op, i)->lateness_ms;
        changes |= ms != 0;
        *out_ms = longer(*out_ms, ms);
    }
    return changes;
}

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
        uint64_t bit = past_drain_bit(plan, op);
        if (kept && (past_drain_bit(diff->before.plan, kept) & emptied)) {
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
        if (watermark_side_at(own->op, 0) && !own->other) {
            past->watermark = 0; /* event time may now be another */
        }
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
        if (watermark_side_at(plan->operators[i], 0)) {
            out->watermark = time_of(&m->diff.after.operators[i], drain->empties[i]);
        }
        if (drain->empties[i]) {
            uint64_t bit = past_drain_bit(plan, plan->operators[i]);
            out->empties |= bit;
            out->skips |= drain->skips[i] ? bit : 0;
            fits &= bit != 0;
        }
    }
    return fits;
}

struct past_drains replay_history(const struct run *run, enum update_history own)
{
    const struct migration *m = &run->migration;
    const struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    const struct drain *drain = &run->runner->transition.drain;
    struct past_drains history = {0};
    size_t count = 0;
    int64_t shortened_ms = 0;
    /* The next entry also covers the time of those that are dropped, so it gets their longest delay. */
    int64_t dropped_ms = INT64_MIN;
    bool is_exact =
        m->has_snapshot && !checkpoint_next_replay(checkpoint) && own != HISTORY_WINDOWS;
    bool has_new_delay = changes_delay(&m->diff, &shortened_ms);
    if (checkpoint->from_ms == FROM_MS_DRAINED) {
        is_exact &= checkpoint->drains.items[0].time_ms != 0;
        for (size_t i = 0; i < PAST_DRAINS_MAX && checkpoint->drains.items[i].time_ms != 0; i++) {
            struct past_drain past = checkpoint->drains.items[i];
            is_exact &= carry_over(&m->diff, drain, &past);
            dropped_ms = past.extra_ms = longer(dropped_ms, past.extra_ms + shortened_ms);
            if (past.empties != 0 || past.skips != 0) {
                history.items[count++] = past;
                dropped_ms = INT64_MIN;
            }
        }
    }
    if (drain->outputs != 0 || own == HISTORY_CLOCK || dropped_ms != INT64_MIN ||
        (count > 0 && has_new_delay)) {
        if (count > 0 && history.items[count - 1].time_ms == m->time_ms) {
            count--; /* two drains at one position are replayed as one */
            dropped_ms = history.items[count].extra_ms;
        }
        is_exact &= count < PAST_DRAINS_MAX && describe_drain(m, drain, &history.items[count]);
        if (is_exact) {
            history.items[count].extra_ms = longer(dropped_ms, shortened_ms);
        }
    }
    return is_exact ? history : (struct past_drains){0};
}

/* ---- without the snapshot ---- */

void replay_plan(struct run *run, struct position *position)
{
    const struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    const struct past_drain *past = checkpoint_next_replay(checkpoint);
    if (past && phase_replays(run_phase(run))) {
        trace(TRACE_INFO, "sql", "%s: replaying a drain", run->runner->label);
        run->migration.time_ms = run->migration.resume_ms = position->time_ms = past->time_ms;
        struct op *watermark = shape_find(run->text.plan, shape_is_watermark);
        if (watermark && past->watermark != 0) {
            watermark_hold(watermark, past->watermark, longer(past->extra_ms, 0));
        }
    }
}

/* The earlier version has written the results up to its watermark, whatever the delay is now. */
static void reach_watermark(struct run *run, const struct past_drain *past)
{
    struct op *watermark = shape_find(run->text.plan, shape_is_watermark);
    if (watermark && past->watermark != 0) {
        run->course->is_silent = true;
        watermark->kind->advance(watermark, past->watermark);
        task_settle(run->course->task, INT64_MIN); /* discards the errors */
        watermark_hold(watermark, TIME_NEVER, 0);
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
    const struct past_drain *past = checkpoint_next_replay(checkpoint);
    struct plan *plan = run->text.plan;
    struct drain drain = {0};
    if (!past) {
        return;
    }
    if (!make_identity(&run->migration.diff, plan)) {
        (void)run_lacks_memory(run);
        return;
    }
    reach_watermark(run, past);
    for (size_t i = 0; i < plan->operator_count; i++) {
        uint64_t bit = past_drain_bit(plan, plan->operators[i]);
        drain.empties[i] = (past->empties & bit) != 0;
        if (past->skips & bit) {
            plan->operators[i]->drained_ms = plan->flow.drained_ms = past->time_ms;
        }
    }
    if (sum_clocks(&run->migration.diff, drain.empties) != past->clocks) {
        /* The windows may have rows that were still buffered then, and that no drain has emitted. */
        if (!repeats_allowed(
                run,
                checkpoint->is_undrained
                    ? "the snapshot is lost, and event time differs from that of the last update"
                    : "drained windows must be rebuilt, and event time differs from that of their drain")) {
            return;
        }
        checkpoint->drains = (struct past_drains){0};
        checkpoint->snapshot_ms = 0; /* one of an earlier replay would pass for the lost one */
    } else if (migration_save(run, &drain)) {
        checkpoint->snapshot_ms = past->time_ms;
        checkpoint->has_backlog = true;
    }
}
