/* Compares a rebuild with the old version's state, before either has written a row of the update. The next
 * runs drain the outputs for which they hold different rows (docs/decisions/0170). */
#include "apps/analytics/live/inputs.h"
#include "apps/analytics/live/kept.h"
#include "apps/analytics/server/run.h"
#include "base/trace.h"

static bool shared_state_could_differ(const struct run *run)
{
    const struct plan_diff *diff = &run->migration.diff;
    return diff->rebuilt > 0 &&
           kept_shared_differs(diff, &run->runner->transition.drain, REBUILT_NOT_YET);
}

bool check_find_expiry(struct run *run)
{
    struct plan_diff *diff = &run->migration.diff;
    struct input_times inputs;
    diff->lacks_input = true;
    if (!shared_state_could_differ(run)) {
        return true; /* it makes no difference */
    }
    if (!run_find_input_times(run, &inputs)) {
        return false;
    }
    diff->lacks_input = inputs.retained_ms != 0;
    return true;
}

struct row_errors check_errors(const struct run *run)
{
    const struct task_status *status = &run->runner->news.status;
    return (struct row_errors){
        .in_rebuild = run->left_out.count + run->tally.moments.errors_before_update > 0,
        .before_update = run->runner->view.app.counts.errors > 0 || status->tally.errors > 0 ||
                         status->checkpoint.lacks_rows};
}

static enum rebuilt_rows rebuilt_rows_of(const struct run *run)
{
    const struct row_errors errors = check_errors(run);
    bool has_history = run->runner->news.status.checkpoint.from_ms == FROM_MS_DRAINED;
    if (!errors.in_rebuild && !errors.before_update) {
        return has_history ? REBUILT_OTHER_ROWS : REBUILT_SAME_ROWS;
    }
    return has_history || inputs_differ(run->migration.old.plan, run->text.plan)
               ? REBUILT_OTHER_RECORDS
               : REBUILT_OTHER_ROWS;
}

static bool shared_state_differs(const struct run *run)
{
    return kept_shared_differs(&run->migration.diff, &run->runner->transition.drain,
                               rebuilt_rows_of(run));
}

bool check_finish(struct run *run)
{
    struct runner *runner = run->runner;
    struct checkpoint *checkpoint = &runner->news.status.checkpoint;
    const struct plan *plan = run->text.plan;
    uint32_t drained = mismatch_find(&run->migration.diff, runner->transition.checks,
                                     runner->transition.checked, EVIDENCE_STATE, check_errors(run));
    if (!migration_is_sound(run)) {
        return false;
    }
    checkpoint->keeps_mismatch = shared_state_differs(run);
    update_note_check(&runner->update, checkpoint, drained);
    for (size_t i = 0; run_phase(run) != PHASE_RECHECK && i < plan->output_count; i++) {
        if (drained >> i & 1) {
            trace(
                TRACE_WARNING, "sql",
                "%s: the rebuilt state may not hold the same rows as the old version's, so the output to %.*s is drained",
                runner->label, NAME_ARGUMENTS(plan->outputs[i].target));
        }
    }
    return drained == 0 && !checkpoint->keeps_mismatch && !phase_is_dry(run_phase(run));
}

/* A rebuild from a part of the input could lose records, which consent to repeats does not cover. */
static bool check_shared(struct run *run)
{
    static const char shares[] =
        "running results or a new output need a shared window to be rebuilt; or return to the old SQL, and retry when later windows have closed";
    if (run->migration.diff.lacks_input || run->runner->news.status.checkpoint.is_postponed) {
        run_wait_for_update(
            run,
            "running results or a new output need a shared window to be rebuilt, but input may have expired",
            "return to the old SQL and retry when later windows have closed, or give them their own copy of its query");
        return false;
    }
    run->rebuilds_shared = repeats_are_accepted(run, shares);
    return run->rebuilds_shared;
}

bool check_consent(struct run *run)
{
    static const char reopens[] =
        "an output is added again and could reopen its written windows; or write it to a new stream";
    const struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    bool differs = checkpoint->is_postponed
                       ? run->migration.old.plan != NULL
                       : checkpoint->keeps_mismatch && shared_state_could_differ(run);
    return (!differs || check_shared(run)) &&
           (repeats_are_ruled_out(run, run->runner->transition.reopening) ||
            repeats_are_accepted(run, reopens));
}

bool check_kept_windows(struct run *run, bool *out_differ)
{
    struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    *out_differ = false;
    if (!run->migration.task || !run->migration.reads_input) {
        return true;
    }
    *out_differ = shared_state_differs(run);
    kept_replace(&run->migration.diff, &run->runner->transition.drain, rebuilt_rows_of(run));
    if (*out_differ && !checkpoint->keeps_mismatch) {
        checkpoint->keeps_mismatch = migration_is_sound(run);
        return false;
    }
    return true;
}
