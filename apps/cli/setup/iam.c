/* Identity providers, policies, groups, roles and users. What no command does goes through the IAM API. */
#include <string.h>

#include "apps/cli/iam/iam_account.h"
#include "apps/cli/setup/kinds.h"
#include "base/cleanup.h"
#include "base/dev_cluster.h"
#include "lib/iam/rights/rights.h"

enum { ROLE_SESSION_S = 3600, ROLE_SESSION_S_MAX = 12 * 3600 };

const struct weir_identity *setup_caller(struct setup *setup)
{
    if (setup->shared[SETUP_USERS] == NULL) {
        struct weir_identity *told = NULL, *kept = setup_take(setup, sizeof(*kept));
        struct weir_error error;
        *kept = (struct weir_identity){.name = "", .region = "", .account = ""};
        if (weir_identity_get(setup->program->client, NULL, 0, setup->program->timeout_ms, &told,
                              &error) != WEIR_OK) {
            setup->failure = program_error(setup->program, &error);
        } else {
            kept->name = setup_text(setup, bytes_of(told->name, strcspn(told->name, "/")));
            kept->region = setup_text(setup, bytes_of_string(told->region));
            kept->account = setup_text(setup, bytes_of_string(told->account));
        }
        weir_identity_free(told);
        setup->shared[SETUP_USERS] = kept;
    }
    return setup->shared[SETUP_USERS];
}

void setup_check_policies(struct setup *setup, struct setup_resource *wanted, const char *key,
                          enum iam_kind kind)
{
    SETUP_EACH(const struct setup_entry, entry, wanted->entries)
    {
        struct iam_policy *policy = NULL;
        struct error why;
        const struct setup_entry *stored = setup_entry(wanted->found, key, entry->member);
        if (strcmp(entry->key, key) == 0 &&
            (stored == NULL || stored->value == NULL || strcmp(stored->value, entry->value) != 0) &&
            iam_compile(bytes_of_string(entry->value), kind, &policy, &why) != STATUS_OK) {
            setup_mistake(setup, wanted, key, "%s%s%s: %s", key,
                          entry->member[0] != '\0' ? " " : "", entry->member, why.text);
        }
        iam_policy_free(policy);
    }
}

/* ---- calls ---- */

/* The words are parameters and their values, in turn. */
static int call_iam(struct program *program, const struct setup_step *step)
{
    AUTO(arena_release) struct arena arena = {0};
    struct form_text form = {0};
    const struct node *root;
    for (size_t i = 0; i + 1 < step->word_count; i += 2) {
        form_add(&form, step->words[i], step->words[i + 1]);
    }
    return iam_ask(program, &form, &arena, &root);
}

static void add_parameter(struct setup *setup, struct setup_step *step, const char *name,
                          const char *value)
{
    if (value != NULL) {
        setup_word(setup, step, name);
        setup_word(setup, step, value);
    }
}

/* The operation BEFORE + "User" + AFTER, about that user, group or role. Without AFTER, it is BEFORE. */
static struct setup_step *iam_step(struct setup *setup, struct setup_resource *resource,
                                   const char *before, const char *after, const char *parameter,
                                   const char *value)
{
    struct setup_step *step = setup_step(setup, resource, NULL, NULL);
    step->call = call_iam;
    if (resource->kind == SETUP_POLICIES) {
        add_parameter(setup, step, "Action", before);
    } else {
        const struct who who = iam_who(setup_who(setup, resource));
        add_parameter(setup, step, "Action",
                      after == NULL ? before
                                    : setup_format(setup, "%s%s%s", before, who.kind, after));
        add_parameter(setup, step, who.parameter, resource->name);
    }
    add_parameter(setup, step, parameter, value);
    return step;
}

/* For reads, whose errors are printed at once. */
static struct program quiet_program(const struct setup *setup)
{
    return (struct program){
        .name = setup->path == NULL
                    ? "weirctl: export needs --prefix, or to read users and policies"
                    : setup->program->name,
        .client = setup->program->client,
        .timeout_ms = setup->program->timeout_ms};
}

