#include "controller/rpc/trust.h"

#include <string.h>

#include "base/trace.h"
#include "controller/rpc/internal.h"
#include "proto/schema/site_rules.h"

enum { REJECTIONS_SHOWN = 32 };

static const struct {
    const char *label, *text;
} reasons[] = {
    [TRUST_OK] = {NULL, NULL},
    [TRUST_DUPLICATE] = {"duplicate", "another process with its ID runs at its address"},
    [TRUST_FOREIGN] = {"foreign", "its directory is of another founding or restore"},
    [TRUST_FORGETFUL] = {"forgetful", "its directory was emptied or restored from a copy"},
};

static void save(const struct controller *c, const char *name, const struct starts *starts)
{
    if (starts_save(c->options.dir, name, starts) != STATUS_OK) {
        trace(TRACE_WARNING, "members", "%s/%s cannot be written", c->options.dir, name);
    }
}

void trust_open(struct controller *c)
{
    struct trust *trust = &c->node->trust;
    struct raft_node_status raft;
    struct starts own; /* a ring: its IDs are slots */
    const struct start now = {.id = (uint32_t)(c->options.boot % STARTS_MAX),
                              .boot = c->options.boot,
                              .process = net_loop_process(c->options.loop)};
    starts_load(c->options.dir, "starts", &trust->starts);
    starts_load(c->options.dir, "own-starts", &own);
    (void)starts_note(&own, &now);
    save(c, "own-starts", &own);
    for (uint32_t i = 0; i < own.count; i++) {
        trust->boots[i] = own.start[i].boot;
        trust->processes[i] = own.start[i].process;
    }
    raft_node_status(c->engine->raft, &raft);
    weir__standing__init(&trust->standing);
    trust->standing.origin = &trust->origin;
    trust->standing.holds_upgrade = c->options.holds_upgrade;
    trust->standing.log_at_start = raft.last;
    trust->standing.boots = trust->boots;
    trust->standing.processes = trust->processes;
    trust->standing.n_boots = trust->standing.n_processes = own.count;
}

/* Until its first entry, a state from the archive describes the other site. */
static void describe_site(const struct controller *c, Weir__Standing *out)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    const Weir__Site *site = db_is_to_be_renewed(c->db) ? NULL : settings->site;
    const Weir__SiteStart *start = c->options.start;
    const Weir__SiteHome *home = start != NULL ? start->home : site != NULL ? site->home : NULL;
    bool has_begun = site != NULL && site->began != NULL;
    out->start_id = start != NULL ? start->id : has_begun ? site->began->id : 0;
    out->given_up = home != NULL ? home->given_up : NULL;
    out->n_given_up = home != NULL ? home->n_given_up : 0;
    out->is_secondary |= start != NULL && !has_begun && start->kind != START_KIND(TAKEOVER);
}

Weir__Standing *trust_standing(void *data)
{
    const struct controller *c = data;
    struct trust *trust = &c->node->trust;
    if (!c->engine->closing) {
        const Weir__ClusterSettings *settings = watch_settings(c->watch);
        size_t brokers = 0, streams = 0;
        (void)watch_streams(c->watch, &streams);
        (void)watch_brokers(c->watch, &brokers);
        trust->origin = origin_to_message(origin_of_state(c->db, settings));
        trust->standing.is_recorded = settings->origin != NULL && !db_is_to_be_renewed(c->db);
        trust->standing.applied = db_meta(c->db)->applied_index;
        trust->standing.has_brokers = brokers > 0;
        trust->standing.is_secondary =
            site_is_secondary(settings) ||
            (db_is_to_be_renewed(c->db) && site_handover(settings) != NULL);
        trust->standing.is_unconfirmed = controller_awaits_escrow(c);
        trust->standing.is_in_use = streams > 0 || brokers >= REPLICAS_PER_SHARD;
        describe_site(c, &trust->standing);
    } else {
        trust->standing.n_given_up = 0; /* they were borrowed from the image */
    }
    return &trust->standing;
}

