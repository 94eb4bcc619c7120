/* Whether a caller may use a queue; AddPermission and RemovePermission, which edit its policy. */
#include "broker/gateway/authorize.h"
#include "broker/gateway/sqs/private.h"
#include "lib/iam/rights/queue.h"
#include "proto/schema/queue_settings.h"

enum { ACTIONS_MAX = 7 };

/* ---- decisions ---- */

bool sqs_allows(struct sqs_request *q, const char *action, const char *name,
                const Weir__QueueRow *row)
{
    struct rights_request request = gateway_rights_request(q->r, action, sqs_arn(q, name));
    if (row != NULL) {
        rights_add_queue(&request, row);
    }
    if (value_has(q->input, "TagKeys")) {
        gateway_add_request_tags(q->r, q->input, &request);
    }
    request.request_tags = q->tags;
    request.request_tag_count = q->tag_count;
    q->caller = request.caller;
    return gateway_authorize(q->r, &request);
}

bool sqs_allows_key(struct sqs_request *q, const char *action, const Weir__QueueRow *row)
{
    if (row->settings->key[0] == '\0') {
        return true;
    }
    uint64_t ledger = row->layouts[row->n_layouts - 1]->parts[0]->ledger;
    const struct route_stream *stream =
        route_stream(q->r->options->route, (uint32_t)(ledger >> 32));
    if (stream == NULL) { /* the row has overtaken the metadata of its new ledger */
        sqs_retry(q);
        return false;
    }
    const char *denial =
        messaging_key_denial(q->r, action, stream, sqs_arn(q, row->name), row->settings->key);
    if (denial != NULL) {
        sqs_reject(q, SQS_KEY_DENIED, "%s", denial);
    }
    return denial == NULL;
}

/* ---- the policy ---- */

/* If the row changes meanwhile, the request runs again. */
static void edit_policy(struct sqs_request *q, const Weir__QueueRow *row)
{
    const struct permission permission = {
        value_bytes(q->input, "Label"), value_get(q->input, "AWSAccountIds"),
        value_get(q->input, "Actions"), "SQS:", sqs_arn(q, row->name)};
    char *policy = row->settings->policy;
    struct error error;
    if (policy[0] == '\0') {
        policy = messaging_text(
            q->r,
            arena_format(q->arena, "{\"Version\":\"2008-10-17\",\"Id\":\"%s/SQSDefaultPolicy\"}",
                         permission.resource));
    }
    if (value_count(permission.actions) > ACTIONS_MAX) {
        sqs_reject(q, SQS_OVER_LIMIT, "A permission has at most %d actions.", ACTIONS_MAX);
    } else if (permission_apply(q->r, &permission, policy, &policy, &error) != STATUS_OK) {
        sqs_reject(q, SQS_INVALID_VALUE, "%s", error.text);
    } else if (sqs_begin_control(q, WEIR__QUEUE_CONTROL__ACTION__SET)) {
        q->control->settings->policy = policy;
        q->control->given = QUEUE_GIVEN(POLICY);
        q->control->if_version = row->version;
        sqs_call_control(q, NULL);
    }
}

void sqs_add_permission(struct sqs_request *q, const Weir__QueueRow *row)
{
    edit_policy(q, row);
}

void sqs_remove_permission(struct sqs_request *q, const Weir__QueueRow *row)
{
    edit_policy(q, row);
}
