#include "client/queue/held.h"

#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "client/queue/mutant.h"

void held_init(struct held *held, bool is_fifo)
{
    *held = (struct held){.is_fifo = is_fifo};
    list_init(&held->batches);
    for (size_t i = 0; i < HELD_REMOVED; i++) {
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
    batch->hidden_until_ms = hidden_until_ms;
    batch->left = count;
    list_push(&held->batches, &batch->node);
    for (size_t i = 0; i < count; i++) {
        struct held_message *item = &batch->items[i];
        *item = (struct held_message){.message = &messages->messages[i], .batch = batch};
        struct held_message *before = held->is_fifo ? predecessor(batch, i) : NULL;
        if (before != NULL) {
            before->successor = item;
        }
        enter(held, item, before != NULL ? HELD_BLOCKED : HELD_READY);
    }
    return true;
}

void held_skip_from(struct held *held, struct held_message *message)
{
    for (; message != NULL && message->state != HELD_SKIPPED; message = message->successor) {
        if (message->state <= HELD_READY) {
            move(held, message, HELD_SKIPPED);
        }
    }
}

void held_skip_ready(struct held *held)
{
    while (held->counts[HELD_READY] > 0) {
        held_skip_from(held, CONTAINER_OF(held->lists[HELD_READY].next, struct held_message, node));
    }
}

void held_keep_successors(struct held *held, const struct held_message *message)
{
    for (struct held_message *next = message->successor; next != NULL && !next->must_stay;
         next = next->successor) {
        next->must_stay = true;
        if (next->state <= HELD_READY || next->state == HELD_SUCCEEDED) {
            move(held, next, HELD_SKIPPED);
        }
    }
}

/* After a visibility timeout, a group can arrive again while a handler still has its first copy. */
static bool claim_group(struct held *held, struct held_message *message)
{
    const char *group = message->message->group;
    message->group.key = hash_name(bytes_of_string(group));
    IDMAP_FOR_KEY (node, &held->running, message->group.key) {
        if (strcmp(CONTAINER_OF(node, struct held_message, group)->message->group, group) == 0 &&
            !MUTANT(GROUP_OVERLAPS)) {
            return false;
        }
    }
    idmap_insert(&held->running, &message->group);
    return true;
}

struct held_message *held_start(struct held *held, uint64_t now_ms)
{
    LIST_FOR_EACH (node, &held->lists[HELD_READY]) {
        struct held_message *message = CONTAINER_OF(node, struct held_message, node);
        if ((now_ms < message->batch->hidden_until_ms || MUTANT(START_EXPIRED)) &&
            (!held->is_fifo || claim_group(held, message))) {
            move(held, message, HELD_RUNNING);
            return message;
        }
    }
    return NULL;
}

void held_finish(struct held *held, struct held_message *message, bool succeeded)
{
    CHECK(message->state == HELD_RUNNING);
    if (held->is_fifo) {
        idmap_remove(&held->running, &message->group);
    }
    move(held, message,
         !succeeded           ? HELD_FAILED
         : message->must_stay ? HELD_SKIPPED
                              : HELD_SUCCEEDED);
    if (!succeeded && !MUTANT(GROUP_PASSES_FAILURE)) {
        held_skip_from(held, message->successor);
    } else if (message->successor != NULL && message->successor->state == HELD_BLOCKED) {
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

struct weir_queue_messages *held_remove(struct held *held, struct held_message *message)
{
    CHECK(message->state >= HELD_SUCCEEDED);
    struct held_batch *batch = message->batch;
    struct weir_queue_messages *messages = batch->messages;
    leave(held, message);
    message->state = HELD_REMOVED;
    if (--batch->left > 0) {
        return NULL;
    }
    list_remove(&batch->node);
    free(batch);
    return messages;
}
