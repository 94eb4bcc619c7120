/* Turns each need of a rule into a request to the policies. */
#include <stdio.h>
#include <string.h>

#include "base/minmax.h"
#include "base/stream_name.h"
#include "lib/access/keys.h"
#include "lib/access/private.h"
#include "lib/access/queue_name.h"
#include "lib/iam/rights/survey.h"

/* One need on one resource. */
struct check {
    const struct access_caller *caller;
    const struct need *need;
    const struct access_resource *resource;
    const char *arn; /* the resource's */
    bool is_probe;
    char *why;
    const char *operation; /* the first action of its rule */
};

/* Whether release 1.3 asked for no Allow of it. */
static bool is_implied(const struct check *c)
{
    unsigned flags = c->need->flags;
    return (flags & NEED_NOT_DENIED) != 0 || ((flags & NEED_NATIVE) != 0 && !c->caller->is_native);
}

static struct arn_scope scope_of(const struct access_caller *caller)
{
    return (struct arn_scope){caller->by.region, caller->by.account};
}

/* ---- requests ---- */

static void request_init(const struct check *c, const char *arn, struct rights_request *out)
{
    *out = c->caller->by;
    out->action = c->need->action;
    out->operation = is_implied(c) ? c->operation : NULL;
    out->resource = arn;
    out->is_probe = c->is_probe;
    bool is_own = c->need->role == ACCESS_OWN || c->need->kind == ARN_IAM; /* under a new path */
    out->fact_count = is_own ? out->fact_count : 0;
}

static void set_tags(struct rights_request *request, Weir__Tag *const *tags, size_t count)
{
    request->resource_tags = tags;
    request->resource_tag_count = count;
}

/* A policy from before there were users never applied to native clients or to changes. */
static void add_kinesis_policy(const struct check *c, size_t place, const char *policy, bool binds,
                               struct rights_request *request)
{
    if (binds || ((c->need->flags & NEED_SHARED) != 0 && !c->caller->is_native)) {
        request->scope = need_policy_scope(c->need);
        if (request->scope !=
            IAM_NO_STATEMENTS) { /* a policy keeps the decision out of the cache */
            rights_add_policy(request, place, policy, binds);
        }
    }
}

static void add_stream(const struct check *c, struct rights_request *request)
{
    const Weir__StreamAttributes *stream = c->resource->stream;
    if (stream != NULL) {
        set_tags(request, stream->tags, stream->n_tags);
        /* As in Kinesis, only a consumer's own policy counts for its changes. */
        if (c->resource->kind != ARN_CONSUMER || (c->need->flags & NEED_SHARED) != 0) {
            add_kinesis_policy(c, 0, stream->policy, stream->policy_binds, request);
        }
    }
}

/* Roles are passed to Firehose only. */
static void add_role(const struct check *c, struct rights_request *request)
{
    static const uint8_t name[] = "firehose.amazonaws.com";
    static const struct bytes service = {name, sizeof(name) - 1};
    static const struct iam_fact fact = {
        .key = IAM_PASSED_TO_SERVICE, .values = &service, .count = 1};
    const Weir__RightsRow *row =
        rights_find(c->caller->rights, WEIR__RIGHTS_ROW__KIND__ROLE, c->resource->name);
    if (row != NULL) {
        set_tags(request, row->tags, row->n_tags);
    }
    request->facts = &fact;
    request->fact_count = 1;
}

/* Its tags and policies. */
static void add_resource(const struct check *c, struct rights_request *request)
{
    const struct access_resource *r = c->resource;
    set_tags(request, r->tags, r->tag_count);
    if (r->kind == ARN_STREAM || r->kind == ARN_CONSUMER) {
        add_stream(c, request);
    } else if (r->kind == ARN_ROLE) {
        add_role(c, request);
    }
    if (r->consumer != NULL) {
        set_tags(request, r->consumer->tags, r->consumer->n_tags);
        add_kinesis_policy(c, 1, r->consumer->policy, r->consumer->policy_binds, request);
    } else if (r->queue != NULL) {
        set_tags(request, r->queue->tags, r->queue->n_tags);
        request->scope = r->kind == ARN_QUEUE ? IAM_ALL_STATEMENTS : need_policy_scope(c->need);
        rights_add_policy(request, 0, r->queue->settings->policy, true);
    } else if (r->topic != NULL) {
        set_tags(request, r->topic->tags, r->topic->n_tags);
        rights_add_policy(request, 0, r->topic->settings->policy, true);
    }
}

