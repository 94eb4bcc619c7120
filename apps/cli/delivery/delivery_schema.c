/* Schemas: the columns that conversions of the Firehose interface name, as Glue has them on AWS. */
#include <stdio.h>
#include <string.h>

#include "apps/cli/delivery/delivery.h"

static int define(struct program *program, const char *name, enum weir_define what)
{
    const char *columns = program->delivery.columns;
    struct error why = {0};
    struct json body = {.compact = true};
    if (columns == NULL || strlen(columns) >= SPEC_COLUMNS_BYTES) {
        return program_fail(program, WEIR_INVALID, "a schema needs --columns 'ts timestamp, ...'");
    }
    struct spec any; /* which is looked at whole */
    spec_init(&any);
    (void)snprintf(any.source, sizeof(any.source), "any");
    (void)snprintf(any.target, sizeof(any.target), "any");
    (void)snprintf(any.columns, sizeof(any.columns), "%s", columns);
    if (spec_check(&any, &why) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", why.text);
    }
    json_object_begin(&body, NULL);
    json_string(&body, "columns", columns);
    json_object_end(&body);
    const struct weir_define_options options = {.what = what,
                                                .definition = {.kind = SPEC_SCHEMA_KIND,
                                                               .name = name,
                                                               .body = body.out.data,
                                                               .body_size = body.out.size}};
    int code = body.failed ? program_fail(program, WEIR_NO_MEMORY, "out of memory")
                           : delivery_change(program, &options);
    json_release(&body);
    return code;
}

int run_delivery_schema_create(struct program *program, const char *const *words)
{
    return define(program, words[0], WEIR_DEFINE_CREATE);
}

int run_delivery_schema_update(struct program *program, const char *const *words)
{
    return define(program, words[0], WEIR_DEFINE_UPDATE);
}

int run_delivery_schema_delete(struct program *program, const char *const *words)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_DELETE, .definition = {.kind = SPEC_SCHEMA_KIND, .name = words[0]}};
    return delivery_change(program, &options);
}

int run_delivery_schema_list(struct program *program, const char *const *words)
{
    static const char *const headings[] = {"NAME", "DEFINITION"};
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_LIST, .definition = {.kind = SPEC_SCHEMA_KIND}, .bodies = true};
    struct weir_definitions *list = NULL;
    struct weir_error error;
    struct json json = {0};
    struct table table;
    (void)words;
    if (weir_define(program->client, &options, program->timeout_ms, &list, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    table_init(&table, headings, 2);
    json_object_begin(&json, NULL);
    json_array_begin(&json, "schemas");
    for (size_t i = 0; i < list->count; i++) {
        const struct weir_definition *row = &list->definitions[i];
        json_object_begin(&json, NULL);
        json_string(&json, "name", row->name);
        json_raw(&json, "schema", bytes_of(row->body, row->body_size));
        json_object_end(&json);
        table_add(&table, TABLE_PLAIN, "%s", row->name);
        table_add(&table, TABLE_PLAIN, "%.*s", (int)row->body_size, (const char *)row->body);
    }
    json_array_end(&json);
    json_object_end(&json);
    weir_definitions_free(list);
    return program_print_either(program, &json, &table);
}
