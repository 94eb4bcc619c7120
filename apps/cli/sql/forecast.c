#include "apps/cli/sql/forecast.h"

#include <stdio.h>

#include "apps/cli/common/text.h"

static const char *const fates[] =
    {[FATE_KEPT] = "kept", [FATE_REBUILT] = "rebuilt", [FATE_LOST] = "lost"};

void forecast_warn(const struct sql_source *source, const struct forecast *forecast)
{
    if (forecast->warnings.count > 0) {
        (void)sql_report(source->path, source->code, &forecast->warnings);
    }
}

int forecast_refuse(struct program *program, const struct forecast *forecast)
{
    const struct state_fate *last = &forecast->states[forecast->lost - 1];
    return program_fail(
        program, WEIR_INVALID,
        "the state of the %s of line %u would be lost, because it has changed and its input has expired in part: see --dry-run, and confirm with --accept-loss",
        last->name, last->line);
}

static void write_fates(const struct forecast *forecast, enum fate fate, struct json *json)
{
    json_array_begin(json, fates[fate]);
    for (size_t i = 0; i < forecast->count; i++) {
        const struct state_fate *state = &forecast->states[i];
        if (state->fate == fate) {
            json_object_begin(json, NULL);
            json_string(json, "operator", state->name);
            json_string(json, "query", state->query);
            json_number(json, "line", state->line);
            json_object_end(json);
        }
    }
    json_array_end(json);
}

static int print_table(struct program *program, const struct forecast *forecast)
{
    static const char *const headings[] = {"STATE", "OPERATOR", "QUERY", ">LINE"};
    struct table table;
    if (forecast->count == 0) {
        (void)puts("The new SQL has no state.");
        return EXIT_CODE_OK;
    }
    table_init(&table, headings, sizeof(headings) / sizeof(headings[0]));
    for (size_t i = 0; i < forecast->count; i++) {
        const struct state_fate *state = &forecast->states[i];
        table_add(&table, state->fate == FATE_LOST ? TABLE_BAD : TABLE_GOOD, "%s",
                  fates[state->fate]);
        table_add(&table, TABLE_PLAIN, "%s", state->name);
        table_add(&table, TABLE_PLAIN, "%s", state->query);
        table_add(&table, TABLE_PLAIN, "%u", state->line);
    }
    return program_print_table(program, &table);
}

int forecast_print(struct program *program, const char *name, uint32_t version, bool is_dry_run,
                   const struct forecast *forecast)
{
    struct json json = {0};
    if (!program->json) {
        return is_dry_run ? print_table(program, forecast) : EXIT_CODE_OK;
    }
    json_object_begin(&json, NULL);
    json_string(&json, "name", name);
    json_number(&json, "version", version);
    json_bool(&json, "dry_run", is_dry_run);
    json_bool(&json, "old_rules", false); /* an update always gives the newest */
    write_fates(forecast, FATE_KEPT, &json);
    write_fates(forecast, FATE_REBUILT, &json);
    write_fates(forecast, FATE_LOST, &json);
    json_object_end(&json);
    return program_print_json(program, &json);
}
