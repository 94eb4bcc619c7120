/* The model of the queue: rules M5 and M12 of docs/internals/queues.md, and dead letters. */
#include <stdlib.h>

#include "tests/sim/queue_worker/world.h"

void weir_queue_messages_free(struct weir_queue_messages *messages)
{
    world.replies -= messages != NULL;
    free(messages);
}

const struct receipt *receipt_of(const struct held_message *held)
{
    return (const void *)held->message->handle;
}

bool queue_is_hidden(const struct receipt *receipt)
{
    return receipt->number == receipt->message->receipt &&
           world.now_ms < receipt->message->hidden_until_ms;
}

static void hand_out(struct message *message, const struct worker *worker, struct reply *reply)
{
    static const char *const groups[GROUPS_MAX] = {"a", "b", "c", "d", "e", "f"};
    require(world.is_rough || message->holder == NULL, "a held message stays hidden");
    size_t at = reply->messages.count++;
    message->holder = worker;
    message->received_ms = world.now_ms;
    message->hidden_until_ms = world.now_ms + worker->request.visibility_ms;
    reply->receipts[at] = (struct receipt){message, ++message->receipt};
    reply->items[at] = (struct weir_queue_message){.id = "id",
                                                   .handle = (const char *)&reply->receipts[at],
                                                   .group = groups[message->group],
                                                   .receive_count = ++message->receives};
}

/* NULL: nothing is ready. */
struct reply *queue_receive(const struct worker *worker)
{
    struct reply *reply = NULL;
    bool is_blocked[GROUPS_MAX] = {false};
    for (struct message *m = world.messages; m < world.messages + MESSAGES; m++) {
        if (m->is_gone || world.now_ms < m->sent_ms || is_blocked[m->group]) {
            continue;
        }
        if (world.now_ms < m->hidden_until_ms) {
            is_blocked[m->group] = world.is_fifo;
        } else if (world.max_receives != 0 && m->receives >= world.max_receives) {
            require(world.is_rough || m->attempts == m->receives,
                    "a dead letter has had all its attempts");
            m->is_gone = true;
        } else if (reply == NULL || reply->messages.count < worker->request.max_messages) {
            reply = reply != NULL ? reply : queue_reply_new();
            hand_out(m, worker, reply);
        }
    }
    return reply;
}

struct reply *queue_reply_new(void)
{
    struct reply *reply = calloc(1, sizeof(*reply));
    CHECK(reply != NULL);
    reply->messages.messages = reply->items;
    world.replies++;
    return reply;
}

static void delete_message(struct message *message)
{
    require(message->successes > 0, "only what a handler has finished is deleted");
    for (const struct message *m = world.messages; world.is_fifo && m < message; m++) {
        require(m->group != message->group || m->is_gone, "a group is deleted in order");
    }
    message->is_gone = true;
}

enum weir_status queue_settle(enum settlement_kind kind, const struct receipt *receipt,
                              uint32_t visibility_ms)
{
    struct message *message = receipt->message;
    bool is_newest = !message->is_gone && receipt->number == message->receipt;
    if (kind == SETTLE_RETURN ? !is_newest : kind == SETTLE_DELETE && message->is_gone) {
        return WEIR_OK;
    }
    if (kind != SETTLE_DELETE && !is_newest) {
        return WEIR_NOT_FOUND;
    }
    if (kind != SETTLE_RETURN && world.is_fifo && !queue_is_hidden(receipt)) {
        return WEIR_EXPIRED;
    }
    message->holder = kind == SETTLE_RENEW ? message->holder : NULL;
    if (kind == SETTLE_DELETE) {
        delete_message(message);
        return WEIR_OK;
    }
    message->hidden_until_ms = world.now_ms + visibility_ms;
    if (kind == SETTLE_RETURN) {
        message->receives--;
        message->receipt++;
    }
    return WEIR_OK;
}
