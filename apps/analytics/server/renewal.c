/* The coordinator writes the reference tables in streams again before their retention ends, and
 * deletes abandoned ones. */
#include "apps/analytics/server/server.h"
#include "apps/analytics/tables/tables.h"
#include "base/clock.h"
#include "base/trace.h"

/* The first look comes when the leases have settled, and soon enough for a worker that is often
 * restarted. */
enum { FIRST_MS = 60000, EVERY_MS = 86400000, AFTER_FAILURE_MS = 3600000 };
enum { CALL_MS = 10000 };

static bool is_stopped(void *context)
{
    struct server *server = context;
    return server->process->is_stopping;
}

static bool renew_application(struct server *server, const char *name)
{
    struct weir_client *client = server->client;
    struct weir_error error = {0};
    struct arena arena = {0};
    struct definition_body body = {0};
    bool is_good = tables_fetch_body(client, name, CALL_MS, &arena, &body);
    for (size_t i = 0; i < body.table_count && !is_stopped(server); i++) {
        if (body.stored[i].stream[0] != '\0' &&
            table_stream_renew(client, &body.stored[i], worker_time_ms(server->process), CALL_MS,
                               (struct table_cancel){is_stopped, server}, &error) != WEIR_OK) {
            trace(TRACE_WARNING, "sql", "%s: the reference table in %s cannot be renewed: %s", name,
                  body.stored[i].stream, error.text);
            is_good = false;
        }
    }
    arena_release(&arena);
    return is_good;
}

static bool renew_all(struct server *server)
{
    struct weir_definitions *list = worker_list(server->client, DEFINITION_KIND, false);
    if (list == NULL) {
        return false;
    }
    bool is_good = true;
    for (size_t i = 0; i < list->count && !is_stopped(server); i++) {
        is_good &= renew_application(server, list->definitions[i].name);
    }
    weir_definitions_free(list);
    return is_good;
}

/* Whether an old version may still have to run, recover or drain. No newest body names its tables. */
static bool has_unfinished_update(void *context, uint64_t id)
{
    struct server *server = context;
    (void)pthread_mutex_lock(&server->lock);
    const struct scheduled_app *app = schedule_app(&server->log.schedule, id);
    const struct wanted_app *wanted = wanted_app(&server->wanted, id);
    const uint32_t sum = app && wanted ? app_checkpoint(app).text_sum : 0;
    bool has_update =
        sum != 0 && (wanted->version != app->layout.version || sum != app->profile.text_sum ||
                     app->profile.division == DIVISION_UNKNOWN);
    (void)pthread_mutex_unlock(&server->lock);
    return has_update;
}

void tables_renew_if_due(void *context)
{
    struct server *server = context;
    if (server->renew_at_ms == 0) {
        server->renew_at_ms = clock_steady_ms() + FIRST_MS;
    } else if (clock_steady_ms() >= server->renew_at_ms && server_is_coordinator(server)) {
        server->renew_at_ms = clock_steady_ms() + (renew_all(server) ? EVERY_MS : AFTER_FAILURE_MS);
        tables_delete_abandoned(server->client, worker_confirmed_time_ms(server->process), CALL_MS,
                                (struct table_updates){has_unfinished_update, server});
    }
}
