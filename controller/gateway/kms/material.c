/* Where a key's material comes from: it is generated, imported, or that of a primary key. */
#include <inttypes.h>

#include "base/cleanup.h"
#include "base/hex.h"
#include "base/random.h"
#include "base/sha256.h"
#include "controller/gateway/kms/private.h"
#include "lib/aws/sigv4.h"

enum { BLOB_BYTES_MAX = 6144, VALID_DAYS_MAX = 365 };

const char *kms_primary_id(const Weir__RingKey *key)
{
    const char *primary = ring_key_traits(key)->primary;
    return primary[0] != '\0' ? primary : key->id;
}

static bool refuse_unavailable(struct kms_call *call)
{
    return kms_refuse(
        call, "KeyUnavailableException",
        "The active controller cannot open the key ring: check its cluster-key-file.");
}

struct bytes kms_secret(struct kms_call *call, const Weir__RingKey *key, uint32_t *in_out_version)
{
    enum status status = ring_key_enabled(key);
    if (status != STATUS_OK) {
        (void)kms_refuse(call, kms_code_of(status), "Key %s is %s.", key->id,
                         ring_key_obstacle(key));
        return (struct bytes){0};
    }
    AUTO(ring_key_free)
    Weir__RingKey *primary =
        key->n_versions > 0 ? NULL : db_ring_get(call->db, kms_primary_id(key));
    const Weir__RingKey *owner = primary != NULL ? primary : key;
    size_t version = *in_out_version == 0 ? owner->n_versions : *in_out_version, size = 0;
    if (version == 0 || version > owner->n_versions) {
        (void)kms_refuse(call, "InvalidCiphertextException", "Key %s has no version %zu.", key->id,
                         version);
        return (struct bytes){0};
    }
    const ProtobufCBinaryData *sealed = &owner->versions[version - 1]->sealed;
    uint8_t *secret = arena_take_bytes(call->arena, SECRET_PLAIN_MAX);
    if (secret == NULL || call->secrets == NULL ||
        secret_open(call->secrets, PURPOSE_RING_KEY, owner->id, bytes_of(sealed->data, sealed->len),
                    secret, &size) != STATUS_OK) {
        (void)refuse_unavailable(call);
    }
    *in_out_version = (uint32_t)version;
    return bytes_of(secret, size);
}

static bool seal_version(struct kms_call *call, struct bytes secret)
{
    ProtobufCBinaryData *sealed = &call->command.sealed;
    sealed->data = arena_take_bytes(call->arena, SECRET_SEALED_MAX);
    return (sealed->data != NULL && call->secrets != NULL &&
            secret_seal(call->secrets, PURPOSE_RING_KEY, call->command.key, secret, sealed->data,
                        &sealed->len) == STATUS_OK) ||
           refuse_unavailable(call);
}

/* False: the request comes again with one. */
static bool has_key_pair(struct kms_call *call, const struct kms_spec *spec)
{
    call->needs_key_pair = call->key_pair.size == 0 ? spec : NULL;
    return call->needs_key_pair == NULL;
}

/* ---- new keys ---- */

static Weir__KeyTraits *add_traits(struct kms_call *call, bool is_multi_region)
{
    uint8_t noise[UUID_BYTES];
    char id[DB_RING_ID_BYTES] = "mrk-";
    random_fill(noise, sizeof(noise));
    if (is_multi_region) {
        hex_write(noise, sizeof(noise), id + strlen(id));
    } else {
        uuid_write_random(noise, id);
    }
    call->command.key = kms_copy(call, bytes_of_string(id));
    Weir__KeyTraits *traits = call->command.change->traits =
        arena_take(call->arena, sizeof(*traits));
    if (traits != NULL) {
        weir__key_traits__init(traits);
        traits->primary_region =
            kms_copy(call, bytes_of_string(is_multi_region ? call->by.region : ""));
    }
    return traits;
}

