/* The duty that samples all flows of data, and shows them: FLOWS, metrics and the log. */
#include "controller/active/health/flows.h"

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/metrics.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "controller/active/archive/archive.h"
#include "controller/active/health/health.h"
#include "controller/active/keys/keys.h"
#include "controller/active/rights/rights.h"
#include "controller/active/streams/streams.h"
#include "controller/context/flows.h"
#include "controller/context/rights.h"

enum {
    SAMPLE_MS = 2000,
    SAMPLE_MAX_MS = 5000,
    PAUSE_FACTOR = 100, /* of a round's duration: with many flows, rounds are rarer */
    LOGGED_MAX = 20,    /* in a round */
};

static struct flows *own(const struct controller *c)
{
    return duty_state(c, DUTY_FLOWS);
}

static struct flow *flow_of(struct idmap_node *node)
{
    return CONTAINER_OF(node, struct flow, node);
}

/* ---- who sees what ---- */

bool flows_show(struct controller *c, const struct session_call *call, const char *id)
{
    const struct flow *flow = flow_tracker_find(&own(c)->tracker, id);
    return flow != NULL && flows_is_visible(c, call, &flow->facts);
}

/* The kinds of which the caller may not see every name, as a set of bits. */
static uint32_t hidden_kinds(struct controller *c, const struct session_call *call)
{
    static const Weir__Flow__Kind kinds[] = {FLOW_KIND(DELIVERY), FLOW_KIND(SQL),
                                             FLOW_KIND(SUBSCRIPTION), FLOW_KIND(QUEUE),
                                             FLOW_KIND(ARCHIVE)};
    char all[] = "*";
    Weir__Flow any = WEIR__FLOW__INIT;
    uint32_t hidden = 0;
    any.name = all;
    for (size_t i = 0; i < sizeof(kinds) / sizeof(*kinds); i++) {
        any.kind = kinds[i];
        hidden |= flows_is_visible(c, call, &any) ? 0 : 1U << kinds[i];
    }
    return hidden;
}

/* ---- FLOWS ---- */

void handle_flows(struct controller *c, struct session_call *call, Weir__GetFlows *in)
{
    const struct flow_tracker *tracker = &own(c)->tracker;
    Weir__Flow *listed[FLOW_LISTED_MAX];
    Weir__Flows reply = WEIR__FLOWS__INIT;
    if (in->n_counts_of > 0) {
        flows_reply_counts(own(c), call, in);
        return;
    }
    reply.flows = listed;
    reply.is_incomplete = tracker->is_incomplete;
    reply.sees_all_applications =
        rights_probe(c, call, ACCESS_weir_ListApplications, access_cluster);
    reply.hidden_kinds = hidden_kinds(c, call);
    for (int pass = 0; pass < (in->with_backlogs ? 2 : 1); pass++) {
        IDMAP_FOR_EACH (node, &tracker->flows) {
            Weir__Flow *flow = &flow_of(node)->facts;
            bool is_wanted =
                flow_has_finding(flow) ? pass == 0 : pass == 1 && flow_has_unread_records(flow);
            if (!is_wanted || !flows_is_visible(c, call, flow)) {
                reply.hidden_kinds |= is_wanted && pass == 0 ? 1U << flow->kind : 0;
                continue;
            }
            if (reply.n_flows < FLOW_LISTED_MAX) {
                listed[reply.n_flows++] = flow;
            } else {
                reply.left_out += pass == 0;
            }
        }
    }
    reply_message(call, &reply.base);
}

/* ---- metrics ---- */

static void write_findings(const struct flow_tracker *tracker, struct metrics *m)
{
    metrics_family(m, "weir_flow_unhealthy", METRIC_GAUGE,
                   "1: weirctl health has a finding about this flow, for this reason.");
    IDMAP_FOR_EACH (node, &tracker->flows) {
        const struct flow *flow = flow_of(node);
        const char *kind = flow_kind_name(flow->facts.kind);
        enum flow_state state = flow_state(&flow->facts);
        if (state != FLOW_OK) {
            metrics_put(m, 1, "flow", flow->id, "kind", kind, "reason", flow_state_name(state),
                        NULL);
        }
        if (flow_is_dropping(&flow->facts)) {
            metrics_put(m, 1, "flow", flow->id, "kind", kind, "reason", "dropping", NULL);
        }
        if (flow->facts.is_rejecting) {
            metrics_put(m, 1, "flow", flow->id, "kind", kind, "reason", "rejecting", NULL);
        }
        if (flow->facts.has_wrong_table) {
            metrics_put(m, 1, "flow", flow->id, "kind", kind, "reason", "wrong_table", NULL);
        }
        if (flow->facts.has_old_rules) {
            metrics_put(m, 1, "flow", flow->id, "kind", kind, "reason", "old_rules", NULL);
        }
        if (flow->facts.keeps_rebalancing) {
            metrics_put(m, 1, "flow", flow->id, "kind", kind, "reason", "rebalancing", NULL);
        }
    }
}

