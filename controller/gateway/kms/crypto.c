#include "controller/gateway/kms/crypto.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>

#include "base/cleanup.h"
#include "base/random.h"
#include "base/sha256.h"

enum { SALT_BYTES = 24, TAG_BYTES = 16, MODULUS_BYTES_MAX = 512 };

void kms_wipe(struct bytes *secret)
{
    if (secret->size > 0) {
        secret_wipe((void *)(uintptr_t)secret->data, secret->size);
    }
}

/* Of an operation that fails only for lack of memory. */
static struct bytes result(struct arena *arena, bool done, const uint8_t *data, size_t size)
{
    arena->failed = arena->failed || !done;
    return bytes_of(data, done ? size : 0);
}

/* ---- key pairs ---- */

#define RSA_ALGORITHMS                                                                     \
    "RSASSA_PKCS1_V1_5_SHA_256", "RSASSA_PKCS1_V1_5_SHA_384", "RSASSA_PKCS1_V1_5_SHA_512", \
        "RSASSA_PSS_SHA_256", "RSASSA_PSS_SHA_384", "RSASSA_PSS_SHA_512"

const struct kms_spec *kms_spec_find(struct bytes name)
{
    static const struct kms_spec specs[] = {
        {"ECC_NIST_P256", "P-256", 0, {"ECDSA_SHA_256"}},
        {"ECC_NIST_P384", "P-384", 0, {"ECDSA_SHA_384"}},
        {"ECC_NIST_P521", "P-521", 0, {"ECDSA_SHA_512"}},
        {"ECC_SECG_P256K1", "secp256k1", 0, {"ECDSA_SHA_256"}},
        {"RSA_2048", NULL, 2048, {RSA_ALGORITHMS}},
        {"RSA_3072", NULL, 3072, {RSA_ALGORITHMS}},
        {"RSA_4096", NULL, 4096, {RSA_ALGORITHMS}},
    };
    for (size_t i = 0; i < sizeof(specs) / sizeof(*specs); i++) {
        if (bytes_equal(name, bytes_of_string(specs[i].name))) {
            return &specs[i];
        }
    }
    return NULL;
}

static void free_key(EVP_PKEY **key)
{
    EVP_PKEY_free(*key);
}

/* An error left in the thread's queue would be taken for one of TLS. */
static void free_context(EVP_PKEY_CTX **context)
{
    EVP_PKEY_CTX_free(*context);
    ERR_clear_error();
}

static struct bytes encode(struct arena *arena, const EVP_PKEY *key,
                           int (*to_der)(const EVP_PKEY *, unsigned char **))
{
    int size = key == NULL ? 0 : to_der(key, NULL);
    uint8_t *der = size <= 0 ? NULL : arena_take_bytes(arena, (size_t)size), *end = der;
    return result(arena, der != NULL && to_der(key, &end) == size, der, (size_t)size);
}

static EVP_PKEY *decode(struct bytes pair)
{
    return d2i_AutoPrivateKey(NULL, &pair.data, (long)pair.size);
}

struct bytes kms_pair_generate(struct arena *arena, const struct kms_spec *spec)
{
    AUTO(free_key)
    EVP_PKEY *key = spec->curve != NULL ? EVP_PKEY_Q_keygen(NULL, NULL, "EC", spec->curve)
                                        : EVP_PKEY_Q_keygen(NULL, NULL, "RSA", spec->bits);
    return encode(arena, key, i2d_PrivateKey);
}

struct bytes kms_pair_public(struct arena *arena, struct bytes pair)
{
    AUTO(free_key) EVP_PKEY *key = decode(pair);
    return encode(arena, key, i2d_PUBKEY);
}

static const EVP_MD *hash_of(const char *algorithm)
{
    return strstr(algorithm, "SHA_256") != NULL   ? EVP_sha256()
           : strstr(algorithm, "SHA_384") != NULL ? EVP_sha384()
           : strstr(algorithm, "SHA_512") != NULL ? EVP_sha512()
                                                  : EVP_sha1();
}

struct bytes kms_digest(struct arena *arena, const char *algorithm, struct bytes message)
{
    unsigned size = 0;
    uint8_t *out = arena_take_bytes(arena, EVP_MAX_MD_SIZE);
    bool done = out != NULL &&
                EVP_Digest(message.data, message.size, out, &size, hash_of(algorithm), NULL) > 0;
    return result(arena, done, out, size);
}

static EVP_PKEY_CTX *context_of(struct bytes pair)
{
    AUTO(free_key) EVP_PKEY *key = decode(pair);
    return key == NULL ? NULL : EVP_PKEY_CTX_new(key, NULL);
}

static bool set_signing(EVP_PKEY_CTX *context, const char *algorithm)
{
    return EVP_PKEY_CTX_set_signature_md(context, hash_of(algorithm)) > 0 &&
           (strstr(algorithm, "_PSS_") == NULL ||
            (EVP_PKEY_CTX_set_rsa_padding(context, RSA_PKCS1_PSS_PADDING) > 0 &&
             EVP_PKEY_CTX_set_rsa_pss_saltlen(context, RSA_PSS_SALTLEN_DIGEST) > 0));
}