static void add_trait_facts(struct kms_call *call, const Weir__KeyTraits *traits)
{
    if (traits->signing_spec[0] != '\0') {
        kms_add_fact(call, IAM_KMS_KEY_SPEC, bytes_of_string(traits->signing_spec));
        kms_add_fact(call, IAM_KMS_MASTER_KEY_SPEC, bytes_of_string(traits->signing_spec));
        kms_add_fact(call, IAM_KMS_KEY_USAGE, bytes_of_string("SIGN_VERIFY"));
        kms_add_fact(call, IAM_KMS_MASTER_KEY_USAGE, bytes_of_string("SIGN_VERIFY"));
    }
    if (traits->is_imported) {
        kms_add_fact(call, IAM_KMS_KEY_ORIGIN, bytes_of_string("EXTERNAL"));
    }
    if (traits->primary_region[0] != '\0') {
        kms_add_fact(call, IAM_KMS_MULTI_REGION, bytes_of_string("true"));
        kms_add_fact(call, IAM_KMS_MULTI_REGION_TYPE,
                     bytes_of_string(traits->primary[0] == '\0' ? "PRIMARY" : "REPLICA"));
    }
}

bool kms_fill_traits(struct kms_call *call, const struct value *input,
                     Weir__CmdRing__Change *change)
{
    struct bytes spec = kms_text_or(
        input, value_has(input, "KeySpec") ? "KeySpec" : "CustomerMasterKeySpec", KMS_SYMMETRIC);
    bool signs = value_is(input, "KeyUsage", "SIGN_VERIFY");
    bool encrypts = !value_has(input, "KeyUsage") || value_is(input, "KeyUsage", "ENCRYPT_DECRYPT");
    bool is_imported = value_is(input, "Origin", "EXTERNAL");
    bool is_multi_region = value_bool(input, "MultiRegion", false);
    if (call->is_other_region) {
        return kms_refuse(call, KMS_UNSUPPORTED, "In %s this cluster has only replicas of keys.",
                          call->by.region);
    }
    if (value_has(input, "CustomKeyStoreId") || value_has(input, "XksKeyId") ||
        (value_has(input, "Origin") && !is_imported && !value_is(input, "Origin", "AWS_KMS"))) {
        return kms_refuse(call, KMS_UNSUPPORTED,
                          "There are no custom key stores: Origin is AWS_KMS or EXTERNAL.");
    }
    if (value_has(input, "CustomerMasterKeySpec") &&
        !bytes_equal(spec, value_bytes(input, "CustomerMasterKeySpec"))) {
        return kms_refuse(call, KMS_INVALID, "KeySpec and CustomerMasterKeySpec differ.");
    }
    if (signs ? kms_spec_find(spec) == NULL || is_imported
              : !encrypts || !bytes_equal(spec, bytes_of_string(KMS_SYMMETRIC))) {
        return kms_refuse(call, KMS_UNSUPPORTED,
                          "KeySpec is " KMS_SYMMETRIC
                          " for ENCRYPT_DECRYPT, or one of RSA or ECDSA "
                          "for SIGN_VERIFY. Only symmetric keys can be imported.");
    }
    if ((signs || is_imported || is_multi_region) && add_traits(call, is_multi_region) != NULL) {
        change->traits->signing_spec = kms_copy(call, signs ? spec : (struct bytes){0});
        change->traits->is_imported = is_imported;
        add_trait_facts(call, change->traits);
    }
    return true;
}

void kms_create_material(struct kms_call *call, const struct value *input, const Weir__RingKey *key)
{
    (void)input;
    (void)key;
    Weir__KeyTraits *traits = call->command.change->traits;
    if (traits == NULL || traits->is_imported) {
        return;
    }
    const struct kms_spec *spec = kms_spec_find(bytes_of_string(traits->signing_spec));
    uint8_t secret[SECRET_KEY_BYTES];
    random_fill(secret, sizeof(secret));
    if (seal_version(call, bytes_of(secret, sizeof(secret))) && spec != NULL &&
        has_key_pair(call, spec)) {
        struct bytes pair =
            kms_seal(call->arena, secret, bytes_of_string(call->command.key), call->key_pair);
        traits->key_pair = (ProtobufCBinaryData){pair.size, (uint8_t *)(uintptr_t)pair.data};
    }
    secret_wipe(secret, sizeof(secret));
}

