/* weir sql: queries on the streams of a cluster. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "apps/analytics/definition/calls.h"
#include "apps/analytics/prepare/prepare.h"
#include "apps/cli/common/place.h"
#include "apps/cli/common/print.h"
#include "apps/cli/common/signals.h"
#include "apps/cli/common/text.h"
#include "apps/cli/sql/forecast.h"
#include "apps/cli/sql/sql.h"
#include "base/clock.h"
#include "lib/record/unmatched.h"

enum { PROGRESS_EVERY_MS = 500 };

/* ---- checking ---- */

static int check_as_json(const struct program *program, struct bytes code,
                         const struct plan_given *given)
{
    struct sql_errors errors = {0};
    struct json json = {0};
    struct plan *plan = plan_new(code, given, &errors);
    bool is_good = plan && sql_is_allowed(plan, &errors);
    json_object_begin(&json, NULL);
    json_array_begin(&json, "messages");
    sql_write_messages(&errors, &json);
    if (plan) {
        sql_write_messages(&plan->warnings, &json);
    }
    json_array_end(&json);
    json_bool(&json, "has_output", plan && plan->output_count > 0);
    json_bool(&json, "is_kinesis_select",
              plan && plan->select != SIZE_MAX && !plan->is_select_standard);
    json_object_end(&json);
    plan_free(plan);
    int exit_code = program_print_json(program, &json);
    return is_good ? exit_code : EXIT_CODE_FAILED;
}

/* ---- running ---- */

struct running {
    const struct program *program;
    struct show *show;
    struct plan *plan;
    struct table_files *tables;
    struct live_counts counts;
    const struct unmatched *late_fields; /* may be NULL */
    size_t late_fields_shown;
    char waiting[DEFINITION_TROUBLE_BYTES]; /* as it was last shown */
    bool shows_progress, has_unmatched, has_gaps;
    bool has_line;        /* of progress, for a person */
    bool is_abandoned;    /* the plan was made to fail, since nobody wants its further rows */
    uint64_t progress_ms; /* clock_steady_ms(): when it is next due */
    uint64_t begun_ms;    /* by the same clock */
};

static void warn_of_gaps(struct running *running, const struct live_counts *counts)
{
    if (!running->has_gaps && counts->input_gaps > 0) {
        running->has_gaps = true;
        (void)fprintf(
            stderr,
            "%s: warning: the results lack records that expired unread, were lost, or were aggregated with keys of other shards\n",
            running->program->name);
    }
}

static void warn_of_waiting(struct running *running)
{
    const char *text = running->counts.waiting;
    if (text[0] != '\0' && strcmp(text, running->waiting) != 0) {
        (void)fprintf(stderr, "%s: warning: %s\n", running->program->name, text);
    }
    memcpy(running->waiting, text, sizeof(running->waiting));
}

static void warn_of_unmatched(struct running *running)
{
    if (!running->has_unmatched && running->counts.unmatched[0] != '\0') {
        running->has_unmatched = true;
        (void)fprintf(stderr, "%s: warning: %s\n", running->program->name,
                      running->counts.unmatched);
    }
}

/* The fields that SELECT * leaves out, as the readers meet them. NULL: there is no *, or no memory. */
static const struct unmatched *track_late_fields(struct plan *plan)
{
    struct unmatched *late = plan->has_star ? arena_take(&plan->arena, sizeof(*late)) : NULL;
    for (size_t i = 0; i < plan->input_count; i++) {
        if (plan->inputs[i].is_discovered) {
            record_reader_note_unmatched(plan->inputs[i].reader, late);
        }
    }
    return late;
}

static void warn_of_late_fields(struct running *running)
{
    const struct unmatched *late = running->late_fields;
    while (late != NULL && running->late_fields_shown < late->count) {
        (void)fprintf(
            stderr,
            "%s: warning: * leaves out the field %s, for which the sample gave no column: declare the stream's columns\n",
            running->program->name, late->names[running->late_fields_shown++].name);
    }
}

static void print_progress(struct running *running, const struct live_counts *counts)
{
    running->progress_ms = clock_steady_ms() + PROGRESS_EVERY_MS;
    if (running->shows_progress) {
        int64_t period_ms = running->plan->tumble_ms;
        (void)printf("{\"progress\":{\"records\":%" PRIu64, counts->records);
        if (period_ms > 0 && counts->records > 0 && counts->time_ms < INT64_MAX - period_ms) {
            (void)printf(",\"window_closes_ms\":%" PRIi64,
                         (counts->time_ms / period_ms + 1) * period_ms);
        }
        (void)puts("}}");
    }
}

