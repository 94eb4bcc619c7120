/* The backlog of each queue, for the history of metrics. Autoscalers take the Sum of a minute for the
 * backlog, so a queue has one sample a minute in the whole cluster: the leader of its newest first part
 * takes it, and renews it until the minute ends.
 *
 * An idle queue of one part is not sampled. The history holds its backlog until the queue is used, its
 * row or leader changes, or its oldest message expires. */
#include <stdio.h>
#include <stdlib.h>

#include "base/minmax.h"
#include "broker/queue/leader/internal.h"
#include "broker/queue/router/front.h"
#include "broker/stream/history/history.h"

enum {
    EVERY_MS = 5000,
    HOLD_MS_MAX = 24 * 3600 * 1000,
    ROWS_PER_TICK = 200,
    TICKS_PER_PASS_MAX = 40,
    HANDOVER_MS = 2000,   /* for which the former leader may go on */
    NEW_MS = 3600 * 1000, /* as long as an unused part stays in memory */
};

/* A queue that is sampled here. */
struct gauge {
    struct idmap_node node;     /* by queue */
    struct heap_item due;       /* in the loop's time */
    uint64_t ledger, oldest_ms; /* at the last sample */
    bool is_idle;               /* since then */
    bool is_held;
};

static struct history_backlog backlog_of(const Weir__QueueCounts *counts)
{
    return (struct history_backlog){counts->visible, counts->in_flight, counts->delayed,
                                    counts->oldest_ms,
                                    counts->is_upper_bound || counts->is_estimate};
}

struct counting {
    struct ledgers *set;
    struct arena arena;
    Weir__QueueLook request;
    struct front_call call;
};

static void on_counts(struct front_call *call, ProtobufCMessage *message, const struct error *error)
{
    struct counting *counting = CONTAINER_OF(call, struct counting, call);
    const Weir__QueueLookReply *reply = (const Weir__QueueLookReply *)message;
    (void)error; /* a gap is better than a part of the backlog */
    if (reply != NULL && reply->counts != NULL) {
        const struct history_backlog backlog = backlog_of(reply->counts);
        history_set_backlog(counting->set->options.history, call->queue, &backlog);
    }
    arena_release(&counting->arena);
    free(counting);
}

static void ask_all_parts(struct ledgers *set, uint64_t queue)
{
    struct counting *counting = malloc(sizeof(*counting));
    if (counting != NULL) {
        *counting = (struct counting){.set = set,
                                      .request = WEIR__QUEUE_LOOK__INIT,
                                      .call = {.method = RPC_QUEUE_LOOK,
                                               .queue = queue,
                                               .request = &counting->request.base,
                                               .arena = &counting->arena,
                                               .done = on_counts}};
        front_start(set->options.front, &counting->call);
    }
}

/* Whether no other leader can have sampled the queue in this minute. */
static bool owns_minute(const struct leadership *l, const Weir__QueueRow *row, uint64_t now_ms)
{
    uint64_t led_ms = now_ms - (net_clock_us() - l->load.began_us) / 1000;
    uint64_t since_ms = l->epoch > 1 && led_ms > row->created_ms ? led_ms : 0;
    if (row->n_layouts > 1 && row->layouts[row->n_layouts - 2]->closed_ms <= now_ms + HANDOVER_MS) {
        since_ms = max_u64(since_ms, row->layouts[row->n_layouts - 2]->closed_ms);
    }
    return (since_ms + HANDOVER_MS) / HISTORY_MINUTE_MS <
           (now_ms - HANDOVER_MS) / HISTORY_MINUTE_MS;
}

static const Weir__QueuePart *first_part(const Weir__QueueRow *row)
{
    return row->layouts[row->n_layouts - 1]->parts[0];
}

/* Until when the passing of time alone does not change the counts. */
static uint64_t steady_until_ms(const Weir__QueueRow *row, const Weir__QueueCounts *counts)
{
    if (counts->in_flight > 0 || counts->delayed > 0) {
        return 0;
    }
    return counts->oldest_ms == 0 ? UINT64_MAX
                                  : counts->oldest_ms + (uint64_t)row->settings->retention_s * 1000;
}

/* Returns the milliseconds until the next sample; 0: the queue needs none here. */
static uint64_t sample(struct ledgers *set, struct gauge *gauge)
{
    const Weir__QueueRow *row = catalog_get(set->options.catalog, gauge->node.key);
    struct leadership *l = row == NULL ? NULL : ledgers_serving(set, first_part(row)->ledger);
    uint64_t now_ms = ledgers_cluster_ms(set);
    if (l == NULL) {
        return 0;
    }
    if (!owns_minute(l, row, now_ms)) {
        struct catalog_part part; /* it may have been created while its ledger had no leader */
        if (row->stream != 0 && catalog_part(set->options.catalog, first_part(row)->id, &part)) {
            (void)cursors_ensure(l, &part);
            host_wake(l->host);
        }
        return EVERY_MS;
    }
    if (row->n_layouts > 1 || row->layouts[0]->n_parts > 1 ||
        row->kind == WEIR__QUEUE_ROW__KIND__STREAM) {
        ask_all_parts(set, row->id);
        return EVERY_MS;
    }
    struct ledger_part part;
    uint64_t until_ms = ledger_find_part(l->core, first_part(row)->id, &part)
                            ? now_ms + HOLD_MS_MAX
                            : row->created_ms + NEW_MS;
    if (until_ms <= now_ms) {
        return 0;
    }
    Weir__QueueCounts counts;
    ledger_count(l->core, now_ms, first_part(row)->id, &counts);
    until_ms = min_u64(until_ms, steady_until_ms(row, &counts));
    const struct history_backlog backlog = backlog_of(&counts);
    /* The oldest time is an estimate until its page has been read. */
    gauge->is_held = gauge->is_idle && gauge->oldest_ms == counts.oldest_ms &&
                     until_ms > now_ms + EVERY_MS &&
                     history_hold_backlog(set->options.history, row->id, &backlog);
    gauge->ledger = first_part(row)->ledger;
    gauge->oldest_ms = counts.oldest_ms;
    gauge->is_idle = true;
    if (gauge->is_held) {
        return until_ms - now_ms;
    }
    history_set_backlog(set->options.history, row->id, &backlog);
    return EVERY_MS;
}

