/* The credentials that sign requests to a store: those of its target, or the worker's own, which are
 * renewed while it runs (docs/reference/delivery-targets.md). Any thread. Blocks.
 *
 * A target names no file, role or token service. The worker's credentials file does, in a section that
 * has the target's name and address. So only the operator of a machine decides what is read there, and
 * where it is sent. */
#pragma once

#include <stdatomic.h>

#include "lib/delivery/spec/target.h"

struct store_credentials {
    char access_key[TARGET_KEY_BYTES], secret[TARGET_SECRET_BYTES],
        session_token[TARGET_TOKEN_BYTES];
};

/* For the whole process, before its first request. `path` may be "". A request for credentials ends
 * when *stop becomes true. Both are borrowed. */
void credentials_configure(const char *path, const atomic_bool *stop);

/* Files are read anew each time. UNAVAILABLE, with a message that has no secret. */
NODISCARD enum status credentials_get(const struct target *target, struct store_credentials *out,
                                      struct error *error);
void credentials_wipe(struct store_credentials *credentials);

/* False: one of them is too long or has a character that no credential has, or a key is missing. */
NODISCARD bool credentials_set(struct store_credentials *out, struct bytes access_key,
                               struct bytes secret, struct bytes session_token);
