/* Creating, listing and ending grants. They are enforced as policies (controller/state/grant.h).
 * A grant's token is "KEY-ID:GRANT-ID". */
#include "base/hex.h"
#include "base/random.h"
#include "base/sha256.h"
#include "controller/gateway/kms/private.h"
#include "controller/state/grant.h"
#include "lib/iam/rights/accounts.h"

enum { OPERATIONS_MAX = 32, NAME_BYTES_MAX = 256 };

static const char *constraint_of(bool is_exact)
{
    return is_exact ? "EncryptionContextEquals" : "EncryptionContextSubset";
}

static bool take_principal(struct kms_call *call, const struct value *input, const char *name,
                           char **out)
{
    *out = kms_required(call, input, name);
    return *out != NULL && (strncmp(*out, "arn:", strlen("arn:")) == 0 ||
                            kms_refuse(call, "InvalidArnException",
                                       "%s is the ARN of a user, role or account.", name));
}

static bool take_operations(struct kms_call *call, const struct value *list, Weir__KeyGrant *grant)
{
    struct bytes names[OPERATIONS_MAX];
    if (list == NULL || list->kind != VALUE_LIST || list->count == 0 ||
        list->count > OPERATIONS_MAX) {
        return kms_refuse(call, KMS_INVALID, "Operations is a list of 1 to %d names.",
                          OPERATIONS_MAX);
    }
    if ((grant->operations = arena_take(call->arena, list->count * sizeof(char *))) == NULL) {
        return false;
    }
    VALUE_FOR_EACH(item, list)
    {
        char *name = kms_copy(call, value_own_bytes(item));
        if (!grant_may_allow(name)) {
            return kms_refuse(call, KMS_INVALID, "A grant cannot allow %.64s.", name);
        }
        for (size_t i = 0; i < grant->n_operations; i++) {
            if (strcmp(grant->operations[i], name) == 0) {
                return kms_refuse(call, KMS_INVALID, "Operations has %s twice.", name);
            }
        }
        names[grant->n_operations] = bytes_of_string(name);
        grant->operations[grant->n_operations++] = name;
    }
    kms_add_values(
        call, (struct iam_fact){IAM_KMS_GRANT_OPERATIONS, .values = names, .count = list->count});
    return true;
}

static bool take_constraints(struct kms_call *call, const struct value *all, Weir__KeyGrant *grant)
{
    const struct value *map = NULL;
    if (all != NULL && all->kind != VALUE_MAP && all->kind != VALUE_STRUCT) {
        return kms_refuse(call, KMS_INVALID, "Constraints is an object.");
    }
    VALUE_FOR_EACH(item, all)
    {
        bool is_exact = bytes_equal(item->name, bytes_of_string(constraint_of(true)));
        if ((!is_exact && !bytes_equal(item->name, bytes_of_string(constraint_of(false)))) ||
            (value_count(map) > 0 && value_count(item) > 0)) {
            return kms_refuse(call, KMS_INVALID, "Constraints has either %s or %s.",
                              constraint_of(true), constraint_of(false));
        }
        if (value_count(map) == 0) {
            map = item;
            grant->is_exact = is_exact;
        }
    }
    if (map != NULL) {
        kms_add_fact(call, IAM_KMS_GRANT_CONSTRAINT, map->name);
    }
    bool is_good = kms_take_context(call, map);
    grant->context = call->context;
    grant->n_context = call->context_count;
    return is_good;
}

bool kms_fill_grant(struct kms_call *call, const struct value *input, Weir__CmdRing__Change *change)
{
    Weir__KeyGrant *grant = change->grant = arena_take(call->arena, sizeof(*grant));
    if (grant == NULL) {
        return false;
    }
    weir__key_grant__init(grant);
    grant->name = kms_copy(call, value_bytes(input, "Name"));
    if (strlen(grant->name) > NAME_BYTES_MAX) {
        return kms_refuse(call, KMS_INVALID, "Name has at most %d characters.", NAME_BYTES_MAX);
    }
    return take_principal(call, input, "GranteePrincipal", &grant->grantee) &&
           (!value_has(input, "RetiringPrincipal") ||
            take_principal(call, input, "RetiringPrincipal", &grant->retiring)) &&
           take_operations(call, value_get(input, "Operations"), grant) &&
           take_constraints(call, value_get(input, "Constraints"), grant);
}

