#include "base/cleanup.h"
#include "controller/gateway/kms/private.h"
#include "lib/access/arn.h"

#include <stdlib.h>

const char *kms_arn(const struct kms_call *call, const char *kind, const char *name)
{
    struct bytes whole = arena_format(call->arena, "%s%s", kind, name);
    return whole.data == NULL
               ? ""
               : arn_new(call->arena, (struct arn_scope){call->by.region, call->by.account},
                         ARN_KMS, (const char *)whole.data);
}

/* ---- one key ---- */

bool kms_is_in_region(const struct kms_call *call, const Weir__RingKey *key)
{
    const char *region = ring_key_traits(key)->region;
    return region[0] == '\0' ? !call->is_other_region : strcmp(region, call->by.region) == 0;
}

static const char *state_of(const Weir__RingKey *key)
{
    return key->state == WEIR__RING_KEY__STATE__ENABLED            ? "Enabled"
           : key->state == WEIR__RING_KEY__STATE__PENDING_DELETION ? "PendingDeletion"
           : ring_key_enabled(key) == STATUS_KEY_DISABLED          ? "Disabled"
                                                                   : "PendingImport";
}

void kms_write_spec(struct json *out, const Weir__RingKey *key)
{
    const struct kms_spec *spec =
        kms_spec_find(bytes_of_string(ring_key_traits(key)->signing_spec));
    json_string(out, "KeyUsage", spec == NULL ? "ENCRYPT_DECRYPT" : "SIGN_VERIFY");
    json_string(out, "CustomerMasterKeySpec", spec == NULL ? KMS_SYMMETRIC : spec->name);
    json_string(out, "KeySpec", spec == NULL ? KMS_SYMMETRIC : spec->name);
    if (spec == NULL) {
        json_raw(out, "EncryptionAlgorithms", bytes_of_string("[\"" KMS_SYMMETRIC "\"]"));
        return;
    }
    json_array_begin(out, "SigningAlgorithms");
    for (size_t i = 0; spec->algorithms[i] != NULL; i++) {
        json_string(out, NULL, spec->algorithms[i]);
    }
    json_array_end(out);
}

static void write_arn(struct kms_call *call, const char *region, const char *id)
{
    json_string(&call->answer, "Arn",
                arn_new(call->arena, (struct arn_scope){region, call->by.account}, ARN_KEY, id));
}

static void write_regional_key(struct kms_call *call, const char *member, const char *region,
                               const char *id)
{
    json_object_begin(&call->answer, member);
    write_arn(call, region, id);
    json_string(&call->answer, "Region", region);
    json_object_end(&call->answer);
}

static void write_regions(struct kms_call *call, const Weir__RingKey *key)
{
    struct json *out = &call->answer;
    AUTO(ring_key_free) Weir__RingKey *primary = db_ring_get(call->db, kms_primary_id(key));
    json_object_begin(out, "MultiRegionConfiguration");
    json_string(out, "MultiRegionKeyType", key->traits->primary[0] == '\0' ? "PRIMARY" : "REPLICA");
    write_regional_key(call, "PrimaryKey", key->traits->primary_region, kms_primary_id(key));
    json_array_begin(out, "ReplicaKeys");
    for (size_t i = 0; primary != NULL && i < primary->n_replicas; i++) {
        write_regional_key(call, NULL, primary->replicas[i]->region, primary->replicas[i]->id);
    }
    json_array_end(out);
    json_object_end(out);
}

static void write_metadata(struct kms_call *call, const char *member, const Weir__RingKey *key)
{
    const Weir__KeyTraits *traits = ring_key_traits(key);
    struct json *out = &call->answer;
    json_object_begin(out, member);
    json_string(out, "AWSAccountId", call->by.account);
    json_string(out, "KeyId", key->id);
    write_arn(call, traits->region[0] != '\0' ? traits->region : call->by.region, key->id);
    json_number(out, "CreationDate", key->created_ms / 1000);
    json_bool(out, "Enabled", key->state == WEIR__RING_KEY__STATE__ENABLED);
    json_string(out, "Description", key->description);
    json_string(out, "KeyState", state_of(key));
    if (key->state == WEIR__RING_KEY__STATE__PENDING_DELETION) {
        json_number(out, "DeletionDate", key->deletion_ms / 1000);
    }
    json_string(out, "Origin", traits->is_imported ? "EXTERNAL" : "AWS_KMS");
    if (traits->is_imported && key->n_versions > 0) {
        json_string(out, "ExpirationModel",
                    key->expires_ms != 0 ? "KEY_MATERIAL_EXPIRES" : "KEY_MATERIAL_DOES_NOT_EXPIRE");
    }
    if (key->expires_ms != 0) {
        json_number(out, "ValidTo", key->expires_ms / 1000);
    }
    json_string(out, "KeyManager", ring_key_is_builtin(key) ? "AWS" : "CUSTOMER");
    kms_write_spec(out, key);
    json_bool(out, "MultiRegion", traits->primary_region[0] != '\0');
    if (traits->primary_region[0] != '\0') {
        write_regions(call, key);
    }
    json_object_end(out);
}

