/* The work of the phases in live/phase.h that read no input, and the facts for each step. */
#include <stdio.h>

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
            return run_lacks_memory(run);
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

/* Bits of the outputs in which the new version would not recognise such rows. */
static uint32_t loses_marks(const struct run *run)
{
    return run->migration.old.is_by_shard && run->runner->transition.changes_marks
               ? UINT32_MAX
               : common_outputs_of(run).lose_marks;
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
    if (runner->update.stops_at_checkpoint && repeats_may_be_ahead(run, *outputs)) {
        return runner->old_trouble;
    }
    /* Without a migration all outputs rewind, and new marks may hide nothing yet. */
    bool migrates = run->text.plan->has_state && checkpoint->snapshot_ms == checkpoint->time_ms;
    *outputs |= !migrates && transition->needs.rewind_ms != 0 ? renews_after(&run->text, 0) : 0;
    if (runner->update.drain == DRAIN_FAILED) {
        *outputs = migrates ? transition->drain.outputs : *outputs;
        return runner->old_trouble[0] != '\0' ? runner->old_trouble
                                              : "the old version could not be drained";
    }
    if (!has_had_records(runner)) {
        return NULL;
    }
    if ((needs_snapshot && checkpoint->snapshot_ms < checkpoint->time_ms) ||
        (transition->drain.outputs != 0 &&
         update_must_catch_up(&runner->update, &runner->view.app, checkpoint))) {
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

/* PHASE_CANCEL. An updater keeps the marks of a checked output if it is of release 1.0, or for an added input. They would
 * hide rows of the rewind. False: the run must end. */
static bool cancel_drain(struct run *run)
{
    struct transition *transition = &run->runner->transition;
    if (has_had_records(run->runner)) {
        run->rewritten |= transition->pairing.same & ~common_outputs_of(run).lose_marks &
                          transition->checkable & transition->drain.outputs;
    }
    handover_cancel_drain(transition);
    return check_find_expiry(run) && check_consent(run);
}

/* A reader has no state, so any checkpoint will do. */
static bool is_same_text(const struct run *run)
{
    const struct runner *runner = run->runner;
    return runner->news.status.checkpoint.text_sum == run->text.sum ||
           layout_stage(&runner->view.app.layout, runner->task->index) == STAGE_READ;
}

/* PHASE_PLAN. False: run.error, or as repeats_allowed(). */
static bool plan_update(struct run *run)
{
    struct migration *m = &run->migration;
    const struct task_status *status = &run->runner->news.status;
    const struct scheduled_app *app = &run->runner->view.app;
    const struct checkpoint *checkpoint = &status->checkpoint;
    bool needs_old = run->text.plan->has_state || status->defers_errors;
    bool may_be_ahead = app->crashed_ms > checkpoint->time_ms || status->interruptions != 0;
    /* Tasks that read by shard can put rows before any checkpoint names their text. */
    bool has_old_version =
        checkpoint->text_sum != 0 || (checkpoint->time_ms == 0 && status->ahead_version != 0);
    run->runner->transition = (struct transition){0};
    if (has_old_version && (needs_old || layout_tasks(&app->layout) <= 1 || may_be_ahead) &&
        !compare_texts(run, checkpoint)) {
        return false;
    }
    if ((m->old.plan && !check_ahead_version(run)) ||
        !repeats_check_interruptions(run, common_outputs_of(run))) {
        return false;
    }
    if (!needs_old && run->runner->transition.drain.outputs == 0 &&
        !(may_be_ahead && loses_marks(run))) {
        migration_release(m);
    }
    return true;
}

/* The same for a checkpoint of the task's own text: finds an earlier version of it that may be ahead. */
static bool plan_same_text(struct run *run)
{
    const struct runner *runner = run->runner;
    const struct task_status *status = &runner->news.status;
    bool is_ahead = status->ahead_version != 0 && layout_tasks(&runner->view.app.layout) == 1 &&
                    update_must_catch_up(&runner->update, &runner->view.app, &status->checkpoint);
    struct weir_error error = {0};
    if (!is_ahead && status->interruptions == 0) {
        return true;
    }
    enum weir_status found = text_fetch_old(run, run->text.sum, &error);
    if (found != WEIR_OK && found != WEIR_NOT_FOUND) {
        run->error = error;
        return false;
    }
    return check_ahead_version(run);
}

/* PHASE_CONSENT. False: as repeats_allowed(). */
static bool ask_consent(struct run *run)
{
    struct runner *runner = run->runner;
    if (!is_same_text(run)) {
        return loss_check_update(run) && check_consent(run) && check_repeats(run);
    }
    const struct common_outputs common = common_outputs_of(run);
    migration_release(&run->migration);
    if ((runner->update.is_rolling_back && runner->update.stops_at_checkpoint &&
         repeats_may_be_ahead(run, UINT32_MAX) && !repeats_allowed(run, runner->old_trouble)) ||
        !repeats_check_interruptions(run, common)) {
        return false;
    }
    runner->news.status.ahead_version = 0;
    return true;
}

/* PHASE_PREPARE, and before a check. False: as rerun_plan(). */
static bool prepare_rebuild(struct run *run, const struct update_facts *facts)
{
    struct migration *m = &run->migration;
    const struct drain *drain = &facts->transition->drain;
    m->has_snapshot = update_needs_snapshot(&run->runner->update, facts);
    if (m->diff.rebuilt > 0) {
        left_out_plan(&run->left_out, &m->diff, drain, &m->old.body.handover,
                      facts->status->checkpoint.time_ms);
    }
    return !facts->rewinds || phase_checks(run_phase(run)) ||
           (drain->outputs != 0 && !facts->planned->rewinds) || rerun_plan(run, facts->planned);
}

/* Of a check, a rebuild, or the first run of a version that needs neither. */
static void set_start(struct run *run, struct position *position)
{
    struct migration *m = &run->migration;
    const struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    bool is_drained = run->runner->transition.drain.outputs != 0;
    if (is_drained && !run->runner->transition.rewinds) {
        position->time_ms = checkpoint->time_ms;
    }
    if (run_phase(run) == PHASE_RUN) {
        migration_release(m);
        return;
    }
    m->time_ms = m->has_snapshot ? checkpoint->snapshot_ms : checkpoint->time_ms;
    CHECK(m->time_ms != 0); /* else a dry run would never end */
    m->resume_ms = position->time_ms > m->time_ms ? position->time_ms : m->time_ms;
    m->reads_input = is_drained || phase_checks(run_phase(run)) || m->diff.rebuilt > 0 ||
                     position->time_ms < m->time_ms;
    if (position->time_ms > m->time_ms) {
        *position = (struct position){.time_ms = m->time_ms};
    }
    trace(TRACE_INFO, "sql",
          "%s: the update keeps the state of %zu operators, and rebuilds that of %zu",
          run->runner->label, m->diff.kept, m->diff.rebuilt);
}

/* Does what the phase needs before any record. False: the run must end. */
static bool enter_phase(struct run *run, const struct update_facts *facts,
                        struct position *position)
{
    const enum update_phase phase = run_phase(run);
    if (phase == PHASE_CONSENT) {
        return ask_consent(run);
    }
    if (phase == PHASE_CANCEL || phase == PHASE_REWRITE) {
        return (phase == PHASE_REWRITE || cancel_drain(run)) &&
               (!run->rebuilds_shared || rewrite_shared(run));
    }
    if ((phase == PHASE_PREPARE || phase_checks(phase)) && !prepare_rebuild(run, facts)) {
        return false;
    }
    if (phase == PHASE_DRAIN) {
        trace(TRACE_INFO, "sql", "%s: draining the old version", run->runner->label);
    } else if (phase == PHASE_DRY_RUN) {
        rerun_begin_dry_run(run);
    } else if (phase_runs_new(phase) && !facts->is_same_text) {
        set_start(run, position);
    }
    return phase == PHASE_PREPARE || phase_runs_new(phase);
}

static struct update_facts task_facts(const struct run *run, enum update_outcome outcome)
{
    struct runner *runner = run->runner;
    return (struct update_facts){.outcome = outcome,
                                 .status = &runner->news.status,
                                 .stored = &runner->view.stored,
                                 .app = &runner->view.app,
                                 .now_ms = runner->view.now_ms,
                                 .old_version = run->migration.old_version};
}

bool transition_begin(struct run *run, struct position *position)
{
    struct runner *runner = run->runner;
    struct update_facts facts = task_facts(run, STEP_DONE);
    if (runner->update.phase != PHASE_PLAN) { /* it has waited */
        (void)update_step(&runner->update, &facts);
    }
    runner->accepts_repeats = run->text.body.repeats_version == run->version;
    facts.is_same_text = is_same_text(run);
    facts.is_writer = runner->task->index < facts.app->layout.writers;
    if (!(facts.is_same_text ? plan_same_text(run) : plan_update(run))) {
        return false;
    }
    const struct transition planned = runner->transition;
    facts.old_version = run->migration.old_version;
    facts.plan = run->text.plan;
    facts.diff = &run->migration.diff;
    facts.planned = &planned;
    facts.transition = &runner->transition;
    facts.snapshot_interval_ms = runner->task->server->snapshot_ms;
    facts.has_had_records = has_had_records(runner);
    facts.loses_marks =
        (facts.is_same_text ? common_outputs_of(run).lose_marks : loses_marks(run)) != 0;
    facts.renews_marks = renews_after(&run->text, facts.old_version) != 0;
    facts.has_later_marks = renews_after(&run->text, 0) != 0;
    *position = facts.is_same_text ? *position : update_position(&facts, &run->text.body.handover);
    facts.rewinds = position->time_ms < facts.status->checkpoint.time_ms;
    /* Neither a recovery nor a drain can be undone, so a version that cannot start takes none. */
    bool recovers = phase_runs_old(update_step(&runner->update, &facts));
    if (!facts.is_same_text && (recovers || planned.drain.outputs != 0) && !targets_exist(run)) {
        return false;
    }
    while (enter_phase(run, &facts, position)) {
        if (phase_runs_new(run_phase(run))) {
            return true;
        }
        facts.rewritten = run->rewritten;
        facts.rebuilds_shared = run->rebuilds_shared;
        facts.needs_dry_run = run->migration.rerun.needs_dry_run;
        facts.is_stopping = atomic_load(&runner->task->stop);
        (void)update_step(&runner->update, &facts);
    }
    return false;
}

/* Of a run of the old version. It notes the trouble. */
static enum update_outcome old_outcome(const struct run *run, bool is_trouble)
{
    struct runner *runner = run->runner;
    const enum weir_status why = run->error.status;
    if (is_trouble && !(run_is_transient(why) && why == run->doubt.status)) {
        (void)snprintf(runner->old_trouble, sizeof(runner->old_trouble),
                       "the old version fails: %.200s", run->error.text);
        return run_is_transient(why) ? STEP_FAILED : STEP_REJECTED;
    }
    if (why == WEIR_OK && !runner->update.stops_at_checkpoint &&
        runner->update.drain != DRAIN_FAILED) {
        runner->old_trouble[0] = '\0';
    }
    return why == WEIR_OK && !run->counts.is_short ? STEP_DONE : STEP_AGAIN;
}

void transition_end(struct run *run, enum update_phase began, bool is_trouble)
{
    struct runner *runner = run->runner;
    enum update_outcome outcome = run->outcome;
    if (outcome == STEP_DONE) {
        outcome = phase_runs_old(began) ? old_outcome(run, is_trouble) : STEP_AGAIN;
    }
    /* A run that has only chosen a phase of the old version leaves it to the next one. */
    if (phase_runs_old(began) || !phase_runs_old(run_phase(run)) || run->error.status != WEIR_OK) {
        const struct update_facts facts = task_facts(run, outcome);
        (void)update_step(&runner->update, &facts);
    }
    if (phase_runs_old(run_phase(run)) && run_phase(run) != PHASE_DRAIN) {
        runner->quiet_outputs = 0; /* it may write rows and then fail */
    }
}
