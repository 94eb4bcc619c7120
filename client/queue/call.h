/* One request about a queue's messages, from the thread that builds it until its result.
 *
 * Any broker can serve it. Replies name the broker that leads the queue, which saves a hop, and later
 * calls go there. The request carries a random token, so it can be retried at any other broker. */
#pragma once

#include <weir/queue.h>

#include "client/handle/handle.h"
#include "client/handle/result.h"
#include "proto/schema/queue.pb-c.h"

struct queue_call;

struct queue_method {
    enum rpc_method rpc;
    const ProtobufCMessageDescriptor *request;
    size_t result_size;
    bool changes; /* a call that times out is UNCERTAIN */
    /* Fills the result from the reply. A transient status makes the call retry. May be NULL. */
    enum status (*decode)(struct queue_call *call, struct bytes reply, void *result);
    /* Calls call->callback with its real type. */
    void (*deliver)(const struct queue_call *call, void *result, const struct weir_error *error);
};

typedef void queue_callback(void);

struct queue_call {
    const struct queue_method *method;
    struct weir_client *client;
    struct arena arena; /* of the request */
    Weir__QueueTarget target;
    uint8_t token[REQUEST_ID_BYTES];
    union {
        ProtobufCMessage base;
        Weir__QueueSend send;
        Weir__QueueReceive receive;
        Weir__QueueSettle settle;
        Weir__QueueLook look;
        Weir__QueueOrder order;
    } request;
    struct error error; /* of building the request; later, of the last attempt */
    queue_callback *callback;
    void *context;
    struct waiter *waiter;             /* instead of the callback */
    uint64_t wait_end_ms, deadline_ms; /* clock_steady_ms() */

    /* The loop's thread only. */
    struct net_mail mail;
    struct cluster_watcher watcher;
    struct net_timer timer;
    struct session_request attempt;
    uint32_t *front; /* the client's preferred broker for this queue */
    uint32_t broker, tries;
    enum { CALL_CONNECTING, CALL_SENT, CALL_BACKING_OFF } state;
    bool broker_was_alive, may_have_happened;
    uint64_t sent_ms; /* of the last attempt; 0: there was none */
};

/* NULL if memory ran out; queue_call_start() and queue_call_wait() accept that. */
struct queue_call *queue_call_new(struct weir_client *client, const struct queue_method *method,
                                  const char *queue);
/* For a call that was not started. */
void queue_call_free(struct queue_call *call);

/* Copies into the request. A lack of memory fails the call when it starts. NULL is "". */
char *queue_call_text(struct queue_call *call, const char *text);
ProtobufCBinaryData queue_call_bytes(struct queue_call *call, const void *data, size_t size);
ProtobufCBinaryData queue_call_token(struct queue_call *call);

/* Both take over the call, from any thread. After WEIR_OK the callback comes exactly once. */
enum weir_status queue_call_start(struct queue_call *call, uint32_t timeout_ms,
                                  queue_callback *callback, void *context);
/* `out` is the address of a pointer to the result, or NULL. */
enum weir_status queue_call_wait(struct queue_call *call, uint32_t timeout_ms, void *out,
                                 struct weir_error *error);

/* Makes a receive end soon, with the messages that the queue has already given it. On the loop's
 * thread, before the callback, which comes from inside, with CANCELLED, if nothing was sent. */
void queue_call_end_wait(struct queue_call *call);

/* For `decode`: later calls for this queue go to this broker. 0: any. */
void queue_call_prefer(struct queue_call *call, uint32_t broker);

/* Whether the same request may succeed later. */
bool queue_is_transient(enum status status);

/* ---- send.c ---- */

struct queue_call *queue_send_new(struct weir_client *client, const char *queue, size_t capacity);
/* An upper bound of the entry's body and metadata. INVALID, TOO_LARGE: no call can carry it. */
NODISCARD enum status queue_entry_size(const struct weir_queue_entry *entry, size_t *out,
                                       struct error *error);
/* The entry has passed queue_entry_size(). False: out of memory, and the call is as it was. */
bool queue_send_add(struct queue_call *call, const struct weir_queue_entry *entry);

/* ---- settle.c ---- */

/* Gives each message its own visibility timeout. `is_untried`: these are 0, and the receives do not count. */
struct queue_call *queue_visibility_new(struct weir_client *client,
                                        const struct weir_queue_receipts *receipts,
                                        const uint32_t *visibility_ms, bool is_untried);

/* ---- results.c ---- */

/* Gives `results` an array of `count` successes. NULL if memory ran out. */
struct weir_queue_result *queue_results_init(struct weir_queue_results *results, size_t count);
/* Counts the failed entries. Returns the first transient status among them, or OK. */
NODISCARD enum status queue_results_finish(struct weir_queue_results *results);
void queue_results_deliver(const struct queue_call *call, void *result,
                           const struct weir_error *error);
/* queue_call_wait(), but without `out` the first failed entry is the error. */
enum weir_status queue_results_wait(struct queue_call *call, uint32_t timeout_ms,
                                    struct weir_queue_results **out, struct weir_error *error);

/* ---- receive.c ---- */

struct queue_call *queue_receive_new(struct weir_client *client, const char *queue,
                                     const struct weir_queue_receive_options *options);
/* NULL: malformed, or out of memory. */
struct weir_queue_message *queue_decode_messages(struct arena *arena,
                                                 Weir__QueueMessage *const *from, size_t count);