/* Whoever reads a pipe may print to the same terminal, so the line ends with the first row there. */
static void print_progress_line(const struct running *running)
{
    struct stat output;
    uint64_t elapsed_ms = clock_steady_ms() - running->begun_ms;
    bool is_pipe = fstat(STDOUT_FILENO, &output) == 0 && S_ISFIFO(output.st_mode);
    if (!running->has_line || elapsed_ms < PROGRESS_EVERY_MS ||
        (is_pipe && show_count(running->show) > 0)) {
        return;
    }
    char time[TEXT_TIME_BYTES] = "";
    if (running->counts.records > 0 && running->counts.time_ms > 0) {
        text_time((uint64_t)running->counts.time_ms, time);
    }
    program_progress("%" PRIu64 " records read in %" PRIu64 " s%s%s", running->counts.records,
                     elapsed_ms / 1000, time[0] != '\0' ? ", up to " : "", time);
}

/* The end of the input may take long and give millions of rows in one call, which only a failure stops. */
static void abandon_if_unwanted(struct running *running)
{
    struct plan *plan = running->plan;
    if (running->program->until_now && plan->output_count == 0 && !plan->flow.failed &&
        (signals_received() != 0 || !show_wants_rows(running->show))) {
        running->is_abandoned = true;
        flow_fail(&plan->flow, "stopped");
    }
}

static void on_rows(void *context, size_t stream, const struct batch *rows)
{
    struct running *running = context;
    if (!running->is_abandoned) {
        show_rows(running->show, stream, rows);
    }
    abandon_if_unwanted(running);
}

static void on_query_work(void *context)
{
    struct running *running = context;
    abandon_if_unwanted(running);
    if (running->has_line && clock_steady_ms() >= running->progress_ms + PROGRESS_EVERY_MS) {
        running->progress_ms = clock_steady_ms();
        print_progress_line(running);
    }
}

static void on_heavy_query_row(void *context, bool begins)
{
    (void)begins;
    abandon_if_unwanted(context);
}

static bool is_over(void *context)
{
    struct running *running = context;
    table_files_release(running->tables); /* a run has copied their rows before its first round */
    if (clock_steady_ms() >= running->progress_ms) {
        program_progress_end();
        print_progress(running, &running->counts);
        warn_of_unmatched(running);
        warn_of_waiting(running);
        warn_of_late_fields(running);
        warn_of_gaps(running, &running->counts);
        print_progress_line(running);
    }
    return !show_flush(running->show) || signals_received() != 0 ||
           running->plan->flow.is_complete || !show_wants_rows(running->show);
}

static int take_until(const struct program *program, struct live_options *out)
{
    struct read_place place;
    struct error why;
    if (place_read(program->until != NULL ? program->until : "now", program->until_what, &place,
                   &why) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "--until: %s", why.text);
    }
    if (place.from != WEIR_LATEST && place.from != WEIR_AT_TIMESTAMP) {
        return program_fail(program, WEIR_INVALID, "--until must be now or a time");
    }
    if (place.from == WEIR_AT_TIMESTAMP &&
        (out->from.from == WEIR_LATEST || place.timestamp_ms <= out->from.timestamp_ms)) {
        return program_fail(program, WEIR_INVALID, "--until is not after the starting position");
    }
    out->until_ms = place.from == WEIR_AT_TIMESTAMP ? (int64_t)place.timestamp_ms : 0;
    return sql_limits(program, &out->limits);
}

static int take_options(struct program *program, struct live_options *out)
{
    out->has_from = program->from != NULL || program->until_now;
    struct read_place place;
    struct error why;
    if (place_read(program->from != NULL ? program->from : "trim-horizon", program->from_what,
                   &place, &why) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "--from: %s", why.text);
    }
    if (place.sequence_number != NULL) {
        return program_fail(program, WEIR_INVALID, "--from must be trim-horizon, latest or a time");
    }
    out->from.from = place.from;
    out->from.uncounted = args_given(&program->args, "--uncounted", 0) != NULL;
    out->from.timestamp_ms = place.timestamp_ms;
    return take_until(program, out);
}

