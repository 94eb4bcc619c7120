/* Queues: send, receive and delete messages (docs/using/queues.md).
 *
 * There are single calls, each with a blocking and an _async form, and on top of them a sender that
 * batches and a worker that runs a handler for each message. Threads are as weir/client.h describes.
 *
 * A call finds a broker by itself and is retried over failovers until `timeout_ms` (0: 30 s). A retry
 * does not store a message twice. Arguments are copied before a function returns. An _async function
 * that returns WEIR_OK calls back exactly once, with a NULL result after an error.
 *
 * NOT_FOUND    no such queue
 * INVALID      an argument is out of range
 * DENIED       no permission
 * UNAVAILABLE  no broker completed the call in time
 * UNCERTAIN    the same for a change that may have taken effect
 * THROTTLED    a limit of the queue or the broker lasted until the timeout
 * DISK_FULL    sends only; receives and deletes still work */
#pragma once

#include <weir/queue_admin.h>

#ifdef __cplusplus
extern "C" {
#endif

enum {
    WEIR_QUEUE_BATCH_MAX = 1000, /* messages or handles in one call */
    WEIR_QUEUE_MESSAGE_BYTES_MAX = 1024 * 1024,
    WEIR_QUEUE_ATTRIBUTES_MAX = 10,
    WEIR_QUEUE_WAIT_MS_MAX = 20000,
};

struct weir_queue_attribute {
    const char *name;
    const char *type; /* String, Number or Binary, with an optional .suffix; NULL: String */
    const void *value;
    size_t value_size;
};

/* The outcome for one message or handle. Strings are never NULL. */
struct weir_queue_result {
    enum weir_status status;
    bool
        duplicate; /* FIFO: its deduplication ID was seen before; the IDs are the first message's */
    const char *error;
    const char *message_id;   /* of a send */
    uint64_t sequence_number; /* of a send to a FIFO queue */
};

/* One result for each entry of a call, in order. The caller's until freed. */
struct weir_queue_results {
    size_t count, failed;
    const struct weir_queue_result *results;
};
void weir_queue_results_free(struct weir_queue_results *results);
typedef void weir_queue_results_fn(struct weir_queue_results *results,
                                   const struct weir_error *error, void *context);

/* ---- sending ---- */

struct weir_queue_entry {
    const void *body; /* any bytes, at least one */
    size_t body_size;
    const char *group;            /* required by FIFO queues; otherwise a tenant, or NULL */
    const char *deduplication_id; /* required by FIFO queues without content deduplication */
    const struct weir_queue_attribute *attributes;
    size_t attribute_count;
    uint64_t delay_ms; /* standard queues only; 0: the queue's delay, unless no_delay is set */
    bool no_delay;
};

/* Sends 1 to 1,000 messages of up to 2 MiB together. The whole call fails if a message exceeds
 * the limits above; for the queue's own rules, entries fail singly with INVALID or TOO_LARGE.
 * If `out` is NULL, the first failed entry is the error of the call. */
WEIR_NODISCARD enum weir_status weir_queue_send(struct weir_client *client, const char *queue,
                                                const struct weir_queue_entry *entries,
                                                size_t count, uint32_t timeout_ms,
                                                struct weir_queue_results **out,
                                                struct weir_error *error);
WEIR_NODISCARD enum weir_status weir_queue_send_async(struct weir_client *client, const char *queue,
                                                      const struct weir_queue_entry *entries,
                                                      size_t count, uint32_t timeout_ms,
                                                      weir_queue_results_fn *done, void *context);

/* ---- receiving ---- */

enum weir_message_state {
    WEIR_MESSAGE_ANY,
    WEIR_MESSAGE_READY,
    WEIR_MESSAGE_IN_FLIGHT,
    WEIR_MESSAGE_DELAYED,
    WEIR_MESSAGE_DEAD, /* a built-in dead letter of a queue over a stream */
    WEIR_MESSAGE_DELETED,
};

/* Strings are never NULL. Times are Unix milliseconds. */
struct weir_queue_message {
    const char *id;
    const char *handle; /* the receipt handle; "" from weir_queue_inspect() */
    const uint8_t *body;
    size_t body_size;
    const char *group; /* over a stream: the partition key */
    const char *deduplication_id, *sender;
    const char *source_queue; /* of a dead letter */
    const struct weir_queue_attribute *attributes;
    size_t attribute_count;
    uint64_t sent_ms, first_receive_ms, sequence_number;
    uint32_t receive_count;
    enum weir_message_state state; /* these two: from weir_queue_inspect() */
    uint64_t state_ms;             /* when it is due, becomes visible, or was deleted */
};
/* The AWSTraceHeader of a message that the library has returned, or "". It lives as long as that. */
const char *weir_queue_trace_header(const struct weir_queue_message *message);

/* The caller's, with all that it points to, until freed. Freeing does not delete or release. */
struct weir_queue_messages {
    size_t count;
    const struct weir_queue_message *messages;
    const char *const *handles; /* of the same messages */
};
void weir_queue_messages_free(struct weir_queue_messages *messages);
typedef void weir_queue_messages_fn(struct weir_queue_messages *messages,
                                    const struct weir_error *error, void *context);

struct weir_queue_receive_options {
    uint32_t max_messages;  /* 0: one. A response has up to 10 MiB */
    uint32_t visibility_ms; /* up to 12 hours; 0: the queue's */
    uint32_t wait_ms;       /* for the first message, up to 20 s; 0: the queue's, unless no_wait */
    bool no_wait;
    bool dead; /* the built-in dead letters of a queue over a stream */
};

/* Returns no messages if the wait ends without any. `timeout_ms` counts from the end of wait_ms.
 * LIMIT: the queue has its maximum of messages in flight. */
WEIR_NODISCARD enum weir_status weir_queue_receive(struct weir_client *client, const char *queue,
                                                   const struct weir_queue_receive_options *options,
                                                   uint32_t timeout_ms,
                                                   struct weir_queue_messages **out,
                                                   struct weir_error *error);
WEIR_NODISCARD enum weir_status weir_queue_receive_async(
    struct weir_client *client, const char *queue, const struct weir_queue_receive_options *options,
    uint32_t timeout_ms, weir_queue_messages_fn *done, void *context);

/* ---- after a receive ----
 *
 * Entries fail singly. If `out` is NULL, the first failed entry is the error of the call.
 *
 * INVALID    not a receipt handle of this queue
 * EXPIRED    FIFO: its visibility timeout has ended
 * NOT_FOUND  release, extend: the message is gone, or was received again
 * LIMIT      extend: more than 12 hours after the receive */

struct weir_queue_receipts {
    const char *queue;
    const char *const *handles;
    size_t count; /* 1 to 1,000 */
    bool dead;    /* they were received with `dead` */
};

WEIR_NODISCARD enum weir_status weir_queue_delete(struct weir_client *client,
                                                  const struct weir_queue_receipts *receipts,
                                                  uint32_t timeout_ms,
                                                  struct weir_queue_results **out,
                                                  struct weir_error *error);
WEIR_NODISCARD enum weir_status weir_queue_delete_async(struct weir_client *client,
                                                        const struct weir_queue_receipts *receipts,
                                                        uint32_t timeout_ms,
                                                        weir_queue_results_fn *done, void *context);

/* Makes the messages visible again now. */
WEIR_NODISCARD enum weir_status weir_queue_release(struct weir_client *client,
                                                   const struct weir_queue_receipts *receipts,
                                                   uint32_t timeout_ms,
                                                   struct weir_queue_results **out,
                                                   struct weir_error *error);
WEIR_NODISCARD enum weir_status weir_queue_release_async(struct weir_client *client,
                                                         const struct weir_queue_receipts *receipts,
                                                         uint32_t timeout_ms,
                                                         weir_queue_results_fn *done,
                                                         void *context);

/* Hides the messages for `visibility_ms` from now. */
WEIR_NODISCARD enum weir_status weir_queue_extend(struct weir_client *client,
                                                  const struct weir_queue_receipts *receipts,
                                                  uint32_t visibility_ms, uint32_t timeout_ms,
                                                  struct weir_queue_results **out,
                                                  struct weir_error *error);
WEIR_NODISCARD enum weir_status weir_queue_extend_async(struct weir_client *client,
                                                        const struct weir_queue_receipts *receipts,
                                                        uint32_t visibility_ms, uint32_t timeout_ms,
                                                        weir_queue_results_fn *done, void *context);

/* Returns built-in dead letters to their queue. */
WEIR_NODISCARD enum weir_status weir_queue_restore(struct weir_client *client,
                                                   const struct weir_queue_receipts *receipts,
                                                   uint32_t timeout_ms,
                                                   struct weir_queue_results **out,
                                                   struct weir_error *error);
WEIR_NODISCARD enum weir_status weir_queue_restore_async(struct weir_client *client,
                                                         const struct weir_queue_receipts *receipts,
                                                         uint32_t timeout_ms,
                                                         weir_queue_results_fn *done,
                                                         void *context);

/* ---- inspecting and purging ---- */

enum weir_queue_query_type {
    WEIR_QUEUE_COUNTS,
    WEIR_QUEUE_PEEK, /* messages in `state` and `group` */
    WEIR_QUEUE_SHOW, /* the message that was sent to this queue as `message_id`, if it is there */
    WEIR_QUEUE_HISTORY, /* messages deleted from since_ms until until_ms (0: now) */
};

struct weir_queue_query {
    enum weir_queue_query_type type;
    enum weir_message_state state;
    const char *group, *message_id;
    uint64_t since_ms, until_ms;
    uint32_t max_messages;               /* per page; 0: 1,000 */
    bool with_groups;                    /* COUNTS: also the five longest groups */
    const struct weir_queue_view *after; /* the previous page, or NULL */
};

struct weir_queue_counts {
    uint64_t visible, in_flight, delayed, dead;
    uint64_t held; /* of `visible`: blocked by an in-flight message of their FIFO group */
    uint64_t bytes;
    uint64_t oldest_ms; /* when the oldest message was sent; 0: there is none */
    uint64_t part;      /* these two: in weir_queue_view.parts */
    uint32_t leader;
};

struct weir_queue_group {
    const char *name;
    uint64_t messages;
};

/* The caller's, with all that it points to, until freed. */
struct weir_queue_view {
    struct weir_queue_counts counts;
    size_t part_count, group_count, message_count;
    const struct weir_queue_counts *parts;
    const struct weir_queue_group *groups;
    const struct weir_queue_message *messages;
    uint64_t kept_since_ms; /* HISTORY: how far back it reaches */
    const uint8_t *cursor;
    size_t cursor_size; /* not 0: there is another page, even if this one is empty */
};
void weir_queue_view_free(struct weir_queue_view *view);
/* Whether `visible` may be too high, in the total and in any part. That happens over a stream, for
 * example until its archive has been examined. */
bool weir_queue_view_is_upper_bound(const struct weir_queue_view *view);
/* Whether the counts other than `in_flight` may be too high or too low, because storage is damaged
 * or slow, or a shard has no leader. An estimate is no upper bound. */
bool weir_queue_view_is_estimate(const struct weir_queue_view *view);
typedef void weir_queue_view_fn(struct weir_queue_view *view, const struct weir_error *error,
                                void *context);

/* Changes nothing in the queue. */
WEIR_NODISCARD enum weir_status weir_queue_inspect(struct weir_client *client, const char *queue,
                                                   const struct weir_queue_query *query,
                                                   uint32_t timeout_ms,
                                                   struct weir_queue_view **out,
                                                   struct weir_error *error);
WEIR_NODISCARD enum weir_status weir_queue_inspect_async(struct weir_client *client,
                                                         const char *queue,
                                                         const struct weir_queue_query *query,
                                                         uint32_t timeout_ms,
                                                         weir_queue_view_fn *done, void *context);

/* Deletes all messages. */
WEIR_NODISCARD enum weir_status weir_queue_purge(struct weir_client *client, const char *queue,
                                                 uint32_t timeout_ms, struct weir_error *error);
WEIR_NODISCARD enum weir_status weir_queue_purge_async(struct weir_client *client,
                                                       const char *queue, uint32_t timeout_ms,
                                                       weir_done_fn *done, void *context);

/* ---- the sender ----
 *
 * It has one call in flight, and meanwhile batches up to 1,000 messages or 1 MiB for each of the next.
 * Messages are therefore stored in the order in which they were added. If a whole call fails, so do
 * all later messages, so that none overtakes a lost one: open a new sender then.
 *
 * Its functions can block. They work on any thread but the client's, which must have its own. */

struct weir_queue_sender;

struct weir_queue_sender_options {
    /* Optional. Called once for each added message, in order, on the client's thread. */
    void (*on_sent)(const struct weir_queue_result *result, void *message_context, void *context);
    void *context;
    uint32_t timeout_ms; /* of each call */
};

/* Does not contact the cluster. `options` may be NULL. */
WEIR_NODISCARD enum weir_status weir_queue_sender_open(
    struct weir_client *client, const char *queue, const struct weir_queue_sender_options *options,
    struct weir_queue_sender **out, struct weir_error *error);
/* Copies the message; blocks while eight batches are outstanding. After an error there is no callback. */
WEIR_NODISCARD enum weir_status weir_queue_sender_add(struct weir_queue_sender *sender,
                                                      const struct weir_queue_entry *entry,
                                                      void *message_context,
                                                      struct weir_error *error);
/* Waits for the messages added so far. Returns the first failure since the previous flush. */
WEIR_NODISCARD enum weir_status weir_queue_sender_flush(struct weir_queue_sender *sender,
                                                        struct weir_error *error);
/* Waits for outstanding messages, then frees it. Call it before weir_client_close(). NULL is fine. */
void weir_queue_sender_close(struct weir_queue_sender *sender);

/* ---- the worker ----
 *
 * It receives messages, runs a handler for each on a pool of threads, renews their visibility
 * meanwhile, and batches the deletes. Messages of one FIFO group are handled one at a time, in order.
 * A handler starts only while its message is hidden from other consumers. The receive of a message that
 * no handler got does not count towards the dead-letter queue. The client must have its own thread. */

struct weir_queue_worker;

struct weir_queue_worker_options {
    /* Returns true to delete the message, false to have it delivered again. It may block. */
    bool (*on_message)(const struct weir_queue_message *message, void *context);
    /* Optional: errors after which the worker continues. On the thread of weir_queue_worker_run(). */
    void (*on_error)(const struct weir_error *error, void *context);
    void *context;
    uint32_t threads;       /* up to 1,000; 0: one */
    uint32_t max_held;      /* messages received and not yet handled, up to 1,000; 0: `threads` */
    uint32_t visibility_ms; /* renewed after a third of it; 1 s to 12 hours; 0: 30 s */
    uint32_t
        retry_delay_ms; /* until a failed message is visible again. 0: at once, but without until_empty
 * from its third failure on 0.2 s, doubling up to 30 s */
    uint32_t timeout_ms; /* of each call */
    uint64_t limit;      /* stop after receiving this many; 0: no limit */
    bool
        until_empty; /* stop when nothing is held or ready; a receive that times out is then fatal */
};

WEIR_NODISCARD enum weir_status weir_queue_worker_open(
    struct weir_client *client, const char *queue, const struct weir_queue_worker_options *options,
    struct weir_queue_worker **out, struct weir_error *error);
/* Runs once, until it is stopped or a permanent error such as NOT_FOUND or DENIED occurs. Handlers
 * that are running finish first; the other held messages are released. */
WEIR_NODISCARD enum weir_status weir_queue_worker_run(struct weir_queue_worker *worker,
                                                      struct weir_error *error);
/* From any thread, or from a signal handler. */
void weir_queue_worker_stop(struct weir_queue_worker *worker);
/* Not while it runs. NULL is fine. */
void weir_queue_worker_close(struct weir_queue_worker *worker);

#ifdef __cplusplus
}
#endif
