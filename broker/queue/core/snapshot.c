/* What keeps the log and its loads short: snapshots, trims (M8), and the decision to carry. */
#include "broker/queue/core/leader.h"

enum {
    QUIET_INTERVALS = 3600, /* after which any change is worth a snapshot */
    TRIM_INTERVALS = 10,    /* after which one that frees segments is */
    RETURN_INTERVALS = 30,  /* between passes that carry from the archive */
    PARTS_PER_TURN = 4096,
    LOW_DISK_WASTE_SHARE =
        8,               /* of the live bytes; carrying writes so many for each that it frees */
    STEPS_PER_SLACK = 4, /* of carrying on a low disk, for each options.carry_bytes: at most */
    KEEPS_MAX = 256,     /* entries of an END, about */
    MESSAGE_OVERHEAD_BYTES = 128 /* that carrying writes beside the content */
};

uint64_t space_live_bytes(const struct ledger *ledger)
{
    uint64_t bytes = ledger->total.bytes + ledger->total.messages * MESSAGE_OVERHEAD_BYTES;
    return bytes - min_u64(bytes, ledger->dormant.live_bytes);
}

static bool is_kept(const struct ledger *ledger, const struct keep *keep)
{
    const struct ledger_conditions *conditions = &ledger->conditions;
    return !conditions->disk_low && conditions->keep_ms > 0 && keep->lowest >= ledger->trimmed &&
           keep->ms.high >= time_ago(ledger, conditions->keep_ms);
}

static uint64_t complete_since_ms(const struct ledger *ledger)
{
    uint64_t since_ms = ledger->kept_since_ms;
    for (uint32_t i = 0; i < ledger->keep_count; i++) {
        if (!is_kept(ledger, &ledger->keeps[i])) {
            since_ms = max_u64(since_ms, ledger->keeps[i].ms.high + 1);
        }
    }
    return min_u64(since_ms, ledger->now_ms + 1);
}

uint64_t space_kept_since_ms(const struct ledger *ledger)
{
    return max_u64(complete_since_ms(ledger), time_ago(ledger, ledger->conditions.keep_ms));
}

uint64_t space_kept_from(const struct ledger *ledger)
{
    uint64_t lowest = ledger->end;
    for (uint32_t i = 0; i < ledger->keep_count; i++) {
        if (is_kept(ledger, &ledger->keeps[i])) {
            lowest = min_u64(lowest, ledger->keeps[i].lowest);
        }
    }
    return lowest;
}

static uint64_t lowest_dedup_page(const struct part *part)
{
    const struct dedup *dedup = &part->extras->dedup;
    return dedup->page_ring.count > 0 ? dedup->pages[dedup->page_ring.first].offset : NEVER;
}

static uint64_t lowest_needed(struct part *part)
{
    uint64_t pages = lowest_dedup_page(part), bodies = NEVER;
    for (struct line *line = line_after(part, NULL); line != NULL; line = line_after(part, line)) {
        for (uint32_t i = 0; i < line->page_ring.count && !MUTANT(TRIM_IGNORES_PAGES); i++) {
            pages = min_u64(pages, line_page(line, i)->lowest);
        }
        for (uint32_t i = 0; i < line->back_ring.count; i++) {
            bodies = min_u64(bodies, line_back(line, i)->location);
        }
    }
    IDMAP_FOR_EACH (node, &part->open) {
        bodies = min_u64(bodies, ((const struct message *)node)->ref.location);
    }
    for (uint32_t i = 0; i < part->extras->delayed_count; i++) {
        bodies = min_u64(bodies, part->extras->delayed[i].location);
    }
    return is_over_stream(part) ? pages : min_u64(pages, bodies);
}

/* ---- dormant parts (M16) ---- */

static void count_dormant(const struct part *part)
{
    struct ledger *ledger = part->ledger;
    ledger->dormant.floor = ledger->dormant.parts++ == 0
                                ? part->dormant_floor
                                : min_u64(ledger->dormant.floor, part->dormant_floor);
    ledger->dormant.live_bytes += part->bytes + part->messages * MESSAGE_OVERHEAD_BYTES;
}

