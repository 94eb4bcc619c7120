/* The commands about applications that consume streams. Where a worker has got is the controllers'
 * word; how far that is behind, the brokers' (their shards are asked, and a record is read). */
#include "apps/cli/stream/apps.h"

#include <stdlib.h>
#include <string.h>

#include "apps/cli/cluster/figures.h"
#include "apps/cli/common/program.h"
#include "apps/cli/common/text.h"
#include "apps/status/group_name.h"
#include "apps/status/groups.h"
#include "base/array.h"
#include "base/cleanup.h"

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
    description_checkpoint_text(d, at, true, position);
    json_object_begin(json, NULL);
    json_string(json, "shard", shard);
    if (d->group != NULL) {
        json_number(json, "partition", d->partitions[at]);
    }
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
    json_string(&json, "application", description_name(d));
    json_string(&json, "kind", d->kind);
    json_number(&json, "created_ms", d->app.created_ms);
    if (d->group != NULL) {
        const Weir__KafkaGroup *group = d->group->group;
        json_string(&json, "state", kafka_group_state_name(group->state));
        json_number(&json, "generation", (uint64_t)group->generation);
        json_string(&json, "protocol_type", group->protocol_type);
        json_string(&json, "protocol", group->protocol);
        json_bool(&json, "watched", d->group->is_watched);
    }
    json_array_begin(&json, "workers");
    for (size_t i = 0; i < d->worker_count; i++) {
        description_write_worker(d, i, &json);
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

static int print_members(const struct program *program, const struct description *d)
{
    static const char *const headings[] = {"MEMBER", ">PARTITIONS", "HOST", "INSTANCE"};
    const Weir__KafkaGroup *group = d->group->group;
    struct table table;
    (void)printf("Kafka group  %s\nstate        %s, generation %d%s%s\n", d->app.name,
                 kafka_group_state_name(group->state), group->generation,
                 group->protocol[0] != '\0' ? ", " : "", group->protocol);
    (void)puts(d->group->is_watched ? "" : "health       ignores it, because it was short-lived\n");
    table_init(&table, headings, 4);
    for (size_t i = 0; i < d->worker_count; i++) {
        const Weir__KafkaMember *member = group->members[i];
        table_add(&table, TABLE_PLAIN, "%s", member->id);
        table_add(&table, TABLE_PLAIN, "%u", d->workers[i].leases);
        table_add(&table, TABLE_PLAIN, "%s", member->client_host);
        table_add(&table, TABLE_PLAIN, "%s", member->instance[0] != '\0' ? member->instance : "-");
    }
    return program_print_table(program, &table);
}

static int print_leases(const struct program *program, const struct description *d)
{
    const char *const headings[] = {
        "STREAM",  "SHARD", "OWNER",    d->group != NULL ? ">PARTITION" : ">COUNTER",
        ">OFFSET", ">LAG",  ">RECORDS", "STUCK"};
    struct table table;
    table_init(&table, headings, 8);
    for (size_t i = 0; i < d->lease_count; i++) {
        const struct weir_app_lease *lease = &d->leases[i];
        const struct lag *lag = &d->lags[i];
        char position[LEASE_POSITION_BYTES];
        description_checkpoint_text(d, i, false, position);
        if (lease->checkpoint.timestamp_ms != 0) {
            text_time(lease->checkpoint.timestamp_ms, position);
        }
        table_add(&table, TABLE_PLAIN, "%s", lease->stream[0] == '\0' ? "-" : lease->stream);
        table_add(&table, TABLE_PLAIN, "shardId-%012u", lease->shard);
        table_add(&table, TABLE_PLAIN, "%s", lease->owner[0] == '\0' ? "-" : lease->owner);
        table_add(&table, d->group != NULL ? TABLE_PLAIN : TABLE_FAINT, "%llu",
                  (unsigned long long)(d->group != NULL ? d->partitions[i] : lease->counter));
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

struct app_list {
    struct json json;
    struct table table;
};

struct listed_app {
    const char *name, *kind;
    const struct weir_app *app;
    const char *const *streams;
    bool is_known, is_upper_bound;
    double records, seconds;
};

static void add_listed(struct app_list *list, const struct listed_app *row)
{
    const struct weir_app *app = row->app;
    struct json *json = &list->json;
    struct table *table = &list->table;
    json_object_begin(json, NULL);
    json_string(json, "application", row->name);
    json_string(json, "kind", row->kind);
    json_number(json, "created_ms", app->created_ms);
    json_number(json, "workers", app->workers);
    json_number(json, "leases", app->leases);
    json_number(json, "unowned", app->unowned);
    json_number(json, "finished", app->finished);
    number_or_null(json, "records_behind", row->is_known, (uint64_t)row->records);
    json_bool(json, "behind_is_upper_bound", row->is_upper_bound);
    number_or_null(json, "ms_behind", row->is_known, (uint64_t)(row->seconds * 1000));
    table_add(table, TABLE_PLAIN, "%s", row->name);
    table_add(table, TABLE_PLAIN, "%s", row->kind);
    table_add(table, TABLE_PLAIN, "%u", app->workers);
    table_add(table, TABLE_PLAIN, "%u", app->leases);
    table_add(table, app->unowned > 0 ? TABLE_BAD : TABLE_PLAIN, "%u", app->unowned);
    table_add(table, TABLE_PLAIN, "%u", app->finished);
    if (row->is_known) {
        table_add(table, TABLE_PLAIN, "%s%.0f", row->is_upper_bound ? "<=" : "", row->records);
        table_add(table, TABLE_PLAIN, "%.0f s", row->seconds);
    } else {
        table_add(table, TABLE_FAINT, "?");
        table_add(table, TABLE_FAINT, "?");
    }
    add_streams(row->streams, json, table);
    json_object_end(json);
}

static enum weir_status list_applications(struct program *program, struct app_list *list,
                                          struct weir_error *error)
{
    struct weir_apps *apps;
    struct weir_app_request request = {.action = WEIR_APP_LIST};
    if (weir_app(program->client, &request, program->timeout_ms, &apps, error) != WEIR_OK) {
        return error->status;
    }
    struct figures figures;
    figures_open(&figures, program, "weir_application_", "application");
    for (size_t i = 0; i < apps->app_count; i++) {
        const char *name = apps->apps[i].name;
        struct listed_app row = {.name = name,
                                 .kind = apps->kinds[i],
                                 .app = &apps->apps[i],
                                 .streams = weir_apps_streams(apps, i)};
        double bounds = 0;
        bool is_kcl = app_kind_is_kcl(row.kind);
        row.is_known = figures_find_application(&figures, "weir_application_behind_records", name,
                                                is_kcl, &row.records) &&
                       figures_find_application(&figures, "weir_application_behind_seconds", name,
                                                is_kcl, &row.seconds);
        row.is_upper_bound =
            figures_find_application(&figures, "weir_application_upper_bound_shards", name, is_kcl,
                                     &bounds) &&
            bounds > 0;
        add_listed(list, &row);
    }
    figures_close(&figures);
    weir_apps_free(apps);
    return WEIR_OK;
}

static void add_listed_group(struct app_list *list, const Weir__KafkaPositions *positions,
                             struct arena *arena)
{
    const struct weir_app app = group_as_app(positions);
    const char **streams = arena_take(arena, (positions->n_topics + 1) * sizeof(*streams));
    if (streams == NULL) {
        list->table.failed = true;
        return;
    }
    for (size_t t = 0; t < positions->n_topics; t++) {
        streams[t] = positions->topics[t]->stream;
    }
    add_listed(list, &(struct listed_app){.name = positions->group->name,
                                          .kind = "kafka",
                                          .app = &app,
                                          .streams = streams,
                                          .is_known = positions->is_known,
                                          .records = (double)positions->records,
                                          .seconds = (double)positions->ms / 1000});
}

static int by_group_name(const void *left, const void *right)
{
    const Weir__KafkaPositions *const *a = left, *const *b = right;
    return strcmp((*a)->group->name, (*b)->group->name);
}

static enum weir_status list_groups(struct program *program, struct app_list *list,
                                    struct weir_error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    AUTO(free_pointer) Weir__KafkaPositions **all = NULL;
    const struct probe probe = app_probe(program);
    size_t count = 0, capacity = 0;
    Weir__KafkaGroupControl call = WEIR__KAFKA_GROUP_CONTROL__INIT;
    call.action = GROUP_ACTION(LIST_POSITIONS);
    do {
        const Weir__KafkaGroupReply *page = NULL;
        if (groups_ask(&probe, &call, &arena, &page, error) != WEIR_OK) {
            return error->status;
        }
        for (size_t i = 0; i < page->n_positions; i++) {
            if (!ARRAY_ROOM(all, count, capacity)) {
                return reset_refuse(error, WEIR_NO_MEMORY, "out of memory");
            }
            all[count++] = page->positions[i];
        }
        call.page = page->next;
    } while (call.page != 0);
    array_sort((void *)all, count, sizeof(Weir__KafkaPositions *), by_group_name);
    for (size_t i = 0; i < count; i++) {
        add_listed_group(list, all[i], &arena);
    }
    return WEIR_OK;
}

int run_app_list(struct program *program, const char *const *words)
{
    (void)words;
    static const char *const headings[] = {"APPLICATION", "KIND",           ">WORKERS",
                                           ">LEASES",     ">WITHOUT OWNER", ">FINISHED",
                                           ">BEHIND",     ">FOR",           "STREAMS"};
    struct weir_error error;
    struct app_list list = {0};
    table_init(&list.table, headings, 9);
    json_object_begin(&list.json, NULL);
    json_array_begin(&list.json, "applications");
    if ((args_given(&program->args, "--kafka", 0) == NULL &&
         list_applications(program, &list, &error) != WEIR_OK) ||
        list_groups(program, &list, &error) != WEIR_OK) {
        json_release(&list.json);
        table_release(&list.table);
        return program_error(program, &error);
    }
    json_array_end(&list.json);
    json_object_end(&list.json);
    return program_print_either(program, &list.json, &list.table);
}

static int print_description(const struct program *program, struct description *d)
{
    const struct probe probe = app_probe(program);
    description_work_out_lags(&probe, d, LAG_ALL_AGES);
    if (program->json) {
        return print_json(program, d);
    }
    if (d->group == NULL) {
        (void)printf("application  %s\n\n", d->app.name);
    }
    int code = (d->group == NULL ? print_workers : print_members)(program, d);
    (void)printf("\n");
    return code == EXIT_CODE_OK ? print_leases(program, d) : code;
}

static int describe_group(struct program *program, const char *const *words)
{
    AUTO(description_release) struct description d = {0};
    const struct probe probe = app_probe(program);
    struct weir_error error;
    return description_of_group(&probe, words[0], &d, &error) == WEIR_OK
               ? print_description(program, &d)
               : program_error(program, &error);
}

int run_app_describe(struct program *program, const char *const *words)
{
    AUTO(description_release) struct description d = {0};
    int code = EXIT_CODE_OK;
    if (group_takes_command(program, words, describe_group, &code)) {
        return code;
    }
    code = app_describe(program, words[0], &d);
    return code == EXIT_CODE_OK ? print_description(program, &d) : code;
}
