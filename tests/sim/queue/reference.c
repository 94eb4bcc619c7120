/* What the committed records say of each message, in one list for each queue: no pages, lines or
 * snapshots. It shares only the decoders with the core. A record that the rules do not allow in
 * this state is a violation. */
#include "broker/queue/core/record.h"
#include "tests/sim/queue/sim.h"

/* The entry of a record that is being applied. */
struct entry {
    struct sim *sim;
    struct sim_part *part;
    const Weir__QueueSettings *settings;
    const struct sim_record *record;
    uint64_t queue, offset, index;
    struct reader head, from;
};

#define RULE(e, condition, text)                                                 \
    REQUIRE((e)->sim, condition, text " (part %" PRIu64 ", offset %" PRIu64 ")", \
            (e)->part->target.part, (e)->offset)

struct copy *reference_add(struct sim *sim, struct copy copy)
{
    struct copy *added = sim_take(sim, sizeof(*added));
    *added = copy;
    added->stored_at = sim->changes;
    added->older = sim->newest[copy.part->target.queue];
    sim->newest[copy.part->target.queue] = added;
    return added;
}

struct copy *reference_find(const struct sim *sim, const struct sim_part *part, uint64_t id)
{
    struct copy *c = sim->newest[part->target.queue];
    while (c != NULL && (c->part != part || c->id != id)) {
        c = c->older;
    }
    return c;
}

static struct copy *existing(const struct entry *e, uint64_t id)
{
    struct copy *c = reference_find(e->sim, e->part, id);
    TRACE(e->sim->w, "    message %" PRIu64, id);
    RULE(e, c != NULL, "M9: no message was sent with this id");
    RULE(e, c->gone_at == 0, "M1: a message that was gone is back");
    return c;
}

static struct copy *take_source(struct entry *e)
{
    struct source source;
    source_decode(&e->from, &source);
    return existing(e, source.ref.id);
}

static uint64_t retention_ms(const struct entry *e)
{
    return e->settings->retention_s * UINT64_C(1000);
}

static bool is_spent(const struct entry *e, const struct copy *c)
{
    return e->settings->max_receives != 0 && c->receives >= e->settings->max_receives;
}

/* The receipt with which a consumer asked for this record; 0: none did. */
static uint64_t given_receipt(const struct entry *e, const struct copy *c)
{
    const struct request *cause = e->record->cause;
    if (cause == NULL || cause->method != LEDGER_SETTLE) {
        return 0;
    }
    const Weir__QueueSettle *settle = (const Weir__QueueSettle *)cause->message;
    for (size_t i = 0; i < settle->n_entries; i++) {
        if (stream_message_id(settle->entries[i]->shard, settle->entries[i]->id) == c->id) {
            return settle->entries[i]->receipt;
        }
    }
    return 0;
}

/* ---- sends ---- */

static void check_arrival(const struct entry *e, const struct send_head *head,
                          const struct copy *arrived)
{
    const struct sim_part *from = &e->sim->parts[get_u64(head->from)];
    struct copy *c = e->sim->newest[from->target.queue];
    while (c != NULL && (c->part != from || c->transfer != head->number)) {
        c = c->older;
    }
    RULE(e, c != NULL && c->body == arrived->body && c->transfer_to == e->part->target.part,
         "M10: a message arrives without a committed LEAVE to this part");
    RULE(e, !c->has_arrived, "M11: a transferred message is stored twice");
    bool is_redriven = e->queue < from->target.queue;
    RULE(e, arrived->receives == (is_redriven ? 0 : c->receives), "M10: wrong receive count");
    c->has_arrived = true;
}

static void check_first_send(const struct entry *e, const struct copy *sent)
{
    for (const struct copy *c = sent->older; c != NULL; c = c->older) {
        if (c->body == sent->body && !c->was_transferred) {
            bool has_ended = c->born_ms + e->sim->deduplication_ms <= e->sim->latest_ms;
            RULE(e, e->queue == FIFO && (has_ended || c->part->purged_at > c->stored_at),
                 "M13: a message is stored twice");
            cover(COVERED_DEDUPLICATION_ENDED, has_ended);
        }
    }
}

static void on_send(struct entry *e)
{
    struct send_head head;
    struct content content;
    send_head_decode(&e->from, &head);
    content_decode(&e->from, &content);
    const struct copy *c =
        reference_add(e->sim, (struct copy){.part = e->part,
                                            .id = e->offset,
                                            .body = get_u64(content.body.data),
                                            .group = head.ref.group,
                                            .born_ms = ref_born_ms(&head.ref),
                                            .due_ms = head.ref.due_ms,
                                            .receives = head.ref.receives,
                                            .was_transferred = head.from != NULL});
    if (head.from != NULL) {
        check_arrival(e, &head, c);
    } else {
        check_first_send(e, c);
    }
    cover(COVERED_SENT, true);
}

