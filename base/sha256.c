#define OPENSSL_SUPPRESS_DEPRECATED /* SHA256_Init() and its kin: the header says why */
#include "base/sha256.h"

#include <openssl/crypto.h>

enum { BLOCK_BYTES = 64, INNER_PAD = 0x36, OUTER_PAD = 0x5c };

struct sha256 sha256_begin(void)
{
    struct sha256 hash;
    (void)SHA256_Init(&hash.state);
    return hash;
}

void sha256_add(struct sha256 *hash, struct bytes more)
{
    (void)SHA256_Update(&hash->state, more.data, more.size);
}

void sha256_end(struct sha256 *hash, uint8_t out[SHA256_BYTES])
{
    (void)SHA256_Final(out, &hash->state);
}

void sha256_of(struct bytes all, uint8_t out[SHA256_BYTES])
{
    struct sha256 hash = sha256_begin();
    sha256_add(&hash, all);
    sha256_end(&hash, out);
}

static struct sha256 begin_with_key(struct bytes key, uint8_t pad)
{
    uint8_t block[BLOCK_BYTES] = {0};
    if (key.size > BLOCK_BYTES) {
        sha256_of(key, block);
    } else if (key.size > 0) {
        memcpy(block, key.data, key.size);
    }
    for (size_t i = 0; i < BLOCK_BYTES; i++) {
        block[i] ^= pad;
    }
    struct sha256 hash = sha256_begin();
    sha256_add(&hash, bytes_of(block, sizeof(block)));
    OPENSSL_cleanse(block, sizeof(block));
    return hash;
}

void sha256_mac(struct bytes key, const struct bytes *parts, size_t count,
                uint8_t out[SHA256_BYTES])
{
    struct sha256 inner = begin_with_key(key, INNER_PAD), outer = begin_with_key(key, OUTER_PAD);
    for (size_t i = 0; i < count; i++) {
        sha256_add(&inner, parts[i]);
    }
    sha256_end(&inner, out);
    sha256_add(&outer, bytes_of(out, SHA256_BYTES));
    sha256_end(&outer, out);
}
