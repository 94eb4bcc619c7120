/* Open messages, the attempts and transfers that hold them, and their groups. */
#include "broker/queue/core/state.h"

enum { SERVED_BITS = 44 }; /* of a fair group's turn, below its number of messages in flight */

static struct group *group_of(const struct part *part, const struct message *message)
{
    return has_group(part, &message->ref) ? group_find(part, message->ref.group) : NULL;
}

/* The one that was received longest ago comes first, so that none starves the others. */
static void offer(struct part *part, struct message *message)
{
    schedule(part->ledger, &part->visible[message->dead], &message->item,
             message->receipt << TRANSFER_INDEX_BITS | message->rank);
}

/* M12: only its first open message is offered, and its line only when it has none. */
static bool offer_fifo_group(struct group *group)
{
    struct part *part = group->line.part;
    bool is_held = parents_hold(part, group->line.node.key);
    if (list_empty(&group->open)) {
        return !is_held;
    }
    struct message *first = CONTAINER_OF(group->open.next, struct message, group_node);
    if (first->state == MESSAGE_VISIBLE && is_held) {
        heap_remove(&part->visible[first->dead], &first->item);
    } else if (first->state == MESSAGE_VISIBLE) {
        offer(part, first);
    }
    return MUTANT(GROUP_NOT_HELD) && !is_held;
}

void group_changed(struct group *group)
{
    struct line *line = &group->line;
    struct part *part = line->part;
    uint64_t ready_refs = !is_fifo(part) || offer_fifo_group(group) ? line->count : 0;
    part->ready_refs += ready_refs - group->ready_refs;
    group->ready_refs = ready_refs;
    if (ready_refs > 0) {
        uint64_t served = group->served & (((uint64_t)1 << SERVED_BITS) - 1);
        schedule(part->ledger, &part->ready_groups, &line->turn,
                 (uint64_t)group->in_flight << SERVED_BITS | served);
        return;
    }
    heap_remove(&part->ready_groups, &line->turn);
    if (line->count == 0 && list_empty(&group->open)) {
        idmap_remove(&part->groups, &line->node);
        part->ledger->total.lines--;
        free(group);
    }
}

void message_changed(struct part *part, struct message *message)
{
    if (message->state == MESSAGE_VISIBLE && !is_fifo(part)) {
        offer(part, message);
    }
    struct group *group = group_of(part, message);
    if (group != NULL) {
        group_changed(group);
    }
}

/* Leaves it in no heap. */
static void set_state(struct part *part, struct message *message, enum message_state state)
{
    bool was_in_flight = message->state == MESSAGE_IN_FLIGHT;
    heap_remove(was_in_flight ? &part->timeouts : &part->visible[message->dead], &message->item);
    uint32_t difference = (uint32_t)(state == MESSAGE_IN_FLIGHT) - was_in_flight; /* modulo 2^32 */
    struct group *group = group_of(part, message);
    if (group != NULL) {
        group->in_flight += difference;
    }
    if (was_in_flight && state != MESSAGE_IN_FLIGHT) {
        fair_on_flight_end(part, message);
    }
    part->in_flight += difference;
    message->state = state;
}

static void leave_holder(struct part *part, struct message *message)
{
    struct holder *holder = message->holder;
    message->holder = NULL;
    list_remove(&message->holder_node);
    if (holder == NULL || !list_empty(&holder->messages)) {
        return;
    }
    if (message->state == MESSAGE_LEAVING) {
        list_remove(&((struct transfer *)holder)->node);
    } else {
        idmap_remove(&part->attempts, &holder->node);
    }
    part->ledger->total.holders--;
    free(holder);
}

static void join_holder(struct message *message, struct holder *holder, uint16_t rank,
                        struct list *before)
{
    message->holder = holder;
    message->rank = rank;
    list_push(before, &message->holder_node);
}

/* M12: the node before which it joins, so that an attempt lists each FIFO group in order. Its
 * successors may be there already if the attempt is repeated. Only the first of a run searches. */
static struct list *place_in_attempt(const struct part *part, const struct message *message,
                                     struct holder *attempt)
{
    const struct group *group = is_fifo(part) ? group_of(part, message) : NULL;
    if (group == NULL || message->group_node.next == &group->open) {
        return &attempt->messages;
    }
    if (message->group_node.prev != &group->open) {
        const struct message *previous =
            CONTAINER_OF(message->group_node.prev, struct message, group_node);
        if (previous->holder == attempt) {
            return previous->holder_node.next;
        }
    }
    for (struct list *at = message->group_node.next; at != &group->open; at = at->next) {
        struct message *later = CONTAINER_OF(at, struct message, group_node);
        if (later->holder == attempt) {
            return &later->holder_node;
        }
    }
    return &attempt->messages;
}