static void flows_metrics(const struct controller *c, struct metrics *m)
{
    static const struct {
        const char *name, *help;
    } families[] = {
        {"weir_flow_waiting", "Records or messages that wait; bytes for the archive."},
        {"weir_flow_oldest_seconds", "Age of the oldest of them, at least."},
        {"weir_flow_still_seconds", "For how long a part of it has had work without advancing."},
        {"weir_flow_dropped", "Records or messages that it is known to have lost."},
        {"weir_flow_waiting_inexact", "1 if weir_flow_waiting is an upper bound or an estimate."},
    };
    const struct flow_tracker *tracker = &own(c)->tracker;
    sizes_write_warnings(c, m);
    write_findings(tracker, m);
    flows_write_counts(own(c), m);
    for (size_t i = 0; i < sizeof(families) / sizeof(families[0]); i++) {
        metrics_family(m, families[i].name, METRIC_GAUGE, families[i].help);
        IDMAP_FOR_EACH (node, &tracker->flows) {
            const Weir__Flow *flow = &flow_of(node)->facts;
            const double values[] = {(double)flow->waiting, (double)flow->oldest_ms / 1000,
                                     (double)flow->still_ms / 1000, (double)flow->dropped,
                                     flow_waiting_is_inexact(flow)};
            if (values[i] > 0) {
                metrics_put(m, values[i], "flow", flow_of(node)->id, "kind",
                            flow_kind_name(flow->kind), NULL);
            }
        }
    }
}

/* ---- the duty ---- */

static void log_changes(const struct flow_tracker *tracker)
{
    size_t logged = 0;
    IDMAP_FOR_EACH (node, &tracker->flows) {
        struct flow *flow = flow_of(node);
        bool has_finding = flow_has_finding(&flow->facts);
        if (has_finding != flow->had_finding && logged++ < LOGGED_MAX) {
            flow->had_finding = has_finding;
            trace(has_finding ? TRACE_WARNING : TRACE_INFO, "flows", "%s: %s%s", flow->id,
                  flow_is_dropping(&flow->facts)  ? "dropping"
                  : flow->facts.is_rejecting      ? "rejecting"
                  : flow->facts.has_wrong_table   ? "its table is wrong"
                  : flow->facts.keeps_rebalancing ? "it keeps rebalancing"
                                                  : flow_state_name(flow_state(&flow->facts)),
                  flow->facts.has_old_rules ? ", under old SQL rules" : "");
        }
    }
}

void flows_run_round(struct flows *all)
{
    struct controller *c = all->c;
    arena_reuse(&all->arena);
    all->is_new = false;
    all->counted_count = 0;
    all->clock_ms = controller_clock_ms(c);
    flow_tracker_begin(&all->tracker, controller_now(c));
    db_reads_begin(c->db);
    flows_sample_definitions(all);
    flows_sample_applications(all);
    flows_sample_archive(all);
    flows_sample_topics(all);
    flows_sample_queues(all);
    flows_sample_keys(all);
    flows_sample_escrow(c);
    flows_sample_seals(c);
    flows_sample_providers(c);
    flows_sample_reseal(c);
    flows_sample_archive_keys(c);
    flows_sample_kafka_groups(all);
    flows_sample_losses(all);
    db_reads_end(c->db);
    flow_tracker_end(&all->tracker);
    flows_prune_settings(all);
    log_changes(&all->tracker);
}

/* A consumer whose records have expired while the cluster was stopped may skip them and commit before
 * the first whole round. So its checkpoint is noted at once. */
static void note_checkpoints(struct flows *all)
{
    all->clock_ms = controller_clock_ms(all->c);
    flow_tracker_begin(&all->tracker, controller_now(all->c));
    db_reads_begin(all->c->db);
    flows_sample_applications(all);
    flows_sample_kafka_groups(all);
    db_reads_end(all->c->db);
    flow_tracker_end(&all->tracker);
}

static uint64_t tick(struct controller *c)
{
    if (own(c)->is_new) {
        own(c)->is_new = false;
        note_checkpoints(own(c));
        return controller_now(c) + SAMPLE_MS;
    }
    uint64_t start_ms = clock_steady_ms();
    flows_run_round(own(c));
    uint64_t pause_ms = (clock_steady_ms() - start_ms) * PAUSE_FACTOR;
    return controller_now(c) + min_u64(max_u64(pause_ms, SAMPLE_MS), SAMPLE_MAX_MS);
}

static bool make(struct controller *c)
{
    c->flows = &own(c)->tracker;
    return true;
}

static uint64_t begin(struct controller *c)
{
    own(c)->c = c;
    own(c)->active_since_ms = controller_now(c);
    own(c)->is_new = true;
    return controller_now(c) + 1;
}

static void clear(struct controller *c)
{
    struct flows *all = own(c);
    flow_tracker_clear(&all->tracker);
    all->counted_count = 0;
    flows_prune_settings(all);
    arena_release(&all->arena);
    free(all->errors);
    all->errors = NULL;
}

const struct duty flows_duty = {.state_bytes = sizeof(struct flows),
                                .make = make,
                                .release = clear,
                                .begin = begin,
                                .tick = tick,
                                .end = clear,
                                .metrics = flows_metrics};
