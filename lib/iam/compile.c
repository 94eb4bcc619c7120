#include <stdlib.h>

#include "lib/iam/internal.h"

enum { STATEMENTS_MAX = 100, DEPTH_MAX = 8 };

static const struct kind {
    const char *name;
    size_t characters; /* as AWS counts them: without blanks */
    bool has_principal, needs_resource, is_lenient;
} kinds[IAM_KINDS] = {
    [IAM_MANAGED] = {"managed", 6144, false, true, false},
    [IAM_INLINE] = {"inline", 10240, false, true, false},
    [IAM_SESSION] = {"session", 2048, false, true, false},
    [IAM_RESOURCE] = {"resource", 20480, true, false, false},
    [IAM_TRUST] = {"trust", 4096, true, false, false},
    [IAM_ENDPOINT] = {"endpoint", 20480, true, true, false},
    [IAM_STORED] = {"stored", 65536, true, false, true},
    [IAM_KEY_POLICY] = {"key", 32768, true, false, false},
};

struct compiling {
    struct arena *arena;
    const struct kind *kind;
    bool has_variables;
    bool is_whole; /* statements about other services count as ours */
    struct iam_policy *policy;
    struct error *error;
};

bool iam_kind_find(struct bytes name, enum iam_kind *out)
{
    for (unsigned i = 0; i < IAM_KINDS; i++) {
        if (bytes_equal(name, bytes_of_string(kinds[i].name))) {
            *out = (enum iam_kind)i;
            return true;
        }
    }
    return false;
}

static bool is_of_resource(const struct compiling *c)
{
    return c->kind == &kinds[IAM_RESOURCE] || c->kind == &kinds[IAM_KEY_POLICY];
}

#define INVALID(c, ...) error_set((c)->error, STATUS_INVALID, __VA_ARGS__)

/* ---- lists of patterns ---- */

/* "*", or SERVICE:NAME. */
static bool is_action(struct bytes text)
{
    size_t colons = 0;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i], lower = folded(c);
        colons += c == ':';
        if (!(lower >= 'a' && lower <= 'z') && !(c >= '0' && c <= '9') && c != ':' && c != '*' &&
            c != '?' && c != '-') {
            return false;
        }
    }
    return (text.size == 1 && text.data[0] == '*') ||
           (colons == 1 && text.data[0] != ':' && text.data[text.size - 1] != ':');
}

enum { ARN_COLONS = 5 };

/* Colons within a variable are its own. */
static size_t count_colons(struct bytes text)
{
    size_t colons = 0, depth = 0;
    for (size_t i = 0; i < text.size; i++) {
        depth += text.data[i] == '{';
        depth -= text.data[i] == '}' && depth > 0;
        colons += text.data[i] == ':' && depth == 0;
    }
    return colons;
}

/* Six parts, or "*". */
static bool is_resource(struct bytes text)
{
    return (text.size == 1 && text.data[0] == '*') ||
           (count_colons(text) >= ARN_COLONS && memcmp(text.data, "arn:", 4) == 0);
}

/* In an identity-based policy, "arn:aws:kinesis:*" is short for "arn:aws:kinesis:*:*:*". A queue's
 * policy may name it by the path of its URL, /ACCOUNT/NAME. */
static struct bytes complete_arn(const struct compiling *c, struct bytes text)
{
    enum { ACCOUNT_DIGITS = 12, NAME_AT = ACCOUNT_DIGITS + 2 };
    size_t colons = count_colons(text);
    if (is_of_resource(c) && text.size > NAME_AT && text.data[0] == '/' &&
        text.data[NAME_AT - 1] == '/') {
        const char *path = (const char *)text.data;
        return arena_format(c->arena, "arn:aws:sqs:*:%.*s:%.*s", ACCOUNT_DIGITS, path + 1,
                            (int)(text.size - NAME_AT), path + NAME_AT);
    }
    if (c->kind->has_principal || colons == 0 || colons >= ARN_COLONS || text.size < 2 ||
        memcmp(text.data + text.size - 2, ":*", 2) != 0) {
        return text;
    }
    struct bytes whole = arena_format(c->arena, "%.*s%.*s", (int)text.size, (const char *)text.data,
                                      (int)(2 * (ARN_COLONS - colons)), ":*:*:*:*");
    return whole.data == NULL ? text : whole;
}

