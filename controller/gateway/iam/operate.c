/* Which operation it is, and whether the caller may. */
#include <stdio.h>
#include <string.h>

#include "controller/gateway/iam/internal.h"

static const struct operation {
    const char *name, *action;
    void (*run)(struct iam_call *call, Weir__RightsRow__Kind of);
    Weir__RightsRow__Kind of;
    enum operation_on on;
} operations[] = {
#define ROW(name, function, of, on) {#name, "iam:" #name, function, of, on},
    OPERATIONS(ROW)
#undef ROW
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

bool iam_has_operation(struct bytes operation)
{
    return find(operation) != NULL;
}

static const char *name_of(struct iam_call *call, const struct operation *operation)
{
    const char *name = parameter(call, kind_facts[operation->of].parameter);
    bool is_own = name[0] == '\0' && operation->of == USER && call->by.caller.kind == RIGHTS_USER;
    return is_own ? call->by.caller.name : name;
}

/* The ARN that the request is about, whether it is there or not. */
static const char *resource_of(struct iam_call *call, const struct operation *operation)
{
    if (operation->on == ON_ALL) {
        return "*";
    }
    if (operation->on == ON_POLICY) {
        return parameter(call, "PolicyArn");
    }
    const char *name = name_of(call, operation);
    const Weir__RightsRow *row = rights_find(call->rights, operation->of, name);
    const char *path = row != NULL ? row->path : parameter(call, "Path");
    struct bytes arn =
        arena_format(call->arena, "arn:aws:iam::%s:%s%s%s", call->by.account,
                     kind_facts[operation->of].lower, path[0] == '\0' ? "/" : path, name);
    return arn.data == NULL ? "" : (const char *)arn.data;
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

static bool may(struct iam_call *call, const struct operation *operation)
{
    struct iam_fact facts[2];
    struct bytes policy = form_get(call->form, "PolicyArn");
    struct bytes boundary = boundary_of(call, operation);
    Weir__RightsRow tagged = WEIR__RIGHTS_ROW__INIT;
    if (!read_tags(call, &tagged)) {
        return false;
    }
    call->by.action = operation->action;
    call->by.resource = resource_of(call, operation);
    call->by.parameters = parameters_of(call);
    call->by.request_tags = tagged.tags;
    call->by.request_tag_count = tagged.n_tags;
    call->by.facts = facts;
    call->by.fact_count = 0;
    if (operation->run == attach || operation->run == detach) {
        facts[call->by.fact_count++] = (struct iam_fact){IAM_POLICY_ARN, {0}, &policy, 1};
    }
    if (boundary.size > 0) {
        facts[call->by.fact_count++] =
            (struct iam_fact){IAM_PERMISSIONS_BOUNDARY, {0}, &boundary, 1};
    }
    struct iam_decision decision = rights_decide(call->rights, &call->by);
    call->by.facts = NULL;
    call->by.fact_count = 0;
    if (decision.is_allowed) {
        return true;
    }
    rights_refusal(&call->by, &decision, call->text);
    call->http = 403;
    call->code = "AccessDenied";
    return false;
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
    if (may(call, operation)) {
        operation->run(call, operation->of);
    }
    if (call->arena->failed || call->answer.failed || call->answer.json.failed) {
        (void)refuse(call, 500, "ServiceFailure", "The controller is out of memory.");
    }
}

/* ---- access keys ---- */

static const struct iam_access_key *key_find(const struct iam_call *call, const char *id)
{
    for (size_t i = 0; i < call->key_count; i++) {
        if (strcmp(call->keys[i].id, id) == 0) {
            return &call->keys[i];
        }
    }
    return NULL;
}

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
    if (user == NULL) {
        return;
    }
    answer_list(&call->answer, "AccessKeyMetadata");
    for (size_t i = 0; i < call->key_count; i++) {
        const struct iam_access_key *key = &call->keys[i];
        if (strcmp(key->name, user->name) == 0) {
            answer_object(&call->answer, NULL);
            answer_text(&call->answer, "UserName", user->name);
            answer_text(&call->answer, "AccessKeyId", key->id);
            answer_text(&call->answer, "Status", key->enabled ? "Active" : "Inactive");
            answer_time(&call->answer, "CreateDate", key->created_ms);
            answer_end(&call->answer);
        }
    }
    answer_end(&call->answer);
    answer_bool(&call->answer, "IsTruncated", false);
}

/* Nobody keeps when keys are used: AWS's answer for one that never was. */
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
    answer_text(&call->answer, "ServiceName", "N/A");
    answer_text(&call->answer, "Region", "N/A");
    answer_end(&call->answer);
}

