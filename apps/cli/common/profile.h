/* Profiles: named values for the variables of a connection (docs/reference/configuration.md).
 * Main thread only. */
#pragma once

#include "apps/cli/common/program.h"
#include "apps/cli/profile/file.h"

/* Completes the environment from the chosen profile, if there is one, so that child processes follow
 * it too. Only the first call does anything. INVALID, NOT_FOUND, IO, and the errors of login_renew(). */
NODISCARD enum status profile_apply(const struct program *program, struct error *error);

/* The name of the profile that profile_apply() has applied; NULL if there is none. */
const char *profile_applied(void);

/* The profile that the options and the environment choose, or NULL. `current` is room for it. */
const char *profile_chosen(const struct program *program, char current[PROFILE_NAME_BYTES]);
/* Whether profile_apply() has taken the credentials of `weirctl login`. */
bool profile_is_signed_in(void);
