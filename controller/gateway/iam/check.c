/* What is allowed to be written in policies, and probably not meant. */
#include <string.h>

#include "controller/gateway/iam/internal.h"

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
    struct bytes copy = arena_copy(c->call->arena, iam_statement_text(c->policy, statement));
    tell(c, copy.data == NULL ? "" : (const char *)copy.data, text);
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
    }
    if (row->trust[0] != '\0') {
        struct bytes where = arena_format(c->call->arena, "role %s, trust policy", row->name);
        check(c, where.data == NULL ? "" : (const char *)where.data, row->trust, IAM_TRUST);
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
    for (size_t i = 0; i < call->shared_count; i++) {
        const struct iam_shared *shared = &call->shared[i];
        check(&c, shared->arn, shared->text, shared->binds ? IAM_RESOURCE : IAM_STORED);
        if (!shared->binds) {
            tell(&c, "",
                 "this policy predates IAM support, and does not apply to native clients until "
                 "it is put again");
        }
    }
    answer_end(&call->answer);
    answer_number(&call->answer, "FindingCount", c.count);
}
