/* weirctl iam allow, show, explain, check: verbs in place of actions. */
#include <stdio.h>
#include <string.h>

#include "apps/cli/iam/iam.h"

/* What people want to do with a stream, and what the clients that do it need (KPL, KCL, Flink, and
 * our own). */
static const struct verb {
    const char *name, *asked; /* the action by which it is explained */
    const char *stream, *consumer, *application, *cluster;
} verbs[] = {
    {"put", "kinesis:PutRecords",
     "\"kinesis:PutRecord\", \"kinesis:PutRecords\", \"kinesis:DescribeStream\", "
     "\"kinesis:DescribeStreamSummary\", \"kinesis:ListShards\"",
     NULL, NULL, "\"kms:GenerateDataKey\""},
    {"read", "kinesis:GetRecords",
     "\"kinesis:GetRecords\", \"kinesis:GetShardIterator\", \"kinesis:ListShards\", "
     "\"kinesis:DescribeStream\", \"kinesis:DescribeStreamSummary\", "
     "\"kinesis:RegisterStreamConsumer\", \"kinesis:ListStreamConsumers\"",
     "\"kinesis:SubscribeToShard\", \"kinesis:DescribeStreamConsumer\", "
     "\"kinesis:DeregisterStreamConsumer\"",
     "\"weir:*Application\"",
     "\"cloudwatch:PutMetricData\", \"weir:DescribeCluster\", \"kms:Decrypt\""},
    {"manage", "kinesis:UpdateShardCount", "\"kinesis:*\"", "\"kinesis:*\"", NULL,
     "\"kinesis:ListStreams\", \"kinesis:DescribeLimits\", \"weir:DescribeCluster\", "
     "\"kms:GenerateDataKey\", \"kms:Decrypt\""},
};

static const struct verb *find_verb(const char *name)
{
    for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++) {
        if (strcmp(verbs[i].name, name) == 0) {
            return &verbs[i];
        }
    }
    return NULL;
}

static int no_verb(const struct program *program, const char *word)
{
    return program_fail(program, WEIR_INVALID, "'%s' is none of put, read and manage", word);
}

/* ---- allow ---- */

static void add_statement(struct buf *out, bool *failed, const char *actions, const char *resource)
{
    char text[1024];
    int size = snprintf(text, sizeof(text),
                        "%s{\"Effect\": \"Allow\", \"Action\": [%s], \"Resource\": \"%s\"}",
                        out->size > 0 ? ", " : "", actions, resource);
    *failed =
        size >= (int)sizeof(text) || buf_append(out, text, (size_t)size) != STATUS_OK || *failed;
}

/* Names of streams and applications, with * and ? for any text and character. */
static bool is_name(const char *text)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-*?";
    size_t size = strlen(text);
    return size > 0 && size <= 128 && strspn(text, allowed) == size;
}

static bool write_policy(const struct verb *verb, const char *stream, const char *application,
                         struct buf *out)
{
    struct buf statements = {0};
    char resource[256];
    bool failed = false;
    (void)snprintf(resource, sizeof(resource), "arn:aws:kinesis:*:*:stream/%s", stream);
    add_statement(&statements, &failed, verb->stream, resource);
    if (verb->consumer != NULL) {
        (void)snprintf(resource, sizeof(resource), "arn:aws:kinesis:*:*:stream/%s/consumer/*",
                       stream);
        add_statement(&statements, &failed, verb->consumer, resource);
    }
    if (verb->application != NULL && application != NULL) {
        (void)snprintf(resource, sizeof(resource), "arn:aws:weir:*:*:application/%s", application);
        add_statement(&statements, &failed, verb->application, resource);
        (void)snprintf(resource, sizeof(resource), "arn:aws:dynamodb:*:*:table/%s*", application);
        add_statement(&statements, &failed, "\"dynamodb:*\"", resource);
    }
    if (verb->cluster != NULL) {
        add_statement(&statements, &failed, verb->cluster, "*");
    }
    static const char before[] = "{\"Version\": \"2012-10-17\", \"Statement\": [";
    failed = failed || buf_append(out, before, sizeof(before) - 1) != STATUS_OK ||
             buf_append(out, statements.data, statements.size) != STATUS_OK ||
             buf_append(out, "]}", 3) != STATUS_OK;
    buf_release(&statements);
    return !failed;
}

