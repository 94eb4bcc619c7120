/* What SCRAM-SHA-512 (RFC 5802) derives from an access key: its ID is the user, its secret the
 * password.
 *
 * The salt follows from the user's name alone. So a broker can answer the first message alike for
 * known and unknown users, and a verifier stays the same for as long as its key exists. Secrets are
 * random, so a predictable salt does not help to guess one.
 *
 * Pure but for libcrypto. Any thread. */
#pragma once

#include "base/bytes.h"

enum {
    SCRAM_KEY_BYTES = 64,
    SCRAM_SALT_BYTES = 32,
    SCRAM_ITERATIONS = 4096, /* the least that Kafka's clients accept */
};

struct scram_verifier {
    uint8_t stored_key[SCRAM_KEY_BYTES], server_key[SCRAM_KEY_BYTES];
};

void scram_salt(struct bytes user, uint8_t out[SCRAM_SALT_BYTES]);

/* Takes milliseconds, so not on an event loop. NO_MEMORY. */
NODISCARD enum status scram_derive(struct bytes user, struct bytes password,
                                   struct scram_verifier *out);

/* Whether `proof` was made for this AuthMessage with the verifier's password: OK, with the server's
 * signature of it, or DENIED, in the same time. NO_MEMORY. */
NODISCARD enum status scram_verify(const struct scram_verifier *verifier, struct bytes message,
                                   const uint8_t proof[SCRAM_KEY_BYTES],
                                   uint8_t out_signature[SCRAM_KEY_BYTES]);
