/* What who asks may do: judged on what the request names, whether it is there or not. */
#include <string.h>

#include "broker/gateway/authorize.h"
#include "broker/gateway/kinesis/change.h"
#include "broker/gateway/kinesis/internal.h"
#include "broker/gateway/kinesis/policy.h"
#include "broker/gateway/kinesis/queues.h"
#include "lib/iam/rights/queue.h"

/* Its policies are asked for what others can be let do with it only: nobody can be kept from
 * changing them. */
static void add_resource(const struct route_stream *stream, const Weir__Consumer *consumer,
                         bool with_policies, struct rights_request *out)
{
    const Weir__StreamAttributes *a = stream->attributes;
    out->resource_tags = consumer == NULL ? a->tags : consumer->tags;
    out->resource_tag_count = consumer == NULL ? a->n_tags : consumer->n_tags;
    if (with_policies) {
        rights_add_policy(out, 0, a->policy, a->policy_binds);
    }
    if (with_policies && consumer != NULL) {
        rights_add_policy(out, 1, consumer->policy, consumer->policy_binds);
    }
}

/* Tags that the request brings, and the keys that it takes away. */
static void add_request_tags(struct gateway_request *r, struct rights_request *out)
{
    const struct value *keys = value_get(r->input, "TagKeys");
    struct bytes *texts = arena_take(&r->arena, (value_count(keys) + 1) * sizeof(*texts));
    Weir__Tag **tags = NULL;
    out->request_tag_count = change_tags(r, value_get(r->input, "Tags"), &tags);
    out->request_tags = tags;
    VALUE_FOR_EACH(key, keys)
    {
        if (texts != NULL) {
            texts[out->tag_key_count++] = value_own_bytes(key);
        }
    }
    out->tag_keys = texts;
}

static bool is_allowed(struct gateway_request *r, const char *action, const char *arn,
                       const struct route_stream *stream, const Weir__Consumer *consumer,
                       struct rights_request *request, struct iam_decision *out)
{
    *request = gateway_rights_request(r, action, arn);
    if (stream != NULL) {
        /* As a channel or a queue will be. */
        bool is_reading =
            strcmp(action, "kinesis:GetRecords") == 0 || r->operation == API_CreateQueue;
        add_resource(stream, consumer, is_reading || policy_is_about(r->operation), request);
    }
    if (value_has(r->input, "Tags") || value_has(r->input, "TagKeys")) {
        add_request_tags(r, request);
    }
    *out = rights_decide(r->options->rights, request);
    return out->is_allowed;
}

static bool refuse(struct gateway_request *r, enum exception exception,
                   const struct rights_request *request, const struct iam_decision *decision)
{
    char text[RIGHTS_TEXT_BYTES];
    rights_refusal(request, decision, text);
    gateway_reject(r, exception, "%s", text);
    return false;
}

bool request_may(struct gateway_request *r, const char *action, const char *arn,
                 const struct route_stream *stream, const Weir__Consumer *consumer)
{
    struct rights_request request;
    struct iam_decision decision;
    if (arn == NULL || r->arena.failed) {
        gateway_reject_status(r, STATUS_NO_MEMORY, NULL);
        return false;
    }
    if (is_allowed(r, action, arn, stream, consumer, &request, &decision)) {
        return true;
    }
    return refuse(r, EXCEPTION_ACCESS_DENIED, &request, &decision);
}

/* ---- the operation's own action ---- */

/* On the stream or the queue that the request names. */
static const char *action_of(const struct gateway_request *r)
{
    return r->operation == API_CreateQueue ? "kinesis:AssociateStreamsWithQueue"
                                           : api_operations[r->operation].action;
}

/* A stream's policy may mean its consumers by its own ARN, too. */
static bool is_denied_with_stream(struct gateway_request *r, const struct route_stream *stream)
{
    struct rights_request request;
    struct iam_decision decision;
    const char *arn = stream_arn(r, stream);
    r->is_probing = true;
    bool is_fine = arn == NULL ||
                   is_allowed(r, action_of(r), arn, stream, NULL, &request, &decision) ||
                   decision.why != IAM_EXPLICIT || decision.source != IAM_OF_RESOURCE;
    r->is_probing = false;
    if (is_fine) {
        return false;
    }
    rights_note(r->options->rights, &request, &decision);
    return !refuse(r, EXCEPTION_ACCESS_DENIED, &request, &decision);
}

/* ---- the key of an encrypted stream ---- */

