/* The messages that a worker holds, and which of them may be handled next. Pure. */
#pragma once

#include <weir/queue.h>

#include "base/list.h"

enum held_state {
    HELD_BLOCKED, /* behind an earlier message of its FIFO group */
    HELD_READY,
    HELD_RUNNING,
    HELD_SUCCEEDED, /* to be deleted */
    HELD_FAILED,    /* to be released after the retry delay */
    HELD_SKIPPED,   /* to be released without having been handled */
    HELD_STATES,
};

struct held_message {
    struct list node;
    enum held_state state;
    const struct weir_queue_message *message;
    struct held_message *successor; /* in its group */
    uint64_t hidden_until_ms;       /* after this, another consumer may have it */
    struct held_batch *batch;
};

struct held {
    bool is_fifo;
    struct list lists[HELD_STATES]; /* each in the order of arrival in that state */
    size_t counts[HELD_STATES];
};

void held_init(struct held *held, bool is_fifo);
/* Borrows `messages`, at least one, until held_remove() returns them. False: out of memory. */
bool held_add(struct held *held, struct weir_queue_messages *messages, uint64_t hidden_until_ms);

/* The next message for a handler, or NULL. Skips those whose visibility timeout has ended. */
struct held_message *held_start(struct held *held, uint64_t now_ms);
/* A failure skips the rest of its group. */
void held_finish(struct held *held, struct held_message *message, bool succeeded);
/* Skips all that are ready, with the rest of their groups. */
void held_skip_ready(struct held *held);

/* These two cover the states from `first` to `last`. */
size_t held_count(const struct held *held, enum held_state first, enum held_state last);
size_t held_collect(struct held *held, enum held_state first, enum held_state last,
                    struct held_message *out[WEIR_QUEUE_BATCH_MAX]);

/* Forgets a finished message. Returns its batch if it was the last of it, otherwise NULL. */
struct weir_queue_messages *held_remove(struct held *held, struct held_message *message);
