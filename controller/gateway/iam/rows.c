/* Users, groups and roles: made, changed, told and removed. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/array.h"
#include "controller/gateway/iam/internal.h"

enum { SESSION_MIN = 3600, SESSION_MAX = 43200, GROUPS_MAX = 10 };

const struct kind_facts kind_facts[] = {
    [USER] = {"User", "user", "UserName", "UserId", "AIDA", 64, 20000, 2048},
    [GROUP] = {"Group", "group", "GroupName", "GroupId", "AGPA", 128, 300, 5120},
    [ROLE] = {"Role", "role", "RoleName", "RoleId", "AROA", 64, 1000, 10240},
    [POLICY] = {"Policy", "policy", "PolicyName", "PolicyId", "ANPA", 128, 1500, 0},
    [DOOR] = {"Endpoint", "vpc-endpoint", "EndpointId", "", "", 64, 300, 0},
    [PROFILE] = {"InstanceProfile", "instance-profile", "InstanceProfileName", "InstanceProfileId",
                 "AIPA", 128, 1000, 0},
    [PROVIDER] = {"OpenIDConnectProvider", "oidc-provider", "OpenIDConnectProviderArn", "", "", 247,
                  100, 0},
};

/* ---- one row ---- */

const char *path_arn(struct iam_call *call, Weir__RightsRow__Kind kind, const char *path,
                     const char *name)
{
    struct bytes whole = arena_format(call->arena, "%s%s%s", kind_facts[kind].lower, path, name);
    return whole.data == NULL
               ? ""
               : arn_new(call->arena, (struct arn_scope){call->by.region, call->by.account},
                         ARN_IAM, (const char *)whole.data);
}

const char *row_arn(struct iam_call *call, const Weir__RightsRow *row)
{
    return path_arn(call, row->kind, row->path, row->name);
}

const Weir__RightsRow *named_row(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const char *name = of == POLICY     ? rights_policy_name(parameter(call, "PolicyArn"))
                       : of == PROVIDER ? provider_name(call)
                                        : parameter(call, kind_facts[of].parameter);
    if (of == USER && name[0] == '\0' && call->by.caller.kind == RIGHTS_USER) {
        name = call->by.caller.name; /* oneself */
    }
    if (of == USER && name[0] == '\0') {
        (void)refuse(call, 400, "ValidationError",
                     "Must specify userName when calling with non-User credentials");
        return NULL;
    }
    if (of == POLICY && !policy_is_there(call, parameter(call, "PolicyArn"))) {
        return NULL;
    }
    const Weir__RightsRow *row = name == NULL ? NULL : rights_find(call->rights, of, name);
    if (row == NULL && of == POLICY) {
        (void)refuse(call, 400, "InvalidInput", "Policies of arn:aws:iam::aws cannot be changed.");
    } else if (row == NULL && of == PROVIDER) {
        (void)refuse(call, 404, "NoSuchEntity", "OpenIDConnect Provider not found for arn %.400s",
                     parameter(call, kind_facts[of].parameter));
    } else if (row == NULL) {
        (void)refuse_missing(call, of, name);
    }
    return row;
}

Weir__RightsRow *change_row(struct iam_call *call, const Weir__RightsRow *old)
{
    Weir__RightsRow *row = arena_take(call->arena, sizeof(*row));
    if (row != NULL && call->row_count < IAM_ROWS_MAX) {
        *row = *old;
        call->rows[call->row_count++] = row;
    }
    return row;
}

/* ---- lists of texts ---- */

bool texts_have(char *const *list, size_t count, const char *text)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(list[i], text) == 0) {
            return true;
        }
    }
    return false;
}

void texts_add(struct iam_call *call, char ***list, size_t *count, const char *text)
{
    char **longer = arena_take(call->arena, (*count + 1) * sizeof(*longer));
    if (longer != NULL && !texts_have(*list, *count, text)) {
        if (*count > 0) {
            memcpy(longer, *list, *count * sizeof(*longer));
        }
        longer[(*count)++] = (char *)(uintptr_t)text;
        *list = longer;
    }
}

