#include "apps/analytics/live/phase.h"

#include "apps/analytics/live/inputs.h"
#include "apps/analytics/live/kept.h"
#include "base/check.h"

enum { RECOVERY_RETRIES = 5 };

/* A drain that has begun fixes the position. */
bool update_must_catch_up(const struct update *update, const struct scheduled_app *app,
                          const struct checkpoint *checkpoint)
{
    return app->crashed_ms > checkpoint->time_ms && !update->stops_at_checkpoint &&
           checkpoint->from_ms != FROM_MS_DRAINING;
}

struct position update_position(const struct update_facts *f, const struct handover *handover)
{
    const struct checkpoint *checkpoint = &f->status->checkpoint;
    struct position position = {.time_ms = checkpoint->time_ms, .from_ms = checkpoint->from_ms};
    if (f->diff->kept == 0 || f->diff->rebuilt + f->diff->dropped > 0 || f->planned->reroutes) {
        position = handover_position(handover, position);
    }
    /* Rows that it lacks may be older than all that the old version holds. */
    bool needs_all = (f->diff->rebuilt > 0 && checkpoint->lacks_rows) ||
                     plan_diff_needs_all_input(f->diff, position.time_ms < checkpoint->time_ms);
    if (needs_all && position.from_ms != FROM_MS_DRAINED) {
        position.from_ms = 0;
    }
    return position;
}

static bool has_closed_results(const struct update_facts *f)
{
    const struct plan *old = f->diff->before.plan;
    bool holds = f->planned->reroutes;
    for (size_t i = 0; f->diff->dropped > 0 && i < old->operator_count; i++) {
        holds |= old->operators[i]->kind->finish != NULL;
    }
    return holds;
}

bool update_needs_snapshot(const struct update *update, const struct update_facts *f)
{
    return f->plan->has_state && f->status->checkpoint.snapshot_ms != 0 &&
           (f->diff->kept > 0 || f->transition->drain.outputs != 0 || has_closed_results(f) ||
            phase_checks(update->phase) || f->rebuilds_shared);
}

/* ---- the old version ---- */

/* Whether other rows would make it emit those that it holds at other times. */
static bool depends_on_rows(const struct op *op)
{
    return op->awaits_partners || op->has_moving_ends;
}

/* The position up to which the old version must run first; 0: it need not. After a crash, its snapshot
 * lacks the last closed results, and it may have put rows beyond its position. The marks of the outputs
 * hide those unless the update rewinds or renews them.
 *
 * The update may be meant to mend a version that cannot run, so that gets few attempts. Several tasks
 * have recovered before the update: see app_is_settled(). */
static int64_t recovery_position(const struct update *u, const struct update_facts *f)
{
    const struct checkpoint *checkpoint = &f->status->checkpoint;
    const struct transition *transition = f->transition;
    const struct plan_diff *diff = f->diff;
    struct plan *old = diff->before.plan;
    if (!old || u->has_tried_recovery || layout_tasks(&f->app->layout) > 1) {
        return 0;
    }
    const bool is_behind = update_must_catch_up(u, f->app, checkpoint);
    if (f->loses_marks && is_behind) {
        return f->app->crashed_ms;
    }
    bool needs_snapshot = transition->needs_snapshot || checkpoint_next_replay(checkpoint) ||
                          f->status->defers_errors;
    /* Else the new version would replay the records since the snapshot, and could fail on other ones. */
    bool replays = transition->checked != 0 ||
                   (diff->rebuilt > 0 && shape_find(old, depends_on_rows)) ||
                   (diff->kept > 0 && (diff->rebuilt > 0 || inputs_differ(old, f->plan)));
    if (diff->dropped == 0 && !has_closed_results(f) && !needs_snapshot && !replays) {
        return 0;
    }
    if (is_behind &&
        (f->rewinds || f->renews_marks || needs_snapshot || checkpoint->time_ms == 0)) {
        return f->app->crashed_ms;
    }
    if (f->status->defers_errors && diff->kept == 0 && transition->drain.outputs == 0 &&
        checkpoint->snapshot_ms == checkpoint->time_ms) {
        return checkpoint->time_ms + 1; /* it emits them, since its snapshot may not be used */
    }
    bool may_lack_marks = transition->errors.all != 0 || f->has_later_marks;
    needs_snapshot |= has_closed_results(f) && ((f->rewinds && may_lack_marks) ||
                                                task_needs_snapshots(old, f->snapshot_interval_ms));
    return (needs_snapshot || replays) && checkpoint->snapshot_ms < checkpoint->time_ms
               ? checkpoint->time_ms
               : 0;
}

static enum update_phase recover(struct update *u, const struct update_facts *f, int64_t until_ms)
{
    const struct checkpoint *checkpoint = &f->status->checkpoint;
    u->old_version = f->old_version;
    u->until_ms = until_ms;
    return checkpoint_next_replay(checkpoint) && checkpoint->text_sum != 0 ? PHASE_REPLAY_OLD
                                                                           : PHASE_RECOVER;
}

