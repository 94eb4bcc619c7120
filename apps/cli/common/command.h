/* The table of commands. It decides which command lines are accepted, and is the source of
 * --help, the manual pages, shell completion and docs/reference/cli.md. Pure.
 *
 * The rows are in apps/cli/commands:
 *
 *     SECTION("Cluster")                   a heading in the program's help
 *     GROUP("broker", "List ... brokers")  stands for the commands that start with this word
 *     COMMAND(broker_drain, "broker drain", "BROKER", .summary = ...)   runs run_broker_drain() */
#pragma once

#include "apps/cli/common/args.h"

struct program;

struct command_option {
    /* Its spellings, then its value if it takes one: "--json", "-n, --count N". If the value ends
     * with " ...", the option can be repeated. */
    const char *form;
    const char *text;
};

enum command_kind { COMMAND_ACTION, COMMAND_GROUP, COMMAND_SECTION };

struct command {
    enum command_kind kind;
    bool offline;     /* it runs without a connection to a cluster */
    const char *name; /* "stream create" */
    /* Positional arguments, then required options or "-- COMMAND...". Lower case is literal. */
    const char *arguments;
    const char *summary; /* one line, without a period */
    const char *details; /* one paragraph per line, or NULL */
    /* Of a destructive command: asked on a terminal before it runs, unless --yes or --dry-run is
     * given. {1} and {2} stand for its arguments. */
    const char *question;
    const struct command_option *options; /* ends with a NULL form; or NULL */
    const char *examples;                 /* one per line, without the program's name */
    /* `words` are the positional arguments. Returns the exit code. */
    int (*run)(struct program *program, const char *const *words);
};

struct command_set {
    const char *program; /* the name that was typed, for help and messages: "weir" or "weirctl" */
    const struct command *commands;
    size_t count;
};

/* The options that every command accepts; ends with a NULL form. */
extern const struct command_option command_global_options[];

/* The command that the words start with, or NULL. The longest name wins; between equal names, the
 * number of arguments decides. */
const struct command *command_find(const struct command_set *set, const struct args *args);

/* Whether the row is a command whose name agrees with the words, as far as both go. "set" and
 * "update" are the same word. */
bool command_matches(const struct command *command, const struct args *args);

size_t command_name_words(const struct command *command);
size_t command_argument_count(const struct command *command);
/* Whether it ends with "-- COMMAND...". */
bool command_runs_program(const struct command *command);

/* The command's own or the global option with this spelling, or NULL. `command` may be NULL. */
const struct command_option *command_option(const struct command *command, const char *name);

enum { COMMAND_OPTION_BYTES = 32 };

/* Copies the next spelling of a form and advances *form. Returns false after the last one; *form is
 * then the option's value, or "". */
bool command_next_spelling(const char **form, char out[COMMAND_OPTION_BYTES]);
/* "N" of "-n, --count N"; "" for a flag. */
const char *command_option_value(const struct command_option *option);
bool command_option_repeats(const struct command_option *option);
