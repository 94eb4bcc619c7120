#include "lib/archive_file/recovery_key.h"

#include <stdio.h>
#include <string.h>

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/formats.h"
#include "base/hex.h"
#include "base/random.h"
#include "base/text_file.h"

enum { HEAD_BYTES = 1 + RECOVERY_KEY_BYTES, TAG_BYTES = 16, CHECK_BYTES = 4 };

static void free_key(EVP_PKEY **key)
{
    EVP_PKEY_free(*key);
}

void recovery_key_wipe(struct recovery_key *key)
{
    explicit_bzero(key, sizeof(*key));
}

void recovery_plain_release(struct buf *plain)
{
    if (plain->data != NULL) {
        explicit_bzero(plain->data, plain->size);
    }
    buf_release(plain);
}

/* ---- keys as text ---- */

static bool derive_public(struct recovery_key *key)
{
    size_t size = RECOVERY_KEY_BYTES;
    AUTO(free_key)
    EVP_PKEY *pair = EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, key->secret, size);
    key->has_secret = pair != NULL && EVP_PKEY_get_raw_public_key(pair, key->public, &size) == 1;
    return key->has_secret;
}

void recovery_public_write(const struct recovery_key *key, char out[RECOVERY_PUBLIC_BYTES])
{
    uint8_t whole[RECOVERY_KEY_BYTES + SHA256_BYTES];
    memcpy(whole, key->public, RECOVERY_KEY_BYTES);
    sha256_of(bytes_of(key->public, RECOVERY_KEY_BYTES), whole + RECOVERY_KEY_BYTES);
    hex_write(whole, RECOVERY_KEY_BYTES + CHECK_BYTES, stpcpy(out, RECOVERY_PUBLIC_PREFIX));
}

bool recovery_public_read(struct bytes text, struct recovery_key *out)
{
    char again[RECOVERY_PUBLIC_BYTES];
    *out = (struct recovery_key){0};
    if (text.size != RECOVERY_PUBLIC_BYTES - 1 ||
        !hex_read(text.data + strlen(RECOVERY_PUBLIC_PREFIX), RECOVERY_KEY_BYTES, out->public)) {
        return false;
    }
    recovery_public_write(out, again);
    return bytes_equal(text, bytes_of_string(again));
}

void recovery_key_id(const struct recovery_key *key, char out[RECOVERY_ID_BYTES])
{
    uint8_t digest[SHA256_BYTES];
    sha256_of(bytes_of(key->public, RECOVERY_KEY_BYTES), digest);
    hex_write(digest, RECOVERY_ID_BYTES / 2, out);
}

enum status recovery_key_create(struct recovery_key *out, char file[RECOVERY_FILE_BYTES],
                                struct error *error)
{
    char id[RECOVERY_ID_BYTES], public[RECOVERY_PUBLIC_BYTES], secret[2 * RECOVERY_KEY_BYTES + 1];
    random_fill(out->secret, RECOVERY_KEY_BYTES);
    if (!derive_public(out)) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    recovery_key_id(out, id);
    recovery_public_write(out, public);
    hex_write(out->secret, RECOVERY_KEY_BYTES, secret);
    (void)snprintf(
        file, RECOVERY_FILE_BYTES,
        "# Weir's recovery key %s. Keep it secret, and away from the cluster and the store.\n"
        "# A restore begins with: weir-archivist fetch-keys --recovery-key THIS-FILE\n"
        "public = %s\nsecret = %s\n",
        id, public, secret);
    explicit_bzero(secret, sizeof(secret));
    return STATUS_OK;
}

static bool read_halves(const char *text, struct recovery_key *out)
{
    const struct bytes public = text_file_value(text, "", "public");
    const struct bytes secret = text_file_value(text, "", "secret");
    struct recovery_key stated = {0};
    if (secret.size == 0) {
        return recovery_public_read(public, out);
    }
    return secret.size == (size_t)2 * RECOVERY_KEY_BYTES &&
           hex_read(secret.data, RECOVERY_KEY_BYTES, out->secret) && derive_public(out) &&
           (public.size == 0 || (recovery_public_read(public, &stated) &&
                                 memcmp(stated.public, out->public, RECOVERY_KEY_BYTES) == 0));
}

