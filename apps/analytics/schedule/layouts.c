/* When an application switches to its next layout, and what the new tasks inherit. */
#include <stdlib.h>

#include "apps/analytics/schedule/internal.h"
#include "base/check.h"

bool layout_is_valid(const struct layout *layout)
{
    uint32_t writers_max = layout->readers > 0 ? COMPUTE_TASKS_MAX : APPLICATION_TASKS_MAX;
    return layout->writers >= 1 && layout->writers <= writers_max &&
           layout->readers <= READ_TASKS_MAX;
}

struct checkpoint app_checkpoint(const struct scheduled_app *app)
{
    const struct checkpoint *last = &app->tasks[0].status.checkpoint;
    int64_t from_ms = last->from_ms;
    bool lacks_rows = last->lacks_rows, keeps_mismatch = last->keeps_mismatch;
    bool follows_drain = checkpoint_follows_drain(last);
    uint16_t spared = last->spared;
    for (uint32_t i = 1; i < app->layout.writers; i++) {
        const struct checkpoint *other = &app->tasks[i].status.checkpoint;
        spared &= other->text_sum == last->text_sum ? other->spared : 0;
        last = other->time_ms < last->time_ms ? other : last;
        from_ms = other->from_ms < from_ms ? other->from_ms : from_ms;
        lacks_rows |= other->lacks_rows;
        keeps_mismatch |= other->keeps_mismatch;
        follows_drain |= checkpoint_follows_drain(other);
    }
    return (struct checkpoint){.time_ms = last->time_ms,
                               .from_ms = from_ms,
                               .text_sum = last->text_sum,
                               .is_undrained = from_ms == FROM_MS_DRAINED && !follows_drain,
                               .spared = spared,
                               .lacks_rows = lacks_rows,
                               .keeps_mismatch = keeps_mismatch};
}

static bool is_changing(const struct scheduled_app *app)
{
    return app->next.number != 0 && app->is_prepared;
}

static bool moves_keys(const struct scheduled_app *app)
{
    const struct layout *now = &app->layout, *next = &app->next;
    return is_changing(app) && (layout_is_by_key(now) || layout_is_by_key(next)) &&
           (now->writers != next->writers || memcmp(now->keys, next->keys, sizeof(now->keys)) != 0);
}

/* A checkpoint of another text does not count: the new text may go back behind it. */
static bool is_at_limit(const struct scheduled_app *app)
{
    const struct checkpoint last = app_checkpoint(app);
    return last.time_ms >= app->limit_ms &&
           (last.time_ms == 0 || last.text_sum == app->profile.text_sum);
}

static bool is_draining(const struct scheduled_app *app)
{
    return is_changing(app) && (!moves_keys(app) || app->is_forced || is_at_limit(app));
}

bool app_task_can_run(const struct scheduled_app *app, uint32_t task)
{
    return !is_draining(app) &&
           (task < app->layout.writers || app->tasks[task].status.checkpoint.time_ms != 0);
}

bool app_key_move_is_stalled(const struct scheduled_app *app)
{
    bool is_stalled = false;
    for (uint32_t i = 0; i < layout_tasks(&app->layout); i++) {
        is_stalled |= app->tasks[i].worker == 0 || task_is_blocked(&app->tasks[i].status);
    }
    return is_stalled && moves_keys(app) && !is_draining(app);
}

bool app_rebuilds_keys(const struct scheduled_app *app)
{
    bool rebuilds = false;
    for (uint32_t i = 0; i < app->layout.writers; i++) {
        const struct checkpoint *checkpoint = &app->tasks[i].status.checkpoint;
        rebuilds |= checkpoint->has_new_keys && checkpoint->snapshot_ms < checkpoint->time_ms;
    }
    return rebuilds && !app_has_fallback(app);
}

bool app_is_unsaved(const struct scheduled_app *app)
{
    bool is_unsaved = app_rebuilds_keys(app);
    for (uint32_t i = 0; i < app->layout.writers; i++) {
        is_unsaved |= checkpoint_is_unsaved(&app->tasks[i].status.checkpoint);
    }
    return is_unsaved;
}

/* No task gets a second lease for this, so that a stop also ends one that crashes its workers. */
bool app_is_finishing(const struct scheduled_app *app)
{
    const bool rebuilds = app_rebuilds_keys(app);
    bool is_finishing = rebuilds || (layout_is_by_key(&app->layout) && !is_at_limit(app));
    for (uint32_t i = 0; i < layout_tasks(&app->layout); i++) {
        const struct scheduled_task *task = &app->tasks[i];
        bool runs = task->worker != 0 || (rebuilds && task->leased_ms == 0);
        is_finishing &= runs && !task_is_blocked(&task->status) && !task->status.has_gap;
    }
    return is_finishing;
}

