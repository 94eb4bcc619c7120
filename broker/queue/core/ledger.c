/* A ledger's life cycle, its inputs other than calls, and its turn. */
#include "broker/queue/core/leader.h"

enum {
    PARTS_PER_TURN = 1024,
    IDLE_PART_MS = 3600 * 1000,
    CLOCK_JUMP_MS = 1000,
    KIB = 1024,
    MIB = 1024 * KIB,
};

static _Thread_local char this_thread;

struct ledger_options ledger_default_options(void)
{
    return (struct ledger_options){.page_refs = 2048,
                                   .run_refs = 32768,
                                   .back_refs = 262144,
                                   .short_page_refs = 64,
                                   .aside_refs = 16384,
                                   .record_bytes = 256 * KIB,
                                   .snapshot_turn_bytes = 256 * KIB,
                                   .snapshot_bytes = 4 * MIB,
                                   .snapshot_ratio = 8,
                                   .maintenance_ms = 1000,
                                   .carry_bytes = 128 * MIB,
                                   .carry_bytes_per_second = 64 * MIB,
                                   .transfer_messages = LEDGER_ENTRIES_MAX,
                                   .deduplication_ms = 5 * 60 * 1000,
                                   .noisy_messages = 30,
                                   .part_open_max = 120000,
                                   .ledger_open_max = 500000,
                                   .runs_max = 1024,
                                   .deduplication_max = 4000000};
}

static void check_options(const struct ledger_options *options)
{
    CHECK(options->page_refs > 0);
    CHECK(options->page_refs <= 4 * MIB / REF_BYTES);
    CHECK(options->run_refs > 0);
    CHECK(options->short_page_refs > 0);
    CHECK(options->aside_refs > 0);
    CHECK(options->record_bytes <= MIB);
    CHECK(options->maintenance_ms > 0);
    CHECK(options->carry_bytes_per_second > 0);
    CHECK(options->transfer_messages > 0);
    CHECK(options->transfer_messages <= LEDGER_ENTRIES_MAX);
}

struct ledger *ledger_new(const struct ledger_options *options, const struct ledger_hooks *hooks,
                          uint64_t from)
{
    check_options(options);
    struct ledger *ledger = malloc(sizeof(*ledger));
    if (ledger == NULL) {
        return NULL;
    }
    *ledger = (struct ledger){.options = *options,
                              .hooks = *hooks,
                              .home = &this_thread,
                              .end = from,
                              .parts.seed = options->seed,
                              .load.begin = NEVER,
                              .load.knows_all = from == 0,
                              .aside_budget = options->aside_refs};
    list_init(&ledger->part_list);
    list_init(&ledger->watched);
    list_init(&ledger->resting);
    list_init(&ledger->long_lines);
    list_init(&ledger->full_lines);
    list_init(&ledger->uncommitted);
    list_init(&ledger->unconfirmed);
    list_init(&ledger->parked);
    list_init(&ledger->dirty);
    list_init(&ledger->stalled);
    return ledger;
}

void ledger_free(struct ledger *ledger)
{
    static const char reason[] = "the broker no longer leads the ledger";
    if (ledger == NULL) {
        return;
    }
    check_ledger_home(ledger);
    CHECK(!ledger->is_entered);
    ledger->is_entered = true;
    struct list *const lists[] = {&ledger->uncommitted, &ledger->unconfirmed, &ledger->parked};
    for (size_t i = 0; i < sizeof(lists) / sizeof(*lists); i++) {
        while (!list_empty(lists[i])) {
            call_complete(ledger, CONTAINER_OF(lists[i]->next, struct ledger_call, node),
                          STATUS_NOT_LEADER, reason);
        }
    }
    LIST_FOR_EACH_SAFE (node, &ledger->part_list) {
        struct part *part = CONTAINER_OF(node, struct part, ledger_node);
        waits_fail(part, STATUS_NOT_LEADER, reason);
        part_destroy(part);
    }
    CHECK(ledger->total.messages == 0);
    carry_release(ledger);
    buf_release(&ledger->record);
    free(ledger->part_timers.items);
    free(ledger->wait_timers.items);
    free(ledger->skipped);
    free(ledger->keeps);
    free(ledger);
}

