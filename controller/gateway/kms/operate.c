/* Which operation a request is, whether its caller may ask for it, and the command that it becomes. */
#include "base/cleanup.h"
#include "controller/gateway/kms/private.h"
#include "controller/state/grant.h"
#include "lib/access/access.h"
#include "lib/access/lockout.h"
#include "lib/aws/api_error.h"
#include "lib/aws/tree.h"
#include "lib/iam/rights/accounts.h"
#include "lib/iam/rights/size.h"

enum { ROTATION_DAYS = 365 };
_Static_assert((int)RING_ALIASES_MAX <= (int)RIGHTS_KEY_ALIASES_MAX, "policies see all aliases");

#define ACTION(NAME) WEIR__RING_CONTROL__ACTION__##NAME

const char *kms_code_of(enum status status)
{
    switch ((int)status) {
    case STATUS_KEY_NOT_FOUND:
        return "NotFoundException";
    case STATUS_EXISTS:
        return "AlreadyExistsException";
    case STATUS_LIMIT:
        return "LimitExceededException";
    case STATUS_KEY_DISABLED:
        return "DisabledException";
    case STATUS_KEY_STATE:
        return "KMSInvalidStateException";
    case STATUS_STALE:
        return "IncorrectKeyMaterialException";
    case STATUS_UNSUPPORTED:
        return KMS_UNSUPPORTED;
    case STATUS_INVALID:
    case STATUS_VALIDATION:
        return KMS_INVALID;
    default:
        return NULL;
    }
}

/* ---- members ---- */

/* The items of a list that need not be there; room for a pointer to each. NULL: refused. */
static void *room_for(struct kms_call *call, const struct value *list)
{
    if (list != NULL && list->kind != VALUE_LIST) {
        (void)kms_refuse(call, KMS_INVALID, "Tags come as a list.");
        return NULL;
    }
    return arena_take(call->arena, (value_count(list) + (size_t)1) * sizeof(void *));
}

static bool take_days(struct kms_call *call, const struct value *input, const char *name,
                      const uint32_t range[2], uint32_t *in_out)
{
    int64_t days = value_has(input, name) ? value_int(input, name, 0) : *in_out;
    if (days < range[0] || days > range[1]) {
        return kms_refuse(call, KMS_INVALID, "%s is %u to %u.", name, range[0], range[1]);
    }
    *in_out = (uint32_t)days;
    return true;
}

/* ---- commands: each fills in what is its own. False: refused. ---- */

static bool tag(struct kms_call *call, const struct value *input, Weir__CmdRing__Change *change)
{
    const struct value *list = value_get(input, "Tags");
    if ((change->tags = room_for(call, list)) == NULL) {
        return false;
    }
    VALUE_FOR_EACH(item, list)
    {
        Weir__Tag *one = arena_take(call->arena, sizeof(*one));
        if (one == NULL) {
            return false;
        }
        weir__tag__init(one);
        if ((one->key = kms_required(call, item, "TagKey")) == NULL ||
            (one->value = kms_required(call, item, "TagValue")) == NULL) {
            return false;
        }
        one->colon = strchr(one->key, ':') != NULL || strchr(one->value, ':') != NULL;
        change->tags[change->n_tags++] = one;
    }
    call->by.request_tags = change->tags;
    call->by.request_tag_count = change->n_tags;
    return true;
}

static bool untag(struct kms_call *call, const struct value *input, Weir__CmdRing__Change *change)
{
    const struct value *list = value_get(input, "TagKeys");
    struct bytes *keys = arena_take(call->arena, (value_count(list) + (size_t)1) * sizeof(*keys));
    if (keys == NULL || (change->untag = room_for(call, list)) == NULL) {
        return false;
    }
    VALUE_FOR_EACH(item, list)
    {
        struct bytes key = arena_copy(call->arena, value_own_bytes(item));
        if (key.data == NULL) {
            return false;
        }
        keys[change->n_untag] = bytes_of_string((const char *)key.data);
        change->untag[change->n_untag++] = (char *)(uintptr_t)key.data;
    }
    call->by.tag_keys = keys;
    call->by.tag_key_count = change->n_untag;
    return true;
}

static bool describe(struct kms_call *call, const struct value *input,
                     Weir__CmdRing__Change *change)
{
    change->sets_description = true;
    return (call->command.description = kms_required(call, input, "Description")) != NULL;
}

