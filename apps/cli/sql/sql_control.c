/* weirctl sql: applications that keep running in the cluster. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <weir/identity.h>

#include "apps/analytics/definition/streams.h"
#include "apps/analytics/live/live.h"
#include "apps/analytics/prepare/prepare.h"
#include "apps/analytics/tables/tables.h"
#include "apps/cli/common/place.h"
#include "apps/cli/common/text.h"
#include "apps/cli/sql/applications.h"
#include "apps/cli/sql/forecast.h"
#include "apps/cli/sql/sql.h"
#include "base/check.h"
#include "base/clock.h"

/* ---- definitions ---- */

static int define(struct program *program, const struct weir_define_options *options,
                  struct weir_definitions **out)
{
    struct weir_error error = {0};
    enum weir_status status =
        weir_define(program->client, options, program->timeout_ms, out, &error);
    return status == WEIR_OK ? EXIT_CODE_OK : program_error(program, &error);
}

/* The cluster's time, at which what begins now begins. */
static int read_time(struct program *program, int64_t *out)
{
    struct weir_identity *identity = NULL;
    struct weir_error error = {0};
    enum weir_status status =
        weir_identity_get(program->client, NULL, 0, program->timeout_ms, &identity, &error);
    *out = (int64_t)(identity ? identity->time_ms : 0);
    weir_identity_free(identity);
    return status == WEIR_OK ? EXIT_CODE_OK : program_error(program, &error);
}

/* ---- reference tables in streams ---- */

static void delete_table(struct program *program, const char *stream)
{
    struct weir_error error;
    enum weir_status status =
        weir_stream_delete(program->client, stream, false, program->timeout_ms, &error);
    if (status != WEIR_OK && status != WEIR_NOT_FOUND) {
        (void)fprintf(stderr, "%s: the stream %s is no longer needed, but stays: %s\n",
                      program->name, stream, error.text);
    }
}

/* Except those that `kept` has too. It may be NULL. */
static void delete_tables(struct program *program, const struct definition_body *body,
                          const struct definition_body *kept)
{
    for (size_t i = 0; i < body->table_count; i++) {
        if (body->stored[i].stream[0] != '\0' &&
            (!kept || strcmp(body->stored[i].stream, kept->stored[i].stream) != 0)) {
            delete_table(program, body->stored[i].stream);
        }
    }
}

/* SIZE_MAX: all that have any content are in streams. */
static size_t largest_table(const struct definition_body *body, size_t *out_all_bytes)
{
    size_t largest = SIZE_MAX;
    *out_all_bytes = 0;
    for (size_t i = 0; i < body->table_count; i++) {
        size_t size = body->stored[i].stream[0] == '\0' ? body->tables[i].size : 0;
        largest = size > (largest == SIZE_MAX ? 0 : body->tables[largest].size) ? i : largest;
        *out_all_bytes += size;
    }
    return largest;
}

/* Tables go into streams, the largest first, until the definition has room for the rest. */
static int write_body(struct program *program, const char *path, struct plan *plan,
                      struct definition_body *body, struct json *out)
{
    const struct definition_body given = *body;
    for (;;) {
        struct weir_error error = {0};
        size_t all_bytes, largest = largest_table(body, &all_bytes);
        if (!definition_declare_streams(body, plan)) {
            return program_fail(program, WEIR_NO_MEMORY, "out of memory");
        }
        if (all_bytes <= DEFINITION_BYTES_MAX) {
            json_release(out);
            *out = (struct json){.compact = true};
            definition_write(body, out);
            if (out->out.size <= DEFINITION_BYTES_MAX) {
                return EXIT_CODE_OK;
            }
        }
        if (largest == SIZE_MAX) {
            delete_tables(program, body, &given);
            return program_fail(program, WEIR_TOO_LARGE, "%s has more than %d KiB as JSON", path,
                                DEFINITION_BYTES_MAX >> 10);
        }
        if (table_stream_put(program->client, body->tables[largest], program->timeout_ms,
                             &body->stored[largest], &error) != WEIR_OK) {
            delete_tables(program, body, &given);
            return program_error(program, &error);
        }
    }
}

