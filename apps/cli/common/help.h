/* Renders a command table for people: as help on a terminal, as a manual page, or as Markdown. */
#pragma once

#include <stdio.h>

#include "apps/cli/common/command.h"

enum help_format { HELP_TEXT, HELP_MAN, HELP_MARKDOWN };

/* Prints help on what the words name: the program (no words), a group, a command, "options" (what
 * all commands share) or "all" (every command). Returns false if they name none of these. */
bool help_print(const struct command_set *set, const struct args *args, enum help_format format,
                FILE *to);

/* "weir put STREAM [OPTIONS]", without a newline. */
void help_synopsis(const struct command_set *set, const struct command *command, FILE *to);