int run_iam_allow(struct program *program, const char *const *words)
{
    const struct verb *verb = find_verb(words[1]);
    struct who who = iam_who(words[0]);
    struct form_text form = {0};
    struct buf policy = {0};
    struct arena arena = {0};
    const struct node *root;
    char name[160];
    if (verb == NULL) {
        return no_verb(program, words[1]);
    }
    if (!is_name(words[2]) || (program->app != NULL && !is_name(program->app))) {
        return program_fail(program, WEIR_INVALID,
                            "a stream or application is named by letters, digits, '_', '.', '-', "
                            "and * for any text");
    }
    /* One policy for each, so that the same again changes nothing. */
    (void)snprintf(name, sizeof(name), "%s-%s", verb->name, words[2]);
    for (char *c = name; *c != '\0'; c++) {
        *c = *c == '*' || *c == '?' ? '+' : *c;
    }
    name[128] = '\0';
    if (!write_policy(verb, words[2], program->app, &policy)) {
        buf_release(&policy);
        return program_fail(program, WEIR_NO_MEMORY, "out of memory");
    }
    form_begin(&form, "Put", &who, "Policy");
    form_add(&form, "PolicyName", name);
    form_add(&form, "PolicyDocument", (const char *)policy.data);
    int code = iam_ask(program, &form, &arena, &root);
    buf_release(&policy);
    arena_release(&arena);
    return code;
}

/* ---- explain ---- */

static struct bytes text_of(const struct node *of, const char *name)
{
    const struct node *node = node_get(of, name);
    return node == NULL ? bytes_of_string("") : node->text;
}

int run_iam_explain(struct program *program, const char *const *words)
{
    const struct verb *verb = find_verb(words[1]);
    struct who who = iam_who(words[0]);
    struct form_text form = {0};
    struct arena arena = {0};
    const struct node *root;
    if (verb == NULL && strchr(words[1], ':') == NULL) {
        return no_verb(program, words[1]);
    }
    form_add(&form, "Action", "SimulatePrincipalPolicy");
    form_add(&form, "PolicySourceArn", who.name);
    form_add(&form, "PolicySourceKind", who.kind);
    form_add(&form, "ActionNames.member.1", verb == NULL ? words[1] : verb->asked);
    form_add(&form, "ResourceArns.member.1", words[2]);
    if (program->endpoint != NULL) {
        form_add(&form, "EndpointId", program->endpoint);
    }
    if (program->from != NULL) {
        form_add(&form, "ContextEntries.member.1.ContextKeyName",
                 program->endpoint == NULL ? "aws:SourceIp" : "aws:VpcSourceIp");
        form_add(&form, "ContextEntries.member.1.ContextKeyValues.member.1", program->from);
    }
    int code = iam_ask(program, &form, &arena, &root);
    if (code == EXIT_CODE_OK && !program->json) {
        NODE_FOR_EACH(result, node_get(root, "EvaluationResults"))
        {
            struct bytes decision = text_of(result, "EvalDecision");
            bool is_allowed = bytes_equal(decision, bytes_of_string("allowed"));
            const struct node *matched = node_get(result, "MatchedStatements");
            struct bytes statement = text_of(matched == NULL ? NULL : matched->first, "Statement");
            (void)printf("%s\n", is_allowed ? "allowed" : "denied");
            if (statement.size > 0) {
                (void)printf("by %.*s\n", (int)statement.size, (const char *)statement.data);
            } else if (!is_allowed) {
                (void)printf("no statement allows it: weirctl iam allow %s %s %s\n", words[0],
                             verb == NULL ? "put|read|manage" : verb->name, words[2]);
            }
        }
    }
    arena_release(&arena);
    return code;
}

