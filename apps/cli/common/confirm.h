/* What a person is told and asked before a command runs. program.h has the functions with which a
 * command asks by itself. Main thread only.
 *
 * The console asks in its dialogs. With the variable WEIR_ASK, a command that would ask prints
 * {"question": ..., "effects": ...} instead, and fails without a change:
 *
 *     WEIR_ASK=only    the question of the command's row, or "". The command never runs
 *     WEIR_ASK=first   only a question that depends on the options, as for a shorter retention */
#pragma once

#include "apps/cli/common/program.h"

/* Names the cluster of a profile where that matters, and asks the command's question if it has one.
 * `words` are its arguments. False: the answer was not yes, which has been reported. */
bool confirm_command(struct program *program, const struct command *command,
                     const char *const *words);
