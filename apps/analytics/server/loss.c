/* `update` checks that no state is lost, but records can expire before the change takes effect. So
 * the workers check again (docs/decisions/0154). */
#include "apps/analytics/live/shape.h"
#include "apps/analytics/server/run.h"
#include "base/clock.h"
#include "base/minmax.h"

enum { ALWAYS_RETAINED_MS = 50 * MS_MINUTE }; /* the shortest retention, with a margin */
enum { WARNING_PATIENCE_MS = 30000 };
#define REBUILT(when) "its state was rebuilt " when ", and may lack records that have expired"

static enum weir_status find_loss_in(struct server *server, const struct app_text *old,
                                     const struct plan_diff *diff, const bool *drained,
                                     const struct checkpoint *checkpoint, bool *out_loses,
                                     struct weir_error *error)
{
    const struct definition_report at = {.time_ms = checkpoint->time_ms,
                                         .from_ms = checkpoint->from_ms,
                                         .is_undrained = checkpoint->is_undrained};
    (void)pthread_mutex_lock(&server->lock);
    const uint64_t scheduled_ms = (uint64_t)server->log.schedule.time_ms;
    (void)pthread_mutex_unlock(&server->lock);
    const struct preparation p = {
        .client = server->client,
        .timeout_ms = RUN_CALL_MS,
        .old = &old->body,
        .now_ms = (int64_t)max_u64(scheduled_ms, worker_time_ms(server->process))};
    if (p.now_ms < old->body.since_ms + MS_MINUTE) {
        *out_loses = false; /* it loses no more than if it had been started now */
        return WEIR_OK;
    }
    return forecast_loss(&p, diff, &at, drained, out_loses, error);
}

enum weir_status loss_find(struct server *server, const struct app_text *text,
                           const struct checkpoint *checkpoint, bool *out_loses,
                           struct weir_error *error)
{
    struct plan_diff diff = {.before.plan = text->plan, .after.plan = text->plan};
    enum weir_status status = plan_diff(&diff, false) ? find_loss_in(server, text, &diff, NULL,
                                                                     checkpoint, out_loses, error)
                                                      : call_lacks_memory(error);
    arena_release(&diff.arena);
    return status;
}

static bool is_update_recent(const struct definition_body *body, int64_t now_ms)
{
    return now_ms <= body->lossless_ms + MS_MINUTE;
}

bool loss_is_accepted(const struct definition_body *body, uint32_t old_version, int64_t now_ms)
{
    return body->lossless_ms == 0 ||
           (body->lossy_update > old_version && is_update_recent(body, now_ms));
}

/* For a rebuild of all the run's own state. False: run.error. */
static bool find_own_loss(struct run *run, bool *out_loses)
{
    const struct runner *runner = run->runner;
    run->doubt.status = loss_find(runner->task->server, &run->text, &runner->news.status.checkpoint,
                                  out_loses, &run->doubt);
    return run->doubt.status == WEIR_OK || run_fail_in_doubt(run);
}

/* Marks the operators whose rows all of their outputs get from the drain, and so from the snapshot. */
static void mark_drained_only(struct plan *old, const struct drain *drain, bool *marks)
{
    uint16_t feeds_others[PLAN_OPERATORS_MAX] = {0};
    for (size_t i = 0; i < old->output_count; i++) {
        if (!(drain->old_outputs >> i & 1)) {
            shape_mark_feeders(old, &old->outputs[i], 1, feeds_others);
        }
    }
    for (size_t i = 0; i < old->operator_count; i++) {
        marks[i] = drain->closes[i] && feeds_others[i] == 0;
    }
}

/* False: run.error. */
static bool find_update_loss(struct run *run, bool *out_loses)
{
    const struct runner *runner = run->runner;
    const struct migration *m = &run->migration;
    struct checkpoint checkpoint = runner->news.status.checkpoint;
    struct weir_error error = {0};
    if (checkpoint.from_ms == FROM_MS_DRAINING) {
        checkpoint.from_ms = runner->undrained_from_ms != 0 ? runner->undrained_from_ms
                                                            : run->text.body.handover.state_from_ms;
    }
    bool drained[PLAN_OPERATORS_MAX] = {0};
    if (checkpoint.is_checked && checkpoint.snapshot_ms != 0 &&
        runner->update.drain != DRAIN_FAILED) {
        mark_drained_only(m->old.plan, &runner->transition.drain, drained);
    }
    if ((m->diff.rebuilt > 0 || runner->transition.rewinds) &&
        find_loss_in(runner->task->server, &m->old, &m->diff, drained, &checkpoint, out_loses,
                     &error) != WEIR_OK) {
        run->error = error;
        return false;
    }
    return true;
}

