#include "apps/analytics/schedule/internal.h"
#include "base/array.h"

enum {
    TASK_MILLICORES = 10, /* added for each task, so that idle ones spread too */
    MOVES_MAX = 16,       /* under way at a time */
    SETTLE_MS = 60000,    /* that an update waits for the old version */
    STUCK_MS = 8000, /* for a stuck one, which may run without an output that the update removes */
    MIGRATE_MS = 600000,    /* and for a rebuild after a drain to advance */
    SAFE_LAG_MS = 2400000,  /* with that wait, it is still below the shortest retention */
    PREPARED_MS = 120000,   /* for which the check of a layout for expired records holds */
    SPLIT_PAUSE_MS = 20000, /* so that an application advances even if each split fails */
};

struct round {
    struct schedule *schedule;
    const struct wanted_apps *wanted;
    const struct scaling *scaling;
    struct entries *out;
    uint64_t *loads; /* millicores of each worker */
    bool is_settled; /* no task is on its way to another worker */
};

const struct wanted_app *wanted_app(const struct wanted_apps *wanted, uint64_t id)
{
    ARRAY_SEARCH(size_t, at, wanted->count, wanted->list[at].id < id);
    return at < wanted->count && wanted->list[at].id == id ? &wanted->list[at] : NULL;
}

static void decide(struct round *r, enum entry_type type, const struct scheduled_app *app,
                   uint32_t task, uint64_t number)
{
    entries_add(r->out,
                &(struct entry){.type = type, .app = app->id, .task = task, .number = number});
}

static bool is_paused(const struct round *r, const struct scheduled_app *app)
{
    const struct wanted_app *wanted = wanted_app(r->wanted, app->id);
    return wanted && wanted->is_paused;
}

static bool is_to_run(const struct round *r, const struct scheduled_app *app)
{
    const struct wanted_app *wanted = wanted_app(r->wanted, app->id);
    return wanted && (!wanted->is_paused || app_is_finishing(app)) &&
           (r->schedule->slots >> app->id % DEFINITION_SLOTS & 1);
}

static bool is_check_current(const struct round *r, const struct scheduled_app *app)
{
    return r->schedule->time_ms - app->prepared_ms < PREPARED_MS;
}

/* ---- layouts ---- */

static bool is_same(const struct layout *a, const struct layout *b)
{
    return a->version == b->version && a->writers == b->writers && a->readers == b->readers &&
           (layout_tasks(a) == 1 || memcmp(a->shards, b->shards, sizeof(a->shards)) == 0);
}

static void resize(struct round *r, const struct scheduled_app *app, const struct layout *layout)
{
    if (app->next.number == 0 || !is_same(&app->next, layout)) {
        entries_add(r->out, &(struct entry){.type = ENTRY_RESIZE,
                                            .app = app->id,
                                            .number = app->layout.number,
                                            .layout = *layout});
    }
}

/* A new version starts as one task, which finds out how it can be divided. Tasks that are divided by
 * key would lose their state so. Their layout is proposed again, and whoever prepares it makes it one
 * task if it does not suit the new version. */
static void update(struct round *r, struct scheduled_app *app, uint32_t version, bool is_stuck)
{
    struct layout layout =
        layout_is_by_key(&app->layout) ? app->layout : (struct layout){.writers = 1};
    layout.version = version;
    if (app->next.version != version) {
        resize(r, app, &layout);
    }
    if (layout_tasks(&app->layout) > 1) {
        app->trend.writers = app->layout.writers;
        app->trend.readers = app->layout.readers;
    }
    if (is_stuck && app->next.version == version && !app->is_forced) {
        decide(r, ENTRY_FORCE, app, 0, app->next.number);
    }
}

/* Whether the slowest writer has reread more than ever, so that repeated restarts are no progress. Once
 * unread input could expire, it must also be faster than time passes. */
static bool note_rebuild(const struct round *r, struct scheduled_app *app)
{
    int64_t end_ms = app_checkpoint(app).time_ms, time_ms = end_ms;
    for (uint32_t i = 0; i < app->layout.writers; i++) {
        int64_t own_ms = app->tasks[i].status.time_ms;
        time_ms = own_ms < time_ms ? own_ms : time_ms;
    }
    if (time_ms > 0 && time_ms < app->rebuilt_ms && !app->has_reread) {
        app->rebuilt_ms = time_ms;
        app->has_reread = true;
    }
    int64_t step_ms = r->schedule->time_ms - end_ms < SAFE_LAG_MS ? 1 : MIGRATE_MS;
    bool advances = time_ms < end_ms && time_ms >= app->rebuilt_ms + step_ms;
    app->rebuilt_ms = advances ? time_ms : app->rebuilt_ms;
    return advances;
}

