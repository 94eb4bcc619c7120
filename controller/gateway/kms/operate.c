/* Which operation a request is, whether its caller may ask for it, and the command that it becomes. */
#include "base/check.h"
#include "base/cleanup.h"
#include "controller/gateway/kms/answers.h"
#include "lib/access/access.h"
#include "lib/access/lockout.h"
#include "lib/aws/api_error.h"
#include "lib/aws/tree.h"
#include "lib/iam/rights/accounts.h"

enum { ROTATION_DAYS = 365 };
_Static_assert((int)RING_ALIASES_MAX <= (int)RIGHTS_KEY_ALIASES_MAX, "policies see all aliases");

#define ACTION(NAME) WEIR__RING_CONTROL__ACTION__##NAME

static bool refuse(struct kms_call *call, const char *code, struct bytes text)
{
    call->code = code;
    call->text = text.data == NULL ? "" : (const char *)text.data;
    return false;
}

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
    case STATUS_UNSUPPORTED:
        return "UnsupportedOperationException";
    case STATUS_INVALID:
    case STATUS_VALIDATION:
        return "ValidationException";
    default:
        return NULL;
    }
}

/* ---- members ---- */

/* NULL: refused. */
static char *required(struct kms_call *call, const struct value *of, const char *name)
{
    const char *text = value_text(call->arena, of, name);
    if (text == NULL) {
        (void)refuse(call, "ValidationException",
                     arena_format(call->arena, "%s is missing, or is not a text.", name));
    }
    return (char *)(uintptr_t)text;
}

/* The items of a list that need not be there; room for a pointer to each. NULL: refused. */
static void *room_for(struct kms_call *call, const struct value *list)
{
    if (list != NULL && list->kind != VALUE_LIST) {
        (void)refuse(call, "ValidationException", bytes_of_string("Tags come as a list."));
        return NULL;
    }
    return arena_take(call->arena, (value_count(list) + (size_t)1) * sizeof(void *));
}

static bool take_days(struct kms_call *call, const struct value *input, const char *name,
                      const uint32_t range[2], uint32_t *in_out)
{
    int64_t days = value_has(input, name) ? value_int(input, name, 0) : *in_out;
    if (days < range[0] || days > range[1]) {
        return refuse(call, "ValidationException",
                      arena_format(call->arena, "%s is %u to %u.", name, range[0], range[1]));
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
        if ((one->key = required(call, item, "TagKey")) == NULL ||
            (one->value = required(call, item, "TagValue")) == NULL) {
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
    return (call->command.description = required(call, input, "Description")) != NULL;
}

static bool put_policy(struct kms_call *call, const struct value *input,
                       Weir__CmdRing__Change *change)
{
    change->sets_policy = true;
    return (change->policy = required(call, input, "Policy")) != NULL;
}

static bool create(struct kms_call *call, const struct value *input, Weir__CmdRing__Change *change)
{
    /* The only value that each may have; NULL: none. */
    static const char *const fixed[][2] = {{"KeyUsage", "ENCRYPT_DECRYPT"},
                                           {"KeySpec", "SYMMETRIC_DEFAULT"},
                                           {"CustomerMasterKeySpec", "SYMMETRIC_DEFAULT"},
                                           {"Origin", "AWS_KMS"},
                                           {"CustomKeyStoreId", NULL},
                                           {"XksKeyId", NULL}};
    const char *other = value_bool(input, "MultiRegion", false) ? "MultiRegion" : NULL;
    for (size_t i = 0; i < sizeof(fixed) / sizeof(*fixed); i++) {
        if (value_has(input, fixed[i][0]) &&
            (fixed[i][1] == NULL || !value_is(input, fixed[i][0], fixed[i][1]))) {
            other = fixed[i][0];
        }
    }
    if (other != NULL) {
        return refuse(
            call, "UnsupportedOperationException",
            arena_format(
                call->arena,
                "Leave out %s: keys of this cluster are symmetric and made by it, in one region.",
                other));
    }
    return (!value_has(input, "Description") || describe(call, input, change)) &&
           (!value_has(input, "Policy") || put_policy(call, input, change)) &&
           tag(call, input, change);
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
    return (call->command.alias = required(call, input, "AliasName")) != NULL;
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
    kms_read_fn *read;   /* NULL: it is a command */
    Weir__RingControl__Action action;
    bool (*fill)(struct kms_call *call, const struct value *input, Weir__CmdRing__Change *change);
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
     .action = ACTION(CREATE), .fill = create},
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
            return refuse(call, "ValidationException",
                          arena_format(call->arena, "This cluster does not support %.*s in %s.",
                                       PRINT_BYTES(item->name), op->name));
        }
    }
    return true;
}