/* ---- questions ---- */

/* The user, group or role that an ARN or, beside PolicySourceKind, a name means. */
static const Weir__RightsRow *find_source(struct iam_call *call)
{
    const char *arn = parameter(call, "PolicySourceArn"), *slash = strrchr(arn, '/');
    const char *given = parameter(call, "PolicySourceKind");
    for (unsigned of = USER; of <= ROLE; of++) {
        const struct kind_facts *facts = &kind_facts[of];
        const char *name = given[0] != '\0' || slash == NULL ? arn : slash + 1;
        const Weir__RightsRow *row = rights_find(call->rights, (Weir__RightsRow__Kind)of, name);
        if (row != NULL && (given[0] != '\0' ? strcmp(given, facts->name) == 0
                                             : strcmp(row_arn(call, row), arn) == 0)) {
            return row;
        }
    }
    (void)refuse(call, 404, "NoSuchEntity", "There is no user, group or role %.600s.", arn);
    return NULL;
}

/* As one who asks. False: refused. */
static bool read_principal(struct iam_call *call, struct rights_caller *out)
{
    const Weir__RightsRow *row = find_source(call);
    if (row == NULL) {
        return false;
    }
    if (row->kind == GROUP && strcmp(row->name, RIGHTS_CERTIFICATES) != 0) {
        return refuse(call, 400, "InvalidInput", "A group does nothing itself: ask for a member.");
    }
    *out = (struct rights_caller){.kind = row->kind == USER    ? RIGHTS_USER
                                          : row->kind == GROUP ? RIGHTS_CERTIFICATE
                                                               : RIGHTS_SESSION,
                                  .name = row->name,
                                  .session = "simulated"};
    return true;
}

/* "orders" means the stream. */
static const char *resource_named(struct iam_call *call, const char *text)
{
    if (text == NULL || strcmp(text, "*") == 0 || strncmp(text, "arn:", 4) == 0) {
        return text == NULL ? "*" : text;
    }
    struct bytes arn = arena_format(call->arena, "arn:aws:kinesis:%s:%s:stream/%s", call->by.region,
                                    call->by.account, text);
    return arn.data == NULL ? "" : (const char *)arn.data;
}

static void tell_result(struct iam_call *call, const char *action, const char *resource,
                        const struct iam_decision *decision)
{
    struct answer *answer = &call->answer;
    char why[IAM_WHY_BYTES];
    iam_why_text(decision, why);
    answer_object(answer, NULL);
    answer_text(answer, "EvalActionName", action);
    answer_text(answer, "EvalResourceName", resource);
    answer_text(answer, "EvalDecision",
                decision->is_allowed            ? "allowed"
                : decision->why == IAM_EXPLICIT ? "explicitDeny"
                                                : "implicitDeny");
    answer_list(answer, "MatchedStatements");
    if (decision->policy != NULL) {
        struct bytes text =
            arena_copy(call->arena, iam_statement_text(decision->policy, decision->statement));
        answer_object(answer, NULL);
        answer_text(answer, "SourcePolicyId", why);
        answer_text(answer, "SourcePolicyType", "IAM Policy");
        if (answer->is_json) {
            answer_text(answer, "Statement", text.data == NULL ? "" : (const char *)text.data);
        }
        answer_end(answer);
    }
    answer_end(answer);
    answer_list(answer, "MissingContextValues");
    answer_end(answer);
    answer_end(answer);
}

/* What conditions ask for, as the caller supposes it. */
static size_t read_context(struct iam_call *call, struct iam_fact *facts, struct bytes *values,
                           size_t most)
{
    size_t count = 0;
    const char *name;
    for (unsigned i = 1;
         count < most && (name = member(call, "ContextEntries", i, "ContextKeyName")) != NULL;
         i++) {
        const char *value = member(call, "ContextEntries", i, "ContextKeyValues.member.1");
        struct bytes tag = {0};
        enum iam_key key = iam_key_find(bytes_of_string(name), &tag);
        if (key != IAM_KEYS && value != NULL) {
            values[count] = bytes_of_string(value);
            facts[count] = (struct iam_fact){key, tag, &values[count], 1};
            count++;
        }
    }
    return count;
}

