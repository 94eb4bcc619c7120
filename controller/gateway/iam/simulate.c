/* SimulatePrincipalPolicy: what a user, a role or the group of certificates would be allowed, with its
 * own policies and those that the request adds. */
#include <stdio.h>
#include <string.h>

#include "controller/gateway/iam/internal.h"
#include "lib/access/keys.h"
#include "lib/access/native.h"
#include "lib/access/queue_name.h"

enum { POLICIES_MAX = 256, CONTEXT_MAX = 100, OTHER_RESULTS_MAX = 300 };

struct simulation {
    struct iam_call *call;
    struct rights_request request;
    struct door door;
    bool is_whole; /* an action of another service is asked about */
    struct iam_policies policies;
    /* All that were compiled: the identity's, then a boundary and a resource policy. */
    struct iam_policy *policy[POLICIES_MAX];
    const char *name[POLICIES_MAX];
    size_t count;
    char key_denial[RIGHTS_TEXT_BYTES]; /* of the current result; empty: none */
};

/* ---- who ---- */

const Weir__RightsRow *find_source(struct iam_call *call, const char *arn)
{
    const char *slash = strrchr(arn, '/');
    const char *given = parameter(call, "PolicySourceKind");
    for (unsigned of = USER; of <= ROLE; of++) {
        const struct kind_facts *facts = &kind_facts[of];
        const char *name = given[0] != '\0' || slash == NULL ? arn : slash + 1;
        const Weir__RightsRow *row = rights_find(call->rights, (Weir__RightsRow__Kind)of, name);
        if (row != NULL && (given[0] != '\0' ? strcmp(given, facts->name) == 0
                                             : strcmp(row_arn(call, row), arn) == 0)) {
            return row;
        }
    }
    return NULL;
}

/* The caller, the owner of the resources and the endpoint. False: refused. */
static bool read_caller(struct simulation *s, const Weir__RightsRow *row)
{
    struct iam_call *call = s->call;
    const char *caller = parameter(call, "CallerArn"), *owner = parameter(call, "ResourceOwner");
    const char *endpoint = parameter(call, "EndpointId");
    if (row->kind == GROUP && strcmp(row->name, RIGHTS_CERTIFICATES) != 0 &&
        row->certificates_before_ms == 0) {
        return refuse(call, 400, "InvalidInput", "A group does nothing itself: ask for a member.");
    }
    if (caller[0] != '\0' && strcmp(caller, row_arn(call, row)) != 0) {
        return refuse(call, 400, "InvalidInput",
                      "A CallerArn other than the PolicySourceArn is not supported.");
    }
    if (owner[0] != '\0' && strstr(owner, call->by.account) == NULL) {
        return refuse(call, 400, "InvalidInput",
                      "ResourceOwner must be this cluster's account, %s.", call->by.account);
    }
    s->request.caller = (struct rights_caller){.kind = row->kind == USER    ? RIGHTS_USER
                                                       : row->kind == GROUP ? RIGHTS_CERTIFICATE
                                                                            : RIGHTS_SESSION,
                                               .is_earlier = row->certificates_before_ms != 0,
                                               .name = row->name,
                                               .session = "simulated"};
    if (row->kind == ROLE) { /* a session that begins now */
        s->request.caller.issued_ms =
            call->by.now_ms > row->revoked_ms ? call->by.now_ms : row->revoked_ms;
    }
    (void)snprintf(s->door.id, sizeof(s->door.id), "%s", endpoint);
    s->request.door = endpoint[0] == '\0' ? NULL : &s->door;
    return true;
}

/* ---- policies ---- */

