/* Receives. A body is read before its RECEIVE is written, so nothing is in flight that could not be
 * delivered. */
#include "base/array.h"
#include "broker/queue/core/leader.h"

enum {
    ATTEMPT_BYTES = 16,
    BODIES_AHEAD = 256,       /* a receive starts reading the body so many places further on, */
    BYTES_AHEAD = 512 * 1024, /* or about so many bytes if that is nearer */
};

/* The low bits of an attempt, which the log and snapshots keep with each of its messages. */
enum { ATTEMPT_PLAIN = 1, ATTEMPT_OF_DEAD = 2, ATTEMPT_TENTATIVE = 3, ATTEMPT_KIND_MASK = 3 };

struct receive {
    struct run *run;
    uint64_t attempt, until_ms;
    struct harvest harvest;
    struct scan scan;
    struct key_check keys;
};

static bool ref_is_spent(const Weir__QueueRow *row, const struct ref *ref)
{
    return row->settings->max_receives != 0 && ref->receives >= row->settings->max_receives;
}

bool receive_is_tentative(const struct message *message)
{
    return (message_attempt(message) & ATTEMPT_KIND_MASK) == ATTEMPT_TENTATIVE;
}

static int by_id(const void *a, const void *b)
{
    uint64_t x = (*(struct message *const *)a)->ref.id, y = (*(struct message *const *)b)->ref.id;
    return (x > y) - (x < y);
}

void bury_spent(struct part *part, const Weir__QueueRow *row)
{
    const struct heap *visible = &part->visible[0];
    if (!part->may_have_spent || visible->count == 0) {
        return;
    }
    struct message **spent = calloc(visible->count, sizeof(*spent));
    if (!allocated(part->ledger, spent != NULL)) {
        return;
    }
    size_t count = 0;
    for (uint32_t i = 1; i <= visible->count; i++) {
        spent[count] = CONTAINER_OF(visible->items[i], struct message, item);
        count += ref_is_spent(row, &spent[count]->ref) && !receive_is_tentative(spent[count]);
    }
    array_sort(spent, count, sizeof(*spent), by_id);
    for (size_t i = 0; i < count; i++) {
        const struct source source = source_open(spent[i]);
        emit_aside(part, &source, PLACE_DEAD);
    }
    free(spent);
    part->may_have_spent = false;
}

static bool aim_dead_letter(const struct run *run, const struct ref *ref, struct aim *out)
{
    const struct ledger_hooks *hooks = &run->ledger->hooks;
    return aim_at(run->part,
                  hooks->row_named(hooks->context, run->row->settings->dead_letter_queue), ref, 0,
                  out);
}

bool emit_dead_letter(const struct run *run, const struct source *source)
{
    struct aim aim;
    if (is_over_stream(run->part)) {
        emit_aside(run->part, source, PLACE_DEAD);
    } else if (aim_dead_letter(run, &source->ref, &aim)) {
        emit_leave(run->part, source, &aim);
    } else {
        return false;
    }
    return true;
}

/* Of a message that was just received: whether it is a dead letter but for its confirmation. One
 * that has used up its receives in another queue gets one in this queue too. */
static bool needs_confirmation(struct receive *r, const struct message *message,
                               const struct content *content)
{
    uint32_t limit = r->run->row->settings->max_receives;
    if (limit == 0 || message->ref.receives <= limit || !receive_is_tentative(message)) {
        return false;
    }
    if (is_over_stream(r->run->part)) {
        return true;
    }
    Weir__QueueOrigin origin;
    origin_decode(content->origin, &origin, &(struct bytes){0});
    return message->ref.receives != origin.receive_count + 1 && keys_allow_stored(&r->keys, 0) &&
           aim_dead_letter(r->run, &message->ref, &(struct aim){0});
}

static bool deliver(struct receive *r, struct message *message, const struct content *content)
{
    Weir__QueueMessage *copy = harvest_add(r->run, &r->harvest, &message->ref, message, content);
    message->awaits_confirmation = needs_confirmation(r, message, content);
    if (copy != NULL) {
        copy->receipt = message->receipt;
        copy->receive_count = message->awaits_confirmation ? 0 : copy->receive_count;
    }
    return copy != NULL;
}