static bool put_policy(struct kms_call *call, const struct value *input,
                       Weir__CmdRing__Change *change)
{
    change->sets_policy = true;
    return (change->policy = kms_required(call, input, "Policy")) != NULL;
}

static bool new_key(struct kms_call *call, const struct value *input, Weir__CmdRing__Change *change)
{
    return (!value_has(input, "Description") || describe(call, input, change)) &&
           (!value_has(input, "Policy") || put_policy(call, input, change)) &&
           tag(call, input, change);
}

static bool create(struct kms_call *call, const struct value *input, Weir__CmdRing__Change *change)
{
    return kms_fill_traits(call, input, change) && new_key(call, input, change);
}

static bool schedule(struct kms_call *call, const struct value *input,
                     Weir__CmdRing__Change *change)
{
    (void)change;
    call->days = RING_DAYS_MAX;
    return take_days(call, input, "PendingWindowInDays",
                     (const uint32_t[]){RING_DAYS_MIN, RING_DAYS_MAX}, &call->days);
}

static bool rotate_on(struct kms_call *call, const struct value *input,
                      Weir__CmdRing__Change *change)
{
    change->sets_rotation = true;
    change->rotation_days = ROTATION_DAYS;
    return take_days(call, input, "RotationPeriodInDays",
                     (const uint32_t[]){RING_ROTATION_DAYS_MIN, RING_ROTATION_DAYS_MAX},
                     &change->rotation_days);
}

static bool rotate_off(struct kms_call *call, const struct value *input,
                       Weir__CmdRing__Change *change)
{
    (void)call;
    (void)input;
    change->sets_rotation = true;
    return true;
}

static bool alias(struct kms_call *call, const struct value *input, Weir__CmdRing__Change *change)
{
    (void)change;
    return (call->command.alias = kms_required(call, input, "AliasName")) != NULL;
}

static bool new_alias(struct kms_call *call, const struct value *input,
                      Weir__CmdRing__Change *change)
{
    change->alias_is_new = true;
    return alias(call, input, change);
}

/* ---- operations ---- */

#define NAMED(name) #name, ACCESS_kms_##name

