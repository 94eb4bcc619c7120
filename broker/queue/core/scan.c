/* Which message comes next (docs/internals/queues.md, "Choosing messages"). */
#include "base/array.h"
#include "broker/queue/core/leader.h"

enum {
    DAMAGED_MS = 10000,   /* between the reads of a damaged body */
    MISSES_MAX = 32,      /* unreadable bodies and pages after which a scan gives up */
    GROUP_STREAK_MAX = 8, /* turns of FIFO groups with a line, before the main line has one */
};

struct scan scan_begin(struct part *part, const Weir__QueueRow *row, bool dead)
{
    CHECK(part->ledger->skipped_count == 0);
    return (struct scan){.part = part,
                         .stream = row->stream,
                         .dead = dead,
                         .horizon_ms = part_horizon_ms(part),
                         .next_due_ms = NEVER};
}

static bool goes_on(const struct scan *scan)
{
    return scan->misses < MISSES_MAX && !has_failed(scan->part->ledger);
}

static bool is_blocked(const struct scan *scan, enum place place)
{
    return (scan->blocked & 1U << place) != 0;
}

static void note_status(struct scan *scan, enum status status)
{
    scan->status = scan->status == STATUS_MORE ? STATUS_MORE : status;
}

/* Takes an item out of its heap until scan_end(). */
static void withdraw(struct scan *scan, struct heap *heap, struct heap_item *item,
                     struct skipped what)
{
    struct ledger *ledger = scan->part->ledger;
    if (allocated(ledger,
                  ARRAY_ROOM(ledger->skipped, ledger->skipped_count, ledger->skipped_capacity))) {
        ledger->skipped[ledger->skipped_count++] = what;
        heap_remove(heap, item);
    }
}

static void skip_line(struct scan *scan, struct line *line)
{
    struct part *part = scan->part;
    if (line->place == PLACE_GROUP || line->place == PLACE_RUN) {
        withdraw(scan, line->place == PLACE_GROUP ? &part->ready_groups : &part->extras->due_runs,
                 &line->turn, (struct skipped){.place = line->place, .key = line->node.key});
    } else {
        scan->blocked |= 1U << line->place;
    }
}

void scan_skip(struct scan *scan, const struct source *source)
{
    struct part *part = scan->part;
    struct line *line = line_of_source(part, source);
    struct message *message = message_find(part, source->ref.id);
    scan->last = NULL;
    if (line != NULL) {
        skip_line(scan, line);
    } else if (source->place == PLACE_OPEN && message != NULL) {
        withdraw(scan, &part->visible[message->dead], &message->item,
                 (struct skipped){.place = PLACE_OPEN, .key = source->ref.id});
    } else {
        scan->blocked |= 1U << source->place;
    }
}

void scan_end(struct scan *scan)
{
    struct part *part = scan->part;
    struct ledger *ledger = part->ledger;
    for (uint32_t i = 0; i < ledger->skipped_count; i++) {
        const struct skipped *skipped = &ledger->skipped[i];
        struct line *line = line_find(part, skipped->place, skipped->key);
        struct message *message =
            skipped->place == PLACE_OPEN ? message_find(part, skipped->key) : NULL;
        if (line != NULL) {
            line_changed(line);
        } else if (message != NULL) {
            message_changed(part, message);
        }
    }
    ledger->skipped_count = 0;
}

/* ---- the fronts of lines ---- */

/* false: it is empty, or cannot be read and has been skipped. */
static bool front_of(struct scan *scan, struct line *line, struct source *out)
{
    if (line->count == 0 || is_blocked(scan, line->place)) {
        return false;
    }
    enum status status = fetch_ref(line, 0, &out->ref);
    if (status == STATUS_OK && line->place == PLACE_GROUP && out->ref.group != line->node.key) {
        status = STATUS_CORRUPT;
    }
    if (status != STATUS_OK) {
        note_status(scan, status);
        scan->misses++;
        skip_line(scan, line);
        return false;
    }
    out->place = line->place;
    out->run = line->node.key;
    return true;
}