void texts_remove(struct iam_call *call, char ***list, size_t *count, const char *text)
{
    char **shorter = arena_take(call->arena, (*count + 1) * sizeof(*shorter));
    size_t kept = 0;
    for (size_t i = 0; shorter != NULL && i < *count; i++) {
        if (strcmp((*list)[i], text) != 0) {
            shorter[kept++] = (*list)[i];
        }
    }
    if (shorter != NULL) {
        *list = shorter;
        *count = kept;
    }
}

/* ---- telling ---- */

void tell_row_members(struct iam_call *call, const Weir__RightsRow *row)
{
    struct answer *answer = &call->answer;
    const struct kind_facts *facts = &kind_facts[row->kind];
    answer_text(answer, "Path", row->path);
    answer_text(answer, facts->parameter, row->name);
    answer_text(answer, facts->id, row->id);
    answer_text(answer, "Arn", row_arn(call, row));
    answer_time(answer, "CreateDate", row->created_ms);
    if (row->kind == ROLE) {
        answer_document(answer, "AssumeRolePolicyDocument", row->trust);
        answer_text(answer, "Description", row->description);
        answer_number(answer, "MaxSessionDuration", row->session_seconds);
    } else if (row->kind == PROFILE) {
        tell_profile_roles(call, row);
    }
    if (row->boundary[0] != '\0') {
        answer_object(answer, "PermissionsBoundary");
        answer_text(answer, "PermissionsBoundaryType", "Policy");
        answer_text(answer, "PermissionsBoundaryArn", row->boundary);
        answer_end(answer);
    }
    if (row->certificates && answer->is_json) {
        answer_bool(answer, "Certificates", true);
    }
    if (row->n_tags > 0) {
        tell_tags(call, row);
    }
}

void tell_row(struct iam_call *call, const char *name, const Weir__RightsRow *row)
{
    answer_object(&call->answer, name);
    tell_row_members(call, row);
    answer_end(&call->answer);
}

/* ---- making ---- */

static bool name_is_good(struct iam_call *call, Weir__RightsRow__Kind of, const char *name)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_+=,.@-";
    size_t size = strlen(name);
    return (size > 0 && size <= kind_facts[of].name_max && strspn(name, allowed) == size) ||
           refuse(call, 400, "ValidationError",
                  "The specified value for %s is invalid. It must contain 1 to %zu "
                  "alphanumeric characters and/or the following: +=,.@_-",
                  kind_facts[of].parameter, kind_facts[of].name_max);
}

static bool path_is_good(struct iam_call *call, const char *path)
{
    size_t size = strlen(path);
    bool is_good = size > 0 && size <= 512 && path[0] == '/' && path[size - 1] == '/';
    for (size_t i = 0; is_good && i < size; i++) {
        is_good = path[i] > ' ' && path[i] < 0x7f;
    }
    return is_good || refuse(call, 400, "ValidationError",
                             "The specified value for path is invalid. It must begin and end with "
                             "/ and contain only alphanumeric characters and/or / characters.");
}

/* Whether a row's name begins with these bytes; with the zero among them, whether it is that name. */
static bool has_prefix(const struct rights *rights, Weir__RightsRow__Kind of, const char *prefix,
                       size_t size)
{
    size_t count = rights_count(rights, of);
    ARRAY_SEARCH(size_t, at, count, strncmp(rights_at(rights, of, at)->name, prefix, size) < 0);
    return at < count && strncmp(rights_at(rights, of, at)->name, prefix, size) == 0;
}

static char to_upper(char c)
{
    return (char)toupper((uint8_t)c);
}

/* Tries both cases of each letter, the upper first, for as long as some name begins that way. */
static bool has_in_any_case(const struct rights *rights, Weir__RightsRow__Kind of, const char *name)
{
    char tried[256];
    size_t at = 0;
    tried[0] = to_upper(name[0]);
    for (;;) {
        if (at + 1 < sizeof(tried) && has_prefix(rights, of, tried, at + 1)) {
            if (name[at++] == '\0') {
                return true;
            }
            tried[at] = to_upper(name[at]);
            continue;
        }
        while (!isupper((uint8_t)tried[at])) {
            if (at-- == 0) {
                return false;
            }
        }
        tried[at] = (char)(tried[at] - 'A' + 'a');
    }
}

