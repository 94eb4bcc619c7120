/* The rules of QUEUE_CONTROL. judge_rule() turns those of SQS into those of Kinesis for a queue over a
 * stream. */
#include <stdio.h>

#include "controller/rpc/judge.h"
#include "controller/rpc/judgment.h"
#include "proto/schema/queue_settings.h"

static const struct access_resource all_queues = {.kind = ARN_QUEUE, .name = "*"};

static bool allows_named(struct judgment *j, enum access_role role, const char *queue)
{
    return judge_resource(j, role, rights_resource(j->c, ARN_QUEUE, queue, j->arena));
}

/* In Kinesis a policy is no attribute, and has its own operations. */
static bool allows_policy(struct judgment *j, const Weir__QueueControl *in,
                          struct access_resource queue)
{
    bool removes = in->settings == NULL || in->settings->policy[0] == '\0';
    return (in->given & QUEUE_GIVEN(POLICY)) == 0 ||
           judge_rule(
               j, removes ? ACCESS_kinesis_DeleteResourcePolicy : ACCESS_kinesis_PutResourcePolicy,
               queue);
}

static bool allows_dead_letters(struct judgment *j, const Weir__QueueControl *in,
                                const Weir__QueueRow *row)
{
    const char *name = in->settings == NULL ? "" : in->settings->dead_letter_queue;
    bool is_new =
        name[0] != '\0' && (row == NULL || strcmp(name, row->settings->dead_letter_queue) != 0);
    return is_new ? allows_named(j, ACCESS_DEAD_LETTERS, name)
                  : judge_no_more(j, ACCESS_DEAD_LETTERS);
}

static bool allows_creating(struct judgment *j, const Weir__QueueControl *in)
{
    char stream[STREAM_NAME_MAX + 1];
    const struct access_resource queue = access_queue(in->name, NULL, NULL);
    j->caller.by.request_tags = in->tags;
    j->caller.by.request_tag_count = in->n_tags;
    if (!judge_rule(j, ACCESS_sqs_CreateQueue, queue)) {
        return false;
    }
    if (queue.kind == ARN_QUEUE) {
        return allows_dead_letters(j, in, NULL);
    }
    (void)snprintf(stream, sizeof(stream), "%.*s", (int)strcspn(in->name, "/"), in->name);
    return judge_resource(j, ACCESS_SOURCE, rights_stream(j->c, stream)) &&
           allows_policy(j, in, queue);
}

static bool allows_setting(struct judgment *j, const Weir__QueueControl *in,
                           struct access_resource queue)
{
    if (queue.kind == ARN_QUEUE) {
        return judge_rule(j, ACCESS_sqs_SetQueueAttributes, queue) &&
               allows_dead_letters(j, in, queue.queue);
    }
    return allows_policy(j, in, queue) &&
           (in->given == QUEUE_GIVEN(POLICY) || judge_rule(j, ACCESS_kinesis_UpdateQueue, queue));
}

/* Without a destination, messages go to the queues whose dead-letter queue it is. */
static bool allows_redrive(struct judgment *j, const Weir__QueueTask *task,
                           struct access_resource queue)
{
    if (!judge_rule(j, ACCESS_sqs_StartMessageMoveTask, queue)) {
        return false;
    }
    if (task != NULL && task->destination[0] != '\0') {
        return allows_named(j, ACCESS_DESTINATION, task->destination);
    }
    for (const Weir__QueueRow *row = db_queue_next_source(j->c->db, queue.name, "", j->arena);
         row != NULL; row = db_queue_next_source(j->c->db, queue.name, row->name, j->arena)) {
        if (!judge_resource(j, ACCESS_DESTINATION, rights_queue(j->c, row->name, row))) {
            return false;
        }
    }
    return judge_no_more(j, ACCESS_DESTINATION);
}

bool judge_queue_list(struct controller *c, struct session_call *call, bool over_streams)
{
    return over_streams ? rights_probe(c, call, ACCESS_kinesis_ListQueues, access_cluster)
                        : rights_probe(c, call, ACCESS_sqs_ListQueues, all_queues);
}

bool judge_queue_control(struct judgment *j, const Weir__QueueControl *in)
{
    const struct access_resource queue =
        rights_queue(j->c, in->name, db_queue_find(j->c->db, in->queue, in->name, j->arena));
    const struct tag_change tags = {
        ACCESS_sqs_TagQueue, ACCESS_sqs_UntagQueue, in->tags, in->untag, in->n_tags, in->n_untag};
    switch (in->action) {
    case WEIR__QUEUE_CONTROL__ACTION__CREATE:
        return allows_creating(j, in);
    case WEIR__QUEUE_CONTROL__ACTION__SET:
        return allows_setting(j, in, queue);
    case WEIR__QUEUE_CONTROL__ACTION__DELETE:
        return judge_rule(j, ACCESS_sqs_DeleteQueue, queue);
    case WEIR__QUEUE_CONTROL__ACTION__TAG:
        return judge_tags(j, tags, queue);
    case WEIR__QUEUE_CONTROL__ACTION__START_TASK:
        return allows_redrive(j, in->task, queue);
    case WEIR__QUEUE_CONTROL__ACTION__CANCEL_TASK:
        return judge_rule(j, ACCESS_sqs_CancelMessageMoveTask, queue);
    case WEIR__QUEUE_CONTROL__ACTION__GET:
        return judge_rule(j, ACCESS_sqs_GetQueueAttributes, queue);
    case WEIR__QUEUE_CONTROL__ACTION__LIST: /* either kind is enough: its handler filters */
        return judge_queue_list(j->c, j->call, true)
                   ? judge_rule(j, ACCESS_kinesis_ListQueues, access_cluster)
                   : judge_rule(j, ACCESS_sqs_ListQueues, all_queues);
    case WEIR__QUEUE_CONTROL__ACTION__LEDGERS:
        return judge_rule(j, ACCESS_weir_DescribeCluster, access_cluster);
    case WEIR__QUEUE_CONTROL__ACTION__PURGE:
    case WEIR__QUEUE_CONTROL__ACTION__PARTS:
    case WEIR__QUEUE_CONTROL__ACTION__ADOPT:
    case WEIR__QUEUE_CONTROL__ACTION__NONE:
    case _WEIR__QUEUE_CONTROL__ACTION_IS_INT_SIZE:
        break;
    }
    return judge_reject(j, STATUS_DENIED, "this takes a certificate of the role admin");
}