/* That of `errors` and `tail` must not be taken for the counts of the application. */
static void print_summary(enum show_mode mode, const struct live_counts *counts, uint64_t shown)
{
    if (mode == SHOW_ALL) {
        (void)fprintf(stderr,
                      "%" PRIu64 " records read, %" PRIu64 " rows, %" PRIu64 " put, %" PRIu64
                      " errors\n",
                      counts->records, shown, counts->put, counts->errors);
    } else {
        (void)fprintf(stderr, "found %" PRIu64 " %s%s by replaying %" PRIu64 " record%s\n", shown,
                      mode == SHOW_ERRORS ? "error" : "row", shown == 1 ? "" : "s", counts->records,
                      counts->records == 1 ? "" : "s");
    }
}

/* Sets *out to live_options.schemas. */
static enum weir_status learn_schemas(const struct live_options *options, struct sql_stored stored,
                                      struct buf *out, struct weir_error *error)
{
    AUTO(serde_history_release) struct serde_history history = {0};
    const struct versions_request request = {.client = options->client,
                                             .plan = options->plan,
                                             .registry = options->registry,
                                             .timeout_ms = options->timeout_ms,
                                             .history = &history,
                                             .checks_columns = stored.name == NULL};
    enum weir_status status =
        stored.name && live_recall_versions(&request, stored.name, stored.schemas)
            ? WEIR_OK
            : live_learn_versions(&request, error);
    return status != WEIR_OK || serde_history_write(&history, out) == STATUS_OK
               ? status
               : call_lacks_memory(error);
}

/* A query that was stopped or has failed prints no table, and its exit code says so. */
static int run_and_report(struct running *running, const struct live_options *options,
                          enum show_mode mode)
{
    const struct program *program = running->program;
    struct weir_error error;
    running->has_line = program->until_now && !program->quiet && !running->shows_progress &&
                        isatty(STDERR_FILENO) != 0;
    running->begun_ms = clock_steady_ms();
    const struct flow_host host = {on_query_work, on_heavy_query_row, running};
    running->plan->flow.host = program->until_now ? &host : NULL;
    signals_take(NULL);
    bool has_failed = live_run(options, &error) != WEIR_OK && !running->is_abandoned;
    running->plan->flow.host = NULL;
    bool is_stopped = program->until_now && signals_received() != 0;
    program_progress_end();
    show_end(running->show, !has_failed && !is_stopped);
    bool is_lost = !show_flush(running->show) && !program_reader_is_gone();
    int exit_code = has_failed ? program_error(program, &error) : EXIT_CODE_OK;
    print_progress(running, &running->counts);
    warn_of_unmatched(running);
    warn_of_late_fields(running);
    warn_of_gaps(running, &running->counts);
    if (!has_failed && is_stopped) {
        exit_code = program_fail(program, WEIR_CANCELLED, "stopped: the results may be incomplete");
    } else if (!has_failed && is_lost) {
        exit_code = program_fail(program, WEIR_IO, "the rows cannot be written to standard output");
    }
    if (!program->quiet && !running->shows_progress) {
        print_summary(mode, &running->counts, show_count(running->show));
    } else if (program->quiet && running->plan->is_select_final && running->counts.errors > 0) {
        (void)fprintf(
            stderr, "%s: warning: the answer leaves out records or rows with errors: %" PRIu64 "\n",
            program->name, running->counts.errors);
    }
    return exit_code;
}

int sql_run_plan(struct program *program, struct plan *plan, struct table_files *tables,
                 enum show_mode mode, struct sql_stored stored)
{
    struct running running = {.program = program,
                              .plan = plan,
                              .tables = tables,
                              .late_fields = track_late_fields(plan),
                              .shows_progress =
                                  args_given(&program->args, "--progress", 0) != NULL};
    struct live_options options = {.client = program->client,
                                   .plan = plan,
                                   .by_shard = plan->order == ORDER_BY_SHARD,
                                   .until_now = program->until_now,
                                   .timeout_ms = program->timeout_ms,
                                   .tables = tables->texts,
                                   .rows = on_rows,
                                   .is_over = is_over,
                                   .counts = &running.counts,
                                   .context = &running};
    struct weir_error error;
    struct error wrong;
    uint64_t most = UINT64_MAX;
    if (program->count &&
        args_number(program->count, "--count", 1, UINT64_MAX - 1, &most, &wrong) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", wrong.text);
    }
    char registry[REGISTRY_NAME_BYTES] = "";
    options.registry = registry;
    AUTO(buf_release) struct buf schemas = {0};
    if (plan->registry.place.line != 0 &&
        (live_choose_registry(program->client, program->timeout_ms, &plan->registry, registry,
                              &error) != WEIR_OK ||
         learn_schemas(&options, stored, &schemas, &error) != WEIR_OK)) {
        return program_error(program, &error);
    }
    options.schemas = buf_bytes(&schemas);
    running.show = show_new(program, plan, mode, most);
    int exit_code = running.show ? take_options(program, &options)
                                 : program_fail(program, WEIR_NO_MEMORY, "out of memory");
    exit_code =
        exit_code == EXIT_CODE_OK ? forecast_fill_windows(program, stored, &options) : exit_code;
    if (exit_code == EXIT_CODE_OK) {
        options.from.uncounted |= mode != SHOW_ALL;
        exit_code = run_and_report(&running, &options, mode);
    }
    show_free(running.show);
    return exit_code;
}

