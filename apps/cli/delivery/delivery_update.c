/* weirctl delivery update. */
#include <stdio.h>
#include <string.h>

#include <weir/app.h>

#include "apps/cli/delivery/delivery.h"
#include "base/cleanup.h"
#include "lib/delivery/spec/report.h"

static bool is_waiting(const struct weir_definitions *list)
{
    bool waits = false;
    for (size_t i = 0; i < list->report_count; i++) {
        struct report report;
        waits = waits || (report_parse(bytes_of(list->reports[i].body, list->reports[i].body_size),
                                       &report) == STATUS_OK &&
                          report.trouble[0] != '\0');
    }
    return waits;
}

static void free_definitions(struct weir_definitions **list)
{
    weir_definitions_free(*list);
}

/* Only a worker sees the table, and only a stored definition. */
static int take_back(struct program *program, const struct weir_definition *before, const char *why)
{
    const struct weir_define_options options = {.what = WEIR_DEFINE_UPDATE,
                                                .expected_version = before->version + 1,
                                                .definition = {.kind = SPEC_KIND,
                                                               .name = before->name,
                                                               .body = before->body,
                                                               .body_size = before->body_size}};
    bool is_undone =
        weir_define(program->client, &options, program->timeout_ms, NULL, NULL) == WEIR_OK;
    return program_fail(program, WEIR_INVALID, "%s. %s", why,
                        is_undone ? "The delivery keeps its settings"
                                  : "The rest of the update applies");
}

/* --from says where a new source begins. A stream that the delivery has read before still has its
 * checkpoints, which would take the place of --from. */
static int check_from(struct program *program, const char *name, const struct spec *spec)
{
    char application[sizeof(SPEC_APPLICATION) + SPEC_NAME_BYTES];
    struct weir_apps *apps = NULL;
    struct weir_error error;
    if (program->from == NULL || spec->from_queue) {
        return EXIT_CODE_OK;
    }
    if (program->stream == NULL || strcmp(program->stream, spec->source) == 0) {
        return program_fail(
            program, WEIR_INVALID,
            "--from needs a new --stream: to move the delivery within %s, run weirctl delivery rewind %s --from POSITION",
            spec->source, name);
    }
    (void)snprintf(application, sizeof(application), SPEC_APPLICATION "%.128s", name);
    const struct weir_app_request request = {.action = WEIR_APP_DESCRIBE,
                                             .application = application};
    enum weir_status status =
        weir_app(program->client, &request, program->timeout_ms, &apps, &error);
    bool has_read = false;
    for (size_t i = 0; status == WEIR_OK && i < apps->lease_count; i++) {
        has_read |= strcmp(apps->leases[i].stream, program->stream) == 0;
    }
    weir_apps_free(apps);
    if (has_read) {
        return program_fail(
            program, WEIR_INVALID,
            "%s has read %s before, and continues where it stopped: update it without --from, and then run weirctl delivery rewind %s --from POSITION",
            name, program->stream, name);
    }
    return status == WEIR_OK || status == WEIR_NOT_FOUND ? EXIT_CODE_OK
                                                         : program_error(program, &error);
}

int run_delivery_update(struct program *program, const char *const *words)
{
    AUTO(free_definitions) struct weir_definitions *list = NULL;
    struct weir_error error;
    struct error why = {0};
    struct spec spec;
    const struct weir_define_options get = {.what = WEIR_DEFINE_GET,
                                            .definition = {.kind = SPEC_KIND, .name = words[0]},
                                            .want_reports = true};
    if (weir_define(program->client, &get, program->timeout_ms, &list, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    const struct weir_definition *row = &list->definitions[0];
    bool waits = is_waiting(list);
    uint32_t version = row->version;
    enum status status = spec_parse(bytes_of(row->body, row->body_size), &spec, &why);
    if (status == STATUS_OK && (spec.has_api || spec.has_mapping)) {
        return program_fail(program, WEIR_INVALID,
                            "%s was created by the %s API: change it with %s", words[0],
                            spec.has_api ? "Firehose" : "Lambda",
                            spec.has_api ? "UpdateDestination" : "UpdateEventSourceMapping");
    }
    int code = status == STATUS_OK
                   ? check_from(program, words[0], &spec)
                   : program_fail(program, (enum weir_status)status, "%s", why.text);
    if (code == EXIT_CODE_OK) {
        code = delivery_define(program, words[0], &spec, WEIR_DEFINE_UPDATE, version);
    }
    if (code == EXIT_CODE_OK && program->delivery.columns != NULL && spec.alters_table &&
        !spec.infers_columns && !delivery_try_columns(program, words[0], &why)) {
        return take_back(program, row, why.text);
    }
    if (code == EXIT_CODE_OK && waits) {
        (void)fprintf(
            stderr,
            "weirctl: the records that wait follow the new version, unless the old target "
            "may have some of them. Then `weirctl delivery list` says so, and they wait "
            "for it or for `weirctl delivery release %s`.\n",
            words[0]);
    }
    return code;
}
