/* The controller as a whole: its state machine for the Raft node, its sessions, its life. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <uv.h>

#include "base/check.h"
#include "base/trace.h"
#include "controller/active/active.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/upgrade/upgrade.h"
#include "controller/context/rights.h"
#include "controller/core/lease/lease.h"
#include "controller/gateway/key_pairs.h"
#include "controller/gateway/verifiers.h"
#include "controller/rpc/internal.h"
#include "controller/rpc/site_files.h"
#include "lib/iam/rights/accounts.h"
#include "lib/iam/rights/rights.h"

/* Nothing outside controller/state allows for metadata from before release 1.3. So a leader that has
 * such metadata first commits its migration, and is called again when that was applied. */
static void activate_if_due(struct controller *c)
{
    struct engine *engine = c->engine;
    if (c->active || !engine->is_leader || !versions_reach_oldest(c)) {
        return;
    }
    c->active = true;
    c->counts.activations++;
    duties_begin(c);
    command_note(c, "controller-%u became the active controller", c->options.id);
    watch_active_set(c->watch, c->options.id);
    engine->image_changed = true;
}

static void turn_fired(struct net_turn *turn)
{
    struct controller *c = CONTAINER_OF(turn, struct engine, turn)->controller;
    activate_if_due(c);
    site_stage_look(c);
    dispatch_deferred(c);
    duties_flush(c);
    if (c->engine->is_leader) {
        pipeline_flush(&c->engine->pipeline);
    }
    if (c->engine->image_changed) {
        watchers_flush(c);
    }
}

/* ---- the state machine of the Raft node ---- */

static enum status fsm_apply(void *data, const struct raft_node_command *command,
                             struct error *error)
{
    struct controller *c = data;
    struct command_results results;
    uint64_t before = db_meta(c->db)->applied_index;
    enum status status = gather_apply(c, command, &results, error);
    if (status != STATUS_OK) {
        return status;
    }
    struct db_changes *changes = db_changes(c->db);
    status = watch_apply(c->watch, c->db, changes);
    if (status != STATUS_OK) {
        command_results_release(&results);
        return error_set(error, status, "the metadata snapshot: %s", status_text(status));
    }
    if (c->active) {
        duties_applied(c, changes);
    }
    if (db_changes_any(changes)) {
        c->engine->image_changed = true;
        controller_wake(c);
    }
    db_changes_clear(changes);
    pipeline_applied(&c->engine->pipeline, command->request, &results);
    command_results_release(&results);
    hashes_applied(c, before);
    return STATUS_OK;
}

/* A failed commit stays in the database's error, and ends the controller at its next use. */
static void fsm_flush(void *data)
{
    gather_end(data);
    checkpoint_when_due(data);
}

/* On another thread: touches nothing but the path. */
static enum status fsm_snapshot(void *data, const char *path, uint64_t *out_index,
                                struct error *error)
{
    const struct controller *c = data;
    return db_copy(c->engine->state_path, path, out_index, error);
}

/* What cannot be read would be missing in the image, and nobody may take it for deleted. */
static enum status load_image(struct controller *c, struct error *error)
{
    enum status status = watch_load(c->watch, c->db);
    const struct error *why = db_error(c->db);
    return status == STATUS_OK
               ? STATUS_OK
               : error_set(error, status, "the metadata snapshot: %s",
                           why->status == STATUS_OK ? status_text(status) : why->text);
}

static enum status fsm_restore(void *data, const char *path, uint64_t index, struct error *error)
{
    struct controller *c = data;
    gather_end(c);
    enum status status = db_restore(c->db, path, error);
    if (status == STATUS_OK && db_meta(c->db)->applied_index < index) {
        status =
            error_set(error, STATUS_CORRUPT, "%s has index %llu, not %llu", path,
                      (unsigned long long)db_meta(c->db)->applied_index, (unsigned long long)index);
    }
    if (status == STATUS_OK) {
        status = load_image(c, error);
        trace(TRACE_INFO, "state", "restored from a snapshot at index %llu",
              (unsigned long long)db_meta(c->db)->applied_index);
        c->engine->image_changed = true;
        controller_wake(c);
    }
    return status;
}

