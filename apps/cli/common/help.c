#include "apps/cli/common/help.h"

#include <string.h>

enum { TERMINAL_COLUMNS = 80, MARKDOWN_COLUMNS = 90, TERM_COLUMNS_MAX = 24 };

static const struct command_option values[] = {
    {"DURATION", "500ms, 30s, 1h30m, 1.5h, '2 days', 1w"},
    {"SIZE", "4096, 64KiB, 10MB, '1.5 GiB'"},
    {"TIME", "1h (ago), yesterday, 14:00, '2026-12-23 14:00' (local time), 2026-12-23T14:00:00Z, "
             "or Unix time in seconds or milliseconds"},
    {"POSITION", "trim-horizon (the oldest record), latest (only new records), or a TIME. In one "
                 "shard also a sequence number, 'after-sequence NUMBER' or 'offset N'"},
    {NULL, NULL},
};

static const struct command_option other_spellings[] = {
    {"--since TIME", "--from TIME"},
    {"--to TIME", "--until TIME, except where --to names a queue"},
    {"set", "update: either word works for the other, as in 'weir queue set'"},
    {"key create --name USER", "key create USER"},
    {"key create --no-policy", "key create, for a user that must be new and gets no policy"},
    {NULL, NULL},
};

static const struct command_option exit_codes[] = {
    {"0", "success"},
    {"1", "failure; the reason is on standard error"},
    {"2", "invalid command line"},
    {"3", "the stream, shard or other resource does not exist"},
    {"4", "the cluster did not respond in time, or the outcome is unknown"},
    {"5", "the resource already exists"},
    {"6", "permission denied, by the certificate's role or by a policy"},
    {"7", "of plan: the cluster differs from the file"},
    {NULL, NULL},
};

struct page {
    const struct command_set *set;
    enum help_format format;
    FILE *to;
};

/* ---- elements ---- */

static void put_escaped(const struct page *page, const char *text, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if (page->format == HELP_MAN && strchr("\\-'", text[i]) != NULL) {
            (void)fputs(text[i] == '-' ? "\\-" : text[i] == '\'' ? "\\(aq" : "\\e", page->to);
            continue;
        }
        if (page->format == HELP_MARKDOWN && strchr("\\|*<$", text[i]) != NULL) {
            (void)fputc('\\', page->to);
        }
        (void)fputc(text[i], page->to);
    }
}

/* Wraps the first line of `text`, with the cursor at column `indent`. Returns the next line. */
static const char *put_wrapped(const struct page *page, const char *text, size_t indent)
{
    size_t width = page->format == HELP_TEXT ? TERMINAL_COLUMNS : MARKDOWN_COLUMNS;
    for (size_t column = indent; *text != '\0' && *text != '\n';) {
        size_t size = strcspn(text, " \n");
        if (column > indent && column + 1 + size > width && page->format != HELP_MAN) {
            (void)fprintf(page->to, "\n%*s", (int)indent, "");
            column = indent;
        } else if (column > indent) {
            (void)fputc(' ', page->to);
            column++;
        }
        put_escaped(page, text, size);
        column += size;
        text += size + (text[size] == ' ');
    }
    (void)fputc('\n', page->to);
    return text + (*text == '\n');
}

static void put_break(const struct page *page)
{
    (void)fputs(page->format == HELP_MAN ? ".Pp\n" : "\n", page->to);
}

static void put_heading(const struct page *page, const char *title)
{
    static const char *const before[] = {"\n", ".Ss ", "\n### "};
    (void)fputs(before[page->format], page->to);
    (void)fprintf(page->to, "%s%s\n", title, page->format == HELP_TEXT ? ":" : "");
}

