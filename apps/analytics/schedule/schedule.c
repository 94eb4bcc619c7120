/* The effect of each entry. */
#include "apps/analytics/schedule/internal.h"
#include "base/array.h"

enum { CLOCK_STEP_MAX_MS = 2 * SCHEDULE_HEARTBEAT_MS, ABSENCE_MS = 60000 };

void schedule_release(struct schedule *schedule)
{
    for (size_t i = 0; i < schedule->app_count; i++) {
        free(schedule->apps[i].tasks);
        free(schedule->apps[i].counts.formers);
    }
    free(schedule->apps);
    free(schedule->workers);
    *schedule = (struct schedule){0};
}

struct scheduled_app *schedule_app(const struct schedule *schedule, uint64_t id)
{
    ARRAY_SEARCH(size_t, at, schedule->app_count, schedule->apps[at].id < id);
    return at < schedule->app_count && schedule->apps[at].id == id ? &schedule->apps[at] : NULL;
}

struct scheduled_worker *schedule_worker(const struct schedule *schedule, uint64_t id)
{
    for (size_t i = 0; i < schedule->worker_count; i++) {
        if (schedule->workers[i].id == id) {
            return &schedule->workers[i];
        }
    }
    return NULL;
}

uint64_t schedule_coordinator(const struct schedule *schedule)
{
    return schedule->worker_count > 0 ? schedule->workers[0].id : 0;
}

/* NULL: out of memory. */
static struct scheduled_app *add_app(struct schedule *schedule, uint64_t id)
{
    struct scheduled_task *task = calloc(1, sizeof(*task));
    if (!task || !ARRAY_ROOM(schedule->apps, schedule->app_count, schedule->app_capacity)) {
        free(task);
        return NULL;
    }
    ARRAY_SEARCH(size_t, at, schedule->app_count, schedule->apps[at].id < id);
    struct scheduled_app *app = &schedule->apps[at];
    uint32_t number = ++schedule->last_number;
    memmove(app + 1, app, (schedule->app_count++ - at) * sizeof(*app));
    *app = (struct scheduled_app){
        .id = id, .layout = {.number = number, .writers = 1}, .epoch = number, .tasks = task};
    return app;
}

/* The application starts over, under other producer identities. */
static void start_over(struct schedule *schedule, struct scheduled_app *app, uint32_t begin)
{
    app->profile.begin = begin;
    app->counts.former_count = 0;
    app->epoch = ++schedule->last_number;
    app->limit_ms = app->epoch_ms = app->crashed_ms = 0;
    app->fallback = (struct fallback){0};
    memset(app->ends, 0, sizeof(app->ends));
    for (uint32_t i = 0; i < layout_tasks(&app->layout); i++) {
        app->tasks[i].status = (struct task_status){0};
    }
}

/* ---- workers ---- */

static void end_lease(struct scheduled_task *task)
{
    task->worker = task->lease = 0;
    task->is_revoked = false;
}

bool task_is_blocked(const struct task_status *status)
{
    return status->trouble[0] != '\0' && !status->is_advice;
}

/* Whether one task writes, in one order. One that still migrates has not passed the old version's checkpoint,
 * unless its update is postponed. */
static bool is_single_writer(const struct scheduled_app *app)
{
    const struct checkpoint *checkpoint = &app->tasks[0].status.checkpoint;
    return app->layout.writers == 1 && app->profile.division != DIVISION_UNKNOWN &&
           app->profile.division != DIVISION_BY_SHARD &&
           (checkpoint->text_sum == app->profile.text_sum || checkpoint->is_postponed);
}

/* By shard, a checkpoint is that of the slowest shard, even after an orderly stop. */
static void note_shards_ahead(struct scheduled_app *app, const struct task_status *status,
                              int64_t now_ms)
{
    if (app->profile.division == DIVISION_BY_SHARD &&
        (status->put > 0 || !task_is_blocked(status))) {
        app->crashed_ms = now_ms;
    }
}

/* A run that fails leaves rows beyond its checkpoint, as a crash does. */
static void note_failure(struct scheduled_app *app, const struct task_status *status,
                         int64_t now_ms)
{
    if (!task_is_blocked(status) || status->put == 0) {
        return;
    }
    note_shards_ahead(app, status, now_ms);
    if (is_single_writer(app) && status == &app->tasks[0].status &&
        status->time_ms > app->crashed_ms) {
        app->crashed_ms = status->time_ms + (status->time_ms != app->limit_ms);
    }
}

