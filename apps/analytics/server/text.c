#include <stdio.h>

#include "apps/analytics/definition/streams.h"
#include "apps/analytics/server/run.h"
#include "base/crc32c.h"

static uint32_t sum_of(const struct definition_body *body)
{
    uint32_t sum = crc32c(body->revision, body->sql.data, body->sql.size);
    for (size_t i = 0; i < body->table_count; i++) {
        sum = crc32c(sum + body->stored[i].checksum, body->tables[i].data, body->tables[i].size);
    }
    return sum | 1;
}

static enum weir_status make_plan(struct app_text *text, struct bytes body,
                                  struct weir_error *error)
{
    struct sql_errors wrong = {0};
    struct bytes stream;
    if (definition_read(body, &text->arena, &text->body) == STATUS_OK &&
        text->body.revision <= DEFINITION_REVISION) {
        text->given.rules = definition_rules(&text->body);
        text->given.is_lenient = text->body.revision == 0;
        text->given.is_stored = true;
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
    text->sum = sum_of(&text->body);
    text->is_by_shard = text->body.by_shard || text->plan->order == ORDER_BY_SHARD;
    *error = text->arena.failed
                 ? (struct weir_error){.status = WEIR_NO_MEMORY, .text = "out of memory"}
                 : (struct weir_error){0};
    return error->status;
}

enum weir_status text_fetch(struct app_text *text, struct weir_client *client, const char *name,
                            uint64_t id, uint32_t version, struct weir_error *error)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_GET,
        .definition = {.kind = DEFINITION_KIND, .name = name, .version = version}};
    struct weir_definitions *list = NULL;
    if (weir_define(client, &options, RUN_CALL_MS, &list, error) != WEIR_OK) {
        return error->status;
    }
    const struct weir_definition *row = list->definitions;
    struct bytes body = list->count == 1 && row->id == id
                            ? arena_copy(&text->arena, bytes_of(row->body, row->body_size))
                            : bytes_of("", 0);
    weir_definitions_free(list);
    return make_plan(text, body, error);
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

static enum weir_status search_texts(struct run *run, uint32_t newest, uint32_t sum,
                                     struct weir_error *error)
{
    const struct runner *runner = run->runner;
    run->migration.old_version = newest;
    return text_search(&run->migration.old, runner->client, runner->task->name, runner->task->app,
                       &run->migration.old_version, sum, error);
}

enum weir_status text_fetch_old(struct run *run, uint32_t sum, struct weir_error *error)
{
    const struct runner *runner = run->runner;
    enum weir_status status = search_texts(run, runner->news.status.ahead_version, sum, error);
    return status == WEIR_NOT_FOUND
               ? search_texts(run, runner->view.app.layout.version - 1, sum, error)
               : status;
}
