/* The commands about applications that consume streams. Where a worker has got is the controllers'
 * word; how far that is behind, the brokers' (their shards are asked, and a record is read). */
#include "apps/cli/stream/apps.h"

#include <stdlib.h>
#include <string.h>

#include "apps/cli/cluster/figures.h"
#include "apps/cli/common/program.h"
#include "apps/cli/common/text.h"
#include "apps/status/lag.h"

struct probe app_probe(const struct program *program)
{
    return (struct probe){program->client, program->timeout_ms, program->until_ms};
}

int app_describe(struct program *program, const char *name, struct description *d)
{
    struct weir_error error;
    const struct probe probe = app_probe(program);
    return description_get(&probe, WEIR_APP_DESCRIBE, name, d, &error) == WEIR_OK
               ? EXIT_CODE_OK
               : program_error(program, &error);
}

/* ---- showing ---- */

void app_position_text(const struct weir_app_position *at, char out[APP_POSITION_BYTES])
{
    if (at->type == WEIR_APP_AT_TIMESTAMP && at->timestamp_ms != 0) {
        text_time(at->timestamp_ms, out);
    } else if (at->type == WEIR_APP_AT_OFFSET && at->sub_sequence != 0) {
        (void)snprintf(out, APP_POSITION_BYTES, "offset %llu (user record %u)",
                       (unsigned long long)at->offset, at->sub_sequence);
    } else if (at->type == WEIR_APP_AT_OFFSET) {
        (void)snprintf(out, APP_POSITION_BYTES, "offset %llu", (unsigned long long)at->offset);
    } else {
        (void)snprintf(out, APP_POSITION_BYTES, "%s",
                       at->type == WEIR_APP_SHARD_END      ? "shard-end"
                       : at->type == WEIR_APP_TRIM_HORIZON ? "trim-horizon"
                                                           : "latest");
    }
}

static void string_or_null(struct json *json, const char *key, const char *text)
{
    if (text[0] == '\0') {
        json_null(json, key);
    } else {
        json_string(json, key, text);
    }
}

static void number_or_null(struct json *json, const char *key, bool known, uint64_t number)
{
    if (known) {
        json_number(json, key, number);
    } else {
        json_null(json, key);
    }
}

static void lease_json(struct json *json, const struct description *d, size_t at)
{
    const struct weir_app_lease *lease = &d->leases[at];
    const struct lag *lag = &d->lags[at];
    char shard[32], position[LEASE_POSITION_BYTES];
    (void)snprintf(shard, sizeof(shard), "shardId-%012u", lease->shard);
    lease_position_text(&lease->checkpoint, lag, position);
    json_object_begin(json, NULL);
    json_string(json, "shard", shard);
    string_or_null(json, "stream", lease->stream);
    string_or_null(json, "owner", lease->owner);
    json_number(json, "counter", lease->counter);
    json_string(json, "checkpoint", position);
    number_or_null(json, "offset", lease->checkpoint.type == WEIR_APP_AT_OFFSET,
                   lease->checkpoint.offset);
    number_or_null(json, "timestamp_ms", lease->checkpoint.timestamp_ms != 0,
                   lease->checkpoint.timestamp_ms);
    json_number(json, "sub_sequence", lease->checkpoint.sub_sequence);
    number_or_null(json, "pending_offset",
                   lease->has_pending && lease->pending.type == WEIR_APP_AT_OFFSET,
                   lease->pending.offset);
    number_or_null(json, "checkpoint_ms", lease->checkpoint_ms != 0, lease->checkpoint_ms);
    json_number(json, "owned_ms", lease->owned_ms);
    number_or_null(json, "lag_ms", lag->known, lag->ms);
    number_or_null(json, "lag_records", lag->records_known, lag->records);
    json_bool(json, "lag_is_upper_bound", lag->is_upper_bound);
    json_number(json, "bytes_per_s", lease->bytes_per_s);
    json_bool(json, "handing_over", lease->hand_over_ms != 0);
    json_bool(json, "waits_for_parents", lease->waits_for_parents);
    string_or_null(json, "stuck", lease->stuck);
    json_object_end(json);
}

