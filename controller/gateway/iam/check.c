/* What is allowed to be written in policies, and probably not meant. */
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "controller/gateway/iam/internal.h"
#include "lib/access/implied.h"

enum { FINDINGS_MAX = 1000 };

struct checking {
    struct iam_call *call;
    const char *where; /* "user ann, policy put-orders" */
    const struct iam_policy *policy;
    uint32_t count;
};

static void tell(struct checking *c, const char *statement, const char *text)
{
    if (c->count++ < FINDINGS_MAX) {
        answer_object(&c->call->answer, NULL);
        answer_text(&c->call->answer, "Where", c->where);
        answer_text(&c->call->answer, "Finding", text);
        answer_text(&c->call->answer, "Statement", statement);
        answer_end(&c->call->answer);
    }
}

static void found(void *context, uint32_t statement, const char *text)
{
    struct checking *c = context;
    AUTO(arena_release) struct arena arena = {0};
    struct bytes copy = arena_copy(&arena, iam_statement_text(c->policy, statement));
    tell(c, copy.data == NULL ? "" : (const char *)copy.data, text);
}

static void check_grantee(void *context, uint32_t statement, struct bytes principal)
{
    static const Weir__RightsRow__Kind kinds[] = {USER, ROLE};
    const struct checking *c = context;
    char arn[ARN_BYTES], prefix[64], text[IAM_ADVICE_BYTES];
    (void)snprintf(arn, sizeof(arn), "%.*s", (int)principal.size, (const char *)principal.data);
    const char *name = strrchr(arn, '/');
    for (size_t i = 0; name != NULL && i < sizeof(kinds) / sizeof(*kinds); i++) {
        const char *kind = kind_facts[kinds[i]].lower;
        (void)snprintf(prefix, sizeof(prefix), "arn:aws:iam::%.12s:%.4s/", c->call->by.account,
                       kind);
        if (strncmp(arn, prefix, strlen(prefix)) == 0 &&
            rights_find(c->call->rights, kinds[i], name + 1) == NULL) {
            (void)snprintf(text, sizeof(text),
                           "there is no %.4s %.64s: whoever creates one gets this access", kind,
                           name + 1);
            found(context, statement, text);
        }
    }
}

/* In a policy of Kinesis, it holds for more than in 1.0.0. */
static void check_denied_changes(struct checking *c)
{
    if (strstr(c->where, "arn:aws:kinesis:") == c->where &&
        access_policy_denies_changes(c->policy)) {
        tell(
            c, "",
            "a Deny covers changes. Unlike in 1.0.0 it holds for deleting, a shorter retention and ending encryption. For other changes it must name the action in full, or have an Action and list only users and roles. Only the latter protects this policy");
    }
}

static void check(struct checking *c, const char *where, const char *text, enum iam_kind kind)
{
    struct iam_policy *policy = NULL;
    struct error error;
    c->where = where;
    if (iam_compile(bytes_of_string(text), kind, &policy, &error) != STATUS_OK) {
        tell(c, "", error.text); /* this release reads less than the one that took it */
        return;
    }
    c->policy = policy;
    iam_advise(policy, found, c);
    if (kind == IAM_RESOURCE) {
        check_denied_changes(c);
    }
    iam_each_grantee(policy, check_grantee, c);
    iam_find_foreign(policy, &(struct iam_place){c->call->by.account, c->call->by.region, NULL},
                     found, c);
    iam_policy_free(policy);
}

/* What `weirctl iam allow WHO read STREAM` of release 557dabd wrote allows too much. */
static void check_old_reading(struct checking *c, const Weir__RightsDocument *document)
{
    static const char old[] =
        "\"kinesis:DescribeStreamConsumer\", \"kinesis:DeregisterStreamConsumer\"], \"Resource\": "
        "\"arn:aws:kinesis:*:*:stream/";
    if (strncmp(document->name, "read-", strlen("read-")) == 0 &&
        strstr(document->text, old) != NULL) {
        tell(c, "",
             "an earlier release wrote this policy: it allows deregistering every consumer of the "
             "stream, and with --app all tables whose names begin with the application's. Run the "
             "same `weirctl iam allow` again");
    }
}

/* Up to 1.0.0, `weirctl iam allow` ended its policies with the actions of KMS, without a condition. */
static void check_old_keys(struct checking *c, const Weir__RightsDocument *document)
{
    static const char *const names[] = {
        "put-", "read-", "manage-", "send=", "receive=", "publish=", "subscribe="};
    bool has_keys =
        strstr(document->text, "\"kms:Decrypt\"], \"Resource\": \"*\"}]}") != NULL ||
        strstr(document->text, "\"kms:GenerateDataKey\"], \"Resource\": \"*\"}]}") != NULL;
    for (size_t i = 0; has_keys && i < sizeof(names) / sizeof(*names); i++) {
        if (strncmp(document->name, names[i], strlen(names[i])) == 0) {
            tell(
                c, "",
                "an earlier release wrote this policy: its kms:Decrypt or kms:GenerateDataKey also allows direct calls of KMS, with every key that admits the account. Run the same `weirctl iam allow` again");
        }
    }
}

/* Up to 1.3, the verbs read and manage included weir:DescribeCluster. */
static void check_old_status(struct checking *c, const Weir__RightsDocument *document)
{
    if ((strncmp(document->name, "read-", strlen("read-")) == 0 ||
         strncmp(document->name, "manage-", strlen("manage-")) == 0) &&
        strstr(document->text, "\"weir:DescribeCluster\"], \"Resource\": \"*\"}") != NULL) {
        tell(
            c, "",
            "an earlier release wrote this policy: its weir:DescribeCluster shows the quotas, sizes and findings of all teams. Run the same `weirctl iam allow` again");
    }
}

