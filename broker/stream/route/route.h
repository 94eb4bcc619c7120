/* Calls to the leader of a shard, at this broker or at another. The loop's thread only.
 *
 * A call is repeated, with a growing pause, until a leader replies or the deadline passes. It
 * follows hints of who leads, and moves on as soon as the metadata name another leader. It fails
 * early when this broker is cut off from all others, so that the client can try another one
 * (attempt.h). Whatever is sent this way must therefore be safe to repeat.
 *
 * Large puts wait for their turn in the leader's window (proto/route/window.h). One that has waited
 * for two thirds of its time fails, with THROTTLED if it was never sent. */
#pragma once

#include "base/arena.h"
#include "broker/stream/route/attempt.h"
#include "broker/stream/shard/payload_cache.h"
#include "proto/net/net.h"
#include "proto/route/window.h"

#define ROUTE_UNREACHABLE "the shard's leader cannot be reached"

struct api;

/* A part of this broker that serves calls or sends them on. It may run on another event loop than
 * the router; its callbacks and `kept` belong to its own. */
struct route_exit {
    struct net_loop *loop;
    void (*serve)(void *context, struct session_call *call);
    /* An open session for such calls to that broker's replica of the shard; NULL while there is none. */
    struct session *(*link)(void *context, uint64_t shard, uint32_t broker, enum rpc_method method);
    struct kept *kept;
    struct api *api; /* of a group, else NULL; valid until the last mail of its loop has run */
    void *context;
};

/* Every pointer is borrowed. */
struct router_options {
    struct net_loop *loop;
    const struct route *route;
    uint32_t broker; /* our id */
    /* For a call to that broker, which may be this one. Never NULL. */
    const struct route_exit *(*find_exit)(void *context, uint64_t shard, uint32_t broker);
    /* There are other brokers that the controllers suppose alive, and none of them is heard. */
    bool (*cut_off)(void *context);
    /* Nothing has come from that other broker for about a second. */
    bool (*is_silent)(void *context, uint32_t broker);
    void *context;
};

/* Embedded in its owner. */
struct router {
    struct router_options options;
    struct list pausing;          /* routed_call.node: those between two attempts */
    struct list checked;          /* routed_call.node: attempts under way, by rising check_ms */
    struct net_timer check_timer; /* set while there are any */
    struct idmap windows;         /* of put_window */
    bool closing;
};

void router_init(struct router *router, const struct router_options *options);
/* Fails the calls that are between two attempts with CLOSING. No call is repeated afterwards.
 * Harmless for a zeroed router. */
void router_close(struct router *router);

/* Valid until `done` returns. */
struct leader_reply {
    enum status status;
    const char *text;           /* if it is not OK */
    struct bytes body;          /* the reply's message */
    const struct bytes *pieces; /* its attachment */
    uint32_t piece_count;
};

/* The caller sets the first fields and zeroes the rest. The call, its arena and what it sends must
 * live until `done`, from which it may be freed, or set anew and started again. */
struct routed_call {
    struct router *router;
    struct arena *arena; /* for the packed request and reply of local attempts */
    uint64_t shard;
    uint32_t broker; /* in place of a shard: one attempt at this broker as a whole */
    struct kept_batch
        *kept; /* has the attachment, which the exit keeps if it sends it on; or NULL */
    enum rpc_method method;
    uint64_t deadline_ms; /* on net_now_ms() */
    uint32_t patience_ms; /* how long one attempt may take, if longer than usual */
    /* While the leader does not reply, any replica may: it has what it knows as committed
     * (docs/internals/replication.md, "Tips"). */
    bool any_replica;
    /* The caller knows of the shard from elsewhere, so metadata that lack it are only behind. */
    bool must_exist;
    /* A long wait, which is not checked for a new leader ten times a second: the caller uses
     * routed_call_check() when the metadata change. */
    bool is_idle;
    /* An earlier call may have stored this put. Only the leader knows, so it is sent at least once. */
    bool is_retry;
    /* Comes exactly once, perhaps before routed_call_start() returns. */
    void (*done)(struct routed_call *call, const struct leader_reply *reply);
    /* May be NULL. This broker leads the shard and is cut off, so the reply may take long: the
     * caller can fail its client with `reply` now. `done` still comes, without another attempt. */
    void (*stalled)(struct routed_call *call, const struct leader_reply *reply);

    /* Private. */
    const ProtobufCMessage *message;
    struct bytes body, attachment;
    struct session_call local;
    struct session_request remote;
    struct hop *hop;            /* the attempt is made by another loop */
    struct net_timer timer;     /* ends a pause */
    uint64_t check_ms;          /* when the attempt is checked next; 0: never */
    struct list node;           /* while it pauses, or has a check_ms */
    struct put_window *awaited; /* it pauses until this has room; or NULL */
    struct list turn;           /* on awaited->waiting */
    struct put_flight flight;
    uint32_t leader; /* from a hint; 0: as the metadata say */
    uint32_t attempts;
    uint32_t asked, asked_epoch; /* as struct attempt has them */
    uint64_t began_ms, asked_ms; /* the first attempt, and the latest */
    enum attempt_next next;      /* of a remote attempt that was cancelled: not WAIT */
    bool is_local, is_remote, is_pausing;
    bool is_last; /* no attempt follows this one */
};

void routed_call_start(struct routed_call *call, const ProtobufCMessage *message,
                       struct bytes attachment);
/* Gives up: `done` comes, if it has not, with CANCELLED or with what arrives first. It may come
 * before this returns. */
void routed_call_cancel(struct routed_call *call);
/* Moves an attempt at another broker on to a new leader. Calls nothing back before it returns. */
void routed_call_check(struct routed_call *call);

/* ---- replies that may exceed a frame's body (proto/schema/queue.proto) ---- */

/* As session_reply(). */
void router_reply(struct session_call *call, const ProtobufCMessage *message);
/* The message of a reply that is OK, in the arena. NULL: malformed, or out of memory. */
void *leader_reply_unpack(const struct leader_reply *reply,
                          const ProtobufCMessageDescriptor *descriptor, struct arena *arena);