static int print_json(const struct program *program, const struct description *d)
{
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_string(&json, "application", d->app.name);
    json_string(&json, "kind", d->kind);
    json_number(&json, "created_ms", d->app.created_ms);
    json_array_begin(&json, "workers");
    for (size_t i = 0; i < d->worker_count; i++) {
        app_worker_write(&d->workers[i], &json);
    }
    json_array_end(&json);
    json_array_begin(&json, "leases");
    for (size_t i = 0; i < d->lease_count; i++) {
        lease_json(&json, d, i);
    }
    json_array_end(&json);
    json_object_end(&json);
    return program_print_json(program, &json);
}

static int print_workers(const struct program *program, const struct description *d)
{
    static const char *const headings[] = {"WORKER", ">LEASES", ">BYTES/S", ">LAST RENEWAL",
                                           "STATE"};
    struct table table;
    table_init(&table, headings, 5);
    for (size_t i = 0; i < d->worker_count; i++) {
        const struct weir_app_worker *worker = &d->workers[i];
        table_add(&table, TABLE_PLAIN, "%s", worker->name);
        table_add(&table, TABLE_PLAIN, "%u", worker->leases);
        table_add(&table, TABLE_PLAIN, "%llu", (unsigned long long)worker->bytes_per_s);
        if (worker->seen) {
            table_add(&table, TABLE_PLAIN, "%.1f s ago", (double)worker->age_ms / 1000);
        } else {
            table_add(&table, TABLE_FAINT, "no heartbeat yet");
        }
        table_add(&table, TABLE_PLAIN, "%s", worker->draining ? "leaving" : "in");
    }
    return program_print_table(program, &table);
}

static int print_leases(const struct program *program, const struct description *d)
{
    static const char *const headings[] = {"STREAM",  "SHARD", "OWNER",    ">COUNTER",
                                           ">OFFSET", ">LAG",  ">RECORDS", "STUCK"};
    struct table table;
    table_init(&table, headings, 8);
    for (size_t i = 0; i < d->lease_count; i++) {
        const struct weir_app_lease *lease = &d->leases[i];
        const struct lag *lag = &d->lags[i];
        char position[LEASE_POSITION_BYTES];
        lease_position_text(&lease->checkpoint, NULL, position);
        if (lease->checkpoint.timestamp_ms != 0) {
            text_time(lease->checkpoint.timestamp_ms, position);
        }
        table_add(&table, TABLE_PLAIN, "%s", lease->stream[0] == '\0' ? "-" : lease->stream);
        table_add(&table, TABLE_PLAIN, "shardId-%012u", lease->shard);
        table_add(&table, TABLE_PLAIN, "%s", lease->owner[0] == '\0' ? "-" : lease->owner);
        table_add(&table, TABLE_FAINT, "%llu", (unsigned long long)lease->counter);
        table_add(&table, TABLE_PLAIN, "%s",
                  strncmp(position, "offset ", 7) == 0 ? position + 7 : position);
        if (lag->known) {
            table_add(&table, TABLE_PLAIN, "%.1f s", (double)lag->ms / 1000);
        } else {
            table_add(&table, TABLE_FAINT, "?");
        }
        if (lag->records_known) {
            table_add(&table, TABLE_PLAIN, "%s%llu", lag->is_upper_bound ? "<=" : "",
                      (unsigned long long)lag->records);
        } else {
            table_add(&table, TABLE_FAINT, "?");
        }
        table_add(&table, lease->stuck[0] == '\0' ? TABLE_PLAIN : TABLE_BAD, "%s", lease->stuck);
    }
    return program_print_table(program, &table);
}

/* ---- commands ---- */

static void add_streams(const char *const *streams, struct json *json, struct table *table)
{
    enum { SHOWN = 3 };
    char text[SHOWN * (WEIR_APP_STREAM_BYTES + 1) + 32] = "-";
    size_t count = 0, size = 0;
    json_array_begin(json, "streams");
    for (; streams[count] != NULL; count++) {
        json_string(json, NULL, streams[count]);
        if (count < SHOWN) {
            size += (size_t)snprintf(text + size, sizeof(text) - size, "%s%s", count > 0 ? "," : "",
                                     streams[count]);
        }
    }
    json_array_end(json);
    if (count > SHOWN) {
        (void)snprintf(text + size, sizeof(text) - size, " and %zu more", count - SHOWN);
    }
    table_add(table, TABLE_PLAIN, "%s", text);
}

