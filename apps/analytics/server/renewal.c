#include "apps/analytics/server/renewal.h"

#include "apps/analytics/tables/tables.h"
#include "base/clock.h"
#include "base/trace.h"

/* The first look comes when the leases have settled, and soon enough for a worker that is often
 * restarted. */
enum { FIRST_MS = 60000, EVERY_MS = 86400000, AFTER_FAILURE_MS = 3600000 };
enum { PAUSE_MS = 100, CALL_MS = 10000 };

static bool is_stopped(void *context)
{
    struct renewal *renewal = context;
    return atomic_load(&renewal->stop);
}

static bool renew_application(struct renewal *renewal, const char *name)
{
    struct weir_client *client = renewal->server->client;
    struct weir_error error = {0};
    struct arena arena = {0};
    struct definition_body body = {0};
    bool is_good = tables_fetch_body(client, name, CALL_MS, &arena, &body);
    for (size_t i = 0; i < body.table_count && !is_stopped(renewal); i++) {
        if (body.stored[i].stream[0] != '\0' &&
            table_stream_renew(client, &body.stored[i], clock_unix_ms(), CALL_MS,
                               (struct table_cancel){is_stopped, renewal}, &error) != WEIR_OK) {
            trace(TRACE_WARNING, "sql", "%s: the reference table in %s cannot be renewed: %s", name,
                  body.stored[i].stream, error.text);
            is_good = false;
        }
    }
    arena_release(&arena);
    return is_good;
}

static bool renew_all(struct renewal *renewal)
{
    const struct weir_define_options options = {.what = WEIR_DEFINE_LIST,
                                                .definition = {.kind = DEFINITION_KIND}};
    struct weir_definitions *list = NULL;
    struct weir_error error = {0};
    if (weir_define(renewal->server->client, &options, CALL_MS, &list, &error) != WEIR_OK) {
        return false;
    }
    bool is_good = true;
    for (size_t i = 0; i < list->count && !is_stopped(renewal); i++) {
        is_good &= renew_application(renewal, list->definitions[i].name);
    }
    weir_definitions_free(list);
    return is_good;
}

static void *run(void *context)
{
    struct renewal *renewal = context;
    uint64_t next_ms = clock_steady_ms() + FIRST_MS;
    while (!is_stopped(context)) {
        if (clock_steady_ms() >= next_ms && server_is_coordinator(renewal->server)) {
            next_ms = clock_steady_ms() + (renew_all(context) ? EVERY_MS : AFTER_FAILURE_MS);
        }
        clock_sleep_ms(PAUSE_MS);
    }
    return NULL;
}

bool renewal_start(struct renewal *renewal, struct server *server)
{
    *renewal = (struct renewal){.server = server};
    return pthread_create(&renewal->thread, NULL, run, renewal) == 0;
}

void renewal_stop(struct renewal *renewal)
{
    atomic_store(&renewal->stop, true);
    (void)pthread_join(renewal->thread, NULL);
}
