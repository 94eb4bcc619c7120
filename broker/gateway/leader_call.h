/* Calls from the gateway to the leader of a shard, at this broker or at another. The loop's thread
 * only.
 *
 * A call is repeated, with a growing pause, until a leader replies or the deadline passes. It follows
 * hints of who leads, and moves on as soon as the metadata name another leader. It fails early when
 * this broker is cut off from all others, so that the client can try another one (attempt.h). */
#pragma once

#include "broker/gateway/attempt.h"
#include "broker/gateway/request.h"

/* Valid until `done` returns. */
struct leader_reply {
    enum status status;
    const char *text;           /* if it is not OK */
    struct bytes body;          /* the reply's message */
    const struct bytes *pieces; /* its attachment */
    uint32_t piece_count;
};

/* It must live as long as its request, and what it sends until `done`. It may be set anew and
 * started again from `done`, unless it is a put that ended as UNAVAILABLE. */
struct leader_call {
    struct gateway_request *r;
    uint64_t shard;
    enum rpc_method method;
    uint64_t deadline_ms; /* on gateway_now_ms(); 0: the request's */
    uint32_t patience_ms; /* how long one attempt may take, if longer than usual */
    /* While the leader does not reply, any replica may: it has what it knows as committed
     * (docs/internals/replication.md, "Tips"). */
    bool any_replica;
    /* Comes exactly once, perhaps before the call's start returns. */
    void (*done)(struct leader_call *call, const struct leader_reply *reply);
    void *owner;
    struct arena *arena; /* for its messages; NULL: the request's */

    /* Private. */
    const ProtobufCMessage *message;
    struct bytes body, attachment;
    struct session_call local;
    struct session_request remote;
    struct net_timer timer;
    struct list node; /* while it pauses */
    uint32_t leader;  /* from a hint; 0: as the metadata say */
    uint32_t attempts;
    uint32_t asked, asked_epoch; /* as struct attempt has them */
    uint64_t began_ms;
    enum attempt_next next; /* of a remote attempt that was cancelled: not WAIT */
    bool is_local, is_remote, is_pausing;
    bool is_left; /* `done` has come, and this broker's own reply has not */
};

void gateway_call_leader(struct leader_call *call, const ProtobufCMessage *message,
                         struct bytes attachment);
/* Gives up: `done` comes, if it has not, with CANCELLED or with what arrives first. */
void leader_call_cancel(struct leader_call *call);

/* Starts the call with the question at which offset a position is; `done` gives its reply to
 * leader_reply_offset(). The members of `message` that this does not name are set before. */
void leader_call_resolve(struct leader_call *call, Weir__Resolve *message, Weir__PositionType type,
                         uint64_t timestamp_ms);
/* The status of the reply, or INTERNAL if it cannot be read. */
NODISCARD enum status leader_reply_offset(const struct leader_reply *reply, uint64_t *out_offset);
