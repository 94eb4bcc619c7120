/* The messages of SCRAM (RFC 5802) and OAUTHBEARER (RFC 7628), as Kafka reads them, and of MSK's own
 * mechanism. Results borrow from the message. False: it is malformed. Pure. */
#pragma once

#include "base/arena.h"
#include "lib/aws/scram.h"

enum {
    SASL_SCRAM_MESSAGE_MAX = 2048,
    SASL_NOISE_BYTES = 24, /* of the server's part of the nonce */
};

/* "n,,n=USER,r=NONCE" */
struct scram_first {
    struct bytes user, nonce;
    struct bytes bare; /* from "n=" on */
};
NODISCARD bool sasl_read_scram_first(struct bytes message, struct scram_first *out);

/* What the server keeps between the two messages. It lives in an arena. */
struct scram_exchange {
    struct bytes user, nonce; /* the nonce has both parts */
    struct bytes client_first, server_first;
};
/* Nothing in it tells whether the user exists. False: the arena has failed. */
NODISCARD bool sasl_begin_scram(const struct scram_first *first,
                                const uint8_t noise[SASL_NOISE_BYTES], struct arena *arena,
                                struct scram_exchange *out);

/* "c=biws,r=NONCE,p=PROOF" */
struct scram_final {
    struct bytes nonce;
    struct bytes without_proof;
    uint8_t proof[SCRAM_KEY_BYTES];
};
NODISCARD bool sasl_read_scram_final(struct bytes message, struct scram_final *out);

/* OK with the server's last message in the arena; DENIED; NO_MEMORY. */
NODISCARD enum status sasl_end_scram(const struct scram_exchange *exchange,
                                     const struct scram_final *final,
                                     const struct scram_verifier *verifier, struct arena *arena,
                                     struct bytes *out_reply);

/* "n,,\1auth=Bearer TOKEN\1\1" */
struct sasl_bearer {
    struct bytes acts_as; /* the authorization ID; may be empty */
    struct bytes token;
    struct bytes role; /* the extension "role=...", for a provider's token; may be empty */
};
NODISCARD bool sasl_read_bearer(struct bytes message, struct sasl_bearer *out);

/* A token of MSK's signers is a URL in base64url. INVALID; NO_MEMORY. */
NODISCARD enum status sasl_token_url(struct bytes token, struct arena *arena, struct bytes *out);

/* The message of AWS_MSK_IAM is the same URL as a JSON object, with its names in lower case:
 * {"version": "2020_10_22", "host": HOST, "action": ..., "x-amz-date": ...}. INVALID; NO_MEMORY. */
#define SASL_MSK_VERSION "2020_10_22"
NODISCARD enum status sasl_msk_url(struct bytes message, struct arena *arena, struct bytes *out);
