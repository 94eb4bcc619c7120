/* The coordinator's internal streams: it creates exchanges and the log's next generation, and deletes
 * what the schedule no longer names. Numbers only rise, so a deposed one deletes nothing in use. */
#include <stdio.h>

#include "apps/analytics/prepare/prepare.h"
#include "apps/analytics/server/run.h"
#include "base/clock.h"
#include "base/trace.h"
#include "lib/sql/plan/partition.h"

enum { POLL_MS = 2000, CLEAN_MS = 10000, EXCHANGE_HOURS = 2 };

/* ---- creating ---- */

struct request {
    struct wanted_app app;
    struct layout layout, present;
    struct checkpoint checkpoint;
    int64_t now_ms;
};

/* The first application after that of *request whose next layout lacks its exchange. */
static bool next_request(struct server *server, struct request *request)
{
    const struct schedule *schedule = &server->log.schedule;
    bool is_found = false;
    (void)pthread_mutex_lock(&server->lock);
    for (size_t i = 0; !is_found && i < schedule->app_count; i++) {
        const struct scheduled_app *app = &schedule->apps[i];
        const struct wanted_app *wanted = wanted_app(&server->wanted, app->id);
        is_found =
            wanted && app->id > request->app.id && app->next.number != 0 && !app->is_prepared;
        if (is_found) {
            *request = (struct request){*wanted, app->next, app->layout, app_checkpoint(app),
                                        schedule->time_ms};
        }
    }
    (void)pthread_mutex_unlock(&server->lock);
    return is_found;
}

static bool update_may_lose(const struct request *request, const struct definition_body *next)
{
    return loss_is_accepted(next, request->present.version, request->now_ms);
}

/* Whether other writers could lose records of the present text, without consent. profile_pin() protects tables. */
static enum weir_status check_expiry(struct server *server, const struct request *request,
                                     const struct app_text *present,
                                     const struct definition_body *next, bool *out_loses,
                                     struct weir_error *error)
{
    bool is_accepted = (update_may_lose(request, next) && !next->lossless_scaling) ||
                       next->begin != present->body.begin;
    if (is_accepted || request->checkpoint.time_ms == 0 ||
        (next == &present->body && plan_joins_table(present->plan))) {
        return WEIR_OK;
    }
    return loss_find(server, present, &request->checkpoint, out_loses, error);
}

static void note_lossy_layout(struct server *server, const struct request *request)
{
    (void)pthread_mutex_lock(&server->lock);
    struct scheduled_app *app = schedule_app(&server->log.schedule, request->app.id);
    if (app) {
        app->lossy_layout = request->layout.number;
    }
    (void)pthread_mutex_unlock(&server->lock);
}

/* Of an update. INVALID: the present tasks have no state for the new version, or it has other keys. */
static enum weir_status check_layout(struct server *server, const struct request *request,
                                     const struct app_text *text, bool *out_loses,
                                     struct weir_error *error)
{
    struct app_text old = {0};
    struct profile profile = {0};
    enum weir_status status = text_fetch(&old, server->client, request->app.name, request->app.id,
                                         request->present.version, error);
    status = status == WEIR_OK          ? profile_find(text, server->client, &profile, error)
             : status == WEIR_NOT_FOUND ? WEIR_INVALID
                                        : status;
    status = status == WEIR_OK ? check_expiry(server, request, &old, &text->body, out_loses, error)
                               : status;
    if (status == WEIR_OK) {
        /* Only the present writers know which records a drain has emitted. */
        bool needs_writers = request->checkpoint.from_ms == FROM_MS_DRAINED || *out_loses;
        struct plan_diff diff = {.before = definition_diff_side(&old.body, old.plan),
                                 .after = definition_diff_side(&text->body, text->plan)};
        bool keeps_writers =
            needs_writers || profile.reach_ms == TIME_NEVER || /* profile_pin() decides */
            memcmp(&profile.parallelism, &old.body.parallelism, sizeof(profile.parallelism)) == 0 ||
            profile.parallelism.tasks == 0 ||
            profile.parallelism.compute == request->layout.writers;
        bool may_keep = keeps_writers && profile.division == DIVISION_BY_KEY &&
                        profile.begin == old.body.begin &&
                        memcmp(profile.keys, request->layout.keys, sizeof(profile.keys)) == 0 &&
                        task_needs_snapshots(old.plan, server->snapshot_ms);
        status = !plan_diff(&diff, may_keep)                    ? WEIR_NO_MEMORY
                 : diff.kept > 0 || (may_keep && needs_writers) ? WEIR_OK
                                                                : WEIR_INVALID;
        arena_release(&diff.arena);
    }
    text_release(&old);
    return status;
}

