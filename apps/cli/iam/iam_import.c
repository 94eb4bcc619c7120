/* weirctl iam import: a file of `weirctl iam export`, or of the AWS CLI's get-account-authorization-
 * details. What is there already and the same is not touched; what the file does not have stays. */
#include <stdio.h>
#include <string.h>

#include "apps/cli/iam/iam_account.h"
#include "base/text.h"
#include "lib/iam/rights/rights.h"

struct import {
    struct program *program;
    struct account there;
    struct arena *arena;     /* of what is asked */
    const char *number;      /* the cluster's account */
    unsigned done, left_out; /* changes; policies of AWS that are not known here */
};

static const struct kind {
    const char *list, *name, *parameter, *documents;
} kinds[] = {{"GroupDetailList", "Group", "GroupName", "GroupPolicyList"},
             {"RoleDetailList", "Role", "RoleName", "RolePolicyList"},
             {"UserDetailList", "User", "UserName", "UserPolicyList"}};

/* The one of a list whose member says this; NULL: there is none. Without a name: the text itself. */
static const struct node *one_with(const struct node *list, const char *name, const char *text)
{
    NODE_FOR_EACH(one, list)
    {
        const struct node *is = name == NULL ? one : node_get(one, name);
        if (is != NULL && bytes_equal(is->text, bytes_of_string(text))) {
            return one;
        }
    }
    return NULL;
}

static const struct node *find_there(const struct import *import, const char *list,
                                     const char *name, const char *text)
{
    const struct node *found = NULL;
    for (size_t p = 0; p < import->there.count && found == NULL; p++) {
        found = one_with(node_get(import->there.page[p], list), name, text);
    }
    return found;
}

static int ask(struct import *import, struct form_text *form)
{
    const struct node *root;
    int code = iam_ask(import->program, form, import->arena, &root);
    import->done += code == EXIT_CODE_OK;
    return code;
}

/* The same policy in this cluster's account. NULL: AWS's own, which is not known here. */
static const char *own_arn(struct import *import, const char *arn)
{
    if (strncmp(arn, RIGHTS_BUILTIN_ARN, strlen(RIGHTS_BUILTIN_ARN)) == 0) {
        return rights_builtin(arn) != NULL ? arn : NULL;
    }
    const char *policy = strstr(arn, ":policy/");
    struct bytes own = arena_format(import->arena, "arn:aws:iam::%s%s", import->number,
                                    policy == NULL ? "" : policy);
    return own.data == NULL ? "" : (const char *)own.data;
}

static void leave_out(struct import *import, const char *kind, const char *name, const char *arn)
{
    import->left_out++;
    (void)fprintf(stderr, "%s: %s %s is imported without the policy %s, which %s here\n",
                  import->program->name, kind, name, rights_policy_name(arn),
                  rights_builtin(arn) == NULL ? "is not known" : "allows nothing");
}

static void add_tags(struct import *import, struct form_text *form, const struct node *row)
{
    unsigned count = 0;
    NODE_FOR_EACH(tag, node_get(row, "Tags"))
    {
        char name[48];
        (void)snprintf(name, sizeof(name), "Tags.member.%u.Key", ++count);
        form_add(form, name, iam_member(import->arena, tag, "Key"));
        (void)snprintf(name, sizeof(name), "Tags.member.%u.Value", count);
        form_add(form, name, iam_member(import->arena, tag, "Value"));
    }
}

/* Path, description, session length and tags of something new. */
static void add_facts(struct import *import, struct form_text *form, const struct node *row)
{
    static const char *const facts[] = {"Path", "Description", "MaxSessionDuration",
                                        "AssumeRolePolicyDocument"};
    for (size_t i = 0; i < sizeof(facts) / sizeof(facts[0]); i++) {
        const char *text = iam_member(import->arena, row, facts[i]);
        if (text[0] != '\0') {
            form_add(form, facts[i], text);
        }
    }
    add_tags(import, form, row);
}

static bool is_changed(struct import *import, const struct node *row, const struct node *there,
                       const char *name)
{
    const char *text = iam_member(import->arena, row, name);
    return text[0] != '\0' && strcmp(text, iam_member(import->arena, there, name)) != 0;
}

static void warn_of_kept(const struct import *import, const struct who *who, const char *what,
                         const char *value)
{
    (void)fprintf(stderr, "%s: warning: %s %s keeps the %s %s, unlike in the file\n",
                  import->program->name, who->kind, who->name, what, value);
}