NODISCARD static enum status compile_patterns(struct compiling *c, const struct node *node,
                                              struct template_rules rules, struct patterns *out)
{
    bool is_list = node->kind == NODE_LIST, is_of_actions = rules.is_folded;
    uint32_t count = is_list ? node->count : 1;
    struct template *patterns = arena_take(c->arena, (count + 1) * sizeof(*patterns));
    if (patterns == NULL) {
        return STATUS_NO_MEMORY;
    }
    if (count == 0) {
        return INVALID(c, "%.*s is empty", PRINT_BYTES(node->name));
    }
    const struct node *one = node_items(node);
    for (uint32_t i = 0; i < count && one != NULL; i++, one = one->next) {
        if (one->kind != NODE_STRING) {
            return INVALID(c, "%.*s is a text or a list of texts", PRINT_BYTES(node->name));
        }
        if (is_of_actions && !is_action(one->text)) {
            return INVALID(c, "\"%.*s\" is no action: write SERVICE:NAME, or *",
                           PRINT_BYTES(one->text));
        }
        struct bytes text = is_of_actions ? one->text : complete_arn(c, one->text);
        enum status status = template_compile(c->arena, text, rules, &patterns[i], c->error);
        if (status != STATUS_OK) {
            return status;
        }
    }
    out->patterns = patterns;
    out->count = count;
    return STATUS_OK;
}

/* Exactly one of the two, or neither when there need be none. */
NODISCARD static enum status choose(struct compiling *c, const struct node *statement,
                                    const char *name, const char *negated, bool is_needed,
                                    const struct node **out, bool *out_negated)
{
    const struct node *plain = node_get(statement, name), *other = node_get(statement, negated);
    *out = plain != NULL ? plain : other;
    *out_negated = other != NULL;
    if (plain != NULL && other != NULL) {
        return INVALID(c, "there are both %s and %s", name, negated);
    }
    if (plain == NULL && other == NULL && is_needed) {
        return INVALID(c, "there is neither %s nor %s", name, negated);
    }
    return STATUS_OK;
}

NODISCARD static enum status compile_actions(struct compiling *c, const struct node *statement,
                                             struct statement *out)
{
    const struct node *node;
    enum status status =
        choose(c, statement, "Action", "NotAction", true, &node, &out->actions.is_negated);
    if (status == STATUS_OK) {
        struct template_rules rules = {.is_wild = true, .is_folded = true};
        status = compile_patterns(c, node, rules, &out->actions);
    }
    if (status != STATUS_OK) {
        return status;
    }
    out->is_ours = out->actions.is_negated || c->is_whole;
    const struct node *one = node_items(node);
    for (uint32_t i = 0; i < out->actions.count; i++, one = one->next) {
        int about = actions_about(&out->actions.patterns[i]);
        out->is_ours = out->is_ours || about == ACTIONS_SOME;
        out->is_new = out->is_new || about == ACTIONS_NEW;
        if (about == ACTIONS_TYPO && c->policy->unknown_action.size == 0) {
            c->policy->unknown_action = one->text;
            c->policy->unknown_in = out;
        }
    }
    out->is_new = out->is_new && !out->is_ours;
    out->is_ours = out->is_ours || out->is_new;
    return STATUS_OK;
}

NODISCARD static enum status compile_resources(struct compiling *c, const struct node *statement,
                                               struct statement *out)
{
    const struct node *node;
    enum status status = choose(c, statement, "Resource", "NotResource", c->kind->needs_resource,
                                &node, &out->resources.is_negated);
    if (status != STATUS_OK || node == NULL || !out->is_ours) {
        return status;
    }
    for (const struct node *one = node_items(node); one != NULL;
         one = node->kind == NODE_LIST ? one->next : NULL) {
        if (!is_resource(complete_arn(c, one->text)) && !c->kind->is_lenient) {
            return INVALID(c,
                           "the resource \"%.*s\" is neither * nor an ARN of six parts, "
                           "arn:aws:SERVICE:REGION:ACCOUNT:NAME",
                           PRINT_BYTES(one->text));
        }
    }
    struct template_rules rules = {.is_wild = true, .has_variables = c->has_variables};
    return compile_patterns(c, node, rules, &out->resources);
}

