/* The first run of a task after an update (docs/decisions/0059). It rebuilds the state that has changed,
 * up to the time of the old version's snapshot, and writes a snapshot of both. The next run restores
 * that like any other. Until then the checkpoint stays the old version's, so a failure costs nothing. */
#include "apps/analytics/live/clocks.h"
#include "apps/analytics/live/kept.h"
#include "apps/analytics/live/shape.h"
#include "apps/analytics/server/run.h"
#include "lib/sql/operator/standard.h"

/* A task stores all its rows at each position, so it crashed within one of the first row that is
 * missing. A recovery that is this far beyond that row leaves the backlog to the new version, unless
 * a drain follows: every worker must do that at the same position. Nor does it if each shard is read at
 * its own pace. */
enum { NEW_POSITIONS_MAX = 10 };

static bool find_closed_results(struct run *run)
{
    const struct migration *m = &run->migration;
    const struct handover_update update = migration_update(run, m->time_ms);
    int64_t last_ms[PLAN_STREAMS_MAX];
    course_last_times(buf_bytes(&m->marks), m->old.plan->stream_count, last_ms);
    if (!handover_close(&update, &run->runner->transition.drain, last_ms, &run->course->closed)) {
        return false;
    }
    clocks_link(&m->diff, &run->runner->transition.drain, update.follows_drain);
    if (run->course->options.resume_ms >= m->time_ms && !update.follows_drain) {
        clocks_hold_windows(&m->diff, &run->runner->transition.drain,
                            run->runner->news.status.checkpoint.lacks_rows);
    }
    kept_align_staggers(&m->diff, &run->runner->transition.drain, m->time_ms);
    return true;
}

bool migration_must_replan(struct run *run, const struct plan *old)
{
    struct runner *runner = run->runner;
    for (size_t i = 0; !runner->lacks_starts && i < old->operator_count; i++) {
        if (shape_is_session(old->operators[i]) &&
            session_oldest_start(old->operators[i]) == INT64_MIN) {
            runner->lacks_starts = true;
            runner->update.drain = DRAIN_NONE;
            run->outcome = STEP_AGAIN;
            return true;
        }
    }
    return false;
}

/* False: run.error. */
static bool empty_drained(struct run *run, const struct drain *drain)
{
    const struct runner *runner = run->runner;
    struct migration *m = &run->migration;
    if (run_fetch_text(run, &m->unused, run->version, &run->error) != WEIR_OK) {
        return false;
    }
    if (m->unused.sum != run->text.sum) {
        return false; /* a further update stops this task */
    }
    m->unused_task = task_new(m->unused.plan, &runner->task->server->limits, NULL, NULL);
    if (!m->unused_task) {
        return run_lacks_memory(run);
    }
    course_empty(run->course, drain, &m->diff, m->unused.plan);
    return true;
}

bool migration_save(struct run *run, const struct drain *drain)
{
    const struct migration *m = &run->migration;
    const struct task_migration both = {&m->diff, m->task, m->time_ms, m->resume_ms};
    return (!drain || empty_drained(run, drain)) && run_write_snapshot(run, &both, &run->error);
}

bool migration_is_sound(struct run *run)
{
    const char *failure = run->migration.task ? task_failure(run->migration.task) : NULL;
    failure = failure ? failure : task_failure(run->course->task);
    return !failure || run_fail(run, WEIR_UNAVAILABLE, failure);
}

static void migration_finish(struct run *run)
{
    const struct migration *m = &run->migration;
    struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    const struct transition *transition = &run->runner->transition;
    const struct drain *drain = &transition->drain;
    bool keeps_mismatch;
    if (!check_kept_windows(run, &keeps_mismatch) || !migration_is_sound(run)) {
        return;
    }
    enum update_history own = HISTORY_NONE;
    uint16_t spared = 0;
    if (m->has_snapshot) {
        own = history_of(&m->diff, transition, check_errors(run),
                         layout_is_by_key(&run->runner->view.app.layout));
        spared = history_spares(&m->diff, transition, check_errors(run),
                                checkpoint->from_ms == FROM_MS_DRAINED ? checkpoint->spared
                                                                       : UINT32_MAX);
    }
    const struct past_drains history = replay_history(run, own);
    bool is_undrained = drain->outputs == 0 && !checkpoint_follows_drain(checkpoint);
    if (checkpoint->lacks_rows && is_undrained) {
        clocks_prefer_rebuilt(&m->diff);
    }
    if (!migration_save(run, drain->outputs != 0 ? drain : NULL)) {
        return;
    }
    checkpoint->keeps_mismatch = keeps_mismatch;
    tally_store(run, m->resume_ms);
    repeats_end_wait(run->runner);
    checkpoint->text_sum = run->text.sum;
    checkpoint->drains = history;
    checkpoint->spared = spared;
    checkpoint->snapshot_ms = m->time_ms;
    checkpoint->time_ms = m->resume_ms;
    checkpoint->mismatched = 0;
    checkpoint->attempts = 0;
    if (m->reads_input && run->counts.from_ms < checkpoint->from_ms &&
        checkpoint->from_ms != FROM_MS_DRAINED) {
        checkpoint->from_ms = run->counts.from_ms;
    }
    checkpoint->is_undrained = is_undrained;
    if (drain->outputs != 0 || own != HISTORY_NONE) {
        checkpoint->from_ms = FROM_MS_DRAINED;
    }
}