static void warn_of_differences(struct import *import, const struct who *who,
                                const struct node *row, const struct node *there)
{
    static const char list[] = "AttachedManagedPolicies";
    NODE_FOR_EACH(one, node_get(there, list))
    {
        const char *policy = iam_member(import->arena, one, "PolicyName");
        if (one_with(node_get(row, list), "PolicyName", policy) == NULL) {
            warn_of_kept(import, who, "policy", policy);
        }
    }
    if (there != NULL && is_changed(import, row, there, "Path")) {
        warn_of_kept(import, who, "path", iam_member(import->arena, there, "Path"));
    }
}

static int bind_certificates(struct import *import, const struct who *who, const struct node *row,
                             const struct node *there)
{
    static const char member[] = "Certificates";
    struct form_text form = {0};
    if (strcmp(iam_member(import->arena, row, member), "true") != 0 ||
        !is_changed(import, row, there, member)) {
        return EXIT_CODE_OK;
    }
    form_begin(&form, "Update", who, "");
    form_add(&form, member, "true");
    return ask(import, &form);
}

static int put_documents(struct import *import, const struct kind *kind, const char *name,
                         const struct node *row, const struct node *there)
{
    int code = EXIT_CODE_OK;
    struct who who = {kind->name, kind->parameter, name};
    NODE_FOR_EACH(one, node_get(row, kind->documents))
    {
        const char *policy = iam_member(import->arena, one, "PolicyName");
        const char *text = iam_member(import->arena, one, "PolicyDocument");
        const struct node *same = one_with(node_get(there, kind->documents), "PolicyName", policy);
        if (code != EXIT_CODE_OK ||
            (same != NULL &&
             strcmp(iam_member(import->arena, same, "PolicyDocument"), text) == 0)) {
            continue;
        }
        struct form_text form = {0};
        form_begin(&form, "Put", &who, "Policy");
        form_add(&form, "PolicyName", policy);
        form_add(&form, "PolicyDocument", text);
        code = ask(import, &form);
    }
    return code;
}

static int attach_policies(struct import *import, const struct kind *kind, const char *name,
                           const struct node *row, const struct node *there)
{
    static const char list[] = "AttachedManagedPolicies";
    int code = EXIT_CODE_OK;
    struct who who = {kind->name, kind->parameter, name};
    NODE_FOR_EACH(one, node_get(row, list))
    {
        const char *arn = iam_member(import->arena, one, "PolicyArn");
        const char *own = own_arn(import, arn);
        const struct rights_builtin *builtin = rights_builtin(arn);
        if (own == NULL || (builtin != NULL && builtin->is_inert)) {
            leave_out(import, kind->name, name, arn);
        } else if (code == EXIT_CODE_OK &&
                   one_with(node_get(there, list), "PolicyArn", own) == NULL) {
            struct form_text form = {0};
            form_begin(&form, "Attach", &who, "Policy");
            form_add(&form, "PolicyArn", own);
            code = ask(import, &form);
        }
    }
    return code;
}

static int put_boundary(struct import *import, const struct kind *kind, const char *name,
                        const struct node *row, const struct node *there)
{
    static const char member[] = "PermissionsBoundaryArn";
    const char *arn = iam_member(import->arena, node_get(row, "PermissionsBoundary"), member);
    const char *own = arn[0] == '\0' ? "" : own_arn(import, arn);
    struct who who = {kind->name, kind->parameter, name};
    struct form_text form = {0};
    if (own == NULL) { /* without it there would be more rights, not fewer */
        return program_fail(import->program, WEIR_INVALID,
                            "the permissions boundary %s is not known here", arn);
    }
    const char *present = iam_member(import->arena, node_get(there, "PermissionsBoundary"), member);
    if (strcmp(present, own) == 0) {
        return EXIT_CODE_OK;
    }
    if (own[0] == '\0') {
        warn_of_kept(import, &who, "permissions boundary", present);
        return EXIT_CODE_OK;
    }
    form_begin(&form, "Put", &who, "PermissionsBoundary");
    form_add(&form, "PermissionsBoundary", own);
    return ask(import, &form);
}

static int join_groups(struct import *import, const char *user, const struct node *row,
                       const struct node *there)
{
    int code = EXIT_CODE_OK;
    NODE_FOR_EACH(group, node_get(row, "GroupList"))
    {
        struct bytes text = arena_copy(import->arena, group->text);
        const char *name = text.data == NULL ? "" : (const char *)text.data;
        if (code == EXIT_CODE_OK && one_with(node_get(there, "GroupList"), NULL, name) == NULL) {
            struct form_text form = {0};
            form_add(&form, "Action", "AddUserToGroup");
            form_add(&form, "GroupName", name);
            form_add(&form, "UserName", user);
            code = ask(import, &form);
        }
    }
    return code;
}