enum status recovery_key_load(const char *given, struct recovery_key *out, struct error *error)
{
    if (strncmp(given, RECOVERY_PUBLIC_PREFIX, strlen(RECOVERY_PUBLIC_PREFIX)) == 0) {
        return recovery_public_read(bytes_of_string(given), out)
                   ? STATUS_OK
                   : error_set(error, STATUS_INVALID,
                               "the recovery key's public half is mistyped or cut short");
    }
    char piped[4 * RECOVERY_FILE_BYTES] = "";
    bool is_piped = strcmp(given, "-") == 0;
    AUTO(text_file_free) char *text = is_piped ? NULL : text_file_read(given, error);
    if (is_piped) {
        piped[fread(piped, 1, sizeof(piped) - 1, stdin)] = '\0';
    } else if (text == NULL) {
        return error->status;
    }
    bool is_good = read_halves(is_piped ? piped : text, out);
    explicit_bzero(piped, sizeof(piped));
    return is_good ? STATUS_OK
                   : error_set(error, STATUS_INVALID,
                               "%s is damaged, or no file of weirctl archive key create",
                               is_piped ? "standard input" : given);
}

/* ---- boxes ---- */

/* A box's key: the HMAC, under what X25519 agrees on, of its head, the public half and the purpose. */
static bool agree(const uint8_t *secret, const uint8_t *peer, const struct bytes bound[3],
                  uint8_t out[SHA256_BYTES])
{
    size_t size = RECOVERY_KEY_BYTES;
    AUTO(free_key)
    EVP_PKEY *own = EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, secret, size);
    AUTO(free_key) EVP_PKEY *other = EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, NULL, peer, size);
    EVP_PKEY_CTX *context = own != NULL && other != NULL ? EVP_PKEY_CTX_new(own, NULL) : NULL;
    bool is_done = context != NULL && EVP_PKEY_derive_init(context) == 1 &&
                   EVP_PKEY_derive_set_peer(context, other) == 1 &&
                   EVP_PKEY_derive(context, out, &size) == 1;
    EVP_PKEY_CTX_free(context);
    if (is_done) {
        sha256_mac(bytes_of(out, size), bound, 3, out);
    }
    return is_done;
}

/* Each key encrypts one text, so the nonce is zero. Wipes `key`. */
static bool run_cipher(bool seals, uint8_t key[SHA256_BYTES], struct bytes in, uint8_t *out,
                       uint8_t tag[TAG_BYTES])
{
    static const uint8_t nonce[12];
    int size = 0;
    EVP_CIPHER_CTX *c = EVP_CIPHER_CTX_new();
    bool is_done = c != NULL && EVP_CipherInit(c, EVP_aes_256_gcm(), key, nonce, seals) == 1 &&
                   (in.size == 0 || EVP_CipherUpdate(c, out, &size, in.data, (int)in.size) == 1) &&
                   (seals || EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag) == 1) &&
                   EVP_CipherFinal_ex(c, out + size, &size) == 1 &&
                   (!seals || EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, tag) == 1);
    EVP_CIPHER_CTX_free(c);
    explicit_bzero(key, SHA256_BYTES);
    return is_done;
}

void recovery_keys_purpose(const char *cluster, struct bytes ca_box,
                           char out[RECOVERY_PURPOSE_BYTES])
{
    uint8_t digest[SHA256_BYTES];
    sha256_mac(bytes_of_string(cluster), &ca_box, ca_box.size > 0 ? 1 : 0, digest);
    hex_write(digest, sizeof(digest), out);
}

