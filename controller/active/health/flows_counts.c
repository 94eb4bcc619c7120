/* The counts of flows: the calls by which workers add to them, and by which tools, metrics and
 * CloudWatch read them. */
#include "base/cleanup.h"
#include "base/hex.h"
#include "base/metrics.h"
#include "base/minmax.h"
#include "controller/active/health/flows.h"
#include "controller/active/teams/teams.h"
#include "controller/context/flows.h"
#include "controller/state/db/flows.h"
#include "lib/flow/totals.h"
#include "proto/schema/command_version.h"
#include "proto/schema/flow_history.h"

enum { INCREMENT_BITS = 40 /* so that no sum overflows */, HISTORY_PERIODS_MAX = 24 * 60 + 1 };
enum { TOTAL_BITS = 60 }; /* a million records a second pass INCREMENT_BITS in two weeks */

/* ---- workers ---- */

static bool is_valid_increment(const Weir__FlowIncrement *in)
{
    uint64_t bits =
        in->delivered | in->filtered | in->rejected | in->given_up | in->errors | in->unconverted;
    int most_bits = in->run == FLOW_RUN_TOTALS ? TOTAL_BITS : INCREMENT_BITS;
    if (in->flaws != NULL) {
        bits |= in->flaws->dropped_values | in->flaws->rejected_changes;
    }
    return bits >> most_bits == 0 && strlen(in->reason) < FLOW_REASON_BYTES &&
           (uint32_t)in->destination < 32 && in->bucket < FLOW_BUCKETS;
}

static void on_counted(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c, (void)body;
    reply_empty(call);
}

void handle_flow_count(struct controller *c, struct session_call *call, Weir__FlowCount *in)
{
    Weir__CmdFlows command = WEIR__CMD_FLOWS__INIT;
    size_t rows = 0;
    bool is_valid = in->n_increments <= FLOW_INCREMENTS_MAX;
    for (size_t i = 0; i < in->n_increments && is_valid; i++) {
        rows += flow_increment_rows(in->increments[i]);
        is_valid = is_valid_increment(in->increments[i]) &&
                   rows <= (size_t)FLOW_INCREMENTS_MAX + FLOW_EXCEPTIONS_MAX;
    }
    if (!is_valid) {
        session_reply_error(call, STATUS_INVALID, NULL, "too many counts, or one is too large");
        return;
    }
    AUTO(arena_release) struct arena arena = {0};
    usage_of_increments(c, in, &arena, &command);
    command.count = in;
    command_for_call(c, call, &COMMAND(FLOWS, flows, &command),
                     1 + 2 * (uint32_t)(rows + command.n_usage + command.n_fan_out), on_counted);
}

/* ---- rounds ---- */

void flows_add_counts(struct flows *all, struct flow *flow, Weir__FlowCounts *totals)
{
    if (flow == NULL || totals == NULL || flow->facts.counts != NULL) {
        return;
    }
    if (flow->facts.kind == FLOW_KIND(SUBSCRIPTION)) {
        if (all->counted_count < SUBSCRIPTIONS_IN_METRICS) {
            all->counted[all->counted_count] = flow;
        }
        all->counted_count++;
    }
    Weir__Flow *facts = &flow->facts;
    totals->pending = facts->waiting;
    totals->is_pending_inexact = flow_waiting_is_inexact(facts);
    facts->counts = totals;
    bool has_stores = facts->kind != FLOW_KIND(SUBSCRIPTION) &&
                      command_version_is_known(all->c, COMMAND_VERSION_9);
    facts->is_rejecting =
        has_stores ? facts->open_rejected > 0 : flow_totals_are_rejecting(totals, all->clock_ms);
    facts->has_wrong_table = totals->flaws != NULL;
    if (totals->given_up > 0) {
        uint64_t ago_ms = all->clock_ms - min_u64(all->clock_ms, totals->given_up_at_ms);
        /* Workers also report these messages of subscriptions as dropped. */
        bool has_gaps = facts->dropped > 0 && facts->kind != FLOW_KIND(SUBSCRIPTION);
        facts->dropped_ms = has_gaps ? min_u64(facts->dropped_ms, ago_ms) : ago_ms;
        facts->dropped = totals->given_up + (has_gaps ? facts->dropped : 0);
    }
}

