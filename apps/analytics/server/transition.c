/* Decides what the next run after an update is: a recovery or drain of the old version, a dry run, or the
 * migration (docs/decisions/0089). */
#include "apps/analytics/live/inputs.h"
#include "apps/analytics/prepare/prepare.h"
#include "apps/analytics/server/run.h"
#include "base/check.h"
#include "base/trace.h"

static const char SHARES_STATE[] =
    "an output shares state that cannot be drained; or write it to a new stream";

/* Bits of the outputs that have got new marks after that version. */
static uint32_t renews_after(const struct app_text *text, uint32_t version)
{
    uint32_t outputs = 0;
    for (size_t i = 0; i < text->plan->output_count; i++) {
        outputs |= (uint32_t)(handover_generation(text->body.handover.generations, i) > version)
                   << i;
    }
    return outputs;
}

/* Without the old text, any output may be common. */
static struct common_outputs common_outputs_of(const struct run *run)
{
    const struct app_text *old = &run->migration.old;
    return old->plan ? live_compare_outputs(old->plan, old->body.handover.generations,
                                            run->text.plan, run->text.body.handover.generations)
                     : (struct common_outputs){.exist = true};
}

struct handover_update migration_update(const struct run *run, int64_t time_ms)
{
    return (struct handover_update){
        .before = run->migration.old.plan,
        .after = run->text.plan,
        .now_ms = time_ms,
        .body_before = &run->migration.old.body,
        .body_after = &run->text.body,
        .mismatched = run->runner->news.status.checkpoint.mismatched,
        .lose_marks = common_outputs_of(run).lose_marks,
        .returning = run->migration.returning,
        .has_snapshots = true,
        .follows_drain = checkpoint_follows_drain(&run->runner->news.status.checkpoint),
        .lacks_starts = run->runner->lacks_starts};
}

/* A new output need not get the rows of a rewind, so it counts as returning unless its stream is quiet. False: out of memory. */
static bool plan_transition(struct run *run, int64_t time_ms)
{
    struct transition *transition = &run->runner->transition;
    struct handover_update update = migration_update(run, time_ms);
    if (!handover_transition(&update, transition)) {
        return false;
    }
    handover_adopt(&run->text.body.handover, transition);
    for (size_t i = 0; transition->needs.rewind_ms != 0 && i < PLAN_INPUTS_MAX; i++) {
        if ((transition->pairing.added >> i & 1) && !repeats_are_ruled_out(run, 1U << i)) {
            update.returning |= 1U << i;
        }
    }
    run->migration.returning = update.returning;
    return update.returning == 0 || handover_transition(&update, transition);
}

static bool compare_texts(struct run *run, const struct checkpoint *checkpoint)
{
    struct migration *m = &run->migration;
    struct weir_error error = {0};
    enum weir_status status = text_fetch_old(run, checkpoint->text_sum, &error);
    if (status == WEIR_OK) {
        m->diff.before = definition_diff_side(&m->old.body, m->old.plan);
        m->diff.after = definition_diff_side(&run->text.body, run->text.plan);
        if (!plan_diff(&m->diff, checkpoint->snapshot_ms != 0) ||
            !plan_transition(run, checkpoint->time_ms)) {
            run->error = (struct weir_error){.status = WEIR_NO_MEMORY, .text = "out of memory"};
            return false;
        }
        if (run->doubt.status != WEIR_OK) {
            return run_fail_in_doubt(run);
        }
        struct transition *transition = &run->runner->transition;
        transition->drain.earlier = (struct earlier_drains){
            checkpoint_follows_drain(checkpoint) ? ~(uint32_t)checkpoint->spared : 0,
            checkpoint->drains, transition->pairing.added};
        return check_find_expiry(run) && loss_note_update(run);
    }
    if (status != WEIR_NOT_FOUND) {
        run->error = error;
        return false;
    }
    migration_release(m);
    if (!loss_check_without_text(run)) {
        return false;
    }
    const struct position stored = {.time_ms = checkpoint->time_ms, .from_ms = checkpoint->from_ms};
    bool rewinds = handover_position(&run->text.body.handover, stored).time_ms < stored.time_ms;
    if (stored.from_ms == FROM_MS_DRAINED) {
        rewrite_without_history(run);
    }
    if ((stored.from_ms == FROM_MS_DRAINED || rewinds) &&
        !rewrite_is_allowed(run, "the text of the old version is gone")) {
        return false;
    }
    if (checkpoint->snapshot_ms != 0) {
        atomic_fetch_add(&run->runner->task->server->lost_snapshots, 1);
        trace(TRACE_WARNING, "sql",
              "%s: the version of its snapshot is gone, so the state is rebuilt",
              run->runner->label);
    }
    return true;
}

