#include "apps/console/core/view.h"

#include "base/array.h"

enum { APPS_EVERY_MS = 10000 };

/* With the session's lock. After a failure, what it had stays. */
static void refresh_groups(struct call *call)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct probe probe = {.client = call->client, .until_ms = call->deadline_ms};
    const Weir__KafkaGroupReply *reply = NULL;
    struct weir_error error;
    uint64_t *keys =
        groups_read(&probe, GROUP_ACTION(LIST_RECENT), "", &arena, &reply, &error) == WEIR_OK
            ? calloc(reply->n_positions + 1, sizeof(*keys))
            : NULL;
    if (keys == NULL) {
        return;
    }
    for (size_t i = 0; i < reply->n_positions; i++) {
        keys[i] = group_key(reply->positions[i]->group->name);
    }
    free(call->session->rights.groups);
    call->session->rights.groups = keys;
    call->session->rights.group_count = reply->n_positions;
}

/* The keys of the applications and groups that the cluster shows to the user. Free them. NULL: out of memory. */
static uint64_t *list_apps(struct call *call, size_t *out_count)
{
    struct user_session *session = call->session;
    LOCKED(&session->rights.lock);
    struct weir_sizes *sizes = NULL;
    uint64_t generation = call->collector->apps_generation, now_ms = clock_steady_ms();
    bool is_stale = generation != session->rights.apps_generation ||
                    (generation != 0 && now_ms >= session->rights.apps_ms + APPS_EVERY_MS);
    if (is_stale && call->collector->has_controller) {
        enum weir_status status = weir_sizes_get(call->client, call_left_ms(call), &sizes, NULL);
        if (status == WEIR_OK || status == WEIR_DENIED) {
            weir_sizes_free(session->rights.apps);
            session->rights.apps = sizes;
        }
        refresh_groups(call);
        session->rights.apps_generation = generation;
        session->rights.apps_ms = now_ms;
    }
    sizes = session->rights.apps;
    const size_t lag_count = sizes == NULL ? 0 : sizes->lag_count;
    *out_count = lag_count + session->rights.group_count;
    uint64_t *keys = calloc(*out_count + 1, sizeof(*keys));
    for (size_t i = 0; keys != NULL && i < *out_count; i++) {
        keys[i] = i < lag_count ? app_key(sizes->lags[i].application, sizes->lags[i].is_kcl)
                                : session->rights.groups[i - lag_count];
    }
    return keys;
}

static int by_id(const void *left, const void *right)
{
    const struct seen_stream *a = left, *b = right;
    return (a->stream->id > b->stream->id) - (a->stream->id < b->stream->id);
}

static void add_consumer(struct seen_stream *stream, const char *name, double lag_ms)
{
    stream->consumers++;
    if (isnan(lag_ms)) {
        stream->unknown_lags++;
    } else if (stream->lag_app == NULL || lag_ms > stream->lag_ms) {
        stream->lag_ms = lag_ms;
        stream->lag_app = name;
    }
}

static void add_fan_out(const struct collector *c, struct seen_stream *seen)
{
    const struct weir_stream_settings *settings = seen->fan_out;
    for (size_t i = 0; settings != NULL && i < settings->consumer_count; i++) {
        const struct weir_stream_consumer *consumer = &settings->consumers[i];
        const struct weir_fan_out_lag *lag = collector_fan_out(c, seen->tracked, consumer);
        if (lag != NULL && !lag->reading) { /* it has no position, and so no lag */
            seen->consumers++;
        } else {
            add_consumer(seen, consumer->name, lag == NULL ? UNKNOWN : (double)lag->ms);
        }
    }
}

static bool has_consumers(struct collector *c, uint32_t stream)
{
    (void)pthread_mutex_lock(&c->lock);
    const struct tracked_stream *tracked = tracked_find(&c->streams, stream);
    bool has_any =
        tracked != NULL && tracked->settings != NULL && tracked->settings->consumer_count > 0;
    (void)pthread_mutex_unlock(&c->lock);
    return has_any;
}

/* For each stream, whether the user's own metadata have its consumers. NULL: out of memory. */
static bool *find_shown_consumers(struct call *call, const struct weir_stream_list *list)
{
    bool *shown = calloc(list->count + 1, sizeof(*shown));
    for (size_t i = 0; shown != NULL && i < list->count; i++) {
        struct weir_stream_settings *own = NULL;
        shown[i] = has_consumers(call->collector, list->streams[i].id) &&
                   weir_stream_settings_cached(call->client, list->streams[i].name,
                                               call_left_ms(call), &own, NULL) == WEIR_OK &&
                   own->consumer_count > 0;
        weir_stream_settings_free(own);
    }
    return shown;
}

