/* Every decision of a queue worker: when to receive, start a handler, renew, delete, release and end.
 * Pure: worker.c runs it with threads and calls, and tests/sim/queue_worker in simulated time.
 *
 * One receive and one settlement can be in flight. Times are monotonic milliseconds. */
#pragma once

#include "client/queue/held.h"

enum settlement_kind {
    SETTLE_RENEW,
    SETTLE_DELETE,
    SETTLE_RETURN, /* visible at once, and the receive does not count */
    SETTLE_RETRY,
    SETTLE_KINDS,
};

/* One call about held messages. */
struct settlement {
    enum settlement_kind kind;
    uint64_t sent_ms;
    size_t count; /* 0: none is in flight */
    struct held_message *messages[WEIR_QUEUE_BATCH_MAX];
    uint32_t visibility_ms[WEIR_QUEUE_BATCH_MAX];
};

struct worker_core {
    struct weir_queue_worker_options options;
    struct held held;
    bool is_stopping; /* the caller then ends the wait of the receive */
    bool is_receiving;
    bool receive_is_final; /* if it finds nothing, the queue is empty */
    uint64_t wanted;       /* messages still to receive */
    uint64_t receive_at_ms;
    struct settlement settlement;
    struct weir_error receive_error, settle_error; /* not yet taken */
    struct weir_error fatal;
};

/* Why a whole call failed, after its own retries. */
struct call_failure {
    struct weir_error error;
    bool is_transient;
};

/* `options` have their defaults filled in. A core that is done owns no memory. */
void worker_core_init(struct worker_core *core, const struct weir_queue_worker_options *options,
                      bool is_fifo);
/* `why` is NULL for a clean stop. */
void worker_core_stop(struct worker_core *core, const struct weir_error *why);
bool worker_core_is_done(const struct worker_core *core);
/* When a call is due if nothing else happens; UINT64_MAX: never. */
uint64_t worker_core_wake_ms(const struct worker_core *core);
/* True: *out is for on_error. */
bool worker_core_take_error(struct worker_core *core, struct weir_error *out);

/* True: start this receive. One of the next two functions ends it. */
bool worker_core_next_receive(struct worker_core *core, uint64_t now_ms,
                              struct weir_queue_receive_options *out);
/* Takes over `messages`. `sent_ms` is when the attempt that got them was sent. */
void worker_core_received(struct worker_core *core, uint64_t now_ms, uint64_t sent_ms,
                          struct weir_queue_messages *messages);
void worker_core_receive_failed(struct worker_core *core, uint64_t now_ms,
                                const struct call_failure *failure);

/* A call to make, or NULL. It does not change until one of the next two functions ends it. */
const struct settlement *worker_core_next_settlement(struct worker_core *core, uint64_t now_ms);
void worker_core_settled(struct worker_core *core, uint64_t now_ms,
                         const struct weir_queue_result *results);
void worker_core_settle_failed(struct worker_core *core, const struct call_failure *failure);

/* For an idle thread: a message to handle now, or NULL. */
struct held_message *worker_core_start(struct worker_core *core, uint64_t now_ms);
void worker_core_finish(struct worker_core *core, struct held_message *message, bool succeeded);
