/* The encryption of the archive's objects (docs/internals/archive.md, A90 to A94).
 *
 * An object is a sequence of chunks, each with CIPHER_CHUNK_BYTES of the plaintext but the last. A
 * chunk opens by itself, so a range takes one request. Numbers are little-endian:
 *
 *     u32 CRC-32C of the rest   "WEC"   u8 is_last   u32 key ID   12 bytes of nonce
 *     ciphertext   16 bytes of tag
 *
 * The cipher is AES-256-GCM, under an HMAC-SHA256 of the object's name with the archive key. The
 * chunk's number and its head are authenticated, so it opens in no other object and at no other
 * place. The checksum tells damage from a missing key.
 *
 * An object for another site, which may have other keys, is encrypted once for each shared key:
 *
 *     "WECS"   u32 count   that many objects of equal size
 *
 * Names are relative to PREFIX/CLUSTER-UUID/. Thread: any. */
#pragma once

#include "base/bytes.h"
#include "base/status.h"

enum {
    CIPHER_KEY_BYTES = 32,
    CIPHER_CHUNK_BYTES = 16 * 1024,
    CIPHER_CHUNK_OVERHEAD = 24 + 16,
    CIPHER_SHARED_MAX = 8, /* copies in an object for another site */
};

struct cipher_key {
    uint32_t id; /* never 0 */
    uint8_t secret[CIPHER_KEY_BYTES];
};

/* ---- a set of keys, which only grows ---- */

struct cipher_keys;

/* NULL: out of memory. */
struct cipher_keys *cipher_keys_new(void);
/* Wipes them. *keys may be NULL. */
void cipher_keys_free(struct cipher_keys **keys);
/* Copies it, unless its ID is known. NO_MEMORY. */
NODISCARD enum status cipher_keys_add(struct cipher_keys *keys, const struct cipher_key *key);

/* ---- objects ---- */

struct cipher_range {
    uint64_t from, size;
};

/* The plaintext's size, by that of the object. */
uint64_t cipher_plain_bytes(uint64_t stored_bytes);
/* The whole chunks that hold this range of the plaintext. */
struct cipher_range cipher_stored_range(struct cipher_range plain);

/* Appends the object. UNAVAILABLE: the set lacks that key. NO_MEMORY. */
NODISCARD enum status cipher_encrypt(struct cipher_keys *keys, uint32_t key_id, const char *name,
                                     struct bytes plain, struct buf *out, struct error *error);
/* From `at` on, `data` has what the store returned for cipher_stored_range(plain). Replaces that by
 * the range of the plaintext, or by less at the object's end.
 *
 * CORRUPT, which sets no error: chunks that are not authentic were replaced by zeros, and the others
 * can be used. DENIED: the set lacks a key; NO_MEMORY. After these two, `data` ends at `at`. */
NODISCARD enum status cipher_decrypt(struct cipher_keys *keys, const char *name,
                                     struct cipher_range plain, struct buf *data, size_t at,
                                     struct error *error);
/* Without a key: whether the object has all its chunks, with their checksums. */
bool cipher_is_whole(struct bytes stored);

/* ---- objects for another site ---- */

/* The greatest size of such an object with so much plaintext. */
uint64_t cipher_shared_bytes_max(uint64_t plain_bytes);
bool cipher_is_shared(struct bytes stored);
/* As cipher_encrypt(), for 1 to CIPHER_SHARED_MAX keys. Equal arguments give equal bytes. */
NODISCARD enum status cipher_encrypt_shared(struct cipher_keys *keys, const uint32_t *key_ids,
                                            size_t count, const char *name, struct bytes plain,
                                            struct buf *out, struct error *error);
/* Appends the plaintext. CORRUPT; DENIED: the set has none of its keys; NO_MEMORY. */
NODISCARD enum status cipher_decrypt_shared(struct cipher_keys *keys, const char *name,
                                            struct bytes stored, struct buf *out,
                                            struct error *error);