static void add_fact(struct kms_call *call, enum iam_key key, struct bytes value)
{
    CHECK(call->by.fact_count < KMS_FACTS_MAX);
    call->values[call->by.fact_count] = value;
    call->facts[call->by.fact_count] =
        (struct iam_fact){.key = key, .values = &call->values[call->by.fact_count], .count = 1};
    call->by.fact_count++;
}

/* The condition keys that follow from the request. `name` is how it names its key; NULL: it has none. */
static void add_facts(struct kms_call *call, const struct operation *op, const struct value *input,
                      const char *name)
{
    const char *alias_name = name == NULL ? NULL : strstr(name, "alias/");
    if (alias_name != NULL) {
        add_fact(call, IAM_KMS_REQUEST_ALIAS, bytes_of_string(alias_name));
    }
    if (op->fill == schedule) {
        add_fact(call, IAM_KMS_PENDING_DAYS, arena_format(call->arena, "%u", call->days));
    } else if (op->fill == rotate_on) {
        add_fact(call, IAM_KMS_ROTATION_DAYS,
                 arena_format(call->arena, "%u", call->command.change->rotation_days));
    } else if (value_bool(input, "BypassPolicyLockoutSafetyCheck", false)) {
        add_fact(call, IAM_KMS_BYPASS_LOCKOUT, bytes_of_string("true"));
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
    return refuse(call, "AccessDeniedException", arena_copy(call->arena, bytes_of_string(text)));
}

static bool refuse_unknown(struct kms_call *call, const char *name)
{
    return refuse(call, "NotFoundException",
                  arena_format(call->arena, "The key ring has no %.300s.", name));
}

/* The key that `name` means, if the caller may do this to it. *out is the caller's to free. */
static bool take_key(struct kms_call *call, enum access_rule rule, const char *name,
                     Weir__RingKey **out)
{
    *out = ring_find(call->db, name);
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
        return refuse(call, "NotFoundException",
                      bytes_of_string("A key has only the policy named default."));
    }
    if (!change->sets_policy) {
        return true;
    }
    if (key != NULL && ring_key_is_builtin(key)) {
        return refuse(call, "AccessDeniedException",
                      bytes_of_string("The policy of a built-in key cannot be changed."));
    }
    if (rights_compile(call->rights, change->policy, IAM_RESOURCE, &policy, &error) != STATUS_OK) {
        return refuse(call, malformed, arena_copy(call->arena, bytes_of_string(error.text)));
    }
    bool is_safe = value_bool(input, "BypassPolicyLockoutSafetyCheck", false) ||
                   !access_locks_out(call->rights, call->by,
                                     kms_arn(call, "key/", key == NULL ? "new" : key->id), policy);
    iam_policy_free(policy);
    return is_safe ||
           refuse(call, malformed,
                  bytes_of_string("With this policy you could not change it again. Allow "
                                  "kms:PutKeyPolicy to yourself or to the account, or set "
                                  "BypassPolicyLockoutSafetyCheck."));
}

static void operate(struct kms_call *call, const struct operation *op, const struct value *input)
{
    AUTO(ring_key_free) Weir__RingKey *key = NULL;
    Weir__CmdRing__Change *change = arena_take(call->arena, sizeof(*change));
    const char *name = op->key == NULL ? NULL : required(call, input, op->key);
    if (change == NULL || (op->key != NULL && name == NULL)) {
        return;
    }
    weir__cmd_ring__init(&call->command);
    weir__cmd_ring__change__init(change);
    call->command.action = op->action;
    call->command.change = change;
    if (!check_members(call, op, input) || (op->fill != NULL && !op->fill(call, input, change))) {
        return;
    }
    add_facts(call, op, input, name);
    if (!(name == NULL ? is_allowed(call, op->rule, "*") : take_key(call, op->rule, name, &key)) ||
        !may_do_the_rest(call, op) || !check_policy(call, input, key)) {
        return;
    }
    if (op->read == NULL) {
        struct bytes id = arena_copy(call->arena, bytes_of_string(key == NULL ? "" : key->id));
        call->command.key = (char *)(uintptr_t)id.data;
        call->has_command = true;
        return;
    }
    name = key == NULL ? value_text(call->arena, input, "KeyId") : NULL; /* of ListAliases */
    if (name != NULL && (key = ring_find(call->db, name)) == NULL) {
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
        (void)refuse(call, "SerializationException",
                     bytes_of_string("The body is no JSON object."));
        return;
    }
    for (size_t i = 0; i < sizeof(operations) / sizeof(*operations); i++) {
        if (bytes_equal(call->operation, bytes_of_string(operations[i].name))) {
            operate(call, &operations[i], input);
            return;
        }
    }
    (void)refuse(
        call, "UnsupportedOperationException",
        bytes_of_string("This cluster manages the keys of its streams, with their aliases, "
                        "policies, tags and rotation. It encrypts nothing else, and has no grants, "
                        "replicas or imported keys."));
}
