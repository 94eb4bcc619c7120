/* A reply may say only what every later leader will know (M3, M4), so it must agree with the
 * committed records at the moment at which the core gives it. */
#include "broker/queue/core/record.h"
#include "tests/sim/queue/sim.h"

static void check_send(struct sim *sim, const struct request *request,
                       const Weir__QueueSendReply *reply)
{
    const Weir__QueueSend *send = (const Weir__QueueSend *)request->message;
    const struct sim_part *part = &sim->parts[request->target.part];
    CHECK(reply->n_results == send->n_entries);
    for (size_t i = 0; i < send->n_entries; i++) {
        const Weir__QueueSendReply__Result *result = reply->results[i];
        const Weir__QueueSend__Entry *entry = send->entries[i];
        cover(COVERED_DUPLICATE, result->duplicate);
        if (result->status != STATUS_OK) {
            REQUIRE(sim, result->status == STATUS_SEALED && part->is_closed,
                    "M4: a send is rejected, and no CLOSE is committed");
            cover(COVERED_SEALED, true);
        } else if (send->source.len == 0) { /* a transfer is checked at its GONE */
            const struct copy *c = reference_find(sim, part, result->id);
            REQUIRE(sim, c != NULL && c->body == get_u64(entry->body.data),
                    "M3: a send is acknowledged, and is not committed");
            REQUIRE(sim, c->born_ms + sim->deduplication_ms >= request->started_ms,
                    "deduplication: a send is dropped after the interval has ended");
            REQUIRE(sim,
                    result->duplicate || entry->delay_ms == 0 ||
                        c->due_ms >= request->started_ms + entry->delay_ms,
                    "M7: a delay is cut short");
        }
    }
}

static void check_receive(struct sim *sim, const struct sim_part *part,
                          const Weir__QueueReceiveReply *reply)
{
    for (size_t i = 0; i < reply->n_messages; i++) {
        const Weir__QueueMessage *m = reply->messages[i];
        const struct copy *c = reference_find(sim, part, stream_message_id(m->shard, m->id));
        REQUIRE(sim,
                c != NULL && c->was_received &&
                    m->receipt < log_end(&sim->w->truth[part->target.ledger].log),
                "M3: a message is delivered, and its receive is not committed");
        REQUIRE(sim, c->body == get_u64(m->body.data), "reply: a message has another's body");
        REQUIRE(sim,
                c->receipt != m->receipt ||
                    (c->awaits_confirmation ? 0 : c->receives) == m->receive_count,
                "reply: wrong receive count");
        for (size_t j = 0; j < i; j++) {
            const Weir__QueueMessage *before = reply->messages[j];
            REQUIRE(sim, before->id != m->id || before->shard != m->shard,
                    "reply: it has one message twice");
            REQUIRE(sim,
                    !is_fifo_queue(part->target.queue) || before->id < m->id ||
                        strcmp(before->group, m->group) != 0,
                    "M12: a reply is out of order");
        }
    }
    for (const struct copy *c = sim->newest[part->target.queue]; reply->drained && c != NULL;
         c = c->older) {
        REQUIRE(sim, part->is_closed && (c->part != part || !is_stored(c)),
                "M4: a part is reported as drained, and is not");
    }
}

static void check_settle(struct sim *sim, const struct request *request,
                         const Weir__QueueSettleReply *reply)
{
    const Weir__QueueSettle *settle = (const Weir__QueueSettle *)request->message;
    for (size_t i = 0; i < settle->n_entries; i++) {
        const Weir__QueueSettle__Entry *entry = settle->entries[i];
        if (settle->action == WEIR__QUEUE_SETTLE__ACTION__DELETE &&
            reply->statuses[i] == STATUS_OK) {
            const struct copy *c = reference_find(sim, &sim->parts[request->target.part],
                                                  stream_message_id(entry->shard, entry->id));
            REQUIRE(sim, !is_stored(c) || c->moved_at > entry->receipt,
                    "M3: a delete is acknowledged, and the message is not gone");
        }
    }
}

/* Messages that may have expired can be counted or not. */
static bool was_count(const struct sim *sim, const struct sim_part *part, uint64_t at,
                      uint64_t count)
{
    uint64_t queue = part->target.queue, least = 0, most = 0;
    uint64_t retention_ms = newest_row(sim, queue)->settings->retention_s * UINT64_C(1000);
    for (const struct copy *c = sim->newest[queue]; c != NULL; c = c->older) {
        if (c->part == part && c->stored_at <= at && (c->gone_at == 0 || c->gone_at > at)) {
            least += c->born_ms + retention_ms >= sim->latest_ms;
            most++;
        }
    }
    return least <= count && count <= most;
}

static void check_counts(struct sim *sim, const struct request *request,
                         const Weir__QueueCounts *counts)
{
    if (counts == NULL || request->target.queue == OVER_STREAM) { /* whose cursors may lag */
        return;
    }
    uint64_t count = counts->visible + counts->in_flight + counts->delayed;
    for (uint64_t at = sim->changes; !was_count(sim, &sim->parts[request->target.part], at, count);
         at--) {
        REQUIRE(sim, at > request->started_at, "M4: a count was never true during its call");
    }
    cover(COVERED_COUNTED, true);
}

void check_reply(struct sim *sim, const struct request *request, const ProtobufCMessage *reply)
{
    switch (request->method) {
    case LEDGER_SEND:
        check_send(sim, request, (const Weir__QueueSendReply *)reply);
        break;
    case LEDGER_RECEIVE:
        check_receive(sim, &sim->parts[request->target.part],
                      (const Weir__QueueReceiveReply *)reply);
        break;
    case LEDGER_SETTLE:
        check_settle(sim, request, (const Weir__QueueSettleReply *)reply);
        break;
    case LEDGER_LOOK:
        check_counts(sim, request, ((const Weir__QueueLookReply *)reply)->counts);
        break;
    case LEDGER_ORDER:
        REQUIRE(sim, request->has_purged, "M3: a purge is acknowledged, and is not committed");
        break;
    case LEDGER_WAIT:
        break;
    }
}
