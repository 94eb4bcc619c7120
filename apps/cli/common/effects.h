/* What a command will destroy or break, for whoever is asked to confirm it. Blocks; main thread only. */
#pragma once

#include "apps/cli/common/program.h"

enum { EFFECTS_BYTES = 8192 };

/* Writes sentences, each with a line end, or "" for a command of which its question says all. `name`
 * is the command's first argument. What cannot be read is left out, or is said to be unknown. */
void effects_write(const struct program *program, const char *command, const char *name,
                   char out[EFFECTS_BYTES]);
