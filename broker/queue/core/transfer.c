/* Messages on their way to another queue: LEAVE here, SEND there, GONE here, each committed before
 * the next (M10), in the order of their numbers and one request at a time to each queue (M11). */
#include "broker/queue/core/leader.h"

enum { TRANSFER_BYTES = 1024 * 1024 };

/* The request that is under way to a queue, or the pause after one. */
struct outbound {
    struct outbound *next;
    uint64_t queue;
    uint64_t cookie;    /* 0: it has ended */
    uint64_t failed_ms; /* 0: no pause follows */
    size_t count;
    struct {
        uint64_t id, number;
    } messages[];
};

struct shipment {
    struct part *part;
    struct arena arena;
    Weir__QueueSend send;
    struct outbound *outbound;
    size_t max, bytes;
    uint32_t misses;
};

/* A FIFO message tries the layouts from the oldest on, as a send does (M13). Every message of a
 * group then takes the same way, so none overtakes another. */
bool aim_at(const struct part *part, const Weir__QueueRow *target, const struct ref *ref,
            uint32_t from_layout, struct aim *out)
{
    if (target == NULL || target->kind != part->kind || target->n_layouts == 0) {
        return false;
    }
    for (size_t i = is_fifo(part) ? 0 : target->n_layouts - 1; i < target->n_layouts; i++) {
        const Weir__QueueLayout *layout = target->layouts[i];
        if (layout->number >= from_layout && layout->n_parts > 0) {
            uint64_t hash = is_fifo(part) ? ref->group : idmap_mix(part->ledger->now_ms);
            const Weir__QueuePart *chosen = layout->parts[hash % layout->n_parts];
            *out = (struct aim){.queue = target->id,
                                .part = chosen->id,
                                .ledger = chosen->ledger,
                                .row_version = target->version,
                                .since_ms = part->ledger->now_ms,
                                .layout = layout->number};
            return true;
        }
    }
    return false;
}

static uint64_t number_of(const struct message *message)
{
    return message->holder->node.key << TRANSFER_INDEX_BITS | message->rank;
}

uint64_t transfer_number(const struct transfer *transfer)
{
    const struct list *messages = &transfer->holder.messages;
    return list_empty(messages)
               ? 0
               : number_of(CONTAINER_OF(messages->next, struct message, holder_node));
}

static void describe_dead_letter(const struct part *part, const struct message *message,
                                 const struct content *content, Weir__QueueOrigin *origin)
{
    struct bytes earlier_source;
    origin_decode(content->origin, origin, &earlier_source);
    if (origin->part == 0) {
        origin->part = part->node.key;
        origin->id = message->ref.id;
    }
    if (origin->first_receive_ms == 0) {
        origin->first_receive_ms = message->first_ms;
    }
    origin->sent_ms = is_fifo(part) ? 0 : ref_born_ms(&message->ref);
    origin->receive_count = message->ref.receives;
    origin->source_queue = part->queue;
    origin->source_name = part->name;
}

/* false: the shipment takes no more. After a miss it only reads ahead. */
static bool add_message(struct shipment *s, const struct message *message, const struct aim *aim)
{
    struct content content;
    size_t count = s->send.n_entries;
    if (count == s->max || (count > 0 && s->bytes + message->ref.size > TRANSFER_BYTES)) {
        return false;
    }
    if (fetch_content(s->part, 0, &message->ref, &content) != STATUS_OK || s->misses > 0) {
        return s->misses++ < READ_AHEAD;
    }
    Weir__QueueSend__Entry *entry = arena_take(&s->arena, sizeof(*entry));
    Weir__QueueOrigin *origin = arena_take(&s->arena, sizeof(*origin));
    if (entry == NULL || origin == NULL) {
        return false;
    }
    weir__queue_send__entry__init(entry);
    entry->body = arena_binary_of(&s->arena, content.body);
    entry->metadata = keys_transfer_metadata(s->part, aim, &content, &s->arena);
    entry->group = arena_text_of(&s->arena, content.group);
    entry->deduplication_id = arena_text_of(&s->arena, content.deduplication_id);
    entry->number = number_of(message);
    entry->logged_ms = aim->since_ms;
    s->part->extras->shipped_ms = max_u64(s->part->extras->shipped_ms, aim->since_ms);
    if (!aim->redrive) {
        describe_dead_letter(s->part, message, &content, origin);
        entry->origin = origin;
    }
    s->outbound->messages[count].id = message->ref.id;
    s->outbound->messages[count].number = entry->number;
    s->send.entries[s->send.n_entries++] = entry;
    s->bytes += message->ref.size;
    return true;
}

