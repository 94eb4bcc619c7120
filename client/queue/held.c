#include "client/queue/held.h"

#include <stdlib.h>
#include <string.h>

struct held_batch {
    struct weir_queue_messages *messages;
    size_t left;
    struct held_message items[];
};

void held_init(struct held *held, bool is_fifo)
{
    *held = (struct held){.is_fifo = is_fifo};
    for (size_t i = 0; i < HELD_STATES; i++) {
        list_init(&held->lists[i]);
    }
}

static void enter(struct held *held, struct held_message *message, enum held_state state)
{
    message->state = state;
    list_push(&held->lists[state], &message->node);
    held->counts[state]++;
}

static void leave(struct held *held, struct held_message *message)
{
    list_remove(&message->node);
    held->counts[message->state]--;
}

static void move(struct held *held, struct held_message *message, enum held_state state)
{
    leave(held, message);
    enter(held, message, state);
}

/* A queue hands out a group only while none of it is in flight, so groups do not span batches. */
static struct held_message *predecessor(struct held_batch *batch, size_t index)
{
    for (size_t i = index; i > 0; i--) {
        if (strcmp(batch->items[i - 1].message->group, batch->items[index].message->group) == 0) {
            return &batch->items[i - 1];
        }
    }
    return NULL;
}

bool held_add(struct held *held, struct weir_queue_messages *messages, uint64_t hidden_until_ms)
{
    size_t count = messages->count;
    CHECK(count > 0);
    struct held_batch *batch = malloc(sizeof(*batch) + count * sizeof(batch->items[0]));
    if (batch == NULL) {
        return false;
    }
    batch->messages = messages;
    batch->left = count;
    for (size_t i = 0; i < count; i++) {
        struct held_message *item = &batch->items[i];
        *item = (struct held_message){
            .message = &messages->messages[i], .hidden_until_ms = hidden_until_ms, .batch = batch};
        struct held_message *before = held->is_fifo ? predecessor(batch, i) : NULL;
        if (before != NULL) {
            before->successor = item;
        }
        enter(held, item, before != NULL ? HELD_BLOCKED : HELD_READY);
    }
    return true;
}

static void skip_from(struct held *held, struct held_message *message)
{
    for (; message != NULL; message = message->successor) {
        move(held, message, HELD_SKIPPED);
    }
}

struct held_message *held_start(struct held *held, uint64_t now_ms)
{
    while (held->counts[HELD_READY] > 0) {
        struct held_message *message =
            CONTAINER_OF(held->lists[HELD_READY].next, struct held_message, node);
        if (now_ms < message->hidden_until_ms) {
            move(held, message, HELD_RUNNING);
            return message;
        }
        skip_from(held, message);
    }
    return NULL;
}

void held_skip_ready(struct held *held)
{
    (void)held_start(held, UINT64_MAX);
}

void held_finish(struct held *held, struct held_message *message, bool succeeded)
{
    CHECK(message->state == HELD_RUNNING);
    move(held, message, succeeded ? HELD_SUCCEEDED : HELD_FAILED);
    if (!succeeded) {
        skip_from(held, message->successor);
    } else if (message->successor != NULL) {
        move(held, message->successor, HELD_READY);
    }
}

size_t held_count(const struct held *held, enum held_state first, enum held_state last)
{
    size_t count = 0;
    for (size_t state = first; state <= last; state++) {
        count += held->counts[state];
    }
    return count;
}

size_t held_collect(struct held *held, enum held_state first, enum held_state last,
                    struct held_message *out[WEIR_QUEUE_BATCH_MAX])
{
    size_t count = 0;
    for (size_t state = first; state <= last; state++) {
        LIST_FOR_EACH (node, &held->lists[state]) {
            if (count == WEIR_QUEUE_BATCH_MAX) {
                return count;
            }
            out[count++] = CONTAINER_OF(node, struct held_message, node);
        }
    }
    return count;
}

struct weir_queue_messages *held_remove(struct held *held, struct held_message *message)
{
    CHECK(message->state >= HELD_SUCCEEDED);
    struct held_batch *batch = message->batch;
    struct weir_queue_messages *messages = batch->messages;
    leave(held, message);
    if (--batch->left > 0) {
        return NULL;
    }
    free(batch);
    return messages;
}
