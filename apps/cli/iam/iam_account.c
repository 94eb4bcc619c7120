/* weirctl iam export, list, delete: users, groups, roles and policies as a whole. */
#include "apps/cli/iam/iam_account.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/cli/common/print.h"
#include "base/array.h"
#include "lib/iam/rights/rights.h"

const char *const account_lists[ACCOUNT_LISTS] = {"Policies", "GroupDetailList", "RoleDetailList",
                                                  "UserDetailList"};

void account_release(struct account *account)
{
    arena_release(&account->arena);
    free(account->page);
}

int account_read(struct program *program, struct account *account)
{
    static const char *const filters[] = {"User", "Role", "Group", "LocalManagedPolicy"};
    const char *marker = "";
    int code = EXIT_CODE_OK;
    do {
        struct form_text form = {0};
        if (!ARRAY_ROOM(account->page, account->count, account->capacity)) {
            return program_fail(program, WEIR_NO_MEMORY, "out of memory");
        }
        form_add(&form, "Action", "GetAccountAuthorizationDetails");
        form_add(&form, "MaxItems", "100");
        for (unsigned i = 0; i < ACCOUNT_LISTS; i++) {
            char name[32];
            (void)snprintf(name, sizeof(name), "Filter.member.%u", i + 1);
            form_add(&form, name, filters[i]);
        }
        if (marker[0] != '\0') {
            form_add(&form, "Marker", marker);
        }
        code = iam_ask(program, &form, &account->arena, &account->page[account->count]);
        if (code == EXIT_CODE_OK) {
            marker = iam_member(&account->arena, account->page[account->count++], "Marker");
        }
    } while (code == EXIT_CODE_OK && marker[0] != '\0');
    return code;
}

int run_iam_export(struct program *program, const char *const *words)
{
    struct account account = {0};
    (void)words;
    program->json = false; /* or each reply is printed too */
    int code = account_read(program, &account);
    for (size_t i = 0; i < ACCOUNT_LISTS && code == EXIT_CODE_OK; i++) {
        const char *before = "";
        (void)printf(i == 0 ? "{\"%s\": [" : ",\n \"%s\": [", account_lists[i]);
        for (size_t p = 0; p < account.count; p++) {
            NODE_FOR_EACH(one, node_get(account.page[p], account_lists[i]))
            {
                (void)printf("%s\n  ", before);
                (void)print_data(one->source);
                before = ",";
            }
        }
        (void)fputs(i + 1 == ACCOUNT_LISTS ? "]}\n" : "]", stdout);
    }
    account_release(&account);
    return code;
}

/* ---- list ---- */

static const struct kind {
    const char *prefix, *list, *parameter, *documents;
} kinds[] = {
    {"", "UserDetailList", "UserName", "UserPolicyList"},
    {"group/", "GroupDetailList", "GroupName", "GroupPolicyList"},
    {"role/", "RoleDetailList", "RoleName", "RolePolicyList"},
};
enum { KINDS = sizeof(kinds) / sizeof(kinds[0]) };

/* One policy or group of `who`, whose name is in the first of its rows only. */
static void add_row(struct table *table, const char **who, const char *prefix, struct bytes name)
{
    table_add(table, TABLE_PLAIN, "%s", *who);
    table_add(table, TABLE_PLAIN, "%s%.*s", prefix, (int)name.size, (const char *)name.data);
    *who = "";
}

static void add_entity(struct arena *arena, const struct kind *kind, const struct node *row,
                       struct table *table, struct json *json)
{
    const char *const lists[] = {"AttachedManagedPolicies", kind->documents};
    const char *name = iam_member(arena, row, kind->parameter);
    struct bytes whole = arena_format(arena, "%s%s", kind->prefix, name);
    const char *who = whole.data == NULL ? "?" : (const char *)whole.data;
    json_object_begin(json, NULL);
    json_string(json, "who", who);
    json_array_begin(json, "policies");
    for (size_t i = 0; i < 2; i++) {
        NODE_FOR_EACH(policy, node_get(row, lists[i]))
        {
            const char *text = iam_member(arena, policy, "PolicyName");
            json_string(json, NULL, text);
            add_row(table, &who, "", bytes_of_string(text));
        }
    }
    json_array_end(json);
    json_array_begin(json, "groups");
    NODE_FOR_EACH(group, node_get(row, "GroupList"))
    {
        json_text(json, NULL, group->text);
        add_row(table, &who, "those of group/", group->text);
    }
    json_array_end(json);
    json_object_end(json);
    if (who[0] != '\0') {
        add_row(table, &who, "", bytes_of_string("-"));
    }
}

int run_iam_list(struct program *program, const char *const *words)
{
    static const char *const headings[] = {"WHO", "POLICIES"};
    struct account account = {0};
    bool wants_json = program->json;
    (void)words;
    program->json = false;
    int code = account_read(program, &account);
    program->json = wants_json;
    if (code == EXIT_CODE_OK) {
        struct json json = {0};
        struct table table;
        table_init(&table, headings, 2);
        json_object_begin(&json, NULL);
        json_array_begin(&json, "identities");
        for (size_t i = 0; i < KINDS * account.count; i++) {
            const struct kind *kind = &kinds[i / account.count];
            NODE_FOR_EACH(row, node_get(account.page[i % account.count], kind->list))
            {
                add_entity(&account.arena, kind, row, &table, &json);
            }
        }
        json_array_end(&json);
        json_object_end(&json);
        code = program_print_either(program, &json, &table);
    }
    account_release(&account);
    return code;
}