static const char *member_of(struct setup *setup, const struct node *row, const char *name)
{
    return iam_member(&setup->arena, row, name);
}

static void put_member_of(struct setup *setup, struct setup_resource *found, const char *key,
                          const char *name, const char *fallback)
{
    const char *value = member_of(setup, found->row, name);
    setup_put(setup, found, key, value[0] == '\0' ? NULL : value, fallback);
}

static const char *document_in(struct setup *setup, const char *text)
{
    return setup_json(setup, bytes_of_string(text), NULL);
}

/* One reading of the account lists all four kinds. */
static enum weir_status list_account(struct setup *setup, const struct setup_resource *parent,
                                     struct weir_error *error)
{
    static const enum setup_kind_id kinds[ACCOUNT_LISTS] = {SETUP_POLICIES, SETUP_GROUPS,
                                                            SETUP_ROLES, SETUP_USERS};
    static const char *const names[ACCOUNT_LISTS] = {"PolicyName", "GroupName", "RoleName",
                                                     "UserName"};
    struct program program = quiet_program(setup);
    struct account account = {.arena = setup->arena};
    (void)parent;
    (void)error;
    int code = account_read(&program, &account);
    setup->arena = account.arena;
    setup->failure = setup->failure == EXIT_CODE_OK ? code : setup->failure;
    for (size_t i = 0; i < ACCOUNT_LISTS; i++) {
        for (size_t p = 0; p < account.count; p++) {
            NODE_FOR_EACH(row, node_get(account.page[p], account_lists[i]))
            {
                const char *name = member_of(setup, row, names[i]);
                bool is_dev =
                    kinds[i] == SETUP_USERS && strcmp(name, DEV_USER) == 0 && setup_is_dev(setup);
                bool is_builtin =
                    kinds[i] == SETUP_GROUPS && (strcmp(name, RIGHTS_CERTIFICATES) == 0 ||
                                                 strcmp(name, RIGHTS_EARLIER_CERTIFICATES) == 0);
                bool is_caller = setup->path != NULL && kinds[i] >= SETUP_ROLES &&
                                 strcmp(name, setup_caller(setup)->name) == 0;
                if (setup->path != NULL ||
                    (!is_dev && strcmp(name, RIGHTS_EARLIER_CERTIFICATES) != 0)) {
                    setup_add_found(setup, kinds[i], name, row)->is_kept =
                        is_dev || is_builtin || is_caller;
                }
            }
        }
        setup->found[kinds[i]].is_present = true;
        setup_sort(&setup->found[kinds[i]]);
    }
    free((void *)account.page);
    return WEIR_OK;
}

/* ---- policies ---- */

static bool has_own_policy(struct setup *setup, const char *name)
{
    return setup_find(&setup->wanted[SETUP_POLICIES], "", name) != NULL ||
           setup_find(setup_found(setup, SETUP_POLICIES), "", name) != NULL;
}

/* A name means the account's own policy if there is one, and else the built-in one. */
static const char *policy_word(struct setup *setup, const char *arn)
{
    const char *name = rights_policy_name(arn);
    return rights_builtin(arn) != NULL && has_own_policy(setup, name) ? arn : name;
}

static const char *policy_arn(struct setup *setup, const char *word)
{
    const struct setup_resource *wanted = setup_find(&setup->wanted[SETUP_POLICIES], "", word);
    const struct setup_resource *found = setup_find(setup_found(setup, SETUP_POLICIES), "", word);
    const struct rights_builtin *builtin = rights_builtin_named(word);
    if (found != NULL || (wanted == NULL && builtin == NULL)) {
        return found != NULL ? member_of(setup, found->row, "Arn") : word;
    }
    const char *path = wanted == NULL ? builtin->path : setup_get(wanted, "path");
    return setup_format(setup, "arn:aws:iam::%s:policy%s%s",
                        wanted == NULL ? "aws" : setup_caller(setup)->account,
                        path == NULL ? "/" : path, word);
}

static void show_policy(struct setup *setup, struct setup_resource *found)
{
    put_member_of(setup, found, "path", "Path", "/");
    put_member_of(setup, found, "description", "Description", NULL);
    setup_put(setup, found, "document",
              document_in(setup, account_document(&setup->arena, found->row)), NULL);
}

