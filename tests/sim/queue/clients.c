/* Clients, each with its own front. A body is a number that no other message has. When the faults
 * end, producers stop and consumers delete all that they get. Nobody polls: a missed wake-up leaves
 * messages behind. */
#include <stdio.h>

#include "broker/queue/router/pacer.h"
#include "tests/sim/queue/sim.h"

enum { NUMBER_TEXT_BYTES = 24, MONTH_S = 30 * 24 * 3600 };

struct producer {
    uint64_t queue, pause_us;
    char group[2];
    Weir__QueueSend send; /* the entries that no part has taken yet */
    Weir__QueueSend original;
    size_t layout;
    bool sends_old_message;
};

struct consumers {
    const struct sim_part *part;
    struct pacer pacer;
    uint32_t idle;
    uint64_t work_us;
    bool dead; /* they take the built-in dead letters */
};

/* The caller sets the message's target to the request's. */
static struct request *request_new(struct sim *sim, const struct sim_part *part,
                                   enum ledger_method method, const ProtobufCMessage *message)
{
    struct request *request = sim_take(sim, sizeof(*request));
    *request = (struct request){
        .method = method, .message = message, .target = part->target, .from = CLIENTS};
    request->target.row_version = newest_row(sim, part->target.queue)->version;
    return request;
}

static ProtobufCBinaryData unique_bytes(struct sim *sim)
{
    uint8_t *data = sim_take(sim, LEDGER_TOKEN_BYTES);
    put_u64(data, ++sim->unique);
    return (ProtobufCBinaryData){.len = LEDGER_TOKEN_BYTES, .data = data};
}

/* ---- producers ---- */

static void on_send_reply(struct sim *sim, void *context, const ProtobufCMessage *reply);

static void send_to_layout(struct sim *sim, struct producer *p)
{
    const Weir__QueueRow *row = newest_row(sim, p->queue);
    REQUIRE(sim, p->layout < row->n_layouts, "M13: a part of the newest layout is closed");
    const Weir__QueueLayout *layout = row->layouts[p->layout];
    uint64_t hash = p->queue == FIFO ? queue_group_hash(bytes_of_string(p->group)) : sim->unique;
    Weir__QueueSend *send = sim_take(sim, sizeof(*send));
    struct request *request = request_new(
        sim, &sim->parts[layout->parts[hash % layout->n_parts]->id], LEDGER_SEND, &send->base);
    *send = p->send;
    send->target = &request->target;
    send->token = unique_bytes(sim); /* each part sees another, as in broker/queue/leader/calls.c */
    request->token = sim->unique;
    request->on_reply = on_send_reply;
    request->context = p;
    request_start(sim, request);
}

static Weir__QueueSend__Entry *entry_new(struct sim *sim, struct producer *p)
{
    Weir__QueueSend__Entry *entry = sim_take(sim, sizeof(*entry));
    weir__queue_send__entry__init(entry);
    entry->body = unique_bytes(sim);
    entry->group = p->group;
    entry->delay_ms = chance(sim->w, p->queue == FIFO ? 20 : 300) ? draw(sim->w, 1, 800) : 0;
    if (p->queue == FIFO) {
        entry->deduplication_id = sim_take(sim, NUMBER_TEXT_BYTES);
        snprintf(entry->deduplication_id, NUMBER_TEXT_BYTES, "%" PRIu64, sim->unique);
    } else if (p->sends_old_message) { /* it stays, and must not keep the log (M9) */
        p->sends_old_message = false;
        entry->delay_ms = MONTH_S * UINT64_C(1000);
    }
    return entry;
}

static void on_produce(struct sim *sim, void *context)
{
    struct producer *p = context;
    if (sim->w->healing) {
        return;
    }
    bool repeats = p->queue == FIFO && p->original.n_entries > 0 && chance(sim->w, 300);
    if (!repeats) {
        weir__queue_send__init(&p->original);
        p->original.entries = sim_take(sim, CALL_ENTRIES_MAX * sizeof(Weir__QueueSend__Entry *));
        for (uint64_t n = draw(sim->w, 1, CALL_ENTRIES_MAX); n > 0; n--) {
            p->original.entries[p->original.n_entries++] = entry_new(sim, p);
        }
    }
    p->send = p->original;
    bool asks_parents = p->queue == FIFO && !MUTANT(PARENT_NOT_ASKED); /* M13 */
    p->layout = asks_parents ? 0 : newest_row(sim, p->queue)->n_layouts - 1;
    send_to_layout(sim, p);
}

