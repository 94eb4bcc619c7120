/* What the calls of clients add to the history of a queue's metrics, and to its usage. */
#include "broker/queue/router/internal.h"
#include "broker/stream/history/history.h"
#include "broker/stream/history/meter.h"
#include "proto/schema/message_size.h"

static void record_send(struct history *history, struct history_subject queue,
                        const Weir__QueueSend *send, const Weir__QueueSendReply *reply)
{
    uint64_t sent = 0;
    for (size_t i = 0; i < reply->n_results && i < send->n_entries; i++) {
        if (reply->results[i]->duplicate) {
            history_record(history, queue, HISTORY_QUEUE_DUPLICATES, 1);
        } else if (reply->results[i]->status == STATUS_OK) {
            history_record(history, queue, HISTORY_QUEUE_SENT_BYTES, send->entries[i]->body.len);
            sent++;
        }
    }
    history_record(history, queue, HISTORY_QUEUE_SENT, sent);
}

static uint64_t count_settled(const Weir__QueueSettleReply *reply)
{
    uint64_t count = 0;
    for (size_t i = 0; i < reply->n_statuses; i++) {
        count += reply->statuses[i] == STATUS_OK;
    }
    return count;
}

/* As SQS bills them: a call is a request, or several if its messages are large. Each message
 * of a subscription is a call of its own, so that the bill does not depend on the worker's batches. */
static void meter_call(struct meter *meter, const struct front_call *call,
                       const ProtobufCMessage *reply)
{
    uint64_t bytes = 0;
    if (call->method == RPC_QUEUE_SEND) {
        const Weir__QueueSend *send = (const Weir__QueueSend *)call->request;
        const Weir__QueueSendReply *sent = (const Weir__QueueSendReply *)reply;
        uint64_t count = 0, singles = 0;
        for (size_t i = 0; i < sent->n_results && i < send->n_entries; i++) {
            if (sent->results[i]->status == STATUS_OK && !sent->results[i]->duplicate) {
                size_t size =
                    message_size_packed(send->entries[i]->body.len, send->entries[i]->metadata);
                bytes += size;
                count++;
                singles += usage_requests(size);
            }
        }
        meter_put(meter, USAGE_KIND(QUEUE), call->queue, bytes, count);
        if (call->is_transfer) {
            meter_requests(meter, USAGE_KIND(QUEUE), call->queue, singles);
            return;
        }
    } else if (call->method == RPC_QUEUE_RECEIVE) {
        const Weir__QueueReceiveReply *received = (const Weir__QueueReceiveReply *)reply;
        for (size_t i = 0; i < received->n_messages; i++) {
            bytes += message_size_packed(received->messages[i]->body.len,
                                         received->messages[i]->metadata);
        }
        meter_read(meter, USAGE_KIND(QUEUE), call->queue, bytes);
    } else if (call->method != RPC_QUEUE_SETTLE) {
        return;
    }
    meter_requests(meter, USAGE_KIND(QUEUE), call->queue, usage_requests(bytes));
}

void samples_record_call(struct front *front, const struct front_call *call,
                         const ProtobufCMessage *reply)
{
    struct history *history = front->options.history;
    const struct history_subject queue = {.resource = call->queue};
    const Weir__QueueRow *row = reply == NULL ? NULL : front_row(front, call->queue);
    if (row == NULL || row->topic != 0) {
        return;
    }
    meter_call(front->options.meter, call, reply);
    if (call->method == RPC_QUEUE_SEND) {
        record_send(history, queue, (const Weir__QueueSend *)call->request,
                    (const Weir__QueueSendReply *)reply);
    } else if (call->method == RPC_QUEUE_RECEIVE) {
        const Weir__QueueReceiveReply *received = (const Weir__QueueReceiveReply *)reply;
        size_t count = 0;
        for (size_t i = 0; i < received->n_messages; i++) {
            count += received->messages[i]->receive_count > 0;
        }
        history_record(history, queue, HISTORY_QUEUE_RECEIVED, count);
        history_record(history, queue, HISTORY_QUEUE_EMPTY_RECEIVES, count == 0);
    } else if (call->method == RPC_QUEUE_SETTLE &&
               ((const Weir__QueueSettle *)call->request)->action ==
                   WEIR__QUEUE_SETTLE__ACTION__DELETE) {
        history_record(history, queue, HISTORY_QUEUE_DELETED,
                       count_settled((const Weir__QueueSettleReply *)reply));
    }
}