static void fsm_changed(void *data, bool active, uint64_t term, uint32_t leader)
{
    struct controller *c = data;
    if (active && !c->engine->is_leader) {
        trace(TRACE_INFO, "controller", "active in term %llu", (unsigned long long)term);
    } else if (leader != c->engine->leader && leader == 0) {
        trace(TRACE_INFO, "controller", "term %llu: no leader", (unsigned long long)term);
    } else if (leader != c->engine->leader && leader != c->options.id) {
        trace(TRACE_INFO, "controller", "term %llu: controller-%u leads", (unsigned long long)term,
              leader);
    }
    c->engine->leader = leader;
    c->engine->is_leader = active;
    if (!active) {
        if (c->active) {
            c->active = false;
            duties_end(c);
        }
        pipeline_refuse(&c->engine->pipeline, STATUS_NOT_ACTIVE, status_text(STATUS_NOT_ACTIVE));
    }
    activate_if_due(c);
    /* A leader that is not ready yet would only say NOT_ACTIVE. */
    watch_active_set(c->watch, c->active || leader != c->options.id ? leader : 0);
    c->engine->image_changed = true;
    controller_wake(c);
}

static void fsm_failed(void *data, const struct error *why)
{
    struct controller *c = data;
    c->active = c->engine->is_leader = false;
    c->options.failed(c->options.data, raft_node_exit_code(why->status), why);
}

static const struct raft_node_handlers fsm_handlers = {
    .apply = fsm_apply,
    .flush = fsm_flush,
    .snapshot = fsm_snapshot,
    .restore = fsm_restore,
    .changed = fsm_changed,
    .configured = members_changed,
    .session = members_session,
    .trusts = trust_allows,
    .may_campaign = trust_may_campaign,
    .standing = trust_standing,
    .failed = fsm_failed,
};

/* ---- sessions ---- */

/* A session's data is the controller's `nobody` until it is open, and its client from then on. */
static void on_opened(struct session *session)
{
    struct controller *c = ((struct client *)session_data(session))->controller;
    if (session_peer(session)->role == RPC_ROLE_CONTROLLER && !c->engine->closing) {
        site_stage_greet(c, session);
        trust_greet(c, session);
    }
    struct client *client = calloc(1, sizeof(*client));
    Weir__BrokerBeat *beat = weir__broker_beat__unpack(NULL, 0, NULL);
    if (client == NULL || beat == NULL) {
        weir__broker_beat__free_unpacked(beat, NULL);
        free(client);
        session_close(session, STATUS_NO_MEMORY, "the controller is out of memory");
        return;
    }
    client->controller = c;
    client->session = session;
    client->beat = beat;
    client->heard_ms = controller_now(c);
    list_push(&c->clients, &client->node);
    session_set_data(session, client);
    members_heard(c, session);
}

static void on_closed(struct session *session, const struct error *why)
{
    (void)why;
    struct client *client = session_data(session);
    if (client->session == NULL) {
        return;
    }
    list_remove(&client->node);
    if (!client->controller->engine->closing) {
        brokers_session_lost(client->controller, client);
    }
    weir__broker_beat__free_unpacked(client->beat, NULL);
    free(client);
}

static Weir__Standing *on_hello(struct session *session)
{
    return trust_standing(((struct client *)session_data(session))->controller);
}

static const struct session_handlers session_handlers_of_ours = {
    .opened = on_opened,
    .called = dispatch_call,
    .messaged = dispatch_message,
    .closed = on_closed,
    .keys = &controller_session_keys,
    .standing = on_hello,
};

/* ---- life ---- */