static bool holds_results(const struct plan *plan)
{
    bool holds = false;
    for (size_t i = 0; i < plan->operator_count; i++) {
        holds |= plan->operators[i]->kind->finish != NULL;
    }
    return holds;
}

/* Whether other rows would make it emit those that it holds at other times. */
static bool depends_on_rows(const struct plan *plan)
{
    bool depends = false;
    for (size_t i = 0; i < plan->operator_count; i++) {
        depends |= plan->operators[i]->awaits_partners || plan->operators[i]->has_moving_ends;
    }
    return depends;
}

/* Whether the old version is yet to pass rows that it may have put beyond its checkpoint. A drain that has
 * begun fixes the position. */
static bool must_catch_up(const struct runner *runner)
{
    const struct checkpoint *checkpoint = &runner->news.status.checkpoint;
    return runner->view.app.crashed_ms > checkpoint->time_ms && !runner->stops_at_checkpoint &&
           checkpoint->from_ms != FROM_MS_DRAINING;
}

/* Bits of the outputs in which the new version would not recognise such rows. */
static uint32_t loses_marks(const struct run *run)
{
    return run->migration.old.is_by_shard && run->runner->transition.changes_marks
               ? UINT32_MAX
               : common_outputs_of(run).lose_marks;
}

/* The position up to which the old version must run first; 0: it need not. After a crash, its snapshot
 * lacks the last closed results, and it may have put rows beyond its position. The marks of the outputs
 * hide those unless the update rewinds or renews them.
 *
 * The update may be meant to mend a version that cannot run, so that gets few attempts. Several tasks
 * have recovered before the update: see app_is_settled(). */
static int64_t recovery_position(const struct run *run, bool has_closed_results, bool rewinds)
{
    const struct runner *runner = run->runner;
    const struct scheduled_app *app = &runner->view.app;
    const struct checkpoint *checkpoint = &runner->news.status.checkpoint;
    const struct app_text *old = &run->migration.old;
    bool needs_snapshot =
        runner->transition.needs_snapshot ||
        (old->plan && (replay_next(checkpoint) || runner->news.status.defers_errors));
    if (loses_marks(run) && must_catch_up(runner) && !runner->has_tried_recovery &&
        layout_tasks(&app->layout) == 1) {
        return app->crashed_ms;
    }
    /* Else the new version would replay the records since the snapshot, and could fail on other ones. */
    const struct plan_diff *diff = &run->migration.diff;
    bool replays =
        runner->transition.checked != 0 || (diff->rebuilt > 0 && depends_on_rows(old->plan)) ||
        (diff->kept > 0 && (diff->rebuilt > 0 || inputs_differ(old->plan, run->text.plan)));
    if ((diff->dropped == 0 && !has_closed_results && !needs_snapshot && !replays) ||
        runner->has_tried_recovery || layout_tasks(&app->layout) > 1) {
        return 0;
    }
    bool renews = renews_after(&run->text, run->migration.old_version);
    if (must_catch_up(runner) &&
        (rewinds || renews || needs_snapshot || checkpoint->time_ms == 0)) {
        return app->crashed_ms;
    }
    if (runner->news.status.defers_errors && run->migration.diff.kept == 0 &&
        runner->transition.drain.outputs == 0 && checkpoint->snapshot_ms == checkpoint->time_ms) {
        return checkpoint->time_ms + 1; /* it emits them, since its snapshot may not be used */
    }
    bool may_lack_marks = runner->transition.errors.all != 0 || renews_after(&run->text, 0);
    needs_snapshot |=
        has_closed_results && ((rewinds && may_lack_marks) ||
                               task_needs_snapshots(old->plan, runner->task->server->snapshot_ms));
    return (needs_snapshot || replays) && checkpoint->snapshot_ms < checkpoint->time_ms
               ? checkpoint->time_ms
               : 0;
}

/* One of several writers has had none if it has never had a snapshot, unless it has taken keys over. */
static bool has_had_records(const struct runner *runner)
{
    const struct scheduled_app *app = &runner->view.app;
    const struct checkpoint *checkpoint = &runner->news.status.checkpoint;
    bool has_taken_keys = layout_is_by_key(&app->layout) && app->epoch_ms != 0;
    return checkpoint->time_ms != 0 && (app->layout.writers == 1 || has_taken_keys ||
                                        snapshot_ref_decode(checkpoint->snapshot).generation != 0);
}