/* ---- commands ---- */

/* Where an application is told to start. */
struct sql_start {
    bool is_given; /* else it continues */
    bool has_time;
    enum definition_from from;
    int64_t since_ms;
};

static void apply_start(const struct sql_start *start, struct definition_body *body)
{
    if (start->is_given) {
        body->begin++;
        body->from = start->from;
        body->since_ms = start->since_ms;
    }
}

/* An application's next version. */
struct draft {
    const char *name;
    uint32_t version;
    bool is_dry_run, accepts_repeats;
    bool is_upgrade; /* only the rules change: it keeps the SQL and the tables */
    struct sql_start start;
    struct plan *plan;
    struct forecast forecast;
    struct sql_consents *consents; /* a dry run fills it; or NULL */
    struct json body;              /* empty in a dry run */
};

static void draft_release(struct draft *draft)
{
    plan_free(draft->plan);
    json_release(&draft->body);
}

/* With --json, prints the result of a command that has succeeded. */
static int finish(struct program *program, const char *name, int exit_code)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_GET,
        .definition = {.kind = DEFINITION_KIND, .name = name},
        .want_reports = true};
    struct weir_definitions *list = NULL;
    exit_code =
        exit_code == EXIT_CODE_OK && program->json ? define(program, &options, &list) : exit_code;
    if (list) {
        struct application_status status;
        struct json json = {0};
        application_status(list, &list->definitions[0], clock_unix_ms(), &status);
        application_status_write(&status, &json);
        exit_code = program_print_json(program, &json);
    }
    weir_definitions_free(list);
    return exit_code;
}

static int find_consents(struct program *program, struct preparation preparation,
                         const struct forecast *forecast, struct sql_consents *out)
{
    struct weir_error error = {0};
    preparation.accepts_loss = true; /* so that only repeats are refused */
    enum weir_status status = forecast_check(&preparation, forecast, &error);
    out->repeats = status == WEIR_INVALID;
    out->loss = forecast->lost > 0 ? "state, which weirctl sql update --dry-run lists"
                : forecast->leaves_stale_rows
                    ? "the means to delete rows that an output has written"
                : forecast->lacks_table_rows || out->lacks_rows
                    ? "the rows of a table whose records have expired"
                    : NULL;
    return status == WEIR_OK || out->repeats ? EXIT_CODE_OK : program_error(program, &error);
}