/* M7. */
static bool is_due(struct scan *scan, uint64_t due_ms)
{
    if (due_ms > scan->part->ledger->now_ms) {
        scan->next_due_ms = min_u64(scan->next_due_ms, due_ms);
        return false;
    }
    return true;
}

static bool front_of_main(struct scan *scan, struct source *out)
{
    return front_of(scan, &scan->part->main, out) && is_due(scan, out->ref.due_ms);
}

static bool front_of_runs(struct scan *scan, struct source *out)
{
    struct heap *runs = &scan->part->extras->due_runs;
    while (runs->count > 0 && goes_on(scan) &&
           (is_due(scan, heap_next(runs)) || MUTANT(PAGE_HIDES_DUE))) {
        struct line *run = CONTAINER_OF(runs->items[1], struct line, turn);
        if (front_of(scan, run, out)) {
            if (out->ref.due_ms == run->turn.at) {
                return true;
            }
            heap_put(runs, &run->turn, out->ref.due_ms);
        }
    }
    return false;
}

static bool front_of_groups(struct scan *scan, struct source *out)
{
    const struct heap *groups = &scan->part->ready_groups;
    while (groups->count > 0 && goes_on(scan)) {
        if (front_of(scan, CONTAINER_OF(groups->items[1], struct line, turn), out)) {
            return true;
        }
    }
    return false;
}

/* 0 for what was sent before the clock went back. */
static uint64_t ready_since_ms(const struct scan *scan, const struct ref *ref)
{
    uint64_t since_ms = max_u64(ref->sent_ms, ref->due_ms);
    return since_ms > scan->part->ledger->now_ms + CLOCK_TOLERANCE_MS ? 0 : since_ms;
}

static bool has_waited_longer(const struct scan *scan, const struct ref *a, const struct ref *b)
{
    uint64_t a_ms = ready_since_ms(scan, a), b_ms = ready_since_ms(scan, b);
    return a_ms != b_ms ? a_ms < b_ms : a->id < b->id;
}

/* Of the main line and what was delayed: the front that has been due for longest. */
static bool longest_due(struct scan *scan, struct source *out)
{
    const struct extras *extras = scan->part->extras;
    bool found = front_of_main(scan, out);
    if (extras->delayed_count > 0 && !is_blocked(scan, PLACE_DELAYED) &&
        is_due(scan, extras->delayed[0].due_ms) &&
        (!found || has_waited_longer(scan, &extras->delayed[0], &out->ref))) {
        *out = (struct source){.place = PLACE_DELAYED, .ref = extras->delayed[0]};
        found = true;
    }
    struct source run;
    if (front_of_runs(scan, &run) && (!found || has_waited_longer(scan, &run.ref, &out->ref))) {
        *out = run;
        found = true;
    }
    return found;
}

/* ---- groups ---- */

static bool spend_budget(struct scan *scan)
{
    struct ledger *ledger = scan->part->ledger;
    if (ledger->aside_budget == 0) {
        scan->is_unfinished = true;
        return false;
    }
    ledger->aside_budget--;
    return true;
}

static bool is_within(struct scan *scan, struct limit limit)
{
    scan->limit = limit.status != STATUS_OK ? limit : scan->limit;
    return limit.status == STATUS_OK;
}

static bool set_aside(struct scan *scan, const struct source *source)
{
    if (!is_within(scan, budget_for_aside(scan->part)) || !spend_budget(scan)) {
        return false;
    }
    emit_aside(scan->part, source, PLACE_GROUP);
    return !has_failed(scan->part->ledger);
}

static bool is_held_back(const struct part *part, const struct ref *ref)
{
    static const struct group idle;
    if (!has_group(part, ref)) {
        return false;
    }
    const struct group *found = group_find(part, ref->group),
                       *group = found != NULL ? found : &idle;
    if (is_fifo(part)) { /* M12 */
        return (group->line.count > 0 && !MUTANT(GROUP_LINE_OVERTAKEN)) ||
               (found != NULL && !list_empty(&group->open) && !MUTANT(GROUP_NOT_HELD)) ||
               parents_hold(part, ref->group);
    }
    return (group->line.count > 0 || fair_is_noisy(part, ref->group, group->in_flight)) &&
           budget_for_aside(part).status == STATUS_OK;
}

