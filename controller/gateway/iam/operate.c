/* Which operation it is, and whether the caller may. */
#include <string.h>

#include "controller/gateway/iam/internal.h"
#include "lib/iam/rights/size.h"

static const struct operation {
    const char *name;
    void (*run)(struct iam_call *call, Weir__RightsRow__Kind of);
    Weir__RightsRow__Kind of;
    enum operation_on on;
    const char *parameters;
    enum access_rule rule;
} operations[] = {
#define OPERATION(name, function, of, on, parameters) \
    {#name, function, of, on, parameters, ACCESS_iam_##name},
#include "controller/gateway/iam/operations.def"
#undef OPERATION
};

static const struct operation *find(struct bytes name)
{
    for (size_t i = 0; i < sizeof(operations) / sizeof(operations[0]); i++) {
        if (bytes_equal(name, bytes_of_string(operations[i].name))) {
            return &operations[i];
        }
    }
    return NULL;
}

static const char *name_of(struct iam_call *call, const struct operation *operation)
{
    const char *name = operation->of == PROVIDER
                           ? provider_name(call)
                           : parameter(call, kind_facts[operation->of].parameter);
    bool is_own = name[0] == '\0' && operation->of == USER && call->by.caller.kind == RIGHTS_USER;
    return is_own ? call->by.caller.name : name;
}

static const struct iam_access_key *key_find(const struct iam_call *call, const char *id)
{
    for (size_t i = 0; i < call->key_count; i++) {
        if (strcmp(call->keys[i].id, id) == 0) {
            return &call->keys[i];
        }
    }
    return NULL;
}

/* The row that the request is about; NULL: none, or it does not exist. */
static const Weir__RightsRow *subject_of(struct iam_call *call, const struct operation *operation)
{
    const char *name = NULL;
    if (operation->on == ON_SOURCE && !is_batch_simulation(call)) {
        return find_source(call, parameter(call, "PolicySourceArn"));
    }
    if (operation->on == ON_KEY_OWNER) {
        const struct iam_access_key *key = key_find(call, parameter(call, "AccessKeyId"));
        name = key == NULL ? NULL : key->name;
    } else if (operation->on == ON_POLICY) {
        name = rights_policy_name(parameter(call, "PolicyArn"));
    } else if (operation->on == ON_ROW) {
        name = name_of(call, operation);
    }
    return name == NULL ? NULL : rights_find(call->rights, operation->of, name);
}

/* The ARN that the request is about, whether it is there or not. */
static const char *resource_of(struct iam_call *call, const struct operation *operation)
{
    if (operation->on == ON_POLICY) {
        return parameter(call, "PolicyArn");
    }
    const Weir__RightsRow *row = subject_of(call, operation);
    if (operation->on != ON_ROW) {
        return row == NULL ? "*" : row_arn(call, row);
    }
    const char *path = row != NULL ? row->path : parameter(call, "Path");
    return path_arn(call, operation->of, path[0] == '\0' ? "/" : path, name_of(call, operation));
}

/* What was asked, for the audit log: none of IAM's parameters is a secret. */
static struct bytes parameters_of(struct iam_call *call)
{
    struct json json = {.compact = true};
    json_object_begin(&json, NULL);
    for (uint32_t i = 0; i < call->form->count; i++) {
        json_key(&json, call->form->fields[i].name);
        json_text(&json, NULL, call->form->fields[i].value);
    }
    json_object_end(&json);
    struct bytes copy =
        json.failed ? (struct bytes){0} : arena_copy(call->arena, buf_bytes(&json.out));
    json_release(&json);
    return copy;
}

/* The boundary that the operation gives, else the one that its user or role has. A parameter that
 * the operation ignores must not satisfy a condition. */
static struct bytes boundary_of(struct iam_call *call, const struct operation *operation)
{
    if (operation->on != ON_ROW || (operation->of != USER && operation->of != ROLE)) {
        return (struct bytes){0};
    }
    if (operation->run == create_row || operation->run == put_boundary) {
        return form_get(call->form, "PermissionsBoundary");
    }
    const Weir__RightsRow *row = rights_find(call->rights, operation->of, name_of(call, operation));
    return row == NULL ? (struct bytes){0} : bytes_of_string(row->boundary);
}

/* What conditions on tags see: those of the resource, and those that the request sets or removes.
 * Only parameters that the operation follows count. False: refused. */
static bool add_tags(struct iam_call *call, const struct operation *operation)
{
    Weir__RightsRow tagged = WEIR__RIGHTS_ROW__INIT;
    const Weir__RightsRow *row = subject_of(call, operation);
    if (row != NULL && strcmp(row_arn(call, row), call->by.resource) == 0) {
        call->by.resource_tags = row->tags;
        call->by.resource_tag_count = row->n_tags;
    }
    if (operation->run == untag_row) {
        unsigned count = member_count(call, "TagKeys", "");
        struct bytes *keys = arena_take(call->arena, (count + 1) * sizeof(*keys));
        for (unsigned i = 0; keys != NULL && i < count; i++) {
            const char *key = member(call, "TagKeys", i + 1, "");
            keys[call->by.tag_key_count++] = bytes_of_string(key == NULL ? "" : key);
        }
        call->by.tag_keys = keys;
    }
    tagged.kind = operation->of;
    if (strstr(operation->parameters, "Tags") != NULL && !read_tags(call, &tagged)) {
        return false;
    }
    call->by.request_tags = tagged.tags;
    call->by.request_tag_count = tagged.n_tags;
    return !call->arena->failed;
}

bool call_is_allowed(struct iam_call *call, enum access_rule rule)
{
    const struct access_caller caller = {.rights = call->rights, .by = call->by};
    const struct access_resource own = {.kind = access_kind(rule),
                                        .arn = call->by.resource,
                                        .tags = call->by.resource_tags,
                                        .tag_count = call->by.resource_tag_count};
    return access_decide(&caller, rule, ACCESS_OWN, &own, call->text) == ACCESS_ALLOWED;
}

/* A user or group with a new path has a new ARN. */
static bool may_move(struct iam_call *call, const struct operation *operation)
{
    const char *path = parameter(call, "NewPath");
    const Weir__RightsRow *row = subject_of(call, operation);
    if (operation->run != update_row || row == NULL || path[0] == '\0') {
        return true;
    }
    const struct access_caller caller = {.rights = call->rights, .by = call->by};
    const struct access_resource moved = {.kind = ARN_IAM,
                                          .arn = path_arn(call, row->kind, path, row->name),
                                          .tags = row->tags,
                                          .tag_count = row->n_tags};
    return access_decide(&caller, operation->rule, ACCESS_DESTINATION, &moved, call->text) ==
           ACCESS_ALLOWED;
}

/* For the audit log: the user that joins a group or loses her sessions, the role of an instance
 * profile, and the policy that is attached. */
static void name_changed(struct iam_call *call)
{
    const char *person = parameter(call, "Person");
    const char *user = person[0] != '\0' ? person : parameter(call, "UserName");
    const Weir__RightsRow *row = user[0] != '\0'
                                     ? rights_find(call->rights, USER, user)
                                     : rights_find(call->rights, ROLE, parameter(call, "RoleName"));
    call->by.changed[0] = row == NULL ? NULL : row_arn(call, row);
    call->by.changed[1] = parameter(call, "PolicyArn");
}

static bool may(struct iam_call *call, const struct operation *operation)
{
    struct iam_fact facts[2];
    struct bytes policy = form_get(call->form, "PolicyArn");
    struct bytes boundary = boundary_of(call, operation);
    call->by.action = access_action(operation->rule);
    call->by.resource = resource_of(call, operation);
    call->by.parameters = parameters_of(call);
    name_changed(call);
    if (!add_tags(call, operation)) {
        return false;
    }
    call->by.facts = facts;
    call->by.fact_count = 0;
    if (operation->run == attach || operation->run == detach) {
        facts[call->by.fact_count++] = (struct iam_fact){IAM_POLICY_ARN, {0}, &policy, 1};
    }
    if (boundary.size > 0) {
        facts[call->by.fact_count++] =
            (struct iam_fact){IAM_PERMISSIONS_BOUNDARY, {0}, &boundary, 1};
    }
    bool is_allowed = call_is_allowed(call, operation->rule) && may_move(call, operation);
    call->by.facts = NULL;
    call->by.fact_count = 0;
    if (is_allowed) {
        return true;
    }
    call->http = 403;
    call->code = "AccessDenied";
    return false;
}

static bool has_room(const struct iam_call *call)
{
    size_t added = 0, removed = 0;
    for (size_t i = 0; i < call->row_count; i++) {
        const Weir__RightsRow *row = call->rows[i];
        added += rights_row_bytes(row);
        removed += rights_row_bytes(rights_find(call->rights, row->kind, row->name));
    }
    return rights_have_room(call->rights, added, removed);
}

void iam_operate(struct iam_call *call, struct bytes name)
{
    const struct operation *operation = find(name);
    call->http = 0;
    call->row_count = 0;
    if (operation == NULL) {
        (void)refuse(call, 400, "InvalidAction",
                     "Could not find operation %.*s for version "
                     "2010-05-08",
                     (int)(name.size > 64 ? 64 : name.size), (const char *)name.data);
        return;
    }
    if (check_values(call) && check_required(call, operation->parameters) && may(call, operation) &&
        check_known(call, operation->parameters)) {
        operation->run(call, operation->of);
    }
    if (call->arena->failed || call->answer.failed || call->answer.json.failed) {
        (void)refuse(call, 500, "ServiceFailure", "The controller is out of memory.");
    } else if (call->http == 0 && !has_room(call)) {
        (void)refuse(call, 409, "LimitExceeded", RIGHTS_FULL);
    }
}

/* ---- access keys ---- */

void create_key(struct iam_call *call, Weir__RightsRow__Kind of)
{
    enum { KEYS_MAX = 2 };
    const Weir__RightsRow *user = named_row(call, of);
    size_t count = 0;
    if (user == NULL) {
        return;
    }
    for (size_t i = 0; i < call->key_count; i++) {
        count += strcmp(call->keys[i].name, user->name) == 0;
    }
    if (count >= KEYS_MAX) {
        (void)refuse(call, 409, "LimitExceeded", "Cannot exceed quota for AccessKeysPerUser: %d",
                     KEYS_MAX);
        return;
    }
    call->key_change = IAM_KEY_CREATE;
    call->key_user = user->name;
}

/* That of the request, if it is the named user's. */
static const struct iam_access_key *named_key(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *user = named_row(call, of);
    const char *id = parameter(call, "AccessKeyId");
    const struct iam_access_key *key = user == NULL ? NULL : key_find(call, id);
    if (user != NULL && (key == NULL || strcmp(key->name, user->name) != 0)) {
        (void)refuse(call, 404, "NoSuchEntity", "The Access Key with id %.64s cannot be found.",
                     id);
        return NULL;
    }
    return key;
}

void update_key(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const struct iam_access_key *key = named_key(call, of);
    const char *status = parameter(call, "Status");
    if (key == NULL) {
        return;
    }
    if (strcmp(status, "Active") != 0 && strcmp(status, "Inactive") != 0) {
        (void)refuse(call, 400, "ValidationError", "Status must be Active or Inactive.");
        return;
    }
    call->key_change = status[0] == 'A' ? IAM_KEY_ENABLE : IAM_KEY_DISABLE;
    call->key_id = key->id;
}

void delete_key(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const struct iam_access_key *key = named_key(call, of);
    if (key != NULL) {
        call->key_change = IAM_KEY_DELETE;
        call->key_id = key->id;
    }
}

void list_keys(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *user = named_row(call, of);
    struct page page;
    if (user == NULL || !page_begin(call, &page)) {
        return;
    }
    answer_list(&call->answer, "AccessKeyMetadata");
    for (size_t i = 0, own = 0; i < call->key_count; i++) {
        const struct iam_access_key *key = &call->keys[i];
        if (strcmp(key->name, user->name) == 0 && page_takes_at(call, &page, own++)) {
            answer_object(&call->answer, NULL);
            answer_text(&call->answer, "UserName", user->name);
            answer_text(&call->answer, "AccessKeyId", key->id);
            answer_text(&call->answer, "Status", key->enabled ? "Active" : "Inactive");
            answer_time(&call->answer, "CreateDate", key->created_ms);
            answer_end(&call->answer);
        }
    }
    answer_end(&call->answer);
    page_end(call, &page);
}

void get_key_last_used(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const char *id = parameter(call, "AccessKeyId");
    const struct iam_access_key *key = key_find(call, id);
    (void)of;
    if (key == NULL) {
        (void)refuse(call, 404, "NoSuchEntity", "The Access Key with id %.64s cannot be found.",
                     id);
        return;
    }
    answer_text(&call->answer, "UserName", key->name);
    answer_object(&call->answer, "AccessKeyLastUsed");
    if (key->used_ms != 0) {
        answer_time(&call->answer, "LastUsedDate", key->used_ms);
    }
    answer_text(&call->answer, "ServiceName", key->used_ms != 0 ? key->service : "N/A");
    answer_text(&call->answer, "Region", key->used_ms != 0 ? call->by.region : "N/A");
    answer_end(&call->answer);
}

/* ---- the account ---- */

void get_summary(struct iam_call *call, Weir__RightsRow__Kind of)
{
    static const struct {
        const char *name;
        Weir__RightsRow__Kind kind;
    } counts[] = {{"Users", USER}, {"Groups", GROUP}, {"Roles", ROLE}, {"Policies", POLICY}};
    struct answer *answer = &call->answer;
    (void)of;
    answer_object(answer, "SummaryMap");
    for (size_t i = 0; i < 4; i++) {
        const char *name = counts[i].name;
        if (answer->is_json) {
            answer_number(answer, name, rights_count(call->rights, counts[i].kind));
            continue;
        }
        answer_object(answer, "entry");
        answer_text(answer, "key", name);
        answer_number(answer, "value", rights_count(call->rights, counts[i].kind));
        answer_end(answer);
    }
    answer_end(answer);
}

/* ---- what there is nothing of, and tools ask before they delete ---- */

void list_nothing(struct iam_call *call, Weir__RightsRow__Kind of)
{
    static const struct {
        const char *action, *list;
    } lists[] = {{"iam:ListMFADevices", "MFADevices"},
                 {"iam:ListVirtualMFADevices", "VirtualMFADevices"},
                 {"iam:ListSigningCertificates", "Certificates"},
                 {"iam:ListSSHPublicKeys", "SSHPublicKeys"},
                 {"iam:ListServiceSpecificCredentials", "ServiceSpecificCredentials"},
                 {"iam:ListAccountAliases", "AccountAliases"}};
    if (parameter(call, kind_facts[of].parameter)[0] != '\0' && named_row(call, of) == NULL) {
        return;
    }
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        if (strcmp(call->by.action, lists[i].action) == 0) {
            answer_list(&call->answer, lists[i].list);
            answer_end(&call->answer);
        }
    }
    answer_bool(&call->answer, "IsTruncated", false);
}

void get_login_profile(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *user = named_row(call, of);
    if (user != NULL) {
        (void)refuse(call, 404, "NoSuchEntity", "Login Profile for User %s cannot be found.",
                     user->name);
    }
}
