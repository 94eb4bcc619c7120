/* Subscribe. Workers deliver with the cluster's own authority, so it is decided here whether the
 * subscriber may write to the endpoint. */
#include <stdio.h>
#include <strings.h>

#include "base/stream_name.h"
#include "base/url.h"
#include "broker/gateway/dev.h"
#include "broker/gateway/sns/private.h"
#include "broker/gateway/targets.h"
#include "lib/topics/endpoint.h"

static const struct protocol {
    const char *name;
    const char *kind; /* what stands before the name in an endpoint's ARN; NULL: it is a URL */
    enum arn_kind arn;
} protocols[] = {
    [WEIR__SUBSCRIPTION_ROW__PROTOCOL__SQS] = {"sqs", "", ARN_QUEUE},
    [WEIR__SUBSCRIPTION_ROW__PROTOCOL__HTTP] = {"http", NULL, ARN_CLUSTER},
    [WEIR__SUBSCRIPTION_ROW__PROTOCOL__HTTPS] = {"https", NULL, ARN_CLUSTER},
    [WEIR__SUBSCRIPTION_ROW__PROTOCOL__FIREHOSE] = {"firehose", "deliverystream/", ARN_DELIVERY},
    [WEIR__SUBSCRIPTION_ROW__PROTOCOL__LAMBDA] = {"lambda", "function:", ARN_FUNCTION},
    [WEIR__SUBSCRIPTION_ROW__PROTOCOL__KINESIS] = {"kinesis", "stream/", ARN_STREAM},
};

struct subscriber {
    Weir__SubscriptionRow__Protocol protocol;
    struct bytes protocol_name;
    struct endpoint endpoint;
    const char *name;             /* in its ARN */
    char target[SPEC_NAME_BYTES]; /* of a function; "": not looked up yet */
    struct iam_fact facts[2];
};

const char *sns_protocol_name(Weir__SubscriptionRow__Protocol protocol)
{
    return (size_t)protocol < sizeof(protocols) / sizeof(*protocols) ? protocols[protocol].name
                                                                     : "";
}

/* ---- protocol and endpoint ---- */

static bool read_protocol(struct sns_request *q, struct subscriber *s)
{
    const char *name = messaging_text(q->r, value_bytes(q->input, "Protocol"));
    for (; sns_protocol_name(s->protocol)[0] != '\0'; s->protocol++) {
        if (strcasecmp(name, protocols[s->protocol].name) == 0) {
            s->protocol_name = bytes_of_string(protocols[s->protocol].name);
            return true;
        }
    }
    if (strcmp(name, "sms") == 0 || strcmp(name, "application") == 0) {
        return sns_invalid(q, "Protocol: %s", strcmp(name, "sms") == 0 ? SNS_NO_SMS : SNS_NO_PUSH);
    }
    return sns_invalid(q, "Protocol: %s",
                       strncmp(name, "email", strlen("email")) == 0
                           ? "Weir sends no e-mail: subscribe an HTTP service that does."
                           : "it is sqs, http, https, firehose, lambda or kinesis");
}

