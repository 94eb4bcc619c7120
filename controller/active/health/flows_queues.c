/* The flows through queues, from the reports of their ledgers' leaders. */
#include <stdio.h>

#include "base/cleanup.h"
#include "controller/active/health/flows.h"
#include "controller/active/queues/queues.h"
#include "proto/schema/queue_unread.h"

enum {
    FIRST_REPORTS_MS = 5000,
    SCANNED_MAX = 5000, /* queues; of the others only the ledger is named */
    ROUND_ROWS = 200,   /* that are checked for the label "unread" */
};

static struct flow *flow_of_queue(struct flows *all, Weir__Flow__Kind kind,
                                  const Weir__QueueRow *row, struct arena *arena)
{
    if (row->topic == 0) {
        return flow_track(&all->tracker, kind, row->name, "");
    }
    const Weir__TopicRow *topic = db_topic_find(all->c->db, row->topic, "", arena);
    return topic == NULL ? NULL : flow_track(&all->tracker, FLOW_KIND(FIFO_TOPIC), topic->name, "");
}

static void add_lane(struct flows *all, const Weir__QueueLane *from, const char *leader)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__QueueRow *row = db_queue_find(all->c->db, from->queue, "", &arena);
    if (row == NULL) {
        return;
    }
    const struct db_stream *stream = watch_stream(all->c->watch, row->stream);
    uint64_t retention_s =
        stream != NULL ? (uint64_t)stream->retention_hours * 3600 : row->settings->retention_s;
    struct flow_lane lane = {.id = from->part,
                             .position = from->position,
                             .has_work = from->has_work,
                             .is_on_request = from->kind == FLOW_KIND(QUEUE),
                             .requests = from->requests,
                             .waiting = from->waiting,
                             .is_upper_bound = from->is_upper_bound,
                             .is_estimate = from->is_estimate,
                             .oldest_ms = from->oldest_ms,
                             .retention_ms = retention_s * 1000,
                             .dropped = from->dropped,
                             .dropped_ms = from->dropped_ms,
                             .error = from->error,
                             .is_failing = from->error[0] != '\0',
                             .runner = leader};
    if (from->kind == FLOW_KIND(REDRIVE) && row->n_tasks > 0) {
        const Weir__QueueTask *task = row->tasks[0];
        lane.hold_ms = task->rate == 0 ? 0 : task->n_parts * 1000 / task->rate;
        /* The parts of a FIFO queue wait for those before them. */
        lane.position += row->kind == WEIR__QUEUE_ROW__KIND__FIFO ? task->moved : 0;
    }
    struct flow *flow = from->is_uncertain
                            ? flow_track(&all->tracker, from->kind, row->name, FLOW_UNCERTAIN)
                            : flow_of_queue(all, from->kind, row, &arena);
    flow_track_lane(&all->tracker, flow, &lane);
}

static struct flow_lane ledger_lane(const struct controller *c, uint64_t ledger)
{
    const Weir__QueueLoads__Ledger *report = ledgers_last_report(c, ledger);
    return (struct flow_lane){.id = ledger,
                              .is_lasting = report != NULL && report->is_damaged,
                              .is_unreported = report == NULL,
                              .error = report == NULL ? NULL : report->error,
                              .is_failing = report != NULL && report->error[0] != '\0'};
}

/* False: it does not serve its queues. */
static bool add_ledger(struct flows *all, const struct db_stream *stream)
{
    uint64_t id = db_shard_id(stream->id, 0);
    const struct db_shard *shard = watch_shard(all->c->watch, id);
    const Weir__QueueLoads__Ledger *report = ledgers_last_report(all->c, id);
    struct flow_lane lane = ledger_lane(all->c, id);
    char leader[NODE_NAME_BYTES] = "";
    if (shard != NULL && shard->leader.broker != 0) {
        (void)snprintf(leader, sizeof(leader), "broker-%u", shard->leader.broker);
    }
    bool serves = !lane.is_unreported && !lane.is_failing;
    lane.runner = leader;
    lane.is_failing &= db_queue_totals(all->c->db)->count > SCANNED_MAX; /* else its parts tell */
    if (serves && report != NULL && report->is_damaged) {
        lane.is_failing = true;
        lane.error = "some of its messages are damaged";
    }
    flow_track_lane(&all->tracker, flow_track(&all->tracker, FLOW_KIND(LEDGER), stream->name, ""),
                    &lane);
    for (size_t i = 0; report != NULL && i < report->n_lanes; i++) {
        add_lane(all, report->lanes[i], leader);
    }
    return serves;
}

static void add_unserved_parts(struct flows *all, const Weir__QueueRow *row, struct arena *arena)
{
    for (size_t i = 0; i < row->n_layouts; i++) {
        for (size_t k = 0; k < row->layouts[i]->n_parts; k++) {
            const Weir__QueuePart *part = row->layouts[i]->parts[k];
            struct flow_lane lane = ledger_lane(all->c, part->ledger);
            const struct db_stream *ledger =
                watch_stream(all->c->watch, (uint32_t)(part->ledger >> 32));
            lane.id = part->id;
            /* A former key may be disabled once its parts are empty. */
            lane.is_failing &= !queue_part_is_emptied(row->layouts[i], k);
            if (lane.is_failing && ledger != NULL) {
                flow_track_lane(&all->tracker,
                                flow_track(&all->tracker, FLOW_KIND(LEDGER), ledger->name, ""),
                                &lane);
            }
            if (lane.is_unreported || lane.is_failing) {
                flow_track_lane(&all->tracker, flow_of_queue(all, FLOW_KIND(QUEUE), row, arena),
                                &lane);
            }
        }
    }
}

/* By the rows, because a leader that cannot search may not report either. A round begins at the first
 * such queue until that is searched. */
static void add_unread(struct flows *all)
{
    AUTO(arena_release) struct arena arena = {0};
    uint64_t after = all->unread_after;
    bool has_found = false;
    for (uint32_t i = 0; i < ROUND_ROWS; i++, arena_reuse(&arena)) {
        const Weir__QueueRow *row = db_queue_since(all->c->db, DB_QUEUES_ALL, after, &arena);
        if (row != NULL && !row->deleted && queue_is_unread(row)) {
            has_found = true;
            flow_track_lane(&all->tracker,
                            flow_track(&all->tracker, FLOW_KIND(QUEUE), row->name, FLOW_UNREAD),
                            &(struct flow_lane){.error = "it is not searched for dead letters yet",
                                                .is_failing = true});
        }
        after = row == NULL ? 0 : row->version;
        all->unread_after = has_found ? all->unread_after : after;
        if (row == NULL) {
            return;
        }
    }
}

void flows_sample_queues(struct flows *all)
{
    AUTO(arena_release) struct arena arena = {0};
    bool all_serve = true;
    add_unread(all);
    for (struct db_ledger ledger = {0}; db_ledger_next(all->c->db, ledger.stream, &ledger);) {
        const struct db_stream *stream = watch_stream(all->c->watch, ledger.stream);
        if (stream != NULL && ledger.parts > 0) {
            all_serve &= add_ledger(all, stream);
        }
    }
    if (all_serve || controller_now(all->c) < all->active_since_ms + FIRST_REPORTS_MS) {
        return;
    }
    for (uint64_t version = 0, scanned = 0; scanned < SCANNED_MAX; arena_reuse(&arena)) {
        const Weir__QueueRow *row = db_queue_since(all->c->db, DB_QUEUES_ALL, version, &arena);
        if (row == NULL) {
            break;
        }
        version = row->version;
        scanned += !row->deleted;
        add_unserved_parts(all, row, &arena);
    }
}