static void check_policy_document(struct setup *setup, struct setup_resource *wanted)
{
    if (setup_get(wanted, "document") == NULL) {
        setup_mistake(setup, wanted, NULL, "it needs a document");
    }
    setup_check_policies(setup, wanted, "document", IAM_MANAGED);
}

static void change_policy(struct setup *setup, struct setup_resource *wanted)
{
    const char *arn = policy_arn(setup, wanted->name);
    const char *oldest =
        wanted->found == NULL ? NULL : account_version_to_drop(&setup->arena, wanted->found->row);
    struct setup_step *step;
    if (oldest != NULL) {
        add_parameter(setup, iam_step(setup, wanted, "DeletePolicyVersion", NULL, "PolicyArn", arn),
                      "VersionId", oldest);
    }
    if (wanted->found == NULL) {
        step = iam_step(setup, wanted, "CreatePolicy", NULL, "PolicyName", wanted->name);
        add_parameter(setup, step, "Path", setup_get(wanted, "path"));
        add_parameter(setup, step, "Description", setup_get(wanted, "description"));
    } else {
        step = iam_step(setup, wanted, "CreatePolicyVersion", NULL, "PolicyArn", arn);
        add_parameter(setup, step, "SetAsDefault", "true");
    }
    add_parameter(setup, step, "PolicyDocument", setup_get(wanted, "document"));
}

static void drop_policy(struct setup *setup, struct setup_resource *found)
{
    const char *arn = member_of(setup, found->row, "Arn");
    NODE_FOR_EACH(version, node_get(found->row, "PolicyVersionList"))
    {
        if (strcmp(member_of(setup, version, "IsDefaultVersion"), "true") != 0) {
            add_parameter(setup,
                          iam_step(setup, found, "DeletePolicyVersion", NULL, "PolicyArn", arn),
                          "VersionId", member_of(setup, version, "VersionId"));
        }
    }
    (void)iam_step(setup, found, "DeletePolicy", NULL, "PolicyArn", arn);
}

const struct setup_kind setup_policies = {
    "policies",
    "policy",
    .keys = (const struct setup_key[]){{"document", .shape = SHAPE_JSON},
                                       {"description", .use = USE_AT_CREATION},
                                       {"path", .use = USE_AT_CREATION},
                                       {0}},
    .is_operators = true,
    .list = list_account,
    .show = show_policy,
    .check = check_policy_document,
    .change = change_policy,
    .drop = drop_policy};

/* ---- groups, roles and users ---- */

static void show_identity(struct setup *setup, struct setup_resource *found)
{
    const struct node *row = found->row;
    const char *boundary =
        member_of(setup, node_get(row, "PermissionsBoundary"), "PermissionsBoundaryArn");
    put_member_of(setup, found, "path", "Path", "/");
    put_member_of(setup, found, "description", "Description", NULL);
    put_member_of(setup, found, "certificates", "Certificates", NULL);
    if (found->kind == SETUP_ROLES) {
        setup_put(
            setup, found, "max-session",
            setup_duration(setup,
                           strtoull(member_of(setup, row, "MaxSessionDuration"), NULL, 10) * 1000),
            "1h");
        setup_put(setup, found, "trust",
                  document_in(setup, member_of(setup, row, "AssumeRolePolicyDocument")), NULL);
    }
    setup_put(setup, found, "boundary", boundary[0] == '\0' ? NULL : policy_word(setup, boundary),
              NULL);
    NODE_FOR_EACH(group, node_get(row, "GroupList"))
    {
        (void)setup_put_member(setup, found, "groups", setup_text(setup, group->text), "");
    }
    NODE_FOR_EACH(policy, node_get(row, "AttachedManagedPolicies"))
    {
        (void)setup_put_member(setup, found, "policies",
                               policy_word(setup, member_of(setup, policy, "PolicyArn")), "");
    }
    NODE_FOR_EACH(policy, node_get(row, setup_format(setup, "%sPolicyList",
                                                     iam_who(setup_who(setup, found)).kind)))
    {
        (void)setup_put_member(setup, found, "inline", member_of(setup, policy, "PolicyName"),
                               document_in(setup, member_of(setup, policy, "PolicyDocument")));
    }
    NODE_FOR_EACH(tag, node_get(row, "Tags"))
    {
        (void)setup_put_member(setup, found, "tags", member_of(setup, tag, "Key"),
                               member_of(setup, tag, "Value"));
    }
    if (setup->path == NULL) {
        setup_find_grants(setup, found);
    }
}