static void note_crash(struct scheduled_app *app, int64_t now_ms)
{
    if (is_single_writer(app)) {
        bool has_limit = app->profile.division != DIVISION_NONE; /* which reads by shard */
        app->crashed_ms = has_limit && app->limit_ms < now_ms ? app->limit_ms : now_ms;
    }
}

static bool remove_worker(struct schedule *schedule, struct scheduled_worker *worker)
{
    bool is_good = true;
    for (size_t i = 0; i < schedule->app_count; i++) {
        struct scheduled_app *app = &schedule->apps[i];
        if (app->tasks[0].worker == worker->id) {
            note_crash(app, schedule->time_ms);
        }
        for (uint32_t k = 0; k < layout_tasks(&app->layout); k++) {
            if (app->tasks[k].worker == worker->id) {
                /* A task that was failing may have resumed since its last heartbeat. */
                note_shards_ahead(app, &(struct task_status){0}, schedule->time_ms);
                end_lease(&app->tasks[k]);
            }
        }
        is_good &= app_advance(app);
    }
    size_t after = --schedule->worker_count - (size_t)(worker - schedule->workers);
    memmove(worker, worker + 1, after * sizeof(*worker));
    return is_good;
}

void schedule_advance_clock(struct schedule *schedule, int64_t time_ms)
{
    int64_t step = time_ms > schedule->time_ms ? time_ms - schedule->time_ms : 0;
    schedule->clock_ms += step < CLOCK_STEP_MAX_MS ? step : CLOCK_STEP_MAX_MS;
    schedule->time_ms = time_ms;
    if (step > ABSENCE_MS) { /* old workers may have run meanwhile */
        schedule->slots = 0;
    }
}

static bool apply_heartbeat(struct schedule *schedule, uint64_t author, const struct entry *entry)
{
    for (size_t i = schedule->worker_count; i-- > 0;) {
        struct scheduled_worker *other = &schedule->workers[i];
        bool is_gone = schedule->clock_ms - other->seen_ms > SCHEDULE_LEASE_MS ||
                       (entry->type == ENTRY_JOIN && strcmp(other->name, entry->worker.name) == 0);
        if (other->id != author && is_gone && !remove_worker(schedule, other)) {
            return false;
        }
    }
    struct scheduled_worker *worker = schedule_worker(schedule, author);
    if (!worker) {
        if (!ARRAY_ROOM(schedule->workers, schedule->worker_count, schedule->worker_capacity)) {
            return false;
        }
        worker = &schedule->workers[schedule->worker_count++];
    }
    *worker = entry->worker;
    worker->id = author;
    worker->seen_ms = schedule->clock_ms;
    return true;
}

/* ---- positions of 557dabd ---- */

static bool apply_import(struct schedule *schedule, const struct position *position)
{
    if (schedule->slots >> position->id % DEFINITION_SLOTS & 1) {
        return true;
    }
    struct scheduled_app *app = schedule_app(schedule, position->id);
    app = app ? app : add_app(schedule, position->id);
    if (!app || position->begin < app->profile.begin || layout_is_by_key(&app->layout)) {
        return app != NULL;
    }
    if (position->begin > app->profile.begin) {
        start_over(schedule, app, position->begin);
    }
    bool has_run = schedule->yielded >> position->id % DEFINITION_SLOTS & 1;
    for (uint32_t i = 0; i < app->layout.writers; i++) {
        struct checkpoint *checkpoint = &app->tasks[i].status.checkpoint;
        if (position->time_ms > checkpoint->time_ms) {
            checkpoint->time_ms = position->time_ms;
            checkpoint->from_ms = position->from_ms;
            checkpoint->text_sum = 0;
            has_run = true;
        }
    }
    int64_t reached_ms = schedule->time_ms + SCHEDULE_LEASE_MS; /* that worker kept to no limit */
    app->limit_ms = has_run && reached_ms > app->limit_ms ? reached_ms : app->limit_ms;
    return true;
}

/* ---- entries of lease holders ---- */

/* An output that is not listed takes the place of the one that ended first. */
static void note_end(struct scheduled_app *app, struct output_end end)
{
    struct output_end *place = &app->ends[0];
    for (size_t i = 1; i < SCHEDULE_STREAMS_MAX && place->output != end.output; i++) {
        if (app->ends[i].output == end.output || app->ends[i].end < place->end) {
            place = &app->ends[i];
        }
    }
    if (place->output != end.output || end.end > place->end) {
        *place = end;
    }
}

static struct scheduled_task *task_of(const struct scheduled_app *app, const struct entry *entry)
{
    return app && entry->task < layout_tasks(&app->layout) ? &app->tasks[entry->task] : NULL;
}