/* A role that is there already: who may assume it, and for how long. */
static int update_role(struct import *import, const char *name, const struct node *row,
                       const struct node *there)
{
    static const char trust[] = "AssumeRolePolicyDocument", longest[] = "MaxSessionDuration";
    int code = EXIT_CODE_OK;
    if (is_changed(import, row, there, trust)) {
        struct form_text form = {0};
        form_add(&form, "Action", "UpdateAssumeRolePolicy");
        form_add(&form, "RoleName", name);
        form_add(&form, "PolicyDocument", iam_member(import->arena, row, trust));
        code = ask(import, &form);
    }
    bool is_other =
        is_changed(import, row, there, longest) || is_changed(import, row, there, "Description");
    if (code == EXIT_CODE_OK && is_other) {
        struct form_text form = {0};
        form_add(&form, "Action", "UpdateRole");
        form_add(&form, "RoleName", name);
        form_add(&form, "Description", iam_member(import->arena, row, "Description"));
        if (node_get(row, longest) != NULL) {
            form_add(&form, longest, iam_member(import->arena, row, longest));
        }
        code = ask(import, &form);
    }
    return code;
}

/* Roles that AWS made for its own services: nobody assumes them here. */
static bool is_of_aws(struct arena *arena, const struct node *row)
{
    const char *path = iam_member(arena, row, "Path");
    return strncmp(path, "/aws-", 5) == 0;
}

static int import_row(struct import *import, const struct kind *kind, const struct node *row)
{
    const char *name = iam_member(import->arena, row, kind->parameter);
    const struct node *there = find_there(import, kind->list, kind->parameter, name);
    struct who who = {kind->name, kind->parameter, name};
    int code = EXIT_CODE_OK;
    if (is_of_aws(import->arena, row)) {
        return EXIT_CODE_OK;
    }
    if (there == NULL) {
        struct form_text form = {0};
        form_begin(&form, "Create", &who, "");
        add_facts(import, &form, row);
        code = ask(import, &form);
    } else if (strcmp(kind->name, "Role") == 0) {
        code = update_role(import, name, row, there);
    }
    if (code == EXIT_CODE_OK && there != NULL && is_changed(import, row, there, "Tags")) {
        struct form_text form = {0};
        form_begin(&form, "Tag", &who, "");
        add_tags(import, &form, row);
        code = ask(import, &form);
    }
    if (code == EXIT_CODE_OK && strcmp(kind->name, "Group") != 0) {
        code = put_boundary(import, kind, name, row, there);
    }
    code = code == EXIT_CODE_OK ? put_documents(import, kind, name, row, there) : code;
    code = code == EXIT_CODE_OK ? attach_policies(import, kind, name, row, there) : code;
    code = code == EXIT_CODE_OK ? join_groups(import, name, row, there) : code;
    code = code == EXIT_CODE_OK ? bind_certificates(import, &who, row, there) : code;
    warn_of_differences(import, &who, row, there);
    if (code != EXIT_CODE_OK) {
        (void)fprintf(
            stderr,
            "%s: the import failed at %s %s. Earlier entries were imported; it is safe to import again\n",
            import->program->name, kind->name, name);
    }
    return code;
}

const char *account_document(struct arena *arena, const struct node *policy)
{
    NODE_FOR_EACH(version, node_get(policy, "PolicyVersionList"))
    {
        if (strcmp(iam_member(arena, version, "IsDefaultVersion"), "true") == 0) {
            return iam_member(arena, version, "Document");
        }
    }
    return "";
}

const char *account_version_to_drop(struct arena *arena, const struct node *policy)
{
    enum { VERSIONS_MAX = 5 };
    const struct node *versions = node_get(policy, "PolicyVersionList"), *oldest = NULL;
    NODE_FOR_EACH(version, versions)
    {
        bool in_force = strcmp(iam_member(arena, version, "IsDefaultVersion"), "true") == 0;
        const char *made = iam_member(arena, version, "CreateDate");
        if (!in_force &&
            (oldest == NULL || strcmp(made, iam_member(arena, oldest, "CreateDate")) <= 0)) {
            oldest = version;
        }
    }
    return versions == NULL || versions->count < VERSIONS_MAX || oldest == NULL
               ? NULL
               : iam_member(arena, oldest, "VersionId");
}