static void recount_dormant(struct ledger *ledger)
{
    if (ledger->dormant.parts == 0) {
        return;
    }
    ledger->dormant.parts = ledger->dormant.live_bytes = 0;
    LIST_FOR_EACH (node, &ledger->part_list) {
        const struct part *part = CONTAINER_OF(node, struct part, ledger_node);
        if (part->is_dormant) {
            count_dormant(part);
        }
    }
}

void space_include(struct part *part)
{
    struct ledger *ledger = part->ledger;
    uint64_t lowest = lowest_needed(part);
    ledger->floor = min_u64(ledger->floor, lowest);
    ledger->snapshot.floor = min_u64(ledger->snapshot.floor, lowest);
    ledger->writing.floor = min_u64(ledger->writing.floor, lowest);
}

void space_set_dormant(struct part *part, bool is_dormant)
{
    part->is_dormant = is_dormant;
    part->ledger->bytes_since_snapshot++; /* the next snapshot has another floor */
    if (is_dormant) {
        part->dormant_floor = lowest_needed(part);
        count_dormant(part);
    } else {
        space_include(part);
    }
}

/* ---- writing a snapshot ---- */

static void begin_snapshot(struct ledger *ledger)
{
    emit_flush(ledger);
    ledger->writing = (struct snapshot){.begin = ledger->end, .floor = ledger->end};
    ledger->snapshot_next = ledger->part_list.next;
    ledger->bytes_since_snapshot = 0;
    ledger->wants_snapshot = false;
    emit_header(ledger, KIND_BEGIN, 0);
}

static void on_state_entry(struct state_sink *sink, struct bytes fields, struct bytes text)
{
    struct ledger *ledger = sink->part->ledger;
    if (ledger->record.size == 0 || ledger->record.size >= ledger->options.record_bytes) {
        emit_header(ledger, KIND_STATE, sink->part->node.key);
    }
    emit_bytes(ledger, fields);
    emit_bytes(ledger, text);
}

static void write_part(struct part *part)
{
    struct ledger *ledger = part->ledger;
    if (part_is_blank(part)) {
        part->is_opened = false;
        return;
    }
    state_encode_part(&(struct state_sink){.entry = on_state_entry, .part = part});
    emit_flush(ledger);
    if (part->is_dormant) { /* its backs may have become pages */
        part->dormant_floor = lowest_needed(part);
        ledger->dormant.floor = min_u64(ledger->dormant.floor, part->dormant_floor);
    } else {
        ledger->writing.floor = min_u64(ledger->writing.floor, lowest_needed(part));
    }
}

/* Those that still count, with neighbours merged so that their number stays bounded. */
static void write_keeps(struct ledger *ledger)
{
    uint64_t span_ms = ledger->conditions.keep_ms / KEEPS_MAX;
    for (uint32_t i = 0; i < ledger->keep_count;) {
        struct keep keep = ledger->keeps[i++];
        if (!is_kept(ledger, &keep)) {
            continue;
        }
        for (; i < ledger->keep_count && is_kept(ledger, &ledger->keeps[i]) &&
               ledger->keeps[i].ms.high <= keep.ms.low + span_ms;
             i++) {
            keep.ms.low = min_u64(keep.ms.low, ledger->keeps[i].ms.low);
            keep.ms.high = max_u64(keep.ms.high, ledger->keeps[i].ms.high);
            keep.lowest = min_u64(keep.lowest, ledger->keeps[i].lowest);
        }
        struct fields entry = {0};
        keep_encode(&entry, &keep);
        emit_bytes(ledger, fields_bytes(&entry));
    }
}

static void end_snapshot(struct ledger *ledger)
{
    struct fields head = {0};
    add(&head, ledger->writing.begin, U48);
    add(&head, ledger->writing.floor, U48);
    add(&head, ledger->writing.bytes, U48);
    add(&head, complete_since_ms(ledger), U48);
    emit_header(ledger, KIND_END, 0);
    emit_bytes(ledger, fields_bytes(&head));
    write_keeps(ledger);
    if (has_failed(ledger)) {
        return;
    }
    apply_end(ledger, ledger->end - 1,
              bytes_of(ledger->record.data + HEADER_BYTES, ledger->record.size - HEADER_BYTES));
    ledger->hooks.end_snapshot(ledger->hooks.context, ledger->writing.begin);
    emit_flush(ledger);
    ledger->snapshot_next = NULL;
    ledger->snapshot_ms = ledger->now_ms;
    ledger->snapshots++;
}

