/* COMPACTION_REPORT: which passes may remove records (docs/internals/compaction.md, C7), and the metrics
 * from which health says what the others wait for. Whatever is not known of a reader holds the pass. */
#include <stdio.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/metrics.h"
#include "base/minmax.h"
#include "base/text.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/health/flows.h"
#include "controller/active/queues/queues.h"
#include "lib/delivery/spec/spec.h"
#include "lib/kafka_topic/settings.h"

#define STATE(name) WEIR__SHARD_COMPACTION__STATE__##name

enum {
    FORGET_MS = 20 * 1000,
    SKEW_MS = 2000,
    ASK_AGAIN_MAX_MS = 10 * 1000,
    /* Health warns after so long, and of a deadline after a tenth of it within these bounds. */
    BLOCKED_MS = 60 * 1000,
    WAITING_MS = 3600 * 1000,
    OVERDUE_MIN_MS = 10 * 1000,
    CAUSE_BYTES = 150,
};

/* A shard whose leader has something to tell. */
struct compacting {
    struct idmap_node node;
    Weir__ShardCompaction__State state;
    uint64_t reported_ms,
        judge_ms; /* controller_now(): its last report; its readers are due again */
    uint64_t state_ms, overdue_ms, cut, records_end; /* as reported */
    uint64_t arrived_ms;            /* the records below the cut arrived before this */
    const struct db_stream *stream; /* during a call */
    char cause[CAUSE_BYTES];        /* "": no reader holds it */
};

struct compactions {
    struct idmap shards;
};

/* The shards of one report whose readers are looked at. */
struct asking {
    struct controller *c;
    struct compacting **shards;
    size_t count;
};

static struct compactions *own(const struct controller *c)
{
    return duty_state(c, DUTY_COMPACTION);
}

static struct compacting *compacting_of(struct idmap_node *node)
{
    return node != NULL ? CONTAINER_OF(node, struct compacting, node) : NULL;
}

static void set_cause(struct compacting *shard, const char *text)
{
    const struct bytes shown = utf8_cut(bytes_of_string(text), CAUSE_BYTES - 1);
    (void)snprintf(shard->cause, CAUSE_BYTES, "%.*s", (int)shown.size, text);
}

/* ---- readers ---- */

static void hold(struct compacting *shard, const char *kind, const char *name)
{
    char text[2 * CAUSE_BYTES];
    (void)snprintf(text, sizeof(text), "%s %.200s still needs the records", kind, name);
    set_cause(shard, text);
}

static bool checkpoint_is_past(const struct db_position *at, const struct compacting *shard)
{
    switch (at->type) {
    case DB_AT_OFFSET: /* a checkpoint within an aggregated record may be at its end */
        return at->offset + (at->sub_sequence > 0) >= shard->records_end;
    case DB_AT_TIMESTAMP:
        return at->timestamp_ms >= shard->arrived_ms;
    case DB_TRIM_HORIZON:
        return false;
    case DB_LATEST:
    case DB_SHARD_END:
        break;
    }
    return true;
}

static bool delivery_is_past(struct db *db, const char *name, const struct compacting *shard)
{
    char application[DB_LEASE_NAME_BYTES];
    struct db_application row;
    struct db_lease lease;
    struct db_lease_stream leased;
    (void)snprintf(application, sizeof(application), SPEC_APPLICATION "%s", name);
    if (!db_application_find(db, application, &row)) {
        return false;
    }
    if (db_lease_get(db, row.id, shard->node.key, &lease)) {
        return checkpoint_is_past(&lease.checkpoint, shard);
    }
    return db_lease_stream_get(db, row.id, shard->stream->id, &leased) &&
           (uint32_t)shard->node.key < leased.next_shard;
}

static void ask_definition(const struct stream_reader *reader, void *context)
{
    const struct asking *asking = context;
    for (size_t i = 0; i < asking->count; i++) {
        struct compacting *shard = asking->shards[i];
        const bool reads = (reader->is_sql && reader->streams[0] == '\0') ||
                           kafka_list_has(reader->streams, bytes_of_string(shard->stream->name));
        if (reads && shard->cause[0] == '\0' &&
            !(reader->is_sql ? reader->needs_ms >= shard->arrived_ms
                             : delivery_is_past(asking->c->db, reader->name, shard))) {
            hold(shard, reader->is_sql ? "SQL application" : "delivery", reader->name);
        }
    }
}

/* Dead letters hold nothing: they could wait for ever. */
static bool lane_is_past(const Weir__QueueLane *lane, const struct compacting *shard)
{
    for (size_t i = 0; i < min_u64(lane->n_shards, lane->n_cursors); i++) {
        if (lane->shards[i] == (uint32_t)shard->node.key) {
            return lane->cursors[i] >= shard->records_end &&
                   (lane->first_ms == 0 || lane->first_ms >= shard->arrived_ms);
        }
    }
    return false;
}