/* Whether lines of groups come before the others this time. A noisy group's does when it has
 * nothing in flight, so that a backlog of other groups cannot starve it. */
static bool groups_come_first(const struct part *part)
{
    if (part->ready_groups.count == 0 || MUTANT(GROUP_LINE_OVERTAKEN)) {
        return false;
    }
    if (is_fifo(part)) {
        return part->group_streak < GROUP_STREAK_MAX;
    }
    const struct group *first = CONTAINER_OF(part->ready_groups.items[1], struct group, line.turn);
    return part->group_streak == 0 && first->in_flight == 0;
}

static bool next_not_held_back(struct scan *scan, struct source *out)
{
    const struct part *part = scan->part;
    for (uint32_t count = 0; longest_due(scan, out); count++) {
        if (!is_held_back(part, &out->ref)) {
            return true;
        }
        /* A FIFO backlog whose groups can be served is not worth sorting ahead of time. */
        if ((is_fifo(part) && part->ready_groups.count > 0 && count >= GROUP_STREAK_MAX) ||
            !set_aside(scan, out)) {
            break;
        }
    }
    return false;
}

static bool next_in_lines(struct scan *scan, struct source *out)
{
    if ((groups_come_first(scan->part) && front_of_groups(scan, out)) ||
        next_not_held_back(scan, out)) {
        return true;
    }
    scan->part->group_streak = 0;
    return front_of_groups(scan, out);
}

static bool may_open(struct scan *scan)
{
    return is_within(scan, budget_for_open(scan->part));
}

/* The message after scan->last in its FIFO group. */
static bool next_in_group(struct scan *scan, struct source *out)
{
    struct part *part = scan->part;
    struct group *group = group_find(part, scan->last->ref.group);
    CHECK(group != NULL);
    if (scan->last->group_node.next != &group->open) {
        const struct message *next =
            CONTAINER_OF(scan->last->group_node.next, struct message, group_node);
        *out = source_open(next);
        return next->state == MESSAGE_VISIBLE;
    }
    if (!may_open(scan)) {
        return false;
    }
    if (group->line.count > 0) {
        return front_of(scan, &group->line, out);
    }
    uint32_t limit = part->ledger->options.page_refs;
    while (front_of_main(scan, out)) {
        if (out->ref.group == group->line.node.key) {
            return true;
        }
        if (part->ready_refs >= limit || scan->looked_ahead++ >= limit || !set_aside(scan, out)) {
            break;
        }
    }
    return false;
}

/* ---- streams ---- */

/* Shards take turns by receive. */
static bool next_at_cursors(struct scan *scan, struct source *out)
{
    struct part *part = scan->part;
    struct extras *extras = part->extras;
    while (scan->idle_cursors < extras->cursor_count && !is_blocked(scan, PLACE_CURSOR) &&
           goes_on(scan)) {
        extras->cursor_turn %= extras->cursor_count;
        const struct ledger_cursor cursor = extras->cursors[extras->cursor_turn];
        *out = (struct source){.place = PLACE_CURSOR};
        enum status status = fetch_at_cursor(part, scan->stream, cursor, &out->ref, &scan->lost);
        if (status == STATUS_OK) {
            return true;
        }
        if (status == STATUS_SEALED) {
            emit_cursor(part, cursor, true);
            continue;
        }
        if (status != STATUS_NOT_FOUND) {
            note_status(scan, status);
        }
        extras->cursor_turn++;
        scan->idle_cursors++;
    }
    return false;
}

static bool next_of_stream(struct scan *scan, struct source *out)
{
    bool found = scan->dead ? front_of(scan, &scan->part->extras->dead, out)
                            : front_of_main(scan, out) || next_at_cursors(scan, out);
    /* Shards that are 65,536 apart share ids: the second message waits for the first to go. */
    return found && message_find(scan->part, out->ref.id) == NULL;
}

