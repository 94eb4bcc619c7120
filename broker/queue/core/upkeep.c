/* What keeps memory bounded: pages and runs are written, and what is too old is removed. Receives
 * and counts pass over expired messages by themselves, so the sweep need not be punctual. */
#include "broker/queue/core/leader.h"

enum { SWEEP_INTERVALS = 5, MARK_MS = 14 * 24 * 3600 * 1000 };

void write_page(struct line *line, uint32_t most)
{
    struct ledger *ledger = line->part->ledger;
    emit_page_begin(line, 0);
    for (uint32_t i = 0; i < line->back_ring.count && i < most; i++) {
        emit_ref(ledger, line_back(line, i));
    }
    emit_finish(line->part);
}

void write_due_pages(struct ledger *ledger)
{
    while (!list_empty(&ledger->full_lines) && !has_failed(ledger)) {
        write_page(CONTAINER_OF(ledger->full_lines.next, struct line, long_node),
                   ledger->options.page_refs);
    }
    while (ledger->total.backs >= ledger->options.back_refs && !list_empty(&ledger->long_lines) &&
           !has_failed(ledger)) {
        write_page(CONTAINER_OF(ledger->long_lines.next, struct line, long_node),
                   ledger->options.page_refs);
    }
}

static uint64_t last_due_ms(const struct line *run)
{
    return run->back_ring.count > 0 ? line_back(run, run->back_ring.count - 1)->due_ms
                                    : line_page(run, run->page_ring.count - 1)->due_ms.high;
}

/* The heap continues a run that ends before it begins, or becomes a new one. */
static void write_run(struct part *part)
{
    struct ledger *ledger = part->ledger;
    const struct extras *extras = part->extras;
    uint64_t key = ledger->end;
    IDMAP_FOR_EACH (node, &extras->runs) {
        if (last_due_ms((const struct line *)node) <= extras->delayed[0].due_ms) {
            key = min_u64(key, node->key);
        }
    }
    if (key == ledger->end && extras->runs.count >= ledger->options.runs_max) {
        return;
    }
    struct fields fields = {0};
    add(&fields, key, U48);
    emit_record(part, KIND_RUN, &fields);
    ledger->has_new_runs = true;
    struct line *run = line_find(part, PLACE_RUN, key);
    while (run != NULL && run->back_ring.count > 0 && !has_failed(ledger)) {
        write_page(run, ledger->options.page_refs);
    }
}

static void write_dedup_page(struct part *part)
{
    emit_begin(part, KIND_DEDUP_PAGE, &(struct fields){0});
    for (uint32_t i = 0; i < part->ledger->options.page_refs; i++) {
        emit_bytes(part->ledger, bytes_of(dedup_back(&part->extras->dedup, i), DEDUP_BYTES));
    }
    emit_finish(part);
}

/* An EXPIRE of any later time removes something. */
static uint64_t first_removable_ms(struct part *part)
{
    uint64_t first_ms = NEVER;
    IDMAP_FOR_EACH (node, &part->open) {
        const struct message *message = (const struct message *)node;
        if (message->state != MESSAGE_LEAVING) {
            first_ms = min_u64(first_ms, ref_born_ms(&message->ref));
        }
    }
    for (struct line *line = line_after(part, NULL); line != NULL; line = line_after(part, line)) {
        for (uint32_t i = 0; i < line->page_ring.count; i++) {
            first_ms = min_u64(first_ms, line_page(line, i)->born_ms.high);
        }
        for (uint32_t i = 0; i < line->back_ring.count; i++) {
            first_ms = min_u64(first_ms, ref_born_ms(line_back(line, i)));
        }
    }
    for (uint32_t i = 0; i < part->extras->delayed_count; i++) {
        first_ms = min_u64(first_ms, ref_born_ms(&part->extras->delayed[i]));
    }
    return first_ms;
}

static void expire(struct part *part, uint64_t horizon_ms)
{
    uint64_t before = part->messages;
    if (part->oldest_ms >= horizon_ms) {
        return;
    }
    uint64_t first_ms = first_removable_ms(part);
    if (list_empty(&part->transfers)) { /* else a message may come back */
        part->oldest_ms = first_ms;
    }
    if (first_ms < horizon_ms) {
        struct fields fields = {0};
        add(&fields, horizon_ms, U48);
        emit_record(part, KIND_EXPIRE, &fields);
        count_dropped(part, &part->counters.expired, before - part->messages);
    }
}

