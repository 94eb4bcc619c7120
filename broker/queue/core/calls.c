/* The way of a call: run, perhaps parked and run again, then held until its reply is true for every
 * later leader (M3, M4). */
#include "broker/queue/core/leader.h"
#include "proto/schema/queue_target.h"

enum { PARKED_MS_MAX = 5000 };

static const struct {
    const ProtobufCMessageDescriptor *type;
    enum status (*handle)(struct run *run);
} methods[] = {
    [LEDGER_SEND] = {&weir__queue_send__descriptor, handle_queue_send},
    [LEDGER_RECEIVE] = {&weir__queue_receive__descriptor, handle_queue_receive},
    [LEDGER_SETTLE] = {&weir__queue_settle__descriptor, handle_queue_settle},
    [LEDGER_WAIT] = {&weir__queue_wait__descriptor, NULL},
    [LEDGER_LOOK] = {&weir__queue_look__descriptor, handle_queue_look},
    [LEDGER_ORDER] = {&weir__queue_order__descriptor, handle_queue_order},
};

void call_complete(struct ledger *ledger, struct ledger_call *call, enum status status,
                   const char *reason)
{
    list_remove(&call->node);
    ledger->hooks.reply(ledger->hooks.context, call, status,
                        status == STATUS_OK ? call->reply : NULL,
                        reason != NULL ? reason : status_text(status));
}

void calls_reply_when_safe(struct ledger *ledger)
{
    while (!list_empty(&ledger->uncommitted)) {
        struct ledger_call *call = CONTAINER_OF(ledger->uncommitted.next, struct ledger_call, node);
        if (call->end > ledger->commit) {
            break;
        }
        call_complete(ledger, call, STATUS_OK, NULL);
    }
    while (!list_empty(&ledger->unconfirmed)) {
        struct ledger_call *call = CONTAINER_OF(ledger->unconfirmed.next, struct ledger_call, node);
        /* The commit of a record that was appended after the call confirms us, too. */
        bool is_confirmed = call->round <= ledger->confirmed_round || call->end < ledger->commit ||
                            MUTANT(IDLE_ANSWER_UNCONFIRMED);
        if (!is_confirmed || (call->end > ledger->commit && !MUTANT(IDLE_ANSWER_UNCOMMITTED))) {
            break;
        }
        call_complete(ledger, call, STATUS_OK, NULL);
    }
}

static void hold(struct ledger *ledger, struct ledger_call *call, bool wrote)
{
    call->end = ledger->end;
    if (!wrote) {
        call->round = ledger->asked_round + 1;
        list_push(&ledger->unconfirmed, &call->node);
        if (MUTANT(IDLE_ANSWER_UNCONFIRMED)) {
            calls_reply_when_safe(ledger);
        }
    } else if ((MUTANT(SEND_ANSWERED_EARLY) && call->method == LEDGER_SEND) ||
               (MUTANT(RECEIVE_ANSWERED_EARLY) && call->method == LEDGER_RECEIVE) ||
               (MUTANT(DELETE_ANSWERED_EARLY) && call->method == LEDGER_SETTLE)) {
        call_complete(ledger, call, STATUS_OK, NULL);
    } else {
        list_push(&ledger->uncommitted, &call->node);
    }
}

static void park(struct ledger *ledger, struct ledger_call *call)
{
    call->started_ms = min_u64(call->started_ms, ledger->now_ms);
    if (ledger->now_ms >= call->started_ms + PARKED_MS_MAX) {
        call_complete(ledger, call, STATUS_UNAVAILABLE, "the ledger could not be read in time");
        return;
    }
    if (list_empty(&ledger->parked)) {
        ledger->parked_ms = ledger->now_ms;
    }
    list_push(&ledger->parked, &call->node);
}

static void run_call(struct ledger *ledger, struct ledger_call *call, bool is_new)
{
    const Weir__QueueTarget *target = queue_target_of(call->request);
    uint64_t end = ledger->end;
    struct run run = {.call = call, .ledger = ledger};
    enum status status;
    run.part = part_obtain(ledger, target->queue, target->part, &run.row);
    if (run.part == NULL) {
        status = reject(&run, STATUS_UNAVAILABLE, "the leader has no row that lists the part");
    } else if (call->method == LEDGER_WAIT) {
        wait_register(&run);
        return;
    } else {
        run.part->counters.calls += is_new;
        status = methods[call->method].handle(&run);
    }
    emit_flush(ledger);
    if (has_failed(ledger)) {
        call_complete(ledger, call, STATUS_NOT_LEADER, "the ledger has stopped");
    } else if (call->arena->failed) {
        call_complete(ledger, call, STATUS_NO_MEMORY, NULL);
    } else if (status == STATUS_MORE) {
        park(ledger, call);
    } else if (status != STATUS_OK || run.promises_nothing) {
        call_complete(ledger, call, status, run.reason);
    } else {
        hold(ledger, call, ledger->end > end);
    }
}