static void check_identity(struct setup *setup, struct setup_resource *wanted)
{
    const char *session = setup_get(wanted, "max-session");
    uint64_t ms = ROLE_SESSION_S * 1000;
    struct error why;
    if (session != NULL && args_period(session, "max-session", 1000, ROLE_SESSION_S * 1000,
                                       ROLE_SESSION_S_MAX * 1000, &ms, &why) != STATUS_OK) {
        setup_mistake(setup, wanted, "max-session", "%s", why.text);
    }
    if (wanted->kind == SETUP_ROLES) {
        setup_put(setup, wanted, "max-session", setup_duration(setup, ms / 1000 * 1000), "1h");
    }
    if (wanted->kind == SETUP_ROLES && setup_get(wanted, "trust") == NULL) {
        setup_mistake(setup, wanted, NULL,
                      "it needs trust, the policy that says who may assume it");
    }
    SETUP_EACH(struct setup_entry, entry, wanted->entries)
    {
        const char **word = strcmp(entry->key, "policies") == 0   ? &entry->member
                            : strcmp(entry->key, "boundary") == 0 ? &entry->value
                                                                  : NULL;
        if (word != NULL && (strncmp(*word, "arn:", 4) == 0)) {
            *word = policy_word(setup, *word);
        }
        if (word != NULL && strncmp(*word, "arn:", 4) != 0 &&
            (has_own_policy(setup, *word) || rights_builtin_named(*word) == NULL)) {
            setup_require(setup, wanted, entry->key, SETUP_POLICIES, *word);
        }
    }
    setup_check_policies(setup, wanted, "trust", IAM_TRUST);
    setup_check_policies(setup, wanted, "inline", IAM_INLINE);
    setup_check_grants(setup, wanted);
}

static const char *session_seconds(struct setup *setup, const struct setup_resource *role)
{
    uint64_t ms = 0;
    const char *text = setup_get(role, "max-session");
    return text != NULL && args_delay(text, "", UINT64_MAX, &ms, &(struct error){0}) == STATUS_OK
               ? setup_format(setup, "%u", (unsigned)(ms / 1000))
               : NULL;
}

static void add_identity_setting(struct setup *setup, struct setup_resource *wanted,
                                 const struct setup_change *change)
{
    const char *key = change->key, *after = change->after;
    if (strcmp(key, "boundary") == 0) {
        (void)iam_step(setup, wanted, after != NULL ? "Put" : "Delete", "PermissionsBoundary",
                       "PermissionsBoundary", after != NULL ? policy_arn(setup, after) : NULL);
    } else if (strcmp(key, "trust") == 0) {
        (void)iam_step(setup, wanted, "UpdateAssumeRolePolicy", NULL, "PolicyDocument", after);
    } else if (strcmp(key, "description") == 0) {
        (void)iam_step(setup, wanted, "Update", "", "Description", after != NULL ? after : "");
    } else if (strcmp(key, "max-session") == 0) {
        (void)iam_step(setup, wanted, "Update", "", "MaxSessionDuration",
                       session_seconds(setup, wanted));
    }
}