static bool is_committed(const struct part *part, const struct transfer *transfer)
{
    return transfer->holder.node.key < part->ledger->commit || MUTANT(TRANSFER_UNCOMMITTED);
}

/* Marks are kept by each target part, so transfers to other parts can be passed over. */
static void gather(struct shipment *s, struct transfer *first)
{
    uint32_t passed = 0;
    for (struct list *at = &first->node; at != &s->part->transfers; at = at->next) {
        struct transfer *transfer = CONTAINER_OF(at, struct transfer, node);
        if (!is_committed(s->part, transfer)) {
            return;
        }
        if (transfer->aim.part != first->aim.part) {
            /* One to another layout may have an earlier message of a FIFO group. */
            if (++passed > LEDGER_ENTRIES_MAX || (transfer->aim.queue == first->aim.queue &&
                                                  transfer->aim.layout != first->aim.layout)) {
                return;
            }
            continue;
        }
        LIST_FOR_EACH (node, &transfer->holder.messages) {
            if (!add_message(s, CONTAINER_OF(node, struct message, holder_node), &transfer->aim)) {
                return;
            }
        }
    }
}

static void request(struct shipment *s, const struct aim *aim)
{
    struct ledger *ledger = s->part->ledger;
    uint8_t source[SOURCE_NAME_BYTES] = {0};
    put_u64(source, s->part->node.key);
    Weir__QueueTarget target;
    weir__queue_target__init(&target);
    target.queue = aim->queue;
    target.part = aim->part;
    target.ledger = aim->ledger;
    target.row_version = aim->row_version;
    Weir__QueueSend send = s->send;
    send.target = &target;
    /* The present also covers what a former leader has sent. */
    s->part->extras->shipped_ms = max_u64(s->part->extras->shipped_ms, ledger->now_ms);
    send.newest_ms = s->part->extras->shipped_ms;
    send.source = (ProtobufCBinaryData){.len = sizeof(source), .data = source};
    s->outbound->cookie = ++ledger->cookies;
    s->outbound->count = send.n_entries;
    ledger->hooks.request(ledger->hooks.context,
                          &(struct ledger_request){.from_part = s->part->node.key,
                                                   .cookie = s->outbound->cookie,
                                                   .method = LEDGER_SEND,
                                                   .target = &target,
                                                   .message = &send.base});
}

/* false: it stays as it is, and is sent again. */
static bool conclude(struct part *part, uint64_t id, uint64_t number, enum status status)
{
    const struct ledger_hooks *hooks = &part->ledger->hooks;
    const struct message *message = message_find(part, id);
    if (message == NULL || message->state != MESSAGE_LEAVING || number_of(message) != number) {
        return true; /* deleted or purged meanwhile */
    }
    const struct aim old = ((const struct transfer *)message->holder)->aim;
    const struct source source = source_open(message);
    struct aim aim;
    if (status == STATUS_OK) {
        emit_gone(part, &source, old.redrive ? GONE_REDRIVEN : GONE_DEAD_LETTER);
    } else if (status == STATUS_EXPIRED) {
        emit_visible(part, id, 0, false);
    } else if ((status == STATUS_SEALED || MUTANT(NEW_AIM_ON_TIMEOUT)) &&
               aim_at(part, hooks->row(hooks->context, old.queue), &message->ref,
                      old.layout + (status == STATUS_SEALED), &aim)) {
        aim.redrive = old.redrive;
        aim.since_ms = old.since_ms;
        emit_leave(part, &source, &aim);
    } else {
        return false;
    }
    return true;
}

