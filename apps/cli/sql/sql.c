/* weir sql check, explain and replay: SQL without a cluster. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "apps/analytics/definition/definition.h"
#include "apps/cli/common/input.h"
#include "apps/cli/common/print.h"
#include "apps/cli/sql/sql.h"
#include "base/clock.h"
#include "base/text.h"

enum { REPLAY_BYTES = 1 << 20, CODE_BYTES_MAX = SQL_CODE_BYTES_MAX + 1 };

int sql_read_file(const struct program *program, const char *path, struct buf *out)
{
    return sql_read_text(program, path, CODE_BYTES_MAX, out);
}

int sql_read_text(const struct program *program, const char *path, size_t most, struct buf *out)
{
    struct error error;
    enum status status = input_read_text(program, path, most, out, &error);
    return status == STATUS_OK ? EXIT_CODE_OK
                               : program_fail(program, (enum weir_status)status, "%s", error.text);
}

static void print_messages(const char *path, struct bytes code, const struct sql_errors *messages)
{
    struct buf text = {0};
    (void)fflush(stdout);
    for (size_t i = 0; i < messages->count; i++) {
        sql_error_print(&messages->list[i], path, code, &text);
    }
    if (text.size > 0) {
        (void)print_lines(stderr, buf_bytes(&text));
    }
    buf_release(&text);
}

void sql_write_messages(const struct sql_errors *messages, struct json *json)
{
    for (size_t i = 0; i < messages->count; i++) {
        const struct sql_error *one = &messages->list[i];
        size_t prefix = strncmp(one->text, "warning: ", 9) == 0 ? 9 : 0;
        json_object_begin(json, NULL);
        json_string(json, "severity", prefix > 0 ? "warning" : "error");
        json_number(json, "line", one->place.line);
        json_number(json, "column", one->place.column);
        json_number(json, "length", one->place.length);
        json_string(json, "message", one->text + prefix);
        if (one->hint[0]) {
            json_string(json, "hint", one->hint);
        } else {
            json_null(json, "hint");
        }
        json_object_end(json);
    }
}

/* Into `json`, or else to standard error. */
static void report(const char *path, struct bytes code, const struct sql_errors *messages,
                   struct json *json)
{
    if (json) {
        sql_write_messages(messages, json);
    } else {
        print_messages(path, code, messages);
    }
}

int sql_report(const char *path, struct bytes code, const struct sql_errors *errors)
{
    print_messages(path, code, errors);
    if (errors->count == 0) {
        (void)fputs("weir: out of memory\n", stderr);
    }
    return EXIT_CODE_FAILED;
}

struct plan *sql_plan(const char *path, struct bytes code, const struct plan_given *given)
{
    struct sql_errors errors = {0};
    struct plan *plan = plan_new(code, given, &errors);
    if (plan) {
        print_messages(path, code, &plan->warnings);
    } else {
        (void)sql_report(path, code, &errors);
    }
    return plan;
}

bool sql_is_allowed(const struct plan *plan, struct sql_errors *errors)
{
    const char *denied = getenv("WEIR_SQL_DENY");
    if (denied && strstr(denied, "files") && plan->table_count > 0) {
        sql_error_add(errors, plan->tables[0].place, "run it from the command line",
                      "FROM FILE is not allowed here");
        return false;
    }
    if (denied && strstr(denied, "outputs") && plan->output_count > 0) {
        sql_error_add(errors, plan->outputs[0].target_place, NULL,
                      "writing to a stream is not allowed here");
        return false;
    }
    return true;
}

/* ---- reference tables ---- */

void table_files_release(struct table_files *tables)
{
    for (size_t i = 0; i < PLAN_INPUTS_MAX; i++) {
        buf_release(&tables->files[i]);
    }
}