/* AWS takes names that differ only in case for the same. */
static bool name_is_free(struct iam_call *call, Weir__RightsRow__Kind of, const char *name)
{
    if (has_in_any_case(call->rights, of, name)) {
        return refuse(call, 409, "EntityAlreadyExists", "%s with name %s already exists.",
                      kind_facts[of].name, name);
    }
    return rights_count(call->rights, of) < kind_facts[of].rows_max ||
           refuse(call, 409, "LimitExceeded", "Cannot exceed quota for %ssPerAccount: %zu",
                  kind_facts[of].name, kind_facts[of].rows_max);
}

static const char *make_id(struct iam_call *call, const char *prefix)
{
    static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
    char text[17] = {0};
    for (size_t i = 0; i < 16; i++) {
        text[i] = letters[call->random[i] % 32];
    }
    struct bytes id = arena_format(call->arena, "%s%s", prefix, text);
    return id.data == NULL ? "" : (const char *)id.data;
}

Weir__RightsRow *new_row(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const char *name = parameter(call, kind_facts[of].parameter), *path = parameter(call, "Path");
    Weir__RightsRow blank = WEIR__RIGHTS_ROW__INIT;
    path = path[0] == '\0' ? "/" : path;
    if (!name_is_good(call, of, name) || !path_is_good(call, path) ||
        !name_is_free(call, of, name)) {
        return NULL;
    }
    blank.kind = of;
    blank.name = (char *)(uintptr_t)name;
    blank.path = (char *)(uintptr_t)path;
    blank.id = (char *)(uintptr_t)make_id(call, kind_facts[of].id_prefix);
    blank.created_ms = blank.updated_ms = call->by.now_ms;
    if (blank.kind == WEIR__RIGHTS_ROW__KIND__ROLE) {
        blank.revoked_ms = call->by.now_ms; /* sessions of a deleted role of this name */
    }
    blank.description = (char *)(uintptr_t)parameter(call, "Description");
    if (!read_tags(call, &blank)) {
        return NULL;
    }
    return change_row(call, &blank);
}

static bool read_role(struct iam_call *call, Weir__RightsRow *row)
{
    uint64_t seconds;
    const char *trust;
    if (!read_document(call, "AssumeRolePolicyDocument", IAM_TRUST, &trust) ||
        !number_parameter(call, "MaxSessionDuration", SESSION_MIN, SESSION_MAX, SESSION_MIN,
                          &seconds)) {
        return false;
    }
    row->trust = (char *)(uintptr_t)trust;
    row->session_seconds = (uint32_t)seconds;
    return true;
}

void create_row(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const char *boundary = parameter(call, "PermissionsBoundary");
    if (boundary[0] != '\0' && !policy_is_there(call, boundary)) {
        return;
    }
    Weir__RightsRow *row = new_row(call, of);
    if (row == NULL || (of == ROLE && !read_role(call, row))) {
        return;
    }
    row->boundary = (char *)(uintptr_t)boundary;
    tell_row(call, kind_facts[of].name, row);
}

/* ---- changing ---- */

void get_row(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *row = named_row(call, of);
    if (row != NULL) {
        tell_row(call, kind_facts[of].name, row);
    }
}

/* Nobody keeps when roles are used: AWS's answer for one that never was. */
void get_role(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *row = named_row(call, of);
    if (row != NULL) {
        answer_object(&call->answer, "Role");
        tell_row_members(call, row);
        answer_object(&call->answer, "RoleLastUsed");
        answer_end(&call->answer);
        answer_end(&call->answer);
    }
}

