#include "lib/aws/role_token.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include "base/check.h"
#include "base/text.h"

enum { PREFIX_BYTES = 2, SIGNATURE_BYTES = 64, NONCE_BYTES = 12, TAG_BYTES = 16 };

static const char prefix[] = "2.";

bool role_token_is(struct bytes text)
{
    return text.size > PREFIX_BYTES && memcmp(text.data, prefix, PREFIX_BYTES) == 0;
}

enum status role_token_read(struct bytes text, struct arena *arena, struct bytes *out)
{
    size_t size = 0;
    if (!role_token_is(text) || text.size > ROLE_TOKEN_TEXT_MAX) {
        return STATUS_INVALID;
    }
    struct bytes coded = bytes_of(text.data + PREFIX_BYTES, text.size - PREFIX_BYTES);
    uint8_t *room = arena_take_bytes(arena, base64_decoded_max(coded.size));
    if (room == NULL) {
        return STATUS_NO_MEMORY;
    }
    if (base64_decode(coded, room, &size) != BASE64_OK || size <= SIGNATURE_BYTES) {
        return STATUS_INVALID;
    }
    *out = bytes_of(room, size - SIGNATURE_BYTES);
    return STATUS_OK;
}

/* ---- signatures: Ed25519 ---- */

enum status role_token_sign(struct bytes message, const uint8_t seed[], struct arena *arena,
                            struct bytes *out_text)
{
    size_t size = message.size + SIGNATURE_BYTES, signature_size = SIGNATURE_BYTES;
    uint8_t *whole = arena_take_bytes(arena, size);
    uint8_t *text = arena_take_bytes(arena, PREFIX_BYTES + base64_encoded_size(size) + 1);
    EVP_PKEY *key =
        EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, seed, ROLE_TOKEN_KEY_BYTES);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    enum status status = STATUS_NO_MEMORY;
    if (whole != NULL && text != NULL && key != NULL && context != NULL) {
        memcpy(whole, message.data, message.size);
        if (EVP_DigestSignInit(context, NULL, NULL, NULL, key) == 1 &&
            EVP_DigestSign(context, whole + message.size, &signature_size, message.data,
                           message.size) == 1) {
            memcpy(text, prefix, PREFIX_BYTES);
            base64_encode(bytes_of(whole, size), text + PREFIX_BYTES);
            *out_text = bytes_of(text, PREFIX_BYTES + base64_encoded_size(size));
            text[out_text->size] = '\0';
            status = STATUS_OK;
        }
    }
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(key);
    return status;
}

enum status role_token_public(const uint8_t seed[], uint8_t out[])
{
    size_t size = ROLE_TOKEN_KEY_BYTES;
    EVP_PKEY *key =
        EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, seed, ROLE_TOKEN_KEY_BYTES);
    bool is_done = key != NULL && EVP_PKEY_get_raw_public_key(key, out, &size) == 1;
    EVP_PKEY_free(key);
    return is_done ? STATUS_OK : STATUS_NO_MEMORY;
}

enum status role_token_verify(struct bytes message, const uint8_t public_key[])
{
    EVP_PKEY *key =
        EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, public_key, ROLE_TOKEN_KEY_BYTES);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    enum status status = STATUS_NO_MEMORY;
    if (key != NULL && context != NULL &&
        EVP_DigestVerifyInit(context, NULL, NULL, NULL, key) == 1) {
        status = EVP_DigestVerify(context, message.data + message.size, SIGNATURE_BYTES,
                                  message.data, message.size) == 1
                     ? STATUS_OK
                     : STATUS_DENIED;
    }
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(key);
    return status;
}

/* ---- the keys within: AES-256-GCM ---- */

/* The associated data: the access key, and unless `service` is NULL a zero byte and that name. */
static bool bind_to(EVP_CIPHER_CTX *context, const char *access_key, const char *service)
{
    int size = 0;
    size_t key_size = strlen(access_key) + (service == NULL ? 0 : 1);
    return EVP_CipherUpdate(context, NULL, &size, (const uint8_t *)access_key, (int)key_size) ==
               1 &&
           (service == NULL || EVP_CipherUpdate(context, NULL, &size, (const uint8_t *)service,
                                                (int)strlen(service)) == 1);
}

/* Writes nonce, ciphertext and tag. */
static enum status seal(const uint8_t key[], const char *access_key, const char *service,
                        const uint8_t nonce[NONCE_BYTES], struct bytes plain, uint8_t *out)
{
    uint8_t *text = out + NONCE_BYTES;
    int size = 0, last = 0;
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    memcpy(out, nonce, NONCE_BYTES);
    bool is_done =
        context != NULL && EVP_EncryptInit_ex(context, EVP_aes_256_gcm(), NULL, key, nonce) == 1 &&
        bind_to(context, access_key, service) &&
        EVP_EncryptUpdate(context, text, &size, plain.data, (int)plain.size) == 1 &&
        EVP_EncryptFinal_ex(context, text + size, &last) == 1 &&
        EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, text + plain.size) == 1;
    EVP_CIPHER_CTX_free(context);
    return is_done ? STATUS_OK : STATUS_NO_MEMORY;
}

static enum status unseal(const uint8_t key[], const char *access_key, const char *service,
                          struct bytes sealed, uint8_t *out, size_t out_size)
{
    int size = 0, last = 0;
    if (sealed.size != out_size + ROLE_TOKEN_SEAL_BYTES) {
        return STATUS_CORRUPT;
    }
    const uint8_t *text = sealed.data + NONCE_BYTES;
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    bool is_done = context != NULL &&
                   EVP_DecryptInit_ex(context, EVP_aes_256_gcm(), NULL, key, sealed.data) == 1 &&
                   bind_to(context, access_key, service) &&
                   EVP_DecryptUpdate(context, out, &size, text, (int)out_size) == 1 &&
                   EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, TAG_BYTES,
                                       (void *)(uintptr_t)(text + out_size)) == 1 &&
                   EVP_DecryptFinal_ex(context, out + size, &last) == 1;
    EVP_CIPHER_CTX_free(context);
    if (!is_done) {
        OPENSSL_cleanse(out, out_size);
    }
    return is_done ? STATUS_OK : STATUS_CORRUPT;
}

enum status role_keys_seal(const uint8_t key[], const char *access_key, const uint8_t nonce[12],
                           const struct role_keys *keys, uint8_t out[ROLE_KEYS_SEALED_BYTES])
{
    return seal(key, access_key, NULL, nonce, bytes_of(keys, sizeof(*keys)), out);
}

enum status role_keys_open(const uint8_t key[], const char *access_key, struct bytes sealed,
                           struct role_keys *out)
{
    return unseal(key, access_key, NULL, sealed, (uint8_t *)out, sizeof(*out));
}

enum status role_service_keys_seal(const uint8_t key[], const char *access_key, const char *service,
                                   const uint8_t nonce[12], const struct role_service_keys *keys,
                                   uint8_t out[ROLE_SERVICE_KEYS_SEALED_BYTES])
{
    CHECK(service != NULL);
    return seal(key, access_key, service, nonce, bytes_of(keys, sizeof(*keys)), out);
}

enum status role_service_keys_open(const uint8_t key[], const char *access_key, const char *service,
                                   struct bytes sealed, struct role_service_keys *out)
{
    CHECK(service != NULL);
    return unseal(key, access_key, service, sealed, (uint8_t *)out, sizeof(*out));
}
