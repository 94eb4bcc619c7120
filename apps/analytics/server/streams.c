/* The coordinator's internal streams: it creates exchanges and the log's next generation, and deletes
 * what the schedule no longer names. Numbers only rise, so a deposed one deletes nothing in use. */
#include <inttypes.h>
#include <stdio.h>

#include "apps/analytics/server/run.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/derived_stream.h"
#include "base/trace.h"
#include "client/admin/create_tagged.h"

enum { POLL_MS = 2000, CLEAN_MS = 10000, EXCHANGE_HOURS = 2 };

/* ---- creating ---- */

struct request {
    struct wanted_app app;
    struct layout layout, present;
    struct checkpoint checkpoint;
    uint32_t begin; /* as in the body of the checkpoint's version */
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
        is_found = wanted && app->id > request->app.id && app->next.number != 0 &&
                   !app->is_prepared &&
                   (app->next.version != app->layout.version ||
                    app->next.writers == app->layout.writers || app_may_move_keys(app));
        if (is_found) {
            *request = (struct request){
                *wanted,          app->next, app->layout, app_checkpoint(app), app->profile.begin,
                schedule->time_ms};
        }
    }
    (void)pthread_mutex_unlock(&server->lock);
    return is_found;
}

/* Whether other writers could lose records that the present ones hold. After an error, they could. */
static enum weir_status check_expiry(struct server *server, const struct request *request,
                                     const struct app_text *next, bool *out_loses,
                                     struct weir_error *error)
{
    AUTO(text_release) struct app_text stored = {0};
    uint32_t version = request->present.version;
    if (request->checkpoint.time_ms == 0 || next->body.begin != request->begin) {
        return WEIR_OK;
    }
    enum weir_status status =
        text_search(&stored, server->client, request->app.name, request->app.id, &version,
                    request->checkpoint.text_sum, error);
    if (status == WEIR_OK || status == WEIR_NOT_FOUND) {
        status = loss_find(server, status == WEIR_OK ? &stored : next, &request->checkpoint,
                           out_loses, error);
    }
    *out_loses |= status != WEIR_OK;
    return status;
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
                                     const struct app_text *text, bool loses,
                                     struct weir_error *error)
{
    struct app_text old = {0};
    struct profile profile = {0};
    enum weir_status status = text_fetch(&old, server->client, request->app.name, request->app.id,
                                         request->present.version, error);
    status = status == WEIR_OK          ? profile_find(text, server->client, &profile, error)
             : status == WEIR_NOT_FOUND ? WEIR_INVALID
                                        : status;
    if (status == WEIR_OK) {
        /* Only the present writers know which records a drain has emitted. */
        bool needs_writers = request->checkpoint.from_ms == FROM_MS_DRAINED || loses;
        struct plan_diff diff = {.before = definition_diff_side(&old.body, old.plan),
                                 .after = definition_diff_side(&text->body, text->plan)};
        bool may_keep = profile.division == DIVISION_BY_KEY && profile.begin == old.body.begin &&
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

/* Of an update. Its keys may move to one task, which gets no snapshot, so a loss needs consent.
 * IN_USE: the present writers must stay for now. INVALID: as check_layout(). */
static enum weir_status check_request(struct server *server, const struct request *request,
                                      const struct app_text *text, struct weir_error *error)
{
    if (request->layout.version == request->present.version ||
        (text->sum == request->checkpoint.text_sum && text->body.begin == request->begin)) {
        return WEIR_OK;
    }
    const bool may_lose = loss_is_accepted(&text->body, request->present.version, request->now_ms);
    struct weir_error doubt = {0};
    bool loses = false;
    const bool is_known = check_expiry(server, request, text, &loses, &doubt) == WEIR_OK;
    const enum weir_status status = check_layout(server, request, text, loses, error);
    if (status != WEIR_INVALID && status != WEIR_DENIED) {
        return status;
    }
    if (!may_lose && !is_known) {
        *error = doubt;
        return WEIR_UNAVAILABLE;
    }
    if (!may_lose && loses) {
        note_lossy_layout(server, request);
        return WEIR_IN_USE;
    }
    /* A stopped application keeps its snapshots, since its input may expire before it starts. */
    return request->app.is_paused ? WEIR_IN_USE : status;
}

struct owner_tag {
    char value[sizeof("18446744073709551615")];
};

static struct owner_tag owner_tag_of(uint64_t application)
{
    struct owner_tag tag;
    (void)snprintf(tag.value, sizeof(tag.value), "%" PRIu64, application);
    return tag;
}

/* With the tag by which it counts for its application's team. A refusal by that team's quota becomes
 * the application's advice. */
static enum weir_status create_owned_stream(struct server *server, const struct request *request,
                                            const char *name, struct weir_error *error)
{
    const struct weir_create_options options = {.shards = request->layout.readers *
                                                          request->layout.writers,
                                                .retention_hours = EXCHANGE_HOURS,
                                                .allow_fewer_zones = true,
                                                .timeout_ms = RUN_CALL_MS};
    enum weir_status status =
        admin_stream_create_tagged(server->client, name, &options, EXCHANGE_OWNER_TAG,
                                   owner_tag_of(request->app.id).value, error);
    (void)pthread_mutex_lock(&server->lock);
    struct scheduled_app *app = schedule_app(&server->log.schedule, request->app.id);
    if (app && status == WEIR_LIMIT) {
        app->refused.layout = request->layout.number;
        (void)snprintf(app->refused.cause, sizeof(app->refused.cause), "%.*s",
                       (int)sizeof(app->refused.cause) - 1, error->text);
    }
    (void)pthread_mutex_unlock(&server->lock);
    return status == WEIR_EXISTS ? WEIR_OK : status;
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
    status = status == WEIR_OK ? check_request(server, request, &text, &error) : status;
    bool needs_one_task = layout->version != request->present.version &&
                          (status == WEIR_INVALID || status == WEIR_DENIED);
    status = status == WEIR_OK ? create_owned_stream(server, request, name, &error) : status;
    if (status == WEIR_OK) {
        const struct snapshot_owner owner = {.client = server->client,
                                             .inputs = text.inputs,
                                             .input_count = text.plan->input_count,
                                             .timeout_ms = RUN_CALL_MS};
        status = snapshots_encrypt_stream(&owner, name, &error);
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
    } else if (status != WEIR_IN_USE && status != WEIR_LIMIT) {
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
