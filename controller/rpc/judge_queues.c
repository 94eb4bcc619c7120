/* What native clients may do with queues: the same actions as in the SQS API, and for queues over
 * streams as in the Kinesis API. */
#include <stdio.h>

#include "base/cleanup.h"
#include "controller/context/rights.h"
#include "controller/rpc/internal.h"
#include "lib/iam/rights/queue.h"
#include "proto/schema/queue_settings.h"

struct asking {
    struct controller *c;
    struct session_call *call;
    const Weir__QueueControl *in;
    struct rights_request by; /* the caller alone */
    char source[NET_SOURCE_BYTES];
    struct rights_request request; /* with the queue */
    char arn[RIGHTS_ARN_BYTES];
    bool is_over_stream;
};

/* Makes the request one about a queue. Without a row it is about one that would have this name. */
static void aim(struct asking *a, const Weir__QueueRow *row, const char *name)
{
    a->request = a->by;
    a->is_over_stream = strchr(row != NULL ? row->name : name, '/') != NULL;
    if (row != NULL) {
        rights_queue_arn(row, a->by.account, a->by.region, a->arn);
        rights_add_queue(&a->request, row);
    } else {
        (void)snprintf(a->arn, sizeof(a->arn), "arn:aws:%s:%s:%s:%.128s",
                       a->is_over_stream ? "kinesis" : "sqs", a->by.region, a->by.account,
                       a->is_over_stream ? "queue/*" : name);
    }
}

static bool allows(struct asking *a, const char *of_sqs, const char *of_kinesis)
{
    return rights_require(a->c, a->call, a->request, a->is_over_stream ? of_kinesis : of_sqs,
                          a->arn);
}

static bool allows_sqs(struct asking *a, const char *action)
{
    return allows(a, action, action);
}

static bool allows_tagging(struct asking *a)
{
    a->request.request_tags = a->in->tags;
    a->request.request_tag_count = a->in->n_tags;
    return allows(a, "sqs:TagQueue", "kinesis:TagResource");
}

static bool allows_untagging(struct asking a, struct arena *arena)
{
    struct bytes *keys = arena_take(arena, a.in->n_untag * sizeof(*keys));
    if (keys == NULL) {
        reply_no_memory(a.call);
        return false;
    }
    for (size_t i = 0; i < a.in->n_untag; i++) {
        keys[i] = bytes_of_string(a.in->untag[i]);
    }
    a.request.tag_keys = keys;
    a.request.tag_key_count = a.in->n_untag;
    return allows(&a, "sqs:UntagQueue", "kinesis:UntagResource");
}

/* In Kinesis a policy is no attribute, and has its own actions. */
static bool allows_policy(struct asking *a)
{
    bool removes = a->in->settings == NULL || a->in->settings->policy[0] == '\0';
    return !a->is_over_stream || (a->in->given & QUEUE_GIVEN(POLICY)) == 0 ||
           allows(a, NULL, removes ? "kinesis:DeleteResourcePolicy" : "kinesis:PutResourcePolicy");
}

static bool allows_stream(const struct asking *a)
{
    char name[STREAM_NAME_MAX + 1], arn[RIGHTS_ARN_BYTES];
    struct rights_request request = a->by;
    (void)snprintf(name, sizeof(name), "%.*s", (int)strcspn(a->in->name, "/"), a->in->name);
    (void)snprintf(arn, sizeof(arn), "arn:aws:kinesis:%s:%s:stream/%s", request.region,
                   request.account, name);
    const Weir__StreamAttributes *stream = rights_stream(a->c, name);
    if (stream != NULL) {
        rights_add_stream(&request, stream);
    }
    return rights_require(a->c, a->call, request, "kinesis:AssociateStreamsWithQueue", arn);
}

static bool allows_creating(struct asking *a)
{
    aim(a, NULL, a->in->name);
    return (a->in->n_tags == 0 || allows_tagging(a)) &&
           allows(a, "sqs:CreateQueue", "kinesis:CreateQueue") && allows_policy(a) &&
           (!a->is_over_stream || allows_stream(a));
}