/* Names stay: keys, certificates and policies of others mean whom they have named. */
void update_row(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *old = named_row(call, of);
    const char *path = parameter(call, "NewPath");
    const char *name = parameter(call, of == USER ? "NewUserName" : "NewGroupName");
    if (old == NULL || (path[0] != '\0' && !path_is_good(call, path))) {
        return;
    }
    if (name[0] != '\0' && strcmp(name, old->name) != 0) {
        (void)refuse(call, 400, "InvalidInput",
                     "Renaming is not supported: create a new %s instead.", kind_facts[of].lower);
        return;
    }
    Weir__RightsRow *row = change_row(call, old);
    if (row != NULL && path[0] != '\0') {
        row->path = (char *)(uintptr_t)path;
    }
    const char *certificates = parameter(call, "Certificates"); /* ours, not AWS's */
    if (row != NULL && certificates[0] != '\0') {
        row->certificates = strcmp(certificates, "true") == 0;
    }
}

void update_role(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *old = named_row(call, of);
    uint64_t seconds;
    if (old == NULL || !number_parameter(call, "MaxSessionDuration", SESSION_MIN, SESSION_MAX,
                                         old->session_seconds, &seconds)) {
        return;
    }
    Weir__RightsRow *row = change_row(call, old);
    if (row != NULL) {
        row->session_seconds = (uint32_t)seconds;
        if (form_get(call->form, "Description").data != NULL) {
            row->description = (char *)(uintptr_t)parameter(call, "Description");
        }
        if (strcmp(parameter(call, "RevokeSessions"), "true") == 0) { /* ours, not AWS's */
            row->revoked_ms = call->by.now_ms + 1;
        }
    }
}

void update_description(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *old = named_row(call, of);
    Weir__RightsRow *row = old == NULL ? NULL : change_row(call, old);
    if (row != NULL) {
        row->description = (char *)(uintptr_t)parameter(call, "Description");
        tell_row(call, kind_facts[of].name, row);
    }
}

void update_trust(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *old = named_row(call, of);
    const char *trust;
    if (old != NULL && read_document(call, "PolicyDocument", IAM_TRUST, &trust)) {
        Weir__RightsRow *row = change_row(call, old);
        if (row != NULL) {
            row->trust = (char *)(uintptr_t)trust;
        }
    }
}

void put_boundary(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *old = named_row(call, of);
    const char *arn = parameter(call, "PermissionsBoundary");
    if (old != NULL && policy_is_there(call, arn)) {
        Weir__RightsRow *row = change_row(call, old);
        if (row != NULL) {
            row->boundary = (char *)(uintptr_t)arn;
        }
    }
}

void delete_boundary(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *old = named_row(call, of);
    Weir__RightsRow *row = old == NULL ? NULL : change_row(call, old);
    if (row != NULL) {
        row->boundary = (char *)(uintptr_t) "";
    }
}

/* ---- removing ---- */

static bool is_free_of_members(struct iam_call *call, const char *group)
{
    const Weir__RightsRow *user;
    for (size_t i = 0; (user = rights_at(call->rights, USER, i)) != NULL; i++) {
        if (texts_have(user->groups, user->n_groups, group)) {
            return refuse(call, 409, "DeleteConflict",
                          "Cannot delete entity, must remove users from group first.");
        }
    }
    return true;
}

static bool is_free_of_keys(struct iam_call *call, const char *user)
{
    for (size_t i = 0; i < call->key_count; i++) {
        if (strcmp(call->keys[i].name, user) == 0) {
            return refuse(call, 409, "DeleteConflict",
                          "Cannot delete entity, must delete access keys first.");
        }
    }
    return true;
}

/* A certificate outlives its user, and then has the policies of a group. NULL: those have none. */
static const char *widening_group(const struct iam_call *call, const Weir__RightsRow *user)
{
    static const char *const names[] = {RIGHTS_CERTIFICATES, RIGHTS_EARLIER_CERTIFICATES};
    for (size_t i = 0; user->certificates && i < sizeof(names) / sizeof(*names); i++) {
        const Weir__RightsRow *group = rights_find(call->rights, GROUP, names[i]);
        if (group != NULL && group->n_attached + group->n_documents > 0) {
            return names[i];
        }
    }
    return NULL;
}

void remove_row(struct iam_call *call, const Weir__RightsRow *old)
{
    Weir__RightsRow gone = WEIR__RIGHTS_ROW__INIT;
    gone.kind = old->kind;
    gone.name = old->name;
    gone.gone = true;
    (void)change_row(call, &gone);
}

