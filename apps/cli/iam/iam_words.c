/* weirctl iam allow, revoke, show, explain, check: verbs in place of actions. */
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "apps/cli/iam/iam.h"
#include "apps/cli/iam/team_policy.h"
#include "apps/cli/queue/queue.h"
#include "base/stream_name.h"
#include "base/text.h"

#define ENCRYPT "\"kms:GenerateDataKey\""
#define DECRYPT "\"kms:Decrypt\""

/* What people want to do with a stream or queue, and what the clients that do it need (KPL, KCL, Flink, and
 * our own). */
static const struct verb {
    const char *name, *asked; /* the action by which it is explained */
    const char *stream, *consumer, *application, *cluster;
    const char *queue, *stream_queue, *asked_of_stream_queue; /* of the verbs for queues */
    const char *topic, *target, *function, *delivery;
    const char *lists; /* only for the name "*", because they show every name */
    const char *keys; /* only through a service: the KMS API would open what applications encrypt */
    bool is_team;     /* team_policy.h writes its policy */
} verbs[] = {
    {"put", "kinesis:PutRecords",
     "\"kinesis:PutRecord\", \"kinesis:PutRecords\", \"kinesis:DescribeStream\", "
     "\"kinesis:DescribeStreamSummary\", \"kinesis:ListShards\"",
     .keys = ENCRYPT},
    {"read", "kinesis:GetRecords",
     "\"kinesis:GetRecords\", \"kinesis:GetShardIterator\", \"kinesis:ListShards\", "
     "\"kinesis:DescribeStream\", \"kinesis:DescribeStreamSummary\", "
     "\"kinesis:RegisterStreamConsumer\", \"kinesis:ListStreamConsumers\"",
     "\"kinesis:SubscribeToShard\", \"kinesis:DescribeStreamConsumer\"", "\"weir:*Application\"",
     .cluster = "\"cloudwatch:PutMetricData\", \"weir:DescribeStatus\"", .keys = DECRYPT},
    {"manage", "kinesis:UpdateShardCount", "\"kinesis:*\"", "\"kinesis:*\"",
     .cluster = "\"kinesis:ListStreams\", \"kinesis:DescribeLimits\", \"weir:DescribeStatus\"",
     .keys = ENCRYPT ", " DECRYPT},
    {"send", "sqs:SendMessage", .keys = ENCRYPT ", " DECRYPT,
     .queue = "\"sqs:SendMessage\", \"sqs:GetQueueUrl\", \"sqs:GetQueueAttributes\""},
    {"receive", "sqs:ReceiveMessage", .keys = DECRYPT,
     .queue = "\"sqs:ReceiveMessage\", \"sqs:DeleteMessage\", \"sqs:ChangeMessageVisibility\", "
              "\"sqs:GetQueueUrl\", \"sqs:GetQueueAttributes\"",
     .stream_queue = "\"kinesis:ReceiveQueueRecords\", \"kinesis:AcknowledgeQueueRecords\", "
                     "\"kinesis:UpdateQueueRecordsVisibility\", \"kinesis:DescribeQueue\"",
     .asked_of_stream_queue = "kinesis:ReceiveQueueRecords"},
    {"manage-queue", "sqs:SetQueueAttributes",
     .lists = "\"sqs:ListQueues\", \"kinesis:ListQueues\"", .keys = ENCRYPT ", " DECRYPT,
     .queue = "\"sqs:*\"", .stream_queue = "\"kinesis:*\"",
     .asked_of_stream_queue = "kinesis:UpdateQueue"},
    {"publish", "sns:Publish", .keys = ENCRYPT ", " DECRYPT,
     .topic = "\"sns:Publish\", \"sns:GetTopicAttributes\""},
    {"subscribe", "sns:Subscribe", .keys = ENCRYPT ", " DECRYPT,
     .topic = "\"sns:Subscribe\", \"sns:ConfirmSubscription\", \"sns:GetTopicAttributes\", "
              "\"sns:GetSubscriptionAttributes\""},
    {"manage-topic", "sns:SetTopicAttributes", .lists = "\"sns:ListTopics\"",
     .keys = ENCRYPT ", " DECRYPT, .topic = "\"sns:*\""},
    {"deliver", "firehose:PutRecordBatch", .keys = ENCRYPT,
     .delivery = "\"firehose:PutRecord\", \"firehose:PutRecordBatch\", "
                 "\"firehose:DescribeDeliveryStream\""},
    {"use", "weir:UseTarget",
     .target = "\"weir:UseTarget\", \"weir:DescribeTarget\", \"iam:PassRole\""},
    {"invoke", "lambda:InvokeFunction", .target = "\"weir:UseTarget\", \"weir:DescribeTarget\"",
     .function = "\"lambda:InvokeFunction\""},
    {"team", "weir:DescribeTeam", .is_team = true},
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

static bool is_stream_queue(const struct verb *verb, const char *name)
{
    return verb->stream_queue != NULL && weir_queue_kind_of(name) == WEIR_QUEUE_OVER_STREAM;
}

static int no_verb(const struct program *program, const char *word)
{
    return program_fail(
        program, WEIR_INVALID,
        "'%s' is none of put, read and manage (streams), send, receive and manage-queue "
        "(queues), publish, subscribe and manage-topic (topics), deliver (Firehose streams), "
        "use (targets), invoke (functions) or team (all that a team has)",
        word);
}

/* ---- allow, revoke ---- */

enum { NAME_LONGEST = 128, POLICY_NAME_BYTES = NAME_LONGEST + 1 };

/* Names of streams, applications and tables, with * and ? for any text and character; with
 * `is_list`, several with commas between. */
static bool is_name(const char *text, bool is_list)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-*?";
    size_t size = strspn(text, allowed);
    while (is_list && size > 0 && text[size] == ',') {
        text += size + 1;
        size = strspn(text, allowed);
    }
    return size > 0 && size <= (is_list ? 255 : NAME_LONGEST) && text[size] == '\0';
}

