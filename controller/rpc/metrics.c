/* A controller's metrics: docs/reference/metrics.md has them all. And whether it is ready. */
#include <stdio.h>

#include "base/cleanup.h"
#include "controller/active/active.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/consumers/consumers.h"
#include "controller/rpc/internal.h"
#include "controller/state/db/kafka_groups.h"
#include "controller/state/db/owner.h"
#include "lib/access/subject.h"
#include "lib/risk/risk.h"
#include "proto/schema/cluster_limits.h"

enum { READY_BEHIND_MAX = 100 /* entries */ };

static void write_peers(const struct controller *c, const struct raft_node_status *raft,
                        struct metrics *m)
{
    char name[NODE_NAME_BYTES];
    metrics_family(m, "weir_raft_connected", METRIC_GAUGE,
                   "1: our link to that controller is open.");
    for (uint32_t i = 0; i < raft->server_count; i++) {
        (void)snprintf(name, sizeof(name), "controller-%u", raft->servers[i].server.id);
        if (raft->servers[i].server.id != raft->id) {
            metrics_put(m, raft->servers[i].connected ? 1 : 0, "peer", name, NULL);
        }
    }
    metrics_family(m, "weir_state_hash_differs", METRIC_GAUGE,
                   "1: its state was another than ours when the two were compared last.");
    for (uint32_t i = 0; i < raft->server_count; i++) {
        bool differs = false;
        (void)snprintf(name, sizeof(name), "controller-%u", raft->servers[i].server.id);
        if (raft->servers[i].server.id != raft->id) {
            (void)agreement_with(&c->node->agreement, raft->servers[i].server.id, &differs);
            metrics_put(m, differs ? 1 : 0, "peer", name, NULL);
        }
    }
}

static void write_raft(const struct controller *c, struct metrics *m)
{
    struct raft_node_status raft;
    raft_node_status(c->engine->raft, &raft);
    metrics_one(m, "weir_controller_active", METRIC_GAUGE, "1: this is the active controller.",
                c->active ? 1 : 0);
    metrics_one(m, "weir_controller_has_leader", METRIC_GAUGE, "1: it knows who is.",
                c->engine->leader != 0 ? 1 : 0);
    metrics_one(m, "weir_controller_activations_total", METRIC_COUNTER,
                "How often this controller became the active one.", (double)c->counts.activations);
    metrics_one(m, "weir_controller_history_divisor", METRIC_GAUGE,
                "Its test-history-divisor. Above 1 it is unsafe.", c->options.history_divisor);
    metrics_one(m, "weir_raft_term", METRIC_GAUGE, "Its Raft term.", (double)raft.term);
    metrics_one(m, "weir_raft_commit_index", METRIC_GAUGE,
                "Highest Raft index known to be committed.", (double)raft.commit);
    metrics_one(m, "weir_raft_applied_index", METRIC_GAUGE, "Highest Raft index applied.",
                (double)raft.applied);
    metrics_one(m, "weir_raft_stored_index", METRIC_GAUGE, "Highest Raft index stored durably.",
                (double)raft.stored);
    metrics_one(m, "weir_raft_log_bytes", METRIC_GAUGE,
                "Size of the Raft log after the last snapshot.", (double)raft.log_bytes);
    metrics_one(m, "weir_raft_snapshots_total", METRIC_COUNTER, "Snapshots taken or received.",
                (double)raft.snapshots);
    metrics_one(m, "weir_raft_snapshot_index", METRIC_GAUGE,
                "Last Raft index in the newest snapshot.", (double)raft.snapshot);
    metrics_family(m, "weir_raft_commit_seconds", METRIC_HISTOGRAM,
                   "From an entry's being proposed here to its being applied here.");
    metrics_put_histogram(m, &c->engine->pipeline.committed, NULL);
    metrics_one(m, "weir_commands_waiting", METRIC_GAUGE,
                "Commands queued for the next Raft entry.",
                (double)c->engine->pipeline.waiting_count);
    write_peers(c, &raft, m);
}

