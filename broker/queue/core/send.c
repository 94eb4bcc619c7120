/* Sends. A repeated one is recognized by its token in a standard queue, by its deduplication ids in
 * a FIFO queue, and by its numbers if it is a transfer (M11); also in a closed part (M13). */
#include "base/sha256.h"
#include "broker/queue/core/leader.h"

#define DELAY_MS_MAX ((uint64_t)366 * 24 * 3600 * 1000)

static bool is_short(const char *text)
{
    return text[0] == '\0' || strlen(text) <= LEDGER_TEXT_MAX;
}

NODISCARD static enum status validate(struct run *run, const Weir__QueueSend *send, bool *delays)
{
    if (is_over_stream(run->part)) {
        return reject(run, STATUS_INVALID, "a queue over a stream takes no sends");
    }
    if (send->n_entries == 0 || send->n_entries > LEDGER_ENTRIES_MAX) {
        return reject(run, STATUS_INVALID, "a send must have 1 to 1,000 messages");
    }
    if ((send->token.len != 0 && send->token.len != LEDGER_TOKEN_BYTES) ||
        (send->source.len != 0 && send->source.len != SOURCE_NAME_BYTES)) {
        return reject(run, STATUS_INVALID, "a token or a source must have 16 bytes");
    }
    size_t bytes = 0;
    for (size_t i = 0; i < send->n_entries; i++) {
        const Weir__QueueSend__Entry *entry = send->entries[i];
        if (!is_short(entry->group) || !is_short(entry->deduplication_id) ||
            (entry->origin != NULL && !is_short(entry->origin->source_name))) {
            return reject(run, STATUS_INVALID, "a group, an id or a name exceeds 255 bytes");
        }
        if (entry->delay_ms > DELAY_MS_MAX) {
            return reject(run, STATUS_INVALID, "a delay exceeds a year");
        }
        *delays |= entry->delay_ms > 0;
        bytes += entry->body.len + entry->metadata.len;
    }
    return bytes <= LEDGER_SEND_BYTES_MAX
               ? STATUS_OK
               : reject(run, STATUS_INVALID, "the messages of a send exceed 4 MiB");
}

NODISCARD static enum status admit(struct run *run, size_t count, bool delays)
{
    const char *reason = budget_for_send(run->part, count, delays);
    if (reason == NULL) {
        return STATUS_OK;
    }
    run->part->rejection = reason;
    run->part->rejected_ms = run->ledger->now_ms;
    return reject(run, STATUS_THROTTLED, reason);
}

/* Reads and indexes the deduplication ids. Millions of them take many turns. */
NODISCARD static enum status prepare_dedup(struct run *run, size_t count)
{
    struct part *part = run->part;
    if (!part_extend(part)) {
        return STATUS_NO_MEMORY;
    }
    const struct dedup *dedup = &part->extras->dedup;
    uint32_t own = run->ledger->options.page_refs; /* a small part does not wait for a large one */
    uint32_t *budget = dedup->count <= own ? &own : &run->ledger->dedup_budget;
    while (dedup->unread > 0 && *budget > 0) {
        uint32_t last = dedup->unread - 1;
        struct reader from;
        enum kind kind;
        enum status status =
            fetch_record(part, dedup->pages[ring_at(&dedup->page_ring, last)].offset, &kind, &from);
        for (uint32_t i = 1; status == STATUS_MORE && i <= READ_AHEAD && i <= last; i++) {
            fetch_ahead(part->ledger, dedup->pages[ring_at(&dedup->page_ring, last - i)].offset);
        }
        if (status != STATUS_OK) {
            return status;
        }
        if (kind != KIND_DEDUP_PAGE || !dedup_fill(part, from.rest)) {
            return STATUS_CORRUPT;
        }
        *budget -= (uint32_t)min_u64(*budget, from.rest.size / DEDUP_BYTES);
    }
    if (dedup->unread == 0 &&
        dedup_index(part, run->row->settings->deduplicate_by_group, count, budget)) {
        return STATUS_OK;
    }
    run->ledger->retries_parked = true;
    return STATUS_MORE;
}

static uint64_t due_ms_of(const struct part *part, uint64_t delay_ms)
{
    uint64_t now_ms = part->ledger->now_ms, due_ms = now_ms + delay_ms;
    if (is_fifo(part)) { /* the front may have had an older row */
        due_ms = min_u64(max_u64(due_ms, part->latest_due_ms), clock_last_due_ms(part));
    }
    return due_ms > now_ms ? due_ms : 0;
}

/* A source that was rolled back uses its numbers again, with later times. */
static bool mark_covers(const struct mark *mark, const Weir__QueueSend__Entry *entry)
{
    return mark != NULL && entry->number <= mark->number &&
           (mark->newest_ms == 0 || entry->logged_ms <= mark->newest_ms);
}

/* The time of the mark after this send. The times of dead letters may fall, so it is the latest. */
static uint64_t next_mark_time(const struct part *part, const Weir__QueueSend *send)
{
    if (send->source.len == 0 || send->entries[0]->logged_ms == 0) {
        return 0;
    }
    const struct mark *mark = part_find_mark(part, send->source.data);
    uint64_t newest_ms = max_u64(send->newest_ms, mark == NULL ? 0 : mark->newest_ms);
    for (size_t i = 0; i < send->n_entries; i++) {
        newest_ms = max_u64(newest_ms, send->entries[i]->logged_ms);
    }
    return newest_ms;
}