/* An update is compared with the version before it, which may never have run. */
static bool needs_new_check(const struct run *run)
{
    const struct definition_body *body = &run->text.body;
    const uint32_t old_version = run->migration.old_version;
    const int64_t now_ms = run->runner->view.now_ms;
    return !loss_is_accepted(body, old_version, now_ms) &&
           (run->version > old_version + 1 || !is_update_recent(body, now_ms));
}

bool loss_check_update(struct run *run)
{
    const struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    bool loses = checkpoint->is_postponed;
    if (checkpoint->from_ms != FROM_MS_DRAINING) {
        run->runner->undrained_from_ms = checkpoint->from_ms;
    }
    if (!run->migration.old.plan || (loses && checkpoint->keeps_mismatch)) {
        return true;
    }
    if (!loses && checkpoint->snapshot_ms != 0 && needs_new_check(run) &&
        !find_update_loss(run, &loses)) {
        return false;
    }
    if (loses) {
        run_wait_for_update(run, LOSS_CAUSE, LOSS_WAYS_OUT);
    }
    return !loses;
}

bool loss_check_without_text(struct run *run)
{
    struct runner *runner = run->runner;
    bool loses = false;
    if (runner->news.status.checkpoint.time_ms != 0 && !find_own_loss(run, &loses)) {
        return false;
    }
    if (loses && run->text.body.lossless_ms != 0) {
        run_wait_for_update(run, LOSS_CAUSE, LOSS_WAYS_OUT);
        return false;
    }
    runner->loses_state |= loses;
    return true;
}

/* ---- warnings ---- */

/* After run.error in a lookup that only decides on a warning. The task may not need the shard that is silent,
 * so it does not wait for long. False: the next run asks again. */
static bool assume_loss(struct run *run, bool *out_loses)
{
    struct runner *runner = run->runner;
    const uint64_t now_ms = clock_steady_ms();
    runner->doubted_ms = runner->doubted_ms != 0 ? runner->doubted_ms : now_ms;
    *out_loses = now_ms - runner->doubted_ms >= WARNING_PATIENCE_MS;
    if (*out_loses) {
        run->error = run->doubt = (struct weir_error){0};
    }
    return *out_loses;
}

/* Whether its task has had records, and no snapshot has them. */
static bool lacks_snapshot(const struct checkpoint *checkpoint)
{
    return checkpoint->snapshot_ms == 0 &&
           (checkpoint->has_backlog || snapshot_ref_decode(checkpoint->snapshot).generation != 0);
}

bool loss_note_update(struct run *run)
{
    struct runner *runner = run->runner;
    const struct definition_body *body = &run->text.body;
    bool loses = false;
    const struct checkpoint *checkpoint = &runner->news.status.checkpoint;
    bool is_unforeseen = body->lossless_ms == 0 && body->loss_version <= run->migration.old_version;
    if ((is_unforeseen || lacks_snapshot(checkpoint)) && checkpoint->time_ms != 0 &&
        !find_update_loss(run, &loses) && !assume_loss(run, &loses)) {
        return false;
    }
    runner->loses_state |= loses;
    return true;
}

void loss_report_update(struct runner *runner)
{
    if (runner->loses_state) {
        runner->loses_state = false;
        tally_start_warning(runner, REBUILT("for an update"));
    }
}

bool loss_report_backlog(struct run *run)
{
    struct runner *runner = run->runner;
    const struct checkpoint *checkpoint = &runner->news.status.checkpoint;
    struct input_times inputs = {0};
    bool loses = false;
    if (checkpoint_is_unsaved(checkpoint) &&
        runner->view.now_ms - checkpoint->snapshot_ms >= ALWAYS_RETAINED_MS &&
        !run_find_input_times(run, &inputs) && !assume_loss(run, &loses)) {
        return false;
    }
    if (loses || inputs.retained_ms > checkpoint->snapshot_ms) {
        runner->loses_state |= phase_runs_old(run_phase(run));
        tally_start_warning(runner, REBUILT("from an older snapshot"));
    }
    return true;
}

bool loss_report_rebuild(struct run *run)
{
    struct runner *runner = run->runner;
    const struct checkpoint *checkpoint = &runner->news.status.checkpoint;
    const struct scheduled_app *app = &runner->view.app;
    bool has_new_keys = app->epoch_ms != 0 && app->epoch_ms == checkpoint->time_ms &&
                        !phase_runs_old(run_phase(run)) &&
                        run->text.body.loss_version != run->version;
    bool loses = false;
    if (checkpoint->text_sum == run->text.sum && (has_new_keys || lacks_snapshot(checkpoint)) &&
        !find_own_loss(run, &loses) && !assume_loss(run, &loses)) {
        return false;
    }
    if (loses) {
        tally_start_warning(runner, REBUILT("without a snapshot"));
    }
    return true;
}