int run_app_list(struct program *program, const char *const *words)
{
    (void)words;
    struct weir_error error;
    struct weir_apps *apps;
    struct weir_app_request request = {.action = WEIR_APP_LIST};
    if (weir_app(program->client, &request, program->timeout_ms, &apps, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    static const char *const headings[] = {"APPLICATION", "KIND",           ">WORKERS",
                                           ">LEASES",     ">WITHOUT OWNER", ">FINISHED",
                                           ">BEHIND",     ">FOR",           "STREAMS"};
    struct figures figures;
    figures_open(&figures, program);
    struct json json = {0};
    struct table table;
    table_init(&table, headings, 9);
    json_object_begin(&json, NULL);
    json_array_begin(&json, "applications");
    for (size_t i = 0; i < apps->app_count; i++) {
        const struct weir_app *app = &apps->apps[i];
        json_object_begin(&json, NULL);
        json_string(&json, "application", app->name);
        json_string(&json, "kind", apps->kinds[i]);
        json_number(&json, "created_ms", app->created_ms);
        json_number(&json, "workers", app->workers);
        json_number(&json, "leases", app->leases);
        json_number(&json, "unowned", app->unowned);
        json_number(&json, "finished", app->finished);
        double records = 0, seconds = 0, bounds = 0;
        bool is_kcl = app_kind_is_kcl(apps->kinds[i]);
        bool known = figures_find_application(&figures, "weir_application_behind_records",
                                              app->name, is_kcl, &records) &&
                     figures_find_application(&figures, "weir_application_behind_seconds",
                                              app->name, is_kcl, &seconds);
        bool is_upper_bound =
            figures_find_application(&figures, "weir_application_upper_bound_shards", app->name,
                                     is_kcl, &bounds) &&
            bounds > 0;
        number_or_null(&json, "records_behind", known, (uint64_t)records);
        json_bool(&json, "behind_is_upper_bound", is_upper_bound);
        number_or_null(&json, "ms_behind", known, (uint64_t)(seconds * 1000));
        table_add(&table, TABLE_PLAIN, "%s", app->name);
        table_add(&table, TABLE_PLAIN, "%s", apps->kinds[i]);
        table_add(&table, TABLE_PLAIN, "%u", app->workers);
        table_add(&table, TABLE_PLAIN, "%u", app->leases);
        table_add(&table, app->unowned > 0 ? TABLE_BAD : TABLE_PLAIN, "%u", app->unowned);
        table_add(&table, TABLE_PLAIN, "%u", app->finished);
        if (known) {
            table_add(&table, TABLE_PLAIN, "%s%.0f", is_upper_bound ? "<=" : "", records);
            table_add(&table, TABLE_PLAIN, "%.0f s", seconds);
        } else {
            table_add(&table, TABLE_FAINT, "?");
            table_add(&table, TABLE_FAINT, "?");
        }
        add_streams(weir_apps_streams(apps, i), &json, &table);
        json_object_end(&json);
    }
    figures_close(&figures);
    json_array_end(&json);
    json_object_end(&json);
    weir_apps_free(apps);
    return program_print_either(program, &json, &table);
}

int run_app_describe(struct program *program, const char *const *words)
{
    struct description d = {0};
    int code = app_describe(program, words[0], &d);
    if (code == EXIT_CODE_OK) {
        const struct probe probe = app_probe(program);
        lags_work_out(&probe, d.leases, d.lease_count, d.time_ms, LAG_ALL_AGES, d.lags);
        if (program->json) {
            code = print_json(program, &d);
        } else {
            (void)printf("application  %s\n\n", d.app.name);
            code = print_workers(program, &d);
            (void)printf("\n");
            code = code == EXIT_CODE_OK ? print_leases(program, &d) : code;
        }
    }
    description_release(&d);
    return code;
}
