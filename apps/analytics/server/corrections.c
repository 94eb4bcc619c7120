/* Gives stored applications the newest rules. The coordinator forecasts what `weirctl sql upgrade` would do to each,
 * and reports that verdict. Once the cluster's upgrade is finished, it stores those updates that need no consent. */
#include <stdio.h>

#include "apps/analytics/definition/status.h"
#include "apps/analytics/prepare/prepare.h"
#include "apps/analytics/server/server.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/trace.h"
#include "client/admin/stream_history.h"
#include "lib/flow/flow.h"

enum {
    CORRECTION_CALL_MS = 5000,
    JUDGE_SOON_MS = 1000,
    JUDGE_AGAIN_MS = 30000, /* input expires, and windows close */
};

/* One application, as it is stored now. */
struct candidate {
    const struct weir_definition *row;
    struct definition_body old, next;
    struct application_status status;
    struct forecast forecast;
};

static void hold_back(struct app_verdict *out, const char *why)
{
    out->verdict = VERDICT_HELD;
    (void)snprintf(out->obstacle, sizeof(out->obstacle), "%.*s", (int)sizeof(out->obstacle) - 1,
                   why);
}

/* Whether a worker will take the new version over without waiting for anybody. Else the state must be rebuilt, or
 * is not all in snapshots, and records could expire before the application runs again. */
static bool can_take_over(const struct candidate *c)
{
    return strcmp(c->status.state, "RUNNING") == 0 ||
           (c->row->paused && !c->status.is_finishing &&
            !strstr(c->status.report.trouble, FLOW_SQL_UNSAVED) &&
            (!c->forecast.changes_state || !c->forecast.needs_snapshots));
}

static void store_correction(struct server *server, struct candidate *c)
{
    AUTO(json_release) struct json text = {.compact = true};
    struct weir_error error = {0};
    if (c->forecast.changes_state) {
        c->next.lossless_ms = (int64_t)worker_time_ms(server->process);
    }
    /* The owner's last update may still wait for a start. */
    c->next.repeats_version =
        c->row->paused && c->old.repeats_version == c->row->version ? c->row->version + 1 : 0;
    definition_write(&c->next, &text);
    const struct weir_define_options update = {.what = WEIR_DEFINE_UPDATE,
                                               .expected_version = c->row->version,
                                               .definition = {.kind = DEFINITION_KIND,
                                                              .name = c->row->name,
                                                              .body = text.out.data,
                                                              .body_size = text.out.size}};
    if (!text.failed &&
        weir_define(server->client, &update, CORRECTION_CALL_MS, NULL, &error) == WEIR_OK) {
        trace(TRACE_INFO, "sql", "%s: version %u has the newest rules", c->row->name,
              c->row->version + 1);
    } else {
        trace(TRACE_WARNING, "sql", "%s: the newest rules cannot be stored yet: %s", c->row->name,
              error.text);
    }
}

/* False: there is no verdict yet. */
static bool correct_with_plan(struct server *server, struct candidate *c, struct plan *plan,
                              struct app_verdict *out)
{
    const struct preparation p = {.client = server->client,
                                  .timeout_ms = CORRECTION_CALL_MS,
                                  .plan = plan,
                                  .old = &c->old,
                                  .name = c->row->name,
                                  .is_upgrade = true,
                                  .version = c->row->version + 1,
                                  .now_ms = (int64_t)worker_time_ms(server->process)};
    struct weir_error error = {0};
    c->next = c->old;
    enum weir_status status = definition_prepare(&p, &c->next, &c->forecast, &error);
    status = status == WEIR_OK ? forecast_check(&p, &c->forecast, &error) : status;
    if (status != WEIR_OK && status != WEIR_INVALID && status != WEIR_NOT_FOUND) {
        return false;
    }
    if (status != WEIR_OK || c->forecast.obstacle) {
        hold_back(out, status != WEIR_OK ? error.text : c->forecast.obstacle);
        return true;
    }
    out->verdict = c->forecast.changes_results ? VERDICT_CHANGES : VERDICT_SAME;
    out->obstacle[0] = '\0';
    for (const struct plan_output *o = plan->outputs; o < plan->outputs + plan->output_count; o++) {
        if (o->may_keep_stale_rows) {
            (void)snprintf(out->obstacle, sizeof(out->obstacle), FLOW_SQL_STALE "%.*s",
                           NAME_ARGUMENTS(o->target));
        }
    }
    if (server->is_upgraded && can_take_over(c)) {
        store_correction(server, c);
    }
    return true;
}

