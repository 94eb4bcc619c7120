/* What consumers do with their receipts (M5), and purges. */
#include "broker/queue/core/leader.h"

static struct message *message_of(const struct part *part, const Weir__QueueSettle *settle,
                                  const Weir__QueueSettle__Entry *entry)
{
    if (!is_over_stream(part)) {
        return message_find(part, entry->id);
    }
    struct message *message = message_find(part, stream_message_id(entry->shard, entry->id));
    bool matches = message != NULL && message->ref.group == entry->shard &&
                   message->dead == (settle->dead != 0);
    return matches ? message : NULL;
}

static bool is_newest(const struct message *message, uint64_t receipt)
{
    return message->state != MESSAGE_LEAVING && message->receipt != 0 &&
           (message->receipt == receipt || MUTANT(ANY_RECEIPT));
}

/* A new leader recognizes a handler's timeout only if it is longer than the holder's. */
static bool has_own_timeout(const struct part *part, const struct message *message,
                            uint32_t held_ms)
{
    enum { CLOCK_SKEW_MS = 1000 };
    return held_ms != 0 && (message->has_own_timeout ||
                            message->until_ms > part->ledger->now_ms + held_ms + CLOCK_SKEW_MS);
}

static enum status change_visibility(const struct run *run, struct message *message,
                                     const Weir__QueueSettle__Entry *entry, uint32_t held_ms)
{
    struct part *part = run->part;
    if (message == NULL || !is_newest(message, entry->receipt)) {
        return STATUS_NOT_FOUND;
    }
    if (has_own_timeout(part, message, held_ms)) {
        return STATUS_OK;
    }
    uint64_t at_once_ms = receive_is_tentative(message) ? LONG_AGO_MS : 0; /* 0 ends its attempt */
    uint64_t until_ms =
        entry->visibility_ms == 0 ? at_once_ms : part->ledger->now_ms + entry->visibility_ms;
    if (entry->visibility_ms == 0 && message->until_ms <= LONG_AGO_MS) {
        return STATUS_OK; /* a retry */
    }
    if (is_fifo(part) && message->state != MESSAGE_IN_FLIGHT) {
        return STATUS_EXPIRED;
    }
    /* In whole seconds, so that the maximum can be set right after a receive. */
    if (until_ms >= message->received_ms + LEDGER_VISIBILITY_MS_MAX + 1000) {
        return STATUS_LIMIT;
    }
    message->has_own_timeout = held_ms == 0;
    emit_visible(part, message->ref.id, until_ms, false);
    return STATUS_OK;
}

static enum status settle_one(const struct run *run, const Weir__QueueSettle *settle,
                              const Weir__QueueSettle__Entry *entry)
{
    struct part *part = run->part;
    struct message *message = message_of(part, settle, entry);
    if (settle->action == WEIR__QUEUE_SETTLE__ACTION__CHANGE_VISIBILITY) {
        return change_visibility(run, message, entry, settle->held_ms);
    }
    if (message == NULL) {
        return STATUS_OK;
    }
    struct source source = source_open(message);
    if (settle->action == WEIR__QUEUE_SETTLE__ACTION__DELETE) {
        if (is_fifo(part) &&
            (message->state != MESSAGE_IN_FLIGHT || !is_newest(message, entry->receipt))) {
            return STATUS_EXPIRED;
        }
        emit_gone(part, &source, GONE_DELETED);
    } else if (settle->action == WEIR__QUEUE_SETTLE__ACTION__RESTORE) {
        source.ref.receives = 0;
        emit_aside(part, &source, PLACE_MAIN);
    } else if (is_newest(message, entry->receipt) &&
               !has_own_timeout(part, message, settle->held_ms)) {
        bool hides = settle->held_ms != 0 && entry->visibility_ms != 0 &&
                     message->state == MESSAGE_IN_FLIGHT;
        uint64_t at_once_ms = receive_is_tentative(message) && !settle->confirms ? LONG_AGO_MS : 0;
        emit_visible(part, message->ref.id,
                     hides ? part->ledger->now_ms + entry->visibility_ms : at_once_ms, true);
        /* At once, since the limit may change. A new leader leaves it to the next receive. */
        if (settle->confirms && message->awaits_confirmation) {
            source = source_open(message);
            (void)emit_dead_letter(run, &source);
        }
    }
    return STATUS_OK;
}

enum status handle_queue_settle(struct run *run)
{
    const Weir__QueueSettle *settle = (const Weir__QueueSettle *)run->call->request;
    if (settle->n_entries == 0 || settle->n_entries > LEDGER_ENTRIES_MAX) {
        return reject(run, STATUS_INVALID, "a request must have 1 to 1,000 receipts");
    }
    if ((unsigned)settle->action > WEIR__QUEUE_SETTLE__ACTION__UNDO_RECEIVE ||
        (settle->action == WEIR__QUEUE_SETTLE__ACTION__RESTORE && !settle->dead) ||
        (settle->dead && !is_over_stream(run->part))) {
        return reject(run, STATUS_INVALID, "the action does not apply to these receipts");
    }
    Weir__QueueSettleReply *reply = reply_create(run, &weir__queue_settle_reply__descriptor);
    uint32_t *statuses = arena_take(run->call->arena, settle->n_entries * sizeof(*statuses));
    if (reply == NULL || statuses == NULL) {
        return STATUS_NO_MEMORY;
    }
    for (size_t i = 0; i < settle->n_entries; i++) {
        statuses[i] = settle_one(run, settle, settle->entries[i]);
    }
    reply->statuses = statuses;
    reply->n_statuses = settle->n_entries;
    return STATUS_OK;
}

enum status handle_queue_order(struct run *run)
{
    const Weir__QueueOrder *order = (const Weir__QueueOrder *)run->call->request;
    const struct ledger_hooks *hooks = &run->ledger->hooks;
    if (order->action != WEIR__QUEUE_ORDER__ACTION__PURGE ||
        (order->token.len != 0 && order->token.len != LEDGER_TOKEN_BYTES)) {
        return reject(run, STATUS_INVALID, "the order is unknown, or its token is malformed");
    }
    if (is_over_stream(run->part)) {
        return reject(run, STATUS_INVALID, "a queue over a stream cannot be purged");
    }
    if (run->call->original_count == 0) {
        emit_open(run->part);
        if (order->token.len != 0) {
            hooks->begin_call(hooks->context, order->token.data, 1);
        }
        emit_record(run->part, KIND_PURGE, NULL);
    }
    return STATUS_OK;
}
