/* Message move tasks, which redrive a dead-letter queue. A TaskHandle is the task's id in 16
 * hexadecimal digits, a hyphen, and the name of that queue. */
#include <inttypes.h>
#include <stdlib.h>

#include "broker/gateway/sqs/private.h"

enum { ID_DIGITS = 16, RATE_MAX = 500, LISTED_MAX = 10 };

struct bytes sqs_name_in_task_handle(struct bytes handle)
{
    bool good = handle.size > ID_DIGITS && handle.data[ID_DIGITS] == '-' &&
                strspn((const char *)handle.data, "0123456789abcdef") == ID_DIGITS;
    return good ? bytes_of(handle.data + ID_DIGITS + 1, handle.size - ID_DIGITS - 1)
                : bytes_of(NULL, 0);
}

static void add_handle(struct sqs_request *q, struct value *to, uint64_t task)
{
    value_add_format(q->arena, to, "TaskHandle", "%016" PRIx64 "-%s", task, q->name);
}

static Weir__QueueTask *begin_task(struct sqs_request *q, Weir__QueueControl__Action action)
{
    Weir__QueueTask *task = sqs_begin_control(q, action) ? gateway_take(q->r, sizeof(*task)) : NULL;
    if (task != NULL) {
        weir__queue_task__init(task);
        q->control->task = task;
    }
    return task;
}

/* ---- StartMessageMoveTask ---- */

static bool allows_sending(struct sqs_request *q, const char *name, const Weir__QueueRow *row)
{
    return gateway_authorize(q->r, ACCESS_DESTINATION, gateway_queue(q->r, name, row));
}

/* To the given queue, or else to all whose dead letters come here. */
static bool check_destinations(struct sqs_request *q, Weir__QueueTask *task)
{
    const struct catalog *catalog = q->r->options->catalog;
    struct bytes arn = value_bytes(q->input, "DestinationArn");
    if (arn.size == 0) {
        for (const Weir__QueueRow *row = catalog_seek_source(catalog, q->name, bytes_of_string(""));
             row != NULL; row = catalog_next_source(catalog, row)) {
            if (!allows_sending(q, row->name, row)) {
                return false;
            }
        }
        gateway_skip_role(q->r, ACCESS_DESTINATION);
        return true;
    }
    task->destination = messaging_text(q->r, sqs_read_arn(q, arn));
    const Weir__QueueRow *row = catalog_find(catalog, bytes_of_string(task->destination));
    if (!allows_sending(q, task->destination, row)) {
        return false;
    }
    if (row == NULL) {
        sqs_reject(q, SQS_NO_RESOURCE, "The queue in the parameter DestinationArn does not exist.");
    }
    return row != NULL;
}

static void on_started(struct sqs_request *q, const Weir__QueueControlReply *reply)
{
    struct value *output = value_new(q->arena, VALUE_STRUCT);
    add_handle(q, output, reply->task);
    sqs_respond(q, output);
}

static void on_counted(struct sqs_request *q, const void *message)
{
    const Weir__QueueLookReply *reply = message;
    q->control->task->to_move = reply->counts->visible;
    sqs_call_control(q, on_started);
}

void sqs_start_task(struct sqs_request *q, const Weir__QueueRow *row)
{
    if (q->r->catalog ==
        CATALOG_UNASKED) { /* the permissions depend on other queues, which may be new */
        gateway_sync_catalog(q->r);
        return;
    }
    Weir__QueueTask *task = begin_task(q, WEIR__QUEUE_CONTROL__ACTION__START_TASK);
    if (task != NULL && sqs_check_range(q, "MaxNumberOfMessagesPerSecond", 1, RATE_MAX) &&
        check_destinations(q, task)) {
        task->rate = (uint32_t)value_int(q->input, "MaxNumberOfMessagesPerSecond", 0);
        task->keys_version = queue_keys_version(row);
        sqs_count_messages(q, on_counted);
    }
}

/* ---- CancelMessageMoveTask ---- */

static void on_cancelled(struct sqs_request *q, const Weir__QueueControlReply *reply)
{
    struct value *output = value_new(q->arena, VALUE_STRUCT);
    for (size_t i = 0; reply->row != NULL && i < reply->row->n_tasks; i++) {
        const Weir__QueueTask *task = reply->row->tasks[i];
        if (task->id == reply->task) {
            value_add_int(q->arena, output, "ApproximateNumberOfMessagesMoved",
                          (int64_t)task->moved);
        }
    }
    sqs_respond(q, output);
}

void sqs_cancel_task(struct sqs_request *q, const Weir__QueueRow *row)
{
    Weir__QueueTask *task = begin_task(q, WEIR__QUEUE_CONTROL__ACTION__CANCEL_TASK);
    (void)row;
    if (task != NULL) {
        task->id = strtoull(messaging_text(q->r, value_bytes(q->input, "TaskHandle")), NULL, 16);
        sqs_call_control(q, on_cancelled);
    }
}

/* ---- ListMessageMoveTasks ---- */

static void add_task(struct sqs_request *q, const Weir__QueueTask *task, struct value *out)
{
    const ProtobufCEnumValue *state = protobuf_c_enum_descriptor_get_value(
        &weir__queue_task__state__descriptor, (int)task->state);
    if (task->state == WEIR__QUEUE_TASK__STATE__RUNNING) {
        add_handle(q, out, task->id);
    }
    value_add_text(q->arena, out, "Status", state == NULL ? NULL : state->name);
    value_add_text(q->arena, out, "SourceArn", sqs_arn(q, q->name));
    if (task->destination[0] != '\0') {
        value_add_text(q->arena, out, "DestinationArn", sqs_arn(q, task->destination));
    }
    if (task->rate != 0) {
        value_add_int(q->arena, out, "MaxNumberOfMessagesPerSecond", task->rate);
    }
    value_add_int(q->arena, out, "ApproximateNumberOfMessagesMoved", (int64_t)task->moved);
    value_add_int(q->arena, out, "ApproximateNumberOfMessagesToMove", (int64_t)task->to_move);
    if (task->state == WEIR__QUEUE_TASK__STATE__FAILED) {
        value_add_text(q->arena, out, "FailureReason", "AWS.SimpleQueueService.NonExistentQueue");
    }
    value_add_int(q->arena, out, "StartedTimestamp", (int64_t)task->started_ms);
}

void sqs_list_tasks(struct sqs_request *q, const Weir__QueueRow *row)
{
    if (!sqs_check_range(q, "MaxResults", 1, LISTED_MAX)) {
        return;
    }
    struct value *output = value_new(q->arena, VALUE_STRUCT);
    struct value *results = value_add_list(q->arena, output, "Results");
    for (size_t i = 0; i < row->n_tasks && i < (size_t)value_int(q->input, "MaxResults", 1); i++) {
        add_task(q, row->tasks[i], value_add_struct(q->arena, results, NULL));
    }
    sqs_respond(q, output);
}