/* On a terminal the text starts after `width` columns of terms. */
static void put_item(const struct page *page, const char *term, const char *text, size_t width)
{
    if (page->format == HELP_MARKDOWN) {
        (void)fputs("| `", page->to);
        put_escaped(page, term, strlen(term));
        (void)fputs("` | ", page->to);
        put_escaped(page, text, strlen(text));
        (void)fputs(" |\n", page->to);
        return;
    }
    if (page->format == HELP_MAN) {
        (void)fputs(".It \"\\fB", page->to);
        put_escaped(page, term, strlen(term));
        (void)fputs("\\fR\"\n", page->to);
    } else if (strlen(term) > width) {
        (void)fprintf(page->to, "  %s\n%*s", term, (int)width + 4, "");
    } else {
        (void)fprintf(page->to, "  %-*s  ", (int)width, term);
    }
    (void)put_wrapped(page, text, width + 4);
}

static size_t widen(size_t width, const char *term)
{
    return strlen(term) > width && strlen(term) <= TERM_COLUMNS_MAX ? strlen(term) : width;
}

static void put_list(const struct page *page, const char *column, const struct command_option *list)
{
    size_t width = 0;
    for (const struct command_option *item = list; item->form != NULL; item++) {
        width = widen(width, item->form);
    }
    if (page->format == HELP_MARKDOWN) {
        (void)fprintf(page->to, "\n| %s | Description |\n|---|---|\n", column);
    }
    (void)fputs(page->format == HELP_MAN ? ".Bl -tag -width indent\n" : "", page->to);
    for (const struct command_option *item = list; item->form != NULL; item++) {
        put_item(page, item->form, item->text, width);
    }
    (void)fputs(page->format == HELP_MAN ? ".El\n" : "", page->to);
}

/* ---- one command ---- */

void help_synopsis(const struct command_set *set, const struct command *command, FILE *to)
{
    const char *arguments = command->arguments, *rest = strstr(arguments, " -- ");
    size_t size = rest == NULL ? strlen(arguments) : (size_t)(rest - arguments);
    (void)fprintf(to, "%s %s%s%.*s%s%s", set->program, command->name, size > 0 ? " " : "",
                  (int)size, arguments, command->options != NULL ? " [OPTIONS]" : "",
                  arguments + size);
}

static void put_examples(const struct page *page, const char *lines)
{
    const char *program = page->set->program;
    if (page->format == HELP_TEXT) {
        put_heading(page, strchr(lines, '\n') != NULL ? "Examples" : "Example");
    }
    while (*lines != '\0') {
        size_t size = strcspn(lines, "\n");
        if (page->format == HELP_MAN) {
            (void)fprintf(page->to, ".Bd -literal -offset indent\n$ %s ", program);
            put_escaped(page, lines, size);
            (void)fputs("\n.Ed\n", page->to);
        } else if (page->format == HELP_MARKDOWN) {
            (void)fprintf(page->to, "\nExample: `%s %.*s`\n", program, (int)size, lines);
        } else {
            (void)fprintf(page->to, "  %s %.*s\n", program, (int)size, lines);
        }
        lines += size + (lines[size] == '\n');
    }
}

static void put_command(const struct page *page, const struct command *command)
{
    static const char *const around[][2] = {
        [HELP_TEXT] = {"usage: ", "\n"},
        [HELP_MAN] = {".Bd -literal\n", "\n.Ed\n"},
        [HELP_MARKDOWN] = {"\n`", "`\n"},
    };
    char line[128];
    if (page->format != HELP_TEXT) {
        (void)snprintf(line, sizeof(line), "%s %s", page->set->program, command->name);
        put_heading(page, line);
    }
    (void)fputs(around[page->format][0], page->to);
    help_synopsis(page->set, command, page->to);
    (void)fputs(around[page->format][1], page->to);
    put_break(page);
    (void)snprintf(line, sizeof(line), "%s.", command->summary);
    (void)put_wrapped(page, line, 0);
    for (const char *text = command->details; text != NULL && *text != '\0';) {
        put_break(page);
        text = put_wrapped(page, text, 0);
    }
    if (command->options != NULL) {
        if (page->format == HELP_TEXT) {
            put_heading(page, "Options");
        }
        put_list(page, "Option", command->options);
    }
    put_examples(page, command->examples);
    (void)fputs(page->format == HELP_TEXT ? "\n" : "", page->to);
}