/* Unless it is OK, an error was added; or a warning, when the file may lack and does. */
static enum status read_table(const struct program *program, const char *path, struct plan *plan,
                              size_t number, bool may_lack, struct buf *out,
                              struct sql_errors *errors)
{
    const struct plan_table *table = &plan->tables[number];
    const char *slash = strrchr(path, '/');
    bool is_absolute = table->file.size > 0 && table->file.data[0] == '/';
    char full[PATH_MAX];
    (void)snprintf(full, sizeof(full), "%.*s%s%.*s",
                   slash && !is_absolute ? (int)(slash - path) + 1 : 0, path,
                   !slash && bytes_equal(table->file, bytes_of("-", 1)) ? "./" : "",
                   (int)table->file.size, (const char *)table->file.data);
    struct stat about;
    struct error error;
    bool is_large = stat(full, &about) == 0 && about.st_size > TABLE_BYTES_MAX;
    enum status status =
        is_large ? STATUS_OK
                 : input_read_text(program, full, (size_t)TABLE_BYTES_MAX + 1, out, &error);
    if (status == STATUS_NOT_FOUND && may_lack) {
        plan_warn(plan, table->place, NULL, "%s was not checked: %s", full, strerror(errno));
    } else if (status != STATUS_OK) {
        sql_error_add(errors, table->place, NULL, "%s", error.text);
    } else if (is_large || out->size > TABLE_BYTES_MAX) {
        sql_error_add(errors, table->place, NULL,
                      "%s has more than 1 GiB, which is the most for a reference table", full);
        status = STATUS_TOO_LARGE;
    }
    return status;
}

static int read_tables(const struct program *program, const char *path, struct bytes code,
                       struct plan *plan, bool may_lack, struct table_files *out, struct json *json)
{
    struct sql_errors errors = {0};
    int exit_code = EXIT_CODE_FAILED;
    if (!sql_is_allowed(plan, &errors)) {
        report(path, code, &errors, json);
        return exit_code;
    }
    for (size_t i = 0; i < plan->table_count; i++) {
        plan->warnings.count = 0; /* those so far were printed */
        enum status status = read_table(program, path, plan, i, may_lack, &out->files[i], &errors);
        exit_code = status == STATUS_NOT_FOUND && !may_lack ? EXIT_CODE_NOT_FOUND : exit_code;
        if (status == STATUS_OK) {
            out->texts[i] = buf_bytes(&out->files[i]);
            (void)plan_check_table(plan, i, out->texts[i], &errors);
        }
        report(path, code, &plan->warnings, json);
    }
    report(path, code, &errors, json);
    return errors.count == 0 ? EXIT_CODE_OK : exit_code;
}

int sql_read_tables(const struct program *program, const char *path, struct bytes code,
                    struct plan *plan, bool may_lack, struct table_files *out)
{
    return read_tables(program, path, code, plan, may_lack, out, NULL);
}

/* ---- check and explain ---- */

/* Whether the text only asks a question, and is no application. */
static bool only_selects(struct bytes code)
{
    struct arena arena = {0};
    const struct script *script =
        sql_parse(code, SQL_RULES_NEWEST, &arena, &(struct sql_errors){0});
    bool selects = false, writes = false;
    for (const struct statement *s = script ? script->statements : NULL; s; s = s->next) {
        selects |= s->kind == STATEMENT_SELECT;
        writes |= s->kind == STATEMENT_PUMP || s->kind == STATEMENT_OUTPUT ||
                  (s->kind == STATEMENT_VIEW && s->options);
    }
    arena_release(&arena);
    return selects && !writes;
}

/* With `ends`, a question gets final rows. */
static int read_plan(const struct program *program, const char *path, bool ends, struct plan **out)
{
    AUTO(buf_release) struct buf code = {0};
    int exit_code = sql_read_file(program, path, &code);
    if (exit_code != EXIT_CODE_OK) {
        return exit_code;
    }
    const struct plan_given given = {.is_bounded = ends && only_selects(buf_bytes(&code)),
                                     .now_ms = (int64_t)clock_unix_ms()};
    *out = sql_plan(path, buf_bytes(&code), &given);
    return *out ? EXIT_CODE_OK : EXIT_CODE_FAILED;
}

