/* Keeps the losses of all kinds of flows in the metadata, so that each stays a finding for a day
 * whatever restarts, or until FLOW_ACKNOWLEDGE. */
#include "base/minmax.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/health/flows.h"
#include "controller/active/site/site.h"
#include "controller/context/flows.h"
#include "controller/state/db/flows.h"
#include "lib/flow/totals.h"

/* Proposes the losses that this round has seen first, and takes the stored ones out of the facts. */
static void propose_new_losses(struct flows *all)
{
    Weir__FlowLoss samples[FLOW_LISTED_MAX], *list[FLOW_LISTED_MAX];
    Weir__CmdFlows command = WEIR__CMD_FLOWS__INIT;
    command.losses = list;
    IDMAP_FOR_EACH (node, &all->tracker.flows) {
        struct flow *flow = CONTAINER_OF(node, struct flow, node);
        Weir__Flow *facts = &flow->facts;
        if (!flow_is_sampled(&all->tracker, flow) || facts->dropped == 0 ||
            command.n_losses == FLOW_LISTED_MAX) {
            continue;
        }
        Weir__FlowLoss *sample = &samples[command.n_losses];
        weir__flow_loss__init(sample);
        sample->kind = facts->kind;
        sample->name = facts->name;
        sample->detail = facts->detail;
        sample->given_up = facts->counts != NULL ? facts->counts->given_up : 0;
        sample->sampled = facts->dropped - sample->given_up;
        sample->lost_at_ms = all->clock_ms - min_u64(all->clock_ms, facts->dropped_ms);
        const Weir__FlowLoss *stored = db_flow_loss(all->c->db, flow->id, &all->arena);
        /* While a report is not renewed, the old loss in it seems ever later. */
        bool is_old = stored != NULL && sample->sampled <= stored->sampled &&
                      sample->given_up <= stored->given_up && !flow_is_dropping(facts) &&
                      sample->lost_at_ms < stored->lost_at_ms + FLOW_REMEMBERED_MS;
        if (is_old || !flow_loss_is_new(stored, sample)) {
            facts->dropped = 0;
        } else if (facts->dropped_ms < FLOW_REMEMBERED_MS) {
            facts->dropped = flow_loss_sum(stored, sample);
            list[command.n_losses++] = sample;
        }
    }
    if (command.n_losses > 0) {
        command_of_ours(all->c, &COMMAND(FLOWS, flows, &command), (uint32_t)command.n_losses);
    }
}

/* NULL: it has been deleted. Resting queues are not sampled, so they are looked up. */
static struct flow *flow_of_loss(struct flows *all, const Weir__FlowLoss *loss)
{
    char id[FLOW_ID_BYTES];
    flow_id(loss->kind, loss->name, loss->detail, id);
    struct flow *flow = flow_tracker_find(&all->tracker, id);
    if (flow != NULL && flow_is_sampled(&all->tracker, flow)) {
        return flow;
    }
    bool is_of_queue = loss->kind == FLOW_KIND(QUEUE) || loss->kind == FLOW_KIND(DEAD_LETTERS) ||
                       loss->kind == FLOW_KIND(REDRIVE);
    bool exists = is_of_queue ? db_queue_find(all->c->db, 0, loss->name, &all->arena) != NULL
                              : loss->kind == FLOW_KIND(FIFO_TOPIC) &&
                                    db_topic_find(all->c->db, 0, loss->name, &all->arena) != NULL;
    return exists ? flow_track(&all->tracker, loss->kind, loss->name, loss->detail) : NULL;
}

/* This loss is not stored: if its worker stops, another one retries the records. A late report may
 * have records that are counted by now, so the two numbers are not added. */
static void add_skipped(const struct flows *all, struct flow *flow)
{
    Weir__Flow *facts = &flow->facts;
    uint64_t count = flow->skipped.count - flow->skipped.acknowledged,
             ago_ms = flow->skipped.ago_ms;
    if (count == 0 || !flow_is_sampled(&all->tracker, flow)) {
        return;
    }
    bool has_other = flow_is_dropping(facts);
    facts->dropped = has_other ? max_u64(facts->dropped, count) : count;
    facts->dropped_ms = has_other ? min_u64(facts->dropped_ms, ago_ms) : ago_ms;
    facts->has_open_loss = true;
    if (facts->counts != NULL) {
        facts->counts->given_up_at_ms = all->clock_ms - min_u64(all->clock_ms, ago_ms);
    }
}

