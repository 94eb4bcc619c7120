/* Emptying a data directory in a way that survives a crash. Any thread. Blocks. */
#pragma once

#include "base/status.h"

/* The data of a replaced primary stays in "set-aside-SECONDS", with the Unix time. That name ends in
 * ".spare" if the directory has no lost records, or they were dismissed. */
#define SET_ASIDE_PREFIX "set-aside-"
#define SET_ASIDE_SPARE  ".spare"

enum set_aside_kind { SET_ASIDE_DISCARDED, SET_ASIDE_AS_SPARE, SET_ASIDE_WITH_LOSS };

/* Durably moves the entries of the directory `path` that match one of the patterns into its
 * subdirectory `aside`. The patterns are the shell's, and end with NULL. After a crash it can be
 * repeated. IO. */
NODISCARD enum status set_aside_files(const char *path, const char *const *patterns,
                                      const char *aside, struct error *error);

/* Deletes that subdirectory, as far as it can. */
void set_aside_discard(const char *path, const char *aside);
