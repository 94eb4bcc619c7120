/* Decides which rebuilds must watch for shifted stagger windows: those that may lack a record or an update by
 * which the former ones were placed. */
#include "apps/analytics/live/shape.h"
#include "apps/analytics/server/run.h"

static bool has_lost_snapshot(const struct run *run)
{
    const struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    return checkpoint->text_sum == run->text.sum && checkpoint->snapshot_ms == 0 &&
           snapshot_ref_decode(checkpoint->snapshot).generation != 0;
}

/* Whether an update has rebuilt the output of a stagger window, other than those with a bit in `emptied`. */
static bool was_rebuilt(const struct app_text *text, uint64_t emptied)
{
    struct plan *plan = text->plan;
    uint16_t feeds[PLAN_OPERATORS_MAX] = {0};
    bool found = false;
    for (size_t i = 0; i < plan->output_count; i++) {
        if (handover_generation(text->body.handover.generations, i) != 0) {
            shape_mark_feeders(plan, &plan->outputs[i], 1, feeds);
        }
    }
    for (size_t i = 0; i < plan->operator_count; i++) {
        const struct op *op = plan->operators[i];
        found |= feeds[i] != 0 && shape_is_stagger(op) && !(emptied & past_drain_bit(plan, op));
    }
    return found;
}

/* The next run then lacks that history, and rewrites. */
static void cancel_replay(struct runner *runner)
{
    runner->news.status.checkpoint.drains = (struct past_drains){0};
}

bool staggers_watch(struct run *run)
{
    const struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    const struct migration *m = &run->migration;
    const struct app_text *former = m->has_snapshot ? &m->old : &run->text;
    if (!shape_find(run->text.plan, shape_is_stagger) ||
        !(m->has_snapshot || (has_lost_snapshot(run) && run->rewritten == 0))) {
        return true;
    }
    const int64_t until_ms = m->has_snapshot ? m->time_ms : run->course->options.resume_ms;
    struct input_times inputs;
    if (!run_find_input_times(run, &inputs)) {
        return false;
    }
    int64_t from_ms = inputs.retained_ms;
    if (phase_replays(run_phase(run)) && from_ms > until_ms) {
        cancel_replay(run->runner);
        return false;
    }
    uint64_t emptied = 0;
    for (size_t i = 0; phase_replays(run_phase(run)) && i < PAST_DRAINS_MAX; i++) {
        emptied |= checkpoint->drains.items[i].empties;
    }
    const int64_t rewound_ms = handover_rewound_until(&former->body.handover);
    if (rewound_ms > from_ms && (!phase_replays(run_phase(run)) || was_rebuilt(former, emptied))) {
        from_ms = rewound_ms;
    }
    /* An earlier rebuild may have read no further back than this, however much this one reads. */
    const int64_t reach_ms = until_ms - REACH_OF_ROWS_MS;
    if (reach_ms > from_ms && inputs.created_ms < reach_ms &&
        run->course->options.floor_ms < reach_ms) {
        from_ms = reach_ms;
    }
    if (from_ms != 0) {
        shifts_watch(&run->course->shifts, run->text.plan, from_ms < until_ms ? from_ms : until_ms,
                     emptied);
    }
    return true;
}

void staggers_end_run(struct run *run)
{
    struct runner *runner = run->runner;
    if (run->counts.shifted_outputs != 0 && phase_replays(run_phase(run))) {
        cancel_replay(runner);
    }
    if (run->counts.shifted_outputs != 0) {
        runner->shifted_outputs = run->counts.shifted_outputs;
        runner->shifted_ms = runner->news.status.checkpoint.time_ms;
    }
}

uint32_t staggers_to_rewrite(const struct run *run)
{
    const struct runner *runner = run->runner;
    return has_lost_snapshot(run) && runner->shifted_ms == runner->news.status.checkpoint.time_ms
               ? runner->shifted_outputs
               : 0;
}
