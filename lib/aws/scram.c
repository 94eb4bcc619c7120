#include "lib/aws/scram.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "base/sha256.h"

void scram_salt(struct bytes user, uint8_t out[SCRAM_SALT_BYTES])
{
    sha256_mac(bytes_of_string("weir: the salt of SCRAM"), &user, 1, out);
}

static bool mac(const uint8_t key[SCRAM_KEY_BYTES], struct bytes text, uint8_t out[SCRAM_KEY_BYTES])
{
    return HMAC(EVP_sha512(), key, SCRAM_KEY_BYTES, text.data, text.size, out, NULL) != NULL;
}

static bool hash(const uint8_t key[SCRAM_KEY_BYTES], uint8_t out[SCRAM_KEY_BYTES])
{
    return EVP_Digest(key, SCRAM_KEY_BYTES, out, NULL, EVP_sha512(), NULL) == 1;
}

enum status scram_derive(struct bytes user, struct bytes password, struct scram_verifier *out)
{
    uint8_t salt[SCRAM_SALT_BYTES], salted[SCRAM_KEY_BYTES], client_key[SCRAM_KEY_BYTES];
    scram_salt(user, salt);
    bool is_done =
        PKCS5_PBKDF2_HMAC((const char *)password.data, (int)password.size, salt, sizeof(salt),
                          SCRAM_ITERATIONS, EVP_sha512(), sizeof(salted), salted) == 1 &&
        mac(salted, bytes_of_string("Client Key"), client_key) &&
        hash(client_key, out->stored_key) &&
        mac(salted, bytes_of_string("Server Key"), out->server_key);
    OPENSSL_cleanse(salted, sizeof(salted));
    OPENSSL_cleanse(client_key, sizeof(client_key));
    return is_done ? STATUS_OK : STATUS_NO_MEMORY;
}

enum status scram_verify(const struct scram_verifier *verifier, struct bytes message,
                         const uint8_t proof[SCRAM_KEY_BYTES],
                         uint8_t out_signature[SCRAM_KEY_BYTES])
{
    uint8_t client_key[SCRAM_KEY_BYTES] = {0}, stored_key[SCRAM_KEY_BYTES];
    bool is_done = mac(verifier->stored_key, message, client_key);
    for (size_t i = 0; i < SCRAM_KEY_BYTES; i++) {
        client_key[i] ^= proof[i];
    }
    is_done = is_done && hash(client_key, stored_key) &&
              mac(verifier->server_key, message, out_signature);
    OPENSSL_cleanse(client_key, sizeof(client_key));
    if (!is_done) {
        return STATUS_NO_MEMORY;
    }
    return CRYPTO_memcmp(stored_key, verifier->stored_key, SCRAM_KEY_BYTES) == 0 ? STATUS_OK
                                                                                 : STATUS_DENIED;
}