/* The source with its tables, as a body that begins or goes on as `old` does. */
static int make_body(struct program *program, const struct sql_source *source,
                     const struct definition_body *old, struct draft *draft)
{
    AUTO(table_files_release) struct table_files tables = {0};
    AUTO(arena_release) struct arena arena = {0};
    const struct plan_given given = definition_next_given(old, draft->is_upgrade, &arena);
    if (arena.failed) {
        return program_fail(program, WEIR_NO_MEMORY, "out of memory");
    }
    struct plan *plan = draft->plan = sql_plan(source->path, source->code, &given);
    if (!plan) {
        return EXIT_CODE_FAILED;
    }
    struct preparation preparation = {.client = program->client,
                                      .timeout_ms = program->timeout_ms,
                                      .plan = plan,
                                      .old = old,
                                      .name = draft->name,
                                      .is_upgrade = draft->is_upgrade,
                                      .starts_over = program->from != NULL,
                                      .has_time = draft->start.has_time,
                                      .accepts_loss = program->accept_loss,
                                      .rejects_loss = !program->accept_loss,
                                      .accepts_repeats = draft->accepts_repeats,
                                      .version = draft->version};
    struct weir_error error = {0};
    int exit_code =
        draft->is_upgrade ? EXIT_CODE_OK
        : plan->output_count == 0 && plan->select == SIZE_MAX && source->api.size == 0
            ? program_fail(
                  program, WEIR_INVALID,
                  "%s: there is no CREATE OUTPUT: its rows would go nowhere; or write CREATE STREAM s WITH ('stream' = 'name') AS SELECT …",
                  source->path)
            : sql_read_tables(program, source->path, source->code, plan, false, &tables);
    struct definition_body body = *old;
    apply_start(&draft->start, &body);
    body.sql = source->code;
    body.table_count = plan->table_count;
    for (size_t i = 0; i < DEFINITION_TABLES_MAX && !draft->is_upgrade; i++) {
        body.tables[i] = tables.texts[i];
        body.stored[i] = (struct stored_table){0};
    }
    /* Not in definition_prepare(): a worker would name fields to a caller who may not read them. */
    if (exit_code == EXIT_CODE_OK && !bytes_equal(body.sql, old->sql) &&
        live_check_spelling(program->client, plan, program->timeout_ms, &error) != WEIR_OK) {
        exit_code = program_error(program, &error);
    }
    exit_code = exit_code == EXIT_CODE_OK ? read_time(program, &preparation.now_ms) : exit_code;
    if (exit_code == EXIT_CODE_OK &&
        definition_prepare(&preparation, &body, &draft->forecast, &error) != WEIR_OK) {
        if (draft->consents != NULL && !program->accept_loss && error.status == WEIR_INVALID) {
            draft->consents->lacks_rows = true; /* any other cause is reported by the next run */
            return EXIT_CODE_OK;
        }
        exit_code = program_error(program, &error);
    }
    forecast_warn(source, &draft->forecast);
    if (exit_code == EXIT_CODE_OK && draft->start.is_given) {
        forecast_start(program, plan, &body, &draft->forecast, draft->is_dry_run);
    }
    if (exit_code == EXIT_CODE_OK && draft->consents != NULL) {
        return find_consents(program, preparation, &draft->forecast, draft->consents);
    }
    if (exit_code != EXIT_CODE_OK || draft->is_dry_run) {
        return exit_code;
    }
    if (forecast_check(&preparation, &draft->forecast, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    return draft->forecast.lost > 0 && !preparation.accepts_loss && !preparation.starts_over
               ? forecast_refuse(program, &draft->forecast)
               : write_body(program, source->path, plan, &body, &draft->body);
}

/* Sets where an application starts: at --from, or else where its SQL says. A start at a given time is
 * stored as "now", with that time as the moment of the request. */
static int set_start(struct program *program, struct sql_start *out)
{
    struct read_place place = {0};
    struct error error;
    if (program->from &&
        place_read(program->from, program->from_what, &place, &error) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "--from: %s", error.text);
    }
    if (place.sequence_number) {
        return program_fail(program, WEIR_INVALID, "--from must be trim-horizon, latest or a time");
    }
    out->is_given = true;
    out->has_time = place.from == WEIR_AT_TIMESTAMP;
    out->from = !program->from                    ? DEFINITION_FROM_TEXT
                : place.from == WEIR_TRIM_HORIZON ? DEFINITION_FROM_TRIM_HORIZON
                                                  : DEFINITION_FROM_NOW;
    out->since_ms = place.timestamp_ms > 0 ? (int64_t)place.timestamp_ms : 1; /* 0 means unset */
    return out->has_time ? EXIT_CODE_OK : read_time(program, &out->since_ms);
}

/* "auto", "8" or "6+2" */
int sql_read_parallelism(struct program *program, const char *text, struct parallelism *out)
{
    char first[8];
    const char *plus = strchr(text, '+');
    uint64_t tasks = 0, compute = 0;
    struct error ignored;
    (void)snprintf(first, sizeof(first), "%.*s", (int)strcspn(text, "+"), text);
    bool is_valid = strcmp(text, "auto") == 0 ||
                    (args_number(first, "TASKS", 1, plus ? READ_TASKS_MAX : APPLICATION_TASKS_MAX,
                                 &tasks, &ignored) == STATUS_OK &&
                     (!plus || args_number(plus + 1, "TASKS", 1, COMPUTE_TASKS_MAX, &compute,
                                           &ignored) == STATUS_OK));
    *out = (struct parallelism){(uint32_t)(tasks + compute), (uint32_t)compute};
    return is_valid ? EXIT_CODE_OK
                    : program_fail(
                          program, WEIR_INVALID,
                          "TASKS must be auto, 1 to %d, or READ+COMPUTE up to %d+%d, not '%.40s'",
                          APPLICATION_TASKS_MAX, READ_TASKS_MAX, COMPUTE_TASKS_MAX, text);
}

static int set_tasks(struct program *program, struct definition_body *body)
{
    const char *text = args_given(&program->args, "--tasks", 0);
    return text ? sql_read_parallelism(program, text, &body->parallelism) : EXIT_CODE_OK;
}

/* Before tables are stored for an application that cannot be created. */
static int check_name(struct program *program, const char *name)
{
    AUTO(arena_release) struct arena arena = {0};
    struct definition_body body;
    bool exists = tables_fetch_body(program->client, name, program->timeout_ms, &arena, &body);
    return exists ? program_fail(program, WEIR_EXISTS,
                                 "the application '%s' exists already: update changes it", name)
                  : EXIT_CODE_OK;
}

int sql_create(struct program *program, const char *name, const struct sql_source *source)
{
    AUTO(draft_release) struct draft draft = {.name = name, .version = 1};
    struct definition_body fresh = {.api = source->api};
    int exit_code = set_start(program, &draft.start);
    exit_code = exit_code == EXIT_CODE_OK ? set_tasks(program, &fresh) : exit_code;
    exit_code = exit_code == EXIT_CODE_OK ? check_name(program, name) : exit_code;
    exit_code = exit_code == EXIT_CODE_OK ? make_body(program, source, &fresh, &draft) : exit_code;
    if (exit_code != EXIT_CODE_OK) {
        return exit_code;
    }
    const struct weir_define_options create = {.what = WEIR_DEFINE_CREATE,
                                               .definition = {.kind = DEFINITION_KIND,
                                                              .name = name,
                                                              .body = draft.body.out.data,
                                                              .body_size = draft.body.out.size}};
    return finish(program, name, define(program, &create, NULL));
}

int run_sql_create(struct program *program, const char *const *words)
{
    AUTO(buf_release) struct buf code = {0};
    int exit_code = sql_read_file(program, words[1], &code);
    const struct sql_source source = {.path = words[1], .code = buf_bytes(&code)};
    return exit_code == EXIT_CODE_OK ? sql_create(program, words[0], &source) : exit_code;
}

int sql_get_body(struct program *program, const char *name, struct weir_definitions **out,
                 struct arena *arena, struct definition_body *body)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_GET,
        .definition = {.kind = DEFINITION_KIND, .name = name},
        .want_reports = true};
    int exit_code = define(program, &options, out);
    if (exit_code != EXIT_CODE_OK) {
        return exit_code;
    }
    const struct weir_definition *found = &(*out)->definitions[0];
    return definition_read(bytes_of(found->body, found->body_size), arena, body) == STATUS_OK
               ? EXIT_CODE_OK
               : program_fail(program, WEIR_UNSUPPORTED, "'%s' was written by a newer weirctl",
                              name);
}