/* A policy's statements, as they grow. */
struct statements {
    struct arena *arena;
    const char *text;
};

static const char *text_or_empty(struct bytes text)
{
    return text.data == NULL ? "" : (const char *)text.data;
}

/* `resources` is JSON, which further members may follow. */
static void add_statement(struct statements *s, const char *actions, struct bytes resources)
{
    s->text = text_or_empty(
        arena_format(s->arena, "%s%s{\"Effect\": \"Allow\", \"Action\": [%s], \"Resource\": %s}",
                     s->text, s->text[0] == '\0' ? "" : ", ", actions, text_or_empty(resources)));
}

static const char *add_table(struct arena *arena, const char *list, struct bytes name,
                             const char *ending)
{
    return text_or_empty(arena_format(arena, "%s%s\"arn:aws:dynamodb:*:*:table/%.*s%s\"", list,
                                      list[0] == '\0' ? "" : ", ", (int)name.size,
                                      (const char *)name.data, ending));
}

/* By name: a pattern would also match the tables of an application whose name is longer. */
static void add_tables(struct statements *s, const char *application, const char *others)
{
    /* KCL's lease table, its indexes and its two other tables; kinsumer's three; NiFi's second. */
    static const char *const endings[] = {
        "",         "/index/*",  "-CoordinatorState", "-WorkerMetricStats", "_checkpoints",
        "_clients", "_metadata", "_migration"};
    const char *list = "";
    for (size_t i = 0; application != NULL && i < sizeof(endings) / sizeof(endings[0]); i++) {
        list = add_table(s->arena, list, bytes_of_string(application), endings[i]);
    }
    while (others != NULL && *others != '\0') {
        struct bytes name = bytes_of(others, strcspn(others, ","));
        list = add_table(s->arena, add_table(s->arena, list, name, ""), name, "/index/*");
        others += name.size + (others[name.size] == ',');
    }
    if (list[0] != '\0') {
        add_statement(s, "\"dynamodb:*\"", arena_format(s->arena, "[%s]", list));
    }
}