/* ---- principals ---- */

static bool is_digits(struct bytes text)
{
    size_t digits = 0;
    while (digits < text.size && text.data[digits] >= '0' && text.data[digits] <= '9') {
        digits++;
    }
    return digits == text.size;
}

/* "*", an account, or an ARN without patterns. */
static bool is_principal(struct bytes text)
{
    bool has_pattern = text.size > 0 && (memchr(text.data, '*', text.size) != NULL ||
                                         memchr(text.data, '?', text.size) != NULL);
    return (text.size == 1 && text.data[0] == '*') || (text.size == 12 && is_digits(text)) ||
           (!has_pattern && text.size > 8 && memcmp(text.data, "arn:aws:", 8) == 0);
}

/* Those under "AWS". Canonical users are nobody here. */
NODISCARD static enum status take_principals(struct compiling *c, const struct node *node,
                                             struct statement *out)
{
    uint32_t count = node->kind == NODE_LIST ? node->count : 1;
    struct bytes *principals = arena_take(c->arena, (count + 1) * sizeof(*principals));
    if (principals == NULL) {
        return STATUS_NO_MEMORY;
    }
    const struct node *one = node_items(node);
    for (uint32_t i = 0; i < count; i++, one = one->next) {
        if (one->kind != NODE_STRING || !is_principal(one->text)) {
            return INVALID(
                c,
                "the principal \"%.*s\" is neither *, an account nor an ARN: wildcards within "
                "names are not supported",
                PRINT_BYTES(one->text));
        }
        principals[i] = one->text;
    }
    out->principals = principals;
    out->principal_count = count;
    return STATUS_OK;
}

NODISCARD static enum status compile_principal(struct compiling *c, const struct node *statement,
                                               struct statement *out)
{
    const struct node *node;
    enum status status =
        choose(c, statement, "Principal", "NotPrincipal",
               c->kind->has_principal && !c->kind->is_lenient, &node, &out->names_others);
    if (status != STATUS_OK || node == NULL) {
        return status;
    }
    if (!c->kind->has_principal) {
        return INVALID(c, "a policy of a user, group, role or session has no Principal: it is for "
                          "whom it is attached to");
    }
    if (out->names_others && !out->denies) {
        return INVALID(c, "NotPrincipal with Allow would let in everybody else");
    }
    out->has_principal = true;
    out->is_of_trust = c->kind == &kinds[IAM_TRUST];
    if (node->kind == NODE_STRING && node->text.size == 1 && node->text.data[0] == '*') {
        return take_principals(c, node, out);
    }
    if (node->kind != NODE_OBJECT || node->count == 0) {
        return INVALID(c, "Principal is * or {\"AWS\": ARN}");
    }
    NODE_FOR_EACH(one, node)
    {
        static const char *const types[] = {"AWS", "Service", "Federated", "CanonicalUser"};
        size_t type = 0;
        while (type < 4 && !bytes_equal(one->name, bytes_of_string(types[type]))) {
            type++;
        }
        if (type == 4) {
            return INVALID(c, "%.*s is no kind of principal", PRINT_BYTES(one->name));
        }
    }
    out->services = node_get(node, "Service");
    out->providers = node_get(node, "Federated");
    const struct node *ours = node_get(node, "AWS");
    return ours == NULL ? STATUS_OK : take_principals(c, ours, out);
}

/* ---- statements ---- */

NODISCARD static enum status check_elements(struct compiling *c, const struct node *statement)
{
    static const char *const elements[] = {"Sid",          "Effect",      "Principal",
                                           "NotPrincipal", "Action",      "NotAction",
                                           "Resource",     "NotResource", "Condition"};
    if (statement->kind != NODE_OBJECT) {
        return INVALID(c, "it is no object");
    }
    NODE_FOR_EACH(one, statement)
    {
        size_t i = 0, count = sizeof(elements) / sizeof(elements[0]);
        while (i < count && !bytes_equal(one->name, bytes_of_string(elements[i]))) {
            i++;
        }
        if (i == count) {
            return INVALID(c, "there is no element %.*s", PRINT_BYTES(one->name));
        }
    }
    return STATUS_OK;
}

