/* How many tasks an application needs, from the load that they report. */
#include <stdio.h>

#include "apps/analytics/schedule/internal.h"
#include "base/minmax.h"

enum {
    LAG_MS = 10000, /* a task that is further behind lags */
    IDLE_PERIODS = 10,
    CATCH_UP_PERIODS = 10,    /* tasks that will catch up within so many are not split */
    FAILED_SPLIT_MS = 600000, /* for which one is reported, unless a later one succeeds */
};

struct size {
    uint32_t writers, readers;
};

/* Of the writers, or of the readers. */
struct stage_load {
    uint64_t millicores, millicores_wanted;
    int64_t time_ms; /* of the task that is furthest behind */
    bool is_overloaded;
    bool is_unknown; /* a task does not run, or still rebuilds its state */
};

/* `available_ms`: up to which the stage has input. A task that lags although it is nearly idle
 * waits for something else, and would gain nothing from being split. */
static struct stage_load stage_load(const struct scheduled_task *tasks, uint32_t count,
                                    int64_t available_ms, const struct scaling *scaling)
{
    struct stage_load load = {.time_ms = available_ms};
    for (uint32_t i = 0; i < count; i++) {
        const struct task_status *status = &tasks[i].status;
        uint64_t used = status->millicores;
        int64_t time_ms = status->time_ms > 0 ? status->time_ms : available_ms;
        bool lags = available_ms - time_ms > LAG_MS && used * 3 >= scaling->split_millicores;
        uint64_t wanted = used * 1000 / scaling->split_millicores;
        load.millicores += used;
        load.millicores_wanted += lags ? 2 * max_u64(wanted, 1000) : wanted;
        load.time_ms = time_ms < load.time_ms ? time_ms : load.time_ms;
        load.is_overloaded |= lags || used >= scaling->split_millicores;
        load.is_unknown |= tasks[i].worker == 0 || status->time_ms <= 0 ||
                           status->time_ms < status->checkpoint.time_ms || task_is_blocked(status);
    }
    return load;
}

struct app_load {
    struct stage_load writers, readers;
    int64_t lag_ms;
};

static struct app_load app_load(const struct schedule *schedule, const struct scheduled_app *app,
                                const struct scaling *scaling)
{
    const struct layout *layout = &app->layout;
    struct app_load load;
    load.readers =
        stage_load(app->tasks + layout->writers, layout->readers, schedule->time_ms, scaling);
    load.writers = stage_load(app->tasks, layout->writers, load.readers.time_ms, scaling);
    load.lag_ms = schedule->time_ms - load.writers.time_ms;
    return load;
}

/* ---- sizes ---- */

static uint32_t clamp(uint32_t count, uint64_t most)
{
    return (uint32_t)max_u64(1, min_u64(count, most));
}

/* The nearest size that the application can have. Workers of 557dabd know only the producer
 * identity of a single writer. */
static struct size possible_size(const struct schedule *schedule, const struct profile *profile,
                                 struct size size)
{
    if (profile->division == DIVISION_NONE || size.writers + size.readers <= 1) {
        return (struct size){1, 0};
    }
    if (profile->division == DIVISION_BY_SHARD) {
        uint64_t most = min_u64(profile->open_shards, APPLICATION_TASKS_MAX);
        return (struct size){clamp(size.writers + size.readers, most), 0};
    }
    bool is_by_key = profile->division == DIVISION_BY_KEY && schedule->yielded == 0;
    return (struct size){clamp(size.writers, is_by_key ? COMPUTE_TASKS_MAX : 1),
                         clamp(size.readers, min_u64(profile->open_shards, READ_TASKS_MAX))};
}

static struct size fixed_size(const struct profile *profile)
{
    uint32_t tasks = profile->parallelism.tasks, writers = profile->parallelism.compute;
    if (writers == 0) {
        writers =
            tasks - clamp(tasks - (tasks + 1) / 3, min_u64(profile->open_shards, READ_TASKS_MAX));
    }
    writers = clamp(writers, profile->division == DIVISION_BY_KEY ? tasks - 1 : 1);
    return (struct size){writers, tasks - writers};
}

