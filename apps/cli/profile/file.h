/* The files of profiles: lines "key = value" in ~/.config/weir/profiles. Any thread. */
#pragma once

#include <limits.h>

#include "base/status.h"

enum { PROFILE_NAME_BYTES = 65 };

/* In ~/.config/weir; `folder` is empty, or ends with a slash. */
void profile_config_path(const char *folder, const char *name, char out[PATH_MAX]);
bool profile_is_name(const char *name);
/* INVALID: no profile can have that name. */
NODISCARD enum status profile_path(const char *name, char out[PATH_MAX], struct error *error);

/* For text_file_free(). NULL: *error says why. */
char *profile_read(const char *name, struct error *error);
/* Replaces it atomically. INVALID, IO. */
NODISCARD enum status profile_write(const char *name, const char *text, struct error *error);

/* The profile of `profile use`. False: there is none. */
bool profile_current(char out[PROFILE_NAME_BYTES]);
/* These change it. IO. */
NODISCARD enum status profile_choose(const char *name, struct error *error);
NODISCARD enum status profile_choose_none(struct error *error);
