/* Temporary credentials from STS's AssumeRoleWithWebIdentity, shared by all threads of a process.
 * Private to this folder. */
#pragma once

#include "lib/objects/credentials.h"

/* Zeroed beyond its texts, since it is compared whole. */
struct web_identity {
    char url[TARGET_PATH_BYTES], role[TARGET_PATH_BYTES], token_file[TARGET_PATH_BYTES];
    char ca_file[TARGET_PATH_BYTES]; /* "": the system's */
};

/* One caller renews them after half of their life, and blocks for up to 10 s. The others wait only if
 * there are no valid ones. While renewals fail, the old ones serve until they expire. */
NODISCARD enum status web_identity_get(const struct web_identity *identity, const atomic_bool *stop,
                                       struct store_credentials *out, struct error *error);

/* A store no longer accepts these credentials, so they are renewed early, at most once a second. */
void web_identity_note_rejection(const char *access_key);
