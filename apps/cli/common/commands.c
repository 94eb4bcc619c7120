/* The command table, under both names of the program. */
#include "apps/cli/common/program.h"
/* After program.h, which expands the same rows to declarations. */
#include "apps/cli/commands/rows.h"

static const struct command commands[] = {
#include "apps/cli/commands/all.def"
};

enum { COUNT = sizeof(commands) / sizeof(commands[0]) };

const struct command_set commands_of_weir = {"weir", commands, COUNT};
const struct command_set commands_of_weirctl = {"weirctl", commands, COUNT};
