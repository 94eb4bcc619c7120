/* CLUSTER_STATUS: what this controller knows of the cluster. Only the active one knows of sessions
 * and beats, so the others point to it; while there is none, anybody answers what it has. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/keys/keys.h"
#include "controller/core/fitness.h"
#include "controller/rpc/internal.h"
#include "controller/rpc/lost.h"

struct controller_message {
    Weir__ControllerStatus status;
    Weir__Address address;
    char name[NODE_NAME_BYTES], host[HOST_BYTES], state[16], software[64];
};

struct broker_message {
    Weir__BrokerStatus status;
    Weir__BrokerInfo info;
    Weir__Address address;
    char name[NODE_NAME_BYTES], zone[ZONE_BYTES], host[HOST_BYTES], software[64];
    char unfit[16];
};

static void fill_controller(const struct controller *c, struct controller_message *out,
                            const struct raft_node_status *raft,
                            const struct raft_node_server_status *server)
{
    bool self = server->server.id == raft->id;
    weir__controller_status__init(&out->status);
    weir__address__init(&out->address);
    (void)snprintf(out->name, sizeof(out->name), "controller-%u", server->server.id);
    (void)snprintf(out->host, sizeof(out->host), "%s", server->server.host);
    const char *state = self ? (raft->active ? "active" : raft->state)
                        : members_state(c, server) == COPY_OFFLINE ? "unreachable"
                        : server->server.id == raft->leader        ? "active"
                                                                   : "follower";
    (void)snprintf(out->state, sizeof(out->state), "%s", state);
    out->address.host = out->host;
    out->address.port = server->server.port;
    out->status.id = server->server.id;
    out->status.name = out->name;
    out->status.address = &out->address;
    out->status.state = out->state;
    out->status.match_index = server->match;
    out->status.voter = server->voter;
    (void)snprintf(out->software, sizeof(out->software), "%s",
                   self ? WEIR_SOFTWARE : server->software);
    out->status.software = out->software;
    out->status.protocol = server->protocol;
    bool differs = false;
    out->status.compared_index = agreement_with(&c->node->agreement, server->server.id, &differs);
    out->status.differs = differs;
    if (self) {
        out->status.closed_secrets = c->active ? sealing_closed(c) : 0;
        out->status.term = raft->term;
        out->status.last_index = raft->last;
        out->status.commit_index = raft->commit;
        out->status.applied_index = raft->applied;
        out->status.match_index = raft->stored;
    }
}

static void fill_info(struct broker_message *out, const struct db_broker *row)
{
    weir__broker_info__init(&out->info);
    weir__address__init(&out->address);
    (void)snprintf(out->name, sizeof(out->name), "broker-%u", row->id);
    (void)snprintf(out->zone, sizeof(out->zone), "%s", row->zone);
    (void)snprintf(out->host, sizeof(out->host), "%s", row->host);
    out->address.host = out->host;
    out->address.port = row->port;
    out->info.id = row->id;
    out->info.name = out->name;
    out->info.zone = out->zone;
    out->info.address = &out->address;
    out->info.boot = row->boot;
    out->info.disk_gen = row->disk_gen;
    out->info.alive = row->alive;
}

/* A broker's health is shown as it reports it: every field that BrokerBeat and BrokerStatus both have,
 * by name and type. A new one needs no line here. Texts stay the beat's. */