const struct error *ledger_failure(const struct ledger *ledger)
{
    check_ledger_home(ledger);
    return has_failed(ledger) ? &ledger->failure : NULL;
}

void check_ledger_home(const struct ledger *ledger)
{
    CHECK(ledger->home == &this_thread);
}

void enter_ledger(struct ledger *ledger, uint64_t now_ms)
{
    check_ledger_home(ledger);
    CHECK(ledger->is_started);
    CHECK(!ledger->is_entered);
    ledger->is_entered = true;
    if (now_ms + CLOCK_JUMP_MS < ledger->now_ms) { /* all timers would be late */
        waits_time_out(ledger, NEVER - 1);
        LIST_FOR_EACH (node, &ledger->part_list) {
            part_mark_dirty(CONTAINER_OF(node, struct part, ledger_node));
        }
    }
    uint64_t checked_ms = ledger->conditions.checked_ms;
    if (checked_ms != 0 &&
        max_u64(now_ms, checked_ms) - min_u64(now_ms, checked_ms) > CLOCK_TOLERANCE_MS) {
        ledger->conditions.clock_confirmed = false;
    }
    ledger->now_ms = now_ms;
}

void leave_ledger(struct ledger *ledger)
{
    emit_flush(ledger);
    ledger->is_entered = false;
}

static void set_resting(struct part *part, bool is_resting)
{
    if (part->is_resting != is_resting) {
        part->is_resting = is_resting;
        list_remove(&part->watch_node);
        list_push(is_resting ? &part->ledger->resting : &part->ledger->watched, &part->watch_node);
    }
}

bool ledger_rest(struct ledger *ledger, uint64_t part, uint64_t until_ms)
{
    check_ledger_home(ledger);
    struct part *found = part_find(ledger, part);
    if (found == NULL || found->is_dirty) {
        return false;
    }
    if (found->timer.index == 0 || until_ms < found->timer.at) {
        schedule(ledger, &ledger->part_timers, &found->timer, until_ms);
    }
    set_resting(found, true);
    return true;
}

void ledger_watch_resting(struct ledger *ledger, uint32_t count)
{
    check_ledger_home(ledger);
    for (; count > 0 && !list_empty(&ledger->resting); count--) {
        set_resting(CONTAINER_OF(ledger->resting.next, struct part, watch_node), false);
    }
}

void part_mark_dirty(struct part *part)
{
    set_resting(part, false);
    if (!part->is_dirty) {
        part->is_dirty = true;
        list_remove(&part->work_node);
        list_push(&part->ledger->dirty, &part->work_node);
    }
}

uint64_t part_stall(struct part *part)
{
    if (list_empty(&part->work_node)) {
        list_push(&part->ledger->stalled, &part->work_node);
    }
    return part->ledger->now_ms + retry_ms(part->ledger);
}

static void resume_stalled(struct ledger *ledger)
{
    while (!list_empty(&ledger->stalled)) {
        part_mark_dirty(CONTAINER_OF(ledger->stalled.next, struct part, work_node));
    }
}

/* ---- inputs ---- */

void ledger_on_commit(struct ledger *ledger, uint64_t end)
{
    enter_ledger(ledger, ledger->now_ms);
    CHECK(end <= ledger->end);
    if (end > ledger->commit) {
        ledger->commit = end;
        calls_reply_when_safe(ledger);
        resume_stalled(ledger);
    }
    leave_ledger(ledger);
}

void ledger_on_confirmed(struct ledger *ledger, uint64_t round)
{
    enter_ledger(ledger, ledger->now_ms);
    CHECK(round <= ledger->asked_round);
    ledger->confirmed_round = max_u64(ledger->confirmed_round, round);
    calls_reply_when_safe(ledger);
    leave_ledger(ledger);
}

