#include "lib/iam/cases.h"

#include <stdio.h>

#include "lib/iam/internal.h"

enum { DEPTH_MAX = 16, POLICIES_MAX = 32 };

struct run {
    struct arena arena; /* the file's */
    struct bytes account;
    const struct node *policies;
    struct buf *out;
    struct iam_tally *tally;
    struct error *error;
};

struct one_case {
    const struct node *node;
    struct arena arena;
    struct bytes id;
    struct iam_caller caller;
    struct iam_policy *compiled[POLICIES_MAX];
    size_t compiled_count;
    struct iam_fact *facts;
};

#define INVALID(run, one, format, ...)                                                    \
    error_set((run)->error, STATUS_INVALID, "case %.*s: " format, PRINT_BYTES((one)->id), \
              __VA_ARGS__)

static struct bytes text_of(const struct node *of, const char *name, const char *otherwise)
{
    const struct node *node = node_get(of, name);
    return node == NULL ? bytes_of_string(otherwise) : node->text;
}

/* ---- the caller ---- */

static bool starts(struct bytes text, const char *with, struct bytes *out_rest)
{
    size_t size = strlen(with);
    if (text.size < size || memcmp(text.data, with, size) != 0) {
        return false;
    }
    *out_rest = bytes_of(text.data + size, text.size - size);
    return true;
}

/* "root", "user/ann", "assumed-role/reader/job1". */
NODISCARD static enum status read_caller(struct run *run, struct one_case *one)
{
    struct bytes who = text_of(one->node, "principal", "root"), rest;
    struct iam_caller *caller = &one->caller;
    caller->account = run->account;
    const char *service = "iam";
    if (starts(who, "user/", &rest) && rest.size > 0) {
        const uint8_t *slash = memrchr(rest.data, '/', rest.size);
        caller->kind = IAM_USER;
        caller->name =
            slash == NULL ? rest : bytes_of(slash + 1, (size_t)(rest.data + rest.size - slash) - 1);
    } else if (starts(who, "assumed-role/", &rest) && rest.size > 0 &&
               memchr(rest.data, '/', rest.size) != NULL) {
        struct bytes role = {
            rest.data, (size_t)((const uint8_t *)memchr(rest.data, '/', rest.size) - rest.data)};
        service = "sts";
        caller->kind = IAM_ASSUMED;
        caller->role = arena_format(&one->arena, "arn:aws:iam::%.*s:role/%.*s",
                                    PRINT_BYTES(run->account), PRINT_BYTES(role));
    } else if (!bytes_equal(who, bytes_of_string("root"))) {
        return INVALID(run, one,
                       "the principal \"%.*s\" is neither root, user/NAME nor "
                       "assumed-role/ROLE/SESSION",
                       PRINT_BYTES(who));
    }
    caller->arn = arena_format(&one->arena, "arn:aws:%s::%.*s:%.*s", service,
                               PRINT_BYTES(run->account), PRINT_BYTES(who));
    return one->arena.failed ? STATUS_NO_MEMORY : STATUS_OK;
}

/* ---- policies ---- */

NODISCARD static enum status compile_one(struct run *run, struct one_case *one,
                                         const struct node *name, enum iam_kind kind)
{
    struct error inner;
    const struct node *document = NULL;
    NODE_FOR_EACH(policy, run->policies)
    {
        document = bytes_equal(policy->name, name->text) ? policy : document;
    }
    if (document == NULL || one->compiled_count == POLICIES_MAX) {
        return INVALID(run, one, "there is no policy \"%.*s\", or there are too many",
                       PRINT_BYTES(name->text));
    }
    enum status status =
        iam_compile(document->text, kind, &one->compiled[one->compiled_count], &inner);
    if (status != STATUS_OK) {
        return INVALID(run, one, "policy %.*s: %s", PRINT_BYTES(name->text), inner.text);
    }
    one->compiled_count++;
    return STATUS_OK;
}

NODISCARD static enum status compile_all(struct run *run, struct one_case *one,
                                         struct iam_policies *out)
{
    static const struct {
        const char *name;
        enum iam_kind kind;
    } lists[IAM_SOURCES] = {
        [IAM_OF_ENDPOINT] = {"endpoint", IAM_ENDPOINT},
        [IAM_OF_RESOURCE] = {"resource", IAM_RESOURCE},
        [IAM_OF_IDENTITY] = {"identity", IAM_INLINE},
        [IAM_OF_BOUNDARY] = {"boundary", IAM_INLINE},
        [IAM_OF_SESSION] = {"session", IAM_INLINE},
    };
    for (unsigned i = 0; i < IAM_SOURCES; i++) {
        const struct node *list = node_get(one->node, lists[i].name);
        size_t from = one->compiled_count;
        for (const struct node *name = node_items(list); name != NULL;
             name = list->kind == NODE_LIST ? name->next : NULL) {
            enum status status = compile_one(run, one, name, lists[i].kind);
            if (status != STATUS_OK) {
                return status;
            }
        }
        out->of[i].policies = (const struct iam_policy *const *)one->compiled + from;
        out->of[i].count = one->compiled_count - from;
    }
    return STATUS_OK;
}

/* ---- the question ---- */