static int change(struct program *program, const char *name, const struct json *body,
                  uint32_t version)
{
    const struct weir_define_options options = {.what = WEIR_DEFINE_UPDATE,
                                                .expected_version = version,
                                                .definition = {.kind = DEFINITION_KIND,
                                                               .name = name,
                                                               .body = body->out.data,
                                                               .body_size = body->out.size}};
    return define(program, &options, NULL);
}

/* So that records which are put from now on are not read by the old text. False: in vain. */
static bool wait_for_worker(struct program *program, const char *name)
{
    enum { POLL_MS = 100, WAIT_MS = 20000 };
    for (uint32_t past = 0; past < WAIT_MS; past += POLL_MS) {
        struct applications list;
        struct weir_error error;
        if (applications_take(program, program->timeout_ms, &list, &error) != WEIR_OK) {
            break;
        }
        bool waits = false;
        for (size_t i = 0; i < list.count; i++) {
            waits = waits ||
                    (strcmp(list.rows[i].name, name) == 0 &&
                     (list.rows[i].is_finishing || strcmp(list.rows[i].state, "STARTING") == 0));
        }
        applications_release(&list);
        if (!waits) {
            return true;
        }
        clock_sleep_ms(POLL_MS);
    }
    return false;
}

/* It goes on where it was: only --from begins anew. Without `path`, it keeps its SQL. */
static int update(struct program *program, const char *name, const char *path,
                  struct sql_consents *out_consents)
{
    AUTO(arena_release) struct arena arena = {0};
    AUTO(draft_release)
    struct draft draft = {.name = name,
                          .is_upgrade = path == NULL,
                          .consents = out_consents,
                          .accepts_repeats =
                              args_given(&program->args, "--accept-repeats", 0) != NULL,
                          .is_dry_run = args_given(&program->args, "--dry-run", 0) != NULL};
    struct weir_definitions *old = NULL;
    struct definition_body body = {0};
    int exit_code = sql_get_body(program, name, &old, &arena, &body);
    AUTO(buf_release) struct buf code = {0};
    exit_code = exit_code == EXIT_CODE_OK && path ? sql_read_file(program, path, &code) : exit_code;
    if (exit_code == EXIT_CODE_OK && (program->from || body.sql.size == 0)) {
        exit_code = set_start(program, &draft.start);
        exit_code = exit_code == EXIT_CODE_OK ? set_tasks(program, &body) : exit_code;
    } else if (exit_code == EXIT_CODE_OK && args_given(&program->args, "--tasks", 0)) {
        exit_code = program_fail(program, WEIR_INVALID, "--tasks needs --from; else use sql scale");
    }
    if (exit_code == EXIT_CODE_OK) {
        const struct sql_source source = {.path = path ? path : name,
                                          .code = path ? buf_bytes(&code) : body.sql};
        draft.version = old->definitions[0].version + 1;
        exit_code = make_body(program, &source, &body, &draft);
    }
    if (exit_code == EXIT_CODE_OK && !draft.is_dry_run) {
        exit_code = change(program, name, &draft.body, draft.version - 1);
    }
    if (exit_code == EXIT_CODE_OK && !draft.is_dry_run) {
        if (!wait_for_worker(program, name)) {
            (void)fprintf(stderr,
                          "%s: no worker has loaded the new SQL yet: is a weir-analyst running?\n",
                          program->name);
        }
        if (!draft.forecast.needs_old_version) { /* else the workers delete them later */
            delete_tables(program, &body, draft.is_upgrade ? &body : NULL);
        }
    }
    if (exit_code == EXIT_CODE_OK && out_consents == NULL) {
        exit_code = forecast_print(program, name, draft.version, draft.is_dry_run, &draft.forecast);
    }
    weir_definitions_free(old);
    return exit_code;
}