void simulate_principal(struct iam_call *call, Weir__RightsRow__Kind of)
{
    enum { CONTEXT_MAX = 32 };
    struct iam_fact facts[CONTEXT_MAX];
    struct bytes values[CONTEXT_MAX];
    struct rights_request request = {.account = call->by.account,
                                     .region = call->by.region,
                                     .is_secure = true,
                                     .is_probe = true,
                                     .now_ms = call->by.now_ms};
    const char *action, *endpoint = parameter(call, "EndpointId"); /* ours, not AWS's */
    struct door door = {0};
    (void)snprintf(door.id, sizeof(door.id), "%s", endpoint);
    request.door = endpoint[0] == '\0' ? NULL : &door;
    (void)of;
    if (!read_principal(call, &request.caller)) {
        return;
    }
    request.facts = facts;
    request.fact_count = read_context(call, facts, values, CONTEXT_MAX);
    answer_list(&call->answer, "EvaluationResults");
    for (unsigned a = 1; (action = member(call, "ActionNames", a, "")) != NULL; a++) {
        const char *resource = member(call, "ResourceArns", 1, "");
        for (unsigned r = 1; r == 1 || resource != NULL; r++) {
            request.action = action;
            request.resource = resource_named(call, resource);
            struct iam_decision decision = rights_decide(call->rights, &request);
            tell_result(call, action, request.resource, &decision);
            resource = member(call, "ResourceArns", r + 1, "");
        }
    }
    answer_end(&call->answer);
    answer_bool(&call->answer, "IsTruncated", false);
}

/* ---- what somebody goes by, in one list ---- */

static void show_document(struct iam_call *call, const char *name, const char *text)
{
    answer_object(&call->answer, NULL);
    answer_text(&call->answer, "PolicyName", name);
    answer_text(&call->answer, "PolicyDocument", text);
    answer_end(&call->answer);
}

static void show_row(struct iam_call *call, const Weir__RightsRow *row)
{
    for (size_t i = 0; i < row->n_attached; i++) {
        const struct rights_builtin *builtin = rights_builtin(row->attached[i]);
        const char *name = rights_policy_name(row->attached[i]);
        const Weir__RightsRow *policy =
            builtin != NULL || name == NULL ? NULL : rights_find(call->rights, POLICY, name);
        if (builtin != NULL) {
            show_document(call, builtin->name, builtin->text);
        } else if (policy != NULL && policy->n_documents > 0) {
            show_document(call, policy->name, policy->documents[0]->text);
        }
    }
    for (size_t i = 0; i < row->n_documents; i++) {
        show_document(call, row->documents[i]->name, row->documents[i]->text);
    }
}

void show_policies(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const char *kind = parameter(call, "Kind");
    of = strcmp(kind, "Group") == 0 ? GROUP : strcmp(kind, "Role") == 0 ? ROLE : of;
    const Weir__RightsRow *row = named_row(call, of);
    if (row == NULL) {
        return;
    }
    answer_list(&call->answer, "Policies");
    show_row(call, row);
    for (size_t i = 0; i < row->n_groups; i++) {
        const Weir__RightsRow *group = rights_find(call->rights, GROUP, row->groups[i]);
        if (group != NULL) {
            show_row(call, group);
        }
    }
    answer_end(&call->answer);
}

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
                 {"iam:ListInstanceProfilesForRole", "InstanceProfiles"},
                 {"iam:ListAccountAliases", "AccountAliases"}};
    (void)of;
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        if (strcmp(call->by.action, lists[i].action) == 0) {
            answer_list(&call->answer, lists[i].list);
            answer_end(&call->answer);
        }
    }
    answer_bool(&call->answer, "IsTruncated", false);
}

void list_nothing_of_role(struct iam_call *call, Weir__RightsRow__Kind of)
{
    if (named_row(call, of) != NULL) {
        list_nothing(call, of);
    }
}

void get_login_profile(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *user = named_row(call, of);
    if (user != NULL) {
        (void)refuse(call, 404, "NoSuchEntity", "Login Profile for User %s cannot be found.",
                     user->name);
    }
}
