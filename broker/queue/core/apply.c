/* What each record does to the state. A leader and a load run the same code on the same bytes
 * (M1), and nothing here depends on a clock, a row, an option or another record. */
#include "base/array.h"
#include "broker/queue/core/state.h"

enum { KEEP_SPAN_MS = 60 * 1000 };

struct entry {
    struct part *part;
    uint64_t offset;
    struct reader head, from;
};

void fail_corrupt(struct ledger *ledger, uint64_t offset)
{
    if (!has_failed(ledger)) {
        (void)error_set(&ledger->failure, STATUS_CORRUPT,
                        "the record at offset %llu is malformed or does not fit those before it",
                        (unsigned long long)offset);
    }
}

static struct bytes take_rest(struct entry *e)
{
    return take_bytes(&e->from, e->from.rest.size);
}

/* Removes a message from where it is. */
static bool remove_source(struct part *part, const struct source *source)
{
    const struct ref *ref = &source->ref;
    if (source->place == PLACE_OPEN) {
        struct message *message = message_find(part, ref->id);
        if (message == NULL) {
            return false;
        }
        message_remove(part, message);
        return true;
    }
    if (source->place == PLACE_DELAYED) {
        return delayed_pop(part, ref);
    }
    if (source->place == PLACE_CURSOR) {
        struct ledger_cursor *cursor = part_find_cursor(part, ref->group);
        if (cursor == NULL || ref->location < cursor->offset) {
            return false;
        }
        cursor->offset = ref->location + 1;
        cursor->newest_ms = ref->sent_ms;
        return true;
    }
    struct line *line = line_of_source(part, source);
    if (line == NULL || !line_pop(line, ref)) {
        return false;
    }
    line_changed(line);
    return true;
}

/* The message of the next source, which is open afterwards. */
static struct message *open_source(struct entry *e)
{
    struct source source;
    source_decode(&e->from, &source);
    if (e->from.failed) {
        return NULL;
    }
    if (source.place == PLACE_OPEN) {
        return message_find(e->part, source.ref.id);
    }
    struct message *message = message_open(e->part, &source.ref, source.place == PLACE_DEAD);
    return message != NULL && remove_source(e->part, &source) ? message : NULL;
}

static bool apply_describe(struct entry *e)
{
    return part_describe(e->part, &e->from);
}

static bool apply_open(struct entry *e)
{
    return part_is_blank(e->part) && apply_describe(e);
}

static bool apply_send(struct entry *e)
{
    struct part *part = e->part;
    struct send_head head;
    send_head_decode(&e->from, &head);
    head.ref.id = head.ref.location = e->offset;
    const struct bytes content = take_rest(e);
    head.ref.size = (uint32_t)content.size;
    if (e->from.failed || is_over_stream(part) || part->closed_ms != 0) {
        return false;
    }
    if (head.dedup != NULL) {
        struct fields stored = {0};
        add_bytes(&stored, head.dedup, DEDUP_HASH_BYTES);
        add(&stored, head.ref.group, U64);
        add(&stored, head.ref.id, U48);
        add(&stored, head.ref.sent_ms, U48);
        if (!dedup_add(part, stored.data)) {
            return false;
        }
    }
    if (head.from != NULL && !part_set_mark(part, head.from, head.number, head.arrived_ms,
                                            part_mark_time_at(part, e->offset))) {
        return false;
    }
    if (part->extras->foreign_key_count > 0 && part->messages == 0) {
        keys_forget(part->extras);
    }
    if (head.from != NULL) {
        part->extras->timed_offset += part->extras->timed_offset == e->offset;
        keys_on_transfer(part, content);
    }
    return head.ref.due_ms == 0 || is_fifo(part) ? line_push(&part->main, &head.ref)
                                                 : delayed_push(part, &head.ref);
}

static bool apply_receive(struct entry *e)
{
    struct message *message = open_source(e);
    if (message == NULL || message->state == MESSAGE_LEAVING) {
        return false;
    }
    uint64_t attempt = take(&e->head, U64);
    message->received_ms = take(&e->head, U48);
    message->first_ms = message->first_ms != 0 ? message->first_ms : message->received_ms;
    message->receipt = e->offset;
    message->has_own_timeout = false;
    message->ref.receives = (uint16_t)min_u64(message->ref.receives + 1U, UINT16_MAX);
    return message_hide(e->part, message, attempt, take(&e->head, U48));
}