void ledger_on_read(struct ledger *ledger)
{
    enter_ledger(ledger, ledger->now_ms);
    ledger->retries_parked = true;
    resume_stalled(ledger);
    leave_ledger(ledger);
}

void ledger_on_reply(struct ledger *ledger, uint64_t now_ms, uint64_t from_part, uint64_t cookie,
                     enum status status, const ProtobufCMessage *reply)
{
    enter_ledger(ledger, now_ms);
    struct part *part = part_find(ledger, from_part);
    if (part != NULL && !has_failed(ledger)) {
        transfers_on_reply(part, cookie, status, reply);
        parents_on_reply(part, cookie, status, reply);
        part_mark_dirty(part);
        ledger->retries_parked = true;
    }
    leave_ledger(ledger);
}

void ledger_on_change(struct ledger *ledger, uint64_t part)
{
    enter_ledger(ledger, ledger->now_ms);
    struct part *found = part_find(ledger, part);
    if (found != NULL) {
        part_mark_dirty(found);
    }
    leave_ledger(ledger);
}

void ledger_on_gap(struct ledger *ledger, uint64_t now_ms, uint64_t part)
{
    enter_ledger(ledger, now_ms);
    struct part *found = part_find(ledger, part);
    if (found != NULL) {
        count_dropped(found, &found->counters.lost_ranges, 1);
    }
    leave_ledger(ledger);
}

void ledger_on_possible_gap(struct ledger *ledger, uint64_t now_ms, uint64_t part)
{
    enter_ledger(ledger, now_ms);
    struct part *found = part_find(ledger, part);
    if (found != NULL) {
        count_possible_gap(found);
    }
    leave_ledger(ledger);
}

void ledger_set_conditions(struct ledger *ledger, const struct ledger_conditions *conditions)
{
    check_ledger_home(ledger);
    ledger->conditions = *conditions;
}

void ledger_drop(struct ledger *ledger, uint64_t part)
{
    enter_ledger(ledger, ledger->now_ms);
    struct part *found = part_find(ledger, part);
    if (found != NULL) {
        waits_fail(found, STATUS_EXPIRED, "the part has been dropped");
        if (part_is_blank(found)) {
            part_destroy(found);
        } else {
            emit_record(found, KIND_DROP, NULL);
        }
    }
    leave_ledger(ledger);
}

void ledger_set_dormant(struct ledger *ledger, uint64_t part, bool is_dormant)
{
    enter_ledger(ledger, ledger->now_ms);
    struct part *found = part_find(ledger, part);
    if (found != NULL && found->is_dormant != is_dormant) {
        waits_fail(found, STATUS_EXPIRED, "the part has been dropped");
        space_set_dormant(found, is_dormant);
        part_mark_dirty(found);
    }
    leave_ledger(ledger);
}

void ledger_add_cursors(struct ledger *ledger, uint64_t now_ms, uint64_t queue, uint64_t part,
                        const struct ledger_cursor *cursors, size_t count)
{
    enter_ledger(ledger, now_ms);
    const Weir__QueueRow *row;
    struct part *found = part_obtain(ledger, queue, part, &row);
    for (size_t i = 0; found != NULL && is_over_stream(found) && i < count; i++) {
        if (cursors[i].shard >= found->extras->next_shard) {
            emit_cursor(found, cursors[i], false);
        }
    }
    leave_ledger(ledger);
}

/* Release 1.0 rejects a second CURSOR, but applies this GONE. It counts as no message. */
void ledger_move_cursor(struct ledger *ledger, uint64_t now_ms, uint64_t part, uint64_t from,
                        struct ledger_cursor to)
{
    enter_ledger(ledger, now_ms);
    struct part *found = part_find(ledger, part);
    const struct ledger_cursor *cursor = found == NULL ? NULL : part_find_cursor(found, to.shard);
    if (cursor != NULL && cursor->offset == from && to.offset > from) {
        const struct source before = {.place = PLACE_CURSOR,
                                      .ref = {.id = stream_message_id(to.shard, to.offset - 1),
                                              .location = to.offset - 1,
                                              .group = to.shard}};
        struct fields head = {0};
        add(&head, GONE_EXPIRED, U8);
        add(&head, ledger->now_ms, U48);
        emit_source(found, KIND_GONE, &head, &before);
    }
    leave_ledger(ledger);
}

