/* Encrypting, decrypting, signing and verifying for a client.
 *
 * A ciphertext has its format (1 byte), the id of the primary key (36) and its version (4), and
 * then the result of kms_seal(), which is bound to that header and the encryption context. */
#include "base/cleanup.h"
#include "base/formats.h"
#include "base/random.h"
#include "base/sha256.h"
#include "controller/gateway/kms/private.h"

enum {
    ID_BYTES = DB_RING_ID_BYTES - 1,
    VERSION_AT = 1 + ID_BYTES,
    HEADER_BYTES = VERSION_AT + 4,
    MESSAGE_BYTES_MAX = 4096,
    BLOB_BYTES_MAX = 6144,
    DATA_KEY_BYTES_MAX = 1024,
};

#define WRONG_USAGE "InvalidKeyUsageException"

/* Also begins the answer. Empty: refused, now or before. */
static struct bytes use_key(struct kms_call *call, const Weir__RingKey *key, bool signs,
                            uint32_t *in_out_version)
{
    if (signs != (ring_key_traits(key)->signing_spec[0] != '\0')) {
        (void)kms_refuse(call, WRONG_USAGE, "Key %s is for %s.", key->id,
                         signs ? "ENCRYPT_DECRYPT" : "SIGN_VERIFY");
    } else if (ring_key_is_builtin(key)) {
        (void)kms_refuse(call, "AccessDeniedException", "A built-in key serves only its service.");
    }
    json_string(&call->answer, "KeyId", kms_arn(call, "key/", key->id));
    return call->code != NULL ? (struct bytes){0} : kms_secret(call, key, in_out_version);
}

/* ---- encryption ---- */

bool kms_fill_encryption(struct kms_call *call, const struct value *input,
                         Weir__CmdRing__Change *change)
{
    (void)change;
    if (value_has(input, "EncryptionAlgorithm") &&
        !value_is(input, "EncryptionAlgorithm", KMS_SYMMETRIC)) {
        return kms_refuse(call, WRONG_USAGE, "EncryptionAlgorithm is " KMS_SYMMETRIC ".");
    }
    kms_add_fact(call, IAM_KMS_ALGORITHM, bytes_of_string(KMS_SYMMETRIC));
    return kms_take_context(call, value_get(input, "EncryptionContext"));
}

static struct bytes binding(const struct kms_call *call, const uint8_t header[HEADER_BYTES],
                            uint8_t out[SHA256_BYTES])
{
    struct sha256 hash = sha256_begin();
    sha256_add(&hash, bytes_of(header, HEADER_BYTES));
    for (size_t i = 0; i < call->context_count; i++) {
        const Weir__Tag *pair = call->context[i];
        sha256_add(&hash, bytes_of(pair->key, strlen(pair->key) + 1));
        sha256_add(&hash, bytes_of(pair->value, strlen(pair->value) + 1));
    }
    sha256_end(&hash, out);
    return bytes_of(out, SHA256_BYTES);
}

static void write_ciphertext(struct kms_call *call, const Weir__RingKey *key, struct bytes plain)
{
    uint8_t blob[BLOB_BYTES_MAX] = {FORMAT_CIPHERTEXT}, digest[SHA256_BYTES];
    uint32_t version = 0;
    AUTO(kms_wipe) struct bytes secret = use_key(call, key, false, &version);
    if (secret.size == 0) {
        return;
    }
    memcpy(blob + 1, kms_primary_id(key), ID_BYTES);
    put_u32(blob + VERSION_AT, version);
    struct bytes sealed = kms_seal(call->arena, secret.data, binding(call, blob, digest), plain);
    if (sealed.size > 0) {
        memcpy(blob + HEADER_BYTES, sealed.data, sealed.size);
        json_base64(&call->answer, "CiphertextBlob", bytes_of(blob, HEADER_BYTES + sealed.size));
    }
}

void kms_encrypt(struct kms_call *call, const struct value *input, const Weir__RingKey *key)
{
    write_ciphertext(call, key, kms_blob(call, input, "Plaintext", MESSAGE_BYTES_MAX));
    json_string(&call->answer, "EncryptionAlgorithm", KMS_SYMMETRIC);
}

void kms_generate_data_key(struct kms_call *call, const struct value *input,
                           const Weir__RingKey *key)
{
    uint8_t data_key[DATA_KEY_BYTES_MAX];
    int64_t size = value_is(input, "KeySpec", "AES_256")   ? 32
                   : value_is(input, "KeySpec", "AES_128") ? 16
                                                           : value_int(input, "NumberOfBytes", 0);
    if (size < 1 || size > DATA_KEY_BYTES_MAX ||
        value_has(input, "KeySpec") == value_has(input, "NumberOfBytes")) {
        (void)kms_refuse(call, KMS_INVALID,
                         "Give either KeySpec (AES_128, AES_256) or NumberOfBytes (1 to %d).",
                         DATA_KEY_BYTES_MAX);
        return;
    }
    random_fill(data_key, (size_t)size);
    AUTO(kms_wipe) struct bytes plain = bytes_of(data_key, (size_t)size);
    write_ciphertext(call, key, plain);
    json_base64(&call->answer, "Plaintext", plain);
}

