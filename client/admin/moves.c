/* Replicas and leaderships that move. */
#include <weir/moves.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "client/admin/admin.h"
#include "proto/schema/moves.pb-c.h"

enum { ZONE_TEXT_BYTES = 128 };

struct whole_moves {
    struct weir_moves moves;
    bool rebalance_stopped;
};

const char *weir_broker_mode_name(enum weir_broker_mode mode)
{
    switch (mode) {
    case WEIR_BROKER_NORMAL:
        return "";
    case WEIR_BROKER_DRAINING:
        return "draining";
    case WEIR_BROKER_REPLACED:
        return "replaced";
    case WEIR_BROKER_REMOVED:
        return "removed";
    }
    return "unknown";
}

void weir_moves_free(struct weir_moves *moves)
{
    if (moves != NULL) {
        free(moves->brokers);
        free(moves->moves);
        free(moves);
    }
}

bool weir_moves_rebalance_was_stopped(const struct weir_moves *moves)
{
    return ((const struct whole_moves *)moves)->rebalance_stopped;
}

static void fill(struct weir_moves *out, const Weir__MovesStatus *from)
{
    for (size_t i = 0; i < from->n_brokers; i++) {
        out->brokers[i] = (struct weir_broker_plan){
            .broker = from->brokers[i]->broker,
            .mode = (enum weir_broker_mode)from->brokers[i]->mode,
            .replicas = from->brokers[i]->replicas,
            .leaders = from->brokers[i]->leaders,
            .drops = from->brokers[i]->drops,
            .down_since_ms = from->brokers[i]->down_since_ms,
        };
    }
    for (size_t i = 0; i < from->n_moves; i++) {
        const Weir__BrokerMove *move = from->moves[i];
        out->moves[i] = (struct weir_move){
            .shard = move->shard,
            .from = move->from == NULL ? 0 : move->from->broker,
            .to = move->to == NULL ? 0 : move->to->broker,
            .joining = move->joining,
            .started_ms = move->started_ms,
        };
    }
    out->broker_count = from->n_brokers;
    out->move_count = from->n_moves;
    out->rebalancing = from->rebalancing;
    out->under_replicated = from->under_replicated;
    (void)snprintf(out->waits_for, sizeof(out->waits_for), "%s", from->waits_for);
}

static void *take(struct bytes body)
{
    Weir__MovesStatus *from = weir__moves_status__unpack(NULL, body.size, body.data);
    struct whole_moves *whole = from != NULL ? calloc(1, sizeof(*whole)) : NULL;
    struct weir_moves *out = whole != NULL ? &whole->moves : NULL;
    if (out != NULL) {
        whole->rebalance_stopped = from->rebalance_stopped;
        out->brokers = calloc(from->n_brokers + 1, sizeof(*out->brokers));
        out->moves = calloc(from->n_moves + 1, sizeof(*out->moves));
        if (out->brokers == NULL || out->moves == NULL) {
            weir_moves_free(out);
            out = NULL;
        } else {
            fill(out, from);
        }
    }
    weir__moves_status__free_unpacked(from, NULL);
    return out;
}

static void drop(void *moves)
{
    weir_moves_free(moves);
}

/* Callbacks only look at what they get. */
static void give(admin_callback *callback, void *moves, const struct weir_error *error,
                 void *context)
{
    ((weir_moves_fn *)callback)(moves, NULL, error, context);
    weir_moves_free(moves);
}

static enum weir_status get_status(struct weir_client *client, const struct admin_way *way)
{
    Weir__Empty body = WEIR__EMPTY__INIT;
    const struct admin_question question = {
        .method = RPC_MOVES_STATUS, .body = &body.base, .take = take, .drop = drop, .give = give};
    return admin_ask(client, &question, way);
}

static enum weir_status send_control(struct weir_client *client, Weir__BrokerControl *body,
                                     const struct admin_way *way)
{
    const struct admin_question question = {.method = RPC_BROKER_CONTROL,
                                            .body = &body->base,
                                            .changes = true,
                                            .take = take,
                                            .drop = drop,
                                            .give = give};
    return admin_ask(client, &question, way);
}

static enum weir_status control(struct weir_client *client, enum weir_broker_action action,
                                uint32_t broker, const char *zone, const struct admin_way *way)
{
    if (zone != NULL && strlen(zone) >= ZONE_TEXT_BYTES) {
        return handle_error(way->error, STATUS_INVALID, "the zone's name is too long");
    }
    Weir__BrokerControl body = WEIR__BROKER_CONTROL__INIT;
    body.action = (Weir__BrokerControl__Action)action;
    body.broker = broker;
    body.zone = admin_text(zone);
    return send_control(client, &body, way);
}

static enum weir_status drain_disk(struct weir_client *client, uint32_t broker, uint32_t disk_gen,
                                   bool drain, const struct admin_way *way)
{
    Weir__BrokerControl body = WEIR__BROKER_CONTROL__INIT;
    body.action = drain ? WEIR__BROKER_CONTROL__ACTION__DRAIN_DISK
                        : WEIR__BROKER_CONTROL__ACTION__CANCEL_DISK;
    body.broker = broker;
    body.disk_gen = disk_gen;
    return send_control(client, &body, way);
}

/* ---- leaderships ---- */

static void *take_leader(struct bytes reply)
{
    Weir__LeaderMoved *from = weir__leader_moved__unpack(NULL, reply.size, reply.data);
    struct weir_leader_moved *out = from == NULL ? NULL : malloc(sizeof(*out));
    if (out != NULL) {
        *out = (struct weir_leader_moved){.broker = from->broker,
                                          .before = from->before,
                                          .pause_ms = from->pause_ms,
                                          .under_way = from->under_way};
    }
    weir__leader_moved__free_unpacked(from, NULL);
    return out;
}