/* ---- decisions ---- */

static struct iam_decision probe(const struct check *c, struct rights_request request)
{
    request.is_probe = true;
    return rights_decide(c->caller->rights, &request);
}

static enum access_verdict decide(const struct check *c, const struct rights_request *request)
{
    unsigned flags = c->need->flags;
    if (is_implied(c) && !rights_have_least_privilege(c->caller->rights)) {
        /* Only a denial belongs in the audit log. */
        enum iam_why why = probe(c, *request).why;
        if (why == IAM_ALLOWED || why == IAM_MISSING) {
            return ACCESS_ALLOWED;
        }
    }
    const struct iam_decision decision = rights_decide(c->caller->rights, request);
    if (decision.is_allowed) {
        return ACCESS_ALLOWED;
    }
    if (c->why != NULL) {
        rights_refusal(request, &decision, c->why);
    }
    return decision.why == IAM_INCOMPLETE ? ACCESS_NEEDS_FACTS
           : (flags & NEED_ON_KEY) != 0   ? ACCESS_KEY_DENIED
                                          : ACCESS_DENIED;
}

/* An Allow of either is enough, and a Deny of either holds. */
static enum access_verdict decide_either(const struct check *c, const struct rights_request *whole,
                                         const struct rights_request *part)
{
    enum iam_why of_whole = probe(c, *whole).why, of_part = probe(c, *part).why;
    bool part_decides =
        of_part != IAM_MISSING && (of_whole == IAM_MISSING || of_part != IAM_ALLOWED);
    return decide(c, part_decides ? part : whole);
}

/* `iam allow` and policies for 1.0.0 name a role without its path. */
static enum access_verdict decide_role(const struct check *c, const struct rights_request *by_name)
{
    const Weir__RightsRow *row =
        rights_find(c->caller->rights, WEIR__RIGHTS_ROW__KIND__ROLE, c->resource->name);
    if (row == NULL || strlen(row->path) <= 1) {
        return decide(c, by_name);
    }
    char path[ARN_BYTES], arn[ARN_BYTES];
    struct rights_request by_path = *by_name;
    (void)snprintf(path, sizeof(path), "role%.512s%.64s", row->path, row->name);
    by_path.resource = arn_format(scope_of(c->caller), ARN_IAM, path, arn);
    by_path.other_arn = by_name->resource;
    return decide(c, &by_path);
}

static enum access_verdict decide_index(const struct check *c, const struct rights_request *table)
{
    char arn[ARN_BYTES];
    struct rights_request index = *table;
    (void)snprintf(arn, sizeof(arn), "%.400s/index/%.300s", c->arn, c->resource->part);
    index.resource = arn;
    return decide_either(c, table, &index);
}

/* All aliases and versions of a function reach one target, so it takes an Allow of the function
 * itself. A Deny of the one that was named holds too. */
static enum access_verdict decide_function(const struct check *c,
                                           const struct rights_request *named)
{
    char arn[ARN_BYTES];
    struct rights_request function = *named;
    function.resource = arn_format(scope_of(c->caller), ARN_FUNCTION, c->resource->name, arn);
    enum iam_why why = probe(c, *named).why;
    return decide(c, why == IAM_ALLOWED || why == IAM_MISSING ? &function : named);
}

/* A stream's policy may deny its consumers by its own ARN. Policies of earlier releases also allow
 * native clients by that ARN. */
static enum access_verdict decide_consumer(const struct check *c,
                                           const struct rights_request *consumer)
{
    char arn[ARN_BYTES];
    struct rights_request stream;
    request_init(c, arn_format(scope_of(c->caller), ARN_STREAM, c->resource->name, arn), &stream);
    add_stream(c, &stream);
    if (c->caller->is_native) {
        return decide(c, probe(c, *consumer).why == IAM_MISSING ? &stream : consumer);
    }
    const struct iam_decision decision = probe(c, stream);
    bool stream_denies = decision.why == IAM_EXPLICIT && decision.source == IAM_OF_RESOURCE;
    return decide(c, stream_denies ? &stream : consumer);
}

/* ---- keys ---- */

