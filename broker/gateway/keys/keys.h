/* What a broker knows of access keys: for each enabled one its owner's name and the signing keys of
 * yesterday, today and tomorrow, never a secret; and the keys that seal tokens (docs/operating/security.md).
 *
 * The controllers derive them. They are fetched again when the metadata image has another version
 * of the keys, and when a day begins. Without controllers the last ones stay good as long as their
 * days: a day at least.
 *
 * No I/O, no clock. One home thread. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/status.h"
#include "broker/gateway/keys/iterator.h"
#include "lib/aws/scram.h"
#include "lib/aws/sigv4.h"
#include "proto/schema/metadata.pb-c.h"
#include "proto/schema/scram.pb-c.h"

enum {
    KEYS_DAYS = 3,
    KEYS_MAX = 4096,
    KEYS_TOKENS_MAX = 16,
};

struct keys;

/* Knows nothing. NULL when out of memory. */
struct keys *keys_new(void);
void keys_free(struct keys *keys); /* wipes it; NULL is fine */

/* Takes what the controllers answered, in place of all it had. INVALID: not well formed, NO_MEMORY:
 * it has what it had. */
NODISCARD enum status keys_take(struct keys *keys, const Weir__SigningKeys *reply);

/* The controllers have no cluster key, so there are no access keys. What was taken before stays. */
void keys_take_none(struct keys *keys);

/* Some of the controllers are older than this broker: they gave no keys for some services. */
bool keys_lack_services(const struct keys *keys);
/* ClusterSettings.keys_version of what it has; 0: nothing yet. */
uint64_t keys_version(const struct keys *keys);

/* Whether to ask the controllers, when the image says `version`. */
bool keys_are_due(const struct keys *keys, uint64_t version, uint64_t wall_ms);

/* For which days to ask. */
void keys_dates(uint64_t wall_ms, char out[KEYS_DAYS][SIGV4_DATE_BYTES]);

/* The signing key of an access key for a service and a day, and its owner's name: as the lookup of
 * struct sigv4_rules has to answer. UNAVAILABLE before the first answer, and for a day or a service
 * whose keys have not been given. */
enum sigv4_key keys_signing_key(const struct keys *keys, enum signing_service service,
                                const char *access_key, const char *date,
                                uint8_t out_key[SIGV4_KEY_BYTES],
                                char out_principal[SIGV4_PRINCIPAL_BYTES]);

/* The same for temporary credentials. Whoever has those of a key (base/credentials.h) is their owner
 * until they expire, or the owner's key is disabled. Those of a role (lib/aws/role_token.h) are called
 * "ROLE/SESSION", and are OUTDATED for a service that the controller lacked which issued them. */
struct session_scope {
    enum signing_service service;
    const char *access_key, *date, *region;
    struct bytes token;
    uint64_t now_ms;
};
enum sigv4_key keys_session_key(const struct keys *keys, const struct session_scope *scope,
                                uint8_t out_key[SIGV4_KEY_BYTES],
                                char out_principal[SIGV4_PRINCIPAL_BYTES]);

/* ---- SCRAM: a verifier comes after its key, and stays for as long as that is enabled ---- */

/* Ignores those that are malformed, or of keys that it does not have. */
void keys_take_verifiers(struct keys *keys, const Weir__Verifiers *reply);
/* Returns how many keys lack one, and lists the first `most`. Borrowed until the next keys_take(). */
size_t keys_without_verifier(const struct keys *keys, const char **out_ids, size_t most);
/* UNAVAILABLE before the first answer, and until the key's verifier has come. */
enum sigv4_key keys_verifier(const struct keys *keys, const char *access_key,
                             struct scram_verifier *out, char out_principal[SIGV4_PRINCIPAL_BYTES]);

/* Borrowed until the next keys_take(). NULL: none are known. */
const struct token_keys *keys_tokens(const struct keys *keys);