void delete_row(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *row = named_row(call, of);
    if (row == NULL || !is_free_of_profiles(call, row) ||
        (of == USER && !is_free_of_keys(call, row->name)) ||
        (of == GROUP && !is_free_of_members(call, row->name))) {
        return;
    }
    if (row->n_documents > 0) {
        (void)refuse(call, 409, "DeleteConflict",
                     "Cannot delete entity, must delete policies first.");
    } else if (row->n_attached > 0) {
        (void)refuse(call, 409, "DeleteConflict",
                     "Cannot delete entity, must detach all policies first.");
    } else if (of == USER && row->n_groups > 0) {
        (void)refuse(call, 409, "DeleteConflict",
                     "Cannot delete entity, must remove user from all groups first.");
    } else if (of == GROUP && strcmp(row->name, RIGHTS_CERTIFICATES) == 0) {
        (void)refuse(call, 409, "DeleteConflict",
                     "Certificates belong to this group: detach its policies instead.");
    } else if (widening_group(call, row) != NULL) {
        (void)refuse(
            call, 409, "DeleteConflict",
            "The user %s has no policies now. It is not deleted, because certificates of its name would get the policies of the group %s. If none is valid any more, first run: weirctl iam certificates %s off",
            row->name, widening_group(call, row), row->name);
    } else {
        remove_row(call, row);
    }
}

/* ---- lists ---- */

void list_rows(struct iam_call *call, Weir__RightsRow__Kind of)
{
    struct page page;
    const char *prefix = parameter(call, "PathPrefix");
    const Weir__RightsRow *row;
    char name[32];
    if (!page_begin(call, &page)) {
        return;
    }
    (void)snprintf(name, sizeof(name), "%ss", kind_facts[of].name);
    answer_list(&call->answer, name);
    for (size_t i = 0; (row = rights_at(call->rights, of, i)) != NULL; i++) {
        if (strncmp(row->path, prefix, strlen(prefix)) == 0 && page_takes(&page, row->name)) {
            tell_row(call, NULL, row);
        }
    }
    answer_end(&call->answer);
    page_end(call, &page);
}

/* ---- groups ---- */

void get_group(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *group = named_row(call, of), *user;
    struct page page;
    if (group == NULL || !page_begin(call, &page)) {
        return;
    }
    tell_row(call, "Group", group);
    answer_list(&call->answer, "Users");
    for (size_t i = 0; (user = rights_at(call->rights, USER, i)) != NULL; i++) {
        if (texts_have(user->groups, user->n_groups, group->name) &&
            page_takes(&page, user->name)) {
            tell_row(call, NULL, user);
        }
    }
    answer_end(&call->answer);
    page_end(call, &page);
}

void list_groups_for_user(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *user = named_row(call, of);
    struct page page;
    if (user == NULL || !page_begin(call, &page)) {
        return;
    }
    answer_list(&call->answer, "Groups");
    for (size_t i = 0; i < user->n_groups; i++) {
        const Weir__RightsRow *group = rights_find(call->rights, GROUP, user->groups[i]);
        if (group != NULL && page_takes_at(call, &page, i)) {
            tell_row(call, NULL, group);
        }
    }
    answer_end(&call->answer);
    page_end(call, &page);
}

void add_user_to_group(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *group = named_row(call, of),
                          *old = group == NULL ? NULL : named_row(call, USER);
    Weir__RightsRow *user = old == NULL ? NULL : change_row(call, old);
    if (user == NULL) {
        return;
    }
    texts_add(call, &user->groups, &user->n_groups, group->name);
    if (user->n_groups > GROUPS_MAX) {
        (void)refuse(call, 409, "LimitExceeded", "Cannot exceed quota for GroupsPerUser: %d",
                     GROUPS_MAX);
    }
}

void remove_user_from_group(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *group = named_row(call, of),
                          *old = group == NULL ? NULL : named_row(call, USER);
    Weir__RightsRow *user = old == NULL ? NULL : change_row(call, old);
    if (user != NULL) {
        texts_remove(call, &user->groups, &user->n_groups, group->name);
    }
}