/* Writers for groups of keys cannot recover once their exchange is replaced, so they settle before an
 * update. So does any version that has drained its predecessor.
 * The wait is bounded: the old version may be unable to run, and release 1.0 does not settle. */
static bool waits_to_settle(const struct round *r, struct scheduled_app *app, uint32_t version,
                            bool is_stuck)
{
    bool migrates = app_migrates_after_drain(app);
    bool is_ready = !migrates && (!layout_is_by_key(&app->layout) || app_is_settled(app));
    if (version == app->layout.version || is_ready || app_has_fallback(app) ||
        app->next.version == version || (is_stuck && migrates)) {
        app->update_due_ms = app->rebuilt_ms = 0;
        app->has_reread = false;
        return false;
    }
    bool advances = !is_stuck && note_rebuild(r, app);
    if (advances || app->update_due_ms == 0 || app->awaits_migration != migrates ||
        !is_to_run(r, app)) {
        app->update_due_ms = r->schedule->clock_ms + (migrates ? MIGRATE_MS : SETTLE_MS);
        app->awaits_migration = migrates;
    }
    return r->schedule->clock_ms < app->update_due_ms - (is_stuck ? SETTLE_MS - STUCK_MS : 0);
}

static void note_failed_split(const struct round *r, struct scheduled_app *app)
{
    struct failed_split *split = &app->failed_split;
    *split = (struct failed_split){0};
    for (uint32_t i = 0; i < layout_tasks(&app->layout); i++) {
        const struct task_status *status = &app->tasks[i].status;
        if (status->has_gap && split->cause[0] == '\0') {
            split->retry_ms = r->schedule->clock_ms + SPLIT_PAUSE_MS;
            split->epoch = app->fallback.epoch;
            memcpy(split->cause, status->trouble, sizeof(split->cause));
        }
    }
}

static void choose_layout(struct round *r, struct scheduled_app *app, uint32_t version)
{
    bool has_gap = false, is_stuck = false;
    for (uint32_t i = 0; i < layout_tasks(&app->layout); i++) {
        has_gap |= app->tasks[i].status.has_gap;
        is_stuck |= app->tasks[i].status.is_stuck;
    }
    if (waits_to_settle(r, app, version, is_stuck) && !has_gap) {
        return;
    }
    if ((version != app->layout.version || has_gap) && app_has_fallback(app)) {
        resize(r, app, &app->fallback.layout); /* for an update, or for other snapshots */
        note_failed_split(r, app);
    } else if (version != app->layout.version &&
               (!has_gap || is_stuck || app->layout.writers == 1)) {
        update(r, app, version, is_stuck);
    } else if (has_gap) {
        resize(r, app, &app->layout); /* with a new exchange */
    } else if (is_to_run(r, app) && app->profile.division != DIVISION_UNKNOWN &&
               (app->next.number == 0 || !app->is_prepared)) {
        const struct layout layout = sizing_layout(r->schedule, app, r->scaling);
        if (!is_same(&layout, &app->layout)) {
            resize(r, app, &layout);
        } else if (app->next.number != 0) {
            decide(r, ENTRY_CANCEL, app, 0, app->next.number);
        }
    }
}

static void follow_definitions(struct round *r)
{
    for (size_t i = 0; i < r->schedule->app_count; i++) {
        struct scheduled_app *app = &r->schedule->apps[i];
        const struct wanted_app *wanted = wanted_app(r->wanted, app->id);
        if (!wanted) {
            decide(r, ENTRY_DELETE, app, 0, 0);
        } else if (app_key_move_is_stalled(app) && !is_check_current(r, app)) {
            decide(r, ENTRY_CANCEL, app, 0, app->next.number); /* it is proposed and checked anew */
        } else if (!wanted->is_paused || !(app_is_finishing(app) || app_rebuilds_keys(app))) {
            choose_layout(r, app, wanted->version);
        }
    }
    for (size_t i = 0; i < r->wanted->count; i++) {
        const struct wanted_app *wanted = &r->wanted->list[i];
        if (!schedule_app(r->schedule, wanted->id)) {
            resize(r, &(struct scheduled_app){.id = wanted->id},
                   &(struct layout){.version = wanted->version, .writers = 1});
        }
    }
}

/* ---- placement ---- */

/* An application that is divided is expected to be busy, also before its tasks have reported. */
static uint64_t weight_of(const struct round *r, const struct scheduled_app *app, uint32_t task)
{
    uint32_t least = layout_tasks(&app->layout) > 1 ? r->scaling->split_millicores / 2 : 0;
    uint32_t used = app->tasks[task].status.millicores;
    return TASK_MILLICORES + (uint64_t)(used > least ? used : least);
}

/* SIZE_MAX: it has none. */
static size_t worker_of(const struct round *r, const struct scheduled_task *task)
{
    const struct scheduled_worker *worker = schedule_worker(r->schedule, task->worker);
    return worker ? (size_t)(worker - r->schedule->workers) : SIZE_MAX;
}