static const struct operation {
    const char *name;
    enum access_rule rule;
    const char *key;     /* the member that names its key; NULL: it is about none */
    const char *members; /* its others, with spaces between; any further one is rejected */
    kms_key_fn *read;    /* NULL: it is a command */
    Weir__RingControl__Action action;
    kms_fill_fn *fill;
    kms_key_fn *complete; /* of a command */
} operations[] = {
    {NAMED(DescribeKey), "KeyId", "GrantTokens", .read = kms_describe_key},
    {NAMED(GetKeyPolicy), "KeyId", "PolicyName", .read = kms_get_policy},
    {NAMED(GetKeyRotationStatus), "KeyId", "", .read = kms_get_rotation},
    {NAMED(ListAliases), NULL, "KeyId Limit Marker", .read = kms_list_aliases},
    {NAMED(ListGrants), "KeyId", "Limit Marker GrantId GranteePrincipal GranteeServicePrincipal",
     .read = kms_list_grants},
    {NAMED(ListKeyPolicies), "KeyId", "Limit Marker", .read = kms_list_policies},
    {NAMED(ListKeys), NULL, "Limit Marker ResourceOwners", .read = kms_list_keys},
    {NAMED(ListResourceTags), "KeyId", "Limit Marker", .read = kms_list_tags},
    {NAMED(CancelKeyDeletion), "KeyId", "", .action = ACTION(CANCEL_DELETION)},
    {NAMED(CreateAlias), "TargetKeyId", "AliasName", .action = ACTION(ALIAS), .fill = new_alias},
    {NAMED(CreateKey), NULL,
     "Policy Description KeyUsage CustomerMasterKeySpec KeySpec Origin CustomKeyStoreId "
     "BypassPolicyLockoutSafetyCheck Tags MultiRegion XksKeyId",
     .action = ACTION(CREATE), .fill = create, .complete = kms_create_material},
    {NAMED(DeleteAlias), "AliasName", "", .action = ACTION(UNALIAS), .fill = alias},
    {NAMED(DisableKey), "KeyId", "", .action = ACTION(DISABLE)},
    {NAMED(DisableKeyRotation), "KeyId", "", .fill = rotate_off},
    {NAMED(EnableKey), "KeyId", "", .action = ACTION(ENABLE)},
    {NAMED(EnableKeyRotation), "KeyId", "RotationPeriodInDays", .fill = rotate_on},
    {NAMED(PutKeyPolicy), "KeyId", "PolicyName Policy BypassPolicyLockoutSafetyCheck",
     .fill = put_policy},
    {NAMED(RotateKeyOnDemand), "KeyId", "", .action = ACTION(ROTATE)},
    {NAMED(ScheduleKeyDeletion), "KeyId", "PendingWindowInDays", .action = ACTION(DELETE),
     .fill = schedule},
    {NAMED(TagResource), "KeyId", "Tags", .fill = tag},
    {NAMED(UntagResource), "KeyId", "TagKeys", .fill = untag},
    {NAMED(UpdateAlias), "TargetKeyId", "AliasName", .action = ACTION(ALIAS), .fill = alias},
    {NAMED(UpdateKeyDescription), "KeyId", "Description", .fill = describe},

    {NAMED(CreateGrant), "KeyId",
     "GranteePrincipal RetiringPrincipal Operations Constraints GrantTokens Name",
     .fill = kms_fill_grant, .complete = kms_check_grant},
    {NAMED(RetireGrant), "KeyId", "GrantId GrantToken", .fill = kms_fill_revocation},
    {NAMED(RevokeGrant), "KeyId", "GrantId", .fill = kms_fill_revocation},

    {NAMED(GetParametersForImport), "KeyId", "WrappingAlgorithm WrappingKeySpec",
     .read = kms_get_import_parameters},
    {NAMED(ImportKeyMaterial), "KeyId", "ImportToken EncryptedKeyMaterial ValidTo ExpirationModel",
     .fill = kms_fill_import, .complete = kms_import},
    {NAMED(DeleteImportedKeyMaterial), "KeyId", "", .fill = kms_fill_material_deletion},
    {NAMED(ReplicateKey), "KeyId",
     "ReplicaRegion Policy BypassPolicyLockoutSafetyCheck Description Tags",
     .action = ACTION(CREATE), .fill = new_key, .complete = kms_replicate},

    {NAMED(Encrypt), "KeyId", "Plaintext EncryptionContext EncryptionAlgorithm GrantTokens",
     .read = kms_encrypt, .fill = kms_fill_encryption},
    {NAMED(Decrypt), "KeyId", "CiphertextBlob EncryptionContext EncryptionAlgorithm GrantTokens",
     .read = kms_decrypt, .fill = kms_fill_decryption},
    {NAMED(GenerateDataKey), "KeyId", "KeySpec NumberOfBytes EncryptionContext GrantTokens",
     .read = kms_generate_data_key, .fill = kms_fill_encryption},
    {NAMED(GetPublicKey), "KeyId", "GrantTokens", .read = kms_get_public_key},
    {NAMED(Sign), "KeyId", "Message MessageType SigningAlgorithm GrantTokens", .read = kms_sign,
     .fill = kms_fill_signing},
    {NAMED(Verify), "KeyId", "Message MessageType Signature SigningAlgorithm GrantTokens",
     .read = kms_verify, .fill = kms_fill_signing},
};

/* A member that the operation does not follow might have changed the result. */
static bool check_members(struct kms_call *call, const struct operation *op,
                          const struct value *input)
{
    struct bytes known =
        arena_format(call->arena, " %s %s ", op->key == NULL ? "" : op->key, op->members);
    VALUE_FOR_EACH(item, input)
    {
        struct bytes word = arena_format(call->arena, " %.*s ", PRINT_BYTES(item->name));
        if (call->arena->failed) {
            return false;
        }
        if (item->kind != VALUE_NULL &&
            memmem(known.data, known.size, word.data, word.size) == NULL) {
            return kms_refuse(call, KMS_INVALID, "This cluster does not support %.*s in %s.",
                              PRINT_BYTES(item->name), op->name);
        }
    }
    return true;
}