/* Earlier releases stored statements about new actions without reading their resources and
 * conditions. One that turns out to be malformed must not take the rest of its policy with it. As an
 * Allow it allows nothing, and as a Deny it denies its actions everywhere. */
NODISCARD static enum status fail_closed(struct compiling *c, const struct node *node,
                                         struct statement *out)
{
    out->flaw = (const char *)arena_copy(c->arena, bytes_of_string(c->error->text)).data;
    out->is_ours = false;
    enum status status = compile_resources(c, node, out); /* as far as they did check */
    out->is_ours = out->denies;
    out->resources = (struct patterns){0};
    out->condition_count = 0;
    return status;
}

NODISCARD static enum status compile_statement(struct compiling *c, const struct node *node,
                                               struct statement *out)
{
    enum status status = c->kind->is_lenient ? STATUS_OK : check_elements(c, node);
    if (status != STATUS_OK) {
        return status;
    }
    const struct node *id = node_get(node, "Sid"), *effect = node_get(node, "Effect");
    struct bytes said =
        effect == NULL || effect->kind != NODE_STRING ? (struct bytes){0} : effect->text;
    out->denies = bytes_equal(said, bytes_of_string("Deny"));
    if (!out->denies && !bytes_equal(said, bytes_of_string("Allow"))) {
        return INVALID(c, "its Effect must be Allow or Deny");
    }
    out->source = node->source;
    out->id = id == NULL ? (struct bytes){0} : id->text;
    status = compile_actions(c, node, out);
    if (status == STATUS_OK) {
        status = compile_principal(c, node, out);
    }
    if (status != STATUS_OK) {
        return status;
    }
    status = compile_resources(c, node, out);
    if (status == STATUS_OK && out->is_ours) {
        status = conditions_compile(c->arena, node_get(node, "Condition"), c->has_variables, out,
                                    c->error);
    }
    bool may_be_old = out->is_new && !is_of_resource(c);
    return status == STATUS_INVALID && may_be_old ? fail_closed(c, node, out) : status;
}

/* "Statement 2 (NoDelete): ..." */
static void say_where(struct compiling *c, uint32_t number, struct bytes id)
{
    struct error inner = *c->error;
    status_ignore(error_set(c->error, inner.status, "Statement %u%s%.*s%s: %s", number,
                            id.size > 0 ? " (" : "", (int)(id.size > 40 ? 40 : id.size),
                            (const char *)id.data, id.size > 0 ? ")" : "", inner.text),
                  "it is the caller's already");
}

NODISCARD static enum status compile_statements(struct compiling *c, const struct node *list)
{
    uint32_t count = list == NULL ? 0 : list->kind == NODE_LIST ? list->count : 1;
    if (count == 0) {
        return INVALID(c, "there is no Statement");
    }
    if (count > STATEMENTS_MAX) {
        return INVALID(c, "there are more than %d statements", STATEMENTS_MAX);
    }
    struct statement *statements = arena_take(c->arena, count * sizeof(*statements));
    if (statements == NULL) {
        return STATUS_NO_MEMORY;
    }
    const struct node *one = node_items(list);
    for (uint32_t i = 0; i < count; i++, one = one->next) {
        enum status status = compile_statement(c, one, &statements[i]);
        if (status == STATUS_INVALID && c->kind->is_lenient && !statements[i].denies) {
            statements[i] = (struct statement){.source = one->source};
        } else if (status != STATUS_OK) {
            const struct node *id = node_get(one, "Sid");
            if (status == STATUS_INVALID) {
                say_where(c, i + 1, id == NULL ? (struct bytes){0} : id->text);
            }
            return status;
        }
    }
    c->policy->statements = statements;
    c->policy->count = count;
    return STATUS_OK;
}

/* ---- documents ---- */

size_t iam_characters(struct bytes text)
{
    size_t count = 0;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        count += c != ' ' && c != '\n' && c != '\r' && c != '\t' && (c & 0xc0) != 0x80;
    }
    return count;
}