/* The policies of one source must be added one after another. */
static void add_policy(struct simulation *s, enum iam_source source, const char *name,
                       const char *text)
{
    enum iam_kind kind = source == IAM_OF_RESOURCE ? IAM_RESOURCE : IAM_INLINE;
    struct iam_list *list = &s->policies.of[source];
    struct error error;
    if (s->call->http != 0 || text == NULL) {
        return;
    }
    if (s->count == POLICIES_MAX) {
        (void)refuse(s->call, 400, "InvalidInput", "A simulation has at most %d policies.",
                     POLICIES_MAX);
        return;
    }
    struct iam_policy **out = &s->policy[s->count];
    enum status status = s->is_whole ? iam_compile_whole(bytes_of_string(text), kind, out, &error)
                                     : iam_compile(bytes_of_string(text), kind, out, &error);
    if (status != STATUS_OK) {
        (void)refuse(s->call, 400, "InvalidInput", "%s: %s", name, error.text);
        return;
    }
    list->policies = list->count == 0 ? (const struct iam_policy *const *)out : list->policies;
    list->count++;
    s->name[s->count++] = name;
}

static void add_identity_policy(void *context, const char *name, const char *text)
{
    add_policy(context, IAM_OF_IDENTITY, name, text);
}

/* NULL: the row has no permissions boundary. */
static const char *boundary_text(const struct iam_call *call, const Weir__RightsRow *row)
{
    const struct rights_builtin *builtin = rights_builtin(row->boundary);
    const char *name = rights_policy_name(row->boundary);
    const Weir__RightsRow *policy = name == NULL ? NULL : rights_find(call->rights, POLICY, name);
    return builtin != NULL ? builtin->text : policy != NULL ? policy->documents[0]->text : NULL;
}

/* False: refused. */
static bool read_policies(struct simulation *s, const Weir__RightsRow *row)
{
    static const char boundaries[] = "PermissionsBoundaryPolicyInputList";
    struct iam_call *call = s->call;
    const char *text, *resource = parameter(call, "ResourcePolicy");
    if (member_count(call, boundaries, "") > 1) {
        return refuse(call, 400, "InvalidInput", "%s has at most one policy.", boundaries);
    }
    each_policy(call, row, add_identity_policy, s);
    for (unsigned i = 1; (text = member(call, "PolicyInputList", i, "")) != NULL; i++) {
        struct bytes name = arena_format(call->arena, "PolicyInputList.%u", i);
        add_policy(s, IAM_OF_IDENTITY, name.data == NULL ? "" : (const char *)name.data, text);
    }
    text = member(call, boundaries, 1, "");
    add_policy(s, IAM_OF_BOUNDARY, text != NULL ? boundaries : row->boundary,
               text != NULL ? text : boundary_text(call, row));
    add_policy(s, IAM_OF_RESOURCE, "ResourcePolicy", resource[0] == '\0' ? NULL : resource);
    s->request.simulated = &s->policies;
    return call->http == 0;
}

/* ---- what conditions ask for, as the caller supposes it ---- */

/* The values of entry `number`, from 1. */
static void read_values(struct iam_call *call, unsigned number, struct iam_fact *out)
{
    char list[64];
    (void)snprintf(list, sizeof(list), "ContextEntries.member.%u.ContextKeyValues", number);
    unsigned count = member_count(call, list, "");
    struct bytes *values = arena_take(call->arena, (count + 1) * sizeof(*values));
    for (unsigned i = 1; values != NULL && i <= count; i++) {
        const char *value = member(call, list, i, "");
        values[out->count++] = bytes_of_string(value == NULL ? "" : value);
    }
    out->values = values;
}

/* A key that is not known is left out: no policy can ask for it. False: refused. */
static bool read_context(struct simulation *s)
{
    struct iam_call *call = s->call;
    unsigned count = member_count(call, "ContextEntries", "ContextKeyName");
    if (count > CONTEXT_MAX) {
        return refuse(call, 400, "InvalidInput", "A simulation has at most %d context entries.",
                      CONTEXT_MAX);
    }
    struct iam_fact *facts = arena_take(call->arena, (count + 1) * sizeof(*facts));
    for (unsigned i = 1; facts != NULL && i <= count; i++) {
        const char *name = member(call, "ContextEntries", i, "ContextKeyName");
        struct iam_fact *fact = &facts[s->request.fact_count];
        fact->key = iam_key_find(bytes_of_string(name == NULL ? "" : name), &fact->tag);
        if (fact->key != IAM_KEYS) {
            read_values(call, i, fact);
            s->request.fact_count++;
        }
    }
    s->request.facts = facts;
    return !call->arena->failed;
}

