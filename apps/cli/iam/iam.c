/* weirctl iam: rights in plain words, on top of the operations of IAM. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <weir/rights.h>

#include "apps/cli/common/print.h"
#include "apps/cli/iam/iam.h"
#include "base/cleanup.h"
#include "base/url.h"
#include "lib/iam/rights/rights.h"

/* ---- asking ---- */

void form_add(struct form_text *form, const char *name, const char *value)
{
    form->failed = buf_append(&form->text, "&", form->text.size > 0) != STATUS_OK ||
                   buf_append(&form->text, name, strlen(name)) != STATUS_OK ||
                   buf_append(&form->text, "=", 1) != STATUS_OK ||
                   url_encode(bytes_of_string(value), false, &form->text) != STATUS_OK ||
                   form->failed;
}

int iam_ask(struct program *program, struct form_text *form, struct arena *arena,
            const struct node **out)
{
    struct weir_error error;
    struct error inner;
    struct weir_rights_answer *answer = NULL;
    const struct node *root = NULL;
    int code = EXIT_CODE_OK;
    if (form->failed || buf_append(&form->text, "", 1) != STATUS_OK) {
        code = program_fail(program, WEIR_NO_MEMORY, "out of memory");
    } else if (weir_rights(program->client, (const char *)form->text.data, program->timeout_ms,
                           &answer, &error) != WEIR_OK) {
        code = program_error(program, &error);
    } else {
        struct bytes text = arena_copy(arena, bytes_of_string(answer->json));
        if (arena->failed || node_parse(arena, text, 32, &root, &inner) != STATUS_OK) {
            code = program_fail(program, WEIR_INTERNAL, "cannot parse the response");
        } else if (answer->http != 200) {
            const struct node *said = node_get(root, "Message");
            enum weir_status status = answer->http == 404   ? WEIR_NOT_FOUND
                                      : answer->http == 403 ? WEIR_DENIED
                                      : answer->http == 503 ? WEIR_UNAVAILABLE
                                                            : WEIR_INVALID;
            code = program_fail(program, status, "%.*s", said == NULL ? 0 : (int)said->text.size,
                                said == NULL ? "" : (const char *)said->text.data);
        } else if (program->json) {
            (void)print_data(bytes_of_string(answer->json));
            (void)putchar('\n');
        }
    }
    weir_rights_answer_free(answer);
    buf_release(&form->text);
    *out = root;
    return code;
}

const char *iam_member(struct arena *arena, const struct node *of, const char *name)
{
    const struct node *node = node_get(of, name);
    if (node == NULL) {
        return "";
    }
    struct bytes text = arena_copy(arena, node->kind == NODE_STRING ? node->text : node->source);
    return text.data == NULL ? "" : (const char *)text.data;
}

const char *iam_why_words(struct bytes why)
{
    static const char *const words[][2] = {
        {"no identity", "no policy of the caller allows it"},
        {"no resource", "the resource's policy does not allow it"},
        {"no key", "the resource is allowed, but its key is not"},
        {"no boundary", "the permissions boundary does not allow it"},
        {"no session", "the session policy does not allow it"},
        {"no endpoint", "the endpoint's policy does not allow it"},
        {"explicit identity", "a policy of the caller denies it"},
        {"explicit resource", "the resource's policy denies it"},
        {"explicit boundary", "the permissions boundary denies it"},
        {"explicit session", "the session policy denies it"},
        {"explicit endpoint", "the endpoint's policy denies it"},
    };
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        if (bytes_equal(why, bytes_of_string(words[i][0]))) {
            return words[i][1];
        }
    }
    return "a policy cannot be evaluated";
}

/* ---- who, and which policy ---- */

/* "ann", "group/readers", "role/loader"; "certificates" is the group of that name. */
struct who iam_who(const char *text)
{
    if (strncmp(text, "group/", 6) == 0) {
        return (struct who){"Group", "GroupName", text + 6};
    }
    if (strncmp(text, "role/", 5) == 0) {
        return (struct who){"Role", "RoleName", text + 5};
    }
    if (strcmp(text, RIGHTS_CERTIFICATES) == 0) {
        return (struct who){"Group", "GroupName", text};
    }
    return (struct who){"User", "UserName", strncmp(text, "user/", 5) == 0 ? text + 5 : text};
}

void form_begin(struct form_text *form, const char *before, const struct who *who,
                const char *after)
{
    char action[64];
    (void)snprintf(action, sizeof(action), "%s%s%s", before, who->kind, after);
    form_add(form, "Action", action);
    form_add(form, who->parameter, who->name);
}

/* The name of any other built-in policy means the account's own policy of that name, if there is one:
 * it may be older than the built-in one, and allow less. */