static void show_beat(const Weir__BrokerBeat *beat, Weir__BrokerStatus *out)
{
    static const size_t bytes[] = {[PROTOBUF_C_TYPE_UINT32] = sizeof(uint32_t),
                                   [PROTOBUF_C_TYPE_UINT64] = sizeof(uint64_t),
                                   [PROTOBUF_C_TYPE_SINT64] = sizeof(int64_t),
                                   [PROTOBUF_C_TYPE_BOOL] = sizeof(protobuf_c_boolean),
                                   [PROTOBUF_C_TYPE_STRING] = sizeof(char *)};
    const ProtobufCMessageDescriptor *from = beat->base.descriptor;
    for (unsigned i = 0; i < from->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &from->fields[i];
        const ProtobufCFieldDescriptor *to =
            protobuf_c_message_descriptor_get_field_by_name(out->base.descriptor, field->name);
        if (to != NULL && to->type == field->type && field->label != PROTOBUF_C_LABEL_REPEATED) {
            CHECK(field->type < sizeof(bytes) / sizeof(bytes[0]) && bytes[field->type] > 0);
            memcpy((char *)out + to->offset, (const char *)beat + field->offset,
                   bytes[field->type]);
        }
    }
}

/* The controller's own fields are written into the heartbeat's messages. */
static void show_disks(const struct db_broker *row, Weir__BrokerBeat *beat, Weir__BrokerStatus *out)
{
    out->disks = beat->disks;
    out->n_disks = beat->n_disks;
    for (size_t i = 0; i < out->n_disks; i++) {
        out->disks[i]->draining = disk_set_has(&row->disks.draining, out->disks[i]->disk_gen);
        out->disks[i]->assigned_replicas = 0;
    }
}

static void fill_broker(const struct controller *c, struct broker_message *out,
                        const struct db_broker *row)
{
    fill_info(out, row);
    weir__broker_status__init(&out->status);
    out->status.info = &out->info;
    out->status.mode = (uint32_t)row->mode;
    out->status.unfit = out->unfit;
    out->status.software = out->software;
    const struct liveness_broker *live = liveness_get(&c->liveness, row->id);
    const struct client *client = brokers_client(c, row->id);
    out->status.waits_ms = rejoins_left_ms(c, row->id);
    if (live != NULL) {
        out->status.held = live->held;
        out->status.isolated_ms =
            live->isolated_ms == 0 || live->dead ? 0 : controller_now(c) - live->isolated_ms + 1;
        out->status.beat_age_ms = controller_now(c) - live->beat_ms;
        out->status.awaited = liveness_is_awaited(&c->liveness, controller_now(c), row->id);
    }
    if (client != NULL) {
        out->status.session = true;
        out->status.protocol = session_protocol(client->session);
        (void)snprintf(out->software, sizeof(out->software), "%s",
                       session_software(client->session));
        (void)snprintf(out->unfit, sizeof(out->unfit), "%s",
                       fitness_text(brokers_fitness(c, row->id)));
        show_beat(client->beat, &out->status);
        show_disks(row, client->beat, &out->status);
    }
}

/* NULL: it was removed, or `id` is 0. The brokers are in ascending order. */
static Weir__BrokerStatus *broker_of(const Weir__ClusterStatus *status, uint32_t id)
{
    ARRAY_SEARCH(size_t, at, status->n_brokers, status->brokers[at]->info->id < id);
    return at < status->n_brokers && status->brokers[at]->info->id == id ? status->brokers[at]
                                                                         : NULL;
}

static void count_on_disk(const Weir__ClusterStatus *status, struct db_replica replica)
{
    const Weir__BrokerStatus *broker = broker_of(status, replica.broker);
    for (size_t i = 0; broker != NULL && i < broker->n_disks; i++) {
        broker->disks[i]->assigned_replicas += broker->disks[i]->disk_gen == replica.disk_gen;
    }
}

static void count_replicas(const struct controller *c, const struct db_shard *shard,
                           Weir__ClusterStatus *out)
{
    if (shard->move.state != 0) {
        const struct db_move *move = &shard->move;
        bool has_joined = db_config_voter(&shard->cfg, move->to.broker, move->to.disk_gen) != NULL;
        count_on_disk(out, has_joined ? move->from : move->to);
    }
    bool lacks = shard->cfg.voter_count < REPLICAS_PER_SHARD;
    for (uint32_t v = 0; v < shard->cfg.voter_count; v++) {
        Weir__BrokerStatus *broker = broker_of(out, shard->cfg.voter[v].broker);
        if (broker != NULL) {
            count_on_disk(out, shard->cfg.voter[v]);
            broker->assigned_replicas++;
            broker->assigned_leaders += shard->leader.broker == broker->info->id ? 1 : 0;
        }
        lacks = lacks || broker == NULL || !broker->info->alive ||
                (out->active_controller != 0 && !broker->session) ||
                !db_broker_has_disk(watch_broker(c->watch, broker->info->id),
                                    shard->cfg.voter[v].disk_gen);
    }
    out->shards_under_replicated += lacks ? 1 : 0;
}