/* The condition keys that follow from the request. `name` is how it names its key; NULL: it has none. */
static void add_facts(struct kms_call *call, const struct operation *op, const struct value *input,
                      const char *name)
{
    static const enum iam_key members[] = {
        IAM_KMS_GRANTEE,           IAM_KMS_RETIRING,           IAM_KMS_REPLICA_REGION,
        IAM_KMS_SIGNING_ALGORITHM, IAM_KMS_WRAPPING_ALGORITHM, IAM_KMS_WRAPPING_SPEC};
    for (size_t i = 0; i < sizeof(members) / sizeof(*members); i++) {
        kms_add_fact(call, members[i],
                     value_bytes(input, iam_key_name(members[i]) + strlen("kms:")));
    }
    const char *alias_name = name == NULL ? NULL : strstr(name, "alias/");
    if (alias_name != NULL) {
        kms_add_fact(call, IAM_KMS_REQUEST_ALIAS, bytes_of_string(alias_name));
    }
    if (op->fill == schedule) {
        kms_add_fact(call, IAM_KMS_PENDING_DAYS, arena_format(call->arena, "%u", call->days));
    } else if (op->fill == rotate_on) {
        kms_add_fact(call, IAM_KMS_ROTATION_DAYS,
                     arena_format(call->arena, "%u", call->command.change->rotation_days));
    } else if (value_bool(input, "BypassPolicyLockoutSafetyCheck", false)) {
        kms_add_fact(call, IAM_KMS_BYPASS_LOCKOUT, bytes_of_string("true"));
    }
}

static bool is_allowed(struct kms_call *call, enum access_rule rule, const char *resource)
{
    char text[RIGHTS_TEXT_BYTES];
    struct access_caller caller = {.rights = call->rights, .by = call->by};
    const struct access_resource own = {.kind = access_kind(rule), .arn = resource};
    caller.by.facts = call->facts;
    if (call->arena->failed) {
        return false;
    }
    if (access_decide(&caller, rule, ACCESS_OWN, &own, text) == ACCESS_ALLOWED) {
        return true;
    }
    return kms_refuse(call, "AccessDeniedException", "%s", text);
}

static bool refuse_unknown(struct kms_call *call, const char *name)
{
    return kms_refuse(call, "NotFoundException", "The key ring has no %.300s.", name);
}

/* As ring_find(), in the region of the request. There the id of a primary key means its replica. */
static Weir__RingKey *find_key(struct kms_call *call, const char *name)
{
    const char *prefix = kms_arn(call, strstr(name, ":key/") != NULL ? "key/" : "", "");
    bool is_here = strncmp(name, prefix, strlen(prefix)) == 0;
    if (!is_here && call->is_other_region && strchr(name, ':') != NULL) {
        return NULL;
    }
    name += is_here ? strlen(prefix) : 0;
    Weir__RingKey *key = ring_find(call->db, name);
    for (size_t i = 0; key != NULL && strcmp(name, key->id) == 0 && i < key->n_replicas; i++) {
        if (strcmp(key->replicas[i]->region, call->by.region) == 0) {
            Weir__RingKey *replica = db_ring_get(call->db, key->replicas[i]->id);
            ring_key_free(&key);
            return replica;
        }
    }
    if (key != NULL && !kms_is_in_region(call, key)) {
        ring_key_free(&key);
        return NULL;
    }
    return key;
}

/* The key that `name` means, if the caller may do this to it. *out is the caller's to free. */
static bool take_key(struct kms_call *call, enum access_rule rule, const char *name,
                     Weir__RingKey **out)
{
    *out = find_key(call, name);
    const char *arn = *out != NULL                    ? kms_arn(call, "key/", (*out)->id)
                      : strncmp(name, "arn:", 4) == 0 ? name
                                                      : kms_arn(call, "key/", name);
    return is_allowed(call, rule, arn) && (*out != NULL || refuse_unknown(call, name));
}

/* What an operation needs beside the right to its key. */
static bool may_do_the_rest(struct kms_call *call, const struct operation *op)
{
    const Weir__CmdRing *command = &call->command;
    AUTO(ring_key_free) Weir__RingKey *former = NULL;
    if (op->action != ACTION(ALIAS) && op->action != ACTION(UNALIAS)) {
        return true;
    }
    bool is_moved = op->action == ACTION(ALIAS) && !command->change->alias_is_new;
    return is_allowed(call, op->rule, kms_arn(call, "", command->alias)) &&
           (!is_moved || take_key(call, op->rule, command->alias, &former));
}

