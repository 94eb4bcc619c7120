/* The messages that a worker holds, and which of them may be handled next. Pure. */
#pragma once

#include <weir/queue.h>

#include "base/idmap.h"
#include "base/list.h"

enum held_state {
    HELD_BLOCKED, /* behind an earlier message of its FIFO group */
    HELD_READY,
    HELD_RUNNING,
    HELD_SUCCEEDED, /* to be deleted */
    HELD_SKIPPED,   /* to be released without having been handled */
    HELD_FAILED,    /* to be released after the retry delay */
    HELD_REMOVED,
};

struct held_message {
    struct list node;
    struct idmap_node group; /* in held.running */
    enum held_state state;
    bool is_lost;   /* a renewal was rejected */
    bool must_stay; /* an earlier one of its group could not be deleted */
    const struct weir_queue_message *message;
    struct held_message *successor; /* in its group and batch */
    struct held_batch *batch;
};

/* The messages of one receive. They are renewed together, so a group expires as a whole. */
struct held_batch {
    struct list node;
    struct weir_queue_messages *messages;
    uint64_t hidden_until_ms; /* after this, another consumer may have them */
    uint64_t renew_at_ms;     /* worker_core.c */
    size_t left;
    struct held_message items[];
};

struct held {
    bool is_fifo;
    struct list batches;
    struct idmap running;            /* FIFO: by the hash of the group */
    struct list lists[HELD_REMOVED]; /* each in the order of arrival in that state */
    size_t counts[HELD_REMOVED];
};

void held_init(struct held *held, bool is_fifo);
/* Borrows `messages`, at least one, until held_remove() returns them. False: out of memory. */
bool held_add(struct held *held, struct weir_queue_messages *messages, uint64_t hidden_until_ms);

/* The next message for a handler, or NULL. It is still hidden, and none of its group runs. */
struct held_message *held_start(struct held *held, uint64_t now_ms);
/* A failure skips the rest of its group. */
void held_finish(struct held *held, struct held_message *message, bool succeeded);
/* Skips the message and the rest of its group, as far as they have not started. NULL is fine. */
void held_skip_from(struct held *held, struct held_message *message);
/* Skips all that are ready, with the rest of their groups. */
void held_skip_ready(struct held *held);
/* The message stays in the queue, so the rest of its group must stay too, even if it succeeded. */
void held_keep_successors(struct held *held, const struct held_message *message);

/* Covers the states from `first` to `last`. */
size_t held_count(const struct held *held, enum held_state first, enum held_state last);

/* Forgets a finished message. Returns its batch if it was the last of it, otherwise NULL. */
struct weir_queue_messages *held_remove(struct held *held, struct held_message *message);
