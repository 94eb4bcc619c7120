/* The recovery key, and what the archive holds under it (docs/internals/archive.md, A100 to A102).
 *
 * It is an X25519 key. The operator keeps its secret half, and the cluster knows only the public one.
 * A box is: format (1 byte), an ephemeral public key (32), ciphertext, tag (16), by AES-256-GCM. The
 * ephemeral key is derived from the contents, which are keys themselves. So equal contents give equal
 * boxes, and a box can be compared without being opened.
 *
 * Thread: any. Those with a path block. Errors have a sentence. */
#pragma once

#include "base/bytes.h"
#include "base/sha256.h"
#include "base/status.h"
#include "proto/schema/archive_rules.h"

/* Beside the lines. Its objects are TIME-KEY-DIGEST, where KEY is recovery_key_id(). */
#define RECOVERY_FOLDER "recovery/"
/* What the CA's box is bound to. That of the cluster keys has recovery_keys_purpose(). */
#define RECOVERY_FOR_CA "ca"
/* The cluster keys are lines of 64 digits. A mark follows them, which ends in this instead (A103). */
#define RECOVERY_MARK_END '#'

enum {
    RECOVERY_KEY_BYTES = 32,
    RECOVERY_PUBLIC_BYTES = sizeof(RECOVERY_PUBLIC_PREFIX) + 2 * RECOVERY_KEY_BYTES + 8,
    RECOVERY_ID_BYTES = 17,
    RECOVERY_FILE_BYTES = 1024,
    RECOVERY_PURPOSE_BYTES = 2 * SHA256_BYTES + 1,
    RECOVERY_CA_BYTES_MAX = 32 * 1024, /* of its box */
};

struct recovery_key {
    uint8_t public[RECOVERY_KEY_BYTES], secret[RECOVERY_KEY_BYTES];
    bool has_secret;
};

/* For AUTO(). */
void recovery_key_wipe(struct recovery_key *key);
/* Wipes and frees what recovery_open() has written; for AUTO(). */
void recovery_plain_release(struct buf *plain);

/* A new key, and the text of its file. NO_MEMORY. */
NODISCARD enum status recovery_key_create(struct recovery_key *out, char file[RECOVERY_FILE_BYTES],
                                          struct error *error);
/* `given` is a public half, the path of a file with one half or both, or "-" for standard input.
 * INVALID, NOT_FOUND, IO. */
NODISCARD enum status recovery_key_load(const char *given, struct recovery_key *out,
                                        struct error *error);
/* False: it is no public half, or mistyped. */
NODISCARD bool recovery_public_read(struct bytes text, struct recovery_key *out);
void recovery_public_write(const struct recovery_key *key, char out[RECOVERY_PUBLIC_BYTES]);
/* Names the key in the store. */
void recovery_key_id(const struct recovery_key *key, char out[RECOVERY_ID_BYTES]);

/* Binds the cluster keys to the cluster's UUID and to the CA's box, which may be empty. So nobody can
 * put another CA beside keys that they do not know. */
void recovery_keys_purpose(const char *cluster, struct bytes ca_box,
                           char out[RECOVERY_PURPOSE_BYTES]);
/* Appends a box. False: memory ran out, or the public half is one of X25519's weak ones. */
NODISCARD bool recovery_seal(const struct recovery_key *key, const char *purpose,
                             struct bytes plain, struct buf *out);
/* Into an empty `out`, with a zero after its size. CORRUPT, UNSUPPORTED, NO_MEMORY. */
NODISCARD enum status recovery_open(const struct recovery_key *key, const char *purpose,
                                    struct bytes box, struct buf *out, struct error *error);

/* Identifies the CA with this certificate and private key, both in PEM. False: they are no pair. */
NODISCARD bool recovery_ca_id(const char *certificate, const char *key, uint8_t out[SHA256_BYTES]);
/* Whether that CA is among the certificates of a PEM file. */
bool recovery_ca_is_in(const char *path, struct bytes id);
