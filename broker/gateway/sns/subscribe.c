/* Subscribe. Workers deliver with the cluster's own authority, so it is decided here whether the
 * subscriber may write to the endpoint. */
#include <strings.h>

#include "base/stream_name.h"
#include "broker/gateway/sns/endpoint.h"
#include "broker/gateway/sns/private.h"
#include "lib/iam/rights/queue.h"

static const struct protocol {
    const char *name;
    const char *kind; /* what stands before the name in an endpoint's ARN; NULL: it is a URL */
    const char *action;
} protocols[] = {
    [WEIR__SUBSCRIPTION_ROW__PROTOCOL__SQS] = {"sqs", "", NULL},
    [WEIR__SUBSCRIPTION_ROW__PROTOCOL__HTTP] = {"http", NULL, NULL},
    [WEIR__SUBSCRIPTION_ROW__PROTOCOL__HTTPS] = {"https", NULL, NULL},
    [WEIR__SUBSCRIPTION_ROW__PROTOCOL__FIREHOSE] = {"firehose", "deliverystream/",
                                                    "firehose:PutRecord"},
    [WEIR__SUBSCRIPTION_ROW__PROTOCOL__LAMBDA] = {"lambda", "function:", "lambda:InvokeFunction"},
    [WEIR__SUBSCRIPTION_ROW__PROTOCOL__KINESIS] = {"kinesis", "stream/", "kinesis:PutRecord"},
};

struct subscriber {
    Weir__SubscriptionRow__Protocol protocol;
    struct bytes protocol_name;
    struct endpoint endpoint;
    const char *name; /* in its ARN */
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

static bool read_arn(struct sns_request *q, struct bytes arn, struct subscriber *s)
{
    static const char characters[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-";
    const struct protocol *p = &protocols[s->protocol];
    const char *resource = messaging_text(
        q->r, arn_resource(arn, p->name, messaging_region(q->r), gateway_account(q->r->gateway)));
    s->endpoint = (struct endpoint){.shown = arn, .bare = arn};
    s->name = strncmp(resource, p->kind, strlen(p->kind)) == 0 ? resource + strlen(p->kind) : "";
    size_t size = strlen(s->name);
    bool good = s->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__SQS
                    ? sqs_is_queue_name(bytes_of_string(s->name))
                    : size > 0 && size <= STREAM_NAME_MAX && strspn(s->name, characters) == size;
    return good || sns_invalid(q, "Endpoint: expected %sNAME", sns_arn(q, p->name, p->kind));
}

bool sns_read_subscriber(struct sns_request *q)
{
    struct bytes text = value_bytes(q->input, "Endpoint");
    struct subscriber *s = sns_take(q, sizeof(*s));
    if (s == NULL || !read_protocol(q, s)) {
        return false;
    }
    q->state = s;
    q->facts[q->fact_count++] = (struct iam_fact){IAM_SNS_PROTOCOL, .values = &s->protocol_name, 1};
    q->facts[q->fact_count++] = (struct iam_fact){IAM_SNS_ENDPOINT, .values = &s->endpoint.bare, 1};
    /* Scripts written for LocalStack subscribe a queue by its URL, so `weir dev` takes that. */
    if (s->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__SQS && messaging_region(q->r) == NULL &&
        text.size > 0 && memchr(text.data, '/', text.size) != NULL) {
        struct bytes name = sqs_name_in_url(text, gateway_account(q->r->gateway));
        text = bytes_of_string(sns_arn(q, "sqs", messaging_text(q->r, name)));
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
    struct rights_request request =
        gateway_rights_request(q->r, "sqs:SendMessage", sns_arn(q, "sqs", queue));
    request.is_probe = true;
    if (row != NULL) {
        rights_add_queue(&request, row);
    }
    return rights_decide(q->r->options->rights, &request).is_allowed;
}

static bool allows_stream(struct sns_request *q, const struct subscriber *s,
                          struct rights_request *request)
{
    bool is_firehose = s->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__FIREHOSE;
    const char *name = messaging_text(
        q->r, arena_format(q->arena, "%s%s", is_firehose ? "firehose." : "", s->name));
    const struct route_stream *stream = route_stream_by_name(q->r->options->route, name);
    request->is_partial = is_firehose; /* brokers lack its tags, so a condition on them denies */
    if (stream != NULL && !is_firehose) {
        rights_add_stream(request, stream->attributes);
    }
    if (!sns_authorize(q, request)) {
        return false;
    }
    if (stream == NULL && !q->has_synced) {
        sns_retry(q);
        return false;
    }
    if (stream == NULL || stream_is_internal(name) ||
        is_firehose != (stream->attributes->for_firehose != 0)) {
        return sns_invalid(q, "Endpoint: there is no %s %s",
                           is_firehose ? "DirectPut delivery stream" : "stream", s->name);
    }
    const char *denial = is_firehose
                             ? NULL
                             : messaging_key_denial(q->r, "kms:GenerateDataKey", stream,
                                                    request->resource, stream->attributes->key_id);
    if (denial != NULL) {
        sns_reject_status(q, STATUS_DENIED, denial);
    }
    return denial == NULL;
}

/* A queue's policy decides at each delivery, and an HTTP subscriber confirms for itself. */
static bool allows_endpoint(struct sns_request *q, const struct subscriber *s, const char *arn)
{
    if (protocols[s->protocol].action == NULL) {
        return true;
    }
    struct rights_request request =
        gateway_rights_request(q->r, protocols[s->protocol].action, arn);
    return s->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__LAMBDA ? sns_authorize(q, &request)
                                                                   : allows_stream(q, s, &request);
}

/* ---- the subscription ---- */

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

void sns_subscribe(struct sns_request *q, const Weir__TopicRow *row)
{
    const struct subscriber *s = q->state;
    const struct rights_request by = gateway_rights_request(q->r, "sns:Subscribe", q->arn);
    char principal[RIGHTS_ARN_BYTES];
    if (!sns_allows_key(q, "kms:Decrypt", row) ||
        !sns_begin_control(q, WEIR__TOPIC_CONTROL__ACTION__SUBSCRIBE)) {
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
    } else if (allows_endpoint(q, s, made->endpoint) && sns_read_subscription_attributes(q)) {
        sns_call_control(q, on_subscribed);
    }
}
