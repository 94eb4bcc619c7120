/* What the files of this folder share. */
#pragma once

#include "controller/gateway/kms/kms.h"

#define KMS_SYMMETRIC   "SYMMETRIC_DEFAULT"
#define KMS_INVALID     "ValidationException"
#define KMS_UNSUPPORTED "UnsupportedOperationException"

enum { KMS_DAY_MS = 24 * 60 * 60 * 1000 };

/* Before permissions are checked: reads members into the command and into condition keys.
 * False: refused. */
typedef bool kms_fill_fn(struct kms_call *call, const struct value *input,
                         Weir__CmdRing__Change *change);
/* After that: writes the members of call->answer, or completes the command, unless it refuses.
 * `key` is NULL where the request names none. */
typedef void kms_key_fn(struct kms_call *call, const struct value *input, const Weir__RingKey *key);

/* ---- request.c: members. A result of NULL, false, 0 or empty means that the call has failed. ---- */

/* The first refusal stays. Returns false. */
bool kms_refuse(struct kms_call *call, const char *code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
char *kms_required(struct kms_call *call, const struct value *of, const char *name);
struct bytes kms_blob(struct kms_call *call, const struct value *of, const char *name, size_t max);
size_t kms_limit(struct kms_call *call, const struct value *input);
/* In the arena; "" when that has failed. */
char *kms_copy(struct kms_call *call, struct bytes text);
struct bytes kms_text_or(const struct value *of, const char *name, const char *fallback);

/* An empty value adds nothing. */
void kms_add_fact(struct kms_call *call, enum iam_key key, struct bytes value);
void kms_add_values(struct kms_call *call, struct iam_fact fact);
/* Sets call->context and its condition keys. `map` may be NULL. */
bool kms_take_context(struct kms_call *call, const struct value *map);

/* ---- answers.c ---- */

kms_key_fn kms_describe_key, kms_list_keys, kms_list_aliases, kms_list_tags, kms_get_policy,
    kms_get_rotation, kms_list_policies;

/* "arn:aws:kms:REGION:ACCOUNT:" and these two; "" when the arena has failed. */
const char *kms_arn(const struct kms_call *call, const char *kind, const char *name);
/* Whether the key is in the region of the request. */
bool kms_is_in_region(const struct kms_call *call, const Weir__RingKey *key);
/* The members that tell a key's spec, usage and algorithms. */
void kms_write_spec(struct json *out, const Weir__RingKey *key);

/* ---- grants.c ---- */

kms_fill_fn kms_fill_grant, kms_fill_revocation;
kms_key_fn kms_check_grant, kms_list_grants;

/* ---- material.c ---- */

kms_fill_fn kms_fill_traits, kms_fill_import, kms_fill_material_deletion;
kms_key_fn kms_create_material, kms_replicate, kms_get_import_parameters, kms_import;

/* The id of its primary key, or its own: what ciphertexts are bound to. */
const char *kms_primary_id(const Weir__RingKey *key);
/* The secret of a version of an enabled key, to be wiped. A version of 0 becomes the newest. */
struct bytes kms_secret(struct kms_call *call, const Weir__RingKey *key, uint32_t *in_out_version);

/* ---- use.c ---- */

kms_fill_fn kms_fill_encryption, kms_fill_decryption, kms_fill_signing;
kms_key_fn kms_encrypt, kms_decrypt, kms_generate_data_key, kms_sign, kms_verify,
    kms_get_public_key;