/* ---- results ---- */

/* A name in place of an ARN means the resource that the action's service is about. */
static const char *resource_named(struct iam_call *call, const char *action, const char *text)
{
    static const struct {
        const char *service;
        enum arn_kind kind;
    } kinds[] = {{"weir:UseTarget", ARN_TARGET},
                 {"weir:ShareTarget", ARN_TARGET},
                 {"weir:DescribeTeam", ARN_TEAM},
                 {"lambda:InvokeFunction", ARN_FUNCTION},
                 {"iam:PassRole", ARN_ROLE},
                 {"dynamodb:", ARN_TABLE},
                 {"firehose:", ARN_DELIVERY},
                 {"kafka-cluster:", ARN_GROUP},
                 {"kinesisanalytics:", ARN_SQL},
                 {"weir:", ARN_APPLICATION},
                 {"kms:", ARN_KEY},
                 {"sns:", ARN_TOPIC},
                 {"sqs:", ARN_QUEUE},
                 {"sts:", ARN_ROLE},
                 {"", ARN_STREAM}};
    size_t i = 0;
    if (text == NULL || strcmp(text, "*") == 0 || strncmp(text, "arn:", 4) == 0) {
        return text == NULL ? "*" : text;
    }
    while (strncmp(action, kinds[i].service, strlen(kinds[i].service)) != 0) {
        i++;
    }
    return arn_new(call->arena, (struct arn_scope){call->by.region, call->by.account},
                   kinds[i].kind, text);
}

struct hinting {
    struct iam_call *call;
    const char *policy;
};

static void tell_hint(void *context, uint32_t statement, const char *text)
{
    const struct hinting *h = context;
    struct bytes hint =
        arena_format(h->call->arena, "policy %s, statement %u: %s", h->policy, statement + 1, text);
    answer_text(&h->call->answer, NULL, hint.data == NULL ? "" : (const char *)hint.data);
}

/* For weirctl: which policy did not allow it, and statements that were probably meant to. */
static void tell_why(struct simulation *s, const struct iam_decision *decision, const char *why)
{
    const struct iam_place place = {s->request.account, s->request.region, s->request.action};
    answer_text(&s->call->answer, "Why", s->key_denial[0] != '\0' ? "no key" : why);
    answer_list(&s->call->answer, "Hints");
    if (s->key_denial[0] != '\0') {
        answer_text(&s->call->answer, NULL, s->key_denial);
    }
    for (size_t i = 0; i < s->count && decision->why == IAM_MISSING; i++) {
        iam_find_foreign(s->policy[i], &place, tell_hint, &(struct hinting){s->call, s->name[i]});
    }
    answer_end(&s->call->answer);
}

static void tell_result(struct simulation *s, const struct iam_decision *decision)
{
    struct answer *answer = &s->call->answer;
    char why[IAM_WHY_BYTES];
    iam_why_text(decision, why);
    answer_object(answer, NULL);
    answer_text(answer, "EvalActionName", s->request.action);
    answer_text(answer, "EvalResourceName", s->request.resource);
    answer_text(answer, "EvalDecision",
                decision->is_allowed            ? "allowed"
                : decision->why == IAM_EXPLICIT ? "explicitDeny"
                                                : "implicitDeny");
    answer_list(answer, "MatchedStatements");
    if (decision->policy != NULL) {
        struct bytes text =
            arena_copy(s->call->arena, iam_statement_text(decision->policy, decision->statement));
        answer_object(answer, NULL);
        answer_text(answer, "SourcePolicyId", why);
        answer_text(answer, "SourcePolicyType", "IAM Policy");
        if (answer->is_json) {
            answer_text(answer, "Statement", text.data == NULL ? "" : (const char *)text.data);
        }
        answer_end(answer);
    }
    answer_end(answer);
    answer_list(answer, "MissingContextValues");
    answer_end(answer);
    if (answer->is_json) {
        tell_why(s, decision, why);
    }
    answer_end(answer);
}

