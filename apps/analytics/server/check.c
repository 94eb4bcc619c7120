/* Compares a rebuild with the old version's state, before either has written a row of the update. The next
 * runs drain the outputs for which they hold different rows (docs/decisions/0170). */
#include "apps/analytics/live/inputs.h"
#include "apps/analytics/server/run.h"
#include "base/trace.h"

bool check_is_impossible(struct run *run)
{
    struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    uint32_t unchecked = run->runner->transition.checked & ~(uint32_t)checkpoint->mismatched;
    if (unchecked == 0 || checkpoint->snapshot_ms == checkpoint->time_ms) {
        return false;
    }
    checkpoint->mismatched |= (uint16_t)unchecked;
    return true;
}

bool check_is_due(const struct run *run)
{
    const struct runner *runner = run->runner;
    const struct checkpoint *checkpoint = &runner->news.status.checkpoint;
    bool is_decided = runner->checked_ms == checkpoint->time_ms || checkpoint->mismatched != 0 ||
                      checkpoint->is_checked;
    const struct plan_diff *diff = &run->migration.diff;
    if (is_decided || checkpoint->snapshot_ms == 0) {
        return false;
    }
    return (runner->transition.checked != 0 && checkpoint->snapshot_ms == checkpoint->time_ms) ||
           (diff->rebuilt > 0 && mismatch_in_shared(diff, &runner->transition.drain, false));
}

static struct row_errors errors_of(const struct run *run)
{
    const struct task_status *status = &run->runner->news.status;
    return (struct row_errors){
        .in_rebuild = run->left_out.count + run->tally.moments.errors_before_update > 0,
        .before_update = run->runner->view.app.counts.errors > 0 || status->tally.errors > 0 ||
                         status->checkpoint.lacks_rows};
}

/* Without errors, a rebuilt copy can only differ because records have expired, which the kept one has. */
static bool may_differ_from_kept(const struct run *run)
{
    const struct row_errors errors = errors_of(run);
    return run->migration.task && run->migration.reads_input &&
           !checkpoint_follows_drain(&run->runner->news.status.checkpoint) &&
           (errors.in_rebuild || errors.before_update);
}

/* Once input has expired, rebuilt results are incomplete anyway. */
static bool harms_running_results(const struct run *run)
{
    return may_differ_from_kept(run) &&
           mismatch_in_shared(&run->migration.diff, &run->runner->transition.drain, true) &&
           run_check_retained(run, &(struct weir_error){0}) != WEIR_INVALID;
}

bool check_finish(struct run *run)
{
    struct runner *runner = run->runner;
    struct checkpoint *checkpoint = &runner->news.status.checkpoint;
    const struct plan *plan = run->text.plan;
    uint32_t drained = mismatch_find(&run->migration.diff, runner->transition.checks,
                                     runner->transition.checked, errors_of(run));
    if (!migration_is_sound(run)) {
        return false;
    }
    for (size_t i = 0; i < plan->output_count; i++) {
        if (drained >> i & 1) {
            trace(
                TRACE_WARNING, "sql",
                "%s: the rebuilt state may not hold the same rows as the old version's, so the output to %.*s is drained",
                runner->label, NAME_ARGUMENTS(plan->outputs[i].target));
        }
    }
    checkpoint->mismatched = (uint16_t)drained;
    checkpoint->keeps_mismatch = harms_running_results(run);
    runner->checked_ms = drained == 0 ? checkpoint->time_ms : 0;
    runner->has_tried_recovery &= drained == 0; /* after a crash, a drain needs a later position */
    return drained == 0 && !checkpoint->keeps_mismatch && !run->migration.is_dry_run;
}

bool check_consent(struct run *run)
{
    static const char reopens[] =
        "an output is added again and could reopen its written windows; or write it to a new stream";
    static const char shares[] =
        "running results would lack or repeat records of a window that they share; or give them a query of their own";
    const struct transition *transition = &run->runner->transition;
    const struct plan_diff *diff = &run->migration.diff;
    if (!repeats_are_ruled_out(run, transition->reopening)) {
        return repeats_are_accepted(run, reopens);
    }
    return !run->runner->news.status.checkpoint.keeps_mismatch || diff->rebuilt == 0 ||
           !mismatch_in_shared(diff, &transition->drain, false) ||
           repeats_are_accepted(run, shares);
}

void check_kept_windows(struct run *run)
{
    const struct migration *m = &run->migration;
    const struct drain *drain = &run->runner->transition.drain;
    if (!may_differ_from_kept(run) || mismatch_replace_kept(&m->diff, drain, false)) {
        return;
    }
    run->runner->news.status.checkpoint.keeps_mismatch |=
        run_check_retained(run, &(struct weir_error){0}) != WEIR_OK ||
        !mismatch_replace_kept(&m->diff, drain, true);
}

enum update_history check_history(const struct run *run)
{
    const struct migration *m = &run->migration;
    const struct transition *transition = &run->runner->transition;
    const struct row_errors errors = errors_of(run);
    if (!m->has_snapshot) {
        return HISTORY_NONE;
    }
    bool reads_otherwise = inputs_differ(m->old.plan, run->text.plan);
    bool has_other_rows = errors.in_rebuild || (errors.before_update && reads_otherwise);
    if ((transition->extended & ~transition->drain.outputs) != 0 ||
        (has_other_rows && transition->checked != 0)) {
        return HISTORY_WINDOWS;
    }
    bool has_clock = false;
    for (size_t i = 0; i < run->text.plan->operator_count; i++) {
        has_clock |= run->text.plan->operators[i]->kind->advance != NULL;
    }
    /* Compute tasks share the watermark, but only one learns of a rejected record. */
    has_other_rows |= layout_is_by_key(&run->runner->view.app.layout);
    return transition->delayed != 0 || (reads_otherwise && has_other_rows && has_clock)
               ? HISTORY_CLOCK
               : HISTORY_NONE;
}
