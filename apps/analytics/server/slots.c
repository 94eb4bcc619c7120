/* Workers up to 557dabd run the applications of the slots whose leases they hold, and keep positions
 * in the notes of those leases. This worker takes such leases too. The applications of a slot are
 * scheduled once its note is imported, and until an old worker gets the slot. Notes are kept up to
 * date for that case. */
#include <stdio.h>

#include "apps/analytics/server/server.h"
#include "base/clock.h"
#include "base/trace.h"

#define LEASE_APPLICATION "weir-sql"
#define NAME_SUFFIX       "@tasks" /* tells new workers from old ones */

enum { CALL_MS = 5000, FILL_MS = 2000, STOP_MS = 20000, CHECK_MS = 2000, NOTES_MS = 10000 };

void slots_init(struct server *server)
{
    for (size_t i = 0; i < DEFINITION_SLOTS; i++) {
        (void)pthread_mutex_init(&server->slots[i].lock, NULL);
    }
}

/* ---- notes; with the slot's lock ---- */

/* The oldest applications of the slot, which are those that an old worker runs. */
static size_t positions_of(struct server *server, uint32_t number,
                           struct position out[POSITIONS_MAX])
{
    const struct schedule *schedule = &server->log.schedule;
    size_t count = 0;
    (void)pthread_mutex_lock(&server->lock);
    for (size_t i = 0;
         (schedule->slots >> number & 1) && i < schedule->app_count && count < POSITIONS_MAX; i++) {
        const struct scheduled_app *app = &schedule->apps[i];
        const struct checkpoint at = app_checkpoint(app);
        if (app->id % DEFINITION_SLOTS == number && at.time_ms > 0) {
            out[count++] = (struct position){app->id, app->profile.begin, at.time_ms, at.from_ms};
        }
    }
    (void)pthread_mutex_unlock(&server->lock);
    return count;
}

static void store_note(struct server *server, struct slot *slot)
{
    struct position positions[POSITIONS_MAX];
    uint8_t note[sizeof(slot->note)];
    struct weir_error error = {0};
    size_t count = slot->lease && slot->is_ready
                       ? positions_of(server, (uint32_t)(slot - server->slots), positions)
                       : 0;
    if (count == 0) {
        return;
    }
    size_t size = positions_write(positions, count, note);
    if (!bytes_equal(bytes_of(note, size), bytes_of(slot->note, slot->note_size)) &&
        weir_lease_prepare_noted(slot->lease, NULL, note, size, &error) == WEIR_OK) {
        memcpy(slot->note, note, size);
        slot->note_size = size;
    }
}

static void import_note(struct server *server, const struct slot *slot)
{
    struct position positions[POSITIONS_MAX];
    uint32_t bit = 1U << (slot - server->slots);
    size_t count = positions_read(bytes_of(slot->note, slot->note_size), positions);
    (void)pthread_mutex_lock(&server->lock);
    if (slot->lease && !(server->log.schedule.slots & bit)) {
        for (size_t i = 0; i < count; i++) {
            entries_add(&server->outbox,
                        &(struct entry){.type = ENTRY_IMPORT, .position = positions[i]});
        }
        entries_add(&server->outbox, &(struct entry){.type = ENTRY_ADOPT, .number = bit});
    }
    (void)pthread_mutex_unlock(&server->lock);
}

/* ---- callbacks of leases ---- */

static struct slot *of_lease(const struct weir_lease *lease, struct server *server)
{
    return &server->slots[weir_lease_shard_number(lease) % DEFINITION_SLOTS];
}

static enum weir_processed on_initialised(struct weir_lease *lease,
                                          const struct weir_lease_start *start, void *context)
{
    struct slot *slot = of_lease(lease, context);
    (void)pthread_mutex_lock(&slot->lock);
    bool has_note = start->pending && start->pending_note_size <= sizeof(slot->note);
    slot->note_size = has_note ? start->pending_note_size : 0;
    if (slot->note_size > 0) {
        memcpy(slot->note, start->pending_note, slot->note_size);
    }
    slot->lease = lease;
    slot->is_ready = false;
    import_note(context, slot);
    (void)pthread_mutex_unlock(&slot->lock);
    return WEIR_PROCESSED;
}

/* A slot needs a record, so that there is a place to store positions at. */
static enum weir_processed on_records(struct weir_lease *lease, const struct weir_delivery *records,
                                      void *context)
{
    struct slot *slot = of_lease(lease, context);
    (void)records;
    (void)pthread_mutex_lock(&slot->lock);
    slot->is_ready = true;
    (void)pthread_mutex_unlock(&slot->lock);
    return WEIR_PROCESSED;
}

static void on_shutdown(struct weir_lease *lease, enum weir_shutdown why, void *context)
{
    struct slot *slot = of_lease(lease, context);
    (void)why;
    (void)pthread_mutex_lock(&slot->lock);
    store_note(context, slot);
    slot->lease = NULL;
    (void)pthread_mutex_unlock(&slot->lock);
}

static void on_lost(struct weir_lease *lease, void *context)
{
    struct slot *slot = of_lease(lease, context);
    (void)pthread_mutex_lock(&slot->lock);
    slot->lease = NULL;
    (void)pthread_mutex_unlock(&slot->lock);
}

