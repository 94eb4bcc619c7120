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

bool check_plan(struct run *run, struct handover_update update)
{
    struct transition worst = {0};
    update.mismatched = run->runner->transition.checked;
    bool is_planned = update.mismatched == 0 || handover_transition(&update, &worst);
    run->migration.undrainable = worst.repeating;
    return is_planned;
}

static struct row_errors errors_of(const struct run *run)
{
    const struct task_status *status = &run->runner->news.status;
    return (struct row_errors){.in_rebuild = run->left_out.count > 0,
                               .before_update = run->runner->view.app.counts.errors > 0 ||
                                                status->tally.errors > 0 ||
                                                status->checkpoint.lacks_rows};
}

/* A drain that would surely repeat records is worse than a mismatch that is only possible. */
bool check_finish(struct run *run)
{
    struct runner *runner = run->runner;
    struct checkpoint *checkpoint = &runner->news.status.checkpoint;
    const struct plan *plan = run->text.plan;
    const struct mismatches found = mismatch_find(&run->migration.diff, runner->transition.checks,
                                                  runner->transition.checked, errors_of(run));
    uint32_t drained = found.known | (found.possible & ~run->migration.undrainable);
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
    checkpoint->keeps_mismatch = drained != found.possible;
    runner->checked_ms = drained == 0 ? checkpoint->time_ms : 0;
    runner->has_tried_recovery &= drained == 0; /* after a crash, a drain needs a later position */
    return drained == 0 && !run->migration.is_dry_run;
}

/* Without errors, a rebuilt copy can only differ because records have expired, which the kept one has. */
void check_kept_windows(struct run *run)
{
    const struct migration *m = &run->migration;
    const struct drain *drain = &run->runner->transition.drain;
    const struct row_errors errors = errors_of(run);
    if (!m->task || !m->reads_input ||
        run->runner->news.status.checkpoint.from_ms == FROM_MS_DRAINED ||
        (!errors.in_rebuild && !errors.before_update) ||
        mismatch_replace_kept(&m->diff, drain, false)) {
        return;
    }
    run->runner->news.status.checkpoint.keeps_mismatch |=
        run_check_retained(run, &(struct weir_error){0}) != WEIR_OK ||
        !mismatch_replace_kept(&m->diff, drain, true);
}