/* The same request with a name always gives the same grant. */
static char *make_id(struct kms_call *call, const Weir__RingKey *key, const Weir__KeyGrant *grant)
{
    uint8_t id[SHA256_BYTES];
    char text[2 * SHA256_BYTES + 1];
    uint8_t *packed = arena_take_bytes(call->arena, weir__key_grant__get_packed_size(grant));
    if (packed != NULL && grant->name[0] != '\0') {
        struct bytes all = bytes_of(packed, weir__key_grant__pack(grant, packed));
        sha256_mac(bytes_of_string(key->id), &all, 1, id);
    } else {
        random_fill(id, sizeof(id));
    }
    hex_write(id, sizeof(id), text);
    return kms_copy(call, bytes_of(text, 2 * sizeof(id)));
}

void kms_check_grant(struct kms_call *call, const struct value *input, const Weir__RingKey *key)
{
    (void)input;
    Weir__KeyGrant *grant = call->command.change->grant;
    struct iam_policy *policy = NULL;
    struct error error;
    grant->id = make_id(call, key, grant);
    const char *text = grant_policy(call->arena, grant);
    if (ring_key_is_builtin(key)) {
        (void)kms_refuse(call, "AccessDeniedException", "A built-in key has no grants.");
    } else if (text != NULL &&
               rights_compile(call->rights, text, IAM_RESOURCE, &policy, &error) != STATUS_OK) {
        (void)kms_refuse(call, KMS_INVALID, "The grant is not valid: %s", error.text);
    }
    iam_policy_free(policy);
}

bool kms_fill_revocation(struct kms_call *call, const struct value *input,
                         Weir__CmdRing__Change *change)
{
    char *id = kms_copy(call, value_bytes(input, "GrantId"));
    if (id[0] == '\0' && value_has(input, "GrantToken")) {
        id = kms_copy(call, value_bytes(input, "GrantToken"));
        call->implied_key = strsep(&id, ":");
    }
    if (id == NULL || id[0] == '\0') {
        return kms_refuse(call, id == NULL ? "InvalidGrantTokenException" : KMS_INVALID,
                          "The request names no grant.");
    }
    struct bytes value = bytes_of_string(id);
    kms_add_values(call, (struct iam_fact){IAM_OTHER, bytes_of_string(GRANT_ID_KEY), &value, 1});
    change->revoked_grant = id;
    return true;
}

static void write_grant(struct kms_call *call, const Weir__RingKey *key,
                        const Weir__KeyGrant *grant)
{
    struct json *out = &call->answer;
    json_object_begin(out, NULL);
    json_string(out, "KeyId", kms_arn(call, "key/", key->id));
    json_string(out, "GrantId", grant->id);
    json_string(out, "Name", grant->name);
    json_number(out, "CreationDate", grant->created_ms / 1000);
    json_string(out, "GranteePrincipal", grant->grantee);
    if (grant->retiring[0] != '\0') {
        json_string(out, "RetiringPrincipal", grant->retiring);
    }
    json_text(out, "IssuingAccount",
              arena_format(call->arena, "arn:aws:iam::%s:root", call->by.account));
    json_array_begin(out, "Operations");
    for (size_t i = 0; i < grant->n_operations; i++) {
        json_string(out, NULL, grant->operations[i]);
    }
    json_array_end(out);
    if (grant->n_context > 0 || grant->is_exact) {
        json_object_begin(out, "Constraints");
        json_object_begin(out, constraint_of(grant->is_exact));
        for (size_t i = 0; i < grant->n_context; i++) {
            json_key(out, bytes_of_string(grant->context[i]->key));
            json_string(out, NULL, grant->context[i]->value);
        }
        json_object_end(out);
        json_object_end(out);
    }
    json_object_end(out);
}

static bool passes(const struct value *input, const char *filter, const char *value)
{
    return !value_has(input, filter) || value_is(input, filter, value);
}

void kms_list_grants(struct kms_call *call, const struct value *input, const Weir__RingKey *key)
{
    const char *marker = kms_copy(call, value_bytes(input, "Marker"));
    size_t left = kms_limit(call, input), at = 0;
    json_array_begin(&call->answer, "Grants");
    for (; at < key->n_grants; at++) {
        const Weir__KeyGrant *grant = key->grants[at];
        if (strcmp(grant->id, marker) < 0 || !passes(input, "GrantId", grant->id) ||
            !passes(input, "GranteePrincipal", grant->grantee) ||
            value_has(input, "GranteeServicePrincipal")) {
            continue;
        }
        if (left == 0) {
            break;
        }
        write_grant(call, key, grant);
        left--;
    }
    json_array_end(&call->answer);
    json_bool(&call->answer, "Truncated", at < key->n_grants);
    if (at < key->n_grants) {
        json_string(&call->answer, "NextMarker", key->grants[at]->id);
    }
}