static void add_identity_change(struct setup *setup, struct setup_resource *wanted,
                                const struct setup_change *change)
{
    const char *key = change->key, *member = change->member;
    bool adds = change->after != NULL;
    if (strcmp(key, "allow") == 0 && adds) {
        setup_add_grant(setup, wanted, member);
    } else if (strcmp(key, "inline") == 0 && adds) {
        add_parameter(setup, iam_step(setup, wanted, "Put", "Policy", "PolicyName", member),
                      "PolicyDocument", change->after);
    } else if (strcmp(key, "allow") == 0 || strcmp(key, "inline") == 0) {
        const char *name = key[0] == 'a' ? setup_grant_name(setup, wanted, member) : member;
        if (!setup_has_grant(setup, wanted, name) &&
            setup_entry(wanted, "inline", name) == NULL) { /* else it is replaced */
            (void)iam_step(setup, wanted, "Delete", "Policy", "PolicyName", name);
        }
    } else if (strcmp(key, "policies") == 0) {
        (void)iam_step(setup, wanted, adds ? "Attach" : "Detach", "Policy", "PolicyArn",
                       policy_arn(setup, member));
    } else if (strcmp(key, "groups") == 0) {
        (void)iam_step(setup, wanted, adds ? "AddUserToGroup" : "RemoveUserFromGroup", NULL,
                       "GroupName", member);
    } else if (strcmp(key, "tags") == 0) {
        add_parameter(setup,
                      iam_step(setup, wanted, adds ? "Tag" : "Untag", "",
                               adds ? "Tags.member.1.Key" : "TagKeys.member.1", member),
                      "Tags.member.1.Value", change->after);
    } else if (strcmp(key, "certificates") == 0) {
        (void)setup_step(setup, wanted, "iam certificates", wanted->name, adds ? "on" : "off",
                         NULL);
    } else if (wanted->found != NULL) {
        add_identity_setting(setup, wanted, change);
    }
}

/* A boundary comes first and goes last. What is added precedes what is removed, so that a running
 * program is not refused in between. */
static int change_rank(const struct setup_change *change)
{
    bool is_boundary = strcmp(change->key, "boundary") == 0;
    return change->after != NULL ? (is_boundary                                ? 0
                                    : strcmp(change->key, "certificates") == 0 ? 2
                                                                               : 1)
           : is_boundary         ? 4
                                 : 3;
}

static void change_identity(struct setup *setup, struct setup_resource *wanted)
{
    const char *boundary = setup_get(wanted, "boundary");
    if (wanted->found == NULL) {
        struct setup_step *step =
            iam_step(setup, wanted, "Create", "", "Path", setup_get(wanted, "path"));
        add_parameter(setup, step, "PermissionsBoundary",
                      boundary == NULL ? NULL : policy_arn(setup, boundary));
        add_parameter(setup, step, "AssumeRolePolicyDocument", setup_get(wanted, "trust"));
        add_parameter(setup, step, "Description", setup_get(wanted, "description"));
        add_parameter(setup, step, "MaxSessionDuration", session_seconds(setup, wanted));
    }
    for (int rank = 0; rank <= 4; rank++) {
        SETUP_EACH(const struct setup_change, change, wanted->changes)
        {
            if (change_rank(change) == rank) {
                add_identity_change(setup, wanted, change);
            }
        }
    }
}

static void drop_identity(struct setup *setup, struct setup_resource *found)
{
    setup_option(setup, setup_step(setup, found, "iam delete", setup_who(setup, found), NULL),
                 "force", NULL);
}

#define IDENTITY_KEYS                                                  \
    {"allow", .shape = SHAPE_LIST}, {"policies", .shape = SHAPE_LIST}, \
        {"inline", .shape = SHAPE_JSON_MAP},                           \
    {                                                                  \
        "path", .use = USE_AT_CREATION                                 \
    }
#define IDENTITY_KIND                                                                           \
    .is_operators = true, .list = list_account, .show = show_identity, .check = check_identity, \
    .change = change_identity, .drop = drop_identity

const struct setup_kind setup_groups = {
    "groups", "group", .keys = (const struct setup_key[]){IDENTITY_KEYS, {0}}, IDENTITY_KIND};

const struct setup_kind setup_roles = {
    "roles", "role", .deletion_loses = "its sessions",
    .keys = (const struct setup_key[]){IDENTITY_KEYS,
                                       {"trust", .shape = SHAPE_JSON},
                                       {"description", .shape = SHAPE_TEXT},
                                       {"max-session", .shape = SHAPE_TEXT},
                                       {"boundary", .shape = SHAPE_TEXT},
                                       {"tags", .shape = SHAPE_MAP},
                                       {0}},
    IDENTITY_KIND};