/* M6: the messages that are in flight under the attempt, with their visibility started anew. */
NODISCARD static enum status repeat(struct receive *r, struct holder *attempt)
{
    struct part *part = r->run->part;
    struct message *messages[LEDGER_ENTRIES_MAX];
    struct content content;
    size_t count = 0;
    enum status status = STATUS_OK;
    LIST_FOR_EACH (node, &attempt->messages) {
        struct message *message = CONTAINER_OF(node, struct message, holder_node);
        if (message->state == MESSAGE_IN_FLIGHT && count < LEDGER_ENTRIES_MAX) {
            enum status read = fetch_content(part, r->run->row->stream, &message->ref, &content);
            if (read == STATUS_OK && !keys_allow(&r->keys, &content)) {
                return STATUS_OK;
            }
            if (read == STATUS_OK) {
                messages[count++] = message;
            } else if (read != STATUS_EXPIRED && read != STATUS_NOT_FOUND) {
                status = read;
            }
        }
    }
    for (size_t i = 0; status == STATUS_OK && i < count && i < r->harvest.max; i++) {
        struct message *message = messages[i];
        status = fetch_content(part, r->run->row->stream, &message->ref, &content);
        if (status == STATUS_OK && !deliver(r, message, &content)) {
            status = STATUS_NO_MEMORY;
        }
        uint64_t until_ms = min_u64(r->until_ms, message->received_ms + LEDGER_VISIBILITY_MS_MAX);
        if (status == STATUS_OK && until_ms > message->item.at) {
            emit_visible(part, message->ref.id, until_ms, false);
        }
    }
    return status;
}

static bool source_is_spent(const struct receive *r, const struct source *source)
{
    return source->place == PLACE_OPEN && !r->scan.dead && ref_is_spent(r->run->row, &source->ref);
}

/* Whether a poller has used its last receive, and this receive can tell one. */
static bool is_to_be_confirmed(const struct receive *r, const struct source *source)
{
    return (r->attempt & ATTEMPT_KIND_MASK) == ATTEMPT_TENTATIVE && source_is_spent(r, source) &&
           receive_is_tentative(message_find(r->run->part, source->ref.id));
}

/* false: it has receives left, is to be confirmed first, or cannot leave. */
static bool make_dead_letter(struct receive *r, const struct source *source)
{
    struct run *run = r->run;
    if (!source_is_spent(r, source) || is_to_be_confirmed(r, source)) {
        return false;
    }
    if (is_over_stream(run->part)) {
        return emit_dead_letter(run, source);
    }
    if (!keys_allow_stored(&r->keys, 0) || !emit_dead_letter(run, source)) {
        return false;
    }
    scan_taken(&r->scan, source);
    run->call->awaits_transfer = true;
    return true;
}

static void take_messages(struct receive *r)
{
    struct part *part = r->run->part;
    struct scan *scan = &r->scan;
    struct fields head = {0};
    add(&head, r->attempt, U64);
    add(&head, part->ledger->now_ms, U48);
    add(&head, r->until_ms, U48);
    struct source source;
    struct content content;
    while (r->harvest.count < r->harvest.max && scan_next(scan, &source)) {
        if (scan->last != NULL && scan->last->state != MESSAGE_LEAVING &&
            scan->last->awaits_confirmation && !is_to_be_confirmed(r, &source)) {
            scan->last = NULL; /* M12: the one before it goes to no handler, and may yet stay */
            continue;
        }
        if (make_dead_letter(r, &source)) {
            continue;
        }
        if (scan->last != NULL && scan->last->state == MESSAGE_LEAVING) {
            scan->last = NULL; /* M12: the one before it is neither gone nor in this reply */
            continue;
        }
        if (!scan_read(scan, &source, &content)) {
            continue;
        }
        if (!keys_allow(&r->keys, &content) || !harvest_has_room(&r->harvest, &content)) {
            return;
        }
        emit_source(part, KIND_RECEIVE, &head, &source);
        struct message *message = message_find(part, source.ref.id);
        if (message == NULL || !deliver(r, message, &content)) {
            return;
        }
        scan_taken(scan, &source);
        fair_on_receive(part, &source.ref);
        part->counters.received += !message->awaits_confirmation;
    }
}

/* OK: an empty reply is the truth. */
NODISCARD static enum status explain_nothing(struct receive *r, bool may_wait)
{
    struct run *run = r->run;
    struct ledger *ledger = run->ledger;
    const struct scan *scan = &r->scan;
    if (scan->is_unfinished) {
        ledger->retries_parked = true;
        return STATUS_MORE;
    }
    if (scan->status != STATUS_OK) {
        return scan->status;
    }
    if (scan->limit.status != STATUS_OK) {
        return reject(run, scan->limit.status, scan->limit.reason);
    }
    /* Another part is about to say whether a group is free, and the client may look for the dead
     * letter next. */
    uint64_t started_ms = run->call->started_ms;
    bool awaits = (run->call->awaits_transfer && !list_empty(&run->part->transfers)) ||
                  parents_refresh(run->part, started_ms) || clock_is_correcting(run->part);
    if (awaits && may_wait && ledger->now_ms < started_ms + ledger->options.maintenance_ms / 2) {
        return STATUS_MORE;
    }
    run->part->counters.empty_receives++;
    run->promises_nothing = true;
    return STATUS_OK;
}