static void create_exchange(struct server *server, const struct request *request)
{
    const struct layout *layout = &request->layout;
    struct app_text text = {0};
    struct weir_error error = {0};
    char name[WEIR_STREAM_NAME_BYTES];
    (void)snprintf(name, sizeof(name), EXCHANGE_STREAM_PREFIX "%u", layout->number);
    enum weir_status status = text_fetch(&text, server->client, request->app.name, request->app.id,
                                         layout->version, &error);
    bool is_update = layout->version != request->present.version;
    bool has_other_writers = !is_update && layout->writers != request->present.writers,
         loses = false;
    if (status == WEIR_OK && is_update) {
        status = check_layout(server, request, &text, &loses, &error);
        loses &= !update_may_lose(request, &text.body);
    } else if (status == WEIR_OK && has_other_writers) {
        status = check_expiry(server, request, &text, &text.body, &loses, &error);
    }
    bool needs_one_task = is_update && (status == WEIR_INVALID || status == WEIR_DENIED);
    /* A stopped application keeps its snapshots, since its input may expire before it starts. */
    if ((needs_one_task || has_other_writers) && (loses || request->app.is_paused)) {
        if (loses) {
            note_lossy_layout(server, request);
        }
        text_release(&text);
        return;
    }
    if (status == WEIR_OK) {
        const struct snapshot_owner owner = {.client = server->client,
                                             .inputs = text.inputs,
                                             .input_count = text.plan->input_count,
                                             .timeout_ms = RUN_CALL_MS};
        const struct weir_create_options options = {.shards = layout->readers * layout->writers,
                                                    .retention_hours = EXCHANGE_HOURS,
                                                    .allow_fewer_zones = true,
                                                    .timeout_ms = RUN_CALL_MS};
        status = snapshots_create_stream(&owner, name, &options, &error);
    }
    if (status == WEIR_OK) {
        server_post(server, &(struct entry){.type = ENTRY_PREPARED,
                                            .app = request->app.id,
                                            .number = layout->number});
    } else if (needs_one_task) {
        server_post(server, &(struct entry){.type = ENTRY_RESIZE,
                                            .app = request->app.id,
                                            .number = request->present.number,
                                            .layout = {.version = layout->version, .writers = 1}});
    } else {
        trace(TRACE_WARNING, "sql", "%s: cannot change to %u tasks yet: %s", request->app.name,
              layout_tasks(layout), error.text);
    }
    text_release(&text);
}

static void rotate_log(struct server *server)
{
    struct weir_error error = {0};
    (void)pthread_mutex_lock(&server->lock);
    uint32_t generation = server->log.generation;
    bool is_due = server->log.bytes > server->log_bytes_max;
    (void)pthread_mutex_unlock(&server->lock);
    if (!is_due || log_create(server->client, generation + 1, &error) != WEIR_OK) {
        return; /* the present generation serves until a stream can be created */
    }
    (void)pthread_mutex_lock(&server->lock);
    if (generation == server->log.generation) {
        entries_add(&server->outbox, &(struct entry){.type = ENTRY_END});
    }
    (void)pthread_mutex_unlock(&server->lock);
}

/* ---- deleting ---- */

static bool is_unused(struct server *server, const char *name)
{
    const struct schedule *schedule = &server->log.schedule;
    uint32_t generation = stream_number(name, LOG_STREAM_PREFIX);
    uint32_t layout = stream_number(name, EXCHANGE_STREAM_PREFIX);
    (void)pthread_mutex_lock(&server->lock);
    bool is_old = layout != 0 && layout <= schedule->last_number;
    for (size_t i = 0; is_old && i < schedule->app_count; i++) {
        is_old =
            schedule->apps[i].layout.number != layout && schedule->apps[i].next.number != layout;
    }
    is_old |= generation != 0 && generation < server->log.generation;
    (void)pthread_mutex_unlock(&server->lock);
    return is_old;
}

static bool is_task_gone(void *context, uint64_t application, uint32_t task)
{
    struct server *server = context;
    uint32_t epoch = task / COMPUTE_TASKS_MAX;
    (void)pthread_mutex_lock(&server->lock);
    const struct scheduled_app *app = schedule_app(&server->log.schedule, application);
    bool is_gone = epoch <= server->log.schedule.last_number &&
                   (!app || (app->epoch != epoch && app->fallback.epoch != epoch));
    (void)pthread_mutex_unlock(&server->lock);
    return is_gone;
}

static void delete_unused(struct server *server)
{
    struct weir_stream_list *list = NULL;
    struct weir_error error = {0};
    enum weir_status status = weir_stream_list(server->client, RUN_CALL_MS, &list, &error);
    for (size_t i = 0; list && status != WEIR_UNAVAILABLE && i < list->count; i++) {
        const struct weir_stream *stream = &list->streams[i];
        if (stream->state == WEIR_STREAM_ACTIVE && is_unused(server, stream->name)) {
            status = weir_stream_delete(server->client, stream->name, false, RUN_CALL_MS, &error);
        }
    }
    weir_stream_list_free(list);
    const struct snapshot_owner all = {.client = server->client, .timeout_ms = RUN_CALL_MS};
    if (status == WEIR_UNAVAILABLE ||
        snapshots_delete(&all, is_task_gone, server, &error) != WEIR_OK) {
        trace(TRACE_INFO, "sql", "unused internal streams stay for now: %s", error.text);
    }
}

void *streams_run(void *server)
{
    const atomic_bool *quit = &((struct server *)server)->process->is_stopping;
    uint64_t seen = 0, cleaned_ms = 0;
    while (server_sleep(server, POLL_MS, &seen)) {
        if (!server_is_coordinator(server)) {
            continue;
        }
        for (struct request request = {0}; !atomic_load(quit) && next_request(server, &request);) {
            create_exchange(server, &request);
        }
        rotate_log(server);
        if (clock_steady_ms() - cleaned_ms >= CLEAN_MS) {
            delete_unused(server);
            cleaned_ms = clock_steady_ms();
        }
    }
    return NULL;
}