static void count_shards(const struct controller *c, Weir__ClusterStatus *out)
{
    size_t streams = watch_stream_count(c->watch), shards = 0;
    const struct db_shard *const *shard = watch_shards(c->watch, &shards);
    out->streams = (uint32_t)streams;
    for (size_t i = 0; i < shards; i++) {
        bool wanted = shard[i]->phase != DB_SHARD_DELETED;
        out->shards += wanted ? 1 : 0;
        out->shards_without_leader += wanted && shard[i]->leader.broker == 0 ? 1 : 0;
        if (wanted) {
            count_replicas(c, shard[i], out);
        }
    }
    out->has_assignments = true;
    out->shards_without_majority = c->active ? lost_shards(c, shard, shards) : 0;
}

struct status_message {
    Weir__ClusterStatus status;
    struct raft_node_status raft;
    struct controller_message controller[RAFT_NODE_SERVERS_MAX];
    Weir__ControllerStatus *controllers[RAFT_NODE_SERVERS_MAX];
    struct broker_message *broker;
    Weir__BrokerStatus **brokers;
};

static enum status fill(const struct controller *c, struct status_message *out)
{
    size_t count = 0;
    const struct db_broker *rows = watch_brokers(c->watch, &count);
    out->broker = calloc(count + 1, sizeof(*out->broker));
    out->brokers = calloc(count + 1, sizeof(*out->brokers));
    if (out->broker == NULL || out->brokers == NULL) {
        return STATUS_NO_MEMORY;
    }
    weir__cluster_status__init(&out->status);
    raft_node_status(c->engine->raft, &out->raft);
    for (uint32_t i = 0; i < out->raft.server_count; i++) {
        fill_controller(c, &out->controller[i], &out->raft, &out->raft.servers[i]);
        out->controllers[i] = &out->controller[i].status;
    }
    for (size_t i = 0; i < count; i++) {
        if (rows[i].mode != DB_BROKER_REMOVED) {
            fill_broker(c, &out->broker[i], &rows[i]);
            out->brokers[out->status.n_brokers++] = &out->broker[i].status;
        }
    }
    out->status.version = watch_version(c->watch);
    out->status.active_controller = c->active ? c->options.id : 0;
    out->status.n_controllers = out->raft.server_count;
    out->status.controllers = out->controllers;
    out->status.brokers = out->brokers;
    count_shards(c, &out->status);
    return STATUS_OK;
}

void handle_cluster_status(struct controller *c, struct session_call *call, Weir__Empty *in)
{
    (void)in;
    if (!c->active && c->engine->leader != 0 && c->engine->leader != c->options.id) {
        reach_redirect(c, call);
        return;
    }
    uint8_t cluster[CLUSTER_ID_BYTES];
    char software[] = WEIR_SOFTWARE;
    struct status_message *message = calloc(1, sizeof(*message));
    enum status status = message == NULL ? STATUS_NO_MEMORY : fill(c, message);
    if (status == STATUS_OK) {
        memcpy(cluster, c->cluster, sizeof(cluster));
        message->status.cluster = (ProtobufCBinaryData){.data = cluster, .len = sizeof(cluster)};
        message->status.software = software;
        reply_message(call, &message->status.base);
    } else {
        session_reply_error(call, status, NULL, "the controller is out of memory");
    }
    if (message != NULL) {
        free(message->broker);
        free(message->brokers);
        free(message);
    }
}