static void end_recovery(struct update *u, const struct update_facts *f)
{
    if (f->outcome == STEP_DONE || f->outcome == STEP_AGAIN) {
        u->has_tried_recovery = f->outcome == STEP_DONE && u->phase == PHASE_RECOVER;
    } else if (f->outcome == STEP_REJECTED || u->recovery_retries++ >= RECOVERY_RETRIES) {
        u->has_tried_recovery = u->until_ms <= f->status->checkpoint.time_ms;
        u->stops_at_checkpoint |= !u->has_tried_recovery;
    }
}

/* The old version gets another attempt. If it is to catch up, the schedule must have the flag and the
 * limit first, to know how far a crash may have left rows. */
static enum update_phase hold(struct update *u, const struct update_facts *f)
{
    const int64_t limit_ms = f->app->limit_ms;
    u->has_tried_recovery = u->stops_at_checkpoint = false;
    u->drain = u->drain == DRAIN_DONE ? DRAIN_DONE : DRAIN_NONE;
    /* A drain fixes the position, and several tasks must all change at the same one. */
    if (f->outcome == STEP_HELD || layout_tasks(&f->app->layout) > 1 ||
        f->status->checkpoint.is_checked) {
        return PHASE_WAIT;
    }
    f->status->wanted_ms = f->now_ms;
    f->status->checkpoint.is_postponed = true;
    return f->stored->is_postponed && limit_ms > f->now_ms - MS_MINUTE && f->old_version != 0
               ? recover(u, f, limit_ms < f->now_ms ? limit_ms : f->now_ms)
               : PHASE_WAIT;
}

/* ---- the steps ---- */

/* A return to the same text may have given the outputs new marks. */
static enum update_phase after_same_text(struct update *u, const struct update_facts *f)
{
    const struct checkpoint *checkpoint = &f->status->checkpoint;
    if (u->is_rolling_back && f->stored->time_ms < checkpoint->time_ms) {
        return PHASE_STORE; /* else another worker would let the old version write this one's rows again */
    }
    if (f->loses_marks && f->status->ahead_version != 0 && layout_tasks(&f->app->layout) == 1 &&
        update_must_catch_up(u, f->app, checkpoint)) {
        u->is_rolling_back = true;
        return recover(u, f, f->app->crashed_ms);
    }
    return PHASE_CONSENT;
}

static enum update_phase after_plan(struct update *u, const struct update_facts *f)
{
    struct checkpoint *checkpoint = &f->status->checkpoint;
    const int64_t until_ms = recovery_position(u, f);
    if (until_ms != 0) {
        return recover(u, f, until_ms);
    }
    const uint32_t unchecked = f->transition->checked & ~(uint32_t)checkpoint->mismatched;
    if (unchecked != 0 && f->has_had_records && checkpoint->snapshot_ms != checkpoint->time_ms) {
        checkpoint->mismatched |= (uint16_t)unchecked; /* there is nothing to compare with */
        return PHASE_PLAN;
    }
    return PHASE_CONSENT;
}

/* A drain needs a snapshot that covers every row which was put. That must be stored first, so that another
 * worker would drain the same rows. */
static enum update_phase drain_or_prepare(struct update *u, const struct update_facts *f)
{
    struct checkpoint *checkpoint = &f->status->checkpoint;
    const uint32_t outputs = f->transition->drain.outputs;
    if (outputs == 0) {
        return f->planned->drain.outputs != 0 ? PHASE_CANCEL : PHASE_PREPARE;
    }
    if (checkpoint->time_ms == 0 || checkpoint->snapshot_ms != checkpoint->time_ms ||
        update_must_catch_up(u, f->app, checkpoint) || u->drain == DRAIN_FAILED ||
        (outputs & f->rewritten) != 0) {
        return PHASE_CANCEL;
    }
    if (checkpoint->from_ms != FROM_MS_DRAINED) {
        checkpoint->from_ms = FROM_MS_DRAINING; /* the coordinator then holds further updates */
    }
    checkpoint->is_checked = true;
    if (u->drain == DRAIN_DONE) {
        return PHASE_PREPARE;
    }
    u->old_version = f->old_version;
    u->until_ms = checkpoint->time_ms;
    bool is_stored = f->stored->is_checked && f->stored->snapshot_ms == checkpoint->snapshot_ms &&
                     f->stored->from_ms == checkpoint->from_ms &&
                     f->stored->mismatched == checkpoint->mismatched;
    return is_stored && !f->is_stopping ? PHASE_DRAIN : PHASE_STORE;
}

static bool shared_could_differ(const struct update_facts *f)
{
    return f->diff->rebuilt > 0 && f->status->checkpoint.snapshot_ms != 0 &&
           kept_shared_differs(f->diff, &f->transition->drain, REBUILT_NOT_YET);
}