static bool correct_candidate(struct server *server, struct candidate *c, struct app_verdict *out)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct plan_given given = definition_next_given(&c->old, true, &arena);
    struct sql_errors errors = {0};
    struct plan *plan = arena.failed ? NULL : plan_new(c->old.sql, &given, &errors);
    if (errors.count > 0) {
        out->verdict = VERDICT_HELD;
        (void)snprintf(out->obstacle, sizeof(out->obstacle),
                       "line %u of its SQL is invalid under the new rules: %.190s",
                       errors.list[0].place.line, errors.list[0].text);
    }
    bool is_judged = errors.count > 0 || (plan && correct_with_plan(server, c, plan, out));
    plan_free(plan);
    return is_judged;
}

/* Sets when it is due again. */
static void correct_application(struct server *server, const char *name, struct app_verdict *out)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct weir_define_options get = {.what = WEIR_DEFINE_GET,
                                            .definition = {.kind = DEFINITION_KIND, .name = name},
                                            .want_reports = true};
    struct weir_definitions *list = NULL;
    struct candidate c = {0};
    out->due_ms = clock_steady_ms() + JUDGE_SOON_MS;
    if (weir_define(server->client, &get, CORRECTION_CALL_MS, &list, &(struct weir_error){0}) ==
            WEIR_OK &&
        list->definitions->id == out->id && list->definitions->version == out->version) {
        c.row = list->definitions;
        application_status(list, c.row, worker_time_ms(server->process), &c.status);
        if (definition_read(bytes_of(c.row->body, c.row->body_size), &arena, &c.old) != STATUS_OK ||
            !definition_has_old_rules(&c.old)) {
            out->due_ms = arena.failed ? out->due_ms : UINT64_MAX;
        } else if (strcmp(c.status.state, "STARTING") != 0 && correct_candidate(server, &c, out)) {
            out->due_ms += JUDGE_AGAIN_MS;
        }
    }
    weir_definitions_free(list);
}

/* The log of tasks stands for any stream. */
static bool upgrade_is_finished(struct server *server)
{
    char name[WEIR_STREAM_NAME_BYTES];
    struct weir_stream_settings *settings = NULL;
    (void)pthread_mutex_lock(&server->lock);
    (void)snprintf(name, sizeof(name), LOG_STREAM_PREFIX "%u", server->log.generation);
    (void)pthread_mutex_unlock(&server->lock);
    bool is_finished = weir_stream_settings_cached(server->client, name, CORRECTION_CALL_MS,
                                                   &settings, &(struct weir_error){0}) == WEIR_OK &&
                       admin_settings_has_version_9(settings);
    weir_stream_settings_free(settings);
    return is_finished;
}

const struct app_verdict *corrections_find(const struct server *server,
                                           const struct wanted_app *app)
{
    const struct app_verdicts *all = &server->verdicts;
    ARRAY_SEARCH(size_t, at, all->count, all->list[at].id < app->id);
    const struct app_verdict *found = at < all->count ? &all->list[at] : NULL;
    return found && found->id == app->id && found->version == app->version ? found : NULL;
}

/* Gives each wanted application an entry. One that has been changed, stopped or started is due at once. */
static void follow_wanted(struct server *server, bool are_all_due)
{
    (void)pthread_mutex_lock(&server->lock);
    struct app_verdicts next = {calloc(server->wanted.count + 1, sizeof(*next.list)),
                                server->wanted.count};
    for (size_t i = 0; next.list && i < next.count; i++) {
        const struct wanted_app *app = &server->wanted.list[i];
        const struct app_verdict *known = corrections_find(server, app);
        struct app_verdict *own = &next.list[i];
        *own = known ? *known : (struct app_verdict){.id = app->id, .version = app->version};
        if (own->due_ms != UINT64_MAX && (are_all_due || own->is_paused != app->is_paused)) {
            own->due_ms = 0;
        }
        own->is_paused = app->is_paused;
        memcpy(own->name, app->name, sizeof(own->name));
    }
    if (next.list) {
        free(server->verdicts.list);
        server->verdicts = next;
    }
    (void)pthread_mutex_unlock(&server->lock);
}

void corrections_tend(void *context)
{
    struct server *server = context;
    if (!server_is_coordinator(server)) {
        return;
    }
    const bool was_upgraded = server->is_upgraded;
    server->is_upgraded = was_upgraded || upgrade_is_finished(server);
    follow_wanted(server, server->is_upgraded != was_upgraded);
    for (size_t i = 0; i < server->verdicts.count && !server->process->is_stopping; i++) {
        struct app_verdict own = server->verdicts.list[i]; /* only this thread writes them */
        if (own.due_ms <= clock_steady_ms()) {
            correct_application(server, own.name, &own);
            (void)pthread_mutex_lock(&server->lock);
            server->verdicts.list[i] = own;
            (void)pthread_mutex_unlock(&server->lock);
        }
    }
}