/* Up to 1.3, these verbs listed all queues or topics, whatever the name. "+" stands for the name "*". */
static void check_old_lists(struct checking *c, const Weir__RightsDocument *document)
{
    static const char *const names[] = {"team=", "manage-queue=", "manage-topic="};
    bool has_lists = strstr(document->text, "\"sqs:ListQueues\"") != NULL ||
                     strstr(document->text, "\"sns:ListTopics\"") != NULL;
    for (size_t i = 0; has_lists && i < sizeof(names) / sizeof(*names); i++) {
        size_t length = strlen(names[i]);
        if (strncmp(document->name, names[i], length) == 0 &&
            strcmp(document->name + length, "+") != 0) {
            tell(
                c, "",
                "an earlier release wrote this policy: it lists the queues or topics of all teams. Run the same `weirctl iam allow` again");
        }
    }
}

static void check_implied(struct checking *c, const Weir__RightsRow *row,
                          const Weir__RightsDocument *document)
{
    if (strcmp(document->name, IMPLIED_POLICY) != 0) {
        return;
    }
    bool has_all = texts_have(row->attached, row->n_attached, RIGHTS_BUILTIN_ARN "WeirFullAccess");
    struct bytes text = arena_format(
        c->call->arena,
        "the upgrade wrote this policy: it keeps the actions that needed no Allow up to 1.3. Grant those that are needed, then run: weirctl iam detach %s/%s " IMPLIED_POLICY
        "%s",
        kind_facts[row->kind].lower, row->name,
        has_all ? ". It also has WeirFullAccess, which 1.3 attached by default" : "");
    tell(c, document->text, text.data == NULL ? "" : (const char *)text.data);
}

static void check_earlier_certificates(struct checking *c, const Weir__RightsRow *group)
{
    enum { NAMES_SHOWN = 50 };
    if (group->certificates_before_ms == 0 || group->n_attached + group->n_documents == 0) {
        return;
    }
    struct bytes text = bytes_of_string(
        "its policies apply to every user certificate from before the upgrade to 2.0, and to new ones with these names, which the cluster has seen in such a certificate:");
    for (size_t i = 0; text.data != NULL && i < group->n_certificate_names && i <= NAMES_SHOWN;
         i++) {
        text = arena_format(c->call->arena, "%s %s", (const char *)text.data,
                            i < NAMES_SHOWN ? group->certificate_names[i] : "...");
    }
    c->where = "group " RIGHTS_EARLIER_CERTIFICATES;
    tell(c, "", text.data == NULL ? "" : (const char *)text.data);
}

static void check_row(struct checking *c, const Weir__RightsRow *row)
{
    bool has_names = row->kind != POLICY && row->kind != DOOR;
    size_t count = row->kind == POLICY && row->n_documents > 1 ? 1 : row->n_documents;
    for (size_t i = 0; i < count; i++) {
        struct bytes where =
            arena_format(c->call->arena, "%s %s%s%s", kind_facts[row->kind].lower, row->name,
                         has_names ? ", policy " : "", has_names ? row->documents[i]->name : "");
        check(c, where.data == NULL ? "" : (const char *)where.data, row->documents[i]->text,
              row->kind == POLICY ? IAM_MANAGED
              : row->kind == DOOR ? IAM_ENDPOINT
                                  : IAM_INLINE);
        check_old_reading(c, row->documents[i]);
        check_old_keys(c, row->documents[i]);
        check_old_status(c, row->documents[i]);
        check_old_lists(c, row->documents[i]);
        check_implied(c, row, row->documents[i]);
    }
    check_earlier_certificates(c, row);
    if (row->trust[0] != '\0') {
        struct bytes where = arena_format(c->call->arena, "role %s, trust policy", row->name);
        check(c, where.data == NULL ? "" : (const char *)where.data, row->trust, IAM_TRUST);
    }
}

/* Its grants are policies that the cluster has written, so only their grantees can be wrong. */
static void check_key(struct checking *c, const Weir__RightsRow *key)
{
    struct bytes where = arena_format(c->call->arena, "key %s", key->name);
    c->where = where.data == NULL ? "" : (const char *)where.data;
    if (key->trust[0] != '\0') {
        check(c, c->where, key->trust, IAM_KEY_POLICY);
    }
    for (size_t i = 0; i < key->n_documents; i++) {
        struct iam_policy *grant = NULL;
        if (iam_compile(bytes_of_string(key->documents[i]->text), IAM_KEY_POLICY, &grant,
                        &(struct error){0}) == STATUS_OK) {
            c->policy = grant;
            iam_each_grantee(grant, check_grantee, c);
            iam_policy_free(grant);
        }
    }
}

static void check_stored(void *context, const struct iam_stored *stored)
{
    struct checking *c = context;
    c->where = stored->where;
    if (stored->policy != NULL) {
        check(c, stored->where, stored->policy, stored->kind);
    }
    if (stored->finding != NULL) {
        tell(c, "", stored->finding);
    }
}

void check_policies(struct iam_call *call, Weir__RightsRow__Kind of)
{
    struct checking c = {.call = call};
    const Weir__RightsRow *row;
    (void)of;
    answer_list(&call->answer, "Findings");
    for (unsigned kind = USER; kind <= DOOR; kind++) {
        for (size_t i = 0; (row = rights_at(call->rights, (Weir__RightsRow__Kind)kind, i)) != NULL;
             i++) {
            check_row(&c, row);
        }
    }
    for (size_t i = 0; (row = rights_at(call->rights, WEIR__RIGHTS_ROW__KIND__KEY, i)) != NULL;
         i++) {
        check_key(&c, row);
    }
    call->each_stored(call->cluster, check_stored, &c);
    answer_end(&call->answer);
    answer_number(&call->answer, "FindingCount", c.count);
}
