/* Policies within a user, group or role, and those that are attached to them. */
#include <string.h>

#include "controller/gateway/iam/internal.h"
#include "lib/access/implied.h"

enum {
    ATTACHED_MAX = 10,
    /* Characters of the inline policies that weirctl may give a user or group. `iam allow` writes one
     * for each stream, and AWS's quota for a user would be full after the first. */
    NATIVE_INLINE_MAX = 18432,
};

/* ---- documents of a row ---- */

const Weir__RightsDocument *document_find(const Weir__RightsRow *row, const char *name)
{
    for (size_t i = 0; i < row->n_documents; i++) {
        if (strcmp(row->documents[i]->name, name) == 0) {
            return row->documents[i];
        }
    }
    return NULL;
}

void document_remove(struct iam_call *call, Weir__RightsRow *row, const char *name)
{
    Weir__RightsDocument **kept = arena_take(call->arena, (row->n_documents + 1) * sizeof(*kept));
    size_t count = 0;
    for (size_t i = 0; kept != NULL && i < row->n_documents; i++) {
        if (strcmp(row->documents[i]->name, name) != 0) {
            kept[count++] = row->documents[i];
        }
    }
    if (kept != NULL) {
        row->documents = kept;
        row->n_documents = count;
    }
}

void document_put(struct iam_call *call, Weir__RightsRow *row, const char *name, const char *text)
{
    Weir__RightsDocument *document = arena_take(call->arena, sizeof(*document));
    Weir__RightsDocument **list = arena_take(call->arena, (row->n_documents + 2) * sizeof(*list));
    if (document == NULL || list == NULL) {
        return;
    }
    document_remove(call, row, name);
    weir__rights_document__init(document);
    document->name = (char *)(uintptr_t)name;
    document->text = (char *)(uintptr_t)text;
    document->created_ms = call->by.now_ms;
    list[0] = document;
    if (row->n_documents > 0) {
        memcpy(list + 1, row->documents, row->n_documents * sizeof(*list));
    }
    row->documents = list;
    row->n_documents++;
}

/* ---- inline policies ---- */

/* Whether it is named as `weirctl iam allow` names its policies, or is that of the upgrade. */
static bool is_grant(const Weir__RightsDocument *document)
{
    static const char *const starts[] = {
        "put-",       "read-", "manage-", "send=",    "receive=",    "publish=",
        "subscribe=", "use=",  "invoke=", "deliver=", IMPLIED_POLICY};
    for (size_t i = 0; i < sizeof(starts) / sizeof(starts[0]); i++) {
        if (strncmp(document->name, starts[i], strlen(starts[i])) == 0) {
            return true;
        }
    }
    return false;
}

/* Grants have a quota of their own, so that they leave AWS's to the other policies. The first
 * document is the new one, which counts for AWS's quota if it came through AWS's API. */
static bool fits(struct iam_call *call, const Weir__RightsRow *row)
{
    size_t of_grants = 0, of_others = 0;
    for (size_t i = 0; i < row->n_documents; i++) {
        *(is_grant(row->documents[i]) ? &of_grants : &of_others) +=
            iam_characters(bytes_of_string(row->documents[i]->text));
    }
    bool adds_grant = row->n_documents > 0 && is_grant(row->documents[0]);
    size_t most = NATIVE_INLINE_MAX, characters = adds_grant ? of_grants : of_others;
    if (!call->answer.is_json && characters <= most) {
        most = kind_facts[row->kind].inline_max;
        characters =
            of_others + (adds_grant ? iam_characters(bytes_of_string(row->documents[0]->text)) : 0);
    }
    return characters <= most ||
           refuse(call, 409, "LimitExceeded", "Maximum policy size of %zu bytes exceeded for %s %s",
                  most, kind_facts[row->kind].lower, row->name);
}

void put_inline(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *old = named_row(call, of);
    const char *name = parameter(call, "PolicyName"), *text;
    if (old == NULL || !read_document(call, "PolicyDocument", IAM_INLINE, &text)) {
        return;
    }
    if (name[0] == '\0' || strlen(name) > 128) {
        (void)refuse(call, 400, "ValidationError", "PolicyName has 1 to 128 characters.");
        return;
    }
    Weir__RightsRow *row = change_row(call, old);
    if (row != NULL) {
        document_put(call, row, name, text);
        (void)fits(call, row);
    }
}

static const Weir__RightsDocument *named_document(struct iam_call *call, const Weir__RightsRow *row)
{
    const char *name = parameter(call, "PolicyName");
    const Weir__RightsDocument *found = document_find(row, name);
    if (found == NULL) {
        (void)refuse(call, 404, "NoSuchEntity", "The %s policy with name %.128s cannot be found.",
                     kind_facts[row->kind].lower, name);
    }
    return found;
}

void get_inline(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *row = named_row(call, of);
    const Weir__RightsDocument *document = row == NULL ? NULL : named_document(call, row);
    if (document != NULL) {
        answer_text(&call->answer, kind_facts[of].parameter, row->name);
        answer_text(&call->answer, "PolicyName", document->name);
        answer_document(&call->answer, "PolicyDocument", document->text);
    }
}

