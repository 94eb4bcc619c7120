/* Chooses the outputs of a struct rewrite. Each cause has asked for consent before the run writes a row. */
#include "apps/analytics/live/kept.h"
#include "apps/analytics/server/run.h"

bool rewrite_lacks_history(const struct run *run)
{
    const struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    return checkpoint->from_ms == FROM_MS_DRAINED &&
           (checkpoint->snapshot_ms == 0 || checkpoint_next_replay(checkpoint)) &&
           !phase_replays(run_phase(run)) && run_phase(run) != PHASE_SPLIT &&
           run->text.plan->has_state;
}

void rewrite_without_history(struct run *run)
{
    const struct handover *handover = &run->text.body.handover;
    run->rewritten |= mismatch_without_state(run->text.plan, check_errors(run).before_update);
    if (handover->mixed_ms != 0) {
        left_out_plan_all(&run->left_out, run->text.plan, handover,
                          run->runner->news.status.checkpoint.time_ms);
    }
}

bool rewrite_is_allowed(struct run *run, const char *cause)
{
    return run->rewritten != 0 ? repeats_are_accepted(run, cause) : repeats_allowed(run, cause);
}

bool rewrite_shared(struct run *run)
{
    struct plan_diff *diff = &run->migration.diff;
    run->rewritten |= kept_rebuild_shared(diff, &run->runner->transition.drain);
    return plan_diff(diff, true) || run_lacks_memory(run);
}

struct rewrite rewrite_plan(struct run *run)
{
    struct migration *m = &run->migration;
    const struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    const struct position stored = {.time_ms = checkpoint->time_ms, .from_ms = checkpoint->from_ms};
    if (rewrite_lacks_history(run)) {
        rewrite_without_history(run);
        m->reads_input = true; /* else a migration would end before it has asked for consent */
    }
    run->rewritten |= staggers_to_rewrite(run);
    if (run->rewritten == 0 || phase_is_dry(run_phase(run))) {
        return (struct rewrite){0};
    }
    struct rewrite rewrite = {.outputs = run->rewritten, .until_ms = stored.time_ms};
    if (m->has_snapshot) { /* which may be older than the position */
        rewrite.until_ms = m->resume_ms = m->time_ms;
    }
    int64_t from_ms = forecast_repeats_from(run->text.plan, &run->text.body.handover, stored);
    from_ms = from_ms < rewrite.until_ms ? from_ms : rewrite.until_ms;
    rewrite.from_ms = from_ms > TRAIL_BEGINNING ? from_ms : TRAIL_BEGINNING;
    return rewrite;
}
