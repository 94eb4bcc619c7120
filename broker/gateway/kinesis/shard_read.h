/* A READ of GetRecords or SubscribeToShard. It goes to the shard's leader, which may refer it to this
 * broker's own replica (docs/internals/replication.md, "Referred reads"). The loop's thread only. */
#pragma once

#include "broker/gateway/leader_call.h"
#include "proto/schema/data.pb-c.h"

/* Private. It must live until the call's `done`. */
struct shard_read {
    struct leader_call *call;
    Weir__Read *message;
    void (*done)(struct leader_call *call, const struct leader_reply *reply);
    void *owner;
};

/* As gateway_call_leader(), and it may change `message`. If the records come from this broker's
 * replica, the reply has only next_offset, commit, behind_ms, tip and ended, and leader_call_cancel()
 * does not shorten the wait for them. */
void shard_read_start(struct shard_read *read, struct leader_call *call, Weir__Read *message);