static void add_resource(struct rights_request *request, Weir__Tag *const *tags, size_t tag_count,
                         const char *policy)
{
    request->resource_tags = tags;
    request->resource_tag_count = tag_count;
    if (policy != NULL) {
        rights_add_policy(request, 0, policy, true);
    }
}

static struct access_resource explained(const struct iam_call *call, enum arn_kind kind,
                                        const char *name)
{
    if (kind == ARN_TOPIC) {
        return access_topic(name, call->topic,
                            call->find_stream(call->metadata, access_topic_stream(call->topic)));
    }
    if (kind == ARN_QUEUE || kind == ARN_STREAM_QUEUE) {
        return access_queue(name, call->queue,
                            call->find_stream(call->metadata, access_queue_stream(call->queue)));
    }
    return access_stream(name, call->stream);
}

/* Whether the operation of this action would fail on the key of the resource that is explained.
 * The result is then about that key. */
static bool lacks_key(struct simulation *s, const char *name)
{
    const struct iam_call *call = s->call;
    const struct access_caller caller = {.rights = call->rights,
                                         .by = s->request,
                                         .find_stream = call->find_stream,
                                         .metadata = call->metadata};
    enum access_rule rule = access_rule_of(s->request.action);
    if (call->find_stream == NULL || name == NULL || access_key_action(rule) == NULL) {
        return false;
    }
    const struct access_resource resource = explained(call, access_kind(rule), name);
    if (access_decide(&caller, rule, ACCESS_OWN, &resource, s->key_denial) != ACCESS_KEY_DENIED) {
        return false;
    }
    s->request.action = access_key_action(rule);
    s->request.resource =
        resource_named(s->call, s->request.action, access_current_key(resource.stream));
    return true;
}

/* A role that is given by its name has its path, tags and trust policy. To pass it, the name alone
 * counts too. */
static void add_named_role(struct iam_call *call, const char *name, struct rights_request *request)
{
    bool passes = strcmp(request->action, "iam:PassRole") == 0;
    const Weir__RightsRow *role = name == NULL ? NULL : rights_find(call->rights, ROLE, name);
    if (role != NULL && (passes || strncmp(request->action, "sts:", strlen("sts:")) == 0)) {
        add_resource(request, role->tags, role->n_tags, NULL);
        request->trust = passes ? NULL : role->trust;
        request->other_arn = passes ? request->resource : NULL;
        request->resource = row_arn(call, role);
    }
}

/* For most actions, only some statements count in a policy of Kinesis. `named` is the second ARN of a
 * queue over a stream, or NULL. */
static struct iam_decision decide_explained(struct rights *rights, struct rights_request request,
                                            const char *named)
{
    if (request.policies[0] != NULL &&
        strncmp(request.action, "kinesis:", strlen("kinesis:")) == 0) {
        request.scope = access_policy_scope(request.action);
    }
    if (named != NULL) {
        access_add_queue_name(&request, named);
    }
    return rights_decide(rights, &request);
}

static void evaluate(struct simulation *s, const char *action, const char *resource)
{
    s->request.action = action == NULL ? "" : action;
    s->request.resource = resource_named(s->call, s->request.action, resource);
    struct rights_request request = s->request;
    const Weir__QueueRow *queue = s->call->queue;
    char *arn = queue == NULL ? NULL : arena_take(s->call->arena, ARN_BYTES);
    const char *named = NULL;
    if (arn != NULL &&
        strstr(request.action, queue->stream != 0 ? "kinesis:" : "sqs:") == request.action) {
        const struct arn_scope scope = {request.region, request.account};
        (void)arn_of_queue(scope, queue, arn);
        named = queue->stream != 0 ? arn_new(s->call->arena, scope, ARN_STREAM_QUEUE, queue->name)
                                   : NULL;
        add_resource(&request, queue->tags, queue->n_tags, queue->settings->policy);
        s->request.resource = request.resource = arn;
    }
    if (s->call->topic != NULL && strncmp(request.action, "sns:", strlen("sns:")) == 0) {
        const Weir__TopicRow *topic = s->call->topic;
        add_resource(&request, topic->tags, topic->n_tags, topic->settings->policy);
    }
    if (s->call->stream != NULL && strncmp(request.action, "kinesis:", strlen("kinesis:")) == 0) {
        const Weir__StreamAttributes *stream = s->call->stream;
        add_resource(&request, stream->tags, stream->n_tags,
                     stream->policy_binds ? stream->policy : NULL);
    }
    add_named_role(s->call, resource, &request);
    s->request.resource = request.resource;
    struct iam_decision decision = decide_explained(s->call->rights, request, named);
    if (decision.is_allowed && lacks_key(s, resource)) {
        decision = (struct iam_decision){.why = IAM_MISSING};
    } else {
        s->key_denial[0] = '\0';
    }
    tell_result(s, &decision);
}