/* An EXPIRE leaves a page of which only a part has expired. Returns whether to come again. */
static bool expire_front(struct line *line)
{
    struct part *part = line->part;
    struct source source = {.place = line->place, .run = line->node.key};
    /* The line is freed with its last message. */
    for (uint64_t left = line->count; left > 0 && !has_failed(part->ledger); left--) {
        if (line->page_ring.count == 0 ||
            line_page(line, 0)->born_ms.low >= part->expired.before_ms) {
            return false;
        }
        enum status status = fetch_ref(line, 0, &source.ref);
        if (status != STATUS_OK || source.ref.id >= part->expired.end ||
            ref_born_ms(&source.ref) >= part->expired.before_ms) {
            return status == STATUS_MORE;
        }
        if (part->ledger->aside_budget == 0) {
            return true;
        }
        part->ledger->aside_budget--;
        emit_gone(part, &source, GONE_EXPIRED);
    }
    return false;
}

/* A raised retention must not bring back what receives and counts have passed over. Nothing else is
 * removed: the raise may have come long before this leader saw it, and in time for the rest. */
void upkeep_follow_retention(struct part *part, bool is_raised)
{
    if (is_raised && !part->expired.is_pending && !is_over_stream(part)) {
        expire(part, part->expired.before_ms);
        part->expired.is_pending = true;
    }
    if (part->expired.is_pending) {
        part->expired.is_pending = false;
        for (struct line *line = line_after(part, NULL), *next; line != NULL; line = next) {
            next = line_after(part, line);
            part->expired.is_pending |= expire_front(line);
        }
    }
    if (!part->expired.is_pending) {
        part->expired.before_ms = part_horizon_ms(part);
        part->expired.end = part->ledger->end;
    }
}

static uint64_t oldest_mark_ms(const struct part *part)
{
    return part->extras->mark_count > 0 ? part->extras->oldest_mark_ms : NEVER;
}

/* Ids go in the order of sending, so one from the future keeps all later ones until none counts. */
static bool has_only_stale_ids(const struct part *part)
{
    const struct range recent = clock_deduplication_ms(part);
    uint64_t last_ms = dedup_last_ms(&part->extras->dedup);
    return dedup_oldest_ms(&part->extras->dedup) > recent.high && last_ms != NEVER &&
           (last_ms + CLOCK_TOLERANCE_MS < recent.low || last_ms > recent.high);
}

/* Deduplication ids go on any clock: without the controllers they would reach their limit. */
static void forget(struct part *part)
{
    const struct ledger *ledger = part->ledger;
    uint64_t dedup_ms =
        has_only_stale_ids(part) ? NEVER >> 16 : time_ago(ledger, ledger->options.deduplication_ms);
    uint64_t marks_ms = ledger->conditions.clock_confirmed ? time_ago(ledger, MARK_MS) : 0;
    if (dedup_oldest_ms(&part->extras->dedup) < dedup_ms || oldest_mark_ms(part) < marks_ms) {
        struct fields fields = {0};
        add(&fields, dedup_ms, U48);
        add(&fields, marks_ms, U48);
        emit_record(part, KIND_FORGET, &fields);
    }
}

static uint64_t outlived_ms(uint64_t since_ms, uint64_t life_ms)
{
    return since_ms == NEVER ? NEVER : since_ms + life_ms + 1;
}

static uint64_t next_sweep_ms(const struct part *part)
{
    const struct ledger_options *options = &part->ledger->options;
    uint64_t due_ms =
        min_u64(outlived_ms(dedup_oldest_ms(&part->extras->dedup), options->deduplication_ms),
                outlived_ms(oldest_mark_ms(part), MARK_MS));
    if (has_only_stale_ids(part)) {
        due_ms = 0;
    } else if (part->retention_s != 0 && !part->is_dormant) {
        due_ms = min_u64(due_ms, outlived_ms(part->oldest_ms, (uint64_t)part->retention_s * 1000));
    }
    return max_u64(due_ms, time_after(part->ledger, part->swept_ms,
                                      (uint64_t)SWEEP_INTERVALS * options->maintenance_ms));
}

static void release_if_empty(struct heap *heap)
{
    if (heap->count == 0 && heap->items != NULL) {
        free(heap->items);
        *heap = (struct heap){0};
    }
}

uint64_t upkeep_attend(struct part *part)
{
    const struct ledger *ledger = part->ledger;
    if (part->extras->delayed_count >= ledger->options.run_refs) {
        write_run(part);
    }
    while (part->extras->dedup.back >= ledger->options.page_refs && !has_failed(ledger)) {
        write_dedup_page(part);
    }
    if (next_sweep_ms(part) <= ledger->now_ms) {
        part->swept_ms = ledger->now_ms;
        expire(part, part_horizon_ms(part));
        forget(part);
    }
    release_if_empty(&part->timeouts);
    release_if_empty(&part->visible[0]);
    release_if_empty(&part->visible[1]);
    release_if_empty(&part->ready_groups);
    return min_u64(next_sweep_ms(part), part->expired.is_pending ? part_stall(part) : NEVER);
}
