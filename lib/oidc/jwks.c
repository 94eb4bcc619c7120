#include "lib/oidc/jwks.h"

#include <stdlib.h>

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>

#include "base/json.h"
#include "base/split.h"
#include "base/text.h"

enum { DEPTH_MAX = 8, RSA_BITS_MIN = 2048, RSA_BITS_MAX = 8192, EC_BYTES_MAX = 66 };

static const struct algorithm {
    const char *name, *digest;
    const char *curve; /* NULL: RSA */
    size_t bytes;      /* of a coordinate, and of each half of a signature */
} algorithms[] = {
    {"RS256", "SHA256", NULL, 0},     {"RS384", "SHA384", NULL, 0},
    {"RS512", "SHA512", NULL, 0},     {"ES256", "SHA256", "P-256", 32},
    {"ES384", "SHA384", "P-384", 48}, {"ES512", "SHA512", "P-521", EC_BYTES_MAX},
};
enum { ALGORITHMS = sizeof(algorithms) / sizeof(algorithms[0]) };

/* ---- one key ---- */

static EVP_PKEY *key_from(const char *type, OSSL_PARAM *params)
{
    EVP_PKEY *key = NULL;
    EVP_PKEY_CTX *context = params == NULL ? NULL : EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    if (context != NULL && EVP_PKEY_fromdata_init(context) == 1) {
        (void)EVP_PKEY_fromdata(context, &key, EVP_PKEY_PUBLIC_KEY, params);
    }
    EVP_PKEY_CTX_free(context);
    return key;
}

static BIGNUM *read_number(const struct node *jwk, const char *name, struct arena *arena)
{
    struct bytes bytes;
    return jwt_decode(jwt_text(jwk, name), arena, &bytes)
               ? BN_bin2bn(bytes.data, (int)bytes.size, NULL)
               : NULL;
}

static EVP_PKEY *read_rsa(const struct node *jwk, struct arena *arena)
{
    BIGNUM *n = read_number(jwk, "n", arena), *e = read_number(jwk, "e", arena);
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    bool is_good = n != NULL && e != NULL && builder != NULL && BN_num_bits(n) >= RSA_BITS_MIN &&
                   BN_num_bits(n) <= RSA_BITS_MAX && BN_is_odd(e) && !BN_is_one(e) &&
                   BN_num_bits(e) <= 64 &&
                   OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, n) == 1 &&
                   OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, e) == 1;
    OSSL_PARAM *params = is_good ? OSSL_PARAM_BLD_to_param(builder) : NULL;
    EVP_PKEY *key = key_from("RSA", params);
    OSSL_PARAM_free(params);
    OSSL_PARAM_BLD_free(builder);
    BN_free(n);
    BN_free(e);
    return key;
}

/* Some providers leave out the leading zeros of a coordinate, or put one more before it. */
static bool read_coordinate(const struct node *jwk, const char *name, size_t bytes,
                            struct arena *arena, uint8_t *out)
{
    BIGNUM *number = read_number(jwk, name, arena);
    bool fits = number != NULL && BN_bn2binpad(number, out, (int)bytes) > 0;
    BN_free(number);
    return fits;
}

/* OpenSSL rejects a point that is not on the curve. */
static EVP_PKEY *read_ec(const struct node *jwk, const struct algorithm *algorithm,
                         struct arena *arena)
{
    uint8_t point[1 + 2 * EC_BYTES_MAX] = {POINT_CONVERSION_UNCOMPRESSED};
    OSSL_PARAM params[] = {
        OSSL_PARAM_construct_utf8_string(OSSL_PKEY_PARAM_GROUP_NAME,
                                         (char *)(uintptr_t)algorithm->curve, 0),
        OSSL_PARAM_construct_octet_string(OSSL_PKEY_PARAM_PUB_KEY, point, 1 + 2 * algorithm->bytes),
        OSSL_PARAM_END};
    return read_coordinate(jwk, "x", algorithm->bytes, arena, point + 1) &&
                   read_coordinate(jwk, "y", algorithm->bytes, arena, point + 1 + algorithm->bytes)
               ? key_from("EC", params)
               : NULL;
}