static void write_shards(const struct controller *c, struct metrics *m)
{
    static const char *const phases[] = {"idle",   "electing",  "active",
                                         "sealed", "no_quorum", "deleted"};
    enum { PHASES = sizeof(phases) / sizeof(phases[0]) };
    uint32_t count[PHASES] = {0}, leaderless = 0;
    size_t shards = 0, streams = watch_stream_count(c->watch);
    const struct db_shard *const *shard = watch_shards(c->watch, &shards);
    for (size_t i = 0; i < shards; i++) {
        count[(size_t)shard[i]->phase < PHASES ? (size_t)shard[i]->phase : 0]++;
        leaderless += shard[i]->phase != DB_SHARD_DELETED && shard[i]->leader.broker == 0 ? 1 : 0;
    }
    metrics_one(m, "weir_streams", METRIC_GAUGE, "Streams.", (double)streams);
    metrics_one(m, "weir_queues", METRIC_GAUGE, "Queues.", (double)db_queue_totals(c->db)->count);
    metrics_one(m, "weir_topics", METRIC_GAUGE, "Topics.", (double)db_topic_totals(c->db)->topics);
    metrics_one(m, "weir_topic_subscriptions", METRIC_GAUGE, "Subscriptions of all topics.",
                (double)db_topic_totals(c->db)->subscriptions);
    metrics_family(m, "weir_shards", METRIC_GAUGE, "Shards, by what the metadata say of them.");
    for (uint32_t i = 0; i < PHASES; i++) {
        metrics_put(m, count[i], "phase", phases[i], NULL);
    }
    metrics_one(m, "weir_shards_without_leader", METRIC_GAUGE, "Shards without a leader.",
                leaderless);
}

static void write_brokers(const struct controller *c, struct metrics *m)
{
    size_t count = 0;
    const struct db_broker *broker = watch_brokers(c->watch, &count);
    char name[NODE_NAME_BYTES];
    metrics_family(m, "weir_broker_up", METRIC_GAUGE, "1: the metadata say that it is alive.");
    for (size_t i = 0; i < count; i++) {
        if (broker[i].mode == DB_BROKER_REMOVED) {
            continue;
        }
        (void)snprintf(name, sizeof(name), "broker-%u", broker[i].id);
        metrics_put(m, broker[i].alive ? 1 : 0, "broker", name, "broker_zone", broker[i].zone,
                    NULL);
    }
    metrics_one(m, "weir_watch_version", METRIC_GAUGE, "Metadata version of this process.",
                (double)watch_version(c->watch));
}

static void write_work(const struct controller *c, struct metrics *m)
{
    const struct controller_counts *counts = &c->counts;
    metrics_one(m, "weir_elections_total", METRIC_COUNTER,
                "Elections of shards' leaders that it began, while it was active.",
                (double)counts->elections);
    metrics_one(m, "weir_leaders_opened_total", METRIC_COUNTER,
                "Leaders that started accepting records.", (double)counts->leaders);
    metrics_one(m, "weir_brokers_lost_total", METRIC_COUNTER,
                "Brokers that it found dead or disconnected.", (double)counts->brokers_lost);
    metrics_one(m, "weir_lease_moves_total", METRIC_COUNTER, "Leases granted or revoked.",
                (double)counts->leases_assigned);
    metrics_one(m, "weir_lease_expiries_total", METRIC_COUNTER,
                "Workers that lost their leases by timing out or leaving.",
                (double)counts->lease_workers_gone);
    metrics_one(m, "weir_replicas_to_move", METRIC_GAUGE, "Replica moves waiting to start.",
                c->active ? moves_missing(c) : 0);
    duties_metrics(c, m);
}

/* Those of the whole cluster, whose end stops somebody. */
static void write_limits(const struct controller *c, struct metrics *m)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    uint32_t most = settings == NULL ? UINT32_MAX : cluster_limits(settings).shard_limit;
    const struct {
        const char *name;
        uint64_t used, most;
    } limits[] = {
        {"shard-limit", db_shards_in_quota(c->db, settings == NULL ? 0 : settings->command_version),
         most},
        {"access keys", db_key_count(c->db), COMMAND_ACCESS_KEYS_MAX},
        {"applications", db_application_count(c->db), COMMAND_APPLICATIONS_MAX},
        {"tables-bytes", db_tables_bytes(c->db), c->options.tables.bytes},
        {"queues-bytes", db_queue_totals(c->db)->bytes, c->options.queues_bytes},
        {"topics-bytes", db_topic_totals(c->db)->bytes, c->options.topics.bytes},
        {"kafka-groups-max", db_kafka_totals(c->db).groups, c->options.kafka.groups_max},
        {"kafka-members-bytes", kafka_members_bytes(c), c->options.kafka.members_bytes},
        {"kafka-offsets-bytes", db_kafka_totals(c->db).offset_bytes,
         c->options.kafka.offsets_bytes},
    };
    metrics_family(m, "weir_limit_used_ratio", METRIC_GAUGE,
                   "Fraction of a limit in use, by configuration key.");
    for (size_t i = 0; c->active && i < sizeof(limits) / sizeof(limits[0]); i++) {
        metrics_put(m, (double)limits[i].used / (double)limits[i].most, "limit", limits[i].name,
                    NULL);
    }
}

