/* Copies the messages of topics into queues, once (docs/decisions/0032-topics-into-queues.md).
 *
 * A broker finds the queue, asks its policy and chooses its parts, so a worker knows nothing of
 * queues. What may succeed later is retried without end.
 *
 * The thread of the cluster's loop only. */
#pragma once

#include "client/cluster/cluster.h"
#include "proto/schema/queue.pb-c.h"

enum { ENQUEUE_TROUBLE_BYTES = 512 };

struct enqueuer;

/* `cluster` is borrowed. NULL when out of memory. */
struct enqueuer *enqueuer_open(struct cluster *cluster);
/* Every batch must be done or cancelled. Before the cluster closes, and not from `on_done`.
 * NULL is fine. */
void enqueuer_close(struct enqueuer *e);

struct enqueue_message {
    uint64_t number;     /* rises within its source */
    uint64_t arrival_ms; /* in the source's shard. With a later one, a used number is new */
    struct bytes body;
    Weir__QueueAttribute **attributes;
    size_t attribute_count;
    const char *group, *deduplication_id, *trace_header; /* NULL or empty: none */
    bool rejected;                                       /* out: for good */
};

/* A queue stores nothing whose number is not above all that it has from the same source. So a source
 * has one batch under way, and leaves nothing out that it will send later. */
struct enqueue_source {
    uint8_t subscription[16];
    uint64_t shard; /* 0: there is no source, as for dead letters: they arrive at least once */
    uint64_t replay;
};

/* The caller sets the first fields and zeroes the rest. All of it is borrowed until `on_done` or
 * enqueue_cancel(). */
struct enqueue_batch {
    const char *queue_arn, *topic_arn; /* as the queue's policy is to see them */
    uint64_t revision;                 /* the highest of its messages */
    bool may_send;                     /* a queue without a policy takes them */
    bool is_retry;                     /* it begins again after `on_failed` */
    struct enqueue_source source;
    struct enqueue_message *messages; /* at least one; any number and size */
    size_t count;
    /* Once, from the loop, when each message is in the queue or is `rejected`. */
    void (*on_done)(struct enqueue_batch *batch);
    /* Optional: in place of that and of retries if the first call fails. Messages may still arrive. */
    void (*on_failed)(struct enqueue_batch *batch);

    /* Out: why it waits; in `on_done`, why the first rejected message was. Empty: nothing is wrong. */
    char trouble[ENQUEUE_TROUBLE_BYTES];

    struct enqueue_job *job; /* private */
};

/* NO_MEMORY: `on_done` does not come. */
NODISCARD enum status enqueue_start(struct enqueuer *e, struct enqueue_batch *batch);
/* `on_done` does not come; messages may still arrive. Harmless for one that is not under way. */
void enqueue_cancel(struct enqueue_batch *batch);