bool recovery_seal(const struct recovery_key *key, const char *purpose, struct bytes plain,
                   struct buf *out)
{
    CHECK(plain.size <= TEXT_FILE_BYTES_MAX);
    size_t size = HEAD_BYTES + plain.size + TAG_BYTES;
    if (buf_reserve(out, size) != STATUS_OK) {
        return false;
    }
    uint8_t *box = out->data + out->size, shared[SHA256_BYTES];
    const struct bytes bound[] = {bytes_of(box, HEAD_BYTES),
                                  bytes_of(key->public, RECOVERY_KEY_BYTES),
                                  bytes_of(purpose, strlen(purpose) + 1), plain};
    AUTO(recovery_key_wipe) struct recovery_key ephemeral = {0};
    sha256_mac(bound[1], bound + 2, 2, ephemeral.secret);
    bool is_done = derive_public(&ephemeral);
    box[0] = FORMAT_RECOVERY;
    memcpy(box + 1, ephemeral.public, RECOVERY_KEY_BYTES);
    is_done = is_done && agree(ephemeral.secret, key->public, bound, shared) &&
              run_cipher(true, shared, plain, box + HEAD_BYTES, box + size - TAG_BYTES);
    out->size += is_done ? size : 0;
    ERR_clear_error();
    return is_done;
}

enum status recovery_open(const struct recovery_key *key, const char *purpose, struct bytes box,
                          struct buf *out, struct error *error)
{
    CHECK(key->has_secret && out->size == 0);
    if (box.size < HEAD_BYTES + TAG_BYTES || box.size > TEXT_FILE_BYTES_MAX) {
        return error_set(error, STATUS_CORRUPT, "it is damaged");
    }
    if (box.data[0] > FORMAT_RECOVERY) {
        return error_set(error, STATUS_UNSUPPORTED, "it is of a newer release, with format %u",
                         box.data[0]);
    }
    const struct bytes text = bytes_of(box.data + HEAD_BYTES, box.size - HEAD_BYTES - TAG_BYTES);
    const struct bytes bound[] = {bytes_of(box.data, HEAD_BYTES),
                                  bytes_of(key->public, RECOVERY_KEY_BYTES),
                                  bytes_of(purpose, strlen(purpose) + 1)};
    uint8_t shared[SHA256_BYTES], tag[TAG_BYTES];
    memcpy(tag, text.data + text.size, TAG_BYTES);
    if (buf_reserve(out, text.size + 1) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    if (!agree(key->secret, box.data + 1, bound, shared) ||
        !run_cipher(false, shared, text, out->data, tag)) {
        return error_set(error, STATUS_CORRUPT, "it is damaged");
    }
    out->size = text.size;
    out->data[out->size] = '\0';
    return STATUS_OK;
}

/* ---- the CA ---- */

static bool identify(const X509 *certificate, uint8_t out[SHA256_BYTES])
{
    return X509_pubkey_digest(certificate, EVP_sha256(), out, NULL) == 1;
}

bool recovery_ca_id(const char *certificate, const char *key, uint8_t out[SHA256_BYTES])
{
    static char no_password[] = "";
    BIO *first = BIO_new_mem_buf(certificate, -1), *second = BIO_new_mem_buf(key, -1);
    X509 *ca = first != NULL ? PEM_read_bio_X509(first, NULL, NULL, NULL) : NULL;
    AUTO(free_key)
    EVP_PKEY *pair =
        second != NULL ? PEM_read_bio_PrivateKey(second, NULL, NULL, no_password) : NULL;
    bool is_pair =
        ca != NULL && pair != NULL && X509_check_private_key(ca, pair) == 1 && identify(ca, out);
    X509_free(ca);
    BIO_free(first);
    BIO_free(second);
    ERR_clear_error();
    return is_pair;
}

bool recovery_ca_is_in(const char *path, struct bytes id)
{
    BIO *file = BIO_new_file(path, "r");
    bool is_found = false;
    for (X509 *ca; file != NULL && (ca = PEM_read_bio_X509(file, NULL, NULL, NULL)) != NULL;) {
        uint8_t other[SHA256_BYTES];
        is_found |= identify(ca, other) && bytes_equal(id, bytes_of(other, sizeof(other)));
        X509_free(ca);
    }
    BIO_free(file);
    ERR_clear_error();
    return is_found;
}
