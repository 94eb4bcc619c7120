#include "apps/analytics/server/log.h"

#include <stdio.h>
#include <stdlib.h>

#include "apps/analytics/definition/calls.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "client/producer/strict.h"

enum { CALL_MS = 5000, RETENTION_HOURS = 8760, RECORD_OVERHEAD_BYTES = 256 };

uint32_t stream_number(const char *name, const char *prefix)
{
    char *end = NULL;
    unsigned long number =
        strncmp(name, prefix, strlen(prefix)) == 0 ? strtoul(name + strlen(prefix), &end, 10) : 0;
    return end && *end == '\0' && number <= UINT32_MAX ? (uint32_t)number : 0;
}

static void name_of(uint32_t generation, char out[WEIR_STREAM_NAME_BYTES])
{
    (void)snprintf(out, WEIR_STREAM_NAME_BYTES, LOG_STREAM_PREFIX "%u", generation);
}

enum weir_status log_create(struct weir_client *client, uint32_t generation,
                            struct weir_error *error)
{
    char name[WEIR_STREAM_NAME_BYTES];
    name_of(generation, name);
    return call_create(client, name, 1, RETENTION_HOURS, CALL_MS, error);
}

void log_close(struct schedule_log *log)
{
    weir_reader_close(log->reader);
    weir_producer_close(log->producer);
    log->reader = NULL;
    log->producer = NULL;
}

/* ---- reading and writing ---- */

/* Up to the first schedule in a stream, `bytes` is 0. */
static enum status apply_record(struct schedule_log *log, const struct weir_read_record *record)
{
    struct bytes data = bytes_of(record->data, record->data_size);
    log->next_offset = record->position.offset + 1;
    log->newest_ms = max_u64(log->newest_ms, record->position.arrival_ms);
    if (log->next_offset <= log->known_end && log->newest_ms > log->known_ms) {
        log->known_end = 0;
        log->rollbacks++;
    }
    if (log->bytes > 0) {
        log->bytes += data.size + RECORD_OVERHEAD_BYTES;
        return schedule_apply(&log->schedule, data, (int64_t)record->position.arrival_ms);
    }
    enum status status = schedule_load(&log->schedule, data);
    log->bytes = status == STATUS_OK;
    return status == STATUS_CORRUPT ? STATUS_OK : status;
}

static enum weir_status read_some(struct schedule_log *log, uint32_t wait_ms,
                                  struct weir_error *error)
{
    struct weir_records *records = NULL;
    enum weir_status status = weir_reader_get(log->reader, wait_ms, &records, error);
    if (status == WEIR_OK && (records->lost || records->skipped) && log->generation != 0) {
        status = call_fail(error, WEIR_STALE, "records were lost, so it is read again");
    }
    (void)pthread_mutex_lock(log->lock);
    for (size_t i = 0; status == WEIR_OK && i < records->count; i++) {
        enum status applied = apply_record(log, &records->records[i]);
        if (applied != STATUS_OK) {
            status = call_fail(error, (enum weir_status)applied,
                               applied == STATUS_UNSUPPORTED ? "a newer release has written it"
                                                             : "out of memory");
        }
    }
    (void)pthread_mutex_unlock(log->lock);
    weir_records_free(records);
    if (status != WEIR_OK) {
        log_close(log);
    }
    return status;
}

enum weir_status log_append(struct schedule_log *log, struct bytes record, struct weir_error *error)
{
    const struct weir_record put = {
        .key = "-", .key_size = 1, .data = record.data, .data_size = record.size};
    struct weir_position at = {0};
    enum weir_status status = weir_put_wait(log->producer, &put, &at, error);
    if (status != WEIR_OK) {
        log_close(log);
    }
    for (uint64_t progress_ms = clock_steady_ms();
         status == WEIR_OK && log->next_offset <= at.offset;) {
        uint64_t before = log->next_offset;
        status = read_some(log, CALL_MS, error);
        progress_ms = log->next_offset > before ? clock_steady_ms() : progress_ms;
        if (status == WEIR_OK && clock_steady_ms() - progress_ms >= CALL_MS) {
            status = call_fail(error, WEIR_TIMEOUT, "its stream cannot be read");
        }
    }
    return status;
}

/* ---- opening ---- */