/* ---- check ---- */

int run_iam_check(struct program *program, const char *const *words)
{
    struct form_text form = {0};
    struct arena arena = {0};
    const struct node *root;
    size_t count = 0;
    (void)words;
    form_add(&form, "Action", "CheckPolicies");
    int code = iam_ask(program, &form, &arena, &root);
    if (code == EXIT_CODE_OK && !program->json) {
        NODE_FOR_EACH(found, node_get(root, "Findings"))
        {
            struct bytes statement = text_of(found, "Statement");
            (void)printf("%s\n    %s\n", iam_member(&arena, found, "Where"),
                         iam_member(&arena, found, "Finding"));
            if (statement.size > 0) {
                (void)printf("    in %.*s\n", (int)statement.size, (const char *)statement.data);
            }
            count++;
        }
        if (count == 0) {
            (void)printf("every policy says what it seems to say\n");
        }
    }
    arena_release(&arena);
    return code;
}

/* ---- show ---- */

/* "kinesis:PutRecord", or the first of a list and how many more there are. */
static void add_texts(struct table *table, const struct node *of)
{
    const struct node *first = node_items(of);
    if (first == NULL) {
        table_add(table, TABLE_FAINT, "-");
    } else if (of->kind == NODE_LIST && of->count > 1) {
        table_add(table, TABLE_PLAIN, "%.*s and %u more", (int)first->text.size,
                  (const char *)first->text.data, of->count - 1);
    } else {
        table_add(table, TABLE_PLAIN, "%.*s", (int)first->text.size,
                  (const char *)first->text.data);
    }
}

static void add_policy(struct arena *arena, struct table *table, struct bytes name,
                       struct bytes document)
{
    const struct node *root = NULL;
    struct error error;
    if (node_parse(arena, document, 16, &root, &error) != STATUS_OK) {
        return;
    }
    const struct node *list = node_get(root, "Statement");
    for (const struct node *one = node_items(list); one != NULL;
         one = list->kind == NODE_LIST ? one->next : NULL) {
        struct bytes effect = text_of(one, "Effect");
        bool denies = bytes_equal(effect, bytes_of_string("Deny"));
        const struct node *actions = node_get(one, "Action"), *on = node_get(one, "Resource");
        table_add(table, TABLE_PLAIN, "%.*s", (int)name.size, (const char *)name.data);
        table_add(table, denies ? TABLE_BAD : TABLE_GOOD, "%s", denies ? "deny" : "allow");
        add_texts(table, actions != NULL ? actions : node_get(one, "NotAction"));
        add_texts(table, on != NULL ? on : node_get(one, "NotResource"));
        table_add(table, TABLE_FAINT, "%s%s%s", actions == NULL ? "all other actions " : "",
                  on == NULL ? "all other resources " : "",
                  node_get(one, "Condition") != NULL ? "if" : "");
    }
}

int run_iam_show(struct program *program, const char *const *words)
{
    static const char *const headings[] = {"POLICY", "EFFECT", "ACTIONS", "RESOURCES", ""};
    struct who who = iam_who(words[0]);
    struct form_text form = {0};
    struct arena arena = {0};
    const struct node *root;
    form_add(&form, "Action", "ShowPolicies");
    form_add(&form, "Kind", who.kind);
    form_add(&form, who.parameter, who.name);
    int code = iam_ask(program, &form, &arena, &root);
    if (code == EXIT_CODE_OK && !program->json) {
        struct table table;
        table_init(&table, headings, 5);
        NODE_FOR_EACH(policy, node_get(root, "Policies"))
        {
            add_policy(&arena, &table, text_of(policy, "PolicyName"),
                       text_of(policy, "PolicyDocument"));
        }
        code = program_print_table(program, &table);
    }
    arena_release(&arena);
    return code;
}