/* Without a destination, messages go to the queues whose dead-letter queue it is. */
static bool allows_redrive(struct asking *a, const char *source, struct arena *arena)
{
    const char *destination = a->in->task == NULL ? "" : a->in->task->destination;
    bool is_allowed = allows_sqs(a, "sqs:StartMessageMoveTask") &&
                      allows_sqs(a, "sqs:ReceiveMessage") && allows_sqs(a, "sqs:DeleteMessage");
    if (destination[0] != '\0') {
        aim(a, db_queue_find(a->c->db, 0, destination, arena), destination);
        return is_allowed && allows_sqs(a, "sqs:SendMessage");
    }
    for (const Weir__QueueRow *row = db_queue_next_source(a->c->db, source, "", arena);
         is_allowed && row != NULL;
         row = db_queue_next_source(a->c->db, source, row->name, arena)) {
        aim(a, row, "");
        is_allowed = allows_sqs(a, "sqs:SendMessage");
    }
    return is_allowed;
}

bool judge_queue_list(struct controller *c, struct session_call *call, bool over_streams)
{
    struct asking a = {0};
    rights_add_caller(c, call, &a.by, a.source);
    aim(&a, NULL, "*");
    a.request.action = over_streams ? "kinesis:ListQueues" : "sqs:ListQueues";
    a.request.resource = over_streams ? "*" : a.arn;
    a.request.is_probe = true;
    return call->caller.role != RPC_ROLE_USER ||
           rights_decide(rights_now(c), &a.request).is_allowed;
}

bool judge_queue_control(struct controller *c, struct session_call *call,
                         const Weir__QueueControl *in)
{
    AUTO(arena_release) struct arena arena = {0};
    struct asking a = {.c = c, .call = call, .in = in};
    const Weir__QueueRow *row = db_queue_find(c->db, in->queue, in->name, &arena);
    rights_add_caller(c, call, &a.by, a.source);
    aim(&a, row, in->name);
    if (a.is_over_stream && in->action != WEIR__QUEUE_CONTROL__ACTION__GET) {
        a.request.policies[0] =
            NULL; /* in Kinesis, a resource's policy has no say in its changes */
    }
    switch ((unsigned)in->action) {
    case WEIR__QUEUE_CONTROL__ACTION__CREATE:
        return allows_creating(&a);
    case WEIR__QUEUE_CONTROL__ACTION__SET:
        return allows_policy(&a) && ((a.is_over_stream && in->given == QUEUE_GIVEN(POLICY)) ||
                                     allows(&a, "sqs:SetQueueAttributes", "kinesis:UpdateQueue"));
    case WEIR__QUEUE_CONTROL__ACTION__DELETE:
        return allows(&a, "sqs:DeleteQueue", "kinesis:DeleteQueue");
    case WEIR__QUEUE_CONTROL__ACTION__TAG:
        return in->n_untag == 0
                   ? allows_tagging(&a)
                   : allows_untagging(a, &arena) && (in->n_tags == 0 || allows_tagging(&a));
    case WEIR__QUEUE_CONTROL__ACTION__START_TASK:
        return allows_redrive(&a, row != NULL ? row->name : in->name, &arena);
    case WEIR__QUEUE_CONTROL__ACTION__CANCEL_TASK:
        return allows_sqs(&a, "sqs:CancelMessageMoveTask");
    case WEIR__QUEUE_CONTROL__ACTION__GET:
        return allows(&a, "sqs:GetQueueAttributes", "kinesis:DescribeQueue");
    case WEIR__QUEUE_CONTROL__ACTION__LIST:
        aim(&a, NULL, "*");
        return judge_queue_list(c, call, true) || allows_sqs(&a, "sqs:ListQueues");
    default: /* LEDGERS. The handler leaves the others to administrators. */
        return rights_require(c, call, a.by, "weir:DescribeCluster", "*");
    }
}