void kms_replicate(struct kms_call *call, const struct value *input, const Weir__RingKey *key)
{
    const Weir__KeyTraits *from = ring_key_traits(key);
    char *region = kms_copy(call, value_bytes(input, "ReplicaRegion"));
    size_t length = strlen(region);
    if (from->primary_region[0] == '\0' || from->primary[0] != '\0') {
        (void)kms_refuse(call, KMS_UNSUPPORTED, "Key %s is not a multi-region primary key.",
                         key->id);
    } else if (length == 0 || length > SIGV4_REGION_MAX ||
               strcmp(region, from->primary_region) == 0 ||
               strspn(region, "abcdefghijklmnopqrstuvwxyz0123456789-") != length) {
        (void)kms_refuse(call, KMS_INVALID, "ReplicaRegion is a region other than %s.",
                         from->primary_region);
    } else if (add_traits(call, true) != NULL) {
        Weir__KeyTraits *to = call->command.change->traits;
        to->signing_spec = kms_copy(call, bytes_of_string(from->signing_spec));
        to->key_pair.data =
            (uint8_t *)kms_copy(call, bytes_of(from->key_pair.data, from->key_pair.len));
        to->key_pair.len = from->key_pair.len;
        to->is_imported = from->is_imported;
        to->primary = kms_copy(call, bytes_of_string(key->id));
        to->region = region;
        add_trait_facts(call, to);
    }
}

/* ---- imports ----
 *
 * Nothing is stored between the two calls. The import token has its expiry (8 bytes), whether the
 * hash is SHA-1 (1) and the wrapping key pair, encrypted under the cluster key for one key. */

enum { TOKEN_HASH_AT = 8, TOKEN_PAIR_AT = 9 };
static const char *const wrappings[] = {"RSAES_OAEP_SHA_256", "RSAES_OAEP_SHA_1"};

static struct bytes token_secret(struct kms_call *call, const Weir__RingKey *key)
{
    uint8_t *secret = arena_take_bytes(call->arena, SECRET_KEY_BYTES);
    uint32_t id = 0;
    if (!ring_key_traits(key)->is_imported) {
        (void)kms_refuse(call, KMS_UNSUPPORTED, "The Origin of key %s is not EXTERNAL.", key->id);
    } else if (secret == NULL || call->secrets == NULL ||
               secret_derive(call->secrets, 0, "import tokens", &id, secret) != STATUS_OK) {
        (void)refuse_unavailable(call);
    } else {
        return bytes_of(secret, SECRET_KEY_BYTES);
    }
    return (struct bytes){0};
}

void kms_get_import_parameters(struct kms_call *call, const struct value *input,
                               const Weir__RingKey *key)
{
    const struct kms_spec *spec = kms_spec_find(value_bytes(input, "WrappingKeySpec"));
    bool is_sha1 = value_is(input, "WrappingAlgorithm", wrappings[1]);
    if (spec == NULL || spec->curve != NULL ||
        !value_is(input, "WrappingAlgorithm", wrappings[is_sha1])) {
        (void)kms_refuse(call, KMS_UNSUPPORTED, "Material is wrapped by an RSA key, with %s or %s.",
                         wrappings[0], wrappings[1]);
        return;
    }
    AUTO(kms_wipe) struct bytes secret = token_secret(call, key);
    uint8_t *token = arena_take_bytes(call->arena, TOKEN_PAIR_AT + call->key_pair.size);
    if (secret.size == 0 || token == NULL || !has_key_pair(call, spec)) {
        return;
    }
    AUTO(kms_wipe) struct bytes plain = bytes_of(token, TOKEN_PAIR_AT + call->key_pair.size);
    put_u64(token, call->by.now_ms + KMS_DAY_MS);
    token[TOKEN_HASH_AT] = is_sha1;
    memcpy(token + TOKEN_PAIR_AT, call->key_pair.data, call->key_pair.size);
    json_string(&call->answer, "KeyId", kms_arn(call, "key/", key->id));
    json_base64(&call->answer, "ImportToken",
                kms_seal(call->arena, secret.data, bytes_of_string(key->id), plain));
    json_base64(&call->answer, "PublicKey", kms_pair_public(call->arena, call->key_pair));
    json_number(&call->answer, "ParametersValidTo", get_u64(token) / 1000);
}