/* As its user named it; empty: there is none, or it is unknown. */
static const char *key_name(const struct access_resource *r)
{
    return r->topic != NULL                           ? r->topic->settings->key
           : r->queue != NULL && r->kind == ARN_QUEUE ? r->queue->settings->key
           : r->stream != NULL                        ? r->stream->key_id
                                                      : "";
}

/* A row can overtake the metadata of its stream. */
static enum access_verdict decide_unknown_key(const struct check *c)
{
    const struct access_resource *r = c->resource;
    if (key_name(r)[0] == '\0' && (r->kind != ARN_STREAM_QUEUE || r->queue == NULL)) {
        return ACCESS_ALLOWED;
    }
    if (c->why != NULL) {
        (void)snprintf(c->why, RIGHTS_TEXT_BYTES, "the key of %.600s is not known here yet",
                       c->arn);
    }
    return ACCESS_UNAVAILABLE;
}

/* Firehose keeps its records in a Kinesis stream, and 1.0.0 used their key only through Kinesis. A
 * denied use is decided again as one through both services. So "Deny unless through Kinesis" admits
 * it, while a Deny of the caller or of Firehose still holds. */
static enum access_verdict decide_firehose_key(const struct check *c, struct rights_request request)
{
    if (probe(c, request).why != IAM_EXPLICIT) {
        return decide(c, &request);
    }
    char firehose[ARN_BYTES], kinesis[ARN_BYTES], name[ARN_BYTES], arn[ARN_BYTES];
    (void)snprintf(firehose, sizeof(firehose), "firehose.%.32s.amazonaws.com", request.region);
    (void)snprintf(kinesis, sizeof(kinesis), "kinesis.%.32s.amazonaws.com", request.region);
    (void)snprintf(name, sizeof(name), FIREHOSE_STREAM "%.128s", c->resource->name);
    const struct bytes services[] = {bytes_of_string(firehose), bytes_of_string(kinesis)};
    const struct bytes contexts[] = {bytes_of_string("aws:firehose:arn"),
                                     bytes_of_string("aws:kinesis:arn")};
    const struct bytes stream =
        bytes_of_string(arn_format(scope_of(c->caller), ARN_STREAM, name, arn));
    const struct iam_fact facts[] = {
        {.key = IAM_KMS_VIA_SERVICE, .values = services, .count = 2},
        {.key = IAM_KMS_CONTEXT_KEYS, .values = contexts, .count = 2},
        {.key = IAM_KMS_CONTEXT, .tag = contexts[1], .values = &stream, .count = 1}};
    request.facts = facts;
    request.fact_count = sizeof(facts) / sizeof(*facts);
    return decide(c, &request);
}

static bool is_builtin_key(const struct check *c, const char *id)
{
    const Weir__RightsRow *key = rights_find(c->caller->rights, WEIR__RIGHTS_ROW__KIND__KEY, id);
    for (size_t i = 0; key != NULL && i < key->n_attached; i++) {
        if (strncmp(key->attached[i], "alias/aws/", strlen("alias/aws/")) == 0) {
            return true;
        }
    }
    return false;
}

/* Whether a Deny is meant for the queue that a message came from. "Deny unless the context is this
 * queue" is not: with both queues as the context it does not apply. */
static bool denies_source(const struct check *c, struct rights_request request)
{
    if (probe(c, request).why != IAM_EXPLICIT) {
        return false;
    }
    const struct bytes queues[] = {bytes_of_string(request.via_stream), bytes_of_string(c->arn)};
    const struct iam_fact both = {.key = IAM_KMS_CONTEXT,
                                  .tag = bytes_of_string("aws:sqs:arn"),
                                  .values = queues,
                                  .count = 2};
    request.facts = &both;
    request.fact_count = 1;
    return probe(c, request).why == IAM_EXPLICIT;
}

/* Dead letters may come from any queue, so each Deny that could be meant for one holds. */
static enum access_verdict decide_any_source(const struct check *c, struct rights_request request)
{
    const struct bytes queues[] = {bytes_of_string(iam_unknown_value), bytes_of_string(c->arn)};
    const struct iam_fact facts[] = {{.key = IAM_KMS_CONTEXT,
                                      .tag = bytes_of_string("aws:sqs:arn"),
                                      .values = queues,
                                      .count = 2},
                                     {.key = IAM_KMS_REQUEST_ALIAS, .values = queues, .count = 1}};
    request.facts = facts;
    request.fact_count = strcmp(request.via_key, ANY_KEY) == 0 ? 2 : 1;
    enum access_verdict verdict =
        probe(c, request).why == IAM_EXPLICIT ? decide(c, &request) : ACCESS_ALLOWED;
    if (verdict != ACCESS_ALLOWED && c->why != NULL) {
        (void)snprintf(
            c->why, RIGHTS_TEXT_BYTES,
            "An explicit deny of kms:Decrypt may apply, because the sources of some dead letters are not known. "
            "Use an identity without that Deny, or first empty %.600s",
            c->arn);
    }
    return verdict;
}