/* ---- receives ---- */

/* What one leader has found due stays so for the next, whose clock may be behind. */
static void check_due(const struct entry *e, struct copy *c)
{
    RULE(e, c->was_due || c->due_ms <= e->record->clock_ms,
         "M7: a message is taken before it is due");
    c->was_due = true;
}

static void check_order(const struct entry *e, const struct copy *c)
{
    for (const struct copy *older = c->older; older != NULL; older = older->older) {
        if (!is_stored(older) || older->group != c->group) {
            continue;
        }
        if (is_fifo_queue(e->queue)) {
            RULE(e, older->part == c->part, "M14: a message overtakes one in an older part");
            RULE(e, older->attempt == c->attempt && older->received_ms == c->received_ms,
                 "M12: a message overtakes an earlier one of its group");
        } else if (e->queue == STANDARD && older->part == c->part && c->group == 0) {
            RULE(e, older->was_received || older->due_ms != 0 || c->due_ms != 0,
                 "order: a message without a group or a delay overtakes another");
        }
    }
}

/* The two low bits of its attempt say so. */
static bool is_tentative(const struct copy *c)
{
    return c->attempt % 4 == 3;
}

/* Only a plain receive moves what a poller has not confirmed. One that was parked has no cause. */
static bool may_become_dead(const struct entry *e, const struct copy *c)
{
    const struct request *cause = e->record->cause;
    return !is_tentative(c) || cause == NULL ||
           (cause->method == LEDGER_RECEIVE &&
            !((const Weir__QueueReceive *)cause->message)->is_tentative);
}

static void on_receive(struct entry *e)
{
    struct copy *c = take_source(e);
    uint64_t clock_ms = e->record->clock_ms;
    check_due(e, c);
    RULE(e, c->until_ms <= clock_ms && c->transfer == 0, "M3: two consumers have one message");
    bool was_tentative = is_tentative(c);
    c->attempt = take(&e->head, U64);
    c->awaits_confirmation = is_spent(e, c) && was_tentative && is_tentative(c);
    RULE(e, c->is_dead || !is_spent(e, c) || c->awaits_confirmation,
         "dead-letters: a message is received too often");
    c->received_ms = take(&e->head, U48);
    c->until_ms = take(&e->head, U48);
    c->receipt = e->offset;
    c->receives++;
    c->was_received = true;
    RULE(e, c->born_ms + retention_ms(e) >= c->received_ms,
         "expiry: an expired message is received");
    for (const struct copy *o = e->sim->newest[e->queue]; o != NULL; o = o->older) {
        RULE(e,
             o->attempt != c->attempt || !is_stored(o) || o->received_ms == c->received_ms ||
                 o->until_ms <= clock_ms,
             "M6: a repeated receive takes more messages");
    }
    check_order(e, c);
    cover(COVERED_RECEIVED, true);
}

static void on_visible(struct entry *e)
{
    struct copy *c = existing(e, take(&e->from, U64));
    uint64_t until_ms = take(&e->from, U48), receipt = given_receipt(e, c);
    RULE(e, receipt != 0 ? receipt == c->receipt : until_ms > c->until_ms,
         "M5: a visibility changes without the newest receipt");
    c->until_ms = until_ms;
    c->attempt = until_ms != 0 ? c->attempt : 0;
    if (take(&e->from, U8) != 0) {
        c->receives--;
        c->receipt = 0;
    }
}

/* ---- moves and removals ---- */

static void on_aside(struct entry *e)
{
    struct copy *c = take_source(e);
    uint64_t to = take(&e->head, U8);
    if (to == PLACE_GROUP) {
        check_due(e, c);
        cover(COVERED_NOISY_GROUP, !is_fifo_queue(e->queue));
        return;
    }
    if (to == PLACE_DEAD) {
        RULE(e, is_spent(e, c) && may_become_dead(e, c) && c->until_ms <= e->record->clock_ms,
             "dead-letters: a record becomes one too early");
    } else {
        RULE(e, c->is_dead && given_receipt(e, c) != 0, "dead-letters: nobody restored it");
        cover(COVERED_RESTORED, true);
        c->receives = 0;
    }
    c->is_dead = to == PLACE_DEAD;
    c->moved_at = e->offset;
    c->until_ms = c->receipt = c->attempt = 0;
}