static void give_leader(admin_callback *callback, void *leader, const struct weir_error *error,
                        void *context)
{
    ((weir_moves_fn *)callback)(NULL, leader, error, context);
    free(leader);
}

/* LEADER_CONTROL and FORCE_RECOVER. */
static enum weir_status lead(struct weir_client *client, enum rpc_method method,
                             Weir__LeaderControl *body, const struct admin_way *way)
{
    if (strlen(body->stream) > STREAM_NAME_MAX) {
        return handle_error(way->error, STATUS_INVALID, "a stream's name has 1 to %d characters",
                            STREAM_NAME_MAX);
    }
    const struct admin_question question = {.method = method,
                                            .body = &body->base,
                                            .changes = method == RPC_FORCE_RECOVER,
                                            .take = take_leader,
                                            .drop = free,
                                            .give = give_leader};
    return admin_ask(client, &question, way);
}

/* `stream` NULL: all leaderships. */
static enum weir_status move_leader(struct weir_client *client, const char *stream, uint32_t shard,
                                    uint32_t broker, const struct admin_way *way)
{
    if (stream != NULL && stream[0] == '\0') {
        return handle_error(way->error, STATUS_INVALID, "a stream's name has 1 to %d characters",
                            STREAM_NAME_MAX);
    }
    Weir__LeaderControl body = WEIR__LEADER_CONTROL__INIT;
    body.stream = admin_text(stream);
    body.shard = shard;
    body.broker = broker;
    return lead(client, RPC_LEADER_CONTROL, &body, way);
}

/* ---- the interface ---- */

enum weir_status weir_moves_status(struct weir_client *client, uint32_t timeout_ms,
                                   struct weir_moves **out, struct weir_error *error)
{
    return get_status(client, ADMIN_WAIT(timeout_ms, out, error));
}

enum weir_status weir_broker_control(struct weir_client *client, enum weir_broker_action action,
                                     uint32_t broker, const char *zone, uint32_t timeout_ms,
                                     struct weir_moves **out, struct weir_error *error)
{
    return control(client, action, broker, zone, ADMIN_WAIT(timeout_ms, out, error));
}

enum weir_status weir_disk_drain(struct weir_client *client, uint32_t broker, uint32_t disk_gen,
                                 bool drain, uint32_t timeout_ms, struct weir_moves **out,
                                 struct weir_error *error)
{
    return drain_disk(client, broker, disk_gen, drain, ADMIN_WAIT(timeout_ms, out, error));
}

static enum weir_status copy_out(enum weir_status status, struct weir_leader_moved *moved,
                                 struct weir_leader_moved *out)
{
    if (status == WEIR_OK) {
        CHECK(moved != NULL);
        *out = *moved;
    }
    free(moved);
    return status;
}

enum weir_status weir_leader_move(struct weir_client *client, const char *stream, uint32_t shard,
                                  uint32_t broker, uint32_t timeout_ms,
                                  struct weir_leader_moved *out, struct weir_error *error)
{
    struct weir_leader_moved *moved = NULL;
    enum weir_status status =
        move_leader(client, stream, shard, broker, ADMIN_WAIT(timeout_ms, &moved, error));
    return copy_out(status, moved, out);
}

enum weir_status weir_shard_force_recover(struct weir_client *client, const char *stream,
                                          uint32_t shard, uint32_t survivor, unsigned flags,
                                          uint32_t timeout_ms, struct weir_leader_moved *out,
                                          struct weir_error *error)
{
    struct weir_leader_moved *moved = NULL;
    Weir__LeaderControl body = WEIR__LEADER_CONTROL__INIT;
    if (stream == NULL || stream[0] == '\0') {
        return handle_error(error, STATUS_INVALID, "a stream's name has 1 to %d characters",
                            STREAM_NAME_MAX);
    }
    body.stream = admin_text(stream);
    body.shard = shard;
    body.broker = survivor;
    body.accept_loss = (flags & WEIR_RECOVER_ACCEPT_LOSS) != 0;
    body.insist = (flags & WEIR_RECOVER_INSIST) != 0;
    enum weir_status status =
        lead(client, RPC_FORCE_RECOVER, &body, ADMIN_WAIT(timeout_ms, &moved, error));
    return copy_out(status, moved, out);
}

enum weir_status weir_moves_status_async(struct weir_client *client, uint32_t timeout_ms,
                                         weir_moves_fn *got, void *context)
{
    return get_status(client, ADMIN_CALL(timeout_ms, got, context));
}

enum weir_status weir_broker_control_async(struct weir_client *client,
                                           enum weir_broker_action action, uint32_t broker,
                                           const char *zone, uint32_t timeout_ms,
                                           weir_moves_fn *got, void *context)
{
    return control(client, action, broker, zone, ADMIN_CALL(timeout_ms, got, context));
}

enum weir_status weir_disk_drain_async(struct weir_client *client, uint32_t broker,
                                       uint32_t disk_gen, bool drain, uint32_t timeout_ms,
                                       weir_moves_fn *got, void *context)
{
    return drain_disk(client, broker, disk_gen, drain, ADMIN_CALL(timeout_ms, got, context));
}

enum weir_status weir_leader_move_async(struct weir_client *client, const char *stream,
                                        uint32_t shard, uint32_t broker, uint32_t timeout_ms,
                                        weir_moves_fn *got, void *context)
{
    return move_leader(client, stream, shard, broker, ADMIN_CALL(timeout_ms, got, context));
}