void kms_describe_key(struct kms_call *call, const struct value *input, const Weir__RingKey *key)
{
    (void)input;
    write_metadata(call, "KeyMetadata", key);
}

static void write_tag(struct json *out, const Weir__Tag *tag)
{
    json_object_begin(out, NULL);
    json_string(out, "TagKey", tag->key);
    json_string(out, "TagValue", tag->value);
    json_object_end(out);
}

/* With the default, the policies of users and roles decide. */
static void write_policy(struct kms_call *call, const char *member, const Weir__RingKey *key)
{
    json_text(
        &call->answer, member,
        key->policy[0] != '\0'
            ? bytes_of_string(key->policy)
            : arena_format(call->arena,
                           "{\"Version\":\"2012-10-17\",\"Id\":\"key-default-1\",\"Statement\":[{"
                           "\"Sid\":\"Enable IAM User Permissions\",\"Effect\":\"Allow\","
                           "\"Principal\":{\"AWS\":\"arn:aws:iam::%s:root\"},"
                           "\"Action\":\"kms:*\",\"Resource\":\"*\"}]}",
                           call->by.account));
}

void kms_get_policy(struct kms_call *call, const struct value *input, const Weir__RingKey *key)
{
    (void)input;
    write_policy(call, "Policy", key);
    json_string(&call->answer, "PolicyName", "default");
}

void kms_get_rotation(struct kms_call *call, const struct value *input, const Weir__RingKey *key)
{
    (void)input;
    struct json *out = &call->answer;
    json_string(out, "KeyId", kms_arn(call, "key/", key->id));
    AUTO(ring_key_free)
    Weir__RingKey *primary = db_ring_get(call->db, ring_key_traits(key)->primary);
    key = primary != NULL ? primary : key;
    json_bool(out, "KeyRotationEnabled", key->rotation_days != 0);
    if (key->rotation_days != 0) {
        json_number(out, "RotationPeriodInDays", key->rotation_days);
    }
    if (ring_key_rotates_ms(key) != UINT64_MAX) {
        json_number(out, "NextRotationDate", ring_key_rotates_ms(key) / 1000);
    }
}

static bool is_operation(const struct kms_call *call, const char *name)
{
    return bytes_equal(call->operation, bytes_of_string(name));
}

void kms_answer_change(struct kms_call *call, const Weir__RingKey *key)
{
    struct json *out = &call->answer;
    bool is_deletion = is_operation(call, "ScheduleKeyDeletion");
    json_object_begin(out, NULL);
    if (is_operation(call, "CreateKey")) {
        kms_describe_key(call, NULL, key);
    } else if (is_operation(call, "ReplicateKey")) {
        write_metadata(call, "ReplicaKeyMetadata", key);
        write_policy(call, "ReplicaPolicy", key);
        json_array_begin(out, "ReplicaTags");
        for (size_t i = 0; i < key->n_tags; i++) {
            write_tag(out, key->tags[i]);
        }
        json_array_end(out);
    } else if (key->n_grants == 1) {
        json_string(out, "GrantId", key->grants[0]->id);
        json_text(out, "GrantToken",
                  arena_format(call->arena, "%s:%s", key->id, key->grants[0]->id));
    } else if (is_deletion || is_operation(call, "ImportKeyMaterial") ||
               is_operation(call, "DeleteImportedKeyMaterial") ||
               is_operation(call, "CancelKeyDeletion") || is_operation(call, "RotateKeyOnDemand")) {
        json_string(out, "KeyId", kms_arn(call, "key/", key->id));
    }
    if (is_deletion) {
        json_string(out, "KeyState", state_of(key));
        json_number(out, "DeletionDate", key->deletion_ms / 1000);
        json_number(out, "PendingWindowInDays",
                    (key->deletion_ms + KMS_DAY_MS / 2 - call->by.now_ms) / KMS_DAY_MS);
    }
    json_object_end(out);
}

/* ---- lists ---- */