/* false: nothing could be sent. */
static bool ship(struct part *part, struct transfer *first)
{
    struct shipment s = {.part = part,
                         .max = min_u64(part->open.count, part->ledger->options.transfer_messages)};
    weir__queue_send__init(&s.send);
    s.send.entries = arena_take(&s.arena, s.max * sizeof(*s.send.entries));
    s.outbound = malloc(sizeof(*s.outbound) + s.max * sizeof(*s.outbound->messages));
    if (allocated(part->ledger, s.outbound != NULL)) {
        *s.outbound = (struct outbound){.next = part->extras->outbound, .queue = first->aim.queue};
        part->extras->outbound = s.outbound;
    }
    if (s.send.entries != NULL && s.outbound != NULL) {
        gather(&s, first);
    }
    bool sends = s.outbound != NULL && s.send.n_entries > 0 && !s.arena.failed;
    if (sends) {
        request(&s, &first->aim);
        if (MUTANT(GONE_BEFORE_ARRIVAL)) {
            (void)conclude(part, s.outbound->messages[0].id, s.outbound->messages[0].number,
                           STATUS_OK);
        }
    }
    arena_release(&s.arena);
    return sends;
}

/* Returns when the next pause ends. */
static uint64_t forget_ended(struct part *part)
{
    const struct ledger *ledger = part->ledger;
    uint64_t next_ms = NEVER;
    for (struct outbound **link = &part->extras->outbound; *link != NULL;) {
        struct outbound *outbound = *link;
        uint64_t end_ms = outbound->cookie != 0
                              ? NEVER
                              : time_after(ledger, outbound->failed_ms, retry_ms(ledger));
        if (end_ms > ledger->now_ms) {
            next_ms = min_u64(next_ms, end_ms);
            link = &outbound->next;
        } else {
            *link = outbound->next;
            free(outbound);
            part->extras->attended_transfer = 0;
        }
    }
    return next_ms;
}

static bool is_busy(const struct part *part, uint64_t queue)
{
    const struct outbound *outbound = part->extras->outbound;
    while (outbound != NULL && outbound->queue != queue) {
        outbound = outbound->next;
    }
    return outbound != NULL;
}

uint64_t transfers_attend(struct part *part)
{
    uint64_t next_ms = forget_ended(part);
    struct list *at = &part->transfers;
    while (at->prev != &part->transfers &&
           CONTAINER_OF(at->prev, struct transfer, node)->holder.node.key >
               part->extras->attended_transfer) {
        at = at->prev;
    }
    at = MUTANT(TRANSFERS_OVERTAKE) ? part->transfers.prev : at;
    while (at != &part->transfers && !has_failed(part->ledger)) {
        struct transfer *transfer = CONTAINER_OF(at, struct transfer, node);
        at = at->next;
        if (!is_committed(part, transfer)) {
            return min_u64(next_ms, part_stall(part));
        }
        part->extras->attended_transfer = transfer->holder.node.key;
        if (!is_busy(part, transfer->aim.queue) && !ship(part, transfer)) {
            next_ms = min_u64(next_ms, part_stall(part));
        }
    }
    return next_ms;
}

void transfers_on_reply(struct part *part, uint64_t cookie, enum status status,
                        const ProtobufCMessage *reply)
{
    struct outbound *outbound = part->extras->outbound;
    while (outbound != NULL && outbound->cookie != cookie) {
        outbound = outbound->next;
    }
    if (outbound == NULL) {
        return;
    }
    const Weir__QueueSendReply *sent = (const Weir__QueueSendReply *)reply;
    CHECK(status != STATUS_OK || reply->descriptor == &weir__queue_send_reply__descriptor);
    bool has_results = status == STATUS_OK && sent->n_results == outbound->count;
    for (size_t i = 0; i < outbound->count; i++) {
        enum status result = has_results                ? status_from_wire(sent->results[i]->status)
                             : status == STATUS_EXPIRED ? STATUS_EXPIRED
                                                        : STATUS_UNCERTAIN;
        if (!conclude(part, outbound->messages[i].id, outbound->messages[i].number, result)) {
            outbound->failed_ms = part->ledger->now_ms;
            break;
        }
    }
    outbound->cookie = 0;
}

void transfers_release(struct extras *extras)
{
    for (struct outbound *next; extras->outbound != NULL; extras->outbound = next) {
        next = extras->outbound->next;
        free(extras->outbound);
    }
}
