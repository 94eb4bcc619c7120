/* The command table of weirctl. */
#include "apps/cli/common/program.h"
/* After program.h, which expands the same rows to declarations. */
#include "apps/cli/commands/rows.h"

static const struct command commands[] = {
#include "apps/cli/commands/weirctl.def"
};

const struct command_set commands_of_weirctl = {.program = "weirctl",
                                                .summary = "Inspect and operate a Weir cluster",
                                                .other = &commands_of_weir,
                                                .commands = commands,
                                                .count = sizeof(commands) / sizeof(commands[0])};