/* `queue_id` is that of a queue over a stream, whose ARN does not have its name; or 0. */
static const char *write_policy(const struct program *program, const struct verb *verb,
                                const char *stream, uint64_t queue_id, struct arena *arena)
{
    static const char prefix[] = "\"arn:aws:kinesis:*:*:stream/";
    const char *application = program->app;
    struct statements s = {arena, ""};
    if (queue_id != 0) {
        add_statement(
            &s, verb->stream_queue,
            arena_format(arena, "\"arn:aws:kinesis:*:*:queue/%016" PRIx64 "\"", queue_id));
    } else if (verb->target != NULL) {
        add_statement(&s, verb->target,
                      arena_format(arena,
                                   "[\"arn:aws:weir:*:*:target/%s\", \"arn:aws:iam::*:role/%s\"]",
                                   stream, stream));
    } else if (verb->delivery != NULL) {
        add_statement(&s, verb->delivery,
                      arena_format(arena, "\"arn:aws:firehose:*:*:deliverystream/%s\"", stream));
    } else if (verb->topic != NULL) {
        add_statement(&s, verb->topic, arena_format(arena, "\"arn:aws:sns:*:*:%s\"", stream));
    } else if (verb->queue != NULL) {
        add_statement(&s, verb->queue, arena_format(arena, "\"arn:aws:sqs:*:*:%s\"", stream));
    } else {
        add_statement(&s, verb->stream, arena_format(arena, "%s%s\"", prefix, stream));
    }
    if (verb->consumer != NULL) {
        add_statement(&s, verb->consumer, arena_format(arena, "%s%s/consumer/*\"", prefix, stream));
    }
    if (application != NULL) {
        /* KCL names its registered consumer after the application. */
        add_statement(&s, "\"kinesis:DeregisterStreamConsumer\"",
                      arena_format(arena, "%s%s/consumer/%s:*\"", prefix, stream, application));
        add_statement(&s, verb->application,
                      arena_format(arena, "\"arn:aws:weir:*:*:application/%s\"", application));
        add_statement(&s, "\"kafka-cluster:*Group\"",
                      arena_format(arena, "\"arn:aws:kafka:*:*:group/%s\"", application));
    }
    add_tables(&s, application, program->delivery.table);
    if (verb->function != NULL) {
        add_statement(&s, verb->function,
                      arena_format(arena, "\"arn:aws:lambda:*:*:function:%s\"", stream));
    }
    if (verb->cluster != NULL) {
        add_statement(&s, verb->cluster, bytes_of_string("\"*\""));
    }
    if (verb->lists != NULL && strcmp(stream, "*") == 0) {
        add_statement(&s, verb->lists, bytes_of_string("\"*\""));
    }
    if (verb->keys != NULL) {
        add_statement(
            &s, verb->keys,
            bytes_of_string("\"*\", \"Condition\": {\"Null\": {\"kms:ViaService\": \"false\"}}"));
    }
    return text_or_empty(
        arena_format(arena, "{\"Version\": \"2012-10-17\", \"Statement\": [%s]}", s.text));
}

/* One policy for each verb and stream, so that the same again changes nothing. Others have
 * another separator, or "manage queue-a" and "manage-queue a" would share a name. */
static void write_policy_name(const struct verb *verb, const char *stream,
                              char out[POLICY_NAME_BYTES])
{
    (void)snprintf(out, POLICY_NAME_BYTES, "%s%c%s", verb->name, verb->stream == NULL ? '=' : '-',
                   stream);
    for (char *c = out; *c != '\0'; c++) {
        *c = *c == '*' || *c == '?' ? '+' : *c == '/' ? '@' : *c;
    }
}