static void write_stalls(struct controller *c, struct metrics *m)
{
    struct raft_node_status raft;
    raft_node_status(c->engine->raft, &raft);
    metrics_one(m, "weir_controller_disk_slow_seconds", METRIC_GAUGE,
                "The last slow write, while this disk is much slower than the others'; else 0.",
                (double)raft.slow_write_ms / 1000);
    metrics_family(m, "weir_controller_disk_stalled_seconds", METRIC_GAUGE,
                   "For how long a write of that controller had hung at its last report.");
    metrics_put(m, (double)raft.stalled_ms / 1000, "peer", c->engine->name, NULL);
    for (uint32_t i = 0; i < raft.server_count; i++) {
        const struct session *session = members_session(c, raft.servers[i].server.id);
        if (session != NULL && raft.servers[i].server.id != raft.id) {
            const struct client *client = session_data(session);
            metrics_put(m, (double)client->stalled_ms / 1000, "peer", session_peer(session)->name,
                        NULL);
        }
    }
}

static void write_restore_file(struct controller *c, struct metrics *m)
{
    uint64_t restore_ms = trust_standing(c)->origin->restore, now_ms = controller_clock_ms(c);
    bool is_set = c->options.has_restore_file != NULL && c->options.has_restore_file();
    metrics_one(m, "weir_controller_restore_file_seconds", METRIC_GAUGE,
                "Time since the last restore, while restore-file is still configured.",
                is_set && now_ms > restore_ms ? (double)(now_ms - restore_ms) / 1000 : 0);
    metrics_one(m, "weir_controller_restore_file_ignored", METRIC_GAUGE,
                "1: restore-file was not restored, because the directory was not empty.",
                is_set && c->options.ignores_restore_file);
}

static void write_metrics(void *context, struct metrics *m)
{
    struct controller *c = context;
    if (!c->engine->closing) {
        write_raft(c, m);
        write_stalls(c, m);
        write_restore_file(c, m);
        stamps_write_metrics(c, m);
        trust_metrics(c, m);
        reach_write_metrics(c, m);
        write_shards(c, m);
        write_brokers(c, m);
        write_work(c, m);
        tables_metrics(c, m);
        kafka_groups_metrics(c, m);
        kafka_commits_metrics(c, m);
        write_limits(c, m);
    }
}

/* What the active controller sees of the others. */
static bool others_are_well(const struct controller *c, const struct raft_node_status *raft,
                            char why[PROCESS_WHY_BYTES])
{
    for (uint32_t i = 0; i < raft->server_count; i++) {
        bool differs = false;
        uint32_t id = raft->servers[i].server.id;
        (void)agreement_with(&c->node->agreement, id, &differs);
        if (differs) {
            (void)snprintf(why, PROCESS_WHY_BYTES, "its state is another than controller-%u's", id);
            return false;
        }
        if (c->active && id != raft->id && !raft->servers[i].connected) {
            (void)snprintf(why, PROCESS_WHY_BYTES, "controller-%u is not connected", id);
            return false;
        }
    }
    return true;
}

/* deploy/docker/healthcheck knows this reason, which is true of every controller at once. */
static bool has_all_voters(const struct controller *c, const struct raft_node_status *raft,
                           char why[PROCESS_WHY_BYTES])
{
    struct copies voters = {0};
    for (uint32_t i = 0; i < raft->server_count; i++) {
        const struct raft_node_server_status *server = &raft->servers[i];
        if (server->voter) {
            voters.state[voters.count++] = members_state(c, server);
        }
    }
    const struct risk risk = risk_of_controllers(&voters);
    if (risk.level >= RISK_DEGRADED) {
        (void)snprintf(why, PROCESS_WHY_BYTES,
                       "the majority is at risk: %u of %u voting controllers are up",
                       risk.in_state[COPY_CURRENT], voters.count);
    }
    return risk.level < RISK_DEGRADED;
}