void delete_inline(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *old = named_row(call, of);
    const Weir__RightsDocument *document = old == NULL ? NULL : named_document(call, old);
    Weir__RightsRow *row = document == NULL ? NULL : change_row(call, old);
    if (row != NULL) {
        document_remove(call, row, document->name);
    }
}

void list_inline(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *row = named_row(call, of);
    struct page page;
    if (row == NULL || !page_begin(call, &page)) {
        return;
    }
    answer_list(&call->answer, "PolicyNames");
    for (size_t i = 0; i < row->n_documents; i++) {
        if (page_takes_at(call, &page, i)) {
            answer_text(&call->answer, NULL, row->documents[i]->name);
        }
    }
    answer_end(&call->answer);
    page_end(call, &page);
}

/* ---- attached policies ---- */

void attach(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *old = named_row(call, of);
    const char *arn = parameter(call, "PolicyArn");
    if (old == NULL || !policy_is_there(call, arn)) {
        return;
    }
    Weir__RightsRow *row = change_row(call, old);
    if (row == NULL) {
        return;
    }
    texts_add(call, &row->attached, &row->n_attached, arn);
    if (row->n_attached > ATTACHED_MAX) {
        (void)refuse(call, 409, "LimitExceeded", "Cannot exceed quota for PoliciesPer%s: %d",
                     kind_facts[of].name, ATTACHED_MAX);
    }
}

void detach(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *old = named_row(call, of);
    const char *arn = parameter(call, "PolicyArn");
    if (old == NULL) {
        return;
    }
    if (!texts_have(old->attached, old->n_attached, arn)) {
        (void)refuse(call, 404, "NoSuchEntity", "Policy %.600s was not found.", arn);
        return;
    }
    Weir__RightsRow *row = change_row(call, old);
    if (row != NULL) {
        texts_remove(call, &row->attached, &row->n_attached, arn);
    }
}

static void tell_attachment(struct iam_call *call, const char *arn)
{
    answer_object(&call->answer, NULL);
    answer_text(&call->answer, "PolicyName", strrchr(arn, '/') + 1);
    answer_text(&call->answer, "PolicyArn", arn);
    answer_end(&call->answer);
}

void tell_attached(struct iam_call *call, const char *list, const Weir__RightsRow *row)
{
    answer_list(&call->answer, list);
    for (size_t i = 0; i < row->n_attached; i++) {
        tell_attachment(call, row->attached[i]);
    }
    answer_end(&call->answer);
}

static bool path_begins_with(const char *arn, const char *prefix)
{
    const char *path = strchr(arn, '/');
    size_t size = strlen(prefix);
    return size <= (size_t)(strrchr(arn, '/') + 1 - path) && strncmp(path, prefix, size) == 0;
}

void list_attached(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *row = named_row(call, of);
    const char *prefix = parameter(call, "PathPrefix");
    struct page page;
    if (row == NULL || !page_begin(call, &page)) {
        return;
    }
    answer_list(&call->answer, "AttachedPolicies");
    for (size_t i = 0; i < row->n_attached; i++) {
        if (path_begins_with(row->attached[i], prefix) && page_takes_at(call, &page, i)) {
            tell_attachment(call, row->attached[i]);
        }
    }
    answer_end(&call->answer);
    page_end(call, &page);
}

/* ---- all policies of a user, group or role ---- */

static void each_own_policy(struct iam_call *call, const Weir__RightsRow *row,
                            void (*visit)(void *context, const char *name, const char *text),
                            void *context)
{
    for (size_t i = 0; i < row->n_attached; i++) {
        const struct rights_builtin *builtin = rights_builtin(row->attached[i]);
        const char *name = rights_policy_name(row->attached[i]);
        const Weir__RightsRow *policy =
            builtin != NULL || name == NULL ? NULL : rights_find(call->rights, POLICY, name);
        if (builtin != NULL) {
            visit(context, builtin->name, builtin->text);
        } else if (policy != NULL && policy->n_documents > 0) {
            visit(context, policy->name, policy->documents[0]->text);
        }
    }
    for (size_t i = 0; i < row->n_documents; i++) {
        visit(context, row->documents[i]->name, row->documents[i]->text);
    }
}

void each_policy(struct iam_call *call, const Weir__RightsRow *row,
                 void (*visit)(void *context, const char *name, const char *text), void *context)
{
    each_own_policy(call, row, visit, context);
    for (size_t i = 0; i < row->n_groups; i++) {
        const Weir__RightsRow *group = rights_find(call->rights, GROUP, row->groups[i]);
        if (group != NULL) {
            each_own_policy(call, group, visit, context);
        }
    }
}

static void show_document(void *context, const char *name, const char *text)
{
    struct iam_call *call = context;
    answer_object(&call->answer, NULL);
    answer_text(&call->answer, "PolicyName", name);
    answer_text(&call->answer, "PolicyDocument", text);
    answer_end(&call->answer);
}

void show_policies(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const char *kind = parameter(call, "Kind");
    of = strcmp(kind, "Group") == 0 ? GROUP : strcmp(kind, "Role") == 0 ? ROLE : of;
    const Weir__RightsRow *row = named_row(call, of);
    if (row != NULL) {
        answer_list(&call->answer, "Policies");
        each_policy(call, row, show_document, call);
        answer_end(&call->answer);
    }
}
