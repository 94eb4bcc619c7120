/* Keeps this worker's threads in step with its leases, and the schedule with its threads. */
#include "apps/analytics/server/server.h"
#include "apps/worker/counts.h"
#include "base/array.h"
#include "base/clock.h"
#include "base/trace.h"
#include "lib/flow/totals.h"

enum {
    READ_MS = 25,
    RETRY_MS = 200,
    STARTS_MAX = 32,                     /* in one round */
    CUT_OFF_MS = 15000,                  /* for all workers to notice an outage, or its end */
    ISOLATED_MS = 2 * SCHEDULE_LEASE_MS, /* without the log for so long, tasks are stopped */
};

struct keeper {
    struct server *server;
    struct task_thread **tasks; /* by lease */
    size_t count, capacity;
    size_t leases;
    uint64_t terms;
    uint64_t heartbeat_ms, appended_ms, warned_ms; /* the latest ones, by the steady clock */
    uint64_t no_worse_ms; /* when it last reached the controllers, or no other worker did */
    uint64_t seen_bytes, seen_wakes;
    uint32_t seen_number;
    bool has_joined;
    bool is_leaving; /* it stops or yields, and takes no tasks */
};

/* ---- for the other threads ---- */

void server_post(struct server *server, const struct entry *entry)
{
    (void)pthread_mutex_lock(&server->lock);
    entries_add(&server->outbox, entry);
    (void)pthread_mutex_unlock(&server->lock);
}

bool server_is_coordinator(struct server *server)
{
    (void)pthread_mutex_lock(&server->lock);
    bool is_coordinator = server->term != 0;
    (void)pthread_mutex_unlock(&server->lock);
    return is_coordinator;
}

static void wake_locked(struct server *server)
{
    server->wakes++;
    (void)pthread_cond_broadcast(&server->wake);
}

void server_wake(struct server *server)
{
    (void)pthread_mutex_lock(&server->lock);
    wake_locked(server);
    (void)pthread_mutex_unlock(&server->lock);
}

bool server_sleep(struct server *server, uint32_t ms, uint64_t *seen)
{
    (void)pthread_mutex_lock(&server->lock);
    if (*seen == server->wakes && !server->process->is_stopping) {
        (void)clock_wait(&server->wake, &server->lock, clock_after_ms(ms));
    }
    *seen = server->wakes;
    (void)pthread_mutex_unlock(&server->lock);
    return !server->process->is_stopping;
}

/* ---- tasks; with the server's lock ---- */

static struct task_view view_of(const struct keeper *k, const struct scheduled_app *app,
                                uint32_t index)
{
    const struct wanted_app *wanted = wanted_app(&k->server->wanted, app->id);
    struct task_view view = {
        .app = *app,
        .stored = app->tasks[index].status.checkpoint,
        .peers_ms = app_checkpoint(app).time_ms,
        .now_ms = k->server->log.schedule.time_ms,
        .neighbours = k->leases,
        .applications = k->server->log.schedule.app_count,
        .is_paused = wanted && wanted->is_paused,
        .is_settling =
            wanted && (wanted->is_paused || wanted->version > app->layout.version) &&
            (layout_is_by_key(&app->layout) || (wanted->is_paused && app_is_finishing(app))),
        .has_lease = true};
    for (uint32_t i = 0; i < layout_tasks(&app->layout); i++) {
        view.peer_records += app->tasks[i].status.records;
    }
    view.app.tasks = NULL;
    view.app.counts.formers = NULL;
    return view;
}

static bool may_run(const struct keeper *k, const struct scheduled_app *app, uint32_t index)
{
    const struct wanted_app *wanted = wanted_app(&k->server->wanted, app->id);
    return wanted && (!wanted->is_paused || app_is_finishing(app)) &&
           !app->tasks[index].is_revoked && !k->is_leaving &&
           clock_steady_ms() - k->appended_ms < ISOLATED_MS;
}

