/* `update` and `scale` check that no state is lost, but records can expire before the change takes effect. So
 * the workers check again (docs/decisions/0154). */
#include <stdio.h>

#include "apps/analytics/prepare/prepare.h"
#include "apps/analytics/server/run.h"
#include "base/minmax.h"

static enum weir_status find_loss_in(struct server *server, const struct app_text *old,
                                     const struct plan_diff *diff,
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
    return forecast_loss(&p, diff, &at, out_loses, error);
}

enum weir_status loss_find(struct server *server, const struct app_text *text,
                           const struct checkpoint *checkpoint, bool *out_loses,
                           struct weir_error *error)
{
    struct plan_diff diff = {.before.plan = text->plan, .after.plan = text->plan};
    enum weir_status status = plan_diff(&diff, false)
                                  ? find_loss_in(server, text, &diff, checkpoint, out_loses, error)
                                  : WEIR_NO_MEMORY;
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
           (body->loss_version > old_version && is_update_recent(body, now_ms));
}

/* An update is compared with the version before it, which may never have run. */
static bool needs_new_check(const struct run *run)
{
    const struct definition_body *body = &run->text.body;
    const struct migration *m = &run->migration;
    bool rereads = m->diff.rebuilt > 0 || run->runner->transition.rewinds;
    const int64_t now_ms = run->runner->view.now_ms;
    return rereads && !loss_is_accepted(body, m->old_version, now_ms) &&
           (run->version > m->old_version + 1 || !is_update_recent(body, now_ms));
}

bool loss_check_update(struct run *run)
{
    const struct checkpoint *checkpoint = &run->runner->news.status.checkpoint;
    const struct migration *m = &run->migration;
    bool loses = checkpoint->is_postponed;
    if (!m->old.plan || checkpoint->is_checked || (loses && checkpoint->keeps_mismatch)) {
        return true;
    }
    struct weir_error error = {0};
    if (!loses && checkpoint->snapshot_ms != 0 && needs_new_check(run) &&
        find_loss_in(run->runner->task->server, &m->old, &m->diff, checkpoint, &loses, &error) !=
            WEIR_OK) {
        run->error = error;
        return false;
    }
    if (loses) {
        run_wait_for_update(run, LOSS_CAUSE, LOSS_WAYS_OUT);
    }
    return !loses;
}

void loss_report_rebuild(struct run *run)
{
    struct runner *runner = run->runner;
    const struct checkpoint *checkpoint = &runner->news.status.checkpoint;
    const struct scheduled_app *app = &runner->view.app;
    bool has_new_keys = app->epoch_ms != 0 && app->epoch_ms == checkpoint->time_ms &&
                        !app_has_fallback(app) && !run->migration.is_recovery &&
                        run->text.body.loss_version != run->version;
    bool had_snapshot = snapshot_ref_decode(checkpoint->snapshot).generation != 0, loses = false;
    if (checkpoint->text_sum == run->text.sum && (has_new_keys || had_snapshot) &&
        loss_find(runner->task->server, &run->text, checkpoint, &loses, &(struct weir_error){0}) ==
            WEIR_OK &&
        loses) {
        (void)snprintf(
            runner->left_out, sizeof(runner->left_out),
            "its state was rebuilt without a snapshot, and may lack records that have expired");
        tally_start_warning(runner);
    }
}
