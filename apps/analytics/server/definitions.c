/* Asks the controllers which applications there are, and sends the reports along. */
#include <stdio.h>

#include "apps/analytics/server/server.h"
#include "base/array.h"
#include "base/clock.h"
#include "lib/flow/flow.h"

enum { STALE_MS = 30000 };

/* Of an application without a worker. False: it is not stopped, or its snapshots have all its state. */
static bool report_unsaved(const struct server *server, const struct scheduled_app *app,
                           struct definition_report *out)
{
    const struct wanted_app *wanted = wanted_app(&server->wanted, app->id);
    *out = (struct definition_report){
        .version = app->layout.version, .is_advice = true, .trouble = FLOW_SQL_ENDED_UNSAVED};
    return wanted && wanted->is_paused && app_is_unsaved(app);
}

/* Compaction spares the records from this time on. A task without snapshots reads at most one interval
 * again (task_needs_snapshots()). */
static int64_t find_needed_ms(const struct server *server, const struct scheduled_app *app)
{
    int64_t needs_ms = app->next.number != 0 || app_has_fallback(app) ? 0 : INT64_MAX;
    for (uint32_t i = 0; i < app->layout.writers; i++) {
        const struct checkpoint *at = &app->tasks[i].status.checkpoint;
        const int64_t own_ms = at->text_sum != app->profile.text_sum ? 0
                               : at->has_backlog                     ? at->snapshot_ms
                               : at->snapshot_ms != 0
                                   ? at->time_ms
                                   : at->time_ms - server->snapshot_ms - MS_SECOND;
        needs_ms = own_ms < needs_ms ? own_ms : needs_ms;
    }
    return needs_ms > 0 && needs_ms != INT64_MAX ? needs_ms : 0;
}

/* False: it has nothing to say of its tasks. Other workers than the coordinator report only where they have met
 * gaps. */
static bool report_tasks(const struct server *server, uint64_t id, struct definition_report *out)
{
    const struct schedule *schedule = &server->log.schedule;
    const struct scheduled_app *app = schedule_app(schedule, id);
    if (!app || (server->term == 0 && app->gaps.count == 0) ||
        !(app_report(schedule, app, &server->scaling, out) || report_unsaved(server, app, out))) {
        *out = (struct definition_report){.is_for_gaps = true};
        return false;
    }
    out->is_for_gaps = server->term == 0;
    out->needs_ms = find_needed_ms(server, app);
    out->gaps = app->gaps.count;
    out->gap_ms = out->gaps > 0 ? clock_steady_ms() - app->gaps.at_ms + 1 : 0;
    return true;
}

/* With the server's lock. */
static void write_reports(struct server *server)
{
    for (size_t i = 0; i < server->wanted.count; i++) {
        const struct wanted_app *app = &server->wanted.list[i];
        const struct app_verdict *known = server->term != 0 ? corrections_find(server, app) : NULL;
        struct definition_report report;
        struct json text = {.compact = true};
        const bool has_tasks = report_tasks(server, app->id, &report);
        if (known && known->verdict != VERDICT_UNKNOWN) {
            report.judged = known->version;
            report.verdict = known->verdict;
            memcpy(report.obstacle, known->obstacle, sizeof(report.obstacle));
        }
        if (has_tasks || report.judged != 0) {
            definition_report_write(&report, &text);
            if (!text.failed) {
                worker_report(&server->watch, app->id, buf_bytes(&text.out));
            }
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

static bool on_definitions(void *context, const struct weir_definitions *list)
{
    struct server *server = context;
    struct wanted_apps wanted = wanted_of(list);
    if (!wanted.list) {
        return false;
    }
    (void)pthread_mutex_lock(&server->lock);
    free(server->wanted.list);
    server->wanted = wanted;
    (void)pthread_mutex_unlock(&server->lock);
    server_wake(server);
    return true;
}

static void confirm_term(struct server *server, uint64_t term)
{
    (void)pthread_mutex_lock(&server->lock);
    bool is_new = server->wanted_term != term;
    server->wanted_term = term;
    (void)pthread_mutex_unlock(&server->lock);
    if (is_new) {
        server_wake(server);
    }
}

void definitions_init(struct server *server)
{
    server->watch = (struct worker_watch){.client = server->client,
                                          .kind = DEFINITION_KIND,
                                          .stale_ms = STALE_MS,
                                          .context = server,
                                          .on_definitions = on_definitions};
}

void definitions_poll(void *context)
{
    struct server *server = context;
    (void)pthread_mutex_lock(&server->lock);
    uint64_t term = server->term;
    bool has_schedule = server->log.generation != 0;
    write_reports(server);
    (void)pthread_mutex_unlock(&server->lock);
    server->is_cut_off = !worker_poll(&server->watch);
    if (server->is_cut_off || !server->watch.is_current) {
        return;
    }
    confirm_term(server, term);
    if (has_schedule) {
        slots_tend(server);
    }
}