bool ledger_end_cursor(struct ledger *ledger, uint64_t now_ms, uint64_t part, uint32_t shard,
                       uint64_t *out_offset)
{
    enter_ledger(ledger, now_ms);
    struct part *found = part_find(ledger, part);
    const struct ledger_cursor *cursor = found == NULL ? NULL : part_find_cursor(found, shard);
    bool has_cursor = cursor != NULL;
    if (has_cursor) {
        *out_offset = cursor->offset;
        emit_cursor(found, *cursor, true);
    }
    leave_ledger(ledger);
    return has_cursor;
}

/* ---- the turn ---- */

static void attend(struct part *part)
{
    struct ledger *ledger = part->ledger;
    const Weir__QueueRow *row = part_refresh(part);
    if (ledger->hooks.on_activity != NULL) {
        ledger->hooks.on_activity(ledger->hooks.context, part->queue);
    }
    uint64_t next_ms = upkeep_attend(part);
    if (row != NULL && !has_failed(ledger)) {
        next_ms = min_u64(next_ms, clock_attend(part));
        next_ms = min_u64(next_ms, redrive_attend(part, row));
        next_ms = min_u64(next_ms, waits_attend(part, row));
        next_ms = min_u64(next_ms, parents_attend(part, row));
        next_ms = min_u64(next_ms, contexts_attend(part, row));
    }
    next_ms = min_u64(next_ms, transfers_attend(part));
    if (part_is_blank(part)) {
        part->used_ms =
            list_empty(&part->waits) ? min_u64(part->used_ms, ledger->now_ms) : ledger->now_ms;
        if (ledger->now_ms >= part->used_ms + IDLE_PART_MS) {
            part_destroy(part);
            return;
        }
        next_ms = min_u64(next_ms, part->used_ms + IDLE_PART_MS);
    }
    schedule(ledger, &ledger->part_timers, &part->timer, next_ms);
}

static uint64_t parts_attend(struct ledger *ledger)
{
    while (heap_next(&ledger->part_timers) <= ledger->now_ms) {
        struct part *part = CONTAINER_OF(ledger->part_timers.items[1], struct part, timer);
        heap_remove(&ledger->part_timers, &part->timer);
        part_mark_dirty(part);
    }
    for (int i = 0; i < PARTS_PER_TURN && !list_empty(&ledger->dirty) && !has_failed(ledger); i++) {
        struct part *part = CONTAINER_OF(list_pop(&ledger->dirty), struct part, work_node);
        part->is_dirty = false;
        attend(part);
    }
    return list_empty(&ledger->dirty) ? heap_next(&ledger->part_timers) : ledger->now_ms;
}

uint64_t ledger_turn(struct ledger *ledger, uint64_t now_ms)
{
    enter_ledger(ledger, now_ms);
    ledger->aside_budget = ledger->dedup_budget = ledger->options.aside_refs;
    uint64_t next_ms = calls_attend(ledger);
    next_ms = min_u64(next_ms, parts_attend(ledger));
    next_ms = ledger->retries_parked ? now_ms : next_ms;
    waits_time_out(ledger, now_ms);
    next_ms = min_u64(next_ms, heap_next(&ledger->wait_timers));
    write_due_pages(ledger);
    if (!has_failed(ledger)) {
        next_ms = min_u64(next_ms, space_attend(ledger));
    }
    leave_ledger(ledger);
    if (ledger->record.capacity > 512 * KIB) {
        buf_release(&ledger->record);
    }
    return has_failed(ledger) ? NEVER : next_ms;
}