/* ---- all together ---- */

static bool next_unopened(struct scan *scan, struct source *out)
{
    return may_open(scan) &&
           (is_over_stream(scan->part) ? next_of_stream(scan, out) : next_in_lines(scan, out));
}

static bool next_candidate(struct scan *scan, struct source *out)
{
    if (scan->last != NULL && next_in_group(scan, out)) {
        return true;
    }
    scan->last = NULL;
    const struct heap *visible = &scan->part->visible[scan->dead];
    bool lines_first =
        visible->count == 0 || scan->part->prefers_lines || scan->misses >= MISSES_MAX / 2;
    if (lines_first && next_unopened(scan, out)) {
        return true;
    }
    if (visible->count == 0) {
        return false;
    }
    *out = source_open(CONTAINER_OF(visible->items[1], struct message, item));
    return true;
}

bool scan_would_share(struct scan *scan)
{
    const struct part *part = scan->part;
    struct source source;
    return !parents_hold_all(part) && !(may_open(scan) && next_not_held_back(scan, &source)) &&
           part->visible[0].count + part->ready_groups.count > 0;
}

bool scan_next(struct scan *scan, struct source *out)
{
    if (scan->part->extras->parent_count > 0 && parents_hold_all(scan->part)) {
        return false;
    }
    while (goes_on(scan) && next_candidate(scan, out)) {
        if (!part_has_expired(scan->part, &out->ref, scan->horizon_ms)) {
            return !has_failed(scan->part->ledger);
        }
        if (!spend_budget(scan)) {
            break;
        }
        emit_gone(scan->part, out, GONE_EXPIRED);
    }
    return false;
}

/* It is in flight for nobody, so it holds only its FIFO group, and is then read again. */
static void postpone_damaged(struct scan *scan, const struct source *source)
{
    uint64_t now_ms = scan->part->ledger->now_ms;
    if (source->place != PLACE_OPEN) {
        struct fields head = {0};
        add(&head, 0, U64);
        add(&head, now_ms, U48);
        add(&head, now_ms + DAMAGED_MS, U48);
        emit_source(scan->part, KIND_RECEIVE, &head, source);
    }
    emit_visible(scan->part, source->ref.id, now_ms + DAMAGED_MS, source->place != PLACE_OPEN);
    scan->last = NULL;
}

bool scan_read(struct scan *scan, const struct source *source, struct content *out)
{
    enum status status = fetch_content(scan->part, scan->stream, &source->ref, out);
    if (status == STATUS_OK) {
        return true;
    }
    if (status == STATUS_EXPIRED && spend_budget(scan)) {
        emit_gone(scan->part, source, GONE_EXPIRED);
        return false;
    }
    if (status == STATUS_CORRUPT && !is_over_stream(scan->part) && spend_budget(scan)) {
        postpone_damaged(scan, source);
        return false;
    }
    const struct line *line = line_of_source(scan->part, source);
    if (status == STATUS_MORE && line != NULL && scan->misses == 0) {
        fetch_line_ahead(line, 1, READ_AHEAD);
    }
    /* NOT_FOUND: a replica of the stream lags, or the record expires here soon. */
    if (status != STATUS_EXPIRED && status != STATUS_NOT_FOUND) {
        note_status(scan, status);
    }
    scan->misses++;
    scan_skip(scan, source);
    return false;
}

void scan_taken(struct scan *scan, const struct source *source)
{
    struct part *part = scan->part;
    if (scan->last == NULL) {
        part->prefers_lines = source->place == PLACE_OPEN;
        if (source->place != PLACE_OPEN) {
            part->group_streak = source->place == PLACE_GROUP ? part->group_streak + 1 : 0;
        }
    }
    count_dropped(part, &part->counters.lost_ranges,
                  source->place == PLACE_CURSOR ? scan->lost : 0);
    scan->last = is_fifo(part) ? message_find(part, source->ref.id) : NULL;
}