int run_sql_check(struct program *program, const char *const *words)
{
    AUTO(buf_release) struct buf code = {0};
    AUTO(table_files_release) struct table_files tables = {0};
    int exit_code = sql_read_file(program, words[0], &code);
    if (exit_code != EXIT_CODE_OK) {
        return exit_code;
    }
    AUTO(json_release) struct json json = {0};
    struct json *to = program->json ? &json : NULL;
    struct sql_errors errors = {0};
    struct plan *plan =
        plan_new(buf_bytes(&code), &(struct plan_given){.is_bounded = program->until_now}, &errors);
    if (!plan && !to) {
        return sql_report(words[0], buf_bytes(&code), &errors);
    }
    json_object_begin(&json, NULL);
    json_array_begin(&json, "messages");
    report(words[0], buf_bytes(&code), plan ? &plan->warnings : &errors, to);
    exit_code = plan ? read_tables(program, words[0], buf_bytes(&code), plan, true, &tables, to)
                     : EXIT_CODE_FAILED;
    plan_free(plan);
    json_array_end(&json);
    json_object_end(&json);
    int printed = to ? program_print_json(program, to) : EXIT_CODE_OK;
    return exit_code == EXIT_CODE_OK ? printed : exit_code;
}

int run_sql_explain(struct program *program, const char *const *words)
{
    struct plan *plan = NULL;
    struct buf text = {0};
    int exit_code = read_plan(program, words[0], program->until_now, &plan);
    if (plan) {
        plan_explain(plan, &text);
        exit_code = program_print_text(program, "plan", buf_bytes(&text));
    }
    buf_release(&text);
    plan_free(plan);
    return exit_code;
}

int sql_limits(const struct program *program, struct task_limits *out)
{
    uint64_t memory = TASK_MEMORY_DEFAULT >> 20, disk = TASK_SCRATCH_DEFAULT >> 20;
    const char *folder = getenv("TMPDIR");
    struct error error;
    if ((program->memory &&
         args_mebibytes(program->memory, "--memory", 1, 1 << 20, &memory, &error) != STATUS_OK) ||
        (program->disk &&
         args_mebibytes(program->disk, "--disk", 0, 1 << 30, &disk, &error) != STATUS_OK)) {
        return program_fail(program, WEIR_INVALID, "%s", error.text);
    }
    *out = (struct task_limits){.memory = (size_t)memory << 20,
                                .scratch = folder && folder[0] ? folder : "/var/tmp",
                                .scratch_max = disk << 20};
    return EXIT_CODE_OK;
}

/* ---- replay ---- */

static bool write_lines(void *context, struct bytes lines)
{
    (void)context;
    return print_data(lines);
}

/* Whole lines at a time; the last one may lack its end. */
static bool replay_file(struct replay *replay, FILE *file, bool *out_has_memory)
{
    AUTO(buf_release) struct buf text = {0};
    for (;;) {
        if (buf_reserve(&text, REPLAY_BYTES) != STATUS_OK) {
            *out_has_memory = false;
            return false;
        }
        size_t size = fread(text.data + text.size, 1, REPLAY_BYTES, file);
        const uint8_t *end = memrchr(text.data + text.size, '\n', size);
        text.size += size;
        size_t whole = size == 0 ? text.size : end ? (size_t)(end - text.data) + 1 : 0;
        if (whole > 0 && !replay_lines(replay, utf8_unmarked(bytes_of(text.data, whole)))) {
            return false;
        }
        buf_consume(&text, whole);
        if (size == 0) {
            return replay_end(replay);
        }
    }
}

int run_sql_replay(struct program *program, const char *const *words)
{
    struct plan *plan = NULL;
    struct task_limits limits;
    int exit_code = sql_limits(program, &limits);
    const bool ends = args_given(&program->args, "--emit-changes", 0) == NULL;
    exit_code = exit_code == EXIT_CODE_OK ? read_plan(program, words[0], ends, &plan) : exit_code;
    if (exit_code != EXIT_CODE_OK) {
        return exit_code;
    }
    AUTO(input_close) FILE *file = NULL;
    struct error error;
    if (input_open_text(program, words[1], &file, &error) != STATUS_OK) {
        plan_free(plan);
        return program_fail(program, (enum weir_status)error.status, "%s", error.text);
    }
    struct replay *replay = replay_new(plan, &limits, write_lines, NULL);
    bool has_memory = replay != NULL;
    if (!replay || !replay_file(replay, file, &has_memory)) {
        const char *why = has_memory ? replay_error(replay) : "out of memory";
        exit_code =
            why[0] ? program_fail(program, WEIR_INTERNAL, "%s: %s", words[1], why)
                   : EXIT_CODE_OK; /* whoever reads our output has gone: program.c looks at it */
    }
    replay_free(replay);
    plan_free(plan);
    return exit_code;
}
