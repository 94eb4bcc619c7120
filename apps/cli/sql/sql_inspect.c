/* weirctl sql tail and errors. Rows depend on the records alone, so these commands run the stored SQL
 * themselves, without its outputs. That costs the workers nothing, and works for a stopped application. */
#include <strings.h>

#include "apps/analytics/definition/given.h"
#include "apps/analytics/tables/tables.h"
#include "apps/cli/sql/sql.h"

static bool is_never_cancelled(void *context)
{
    (void)context;
    return false;
}

static int fetch_tables(struct program *program, const struct definition_body *body,
                        struct table_files *out)
{
    for (size_t i = 0; i < body->table_count; i++) {
        struct weir_error error = {0};
        bool is_stored = body->stored[i].stream[0] != '\0';
        if (is_stored && table_stream_get(program->client, &body->stored[i], program->timeout_ms,
                                          (struct table_cancel){.is_wanted = is_never_cancelled},
                                          &out->files[i], &error) != WEIR_OK) {
            return program_error(program, &error);
        }
        out->texts[i] = is_stored ? buf_bytes(&out->files[i]) : body->tables[i];
    }
    return EXIT_CODE_OK;
}

/* In any case, unless one has exactly this name. NULL: there is none. */
static const struct plan_stream *find_stream(const struct plan *plan, const char *name)
{
    const struct plan_stream *found = NULL;
    for (size_t i = 0; i < plan->stream_count; i++) {
        struct bytes own = plan->streams[i].name;
        bool is_like =
            own.size == strlen(name) && strncasecmp((const char *)own.data, name, own.size) == 0;
        found = is_like && (found == NULL || memcmp(own.data, name, own.size) == 0)
                    ? &plan->streams[i]
                    : found;
    }
    return found;
}

/* The application with a SELECT of one of its streams. NULL: errors were printed. */
static struct plan *plan_selecting(const char *name, const struct definition_body *body,
                                   const char *stream, struct arena *arena)
{
    const struct plan_given given = definition_given(body);
    struct sql_errors errors = {0};
    struct plan *plan = plan_new(body->sql, &given, &errors);
    const struct plan_stream *found = plan != NULL ? find_stream(plan, stream) : NULL;
    if (found != NULL && found->deletion != 0 && found->outputs != NULL) {
        plan->select = (size_t)(found - plan->streams); /* a SELECT would hide the deletions */
        plan->output_count = 0;
        plan->registry.name = body->registry;
        return plan;
    }
    struct bytes exact = found != NULL ? found->name : bytes_of_string(stream);
    struct bytes code =
        arena_format(arena, "%.*s\n;\nSELECT STREAM * FROM \"%.*s\"", (int)body->sql.size,
                     (const char *)body->sql.data, NAME_ARGUMENTS(exact));
    plan_free(plan);
    errors.count = 0;
    plan = plan_new(code, &given, &errors);
    if (plan == NULL) {
        (void)sql_report(name, code, &errors);
    } else {
        plan->output_count = 0;
        plan->registry.name = body->registry;
    }
    return plan;
}

/* `stream` NULL: the errors. */
static int inspect(struct program *program, const char *name, const char *stream)
{
    AUTO(arena_release) struct arena arena = {0};
    AUTO(table_files_release) struct table_files tables = {0};
    struct weir_definitions *row = NULL;
    struct definition_body body = {0};
    int exit_code = sql_get_body(program, name, &row, &arena, &body);
    if (exit_code == EXIT_CODE_OK && body.sql.size == 0) {
        exit_code = program_fail(program, WEIR_INVALID, "'%s' has no code or no input yet", name);
    }
    exit_code = exit_code == EXIT_CODE_OK ? fetch_tables(program, &body, &tables) : exit_code;
    struct plan *plan =
        exit_code == EXIT_CODE_OK
            ? plan_selecting(name, &body, stream != NULL ? stream : "error_stream", &arena)
            : NULL;
    if (plan != NULL) {
        const struct plan_given given = definition_given(&body);
        exit_code = sql_run_plan(program, plan, &tables, stream != NULL ? SHOW_SELECT : SHOW_ERRORS,
                                 (struct sql_stored){name, body.schemas, body.sql, &given});
    } else if (exit_code == EXIT_CODE_OK) {
        exit_code = EXIT_CODE_FAILED;
    }
    plan_free(plan);
    weir_definitions_free(row);
    return exit_code;
}

int run_sql_tail(struct program *program, const char *const *words)
{
    program->from = program->from != NULL || program->until_now ? program->from : "latest";
    return inspect(program, words[0], words[1]);
}

int run_sql_errors(struct program *program, const char *const *words)
{
    program->from = program->from != NULL ? program->from : "1h";
    program->until_now = !program->follow;
    return inspect(program, words[0], NULL);
}