bool kms_fill_decryption(struct kms_call *call, const struct value *input,
                         Weir__CmdRing__Change *change)
{
    struct bytes blob = call->ciphertext = kms_blob(call, input, "CiphertextBlob", BLOB_BYTES_MAX);
    if (blob.size <= HEADER_BYTES || blob.data[0] != FORMAT_CIPHERTEXT) {
        return kms_refuse(call, "InvalidCiphertextException",
                          "This cluster did not encrypt CiphertextBlob.");
    }
    call->implied_key = kms_copy(call, bytes_of(blob.data + 1, ID_BYTES));
    return kms_fill_encryption(call, input, change);
}

void kms_decrypt(struct kms_call *call, const struct value *input, const Weir__RingKey *key)
{
    (void)input;
    const struct bytes blob = call->ciphertext;
    uint8_t digest[SHA256_BYTES];
    uint32_t version = get_u32(blob.data + VERSION_AT);
    if (strcmp(call->implied_key, kms_primary_id(key)) != 0) {
        (void)kms_refuse(call, "IncorrectKeyException", "Key %s did not encrypt this.", key->id);
    }
    AUTO(kms_wipe) struct bytes secret = use_key(call, key, false, &version);
    if (secret.size == 0) {
        return;
    }
    AUTO(kms_wipe)
    struct bytes plain = kms_open(call->arena, secret.data, binding(call, blob.data, digest),
                                  bytes_of(blob.data + HEADER_BYTES, blob.size - HEADER_BYTES));
    if (plain.size == 0) {
        (void)kms_refuse(call, "InvalidCiphertextException",
                         "The ciphertext was changed, or has another encryption context.");
        return;
    }
    json_base64(&call->answer, "Plaintext", plain);
    json_string(&call->answer, "EncryptionAlgorithm", KMS_SYMMETRIC);
}

/* ---- signatures ---- */

bool kms_fill_signing(struct kms_call *call, const struct value *input,
                      Weir__CmdRing__Change *change)
{
    (void)change;
    struct bytes type = kms_text_or(input, "MessageType", "RAW");
    kms_add_fact(call, IAM_KMS_MESSAGE_TYPE, type);
    return bytes_equal(type, bytes_of_string("RAW")) ||
           bytes_equal(type, bytes_of_string("DIGEST")) ||
           kms_refuse(call, KMS_INVALID, "MessageType is RAW or DIGEST.");
}

static struct bytes open_pair(struct kms_call *call, const Weir__RingKey *key)
{
    const ProtobufCBinaryData *sealed = &ring_key_traits(key)->key_pair;
    uint32_t version = 0;
    AUTO(kms_wipe) struct bytes secret = use_key(call, key, true, &version);
    struct bytes pair =
        secret.size == 0 ? secret
                         : kms_open(call->arena, secret.data, bytes_of_string(kms_primary_id(key)),
                                    bytes_of(sealed->data, sealed->len));
    if (pair.size == 0) {
        (void)kms_refuse(call, "KeyUnavailableException", "Key %s cannot be opened.", key->id);
    }
    return pair;
}

/* Returns the algorithm. NULL: refused, now or before. */
static const char *take_digest(struct kms_call *call, const struct value *input,
                               const Weir__RingKey *key, struct bytes *out)
{
    const struct kms_spec *spec =
        kms_spec_find(bytes_of_string(ring_key_traits(key)->signing_spec));
    struct bytes message = kms_blob(call, input, "Message", MESSAGE_BYTES_MAX);
    for (size_t i = 0; call->code == NULL && spec != NULL && spec->algorithms[i] != NULL; i++) {
        const char *algorithm = spec->algorithms[i];
        if (!value_is(input, "SigningAlgorithm", algorithm)) {
            continue;
        }
        struct bytes digest = kms_digest(call->arena, algorithm, message);
        *out = value_is(input, "MessageType", "DIGEST") ? message : digest;
        if (out->size == digest.size) {
            json_string(&call->answer, "SigningAlgorithm", algorithm);
            return algorithm;
        }
        (void)kms_refuse(call, KMS_INVALID, "A digest for %s has %zu bytes.", algorithm,
                         digest.size);
    }
    (void)kms_refuse(call, WRONG_USAGE, "SigningAlgorithm is not one of key %s.", key->id);
    return NULL;
}

void kms_sign(struct kms_call *call, const struct value *input, const Weir__RingKey *key)
{
    AUTO(kms_wipe) struct bytes pair = open_pair(call, key);
    struct bytes digest = {0};
    const char *algorithm = take_digest(call, input, key, &digest);
    if (algorithm != NULL) {
        json_base64(&call->answer, "Signature",
                    kms_pair_sign(call->arena, pair, algorithm, digest));
    }
}

void kms_verify(struct kms_call *call, const struct value *input, const Weir__RingKey *key)
{
    AUTO(kms_wipe) struct bytes pair = open_pair(call, key);
    struct bytes digest = {0}, signature = kms_blob(call, input, "Signature", BLOB_BYTES_MAX);
    const char *algorithm = take_digest(call, input, key, &digest);
    if (algorithm != NULL && kms_pair_verify(pair, algorithm, digest, signature)) {
        json_bool(&call->answer, "SignatureValid", true);
    } else {
        (void)kms_refuse(call, "KMSInvalidSignatureException", "The signature does not match.");
    }
}

void kms_get_public_key(struct kms_call *call, const struct value *input, const Weir__RingKey *key)
{
    (void)input;
    AUTO(kms_wipe) struct bytes pair = open_pair(call, key);
    if (pair.size > 0) {
        json_base64(&call->answer, "PublicKey", kms_pair_public(call->arena, pair));
        kms_write_spec(&call->answer, key);
    }
}
