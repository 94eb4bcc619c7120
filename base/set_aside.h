/* Emptying a data directory in a way that survives a crash. Any thread. Blocks. */
#pragma once

#include "base/status.h"

/* Durably moves the entries of the directory `path` that match one of the patterns into its
 * subdirectory `aside`. The patterns are the shell's, and end with NULL. After a crash it can be
 * repeated. IO. */
NODISCARD enum status set_aside_files(const char *path, const char *const *patterns,
                                      const char *aside, struct error *error);

/* Deletes that subdirectory, as far as it can. */
void set_aside_discard(const char *path, const char *aside);