/* ---- the consumer ---- */

/* Without the stream, no old worker runs anything. */
static void open_consumer(struct server *server)
{
    struct weir_error error = {0};
    char name[ANALYST_NAME_BYTES];
    (void)snprintf(name, sizeof(name), "%.120s" NAME_SUFFIX, server->self.name);
    const char *streams[] = {DEFINITION_STREAM};
    const struct weir_consumer_options options = {.application = LEASE_APPLICATION,
                                                  .worker = name,
                                                  .streams = streams,
                                                  .stream_count = 1,
                                                  .from = WEIR_TRIM_HORIZON,
                                                  .threads = DEFINITION_SLOTS,
                                                  .checkpoint_self = true};
    const struct weir_processor processor = {.context = server,
                                             .initialised = on_initialised,
                                             .records = on_records,
                                             .shutdown = on_shutdown,
                                             .lost = on_lost};
    enum weir_status status = weir_consumer_open(server->client, &options, &processor, CALL_MS,
                                                 &server->consumer, &error);
    if (status == WEIR_NOT_FOUND) {
        server_post(server, &(struct entry){.type = ENTRY_ADOPT, .number = SCHEDULE_ALL_SLOTS});
    } else if (status != WEIR_OK) {
        trace(TRACE_WARNING, "sql", "cannot acquire slot leases: %s", error.text);
    }
}

void slots_close(struct server *server)
{
    if (server->consumer) {
        weir_consumer_stop(server->consumer, STOP_MS);
        weir_consumer_close(server->consumer);
        server->consumer = NULL;
    }
}

/* ---- records ---- */

static bool lacks_record(struct slot *slot)
{
    (void)pthread_mutex_lock(&slot->lock);
    bool lacks = slot->lease && !slot->is_ready;
    (void)pthread_mutex_unlock(&slot->lock);
    return lacks;
}

/* Puts a record into each slot of ours that has none: it is new, or retention has taken it. */
static bool fill_slots(struct server *server, struct weir_error *error)
{
    const struct weir_producer_options options = {.delivery_timeout_ms = FILL_MS};
    struct weir_stream *stream = NULL;
    struct weir_producer *producer = NULL;
    enum weir_status status = WEIR_OK;
    for (uint32_t i = 0; status == WEIR_OK && i < DEFINITION_SLOTS; i++) {
        if (!lacks_record(&server->slots[i])) {
            continue;
        }
        if (!stream) {
            status = weir_stream_describe(server->client, DEFINITION_STREAM, false, FILL_MS,
                                          &stream, error);
        }
        if (status == WEIR_OK && !producer) {
            status = weir_producer_open(server->client, DEFINITION_STREAM, &options, FILL_MS,
                                        &producer, error);
        }
        if (status == WEIR_OK && i < stream->shard_count) {
            const struct weir_record record = {.key = "slot",
                                               .key_size = 4,
                                               .data = "{}",
                                               .data_size = 2,
                                               .explicit_hash_key = stream->shards[i].hash_first};
            status = weir_put_wait(producer, &record, NULL, error);
        }
    }
    weir_producer_close(producer);
    weir_stream_free(stream);
    return status == WEIR_OK;
}

/* ---- old workers ---- */

static void yield_to_old_workers(struct server *server)
{
    const struct weir_app_request request = {.action = WEIR_APP_DESCRIBE,
                                             .application = LEASE_APPLICATION};
    struct weir_apps *apps = NULL;
    struct weir_error error;
    uint64_t held = 0;
    if (weir_app(server->client, &request, CALL_MS, &apps, &error) != WEIR_OK) {
        return;
    }
    for (size_t i = 0; i < apps->lease_count; i++) {
        const struct weir_app_lease *lease = &apps->leases[i];
        if (lease->owner[0] != '\0' && !strstr(lease->owner, NAME_SUFFIX)) {
            held |= 1U << lease->shard % DEFINITION_SLOTS;
        }
    }
    weir_apps_free(apps);
    if (held != 0) {
        server_post(server, &(struct entry){.type = ENTRY_YIELD, .number = held});
    }
}

void slots_tend(struct server *server)
{
    struct weir_error error = {0};
    uint64_t now_ms = clock_steady_ms();
    if (now_ms - server->slots_checked_ms < CHECK_MS) {
        return;
    }
    server->slots_checked_ms = now_ms;
    if (!server->consumer) {
        open_consumer(server);
        return;
    }
    if (server_is_coordinator(server)) {
        yield_to_old_workers(server);
    }
    if (!fill_slots(server, &error)) {
        trace(TRACE_WARNING, "sql", "a slot cannot be written: %s", error.text);
    }
    bool stores = now_ms - server->notes_stored_ms >= NOTES_MS;
    server->notes_stored_ms = stores ? now_ms : server->notes_stored_ms;
    for (struct slot *slot = server->slots; slot < server->slots + DEFINITION_SLOTS; slot++) {
        (void)pthread_mutex_lock(&slot->lock);
        import_note(server, slot);
        if (stores) {
            store_note(server, slot);
        }
        (void)pthread_mutex_unlock(&slot->lock);
    }
}