int run_sql_update(struct program *program, const char *const *words)
{
    return update(program, words[0], words[1], NULL);
}

int sql_foresee(struct program *program, const char *const *words, struct sql_consents *out)
{
    CHECK(args_given(&program->args, "--dry-run", 0) != NULL);
    *out = (struct sql_consents){0};
    int exit_code = update(program, words[0], words[1], out);
    program->accept_loss = out->lacks_rows;
    return out->lacks_rows ? update(program, words[0], words[1], out) : exit_code;
}

int run_sql_upgrade(struct program *program, const char *const *words)
{
    return update(program, words[0], NULL, NULL);
}

int run_sql_scale(struct program *program, const char *const *words)
{
    AUTO(arena_release) struct arena arena = {0};
    AUTO(json_release) struct json text = {.compact = true};
    struct weir_definitions *old = NULL;
    struct definition_body body = {0};
    struct parallelism wanted;
    int exit_code = sql_read_parallelism(program, words[1], &wanted);
    exit_code = exit_code == EXIT_CODE_OK ? sql_get_body(program, words[0], &old, &arena, &body)
                                          : exit_code;
    if (exit_code == EXIT_CODE_OK && memcmp(&wanted, &body.parallelism, sizeof(wanted)) != 0) {
        body.parallelism = wanted;
        definition_write(&body, &text);
        exit_code = change(program, words[0], &text, old->definitions[0].version);
    }
    weir_definitions_free(old);
    return finish(program, words[0], exit_code);
}