static bool is_name(const char *name)
{
    static const char characters[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-";
    size_t size = strlen(name);
    return size > 0 && size <= STREAM_NAME_MAX && strspn(name, characters) == size;
}

static bool read_arn(struct sns_request *q, struct bytes arn, struct subscriber *s)
{
    const struct protocol *p = &protocols[s->protocol];
    const char *resource = messaging_text(
        q->r, arn_resource(arn, p->name, messaging_region(q->r), gateway_owner(q->r)));
    s->endpoint = (struct endpoint){.shown = arn, .bare = arn};
    s->name = strncmp(resource, p->kind, strlen(p->kind)) == 0 ? resource + strlen(p->kind) : "";
    const char *colon = p->arn == ARN_FUNCTION ? strchr(s->name, ':') : NULL;
    if (colon != NULL && is_name(colon + 1 + (colon[1] == '$'))) { /* an alias or a version */
        s->name = messaging_text(q->r, bytes_of(s->name, (size_t)(colon - s->name)));
    }
    bool good = s->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__SQS
                    ? sqs_is_queue_name(bytes_of_string(s->name))
                    : is_name(s->name);
    return good || sns_invalid(q, "Endpoint: expected %s", gateway_arn(q->r, p->arn, "NAME"));
}

static void set_facts(struct gateway_request *r, struct subscriber *s)
{
    s->facts[0] = (struct iam_fact){IAM_SNS_PROTOCOL, .values = &s->protocol_name, 1};
    s->facts[1] = (struct iam_fact){IAM_SNS_ENDPOINT, .values = &s->endpoint.bare, 1};
    r->facts = s->facts;
    r->fact_count = 2;
}

bool sns_read_subscriber(struct sns_request *q)
{
    struct bytes text = value_bytes(q->input, "Endpoint");
    struct subscriber *s = gateway_take(q->r, sizeof(*s));
    if (s == NULL || !read_protocol(q, s)) {
        return false;
    }
    q->state = s;
    set_facts(q->r, s);
    /* Scripts written for LocalStack subscribe a queue by its URL, so `weir dev` takes that. */
    if (s->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__SQS && messaging_region(q->r) == NULL &&
        text.size > 0 && memchr(text.data, '/', text.size) != NULL) {
        struct bytes name = sqs_name_in_url(text, gateway_owner(q->r));
        text = bytes_of_string(gateway_arn(q->r, ARN_QUEUE, messaging_text(q->r, name)));
    }
    if (protocols[s->protocol].kind != NULL) {
        return read_arn(q, text, s);
    }
    const char *wrong = endpoint_parse(text, protocols[s->protocol].name, q->arena, &s->endpoint);
    return wrong == NULL || sns_invalid(q, "Endpoint: %s", wrong);
}

/* ---- permissions on the endpoint ---- */

bool sns_could_send(struct sns_request *q, const char *queue)
{
    const Weir__QueueRow *row = catalog_find(q->r->options->catalog, bytes_of_string(queue));
    return gateway_probe(q->r, ACCESS_sqs_SendMessage, gateway_queue(q->r, queue, row));
}

/* Whoever may subscribe must not learn the keys of the other subscribers. */
static bool manages(struct sns_request *q, struct access_resource topic,
                    const Weir__SubscriptionRow *row)
{
    const struct rights_request by = gateway_caller(q->r).by;
    char principal[RIGHTS_ARN_BYTES];
    rights_caller_arn(&by.caller, by.account, principal);
    return strcmp(principal, row->principal) == 0 ||
           gateway_probe(q->r, ACCESS_sns_SetTopicAttributes, topic);
}

const char *sns_shown_endpoint(struct sns_request *q, const char *topic,
                               const Weir__SubscriptionRow *row)
{
    const struct bytes url = bytes_of_string(row->endpoint);
    const char *protocol = sns_protocol_name(row->protocol);
    if (url_query(url).size == 0) {
        return row->endpoint;
    }
    const Weir__TopicRow *found =
        catalog_topic_find(q->r->options->catalog, bytes_of_string(topic));
    struct subscriber *s = arena_take(q->arena, sizeof(*s));
    if (found != NULL && s != NULL &&
        endpoint_parse(url, protocol, q->arena, &s->endpoint) == NULL) {
        s->protocol_name = bytes_of_string(protocol);
        set_facts(q->r, s);
        const struct access_resource own = gateway_topic(q->r, topic, found);
        if (gateway_probe(q->r, ACCESS_sns_Subscribe, own) && manages(q, own, row)) {
            return row->endpoint;
        }
    }
    return messaging_text(q->r, bytes_of_string(url_shown(row->endpoint).text));
}

static bool allows_stream(struct sns_request *q, const struct subscriber *s,
                          struct access_resource endpoint)
{
    bool is_firehose = s->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__FIREHOSE;
    const char *name = messaging_text(
        q->r, arena_format(q->arena, "%s%s", is_firehose ? "firehose." : "", s->name));
    const struct route_stream *stream = route_stream_by_name(q->r->options->route, name);
    endpoint.stream = stream == NULL ? NULL : stream->attributes;
    /* Brokers lack the tags of a delivery stream, so a condition on them denies. */
    if (is_firehose ? gateway_authorize_partly(q->r, ACCESS_DESTINATION, endpoint) != ACCESS_ALLOWED
                    : !gateway_authorize(q->r, ACCESS_DESTINATION, endpoint)) {
        return false;
    }
    if (stream == NULL && q->r->catalog == CATALOG_UNASKED) {
        gateway_sync_catalog(q->r);
        return false;
    }
    if (stream == NULL || stream_is_internal(name) ||
        is_firehose != (stream->attributes->for_firehose != 0)) {
        return sns_invalid(q, "Endpoint: there is no %s %s",
                           is_firehose ? "DirectPut delivery stream" : "stream", s->name);
    }
    return true;
}

static bool allows_endpoint(struct sns_request *q, const struct subscriber *s, const char *arn)
{
    const struct access_resource endpoint = {
        .kind = protocols[s->protocol].arn, .name = s->name, .arn = arn};
    if (protocols[s->protocol].kind == NULL) { /* an HTTP subscriber confirms for itself */
        gateway_skip_role(q->r, ACCESS_DESTINATION);
        return true;
    }
    if (endpoint.kind == ARN_FUNCTION) {
        return gateway_authorize(q->r, ACCESS_DESTINATION, endpoint) &&
               gateway_authorize(q->r, ACCESS_DESTINATION,
                                 gateway_resource(q->r, ARN_TARGET, s->target, NULL));
    }
    return endpoint.kind == ARN_QUEUE ? gateway_authorize_queue(q->r, ACCESS_DESTINATION, s->name)
                                      : allows_stream(q, s, endpoint);
}

/* ---- the subscription ---- */

static bool allows_replay(struct sns_request *q, const Weir__SubscriptionRow *row)
{
    if (row->settings->replay_from_ms == 0) {
        gateway_skip_role(q->r, ACCESS_SOURCE);
        return true;
    }
    return sns_authorize_topic(q, ACCESS_SOURCE);
}

static void on_subscribed(struct sns_request *q, const Weir__TopicControlReply *reply)
{
    const Weir__SubscriptionRow *row = reply->subscription->row;
    bool is_hidden = row->pending && !value_bool(q->input, "ReturnSubscriptionArn", false);
    struct value *output = value_new(q->arena, VALUE_STRUCT);
    value_add_text(q->arena, output, "SubscriptionArn",
                   is_hidden ? "pending confirmation" : sns_subscription_arn(q, q->arn, row));
    if (row->pending) {
        sns_send_confirmation(q, row, WEIR__TOPIC_RECORD__KIND__SUBSCRIPTION_CONFIRMATION, output);
    } else {
        sns_respond(q, output);
    }
}

/* A function may be subscribed before it has a target. */
static void on_targets(struct gateway_request *r, const void *targets)
{
    struct subscriber *s = ((struct sns_request *)r->state)->state;
    char function[SPEC_NAME_BYTES];
    (void)snprintf(s->target, sizeof(s->target), "%s", s->name);
    (void)gateway_choose_function(targets, s->target, function);
    gateway_run(r);
}

void sns_subscribe(struct sns_request *q, const Weir__TopicRow *row)
{
    const struct subscriber *s = q->state;
    const struct rights_request by = gateway_caller(q->r).by;
    char principal[RIGHTS_ARN_BYTES];
    if (protocols[s->protocol].arn == ARN_FUNCTION && s->target[0] == '\0') {
        gateway_list_targets(q->r, on_targets);
        return;
    }
    if (!sns_check_key(q, row) || !sns_begin_control(q, WEIR__TOPIC_CONTROL__ACTION__SUBSCRIBE)) {
        return;
    }
    Weir__SubscriptionRow *made = q->control->subscription;
    rights_caller_arn(&by.caller, by.account, principal);
    made->protocol = s->protocol;
    made->endpoint = messaging_text(q->r, s->endpoint.shown);
    made->secret = messaging_binary(s->endpoint.secret);
    made->pending = sns_is_http(made);
    made->authenticated = !made->pending;
    made->may_send =
        s->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__SQS && sns_could_send(q, s->name);
    made->principal = messaging_text(q->r, bytes_of_string(principal));
    made->base_url = messaging_base_url(q->r);
    if (messaging_region(q->r) == NULL) {
        made->region = q->r->caller.region;
    }
    if (made->base_url == NULL) {
        (void)sns_invalid(q, "the Host header is not a host name or an IP address");
    } else if (allows_endpoint(q, s, made->endpoint) && sns_read_subscription_attributes(q) &&
               allows_replay(q, made)) {
        sns_call_control(q, on_subscribed);
    }
}