/* Reads a generation into a new log, up to a record of its own. */
static enum weir_status read_generation(struct schedule_log *log, uint32_t generation,
                                        struct bytes record, struct weir_error *error)
{
    const struct weir_reader_options from = {.from = WEIR_TRIM_HORIZON};
    const struct weir_producer_options how = {.delivery_timeout_ms = CALL_MS};
    char name[WEIR_STREAM_NAME_BYTES];
    name_of(generation, name);
    if (weir_producer_open(log->client, name, &how, CALL_MS, &log->producer, error) != WEIR_OK ||
        weir_reader_open(log->client, name, 0, &from, CALL_MS, &log->reader, error) != WEIR_OK) {
        return error->status;
    }
    /* A checkpoint must not enter a log that was rolled back, together with the rows before it. */
    producer_make_strict(log->producer);
    return log_append(log, record, error);
}

/* Gives a new stream the schedule with which the one before ends; `before` 0: an empty one. Several
 * workers may do so: the first record counts. */
static enum weir_status begin_generation(struct schedule_log *log, uint32_t before,
                                         struct weir_error *error)
{
    struct schedule_log old = {.client = log->client, .lock = log->lock};
    struct entries end = {.author = log->author};
    struct encoder saved = {0};
    entries_add(&end, &(struct entry){.type = ENTRY_END});
    enum weir_status status =
        before > 0 ? read_generation(&old, before, encoded(&end.record), error) : WEIR_OK;
    schedule_save(&old.schedule, &saved);
    if (status == WEIR_OK) {
        status = saved.failed || end.record.failed ? call_lacks_memory(error)
                                                   : log_append(log, encoded(&saved), error);
    }
    log_close(&old);
    schedule_release(&old.schedule);
    buf_release(&end.record.buf);
    buf_release(&saved.buf);
    return status;
}

/* The two newest generations; 0 for each that is not there. */
static enum weir_status find_generations(struct weir_client *client, uint32_t out[2],
                                         struct weir_error *error)
{
    struct weir_stream_list *streams = NULL;
    enum weir_status status = weir_stream_list(client, CALL_MS, &streams, error);
    for (size_t i = 0; status == WEIR_OK && i < streams->count; i++) {
        uint32_t generation = stream_number(streams->streams[i].name, LOG_STREAM_PREFIX);
        uint32_t older = generation < out[0] ? generation : out[0];
        out[0] = generation > out[0] ? generation : out[0];
        out[1] = older > out[1] ? older : out[1];
    }
    weir_stream_list_free(streams);
    return status;
}

/* Others see a schedule only when it is up to date. */
static void replace(struct schedule_log *log, struct schedule_log *fresh, uint32_t generation)
{
    (void)pthread_mutex_lock(log->lock);
    for (size_t i = 0; i < log->schedule.app_count; i++) {
        struct scheduled_app *app = schedule_app(&fresh->schedule, log->schedule.apps[i].id);
        if (app) {
            app->trend = log->schedule.apps[i].trend;
            app->failed_split = log->schedule.apps[i].failed_split;
            app->gaps = log->schedule.apps[i].gaps;
        }
    }
    schedule_release(&log->schedule);
    *log = *fresh;
    log->generation = generation;
    (void)pthread_mutex_unlock(log->lock);
}

static enum weir_status open_log(struct schedule_log *log, struct weir_error *error)
{
    struct schedule_log fresh = {.client = log->client, .author = log->author, .lock = log->lock};
    uint32_t newest[2] = {0};
    log_close(log);
    enum weir_status status = find_generations(log->client, newest, error);
    if (status == WEIR_OK && newest[0] == 0) {
        status = log_create(log->client, ++newest[0], error);
    }
    fresh.rollbacks = log->rollbacks + (newest[0] < log->generation);
    fresh.known_end = newest[0] == log->generation ? log->next_offset : 0;
    fresh.known_ms = log->newest_ms;
    status =
        status == WEIR_OK ? read_generation(&fresh, newest[0], bytes_of("", 0), error) : status;
    if (status == WEIR_OK && fresh.bytes == 0) {
        status = begin_generation(&fresh, newest[1], error);
    }
    if (status == WEIR_OK && fresh.schedule.has_ended) { /* in case the next one was deleted */
        status = log_create(log->client, newest[0] + 1, error);
    }
    if (status == WEIR_OK) {
        replace(log, &fresh, newest[0]);
    } else {
        log_close(&fresh);
        schedule_release(&fresh.schedule);
    }
    return status;
}

enum weir_status log_read(struct schedule_log *log, uint32_t wait_ms, struct weir_error *error)
{
    enum weir_status status =
        log->reader && !log->schedule.has_ended ? read_some(log, wait_ms, error) : WEIR_OK;
    return status == WEIR_OK && (!log->reader || log->schedule.has_ended) ? open_log(log, error)
                                                                          : status;
}