static enum update_phase after_consent(struct update *u, const struct update_facts *f)
{
    const struct checkpoint *checkpoint = &f->status->checkpoint;
    if (f->is_same_text && f->is_writer && app_has_fallback(f->app) &&
        checkpoint->snapshot_ms == 0) {
        return PHASE_SPLIT;
    }
    if (f->is_same_text) {
        return checkpoint_next_replay(checkpoint) ? PHASE_REPLAY : PHASE_RUN;
    }
    bool is_decided = u->checked_ms == checkpoint->time_ms || checkpoint->mismatched != 0 ||
                      checkpoint->is_checked;
    bool is_checkable = f->transition->checked != 0 && f->plan->has_state &&
                        checkpoint->snapshot_ms == checkpoint->time_ms;
    if (!is_decided && checkpoint->snapshot_ms != 0 && (is_checkable || shared_could_differ(f))) {
        return f->rewinds || f->transition->drain.outputs != 0 ? PHASE_CHECK
                                                               : PHASE_CHECKED_REBUILD;
    }
    return f->rebuilds_shared ? PHASE_REWRITE : drain_or_prepare(u, f);
}

static enum update_phase choose(struct update *u, const struct update_facts *f)
{
    const struct checkpoint *checkpoint = &f->status->checkpoint;
    if (f->outcome == STEP_HELD || f->outcome == STEP_POSTPONED) {
        return hold(u, f);
    }
    if (u->phase == PHASE_DRAIN) {
        u->has_tried_recovery &= f->outcome != STEP_AGAIN;
        u->drain = f->outcome == STEP_DONE       ? DRAIN_DONE
                   : f->outcome == STEP_REJECTED ? DRAIN_FAILED
                                                 : DRAIN_NONE;
    } else if (phase_runs_old(u->phase)) {
        end_recovery(u, f);
    }
    if (f->outcome != STEP_DONE) {
        return PHASE_PLAN;
    }
    if (u->phase == PHASE_PLAN) {
        return f->is_same_text ? after_same_text(u, f) : after_plan(u, f);
    }
    if (u->phase == PHASE_CONSENT) {
        return after_consent(u, f);
    }
    if (u->phase == PHASE_REWRITE) {
        return drain_or_prepare(u, f);
    }
    if (u->phase == PHASE_CANCEL) {
        bool is_decided = checkpoint->keeps_mismatch || u->rechecked_ms == checkpoint->time_ms;
        return !is_decided && shared_could_differ(f) ? PHASE_RECHECK : PHASE_PREPARE;
    }
    if (u->phase == PHASE_PREPARE) {
        bool migrates =
            update_needs_snapshot(u, f) || (f->diff->restated != 0 && checkpoint->time_ms != 0);
        return f->needs_dry_run ? PHASE_DRY_RUN : migrates ? PHASE_REBUILD : PHASE_RUN;
    }
    return PHASE_PLAN;
}

static void check_invariants(const struct update *u, const struct update_facts *f)
{
    const struct checkpoint *checkpoint = &f->status->checkpoint;
    if (phase_runs_old(u->phase)) {
        CHECK(u->old_version != 0);
        CHECK(u->until_ms != 0);
        CHECK(u->until_ms >= checkpoint->time_ms || checkpoint->is_postponed);
        CHECK(u->phase == PHASE_DRAIN || layout_tasks(&f->app->layout) == 1);
    }
    if (u->phase == PHASE_DRAIN) { /* any worker would drain the same rows */
        CHECK(u->drain == DRAIN_NONE);
        CHECK(f->stored->is_checked);
        CHECK(f->stored->snapshot_ms == u->until_ms);
    }
    if (phase_checks(u->phase)) {
        CHECK(checkpoint->snapshot_ms != 0);
    }
    if (u->phase >= PHASE_CHECK && u->phase <= PHASE_REBUILD) {
        CHECK(!f->is_same_text);
    }
    /* The new version stores nothing while the old one holds rows that it must drain. */
    if (u->phase >= PHASE_CHECKED_REBUILD && !f->is_same_text) {
        CHECK(f->transition->drain.outputs == 0 || u->drain == DRAIN_DONE);
    }
}

enum update_phase update_step(struct update *update, const struct update_facts *facts)
{
    update->phase = choose(update, facts);
    check_invariants(update, facts);
    return update->phase;
}

void update_note_check(struct update *update, struct checkpoint *checkpoint, uint32_t mismatched)
{
    CHECK(phase_checks(update->phase));
    if (update->phase == PHASE_RECHECK) {
        update->rechecked_ms = checkpoint->time_ms;
        return;
    }
    checkpoint->mismatched = (uint16_t)mismatched;
    update->checked_ms = mismatched == 0 ? checkpoint->time_ms : 0;
    update->has_tried_recovery &=
        mismatched == 0; /* after a crash, a drain needs a later position */
}
