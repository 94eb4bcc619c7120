#include <stdio.h>

#include "apps/analytics/definition/streams.h"
#include "apps/analytics/server/run.h"
#include "apps/registry/units.h"
#include "base/crc32c.h"

static uint32_t sum_of(const struct definition_body *body)
{
    uint32_t flags = ((uint32_t)body->is_old_text << 8) + ((uint32_t)body->clock_resets << 9);
    uint32_t sum = crc32c(definition_revision(body) + flags, body->sql.data, body->sql.size);
    sum = body->forms.size > 0 ? crc32c(sum, body->forms.data, body->forms.size) : sum;
    for (size_t i = 0; i < body->table_count; i++) {
        sum = crc32c(sum + body->stored[i].checksum, body->tables[i].data, body->tables[i].size);
    }
    return sum | 1;
}

enum weir_status text_fetch(struct app_text *text, struct weir_client *client, const char *name,
                            uint64_t id, uint32_t version, struct weir_error *error)
{
    const struct weir_definition which = {.name = name, .id = id, .version = version};
    struct sql_errors wrong = {0};
    struct bytes stream;
    enum weir_status status =
        tables_fetch_version(client, which, RUN_CALL_MS, &text->arena, &text->body, error);
    if (status != WEIR_OK && status != WEIR_INVALID) {
        return status;
    }
    if (status == WEIR_OK && text->body.revision <= DEFINITION_REVISION) {
        struct plan_given given = definition_given(&text->body);
        given.may_take = text->given.may_take;
        given.context = text->given.context;
        text->given = given;
        text->plan = plan_new(text->body.sql, &text->given, &wrong);
    }
    if (!text->plan) {
        (void)snprintf(error->text, sizeof(error->text), "line %u: %.200s",
                       wrong.count ? wrong.list[0].place.line : 0,
                       wrong.count ? wrong.list[0].text : "the definition cannot be read");
        return error->status = WEIR_INVALID;
    }
    if (!definition_check_streams(&text->body, text->plan, &stream)) {
        (void)snprintf(error->text, sizeof(error->text),
                       "its definition does not declare the stream %.*s", NAME_ARGUMENTS(stream));
        return error->status = WEIR_DENIED;
    }
    for (size_t i = 0; i < text->plan->input_count; i++) {
        struct bytes source = text->plan->inputs[i].source;
        text->inputs[i] = (const char *)arena_format(&text->arena, "%.*s", (int)source.size,
                                                     (const char *)source.data)
                              .data;
    }
    const struct units_store units = {.memory = {client, UNITS_OF_SQL, name, id, RUN_CALL_MS},
                                      .source = ""};
    text->arena.failed |=
        text->plan->time_units && !units_use_cluster(text->plan->time_units, &units);
    text->version = version;
    text->sum = sum_of(&text->body);
    text->is_by_shard = text->body.by_shard || text->plan->order == ORDER_BY_SHARD;
    return text->arena.failed ? call_lacks_memory(error) : call_fail(error, WEIR_OK, "");
}

enum weir_status run_fetch_text(const struct run *run, struct app_text *text, uint32_t version,
                                struct weir_error *error)
{
    const struct task_thread *task = run->runner->task;
    return text_fetch(text, run->runner->client, task->name, task->app, version, error);
}

enum weir_status run_fetch_tables(struct run *run, struct app_text *text, struct weir_error *error)
{
    struct definition_body *body = &text->body;
    uint64_t bytes = run->tenancy.table_bytes;
    struct error refusal;
    for (size_t i = 0; i < body->table_count; i++) {
        bytes += body->stored[i].size;
    }
    run->tenancy.table_bytes = text == &run->text ? bytes : run->tenancy.table_bytes;
    /* While they are read, there are both files and rows. */
    if (!tenancy_may_take(run, run->text.plan->arena.taken + 2 * bytes, &refusal)) {
        return call_fail(error, WEIR_TOO_LARGE, refusal.text);
    }
    return text_fetch_tables(text, run->runner->client,
                             (struct table_cancel){runner_is_stopped, run->runner}, error);
}

enum weir_status text_fetch_tables(struct app_text *text, struct weir_client *client,
                                   struct table_cancel cancel, struct weir_error *error)
{
    struct definition_body *body = &text->body;
    for (size_t i = 0; i < body->table_count && i < text->plan->table_count; i++) {
        struct weir_error why = {0};
        if (body->stored[i].stream[0] == '\0') {
            continue;
        }
        enum weir_status status =
            table_stream_get(client, &body->stored[i], RUN_CALL_MS, cancel, &text->files[i], &why);
        if (status != WEIR_OK) {
            struct bytes name = text->plan->tables[i].name;
            bool is_lost = status == WEIR_CORRUPT || status == WEIR_NOT_FOUND;
            (void)snprintf(error->text, sizeof(error->text), "reference table \"%.*s\" %s: %.120s",
                           (int)(name.size < 48 ? name.size : 48), (const char *)name.data,
                           is_lost ? "is lost (weirctl sql update stores it again)"
                                   : "cannot be read",
                           why.text);
            return error->status = status;
        }
        body->tables[i] = buf_bytes(&text->files[i]);
    }
    return WEIR_OK;
}

void text_release_tables(struct app_text *text)
{
    for (size_t i = 0; i < text->body.table_count; i++) {
        buf_release(&text->files[i]);
    }
}

void text_release(struct app_text *text)
{
    plan_free(text->plan);
    text_release_tables(text);
    arena_release(&text->arena);
}

enum weir_status text_search(struct app_text *text, struct weir_client *client, const char *name,
                             uint64_t id, uint32_t *version, uint32_t sum, struct weir_error *error)
{
    for (; *version > 0; --*version) {
        text_release(text);
        *text = (struct app_text){0};
        enum weir_status status = text_fetch(text, client, name, id, *version, error);
        if (status == WEIR_OK ? sum == 0 || text->sum == sum
                              : status != WEIR_INVALID && !text->plan) {
            return status;
        }
    }
    return WEIR_NOT_FOUND;
}

enum weir_status text_fetch_old(struct run *run, uint32_t sum, struct weir_error *error)
{
    const struct runner *runner = run->runner;
    struct migration *m = &run->migration;
    const uint32_t newest[] = {runner->news.status.ahead_version,
                               runner->view.app.layout.version - 1};
    enum weir_status status = WEIR_NOT_FOUND;
    for (size_t i = 0; i < 2 && status == WEIR_NOT_FOUND; i++) {
        m->old_version = newest[i];
        status = text_search(&m->old, runner->client, runner->task->name, runner->task->app,
                             &m->old_version, sum, error);
    }
    return status;
}
