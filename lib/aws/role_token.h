/* Session tokens of roles, as AssumeRole gives them: what the session is (Weir__RoleSession), the
 * keys to check its signatures with, sealed for brokers, and the signature of a controller. Nobody
 * keeps them: a broker checks one with a public key, and can make none.
 *
 * Tokens pass between releases, and have no version: a field may be added, none may change. The keys
 * of the first four services are one block (struct role_keys). Each later service has its own, under
 * its name (struct role_service_keys), so a token does not depend on which services a broker has.
 *
 * Pure but for libcrypto. Any thread. */
#pragma once

#include "base/arena.h"
#include "base/credentials.h"
#include "lib/aws/services.h"

enum {
    ROLE_TOKEN_KEY_BYTES = 32,      /* of each kind below */
    ROLE_TOKEN_TEXT_MAX = 8 * 1024, /* released brokers reject longer ones */
    ROLE_TOKEN_MESSAGE_MAX =
        (ROLE_TOKEN_TEXT_MAX - 2) / 4 * 3 - 64, /* the most that fits into it */
    ROLE_TOKEN_DAYS = 2,                        /* that a session can be good in */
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

/* The signing keys of a session's days for the first four services. Sealed as it lies in memory. */
struct role_keys {
    struct role_day {
        char date[SIGNING_DATE_BYTES]; /* empty: none */
        uint8_t key[SIGNING_FIRST_SERVICES][SIGNING_KEY_BYTES];
    } day[ROLE_TOKEN_DAYS];
};
enum { ROLE_KEYS_SEALED_BYTES = sizeof(struct role_keys) + ROLE_TOKEN_SEAL_BYTES };
_Static_assert(ROLE_KEYS_SEALED_BYTES == 302, "released brokers reject any other size");

/* Bound to the session's access key. A nonce must not be used twice with one key.
 * NO_MEMORY; CORRUPT: another key, or changed. */
NODISCARD enum status role_keys_seal(const uint8_t key[], const char *access_key,
                                     const uint8_t nonce[12], const struct role_keys *keys,
                                     uint8_t out[ROLE_KEYS_SEALED_BYTES]);
NODISCARD enum status role_keys_open(const uint8_t key[], const char *access_key,
                                     struct bytes sealed, struct role_keys *out);

/* The signing keys of one later service, for the days of the session's struct role_keys. */
struct role_service_keys {
    uint8_t key[ROLE_TOKEN_DAYS][SIGNING_KEY_BYTES];
};
enum { ROLE_SERVICE_KEYS_SEALED_BYTES = sizeof(struct role_service_keys) + ROLE_TOKEN_SEAL_BYTES };

/* As above, and also bound to the service's name. */
NODISCARD enum status role_service_keys_seal(const uint8_t key[], const char *access_key,
                                             const char *service, const uint8_t nonce[12],
                                             const struct role_service_keys *keys,
                                             uint8_t out[ROLE_SERVICE_KEYS_SEALED_BYTES]);
NODISCARD enum status role_service_keys_open(const uint8_t key[], const char *access_key,
                                             const char *service, struct bytes sealed,
                                             struct role_service_keys *out);