static struct size larger_size(const struct schedule *schedule, const struct scheduled_app *app,
                               const struct app_load *load)
{
    struct size size = {app->layout.writers, app->layout.readers};
    uint64_t cores = 0;
    for (size_t i = 0; i < schedule->worker_count; i++) {
        cores += schedule->workers[i].cores;
    }
    if (size.readers == 0 && app->profile.division != DIVISION_BY_SHARD) {
        return cores > 1 ? (struct size){1, 2} : size;
    }
    if (load->writers.is_overloaded && size.writers < cores) {
        size.writers = clamp(2 * size.writers, cores);
    }
    if (load->readers.is_overloaded && size.readers < cores) {
        size.readers = clamp(2 * size.readers, cores);
    }
    return size;
}

/* Joined tasks must be half as busy as those that are split. */
static struct size smaller_size(struct size size, const struct app_load *load,
                                const struct scaling *scaling)
{
    uint64_t room = scaling->split_millicores / 2;
    const struct size half = {(size.writers + 1) / 2, (size.readers + 1) / 2};
    if (load->writers.millicores + load->readers.millicores < room) {
        return (struct size){1, 0};
    }
    return (struct size){
        load->writers.millicores < half.writers * room ? half.writers : size.writers,
        load->readers.millicores < half.readers * room ? half.readers : size.readers};
}

static struct size automatic_size(const struct schedule *schedule, struct scheduled_app *app,
                                  const struct scaling *scaling)
{
    struct load_trend *trend = &app->trend;
    const struct size size = {app->layout.writers, app->layout.readers};
    const struct app_load load = app_load(schedule, app, scaling);
    const struct size smaller = smaller_size(size, &load, scaling);
    bool is_idle =
        load.lag_ms <= LAG_MS && smaller.writers + smaller.readers < layout_tasks(&app->layout);
    int direction = load.writers.is_unknown || load.readers.is_unknown         ? 0
                    : load.writers.is_overloaded || load.readers.is_overloaded ? 1
                                                                               : -(int)is_idle;
    int64_t lasted_ms = schedule->clock_ms - trend->since_ms;
    bool catches_up = direction > 0 && lasted_ms >= scaling->after_ms && trend->lag_ms > LAG_MS &&
                      (trend->lag_ms - load.lag_ms) * CATCH_UP_PERIODS > load.lag_ms;
    if (trend->layout != app->layout.number || trend->direction != direction ||
        (catches_up && app->next.number == 0)) {
        *trend = (struct load_trend){.layout = app->layout.number,
                                     .direction = direction,
                                     .since_ms = schedule->clock_ms,
                                     .lag_ms = load.lag_ms};
        return size;
    }
    if (direction > 0 && lasted_ms >= scaling->after_ms) {
        return larger_size(schedule, app, &load);
    }
    return direction < 0 && lasted_ms >= IDLE_PERIODS * scaling->after_ms ? smaller : size;
}

/* Whether the checkpoint is still that of the version before an update. */
static bool is_migrating(const struct scheduled_app *app)
{
    uint32_t text_sum = app_checkpoint(app).text_sum;
    return text_sum != 0 &&
           (text_sum != app->profile.text_sum || app->tasks[0].status.ahead_version != 0);
}