static void tell_results(struct simulation *s, unsigned actions)
{
    struct iam_call *call = s->call;
    unsigned resources = member_count(call, "ResourceArns", "");
    struct page page;
    if (!page_begin(call, &page)) {
        return;
    }
    resources = resources == 0 ? 1 : resources;
    answer_list(&call->answer, "EvaluationResults");
    for (unsigned i = 0; i < actions * resources && !page.is_truncated; i++) {
        if (page_takes_at(call, &page, i)) {
            evaluate(s, member(call, "ActionNames", i / resources + 1, ""),
                     member(call, "ResourceArns", i % resources + 1, ""));
        }
    }
    answer_end(&call->answer);
    page_end(call, &page);
}

bool is_batch_simulation(struct iam_call *call)
{
    return member(call, "OtherSources", 1, "") != NULL;
}

static bool may_simulate(struct iam_call *call, const Weir__RightsRow *row)
{
    const struct access_caller caller = {.rights = call->rights, .by = call->by};
    const struct access_resource source = {
        .kind = ARN_IAM, .arn = row_arn(call, row), .tags = row->tags, .tag_count = row->n_tags};
    return access_probe(&caller, ACCESS_iam_SimulatePrincipalPolicy, &source);
}

static void simulate(struct iam_call *call, const char *source)
{
    struct simulation s = {.call = call,
                           .request = {.account = call->by.account,
                                       .region = call->by.region,
                                       .is_secure = true,
                                       .is_probe = true,
                                       .now_ms = call->by.now_ms}};
    const Weir__RightsRow *row = find_source(call, source);
    const char *action;
    unsigned actions = 0;
    for (; (action = member(call, "ActionNames", actions + 1, "")) != NULL; actions++) {
        s.is_whole = s.is_whole || !iam_action_is_known(bytes_of_string(action));
    }
    if (row == NULL) {
        (void)refuse(call, 404, "NoSuchEntity", "There is no user, group or role %.600s.", source);
    } else if ((!is_batch_simulation(call) || may_simulate(call, row)) && read_caller(&s, row) &&
               read_context(&s) && read_policies(&s, row)) {
        tell_results(&s, actions);
    }
    for (size_t i = 0; i < s.count; i++) {
        iam_policy_free(s.policy[i]);
    }
}

/* OtherSources asks the same about more identities; OtherResults has their replies, in order. */
void simulate_principal(struct iam_call *call, Weir__RightsRow__Kind of)
{
    uint64_t others = member_count(call, "OtherSources", "");
    (void)of;
    if (others > 0 && (others * member_count(call, "ActionNames", "") > OTHER_RESULTS_MAX ||
                       member_count(call, "ResourceArns", "") > 1)) {
        (void)refuse(call, 400, "InvalidInput",
                     "OtherSources allows one resource and at most %d results.", OTHER_RESULTS_MAX);
        return;
    }
    simulate(call, parameter(call, "PolicySourceArn"));
    if (others == 0) {
        return;
    }
    answer_list(&call->answer, "OtherResults");
    for (unsigned i = 1; i <= others && call->http == 0; i++) {
        const char *source = member(call, "OtherSources", i, "");
        answer_object(&call->answer, NULL);
        simulate(call, source == NULL ? "" : source);
        answer_end(&call->answer);
    }
    answer_end(&call->answer);
}