/* With --until-now, a query does not read what it writes. One that only prints stores no wrong row. */
static int check_run(struct program *program, struct plan *plan)
{
    struct weir_error error = {0};
    if (!program->until_now &&
        check_feeds_no_input(&(struct preparation){.plan = plan}, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    const struct preparation p = {.client = program->client,
                                  .timeout_ms = program->timeout_ms,
                                  .plan = plan,
                                  .now_ms = (int64_t)clock_unix_ms(),
                                  .accepts_loss = program->accept_loss || plan->output_count == 0};
    const bool reads_all =
        program->from ? strcmp(program->from, "trim-horizon") == 0 : program->until_now;
    const struct definition_body start = {.from = reads_all       ? DEFINITION_FROM_TRIM_HORIZON
                                                  : program->from ? DEFINITION_FROM_NOW
                                                                  : DEFINITION_FROM_TEXT};
    return check_tables_are_whole(&p, &start, NULL, &error) == WEIR_OK &&
                   live_check_spelling(program->client, plan, program->timeout_ms, &error) ==
                       WEIR_OK
               ? EXIT_CODE_OK
               : program_error(program, &error);
}

/* Rows that go into a stream must be those that an application gives: by its watermark, without late rows. */
static bool writes_period(const struct program *program, struct bytes code,
                          const struct plan_given *given)
{
    if (!given->is_bounded ||
        (!program->until && (!program->from || strcmp(program->from, "trim-horizon") == 0))) {
        return false;
    }
    struct plan *plan = plan_new(code, given, &(struct sql_errors){0});
    bool writes = plan && plan->output_count > 0;
    plan_free(plan);
    return writes;
}

int sql_run(struct program *program, const char *path, struct bytes code)
{
    struct sql_inference inference = {.program = program};
    struct plan_given given = sql_given(&inference);
    bool only_checks = args_given(&program->args, "--check", 0) != NULL;
    if (only_checks && program->json) {
        return check_as_json(program, code, &given);
    }
    given.is_bounded &= !writes_period(program, code, &given);
    inference = (struct sql_inference){.program = program};
    struct plan *plan = sql_plan(path, code, &given);
    if (!plan) {
        return EXIT_CODE_FAILED;
    }
    sql_warn_of_mixed_columns(&inference, plan);
    AUTO(table_files_release) struct table_files tables = {0};
    int exit_code = plan->input_count > 0
                        ? sql_read_tables(program, path, code, plan, false, &tables)
                        : program_fail(program, WEIR_INVALID, "%s reads no stream", path);
    if (args_given(&program->args, "--dry-run", 0) != NULL) {
        plan->output_count = 0;
    }
    exit_code = exit_code == EXIT_CODE_OK ? show_check_csv(program, plan) : exit_code;
    exit_code = exit_code == EXIT_CODE_OK && !only_checks ? check_run(program, plan) : exit_code;
    exit_code = exit_code == EXIT_CODE_OK && !only_checks
                    ? sql_run_plan(program, plan, &tables, SHOW_ALL,
                                   (struct sql_stored){.sql = code, .given = &given})
                    : exit_code;
    plan_free(plan);
    return exit_code;
}

int run_sql_file(struct program *program, const char *const *words)
{
    AUTO(buf_release) struct buf code = {0};
    program->until_now |= program->until != NULL;
    int exit_code = sql_read_file(program, words[0], &code);
    return exit_code == EXIT_CODE_OK ? sql_run(program, words[0], buf_bytes(&code)) : exit_code;
}