/* No error: a stream may be created after its permissions. */
static void warn_of_missing_stream(const struct program *program, const char *pattern)
{
    struct weir_stream_list *list = NULL;
    struct weir_error error;
    bool is_there = false;
    if (weir_stream_list(program->client, program->timeout_ms, &list, &error) != WEIR_OK) {
        return;
    }
    for (size_t i = 0; i < list->count && !is_there; i++) {
        is_there = fnmatch(pattern, list->streams[i].name, 0) == 0;
    }
    if (!is_there) {
        (void)fprintf(stderr, "%s: warning: there is no stream %s yet\n", program->name, pattern);
    }
    weir_stream_list_free(list);
}

static void warn_of_missing(const struct program *program, const struct verb *verb,
                            const char *name)
{
    const struct weir_queue_request queue = {.action = WEIR_QUEUE_GET, .name = name};
    const struct weir_topic_request topic = {.action = WEIR_TOPIC_GET, .name = name};
    if (strcmp(verb->name, "put") == 0 &&
        strncmp(name, FIREHOSE_STREAM, strlen(FIREHOSE_STREAM)) == 0) {
        (void)fprintf(stderr,
                      "%s: warning: Firehose's puts need the verb deliver, with the name %s\n",
                      program->name, name + strlen(FIREHOSE_STREAM));
    } else if (verb->stream != NULL) {
        warn_of_missing_stream(program, name);
    } else if ((verb->topic != NULL || verb->queue != NULL) && strpbrk(name, "*?") == NULL &&
               (verb->topic != NULL
                    ? weir_topic_admin(program->client, &topic, program->timeout_ms, NULL, NULL)
                    : weir_queue_admin(program->client, &queue, program->timeout_ms, NULL, NULL)) ==
                   WEIR_NOT_FOUND) {
        (void)fprintf(stderr, "%s: warning: there is no %s %s yet\n", program->name,
                      verb->topic != NULL ? "topic" : "queue", name);
    }
}

/* The document of one of the policies that somebody has now; NULL: there is none, or no answer. */
static const struct node *get_policy(const struct program *program, const struct who *who,
                                     const char *name, struct arena *arena)
{
    const struct node *document = NULL;
    NODE_FOR_EACH(policy, iam_policies_of(program, who, arena))
    {
        struct bytes text = bytes_of_string(iam_member(arena, policy, "PolicyDocument"));
        if (strcmp(iam_member(arena, policy, "PolicyName"), name) == 0 &&
            node_parse(arena, text, 16, &document, &(struct error){0}) != STATUS_OK) {
            document = NULL;
        }
    }
    return document;
}

/* A second allow for a stream replaces the first, whose application may be running. */
static void warn_of_dropped(const struct program *program, const char *name,
                            const struct node *before, const char *after, struct arena *arena)
{
    const char *list = "";
    NODE_FOR_EACH(statement, node_get(before, "Statement"))
    {
        const struct node *resources = node_get(statement, "Resource");
        for (const struct node *one = node_items(resources); one != NULL;
             one = resources->kind == NODE_LIST ? one->next : NULL) {
            const char *quoted = text_or_empty(
                arena_format(arena, "\"%.*s\"", (int)one->text.size, (const char *)one->text.data));
            if (strstr(after, quoted) == NULL) {
                list = text_or_empty(arena_format(arena, "%s %s", list, quoted));
            }
        }
    }
    if (list[0] != '\0') {
        (void)fprintf(stderr, "%s: warning: the policy %s was replaced, and no longer names%s\n",
                      program->name, name, list);
    }
}

const char *iam_verb_at(size_t index)
{
    return index < sizeof(verbs) / sizeof(verbs[0]) ? verbs[index].name : NULL;
}

const char *iam_grant_name(const char *verb, const char *what, struct arena *arena)
{
    char name[POLICY_NAME_BYTES];
    if (find_verb(verb) == NULL) {
        return NULL;
    }
    write_policy_name(find_verb(verb), what, name);
    return text_or_empty(arena_copy(arena, bytes_of_string(name)));
}