/* If it fails, the next round tries again. */
static void start_task(struct keeper *k, const struct scheduled_app *app, uint32_t index, size_t at)
{
    const struct task_status *last = &app->tasks[index].status;
    size_t former_bytes = app->counts.former_count * sizeof(struct former_layout);
    struct task_thread *task =
        ARRAY_ROOM(k->tasks, k->count, k->capacity) ? malloc(sizeof(*task) + former_bytes) : NULL;
    if (!task) {
        return;
    }
    *task = (struct task_thread){.server = k->server,
                                 .app = app->id,
                                 .lease = app->tasks[index].lease,
                                 .index = index,
                                 .rollbacks = k->server->log.rollbacks,
                                 .lock = PTHREAD_MUTEX_INITIALIZER,
                                 .view = view_of(k, app, index),
                                 .news.status = {.checkpoint = last->checkpoint,
                                                 .time_ms = last->time_ms,
                                                 .millicores = last->millicores,
                                                 .may_repeat = last->may_repeat,
                                                 .has_left_out = last->has_left_out,
                                                 .defers_errors = last->defers_errors,
                                                 .interruptions = last->interruptions,
                                                 .ahead_version = last->ahead_version,
                                                 .tally = last->tally},
                                 .former_count = app->counts.former_count};
    if (former_bytes > 0) {
        memcpy(task->formers, app->counts.formers, former_bytes);
    }
    memcpy(task->name, wanted_app(&k->server->wanted, app->id)->name, sizeof(task->name));
    if (pthread_create(&task->thread, NULL, task_run, task) != 0) {
        trace(TRACE_WARNING, "sql", "%s: cannot start a thread", task->name);
        free(task);
        return;
    }
    memmove((void *)&k->tasks[at + 1], (void *)&k->tasks[at],
            (k->count++ - at) * sizeof(*k->tasks));
    k->tasks[at] = task;
}

static void free_task(struct task_thread *task)
{
    (void)pthread_join(task->thread, NULL);
    (void)pthread_mutex_destroy(&task->lock);
    free(task);
}

/* Leases that have no thread get one, or are released. */
static void follow_leases(struct keeper *k)
{
    struct server *server = k->server;
    const struct schedule *schedule = &server->log.schedule;
    size_t leases = 0, starts = 0;
    for (size_t a = 0; a < schedule->app_count; a++) {
        const struct scheduled_app *app = &schedule->apps[a];
        for (uint32_t i = 0; i < layout_tasks(&app->layout); i++) {
            const struct scheduled_task *task = &app->tasks[i];
            if (task->worker != server->self.id) {
                continue;
            }
            leases++;
            ARRAY_SEARCH(size_t, at, k->count, k->tasks[at]->lease < task->lease);
            if (at < k->count && k->tasks[at]->lease == task->lease) {
                continue;
            }
            if (task->is_revoked || k->is_leaving) {
                entries_add(&server->outbox, &(struct entry){.type = ENTRY_RELEASE,
                                                             .app = app->id,
                                                             .task = i,
                                                             .number = task->lease});
            } else if (may_run(k, app, i) && starts++ < STARTS_MAX) {
                start_task(k, app, i, at);
            }
        }
    }
    k->leases = leases;
}

/* Threads see the schedule, and stop if they should. Those that are done with go. */
static void update_tasks(struct keeper *k)
{
    size_t kept = 0;
    for (size_t i = 0; i < k->count; i++) {
        struct task_thread *task = k->tasks[i];
        const struct scheduled_app *app = schedule_app(&k->server->log.schedule, task->app);
        /* A rollback has undone rows of this thread, so a new one starts at the stored checkpoint. */
        bool has_lease = app && task->rollbacks == k->server->log.rollbacks &&
                         task->index < layout_tasks(&app->layout) &&
                         app->tasks[task->index].lease == task->lease &&
                         app->tasks[task->index].worker == k->server->self.id &&
                         app->layout.number == task->view.app.layout.number;
        (void)pthread_mutex_lock(&task->lock);
        task->view.has_lease = false;
        if (has_lease) {
            task->view = view_of(k, app, task->index);
        }
        (void)pthread_mutex_unlock(&task->lock);
        if (!has_lease || !may_run(k, app, task->index)) {
            atomic_store(&task->stop, true);
        }
        if (!has_lease && atomic_load(&task->has_ended)) {
            free_task(task);
        } else {
            k->tasks[kept++] = task;
        }
    }
    k->count = kept;
}

