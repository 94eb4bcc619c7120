/* The fake controllers' side of consumers: one application, whose worker has the one shard. */
#include "fake_cluster.h"

#include "proto/schema/lease.pb-c.h"

enum { TERM_MS = 10000, NEXT_MS = 100, COUNTER = 41 };

static char stream_name[] = "orders";

static void take_sync(struct session_call *call)
{
    Weir__LeaseSync *sync = weir__lease_sync__unpack(NULL, call->body.size, call->body.data);
    assert_non_null(sync);
    Weir__LeaseAssigned row = WEIR__LEASE_ASSIGNED__INIT, *rows[] = {&row};
    Weir__LeaseSyncReply reply = WEIR__LEASE_SYNC_REPLY__INIT;
    row.shard = (uint64_t)FAKE_STREAM << 32;
    row.stream = stream_name;
    row.counter = COUNTER;
    reply.term_ms = TERM_MS;
    reply.next_sync_ms = NEXT_MS;
    reply.assigned = rows;
    reply.n_assigned = sync->n_counters == 0 && !sync->draining ? 1 : 0;
    weir__lease_sync__free_unpacked(sync, NULL);
    session_reply(call, (struct session_payload){.body = &reply.base});
}

static void take_checkpoint(struct session_call *call)
{
    uint32_t result = STATUS_OK;
    Weir__LeaseCheckpointReply reply = WEIR__LEASE_CHECKPOINT_REPLY__INIT;
    reply.results = &result;
    reply.n_results = 1;
    session_reply(call, (struct session_payload){.body = &reply.base});
}

bool fake_take_lease_call(struct session_call *call)
{
    if (call->method == RPC_LEASE_SYNC) {
        take_sync(call);
    } else if (call->method == RPC_LEASE_CHECKPOINT) {
        take_checkpoint(call);
    } else {
        return false;
    }
    return true;
}