const struct setup_kind setup_users = {
    "users", "user", .deletion_loses = "its access keys",
    .keys = (const struct setup_key[]){IDENTITY_KEYS,
                                       {"groups", SHAPE_LIST, .refers = SETUP_GROUPS},
                                       {"certificates", .shape = SHAPE_FLAG},
                                       {"boundary", .shape = SHAPE_TEXT},
                                       {"tags", .shape = SHAPE_MAP},
                                       {0}},
    IDENTITY_KIND};

/* ---- identity providers ---- */

static const struct node *read_iam(struct setup *setup, const char *action, const char *arn)
{
    struct program program = quiet_program(setup);
    struct form_text form = {0};
    const struct node *root = NULL;
    form_add(&form, "Action", action);
    if (arn != NULL) {
        form_add(&form, "OpenIDConnectProviderArn", arn);
    }
    int code = iam_ask(&program, &form, &setup->arena, &root);
    setup->failure = setup->failure == EXIT_CODE_OK ? code : setup->failure;
    return root;
}

static enum weir_status list_providers(struct setup *setup, const struct setup_resource *parent,
                                       struct weir_error *error)
{
    const struct node *all = read_iam(setup, "ListOpenIDConnectProviders", NULL);
    (void)parent;
    (void)error;
    NODE_FOR_EACH(one, node_get(all, "OpenIDConnectProviderList"))
    {
        const char *arn = member_of(setup, one, "Arn"), *slash = strchr(arn, '/');
        (void)setup_add_found(setup, SETUP_PROVIDERS,
                              setup_format(setup, "https:/%s", slash == NULL ? "/" : slash), arn);
    }
    return WEIR_OK;
}

static void show_provider(struct setup *setup, struct setup_resource *found)
{
    found->row = read_iam(setup, "GetOpenIDConnectProvider", found->row);
    NODE_FOR_EACH(id, node_get(found->row, "ClientIDList"))
    {
        (void)setup_put_member(setup, found, "audience", setup_text(setup, id->text), "");
    }
    put_member_of(setup, found, "ca", "CertificateAuthority", NULL);
    if (strcmp(member_of(setup, found->row, "AreKeysGiven"), "true") == 0) {
        setup_put(setup, found, "jwks", document_in(setup, member_of(setup, found->row, "Keys")),
                  NULL);
    }
}

static void check_provider(struct setup *setup, struct setup_resource *wanted)
{
    if (strncmp(wanted->name, "https://", strlen("https://")) != 0 ||
        setup_entry(wanted, "audience", NULL) == NULL) {
        setup_mistake(setup, wanted, NULL,
                      "it needs a name that begins with https://, and an audience");
    }
}

static void change_provider(struct setup *setup, struct setup_resource *wanted)
{
    bool is_new = wanted->found == NULL;
    struct setup_step *step =
        setup_step(setup, wanted, is_new ? setup_providers.create : setup_providers.update,
                   wanted->name, NULL);
    SETUP_EACH(const struct setup_change, change, wanted->changes)
    {
        if (strcmp(change->key, "audience") == 0) {
            setup_option(setup, step,
                         is_new                  ? "audience"
                         : change->after != NULL ? "add-audience"
                                                 : "remove-audience",
                         change->member);
        } else {
            setup_option(setup, step, strcmp(change->key, "ca") == 0 ? "provider-ca" : "keys",
                         change->after != NULL ? change->key : "none");
            setup_give(setup, step, change->key, change->after);
        }
    }
}

const struct setup_kind setup_providers = {
    "providers",
    "provider",
    "iam provider create",
    "iam provider update",
    "iam provider delete",
    .keys = (const struct setup_key[]){{"ca", .shape = SHAPE_CONTENT},
                                       {"jwks", .shape = SHAPE_JSON},
                                       {"provider-ca", .shape = SHAPE_HIDDEN},
                                       {"keys", .shape = SHAPE_HIDDEN},
                                       {0}},
    .is_operators = true,
    .list = list_providers,
    .show = show_provider,
    .check = check_provider,
    .change = change_provider};
