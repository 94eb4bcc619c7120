/* Compares a rebuild with the old version's state, before either has written a row of the update. The next
 * runs drain the outputs for which they hold different rows (docs/decisions/0170). */
#include "apps/analytics/server/run.h"
#include "base/trace.h"

bool check_is_due(const struct run *run)
{
    const struct runner *runner = run->runner;
    const struct checkpoint *checkpoint = &runner->news.status.checkpoint;
    bool is_decided = runner->checked_ms == checkpoint->time_ms || checkpoint->mismatched != 0 ||
                      checkpoint->from_ms == FROM_MS_DRAINING;
    return runner->transition.checked != 0 && !is_decided && checkpoint->snapshot_ms != 0 &&
           checkpoint->snapshot_ms == checkpoint->time_ms;
}

bool check_finish(struct run *run)
{
    struct runner *runner = run->runner;
    struct task_status *status = &runner->news.status;
    const struct plan *plan = run->text.plan;
    const struct row_errors errors = {.in_rebuild = run->left_out.count > 0,
                                      .before_update = runner->view.app.counts.errors > 0 ||
                                                       status->tally.errors > 0 ||
                                                       status->checkpoint.lacks_rows};
    uint32_t outputs = mismatch_find(&run->migration.diff, runner->transition.checks,
                                     runner->transition.checked, errors);
    if (!migration_is_sound(run)) {
        return false;
    }
    for (size_t i = 0; i < plan->output_count; i++) {
        if (outputs >> i & 1) {
            trace(
                TRACE_WARNING, "sql",
                "%s: the rebuilt state may not hold the same rows as the old version's, so the output to %.*s is drained",
                runner->label, NAME_ARGUMENTS(plan->outputs[i].target));
        }
    }
    status->checkpoint.mismatched = (uint16_t)outputs;
    runner->checked_ms = outputs == 0 ? status->checkpoint.time_ms : 0;
    runner->has_tried_recovery &= outputs == 0; /* after a crash, a drain needs a later position */
    return outputs == 0 && !run->migration.is_dry_run;
}