struct layout sizing_layout(const struct schedule *schedule, struct scheduled_app *app,
                            const struct scaling *scaling)
{
    const struct profile *profile = &app->profile;
    struct size size =
        possible_size(schedule, profile, (struct size){app->trend.writers, app->trend.readers});
    if (profile->parallelism.tasks > 0) {
        app->trend = (struct load_trend){0};
        size = possible_size(schedule, profile, fixed_size(profile));
    } else if (layout_tasks(&app->layout) > 1 || size.writers + size.readers == 1) {
        size = possible_size(schedule, profile, automatic_size(schedule, app, scaling));
    }
    /* A new exchange shows that streams can be created, as the next writer's snapshot needs. */
    if (size.readers == 0 && layout_is_by_key(&app->layout)) {
        size.readers =
            profile->division == DIVISION_READING || profile->division == DIVISION_BY_KEY;
    }
    /* Writers store the snapshots to split when they reach the limit, so they must be on their way. */
    bool moves_keys = size.writers != app->layout.writers && profile->division != DIVISION_BY_SHARD;
    bool can_split = app_may_move_keys(app) && schedule->clock_ms >= app->failed_split.retry_ms &&
                     (app->limit_ms == 0 || app_checkpoint(app).time_ms < app->limit_ms);
    /* The old version may have to recover or drain, and cannot read the rows of new readers. */
    if ((moves_keys && !can_split) ||
        (is_migrating(app) && (moves_keys || layout_tasks(&app->layout) == 1))) {
        size = (struct size){app->layout.writers, app->layout.readers};
    }
    struct layout layout = {
        .version = app->layout.version, .writers = size.writers, .readers = size.readers};
    memcpy(layout.shards, profile->shards, sizeof(layout.shards));
    memcpy(layout.keys, profile->keys, sizeof(layout.keys));
    return layout;
}

/* ---- reports ---- */

bool app_report(const struct schedule *schedule, const struct scheduled_app *app,
                const struct scaling *scaling, struct definition_report *out)
{
    const struct app_load load = app_load(schedule, app, scaling);
    const struct checkpoint last = app_checkpoint(app);
    bool is_current =
        last.text_sum == app->profile.text_sum && app->profile.division != DIVISION_UNKNOWN;
    bool has_worker = false;
    *out =
        (struct definition_report){.version = app->layout.version,
                                   .millicores_wanted = (uint32_t)(load.writers.millicores_wanted +
                                                                   load.readers.millicores_wanted),
                                   .from_ms = last.from_ms,
                                   .is_undrained = last.is_undrained,
                                   .spared = is_current ? last.spared : 0,
                                   .task_count = layout_tasks(&app->layout)};
    for (uint32_t i = 0; i < out->task_count; i++) {
        const struct task_status *status = &app->tasks[i].status;
        const struct scheduled_worker *worker = schedule_worker(schedule, app->tasks[i].worker);
        struct task_report *task =
            &out->tasks[(i + app->layout.readers) % out->task_count]; /* readers first */
        *task = (struct task_report){.stage = layout_stage(&app->layout, i),
                                     .millicores = status->millicores,
                                     .records = status->records,
                                     .spilled_bytes = status->spilled_bytes,
                                     .time_ms = status->time_ms};
        if (worker) {
            memcpy(task->worker, worker->name, sizeof(task->worker));
            has_worker = true;
        }
        out->records += task->stage == STAGE_COMPUTE ? 0 : status->records;
        out->errors += status->errors;
        out->put += status->put;
        out->time_ms = status->time_ms > 0 ? load.writers.time_ms : out->time_ms;
        if (status->trouble[0] != '\0' && !report_is_blocked(out)) {
            out->is_advice = status->is_advice;
            memcpy(out->trouble, status->trouble, sizeof(out->trouble));
        }
    }
    const struct failed_split *split = &app->failed_split;
    if (out->trouble[0] == '\0' && schedule->clock_ms < split->retry_ms + FAILED_SPLIT_MS &&
        split->epoch == (app_has_fallback(app) ? app->fallback.epoch : app->epoch)) {
        out->is_advice = true;
        (void)snprintf(out->trouble, sizeof(out->trouble),
                       "it keeps its compute tasks, because the last scaling has failed: %.180s",
                       split->cause[0] != '\0' ? split->cause : "rows between tasks were lost");
    }
    if (out->trouble[0] == '\0' && app->next.number != 0 && !app->is_prepared &&
        app->next.number == app->refused.layout) {
        out->is_advice = true;
        (void)snprintf(out->trouble, sizeof(out->trouble), "it cannot have %u tasks: %s",
                       layout_tasks(&app->next), app->refused.cause);
    }
    if (app_keeps_keys(app)) {
        out->version = app->next.version;
        out->is_advice = false;
        out->spared = 0;
        (void)snprintf(out->trouble, sizeof(out->trouble),
                       "it waits because " LOSS_CAUSE ": " LOSS_WAYS_OUT);
    }
    return has_worker;
}
