/* Session tokens of roles, as AssumeRole gives them: what the session is (Weir__RoleSession), the
 * keys to check its signatures with, sealed for brokers, and the signature of a controller. Nobody
 * keeps them: a broker checks one with a public key, and can make none.
 *
 * Pure but for libcrypto. Any thread. */
#pragma once

#include "base/arena.h"
#include "base/credentials.h"
#include "lib/aws/services.h"

enum {
    ROLE_TOKEN_KEY_BYTES = 32, /* of each kind below */
    ROLE_TOKEN_TEXT_MAX = 8 * 1024,
    ROLE_TOKEN_DAYS = 2, /* that a session can be good in */
    ROLE_TOKEN_SEAL_BYTES = 12 + 16,
};

/* Whether it is one of a role, as its first characters say; others: base/credentials.h. */
bool role_token_is(struct bytes text);

/* The session's message, in the arena, and behind it the signature. INVALID, NO_MEMORY. */
NODISCARD enum status role_token_read(struct bytes text, struct arena *arena, struct bytes *out);

/* `seed`: the private key. */
NODISCARD enum status role_token_sign(struct bytes message, const uint8_t seed[],
                                      struct arena *arena, struct bytes *out_text);
NODISCARD enum status role_token_public(const uint8_t seed[], uint8_t out[]);
/* `message` is what role_token_read() has given. DENIED: nobody of ours has signed it. */
NODISCARD enum status role_token_verify(struct bytes message, const uint8_t public_key[]);

/* The signing keys of a session's days, by service. */
struct role_keys {
    struct role_day {
        char date[SIGNING_DATE_BYTES]; /* empty: none */
        uint8_t key[SIGNING_SERVICES][SIGNING_KEY_BYTES];
    } day[ROLE_TOKEN_DAYS];
};
enum { ROLE_KEYS_SEALED_BYTES = sizeof(struct role_keys) + ROLE_TOKEN_SEAL_BYTES };

/* Bound to the session's access key. CORRUPT: another key, or changed. */
NODISCARD enum status role_keys_seal(const uint8_t key[], const char *access_key,
                                     const uint8_t nonce[12], const struct role_keys *keys,
                                     uint8_t out[ROLE_KEYS_SEALED_BYTES]);
NODISCARD enum status role_keys_open(const uint8_t key[], const char *access_key,
                                     struct bytes sealed, struct role_keys *out);
