/* Secrets under a key of the cluster: what the controllers' state and log hold is encrypted, with a
 * key that is in neither.
 *
 * Sealed: format (1 byte), id of the cluster key (4), nonce (12), ciphertext, tag (16), by
 * AES-256-GCM with a random nonce under a key that HKDF-SHA256 derives from the cluster key. What
 * it is for (an access key's id, a stream's) is authenticated with it, so that one cannot be
 * put in the place of another (docs/operating/security.md).
 *
 * Thread: any; the ring never changes. */
#pragma once

#include <stdint.h>

#include "base/bytes.h"
#include "base/limits.h"

enum {
    SECRET_KEY_BYTES = 32,
    SECRET_RING_MAX =
        8, /* of the newest keys, which verify session tokens; a file has up to 10,000 */
    SECRET_OVERHEAD = 1 + 4 + 12 + 16,
    SECRET_PLAIN_MAX = 1024,
    SECRET_SEALED_MAX = SECRET_PLAIN_MAX + SECRET_OVERHEAD,

    SECRET_ACCESS_KEY_TEXT = 20,    /* characters of an access key's id … */
    SECRET_ACCESS_SECRET_TEXT = 40, /* … and of its secret */
};

struct secret_ring;

/* One key of 64 hex digits a line; the first seals, all of them open; lines that begin with # are
 * skipped. NULL path: *out is NULL, there is no ring. INVALID, NOT_FOUND, IO with a sentence. */
NODISCARD enum status secret_ring_open(const char *path, const uint8_t cluster[CLUSTER_ID_BYTES],
                                       struct secret_ring **out, struct error *error);
/* A ring of one key of SECRET_KEY_BYTES that is not in a file: a key of the key ring, which wraps
 * data keys. NO_MEMORY. */
NODISCARD enum status secret_ring_of_key(struct bytes key, const struct secret_ring *cluster,
                                         struct secret_ring **out);
/* Appends the keys of secret_ring_open() as in their file. The caller wipes them. NO_MEMORY. */
NODISCARD enum status secret_ring_write(const struct secret_ring *ring, struct buf *out);
/* Wipes it. NULL is fine. */
void secret_ring_free(struct secret_ring *ring);

/* `purpose` and `name` must be the same again to open it. NO_MEMORY. */
NODISCARD enum status secret_seal(const struct secret_ring *ring, const char *purpose,
                                  const char *name, struct bytes plain,
                                  uint8_t out[SECRET_SEALED_MAX], size_t *out_size);

/* The plaintext's size is the sealed one's less SECRET_OVERHEAD.
 * NOT_FOUND: under a key that the ring has not. CORRUPT: changed, or of another purpose or name. */
NODISCARD enum status secret_open(const struct secret_ring *ring, const char *purpose,
                                  const char *name, struct bytes sealed,
                                  uint8_t out[SECRET_PLAIN_MAX], size_t *out_size);

/* Whether the ring has keys after its first, and whether one of those has sealed this. */
bool secret_has_former_keys(const struct secret_ring *ring);
bool secret_needs_former_key(const struct secret_ring *ring, struct bytes sealed);

/* Fresh ones, from the system's randomness: "WEIR" and 16 of A-Z2-7; 40 of base64's characters. */
void secret_access_key(char out_id[SECRET_ACCESS_KEY_TEXT + 1],
                       char out_secret[SECRET_ACCESS_SECRET_TEXT + 1]);

/* A key for another use than sealing, of this cluster alone: from the key of the ring that is number
 * `at`, the first being 0. *out_id tells which that is in any order. NOT_FOUND: there are not so
 * many; NO_MEMORY. */
NODISCARD enum status secret_derive(const struct secret_ring *ring, size_t at, const char *use,
                                    uint32_t *out_id, uint8_t out[SECRET_KEY_BYTES]);

/* A new RSA key with its self-signed certificate. It takes up to seconds. NO_MEMORY. */
enum { SECRET_PEM_BYTES = 2 * SECRET_PLAIN_MAX };
struct secret_signing_key {
    char id[33];                                               /* a digest of the certificate */
    char certificate[SECRET_PEM_BYTES], key[SECRET_PEM_BYTES]; /* PEM, padded with zeros */
};
NODISCARD enum status secret_signing_key(struct secret_signing_key *out);

void secret_wipe(void *data, size_t size);