void flows_sample_losses(struct flows *all)
{
    struct db_flow_rows rows;
    propose_new_losses(all);
    db_flow_open_losses(all->c->db, all->clock_ms - FLOW_REMEMBERED_MS, &all->arena, &rows);
    for (size_t i = 0; i < rows.count; i++) {
        const Weir__FlowLoss *loss = rows.row[i];
        struct flow *flow = flow_of_loss(all, loss);
        if (flow != NULL && !flow_is_dropping(&flow->facts)) {
            flow->facts.has_open_loss = true;
            flow->facts.dropped = loss->dropped;
            flow->facts.dropped_ms = all->clock_ms - min_u64(all->clock_ms, loss->lost_at_ms);
        }
    }
    IDMAP_FOR_EACH (node, &all->tracker.flows) {
        add_skipped(all, CONTAINER_OF(node, struct flow, node));
    }
}

/* ---- FLOW_ACKNOWLEDGE ---- */

static bool id_is_under(const char *id, const char *prefix)
{
    size_t size = strlen(prefix);
    return size == 0 || (strncmp(id, prefix, size) == 0 && (id[size] == '\0' || id[size] == '/'));
}

static void on_acknowledged(struct controller *c, struct session_call *call, struct bytes body)
{
    if (c->active) { /* so that the caller's next check of health sees it */
        flows_run_round(duty_state(c, DUTY_FLOWS));
    }
    reply_result(call, body, &weir__flows_acknowledged__descriptor);
}

static void on_restore_acknowledged(struct controller *c, struct session_call *call,
                                    struct bytes body)
{
    (void)c;
    (void)body;
    static char id[] = SITE_LOSS_ID, *ids[] = {id};
    Weir__FlowsAcknowledged reply = WEIR__FLOWS_ACKNOWLEDGED__INIT;
    reply.ids = ids;
    reply.n_ids = 1;
    reply_message(call, &reply.base);
}

/* What came back empty in a restore concerns the whole cluster. True: the caller has named just that. */
static bool acknowledge_restore(struct controller *c, const char *id)
{
    return id_is_under(SITE_LOSS_ID, id) && site_loss_is_open(c) &&
           site_propose_loss(c, SITE_ACTION(ACKNOWLEDGE)) && id[0] != '\0';
}

void handle_flow_acknowledge(struct controller *c, struct session_call *call,
                             Weir__FlowAcknowledge *in)
{
    if (stamps_acknowledge(c, call, in->id)) {
        return;
    }
    struct flows *all = duty_state(c, DUTY_FLOWS);
    Weir__CmdFlows__Acknowledged items[FLOW_LISTED_MAX], *list[FLOW_LISTED_MAX];
    Weir__CmdFlows command = WEIR__CMD_FLOWS__INIT;
    command.acknowledged = list;
    bool is_of_restore = acknowledge_restore(c, in->id);
    flows_run_round(all);
    IDMAP_FOR_EACH (node, &all->tracker.flows) {
        struct flow *flow = CONTAINER_OF(node, struct flow, node);
        const Weir__Flow *facts = &flow->facts;
        bool has_rejected = facts->is_rejecting && facts->open_rejected == 0; /* and kept nothing */
        if ((!flow_is_dropping(facts) && !has_rejected && !facts->has_wrong_table) ||
            !id_is_under(flow->id, in->id) || command.n_acknowledged == FLOW_LISTED_MAX ||
            !flows_is_visible(c, call, facts)) {
            continue;
        }
        Weir__CmdFlows__Acknowledged *item = &items[command.n_acknowledged];
        list[command.n_acknowledged++] = item;
        weir__cmd_flows__acknowledged__init(item);
        item->id = flow->id;
        flow->skipped.acknowledged = flow->skipped.count;
        if (facts->counts != NULL) {
            item->owner = facts->counts->owner;
            item->subscription = facts->counts->subscription;
        }
    }
    command_for_call(c, call, &COMMAND(FLOWS, flows, &command),
                     1 + (uint32_t)command.n_acknowledged,
                     is_of_restore ? on_restore_acknowledged : on_acknowledged);
}
