/* Checks a command line against the command table, and explains what is wrong with it. */
#pragma once

#include <stdio.h>

#include "apps/cli/common/command.h"

/* Returns the command to run, or NULL after printing why there is none: an unknown command, a wrong
 * number of arguments, a repeated option, or an option that the command would ignore, as in
 * "stream delete orders --shard 3". */
const struct command *usage_check(const struct command_set *set, const struct args *args, FILE *to);