static void on_send_reply(struct sim *sim, void *context, const ProtobufCMessage *reply)
{
    struct producer *p = context;
    const Weir__QueueSendReply *sent = (const Weir__QueueSendReply *)reply;
    Weir__QueueSend__Entry **entries = p->send.entries;
    p->send.entries = sim_take(sim, CALL_ENTRIES_MAX * sizeof(Weir__QueueSend__Entry *));
    p->send.n_entries = 0;
    for (size_t i = 0; i < sent->n_results; i++) {
        if (sent->results[i]->status == STATUS_SEALED) {
            p->send.entries[p->send.n_entries++] = entries[i];
        }
    }
    if (p->send.n_entries > 0) {
        p->layout++;
        send_to_layout(sim, p);
    } else {
        sim_after(sim, draw_exponential(sim->w, p->pause_us), CLIENTS, on_produce, p);
    }
}

/* ---- consumers ---- */

static void consume(struct sim *sim, void *context);

static void on_settle_due(struct sim *sim, void *context)
{
    request_start(sim, context);
}

static Weir__QueueSettle__Action choose_action(struct sim *sim, const struct consumers *c)
{
    return sim_fault(sim, 350)              ? WEIR__QUEUE_SETTLE__ACTION__CHANGE_VISIBILITY
           : sim_fault(sim, 100)            ? WEIR__QUEUE_SETTLE__ACTION__UNDO_RECEIVE
           : c->dead && sim_fault(sim, 500) ? WEIR__QUEUE_SETTLE__ACTION__RESTORE
                                            : WEIR__QUEUE_SETTLE__ACTION__DELETE;
}

static void settle_later(struct sim *sim, const struct consumers *c,
                         Weir__QueueMessage *const *messages, size_t count)
{
    Weir__QueueSettle *settle = sim_take(sim, sizeof(*settle));
    struct request *request = request_new(sim, c->part, LEDGER_SETTLE, &settle->base);
    weir__queue_settle__init(settle);
    settle->target = &request->target;
    settle->action = choose_action(sim, c);
    settle->confirms = messages[0]->receive_count == 0 && chance(sim->w, 700);
    settle->action = settle->confirms ? WEIR__QUEUE_SETTLE__ACTION__UNDO_RECEIVE : settle->action;
    settle->dead = c->dead;
    settle->entries = sim_take(sim, count * sizeof(Weir__QueueSettle__Entry *));
    for (size_t i = 0; i < count; i++) {
        Weir__QueueSettle__Entry *entry = sim_take(sim, sizeof(*entry));
        weir__queue_settle__entry__init(entry);
        entry->id = messages[i]->id;
        entry->shard = messages[i]->shard;
        entry->receipt = messages[i]->receipt;
        entry->visibility_ms = chance(sim->w, 600) ? 0 : (uint32_t)draw(sim->w, 1, 1000);
        settle->entries[settle->n_entries++] = entry;
    }
    uint64_t delay_us = sim_fault(sim, 300) ? draw_exponential(sim->w, 100 * MS) : 0;
    sim_after(sim, delay_us, CLIENTS, on_settle_due, request);
}

static void on_consumer_idle(struct sim *sim, void *context)
{
    ((struct consumers *)context)->idle++;
    consume(sim, context);
}

static void on_receive_reply(struct sim *sim, void *context, const ProtobufCMessage *reply)
{
    struct consumers *c = context;
    const Weir__QueueReceiveReply *got = (const Weir__QueueReceiveReply *)reply;
    for (size_t i = 0; i < got->n_messages;) {
        size_t count = draw(sim->w, 1, got->n_messages - i);
        if (!sim_fault(sim, 150)) {
            settle_later(sim, c, &got->messages[i], count);
        }
        i += count;
    }
    pacer_on_receive(&c->pacer, now_ms(sim->w), got->n_messages > 0, got->more);
    bool works = got->n_messages > 0 && !sim->w->healing;
    sim_after(sim, works ? draw(sim->w, 0, c->work_us) : 0, CLIENTS, on_consumer_idle, c);
    consume(sim, c);
}

static void on_wait_reply(struct sim *sim, void *context, const ProtobufCMessage *reply)
{
    struct consumers *c = context;
    bool is_ready = ((const Weir__QueueWaitReply *)reply)->ready;
    pacer_on_wait(&c->pacer, now_ms(sim->w), is_ready ? PACER_READY : PACER_TIMED_OUT);
    consume(sim, c);
}

