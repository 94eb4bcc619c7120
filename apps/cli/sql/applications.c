#include "apps/cli/sql/applications.h"

#include <stdlib.h>

#include "base/clock.h"

enum weir_status applications_take(struct program *program, uint32_t timeout_ms,
                                   struct applications *out, struct weir_error *error)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_LIST, .definition = {.kind = DEFINITION_KIND}, .want_reports = true};
    struct weir_definitions *list = NULL;
    *out = (struct applications){0};
    enum weir_status status = weir_define(program->client, &options, timeout_ms, &list, error);
    if (status != WEIR_OK) {
        return status;
    }
    out->rows = calloc(list->count + 1, sizeof(*out->rows));
    for (size_t i = 0; out->rows && i < list->count; i++) {
        application_status(list, &list->definitions[i], clock_unix_ms(), &out->rows[out->count++]);
    }
    weir_definitions_free(list);
    return WEIR_OK;
}

void applications_release(struct applications *applications)
{
    free(applications->rows);
    *applications = (struct applications){0};
}

void applications_write(const struct applications *applications, struct json *json)
{
    json_array_begin(json, "applications");
    for (size_t i = 0; i < applications->count; i++) {
        application_status_write(&applications->rows[i], json);
    }
    json_array_end(json);
}