NODISCARD static enum status read_facts(struct run *run, struct one_case *one,
                                        struct iam_question *out)
{
    const struct node *context = node_get(one->node, "context");
    size_t count = context == NULL ? 0 : context->count;
    struct iam_fact *facts = arena_take(&one->arena, (count + 1) * sizeof(*facts));
    if (facts == NULL) {
        return STATUS_NO_MEMORY;
    }
    out->facts = facts;
    NODE_FOR_EACH(key, context)
    {
        struct iam_fact *fact = &facts[out->fact_count++];
        uint32_t values = key->kind == NODE_LIST ? key->count : 1;
        struct bytes *texts = arena_take(&one->arena, (values + 1) * sizeof(*texts));
        fact->key = iam_key_find(key->name, &fact->tag);
        if (fact->key == IAM_KEYS) {
            return INVALID(run, one, "the condition key %.*s is not known here",
                           PRINT_BYTES(key->name));
        }
        if (texts == NULL) {
            return STATUS_NO_MEMORY;
        }
        fact->values = texts;
        fact->count = values;
        const struct node *value = node_items(key);
        for (uint32_t i = 0; i < values; i++, value = value->next) {
            texts[i] = value->text;
        }
    }
    return STATUS_OK;
}

/* ---- lines ---- */

NODISCARD static enum status say(struct run *run, struct one_case *one, const char *decision,
                                 const char *why)
{
    struct bytes expect = text_of(one->node, "expect", decision);
    struct bytes reason = text_of(one->node, "why", why);
    bool is_right = bytes_equal(expect, bytes_of_string(decision)) &&
                    (why[0] == '\0' || bytes_equal(reason, bytes_of_string(why)));
    struct bytes line =
        is_right ? arena_format(&one->arena, "%.*s %s%s%s\n", PRINT_BYTES(one->id), decision,
                                why[0] == '\0' ? "" : " ", why)
                 : arena_format(&one->arena, "%.*s %s%s%s, but expected was %.*s %.*s\n",
                                PRINT_BYTES(one->id), decision, why[0] == '\0' ? "" : " ", why,
                                PRINT_BYTES(expect), PRINT_BYTES(reason));
    run->tally->cases++;
    run->tally->wrong += !is_right;
    return one->arena.failed ? STATUS_NO_MEMORY : buf_append(run->out, line.data, line.size);
}

/* Whether a document may be stored. */
NODISCARD static enum status run_store(struct run *run, struct one_case *one,
                                       const struct node *document)
{
    struct error fault;
    struct iam_policy *policy = NULL;
    enum iam_kind kind;
    struct bytes name = text_of(one->node, "kind", "managed");
    if (!iam_kind_find(name, &kind)) {
        return INVALID(run, one, "there is no kind \"%.*s\" of policies", PRINT_BYTES(name));
    }
    enum status status = iam_compile(document->text, kind, &policy, &fault);
    if (status == STATUS_NO_MEMORY) {
        return status;
    }
    struct bytes unknown = status == STATUS_OK ? iam_unknown_action(policy) : (struct bytes){0};
    fault.text[0] = status == STATUS_OK ? '\0' : fault.text[0];
    if (unknown.size > 0) {
        (void)snprintf(fault.text, sizeof(fault.text), "no operation is called %.*s",
                       PRINT_BYTES(unknown));
    }
    iam_policy_free(policy);
    return say(run, one, status == STATUS_OK ? "keep" : "refuse", fault.text);
}

NODISCARD static enum status run_decision(struct run *run, struct one_case *one)
{
    struct iam_policies policies;
    struct iam_question question = {.caller = &one->caller,
                                    .action = text_of(one->node, "action", ""),
                                    .resource = text_of(one->node, "on", "*")};
    enum status status = read_caller(run, one);
    if (status == STATUS_OK) {
        status = compile_all(run, one, &policies);
    }
    if (status == STATUS_OK) {
        status = read_facts(run, one, &question);
    }
    if (status == STATUS_OK) {
        char why[IAM_WHY_BYTES];
        struct iam_decision decision = iam_decide(&policies, &question);
        iam_why_text(&decision, why);
        status = say(run, one, decision.is_allowed ? "allow" : "deny", why);
    }
    for (size_t i = 0; i < one->compiled_count; i++) {
        iam_policy_free(one->compiled[i]);
    }
    return status;
}

static enum status run_case(struct run *run, const struct node *node)
{
    char number[16];
    (void)snprintf(number, sizeof(number), "%u", run->tally->cases + 1);
    struct one_case one = {.node = node, .id = text_of(node, "id", number)};
    const struct node *document = node_get(node, "store");
    enum status status;
    if (document == NULL && node_get(node, "action") == NULL) {
        status = INVALID(run, &one, "%s", "there is neither an action nor a document to store");
    } else {
        status = document != NULL ? run_store(run, &one, document) : run_decision(run, &one);
    }
    arena_release(&one.arena);
    return status;
}

enum status iam_run_cases(struct bytes file, struct buf *out, struct iam_tally *tally,
                          struct error *error)
{
    struct run run = {.out = out, .tally = tally, .error = error};
    const struct node *root = NULL;
    if (file.size >= 3 && memcmp(file.data, "\xef\xbb\xbf", 3) == 0) {
        file = bytes_of(file.data + 3, file.size - 3); /* as some editors save files */
    }
    enum status status = node_parse(&run.arena, file, DEPTH_MAX, &root, error);
    if (status == STATUS_OK) {
        const struct node *cases = node_get(root, "cases");
        run.account = text_of(root, "account", "000000000000");
        run.policies = node_get(root, "policies");
        if (cases == NULL || cases->kind != NODE_LIST) {
            status = error_set(error, STATUS_INVALID, "there is no list \"cases\"");
        }
        NODE_FOR_EACH(one, cases)
        {
            status = status == STATUS_OK ? run_case(&run, one) : status;
        }
    }
    arena_release(&run.arena);
    return status;
}