/* The load of each core of a worker, with `added` millicores more. */
static double core_load(const struct round *r, size_t worker, uint64_t added)
{
    return (double)(r->loads[worker] + added) / r->schedule->workers[worker].cores;
}

/* SIZE_MAX: all are leaving. */
static size_t best_worker(const struct round *r, uint64_t weight)
{
    size_t best = SIZE_MAX;
    for (size_t i = 0; i < r->schedule->worker_count; i++) {
        if (!r->schedule->workers[i].is_leaving &&
            (best == SIZE_MAX || core_load(r, i, weight) < core_load(r, best, weight))) {
            best = i;
        }
    }
    return best;
}

static void count_loads(struct round *r, const struct scheduled_app *app)
{
    for (uint32_t i = 0; i < layout_tasks(&app->layout); i++) {
        const struct scheduled_task *task = &app->tasks[i];
        size_t worker = worker_of(r, task);
        if (worker == SIZE_MAX) {
            continue;
        }
        r->loads[worker] += weight_of(r, app, i);
        r->is_settled &= !task->is_revoked;
        if (!task->is_revoked && !is_to_run(r, app)) {
            decide(r, ENTRY_REVOKE, app, i, task->lease);
        }
    }
}

/* An old version that is at rest resumes only if its writers prove to be needed to reach the limit, or
 * to report a wait. */
static bool awaits_update(const struct round *r, const struct scheduled_app *app)
{
    uint32_t version = wanted_app(r->wanted, app->id)->version;
    bool awaits = version != app->layout.version && app->update_due_ms <= r->schedule->clock_ms &&
                  !(app->next.version == version && (app->is_prepared || app_keeps_keys(app)));
    for (uint32_t i = 0; i < layout_tasks(&app->layout); i++) {
        awaits &= app->tasks[i].worker == 0 || app->tasks[i].is_revoked;
    }
    return awaits;
}

/* The new writers of a stopped application start only right after the keys have moved. */
static bool may_finish(const struct round *r, const struct scheduled_app *app)
{
    return app->tasks[0].worker != 0 || is_check_current(r, app);
}

static void grant_leases(struct round *r, const struct scheduled_app *app)
{
    if (!is_to_run(r, app) || (is_paused(r, app) ? !may_finish(r, app) : awaits_update(r, app))) {
        return;
    }
    for (uint32_t i = 0; i < layout_tasks(&app->layout); i++) {
        if (app->tasks[i].worker != 0 || !app_task_can_run(app, i)) {
            continue;
        }
        uint64_t weight = weight_of(r, app, i);
        size_t worker = best_worker(r, weight);
        if (worker != SIZE_MAX) {
            r->loads[worker] += weight;
            r->is_settled = false;
            decide(r, ENTRY_LEASE, app, i, r->schedule->workers[worker].id);
        }
    }
}

/* A move costs a restart, so the new worker must remain a fifth less loaded than the old one is.
 * Returns how many tasks it moves. */
static unsigned rebalance(struct round *r, const struct scheduled_app *app)
{
    unsigned moves = 0;
    for (uint32_t i = 0; !is_paused(r, app) && i < layout_tasks(&app->layout); i++) {
        const struct scheduled_task *task = &app->tasks[i];
        if (r->schedule->clock_ms - task->leased_ms < r->scaling->after_ms ||
            task->status.time_ms < task->status.checkpoint.time_ms) {
            continue;
        }
        uint64_t weight = weight_of(r, app, i);
        size_t from = worker_of(r, task), to = best_worker(r, weight);
        if (from != SIZE_MAX && to != SIZE_MAX &&
            core_load(r, to, weight) <= 0.8 * core_load(r, from, 0)) {
            r->loads[from] -= weight;
            r->loads[to] += weight;
            decide(r, ENTRY_REVOKE, app, i, task->lease);
            moves++;
        }
    }
    return moves;
}

void coordinate(struct schedule *schedule, const struct wanted_apps *wanted,
                const struct scaling *scaling, struct entries *out)
{
    uint64_t *loads = calloc(schedule->worker_count + 1, sizeof(*loads));
    struct round r = {schedule, wanted, scaling, out, loads, true};
    if (!loads) {
        out->record.failed = true;
        return;
    }
    follow_definitions(&r);
    for (size_t i = 0; i < schedule->app_count; i++) {
        count_loads(&r, &schedule->apps[i]);
    }
    for (size_t i = 0; i < schedule->app_count; i++) {
        grant_leases(&r, &schedule->apps[i]);
    }
    for (size_t i = 0, moves = 0; r.is_settled && i < schedule->app_count && moves < MOVES_MAX;
         i++) {
        moves += rebalance(&r, &schedule->apps[i]);
    }
    free(loads);
}
