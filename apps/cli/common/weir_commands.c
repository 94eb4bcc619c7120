/* The command table of weir. */
#include "apps/cli/common/program.h"
/* After program.h, which expands the same rows to declarations. */
#include "apps/cli/commands/rows.h"

static const struct command commands[] = {
#include "apps/cli/commands/weir.def"
};

const struct command_set commands_of_weir = {.program = "weir",
                                             .summary = "Write and read the data of a Weir cluster",
                                             .other = &commands_of_weirctl,
                                             .commands = commands,
                                             .count = sizeof(commands) / sizeof(commands[0])};