/* An end of 0 also takes the message out of its attempt or transfer. */
static bool apply_visible(struct entry *e)
{
    struct message *message = message_find(e->part, take(&e->from, U64));
    uint64_t until_ms = take(&e->from, U48);
    bool undoes_receive = take(&e->from, U8) != 0;
    if (message == NULL) {
        return false;
    }
    if (undoes_receive) {
        message->ref.receives = (uint16_t)(max_u64(message->ref.receives, 1) - 1);
        message->first_ms = message->ref.receives > 0 ? message->first_ms : 0;
        message->receipt = 0;
    }
    return message_hide(e->part, message, until_ms != 0 ? message_attempt(message) : 0, until_ms);
}

static bool push_keep(struct ledger *ledger, struct keep keep)
{
    if (!allocated(ledger, ARRAY_ROOM(ledger->keeps, ledger->keep_count, ledger->keep_capacity))) {
        return false;
    }
    ledger->keeps[ledger->keep_count++] = keep;
    return true;
}

static bool keep_body(struct ledger *ledger, uint64_t offset, uint64_t at_ms, uint64_t location)
{
    struct keep *last = ledger->keep_count > 0 ? &ledger->keeps[ledger->keep_count - 1] : NULL;
    if (last == NULL || at_ms < last->ms.low || at_ms >= last->ms.low + KEEP_SPAN_MS) {
        return push_keep(
            ledger,
            (struct keep){.ms.low = at_ms, .ms.high = at_ms, .offset = offset, .lowest = location});
    }
    last->ms.high = max_u64(last->ms.high, at_ms);
    last->lowest = min_u64(last->lowest, location);
    return true;
}

static bool apply_gone(struct entry *e)
{
    struct part *part = e->part;
    uint64_t reason = take(&e->head, U8);
    struct source source;
    source_decode(&e->from, &source);
    if (e->from.failed || reason > GONE_REDRIVEN || !remove_source(part, &source)) {
        return false;
    }
    if (reason == GONE_REDRIVEN && part->extras->redrive.task != 0) {
        part->extras->redrive.moved++;
    }
    return reason != GONE_DELETED ||
           keep_body(part->ledger, e->offset, take(&e->head, U48),
                     is_over_stream(part) ? e->offset : source.ref.location);
}

/* The reference arrives as the record has it: a restored dead letter's has no receives. */
static bool apply_aside(struct entry *e)
{
    enum place to = (enum place)take(&e->head, U8);
    struct source source;
    source_decode(&e->from, &source);
    if (e->from.failed || to == PLACE_RUN || !remove_source(e->part, &source)) {
        return false;
    }
    struct line *line = line_ensure(e->part, to, source.ref.group);
    if (line == NULL || !line_push(line, &source.ref)) {
        return false;
    }
    line_changed(line);
    return true;
}

static bool apply_leave(struct entry *e)
{
    struct aim aim;
    aim_decode(&e->head, &aim);
    struct message *message = open_source(e);
    struct transfer *transfer = message != NULL ? transfer_ensure(e->part, e->offset, &aim) : NULL;
    return transfer != NULL && transfer->holder.joined < UINT16_MAX &&
           message_leave(e->part, message, transfer, transfer->holder.joined++);
}

static bool apply_page(struct entry *e)
{
    enum place place = (enum place)take(&e->head, U8);
    struct line *line = line_find(e->part, place, take(&e->head, U64));
    return line != NULL && line_apply_page(line, e->offset, take(&e->head, U48), take_rest(e));
}

static bool apply_run(struct entry *e)
{
    return delayed_to_run(e->part, take(&e->from, U48));
}

static struct ref *carried_ref(struct part *part, const struct source *source, uint32_t index)
{
    if (source->place == PLACE_OPEN) {
        struct message *message = message_find(part, source->ref.id);
        return message != NULL ? &message->ref : NULL;
    }
    if (source->place == PLACE_DELAYED) {
        return index < part->extras->delayed_count ? &part->extras->delayed[index] : NULL;
    }
    const struct line *line = line_of_source(part, source);
    return line != NULL && index < line->back_ring.count ? line_back(line, index) : NULL;
}

static bool apply_carry(struct entry *e)
{
    struct source source;
    source_decode(&e->from, &source);
    struct ref *ref = carried_ref(e->part, &source, (uint32_t)take(&e->from, U32));
    (void)take_rest(e);
    if (ref == NULL || ref->id != source.ref.id) {
        return source.place == PLACE_PAGE;
    }
    ref->location = e->offset; /* M9: and nothing else */
    if (MUTANT(CARRY_RENAMES) && source.place == PLACE_OPEN) {
        struct idmap_node *node = &CONTAINER_OF(ref, struct message, ref)->node;
        idmap_remove(&e->part->open, node);
        node->key = ref->id = e->offset;
        return idmap_add(&e->part->open, node);
    }
    return true;
}