/* What the operation does with it; NULL: nothing. */
static const char *key_action_of(const struct gateway_request *r)
{
    switch ((unsigned)r->operation) {
    case API_PutRecord:
    case API_PutRecords:
        return "kms:GenerateDataKey";
    case API_GetRecords:
    case API_SubscribeToShard:
    case API_CreateChannel:
    case API_ReceiveQueueRecords:
    case API_ReceiveDeadLetterQueueRecords:
        return "kms:Decrypt";
    default:
        return NULL;
    }
}

static bool may_use_key(struct gateway_request *r, const struct route_stream *stream)
{
    char arn[RIGHTS_ARN_BYTES];
    const char *action = key_action_of(r);
    if (action == NULL ||
        !rights_key_arn(stream->attributes, gateway_account(r->gateway), r->caller.region, arn)) {
        return true;
    }
    const char *via = stream_arn(r, stream);
    struct rights_request request = gateway_rights_request(r, action, arn);
    request.via_stream = via == NULL ? "" : via;
    request.via_key = stream->attributes->key_id;
    struct iam_decision decision = rights_decide(r->options->rights, &request);
    if (decision.is_allowed) {
        return true;
    }
    return r->is_probing ? false : refuse(r, EXCEPTION_KMS_ACCESS_DENIED, &request, &decision);
}

bool request_is_denied(struct gateway_request *r, const struct route_stream *stream,
                       const Weir__Consumer *consumer)
{
    bool is_of_consumer = api_operations[r->operation].resource == API_RESOURCE_CONSUMER;
    if (consumer == NULL && is_of_consumer) {
        return false; /* its consumer is asked for next */
    }
    const char *arn = consumer != NULL ? consumer_arn(r, stream, consumer) : stream_arn(r, stream);
    return !request_may(r, action_of(r), arn, stream, consumer) ||
           (consumer != NULL && is_denied_with_stream(r, stream)) || !may_use_key(r, stream);
}

bool request_may_use_queue(struct gateway_request *r, const char *arn, const Weir__QueueRow *row)
{
    struct rights_request request = gateway_rights_request(r, action_of(r), arn);
    if (row != NULL) {
        rights_add_queue(&request, row);
        request.policies[0] = policy_is_about(r->operation) ? request.policies[0] : NULL;
    }
    add_request_tags(r, &request);
    if (!gateway_authorize(r, &request)) {
        return false;
    }
    const struct route_stream *stream =
        row == NULL ? NULL : route_stream(r->options->route, row->stream);
    if (row != NULL && stream == NULL) {
        gateway_reject_status(r, STATUS_UNAVAILABLE,
                              "This broker does not know the queue's stream yet.");
        return false;
    }
    return row == NULL || may_use_key(r, stream);
}

bool request_may_seek(struct gateway_request *r, struct bytes stream)
{
    struct bytes arn =
        arena_format(&r->arena, "arn:aws:kinesis:%s:%s:stream/%.*s", r->caller.region,
                     gateway_account(r->gateway), PRINT_BYTES(stream));
    return request_may(r, action_of(r), (const char *)arn.data, NULL, NULL);
}

bool request_still_may(struct gateway_request *r, const struct route_stream *stream,
                       const Weir__Consumer *consumer)
{
    struct rights_request request;
    struct iam_decision decision;
    const char *arn = consumer != NULL ? consumer_arn(r, stream, consumer) : stream_arn(r, stream);
    const struct verify_source *source = &r->options->signatures;
    r->is_probing = true;
    bool may = arn != NULL && r->http != NULL && source->knows_metadata(source->context) &&
               is_allowed(r, action_of(r), arn, stream, consumer, &request, &decision) &&
               may_use_key(r, stream);
    r->is_probing = false;
    return may;
}

bool request_sees(struct gateway_request *r, const struct route_stream *stream)
{
    const char *arn = stream_arn(r, stream);
    bool sees = false;
    r->is_probing = true;
    for (unsigned i = 0; arn != NULL && !sees && i < API_OPERATIONS; i++) {
        struct rights_request request;
        struct iam_decision decision;
        sees = api_operations[i].resource != API_RESOURCE_ACCOUNT &&
               api_operations[i].resource != API_RESOURCE_QUEUE && i != API_CreateStream &&
               is_allowed(r, api_operations[i].action, arn, stream, NULL, &request, &decision);
    }
    r->is_probing = false;
    return sees;
}