static void continue_snapshot(struct ledger *ledger)
{
    emit_flush(ledger);
    uint64_t limit = ledger->writing.bytes + ledger->options.snapshot_turn_bytes;
    for (int i = 0; i < PARTS_PER_TURN && ledger->writing.bytes <= limit; i++) {
        struct list *node = ledger->snapshot_next;
        if (node == &ledger->part_list) {
            end_snapshot(ledger);
            return;
        }
        ledger->snapshot_next = node->next;
        write_part(CONTAINER_OF(node, struct part, ledger_node));
    }
}

void space_snapshot_now(struct ledger *ledger)
{
    begin_snapshot(ledger);
    while (ledger->snapshot_next != NULL && !has_failed(ledger)) {
        continue_snapshot(ledger);
    }
}

/* ---- deciding ---- */

static uint64_t bytes_before(const struct ledger *ledger, uint64_t offset)
{
    return ledger->hooks.bytes_before(ledger->hooks.context, offset);
}

uint64_t space_floor(const struct ledger *ledger)
{
    return min_u64(min_u64(ledger->floor, ledger->commit), space_kept_from(ledger));
}

static void trim(struct ledger *ledger)
{
    uint64_t to = space_floor(ledger);
    if (bytes_before(ledger, to) > 0) {
        ledger->trimmed = max_u64(ledger->trimmed, to);
        ledger->hooks.trim(ledger->hooks.context, to);
    }
}

/* What a trim to this offset would free beyond the trims that were ordered already. */
static uint64_t gain_at(const struct ledger *ledger, uint64_t offset)
{
    uint64_t bytes = bytes_before(ledger, offset);
    return bytes - min_u64(bytes, bytes_before(ledger, ledger->trimmed));
}

/* What only live messages keep below this offset. The rest goes when replay no longer needs it. */
static uint64_t carrying_gain_at(const struct ledger *ledger, uint64_t offset)
{
    uint64_t bytes = gain_at(ledger, offset);
    return bytes - min_u64(bytes, gain_at(ledger, ledger->floor));
}

/* The first GONE that replay needs. Its body may be much older, but carrying must not stop there:
 * each later delete from an old backlog would keep the log from that backlog on. */
static uint64_t first_kept_delete(const struct ledger *ledger)
{
    for (uint32_t i = 0; i < ledger->keep_count; i++) {
        if (is_kept(ledger, &ledger->keeps[i])) {
            return ledger->keeps[i].offset;
        }
    }
    return NEVER;
}

/* On a low disk it is little more than carrying itself leaves behind: a snapshot for each step. */
static uint64_t tolerated_waste(const struct ledger *ledger, uint64_t needed)
{
    uint64_t slack = max_u64(ledger->options.carry_bytes, 1);
    if (!ledger->conditions.disk_low) {
        return max_u64(needed, slack);
    }
    uint64_t steps = STEPS_PER_SLACK * needed / slack + 1;
    uint64_t step_bytes = ledger->snapshot.bytes +
                          min_u64(ledger->total.messages, ledger->options.page_refs) * REF_BYTES;
    return min_u64(needed, needed / LOW_DISK_WASTE_SHARE + steps * step_bytes);
}

/* Carries out of the older half of what could go: newer messages are likely to go by themselves.
 * On a low disk it takes one segment, to give space back before it needs more. */
static void consider_carrying(struct ledger *ledger, uint64_t needed)
{
    uint64_t limit = min_u64(ledger->commit, first_kept_delete(ledger));
    uint64_t tolerated = needed + tolerated_waste(ledger, needed);
    if (ledger->conditions.disk_full || carrying_gain_at(ledger, limit) <= tolerated ||
        MUTANT(NO_CARRY)) {
        return;
    }
    LIST_FOR_EACH (node, &ledger->part_list) { /* these go within minutes */
        limit = min_u64(limit, lowest_dedup_page(CONTAINER_OF(node, struct part, ledger_node)));
    }
    uint64_t gain = carrying_gain_at(ledger, limit), low = ledger->trimmed;
    if (gain <= tolerated) {
        return;
    }
    while (low < limit) {
        uint64_t middle = low + (limit - low) / 2;
        if (2 * carrying_gain_at(ledger, middle) < (ledger->conditions.disk_low ? 1 : gain)) {
            low = middle + 1;
        } else {
            limit = middle;
        }
    }
    carry_begin(ledger, limit);
}