int64_t migration_from_ms(const struct run *run, int64_t position_ms)
{
    int64_t from_ms = run->counts.from_ms;
    if (course_follows_drain(run->course, position_ms)) {
        return FROM_MS_DRAINED;
    }
    /* Also before all records, but the minimum over all writers still shows another one's drain. */
    return from_ms == FROM_MS_DRAINED || from_ms == FROM_MS_DRAINING ? FROM_MS_DRAINING + 1
                                                                     : from_ms;
}

bool migration_start(struct run *run)
{
    struct migration *m = &run->migration;
    if (phase_runs_old(run_phase(run)) || phase_replays(run_phase(run))) {
        return true;
    }
    if (phase_is_dry(run_phase(run)) && !m->has_snapshot) {
        return rerun_start(run);
    }
    if (m->has_snapshot) {
        m->task = task_new(m->old.plan, &run->runner->task->server->limits, NULL, NULL);
        if (m->task && !run_restore_old(run, m->task, &m->marks)) {
            return false;
        }
        if (m->task && migration_must_replan(run, m->old.plan)) {
            return false;
        }
        if (!m->task || (m->reads_input && !find_closed_results(run))) {
            return run_lacks_memory(run);
        }
        if (checkpoint_follows_drain(&run->runner->news.status.checkpoint) &&
            !drain_inherit_skips(m->old.plan, run->text.plan, &run->runner->transition.pairing) &&
            !repeats_allowed(run, "shared state needs records that were drained before")) {
            return false;
        }
        if (!rerun_start(run) || (run->runner->transition.drain.defers_errors &&
                                  !phase_is_dry(run_phase(run)) && !rerun_drain(run))) {
            return false;
        }
        plan_diff_inherit(&m->diff);
    }
    if (m->reads_input) {
        drain_isolate(&m->diff, &run->runner->transition.drain);
    } else {
        migration_finish(run);
    }
    return m->reads_input;
}

static void finish_recovery(struct run *run, int64_t position_ms)
{
    struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    if (run_write_snapshot(run, NULL, &run->error)) {
        tally_store(run, position_ms);
        /* The text cannot show that the next rows are not its own. */
        if (run->runner->update.is_rolling_back) {
            run->runner->news.status.ahead_version = 0;
        }
        checkpoint->text_sum = checkpoint->text_sum != 0 ? checkpoint->text_sum : run->text.sum;
        checkpoint->is_checked &= position_ms == checkpoint->time_ms;
        checkpoint->mismatched = checkpoint->is_checked ? checkpoint->mismatched : 0;
        checkpoint->snapshot_ms = checkpoint->time_ms = position_ms;
        checkpoint->from_ms = migration_from_ms(run, position_ms);
        checkpoint->attempts = 0;
    }
}

bool migration_continues(struct run *run, int64_t position_ms)
{
    struct migration *m = &run->migration;
    m->new_positions += phase_runs_old(run_phase(run)) && run->course->is_in_order &&
                        run->counts.put > 0 && run->runner->transition.drain.outputs == 0;
    bool is_postponed =
        run_phase(run) == PHASE_RECOVER && run->runner->news.status.checkpoint.is_postponed;
    bool ends_early =
        is_postponed ? run->course->is_halting : m->new_positions >= NEW_POSITIONS_MAX;
    if (position_ms < m->time_ms && !ends_early) {
        return true;
    }
    if (phase_checks(run_phase(run)) && !check_finish(run)) {
        return false;
    }
    if (run_phase(run) == PHASE_DRY_RUN) {
        rerun_end_dry_run(run);
    } else if (phase_replays(run_phase(run))) {
        replay_finish(run);
    } else if (phase_runs_old(run_phase(run))) {
        finish_recovery(run, position_ms);
    } else {
        migration_finish(run);
    }
    return false;
}

void migration_release(struct migration *migration)
{
    rerun_release(&migration->rerun);
    task_free(migration->unused_task);
    text_release(&migration->unused);
    task_free(migration->task);
    text_release(&migration->old);
    arena_release(&migration->diff.arena);
    buf_release(&migration->marks);
    *migration = (struct migration){0};
}