static void on_leave(struct entry *e)
{
    struct copy *c = take_source(e);
    struct aim aim;
    aim_decode(&e->head, &aim);
    RULE(e, (aim.redrive || is_spent(e, c)) && c->until_ms <= e->record->clock_ms,
         "dead-letters: a message leaves too early");
    RULE(e, aim.redrive || may_become_dead(e, c), "dead-letters: a tentative receive makes one");
    RULE(e, c->transfer == 0 || (!c->has_arrived && e->sim->parts[c->transfer_to].is_closed),
         "M10: a message gets a new target while the old one may store it");
    cover(COVERED_REDIRECTED, c->transfer != 0);
    c->transfer = e->offset << TRANSFER_INDEX_BITS | e->index;
    c->transfer_to = aim.part;
    c->until_ms = c->receipt = c->attempt = 0;
}

static void on_gone(struct entry *e)
{
    struct copy *c = take_source(e);
    uint64_t reason = take(&e->head, U8), receipt = given_receipt(e, c);
    if (reason == GONE_DELETED) {
        RULE(e, receipt != 0 && (!is_fifo_queue(e->queue) || receipt == c->receipt),
             "M5: a message is deleted without a valid receipt");
        cover(COVERED_DELETED, true);
    } else if (reason == GONE_EXPIRED) {
        RULE(e, c->born_ms + retention_ms(e) <= e->record->clock_ms, "expiry: too early");
        cover(COVERED_EXPIRED, true);
    } else {
        RULE(e, c->has_arrived, "M10: a message is gone that has not arrived at its target");
        cover(reason == GONE_REDRIVEN ? COVERED_REDRIVEN : COVERED_DEAD_LETTER, true);
    }
    c->gone_at = e->sim->changes;
}

static void on_expire(struct entry *e)
{
    uint64_t horizon_ms = take(&e->from, U48);
    RULE(e, horizon_ms + retention_ms(e) <= e->record->clock_ms, "expiry: too early");
    for (struct copy *c = e->sim->newest[e->queue]; c != NULL; c = c->older) {
        c->may_be_gone |= c->part == e->part && c->born_ms < horizon_ms && c->transfer == 0;
    }
}

static void on_purge(struct entry *e)
{
    struct request *cause = e->record->cause;
    RULE(e, cause != NULL && cause->method == LEDGER_ORDER && !cause->has_purged,
         "purge: nobody ordered it, or a retry purges again");
    cause->has_purged = true;
    e->part->purged_at = e->sim->changes;
    for (struct copy *c = e->sim->newest[e->queue]; c != NULL; c = c->older) {
        if (c->part == e->part && c->gone_at == 0) {
            c->gone_at = e->sim->changes;
            cover(COVERED_PURGED, true);
        }
    }
}

static void on_close(struct entry *e)
{
    e->part->is_closed = take(&e->from, U48) != 0;
}

/* The other kinds change nothing that a client can see. */
static void (*const handlers[KIND_BEGIN])(struct entry *e) = {
    [KIND_SEND] = on_send,     [KIND_RECEIVE] = on_receive, [KIND_VISIBLE] = on_visible,
    [KIND_ASIDE] = on_aside,   [KIND_LEAVE] = on_leave,     [KIND_GONE] = on_gone,
    [KIND_EXPIRE] = on_expire, [KIND_PURGE] = on_purge,     [KIND_CLOSE] = on_close,
};

static const struct {
    const char *name;
    size_t head_bytes;
} kinds[KIND_BEGIN] = {
#define X(number, upper, lower, head, repeats) [number] = {#upper, (head)},
    PART_RECORDS(X)
#undef X
};

void reference_apply(struct sim *sim, uint64_t offset, const struct sim_record *record)
{
    struct entry e = {
        .sim = sim, .record = record, .offset = offset, .from = reader_of(record->data)};
    (void)take(&e.from, U8);
    uint64_t kind = take(&e.from, U8), part = take(&e.from, U64);
    if (kind >= KIND_BEGIN) {
        return;
    }
    TRACE(sim->w, "part %" PRIu64 ": %s is committed at %" PRIu64, part, kinds[kind].name, offset);
    cover(COVERED_PAGE, kind == KIND_PAGE);
    cover(COVERED_RUN, kind == KIND_RUN);
    cover(COVERED_CARRY, kind == KIND_CARRY);
    if (handlers[kind] == NULL) {
        return;
    }
    sim->changes++;
    e.part = &sim->parts[part];
    e.queue = e.part->target.queue;
    e.settings = newest_row(sim, e.queue)->settings;
    struct bytes head = reader_take(&e.from, kinds[kind].head_bytes);
    do {
        e.head = reader_of(head);
        handlers[kind](&e);
        CHECK(!e.from.failed);
        e.index++;
    } while (e.from.rest.size > 0);
}