int iam_grant_policy(const struct program *program, const char *const *words, struct arena *arena,
                     const char **out)
{
    const struct verb *verb = find_verb(words[1]);
    const char *tables = program->delivery.table;
    if (verb == NULL) {
        return no_verb(program, words[1]);
    }
    uint64_t queue_id = 0;
    if (is_stream_queue(verb, words[2])) {
        struct weir_queues *found = NULL;
        int got = queue_get(program, words[2], &found);
        if (got != EXIT_CODE_OK) {
            return got;
        }
        queue_id = found->queues[0].id;
        weir_queues_free(found);
    }
    if ((queue_id == 0 && !is_name(words[2], false)) ||
        (program->app != NULL && !is_name(program->app, false)) ||
        (tables != NULL && !is_name(tables, true))) {
        return program_fail(
            program, WEIR_INVALID,
            "a stream, queue, topic, application or table is named by letters, digits, '_', '.', "
            "'-', and * for any text");
    }
    if (verb->application == NULL && (program->app != NULL || tables != NULL)) {
        return program_fail(program, WEIR_INVALID,
                            "--app and --table apply only to read, not to %s", verb->name);
    }
    if (verb->is_team) {
        return team_policy_write(program, words[2], arena, out);
    }
    *out = write_policy(program, verb, words[2], queue_id, arena);
    return EXIT_CODE_OK;
}

int iam_allow(struct program *program, const char *const *words, bool is_dry_run)
{
    const struct verb *verb = find_verb(words[1]);
    struct who who = iam_who(words[0]);
    struct form_text form = {0};
    struct arena arena = {0};
    const struct node *root;
    const char *document = "";
    char name[POLICY_NAME_BYTES];
    int code = iam_grant_policy(program, words, &arena, &document);
    if (code != EXIT_CODE_OK || is_dry_run) {
        arena_release(&arena);
        return code;
    }
    write_policy_name(verb, words[2], name);
    const struct node *before = get_policy(program, &who, name, &arena);
    form_begin(&form, "Put", &who, "Policy");
    form_add(&form, "PolicyName", name);
    form_add(&form, "PolicyDocument", document);
    form.failed = form.failed || arena.failed;
    code = iam_ask(program, &form, &arena, &root);
    if (code == EXIT_CODE_OK) {
        warn_of_dropped(program, name, before, document, &arena);
        warn_of_missing(program, verb, words[2]);
    }
    arena_release(&arena);
    return code;
}

int run_iam_allow(struct program *program, const char *const *words)
{
    return iam_allow(program, words, false);
}

int run_iam_revoke(struct program *program, const char *const *words)
{
    const struct verb *verb = find_verb(words[1]);
    struct who who = iam_who(words[0]);
    struct form_text form = {0};
    struct arena arena = {0};
    const struct node *root;
    char name[POLICY_NAME_BYTES];
    if (verb == NULL) {
        return no_verb(program, words[1]);
    }
    write_policy_name(verb, words[2], name);
    form_begin(&form, "Delete", &who, "Policy");
    form_add(&form, "PolicyName", name);
    int code = iam_ask(program, &form, &arena, &root);
    arena_release(&arena);
    return code;
}

/* ---- explain ---- */

static struct bytes text_of(const struct node *of, const char *name)
{
    const struct node *node = node_get(of, name);
    return node == NULL ? bytes_of_string("") : node->text;
}