/* After the old version's recovery: why the update could repeat results; NULL: it is exact. It sets
 * the `outputs` that this concerns. */
static const char *find_repeat_cause(struct run *run, uint32_t *outputs)
{
    const struct runner *runner = run->runner;
    const struct checkpoint *checkpoint = &runner->news.status.checkpoint;
    const struct transition *transition = &runner->transition;
    bool needs_snapshot = run->migration.old.plan && transition->needs_snapshot;
    *outputs = (needs_snapshot ? transition->needs_snapshot : 0) | transition->drain.outputs |
               loses_marks(run);
    if (runner->stops_at_checkpoint && repeats_may_be_ahead(run, *outputs)) {
        return runner->old_trouble;
    }
    /* Without a migration all outputs rewind, and new marks may hide nothing yet. */
    bool migrates = run->text.plan->has_state && checkpoint->snapshot_ms == checkpoint->time_ms;
    *outputs |= !migrates && transition->needs.rewind_ms != 0 ? renews_after(&run->text, 0) : 0;
    if (runner->drain_state == DRAIN_FAILED) {
        *outputs = migrates ? transition->drain.outputs : *outputs;
        return runner->old_trouble[0] != '\0' ? runner->old_trouble
                                              : "the old version could not be drained";
    }
    if (!has_had_records(runner)) {
        return NULL;
    }
    if ((needs_snapshot && checkpoint->snapshot_ms < checkpoint->time_ms) ||
        (transition->drain.outputs != 0 && must_catch_up(runner))) {
        return runner->old_trouble[0] != '\0' ? runner->old_trouble
                                              : "the old version has no current snapshot";
    }
    *outputs = transition->repeating | transition->drain.outputs;
    return (transition->repeating & ~transition->drain.cancelled) != 0 ? SHARES_STATE : NULL;
}

/* False: as repeats_allowed(). */
static bool check_repeats(struct run *run)
{
    const struct transition *transition = &run->runner->transition;
    if (transition->drain.cancelled != 0 && has_had_records(run->runner) &&
        !repeats_allowed_in(run, transition->drain.cancelled, SHARES_STATE)) {
        return false;
    }
    uint32_t outputs = 0;
    const char *cause = find_repeat_cause(run, &outputs);
    if (cause && !repeats_allowed_in(run, outputs, cause)) {
        return false;
    }
    if (cause && run->has_quiet_outputs) { /* only a drain could repeat results */
        handover_cancel_drain(&run->runner->transition);
    }
    return true;
}

/* After text_fetch_old(). A later version with other marks cannot stand in for the one that is ahead.
 * False: as repeats_allowed(). */
static bool check_ahead_version(struct run *run)
{
    uint32_t version = run->runner->news.status.ahead_version;
    const struct app_text *found = run->migration.old.plan ? &run->migration.old : &run->text;
    return version == 0 || !renews_after(found, version) ||
           !repeats_may_be_ahead(run, UINT32_MAX) ||
           repeats_allowed(run, "the version that wrote the last rows is gone");
}

/* Makes the next run the old version's, up to this position. */
static void begin_recovery(struct run *run, int64_t position_ms)
{
    run->runner->recovers_ms = position_ms;
    run->runner->recovers_version = run->migration.old_version;
    run->runner->has_tried_recovery = true;
    run->runner->quiet_outputs = 0; /* it may write rows and then fail */
}

/* A drain fixes the position, and several tasks must all change at the same one. The schedule must have the flag
 * and the limit first, to know how far a crash may have left rows. */
void migration_postpone(struct run *run)
{
    const struct task_view *view = &run->runner->view;
    struct task_status *status = &run->runner->news.status;
    if (layout_tasks(&view->app.layout) > 1 || status->checkpoint.is_checked) {
        return;
    }
    status->wanted_ms = view->now_ms;
    status->checkpoint.is_postponed = true;
    if (view->stored.is_postponed && view->app.limit_ms > view->now_ms - MS_MINUTE) {
        begin_recovery(run, view->app.limit_ms < view->now_ms ? view->app.limit_ms : view->now_ms);
    }
}

/* An updater keeps the marks of a checked output if it is of release 1.0, or for an added input. They would
 * hide rows of the rewind. */