static enum access_verdict decide_key_use(const struct check *c, const struct key_use *use)
{
    const struct access_resource *r = c->resource;
    char key[ARN_BYTES], name[ARN_BYTES], stream[ARN_BYTES];
    struct rights_request request;
    request_init(c, arn_format(scope_of(c->caller), ARN_KEY, use->id, key), &request);
    request.fact_count = 0;
    request.is_partial = false; /* a key's tags are always at hand */
    request.via_key = use->name;
    request.via_stream = use->queue[0] == '\0'
                             ? c->arn
                             : arn_format(scope_of(c->caller), ARN_QUEUE, use->queue, stream);
    if (r->kind == ARN_CONSUMER || r->kind == ARN_STREAM_QUEUE) { /* "STREAM", "STREAM/QUEUE" */
        (void)snprintf(name, sizeof(name), "%.*s", (int)strcspn(r->name, "/"), r->name);
        request.via_stream = arn_format(scope_of(c->caller), ARN_STREAM, name, stream);
    }
    /* Under a key that is or was the resource's own, another queue's context can only deny. */
    bool is_current = use->queue[0] != '\0' && strcmp(use->id, access_current_key(r->stream)) == 0;
    if (is_current || use->name[0] == '=') {
        request.via_key = is_current ? key_name(r) : use->name + 1;
        if (strcmp(use->queue, ANY_QUEUE) == 0) {
            return decide_any_source(c, request);
        }
        return denies_source(c, request) ? decide(c, &request) : ACCESS_ALLOWED;
    }
    /* Named by its id or ARN, it needs no Allow either. A Deny holds, as in 1.0.0. */
    if (is_builtin_key(c, use->id) && probe(c, request).why == IAM_MISSING) {
        return ACCESS_ALLOWED;
    }
    return r->kind == ARN_DELIVERY ? decide_firehose_key(c, request) : decide(c, &request);
}

static enum access_verdict decide_key(const struct check *c)
{
    const struct access_resource *r = c->resource;
    const char *id = access_current_key(r->stream);
    enum access_verdict verdict = r->stream == NULL ? decide_unknown_key(c)
                                  : id[0] == '\0'
                                      ? ACCESS_ALLOWED
                                      : decide_key_use(c, &(struct key_use){id, key_name(r), ""});
    if (verdict != ACCESS_ALLOWED || (c->need->flags & NEED_FORMER_KEYS) == 0) {
        return verdict;
    }
    struct access_caller caller = *c->caller;
    caller.by.is_probe = c->is_probe;
    return decide_former_keys(&caller, r, c->why);
}

enum access_verdict decide_decrypt(const struct access_caller *caller,
                                   const struct access_resource *resource,
                                   const struct key_use *key, char *why)
{
    char arn[ARN_BYTES];
    struct check c = {.caller = caller,
                      .need = access_rules[ACCESS_weir_DecryptMessage].needs,
                      .resource = resource,
                      .arn = access_arn_of(caller, resource, arn),
                      .is_probe = caller->by.is_probe};
    c.why = why;
    return decide_key_use(&c, key);
}

/* ---- needs ---- */

static bool is_waived(const struct check *c)
{
    return (c->need->flags & NEED_IF_TAGS) != 0 && c->caller->by.request_tag_count == 0;
}

/* The policies of teams name their queues over streams as "queue/STREAM/NAME". */
static enum access_verdict decide_stream_queue(const struct check *c, struct rights_request by_id)
{
    char arn[ARN_BYTES];
    by_id.changed[0] = arn_format(scope_of(c->caller), ARN_STREAM_QUEUE, c->resource->name, arn);
    access_add_queue_name(&by_id, arn);
    return decide(c, &by_id);
}

/* A team's people have weir:DescribeStatus in place of an action on the whole cluster. A Deny of
 * that action still holds. */
