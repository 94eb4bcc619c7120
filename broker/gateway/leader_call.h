/* Calls to the leader of a shard (broker/stream/route/route.h) for a request, which they hold while
 * they run. The loop's thread only. */
#pragma once

#include "broker/gateway/request.h"
#include "broker/stream/route/route.h"

/* It must live as long as its request, and what it sends until `done`. It may be set anew and
 * started again from `done`, unless it is a put that ended as UNAVAILABLE. */
struct leader_call {
    struct gateway_request *r;
    uint64_t shard;
    enum rpc_method method;
    uint64_t deadline_ms; /* on gateway_now_ms(); 0: the request's */
    uint32_t patience_ms; /* these five as in struct routed_call */
    uint32_t broker;
    struct kept_batch *kept;
    bool any_replica, is_retry;
    /* Comes exactly once, perhaps before the call's start returns. */
    void (*done)(struct leader_call *call, const struct leader_reply *reply);
    void *owner;
    struct arena *arena; /* for its messages; NULL: the request's */

    /* Private. */
    struct routed_call routed;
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

/* As compressor_pack(), if the configuration allows it for the stream. */
bool gateway_compress(struct gateway_request *r, const struct route_stream *stream,
                      struct bytes batch, struct buf *out);

/* Since when another attempt of this put may have been stored, by the wall clock: the shards that were
 * closed since then must be asked before their children. UINT64_MAX: it has no invocation ID. */
uint64_t gateway_put_began_ms(const struct gateway_request *r);
/* The next shard for a put of one hash key: those closed shards in turn, and then the open one.
 * *cursor is 0 at first. NULL: no open shard is known. */
const struct route_shard *gateway_put_shard(const struct gateway_request *r,
                                            const struct route_stream *stream, struct hash_key key,
                                            uint32_t *cursor);
