/* The front of queues: what the broker that a client has asked does with its request.
 *
 * It validates the request against the queue's row, chooses the parts, calls their leaders and
 * merges the replies. Long polls wait here. It also turns the ledgers' offsets into message ids and
 * receipt handles, and back. The SQS API, the queue operations of Kinesis and native clients all
 * come through it, with the messages of proto/schema/queue.proto.
 *
 * The loop's thread only. */
#pragma once

#include "base/metrics.h"
#include "broker/stream/route/route.h"
#include "proto/schema/queue.pb-c.h"
#include "proto/schema/queue_rows.pb-c.h"

enum {
    FRONT_CALL_MS = 8000, /* a call ends within this time, counted from the end of its wait */
    FRONT_WAIT_MS_MAX = 20000,
    FRONT_VISIBILITY_MS_MAX = 12 * 3600 * 1000,
    FRONT_ENTRIES_MAX = 1000, /* messages or handles in one call */
    FRONT_SEND_BYTES_MAX = 2 * 1024 * 1024,
    FRONT_RECEIVE_BYTES_MAX = 10 * 1024 * 1024,
    FRONT_WAITERS_MAX = 50000,
};

struct front;
struct front_job;
struct meter;
struct history;

/* Every pointer is borrowed until front_free(). */
struct front_options {
    struct router *router;
    /* NULL: there is no such queue. The row is borrowed for this callback of the loop. */
    const Weir__QueueRow *(*find_row)(void *context, uint64_t queue);
    void *context;
    struct meter *meter;     /* may be NULL */
    uint64_t seed;           /* of tokens and attempt ids: random, and different in each process */
    uint32_t polls_max;      /* long polls at a time; 0: FRONT_WAITERS_MAX */
    struct history *history; /* may be NULL */
    struct quotas *quotas;   /* of teams; may be NULL */
    /* To the active controller, or NULL. Without this function no purge can be undone. */
    struct session *(*controller_session)(void *context);
};

/* NULL when out of memory. */
struct front *front_new(const struct front_options *options);
/* A queue's row has changed or is gone. Calls nothing back before it returns. */
void front_on_row_changed(struct front *front, uint64_t queue);
void front_on_route_changed(struct front *front);
void front_write_metrics(const struct front *front, struct metrics *m);

/* The broker is about to stop: long polls return without messages, and later ones do not wait. */
void front_drain(struct front *front);
/* Rejects new calls. Those in flight end when router, ledgers and sessions close. NULL is fine. */
void front_close(struct front *front);
/* After those. NULL is fine. */
void front_free(struct front *front);

/* The caller sets the first fields and zeroes the rest. It has checked the client's permissions.
 * The call, its request and its arena must live until `done`, and may be freed from there. */
struct front_call {
    enum rpc_method method; /* RPC_QUEUE_SEND, _RECEIVE, _SETTLE, _LOOK or _ORDER */
    uint64_t queue;         /* the id of its row */
    /* The method's message. Its target is ignored, and the front may change it. */
    ProtobufCMessage *request;
    struct arena *arena;
    /* The name of a native client, whose metadata and token come unchecked: the front validates the
     * former, sets their sender, and hashes the latter. NULL: the caller has built them. */
    char *native_sender;
    /* A send with a source of 16 bytes, and numbers (M11). If a part fails, all of it does. */
    bool is_transfer;
    /* Of a send that the client repeats: its first attempt was not before this Unix time. Else 0. */
    uint64_t retried_since_ms;
    /* Of a receive or look; NULL: the client may have every message. Decides the request again, or
     * with a label (proto/schema/queue_keys.h) that key. Not called after front_cancel(). */
    enum status (*authorize)(struct front_call *call, const Weir__QueueRow *row, const char *label,
                             struct error *error);
    const char
        *allowed_key; /* with it: the id of the key that was checked, or "". Copied at once */
    /* Comes exactly once, perhaps before front_start() returns. Either `reply` is the method's
     * reply, in the arena, or it is NULL and `error` says why:
     *
     *   NOT_FOUND    the queue does not exist, or no longer
     *   INVALID      a parameter is out of range
     *   LIMIT        a short poll of a standard queue at its limit of messages in flight
     *   THROTTLED    another limit of a part or of this broker; retry later
     *   KEY_...      the queue's key
     *   DENIED       or another error of `authorize`: no message was taken
     *   CANCELLED    front_cancel()
     *   any other    no leader replied in time, or the disk is full
     *
     * An entry of a send fails alone with INVALID or TOO_LARGE, or with the error of its part if
     * other parts have replied. */
    void (*done)(struct front_call *call, ProtobufCMessage *reply, const struct error *error);

    struct front_job *job; /* private */
};

void front_start(struct front *front, struct front_call *call);
/* The client has gone. A receive stops waiting and returns what it has taken to the queue; other
 * calls complete. `done` still comes, perhaps before this returns. */
void front_cancel(struct front_call *call);