static enum access_verdict decide_status(const struct check *c, const struct rights_request *whole)
{
    struct rights_request status = *whole;
    status.action = access_action(ACCESS_weir_DescribeStatus);
    bool has_only_status = probe(c, *whole).why == IAM_MISSING && probe(c, status).is_allowed;
    return decide(c, has_only_status ? &status : whole);
}

static enum access_verdict decide_need(const struct check *c)
{
    const struct access_resource *r = c->resource;
    if ((c->need->flags & NEED_ON_KEY) != 0) {
        return decide_key(c);
    }
    if (is_waived(c)) {
        return ACCESS_ALLOWED;
    }
    struct rights_request request;
    request_init(c, c->arn, &request);
    add_resource(c, &request);
    const struct iam_fact function = {
        .key = IAM_FUNCTION_ARN, .values = &r->function_arn, .count = 1};
    if (r->function_arn.size > 0) {
        request.facts = &function;
        request.fact_count = 1;
    }
    if (c->need == access_rules[ACCESS_weir_DescribeCluster].needs ||
        c->need == access_rules[ACCESS_weir_ListVisibleApplications].needs ||
        c->need == access_rules[ACCESS_sqs_ListQueues].needs ||
        c->need == access_rules[ACCESS_kinesis_ListQueues].needs ||
        c->need == access_rules[ACCESS_sns_ListTopics].needs) {
        return decide_status(c, &request);
    }
    if (r->kind == ARN_STREAM_QUEUE && r->queue != NULL) {
        return decide_stream_queue(c, request);
    }
    return r->kind == ARN_CONSUMER                   ? decide_consumer(c, &request)
           : r->kind == ARN_FUNCTION                 ? decide_function(c, &request)
           : r->kind == ARN_ROLE                     ? decide_role(c, &request)
           : r->kind == ARN_TABLE && r->part != NULL ? decide_index(c, &request)
                                                     : decide(c, &request);
}

/* ---- owners ---- */

static bool is_delivery_of(const struct access_resource *r, const char *prefix)
{
    return r->kind == ARN_DELIVERY && r->name != NULL &&
           strncmp(r->name, prefix, strlen(prefix)) == 0;
}

/* A Firehose stream owns the stream "firehose.NAME", a mapping the delivery "mapping.UUID", a
 * channel the delivery "channel.ID", and a lease table the application of its name. ARN_KINDS:
 * nothing owns it. */
static enum arn_kind owner_of(const struct access_resource *r)
{
    return r->kind == ARN_STREAM && r->stream != NULL && r->stream->for_firehose ? ARN_DELIVERY
           : r->is_lease_table                                                   ? ARN_TABLE
           : is_delivery_of(r, "mapping.")                                       ? ARN_MAPPING
           : is_delivery_of(r, "channel.")                                       ? ARN_CHANNEL
                                                                                 : ARN_KINDS;
}

enum { MERGED_TAGS_MAX = 2 * 50 };

struct tag_list {
    Weir__Tag *const *tags;
    size_t count;
};

/* The consumers and queues of a Firehose stream's own stream have the same owner. */
static struct tag_list owner_tags_of(const struct access_resource *r)
{
    return r->stream != NULL && r->kind != ARN_DELIVERY
               ? (struct tag_list){r->stream->owner_tags, r->stream->n_owner_tags}
               : (struct tag_list){r->owner_tags, r->owner_tag_count};
}

/* The owner's tags come first, so they replace the resource's tags of the same keys. */
static void add_owner_tags(const struct check *c, Weir__Tag *merged[MERGED_TAGS_MAX],
                           struct rights_request *request)
{
    const struct tag_list owner = owner_tags_of(c->resource);
    size_t count = min_u64(owner.count + request->resource_tag_count, MERGED_TAGS_MAX);
    for (size_t i = 0; i < count; i++) {
        merged[i] = i < owner.count ? owner.tags[i] : request->resource_tags[i - owner.count];
    }
    set_tags(request, merged, count);
}

/* A Deny by the owner's tags holds for what it owns. An Allow by them grants nothing there. */
static enum access_verdict decide_by_owner_tags(const struct check *c)
{
    Weir__Tag *merged[MERGED_TAGS_MAX];
    struct rights_request request;
    request_init(c, c->arn, &request);
    add_resource(c, &request);
    add_owner_tags(c, merged, &request);
    enum iam_why why = probe(c, request).why;
    return why == IAM_ALLOWED || why == IAM_MISSING ? ACCESS_ALLOWED : decide(c, &request);
}