void kms_list_policies(struct kms_call *call, const struct value *input, const Weir__RingKey *key)
{
    (void)key;
    if (kms_limit(call, input) > 0) {
        json_raw(&call->answer, "PolicyNames", bytes_of_string("[\"default\"]"));
        json_bool(&call->answer, "Truncated", false);
    }
}

/* A key's tags are sorted, and a page ends at the key of a tag. */
void kms_list_tags(struct kms_call *call, const struct value *input, const Weir__RingKey *key)
{
    struct json *out = &call->answer;
    const char *marker = value_text(call->arena, input, "Marker");
    size_t limit = kms_limit(call, input), at = 0;
    if (limit == 0) {
        return;
    }
    while (marker != NULL && at < key->n_tags && strcmp(key->tags[at]->key, marker) <= 0) {
        at++;
    }
    json_array_begin(out, "Tags");
    for (; at < key->n_tags && limit > 0; at++, limit--) {
        write_tag(out, key->tags[at]);
    }
    json_array_end(out);
    json_bool(out, "Truncated", at < key->n_tags);
    if (at < key->n_tags) {
        json_string(out, "NextMarker", key->tags[at - 1]->key);
    }
}

/* A key by its id, or by one of its aliases. */
struct name {
    const char *name, *id;
};

struct names {
    const struct kms_call *call;
    const char *after; /* only those behind it */
    const char *only;  /* of the key with this id; NULL: of all */
    bool are_aliases;
    struct name *list; /* NULL: they are only counted */
    size_t count;
};

static void add_names(const Weir__RingKey *key, void *context)
{
    struct names *names = context;
    size_t count = !kms_is_in_region(names->call, key) ? 0
                   : names->are_aliases                ? key->n_aliases
                                                       : 1;
    for (size_t i = 0; i < count && (names->only == NULL || strcmp(names->only, key->id) == 0);
         i++) {
        const char *name = names->are_aliases ? key->aliases[i] : key->id;
        if (strcmp(name, names->after) > 0 && names->list != NULL) {
            names->list[names->count] = (struct name){
                .name = (const char *)arena_copy(names->call->arena, bytes_of_string(name)).data,
                .id = (const char *)arena_copy(names->call->arena, bytes_of_string(key->id)).data};
        }
        names->count += strcmp(name, names->after) > 0;
    }
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct name *)a)->name, ((const struct name *)b)->name);
}

static void write_name(struct kms_call *call, const struct name *one, bool is_alias)
{
    struct json *out = &call->answer;
    json_object_begin(out, NULL);
    if (is_alias) {
        json_string(out, "AliasName", one->name);
        json_string(out, "AliasArn", kms_arn(call, "", one->name));
        json_string(out, "TargetKeyId", one->id);
    } else {
        json_string(out, "KeyId", one->id);
        json_string(out, "KeyArn", kms_arn(call, "key/", one->id));
    }
    json_object_end(out);
}

static void write_page(struct kms_call *call, const struct value *input, struct names *names)
{
    const char *marker = value_text(call->arena, input, "Marker");
    size_t limit = kms_limit(call, input);
    if (limit == 0) {
        return;
    }
    names->call = call;
    names->after = marker == NULL ? "" : marker;
    db_ring_each(call->db, add_names, names);
    names->list = arena_take(call->arena, (names->count + 1) * sizeof(*names->list));
    names->count = 0;
    db_ring_each(call->db, add_names, names);
    if (names->list == NULL || call->arena->failed) {
        return;
    }
    qsort(names->list, names->count, sizeof(*names->list), by_name);
    size_t count = names->count < limit ? names->count : limit;
    json_array_begin(&call->answer, names->are_aliases ? "Aliases" : "Keys");
    for (size_t i = 0; i < count; i++) {
        write_name(call, &names->list[i], names->are_aliases);
    }
    json_array_end(&call->answer);
    json_bool(&call->answer, "Truncated", count < names->count);
    if (count < names->count) {
        json_string(&call->answer, "NextMarker", names->list[count - 1].name);
    }
}

void kms_list_keys(struct kms_call *call, const struct value *input, const Weir__RingKey *key)
{
    const struct value *owners = value_get(input, "ResourceOwners");
    bool wants_own = owners == NULL; /* no other account shares keys with this one */
    (void)key;
    VALUE_FOR_EACH(owner, owners)
    {
        wants_own = wants_own || bytes_equal(value_own_bytes(owner), bytes_of_string("SELF"));
    }
    write_page(call, input, &(struct names){.only = wants_own ? NULL : ""});
}

void kms_list_aliases(struct kms_call *call, const struct value *input, const Weir__RingKey *key)
{
    write_page(call, input,
               &(struct names){.are_aliases = true, .only = key == NULL ? NULL : key->id});
}
