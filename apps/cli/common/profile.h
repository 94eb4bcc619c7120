/* Profiles: named values for the variables of a connection (docs/reference/configuration.md). Each is
 * a file of lines "key = value" in ~/.config/weir/profiles. Main thread only. */
#pragma once

#include "apps/cli/common/program.h"

enum { PROFILE_NAME_BYTES = 65 };

/* Completes the environment from the chosen profile, if there is one, so that child processes follow
 * it too. Only the first call does anything. INVALID, NOT_FOUND, IO. */
NODISCARD enum status profile_apply(const struct program *program, struct error *error);

/* The name of the profile that profile_apply() has applied; NULL if there is none. */
const char *profile_applied(void);

/* The profile of `profile use`. False: there is none. */
bool profile_current(char out[PROFILE_NAME_BYTES]);