/* After a restore the last snapshot, and what it refers to, may be only in the archive. A new snapshot
 * lets the next leader load without the store. Pages of deduplication IDs are not carried, so passes
 * may be in vain for some minutes. */
static void plan_return(struct ledger *ledger)
{
    const struct ledger_conditions *conditions = &ledger->conditions;
    uint64_t pause_ms = RETURN_INTERVALS * ledger->options.maintenance_ms;
    if (ledger->snapshot.floor >= conditions->log_start) {
        return;
    }
    if (ledger->snapshot.begin < conditions->log_start) {
        ledger->wants_snapshot = true;
    } else if (ledger->carry == NULL && !conditions->disk_low &&
               time_after(ledger, ledger->returned_ms, pause_ms) <= ledger->now_ms) {
        ledger->returned_ms = ledger->now_ms;
        carry_begin(ledger, conditions->log_start);
    }
}

static void plan(struct ledger *ledger)
{
    const struct ledger_options *options = &ledger->options;
    uint64_t limit = min_u64(ledger->commit, space_kept_from(ledger));
    uint64_t needed = space_live_bytes(ledger) + 2 * ledger->snapshot.bytes;
    uint64_t gain = gain_at(ledger, limit);
    uint64_t intervals = QUIET_INTERVALS;
    if (gain > options->snapshot_ratio * ledger->snapshot.bytes) {
        /* On a low disk consumers must get back each segment that they have emptied. */
        bool is_short = ledger->conditions.disk_low || ledger->conditions.disk_full;
        bool is_cheap = ledger->bytes_since_snapshot >= ledger->snapshot.bytes;
        intervals = is_short && is_cheap ? 1 : gain > needed ? TRIM_INTERVALS : QUIET_INTERVALS;
    }
    ledger->wants_snapshot = ledger->bytes_since_snapshot > 0 &&
                             time_after(ledger, ledger->snapshot_ms,
                                        intervals * options->maintenance_ms) <= ledger->now_ms;
    plan_return(ledger);
    if (ledger->carry == NULL) {
        consider_carrying(ledger, needed);
    }
}

uint64_t space_attend(struct ledger *ledger)
{
    const struct ledger_options *options = &ledger->options;
    bool is_committed = ledger->snapshot_end <= ledger->commit || MUTANT(TRIM_UNCOMMITTED);
    bool is_idle = is_committed && ledger->snapshot_next == NULL;
    if (is_committed && ledger->floor != ledger->snapshot.floor) {
        ledger->floor = ledger->snapshot.floor;
        trim(ledger);
    }
    uint64_t next_ms = time_after(ledger, ledger->maintained_ms, options->maintenance_ms);
    if (next_ms <= ledger->now_ms) {
        next_ms = ledger->now_ms + options->maintenance_ms;
        if (is_idle && !ledger->wants_snapshot) { /* else in the turn after that has ended */
            ledger->maintained_ms = ledger->now_ms;
            recount_dormant(ledger);
            trim(ledger);
            plan(ledger);
        }
    }
    if (ledger->conditions.congested) {
        return ledger->now_ms + retry_ms(ledger);
    }
    next_ms = min_u64(next_ms, carry_attend(ledger));
    uint64_t threshold =
        max_u64(options->snapshot_bytes, options->snapshot_ratio * ledger->snapshot.bytes);
    if (is_idle && (ledger->wants_snapshot || ledger->bytes_since_snapshot > threshold)) {
        begin_snapshot(ledger);
    }
    if (ledger->snapshot_next != NULL) {
        continue_snapshot(ledger);
    }
    return ledger->snapshot_next != NULL ? ledger->now_ms : next_ms;
}