static void send_one(struct run *run, const Weir__QueueSend *send, uint64_t mark_ms,
                     const Weir__QueueSend__Entry *entry, Weir__QueueSendReply__Result *result)
{
    struct ledger *ledger = run->ledger;
    struct part *part = run->part;
    uint8_t hash[SHA256_BYTES];
    struct send_head head = {.ref.group = queue_group_hash(bytes_of_string(entry->group)),
                             .ref.sent_ms = clock_stamp_send(part),
                             .ref.due_ms = due_ms_of(part, entry->delay_ms)};
    if (send->source.len != 0) {
        const struct mark *mark = part_find_mark(part, send->source.data);
        result->duplicate = mark_covers(mark, entry) && !MUTANT(NO_MARK);
        head.from = send->source.data;
        head.number = entry->number;
        head.arrived_ms = ledger->now_ms;
        if (is_fifo(part)) { /* or its wait would depend on the other messages of this part */
            head.ref.due_ms = due_ms_of(part, run->row->settings->delay_s * UINT64_C(1000));
        }
        if (entry->origin != NULL) {
            head.ref.receives = (uint16_t)min_u64(entry->origin->receive_count, UINT16_MAX);
            head.ref.sent_ms = entry->origin->sent_ms ? entry->origin->sent_ms : head.ref.sent_ms;
        }
    } else if (is_fifo(part) && entry->deduplication_id[0] != '\0') {
        sha256_of(bytes_of_string(entry->deduplication_id), hash);
        put_u64(hash + DEDUP_HASH_BYTES, head.ref.group);
        head.dedup = hash;
        result->id = dedup_find(part, hash, clock_deduplication_ms(part));
        result->duplicate = result->id != 0;
        part->counters.deduplicated += result->id != 0;
    }
    if (result->duplicate || part->closed_ms != 0) {
        result->status = result->duplicate ? STATUS_OK : STATUS_SEALED;
        return;
    }
    if (head.from != NULL) {
        emit_mark_time(part, mark_ms);
    }
    struct fields first = {0};
    send_head_encode(&first, &head);
    emit_begin(part, KIND_SEND, &first);
    (void)allocated(ledger, content_encode(&ledger->record, entry));
    emit_finish(part);
    result->id = ledger->end - 1;
    part->counters.sent++;
    part->counters.sent_bytes += entry->body.len;
}

static Weir__QueueSendReply *create_reply(struct run *run, size_t count)
{
    Weir__QueueSendReply *reply = reply_create(run, &weir__queue_send_reply__descriptor);
    Weir__QueueSendReply__Result *results = arena_take(run->call->arena, count * sizeof(*results));
    Weir__QueueSendReply__Result **list = arena_take(run->call->arena, count * sizeof(*list));
    if (reply == NULL || results == NULL || list == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < count; i++) {
        weir__queue_send_reply__result__init(&results[i]);
        list[i] = &results[i];
    }
    reply->results = list;
    reply->n_results = count;
    reply->retired =
        run->part->closed_ms != 0 &&
        run->part->closed_ms < time_ago(run->ledger, run->ledger->options.deduplication_ms);
    return reply;
}

enum status handle_queue_send(struct run *run)
{
    const struct ledger_call *call = run->call;
    const Weir__QueueSend *send = (const Weir__QueueSend *)call->request;
    struct ledger *ledger = run->ledger;
    struct part *part = run->part;
    bool has_token = !is_fifo(part) && send->source.len == 0 && send->token.len != 0;
    bool is_retry = has_token && call->original_count != 0;
    bool stores = !is_retry && part->closed_ms == 0, delays = false;
    enum status status = validate(run, send, &delays);
    if (status == STATUS_OK && is_retry && call->original_count != send->n_entries) {
        status = reject(run, STATUS_INVALID, "the token belongs to another request");
    }
    if (status == STATUS_OK && is_fifo(part)) {
        status = prepare_dedup(run, send->n_entries);
    }
    if (status == STATUS_OK && stores) {
        status = admit(run, send->n_entries, delays);
    }
    if (status != STATUS_OK) {
        return status;
    }
    Weir__QueueSendReply *reply = create_reply(run, send->n_entries);
    if (reply == NULL) {
        return STATUS_NO_MEMORY;
    }
    if (has_token && stores) {
        emit_open(part);
        ledger->hooks.begin_call(ledger->hooks.context, send->token.data,
                                 (uint32_t)send->n_entries);
    }
    uint64_t mark_ms = next_mark_time(part, send);
    for (size_t i = 0; i < send->n_entries && !has_failed(ledger); i++) {
        if (is_retry) {
            reply->results[i]->id = call->original_offset + i;
            reply->results[i]->duplicate = true;
        } else {
            send_one(run, send, mark_ms, send->entries[i], reply->results[i]);
        }
    }
    return STATUS_OK;
}