static bool is_absent_or(const struct node *jwk, const char *name, const char *value)
{
    return node_get(jwk, name) == NULL || bytes_are(jwt_text(jwk, name), value);
}

/* NULL: it is malformed, too weak, or not for this algorithm. */
static EVP_PKEY *read_key(const struct node *jwk, const struct algorithm *algorithm,
                          struct arena *arena)
{
    if (!is_absent_or(jwk, "use", "sig") || !is_absent_or(jwk, "alg", algorithm->name)) {
        return NULL;
    }
    if (algorithm->curve == NULL) {
        return bytes_are(jwt_text(jwk, "kty"), "RSA") ? read_rsa(jwk, arena) : NULL;
    }
    return bytes_are(jwt_text(jwk, "kty"), "EC") &&
                   bytes_are(jwt_text(jwk, "crv"), algorithm->curve)
               ? read_ec(jwk, algorithm, arena)
               : NULL;
}

/* ---- sets ---- */

static const struct node *read_set(struct bytes text, struct arena *arena)
{
    const struct node *root = NULL;
    struct error unused;
    const struct node *keys = node_parse(arena, text, DEPTH_MAX, &root, &unused) == STATUS_OK
                                  ? node_get(root, "keys")
                                  : NULL;
    return keys != NULL && keys->kind == NODE_LIST ? keys : NULL;
}

static bool can_verify(const struct node *jwk, struct arena *arena)
{
    EVP_PKEY *key = NULL;
    for (size_t i = 0; i < ALGORITHMS && key == NULL; i++) {
        key = read_key(jwk, &algorithms[i], arena);
    }
    bool is_usable = key != NULL;
    EVP_PKEY_free(key);
    ERR_clear_error();
    return is_usable;
}

static struct bytes take_json(struct json *json, struct arena *arena)
{
    arena->failed = arena->failed || json->failed;
    struct bytes text = arena_copy(arena, buf_bytes(&json->out));
    json_release(json);
    return text;
}

static struct bytes public_members(const struct node *jwk, struct arena *arena)
{
    static const char *const names[] = {"kid", "kty", "alg", "crv", "x", "y", "n", "e"};
    struct json json = {.compact = true};
    json_object_begin(&json, NULL);
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        struct bytes value = jwt_text(jwk, names[i]);
        if (value.size > 0) {
            json_text(&json, names[i], value);
        }
    }
    json_object_end(&json);
    return take_json(&json, arena);
}

static int compare_keys(const void *a, const void *b)
{
    return strcmp((const char *)((const struct bytes *)a)->data,
                  (const char *)((const struct bytes *)b)->data);
}

static struct bytes write_set(struct bytes *keys, size_t count, struct arena *arena)
{
    struct json json = {.compact = true};
    qsort(keys, count, sizeof(*keys), compare_keys);
    json_object_begin(&json, NULL);
    json_array_begin(&json, "keys");
    for (size_t i = 0; i < count; i++) {
        json_raw(&json, NULL, keys[i]);
    }
    json_array_end(&json);
    json_object_end(&json);
    return take_json(&json, arena);
}