NODISCARD static enum status compile_root(struct compiling *c, const struct node *root)
{
    const struct node *version = node_get(root, "Version");
    if (root->kind != NODE_OBJECT) {
        return INVALID(c,
                       "a policy is an object: {\"Version\": \"2012-10-17\", \"Statement\": []}");
    }
    NODE_FOR_EACH(one, root)
    {
        if (node_get(root, "Statement") != one && version != one && node_get(root, "Id") != one &&
            !c->kind->is_lenient) {
            return INVALID(c, "there is no element %.*s", PRINT_BYTES(one->name));
        }
    }
    c->has_variables = version != NULL && bytes_equal(version->text, bytes_of_string("2012-10-17"));
    if (version != NULL && !c->has_variables &&
        !bytes_equal(version->text, bytes_of_string("2008-10-17")) && !c->kind->is_lenient) {
        return INVALID(c, "the Version must be 2012-10-17");
    }
    /* SQS leaves such a policy when its last statement is removed, and clients write it back. */
    const struct node *list = node_get(root, "Statement");
    bool is_empty = list == NULL || (list->kind == NODE_LIST && list->count == 0);
    return is_empty && version != NULL && is_of_resource(c) ? STATUS_OK
                                                            : compile_statements(c, list);
}

NODISCARD static enum status compile(struct bytes document, enum iam_kind kind, bool is_whole,
                                     struct iam_policy **out, struct error *error)
{
    struct arena arena = {0};
    struct compiling c = {
        .arena = &arena, .kind = &kinds[kind], .is_whole = is_whole, .error = error};
    const struct node *root = NULL;
    if (document.size > 4 * kinds[kind].characters ||
        iam_characters(document) > kinds[kind].characters) {
        return INVALID(&c, "it is longer than %zu characters", kinds[kind].characters);
    }
    c.policy = arena_take(&arena, sizeof(*c.policy));
    struct bytes text = arena_copy(&arena, document);
    enum status status =
        arena.failed ? STATUS_NO_MEMORY : node_parse(&arena, text, DEPTH_MAX, &root, error);
    if (status == STATUS_OK) {
        status = compile_root(&c, root);
    }
    if (status != STATUS_OK || arena.failed) {
        arena_release(&arena);
        return status != STATUS_OK && status != STATUS_NO_MEMORY
                   ? status
                   : error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    c.policy->arena = arena;
    *out = c.policy;
    return STATUS_OK;
}

enum status iam_compile(struct bytes document, enum iam_kind kind, struct iam_policy **out,
                        struct error *error)
{
    return compile(document, kind, false, out, error);
}

enum status iam_compile_whole(struct bytes document, enum iam_kind kind, struct iam_policy **out,
                              struct error *error)
{
    return compile(document, kind, true, out, error);
}

void iam_policy_free(struct iam_policy *policy)
{
    if (policy != NULL) {
        struct arena arena = policy->arena;
        arena_release(&arena);
    }
}

struct bytes iam_statement_text(const struct iam_policy *policy, uint32_t statement)
{
    return policy->statements[statement].source;
}

struct bytes iam_statement_id(const struct iam_policy *policy, uint32_t statement)
{
    return policy->statements[statement].id;
}

struct bytes iam_unknown_action(const struct iam_policy *policy)
{
    return policy->unknown_action;
}

const char *iam_flaw(const struct iam_policy *policy)
{
    for (uint32_t i = 0; i < policy->count; i++) {
        if (policy->statements[i].flaw != NULL) {
            return policy->statements[i].flaw;
        }
    }
    return NULL;
}

/* False: it is a pattern, or longer than any action's name. */
static bool read_name(const struct template *pattern, char out[128])
{
    for (uint32_t i = 0; i < pattern->count; i++) {
        if (i == 127 || pattern->tokens[i] >= TOKEN_ANY) {
            return false;
        }
        out[i] = (char)pattern->tokens[i];
    }
    out[pattern->count] = '\0';
    return true;
}

bool iam_is_in_scope(const struct iam_policy *policy,
                     enum iam_scope (*scope_of)(const char *action))
{
    for (uint32_t i = 0; i < policy->count; i++) {
        const struct patterns *actions = &policy->statements[i].actions;
        for (uint32_t k = 0; !actions->is_negated && k < actions->count; k++) {
            char name[128];
            if (read_name(&actions->patterns[k], name) &&
                !statement_is_in_scope(&policy->statements[i], scope_of(name),
                                       bytes_of_string(name))) {
                return false;
            }
        }
    }
    return true;
}