static int make_room(struct import *import, const char *arn, const struct node *there)
{
    const char *version = account_version_to_drop(import->arena, there);
    if (version == NULL) {
        return EXIT_CODE_OK;
    }
    struct form_text form = {0};
    form_add(&form, "Action", "DeletePolicyVersion");
    form_add(&form, "PolicyArn", arn);
    form_add(&form, "VersionId", version);
    return ask(import, &form);
}

static int import_policy(struct import *import, const struct node *policy)
{
    const char *name = iam_member(import->arena, policy, "PolicyName");
    const char *arn = iam_member(import->arena, policy, "Arn");
    const char *text = account_document(import->arena, policy);
    const struct node *there = find_there(import, "Policies", "PolicyName", name);
    struct form_text form = {0};
    if (strncmp(arn, RIGHTS_BUILTIN_ARN, strlen(RIGHTS_BUILTIN_ARN)) == 0) {
        return EXIT_CODE_OK;
    }
    if (there == NULL) {
        form_add(&form, "Action", "CreatePolicy");
        form_add(&form, "PolicyName", name);
        form_add(&form, "PolicyDocument", text);
        add_facts(import, &form, policy);
    } else if (strcmp(account_document(import->arena, there), text) == 0) {
        return EXIT_CODE_OK;
    } else {
        const char *own = iam_member(import->arena, there, "Arn");
        int code = make_room(import, own, there);
        if (code != EXIT_CODE_OK) {
            return code;
        }
        form_add(&form, "Action", "CreatePolicyVersion");
        form_add(&form, "PolicyArn", own);
        form_add(&form, "PolicyDocument", text);
        form_add(&form, "SetAsDefault", "true");
    }
    int code = ask(import, &form);
    if (code != EXIT_CODE_OK) {
        (void)fprintf(stderr, "%s: the import failed at the policy %s\n", import->program->name,
                      name);
    }
    return code;
}

static int import_all(struct import *import, const struct node *root)
{
    int code = account_read(import->program, &import->there);
    const char *arn = "";
    for (size_t i = 1; i < ACCOUNT_LISTS && code == EXIT_CODE_OK && arn[0] == '\0'; i++) {
        const struct node *list = node_get(import->there.page[0], account_lists[i]);
        arn = iam_member(import->arena, list == NULL ? NULL : list->first, "Arn");
    }
    const char *number = strstr(arn, "iam::");
    struct bytes account =
        arena_format(import->arena, "%.12s", number == NULL ? "" : number + strlen("iam::"));
    import->number = account.data == NULL ? "" : (const char *)account.data;
    NODE_FOR_EACH(policy, node_get(root, "Policies"))
    {
        code = code == EXIT_CODE_OK ? import_policy(import, policy) : code;
    }
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        NODE_FOR_EACH(row, node_get(root, kinds[i].list))
        {
            code = code == EXIT_CODE_OK ? import_row(import, &kinds[i], row) : code;
        }
    }
    return code;
}

static bool is_account(const struct node *root)
{
    bool is = false;
    for (size_t i = 0; i < ACCOUNT_LISTS; i++) {
        is = is || node_get(root, account_lists[i]) != NULL;
    }
    return is;
}

int run_iam_import(struct program *program, const char *const *words)
{
    struct arena arena = {0};
    struct import import = {.program = program, .arena = &arena};
    struct buf file = {0};
    struct error error;
    const struct node *root = NULL;
    int code = EXIT_CODE_OK;
    bool json = program->json;
    program->json = false;
    enum status status = iam_read_file(program, words[0], &file, &error);
    if (status != STATUS_OK) {
        code = program_fail(program, status == STATUS_INVALID ? WEIR_INVALID : WEIR_IO, "%s",
                            error.text);
    } else if ((status = node_parse(&arena, buf_bytes(&file), 32, &root, &error)) != STATUS_OK) {
        code = program_fail(program, status == STATUS_INVALID ? WEIR_INVALID : WEIR_IO, "%s: %s",
                            words[0], error.text);
    } else if (!is_account(root)) {
        code = program_fail(program, WEIR_INVALID,
                            "%s has none of UserDetailList, GroupDetailList, RoleDetailList and "
                            "Policies: 'weirctl iam export' writes such files, and so does 'aws "
                            "iam get-account-authorization-details'",
                            words[0]);
    } else {
        code = import_all(&import, root);
    }
    if (code == EXIT_CODE_OK && json) {
        (void)printf("{\"changes\": %u, \"left_out\": %u}\n", import.done, import.left_out);
    } else if (code == EXIT_CODE_OK) {
        (void)printf("%u changes\n", import.done);
    }
    account_release(&import.there);
    arena_release(&arena);
    buf_release(&file);
    return code;
}