static void add_streams(struct view *view, const bool *shows_consumers)
{
    size_t unseen = view->collector->streams.count;
    for (size_t i = 0; i < view->list->count; i++) {
        const struct weir_stream *stream = &view->list->streams[i];
        const struct tracked_stream *tracked = tracked_find(&view->collector->streams, stream->id);
        unseen -= tracked != NULL;
        if (!stream_is_internal(stream->name)) {
            struct seen_stream *seen = &view->streams[view->stream_count++];
            *seen = (struct seen_stream){.stream = stream, .tracked = tracked, .lag_ms = UNKNOWN};
            if (tracked != NULL && shows_consumers[i]) {
                seen->fan_out = tracked->settings;
            }
            add_fan_out(view->collector, seen);
        }
    }
    view->sees_all_streams = unseen == 0;
    array_sort(view->streams, view->stream_count, sizeof(*view->streams), by_id);
}

/* An application is left out if the user sees none of its streams. */
static void add_app(struct view *view, const struct tracked_app *app)
{
    if (app->group == NULL &&
        (app_is_delivery(app->app.name) || stream_is_internal(app->app.name))) {
        return;
    }
    bool is_current = app->entry.seen == view->collector->lag_step, is_seen = app->lag_count == 0;
    for (size_t i = 0; i < app->lag_count; i++) {
        const struct weir_lag *lag = &app->lags[i];
        struct seen_stream *stream = view_stream(view, lag->stream);
        if (stream == NULL) {
            continue;
        }
        is_seen = true;
        if (tracked_app_is_short_lived(app)) {
            stream->consumers++;
            continue;
        }
        add_consumer(stream, app->app.name,
                     figure_if(is_current && collector_knows_lag(view->collector, lag), lag->ms));
    }
    if (is_seen && view->app_count < view->collector->apps.count) {
        view->apps[view->app_count++] = app;
    }
}

bool view_open(struct view *view, struct call *call)
{
    struct collector *c = call->collector;
    size_t key_count = 0;
    if (!call_ok(call, weir_stream_list_cached(call->client, call_left_ms(call), &view->list,
                                               &call->error))) {
        return false;
    }
    AUTO(free_pointer) uint64_t *keys = list_apps(call, &key_count);
    AUTO(free_pointer) bool *shows_consumers = find_shown_consumers(call, view->list);
    (void)pthread_mutex_lock(&c->lock);
    view->collector = c;
    view->streams = calloc(view->list->count + 1, sizeof(*view->streams));
    view->apps = calloc(c->apps.count + (size_t)1, sizeof(const struct tracked_app *));
    if (keys == NULL || shows_consumers == NULL || view->streams == NULL || view->apps == NULL) {
        call_fail(call, FAULT_UNAVAILABLE, "out of memory");
        return false;
    }
    call->as_of_ms = c->as_of_ms;
    view->sees_all_apps = call->session->sees_all_apps;
    view->stream_count = 0;
    add_streams(view, shows_consumers);
    IDMAP_FOR_EACH (node, &c->apps) {
        const struct tracked_app *app = (const struct tracked_app *)node;
        /* The cluster lists none without leases, and none at all without a controller. */
        if (view->sees_all_apps && app->group == NULL &&
            (app->lag_count == 0 || (key_count == 0 && !c->has_controller))) {
            add_app(view, app);
        }
    }
    for (size_t i = 0; i < key_count; i++) {
        const struct tracked_app *app = tracked_find(&c->apps, keys[i]);
        if (app != NULL && (app->lag_count > 0 || app->group != NULL) &&
            (i == 0 || keys[i] != keys[i - 1])) {
            add_app(view, app);
        }
    }
    return true;
}

void view_close(struct view *view)
{
    if (view->collector != NULL) {
        (void)pthread_mutex_unlock(&view->collector->lock);
    }
    weir_stream_list_free(view->list);
    free(view->streams);
    free(view->apps);
    *view = (struct view){0};
}

struct seen_stream *view_stream(const struct view *view, uint32_t id)
{
    ARRAY_SEARCH(size_t, at, view->stream_count, view->streams[at].stream->id < id);
    return at < view->stream_count && view->streams[at].stream->id == id ? &view->streams[at]
                                                                         : NULL;
}

const struct tracked_app *view_app(const struct view *view, uint64_t key)
{
    for (size_t i = 0; i < view->app_count; i++) {
        if (view->apps[i]->entry.node.key == key) {
            return view->apps[i];
        }
    }
    return NULL;
}
