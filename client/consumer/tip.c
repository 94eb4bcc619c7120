/* weir_consumer_stop_at_tip(). Each shard's leader says where its tip is, and nothing beyond is delivered.
 * Once all shards are there, the syncs ask the controllers whether the worker may stop. */
#include "base/clock.h"
#include "base/minmax.h"
#include "client/consumer/consumer.h"

enum { LOOK_MS = 50, ASK_MS = 250 };

/* A closed shard is processed to its end, because its children wait for that. */
bool lease_needs_tip(const struct weir_lease *lease)
{
    const struct route_shard *row = lease_row(lease);
    return lease->consumer->stop_at_tip.asked_ms != 0 && !lease->has_tip && row != NULL &&
           !route_is_closed(row);
}

/* The reader is ahead of the core when the last offsets have no records, as after an election. */
static uint64_t read_offset(const struct weir_lease *lease)
{
    const struct core_lease *core = &lease->core;
    uint64_t offset = core->from.kind == MARK_AT ? core->from.offset : 0;
    bool is_ahead =
        core->reader == READER_FETCHING && !core->reopen && lease->reader->ready == NULL;
    return is_ahead ? max_u64(offset, lease->reader->offset) : offset;
}

static bool is_at_tip(struct weir_lease *lease)
{
    struct core *core = &lease->consumer->core;
    const struct route_shard *row = lease_row(lease);
    if (lease_needs_tip(lease) &&
        (lease->core.reader == READER_OPEN || lease->core.reader == READER_FETCHING)) {
        lease->core.reopen = true; /* lease_open() asks first */
        core_touch(core, &lease->core);
    }
    bool has_limit = lease->has_tip && row != NULL && !route_is_closed(row);
    return core_reach(core, &lease->core, has_limit ? lease->tip : UINT64_MAX, read_offset(lease));
}

static bool are_all_at_tip(struct weir_consumer *consumer)
{
    bool are_all = true;
    LIST_FOR_EACH (node, &consumer->core.leases) {
        are_all &= is_at_tip(CONTAINER_OF(node, struct weir_lease, core.node));
    }
    return are_all;
}

static void on_look(struct net_timer *timer)
{
    struct weir_consumer *consumer = CONTAINER_OF(timer, struct weir_consumer, stop_at_tip.timer);
    struct core *core = &consumer->core;
    uint64_t now = clock_steady_ms();
    if (core->stopping || core->failed != STATUS_OK) {
        return;
    }
    if (are_all_at_tip(consumer) && !core->syncing && now >= core->sync_sent_ms + ASK_MS) {
        core->sync_again = true;
    }
    handle_timer(consumer->client, timer, now + LOOK_MS, on_look);
    consumer_pump(consumer);
}

void consumer_begin_stop_at_tip(struct weir_consumer *consumer)
{
    if (consumer->stop_at_tip.is_wanted && consumer->stop_at_tip.asked_ms == 0) {
        consumer->stop_at_tip.asked_ms = clock_steady_ms();
        handle_timer(consumer->client, &consumer->stop_at_tip.timer, 0, on_look);
    }
}

uint64_t consumer_stops_at_tip_ms(struct weir_consumer *consumer, uint64_t now)
{
    uint64_t asked_ms = consumer->stop_at_tip.asked_ms;
    return asked_ms != 0 && !consumer->core.stopping && are_all_at_tip(consumer)
               ? now - asked_ms + 1
               : 0;
}

void consumer_take_stop(struct weir_consumer *consumer, const Weir__LeaseSyncReply *reply)
{
    if (consumer->sync_body.stops_at_tip_ms != 0 &&
        reply->stop == WEIR__LEASE_STOP__LEASE_STOP_NOW && are_all_at_tip(consumer)) {
        weir_consumer_stop(consumer, 0);
    }
}