static void set_defaults(struct controller_options *options)
{
    static const struct {
        size_t offset;
        uint32_t value;
    } defaults[] = {
        {offsetof(struct controller_options, moves_at_once), CONTROLLER_MOVES_AT_ONCE},
        {offsetof(struct controller_options, connections_max), CONTROLLER_CONNECTIONS_MAX},
        {offsetof(struct controller_options, tables.items), CONTROLLER_TABLE_ITEMS},
        {offsetof(struct controller_options, tables.writes), CONTROLLER_TABLES_WRITES},
        {offsetof(struct controller_options, tables.table_writes), CONTROLLER_TABLE_WRITES},
        {offsetof(struct controller_options, queues_max), CONTROLLER_QUEUES_MAX},
        {offsetof(struct controller_options, beat_every_ms), CONTROLLER_BEAT_EVERY_MS},
        {offsetof(struct controller_options, broker_timeout_ms), CONTROLLER_BROKER_TIMEOUT_MS},
        {offsetof(struct controller_options, session_grace_ms), CONTROLLER_SESSION_GRACE_MS},
        {offsetof(struct controller_options, lease_term_ms), LEASE_TERM_MS},
        {offsetof(struct controller_options, lease_hand_over_ms), LEASE_HAND_OVER_MS},
        {offsetof(struct controller_options, compare_entries), CONTROLLER_COMPARE_ENTRIES},
    };
    for (size_t i = 0; i < sizeof(defaults) / sizeof(defaults[0]); i++) {
        uint32_t *field = (uint32_t *)(void *)((char *)options + defaults[i].offset);
        *field = *field == 0 ? defaults[i].value : *field;
    }
    if (options->tables.bytes == 0) {
        options->tables.bytes = CONTROLLER_TABLES_BYTES;
    }
    if (options->queues_bytes == 0) {
        options->queues_bytes = CONTROLLER_QUEUES_BYTES;
    }
    if (options->topics.shards == 0) {
        options->topics = (struct topic_options){.shards = 4,
                                                 .retention_hours = 24,
                                                 .topics_max = 100000,
                                                 .subscriptions_max = 12500000,
                                                 .bytes = 512 << 20};
    }
    if (options->kafka.groups_max == 0) {
        options->kafka = (struct kafka_group_options){.groups_max = 100000,
                                                      .group_members = 5000,
                                                      .user_commits = 20000,
                                                      .initial_delay_ms = 3000,
                                                      .session_min_ms = 6000,
                                                      .session_max_ms = 30 * 60 * 1000,
                                                      .members_bytes = 128 << 20,
                                                      .offsets_bytes = 256 << 20,
                                                      .watch_after_ms = UINT64_C(10) * 60 * 1000,
                                                      .retention_ms = UINT64_C(7) * 24 * 3600000};
    }
    if (options->replace_after_ms == 0) {
        options->replace_after_ms = CONTROLLER_REPLACE_AFTER_MS;
    }
    if (options->scaling.window_ms == 0) {
        options->scaling = (struct scaling_config){.window_ms = CONTROLLER_SCALING_WINDOW_MS,
                                                   .idle_ms = CONTROLLER_SCALING_IDLE_MS,
                                                   .cooldown_ms = CONTROLLER_SCALING_COOLDOWN_MS,
                                                   .shards_max = SCALING_SHARDS_MAX};
    }
}

static void fill_controllers(struct controller *c)
{
    struct watch_controller list[WATCH_CONTROLLERS_MAX];
    memset(list, 0, sizeof(list));
    for (uint32_t i = 0; i < c->options.server_count; i++) {
        list[i].id = c->engine->server[i].id;
        list[i].port = c->engine->server[i].port;
        (void)snprintf(list[i].name, sizeof(list[i].name), "controller-%u",
                       c->engine->server[i].id);
        (void)snprintf(list[i].host, sizeof(list[i].host), "%s", c->engine->server[i].host);
    }
    watch_controllers_set(c->watch, list, c->options.server_count);
}

struct controller *controller_new(const struct controller_options *options)
{
    CHECK(options->server_count <= RAFT_NODE_SERVERS_MAX);
    struct controller *c = calloc(1, sizeof(*c));
    struct node *node = calloc(1, sizeof(*node));
    struct engine *engine = calloc(1, sizeof(*engine));
    size_t size = strlen(options->dir) + sizeof("/state.db");
    if (c == NULL || node == NULL || engine == NULL) {
        free(c);
        free(engine);
        free(node);
        return NULL;
    }
    c->node = node;
    c->engine = engine;
    node->controller = engine->controller = c;
    c->options = *options;
    set_defaults(&c->options);
    memcpy(c->engine->server, options->servers, options->server_count * sizeof(*options->servers));
    c->options.servers = c->engine->server;
    memcpy(c->cluster, net_tls_identity(options->tls)->cluster, CLUSTER_ID_BYTES);
    c->engine->nobody.controller = c;
    (void)snprintf(c->engine->name, sizeof(c->engine->name), "controller-%u", options->id);
    list_init(&c->clients);
    list_init(&c->engine->deferred);
    list_init(&node->deletions.held);
    list_init(&c->engine->watchers);
    net_turn_init(&c->engine->turn, turn_fired);
    members_gate_init(c);
    pipeline_init(&c->engine->pipeline, &c->engine->gate);
    liveness_init(&c->liveness, c->options.broker_timeout_ms, c->options.session_grace_ms);
    c->engine->state_path = malloc(size);
    c->watch = watch_new();
    c->engine->rights = rights_new();
    if (!duties_open(c) || c->engine->rights == NULL || c->engine->state_path == NULL ||
        c->watch == NULL) {
        controller_close(c);
        controller_free(c);
        return NULL;
    }
    rights_set_cluster(c->engine->rights, c->cluster);
    (void)snprintf(c->engine->state_path, size, "%s/state.db", options->dir);
    fill_controllers(c);
    return c;
}

static enum status open_state(struct controller *c, struct error *error)
{
    enum status status = db_open(c->engine->state_path, &c->db, error);
    if (status == STATUS_OK) {
        status = load_image(c, error);
    }
    if (status == STATUS_OK && db_meta(c->db)->has_cluster &&
        memcmp(db_meta(c->db)->cluster, c->cluster, CLUSTER_ID_BYTES) != 0) {
        char theirs[CLUSTER_ID_TEXT_BYTES];
        rpc_cluster_id_format(db_meta(c->db)->cluster, theirs);
        status = error_set(error, STATUS_WRONG_CLUSTER,
                           "%s belongs to cluster %s, our certificate to another one",
                           c->engine->state_path, theirs);
    }
    return status;
}