/* The profile comes first, since it may reset the status; the ends precede the checkpoint. */
static void report_task(struct task_thread *task, bool has_ended, struct entries *out)
{
    const struct task_news *news = &task->news;
    struct entry entry = {.app = task->app, .task = task->index, .number = task->lease};
    (void)pthread_mutex_lock(&task->lock);
    if (news->profile.division != DIVISION_UNKNOWN &&
        memcmp(&news->profile, &task->view.app.profile, sizeof(news->profile)) != 0) {
        entry.type = ENTRY_PROFILE;
        entry.profile = news->profile;
        entries_add(out, &entry);
    }
    for (size_t i = 0; i < SCHEDULE_STREAMS_MAX && news->ends[i].output != 0; i++) {
        entry.type = ENTRY_OUTPUT_END;
        entry.end = news->ends[i];
        entries_add(out, &entry);
    }
    entry.type = ENTRY_STATUS;
    entry.status = news->status;
    entries_add(out, &entry);
    (void)pthread_mutex_unlock(&task->lock);
    if (has_ended) {
        entry.type = ENTRY_RELEASE;
        entries_add(out, &entry);
    }
}

static void report(struct keeper *k, bool is_heartbeat)
{
    struct server *server = k->server;
    if (is_heartbeat) {
        struct entry entry = {.type = k->has_joined ? ENTRY_HEARTBEAT : ENTRY_JOIN,
                              .worker = server->self};
        entry.worker.is_leaving = k->is_leaving || server->is_cut_off;
        entries_add(&server->outbox, &entry);
        k->heartbeat_ms = clock_steady_ms();
    }
    for (size_t i = 0; i < k->count; i++) {
        struct task_thread *task = k->tasks[i];
        bool has_ended = atomic_load(&task->has_ended);
        if (task->view.has_lease &&
            (atomic_exchange(&task->is_urgent, false) || has_ended || is_heartbeat)) {
            report_task(task, has_ended, &server->outbox);
        }
    }
}

static void report_totals(struct server *server)
{
    for (size_t i = 0; i < server->log.schedule.app_count; i++) {
        struct scheduled_app *app = &server->log.schedule.apps[i];
        struct app_counts *counts = &app->counts;
        if (counts->reported != counts->records + counts->errors) {
            counts->reported = counts->records + counts->errors;
            Weir__FlowIncrement totals = increment_of(app->id);
            totals.run = FLOW_RUN_TOTALS;
            totals.offset = (uint64_t)counts->since_ms;
            totals.delivered = counts->records;
            totals.errors = counts->errors;
            (void)worker_count(server->process, &totals);
        }
    }
}

/* A new coordinator first fetches the definitions, so that it undoes nothing of the last one. */
static void lead(struct keeper *k)
{
    struct server *server = k->server;
    struct schedule *schedule = &server->log.schedule;
    if (schedule_coordinator(schedule) != server->self.id) {
        server->term = 0;
    } else if (server->term == 0) {
        server->term = ++k->terms;
        trace(TRACE_INFO, "sql", "this worker coordinates the tasks");
        wake_locked(server);
    } else if (server->wanted_term == server->term) {
        report_totals(server);
        coordinate(schedule, &server->wanted, &server->scaling, &server->outbox);
        if (k->seen_number != schedule->last_number) { /* a layout may need an exchange */
            k->seen_number = schedule->last_number;
            wake_locked(server);
        }
    }
}

/* ---- rounds ---- */

static bool has_running_tasks(const struct keeper *k)
{
    for (size_t i = 0; i < k->count; i++) {
        if (!atomic_load(&k->tasks[i]->has_ended)) {
            return true;
        }
    }
    return false;
}

