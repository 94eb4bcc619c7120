/* What a process does when its site starts over (docs/internals/archive.md, A71): it leaves its files
 * behind, and starts again without a supervisor's help. Any thread. Blocks. */
#pragma once

#include "base/status.h"

/* Replaces the process by a new start of its program, with the same ID, arguments and environment.
 * Nothing is closed in order. If that fails, the process exits with 75. */
_Noreturn void process_start_again(void);

/* Durably moves the entries of the directory `path` that begin with one of the prefixes, which end
 * with NULL, into its subdirectory `aside`. After a crash it can be repeated. IO. */
NODISCARD enum status start_over_set_aside(const char *path, const char *const *prefixes,
                                           const char *aside, struct error *error);

/* Deletes that subdirectory, as far as it can. */
void start_over_discard(const char *path, const char *aside);