static bool queue_is_past(const struct controller *c, const Weir__QueueRow *row,
                          const struct compacting *shard)
{
    const uint32_t number = (uint32_t)shard->node.key;
    const Weir__QueueLayout *layout = NULL;
    for (size_t i = 0; i < row->n_layouts && row->layouts[i]->first_shard <= number; i++) {
        layout = row->layouts[i];
    }
    if (layout == NULL || row->start_ms >= shard->arrived_ms ||
        (layout->drained >> number % layout->n_parts & 1) != 0) {
        return true;
    }
    const Weir__QueuePart *part = layout->parts[number % layout->n_parts];
    const Weir__QueueLoads__Ledger *report = ledgers_last_report(c, part->ledger);
    for (size_t i = 0; report != NULL && i < report->n_lanes; i++) {
        if (report->lanes[i]->part == part->id && lane_is_past(report->lanes[i], shard)) {
            return true;
        }
    }
    return false;
}

static void ask_queues(const struct controller *c, struct compacting *shard)
{
    AUTO(arena_release) struct arena arena = {0};
    char prefix[sizeof(shard->stream->name) + 1];
    const size_t size = (size_t)snprintf(prefix, sizeof(prefix), "%s/", shard->stream->name);
    for (const Weir__QueueRow *row = db_queue_next(c->db, prefix, "", &arena);
         row != NULL && strncmp(row->name, prefix, size) == 0 && shard->cause[0] == '\0';
         row = db_queue_next(c->db, prefix, row->name, &arena)) {
        if (row->stream == shard->stream->id && !row->deleted && !queue_is_past(c, row, shard)) {
            hold(shard, "queue", row->name);
        }
    }
    if (arena.failed) {
        set_cause(shard, "the controller is out of memory");
    }
}

/* ---- reports ---- */

/* Readers by time need a bound for the records' arrival. An idle shard has a far lower one than now. */
static void note_cut(const struct controller *c, struct compacting *shard,
                     const Weir__ShardCompaction *in)
{
    const struct lag_shard *size = lag_find(sizes_lag(c), in->shard);
    if (shard->cut != in->cut) {
        shard->arrived_ms = controller_clock_ms(c) + SKEW_MS;
        shard->judge_ms = 0;
    }
    if (size != NULL && size->end >= in->records_end && size->written_ms != 0) {
        shard->arrived_ms = min_u64(shard->arrived_ms, size->written_ms + 1);
    }
    shard->cut = in->cut;
    shard->records_end = in->records_end;
}

/* NULL: it is not the leader's report, or memory is short. */
static struct compacting *take_report(struct controller *c, const Weir__ShardCompaction *in)
{
    const struct db_shard *row = watch_shard(c->watch, in->shard);
    const struct db_stream *stream = watch_stream(c->watch, (uint32_t)(in->shard >> 32));
    struct compacting *shard = compacting_of(idmap_find(&own(c)->shards, in->shard));
    if (row == NULL || stream == NULL || row->epoch != in->epoch) {
        return NULL;
    }
    if (shard == NULL && (shard = calloc(1, sizeof(*shard))) != NULL) {
        shard->node.key = in->shard;
        if (!idmap_add(&own(c)->shards, &shard->node)) {
            free(shard);
            return NULL;
        }
    }
    if (shard == NULL) {
        return NULL;
    }
    shard->stream = stream;
    shard->reported_ms = controller_now(c);
    shard->state = in->state;
    shard->state_ms = in->state_ms;
    shard->overdue_ms = in->overdue_ms;
    if (in->state == STATE(AWAITS_READERS)) {
        note_cut(c, shard, in);
        return shard;
    }
    shard->judge_ms = 0;
    set_cause(shard, in->state == STATE(BLOCKED)           ? in->reason
                     : in->state == STATE(AWAITS_REPLICAS) ? "a replica is down or behind"
                     : in->state == STATE(AWAITS_ARCHIVE)  ? "the archive is behind"
                     : in->state == STATE(AWAITS_AGE)
                         ? "the records are younger than min.compaction.lag.ms"
                         : "it is running, or waits for its turn");
    return shard;
}

static uint64_t waited_ms(const struct controller *c, const struct compacting *shard)
{
    const uint64_t now_ms = controller_clock_ms(c);
    return now_ms - min_u64(now_ms, shard->state_ms);
}