/* ---- which queues are due ---- */

static struct gauge *find_gauge(const struct ledgers *set, uint64_t queue)
{
    return (struct gauge *)idmap_find(&set->gauges.by_queue, queue);
}

static void add_gauge(struct ledgers *set, uint64_t queue)
{
    bool has_room = heap_room(&set->gauges.due, set->gauges.due.count + 1);
    struct gauge *gauge = has_room ? calloc(1, sizeof(*gauge)) : NULL;
    if (gauge == NULL) {
        gauges_rescan(set);
        return;
    }
    gauge->node.key = queue;
    idmap_insert(&set->gauges.by_queue, &gauge->node);
    heap_put(&set->gauges.due, &gauge->due, ledgers_now_ms(set));
}

static void end_hold(struct ledgers *set, struct gauge *gauge)
{
    if (gauge->is_held) {
        gauge->is_held = false;
        history_end_hold(set->options.history, gauge->node.key);
        heap_put(&set->gauges.due, &gauge->due, ledgers_now_ms(set));
    }
}

static bool is_sampled_here(struct ledgers *set, const Weir__QueueRow *row)
{
    return set->options.history != NULL && row != NULL &&
           ledgers_serving(set, first_part(row)->ledger) != NULL;
}

void gauges_on_activity(struct ledgers *set, uint64_t queue)
{
    struct gauge *gauge = find_gauge(set, queue);
    if (gauge != NULL) {
        gauge->is_idle = false;
        end_hold(set, gauge);
    } else if (is_sampled_here(set, catalog_get(set->options.catalog, queue))) {
        add_gauge(set, queue);
    }
}

void gauges_on_row(struct ledgers *set, const Weir__QueueRow *row)
{
    if (find_gauge(set, row->id) != NULL) {
        gauges_on_activity(set, row->id);
    } else if (is_sampled_here(set, row)) {
        add_gauge(set, row->id);
    }
}

void gauges_wake(struct ledgers *set, uint64_t ledger)
{
    IDMAP_FOR_EACH (node, &set->gauges.by_queue) {
        struct gauge *gauge = (struct gauge *)node;
        if (gauge->is_held && (ledger == 0 || gauge->ledger == ledger)) {
            history_revoke_hold(set->options.history, node->key);
            end_hold(set, gauge);
        }
    }
}

void gauges_rescan(struct ledgers *set)
{
    set->gauges.wants_pass = true;
}

static void scan_catalog(struct ledgers *set, uint64_t rows)
{
    const struct catalog *catalog = set->options.catalog;
    if (set->gauges.next[0] == '\0') {
        if (!set->gauges.wants_pass) {
            return;
        }
        set->gauges.wants_pass = false;
    }
    const Weir__QueueRow *row = catalog_seek(catalog, bytes_of_string(set->gauges.next));
    for (; row != NULL && rows > 0; row = catalog_next(catalog, row), rows--) {
        if (find_gauge(set, row->id) == NULL) {
            gauges_on_row(set, row);
        }
    }
    (void)snprintf(set->gauges.next, sizeof(set->gauges.next), "%s", row == NULL ? "" : row->name);
}

void gauges_tick(struct ledgers *set)
{
    if (set->options.history == NULL) {
        return;
    }
    if (set->gauges.jumps != history_jumps(set->options.history)) {
        set->gauges.jumps = history_jumps(set->options.history);
        gauges_wake(set, 0);
        gauges_rescan(set);
    }
    uint64_t left =
        max_u64(ROWS_PER_TICK, catalog_count(set->options.catalog) / TICKS_PER_PASS_MAX);
    scan_catalog(set, left);
    struct heap *due = &set->gauges.due;
    for (; left > 0 && heap_next(due) <= ledgers_now_ms(set); left--) {
        struct gauge *gauge = CONTAINER_OF(due->items[1], struct gauge, due);
        end_hold(set, gauge);
        uint64_t wait_ms = sample(set, gauge);
        if (wait_ms > 0) {
            heap_put(due, &gauge->due, ledgers_now_ms(set) + wait_ms);
        } else {
            heap_remove(due, &gauge->due);
            idmap_remove(&set->gauges.by_queue, &gauge->node);
            free(gauge);
        }
    }
}

void gauges_release(struct ledgers *set)
{
    idmap_free_nodes(&set->gauges.by_queue);
    free(set->gauges.due.items);
}