static bool apply_dedup_page(struct entry *e)
{
    return dedup_apply_page(e->part, e->offset, take_rest(e));
}

static bool apply_forget(struct entry *e)
{
    uint64_t dedup_ms = take(&e->from, U48);
    uint64_t marks_ms = take(&e->from, U48);
    dedup_forget(e->part, dedup_ms);
    part_forget_marks(e->part, marks_ms);
    if ((dedup_ms | marks_ms) >> HALF_TIME_BITS == 0) { /* see emit_mark_time() */
        if (!part_extend(e->part)) {
            return false;
        }
        e->part->extras->timed_offset = e->offset + 1;
        e->part->extras->timed_ms = dedup_ms << HALF_TIME_BITS | marks_ms;
    }
    return true;
}

static bool apply_expire(struct entry *e)
{
    part_expire(e->part, take(&e->from, U48));
    return true;
}

static bool apply_purge(struct entry *e)
{
    part_expire(e->part, NEVER);
    dedup_forget(e->part, NEVER);
    return true;
}

static bool apply_close(struct entry *e)
{
    e->part->closed_ms = take(&e->from, U48);
    return e->part->closed_ms != 0;
}

static bool apply_drop(struct entry *e)
{
    part_destroy(e->part);
    return true;
}

static bool apply_redrive(struct entry *e)
{
    if (is_over_stream(e->part) || !part_extend(e->part)) {
        return false;
    }
    redrive_decode(&e->from, &e->part->extras->redrive);
    return true;
}

static bool apply_cursor(struct entry *e)
{
    struct ledger_cursor given = {.shard = (uint32_t)take(&e->from, U32)};
    given.offset = take(&e->from, U48);
    if (take(&e->from, U8) == 0) {
        return part_add_cursor(e->part, given);
    }
    struct extras *extras = e->part->extras;
    struct ledger_cursor *ended = part_find_cursor(e->part, given.shard);
    if (ended == NULL) {
        return false;
    }
    const struct ledger_cursor *last = &extras->cursors[--extras->cursor_count];
    memmove(ended, ended + 1, (size_t)(last - ended) * sizeof(*ended));
    return true;
}

static const struct {
    bool (*apply)(struct entry *e);
    size_t head_bytes;
    bool repeats;
} kinds[] = {
#define X(number, upper, lower, head, several) [number] = {apply_##lower, (head), (several)},
    PART_RECORDS(X)
#undef X
};

bool kind_head_bytes(enum kind kind, size_t *out)
{
    if (kind >= sizeof(kinds) / sizeof(*kinds) || kinds[kind].apply == NULL) {
        return false;
    }
    *out = kinds[kind].head_bytes;
    return true;
}

void apply_entries(struct part *part, enum kind kind, uint64_t offset, const uint8_t *head,
                   struct bytes entries)
{
    struct ledger *ledger = part->ledger;
    struct entry e = {.part = part, .offset = offset, .from = reader_of(entries)};
    bool fits;
    do {
        e.head = reader_of(bytes_of(head, kinds[kind].head_bytes));
        fits = kinds[kind].apply(&e) && !e.from.failed && !has_failed(ledger);
    } while (fits && kinds[kind].repeats && e.from.rest.size > 0);
    if (!fits || e.from.rest.size > 0) {
        fail_corrupt(ledger, offset);
    }
}

void apply_end(struct ledger *ledger, uint64_t offset, struct bytes body)
{
    struct reader from = reader_of(body);
    ledger->snapshot.begin = take(&from, U48);
    ledger->snapshot.floor = take(&from, U48);
    ledger->snapshot.bytes = take(&from, U48);
    ledger->snapshot_end = offset + 1;
    ledger->kept_since_ms = take(&from, U48);
    ledger->keep_count = 0;
    while (!from.failed && from.rest.size > 0) {
        struct keep keep;
        keep.ms.low = take(&from, U48);
        keep.ms.high = take(&from, U48);
        keep.offset = take(&from, U48);
        keep.lowest = take(&from, U48);
        from.failed |= !push_keep(ledger, keep);
    }
    if (from.failed || ledger->snapshot.floor > ledger->snapshot.begin ||
        ledger->snapshot.begin >= offset) {
        fail_corrupt(ledger, offset);
    }
}
