/* The cryptography of KMS, on OpenSSL. A key pair is a private key in DER.
 *
 * Results are in the arena, and empty on failure. Except in decrypting, the arena has then failed.
 * The caller wipes results that are secret.
 *
 * Thread: any. */
#pragma once

#include "base/arena.h"
#include "controller/state/secret/secret.h"

enum { KMS_ALGORITHMS_MAX = 6 };

struct kms_spec {
    const char *name;  /* "ECC_NIST_P256" */
    const char *curve; /* NULL: RSA of `bits` */
    size_t bits;
    const char *algorithms[KMS_ALGORITHMS_MAX + 1]; /* of signatures, up to a NULL */
};

/* NULL: not one of a key pair that is supported. */
const struct kms_spec *kms_spec_find(struct bytes name);

/* Takes up to seconds. */
struct bytes kms_pair_generate(struct arena *arena, const struct kms_spec *spec);
/* A SubjectPublicKeyInfo in DER. */
struct bytes kms_pair_public(struct arena *arena, struct bytes pair);

/* `algorithm` is one of KMS's names that end in a hash, such as "ECDSA_SHA_256". */
struct bytes kms_digest(struct arena *arena, const char *algorithm, struct bytes message);
struct bytes kms_pair_sign(struct arena *arena, struct bytes pair, const char *algorithm,
                           struct bytes digest);
bool kms_pair_verify(struct bytes pair, const char *algorithm, struct bytes digest,
                     struct bytes signature);
/* RSAES-OAEP. */
struct bytes kms_pair_decrypt(struct arena *arena, struct bytes pair, const char *algorithm,
                              struct bytes ciphertext);

/* AES-256-GCM under a key of its own, which is derived from `secret`, a random salt and `context`.
 * The result is the salt, the ciphertext and the tag. */
struct bytes kms_seal(struct arena *arena, const uint8_t secret[SECRET_KEY_BYTES],
                      struct bytes context, struct bytes plain);
struct bytes kms_open(struct arena *arena, const uint8_t secret[SECRET_KEY_BYTES],
                      struct bytes context, struct bytes sealed);

void kms_wipe(struct bytes *secret); /* for AUTO() */
