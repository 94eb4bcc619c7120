#include "apps/cli/sql/applications.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"

struct application application_of(const struct weir_definitions *list,
                                  const struct weir_definition *row)
{
    struct application view = {.version = row->version};
    struct arena arena = {0};
    bool is_known = false; /* a worker has said something */
    (void)snprintf(view.name, sizeof(view.name), "%s", row->name);
    for (size_t i = 0; i < list->report_count; i++) {
        const struct weir_report *from = &list->reports[i];
        if (from->definition == row->id) {
            is_known = definition_report_read(bytes_of(from->body, from->body_size), &arena,
                                              &view.report) == STATUS_OK;
        }
    }
    arena_release(&arena);
    /* Its worker has not taken the newest text yet. */
    is_known = is_known && (view.report.version == 0 || view.report.version == row->version);
    if (!position_has_room(list, row->id)) {
        is_known = true;
        (void)snprintf(view.report.trouble, sizeof(view.report.trouble),
                       "there is no room for its position: delete it and create it again");
    }
    int64_t behind = view.report.time_ms > 0
                         ? (int64_t)(clock_unix_ms() / 1000) - view.report.time_ms / 1000
                         : 0;
    view.behind_s = behind > 0 ? (uint64_t)behind : 0;
    view.state = row->paused                      ? "STOPPED"
                 : !is_known                      ? "STARTING"
                 : view.report.trouble[0] != '\0' ? "BLOCKED"
                                                  : "RUNNING";
    return view;
}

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
        out->rows[out->count++] = application_of(list, &list->definitions[i]);
    }
    weir_definitions_free(list);
    return WEIR_OK;
}

void applications_release(struct applications *applications)
{
    free(applications->rows);
    *applications = (struct applications){0};
}

void application_write(const struct application *application, struct json *json)
{
    json_object_begin(json, NULL);
    json_string(json, "name", application->name);
    json_string(json, "state", application->state);
    json_number(json, "version", application->version);
    json_number(json, "records", application->report.records);
    json_number(json, "errors", application->report.errors);
    json_number(json, "rows_put", application->report.put);
    json_number(json, "behind_s", application->behind_s);
    json_string(json, "trouble", application->report.trouble);
    json_object_end(json);
}

void applications_write(const struct applications *applications, struct json *json)
{
    json_array_begin(json, "applications");
    for (size_t i = 0; i < applications->count; i++) {
        application_write(&applications->rows[i], json);
    }
    json_array_end(json);
}
