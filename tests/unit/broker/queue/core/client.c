/* The calls of rig.h. */
#include "tests/unit/broker/queue/core/rig.h"

static uint8_t token[LEDGER_TOKEN_BYTES] = {1};

static void *take(size_t size)
{
    void *memory = arena_take(&rig.arena, size);
    CHECK(memory != NULL);
    return memory;
}

static char *copy(const void *text, size_t size)
{
    char *to = take(size + 1);
    return size > 0 ? memcpy(to, text, size) : to;
}

static uint32_t visibility_of(struct with with)
{
    return with.visibility_ms == 0         ? 30 * SECOND
           : with.visibility_ms == AT_ONCE ? 0
                                           : (uint32_t)with.visibility_ms;
}

static const struct rig_call *succeeded(const struct rig_call *call)
{
    CHECK(call->is_done);
    CHECK(call->status == STATUS_OK);
    return call;
}

struct rig_call *rig_send(struct with with)
{
    Weir__QueueSend *send = rig_request(&weir__queue_send__descriptor, with.part);
    bool is_fifo = rig_queue(with.part)->row.kind == WEIR__QUEUE_ROW__KIND__FIFO;
    Weir__QueueSettings *settings = &rig_queue(with.part)->settings;
    if (is_fifo && settings->delay_s < with.delay_ms / SECOND) {
        settings->delay_s = (uint32_t)(with.delay_ms / SECOND);
    }
    send->token = (ProtobufCBinaryData){.len = sizeof(token), .data = token};
    send->entries = take((strlen(with.words) / 2 + 1) * sizeof(*send->entries));
    for (const char *at = with.words; *at != '\0'; at += *at == ' ') {
        Weir__QueueSend__Entry *entry = send->entries[send->n_entries++] = take(sizeof(*entry));
        size_t size = strcspn(at, " ");
        char *word = copy(at, size);
        weir__queue_send__entry__init(entry);
        entry->body = (ProtobufCBinaryData){.len = size, .data = (uint8_t *)word};
        entry->delay_ms = with.delay_ms;
        entry->group = with.group ? copy(with.group, strlen(with.group)) : copy(word, is_fifo);
        if (is_fifo) {
            entry->deduplication_id = with.id != NULL ? copy(with.id, strlen(with.id)) : word;
        }
        at += size;
    }
    return rig_call(LEDGER_SEND, send, with.is_retry);
}

struct rig_call *rig_receive(struct with with)
{
    Weir__QueueReceive *receive = rig_request(&weir__queue_receive__descriptor, with.part);
    receive->max_messages = with.max != 0 ? with.max : 10;
    receive->is_tentative = with.is_tentative;
    receive->may_yield = with.may_yield;
    receive->max_bytes = with.max_bytes;
    receive->visibility_ms = visibility_of(with);
    receive->dead = with.dead;
    receive->attempt = (ProtobufCBinaryData){.len = 16, .data = take(16)};
    put_u64(receive->attempt.data, with.attempt);
    put_u64(receive->attempt.data + 8, with.attempt != 0 ? 0 : ++rig.attempts);
    return rig_call(LEDGER_RECEIVE, receive, false);
}

struct rig_call *rig_settle(Weir__QueueSettle__Action action, Weir__QueueMessage *const *messages,
                            size_t count, struct with with)
{
    Weir__QueueSettle *settle = rig_request(&weir__queue_settle__descriptor, with.part);
    settle->action = action;
    settle->dead = with.dead;
    settle->confirms = with.confirms;
    settle->entries = take((count + 1) * sizeof(*settle->entries));
    settle->n_entries = count;
    for (size_t i = 0; i < count; i++) {
        Weir__QueueSettle__Entry *entry = settle->entries[i] = take(sizeof(*entry));
        weir__queue_settle__entry__init(entry);
        entry->id = messages[i]->id;
        entry->shard = messages[i]->shard;
        entry->receipt = messages[i]->receipt;
        entry->visibility_ms = visibility_of(with);
    }
    return rig_call(LEDGER_SETTLE, settle, false);
}

