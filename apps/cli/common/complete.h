/* Shell completion from a command table, for the scripts in deploy/completion. */
#pragma once

#include <stdio.h>

#include "apps/cli/common/command.h"

/* Prints the candidates for the last of `count` typed words, one per line; the shell filters them by
 * prefix. A placeholder is printed as "@STREAM" or "@FILE", for the shell to expand or ignore. */
void complete_print(const struct command_set *set, const char *const *typed, size_t count,
                    FILE *to);
