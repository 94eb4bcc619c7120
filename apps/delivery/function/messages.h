/* A batch of a queue's messages: its invocations, and what then becomes of each message. It belongs to
 * one of the poller's threads, and all functions block. */
#pragma once

#include "apps/delivery/function/function.h"
#include "apps/worker/counts.h"

enum { MESSAGES_HELD_MS = 30000, MESSAGES_SUSPECTS = 4096 };

/* Messages that have had uncertain results or were declined, by the hashes of their IDs. A collision forgets one,
 * which costs it no attempt. */
struct suspects {
    pthread_mutex_t lock;
    struct suspect {
        uint64_t hash, noted_ms;
        uint64_t uncertain_since_ms; /* these two: as in struct attempt */
        uint32_t declines;
    } items[MESSAGES_SUSPECTS];
    char last_failure[FLOW_REASON_BYTES]; /* of any message: the reason of the next dead letters */
};

/* SPENT: it has used all its receives, and is received only to be counted (client/queue/on_behalf.h). */
enum message_fate { FATE_UNTRIED, FATE_FAILED, FATE_PROCESSED, FATE_FILTERED, FATE_SPENT };

/* The caller sets the first members, which are borrowed, and zeroes the rest. */
struct message_batch {
    struct delivery *delivery;
    const struct plan *plan;
    struct suspects *suspects;
    const struct weir_queue_messages *received;
    uint64_t received_ms; /* steady */

    uint8_t fates[WEIR_QUEUE_BATCH_MAX]; /* enum message_fate */
    size_t failure_count, spent_count;
    bool is_outage;          /* an invocation has failed without using an attempt */
    bool holds_group;        /* and its FIFO group has long been waiting for that reason */
    bool is_cut_off;         /* no controller has stored its counts in time */
    uint64_t retry_after_ms; /* as the function has asked */
    size_t event_max;        /* messages in one invocation; a 413 halves it */
    struct error error;      /* of the last invocation or call that has failed as a whole */
};

/* Invokes the function, several times if the messages do not fit into one event. */
void messages_invoke(struct message_batch *batch, struct sink *sink, const atomic_bool *is_aborted);
/* Stores the counts of those that are done. If it cannot, they become untried. */
void messages_count(struct message_batch *batch, const atomic_bool *is_aborted);
/* Deletes those that are done, confirms the spent ones, and hides the others until their retry. */
void messages_settle(struct message_batch *batch);
/* Any thread. False: it is to be repeated. */
bool messages_renew(const struct message_batch *batch);