enum status jwks_normalize(struct bytes text, struct arena *arena, struct bytes *out,
                           struct error *error)
{
    struct bytes keys[JWKS_KEYS_MAX];
    size_t count = 0;
    const struct node *all =
        text.size > JWKS_TEXT_MAX ? NULL : read_set(utf8_unmarked(text), arena);
    if (!arena->failed && (all == NULL || all->count > JWKS_KEYS_MAX)) {
        return error_set(error, STATUS_INVALID,
                         "it is not a JSON Web Key Set, {\"keys\": [...]}, of at most %d keys and "
                         "%d KiB",
                         JWKS_KEYS_MAX, JWKS_TEXT_MAX / 1024);
    }
    NODE_FOR_EACH(jwk, arena->failed ? NULL : all)
    {
        if (can_verify(jwk, arena)) {
            keys[count++] = public_members(jwk, arena);
        }
    }
    if (!arena->failed) {
        *out = write_set(keys, count, arena);
    }
    if (arena->failed) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    return count > 0 ? STATUS_OK
                     : error_set(error, STATUS_INVALID,
                                 "it has no signing key of RSA with %d to %d bits, or of P-256, "
                                 "P-384 or P-521",
                                 RSA_BITS_MIN, RSA_BITS_MAX);
}

/* ---- signatures ---- */

static const struct algorithm *algorithm_of(const struct jwt *jwt)
{
    for (size_t i = 0; i < ALGORITHMS; i++) {
        if (bytes_are(jwt_text(jwt->header, "alg"), algorithms[i].name)) {
            return &algorithms[i];
        }
    }
    return NULL;
}

enum status jwks_check_header(const struct jwt *jwt, struct error *error)
{
    if (algorithm_of(jwt) == NULL) {
        return error_set(error, STATUS_INVALID,
                         "its algorithm must be RS256, RS384, RS512, ES256, ES384 or ES512");
    }
    return node_get(jwt->header, "crit") == NULL
               ? STATUS_OK
               : error_set(error, STATUS_INVALID, "its header has critical extensions");
}

/* A token has the two numbers side by side, and OpenSSL wants DER. Returns its size, or 0. */
static size_t ecdsa_to_der(struct bytes signature, size_t half, uint8_t **out)
{
    if (signature.size != 2 * half) {
        return 0;
    }
    ECDSA_SIG *pair = ECDSA_SIG_new();
    BIGNUM *r = BN_bin2bn(signature.data, (int)half, NULL);
    BIGNUM *s = BN_bin2bn(signature.data + half, (int)half, NULL);
    int size = 0;
    if (pair != NULL && ECDSA_SIG_set0(pair, r, s) == 1) {
        size = i2d_ECDSA_SIG(pair, out);
    } else {
        BN_free(r);
        BN_free(s);
    }
    ECDSA_SIG_free(pair);
    return size > 0 ? (size_t)size : 0;
}

static bool has_signed(EVP_PKEY *key, const struct algorithm *algorithm, const struct jwt *jwt)
{
    uint8_t *der = NULL;
    struct bytes signature = jwt->signature;
    if (algorithm->curve != NULL) {
        signature.size = ecdsa_to_der(jwt->signature, algorithm->bytes, &der);
        signature.data = der;
    }
    EVP_MD_CTX *context = signature.size == 0 ? NULL : EVP_MD_CTX_new();
    bool is_good =
        context != NULL &&
        EVP_DigestVerifyInit_ex(context, NULL, algorithm->digest, NULL, NULL, key, NULL) == 1 &&
        EVP_DigestVerify(context, signature.data, signature.size, jwt->signed_part.data,
                         jwt->signed_part.size) == 1;
    EVP_MD_CTX_free(context);
    OPENSSL_free(der);
    return is_good;
}

bool jwks_verify(struct bytes set, const struct jwt *jwt, struct arena *arena)
{
    const struct algorithm *algorithm = algorithm_of(jwt);
    const struct node *all = algorithm == NULL ? NULL : read_set(set, arena);
    struct bytes id = jwt_text(jwt->header, "kid");
    bool is_good = false;
    NODE_FOR_EACH(jwk, all)
    {
        struct bytes own = jwt_text(jwk, "kid");
        if (!is_good && (id.size == 0 || own.size == 0 || bytes_equal(id, own))) {
            EVP_PKEY *key = read_key(jwk, algorithm, arena);
            is_good = key != NULL && has_signed(key, algorithm, jwt);
            EVP_PKEY_free(key);
        }
    }
    ERR_clear_error();
    return is_good;
}