/* What would allow it. */
static void print_remedy(struct arena *arena, const struct node *result, const char *const *words)
{
    const char *why = iam_member(arena, result, "Why");
    NODE_FOR_EACH(hint, node_get(result, "Hints"))
    {
        (void)printf("%.*s\n", (int)hint->text.size, (const char *)hint->text.data);
    }
    if (why[0] != '\0' && strcmp(why, "no identity") != 0) {
        (void)printf("%s\n", iam_why_words(bytes_of_string(why)));
    } else if (find_verb(words[1]) != NULL) {
        (void)printf("no statement allows it: weirctl iam allow %s %s %s\n", words[0], words[1],
                     words[2]);
    } else {
        (void)printf("no statement allows it; this one would: {\"Effect\": \"Allow\", \"Action\": "
                     "\"%s\", \"Resource\": \"%s\"}\n",
                     words[1], iam_member(arena, result, "EvalResourceName"));
        if (strncmp(words[1], "dynamodb:", strlen("dynamodb:")) == 0 && is_name(words[2], false)) {
            (void)printf("for a consumer's table: weirctl iam allow %s read STREAM --table %s\n",
                         words[0], words[2]);
        }
    }
}

static void print_result(struct arena *arena, const struct node *result, const char *const *words)
{
    bool is_allowed = bytes_equal(text_of(result, "EvalDecision"), bytes_of_string("allowed"));
    const struct node *matched = node_get(result, "MatchedStatements");
    struct bytes statement = text_of(matched == NULL ? NULL : matched->first, "Statement");
    (void)printf("%s\n", is_allowed ? "allowed" : "denied");
    if (statement.size > 0) {
        (void)printf("by %.*s\n", (int)statement.size, (const char *)statement.data);
    } else if (!is_allowed) {
        print_remedy(arena, result, words);
    }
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
    form_add(&form, "ActionNames.member.1",
             verb == NULL                      ? words[1]
             : is_stream_queue(verb, words[2]) ? verb->asked_of_stream_queue
                                               : verb->asked);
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
            print_result(&arena, result, words);
        }
    }
    arena_release(&arena);
    return code;
}

/* ---- show ---- */

/* A list of texts that goes down a column, one in each row. A text that is too long for a cell
 * continues in the next. */
struct column {
    const struct node *next;
    bool is_list;
    struct bytes rest;
};

static struct column column_of(const struct node *list)
{
    return (struct column){.next = node_items(list),
                           .is_list = list != NULL && list->kind == NODE_LIST};
}

static bool has_more(const struct column *column)
{
    return column->next != NULL || column->rest.size > 0;
}

static void add_cell(struct table *table, struct column *column)
{
    bool continues = column->rest.size > 0;
    if (!continues && column->next != NULL) {
        column->rest = column->next->text;
        column->next = column->is_list ? column->next->next : NULL;
    }
    struct bytes part = utf8_cut(column->rest, TABLE_CELL_BYTES - 3);
    part = part.size == 0 ? column->rest : part;
    table_add(table, TABLE_PLAIN, "%s%.*s", continues ? "  " : "", (int)part.size,
              part.size == 0 ? "" : (const char *)part.data);
    if (part.size > 0) {
        column->rest = bytes_of(column->rest.data + part.size, column->rest.size - part.size);
    }
}

static void add_rows(struct table *table, struct bytes policy, const struct node *statement)
{
    bool denies = bytes_equal(text_of(statement, "Effect"), bytes_of_string("Deny"));
    const struct node *named = node_get(statement, "Action"), *on = node_get(statement, "Resource");
    struct column name = {.rest = policy};
    struct column actions = column_of(named != NULL ? named : node_get(statement, "NotAction"));
    struct column resources = column_of(on != NULL ? on : node_get(statement, "NotResource"));
    for (bool is_first = true; has_more(&name) || has_more(&actions) || has_more(&resources);
         is_first = false) {
        add_cell(table, &name);
        table_add(table, denies ? TABLE_BAD : TABLE_GOOD, "%s",
                  !is_first ? ""
                  : denies  ? "deny"
                            : "allow");
        add_cell(table, &actions);
        add_cell(table, &resources);
        table_add(table, TABLE_FAINT, "%s%s%s",
                  is_first && named == NULL ? "all other actions " : "",
                  is_first && on == NULL ? "all other resources " : "",
                  is_first && node_get(statement, "Condition") != NULL ? "if (see --json)" : "");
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
        add_rows(table, name, one);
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