static bool check_policy(struct kms_call *call, const struct value *input, const Weir__RingKey *key)
{
    static const char malformed[] = "MalformedPolicyDocumentException";
    const Weir__CmdRing__Change *change = call->command.change;
    struct iam_policy *policy = NULL;
    struct error error;
    if (value_has(input, "PolicyName") && !value_is(input, "PolicyName", "default")) {
        return kms_refuse(call, "NotFoundException", "A key has only the policy named default.");
    }
    if (!change->sets_policy) {
        return true;
    }
    if (key != NULL && ring_key_is_builtin(key)) {
        return kms_refuse(call, "AccessDeniedException",
                          "The policy of a built-in key cannot be changed.");
    }
    if (rights_compile(call->rights, change->policy, IAM_KEY_POLICY, &policy, &error) !=
        STATUS_OK) {
        return kms_refuse(call, malformed, "%s", error.text);
    }
    bool is_safe =
        value_bool(input, "BypassPolicyLockoutSafetyCheck", false) ||
        !access_locks_out(
            call->rights, call->by,
            kms_arn(call, "key/",
                    key == NULL || call->command.action == ACTION(CREATE) ? "new" : key->id),
            policy);
    iam_policy_free(policy);
    return is_safe || kms_refuse(call, malformed,
                                 "With this policy you could not change it again. Allow "
                                 "kms:PutKeyPolicy to yourself or to the account, or set "
                                 "BypassPolicyLockoutSafetyCheck.");
}

/* Brokers get a key's policy, grants, tags and aliases with all other permissions. */
static bool check_room(struct kms_call *call, const Weir__RingKey *key)
{
    const Weir__CmdRing *command = &call->command;
    const Weir__CmdRing__Change *change = command->change;
    const char *grant = change->grant != NULL ? grant_policy(call->arena, change->grant) : NULL;
    size_t added = strlen(change->policy) + (grant != NULL ? strlen(grant) : 0) +
                   (change->alias_is_new ? strlen(command->alias) : 0);
    for (size_t i = 0; i < change->n_tags; i++) {
        added += weir__tag__get_packed_size(change->tags[i]);
    }
    bool replaces = change->sets_policy && key != NULL && command->action != ACTION(CREATE);
    return rights_have_room(call->rights, added, replaces ? strlen(key->policy) : 0) ||
           kms_refuse(call, kms_code_of(STATUS_LIMIT), RIGHTS_FULL);
}

static void complete(struct kms_call *call, const struct operation *op, const struct value *input,
                     const Weir__RingKey *key)
{
    if (key != NULL) {
        call->command.key = kms_copy(call, bytes_of_string(key->id));
    }
    if (op->complete != NULL) {
        op->complete(call, input, key);
    }
    call->has_command =
        call->code == NULL && !call->arena->failed &&
        (op->rule != ACCESS_kms_ReplicateKey || is_allowed(call, ACCESS_kms_CreateKey, "*")) &&
        check_room(call, key);
}

static void operate(struct kms_call *call, const struct operation *op, const struct value *input)
{
    AUTO(ring_key_free) Weir__RingKey *key = NULL;
    Weir__CmdRing__Change *change = arena_take(call->arena, sizeof(*change));
    if (change == NULL) {
        return;
    }
    weir__cmd_ring__init(&call->command);
    weir__cmd_ring__change__init(change);
    call->command.action = op->action;
    call->command.change = change;
    if (!check_members(call, op, input) || (op->fill != NULL && !op->fill(call, input, change))) {
        return;
    }
    const char *name = call->implied_key;
    if (op->key != NULL && (name == NULL || value_has(input, op->key)) &&
        (name = kms_required(call, input, op->key)) == NULL) {
        return;
    }
    add_facts(call, op, input, name);
    if (!(name == NULL ? is_allowed(call, op->rule, "*") : take_key(call, op->rule, name, &key)) ||
        !may_do_the_rest(call, op) || !check_policy(call, input, key)) {
        return;
    }
    if (op->read == NULL) {
        complete(call, op, input, key);
        return;
    }
    name = key == NULL ? value_text(call->arena, input, "KeyId") : NULL; /* of ListAliases */
    if (name != NULL && (key = find_key(call, name)) == NULL) {
        (void)refuse_unknown(call, name);
        return;
    }
    json_object_begin(&call->answer, NULL);
    op->read(call, input, key);
    json_object_end(&call->answer);
}

void kms_operate(struct kms_call *call, struct bytes body)
{
    const struct value *input = NULL;
    if (tree_read(call->arena, body.size == 0 ? bytes_of_string("{}") : body, &input) !=
        STATUS_OK) {
        (void)kms_refuse(call, "SerializationException", "The body is no JSON object.");
        return;
    }
    for (size_t i = 0; i < sizeof(operations) / sizeof(*operations); i++) {
        if (bytes_equal(call->operation, bytes_of_string(operations[i].name))) {
            operate(call, &operations[i], input);
            return;
        }
    }
    (void)kms_refuse(call, KMS_UNSUPPORTED, "This cluster does not support %.*s.",
                     PRINT_BYTES(call->operation));
}
