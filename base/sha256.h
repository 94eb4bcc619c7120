/* SHA-256 and its HMAC, by OpenSSL's routines. Nothing here allocates or fails: by way of EVP, the
 * look-up of the algorithm costs more than hashing a request. Any thread. */
#pragma once

#include <openssl/sha.h>

#include "base/bytes.h"

enum { SHA256_BYTES = 32 };

struct sha256 {
    SHA256_CTX state;
};

struct sha256 sha256_begin(void);
void sha256_add(struct sha256 *hash, struct bytes more);
void sha256_end(struct sha256 *hash, uint8_t out[SHA256_BYTES]);

void sha256_of(struct bytes all, uint8_t out[SHA256_BYTES]);

/* RFC 2104, of `count` parts one after the other. `out` may be the key. */
void sha256_mac(struct bytes key, const struct bytes *parts, size_t count,
                uint8_t out[SHA256_BYTES]);
