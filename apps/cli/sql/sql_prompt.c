/* weir sql without a file: what is created stays until the prompt ends; a SELECT shows its rows until
 * Ctrl-C. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "apps/cli/common/print.h"
#include "apps/cli/common/signals.h"
#include "apps/cli/sql/sql.h"

static void print_prompt_help(const struct program *program)
{
    (void)printf(
        "CREATE … and DROP … end with a ';' and last for this session. SELECT and INSERT\n%s\n  \\d  list definitions    \\q  quit\n",
        program->until_now
            ? "read the existing records. Ctrl-C stops them."
            : "run until Ctrl-C. For the existing records, start with weir sql --until-now.");
}

/* Whether a statement ends here: a ';' that is in no text, name or comment. */
static bool is_ended(struct bytes text)
{
    uint8_t quote = 0;
    bool ended = false;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (quote == 0 && c == '-' && i + 1 < text.size && text.data[i + 1] == '-') {
            quote = '\n';
        } else if (quote == 0 && (c == '\'' || c == '"' || c == '`')) {
            quote = c;
            ended = false;
        } else if (quote != 0) {
            quote = c == quote ? 0 : quote;
        } else if (c != ' ' && c != '\n' && c != '\r' && c != '\t') {
            ended = c == ';';
        }
    }
    return ended && quote == 0;
}

static bool has_query(struct bytes text)
{
    struct arena arena = {0};
    struct sql_errors ignored = {0};
    const struct script *script = sql_parse(text, SQL_RULES_NEWEST, &arena, &ignored);
    bool selects = false;
    for (const struct statement *s = script ? script->statements : NULL; s; s = s->next) {
        selects |= s->kind == STATEMENT_SELECT ||
                   (s->kind == STATEMENT_PUMP && s->dialect == DIALECT_STANDARD);
    }
    arena_release(&arena);
    return selects;
}

static bool append(struct buf *to, struct bytes text)
{
    return buf_append(to, text.data, text.size) == STATUS_OK;
}

/* Definitions that are good are kept; a SELECT or INSERT runs with them. The exit code. */
static int take_statement(struct program *program, struct buf *kept, struct bytes text)
{
    AUTO(buf_release) struct buf whole = {0};
    if (!append(&whole, buf_bytes(kept)) || !append(&whole, text)) {
        return program_fail(program, WEIR_NO_MEMORY, "out of memory");
    }
    if (has_query(text)) {
        return sql_run(program, "sql", buf_bytes(&whole));
    }
    struct sql_errors errors = {0};
    struct sql_inference inference = {.program = program};
    struct plan_given given = sql_given(&inference);
    struct plan *plan = plan_new(buf_bytes(&whole), &given, &errors);
    if (!plan) {
        (void)sql_report("sql", buf_bytes(&whole), &errors);
        return EXIT_CODE_FAILED;
    }
    plan_free(plan);
    struct buf old = *kept;
    *kept = whole;
    whole = old;
    return EXIT_CODE_OK;
}

static void list_streams(struct program *program, struct bytes kept)
{
    struct weir_stream_list *list = NULL;
    struct weir_error error;
    if (weir_stream_list(program->client, program->timeout_ms, &list, &error) != WEIR_OK) {
        (void)program_error(program, &error);
        return;
    }
    for (size_t i = 0; i < list->count; i++) {
        (void)printf("stream %s\n", list->streams[i].name);
    }
    weir_stream_list_free(list);
    (void)print_data(bytes_of(kept.data, kept.size));
}

int run_sql(struct program *program, const char *const *words)
{
    (void)words;
    program->until_now |= program->until != NULL;
    if (program->query) {
        return sql_run(program, "query", bytes_of_string(program->query));
    }
    AUTO(buf_release) struct buf kept = {0};
    AUTO(buf_release) struct buf text = {0};
    AUTO(free_pointer) char *line = NULL;
    size_t room = 0;
    bool is_terminal = isatty(STDIN_FILENO) != 0;
    if (is_terminal) {
        print_prompt_help(program);
    }
    int exit_code = EXIT_CODE_OK; /* of the first statement that failed */
    while (signals_received() == 0) {
        if (is_terminal) {
            (void)fputs(text.size > 0 ? "  > " : "sql> ", stdout);
            (void)fflush(stdout);
        }
        ssize_t size = getline(&line, &room, stdin);
        if (size <= 0 || strncmp(line, "\\q", 2) == 0) {
            break;
        }
        if (line[0] == '\\') {
            if (line[1] == 'd') {
                list_streams(program, buf_bytes(&kept));
            } else {
                print_prompt_help(program);
            }
        } else if (!append(&text, bytes_of(line, (size_t)size))) {
            return program_fail(program, WEIR_NO_MEMORY, "out of memory");
        } else if (is_ended(buf_bytes(&text))) {
            int code = take_statement(program, &kept, buf_bytes(&text));
            exit_code = exit_code != EXIT_CODE_OK ? exit_code : code;
            text.size = 0;
            if (signals_received() == 0 || (is_terminal && signals_received() == SIGINT)) {
                signals_release(); /* at the prompt, Ctrl-C ends only the query */
            }
        }
    }
    if (text.size > 0) { /* the last ';' may lack */
        int code = take_statement(program, &kept, buf_bytes(&text));
        exit_code = exit_code != EXIT_CODE_OK ? exit_code : code;
    }
    return is_terminal ? EXIT_CODE_OK : exit_code;
}