enum trust_verdict trust_judge(struct controller *c, const struct session *session)
{
    const struct rpc_identity *who = session_peer(session);
    const Weir__Standing *theirs = session_standing(session);
    const struct raft_node_peer peer = raft_node_peer(c->engine->raft, who->id);
    struct starts *starts = &c->node->trust.starts;
    if (peer.session != NULL && session_peer(peer.session)->process != who->process) {
        return TRUST_DUPLICATE;
    }
    if (theirs != NULL && standing_is_foreign(trust_standing(c), theirs)) {
        return TRUST_FOREIGN;
    }
    const struct start *known = starts_find(starts, who->id);
    bool has_restarted = theirs != NULL && known != NULL && known->process != who->process;
    if (who->boot < peer.rejoin_boot || (has_restarted && (standing_lacks_start(theirs, known) ||
                                                           theirs->log_at_start < peer.match))) {
        return TRUST_FORGETFUL;
    }
    const struct start seen = {.id = who->id, .boot = who->boot, .process = who->process};
    enum starts_verdict verdict = starts_note(starts, &seen);
    if (verdict == STARTS_NEW) {
        save(c, "starts", starts);
    }
    return verdict == STARTS_AGAIN ? TRUST_FORGETFUL : TRUST_OK;
}

/* Emptied controllers must not found a cluster beside one that still has the metadata, nor repeat
 * a restore from a restore-file that was left in their configuration. */
static bool must_wait(struct controller *c)
{
    if (trust_standing(c)->has_brokers && !db_is_to_be_renewed(c->db)) {
        return false;
    }
    for (uint32_t i = 0; i < c->options.server_count; i++) {
        const struct raft_node_peer peer =
            raft_node_peer(c->engine->raft, c->options.servers[i].id);
        const Weir__Standing *theirs = peer.distrusts_us ? session_standing(peer.session) : NULL;
        if (peer.distrusts_us &&
            (theirs == NULL ||
             (theirs->has_brokers && !standing_has_given_up(trust_standing(c), theirs)))) {
            return true;
        }
    }
    return false;
}

bool trust_allows(void *data, const struct session *session)
{
    struct controller *c = data;
    return !c->engine->closing && !must_wait(c) && trust_judge(c, session) == TRUST_OK;
}

static bool has_applied_more(struct controller *c, uint32_t id, uint64_t last)
{
    const struct session *session = raft_node_peer(c->engine->raft, id).session;
    const Weir__Standing *theirs = session == NULL ? NULL : session_standing(session);
    return theirs != NULL && theirs->is_recorded && theirs->applied > last &&
           trust_standing(c)->is_recorded && trust_judge(c, session) == TRUST_OK;
}

/* The configuration file or the log may be the older one, so the controllers of both count. */
bool trust_may_campaign(void *data, uint64_t last)
{
    struct controller *c = data;
    const struct gate *members = controller_members(c);
    bool is_behind = false;
    for (uint32_t i = 0; !c->engine->closing && i < c->options.server_count; i++) {
        is_behind = is_behind || has_applied_more(c, c->options.servers[i].id, last);
    }
    for (uint32_t i = 0; !c->engine->closing && i < members->count; i++) {
        is_behind = is_behind || has_applied_more(c, members->member[i].id, last);
    }
    return !is_behind;
}

void trust_greet(struct controller *c, struct session *session)
{
    enum trust_verdict verdict = trust_judge(c, session);
    if (verdict == TRUST_OK) {
        return;
    }
    trace(TRACE_WARNING, "members", "%s is rejected: %s", session_peer(session)->name,
          reasons[verdict].text);
    if (verdict == TRUST_FORGETFUL) {
        Weir__Removed message = WEIR__REMOVED__INIT;
        message.forgetful = true;
        status_ignore(
            session_send(session, RPC_REMOVED, (struct session_payload){.body = &message.base}),
            "it is not heard either way");
    }
}

/* ---- metrics ---- */

static const char *rejection_of(struct controller *c, const struct client *client)
{
    if (session_peer(client->session)->role == RPC_ROLE_CONTROLLER) {
        return reasons[trust_judge(c, client->session)].label;
    }
    return c->active ? client->rejection : NULL;
}

void trust_metrics(struct controller *c, struct metrics *m)
{
    const char *shown[REJECTIONS_SHOWN];
    size_t count = 0;
    metrics_family(m, "weir_controller_rejected", METRIC_GAUGE,
                   "1: that broker or controller is connected, and may not take part.");
    LIST_FOR_EACH (node, &c->clients) {
        const struct client *client = CONTAINER_OF(node, struct client, node);
        const char *name = session_peer(client->session)->name, *reason = rejection_of(c, client);
        bool is_new = reason != NULL && count < REJECTIONS_SHOWN;
        for (size_t i = 0; is_new && i < count; i++) {
            is_new = strcmp(shown[i], name) != 0;
        }
        if (is_new) {
            shown[count++] = name;
            metrics_put(m, 1, "peer", name, "reason", reason, NULL);
        }
    }
}