struct bytes kms_pair_sign(struct arena *arena, struct bytes pair, const char *algorithm,
                           struct bytes digest)
{
    AUTO(free_context) EVP_PKEY_CTX *context = context_of(pair);
    size_t size = MODULUS_BYTES_MAX;
    uint8_t *out = arena_take_bytes(arena, size);
    bool done = out != NULL && context != NULL && EVP_PKEY_sign_init(context) > 0 &&
                set_signing(context, algorithm) &&
                EVP_PKEY_sign(context, out, &size, digest.data, digest.size) > 0;
    return result(arena, done, out, size);
}

bool kms_pair_verify(struct bytes pair, const char *algorithm, struct bytes digest,
                     struct bytes signature)
{
    AUTO(free_context) EVP_PKEY_CTX *context = context_of(pair);
    return context != NULL && EVP_PKEY_verify_init(context) > 0 &&
           set_signing(context, algorithm) &&
           EVP_PKEY_verify(context, signature.data, signature.size, digest.data, digest.size) == 1;
}

struct bytes kms_pair_decrypt(struct arena *arena, struct bytes pair, const char *algorithm,
                              struct bytes ciphertext)
{
    AUTO(free_context) EVP_PKEY_CTX *context = context_of(pair);
    size_t size = MODULUS_BYTES_MAX;
    uint8_t *out = arena_take_bytes(arena, size);
    bool done = out != NULL && context != NULL && EVP_PKEY_decrypt_init(context) > 0 &&
                EVP_PKEY_CTX_set_rsa_padding(context, RSA_PKCS1_OAEP_PADDING) > 0 &&
                EVP_PKEY_CTX_set_rsa_oaep_md(context, hash_of(algorithm)) > 0 &&
                EVP_PKEY_decrypt(context, out, &size, ciphertext.data, ciphertext.size) > 0;
    return bytes_of(out, done ? size : 0);
}

/* ---- symmetric encryption ---- */

static void free_cipher(EVP_CIPHER_CTX **cipher)
{
    EVP_CIPHER_CTX_free(*cipher);
    ERR_clear_error();
}

/* The salt begins with the nonce. */
static bool begin(EVP_CIPHER_CTX *cipher, const uint8_t secret[SECRET_KEY_BYTES],
                  const uint8_t salt[SALT_BYTES], struct bytes context, bool encrypts)
{
    uint8_t key[SHA256_BYTES];
    const struct bytes parts[] = {bytes_of_string("weir kms"), bytes_of(salt, SALT_BYTES), context};
    sha256_mac(bytes_of(secret, SECRET_KEY_BYTES), parts, sizeof(parts) / sizeof(*parts), key);
    bool done = cipher != NULL &&
                EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), NULL, key, salt, encrypts) > 0;
    secret_wipe(key, sizeof(key));
    return done;
}

struct bytes kms_seal(struct arena *arena, const uint8_t secret[SECRET_KEY_BYTES],
                      struct bytes context, struct bytes plain)
{
    uint8_t *out = arena_take_bytes(arena, SALT_BYTES + plain.size + TAG_BYTES);
    if (out == NULL) {
        return (struct bytes){0};
    }
    AUTO(free_cipher) EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    uint8_t *tag = out + SALT_BYTES + plain.size;
    int written = 0;
    random_fill(out, SALT_BYTES);
    bool done =
        begin(cipher, secret, out, context, true) &&
        EVP_EncryptUpdate(cipher, out + SALT_BYTES, &written, plain.data, (int)plain.size) > 0 &&
        EVP_EncryptFinal_ex(cipher, tag, &written) > 0 &&
        EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, tag) > 0;
    return result(arena, done, out, SALT_BYTES + plain.size + TAG_BYTES);
}

struct bytes kms_open(struct arena *arena, const uint8_t secret[SECRET_KEY_BYTES],
                      struct bytes context, struct bytes sealed)
{
    if (sealed.size <= SALT_BYTES + TAG_BYTES) {
        return (struct bytes){0};
    }
    AUTO(free_cipher) EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    size_t size = sealed.size - SALT_BYTES - TAG_BYTES;
    uint8_t tag[TAG_BYTES], *out = arena_take_bytes(arena, size);
    int written = 0;
    memcpy(tag, sealed.data + SALT_BYTES + size, TAG_BYTES);
    bool done = out != NULL && begin(cipher, secret, sealed.data, context, false) &&
                EVP_DecryptUpdate(cipher, out, &written, sealed.data + SALT_BYTES, (int)size) > 0 &&
                EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag) > 0 &&
                EVP_DecryptFinal_ex(cipher, out + size, &written) > 0;
    return bytes_of(out, done ? size : 0);
}