static int set_paused(struct program *program, const char *name, bool paused)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_PAUSE,
        .definition = {.kind = DEFINITION_KIND, .name = name, .paused = paused}};
    int exit_code = define(program, &options, NULL);
    if (exit_code == EXIT_CODE_OK && paused) {
        (void)wait_for_worker(program, name);
    }
    return finish(program, name, exit_code);
}

int run_sql_stop(struct program *program, const char *const *words)
{
    return set_paused(program, words[0], true);
}

/* Makes the body start over, with the SQL and the rules that it has. */
static int start_over(struct program *program, struct definition_body *body, bool is_dry_run)
{
    const struct definition_body old = *body;
    const struct plan_given given = definition_given(body);
    struct sql_start start = {0};
    struct forecast forecast = {0};
    struct weir_error error = {0};
    int exit_code = set_start(program, &start);
    struct preparation p = {.client = program->client,
                            .timeout_ms = program->timeout_ms,
                            .plan = plan_new(body->sql, &given, &(struct sql_errors){0}),
                            .old = &old,
                            .starts_over = true,
                            .has_time = start.has_time,
                            .accepts_loss = program->accept_loss};
    exit_code = exit_code == EXIT_CODE_OK ? read_time(program, &p.now_ms) : exit_code;
    apply_start(&start, body);
    body->handover = (struct handover){0};
    body->start = (struct start_times){0};
    body->loss_version = 0;
    if (exit_code == EXIT_CODE_OK && p.plan) {
        if (check_tables_are_whole(&p, body, NULL, &error) != WEIR_OK ||
            definition_prepare_start(&p, body, &forecast, &error) != WEIR_OK ||
            (!is_dry_run && forecast_check(&p, &forecast, &error) != WEIR_OK)) {
            exit_code = program_error(program, &error);
        } else {
            forecast_start(program, p.plan, body, &forecast, is_dry_run);
        }
    }
    plan_free(p.plan);
    return exit_code;
}

int run_sql_start(struct program *program, const char *const *words)
{
    AUTO(arena_release) struct arena arena = {0};
    AUTO(json_release) struct json text = {.compact = true};
    struct weir_definitions *old = NULL;
    struct definition_body body = {0};
    const bool is_dry_run = args_given(&program->args, "--dry-run", 0) != NULL;
    int exit_code = EXIT_CODE_OK;
    if (is_dry_run && !program->from) {
        return program_fail(program, WEIR_INVALID, "--dry-run needs --from");
    }
    if (program->from) {
        exit_code = sql_get_body(program, words[0], &old, &arena, &body);
        exit_code = exit_code == EXIT_CODE_OK ? start_over(program, &body, is_dry_run) : exit_code;
        if (exit_code == EXIT_CODE_OK && !is_dry_run) {
            definition_write(&body, &text);
            exit_code = change(program, words[0], &text, old->definitions[0].version);
        }
        weir_definitions_free(old);
    }
    return exit_code == EXIT_CODE_OK && !is_dry_run ? set_paused(program, words[0], false)
                                                    : finish(program, words[0], exit_code);
}

int run_sql_delete(struct program *program, const char *const *words)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_DELETE, .definition = {.kind = DEFINITION_KIND, .name = words[0]}};
    AUTO(arena_release) struct arena arena = {0};
    struct definition_body body;
    bool is_known =
        tables_fetch_body(program->client, words[0], program->timeout_ms, &arena, &body);
    int exit_code = define(program, &options, NULL);
    if (exit_code == EXIT_CODE_OK && is_known) {
        delete_tables(program, &body, NULL);
    }
    if (exit_code == EXIT_CODE_OK && program->json) {
        struct json json = {0};
        json_object_begin(&json, NULL);
        json_string(&json, "name", words[0]);
        json_string(&json, "state", "DELETED");
        json_object_end(&json);
        return program_print_json(program, &json);
    }
    return exit_code;
}