/* ---- delete ---- */

/* Something that a user, group or role must be rid of before it can be deleted. */
struct belonging {
    const char *kinds;             /* that have it */
    const char *lists[2], *result; /* the operation that lists it, around the kind; its result */
    const char *member;            /* of the result's items; NULL: they are texts */
    const char *removes[2], *parameter; /* the operation that removes one, ditto */
};

/* `words` around the kind, or the first alone if there is no second. */
static void begin_operation(struct form_text *form, const char *const words[2],
                            const struct who *who)
{
    if (words[1] != NULL) {
        form_begin(form, words[0], who, words[1]);
    } else {
        form_add(form, "Action", words[0]);
        form_add(form, who->parameter, who->name);
    }
}

static int list_belongings(struct program *program, struct arena *arena, const struct who *who,
                           const struct belonging *belonging, const struct node **out)
{
    struct form_text form = {0};
    const struct node *root = NULL;
    begin_operation(&form, belonging->lists, who);
    int code = iam_ask(program, &form, arena, &root);
    *out = code == EXIT_CODE_OK ? node_items(node_get(root, belonging->result)) : NULL;
    return code;
}

/* A page at a time, until there is none. */
static int remove_belongings(struct program *program, struct arena *arena, const struct who *who,
                             const struct belonging *belonging)
{
    const struct node *first, *root;
    int code = list_belongings(program, arena, who, belonging, &first);
    while (code == EXIT_CODE_OK && first != NULL) {
        for (const struct node *one = first; one != NULL && code == EXIT_CODE_OK; one = one->next) {
            struct form_text form = {0};
            const struct node *name =
                belonging->member == NULL ? one : node_get(one, belonging->member);
            struct bytes text = arena_copy(arena, name == NULL ? (struct bytes){0} : name->text);
            begin_operation(&form, belonging->removes, who);
            form_add(&form, belonging->parameter, text.data == NULL ? "" : (const char *)text.data);
            code = iam_ask(program, &form, arena, &root);
        }
        code =
            code == EXIT_CODE_OK ? list_belongings(program, arena, who, belonging, &first) : code;
    }
    return code;
}

/* Keys and members go first, so that nobody is left with an Allow whose Deny is gone. */
static const struct belonging belongings[] = {
    {"User",
     {"ListAccessKeys"},
     "AccessKeyMetadata",
     "AccessKeyId",
     {"DeleteAccessKey"},
     "AccessKeyId"},
    {"Group", {"GetGroup"}, "Users", "UserName", {"RemoveUserFromGroup"}, "UserName"},
    {"User", {"ListGroupsForUser"}, "Groups", "GroupName", {"RemoveUserFromGroup"}, "GroupName"},
    {"User Group Role",
     {"ListAttached", "Policies"},
     "AttachedPolicies",
     "PolicyArn",
     {"Detach", "Policy"},
     "PolicyArn"},
    {"User Group Role",
     {"List", "Policies"},
     "PolicyNames",
     NULL,
     {"Delete", "Policy"},
     "PolicyName"},
};

/* Without --force, what is in use stays whole. */
static int check_unused(struct program *program, struct arena *arena, const struct who *who)
{
    bool is_user = who->kind[0] == 'U';
    const struct node *first = NULL;
    if (who->kind[0] == 'G' && strcmp(who->name, RIGHTS_CERTIFICATES) == 0) {
        return program_fail(
            program, WEIR_INVALID,
            "the group certificates cannot be deleted: detach its policies instead");
    }
    if (program->force || who->kind[0] == 'R') {
        return EXIT_CODE_OK;
    }
    int code = list_belongings(program, arena, who, &belongings[is_user ? 0 : 1], &first);
    return first == NULL
               ? code
               : program_fail(program, WEIR_IN_USE, "%s has %s: --force removes them, too",
                              who->name, is_user ? "access keys" : "members");
}

/* Ends a role's sessions, which would outlive its policies one by one. */
static int end_sessions(struct program *program, const struct who *who)
{
    return who->kind[0] == 'R' ? run_iam_revoke_sessions(program, &who->name) : EXIT_CODE_OK;
}

int run_iam_delete(struct program *program, const char *const *words)
{
    struct who who = iam_who(words[0]);
    struct arena arena = {0};
    bool wants_json = program->json;
    if (who.name[0] == '\0') {
        return program_fail(program, WEIR_INVALID, "iam delete: the name is empty");
    }
    program->json = false;
    int code = check_unused(program, &arena, &who);
    code = code == EXIT_CODE_OK ? end_sessions(program, &who) : code;
    for (size_t i = 0; i < sizeof(belongings) / sizeof(belongings[0]) && code == EXIT_CODE_OK;
         i++) {
        if (strstr(belongings[i].kinds, who.kind) != NULL) {
            code = remove_belongings(program, &arena, &who, &belongings[i]);
        }
    }
    program->json = wants_json;
    if (code == EXIT_CODE_OK) {
        struct form_text form = {0};
        const struct node *root;
        form_begin(&form, "Delete", &who, "");
        code = iam_ask(program, &form, &arena, &root);
    }
    arena_release(&arena);
    return code;
}