/* Tasks stall without controllers. A worker that lacks them takes no new ones, but keeps its own
 * unless another worker is better off. With the server's lock. */
static bool is_cut_off_alone(struct keeper *k)
{
    const struct schedule *schedule = &k->server->log.schedule;
    bool has_successor = false;
    for (size_t i = 0; i < schedule->worker_count; i++) {
        const struct scheduled_worker *worker = &schedule->workers[i];
        has_successor |= worker->id != k->server->self.id && !worker->is_leaving;
    }
    if (!k->server->is_cut_off || !has_successor) {
        k->no_worse_ms = clock_steady_ms();
    }
    return clock_steady_ms() - k->no_worse_ms >= CUT_OFF_MS;
}

/* Returns the record to append, which is the caller's. */
static struct encoder decide(struct keeper *k, bool is_last)
{
    struct server *server = k->server;
    k->is_leaving = server->process->is_stopping || worker_yields(server->process, ALL_TASKS);
    bool is_heartbeat =
        !k->has_joined || clock_steady_ms() - k->heartbeat_ms >= SCHEDULE_HEARTBEAT_MS;
    (void)pthread_mutex_lock(&server->lock);
    const struct scheduled_worker *self = schedule_worker(&server->log.schedule, server->self.id);
    k->has_joined |= self != NULL;
    bool is_alone = is_cut_off_alone(k);
    k->is_leaving |= is_alone;
    is_heartbeat |= self && self->is_leaving != (k->is_leaving || server->is_cut_off);
    if (is_heartbeat || k->seen_bytes != server->log.bytes || k->seen_wakes != server->wakes) {
        k->seen_bytes = server->log.bytes;
        k->seen_wakes = server->wakes;
        follow_leases(k);
        update_tasks(k);
        lead(k);
    }
    report(k, is_heartbeat);
    /* A coordinator needs the controllers. With its next heartbeat it is the most junior worker. */
    if (is_last || (is_alone && server->term != 0 && !has_running_tasks(k))) {
        entries_add(&server->outbox, &(struct entry){.type = ENTRY_LEAVE});
    }
    const struct encoder record = server->outbox.record;
    server->outbox.record = (struct encoder){0};
    (void)pthread_mutex_unlock(&server->lock);
    return record;
}

static void run_round(struct keeper *k, bool is_last)
{
    struct schedule_log *log = &k->server->log;
    struct weir_error error = {0};
    enum weir_status status = log_read(log, READ_MS, &error);
    struct encoder record = decide(k, is_last);
    if (status == WEIR_OK && record.buf.size > 0 && !record.failed) {
        status = log_append(log, encoded(&record), &error);
        k->appended_ms = status == WEIR_OK ? clock_steady_ms() : k->appended_ms;
    }
    buf_release(&record.buf);
    if (status != WEIR_OK) {
        if (clock_steady_ms() - k->warned_ms >= SCHEDULE_LEASE_MS) {
            k->warned_ms = clock_steady_ms();
            trace(TRACE_WARNING, "sql", "the log of tasks is unavailable: %s", error.text);
        }
        k->heartbeat_ms = 0;
        clock_sleep_ms(RETRY_MS);
    }
}

/* A cluster without SQL applications gets no streams for them. False: it is to quit. */
static bool wait_for_applications(struct server *server)
{
    for (uint64_t seen = 0; server_sleep(server, SCHEDULE_HEARTBEAT_MS, &seen);) {
        (void)pthread_mutex_lock(&server->lock);
        size_t count = server->wanted.count;
        (void)pthread_mutex_unlock(&server->lock);
        if (count > 0) {
            return true;
        }
    }
    return false;
}

void *keeper_run(void *server)
{
    struct keeper k = {.server = server};
    for (bool is_last = !wait_for_applications(server); !is_last;) {
        is_last = k.server->process->is_stopping && !has_running_tasks(&k);
        run_round(&k, is_last);
    }
    for (size_t i = 0; i < k.count; i++) {
        free_task(k.tasks[i]);
    }
    free((void *)k.tasks);
    log_close(&k.server->log);
    return NULL;
}