struct rig_call *rig_wait(struct with with)
{
    Weir__QueueWait *wait = rig_request(&weir__queue_wait__descriptor, with.part);
    wait->wait_ms = MINUTE;
    wait->dead = with.dead;
    return rig_call(LEDGER_WAIT, wait, false);
}

struct rig_call *rig_purge(struct with with)
{
    Weir__QueueOrder *order = rig_request(&weir__queue_order__descriptor, with.part);
    order->action = WEIR__QUEUE_ORDER__ACTION__PURGE;
    order->token = (ProtobufCBinaryData){.len = sizeof(token), .data = token};
    return rig_call(LEDGER_ORDER, order, with.is_retry);
}

Weir__QueueCounts *rig_counts(uint64_t part)
{
    Weir__QueueLook *look = rig_request(&weir__queue_look__descriptor, part);
    look->details = true;
    return succeeded(rig_call(LEDGER_LOOK, look, false))->look->counts;
}

Weir__QueueMessage *rig_show(uint64_t part, uint32_t shard, uint64_t id)
{
    Weir__QueueLook *look = rig_request(&weir__queue_look__descriptor, part);
    look->what = WEIR__QUEUE_LOOK__WHAT__SHOW;
    look->shard = shard;
    look->id = id;
    const Weir__QueueLookReply *reply = succeeded(rig_call(LEDGER_LOOK, look, false))->look;
    return reply->n_messages > 0 ? reply->messages[0] : NULL;
}

static void add_bodies(struct buf *text, Weir__QueueMessage *const *messages, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        CHECK(buf_append(text, " ", text->size > 0) == STATUS_OK);
        CHECK(buf_append(text, messages[i]->body.data, messages[i]->body.len) == STATUS_OK);
    }
}

static const char *finish(struct buf *text)
{
    const char *result = copy(text->data, text->size);
    buf_release(text);
    return result;
}

const char *rig_bodies(const struct rig_call *receive)
{
    struct buf text = {0};
    const Weir__QueueReceiveReply *reply = succeeded(receive)->receive;
    add_bodies(&text, reply->messages, reply->n_messages);
    return finish(&text);
}

const char *rig_list(Weir__QueueLook__What what, struct with with)
{
    struct buf text = {0};
    Weir__QueueLook *look = rig_request(&weir__queue_look__descriptor, with.part);
    look->what = what;
    look->state = with.state;
    look->group = copy(with.group, with.group != NULL ? strlen(with.group) : 0);
    look->max_messages = with.max != 0 ? with.max : 10;
    look->since_ms = with.since_ms;
    look->until_ms = with.until_ms;
    do {
        const Weir__QueueLookReply *reply = succeeded(rig_call(LEDGER_LOOK, look, false))->look;
        add_bodies(&text, reply->messages, reply->n_messages);
        look->cursor = reply->cursor;
    } while (look->cursor.len > 0);
    return finish(&text);
}

const char *rig_drain(uint64_t part)
{
    struct buf text = {0};
    for (;;) {
        const struct rig_call *call = RECEIVE(part);
        while (!call->is_done) { /* it asks an older part */
            rig_pass(10);
        }
        const Weir__QueueReceiveReply *reply = succeeded(call)->receive;
        if (reply->n_messages == 0) {
            return finish(&text);
        }
        add_bodies(&text, reply->messages, reply->n_messages);
        (void)succeeded(rig_settle(WEIR__QUEUE_SETTLE__ACTION__DELETE, reply->messages,
                                   reply->n_messages, WITH(part)));
    }
}

const char *rig_count_text(uint64_t part)
{
    const Weir__QueueCounts *counts = rig_counts(part);
    struct bytes text = arena_format(&rig.arena, "%u %u %u %u", (unsigned)counts->visible,
                                     (unsigned)counts->in_flight, (unsigned)counts->delayed,
                                     (unsigned)counts->dead);
    return (const char *)text.data;
}

struct ledger_part rig_part(uint64_t part)
{
    struct ledger_part found;
    CHECK(ledger_find_part(rig.ledger, part, &found));
    return found;
}

struct ledger_stats rig_stats(void)
{
    struct ledger_stats stats;
    ledger_stats(rig.ledger, &stats);
    return stats;
}