/* The finding is in the metadata, so every controller knows it. While most brokers are accepted,
 * clients must still find the controllers. */
static bool is_metadata_outdated(const struct controller *c)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    size_t count = 0, members = 0, ahead = 0;
    const struct db_broker *brokers = watch_brokers(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        if (brokers[i].mode != DB_BROKER_REMOVED) {
            members++;
            ahead += origin_has_disk_ahead(settings, get_u64(brokers[i].disk));
        }
    }
    return ahead > members / 2;
}

static const char *why_unready(void *context, char why[PROCESS_WHY_BYTES])
{
    const struct controller *c = context;
    struct raft_node_status raft;
    if (c->engine->closing) {
        (void)snprintf(why, PROCESS_WHY_BYTES, "it is stopping");
        return "stopping";
    }
    raft_node_status(c->engine->raft, &raft);
    if (c->engine->leader == 0 || (!c->active && raft.leader_commit == 0)) {
        (void)snprintf(why, PROCESS_WHY_BYTES, "no active controller is known");
        return "no_active_controller";
    }
    if (raft.stored < c->options.rejoin_index ||
        raft_node_peer(c->engine->raft, raft.id).rejoin_boot != 0) {
        (void)snprintf(why, PROCESS_WHY_BYTES, "it is rejoining, and does not vote yet");
        return "rejoining";
    }
    if (raft.stalled_ms >= RAFT_NODE_STALL_MS) {
        (void)snprintf(why, PROCESS_WHY_BYTES, "its disk hangs");
        return "disk_stalled";
    }
    uint64_t commit =
        c->active || raft.commit > raft.leader_commit ? raft.commit : raft.leader_commit;
    if (raft.applied + READY_BEHIND_MAX < commit) {
        (void)snprintf(why, PROCESS_WHY_BYTES, "it has applied %llu of %llu committed entries",
                       (unsigned long long)raft.applied, (unsigned long long)commit);
        return "metadata_stale";
    }
    if (is_metadata_outdated(c)) {
        (void)snprintf(why, PROCESS_WHY_BYTES, "its metadata lacks changes that brokers have seen");
        return "metadata_outdated";
    }
    if (!others_are_well(c, &raft, why)) {
        return "other_controller";
    }
    return has_all_voters(c, &raft, why) ? NULL : "majority_at_risk";
}

static const char *team_of_request(struct controller *c, const struct rights_request *request,
                                   struct arena *arena)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    struct access_subject subject;
    access_subject_of(request, &subject);
    if (subject.kind == ARN_TEAM) { /* also of the change that creates it */
        return (const char *)arena_copy(arena, bytes_of_string(subject.name)).data;
    }
    if (settings == NULL || settings->n_teams == 0) {
        return NULL;
    }
    const Weir__Team *team = db_owner(c->db, settings, subject.kind, subject.name, arena).team;
    return team == NULL ? NULL : team->name;
}

/* Who may do what, and did. */
static void note_decision(void *context, const struct rights_request *request,
                          const struct iam_decision *decision)
{
    struct controller *c = context;
    struct json line = {.compact = true};
    AUTO(arena_release) struct arena arena = {0};
    struct rights_request noted = *request;
    noted.team = team_of_request(c, request, &arena);
    if (rights_journal_take(c->node->journal, &noted, decision, &line)) {
        audit_write(c->node->process.audit, buf_bytes(&line.out));
    }
    json_release(&line);
}

enum status observe_open(struct controller *c, struct error *error)
{
    (void)snprintf(c->node->name, sizeof(c->node->name), "controller-%u", c->options.id);
    const struct process_options options = {
        .loop = c->options.loop,
        .tls = {c->options.tls},
        .name = c->node->name,
        .directory = c->options.dir,
        .audit = {c->options.audit_bytes, c->options.audit_stdout},
        .data_dirs = {c->options.dir},
        .data_dir_count = 1,
        .boot = c->options.boot,
        .role = FORMAT_OF_CONTROLLERS,
        .spec = c->options.spec,
        .config = c->options.config,
        .context = c,
        .metrics = write_metrics,
        .shows = judge_label,
        .unready = why_unready,
    };
    c->node->journal = rights_journal_new();
    if (c->node->journal == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    rights_watch(c->engine->rights, note_decision, c);
    return process_open(&c->node->process, &options,
                        c->options.metrics_listen == NULL ? "" : c->options.metrics_listen, error);
}