/* A Deny on the owner also holds for the same operation on what it owns. */
static enum access_verdict decide_as_owner(const struct check *c, enum arn_kind kind)
{
    const char *name = c->resource->name, *dot = strchr(name, '.');
    for (const struct owner_action *pair = access_owner_actions; pair->own != NULL; pair++) {
        if (pair->owner == kind && strcmp(c->need->action, pair->own) == 0) {
            char arn[ARN_BYTES];
            Weir__Tag *merged[MERGED_TAGS_MAX];
            struct rights_request tagged = {0};
            add_resource(c, &tagged);
            add_owner_tags(c, merged, &tagged);
            const struct need need = {pair->of_owner, c->need->role, kind, NEED_NOT_DENIED};
            const struct access_resource owner = {
                .kind = kind,
                .name = kind == ARN_TABLE || dot == NULL ? name : dot + 1,
                .tags = merged,
                .tag_count = tagged.resource_tag_count,
                .function_arn = c->resource->function_arn};
            return decide_need(&(struct check){c->caller, &need, &owner,
                                               access_arn_of(c->caller, &owner, arn), c->is_probe,
                                               c->why, pair->own});
        }
    }
    return ACCESS_ALLOWED;
}

static enum access_verdict decide_with_owner(const struct check *c)
{
    enum access_verdict verdict = decide_need(c);
    if (verdict == ACCESS_ALLOWED && owner_tags_of(c->resource).count > 0 &&
        (c->need->flags & NEED_ON_KEY) == 0 && !is_waived(c)) {
        verdict = decide_by_owner_tags(c);
    }
    enum arn_kind owner = owner_of(c->resource);
    return verdict == ACCESS_ALLOWED && owner != ARN_KINDS ? decide_as_owner(c, owner) : verdict;
}

/* ---- rules ---- */

static bool is_hidden(const struct access_resource *r)
{
    return (r->kind == ARN_STREAM || r->kind == ARN_CONSUMER || r->kind == ARN_APPLICATION) &&
           r->name[0] == '_' && stream_is_hidden(r->name);
}

static enum access_verdict decide_rule(struct check c, enum access_rule rule, enum access_role role)
{
    char arn[ARN_BYTES];
    if (is_hidden(c.resource)) {
        if (c.why != NULL) {
            (void)snprintf(c.why, RIGHTS_TEXT_BYTES, ACCESS_HIDDEN_FORMAT, c.resource->name);
        }
        return ACCESS_DENIED;
    }
    enum access_verdict verdict = ACCESS_DENIED;
    c.arn = access_arn_of(c.caller, c.resource, arn);
    c.operation = access_action(rule);
    for (c.need = access_rules[rule].needs; c.need->action != NULL; c.need++) {
        if (c.need->role == role && c.need->kind == c.resource->kind) {
            verdict = decide_with_owner(&c);
            if (verdict != ACCESS_ALLOWED) {
                return verdict;
            }
        }
    }
    if (verdict == ACCESS_DENIED && c.why != NULL) {
        (void)snprintf(c.why, RIGHTS_TEXT_BYTES, "no policy can allow %s on %.600s",
                       access_action(rule), c.arn);
    }
    return verdict;
}

enum access_verdict access_decide(const struct access_caller *caller, enum access_rule rule,
                                  enum access_role role, const struct access_resource *resource,
                                  char *why)
{
    struct check c = {.caller = caller, .resource = resource, .is_probe = caller->by.is_probe};
    c.why = why;
    return decide_rule(c, rule, role);
}

bool access_probe(const struct access_caller *caller, enum access_rule rule,
                  const struct access_resource *resource)
{
    const struct check c = {.caller = caller, .resource = resource, .is_probe = true};
    return decide_rule(c, rule, ACCESS_OWN) == ACCESS_ALLOWED;
}

bool need_is_met(const struct access_caller *caller, const struct need *need, const char *operation,
                 const struct access_resource *resource)
{
    char arn[ARN_BYTES];
    const struct check c = {caller, need, resource, access_arn_of(caller, resource, arn),
                            true,   NULL, operation};
    return !is_hidden(resource) && decide_with_owner(&c) == ACCESS_ALLOWED;
}
