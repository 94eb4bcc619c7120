/* A provider's public keys, as a JSON Web Key Set, and the signatures that they verify: RS256, RS384,
 * RS512, ES256, ES384 and ES512. Pure but for libcrypto. Any thread. */
#pragma once

#include "lib/oidc/jwt.h"

enum { JWKS_TEXT_MAX = 256 * 1024, JWKS_KEYS_MAX = 100 };

/* The set with only the keys that can verify, only their public members, and in one order: two sets of
 * the same keys give the same text. It is a C string in the arena.
 * INVALID with a sentence, also if no key is left; NO_MEMORY. */
NODISCARD enum status jwks_normalize(struct bytes text, struct arena *arena, struct bytes *out,
                                     struct error *error);

/* Whether any key could verify it. INVALID with a sentence: its header asks for something else. */
NODISCARD enum status jwks_check_header(const struct jwt *jwt, struct error *error);

/* Whether a key of the set has signed the token. Keys that the token itself brings or points to are
 * never used. False also if memory has run out. */
NODISCARD bool jwks_verify(struct bytes set, const struct jwt *jwt, struct arena *arena);
