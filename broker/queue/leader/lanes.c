/* The flows through the parts of a ledger, for the controller's health check (lib/flow/tracker.h). */
#include "base/minmax.h"
#include "broker/queue/leader/internal.h"

enum {
    TICKS_BETWEEN = 2, /* and one more for so many parts: */
    PARTS_PER_TICK = 10000,
    PARTS_MAX = 1000,
    LANES_PER_PART = 2,
    STREAM_RETENTION_MIN_S = 3600,
    POLLED_MS = 10 * 60 * 1000, /* after its last call, a queue can no longer stall */
    DROP_REPORTED_MS = 10 * 60 * 1000,
};

/* If there are too many parts, those of the last ranks are left out. */
enum rank { RANK_MOVING, RANK_HOLDING, RANK_IDLE };

struct lanes {
    struct leadership *leadership;
    struct arena *arena;
    Weir__QueueLoads__Ledger *message;
    uint64_t now_ms;
};

static uint64_t age_ms(const struct lanes *all, uint64_t time_ms)
{
    return time_ms == 0 ? 0 : all->now_ms - min_u64(all->now_ms, time_ms);
}

/* Not before the clock was set back. */
static bool is_recent_drop(const struct lanes *all, uint64_t at_ms)
{
    return at_ms != 0 && at_ms < all->now_ms + LEDGERS_TICK_MS &&
           age_ms(all, at_ms) < DROP_REPORTED_MS;
}

static enum rank rank_of(const struct lanes *all, const struct ledger_part *part)
{
    if (part->transfer_ms != 0 || part->redrive_state == LEDGER_REDRIVE_RUNNING ||
        part->limit != NULL || is_recent_drop(all, part->counters.dropped_ms) ||
        is_recent_drop(all, part->counters.possible_gap_ms)) {
        return RANK_MOVING;
    }
    const bool is_empty = part->messages == 0 && part->cursors == 0;
    if (is_empty && part->next_shard == 0) {
        return RANK_IDLE;
    }
    const Weir__QueueRow *row = catalog_get(all->leadership->set->options.catalog, part->queue);
    if (row != NULL && (row->topic != 0 || cursors_are_awaited(all->leadership, row))) {
        return RANK_MOVING;
    }
    return is_empty ? RANK_IDLE : RANK_HOLDING;
}

uint64_t lanes_idle_until(struct leadership *l, const struct ledger_part *part)
{
    const struct lanes all = {.leadership = l, .now_ms = ledgers_cluster_ms(l->set)};
    enum rank rank = rank_of(&all, part);
    if (rank == RANK_IDLE) {
        return UINT64_MAX;
    }
    const Weir__QueueRow *row = catalog_get(l->set->options.catalog, part->queue);
    bool is_polled =
        part->waits > 0 || (part->counters.receives > 0 && age_ms(&all, part->used_ms) < POLLED_MS);
    if (rank == RANK_MOVING || row == NULL || row->stream != 0 || is_polled) {
        return 0;
    }
    uint64_t until_ms =
        min_u64(part->oldest_ms, all.now_ms) + (uint64_t)row->settings->retention_s * 1000 / 2;
    return until_ms > all.now_ms ? until_ms : 0;
}

static void add_lane(struct lanes *all, const struct ledger_part *part, Weir__QueueLane lane)
{
    Weir__QueueLane *copy = arena_take(all->arena, sizeof(*copy));
    if (copy != NULL) {
        lane.base = (Weir__QueueLane)WEIR__QUEUE_LANE__INIT.base;
        lane.queue = part->queue;
        lane.part = part->id;
        *copy = lane;
        all->message->lanes[all->message->n_lanes++] = copy;
    }
}

/* Whether it is far from any finding. Most queues are, and then cost the controller nothing. */
static bool is_resting(const Weir__QueueLane *lane, const Weir__QueueRow *row)
{
    uint64_t retention_s = row->stream != 0 ? STREAM_RETENTION_MIN_S : row->settings->retention_s;
    return lane->dropped == 0 && lane->oldest_ms < retention_s * 1000 / 2 &&
           (!lane->has_work || (lane->kind == WEIR__FLOW__KIND__QUEUE && lane->requests == 0));
}