void handle_compaction_report(struct controller *c, struct session_call *call,
                              Weir__CompactionReport *in)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__CompactionOrders reply = WEIR__COMPACTION_ORDERS__INIT;
    struct asking asking = {c, arena_take(&arena, (in->n_shards + 1) * sizeof(void *)), 0};
    Weir__CompactionOrder *orders = arena_take(&arena, (in->n_shards + 1) * sizeof(*orders));
    reply.shards = arena_take(&arena, (in->n_shards + 1) * sizeof(void *));
    if (arena.failed) {
        reply_no_memory(call);
        return;
    }
    for (size_t i = 0; i < in->n_shards; i++) {
        struct compacting *shard = take_report(c, in->shards[i]);
        if (shard != NULL && shard->state == STATE(AWAITS_READERS) &&
            shard->judge_ms <= controller_now(c)) {
            shard->cause[0] = '\0';
            asking.shards[asking.count++] = shard;
        }
    }
    const bool knows_all =
        asking.count == 0 || flows_each_reader(duty_state(c, DUTY_FLOWS), ask_definition, &asking);
    for (size_t i = 0; knows_all && i < asking.count; i++) {
        struct compacting *shard = asking.shards[i];
        ask_queues(c, shard);
        weir__compaction_order__init(&orders[i]);
        orders[i].shard = shard->node.key;
        orders[i].cut = shard->cut;
        orders[i].may_remove = shard->cause[0] == '\0';
        reply.shards[reply.n_shards++] = &orders[i];
        if (!orders[i].may_remove) { /* a paused reader may hold it for weeks */
            shard->judge_ms =
                controller_now(c) + min_u64(waited_ms(c, shard) / 8, ASK_AGAIN_MAX_MS);
        }
    }
    reply_message(call, &reply.base);
}

/* ---- metrics ---- */

/* For how long it is late, if health is to say so; else 0. */
static uint64_t late_ms(const struct controller *c, const struct compacting *shard,
                        bool by_deadline)
{
    const Weir__StreamAttributes *a = watch_attributes(c->watch, (uint32_t)(shard->node.key >> 32));
    if (a == NULL || a->kafka == NULL || !a->kafka->compacts) {
        return 0;
    }
    const uint64_t tenth_ms = kafka_compaction_of(a->kafka).max_lag_ms / 10;
    const bool is_overdue =
        shard->overdue_ms >= min_u64(max_u64(tenth_ms, OVERDUE_MIN_MS), WAITING_MS);
    if (by_deadline || is_overdue) {
        return by_deadline && is_overdue ? shard->overdue_ms : 0;
    }
    const bool waits = shard->state != STATE(IDLE) && shard->state != STATE(AWAITS_AGE) &&
                       shard->state != STATE(RUNNING);
    const uint64_t ms = waited_ms(c, shard);
    return waits && ms >= (shard->state == STATE(BLOCKED) ? BLOCKED_MS : WAITING_MS) ? ms : 0;
}

static void write_late(const struct controller *c, struct metrics *m, bool by_deadline)
{
    IDMAP_FOR_EACH (node, &own(c)->shards) {
        const struct compacting *shard = compacting_of(node);
        const struct db_stream *stream = watch_stream(c->watch, (uint32_t)(node->key >> 32));
        const uint64_t ms = stream != NULL ? late_ms(c, shard, by_deadline) : 0;
        char id[32];
        if (ms > 0) {
            (void)snprintf(id, sizeof(id), "shardId-%012u", (unsigned)node->key);
            metrics_put(m, (double)ms / 1000, "stream", stream->name, "shard", id, "cause",
                        shard->cause[0] != '\0' ? shard->cause : "it is about to run", NULL);
        }
    }
}

static void compaction_metrics(const struct controller *c, struct metrics *m)
{
    metrics_family(m, "weir_compaction_overdue_seconds", METRIC_GAUGE,
                   "By how much a shard exceeds max.compaction.lag.ms, once health warns.");
    write_late(c, m, true);
    metrics_family(m, "weir_compaction_waiting_seconds", METRIC_GAUGE,
                   "For how long another shard's compaction has waited, once health warns.");
    write_late(c, m, false);
}

/* ---- the duty ---- */

static void forget_silent(struct controller *c, uint64_t now_ms)
{
    IDMAP_FOR_EACH (node, &own(c)->shards) {
        if (compacting_of(node)->reported_ms + FORGET_MS < now_ms) {
            idmap_remove(&own(c)->shards, node);
            free(compacting_of(node));
        }
    }
}

static uint64_t compaction_tick(struct controller *c)
{
    forget_silent(c, controller_now(c));
    return controller_now(c) + FORGET_MS / 4;
}

static void compaction_end(struct controller *c)
{
    forget_silent(c, UINT64_MAX);
    idmap_clear(&own(c)->shards);
}

const struct duty compaction_duty = {.state_bytes = sizeof(struct compactions),
                                     .release = compaction_end,
                                     .begin = compaction_tick,
                                     .tick = compaction_tick,
                                     .end = compaction_end,
                                     .metrics = compaction_metrics};