static void write_outcomes(const struct flow *flow, struct metrics *m)
{
    const struct flow_counts counts = flow_totals_counts(flow->facts.counts);
    m->series = 0; /* the limits on definitions and shown subscriptions bound this family instead */
    for (enum flow_outcome i = 0; counts.is_known && i < FLOW_OUTCOMES; i++) {
        metrics_put(m, (double)counts.of[i], "flow", flow->id, "kind",
                    flow_kind_name(flow->facts.kind), "outcome", flow_outcome_name(i), NULL);
    }
}

void flows_write_counts(const struct flows *all, struct metrics *m)
{
    metrics_family(m, "weir_flow_records_total", METRIC_COUNTER,
                   "Records of a delivery, SQL application or subscription, by their outcome.");
    IDMAP_FOR_EACH (node, &all->tracker.flows) {
        const struct flow *flow = CONTAINER_OF(node, struct flow, node);
        if (flow->facts.kind != FLOW_KIND(SUBSCRIPTION)) {
            write_outcomes(flow, m);
        }
    }
    size_t shown = min_u64(all->counted_count, SUBSCRIPTIONS_IN_METRICS);
    m->left_out += (all->counted_count - shown) * FLOW_OUTCOMES;
    for (size_t i = 0; i < shown; i++) {
        write_outcomes(all->counted[i], m);
    }
}

/* ---- tools ---- */

static Weir__FlowCounts *stored_totals(struct db *db, const Weir__Flow *of, struct arena *arena)
{
    if (of->kind == FLOW_KIND(SUBSCRIPTION)) {
        const Weir__TopicRow *topic = db_topic_find(db, 0, of->name, arena);
        uint8_t *id = arena_take_bytes(arena, UUID_BYTES);
        return topic == NULL || id == NULL || !uuid_read(of->detail, strlen(of->detail), id)
                   ? NULL
                   : db_flow_add_bucket(db, db_flow_counts(db, topic->id,
                                                           (ProtobufCBinaryData){UUID_BYTES, id},
                                                           arena));
    }
    Weir__Definition *row = db_definition_find(db, flow_kind_name(of->kind), of->name);
    Weir__FlowCounts *totals =
        row == NULL ? NULL : db_flow_counts(db, row->id, (ProtobufCBinaryData){0}, arena);
    weir__definition__free_unpacked(row, NULL);
    return totals;
}

/* Those of the last round, if it has them: they fit its backlog, and the metrics. NULL: unknown. */
static Weir__FlowCounts *find_totals(const struct flows *all, const Weir__Flow *of,
                                     struct arena *arena)
{
    char id[FLOW_ID_BYTES];
    flow_id(of->kind, of->name, of->detail, id);
    const struct flow *flow = flow_tracker_find(&all->tracker, id);
    Weir__FlowCounts *stored = stored_totals(all->c->db, of, arena);
    if (stored == NULL || flow == NULL) {
        return stored;
    }
    stored->pending = flow->facts.waiting;
    stored->is_pending_inexact = flow_waiting_is_inexact(&flow->facts);
    return flow->facts.counts != NULL && flow->facts.counts->owner == stored->owner
               ? flow->facts.counts
               : stored;
}

void flows_reply_counts(struct flows *all, struct session_call *call, const Weir__GetFlows *in)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__FlowCounts *list[FLOW_LISTED_MAX], unknown = WEIR__FLOW_COUNTS__INIT;
    Weir__Flows reply = WEIR__FLOWS__INIT;
    reply.counts = list;
    for (size_t i = 0; i < in->n_counts_of && i < FLOW_LISTED_MAX; i++) {
        const Weir__Flow *of = in->counts_of[i];
        Weir__FlowCounts *totals =
            flows_is_visible(all->c, call, of) ? find_totals(all, of, &arena) : NULL;
        list[reply.n_counts++] = totals != NULL ? totals : &unknown;
    }
    reply_message(call, &reply.base);
}