static struct request *receive_new(struct sim *sim, const struct consumers *c)
{
    Weir__QueueReceive *receive = sim_take(sim, sizeof(*receive));
    struct request *request = request_new(sim, c->part, LEDGER_RECEIVE, &receive->base);
    weir__queue_receive__init(receive);
    receive->target = &request->target;
    receive->max_messages = (uint32_t)draw(sim->w, 1, CALL_ENTRIES_MAX);
    receive->max_bytes = sim_fault(sim, 100) ? (uint32_t)draw(sim->w, 1, 40) : 0;
    receive->visibility_ms = sim->w->healing      ? 1000
                             : sim_fault(sim, 30) ? 0
                                                  : (uint32_t)draw(sim->w, 1, 400);
    receive->attempt = unique_bytes(sim);
    receive->dead = c->dead;
    receive->is_tentative = receive->visibility_ms % 3 == 0;
    request->on_reply = on_receive_reply;
    return request;
}

static struct request *wait_new(struct sim *sim, const struct consumers *c)
{
    Weir__QueueWait *wait = sim_take(sim, sizeof(*wait));
    struct request *request = request_new(sim, c->part, LEDGER_WAIT, &wait->base);
    weir__queue_wait__init(wait);
    wait->target = &request->target;
    wait->wait_ms = sim_fault(sim, 100) ? 50 : UINT32_MAX;
    wait->dead = c->dead;
    request->on_reply = on_wait_reply;
    return request;
}

static void consume(struct sim *sim, void *context)
{
    struct consumers *c = context;
    while (c->idle > 0) {
        enum pacer_action action = pacer_next(&c->pacer, now_ms(sim->w));
        if (action == PACER_PAUSE) {
            sim_after(sim, c->pacer.resume_ms * MS - sim->w->now_us, CLIENTS, consume, c);
        }
        if (action == PACER_PAUSE || action == PACER_NOTHING) {
            return;
        }
        struct request *request = action == PACER_RECEIVE ? receive_new(sim, c) : wait_new(sim, c);
        c->idle -= action == PACER_RECEIVE;
        request->context = c;
        request_start(sim, request);
    }
}

void consumers_start(struct sim *sim, const struct sim_part *part)
{
    bool has_dead = part->target.queue == OVER_STREAM;
    for (uint64_t n = draw(sim->w, 1, 2) + has_dead; n > 0; n--) {
        struct consumers *c = sim_take(sim, sizeof(*c));
        *c = (struct consumers){.part = part, .pacer = PACER_INIT, .dead = has_dead && n == 1};
        c->idle = (uint32_t)draw(sim->w, 1, 2);
        c->work_us = chance(sim->w, 400) ? 600 * MS : 20 * MS;
        sim_after(sim, draw_exponential(sim->w, c->work_us), CLIENTS, consume, c);
    }
}

/* ---- the operator ---- */

static void purge(struct sim *sim, const struct sim_part *part)
{
    Weir__QueueOrder *order = sim_take(sim, sizeof(*order));
    struct request *request = request_new(sim, part, LEDGER_ORDER, &order->base);
    weir__queue_order__init(order);
    order->target = &request->target;
    order->action = WEIR__QUEUE_ORDER__ACTION__PURGE;
    order->token = unique_bytes(sim);
    request->token = sim->unique;
    request_start(sim, request);
}

static void count(struct sim *sim, const struct sim_part *part)
{
    Weir__QueueLook *look = sim_take(sim, sizeof(*look));
    struct request *request = request_new(sim, part, LEDGER_LOOK, &look->base);
    weir__queue_look__init(look);
    look->target = &request->target;
    look->details = chance(sim->w, 300);
    request_start(sim, request);
}

static void on_operate(struct sim *sim, void *context)
{
    if (!sim->w->healing) {
        const struct sim_part *part = &sim->parts[draw(sim->w, 1, sim->part_count)];
        (part->target.queue != OVER_STREAM && chance(sim->w, 8) ? purge : count)(sim, part);
        sim_after(sim, draw_exponential(sim->w, 50 * MS), CLIENTS, on_operate, context);
    }
}

void clients_start(struct sim *sim)
{
    static const struct producer producers[] = {
        {.queue = STANDARD, .sends_old_message = true},
        {.queue = STANDARD, .group = "x"},
        {.queue = STANDARD, .group = "y"},
        {.queue = FIFO, .group = "a"},
        {.queue = FIFO, .group = "b"},
        {.queue = FIFO, .group = "c"},
    };
    for (size_t i = 0; i < sizeof(producers) / sizeof(*producers); i++) {
        struct producer *p = sim_take(sim, sizeof(*p));
        *p = producers[i];
        p->pause_us = draw(sim->w, 20, 200) * MS;
        on_produce(sim, p);
    }
    on_operate(sim, NULL);
}