/* ---- pages ---- */

static bool is_in_group(const struct command *command, const struct command *group)
{
    return group != NULL &&
           command_matches(command, &(struct args){.words = {group->name}, .word_count = 1});
}

static void put_list_end(const struct page *page)
{
    put_break(page);
    (void)fprintf(page->to, "Run '%s COMMAND --help' for a command's options and examples.\n",
                  page->set->program);
}

static void put_overview(const struct page *page)
{
    enum { NAME_COLUMNS = 13 };
    const struct command_set *set = page->set;
    const struct command *group = NULL;
    (void)fprintf(page->to,
                  "usage: %s COMMAND [ARGUMENTS] [OPTIONS]\n\n"
                  "Use and operate a Weir cluster. weir and weirctl have the same commands.\n",
                  set->program);
    for (size_t i = 0; i < set->count; i++) {
        const struct command *row = &set->commands[i];
        if (row->kind == COMMAND_SECTION) {
            put_heading(page, row->name);
        } else if (!is_in_group(row, group)) {
            put_item(page, row->name, row->summary, NAME_COLUMNS);
            group = row->kind == COMMAND_GROUP ? row : NULL;
        }
    }
    put_list_end(page);
}

static bool is_below(const struct command *command, const struct args *args)
{
    return command_matches(command, args) && command_name_words(command) > args->word_count;
}

/* Lists the commands whose names continue the words. Returns false if there are none. */
static bool put_subcommands(const struct page *page, const struct args *args)
{
    const struct command_set *set = page->set;
    size_t width = 0;
    for (size_t i = 0; i < set->count; i++) {
        width = is_below(&set->commands[i], args) ? widen(width, set->commands[i].name) : width;
    }
    if (width == 0) {
        return false;
    }
    (void)fputs("Commands:\n", page->to);
    for (size_t i = 0; i < set->count; i++) {
        if (is_below(&set->commands[i], args)) {
            put_item(page, set->commands[i].name, set->commands[i].summary, width);
        }
    }
    put_list_end(page);
    return true;
}

/* The commands with this name; all if it is NULL. */
static void put_commands(const struct page *page, const char *name)
{
    for (size_t i = 0; i < page->set->count; i++) {
        const struct command *row = &page->set->commands[i];
        if (row->kind == COMMAND_ACTION && (name == NULL || strcmp(row->name, name) == 0)) {
            put_command(page, row);
        }
    }
}

bool help_print(const struct command_set *set, const struct args *args, enum help_format format,
                FILE *to)
{
    const struct page page = {set, format, to}, terminal = {set, HELP_TEXT, to};
    const struct command *command = command_find(set, args);
    if (args->word_count == 0) {
        put_overview(&terminal);
    } else if (strcmp(args->words[0], "options") == 0) {
        put_heading(&page, "Global options");
        put_list(&page, "Option", command_global_options);
        put_heading(&page, "Values");
        put_list(&page, "Value", values);
        put_heading(&page, "Other spellings");
        put_list(&page, "Spelling", other_spellings);
        put_heading(&page, "Exit codes");
        put_list(&page, "Code", exit_codes);
        return true;
    } else if (strcmp(args->words[0], "all") == 0) {
        put_commands(&page, NULL);
    } else if (command != NULL) {
        put_commands(&page, command->name);
        (void)put_subcommands(&terminal, args);
    } else if (!put_subcommands(&terminal, args)) {
        return false;
    }
    if (format == HELP_TEXT) {
        (void)fprintf(to,
                      "Run '%s help options' for global options, value formats and exit codes.\n",
                      set->program);
    }
    return true;
}