static void cancel_drain(struct run *run)
{
    struct transition *transition = &run->runner->transition;
    if (has_had_records(run->runner)) {
        run->rewritten |= transition->pairing.same & ~common_outputs_of(run).lose_marks &
                          transition->checkable & transition->drain.outputs;
    }
    handover_cancel_drain(transition);
}

/* A drain needs a snapshot that covers every row which was put. That must be stored first, so that another
 * worker would drain the same rows. False: this run must end, to wait for that or for the drain. */
static bool drain_first(struct run *run)
{
    struct runner *runner = run->runner;
    struct checkpoint *checkpoint = &runner->news.status.checkpoint;
    const struct task_view *view = &runner->view;
    bool is_current = checkpoint->snapshot_ms == checkpoint->time_ms && !must_catch_up(runner);
    if (checkpoint->time_ms == 0 || !is_current || runner->drain_state == DRAIN_FAILED ||
        (runner->transition.drain.outputs & run->rewritten) != 0) {
        cancel_drain(run);
        return true;
    }
    if (checkpoint->from_ms != FROM_MS_DRAINED) {
        checkpoint->from_ms = FROM_MS_DRAINING; /* the coordinator then holds further updates */
    }
    checkpoint->is_checked = true;
    if (runner->drain_state == DRAIN_NONE && view->stored.is_checked &&
        view->stored.snapshot_ms == checkpoint->snapshot_ms &&
        view->stored.from_ms == checkpoint->from_ms &&
        view->stored.mismatched == checkpoint->mismatched && !atomic_load(&runner->task->stop)) {
        trace(TRACE_INFO, "sql", "%s: draining the old version", runner->label);
        runner->drain_state = DRAIN_DUE;
        runner->recovers_version = run->migration.old_version;
        runner->recovers_ms = checkpoint->time_ms;
    }
    return runner->drain_state == DRAIN_DONE;
}

/* False: this run must end. */
static bool drain_and_rewrite(struct run *run, const struct transition *planned)
{
    const struct drain *drain = &run->runner->transition.drain;
    if ((run->rebuilds_shared && !rewrite_shared(run)) ||
        (drain->outputs != 0 && !drain_first(run))) {
        return false;
    }
    if (drain->outputs == planned->drain.outputs) {
        return true;
    }
    /* The state that it would have emptied is kept after all, and may differ too. */
    return check_find_expiry(run) && check_consent(run) &&
           (!run->rebuilds_shared || rewrite_shared(run));
}

/* Checks for repeats, drains, and plans for the errors of the rebuild. False: this run must end. */
static bool end_old_version(struct run *run, bool rewinds, bool has_closed_results)
{
    struct migration *m = &run->migration;
    struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    const struct transition *transition = &run->runner->transition;
    const struct plan *plan = run->text.plan;
    const struct transition planned = *transition; /* either step may clear it */
    if ((has_had_records(run->runner) && check_fail_without_snapshot(run)) ||
        !loss_check_update(run) || !check_consent(run) || !check_repeats(run)) {
        return false;
    }
    m->is_check = check_is_due(run);
    m->is_dry_run = m->is_check && (rewinds || transition->drain.outputs != 0);
    if (!m->is_check && !drain_and_rewrite(run, &planned)) {
        return false;
    }
    const uint32_t drained = transition->drain.outputs;
    if (!m->is_check && drained != planned.drain.outputs && check_is_due_again(run)) {
        m->is_check = m->is_dry_run = m->is_second_check = true;
    }
    m->has_snapshot = plan->has_state && checkpoint->snapshot_ms != 0 &&
                      (m->diff.kept > 0 || drained != 0 || has_closed_results || m->is_check ||
                       run->rebuilds_shared);
    if (m->diff.rebuilt > 0) {
        left_out_plan(&run->left_out, &m->diff, &transition->drain, &m->old.body.handover,
                      checkpoint->time_ms);
    }
    return !rewinds || m->is_check || (drained != 0 && !planned.rewinds) ||
           rerun_plan(run, &planned);
}

