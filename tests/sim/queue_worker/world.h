/* Queue workers in simulated time: the real core, a model of one queue, and calls between them.
 *
 * Every seed has slow and failing handlers, stops and restarts. Two of three are also rough: calls are
 * delayed by their size or lost, one kind of call is cut off, workers pause, messages expire, and the
 * queue may be deleted. After FAULTS_END_MS the queue must drain. */
#pragma once

#include "base/rng.h"
#include "client/queue/worker_core.h"

enum { MESSAGES = 60, GROUPS_MAX = 6, WORKERS_MAX = 3, THREADS_MAX = 8, HELD_MAX = 16 };
enum { TICK_MS = 20, FAULTS_END_MS = 60000, END_MS = 1800000 };

struct message {
    unsigned group;
    uint64_t sent_ms, received_ms, hidden_until_ms;
    uint32_t receipt, receives;
    uint32_t attempts, successes;
    uint64_t failed_ms;
    bool is_bad, is_gone;
    const struct worker *holder; /* of the newest receipt, until it settles the message */
};

/* What a handle points to. */
struct receipt {
    struct message *message;
    uint32_t number;
};

struct reply {
    struct weir_queue_messages messages;
    struct weir_queue_message items[HELD_MAX];
    struct receipt receipts[HELD_MAX];
};

struct call {
    enum { CALL_NONE, CALL_REQUEST, CALL_REPLY } phase;
    uint64_t sent_ms, due_ms;
    uint64_t cut_until_ms;
    enum weir_status status;
};

struct worker {
    struct worker_core core;
    bool is_running, is_stopped, has_event;
    uint64_t paused_until_ms;
    struct {
        struct held_message *message;
        uint64_t until_ms;
    } threads[THREADS_MAX];
    struct call receive, settle;
    struct weir_queue_receive_options request;
    struct reply *reply;
    struct weir_queue_result results[WEIR_QUEUE_BATCH_MAX];
};

extern struct world {
    uint64_t seed, now_ms;
    struct rng rng;
    bool is_rough, is_fifo, is_deleted;
    uint32_t max_receives; /* 0: no dead letters */
    uint32_t ms_per_message;
    struct weir_queue_worker_options options;
    struct message messages[MESSAGES];
    struct worker workers[WORKERS_MAX];
    size_t replies; /* not yet freed */
} world;

/* main.c */
void require(bool holds, const char *rule);
/* True once in so many times until FAULTS_END_MS; a fault only in a rough world. */
bool happens(uint64_t one_in);
bool fault(uint64_t one_in);

/* queue.c */
const struct receipt *receipt_of(const struct held_message *held);
bool queue_is_hidden(const struct receipt *receipt);
struct reply *queue_reply_new(void); /* empty */
struct reply *queue_receive(const struct worker *worker);
enum weir_status queue_settle(enum settlement_kind kind, const struct receipt *receipt,
                              uint32_t visibility_ms);

/* workers.c */
void worker_open(struct worker *worker);
void worker_stop(struct worker *worker);
void worker_tick(struct worker *worker);
