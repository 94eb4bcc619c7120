/* The ledgers of queues: what their leaders report (QUEUE_LOADS), and the commands that follow from
 * that. A command that is lost is proposed again after the next report. */
#include <stdlib.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "controller/active/queues/internal.h"
#include "controller/core/queue_layout.h"

enum {
    EVERY_MS = 2000,
    AT_ONCE_MAX = 1000, /* rows in one command */
};

struct ledgers {
    struct layouts layouts;
    struct last_report {
        uint64_t at_ms, lanes_ms; /* not every report has lanes */
        Weir__QueueLoads__Ledger *report;
    } * last; /* by ledger */
    size_t count, capacity;
    uint32_t damaged[AT_ONCE_MAX]; /* of ledgers_damaged() */
};

static struct ledgers *own(const struct controller *c)
{
    return duty_state(c, DUTY_LEDGERS);
}

/* ---- the last reports ---- */

static size_t place_of(const struct ledgers *all, uint64_t ledger)
{
    ARRAY_SEARCH(size_t, at, all->count, all->last[at].report->ledger < ledger);
    return at;
}

const Weir__QueueLoads__Ledger *ledgers_last_report(const struct controller *c, uint64_t ledger)
{
    const struct ledgers *all = own(c);
    size_t at = place_of(all, ledger);
    return at < all->count && all->last[at].report->ledger == ledger ? all->last[at].report : NULL;
}

uint32_t *ledgers_damaged(const struct controller *c, size_t *out_count)
{
    struct ledgers *all = own(c);
    *out_count = 0;
    for (size_t i = 0; i < all->count && *out_count < AT_ONCE_MAX; i++) {
        if (all->last[i].report->is_damaged) {
            all->damaged[(*out_count)++] = (uint32_t)(all->last[i].report->ledger >> 32);
        }
    }
    return all->damaged;
}

/* Swaps *report with the one before it, or with NULL. */
static void keep_report(struct controller *c, Weir__QueueLoads__Ledger **report)
{
    struct ledgers *all = own(c);
    size_t at = place_of(all, (*report)->ledger);
    Weir__QueueLoads__Ledger *before = NULL;
    uint64_t lanes_ms = controller_now(c);
    if (ledgers_last_report(c, (*report)->ledger) != NULL) {
        before = all->last[at].report;
    } else if (ARRAY_ROOM(all->last, all->count, all->capacity)) {
        memmove(all->last + at + 1, all->last + at, (all->count++ - at) * sizeof(*all->last));
    } else {
        return;
    }
    if (before != NULL && !(*report)->has_lanes && (*report)->n_lanes == 0 &&
        (*report)->error[0] == '\0' &&
        controller_now(c) < all->last[at].lanes_ms + LAYOUT_SILENCE_MS) {
        lanes_ms = all->last[at].lanes_ms;
        (*report)->lanes = before->lanes;
        (*report)->n_lanes = before->n_lanes;
        before->lanes = NULL;
        before->n_lanes = 0;
    }
    for (size_t i = 0; i < (*report)->n_orphans; i++) {
        (*report)->orphans[i]->ledger = (*report)->ledger;
    }
    all->last[at] = (struct last_report){controller_now(c), lanes_ms, *report};
    *report = before;
}

static void prune_reports(struct ledgers *all, uint64_t now_ms)
{
    size_t kept = 0;
    for (size_t i = 0; i < all->count; i++) {
        if (all->last[i].at_ms + LAYOUT_SILENCE_MS < now_ms) {
            protobuf_c_message_free_unpacked(&all->last[i].report->base, NULL);
        } else {
            all->last[kept++] = all->last[i];
        }
    }
    all->count = kept;
}

/* ---- what follows from a report ---- */

static uint32_t live_brokers(const struct controller *c)
{
    size_t count = 0;
    uint32_t alive = 0;
    const struct db_broker *brokers = watch_brokers(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        alive += brokers[i].alive && brokers[i].mode == DB_BROKER_NORMAL;
    }
    return alive;
}