bool app_is_settled(const struct scheduled_app *app)
{
    bool is_settled = is_at_limit(app);
    for (uint32_t i = 0; i < app->layout.writers; i++) {
        const struct task_status *status = &app->tasks[i].status;
        int64_t snapshot_ms = status->checkpoint.snapshot_ms;
        bool needs_none = snapshot_ms == 0 && status->start_ms != 0; /* only its run can tell */
        is_settled &= status->wanted_ms == 0 && (needs_none || snapshot_ms >= app->limit_ms);
    }
    return is_settled;
}

/* Whether all the input of each new writer belonged to one old writer. */
static bool inherits_checkpoints(const struct scheduled_app *app)
{
    const struct layout *now = &app->layout, *next = &app->next;
    bool is_by_shard = now->readers == 0 && now->writers > 1;
    return is_by_shard ? next->writers % now->writers == 0 &&
                             memcmp(now->shards, next->shards, sizeof(now->shards)) == 0
                       : !moves_keys(app);
}

/* No worker up to bc0af23f reports such a reach, so their entries keep their effect. */
bool app_is_splitting(const struct scheduled_app *app)
{
    return moves_keys(app) && app->profile.reach_ms == INT64_MAX &&
           app->next.version == app->layout.version && app->limit_ms != 0 &&
           !app_has_fallback(app) && app->layout.writers <= COMPUTE_TASKS_MAX;
}

static void keep_fallback(struct scheduled_app *app)
{
    app->fallback =
        (struct fallback){.layout = app->layout, .epoch = app->epoch, .epoch_ms = app->epoch_ms};
    for (uint32_t i = 0; i < app->layout.writers; i++) {
        app->fallback.checkpoints[i] = app->tasks[i].status.checkpoint;
    }
}

bool app_migrates_after_drain(const struct scheduled_app *app)
{
    bool migrates = false, has_drained = false;
    for (uint32_t i = 0; i < app->layout.writers; i++) {
        const struct checkpoint *own = &app->tasks[i].status.checkpoint;
        migrates |= own->text_sum != app->profile.text_sum;
        has_drained |= own->from_ms == FROM_MS_DRAINING || checkpoint_follows_drain(own) ||
                       (own->from_ms == FROM_MS_DRAINED && own->is_checked);
    }
    return migrates && has_drained && app->profile.division != DIVISION_UNKNOWN;
}

/* For the writers of the next layout. A writer with a checkpoint of an earlier text has not passed it. */
static uint32_t next_interruptions(const struct scheduled_app *app)
{
    uint32_t bits = 0;
    bool has_run = false;
    for (uint32_t i = 0; i < app->layout.writers; i++) {
        bits |= app->tasks[i].status.interruptions;
        has_run |= app->tasks[i].status.checkpoint.text_sum == app->profile.text_sum;
    }
    if (app->next.version == app->layout.version) {
        return bits;
    }
    if (layout_is_by_key(&app->layout) && has_run && !is_at_limit(app)) {
        bits |= moves_keys(app) ? INTERRUPTED_KEY_MOVE : INTERRUPTED_WRITERS;
    }
    return app_migrates_after_drain(app) ? bits | INTERRUPTED_DRAIN : bits;
}

static uint32_t next_ahead_version(const struct scheduled_app *app)
{
    for (uint32_t i = 0; i < app->layout.writers; i++) {
        if (app->tasks[i].status.ahead_version != 0) {
            return app->tasks[i].status.ahead_version;
        }
    }
    bool is_ahead = app->crashed_ms != 0 || next_interruptions(app) != 0;
    return is_ahead && app->next.version != app->layout.version ? app->layout.version : 0;
}

/* A writer whose drain has failed still holds its rows, so a replay for all keys would lose them. */
static struct past_drains common_drains(const struct scheduled_app *app)
{
    const struct checkpoint *first = &app->tasks[0].status.checkpoint;
    for (uint32_t i = 1; i < app->layout.writers; i++) {
        const struct checkpoint *other = &app->tasks[i].status.checkpoint;
        if (other->text_sum != first->text_sum ||
            memcmp(&other->drains, &first->drains, sizeof(first->drains)) != 0) {
            return (struct past_drains){0};
        }
    }
    return first->drains;
}