static enum status open_raft(struct controller *c, struct error *error)
{
    const struct controller_options *o = &c->options;
    struct raft_node_options options = {
        .loop = o->loop,
        .tls = o->tls,
        .boot = o->boot,
        .id = o->id,
        .servers = o->servers,
        .server_count = o->server_count,
        .join = o->join,
        .restored = o->restored,
        .rejoin_index = o->rejoin_index,
        .dir = o->dir,
        .applied = db_meta(c->db)->applied_index,
        .election_ms = o->election_ms,
        .heartbeat_ms = o->heartbeat_ms,
        .snapshot_entries = o->snapshot_entries,
        .snapshot_bytes = o->snapshot_bytes,
        .trailing_entries = o->trailing_entries,
        .handlers = &fsm_handlers,
        .data = c,
    };
    enum status status = raft_node_open(&options, &c->engine->raft, error);
    c->engine->pipeline.raft = c->engine->raft;
    return status;
}

static enum status open_listener(struct controller *c, struct error *error)
{
    const struct controller_options *o = &c->options;
    struct session_options options = {.loop = o->loop,
                                      .tls = o->tls,
                                      .boot = o->boot,
                                      .handlers = &session_handlers_of_ours,
                                      .data = &c->engine->nobody};
    const struct net_source_limits limits = {.connections = o->source_connections,
                                             .handshakes = o->source_handshakes};
    enum status status = net_listener_open(&options, o->host, o->port, o->connections_max,
                                           &c->node->listener, error);
    if (status == STATUS_OK && net_listener_limit(c->node->listener, &limits) != STATUS_OK) {
        status = error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    return status;
}

enum status controller_open(struct controller *c, struct error *error)
{
    enum status status = hashes_open(c, error);
    if (status == STATUS_OK) {
        status = open_state(c, error);
    }
    if (status == STATUS_OK) {
        status = open_raft(c, error);
    }
    if (status == STATUS_OK) {
        trust_open(c);
        c->node->site.staged_id = site_files_staged_id(c->options.dir);
        status = open_listener(c, error);
    }
    if (status == STATUS_OK) {
        status = observe_open(c, error);
    }
    if (status == STATUS_OK) {
        status = raft_node_start(c->engine->raft, error);
    }
    if (status == STATUS_OK && (hashes_start(c) != STATUS_OK || members_start(c) != STATUS_OK)) {
        status = error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    return status;
}

bool controller_retire(struct controller *c)
{
    return controller_yield(c);
}

bool controller_is_active(const struct controller *c)
{
    return c->active;
}

void controller_close(struct controller *c)
{
    if (net_timer_is_set(&c->node->hashes_timer)) { /* it has started */
        stamps_close(c);
    }
    while (c->node->checkpoint != NULL || c->node->hash_job != NULL ||
           c->node->signing_key_job != NULL || key_pairs_are_busy(c) || verifiers_are_busy(c) ||
           backup_under_way(c) || c->node->site.check != NULL) {
        (void)uv_run(net_loop_uv(c->options.loop), UV_RUN_ONCE);
    }
    c->engine->closing = true;
    c->active = c->engine->is_leader = false;
    net_turn_cancel(&c->engine->turn);
    deletions_close(c);
    process_close(&c->node->process);
    duties_end(c);
    net_timer_stop(c->options.loop, &c->node->hashes_timer);
    net_timer_stop(c->options.loop, &c->node->members_timer);
    watchers_close(c);
    if (c->engine->raft != NULL) {
        raft_node_close(c->engine->raft);
    }
    key_pairs_release(c);
    verifiers_release(c);
    backup_release(c);
    pipeline_release(&c->engine->pipeline);
    dispatch_deferred(c);
    net_listener_close(c->node->listener);
    gather_close(c);
    db_close(c->db);
    c->engine->raft = NULL;
    c->db = NULL;
}

void controller_free(struct controller *c)
{
    if (c == NULL) {
        return;
    }
    CHECK(c->engine->closing);
    CHECK(list_empty(&c->clients));
    watch_free(c->watch);
    rights_free(c->engine->rights);
    if (c->node != NULL) {
        rights_journal_free(c->node->journal);
    }
    duties_close(c);
    liveness_release(&c->liveness);
    free(c->engine->state_path);
    free(c->engine);
    free(c->node);
    free(c);
}
