#include "apps/cli/sql/forecast.h"

#include <stdio.h>
#include <stdlib.h>

#include "apps/analytics/live/shape.h"
#include "apps/analytics/live/start.h"
#include "apps/cli/common/text.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "lib/delivery/spec/spec.h"

static const char *const fates[] =
    {[FATE_KEPT] = "kept", [FATE_REBUILT] = "rebuilt", [FATE_LOST] = "lost"};

void forecast_warn(const struct sql_source *source, const struct forecast *forecast)
{
    if (forecast->warnings.count > 0) {
        (void)sql_report(source->path, source->code, &forecast->warnings);
    }
}

/* Those that the caller may not list are not named. */
static void print_deliveries(const struct program *program, struct bytes stream)
{
    const struct weir_define_options all = {
        .what = WEIR_DEFINE_LIST, .definition = {.kind = SPEC_KIND}, .bodies = true};
    AUTO(free_pointer) struct spec *spec = malloc(sizeof(*spec));
    struct weir_definitions *list = NULL;
    if (!spec || weir_define(program->client, &all, program->timeout_ms, &list, NULL) != WEIR_OK) {
        return;
    }
    for (size_t i = 0; i < list->count; i++) {
        const struct weir_definition *row = &list->definitions[i];
        if (spec_parse(bytes_of(row->body, row->body_size), spec, NULL) == STATUS_OK &&
            !spec->from_queue && bytes_equal(stream, bytes_of_string(spec->source))) {
            (void)printf("  The delivery %s %s.\n", row->name,
                         spec->unique_keys[0] != '\0' ? "replaces its rows by their keys"
                         : spec->invokes              ? "invokes its function with them again"
                                                      : "adds them to the rows that it has");
        }
    }
    weir_definitions_free(list);
}

static void print_start(const struct program *program, const struct plan *plan,
                        const struct definition_body *body, const struct forecast *forecast)
{
    const struct start_plan *begins = &forecast->begins;
    const struct start_times *start = &begins->start;
    char time[TEXT_TIME_BYTES];
    bool has_totals = false;
    for (size_t i = 0; i < plan->operator_count; i++) {
        has_totals |= start_need_of(plan, plan->operators[i]) == NEEDS_ALL;
    }
    text_time((uint64_t)body->since_ms, time);
    for (const struct plan_output *o = plan->outputs; o < plan->outputs + plan->output_count; o++) {
        if (body->from == DEFINITION_FROM_NOW) {
            (void)printf(
                "%.*s gets every result that is due after %s, also if it has it already.\n",
                NAME_ARGUMENTS(o->target), time);
        } else {
            (void)printf("%.*s gets the results of all retained records again.\n",
                         NAME_ARGUMENTS(o->target));
        }
        print_deliveries(program, o->target);
    }
    if (begins->event_ms > 0) {
        text_time((uint64_t)begins->event_ms, time);
        (void)printf("Windows that have ended by the event time %s are not written again.\n", time);
    }
    text_time((uint64_t)start->read_ms, time);
    if (start->read_ms != 0) {
        (void)printf("To fill its state, it reads %s%s.\n",
                     start->read_ms > 1 ? "the records from " : "all retained records",
                     start->read_ms > 1 ? time : "");
    }
    const int64_t totals_ms = start->totals_ms != 0 ? start->totals_ms : body->since_ms;
    text_time((uint64_t)totals_ms, time);
    if (has_totals && totals_ms > 1 && body->from == DEFINITION_FROM_NOW) {
        (void)printf("Totals count the records from %s.\n", time);
    }
    if (begins->lost) {
        (void)printf("The %s of line %u would lack expired records, which needs --accept-loss.\n",
                     begins->lost->kind->name, begins->lost->line);
    } else if (forecast->dropped.name) {
        (void)printf("The state of the %s of line %u would be lost, which needs --accept-loss.\n",
                     forecast->dropped.name, forecast->dropped.line);
    }
}

static void warn_of_cuts(const struct program *program, const struct start_times *start)
{
    char time[TEXT_TIME_BYTES];
    text_time((uint64_t)start->whole_ms, time);
    if (start->whole_ms != 0) {
        (void)fprintf(
            stderr,
            "%s: warning: records from before %s have expired, so windows that may have had some are left out\n",
            program->name, time);
    }
}

void forecast_start(const struct program *program, const struct plan *plan,
                    const struct definition_body *body, const struct forecast *forecast,
                    bool is_dry_run)
{
    warn_of_cuts(program, &forecast->begins.start);
    if (is_dry_run && !program->json) {
        print_start(program, plan, body, forecast);
    }
}

static bool has_fixed_windows(const struct op *op)
{
    return op->kind->oldest_start && !op->is_open_ended;
}

/* A final SELECT asks about the records of its period, as one of a database would, and writes nothing. */
int forecast_fill_windows(struct program *program, struct sql_stored text,
                          struct live_options *options)
{
    const struct plan *plan = options->plan;
    const bool writes_all = options->has_from && options->from.from == WEIR_TRIM_HORIZON &&
                            plan->output_count > 0 && !text.given->is_bounded;
    const struct start_request request = {.client = program->client,
                                          .timeout_ms = program->timeout_ms,
                                          .plan = plan,
                                          .sql = text.sql,
                                          .given = text.given,
                                          .registry = options->registry,
                                          .schemas = options->schemas,
                                          .tables = options->tables,
                                          .kind = writes_all ? START_FROM_OLDEST : START_FROM_TIME,
                                          .time_ms = !options->has_from ? start_time_of_text(plan)
                                                     : options->from.from == WEIR_AT_TIMESTAMP
                                                         ? (int64_t)options->from.timestamp_ms
                                                         : 0,
                                          .now_ms = (int64_t)clock_unix_ms()};
    struct start_plan found;
    struct weir_error error = {0};
    for (size_t i = 0; options->until_ms != 0 && i < plan->stream_count; i++) {
        const struct plan_stream *stream = &plan->streams[i];
        options->keeps_windows_open |= stream->outputs != NULL;
        if (stream->outputs && stream->is_updating && request.time_ms != 0) {
            return program_fail(
                program, WEIR_INVALID,
                "later rows of %.*s replace earlier ones, so those of a period would replace newer rows: use weirctl sql update --from, which goes on to the present",
                NAME_ARGUMENTS(stream->outputs->target));
        }
    }
    if (plan->is_select_final && request.time_ms != 0 && !program->quiet &&
        shape_find(plan, has_fixed_windows)) {
        (void)fprintf(
            stderr,
            "%s: note: the first window has only the records from --from on; with EMIT CHANGES it is whole\n",
            program->name);
    }
    if ((request.time_ms == 0 && !writes_all) || plan->is_select_final) {
        return EXIT_CODE_OK;
    }
    if (start_find(&request, &found, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    options->start = found.start;
    warn_of_cuts(program, &found.start);
    return EXIT_CODE_OK;
}

int forecast_refuse(struct program *program, const struct forecast *forecast)
{
    const struct state_fate *last = &forecast->states[forecast->lost - 1];
    return program_fail(
        program, WEIR_INVALID,
        "the state of the %s of line %u would be lost, because it has changed and its input has expired in part or is compacted: see --dry-run, and confirm with --accept-loss",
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
    if (forecast->begins.start.read_ms != 0) {
        json_number(&json, "reads_from_ms", (uint64_t)forecast->begins.start.read_ms);
        json_number(&json, "writes_from_ms", (uint64_t)forecast->begins.start.results_ms);
    }
    json_object_end(&json);
    return program_print_json(program, &json);
}
