/* Options as earlier releases spelt them. They keep working, but commands and help know only the
 * present spellings. Pure. */
#pragma once

#include "apps/cli/common/program.h"

/* Rewrites the parsed command line of `command`. */
void former_respell(struct program *program, const struct command *command);