static void add_messages(struct lanes *all, const struct ledger_part *part,
                         const struct catalog_part *listed)
{
    const struct ledger_counters *counters = &part->counters;
    Weir__QueueCounts counts = WEIR__QUEUE_COUNTS__INIT;
    ledger_count(all->leadership->core, all->now_ms, part->id, &counts);
    Weir__QueueLane lane = {.waiting = counts.visible + counts.in_flight,
                            .is_upper_bound = counts.is_upper_bound,
                            .is_estimate = counts.is_estimate};
    if (is_recent_drop(all, counters->dropped_ms)) {
        lane.dropped = counters->expired + counters->lost_ranges;
        lane.dropped_ms = age_ms(all, counters->dropped_ms);
    }
    lane.oldest_ms = lane.waiting > 0 ? age_ms(all, counts.oldest_ms) : 0;
    if (listed->row->topic != 0) {
        lane.kind = WEIR__FLOW__KIND__FIFO_TOPIC;
        lane.position = counters->deleted;
        lane.has_work = lane.waiting > 0;
    } else { /* how long a consumer takes is its own business */
        lane.kind = WEIR__FLOW__KIND__QUEUE;
        lane.position = counters->received + counters->deleted + counters->dead_lettered;
        lane.requests = counters->receives;
        lane.has_work = counts.visible > counts.held && counts.in_flight == 0;
    }
    if (part->limit != NULL) {
        size_t size = strlen(part->limit) + 1;
        char *copy = arena_take(all->arena, size);
        lane.error = copy != NULL ? memcpy(copy, part->limit, size) : NULL;
    } else { /* long polls get no error, and other shards may advance */
        lane.error = cursors_error(all->leadership, part->id, lane.waiting > 0, all->arena);
    }
    if (cursors_are_awaited(all->leadership, listed->row)) {
        cursors_report(all->leadership, listed, part->next_shard, all->arena, &lane);
        lane.first_ms = lane.waiting > 0 ? counts.oldest_ms : 0;
    }
    if (lane.error != NULL || lane.n_shards > 0 || !is_resting(&lane, listed->row)) {
        add_lane(all, part, lane);
    }
}

static void add_part(struct lanes *all, uint64_t id)
{
    struct ledger_part part;
    struct catalog_part listed;
    if (!ledger_find_part(all->leadership->core, id, &part) ||
        !catalog_part(all->leadership->set->options.catalog, id, &listed) || listed.is_dropped) {
        return;
    }
    add_messages(all, &part, &listed);
    if (part.redrive_state == LEDGER_REDRIVE_RUNNING) {
        add_lane(all, &part,
                 (Weir__QueueLane){.kind = WEIR__FLOW__KIND__REDRIVE,
                                   .position = part.redrive_task + part.redrive_moved,
                                   .has_work = true,
                                   .waiting = part.redrive_total -
                                              min_u64(part.redrive_total, part.redrive_moved)});
    } else if (part.transfer_ms != 0) {
        add_lane(all, &part,
                 (Weir__QueueLane){.kind = WEIR__FLOW__KIND__DEAD_LETTERS,
                                   .position = part.transfer_number,
                                   .has_work = true});
    } else if (is_recent_drop(all, part.counters.possible_gap_ms)) {
        add_lane(all, &part,
                 (Weir__QueueLane){.kind = WEIR__FLOW__KIND__QUEUE,
                                   .is_uncertain = true,
                                   .dropped = part.counters.possible_gaps,
                                   .dropped_ms = age_ms(all, part.counters.possible_gap_ms)});
    }
}

void lanes_report(struct leadership *l, uint64_t parts, struct arena *arena,
                  Weir__QueueLoads__Ledger *message)
{
    if (l->ticks_until_lanes > 0) {
        l->ticks_until_lanes--;
        return;
    }
    l->ticks_until_lanes = TICKS_BETWEEN + parts / PARTS_PER_TICK;
    struct lanes all = {l, arena, message, ledgers_cluster_ms(l->set)};
    uint64_t ids[PARTS_MAX]; /* counting may change the list of parts */
    size_t count = 0;
    for (enum rank rank = RANK_MOVING; rank < RANK_IDLE; rank++) {
        for (struct ledger_part part = {0};
             count < PARTS_MAX && ledger_next_watched(l->core, part.id, &part);) {
            ids[count] = part.id;
            count += rank_of(&all, &part) == rank;
        }
    }
    message->lanes = arena_take(arena, (count * LANES_PER_PART + 1) * sizeof(Weir__QueueLane *));
    message->has_lanes = message->lanes != NULL;
    for (size_t i = 0; message->has_lanes && i < count; i++) {
        add_part(&all, ids[i]);
    }
}