static bool is_first_builtin(const char *name)
{
    static const char *const names[] = {"AdministratorAccess", "AmazonKinesisFirehoseFullAccess",
                                        "AmazonKinesisFullAccess", "AmazonKinesisReadOnlyAccess",
                                        "WeirFullAccess"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (strcmp(name, names[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* The ARN of a policy that is given by its name; empty: there is none of that name. */
static int find_policy(struct program *program, struct arena *arena, const char *name,
                       char out[704])
{
    (void)snprintf(out, 704, "%.700s", name);
    if (strncmp(name, "arn:", 4) == 0) {
        return EXIT_CODE_OK;
    }
    const struct rights_builtin *builtin = rights_builtin_named(name);
    out[0] = '\0';
    if (builtin != NULL) {
        (void)snprintf(out, 704, RIGHTS_BUILTIN_ARN "%s%s", builtin->path + 1, builtin->name);
    }
    if (builtin != NULL && is_first_builtin(name)) {
        return EXIT_CODE_OK;
    }
    struct form_text form = {0};
    const struct node *root;
    bool json = program->json;
    form_add(&form, "Action", "ListPolicies");
    form_add(&form, "Scope", "Local");
    form_add(&form, "MaxItems", "1000");
    program->json = false;
    int code = iam_ask(program, &form, arena, &root);
    program->json = json;
    NODE_FOR_EACH(policy, code == EXIT_CODE_OK ? node_get(root, "Policies") : NULL)
    {
        const struct node *arn = node_get(policy, "Arn");
        if (arn != NULL &&
            bytes_equal(node_get(policy, "PolicyName")->text, bytes_of_string(name))) {
            (void)snprintf(out, 704, "%.*s", (int)arn->text.size, (const char *)arn->text.data);
            return EXIT_CODE_OK;
        }
    }
    return code;
}

static int attach_or_detach(struct program *program, const char *const *words, const char *verb)
{
    struct arena arena = {0};
    struct form_text form = {0};
    const struct node *root;
    struct who who = iam_who(words[0]);
    char arn[704];
    bool attaches = strcmp(verb, "Attach") == 0;
    int code = find_policy(program, &arena, words[1], arn);
    if (code == EXIT_CODE_OK && arn[0] == '\0' && attaches) {
        code = program_fail(program, WEIR_NOT_FOUND, "there is no policy %s", words[1]);
    } else if (code == EXIT_CODE_OK) {
        /* Else it is one within the user, group or role, as `iam allow` writes them. */
        form_begin(&form, arn[0] != '\0' ? verb : "Delete", &who, "Policy");
        form_add(&form, arn[0] != '\0' ? "PolicyArn" : "PolicyName",
                 arn[0] != '\0' ? arn : words[1]);
        code = iam_ask(program, &form, &arena, &root);
    }
    arena_release(&arena);
    return code;
}

int run_iam_attach(struct program *program, const char *const *words)
{
    return attach_or_detach(program, words, "Attach");
}

int run_iam_detach(struct program *program, const char *const *words)
{
    return attach_or_detach(program, words, "Detach");
}

int run_iam_certificates(struct program *program, const char *const *words)
{
    struct arena arena = {0};
    struct form_text form = {0};
    const struct node *root;
    bool on = strcmp(words[1], "on") == 0;
    if (!on && strcmp(words[1], "off") != 0) {
        return program_fail(program, WEIR_INVALID, "iam certificates: on or off, not '%s'",
                            words[1]);
    }
    form_add(&form, "Action", "UpdateUser");
    form_add(&form, "UserName", words[0]);
    form_add(&form, "Certificates", on ? "true" : "false");
    int code = iam_ask(program, &form, &arena, &root);
    arena_release(&arena);
    return code;
}

int run_iam_revoke_sessions(struct program *program, const char *const *words)
{
    struct arena arena = {0};
    struct form_text form = {0};
    const struct node *root;
    static const char person[] = "person/";
    if (strncmp(words[0], person, strlen(person)) == 0) {
        form_add(&form, "Action", "RevokeSessions");
        form_add(&form, "Person", words[0] + strlen(person));
    } else {
        form_add(&form, "Action", "UpdateRole");
        form_add(&form, "RoleName", iam_who(words[0]).name);
        form_add(&form, "RevokeSessions", "true");
    }
    int code = iam_ask(program, &form, &arena, &root);
    arena_release(&arena);
    return code;
}

/* ---- the user of a new key ---- */

/* Like iam_ask(), but prints nothing. Returns HTTP's status, or 0 if there is no answer. */
static unsigned ask_quietly(const struct program *program, struct form_text *form,
                            struct arena *arena, const struct node **out)
{
    struct weir_rights_answer *answer = NULL;
    unsigned http = 0;
    if (!form->failed && buf_append(&form->text, "", 1) == STATUS_OK &&
        weir_rights(program->client, (const char *)form->text.data, program->timeout_ms, &answer,
                    &(struct weir_error){0}) == WEIR_OK &&
        node_parse(arena, arena_copy(arena, bytes_of_string(answer->json)), 32, out,
                   &(struct error){0}) == STATUS_OK) {
        http = answer->http;
    }
    weir_rights_answer_free(answer);
    buf_release(&form->text);
    return http;
}

const struct node *iam_policies_of(const struct program *program, const struct who *who,
                                   struct arena *arena)
{
    struct form_text form = {0};
    const struct node *root = NULL;
    form_add(&form, "Action", "ShowPolicies");
    form_add(&form, "Kind", who->kind);
    form_add(&form, who->parameter, who->name);
    return ask_quietly(program, &form, arena, &root) == 200 ? node_get(root, "Policies") : NULL;
}

/* A caller may attach a policy without permission to read it, so only a 404 says that it is missing. */
static int check_policy(struct program *program, struct arena *arena, char arn[704])
{
    struct form_text form = {0};
    const struct node *root;
    int code = find_policy(program, arena, program->policy, arn);
    bool is_missing = arn[0] == '\0';
    if (strcmp(arn, program->policy) == 0) {
        form_add(&form, "Action", "GetPolicy");
        form_add(&form, "PolicyArn", arn);
        is_missing = ask_quietly(program, &form, arena, &root) == 404;
    }
    return code == EXIT_CODE_OK && is_missing
               ? program_fail(program, WEIR_NOT_FOUND, "there is no policy %s", program->policy)
               : code;
}

/* Each --allow VERB:NAME. */
static int allow_all(struct program *program, const char *user, bool is_dry_run,
                     struct arena *arena)
{
    const char *app = program->app, *grant;
    bool has_read = false;
    int code = EXIT_CODE_OK;
    for (size_t i = 0;
         code == EXIT_CODE_OK && (grant = args_given(&program->args, "--allow", i)) != NULL; i++) {
        const char *colon = strchr(grant, ':');
        if (colon == NULL) {
            return program_fail(program, WEIR_INVALID,
                                "--allow takes VERB:NAME, such as put:orders, not '%s'", grant);
        }
        const char *words[] = {
            user, (const char *)arena_copy(arena, bytes_of(grant, (size_t)(colon - grant))).data,
            colon + 1};
        if (arena->failed) {
            return program_fail(program, WEIR_NO_MEMORY, "out of memory");
        }
        program->app = strcmp(words[1], "read") == 0 ? app : NULL;
        has_read |= program->app != NULL;
        code = iam_allow(program, words, is_dry_run);
        program->app = app;
    }
    return code == EXIT_CODE_OK && app != NULL && !has_read
               ? program_fail(program, WEIR_INVALID, "--app needs --allow read:STREAM")
               : code;
}

static int create_user(struct program *program, const char *name, struct arena *arena)
{
    struct form_text form = {0};
    const struct node *root;
    const struct who who = {"User", "UserName", name};
    if (!program->no_policy && iam_policies_of(program, &who, arena) != NULL) {
        return EXIT_CODE_OK; /* it exists */
    }
    form_begin(&form, "Create", &who, "");
    return iam_ask(program, &form, arena, &root);
}

unsigned iam_try_create_user(const struct program *program, const char *name)
{
    AUTO(arena_release) struct arena arena = {0};
    struct form_text form = {0};
    const struct node *root;
    form_begin(&form, "Create", &(struct who){"User", "UserName", name}, "");
    return ask_quietly(program, &form, &arena, &root);
}

int iam_make_user(struct program *program, const char *name)
{
    AUTO(arena_release) struct arena arena = {0};
    char arn[704] = "", user[256];
    bool json = program->json;
    (void)snprintf(user, sizeof(user), "user/%s", name); /* "certificates" alone means the group */
    program->json = false;
    int code = allow_all(program, user, true, &arena);
    if (code == EXIT_CODE_OK && program->policy != NULL) {
        code = check_policy(program, &arena, arn);
    }
    if (code == EXIT_CODE_OK && (program->policy != NULL || program->no_policy ||
                                 args_given(&program->args, "--allow", 0) != NULL)) {
        code = create_user(program, name, &arena);
    }
    if (code == EXIT_CODE_OK && program->policy != NULL) {
        code = run_iam_attach(program, (const char *[]){user, arn});
    }
    code = code == EXIT_CODE_OK ? allow_all(program, user, false, &arena) : code;
    program->json = json;
    return code;
}