void ledger_call(struct ledger *ledger, uint64_t now_ms, struct ledger_call *call)
{
    enter_ledger(ledger, now_ms);
    CHECK(call->request->descriptor == methods[call->method].type);
    list_init(&call->node);
    call->started_ms = now_ms;
    call->reply = NULL;
    call->awaits_transfer = false;
    if (queue_target_of(call->request) == NULL) {
        call_complete(ledger, call, STATUS_INVALID, "the request has no target");
    } else {
        run_call(ledger, call, true);
    }
    leave_ledger(ledger);
}

void ledger_cancel(struct ledger *ledger, struct ledger_call *call)
{
    enter_ledger(ledger, ledger->now_ms);
    CHECK(!list_empty(&call->node));
    if (call->method == LEDGER_WAIT) {
        wait_forget(ledger, call);
    }
    list_remove(&call->node);
    leave_ledger(ledger);
}

uint64_t calls_attend(struct ledger *ledger)
{
    if (ledger->retries_parked ||
        time_after(ledger, ledger->parked_ms, retry_ms(ledger)) <= ledger->now_ms) {
        struct list calls;
        list_move(&calls, &ledger->parked);
        ledger->retries_parked = false;
        while (!list_empty(&calls)) {
            run_call(ledger, CONTAINER_OF(list_pop(&calls), struct ledger_call, node), false);
        }
    }
    if (!list_empty(&ledger->unconfirmed)) {
        const struct ledger_call *last =
            CONTAINER_OF(ledger->unconfirmed.prev, struct ledger_call, node);
        if (last->round > ledger->asked_round && last->end == ledger->end) {
            ledger->hooks.confirm(ledger->hooks.context, ++ledger->asked_round);
        }
    }
    return list_empty(&ledger->parked) ? NEVER
           : ledger->retries_parked    ? ledger->now_ms
                                       : ledger->parked_ms + retry_ms(ledger);
}

/* ---- replies ---- */

void *reply_create(struct run *run, const ProtobufCMessageDescriptor *type)
{
    struct ledger_call *call = run->call;
    if (call->reply == NULL) { /* else it is that of an earlier run */
        call->reply = arena_take(call->arena, type->sizeof_message);
    }
    if (call->reply != NULL) {
        protobuf_c_message_init(type, call->reply);
    }
    return call->reply;
}

char *arena_text_of(struct arena *arena, struct bytes bytes)
{
    char *text = (char *)arena_take_bytes(arena, bytes.size + 1);
    if (text == NULL) {
        return NULL;
    }
    if (bytes.size > 0) {
        memcpy(text, bytes.data, bytes.size);
    }
    text[bytes.size] = '\0';
    return text;
}

ProtobufCBinaryData arena_binary_of(struct arena *arena, struct bytes bytes)
{
    return (ProtobufCBinaryData){.len = bytes.size, .data = (uint8_t *)arena_text_of(arena, bytes)};
}

bool harvest_has_room(const struct harvest *harvest, const struct content *content)
{
    return harvest->count == 0 ||
           (harvest->count < harvest->max &&
            harvest->bytes + content->body.size + content->metadata.size <= harvest->max_bytes);
}

static void copy_content(struct arena *arena, const struct content *content, Weir__QueueMessage *to)
{
    to->body = arena_binary_of(arena, content->body);
    if (content->metadata.size > 0) {
        to->metadata = arena_binary_of(arena, content->metadata);
    }
    if (content->group.size > 0) {
        to->group = arena_text_of(arena, content->group);
    }
    if (content->deduplication_id.size > 0) {
        to->deduplication_id = arena_text_of(arena, content->deduplication_id);
    }
    to->origin = content->origin.size > 0 ? arena_take(arena, sizeof(*to->origin)) : NULL;
    if (to->origin != NULL) {
        struct bytes name;
        origin_decode(content->origin, to->origin, &name);
        to->origin->source_name = arena_text_of(arena, name);
        to->first_receive_ms = to->origin->first_receive_ms;
    }
}

Weir__QueueMessage *harvest_add(struct run *run, struct harvest *harvest, const struct ref *ref,
                                const struct message *open, const struct content *content)
{
    struct arena *arena = run->call->arena;
    CHECK(harvest->count < harvest->max);
    if (harvest->messages == NULL) {
        harvest->messages = arena_take(arena, harvest->max * sizeof(*harvest->messages));
    }
    Weir__QueueMessage *message = arena_take(arena, sizeof(*message));
    if (message == NULL || harvest->messages == NULL) {
        return NULL;
    }
    weir__queue_message__init(message);
    copy_content(arena, content, message);
    message->id = is_over_stream(run->part) ? ref->location : ref->id;
    message->shard = is_over_stream(run->part) ? (uint32_t)ref->group : 0;
    message->sent_ms = ref->sent_ms;
    message->receive_count = ref->receives;
    if (open != NULL && message->first_receive_ms == 0) {
        message->first_receive_ms = open->first_ms;
    }
    harvest->messages[harvest->count++] = message;
    harvest->bytes += content->body.size + content->metadata.size;
    return arena->failed ? NULL : message;
}