static struct holder *attempt_ensure(struct part *part, uint64_t attempt)
{
    struct holder *holder = (struct holder *)idmap_find(&part->attempts, attempt);
    if (holder != NULL) {
        return holder;
    }
    holder = malloc(sizeof(*holder));
    if (!allocated(part->ledger, holder != NULL)) {
        return NULL;
    }
    *holder = (struct holder){.node.key = attempt};
    list_init(&holder->messages);
    if (!allocated(part->ledger, idmap_add(&part->attempts, &holder->node))) {
        free(holder);
        return NULL;
    }
    part->ledger->total.holders++;
    return holder;
}

struct transfer *transfer_ensure(struct part *part, uint64_t offset, const struct aim *aim)
{
    if (!list_empty(&part->transfers)) {
        struct transfer *last = CONTAINER_OF(part->transfers.prev, struct transfer, node);
        if (last->holder.node.key >= offset) {
            return last->holder.node.key == offset ? last : NULL;
        }
    }
    if (is_over_stream(part) || !part_extend(part)) {
        return NULL;
    }
    struct transfer *transfer = malloc(sizeof(*transfer));
    if (!allocated(part->ledger, transfer != NULL)) {
        return NULL;
    }
    *transfer = (struct transfer){.holder.node.key = offset, .aim = *aim};
    list_init(&transfer->holder.messages);
    list_push(&part->transfers, &transfer->node);
    part->ledger->total.holders++;
    return transfer;
}

struct message *message_open(struct part *part, const struct ref *ref, bool dead)
{
    struct group *group = NULL;
    if (has_group(part, ref)) {
        group = (struct group *)line_ensure(part, PLACE_GROUP, ref->group);
        if (group == NULL) {
            return NULL;
        }
    }
    if (message_find(part, ref->id) != NULL || (dead && !is_over_stream(part))) {
        return NULL;
    }
    struct message *message = malloc(sizeof(*message));
    if (!allocated(part->ledger, message != NULL)) {
        return NULL;
    }
    *message = (struct message){.node.key = ref->id, .ref = *ref, .dead = dead};
    if (!allocated(part->ledger, idmap_add(&part->open, &message->node))) {
        free(message);
        return NULL;
    }
    list_init(&message->holder_node);
    list_init(&message->group_node);
    if (group != NULL) {
        /* At the end, unless a snapshot has listed later ones first because they are leaving. */
        struct list *next = &group->open;
        while (is_fifo(part) && next->prev != &group->open &&
               CONTAINER_OF(next->prev, struct message, group_node)->ref.id > ref->id) {
            next = next->prev;
        }
        list_push(next, &message->group_node);
        group->served = ++part->turns;
    }
    part->ledger->total.open++;
    part_count_in(part, ref);
    return message;
}

uint64_t message_attempt(const struct message *message)
{
    bool has_one = message->holder != NULL && message->state != MESSAGE_LEAVING;
    return has_one ? message->holder->node.key : 0;
}

bool message_hide(struct part *part, struct message *message, uint64_t attempt, uint64_t until_ms)
{
    if (attempt == 0 || attempt != message_attempt(message)) {
        leave_holder(part, message);
    }
    set_state(part, message, MESSAGE_IN_FLIGHT);
    if (attempt != 0 && message->holder == NULL) {
        struct holder *holder = attempt_ensure(part, attempt);
        if (holder == NULL) {
            return false;
        }
        join_holder(message, holder, holder->joined++, place_in_attempt(part, message, holder));
    }
    if (until_ms <= LONG_AGO_MS) {
        fair_on_flight_end(part, message);
    }
    message->until_ms = until_ms;
    schedule(part->ledger, &part->timeouts, &message->item, until_ms);
    message_changed(part, message);
    return true;
}

bool message_leave(struct part *part, struct message *message, struct transfer *transfer,
                   uint16_t rank)
{
    if (transfer == NULL || message->holder == &transfer->holder) {
        return false;
    }
    leave_holder(part, message);
    set_state(part, message, MESSAGE_LEAVING);
    join_holder(message, &transfer->holder, rank, &transfer->holder.messages);
    message->until_ms = 0;
    message_changed(part, message);
    return true;
}

void message_remove(struct part *part, struct message *message)
{
    struct group *group = group_of(part, message);
    leave_holder(part, message);
    set_state(part, message, MESSAGE_VISIBLE);
    list_remove(&message->group_node);
    idmap_remove(&part->open, &message->node);
    part->ledger->total.open--;
    part_count_out(part, 1, message->ref.size);
    free(message);
    if (group != NULL) {
        group_changed(group);
    }
}

void part_advance(struct part *part)
{
    while (heap_next(&part->timeouts) <= part->ledger->now_ms) {
        struct message *message = CONTAINER_OF(part->timeouts.items[1], struct message, item);
        set_state(part, message, MESSAGE_VISIBLE);
        message_changed(part, message);
        part->may_have_spent = true;
    }
}