/* ---- CloudWatch ---- */

struct series_builder {
    const Weir__HistoryQuery *query;
    Weir__HistorySeries series;
    size_t capacity;
};

static void add_minute(const struct db_flow_minute *row, void *context)
{
    struct series_builder *builder = context;
    const Weir__HistoryQuery *query = builder->query;
    Weir__HistorySeries *s = &builder->series;
    uint64_t bits = query->detail, destinations = bits >> FLOW_HISTORY_DESTINATION_SHIFT;
    uint64_t value = (bits & FLOW_HISTORY_DELIVERED ? row->delivered : 0) +
                     (bits & FLOW_HISTORY_FILTERED ? row->filtered : 0) +
                     (bits & FLOW_HISTORY_REJECTED ? row->rejected : 0) +
                     (bits & FLOW_HISTORY_GIVEN_UP ? row->given_up : 0) +
                     (bits & FLOW_HISTORY_UNCONVERTED ? row->unconverted : 0);
    uint32_t period = row->minute - (row->minute - query->start_minute) % query->period_minutes;
    size_t at = s->n_minute - (s->n_minute > 0 && s->minute[s->n_minute - 1] == period);
    if ((destinations != 0 && (destinations >> row->destination & 1) == 0) ||
        at == builder->capacity) {
        return;
    }
    s->n_minute = s->n_count = s->n_sum = s->n_min = s->n_max = at + 1;
    s->minute[at] = period;
    s->min[at] = s->count[at]++ == 0 ? value : min_u64(s->min[at], value);
    s->max[at] = max_u64(s->max[at], value);
    s->sum[at] += value;
}

static Weir__HistorySeries *build_series(struct db *db, const Weir__HistoryQuery *query,
                                         struct arena *arena)
{
    size_t capacity =
        min_u64((uint64_t)(query->end_minute - query->start_minute) / query->period_minutes + 1,
                HISTORY_PERIODS_MAX);
    struct series_builder *builder = arena_take(arena, sizeof(*builder));
    uint32_t *minutes = arena_take(arena, capacity * sizeof(*minutes));
    uint64_t *values = arena_take(arena, 4 * capacity * sizeof(*values));
    if (arena->failed) {
        return NULL;
    }
    *builder = (struct series_builder){query, WEIR__HISTORY_SERIES__INIT, capacity};
    builder->series.minute = minutes;
    builder->series.count = values;
    builder->series.sum = values + capacity;
    builder->series.min = values + 2 * capacity;
    builder->series.max = values + 3 * capacity;
    db_flow_minutes_each(db, query->resource, query->start_minute, query->end_minute, add_minute,
                         builder);
    return &builder->series;
}

void handle_flow_history(struct controller *c, struct session_call *call, Weir__GetHistory *in)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__HistorySeries none = WEIR__HISTORY_SERIES__INIT;
    Weir__History reply = WEIR__HISTORY__INIT;
    reply.series = arena_take(&arena, (in->n_queries + 1) * sizeof(Weir__HistorySeries *));
    for (size_t i = 0, built = 0; i < in->n_queries && !arena.failed; i++) {
        const Weir__HistoryQuery *query = in->queries[i];
        bool is_ours = query->metric == FLOW_HISTORY_METRIC && query->period_minutes > 0;
        built += is_ours;
        if (built > FLOW_HISTORY_QUERIES_MAX) {
            session_reply_error(call, STATUS_INVALID, NULL, "a call has at most %d queries",
                                FLOW_HISTORY_QUERIES_MAX);
            return;
        }
        reply.series[reply.n_series++] = is_ours ? build_series(c->db, query, &arena) : &none;
    }
    if (arena.failed) {
        reply_no_memory(call);
    } else {
        reply_message(call, &reply.base);
    }
}
