#include "lib/access/native.h"

#include <assert.h>

#include "proto/schema/queue.pb-c.h"

/* ---- methods ---- */

/* The letters of methods.def: whether policies decide for that sender. */
enum { C = 0, B = 0, A = 0, W = 0, O = 0, U = 1, P = 1 };

#define X(number, NAME, kind, from, to, what) USERS_SEND_##NAME = (from),
enum { RPC_METHODS(X) };
#undef X

enum {
#define METHOD(NAME, check, rule) ROW_##NAME,
#include "lib/access/native.def"
#undef METHOD
    ROWS
};

#define METHOD(NAME, check, rule) static_assert(USERS_SEND_##NAME, "users cannot send " #NAME);
#include "lib/access/native.def"
#undef METHOD

/* NOLINTNEXTLINE(bugprone-macro-parentheses): a term of the sum below */
#define X(number, NAME, kind, from, to, what) +USERS_SEND_##NAME
static_assert(0 RPC_METHODS(X) == ROWS, "native.def lacks a method that users can send");
#undef X

struct access_method access_method(enum rpc_method method)
{
    static const struct access_method methods[] = {
#define METHOD(NAME, check, rule) [RPC_##NAME] = {ACCESS_##check, ACCESS_##rule},
#include "lib/access/native.def"
#undef METHOD
    };
    return (size_t)method < sizeof(methods) / sizeof(methods[0]) ? methods[method]
                                                                 : (struct access_method){0};
}

enum status access_status(enum access_verdict verdict)
{
    bool is_temporary = verdict == ACCESS_UNAVAILABLE || verdict == ACCESS_UNREAD;
    return verdict == ACCESS_ALLOWED ? STATUS_OK
           : is_temporary            ? STATUS_UNAVAILABLE
                                     : STATUS_DENIED;
}

/* ---- queues ---- */

enum access_rule access_queue_rule(enum access_rule rule, const struct access_resource *queue)
{
    static const enum access_rule over_stream[ACCESS_RULES] = {
        [ACCESS_sqs_CreateQueue] = ACCESS_kinesis_CreateQueue,
        [ACCESS_sqs_DeleteQueue] = ACCESS_kinesis_DeleteQueue,
        [ACCESS_sqs_GetQueueAttributes] = ACCESS_kinesis_DescribeQueue,
        [ACCESS_sqs_SetQueueAttributes] = ACCESS_kinesis_UpdateQueue,
        [ACCESS_sqs_TagQueue] = ACCESS_kinesis_TagResource,
        [ACCESS_sqs_UntagQueue] = ACCESS_kinesis_UntagResource,
        [ACCESS_sqs_ReceiveMessage] = ACCESS_kinesis_ReceiveQueueRecords,
        [ACCESS_sqs_DeleteMessage] = ACCESS_kinesis_AcknowledgeQueueRecords,
        [ACCESS_sqs_ChangeMessageVisibility] = ACCESS_kinesis_UpdateQueueRecordsVisibility,
        [ACCESS_sqs_PurgeQueue] = ACCESS_weir_PurgeStreamQueue,
    };
    return queue->kind == ARN_STREAM_QUEUE && over_stream[rule] != ACCESS_NO_RULE
               ? over_stream[rule]
               : rule;
}

static enum access_rule receive_rule(bool is_dead)
{
    return is_dead ? ACCESS_kinesis_ReceiveDeadLetterQueueRecords : ACCESS_sqs_ReceiveMessage;
}

static enum access_rule settle_rule(const Weir__QueueSettle *in, bool is_over_stream)
{
    bool deletes = in->action == WEIR__QUEUE_SETTLE__ACTION__DELETE;
    if (!is_over_stream || !in->dead) {
        return deletes ? ACCESS_sqs_DeleteMessage : ACCESS_sqs_ChangeMessageVisibility;
    }
    return deletes ? ACCESS_kinesis_AcknowledgeDeadLetterQueueRecords
           : in->action == WEIR__QUEUE_SETTLE__ACTION__RESTORE
               ? ACCESS_kinesis_RestoreDeadLetterQueueRecords
               : ACCESS_kinesis_UpdateDeadLetterQueueRecordsVisibility;
}

static enum access_rule look_rule(const Weir__QueueLook *in, bool is_over_stream)
{
    return in->what == WEIR__QUEUE_LOOK__WHAT__COUNTS
               ? ACCESS_sqs_GetQueueAttributes
               : receive_rule(is_over_stream && in->what == WEIR__QUEUE_LOOK__WHAT__PEEK &&
                              in->state == WEIR__QUEUE_MESSAGE__STATE__DEAD);
}

enum access_rule access_queue_call_rule(const ProtobufCMessage *request,
                                        const struct access_resource *queue)
{
    const void *in = request;
    bool is_over_stream = queue->kind == ARN_STREAM_QUEUE;
    enum access_rule rule = ACCESS_NO_RULE;
    if (request->descriptor == &weir__queue_send__descriptor) {
        /* A queue over a stream rejects every send, which tells only its kind. */
        rule = is_over_stream ? ACCESS_kinesis_DescribeQueue : ACCESS_sqs_SendMessage;
    } else if (request->descriptor == &weir__queue_receive__descriptor) {
        rule = receive_rule(is_over_stream && ((const Weir__QueueReceive *)in)->dead);
    } else if (request->descriptor == &weir__queue_settle__descriptor) {
        rule = settle_rule(in, is_over_stream);
    } else if (request->descriptor == &weir__queue_look__descriptor) {
        rule = look_rule(in, is_over_stream);
    } else if (request->descriptor == &weir__queue_order__descriptor) {
        rule = ACCESS_sqs_PurgeQueue;
    }
    return access_queue_rule(rule, queue);
}
