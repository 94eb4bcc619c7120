/* Asks the controllers which applications there are. The coordinator sends its reports along. */
#include <stdio.h>

#include "apps/analytics/server/server.h"
#include "base/array.h"
#include "base/clock.h"
#include "base/trace.h"

enum {
    POLL_MS = 400,
    CALL_MS = 5000,
    /* An older revision is from a deposed controller, unless it stays: then a backup was restored. */
    STALE_MS = 30000,
};

struct poller {
    struct server *server;
    uint64_t revision, confirmed_ms;
};

struct reports {
    struct weir_report *list;
    size_t count;
    struct arena arena;
};

/* With the server's lock. */
static void write_reports(const struct server *server, struct reports *out)
{
    const struct schedule *schedule = &server->log.schedule;
    out->list = arena_take(&out->arena, (schedule->app_count + 1) * sizeof(*out->list));
    for (size_t i = 0; out->list && i < schedule->app_count; i++) {
        struct definition_report report;
        struct json text = {.compact = true};
        if (app_report(schedule, &schedule->apps[i], &server->scaling, &report)) {
            definition_report_write(&report, &text);
            struct bytes body = arena_copy(&out->arena, buf_bytes(&text.out));
            out->list[out->count] = (struct weir_report){
                .definition = schedule->apps[i].id, .body = body.data, .body_size = body.size};
            out->count += !text.failed && !out->arena.failed;
        }
        json_release(&text);
    }
}

static int compare_ids(const void *a, const void *b)
{
    const struct wanted_app *x = a, *y = b;
    return (x->id > y->id) - (x->id < y->id);
}

/* Its list is NULL when memory is short. */
static struct wanted_apps wanted_of(const struct weir_definitions *list)
{
    struct wanted_apps wanted = {.list = calloc(list->count + 1, sizeof(*wanted.list))};
    for (size_t i = 0; wanted.list && i < list->count; i++) {
        const struct weir_definition *row = &list->definitions[i];
        struct wanted_app *app = &wanted.list[wanted.count++];
        *app =
            (struct wanted_app){.id = row->id, .version = row->version, .is_paused = row->paused};
        (void)snprintf(app->name, sizeof(app->name), "%s", row->name);
    }
    array_sort(wanted.list, wanted.count, sizeof(*wanted.list), compare_ids);
    return wanted;
}

static void take_list(struct poller *p, const struct weir_definitions *list, uint64_t term)
{
    struct server *server = p->server;
    if (list->revision < p->revision && clock_steady_ms() - p->confirmed_ms < STALE_MS) {
        return;
    }
    bool is_new = list->revision != p->revision;
    struct wanted_apps wanted = is_new ? wanted_of(list) : (struct wanted_apps){0};
    if (is_new && !wanted.list) {
        return;
    }
    p->revision = list->revision;
    p->confirmed_ms = clock_steady_ms();
    (void)pthread_mutex_lock(&server->lock);
    if (is_new) {
        free(server->wanted.list);
        server->wanted = wanted;
    }
    is_new |= server->wanted_term != term;
    server->wanted_term = term;
    (void)pthread_mutex_unlock(&server->lock);
    if (is_new) {
        server_wake(server);
    }
}

static void poll_once(struct poller *p)
{
    struct server *server = p->server;
    struct reports reports = {0};
    struct weir_definitions *list = NULL;
    struct weir_error error = {0};
    (void)pthread_mutex_lock(&server->lock);
    uint64_t term = server->term;
    bool has_schedule = server->log.generation != 0;
    if (term != 0) {
        write_reports(server, &reports);
    }
    (void)pthread_mutex_unlock(&server->lock);
    const struct weir_define_options options = {.what = WEIR_DEFINE_LIST,
                                                .definition = {.kind = DEFINITION_KIND},
                                                .since = p->revision,
                                                .reports = reports.list,
                                                .report_count = reports.count};
    if (weir_define(server->client, &options, CALL_MS, &list, &error) == WEIR_OK) {
        take_list(p, list, term);
    } else {
        trace(TRACE_WARNING, "sql", "the definitions cannot be read: %s", error.text);
    }
    if (list && has_schedule) {
        slots_tend(server);
    }
    weir_definitions_free(list);
    arena_release(&reports.arena);
}

void *definitions_run(void *server)
{
    enum { PAUSE_MS = 100 }; /* also after a wake */
    struct poller poller = {.server = server};
    uint64_t seen = 0;
    do {
        poll_once(&poller);
        clock_sleep_ms(PAUSE_MS);
    } while (server_sleep(server, POLL_MS, &seen));
    return NULL;
}