bool migration_plan(struct run *run, struct position *position)
{
    struct migration *m = &run->migration;
    const struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    struct transition *transition = &run->runner->transition;
    bool needs_old = run->text.plan->has_state || run->runner->news.status.defers_errors;
    bool may_drain = layout_tasks(&run->runner->view.app.layout) <= 1;
    bool may_be_ahead = run->runner->view.app.crashed_ms > checkpoint->time_ms ||
                        run->runner->news.status.interruptions != 0;
    /* Tasks that read by shard can put rows before any checkpoint names their text. */
    bool has_old_version =
        checkpoint->text_sum != 0 ||
        (checkpoint->time_ms == 0 && run->runner->news.status.ahead_version != 0);
    *transition = (struct transition){0};
    if (has_old_version && (needs_old || may_drain || may_be_ahead) &&
        !compare_texts(run, checkpoint)) {
        return false;
    }
    if ((m->old.plan && !check_ahead_version(run)) ||
        !repeats_check_interruptions(run, common_outputs_of(run))) {
        return false;
    }
    if (!needs_old && transition->drain.outputs == 0 && !(may_be_ahead && loses_marks(run))) {
        migration_release(m);
    }
    if (m->diff.kept == 0 || m->diff.rebuilt + m->diff.dropped > 0 || transition->reroutes) {
        *position = handover_position(&run->text.body.handover, *position);
    }
    if (m->diff.rebuilt > 0 && checkpoint->lacks_rows && position->from_ms != FROM_MS_DRAINED) {
        position->from_ms = 0; /* those rows may be older than all that the old version holds */
    }
    bool has_closed_results =
        transition->reroutes || (m->diff.dropped > 0 && holds_results(m->old.plan));
    bool rewinds = position->time_ms < checkpoint->time_ms;
    int64_t recovers_ms = recovery_position(run, has_closed_results, rewinds);
    /* Neither step can be undone, so a version that cannot start takes none. */
    if ((recovers_ms != 0 || transition->drain.outputs != 0) && !targets_exist(run)) {
        return false;
    }
    if (recovers_ms != 0) {
        begin_recovery(run, recovers_ms);
        return false;
    }
    if (!end_old_version(run, rewinds, has_closed_results)) {
        return false;
    }
    if (m->is_dry_run && !m->is_check) {
        return true;
    }
    bool is_drained = transition->drain.outputs != 0;
    if (is_drained && !transition->rewinds) {
        position->time_ms = checkpoint->time_ms;
    }
    if (!m->has_snapshot && (m->diff.restated == 0 || checkpoint->time_ms == 0)) {
        migration_release(m);
        return true;
    }
    m->time_ms = m->has_snapshot ? checkpoint->snapshot_ms : checkpoint->time_ms;
    CHECK(m->time_ms != 0); /* else a dry run would never end, and store checkpoints */
    m->resume_ms = position->time_ms > m->time_ms ? position->time_ms : m->time_ms;
    m->reads_input =
        is_drained || m->is_check || m->diff.rebuilt > 0 || position->time_ms < m->time_ms;
    if (position->time_ms > m->time_ms) {
        *position = (struct position){.time_ms = m->time_ms};
    }
    trace(TRACE_INFO, "sql",
          "%s: the update keeps the state of %zu operators, and rebuilds that of %zu",
          run->runner->label, m->diff.kept, m->diff.rebuilt);
    return true;
}

bool migration_plan_same_text(struct run *run)
{
    struct runner *runner = run->runner;
    struct common_outputs common = {.exist = true};
    if (runner->is_rolling_back &&
        runner->view.stored.time_ms < runner->news.status.checkpoint.time_ms) {
        return false; /* else another worker would let the old version write this one's rows again */
    }
    bool is_ahead = runner->news.status.ahead_version != 0 &&
                    layout_tasks(&runner->view.app.layout) == 1 && must_catch_up(runner);
    if (is_ahead || runner->news.status.interruptions != 0) {
        struct weir_error error = {0};
        enum weir_status status = text_fetch_old(run, run->text.sum, &error);
        if (status == WEIR_OK) {
            common = common_outputs_of(run);
        } else if (status != WEIR_NOT_FOUND) {
            run->error = error;
            return false;
        }
        if (!check_ahead_version(run)) {
            return false;
        }
    }
    if (is_ahead && common.lose_marks) {
        runner->is_rolling_back = true;
        begin_recovery(run, runner->view.app.crashed_ms);
        return false;
    }
    migration_release(&run->migration);
    if (runner->is_rolling_back && runner->stops_at_checkpoint &&
        repeats_may_be_ahead(run, UINT32_MAX) && !repeats_allowed(run, runner->old_trouble)) {
        return false;
    }
    if (!repeats_check_interruptions(run, common)) {
        return false;
    }
    runner->news.status.ahead_version = 0;
    return true;
}