/* Returns whether another receive may find something now. */
static bool receive_anew(struct receive *r, bool dead)
{
    struct part *part = r->run->part;
    if (dead) {
        bury_spent(part, r->run->row);
    }
    r->scan = scan_begin(part, r->run->row, dead);
    take_messages(r);
    bool more = false;
    if (r->harvest.count > 0) {
        struct source next;
        r->scan.last = NULL;
        r->scan.idle_cursors = 0;
        part->extras->cursor_turn += part->extras->cursor_count > 0;
        more = r->until_ms <= part->ledger->now_ms || scan_next(&r->scan, &next) ||
               r->scan.is_unfinished || r->scan.status == STATUS_MORE;
        uint64_t places = BYTES_AHEAD * r->harvest.count / (r->harvest.bytes + 1);
        fetch_line_ahead(&part->main, min_u64(places, BODIES_AHEAD), 1);
    }
    scan_end(&r->scan);
    return more;
}

static bool should_yield(const struct run *run)
{
    struct scan scan = scan_begin(run->part, run->row, false);
    bool yields = !is_over_stream(run->part) && scan_would_share(&scan);
    scan_end(&scan);
    return yields;
}

static uint64_t attempt_of(const Weir__QueueReceive *request)
{
    if (request->attempt.len == 0) {
        return 0;
    }
    const uint8_t *bytes = request->attempt.data;
    uint64_t hash = idmap_mix(idmap_mix(get_u64(bytes)) + get_u64(bytes + U64));
    uint64_t kind = request->dead           ? ATTEMPT_OF_DEAD
                    : request->is_tentative ? ATTEMPT_TENTATIVE
                                            : ATTEMPT_PLAIN;
    return (hash & ~(uint64_t)ATTEMPT_KIND_MASK) | kind;
}

enum status handle_queue_receive(struct run *run)
{
    const Weir__QueueReceive *request = (const Weir__QueueReceive *)run->call->request;
    struct part *part = run->part;
    if (request->max_messages == 0 || request->max_messages > LEDGER_ENTRIES_MAX ||
        request->max_bytes > LEDGER_REPLY_BYTES_MAX ||
        request->visibility_ms > LEDGER_VISIBILITY_MS_MAX ||
        (request->attempt.len != 0 && request->attempt.len != ATTEMPT_BYTES) ||
        (request->dead && !is_over_stream(part))) {
        return reject(run, STATUS_INVALID, "a parameter of the receive is out of range");
    }
    Weir__QueueReceiveReply *reply = reply_create(run, &weir__queue_receive_reply__descriptor);
    if (reply == NULL) {
        return STATUS_NO_MEMORY;
    }
    struct receive r = {.run = run,
                        .keys = {.run = run, .keys = request->keys},
                        .attempt = attempt_of(request),
                        .until_ms = run->ledger->now_ms + request->visibility_ms,
                        .harvest.max = request->max_messages,
                        .harvest.max_bytes =
                            request->max_bytes != 0 ? request->max_bytes : LEDGER_REPLY_BYTES_MAX};
    struct holder *earlier = (struct holder *)idmap_find(&part->attempts, r.attempt);
    if (earlier != NULL && !MUTANT(ATTEMPT_FORGOTTEN)) {
        enum status status = repeat(&r, earlier);
        if (status != STATUS_OK) {
            return status;
        }
    }
    if (request->may_yield && r.harvest.count == 0 && r.keys.needed == NULL && should_yield(run)) {
        reply->yielded = reply->more = true;
        run->promises_nothing = true;
        return STATUS_OK;
    }
    part->counters.receives += !request->dead;
    part->woken -= part->woken > 0;
    reply->more = r.harvest.count > 0 || r.keys.needed != NULL || receive_anew(&r, request->dead);
    if (r.harvest.count == 0 && r.keys.needed != NULL) {
        reply->needed_key = r.keys.needed;
        reply->more = true;
        run->promises_nothing = true;
        return STATUS_OK;
    }
    reply->messages = r.harvest.messages;
    reply->n_messages = r.harvest.count;
    /* A part over a stream may still be given cursors. */
    reply->drained =
        part_is_drained(part) && !is_over_stream(part) && part->written_end <= run->ledger->commit;
    return r.harvest.count > 0 ? STATUS_OK : explain_nothing(&r, !request->has_fallback);
}