/* Whether the writers hold state that needs snapshots. */
static bool has_state(const struct scheduled_app *app)
{
    bool found = false;
    for (uint32_t i = 0; i < app->layout.writers; i++) {
        const struct checkpoint *checkpoint = &app->tasks[i].status.checkpoint;
        found |=
            checkpoint->snapshot_ms != 0 || checkpoint->has_backlog || checkpoint->has_new_keys;
    }
    return found;
}

static bool switch_layout(struct scheduled_app *app)
{
    struct scheduled_task *tasks = calloc(layout_tasks(&app->next), sizeof(*tasks));
    if (!tasks || !tallies_hand_over(app, inherits_checkpoints(app), tasks)) {
        free(tasks);
        return false;
    }
    struct checkpoint last = app_checkpoint(app);
    last.drains = common_drains(app);
    last.has_new_keys = moves_keys(app) && has_state(app);
    CHECK(app->next.writers > 0);
    bool falls_back = app->next.writers == app->fallback.layout.writers;
    for (uint32_t i = 0; i < app->next.writers; i++) {
        struct task_status *status = &tasks[i].status;
        status->checkpoint = falls_back ? app->fallback.checkpoints[i]
                             : inherits_checkpoints(app)
                                 ? app->tasks[i % app->layout.writers].status.checkpoint
                                 : last;
        if (falls_back) { /* a saved fallback lacks them */
            status->checkpoint.drains = last.drains;
        }
        if (app->next.version != app->layout.version) {
            status->checkpoint.mismatched = 0;
            status->checkpoint.is_checked = status->checkpoint.is_postponed = false;
            status->checkpoint.keeps_mismatch &=
                status->checkpoint.text_sum == app->profile.text_sum;
        }
        status->time_ms = status->checkpoint.time_ms;
        status->interruptions = next_interruptions(app);
        status->ahead_version = next_ahead_version(app);
    }
    for (uint32_t i = 0; i < app->layout.writers; i++) {
        tasks[0].status.may_repeat |= app->tasks[i].status.may_repeat;
        tasks[0].status.has_left_out |= app->tasks[i].status.has_left_out;
        tasks[i % app->next.writers].status.defers_errors |= app->tasks[i].status.defers_errors;
    }
    if (falls_back) {
        app->epoch = app->fallback.epoch;
        app->epoch_ms = app->fallback.epoch_ms;
        app->fallback = (struct fallback){0};
    } else if (moves_keys(app)) {
        if (app_is_splitting(app)) {
            keep_fallback(app);
        }
        app->epoch = app->next.number;
        app->epoch_ms = last.time_ms;
        if (!is_at_limit(app)) { /* the ends of one writer would hide rows of another */
            memset(app->ends, 0, sizeof(app->ends));
        }
    }
    if (app->next.version != app->layout.version) {
        app->profile.division = DIVISION_UNKNOWN;
    }
    free(app->tasks);
    app->tasks = tasks;
    app->layout = app->next;
    app->next = (struct layout){0};
    return true;
}

/* The slowest writer sets the limit, so that all can reach it soon. Readers start where the writer
 * that needs the oldest rows does. */
static void follow_writers(struct scheduled_app *app)
{
    int64_t wanted_ms = INT64_MAX, start_ms = INT64_MAX;
    bool is_rebuilt = app_has_fallback(app);
    for (uint32_t i = 0; i < app->layout.writers; i++) {
        const struct task_status *status = &app->tasks[i].status;
        wanted_ms = status->wanted_ms < wanted_ms ? status->wanted_ms : wanted_ms;
        start_ms = status->start_ms < start_ms ? status->start_ms : start_ms;
        is_rebuilt &= status->checkpoint.snapshot_ms != 0;
    }
    if (is_rebuilt) {
        app->fallback = (struct fallback){0};
    }
    if (!moves_keys(app) && wanted_ms > app->limit_ms) {
        app->limit_ms = wanted_ms;
    }
    for (uint32_t i = app->layout.writers; i < layout_tasks(&app->layout); i++) {
        struct checkpoint *checkpoint = &app->tasks[i].status.checkpoint;
        checkpoint->time_ms = checkpoint->time_ms != 0 ? checkpoint->time_ms : start_ms;
    }
}

bool app_advance(struct scheduled_app *app)
{
    follow_writers(app);
    if (app->crashed_ms != 0 && app_checkpoint(app).time_ms >= app->crashed_ms) {
        app->crashed_ms = 0;
    }
    if (!is_draining(app)) {
        return true;
    }
    bool has_leases = false;
    for (uint32_t i = 0; i < layout_tasks(&app->layout); i++) {
        app->tasks[i].is_revoked = app->tasks[i].worker != 0;
        has_leases |= app->tasks[i].worker != 0;
    }
    return has_leases || switch_layout(app);
}
