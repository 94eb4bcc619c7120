/* Schemas: the columns that conversions of the Firehose interface name, as Glue has them on AWS. */
#include <stdio.h>
#include <string.h>

#include "apps/cli/common/print.h"
#include "apps/cli/delivery/delivery.h"
#include "base/cleanup.h"
#include "base/json_reader.h"
#include "base/text.h"
#include "lib/record/columns.h"

static int define(struct program *program, const char *name, enum weir_define what)
{
    const char *columns = program->delivery.columns;
    struct error why = {0};
    struct json body = {.compact = true};
    if (columns == NULL) {
        return program_fail(program, WEIR_INVALID, "a schema needs --columns 'ts timestamp, ...'");
    }
    if (strlen(columns) >= SPEC_COLUMNS_BYTES) {
        return program_fail(program, WEIR_INVALID, "--columns has %zu bytes; the limit is %d",
                            strlen(columns), SPEC_COLUMNS_BYTES - 1);
    }
    if (columns_parse(columns, NULL, &why) != STATUS_OK) {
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

/* Whether the Firehose configuration in a delivery's definition names the schema DATABASE.TABLE. */
static bool uses_schema(struct bytes body, const char *schema, struct arena *arena)
{
    static const char key[] = "\"SchemaConfiguration\":";
    const uint8_t *at = body.size == 0 ? NULL : memmem(body.data, body.size, key, strlen(key));
    if (at == NULL) {
        return false;
    }
    struct json_reader json = {.at = at + strlen(key),
                               .end = body.data + body.size,
                               .arena = arena,
                               .depth_max = JSON_DEPTH_MAX};
    struct bytes name, database = bytes_of("", 0), table = database;
    for (bool more = json_take(&json, '{'); more && json_read_name(&json, &name) == STATUS_OK;) {
        struct bytes *value = bytes_equal(name, bytes_of_string("DatabaseName")) ? &database
                              : bytes_equal(name, bytes_of_string("TableName"))  ? &table
                                                                                 : NULL;
        bool is_wanted = json_peek(&json) == '"' && value != NULL;
        more = (is_wanted ? json_read_string(&json, value) : json_skip(&json)) == STATUS_OK &&
               json_take(&json, ',');
    }
    return bytes_equal(bytes_of_string(schema),
                       arena_format(arena, "%.*s.%.*s", (int)database.size,
                                    (const char *)database.data, (int)table.size,
                                    (const char *)table.data));
}

/* The schema has changed whether or not this works, so a failure is only a warning. */
static void warn_of_old_columns(struct program *program, const char *schema)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_LIST, .definition = {.kind = SPEC_KIND}, .bodies = true};
    AUTO(arena_release) struct arena arena = {0};
    struct weir_definitions *list = NULL;
    struct weir_error error;
    struct error why;
    struct spec spec;
    if (weir_define(program->client, &options, program->timeout_ms, &list, &error) != WEIR_OK) {
        (void)fputs("weirctl: delivery streams keep their columns until UpdateDestination is "
                    "called for them\n",
                    stderr);
        return;
    }
    for (size_t i = 0; i < list->count; i++) {
        const struct weir_definition *row = &list->definitions[i];
        struct bytes body = bytes_of(row->body, row->body_size);
        if (uses_schema(body, schema, &arena) && spec_parse(body, &spec, &why) == STATUS_OK &&
            spec.columns[0] != '\0' && strcmp(spec.columns, program->delivery.columns) != 0) {
            (void)fprintf(stderr,
                          "weirctl: delivery stream %s keeps its old columns until "
                          "UpdateDestination is called for it\n",
                          row->name);
        }
    }
    weir_definitions_free(list);
}

int run_delivery_schema_update(struct program *program, const char *const *words)
{
    int code = define(program, words[0], WEIR_DEFINE_UPDATE);
    if (code == EXIT_CODE_OK) {
        warn_of_old_columns(program, words[0]);
    }
    return code;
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
        struct bytes start = utf8_cut(bytes_of(row->body, row->body_size), TABLE_CELL_BYTES - 1);
        table_add(&table, TABLE_PLAIN, "%.*s", (int)start.size, (const char *)start.data);
    }
    json_array_end(&json);
    json_object_end(&json);
    weir_definitions_free(list);
    return program_print_either(program, &json, &table);
}
