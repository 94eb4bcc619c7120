/* What AWS's Signature Version 4 derives from a secret access key, and temporary credentials.
 *
 * Temporary credentials are an access key id, a secret and a session token of their own. Nobody
 * keeps them: the token says whose they are, of which day and until when, and the secret is derived
 * from it by the owner's signing key of that day. So whoever has the owner's secret can make them,
 * a broker can check them with the signing keys that it has anyway, and who changes a token has the
 * wrong secret. They end with the owner's key, and a day after the day on which they were made.
 *
 * Pure but for libcrypto's digests. Any thread. */
#pragma once

#include "base/bytes.h"

enum {
    SIGNING_KEY_BYTES = 32,
    SIGNING_SECRET_MAX = 256,
    SIGNING_DATE_BYTES = 9, /* "20150830" */

    ACCESS_KEY_ID_BYTES = 33, /* the longest, with its zero */
    TEMPORARY_ID_BYTES = 21,
    TEMPORARY_SECRET_BYTES = 41,
    TEMPORARY_NOISE_BYTES = 16,
    SESSION_TOKEN_BYTES = 96,
    TEMPORARY_SECONDS_MIN = 15 * 60,
    TEMPORARY_SECONDS_MAX = 24 * 60 * 60, /* signing keys are known for a day more than their own */
};

/* HMACs of date, region, service and "aws4_request". NO_MEMORY. */
NODISCARD enum status signing_key_derive(struct bytes secret, const char *date, const char *region,
                                         const char *service, uint8_t out[SIGNING_KEY_BYTES]);

struct session_token {
    char owner[ACCESS_KEY_ID_BYTES];
    char date[SIGNING_DATE_BYTES];
    uint64_t expires_s;
    char access_key[TEMPORARY_ID_BYTES];
};

/* Makes the access key id out of the noise, and the token's text. The owner's id and the date must
 * be good ones. */
void session_token_make(struct session_token *token, const uint8_t noise[TEMPORARY_NOISE_BYTES],
                        char out[SESSION_TOKEN_BYTES]);
/* INVALID: it has not the form of one of ours. */
NODISCARD enum status session_token_parse(struct bytes text, struct session_token *out);

/* `key`: the owner's signing key of the token's date. NO_MEMORY. */
NODISCARD enum status session_secret(const uint8_t key[SIGNING_KEY_BYTES], struct bytes token,
                                     char out[TEMPORARY_SECRET_BYTES]);