/* A `load` without a part stands for the only one that the queue has in this ledger. */
static void review_layout(struct controller *c, const Weir__QueueRow *row, uint64_t ledger,
                          const Weir__QueueLoads__Part *load)
{
    const Weir__QueueLayout *newest = row->layouts[row->n_layouts - 1];
    struct layout_report report = {.queue = row->id,
                                   .layout = newest->number,
                                   .parts = command_queue_parts(row),
                                   .may_split = command_queue_may_split(row),
                                   .brokers = live_brokers(c),
                                   .bytes = load->bytes,
                                   .open = load->open,
                                   .permille = load->permille};
    while (report.index < newest->n_parts && newest->parts[report.index]->ledger != ledger) {
        report.index++;
    }
    if (report.index == newest->n_parts ||
        (load->part != 0 && load->part != newest->parts[report.index]->id)) {
        return;
    }
    /* Over a stream a new layout would take no load from the old one: shards stay with their parts. */
    bool follows_load = row->fixed_parts == 0 && row->kind != WEIR__QUEUE_ROW__KIND__STREAM;
    Weir__CmdQueue__Layout layout = WEIR__CMD_QUEUE__LAYOUT__INIT;
    layout.queue = row->id;
    layout.after = newest->number;
    layout.parts =
        follows_load ? layouts_report(&own(c)->layouts, controller_now(c), &report) : report.parts;
    if (layout.parts != report.parts || load->needs_layout) {
        Weir__CmdQueue command = WEIR__CMD_QUEUE__INIT;
        command.layout = &layout;
        queues_propose(c, &command, layout.parts + 1);
    }
}

static void review_report(struct controller *c, const struct db_ledger *ledger,
                          const Weir__QueueLoads__Ledger *in)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__QueueLoads__Part known[AT_ONCE_MAX], *news[AT_ONCE_MAX];
    Weir__CmdQueue command = WEIR__CMD_QUEUE__INIT;
    command.reports = news;
    for (size_t i = 0; i < in->n_parts && command.n_reports < AT_ONCE_MAX; i++) {
        Weir__QueueRow *row = db_queue_get(c->db, in->parts[i]->queue, &arena);
        if (row != NULL && !row->deleted) {
            review_layout(c, row, in->ledger, in->parts[i]);
        }
        if (row != NULL && command_queue_report(row, in->parts[i])) {
            size_t at = command.n_reports++;
            known[at] = *in->parts[i];
            known[at].base.n_unknown_fields = 0; /* a newer broker's would keep it out of the log */
            news[at] = &known[at];
        }
        arena_reuse(&arena);
    }
    if (command.n_reports > 0) {
        queues_propose(c, &command, command.n_reports);
    }
    const Weir__QueueRow *owner = db_queue_find(c->db, ledger->queue, "", &arena);
    if (owner != NULL && in->n_parts == 0 && in->error[0] == '\0') {
        review_layout(c, owner, in->ledger, &(Weir__QueueLoads__Part)WEIR__QUEUE_LOADS__PART__INIT);
    }
}

void handle_queue_loads(struct controller *c, struct session_call *call, Weir__QueueLoads *in)
{
    db_reads_begin(c->db);
    for (size_t i = 0; i < in->n_ledgers; i++) {
        const struct db_shard *shard = watch_shard(c->watch, in->ledgers[i]->ledger);
        struct db_ledger ledger;
        if (shard != NULL && shard->leader.broker == call->caller.id &&
            db_ledger_get(c->db, (uint32_t)(shard->id >> 32), &ledger)) {
            review_report(c, &ledger, in->ledgers[i]);
            duties_ledger_reported(c, in->ledgers[i]);
            keep_report(c, &in->ledgers[i]);
        }
    }
    db_reads_end(c->db);
    surveys_reply(c, call);
}

/* ---- the duty ---- */

static uint64_t tick(struct controller *c)
{
    prune_reports(own(c), controller_now(c));
    layouts_prune(&own(c)->layouts, controller_now(c));
    return controller_now(c) + EVERY_MS;
}

static uint64_t begin(struct controller *c)
{
    own(c)->layouts.window_ms = c->options.scaling.window_ms;
    own(c)->layouts.idle_ms = c->options.scaling.idle_ms;
    return controller_now(c) + 1;
}

static void clear(struct controller *c)
{
    prune_reports(own(c), UINT64_MAX);
    free(own(c)->last);
    layouts_release(&own(c)->layouts);
    *own(c) = (struct ledgers){0};
}

const struct duty ledgers_duty = {
    .state_bytes = sizeof(struct ledgers),
    .release = clear,
    .begin = begin,
    .tick = tick,
    .end = clear,
};
