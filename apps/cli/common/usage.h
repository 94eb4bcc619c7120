/* What a program says of its commands: which one is meant, how it is used, what --help tells of it.
 */
#pragma once

#include "apps/cli/common/program.h"

struct command_set {
    const char *program; /* "weirctl" */
    const struct command *commands;
    size_t count;
    const char *const *help; /* in parts, NULL behind the last */
};

/* The command that the words begin with, or NULL. */
const struct command *usage_find(const struct command_set *set, const struct args *args);

/* Of how many words its name is. */
size_t usage_name_words(const struct command *command);

/* How a command is used, in one line that begins with `before`. */
void usage_print(const char *before, const char *program, const struct command *command, FILE *to);

/* No command is meant: says so, and which ones begin as the words do. */
void usage_unknown(const struct command_set *set, const struct args *args, FILE *to);

/* An option that neither this command nor every command takes, or NULL. What a command ignores
 * would be a mistake that nobody is told of: "stream delete orders --shard 3". */
const char *usage_stray_option(const struct command *command, const struct args *args);

/* The help of the commands that the words begin with: how they are used, and the paragraphs of the
 * program's help that are about them. False: there are none. */
bool usage_help(const struct command_set *set, const struct args *args, FILE *to);