static bool apply_of_holder(struct schedule *schedule, uint64_t author, const struct entry *entry)
{
    struct scheduled_app *app = schedule_app(schedule, entry->app);
    struct scheduled_task *task = task_of(app, entry);
    if (!task || task->worker != author || task->lease != entry->number) {
        return true;
    }
    if (entry->type == ENTRY_STATUS) {
        const struct task_tally tally =
            tallies_accept(app, &task->status, entry->status.tally, schedule->time_ms);
        task->status = entry->status;
        task->status.tally = tally;
        note_failure(app, &task->status, schedule->time_ms);
    } else if (entry->type == ENTRY_RELEASE) {
        note_shards_ahead(app, &task->status, schedule->time_ms);
        end_lease(task);
    } else if (entry->type == ENTRY_OUTPUT_END) {
        note_end(app, entry->end);
    } else {
        if (entry->profile.begin != app->profile.begin) {
            start_over(schedule, app, entry->profile.begin);
        }
        app->profile = entry->profile;
    }
    return app_advance(app);
}

/* ---- entries of the coordinator ---- */

static bool apply_resize(struct schedule *schedule, struct scheduled_app *app,
                         const struct entry *entry)
{
    if (entry->number != (app ? app->layout.number : 0) || !layout_is_valid(&entry->layout)) {
        return true;
    }
    app = app ? app : add_app(schedule, entry->app);
    if (!app) {
        return false;
    }
    app->next = entry->layout;
    app->next.number = ++schedule->last_number;
    app->is_prepared = app->next.readers == 0;
    app->prepared_ms = app->is_prepared ? schedule->time_ms : app->prepared_ms;
    app->is_forced = false;
    return app_advance(app);
}

static void apply_lease(struct schedule *schedule, struct scheduled_app *app,
                        const struct entry *entry)
{
    struct scheduled_task *task = task_of(app, entry);
    if (task && task->worker == 0 && app_task_can_run(app, entry->task) &&
        schedule_worker(schedule, entry->number)) {
        task->worker = entry->number;
        task->lease = ++schedule->last_lease;
        task->leased_ms = schedule->clock_ms;
    }
}

static bool apply_of_coordinator(struct schedule *schedule, const struct entry *entry)
{
    struct scheduled_app *app = schedule_app(schedule, entry->app);
    struct scheduled_task *task = task_of(app, entry);
    if (entry->type == ENTRY_RESIZE) {
        return apply_resize(schedule, app, entry);
    }
    if (entry->type == ENTRY_YIELD) {
        schedule->slots &= ~(uint32_t)entry->number;
        schedule->yielded |= (uint32_t)entry->number;
    } else if (!task) {
        return true;
    } else if (entry->type == ENTRY_DELETE) {
        free(app->tasks);
        free(app->counts.formers);
        memmove(app, app + 1,
                (--schedule->app_count - (size_t)(app - schedule->apps)) * sizeof(*app));
    } else if (entry->type == ENTRY_LEASE) {
        apply_lease(schedule, app, entry);
    } else if (entry->type == ENTRY_REVOKE) {
        task->is_revoked |= task->worker != 0 && task->lease == entry->number;
    } else if (entry->number == app->next.number) {
        app->is_prepared |= entry->type == ENTRY_PREPARED;
        app->prepared_ms = entry->type == ENTRY_PREPARED ? schedule->time_ms : app->prepared_ms;
        app->is_forced |= entry->type == ENTRY_FORCE;
        app->next = entry->type == ENTRY_CANCEL ? (struct layout){0} : app->next;
        return app_advance(app);
    }
    return true;
}

bool schedule_apply_entry(struct schedule *schedule, uint64_t author, const struct entry *entry)
{
    struct scheduled_worker *worker = NULL;
    switch (entry->type) {
    case ENTRY_JOIN:
    case ENTRY_HEARTBEAT:
        return apply_heartbeat(schedule, author, entry);
    case ENTRY_LEAVE:
        worker = schedule_worker(schedule, author);
        return !worker || remove_worker(schedule, worker);
    case ENTRY_IMPORT:
        return apply_import(schedule, &entry->position);
    case ENTRY_ADOPT:
        schedule->slots |= (uint32_t)entry->number & SCHEDULE_ALL_SLOTS;
        schedule->yielded &= ~schedule->slots;
        return true;
    case ENTRY_END:
        schedule->has_ended = true;
        return true;
    case ENTRY_STATUS:
    case ENTRY_RELEASE:
    case ENTRY_PROFILE:
    case ENTRY_OUTPUT_END:
        return apply_of_holder(schedule, author, entry);
    default:
        return author != schedule_coordinator(schedule) || apply_of_coordinator(schedule, entry);
    }
}
