/* Workers of 0.2.0 kept their positions in the notes of eight leases, the slots. The schedule runs an application
 * only when its slot is adopted. So the coordinator imports those notes, and deletes the slots when the upgrade is
 * finished. Until then workers of 1.3 may hold some, and import them themselves. */
#include <stdio.h>

#include "apps/analytics/server/server.h"
#include "base/trace.h"

#define SLOTS_APPLICATION "weir-sql"

enum { SLOTS_CALL_MS = 5000 };

static enum weir_processed import_note(struct weir_lease *lease,
                                       const struct weir_lease_start *start, void *context)
{
    struct server *server = context;
    struct position positions[POSITIONS_MAX];
    const size_t count = positions_read(
        bytes_of(start->pending_note, start->pending ? start->pending_note_size : 0), positions);
    const uint32_t bit = 1U << weir_lease_shard_number(lease) % DEFINITION_SLOTS;
    (void)pthread_mutex_lock(&server->lock);
    if ((server->slots.adopted & bit) == 0) {
        memcpy(server->slots.positions + server->slots.count, positions,
               count * sizeof(*positions));
        server->slots.count += count;
        server->slots.adopted |= bit;
    }
    (void)pthread_mutex_unlock(&server->lock);
    return WEIR_PROCESSED;
}

static enum weir_processed skip_records(struct weir_lease *lease,
                                        const struct weir_delivery *records, void *context)
{
    (void)lease, (void)records, (void)context;
    return WEIR_PROCESSED;
}

static void take_slots(struct server *server)
{
    struct weir_error error = {0};
    char name[ANALYST_NAME_BYTES];
    /* Workers of 1.3 take a holder without this suffix for one of 0.2.0. */
    (void)snprintf(name, sizeof(name), "%.120s@tasks", server->self.name);
    const char *streams[] = {DEFINITION_STREAM};
    const struct weir_consumer_options options = {.application = SLOTS_APPLICATION,
                                                  .worker = name,
                                                  .streams = streams,
                                                  .stream_count = 1,
                                                  .from = WEIR_TRIM_HORIZON,
                                                  .threads = 1,
                                                  .checkpoint_self = true};
    const struct weir_processor processor = {
        .context = server, .initialised = import_note, .records = skip_records};
    enum weir_status status = weir_consumer_open(server->client, &options, &processor,
                                                 SLOTS_CALL_MS, &server->slots.consumer, &error);
    if (status == WEIR_NOT_FOUND) {
        server_post(server, &(struct entry){.type = ENTRY_ADOPT, .number = SCHEDULE_ALL_SLOTS});
    } else if (status != WEIR_OK) {
        trace(TRACE_WARNING, "sql", "cannot import the positions of 0.2.0: %s", error.text);
    }
}

void slots_close(struct server *server)
{
    if (server->slots.consumer) {
        weir_consumer_stop(server->slots.consumer, SLOTS_CALL_MS);
        weir_consumer_close(server->slots.consumer);
        server->slots.consumer = NULL;
    }
    server->slots.count = server->slots.adopted = 0;
}

static void delete_slots(struct server *server)
{
    const struct weir_app_request leases = {.action = WEIR_APP_DELETE,
                                            .application = SLOTS_APPLICATION};
    struct weir_apps *apps = NULL;
    struct weir_error error;
    enum weir_status status = weir_app(server->client, &leases, SLOTS_CALL_MS, &apps, &error);
    weir_apps_free(apps);
    if (status != WEIR_IN_USE) { /* else the last holder has not timed out yet */
        status =
            weir_stream_delete(server->client, DEFINITION_STREAM, false, SLOTS_CALL_MS, &error);
    }
    server->slots.are_deleted = status == WEIR_OK || status == WEIR_NOT_FOUND;
}

void slots_tend(struct server *server)
{
    struct slots *slots = &server->slots;
    (void)pthread_mutex_lock(&server->lock);
    const bool leads = server->term != 0;
    const bool is_done = server->log.schedule.slots == SCHEDULE_ALL_SLOTS;
    /* Each time, since the outbox may get lost. */
    for (size_t i = 0; leads && !is_done && i < slots->count; i++) {
        entries_add(&server->outbox,
                    &(struct entry){.type = ENTRY_IMPORT, .position = slots->positions[i]});
    }
    if (leads && !is_done && slots->adopted != 0) {
        entries_add(&server->outbox,
                    &(struct entry){.type = ENTRY_ADOPT, .number = slots->adopted});
    }
    (void)pthread_mutex_unlock(&server->lock);
    if (!leads || is_done) {
        slots_close(server);
    } else if (!slots->consumer) {
        take_slots(server);
    }
    if (leads && is_done && !slots->are_deleted && server->is_upgraded) {
        delete_slots(server);
    }
}
