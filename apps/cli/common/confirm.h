/* What a person is told and asked before a command runs. program.h has the functions with which a
 * command asks by itself. Main thread only. */
#pragma once

#include "apps/cli/common/program.h"

/* Names the cluster of a profile where that matters, and asks the command's question if it has one.
 * `words` are its arguments. False: the answer was not yes, which has been reported. */
bool confirm_command(struct program *program, const struct command *command,
                     const char *const *words);