bool kms_fill_import(struct kms_call *call, const struct value *input,
                     Weir__CmdRing__Change *change)
{
    const struct value *until = value_get(input, "ValidTo");
    struct bytes model = kms_text_or(input, "ExpirationModel", "KEY_MATERIAL_EXPIRES");
    if (!bytes_equal(model, bytes_of_string(until != NULL ? "KEY_MATERIAL_EXPIRES"
                                                          : "KEY_MATERIAL_DOES_NOT_EXPIRE"))) {
        return kms_refuse(
            call, KMS_INVALID,
            "Give either ValidTo or the ExpirationModel KEY_MATERIAL_DOES_NOT_EXPIRE.");
    }
    kms_add_fact(call, IAM_KMS_EXPIRATION_MODEL, model);
    if (until == NULL) {
        return true;
    }
    double ms =
        1000 * (until->kind == VALUE_REAL ? until->real : (double)value_int(input, "ValidTo", 0));
    double days = (ms - (double)call->by.now_ms) / KMS_DAY_MS;
    if (!(days > 0 && days <= VALID_DAYS_MAX)) {
        return kms_refuse(call, KMS_INVALID, "ValidTo is within the next %d days.", VALID_DAYS_MAX);
    }
    change->expires_ms = (uint64_t)ms;
    kms_add_fact(call, IAM_KMS_VALID_TO,
                 arena_format(call->arena, "%" PRIu64, change->expires_ms / 1000));
    return true;
}

void kms_import(struct kms_call *call, const struct value *input, const Weir__RingKey *key)
{
    AUTO(kms_wipe) struct bytes secret = token_secret(call, key);
    struct bytes sealed = kms_blob(call, input, "ImportToken", BLOB_BYTES_MAX);
    struct bytes wrapped = kms_blob(call, input, "EncryptedKeyMaterial", BLOB_BYTES_MAX);
    if (call->code != NULL) {
        return;
    }
    AUTO(kms_wipe)
    struct bytes token = kms_open(call->arena, secret.data, bytes_of_string(key->id), sealed);
    if (token.size == 0 || get_u64(token.data) < call->by.now_ms) {
        (void)kms_refuse(
            call, token.size == 0 ? "InvalidImportTokenException" : "ExpiredImportTokenException",
            "An import token is valid for one key, and for a day.");
        return;
    }
    struct bytes pair = bytes_of(token.data + TOKEN_PAIR_AT, token.size - TOKEN_PAIR_AT);
    AUTO(kms_wipe)
    struct bytes material =
        kms_pair_decrypt(call->arena, pair, wrappings[token.data[TOKEN_HASH_AT] != 0], wrapped);
    if (material.size != SECRET_KEY_BYTES) {
        (void)kms_refuse(call, "InvalidCiphertextException",
                         "EncryptedKeyMaterial is not %d bytes under the token's public key.",
                         SECRET_KEY_BYTES);
    } else if (seal_version(call, material)) {
        uint8_t digest[SHA256_BYTES];
        char text[2 * SHA256_BYTES + 1];
        sha256_mac(bytes_of_string(kms_primary_id(key)), &material, 1, digest);
        hex_write(digest, sizeof(digest), text);
        call->command.change->material_id = kms_copy(call, bytes_of(text, 2 * sizeof(digest)));
    }
}

bool kms_fill_material_deletion(struct kms_call *call, const struct value *input,
                                Weir__CmdRing__Change *change)
{
    (void)call;
    (void)input;
    change->deletes_material = true;
    return true;
}
