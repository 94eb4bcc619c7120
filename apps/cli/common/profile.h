/* Profiles: named values for the variables of a connection (docs/reference/configuration.md). Each is
 * a file of lines "key = value" in ~/.config/weir/profiles. Main thread only, except for the
 * functions for files. */
#pragma once

#include <limits.h>

#include "apps/cli/common/program.h"

enum { PROFILE_NAME_BYTES = 65 };

/* Completes the environment from the chosen profile, if there is one, so that child processes follow
 * it too. Only the first call does anything. INVALID, NOT_FOUND, IO, and the errors of login_renew(). */
NODISCARD enum status profile_apply(const struct program *program, struct error *error);

/* The name of the profile that profile_apply() has applied; NULL if there is none. */
const char *profile_applied(void);

/* The profile of `profile use`. False: there is none. */
bool profile_current(char out[PROFILE_NAME_BYTES]);
/* Makes it that one. IO. */
NODISCARD enum status profile_choose(const char *name, struct error *error);
/* The profile that the options and the environment choose, or NULL. `current` is room for it. */
const char *profile_chosen(const struct program *program, char current[PROFILE_NAME_BYTES]);
/* Whether profile_apply() has taken the credentials of `weirctl login`. */
bool profile_is_signed_in(void);

/* ---- files ---- */

/* In ~/.config/weir; `folder` is empty, or ends with a slash. */
void profile_config_path(const char *folder, const char *name, char out[PATH_MAX]);
/* For text_file_free(). NULL: *error says why. */
char *profile_read(const char *name, struct error *error);
NODISCARD enum status profile_write(const char *name, const char *text, struct error *error);
